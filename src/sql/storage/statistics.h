/* statistics.h - for work that depends on how much a table has changed. storage.h has the calls for statements.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. */
#ifndef CAIRN_SQL_STORAGE_STATISTICS_H
#define CAIRN_SQL_STORAGE_STATISTICS_H

#include "sql/catalog/txn/txn.h"

/* Reads the statistics afresh, and has the table sampled if it never was. False while a new sample is to be expected. */
bool statistics_are_settled(struct sql_txn *txn, const struct relation *table);

/* An estimate for people, which is 0 for an empty table. The planner's, of table_statistics, is at least 1. */
double statistics_live_rows(struct sql_txn *txn, const struct relation *table);

/* As table_part_bytes (sizes.h). For a large table it gives the shard's last result again, for five minutes or until a hundredth of the
 * rows have changed. It hears of other shards' changes a second or two late. */
bool statistics_recent_bytes(struct sql_txn *txn, const struct relation *table, const struct index *index,
                             uint64_t *out, struct sql_error *err);

#endif
