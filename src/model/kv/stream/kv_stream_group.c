/* kv_stream_group.c - groups of consumers: made, read by, acknowledged, ended.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/kv/stream/kv_stream.h"

#define NO_GROUP      "NOGROUP No such consumer group '%.*s' for key name '%.*s'"
#define NO_GROUP_READ "NOGROUP No such key '%.*s' or consumer group '%.*s' in XREADGROUP with GROUP option"
#define NAME_TOO_LONG "ERR the name of a group or consumer is longer than 4096 bytes"
#define PART(s)       (int)MIN((s).n, 128), (const char *)(s).p

_Static_assert(KV_STREAM_NAME_MAX == 4096, "NAME_TOO_LONG says so");

/* From now on WATCH does not see changes to the stream's groups. */
static void begin_unwatched(struct kv_run *run, struct kv_head *h)
{
    if (h->stream.watched == 0) h->stream.watched = h->version != 0 ? h->version : op_write_ts(run->view);
}

/* The stream and its group, for those that need both. False: *out_st is the op's end. */
static bool open_group(struct kv_run *run, struct kv_key *k, struct bytes key, struct bytes name,
                       struct stream_group *g, enum status *out_st)
{
    if (!stream_open(run, k, key, out_st)) return false;
    if (k->head.type == KV_NONE) {
        *out_st = kv_error(run, KV_GROUP_NEEDS_KEY);
        return false;
    }
    *out_st = stream_group_get(run, k, name, g);
    if (*out_st != ST_NOT_FOUND) return *out_st == ST_OK;
    result_error(run->out, NO_GROUP, PART(name), PART(key));
    *out_st = ST_OK;
    return false;
}

enum status kv_op_xgroup_create(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    struct stream_group g = {.name = reader_lp(&run->body)}, old;
    uint8_t flags = reader_u8(&run->body);
    g.last = kv_take_id(&run->body);
    g.read = (int64_t)reader_u64(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (g.name.n > KV_STREAM_NAME_MAX) return kv_error(run, NAME_TOO_LONG);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE) {
        if (!(flags & KV_GROUP_MKSTREAM)) return kv_error(run, KV_GROUP_NEEDS_KEY);
        stream_create(run, &k);
    } else {
        st = stream_group_get(run, &k, g.name, &old);
        if (st == ST_OK) return kv_error(run, "BUSYGROUP Consumer Group name already exists");
        if (st != ST_NOT_FOUND) return st;
    }
    g.number = kv_incarnation(run);
    if (flags & KV_GROUP_UNWATCHED) begin_unwatched(run, &k.head);
    if (flags & KV_GROUP_LAST) g.last = k.head.stream.last;
    stream_group_put(run, &k, &g);
    kv_store_unwatched(run, &k, &k.head);
    result_ok(run->out);
    return ST_OK;
}

enum status kv_op_xgroup_setid(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    uint8_t flags = reader_u8(&run->body);
    struct kv_id id = kv_take_id(&run->body);
    int64_t read = (int64_t)reader_u64(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!open_group(run, &k, key, name, &g, &st)) return st;
    g.last = flags & KV_GROUP_LAST ? k.head.stream.last : id;
    g.read = read;
    stream_group_put(run, &k, &g);
    kv_store_unwatched(run, &k, &k.head);
    result_ok(run->out);
    return ST_OK;
}

/* ---- ending consumers and groups ---- */

struct names {
    struct buf *names; /* lp */
    uint64_t count, count_max;
};

static bool names_each(void *ctx, struct bytes name, struct bytes value)
{
    struct names *n = ctx;
    (void)value;
    if (n->count == n->count_max) return false;
    buf_put_lp(n->names, name);
    n->count++;
    return true;
}

static bool ids_each(void *ctx, struct kv_id id, struct bytes value)
{
    struct stream_answer *a = ctx;
    (void)value;
    if (a->count == a->count_max) return false;
    kv_put_id(a->ids, id);
    a->count++;
    return true;
}

/* Takes back what the consumer has pending, `most` entries at most; then the consumer goes, too. *out_taken: so many. */
static enum status end_consumer(struct kv_run *run, const struct kv_key *k, struct stream_group *g,
                                struct stream_consumer *c, uint64_t most, uint64_t *out_taken)
{
    struct buf *prefix = kv_temp(run);
    struct stream_answer ids = {.ids = kv_temp(run), .count_max = MIN(most, c->pending)};
    stream_owned_row(run, k, g, c->name, prefix);
    enum status st = ids.count_max != 0
                         ? stream_scan(run, buf_view(prefix), (struct kv_id){0}, KV_ID_MAX, false, ids_each, &ids)
                         : ST_OK;
    if (st == ST_OK && (ids.count != ids.count_max || g->pending < ids.count)) st = ST_CORRUPT;
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(ids.ids));
    while (reader_left(&r) != 0) stream_pending_del(run, k, g, kv_take_id(&r), c->name);
    c->pending -= ids.count;
    g->pending -= ids.count;
    *out_taken = ids.count;
    if (c->pending != 0) {
        stream_consumer_put(run, k, g, c);
        return ST_OK;
    }
    stream_consumer_del(run, k, g, c->name);
    return ST_OK;
}

enum status kv_op_xgroup_destroy(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    uint64_t most = reader_u32(&run->body);
    if (!reader_done(&run->body) || most == 0) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE) return kv_error(run, KV_GROUP_NEEDS_KEY);
    st = stream_group_get(run, &k, name, &g);
    if (st == ST_NOT_FOUND) return kv_int(run, 0);
    if (st != ST_OK) return st;
    if (run->nested) {
        most = UINT64_MAX;
        st = kv_through_rows(run, g.pending + g.consumers);
        if (st != ST_OK) return st;
    }
    struct names names = {.names = kv_temp(run), .count_max = most};
    st = stream_consumers(run, &k, &g, names_each, &names);
    struct reader r = reader_of(buf_view(names.names));
    while (st == ST_OK && reader_left(&r) != 0 && most != 0) {
        struct stream_consumer c;
        uint64_t taken;
        st = stream_consumer_get(run, &k, &g, reader_lp(&r), &c);
        if (st == ST_OK) st = end_consumer(run, &k, &g, &c, most, &taken);
        if (st == ST_OK) most -= MIN(most, taken + 1);
    }
    if (st != ST_OK) return st;
    if (g.consumers != 0) {
        stream_group_put(run, &k, &g);
        result_array(run->out, 1);
    } else {
        stream_group_del(run, &k, name);
    }
    kv_store_unwatched(run, &k, &k.head);
    return kv_int(run, g.consumers == 0);
}

enum status kv_op_xconsumer_load(struct kv_run *run)
{
    enum { PENDING_BYTES = STREAM_ID_BYTES + 16 };
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct stream_consumer c;
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body), consumer = reader_lp(&run->body);
    uint64_t seen_ms = reader_u64(&run->body);
    if (run->body.failed || reader_left(&run->body) % PENDING_BYTES != 0) return kv_malformed(run);
    if (consumer.n > KV_STREAM_NAME_MAX) return kv_error(run, NAME_TOO_LONG);
    if (!open_group(run, &k, key, name, &g, &st)) return st;
    st = stream_consumer_get(run, &k, &g, consumer, &c);
    if (st != ST_OK) return st;
    while (reader_left(&run->body) != 0) {
        struct kv_id id = kv_take_id(&run->body);
        struct stream_pending old, pending = {.delivered_ms = reader_u64(&run->body), .consumer = consumer};
        pending.deliveries = reader_u64(&run->body);
        st = stream_pending_get(run, &k, &g, id, &old);
        if (st == ST_OK) continue; /* it stays with its consumer */
        if (st != ST_NOT_FOUND) return st;
        stream_pending_put(run, &k, &g, id, &pending);
        g.pending++;
        c.pending++;
    }
    c.seen_ms = seen_ms;
    stream_consumer_put(run, &k, &g, &c);
    stream_group_put(run, &k, &g);
    kv_store_unwatched(run, &k, &k.head);
    result_ok(run->out);
    return ST_OK;
}

enum status kv_op_xgroup_add_consumer(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct stream_consumer c;
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body), consumer = reader_lp(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (consumer.n > KV_STREAM_NAME_MAX) return kv_error(run, NAME_TOO_LONG);
    if (!open_group(run, &k, key, name, &g, &st)) return st;
    st = stream_consumer_get(run, &k, &g, consumer, &c);
    if (st != ST_OK) return st;
    if (c.found) return kv_int(run, 0);
    c.seen_ms = run->now_ms;
    stream_consumer_put(run, &k, &g, &c);
    stream_group_put(run, &k, &g);
    kv_store_unwatched(run, &k, &k.head);
    return kv_int(run, 1);
}

enum status kv_op_xgroup_del_consumer(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct stream_consumer c;
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body), consumer = reader_lp(&run->body);
    uint64_t most = reader_u32(&run->body), taken;
    if (!reader_done(&run->body) || most == 0) return kv_malformed(run);
    if (!open_group(run, &k, key, name, &g, &st)) return st;
    if (consumer.n > KV_STREAM_NAME_MAX) return kv_int(run, 0);
    st = stream_consumer_get(run, &k, &g, consumer, &c);
    if (st != ST_OK) return st;
    if (!c.found) return kv_int(run, 0);
    if (run->nested && (st = kv_through_rows(run, c.pending)) != ST_OK) return st;
    st = end_consumer(run, &k, &g, &c, run->nested ? UINT64_MAX : most, &taken);
    if (st != ST_OK) return st;
    stream_group_put(run, &k, &g);
    kv_store_unwatched(run, &k, &k.head);
    if (c.pending != 0) result_array(run->out, 1);
    return kv_int(run, (int64_t)taken);
}

/* ---- reading ---- */

/* The group has delivered these entries, in order: it counts what it has read, as far as that can be known. */
static void group_passed(const struct kv_head *h, struct stream_group *g, struct bytes ids)
{
    struct reader r = reader_of(ids);
    while (reader_left(&r) != 0) {
        struct kv_id id = kv_take_id(&r);
        if (kv_id_compare(id, g->last) <= 0) continue;
        if (g->read >= 0 && g->read < INT64_MAX && !stream_has_holes(h, id)) g->read++;
        else if (h->stream.added != 0) g->read = stream_distance(h, id);
        g->last = id;
    }
}

/* Entries that the group has not delivered yet go to the consumer. */
static enum status deliver_new(struct kv_run *run, struct kv_key *k, struct stream_group *g, struct stream_consumer *c,
                               bool noack, struct stream_answer *a)
{
    struct kv_id from = g->last;
    struct stream_pending p;
    if (!stream_id_next(&from)) return ST_OK;
    a->ids = kv_temp(run);
    enum status st = stream_entries(run, k, from, KV_ID_MAX, false, stream_answer_each, a);
    if (st != ST_OK || a->count == 0) return st;
    group_passed(&k->head, g, buf_view(a->ids));
    struct reader r = reader_of(buf_view(a->ids));
    while (!noack && reader_left(&r) != 0 && !MUTATION("delivered_not_pending")) {
        struct kv_id id = kv_take_id(&r);
        /* It may be pending already: the group's last id was set back. */
        st = stream_pending_get(run, k, g, id, &p);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        bool known = st == ST_OK, others = known && !bytes_equal(p.consumer, c->name);
        if (others && (st = stream_pending_end(run, k, g, id, p.consumer)) != ST_OK) return st;
        if (!known || others) {
            c->pending++;
            g->pending++;
        }
        p = (struct stream_pending){.delivered_ms = run->now_ms, .deliveries = 1, .consumer = c->name};
        stream_pending_put(run, k, g, id, &p);
    }
    return ST_OK;
}

/* What the consumer has pending, once more. An entry that was deleted meanwhile comes without fields. */
static enum status deliver_again(struct kv_run *run, struct kv_key *k, struct stream_group *g,
                                 struct stream_consumer *c, struct kv_id after, struct stream_answer *a)
{
    struct buf *prefix = kv_temp(run);
    struct stream_answer ids = {.ids = kv_temp(run), .count_max = a->count_max};
    stream_owned_row(run, k, g, c->name, prefix);
    if (c->pending == 0 || !stream_id_next(&after)) return ST_OK;
    enum status st = stream_scan(run, buf_view(prefix), after, KV_ID_MAX, false, ids_each, &ids);
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(ids.ids));
    while (reader_left(&r) != 0 && a->bytes < a->bytes_max) {
        struct kv_id id = kv_take_id(&r);
        struct bytes entry;
        struct stream_pending p;
        a->count++;
        stream_row(run, k, STREAM_ENTRY, &run->row);
        stream_put_row_id(&run->row, id);
        st = run->view->get(run->view->ctx, buf_view(&run->row), &entry);
        if (st == ST_NOT_FOUND) {
            result_array(a->out, 2);
            stream_result_id(a->out, id);
            result_nil_array(a->out);
            continue;
        }
        if (st == ST_OK) st = kv_gives(run, entry.n);
        if (st == ST_OK && !stream_result_entry(a->out, id, entry)) st = ST_CORRUPT;
        a->bytes += st == ST_OK ? entry.n : 0;
        if (st == ST_OK) st = stream_pending_get(run, k, g, id, &p);
        if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
        p.delivered_ms = run->now_ms;
        p.deliveries++;
        p.consumer = c->name;
        stream_pending_put(run, k, g, id, &p);
    }
    return ST_OK;
}

/* One stream of XREADGROUP. *out_answered: it is in the answer, perhaps with no entries. */
static enum status read_one(struct kv_run *run, const struct kv_read *read, const struct kv_read_key *one,
                            struct buf *out, bool *out_answered)
{
    struct kv_key k;
    struct stream_group g;
    struct stream_consumer c;
    *out_answered = false;
    enum status st = kv_open(run, &k, one->key);
    if (st == ST_OK) st = stream_group_get(run, &k, read->group, &g);
    if (st != ST_OK) return st;
    bool fresh = one->from == KV_FROM_NEW;
    if (fresh && (k.head.count == 0 || kv_id_compare(k.head.stream.last, g.last) <= 0)) return ST_OK;
    st = stream_consumer_get(run, &k, &g, read->consumer, &c);
    if (st != ST_OK) return st;
    struct stream_answer a = {
        .run = run, .out = kv_temp(run), .count_max = read->count, .bytes_max = STREAM_GIVES_BYTES};
    if (read->flags & KV_READ_ALL) a.bytes_max = MAX(a.bytes_max, run->made->answer_max);
    st = fresh ? deliver_new(run, &k, &g, &c, read->flags & KV_READ_NOACK, &a)
               : deliver_again(run, &k, &g, &c, one->id, &a);
    if (st == ST_OK) st = a.status;
    if (st != ST_OK || (fresh && a.count == 0)) return st;
    c.seen_ms = run->now_ms;
    stream_consumer_put(run, &k, &g, &c);
    stream_group_put(run, &k, &g);
    if (read->flags & KV_READ_UNWATCHED) begin_unwatched(run, &k.head);
    kv_store_unwatched(run, &k, &k.head);
    result_bulk(out, one->key);
    result_array(out, a.count);
    buf_put_bytes(out, buf_view(a.out));
    *out_answered = true;
    return ST_OK;
}

/* Tells kv_through_rows of a KV_READ_ALL that may deliver more entries than a bounded read does. */
static enum status announce_read(const struct kv_run *run, const struct kv_read *read, const struct kv_read_key *one,
                                 const struct kv_head *h, const struct stream_group *g)
{
    uint64_t rows = one->from == KV_FROM_NEW ? h->count : g->pending;
    if (one->from == KV_FROM_NEW && g->read >= 0 && (uint64_t)g->read <= h->stream.added)
        rows = MIN(rows, h->stream.added - (uint64_t)g->read);
    rows = MIN(rows, read->count);
    return read->flags & KV_READ_ALL && rows > KV_STREAM_ROWS_MAX ? kv_through_rows(run, rows) : ST_OK;
}

/* All keys are looked at before any changes. False: *out_st is the op's end. */
static bool groups_there(struct kv_run *run, const struct kv_read *read, enum status *out_st)
{
    struct reader r = run->body;
    for (uint64_t i = 0; i < read->keys; i++) {
        struct kv_key k;
        struct kv_read_key one;
        struct stream_group g;
        kv_take_read_key(&r, &one);
        if (!stream_open(run, &k, one.key, out_st)) return false;
        *out_st = stream_group_get(run, &k, read->group, &g);
        if (*out_st == ST_OK) *out_st = announce_read(run, read, &one, &k.head, &g);
        if (*out_st == ST_OK) continue;
        if (*out_st != ST_NOT_FOUND) return false;
        result_error(run->out, NO_GROUP_READ, PART(one.key), PART(read->group));
        *out_st = ST_OK;
        return false;
    }
    return true;
}

enum status kv_op_xreadgroup(struct kv_run *run)
{
    struct kv_read read;
    enum status st;
    if (!kv_take_read(run, &read)) return kv_malformed(run);
    if (!groups_there(run, &read, &st)) return st;
    if ((st = kv_may_give(run)) != ST_OK) return st;
    if (!(read.flags & KV_READ_ALL))
        read.count = MIN(read.count, KV_STREAM_ROWS_MAX); /* the rest comes with the next one */
    struct buf *found = kv_temp(run);
    uint64_t streams = 0;
    for (uint64_t i = 0; i < read.keys && kv_may_give(run) == ST_OK; i++) {
        struct kv_read_key one;
        bool answered;
        kv_take_read_key(&run->body, &one);
        st = read_one(run, &read, &one, found, &answered);
        if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
        streams += answered;
    }
    if (streams == 0) result_nil_array(run->out);
    else result_keyed(run->out, streams);
    buf_put_bytes(run->out, buf_view(found));
    return ST_OK;
}

/* Of one who waits: is there something for the group, or nothing left to wait for? */
enum status kv_op_xready(struct kv_run *run)
{
    struct kv_read read;
    if (!kv_take_read(run, &read)) return kv_malformed(run);
    for (uint64_t i = 0; i < read.keys; i++) {
        struct kv_key k;
        struct kv_read_key one;
        struct stream_group g;
        struct kv_id from;
        kv_take_read_key(&run->body, &one);
        enum status st = kv_open(run, &k, one.key);
        if (st != ST_OK) return st;
        if (k.head.type != KV_STREAM) return kv_error(run, "UNBLOCKED the stream key no longer exists");
        st = stream_group_get(run, &k, read.group, &g);
        if (st == ST_NOT_FOUND)
            return kv_error(run, "NOGROUP the consumer group this client was blocked on no longer exists");
        if (st != ST_OK) return st;
        from = g.last;
        struct stream_answer any = {.ids = kv_temp(run), .count_max = 1};
        if (k.head.count == 0 || kv_id_compare(k.head.stream.last, g.last) <= 0 || !stream_id_next(&from)) continue;
        st = stream_entries(run, &k, from, KV_ID_MAX, false, ids_each, &any);
        if (st != ST_OK) return st;
        if (any.count != 0) return kv_int(run, 1);
    }
    result_nil_array(run->out);
    return ST_OK;
}

enum status kv_op_xack(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct stream_group g;
    struct bytes key = reader_lp(&run->body), name = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body);
    if (run->body.failed || count > reader_left(&run->body) / STREAM_ID_BYTES) return kv_malformed(run);
    bool wrong = reader_left(&run->body) != count * STREAM_ID_BYTES;
    if (!stream_open(run, &k, key, &st)) return st;
    st = stream_group_get(run, &k, name, &g);
    if (st == ST_NOT_FOUND) return kv_int(run, 0);
    if (st != ST_OK) return st;
    if (wrong) {
        reader_bytes(&run->body, count * STREAM_ID_BYTES);
        struct bytes error = reader_bytes(&run->body, reader_left(&run->body));
        result_error(run->out, "%.*s", (int)MIN(error.n, 512), (const char *)error.p);
        return ST_OK;
    }
    int64_t acknowledged = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct kv_id id = kv_take_id(&run->body);
        struct stream_pending p;
        st = stream_pending_get(run, &k, &g, id, &p);
        if (st == ST_NOT_FOUND) continue;
        if (st != ST_OK) return st;
        st = stream_pending_end(run, &k, &g, id, p.consumer);
        if (st != ST_OK) return st;
        acknowledged++;
    }
    if (acknowledged != 0) {
        stream_group_put(run, &k, &g);
        kv_store_unwatched(run, &k, &k.head);
    }
    return kv_int(run, acknowledged);
}
