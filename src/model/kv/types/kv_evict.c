/* kv_evict.c - the ops by which a leader chooses and removes keys of a cache table (replica/eviction.h).
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/types/kv_type.h"

static enum status put_candidate(struct kv_run *run, struct bytes key, struct buf *out)
{
    struct kv_key k;
    uint64_t bytes;
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK || k.head.type == KV_NONE || k.head.type == KV_TYPE_LOCK || k.head.seal != 0) return st;
    st = kv_key_bytes(run, &k, &bytes);
    buf_put_lp(out, key);
    buf_put_u64(out, k.head.version);
    buf_put_u64(out, k.head.has_expiry ? k.head.expiry_ms : 0);
    buf_put_u64(out, bytes);
    return st;
}

enum status kv_op_sample(struct kv_run *run)
{
    struct buf *scanned = kv_temp(run), *body = kv_temp(run), *sample = kv_temp(run);
    uint64_t cursor = reader_u64(&run->body), count = reader_u64(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    kv_build_scan(body, cursor, count, KV_NONE, BYTES_LIT("*"));
    enum status st = kv_through_rows(run, count);
    if (st == ST_OK)
        st = kv_run_nested(run, &(struct op){.opcode = KV_SCAN, .flags = OP_READ, .body = buf_view(body)}, scanned);
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(scanned));
    struct result item;
    if (!result_next(&r, &item) || item.tag != 'a' || !result_next(&r, &item) || !bytes_to_u64(item.bytes, &cursor))
        return kv_malformed(run);
    buf_put_u64(sample, cursor);
    for (result_next(&r, &item); st == ST_OK && result_next(&r, &item);) st = put_candidate(run, item.bytes, sample);
    if (st == ST_OK) result_bulk(run->out, buf_view(sample));
    return st;
}

enum status kv_op_evict(struct kv_run *run)
{
    uint64_t count = reader_varint(&run->body), evicted = 0;
    struct reader pairs = run->body;
    for (uint64_t i = 0; i < count && !run->body.failed; i++) {
        reader_lp(&run->body);
        run->body.failed = reader_lp(&run->body).n != 8;
    }
    if (!reader_done(&run->body)) return kv_malformed(run);
    struct buf *keys = kv_temp(run);
    for (uint64_t i = 0; i < count; i++) {
        struct kv_key k;
        enum status st = kv_open_front(run, &k, reader_lp(&pairs));
        if (st != ST_OK) return st;
        if (get_u64(reader_lp(&pairs).p) != k.head.version || k.head.type == KV_NONE) continue;
        kv_delete(run, &k);
        result_bulk(keys, k.key);
        evicted++;
    }
    result_array(run->out, evicted);
    buf_put_bytes(run->out, buf_view(keys));
    return ST_OK;
}
