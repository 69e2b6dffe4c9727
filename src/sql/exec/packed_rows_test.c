/* packed_rows_test.c - packed rows give back the values that they were filled with.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "sql/exec/key_index.h"
#include "sql/exec/packed_rows.h"

enum { WIDTH = 3, ROWS = 50 }; /* so few that the evaluator, which has no session here, never polls */

/* Both ends of the range occur, and its size is at or next to a power of two. */
static void fill_column(struct rng *rng, struct value *column)
{
    uint64_t span = ((uint64_t)1 << rng_below(rng, 64)) - 1 + rng_below(rng, 2);
    span -= span != 0 && rng_chance(rng, 3);
    uint64_t low = (uint64_t)INT64_MIN + rng_below(rng, UINT64_MAX - span);
    int16_t scale = (int16_t)rng_below(rng, 3);
    uint64_t null_one_in = rng_below(rng, 6);
    for (size_t r = 0; r < ROWS; r++) {
        uint64_t distance = r == 7 ? 0 : r == 8 ? span : rng_below(rng, span + 1);
        column[r * WIDTH] = rng_chance(rng, null_one_in)
                                ? value_null()
                                : (struct value){.i = (int64_t)(low + distance), .scale = scale};
    }
}

static void values_come_back(void **state)
{
    struct rng rng;
    rng_init(&rng, 1);
    for (int round = 0; round < 2000; round++) {
        struct value values[ROWS * WIDTH], got[ROWS];
        uint32_t rows[ROWS];
        struct packed_rows packed = {0};
        for (size_t c = 0; c < WIDTH; c++) fill_column(&rng, values + c);
        assert_true(packed_rows_fill(&packed, &(struct evaluator){0}, values, WIDTH, ROWS));
        assert_non_null(packed.bytes);
        for (size_t i = 0; i < ROWS; i++) rows[i] = i == 1 ? NO_ROW : (uint32_t)(ROWS - 1 - i);
        for (size_t c = 0; c < WIDTH; c++) {
            packed_rows_gather(&packed, c, rows, ROWS, got);
            for (size_t i = 0; i < ROWS; i++) {
                struct value expected = rows[i] != NO_ROW ? values[(size_t)rows[i] * WIDTH + c] : value_null();
                assert_int_equal(got[i].null, expected.null);
                assert_int_equal(got[i].i, expected.i);
                assert_int_equal(got[i].scale, expected.scale);
            }
        }
        packed_rows_clear(&packed);
    }
}

static void other_columns_stay_unpacked(void **state)
{
    struct value columns[][2] = {{value_int(1), value_string("text")},
                                 {value_int(1), {.i = 15, .scale = 1}},
                                 {value_int(INT64_MIN), value_int(INT64_MAX)}};
    for (size_t i = 0; i < ARRAY_COUNT(columns); i++) {
        struct packed_rows packed = {0};
        assert_true(packed_rows_fill(&packed, &(struct evaluator){0}, columns[i], 1, 2));
        assert_null(packed.bytes);
        packed_rows_clear(&packed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(values_come_back),
                                       cmocka_unit_test(other_columns_stay_unpacked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
