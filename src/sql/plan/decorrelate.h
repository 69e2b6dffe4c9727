/* decorrelate.h - a comparison with a correlated aggregate, as a join with the aggregate's groups.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_DECORRELATE_H
#define CAIRN_SQL_PLAN_DECORRELATE_H

#include "sql/plan/planner_internal.h"

struct decorrelated {
    const struct subquery *subquery;
    struct plan *groups;         /* logical; it names no outer column */
    struct expr_list conditions; /* of the inner join that takes the place of the comparison */
};

/* `outer` are the columns of the query that has the condition. False if the condition has another form. */
bool decorrelate(struct builder *builder, const struct expr *condition, struct column_set outer,
                 struct decorrelated *out);

#endif
