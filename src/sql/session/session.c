/* session.c - the engine of a shard, and the life of a session.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "data/backends.h"
#include "data/memory_pressure.h"
#include "data/projects.h"
#include "data/read_only.h"
#include "data/shares.h"
#include "data/spill_file.h"
#include "data/txn/open_snapshots.h"
#include "data/txn/table_locks.h"
#include "scalar/expr/heavy.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/catalog/settings/setting_sources.h"
#include "sql/catalog/settings/spill_limit.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/usage.h"
#include "sql/ddl/ddl.h"
#include "sql/distribute/service.h"
#include "sql/distribute/team.h"
#include "sql/files/column_cache.h"
#include "sql/session/activity/activity.h"
#include "sql/session/background/home_keeper.h"
#include "sql/session/background/idle_segments.h"
#include "sql/session/commands/listen.h"
#include "sql/session/commands/stored_settings.h"
#include "sql/session/detached.h"
#include "sql/session/job_session.h"
#include "sql/session/locks/blocking.h"
#include "sql/session/session_internal.h"
#include "sql/storage/segments/segment_store.h"

#define CLEAN_UP_TIMEOUT_NS (10 * NS_PER_S)

/* ---- the engine ---- */

static void open_shared_parts(struct sql_engine *engine)
{
    const struct sql_engine_options *options = &engine->options;
    const struct sql_engine *owner = engine_of_shard(engine);
    if (owner != engine) {
        engine->column_cache = owner->column_cache;
        engine->segment_store = owner->segment_store;
        engine->heavy = owner->heavy;
        return;
    }
    engine->column_cache = column_cache_of_shard(options->column_cache, options->shard);
    engine->segment_store = segment_store_new(options->segment_files, options->data, options->shard);
    engine->heavy = heavy_pool_new(options->loop, options->budget != NULL ? &options->budget->values : NULL);
}

static void add_counts(struct sql_stats *sum, const struct sql_stats *stats)
{
    sum->statements += stats->statements;
    sum->retries += stats->retries;
    sum->errors += stats->errors;
    sum->plans += stats->plans;
    sum->rows_returned += stats->rows_returned;
    sum->lock_recalls += stats->lock_recalls;
}

struct sql_engine *sql_engine_new(const struct sql_engine_options *options)
{
    struct sql_engine *engine = mem_zalloc(sizeof *engine);
    engine->options = *options;
    engine->env = env_loop_env(options->loop);
    engine->callbacks = &session_callbacks;
    engine->registry = mem_zalloc(sizeof *engine->registry);
    request_kinds_init(&engine->registry->statement_stats.kinds);
    engine->usage = mem_zalloc(sizeof *engine->usage);
    open_shared_parts(engine);
    engine->registry->idle_segments = idle_segments_new(engine);
    engine->service = query_service_new(engine, options->data, options->mesh, options->shard_count);
    survey_set_responder(engine->service, activity_respond);
    if (engine_of_shard(engine) == engine) home_keeper_start(engine);
    team_offer(engine->service, TEAM_VIEW, job_session_view_task, engine);
    return engine;
}

void sql_engine_deliver(struct sql_engine *engine, const struct mesh_frame *frame)
{
    query_service_deliver(engine->service, frame);
}

void sql_engine_free(struct sql_engine *engine)
{
    if (engine == NULL) return;
    ASSERT(engine->registry->sessions.count == 0);
    query_service_free(engine->service);
    statements_forget(engine->registry);
    uint64_t oid;
    void *database;
    for (size_t at = 0; map_each(&engine->databases, &at, &oid, &database);) database_free(database);
    map_deinit(&engine->databases);
    buf_deinit(&engine->kept_rows);
    usage_free(engine->usage);
    idle_segments_free(engine->registry->idle_segments);
    if (engine_of_shard(engine) == engine) {
        heavy_pool_free(engine->heavy);
        segment_store_free(engine->segment_store);
    } else {
        add_counts(&engine_of_shard(engine)->stats, &engine->stats); /* the node's counters never fall */
    }
    map_deinit(&engine->registry->sessions);
    map_deinit(&engine->registry->followers);
    statement_stats_deinit(&engine->registry->statement_stats);
    mem_free(engine->registry);
    mem_free(engine);
}

static bool serves_client(const struct sql_session *session)
{
    return *session->client != 0 && session->txn->database != NULL;
}

/* Counts the time of the state that the session leaves. */
static void set_active(struct sql_session *session, bool active)
{
    int64_t now_us = sql_txn_clock_us(session->txn), spent_ms = (now_us - session->state_changed_us) / 1000;
    if (spent_ms > 0 && serves_client(session)) {
        uint64_t *counts = usage_database_counts(session->txn);
        counts[USAGE_SESSION_MS] += (uint64_t)spent_ms;
        if (session->active) counts[USAGE_ACTIVE_MS] += (uint64_t)spent_ms;
        else if (session->transaction.block != BLOCK_NONE) counts[USAGE_IDLE_IN_TRANSACTION_MS] += (uint64_t)spent_ms;
    }
    session->state_changed_us = now_us;
    session->active = active;
}

static void terminate(struct sql_session *session, const char *sqlstate, const char *why)
{
    struct sql_error cause;
    if (serves_client(session))
        usage_add_to_database(session->txn,
                              strcmp(sqlstate, "57P01") == 0 ? USAGE_SESSIONS_KILLED : USAGE_SESSIONS_FATAL);
    sql_error_set(&cause, sqlstate, "terminating connection due to %s", why);
    session->frontend->terminate(session->frontend_ctx, &cause);
}

/* Adds to *out, which so becomes the sum of a shard's engines. */
void sql_engine_stats(const struct sql_engine *engine, struct sql_stats *out)
{
    add_counts(out, &engine->stats);
    out->sessions += engine->registry->sessions.count;
}

void sql_engine_signal(struct sql_engine *engine, const struct sql_signal *signal)
{
    struct sql_session *session = map_get(&engine->registry->sessions, signal->process_id);
    if (session == NULL || (!signal->trusted && signal->secret != session->key.secret)) return;
    if (signal->terminate) terminate(session, "57P01", "administrator command");
    else if (session->active) sql_txn_cancel(session->txn);
}

void sql_engine_broadcast(struct sql_engine *engine, const struct sql_signal *signal)
{
    engine->options.broadcast(engine->options.ctx, signal);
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

static void on_transaction_timeout(struct env_timer *timer)
{
    terminate(CONTAINER_OF(timer, struct sql_session, transaction_timer), "25P04", "transaction timeout");
}

/* As in PostgreSQL, the time counts from the start of the transaction, or from the SET that gave it a limit. A block that has failed
 * holds nothing any more, unless it can return to a savepoint. */
static void limit_transaction(struct sql_session *session)
{
    bool is_open = session->transaction.block == BLOCK_FAILED
                       ? session->transaction.savepoints.n != 0
                       : session->transaction.timed || session->transaction.block != BLOCK_NONE;
    uint64_t timeout_ns = is_open && serves_client(session)
                              ? sql_settings_timeout_ns(&session->settings, "transaction_timeout")
                              : 0;
    if (session->transaction.limited == (timeout_ns != 0)) return;
    session->transaction.limited = timeout_ns != 0;
    if (timeout_ns != 0) env_timer_start(&session->transaction_timer, timeout_ns);
    else env_timer_stop(&session->transaction_timer);
}

/* Seven bits of the node's id, then a number that no other session of the project has on this node. */
static bool is_taken_in_some_project(struct sql_engine *engine, uint32_t process_id)
{
    struct data *each;
    for (size_t at = 0; (each = data_next_project(engine->options.data, &at)) != NULL;)
        if (data_servers(each)->sql != NULL &&
            map_get(&data_servers(each)->sql->registry->sessions, process_id) != NULL)
            return true;
    return false;
}

/* The projects of a shard count together, so the cluster's administrator can name any session by its id. */
static uint32_t new_process_id(struct sql_engine *engine)
{
    const struct sql_engine_options *options = &engine->options;
    uint32_t *opened = &engine_of_shard(engine)->registry->sessions_opened;
    uint32_t turns = BACKEND_ID_BIT / options->shard_count - 1;
    for (;;) {
        uint32_t turn = *opened % turns + 1;
        bool has_wrapped = *opened >= turns;
        *opened = turn + (has_wrapped ? turns : 0); /* it never falls below `turns` again */
        uint32_t id = (uint32_t)(engine_node_id(engine) & 0x7f) << 24 | (turn * options->shard_count + options->shard);
        if (!has_wrapped || (map_get(&engine->registry->sessions, id) == NULL && !is_taken_in_some_project(engine, id)))
            return id;
    }
}

static void pass_notice(struct sql_txn *txn, const char *severity, const struct sql_error *notice)
{
    txn->session->frontend->notice(txn->session->frontend_ctx, severity, notice);
}

struct sql_txn *sql_session_txn(struct sql_session *session) { return session->txn; }
const struct sql_context *sql_session_value_context(const struct sql_session *session)
{
    return &session->txn->context;
}

struct sql_session *sql_session_new(struct sql_engine *engine, const struct sql_frontend *frontend, void *ctx)
{
    struct sql_session *session = mem_zalloc(sizeof *session);
    session->engine = engine;
    session->frontend = frontend;
    session->frontend_ctx = ctx;
    session->key = (struct sql_signal){.process_id = new_process_id(engine),
                                       .secret = (uint32_t)env_random_u64(engine->env)};
    map_set(&engine->registry->sessions, session->key.process_id, session);
    sql_settings_init(&session->settings);
    session->txn = sql_txn_new(engine, &session->settings, &session_hooks);
    session->txn->session = session;
    session->txn->process_id = session->key.process_id;
    data_set_process_id(session->txn->data, session->key.process_id);
    session->txn->notice = pass_notice;
    statement_log_observe_waits(session, session->txn->data);
    session->started_us = session->settings_read_us = session->state_changed_us = sql_txn_clock_us(session->txn);
    session->txn->storage = storage_session_new();
    list_init(&session->portals);
    list_init(&session->parked_portals);
    list_init(&session->loop_cursors);
    env_timer_init(engine->options.loop, &session->idle_timer, on_idle_timeout);
    env_timer_init(engine->options.loop, &session->transaction_timer, on_transaction_timeout);
    return session;
}

bool sql_session_configure(struct sql_session *session, const char *name, const char *value, struct sql_error *err)
{
    return sql_settings_set(&session->settings, name, value, SETTING_STARTUP, err);
}

void sql_session_set_principal(struct sql_session *session, struct principal principal)
{
    sql_txn_set_principal(session->txn, principal);
    session->txn->identity.is_client = true;
}

void sql_session_set_client(struct sql_session *session, struct client_origin origin)
{
    snprintf(session->client, sizeof session->client, "%s", origin.peer);
    session->txn->identity.origin = (struct client_origin){session->client, origin.is_secure};
}

/* The options of a connection arrive before its login. */
static bool check_client_settings(struct sql_session *session, const char *user, struct sql_error *err)
{
    size_t position = 0;
    for (const char *name; (name = sql_settings_next_of_client(&session->settings, &position)) != NULL;)
        if (!setting_check_change(session->txn, user, sql_txn_database(session->txn), name, err)) return false;
    return true;
}

bool sql_session_start(struct sql_session *session, const char *user, const char *database, struct sql_error *err)
{
    snprintf(session->txn->names.user, sizeof session->txn->names.user, "%s", user);
    snprintf(session->txn->names.database_name, sizeof session->txn->names.database_name, "%s", database);
    if (!sql_session_configure(session, "session_authorization", session->txn->names.user, err) ||
        !sql_session_configure(session, "cairn.login", session->txn->names.user, err))
        return false;
    session_begin_message(session, err);
    data_set_deadline(session->txn->side, 0); /* statement_timeout is not meant for this */
    struct sql_error ignored;
    if (!privileges_connect(session->txn, err)) return false;
    bool administers = privileges_check_cluster(session->txn, MAY_ADMINISTER, &ignored);
    bool ok = sql_session_configure(session, "is_superuser", administers ? "on" : "off", err) &&
              session_describe_node(session, administers && !sql_txn_is_in_project(session->txn), err) &&
              database_open(session->txn, session->txn->names.database_name, &session->txn->database, err) &&
              listed_grants_check_connect(session->txn, true, err) && check_client_settings(session, user, err) &&
              stored_settings_apply(session, err) &&
              (session->settings.role == NULL || privileges_check_set_role(session->txn, session->settings.role, err));
    if (ok && session->txn->database->view != NULL) detached_reconsider(session); /* the shard's view spares a read */
    ok = ok && catalog_begin_statement(session->txn, err);
    if (ok && serves_client(session)) usage_add_to_database(session->txn, USAGE_SESSIONS);
    return ok;
}

void session_apply_settings(struct sql_session *session)
{
    session->txn->context.extra_float_digits = session->settings.extra_float_digits;
    session->txn->context.style = session->settings.style;
    role_follow_settings(session->txn);
    limit_transaction(session);
    data_set_lock_timeout(session->txn->data, session->settings.lock_timeout_ns);
    data_share_row_locks_at_once(session->txn->data, session->settings.locks_as_postgresql);
    data_set_level(session->txn->data, session->settings.level);
    data_set_spill_limit(session->txn->data, sql_settings_spill_limit(&session->settings));
}

void session_begin_message(struct sql_session *session, struct sql_error *err)
{
    env_timer_stop(&session->idle_timer);
    statement_log_forget(session);
    catalog_end_statement(session->txn);
    arena_reset(&session->txn->arena);
    ASSERT(session->txn->run == &session->txn->bottom);
    session->txn->bottom = (struct sql_run){0};
    set_active(session, true);
    sql_settings_note_standby(&session->settings, data_role(data_of(session->txn->data)) != CLUSTER_PRIMARY);
    share_enter(data_of(session->txn->data), data_principal(session->txn->data));
    session->txn->context.error = err;
    session->txn->context.statement_time_us = sql_txn_clock_us(session->txn);
    if (!session->transaction.timed)
        session->txn->context.transaction_time_us = session->txn->context.statement_time_us;
    if (!session->transaction.timed) session->txn->context.edition = edition_of_cluster(session->engine->options.data);
    if (session->reload.n != 0 && !session->transaction.timed) {
        stored_settings_follow_reload(session);
        session->settings_read_us = session->txn->context.statement_time_us;
    }
    session->transaction.timed = true;
    session_apply_settings(session);
    detached_reconsider(session);
    data_set_deadline(session->txn->data, session->settings.statement_timeout_ns);
    data_set_deadline(session->txn->side, session->settings.statement_timeout_ns);
    if (session->txn->abandoned) sql_txn_cancel(session->txn);
}

void sql_session_begin_wait(struct sql_session *session, struct sql_error *err) { session_begin_message(session, err); }

static bool has_running_portal(const struct sql_session *session)
{
    for (struct link *link = list_first(&session->portals); link != NULL; link = list_next(&session->portals, link)) {
        const struct portal *portal = CONTAINER_OF(link, struct portal, link);
        if (portal->state == PORTAL_RUNNING) return true;
    }
    return false;
}

char sql_session_ready(struct sql_session *session)
{
    enum block_state block = session->transaction.block;
    uint64_t timeout_ns = block == BLOCK_NONE ? session->settings.idle_session_timeout_ns
                                              : session->settings.idle_in_transaction_timeout_ns;
    set_active(session, false);
    wait_graph_free(session->wait_graph);
    session->wait_graph = NULL;
    source_blame(session, NULL);
    statement_log_forget(session);
    error_texts_forget(session->txn);
    catalog_end_statement(session->txn);
    if (serves_client(session)) arena_reset(&session->txn->arena);
    session_free_results(session->txn->data);
    session_free_results(session->txn->side);
    kept_settle(session);
    if (block != BLOCK_NONE && !has_running_portal(session)) txn_end_reading(session->txn->data);
    if (block == BLOCK_NONE) session->transaction.timed = false;
    limit_transaction(session);
    if (timeout_ns != 0) env_timer_start(&session->idle_timer, timeout_ns);
    static const char letters[] = {[BLOCK_NONE] = 'I', [BLOCK_OPEN] = 'T', [BLOCK_FAILED] = 'E'};
    return letters[block];
}

bool sql_session_is_idle(const struct sql_session *session)
{
    return !session->active && session->transaction.block == BLOCK_NONE;
}

struct sql_signal sql_session_cancel_key(const struct sql_session *session) { return session->key; }

void sql_session_abandon(struct sql_session *session) { sql_txn_abandon(session->txn); }

bool sql_session_next_report(struct sql_session *session, const char **out_name, const char **out_value)
{
    return sql_settings_next_report(&session->settings, out_name, out_value);
}

/* Temporary tables that can't be dropped now are found by the next session that makes one. */
void sql_session_end(struct sql_session *session)
{
    transaction_abort(session);
    advisory_unlock_all(session);
    listen_stop(session);
    if (session->txn->names.temporary_namespace == 0) return;
    struct sql_error err;
    session->txn->abandoned = false;
    sql_settings_reset_all(&session->settings);
    if (!sql_settings_set(&session->settings, "role", "none", SETTING_SESSION, &err)) return;
    session_begin_message(session, &err);
    env_timer_stop(&session->transaction_timer);
    session->active = false;
    data_set_deadline(session->txn->data, CLEAN_UP_TIMEOUT_NS);
    data_set_deadline(session->txn->side, CLEAN_UP_TIMEOUT_NS);
    sql_txn_set_frees_space(session->txn, true);
    if (transaction_enter(session, &err) && catalog_refresh(session->txn, &err) &&
        ddl_drop_temporary(session->txn, &err))
        transaction_commit(session, &err);
    sql_txn_set_frees_space(session->txn, false);
}

void sql_session_free(struct sql_session *session)
{
    if (session == NULL) return;
    transaction_abort(session);
    while (!list_empty(&session->portals))
        portal_free(session, CONTAINER_OF(list_first(&session->portals), struct portal, link));
    advisory_unlock_all(session);
    listen_stop(session);
    routine_runner()->session_free(session->txn);
    prepared_remove_all(session);
    sql_session_close_statement(session, "");
    kept_end(session);
    source_blame(session, NULL);
    statement_log_forget(session);
    env_timer_stop(&session->idle_timer);
    env_timer_stop(&session->transaction_timer);
    map_remove(&session->engine->registry->sessions, session->key.process_id);
    storage_session_free(session->txn->storage);
    sql_txn_free(session->txn);
    sql_settings_deinit(&session->settings);
    buf_deinit(&session->reload);
    buf_deinit(&session->advisory_locks);
    map_deinit(&session->prepared);
    buf_deinit(&session->audited_statements);
    buf_deinit(&session->audited_texts);
    wait_graph_free(session->wait_graph);
    mem_free(session);
}
