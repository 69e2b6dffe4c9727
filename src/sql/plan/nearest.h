/* nearest.h - plans ORDER BY a distance of vectors with a LIMIT.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_PLAN_NEAREST_H
#define CAIRN_SQL_PLAN_NEAREST_H

#include "sql/plan/planner_internal.h"

/* Makes a search of the scan below the sort, if that pays. Both operators are physical, and the sort has the limit's counts. */
void plan_nearest_search(struct planner *planner, struct plan *limit, const struct plan *sort);
/* The same where a lock lies between the limit and a sort. */
void plan_locking_nearest_search(struct planner *planner, struct plan *limit, const struct plan *lock,
                                 struct expr *count, struct expr *offset);
/* Whether an index may be read, and has all rows that pass the filter of a physical scan (access.c). */
bool index_has_rows_of(struct planner *planner, const struct plan *scan, size_t position);

#endif
