/* txn_reclaim.c - see txn_reclaim.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_reclaim.h"

/* id u64 | leader_store u64 | partition_id u64 | rows u32 | lo point | hi point | heard_ns u64 | is_busy u8 */
void roll_call_put(const struct roll_call *call, struct buf *out)
{
    buf_put_u64(out, call->id);
    buf_put_u64(out, call->leader_store);
    buf_put_u64(out, call->partition_id);
    buf_put_u32(out, call->rows);
    point_put(&call->lo, out);
    point_put(&call->hi, out);
    buf_put_u64(out, call->heard_ns);
    buf_put_u8(out, call->is_busy);
}

bool roll_call_get(struct bytes body, struct roll_call *out)
{
    struct reader in = reader_of(body);
    out->id = reader_u64(&in);
    out->leader_store = reader_u64(&in);
    out->partition_id = reader_u64(&in);
    out->rows = reader_u32(&in);
    out->lo = point_get(&in);
    out->hi = point_get(&in);
    out->heard_ns = reader_u64(&in);
    out->is_busy = reader_u8(&in) != 0;
    return !in.failed && out->id != 0;
}

/* roll_call_id u64 | serial u64 | node_id varint | is_last u8 | ranges lp | keys lp */
void reclaim_slice_put(const struct reclaim_slice *slice, struct buf *out)
{
    buf_put_u64(out, slice->roll_call_id);
    buf_put_u64(out, slice->serial);
    buf_put_varint(out, slice->node_id);
    buf_put_u8(out, slice->is_last);
    buf_put_lp(out, slice->ranges);
    buf_put_lp(out, slice->keys);
}

bool reclaim_slice_get(struct reader in, struct reclaim_slice *out)
{
    out->roll_call_id = reader_u64(&in);
    out->serial = reader_u64(&in);
    out->node_id = reader_varint(&in);
    out->is_last = reader_u8(&in) != 0;
    out->ranges = reader_lp(&in);
    out->keys = reader_lp(&in);
    return reader_done(&in);
}
