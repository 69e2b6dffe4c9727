/* read_ahead.c - decides when reading ahead pays, and fills the gaps between cached ranges.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The engine takes as long to find one row as to step over dozens. A cache that learns only what was asked for needs a miss for
 * every row of a table, and until then other shards must send their reads to this one.
 *
 * Each miss earns credit for once or twice the work that it took, which bounds the cost of reading ahead in vain.
 * Writes take credit away, as they have to keep cached ranges up to date. All prices are in bytes of rows that are stepped over.
 *
 * Time in which nobody uses the store is worth far less, so a miss earns many times as much for that. It begins a *run*, which goes on
 * from the missed key, in turn with other runs, until it meets a large row or the end of its range. So a database that fits
 * is soon in memory as a whole, where a row costs a tenth of what it costs in the engine's block cache. */
#include "store/rows/read_ahead.h"

#include "store/rows/rows_internal.h"

enum {
    STEP_PRICE = 128 << 10,
    GET_PRICE = 2 << 10,
    SCAN_PRICE = 12 << 10,
    WRITE_PRICE = 2 << 10,
    ROW_PRICE = 64,                 /* beside its bytes */
    FAILURE_PRICE = 8 * STEP_PRICE, /* of a step that meets the disk or a large row */
    REREAD_BYTES_MAX = 32 << 10,    /* of cached rows, between gaps that one scan fills */
    SPARE_BYTES_MIN = 4 * STEP_PRICE,
    FETCHED_BYTES = 2 * STEP_PRICE,
    DISK_CREDIT_MIN = 32 << 20, /* a few misses, as of the node's own work, cause no reads of the disk */
    IDLE_FACTOR = 64,
    IDLE_CREDIT_MAX = INT32_MAX,
    IDLE_USES_MAX = 2, /* the node's own work goes on */
};

#define IDLE_NS (50 * NS_PER_MS) /* the reads of other shards are counted as often */

void read_ahead_begin_read(struct rows *r)
{
    r->ahead.counts_misses = true;
    buf_clear(&r->ahead.from);
}

void read_ahead_note_miss(struct rows *r, struct bytes key, bool is_scan)
{
    struct read_ahead *a = &r->ahead;
    if (!a->counts_misses) return;
    if (a->from.n == 0) buf_put_bytes(&a->from, key);
    if (a->credit > -STEP_PRICE) a->credit = MAX(a->credit - (int64_t)a->writes * WRITE_PRICE, -STEP_PRICE);
    a->writes = 0;
    int64_t price = is_scan ? SCAN_PRICE : GET_PRICE;
    a->credit = MIN(a->credit + price, 2 * STEP_PRICE);
    a->idle_credit = MIN(a->idle_credit + IDLE_FACTOR * price, IDLE_CREDIT_MAX);
}

/* A quarter of the memory for ranges stays for those that were asked for. */
static bool has_room(const struct rows *r)
{
    uint64_t scanned = range_cache_bytes(r->scanned) + SPARE_BYTES_MIN;
    return scanned < r->bytes_max / SCANNED_SHARE / 4 * 3 && r->stats.bytes + scanned < r->bytes_max / 4 * 3;
}

bool read_ahead_end_read(struct rows *r)
{
    r->ahead.counts_misses = false;
    return r->ahead.from.n != 0 && has_room(r);
}

struct purse {
    int64_t left;
    bool has_met_large_row;
};

static bool pay_for_row(void *ctx, struct bytes key, struct bytes value)
{
    struct purse *p = ctx;
    p->left -= ROW_PRICE + (int64_t)(key.n + value.n);
    p->has_met_large_row = p->has_met_large_row || !range_cache_takes_row(key, value);
    return p->left > 0 && !p->has_met_large_row;
}

/* Fills the first gaps in [from, hi), and returns the price. It leaves `from` at or before the next gap, or empty if it found none.
 * *out_status is ST_NOT_READY if it has met the disk, and ST_TOO_LARGE for a large row. */
static int64_t step(struct rows *r, struct buf *from, struct bytes hi, enum status *out_status)
{
    struct buf end = {0};
    struct key_range gaps;
    struct purse purse = {STEP_PRICE};
    enum status st = ST_OK;
    unsigned page_misses = r->page_misses;
    ASSERT(!r->ahead.counts_misses && hi.n != 0);
    rows_take_in_past(r);
    buf_put_bytes(&end, buf_view(from));
    while (purse.left > SCAN_PRICE && st == ST_OK) {
        buf_clear(from);
        if (!range_cache_find_gaps(r->scanned, (struct key_range){buf_view(&end), hi}, REREAD_BYTES_MAX, &gaps)) break;
        buf_put_bytes(from, gaps.lo);
        buf_clear(&end);
        buf_put_bytes(&end, gaps.hi);
        purse.left -= SCAN_PRICE;
        if (bytes_equal(buf_view(from), buf_view(&end))) break;
        st = rows_scan_range(r, (struct key_range){buf_view(from), buf_view(&end)}, false, pay_for_row, &purse);
        if (purse.has_met_large_row) st = ST_TOO_LARGE;
        if (!rows_has_read_ahead(r)) atomic_store_explicit(&r->has_read_ahead, true, memory_order_relaxed);
    }
    r->page_misses = page_misses; /* no fetch follows that would make up for one */
    buf_deinit(&end);
    *out_status = st;
    return MAX(STEP_PRICE - purse.left, SCAN_PRICE);
}

/* ---- while the store is idle ---- */

static void end_run(struct read_ahead *a, size_t i)
{
    buf_deinit(&a->runs[i].lo);
    buf_deinit(&a->runs[i].hi);
    a->runs[i] = a->runs[--a->run_count];
    if (a->run_count == 0) a->idle_credit = 0; /* or a lone miss would spend what others have left */
}

void read_ahead_end_runs(struct rows *r, struct bytes lo, struct bytes hi)
{
    for (size_t i = r->ahead.run_count; i-- > 0;) {
        const struct range *run = &r->ahead.runs[i];
        if (bytes_compare(lo, buf_view(&run->hi)) < 0 && (hi.n == 0 || bytes_compare(buf_view(&run->lo), hi) < 0))
            end_run(&r->ahead, i);
    }
}

static uint64_t count_uses(const struct rows *r)
{
    return r->stats.hits + r->stats.misses + r->stats.scan_hits + r->stats.scan_misses + r->ahead.writes;
}

static void wait_for_idleness(struct rows *r, uint64_t ns)
{
    r->ahead.uses = count_uses(r);
    r->ahead.worker_has_read = false;
    if (r->ahead.run_count != 0 && !r->ahead.is_fetching) env_timer_start(&r->ahead.timer, ns);
}

static void begin_run(struct rows *r, struct bytes from, struct bytes hi)
{
    struct read_ahead *a = &r->ahead;
    if (a->run_count == AHEAD_RUNS_MAX) end_run(a, hash_of(r, from) % AHEAD_RUNS_MAX);
    struct range *run = &a->runs[a->run_count++];
    *run = (struct range){0};
    buf_put_bytes(&run->lo, from);
    buf_put_bytes(&run->hi, hi);
    if (a->timer.due_ns == 0) wait_for_idleness(r, IDLE_NS);
}

static void on_fetched(void *rows)
{
    struct rows *r = rows;
    r->ahead.is_fetching = false;
    wait_for_idleness(r, STEP_REST_NS);
}

/* A run that meets the disk has the next turn too, after a worker has brought its blocks. It ends if that was in vain. */
static void step_next_run(struct rows *r)
{
    struct read_ahead *a = &r->ahead;
    size_t i = a->next_run % a->run_count;
    struct range *run = &a->runs[i];
    uint64_t cached = range_cache_bytes(r->scanned);
    enum status st;
    int64_t price = step(r, &run->lo, buf_view(&run->hi), &st);
    bool goes_on = run->lo.n != 0 && st == ST_OK;
    if (st == ST_NOT_READY && a->idle_credit >= DISK_CREDIT_MIN &&
        (!a->has_fetched || range_cache_bytes(r->scanned) > cached))
        goes_on = a->is_fetching = rows_fetch_range(r, buf_view(&run->lo), buf_view(&run->hi), FETCHED_BYTES,
                                                    on_fetched, r) == ST_OK;
    a->has_fetched = a->is_fetching;
    a->idle_credit -= price + (a->is_fetching ? FETCHED_BYTES : 0);
    a->next_run += !a->is_fetching;
    if (!goes_on) end_run(a, i);
}

void read_ahead_on_timer(struct env_timer *timer)
{
    struct rows *r = CONTAINER_OF(timer, struct rows, ahead.timer);
    struct read_ahead *a = &r->ahead;
    if (a->idle_credit < STEP_PRICE || !has_room(r))
        while (a->run_count != 0) end_run(a, 0);
    if (a->run_count == 0) return;
    /* An index build or a report hardly uses this cache, but its workers need the cores. */
    bool is_idle = count_uses(r) - a->uses <= IDLE_USES_MAX && !a->worker_has_read;
    if (is_idle) step_next_run(r);
    wait_for_idleness(r, is_idle ? STEP_REST_NS : IDLE_NS);
}

bool read_ahead_after_miss(struct rows *r, struct bytes lo, struct bytes hi)
{
    struct read_ahead *a = &r->ahead;
    if (!in_range(buf_view(&a->from), lo, hi)) return false;
    begin_run(r, buf_view(&a->from), hi);
    if (a->credit < STEP_PRICE || rows_read_mode(r) != ENGINE_PAGE_CACHE) return false;
    enum status st;
    a->credit -= step(r, &a->from, hi, &st);
    if (st != ST_OK) a->credit -= FAILURE_PRICE;
    return true;
}
