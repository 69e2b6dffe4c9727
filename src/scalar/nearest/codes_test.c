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
        own->add_lookups(bytes + round, tables, 258 - round, bytes, sums);
        portable_kernels.add_lookups(bytes + round, tables, 258 - round, bytes, expected);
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

enum { ROWS = 1000, TARGETS = 8, TRIED_ROWS = 10, GROUPS = 50 };
enum data_kind { NOISE, SHIFTED_NOISE, GROUPED, OF_MANY_LENGTHS, IN_FEW_DIMENSIONS, NEARLY_REPEATED, KIND_COUNT };

static struct value draw_of_kind(struct arena *arena, enum data_kind kind, size_t count, size_t group)
{
    struct value vector = draw_vector(arena, count, kind == SHIFTED_NOISE ? 3 : 0, kind == NEARLY_REPEATED ? 1e-3 : 1);
    float *elements = (float *)vector.p, scale = kind == OF_MANY_LENGTHS ? (float)(1 + draw() % 100) : 1;
    for (size_t i = 0; i < count && kind >= GROUPED; i++) {
        if (kind == IN_FEW_DIMENSIONS) elements[i] = i < 5 ? elements[i] : 0;
        else elements[i] = scale * (elements[i] + (float)(hash_u64((1 + group) << 20 | i) % 500) / 100 - 2.5f);
    }
    return vector;
}

struct reading {
    size_t blocks, rows;
    bool has[ROWS + 1];
};

static struct reading read_signs(struct bytes signs, const struct code_query *coded, double score_max)
{
    struct arena arena = {0};
    struct reading reading = {0};
    struct sign_query *query = sign_query_new(&arena, signs, coded, 40);
    assert_non_null(query);
    for (size_t chosen; (chosen = sign_query_choose(query, 5, score_max)) != 0;) {
        for (reading.blocks += chosen; chosen > 0; chosen--) {
            uint32_t rows[BLOCK_ROWS];
            for (size_t count = sign_query_read(query, score_max, rows); count > 0; count--, reading.rows++) {
                assert_true(rows[count - 1] <= ROWS && !reading.has[rows[count - 1]]);
                reading.has[rows[count - 1]] = true;
            }
        }
    }
    assert_true(reading.has[ROWS]); /* it has no signs */
    arena_deinit(&arena);
    return reading;
}

static void add_code(struct column_draft *draft, struct value code) { column_draft_add(draft, &code, 1); }

/* A near row is mostly kept even if the cut is its own bound. The nearest row's bound rules out most rows, and in grouped data
 * many blocks. */
static void check_signs(struct vector_space space, size_t count, enum data_kind kind)
{
    struct arena arena = {0};
    struct column_draft draft = {.by_reference = true};
    for (size_t row = 0; row < ROWS; row++)
        add_code(&draft, vector_code(&arena, space, draw_of_kind(&arena, kind, count, row % GROUPS)));
    add_code(&draft, value_null());
    struct packed_column codes;
    struct buf signs = {0};
    size_t kept = 0, rows = 0, blocks = 0;
    packed_column_init(&codes, &draft);
    signs_make(space, &codes, ROWS + 1, &signs);
    for (size_t target = 0; target < TARGETS; target++) {
        struct code_query coded;
        double highs[ROWS];
        assert_true(code_query_init(&coded, &arena, space, draw_of_kind(&arena, kind, count, target)));
        assert_int_equal(read_signs(buf_view(&signs), &coded, INFINITY).rows, ROWS + 1);
        for (size_t row = 0; row < ROWS; row++) highs[row] = code_bounds(&coded, packed_value_at(&codes, row)).high;
        for (size_t rank = 0; rank < TRIED_ROWS; rank++) {
            size_t nearest = 0;
            for (size_t row = 1; row < ROWS; row++) nearest = highs[row] < highs[nearest] ? row : nearest;
            struct reading reading = read_signs(buf_view(&signs), &coded, highs[nearest]);
            highs[nearest] = INFINITY;
            kept += reading.has[nearest];
            rows += rank == 0 ? reading.rows : 0;
            blocks += rank == 0 ? reading.blocks : 0;
        }
    }
    assert_in_range(kept, TARGETS * TRIED_ROWS * 9 / 10, TARGETS * TRIED_ROWS);
    assert_in_range(rows, 0, TARGETS * ROWS / 4);
    if (kind == GROUPED) assert_in_range(blocks, 0, TARGETS * ROWS / BLOCK_ROWS * 2 / 3);
    packed_column_deinit(&codes);
    buf_deinit(&signs);
    arena_deinit(&arena);
}

static void test_signs_estimate(void **state)
{
    static const size_t counts[] = {64, 100, 384, 1017, 3072};
    static const enum vector_metric metrics[] = {METRIC_L2, METRIC_COSINE, METRIC_NEGATIVE_PRODUCT};
    for (size_t i = 0; i < KIND_COUNT * ARRAY_COUNT(metrics); i++)
        check_signs((struct vector_space){TYPE_VECTOR, metrics[i / KIND_COUNT]}, counts[i % ARRAY_COUNT(counts)],
                    i % KIND_COUNT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_kernels_agree), cmocka_unit_test(test_bounds_hold),
                                       cmocka_unit_test(test_signs_estimate)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
