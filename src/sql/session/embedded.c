/* embedded.c - SQL sessions for front ends that use SQL's tables without speaking SQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/embedded.h"

#include <stdio.h>

#include "data/bulk/transfer.h"
#include "data/txn/first_read.h"
#include "router/gate/gate.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/exec/reach.h"
#include "sql/session/session_internal.h"

enum { ATTEMPTS_MAX = 30 };

/* Sessions start and define objects under this name. So no user's stored settings, schema or default privileges apply, and the
 * objects belong to the database's administrators. */
#define ANONYMOUS_USER "cairn"

/* ---- a front end that drops all results ---- */

static void drop_description(void *ctx, const struct sql_result_shape *shape) {}
static void drop_tag(void *ctx, const char *tag) {}
static void drop_notice(void *ctx, const char *severity, const struct sql_error *notice) {}

static bool drop_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    return true;
}

static const struct sql_frontend silent = {
    .describe = drop_description, .row = drop_row, .complete = drop_tag, .notice = drop_notice};

struct sql_session *embedded_session_new(struct sql_engine *engine)
{
    struct sql_session *session = sql_session_new(engine, &silent, NULL);
    /* It is no client's session, so SQL can neither list it nor signal it. */
    map_remove(&engine->registry->sessions, session->key.process_id);
    session->key.process_id = session->txn->process_id = 0;
    return session;
}

/* ---- the pool ---- */

void embedded_pool_deinit(struct embedded_pool *pool)
{
    while (pool->idle_count > 0) sql_session_free(pool->idle[--pool->idle_count]);
}

static void set_detached(struct sql_txn *txn, bool detached)
{
    txn->catalog.detached = detached;
    data_set_level(txn->side, (struct level){.kind = detached ? LEVEL_AVAILABLE : LEVEL_STRONG});
}

/* A trigger may have left settings, temporary tables or prepared statements in a session, which must not meet another user. */
static void close_session_of_other_user(struct embedded_pool *pool, struct principal principal)
{
    while (pool->idle_count > 0) {
        struct sql_session *session = pool->idle[pool->idle_count - 1];
        struct principal last = session->txn->identity.login;
        if (session->txn->routines == NULL || (last.role_id == principal.role_id && last.is_node == principal.is_node))
            return;
        pool->idle_count--;
        sql_session_end(session);
        sql_session_free(session);
    }
}

static bool name_user(struct sql_session *session, const char *user, struct sql_error *err)
{
    if (strcmp(user, sql_settings_get(&session->settings, "cairn.login", NULL)) == 0 &&
        strcmp(user, sql_txn_user(session->txn)) == 0)
        return true;
    snprintf(session->txn->names.user, sizeof session->txn->names.user, "%s", user);
    return sql_session_configure(session, "session_authorization", user, err) &&
           sql_session_configure(session, "cairn.login", user, err);
}

static bool take(struct embedded_pool *pool, struct principal principal, bool detached, struct sql_txn **out,
                 struct sql_error *err)
{
    close_session_of_other_user(pool, principal);
    const char *name = access_name(data_access(pool->engine->options.data), principal);
    char user[ROLE_NAME_MAX + 1];
    snprintf(user, sizeof user, "%s", name != NULL ? name : ANONYMOUS_USER);
    bool reused = pool->idle_count > 0;
    struct sql_session *session = reused ? pool->idle[--pool->idle_count] : embedded_session_new(pool->engine);
    sql_txn_set_principal(session->txn, principal);
    set_detached(session->txn, detached);
    if ((reused ? privileges_connect(session->txn, err) && listed_grants_check_connect(session->txn, false, err)
                : sql_session_start(session, ANONYMOUS_USER, SQL_DEFAULT_DATABASE, err)) &&
        name_user(session, user, err)) {
        *out = session->txn;
        return true;
    }
    sql_session_free(session);
    return false;
}

bool embedded_take(struct embedded_pool *pool, struct principal principal, struct sql_txn **out, struct sql_error *err)
{
    return take(pool, principal, false, out, err);
}

bool embedded_database_is_down(const struct embedded_pool *pool)
{
    struct data *data = pool->engine->options.data;
    uint32_t table;
    return database_find_default(data, &table) && data_table_is_down(data, table);
}

bool embedded_take_detached(struct embedded_pool *pool, struct principal principal, struct sql_txn **out,
                            struct sql_error *err)
{
    return take(pool, principal, true, out, err);
}

void embedded_give(struct embedded_pool *pool, struct sql_txn *txn)
{
    if (txn == NULL) return;
    struct sql_session *session = session_of_txn(txn);
    sql_session_ready(session);
    sql_txn_set_frees_space(txn, false);
    if (txn->catalog.detached) catalog_end_transaction(txn);
    /* An idle session would keep a stopped project from being freed. */
    if (pool->idle_count < EMBEDDED_IDLE_MAX && !data_stopping(pool->engine->options.data))
        pool->idle[pool->idle_count++] = session;
    else sql_session_free(session);
}

/* ---- transactions ---- */

void embedded_set_reads(struct sql_txn *txn, enum embedded_reads reads)
{
    struct sql_session *session = session_of_txn(txn);
    session->txn->run->read_latest = reads != EMBEDDED_SNAPSHOT;
    if (reads == EMBEDDED_SNAPSHOT && txn->run->repeatable) (void)reach_allow_restart(txn, 0); /* for a new statement */
    enum level_kind kind = reads == EMBEDDED_EVENTUAL    ? LEVEL_EVENTUAL
                           : reads == EMBEDDED_AVAILABLE ? LEVEL_AVAILABLE
                                                         : LEVEL_STRONG;
    data_set_level(session->txn->data, (struct level){.kind = (uint8_t)kind});
}

/* Any error may come of a view that is out of date, unless a read has passed the guards. */
static bool view_has_changed(struct sql_session *session, bool checked, uint64_t version, const struct sql_error *err)
{
    struct sql_error ignored;
    if (!session->txn->run->stale && (checked || sql_error_class(err) != ERROR_OF_STATEMENT)) return false;
    return catalog_refresh(session->txn, &ignored) && session->txn->catalog.version != version;
}

bool embedded_run(struct sql_txn *txn, bool (*body)(void *ctx, struct sql_error *err), void *ctx, struct sql_error *err)
{
    struct sql_session *session = session_of_txn(txn);
    for (struct retry retry = {.attempts_max = ATTEMPTS_MAX};;) {
        session_begin_message(session, err);
        session->txn->run->alone = true;
        bool ok = transaction_enter(session, err) && catalog_begin_statement(session->txn, err);
        uint64_t version = session->txn->catalog.version;
        txn->run->repeatable = ok && retry.failures == 0 && reach_allow_restart(txn, 0);
        ok = ok && body(ctx, err) && storage_finish_statement(session->txn, err);
        txn->run->repeatable = false;
        bool checked = session->txn->schema_checked;
        if (ok && transaction_commit(session, err)) return true;
        transaction_abort(session);
        enum retry_cause cause = RETRY_NEVER;
        if (view_has_changed(session, checked, version, err)) cause = RETRY_STALE;
        else if (sql_error_class(err) == ERROR_CONFLICT || txn->run->conflicted) cause = RETRY_CONFLICT;
        if (!sql_txn_retry(txn, &retry, cause, err)) return false;
    }
}

void embedded_forbid_restart(struct sql_txn *txn)
{
    (void)txn_forbid_restart(txn->data);
    txn->run->repeatable = false;
}

bool embedded_define(struct sql_txn *txn, struct bytes text, struct sql_error *err)
{
    struct sql_session *session = session_of_txn(txn);
    struct source *source = NULL;
    embedded_forbid_restart(txn);
    bool ok = name_user(session, ANONYMOUS_USER, err) && source_parse(session, text, &source, err);
    for (size_t i = 0; ok && i < source->tree->n_stmts; i++) {
        struct statement *statement = statement_new(source, source->tree->stmts[i]->stmt, NULL, 0, true);
        struct portal *portal = NULL;
        ok = portal_new(session, NULL, statement, &portal, err) && utility_run(session, portal, err) &&
             storage_finish_statement(session->txn, err);
        if (portal != NULL) portal_free(session, portal);
        statement_unref(statement);
    }
    source_unref(source);
    return ok;
}

struct schema_view *embedded_view(const struct sql_txn *txn) { return txn->names.view; }

bool embedded_query(struct sql_txn *txn, struct bytes text, struct sql_error *err)
{
    struct sql_session *session = session_of_txn(txn);
    if (!name_user(session, ANONYMOUS_USER, err)) return false;
    for (struct retry retry = {.attempts_max = ATTEMPTS_MAX}; !sql_session_query(session, text, err);) {
        sql_session_fail(session);
        if (!sql_txn_retry(txn, &retry, sql_error_class(err) == ERROR_CONFLICT ? RETRY_CONFLICT : RETRY_NEVER, err))
            return false;
    }
    return true;
}

/* ---- background work ---- */

static void note_leader(void *ctx, struct data_range span, uint64_t leader_node) { *(uint64_t *)ctx = leader_node; }

bool embedded_database_lacks_leader(const struct embedded_pool *pool)
{
    struct data *data = pool->engine->options.data;
    struct catalog_key key;
    struct point at;
    uint32_t table;
    place_of((struct partitioner){.kind = ORDERED}, catalog_key(&key, PREFIX_VERSION, 0), &at);
    return database_find_default(data, &table) && !gate_knows_leader(data_gate(data), table, &at);
}

bool embedded_leads_database(const struct embedded_pool *pool)
{
    struct data *data = pool->engine->options.data;
    struct catalog_key key;
    uint32_t table;
    uint64_t leader = 0;
    /* Rows arrive before their index entries, so work on half of a restored table would leave entries without rows. */
    if (!database_find_default(data, &table) || data_is_being_restored(data)) return false;
    data_spans(data, table, catalog_range(&key, PREFIX_VERSION), note_leader, &leader);
    return leader != 0 && leader == engine_node_id(pool->engine);
}
