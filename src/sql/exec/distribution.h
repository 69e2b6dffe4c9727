/* distribution.h - what the executor asks of distributed queries.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_DISTRIBUTION_H
#define CAIRN_SQL_EXEC_DISTRIBUTION_H

#include "sql/exec/key_filter.h"
#include "sql/plan/split_source.h"
#include "sql/storage/table.h"

struct distribution {
    const struct operator_class *exchange;
    /* What this worker reads of a shared scan or source. The results lie in the arena. */
    struct table_share (*share_of_scan)(const struct task *task, const struct scan *scan, struct arena *arena);
    struct split *(*splits)(const struct task *task, const struct plan *source, struct arena *arena, size_t *out_count);
    /* For EXPLAIN ANALYZE: fetches the counts of the workers that are still running. */
    bool (*report)(struct execution *execution);
    /* Before an exchange starts: this worker needs only the rows that have one of the keys in this column. */
    bool (*want_keys)(struct exec_operator *exchange, size_t column, struct filter_keys keys);
};

static inline const struct distribution *exec_distribution(const struct execution *execution)
{
    return execution->runtime->engine->callbacks->distribution;
}

#endif
