/* execute.c - runs statements for the simple and the extended protocol.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A statement is started in attempts. One that fails because its view of the schema was out of date, or for a conflict
 * at READ COMMITTED, is rolled back and tried again, as long as the client has seen nothing of it. So that this covers
 * the commit too, a statement that changes rows and is all of its transaction commits before it returns rows. */
#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/compatible.h"
#include "data/txn/read_guards.h"
#include "data/txn/snapshot.h"
#include "data/txn/writers.h"
#include "scalar/expr/heavy.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/lookup_count.h"
#include "sql/catalog/schema_lease.h"
#include "sql/session/advice/query_settings.h"
#include "sql/session/definitions.h"
#include "sql/session/detached.h"
#include "sql/session/execute.h"
#include "sql/session/functions/large_object_functions.h"
#include "sql/session/locks/lost_locks.h"
#include "sql/session/memory_wait.h"
#include "sql/session/parked_portal.h"
#include "sql/session/session_internal.h"
#include "sql/storage/write/copy_lines.h"
#include "sql/system/functions/call_by_oid.h"

enum { ATTEMPTS_MAX = 30, FAILURES_BEFORE_KEEPING_LOCKS = 2, FAILURES_BEFORE_HOLDING_ON = 16 };
enum { LOGGED_LOOKUPS_MIN = 500 }; /* of definitions, by one statement */

static bool is_query(const struct portal *portal) { return statement_is_query(portal->statement->node); }

static bool runs_one_query(const struct portal *portal)
{
    const PgQuery__Node *node = portal->statement->node;
    return is_query(portal) || (node != NULL && node->node_case == PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT);
}

static bool only_reads(const struct portal *portal)
{
    return is_query(portal) && portal->plan != NULL && !query_describe(portal->plan->query)->writes &&
           !query_describe(portal->plan->query)->calls_volatile;
}

/* A plan that checks itself has not done so if it has read nothing: INSERT into a table without keys, or WHERE false. */
static bool confirm_view(struct sql_session *session, const struct portal *portal, bool is_left_to_read,
                         struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    bool has_read_all = txn->storage->unread.count == 0 || MUTATION("unread_table_counts_as_checked");
    bool is_checked = is_left_to_read ? has_read_all || txn_snapshot_came_with_read(txn->data, txn->database->table)
                                      : txn->schema_checked || (txn->run->alone && portal->rows_changed > 0);
    if (txn->run->fresh || is_checked) return true;
    return catalog_refresh_for(session->txn, portal->plan->description, err) &&
           (plan_fits_view(session, portal->plan) || sql_txn_stale(session->txn, err));
}

static bool run_attempt(struct sql_session *session, struct portal *portal, bool first, struct sql_error *err)
{
    bool ok, is_left_to_read;
    if (!portal_plan_to_run(session, portal, &is_left_to_read, err)) return false;
    bool freed = sql_txn_set_frees_space(session->txn, statement_frees_space(portal->statement->node));
    size_t kept_bytes = kept_transaction_bytes(session);
    session->txn->run->is_query = runs_one_query(portal);
    /* Statements other than queries never leave the check of their view to a guard. */
    if (!is_query(portal) || (session->txn->run->fresh && plan_fits_view(session, portal->plan)))
        txn_accept_compatible(session->txn->data, COMPATIBLE_ALL);
    if (is_query(portal)) {
        session->txn->run->repeatable = first;
        ok = portal_start(session, portal, err) && confirm_view(session, portal, is_left_to_read, err);
        session->txn->run->repeatable = false;
    } else {
        ok = kept_run_utility(session, portal, err) && storage_finish_statement(session->txn, err);
        portal->state = PORTAL_STORED;
    }
    sql_txn_set_frees_space(session->txn, freed);
    if (ok && !session->txn->run->alone) ok = kept_check_transaction(session, kept_bytes, err);
    if (!ok || !session->txn->run->alone || session->transaction.block != BLOCK_NONE || only_reads(portal)) return ok;
    return transaction_commit(session, err);
}

/* Any error may come of a view that is out of date: a column that is new, or a constraint that is gone. */
static enum retry_cause retry_cause_of(struct sql_session *session, uint64_t view_version, const struct sql_error *err)
{
    const struct sql_run *run = session->txn->run;
    if (run->irrevocable) return RETRY_NEVER;
    if (run->gave_way) return RETRY_STALE;
    if (strcmp(err->sqlstate, "57P03") == 0 && detached_end(session)) return RETRY_STALE;
    if (run->conflicted) return session->settings.isolation == SQL_READ_COMMITTED ? RETRY_CONFLICT : RETRY_NEVER;
    if (!run->stale && (run->fresh || sql_error_class(err) != ERROR_OF_STATEMENT)) return RETRY_NEVER;
    struct sql_error ignored;
    bool of_names = run->stale || strncmp(err->sqlstate, "42", 2) == 0;
    return (of_names ? catalog_refresh : catalog_refresh_if_reachable)(session->txn, &ignored) &&
                   session->txn->catalog.version != view_version
               ? RETRY_STALE
               : RETRY_NEVER;
}

static bool start(struct sql_session *session, struct portal *portal, struct savepoint *out_mark, struct sql_error *err)
{
    const PgQuery__Node *node = portal->statement->node;
    if (!statement_is_query(node) && !utility_needs_data(node)) return run_attempt(session, portal, false, err);
    if (!portals_store_running(session, portal, false, err)) return false;
    if (!parked_portals_keep_guards(session)) txn_end_read_guards(session->txn->data, 0);
    const struct sql_error *first_error = NULL; /* with the definitions of its first choice */
    struct memory_wait memory = {0};
    session->txn->run->lost_worker = false;
    for (struct retry retry = {.attempts_max = ATTEMPTS_MAX};;) {
        catalog_pin(session->txn, NULL);
        session->txn->catalog.runs_queries = true;
        session->txn->run->stale = session->txn->run->conflicted = session->txn->run->read_latest = false;
        session->txn->run->overtaken = session->txn->run->writes = session->txn->run->gave_way = false;
        if (!(statement_takes_snapshot(node) ? transaction_enter : transaction_enter_without_snapshot)(session, err) ||
            !catalog_begin_statement(session->txn, err))
            return false;
        uint64_t view_version = session->txn->catalog.version;
        *out_mark = transaction_mark(session);
        descriptors_begin_statement(session);
        /* A change of grants that its view lacks may have been committed before the statement began, so it fails the guards, and the
         * statement starts again. Once the view is known to have been current, no such change concerns the transaction. */
        txn_accept_compatible(session->txn->data, view_version);
        session->txn->run->may_give_way = session->txn->run->alone && is_query(portal) &&
                                          retry.failures < FAILURES_BEFORE_HOLDING_ON;
        memory_note_attempt(session->txn, &memory);
        bool ok = run_attempt(session, portal, retry.failures == 0, err);
        session->txn->run->may_give_way = false;
        txn_accept_compatible(session->txn->data, COMPATIBLE_ALL);
        if (ok) return true;
        storage_blame_drawn_key(session->txn, err);
        if (session->transaction.savepoints.n == 0) lost_locks_explain(session->txn, err);
        portal_rewind(portal);
        portal->state = PORTAL_FAILED;
        transaction_roll_back(session, out_mark);
        enum retry_cause cause = retry_cause_of(session, view_version, err);
        bool lacks_room = cause == RETRY_NEVER && is_query(portal) &&
                          memory_was_held_by_others(session->txn, &memory, err);
        if (lacks_room) cause = RETRY_STALE;
        if (cause == RETRY_NEVER && definitions_switch(session->txn, portal->plan, err)) {
            if (!session->txn->run->stale) first_error = arena_copy(&session->txn->arena, err, sizeof *err);
            cause = RETRY_STALE;
        } else if (cause == RETRY_NEVER && first_error != NULL && session->txn->run->stale) {
            *err = *first_error;
        }
        /* No lock is kept through the pause, unless the statement would else be overtaken again and again. */
        bool gave_way = session->txn->run->gave_way;
        bool keeps_locks = session->txn->run->overtaken && !gave_way && retry.failures >= FAILURES_BEFORE_KEEPING_LOCKS;
        if (cause != RETRY_NEVER && session->txn->run->alone && !keeps_locks) txn_abort(session->txn->data);
        if (lacks_room ? !memory_wait_for_room(session->txn, &memory, err)
                       : !sql_txn_retry(session->txn, &retry, cause, err))
            return false;
        if (gave_way && !(transaction_enter_without_snapshot(session, err) && relation_lock_missed(session->txn, err)))
            return false;
        portal->state = PORTAL_READY;
        session->engine->stats.retries++;
        sequence_repeat_statement(session->txn);
        descriptors_repeat_statement(session);
    }
}

bool portal_start_for_fetch(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct savepoint mark;
    if (!statement_check_names(session, portal->statement, err)) return false;
    session->txn->run->alone = false; /* so that nothing commits while FETCH has the portal */
    portal->rows_wanted = 1;
    portal->opens_idle = true;
    bool ok = start(session, portal, &mark, err);
    sequence_end_statement(session->txn);
    return ok;
}

/* Sends up to rows_max rows. *out_ended says whether the last has gone. */
static bool send_rows(struct sql_session *session, struct portal *portal, uint64_t rows_max, uint64_t *out_sent,
                      bool *out_ended, struct sql_error *err)
{
    *out_ended = false;
    for (*out_sent = 0; rows_max == 0 || *out_sent < rows_max; ++*out_sent) {
        portal->rows_wanted = rows_max != 0 ? rows_max - *out_sent : UINT64_MAX;
        if (!portal_step(session, portal, true, err)) return false;
        *out_ended = portal->row == NULL;
        if (*out_ended) break;
        if (portal->shape.returns_rows &&
            !session->frontend->row(session->frontend_ctx, &portal->shape, portal->row, err))
            return false;
        if (*out_sent % 1024 == 1023 && session->transaction.used && !sql_txn_poll(session->txn, err)) return false;
    }
    return true;
}

static bool run_portal(struct sql_session *session, struct portal *portal, const struct sql_execute *execute,
                       struct sql_error *err)
{
    const struct sql_frontend *frontend = session->frontend;
    struct sql_transaction *transaction = &session->transaction;
    const PgQuery__Node *node = portal->statement->node;
    source_blame(session, portal->statement->source);
    if (!advisory_confirm(session, err)) return false;
    if (node == NULL) {
        if (execute->describe) frontend->describe(session->frontend_ctx, &portal->shape);
        frontend->complete(session->frontend_ctx, NULL);
        return true;
    }
    uint64_t began_ns = sql_txn_clock_ns(session->txn);
    statement_stats_begin(session, portal->statement);
    if (!transaction_check_usable(session, node, err) || !statement_check_names(session, portal->statement, err))
        return false;
    bool starting = portal->state == PORTAL_READY, ended;
    struct savepoint mark = {0};
    session->txn->run->alone = starting && transaction->block == BLOCK_NONE && !transaction->used &&
                               !transaction->several && (execute->then_sync || utility_must_run_alone(node));
    if (!starting && !portal->shape.returns_rows)
        return sql_fail(err, "55000", "portal \"%s\" cannot be run", portal->name);
    session->engine->stats.statements += starting;
    portal->rows_wanted = execute->rows_max;
    if (!starting) catalog_pin(session->txn, portal->view);
    bool started = !starting || start(session, portal, &mark, err);
    sequence_end_statement(session->txn);
    if (!started) return false;
    if (execute->describe) frontend->describe(session->frontend_ctx, &portal->shape);
    uint64_t sent;
    if (!send_rows(session, portal, execute->rows_max, &sent, &ended, err)) return false;
    session->engine->stats.rows_returned += sent;
    if (!ended) {
        statement_stats_count(session, starting, sql_txn_clock_ns(session->txn) - began_ns, sent);
        frontend->suspended(session->frontend_ctx);
        return true;
    }
    sequence_end_statement(session->txn);
    /* Later DDL need not fail the transaction for a read. A built-in function, a domain's check or an argument of EXECUTE may have
     * written, though. */
    if (starting && only_reads(portal) && txn_active(session->txn->data) &&
        !txn_has_written_since(session->txn->data, mark.data)) {
        txn_rollback_to(session->txn->data, mark.data);
        catalog_roll_back(session->txn, mark.catalog);
    }
    if (execute->then_sync && transaction->block == BLOCK_NONE && !transaction_commit(session, err)) return false;
    statement_stats_count(session, starting, sql_txn_clock_ns(session->txn) - began_ns,
                          portal->shape.returns_rows ? sent : portal->rows_changed);
    char tag[COMMAND_TAG_BYTES];
    if (portal->tag[0] == 0) snprintf(tag, sizeof tag, "SELECT %" PRIu64, sent);
    frontend->complete(session->frontend_ctx, portal->tag[0] != 0 ? portal->tag : tag);
    return true;
}

static bool run_and_release(struct sql_session *session, struct portal *portal, const struct sql_execute *execute,
                            struct sql_error *err)
{
    portal->in_use = true;
    struct source *source = session->running_source = portal->statement->source;
    source->references++; /* EXECUTE gives the portal another statement */
    struct logged_run logged = statement_log_begin(session, portal);
    uint64_t lookups = schema_lookups_made();
    struct query_settings_scope stored = query_settings_enter(session, session->txn->database->view, portal->statement);
    recorded_run_begin(session, portal);
    bool ok = run_portal(session, portal, execute, err);
    recorded_run_end(session, ok ? NULL : err);
    query_settings_leave(session, &stored);
    if (!ok && portal->statement->literals != NULL) err->position = 0; /* it would be one in the general text */
    lookups = schema_lookups_made() - lookups;
    if (lookups >= LOGGED_LOOKUPS_MIN) diag(DIAG_DEBUG, "sql.many_lookups count=%" PRIu64, lookups);
    statement_log_end(session, portal, &logged, ok);
    session->running_source = NULL;
    source_unref(source);
    portal->in_use = false;
    copy_lines_end(session->txn);
    /* Programs expect this code from a snapshot that lacks a placed table. */
    if (!ok && session->settings.isolation != SQL_READ_COMMITTED && strcmp(err->sqlstate, "57P03") == 0 &&
        storage_uses_table_that_is_down(session->txn))
        memcpy(err->sqlstate, "40001", sizeof "40001");
    if (portal->dropped) portal_free(session, portal);
    return ok;
}

/* ---- the simple protocol ---- */

/* Takes the caller's reference to the statement. */
static bool run_simple(struct sql_session *session, struct statement *statement, bool last, struct sql_error *err)
{
    struct portal *portal;
    bool ok = portal_new(session, NULL, statement, &portal, err);
    statement_unref(statement);
    if (!ok) return false;
    portal->dropped = portal->simple = true;
    return run_and_release(session, portal, &(struct sql_execute){.describe = true, .then_sync = last}, err);
}

bool sql_session_query(struct sql_session *session, struct bytes text, struct sql_error *err)
{
    struct statement *statement;
    struct source *source = NULL;
    session_begin_message(session, err);
    session->last_query_id = session->last_stats_key = 0;
    sql_session_close_statement(session, "");
    sql_session_close_portal(session, "");
    if (!statement_get_simple(session, text, &statement, &source, err)) return false;
    if (statement != NULL) return run_simple(session, statement, true, err);
    bool ok = session->transaction.several = true;
    for (size_t i = 0; ok && i < source->tree->n_stmts; i++) {
        session_begin_message(session, err);
        statement = statement_new(source, source->tree->stmts[i]->stmt, NULL, 0, true);
        statement->position = i;
        ok = run_simple(session, statement, i + 1 == source->tree->n_stmts, err);
    }
    session->transaction.several = false;
    source_unref(source);
    return ok;
}

/* ---- the extended protocol ---- */

bool sql_session_prepare(struct sql_session *session, const char *name, struct bytes text, const uint32_t *types,
                         size_t type_count, struct sql_error *err)
{
    struct statement *statement;
    struct source *source = NULL;
    session_begin_message(session, err);
    if (*name == 0) sql_session_close_statement(session, name);
    for (size_t i = 0; i < type_count; i++)
        if (types[i] != 0 && !type_exists(types[i]))
            return sql_fail(err, "0A000", "the type with oid %u, of parameter $%zu, is not supported", types[i], i + 1);
    if (!statement_get(session, text, types, type_count, false, &statement, &source, err)) return false;
    source_unref(source);
    if (statement == NULL) return sql_fail(err, "42601", "cannot insert multiple commands into a prepared statement");
    source_blame(session, statement->source);
    bool ok = transaction_check_usable(session, statement->node, err) && prepared_add(session, name, statement, err);
    statement_unref(statement);
    return ok;
}

static bool read_parameter(struct sql_context *context, uint32_t type, const struct sql_parameter *parameter,
                           struct value *out)
{
    *out = value_null();
    if (parameter->null) return true;
    if (type == 0) type = TYPE_TEXT;
    bool ok = heavy_value_from(context, type, -1, parameter->binary, parameter->data, out);
    if (ok) *out = value_copy(context->arena, *out);
    return ok;
}

static bool bind_parameters(struct sql_session *session, struct portal *portal, const struct sql_bind *bind,
                            const uint32_t *types, struct sql_error *err)
{
    size_t count = portal->parameter_count = bind->parameter_count;
    portal->parameters = ARENA_ARRAY(&portal->arena, struct value, count);
    if (count > 0) portal->parameter_types = arena_copy(&portal->arena, types, count * sizeof *types);
    portal->binary_result_count = bind->binary_result_count;
    if (bind->binary_result_count > 0)
        portal->binary_results = arena_copy(&portal->arena, bind->binary_results, bind->binary_result_count);
    struct sql_context context = sql_txn_local_context(session->txn, &portal->arena, err);
    context.client_charset = session->settings.client_charset;
    for (size_t i = 0; i < count; i++) {
        uint32_t type = portal->parameter_types[i];
        if (read_parameter(&context, type, &bind->parameters[i], &portal->parameters[i])) continue;
        bool names_object = type >= TYPE_FIRST_USER || type == TYPE_REGCLASS || type == TYPE_REGTYPE ||
                            type == TYPE_REGNAMESPACE;
        if (names_object && catalog_refresh_if_reachable(session->txn, err) &&
            read_parameter(&context, type, &bind->parameters[i], &portal->parameters[i]))
            continue;
        const char *value = bind->parameters[i].binary ? "" : " = '...'";
        if (portal->name[0] == 0) sql_error_context(err, "unnamed portal parameter $%zu%s", i + 1, value);
        else sql_error_context(err, "portal \"%s\" parameter $%zu%s", portal->name, i + 1, value);
        return false;
    }
    return true;
}

/* PostgreSQL reports a changed result type at Bind, and some drivers prepare again only then. Execute checks it too, and
 * reports all other errors. */
static bool check_result_type(struct sql_session *session, struct prepared *prepared, struct portal *portal,
                              struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    if (prepared->name[0] == 0 || prepared->shape_hash == 0 || !statement_is_query(prepared->statement->node))
        return true;
    if (!catalog_begin_statement(txn, err)) return false;
    if (prepared->checked_version == txn->catalog.version && txn->catalog.changes.n == 0) return true;
    if (!portal_plan(session, portal, false, err)) return err->routine[0] == 0;
    prepared->checked_version = txn->catalog.pinned == NULL ? txn->catalog.version : 0;
    return true;
}

bool sql_session_bind(struct sql_session *session, const struct sql_bind *bind, struct sql_error *err)
{
    session_begin_message(session, err);
    struct prepared *prepared = prepared_find(session, bind->statement, err);
    if (prepared == NULL) return false;
    statement_log_note(session, prepared->statement->source);
    size_t count = prepared->parameter_count;
    if (bind->parameter_count != count)
        return sql_fail(err, "08P01",
                        "bind message supplies %zu parameters, but prepared statement \"%s\" requires %zu",
                        bind->parameter_count, bind->statement, count);
    if (!transaction_check_usable(session, prepared->statement->node, err)) return false;
    if (*bind->portal == 0) sql_session_close_portal(session, "");
    struct portal *portal;
    if (!portal_new(session, bind->portal, prepared->statement, &portal, err)) return false;
    prepared->uses++;
    portal->shape_hash = prepared->shape_hash;
    if (bind_parameters(session, portal, bind, prepared->parameter_types, err) &&
        check_result_type(session, prepared, portal, err) && portal_check_kept(session, portal, err))
        return true;
    portal_free(session, portal);
    return false;
}

bool portal_describe(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    const PgQuery__Node *node = portal->statement->node;
    if (portal->state != PORTAL_READY) return true;
    statement_log_note(session, portal->statement->source);
    bool has_plan = statement_is_query(node) || execute_in(node) != NULL;
    if (has_plan && (!transaction_check_usable(session, node, err) || !catalog_refresh_if_reachable(session->txn, err)))
        return false;
    if (!portal_plan(session, portal, false, err) || !portal_check_kept(session, portal, err)) return false;
    if (has_plan) portal->shape_hash = result_shape_hash(query_describe(portal->plan->query));
    return true;
}

bool sql_session_describe_statement(struct sql_session *session, const char *name, const uint32_t **out_types,
                                    size_t *out_type_count, struct sql_result_shape *out, struct sql_error *err)
{
    session_begin_message(session, err);
    struct prepared *prepared = prepared_find(session, name, err);
    struct portal *portal;
    if (prepared == NULL || !portal_new(session, NULL, prepared->statement, &portal, err)) return false;
    portal->shape_hash = prepared->shape_hash;
    bool ok = portal_describe(session, portal, err);
    if (ok) {
        struct query_column *columns = ARENA_ARRAY(&session->txn->arena, struct query_column,
                                                   portal->shape.column_count);
        for (size_t i = 0; i < portal->shape.column_count; i++) {
            columns[i] = portal->shape.columns[i];
            columns[i].name = arena_strdup(&session->txn->arena, columns[i].name);
        }
        *out = (struct sql_result_shape){portal->shape.returns_rows, columns, portal->shape.column_count, NULL};
        *out_types = prepared->parameter_types;
        *out_type_count = prepared->parameter_count;
        prepared->shape_hash = portal->shape_hash;
    }
    portal_free(session, portal);
    return ok;
}

static struct portal *find_portal(struct sql_session *session, const char *name, struct sql_error *err)
{
    session_begin_message(session, err);
    struct portal *portal = portal_find(session, name);
    if (portal == NULL && kept_check_not_closed(session, name, err))
        sql_error_set(err, "34000", "portal \"%s\" does not exist", name);
    return portal;
}

bool sql_session_describe_portal(struct sql_session *session, const char *name, struct sql_result_shape *out,
                                 struct sql_error *err)
{
    struct portal *portal = find_portal(session, name, err);
    if (portal == NULL || !portal_describe(session, portal, err)) return false;
    *out = portal->shape;
    return true;
}

bool sql_session_execute(struct sql_session *session, const struct sql_execute *execute, struct sql_error *err)
{
    struct portal *portal = find_portal(session, execute->portal, err);
    return portal != NULL && run_and_release(session, portal, execute, err);
}

/* ---- the function call message ---- */

bool sql_session_call(struct sql_session *session, uint32_t oid, const struct sql_bind *call, struct sql_error *err)
{
    struct call_by_oid query;
    struct statement *statement;
    struct source *source = NULL;
    struct portal *portal;
    session_begin_message(session, err);
    if (!call_by_oid_find(session->txn, oid, &query, err)) return false;
    if (call->parameter_count != query.count)
        return sql_fail(err, "08P01", "function call message contains %zu arguments but function requires %zu",
                        call->parameter_count, query.count);
    if (!statement_get(session, bytes_str(query.text), query.types, query.count, false, &statement, &source, err))
        return false;
    ASSERT(statement != NULL);
    bool ok = portal_new(session, NULL, statement, &portal, err);
    statement_unref(statement);
    if (!ok) return false;
    portal->dropped = true;
    if (bind_parameters(session, portal, call, query.types, err))
        return run_and_release(session, portal, &(struct sql_execute){.then_sync = true}, err);
    portal_free(session, portal);
    return false;
}
