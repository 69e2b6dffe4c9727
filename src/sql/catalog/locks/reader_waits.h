/* reader_waits.h - makes plain readers wait for a client's LOCK in ACCESS EXCLUSIVE mode, and for nothing else.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   by default a reader holds no lock, so nobody waits for it. It only looks, before it takes its snapshot, whether its
 *            relation is *closed*. That costs no message while its shard knows that no relation is.
 * Threading: the transaction's fiber. Calls that take `err` may block. */
#ifndef CAIRN_SQL_CATALOG_LOCKS_READER_WAITS_H
#define CAIRN_SQL_CATALOG_LOCKS_READER_WAITS_H

#include "base/cluster_version.h"
#include "sql/catalog/locks/relation_locks.h"

bool cluster_lets_readers_wait(const struct sql_txn *txn);

/* The locker calls the first for each relation that it holds in ACCESS EXCLUSIVE mode, and then the second once. */
bool relation_close_to_readers(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);
void relations_announce_closed(struct sql_txn *txn);

/* Waits while another transaction has closed the relation. With cairn.locks = postgresql, takes ACCESS SHARE instead. */
bool relation_admit_reader(struct sql_txn *txn, const struct relation *relation, unsigned flags, struct sql_error *err);
/* Whether that call would do nothing for any relation of the database. */
bool relations_admit_all_readers(struct sql_txn *txn);

#endif
