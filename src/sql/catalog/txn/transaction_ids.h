/* transaction_ids.h - the ids of a database's transactions, and which of them have ended.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a transaction gets an id only if it asks for one. Ids are even. The odd number after the newest id stands for the
 *             transactions that commit without one.
 * Invariants: 1. If a snapshot says that an id has ended, that id does not commit later, and the snapshot has all that it wrote.
 *             2. A snapshot has no write of any other id.
 * Threading:  the transaction's fiber. */
#ifndef CAIRN_SQL_CATALOG_TXN_TRANSACTION_IDS_H
#define CAIRN_SQL_CATALOG_TXN_TRANSACTION_IDS_H

#include "sql/catalog/txn/id_records.h"
#include "sql/catalog/txn/txn.h"

/* ---- the transaction's own id, which is txn->ids.own ---- */

bool transaction_id_assign(struct sql_txn *txn, struct sql_error *err); /* unless it has one */
enum status transaction_id_commit(struct sql_txn *txn);                 /* in place of txn_commit */
void transaction_id_abort(struct sql_txn *txn);   /* optional: others learn of a rollback before its client does */
void transaction_id_release(struct sql_txn *txn); /* after every transaction; does not block */

/* ---- the ids of others ---- */

/* The statement's snapshot, which must have been taken, as a value of pg_snapshot. It is borrowed until the next call. */
bool transaction_ids_snapshot(struct sql_txn *txn, struct bytes *out, struct sql_error *err);
bool transaction_ids_look_up(struct sql_txn *txn, uint64_t id, struct id_outcome *out, struct sql_error *err);

#endif
