/* txn_scan.c - reads of a transaction: ranges at a timestamp, and whether they have changed since.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/buf_array.h"
#include "base/mutation.h"
#include "model/kv/types/kv_patched.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_patched.h"
#include "model/txn/txn_proof.h"
#include "model/txn/txn_read.h"
#include "model/txn/txn_tuples.h"
#include "model/txn/txn_written.h"
#include "model/view/heads_view.h"
#include "model/view/history_blocks.h"
#include "model/view/history_seek.h"
#include "model/view/history_view.h"
#include "store/rows/history.h"

#define SCAN_BYTES       (1u << 20)
#define SHORT_PAGE_BYTES 2048u /* a scan that has answered so much ends with its budget, and is not left to a worker */
#define RANGES_MAX       1024u /* of one scan */
#define GAP_ROWS         8u    /* between two ranges, that one pass steps over */
#define WINDOW_HEADS     256u  /* a scan of the past gathers the history of this many keys at a time */
#define LOOKUP_HEADS     16u   /* looking up one key's past costs as much as gathering the history of so many */
#define LOOKUPS_AHEAD    16u   /* how many lookups a scan may make before it has passed those heads */

/* ---- ranges ---- */

static struct bytes head_row(struct txn_run *run, struct bytes key)
{
    struct buf *row = kv_temp(&run->kv);
    row_head(row, run->kv.view->table, run->kv.view->by, key);
    return buf_view(row);
}

struct intent txn_range_rows(struct txn_run *run, struct bytes lo, struct bytes hi)
{
    const struct op_view *view = run->kv.view;
    struct buf *first = kv_temp(&run->kv), *end = kv_temp(&run->kv);
    struct intent rows = {INTENT_READ, head_row(run, lo), head_row(run, hi)};
    row_range_of_space(first, end, view->table, view->lo, view->hi, SPACE_HEAD);
    if (bytes_compare(rows.lo, buf_view(first)) < 0) rows.lo = buf_view(first);
    if (hi.n == 0 || bytes_compare(rows.hi, buf_view(end)) > 0) rows.hi = buf_view(end);
    return rows;
}

void txn_add_range_lock_intent(struct txn_run *run, struct bytes lo, struct bytes hi)
{
    struct intent rows = txn_range_rows(run, lo, hi);
    rows.mode = INTENT_LOCK_EXCLUSIVE;
    intents_add(&run->intents, rows);
}

/* The leader has granted the range in its memory. That may lack the locks of transactions that were prepared under another leader. */
enum status txn_op_lock_range(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct txn_waiter waiter;
    txn_waiter_get(body, &waiter);
    struct bytes lo = reader_lp(body), hi = reader_lp(body);
    if (!reader_done(body) || !place_ordered(run->kv.view->by)) return txn_malformed(run);
    txn_add_range_lock_intent(run, lo, hi);
    struct intent_query query = {.intents = buf_view(&run->intents.encoded), .prepared_up_to = UINT64_MAX};
    uint64_t priority;
    run->number = run->kv.view->ts;
    return txn_directory_blocks(run->kv.view, &query, &priority);
}

struct change_search {
    struct txn_run *run;
    hlc_t since;
    struct intent rows;
    struct buf *row;
    bool found;
    enum status status;
};

static bool find_newer_head(void *ctx, struct bytes row, struct bytes value)
{
    struct change_search *s = ctx;
    struct kv_head head;
    s->status = kv_head_decode(value, &head) ? kv_through_rows(&s->run->kv, 1) : ST_CORRUPT;
    s->found = s->status == ST_OK && head.version > s->since;
    return s->status == ST_OK && !s->found;
}

static bool find_newer_history(void *ctx, struct bytes row, struct bytes value)
{
    struct change_search *s = ctx;
    hlc_t superseded = 0;
    buf_clear(s->row);
    bool known = history_key_decode(row, SPACE_HISTORY, SPACE_HEAD, s->row, &superseded);
    s->status = known ? kv_through_rows(&s->run->kv, 1) : ST_CORRUPT;
    s->found = superseded > s->since && bytes_compare(buf_view(s->row), s->rows.lo) >= 0 &&
               bytes_compare(buf_view(s->row), s->rows.hi) < 0;
    return s->status == ST_OK && !s->found;
}

enum status txn_range_changed(struct txn_run *run, struct bytes lo_row, struct bytes hi_row, hlc_t since,
                              bool *out_changed)
{
    struct op_view *view = run->kv.view;
    struct change_search s = {.run = run, .since = since, .rows = {.lo = lo_row, .hi = hi_row}};
    *out_changed = false;
    if (bytes_compare(lo_row, hi_row) >= 0) return ST_OK;
    enum status st = view->scan(view->ctx, lo_row, hi_row, false, find_newer_head, &s);
    if (st == ST_OK && s.status == ST_OK && !s.found && view->counters->last_delete > since) {
        struct buf *lo = kv_temp(&run->kv), *hi = kv_temp(&run->kv);
        s.row = kv_temp(&run->kv);
        s.found = !txn_has_history(view, since);
        history_rows_between(lo_row, hi_row, lo, hi);
        if (!s.found) st = history_scan_first_changes(view, buf_view(lo), buf_view(hi), since, find_newer_history, &s);
    }
    *out_changed = s.found;
    return st != ST_OK ? st : s.status;
}

/* The answer of a SCAN: for each row SCANNED_WHOLE or a size (txn_tuples.h) u8, key lp, version varint, value lp. Then 0 u8, and if the range goes on, the key at which
 * it was cut, to the end: the next lo, or in reverse the next hi. */
struct scan {
    struct txn_run *run;
    hlc_t ts;
    bool reverse;
    struct buf *lo, *hi; /* the head rows that are left */
    uint64_t rows_left;
    struct buf *key, *stopped_at; /* of the row last seen; the row that the scan has not passed */
    struct value_gaps *gaps;
    enum { SCAN_GOING, SCAN_FULL, SCAN_AT_LONG, SCAN_AT_NEWER, SCAN_AFTER_HISTORY } state;
    uint64_t windows, rows_left_after_history; /* of the last stretch that was read through history */
    uint64_t lookup_debt, rows_left_at_lookup; /* heads to pass until its lookups have paid; when that was counted */
    enum status status;
};

static bool scan_stop(struct scan *s, struct bytes row, int state)
{
    s->state = state;
    buf_clear(s->stopped_at);
    buf_put_bytes(s->stopped_at, row);
    return false;
}

/* A worker would read all the rows again, and from the engine. */
static bool page_ends_short(const struct txn_run *run)
{
    const uint64_t *budget = run->kv.view->budget;
    return budget != NULL && *budget < OP_ROW_COST && run->rest.n >= SHORT_PAGE_BYTES;
}

static void put_size(struct buf *out, uint64_t bytes)
{
    buf_put_varint(out, sizeof(uint32_t));
    buf_put_u32(out, (uint32_t)MIN(bytes, (uint64_t)UINT32_MAX));
}

static bool scan_row(void *ctx, struct bytes row, struct bytes value)
{
    struct scan *s = ctx;
    struct buf *out = &s->run->rest;
    struct kv_head head;
    struct row_parts parts;
    bool readable = kv_head_decode(value, &head) && row_parse(row, &parts);
    bool ends_short = page_ends_short(s->run);
    s->status = !readable ? ST_CORRUPT : ends_short ? ST_OK : kv_through_rows(&s->run->kv, 1);
    if (s->status != ST_OK) return false;
    struct bytes key = row_key_of(&parts, s->key);
    bool keys_only = s->run->header.flags & TXN_FLAG_KEYS_ONLY;
    if (s->rows_left == 0 || out->n >= SCAN_BYTES || ends_short) return scan_stop(s, row, SCAN_FULL);
    if (head.version > s->ts) return scan_stop(s, row, SCAN_AT_NEWER);
    if (head.type != KV_TYPE_LOCK && kv_head_expired(&head, hlc_ms(s->ts))) return true;
    s->rows_left--;
    uint64_t whole_bytes = head.type == KV_STRING ? head.text.n : head.count;
    buf_put_u8(out, txn_project(s->run, &head) ? (uint8_t)(64 - __builtin_clzll(whole_bytes)) : SCANNED_WHOLE);
    buf_put_lp(out, key);
    buf_put_varint(out, head.version);
    bool leaves_gap = head.is_patched && head.count <= SCAN_BYTES && !keys_only;
    if (head.type == KV_LONG && !keys_only && !leaves_gap) return scan_stop(s, row, SCAN_AT_LONG);
    if (leaves_gap) value_gaps_add(s->gaps, s->run, &parts.at, &head);
    else if (keys_only && s->run->header.flags & TXN_FLAG_SIZES)
        put_size(out, head.type == KV_STRING || head.type == KV_LONG ? whole_bytes : 0);
    else buf_put_lp(out, head.type == KV_STRING && !keys_only ? head.text : (struct bytes){0});
    return true;
}

/* What is left begins at the row where the scan stopped, or just past it. */
static void scan_resume(struct scan *s, bool past)
{
    struct buf *edge = s->reverse ? s->hi : s->lo;
    buf_clear(edge);
    buf_put_bytes(edge, buf_view(s->stopped_at));
    if (past != s->reverse) buf_put_u8(edge, 0);
    s->state = SCAN_GOING;
}

struct window {
    unsigned heads_left;
    struct buf *end;
};

static bool find_window_end(void *ctx, struct bytes row, struct bytes value)
{
    struct window *w = ctx;
    if (w->heads_left-- != 0) return true;
    buf_put_bytes(w->end, row);
    return false;
}

/* Scans through history, a window of keys at a time, so that a short page does not pay for a long range. That costs about three times
 * as much as reading heads, and in a large table the next changed row is mostly far away. So it stops after one window, unless the
 * scan has had to come back soon: then it takes twice as many as the last time. */
static enum status scan_past(struct scan *s)
{
    struct op_view *view = s->run->kv.view;
    struct history_reader then;
    struct buf end = {0};
    enum status st = ST_OK;
    bool is_back_soon = s->windows != 0 && s->rows_left_after_history - s->rows_left < WINDOW_HEADS;
    uint64_t windows_left = s->windows = is_back_soon ? MIN(2 * s->windows, (uint64_t)UINT32_MAX) : 1;
    history_reader_init(&then, view, s->ts, view->ts);
    do {
        struct window w = {(unsigned)MIN(s->rows_left + 1, WINDOW_HEADS), &end};
        buf_clear(&end);
        if (!s->reverse) st = view->scan(view->ctx, buf_view(s->lo), buf_view(s->hi), false, find_window_end, &w);
        struct bytes hi = buf_view(end.n != 0 ? &end : s->hi);
        if (st == ST_OK) st = then.view.scan(then.view.ctx, buf_view(s->lo), hi, s->reverse, scan_row, s);
        if (st == ST_OK && s->status == ST_OK) st = kv_through_rows(&s->run->kv, WINDOW_HEADS / 8);
        if (s->state != SCAN_GOING || end.n == 0) break;
        buf_clear(s->lo);
        buf_put_bytes(s->lo, buf_view(&end));
        if (--windows_left == 0) s->state = SCAN_AFTER_HISTORY;
    } while (st == ST_OK && s->status == ST_OK && s->state == SCAN_GOING);
    s->rows_left_after_history = s->rows_left_at_lookup = s->rows_left;
    history_reader_deinit(&then);
    buf_deinit(&end);
    return st;
}

/* The scan has stopped at a head that is newer than its time. While such heads are few, each is looked up by itself, which reads
 * no history of the others. So is any whose versions scan_past would have to step through. */
static bool chooses_lookup(struct scan *s)
{
    const struct op_view *view = s->run->kv.view;
    if (s->run->header.flags & TXN_FLAG_UNCERTAIN || !txn_has_history(view, s->ts)) return false;
    if (view->counters->last_delete <= s->ts && !history_can_seek(view, buf_view(s->stopped_at))) return true;
    if (s->lookup_debt != 0) s->lookup_debt -= MIN(s->lookup_debt, s->rows_left_at_lookup - s->rows_left);
    s->rows_left_at_lookup = s->rows_left;
    if (s->lookup_debt > (uint64_t)(LOOKUPS_AHEAD - 1) * LOOKUP_HEADS) return false;
    s->lookup_debt += LOOKUP_HEADS;
    return true;
}

/* Answers the head at which the scan has stopped as it was at the scan's time, and goes past it unless it is a long string. */
static enum status scan_old_head(struct scan *s)
{
    struct op_view *view = s->run->kv.view;
    struct history_reader then;
    struct buf row = {0};
    struct bytes value;
    buf_put_bytes(&row, buf_view(s->stopped_at));
    history_reader_init(&then, view, s->ts, view->ts);
    enum status st = kv_through_rows(&s->run->kv, 1);
    if (st == ST_OK) st = then.view.get(then.view.ctx, buf_view(&row), &value);
    if (st == ST_NOT_FOUND || (st == ST_OK && scan_row(s, buf_view(&row), value))) scan_resume(s, true);
    history_reader_deinit(&then);
    buf_deinit(&row);
    return st == ST_OK || st == ST_NOT_FOUND ? s->status : st;
}

/* How far a scan gets before it meets a row that was deleted after its time. */
struct clear_stretch {
    const struct scan *scan;
    struct buf *edge; /* where it ends; in reverse, where it begins */
    bool unknown;
};

static void shorten_stretch(void *ctx, struct bytes front)
{
    struct clear_stretch *c = ctx;
    struct row_parts parts;
    struct bytes lo = buf_view(c->scan->reverse ? c->edge : c->scan->lo);
    struct bytes hi = buf_view(c->scan->reverse ? c->scan->hi : c->edge);
    if (bytes_compare(front, hi) >= 0 || bytes_compare(front, bytes_of(lo.p, MIN(lo.n, front.n))) < 0) return;
    bool is_whole = row_parse(front, &parts) && parts.at.n < POINT_UNIT_MAX &&
                    c->scan->run->kv.view->by.kind == ORDERED;
    c->unknown = c->unknown || !is_whole;
    if (!is_whole || bytes_compare(front, lo) < 0) return;
    buf_clear(c->edge);
    buf_put_bytes(c->edge, front);
    if (c->scan->reverse) buf_put_u8(c->edge, 0);
}

/* Scans the current rows up to the first one that was deleted after the scan's time, if the view can tell which that is. So the
 * head of a queue is found without going through the history of all that was taken from it. */
static enum status scan_up_to_deleted(struct scan *s)
{
    struct op_view *view = s->run->kv.view;
    struct clear_stretch c = {s, kv_temp(&s->run->kv)};
    struct buf *near = s->reverse ? s->hi : s->lo;
    buf_put_bytes(c.edge, buf_view(s->reverse ? s->lo : s->hi));
    if (view->deleted_after == NULL) return ST_OK;
    if (!MUTATION("recent_delete_overlooked") &&
        (!view->deleted_after(view->deleted_after_ctx, s->ts, shorten_stretch, &c) || c.unknown))
        return ST_OK;
    enum status st = view->scan(view->ctx, buf_view(s->reverse ? c.edge : s->lo), buf_view(s->reverse ? s->hi : c.edge),
                                s->reverse, scan_row, s);
    if (s->state != SCAN_GOING) return st;
    buf_clear(near);
    buf_put_bytes(near, buf_view(c.edge));
    return st;
}

static bool scan_has_rows_left(const struct scan *s) { return bytes_compare(buf_view(s->lo), buf_view(s->hi)) < 0; }

static enum status scan_rows(struct scan *s)
{
    struct txn_run *run = s->run;
    struct op_view *view = run->kv.view;
    bool needs_history = view->counters->last_delete > s->ts;
    for (bool first = true; scan_has_rows_left(s);) {
        enum status st = ST_OK;
        if (!needs_history) st = view->scan(view->ctx, buf_view(s->lo), buf_view(s->hi), s->reverse, scan_row, s);
        else if (first && txn_has_history(view, s->ts)) st = scan_up_to_deleted(s);
        if (needs_history && st == ST_OK && s->status == ST_OK && s->state == SCAN_GOING && scan_has_rows_left(s)) {
            if (run->header.flags & TXN_FLAG_UNCERTAIN) return txn_verdict(run, VERDICT_CONFLICT, 0);
            if (!txn_has_history(view, s->ts)) return txn_verdict(run, VERDICT_TOO_OLD, 0);
            st = scan_past(s);
        }
        if (st == ST_OK) st = s->status;
        if (st != ST_OK || s->state == SCAN_GOING || s->state == SCAN_FULL) return st;
        bool looks_up = s->state == SCAN_AT_NEWER && chooses_lookup(s);
        if (looks_up && (st = scan_old_head(s)) != ST_OK) return st;
        if (s->state == SCAN_GOING) continue;
        first = s->state == SCAN_AFTER_HISTORY;
        if (first) {
            needs_history = view->counters->last_delete > s->ts;
            s->state = SCAN_GOING;
            continue;
        }
        if (s->state == SCAN_AT_LONG) st = txn_with_key_at(run, buf_view(s->key), s->ts, txn_put_string);
        if (!txn_going(run, st)) return st;
        needs_history = needs_history || s->state == SCAN_AT_NEWER;
        scan_resume(s, s->state == SCAN_AT_LONG);
    }
    return ST_OK;
}

static void put_scan_end(struct scan *s, struct bytes lo, struct bytes hi)
{
    const struct op_view *view = s->run->kv.view;
    struct buf *out = &s->run->rest;
    struct bytes boundary = point_unit(s->reverse ? view->lo : view->hi);
    buf_put_u8(out, 0);
    if (s->state == SCAN_FULL) {
        buf_put_bytes(out, buf_view(s->key));
        if (s->reverse) buf_put_u8(out, 0);
    } else if (s->reverse ? bytes_compare(lo, boundary) < 0 : hi.n == 0 || bytes_compare(boundary, hi) < 0) {
        buf_put_bytes(out, boundary); /* empty at either end of the table */
    }
}

/* The caller holds up readers meanwhile. It only has to commit later, so it does not wait until a large commit is written. */
static enum status await_records(struct txn_run *run, struct intent rows, hlc_t ts)
{
    struct op_view *view = run->kv.view;
    rows.mode = INTENT_DELETE; /* which conflicts with all */
    intents_add(&run->intents, rows);
    struct intent_query query = {buf_view(&run->intents.encoded), run->header.attempt, ts,
                                 .committed = &run->committed};
    enum status st = txn_directory_blocks(view, &query, &run->number);
    if (st == ST_OK) run->number = run->committed.n != 0 ? view->ts : ts;
    return st;
}

/* Appends the answer for one range. `s` has the time, the direction and the buffers. */
static enum status scan_range(struct scan s, struct intent rows, struct bytes lo, struct bytes hi)
{
    buf_clear(s.lo);
    buf_clear(s.hi);
    buf_put_bytes(s.lo, rows.lo);
    buf_put_bytes(s.hi, rows.hi);
    enum status st = scan_rows(&s);
    if (txn_going(s.run, st)) put_scan_end(&s, lo, hi);
    return st;
}

static bool range_is_here(const struct op_view *view, struct bytes lo, struct bytes hi)
{
    struct bytes end = point_unit(view->hi);
    return bytes_compare(point_unit(view->lo), lo) <= 0 && hi.n != 0 && (end.n == 0 || bytes_compare(hi, end) <= 0);
}

/* From cluster version 3 a SCAN may have further pairs of lo and hi, and rows_max then counts for each range. It answers the first
 * ranges, as long as they lie wholly in this partition and the answer has room; perhaps none. Each answer is that of a SCAN of the
 * range alone, after its length as a big-endian u32. */
struct asked_range {
    struct bytes lo, hi;
    struct intent rows;
};

struct range_list {
    struct scan fresh, scan;               /* before any row; of the range at hand */
    const struct asked_range *range, *end; /* those that have not been answered */
    size_t answer_at;                      /* where that of the range at hand begins */
    unsigned gap_left;
    bool stopped, pass_has_missed;
};

static void begin_answer(struct range_list *l)
{
    l->scan = l->fresh;
    l->answer_at = l->fresh.run->rest.n;
    l->gap_left = GAP_ROWS;
    buf_put_be32(&l->fresh.run->rest, 0);
}

static void end_answer(struct range_list *l)
{
    struct buf *out = &l->fresh.run->rest;
    put_be32(out->p + l->answer_at, (uint32_t)(out->n - l->answer_at - 4));
    l->range++;
}

static void pass_range(struct range_list *l)
{
    put_scan_end(&l->scan, l->range->lo, l->range->hi);
    end_answer(l);
    begin_answer(l);
}

/* The pass ends with its last range, so some range ends after this row. */
static bool pass_row(void *ctx, struct bytes row, struct bytes value)
{
    struct range_list *l = ctx;
    while (bytes_compare(row, l->range->rows.hi) >= 0) pass_range(l);
    l->stopped = bytes_compare(row, l->range->rows.lo) < 0 ? l->gap_left-- == 0 : !scan_row(&l->scan, row, value);
    return !l->stopped;
}

/* A new iterator costs as much as dozens of steps. So one pass answers rising ranges, for as long as they lie close together and
 * need neither history nor long strings. It may answer none. A fetch brings only the ranges, and not the rows between them, so after a
 * miss each range is scanned alone. */
static enum status pass_near_ranges(struct range_list *l)
{
    struct op_view *view = l->fresh.run->kv.view;
    const struct asked_range *first = l->range, *last = first;
    size_t first_at = l->fresh.run->rest.n;
    if (l->pass_has_missed) return ST_OK;
    while (last + 1 < l->end && bytes_compare(last->rows.hi, last[1].rows.lo) <= 0) last++;
    if (last == l->range || l->fresh.reverse || view->counters->last_delete > l->fresh.ts) return ST_OK;
    begin_answer(l);
    l->stopped = false;
    enum status st = view->scan(view->ctx, l->range->rows.lo, last->rows.hi, false, pass_row, l);
    if (st == ST_OK) st = l->scan.status;
    while (st == ST_OK && l->range <= last && (!l->stopped || l->scan.state == SCAN_FULL)) pass_range(l);
    if (st == ST_NOT_READY) {
        l->pass_has_missed = true;
        l->range = first;
        l->answer_at = first_at;
        st = ST_OK;
    }
    l->fresh.run->rest.n = l->answer_at;
    value_gaps_cut(l->fresh.gaps, l->answer_at);
    return st;
}

static enum status scan_ranges(struct scan s, struct reader in)
{
    struct txn_run *run = s.run;
    struct buf *ranges = kv_temp(&run->kv);
    while (reader_left(&in) != 0) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (in.failed || BUF_COUNT(*ranges, struct asked_range) == RANGES_MAX) return txn_malformed(run);
        if (!range_is_here(run->kv.view, lo, hi) || bytes_compare(lo, hi) >= 0) break;
        struct asked_range range = {lo, hi, {INTENT_READ, head_row(run, lo), head_row(run, hi)}};
        if (ranges->n == 0 || !MUTATION("later_range_ignores_intents")) intents_add(&run->intents, range.rows);
        buf_put(ranges, &range, sizeof range);
    }
    size_t count = BUF_COUNT(*ranges, struct asked_range);
    enum status st = kv_through_rows(&run->kv, count);
    if (st == ST_OK) st = txn_wait_to_read(run, s.ts);
    if (txn_going(run, st)) txn_show_unwritten(run, s.ts);
    if (txn_going(run, st)) run->number = s.ts;
    if (count == 0) return st;
    struct range_list l = {s, .range = BUF_ITEMS(*ranges, struct asked_range)};
    for (l.end = l.range + count;
         l.range < l.end && run->rest.n < SCAN_BYTES && !page_ends_short(run) && txn_going(run, st);) {
        const struct asked_range *first = l.range;
        st = pass_near_ranges(&l);
        if (st != ST_OK || l.range != first) continue;
        begin_answer(&l);
        st = scan_range(s, first->rows, first->lo, first->hi);
        if (txn_going(run, st)) end_answer(&l);
    }
    return st;
}

static enum status scan_leaving_gaps(struct txn_run *run, struct value_gaps *gaps)
{
    struct kv_run *kv = &run->kv;
    struct scan s = {.run = run, .reverse = (run->header.flags & TXN_FLAG_REVERSE) != 0, .gaps = gaps};
    s.ts = txn_time_to_read_at(run, reader_varint(&kv->body));
    if (!txn_going(run, ST_OK)) return ST_OK;
    s.rows_left = reader_varint(&kv->body);
    struct reader ranges = kv->body;
    struct bytes lo = reader_lp(&kv->body), hi = reader_lp(&kv->body);
    if (kv->body.failed || s.rows_left == 0 || s.rows_left > UINT32_MAX || !place_ordered(kv->view->by))
        return txn_malformed(run);
    if (s.ts == 0) s.ts = txn_newest_time(run);
    kv->now_ms = hlc_ms(s.ts);
    s.lo = kv_temp(kv);
    s.hi = kv_temp(kv);
    s.key = kv_temp(kv);
    s.stopped_at = kv_temp(kv);
    if (reader_left(&kv->body) != 0) return scan_ranges(s, ranges);
    struct intent rows = txn_range_rows(run, lo, hi);
    if (run->header.flags & TXN_FLAG_AWAIT_RECORDS) return await_records(run, rows, s.ts);
    intents_add(&run->intents, rows);
    enum status st = txn_wait_to_read(run, s.ts);
    if (txn_going(run, st) && run->header.flags & TXN_FLAG_BULK && kv->view->budget != NULL) st = ST_TOO_LARGE;
    if (!txn_going(run, st)) return st;
    txn_show_unwritten(run, s.ts);
    run->number = s.ts;
    return scan_range(s, rows, lo, hi);
}

enum status txn_op_scan(struct txn_run *run)
{
    struct value_gaps gaps = {0};
    enum status st = scan_leaving_gaps(run, &gaps);
    if (txn_going(run, st)) st = value_gaps_fill(&gaps, run);
    value_gaps_deinit(&gaps);
    return st;
}

/* ---- written keys ---- */

void txn_written_put(const struct txn_written *ask, struct buf *out)
{
    buf_put_varint(out, ask->read_ts);
    buf_put_varint(out, ask->since);
    buf_put_lp(out, ask->lo);
    buf_put_lp(out, ask->hi);
    buf_put_lp(out, ask->watched_lo);
    buf_put_lp(out, ask->watched_hi);
}

bool txn_written_get(struct reader *in, struct txn_written *out)
{
    out->read_ts = reader_varint(in);
    out->since = reader_varint(in);
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    out->watched_lo = reader_lp(in);
    out->watched_hi = reader_lp(in);
    return reader_done(in) && out->read_ts != 0 && bytes_compare(out->watched_lo, out->lo) <= 0 &&
           (out->hi.n == 0 || bytes_compare(out->lo, out->hi) < 0) &&
           (out->watched_hi.n == 0 || (out->hi.n != 0 && bytes_compare(out->hi, out->watched_hi) <= 0));
}

enum status txn_op_written(struct txn_run *run)
{
    struct txn_written ask;
    if (!txn_written_get(&run->kv.body, &ask) || !place_ordered(run->kv.view->by)) return txn_malformed(run);
    if (!MUTATION("written_keys_not_awaited")) intents_add(&run->intents, txn_range_rows(run, ask.lo, ask.hi));
    enum status st = txn_wait_to_read(run, ask.read_ts);
    /* Also if the commit is later than the read, whose copy may be later still. */
    if (txn_going(run, st) && run->committed.n != 0) return txn_verdict(run, VERDICT_CONFLICT, 0);
    if (txn_going(run, st)) run->number = ask.read_ts;
    return st;
}
