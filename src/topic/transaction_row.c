/* transaction_row.c - see transaction_row.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   row    format u8 | state u8 | producer u64, epoch u16 | the previous ones | timeout_ms u32 | since_ms u64 |
 *          end_connection u64 | offsets_connection u64 | parts
 *   part   lp name | the topic's id u64 | partition u32 */
#include "topic/transaction_row.h"

#include "topic/group_offset.h"
#include "topic/topic_internal.h"

static void put_producer(struct producer_epoch producer, struct buf *out)
{
    buf_put_u64(out, (uint64_t)producer.id);
    buf_put_u16(out, (uint16_t)producer.epoch);
}

static struct producer_epoch take_producer(struct reader *in)
{
    int64_t id = (int64_t)reader_u64(in);
    return (struct producer_epoch){id, (int16_t)reader_u16(in)};
}

void transaction_row_encode(const struct transaction_row *row, struct buf *out)
{
    ASSERT(row->state == TRANSACTION_OPEN || row->parts.n == 0);
    buf_put_u8(out, TOPIC_FORMAT);
    buf_put_u8(out, (uint8_t)row->state);
    put_producer(row->producer, out);
    put_producer(row->previous, out);
    buf_put_u32(out, row->timeout_ms);
    buf_put_u64(out, row->since_ms);
    buf_put_u64(out, row->end_connection);
    buf_put_u64(out, row->offsets_connection);
    buf_put_bytes(out, row->parts);
}

bool transaction_row_decode(struct bytes value, struct transaction_row *out)
{
    struct reader in = reader_of(value);
    struct transaction_part part;
    uint8_t format = reader_u8(&in), state = reader_u8(&in);
    if (format != TOPIC_FORMAT || state > TRANSACTION_ABORTED) return false;
    out->state = state;
    out->producer = take_producer(&in);
    out->previous = take_producer(&in);
    out->timeout_ms = reader_u32(&in);
    out->since_ms = reader_u64(&in);
    out->end_connection = reader_u64(&in);
    out->offsets_connection = reader_u64(&in);
    out->parts = bytes_of(in.p, reader_left(&in));
    while (state == TRANSACTION_OPEN && transaction_part_next(&in, &part)) continue;
    return reader_done(&in);
}

void transaction_part_put(const struct transaction_part *part, struct buf *out)
{
    buf_put_lp(out, part->name);
    buf_put_u64(out, part->topic_id);
    buf_put_u32(out, (uint32_t)part->partition);
}

bool transaction_part_next(struct reader *parts, struct transaction_part *out)
{
    if (reader_left(parts) == 0) return false;
    out->name = reader_lp(parts);
    out->topic_id = reader_u64(parts);
    out->partition = (int32_t)reader_u32(parts);
    if (out->name.n == 0 || out->name.n > GROUP_ID_BYTES_MAX) parts->failed = true;
    return !parts->failed;
}

int transaction_part_compare(const void *left, const void *right)
{
    const struct transaction_part *a = left, *b = right;
    int order = (b->partition == PART_IS_GROUP) - (a->partition == PART_IS_GROUP);
    if (order == 0) order = bytes_compare(a->name, b->name);
    if (order == 0) order = (a->topic_id > b->topic_id) - (a->topic_id < b->topic_id);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}
