/* replication_lag.c - see replication_lag.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/replication_lag.h"

#include "data/changes/project_holds.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "scalar/func/types/log_functions.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"
#include "sql/catalog/replication/slots.h"
#include "sql/session/activity/answers.h"
#include "sql/session/session_internal.h"

/* A slot may have moved on since the statement read its position. */
enum { MOVED_MS_MAX = 600000 };

/* ---- bytes between LSNs ---- */

/* How well a slot can say what follows a time; 0: not at all. */
static int fitness(const struct sql_txn *txn, const struct catalog_hold *hold, hlc_t after)
{
    if (slot_name_of(hold) == NULL || hlc_ms(hold->position) > hlc_ms(after) + MOVED_MS_MAX) return 0;
    if (hold->position == after) return 5;
    if (hold->state != HOLD_ACTIVE) return 0;
    return 1 + 2 * (hold->position < after) + (hold->table == txn->database->table);
}

/* Leaves *bytes as it is if no slot keeps the changes. */
static bool measure(struct sql_context *context, uint64_t low, uint64_t high, uint64_t *bytes)
{
    struct sql_txn *txn = context->txn;
    struct catalog_hold hold, best = {};
    int best_fitness = 0;
    if (low == high) return true;
    for (size_t at = 0; data_next_hold(data_of(txn->side), &at, &hold);) {
        int fits = fitness(txn, &hold, ts_before_lsn(low));
        if (fits > best_fitness) best = hold;
        best_fitness = MAX(best_fitness, fits);
    }
    if (best_fitness == 0 || best.state != HOLD_ACTIVE) return true;
    enum status st = data_hold_measure_between(txn->side, &best, ts_before_lsn(low), ts_before_lsn(high), bytes,
                                               &txn->data_error);
    return sql_txn_ok(txn, st, context->error);
}

bool replication_lag_bytes(struct call *call, const struct value *arguments, struct value *out)
{
    uint64_t lsns[2];
    if (!lsn_arguments(call, arguments, lsns)) return false;
    uint64_t low = MIN(lsns[0], lsns[1]), high = MAX(lsns[0], lsns[1]), bytes = high - low;
    return measure(call->context, low, high, &bytes) &&
           give(out, numeric_from_wide(call->context->arena, lsns[0] == high ? (__int128)bytes : -(__int128)bytes, 0));
}

/* ---- senders ---- */

enum { COLUMN_STATE = 2, COLUMN_DATABASE = 11 };
const struct function_column sender_columns[] = {{"pid", TYPE_INT4},
                                                 {"slot_name", TYPE_NAME},
                                                 {"state", TYPE_TEXT},
                                                 {"sent_lsn", TYPE_PG_LSN},
                                                 {"write_lsn", TYPE_PG_LSN},
                                                 {"flush_lsn", TYPE_PG_LSN},
                                                 {"replay_lsn", TYPE_PG_LSN},
                                                 {"write_lag", TYPE_INTERVAL},
                                                 {"flush_lag", TYPE_INTERVAL},
                                                 {"replay_lag", TYPE_INTERVAL},
                                                 {"reply_time", TYPE_TIMESTAMPTZ},
                                                 {"datname", TYPE_NAME},
                                                 {0}};

void replication_lag_put_sender(const struct sql_session *session, struct buf *out)
{
    const struct replication_sender *sender = session->sender;
    if (sender == NULL) return;
    answer_put_number(out, session->key.process_id);
    answer_put_text(out, bytes_str(sender->slot));
    answer_put_text(out, bytes_str(sender->has_caught_up ? "streaming" : "catchup"));
    answer_put_number(out, (int64_t)sender->sent_lsn);
    for (size_t i = 0; i < REPLY_STAGES; i++)
        answer_put_number_if(out, sender->stages[i].lsn != 0, (int64_t)sender->stages[i].lsn);
    for (size_t i = 0; i < REPLY_STAGES; i++)
        answer_put_number_if(out, sender->stages[i].lsn != 0 && sender->stages[i].behind_since_us != 0,
                             MAX(sql_txn_clock_us(session->txn) - sender->stages[i].behind_since_us, 0));
    answer_put_number_if(out, sender->replied_us != 0, sender->replied_us);
    answer_put_text(out, bytes_str(sql_txn_database(session->txn)));
}

/* As in PostgreSQL, a user without the right to monitor sees only that there is a sender. */
static bool may_see_progress(struct sql_txn *txn, const char *database)
{
    struct sql_error ignored;
    return privileges_check_cluster(txn, MAY_MONITOR, &ignored) ||
           privileges_check(txn, (struct access_object){ON_DATABASE, database}, MAY_ADMINISTER, &ignored);
}

bool replication_lag_senders(struct call *call, const struct value *arguments, struct set_state *state,
                             struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct arena *arena = call->context->arena;
    if (!gate_has_feature(data_gate(data_of(txn->data)), FEATURE_ADVICE)) return end_of_set(state);
    if (state->data == NULL && !answers_ask_and_keep(call, state, ASK_SENDERS)) return false;
    if (!answers_take_row(call, state, row)) return end_of_set(state);
    bool is_shown = may_see_progress(txn, arena_string(arena, value_view(row[COLUMN_DATABASE])));
    for (size_t i = COLUMN_STATE; i < COLUMN_DATABASE; i++) {
        if (!is_shown || row[i].null) row[i] = value_null();
        else if (sender_columns[i].type == TYPE_PG_LSN) row[i] = lsn_value(arena, (uint64_t)row[i].i);
        else if (sender_columns[i].type == TYPE_INTERVAL)
            row[i] = interval_value(arena, (struct interval){.time_us = row[i].i});
    }
    return true;
}
