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
 *   twice the negative product  -2 <r, mean>     -2 <query, mean>
 *
 * A row's *head* is its first m signs. Scale q so that its numbers have a variance of 1, and let the *mismatch* be the sum of their
 * sizes where the head has the other sign. Its mean is m (1 - cos(r, q)) / sqrt(2 pi), and its square root is nearly normal, with a
 * deviation of at most MISMATCH_DEVIATION. So the lowest mismatch in a block bounds the cosines of its rows. Rows of like lengths
 * and terms share a block, so that this also bounds their scores. All these chances come from the rotation, and none from the data. */
#include "scalar/nearest/signs.h"

#include <math.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"

/* Within these lengths, squares fit a float. */
#define LENGTH_MIN         1e-12
#define LENGTH_MAX         1e12

#define MISMATCH_DEVIATION 0.46
#define COSINE_MAX         1.001f /* with room for rounding */

enum { DIMENSIONS_MIN = 64, ROWS_MIN = 256, SAMPLES = 2048, ROUNDS = 4 };
enum { HEAD_ONE_IN = 5, HEAD_LINES_MIN = 8, HEADS_AHEAD = 8, BLOCKS_AHEAD = 2 };
_Static_assert(PACKED_ROWS_MAX - 1 <= UINT16_MAX, "a row's number has 16 bits");

/* Four arrays follow it, each with an item for each block. A line has 8 signs of each of a block's rows. */
struct signs {
    size_t dimensions, width; /* the width has whole bytes */
    size_t head_lines, tail_lines;
    size_t block_count, blind_count; /* a blind block has a row without signs */
    size_t extremes_at, rows_at, heads_at, tails_at, size;
    float numbers[]; /* `width` of the mean, and then of 1 or -1 for each round of the rotation */
};

struct extremes {
    float term_min, length_max;
};

/* The term is -INFINITY for a row without signs, which is never ruled out, and NaN where there is no row. */
struct tail {
    float term[BLOCK_ROWS], factor[BLOCK_ROWS], spread[BLOCK_ROWS];
    uint8_t bits[]; /* as kernels.add_lookups takes them */
};

static size_t head_size(const struct signs *signs) { return signs->head_lines * BLOCK_ROWS; }
static size_t tail_size(const struct signs *signs) { return sizeof(struct tail) + signs->tail_lines * BLOCK_ROWS; }
static void *part_at(const struct signs *signs, size_t offset) { return (uint8_t *)signs + offset; }
static struct extremes *extremes_of(const struct signs *signs) { return part_at(signs, signs->extremes_at); }
static uint16_t *rows_of(const struct signs *signs) { return part_at(signs, signs->rows_at); }

static uint8_t *head_of(const struct signs *signs, size_t block)
{
    return part_at(signs, signs->heads_at + block * head_size(signs));
}

static struct tail *tail_of(const struct signs *signs, size_t block)
{
    return part_at(signs, signs->tails_at + block * tail_size(signs));
}

static void lay_out(struct signs *signs, size_t dimensions, size_t row_count)
{
    size_t lines = (dimensions + 7) / 8, blocks = (row_count + BLOCK_ROWS - 1) / BLOCK_ROWS;
    size_t head_lines = MAX((lines + HEAD_ONE_IN - 1) / HEAD_ONE_IN, MIN(lines / 2, (size_t)HEAD_LINES_MIN));
    *signs = (struct signs){dimensions, lines * 8, head_lines, lines - head_lines, blocks};
    signs->extremes_at = sizeof *signs + (1 + ROUNDS) * signs->width * sizeof(float);
    signs->rows_at = signs->extremes_at + blocks * sizeof(struct extremes);
    signs->heads_at = signs->rows_at + blocks * BLOCK_ROWS * sizeof(uint16_t);
    signs->tails_at = signs->heads_at + blocks * head_size(signs);
    signs->size = signs->tails_at + blocks * tail_size(signs);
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

struct measured_row {
    float length, term;
    uint16_t number;
};

static struct measured_row measure_row(const struct signs *signs, enum vector_metric metric, uint16_t number,
                                       struct value code, float *numbers)
{
    double error, along_mean = 0, square = 0;
    if (!decode(signs, code, numbers, &error)) return (struct measured_row){-1, -INFINITY, number};
    for (size_t i = 0; i < signs->width; i++) {
        double centred = numbers[i] - signs->numbers[i];
        square += centred * centred;
        along_mean += centred * signs->numbers[i];
    }
    return (struct measured_row){(float)sqrt(square),
                                 (float)(metric == METRIC_NEGATIVE_PRODUCT ? -2 * along_mean : square), number};
}

static int by_length(const void *left, const void *right)
{
    const struct measured_row *a = left, *b = right;
    return a->length < b->length ? -1 : a->length > b->length ? 1 : a->number - b->number;
}

static int by_term(const void *left, const void *right)
{
    const struct measured_row *a = left, *b = right;
    return a->term < b->term ? -1 : a->term > b->term ? 1 : a->number - b->number;
}

/* Only a product's term does not follow from the length. */
static void order_rows(enum vector_metric metric, struct measured_row *rows, size_t count)
{
    size_t run = BLOCK_ROWS * (size_t)ceil(sqrt((double)count / BLOCK_ROWS));
    qsort(rows, count, sizeof *rows, by_length);
    for (size_t i = 0; i < count && metric == METRIC_NEGATIVE_PRODUCT; i += run)
        qsort(rows + i, MIN(run, count - i), sizeof *rows, by_term);
}

static void add_row(struct signs *signs, size_t place, struct measured_row row, struct value code, float *numbers)
{
    size_t width = signs->width, block = place / BLOCK_ROWS, lane = place % BLOCK_ROWS;
    struct extremes *extremes = &extremes_of(signs)[block];
    struct tail *tail = tail_of(signs, block);
    double error, square = 0, sum = 0;
    rows_of(signs)[place] = row.number;
    tail->term[lane] = row.term;
    extremes->term_min = lane == 0 ? row.term : MIN(extremes->term_min, row.term);
    extremes->length_max = MAX(extremes->length_max, row.length);
    if (!decode(signs, code, numbers, &error)) {
        signs->blind_count += lane == 0;
        return;
    }
    for (size_t i = 0; i < width; i++) numbers[i] -= signs->numbers[i];
    rotate(signs, numbers);
    for (size_t line = 0; line < width / 8; line++) {
        unsigned byte = 0;
        for (size_t bit = 0; bit < 8; bit++) {
            double number = numbers[line * 8 + bit];
            byte |= (unsigned)(number > 0) << bit;
            square += number * number;
            sum += fabs(number);
        }
        if (line < signs->head_lines) head_of(signs, block)[line * BLOCK_ROWS + lane] = (uint8_t)byte;
        else tail->bits[(line - signs->head_lines) * BLOCK_ROWS + lane] = (uint8_t)byte;
    }
    double factor = sum != 0 ? square / sum : 0;
    tail->factor[lane] = (float)factor;
    tail->spread[lane] = (float)sqrt((fabs(factor * factor * (double)width - square) + error * error) /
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
    ASSERT(out->n == 0 && space_is_dense(space) && count <= PACKED_ROWS_MAX);
    size_t code_bytes = 0;
    for (size_t row = 0; row < count && code_bytes == 0; row++) code_bytes = packed_value_at(codes, row).n;
    if (count < ROWS_MIN || code_bytes < sizeof(struct code_header) + DIMENSIONS_MIN) return;
    struct signs layout;
    lay_out(&layout, code_bytes - sizeof(struct code_header), count);
    if (layout.size > codes->bytes) return;
    struct signs *signs = memset(buf_extend(out, layout.size), 0, layout.size);
    size_t width = layout.width;
    *signs = layout;
    for (size_t i = width; i < (1 + ROUNDS) * width; i++) signs->numbers[i] = hash_u64(i) >> 63 != 0 ? 1 : -1;
    struct arena arena = {0};
    float *numbers = ARENA_ARRAY(&arena, float, width);
    find_mean(signs, codes, count, numbers);
    struct measured_row *rows = ARENA_ARRAY(&arena, struct measured_row, count);
    for (size_t i = 0; i < count; i++)
        rows[i] = measure_row(signs, space.metric, (uint16_t)i, packed_value_at(codes, i), numbers);
    order_rows(space.metric, rows, count);
    for (size_t i = 0; i < count; i++) add_row(signs, i, rows[i], packed_value_at(codes, rows[i].number), numbers);
    for (size_t i = count; i % BLOCK_ROWS != 0; i++) tail_of(signs, i / BLOCK_ROWS)->term[i % BLOCK_ROWS] = NAN;
    arena_deinit(&arena);
}

/* ---- searching ---- */

struct rated_block {
    float low; /* its rows are unlikely to be below this, without the query's term */
    uint32_t number;
};

struct sign_query {
    const struct signs *signs;
    const struct kernels *kernels;
    bool is_product;
    uint8_t *tables;
    float low, step; /* 2 <s, q> is low + step * the sum of a row's entries */
    float allowance; /* for each unit of spread */
    double term;
    struct rated_block *blocks; /* those that are neither read nor ruled out; the chosen ones come first */
    size_t block_count, chosen_count;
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

/* The sum of a head that has all signs of the query. */
static unsigned best_head_sum(const struct sign_query *query)
{
    unsigned sum = 0;
    for (size_t t = 0; t < 2 * query->signs->head_lines; t++) {
        uint8_t best = 0;
        for (size_t i = 0; i < LOOKUP_ENTRIES; i++) best = MAX(best, query->tables[t * LOOKUP_ENTRIES + i]);
        sum += best;
    }
    return sum;
}

/* The mismatch is scaled here so that its mean is 1 - cos(r, q). */
VECTOR_LOOPS static void rate_blocks(struct sign_query *query, double length, double deviations)
{
    const struct signs *signs = query->signs;
    const struct extremes *extremes = extremes_of(signs);
    double scale = sqrt(2 * M_PI) / (double)(8 * signs->head_lines);
    float step = length != 0 ? (float)(scale * query->step / 4 * sqrt((double)signs->width) / length) : 0;
    float allowance = (float)(deviations * MISMATCH_DEVIATION * sqrt(scale)), twice_length = (float)(2 * length);
    unsigned best = best_head_sum(query);
    for (uint32_t block = 0; block < signs->block_count; block++) {
        uint16_t sums[BLOCK_ROWS], highest = 0;
        const uint8_t *later = head_of(signs, MIN(block + HEADS_AHEAD, signs->block_count - 1));
        query->kernels->add_lookups(head_of(signs, block), query->tables, signs->head_lines, later, sums);
        for (size_t i = 0; i < BLOCK_ROWS; i++) highest = MAX(highest, sums[i]);
        query->blocks[block] = (struct rated_block){step * (float)(best - highest), block};
    }
    for (size_t block = 0; block < signs->block_count; block++) {
        float root = sqrtf(query->blocks[block].low) - allowance;
        float cosine = root > 0 ? MAX(COSINE_MAX - root * root, 0) : COSINE_MAX;
        query->blocks[block].low = extremes[block].term_min - twice_length * extremes[block].length_max * cosine;
    }
    query->block_count = signs->block_count;
}

struct sign_query *sign_query_new(struct arena *arena, struct bytes bytes, const struct code_query *coded,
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
    query->blocks = arena_alloc(arena, signs->block_count * sizeof *query->blocks);
    rate_blocks(query, sqrt(square), 1.2 + 0.3 * log(effort));
    return query;
}

static float limit_of(const struct sign_query *query, double score_max)
{
    return (float)((query->is_product ? 2 : score_max) * score_max - query->term);
}

/* In a heap with the highest at its top, puts the block in place of the one at `at`. */
static void sift_down(struct rated_block *heap, size_t count, size_t at, struct rated_block block)
{
    for (size_t child = 2 * at + 1; child < count; at = child, child = 2 * at + 1) {
        child += child + 1 < count && heap[child + 1].low > heap[child].low;
        if (heap[child].low <= block.low) break;
        heap[at] = heap[child];
    }
    heap[at] = block;
}

size_t sign_query_choose(struct sign_query *query, size_t count_max, double score_max)
{
    struct rated_block *blocks = query->blocks;
    float limit = limit_of(query, score_max);
    size_t count = 0;
    ASSERT(count_max != 0);
    for (size_t i = 0; i < query->block_count; i++)
        if (blocks[i].low <= limit) blocks[count++] = blocks[i];
    size_t chosen = count_max < count ? MIN(count_max + query->signs->blind_count, count) : count;
    for (size_t i = chosen / 2; i > 0 && chosen < count; i--) sift_down(blocks, chosen, i - 1, blocks[i - 1]);
    for (size_t i = chosen; i < count; i++) {
        struct rated_block block = blocks[i];
        if (block.low >= blocks[0].low) continue;
        blocks[i] = blocks[0];
        sift_down(blocks, chosen, 0, block);
    }
    query->block_count = count;
    query->chosen_count = chosen;
    return chosen;
}

VECTOR_LOOPS static uint32_t lanes_within(const struct sign_query *query, size_t block, size_t later, float limit)
{
    const struct signs *signs = query->signs;
    const struct tail *tail = tail_of(signs, block);
    uint16_t head_sums[BLOCK_ROWS], tail_sums[BLOCK_ROWS];
    uint32_t lanes = 0;
    query->kernels->add_lookups(head_of(signs, block), query->tables, signs->head_lines, head_of(signs, later),
                                head_sums);
    query->kernels->add_lookups(tail->bits, query->tables + signs->head_lines * 2 * LOOKUP_ENTRIES, signs->tail_lines,
                                tail_of(signs, later)->bits, tail_sums);
    mem_prefetch(tail_of(signs, later), sizeof *tail);
    for (uint32_t i = 0; i < BLOCK_ROWS; i++) {
        float product = tail->factor[i] * (query->low + query->step * (float)(uint16_t)(head_sums[i] + tail_sums[i]));
        lanes |= (uint32_t)(tail->term[i] - product - tail->spread[i] * query->allowance <= limit) << i;
    }
    return lanes;
}

size_t sign_query_read(struct sign_query *query, double score_max, uint32_t out[BLOCK_ROWS])
{
    const struct signs *signs = query->signs;
    float limit = limit_of(query, score_max);
    size_t count = 0;
    ASSERT(query->chosen_count != 0);
    size_t later = query->blocks[MIN(query->chosen_count - 1, (size_t)BLOCKS_AHEAD)].number;
    struct rated_block block = *query->blocks++;
    query->block_count--;
    query->chosen_count--;
    if (block.low > limit) return 0;
    for (uint32_t lanes = lanes_within(query, block.number, later, limit); lanes != 0; lanes &= lanes - 1)
        out[count++] = rows_of(signs)[(size_t)block.number * BLOCK_ROWS + (size_t)__builtin_ctz(lanes)];
    return count;
}
