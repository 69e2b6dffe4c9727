/* txn_op.c - encodings of the transaction ops and their answers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_op.h"

#include "base/patch.h"
#include "model/kv/kv_internal.h"

void txn_header_put(const struct txn_header *h, struct buf *out)
{
    point_put(&h->at, out);
    buf_put_varint(out, h->owner);
    buf_put_varint(out, h->attempt);
    buf_put_varint(out, h->priority);
    buf_put_varint(out, h->above);
    buf_put_varint(out, h->guard);
    buf_put_varint(out, h->flags);
    if (h->flags & TXN_FLAG_STATEMENT) {
        buf_put_varint(out, h->statement.savepoint);
        buf_put_varint(out, 0); /* a time and a list of ranges, which only old logs have, and which applying ignores */
        buf_put_lp(out, BYTES_LIT(""));
    }
    if (h->flags & TXN_FLAG_FORGETS) buf_put_lp(out, h->forgets);
    if (h->flags & TXN_FLAG_FIELDS) buf_put_lp(out, h->fields);
    if (!(h->flags & TXN_FLAG_STREAMS)) return;
    buf_put_varint(out, h->unfollowed_at);
    buf_put_varint(out, h->changes);
}

bool txn_header_get(struct reader *in, struct txn_header *out)
{
    out->at = point_get(in);
    out->owner = reader_varint(in);
    out->attempt = reader_varint(in);
    out->priority = reader_varint(in);
    out->above = reader_varint(in);
    out->guard = reader_varint(in);
    out->flags = reader_varint(in);
    out->statement = (struct txn_statement_info){0};
    if (out->flags & TXN_FLAG_STATEMENT) {
        out->statement.savepoint = reader_varint(in);
        reader_varint(in);
        reader_lp(in);
    }
    out->forgets = out->flags & TXN_FLAG_FORGETS ? reader_lp(in) : (struct bytes){0};
    out->fields = out->flags & TXN_FLAG_FIELDS ? reader_lp(in) : (struct bytes){0};
    out->unfollowed_at = out->flags & TXN_FLAG_STREAMS ? reader_varint(in) : 0;
    out->changes = out->flags & TXN_FLAG_STREAMS ? reader_varint(in) : 0;
    return !in->failed;
}

void txn_answer_begin(enum txn_verdict verdict, uint64_t number, size_t rest_bytes, struct buf *out)
{
    uint8_t front[1 + VARINT_MAX] = {(uint8_t)verdict};
    size_t n = (size_t)(put_varint(front + 1, number) - front);
    result_bulk_head(out, n + rest_bytes);
    buf_put(out, front, n);
}

void txn_answer_put(enum txn_verdict verdict, uint64_t number, struct bytes rest, struct buf *out)
{
    txn_answer_begin(verdict, number, rest.n, out);
    buf_put_bytes(out, rest);
}

bool txn_answer_get(struct bytes result, struct txn_answer *out)
{
    struct reader outer = reader_of(result);
    struct result bulk;
    if (!result_next(&outer, &bulk) || bulk.tag != 'b') return false;
    struct reader in = reader_of(bulk.bytes);
    uint8_t verdict = reader_u8(&in);
    out->verdict = (enum txn_verdict)verdict;
    out->number = reader_varint(&in);
    out->rest = reader_bytes(&in, reader_left(&in));
    return !in.failed && verdict < VERDICT_COUNT;
}

void txn_address_put(const struct txn_address *a, struct buf *out)
{
    buf_put_varint(out, a->table);
    buf_put_varint(out, a->rows);
    point_put(&a->at, out);
}

bool txn_address_get(struct reader *in, struct txn_address *out)
{
    out->table = (uint32_t)reader_varint(in);
    out->rows = (uint32_t)reader_varint(in);
    out->at = point_get(in);
    return !in->failed;
}

bool txn_item_makes_incarnation(const struct txn_item *item)
{
    if (item->kind == ITEM_HEAD) return item->number != 0;
    return item->kind == ITEM_PATCH || (txn_item_writes(item->kind) && item->value.n > KV_INLINE_MAX);
}

size_t txn_item_value_bytes(const struct txn_item *item)
{
    struct patch patch;
    if (item->kind != ITEM_PATCH || !patch_decode(item->value, &patch)) return item->value.n;
    return MAX(item->value.n, MAX(patch.base_bytes, patch.value_bytes));
}

void txn_item_put(const struct txn_item *item, struct buf *out)
{
    buf_put_u8(out, (uint8_t)item->kind);
    buf_put_lp(out, item->key);
    buf_put_varint(out, item->number);
    buf_put_lp(out, item->value);
}

bool txn_item_get(struct reader *in, struct txn_item *out)
{
    if (reader_left(in) == 0) return false;
    uint8_t kind = reader_u8(in);
    out->kind = (enum txn_item_kind)kind;
    out->key = reader_lp(in);
    out->number = reader_varint(in);
    out->value = reader_lp(in);
    in->failed = in->failed || kind == 0 || kind >= ITEM_KINDS;
    return !in->failed;
}

void txn_element_put(const struct txn_element *e, struct buf *out)
{
    buf_put_u8(out, e->deleted);
    buf_put_lp(out, e->name);
    buf_put_lp(out, e->value);
}

bool txn_element_get(struct reader *in, struct txn_element *out)
{
    if (reader_left(in) == 0) return false;
    out->deleted = reader_u8(in) != 0;
    out->name = reader_lp(in);
    out->value = reader_lp(in);
    return !in->failed;
}

void txn_elements_put(const struct txn_elements *e, struct buf *out)
{
    buf_put_u8(out, e->complete);
    buf_put_lp(out, e->rows);
}

struct txn_elements txn_elements_get(struct reader *in)
{
    struct txn_elements e = {.complete = reader_u8(in) != 0};
    e.rows = reader_lp(in);
    return e;
}

struct txn_value txn_value_get(struct reader *in)
{
    struct txn_value v = {.found = reader_u8(in) != 0};
    v.version = reader_varint(in);
    v.value = reader_lp(in);
    return v;
}

size_t txn_head_incarnation_at(struct bytes head)
{
    enum { TYPE_FLAGS_VERSION = 10, EXPIRY = 8, SEAL = 4 }; /* kv_head.c has the format */
    struct kv_head h;
    if (!kv_head_decode(head, &h) || kv_is_inline(h.type)) return 0;
    return TYPE_FLAGS_VERSION + (h.has_expiry ? EXPIRY : h.seal != 0 ? SEAL : 0);
}

hlc_t txn_head_version(struct bytes head) { return kv_head_version(head, 0); }

bool txn_head_is_lock(struct bytes head) { return head.n != 0 && head.p[0] == KV_TYPE_LOCK; }

struct bytes txn_held_put(enum lock_mode mode, hlc_t since, uint8_t space[TXN_HELD_BYTES_MAX])
{
    ASSERT(lock_mode_is_valid(mode));
    space[0] = (uint8_t)mode;
    return bytes_of(space, (size_t)(put_varint(space + 1, since) - space));
}

bool txn_item_held(const struct txn_item *item, struct txn_held *out)
{
    if (item->kind == ITEM_LOCKED_RANGE) {
        *out = (struct txn_held){.mode = LOCK_EXCLUSIVE, .since = item->number};
        return true;
    }
    if (item->kind != ITEM_VERSION && item->kind != ITEM_EXISTS && item->kind != ITEM_LOCKED_KEY) return false;
    struct reader in = reader_of(item->value);
    uint8_t mode = reader_u8(&in);
    hlc_t since = reader_varint(&in);
    if (!reader_done(&in) || !lock_mode_is_valid(mode)) return false;
    *out = (struct txn_held){(enum lock_mode)mode, since, item->kind == ITEM_LOCKED_KEY ? item->number : 0};
    return true;
}

void txn_probes_add(struct txn_probes *probes, struct txn_probe probe)
{
    uint32_t at = 0;
    while (at < probes->count && probes->at[at].owner > probe.owner) at++;
    if (at == TXN_PROBES_MAX) return;
    if (at < probes->count && probes->at[at].owner == probe.owner) {
        probes->at[at].wait = MAX(probes->at[at].wait, probe.wait);
        return;
    }
    probes->count = MIN(probes->count + 1, TXN_PROBES_MAX);
    memmove(&probes->at[at + 1], &probes->at[at], (probes->count - 1 - at) * sizeof probe);
    probes->at[at] = probe;
}

void txn_probes_put(const struct txn_probes *probes, struct buf *out)
{
    buf_put_varint(out, probes->count);
    for (uint32_t i = 0; i < probes->count; i++) {
        buf_put_varint(out, probes->at[i].owner);
        buf_put_varint(out, probes->at[i].wait);
    }
}

bool txn_probes_get(struct reader *in, struct txn_probes *out)
{
    uint64_t count = reader_varint(in);
    in->failed = in->failed || count > TXN_PROBES_MAX;
    out->count = in->failed ? 0 : (uint32_t)count;
    for (uint32_t i = 0; i < out->count; i++) {
        out->at[i].owner = reader_varint(in);
        out->at[i].wait = reader_varint(in);
    }
    return !in->failed;
}

void txn_waiter_put(const struct txn_waiter *w, struct buf *out)
{
    buf_put_varint(out, w->node_id);
    buf_put_varint(out, w->wait);
    txn_probes_put(&w->probes, out);
}

bool txn_waiter_get(struct reader *in, struct txn_waiter *out)
{
    out->node_id = reader_varint(in);
    out->wait = reader_varint(in);
    return txn_probes_get(in, &out->probes);
}

void txn_lock_info_put(const struct txn_lock_info *info, struct buf *out)
{
    buf_put_lp(out, info->key);
    buf_put_lp(out, info->range_hi);
    buf_put_u8(out, info->is_range);
    buf_put_u8(out, info->granted);
    buf_put_u8(out, (uint8_t)info->mode);
    buf_put_varint(out, info->owner);
    buf_put_varint(out, info->node_id);
    buf_put_varint(out, info->age_ms);
    buf_put_varint(out, info->blocked_by);
}

bool txn_lock_info_get(struct reader *in, struct txn_lock_info *out)
{
    if (reader_left(in) == 0) return false;
    out->key = reader_lp(in);
    out->range_hi = reader_lp(in);
    out->is_range = reader_u8(in) != 0;
    out->granted = reader_u8(in) != 0;
    uint8_t mode = reader_u8(in);
    out->mode = (enum lock_mode)mode;
    out->owner = reader_varint(in);
    out->node_id = reader_varint(in);
    out->age_ms = reader_varint(in);
    out->blocked_by = reader_varint(in);
    in->failed = in->failed || mode >= LOCK_MODES;
    return !in->failed;
}
