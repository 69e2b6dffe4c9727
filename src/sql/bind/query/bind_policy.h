/* bind_policy.h - puts row-level security and the CHECK OPTION of views into a statement.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The calls take any table, and do nothing for one whose policies do not apply. A failure is in the builder. */
#ifndef CAIRN_SQL_BIND_QUERY_BIND_POLICY_H
#define CAIRN_SQL_BIND_QUERY_BIND_POLICY_H

#include "sql/bind/binder_internal.h"
#include "sql/catalog/roles/row_security.h"

bool bind_under_policies(struct binder *binder, const struct from_item *table);
/* Before a view's query is bound. Returns the binder's earlier owning_view, which the caller puts back. */
const struct relation *bind_enter_view(struct binder *binder, const struct relation *view);
/* Makes the item's scan leave out the rows that the command may not touch. */
void bind_hide_rows(struct binder *binder, const struct from_item *table, enum policy_command command);
void bind_add_barrier(struct binder *binder, const struct from_item *table, struct expr *condition);
/* The item's barrier, and then `condition`, which may be NULL: for a row that was newer than the scan's. May be NULL too. */
struct expr *bind_recheck(struct binder *binder, const struct from_item *table, struct expr *condition);

/* Appends conditions that are true, or else raise an error. With `reads`, the row must be one that SELECT shows too. */
void bind_require_old_row(struct binder *binder, const struct from_item *table, enum policy_command command, bool reads,
                          struct expr_list *out);
/* Gives the target such conditions for the rows that it inserts or updates: those of the policies, and of CHECK OPTION. */
void bind_require_new_row(struct binder *binder, const struct from_item *table, enum policy_command command, bool reads,
                          struct plan_target *target);
/* `first`, and only where those hold `then`, which may be NULL. */
struct expr *bind_in_order(struct binder *binder, struct expr_list first, struct expr *then);
/* For the row that an INSERT conflicts with: an error unless the written view shows that row, and only then `then`. Both
 * `then` and the result may be NULL. */
struct expr *bind_require_row_in_view(struct binder *binder, const struct from_item *table, struct expr *then);
/* For a CHECK OPTION. */
struct expr *bind_view_requirement(struct binder *binder, const struct relation *view, struct expr *condition);

#endif
