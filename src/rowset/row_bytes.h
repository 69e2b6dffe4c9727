/* row_bytes.h - rows of any types as bytes, for temporary files and for exchanges.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_ROWSET_ROW_BYTES_H
#define CAIRN_ROWSET_ROW_BYTES_H

#include "scalar/expr/eval.h"

/* Points `columns` at `count` new columns of `rows` values, and returns the first: column c begins at c * rows. */
struct value *batch_allocate(struct arena *arena, const struct value **columns, size_t count, size_t rows);

void row_bytes_put(const struct value *row, size_t width, struct buf *out);
/* Rows of a batch from `first` on, until `out` has `bytes_wanted` bytes or the batch ends. Returns the next row. */
size_t row_bytes_put_batch(const struct batch *batch, size_t width, size_t first, size_t bytes_wanted, struct buf *out);
/* The values point into the input. False if it is cut short or malformed. */
bool row_bytes_get(struct reader *in, struct value *row, size_t width);
/* Up to `wanted` rows, into new columns of the arena. */
bool row_bytes_get_batch(struct reader *in, size_t width, size_t wanted, struct arena *arena, struct batch *out);

#endif
