/* table_locks.c - see table_locks.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A commit names the locks that it relies on when it begins. A registration that is answered later is not among them, and says so.
 *
 * Invariants, which a simulated transaction checks when it commits or rolls back to a savepoint:
 * 1. An entry has a call exactly while it is ENTRY_ASKED, and that call is of this transaction and still wanted.
 * 2. No entry is under a savepoint that is yet to come.
 * 3. If a granted lock is relied on, the commit has its locks confirmed. */
#include "data/txn/table_locks.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/reclaim.h"

enum entry_state { ENTRY_ASKED, ENTRY_GRANTED, ENTRY_REFUSED };

struct entry {
    struct granted_table_lock granted;
    enum entry_state state;
    uint64_t round;
    struct registration_call *call; /* in ENTRY_ASKED */
};

struct registration_call {
    struct call call;
    struct data *data;
    struct data_session *session; /* NULL: the lock is no longer wanted */
    struct txn_address to;
    uint64_t owner, reclaims;
    bool has_ended; /* its transaction has */
};

static size_t entry_count(const struct txn *t) { return BUF_COUNT(t->locks.of_tables, struct entry); }
static struct entry *entry_at(const struct txn *t, size_t i) { return &BUF_ITEMS(t->locks.of_tables, struct entry)[i]; }
static struct bytes key_of(const struct table_lock *lock) { return bytes_of(lock->key, sizeof lock->key); }

static int compare_keys(const void *left, const void *right)
{
    const struct table_lock *a = left, *b = right;
    return a->table != b->table ? (a->table > b->table) - (a->table < b->table) : bytes_compare(key_of(a), key_of(b));
}

static void table_locks_check(const struct txn *t)
{
    for (size_t i = 0; t->data->env->simulated && i < entry_count(t); i++) {
        const struct entry *entry = entry_at(t, i);
        ASSERT((entry->state == ENTRY_ASKED) == (entry->call != NULL));
        ASSERT(entry->call == NULL || (entry->call->session != NULL && entry->call->owner == t->owner));
        ASSERT(entry->granted.savepoint <= t->locks.savepoint);
        ASSERT(entry->state != ENTRY_GRANTED || !entry->granted.lock.is_relied_on || t->locks.need_confirming);
    }
}

uint64_t txn_owner_id(const struct data_session *s) { return s->txn != NULL ? s->txn->owner : 0; }

bool txn_is_committing(const struct data_session *s) { return s->is_committing; }

void data_share_row_locks_at_once(struct data_session *s, bool is_on) { s->shares_at_once = is_on; }

void txn_expect_write(struct data_session *s)
{
    if (s->txn != NULL) s->txn->reads.expects_write = true;
}

static void note_grant(struct txn *t, struct entry *entry, hlc_t since)
{
    ASSERT(entry->state == ENTRY_ASKED && entry->call == NULL);
    entry->state = ENTRY_GRANTED;
    entry->granted.since = since;
    t->locks.need_confirming = t->locks.need_confirming || entry->granted.lock.is_relied_on;
}

enum status data_lock_table(struct data_session *s, const struct table_lock *lock, bool waits, hlc_t *out_since,
                            struct error *err)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL && t->options.as_of == 0 && lock_is_of_table(lock->mode));
    struct table_ref table;
    struct buf results = {0};
    struct fetched key = {.key = key_of(lock)};
    struct fetch fetch = {.table = &table,
                          .keys = &key,
                          .count = 1,
                          .lock = lock->mode,
                          .flags = TXN_FLAG_KEYS_ONLY | (waits ? 0 : TXN_FLAG_NOWAIT),
                          .unguarded = true,
                          .results = &results};
    enum status st = session_table(s, lock->table, TABLE_READ, &table, err);
    if (st == ST_OK) st = fetch_run(s, &fetch, err);
    if (st == ST_OK) {
        struct entry entry = {{*lock, .savepoint = t->locks.savepoint + MUTATION("table_lock_under_next_savepoint")},
                              ENTRY_ASKED};
        note_grant(t, &entry, key.read_at);
        buf_put(&t->locks.of_tables, &entry, sizeof entry);
        *out_since = key.read_at;
    }
    results_clear(&results);
    return txn_end_call(s, false, st, err);
}

enum status data_has_kept_lock(struct data_session *s, const struct table_lock *lock, hlc_t since, bool *out,
                               struct error *err)
{
    struct table_ref table;
    struct call call;
    uint8_t space[TXN_HELD_BYTES_MAX];
    enum status st = txn_table(s->txn, lock->table, &table, err);
    if (st != ST_OK) return st;
    struct point at = table_point(&table, key_of(lock));
    struct txn_address to = table_address(&table, &at);
    call_init(&call, &to, TXN_OP_CONFIRM, (struct txn_header){.owner = s->txn->owner, .flags = TXN_FLAG_CONFIRMS});
    txn_item_put(&(struct txn_item){ITEM_LOCKED_KEY, key_of(lock), txn_held_put(lock->mode, since, space)},
                 &call.request.body);
    session_calls_run(s, &call, 1);
    if (call.status == ST_OK) *out = call.answer.verdict == VERDICT_OK;
    else st = call_error(&call, err);
    call_deinit(&call);
    return st;
}

/* ---- registering ---- */

static void on_answered(struct request *r);

static void send_registration(struct txn *t, const struct entry *entry)
{
    struct registration_call *call = entry->call;
    struct txn_header header = {.owner = t->owner,
                                .flags = TXN_FLAG_REGISTERS | TXN_FLAG_NOWAIT | TXN_FLAG_KEYS_ONLY | TXN_FLAG_CONFIRMS |
                                         (entry->granted.savepoint != 0 ? TXN_FLAG_STATEMENT : 0),
                                .statement.savepoint = entry->granted.savepoint};
    call->reclaims = reclaim_count(t);
    call_init(&call->call, &call->to, TXN_OP_LOCK, header);
    struct request *request = &call->call.request;
    txn_waiter_put(&t->beat.waiter, &request->body);
    buf_put_varint(&request->body, entry->granted.lock.mode);
    buf_put_varint(&request->body, 0);
    buf_put_lp(&request->body, key_of(&entry->granted.lock));
    request->done = on_answered;
    gate_submit(call->data->gate, request);
}

/* The request may have arrived after the transaction's own release. */
static void release_late_lock(const struct registration_call *call)
{
    struct call release;
    call_init(&release, &call->to, TXN_OP_RELEASE, (struct txn_header){.owner = call->owner});
    call_send(call->data, &release);
}

static struct entry *entry_of_call(const struct registration_call *call)
{
    const struct txn *t = call->session->txn;
    size_t i = 0;
    while (i < entry_count(t) && entry_at(t, i)->call != call) i++;
    ASSERT(i < entry_count(t) && entry_at(t, i)->state == ENTRY_ASKED);
    return entry_at(t, i);
}

static void on_answered(struct request *r)
{
    struct registration_call *call = CONTAINER_OF(r, struct registration_call, call.request);
    struct txn_answer answer;
    if (r->status != ST_OK || !txn_answer_get(r->result, &answer)) answer.verdict = VERDICT_REFUSED;
    call_deinit(&call->call);
    if (call->session == NULL) {
        if (call->has_ended && answer.verdict == VERDICT_OK && !call->data->stopping) release_late_lock(call);
        mem_free(call);
        return;
    }
    struct txn *t = call->session->txn;
    struct entry *entry = entry_of_call(call);
    bool may_be_of_old_leader = answer.verdict == VERDICT_OK && call->reclaims != reclaim_count(t);
    if ((may_be_of_old_leader || answer.verdict == VERDICT_BLOCKED) && !t->data->stopping) {
        send_registration(t, entry);
        return;
    }
    entry->call = NULL;
    if (call->session->is_committing) entry->granted.lock.is_relied_on = false;
    if (answer.verdict == VERDICT_OK) note_grant(t, entry, answer.number);
    else entry->state = ENTRY_REFUSED;
    mem_free(call);
}

static void begin_registration(struct data_session *s, struct entry *entry)
{
    struct txn *t = s->txn;
    struct table_ref table;
    entry->state = ENTRY_REFUSED;
    if (s->data->stopping || table_ref_of(s->data, entry->granted.lock.table, &table, NULL) != ST_OK) return;
    struct point at = table_point(&table, key_of(&entry->granted.lock));
    heartbeat_add_site(t, &table, &at);
    t->beat.waits++; /* only a transaction that has asked for a lock is listed */
    entry->state = ENTRY_ASKED;
    entry->call = mem_alloc(sizeof *entry->call);
    *entry->call = (struct registration_call){
        .data = data_of_default_project(s->data), .session = s, .to = table_address(&table, &at), .owner = t->owner};
    send_registration(t, entry);
}

enum registration txn_register_lock(struct data_session *s, const struct table_lock *lock, uint64_t savepoint,
                                    uint64_t round)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL && savepoint <= t->locks.savepoint && round != 0);
    struct entry *entry = NULL;
    for (size_t i = 0; entry == NULL && i < entry_count(t); i++) {
        const struct granted_table_lock *known = &entry_at(t, i)->granted;
        if (compare_keys(&known->lock, lock) == 0 && known->lock.mode == lock->mode && known->savepoint == savepoint)
            entry = entry_at(t, i);
    }
    if (entry == NULL) {
        buf_put(&t->locks.of_tables, &(struct entry){.state = ENTRY_REFUSED}, sizeof *entry);
        entry = entry_at(t, entry_count(t) - 1);
    }
    if (entry->state == ENTRY_REFUSED && entry->round != round) {
        *entry = (struct entry){{*lock, .savepoint = savepoint}, .round = round};
        begin_registration(s, entry);
    }
    if (entry->state != ENTRY_GRANTED) return entry->state == ENTRY_ASKED ? REGISTRATION_PENDING : REGISTRATION_REFUSED;
    return entry->granted.lock.is_relied_on ? REGISTRATION_RELIED_ON : REGISTRATION_UNCHECKED;
}

/* ---- what was granted ---- */

void table_locks_list(const struct txn *t, struct buf *out)
{
    for (size_t i = 0; i < entry_count(t); i++)
        if (entry_at(t, i)->state == ENTRY_GRANTED)
            buf_put(out, &entry_at(t, i)->granted, sizeof(struct granted_table_lock));
}

void table_locks_list_relied_on(const struct txn *t, struct buf *out)
{
    ASSERT(out->n == 0);
    table_locks_check(t);
    if (!MUTATION("table_lock_not_confirmed")) table_locks_list(t, out);
    struct granted_table_lock *all = BUF_ITEMS(*out, struct granted_table_lock);
    size_t count = BUF_COUNT(*out, struct granted_table_lock), kept = 0;
    if (count > 1) qsort(all, count, sizeof *all, compare_keys);
    for (size_t i = 0; i < count; i++) {
        if (!all[i].lock.is_relied_on) continue;
        if (kept == 0 || compare_keys(&all[kept - 1], &all[i]) != 0) all[kept++] = all[i];
        all[kept - 1].lock.mode = MAX(all[kept - 1].lock.mode, all[i].lock.mode);
        all[kept - 1].since = MIN(all[kept - 1].since, all[i].since);
    }
    out->n = kept * sizeof *all;
}

void table_locks_forget_since(struct txn *t, uint64_t savepoint)
{
    size_t kept = 0;
    for (size_t i = 0; i < entry_count(t); i++) {
        const struct entry *entry = entry_at(t, i);
        if (entry->granted.savepoint < savepoint) *entry_at(t, kept++) = *entry;
        else if (entry->call != NULL) entry->call->session = NULL;
    }
    t->locks.of_tables.n = kept * sizeof(struct entry);
    table_locks_check(t);
}

void table_locks_free(struct txn *t)
{
    for (size_t i = 0; i < entry_count(t); i++)
        if (entry_at(t, i)->call != NULL) entry_at(t, i)->call->has_ended = true;
    table_locks_forget_since(t, 0);
    buf_deinit(&t->locks.of_tables);
}
