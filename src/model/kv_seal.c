/* kv_seal.c - sealed keys: sealing, giving and taking their items, unsealing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A sealed key that has no value is an empty string, which no counter is. */
#include "model/kv_seal.h"

#include "base/mutation.h"
#include "model/kv_stream.h"

#define NUMBER_MAX 40 /* characters of a 128-bit number */

/* ---- bodies and items ---- */

static void put_seal(struct buf *body, const struct kv_seal *s)
{
    buf_put_lp(body, s->key);
    buf_put_u32(body, s->rows);
    buf_put_u8(body, s->type);
    buf_put_u32(body, s->seal);
}

static struct kv_seal take_seal(struct reader *r)
{
    struct kv_seal s = {.key = reader_lp(r)};
    s.rows = reader_u32(r);
    s.type = reader_u8(r);
    s.seal = reader_u32(r);
    if (s.seal == 0 || (s.type != KV_STRING && s.type != KV_TYPE_SET && s.type != KV_STREAM)) r->failed = true;
    return s;
}

void kv_build_seal(struct buf *body, const struct kv_seal *s, uint64_t epoch, uint64_t elements_max)
{
    put_seal(body, s);
    buf_put_u64(body, epoch);
    buf_put_u64(body, elements_max);
}

void kv_build_sealed_give(struct buf *body, const struct kv_seal *s, uint32_t bytes_max, struct bytes cursor)
{
    put_seal(body, s);
    buf_put_u32(body, bytes_max);
    buf_put_bytes(body, cursor);
}

void kv_build_sealed_take(struct buf *body, const struct kv_seal *s, uint64_t count, struct bytes items)
{
    put_seal(body, s);
    buf_put_varint(body, count);
    buf_put_bytes(body, items);
}

void kv_build_unseal(struct buf *body, const struct kv_seal *s, uint64_t epoch, hlc_t above)
{
    put_seal(body, s);
    buf_put_u64(body, epoch);
    buf_put_u64(body, above);
}

struct item {
    uint8_t kind;
    struct kv_id id;
    struct bytes group; /* PENDING */
    struct bytes rest;
};

/* False: malformed, or not of a key of that type. */
static bool item_decode(struct bytes encoded, uint8_t type, struct item *out)
{
    struct reader r = reader_of(encoded);
    struct stream_pending pending;
    *out = (struct item){.kind = reader_u8(&r)};
    if (out->kind >= KV_ITEM_LAST) out->id = kv_take_id(&r);
    if (out->kind == KV_ITEM_PENDING) out->group = reader_lp(&r);
    out->rest = reader_bytes(&r, reader_left(&r));
    if (r.failed || (type == KV_STREAM) != (out->kind >= KV_ITEM_LAST)) return false;
    switch (out->kind) {
    case KV_ITEM_NUMBER: return type == KV_STRING && out->rest.n != 0 && out->rest.n <= NUMBER_MAX;
    case KV_ITEM_MEMBER: return type == KV_TYPE_SET && out->rest.n <= KV_KEY_MAX;
    case KV_ITEM_LAST: return out->rest.n == 0;
    case KV_ITEM_ENTRY: return stream_entry_well_formed(out->rest);
    case KV_ITEM_GROUP: return out->rest.n <= KV_STREAM_NAME_MAX;
    case KV_ITEM_PENDING: return stream_pending_decode(out->rest, &pending) && pending.consumer.n <= KV_STREAM_NAME_MAX;
    default: return false;
    }
}

uint32_t kv_item_place(struct partitioner by, struct bytes item)
{
    struct reader r = reader_of(item);
    switch (reader_u8(&r)) {
    case KV_ITEM_MEMBER: return dealt_member(by, reader_bytes(&r, reader_left(&r)));
    case KV_ITEM_ENTRY:
    case KV_ITEM_PENDING: return kv_id_place(by, kv_take_id(&r));
    case KV_ITEM_NUMBER: return 0;
    default: return KV_ALL_PLACES;
    }
}

bool kv_item_add(struct bytes item, __int128 *sum)
{
    struct item number;
    int64_t value;
    if (!item_decode(item, KV_STRING, &number) || !bytes_to_i64(number.rest, &value)) return false;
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

/* ---- sealing ---- */

static bool has_value(const struct kv_head *h) { return h->type != KV_STRING || h->text.n != 0; }

/* True: the value can't be moved, and why is the result. */
static bool deny(struct kv_run *run, const struct kv_head *h, uint8_t type, uint64_t elements_max)
{
    int64_t number;
    if (h->type == KV_NONE || (h->seal != 0 && !has_value(h))) return false;
    if (h->type != type && (h->type != KV_LONG || type != KV_STRING))
        result_error(run->out, KV_SEAL_DENIED "it is a %s, not a %s", kv_type_name(h->type),
                     type == KV_STRING ? "counter" : kv_type_name(type));
    else if (type == KV_STRING && !bytes_to_i64(h->text, &number))
        result_error(run->out, KV_SEAL_DENIED "its value is not an integer");
    else if (h->has_expiry) result_error(run->out, KV_SEAL_DENIED "it has a time to live: PERSIST it first");
    else if (h->count > elements_max)
        result_error(run->out, KV_SEAL_DENIED "it has %llu elements, and at most %llu are moved while clients wait",
                     (unsigned long long)h->count, (unsigned long long)elements_max);
    else if (type == KV_STREAM && h->stream.last.ms > run->now_ms)
        result_error(run->out, KV_SEAL_DENIED "its last id is in the future, and parts make their ids from the clock");
    else return false;
    return true;
}

static enum status stale(struct kv_run *run, const char *why)
{
    result_error(run->out, KV_SEAL_STALE "%s", why);
    return ST_OK;
}

enum status kv_op_seal(struct kv_run *run)
{
    struct op_counters *counters = run->view->counters;
    struct kv_seal s = take_seal(&run->body);
    uint64_t epoch = reader_u64(&run->body), elements_max = reader_u64(&run->body);
    struct kv_key k;
    if (!reader_done(&run->body) || run->nested) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    if (k.head.seal == s.seal) return kv_int(run, (int64_t)run->view->ts);
    if (epoch < counters->seal_floor || s.rows != run->view->table || k.head.seal > s.seal)
        return stale(run, "a later move has come first");
    bool discards = elements_max == KV_SEAL_DISCARDS;
    if (!discards && deny(run, &k.head, s.type, elements_max)) return ST_OK;
    /* A lower seal is of a move that the catalog has lost, by a recovery or a restore: its value is taken over. */
    struct kv_head h = k.head.type != KV_NONE && !discards ? k.head : (struct kv_head){.type = KV_STRING};
    counters->sealed += k.head.seal == 0 && counters->sealed != OP_SEALED_MAX;
    h.seal = s.seal;
    h.sealed_as = s.type;
    h.taking = discards;
    kv_store(run, &k, &h);
    return kv_int(run, (int64_t)run->view->ts);
}

/* ---- giving ---- */

/* Element rows from a cursor on. */
struct page {
    struct buf *rows; /* lp what follows the incarnation, lp value */
    struct buf *next;
    uint32_t bytes_max;
};

static bool page_each(void *ctx, struct bytes row, struct bytes value)
{
    struct page *p = ctx;
    struct bytes rest = bytes_of(row.p + kv_element_at(row), row.n - kv_element_at(row));
    if (p->rows->n >= p->bytes_max) {
        buf_put_bytes(p->next, rest);
        return false;
    }
    buf_put_lp(p->rows, rest);
    buf_put_lp(p->rows, value);
    return true;
}

struct giving {
    struct kv_run *run;
    const struct kv_key *k;
    struct buf *items, *item;
    uint64_t count;
    uint64_t group;   /* the number of the group that was last looked up, … */
    struct buf *name; /* … and its name */
};

static struct buf *begin_item(struct giving *g, enum kv_item kind, struct kv_id id)
{
    buf_clear(g->item);
    buf_put_u8(g->item, (uint8_t)kind);
    if (kind >= KV_ITEM_LAST) kv_put_id(g->item, id);
    return g->item;
}

static void end_item(struct giving *g, struct bytes rest)
{
    buf_put_bytes(g->item, rest);
    result_bulk(g->items, buf_view(g->item));
    g->count++;
}

static bool before_first(void *ctx, struct kv_id id, struct bytes entry)
{
    (void)entry;
    if (id.seq-- == 0) id.ms--;
    *(struct kv_id *)ctx = id;
    return false;
}

/* A part's last delivered id says little of the whole stream, for it may have had no entry for long: its first undelivered one counts. */
static enum status give_group(struct giving *g, struct bytes name, struct bytes value)
{
    struct stream_group group;
    struct kv_id delivered = KV_ID_MAX;
    enum status st = stream_group_decode(name, value, &group) ? ST_OK : ST_CORRUPT;
    if (st == ST_OK && stream_id_next(&group.last))
        st = stream_entries(g->run, g->k, group.last, KV_ID_MAX, false, before_first, &delivered);
    begin_item(g, KV_ITEM_GROUP, delivered);
    end_item(g, name);
    return st;
}

static bool name_group(void *ctx, struct bytes name, struct bytes value)
{
    struct giving *g = ctx;
    struct stream_group group;
    if (!stream_group_decode(name, value, &group) || group.number != g->group) return true;
    buf_put_bytes(g->name, name);
    return false;
}

static enum status give_pending(struct giving *g, uint64_t group, struct kv_id id, struct bytes value)
{
    enum status st = ST_OK;
    if (group != g->group) {
        g->group = group;
        buf_clear(g->name);
        st = stream_groups(g->run, g->k, name_group, g);
    }
    buf_put_lp(begin_item(g, KV_ITEM_PENDING, id), buf_view(g->name));
    end_item(g, value);
    return st;
}

static struct kv_id take_row_id(struct reader *r)
{
    uint64_t ms = reader_be64(r);
    return (struct kv_id){ms, reader_be64(r)};
}

/* The rows of consumers follow from the pending entries. */
static enum status give_element(struct giving *g, struct reader rest, struct bytes value)
{
    if (g->k->head.type == KV_TYPE_SET) {
        reader_bytes(&rest, 6); /* its hash */
        begin_item(g, KV_ITEM_MEMBER, (struct kv_id){0});
        end_item(g, reader_bytes(&rest, reader_left(&rest)));
        return ST_OK;
    }
    switch (reader_u8(&rest)) {
    case STREAM_ENTRY:
        begin_item(g, KV_ITEM_ENTRY, take_row_id(&rest));
        end_item(g, value);
        return ST_OK;
    case STREAM_GROUP: return give_group(g, reader_bytes(&rest, reader_left(&rest)), value);
    case STREAM_PENDING: {
        uint64_t group = reader_be64(&rest);
        return give_pending(g, group, take_row_id(&rest), value);
    }
    default: return ST_OK;
    }
}

static enum status give_elements(struct giving *g, struct bytes cursor, struct page *page)
{
    struct op_view *v = g->run->view;
    const struct kv_head *h = &g->k->head;
    struct buf *from = kv_temp(g->run);
    struct bytes lo, hi;
    if (h->type == KV_STREAM && cursor.n == 0) {
        begin_item(g, KV_ITEM_LAST, h->stream.last);
        end_item(g, (struct bytes){0});
    }
    kv_element_range(g->run, &g->k->at, h->incarnation, &lo, &hi);
    row_element(from, v->table, &g->k->at, h->incarnation, cursor);
    enum status st = kv_through(g->run, page->bytes_max);
    if (st == ST_OK) st = v->scan(v->ctx, buf_view(from), hi, false, page_each, page);
    for (struct reader r = reader_of(buf_view(page->rows)); st == ST_OK && reader_left(&r) != 0;) {
        struct reader rest = reader_of(reader_lp(&r));
        st = give_element(g, rest, reader_lp(&r));
    }
    return st;
}

enum status kv_op_sealed_give(struct kv_run *run)
{
    struct kv_key k;
    struct kv_seal s = take_seal(&run->body);
    struct page page = {.rows = kv_temp(run), .next = kv_temp(run), .bytes_max = reader_u32(&run->body)};
    struct bytes cursor = reader_bytes(&run->body, reader_left(&run->body));
    struct giving g = {.run = run, .k = &k, .items = kv_temp(run), .item = kv_temp(run), .name = kv_temp(run)};
    if (run->body.failed || run->nested || page.bytes_max == 0) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    if (k.head.seal != s.seal || k.head.taking) return stale(run, "the key is not the source of this move");
    if (k.head.type != KV_STRING) {
        st = give_elements(&g, cursor, &page);
        if (st != ST_OK) return st;
    } else if (has_value(&k.head)) {
        begin_item(&g, KV_ITEM_NUMBER, (struct kv_id){0});
        end_item(&g, k.head.text);
    }
    result_array(run->out, 2);
    result_bulk(run->out, buf_view(page.next));
    result_array(run->out, g.count);
    buf_put_bytes(run->out, buf_view(g.items));
    return ST_OK;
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

static enum status take_entry(struct kv_run *run, struct kv_key *k, const struct item *item)
{
    struct kv_stream *s = &k->head.stream;
    bool there;
    enum status st = stream_has(run, k, item->id, &there);
    if (st != ST_OK || there) return st;
    run->view->put(run->view->ctx, buf_view(&run->row), item->rest);
    if (k->head.count++ == 0 || kv_id_compare(item->id, s->first) < 0) s->first = item->id;
    s->added++;
    take_last(s, item->id);
    return ST_OK;
}

static enum status take_group(struct kv_run *run, struct kv_key *k, const struct item *item)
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

/* Its group has come before it. */
static enum status take_pending(struct kv_run *run, struct kv_key *k, const struct item *item)
{
    struct stream_group g;
    struct stream_pending p;
    struct stream_consumer c;
    enum status st = stream_group_get(run, k, item->group, &g);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    st = stream_pending_get(run, k, &g, item->id, &p);
    if (st != ST_NOT_FOUND) return st;
    stream_pending_decode(item->rest, &p);
    st = stream_consumer_get(run, k, &g, p.consumer, &c);
    if (st != ST_OK) return st;
    stream_pending_put(run, k, &g, item->id, &p);
    g.pending++;
    c.pending++;
    c.seen_ms = MAX(c.seen_ms, p.delivered_ms);
    stream_consumer_put(run, k, &g, &c);
    stream_group_put(run, k, &g);
    return ST_OK;
}

static enum status take_item(struct kv_run *run, struct kv_key *k, const struct item *item)
{
    switch (item->kind) {
    case KV_ITEM_NUMBER: k->head.text = item->rest; return ST_OK;
    case KV_ITEM_MEMBER: return take_member(run, k, item->rest);
    case KV_ITEM_LAST: take_last(&k->head.stream, item->id); return ST_OK;
    case KV_ITEM_ENTRY: return take_entry(run, k, item);
    case KV_ITEM_GROUP: return take_group(run, k, item);
    default: return take_pending(run, k, item);
    }
}

uint64_t kv_sealed_take_timestamps(const struct op *op)
{
    struct reader r = reader_of(op->body);
    take_seal(&r);
    uint64_t count = reader_varint(&r);
    return (count <= reader_left(&r) ? count : 0) + 1; /* groups, and the key */
}

enum status kv_op_sealed_take(struct kv_run *run)
{
    struct kv_key k;
    struct item item;
    struct kv_seal s = take_seal(&run->body);
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    for (uint64_t i = 0; i < count && !check.failed; i++)
        if (!item_decode(reader_lp(&check), s.type, &item)) check.failed = true;
    if (!reader_done(&check) || run->nested) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    result_ok(run->out);
    if (k.head.seal != s.seal || (k.head.taking && count == 0)) return ST_OK;
    bool keeps = k.head.taking || MUTATION("fold_keeps_old_value");
    if (!keeps || k.head.type != s.type) {
        k.head = (struct kv_head){.type = count != 0 ? s.type : KV_STRING, .sealed_as = s.type, .seal = s.seal};
        if (k.head.type != KV_STRING) k.head.incarnation = kv_incarnation(run);
    }
    k.head.taking = true;
    for (uint64_t i = 0; i < count && st == ST_OK; i++) {
        item_decode(reader_lp(&run->body), s.type, &item);
        st = take_item(run, &k, &item);
    }
    if (st == ST_OK) kv_store(run, &k, &k.head);
    return st;
}

/* ---- unsealing ---- */

static bool keep_group(void *ctx, struct bytes name, struct bytes value)
{
    buf_put_lp(ctx, name);
    buf_put_lp(ctx, value);
    return true;
}

/* Groups that have been delivered everything go on behind the last id, which is known only now. */
static enum status settle_groups(struct kv_run *run, const struct kv_key *k)
{
    struct buf *groups = kv_temp(run);
    enum status st = stream_groups(run, k, keep_group, groups);
    for (struct reader r = reader_of(buf_view(groups)); st == ST_OK && reader_left(&r) != 0;) {
        struct stream_group g;
        struct bytes name = reader_lp(&r);
        if (!stream_group_decode(name, reader_lp(&r), &g)) return ST_CORRUPT;
        if (kv_id_compare(g.last, k->head.stream.last) <= 0) continue;
        g.last = k->head.stream.last;
        stream_group_put(run, k, &g);
    }
    return st;
}

enum status kv_op_unseal(struct kv_run *run)
{
    struct op_counters *counters = run->view->counters;
    struct kv_seal s = take_seal(&run->body);
    uint64_t epoch = reader_u64(&run->body);
    hlc_t above = reader_u64(&run->body);
    struct kv_key k;
    if (!reader_done(&run->body) || run->nested) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    if (run->view->ts <= above) return stale(run, "this partition's clock is behind");
    counters->seal_floor = MAX(counters->seal_floor, epoch);
    result_ok(run->out);
    if (k.head.seal != s.seal) return ST_OK;
    if (k.head.type == KV_STREAM && k.head.taking && (st = settle_groups(run, &k)) != ST_OK) return st;
    counters->sealed -= counters->sealed != 0;
    k.head.seal = 0;
    k.head.taking = false;
    if (has_value(&k.head)) kv_store(run, &k, &k.head);
    else kv_delete(run, &k);
    return ST_OK;
}
