/* kv_clean.c - background work, proposed by the leader: elements of dead incarnations, expired keys.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/types/kv_hash.h"
#include "store/rows/history.h"

/* Collects the keys of rows, up to a number. */
struct collect {
    struct buf *rows; /* lp */
    uint64_t count, count_max;
    bool more;
};

static bool collect_each(void *ctx, struct bytes row, struct bytes value)
{
    struct collect *c = ctx;
    if (c->count == c->count_max) {
        c->more = true;
        return false;
    }
    buf_put_lp(c->rows, row);
    c->count++;
    return true;
}

/* A dead incarnation's elements are needed by reads at times before its end. */
static bool may_clean(const struct op_view *v, struct bytes garbage)
{
    return garbage.n != 8 || get_u64(garbage.p) <= v->counters->watermark;
}

enum status kv_op_clean(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct point at = point_get(&run->body);
    uint64_t incarnation = reader_u64(&run->body);
    struct collect c = {.rows = kv_temp(run), .count_max = reader_u32(&run->body)};
    if (!reader_done(&run->body) || c.count_max == 0) return kv_malformed(run);
    if (!op_here(v, &at)) return ST_STALE;
    struct buf *garbage = kv_temp(run);
    struct bytes value;
    row_garbage(garbage, v->table, &at, incarnation);
    enum status st = v->get(v->ctx, buf_view(garbage), &value);
    if (st == ST_NOT_FOUND) return kv_int(run, 0); /* cleaned already: proposed twice */
    if (st != ST_OK) return st;
    if (!may_clean(v, value)) return kv_int(run, 2);
    struct bytes lo, hi;
    kv_element_range(run, &at, incarnation, &lo, &hi);
    if (MUTATION("clean_wrong_incarnation"))
        memset((uint8_t *)hi.p + row_rest_at(hi), 0xff, 8); /* and all later ones */
    st = v->scan(v->ctx, lo, hi, false, collect_each, &c);
    if (st == ST_OK && !c.more && v->counters->handover.state != HANDOVER_NONE) { /* nobody asks what changed in it */
        struct buf *first = kv_temp(run), *end = kv_temp(run);
        handover_notes_of(v, &at, incarnation, first, end);
        st = v->scan(v->ctx, buf_view(first), buf_view(end), false, collect_each, &c);
    }
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(c.rows));
    while (reader_left(&r) != 0) v->del(v->ctx, reader_lp(&r));
    if (!c.more) {
        v->del(v->ctx, buf_view(garbage));
        op_count(v, &at, 0, 0, -1);
    }
    return kv_int(run, c.more);
}

/* [lo, hi) of a point's expiry rows at or before now. */
static void expired_range(struct kv_run *run, const struct point *at, struct buf *lo, struct buf *hi)
{
    buf_clear(lo);
    buf_clear(hi);
    row_prefix(lo, run->view->table, at, SPACE_EXPIRY);
    row_prefix(hi, run->view->table, at, SPACE_EXPIRY);
    buf_put_be64(hi, run->now_ms + 1);
}

#define SWEPT_FIELDS_MAX 1024u /* of hashes, by one op */

enum status kv_op_expire_sweep(struct kv_run *run)
{
    struct op_view *v = run->view;
    uint64_t points = reader_varint(&run->body);
    struct reader list = run->body;
    for (uint64_t i = 0; i < points && !run->body.failed; i++) point_get(&run->body);
    struct collect c = {.rows = kv_temp(run), .count_max = reader_u32(&run->body)};
    if (!reader_done(&run->body)) return kv_malformed(run);
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    for (uint64_t i = 0; i < points && !c.more; i++) {
        struct point at = point_get(&list);
        if (!op_here(v, &at)) return ST_STALE;
        expired_range(run, &at, lo, hi);
        enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, collect_each, &c);
        if (st != ST_OK) return st;
    }
    int64_t deleted = 0;
    uint64_t fields_left = SWEPT_FIELDS_MAX;
    struct reader r = reader_of(buf_view(c.rows));
    while (reader_left(&r) != 0) {
        struct row_parts p;
        struct bytes row = reader_lp(&r);
        if (!row_parse(row, &p)) return ST_CORRUPT;
        struct kv_key k;
        enum status st = kv_open_at(run, &k, p.at.slot, p.rest); /* deletes it, and this row */
        if (st != ST_OK) return st;
        deleted += k.head.type == KV_NONE;
        if (k.head.type == KV_NONE) continue;
        if (!hash_has_expired_fields(run, &k)) return ST_CORRUPT; /* every expiry row has its head */
        st = hash_sweep(run, &k, &fields_left);
        if (st != ST_OK) return st;
    }
    result_array(run->out, 2);
    result_int(run->out, deleted);
    return kv_int(run, c.more || fields_left == 0);
}

/* A walk over one space of each slot: `found_max` slots or rows, or SEEKS_MAX looks, then it says where to go on. */
#define SEEKS_MAX 256

struct first {
    struct row_parts parts;
    const struct op_view *view;
    bool found, corrupt, cleanable;
};

static bool first_each(void *ctx, struct bytes row, struct bytes value)
{
    struct first *f = ctx;
    f->found = true;
    f->corrupt = !row_parse(row, &f->parts);
    f->cleanable = may_clean(f->view, value);
    return false;
}

/* The first row at or behind `lo` in the partition. */
static enum status first_from(struct kv_run *run, const struct buf *lo, const struct buf *end, struct first *out)
{
    *out = (struct first){.view = run->view};
    enum status st = run->view->scan(run->view->ctx, buf_view(lo), buf_view(end), false, first_each, out);
    return st == ST_OK && out->corrupt ? ST_CORRUPT : st;
}

/* In an ordered table these rows lie together: they are gone through, some at a time. */
#define EXAMINE_MAX 1024

struct pass {
    struct kv_run *run;
    struct buf *found;
    uint64_t count, count_max, seen;
    struct point last, next;
    bool full, corrupt;
};

static bool pass_each(void *ctx, struct bytes row, struct bytes value)
{
    struct pass *s = ctx;
    struct row_parts p;
    s->corrupt = !row_parse(row, &p);
    if (s->corrupt) return false;
    s->full = s->seen++ == EXAMINE_MAX || s->count >= s->count_max;
    if (s->full) {
        s->next = p.at;
        return false;
    }
    if (p.space == SPACE_GARBAGE && may_clean(s->run->view, value)) {
        result_bulk(s->found, point_unit(&p.at));
        result_int(s->found, (int64_t)p.incarnation);
        s->count += 2;
    } else if (p.space == SPACE_EXPIRY && p.expiry_ms <= s->run->now_ms &&
               (s->count == 0 || !point_equal(&s->last, &p.at))) {
        result_bulk(s->found, point_unit(&p.at));
        s->last = p.at;
        s->count++;
    }
    return true;
}

static enum status find_ordered(struct kv_run *run, uint8_t space, const struct point *from, uint32_t found_max)
{
    struct op_view *v = run->view;
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    struct pass s = {
        .run = run, .found = kv_temp(run), .count_max = found_max * (space == SPACE_GARBAGE ? 2ull : 1ull)};
    row_range_of_space(lo, hi, v->table, from, v->hi, space);
    enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, pass_each, &s);
    if (st != ST_OK || s.corrupt) return st != ST_OK ? st : ST_CORRUPT;
    /* A unit with more rows than one look goes through, and none that may go: on behind it. */
    if (s.full && s.count == 0 && point_equal(&s.next, from) && s.next.n < POINT_UNIT_MAX) s.next.unit[s.next.n++] = 0;
    result_array(run->out, 2);
    if (s.full) result_bulk(run->out, point_unit(&s.next));
    else result_int(run->out, -1);
    result_array(run->out, s.count);
    buf_put_bytes(run->out, buf_view(s.found));
    return ST_OK;
}

/* GARBAGE_FIND, EXPIRED_FIND. */
static enum status find(struct kv_run *run, uint8_t space)
{
    struct op_view *v = run->view;
    struct point from = point_get(&run->body);
    uint32_t found_max = reader_u32(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!op_here(v, &from)) return ST_STALE;
    if (from.slot == SLOT_ORDERED) return find_ordered(run, space, &from, found_max);
    struct buf *lo = kv_temp(run), *end = kv_temp(run), *found = kv_temp(run);
    row_prefix(end, v->table, v->hi, 0);
    uint64_t count = 0, per = space == SPACE_GARBAGE ? 2 : 1;
    int64_t next = from.slot;
    row_prefix(lo, v->table, &from, space);
    for (int seeks = 0; seeks < SEEKS_MAX && count < (uint64_t)found_max * per; seeks++) {
        struct first f;
        enum status st = first_from(run, lo, end, &f);
        if (st != ST_OK) return st;
        if (!f.found) {
            next = -1;
            break;
        }
        bool hit = f.parts.space == space && (space == SPACE_GARBAGE || f.parts.expiry_ms <= run->now_ms);
        buf_clear(lo);
        next = f.parts.at.slot;
        if (hit && (space != SPACE_GARBAGE || f.cleanable)) {
            result_int(found, f.parts.at.slot);
            if (space == SPACE_GARBAGE) result_int(found, (int64_t)f.parts.incarnation);
            count += per;
        }
        if (hit && space == SPACE_GARBAGE) {
            row_garbage(lo, v->table, &f.parts.at, f.parts.incarnation);
            buf_put_u8(lo, 0); /* just above it */
        } else if (hit || f.parts.space >= space) {
            struct point behind = point_of_slot(f.parts.at.slot + 1u);
            next = behind.slot;
            if (next >= v->hi->slot) {
                next = -1;
                break;
            }
            row_prefix(lo, v->table, &behind, space);
        } else {
            row_prefix(lo, v->table, &f.parts.at, space);
        }
    }
    result_array(run->out, 2);
    result_int(run->out, next);
    result_array(run->out, count);
    buf_put_bytes(run->out, buf_view(found));
    return ST_OK;
}

enum status kv_op_garbage_find(struct kv_run *run) { return find(run, SPACE_GARBAGE); }
enum status kv_op_expired_find(struct kv_run *run) { return find(run, SPACE_EXPIRY); }

/* ---- history ---- */

enum status kv_op_retention(struct kv_run *run)
{
    struct op_counters *c = run->view->counters;
    uint64_t retention_ms = reader_u64(&run->body);
    hlc_t watermark = reader_u64(&run->body), now = run->view->ts;
    if (!reader_done(&run->body)) return kv_malformed(run);
    if ((retention_ms == 0) != (c->retention_ms == 0))
        watermark = now; /* before that, or from then on, nothing is kept */
    else if (retention_ms == 0) watermark = 0;
    c->retention_ms = retention_ms;
    c->watermark = MAX(c->watermark, MIN(watermark, now));
    return kv_int(run, (int64_t)c->watermark);
}

static bool is_history(uint8_t space)
{
    return space == SPACE_HISTORY || space == SPACE_ELEMENT_HISTORY || space == SPACE_CHANGE;
}

bool kv_history_may_go(const struct op_view *v, const struct row_parts *p)
{
    if (!is_history(p->space) || p->rest.n < 8) return false;
    hlc_t ts = get_be64(p->space == SPACE_CHANGE ? p->rest.p : p->rest.p + p->rest.n - 8);
    return !history_should_keep(v->counters->watermark, ts) || MUTATION("watermark_ignored");
}

struct history_pass {
    struct kv_run *run;
    struct buf *found, *next;
    uint64_t count, seen, seen_max, count_max, kept_bytes;
    bool jump, full, corrupt;
};

#define FOUND_BYTES_MAX (64u << 10)
#define KEPT_BYTES_MAX  (16u << 20) /* of rows that stay. One row may be a block with hundreds of old values */

static bool history_each(void *ctx, struct bytes row, struct bytes value)
{
    struct history_pass *h = ctx;
    struct row_parts p;
    if (!row_parse(row, &p)) {
        h->corrupt = true;
        return false;
    }
    buf_clear(h->next);
    if (!is_history(p.space)) { /* on to where the slot's next history would be, or the next slot's */
        p.at.slot = (uint16_t)(p.at.slot + (p.space > SPACE_ELEMENT_HISTORY));
        bool later = p.space > SPACE_HISTORY && p.space < SPACE_ELEMENT_HISTORY;
        row_prefix(h->next, p.table, &p.at, later ? SPACE_ELEMENT_HISTORY : SPACE_HISTORY);
        h->jump = true;
        return false;
    }
    buf_put_bytes(h->next, row);
    if (h->seen == h->seen_max || h->count == h->count_max || h->found->n > FOUND_BYTES_MAX ||
        h->kept_bytes > KEPT_BYTES_MAX) {
        h->full = true;
        return false;
    }
    h->seen++;
    if (kv_history_may_go(h->run->view, &p)) {
        result_bulk(h->found, row);
        h->count++;
    } else if (p.space == SPACE_CHANGE) { /* all that follow there are later */
        buf_clear(h->next);
        row_prefix(h->next, p.table, &p.at, SPACE_CHANGE);
        buf_put_be64(h->next, UINT64_MAX);
        h->jump = true;
        return false;
    } else {
        h->kept_bytes += value.n;
    }
    return true;
}

/* From `at` on, which is left where to go on. */
static enum status history_pass(struct history_pass *h, struct buf *at, struct bytes hi, bool *out_ended)
{
    struct op_view *v = h->run->view;
    *out_ended = false;
    for (int seeks = 0; seeks < SEEKS_MAX && !h->full && !*out_ended; seeks++) {
        h->jump = false;
        enum status st = v->scan(v->ctx, buf_view(at), hi, false, history_each, h);
        if (st != ST_OK) return st;
        if (h->corrupt) return ST_CORRUPT;
        *out_ended = !h->jump && !h->full;
        buf_clear(at);
        buf_put_bytes(at, buf_view(h->next));
    }
    return ST_OK;
}

enum status kv_op_history_find(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct bytes from = reader_lp(&run->body);
    struct history_pass h = {.run = run, .found = kv_temp(run), .next = kv_temp(run)};
    h.seen_max = reader_u32(&run->body);
    h.count_max = reader_u32(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (v->budget != NULL) return ST_TOO_LARGE; /* the dropped rows between those that it sees have no bound */
    struct buf *at = kv_temp(run);
    struct row_ranges rows;
    row_ranges_init(&rows, v->table, v->lo, v->hi);
    bool ended = from.n == 0 || row_ranges_have(&rows, from);
    enum status st = ended ? ST_OK : ST_STALE;
    for (unsigned i = 0; i < rows.n && ended && st == ST_OK; i++) {
        struct bytes lo = buf_view(&rows.at[i].lo), hi = buf_view(&rows.at[i].hi);
        if (rows.at[i].space != 0 && !is_history(rows.at[i].space)) continue;
        if (from.n != 0 && bytes_compare(from, hi) >= 0) continue;
        buf_clear(at);
        buf_put_bytes(at, from.n != 0 && bytes_compare(from, lo) > 0 ? from : lo);
        st = history_pass(&h, at, hi, &ended);
    }
    row_ranges_deinit(&rows);
    if (st != ST_OK) return st;
    result_array(run->out, 3);
    result_bulk(run->out, ended ? BYTES_LIT("") : buf_view(at));
    result_int(run->out, (int64_t)h.seen);
    result_array(run->out, h.count);
    buf_put_bytes(run->out, buf_view(h.found));
    return ST_OK;
}

/* Is the row the partition's? */
static bool row_here(const struct op_view *v, const struct row_parts *p)
{
    if (p->space != SPACE_CHANGE) return op_here(v, &p->at);
    bool hashed = v->lo->slot < SLOT_ORDERED;
    struct point lo = place_changes(hashed, v->lo), hi = place_changes(hashed, v->hi);
    return point_in(&p->at, &lo, &hi);
}

enum status kv_op_history_drop(struct kv_run *run)
{
    struct op_view *v = run->view;
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    struct row_parts p;
    for (uint64_t i = 0; i < count && !check.failed; i++) {
        struct bytes row = reader_lp(&check);
        if (check.failed || !row_parse(row, &p) || !is_history(p.space) || p.table != v->table)
            return kv_malformed(run);
        if (!row_here(v, &p)) return ST_STALE;
    }
    if (!reader_done(&check)) return kv_malformed(run);
    int64_t dropped = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct bytes row = reader_lp(&run->body);
        if (!row_parse(row, &p) || !kv_history_may_go(v, &p))
            continue; /* the watermark says who may go, not the proposer */
        v->del(v->ctx, row);
        dropped++;
    }
    return kv_int(run, dropped);
}
