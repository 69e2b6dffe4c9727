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
 * from the missed key, in turn with other runs, until it meets the disk or a long stretch that is cached. So a database that fits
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
    IDLE_FACTOR = 64,
    IDLE_CREDIT_MAX = 1 << 30,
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
    return r->ahead.from.n != 0 && has_room(r) && rows_read_mode(r) == ENGINE_PAGE_CACHE;
}

static bool pay_for_row(void *ctx, struct bytes key, struct bytes value)
{
    int64_t *left = ctx;
    *left -= range_cache_takes_row(key, value) ? ROW_PRICE + (int64_t)(key.n + value.n) : FAILURE_PRICE;
    return *left > 0;
}

/* Fills the first gaps in [from, hi), and returns the price. It leaves `from` at or before the next gap, or empty if it found none. */
static int64_t step(struct rows *r, struct buf *from, struct bytes hi)
{
    struct buf end = {0};
    struct key_range gaps;
    int64_t left = STEP_PRICE;
    unsigned page_misses = r->page_misses;
    ASSERT(!r->ahead.counts_misses && hi.n != 0);
    rows_take_in_past(r);
    buf_put_bytes(&end, buf_view(from));
    while (left > SCAN_PRICE) {
        buf_clear(from);
        if (!range_cache_find_gaps(r->scanned, (struct key_range){buf_view(&end), hi}, REREAD_BYTES_MAX, &gaps)) break;
        buf_put_bytes(from, gaps.lo);
        buf_clear(&end);
        buf_put_bytes(&end, gaps.hi);
        left -= SCAN_PRICE;
        if (rows_scan_range(r, (struct key_range){buf_view(from), buf_view(&end)}, false, pay_for_row, &left) != ST_OK)
            left -= FAILURE_PRICE;
        if (!rows_has_read_ahead(r)) atomic_store_explicit(&r->has_read_ahead, true, memory_order_relaxed);
    }
    r->page_misses = page_misses; /* no fetch follows that would make up for one */
    buf_deinit(&end);
    return MAX(STEP_PRICE - left, SCAN_PRICE);
}

/* ---- while the store is idle ---- */

static void end_run(struct read_ahead *a, size_t i)
{
    buf_deinit(&a->runs[i].lo);
    buf_deinit(&a->runs[i].hi);
    a->runs[i] = a->runs[--a->run_count];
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
    if (r->ahead.run_count != 0) env_timer_start(&r->ahead.timer, ns);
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

static void step_next_run(struct rows *r)
{
    struct read_ahead *a = &r->ahead;
    size_t i = a->next_run++ % a->run_count;
    int64_t price = step(r, &a->runs[i].lo, buf_view(&a->runs[i].hi));
    a->idle_credit -= price;
    if (a->runs[i].lo.n == 0 || price >= FAILURE_PRICE) end_run(a, i);
}

void read_ahead_on_timer(struct env_timer *timer)
{
    struct rows *r = CONTAINER_OF(timer, struct rows, ahead.timer);
    struct read_ahead *a = &r->ahead;
    if (a->idle_credit < STEP_PRICE || !has_room(r) || rows_read_mode(r) != ENGINE_PAGE_CACHE)
        while (a->run_count != 0) end_run(a, 0);
    if (a->run_count == 0) return;
    bool is_idle = count_uses(r) - a->uses <= IDLE_USES_MAX;
    if (is_idle) step_next_run(r);
    wait_for_idleness(r, is_idle ? STEP_REST_NS : IDLE_NS);
}

bool read_ahead_after_miss(struct rows *r, struct bytes lo, struct bytes hi)
{
    struct read_ahead *a = &r->ahead;
    if (!in_range(buf_view(&a->from), lo, hi)) return false;
    begin_run(r, buf_view(&a->from), hi);
    if (a->credit < STEP_PRICE) return false;
    a->credit -= step(r, &a->from, hi);
    return true;
}
