/* session.c - the engine of a shard, and the life of a session.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "query/ddl/ddl.h"
#include "query/distribute/service.h"
#include "query/files/column_cache.h"
#include "query/session/session_internal.h"
#include "query/system/system.h"
#include "session/gate/gate.h"

#define CLEAN_UP_TIMEOUT_NS (10 * NS_PER_S)

/* ---- the engine ---- */

struct sql_engine *sql_engine_new(const struct sql_engine_options *options)
{
    struct sql_engine *engine = mem_zalloc(sizeof *engine);
    engine->options = *options;
    engine->env = env_loop_env(options->loop);
    engine->column_cache = column_cache_new(options->column_cache_bytes);
    engine->service = query_service_new(engine, options->data, options->mesh, options->shard_count);
    return engine;
}

void sql_engine_deliver(struct sql_engine *engine, const struct mesh_frame *frame)
{
    query_service_deliver(engine->service, frame);
}

uint64_t engine_node_id(const struct sql_engine *engine) { return gate_self(data_gate(engine->options.data)); }

void sql_engine_free(struct sql_engine *engine)
{
    if (engine == NULL) return;
    ASSERT(engine->sessions.count == 0);
    query_service_free(engine->service);
    for (size_t i = 0; i < STATEMENT_CACHE_SLOTS; i++) statement_unref(engine->cache[i].statement);
    uint64_t oid;
    void *database;
    for (size_t at = 0; map_each(&engine->databases, &at, &oid, &database);) database_free(database);
    map_deinit(&engine->databases);
    column_cache_free(engine->column_cache);
    map_deinit(&engine->sessions);
    mem_free(engine);
}

static void cancel(struct sql_session *session)
{
    data_cancel(session->data);
    data_cancel(session->side);
    if (session->waiting != NULL) data_cancel(session->waiting);
}

static void terminate(struct sql_session *session, const char *sqlstate, const char *why)
{
    struct sql_error cause;
    sql_error_set(&cause, sqlstate, "terminating connection due to %s", why);
    session->frontend->terminate(session->frontend_ctx, &cause);
}

void sql_engine_stats(const struct sql_engine *engine, struct sql_stats *out)
{
    *out = engine->stats;
    out->sessions = engine->sessions.count;
}

void sql_engine_signal(struct sql_engine *engine, const struct sql_signal *signal)
{
    struct sql_session *session = map_get(&engine->sessions, signal->process_id);
    if (session == NULL || (!signal->trusted && signal->secret != session->key.secret)) return;
    if (signal->terminate) terminate(session, "57P01", "administrator command");
    else if (session->run.active) cancel(session);
}

void sql_engine_broadcast(struct sql_engine *engine, const struct sql_signal *signal)
{
    engine->options.broadcast(engine->options.ctx, signal);
}

/* ---- what values and queries ask of a session ---- */

static bool hook_keep_going(struct sql_context *context) { return sql_session_poll(context->session, context->error); }

static void hook_random(struct sql_context *context, void *out, size_t size)
{
    env_random(((struct sql_session *)context->session)->engine->env, out, size);
}

static int64_t hook_clock_us(struct sql_context *context) { return session_clock_us(context->session); }

static bool hook_find_enum(struct sql_context *context, uint32_t type, struct enum_type *out)
{
    struct sql_session *session = context->session;
    const struct relation *object = schema_object(session, type);
    if (object == NULL || object->kind != OBJECT_ENUM) return false;
    if (object->cache->quoted_name == NULL) {
        struct buf name = {0};
        sql_quote_identifier(bytes_str(schema_namespace_name(session, object->namespace_oid)), &name);
        buf_put_u8(&name, '.');
        object->cache->quoted_schema_bytes = name.n;
        sql_quote_identifier(bytes_str(object->name), &name);
        object->cache->quoted_name = arena_string(object_arena(object), buf_view(&name));
        buf_deinit(&name);
    }
    bool visible = schema_find_enum(session, NULL, object->name) == object;
    *out = (struct enum_type){object->cache->quoted_name + (visible ? object->cache->quoted_schema_bytes : 0),
                              object->labels, object->label_count};
    return true;
}

static const struct sql_hooks hooks = {
    .keep_going = hook_keep_going,
    .random = hook_random,
    .clock_us = hook_clock_us,
    .find_enum = hook_find_enum,
    .object_oid = system_object_oid,
    .object_name = system_object_name,
};

const struct query_settings *sql_session_query_settings(struct sql_session *session)
{
    return &session->settings.query;
}
struct query_budget *sql_session_budget(struct sql_session *session) { return session->engine->options.budget; }
struct sql_context *sql_session_context(struct sql_session *session) { return &session->context; }
uint64_t sql_session_clock_ns(struct sql_session *session) { return env_now_ns(session->engine->env); }
const struct sql_settings *sql_session_settings(const struct sql_session *session) { return &session->settings; }
struct data_session *sql_session_data(struct sql_session *session) { return session->data; }
const char *sql_session_user(const struct sql_session *session) { return session->user; }
const char *sql_session_database(const struct sql_session *session) { return session->database_name; }

size_t sql_session_node_count(struct sql_session *session)
{
    struct gate_map map;
    size_t count = 0;
    gate_map(data_gate(session->engine->options.data), session->database->table, &map);
    for (size_t i = 0; i < map.node_count; i++) count += map.nodes[i].up;
    return MAX(count, 1);
}

bool sql_session_poll(struct sql_session *session, struct sql_error *err)
{
    return session_data_ok(session, data_yield(session->data, &session->data_error), err);
}

struct sql_context session_context(const struct sql_session *session, struct arena *arena, struct sql_error *err)
{
    struct sql_context context = session->context;
    context.arena = arena;
    context.error = err;
    return context;
}

int64_t session_clock_us(const struct sql_session *session)
{
    return (int64_t)env_wall_ms(session->engine->env) * 1000 - SQL_EPOCH_UNIX_US;
}

/* ---- errors and notices ---- */

bool session_stale(struct sql_session *session, struct sql_error *err)
{
    session->run.stale = true;
    return sql_fail(err, "40001", "could not serialize access due to a concurrent schema change");
}

static const char *sqlstate_of(enum status st)
{
    switch (st) {
    case ST_TOO_OLD: return "72000";
    case ST_UNAVAILABLE: return "57P03";
    case ST_OUTCOME_UNKNOWN: return "40003";
    case ST_OVERLOADED:
    case ST_BUSY: return "53000";
    case ST_DISK_FULL: return "53100";
    case ST_NO_MEMORY: return "53200";
    case ST_TOO_LARGE: return "54000";
    case ST_UNSUPPORTED: return "0A000";
    case ST_DENIED: return "42501";
    case ST_INVALID: return "22023";
    case ST_CORRUPT: return "XX001";
    default: return "58000";
    }
}

bool session_data_ok(struct sql_session *session, enum status st, struct sql_error *err)
{
    if (st == ST_TOO_OLD && !session->transaction.historic) session->run.conflicted = true; /* a new snapshot helps */
    switch (st) {
    case ST_OK: return true;
    case ST_STALE: return session_stale(session, err);
    case ST_EXISTS: return storage_report_stored_duplicate(session, txn_failed_key(session->data), err);
    case ST_DEADLOCK: return sql_fail(err, "40P01", "deadlock detected");
    case ST_LOCKED: return sql_fail(err, "55P03", "canceling statement due to lock timeout");
    case ST_CANCELLED: return sql_fail(err, "57014", "canceling statement due to user request");
    case ST_TIMEOUT: return sql_fail(err, "57014", "canceling statement due to statement timeout");
    case ST_STOPPED: return sql_fail(err, "57P01", "the node is shutting down");
    case ST_NOT_FOUND:
        if (gate_table(data_gate(data_of(session->data)),
                       session->database != NULL ? session->database->table : UINT32_MAX) != NULL)
            return session_stale(session, err); /* a placed table was dropped */
        return sql_fail(err, "3D000", "database \"%s\" does not exist", session->database_name);
    case ST_CONFLICT:
        session->run.conflicted = true;
        sql_error_set(err, "40001", "could not serialize access due to concurrent update");
        return sql_hint(err, "The transaction might succeed if retried.");
    default: return sql_fail(err, sqlstate_of(st), "%s", session->data_error.text);
    }
}

void session_notice(struct sql_session *session, const char *severity, const char *sqlstate, const char *format, ...)
{
    if (!(strcmp(severity, "WARNING") == 0 ? session->settings.warnings : session->settings.notices)) return;
    struct sql_error notice;
    char message[2 * sizeof notice.message];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    sql_error_set(&notice, sqlstate, "%s", message);
    session->frontend->notice(session->frontend_ctx, severity, &notice);
}

struct bytes sql_session_error_text(const struct sql_session *session)
{
    return session->error_source != NULL ? session->error_source->text : (struct bytes){0};
}

/* ---- a session ---- */

static void on_idle_timeout(struct env_timer *timer)
{
    struct sql_session *session = CONTAINER_OF(timer, struct sql_session, idle_timer);
    if (session->transaction.block == BLOCK_NONE) terminate(session, "57P05", "idle-session timeout");
    else terminate(session, "25P03", "idle-in-transaction timeout");
}

/* Seven bits of the node's id, then a number that no other session of the node has. */
static uint32_t new_process_id(struct sql_engine *engine)
{
    const struct sql_engine_options *options = &engine->options;
    for (;;) {
        uint32_t turn = engine->sessions_opened++ % ((1u << 24) / options->shard_count - 1) + 1;
        uint32_t id = (uint32_t)(engine_node_id(engine) & 0x7f) << 24 | (turn * options->shard_count + options->shard);
        if (map_get(&engine->sessions, id) == NULL) return id;
    }
}

struct sql_session *sql_session_new(struct sql_engine *engine, const struct sql_frontend *frontend, void *ctx)
{
    struct sql_session *session = mem_zalloc(sizeof *session);
    session->engine = engine;
    session->frontend = frontend;
    session->frontend_ctx = ctx;
    session->key = (struct sql_signal){.process_id = new_process_id(engine),
                                       .secret = (uint32_t)env_random_u64(engine->env)};
    if (engine->row_id_suffix == 0) engine->row_id_suffix = (uint32_t)env_random_u64(engine->env);
    map_set(&engine->sessions, session->key.process_id, session);
    session->data = data_session_open(engine->options.data);
    session->side = data_session_open(engine->options.data);
    sql_settings_init(&session->settings);
    session->context = (struct sql_context){
        .arena = &session->arena, .time_zone = &session->settings.time_zone, .hooks = &hooks, .session = session};
    list_init(&session->portals);
    env_timer_init(engine->options.loop, &session->idle_timer, on_idle_timeout);
    return session;
}

bool sql_session_configure(struct sql_session *session, const char *name, const char *value, struct sql_error *err)
{
    return sql_settings_set(&session->settings, name, value, SETTING_STARTUP, err);
}

void sql_session_set_principal(struct sql_session *session, struct principal principal)
{
    session->principal = principal;
}

bool sql_session_start(struct sql_session *session, const char *user, const char *database, struct sql_error *err)
{
    snprintf(session->user, sizeof session->user, "%s", user);
    snprintf(session->database_name, sizeof session->database_name, "%s", database);
    if (!sql_session_configure(session, "session_authorization", session->user, err)) return false;
    session_begin_message(session, err);
    data_set_deadline(session->side, 0); /* statement_timeout is not meant for this */
    return privileges_check_database(session, MAY_CONNECT, err) &&
           database_open(session, session->database_name, &session->database, err) &&
           catalog_begin_statement(session, err);
}

void session_apply_settings(struct sql_session *session)
{
    session->context.extra_float_digits = session->settings.extra_float_digits;
    data_set_lock_timeout(session->data, session->settings.lock_timeout_ns);
    data_set_level(session->data, session->settings.level);
}

void session_begin_message(struct sql_session *session, struct sql_error *err)
{
    env_timer_stop(&session->idle_timer);
    catalog_end_statement(session);
    arena_reset(&session->arena);
    session->run = (struct sql_run){.active = true};
    session->context.error = err;
    session->context.statement_time_us = session_clock_us(session);
    if (!session->transaction.timed) session->context.transaction_time_us = session->context.statement_time_us;
    session->transaction.timed = true;
    session_apply_settings(session);
    data_set_deadline(session->data, session->settings.statement_timeout_ns);
    data_set_deadline(session->side, session->settings.statement_timeout_ns);
    if (session->abandoned) cancel(session);
}

char sql_session_ready(struct sql_session *session)
{
    enum block_state block = session->transaction.block;
    uint64_t timeout_ns = block == BLOCK_NONE ? session->settings.idle_session_timeout_ns
                                              : session->settings.idle_in_transaction_timeout_ns;
    session->run.active = false;
    source_blame(session, NULL);
    catalog_end_statement(session);
    if (block == BLOCK_NONE) session->transaction.timed = false;
    if (timeout_ns != 0) env_timer_start(&session->idle_timer, timeout_ns);
    static const char letters[] = {[BLOCK_NONE] = 'I', [BLOCK_OPEN] = 'T', [BLOCK_FAILED] = 'E'};
    return letters[block];
}

struct sql_signal sql_session_cancel_key(const struct sql_session *session) { return session->key; }

void sql_session_abandon(struct sql_session *session)
{
    session->abandoned = true;
    cancel(session);
}

bool sql_session_next_report(struct sql_session *session, const char **out_name, const char **out_value)
{
    return sql_settings_next_report(&session->settings, out_name, out_value);
}

/* Temporary tables that can't be dropped now are found by the next session that makes one. */
void sql_session_end(struct sql_session *session)
{
    transaction_abort(session);
    advisory_unlock_all(session);
    if (session->catalog.temporary_namespace == 0) return;
    struct sql_error err;
    session->abandoned = false;
    sql_settings_reset_all(&session->settings);
    session_begin_message(session, &err);
    session->run.active = false;
    data_set_deadline(session->data, CLEAN_UP_TIMEOUT_NS);
    data_set_deadline(session->side, CLEAN_UP_TIMEOUT_NS);
    if (transaction_enter(session, &err) && catalog_refresh(session, &err) && ddl_drop_temporary(session, &err))
        transaction_commit(session, &err);
}

void sql_session_free(struct sql_session *session)
{
    if (session == NULL) return;
    transaction_abort(session);
    while (!list_empty(&session->portals))
        portal_free(session, CONTAINER_OF(list_first(&session->portals), struct portal, link));
    advisory_unlock_all(session);
    prepared_remove_all(session);
    sql_session_close_statement(session, "");
    source_blame(session, NULL);
    sequence_forget(session);
    env_timer_stop(&session->idle_timer);
    map_remove(&session->engine->sessions, session->key.process_id);
    data_session_close(session->data);
    data_session_close(session->side);
    storage_session_deinit(&session->storage);
    catalog_session_deinit(&session->catalog);
    sql_settings_deinit(&session->settings);
    buf_deinit(&session->advisory_locks);
    map_deinit(&session->prepared);
    arena_deinit(&session->arena);
    mem_free(session);
}
