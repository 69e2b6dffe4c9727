/* signs.c - estimates distances from the signs of centred and rotated vectors, by the method known as RaBitQ.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Let r be a row and q the query, both less the segment's mean and rotated as if at random, and s the signs of r. Then
 * factor * <s, q>, with factor = |r|^2 / <s, r>, estimates <r, q> without bias. It errs by <factor * s - r, q>, whose standard
 * deviation is at most spread * |q|, with spread = |factor * s - r| / sqrt(dimensions - 1). A search allows a few of these.
 *
 * Both scores are a term of the row, plus a term of the query, minus 2 <r, q>:
 *
 *   the squared distance        |r|^2            |q|^2
 *   twice the negative product  -2 <r, mean>     -2 <query, mean> */
#include "scalar/nearest/signs.h"

#include <math.h>

#include "base/hash.h"
#include "base/mem.h"

/* Within these lengths, squares fit a float. */
#define LENGTH_MIN 1e-12
#define LENGTH_MAX 1e12

enum { DIMENSIONS_MIN = 64, ROWS_MIN = 256, SAMPLES = 2048, ROUNDS = 4, BLOCKS_AHEAD = 2 };

/* The blocks follow it. */
struct signs {
    size_t dimensions, width; /* the width has whole bytes */
    size_t block_count;
    float numbers[]; /* `width` of the mean, and then of 1 or -1 for each round of the rotation */
};

struct block {
    float term[BLOCK_ROWS], factor[BLOCK_ROWS], spread[BLOCK_ROWS];
    uint8_t bits[]; /* as kernels.add_lookups takes them */
};

static size_t block_offset(size_t width, size_t block)
{
    return sizeof(struct signs) + (1 + ROUNDS) * width * sizeof(float) +
           block * (sizeof(struct block) + width / 8 * BLOCK_ROWS);
}

/* ---- the rotation ---- */

ALWAYS_INLINE void mix_halves(float *numbers, size_t count, size_t half)
{
    for (float *low = numbers; low < numbers + count; low += 2 * half) {
        for (size_t i = 0; i < half; i++) {
            float a = low[i], b = low[half + i];
            low[i] = a + b;
            low[half + i] = a - b;
        }
    }
}

/* Hadamard's transform needs a power of two, so the rounds take turns on the first and on the last numbers. Those may hardly
 * overlap, so each round also mixes the two halves. */
VECTOR_LOOPS static void rotate(const struct signs *signs, float *numbers)
{
    size_t width = signs->width, count = (size_t)1 << (63 - __builtin_clzll(width));
    float scale = 1 / sqrtf((float)count);
    for (size_t round = 0; round < ROUNDS; round++) {
        const float *flips = signs->numbers + (1 + round) * width;
        float *part = round % 2 == 0 ? numbers : numbers + width - count;
        mix_halves(numbers, width, width / 2);
        for (size_t i = 0; i < width; i++) numbers[i] *= flips[i] * (float)M_SQRT1_2;
        mix_halves(part, count, 1);
        mix_halves(part, count, 2);
        mix_halves(part, count, 4);
        mix_halves(part, count, 8);
        for (size_t half = 16; half < count; half *= 2) mix_halves(part, count, half);
        for (size_t i = 0; i < count; i++) part[i] *= scale;
    }
}

/* ---- making signs ---- */

static bool is_usual_length(double length) { return length >= LENGTH_MIN && length <= LENGTH_MAX; }

/* False for a row that gets no signs. */
static bool decode(const struct signs *signs, struct value code, float *out, double *out_error)
{
    struct code_header header;
    if (code.null || code.n != sizeof header + signs->dimensions) return false;
    memcpy(&header, code.p, sizeof header);
    for (size_t i = 0; i < signs->dimensions; i++) out[i] = header.low + header.step * (float)code.p[sizeof header + i];
    for (size_t i = signs->dimensions; i < signs->width; i++) out[i] = 0;
    *out_error = header.error;
    return is_usual_length(header.length);
}

static void find_mean(struct signs *signs, const struct packed_column *codes, size_t count, float *numbers)
{
    size_t taken = 0;
    double error;
    for (size_t i = 0; i < MIN(count, (size_t)SAMPLES); i++) {
        if (!decode(signs, packed_value_at(codes, count <= SAMPLES ? i : hash_u64(i) % count), numbers, &error))
            continue;
        float weight = 1 / (float)++taken;
        for (size_t k = 0; k < signs->width; k++) signs->numbers[k] += (numbers[k] - signs->numbers[k]) * weight;
    }
}

static void add_row(struct signs *signs, enum vector_metric metric, size_t row, struct value code, float *numbers)
{
    size_t width = signs->width, lane = row % BLOCK_ROWS;
    struct block *block = (void *)((uint8_t *)signs + block_offset(width, row / BLOCK_ROWS));
    double error, along_mean = 0, square = 0, sum = 0;
    block->term[lane] = -INFINITY; /* it is never ruled out */
    if (!decode(signs, code, numbers, &error)) return;
    for (size_t i = 0; i < width; i++) numbers[i] -= signs->numbers[i];
    for (size_t i = 0; i < width && metric == METRIC_NEGATIVE_PRODUCT; i++) {
        along_mean += (double)numbers[i] * signs->numbers[i];
    }
    rotate(signs, numbers);
    for (size_t line = 0; line < width / 8; line++) {
        unsigned byte = 0;
        for (size_t bit = 0; bit < 8; bit++) {
            double number = numbers[line * 8 + bit];
            byte |= (unsigned)(number > 0) << bit;
            square += number * number;
            sum += fabs(number);
        }
        block->bits[line * BLOCK_ROWS + lane] = (uint8_t)byte;
    }
    double factor = sum != 0 ? square / sum : 0;
    block->term[lane] = (float)(metric == METRIC_NEGATIVE_PRODUCT ? -2 * along_mean : square);
    block->factor[lane] = (float)factor;
    block->spread[lane] = (float)sqrt((fabs(factor * factor * (double)width - square) + error * error) /
                                      (double)(width - 1));
}

bool signs_can_serve(const struct code_query *query)
{
    return space_is_dense(query->space) && query->space.metric != METRIC_L1 && query->count >= DIMENSIONS_MIN &&
           is_usual_length(query->length);
}

/* The first vector decides the dimensions. Signs are not made if they would be larger than the codes, as among many NULLs. */
void signs_make(struct vector_space space, const struct packed_column *codes, size_t count, struct buf *out)
{
    ASSERT(out->n == 0 && space_is_dense(space));
    size_t code_bytes = 0;
    for (size_t row = 0; row < count && code_bytes == 0; row++) code_bytes = packed_value_at(codes, row).n;
    if (count < ROWS_MIN || code_bytes < sizeof(struct code_header) + DIMENSIONS_MIN) return;
    size_t dimensions = code_bytes - sizeof(struct code_header), width = (dimensions + 7) / 8 * 8;
    size_t block_count = (count + BLOCK_ROWS - 1) / BLOCK_ROWS, size = block_offset(width, block_count);
    if (size > codes->bytes) return;
    struct signs *signs = memset(buf_extend(out, size), 0, size);
    *signs = (struct signs){dimensions, width, block_count};
    for (size_t i = width; i < (1 + ROUNDS) * width; i++) signs->numbers[i] = hash_u64(i) >> 63 != 0 ? 1 : -1;
    struct arena arena = {0};
    float *numbers = ARENA_ARRAY(&arena, float, width);
    find_mean(signs, codes, count, numbers);
    for (size_t row = 0; row < count; row++) add_row(signs, space.metric, row, packed_value_at(codes, row), numbers);
    arena_deinit(&arena);
}

/* ---- searching ---- */

struct sign_query {
    const struct signs *signs;
    const struct kernels *kernels;
    bool is_product;
    uint8_t *tables;
    float low, step; /* 2 <s, q> is low + step * the sum of a row's entries */
    float allowance; /* for each unit of spread */
    double term;
};

/* A table has <s, q> over four dimensions for each choice of their signs, above the lowest of these. */
static void fill_tables(struct sign_query *query, const float *numbers, size_t table_count)
{
    double widest = 0, total = 0;
    for (const float *four = numbers; four < numbers + 4 * table_count; four += 4) {
        double reach = (double)fabsf(four[0]) + fabsf(four[1]) + fabsf(four[2]) + fabsf(four[3]);
        widest = MAX(widest, reach);
        total += reach;
    }
    double unit = MAX(widest / LOOKUP_ENTRY_MAX, total / (double)(UINT16_MAX - table_count));
    for (size_t t = 0; t < table_count && unit != 0; t++) {
        double entries[LOOKUP_ENTRIES] = {0};
        for (size_t bit = 0; bit < 4; bit++) {
            double steps = numbers[4 * t + bit] / unit;
            for (size_t i = 0; i < (size_t)1 << bit; i++) {
                entries[i + ((size_t)1 << bit)] = entries[i] + MAX(steps, 0);
                entries[i] += MAX(-steps, 0);
            }
        }
        for (size_t i = 0; i < LOOKUP_ENTRIES; i++) query->tables[t * LOOKUP_ENTRIES + i] = (uint8_t)rint(entries[i]);
    }
    query->low = (float)(-2 * total);
    query->step = (float)(4 * unit);
}

const struct sign_query *sign_query_new(struct arena *arena, struct bytes bytes, const struct code_query *coded,
                                        unsigned effort)
{
    const struct signs *signs = (const void *)bytes.p;
    ASSERT(effort != 0 && signs_can_serve(coded));
    if (bytes.n == 0 || signs->dimensions != coded->count) return NULL;
    struct sign_query *query = ARENA_NEW(arena, struct sign_query);
    *query = (struct sign_query){signs, coded->kernels, coded->space.metric == METRIC_NEGATIVE_PRODUCT,
                                 ARENA_ARRAY(arena, uint8_t, signs->width / 4 * LOOKUP_ENTRIES)};
    float *numbers = ARENA_ARRAY(arena, float, signs->width);
    double square = 0, along_mean = 0, deviations = 0.45 * log(effort);
    for (size_t i = 0; i < coded->count; i++) {
        numbers[i] = (float)(coded->elements[i] - signs->numbers[i]);
        square += (double)numbers[i] * numbers[i];
        along_mean += coded->elements[i] * signs->numbers[i];
    }
    rotate(signs, numbers);
    fill_tables(query, numbers, signs->width / 4);
    query->allowance = (float)(2 * deviations * sqrt(square));
    query->term = query->is_product ? -2 * along_mean : square;
    return query;
}

VECTOR_LOOPS static uint32_t rows_within(const struct sign_query *query, const struct block *block,
                                         const uint16_t *sums, float limit)
{
    uint32_t rows = 0;
    for (uint32_t i = 0; i < BLOCK_ROWS; i++) {
        float product = block->factor[i] * (query->low + query->step * (float)sums[i]);
        rows |= (uint32_t)(block->term[i] - product - block->spread[i] * query->allowance <= limit) << i;
    }
    return rows;
}

uint32_t sign_query_block(const struct sign_query *query, size_t block, double score_max)
{
    const struct signs *signs = query->signs;
    ASSERT(block < signs->block_count);
    const struct block *rows = (const void *)((const uint8_t *)signs + block_offset(signs->width, block));
    uint16_t sums[BLOCK_ROWS];
    if (block + BLOCKS_AHEAD < signs->block_count)
        mem_prefetch((const uint8_t *)signs + block_offset(signs->width, block + BLOCKS_AHEAD),
                     sizeof *rows + signs->width / 8 * BLOCK_ROWS);
    query->kernels->add_lookups(rows->bits, query->tables, signs->width / 8, sums);
    return rows_within(query, rows, sums, (float)((query->is_product ? 2 : score_max) * score_max - query->term));
}
