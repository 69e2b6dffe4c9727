/* transaction_ids.c - gives transactions their ids, and sees to it that each id ends.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A commit inserts its id's outcome together with its rows. So a reader that reads the outcomes at its own snapshot finds exactly the
 * ids whose rows it sees, whatever the clocks say.
 *
 * The id of a transaction whose node has died would run for ever. So a transaction that lasts has a fiber that holds a lock for it,
 * and whoever finds that lock free twice, two seconds apart, inserts the outcome "abandoned". That is only a guess. If it is wrong,
 * the commit fails, because the outcome exists. */
#include "sql/catalog/txn/transaction_ids.h"

#include "base/mem.h"
#include "data/changes/journal.h"
#include "data/clock.h"
#include "data/txn/writers.h"

#define RELOCK_NS   (500 * NS_PER_MS) /* a change of leaders may have lost the lock */
#define SUSPECT_NS  (2 * NS_PER_S)
#define OPTIONAL_NS (2 * NS_PER_S) /* how long a client waits for a write that may also come later */

enum { SUMMARY_EVERY = 256, SIMULATED_SUMMARY_EVERY = 4, SUSPECTS_MAX = 1024 };
enum { OUTCOMES_KEPT = 100000, SIMULATED_OUTCOMES_KEPT = 8 };

/* The transaction and the fiber each have a reference. */
struct id_keeper {
    unsigned references;
    struct data_session *session;
    uint32_t table;
    uint64_t id;
    struct id_outcome outcome;
    bool is_recorded;
};

static struct data_session *open_session(struct data *data, uint64_t timeout_ns)
{
    struct data_session *s = data_session_open(data, PRINCIPAL_NODE);
    data_set_frees_space(s, true);
    data_set_deadline(s, timeout_ns);
    return s;
}

static enum status lock_id(struct data_session *s, uint32_t table, uint64_t id, unsigned flags, struct error *err)
{
    struct id_key space;
    struct bytes key = id_key(&space, ID_LOCK, id);
    struct data_value ignored;
    return data_get(s, table, &key, 1, DATA_EXCLUSIVE, DATA_NOWAIT | flags, &ignored, err);
}

/* ---- in the background; what fails there is tried again by the next reader ---- */

static void summarize(void *ctx)
{
    struct sql_database *database = ctx;
    struct data_session *s = open_session(database->engine->options.data, 0);
    struct error ignored;
    uint64_t kept = database->engine->env->simulated ? SIMULATED_OUTCOMES_KEPT : OUTCOMES_KEPT;
    enum status st = id_records_summarize(s, database->table, kept, &ignored);
    (void)st;
    data_session_close(s);
    database->ids.is_summarizing = false;
}

/* Leaves only the ids whose locks are free. */
static void keep_unlocked(struct data_session *s, uint32_t table, struct buf *list)
{
    uint64_t *ids = BUF_ITEMS(*list, uint64_t);
    struct error ignored;
    size_t kept = 0;
    txn_begin(s, (struct txn_options){0});
    for (size_t i = 0; i < BUF_COUNT(*list, uint64_t) && kept < SUSPECTS_MAX; i++) {
        enum status st = lock_id(s, table, ids[i], DATA_LOCK_NOT_KEPT, &ignored);
        if (st == ST_OK) ids[kept++] = ids[i];
        else if (st != ST_LOCKED) break;
    }
    id_records_finish_reading(s);
    list->n = kept * sizeof *ids;
}

static void end_abandoned(void *ctx)
{
    struct sql_database *database = ctx;
    struct data_session *s = open_session(database->engine->options.data, 0);
    struct id_state state;
    struct error ignored;
    txn_begin(s, (struct txn_options){0});
    enum status st = id_records_read(s, database->table, &state, &ignored);
    id_records_finish_reading(s);
    if (st == ST_OK) keep_unlocked(s, database->table, &state.running);
    if (st == ST_OK) st = data_sleep(s, SUSPECT_NS, &ignored);
    if (st == ST_OK) keep_unlocked(s, database->table, &state.running);
    for (size_t i = 0; (st == ST_OK || st == ST_EXISTS) && i < BUF_COUNT(state.running, uint64_t); i++) {
        uint64_t id = BUF_ITEMS(state.running, uint64_t)[i];
        struct id_outcome outcome;
        st = id_records_look_up(s, database->table, id, &outcome, &ignored);
        if (st == ST_OK && outcome.status == ID_RUNNING)
            st = id_records_end(s, database->table, id, (struct id_outcome){ID_ABANDONED}, &ignored);
    }
    buf_deinit(&state.running);
    data_session_close(s);
    database->ids.is_probing = false;
}

static void start_once(struct sql_database *database, bool *is_running, void (*run)(void *ctx))
{
    if (*is_running || data_stopping(database->engine->options.data)) return;
    *is_running = true;
    data_spawn(database->engine->options.data, run, database);
}

static void look_for_abandoned(struct sql_database *database)
{
    start_once(database, &database->ids.is_probing, end_abandoned);
}

/* ---- the transaction's own id ---- */

static void record_outcome(struct id_keeper *keeper, struct data *data)
{
    struct data_session *s = open_session(data, OPTIONAL_NS);
    struct error ignored;
    data_see(s, keeper->outcome.given_at);
    enum status st = id_records_end(s, keeper->table, keeper->id, keeper->outcome, &ignored);
    keeper->is_recorded = st == ST_OK || st == ST_EXISTS;
    data_session_close(s);
}

static void keep_id(void *ctx)
{
    struct id_keeper *keeper = ctx;
    struct data_session *s = keeper->session;
    struct error ignored;
    for (enum status st = ST_OK; st != ST_STOPPED && data_sleep(s, RELOCK_NS, &ignored) == ST_OK;) {
        if (!txn_active(s)) txn_begin(s, (struct txn_options){0});
        st = lock_id(s, keeper->table, keeper->id, DATA_LOCK_UNCONFIRMED, &ignored);
    }
    if (keeper->references == 1 && !keeper->is_recorded) record_outcome(keeper, data_of(s));
    if (txn_active(s)) id_records_finish_reading(s);
    data_session_close(s);
    if (--keeper->references == 0) mem_free(keeper);
}

static enum status draw(struct sql_database *database, struct data_session *s, uint64_t *out, struct error *err)
{
    uint64_t every = database->engine->env->simulated ? SIMULATED_SUMMARY_EVERY : SUMMARY_EVERY;
    enum status st = database->ids.is_started ? ST_OK : id_records_start(s, database->table, err);
    database->ids.is_started |= st == ST_OK;
    if (st == ST_OK) st = id_records_draw(s, database->table, out, err);
    if (st != ST_OK || *out / ID_STEP % every != 0) return st;
    start_once(database, &database->ids.is_summarizing, summarize);
    look_for_abandoned(database);
    return ST_OK;
}

bool transaction_id_assign(struct sql_txn *txn, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    if (txn->ids.own != 0) return true;
    data_see(txn->side, data_token(txn->data));
    if (!sql_txn_ok(txn, draw(database, txn->side, &txn->ids.own, &txn->data_error), err)) return false;
    hlc_t given_at = data_token(txn->side);
    data_see(txn->data, given_at);
    struct id_keeper keeper = {
        2, open_session(data_of(txn->data), 0), database->table, txn->ids.own, {ID_ABORTED, given_at}};
    txn->ids.keeper = mem_copy(&keeper, sizeof keeper);
    data_spawn(data_of(txn->data), keep_id, txn->ids.keeper);
    return true;
}

static enum status fail_abandoned(struct sql_txn *txn)
{
    return error_set(&txn->data_error, ST_CONFLICT, "other transactions have been told that transaction %llu has ended",
                     (unsigned long long)txn->ids.own);
}

/* A transaction that has only read records its outcome apart, since a write would have its reads validated. */
enum status transaction_id_commit(struct sql_txn *txn)
{
    struct id_keeper *keeper = txn->ids.keeper;
    bool has_written = txn_has_written(txn->data);
    enum status st = ST_OK;
    uint64_t id;
    if (keeper != NULL && has_written) {
        journal_stand_alone(txn->data); /* streams find its id among the commit's keys */
        st = id_records_end(txn->data, keeper->table, keeper->id,
                            (struct id_outcome){ID_COMMITTED, keeper->outcome.given_at}, &txn->data_error);
    }
    if (st == ST_OK) st = txn_commit(txn->data, &txn->data_error);
    if (keeper == NULL) return st;
    if (st == ST_EXISTS && id_key_is(txn_failed_key(txn->data), ID_OUTCOME, &id)) return fail_abandoned(txn);
    if (st != ST_OK) return st;
    keeper->outcome.status = ID_COMMITTED;
    keeper->is_recorded = has_written;
    if (!has_written) record_outcome(keeper, data_of(txn->data));
    return ST_OK;
}

void transaction_id_abort(struct sql_txn *txn)
{
    if (txn->ids.keeper != NULL) record_outcome(txn->ids.keeper, data_of(txn->data));
}

void transaction_id_release(struct sql_txn *txn)
{
    struct id_keeper *keeper = txn->ids.keeper;
    if (keeper != NULL && --keeper->references == 0) mem_free(keeper);
    else if (keeper != NULL) data_cancel(keeper->session);
    buf_deinit(&txn->ids.snapshot);
    txn->ids = (struct txn_ids){0};
}

/* ---- the ids of others ---- */

/* Streams may send this commit, so it has an id. */
static void renew_watch(struct sql_database *database)
{
    struct data_session *s = open_session(database->engine->options.data, OPTIONAL_NS);
    struct id_key key;
    struct error ignored;
    uint64_t id;
    enum status st = draw(database, s, &id, &ignored);
    txn_begin(s, (struct txn_options){0});
    journal_stand_alone(s);
    if (st == ST_OK)
        st = id_records_end(s, database->table, id, (struct id_outcome){ID_COMMITTED, data_token(s)}, &ignored);
    if (st == ST_OK) st = data_put(s, database->table, id_key(&key, ID_WATCH, 0), BYTES_LIT(""), &ignored);
    if (st == ST_OK && txn_commit(s, &ignored) == ST_OK) database->ids.watched_at = data_token(s);
    data_session_close(s);
}

/* As in PostgreSQL, the transaction's own id holds xmin back, but is not listed. */
static void encode_snapshot(const struct id_state *state, uint64_t own, struct buf *out)
{
    const uint64_t *running = BUF_ITEMS(state->running, uint64_t);
    size_t count = BUF_COUNT(state->running, uint64_t);
    uint64_t xmax = own != 0 && own + 1 == state->next ? own : state->next;
    buf_clear(out);
    buf_put_be64(out, count != 0 ? running[0] : xmax);
    buf_put_be64(out, xmax);
    for (size_t i = 0; i < count; i++)
        if (running[i] != own) buf_put_be64(out, running[i]);
}

/* Another session reads the records, or a SERIALIZABLE transaction would conflict with every other that has an id. */
static enum status read_snapshot(struct sql_txn *txn, hlc_t time)
{
    struct sql_database *database = txn->database;
    struct id_state state;
    data_see(txn->side, time);
    txn_begin(txn->side, (struct txn_options){.as_of = time});
    enum status st = id_records_read(txn->side, database->table, &state, &txn->data_error);
    id_records_finish_reading(txn->side);
    if (st == ST_OK) {
        encode_snapshot(&state, txn->ids.own, &txn->ids.snapshot);
        txn->ids.snapshot_time = time;
        if (state.running.n != 0) look_for_abandoned(database);
        if (hlc_ms(MAX(state.watched_at, database->ids.watched_at)) + ID_WATCH_MS / 2 <
            data_wall_ms(data_of(txn->data)))
            renew_watch(database);
    }
    buf_deinit(&state.running);
    return st;
}

bool transaction_ids_snapshot(struct sql_txn *txn, struct bytes *out, struct sql_error *err)
{
    hlc_t time = txn_snapshot_time(txn->data);
    ASSERT(time != 0);
    if (txn->ids.snapshot_time != time && !sql_txn_ok(txn, read_snapshot(txn, time), err)) return false;
    *out = buf_view(&txn->ids.snapshot);
    return true;
}

bool transaction_ids_look_up(struct sql_txn *txn, uint64_t id, struct id_outcome *out, struct sql_error *err)
{
    if (txn->ids.keeper != NULL && id == txn->ids.own) {
        *out = (struct id_outcome){ID_RUNNING, txn->ids.keeper->outcome.given_at, DATA_OWN_VERSION};
        return true;
    }
    if (!sql_txn_ok(txn, id_records_look_up(txn->side, txn->database->table, id, out, &txn->data_error), err))
        return false;
    if (out->status == ID_RUNNING) look_for_abandoned(txn->database);
    return true;
}
