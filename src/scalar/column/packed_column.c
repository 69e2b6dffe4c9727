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
    RANKED_RANGE_MAX = 1 << 16, /* numbers that lie so close together need no hash table */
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

static size_t draft_rows(const struct column_draft *draft) { return BUF_COUNT(draft->numbers, int64_t); }

static uint64_t draft_tag_at(const struct column_draft *draft, size_t row)
{
    return draft->tags.n != 0 ? BUF_ITEMS(draft->tags, uint64_t)[row] : draft->tag;
}

ALWAYS_INLINE struct value draft_value_at(const struct column_draft *draft, size_t row)
{
    struct value value;
    value_set(&value, BUF_ITEMS(draft->numbers, int64_t)[row], draft_tag_at(draft, row));
    return value;
}

static bool tag_is_of_number(const struct column_draft *draft, uint64_t tag)
{
    struct value value;
    value_set(&value, 0, tag);
    return !draft->by_reference && !value.null && value.n == 0;
}

/* Whether all values are numbers of one scale, and none is NULL. */
static bool draft_is_plain(const struct column_draft *draft)
{
    return draft->tags.n == 0 && tag_is_of_number(draft, draft->tag);
}

/* `numbers` is the room for them in the draft, which has so many rows before. */
static void add_unlike(struct column_draft *draft, const struct value *values, size_t count, int64_t *numbers,
                       size_t rows_before)
{
    const uint64_t null_tag = value_tag(&(struct value){.null = true});
    for (size_t row = BUF_COUNT(draft->tags, uint64_t); row < rows_before; row++) buf_put_u64(&draft->tags, draft->tag);
    uint8_t *tags = buf_extend(&draft->tags, count * sizeof(uint64_t));
    for (size_t i = 0; i < count; i++) {
        const struct value *value = &values[i];
        put_u64(tags + i * sizeof(uint64_t), value->null ? null_tag : value_tag(value));
        numbers[i] = value->null ? 0 : value->n != 0 || draft->by_reference ? (int64_t)draft->text.n : value->i;
        if (!value->null) buf_put(&draft->text, value->p, value->n);
    }
}

void column_draft_add(struct column_draft *draft, const struct value *values, size_t count)
{
    size_t rows_before = draft_rows(draft);
    if (count == 0) return;
    if (rows_before == 0) draft->tag = value_tag(values);
    buf_extend(&draft->numbers, count * sizeof(int64_t));
    int64_t *numbers = BUF_ITEMS(draft->numbers, int64_t) + rows_before;
    uint64_t tag = draft->tag, differing = !draft_is_plain(draft);
    for (size_t i = 0; i < count; i++) {
        numbers[i] = values[i].i;
        differing |= value_tag(&values[i]) ^ tag;
    }
    if (differing != 0) add_unlike(draft, values, count, numbers, rows_before);
}

void column_draft_deinit(struct column_draft *draft)
{
    buf_deinit(&draft->numbers);
    buf_deinit(&draft->tags);
    buf_deinit(&draft->text);
}

/* ---- numbers ---- */

ALWAYS_INLINE int64_t number_at(const struct packed_numbers *numbers, unsigned width, size_t row)
{
    return (int64_t)((uint64_t)numbers->low + packed_offset_at(numbers, width, row));
}

/* Without offsets. */
VECTOR_LOOPS static struct packed_numbers range_of(const int64_t *all, size_t count)
{
    int64_t low = count != 0 ? all[0] : 0, high = low;
    for (size_t i = 0; i < count; i++) {
        low = MIN(low, all[i]);
        high = MAX(high, all[i]);
    }
    return (struct packed_numbers){low, high, packed_width_for((uint64_t)high - (uint64_t)low)};
}

ALWAYS_INLINE void put_offsets(const int64_t *all, size_t count, uint64_t low, unsigned width, void *restrict out)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t offset = (uint64_t)all[i] - low;
        if (width == 1) ((uint8_t *)out)[i] = (uint8_t)offset;
        else if (width == 2) ((uint16_t *)out)[i] = (uint16_t)offset;
        else if (width == 4) ((uint32_t *)out)[i] = (uint32_t)offset;
        else ((uint64_t *)out)[i] = offset;
    }
}

/* Returns the bytes that it takes. */
VECTOR_LOOPS static size_t pack_numbers(const int64_t *all, size_t count, struct packed_numbers *out)
{
    *out = range_of(all, count);
    if (out->width != 0) out->offsets = mem_alloc(count * out->width);
    if (out->width == 1) put_offsets(all, count, (uint64_t)out->low, 1, out->offsets);
    if (out->width == 2) put_offsets(all, count, (uint64_t)out->low, 2, out->offsets);
    if (out->width == 4) put_offsets(all, count, (uint64_t)out->low, 4, out->offsets);
    if (out->width == 8) put_offsets(all, count, (uint64_t)out->low, 8, out->offsets);
    return count * out->width;
}

/* ---- packing ---- */

ALWAYS_INLINE bool are_same(const struct column_draft *draft, const struct value *a, const struct value *b)
{
    if (value_tag(a) != value_tag(b)) return false;
    if (a->n == 0) return draft->by_reference || a->i == b->i;
    return memcmp(draft->text.p + a->i, draft->text.p + b->i, a->n) == 0;
}

static uint64_t hash_of(const struct column_draft *draft, struct value value)
{
    if (value.n != 0) return hash64(bytes_of(draft->text.p + value.i, MIN(value.n, 256u)), value.n);
    return hash_u64(draft->by_reference ? 0 : (uint64_t)value.i);
}

/* Fills `codes` and `distinct`, and returns the number of distinct values; 0 if there are more than count_max. */
static size_t find_codes(const struct column_draft *draft, size_t count_max, int64_t *codes, struct value *distinct)
{
    size_t slot_count = 16, count = 0;
    while (slot_count < 4 * count_max) slot_count *= 2;
    uint16_t *slots = mem_zalloc(slot_count * sizeof *slots); /* 1 + a code */
    for (size_t row = 0, rows = draft_rows(draft); row < rows; row++) {
        struct value value = draft_value_at(draft, row);
        if (row != 0 && are_same(draft, &distinct[codes[row - 1]], &value)) {
            codes[row] = codes[row - 1];
            continue;
        }
        size_t at = hash_of(draft, value) & (slot_count - 1), probes = 0;
        while (slots[at] != 0 && !are_same(draft, &distinct[slots[at] - 1], &value) && ++probes < DICTIONARY_PROBES_MAX)
            at = (at + 1) & (slot_count - 1);
        if (probes == DICTIONARY_PROBES_MAX || (slots[at] == 0 && count == count_max)) {
            count = 0;
            break;
        }
        if (slots[at] == 0) {
            distinct[count] = value;
            slots[at] = (uint16_t)++count;
        }
        codes[row] = slots[at] - 1;
    }
    mem_free(slots);
    return count;
}

/* As find_codes, for a plain draft with a narrow range. The distinct values come in order. */
static size_t rank_numbers(const struct column_draft *draft, struct packed_numbers range, size_t count_max,
                           int64_t *codes, struct value *distinct)
{
    const int64_t *numbers = BUF_ITEMS(draft->numbers, int64_t);
    size_t rows = draft_rows(draft), width = (size_t)(range.high - range.low) + 1, count = 0;
    uint16_t *ranks = mem_zalloc(width * sizeof *ranks);
    for (size_t row = 0; row < rows; row++) ranks[numbers[row] - range.low] = 1;
    for (size_t offset = 0; offset < width && count <= count_max; offset++) {
        if (ranks[offset] == 0) continue;
        value_set(&distinct[count], range.low + (int64_t)offset, draft->tag);
        ranks[offset] = (uint16_t)count++;
    }
    for (size_t row = 0; row < rows && count <= count_max; row++) codes[row] = ranks[numbers[row] - range.low];
    mem_free(ranks);
    return count <= count_max ? count : 0;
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
    struct packed_numbers range = range_of(BUF_ITEMS(draft->numbers, int64_t), draft_is_plain(draft) ? rows : 0);
    bool is_narrow = draft_is_plain(draft) &&
                     (uint64_t)range.high - (uint64_t)range.low < MIN(4 * rows, RANKED_RANGE_MAX);
    size_t count = is_narrow ? rank_numbers(draft, range, count_max, codes, distinct)
                             : find_codes(draft, count_max, codes, distinct);
    if (count == 0) {
        mem_free(distinct);
        return false;
    }
    if (!draft->by_reference && !is_narrow) sort_dictionary(distinct, count, codes, rows);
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
static void pack_unlike(struct packed_column *column, const struct column_draft *draft, int64_t *numbers, size_t rows)
{
    struct value some = value_null();
    for (size_t row = 0; row < rows && some.null; row++) some = draft_value_at(draft, row);
    some.null = false;
    for (size_t row = 0; row < rows; row++) {
        struct value value = draft_value_at(draft, row);
        numbers[row] = value.null ? some.i : value.i;
    }
    column->bytes = pack_numbers(numbers, rows, &column->numbers);
    for (size_t row = 0; row < rows; row++) {
        struct value value = draft_value_at(draft, row);
        numbers[row] = value.null ? some.n : value.n;
    }
    column->bytes += pack_numbers(numbers, rows, &column->sizes);
    for (size_t row = 0; row < rows; row++) {
        struct value value = draft_value_at(draft, row);
        numbers[row] = value.null ? scale_of(some) + 1 : scale_of(value);
    }
    column->bytes += pack_numbers(numbers, rows, &column->scales) + draft->text.n;
}

static void pack_fields(struct packed_column *column, struct column_draft *draft, int64_t *numbers, size_t rows)
{
    if (rows != 0 && draft_is_plain(draft)) {
        column->bytes = pack_numbers(BUF_ITEMS(draft->numbers, int64_t), rows, &column->numbers);
        column->scales.low = column->scales.high = scale_of(draft_value_at(draft, 0));
    } else {
        pack_unlike(column, draft, numbers, rows);
    }
    buf_put_u8(&draft->text, 0);
    column->text = mem_realloc(draft->text.p, draft->text.n);
    column->text_bytes = draft->text.n;
    draft->text = (struct buf){0};
}

void packed_column_init(struct packed_column *column, struct column_draft *draft)
{
    size_t rows = draft_rows(draft);
    ASSERT(rows <= PACKED_ROWS_MAX);
    int64_t *numbers = mem_alloc((rows + 1) * sizeof *numbers);
    *column = (struct packed_column){.by_reference = draft->by_reference};
    if (!pack_dictionary(column, draft, numbers, rows)) pack_fields(column, draft, numbers, rows);
    mem_free(numbers);
    column_draft_deinit(draft);
}

static void copy_offsets(struct packed_numbers *numbers, size_t rows)
{
    if (numbers->width != 0) numbers->offsets = mem_copy(numbers->offsets, rows * numbers->width);
}

void packed_column_copy(const struct packed_column *column, size_t rows, struct packed_column *out)
{
    ASSERT(column->values == NULL && column->text_bytes != 0);
    *out = *column;
    copy_offsets(&out->numbers, rows);
    copy_offsets(&out->sizes, rows);
    copy_offsets(&out->scales, rows);
    out->text = mem_copy(column->text, column->text_bytes);
    if (column->dictionary == NULL) return;
    out->dictionary = mem_copy(column->dictionary, column->dictionary_count * sizeof *column->dictionary);
    for (struct value *value = out->dictionary; value < out->dictionary + out->dictionary_count; value++)
        if (!value->null && (value->n != 0 || column->by_reference)) value->p = out->text + (value->p - column->text);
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
