/* bind_heirs.h - reads a table together with those that inherit from it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The plan is a UNION ALL of one scan for each table, so each uses its own indexes. The item's own `scan` is then in no plan: it
 * only names the columns. Each of its `members` is the same item over one of the real scans. Grants and policies are those of the
 * table that was named. */
#ifndef CAIRN_SQL_BIND_QUERY_BIND_HEIRS_H
#define CAIRN_SQL_BIND_QUERY_BIND_HEIRS_H

#include "sql/bind/binder_internal.h"

struct plan *bind_heirs(struct binder *binder, struct from_item *item);
void bind_note_heirs_written(struct binder *binder, const struct from_item *item);
/* Gives the members a barrier that was bound over the item's columns. */
void bind_pass_barrier_on(struct binder *binder, const struct from_item *item, struct expr *condition);

#endif
