/* transaction.c - transaction blocks and savepoints.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mutation.h"
#include "data/txn/compatible.h"
#include "data/txn/late_options.h"
#include "data/txn/retake.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/transaction_ids.h"
#include "sql/ddl/ddl.h"
#include "sql/session/activity/usage_views.h"
#include "sql/session/commands/audit_ddl.h"
#include "sql/session/commands/listen.h"
#include "sql/session/cursor_row.h"
#include "sql/session/functions/large_object_functions.h"
#include "sql/session/locks/lost_locks.h"
#include "sql/session/parked_portal.h"
#include "sql/session/session_internal.h"
#include "sql/session/snapshots.h"
#include "sql/storage/bulk/past.h"
#include "sql/storage/rows/following.h"
#include "sql/storage/write/triggers.h"

enum { SAVEPOINTS_MAX = 100000 };

/* Definitions hold grants and policies, so only an administrator may see earlier ones. */
static bool sees_past_definitions(struct sql_session *session)
{
    struct sql_error ignored;
    return session->settings.as_of[0] != 0 && past_is_retained(session->txn) &&
           past_check_access(session->txn, &ignored);
}

static struct txn_options options_of(const struct sql_session *session)
{
    static const enum txn_isolation levels[] = {[SQL_READ_COMMITTED] = TXN_READ_COMMITTED,
                                                [SQL_REPEATABLE_READ] = TXN_REPEATABLE_READ,
                                                [SQL_SERIALIZABLE] = TXN_SERIALIZABLE};
    return (struct txn_options){.isolation = levels[session->settings.isolation]};
}

static void begin_data(struct sql_session *session, struct txn_options options)
{
    txn_begin(session->txn->data, options);
    /* Savepoints that were set before the first statement mark the transaction's beginning. */
    for (size_t i = 0; i < BUF_COUNT(session->transaction.savepoints, struct savepoint); i++) {
        struct savepoint *savepoint = &BUF_ITEMS(session->transaction.savepoints, struct savepoint)[i];
        savepoint->data = txn_savepoint(session->txn->data);
        savepoint->locks = txn_mark_locks(session->txn->data);
    }
}

/* A transaction at an earlier time has its snapshot from the start. */
bool transaction_enter_without_snapshot(struct sql_session *session, struct sql_error *err)
{
    bool is_active = txn_active(session->txn->data);
    if ((is_active && !session->transaction.awaits_snapshot) || session->settings.as_of[0] != 0 ||
        session->transaction.imported_snapshot != 0)
        return transaction_enter(session, err);
    session->transaction.used = session->transaction.awaits_snapshot = true;
    if (!is_active) begin_data(session, options_of(session));
    return true;
}

bool transaction_enter(struct sql_session *session, struct sql_error *err)
{
    bool is_active = txn_active(session->txn->data);
    session->transaction.used = session->settings.transaction_started = true;
    usage_forget_gathered(session);
    if (is_active && !session->transaction.awaits_snapshot) {
        txn_statement(session->txn->data);
        return true;
    }
    struct txn_options options = options_of(session);
    if (!snapshots_choose_time(session, &options.as_of, err)) return false;
    session->txn->historic = options.as_of != 0;
    if (sees_past_definitions(session) && !catalog_enter_past(session->txn, options.as_of, err)) return false;
    if (is_active) txn_set_options(session->txn->data, options);
    else begin_data(session, options);
    session->transaction.awaits_snapshot = false;
    if (options.isolation == TXN_READ_COMMITTED || options.as_of != 0) return true;
    if (!catalog_begin_statement(session->txn, err)) return false;
    const struct schema_view *view = session->txn->names.view;
    snapshot_schema_guess(session->txn);
    model_scope_snapshot(session->txn);
    /* If that fails, a placed table may have been dropped since. */
    bool ok = storage_snapshot_all(session->txn, err) ||
              (catalog_refresh(session->txn, err) && view != session->txn->names.view &&
               storage_snapshot_all(session->txn, err));
    session->txn->run->fresh = false; /* the snapshot may hold DDL that has followed the last refresh */
    return ok;
}

/* Leaves the session's own part of the transaction open: its block, settings and portals. */
static bool commit_data(struct sql_session *session, struct sql_error *err)
{
    bool ok = true, changed_schema = false;
    catalog_pin(session->txn, NULL);
    if (txn_active(session->txn->data)) {
        bool writes = session->txn->run->writes;
        session->txn->run->writes = true;
        ok = storage_check_deferred(session->txn, err);
        session->txn->run->writes = writes;
        ok = ok && ddl_before_commit(session->txn, err) && following_write_records(session->txn, err) &&
             listen_before_commit(session, err) && roles_before_commit(session, err);
        if (!ok) lost_locks_explain(session->txn, err);
        bool freed = sql_txn_set_frees_space(session->txn, true); /* it only records what the statements did */
        ok = ok && catalog_prepare_commit(session->txn, err);
        sql_txn_set_frees_space(session->txn, freed);
        changed_schema = session->txn->catalog.changes.n > 0;
        advisory_before_commit(session);
        enum status st = ok ? transaction_id_commit(session->txn) : ST_CANCELLED;
        audit_ddl_commit(session, st);
        ok = ok && sql_txn_ok(session->txn, st, err);
        txn_abort(session->txn->data);
    }
    transaction_id_release(session->txn);
    bool has_granted = ok && roles_after_commit(session, err);
    if (ok) catalog_announce_grants(session->txn);
    storage_end_transaction(session->txn, ok);
    catalog_end_transaction(session->txn);
    listen_end_transaction(session, ok);
    if (ok && changed_schema) {
        struct sql_error ignored; /* the guards of the next statement ask for the refresh again */
        bool freed = sql_txn_set_frees_space(session->txn,
                                             true); /* a node without memory must forget what was dropped */
        catalog_refresh(session->txn, &ignored);
        sql_txn_set_frees_space(session->txn, freed);
        database_collect_garbage(session->txn->database);
    }
    return ok && has_granted;
}

static void end_transaction(struct sql_session *session, bool committed)
{
    if (session->transaction.used || session->transaction.block != BLOCK_NONE)
        usage_add_to_database(session->txn, committed ? USAGE_COMMITS : USAGE_ROLLBACKS);
    portals_end_transaction(session, committed);
    usage_forget_gathered(session);
    if (!committed) sql_settings_roll_back(&session->settings, 0);
    sql_settings_end_transaction(&session->settings);
    advisory_end_transaction(session);
    descriptors_close_all(session);
    data_set_patient(session->txn->data, false);
    data_set_patient(session->txn->side, false);
    buf_deinit(&session->transaction.savepoints);
    buf_deinit(&session->transaction.exported_snapshots);
    session->txn->schema_checked = session->txn->historic = false;
    if (session->transaction.limited) env_timer_stop(&session->transaction_timer);
    session->transaction = (struct sql_transaction){.several = session->transaction.several};
}

bool transaction_commit(struct sql_session *session, struct sql_error *err)
{
    if (!portals_store_running(session, NULL, true, err) || !parked_portals_store(session, PORTALS_WITH_HOLD, err)) {
        transaction_abort(session);
        return false;
    }
    bool ok = commit_data(session, err);
    end_transaction(session, ok);
    return ok;
}

static void abort_data(struct sql_session *session)
{
    txn_abort(session->txn->data);
    transaction_id_release(session->txn);
    if (session->txn->catalog.changes.n > 0)
        database_collect_garbage(session->txn->database); /* a placed table that it made */
    storage_end_transaction(session->txn, false);
    listen_end_transaction(session, false);
    catalog_end_transaction(session->txn);
}

void transaction_abort(struct sql_session *session)
{
    abort_data(session);
    end_transaction(session, false);
}

bool session_restart_transaction(struct sql_session *session, struct sql_error *err)
{
    ASSERT(session->txn->run->alone);
    if (!commit_data(session, err)) return false;
    session->txn->run->irrevocable = true;
    txn_begin(session->txn->data, (struct txn_options){0});
    return true;
}

bool transaction_end_in_routine(struct sql_session *session, bool commit, struct sql_error *err)
{
    ASSERT(session->txn->bottom.alone);
    if (!sql_txn_check_attached(session->txn, err)) return false;
    session->txn->run->irrevocable = true;
    if (!parked_portals_store(session, PORTALS_ALL, err)) return false;
    cursor_row_end_transaction(session);
    if (!commit) transaction_id_abort(session->txn);
    if (!commit) abort_data(session);
    else if (!commit_data(session, err)) return false;
    usage_add_to_database(session->txn, commit ? USAGE_COMMITS : USAGE_ROLLBACKS);
    if (!commit) sql_settings_roll_back(&session->settings, 0);
    sql_settings_end_transaction(&session->settings);
    advisory_end_transaction(session);
    descriptors_close_all(session);
    env_timer_stop(&session->transaction_timer); /* the next transaction gets the whole of transaction_timeout */
    session->transaction.limited = false;
    session_apply_settings(session);
    session->txn->context.transaction_time_us = sql_txn_clock_us(session->txn);
    for (struct sql_run *run = session->txn->run; run != NULL; run = run->outer) run->fresh = false;
    if (!transaction_enter_without_snapshot(session, err)) return false;
    session->txn->catalog.runs_queries = true;
    txn_accept_compatible(session->txn->data, COMPATIBLE_ALL); /* the routine's next statement refreshes the view */
    return catalog_begin_statement(session->txn, err);
}

struct savepoint transaction_mark(struct sql_session *session)
{
    return (struct savepoint){.data = txn_active(session->txn->data) ? txn_savepoint(session->txn->data) : 0,
                              .catalog = catalog_mark(session->txn),
                              .deferred_bytes = session->txn->storage->deferred.bytes,
                              .listen_bytes = session->listen_requests.n,
                              .descriptors_opened = descriptors_mark(session),
                              .deferred_trigger_bytes = session->txn->storage->deferred_triggers.bytes,
                              .timing_bytes = session->txn->storage->timings.n,
                              .key_change_bytes = session->txn->storage->key_changes.n,
                              .settings_undo = session->settings.undo_count,
                              .read_only = session->settings.read_only};
}

void transaction_roll_back(struct sql_session *session, const struct savepoint *mark)
{
    if (txn_active(session->txn->data)) txn_rollback_to(session->txn->data, mark->data);
    storage_discard_statement(session->txn);
    if (!MUTATION("notification_outlives_savepoint"))
        session->listen_requests.n = MIN(session->listen_requests.n, mark->listen_bytes);
    session->txn->storage->timings.n = MIN(session->txn->storage->timings.n, mark->timing_bytes);
    session->txn->storage->key_changes.n = MIN(session->txn->storage->key_changes.n, mark->key_change_bytes);
    catalog_roll_back(session->txn, mark->catalog);
    descriptors_close_since(session, mark->descriptors_opened);
    sql_settings_roll_back(&session->settings, mark->settings_undo);
    record_spool_cut(&session->txn->storage->deferred, mark->deferred_bytes);
    triggers_cut_deferred(session->txn->storage, mark->deferred_trigger_bytes);
}

struct savepoint transaction_savepoint(struct sql_session *session)
{
    struct savepoint savepoint = transaction_mark(session);
    if (txn_active(session->txn->data)) savepoint.locks = txn_mark_locks(session->txn->data);
    session->txn->storage->stamp = 0;
    return savepoint;
}

void transaction_release_locks(struct sql_session *session, const struct savepoint *savepoint)
{
    if (savepoint->locks.savepoint == 0 || !txn_active(session->txn->data)) return;
    advisory_roll_back(session, savepoint->locks.savepoint);
    relation_locks_release(session->txn, &savepoint->locks);
    txn_release_locks(session->txn->data, &savepoint->locks);
}

/* The locks since the last savepoint, or all, go at once, so that the others of a deadlock can go on. */
void sql_session_fail(struct sql_session *session)
{
    session->engine->stats.errors++;
    if (session->transaction.block == BLOCK_NONE) {
        transaction_abort(session);
        return;
    }
    session->transaction.block = BLOCK_FAILED;
    storage_discard_statement(session->txn);
    const struct savepoint *savepoints = BUF_ITEMS(session->transaction.savepoints, struct savepoint);
    size_t depth = BUF_COUNT(session->transaction.savepoints, struct savepoint);
    if (depth == 0) abort_data(session);
    if (depth == 0 || !txn_active(session->txn->data)) return;
    relation_locks_release(session->txn, &savepoints[depth - 1].locks);
    txn_release_locks_soon(session->txn->data, &savepoints[depth - 1].locks);
}

bool sql_session_sync(struct sql_session *session, struct sql_error *err)
{
    if (session->transaction.block != BLOCK_NONE) return true;
    if (session->transaction.used) session_begin_message(session, err);
    return transaction_commit(session, err);
}

bool transaction_check_usable(struct sql_session *session, const PgQuery__Node *node, struct sql_error *err)
{
    /* Every statement passes here, so a user that has lost the database can do nothing more in it. */
    if (!privileges_check_database(session->txn, MAY_CONNECT, err) ||
        !listed_grants_check_connect(session->txn, false, err))
        return false;
    if (session->transaction.block != BLOCK_FAILED || node == NULL) return true;
    if (node->node_case == PG_QUERY__NODE__NODE_TRANSACTION_STMT) {
        PgQuery__TransactionStmtKind kind = node->transaction_stmt->kind;
        if (kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT ||
            kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK ||
            kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK_TO ||
            kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_PREPARE)
            return true;
    }
    return sql_fail(err, "25P02", "current transaction is aborted, commands ignored until end of transaction block");
}

bool transaction_set_modes(struct sql_session *session, PgQuery__Node *const *options, size_t count, bool as_default,
                           struct sql_error *err)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        const char *name = arena_printf(&session->txn->arena, "%s%s", as_default ? "default_" : "", option->defname);
        if (!sql_settings_set(&session->settings, name, option_text(option, &session->txn->arena),
                              as_default ? SETTING_SESSION : SETTING_LOCAL, err))
            return false;
    }
    return true;
}

static bool end_block(struct sql_session *session, bool commit, bool chain, char *tag, struct sql_error *err)
{
    static const char *const levels[] = {"read committed", "repeatable read", "serializable"};
    const char *level = levels[session->settings.isolation], *read_only = session->settings.read_only ? "on" : "off";
    bool deferrable = chain && strcmp(sql_settings_get(&session->settings, "transaction_deferrable", NULL), "on") == 0;
    if (session->transaction.block == BLOCK_NONE) {
        if (chain)
            return sql_fail(err, "25P01", "%s AND CHAIN can only be used in transaction blocks",
                            commit ? "COMMIT" : "ROLLBACK");
        sql_txn_notice(session->txn, "WARNING", "25P01", "there is no transaction in progress");
    }
    commit = commit && session->transaction.block != BLOCK_FAILED;
    snprintf(tag, COMMAND_TAG_BYTES, "%s", commit ? "COMMIT" : "ROLLBACK");
    if (!commit) transaction_id_abort(session->txn);
    if (!commit) transaction_abort(session);
    else if (!transaction_commit(session, err)) return false;
    if (!chain) return true;
    session->transaction.block = BLOCK_OPEN;
    return sql_settings_set(&session->settings, "transaction_isolation", level, SETTING_LOCAL, err) &&
           sql_settings_set(&session->settings, "transaction_deferrable", deferrable ? "on" : "off", SETTING_LOCAL,
                            err) &&
           sql_settings_set(&session->settings, "transaction_read_only", read_only, SETTING_LOCAL, err);
}

static bool check_in_block(struct sql_session *session, const char *command, struct sql_error *err)
{
    return session->transaction.block != BLOCK_NONE ||
           sql_fail(err, "25P01", "%s can only be used in transaction blocks", command);
}

static bool add_savepoint(struct sql_session *session, const char *name, struct sql_error *err)
{
    if (!check_in_block(session, "SAVEPOINT", err)) return false;
    if (BUF_COUNT(session->transaction.savepoints, struct savepoint) >= SAVEPOINTS_MAX)
        return sql_fail(err, "54000", "a transaction can have at most %d savepoints", SAVEPOINTS_MAX);
    struct savepoint savepoint = transaction_savepoint(session);
    snprintf(savepoint.name, sizeof savepoint.name, "%s", name);
    buf_put(&session->transaction.savepoints, &savepoint, sizeof savepoint);
    return true;
}

/* Unlike other settings, READ ONLY ends with the savepoint under which it was set. */
static bool allow_writes_again(struct sql_settings *settings, struct sql_error *err)
{
    bool started = settings->transaction_started;
    settings->transaction_started = false;
    bool ok = sql_settings_set(settings, "transaction_read_only", "off", SETTING_LOCAL, err);
    settings->transaction_started = started;
    return ok;
}

static bool leave_savepoint(struct sql_session *session, const char *name, bool roll_back, struct sql_error *err)
{
    if (!check_in_block(session, roll_back ? "ROLLBACK TO SAVEPOINT" : "RELEASE SAVEPOINT", err)) return false;
    struct savepoint *savepoints = BUF_ITEMS(session->transaction.savepoints, struct savepoint);
    size_t depth = BUF_COUNT(session->transaction.savepoints, struct savepoint);
    while (depth > 0 && strcmp(savepoints[depth - 1].name, name) != 0) depth--;
    if (depth == 0) return sql_fail(err, "3B001", "savepoint \"%s\" does not exist", name);
    session->txn->storage->stamp = 0;
    portals_leave_savepoint(session, depth, roll_back);
    if (roll_back) {
        transaction_roll_back(session, &savepoints[depth - 1]);
        transaction_release_locks(session, &savepoints[depth - 1]);
    }
    if (session->settings.read_only && !savepoints[depth - 1].read_only && !allow_writes_again(&session->settings, err))
        return false;
    session->transaction.savepoints.n = (roll_back ? depth : depth - 1) * sizeof *savepoints;
    session->transaction.block = BLOCK_OPEN;
    return true;
}

bool transaction_control(struct sql_session *session, const PgQuery__TransactionStmt *node, char *tag,
                         struct sql_error *err)
{
    switch (node->kind) {
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_BEGIN:
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_START:
        snprintf(tag, COMMAND_TAG_BYTES, "%s",
                 node->kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_BEGIN ? "BEGIN" : "START TRANSACTION");
        if (session->transaction.block != BLOCK_NONE)
            sql_txn_notice(session->txn, "WARNING", "25001", "there is already a transaction in progress");
        session->transaction.block = BLOCK_OPEN;
        return transaction_set_modes(session, node->options, node->n_options, false, err);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT: return end_block(session, true, node->chain, tag, err);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK: return end_block(session, false, node->chain, tag, err);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_SAVEPOINT:
        snprintf(tag, COMMAND_TAG_BYTES, "SAVEPOINT");
        return add_savepoint(session, node->savepoint_name, err);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_RELEASE:
        snprintf(tag, COMMAND_TAG_BYTES, "RELEASE");
        return leave_savepoint(session, node->savepoint_name, false, err);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK_TO:
        snprintf(tag, COMMAND_TAG_BYTES, "ROLLBACK");
        return leave_savepoint(session, node->savepoint_name, true, err);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_PREPARE:
        transaction_abort(session); /* a PREPARE that fails ends its transaction */
        return sql_unsupported(err, "PREPARE TRANSACTION");
    default: return sql_unsupported(err, "two-phase commit (PREPARE TRANSACTION)");
    }
}
