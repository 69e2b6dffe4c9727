/* sort_bound.h - the value that a row must beat to get into a sort with a LIMIT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: the sort checks it before it reads the rest of a row. A grouping below the sort checks it before it finishes the other
 *          aggregates of a group. Either may keep any row. */
#ifndef CAIRN_SQL_EXEC_SORT_BOUND_H
#define CAIRN_SQL_EXEC_SORT_BOUND_H

#include "sql/exec/operator.h"

/* Of the sort's first key, if that is an integer. Zero rules out nothing. */
struct sort_bound {
    bool is_set, descending;
    bool ties_lose; /* there is no other key, and the sort is stable */
    size_t column;
    int64_t value;
};

static inline bool sort_bound_rules_out(const struct sort_bound *bound, struct value own)
{
    if (!bound->is_set || own.null) return false;
    return own.i == bound->value ? bound->ties_lose : (own.i < bound->value) == bound->descending;
}

/* aggregate.c. The column is one of the operator's own. The bound lasts until the end of its run. */
void aggregate_set_bound(struct exec_operator *op, struct sort_bound bound);

#endif
