/* runtime.c - see runtime.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/txn/runtime.h"

#include <stdio.h>

#include "data/projects.h"
#include "env/fiber_away.h"
#include "sql/catalog/txn/txn.h"

static struct sql_worker *worker_of(const struct sql_runtime *runtime)
{
    ASSERT(runtime->is_worker);
    return CONTAINER_OF(runtime, struct sql_worker, runtime);
}

struct sql_txn *runtime_txn(const struct sql_runtime *runtime)
{
    return runtime->is_worker ? NULL : CONTAINER_OF(runtime, struct sql_txn, runtime);
}

bool runtime_require_txn(const struct sql_runtime *runtime, const char *work, struct sql_txn **out,
                         struct sql_error *err)
{
    *out = runtime_txn(runtime);
    if (*out != NULL) return true;
    sql_error_set(err, "XX000", "a worker of a distributed query can't %s", work);
    return sql_hint(err, "This is a fault of Cairn. The statement runs after SET cairn.distribute = never.");
}

uint32_t runtime_database_oid(const struct sql_runtime *runtime)
{
    return runtime->is_worker ? worker_of(runtime)->database_oid : runtime_txn(runtime)->database->oid;
}

uint32_t runtime_database_table(const struct sql_runtime *runtime)
{
    return runtime->is_worker ? worker_of(runtime)->database_table : runtime_txn(runtime)->database->table;
}

struct storage_session *runtime_storage(const struct sql_runtime *runtime)
{
    return runtime->is_worker ? worker_of(runtime)->storage : runtime_txn(runtime)->storage;
}

size_t runtime_memory_bytes_max(const struct sql_runtime *runtime)
{
    return runtime->is_worker ? worker_of(runtime)->memory_bytes_max
                              : runtime_txn(runtime)->settings->query.memory_bytes_max;
}

struct query_budget *runtime_budget(const struct sql_runtime *runtime)
{
    return share_budget(runtime->engine->options.budget);
}

uint32_t runtime_project(const struct sql_runtime *runtime) { return data_project(runtime->engine->options.data); }

uint64_t runtime_clock_ns(const struct sql_runtime *runtime) { return env_now_ns(runtime->engine->env); }

struct sql_context runtime_local_context(const struct sql_runtime *runtime, struct arena *arena, struct sql_error *err)
{
    struct sql_context context = *runtime->context;
    context.arena = arena;
    context.error = err;
    return context;
}

bool runtime_ok(struct sql_runtime *runtime, enum status st, struct sql_error *err)
{
    if (!runtime->is_worker) return sql_txn_ok(runtime_txn(runtime), st, err);
    /* A table that the plan names is gone. */
    return sql_data_ok(runtime->data, st == ST_NOT_FOUND ? ST_STALE : st, runtime->data_error, err);
}

bool runtime_poll(struct sql_runtime *runtime, struct sql_error *err)
{
    return runtime_ok(runtime, data_yield(runtime->data, runtime->data_error), err);
}

void runtime_notice(struct sql_runtime *runtime, const char *severity, const char *sqlstate, const char *format, ...)
{
    struct sql_error notice;
    char message[2 * sizeof notice.message];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    if (!runtime->is_worker) {
        sql_txn_notice(runtime_txn(runtime), severity, sqlstate, "%s", message);
        return;
    }
    sql_error_set(&notice, sqlstate, "%s", message);
    fiber_return_to_loop();
    worker_of(runtime)->notice(worker_of(runtime), severity, &notice);
}

bool runtime_may_retry(struct sql_runtime *runtime)
{
    if (!runtime->is_worker) runtime_txn(runtime)->run->conflicted = true;
    return false;
}

void runtime_note_guards_held(struct sql_runtime *runtime)
{
    if (!runtime->is_worker) runtime_txn(runtime)->schema_checked = true;
}
