/* txn_parts.h - a prepared piece with a large value, stored as many rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the engine holds a row several times to write, flush or compact it, and loads it for every scan that ends beside it.
 *             So the piece of a PREPARE with TXN_FLAG_PARTS is cut into *parts*, as a long string is. One RESOLVE writes all of
 *             such a piece, so a sender gives it few keys.
 * Rows:       numbers in keys are big-endian.
 *               the piece's row (txn_directory.h)                          0 u8, which begins no item | how many parts (varint)
 *               attempt u64 | the piece's number u32 | 1 u8 | number u32   a part
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_PARTS_H
#define CAIRN_MODEL_TXN_PARTS_H

#include "model/txn/txn_directory.h"

/* Writes the parts of a piece, and appends the value of its own row to `out`. `flags` are the PREPARE's. */
void txn_parts_put(struct op_view *view, uint64_t attempt, uint32_t piece, uint64_t flags, struct bytes items,
                   struct buf *out);
/* 0 if that value is the piece itself. */
uint32_t txn_parts_count(struct bytes stored);
/* Appends the piece's items. */
enum status txn_parts_get(struct op_view *view, uint64_t attempt, uint32_t piece, uint32_t count, struct buf *out);
void txn_parts_delete(struct op_view *view, uint64_t attempt, uint32_t piece, uint32_t count);

/* Only its piece's row leads to a part, and a part is never overwritten. So it may reach the engine before the rest of its entry. */
bool txn_is_part_row(struct bytes row);

#endif
