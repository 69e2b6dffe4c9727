/* packed_rows.c - rows of fixed-size values in as few bytes as their ranges need.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A value is stored as a little-endian code: 0 for NULL, and otherwise 1 more than its distance from the least value of
 * its column. A float counts as the integer with the same bits. Codes are read and written as eight bytes, so the last
 * is followed by padding. */
#include "sql/exec/packed_rows.h"

#include "base/mem.h"
#include "base/status.h"
#include "sql/exec/key_index.h"

enum { PADDING_BYTES = 8, ROWS_AT_ONCE = 1024 };

struct packed_field {
    int64_t low, high; /* low > high while it has had only NULLs */
    int16_t scale;
    size_t offset; /* in a row */
    uint64_t mask; /* of the bytes of its code */
};

/* Takes in every `stride`th value. False if the column can't be packed. */
static bool widen_range(struct packed_field *column, const struct value *values, size_t stride, size_t count)
{
    int64_t low = column->low, high = column->high;
    for (size_t r = 0; r < count; r++) {
        const struct value *value = &values[r * stride];
        if (value->null) continue;
        if (low > high) column->scale = value->scale;
        if (value->n != 0 || value->scale != column->scale) return false;
        low = MIN(low, value->i);
        high = MAX(high, value->i);
    }
    column->low = low;
    column->high = high;
    return low != INT64_MIN || high != INT64_MAX;
}

static void lay_out(struct packed_rows *packed, size_t width)
{
    for (struct packed_field *column = packed->columns; column < packed->columns + width; column++) {
        uint64_t code_max = column->low <= column->high ? (uint64_t)column->high - (uint64_t)column->low + 1 : 0;
        column->offset = packed->row_bytes;
        for (; column->mask < code_max; packed->row_bytes++) column->mask = column->mask << 8 | 0xff;
    }
}

static void put_rows(const struct packed_rows *packed, const struct value *values, size_t width, size_t count,
                     uint8_t *out)
{
    const struct packed_field *columns = packed->columns;
    for (size_t r = 0, row_bytes = packed->row_bytes; r < count; r++, out += row_bytes)
        for (size_t c = 0; c < width; c++, values++)
            put_u64(out + columns[c].offset, values->null ? 0 : (uint64_t)values->i - (uint64_t)columns[c].low + 1);
}

bool packed_rows_fill(struct packed_rows *packed, struct evaluator *evaluator, const struct value *values, size_t width,
                      size_t row_count)
{
    ASSERT(packed->columns == NULL);
    packed->columns = mem_alloc(width * sizeof *packed->columns);
    for (size_t c = 0; c < width; c++) packed->columns[c] = (struct packed_field){INT64_MAX, INT64_MIN};
    for (size_t first = 0; first < row_count; first += ROWS_AT_ONCE) {
        size_t count = MIN(ROWS_AT_ONCE, row_count - first);
        for (size_t c = 0; c < width; c++)
            if (!widen_range(&packed->columns[c], values + first * width + c, width, count)) return true;
        if (!evaluator_work(evaluator, count)) return false;
    }
    lay_out(packed, width);
    packed->bytes = mem_zalloc(row_count * packed->row_bytes + PADDING_BYTES);
    for (size_t first = 0; first < row_count; first += ROWS_AT_ONCE) {
        size_t count = MIN(ROWS_AT_ONCE, row_count - first);
        put_rows(packed, values + first * width, width, count, packed->bytes + first * packed->row_bytes);
        if (!evaluator_work(evaluator, count)) return false;
    }
    return true;
}

void packed_rows_gather(const struct packed_rows *packed, size_t column, const uint32_t *rows, size_t count,
                        struct value *out)
{
    struct packed_field layout = packed->columns[column];
    const uint8_t *bytes = packed->bytes + layout.offset;
    size_t row_bytes = packed->row_bytes;
    for (size_t i = 0; i < count; i++) {
        uint64_t code = rows[i] != NO_ROW ? get_u64(bytes + rows[i] * row_bytes) & layout.mask : 0;
        out[i] = code != 0 ? (struct value){.i = (int64_t)((uint64_t)layout.low + code - 1), .scale = layout.scale}
                           : value_null();
    }
}

void packed_rows_clear(struct packed_rows *packed)
{
    mem_free(packed->bytes);
    mem_free(packed->columns);
    *packed = (struct packed_rows){0};
}
