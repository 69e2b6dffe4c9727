/* past_functions.c - the functions on a database's past: its retention, and cairn.past.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/cairn/past_functions.h"

#include "blob/files/files.h"
#include "blob/files/scope.h"
#include "data/projects.h"
#include "document/collection.h"
#include "scalar/value/composite.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/files/inputs.h"
#include "sql/storage/bulk/past.h"

enum { RETENTION_DAYS_MAX = 31 };

static bool read_retention(struct call *call, struct value interval, uint64_t *out_ms)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (!sql_txn_check_writable(txn, "a change of a retention", err)) return false;
    __int128 span_us = interval_span(interval_of(interval));
    if (span_us != 0 && (span_us < 1000000 || span_us > (__int128)RETENTION_DAYS_MAX * DAY_US))
        return sql_fail(err, "22023", "a retention must be 0, or between 1 second and %d days", RETENTION_DAYS_MAX);
    *out_ms = (uint64_t)(span_us / 1000);
    return true;
}

/* It is no part of the transaction. */
static bool set_window(struct call *call, struct data_session *session, struct catalog_hold hold, uint64_t window_ms,
                       struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    hold.window_ms = window_ms;
    enum status st = window_ms != 0 ? data_hold_ensure(session, &hold, &txn->data_error)
                                    : data_hold_drop(session, hold.name, &txn->data_error);
    if (st == ST_OK && hold.window_ms != window_ms)
        st = data_hold_set_window(session, hold.name, window_ms, &txn->data_error);
    *out = value_string("");
    return (st == ST_NOT_FOUND && window_ms == 0) || sql_txn_ok(txn, st, err);
}

bool set_retention(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    uint64_t ms = 0;
    return past_check_access(txn, call->context->error) && read_retention(call, args[0], &ms) &&
           set_window(call, txn->side, past_hold(txn), ms, out);
}

/* All collections share one table, and so one retention. */
bool set_collection_retention(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct catalog_hold hold = {"retention.collections", "mongo", .need = HOLD_NEEDS_HISTORY};
    uint64_t ms = 0;
    return privileges_check_cluster(txn, MAY_ADMINISTER, err) &&
           sql_txn_ok(txn, data_internal_table(txn->side, DOCUMENT_TABLE, &hold.table, &txn->data_error), err) &&
           read_retention(call, args[0], &ms) && set_window(call, txn->side, hold, ms, out);
}

static void note_retention(void *longest_ms, uint32_t project, const char *name, const struct bucket *bucket)
{
    *(uint64_t *)longest_ms = MAX(*(uint64_t *)longest_ms, bucket_retention_ms(bucket));
}

/* Each bucket keeps its own content. Their manifests share one table, which keeps its history for the longest retention of any. */
bool set_bucket_retention(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    const char *name = arena_printf(call->context->arena, "%.*s", (int)MIN(args[0].n, BUCKET_NAME_MAX + 1),
                                    (const char *)value_view(args[0]).p);
    uint64_t ms = 0, longest_ms = 0;
    struct blob_client files;
    if (!read_retention(call, args[1], &ms) ||
        !branch_resolve_text(&txn->runtime, BRANCH_BUCKET, BRANCH_WRITES, &name, err) ||
        !privileges_check(txn, (struct access_object){ON_FILES, name}, MAY_ADMINISTER, err))
        return false;
    blob_client_fork(&files, txn->engine->options.files, txn->data);
    const char *text = ms != 0 ? arena_printf(call->context->arena, "%llu", (unsigned long long)ms) : NULL;
    enum status st = bucket_configure(&files, name, BUCKET_RETENTION, text);
    if (st == ST_OK) st = bucket_list_everywhere(&files, note_retention, &longest_ms);
    blob_client_close(&files);
    if (!files_ok(&files, st, err)) return false;
    struct catalog_hold hold = {"retention.files", "buckets", files.table, HOLD_NEEDS_HISTORY};
    struct data_session *of_cluster = data_session_open(data_of_default_project(data_of(txn->data)), PRINCIPAL_NODE);
    bool ok = set_window(call, of_cluster, hold, longest_ms, out);
    data_session_close(of_cluster);
    return ok;
}

/* ---- cairn.past ---- */

static bool open_past_rows(struct call *call, struct value time, int64_t *out_id)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    const struct relation *table = call->result_type >= TYPE_FIRST_USER && type_is_row(call->result_type)
                                       ? schema_object(&txn->names, type_object(call->result_type))
                                       : NULL;
    if (table == NULL || table->kind != OBJECT_TABLE)
        return sql_fail(err, "42804", "the first argument of cairn.past must have the row type of a table");
    if (time.null || time.i <= 0 || time.i > sql_txn_clock_us(txn))
        return sql_fail(err, "22023", "the time of cairn.past must lie in the recent past");
    return past_scan_open(txn, table, hlc_from_us((uint64_t)(time.i + SQL_EPOCH_UNIX_US)), out_id, err);
}

bool past_rows_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_context *context = call->context;
    struct row_type type;
    const struct value *values;
    if ((state->position == 0 && !open_past_rows(call, args[1], &state->position)) ||
        !past_scan_next(context->txn, state->position, &values, context->error))
        return false;
    state->done = values == NULL;
    return state->done ||
           (row_type_find(context, call->result_type, &type) && composite_make(context, type, values, row));
}
