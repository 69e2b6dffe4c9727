/* read_ahead.c - decides when reading ahead pays, and fills the gaps between cached ranges.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The engine takes as long to find one row as to step over dozens. A cache that learns only what was asked for needs a miss for
 * every row of a table, and until then other shards must send their reads to this one.
 *
 * Each miss earns credit for once or twice the work that it took, which bounds the cost of reading ahead in vain.
 * Writes take credit away, as they have to keep cached ranges up to date. All prices are in bytes of rows that are stepped over. */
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
};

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
    a->credit = MIN(a->credit + (is_scan ? SCAN_PRICE : GET_PRICE), 2 * STEP_PRICE);
}

/* Half of the memory for ranges stays for those that were asked for. */
static bool has_room(const struct rows *r)
{
    uint64_t scanned = range_cache_bytes(r->scanned) + SPARE_BYTES_MIN;
    return scanned < r->bytes_max / SCANNED_SHARE / 2 && r->stats.bytes + scanned < r->bytes_max / 4 * 3;
}

bool read_ahead_end_read(struct rows *r)
{
    r->ahead.counts_misses = false;
    return r->ahead.from.n != 0 && r->ahead.credit >= STEP_PRICE && has_room(r) &&
           rows_read_mode(r) == ENGINE_PAGE_CACHE;
}

static bool pay_for_row(void *ctx, struct bytes key, struct bytes value)
{
    int64_t *left = ctx;
    *left -= range_cache_takes_row(key, value) ? ROW_PRICE + (int64_t)(key.n + value.n) : FAILURE_PRICE;
    return *left > 0;
}

void read_ahead_step(struct rows *r, struct bytes lo, struct bytes hi)
{
    struct read_ahead *a = &r->ahead;
    struct buf start = {0};
    struct key_range gaps;
    int64_t left = STEP_PRICE;
    unsigned page_misses = r->page_misses;
    ASSERT(!a->counts_misses && hi.n != 0);
    rows_take_in_past(r);
    while (left > SCAN_PRICE && in_range(buf_view(&a->from), lo, hi) &&
           range_cache_find_gaps(r->scanned, (struct key_range){buf_view(&a->from), hi}, REREAD_BYTES_MAX, &gaps)) {
        buf_clear(&start);
        buf_put_bytes(&start, gaps.lo);
        buf_clear(&a->from);
        buf_put_bytes(&a->from, gaps.hi);
        left -= SCAN_PRICE;
        if (rows_scan_range(r, (struct key_range){buf_view(&start), buf_view(&a->from)}, false, pay_for_row, &left) !=
            ST_OK)
            left -= FAILURE_PRICE;
        if (!rows_has_read_ahead(r)) atomic_store_explicit(&r->has_read_ahead, true, memory_order_relaxed);
    }
    a->credit -= MAX(STEP_PRICE - left, SCAN_PRICE);
    r->page_misses = page_misses; /* no fetch follows that would make up for one */
    buf_deinit(&start);
}
