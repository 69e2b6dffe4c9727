/* past_functions.c - the functions on a database's past: its retention, and cairn.past.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/past_functions.h"

#include "document/collection.h"
#include "scalar/value/composite.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/privileges.h"
#include "sql/storage/past.h"

enum { RETENTION_DAYS_MAX = 31 };

/* It is no part of the transaction. */
static bool set_window(struct call *call, struct catalog_hold hold, struct value interval, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (!sql_txn_check_writable(txn, "a change of a retention", err)) return false;
    __int128 span_us = interval_span(interval_of(interval));
    if (span_us != 0 && (span_us < 1000000 || span_us > (__int128)RETENTION_DAYS_MAX * DAY_US))
        return sql_fail(err, "22023", "a retention must be 0, or between 1 second and %d days", RETENTION_DAYS_MAX);
    uint64_t window_ms = (uint64_t)(span_us / 1000);
    hold.window_ms = window_ms;
    enum status st = window_ms != 0 ? data_hold_ensure(txn->side, &hold, &txn->data_error)
                                    : data_hold_drop(txn->side, hold.name, &txn->data_error);
    if (st == ST_OK && hold.window_ms != window_ms)
        st = data_hold_set_window(txn->side, hold.name, window_ms, &txn->data_error);
    *out = value_string("");
    return (st == ST_NOT_FOUND && window_ms == 0) || sql_txn_ok(txn, st, err);
}

bool set_retention(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    return past_check_access(txn, call->context->error) && set_window(call, past_hold(txn), args[0], out);
}

/* All collections share one table, and so one retention. */
bool set_collection_retention(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct catalog_hold hold = {"retention.collections", "mongo", .need = HOLD_NEEDS_HISTORY};
    return privileges_check_cluster(txn, MAY_ADMINISTER, err) &&
           sql_txn_ok(txn, data_internal_table(txn->side, DOCUMENT_TABLE, &hold.table, &txn->data_error), err) &&
           set_window(call, hold, args[0], out);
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
    return past_scan_open(txn, table, hlc_from_ms((uint64_t)(time.i + SQL_EPOCH_UNIX_US) / 1000), out_id, err);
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
