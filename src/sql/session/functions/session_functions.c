/* session_functions.c - the SQL functions that need a session: sequences, settings, advisory locks.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <strings.h>

#include "data/txn/regional.h"
#include "data/txn/writers.h"
#include "scalar/func/func.h"
#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "scalar/value/xid8.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/transaction_ids.h"
#include "sql/session/activity/activity.h"
#include "sql/session/activity/placement_advice.h"
#include "sql/session/activity/share_view.h"
#include "sql/session/activity/usage_views.h"
#include "sql/session/background/background_reader.h"
#include "sql/session/commands/listen.h"
#include "sql/session/commands/node_settings.h"
#include "sql/session/commands/stored_settings.h"
#include "sql/session/functions/replication.h"
#include "sql/session/locks/blocking.h"
#include "sql/session/session_internal.h"
#include "sql/session/snapshots.h"
#include "sql/storage/sizes.h"
#include "sql/system/system.h"

enum { ADVISORY_SHARED = 1, ADVISORY_TRANSACTION = 2, ADVISORY_TRY = 4 };

static struct sql_session *session_of(const struct call *call) { return session_of_txn(call->context->txn); }

static struct value text_result(struct call *call, const char *text)
{
    return text != NULL ? value_string(arena_strdup(call->context->arena, text)) : value_null();
}

static const char *text_argument(struct call *call, struct value value)
{
    return arena_string(call->context->arena, value_view(value));
}

static struct value void_result(void) { return value_string(""); }

static bool gateway_region(struct call *call, const struct value *arguments, struct value *out)
{
    const char *region = data_own_region(data_of(session_of(call)->txn->data));
    *out = text_result(call, region[0] != 0 ? region : NULL);
    return true;
}

/* ---- sequences ---- */

static bool sequence_argument(struct call *call, struct value oid, const struct relation **out)
{
    struct sql_session *session = session_of(call);
    const struct relation *table;
    *out = schema_object(&session->txn->names, (uint32_t)oid.i);
    if (*out != NULL && (*out)->kind == OBJECT_SEQUENCE) return true;
    const struct index *index = schema_index(&session->txn->names, (uint32_t)oid.i, &table);
    if (*out == NULL && index == NULL)
        return sql_fail(call->context->error, "42P01", "relation with OID %u does not exist", (uint32_t)oid.i);
    return sql_fail(call->context->error, "42809", "\"%s\" is not a sequence",
                    *out != NULL ? (*out)->name : index->name);
}

/* The definition of an earlier snapshot may name a counter that nobody else uses any more. */
static bool newest_sequence_argument(struct call *call, struct value oid, const struct relation **out)
{
    struct sql_txn *txn = call->context->txn;
    if (!sequence_argument(call, oid, out)) return false;
    if (snapshot_is_pinned(txn)) *out = schema_view_object(txn->catalog.base, (*out)->oid);
    if (*out == NULL) sql_txn_stale(txn, call->context->error);
    return *out != NULL;
}

static bool next_value(struct call *call, const struct value *arguments, struct value *out)
{
    const struct relation *sequence;
    *out = value_int(0);
    return newest_sequence_argument(call, arguments[0], &sequence) &&
           (sequence->temporary || sql_txn_check_writable(call->context->txn, "nextval()", call->context->error)) &&
           privileges_check_sequence(call->context->txn, sequence, MAY_UPDATE, call->context->error) &&
           sequence_next(call->context->txn, sequence, &out->i, call->context->error);
}

static bool current_value(struct call *call, const struct value *arguments, struct value *out)
{
    const struct relation *sequence = NULL;
    *out = value_int(0);
    if (call->argument_count > 0 && !sequence_argument(call, arguments[0], &sequence)) return false;
    struct sql_txn *txn = call->context->txn;
    const struct relation *read = sequence != NULL ? sequence : schema_object(&txn->names, txn->last_sequence);
    return (read == NULL || privileges_check_sequence(txn, read, MAY_READ, call->context->error)) &&
           sequence_current(txn, sequence, &out->i, call->context->error);
}

static bool set_value(struct call *call, const struct value *arguments, struct value *out)
{
    const struct relation *sequence;
    *out = arguments[1];
    return newest_sequence_argument(call, arguments[0], &sequence) &&
           (sequence->temporary || sql_txn_check_writable(call->context->txn, "setval()", call->context->error)) &&
           privileges_check_relation(call->context->txn, sequence, MAY_UPDATE, call->context->error) &&
           sequence_set(call->context->txn, sequence, arguments[1].i, call->argument_count < 3 || arguments[2].i != 0,
                        call->context->error);
}

/* ---- settings and names ---- */

static bool current_setting(struct call *call, const struct value *arguments, struct value *out)
{
    const char *name = text_argument(call, arguments[0]);
    *out = text_result(call, session_setting(session_of(call), name));
    if (!out->null || (call->argument_count > 1 && arguments[1].i != 0)) return true;
    return sql_fail(call->context->error, "42704", "unrecognized configuration parameter \"%s\"", name);
}

static bool set_config(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_session *session = session_of(call);
    if (arguments[0].null) return sql_fail(call->context->error, "22004", "SET requires parameter name");
    const char *name = text_argument(call, arguments[0]),
               *value = arguments[1].null ? NULL : text_argument(call, arguments[1]);
    if (!session_may_keep(session, KEPT_SETTINGS, value != NULL ? strlen(value) : 0, call->context->error) ||
        !setting_change(session->txn, name, value, value_is_true(arguments[2]) ? SETTING_LOCAL : SETTING_SESSION,
                        call->context->error))
        return false;
    session_apply_settings(session);
    *out = text_result(call, sql_settings_get(&session->settings, name, NULL));
    return true;
}

static bool current_database(struct call *call, const struct value *arguments, struct value *out)
{
    *out = text_result(call, sql_txn_database(call->context->txn));
    return true;
}

/* It is NULL for a database that does not exist, or to which the user may not connect. */
static bool database_size(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error, ignored;
    const char *name = text_argument(call, arguments[0]);
    uint64_t bytes;
    *out = value_null();
    if (strcmp(name, sql_txn_database(txn)) == 0)
        return database_bytes(txn, &bytes, err) && give(out, value_int((int64_t)bytes));
    if (!privileges_check(txn, (struct access_object){ON_DATABASE, name}, MAY_CONNECT, &ignored)) return true;
    struct background_reader other;
    background_reader_init(&other, txn->engine, err);
    data_set_deadline(other.txn->side, txn->settings->statement_timeout_ns);
    snprintf(other.txn->names.database_name, sizeof other.txn->names.database_name, "%s", name);
    bool ok = database_open(other.txn, name, &other.txn->database, err) && catalog_refresh(other.txn, err) &&
              database_bytes(other.txn, &bytes, err);
    if (ok) *out = value_int((int64_t)bytes);
    background_reader_deinit(&other);
    return ok || strcmp(err->sqlstate, "3D000") == 0;
}

static bool current_user(struct call *call, const struct value *arguments, struct value *out)
{
    *out = text_result(call, sql_txn_user(call->context->txn));
    return true;
}

static bool session_user(struct call *call, const struct value *arguments, struct value *out)
{
    *out = text_result(call, sql_settings_get(call->context->txn->settings, "session_authorization", NULL));
    return true;
}

static bool current_schemas(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_session *session = session_of(call);
    uint32_t path[64];
    struct value names[ARRAY_COUNT(path)];
    size_t count = schema_search_path(&session->txn->names, call->argument_count > 0 && arguments[0].i != 0, path,
                                      ARRAY_COUNT(path));
    for (size_t i = 0; i < count; i++)
        names[i] = text_result(call, schema_namespace_name(&session->txn->names, path[i]));
    if (call->argument_count > 0) return array_make(call->context, TYPE_NAME, names, count, out);
    *out = count > 0 ? names[0] : value_null();
    if (schema_find_namespace(&session->txn->names, "pg_temp") == 0 &&
        schema_path_begins_temporary(&session->txn->names))
        *out = value_string("pg_temp");
    return true;
}

/* ---- sessions ---- */

static bool backend_pid(struct call *call, const struct value *arguments, struct value *out)
{
    *out = value_int(session_of(call)->key.process_id);
    return true;
}

static bool signal_backend(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_session *session = session_of(call);
    struct sql_signal signal = {
        .process_id = (uint32_t)arguments[0].i, .trusted = true, .terminate = call->function->variant != 0};
    if (!privileges_check_cluster(session->txn, MAY_ADMINISTER, call->context->error)) return false;
    enum signal_outcome outcome;
    if (!activity_signal(session, &signal, &outcome, call->context->error)) return false;
    if (outcome == SIGNAL_CANNOT_CANCEL)
        sql_txn_notice(session->txn, "WARNING", "01000", "what PID %d is doing cannot be cancelled",
                       (int)arguments[0].i);
    *out = value_bool(outcome == SIGNAL_IDLE || outcome == SIGNAL_DELIVERED);
    return true;
}

static bool terminate_and_wait(struct call *call, const struct value *arguments, struct value *out)
{
    enum { PAUSE_MS = 20 };
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (arguments[1].i < 0) return sql_fail(err, "22003", "\"timeout\" must not be negative");
    if (!signal_backend(call, arguments, out)) return false;
    bool remains = out->i != 0 && arguments[1].i > 0;
    for (int64_t left_ms = arguments[1].i; remains && left_ms > 0; left_ms -= PAUSE_MS)
        if (!sql_txn_ok(txn, data_sleep(txn->data, (uint64_t)MIN(left_ms, PAUSE_MS) * NS_PER_MS, &txn->data_error),
                        err) ||
            !activity_has_session(txn, (uint32_t)arguments[0].i, &remains, err))
            return false;
    if (!remains) return true;
    sql_txn_notice(txn, "WARNING", "01000", "backend with PID %d did not terminate in time", (int)arguments[0].i);
    *out = value_bool(false);
    return true;
}

static bool reload_settings(struct call *call, const struct value *arguments, struct value *out)
{
    *out = value_bool(true);
    return stored_settings_reload(call->context->txn, call->context->error);
}

static bool sleep_seconds(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_session *session = session_of(call);
    uint64_t ns = arguments[0].f > 0 ? (uint64_t)(MIN(arguments[0].f, 1e9) * 1e9) : 0;
    *out = void_result();
    return sql_txn_ok(session->txn, data_sleep(session->txn->data, ns, &session->txn->data_error),
                      call->context->error);
}

static bool transaction_id(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = session_of(call)->txn;
    if (!transaction_id_assign(txn, call->context->error)) return false;
    *out = call->function->result == TYPE_XID8 ? xid8_value(call->context->arena, txn->ids.own)
                                               : value_int((int64_t)txn->ids.own);
    return true;
}

/* In PostgreSQL the first write assigns the id. */
static bool assigned_id(struct call *call, const struct value *arguments, struct value *out)
{
    const struct sql_session *session = session_of(call);
    *out = value_null();
    return (session->txn->ids.own == 0 && !txn_has_written(session->txn->data)) || transaction_id(call, arguments, out);
}

/* ---- advisory locks ---- */

static struct advisory_request advisory_request(const struct call *call, const struct value *arguments)
{
    int variant = call->function->variant;
    bool pair = call->argument_count == 2;
    return (struct advisory_request){
        .number = pair ? (int64_t)((uint64_t)arguments[0].i << 32 | (uint32_t)arguments[1].i) : arguments[0].i,
        .pair = pair,
        .shared = (variant & ADVISORY_SHARED) != 0,
        .for_transaction = (variant & ADVISORY_TRANSACTION) != 0,
        .wait = (variant & ADVISORY_TRY) == 0};
}

static bool lock(struct call *call, const struct value *arguments, struct value *out)
{
    struct advisory_request request = advisory_request(call, arguments);
    bool granted;
    if (!advisory_lock(session_of(call), request, &granted, call->context->error)) return false;
    *out = request.wait ? void_result() : value_bool(granted);
    return true;
}

static bool unlock(struct call *call, const struct value *arguments, struct value *out)
{
    struct advisory_request request = advisory_request(call, arguments);
    bool held;
    if (!advisory_unlock(session_of(call), request, &held, call->context->error)) return false;
    *out = value_bool(held);
    if (!held)
        sql_txn_notice(call->context->txn, "WARNING", "01000", "you don't own a lock of type %s",
                       request.shared ? "ShareLock" : "ExclusiveLock");
    return true;
}

static bool unlock_all(struct call *call, const struct value *arguments, struct value *out)
{
    advisory_unlock_all(session_of(call));
    *out = void_result();
    return true;
}

enum { STABLE = FUNCTION_SESSION | FUNCTION_STABLE, VOLATILE = FUNCTION_SESSION | FUNCTION_VOLATILE };
#define ADVISORY(sql_name, implementation, result_type, kind)                                               \
    SQL_FUNCTION(sql_name, implementation, result_type, (TYPE_INT8), .flags = VOLATILE, .variant = (kind)), \
        SQL_FUNCTION(sql_name, implementation, result_type, (TYPE_INT4, TYPE_INT4), .flags = VOLATILE,      \
                     .variant = (kind))
#define USAGE(sql_name, implementation, count) \
    SQL_FUNCTION(sql_name, implementation, TYPE_INT8, (TYPE_OID), .flags = STABLE, .variant = (count))

const struct function session_functions[] = {
    SQL_FUNCTION("nextval", next_value, TYPE_INT8, (TYPE_REGCLASS), .flags = VOLATILE),
    SQL_FUNCTION("currval", current_value, TYPE_INT8, (TYPE_REGCLASS), .flags = VOLATILE),
    SQL_FUNCTION("lastval", current_value, TYPE_INT8, (TYPE_NONE), .flags = VOLATILE),
    SQL_FUNCTION("setval", set_value, TYPE_INT8, (TYPE_REGCLASS, TYPE_INT8), .flags = VOLATILE),
    SQL_FUNCTION("setval", set_value, TYPE_INT8, (TYPE_REGCLASS, TYPE_INT8, TYPE_BOOL), .flags = VOLATILE),
    SQL_FUNCTION("current_setting", current_setting, TYPE_TEXT, (TYPE_TEXT), .flags = STABLE),
    SQL_FUNCTION("current_setting", current_setting, TYPE_TEXT, (TYPE_TEXT, TYPE_BOOL), .flags = STABLE),
    SQL_FUNCTION("set_config", set_config, TYPE_TEXT, (TYPE_TEXT, TYPE_TEXT, TYPE_BOOL),
                 .flags = VOLATILE | FUNCTION_TAKES_NULL),
    SQL_FUNCTION("current_database", current_database, TYPE_NAME, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("pg_database_size", database_size, TYPE_INT8, (TYPE_NAME), .flags = VOLATILE),
    SQL_FUNCTION("gateway_region", gateway_region, TYPE_TEXT, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("current_user", current_user, TYPE_NAME, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("session_user", session_user, TYPE_NAME, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("current_schema", current_schemas, TYPE_NAME, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("current_schemas", current_schemas, TYPE_NAME_ARRAY, (TYPE_BOOL), .flags = STABLE),
    SQL_FUNCTION("pg_backend_pid", backend_pid, TYPE_INT4, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("pg_export_snapshot", snapshots_export, TYPE_TEXT, (TYPE_NONE), .flags = VOLATILE),
    SQL_FUNCTION("pg_cancel_backend", signal_backend, TYPE_BOOL, (TYPE_INT4), .flags = VOLATILE),
    SQL_FUNCTION("pg_terminate_backend", signal_backend, TYPE_BOOL, (TYPE_INT4), .flags = VOLATILE, .variant = 1),
    SQL_FUNCTION("pg_terminate_backend", terminate_and_wait, TYPE_BOOL, (TYPE_INT4, TYPE_INT8), .flags = VOLATILE,
                 .variant = 1),
    SQL_FUNCTION("pg_reload_conf", reload_settings, TYPE_BOOL, (TYPE_NONE), .flags = VOLATILE),
    SQL_FUNCTION("pg_notify", listen_pg_notify, TYPE_VOID, (TYPE_TEXT, TYPE_TEXT),
                 .flags = VOLATILE | FUNCTION_TAKES_NULL),
    SQL_SET("pg_listening_channels", listen_channels, TYPE_TEXT, (TYPE_NONE), .flags = STABLE),
    SQL_SET("pg_stat_get_activity", activity_sessions, TYPE_RECORD, (TYPE_INT4),
            .flags = VOLATILE | FUNCTION_TAKES_NULL, .columns = activity_session_columns),
    SQL_SET("pg_lock_status", activity_locks, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE,
            .columns = activity_lock_columns),
    SQL_FUNCTION("pg_blocking_pids", blocking_pids, TYPE_INT4_ARRAY, (TYPE_INT4), .flags = VOLATILE),
    SQL_SET("pg_stat_get_statements", statement_stats_rows, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE,
            .columns = statement_stats_columns),
    SQL_FUNCTION("pg_stat_statements_reset", statement_stats_reset, TYPE_VOID, (TYPE_NONE), .flags = VOLATILE),
    USAGE("pg_stat_get_numscans", usage_of_object, USAGE_SCANS),
    USAGE("pg_stat_get_tuples_returned", usage_of_object, USAGE_READ),
    USAGE("pg_stat_get_tuples_fetched", usage_of_object, USAGE_FETCHED),
    USAGE("pg_stat_get_tuples_inserted", usage_of_object, USAGE_INSERTED),
    USAGE("pg_stat_get_tuples_updated", usage_of_object, USAGE_UPDATED),
    USAGE("pg_stat_get_tuples_deleted", usage_of_object, USAGE_DELETED),
    USAGE("pg_stat_get_index_scans", usage_through_indexes, USAGE_SCANS),
    USAGE("pg_stat_get_index_fetches", usage_through_indexes, USAGE_FETCHED),
    USAGE("pg_stat_get_db_tuples_returned", usage_of_database, USAGE_READ),
    USAGE("pg_stat_get_db_tuples_fetched", usage_of_database, USAGE_FETCHED),
    USAGE("pg_stat_get_db_tuples_inserted", usage_of_database, USAGE_INSERTED),
    USAGE("pg_stat_get_db_tuples_updated", usage_of_database, USAGE_UPDATED),
    USAGE("pg_stat_get_db_tuples_deleted", usage_of_database, USAGE_DELETED),
    USAGE("pg_stat_get_db_xact_commit", usage_of_database, USAGE_COMMITS),
    USAGE("pg_stat_get_db_xact_rollback", usage_of_database, USAGE_ROLLBACKS),
    USAGE("pg_stat_get_db_deadlocks", usage_of_database, USAGE_DEADLOCKS),
    SQL_FUNCTION("pg_stat_reset", usage_reset, TYPE_VOID, (TYPE_NONE), .flags = VOLATILE),
    SQL_FUNCTION("pg_stat_reset_single_table_counters", usage_reset, TYPE_VOID, (TYPE_OID), .flags = VOLATILE),
    SQL_FUNCTION("pg_stat_clear_snapshot", usage_clear_snapshot, TYPE_VOID, (TYPE_NONE), .flags = VOLATILE),
    SQL_SET("cairn.shares", share_view_rows, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE,
            .columns = share_view_columns),
    SQL_SET("cairn.advise_placement", placement_advice_next, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE,
            .columns = placement_advice_columns),
    SQL_SET("pg_prepared_statement", activity_prepared, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE,
            .columns = activity_prepared_columns),
    SQL_SET("pg_cursor", activity_cursors, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE,
            .columns = activity_cursor_columns),
    SQL_SET("pg_create_logical_replication_slot", replication_create_slot, TYPE_RECORD, (TYPE_NAME, TYPE_NAME),
            .flags = VOLATILE, .columns = created_slot_columns),
    SQL_SET("pg_create_logical_replication_slot", replication_create_slot, TYPE_RECORD,
            (TYPE_NAME, TYPE_NAME, TYPE_BOOL), .flags = VOLATILE, .columns = created_slot_columns),
    SQL_SET("pg_create_logical_replication_slot", replication_create_slot, TYPE_RECORD,
            (TYPE_NAME, TYPE_NAME, TYPE_BOOL, TYPE_BOOL), .flags = VOLATILE, .columns = created_slot_columns),
    SQL_SET("pg_replication_slot_advance", replication_advance_slot, TYPE_RECORD, (TYPE_NAME, TYPE_TEXT),
            .flags = VOLATILE, .columns = advanced_slot_columns),
    SQL_FUNCTION("pg_drop_replication_slot", replication_drop_slot, TYPE_VOID, (TYPE_NAME), .flags = VOLATILE),
    SQL_FUNCTION("pg_current_wal_lsn", replication_current_lsn, TYPE_PG_LSN, (TYPE_NONE), .flags = VOLATILE),
    SQL_FUNCTION("pg_current_wal_insert_lsn", replication_current_lsn, TYPE_PG_LSN, (TYPE_NONE), .flags = VOLATILE),
    SQL_FUNCTION("pg_current_wal_flush_lsn", replication_current_lsn, TYPE_PG_LSN, (TYPE_NONE), .flags = VOLATILE),
    SQL_FUNCTION("pg_logical_emit_message", replication_emit_message, TYPE_PG_LSN, (TYPE_BOOL, TYPE_TEXT, TYPE_TEXT),
                 .flags = VOLATILE),
    SQL_FUNCTION("pg_logical_emit_message", replication_emit_message, TYPE_PG_LSN, (TYPE_BOOL, TYPE_TEXT, TYPE_BYTEA),
                 .flags = VOLATILE),
    SQL_FUNCTION("pg_sleep", sleep_seconds, TYPE_VOID, (TYPE_FLOAT8), .flags = VOLATILE),
    SQL_FUNCTION("txid_current", transaction_id, TYPE_INT8, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("txid_current_if_assigned", assigned_id, TYPE_INT8, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("pg_current_xact_id", transaction_id, TYPE_XID8, (TYPE_NONE), .flags = STABLE),
    SQL_FUNCTION("pg_current_xact_id_if_assigned", assigned_id, TYPE_XID8, (TYPE_NONE), .flags = STABLE),
    ADVISORY("pg_advisory_lock", lock, TYPE_VOID, 0),
    ADVISORY("pg_advisory_lock_shared", lock, TYPE_VOID, ADVISORY_SHARED),
    ADVISORY("pg_advisory_xact_lock", lock, TYPE_VOID, ADVISORY_TRANSACTION),
    ADVISORY("pg_advisory_xact_lock_shared", lock, TYPE_VOID, ADVISORY_TRANSACTION | ADVISORY_SHARED),
    ADVISORY("pg_try_advisory_lock", lock, TYPE_BOOL, ADVISORY_TRY),
    ADVISORY("pg_try_advisory_lock_shared", lock, TYPE_BOOL, ADVISORY_TRY | ADVISORY_SHARED),
    ADVISORY("pg_try_advisory_xact_lock", lock, TYPE_BOOL, ADVISORY_TRY | ADVISORY_TRANSACTION),
    ADVISORY("pg_try_advisory_xact_lock_shared", lock, TYPE_BOOL,
             ADVISORY_TRY | ADVISORY_TRANSACTION | ADVISORY_SHARED),
    ADVISORY("pg_advisory_unlock", unlock, TYPE_BOOL, 0),
    ADVISORY("pg_advisory_unlock_shared", unlock, TYPE_BOOL, ADVISORY_SHARED),
    SQL_FUNCTION("pg_advisory_unlock_all", unlock_all, TYPE_VOID, (TYPE_NONE), .flags = VOLATILE),
    {0},
};

/* The last argument asks for a flush, and a message is durable without that. */
const struct function added_session_functions[] = {
    SQL_FUNCTION("pg_logical_emit_message", replication_emit_message, TYPE_PG_LSN,
                 (TYPE_BOOL, TYPE_TEXT, TYPE_TEXT, TYPE_BOOL), .flags = VOLATILE),
    SQL_FUNCTION("pg_logical_emit_message", replication_emit_message, TYPE_PG_LSN,
                 (TYPE_BOOL, TYPE_TEXT, TYPE_BYTEA, TYPE_BOOL), .flags = VOLATILE),
    {0},
};
