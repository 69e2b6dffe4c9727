/* pack.c - the old batches of a partition, packed into objects of the cold store: their format, and reading them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One row stands for all batches of a pack, and has the key of the last. The pack itself is an attachment, whose name is that key with
 * the kind LOG_PACK, because the last batch's own attachment has to outlive its row.
 *
 *   row      PACKED_FORMAT u8 | the numbers of struct log_pack from first_offset on, 8 bytes each
 *   content  for each batch: its end u64 | the version of its row u64 | that row in TOPIC_FORMAT, lp
 *   state    format u8 | end 8 | bytes 8 | is_cold u8 */
#include <inttypes.h>

#include "blob/attached/pack.h"
#include "data/projects.h"
#include "topic/topic_internal.h"

/* ---- formats ---- */

void log_encode_pack(const struct log_pack *pack, struct buf *out)
{
    const uint64_t numbers[] = {
        (uint64_t)pack->first_offset, pack->first_ms,    pack->last_ms, (uint64_t)pack->max_time_so_far_ms, pack->bytes,
        pack->first_version,          pack->last_version};
    buf_put_u8(out, PACKED_FORMAT);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_u64(out, numbers[i]);
}

bool log_decode_pack(const struct data_row *row, struct log_pack *out)
{
    struct reader in = reader_of(row->value);
    if (reader_u8(&in) != PACKED_FORMAT || row->key.n != LOG_KEY_BYTES) return false;
    uint64_t last_offset = get_be64(row->key.p + LOG_KEY_BYTES - 8);
    out->end = (int64_t)(last_offset + 1);
    out->first_offset = (int64_t)reader_u64(&in);
    out->first_ms = reader_u64(&in);
    out->last_ms = reader_u64(&in);
    out->max_time_so_far_ms = (int64_t)reader_u64(&in);
    out->bytes = reader_u64(&in);
    out->first_version = reader_u64(&in);
    out->last_version = reader_u64(&in);
    return reader_done(&in) && out->first_offset >= 0 && out->first_offset < out->end;
}

void log_pack_put(struct buf *content, const struct stored_batch *stored)
{
    const size_t row_bytes = 1 + 3 * sizeof(uint64_t) + stored->encoded.n;
    buf_put_u64(content, (uint64_t)stored->end);
    buf_put_u64(content, stored->version);
    buf_put_varint(content, row_bytes);
    buf_put_u8(content, TOPIC_FORMAT);
    buf_put_u64(content, stored->appended_ms);
    buf_put_u64(content, stored->kept_ms);
    buf_put_u64(content, (uint64_t)stored->max_time_so_far_ms);
    buf_put_bytes(content, stored->encoded);
}

bool log_pack_next(struct reader *content, struct stored_batch *out)
{
    struct log_key key = {0};
    if (reader_left(content) == 0) return false;
    put_be64(key.bytes + LOG_KEY_BYTES - 8, reader_u64(content) - 1);
    struct data_row row = {bytes_of(key.bytes, LOG_KEY_BYTES), .version = reader_u64(content)};
    row.value = reader_lp(content);
    if (content->failed || row.value.n == 0 || row.value.p[0] != TOPIC_FORMAT || !log_decode_batch(&row, out))
        content->failed = true;
    return !content->failed;
}

/* ---- a partition's state ---- */

enum status log_read_packed(const struct topic_log *logs, size_t count, struct packed_state *out, struct error *err)
{
    enum { AT_ONCE = 64 };
    struct log_key spaces[AT_ONCE];
    struct bytes keys[AT_ONCE] = {0};
    struct data_value values[AT_ONCE];
    enum status st = ST_OK;
    for (size_t first = 0; st == ST_OK && first < count; first += AT_ONCE) {
        size_t n = MIN(count - first, (size_t)AT_ONCE);
        for (size_t i = 0; i < n; i++) keys[i] = log_key_of(&spaces[i], &logs[first + i], LOG_PACKED, 0);
        st = data_get(logs->session, logs->topic->table, keys, n, DATA_NO_LOCK, DATA_LATEST, values, err);
        for (size_t i = 0; st == ST_OK && i < n; i++) {
            struct packed_state *state = &out[first + i];
            *state = (struct packed_state){0};
            if (!values[i].found) continue;
            struct reader in = reader_of(values[i].value);
            uint8_t format = reader_u8(&in);
            state->end = (int64_t)reader_u64(&in);
            state->bytes = reader_u64(&in);
            state->is_cold = reader_u8(&in) != 0;
            if (format != TOPIC_FORMAT || !reader_done(&in)) st = topic_corrupt(err);
        }
    }
    return st;
}

enum status log_put_packed(const struct topic_log *log, const struct packed_state *state, struct error *err)
{
    uint8_t value[1 + 8 + 8 + 1] = {TOPIC_FORMAT, [17] = state->is_cold};
    struct log_key space;
    struct bytes key = log_key_of(&space, log, LOG_PACKED, 0);
    put_u64(value + 1, (uint64_t)state->end);
    put_u64(value + 9, state->bytes);
    return state->bytes != 0 ? data_put(log->session, log->topic->table, key, bytes_of(value, sizeof value), err)
                             : data_delete(log->session, log->topic->table, key, err);
}

enum status topic_log_cold_bytes(const struct topic_log *log, uint64_t *out, struct error *err)
{
    struct packed_state state;
    enum status st = log_read_packed(log, 1, &state, err);
    if (st == ST_OK) *out = state.is_cold ? state.bytes : 0;
    return st;
}

enum status log_refuse_packs(const struct topic_log *log, struct error *err)
{
    struct packed_state state;
    enum status st = log_read_packed(log, 1, &state, err);
    if (st != ST_OK || state.bytes == 0) return st;
    return error_set(err, ST_INVALID,
                     "topic \"%s\" can't be compacted while it has records that were packed for the cold store",
                     log->topic->name);
}

enum status log_delete_pack(const struct topic_log *log, const struct log_pack *pack, struct error *err)
{
    struct log_key lo, hi;
    struct data_range aborted = {log_key_of(&lo, log, LOG_ABORTED, pack->first_offset),
                                 log_key_of(&hi, log, LOG_ABORTED, pack->end)};
    struct row_scan scan = row_scan_open(log->session, log->topic->table, aborted);
    while (row_scan_next(&scan, err)) scan.status = data_delete(log->session, log->topic->table, scan.row->key, err);
    enum status st = row_scan_close(&scan);
    if (st != ST_OK) return st;
    return data_delete(log->session, log->topic->table, log_key_of(&lo, log, LOG_BATCH, pack->end - 1), err);
}

/* ---- reading ---- */

enum status log_read_pack(const struct topic_log *log, const struct log_pack *pack, struct pack_read *read,
                          struct error *err)
{
    struct blob_client c;
    struct log_key lo, hi;
    struct cached_pack *cached;
    struct data_range names = {log_key_of(&lo, log, LOG_PACK, pack->end - 1),
                               log_key_of(&hi, log, LOG_PACK, INT64_MAX)};
    blob_client_open(&c, data_servers(data_of(log->session))->files, PRINCIPAL_NODE);
    data_see(c.session, data_token(log->session));
    enum status st = pack_borrow(&c, names, read->reads_ahead && read->end > pack->end, &cached);
    blob_client_close(&c);
    if (st != ST_OK)
        return error_set(err, st, "the records before offset %" PRId64 " of partition %u can't be read: %s", pack->end,
                         log->partition, c.err.text);
    struct reader in = reader_of(pack_content(cached));
    struct stored_batch stored = {0};
    read->goes_on = true;
    while (read->goes_on && log_pack_next(&in, &stored) && stored.end <= read->end)
        if (stored.batch.last_offset >= read->offset) read->goes_on = read->each(read->ctx, &stored);
    bool is_at_end = reader_left(&in) == 0;
    if (in.failed || (is_at_end && stored.end != pack->end)) st = topic_corrupt(err);
    pack_return(cached, is_at_end && read->goes_on);
    return st;
}
