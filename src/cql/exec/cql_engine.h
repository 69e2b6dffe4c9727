/* cql_engine.h - runs CQL's statements for one project on one shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   takes a parsed message and gives the body of its result. It knows no connection and no frame.
 * Ownership: the engine owns the prepared statements. Stop it when the project stops, and free it before the SQL engine.
 * Threading: the shard's loop. Only cql_run_request blocks, so it needs a fiber. */
#ifndef CAIRN_CQL_EXEC_CQL_ENGINE_H
#define CAIRN_CQL_EXEC_CQL_ENGINE_H

#include "cql/exec/cql_message.h"
#include "cql/schema/cql_schema.h"
#include "data/backends.h"
#include "env/stream_origin.h"

enum { CQL_REQUEST_MEMORY_MAX = 256 << 20 };

struct cql_engine;
struct sql_engine;

struct cql_engine_options {
    struct data *data;
    struct sql_engine *sql;
    bool removes_expired; /* for one shard of each node */
    /* Sends an event's body to the project's clients that have registered for it. With no body it only says if there are any.
     * Unless `network` is NULL, only the clients of that network count. */
    bool (*send_event)(void *ctx, const struct data *data, enum cql_event event, const char *network,
                       struct bytes body);
    void *ctx;
    const uint16_t *major_version; /* the shard's setting cassandra-version, which may change */
};

struct cql_engine *cql_engine_new(const struct cql_engine_options *options);
void cql_engine_stop(struct cql_engine *engine);
void cql_engine_free(struct cql_engine *engine);      /* after that, and after its last request */
void cql_watch_for_events(struct cql_engine *engine); /* a client has registered */

struct cql_request {
    struct cql_engine *engine;
    struct principal principal;
    char keyspace[CQL_OBJECT_NAME_MAX + 1]; /* of the connection; USE changes it */
    char network[NETWORK_NAME_BYTES];       /* the client's */
    struct cql_message message;
    struct arena arena;
    struct buf output;             /* the result's body is appended to what it holds */
    bool has_warning;              /* the body begins with a list of warnings */
    bool uses_keyspace;            /* it was USE */
    enum cql_write write;          /* also after a failure */
    struct backend_request listed; /* the caller begins and ends it */

    /* The rest is the engine's own. */
    size_t body_start; /* in `output` */
    struct sql_txn *txn;
    struct sql_context context; /* has `arena` */
    bool needs_majority;
    bool changes_factors;  /* it creates, alters or drops a keyspace, or something in one with a home */
    int64_t former_factor; /* of that; 0: none */
    struct buf plans;      /* the prepared plans that it holds */
};

void cql_request_init(struct cql_request *request, struct cql_engine *engine);
void cql_request_deinit(struct cql_request *request);
/* The caller has set `principal`, `keyspace` and `message`. */
bool cql_run_request(struct cql_request *request, struct sql_error *err);
/* Nobody waits for the result. A read that is under way is cancelled; a write goes on. */
void cql_request_abandon(struct cql_request *request);

/* For sql_engine_options; pure. */
bool cql_row_at(const struct relation *table, const bool *wanted, struct value *row, int64_t now_s, struct arena *arena,
                int64_t *out_until_s);

#endif
