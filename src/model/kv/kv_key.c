/* kv_key.c - what holds for keys of every type: DEL, EXPIRE, RENAME, COPY, TYPE and their kin.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/types/kv_type.h"

#define CROSS_SLOT "CROSSSLOT Keys in request don't hash to the same slot"
/* Its tokens would not rise under another name. */
#define LOCK_STAYS "ERR not executed: a lock can't be copied, renamed, or made to expire at a time"

/* DEL, EXISTS: both look at keys one by one. */
static enum status each_key(struct kv_run *run, bool del)
{
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    for (uint64_t i = 0; i < MIN(count, reader_left(&run->body)); i++) reader_lp(&check);
    if (count > reader_left(&run->body) || !reader_done(&check)) return kv_malformed(run);
    int64_t found = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct kv_key k;
        enum status st = kv_open_front(run, &k, reader_lp(&run->body));
        if (st != ST_OK) return st;
        found += k.head.type != KV_NONE;
        if (del) kv_delete(run, &k);
    }
    return kv_int(run, found);
}

enum status kv_op_del(struct kv_run *run) { return each_key(run, true); }
enum status kv_op_exists(struct kv_run *run) { return each_key(run, false); }

enum status kv_op_type(struct kv_run *run)
{
    struct kv_key k;
    enum status st = kv_open_front(run, &k, run->op->body);
    if (st != ST_OK) return st;
    result_simple(run->out, bytes_str(kv_type_name(k.head.type)));
    return ST_OK;
}

enum status kv_op_version(struct kv_run *run)
{
    struct kv_key k;
    enum status st = kv_open_front(run, &k, run->op->body);
    if (st != ST_OK) return st;
    bool stored = run->op->opcode == KV_STORED_VERSION;
    return kv_int(run, (int64_t)(stored ? k.head.version : kv_watch_version(&k)));
}

int64_t kv_ttl_of(const struct kv_run *run, uint8_t mode, uint64_t expiry_ms)
{
    bool at = mode == KV_TTL_AT_S || mode == KV_TTL_AT_MS;
    uint64_t ms = at ? expiry_ms : expiry_ms - MIN(run->now_ms, expiry_ms);
    bool seconds = mode == KV_TTL_S || mode == KV_TTL_AT_S;
    return (int64_t)(seconds ? (ms + 500) / 1000 : ms);
}

enum status kv_op_ttl(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint8_t mode = reader_u8(&run->body);
    if (!reader_done(&run->body) || mode > KV_TTL_AT_MS) return kv_malformed(run);
    enum status st = kv_open_front(run, &k, key);
    if (st != ST_OK) return st;
    if (k.head.type == KV_NONE) return kv_int(run, -2);
    return kv_int(run, k.head.has_expiry ? kv_ttl_of(run, mode, k.head.expiry_ms) : -1);
}

/* Stores the key's head again with another expiry. */
static void set_expiry(struct kv_run *run, struct kv_key *k, bool has_expiry, uint64_t expiry_ms)
{
    struct kv_head h = k->head;
    h.has_expiry = has_expiry;
    h.expiry_ms = has_expiry ? expiry_ms : 0;
    kv_store(run, k, &h);
}

enum status kv_op_expire(struct kv_run *run)
{
    struct kv_key k;
    struct kv_when when;
    struct bytes key = reader_lp(&run->body);
    uint8_t flags = reader_u8(&run->body);
    if (!kv_take_when(run, &when) || !reader_done(&run->body)) return kv_malformed(run);
    if (when.mode != KV_WHEN_RELATIVE && when.mode != KV_WHEN_ABSOLUTE) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (k.head.type == KV_NONE) return kv_int(run, 0);
    if (k.head.type == KV_TYPE_LOCK) return kv_error(run, LOCK_STAYS);
    uint64_t at = 0;
    bool future = kv_when_ms(run, when, &at); /* a time that has passed counts as 0: below any expiry */
    /* No expiry counts as one infinitely late. */
    if (flags & KV_EXPIRE_NX && k.head.has_expiry) return kv_int(run, 0);
    if (flags & KV_EXPIRE_XX && !k.head.has_expiry) return kv_int(run, 0);
    if (flags & KV_EXPIRE_GT && (!k.head.has_expiry || at <= k.head.expiry_ms)) return kv_int(run, 0);
    if (flags & KV_EXPIRE_LT && k.head.has_expiry && at >= k.head.expiry_ms) return kv_int(run, 0);
    if (future) set_expiry(run, &k, true, at);
    else kv_delete(run, &k);
    return kv_int(run, 1);
}

enum status kv_op_persist(struct kv_run *run)
{
    struct kv_key k;
    enum status st = kv_open(run, &k, run->op->body);
    if (st != ST_OK) return st;
    if (k.head.type == KV_NONE || !k.head.has_expiry) return kv_int(run, 0);
    set_expiry(run, &k, false, 0);
    return kv_int(run, 1);
}

/* The source's value stays valid while the destination is opened. */
static enum status open_two(struct kv_run *run, struct kv_key *from, struct kv_key *to, struct bytes from_key,
                            struct bytes to_key)
{
    enum status st = kv_open(run, from, from_key);
    if (st != ST_OK) return st;
    if (from->head.type == KV_STRING) {
        struct buf *text = kv_temp(run);
        buf_put_bytes(text, from->head.text);
        from->head.text = buf_view(text);
    }
    return kv_open(run, to, to_key);
}

/* RENAME, RENAMENX: the elements hang on the incarnation, so only heads move. */
enum status kv_op_rename(struct kv_run *run)
{
    struct kv_key from, to;
    struct bytes from_key = reader_lp(&run->body), to_key = reader_lp(&run->body);
    bool nx = run->op->opcode == KV_RENAMENX;
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!place_together(run->view->by, from_key, to_key)) return kv_error(run, CROSS_SLOT);
    enum status st = open_two(run, &from, &to, from_key, to_key);
    if (st != ST_OK) return st;
    if (from.head.type == KV_NONE) return kv_error(run, "ERR no such key");
    if (from.head.type == KV_TYPE_LOCK) return kv_error(run, LOCK_STAYS);
    bool same = bytes_equal(from_key, to_key);
    if (nx && (same || to.head.type != KV_NONE)) return kv_int(run, 0);
    if (!same) {
        struct kv_head h = from.head;
        kv_unlink(run, &from);
        kv_store(run, &to, &h);
    }
    if (nx) return kv_int(run, 1);
    result_ok(run->out);
    return ST_OK;
}

/* COPY's elements go over in parts, because a scan's callback may not write. */
struct copy_part {
    struct buf *rows; /* lp rest, lp value … */
    size_t bytes_max;
    bool more;
};

#define COPY_PART_BYTES (1u << 20)

static bool copy_each(void *ctx, struct bytes row, struct bytes value)
{
    struct copy_part *c = ctx;
    if (c->rows->n > c->bytes_max) {
        c->more = true;
        return false;
    }
    buf_put_lp(c->rows, bytes_of(row.p + kv_element_at(row), row.n - kv_element_at(row)));
    buf_put_lp(c->rows, value);
    return true;
}

static enum status copy_elements(struct kv_run *run, const struct point *place, uint64_t from, uint64_t to)
{
    struct op_view *v = run->view;
    struct op_parts *parts = kv_parts(run);
    struct bytes lo, hi;
    kv_element_range(run, place, from, &lo, &hi);
    struct copy_part part = {.rows = kv_temp(run), .bytes_max = COPY_PART_BYTES};
    if (parts != NULL) part.bytes_max = MIN(part.bytes_max, parts->bytes_max);
    struct buf *at = kv_temp(run);
    buf_put_bytes(at, parts != NULL && parts->at.n != 0 ? buf_view(&parts->at) : lo);
    uint64_t copied = 0;
    do {
        buf_clear(part.rows);
        part.more = false;
        enum status st = v->scan(v->ctx, buf_view(at), hi, false, copy_each, &part);
        if (st != ST_OK) return st;
        struct reader r = reader_of(buf_view(part.rows));
        while (reader_left(&r) != 0) {
            struct bytes rest = reader_lp(&r), value = reader_lp(&r);
            buf_clear(&run->row);
            row_element(&run->row, v->table, place, to, rest);
            v->put(v->ctx, buf_view(&run->row), value);
            buf_clear(at);
            row_element(at, v->table, place, from, rest);
        }
        buf_put_u8(at, 0); /* just above the last one copied */
        copied += part.rows->n;
        if (parts != NULL && part.more && copied >= parts->bytes_max) {
            buf_clear(&parts->at);
            buf_put_bytes(&parts->at, buf_view(at));
            return ST_BUSY;
        }
    } while (part.more);
    return ST_OK;
}

static bool add_size(void *ctx, struct bytes row, struct bytes value)
{
    *(uint64_t *)ctx += row.n + value.n;
    return true;
}

/* What copying the key's elements holds in memory as a part of a transaction. */
static enum status elements_size(struct kv_run *run, const struct kv_key *k, uint64_t *out)
{
    struct bytes lo, hi;
    *out = 0;
    if (!run->nested) return ST_OK;
    kv_element_range(run, &k->at, k->head.incarnation, &lo, &hi);
    return run->view->scan(run->view->ctx, lo, hi, false, add_size, out);
}

enum status kv_op_copy(struct kv_run *run)
{
    struct kv_key from, to;
    struct bytes from_key = reader_lp(&run->body), to_key = reader_lp(&run->body);
    bool replace = reader_u8(&run->body) != 0;
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!place_together(run->view->by, from_key, to_key)) return kv_error(run, CROSS_SLOT);
    if (bytes_equal(from_key, to_key)) return kv_error(run, "ERR source and destination objects are the same");
    enum status st = open_two(run, &from, &to, from_key, to_key);
    if (st != ST_OK) return st;
    if (from.head.type == KV_NONE || (to.head.type != KV_NONE && !replace)) return kv_int(run, 0);
    if (from.head.type == KV_TYPE_LOCK) return kv_error(run, LOCK_STAYS);
    struct kv_head h = from.head;
    if (h.type != KV_STRING) {
        uint64_t held;
        st = h.type == KV_LONG        ? kv_through(run, h.count)
             : h.type == KV_TYPE_JSON ? kv_through(run, h.count * KV_PIECE)
                                      : kv_through_rows(run, h.count);
        if (st == ST_OK) st = elements_size(run, &from, &held);
        if (st != ST_OK) return st;
        if (!kv_may_hold(run, held)) return ST_OK;
        h.incarnation = kv_incarnation(run);
        st = copy_elements(run, &from.at, from.head.incarnation, h.incarnation);
        if (st != ST_OK) return st;
    }
    kv_store(run, &to, &h);
    return kv_int(run, 1);
}

enum status kv_op_object(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint8_t question = reader_u8(&run->body);
    if (!reader_done(&run->body) || question > KV_OBJECT_FREQ) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (k.head.type == KV_NONE) {
        result_nil(run->out);
        return ST_OK;
    }
    const char *encoding;
    int64_t number;
    switch (question) {
    case KV_OBJECT_REFCOUNT: return kv_int(run, 1);
    case KV_OBJECT_IDLETIME:
        return kv_error(run, "ERR OBJECT IDLETIME is not supported: the time of the last read is not stored");
    case KV_OBJECT_FREQ:
        return kv_error(run, "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note "
                             "that when switching between policies at runtime LRU and LFU data will take some time to "
                             "adjust.");
    default: break;
    }
    if (kv_type_of(k.head.type)->encoding != NULL) {
        st = kv_type_of(k.head.type)->encoding(run, &k, &encoding);
        if (st != ST_OK) return st;
    } else if (k.head.type == KV_STRING && k.head.form == KV_FORM_SET && bytes_to_i64(k.head.text, &number)) {
        encoding = "int";
    } else {
        encoding = k.head.form != KV_FORM_RAW && kv_length(&k) <= 44 ? "embstr" : "raw";
    }
    result_bulk(run->out, bytes_str(encoding));
    return ST_OK;
}

enum status kv_op_refuse(struct kv_run *run)
{
    uint64_t count = reader_varint(&run->body);
    struct reader keys = run->body;
    for (uint64_t i = 0; i < MIN(count, reader_left(&keys)); i++) reader_lp(&run->body);
    uint8_t type = reader_u8(&run->body), absent = reader_u8(&run->body);
    struct bytes wrong = reader_lp(&run->body);
    if (run->body.failed || count == 0 || count > reader_left(&keys) || absent > KV_ABSENT_SCAN)
        return kv_malformed(run);
    struct bytes error = reader_bytes(&run->body, reader_left(&run->body));
    bool none = false;
    for (uint64_t i = 0; i < count; i++) {
        struct kv_key k;
        enum status st = kv_open_front(run, &k, reader_lp(&keys));
        if (st != ST_OK) return st;
        if (k.head.type == KV_NONE) {
            none = none || i == 0;
        } else if (type == KV_STRING ? !kv_is_string(&k) : k.head.type != type) {
            if (wrong.n == 0) return kv_wrong_type(run);
            result_error(run->out, "%.*s", (int)MIN(wrong.n, 512), (const char *)wrong.p);
            return ST_OK;
        }
    }
    switch (none ? absent : KV_ABSENT_ERROR) {
    case KV_ABSENT_NIL: result_nil(run->out); return ST_OK;
    case KV_ABSENT_ZERO: return kv_int(run, 0);
    case KV_ABSENT_MINUS_ONE: return kv_int(run, -1);
    case KV_ABSENT_SCAN:
        result_array(run->out, 2);
        result_bulk(run->out, BYTES_LIT("0"));
        result_array(run->out, 0);
        return ST_OK;
    default: result_error(run->out, "%.*s", (int)MIN(error.n, 512), (const char *)error.p); return ST_OK;
    }
}
