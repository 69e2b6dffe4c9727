/* kv_tree.c - what a replica of a multi table keeps of itself: see kv_merge.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Fields of the hash under the empty key:
 *   (empty)                                            actor u64, fence u64
 *   level u8, BE: the first level × 4 bits of hash48, u16   16 × sum u64. Absent: all are 0 */
#include "model/kv/multi/kv_merge.h"

enum { SUMS = 16, NODE = SUMS * 8, NAME = KV_TREE_NAME };
_Static_assert(KV_TREE_BITS == 4 * KV_TREE_LEVELS && KV_TREE_BITS <= 16, "a node's name has 16 bits");

/* The upper bits of the time, the lower ones of the slot: no other replica has these, nor this one in another life. A replica that was
 * restored has the rows of another one, with its time. */
static uint64_t actor_of(uint64_t time, const struct kv_own *own)
{
    return (time & ~(uint64_t)(SLOTS - 1)) | own->key.at.slot;
}

static enum status own_make(struct kv_run *run, struct kv_own *own)
{
    if (!run->writing) return ST_OK;
    own->actor = actor_of(run->view->ts, own);
    const struct kv_head h = {.type = KV_HASH, .incarnation = kv_incarnation(run), .count = 1};
    kv_store(run, &own->key, &h);
    kv_own_set_fence(run, own, own->actor); /* not one that it had in another life */
    return ST_OK;
}

enum status kv_own_open(struct kv_run *run, struct kv_own *out)
{
    struct bytes value;
    out->actor = out->fence = 0;
    enum status st = kv_open(run, &out->key, BYTES_LIT(""));
    if (st != ST_OK) return st;
    if (out->key.head.type == KV_NONE) return own_make(run, out);
    if (out->key.head.type != KV_HASH) return ST_CORRUPT;
    st = kv_element_get(run, &out->key, BYTES_LIT(""), &value);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
    if (value.n != 16) return ST_CORRUPT;
    out->actor = actor_of(get_u64(value.p), out);
    out->fence = get_u64(value.p + 8);
    return ST_OK;
}

void kv_own_set_fence(struct kv_run *run, struct kv_own *own, uint64_t fence)
{
    uint8_t value[16];
    own->fence = fence;
    put_u64(value, own->actor);
    put_u64(value + 8, own->fence);
    kv_element_put(run, &own->key, &own->key.head, BYTES_LIT(""), bytes_of(value, sizeof value));
}

uint64_t kv_merge_sum(struct bytes key, struct bytes value) { return value.n == 0 ? 0 : hash64(value, hash64(key, 1)); }

void kv_tree_name(unsigned level, uint64_t hash48, uint8_t out[NAME])
{
    out[0] = (uint8_t)level;
    put_be16(out + 1, (uint16_t)(level != 0 ? hash48 >> (48 - 4 * level) : 0));
}

enum status kv_tree_change(struct kv_run *run, struct kv_own *own, struct bytes key, uint64_t before, uint64_t after)
{
    uint64_t hash48 = key_hash48(key);
    for (unsigned level = 0; level < KV_TREE_LEVELS && before != after; level++) {
        uint8_t name[NAME], node[NODE] = {0};
        struct bytes was;
        kv_tree_name(level, hash48, name);
        enum status st = kv_element_get(run, &own->key, bytes_of(name, NAME), &was);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        if (st == ST_OK && was.n != NODE) return ST_CORRUPT;
        if (st == ST_OK) memcpy(node, was.p, NODE);
        uint8_t *sum = node + 8 * (hash48 >> (44 - 4 * level) & (SUMS - 1));
        put_u64(sum, get_u64(sum) ^ before ^ after);
        kv_element_put(run, &own->key, &own->key.head, bytes_of(name, NAME), bytes_of(node, NODE));
        if (st == ST_OK) continue;
        struct kv_head h = own->key.head;
        h.count++;
        kv_store(run, &own->key, &h);
    }
    return ST_OK;
}

enum status kv_op_merge_sums(struct kv_run *run)
{
    struct kv_own own;
    struct bytes node = {0};
    uint8_t name[NAME];
    bool empty = reader_lp(&run->body).n == 0;
    uint8_t level = reader_u8(&run->body);
    uint16_t number = reader_u16(&run->body);
    if (!reader_done(&run->body) || !empty || level >= KV_TREE_LEVELS || number >> 4 * level != 0)
        return kv_malformed(run);
    enum status st = kv_own_open(run, &own);
    if (st != ST_OK) return st;
    name[0] = level;
    put_be16(name + 1, number);
    if (own.key.head.type != KV_NONE) st = kv_element_get(run, &own.key, bytes_of(name, NAME), &node);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    result_bulk(run->out, node);
    return ST_OK;
}
