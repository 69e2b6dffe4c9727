/* pending_offset.c - see pending_offset.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   key     'q' | lp group | producer (be64) | lp topic | partition (be32)
 *   value   format u8 | deadline_ms u64 | lp transactional.id | the value that the offset's row is to get */
#include "topic/pending_offset.h"

#include "data/clock.h"
#include "topic/topic_internal.h"
#include "topic/transaction.h"

static struct bytes begin_key(struct bytes group_id, uint64_t producer_id, struct buf *key)
{
    buf_put_u8(key, TOPIC_ROW_PENDING_OFFSET);
    buf_put_lp(key, group_id);
    buf_put_be64(key, producer_id);
    return buf_view(key);
}

enum status pending_offset_put(struct data_session *s, uint32_t table, const struct pending_offset *pending,
                               struct error *err)
{
    ASSERT(txn_active(s));
    struct buf key = {0}, value = {0};
    begin_key(pending->group_id, (uint64_t)pending->producer_id, &key);
    buf_put_lp(&key, pending->topic);
    buf_put_be32(&key, (uint32_t)pending->partition);
    buf_put_u8(&value, TOPIC_FORMAT);
    buf_put_u64(&value, pending->deadline_ms);
    buf_put_lp(&value, pending->transactional_id);
    buf_put_bytes(&value, pending->value);
    enum status st = data_put(s, table, buf_view(&key), buf_view(&value), err);
    buf_deinit(&key);
    buf_deinit(&value);
    return st;
}

static struct row_scan scan_producers(struct data_session *s, uint32_t table, struct bytes group_id, uint64_t from,
                                      uint64_t to)
{
    struct buf lo = {0}, hi = {0};
    struct data_range range = {begin_key(group_id, from, &lo), begin_key(group_id, to, &hi)};
    struct row_scan scan = row_scan_open(s, table, range);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return scan;
}

static bool next_pending(struct row_scan *scan, struct pending_offset *out, struct error *err)
{
    if (!row_scan_next(scan, err)) return false;
    struct reader key = reader_of(scan->row->key), value = reader_of(scan->row->value);
    uint8_t format = reader_u8(&value);
    reader_u8(&key);
    out->group_id = reader_lp(&key);
    out->producer_id = (int64_t)reader_be64(&key);
    out->topic = reader_lp(&key);
    out->partition = (int32_t)reader_be32(&key);
    out->deadline_ms = reader_u64(&value);
    out->transactional_id = reader_lp(&value);
    out->value = reader_bytes(&value, reader_left(&value));
    if (format != TOPIC_FORMAT || !reader_done(&key) || value.failed) scan->status = topic_corrupt(err);
    return scan->status == ST_OK;
}

enum status pending_offsets_end(struct data_session *s, uint32_t table, struct bytes group_id, int64_t producer_id,
                                bool commits, struct error *err)
{
    ASSERT(txn_active(s));
    struct row_scan scan = scan_producers(s, table, group_id, (uint64_t)producer_id, (uint64_t)producer_id + 1);
    struct pending_offset pending;
    struct buf key = {0};
    if (commits) scan.status = group_ensure_exists(s, table, group_id, err); /* it may have been deleted meanwhile */
    while (next_pending(&scan, &pending, err)) {
        group_offset_key(&key, group_id, pending.topic, pending.partition);
        if (commits) scan.status = data_put(s, table, buf_view(&key), pending.value, err);
        if (scan.status == ST_OK) scan.status = data_delete(s, table, scan.row->key, err);
    }
    buf_deinit(&key);
    return row_scan_close(&scan);
}

enum status pending_offset_each(struct data_session *s, struct bytes group_id,
                                bool (*each)(void *ctx, const struct pending_offset *pending), void *ctx,
                                struct error *err)
{
    struct pending_offset pending;
    uint32_t table;
    enum status st = topic_table(s, false, &table, err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct row_scan scan = scan_producers(s, table, group_id, 0, UINT64_MAX);
    for (int64_t last_id = -1; next_pending(&scan, &pending, err) && each(ctx, &pending); last_id = pending.producer_id)
        if (pending.producer_id != last_id && data_wall_ms(data_of(s)) >= pending.deadline_ms)
            scan.status = transaction_expire(data_of(s), pending.transactional_id, err);
    return row_scan_close(&scan);
}
