/* rows_scan.c - scans on the event loop: from cached ranges, or from the engine's memory merged with the dirty rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "store/rows/rows_internal.h"

#define SCANNED_PERIOD_NS (10 * NS_PER_S)

static int by_key(const void *a, const void *b)
{
    const struct dirty *x = a, *y = b;
    if (x->first != y->first) return x->first < y->first ? -1 : 1;
    return bytes_compare(key_of(x->row), key_of(y->row));
}

/* Sorts what came since the last time, and merges it from the back. */
static void dirty_sort(struct rows *r)
{
    size_t old = r->dirty_sorted, fresh = r->dirty_n - old;
    if (fresh == 0) return;
    qsort(r->dirty + old, fresh, sizeof *r->dirty, by_key);
    if (old != 0) {
        struct dirty *tail = mem_copy(r->dirty + old, fresh * sizeof *tail);
        for (size_t at = r->dirty_n; fresh > 0;) {
            bool take_old = old > 0 && by_key(&r->dirty[old - 1], &tail[fresh - 1]) > 0;
            r->dirty[--at] = take_old ? r->dirty[--old] : tail[--fresh];
        }
        mem_free(tail);
    }
    r->dirty_sorted = r->dirty_n;
}

/* Moves off rows that a deletion still to be flushed covers. */
static void skip_deleted(const struct rows *r, struct engine_iter *it, bool reverse)
{
    const struct range *g;
    while (r->ranges_n != 0 && engine_iter_valid(it) && (g = rows_deleted_range(r, engine_iter_key(it))) != NULL) {
        if (!reverse) {
            engine_iter_seek(it, buf_view(&g->hi));
        } else {
            engine_iter_seek_prev(it, buf_view(&g->lo));
            if (engine_iter_valid(it) && bytes_equal(engine_iter_key(it), buf_view(&g->lo))) engine_iter_prev(it);
        }
    }
}

static void step(const struct rows *r, struct engine_iter *it, bool reverse)
{
    if (reverse) engine_iter_prev(it);
    else engine_iter_next(it);
    skip_deleted(r, it, reverse);
}

/* Two ordered streams, the engine's rows and the dirty ones [at, at + left); of equal keys the dirty row counts. */
static enum status merge(struct rows *r, struct engine_iter *it, size_t at, size_t left, bool reverse,
                         bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    for (;;) {
        bool have = engine_iter_valid(it);
        if (!have) {
            enum status st = engine_iter_status(it, NULL);
            if (st != ST_OK) return st;
            if (left == 0) return ST_OK;
        }
        const struct dirty *d = left != 0 ? &r->dirty[reverse ? at + left - 1 : at] : NULL;
        const struct row *w = d != NULL ? d->row : NULL;
        int c = w == NULL ? 1 : !have ? -1 : bytes_compare(key_of(w), engine_iter_key(it));
        if (w != NULL && have && reverse) c = -c;
        if (c > 0) {
            if (!each(ctx, engine_iter_key(it), engine_iter_value(it))) return ST_OK;
        } else {
            left--;
            if (!reverse) at++;
            if (w->kind == ROW_VALUE && !each(ctx, key_of(w), dirty_value(r, d))) return ST_OK;
        }
        if (c >= 0) step(r, it, reverse);
    }
}

/* The part of a scan that the engine answers. Its rows go to the caller and to the cache of ranges. */
struct filling_scan {
    struct range_cache *cache;
    bool (*each)(void *ctx, struct bytes key, struct bytes value);
    void *ctx;
    bool caller_has_enough, stopped;
};

static bool give_and_keep(void *ctx, struct bytes key, struct bytes value)
{
    struct filling_scan *s = ctx;
    range_cache_fill_row(s->cache, key, value);
    s->caller_has_enough = s->caller_has_enough || !s->each(s->ctx, key, value);
    s->stopped = s->caller_has_enough && !range_cache_reads_ahead(s->cache);
    return !s->stopped;
}

static enum status scan_engine(struct rows *r, struct key_range range, bool reverse, struct filling_scan *s)
{
    size_t at = 0, end = 0;
    if (r->stats.dirty != 0) {
        dirty_sort(r);
        at = rows_dirty_below(r, range.lo);
        end = range.hi.n != 0 ? rows_dirty_below(r, range.hi) : r->dirty_n;
    }
    enum engine_read mode = rows_read_mode(r);
    struct engine_iter *it = engine_iter_new(r->e, NULL, range.lo, range.hi, mode);
    if (reverse) engine_iter_last(it);
    else engine_iter_first(it);
    skip_deleted(r, it, reverse);
    enum status st = merge(r, it, at, end - at, reverse, give_and_keep, s);
    if (mode == ENGINE_PAGE_CACHE) rows_count_page_reads(r, engine_iter_blocks_read(it), st);
    engine_iter_free(it);
    return st;
}

static void age_soon(struct rows *r)
{
    bool has_work = range_cache_bytes(r->scanned) != range_cache_idle_bytes(r->scanned) || r->wants_idle_ranges;
    if (has_work && r->ageing.due_ns == 0)
        env_timer_start(&r->ageing, r->ageing_goes_on ? STEP_REST_NS : SCANNED_PERIOD_NS);
}

/* Not at once: a scan may be under way. */
void rows_drop_idle_ranges_soon(struct rows *r)
{
    r->wants_idle_ranges = true;
    age_soon(r);
}

void rows_on_ageing(struct env_timer *timer)
{
    struct rows *r = CONTAINER_OF(timer, struct rows, ageing);
    r->ageing_goes_on = range_cache_age(r->scanned, r->ageing_goes_on);
    r->wants_idle_ranges = r->wants_idle_ranges && range_cache_drop_idle(r->scanned);
    r->ageing_goes_on = r->ageing_goes_on || r->wants_idle_ranges;
    age_soon(r);
}

enum status rows_scan(struct rows *r, struct bytes lo, struct bytes hi, bool reverse,
                      bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    if (hi.n != 0 && bytes_compare(lo, hi) >= 0) return ST_OK;
    if (r->failed_status != ST_OK && (hi.n == 0 || bytes_compare(buf_view(&r->failed_range.lo), hi) < 0) &&
        (r->failed_range.hi.n == 0 || bytes_compare(lo, buf_view(&r->failed_range.hi)) < 0)) {
        enum status st = r->failed_status;
        r->failed_status = ST_OK;
        return st;
    }
    return rows_scan_range(r, (struct key_range){lo, hi}, reverse, each, ctx);
}

void rows_set_worker_repeats_scans(struct rows *r, bool repeats) { r->cold_scans.worker_repeats = repeats; }

static bool leaves_scan_to_worker(struct rows *r)
{
    if (!r->cold_scans.worker_repeats || r->cold_scans.not_ready < ROWS_COLD_SCANS) return false;
    r->cold_scans.skipped = (r->cold_scans.skipped + 1) % ROWS_COLD_SCANS;
    return r->cold_scans.skipped != 0;
}

static void note_engine_scan(struct rows *r, enum status st)
{
    if (r->cold_scans.worker_repeats)
        r->cold_scans.not_ready = st == ST_NOT_READY ? MIN(r->cold_scans.not_ready + 1, (unsigned)ROWS_COLD_SCANS) : 0;
}

enum status rows_scan_range(struct rows *r, struct key_range range, bool reverse,
                            bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    struct key_range rest = range;
    rows_take_in_past(r);
    if (range_cache_scan(r->scanned, &rest, reverse, each, ctx)) {
        r->stats.scan_hits++;
        age_soon(r);
        return ST_OK;
    }
    if (leaves_scan_to_worker(r)) {
        range_cache_fill_end(r->scanned, false);
        return ST_NOT_READY;
    }
    struct filling_scan s = {r->scanned, each, ctx};
    uint64_t cached = range_cache_bytes(r->scanned);
    bool was_open = latch_is_open(r->latch); /* caching a range changes no answer */
    r->stats.scan_misses++;
    enum status st = scan_engine(r, rest, reverse, &s);
    note_engine_scan(r, s.caller_has_enough ? ST_OK : st);
    if (st == ST_OK) read_ahead_note_miss(r, reverse ? rest.hi : rest.lo, true);
    range_cache_fill_end(r->scanned, st == ST_OK && !s.stopped);
    if (range_cache_bytes(r->scanned) > cached) rows_make_room(r, range_cache_bytes(r->scanned) - cached);
    if (was_open) latch_open(r->latch);
    age_soon(r);
    return s.caller_has_enough ? ST_OK : st; /* what went wrong in reading ahead is not the caller's concern */
}
