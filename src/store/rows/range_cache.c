/* range_cache.c - ranges of keys of which all rows are in memory, in order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A span is a range of keys with all its rows, packed into a few kilobytes. Spans do not overlap, and are found by their ends. A
 * longer range is a chain of spans, each of which begins where the last one ends. Dropping a span is always right, so that is the
 * answer to whatever would be costly to keep up with.
 *
 * A scan that leaves a chain reads all the rest from the engine, and its rows replace the spans that lie there. To return to the
 * cache at each of those would cost an iterator for every gap.
 *
 * A span that nobody has read for a few periods is *idle*. It costs nothing but memory, so it stays until that is needed, or until a
 * write would have to keep it up to date. A span also goes once the writes since its last read have cost about as much as reading it
 * from the engine again. Of writes that follow each other in one span only the first counts, as only that one waits for memory. */
#include "store/rows/range_cache.h"

#include <stdatomic.h>

#include "base/buf_array.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/status.h"
#include "env/latch.h"
#include "store/engine/ordered.h"
#include "store/rows/history.h"

enum {
    ROW_HEAD_BYTES = 2,       /* the length of its key; then the key and the value */
    ROW_BYTES_MAX = 2048,     /* also of a bound */
    SPAN_BYTES_MAX = 8192,    /* of its rows; a fuller one is split */
    SPAN_FILL_BYTES = 4096,   /* a span is made, or merged, no fuller than this */
    SPAN_COST = 128,          /* counted for its allocations and its place in the index */
    FILL_BYTES_MAX = 1 << 18, /* of one scan */
    READ_AHEAD_ROWS = 32,
    FULL_ADMITS_ONE_IN = 8,
    IDLE_PERIODS = 6,
    SECOND_CHANCES_MAX = 64,
    PASSED_SPANS_MAX = 2048, /* in search of a gap */
    AGED_SPANS_MAX = 1024,   /* in one call */
    FINGERS = 16,
    UNREAD_WRITES_MAX = 32,
};

/* Rows one after the other. */
struct packed {
    struct buf bytes;
    struct buf starts; /* uint32_t: where each begins */
};

struct span {
    struct link by_use;
    struct ordered_row *end; /* its entry in the index, whose key is its hi */
    struct buf lo;
    struct packed rows;
    size_t cost; /* as it is counted in range_cache.bytes */
    uint32_t read_in;
    uint8_t unread_writes;
    bool read_since_split, is_idle;
    _Atomic bool peeked; /* by another shard, since it last came to the end of by_use */
    uint64_t number;
};

/* Two neighbours among the spans' ends, between which a key lay. NULL: there is none on that side. */
struct finger {
    const struct ordered_row *below, *above;
    uint64_t changes; /* of the ends, when it was set. All zero is right for an empty cache */
};

struct range_cache {
    struct ordered ends; /* of struct span */
    struct list by_use;  /* the one read longest ago first */
    struct list idle;    /* likewise; these are not in by_use */
    struct latch *latch; /* NULL: no other shard reads */
    struct map numbered; /* number → struct span, once there is a latch */
    uint64_t last_number, last_written;
    uint64_t bytes, idle_bytes, bytes_max;
    struct finger fingers[FINGERS]; /* by the space of a key, as rows and their history are written in turn */
    uint32_t period;
    unsigned turned_away; /* scans since the last one that was admitted while it was full */
    struct {
        struct buf lo, hi;
        struct packed rows; /* in the order of the scan */
        bool reverse;
        bool admitted;
        bool taking; /* it has every row so far */
        unsigned ahead_left;
    } fill;
};

/* ---- packed rows ---- */

static size_t packed_count(const struct packed *p) { return BUF_COUNT(p->starts, uint32_t); }

static size_t packed_start(const struct packed *p, size_t i)
{
    return i < packed_count(p) ? BUF_ITEMS(p->starts, uint32_t)[i] : p->bytes.n;
}

static struct bytes packed_key(const struct packed *p, size_t i)
{
    const uint8_t *row = p->bytes.p + BUF_ITEMS(p->starts, uint32_t)[i];
    return bytes_of(row + ROW_HEAD_BYTES, get_u16(row));
}

static struct bytes packed_value(const struct packed *p, size_t i)
{
    struct bytes key = packed_key(p, i);
    return bytes_of(key.p + key.n, (size_t)(p->bytes.p + packed_start(p, i + 1) - (key.p + key.n)));
}

/* How many rows are below the key. */
static size_t packed_below(const struct packed *p, struct bytes key)
{
    size_t lo = 0, hi = packed_count(p);
    while (lo < hi) {
        size_t middle = lo + (hi - lo) / 2;
        if (bytes_compare(packed_key(p, middle), key) < 0) lo = middle + 1;
        else hi = middle;
    }
    return lo;
}

/* Replaces `removed` bytes at a place by `added` ones, which the caller fills in. */
static uint8_t *splice(struct buf *b, size_t at, size_t removed, size_t added)
{
    size_t tail = b->n - at - removed;
    if (added > removed) buf_extend(b, added - removed);
    else b->n -= removed - added;
    if (tail != 0 && added != removed) memmove(b->p + at + added, b->p + at + removed, tail);
    return b->p + at;
}

/* Replaces `removed` rows, from the ith on, by this one, or by none if the value is NULL. */
static void packed_replace(struct packed *p, size_t i, size_t removed, struct bytes key, const struct bytes *value)
{
    size_t start = packed_start(p, i), old_bytes = packed_start(p, i + removed) - start;
    size_t added = value != NULL, new_bytes = value != NULL ? ROW_HEAD_BYTES + key.n + value->n : 0;
    if (removed + added == 0) return;
    uint8_t *row = splice(&p->bytes, start, old_bytes, new_bytes);
    splice(&p->starts, i * sizeof(uint32_t), removed * sizeof(uint32_t), added * sizeof(uint32_t));
    uint32_t *starts = BUF_ITEMS(p->starts, uint32_t);
    for (size_t k = i + added; k < packed_count(p); k++) starts[k] += (uint32_t)(new_bytes - old_bytes);
    if (value == NULL) return;
    starts[i] = (uint32_t)start;
    put_u16(row, (uint16_t)key.n);
    if (key.n != 0) memcpy(row + ROW_HEAD_BYTES, key.p, key.n);
    if (value->n != 0) memcpy(row + ROW_HEAD_BYTES + key.n, value->p, value->n);
}

static void packed_append(struct packed *to, const struct packed *from, size_t first, size_t end)
{
    if (first >= end) return;
    size_t start = packed_start(from, first);
    buf_reserve(&to->starts, (end - first) * sizeof(uint32_t));
    for (size_t i = first; i < end; i++)
        buf_put(&to->starts, &(uint32_t){(uint32_t)(to->bytes.n + packed_start(from, i) - start)}, sizeof(uint32_t));
    buf_put(&to->bytes, from->bytes.p + start, packed_start(from, end) - start);
}

static void packed_deinit(struct packed *p)
{
    buf_deinit(&p->bytes);
    buf_deinit(&p->starts);
}

bool range_cache_takes_row(struct bytes key, struct bytes value) { return key.n + value.n <= ROW_BYTES_MAX; }

/* ---- spans ---- */

static struct bytes span_lo(const struct span *s) { return buf_view(&s->lo); }
static struct bytes span_hi(const struct span *s) { return ordered_key(s->end); }

static struct span *span_at(const struct range_cache *c, struct ordered_place place)
{
    const struct ordered_row *end = ordered_at(&c->ends, place);
    return end != NULL ? end->value : NULL;
}

/* The place of the first span that ends above the key. */
static struct ordered_place seek_above(const struct range_cache *c, struct bytes key)
{
    struct ordered_place place = ordered_seek(&c->ends, key);
    const struct ordered_row *end = ordered_at(&c->ends, place);
    if (end != NULL && bytes_equal(ordered_key(end), key)) ordered_next(&c->ends, &place);
    return place;
}

static struct span *span_with(const struct range_cache *c, struct bytes key)
{
    struct span *s = span_at(c, seek_above(c, key));
    return s != NULL && bytes_compare(span_lo(s), key) <= 0 ? s : NULL;
}

/* As span_with, for the owner, whose keys often come in order. */
static struct span *span_near_last(struct range_cache *c, struct bytes key)
{
    struct finger *f = &c->fingers[key.n > HISTORY_SPACE_AT ? key.p[HISTORY_SPACE_AT] % FINGERS : 0];
    if (f->changes != c->ends.changes || (f->above != NULL && bytes_compare(key, ordered_key(f->above)) >= 0) ||
        (f->below != NULL && bytes_compare(key, ordered_key(f->below)) < 0)) {
        struct ordered_place place = seek_above(c, key);
        f->above = ordered_at(&c->ends, place);
        f->below = ordered_prev(&c->ends, &place) ? ordered_at(&c->ends, place) : NULL;
        f->changes = c->ends.changes;
    }
    struct span *s = f->above != NULL ? f->above->value : NULL;
    return s != NULL && bytes_compare(span_lo(s), key) <= 0 ? s : NULL;
}

static void count_again(struct range_cache *c, struct span *s)
{
    ASSERT(!s->is_idle);
    c->bytes -= s->cost;
    s->cost = SPAN_COST + sizeof *s + s->end->n + s->lo.cap + s->rows.bytes.cap + s->rows.starts.cap;
    c->bytes += s->cost;
}

/* It has no rows yet, and is not counted. */
static struct span *span_new(struct range_cache *c, struct bytes lo, struct bytes hi)
{
    ASSERT(bytes_compare(lo, hi) < 0);
    latch_close(c->latch);
    struct span *s = mem_zalloc(sizeof *s);
    s->number = ++c->last_number;
    if (c->latch != NULL) map_set(&c->numbered, s->number, s);
    buf_put_bytes(&s->lo, lo);
    s->end = ordered_insert(&c->ends, hi);
    ASSERT(s->end->value == NULL);
    s->end->value = s;
    s->read_in = c->period;
    list_push_back(&c->by_use, &s->by_use);
    return s;
}

static void span_drop(struct range_cache *c, struct span *s)
{
    latch_close(c->latch);
    if (c->latch != NULL) map_remove(&c->numbered, s->number);
    c->bytes -= s->cost;
    if (s->is_idle) c->idle_bytes -= s->cost;
    link_remove(&s->by_use);
    ordered_remove(&c->ends, span_hi(s));
    buf_deinit(&s->lo);
    packed_deinit(&s->rows);
    mem_free(s);
}

/* It becomes the first of the spans in use. */
static void wake(struct range_cache *c, struct span *s)
{
    if (!s->is_idle) return;
    s->is_idle = false;
    c->idle_bytes -= s->cost;
    link_remove(&s->by_use);
    link_insert_after(&c->by_use.head, &s->by_use);
}

/* The keys below `at`, which lies inside the span, go to a new one. `at` may be one of its rows' keys. */
static void span_split(struct range_cache *c, struct span *s, struct bytes at)
{
    wake(c, s);
    struct span *left = span_new(c, span_lo(s), at);
    struct packed right = {0};
    size_t below = packed_below(&s->rows, at);
    link_remove(&left->by_use);
    link_insert_after(&s->by_use, &left->by_use);
    left->read_in = s->read_in;
    s->read_since_split = false;
    atomic_store_explicit(&s->peeked, false, memory_order_relaxed);
    packed_append(&left->rows, &s->rows, 0, below);
    packed_append(&right, &s->rows, below, packed_count(&s->rows));
    packed_deinit(&s->rows);
    s->rows = right;
    buf_clear(&s->lo);
    buf_put_bytes(&s->lo, span_hi(left));
    count_again(c, left);
    count_again(c, s);
}

/* Makes one span of the two that meet at the key, if both are there and small. So the head of a queue, which is scanned
 * from the same key while its rows are deleted, does not become a long chain of empty spans. */
static void merge_at(struct range_cache *c, struct bytes key)
{
    struct ordered_place place = ordered_seek(&c->ends, key);
    struct span *left = span_at(c, place);
    if (left == NULL || !bytes_equal(span_hi(left), key)) return;
    ordered_next(&c->ends, &place);
    struct span *right = span_at(c, place);
    if (right == NULL || !bytes_equal(span_lo(right), key)) return;
    if (left->rows.bytes.n != 0 && left->rows.bytes.n + right->rows.bytes.n > SPAN_FILL_BYTES) return;
    latch_close(c->latch);
    struct packed rows = {0};
    struct buf lo = right->lo;
    wake(c, right);
    packed_append(&rows, &left->rows, 0, packed_count(&left->rows));
    packed_append(&rows, &right->rows, 0, packed_count(&right->rows));
    packed_deinit(&right->rows);
    right->rows = rows;
    right->lo = left->lo;
    left->lo = lo;
    span_drop(c, left);
    count_again(c, right);
}

static void note_read(struct range_cache *c, struct span *s)
{
    s->unread_writes = 0;
    s->read_since_split = true;
    wake(c, s);
    s->read_in = c->period;
    link_remove(&s->by_use);
    list_push_back(&c->by_use, &s->by_use);
}

static bool is_peeked(const struct span *s) { return atomic_load_explicit(&s->peeked, memory_order_relaxed); }

static void give_second_chance(struct range_cache *c, struct span *s)
{
    atomic_store_explicit(&s->peeked, false, memory_order_relaxed);
    note_read(c, s);
}

static struct span *least_used(struct range_cache *c)
{
    return CONTAINER_OF(list_first(list_empty(&c->idle) ? &c->by_use : &c->idle), struct span, by_use);
}

static void make_room(struct range_cache *c)
{
    for (unsigned chances = SECOND_CHANCES_MAX; c->bytes > c->bytes_max;) {
        struct span *s = least_used(c);
        if (!is_peeked(s) || chances == 0) {
            span_drop(c, s);
            continue;
        }
        chances--;
        give_second_chance(c, s);
    }
}

/* ---- changes ---- */

static bool is_worth_a_write(struct range_cache *c, struct span *s)
{
    s->unread_writes += s->number != c->last_written;
    c->last_written = s->number;
    if (s->unread_writes > UNREAD_WRITES_MAX && is_peeked(s)) give_second_chance(c, s);
    return !s->is_idle && s->unread_writes <= UNREAD_WRITES_MAX;
}

void range_cache_write(struct range_cache *c, struct bytes key, const struct bytes *value)
{
    struct span *s = span_near_last(c, key);
    if (s == NULL) return;
    latch_close(c->latch);
    if (!is_worth_a_write(c, s) || (value != NULL && !range_cache_takes_row(key, *value))) {
        span_drop(c, s);
        return;
    }
    size_t i = packed_below(&s->rows, key);
    bool replaces = i < packed_count(&s->rows) && bytes_equal(packed_key(&s->rows, i), key);
    packed_replace(&s->rows, i, replaces, key, value);
    count_again(c, s);
    if (s->rows.bytes.n > SPAN_BYTES_MAX) {
        /* A scan of an empty table must not make a copy of all that is then loaded into it. */
        if (s->read_since_split) span_split(c, s, packed_key(&s->rows, packed_count(&s->rows) / 2));
        else span_drop(c, s);
    } else if (replaces && s->rows.bytes.n == 0) {
        merge_at(c, span_hi(s));
    }
    make_room(c);
}

void range_cache_forget_row(struct range_cache *c, struct bytes key)
{
    struct span *s = span_near_last(c, key);
    if (s != NULL) span_drop(c, s);
}

/* Afterwards no span has keys on both sides of this one. */
static void cut_at(struct range_cache *c, struct bytes key)
{
    struct span *s = span_with(c, key);
    if (s == NULL || bytes_equal(span_lo(s), key)) return;
    if (key.n <= ROW_BYTES_MAX) span_split(c, s, key);
    else span_drop(c, s);
}

void range_cache_forget(struct range_cache *c, struct key_range range)
{
    struct span *s = span_at(c, seek_above(c, range.lo));
    bool has_end = range.hi.n != 0;
    if (s == NULL || (has_end && bytes_compare(span_lo(s), range.hi) >= 0)) return;
    cut_at(c, range.lo);
    if (has_end) cut_at(c, range.hi);
    while ((s = span_at(c, seek_above(c, range.lo))) != NULL && (!has_end || bytes_compare(span_lo(s), range.hi) < 0))
        span_drop(c, s);
    make_room(c);
}

/* ---- scans ---- */

/* Gives the span's rows within the range, and takes the span's keys off the range. True: the scan is over. */
static bool scan_span(const struct span *s, struct key_range *range, bool reverse,
                      bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    bool has_start = bytes_compare(span_lo(s), range->lo) <= 0, has_end = bytes_compare(range->hi, span_hi(s)) <= 0;
    size_t first = has_start ? packed_below(&s->rows, range->lo) : 0;
    size_t end = has_end ? packed_below(&s->rows, range->hi) : packed_count(&s->rows);
    while (first < end) {
        size_t i = reverse ? --end : first++;
        if (!each(ctx, packed_key(&s->rows, i), packed_value(&s->rows, i))) return true;
    }
    if (reverse) range->hi = span_lo(s);
    else range->lo = span_hi(s);
    return has_start && has_end;
}

/* Where the scans go all over a range that does not fit, copying their rows is in vain. So a full cache takes only a few. */
static bool admits(struct range_cache *c, struct key_range range)
{
    if (range.hi.n == 0 || range.lo.n > ROW_BYTES_MAX || range.hi.n > ROW_BYTES_MAX) return false;
    if (c->bytes - c->idle_bytes < c->bytes_max - c->bytes_max / 16) return true;
    c->turned_away = (c->turned_away + 1) % FULL_ADMITS_ONE_IN;
    return c->turned_away == 0;
}

static void fill_begin(struct range_cache *c, struct key_range range, bool reverse, bool extends_chain)
{
    c->fill.admitted = c->fill.taking = admits(c, range);
    if (!c->fill.admitted) return;
    c->fill.reverse = reverse;
    c->fill.ahead_left = extends_chain ? READ_AHEAD_ROWS : 0; /* its next scan is likely to go a little further again */
    c->fill.lo.n = c->fill.hi.n = c->fill.rows.bytes.n = c->fill.rows.starts.n = 0;
    buf_put_bytes(&c->fill.lo, range.lo);
    buf_put_bytes(&c->fill.hi, range.hi);
}

static struct ordered_place first_place(const struct range_cache *c, struct key_range range, bool reverse)
{
    return reverse ? ordered_seek(&c->ends, range.hi) : seek_above(c, range.lo);
}

/* The span at the place, if the rest of a scan begins in it; else NULL. The place moves on. */
static struct span *next_span(const struct range_cache *c, struct ordered_place *place, struct key_range rest,
                              bool reverse)
{
    struct span *s = span_at(c, *place);
    if (s == NULL) return NULL;
    bool goes_on = reverse ? bytes_compare(span_lo(s), rest.hi) < 0 && bytes_compare(rest.hi, span_hi(s)) <= 0
                           : bytes_compare(span_lo(s), rest.lo) <= 0;
    if (!goes_on) return NULL;
    if (reverse) ordered_prev(&c->ends, place); /* if it is the first, it stays, and does not go on */
    else ordered_next(&c->ends, place);
    return s;
}

bool range_cache_scan(struct range_cache *c, struct key_range *range, bool reverse,
                      bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    struct ordered_place place = first_place(c, *range, reverse);
    bool began_here = false;
    c->fill.admitted = c->fill.taking = false;
    if (range->hi.n == 0) return false;
    for (struct span *s; (s = next_span(c, &place, *range, reverse)) != NULL; began_here = true) {
        note_read(c, s);
        if (scan_span(s, range, reverse, each, ctx)) return true;
    }
    fill_begin(c, *range, reverse, began_here);
    return false;
}

bool range_cache_peek(const struct range_cache *c, struct range_peek peek)
{
    struct ordered_place place = first_place(c, peek.range, peek.reverse);
    if (peek.range.hi.n == 0) return false;
    for (const struct span *s; (s = next_span(c, &place, peek.range, peek.reverse)) != NULL;) {
        if (!is_peeked(s)) peek.unmarked(peek.unmarked_ctx, s->number);
        if (scan_span(s, &peek.range, peek.reverse, peek.each, peek.ctx)) return true;
    }
    return false;
}

void range_cache_mark_peeked(struct range_cache *c, uint64_t span)
{
    struct span *s = map_get(&c->numbered, span);
    if (s == NULL) return;
    s->read_since_split = true;
    wake(c, s);
    atomic_store_explicit(&s->peeked, true, memory_order_relaxed);
}

void range_cache_fill_row(struct range_cache *c, struct bytes key, struct bytes value)
{
    struct packed *rows = &c->fill.rows;
    c->fill.taking = c->fill.taking && range_cache_takes_row(key, value) &&
                     rows->bytes.n < MIN(FILL_BYTES_MAX, c->bytes_max / 4);
    if (!c->fill.taking) return;
    buf_put(&rows->starts, &(uint32_t){(uint32_t)rows->bytes.n}, sizeof(uint32_t));
    put_u16(buf_extend(&rows->bytes, ROW_HEAD_BYTES), (uint16_t)key.n);
    buf_put_bytes(&rows->bytes, key);
    buf_put_bytes(&rows->bytes, value);
}

bool range_cache_reads_ahead(struct range_cache *c)
{
    if (!c->fill.taking || c->fill.ahead_left == 0) return false;
    c->fill.ahead_left--;
    return true;
}

/* Makes a chain of the range and its rows, which are in rising order. */
static void add_chain(struct range_cache *c, struct key_range range, const struct packed *rows)
{
    size_t first = 0, count = packed_count(rows);
    do {
        size_t end = MIN(first + 1, count);
        while (end < count && packed_start(rows, end + 1) - packed_start(rows, first) <= SPAN_FILL_BYTES) end++;
        struct span *s = span_new(c, first == 0 ? range.lo : packed_key(rows, first),
                                  end == count ? range.hi : packed_key(rows, end));
        packed_append(&s->rows, rows, first, end);
        count_again(c, s);
        first = end;
    } while (first < count);
}

void range_cache_fill_end(struct range_cache *c, bool range_has_no_more)
{
    struct packed *rows = &c->fill.rows, rising = {0};
    size_t count = packed_count(rows);
    bool is_whole = c->fill.taking && range_has_no_more;
    if (!c->fill.admitted || (count == 0 && !is_whole)) return;
    c->fill.admitted = c->fill.taking = false;
    if (!latch_try_close(c->latch)) return;
    if (!is_whole) { /* it is complete as far as its last row */
        struct buf *edge = c->fill.reverse ? &c->fill.lo : &c->fill.hi;
        buf_clear(edge);
        buf_put_bytes(edge, packed_key(rows, count - 1));
        if (!c->fill.reverse) buf_put_u8(edge, 0);
    }
    for (size_t i = count; c->fill.reverse && i > 0; i--) packed_append(&rising, rows, i - 1, i);
    struct key_range range = {buf_view(&c->fill.lo), buf_view(&c->fill.hi)};
    range_cache_forget(c, range);
    add_chain(c, range, c->fill.reverse ? &rising : rows);
    packed_deinit(&rising);
    merge_at(c, range.lo);
    merge_at(c, range.hi);
    make_room(c);
}

/* ---- single rows, and gaps ---- */

static enum status find_row(const struct span *s, struct bytes key, struct bytes *out)
{
    size_t i = packed_below(&s->rows, key);
    if (i == packed_count(&s->rows) || !bytes_equal(packed_key(&s->rows, i), key)) return ST_NOT_FOUND;
    *out = packed_value(&s->rows, i);
    return ST_OK;
}

enum status range_cache_get(struct range_cache *c, struct bytes key, struct bytes *out)
{
    struct span *s = span_near_last(c, key);
    if (s == NULL) return ST_NOT_READY;
    if (s->read_in != c->period) note_read(c, s);
    s->unread_writes = 0;
    return find_row(s, key, out);
}

enum status range_cache_peek_row(const struct range_cache *c, struct bytes key, struct bytes *out,
                                 uint64_t *out_unmarked)
{
    const struct span *s = span_with(c, key);
    if (s == NULL) return ST_NOT_READY;
    *out_unmarked = is_peeked(s) ? 0 : s->number;
    return find_row(s, key, out);
}

bool range_cache_find_gaps(const struct range_cache *c, struct key_range range, size_t cached_bytes_max,
                           struct key_range *out)
{
    struct ordered_place place = seek_above(c, range.lo);
    const struct span *s;
    for (unsigned passed = 0; (s = next_span(c, &place, range, false)) != NULL; range.lo = span_hi(s))
        if (++passed == PASSED_SPANS_MAX) {
            *out = (struct key_range){range.lo, range.lo};
            return true;
        }
    if (bytes_compare(range.lo, range.hi) >= 0) return false;
    struct key_range chain = {range.lo, range.lo};
    for (size_t cached = 0; (s = span_at(c, place)) != NULL && bytes_compare(span_lo(s), range.hi) < 0;
         ordered_next(&c->ends, &place)) {
        if (!bytes_equal(chain.hi, span_lo(s))) chain.lo = span_lo(s);
        chain.hi = span_hi(s);
        cached += SPAN_COST + s->rows.bytes.n;
        if (cached > cached_bytes_max) range.hi = chain.lo;
    }
    ASSERT(bytes_compare(range.lo, range.hi) < 0);
    *out = range;
    return true;
}

/* ---- life ---- */

bool range_cache_age(struct range_cache *c, bool same_period)
{
    c->period += !same_period;
    for (unsigned aged = 0; !list_empty(&c->by_use); aged++) {
        struct span *s = CONTAINER_OF(list_first(&c->by_use), struct span, by_use);
        if (c->period - s->read_in <= IDLE_PERIODS) break;
        if (aged == AGED_SPANS_MAX) return true;
        if (is_peeked(s)) {
            give_second_chance(c, s);
            continue;
        }
        s->is_idle = true;
        c->idle_bytes += s->cost;
        link_remove(&s->by_use);
        list_push_back(&c->idle, &s->by_use);
    }
    return false;
}

bool range_cache_drop_idle(struct range_cache *c)
{
    for (unsigned dropped = 0; !list_empty(&c->idle); dropped++) {
        if (dropped == AGED_SPANS_MAX || !latch_try_close(c->latch)) return true;
        span_drop(c, least_used(c));
    }
    return false;
}

struct range_cache *range_cache_new(uint64_t bytes_max)
{
    struct range_cache *c = mem_zalloc(sizeof *c);
    c->bytes_max = bytes_max;
    list_init(&c->by_use);
    list_init(&c->idle);
    return c;
}

void range_cache_share(struct range_cache *c, struct latch *latch)
{
    struct ordered_place place = {0};
    c->latch = latch;
    for (struct span *s; (s = span_at(c, place)) != NULL; ordered_next(&c->ends, &place))
        map_set(&c->numbered, s->number, s);
}

void range_cache_free(struct range_cache *c)
{
    while (c->ends.rows != 0) span_drop(c, least_used(c));
    ASSERT(c->bytes == 0 && c->idle_bytes == 0);
    map_deinit(&c->numbered);
    ordered_deinit(&c->ends);
    buf_deinit(&c->fill.lo);
    buf_deinit(&c->fill.hi);
    packed_deinit(&c->fill.rows);
    mem_free(c);
}

void range_cache_set_limit(struct range_cache *c, uint64_t bytes_max)
{
    c->bytes_max = bytes_max;
    make_room(c);
}

uint64_t range_cache_bytes(const struct range_cache *c) { return c->bytes; }
uint64_t range_cache_idle_bytes(const struct range_cache *c) { return c->idle_bytes; }
