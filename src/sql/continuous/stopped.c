/* stopped.c - see stopped.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The row is a format byte, the number of the checkpoint (varint), and the error's code and message, each with its length. */
#include "sql/continuous/stopped.h"

#include <stdio.h>

#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/state/view_defaults.h"
#include "sql/continuous/view.h"

enum { FORMAT = 1, SPACE_ERROR = 0xf010 };

bool stopped_view_note(struct sql_txn *txn, uint32_t oid, uint64_t job, const struct sql_error *cause,
                       struct sql_error *err)
{
    const struct relation *view = schema_object(&txn->names, oid);
    if (view == NULL || view->continuous.job != job) return true;
    uint8_t prefix[4];
    struct state state = continuous_view_state(txn, view, prefix, err);
    struct checkpoint checkpoint;
    struct buf key = {0}, value = {0};
    catalog_guard(txn, view);
    if (!checkpoint_read(&state, DATA_UPDATE, &txn->arena, &checkpoint)) return false;
    state_key_begin(&state, SPACE_ERROR, &key);
    buf_put_u8(&value, FORMAT);
    buf_put_varint(&value, checkpoint.number);
    buf_put_lp(&value, bytes_str(cause->sqlstate));
    buf_put_lp(&value, bytes_str(cause->message));
    bool ok = state_put(&state, buf_view(&key), buf_view(&value));
    buf_deinit(&key);
    buf_deinit(&value);
    return ok;
}

struct stop {
    uint64_t checkpoint;
    struct bytes code, message;
};

static bool stop_decode(struct bytes row, struct stop *out)
{
    struct reader in = reader_of(row);
    uint8_t format = reader_u8(&in);
    out->checkpoint = reader_varint(&in);
    out->code = reader_lp(&in);
    out->message = reader_lp(&in);
    return format == FORMAT && reader_done(&in);
}

bool stopped_view_is_at_record(const struct state *state, uint64_t checkpoint, bool *out)
{
    struct arena arena = {0};
    struct buf key = {0};
    struct bytes *stored;
    struct stop stop = {0};
    struct sql_error cause = {0};
    state_key_begin(state, SPACE_ERROR, &key);
    bool ok = state_get(state, (struct bytes[]){buf_view(&key)}, 1, &arena, &stored) &&
              (stored[0].p == NULL || stop_decode(stored[0], &stop) || state_corrupt(state));
    if (ok) snprintf(cause.sqlstate, sizeof cause.sqlstate, "%s", arena_string(&arena, stop.code));
    *out = stop.checkpoint == checkpoint && flow_error_is_of_row(&cause);
    buf_deinit(&key);
    arena_deinit(&arena);
    return ok;
}

/* Reads beside the transaction, which so takes no snapshot and gets no conflict. *out is NULL if the view runs. */
static bool read_cause(struct sql_txn *txn, const struct relation *view, struct arena *arena, const char **out,
                       struct sql_error *err)
{
    uint8_t prefix[4];
    struct state state = continuous_view_state(txn, view, prefix, err);
    struct buf error_key = {0}, checkpoint_key = {0};
    struct data_value stored[2];
    struct checkpoint checkpoint = {0};
    state_key_begin(&state, SPACE_ERROR, &error_key);
    state_key_begin(&state, SPACE_CHECKPOINT, &checkpoint_key);
    enum status st = data_get(txn->side, state.table, (struct bytes[]){buf_view(&error_key), buf_view(&checkpoint_key)},
                              2, DATA_NO_LOCK, DATA_LATEST, stored, &txn->data_error);
    buf_deinit(&error_key);
    buf_deinit(&checkpoint_key);
    *out = NULL;
    if (st != ST_OK || !stored[0].found) return sql_txn_ok(txn, st, err);
    struct stop stop;
    if (!stop_decode(stored[0].value, &stop) ||
        (stored[1].found && !checkpoint_decode(stored[1].value, arena, &checkpoint)))
        return state_corrupt(&state);
    if (stop.checkpoint != checkpoint.number) return true;
    /* The message may quote a value of a source, which the view's reader need not be allowed to see. */
    *out = privileges_check_database(txn, MAY_ADMINISTER, &(struct sql_error){0})
               ? arena_string(arena, stop.message)
               : arena_printf(arena, "SQLSTATE %s", arena_string(arena, stop.code));
    return true;
}

static bool tell(struct sql_txn *txn, const struct relation *view, const struct relation *stopped, const char *cause,
                 struct sql_error *err)
{
    struct sql_error told = {0};
    if (stopped == view) sql_error_set(&told, "55000", "continuous view \"%s\" has stopped: %s", view->name, cause);
    else
        sql_error_set(&told, "55000", "continuous view \"%s\" reads \"%s\", which has stopped: %s", view->name,
                      stopped->name, cause);
    sql_error_hint(&told, "It goes on when the cause is mended; cairn job logs says how. With when_stopped = 'warn', "
                          "readers get the rows of its last checkpoint.");
    if (!view_warns_when_stopped(view)) {
        *err = told;
        return false;
    }
    snprintf(told.sqlstate, sizeof told.sqlstate, "01000");
    txn->notice(txn, "WARNING", &told);
    return true;
}

bool stopped_view_check(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    struct arena arena = {0};
    struct memo reached = {0}; /* by oid */
    const struct relation *source = NULL;
    const char *cause = NULL;
    bool ok = true;
    memo_find(&reached, &arena, bytes_of(&view->oid, sizeof view->oid), sizeof(struct memo_entry), NULL);
    for (size_t i = 0; ok && cause == NULL && i < memo_count(&reached); i++) {
        uint32_t oid;
        memcpy(&oid, ((const struct memo_entry *)memo_at(&reached, i))->key.p, sizeof oid);
        source = schema_object(&txn->names, oid);
        if (source == NULL || (source->kind != OBJECT_VIEW && source->continuous.state_id == 0)) continue;
        for (size_t k = 0; k < source->depends_on_count; k++)
            memo_find(&reached, &arena, bytes_of(&source->depends_on[k], sizeof oid), sizeof(struct memo_entry), NULL);
        ok = source->kind == OBJECT_VIEW || read_cause(txn, source, &arena, &cause, err);
    }
    ok = ok && (cause == NULL || tell(txn, view, source, cause, err));
    memo_clear(&reached);
    arena_deinit(&arena);
    return ok;
}
