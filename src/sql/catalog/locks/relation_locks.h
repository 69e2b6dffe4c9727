/* relation_locks.h - the lock that each table, view and sequence has, in PostgreSQL's eight modes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   see README.md. The calls do nothing for a relation that is temporary or the transaction's own, or at a past time.
 * Threading: the transaction's fiber. Calls that take `err` may block.
 * Errors:    those of a wait. After one, the relation may have another definition. */
#ifndef CAIRN_SQL_CATALOG_LOCKS_RELATION_LOCKS_H
#define CAIRN_SQL_CATALOG_LOCKS_RELATION_LOCKS_H

#include "data/txn/savepoint_locks.h"
#include "model/txn/lock_modes.h"
#include "sql/catalog/txn/txn.h"

enum relation_lock_flags {
    RELATION_NOWAIT = 1,    /* a wait is error 55P03 */
    RELATION_EXPLICIT = 2,  /* a client has asked for it, and may guard anything with it */
    RELATION_CURRENT = 4,   /* if the definition has changed, a statement that can start again is stale */
    RELATION_RELIED_ON = 8, /* DDL has no other lock on the rows, so this one must hold as an explicit one does */
};

/* For DDL, the caller also locks the definition and the rows (catalog_lock). */
bool relation_lock(struct sql_txn *txn, const struct relation *relation, enum lock_mode mode, unsigned flags,
                   struct sql_error *err);
bool relation_is_locked(const struct sql_txn *txn, const struct relation *relation); /* in any mode */
/* Whether the transaction keeps the relation's writers out, but not those who lock its rows. */
bool relation_admits_lockers(const struct sql_txn *txn, const struct relation *relation);
/* Whether the shard knows of a committed definition that is newer. */
bool relation_has_changed(const struct sql_txn *txn, const struct relation *relation);
/* Whether the running statement's plain reads take ACCESS SHARE. */
bool relation_reads_lock(const struct sql_txn *txn);

/* A statement that is all of its transaction, and that the client has seen nothing of, does not wait for a weak lock while it has
 * others: a migration that takes them in another order would deadlock with it. It *gives way*: it fails as for a conflict. The caller
 * then ends its transaction, and begins the next with this call, which waits with nothing held. */
bool relation_lock_missed(struct sql_txn *txn, struct sql_error *err);

/* Holds nobody up: see data_await_pieces. A lock that covers the table's rows begins with this by itself. */
bool relation_await_large_commits(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
/* Waits for the present writers, also for readers if the running DDL stops those, and holds nobody up. */
bool relation_await_writers(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
/* Calls `lock`, which takes the table's strong lock, at a moment at which that keeps new writers waiting only briefly. */
bool relation_lock_between_writers(struct sql_txn *txn, const struct relation *table,
                                   bool (*lock)(struct sql_txn *txn, const struct relation *table,
                                                struct sql_error *err),
                                   struct sql_error *err);

/* Before the commit: see fence.c. */
bool relation_locks_fence(struct sql_txn *txn, struct sql_error *err);
void relation_locks_release(struct sql_txn *txn, const struct lock_mark *mark); /* beside txn_release_locks */
void relation_locks_free(struct sql_txn *txn);
void shard_locks_free(struct sql_database *database);

/* These need no fiber. */
struct shown_lock {
    uint32_t oid;
    enum lock_mode mode;
};
bool relation_lock_at(const struct sql_txn *txn, size_t position, struct shown_lock *out); /* false past the last */
bool relation_lock_wanted(const struct sql_txn *txn, struct shown_lock *out); /* false unless it is asking a leader */
const char *relation_lock_name(enum lock_mode mode);                          /* as in pg_locks */

#endif
