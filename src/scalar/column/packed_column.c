/* packed_column.c - packs a column, and reads and filters it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The loops take the width as an argument and are inlined, so the compiler makes one loop for each width. */
#include "scalar/column/packed_column.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/status.h"

enum {
    DICTIONARY_PROBES_MAX = 64, /* so that values that were made to collide cost little */
};

/* `scales` has twice the scale, and 1 more for NULL. */
static int64_t scale_of(struct value value) { return 2 * (int64_t)value.scale + value.null; }

/* ---- drafts: a value with bytes has their place in `text` as its .i ---- */

bool column_is_by_reference(uint32_t type)
{
    enum representation representation = type_representation(type);
    return representation != REPR_INTEGER && representation != REPR_FLOAT && representation != REPR_NUMERIC &&
           representation != REPR_INTERVAL;
}

void column_draft_add(struct column_draft *draft, struct value value)
{
    if (value.null) {
        value = value_null();
    } else if (value.n != 0 || draft->by_reference) {
        size_t at = draft->text.n;
        if (value.n != 0) buf_put(&draft->text, value.p, value.n);
        value.i = (int64_t)at;
    }
    memcpy(buf_extend(&draft->values, sizeof value), &value, sizeof value);
}

void column_draft_deinit(struct column_draft *draft)
{
    buf_deinit(&draft->values);
    buf_deinit(&draft->text);
}

/* ---- numbers ---- */

ALWAYS_INLINE int64_t number_at(const struct packed_numbers *numbers, unsigned width, size_t row)
{
    return (int64_t)((uint64_t)numbers->low + packed_offset_at(numbers, width, row));
}

/* Returns the bytes that it takes. */
static size_t pack_numbers(const int64_t *all, size_t count, struct packed_numbers *out)
{
    int64_t low = count != 0 ? all[0] : 0, high = low;
    for (size_t i = 0; i < count; i++) {
        low = MIN(low, all[i]);
        high = MAX(high, all[i]);
    }
    uint8_t width = packed_width_for((uint64_t)high - (uint64_t)low);
    *out = (struct packed_numbers){low, high, width, width != 0 ? mem_alloc(count * width) : NULL};
    for (size_t i = 0; i < count && width != 0; i++) {
        uint64_t offset = (uint64_t)all[i] - (uint64_t)low;
        if (width == 1) ((uint8_t *)out->offsets)[i] = (uint8_t)offset;
        else if (width == 2) ((uint16_t *)out->offsets)[i] = (uint16_t)offset;
        else if (width == 4) ((uint32_t *)out->offsets)[i] = (uint32_t)offset;
        else ((uint64_t *)out->offsets)[i] = offset;
    }
    return count * width;
}

/* ---- packing ---- */

static bool are_same(const struct column_draft *draft, struct value a, struct value b)
{
    if (a.n != b.n || a.scale != b.scale || a.null != b.null) return false;
    if (a.n == 0) return draft->by_reference || a.i == b.i;
    return memcmp(draft->text.p + a.i, draft->text.p + b.i, a.n) == 0;
}

static uint64_t hash_of(const struct column_draft *draft, struct value value)
{
    if (value.n != 0) return hash64(bytes_of(draft->text.p + value.i, MIN(value.n, 256u)), value.n);
    return hash_u64(draft->by_reference ? 0 : (uint64_t)value.i);
}

/* Fills `codes` and `distinct`, and returns the number of distinct values; 0 if there are more than count_max. */
static size_t find_codes(const struct column_draft *draft, size_t count_max, int64_t *codes, struct value *distinct)
{
    const struct value *values = BUF_ITEMS(draft->values, struct value);
    size_t slot_count = 16, count = 0;
    while (slot_count < 4 * count_max) slot_count *= 2;
    uint16_t *slots = mem_zalloc(slot_count * sizeof *slots); /* 1 + a code */
    for (size_t row = 0; row < BUF_COUNT(draft->values, struct value); row++) {
        size_t at = hash_of(draft, values[row]) & (slot_count - 1), probes = 0;
        while (slots[at] != 0 && !are_same(draft, distinct[slots[at] - 1], values[row]) &&
               ++probes < DICTIONARY_PROBES_MAX)
            at = (at + 1) & (slot_count - 1);
        if (probes == DICTIONARY_PROBES_MAX || (slots[at] == 0 && count == count_max)) {
            count = 0;
            break;
        }
        if (slots[at] == 0) {
            distinct[count] = values[row];
            slots[at] = (uint16_t)++count;
        }
        codes[row] = slots[at] - 1;
    }
    mem_free(slots);
    return count;
}

static int compare_codes(const void *a, const void *b, void *distinct)
{
    struct value x = ((const struct value *)distinct)[*(const uint16_t *)a];
    struct value y = ((const struct value *)distinct)[*(const uint16_t *)b];
    return x.null != y.null ? x.null - y.null : (x.i > y.i) - (x.i < y.i);
}

/* Orders the dictionary by .i. That is the order of integers, and of numerics with one scale. No result depends on it. */
static void sort_dictionary(struct value *distinct, size_t count, int64_t *codes, size_t rows)
{
    uint16_t order[PACKED_DICTIONARY_MAX], ranks[PACKED_DICTIONARY_MAX];
    struct value *unsorted = memcpy(mem_alloc(count * sizeof *distinct), distinct, count * sizeof *distinct);
    for (size_t i = 0; i < count; i++) order[i] = (uint16_t)i;
    qsort_r(order, count, sizeof *order, compare_codes, unsorted);
    for (size_t i = 0; i < count; i++) {
        distinct[i] = unsorted[order[i]];
        ranks[order[i]] = (uint16_t)i;
    }
    for (size_t row = 0; row < rows; row++) codes[row] = ranks[codes[row]];
    mem_free(unsorted);
}

static bool pack_dictionary(struct packed_column *column, const struct column_draft *draft, int64_t *codes, size_t rows)
{
    size_t count_max = MIN(rows / 2, (size_t)PACKED_DICTIONARY_MAX), text_bytes = 1;
    struct value *distinct = mem_alloc((count_max + 1) * sizeof *distinct);
    size_t count = find_codes(draft, count_max, codes, distinct);
    if (count == 0) {
        mem_free(distinct);
        return false;
    }
    if (!draft->by_reference) sort_dictionary(distinct, count, codes, rows);
    column->dictionary = mem_realloc(distinct, count * sizeof *distinct);
    column->dictionary_count = count;
    for (size_t i = 0; i < count; i++) text_bytes += column->dictionary[i].n;
    uint8_t *next = column->text = mem_zalloc(text_bytes);
    column->text_bytes = text_bytes;
    for (struct value *value = column->dictionary; value < column->dictionary + count; value++) {
        if (value->n != 0) memcpy(next, draft->text.p + value->i, value->n);
        if (value->n != 0 || (draft->by_reference && !value->null)) value->p = next;
        next += value->n;
    }
    column->bytes = count * sizeof(struct value) + text_bytes + pack_numbers(codes, rows, &column->numbers);
    return true;
}

/* A NULL takes the number and the scale of another row, so that it widens no range. */
static void pack_fields(struct packed_column *column, struct column_draft *draft, int64_t *numbers, size_t rows)
{
    const struct value *values = BUF_ITEMS(draft->values, struct value);
    struct value some = {0};
    for (size_t row = rows; row-- > 0;)
        if (!values[row].null) some = values[row];
    for (size_t row = 0; row < rows; row++) numbers[row] = values[row].null ? some.i : values[row].i;
    column->bytes = pack_numbers(numbers, rows, &column->numbers);
    for (size_t row = 0; row < rows; row++) numbers[row] = values[row].null ? some.n : values[row].n;
    column->bytes += pack_numbers(numbers, rows, &column->sizes);
    for (size_t row = 0; row < rows; row++)
        numbers[row] = values[row].null ? scale_of(some) + 1 : scale_of(values[row]);
    column->bytes += pack_numbers(numbers, rows, &column->scales) + draft->text.n;
    buf_put_u8(&draft->text, 0);
    column->text = mem_realloc(draft->text.p, draft->text.n);
    column->text_bytes = draft->text.n;
    draft->text = (struct buf){0};
}

void packed_column_init(struct packed_column *column, struct column_draft *draft)
{
    size_t rows = BUF_COUNT(draft->values, struct value);
    ASSERT(rows <= PACKED_ROWS_MAX);
    int64_t *numbers = mem_alloc((rows + 1) * sizeof *numbers);
    *column = (struct packed_column){.by_reference = draft->by_reference};
    if (!pack_dictionary(column, draft, numbers, rows)) pack_fields(column, draft, numbers, rows);
    mem_free(numbers);
    column_draft_deinit(draft);
}

void packed_column_deinit(struct packed_column *column)
{
    mem_free(column->numbers.offsets);
    mem_free(column->sizes.offsets);
    mem_free(column->scales.offsets);
    mem_free(column->dictionary);
    mem_free(column->text);
    *column = (struct packed_column){0};
}

/* ---- reading ---- */

struct reading {
    const struct value *others;
    const uint32_t *rows;
    size_t count;
    struct value *out;
};

ALWAYS_INLINE void read_codes(const struct packed_column *column, unsigned width, struct reading r)
{
    const struct packed_numbers codes = column->numbers;
    const struct value *dictionary = column->dictionary;
    for (size_t i = 0; i < r.count; i++)
        r.out[i] = r.rows[i] < PACKED_ROWS_MAX ? dictionary[packed_offset_at(&codes, width, r.rows[i])]
                                               : r.others[r.rows[i] - PACKED_ROWS_MAX];
}

/* No value is NULL or has bytes, and all have one scale. */
ALWAYS_INLINE void read_numbers(const struct packed_column *column, unsigned width, struct reading r)
{
    const struct packed_numbers numbers = column->numbers;
    uint64_t tag = value_tag(&(struct value){.scale = (int16_t)(column->scales.low / 2)});
    for (size_t i = 0; i < r.count; i++) {
        if (r.rows[i] >= PACKED_ROWS_MAX) {
            r.out[i] = r.others[r.rows[i] - PACKED_ROWS_MAX];
            continue;
        }
        value_set(&r.out[i], number_at(&numbers, width, r.rows[i]), tag);
    }
}

/* No value is NULL, and all have bytes. */
ALWAYS_INLINE void read_texts(const struct packed_column *column, unsigned size_width, struct reading r)
{
    const struct packed_numbers starts = column->numbers, sizes = column->sizes;
    const uint8_t *text = column->text;
    for (size_t i = 0; i < r.count; i++)
        r.out[i] = r.rows[i] < PACKED_ROWS_MAX ? (struct value){.p = text + number_at(&starts, 4, r.rows[i]),
                                                                .n = (uint32_t)number_at(&sizes, size_width, r.rows[i])}
                                               : r.others[r.rows[i] - PACKED_ROWS_MAX];
}

ALWAYS_INLINE struct value value_at(const struct packed_column *column, size_t row)
{
    if (column->values != NULL) return column->values[row];
    int64_t number = number_at(&column->numbers, column->numbers.width, row);
    if (column->dictionary != NULL) return column->dictionary[number];
    int64_t scale = number_at(&column->scales, column->scales.width, row);
    if (scale % 2 != 0) return value_null();
    struct value value = {
        .i = number, .n = (uint32_t)number_at(&column->sizes, column->sizes.width, row), .scale = (int16_t)(scale / 2)};
    if (value.n != 0 || column->by_reference) value.p = column->text + number;
    return value;
}

struct value packed_value_at(const struct packed_column *column, size_t row) { return value_at(column, row); }

void packed_column_read(const struct packed_column *column, const struct value *others, const uint32_t *rows,
                        size_t count, struct value *out)
{
    struct reading r = {others, rows, count, out};
    unsigned width = column->numbers.width;
    bool has_codes = column->dictionary != NULL, is_plain = packed_column_is_plain(column);
    bool is_text = !has_codes && column->by_reference && width == 4 && column->scales.low == 0 &&
                   column->scales.high == 0;
    if (has_codes && width == 0) read_codes(column, 0, r);
    else if (has_codes && width == 1) read_codes(column, 1, r);
    else if (has_codes && width == 2) read_codes(column, 2, r);
    else if (is_plain && width == 2) read_numbers(column, 2, r);
    else if (is_plain && width == 4) read_numbers(column, 4, r);
    else if (is_plain && width == 8) read_numbers(column, 8, r);
    else if (is_text && column->sizes.width == 1) read_texts(column, 1, r);
    else if (is_text && column->sizes.width == 2) read_texts(column, 2, r);
    else if (is_text && column->sizes.width == 4) read_texts(column, 4, r);
    else
        for (size_t i = 0; i < count; i++)
            out[i] = rows[i] < PACKED_ROWS_MAX ? value_at(column, rows[i]) : others[rows[i] - PACKED_ROWS_MAX];
}
