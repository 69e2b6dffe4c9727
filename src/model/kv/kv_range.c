/* kv_range.c - the keys of an ordered table in their order: RANGE, and where a partition's middle is.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/kv/kv_internal.h"

enum { FULL_ROWS = 1000, FULL_BYTES = 1 << 20 }; /* of an answer that is likely to be as large as it may */

struct range {
    struct kv_run *run;
    struct kv_range is;
    struct buf *key; /* where it stopped */
    uint64_t count;
    size_t began; /* the rows are in run->out from there on */
    bool full, stopped_long, corrupt;
};

static bool take_range(struct reader *body, struct kv_range *out)
{
    out->flags = reader_u8(body);
    out->limit = reader_u64(body);
    out->bytes_max = reader_u64(body);
    out->from = reader_lp(body);
    out->to = reader_bytes(body, reader_left(body));
    return !body->failed && (out->flags & (KV_RANGE_KEYS | KV_RANGE_VALUES)) != 0 && out->limit != 0 &&
           (out->flags & ~(KV_RANGE_KEYS | KV_RANGE_VALUES | KV_RANGE_REVERSE)) == 0;
}

static void put_key(struct buf *out, const struct row_parts *p)
{
    result_bulk_head(out, p->at.n + p->rest.n);
    buf_put(out, p->at.unit, p->at.n);
    buf_put_bytes(out, p->rest);
}

static bool is_full(const struct range *r)
{
    return r->count == r->is.limit || (r->count != 0 && r->run->out->n - r->began >= r->is.bytes_max);
}

static bool add_any(struct range *r, struct bytes row, struct bytes value)
{
    struct buf *out = r->run->out;
    struct row_parts p;
    struct kv_head h;
    r->corrupt = !row_parse(row, &p) || !kv_head_decode(value, &h);
    if (r->corrupt) return false;
    if (kv_head_expired(&h, r->run->now_ms)) return true;
    r->full = is_full(r);
    r->stopped_long = !r->full && h.type == KV_LONG && r->is.flags & KV_RANGE_VALUES;
    if (r->full || r->stopped_long) {
        row_key_of(&p, r->key);
        return false;
    }
    r->count++;
    if (r->is.flags & KV_RANGE_KEYS) put_key(out, &p);
    if (!(r->is.flags & KV_RANGE_VALUES)) return true;
    if (h.sealed_as == KV_STRING) result_error(out, "ERR the key is salted: ask for it by its name");
    else if (kv_head_type(&h) == KV_STRING) result_bulk(out, h.text);
    else result_nil(out);
    return true;
}

/* Most rows need not be taken apart. */
static bool range_each(void *ctx, struct bytes row, struct bytes value)
{
    struct range *r = ctx;
    struct buf *out = r->run->out;
    struct bytes key, text;
    result_prefetch(value.p); /* the next rows of its block */
    if (is_full(r) || !kv_head_plain(value, &text) || !row_plain_key(row, &key)) return add_any(r, row, value);
    r->count++;
    if (r->is.flags & KV_RANGE_KEYS) result_bulk(out, key);
    if (r->is.flags & KV_RANGE_VALUES) result_bulk(out, text);
    result_prefetch(out->p + out->n);
    return true;
}

/* A string in pieces, at which the scan stopped: their rows are read by themselves. */
static enum status add_long(struct range *r)
{
    struct kv_run *run = r->run;
    struct kv_key k;
    struct buf *key = kv_temp(run);
    buf_put_bytes(key, buf_view(r->key));
    enum status st = kv_open(run, &k, buf_view(key));
    if (st != ST_OK) return st;
    r->count++;
    if (r->is.flags & KV_RANGE_KEYS) result_bulk(run->out, buf_view(key));
    return kv_result_range(run, &k, 0, kv_length(&k));
}

/* The part of the range that lies in the partition. */
static void clip(const struct range *r, struct buf *lo, struct buf *hi)
{
    const struct op_view *v = r->run->view;
    struct buf *edge = kv_temp(r->run);
    struct point end = *v->hi; /* after a split the rows behind it stay for a while: they are another partition's */
    if (MUTATION("range_past_border")) place_all(v->by, &(struct point){0}, &end);
    row_range_of_space(lo, hi, v->table, v->lo, &end, SPACE_HEAD);
    row_head(edge, v->table, v->by, r->is.from);
    if (bytes_compare(buf_view(edge), buf_view(lo)) > 0) {
        buf_clear(lo);
        buf_put_bytes(lo, buf_view(edge));
    }
    if (r->is.to.n == 0) return;
    buf_clear(edge);
    row_head(edge, v->table, v->by, r->is.to);
    if (bytes_compare(buf_view(edge), buf_view(hi)) >= 0) return;
    buf_clear(hi);
    buf_put_bytes(hi, buf_view(edge));
}

/* Where the range goes on in the next partition; false: it ends here. */
static bool goes_on(const struct range *r, struct bytes *out)
{
    const struct op_view *v = r->run->view;
    bool reverse = r->is.flags & KV_RANGE_REVERSE;
    *out = point_unit(reverse ? v->lo : v->hi);
    if (reverse) return out->n != 0 && bytes_compare(r->is.from, *out) < 0;
    return v->hi->slot == SLOT_ORDERED && (r->is.to.n == 0 || bytes_compare(*out, r->is.to) < 0);
}

/* What is told before the rows: where to go on, and how many there are. */
static void put_front(struct range *r)
{
    struct buf *front = kv_temp(r->run), *out = r->run->out;
    struct bytes next;
    result_array(front, 2);
    if (r->full) {
        if (r->is.flags & KV_RANGE_REVERSE)
            buf_put_u8(r->key, 0); /* it is still to come, and `to` is not in the range */
        result_bulk(front, buf_view(r->key));
    } else if (goes_on(r, &next)) {
        result_bulk(front, next);
    } else {
        result_nil(front);
    }
    bool both = (r->is.flags & KV_RANGE_KEYS) != 0 && (r->is.flags & KV_RANGE_VALUES) != 0;
    result_array(front, both ? 2 * r->count : r->count);
    size_t rows = out->n - r->began;
    uint8_t *at = buf_extend(out, front->n) - rows;
    if (rows != 0) memmove(at + front->n, at, rows);
    memcpy(at, front->p, front->n);
}

enum status kv_op_range(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct range r = {.run = run, .key = kv_temp(run), .began = run->out->n};
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    if (!take_range(&run->body, &r.is)) return kv_malformed(run);
    if (!place_ordered(v->by)) return kv_error(run, "ERR RANGE is for ordered tables: this one hashes its keys");
    bool reverse = r.is.flags & KV_RANGE_REVERSE;
    struct point first;
    place_of(v->by, r.is.from, &first);
    if (!reverse && !op_here(v, &first)) return ST_STALE; /* asked by an old map: the answer would lead back to here */
    enum status st = kv_through_rows(run, MIN(r.is.limit, (uint64_t)v->counters->keys));
    clip(&r, lo, hi);
    /* Grown bit by bit it would be copied again and again. */
    if (st == ST_OK && r.is.limit > FULL_ROWS && v->counters->keys > FULL_ROWS)
        buf_reserve(run->out, MIN(r.is.bytes_max, FULL_BYTES) + FULL_BYTES / 8);
    while (st == ST_OK) {
        r.stopped_long = false;
        st = v->scan(v->ctx, buf_view(lo), buf_view(hi), reverse, range_each, &r);
        if (st != ST_OK || r.corrupt) return st != ST_OK ? st : ST_CORRUPT;
        if (!r.stopped_long) break;
        struct buf *edge = reverse ? hi : lo;
        buf_clear(edge);
        row_head(edge, v->table, v->by, buf_view(r.key));
        if (!reverse) buf_put_u8(edge, 0); /* just above it */
        st = add_long(&r);
    }
    if (st == ST_OK) st = kv_answers(run, run->out->n - r.began);
    if (st == ST_OK) put_front(&r);
    return st;
}

bool kv_range_next(const struct op *op, const struct op_view *view, struct bytes result, struct buf *out_op,
                   struct point *out_at)
{
    struct reader body = reader_of(op->body), in = reader_of(result);
    struct result pair, next;
    struct kv_range is;
    if (op->opcode != KV_RANGE || !take_range(&body, &is)) return false;
    if (!result_next(&in, &pair) || pair.tag != 'a' || !result_next(&in, &next) || next.tag != 'b') return false;
    if (is.flags & KV_RANGE_REVERSE) {
        if (bytes_equal(next.bytes, point_unit(view->lo))) return false; /* the partition before: only a map names it */
        is.to = next.bytes;
        *out_at = *view->lo;
    } else {
        is.from = next.bytes;
        place_of(view->by, next.bytes, out_at);
    }
    struct buf next_body = {0};
    kv_build_range_op(&next_body, &is);
    struct op same = *op;
    same.body = buf_view(&next_body);
    op_encode(&same, out_op);
    buf_deinit(&next_body);
    return true;
}

/* ---- where a partition is halved ---- */

struct middle {
    struct point last, border; /* border: the best so far; in slot 0: none */
    uint64_t seen, half;
    bool corrupt;
};

static bool middle_each(void *ctx, struct bytes row, struct bytes value)
{
    struct middle *m = ctx;
    struct row_parts p;
    (void)value;
    m->corrupt = !row_parse(row, &p);
    if (m->corrupt) return false;
    if (m->seen != 0 && !point_equal(&m->last, &p.at)) m->border = point_between(&m->last, &p.at);
    m->last = p.at;
    return m->seen++ < m->half || m->border.slot == 0;
}

enum status kv_op_middle(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct middle m = {.half = (uint64_t)MAX(v->counters->keys, 0) / 2};
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    if (!place_ordered(v->by) || !reader_done(&run->body)) return kv_malformed(run);
    enum status st = kv_through_rows(run, m.half);
    if (st != ST_OK) return st;
    row_range_of_space(lo, hi, v->table, v->lo, v->hi, SPACE_HEAD);
    st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, middle_each, &m);
    if (st != ST_OK || m.corrupt) return st != ST_OK ? st : ST_CORRUPT;
    if (m.border.slot != 0) result_bulk(run->out, point_unit(&m.border));
    else result_nil(run->out);
    return ST_OK;
}
