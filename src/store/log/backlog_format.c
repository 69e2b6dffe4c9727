/* backlog_format.c - see backlog_format.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A file has its blocks without gaps, a row for each of them, and a trailer. Checksums have the seed of the store and the file's
 * number (log_seed).
 *
 *   row      0 replica id u64, 8 partition id u64, 16 first index u64, 24 term u64, 32 term of the entry before u64,
 *            40 bytes u32, 44 entries u32, 48 kinds u32, 52 zero u32
 *   trailer  0 `CBL` and the version, 1;  4 rows u64;  12 CRC of the rows and of these 12 bytes */
#include "store/log/backlog_format.h"

#include "base/hash.h"

#define TRAILER_MAGIC 0x014c4243u
#define ROWS_MAX      (1u << 20)

void backlog_index_encode(const struct backlog_row *rows, size_t count, uint32_t seed, struct buf *out)
{
    size_t start = out->n;
    for (const struct backlog_row *row = rows; row < rows + count; row++) {
        buf_put_u64(out, row->replica_id);
        buf_put_u64(out, row->partition_id);
        buf_put_u64(out, row->block.first);
        buf_put_u64(out, row->block.term);
        buf_put_u64(out, row->block.term_before);
        buf_put_u32(out, row->block.bytes);
        buf_put_u32(out, row->block.count);
        buf_put_u32(out, row->block.kinds);
        buf_put_u32(out, 0);
    }
    buf_put_u32(out, TRAILER_MAGIC);
    buf_put_u64(out, count);
    buf_put_u32(out, crc32c(seed, out->p + start, out->n - start));
}

uint64_t backlog_index_bytes(const uint8_t trailer[BACKLOG_TRAILER])
{
    uint64_t count = get_u64(trailer + 4);
    return get_u32(trailer) == TRAILER_MAGIC && count <= ROWS_MAX ? count * BACKLOG_ROW + BACKLOG_TRAILER : 0;
}

static bool is_possible(const struct backlog_row *row)
{
    const struct backlog_block *b = &row->block;
    return row->replica_id != 0 && b->count != 0 && b->count <= BACKLOG_BLOCK_ENTRIES_MAX && b->first != 0 &&
           b->first <= UINT64_MAX - b->count && b->term != 0 && b->term_before <= b->term &&
           b->bytes >= b->count * LOG_RECORD && b->bytes <= log_record_size(LOG_RECORD_BYTES_MAX);
}

bool backlog_index_decode(struct bytes index, uint64_t offset, uint32_t seed, struct buf *out_rows)
{
    if (index.n < BACKLOG_TRAILER || backlog_index_bytes(index.p + index.n - BACKLOG_TRAILER) != index.n) return false;
    if (get_u32(index.p + index.n - 4) != crc32c(seed, index.p, index.n - 4)) return false;
    uint64_t end = 0;
    for (const uint8_t *p = index.p; p < index.p + index.n - BACKLOG_TRAILER; p += BACKLOG_ROW) {
        struct backlog_row row = {get_u64(p),
                                  get_u64(p + 8),
                                  {.first = get_u64(p + 16),
                                   .term = get_u64(p + 24),
                                   .term_before = get_u64(p + 32),
                                   .offset = end,
                                   .bytes = get_u32(p + 40),
                                   .count = get_u32(p + 44),
                                   .kinds = get_u32(p + 48)}};
        if (!is_possible(&row)) return false;
        end += row.block.bytes;
        buf_put(out_rows, &row, sizeof row);
    }
    return end == offset;
}
