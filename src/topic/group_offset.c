/* group_offset.c - see group_offset.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   key     'o' | group | 0 | topic | 0 | partition (be32)
 *   value   format u8 | the topic's id u64 | offset u64 | metadata */
#include "topic/group_offset.h"

#include <stdio.h>

#include "topic/topic_internal.h"

enum status group_authorize(struct data_session *s, struct bytes id, unsigned privileges, struct error *err)
{
    char name[GROUP_ID_BYTES_MAX + 1];
    if (id.n == 0 || id.n > GROUP_ID_BYTES_MAX || memchr(id.p, 0, id.n) != NULL)
        return error_set(err, ST_INVALID, "the name of a consumer group has 1 to %d bytes", GROUP_ID_BYTES_MAX);
    snprintf(name, sizeof name, "%.*s", (int)id.n, (const char *)id.p);
    return data_authorize(s, (struct access_object){ON_CONSUMER_GROUP, name}, privileges, err);
}

void group_offset_bound(struct bytes group_id, uint8_t last, struct buf *out)
{
    buf_put_u8(out, TOPIC_ROW_OFFSET);
    buf_put_bytes(out, group_id);
    buf_put_u8(out, last);
}

struct bytes group_offset_key(struct buf *key, struct bytes group_id, struct bytes topic, int32_t partition)
{
    buf_clear(key);
    group_offset_bound(group_id, 0, key);
    buf_put_bytes(key, topic);
    buf_put_u8(key, 0);
    buf_put_be32(key, (uint32_t)partition);
    return buf_view(key);
}

struct bytes group_offset_encode(struct buf *value, uint64_t topic_id, struct group_offset offset)
{
    buf_clear(value);
    buf_put_u8(value, TOPIC_FORMAT);
    buf_put_u64(value, topic_id);
    buf_put_u64(value, (uint64_t)offset.offset);
    buf_put_bytes(value, offset.metadata);
    return buf_view(value);
}

enum status group_offset_decode(struct bytes value, uint64_t topic_id, struct group_offset *out, struct error *err)
{
    struct reader in = reader_of(value);
    uint8_t format = reader_u8(&in);
    uint64_t stored_id = reader_u64(&in), offset = reader_u64(&in);
    if (in.failed || format != TOPIC_FORMAT) return error_set(err, ST_CORRUPT, "a committed offset can't be read");
    *out = (struct group_offset){-1};
    if (stored_id == topic_id) *out = (struct group_offset){(int64_t)offset, reader_bytes(&in, reader_left(&in))};
    return ST_OK;
}

static const char *read_name(struct reader *in)
{
    const char *name = (const char *)in->p;
    while (reader_u8(in) != 0) continue;
    return name;
}

static enum status decode_row(const struct data_row *row, struct listed_offset *out, struct error *err)
{
    struct reader key = reader_of(bytes_of(row->key.p + 1, row->key.n - 1)), value = reader_of(row->value);
    uint8_t format = reader_u8(&value);
    out->group = read_name(&key);
    out->topic = read_name(&key);
    out->partition = reader_be32(&key);
    out->topic_id = reader_u64(&value);
    out->offset = (int64_t)reader_u64(&value);
    return key.failed || value.failed || format != TOPIC_FORMAT
               ? error_set(err, ST_CORRUPT, "a committed offset can't be read")
               : ST_OK;
}

enum status group_offset_each(struct data_session *s, bool (*each)(void *ctx, const struct listed_offset *listed),
                              void *ctx, struct error *err)
{
    static const uint8_t bounds[] = {TOPIC_ROW_OFFSET, TOPIC_ROW_OFFSET + 1};
    uint32_t table;
    enum status st = data_authorize(s, (struct access_object){ON_CLUSTER}, 0, err);
    if (st == ST_OK) st = topic_table(s, false, &table, err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct data_cursor *cursor = data_scan(s, table, (struct data_range){{bounds, 1}, {bounds + 1, 1}}, 0, 0);
    const struct data_row *rows = NULL;
    bool goes_on = true;
    for (size_t count = 1; goes_on && st == ST_OK && count != 0;) {
        st = data_next(cursor, &rows, &count, err);
        for (size_t i = 0; goes_on && st == ST_OK && i < count; i++) {
            struct listed_offset listed;
            st = decode_row(&rows[i], &listed, err);
            if (st == ST_OK && group_authorize(s, bytes_str(listed.group), MAY_READ, err) == ST_OK &&
                topic_authorize(s, bytes_str(listed.topic), MAY_READ, err) == ST_OK)
                goes_on = each(ctx, &listed);
        }
    }
    data_cursor_close(cursor);
    return st;
}

/* The first read is outside the transaction, which would otherwise conflict with the heartbeats of the members. */
enum status group_ensure_exists(struct data_session *s, uint32_t table, struct bytes id, struct error *err)
{
    /* As in wire/kafka/group.c: the format, the state Empty, no generation (4) or deadline (8), and three empty strings. */
    static const uint8_t empty_group[17] = {TOPIC_FORMAT, 1};
    uint8_t key_bytes[1 + GROUP_ID_BYTES_MAX] = {TOPIC_ROW_GROUP};
    struct bytes key = bytes_of(key_bytes, 1 + id.n);
    struct data_value row;
    ASSERT(txn_active(s) && id.n <= GROUP_ID_BYTES_MAX);
    memcpy(key_bytes + 1, id.p, id.n);
    struct data_session *outside = data_session_fork(s);
    enum status st = data_get(outside, table, &key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_KEYS_ONLY, &row, err);
    data_session_close(outside);
    if (st == ST_OK && !row.found)
        st = data_get(s, table, &key, 1, DATA_EXCLUSIVE, DATA_LATEST | DATA_KEYS_ONLY, &row, err);
    return st == ST_OK && !row.found ? data_put(s, table, key, bytes_of(empty_group, sizeof empty_group), err) : st;
}
