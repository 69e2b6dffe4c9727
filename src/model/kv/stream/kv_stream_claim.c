/* kv_stream_claim.c - pending entries of a group: listed, and given to another consumer.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/stream/kv_stream.h"

#define NO_GROUP      "NOGROUP No such key '%.*s' or consumer group '%.*s'"
#define NAME_TOO_LONG "ERR the name of a group or consumer is longer than 4096 bytes"
#define PART(s)       (int)MIN((s).n, 128), (const char *)(s).p
/* XAUTOCLAIM looks at so many pending entries for each that it may answer. */
#define ATTEMPTS      10

static bool open_group(struct kv_run *run, struct kv_key *k, struct bytes key, struct bytes name,
                       struct stream_group *g, enum status *out_st)
{
    if (!stream_open(run, k, key, out_st)) return false;
    *out_st = stream_group_get(run, k, name, g);
    if (*out_st != ST_NOT_FOUND) return *out_st == ST_OK;
    result_error(run->out, NO_GROUP, PART(key), PART(name));
    *out_st = ST_OK;
    return false;
}

/* ---- XPENDING ---- */

struct owners {
    struct buf *out;
    uint64_t count;
    bool corrupt;
};

static bool owner_each(void *ctx, struct bytes name, struct bytes value)
{
    struct owners *o = ctx;
    struct stream_consumer c;
    char text[24];
    o->corrupt = !stream_consumer_decode(name, value, &c);
    if (o->corrupt || c.pending == 0) return !o->corrupt;
    result_array(o->out, 2);
    result_bulk(o->out, name);
    result_bulk(o->out, bytes_of(text, u64_to_text(c.pending, text)));
    o->count++;
    return true;
}

static bool edge_each(void *ctx, struct kv_id id, struct bytes value)
{
    (void)value;
    *(struct kv_id *)ctx = id;
    return false;
}

enum status kv_op_xpending(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!open_group(run, &k, key, name, &g, &st)) return st;
    if (g.pending == 0) {
        result_array(run->out, 4);
        result_int(run->out, 0);
        result_nil(run->out);
        result_nil(run->out);
        result_nil_array(run->out);
        return ST_OK;
    }
    struct buf *prefix = kv_temp(run);
    struct kv_id edges[2] = {{0}};
    stream_pending_row(run, &k, &g, prefix);
    st = kv_through_rows(run, g.consumers);
    for (int i = 0; i < 2 && st == ST_OK; i++)
        st = stream_scan(run, buf_view(prefix), (struct kv_id){0}, KV_ID_MAX, i == 1, edge_each, &edges[i]);
    struct owners owners = {.out = kv_temp(run)};
    if (st == ST_OK) st = stream_consumers(run, &k, &g, owner_each, &owners);
    if (st == ST_OK && owners.corrupt) st = ST_CORRUPT;
    if (st != ST_OK) return st;
    result_array(run->out, 4);
    result_int(run->out, (int64_t)g.pending);
    stream_result_id(run->out, edges[0]);
    stream_result_id(run->out, edges[1]);
    result_array(run->out, owners.count);
    buf_put_bytes(run->out, buf_view(owners.out));
    return ST_OK;
}

static uint64_t idle_ms(uint64_t now, uint64_t then) { return now > then ? now - then : 0; }

/* Entries of a pass over pending ones. */
struct listing {
    struct buf *out;
    uint64_t now_ms, count, count_max;
    int64_t min_idle_ms;
    bool corrupt;
};

static void list_one(struct listing *l, struct kv_id id, const struct stream_pending *p)
{
    uint64_t idle = idle_ms(l->now_ms, p->delivered_ms);
    if (l->min_idle_ms > 0 && idle < (uint64_t)l->min_idle_ms) return;
    result_array(l->out, 4);
    stream_result_id(l->out, id);
    result_bulk(l->out, p->consumer);
    result_int(l->out, (int64_t)idle);
    result_int(l->out, (int64_t)p->deliveries);
    l->count++;
}

static bool listing_each(void *ctx, struct kv_id id, struct bytes value)
{
    struct listing *l = ctx;
    struct stream_pending p;
    if (l->count == l->count_max) return false;
    l->corrupt = !stream_pending_decode(value, &p);
    if (!l->corrupt) list_one(l, id, &p);
    return !l->corrupt && l->count < l->count_max;
}

/* So many ids, to be looked at one by one. */
#define IDS_PART 256u

struct part {
    struct buf *ids;
    uint64_t count, count_max;
};

static bool part_each(void *ctx, struct kv_id id, struct bytes value)
{
    struct part *p = ctx;
    (void)value;
    kv_put_id(p->ids, id);
    return ++p->count < p->count_max;
}

/* Only what one consumer has. */
static enum status list_owned(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                              struct bytes consumer, struct kv_id first, struct kv_id last, struct listing *l)
{
    struct buf *prefix = kv_temp(run);
    struct part part = {.ids = kv_temp(run), .count_max = IDS_PART};
    stream_owned_row(run, k, g, consumer, prefix);
    for (;;) {
        buf_clear(part.ids);
        part.count = 0;
        enum status st = stream_scan(run, buf_view(prefix), first, last, false, part_each, &part);
        struct reader r = reader_of(buf_view(part.ids));
        while (st == ST_OK && reader_left(&r) != 0 && l->count < l->count_max) {
            struct stream_pending p;
            first = kv_take_id(&r);
            st = stream_pending_get(run, k, g, first, &p);
            if (st == ST_OK) list_one(l, first, &p);
        }
        if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
        if (part.count < part.count_max || l->count == l->count_max || !stream_id_next(&first)) return ST_OK;
    }
}

enum status kv_op_xpending_range(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct listing l = {.out = kv_temp(run), .now_ms = run->now_ms};
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    l.min_idle_ms = (int64_t)reader_u64(&run->body);
    struct kv_id first = kv_take_id(&run->body), last = kv_take_id(&run->body);
    l.count_max = reader_u64(&run->body);
    bool owned = reader_u8(&run->body) != 0;
    struct bytes consumer = reader_lp(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!open_group(run, &k, key, name, &g, &st)) return st;
    st = kv_through_rows(run, l.min_idle_ms > 0 ? g.pending : MIN(l.count_max, g.pending));
    if (st != ST_OK) return st;
    if (l.count_max != 0 && !owned) {
        struct buf *prefix = kv_temp(run);
        stream_pending_row(run, &k, &g, prefix);
        st = stream_scan(run, buf_view(prefix), first, last, false, listing_each, &l);
    } else if (l.count_max != 0 && consumer.n <= KV_STREAM_NAME_MAX) {
        st = list_owned(run, &k, &g, consumer, first, last, &l);
    }
    if (st == ST_OK && l.corrupt) st = ST_CORRUPT;
    if (st != ST_OK) return st;
    result_array(run->out, l.count);
    buf_put_bytes(run->out, buf_view(l.out));
    return ST_OK;
}

/* ---- claiming ---- */

struct claim {
    struct kv_key k;
    struct stream_group g;
    struct stream_consumer c; /* who claims; read with the first entry claimed, as it is made only then */
    bool c_read, changed;
    int64_t min_idle_ms, deliveries; /* deliveries: below 0, counted on */
    uint64_t delivered_ms;
    uint8_t flags;
    struct buf *out;
    uint64_t count, bytes; /* bytes: of the entries in it */
};

enum claimed { CLAIM_NOTHING, CLAIM_TAKEN, CLAIM_DELETED };

/* One entry, which may be pending or not, or gone from the stream. */
static enum status claim_one(struct kv_run *run, struct claim *q, struct kv_id id, enum claimed *out)
{
    struct stream_pending p = {0};
    struct bytes entry;
    *out = CLAIM_NOTHING;
    enum status st = stream_pending_get(run, &q->k, &q->g, id, &p);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    bool pending = st == ST_OK;
    struct buf *owner = kv_temp(run);
    buf_put_bytes(owner, p.consumer);
    bool there;
    st = stream_has(run, &q->k, id, &there);
    if (st != ST_OK) return st;
    if (!there) {
        if (!pending) return ST_OK;
        *out = CLAIM_DELETED;
        q->changed = true;
        if (q->c_read && bytes_equal(buf_view(owner), q->c.name)) { /* its row is behind what is known here */
            q->c.pending--;
            q->g.pending--;
            stream_pending_del(run, &q->k, &q->g, id, q->c.name);
            return ST_OK;
        }
        return stream_pending_end(run, &q->k, &q->g, id, buf_view(owner));
    }
    if (!pending && !(q->flags & KV_CLAIM_FORCE)) return ST_OK;
    if (pending && q->min_idle_ms > 0 && idle_ms(run->now_ms, p.delivered_ms) < (uint64_t)q->min_idle_ms) return ST_OK;
    if (!q->c_read) {
        st = stream_consumer_get(run, &q->k, &q->g, q->c.name, &q->c);
        if (st != ST_OK) return st;
        q->c_read = true;
        q->c.seen_ms = run->now_ms;
    }
    bool others = pending && !bytes_equal(buf_view(owner), q->c.name);
    if (others && (st = stream_pending_end(run, &q->k, &q->g, id, buf_view(owner))) != ST_OK) return st;
    if (!pending || others) {
        q->c.pending++;
        q->g.pending++;
    }
    if (!pending) p.deliveries = 1;
    if (q->deliveries >= 0) p.deliveries = (uint64_t)q->deliveries;
    else if (!(q->flags & KV_CLAIM_JUSTID)) p.deliveries++;
    p.delivered_ms = q->delivered_ms;
    p.consumer = q->c.name;
    stream_pending_put(run, &q->k, &q->g, id, &p);
    *out = CLAIM_TAKEN;
    q->changed = true;
    q->count++;
    if (q->flags & KV_CLAIM_JUSTID) {
        stream_result_id(q->out, id);
        return ST_OK;
    }
    stream_row(run, &q->k, STREAM_ENTRY, &run->row);
    stream_put_row_id(&run->row, id);
    st = run->view->get(run->view->ctx, buf_view(&run->row), &entry);
    if (st == ST_OK) st = kv_gives(run, entry.n);
    if (st != ST_OK) return st;
    q->bytes += entry.n;
    return stream_result_entry(q->out, id, entry) ? ST_OK : ST_CORRUPT;
}

static void claim_store(struct kv_run *run, struct claim *q)
{
    if (!q->changed) return;
    if (q->c_read) stream_consumer_put(run, &q->k, &q->g, &q->c);
    stream_group_put(run, &q->k, &q->g);
    kv_store_unwatched(run, &q->k, &q->k.head);
}

enum status kv_op_xclaim(struct kv_run *run)
{
    enum status st;
    uint64_t count;
    struct kv_when when;
    struct claim q = {.out = kv_temp(run)};
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    q.c.name = reader_lp(&run->body);
    q.min_idle_ms = (int64_t)reader_u64(&run->body);
    q.flags = reader_u8(&run->body);
    if (!kv_take_when(run, &when) || when.mode > KV_WHEN_ABSOLUTE) return kv_malformed(run);
    q.deliveries = (int64_t)reader_u64(&run->body);
    struct kv_id last = kv_take_id(&run->body);
    if (!kv_take_ids(run, &count)) return kv_malformed(run);
    if (q.c.name.n > KV_STREAM_NAME_MAX) return kv_error(run, NAME_TOO_LONG);
    if (!open_group(run, &q.k, key, name, &q.g, &st)) return st;
    if ((st = kv_may_give(run)) != ST_OK) return st;
    int64_t now = (int64_t)run->now_ms, delivered = now;
    if (when.mode == KV_WHEN_ABSOLUTE) delivered = when.ms;
    if (when.mode == KV_WHEN_RELATIVE && __builtin_sub_overflow(now, when.ms, &delivered)) delivered = now;
    q.delivered_ms = (uint64_t)(delivered < 0 || delivered > now ? now : delivered);
    if (kv_id_compare(last, q.g.last) > 0) {
        q.g.last = last;
        q.changed = true;
    }
    for (uint64_t i = 0; i < count && q.bytes < STREAM_GIVES_BYTES; i++) {
        enum claimed claimed;
        st = claim_one(run, &q, kv_take_id(&run->body), &claimed);
        if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
    }
    claim_store(run, &q);
    result_array(run->out, q.count);
    buf_put_bytes(run->out, buf_view(q.out));
    return ST_OK;
}

/* The pending entries from an id on: as many as may have to be looked at, and one more, from where to go on. */
static enum status pending_from(struct kv_run *run, const struct claim *q, struct kv_id first, uint64_t most,
                                struct buf *out)
{
    struct buf *prefix = kv_temp(run);
    struct part part = {.ids = out, .count_max = most};
    stream_pending_row(run, &q->k, &q->g, prefix);
    return stream_scan(run, buf_view(prefix), first, KV_ID_MAX, false, part_each, &part);
}

enum status kv_op_xautoclaim(struct kv_run *run)
{
    enum status st;
    struct claim q = {.out = kv_temp(run), .deliveries = -1, .delivered_ms = run->now_ms};
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    q.c.name = reader_lp(&run->body);
    q.min_idle_ms = (int64_t)reader_u64(&run->body);
    q.flags = reader_u8(&run->body) & KV_CLAIM_JUSTID;
    struct kv_id first = kv_take_id(&run->body), next = {0};
    uint64_t count = reader_u64(&run->body), deleted = 0;
    if (!reader_done(&run->body) || count == 0) return kv_malformed(run);
    if (q.c.name.n > KV_STREAM_NAME_MAX) return kv_error(run, NAME_TOO_LONG);
    if (!open_group(run, &q.k, key, name, &q.g, &st)) return st;
    if ((st = kv_may_give(run)) != ST_OK) return st;
    count = MIN(count, KV_STREAM_ROWS_MAX);
    uint64_t attempts = MIN(count, q.g.pending) * ATTEMPTS;
    if (attempts > q.g.pending) attempts = q.g.pending;
    struct buf *ids = kv_temp(run), *gone = kv_temp(run);
    st = pending_from(run, &q, first, attempts + 1, ids);
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(ids));
    for (; reader_left(&r) != 0; attempts--) {
        enum claimed claimed;
        struct kv_id id = kv_take_id(&r);
        if (attempts == 0 || q.count + deleted == count || q.bytes >= STREAM_GIVES_BYTES) {
            next = id;
            break;
        }
        st = claim_one(run, &q, id, &claimed);
        if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
        if (claimed != CLAIM_DELETED) continue;
        stream_result_id(gone, id);
        deleted++;
    }
    claim_store(run, &q);
    result_array(run->out, 3);
    stream_result_id(run->out, next);
    result_array(run->out, q.count);
    buf_put_bytes(run->out, buf_view(q.out));
    result_array(run->out, deleted);
    buf_put_bytes(run->out, buf_view(gone));
    return ST_OK;
}
