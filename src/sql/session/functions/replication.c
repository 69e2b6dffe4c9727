/* replication.c - what a replication connection needs of its session, and the SQL functions on slots.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/functions/replication.h"

#include "data/shares.h"
#include "scalar/value/numeric.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/session/session_internal.h"
#include "sql/session/snapshots.h"
#include "sql/storage/write/journaling.h"

bool replication_begin_command(struct sql_session *session, const char *text, bool streams, struct sql_error *err)
{
    struct bytes shown = utf8_clip(bytes_str(text), sizeof session->last_query - 1); /* for pg_stat_activity */
    memcpy(session->last_query, shown.p, shown.n);
    session->last_query[shown.n] = 0;
    struct sql_txn *txn = session->txn;
    session_begin_message(session, err);
    buf_clear(&session->transaction.exported_snapshots);
    if (session->transaction.block == BLOCK_FAILED)
        return sql_fail(err, "25P02",
                        "current transaction is aborted, commands ignored until end of transaction block");
    if (streams && session->transaction.block != BLOCK_NONE)
        return sql_fail(err, "25001", "START_REPLICATION cannot run inside a transaction block");
    if (streams && !txn->abandoned) {
        share_enter_uncounted(data_of(txn->data), txn->identity.login);
        data_set_deadline(txn->data, 0);
        data_set_deadline(txn->side, 0);
    }
    return slots_check_access(txn, err);
}

bool replication_may_use_snapshot(struct sql_session *session, struct sql_error *err)
{
    return (session->transaction.block == BLOCK_OPEN && session->settings.isolation == SQL_REPEATABLE_READ &&
            !session->settings.transaction_started) ||
           sql_fail(err, "25001", "a slot's snapshot can be used only at the start of a REPEATABLE READ transaction");
}

void replication_use_snapshot(struct sql_session *session, hlc_t time)
{
    session->transaction.imported_snapshot = time;
}

const char *replication_export_snapshot(struct sql_session *session, hlc_t time)
{
    return snapshots_offer(session, time, &session->txn->arena);
}

void replication_show_sender(struct sql_session *session, const struct replication_sender *sender)
{
    session->sender = sender;
}

/* ---- functions. What they do to slots is no part of the transaction ---- */

const struct function_column created_slot_columns[] = {{"slot_name", TYPE_NAME}, {"lsn", TYPE_PG_LSN}, {0}};
const struct function_column advanced_slot_columns[] = {{"slot_name", TYPE_NAME}, {"end_lsn", TYPE_PG_LSN}, {0}};

static const char *text_of(struct call *call, struct value value)
{
    return arena_string(call->context->arena, value_view(value));
}

static bool read_lsn(struct call *call, struct value text, uint64_t *out)
{
    return lsn_parse(value_view(text), out) ||
           sql_fail(call->context->error, "22P02", "invalid input syntax for an LSN");
}

static void give_slot(struct call *call, struct slot *slot, struct value *row)
{
    call->context->txn->run->irrevocable = true;
    row[0] = value_string(arena_strdup(call->context->arena, slot->name));
    row[1] = lsn_value(call->context->arena, lsn_after(slot->hold.position));
}

bool replication_create_slot(struct call *call, const struct value *arguments, struct set_state *state,
                             struct value *row)
{
    struct sql_error *err = call->context->error;
    struct slot slot;
    state->done = state->position++ != 0;
    if (state->done) return true;
    if (call->argument_count > 2 && arguments[2].i != 0)
        return sql_unsupported(err, "a temporary slot outside a replication connection");
    if (call->argument_count > 3 && arguments[3].i != 0)
        return sql_unsupported(err, "a slot that decodes prepared transactions");
    if (!slot_create(call->context->txn, text_of(call, arguments[0]), text_of(call, arguments[1]), false, &slot, err))
        return false;
    give_slot(call, &slot, row);
    slot_release(&slot);
    return true;
}

bool replication_advance_slot(struct call *call, const struct value *arguments, struct set_state *state,
                              struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct slot slot;
    uint64_t lsn;
    hlc_t now;
    state->done = state->position++ != 0;
    if (state->done) return true;
    if (!read_lsn(call, arguments[1], &lsn)) return false;
    if (!slot_acquire(txn, text_of(call, arguments[0]), false, &slot, err)) return false;
    bool ok = slot_check(txn, &slot, err) && slots_current_time(txn, &now, err) &&
              (ts_before_lsn(lsn) >= slot.hold.position ||
               sql_fail(err, "55000", "replication slot \"%s\" is already past that LSN", slot.name)) &&
              slot_advance(txn, &slot, MIN(ts_before_lsn(lsn), now), err);
    if (ok) give_slot(call, &slot, row);
    slot_release(&slot);
    return ok;
}

bool replication_drop_slot(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct slot slot;
    bool ok = slot_acquire(txn, text_of(call, arguments[0]), false, &slot, call->context->error) &&
              slot_drop(txn, &slot, call->context->error);
    slot_release(&slot);
    txn->run->irrevocable |= ok;
    *out = value_string("");
    return ok;
}

bool replication_current_lsn(struct call *call, const struct value *arguments, struct value *out)
{
    hlc_t now;
    if (!slots_current_time(call->context->txn, &now, call->context->error)) return false;
    *out = lsn_value(call->context->arena, lsn_after(now));
    return true;
}

/* A transactional message gets its LSN from its commit, so the result is only a place from which a stream would reach it. */
bool replication_emit_message(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct logical_message message = {arguments[0].i != 0, value_view(arguments[1]), value_view(arguments[2])};
    hlc_t time = data_token(txn->data);
    if (!sql_txn_check_writable(txn, "pg_logical_emit_message()", err) ||
        !privileges_check_database(txn, MAY_INSERT, err) || !journaling_emit(txn, &message, &time, err))
        return false;
    *out = lsn_value(call->context->arena, lsn_after(time));
    return true;
}
