/* embedded.h - SQL sessions for front ends that use SQL's tables without speaking SQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   runs a function that calls storage/table.h and catalog/ as one statement and one transaction, with the
 *            retries that a SQL statement gets. The sessions belong to the default database.
 * Ownership: a pool keeps idle sessions for reuse. Free it before its engine, once all sessions are given back.
 * Threading: the shard. Calls that take `err` block the fiber.
 * Errors:    false, with the error in `err`. Only 40003 may have committed something. */
#ifndef CAIRN_SQL_SESSION_EMBEDDED_H
#define CAIRN_SQL_SESSION_EMBEDDED_H

#include "sql/catalog/txn/txn.h"
#include "sql/session/session.h"

enum { EMBEDDED_IDLE_MAX = 128 };

struct embedded_pool {
    struct sql_engine *engine;
    struct sql_session *idle[EMBEDDED_IDLE_MAX];
    size_t idle_count;
};

void embedded_pool_deinit(struct embedded_pool *pool);
/* A session that is not yet started, and has no client: for work in another database. sql_session_free frees it. */
struct sql_session *embedded_session_new(struct sql_engine *engine);
/* The principal must be allowed to connect to the database. */
bool embedded_take(struct embedded_pool *pool, struct principal principal, struct sql_txn **out, struct sql_error *err);
/* Whether some partition of the database is known to have no majority. Does not block. */
bool embedded_database_is_down(const struct embedded_pool *pool);
/* Whether this node knows no leader for the definitions, which it notices sooner. Does not block. */
bool embedded_database_lacks_leader(const struct embedded_pool *pool);
/* A session for those cases, whose bodies must not write. It needs no leader to read definitions, and does not guard them. */
bool embedded_take_detached(struct embedded_pool *pool, struct principal principal, struct sql_txn **out,
                            struct sql_error *err);
void embedded_give(struct embedded_pool *pool, struct sql_txn *txn); /* NULL is fine */

/* Runs the body at READ COMMITTED and commits. After a conflict, or if a definition has changed, the body's effects are
 * undone and it runs again. The body checks privileges itself (privileges.h). */
bool embedded_run(struct sql_txn *txn, bool (*body)(void *ctx, struct sql_error *err), void *ctx,
                  struct sql_error *err);

enum embedded_reads {
    EMBEDDED_SNAPSHOT,  /* one moment for all reads; each attempt of a body begins with this */
    EMBEDDED_LATEST,    /* the newest committed state of each key, which saves taking a snapshot */
    EMBEDDED_AVAILABLE, /* the same, but while no leader can be reached, the next */
    EMBEDDED_EVENTUAL,  /* some committed state, from any replica */
};
/* For the scans that a body opens from now on. */
void embedded_set_reads(struct sql_txn *txn, enum embedded_reads reads);

/* Inside a body: runs statements of DDL as part of its transaction. */
bool embedded_define(struct sql_txn *txn, struct bytes text, struct sql_error *err);
/* The definitions that the session sees now; what a front end derives from them is valid for this view alone. */
/* For a body whose work must not begin again at a newer snapshot, unless embedded_run repeats all of it. */
void embedded_forbid_restart(struct sql_txn *txn);
struct schema_view *embedded_view(const struct sql_txn *txn);

/* Runs SQL text as one transaction, with its principal's privileges, and drops its results. Not inside a body. */
bool embedded_query(struct sql_txn *txn, struct bytes text, struct sql_error *err);

/* Whether the database has been used, and this node leads its first partition. It picks a node for background work; for
 * a moment there may be two, or none. Does not block. */
bool embedded_leads_database(const struct embedded_pool *pool);

#endif
