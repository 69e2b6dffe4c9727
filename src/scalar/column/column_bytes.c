/* column_bytes.c - encodes packed columns, and checks them when they are decoded.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   by reference u8 | numbers | sizes | scales | text lp | count of the dictionary's values, a varint | those values
 *   numbers: low u64 | high u64 | width u8 | an offset of that width for each row, little-endian
 *   a value: its .i, or where its bytes begin in the text, u64 | size u32 | scale u16 | NULL u8 */
#include "scalar/column/column_bytes.h"

#include "base/mem.h"
#include "base/status.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the offsets are stored as they lie in memory");

static bool has_bytes(const struct packed_column *column, struct value value)
{
    return !value.null && (value.n != 0 || column->by_reference);
}

static void put_numbers(const struct packed_numbers *numbers, size_t rows, struct buf *out)
{
    buf_put_u64(out, (uint64_t)numbers->low);
    buf_put_u64(out, (uint64_t)numbers->high);
    buf_put_u8(out, numbers->width);
    if (numbers->width != 0) buf_put(out, numbers->offsets, rows * numbers->width);
}

void packed_column_encode(const struct packed_column *column, size_t rows, struct buf *out)
{
    buf_put_u8(out, column->by_reference);
    put_numbers(&column->numbers, rows, out);
    put_numbers(&column->sizes, rows, out);
    put_numbers(&column->scales, rows, out);
    buf_put_lp(out, bytes_of(column->text, column->text_bytes));
    buf_put_varint(out, column->dictionary_count);
    for (size_t i = 0; i < column->dictionary_count; i++) {
        struct value value = column->dictionary[i];
        buf_put_u64(out, has_bytes(column, value) ? (uint64_t)(value.p - column->text) : (uint64_t)value.i);
        buf_put_u32(out, value.n);
        buf_put_u16(out, (uint16_t)value.scale);
        buf_put_u8(out, value.null);
    }
}

ALWAYS_INLINE uint64_t highest_offset(const struct packed_numbers *numbers, unsigned width, size_t rows)
{
    uint64_t highest = 0;
    for (size_t row = 0; row < rows; row++) highest = MAX(highest, packed_offset_at(numbers, width, row));
    return highest;
}

static bool get_numbers(struct reader *in, size_t rows, struct packed_numbers *out, size_t *bytes)
{
    out->low = (int64_t)reader_u64(in);
    out->high = (int64_t)reader_u64(in);
    uint8_t width = reader_u8(in);
    uint64_t range = (uint64_t)out->high - (uint64_t)out->low;
    if (out->low > out->high || width != packed_width_for(range)) return false;
    struct bytes offsets = reader_bytes(in, rows * width);
    if (in->failed || width == 0) return !in->failed;
    out->width = width;
    out->offsets = mem_copy(offsets.p, offsets.n);
    *bytes += offsets.n;
    return (width == 1   ? highest_offset(out, 1, rows)
            : width == 2 ? highest_offset(out, 2, rows)
            : width == 4 ? highest_offset(out, 4, rows)
                         : highest_offset(out, 8, rows)) <= range;
}

static bool is_in_text(const struct packed_column *column, uint64_t start, uint64_t size)
{
    return start <= column->text_bytes && size <= column->text_bytes - start;
}

static bool get_dictionary(struct reader *in, size_t count, struct packed_column *column)
{
    if (count > PACKED_DICTIONARY_MAX || column->numbers.low != 0 || (uint64_t)column->numbers.high >= count)
        return false;
    column->dictionary = mem_alloc(count * sizeof *column->dictionary);
    column->dictionary_count = count;
    column->bytes += count * sizeof *column->dictionary;
    for (size_t i = 0; i < count; i++) {
        struct value value = {.i = (int64_t)reader_u64(in)};
        value.n = reader_u32(in);
        value.scale = (int16_t)reader_u16(in);
        if (reader_u8(in) != 0) value = value_null();
        if (has_bytes(column, value) && !is_in_text(column, (uint64_t)value.i, value.n)) return false;
        if (has_bytes(column, value)) value.p = column->text + value.i;
        column->dictionary[i] = value;
    }
    return true;
}

static bool rows_are_in_text(const struct packed_column *column, size_t rows)
{
    const struct packed_numbers starts = column->numbers, sizes = column->sizes, scales = column->scales;
    if (sizes.low < 0 || sizes.high > UINT32_MAX) return false;
    if (!column->by_reference && sizes.high == 0) return true;
    for (size_t row = 0; row < rows; row++) {
        uint64_t size = (uint64_t)sizes.low + packed_offset_at(&sizes, sizes.width, row);
        uint64_t start = (uint64_t)starts.low + packed_offset_at(&starts, starts.width, row);
        bool is_null = ((uint64_t)scales.low + packed_offset_at(&scales, scales.width, row)) % 2 != 0;
        if (!is_null && (size != 0 || column->by_reference) && !is_in_text(column, start, size)) return false;
    }
    return true;
}

bool packed_column_decode(struct bytes encoded, size_t rows, struct packed_column *out)
{
    struct reader in = reader_of(encoded);
    *out = (struct packed_column){.by_reference = reader_u8(&in) != 0};
    bool ok = rows != 0 && rows <= PACKED_ROWS_MAX && get_numbers(&in, rows, &out->numbers, &out->bytes) &&
              get_numbers(&in, rows, &out->sizes, &out->bytes) && get_numbers(&in, rows, &out->scales, &out->bytes);
    struct bytes text = reader_lp(&in);
    size_t count = reader_varint(&in);
    if (ok && !in.failed && text.n != 0) {
        out->text = mem_copy(text.p, text.n);
        out->text_bytes = text.n;
        out->bytes += text.n;
        ok = count != 0 ? get_dictionary(&in, count, out) : rows_are_in_text(out, rows);
        if (ok && reader_done(&in)) return true;
    }
    packed_column_deinit(out);
    return false;
}
