/* packed_column_test.c - a packed column gives back its values, and its filters agree with a loop over them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "scalar/column/packed_filter.h"

enum { ROWS_MAX = 700, ROUNDS = 2000 };
enum kind { INTEGERS, NUMERICS, TEXTS, KINDS };

/* The last value stays outside the column, as that of a changed row does. */
struct sample {
    struct value values[ROWS_MAX + 1];
    uint32_t rows[ROWS_MAX + 1];
    size_t count;
    struct packed_column column;
};

static void make_sample(struct rng *rng, enum kind kind, struct sample *out)
{
    static const char letters[] = "the quick brown fox jumps over the lazy dog, and then it takes a rest";
    uint64_t mask = UINT64_MAX >> rng_below(rng, 64), low = rng_next(rng), null_one_in = rng_below(rng, 5);
    struct column_draft draft = {kind == TEXTS};
    out->count = 1 + rng_below(rng, ROWS_MAX);
    for (size_t r = 0; r < out->count; r++) {
        uint64_t number = rng_next(rng) & mask;
        struct value *value = &out->values[r];
        *value = value_int((int64_t)(low + number));
        if (kind == TEXTS || (kind == NUMERICS && number % 7 == 6))
            *value = value_bytes(bytes_of(letters + number % 31, number / 31 % 30 + (kind != TEXTS)));
        if (kind == NUMERICS) value->scale = (int16_t)((int)(number % 5) - 2);
        if (rng_chance(rng, null_one_in)) *value = value_null();
        out->rows[r] = r + 1 < out->count ? (uint32_t)r : PACKED_ROWS_MAX;
        if (r + 1 < out->count) column_draft_add(&draft, value, 1);
    }
    packed_column_init(&out->column, &draft);
}

static void values_come_back(void **state)
{
    static struct sample sample;
    static struct value read[ROWS_MAX + 1];
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        enum kind kind = (enum kind)(round % KINDS);
        make_sample(&rng, kind, &sample);
        packed_column_read(&sample.column, &sample.values[sample.count - 1], sample.rows, sample.count, read);
        for (size_t r = 0; r < sample.count; r++) {
            struct value a = sample.values[r], b = read[r];
            assert_true(a.null == b.null && a.n == b.n && a.scale == b.scale);
            assert_true(a.n != 0 ? bytes_equal(value_view(a), value_view(b))
                                 : (kind == TEXTS && !a.null) || a.i == b.i);
        }
        packed_column_deinit(&sample.column);
    }
}

static void check_marks(const struct packed_test *test, const struct value *values, size_t first, size_t end)
{
    uint8_t marks[ROWS_MAX];
    uint32_t rows[ROWS_MAX];
    memset(marks, 1, sizeof marks);
    packed_test_mark(test, first, end - first, marks);
    size_t count = marks_list(marks, first, end - first, rows), expected = 0;
    for (size_t r = first; r < end; r++)
        if (!values[r].null && integer_set_has(&test->set, values[r].i)) assert_int_equal(rows[expected++], r);
    assert_int_equal(count, expected);
    assert_int_equal(marks_count(marks, end - first), expected);
}

static void integers_are_filtered(void **state)
{
    static bool passes[ROWS_MAX + 1];
    static struct sample sample;
    struct rng rng;
    rng_init(&rng, 2);
    for (unsigned round = 0; round < ROUNDS; round++) {
        make_sample(&rng, INTEGERS, &sample);
        const struct value *values = sample.values;
        uint64_t bits[] = {rng_next(&rng), rng_next(&rng)};
        struct integer_set set = {rng_chance(&rng, 4) ? INT64_MIN : values[rng_below(&rng, sample.count)].i,
                                  rng_chance(&rng, 4) ? INT64_MAX : values[rng_below(&rng, sample.count)].i,
                                  rng_chance(&rng, 2) ? bits : NULL, 127};
        struct packed_test test = {&sample.column, &values[sample.count - 1], passes, set};
        for (size_t code = 0; code <= sample.column.dictionary_count; code++) {
            struct value value = code < sample.column.dictionary_count ? sample.column.dictionary[code] : *test.others;
            passes[code] = !value.null && integer_set_has(&set, value.i);
        }
        check_marks(&test, values, rng_below(&rng, sample.count), sample.count - 1);
        size_t kept = packed_test_keep(&test, sample.rows, sample.count);
        size_t expected = 0;
        for (size_t r = 0; r < sample.count; r++)
            if (!values[r].null && integer_set_has(&set, values[r].i))
                assert_int_equal(sample.rows[expected++], r + 1 < sample.count ? r : PACKED_ROWS_MAX);
        assert_int_equal(kept, expected);
        packed_column_deinit(&sample.column);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(values_come_back), cmocka_unit_test(integers_are_filtered)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
