/* runtime.h - what running a finished plan needs: data sessions, a context for values, and limits. It has no catalog.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a plan runs in a client's transaction (txn.h), or on a worker of a distributed query. A worker has no catalog, no
 *            user and no settings. So code that may run on one takes a runtime, and has to ask for the transaction.
 * Ownership: it is a member of a struct sql_txn or of a struct sql_worker, and points into its owner.
 * Threading: its owner's fiber. Calls that take `err` may block it. */
#ifndef CAIRN_SQL_CATALOG_TXN_RUNTIME_H
#define CAIRN_SQL_CATALOG_TXN_RUNTIME_H

#include "data/data.h"
#include "data/request_work.h"
#include "scalar/value/context.h"

struct query_budget;
struct sql_engine;
struct storage_session;

struct sql_runtime {
    struct sql_engine *engine;
    struct data_session *data, *side; /* as in struct sql_txn */
    struct error *data_error;
    struct sql_context *context; /* on a worker, its `txn` is NULL */
    bool is_worker;
    struct request_work work; /* read it with usage_work (usage.h) */
    uint64_t waited_ns; /* the fiber's waits for reads that `work` has counted, or that came before the statement */
};

/* All that a worker knows, besides its plan. distribute/worker.c makes it from the gather's message. */
struct sql_worker {
    struct sql_runtime runtime;
    uint32_t database_oid, database_table;
    size_t memory_bytes_max;
    struct storage_session *storage;
    void (*notice)(struct sql_worker *worker, const char *severity, const struct sql_error *notice);
    struct error data_error;
    struct sql_context context;
};

/* NULL on a worker. */
struct sql_txn *runtime_txn(const struct sql_runtime *runtime);
/* For work that the planner never sends to a worker. If it has, the statement fails with XX000, and the node goes on. */
__attribute__((warn_unused_result)) bool runtime_require_txn(const struct sql_runtime *runtime, const char *work,
                                                             struct sql_txn **out, struct sql_error *err);

uint32_t runtime_database_oid(const struct sql_runtime *runtime);
uint32_t runtime_database_table(const struct sql_runtime *runtime);
struct storage_session *runtime_storage(const struct sql_runtime *runtime);
size_t runtime_memory_bytes_max(const struct sql_runtime *runtime);     /* cairn.statement_memory */
struct query_budget *runtime_budget(const struct sql_runtime *runtime); /* or NULL */
uint32_t runtime_project(const struct sql_runtime *runtime);
uint64_t runtime_clock_ns(const struct sql_runtime *runtime); /* monotonic */
/* A copy of its context, with this arena and error. */
struct sql_context runtime_local_context(const struct sql_runtime *runtime, struct arena *arena, struct sql_error *err);

/* These three are as sql_txn_ok, sql_txn_poll and sql_txn_notice. */
bool runtime_ok(struct sql_runtime *runtime, enum status st, struct sql_error *err);
bool runtime_poll(struct sql_runtime *runtime, struct sql_error *err);
void runtime_notice(struct sql_runtime *runtime, const char *severity, const char *sqlstate, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* The statement has failed with 40001, for a cause that running it again may avoid. Returns false. A worker's gather knows this by
 * the SQLSTATE. */
bool runtime_may_retry(struct sql_runtime *runtime);
/* A read has succeeded, and with it the guards of the transaction's definitions. A worker has none. */
void runtime_note_guards_held(struct sql_runtime *runtime);

#endif
