/* cql_engine.c - the life of the engine and of a request.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "cql/exec/cql_internal.h"

struct cql_engine *cql_engine_new(const struct cql_engine_options *options)
{
    struct cql_engine *engine = mem_zalloc(sizeof *engine);
    engine->options = *options;
    engine->env = env_loop_env(data_loop(options->data));
    engine->sessions.engine = options->sql;
    list_init(&engine->prepared_list);
    list_init(&engine->host_names);
    cql_background_start(engine);
    return engine;
}

void cql_engine_stop(struct cql_engine *engine)
{
    engine->closed = true;
    env_timer_stop(&engine->event_timer);
    cql_names_close(&engine->host_names);
    embedded_pool_deinit(&engine->sessions);
}

void cql_engine_free(struct cql_engine *engine)
{
    cql_forget_prepared(engine);
    cql_names_deinit(&engine->host_names);
    embedded_pool_deinit(&engine->sessions);
    schema_view_unref(engine->announced_view);
    buf_deinit(&engine->announced_nodes);
    arena_deinit(&engine->system_arena);
    mem_free(engine);
}

void cql_request_init(struct cql_request *request, struct cql_engine *engine)
{
    *request = (struct cql_request){.engine = engine};
    arena_init(&request->arena, CQL_REQUEST_MEMORY_MAX);
}

void cql_request_deinit(struct cql_request *request)
{
    arena_deinit(&request->arena);
    buf_deinit(&request->output);
}

void cql_request_abandon(struct cql_request *request)
{
    if (request->txn != NULL && request->write == WRITES_NOTHING) data_cancel(sql_txn_data(request->txn));
}
