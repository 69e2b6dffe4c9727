/* packed_filter.c - the loops that test packed columns.
 * SPDX-License-Identifier: Apache-2.0
 *
 * They take the width as an argument and are inlined, so the compiler makes one loop for each width. */
#include "scalar/column/packed_filter.h"

#include "base/status.h"

static bool value_is_in(const struct integer_set *set, struct value value)
{
    return !value.null && integer_set_has(set, value.i);
}

/* Whether the column's least and greatest number show that none of its own rows passes. */
static bool has_none(const struct packed_test *test)
{
    const struct packed_column *column = test->column;
    return test->set.low > test->set.high ||
           (column->values == NULL && (column->numbers.high < test->set.low || column->numbers.low > test->set.high));
}

/* ---- lists ---- */

ALWAYS_INLINE size_t keep_codes(const struct packed_test *test, unsigned width, uint32_t *rows, size_t count)
{
    const struct packed_numbers codes = test->column->numbers;
    const bool *passes = test->passes, *other_passes = passes + test->column->dictionary_count;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t row = rows[kept] = rows[i];
        kept += __builtin_expect(row < PACKED_ROWS_MAX, 1) ? passes[packed_offset_at(&codes, width, row)]
                                                           : other_passes[row - PACKED_ROWS_MAX];
    }
    return kept;
}

ALWAYS_INLINE size_t keep_numbers(const struct packed_test *test, unsigned width, uint32_t *rows, size_t count)
{
    static const uint64_t all_bits = UINT64_MAX;
    const struct integer_set *set = &test->set;
    const struct packed_numbers numbers = test->column->numbers;
    const uint64_t *bits = set->bits != NULL ? set->bits : &all_bits;
    uint64_t shift = (uint64_t)numbers.low - (uint64_t)set->low, range = (uint64_t)set->high - (uint64_t)set->low;
    uint64_t mask = set->bits != NULL ? set->mask : 0;
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t row = rows[kept] = rows[i];
        if (__builtin_expect(row >= PACKED_ROWS_MAX, 0)) {
            kept += value_is_in(set, test->others[row - PACKED_ROWS_MAX]);
            continue;
        }
        uint64_t offset = packed_offset_at(&numbers, width, row) + shift, bit = offset & mask;
        kept += (offset <= range) & bits[bit / 64] >> bit % 64;
    }
    return kept;
}

VECTOR_LOOPS size_t packed_test_keep(const struct packed_test *test, uint32_t *rows, size_t count)
{
    const struct packed_column *column = test->column;
    unsigned width = column->numbers.width;
    if (column->dictionary != NULL) {
        ASSERT(column->numbers.low == 0 && width <= 2);
        return width == 0   ? keep_codes(test, 0, rows, count)
               : width == 1 ? keep_codes(test, 1, rows, count)
                            : keep_codes(test, 2, rows, count);
    }
    if (test->set.low > test->set.high || (has_none(test) && test->others == NULL)) return 0;
    if (packed_column_is_plain(column) && width == 2) return keep_numbers(test, 2, rows, count);
    if (packed_column_is_plain(column) && width == 4) return keep_numbers(test, 4, rows, count);
    if (packed_column_is_plain(column) && width == 8) return keep_numbers(test, 8, rows, count);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        uint32_t row = rows[kept] = rows[i];
        kept += value_is_in(&test->set,
                            row < PACKED_ROWS_MAX ? packed_value_at(column, row) : test->others[row - PACKED_ROWS_MAX]);
    }
    return kept;
}

/* ---- marks ---- */

/* `low` and `range` are offsets that fit the width, so that the loop can compute in lanes of that width. */
ALWAYS_INLINE void mark_range(struct packed_numbers numbers, unsigned width, uint64_t low, uint64_t range, size_t first,
                              size_t count, uint8_t *restrict marks)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t offset = packed_offset_at(&numbers, width, first + i) - low;
        marks[i] &= width == 1   ? (uint8_t)offset <= (uint8_t)range
                    : width == 2 ? (uint16_t)offset <= (uint16_t)range
                    : width == 4 ? (uint32_t)offset <= (uint32_t)range
                                 : offset <= range;
    }
}

ALWAYS_INLINE void mark_numbers(const struct packed_test *test, unsigned width, size_t first, size_t count,
                                uint8_t *restrict marks)
{
    const struct packed_numbers numbers = test->column->numbers;
    const struct integer_set set = test->set;
    int64_t low = MAX(set.low, numbers.low), high = MIN(set.high, numbers.high);
    if (low != numbers.low || high != numbers.high)
        mark_range(numbers, width, (uint64_t)low - (uint64_t)numbers.low, (uint64_t)high - (uint64_t)low, first, count,
                   marks);
    if (set.bits == NULL) return;
    uint64_t shift = (uint64_t)numbers.low - (uint64_t)set.low;
    for (size_t i = 0; i < count; i++) {
        uint64_t bit = (packed_offset_at(&numbers, width, first + i) + shift) & set.mask;
        marks[i] &= (uint8_t)(set.bits[bit / 64] >> bit % 64);
    }
}

/* A dictionary of numbers is sorted, so the codes that pass are often a range. */
ALWAYS_INLINE void mark_codes(const struct packed_test *test, unsigned width, size_t first, size_t count,
                              uint8_t *restrict marks)
{
    const struct packed_numbers codes = test->column->numbers;
    const bool *passes = test->passes;
    size_t low = 0, end = test->column->dictionary_count;
    while (low < end && !passes[low]) low++;
    while (low < end && !passes[end - 1]) end--;
    if (low == end) {
        memset(marks, 0, count);
    } else if (memchr(passes + low, false, end - low) == NULL) {
        mark_range(codes, width, low, end - 1 - low, first, count, marks);
    } else {
        for (size_t i = 0; i < count; i++) marks[i] &= passes[packed_offset_at(&codes, width, first + i)];
    }
}

VECTOR_LOOPS void packed_test_mark(const struct packed_test *test, size_t first, size_t count, uint8_t *marks)
{
    const struct packed_column *column = test->column;
    unsigned width = column->numbers.width;
    bool has_codes = column->dictionary != NULL, is_plain = packed_column_is_plain(column);
    if (has_codes && width == 0) mark_codes(test, 0, first, count, marks);
    else if (has_codes && width == 1) mark_codes(test, 1, first, count, marks);
    else if (has_codes) mark_codes(test, 2, first, count, marks);
    else if (has_none(test)) memset(marks, 0, count);
    else if (is_plain && width == 2) mark_numbers(test, 2, first, count, marks);
    else if (is_plain && width == 4) mark_numbers(test, 4, first, count, marks);
    else if (is_plain && width == 8) mark_numbers(test, 8, first, count, marks);
    else
        for (size_t i = 0; i < count; i++) marks[i] &= value_is_in(&test->set, packed_value_at(column, first + i));
}

VECTOR_LOOPS size_t marks_count(const uint8_t *marks, size_t count)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < count; i++) sum += marks[i];
    return sum;
}

VECTOR_LOOPS size_t marks_list(const uint8_t *marks, size_t first, size_t count, uint32_t *out_rows)
{
    uint32_t *out = out_rows;
    size_t at = 0;
    for (; at + 64 <= count; at += 64) {
        uint32_t row = (uint32_t)(first + at);
        uint64_t bits = 0;
        for (size_t i = 0; i < 64; i += 8) /* the product has the eight marks in its highest byte */
            bits |= get_u64(marks + at + i) * UINT64_C(0x0102040810204080) >> 56 << i;
        if (bits == UINT64_MAX) {
            for (uint32_t i = 0; i < 64; i++) out[i] = row + i;
            out += 64;
            continue;
        }
        for (; bits != 0; bits &= bits - 1) *out++ = row + (uint32_t)__builtin_ctzll(bits);
    }
    for (; at < count; at++)
        if (marks[at] != 0) *out++ = (uint32_t)(first + at);
    return (size_t)(out - out_rows);
}
