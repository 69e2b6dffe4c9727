/* service.h - what a shard needs to take part in distributed queries, and their workers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: one shard. */
#ifndef CAIRN_SQL_DISTRIBUTE_SERVICE_H
#define CAIRN_SQL_DISTRIBUTE_SERVICE_H

#include "scalar/value/context.h"
#include "sql/catalog/schema.h"

struct buf;
struct data;
struct mesh;
struct mesh_frame;
struct query_service;
struct sql_engine;
struct sql_worker;

struct query_service *query_service_new(struct sql_engine *engine, struct data *data, struct mesh *mesh,
                                        uint16_t shard_count);
void query_service_free(struct query_service *service); /* once the shard's fibers have returned */
void query_service_deliver(struct query_service *service, const struct mesh_frame *frame); /* MESH_QUERY */

extern const struct distribution distributed_execution; /* for struct sql_callbacks */

/* An error as it travels between nodes. */
void sql_error_encode(const struct sql_error *error, struct buf *out);
void sql_error_decode(struct reader *in, struct sql_error *out);

/* ---- worker.c ---- */

/* What a worker has to know of the client's session. */
struct session_setup {
    uint32_t database_oid, database_table;
    uint64_t snapshot;
    int64_t transaction_time_us, statement_time_us;
    int32_t extra_float_digits;
    uint64_t memory_bytes_max;
    struct bytes time_zone;
    struct text_style style;
    uint64_t user_id; /* whose share pays for the work */
    enum edition edition;
    uint64_t spill_bytes_max; /* for each worker; UINT64_MAX: no limit */
};
/* The flags of MESSAGE_START. With the second, the setup ends with spill_bytes_max. */
enum { START_WANTS_COUNTS = 1, START_LIMITS_SPILL = 2 };

struct query_service *sql_txn_service(struct sql_txn *txn);
/* Takes the statement's snapshot, and makes sure that the definitions of these tables are current at it. *out_shared
 * is false if other sessions would not read what this one does: it has written to one of them, or reads loosely. */
bool sql_txn_share(struct sql_txn *txn, const struct relation *const *tables, size_t count, struct session_setup *out,
                   bool *out_shared, struct sql_error *err);
void sql_txn_pass_notices(struct sql_txn *txn, struct bytes notices); /* of workers, to the client */

/* It reads at the gather's snapshot, and appends its notices to the buffer, up to a bound. */
struct sql_worker *worker_new(struct sql_engine *engine, const struct session_setup *setup, struct buf *notices);
void worker_cancel(struct sql_worker *worker); /* what it waits for, and all that follows, fails with 57014 */
void worker_free(struct sql_worker *worker);

#endif
