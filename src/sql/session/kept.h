/* kept.h - what a session keeps between its statements, and when it is refused more.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   measures each kind of a session's state, and counts the sum for the session and its project (data/kept_memory.h).
 *            Nothing is counted where it is freed: the next measurement finds it gone. A new kind of state needs a row in kept.c, and
 *            a call of session_may_keep before it grows.
 * Threading: the session's shard; only kept_run_utility blocks.
 * Errors:    53200. */
#ifndef CAIRN_SQL_SESSION_KEPT_H
#define CAIRN_SQL_SESSION_KEPT_H

#include "scalar/value/error.h"

struct portal;
struct source;
struct sql_session;

enum kept_kind {
    KEPT_PREPARED,
    KEPT_RELEASING, /* prepared statements that free something, such as DEALLOCATE and ROLLBACK */
    KEPT_CURSORS,   /* all portals that have a name */
    KEPT_UNNAMED,   /* the unnamed statement and portal */
    KEPT_SAVEPOINTS,
    KEPT_TRANSACTION, /* what waits for the commit and can't spill: deferred checks and triggers, and new definitions */
    KEPT_SETTINGS,
    KEPT_NOTIFICATIONS,
    KEPT_LOCKS,
    KEPT_TEMPORARY,
    KEPT_DESCRIPTORS,
    KEPT_SEQUENCES,
    KEPT_KINDS
};

struct kept_state {
    size_t bytes[KEPT_KINDS]; /* as last measured */
    size_t total_bytes;
    size_t source_bytes;                    /* the part of the total that kept_source_ref has counted for the project */
    size_t counted_bytes;                   /* the rest, as the project knows it */
    size_t prepared_bytes, releasing_bytes; /* statement.c keeps these two up to date */
    struct {
        const void *view; /* only compared */
        uint64_t version;
        size_t change_bytes, bytes;
    } temporary; /* its size, and the state of the schema in which that was measured */
    struct {
        size_t count, bytes;
    } changes;               /* the size of the transaction's first changes of the schema */
    bool has_closed_unnamed; /* for want of room, and no new one has been made since */
};

/* Whether the session may keep `more` bytes of this kind than it does now. With 0, whether it may keep what it has. */
bool session_may_keep(struct sql_session *session, enum kept_kind kind, size_t more, struct sql_error *err);
/* For what is freed while the session waits for its client. */
void kept_recount(struct sql_session *session, enum kept_kind kind);
/* utility_run, but fails if the statement leaves more behind than the session may keep. */
bool kept_run_utility(struct sql_session *session, struct portal *portal, struct sql_error *err);
/* Around a statement that leaves its transaction open. The second fails if it has added more to that than the session may keep. */
size_t kept_transaction_bytes(struct sql_session *session);
bool kept_check_transaction(struct sql_session *session, size_t bytes_before, struct sql_error *err);
/* Whether so many bytes of a portal's rows are too many to stay in memory. */
bool kept_rows_should_spill(const struct sql_session *session, size_t bytes);
/* The session now waits for its client. This may close its unnamed statement and portal. */
void kept_settle(struct sql_session *session);
/* Fails, if a missing statement or portal of this name is one that kept_settle has closed. */
bool kept_check_not_closed(const struct sql_session *session, const char *name, struct sql_error *err);
void kept_end(struct sql_session *session); /* after its statements and portals are freed */

/* Sessions share parsed texts. Each session counts its statement's part of one, and the project counts the text once. */
size_t kept_source_part(const struct source *source);
size_t kept_source_cost(const struct source *source); /* for session_may_keep, before the next call */
void kept_source_ref(struct sql_session *session, struct source *source);
void kept_source_unref(struct sql_session *session, struct source *source); /* NULL is fine */

#endif
