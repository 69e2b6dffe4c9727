/* retake.c - see retake.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why a lock may be taken again. The commit has the leader confirm that the transaction has held it since then, so no other holder sees the
 * commit happen under its own lock. And the commit validates the key's version, or the range since the first grant, so the
 * transaction has read what it would have read had it taken the lock only now.
 *
 * The heartbeat asks for some locks again before the commit does: ranges, so that no writer comes between, and garbage records, so
 * that no collector claims them. That is only a hint. Such a grant has a later time, so the commit still notices the loss. */
#include "data/txn/retake.h"

#include "base/arena.h"
#include "base/mutation.h"
#include "data/data_internal.h"

#define KEYS_AT_ONCE     1024u
#define ASKED_PER_BEAT   64u
#define STRETCH_KEYS     65536u /* that one op validates; its partition applies nothing else meanwhile */
#define STRETCH_KEYS_FEW 256u   /* in the simulator */

void data_set_patient(struct data_session *s, bool patient) { s->patient = patient; }

void txn_check_retaken_locks(struct data_session *s, retake_check check, void *ctx)
{
    ASSERT(s->txn != NULL);
    s->txn->locks.retake.check = check;
    s->txn->locks.retake.ctx = ctx;
}

void txn_found_range_empty(struct data_session *s, uint32_t table, struct data_range range, struct bytes suffix)
{
    const struct txn *t = s->txn;
    for (size_t i = 0; i < BUF_COUNT(t->locks.of_ranges, struct range_lock); i++) {
        struct range_lock *lock = &BUF_ITEMS(t->locks.of_ranges, struct range_lock)[i];
        bool is_inside = bytes_compare(range.lo, buf_view(&lock->lo)) <= 0 &&
                         (range.hi.n == 0 || (lock->hi.n != 0 && bytes_compare(buf_view(&lock->hi), range.hi) <= 0));
        if (lock->table != table || !lock->may_retake || !is_inside) continue;
        lock->is_empty = true;
        buf_clear(&lock->suffix);
        buf_put_bytes(&lock->suffix, suffix);
    }
}

void range_locks_truncate(struct buf *locks, size_t count)
{
    for (size_t i = count; i < BUF_COUNT(*locks, struct range_lock); i++) {
        struct range_lock *lock = &BUF_ITEMS(*locks, struct range_lock)[i];
        buf_deinit(&lock->lo);
        buf_deinit(&lock->hi);
        buf_deinit(&lock->suffix);
    }
    locks->n = MIN(locks->n, count * sizeof(struct range_lock));
}

void range_locks_deinit(struct buf *locks)
{
    range_locks_truncate(locks, 0);
    buf_deinit(locks);
}

/* ---- by the heartbeat ---- */

void retake_promptly(struct txn *t, uint32_t table, struct bytes key)
{
    buf_put_u32(&t->locks.retake.prompt_keys, table);
    buf_put_lp(&t->locks.retake.prompt_keys, key);
}

static bool begin_request(struct txn *t, uint32_t table_id, struct bytes key, uint16_t opcode, struct call *out)
{
    struct table_ref table;
    if (txn_table(t, table_id, &table, NULL) != ST_OK) return false;
    struct point at = table_point(&table, key);
    struct txn_address to = table_address(&table, &at);
    call_init(out, &to, opcode, (struct txn_header){.owner = t->owner, .flags = TXN_FLAG_NOWAIT | TXN_FLAG_KEYS_ONLY});
    txn_waiter_put(&t->beat.waiter, &out->request.body);
    return true;
}

/* Both go round their lists, a part of each at every heartbeat. */
static void ask_for_keys(struct txn *t)
{
    struct bytes all = buf_view(&t->locks.retake.prompt_keys);
    struct reader in = reader_of(bytes_of(all.p + t->locks.retake.next_key_at, all.n - t->locks.retake.next_key_at));
    for (unsigned asked = 0; asked < ASKED_PER_BEAT && reader_left(&in) != 0; asked++) {
        uint32_t table = reader_u32(&in);
        struct bytes key = reader_lp(&in);
        struct call c;
        if (!begin_request(t, table, key, TXN_OP_LOCK, &c)) continue;
        buf_put_varint(&c.request.body, LOCK_EXCLUSIVE);
        buf_put_varint(&c.request.body, 0);
        buf_put_lp(&c.request.body, key);
        call_send(t->data, &c);
    }
    t->locks.retake.next_key_at = reader_left(&in) != 0 ? all.n - reader_left(&in) : 0;
}

static void ask_for_ranges(struct txn *t)
{
    size_t count = BUF_COUNT(t->locks.of_ranges, struct range_lock);
    for (size_t asked = 0; asked < MIN(count, ASKED_PER_BEAT); asked++) {
        const struct range_lock *lock = &BUF_ITEMS(t->locks.of_ranges,
                                                   struct range_lock)[t->locks.retake.next_range++ % count];
        struct call c;
        if (!lock->may_retake || !begin_request(t, lock->table, buf_view(&lock->lo), TXN_OP_LOCK_RANGE, &c)) continue;
        buf_put_lp(&c.request.body, buf_view(&lock->lo));
        buf_put_lp(&c.request.body, buf_view(&lock->hi));
        call_send(t->data, &c);
    }
}

/* A request would cost a transaction that waits its place in the queue. And one that arrived after the commit would leave a lock. */
void retake_on_heartbeat(struct txn *t)
{
    if (t->locks.retake.since == 0 || t->beat.waiter.wait != 0 || t->attempt != 0 ||
        MUTATION("lost_lock_not_asked_for"))
        return;
    if (t->locks.retake.prompt_keys.n != 0) ask_for_keys(t);
    ask_for_ranges(t);
}

/* ---- by the commit ---- */

/* Keys of one table that are locked in one mode. */
struct key_batch {
    uint32_t table;
    struct arena arena;
    struct buf keys; /* struct fetched */
};

static enum status lock_batch(struct data_session *s, struct key_batch *batch, enum lock_mode mode, struct error *err)
{
    struct table_ref table;
    struct buf results = {0};
    struct fetch f = {.table = &table,
                      .keys = BUF_ITEMS(batch->keys, struct fetched),
                      .count = BUF_COUNT(batch->keys, struct fetched),
                      .lock = mode,
                      .flags = TXN_FLAG_KEYS_ONLY,
                      .results = &results};
    if (f.count == 0) return ST_OK;
    enum status st = txn_table(s->txn, batch->table, &table, err);
    if (st == ST_OK) st = fetch_run(s, &f, err);
    results_clear(&results);
    buf_clear(&batch->keys);
    arena_reset(&batch->arena);
    return st;
}

static enum status retake_keys(struct data_session *s, struct error *err)
{
    struct key_batch batches[LOCK_MODES] = {0};
    struct key_state state;
    enum status st = ST_OK;
    struct write_set_iterator *it = write_set_iterate(s->txn->writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    while (st == ST_OK && (st = write_set_next(it, &state, err)) == ST_OK && (st = data_yield(s, err)) == ST_OK) {
        if (!state.checks.may_retake) continue;
        struct key_batch *batch = &batches[state.checks.lock];
        if (batch->table != get_be32(state.key.p) || BUF_COUNT(batch->keys, struct fetched) == KEYS_AT_ONCE)
            st = lock_batch(s, batch, state.checks.lock, err);
        batch->table = get_be32(state.key.p);
        struct bytes key = bytes_of(state.key.p + TXN_KEY_PREFIX, state.key.n - TXN_KEY_PREFIX);
        key.p = arena_copy(&batch->arena, key.p, key.n);
        buf_put(&batch->keys, &(struct fetched){.key = key}, sizeof(struct fetched));
    }
    write_set_iterator_free(it);
    if (st == ST_NOT_FOUND) st = ST_OK;
    for (enum lock_mode mode = LOCK_NONE; mode < LOCK_MODES; mode++) {
        if (st == ST_OK) st = lock_batch(s, &batches[mode], mode, err);
        arena_deinit(&batches[mode].arena);
        buf_deinit(&batches[mode].keys);
    }
    return st;
}

static void validate_stretch(struct txn *t, const struct range_lock *lost, struct buf *from, struct bytes to)
{
    struct range_check stretch = {.table = lost->table, .kind = ITEM_RANGE, .lo = *from, .since = lost->since};
    stretch.is_long = true;
    buf_put_bytes(&stretch.hi, to);
    buf_put(&t->checks.ranges, &stretch, sizeof stretch);
    *from = (struct buf){0};
    buf_put_bytes(from, to);
}

static bool shows_change(const struct range_lock *lost, const struct data_row *row)
{
    size_t n = lost->suffix.n;
    if (!lost->is_empty) return row->version > lost->since;
    return row->key.n >= n && bytes_equal(bytes_of(row->key.p + row->key.n - n, n), buf_view(&lost->suffix));
}

/* The range is locked again. A scan can't show a key that has gone, so the commit looks for those in the history. */
static enum status check_range(struct data_session *s, const struct range_lock *lost, struct error *err)
{
    struct data_session *outside = data_session_fork(s);
    data_see(outside, s->token);
    struct data_range range = {buf_view(&lost->lo), buf_view(&lost->hi)};
    struct data_cursor *cursor = data_scan(outside, lost->table, range, DATA_LATEST | DATA_KEYS_ONLY, 0);
    size_t stretch_keys = s->data->env->simulated ? STRETCH_KEYS_FEW : STRETCH_KEYS, seen = 0, count = 1;
    struct buf from = {0};
    enum status st = ST_OK;
    buf_put_bytes(&from, range.lo);
    while (st == ST_OK && count != 0 && (st = session_check(s, err)) == ST_OK) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, err);
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            if (shows_change(lost, &rows[i]))
                st = error_set(err, ST_CONFLICT, "another transaction has written a range whose lock was lost");
            if (!lost->is_empty && ++seen % stretch_keys == 0) validate_stretch(s->txn, lost, &from, rows[i].key);
        }
    }
    if (!lost->is_empty) validate_stretch(s->txn, lost, &from, range.hi);
    buf_deinit(&from);
    data_cursor_close(cursor);
    data_session_close(outside);
    return st;
}

static enum status retake_ranges(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    struct buf all = t->locks.of_ranges, lost = {0};
    enum status st = ST_OK;
    t->locks.of_ranges = (struct buf){0};
    for (size_t i = 0; i < BUF_COUNT(all, struct range_lock); i++) {
        const struct range_lock *lock = &BUF_ITEMS(all, struct range_lock)[i];
        buf_put(lock->may_retake ? &lost : &t->locks.of_ranges, lock, sizeof *lock);
    }
    buf_deinit(&all);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(lost, struct range_lock); i++) {
        const struct range_lock *lock = &BUF_ITEMS(lost, struct range_lock)[i];
        struct data_range range = {buf_view(&lock->lo), buf_view(&lock->hi)};
        st = data_lock_range(s, lock->table, range, DATA_LOCK_RETAKEN, err);
        if (st == ST_OK && lock->is_empty) txn_found_range_empty(s, lock->table, range, buf_view(&lock->suffix));
        if (st == ST_OK && !MUTATION("retaken_range_not_checked")) st = check_range(s, lock, err);
    }
    range_locks_deinit(&lost);
    return st;
}

enum status retake_locks(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    ASSERT(t->attempt == 0 && t->locks.retake.since != 0);
    enum status st = txn_confirm_locks(s, err); /* the others */
    if (st == ST_OK && t->writes != NULL) st = retake_keys(s, err);
    t->locks.retake.done_by = s->token;
    if (st == ST_OK) st = retake_ranges(s, err);
    return st == ST_OK && t->locks.retake.check != NULL
               ? t->locks.retake.check(t->locks.retake.ctx, t->locks.retake.since, err)
               : st;
}
