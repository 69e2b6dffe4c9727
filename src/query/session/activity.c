/* activity.c - what sessions are doing, on all nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A question is its kind u8 | a process id u32. An answer is rows, and a value of a row is a tag u8: 0 for NULL, 1 before
 * a u64, 2 before a text lp. */
#include "query/session/activity.h"

#include "query/func/support.h"
#include "query/session/session_internal.h"

enum question { ASK_SESSIONS, ASK_LOCKS, ASK_TO_CANCEL, ASK_TO_TERMINATE };
enum { TAG_NULL, TAG_NUMBER, TAG_TEXT };
enum { ANSWER_BYTES_MAX = 8 << 20 }; /* of one shard; further sessions are left out */

static void put_number(struct buf *out, int64_t number)
{
    buf_put_u8(out, TAG_NUMBER);
    buf_put_u64(out, (uint64_t)number);
}

static void put_text(struct buf *out, struct bytes text)
{
    buf_put_u8(out, TAG_TEXT);
    buf_put_lp(out, text);
}

enum { SESSION_PID = 2, SESSION_USER, SESSION_FIRST_PRIVATE = 5, SESSION_QUERY = 9 };
const struct function_column activity_session_columns[] = {{"datid", TYPE_OID},
                                                           {"datname", TYPE_NAME},
                                                           {"pid", TYPE_INT4},
                                                           {"usename", TYPE_NAME},
                                                           {"application_name", TYPE_TEXT},
                                                           {"backend_start", TYPE_TIMESTAMPTZ},
                                                           {"xact_start", TYPE_TIMESTAMPTZ},
                                                           {"query_start", TYPE_TIMESTAMPTZ},
                                                           {"state", TYPE_TEXT},
                                                           {"query", TYPE_TEXT},
                                                           {0}};

static void put_session(const struct sql_session *session, struct buf *out)
{
    static const char *const states[] = {
        [BLOCK_NONE] = "idle", [BLOCK_OPEN] = "idle in transaction", [BLOCK_FAILED] = "idle in transaction (aborted)"};
    const struct sql_txn *txn = session->txn;
    put_number(out, txn->database->oid);
    put_text(out, bytes_str(sql_txn_database(txn)));
    put_number(out, session->key.process_id);
    put_text(out, bytes_str(sql_txn_user(txn)));
    put_text(out, utf8_clip(bytes_str(sql_settings_get(&session->settings, "application_name", NULL)), NAME_BYTES_MAX));
    put_number(out, session->started_us);
    if (session->active || session->transaction.block != BLOCK_NONE) put_number(out, txn->context.transaction_time_us);
    else buf_put_u8(out, TAG_NULL);
    put_number(out, txn->context.statement_time_us);
    put_text(out, bytes_str(session->active ? "active" : states[session->transaction.block]));
    put_text(out, bytes_str(session->last_query));
}

const struct function_column activity_lock_columns[] = {
    {"database", TYPE_OID}, {"classid", TYPE_OID}, {"objid", TYPE_OID},    {"objsubid", TYPE_INT2},
    {"pid", TYPE_INT4},     {"mode", TYPE_TEXT},   {"granted", TYPE_BOOL}, {0}};

static void put_locks(const struct sql_session *session, struct buf *out)
{
    struct advisory_request lock;
    for (size_t i = 0; advisory_at(session, i, &lock); i++) {
        put_number(out, session->txn->database->oid);
        put_number(out, (int64_t)((uint64_t)lock.number >> 32));
        put_number(out, (uint32_t)lock.number);
        put_number(out, 1 + lock.pair);
        put_number(out, session->key.process_id);
        put_text(out, bytes_str(lock.shared ? "ShareLock" : "ExclusiveLock"));
        put_number(out, !lock.wait);
    }
}

void activity_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct reader in = reader_of(question);
    enum question kind = reader_u8(&in);
    uint64_t id = reader_u32(&in);
    void *session;
    if (kind == ASK_TO_CANCEL || kind == ASK_TO_TERMINATE) {
        if (map_get(&engine->registry->sessions, id) != NULL) put_number(answer, true);
        sql_engine_signal(engine,
                          &(struct sql_signal){(uint32_t)id, .trusted = true, .terminate = kind == ASK_TO_TERMINATE});
        return;
    }
    for (size_t at = 0; answer->n < ANSWER_BYTES_MAX && map_each(&engine->registry->sessions, &at, &id, &session);)
        if (((struct sql_session *)session)->txn->database != NULL)
            (kind == ASK_LOCKS ? put_locks : put_session)(session, answer);
}

static bool ask(struct sql_txn *txn, enum question kind, uint32_t process_id, struct buf *out, struct sql_error *err)
{
    uint8_t question[5] = {(uint8_t)kind};
    put_u32(question + 1, process_id);
    return survey_ask(txn, bytes_of(question, sizeof question), out, err);
}

bool activity_signal(struct sql_session *session, const struct sql_signal *signal, bool *out_found,
                     struct sql_error *err)
{
    struct buf answer = {0};
    bool ok = ask(session->txn, signal->terminate ? ASK_TO_TERMINATE : ASK_TO_CANCEL, signal->process_id, &answer, err);
    *out_found = answer.n > 0;
    buf_deinit(&answer);
    return ok;
}

/* ---- the functions: the first call makes all rows ---- */

static bool keep_rows(struct call *call, struct set_state *state, struct buf *rows)
{
    bool fits = arena_check(call->state_arena, rows->n, call->context->error);
    struct reader *in = state->data = ARENA_NEW(call->state_arena, struct reader);
    if (fits && rows->n > 0) *in = reader_of(bytes_of(arena_copy(call->state_arena, rows->p, rows->n), rows->n));
    buf_deinit(rows);
    return fits;
}

static bool keep_answers(struct call *call, struct set_state *state, enum question kind)
{
    struct buf rows = {0};
    bool ok = ask(call->context->txn, kind, 0, &rows, call->context->error);
    return keep_rows(call, state, &rows) && ok;
}

static bool take_row(struct call *call, struct set_state *state, struct value *row)
{
    struct reader *in = state->data;
    if (reader_left(in) == 0) return false;
    for (size_t i = 0; call->function->columns[i].name != NULL; i++) {
        uint8_t tag = reader_u8(in);
        row[i] = tag == TAG_NUMBER ? value_int((int64_t)reader_u64(in))
                 : tag == TAG_TEXT ? value_bytes(reader_lp(in))
                                   : value_null();
    }
    return !in->failed;
}

/* As in PostgreSQL, what another user's session does is for administrators alone. */
bool activity_sessions(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    if (state->data == NULL && !keep_answers(call, state, ASK_SESSIONS)) return false;
    while (take_row(call, state, row)) {
        if (!arguments[0].null && arguments[0].i != row[SESSION_PID].i) continue;
        if (bytes_equal(value_view(row[SESSION_USER]), bytes_str(sql_txn_user(txn))) ||
            privileges_check_cluster(txn, MAY_ADMINISTER, &ignored))
            return true;
        if (!bytes_equal(value_view(row[1]), bytes_str(sql_txn_database(txn)))) continue;
        row[SESSION_USER] = value_null(); /* such a user may not list users */
        for (size_t i = SESSION_FIRST_PRIVATE; i < SESSION_QUERY; i++) row[i] = value_null();
        row[SESSION_QUERY] = value_string("<insufficient privilege>");
        return true;
    }
    return end_of_set(state);
}

bool activity_locks(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    if (state->data == NULL && !keep_answers(call, state, ASK_LOCKS)) return false;
    while (take_row(call, state, row))
        if (row[0].i == txn->database->oid || privileges_check_cluster(txn, MAY_ADMINISTER, &ignored)) return true;
    return end_of_set(state);
}

const struct function_column activity_prepared_columns[] = {{"name", TYPE_TEXT}, {"statement", TYPE_TEXT}, {0}};

bool activity_prepared(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_session *session = session_of_txn(call->context->txn);
    struct buf rows = {0};
    uint64_t hash;
    void *found;
    for (size_t at = 0; state->data == NULL && map_each(&session->prepared, &at, &hash, &found);) {
        const struct prepared *prepared = found;
        if (prepared->name[0] == 0) continue;
        put_text(&rows, bytes_str(prepared->name));
        put_text(&rows, utf8_clip(prepared->statement->source->text, rows.n < ANSWER_BYTES_MAX ? ANSWER_BYTES_MAX : 0));
    }
    return (state->data != NULL || keep_rows(call, state, &rows)) && (take_row(call, state, row) || end_of_set(state));
}

const struct function_column activity_cursor_columns[] = {{"name", TYPE_TEXT},          {"statement", TYPE_TEXT},
                                                          {"is_holdable", TYPE_BOOL},   {"is_binary", TYPE_BOOL},
                                                          {"is_scrollable", TYPE_BOOL}, {0}};

bool activity_cursors(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct list *portals = &session_of_txn(call->context->txn)->portals;
    struct buf rows = {0};
    for (struct link *link = list_first(portals); state->data == NULL && link != NULL;
         link = list_next(portals, link)) {
        const struct portal *portal = CONTAINER_OF(link, struct portal, link);
        if (portal->name[0] == 0) continue;
        put_text(&rows, bytes_str(portal->name));
        put_text(&rows, utf8_clip(portal->statement->source->text, rows.n < ANSWER_BYTES_MAX ? ANSWER_BYTES_MAX : 0));
        put_number(&rows, portal->hold);
        put_number(&rows, portal->binary);
        put_number(&rows, portal->scroll);
    }
    return (state->data != NULL || keep_rows(call, state, &rows)) && (take_row(call, state, row) || end_of_set(state));
}
