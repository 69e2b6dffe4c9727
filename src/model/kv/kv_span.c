/* kv_span.c - see kv_span.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_span.h"

#include "model/kv/kv_build.h"
#include "model/op_table.h"
#include "model/result.h"

#define PARTED "CROSSSLOT" /* a partition that hands its keys over says so too */

struct slots {
    struct partitioner by;
    struct bytes first;
    bool any, several;
};

static bool compare_slot(void *ctx, struct bytes key, bool read)
{
    struct slots *s = ctx;
    if (s->any) s->several = !place_together(s->by, s->first, key);
    else s->first = key;
    s->any = true;
    return !s->several;
}

static struct slots slots_of(const struct op *op, struct partitioner by)
{
    struct slots s = {by};
    op_keys(op, compare_slot, &s);
    return s;
}

bool kv_spans_slots(const struct op *op, struct partitioner by)
{
    return !(op->flags & OP_PLACED) && !is_dealt(by) && slots_of(op, by).several;
}

bool kv_first_point(const struct op *op, struct partitioner by, struct point *out)
{
    struct slots s = slots_of(op, by);
    if (s.any) place_of(by, s.first, out);
    return s.any;
}

/* Other commands with several keys move rows between them, which only a transaction can do between slots. */
static bool command_may_span(const struct op *op, struct partitioner by)
{
    if (op->flags & OP_EVALUATE) return false;
    switch (op->opcode) {
    case KV_MGET:
    case KV_MSET:
    case KV_MSETNX:
    case KV_DEL:
    case KV_EXISTS: return true;
    case KV_ONCE:
    case KV_IF:
    case KV_IF_THEN:
    case KV_LOCK:
    case KV_UNLOCK: return false;
    default: break;
    }
    struct slots s = slots_of(op, by);
    return s.any && !s.several && !op_has(op->opcode, OP_OWN_ENTRY);
}

/* A partition fails the watch of an absent key when any key is deleted, whereas a transaction asks about that key. */
static bool multi_may_span(const struct op *op, struct partitioner by)
{
    struct reader in = reader_of(op->body);
    struct op command;
    for (uint64_t watches = reader_varint(&in); watches != 0; watches--) {
        reader_lp(&in);
        uint64_t version = reader_u64(&in);
        if (in.failed || version == 0 || version > INT64_MAX) return false;
    }
    for (uint64_t count = reader_varint(&in); count != 0; count--)
        if (!op_decode(reader_lp(&in), &command) || !command_may_span(&command, by)) return false;
    return reader_done(&in);
}

struct bounds {
    struct partitioner by;
    const struct point *lo, *hi;
    size_t keys;
    bool inside;
};

static bool check_inside(void *ctx, struct bytes key, bool read)
{
    struct bounds *b = ctx;
    struct point at;
    place_of(b->by, key, &at);
    b->inside = point_in(&at, b->lo, b->hi) && key.n <= KV_KEY_MAX && ++b->keys <= KV_SPAN_KEYS_MAX;
    return b->inside;
}

bool kv_may_span(const struct op *op, struct partitioner by, const struct point *lo, const struct point *hi)
{
    struct bounds b = {by, lo, hi};
    if (op->body.n <= KV_SPAN_BYTES_MAX) op_keys(op, check_inside, &b);
    return b.inside && (op->opcode == KV_MULTI ? multi_may_span(op, by) : command_may_span(op, by));
}

void kv_put_parted(struct buf *out_result)
{
    result_error(out_result, PARTED " these keys can't be used in one op now");
}

static bool error_begins(struct reader result, struct bytes start)
{
    struct result head;
    return result_next(&result, &head) && head.tag == 'e' && head.bytes.n >= start.n &&
           memcmp(head.bytes.p, start.p, start.n) == 0;
}

bool kv_is_parted(struct bytes result) { return error_begins(reader_of(result), BYTES_LIT(PARTED)); }

bool kv_any_lacked_room(struct reader results)
{
    while (!error_begins(results, BYTES_LIT("ERR the reply would be larger")))
        if (!result_skip(&results)) return false;
    return true;
}

void kv_build_parted(struct buf *out, const struct op *op)
{
    struct slots s = slots_of(op, (struct partitioner){.kind = HASH_TAG});
    struct buf result = {0};
    ASSERT(s.any);
    kv_put_parted(&result);
    buf_put_lp(out, buf_view(&result));
    buf_put_varint(out, 1);
    kv_build_multi_op(out, KV_TYPE, OP_READ, s.first);
    buf_deinit(&result);
}
