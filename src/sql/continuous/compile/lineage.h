/* lineage.h - what each column of a plan is computed from, as a hash by which the columns of two queries can be matched.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   ids and names of columns change with any edit of a query. A column's lineage does not depend on them, on filters, or on
 *            other columns. That of an aggregate's result names the grouping and the call's place in it, and not the arguments.
 * Ownership: the result lies in the builder's arena. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_LINEAGE_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_LINEAGE_H

#include "sql/plan/plan.h"

struct lineage {
    uint64_t *of_column; /* by id; 0 if the plan does not make it */
    size_t column_count;
};

/* The caller looks at builder->failed. */
struct lineage lineage_trace(struct builder *builder, const struct plan *plan);

static inline uint64_t lineage_of(struct lineage lineage, int column)
{
    return lineage.of_column != NULL && (size_t)column < lineage.column_count ? lineage.of_column[column] : 0;
}

/* A hash of all that one node of an expression says, apart from its arguments and the id of a column. */
uint64_t lineage_of_node(const struct expr *expr);

#endif
