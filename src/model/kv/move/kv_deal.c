/* kv_deal.c - see kv_deal.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A note of an outline:  NOTE_OUTLINE | key lp | place u16 BE  ->  cursor lp, outline…
 * The cursor is not empty while what that source gave is being taken back. Until that is done it gives nothing else: its own note,
 * which makes it WHOLE or ABSENT, is not forgotten before the record is taken. */
#include "model/kv/move/kv_deal.h"

#include "base/mutation.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/move/kv_item.h"
#include "model/kv/stream/kv_stream.h"

#define ZERO        ((struct kv_id){0})
#define RECORD_COST 2048u /* as so many bytes: its scans go through all that the op has written */

struct record {
    struct bytes key;
    uint8_t flags;
    uint16_t place, places;
    struct bytes outline, items;
};

static bool record_decode(struct bytes encoded, struct record *out)
{
    struct reader r = reader_of(encoded);
    out->key = reader_lp(&r);
    out->flags = reader_u8(&r);
    if (!(out->flags & HANDOVER_ITEMS)) return false;
    out->place = reader_u16(&r);
    out->places = reader_u16(&r);
    out->outline = reader_lp(&r);
    out->items = reader_bytes(&r, reader_left(&r));
    return !r.failed;
}

static void record_encode(const struct record *record, struct buf *out)
{
    buf_put_lp(out, record->key);
    buf_put_u8(out, record->flags);
    buf_put_u16(out, record->place);
    buf_put_u16(out, record->places);
    buf_put_lp(out, record->outline);
    buf_put_bytes(out, record->items);
}

/* A pass over an outline's groups. */
struct outline {
    struct kv_id start;
    struct reader rest;
    struct kv_item group; /* kind 0: there is no more */
};

static void outline_next(struct outline *o)
{
    bool more = reader_left(&o->rest) != 0;
    if (more && (!kv_item_decode(reader_lp(&o->rest), KV_STREAM, &o->group) || o->group.kind != KV_ITEM_GROUP))
        o->rest.failed = true;
    if (!more || o->rest.failed) o->group.kind = 0;
}

static struct outline outline_of(struct bytes encoded)
{
    struct outline o = {.rest = reader_of(encoded)};
    o.start = kv_take_id(&o.rest);
    outline_next(&o);
    return o;
}

bool kv_deal_well_formed(struct bytes encoded)
{
    struct record record;
    struct kv_item item;
    if (!record_decode(encoded, &record) || record.place >= record.places || record.places > PLACES_MAX) return false;
    if (record.flags == (HANDOVER_ITEMS | HANDOVER_ABSENT)) return record.outline.n == 0 && record.items.n == 0;
    if ((record.flags & ~HANDOVER_WHOLE) != HANDOVER_ITEMS) return false;
    struct outline o = outline_of(record.outline);
    while (o.group.kind != 0) outline_next(&o);
    struct reader r = reader_of(record.items);
    while (reader_left(&r) != 0)
        if (!kv_item_decode(reader_lp(&r), KV_STREAM, &item) || item.kind == KV_ITEM_GROUP) return false;
    return !o.rest.failed;
}

uint64_t kv_deal_timestamps(struct bytes encoded)
{
    struct record record;
    return record_decode(encoded, &record) ? record.outline.n / STREAM_ID_BYTES : 0; /* the numbers of groups */
}

void kv_deal_share(struct buf *records, struct bytes encoded, struct partitioner by, uint32_t place)
{
    struct record record;
    struct buf share = {0};
    bool ok = record_decode(encoded, &record);
    ASSERT(ok);
    struct reader r = reader_of(record.items);
    record.items = (struct bytes){0};
    record_encode(&record, &share);
    while (reader_left(&r) != 0 && !r.failed) {
        struct bytes item = reader_lp(&r);
        uint32_t of = kv_item_place(by, item);
        if (of == place || of == KV_ALL_PLACES) buf_put_lp(&share, item);
    }
    buf_put_lp(records, buf_view(&share));
    buf_deinit(&share);
}

/* ---- giving ---- */

static enum status write_outline(struct kv_run *run, const struct kv_key *k, struct buf *out)
{
    struct kv_item_writer w = kv_item_writer(run, k);
    struct buf *groups = kv_temp(run), *rest = kv_temp(run);
    struct kv_id start;
    enum status st = kv_item_position(run, k, ZERO, &start);
    if (st == ST_OK) st = stream_groups_copy(run, k, groups);
    for (struct reader r = reader_of(buf_view(groups)); st == ST_OK && reader_left(&r) != 0;) {
        buf_clear(rest);
        buf_put_u8(rest, STREAM_GROUP);
        buf_put_bytes(rest, reader_lp(&r));
        struct bytes value = reader_lp(&r);
        st = kv_item_write_element(&w, buf_view(rest), &value);
    }
    kv_put_id(out, start);
    buf_put_bytes(out, buf_view(w.items));
    return st;
}

static const char *refusal(const struct kv_run *run, const struct kv_head *h)
{
    if (h->type != KV_STREAM) return "it is no stream";
    if (run->view->round_robin) return NULL;
    if (h->has_expiry) return "it expires";
    return h->stream.last.ms > run->now_ms ? "its last id is in the future, and there ids are made by the clock" : NULL;
}

/* Of a pending entry that is gone: its group may be, too. If another one has the name now, that one's notes come later. */
static enum status name_destroyed(struct kv_item_writer *w, struct bytes rest)
{
    struct op_view *v = w->run->view;
    struct bytes name;
    uint64_t number = rest.n > 8 && rest.p[0] == STREAM_PENDING ? get_be64(rest.p + 1) : w->group;
    if (number == w->group) return ST_OK;
    handover_group_note(&w->run->row, v, &w->k->at, w->k->head.incarnation, number);
    enum status st = v->get(v->ctx, buf_view(&w->run->row), &name);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    w->group = number;
    w->named = true;
    buf_clear(w->name);
    buf_put_bytes(w->name, name);
    return ST_OK;
}

enum status kv_deal_give(struct kv_run *run, struct partitioner by, struct bytes rows, struct buf *out,
                         const char **out_refusal)
{
    struct kv_key k;
    struct reader r = reader_of(rows);
    struct record record = {.key = reader_lp(&r), .places = by.kind == DEALT ? by.argument : 1};
    record.flags = reader_u8(&r) | HANDOVER_ITEMS;
    *out_refusal = NULL;
    enum status st = kv_open_front(run, &k, record.key);
    if (st != ST_OK) return st;
    if (by.kind == DEALT) record.place = (uint16_t)dealt_place(by, k.at.slot);
    if (k.head.type == KV_NONE) { /* or it has expired */
        record.flags = HANDOVER_ITEMS | HANDOVER_ABSENT;
        record_encode(&record, out);
        return ST_OK;
    }
    if ((*out_refusal = refusal(run, &k.head)) != NULL) return ST_OK;
    struct kv_item_writer w = kv_item_writer(run, &k);
    struct buf *outline = kv_temp(run);
    kv_item_write_head(&w);
    st = write_outline(run, &k, outline);
    reader_lp(&r); /* the head */
    while (st == ST_OK && reader_left(&r) != 0) {
        struct bytes rest = reader_lp(&r), value;
        bool there = reader_u8(&r) != 0;
        if (there) value = reader_lp(&r);
        if (!there && MUTATION("dealt_deletions_not_given")) continue;
        if (!there) st = name_destroyed(&w, rest);
        if (st == ST_OK && rest.n != 0 && rest.p[0] != STREAM_GROUP)
            st = kv_item_write_element(&w, rest, there ? &value : NULL);
    }
    record.outline = buf_view(outline);
    record.items = buf_view(w.items);
    record_encode(&record, out);
    return st;
}

/* ---- taking ---- */

struct taking {
    struct kv_run *run;
    struct record record;
    struct kv_key k;
    struct buf *note;   /* the row of this source's outline */
    struct buf *own;    /* what it has; empty: the source has given nothing */
    struct buf *others; /* the outlines of other sources, lp each */
    bool shortened;     /* entries were taken back */
};

static bool outlines_each(void *ctx, struct bytes row, struct bytes value)
{
    struct taking *t = ctx;
    struct reader r = reader_of(value);
    reader_lp(&r);
    if (bytes_equal(row, buf_view(t->note))) buf_put_bytes(t->own, value);
    else buf_put_lp(t->others, reader_bytes(&r, reader_left(&r)));
    return true;
}

static enum status read_outlines(struct taking *t)
{
    struct op_view *v = t->run->view;
    struct buf *hi = kv_temp(t->run);
    handover_note_row(t->note, v, NOTE_OUTLINE);
    buf_put_lp(t->note, t->record.key);
    size_t n = t->note->n;
    buf_put_bytes(hi, buf_view(t->note));
    buf_put_be16(hi, PLACES_MAX);
    buf_put_be16(t->note, t->record.place);
    return v->scan(v->ctx, bytes_of(t->note->p, n), buf_view(hi), false, outlines_each, t);
}

static void keep_outline(struct taking *t, struct bytes cursor, struct bytes outline)
{
    struct buf *value = kv_temp(t->run);
    buf_put_lp(value, cursor);
    buf_put_bytes(value, outline);
    t->run->view->put(t->run->view->ctx, buf_view(t->note), buf_view(value));
}

/* only: NULL, or the place whose items are taken, among those of the record's sources. */
static enum status take_items(struct taking *t, struct bytes items, const uint16_t *only)
{
    const struct partitioner sources = {DEALT, t->record.places};
    enum status st = ST_OK;
    for (struct reader r = reader_of(items); st == ST_OK && reader_left(&r) != 0;) {
        struct kv_item item;
        struct bytes encoded = reader_lp(&r);
        if (only != NULL && kv_item_place(sources, encoded) != *only) continue;
        kv_item_decode(encoded, KV_STREAM, &item);
        t->shortened = t->shortened || item.kind == KV_ITEM_NO_ENTRY;
        st = kv_item_take(t->run, &t->k, &item);
    }
    return st;
}

/* Takes back the entries of one source, and what is pending of them, while those of others stay. */
static enum status take_back(struct taking *t, size_t *bytes_left, bool *out_all)
{
    struct reader own = reader_of(buf_view(t->own));
    struct kv_item_writer w = kv_item_writer(t->run, &t->k);
    struct kv_item_page page;
    enum status st = kv_item_page(t->run, &t->k, reader_lp(&own), *bytes_left, &page);
    for (struct reader r = reader_of(buf_view(page.rows)); st == ST_OK && reader_left(&r) != 0; reader_lp(&r))
        st = kv_item_write_element(&w, reader_lp(&r), NULL);
    if (st == ST_OK) st = take_items(t, buf_view(w.items), &t->record.place);
    *bytes_left -= MIN(*bytes_left, page.rows->n);
    *out_all = page.next->n == 0;
    if (st == ST_OK && !*out_all) keep_outline(t, buf_view(page.next), reader_bytes(&own, reader_left(&own)));
    return st;
}

/* The lowest position of the group in all outlines, which are asked in the order of names. False: none has it. */
static bool lowest_position(struct outline *all, size_t count, struct bytes name, struct kv_id *lowest)
{
    bool any = false;
    for (struct outline *o = all; o < all + count; o++) {
        while (o->group.kind != 0 && bytes_compare(o->group.rest, name) < 0) outline_next(o);
        bool has = o->group.kind != 0 && bytes_equal(o->group.rest, name);
        struct kv_id at = has ? o->group.id : o->start;
        if (kv_id_compare(at, *lowest) < 0) *lowest = at;
        any = any || has;
        if (has && MUTATION("gathered_group_of_one_part")) *lowest = at;
    }
    return any;
}

/* Groups get their positions, and go when no source has them. One with pending entries stays until these were taken back. */
static enum status settle_groups(struct taking *t, struct bytes outlines)
{
    struct buf *groups = kv_temp(t->run), *all = kv_temp(t->run);
    enum status st = stream_groups_copy(t->run, &t->k, groups);
    for (struct reader r = reader_of(outlines); groups->n != 0 && reader_left(&r) != 0;) {
        struct outline o = outline_of(reader_lp(&r));
        buf_put(all, &o, sizeof o);
    }
    for (struct reader r = reader_of(buf_view(groups)); st == ST_OK && reader_left(&r) != 0;) {
        struct stream_group g;
        struct bytes name = reader_lp(&r);
        if (!stream_group_decode(name, reader_lp(&r), &g)) return ST_CORRUPT;
        g.last = t->k.head.stream.last;
        if (lowest_position((void *)all->p, all->n / sizeof(struct outline), name, &g.last) || g.pending != 0)
            stream_group_put(t->run, &t->k, &g);
        else stream_group_del(t->run, &t->k, name);
    }
    return st;
}

/* A place has no part of a stream while it has neither entries nor groups of it. But an empty stream exists, too: in the first. */
static bool is_needless(const struct taking *t)
{
    struct reader r = reader_of(t->record.items);
    reader_lp(&r); /* LAST */
    bool empty = reader_left(&r) == 0 && outline_of(t->record.outline).group.kind == 0;
    return empty && t->run->view->round_robin && t->k.at.slot != 0;
}

static enum status take_news(struct taking *t)
{
    enum status st = ST_OK;
    if (t->k.head.type == KV_NONE && is_needless(t)) return ST_OK;
    if (t->k.head.type == KV_NONE) stream_create(t->run, &t->k);
    for (struct outline o = outline_of(t->record.outline); st == ST_OK && o.group.kind != 0; outline_next(&o))
        st = kv_item_take(t->run, &t->k, &o.group);
    if (t->record.places > 1) keep_outline(t, (struct bytes){0}, t->record.outline);
    buf_put_lp(t->others, t->record.outline);
    return st == ST_OK ? take_items(t, t->record.items, NULL) : st;
}

enum status kv_deal_take(struct kv_run *run, struct bytes record, size_t *bytes_left, bool *out_taken)
{
    struct taking t = {.run = run, .note = kv_temp(run), .own = kv_temp(run), .others = kv_temp(run)};
    record_decode(record, &t.record);
    *out_taken = *bytes_left != 0;
    if (!*out_taken) return ST_OK;
    enum status st = kv_open_stored(run, &t.k, t.record.key);
    if (st == ST_OK && t.record.places > 1) st = read_outlines(&t);
    if (st != ST_OK) return st;
    if (!kv_may_be(&t.k, KV_STREAM)) return kv_wrong_type(run);
    if (t.record.flags & (HANDOVER_WHOLE | HANDOVER_ABSENT) && t.k.head.type != KV_NONE) {
        if (t.others->n == 0) kv_delete(run, &t.k);
        else if (t.own->n != 0 && !MUTATION("gathered_part_stays")) st = take_back(&t, bytes_left, out_taken);
    }
    if (st == ST_OK && *out_taken && !(t.record.flags & HANDOVER_ABSENT)) st = take_news(&t);
    else if (st == ST_OK && *out_taken && t.own->n != 0) run->view->del(run->view->ctx, buf_view(t.note));
    *bytes_left -= MIN(*bytes_left, t.others->n + RECORD_COST);
    if (st != ST_OK || t.k.head.type == KV_NONE) return st;
    if (t.shortened) st = stream_find_first(run, &t.k);
    if (st == ST_OK && *out_taken) st = settle_groups(&t, buf_view(t.others));
    if (st == ST_OK) kv_store(run, &t.k, &t.k.head);
    return st;
}
