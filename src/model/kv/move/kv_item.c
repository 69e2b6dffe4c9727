/* kv_item.c - see kv_item.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/move/kv_item.h"

#include "base/mutation.h"
#include "model/kv/stream/kv_stream.h"

#define NUMBER_MAX 40 /* characters of a 128-bit number */

bool kv_item_decode(struct bytes encoded, uint8_t type, struct kv_item *out)
{
    struct reader r = reader_of(encoded);
    struct stream_pending pending;
    *out = (struct kv_item){.kind = reader_u8(&r)};
    if (out->kind >= KV_ITEM_LAST) out->id = kv_take_id(&r);
    if (out->kind == KV_ITEM_PENDING || out->kind == KV_ITEM_NOT_PENDING) out->group = reader_lp(&r);
    out->rest = reader_bytes(&r, reader_left(&r));
    if (r.failed || (type == KV_STREAM) != (out->kind >= KV_ITEM_LAST)) return false;
    switch (out->kind) {
    case KV_ITEM_NUMBER: return type == KV_STRING && out->rest.n != 0 && out->rest.n <= NUMBER_MAX;
    case KV_ITEM_MEMBER: return type == KV_TYPE_SET && out->rest.n <= KV_KEY_MAX;
    case KV_ITEM_ENTRY: return stream_entry_well_formed(out->rest);
    case KV_ITEM_GROUP: return out->rest.n <= KV_STREAM_NAME_MAX;
    case KV_ITEM_PENDING: return stream_pending_decode(out->rest, &pending) && pending.consumer.n <= KV_STREAM_NAME_MAX;
    case KV_ITEM_LAST:
    case KV_ITEM_NO_ENTRY:
    case KV_ITEM_NOT_PENDING: return out->rest.n == 0;
    default: return false;
    }
}

uint32_t kv_item_place(struct partitioner by, struct bytes item)
{
    struct reader r = reader_of(item);
    switch (reader_u8(&r)) {
    case KV_ITEM_MEMBER: return dealt_member(by, reader_bytes(&r, reader_left(&r)));
    case KV_ITEM_ENTRY:
    case KV_ITEM_PENDING:
    case KV_ITEM_NO_ENTRY:
    case KV_ITEM_NOT_PENDING: return kv_id_place(by, kv_take_id(&r));
    case KV_ITEM_NUMBER: return 0;
    default: return KV_ALL_PLACES;
    }
}

bool kv_item_add(struct bytes item, __int128 *sum)
{
    struct kv_item number;
    int64_t value;
    if (!kv_item_decode(item, KV_STRING, &number) || !bytes_to_i64(number.rest, &value)) return false;
    *sum += value;
    return true;
}

void kv_item_put_number(struct buf *item, __int128 sum)
{
    char text[NUMBER_MAX];
    size_t at = sizeof text;
    unsigned __int128 rest = sum < 0 ? -(unsigned __int128)sum : (unsigned __int128)sum;
    do text[--at] = (char)('0' + (int)(rest % 10));
    while ((rest /= 10) != 0);
    if (sum < 0) text[--at] = '-';
    buf_put_u8(item, KV_ITEM_NUMBER);
    buf_put(item, text + at, sizeof text - at);
}

/* ---- writing ---- */

struct paging {
    struct kv_item_page page;
    size_t bytes_max;
};

static bool page_each(void *ctx, struct bytes row, struct bytes value)
{
    struct paging *p = ctx;
    struct bytes rest = bytes_of(row.p + kv_element_at(row), row.n - kv_element_at(row));
    if (p->page.rows->n >= p->bytes_max) {
        buf_put_bytes(p->page.next, rest);
        return false;
    }
    buf_put_lp(p->page.rows, rest);
    buf_put_lp(p->page.rows, value);
    return true;
}

enum status kv_item_page(struct kv_run *run, const struct kv_key *k, struct bytes cursor, size_t bytes_max,
                         struct kv_item_page *out)
{
    struct op_view *v = run->view;
    struct paging p = {{kv_temp(run), kv_temp(run)}, bytes_max};
    struct buf *from = kv_temp(run);
    struct bytes lo, hi;
    *out = p.page;
    kv_element_range(run, &k->at, k->head.incarnation, &lo, &hi);
    row_element(from, v->table, &k->at, k->head.incarnation, cursor);
    return v->scan(v->ctx, buf_view(from), hi, false, page_each, &p);
}

struct kv_item_writer kv_item_writer(struct kv_run *run, const struct kv_key *k)
{
    return (struct kv_item_writer){
        .run = run, .k = k, .items = kv_temp(run), .item = kv_temp(run), .name = kv_temp(run)};
}

static struct buf *begin_item(struct kv_item_writer *w, enum kv_item_kind kind, struct kv_id id)
{
    buf_clear(w->item);
    buf_put_u8(w->item, (uint8_t)kind);
    if (kind >= KV_ITEM_LAST) kv_put_id(w->item, id);
    return w->item;
}

static void end_item(struct kv_item_writer *w, const struct bytes *rest)
{
    if (rest != NULL) buf_put_bytes(w->item, *rest);
    buf_put_lp(w->items, buf_view(w->item));
    w->count++;
}

void kv_item_write_head(struct kv_item_writer *w)
{
    const struct kv_head *h = &w->k->head;
    if (h->type == KV_TYPE_SET) return;
    begin_item(w, h->type == KV_STREAM ? KV_ITEM_LAST : KV_ITEM_NUMBER, h->stream.last);
    end_item(w, h->type == KV_STREAM ? NULL : &h->text);
}

static bool before_first(void *ctx, struct kv_id id, struct bytes entry)
{
    (void)entry;
    if (id.seq-- == 0) id.ms--;
    *(struct kv_id *)ctx = id;
    return false;
}

enum status kv_item_position(struct kv_run *run, const struct kv_key *k, struct kv_id after, struct kv_id *out)
{
    *out = KV_ID_MAX;
    return stream_id_next(&after) ? stream_entries(run, k, after, KV_ID_MAX, false, before_first, out) : ST_OK;
}

/* A part's last delivered id says little of the whole stream, for it may have had no entry for long: its first undelivered one counts. */
static enum status write_group(struct kv_item_writer *w, struct bytes name, struct bytes value)
{
    struct stream_group group;
    struct kv_id delivered;
    if (!stream_group_decode(name, value, &group)) return ST_CORRUPT;
    enum status st = kv_item_position(w->run, w->k, group.last, &delivered);
    begin_item(w, KV_ITEM_GROUP, delivered);
    end_item(w, &name);
    return st;
}

static bool name_group(void *ctx, struct bytes name, struct bytes value)
{
    struct kv_item_writer *w = ctx;
    struct stream_group group;
    w->named = stream_group_decode(name, value, &group) && group.number == w->group;
    if (w->named) buf_put_bytes(w->name, name);
    return !w->named;
}

static enum status write_pending(struct kv_item_writer *w, uint64_t group, struct kv_id id, const struct bytes *value)
{
    enum status st = ST_OK;
    if (group != w->group) {
        w->group = group;
        w->named = false;
        buf_clear(w->name);
        st = stream_groups(w->run, w->k, name_group, w);
    }
    if (!w->named) return st;
    buf_put_lp(begin_item(w, value != NULL ? KV_ITEM_PENDING : KV_ITEM_NOT_PENDING, id), buf_view(w->name));
    end_item(w, value);
    return st;
}

static struct kv_id take_row_id(struct reader *r)
{
    uint64_t ms = reader_be64(r);
    return (struct kv_id){ms, reader_be64(r)};
}

enum status kv_item_write_element(struct kv_item_writer *w, struct bytes rest, const struct bytes *value)
{
    struct reader r = reader_of(rest);
    if (w->k->head.type == KV_TYPE_SET) {
        ASSERT(value != NULL);
        reader_bytes(&r, 6); /* its hash */
        struct bytes member = reader_bytes(&r, reader_left(&r));
        begin_item(w, KV_ITEM_MEMBER, (struct kv_id){0});
        end_item(w, &member);
        return ST_OK;
    }
    switch (reader_u8(&r)) {
    case STREAM_ENTRY:
        begin_item(w, value != NULL ? KV_ITEM_ENTRY : KV_ITEM_NO_ENTRY, take_row_id(&r));
        end_item(w, value);
        return ST_OK;
    case STREAM_GROUP: return value != NULL ? write_group(w, reader_bytes(&r, reader_left(&r)), *value) : ST_OK;
    case STREAM_PENDING: {
        uint64_t group = reader_be64(&r);
        return write_pending(w, group, take_row_id(&r), value);
    }
    default: return ST_OK;
    }
}

/* ---- taking ---- */

static enum status take_member(struct kv_run *run, struct kv_key *k, struct bytes member)
{
    struct bytes unused;
    enum status st = kv_element_get(run, k, member, &unused);
    if (st == ST_NOT_FOUND) kv_set_put(run, k, &k->head, member);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static void take_last(struct kv_stream *s, struct kv_id id)
{
    if (kv_id_compare(id, s->last) > 0) s->last = id;
}

static enum status take_entry(struct kv_run *run, struct kv_key *k, const struct kv_item *item)
{
    struct kv_stream *s = &k->head.stream;
    bool there;
    enum status st = stream_has(run, k, item->id, &there);
    if (st != ST_OK) return st;
    if (item->kind == KV_ITEM_NO_ENTRY) {
        if (there) run->view->del(run->view->ctx, buf_view(&run->row));
        k->head.count -= there;
        return ST_OK;
    }
    run->view->put(run->view->ctx, buf_view(&run->row), item->rest); /* after XSETID an id may be used again */
    if (there) return ST_OK;
    if (k->head.count++ == 0 || kv_id_compare(item->id, s->first) < 0) s->first = item->id;
    s->added++;
    take_last(s, item->id);
    return ST_OK;
}

static enum status take_group(struct kv_run *run, struct kv_key *k, const struct kv_item *item)
{
    struct stream_group g;
    enum status st = stream_group_get(run, k, item->rest, &g);
    if (st == ST_NOT_FOUND)
        g = (struct stream_group){.name = item->rest, .number = kv_incarnation(run), .last = item->id, .read = -1};
    else if (st != ST_OK) return st;
    if ((kv_id_compare(item->id, g.last) < 0) != MUTATION("fold_takes_latest_group")) g.last = item->id;
    stream_group_put(run, k, &g);
    return ST_OK;
}

/* A consumer goes with its last pending entry. */
static enum status end_pending(struct kv_run *run, struct kv_key *k, struct stream_group *g, struct kv_id id)
{
    struct stream_pending p;
    struct stream_consumer c;
    enum status st = stream_pending_get(run, k, g, id, &p);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct buf *name = kv_temp(run);
    buf_put_bytes(name, p.consumer);
    st = stream_pending_end(run, k, g, id, buf_view(name));
    if (st == ST_OK) st = stream_consumer_get(run, k, g, buf_view(name), &c);
    if (st == ST_OK && c.pending == 0) stream_consumer_del(run, k, g, c.name);
    return st;
}

static enum status add_pending(struct kv_run *run, struct kv_key *k, struct stream_group *g, const struct kv_item *item)
{
    struct stream_pending p;
    struct stream_consumer c;
    stream_pending_decode(item->rest, &p);
    enum status st = stream_consumer_get(run, k, g, p.consumer, &c);
    if (st != ST_OK) return st;
    stream_pending_put(run, k, g, item->id, &p);
    g->pending++;
    c.pending++;
    c.seen_ms = MAX(c.seen_ms, p.delivered_ms);
    stream_consumer_put(run, k, g, &c);
    return ST_OK;
}

static enum status take_pending(struct kv_run *run, struct kv_key *k, const struct kv_item *item)
{
    struct stream_group g;
    enum status st = stream_group_get(run, k, item->group, &g);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    st = end_pending(run, k, &g, item->id);
    if (st == ST_OK && item->kind == KV_ITEM_PENDING) st = add_pending(run, k, &g, item);
    if (st == ST_OK) stream_group_put(run, k, &g);
    return st;
}

enum status kv_item_take(struct kv_run *run, struct kv_key *k, const struct kv_item *item)
{
    switch (item->kind) {
    case KV_ITEM_NUMBER: k->head.text = item->rest; return ST_OK;
    case KV_ITEM_MEMBER: return take_member(run, k, item->rest);
    case KV_ITEM_LAST: take_last(&k->head.stream, item->id); return ST_OK;
    case KV_ITEM_ENTRY:
    case KV_ITEM_NO_ENTRY: return take_entry(run, k, item);
    case KV_ITEM_GROUP: return take_group(run, k, item);
    default: return take_pending(run, k, item);
    }
}
