/* txn_parts.c - see txn_parts.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_parts.h"

/* All replicas must write the same rows, so these never change. */
enum {
    PART_BYTES = 64 << 10,
    PARTS_FEW = 3, /* with TXN_FLAG_FEW_INTENTS */
    NO_ITEM = 0,
    PART_TAG = 1,
};

static struct bytes part_row(const struct op_view *view, uint64_t attempt, uint32_t piece, uint32_t part,
                             struct buf *space)
{
    buf_clear(space);
    txn_attempt_row(view, attempt, piece, space);
    buf_put_u8(space, PART_TAG);
    buf_put_be32(space, part);
    return buf_view(space);
}

void txn_parts_put(struct op_view *view, uint64_t attempt, uint32_t piece, uint64_t flags, struct bytes items,
                   struct buf *out)
{
    size_t part_bytes = flags & TXN_FLAG_FEW_INTENTS ? MIN(items.n / PARTS_FEW + 1, PART_BYTES) : PART_BYTES;
    struct buf row = {0};
    uint32_t count = 0;
    ASSERT(items.n != 0);
    for (size_t at = 0; at < items.n; at += part_bytes)
        view->put(view->ctx, part_row(view, attempt, piece, count++, &row),
                  bytes_of(items.p + at, MIN(part_bytes, items.n - at)));
    buf_put_u8(out, NO_ITEM);
    buf_put_varint(out, count);
    buf_deinit(&row);
}

uint32_t txn_parts_count(struct bytes stored)
{
    struct reader in = reader_of(stored);
    return stored.n != 0 && reader_u8(&in) == NO_ITEM ? (uint32_t)reader_varint(&in) : 0;
}

enum status txn_parts_get(struct op_view *view, uint64_t attempt, uint32_t piece, uint32_t count, struct buf *out)
{
    struct buf row = {0};
    enum status st = ST_OK;
    for (uint32_t i = 0; i < count && st == ST_OK; i++) {
        struct bytes part;
        st = view->get(view->ctx, part_row(view, attempt, piece, i, &row), &part);
        if (st == ST_OK && i == 0) buf_reserve(out, count * part.n);
        if (st == ST_OK) buf_put_bytes(out, part);
    }
    buf_deinit(&row);
    return st == ST_NOT_FOUND ? ST_CORRUPT : st;
}

void txn_parts_delete(struct op_view *view, uint64_t attempt, uint32_t piece, uint32_t count)
{
    struct buf row = {0};
    for (uint32_t i = 0; i < count; i++) view->del(view->ctx, part_row(view, attempt, piece, i, &row));
    buf_deinit(&row);
}

/* The directory's own rows have the attempt 0. The lists and maps of txn_exact.h have other lengths, as a head row has 7 bytes or more. */
bool txn_is_part_row(struct bytes row)
{
    struct row_parts parsed;
    if (!row_parse(row, &parsed) || parsed.space != SPACE_TRANSACTION) return false;
    struct reader in = reader_of(parsed.rest);
    uint64_t attempt = reader_be64(&in);
    reader_be32(&in);
    return attempt != 0 && reader_u8(&in) == PART_TAG && reader_left(&in) == sizeof(uint32_t);
}
