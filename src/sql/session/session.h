/* session.h - a client's SQL session, as a protocol front end sees it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   runs statements and keeps what lasts between them: the transaction, settings, prepared statements and
 *            portals. It knows nothing of bytes on a socket.
 * Ownership: a shard has one engine, which outlives its sessions.
 * Threading: the shard's loop. Calls marked "blocks" need a fiber, and a session runs one at a time. Between calls a
 *            session holds no fiber, in a transaction too.
 * Errors:    false, with the error in `err`. The front end reports it and calls sql_session_fail. */
#ifndef CAIRN_SQL_SESSION_SESSION_H
#define CAIRN_SQL_SESSION_SESSION_H

#include "data/access/access.h"
#include "env/env.h"
#include "scalar/value/value.h"
#include "sql/catalog/txn/engine.h"
#include "sql/exec/query.h"

struct mesh_frame;
struct sql_session;

struct sql_engine *sql_engine_new(const struct sql_engine_options *options);
void sql_engine_free(struct sql_engine *engine); /* NULL is fine */
void sql_engine_signal(struct sql_engine *engine, const struct sql_signal *signal);
void sql_engine_deliver(struct sql_engine *engine, const struct mesh_frame *frame); /* MESH_QUERY */
void sql_engine_broadcast(struct sql_engine *engine, const struct sql_signal *signal);

/* The columns of a result, and how the client wants them. */
struct sql_result_shape {
    bool returns_rows;
    const struct query_column *columns;
    size_t column_count;
    const bool *binary; /* for each column; NULL: all as text */
};

struct sql_notification {
    uint32_t process_id; /* of the session that sent it */
    struct bytes channel, payload;
};

/* Where results go. The calls that return bool may block, and fail if the client is gone. */
struct sql_frontend {
    void (*describe)(void *ctx, const struct sql_result_shape *shape);
    bool (*row)(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err);
    void (*complete)(void *ctx, const char *tag); /* NULL: the query was empty */
    void (*suspended)(void *ctx);                 /* in place of `complete`: the portal may have more rows */
    void (*notice)(void *ctx, const char *severity, const struct sql_error *notice);
    bool (*drain)(void *ctx, struct sql_error *err); /* waits while much output is unread; may be NULL */
    void (*copy_begin)(void *ctx, bool from_client, bool binary, size_t column_count);
    bool (*copy_read)(void *ctx, struct bytes *out, struct sql_error *err); /* no bytes: the end */
    bool (*copy_write)(void *ctx, struct bytes data, struct sql_error *err);
    void (*copy_end)(void *ctx);                                 /* of the data to the client */
    void (*terminate)(void *ctx, const struct sql_error *cause); /* the front end must end the session soon */
    void (*notified)(void *ctx); /* sql_session_next_notification may have more; NULL: LISTEN is refused */
};

struct sql_session *sql_session_new(struct sql_engine *engine, const struct sql_frontend *frontend, void *ctx);
/* A setting that the client gave when it connected; RESET returns to it. */
bool sql_session_configure(struct sql_session *session, const char *name, const char *value, struct sql_error *err);
void sql_session_set_principal(struct sql_session *session, struct principal principal); /* before it starts */
void sql_session_set_client(struct sql_session *session, struct client_origin origin);   /* it is copied */
/* Blocks. */
bool sql_session_start(struct sql_session *session, const char *user, const char *database, struct sql_error *err);
/* Blocks: rolls back, and gives up locks and temporary tables. Call it before sql_session_free if a fiber is to be had. */
void sql_session_end(struct sql_session *session);
void sql_session_free(struct sql_session *session); /* NULL is fine */

struct sql_signal sql_session_cancel_key(const struct sql_session *session);
void sql_session_abandon(struct sql_session *session); /* the client is gone: what runs fails soon */
/* Gives the next setting that the client should be told of, once for each change. */
bool sql_session_next_report(struct sql_session *session, const char **out_name, const char **out_value);

/* Gives nothing unless the session waits for its client outside a transaction. Valid until the next call or wait. */
bool sql_session_next_notification(struct sql_session *session, struct sql_notification *out);

/* For the folders below this one, which take a transaction. It lives as long as the session. */
struct sql_txn *sql_session_txn(struct sql_session *session);
const struct sql_context *sql_session_value_context(const struct sql_session *session); /* to print values with */

/* Blocks. Runs each statement of the text, in one transaction unless they say otherwise. */
bool sql_session_query(struct sql_session *session, struct bytes text, struct sql_error *err);

/* ---- the extended protocol; all block. The name "" is the unnamed statement or portal. ---- */

struct sql_parameter {
    struct bytes data;
    bool null, binary;
};

struct sql_bind {
    const char *portal, *statement;
    const struct sql_parameter *parameters;
    size_t parameter_count;
    const bool *binary_results; /* none: text; one: for all columns */
    size_t binary_result_count;
};

struct sql_execute {
    const char *portal;
    uint64_t rows_max; /* 0: all */
    bool describe;     /* call the front end's `describe` first, also if there are no rows */
    bool then_sync;    /* sql_session_sync comes next, so a lone statement can commit at once */
};

bool sql_session_prepare(struct sql_session *session, const char *name, struct bytes text, const uint32_t *types,
                         size_t type_count, struct sql_error *err);
bool sql_session_bind(struct sql_session *session, const struct sql_bind *bind, struct sql_error *err);
/* What these two give is valid until the session's next call. */
bool sql_session_describe_statement(struct sql_session *session, const char *name, const uint32_t **out_types,
                                    size_t *out_type_count, struct sql_result_shape *out, struct sql_error *err);
bool sql_session_describe_portal(struct sql_session *session, const char *name, struct sql_result_shape *out,
                                 struct sql_error *err);
bool sql_session_execute(struct sql_session *session, const struct sql_execute *execute, struct sql_error *err);
void sql_session_close_statement(struct sql_session *session, const char *name);
void sql_session_close_portal(struct sql_session *session, const char *name);
/* Calls a function by its oid, with the parameters and the result's format of `call`. It gives one row, and then syncs. */
bool sql_session_call(struct sql_session *session, uint32_t oid, const struct sql_bind *call, struct sql_error *err);
/* Commits, unless BEGIN opened the transaction. */
bool sql_session_sync(struct sql_session *session, struct sql_error *err);

/* Blocks. After any error: rolls an implicit transaction back, and marks an explicit one as failed. */
void sql_session_fail(struct sql_session *session);
/* Its next message has to wait. From now on a cancel and statement_timeout apply to its transaction's calls. */
void sql_session_begin_wait(struct sql_session *session, struct sql_error *err);
/* The session now waits for its client. Returns 'I' (idle), 'T' (in a transaction) or 'E' (in a failed one). */
char sql_session_ready(struct sql_session *session);
bool sql_session_is_idle(const struct sql_session *session); /* it waits for its client, outside a transaction */
/* Appends the fields of a log line: the user, the client, and the last statement without its constants. */
void sql_session_describe_last(const struct sql_session *session, struct buf *out);
/* The text that the position of the last error refers to. */
struct bytes sql_session_error_text(const struct sql_session *session);

#endif
