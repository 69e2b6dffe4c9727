/* codes_test.c - the kernels agree, bounds always hold, and signs keep near rows and rule out far ones.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "scalar/nearest/signs.h"

static uint64_t draw(void)
{
    static uint64_t count;
    return hash_u64(++count + ((uint64_t)1 << 40));
}

static struct value draw_vector(struct arena *arena, size_t count, double middle, double reach)
{
    float *elements = ARENA_ARRAY(arena, float, count);
    for (size_t i = 0; i < count; i++) elements[i] = (float)(middle + reach * ((double)(draw() % 2001) / 1000 - 1));
    return value_bytes(bytes_of(elements, count * sizeof *elements));
}

static double true_score(enum vector_metric metric, struct value a, struct value b)
{
    double product = 0, square_a = 0, square_b = 0, l1 = 0, l2 = 0;
    for (size_t i = 0; i < vector_count(a); i++) {
        double x = vector_at(a, i), y = vector_at(b, i);
        product += x * y;
        square_a += x * x;
        square_b += y * y;
        l1 += fabs(x - y);
        l2 += (x - y) * (x - y);
    }
    if (metric == METRIC_COSINE) return square_b == 0 ? NAN : sqrt(fabs(2 - 2 * product / sqrt(square_a * square_b)));
    return metric == METRIC_L1 ? l1 : metric == METRIC_L2 ? sqrt(l2) : -product;
}

/* The first round has the largest sums. */
static void test_kernels_agree(void **state)
{
    static uint8_t bytes[VECTOR_ELEMENTS_MAX], tables[VECTOR_ELEMENTS_MAX];
    static int16_t steps[VECTOR_ELEMENTS_MAX];
    const struct kernels *own = kernels_of_processor();
    for (size_t round = 0; round < 40; round++) {
        for (size_t i = 0; i < VECTOR_ELEMENTS_MAX; i++) {
            bytes[i] = round == 0 ? UINT8_MAX : (uint8_t)draw();
            tables[i] = round == 0 ? LOOKUP_ENTRY_MAX : draw() & LOOKUP_ENTRY_MAX;
            steps[i] = (int16_t)(round == 0 ? INT16_MAX : draw());
        }
        size_t count = round == 0 ? VECTOR_ELEMENTS_MAX : round * round;
        uint16_t sums[BLOCK_ROWS], expected[BLOCK_ROWS];
        assert_int_equal(own->dot(bytes + round, steps, count), portable_kernels.dot(bytes + round, steps, count));
        own->add_lookups(bytes + round, tables, 258 - round, sums);
        portable_kernels.add_lookups(bytes + round, tables, 258 - round, expected);
        assert_memory_equal(sums, expected, sizeof sums);
    }
}

static void test_bounds_hold(void **state)
{
    static const double sizes[] = {0, 1e-44, 1e-20, 1, 1, -1, 1000, 1e20, 1.5e38};
    struct arena arena = {0};
    for (size_t round = 0; round < 20000; round++, arena_reset(&arena)) {
        struct vector_space space = {TYPE_VECTOR, round % METRIC_HAMMING};
        size_t count = round < 40 ? VECTOR_ELEMENTS_MAX : 1 + draw() % 40;
        struct value pair[2];
        struct code_query query;
        for (size_t i = 0; i < 2; i++) {
            double middle = sizes[draw() % ARRAY_COUNT(sizes)];
            pair[i] = draw_vector(&arena, count, middle, sizes[draw() % ARRAY_COUNT(sizes)]);
        }
        if (round % 7 == 0) pair[1] = pair[0];
        if (!code_query_init(&query, &arena, space, pair[0])) continue;
        struct score_bounds bounds = code_bounds(&query, vector_code(&arena, space, pair[1]));
        double score = true_score(space.metric, pair[0], pair[1]);
        assert_true(isnan(score) ? bounds.low > 2 : bounds.low <= score && score <= bounds.high);
    }
    arena_deinit(&arena);
}

/* A row is mostly kept even if the cut is its own score. It is mostly ruled out by the score of the nearest row. */
static void check_signs(struct vector_space space, size_t count, double middle)
{
    enum { ROWS = 500 };
    struct arena arena = {0};
    struct column_draft draft = {.by_reference = true};
    struct value target = draw_vector(&arena, count, middle, 1);
    double scores[ROWS], lowest = INFINITY;
    for (size_t row = 0; row < ROWS; row++) {
        struct value vector = draw_vector(&arena, count, middle, 1);
        column_draft_add(&draft, vector_code(&arena, space, vector));
        scores[row] = true_score(space.metric, target, vector);
        lowest = fmin(lowest, scores[row]);
    }
    struct packed_column codes;
    struct buf signs = {0};
    struct code_query coded;
    size_t kept_at_own = 0, kept_at_lowest = 0;
    packed_column_init(&codes, &draft);
    signs_make(space, &codes, ROWS, &signs);
    assert_true(code_query_init(&coded, &arena, space, target));
    const struct sign_query *query = sign_query_new(&arena, buf_view(&signs), &coded, 40);
    assert_non_null(query);
    for (size_t row = 0; row < ROWS; row++) {
        kept_at_own += sign_query_block(query, row / BLOCK_ROWS, scores[row]) >> row % BLOCK_ROWS & 1;
        kept_at_lowest += sign_query_block(query, row / BLOCK_ROWS, lowest) >> row % BLOCK_ROWS & 1;
    }
    assert_in_range(kept_at_own, ROWS * 9 / 10, ROWS);
    assert_in_range(kept_at_lowest, 0, ROWS / 4);
    packed_column_deinit(&codes);
    buf_deinit(&signs);
    arena_deinit(&arena);
}

static void test_signs_estimate(void **state)
{
    static const size_t counts[] = {64, 100, 384, 1017, 3072};
    static const enum vector_metric metrics[] = {METRIC_L2, METRIC_COSINE, METRIC_NEGATIVE_PRODUCT};
    for (size_t i = 0; i < ARRAY_COUNT(counts) * ARRAY_COUNT(metrics); i++)
        check_signs((struct vector_space){TYPE_VECTOR, metrics[i % ARRAY_COUNT(metrics)]},
                    counts[i % ARRAY_COUNT(counts)], i % 2 != 0 ? 3 : 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_kernels_agree), cmocka_unit_test(test_bounds_hold),
                                       cmocka_unit_test(test_signs_estimate)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
