/* shipped_parts.h - turns the scan of a table with PARTITION BY into a list of scans that workers can run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a worker has no catalog, so the gather prunes with this run's parameters, and sends the partitions that remain. A cached plan
 *            names only the parent, and costs the same however many partitions that has.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_DISTRIBUTE_SHIPPED_PARTS_H
#define CAIRN_SQL_DISTRIBUTE_SHIPPED_PARTS_H

#include "sql/exec/distribution.h"

/* Gives the gather's plan, with scan.parts filled in. What differs is copied into the arena. *out is NULL if the session should run the
 * plan alone: some partition can't be read by a worker, or pruning has left few rows. */
bool shipped_parts_list(struct exec_operator *gather, struct arena *arena, const struct plan **out);

#endif
