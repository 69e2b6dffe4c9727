/* kv_handover.c - handing keys over: notes of what changes, records that are given and taken.
 * SPDX-License-Identifier: Apache-2.0
 *
 * All keys are given once, in the order of their rows, while clients go on. What they change meanwhile is noted, and given again,
 * until little is left; then the partition is closed and the rest is given. A record says what a key is now, so it does not matter
 * how often it comes, as long as none comes after a later one: who drives this waits for each answer, and a new driver's run is
 * higher. */
#include "model/kv/move/kv_handover.h"

#include "base/mutation.h"
#include "model/kv/move/kv_deal.h"
#include "model/kv/multi/crdt.h"
#include "model/kv/multi/kv_merge.h"
#include "model/kv/stream/kv_stream.h"

#define ROWS_MAX           512 /* heads or notes in one GIVE */
#define SEEKS_MAX          256
#define BACK_BYTES         (256u << 10) /* of streams and outlines that one TAKE goes through (kv_deal_take) */

/* A replica of a multi table that had lost its disk, and has begun anew. */
#define FORGOT             "STALE it does not note what changes: have it do so, and begin again"

#define TRANSACTIONS_SHIFT 4 /* in the byte of the state */

static uint8_t state_byte(const struct handover *h)
{
    return (uint8_t)(h->state | h->transactions << TRANSACTIONS_SHIFT);
}

static bool state_get(struct reader *r, struct handover *out)
{
    unsigned byte = reader_u8(r), state = byte % (1u << TRANSACTIONS_SHIFT), transactions = byte >> TRANSACTIONS_SHIFT;
    *out = (struct handover){.state = state & 15, .transactions = transactions & 3};
    return state < HANDOVER_STATES && transactions <= HANDOVER_TXN_DRAINED;
}

bool handover_awaits_records(struct bytes body)
{
    struct reader in = reader_of(body);
    struct handover h;
    return !state_get(&in, &h) || (h.transactions != HANDOVER_TXN_SERVED && h.transactions != HANDOVER_TXN_PAUSED) ||
           (h.state == HANDOVER_CLOSED && !MUTATION("giver_closes_with_records"));
}

void kv_build_handover(struct buf *body, const struct handover *h, hlc_t above)
{
    buf_put_u8(body, state_byte(h));
    buf_put_u8(body, h->by.kind);
    buf_put_u16(body, h->by.argument);
    buf_put_u32(body, h->to);
    buf_put_u64(body, h->run);
    buf_put_u64(body, above);
}

void kv_build_give(struct buf *body, bool noted, uint64_t bytes_max, struct bytes cursor)
{
    buf_put_u8(body, noted);
    buf_put_u64(body, bytes_max);
    buf_put_bytes(body, cursor);
}

void kv_build_forget(struct buf *body, uint64_t run, uint64_t count)
{
    buf_put_u64(body, run);
    buf_put_varint(body, count);
}

void kv_build_take(struct buf *body, uint64_t run, uint64_t count) { kv_build_forget(body, run, count); }

void handover_put_register(struct buf *records, struct bytes given, unsigned replica)
{
    struct reader r = reader_of(given);
    struct buf record = {0};
    buf_put_lp(&record, reader_lp(&r));
    buf_put_u8(&record, HANDOVER_REGISTER);
    buf_put_u8(&record, (uint8_t)replica);
    buf_put_lp(&record, reader_u8(&r) == HANDOVER_MERGED ? reader_lp(&r) : (struct bytes){0});
    buf_put_lp(records, buf_view(&record));
    buf_deinit(&record);
}

/* Is it a replica of a multi table? Salted tables, whose keys have places too, are not handed over. */
static bool is_multi(const struct op_view *v)
{
    return !v->round_robin && (v->by.kind == PLACED || v->by.kind == EVERYWHERE);
}

/* Streams come as items. */
static bool gives_items(const struct op_view *v) { return v->round_robin || v->counters->handover.by.kind == DEALT; }

/* Keys come whole, as values that merge. */
static bool gives_merged(const struct op_view *v) { return is_multi(v) || v->counters->handover.by.kind == EVERYWHERE; }

static void show_key(struct bytes key, char out[POINT_TEXT_MAX])
{
    struct point p = {.slot = SLOT_ORDERED, .n = (uint8_t)MIN(key.n, 40)};
    if (p.n != 0) memcpy(p.unit, key.p, p.n);
    point_show(&p, out);
}

/* ---- the state ---- */

void handover_put(const struct handover *h, struct buf *out)
{
    buf_put_u8(out, state_byte(h));
    buf_put_varint(out, h->run); /* for ever: what comes late from an older one is refused */
    if (h->state == HANDOVER_NONE) return;
    buf_put_u8(out, h->by.kind);
    buf_put_u16(out, h->by.argument);
    buf_put_u32(out, h->to);
}

bool handover_get(struct reader *r, struct handover *out)
{
    bool known = state_get(r, out);
    out->run = reader_varint(r);
    if (out->state == HANDOVER_NONE) return known && !r->failed;
    out->by.kind = reader_u8(r);
    out->by.argument = reader_u16(r);
    out->to = reader_u32(r);
    return known && !r->failed;
}

void handover_refuse(const struct handover *h, struct buf *out)
{
    result_handed_over(out, h->state == HANDOVER_GONE ? h->to : 0, h->by.kind, h->by.argument);
}

static bool is_stale(struct kv_run *run, uint64_t driver)
{
    if (driver >= run->view->counters->handover.run) return false;
    result_error(run->out, "STALE somebody else drives this handover now");
    return true;
}

enum status kv_op_handover(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct handover *is = &v->counters->handover, next;
    bool known = state_get(&run->body, &next);
    next.by.kind = reader_u8(&run->body);
    next.by.argument = reader_u16(&run->body);
    next.to = reader_u32(&run->body);
    next.run = reader_u64(&run->body);
    hlc_t above = reader_u64(&run->body);
    if (!reader_done(&run->body) || !known) return kv_malformed(run);
    if (is_stale(run, next.run)) return ST_OK;
    if (v->ts <= above) return kv_int(run, 0);
    if (next.state == HANDOVER_CLOSED && is->state == HANDOVER_NONE) return kv_error(run, FORGOT);
    /* Another run goes on where the one before was. */
    if (next.state == HANDOVER_NOTING && (is->state == HANDOVER_GIVEN || is->state == HANDOVER_CLOSED))
        next.state = HANDOVER_GIVEN;
    /* Versions that it gave while it was filled say nothing of the past. */
    if (is->state == HANDOVER_TAKING && next.state == HANDOVER_OPEN && v->counters->retention_ms != 0)
        v->counters->watermark = v->ts;
    if (next.state == HANDOVER_NONE) next = (struct handover){.run = next.run};
    *is = next;
    result_array(run->out, 2);
    result_int(run->out, next.state);
    return kv_int(run, (int64_t)v->ts);
}

/* ---- notes ---- */

void handover_note_row(struct buf *out, const struct op_view *v, enum note_kind kind)
{
    buf_clear(out);
    row_prefix(out, v->table, v->lo, SPACE_NOTE);
    buf_put_u8(out, kind);
}

#define ELEMENT_NOTE_BYTES 17 /* before the rest of the element's row */

/* An incarnation alone is not enough: two partitions that were merged may each have made it. */
static void element_note_row(struct buf *out, const struct op_view *v, enum note_kind kind, const struct point *at,
                             uint64_t incarnation)
{
    handover_note_row(out, v, kind);
    buf_put_be64(out, incarnation);
    buf_put_be16(out, at->slot);
    buf_put_be48(out, key_hash48(point_unit(at)));
}

void handover_notes_of(const struct op_view *v, const struct point *at, uint64_t incarnation, struct buf *lo,
                       struct buf *hi)
{
    element_note_row(lo, v, NOTE_ELEMENT, at, incarnation);
    element_note_row(hi, v, NOTE_ELEMENT, at, incarnation);
    while (++hi->p[hi->n - 1] == 0) hi->n--;
}

void handover_group_note(struct buf *out, const struct op_view *v, const struct point *at, uint64_t incarnation,
                         uint64_t number)
{
    element_note_row(out, v, NOTE_GROUP, at, incarnation);
    buf_put_be64(out, number);
}

static void key_note_row(struct buf *out, const struct op_view *v, enum note_kind kind, const struct point *at)
{
    handover_note_row(out, v, kind);
    if (v->round_robin) buf_put_be16(out, at->slot);
}

static void note(struct note_writer *w, struct bytes rest)
{
    uint8_t at[8];
    buf_put_bytes(&w->row, rest);
    put_u64(at, w->base->ts);
    w->base->put(w->base->ctx, buf_view(&w->row), bytes_of(at, sizeof at));
}

static uint64_t elements_of(struct bytes head)
{
    struct kv_head h;
    return kv_head_decode(head, &h) ? h.incarnation : 0;
}

static void note_head(struct note_writer *w, const struct row_parts *p, struct bytes row, struct bytes value)
{
    struct buf key = {0};
    struct bytes old, name = row_key_of(p, &key);
    uint64_t incarnation = value.p != NULL ? elements_of(value) : 0;
    if (incarnation != 0) {
        enum status st = w->base->get_front(w->base->ctx, row, &old);
        if (st != ST_OK && st != ST_NOT_FOUND) w->status = st;
        if (st != ST_OK || elements_of(old) != incarnation) {
            key_note_row(&w->row, w->base, NOTE_WHOLE, &p->at);
            note(w, name);
        }
    }
    key_note_row(&w->row, w->base, NOTE_KEY, &p->at);
    note(w, name);
    buf_deinit(&key);
}

static void note_key(struct note_writer *w, const struct row_parts *head)
{
    struct buf scratch = {0};
    struct bytes key = row_key_of(head, &scratch);
    if (key.n != 0 || !is_multi(w->base)) { /* that is what the replica knows of itself */
        handover_note_row(&w->row, w->base, NOTE_KEY);
        note(w, key);
    }
    buf_deinit(&scratch);
}

/* Rows have a group's number and items its name, which may be needed after the group has gone. A hash's field may look like one. */
static void note_destroyed(struct note_writer *w, const struct row_parts *p, struct bytes row)
{
    struct stream_group g;
    struct bytes value, name = bytes_of(p->rest.p + 1, p->rest.n - 1);
    enum status st = w->base->get(w->base->ctx, row, &value);
    if (st != ST_OK && st != ST_NOT_FOUND) w->status = st;
    if (st != ST_OK || !stream_group_decode(name, value, &g) || MUTATION("destroyed_group_not_given")) return;
    handover_group_note(&w->row, w->base, &p->at, p->incarnation, g.number);
    w->base->put(w->base->ctx, buf_view(&w->row), name);
}

static void changed(struct note_writer *w, struct bytes row, struct bytes value)
{
    struct row_parts p;
    if (w->status != ST_OK || !row_parse(row, &p) || MUTATION("handover_without_notes")) return;
    if (gives_merged(w->base)) {
        if (p.space == SPACE_HEAD) note_key(w, &p);
    } else if (p.space == SPACE_HEAD) {
        note_head(w, &p, row, value);
    } else if (p.space == SPACE_ELEMENT && p.incarnation < w->base->ts) { /* else its key is noted as a whole */
        if (gives_items(w->base) && value.p == NULL && p.rest.n != 0 && p.rest.p[0] == STREAM_GROUP)
            note_destroyed(w, &p, row);
        element_note_row(&w->row, w->base, NOTE_ELEMENT, &p.at, p.incarnation);
        note(w, p.rest);
    }
}

static enum status writer_get(void *ctx, struct bytes row, struct bytes *out)
{
    struct note_writer *w = ctx;
    return w->base->get(w->base->ctx, row, out);
}

static enum status writer_get_front(void *ctx, struct bytes row, struct bytes *out)
{
    struct note_writer *w = ctx;
    return w->base->get_front(w->base->ctx, row, out);
}

static enum status writer_scan(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                               bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct note_writer *w = ctx;
    return w->base->scan(w->base->ctx, lo, hi, reverse, each, each_ctx);
}

static void writer_put(void *ctx, struct bytes row, struct bytes value)
{
    struct note_writer *w = ctx;
    buf_clear(&w->value); /* it may be lent by the view, which is about to be asked */
    buf_put_bytes(&w->value, value);
    changed(w, row, bytes_of(w->value.p != NULL ? w->value.p : (const uint8_t *)"", w->value.n));
    w->base->put(w->base->ctx, row, buf_view(&w->value));
}

static void writer_del(void *ctx, struct bytes row)
{
    struct note_writer *w = ctx;
    changed(w, row, (struct bytes){0});
    w->base->del(w->base->ctx, row);
}

void note_writer_init(struct note_writer *w, struct op_view *base)
{
    *w = (struct note_writer){.view = *base, .base = base};
    w->view.ctx = w;
    w->view.get = writer_get;
    w->view.get_front = writer_get_front;
    w->view.scan = writer_scan;
    w->view.put = writer_put;
    w->view.del = writer_del;
    w->view.del_range = NULL; /* each row has to be noted */
}

void note_writer_deinit(struct note_writer *w)
{
    buf_deinit(&w->row);
    buf_deinit(&w->value);
}

struct dropping {
    struct buf *rows;
    uint32_t count;
};

static bool drop_each(void *ctx, struct bytes row, struct bytes value)
{
    struct dropping *d = ctx;
    (void)value;
    if (d->count == KV_FORGET_MAX) return false;
    buf_put_lp(d->rows, row);
    d->count++;
    return true;
}

static void notes_range(struct kv_run *run, struct buf **out_lo, struct buf **out_hi)
{
    *out_lo = kv_temp(run);
    *out_hi = kv_temp(run);
    handover_note_row(*out_lo, run->view, NOTE_KEY);
    handover_note_row(*out_hi, run->view, NOTE_KINDS);
}

static enum status forget_any(struct kv_run *run)
{
    struct op_view *v = run->view;
    struct dropping d = {.rows = kv_temp(run)};
    struct buf *lo, *hi;
    notes_range(run, &lo, &hi);
    enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, drop_each, &d);
    if (st != ST_OK) return st;
    for (struct reader r = reader_of(buf_view(d.rows)); reader_left(&r) != 0;) v->del(v->ctx, reader_lp(&r));
    return kv_int(run, d.count);
}

enum status kv_op_forget(struct kv_run *run)
{
    struct op_view *v = run->view;
    uint64_t driver = reader_u64(&run->body), count = reader_varint(&run->body);
    if (run->body.failed || count > reader_left(&run->body)) return kv_malformed(run);
    if (is_stale(run, driver)) return ST_OK;
    if (count == 0) return forget_any(run);
    struct buf *row = kv_temp(run);
    int64_t forgotten = 0;
    for (uint64_t i = 0; i < count && !run->body.failed; i++) {
        struct reader note = reader_of(reader_lp(&run->body));
        struct bytes rest = reader_lp(&note), value;
        hlc_t at = reader_u64(&note);
        if (!reader_done(&note) || rest.n == 0) return kv_malformed(run);
        buf_clear(row);
        row_prefix(row, v->table, v->lo, SPACE_NOTE);
        buf_put_bytes(row, rest);
        enum status st = v->get(v->ctx, buf_view(row), &value);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        if (st != ST_OK || value.n != 8 || get_u64(value.p) != at) continue; /* it has changed again */
        v->del(v->ctx, buf_view(row));
        forgotten++;
    }
    return reader_done(&run->body) ? kv_int(run, forgotten) : kv_malformed(run);
}

/* ---- giving ---- */

/* Where a GIVE goes on: at a row (a head's, or a note's), and within its key at an element, if that is still of the incarnation. */
struct cursor {
    struct bytes row; /* empty: from the beginning */
    uint64_t incarnation;
    struct bytes rest;
};

struct giving {
    struct kv_run *run;
    struct partitioner by; /* the table's; the view's is that of the key's place */
    struct cursor from;
    uint64_t bytes_max;
    struct buf *records, *notes, *next;
    uint64_t record_count, note_count;
    bool behind;  /* the next element of a key, which did not fit, is one that was noted */
    bool refused; /* a key can't be given: why is the result */
};

static void put_cursor(struct buf *out, struct bytes row, uint64_t incarnation, struct bytes rest)
{
    buf_clear(out);
    buf_put_lp(out, row);
    buf_put_u64(out, incarnation);
    buf_put_bytes(out, rest);
}

static void give_record(struct giving *g, const struct buf *record)
{
    result_bulk(g->records, buf_view(record));
    g->record_count++;
}

static enum status refuse_key(struct giving *g, struct bytes key, const char *table, const char *why)
{
    char name[POINT_TEXT_MAX];
    show_key(key, name);
    result_error(g->run->out, "DENIED key %s can't be in a %s table: %s", name, table, why);
    g->refused = true;
    return ST_OK;
}

/* A record of rows as they are. */
static enum status give_rows(struct giving *g, struct bytes key, const struct buf *record)
{
    const char *refusal;
    if (!gives_items(g->run->view)) {
        give_record(g, record);
        return ST_OK;
    }
    struct buf *items = kv_temp(g->run);
    enum status st = kv_deal_give(g->run, g->by, buf_view(record), items, &refusal);
    if (refusal != NULL) return refuse_key(g, key, "round-robin", refusal);
    give_record(g, items);
    return st;
}

static void go_to_place(struct giving *g, uint16_t slot)
{
    if (g->by.kind == DEALT) g->run->view->by = place_in(g->by, slot);
}

static struct buf *begin_record(struct giving *g, struct bytes key, uint8_t flags, struct bytes head)
{
    struct buf *record = kv_temp(g->run);
    buf_put_lp(record, key);
    buf_put_u8(record, flags);
    if (!(flags & HANDOVER_ABSENT)) buf_put_lp(record, head);
    return record;
}

static void put_element(struct buf *record, struct bytes rest, bool there, struct bytes value)
{
    buf_put_lp(record, rest);
    buf_put_u8(record, there);
    if (there) buf_put_lp(record, value);
}

/* The key as a value that merges. */
static enum status give_merged(struct giving *g, struct bytes key)
{
    struct kv_run *run = g->run;
    struct kv_key k;
    const char *refusal = NULL;
    struct buf *value = kv_temp(run);
    if (key.n == 0 && is_multi(run->view)) return ST_OK; /* the replica's own */
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (k.head.type == KV_NONE) {
        give_record(g, begin_record(g, key, HANDOVER_ABSENT, (struct bytes){0}));
        return ST_OK;
    }
    st = is_multi(run->view) ? kv_merge_load(run, &k, value) : kv_to_merged(run, &k, value, &refusal);
    if (st != ST_OK) return st;
    if (refusal != NULL) return refuse_key(g, key, "multi", refusal);
    give_record(g, begin_record(g, key, HANDOVER_MERGED, buf_view(value)));
    return ST_OK;
}

struct elements {
    struct buf *record, *next;
    uint64_t bytes_max;
    bool more;
};

static bool elements_each(void *ctx, struct bytes row, struct bytes value)
{
    struct elements *e = ctx;
    size_t at = kv_element_at(row);
    struct bytes rest = bytes_of(row.p + at, row.n - at);
    e->more = e->record->n >= e->bytes_max;
    if (e->more) buf_put_bytes(e->next, rest);
    else put_element(e->record, rest, true, value);
    return !e->more;
}

/* Who gives a key whole, and has come to elements that were written meanwhile, runs after its clients. */
static enum status see_if_behind(struct giving *g, const struct point *at, uint64_t incarnation, struct bytes rest)
{
    struct op_view *v = g->run->view;
    struct bytes time;
    struct buf *row = kv_temp(g->run);
    element_note_row(row, v, NOTE_ELEMENT, at, incarnation);
    buf_put_bytes(row, rest);
    enum status st = v->get(v->ctx, buf_view(row), &time);
    g->behind = g->behind || st == ST_OK;
    return st == ST_NOT_FOUND ? ST_OK : st;
}

/* A key with all of its elements, or as many as fit: then *out_more, and it goes on there. `row`: where the key was met. */
static enum status give_whole(struct giving *g, struct bytes row, struct bytes key, struct bytes head, bool *out_more)
{
    struct op_view *v = g->run->view;
    uint64_t incarnation = elements_of(head);
    bool goes_on = incarnation != 0 && g->from.incarnation == incarnation && bytes_equal(g->from.row, row);
    struct buf *record = begin_record(g, key, incarnation != 0 && !goes_on ? HANDOVER_WHOLE : 0, head);
    *out_more = false;
    if (incarnation != 0) {
        struct point at;
        struct bytes lo, hi;
        struct elements e = {.record = record, .next = kv_temp(g->run), .bytes_max = record->n + g->bytes_max};
        place_of(v->by, key, &at);
        kv_element_range(g->run, &at, incarnation, &lo, &hi);
        if (goes_on) {
            struct buf *from = kv_temp(g->run);
            row_element(from, v->table, &at, incarnation, g->from.rest);
            lo = buf_view(from);
        }
        enum status st = v->scan(v->ctx, lo, hi, false, elements_each, &e);
        if (st == ST_OK && e.more) st = see_if_behind(g, &at, incarnation, buf_view(e.next));
        if (st != ST_OK) return st;
        *out_more = e.more;
        if (e.more) put_cursor(g->next, row, incarnation, buf_view(e.next));
    }
    return give_rows(g, key, record);
}

/* Rows of one space from a place on, as lp row, lp value. */
struct some {
    struct buf *rows, *next; /* next: the first that is not among them; empty: there is none */
    uint32_t count;
    uint64_t bytes_max;
    uint8_t space;
    bool jump, corrupt;
    uint16_t slot;
};

static bool some_each(void *ctx, struct bytes row, struct bytes value)
{
    struct some *s = ctx;
    struct row_parts p;
    s->corrupt = !row_parse(row, &p);
    s->jump = !s->corrupt && p.space != s->space; /* a slot's other rows */
    s->slot = p.at.slot;
    if (s->corrupt || s->jump) return false;
    if (s->count == ROWS_MAX || s->rows->n >= s->bytes_max) {
        buf_put_bytes(s->next, row);
        return false;
    }
    buf_put_lp(s->rows, row);
    buf_put_lp(s->rows, value);
    s->count++;
    return true;
}

static struct some some_of(struct giving *g, enum space space)
{
    return (struct some){
        .rows = kv_temp(g->run), .next = kv_temp(g->run), .bytes_max = g->bytes_max, .space = (uint8_t)space};
}

static enum status some_heads(struct giving *g, struct some *s)
{
    struct op_view *v = g->run->view;
    struct buf *lo = kv_temp(g->run), *hi = kv_temp(g->run);
    if (place_ordered(v->by)) {
        row_range_of_space(lo, hi, v->table, v->lo, v->hi, SPACE_HEAD);
    } else {
        row_prefix(lo, v->table, v->lo, SPACE_HEAD);
        row_prefix(hi, v->table, v->hi, 0);
    }
    if (g->from.row.n != 0) {
        buf_clear(lo);
        buf_put_bytes(lo, g->from.row);
    }
    for (int seeks = 0; seeks < SEEKS_MAX; seeks++) {
        s->jump = false;
        enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, some_each, s);
        if (st != ST_OK || s->corrupt) return st != ST_OK ? st : ST_CORRUPT;
        if (!s->jump || s->slot + 1u >= v->hi->slot) return ST_OK;
        struct point behind = point_of_slot(s->slot + 1u);
        buf_clear(lo);
        row_prefix(lo, v->table, &behind, SPACE_HEAD);
    }
    buf_put_bytes(s->next, buf_view(lo)); /* there were enough slots without a key */
    return ST_OK;
}

static enum status give_all(struct giving *g)
{
    struct some s = some_of(g, SPACE_HEAD);
    struct buf *scratch = kv_temp(g->run);
    enum status st = some_heads(g, &s);
    if (st != ST_OK) return st;
    if (s.next->n != 0) put_cursor(g->next, buf_view(s.next), 0, (struct bytes){0});
    for (struct reader r = reader_of(buf_view(s.rows)); reader_left(&r) != 0;) {
        struct bytes row = reader_lp(&r), head = reader_lp(&r);
        struct row_parts p;
        bool more = false;
        if (!row_parse(row, &p)) return ST_CORRUPT;
        if (g->records->n >= g->bytes_max) {
            put_cursor(g->next, row, 0, (struct bytes){0});
            return ST_OK;
        }
        struct bytes key = row_key_of(&p, scratch);
        go_to_place(g, p.at.slot);
        st = gives_merged(g->run->view) ? give_merged(g, key) : give_whole(g, row, key, head, &more);
        if (st != ST_OK || more || g->refused) return st;
    }
    return ST_OK;
}

/* A note, and when it was made: who has taken what it is about says so with both (FORGET). */
static void give_note(struct giving *g, struct bytes rest, struct bytes time)
{
    struct buf *note = kv_temp(g->run);
    buf_put_lp(note, rest);
    buf_put_bytes(note, time);
    result_bulk(g->notes, buf_view(note));
    g->note_count++;
}

bool handover_note_ends_key(struct bytes note)
{
    struct reader r = reader_of(note);
    struct bytes rest = reader_lp(&r);
    return rest.n != 0 && rest.p[0] == NOTE_KEY;
}

static size_t note_at(struct bytes row) { return row_rest_at(row); }

/* The elements of a key that were noted, as they are now, as many as fit. */
static enum status give_elements(struct giving *g, struct buf *record, const struct point *at, uint64_t incarnation,
                                 bool *out_all)
{
    struct op_view *v = g->run->view;
    struct some s = some_of(g, SPACE_NOTE);
    struct buf *lo = kv_temp(g->run), *hi = kv_temp(g->run), *element = kv_temp(g->run);
    handover_notes_of(v, at, incarnation, lo, hi);
    enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, some_each, &s);
    if (st != ST_OK) return st;
    *out_all = s.next->n == 0;
    const size_t full = record->n + g->bytes_max; /* however long the key is, an element fits */
    for (struct reader r = reader_of(buf_view(s.rows)); reader_left(&r) != 0;) {
        struct bytes row = reader_lp(&r), time = reader_lp(&r), value;
        if (record->n >= full) {
            *out_all = false;
            return ST_OK;
        }
        struct bytes note = bytes_of(row.p + note_at(row), row.n - note_at(row));
        struct bytes rest = bytes_of(note.p + ELEMENT_NOTE_BYTES, note.n - ELEMENT_NOTE_BYTES);
        buf_clear(element);
        row_element(element, v->table, at, incarnation, rest);
        st = v->get(v->ctx, buf_view(element), &value);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        put_element(record, rest, st == ST_OK, value);
        give_note(g, note, time);
    }
    return ST_OK;
}

/* What a key is now, of which something has changed. */
static enum status give_key(struct giving *g, struct bytes row, struct bytes note, struct bytes time, bool *out_more)
{
    struct op_view *v = g->run->view;
    struct reader name = reader_of(bytes_of(note.p + 1, note.n - 1));
    if (v->round_robin) go_to_place(g, reader_be16(&name));
    struct bytes key = reader_bytes(&name, reader_left(&name)), value;
    struct point place;
    struct buf *head = kv_temp(g->run), *at = kv_temp(g->run), *whole = kv_temp(g->run);
    bool all = true;
    *out_more = false;
    if (gives_merged(v)) {
        give_note(g, note, time);
        return give_merged(g, key);
    }
    row_head(at, v->table, v->by, key);
    enum status st = v->get(v->ctx, buf_view(at), &value);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    bool there = st == ST_OK;
    if (there) buf_put_bytes(head, value);
    uint64_t incarnation = there ? elements_of(buf_view(head)) : 0;
    place_of(v->by, key, &place);
    key_note_row(at, v, NOTE_WHOLE, &place);
    buf_put_bytes(at, key);
    st = v->get(v->ctx, buf_view(at), &value);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    bool anew = st == ST_OK;
    if (anew) buf_put_bytes(whole, value);
    if (anew && incarnation != 0) { /* what is noted beside it is given when the notes are gone through again */
        st = give_whole(g, row, key, buf_view(head), out_more);
        all = false;
    } else {
        struct buf *record = begin_record(g, key, there ? 0 : HANDOVER_ABSENT, buf_view(head));
        st = incarnation != 0 ? give_elements(g, record, &place, incarnation, &all) : ST_OK;
        g->behind = g->behind || !all;
        if (st == ST_OK) st = give_rows(g, key, record);
    }
    if (st != ST_OK) return st;
    if (anew && !*out_more)
        give_note(g, bytes_of(at->p + note_at(buf_view(at)), at->n - note_at(buf_view(at))), buf_view(whole));
    if (all) give_note(g, note, time);
    return ST_OK;
}

static enum status give_noted(struct giving *g)
{
    struct op_view *v = g->run->view;
    struct some s = some_of(g, SPACE_NOTE);
    struct buf *lo = kv_temp(g->run), *hi = kv_temp(g->run);
    handover_note_row(lo, v, NOTE_KEY);
    handover_note_row(hi, v, NOTE_WHOLE);
    if (g->from.row.n != 0) {
        buf_clear(lo);
        buf_put_bytes(lo, g->from.row);
    }
    enum status st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, some_each, &s);
    if (st != ST_OK) return st;
    if (s.next->n != 0) put_cursor(g->next, buf_view(s.next), 0, (struct bytes){0});
    for (struct reader r = reader_of(buf_view(s.rows)); reader_left(&r) != 0;) {
        struct bytes row = reader_lp(&r), time = reader_lp(&r);
        bool more;
        if (g->records->n >= g->bytes_max) {
            put_cursor(g->next, row, 0, (struct bytes){0});
            return ST_OK;
        }
        st = give_key(g, row, bytes_of(row.p + note_at(row), row.n - note_at(row)), time, &more);
        if (st != ST_OK || more || g->refused) return st;
    }
    return ST_OK;
}

enum status kv_op_give(struct kv_run *run)
{
    struct giving g = {
        .run = run, .by = run->view->by, .records = kv_temp(run), .notes = kv_temp(run), .next = kv_temp(run)};
    bool noted = reader_u8(&run->body) != 0;
    g.bytes_max = reader_u64(&run->body);
    if (reader_left(&run->body) != 0) {
        g.from.row = reader_lp(&run->body);
        g.from.incarnation = reader_u64(&run->body);
        g.from.rest = reader_bytes(&run->body, reader_left(&run->body));
    }
    if (run->body.failed) return kv_malformed(run);
    if (run->view->counters->handover.state == HANDOVER_NONE) return kv_error(run, FORGOT);
    enum status st = kv_through(run, g.bytes_max);
    if (st == ST_OK) st = noted ? give_noted(&g) : give_all(&g);
    run->view->by = g.by;
    if (st != ST_OK || g.refused) return st;
    result_array(run->out, 4);
    result_bulk(run->out, buf_view(g.next));
    result_array(run->out, g.record_count);
    buf_put_bytes(run->out, buf_view(g.records));
    result_array(run->out, g.note_count);
    buf_put_bytes(run->out, buf_view(g.notes));
    return kv_int(run, g.behind);
}

/* ---- taking ---- */

static enum status take_record(struct kv_run *run, struct bytes record, size_t *bytes_left, bool *out_taken)
{
    struct op_view *v = run->view;
    struct reader r = reader_of(record);
    struct bytes key = reader_lp(&r);
    uint8_t flags = reader_u8(&r);
    struct kv_key k;
    if (flags & HANDOVER_ITEMS) return kv_deal_take(run, record, bytes_left, out_taken);
    if (flags == HANDOVER_REGISTER) {
        uint8_t replica = reader_u8(&r);
        return kv_register_take(run, key, replica, reader_lp(&r));
    }
    if (is_multi(v)) {
        bool gathers = v->counters->handover.state != HANDOVER_TAKING;
        return kv_merge_take(run, key, flags & HANDOVER_MERGED ? reader_lp(&r) : (struct bytes){0}, gathers);
    }
    enum status st = kv_open_stored(run, &k, key);
    if (st != ST_OK) return st;
    if (flags & HANDOVER_ABSENT) {
        kv_delete(run, &k);
        return ST_OK;
    }
    if (flags & HANDOVER_MERGED) {
        kv_from_merged(run, &k, reader_lp(&r));
        return ST_OK;
    }
    struct kv_head h;
    if (!kv_head_decode(reader_lp(&r), &h)) return ST_CORRUPT;
    if (flags & HANDOVER_WHOLE) h.incarnation = kv_incarnation(run);
    else if (h.incarnation != 0) h.incarnation = k.stored.incarnation;
    kv_store(run, &k, &h);
    while (reader_left(&r) != 0) {
        struct bytes rest = reader_lp(&r);
        bool there = reader_u8(&r) != 0;
        buf_clear(&run->row);
        row_element(&run->row, v->table, &k.at, h.incarnation, rest);
        if (there) v->put(v->ctx, buf_view(&run->row), reader_lp(&r));
        else v->del(v->ctx, buf_view(&run->row));
    }
    return ST_OK;
}

/* Fields and members have to fit into rows of their own. False also for what is no value. */
static bool names_fit(struct bytes value)
{
    struct crdt c;
    bool fit = crdt_read(value, &c);
    for (struct crdt_entry e; fit && crdt_next(&c, &e);) fit = e.kind == CRDT_LOST || e.name.n <= KV_KEY_MAX;
    return fit;
}

bool handover_fits(struct bytes record, bool shown_all, struct error *err)
{
    struct reader r = reader_of(record);
    struct bytes key = reader_lp(&r), value = {0};
    struct crdt c;
    char name[POINT_TEXT_MAX];
    if (reader_u8(&r) == HANDOVER_MERGED) value = reader_lp(&r);
    if (r.failed || !crdt_read(value, &c)) return true; /* who takes it says what is wrong with it */
    unsigned values = crdt_count(value, CRDT_VALUE);
    show_key(key, name);
    if (!names_fit(value)) error_set(err, ST_INVALID, "key %s has a field or member of more than 65535 bytes", name);
    else if (shown_all && values > 1)
        error_set(err, ST_INVALID, "key %s has %u values that were written at once: RESOLVE it, or say conflicts lww",
                  name, values);
    else return true;
    return false;
}

/* Nothing is written before all is known to be well formed. */
static bool record_fits(struct bytes record, const struct op_view *v)
{
    const bool multi = is_multi(v);
    struct reader r = reader_of(record);
    struct bytes key = reader_lp(&r);
    uint8_t flags = reader_u8(&r);
    struct kv_head h = {0};
    struct crdt c;
    bool absent = flags & HANDOVER_ABSENT;
    if (r.failed || key.n > KV_KEY_MAX || (multi && key.n == 0)) return false;
    if (flags & HANDOVER_ITEMS || v->round_robin) return !multi && kv_deal_well_formed(record);
    if (flags == HANDOVER_REGISTER) {
        reader_u8(&r);
        reader_lp(&r);
        return multi && reader_done(&r);
    }
    if (flags > HANDOVER_MERGED) return false;
    if (flags == HANDOVER_MERGED) {
        struct bytes value = reader_lp(&r);
        return crdt_read(value, &c) && (multi || names_fit(value)) && reader_done(&r);
    }
    if (multi && !absent) return false;
    if (!absent && (!kv_head_decode(reader_lp(&r), &h) || h.seal != 0)) return false;
    if ((flags & HANDOVER_WHOLE) && h.incarnation == 0) return false;
    if (kv_is_inline(h.type) && h.text.n > KV_INLINE_MAX) return false;
    if (h.incarnation == 0) return reader_done(&r);
    while (reader_left(&r) != 0 && !r.failed) {
        reader_lp(&r);
        if (reader_u8(&r) != 0) reader_lp(&r);
    }
    return !r.failed;
}

/* Of records that are well formed. */
static bool records_fit(struct kv_run *run, uint64_t count)
{
    struct reader check = run->body;
    for (uint64_t i = 0; i < count && !check.failed; i++)
        if (!record_fits(reader_lp(&check), run->view)) return false;
    return reader_done(&check);
}

/* Replicas have nearly all alike: what need not be taken is not written to a log. */
enum status kv_op_lacks(struct kv_run *run)
{
    int64_t lacks = 0;
    reader_u64(&run->body);
    uint64_t count = reader_varint(&run->body);
    if (!is_multi(run->view) || !records_fit(run, count)) return kv_malformed(run);
    enum status st = kv_through(run, reader_left(&run->body));
    for (uint64_t i = 0; i < count && st == ST_OK; i++) {
        struct reader r = reader_of(reader_lp(&run->body));
        struct bytes key = reader_lp(&r);
        bool more = false;
        if (reader_u8(&r) == HANDOVER_MERGED) st = kv_merge_lacks(run, key, reader_lp(&r), &more);
        lacks += more;
    }
    return st == ST_OK ? kv_int(run, lacks) : st;
}

enum status kv_op_take(struct kv_run *run)
{
    uint64_t driver = reader_u64(&run->body), count = reader_varint(&run->body);
    const uint8_t state = run->view->counters->handover.state;
    if (!records_fit(run, count)) return kv_malformed(run);
    if (is_stale(run, driver)) return ST_OK;
    bool gathers = is_multi(run->view) && state >= HANDOVER_NOTING && state <= HANDOVER_CLOSED;
    if (state != HANDOVER_TAKING && !gathers) return kv_error(run, "DENIED it takes no keys now");
    size_t before = run->out->n, bytes_left = BACK_BYTES;
    for (uint64_t i = 0; i < count; i++) {
        bool taken = true;
        enum status st = take_record(run, reader_lp(&run->body), &bytes_left, &taken);
        if (st != ST_OK || run->out->n != before) return st; /* the reason is the result */
        if (!taken) return kv_int(run, (int64_t)i);
    }
    return kv_int(run, (int64_t)count);
}
