/* recorded_waits.c - see recorded_waits.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/recorded_waits.h"

#include "base/buf_array.h"
#include "base/hash.h"
#include "data/access/key_privacy.h"
#include "data/backends.h"
#include "data/txn/table_locks.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "scalar/value/datetime.h"
#include "sql/session/locks/blocking.h"
#include "sql/session/session_internal.h"
#include "sql/system/cairn/key_owners.h"

#define HOLDER_AGE_US 200000 /* nobody can have been queued behind a younger transaction */
#define LOOKUP_NS     (2 * NS_PER_S)
enum { CHAIN_MAX = 64, ADVISORY_LOCKS_MAX = 16 };

struct sampling {
    struct record_row blank;
    struct record_table *out, *queued;
    struct map foreign; /* the data sessions of other protocols' requests that have asked for locks, by process id */
    uint64_t now_ns;
};

static void put_text(struct sampling *s, const struct record_row *row, const char *text)
{
    struct record_row note = s->blank;
    note.part = RECORD_TEXT;
    note.query_id = row->query_id;
    note.text = bytes_str(text);
    if (row->query_id != 0 && note.text.n != 0) record_table_add(s->out, &note);
}

/* Returns whether the session has asked for any lock. */
static bool put_holder(struct sampling *s, struct record_row row, const struct data_session *data)
{
    row.part = RECORD_HOLDER;
    row.transaction = data != NULL ? data_waits_of(data).transaction : 0;
    if (row.transaction != 0) record_table_count(s->out, row, 1);
    return row.transaction != 0;
}

/* Sessions that only run are added up, so their rows name no process. */
static void put_wait(struct sampling *s, struct record_row row, const char *wait, const struct data_session *queued)
{
    row.part = RECORD_WAIT;
    row.name = bytes_str(wait);
    if (queued != NULL) row.transaction = data_waits_of(queued).transaction;
    else if (strcmp(wait, RECORD_IDLE) != 0) row.process_id = 0;
    record_table_count(queued != NULL ? s->queued : s->out, row, 1);
}

static void put_active(struct sampling *s, struct record_row row, const struct sql_session *session)
{
    const struct sql_txn *txn = session->txn;
    const char *lock = blocking_wait_event(session);
    const struct data_session *data = txn->waiting != NULL ? txn->waiting : txn->data;
    if (lock == NULL) put_wait(s, row, txn_is_committing(txn->data) ? "commit" : RECORD_RUNNING, NULL);
    else
        put_wait(s, row,
                 strcmp(lock, "relation") == 0   ? "table lock"
                 : strcmp(lock, "advisory") == 0 ? "advisory lock"
                                                 : "row lock",
                 data_waits_of(data).queued ? data : txn->side);
}

static void sample_session(struct sampling *s, const struct sql_session *session, int64_t now_us)
{
    const struct sql_txn *txn = session->txn;
    bool is_open = session->active || session->transaction.block != BLOCK_NONE;
    if (txn->database == NULL || (!is_open && session->advisory_locks.n == 0)) return;
    const struct counted_kind *kind = map_get(&statement_stats_kinds(session->engine)->by_key, session->last_stats_key);
    struct record_row row = s->blank;
    row.protocol = PROTOCOL_POSTGRESQL;
    row.database_oid = txn->database->oid;
    row.database = bytes_str(sql_txn_database(txn));
    row.user = bytes_str(sql_txn_user(txn));
    row.query_id = kind != NULL ? kind->query_id : 0;
    row.process_id = session->key.process_id;
    row.name = bytes_str(session->active ? RECORD_RUNNING : is_open ? RECORD_IDLE : "idle");
    bool holds = is_open && now_us - txn->context.transaction_time_us >= HOLDER_AGE_US && put_holder(s, row, txn->data);
    struct advisory_request lock;
    for (size_t i = 0; i < ADVISORY_LOCKS_MAX && advisory_at(session, i, &lock); i++)
        put_holder(s, row, advisory_holder(session, i));
    if (session->active) put_active(s, row, session);
    else if (holds) put_wait(s, row, RECORD_IDLE, NULL);
    if (kind != NULL) put_text(s, &row, kind->text);
}

static void note_foreign_session(void *ctx, uint32_t process_id, const struct data_session *data)
{
    struct sampling *s = ctx;
    struct data_waits waits = data_waits_of(data);
    if (waits.queued || (waits.transaction != 0 && map_get(&s->foreign, process_id) == NULL))
        map_set(&s->foreign, process_id, (void *)(uintptr_t)data);
}

static void sample_backend(void *ctx, const struct backend_view *view)
{
    struct sampling *s = ctx;
    if (view->state == BACKEND_IDLE || view->waits_for_data || view->protocol == PROTOCOL_HTTP) return;
    const struct data_session *data = map_get(&s->foreign, view->process_id);
    uint64_t began_ns = view->is_transaction ? view->began_ns : view->request_began_ns;
    struct record_row row = s->blank;
    row.protocol = view->protocol;
    row.user = bytes_str(view->user != NULL ? view->user : "");
    row.query_id = view->request[0] != 0 ? backends_query_id(view->protocol, bytes_str(view->request)) : 0;
    row.process_id = view->process_id;
    row.name = bytes_str(view->state == BACKEND_ACTIVE ? RECORD_RUNNING : RECORD_IDLE);
    bool holds = began_ns + HOLDER_AGE_US * NS_PER_US <= s->now_ns && put_holder(s, row, data);
    if (view->waits_for_lock && data != NULL) put_wait(s, row, "row lock", data);
    else if (view->state == BACKEND_ACTIVE) put_wait(s, row, RECORD_RUNNING, NULL);
    else if (holds) put_wait(s, row, RECORD_IDLE, NULL);
    put_text(s, &row, view->request);
}

void recorded_waits_sample(struct sql_engine *engine, uint64_t now_ms, struct record_table *out,
                           struct record_table *out_queued)
{
    struct data *data = engine->options.data;
    struct sampling s = {{.project = data_project(data), .first_ms = now_ms, .last_ms = now_ms},
                         out,
                         out_queued,
                         .now_ns = env_now_ns(engine->env)};
    uint64_t id;
    void *session;
    for (size_t at = 0; map_each(&engine->registry->sessions, &at, &id, &session);)
        sample_session(&s, session, (int64_t)now_ms * 1000 - SQL_EPOCH_UNIX_US);
    backends_each_session(data, note_foreign_session, &s);
    backends_each(data, sample_backend, &s);
    map_deinit(&s.foreign);
}

/* ---- blockers ---- */

/* In a deadlock the chain has no head, and any of its members will do. */
static uint64_t head_of_chain(const struct map *wanted, const struct data_lock_info *lock)
{
    for (int step = 0; step < CHAIN_MAX; step++) {
        const struct data_lock_info *next = map_get(wanted, lock->blocked_by);
        if (next == NULL || next->blocked_by == 0) break;
        lock = next;
    }
    return lock->blocked_by;
}

void recorded_waits_find_blockers(struct data *data, uint32_t project, const struct record_table *queued,
                                  struct record_table *out)
{
    struct kept_locks locks = {0};
    struct map wanted = {0}; /* the lock that each transaction waits for */
    struct error ignored;
    struct data_session *session = data != NULL ? data_session_open(data, PRINCIPAL_NODE) : NULL;
    if (session != NULL) {
        data_set_deadline(session, LOOKUP_NS);
        (void)blocking_read_locks(session, &locks, &ignored);
    }
    for (size_t i = 0; i < BUF_COUNT(locks.list, struct data_lock_info); i++) {
        struct data_lock_info *lock = &BUF_ITEMS(locks.list, struct data_lock_info)[i];
        if (!lock->granted && lock->transaction != 0) map_set(&wanted, lock->transaction, lock);
    }
    for (size_t i = 0; i < record_table_size(queued); i++) {
        struct record_row row = *record_table_at(queued, i);
        if (row.project != project) continue;
        const struct data_lock_info *lock = map_get(&wanted, row.transaction);
        row.transaction = 0;
        if (lock != NULL) row.blocker = head_of_chain(&wanted, lock);
        const struct catalog_table *table = lock != NULL ? gate_table(data_gate(data), lock->table) : NULL;
        if (table != NULL) {
            row.object = bytes_str(table->is.name);
            row.key_hash = access_disguise_hash(data_access(data), hash64(lock->key, table->rows));
            row.prefix = key_owner_prefix(table->is.name, lock->key);
        }
        record_table_add(out, &row);
    }
    map_deinit(&wanted);
    kept_locks_deinit(&locks);
    data_session_close(session);
}
