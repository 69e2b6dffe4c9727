/* stats.h - what one shard's SQL sessions have done, for the metrics.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_TXN_STATS_H
#define CAIRN_SQL_CATALOG_TXN_STATS_H

#include <stdint.h>

struct sql_engine;

struct sql_stats {
    uint64_t sessions; /* that are open now */
    uint64_t statements, retries, errors, plans;
    uint64_t rows_returned;
    uint64_t lock_recalls; /* rounds in which all shards were asked */
};
void sql_engine_stats(const struct sql_engine *engine, struct sql_stats *out);

#endif
