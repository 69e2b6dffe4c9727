/* packing.c - gives the values of a page as a packed column, in the form that the page already has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A dictionary stays one, and numbers stay an array. So a scan tests them as it tests a table's segments, and makes SQL values
 * only of the rows that pass. Whatever needs converting value by value goes through values.c. */
#include "format/parquet/parquet_internal.h"
#include "scalar/value/datetime.h"

enum { CODES_MAX = UINT16_MAX, CODE_BITS_MAX = 16 };

static void *room_for(struct buf *buffer, size_t bytes)
{
    buf_clear(buffer);
    return buf_extend(buffer, bytes);
}

/* ---- codes ---- */

/* Eight codes lie in `bits` bytes. It reads up to 8 bytes beyond them. */
ALWAYS_INLINE void unpack_groups(const uint8_t *in, unsigned bits, size_t group_count, uint16_t *restrict out)
{
    for (size_t group = 0; group < group_count; group++, in += bits, out += 8)
        for (unsigned half = 0; half < 2; half++) {
            uint64_t word = get_u64(in + half * bits / 2) >> half * bits % 2 * 4, lanes = 0;
            for (unsigned i = 0; i < 4; i++) lanes |= (word >> i * bits & ((1u << bits) - 1)) << i * 16;
            put_u64((uint8_t *)(out + 4 * half), lanes);
        }
}

VECTOR_LOOPS static void unpack_codes(const uint8_t *in, unsigned bits, size_t group_count, uint16_t *out)
{
#define WIDTH(n) \
    case n: unpack_groups(in, n, group_count, out); break
    switch (bits) {
        WIDTH(1);
        WIDTH(2);
        WIDTH(3);
        WIDTH(4);
        WIDTH(5);
        WIDTH(6);
        WIDTH(7);
        WIDTH(8);
        WIDTH(12);
    default: unpack_groups(in, bits, group_count, out);
    }
#undef WIDTH
}

/* As runs_read, for at most CODE_BITS_MAX bits. */
VECTOR_LOOPS static bool read_codes(struct run_decoder *runs, uint16_t *out, size_t count)
{
    for (size_t taken; count > 0; out += taken, count -= taken) {
        if (runs->left == 0 && !runs_next(runs)) return false;
        taken = MIN(count, runs->left);
        if (!runs->packed) {
            for (size_t i = 0, value = runs->value; i < taken; i++) out[i] = (uint16_t)value;
            runs->left -= taken;
            continue;
        }
        const uint8_t *in = runs->group.p + runs->bit_at / 8;
        size_t readable = (size_t)(runs->in.end - in);
        size_t groups = runs->bits != 0 && runs->bit_at % 8 == 0 && readable > 8
                            ? MIN(taken / 8, (readable - 8) / runs->bits)
                            : 0;
        if (groups == 0) {
            uint32_t code;
            if (!runs_read(runs, &code, taken = 1)) return false;
            *out = (uint16_t)code;
            continue;
        }
        unpack_codes(in, runs->bits, groups, out);
        runs->left -= taken = 8 * groups;
        runs->bit_at += taken * runs->bits;
    }
    return true;
}

VECTOR_LOOPS static bool are_below(const uint16_t *codes, size_t count, size_t end)
{
    uint16_t max = 0;
    for (size_t i = 0; i < count; i++) max = MAX(max, codes[i]);
    return count == 0 || max < end;
}

/* `defined` is NULL if all rows are. The dictionary is followed by a NULL. */
static bool pack_codes(struct page_reader *pages, const uint16_t *defined, size_t rows, struct packed_column *out)
{
    struct value_decoder *decoder = &pages->values;
    uint16_t *codes = room_for(&pages->numbers, rows * sizeof *codes);
    size_t present = rows, size = decoder->dictionary_count;
    for (size_t i = 0; defined != NULL && i < rows; i++) present -= defined[i] == 0;
    if (!read_codes(&decoder->runs, codes, present) || !are_below(codes, present, size)) return false;
    *out = (struct packed_column){{0, (int64_t)size, sizeof *codes, codes},
                                  .dictionary = (struct value *)decoder->dictionary,
                                  .dictionary_count = size + (present != rows)};
    for (size_t i = rows; defined != NULL && i-- > 0 && present <= i;)
        codes[i] = defined[i] != 0 ? codes[--present] : (uint16_t)size;
    return true;
}

/* ---- numbers ---- */

/* Whether each stored number from `low` to `high` is its SQL value but for a constant, which it gives. */
static bool find_shift(const struct parquet_node *leaf, int64_t low, int64_t high, int64_t *out)
{
    struct sql_error ignored_error;
    struct sql_context context = {.error = &ignored_error};
    struct value ignored;
    *out = 0;
    switch (leaf->type) {
    case TYPE_INT4:
    case TYPE_FLOAT8: return true;
    case TYPE_INT8: return leaf->physical == PHYSICAL_INT64 || low >= 0;
    case TYPE_NUMERIC: return leaf->logical == LOGICAL_DECIMAL;
    case TYPE_DATE:
        if (leaf->physical != PHYSICAL_INT32) return false;
        *out = -UNIX_EPOCH_DAYS;
        return !leaf->origin->julian_dates && high < INT32_MAX && date_result(&context, low + *out, &ignored) &&
               date_result(&context, high + *out, &ignored);
    case TYPE_TIMESTAMP:
    case TYPE_TIMESTAMPTZ:
        *out = -SQL_EPOCH_UNIX_US;
        return leaf->unit == IN_MICROS && !leaf->origin->julian_dates && high < INT64_MAX &&
               timestamp_result(&context, (__int128)low + *out, &ignored) &&
               timestamp_result(&context, (__int128)high + *out, &ignored);
    default: return false;
    }
}

VECTOR_LOOPS static struct packed_numbers offsets_of_32(const uint8_t *in, size_t count, uint32_t *restrict out)
{
    int32_t low = INT32_MAX, high = INT32_MIN;
    for (size_t i = 0; i < count; i++) {
        low = MIN(low, (int32_t)get_u32(in + 4 * i));
        high = MAX(high, (int32_t)get_u32(in + 4 * i));
    }
    for (size_t i = 0; i < count; i++) out[i] = get_u32(in + 4 * i) - (uint32_t)low;
    return (struct packed_numbers){low, high, sizeof *out, out};
}

VECTOR_LOOPS static struct packed_numbers offsets_of_64(const uint8_t *in, size_t count, uint64_t *restrict out)
{
    int64_t low = INT64_MAX, high = INT64_MIN;
    for (size_t i = 0; i < count; i++) {
        low = MIN(low, (int64_t)get_u64(in + 8 * i));
        high = MAX(high, (int64_t)get_u64(in + 8 * i));
    }
    for (size_t i = 0; i < count; i++) out[i] = get_u64(in + 8 * i) - (uint64_t)low;
    return (struct packed_numbers){low, high, sizeof *out, out};
}

/* These two take nothing from the page if they return false. */
static bool pack_numbers(struct page_reader *pages, size_t rows, struct packed_column *out)
{
    const struct parquet_node *leaf = pages->values.leaf;
    struct reader *in = &pages->values.in;
    size_t width = leaf->physical == PHYSICAL_INT32 ? 4 : 8;
    if ((leaf->physical != PHYSICAL_INT32 && leaf->physical != PHYSICAL_INT64 && leaf->physical != PHYSICAL_DOUBLE) ||
        reader_left(in) < rows * width)
        return false;
    void *offsets = room_for(&pages->numbers, rows * width);
    struct packed_numbers numbers = width == 4 ? offsets_of_32(in->p, rows, offsets)
                                               : offsets_of_64(in->p, rows, offsets);
    int64_t shift, scale = leaf->type == TYPE_NUMERIC ? 2 * (int64_t)leaf->scale : 0;
    if (!find_shift(leaf, numbers.low, numbers.high, &shift)) return false;
    numbers.low += shift;
    numbers.high += shift;
    *out = (struct packed_column){numbers, .scales = {scale, scale}};
    in->p += rows * width;
    return true;
}

/* ---- text ---- */

static inline bool is_odd_byte(uint8_t byte) { return (int8_t)byte <= 0; } /* not ASCII, or zero */

VECTOR_LOOPS static size_t count_odd_bytes(const uint8_t *data, size_t size)
{
    size_t count = 0;
    for (size_t at = 0; at < size; at += 224) { /* so many that a byte can count them */
        uint8_t some = 0;
        for (size_t i = 0, n = MIN(size - at, (size_t)224); i < n; i++) some += is_odd_byte(data[at + i]);
        count += some;
    }
    return count;
}

static bool pack_text(struct page_reader *pages, size_t rows, struct packed_column *out)
{
    struct reader *in = &pages->values.in;
    const uint8_t *text = in->p;
    uint32_t *starts = room_for(&pages->numbers, 2 * rows * sizeof *starts), *sizes = starts + rows;
    size_t at = 0, end = reader_left(in);
    for (size_t i = 0; i < rows; i++) {
        if (end - at < 4 || get_u32(text + at) > end - at - 4) return false;
        starts[i] = (uint32_t)at + 4;
        sizes[i] = get_u32(text + at);
        at += 4 + (size_t)sizes[i];
    }
    /* If the lengths account for all bytes that are zero or not ASCII, then each text is valid. */
    bool is_valid = pages->values.leaf->type == TYPE_BYTEA ||
                    count_odd_bytes(text, at) == count_odd_bytes((const uint8_t *)sizes, rows * sizeof *sizes);
    struct sql_error ignored;
    for (size_t i = 0; !is_valid && i < rows; i++)
        if (!sql_check_utf8(bytes_of(text + starts[i], sizes[i]), &ignored)) return false;
    *out = (struct packed_column){{0, (int64_t)at, sizeof *starts, starts},
                                  {0, (int64_t)at, sizeof *sizes, sizes},
                                  .text = (uint8_t *)text,
                                  .by_reference = true};
    in->p += at;
    return true;
}

/* ---- pages ---- */

/* Takes the next `count` levels if they are all in runs of 1. */
static bool skip_defined(struct run_decoder *levels, size_t count)
{
    struct run_decoder ahead = *levels;
    for (size_t taken; count > 0; count -= taken, ahead.left -= taken) {
        if ((ahead.left == 0 && !runs_next(&ahead)) || ahead.packed || ahead.value != 1) return false;
        taken = MIN(count, ahead.left);
    }
    *levels = ahead;
    return true;
}

bool page_is_compact(const struct page_reader *pages)
{
    const struct value_decoder *decoder = &pages->values;
    return decoder->encoding == PAGE_RLE_DICTIONARY ||
           (decoder->encoding != PAGE_DELTA_BYTES && decoder->leaf->type != TYPE_JSONB);
}

bool page_pack(struct sql_context *context, struct page_reader *pages, size_t rows, struct packed_column *out)
{
    struct value_decoder *decoder = &pages->values;
    const struct parquet_node *leaf = decoder->leaf;
    uint16_t *defined = NULL;
    ASSERT(rows != 0 && rows <= pages->left && rows <= PACKED_ROWS_MAX && leaf->definition_level <= 1);
    pages->left -= rows;
    if (leaf->definition_level != 0 && !skip_defined(&pages->definitions, rows)) {
        defined = arena_alloc(context->arena, rows * sizeof *defined);
        if (!read_codes(&pages->definitions, defined, rows))
            return parquet_damaged(context, "a column has too few values");
    }
    if (decoder->encoding == PAGE_RLE_DICTIONARY && decoder->dictionary != NULL &&
        decoder->dictionary_count <= CODES_MAX && decoder->runs.bits <= CODE_BITS_MAX)
        return pack_codes(pages, defined, rows, out) ||
               parquet_damaged(context, "the values of a page can't be decoded");
    bool is_text = leaf->physical == PHYSICAL_BYTES && (leaf->type == TYPE_TEXT || leaf->type == TYPE_BYTEA);
    if (decoder->encoding == PAGE_PLAIN && defined == NULL && (is_text ? pack_text : pack_numbers)(pages, rows, out))
        return true;

    struct value *values = room_for(&pages->numbers, rows * sizeof *values);
    size_t present = rows;
    for (size_t i = 0; defined != NULL && i < rows; i++) present -= defined[i] == 0;
    for (size_t at = 0; at < present; at += PARQUET_BATCH_ROWS)
        if (!values_read(context, decoder, values + at, MIN(present - at, (size_t)PARQUET_BATCH_ROWS))) return false;
    for (size_t i = rows; defined != NULL && i-- > 0 && present <= i;)
        values[i] = defined[i] != 0 ? values[--present] : value_null();
    *out = packed_column_of(values);
    return true;
}
