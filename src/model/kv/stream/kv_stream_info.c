/* kv_stream_info.c - XINFO: what a stream, its groups and their consumers are.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/stream/kv_stream.h"

#define PART(s) (int)MIN((s).n, 128), (const char *)(s).p

static void put_name(struct buf *out, const char *name) { result_bulk(out, bytes_str(name)); }

static void put_number(struct buf *out, const char *name, uint64_t v)
{
    put_name(out, name);
    result_int(out, (int64_t)v);
}

static void put_id(struct buf *out, const char *name, struct kv_id id)
{
    put_name(out, name);
    stream_result_id(out, id);
}

/* Name and value of rows, to be gone through with the view free. */
struct rows {
    struct buf *rows; /* lp, lp */
    uint64_t count;
};

static bool rows_each(void *ctx, struct bytes name, struct bytes value)
{
    struct rows *r = ctx;
    buf_put_lp(r->rows, name);
    buf_put_lp(r->rows, value);
    r->count++;
    return true;
}

/* How much the group has still to read. */
static void put_progress(struct buf *out, const struct kv_head *h, const struct stream_group *g)
{
    put_name(out, "entries-read");
    if (g->read >= 0) result_int(out, g->read);
    else result_nil(out);
    int64_t read = g->read >= 0 && !stream_has_holes(h, g->last) ? g->read : stream_distance(h, g->last);
    put_name(out, "lag");
    if (h->stream.added == 0) result_int(out, 0);
    else if (read >= 0) result_int(out, (int64_t)(h->stream.added - (uint64_t)read));
    else result_nil(out);
}

/* ---- STREAM ---- */

struct pending_list {
    struct buf *out;
    uint64_t count, count_max;
    bool corrupt;
};

static bool pending_each(void *ctx, struct kv_id id, struct bytes value)
{
    struct pending_list *l = ctx;
    struct stream_pending p;
    l->corrupt = !stream_pending_decode(value, &p);
    if (l->corrupt) return false;
    result_array(l->out, 4);
    stream_result_id(l->out, id);
    result_bulk(l->out, p.consumer);
    result_int(l->out, (int64_t)p.delivered_ms);
    result_int(l->out, (int64_t)p.deliveries);
    return ++l->count < l->count_max;
}

static bool owned_each(void *ctx, struct kv_id id, struct bytes value)
{
    struct pending_list *l = ctx;
    (void)value;
    kv_put_id(l->out, id);
    return ++l->count < l->count_max;
}

static enum status put_consumer(struct kv_run *run, const struct kv_key *k, const struct stream_group *g,
                                const struct stream_consumer *c, uint64_t count)
{
    struct buf *out = run->out, *prefix = kv_temp(run);
    struct pending_list ids = {.out = kv_temp(run), .count_max = count};
    stream_owned_row(run, k, g, c->name, prefix);
    enum status st = ST_OK;
    if (c->pending != 0) st = stream_scan(run, buf_view(prefix), (struct kv_id){0}, KV_ID_MAX, false, owned_each, &ids);
    if (st != ST_OK) return st;
    result_map(out, 4);
    put_name(out, "name");
    result_bulk(out, c->name);
    put_number(out, "seen-time", c->seen_ms);
    put_number(out, "pel-count", c->pending);
    put_name(out, "pending");
    result_array(out, ids.count);
    struct reader r = reader_of(buf_view(ids.out));
    while (reader_left(&r) != 0) {
        struct stream_pending p;
        struct kv_id id = kv_take_id(&r);
        st = stream_pending_get(run, k, g, id, &p);
        if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
        result_array(out, 3);
        stream_result_id(out, id);
        result_int(out, (int64_t)p.delivered_ms);
        result_int(out, (int64_t)p.deliveries);
    }
    return ST_OK;
}

static enum status put_group(struct kv_run *run, const struct kv_key *k, const struct stream_group *g, uint64_t count)
{
    struct buf *out = run->out, *prefix = kv_temp(run);
    struct pending_list pending = {.out = kv_temp(run), .count_max = count};
    struct rows consumers = {.rows = kv_temp(run)};
    stream_pending_row(run, k, g, prefix);
    enum status st = kv_through_rows(run, 2 * MIN(count, g->pending) + g->consumers); /* each is in two lists */
    if (st == ST_OK)
        st = stream_scan(run, buf_view(prefix), (struct kv_id){0}, KV_ID_MAX, false, pending_each, &pending);
    if (st == ST_OK) st = stream_consumers(run, k, g, rows_each, &consumers);
    if (st == ST_OK && pending.corrupt) st = ST_CORRUPT;
    if (st != ST_OK) return st;
    result_map(out, 7);
    put_name(out, "name");
    result_bulk(out, g->name);
    put_id(out, "last-delivered-id", g->last);
    put_progress(out, &k->head, g);
    put_number(out, "pel-count", g->pending);
    put_name(out, "pending");
    result_array(out, pending.count);
    buf_put_bytes(out, buf_view(pending.out));
    put_name(out, "consumers");
    result_array(out, consumers.count);
    struct reader r = reader_of(buf_view(consumers.rows));
    while (reader_left(&r) != 0) {
        struct stream_consumer c;
        struct bytes name = reader_lp(&r);
        if (!stream_consumer_decode(name, reader_lp(&r), &c)) return ST_CORRUPT;
        st = put_consumer(run, k, g, &c, count);
        if (st != ST_OK) return st;
    }
    return ST_OK;
}

static enum status put_edge(struct kv_run *run, const struct kv_key *k, const char *name, bool last)
{
    struct stream_answer a = {.run = run, .out = run->out, .count_max = 1};
    put_name(run->out, name);
    enum status st = stream_entries(run, k, (struct kv_id){0}, KV_ID_MAX, last, stream_answer_each, &a);
    if (st == ST_OK && a.count == 0) result_nil(run->out);
    return st == ST_OK ? a.status : st;
}

enum status kv_op_xinfo_stream(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct rows groups = {.rows = kv_temp(run)};
    struct bytes key = reader_lp(&run->body);
    bool full = reader_u8(&run->body) != 0;
    uint64_t count = reader_u64(&run->body);
    if (!reader_done(&run->body) || count == 0) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE) return kv_error(run, "ERR no such key");
    st = stream_groups(run, &k, rows_each, &groups);
    if (st != ST_OK) return st;
    struct buf *out = run->out;
    const struct kv_stream *s = &k.head.stream;
    uint64_t nodes = (k.head.count + 99) / 100; /* as many as Redis would have of entries that are small */
    result_map(out, full ? 9 : 10);
    put_number(out, "length", k.head.count);
    put_number(out, "radix-tree-keys", nodes);
    put_number(out, "radix-tree-nodes", nodes + 1);
    put_id(out, "last-generated-id", s->last);
    put_id(out, "max-deleted-entry-id", s->deleted);
    put_number(out, "entries-added", s->added);
    put_id(out, "recorded-first-entry-id", s->first);
    if (!full) {
        put_number(out, "groups", groups.count);
        st = put_edge(run, &k, "first-entry", false);
        return st == ST_OK ? put_edge(run, &k, "last-entry", true) : st;
    }
    struct stream_answer entries = {.run = run, .out = kv_temp(run), .count_max = count};
    st = stream_entries(run, &k, (struct kv_id){0}, KV_ID_MAX, false, stream_answer_each, &entries);
    if (st == ST_OK) st = entries.status;
    if (st != ST_OK) return st;
    put_name(out, "entries");
    result_array(out, entries.count);
    buf_put_bytes(out, buf_view(entries.out));
    put_name(out, "groups");
    result_array(out, groups.count);
    struct reader r = reader_of(buf_view(groups.rows));
    while (reader_left(&r) != 0) {
        struct stream_group g;
        struct bytes name = reader_lp(&r);
        if (!stream_group_decode(name, reader_lp(&r), &g)) return ST_CORRUPT;
        st = put_group(run, &k, &g, count);
        if (st != ST_OK) return st;
    }
    return ST_OK;
}

/* ---- GROUPS, CONSUMERS ---- */

enum status kv_op_xinfo_groups(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct rows groups = {.rows = kv_temp(run)};
    if (!stream_open(run, &k, run->op->body, &st)) return st;
    if (k.head.type == KV_NONE) return kv_error(run, "ERR no such key");
    st = stream_groups(run, &k, rows_each, &groups);
    if (st != ST_OK) return st;
    struct buf *out = run->out;
    result_array(out, groups.count);
    struct reader r = reader_of(buf_view(groups.rows));
    while (reader_left(&r) != 0) {
        struct stream_group g;
        struct bytes name = reader_lp(&r);
        if (!stream_group_decode(name, reader_lp(&r), &g)) return ST_CORRUPT;
        result_map(out, 6);
        put_name(out, "name");
        result_bulk(out, g.name);
        put_number(out, "consumers", g.consumers);
        put_number(out, "pending", g.pending);
        put_id(out, "last-delivered-id", g.last);
        put_progress(out, &k.head, &g);
    }
    return ST_OK;
}

enum status kv_op_xinfo_consumers(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct rows consumers = {.rows = kv_temp(run)};
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE) return kv_error(run, "ERR no such key");
    st = stream_group_get(run, &k, name, &g);
    if (st == ST_NOT_FOUND) {
        result_error(run->out, "NOGROUP No such consumer group '%.*s' for key name '%.*s'", PART(name), PART(key));
        return ST_OK;
    }
    if (st == ST_OK) st = stream_consumers(run, &k, &g, rows_each, &consumers);
    if (st != ST_OK) return st;
    struct buf *out = run->out;
    result_array(out, consumers.count);
    struct reader r = reader_of(buf_view(consumers.rows));
    while (reader_left(&r) != 0) {
        struct stream_consumer c;
        struct bytes who = reader_lp(&r);
        if (!stream_consumer_decode(who, reader_lp(&r), &c)) return ST_CORRUPT;
        result_map(out, 3);
        put_name(out, "name");
        result_bulk(out, who);
        put_number(out, "pending", c.pending);
        put_number(out, "idle", run->now_ms > c.seen_ms ? run->now_ms - c.seen_ms : 0);
    }
    return ST_OK;
}
