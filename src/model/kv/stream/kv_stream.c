/* kv_stream.c - streams: entries added, read, deleted; the oldest trimmed away.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In a round-robin table, an entry's id has the milliseconds of its op's timestamp. Its sequence is that timestamp's
 * counter times 2,048, plus the entry's place. A group's number is a timestamp, as an incarnation is. */
#include "model/kv/stream/kv_stream.h"

#define ZERO ((struct kv_id){0})

/* ---- trimming ---- */

/* The oldest entries, up to a number, or below an id; and the first one after them. */
struct oldest {
    struct buf *ids;
    uint64_t count, count_max;
    const struct kv_id *below; /* NULL: no matter */
    struct kv_id next;
    bool found; /* next is there */
};

static bool oldest_each(void *ctx, struct kv_id id, struct bytes entry)
{
    struct oldest *o = ctx;
    (void)entry;
    if (o->count == o->count_max || (o->below != NULL && kv_id_compare(id, *o->below) >= 0)) {
        o->next = id;
        o->found = true;
        return false;
    }
    kv_put_id(o->ids, id);
    o->count++;
    return true;
}

/* Where the stream is not in memory, the engine reads all of a range that is asked for: so as much is asked for as probably
 * holds what is looked for, and more only if it does not. */
static enum status find_oldest(struct kv_run *run, const struct kv_key *k, struct oldest *o)
{
    const struct kv_stream *s = &k->head.stream;
    struct kv_id from = s->first;
    uint64_t width = stream_width_ms(&k->head, o->count_max);
    for (;;) {
        struct kv_id to = {width > UINT64_MAX - from.ms ? UINT64_MAX : from.ms + width, UINT64_MAX};
        enum status st = stream_entries(run, k, from, to, false, oldest_each, o);
        if (st != ST_OK || o->found || kv_id_compare(to, s->last) >= 0) return st;
        from = (struct kv_id){to.ms + 1, 0};
        width = width > UINT64_MAX / 16 ? UINT64_MAX : width * 16;
    }
}

enum status stream_find_first(struct kv_run *run, struct kv_key *k)
{
    struct oldest o = {.ids = kv_temp(run)};
    enum status st = k->head.count != 0 ? find_oldest(run, k, &o) : ST_OK;
    if (st != ST_OK) return st;
    k->head.stream.first = o.found ? o.next : ZERO;
    return o.found == (k->head.count != 0) ? ST_OK : ST_CORRUPT;
}

/* Deletes the oldest entries, `most` of them at most. *out_more: others should go as well. */
static enum status trim(struct kv_run *run, struct kv_key *k, const struct kv_trim *t, uint64_t most,
                        uint64_t *out_deleted, bool *out_more)
{
    struct kv_head *h = &k->head;
    bool by_length = kv_trims_by_length(t);
    uint64_t excess = by_length && h->count > t->at.ms ? h->count - t->at.ms : 0;
    *out_deleted = 0;
    *out_more = false;
    if (h->count == 0 || (by_length ? excess == 0 : kv_id_compare(h->stream.first, t->at) >= 0)) return ST_OK;
    struct oldest o = {.ids = kv_temp(run), .below = by_length ? NULL : &t->at};
    o.count_max = by_length ? MIN(excess, most) : most;
    enum status st = find_oldest(run, k, &o);
    if (st != ST_OK) return st;
    struct reader ids = reader_of(buf_view(o.ids));
    while (reader_left(&ids) != 0) {
        stream_row(run, k, STREAM_ENTRY, &run->row);
        stream_put_row_id(&run->row, kv_take_id(&ids));
        run->view->del(run->view->ctx, buf_view(&run->row));
    }
    if (o.count > h->count || o.found != (o.count < h->count)) return ST_CORRUPT;
    h->count -= o.count;
    h->stream.first = o.found ? o.next : ZERO;
    *out_deleted = o.count;
    *out_more = by_length ? o.count < excess : o.found && kv_id_compare(o.next, t->at) < 0;
    return ST_OK;
}

/* Tells kv_through_rows of a trim without a bound, unless it deletes no more than a bounded one may. */
static enum status announce_trim(struct kv_run *run, const struct kv_key *k, const struct kv_trim *t)
{
    const struct kv_head *h = &k->head;
    if (k->head.type == KV_NONE || h->count <= KV_STREAM_ROWS_MAX) return ST_OK;
    if (kv_trims_by_length(t)) {
        uint64_t excess = h->count - MIN(h->count, t->at.ms);
        return excess > KV_STREAM_ROWS_MAX ? kv_through_rows(run, excess) : ST_OK;
    }
    if (kv_id_compare(h->stream.first, t->at) >= 0) return ST_OK;
    struct oldest o = {.ids = kv_temp(run), .below = &t->at, .count_max = KV_STREAM_ROWS_MAX};
    enum status st = find_oldest(run, k, &o);
    return st == ST_OK && o.count == KV_STREAM_ROWS_MAX ? kv_through_rows(run, h->count) : st;
}

/* ---- adding ---- */

/* NULL, or why the stream can't have it. */
static const char *choose_id(struct kv_run *run, const struct kv_stream *s, uint8_t how, struct kv_id *id)
{
    static const char small[] = "ERR The ID specified in XADD is equal or smaller than the target stream top item";
    struct kv_id next = s->last;
    if (how == KV_ID_DEALT) { /* ops of one MULTI have one timestamp, and as many are taken by it as it has ops */
        struct kv_id made = KV_DEALT_ID(hlc_ms(run->view->ts), run->view->ts & (hlc_from_ms(1) - 1), id->seq);
        /* The last id may be from before the stream had parts, and name another place. */
        uint64_t counter = (s->last.seq >> KV_PLACE_BITS) + 1;
        struct kv_id behind = KV_DEALT_ID(s->last.ms + (counter >> (64 - KV_PLACE_BITS)), counter, id->seq);
        *id = kv_id_compare(made, s->last) > 0 ? made : behind;
        return NULL;
    }
    if (!stream_id_next(&next)) return "ERR The stream has exhausted the last possible ID, unable to add more items";
    if (how == KV_ID_AUTO) {
        *id = run->now_ms > s->last.ms ? (struct kv_id){run->now_ms, 0} : next;
    } else if (how == KV_ID_PART || how == KV_ID_IN_MS) {
        id->seq = 0;
        if (how == KV_ID_IN_MS && id->ms == s->last.ms && next.ms != id->ms) return small;
        if (id->ms == s->last.ms) *id = next;
        else if (id->ms < s->last.ms) return small;
    }
    return kv_id_compare(*id, s->last) > 0 ? NULL : small;
}

bool stream_entry_well_formed(struct bytes entry)
{
    struct reader r = reader_of(entry);
    uint64_t pairs = reader_varint(&r);
    if (pairs == 0 || pairs > reader_left(&r) / 2) return false;
    for (uint64_t i = 0; i < 2 * pairs; i++) reader_lp(&r);
    return reader_done(&r);
}

enum status kv_op_xadd(struct kv_run *run)
{
    struct kv_key k;
    struct kv_trim t;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    uint8_t flags = reader_u8(&run->body), how = reader_u8(&run->body);
    struct kv_id id = kv_take_id(&run->body);
    if (!kv_take_trim(&run->body, &t) || how > KV_ID_IN_MS) return kv_malformed(run);
    struct bytes entry = reader_bytes(&run->body, reader_left(&run->body));
    if (!stream_entry_well_formed(entry) || (how == KV_ID_DEALT && id.seq > KV_PLACE_MASK)) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE && flags & KV_XADD_NOMKSTREAM) {
        result_nil(run->out);
        return ST_OK;
    }
    const char *bad = choose_id(run, &k.head.stream, how, &id);
    if (bad != NULL) return kv_error(run, bad);
    bool in_steps = flags & KV_XADD_IN_STEPS && !run->nested, all = flags & KV_XADD_TRIM_ALL && !in_steps, more = false;
    if (all && (st = announce_trim(run, &k, &t)) != ST_OK) return st;
    if (k.head.type == KV_NONE) stream_create(run, &k);
    struct kv_head *h = &k.head;
    stream_row(run, &k, STREAM_ENTRY, &run->row);
    stream_put_row_id(&run->row, id);
    run->view->put(run->view->ctx, buf_view(&run->row), entry);
    if (h->count++ == 0) h->stream.first = id;
    h->stream.last = id;
    h->stream.added++;
    if (t.mode != KV_TRIM_NONE) {
        uint64_t deleted;
        st = trim(run, &k, &t, all ? UINT64_MAX : MIN(t.rows_max, KV_STREAM_ROWS_MAX), &deleted, &more);
        if (st != ST_OK) return st;
    }
    kv_store(run, &k, h);
    if (more && in_steps) result_array(run->out, 2);
    stream_result_id(run->out, id);
    if (!more || !in_steps) return ST_OK;
    struct buf *rest = kv_temp(run);
    kv_build_xtrim(rest, key, &t);
    result_bulk(run->out, buf_view(rest));
    return ST_OK;
}

enum status kv_op_xtrim(struct kv_run *run)
{
    struct kv_key k;
    struct kv_trim t;
    enum status st;
    uint64_t deleted;
    bool more;
    struct bytes key = reader_lp(&run->body);
    if (!kv_take_trim(&run->body, &t) || !reader_done(&run->body) || t.mode == KV_TRIM_NONE) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE) return kv_int(run, 0);
    bool exact = !(t.mode & KV_TRIM_ABOUT);
    if (exact && run->nested && (st = kv_through_rows(run, k.head.count)) != ST_OK) return st;
    st = trim(run, &k, &t, exact && run->nested ? UINT64_MAX : t.rows_max, &deleted, &more);
    if (st != ST_OK) return st;
    if (deleted != 0) kv_store(run, &k, &k.head);
    if (more && exact) result_array(run->out, 1);
    return kv_int(run, (int64_t)deleted);
}

enum status kv_op_xoldest(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    struct oldest o = {.ids = kv_temp(run), .count_max = reader_u64(&run->body)};
    if (!reader_done(&run->body) || o.count_max > KV_STREAM_ROWS_MAX) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.count != 0 && (st = find_oldest(run, &k, &o)) != ST_OK) return st;
    result_array(run->out, 1 + 2 * o.count);
    result_int(run->out, (int64_t)k.head.count);
    for (struct reader ids = reader_of(buf_view(o.ids)); reader_left(&ids) != 0;) {
        struct kv_id id = kv_take_id(&ids);
        result_int(run->out, (int64_t)id.ms);
        result_int(run->out, (int64_t)id.seq);
    }
    return ST_OK;
}

/* ---- deleting ---- */

/* Passes over `count` ids, which are checked to be there. */
bool kv_take_ids(struct kv_run *run, uint64_t *out_count)
{
    *out_count = reader_varint(&run->body);
    return !run->body.failed && *out_count <= reader_left(&run->body) / STREAM_ID_BYTES &&
           reader_left(&run->body) == *out_count * STREAM_ID_BYTES;
}

enum status kv_op_xdel(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    uint64_t count;
    struct bytes key = reader_lp(&run->body);
    if (!kv_take_ids(run, &count)) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE) return kv_int(run, 0);
    struct kv_stream *s = &k.head.stream;
    int64_t deleted = 0;
    bool first = false;
    for (uint64_t i = 0; i < count; i++) {
        struct kv_id id = kv_take_id(&run->body);
        bool there;
        st = stream_has(run, &k, id, &there);
        if (st != ST_OK) return st;
        if (!there) continue;
        run->view->del(run->view->ctx, buf_view(&run->row));
        deleted++;
        first = first || kv_id_compare(id, s->first) == 0;
        if (kv_id_compare(id, s->deleted) > 0) s->deleted = id;
    }
    if (deleted == 0) return kv_int(run, 0);
    if ((uint64_t)deleted > k.head.count) return ST_CORRUPT;
    k.head.count -= (uint64_t)deleted;
    if (first && (st = stream_find_first(run, &k)) != ST_OK) return st;
    kv_store(run, &k, &k.head);
    return kv_int(run, deleted);
}

/* ---- reading ---- */

enum status kv_op_xlen(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    if (!stream_open(run, &k, run->op->body, &st)) return st;
    return kv_int(run, (int64_t)k.head.count);
}

enum status kv_op_xrange(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    bool reverse = reader_u8(&run->body) != 0;
    struct kv_id first = kv_take_id(&run->body), last = kv_take_id(&run->body);
    uint64_t count = reader_u64(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    struct stream_answer a = {.run = run, .out = kv_temp(run), .count_max = count};
    if (k.head.type == KV_STREAM && count != 0)
        st = stream_entries(run, &k, first, last, reverse, stream_answer_each, &a);
    if (st == ST_OK) st = a.status;
    if (st != ST_OK) return st;
    if (k.head.type == KV_STREAM && count == 0) result_nil_array(run->out); /* as Redis */
    else result_array(run->out, a.count);
    buf_put_bytes(run->out, buf_view(a.out));
    return ST_OK;
}

/* The read's timestamp is what makes it whole: what is applied later is stamped above it. */
enum status kv_op_xpart(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    bool reverse = reader_u8(&run->body) != 0;
    struct kv_id first = kv_take_id(&run->body), last = kv_take_id(&run->body);
    struct stream_answer a = {.run = run, .out = kv_temp(run), .count_max = reader_u64(&run->body)};
    a.bytes_max = reader_u64(&run->body);
    if (!reader_done(&run->body) || a.count_max == 0 || a.bytes_max == 0) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_STREAM && kv_id_compare(first, k.head.stream.last) <= 0)
        st = stream_entries(run, &k, first, last, reverse, stream_answer_each, &a);
    if (st == ST_OK) st = a.status;
    if (st != ST_OK) return st;
    result_array(run->out, 4);
    result_int(run->out, (int64_t)run->now_ms);
    result_int(run->out, (int64_t)(run->view->ts & (hlc_from_ms(1) - 1)));
    result_int(run->out, a.count == a.count_max || a.bytes >= a.bytes_max);
    result_array(run->out, a.count);
    buf_put_bytes(run->out, buf_view(a.out));
    return ST_OK;
}

void kv_read_head(struct reader *r, struct kv_read *out)
{
    *out = (struct kv_read){.flags = reader_u8(r), .count = reader_u64(r)};
    out->group = reader_lp(r);
    out->consumer = reader_lp(r);
    out->keys = reader_varint(r);
    if (out->count == 0) out->count = UINT64_MAX;
}

bool kv_take_read(struct kv_run *run, struct kv_read *out)
{
    kv_read_head(&run->body, out);
    struct reader check = run->body;
    struct kv_read_key one;
    for (uint64_t i = 0; i < out->keys && !check.failed; i++) kv_take_read_key(&check, &one);
    return reader_done(&check) && out->group.n <= KV_STREAM_NAME_MAX && out->consumer.n <= KV_STREAM_NAME_MAX;
}

void kv_take_read_key(struct reader *r, struct kv_read_key *out)
{
    out->key = reader_lp(r);
    out->from = reader_u8(r);
    out->id = kv_take_id(r);
}

enum status kv_op_xread(struct kv_run *run)
{
    struct kv_read read;
    if (!kv_take_read(run, &read)) return kv_malformed(run);
    struct buf *found = kv_temp(run), *entries = kv_temp(run);
    uint64_t streams = 0;
    for (uint64_t i = 0; i < read.keys; i++) {
        struct kv_key k;
        struct kv_read_key one;
        kv_take_read_key(&run->body, &one);
        enum status st = kv_open(run, &k, one.key);
        if (st != ST_OK) return st;
        if (!kv_may_be(&k, KV_STREAM) && run->op->opcode == KV_XREAD) return kv_wrong_type(run);
        if (k.head.type != KV_STREAM || one.from != KV_FROM_ID || !stream_id_next(&one.id)) continue;
        buf_clear(entries);
        struct stream_answer a = {.run = run, .out = entries, .count_max = read.count};
        if (kv_id_compare(one.id, k.head.stream.last) <= 0)
            st = stream_entries(run, &k, one.id, KV_ID_MAX, false, stream_answer_each, &a);
        if (st == ST_OK) st = a.status;
        if (st != ST_OK) return st;
        if (a.count == 0) continue;
        result_bulk(found, one.key);
        result_array(found, a.count);
        buf_put_bytes(found, buf_view(entries));
        streams++;
    }
    if (streams == 0) result_nil_array(run->out);
    else result_keyed(run->out, streams);
    buf_put_bytes(run->out, buf_view(found));
    return ST_OK;
}

/* What '$' stands for. */
enum status kv_op_xlast(struct kv_run *run)
{
    struct kv_read read;
    if (!kv_take_read(run, &read)) return kv_malformed(run);
    struct buf *ids = kv_temp(run);
    for (uint64_t i = 0; i < read.keys; i++) {
        struct kv_key k;
        struct kv_read_key one;
        enum status st;
        kv_take_read_key(&run->body, &one);
        if (!stream_open(run, &k, one.key, &st)) return st;
        result_int(ids, (int64_t)k.head.stream.last.ms);
        result_int(ids, (int64_t)k.head.stream.last.seq);
    }
    result_array(run->out, 2 * read.keys);
    buf_put_bytes(run->out, buf_view(ids));
    return ST_OK;
}

struct newest {
    struct kv_id id;
};

static bool newest_each(void *ctx, struct kv_id id, struct bytes entry)
{
    (void)entry;
    ((struct newest *)ctx)->id = id;
    return false;
}

enum status kv_op_xsetid(struct kv_run *run)
{
    struct kv_key k;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    struct kv_id id = kv_take_id(&run->body);
    uint8_t flags = reader_u8(&run->body);
    uint64_t added = reader_u64(&run->body);
    struct kv_id deleted = kv_take_id(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!stream_open(run, &k, key, &st)) return st;
    if (k.head.type == KV_NONE) return kv_error(run, "ERR no such key");
    struct kv_stream *s = &k.head.stream;
    struct newest newest = {0};
    st = stream_entries(run, &k, ZERO, KV_ID_MAX, true, newest_each, &newest);
    if (st != ST_OK) return st;
    if (k.head.count != 0 && kv_id_compare(id, newest.id) < 0)
        return kv_error(run, "ERR The ID specified in XSETID is smaller than the target stream top item");
    if (k.head.count != 0 && flags & KV_SETID_ADDED && added < k.head.count)
        return kv_error(run, "ERR The entries_added specified in XSETID is smaller than the target stream length");
    s->last = id;
    if (flags & KV_SETID_ADDED) s->added = added;
    if (flags & KV_SETID_DELETED && kv_id_compare(deleted, ZERO) != 0) s->deleted = deleted;
    kv_store(run, &k, &k.head);
    result_ok(run->out);
    return ST_OK;
}
