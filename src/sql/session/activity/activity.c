/* activity.c - what sessions are doing, on all nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/activity.h"

#include <stdio.h>
#include <stdlib.h>

#include "data/account.h"
#include "data/disk_use.h"
#include "data/txn/waits.h"
#include "scalar/func/support.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/locks/recall.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/distribute/survey.h"
#include "sql/parse/tokens.h"
#include "sql/session/activity/answers.h"
#include "sql/session/activity/cancel_request.h"
#include "sql/session/activity/oversight.h"
#include "sql/session/activity/replication_lag.h"
#include "sql/session/activity/share_view.h"
#include "sql/session/activity/usage_views.h"
#include "sql/session/advice/load.h"
#include "sql/session/background/idle_segments.h"
#include "sql/session/commands/database_clients.h"
#include "sql/session/commands/stored_settings.h"
#include "sql/session/locks/blocking.h"
#include "sql/session/roles/connection_limits.h"
#include "sql/session/session_internal.h"
#include "sql/session/snapshots.h"
#include "sql/system/cairn/cluster_holds.h"

enum { SESSION_PID = 2, SESSION_USER, SESSION_FIRST_PRIVATE = 5, SESSION_QUERY = 14, SESSION_STATE_CHANGE = 16 };
const struct function_column activity_session_columns[] = {{"datid", TYPE_OID},
                                                           {"datname", TYPE_NAME},
                                                           {"pid", TYPE_INT4},
                                                           {"usename", TYPE_NAME},
                                                           {"application_name", TYPE_TEXT},
                                                           {"backend_start", TYPE_TIMESTAMPTZ},
                                                           {"xact_start", TYPE_TIMESTAMPTZ},
                                                           {"query_start", TYPE_TIMESTAMPTZ},
                                                           {"state", TYPE_TEXT},
                                                           {"client_host", TYPE_TEXT},
                                                           {"client_port", TYPE_INT4},
                                                           {"wait_event_type", TYPE_TEXT},
                                                           {"wait_event", TYPE_TEXT},
                                                           {"query_id", TYPE_INT8},
                                                           {"query", TYPE_TEXT},
                                                           {"backend_type", TYPE_TEXT},
                                                           {"state_change", TYPE_TIMESTAMPTZ},
                                                           {"backend_xid", TYPE_XID},
                                                           {0}};

static void put_client(const char *host, struct buf *out)
{
    const char *colon = strrchr(host, ':');
    size_t brackets = *host == '[';
    if (colon == NULL) {
        answer_put_null(out);
        answer_put_null(out);
        return;
    }
    answer_put_text(out, bytes_of(host + brackets, (size_t)(colon - host) - 2 * brackets));
    answer_put_number(out, strtol(colon + 1, NULL, 10));
}

static void put_wait(const struct sql_session *session, struct buf *out)
{
    const char *lock = session->active ? blocking_wait_event(session) : NULL;
    answer_put_text_or_null(out, !session->active ? "Client" : lock != NULL ? "Lock" : NULL);
    answer_put_text_or_null(out, !session->active ? "ClientRead" : lock);
}

static void put_session(const struct sql_session *session, struct buf *out)
{
    static const char *const states[] = {
        [BLOCK_NONE] = "idle", [BLOCK_OPEN] = "idle in transaction", [BLOCK_FAILED] = "idle in transaction (aborted)"};
    const struct sql_txn *txn = session->txn;
    answer_put_number(out, txn->database->oid);
    answer_put_text(out, bytes_str(sql_txn_database(txn)));
    answer_put_number(out, session->key.process_id);
    answer_put_text(out, bytes_str(sql_txn_user(txn)));
    answer_put_text(
        out, utf8_clip(bytes_str(sql_settings_get(&session->settings, "application_name", NULL)), NAME_BYTES_MAX));
    answer_put_number(out, session->started_us);
    if (session->active || session->transaction.block != BLOCK_NONE)
        answer_put_number(out, txn->context.transaction_time_us);
    else answer_put_null(out);
    answer_put_number(out, txn->context.statement_time_us);
    answer_put_text(out, bytes_str(session->active ? "active" : states[session->transaction.block]));
    put_client(session->client, out);
    put_wait(session, out);
    if (session->last_query_id != 0) answer_put_number(out, (int64_t)session->last_query_id);
    else answer_put_null(out);
    answer_put_foreign_text(out, session->last_query,
                            sizeof session->last_query); /* it may have been refused as not UTF-8 */
    answer_put_text(out, BYTES_LIT("client backend"));
}

static void put_whole_session(const struct sql_session *session, struct buf *out)
{
    put_session(session, out);
    answer_put_number(out, session->state_changed_us);
    answer_put_number_if(out, session->txn->ids.own != 0, (uint32_t)session->txn->ids.own);
}

/* ---- the clients of other protocols ---- */

struct backend_rows {
    struct data *data;
    struct buf *out;
    bool whole;
};

static void put_backend_time(const struct backend_rows *rows, uint64_t ns)
{
    answer_put_number_if(rows->out, ns != 0, backends_unix_us(rows->data, ns) - SQL_EPOCH_UNIX_US);
}

static void put_backend_wait(const struct backend_view *view, struct buf *out)
{
    static const char *const waits[][2] = {
        {"Client", "ClientRead"}, {"Lock", "transactionid"}, {"IPC", "MessageQueueReceive"}, {NULL, NULL}};
    size_t wait = view->state != BACKEND_ACTIVE ? 0 : view->waits_for_lock ? 1 : view->waits_for_data ? 2 : 3;
    answer_put_text_or_null(out, waits[wait][0]);
    answer_put_text_or_null(out, waits[wait][1]);
}

/* It has no database and is no "client backend", so programs that count or end a database's sessions pass it by. */
static void put_backend(void *ctx, const struct backend_view *view)
{
    static const char *const states[] = {
        [BACKEND_IDLE] = "idle", [BACKEND_IDLE_IN_TRANSACTION] = "idle in transaction", [BACKEND_ACTIVE] = "active"};
    const struct backend_rows *rows = ctx;
    struct buf *out = rows->out;
    char type[32];
    if (out->n >= ANSWER_BYTES_MAX) return;
    answer_put_null(out);
    answer_put_null(out);
    answer_put_number(out, view->process_id);
    answer_put_text_or_null(out, view->user);
    answer_put_foreign_text(out, view->application, NAME_BYTES_MAX);
    put_backend_time(rows, view->began_ns);
    put_backend_time(rows, view->is_transaction          ? view->began_ns
                           : view->state != BACKEND_IDLE ? view->request_began_ns
                                                         : 0);
    put_backend_time(rows, view->request_began_ns);
    answer_put_text(out, bytes_str(states[view->state]));
    put_client(view->peer, out);
    put_backend_wait(view, out);
    answer_put_null(out);
    answer_put_foreign_text(out, view->request, FOREIGN_TEXT_BYTES_MAX);
    snprintf(type, sizeof type, "%s%s", protocol_name(view->protocol), view->is_transaction ? " transaction" : "");
    answer_put_text(out, bytes_str(type));
    if (!rows->whole) return;
    put_backend_time(rows, view->state == BACKEND_ACTIVE ? view->request_began_ns : 0);
    answer_put_null(out);
}

/* ---- locks ---- */

const struct function_column activity_lock_columns[] = {
    {"database", TYPE_OID},  {"classid", TYPE_OID},       {"objid", TYPE_OID},
    {"objsubid", TYPE_INT2}, {"pid", TYPE_INT4},          {"mode", TYPE_TEXT},
    {"granted", TYPE_BOOL},  {"transactionid", TYPE_XID}, {0}};

/* Such a row has the table as its objid, and no objsubid. */
static void put_table_lock(const struct sql_session *session, struct shown_lock lock, bool is_granted, struct buf *out)
{
    answer_put_number(out, session->txn->database->oid);
    answer_put_null(out);
    answer_put_number(out, lock.oid);
    answer_put_null(out);
    answer_put_number(out, session->key.process_id);
    answer_put_text(out, bytes_str(relation_lock_name(lock.mode)));
    answer_put_number(out, is_granted);
    answer_put_null(out);
}

static void put_table_locks(const struct sql_session *session, struct buf *out)
{
    struct shown_lock lock;
    for (size_t i = 0; relation_lock_at(session->txn, i, &lock); i++) put_table_lock(session, lock, true, out);
    if (relation_lock_wanted(session->txn, &lock) && data_waits_of(session->txn->data).queued)
        put_table_lock(session, lock, false, out);
}

static void put_locks(const struct sql_session *session, struct buf *out)
{
    put_table_locks(session, out);
    struct advisory_request lock;
    for (size_t i = 0; advisory_at(session, i, &lock); i++) {
        answer_put_number(out, session->txn->database->oid);
        answer_put_number(out, (int64_t)((uint64_t)lock.number >> 32));
        answer_put_number(out, (uint32_t)lock.number);
        answer_put_number(out, 1 + lock.pair);
        answer_put_number(out, session->key.process_id);
        answer_put_text(out, bytes_str(lock.shared ? "ShareLock" : "ExclusiveLock"));
        answer_put_number(out, !lock.wait);
        answer_put_null(out);
    }
}

/* As in PostgreSQL, a transaction holds a lock on its own id, and whoever waits for one of its rows asks for that lock. */
static void put_transaction_lock(void *ctx, uint32_t database, uint32_t process_id, uint64_t transaction, bool granted)
{
    struct buf *out = ctx;
    answer_put_number(out, database);
    for (int i = 0; i < 3; i++) answer_put_null(out);
    answer_put_number(out, process_id);
    answer_put_text(out, bytes_str(granted ? "ExclusiveLock" : "ShareLock"));
    answer_put_number(out, granted);
    answer_put_number(out, (uint32_t)transaction);
}

static bool keep_locks(struct call *call, struct set_state *state)
{
    struct sql_txn *txn = call->context->txn;
    struct buf rows = {0};
    bool ok = answers_ask(txn, ASK_LOCKS, 0, &rows, call->context->error) &&
              blocking_each_transaction_lock(session_of_txn(txn), put_transaction_lock, &rows, call->context->error);
    return answers_keep(call, state, &rows) && ok;
}

/* ---- questions of other shards ---- */

void activity_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct reader in = reader_of(question);
    enum question kind = reader_u8(&in);
    uint64_t id = reader_u32(&in);
    void *session;
    if (kind == ASK_TO_CANCEL || kind == ASK_TO_TERMINATE) {
        answer_put_number(answer, map_get(&engine->registry->sessions, id) != NULL
                                      ? SIGNAL_DELIVERED
                                      : backends_signal(engine->options.data, (uint32_t)id, kind == ASK_TO_TERMINATE));
        sql_engine_signal(engine,
                          &(struct sql_signal){(uint32_t)id, .trusted = true, .terminate = kind == ASK_TO_TERMINATE});
        return;
    }
    if (kind == ASK_ALL_PROJECTS) oversight_respond(engine, question, answer);
    if (kind == ASK_TO_CANCEL_BY_KEY) cancel_request_respond(engine, question);
    if (kind == ASK_TO_LEAVE_NAME) database_clients_respond(engine, question);
    if (kind == ASK_TO_RELOAD) stored_settings_respond(engine, question);
    if (kind == ASK_TO_RECALL) recall_respond(engine, bytes_of(question.p + 1, question.n - 1), answer);
    if (kind == ASK_EXPORTER) snapshots_respond(engine, question, answer);
    if (kind == ASK_USAGE) usage_respond(engine, question, answer);
    if (kind == ASK_IDLE) idle_segments_respond(engine, question, answer);
    if (kind == ASK_DISK_USE) disk_use_respond(engine->options.data, id != 0, answer);
    if (kind == ASK_TO_COMPACT) {
        const struct account_host *host = accounts_host(engine->options.data);
        host->compact(host->ctx, question, answer);
    }
    if ((int)kind == ASK_FOR_SNAPSHOTS) cluster_holds_respond(engine->options.data, answer);
    if (kind == ASK_LOAD) load_respond(engine, answer);
    if (kind == ASK_SHARES) share_view_put(engine, answer);
    statement_stats_respond(engine, question, answer);
    void (*put)(const struct sql_session *, struct buf *) = kind == ASK_SESSIONS       ? put_session
                                                            : kind == ASK_LOCKS        ? put_locks
                                                            : kind == ASK_TRANSACTIONS ? blocking_put_transactions
                                                            : kind == ASK_SENDERS      ? replication_lag_put_sender
                                                            : kind == ASK_CLIENTS      ? connection_limits_put_client
                                                                                       : NULL;
    bool whole = kind == ASK_SESSIONS && id == WITH_STATE_CHANGE;
    if (whole) put = put_whole_session;
    for (size_t at = 0;
         put != NULL && answer->n < ANSWER_BYTES_MAX && map_each(&engine->registry->sessions, &at, &id, &session);)
        if (((struct sql_session *)session)->txn->database != NULL) put(session, answer);
    struct data *data = engine->options.data;
    if (kind == ASK_SESSIONS) backends_each(data, put_backend, &(struct backend_rows){data, answer, whole});
    if (kind == ASK_TRANSACTIONS) backends_each_session(data, blocking_put_foreign_transaction, answer);
}

enum signal_outcome activity_read_outcome(struct bytes answers)
{
    enum signal_outcome outcome = SIGNAL_NOT_FOUND;
    for (struct reader in = reader_of(answers); reader_left(&in) != 0 && !in.failed;) {
        enum signal_outcome of_shard = (enum signal_outcome)answer_get(&in).i;
        outcome = MAX(outcome, of_shard);
    }
    return outcome;
}

bool activity_signal(struct sql_session *session, const struct sql_signal *signal, enum signal_outcome *out,
                     struct sql_error *err)
{
    struct buf answer = {0};
    size_t missed;
    bool ok = answers_gather(session->txn, signal->terminate ? ASK_TO_TERMINATE : ASK_TO_CANCEL, signal->process_id,
                             &answer, &missed, err);
    *out = activity_read_outcome(buf_view(&answer));
    buf_deinit(&answer);
    if (ok && *out == SIGNAL_NOT_FOUND)
        ok = oversight_signal(session->txn, signal->process_id, signal->terminate, out, err);
    if (ok && *out == SIGNAL_NOT_FOUND) {
        survey_warn(session->txn, missed);
        sql_txn_notice(session->txn, "WARNING", "01000", "PID %d is not a PostgreSQL backend process%s",
                       (int)signal->process_id, missed != 0 ? " on the nodes that answered" : "");
    }
    return ok;
}

bool activity_lists_session(struct bytes answers, uint32_t process_id)
{
    size_t count = 0;
    for (struct reader in = reader_of(answers); reader_left(&in) != 0 && !in.failed; count++) {
        struct value value = answer_get(&in);
        if (count % SESSION_STATE_CHANGE == SESSION_PID && value.i == process_id) return true;
    }
    return false;
}

bool activity_has_session(struct sql_txn *txn, uint32_t process_id, bool *out, struct sql_error *err)
{
    struct buf rows = {0};
    bool ok = answers_ask(txn, ASK_SESSIONS, 0, &rows, err);
    *out = activity_lists_session(buf_view(&rows), process_id);
    buf_deinit(&rows);
    return ok && (*out || oversight_has_session(txn, process_id, out, err));
}

/* ---- the functions: the first call makes all rows ---- */

static bool keep_sessions(struct call *call, struct set_state *state)
{
    struct buf rows = {0};
    bool ok = answers_ask(call->context->txn, ASK_SESSIONS, WITH_STATE_CHANGE, &rows, call->context->error);
    return answers_keep(call, state, &rows) && ok;
}

/* Another user's statement can hold values, so it is for administrators alone. A monitor sees the rest of the session. */
bool activity_sessions(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    if (state->data == NULL && !keep_sessions(call, state)) return false;
    while (answers_take_row(call, state, row)) {
        if (!arguments[0].null && arguments[0].i != row[SESSION_PID].i) continue;
        if ((!row[SESSION_USER].null && bytes_equal(value_view(row[SESSION_USER]), bytes_str(sql_txn_user(txn)))) ||
            privileges_check_cluster(txn, MAY_ADMINISTER, &ignored))
            return true;
        row[SESSION_QUERY] = value_string("<insufficient privilege>");
        if (privileges_check_cluster(txn, MAY_MONITOR, &ignored)) return true;
        if (row[1].null || !bytes_equal(value_view(row[1]), bytes_str(sql_txn_database(txn)))) continue;
        row[SESSION_USER] = value_null(); /* such a user may not list users */
        for (size_t i = SESSION_FIRST_PRIVATE; i < SESSION_QUERY; i++) row[i] = value_null();
        row[SESSION_STATE_CHANGE] = value_null();
        return true;
    }
    return end_of_set(state);
}

bool activity_locks(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    if (state->data == NULL && !keep_locks(call, state)) return false;
    while (answers_take_row(call, state, row))
        if (row[0].i == txn->database->oid || privileges_check_cluster(txn, MAY_ADMINISTER, &ignored)) return true;
    return end_of_set(state);
}

const struct function_column activity_prepared_columns[] = {{"name", TYPE_TEXT},
                                                            {"statement", TYPE_TEXT},
                                                            {"parameter_types", TYPE_TEXT},
                                                            {"prepare_time", TYPE_TIMESTAMPTZ},
                                                            {"from_sql", TYPE_BOOL},
                                                            {"generic_plans", TYPE_INT8},
                                                            {"custom_plans", TYPE_INT8},
                                                            {0}};

static void put_source(struct buf *rows, const struct source *source)
{
    struct buf masked = {0};
    struct bytes text = utf8_clip(source->text, rows->n < ANSWER_BYTES_MAX ? ANSWER_BYTES_MAX : 0);
    if (source->has_secret) sql_normalize(text, text.n, &masked);
    answer_put_text(rows, source->has_secret ? buf_view(&masked) : text);
    buf_deinit(&masked);
}

bool activity_prepared(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_session *session = session_of_txn(call->context->txn);
    struct buf rows = {0};
    uint64_t hash;
    void *found;
    for (size_t at = 0; state->data == NULL && map_each(&session->prepared, &at, &hash, &found);) {
        const struct prepared *prepared = found;
        if (prepared->name[0] == 0) continue;
        answer_put_text(&rows, bytes_str(prepared->name));
        put_source(&rows, prepared->statement->source);
        struct buf types = {0};
        for (size_t i = 0; i < prepared->parameter_count && rows.n < ANSWER_BYTES_MAX; i++)
            buf_printf(&types, "%s%u", i > 0 ? "," : "", prepared->parameter_types[i]);
        answer_put_text(&rows, buf_view(&types));
        buf_deinit(&types);
        const struct plan *plan = prepared->statement->plan;
        bool is_custom = plan != NULL && query_wants_values(plan->query);
        answer_put_number(&rows, prepared->prepared_us);
        answer_put_number(&rows, prepared->from_sql);
        answer_put_number(&rows, is_custom ? 0 : (int64_t)prepared->uses);
        answer_put_number(&rows, is_custom ? (int64_t)prepared->uses : 0);
    }
    return (state->data != NULL || answers_keep(call, state, &rows)) &&
           (answers_take_row(call, state, row) || end_of_set(state));
}

const struct function_column activity_cursor_columns[] = {{"name", TYPE_TEXT},
                                                          {"statement", TYPE_TEXT},
                                                          {"is_holdable", TYPE_BOOL},
                                                          {"is_binary", TYPE_BOOL},
                                                          {"is_scrollable", TYPE_BOOL},
                                                          {"creation_time", TYPE_TIMESTAMPTZ},
                                                          {0}};

bool activity_cursors(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct list *portals = &session_of_txn(call->context->txn)->portals;
    struct buf rows = {0};
    for (struct link *link = list_first(portals); state->data == NULL && link != NULL;
         link = list_next(portals, link)) {
        const struct portal *portal = CONTAINER_OF(link, struct portal, link);
        if (portal->name[0] == 0) continue;
        answer_put_text(&rows, bytes_str(portal->name));
        put_source(&rows, portal->statement->source);
        answer_put_number(&rows, portal->hold);
        answer_put_number(&rows, portal->binary);
        answer_put_number(&rows, portal->scroll);
        answer_put_number(&rows, portal->created_us);
    }
    return (state->data != NULL || answers_keep(call, state, &rows)) &&
           (answers_take_row(call, state, row) || end_of_set(state));
}
