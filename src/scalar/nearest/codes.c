/* codes.c - makes the codes of vectors, and bounds distances by them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A dense code records how far it is from its vector, and so does the rounded query. The triangle inequality then bounds a
 * distance, and that of Cauchy and Schwarz a product. Bit strings are packed, and a sparse vector is its own code, so their
 * bounds are the distance. */
#include "scalar/nearest/codes.h"

#include <float.h>
#include <math.h>

#include "base/mutation.h"
#include "scalar/value/loops.h"
#include "scalar/value/sparse_vector.h"

#define SCORE_OF_NAN  (DBL_MAX / 2)
#define SCORE_OF_NULL DBL_MAX
/* More than the relative error of a sum of 16,000 doubles, here or in SQL's functions; and its square root. */
#define ROUNDING      1e-10
#define ROUNDING_ROOT 1e-5

enum { LANES = 8, CODED_BITS_MAX = 64000 };

static const struct score_bounds unbounded = {-INFINITY, INFINITY};

static struct score_bounds around(double score, double error)
{
    return (struct score_bounds){score - error, score + error};
}

/* ---- dense vectors ---- */

/* What the elements are multiplied by. */
static double scale_of(enum vector_metric metric, struct value vector)
{
    if (metric != METRIC_COSINE) return 1;
    double square = 0;
    for (size_t i = 0; i < vector_count(vector); i++) square += (double)vector_at(vector, i) * vector_at(vector, i);
    return square != 0 ? 1 / sqrt(square) : 0;
}

static struct value dense_code(struct arena *arena, enum vector_metric metric, struct value vector)
{
    size_t count = vector_count(vector);
    uint8_t *code = arena_alloc(arena, sizeof(struct code_header) + count), *bytes = code + sizeof(struct code_header);
    double scale = scale_of(metric, vector), square = 0, error = 0;
    float low = FLT_MAX, high = -FLT_MAX;
    for (size_t i = 0; i < count; i++) {
        low = MIN(low, vector_at(vector, i));
        high = MAX(high, vector_at(vector, i));
    }
    struct code_header header = {.low = (float)(low * scale),
                                 .step = (float)(((double)high - low) * scale / UINT8_MAX)};
    double steps_in_one = high > low ? UINT8_MAX / ((double)high - low) : 0;
    for (size_t i = 0; i < count; i++) {
        double element = vector_at(vector, i), steps = rint((element - low) * steps_in_one);
        double coded = header.low + header.step * steps, miss = coded - element * scale;
        bytes[i] = (uint8_t)steps;
        square += coded * coded;
        error += metric == METRIC_L1 ? fabs(miss) : miss * miss;
    }
    header.length = sqrt(square);
    header.error = metric == METRIC_L1 ? error : sqrt(error);
    if (MUTATION("vector_code_believed")) header.error = 0;
    memcpy(code, &header, sizeof header);
    return value_bytes(bytes_of(code, sizeof header + count));
}

static bool round_query(struct code_query *query, struct arena *arena, struct value vector)
{
    size_t count = query->count = vector_count(vector);
    double *elements = ARENA_ARRAY(arena, double, count), scale = scale_of(query->space.metric, vector);
    int16_t *steps = ARENA_ARRAY(arena, int16_t, count);
    double largest = 0, square = 0, error = 0;
    for (size_t i = 0; i < count; i++) {
        elements[i] = vector_at(vector, i) * scale;
        largest = MAX(largest, fabs(elements[i]));
    }
    query->step = largest != 0 ? largest / INT16_MAX : 1;
    for (size_t i = 0; i < count; i++) {
        steps[i] = (int16_t)rint(elements[i] / query->step);
        double rounded = steps[i] * query->step;
        query->step_sum += steps[i];
        square += rounded * rounded;
        error += (rounded - elements[i]) * (rounded - elements[i]);
    }
    query->elements = elements;
    query->steps = steps;
    query->length = sqrt(square);
    query->error = sqrt(error);
    return scale != 0;
}

VECTOR_LOOPS static double l1_to_code(const double *elements, size_t count, double low, double step,
                                      const uint8_t *bytes)
{
    double sums[LANES] = {0}, sum = 0;
    size_t i = 0;
    for (; i + LANES <= count; i += LANES)
        for (size_t k = 0; k < LANES; k++) sums[k] += fabs(low + step * bytes[i + k] - elements[i + k]);
    for (; i < count; i++) sum += fabs(low + step * bytes[i] - elements[i]);
    for (size_t k = 0; k < LANES; k++) sum += sums[k];
    return sum;
}

static struct score_bounds dense_bounds(const struct code_query *query, struct value code)
{
    struct code_header row;
    if (code.n != sizeof row + query->count) return unbounded;
    memcpy(&row, code.p, sizeof row);
    const uint8_t *bytes = code.p + sizeof row;
    if (query->space.metric == METRIC_COSINE && row.length == 0) return around(SCORE_OF_NAN, 0);
    if (query->space.metric == METRIC_L1) {
        double distance = l1_to_code(query->elements, query->count, row.low, row.step, bytes);
        return around(distance, row.error + ROUNDING * (distance + row.error));
    }
    double steps = (double)query->kernels->dot(bytes, query->steps, query->count);
    double product = query->step * (row.low * query->step_sum + row.step * steps), longest = row.length + row.error;
    if (query->space.metric == METRIC_NEGATIVE_PRODUCT)
        return around(-product, row.error * query->length + (query->error + ROUNDING * query->length) * longest);
    double square = query->length * query->length + row.length * row.length - 2 * product;
    return around(sqrt(MAX(square, 0)), row.error + query->error + ROUNDING_ROOT * (query->length + longest));
}

/* ---- bit strings: a word for the length, and then the bits, unless they are too many ---- */

static struct value bit_code(struct arena *arena, struct value bits)
{
    size_t count = bits.n <= CODED_BITS_MAX ? bits.n : 0, word_count = 1 + (count + 63) / 64;
    uint64_t *words = ARENA_ARRAY(arena, uint64_t, word_count);
    words[0] = bits.n;
    for (size_t i = 0; i < count; i++) words[1 + i / 64] |= (uint64_t)(bits.p[i] & 1) << i % 64;
    return value_bytes(bytes_of(words, word_count * sizeof *words));
}

static struct score_bounds bit_bounds(const struct code_query *query, struct value code)
{
    size_t shared = 0, different = 0;
    if (code.n != query->code.n || get_u64(code.p) != get_u64(query->code.p)) return unbounded;
    for (size_t at = sizeof(uint64_t); at < code.n; at += sizeof(uint64_t)) {
        uint64_t a = get_u64(code.p + at), b = get_u64(query->code.p + at);
        shared += (size_t)__builtin_popcountll(a & b);
        different += (size_t)__builtin_popcountll(a ^ b);
    }
    return around(bit_distance(query->space.metric, shared, different), 0);
}

/* ---- all types ---- */

struct value vector_code(struct arena *arena, struct vector_space space, struct value vector)
{
    if (vector.null || space.type == TYPE_SPARSEVEC) return vector;
    if (!space_is_dense(space)) return bit_code(arena, vector);
    return dense_code(arena, space.metric, vector_widen(arena, space.type, vector));
}

bool code_query_init(struct code_query *query, struct arena *arena, struct vector_space space, struct value vector)
{
    if (vector.null) return false;
    *query = (struct code_query){space, kernels_of_processor(), vector_code(arena, space, vector)};
    if (space_is_dense(space)) return round_query(query, arena, vector_widen(arena, space.type, vector));
    return space.type == TYPE_SPARSEVEC || vector.n <= CODED_BITS_MAX;
}

struct score_bounds code_bounds(const struct code_query *query, struct value code)
{
    if (code.null) return around(SCORE_OF_NULL, 0);
    if (space_is_dense(query->space)) return dense_bounds(query, code);
    if (query->space.type != TYPE_SPARSEVEC) return bit_bounds(query, code);
    if (code.n < sizeof(uint32_t) || sparse_dimensions(code) != sparse_dimensions(query->code)) return unbounded;
    double distance = sparse_distance(query->space.metric, code, query->code);
    return around(isnan(distance) ? SCORE_OF_NAN : distance, 0);
}
