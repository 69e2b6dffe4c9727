/* service.h - what a shard needs to take part in distributed queries, and what those need of SQL sessions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: one shard. */
#ifndef CAIRN_QUERY_DISTRIBUTE_SERVICE_H
#define CAIRN_QUERY_DISTRIBUTE_SERVICE_H

#include "query/catalog/schema.h"

struct buf;
struct data;
struct mesh;
struct mesh_frame;
struct query_service;
struct sql_engine;

struct query_service *query_service_new(struct sql_engine *engine, struct data *data, struct mesh *mesh,
                                        uint16_t shard_count);
void query_service_free(struct query_service *service); /* once the shard's fibers have returned */
void query_service_deliver(struct query_service *service, const struct mesh_frame *frame); /* MESH_QUERY */

/* ---- query/session defines the rest ---- */

/* What a worker has to know of the client's session. */
struct session_setup {
    uint32_t database_oid, database_table;
    uint64_t snapshot;
    int64_t transaction_time_us, statement_time_us;
    int32_t extra_float_digits;
    uint64_t memory_bytes_max;
    struct bytes time_zone;
};

struct query_service *sql_session_service(struct sql_session *session);
/* Takes the statement's snapshot, and makes sure that the definitions of these tables are current at it. *out_shared
 * is false if other sessions would not read what this one does: it has written to one of them, or reads loosely. */
bool sql_session_share(struct sql_session *session, const struct relation *const *tables, size_t count,
                       struct session_setup *out, bool *out_shared, struct sql_error *err);
/* The statement has failed for a cause that running it again may avoid. Returns false. */
bool sql_session_may_retry(struct sql_session *session);
void sql_session_pass_notices(struct sql_session *session, struct bytes notices); /* of workers, to the client */

/* A session without a client, in a read-only transaction. It appends its notices to the buffer, up to a bound. */
struct sql_session *sql_worker_session_new(struct sql_engine *engine, const struct session_setup *setup,
                                           struct buf *notices);
void sql_worker_session_cancel(struct sql_session *session);
void sql_worker_session_free(struct sql_session *session);

#endif
