/* extents.h - finds the conditions that narrow a scan through an index with extents.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_EXTENTS_H
#define CAIRN_SQL_PLAN_EXTENTS_H

#include "scalar/search/extents.h"
#include "sql/plan/plan.h"

/* For a scan whose equal keys have been chosen: sets scan->terms to the conditions on its further keys. */
void match_extents(struct builder *builder, const struct plan *logical, struct expr_list conditions, struct scan *scan);
struct extent_test extent_test_of(const struct term_condition *condition);

struct extent_estimate {
    double rows, cost; /* the cost of finding their entries */
};
struct planner;
/* `rows` are within the scan's equal keys and bounds. */
struct extent_estimate estimate_extents(struct planner *planner, const struct scan *scan, double rows);

#endif
