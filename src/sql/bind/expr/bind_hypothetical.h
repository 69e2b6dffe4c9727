/* bind_hypothetical.h - rank(…) WITHIN GROUP (ORDER BY …) and its kin: where a row would stand among those of a group.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_EXPR_BIND_HYPOTHETICAL_H
#define CAIRN_SQL_BIND_EXPR_BIND_HYPOTHETICAL_H

#include "sql/bind/binder_internal.h"

bool is_hypothetical(const PgQuery__FuncCall *syntax);
/* `references` is for bind_aggregate. */
struct expr *bind_hypothetical(struct binder *binder, const PgQuery__FuncCall *syntax, const size_t *references);

/* bind_call.c. Fails if an argument before WITHIN GROUP names a column under grouping sets. It is computed for each row,
 * and so would not see the NULL of a set that lacks the column. */
bool bind_check_direct_argument(struct binder *binder, const struct expr *argument);
/* Adds an aggregate to the query that it belongs to, and gives what stands for its result. */
struct expr *bind_aggregate(struct binder *binder, const size_t *references, struct pending_call *pending);

#endif
