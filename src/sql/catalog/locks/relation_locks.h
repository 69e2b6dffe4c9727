/* relation_locks.h - the weak lock that each writer of a table has, and the strong one that waits for them all.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   see README.md. The calls do nothing for a temporary table, one with a home or by region, or the transaction's own; and
 *            only the transactions of SQL's clients take weak locks, since other writers repeat themselves.
 * Threading: the session's fiber. Calls that take `err` may block.
 * Errors:    `flags` is 0 or DATA_NOWAIT, with which a wait is error 55P03. */
#ifndef CAIRN_SQL_CATALOG_LOCKS_RELATION_LOCKS_H
#define CAIRN_SQL_CATALOG_LOCKS_RELATION_LOCKS_H

#include "data/txn/savepoint_locks.h"
#include "sql/catalog/txn.h"

/* Waits while a strong lock is held or waited for. If the definition has changed meanwhile, the statement is stale. */
bool relation_lock_weak(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err);
/* A weak lock without that wait, for a table that a statement reaches midway, as by a foreign key. */
void relation_lock_note(struct sql_txn *txn, const struct relation *table);
/* Keeps new writers out, and waits for the present ones. */
bool relation_lock_strong(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err);
/* Waits for the present writers, and holds nobody up. */
bool relation_await_writers(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
/* Calls `lock`, which takes the table's strong lock, at a moment at which that keeps new writers waiting only briefly. */
bool relation_lock_between_writers(struct sql_txn *txn, const struct relation *table,
                                   bool (*lock)(struct sql_txn *txn, const struct relation *table,
                                                struct sql_error *err),
                                   struct sql_error *err);

void relation_locks_release(struct sql_txn *txn, const struct lock_mark *mark); /* beside txn_release_locks */
void relation_locks_free(struct sql_txn *txn);

struct shown_lock {
    uint32_t oid;
    bool is_strong, is_granted;
};
bool relation_lock_at(const struct sql_txn *txn, size_t index,
                      struct shown_lock *out); /* false past the end; needs no fiber */

#endif
