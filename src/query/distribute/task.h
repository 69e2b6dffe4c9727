/* task.h - what the executor asks of distributed queries.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_DISTRIBUTE_TASK_H
#define CAIRN_QUERY_DISTRIBUTE_TASK_H

#include "query/exec/exec_internal.h"
#include "query/exec/split_source.h"

struct gather;
struct inbox;
struct outbox;

/* What this worker reads of a shared scan or source. The results lie in the arena. */
struct table_share task_share_of_scan(const struct task *task, const struct scan *scan, struct arena *arena);
struct split *task_splits(const struct task *task, const struct plan *source, struct arena *arena, size_t *out_count);

/* For EXPLAIN ANALYZE: fetches the counts of the workers that are still running. */
bool exchanges_report(struct execution *execution);

#endif
