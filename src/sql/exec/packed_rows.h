/* packed_rows.h - rows of fixed-size values in as few bytes as their ranges need, to be read in any order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a struct value has 16 bytes, and most numbers of a column need one to four. Packed, many more rows of a
 *            join stay in the processor's caches.
 * Ownership: the struct starts zeroed, and the owner calls packed_rows_clear at the end.
 * Errors:    false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_PACKED_ROWS_H
#define CAIRN_SQL_EXEC_PACKED_ROWS_H

#include "scalar/expr/eval.h"

struct packed_rows {
    uint8_t *bytes; /* NULL if no rows are packed */
    size_t row_bytes;
    struct packed_field *columns;
};

/* `values` has the rows one after another. They stay unpacked, which is no error, if a value points at bytes, or if the
 * values of a column differ in scale or span all 64 bits. */
bool packed_rows_fill(struct packed_rows *packed, struct evaluator *evaluator, const struct value *values, size_t width,
                      size_t row_count);
/* One column of the given rows; NO_ROW gives NULL. */
void packed_rows_gather(const struct packed_rows *packed, size_t column, const uint32_t *rows, size_t count,
                        struct value *out);
void packed_rows_clear(struct packed_rows *packed);

#endif
