/* join_order.h - the order in which a view joins its tables.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   stored state fits only one order, so the order follows from the query alone. It is the written one if that gives
 *            each join a key. Otherwise each next table is the first one that has an equality with those before it.
 * Threading: pure. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_JOIN_ORDER_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_JOIN_ORDER_H

#include "sql/plan/plan.h"

bool plan_reads_collection(const struct plan *plan);
/* Functions, and what is computed from them, without any table. Such an item is computed for each row to its left. */
bool plan_is_function_item(const struct plan *plan);

/* If the condition can be a key of a join between these columns: which of its operands reads the left ones. Otherwise -1. */
int join_key_side(struct builder *builder, const struct expr *condition, struct column_set left,
                  struct column_set right);

/* For an inner join whose rows must satisfy the conditions. Returns the join itself, or one in another order, whose own conditions
 * have then been added to the list. */
const struct plan *order_joins(struct builder *builder, const struct plan *join, struct expr_list *conditions);

#endif
