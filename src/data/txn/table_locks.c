/* table_locks.c - see table_locks.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/table_locks.h"

#include "data/data_internal.h"
#include "data/txn/named_ranges.h"

#define BOUND_BYTES_MAX 8u
#define RANGES_MAX      64u /* of a transaction; the first rule passes over further ones */

struct written_range {
    uint32_t table;
    uint8_t lo[BOUND_BYTES_MAX], hi[BOUND_BYTES_MAX];
    uint8_t lo_bytes, hi_bytes;
    bool is_locked;    /* the transaction has its weak lock */
    bool is_named;     /* by a read */
    uint64_t sequence; /* a rollback to an earlier number forgets it */
};

static size_t range_count(const struct txn *t) { return BUF_COUNT(t->written_ranges, struct written_range); }
static struct written_range *range_at(const struct txn *t, size_t i)
{
    return &BUF_ITEMS(t->written_ranges, struct written_range)[i];
}

static bool begins_at(const struct written_range *range, uint32_t table, struct bytes lo)
{
    return range->table == table && bytes_equal(bytes_of(range->lo, range->lo_bytes), lo);
}

/* 0 is no time. */
static hlc_t earlier_of(hlc_t a, hlc_t b) { return a == 0 || b == 0 ? MAX(a, b) : MIN(a, b); }

/* ---- statements ---- */

struct table_watch table_watch_begin(struct data_session *s)
{
    struct txn *t = s->txn;
    s->must_restart = false;
    if (t == NULL) return (struct table_watch){0};
    struct table_watch outer = t->table_watch;
    t->table_watch = (struct table_watch){
        .began_at = s->token, .first_range = range_count(t), .end_range = range_count(t)};
    return outer;
}

void table_watch_resume(struct data_session *s, struct table_watch outer)
{
    struct txn *t = s->txn;
    if (t == NULL) return;
    outer.reads_since = earlier_of(outer.reads_since, earlier_of(t->table_watch.reads_since, t->snapshot));
    t->table_watch = outer;
}

void table_watch_set(struct data_session *s, bool is_on)
{
    if (s->txn != NULL) s->txn->table_watch.is_on = is_on && gate_has_feature(s->data->gate, FEATURE_TABLE_LOCKS);
}

bool table_watch_is_on(const struct data_session *s) { return s->txn != NULL && s->txn->table_watch.is_on; }

void table_watch_add(struct data_session *s, uint32_t table, struct data_range range)
{
    struct txn *t = s->txn;
    ASSERT(range.lo.n <= BOUND_BYTES_MAX && range.hi.n <= BOUND_BYTES_MAX);
    if (!t->table_watch.is_on || range_count(t) == RANGES_MAX) return;
    for (size_t i = 0; i < range_count(t); i++)
        if (begins_at(range_at(t, i), table, range.lo)) return;
    struct written_range added = {
        .table = table, .lo_bytes = (uint8_t)range.lo.n, .hi_bytes = (uint8_t)range.hi.n, .sequence = ++t->sequence};
    if (range.lo.n != 0) memcpy(added.lo, range.lo.p, range.lo.n);
    if (range.hi.n != 0) memcpy(added.hi, range.hi.p, range.hi.n);
    buf_put(&t->written_ranges, &added, sizeof added);
    t->table_watch.end_range = range_count(t);
}

enum range_naming table_watch_naming(const struct data_session *s, uint32_t table, struct bytes range_lo)
{
    const struct txn *t = s->txn;
    for (size_t i = t->table_watch.first_range; i < MIN(t->table_watch.end_range, range_count(t)); i++) {
        const struct written_range *range = range_at(t, i);
        if (begins_at(range, table, range_lo) && !range->is_locked)
            return range->is_named ? RANGE_NAMED : RANGE_UNNAMED;
    }
    return RANGE_PASSED_OVER;
}

void table_watch_note_overtaken(struct data_session *s) { s->txn->table_watch.was_overtaken = true; }

bool table_watch_take_restart(struct data_session *s)
{
    bool must_restart = s->must_restart;
    s->must_restart = false;
    return must_restart;
}

void table_watch_roll_back(struct txn *t, uint64_t sequence)
{
    while (range_count(t) != 0 && range_at(t, range_count(t) - 1)->sequence > sequence)
        t->written_ranges.n -= sizeof(struct written_range);
}

void table_watch_note_read(struct txn *t, hlc_t read_at)
{
    t->table_watch.reads_since = earlier_of(t->table_watch.reads_since, read_at);
}

/* ---- requests ---- */

void table_watch_name_ranges(struct txn *t, uint32_t table, struct txn_header *header)
{
    const struct table_watch *watch = &t->table_watch;
    if (!watch->is_on) return;
    buf_clear(&t->named_ranges);
    for (size_t i = watch->first_range; i < MIN(watch->end_range, range_count(t)); i++) {
        struct written_range *range = range_at(t, i);
        if (range->table != table || range->is_locked) continue;
        range->is_named = true;
        buf_put_lp(&t->named_ranges, bytes_of(range->lo, range->lo_bytes));
        buf_put_lp(&t->named_ranges, bytes_of(range->hi, range->hi_bytes));
    }
    header->statement.written_ranges = buf_view(&t->named_ranges);
    if (t->named_ranges.n != 0) header->flags |= TXN_FLAG_STATEMENT;
}

/* A partition whose clock lags answers a read with an early time. `began_at` keeps the same commit from refusing the next attempt. */
void table_watch_name_reads(const struct txn *t, struct txn_header *header)
{
    const struct table_watch *watch = &t->table_watch;
    hlc_t since = earlier_of(watch->reads_since, t->snapshot);
    if (!watch->is_on || since == 0 || t->options.isolation != TXN_READ_COMMITTED) return;
    header->statement.reads_since = MAX(since, watch->began_at);
    header->flags |= TXN_FLAG_STATEMENT;
}

void table_watch_name_lock(const struct txn *t, struct txn_header *header)
{
    table_watch_name_reads(t, header);
    if (header->statement.reads_since != 0 && t->table_watch.was_overtaken) header->flags |= TXN_FLAG_OVERTAKEN;
}

enum status table_watch_await(struct data_session *s, const struct table_ref *table, struct bytes range_lo,
                              struct error *err)
{
    struct txn *t = s->txn;
    struct written_range *range = NULL;
    for (size_t i = 0; i < range_count(t); i++)
        if (begins_at(range_at(t, i), table->id, range_lo)) range = range_at(t, i);
    if (range == NULL) return error_set(err, ST_CORRUPT, "a partition's answer does not fit the request");
    if (range->is_locked) return ST_OK; /* a read that was sent beside this one has waited */
    struct buf key = {0}, results = {0};
    txn_weak_lock_key(range_lo, &key);
    /* Its answer also waits for the holder's prepared pieces, and raises the session's token to the commit. */
    struct fetch weak = {.table = table,
                         .keys = &(struct fetched){.key = buf_view(&key)},
                         .count = 1,
                         .lock = LOCK_KEY_SHARE,
                         .flags = TXN_FLAG_KEYS_ONLY,
                         .results = &results};
    enum status st = fetch_run(s, &weak, err);
    range->is_locked = st == ST_OK;
    results_clear(&results);
    buf_deinit(&key);
    return st;
}

enum status table_watch_restart(struct data_session *s, hlc_t commit_ts, struct error *err)
{
    data_see(s, commit_ts);
    s->must_restart = true;
    return error_set(err, ST_CONFLICT,
                     "a transaction that had locked the table has committed since the statement began");
}

enum status data_lock_weakly(struct data_session *s, uint32_t table, struct data_range range, enum data_lock lock,
                             unsigned flags, struct error *err)
{
    struct buf key = {0};
    struct data_value ignored;
    txn_weak_lock_key(range.lo, &key);
    enum status st = data_get(s, table, &(struct bytes){key.p, key.n}, 1, lock, flags | DATA_LATEST, &ignored, err);
    buf_deinit(&key);
    return st;
}
