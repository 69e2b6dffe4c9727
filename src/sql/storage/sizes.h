/* sizes.h - the bytes of tables and indexes: their committed keys and values, before compression and replication.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Bounds:    those of rowset/estimate.h, for each table and each index.
 * Threading: the transaction's fiber. It reads beside the transaction, and so takes no lock and no snapshot. */
#ifndef CAIRN_SQL_STORAGE_SIZES_H
#define CAIRN_SQL_STORAGE_SIZES_H

#include "sql/catalog/txn/txn.h"

/* Of the index, or with NULL of the rows. It is 0 for what stores nothing itself, such as a primary key or a partitioned table. */
bool table_part_bytes(struct sql_txn *txn, const struct relation *table, const struct index *index, uint64_t *out,
                      struct sql_error *err);

enum table_parts { PART_ROWS = 1, PART_INDEXES = 2 };
/* These may be some minutes old: see statistics_recent_bytes. */
bool table_add_bytes(struct sql_txn *txn, const struct relation *table, unsigned parts, uint64_t *sum,
                     struct sql_error *err);

/* These two are of the transaction's database. */
bool large_objects_bytes(struct sql_txn *txn, uint64_t *out, struct sql_error *err);
bool database_bytes(struct sql_txn *txn, uint64_t *out, struct sql_error *err);

#endif
