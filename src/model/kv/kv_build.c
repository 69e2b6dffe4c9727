/* kv_build.c - writers of the key-value ops' bodies.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_build.h"

#include "model/kv/kv_build_types.h"
#include "model/kv/multi/crdt.h"

#include "model/op_table.h"
#include "model/result.h"

static void put_i64(struct buf *body, int64_t v) { buf_put_u64(body, (uint64_t)v); }

static void put_list(struct buf *body, const struct bytes *items, size_t n)
{
    buf_put_varint(body, n);
    for (size_t i = 0; i < n; i++) buf_put_lp(body, items[i]);
}

void kv_build_key(struct buf *body, struct bytes key) { buf_put_bytes(body, key); }

void kv_build_key_rest(struct buf *body, struct bytes key, struct bytes rest)
{
    buf_put_lp(body, key);
    buf_put_bytes(body, rest);
}

void kv_build_keys(struct buf *body, const struct bytes *keys, size_t n) { put_list(body, keys, n); }

void kv_build_two(struct buf *body, struct bytes a, struct bytes b)
{
    buf_put_lp(body, a);
    buf_put_lp(body, b);
}

void kv_build_key_u8(struct buf *body, struct bytes key, uint8_t v)
{
    buf_put_lp(body, key);
    buf_put_u8(body, v);
}

void kv_build_key_i64(struct buf *body, struct bytes key, int64_t v)
{
    buf_put_lp(body, key);
    put_i64(body, v);
}

void kv_build_when(struct buf *body, struct kv_when when)
{
    buf_put_u8(body, when.mode);
    if (when.mode == KV_WHEN_RELATIVE || when.mode == KV_WHEN_ABSOLUTE) put_i64(body, when.ms);
}

void kv_build_set(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when, struct bytes value)
{
    buf_reserve(body, key.n + value.n + 20);
    buf_put_lp(body, key);
    buf_put_u8(body, flags);
    kv_build_when(body, when);
    buf_put_bytes(body, value);
}

void kv_build_set_ifeq(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when, struct bytes old,
                       struct bytes value)
{
    kv_build_set(body, key, flags | KV_SET_IFEQ, when, (struct bytes){0});
    buf_put_lp(body, old);
    buf_put_bytes(body, value);
}

void kv_build_getex(struct buf *body, struct bytes key, struct kv_when when)
{
    buf_put_lp(body, key);
    kv_build_when(body, when);
}

void kv_build_append(struct buf *body, struct bytes key, uint64_t length_max, struct bytes value)
{
    buf_put_lp(body, key);
    buf_put_u64(body, length_max);
    buf_put_bytes(body, value);
}

void kv_build_refuse(struct buf *body, const struct bytes *keys, size_t n, const struct kv_refusal *r)
{
    put_list(body, keys, n);
    buf_put_u8(body, r->type);
    buf_put_u8(body, r->absent);
    buf_put_lp(body, r->wrong);
    buf_put_bytes(body, r->error);
}

void kv_build_setrange(struct buf *body, struct bytes key, uint64_t length_max, uint64_t offset, struct bytes value)
{
    buf_put_lp(body, key);
    buf_put_u64(body, length_max);
    buf_put_u64(body, offset);
    buf_put_bytes(body, value);
}

void kv_build_range(struct buf *body, struct bytes key, int64_t start, int64_t end)
{
    buf_put_lp(body, key);
    put_i64(body, start);
    put_i64(body, end);
}

void kv_build_pairs(struct buf *body, const struct bytes *pairs, size_t n)
{
    buf_put_varint(body, n);
    for (size_t i = 0; i < 2 * n; i++) buf_put_lp(body, pairs[i]);
}

void kv_build_lcs(struct buf *body, struct bytes a, struct bytes b, uint8_t flags, uint64_t min_length)
{
    kv_build_two(body, a, b);
    buf_put_u8(body, flags);
    buf_put_u64(body, min_length);
}

void kv_build_setbit(struct buf *body, struct bytes key, uint64_t offset, uint8_t bit)
{
    buf_put_lp(body, key);
    buf_put_u64(body, offset);
    buf_put_u8(body, bit);
}

void kv_build_bitcount(struct buf *body, struct bytes key, uint8_t flags, int64_t start, int64_t end)
{
    kv_build_key_u8(body, key, flags);
    put_i64(body, start);
    put_i64(body, end);
}

void kv_build_bitpos(struct buf *body, struct bytes key, uint8_t flags, uint8_t bit, int64_t start, int64_t end)
{
    kv_build_key_u8(body, key, flags);
    buf_put_u8(body, bit);
    put_i64(body, start);
    put_i64(body, end);
}

void kv_build_bitop(struct buf *body, uint8_t op, const struct bytes *keys, size_t n)
{
    put_list(body, keys, n);
    buf_put_u8(body, op);
}

void kv_build_bitfield(struct buf *body, struct bytes key, const struct kv_field *fields, size_t n)
{
    buf_put_lp(body, key);
    buf_put_varint(body, n);
    for (size_t i = 0; i < n; i++) {
        buf_put_u8(body, fields[i].op);
        buf_put_u8(body, fields[i].is_signed);
        buf_put_u8(body, fields[i].bits);
        buf_put_u8(body, fields[i].overflow);
        buf_put_u64(body, fields[i].offset);
        put_i64(body, fields[i].value);
    }
}

void kv_build_expire(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when)
{
    kv_build_key_u8(body, key, flags);
    kv_build_when(body, when);
}

void kv_build_hexpire(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when,
                      const struct bytes *fields, size_t n)
{
    kv_build_expire(body, key, flags, when);
    kv_build_keys(body, fields, n);
}

void kv_build_hsetex(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when, const struct bytes *pairs,
                     size_t n)
{
    kv_build_expire(body, key, flags, when);
    kv_build_pairs(body, pairs, n);
}

void kv_build_copy(struct buf *body, struct bytes from, struct bytes to, bool replace)
{
    kv_build_two(body, from, to);
    buf_put_u8(body, replace);
}

void kv_build_hset(struct buf *body, struct bytes key, const struct bytes *pairs, size_t n)
{
    buf_put_lp(body, key);
    kv_build_pairs(body, pairs, n);
}

void kv_build_fields(struct buf *body, struct bytes key, const struct bytes *fields, size_t n)
{
    buf_put_lp(body, key);
    put_list(body, fields, n);
}

void kv_build_hincr(struct buf *body, struct bytes key, struct bytes field, int64_t delta)
{
    kv_build_two(body, key, field);
    put_i64(body, delta);
}

void kv_build_hincr_float(struct buf *body, struct bytes key, struct bytes field, struct bytes increment)
{
    kv_build_two(body, key, field);
    buf_put_bytes(body, increment);
}

void kv_build_hrandfield(struct buf *body, struct bytes key, uint64_t random, uint8_t flags, int64_t count)
{
    buf_put_lp(body, key);
    buf_put_u64(body, random);
    buf_put_u8(body, flags);
    put_i64(body, count);
}

void kv_build_hscan(struct buf *body, struct bytes key, uint64_t cursor, uint64_t count, struct bytes pattern)
{
    buf_put_lp(body, key);
    buf_put_u64(body, cursor);
    buf_put_u64(body, count);
    buf_put_bytes(body, pattern);
}

void kv_build_smove(struct buf *body, struct bytes from, struct bytes to, struct bytes member)
{
    kv_build_two(body, from, to);
    buf_put_bytes(body, member);
}

void kv_build_sort(struct buf *body, struct bytes key, uint8_t how, uint64_t first, uint64_t count)
{
    kv_build_key_u8(body, key, how);
    buf_put_u64(body, first);
    buf_put_u64(body, count);
}

void kv_build_scombine(struct buf *body, const struct bytes *keys, size_t n, uint8_t op, bool only_count,
                       uint64_t count_max)
{
    kv_build_bitop(body, op, keys, n);
    buf_put_u8(body, only_count);
    buf_put_u64(body, count_max);
}

void kv_build_scan(struct buf *body, uint64_t cursor, uint64_t count, uint8_t type, struct bytes pattern)
{
    buf_put_u64(body, cursor);
    buf_put_u64(body, count);
    buf_put_u8(body, type);
    buf_put_bytes(body, pattern);
}

void kv_build_flush(struct buf *body, uint64_t cursor, uint32_t rows_max, struct bytes from)
{
    buf_put_u64(body, cursor);
    buf_put_u32(body, rows_max);
    buf_put_bytes(body, from);
}

void kv_build_clean(struct buf *body, const struct point *at, uint64_t incarnation, uint32_t rows_max)
{
    point_put(at, body);
    buf_put_u64(body, incarnation);
    buf_put_u32(body, rows_max);
}

void kv_build_expire_sweep(struct buf *body, const struct point *points, size_t n, uint32_t keys_max)
{
    buf_put_varint(body, n);
    for (size_t i = 0; i < n; i++) point_put(&points[i], body);
    buf_put_u32(body, keys_max);
}

void kv_build_find(struct buf *body, const struct point *from, uint32_t found_max)
{
    point_put(from, body);
    buf_put_u32(body, found_max);
}

struct point kv_found_point(const struct result *r)
{
    struct point p = point_of_slot(r->tag == 'b' ? SLOT_ORDERED : (uint32_t)r->number);
    if (r->tag != 'b') return p;
    p.n = (uint8_t)MIN(r->bytes.n, POINT_UNIT_MAX);
    memcpy(p.unit, r->bytes.p, p.n);
    return p;
}

void kv_build_range_op(struct buf *body, const struct kv_range *r)
{
    buf_put_u8(body, r->flags);
    buf_put_u64(body, r->limit);
    buf_put_u64(body, r->bytes_max);
    buf_put_lp(body, r->from);
    buf_put_bytes(body, r->to);
}

void kv_build_retention(struct buf *body, uint64_t retention_ms, hlc_t watermark)
{
    buf_put_u64(body, retention_ms);
    buf_put_u64(body, watermark);
}

void kv_build_history_find(struct buf *body, struct bytes from, uint32_t examine_max, uint32_t found_max)
{
    buf_put_lp(body, from);
    buf_put_u32(body, examine_max);
    buf_put_u32(body, found_max);
}

void kv_build_multi(struct buf *body, const struct kv_watch *watches, size_t watch_count, size_t op_count)
{
    buf_put_varint(body, watch_count);
    for (size_t i = 0; i < watch_count; i++) {
        buf_put_lp(body, watches[i].key);
        buf_put_u64(body, watches[i].version);
    }
    buf_put_varint(body, op_count);
}

void kv_build_multi_op(struct buf *body, uint16_t opcode, uint8_t flags, struct bytes op_body)
{
    struct buf header = {0}; /* alone, so that a large body is copied only once */
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = opcode, .flags = flags}, &header);
    buf_put_varint(body, header.n + op_body.n);
    buf_put_bytes(body, buf_view(&header));
    buf_put_bytes(body, op_body);
    buf_deinit(&header);
}

void kv_build_merge(struct buf *body, struct bytes key, uint64_t fence, struct bytes value)
{
    buf_put_lp(body, key);
    buf_put_lp(body, BYTES_LIT(""));
    buf_put_u64(body, fence);
    buf_put_bytes(body, value);
}

void kv_build_merge_page(struct buf *body, uint64_t first, uint64_t end, enum kv_page_of which, uint64_t count)
{
    buf_put_u64(body, first);
    buf_put_u64(body, end);
    buf_put_u8(body, (uint8_t)which);
    buf_put_u64(body, count);
}

void kv_build_merge_sums(struct buf *body, uint8_t level, uint16_t number)
{
    buf_put_lp(body, BYTES_LIT(""));
    buf_put_u8(body, level);
    buf_put_u16(body, number);
}

void kv_build_merge_write(struct buf *body, struct bytes key, uint64_t fence, struct bytes known, struct bytes write)
{
    buf_put_lp(body, key);
    buf_put_lp(body, BYTES_LIT(""));
    buf_put_u64(body, fence);
    buf_put_lp(body, known);
    buf_put_bytes(body, write);
}

void kv_build_merge_changes(struct buf *write, const struct kv_merge_write *w)
{
    buf_put_lp(write, w->context);
    buf_put_u8(write, (uint8_t)w->how);
    buf_put_varint(write, w->count);
    for (size_t i = 0; i < w->count; i++) {
        buf_put_u8(write, w->changes[i].kind);
        buf_put_u8(write, w->changes[i].removes);
        buf_put_lp(write, w->changes[i].name);
        buf_put_lp(write, w->changes[i].value);
    }
    buf_put_u8(write, (uint8_t)w->reply);
    if (w->id.n == 0) return;
    buf_put_lp(write, w->id);
    buf_put_u64(write, w->attempt);
}

void kv_build_lock(struct buf *body, struct bytes key, uint64_t ttl_ms, uint32_t holders_max, struct bytes value)
{
    buf_put_lp(body, key);
    buf_put_u64(body, ttl_ms);
    buf_put_u32(body, holders_max);
    buf_put_bytes(body, value);
}

void kv_build_key_u64(struct buf *body, struct bytes key, uint64_t v)
{
    buf_put_lp(body, key);
    buf_put_u64(body, v);
}

void kv_build_if(struct buf *body, struct bytes key, enum kv_test test, struct bytes operand)
{
    buf_put_lp(body, key);
    buf_put_u8(body, (uint8_t)test);
    buf_put_lp(body, operand);
}

void kv_build_then(struct buf *body, uint16_t opcode, uint8_t flags, struct bytes op_body)
{
    buf_put_varint(body, 1);
    kv_build_multi_op(body, opcode, flags, op_body);
}

bool kv_may_share(uint16_t opcode, struct bytes op_body)
{
    struct reader r = reader_of(op_body);
    struct op then;
    uint8_t shares = op_row(opcode)->shares;
    if (shares != SHARES_BY_BODY) return shares == SHARES_YES;
    reader_lp(&r);
    uint8_t flags = reader_u8(&r);
    if (opcode == KV_SET) return !(flags & KV_SET_GET);
    ASSERT(opcode == KV_IF_THEN);
    reader_lp(&r);
    reader_varint(&r);
    return op_decode(reader_lp(&r), &then) && kv_may_share(then.opcode, then.body);
}

bool kv_watches(const struct op *op)
{
    struct reader r = reader_of(op->body);
    struct op inner;
    if (op->opcode == KV_ONCE) {
        reader_varint(&r);
        reader_lp(&r);
        reader_u64(&r);
        if (reader_varint(&r) != 1 || !op_decode(reader_lp(&r), &inner)) return false;
        op = &inner;
        r = reader_of(inner.body);
    }
    return op->opcode == KV_MULTI && reader_varint(&r) != 0;
}

/* Of a KV_MULTI: the number of its ops, and the ops. */
static struct reader behind_watches(const struct op *op)
{
    struct reader r = reader_of(op->body);
    for (uint64_t watches = reader_varint(&r); watches > 0 && !r.failed; watches--) {
        reader_lp(&r);
        reader_u64(&r);
    }
    return r;
}

uint64_t kv_commands(const struct op *op)
{
    if (op->opcode != KV_MULTI) return 1;
    struct reader r = behind_watches(op);
    uint64_t count = reader_varint(&r);
    return r.failed || count == 0 || count > reader_left(&r) ? 1 : count;
}

static bool set_is_plain(struct reader r)
{
    if (reader_lp(&r).n > KV_KEY_MAX) return false;
    uint8_t flags = reader_u8(&r), when = reader_u8(&r);
    if (when == KV_WHEN_RELATIVE || when == KV_WHEN_ABSOLUTE) reader_u64(&r);
    return !r.failed && (flags & ~KV_SET_TEXT) == 0 && when <= KV_WHEN_PERSIST && reader_left(&r) <= KV_STRING_MAX;
}

static bool mset_is_plain(struct reader r)
{
    uint64_t count = reader_varint(&r);
    for (uint64_t i = 0; i < count && !r.failed; i++) {
        size_t key = reader_lp(&r).n, value = reader_lp(&r).n;
        if (key > KV_KEY_MAX || value > KV_STRING_MAX) return false;
    }
    return reader_done(&r);
}

bool kv_answer_known(const struct op *op, struct buf *out)
{
    struct reader r = reader_of(op->body);
    struct op sub;
    size_t before = out->n;
    bool known = false;
    switch (op->opcode) {
    case KV_SET:
    case KV_MSET:
        known = op->opcode == KV_SET ? set_is_plain(r) : mset_is_plain(r);
        if (known) result_ok(out);
        break;
    case KV_MULTI: {
        uint64_t watches = reader_varint(&r), count = reader_varint(&r);
        known = !r.failed && watches == 0 && count <= KV_MULTI_OPS_MAX;
        if (known) result_array(out, count);
        for (uint64_t i = 0; i < count && known; i++)
            known = op_decode(reader_lp(&r), &sub) && sub.opcode != KV_MULTI && kv_answer_known(&sub, out);
        known = known && reader_done(&r);
        break;
    }
    default: break;
    }
    if (!known) out->n = before;
    return known;
}
