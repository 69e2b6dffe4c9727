/* narrowing.h - a correlated aggregate that no index serves groups only the rows that the outer query can ask for.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_NARROWING_H
#define CAIRN_SQL_PLAN_NARROWING_H

#include "sql/plan/planner_internal.h"

/* The subquery of a condition such as `x < (SELECT avg(y) FROM t WHERE t.k = outer.k)`. NULL for any other form. */
const struct subquery *narrowable_subquery(const struct expr *condition);
/* Whether a logical plan is a plain read of one table, which can be planned a second time. */
bool can_read_again(const struct plan *logical);
/* `asking` is a logical plan that gives the subquery's outer columns. A row whose values are not among them must be rejected
 * by other conditions. Returns the condition with a narrower subquery, or as it is if that would not pay. */
struct expr *narrow_subquery(struct planner *planner, struct expr *condition, struct plan *asking);

#endif
