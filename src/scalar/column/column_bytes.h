/* column_bytes.h - a packed column as bytes, for a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the bytes are close to the column's memory, so decoding is little more than a copy.
 * Errors:    whatever the bytes, a decoded column reads only its own memory. That its values are right takes a checksum.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_COLUMN_COLUMN_BYTES_H
#define CAIRN_SCALAR_COLUMN_COLUMN_BYTES_H

#include "scalar/column/packed_column.h"

void packed_column_encode(const struct packed_column *column, size_t rows, struct buf *out); /* of packed_column_init */
bool packed_column_decode(struct bytes encoded, size_t rows, struct packed_column *out);     /* false leaves it empty */

#endif
