/* past_functions.c - the functions on a database's past: cairn.set_retention, cairn.past and cairn.undoable.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/system/past_functions.h"

#include "query/storage/past.h"
#include "query/value/composite.h"
#include "query/value/datetime.h"

enum { RETENTION_DAYS_MAX = 31 };

/* It is no part of the transaction. */
bool set_retention(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (!past_check_access(txn, err) || !sql_txn_check_writable(txn, "cairn.set_retention()", err)) return false;
    __int128 span_us = interval_span(interval_of(args[0]));
    if (span_us != 0 && (span_us < 1000000 || span_us > (__int128)RETENTION_DAYS_MAX * DAY_US))
        return sql_fail(err, "22023", "a retention must be 0, or between 1 second and %d days", RETENTION_DAYS_MAX);
    uint64_t window_ms = (uint64_t)(span_us / 1000);
    struct catalog_hold hold = past_hold(txn);
    hold.window_ms = window_ms;
    enum status st = window_ms != 0 ? data_hold_ensure(txn->side, &hold, &txn->data_error)
                                    : data_hold_drop(txn->side, hold.name, &txn->data_error);
    if (st == ST_OK && hold.window_ms != window_ms)
        st = data_hold_set_window(txn->side, hold.name, window_ms, &txn->data_error);
    *out = value_string("");
    return (st == ST_NOT_FOUND && window_ms == 0) || sql_txn_ok(txn, st, err);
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

/* ---- cairn.undoable ---- */

const struct function_column undoable_columns[] = {
    {"name", TYPE_TEXT}, {"statement", TYPE_TEXT}, {"intact_at", TYPE_TIMESTAMPTZ}, {0}};

struct listed_loss {
    struct listed_loss *next;
    struct value row[3];
};

struct listing {
    struct arena *arena;
    struct listed_loss **end;
};

static bool list_loss(void *ctx, const struct loss *loss)
{
    struct listing *listing = ctx;
    struct listed_loss *listed = ARENA_ARRAY(listing->arena, struct listed_loss, 1);
    *listed = (struct listed_loss){
        .row = {value_string(arena_printf(listing->arena, "%s.%s", loss->schema, loss->table->name)),
                value_string(loss->dropped ? "DROP" : "TRUNCATE"),
                value_int((int64_t)hlc_ms(loss->at - 1) * 1000 - SQL_EPOCH_UNIX_US)}};
    *listing->end = listed;
    listing->end = &listed->next;
    return true;
}

bool undoable_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct listed_loss *next = state->data;
    if (state->position++ == 0 && !past_each_loss(call->context->txn, list_loss,
                                                  &(struct listing){call->state_arena, &next}, call->context->error))
        return false;
    state->done = next == NULL;
    if (state->done) return true;
    memcpy(row, next->row, sizeof next->row);
    state->data = next->next;
    return true;
}
