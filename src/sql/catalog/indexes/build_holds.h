/* build_holds.h - the holds that keep a table's changes for a concurrent index build.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a hold is named after the storage id that is being filled. It is needed only while that id has a garbage record that
 *            no collector has claimed, so one that a failed node has left is found by the record.
 * Threading: a fiber. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_BUILD_HOLDS_H
#define CAIRN_SQL_CATALOG_INDEXES_BUILD_HOLDS_H

#include "sql/catalog/txn/txn.h"

/* The id must be reserved (placement_reserve). The transaction's later snapshots are not older than the hold. The error is in
 * txn->data_error. */
enum status build_hold_create(struct sql_txn *txn, uint32_t rows_table, uint32_t storage_id);
void build_hold_drop_soon(struct sql_txn *txn, uint32_t storage_id); /* does not block; there need not be one */

/* Drop the holds of a database's builds: those that have ended, or all. */
void build_holds_sweep(struct data_session *s, uint32_t database_table);
enum status build_holds_drop_all(struct data_session *s, uint32_t database_table, struct error *err);

#endif
