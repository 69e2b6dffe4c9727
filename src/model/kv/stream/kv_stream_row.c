/* kv_stream_row.c - the rows of streams: entries, groups, consumers, pending entries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/stream/kv_stream.h"

bool stream_open(struct kv_run *run, struct kv_key *k, struct bytes key, enum status *out_st)
{
    *out_st = kv_open(run, k, key);
    if (*out_st != ST_OK) return false;
    if (kv_may_be(k, KV_STREAM)) return true;
    *out_st = kv_wrong_type(run);
    return false;
}

void stream_create(struct kv_run *run, struct kv_key *k)
{
    ASSERT(k->head.type == KV_NONE);
    k->head = (struct kv_head){.type = KV_STREAM, .incarnation = kv_incarnation(run)};
}

void stream_row(struct kv_run *run, const struct kv_key *k, enum stream_row kind, struct buf *out)
{
    ASSERT(k->head.type == KV_STREAM);
    buf_clear(out);
    row_prefix(out, run->view->table, &k->at, SPACE_ELEMENT);
    buf_put_be64(out, k->head.incarnation);
    buf_put_u8(out, (uint8_t)kind);
}

void stream_put_row_id(struct buf *row, struct kv_id id)
{
    buf_put_be64(row, id.ms);
    buf_put_be64(row, id.seq);
}

static struct kv_id row_id(struct bytes row)
{
    ASSERT(row.n >= STREAM_ID_BYTES);
    const uint8_t *p = row.p + row.n - STREAM_ID_BYTES;
    return (struct kv_id){get_be64(p), get_be64(p + 8)};
}

bool stream_id_next(struct kv_id *id)
{
    if (id->seq != UINT64_MAX) {
        id->seq++;
        return true;
    }
    if (id->ms == UINT64_MAX) return false;
    *id = (struct kv_id){id->ms + 1, 0};
    return true;
}

/* ---- passes ---- */

struct scan {
    stream_each each;
    void *ctx;
    size_t row_n;
    bool corrupt;
};

static bool scan_row(void *ctx, struct bytes row, struct bytes value)
{
    struct scan *s = ctx;
    s->corrupt = row.n != s->row_n;
    return !s->corrupt && s->each(s->ctx, row_id(row), value);
}

static bool keep_row(void *ctx, struct bytes row, struct bytes value)
{
    buf_put_lp(ctx, row);
    buf_put_lp(ctx, value);
    return true;
}

/* Reads of the past go forward only: their rows are gathered first. */
static enum status scan_back(struct kv_run *run, struct bytes lo, struct bytes hi, struct scan *s)
{
    struct buf *rows = kv_temp(run), *places = kv_temp(run);
    enum status st = run->view->scan(run->view->ctx, lo, hi, false, keep_row, rows);
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(rows));
    while (reader_left(&r) != 0) {
        buf_put_u64(places, (uint64_t)(r.p - rows->p));
        reader_lp(&r);
        reader_lp(&r);
    }
    for (size_t i = places->n; i != 0; i -= 8) {
        r = reader_of(bytes_of(rows->p + get_u64(places->p + i - 8), rows->n - get_u64(places->p + i - 8)));
        struct bytes row = reader_lp(&r);
        if (!scan_row(s, row, reader_lp(&r))) break;
    }
    return ST_OK;
}

enum status stream_scan(struct kv_run *run, struct bytes prefix, struct kv_id first, struct kv_id last, bool reverse,
                        stream_each each, void *ctx)
{
    struct scan s = {.each = each, .ctx = ctx, .row_n = prefix.n + STREAM_ID_BYTES};
    if (kv_id_compare(first, last) > 0) return ST_OK;
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    buf_put_bytes(lo, prefix);
    stream_put_row_id(lo, first);
    buf_put_bytes(hi, prefix);
    stream_put_row_id(hi, last);
    buf_put_u8(hi, 0); /* just above the last one */
    enum status st = reverse && run->view->as_of
                         ? scan_back(run, buf_view(lo), buf_view(hi), &s)
                         : run->view->scan(run->view->ctx, buf_view(lo), buf_view(hi), reverse, scan_row, &s);
    return st == ST_OK && s.corrupt ? ST_CORRUPT : st;
}

enum status stream_entries(struct kv_run *run, const struct kv_key *k, struct kv_id first, struct kv_id last,
                           bool reverse, stream_each each, void *ctx)
{
    struct buf *prefix = kv_temp(run);
    /* What was trimmed away lies below the first entry: the engine need not pass what it has not forgotten of it yet. */
    if (k->head.count == 0) return ST_OK;
    if (kv_id_compare(first, k->head.stream.first) < 0) first = k->head.stream.first;
    stream_row(run, k, STREAM_ENTRY, prefix);
    return stream_scan(run, buf_view(prefix), first, last, reverse, each, ctx);
}

enum status stream_has(struct kv_run *run, const struct kv_key *k, struct kv_id id, bool *out)
{
    struct bytes value;
    stream_row(run, k, STREAM_ENTRY, &run->row);
    stream_put_row_id(&run->row, id);
    enum status st = run->view->get_front(run->view->ctx, buf_view(&run->row), &value);
    *out = st == ST_OK;
    return st == ST_NOT_FOUND ? ST_OK : st;
}

/* ---- answers ---- */

void stream_result_id(struct buf *out, struct kv_id id)
{
    char text[48];
    size_t n = u64_to_text(id.ms, text);
    text[n++] = '-';
    n += u64_to_text(id.seq, text + n);
    result_bulk(out, bytes_of(text, n));
}

bool stream_result_entry(struct buf *out, struct kv_id id, struct bytes entry)
{
    struct reader r = reader_of(entry);
    uint64_t pairs = reader_varint(&r);
    if (r.failed || pairs > reader_left(&r) / 2) return false;
    result_array(out, 2);
    stream_result_id(out, id);
    result_array(out, 2 * pairs);
    for (uint64_t i = 0; i < 2 * pairs; i++) result_bulk(out, reader_lp(&r));
    return reader_done(&r);
}

bool stream_answer_each(void *ctx, struct kv_id id, struct bytes entry)
{
    struct stream_answer *a = ctx;
    if (a->count == a->count_max) return false;
    if (a->bytes_max == 0) {
        a->status = kv_through(a->run, MAX(entry.n, OP_ROW_COST));
        if (a->status == ST_OK) a->status = kv_answers(a->run, entry.n);
    } else {
        a->status = kv_gives(a->run, entry.n);
    }
    if (a->status == ST_OK && !stream_result_entry(a->out, id, entry)) a->status = ST_CORRUPT;
    if (a->status != ST_OK) return false;
    a->count++;
    a->bytes += entry.n;
    if (a->ids != NULL) kv_put_id(a->ids, id);
    return a->count < a->count_max && (a->bytes_max == 0 || a->bytes < a->bytes_max);
}

/* ---- groups ---- */

bool stream_group_decode(struct bytes name, struct bytes value, struct stream_group *out)
{
    struct reader r = reader_of(value);
    *out = (struct stream_group){.name = name, .number = reader_u64(&r)};
    out->last = kv_take_id(&r);
    out->read = (int64_t)reader_u64(&r);
    out->pending = reader_u64(&r);
    out->consumers = reader_u64(&r);
    out->top = kv_take_id(&r);
    return reader_done(&r);
}

static void group_row(struct kv_run *run, const struct kv_key *k, struct bytes name)
{
    stream_row(run, k, STREAM_GROUP, &run->row);
    buf_put_bytes(&run->row, name);
}

enum status stream_group_get(struct kv_run *run, const struct kv_key *k, struct bytes name, struct stream_group *out)
{
    struct bytes value;
    if (k->head.type != KV_STREAM || name.n > KV_STREAM_NAME_MAX) return ST_NOT_FOUND;
    group_row(run, k, name);
    enum status st = run->view->get(run->view->ctx, buf_view(&run->row), &value);
    return st == ST_OK && !stream_group_decode(name, value, out) ? ST_CORRUPT : st;
}

void stream_group_put(struct kv_run *run, const struct kv_key *k, const struct stream_group *g)
{
    struct buf *value = kv_temp(run);
    buf_put_u64(value, g->number);
    kv_put_id(value, g->last);
    buf_put_u64(value, (uint64_t)g->read);
    buf_put_u64(value, g->pending);
    buf_put_u64(value, g->consumers);
    kv_put_id(value, g->top);
    group_row(run, k, g->name);
    run->view->put(run->view->ctx, buf_view(&run->row), buf_view(value));
}

void stream_group_del(struct kv_run *run, const struct kv_key *k, struct bytes name)
{
    group_row(run, k, name);
    run->view->del(run->view->ctx, buf_view(&run->row));
}

struct names {
    bool (*each)(void *ctx, struct bytes name, struct bytes value);
    void *ctx;
    size_t prefix_n;
};

static bool names_row(void *ctx, struct bytes row, struct bytes value)
{
    struct names *n = ctx;
    return n->each(n->ctx, bytes_of(row.p + n->prefix_n, row.n - n->prefix_n), value);
}

/* Rows that end in a name: those of a prefix whose last byte is not 255. */
static enum status scan_names(struct kv_run *run, const struct buf *prefix, struct names *n)
{
    struct buf *hi = kv_temp(run);
    size_t last = prefix->n;
    while (prefix->p[last - 1] == 0xff) last--;
    buf_put(hi, prefix->p, last);
    hi->p[last - 1]++;
    n->prefix_n = prefix->n;
    return run->view->scan(run->view->ctx, buf_view(prefix), buf_view(hi), false, names_row, n);
}

enum status stream_groups(struct kv_run *run, const struct kv_key *k,
                          bool (*each)(void *ctx, struct bytes name, struct bytes value), void *ctx)
{
    struct buf *prefix = kv_temp(run);
    stream_row(run, k, STREAM_GROUP, prefix);
    return scan_names(run, prefix, &(struct names){.each = each, .ctx = ctx});
}

enum status stream_groups_copy(struct kv_run *run, const struct kv_key *k, struct buf *out)
{
    return stream_groups(run, k, keep_row, out);
}

int64_t stream_distance(const struct kv_head *h, struct kv_id id)
{
    const struct kv_stream *s = &h->stream;
    int to_last = kv_id_compare(id, s->last), to_first = kv_id_compare(id, s->first);
    if (s->added == 0) return 0;
    if (to_last == 0 || (to_last < 0 && h->count == 0)) return (int64_t)s->added;
    if (to_last > 0) return -1;
    if (kv_id_compare(s->deleted, s->first) >= 0 && kv_id_compare(s->deleted, (struct kv_id){0}) != 0) return -1;
    if (to_first > 0) return -1;
    return (int64_t)(s->added - h->count + (to_first == 0));
}

bool stream_has_holes(const struct kv_head *h, struct kv_id id)
{
    struct kv_id deleted = h->stream.deleted;
    return h->count != 0 && kv_id_compare(deleted, (struct kv_id){0}) != 0 &&
           kv_id_compare(deleted, h->stream.first) >= 0 && kv_id_compare(id, deleted) <= 0;
}

/* ---- consumers ---- */

static void consumer_prefix(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, struct buf *out)
{
    stream_row(run, k, STREAM_CONSUMER, out);
    buf_put_be64(out, g->number);
}

bool stream_consumer_decode(struct bytes name, struct bytes value, struct stream_consumer *out)
{
    struct reader r = reader_of(value);
    *out = (struct stream_consumer){.name = name, .seen_ms = reader_u64(&r), .pending = reader_u64(&r), .found = true};
    return reader_done(&r);
}

enum status stream_consumer_get(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                                struct bytes name, struct stream_consumer *out)
{
    struct bytes value;
    *out = (struct stream_consumer){.name = name};
    consumer_prefix(run, k, g, &run->row);
    buf_put_bytes(&run->row, name);
    enum status st = run->view->get(run->view->ctx, buf_view(&run->row), &value);
    if (st == ST_NOT_FOUND) return ST_OK;
    return st == ST_OK && !stream_consumer_decode(name, value, out) ? ST_CORRUPT : st;
}

void stream_consumer_put(struct kv_run *run, const struct kv_key *k, struct stream_group *g, struct stream_consumer *c)
{
    uint8_t value[16];
    put_u64(value, c->seen_ms);
    put_u64(value + 8, c->pending);
    g->consumers += !c->found;
    c->found = true;
    consumer_prefix(run, k, g, &run->row);
    buf_put_bytes(&run->row, c->name);
    run->view->put(run->view->ctx, buf_view(&run->row), bytes_of(value, sizeof value));
}

void stream_consumer_del(struct kv_run *run, const struct kv_key *k, struct stream_group *g, struct bytes name)
{
    consumer_prefix(run, k, g, &run->row);
    buf_put_bytes(&run->row, name);
    run->view->del(run->view->ctx, buf_view(&run->row));
    g->consumers--;
}

enum status stream_consumers(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                             bool (*each)(void *ctx, struct bytes name, struct bytes value), void *ctx)
{
    struct buf *prefix = kv_temp(run);
    consumer_prefix(run, k, g, prefix);
    return scan_names(run, prefix, &(struct names){.each = each, .ctx = ctx});
}

/* ---- pending entries ---- */

void stream_pending_row(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, struct buf *out)
{
    stream_row(run, k, STREAM_PENDING, out);
    buf_put_be64(out, g->number);
}

void stream_owned_row(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, struct bytes consumer,
                      struct buf *out)
{
    ASSERT(consumer.n <= KV_STREAM_NAME_MAX);
    stream_row(run, k, STREAM_OWNED, out);
    buf_put_be64(out, g->number);
    buf_put_be16(out, (uint16_t)consumer.n);
    buf_put_bytes(out, consumer);
}

bool stream_pending_decode(struct bytes value, struct stream_pending *out)
{
    struct reader r = reader_of(value);
    *out = (struct stream_pending){.delivered_ms = reader_u64(&r), .deliveries = reader_u64(&r)};
    out->consumer = reader_bytes(&r, reader_left(&r));
    return !r.failed;
}

enum status stream_pending_get(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                               struct kv_id id, struct stream_pending *out)
{
    struct bytes value;
    if (kv_id_compare(id, g->top) > 0) return ST_NOT_FOUND; /* saves a look for what is new */
    stream_pending_row(run, k, g, &run->row);
    stream_put_row_id(&run->row, id);
    enum status st = run->view->get(run->view->ctx, buf_view(&run->row), &value);
    return st == ST_OK && !stream_pending_decode(value, out) ? ST_CORRUPT : st;
}

void stream_pending_put(struct kv_run *run, const struct kv_key *k, struct stream_group *g, struct kv_id id,
                        const struct stream_pending *p)
{
    if (kv_id_compare(id, g->top) > 0) g->top = id;
    struct op_view *v = run->view;
    struct buf *value = kv_temp(run);
    buf_put_u64(value, p->delivered_ms);
    buf_put_u64(value, p->deliveries);
    buf_put_bytes(value, p->consumer);
    stream_pending_row(run, k, g, &run->row);
    stream_put_row_id(&run->row, id);
    v->put(v->ctx, buf_view(&run->row), buf_view(value));
    stream_owned_row(run, k, g, p->consumer, &run->row);
    stream_put_row_id(&run->row, id);
    v->put(v->ctx, buf_view(&run->row), BYTES_LIT(""));
}

void stream_pending_del(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, struct kv_id id,
                        struct bytes consumer)
{
    stream_owned_row(run, k, g, consumer, &run->row);
    stream_put_row_id(&run->row, id);
    run->view->del(run->view->ctx, buf_view(&run->row));
    stream_pending_row(run, k, g, &run->row);
    stream_put_row_id(&run->row, id);
    run->view->del(run->view->ctx, buf_view(&run->row));
}

enum status stream_pending_end(struct kv_run *run, const struct kv_key *k, struct stream_group *g, struct kv_id id,
                               struct bytes consumer)
{
    struct buf *name = kv_temp(run);
    struct stream_consumer c;
    buf_put_bytes(name, consumer);
    enum status st = stream_consumer_get(run, k, g, buf_view(name), &c);
    if (st != ST_OK) return st;
    if (!c.found || c.pending == 0 || g->pending == 0) return ST_CORRUPT;
    c.pending--;
    g->pending--;
    stream_consumer_put(run, k, g, &c);
    stream_pending_del(run, k, g, id, c.name);
    return ST_OK;
}
