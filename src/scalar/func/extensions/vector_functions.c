/* vector_functions.c - the distances, arithmetic and aggregates of the extension vector.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/extensions/vector_functions.h"

#include <math.h>

#include "scalar/func/registry.h"
#include "scalar/func/type_functions.h"
#include "scalar/value/sparse_vector.h"

static uint32_t type_of(const struct call *call) { return call->function->parameters[0]; }

static struct value widened(struct call *call, struct value value)
{
    return vector_widen(call->context->arena, type_of(call), value);
}

static float *new_result(struct call *call, size_t count, struct value *out)
{
    return vector_new(call->context, type_of(call), count, out);
}

static bool finish_result(struct call *call, const float *elements, struct value *out)
{
    return elements != NULL && vector_narrow(call->context, type_of(call), out);
}

static bool check_dimensions(struct call *call, size_t a, size_t b)
{
    return a == b ||
           sql_fail(call->context->error, "22000", "different %s %s %zu and %zu", type_info(type_of(call))->name,
                    type_of(call) == TYPE_BIT ? "lengths" : "dimensions", a, b);
}

static bool set_element(struct call *call, float *element, double number)
{
    *element = vector_round(type_of(call), number);
    return isfinite(*element) || sql_fail(call->context->error, "22003", "value out of range: overflow");
}

/* ---- distances ---- */

/* Sums are taken in double precision, in which they can't overflow. */
static double dot(struct value a, struct value b)
{
    double sum = 0;
    for (size_t i = 0; i < vector_count(a); i++) sum += (double)vector_at(a, i) * vector_at(b, i);
    return sum;
}

static double cosine_distance(double product, double squares)
{
    return squares == 0 ? NAN : 1 - fmax(-1, fmin(1, product / sqrt(squares)));
}

static double dense_distance(enum vector_metric metric, struct value a, struct value b)
{
    if (metric == METRIC_NEGATIVE_PRODUCT) return -dot(a, b);
    if (metric == METRIC_COSINE) return cosine_distance(dot(a, b), dot(a, a) * dot(b, b));
    double sum = 0;
    for (size_t i = 0; i < vector_count(a); i++) {
        double difference = (double)vector_at(a, i) - vector_at(b, i);
        sum += metric == METRIC_L1 ? fabs(difference) : difference * difference;
    }
    return metric == METRIC_L1 ? sum : sqrt(sum);
}

double sparse_distance(enum vector_metric metric, struct value a, struct value b)
{
    static const struct sparse_element end = {UINT32_MAX};
    double sum = 0, square_a = 0, square_b = 0;
    for (size_t i = 0, k = 0; i < sparse_count(a) || k < sparse_count(b);) {
        struct sparse_element of_a = i < sparse_count(a) ? sparse_at(a, i) : end;
        struct sparse_element of_b = k < sparse_count(b) ? sparse_at(b, k) : end;
        bool takes_a = of_a.position <= of_b.position, takes_b = of_b.position <= of_a.position;
        double x = takes_a ? of_a.number : 0, y = takes_b ? of_b.number : 0;
        sum += metric == METRIC_L1 ? fabs(x - y) : metric == METRIC_L2 ? (x - y) * (x - y) : x * y;
        square_a += x * x;
        square_b += y * y;
        i += takes_a;
        k += takes_b;
    }
    if (metric == METRIC_COSINE) return cosine_distance(sum, square_a * square_b);
    return metric == METRIC_L1 ? sum : metric == METRIC_L2 ? sqrt(sum) : -sum;
}

static bool distance(struct call *call, const struct value *args, struct value *out)
{
    enum vector_metric metric = call->function->variant;
    struct value a = widened(call, args[0]), b = widened(call, args[1]);
    if (type_of(call) == TYPE_SPARSEVEC)
        return check_dimensions(call, sparse_dimensions(a), sparse_dimensions(b)) &&
               give(out, value_float(sparse_distance(metric, a, b)));
    if (type_of(call) != TYPE_BIT)
        return check_dimensions(call, vector_count(a), vector_count(b)) &&
               give(out, value_float(dense_distance(metric, a, b)));
    if (!check_dimensions(call, a.n, b.n)) return false;
    size_t shared = 0, different = 0;
    for (size_t i = 0; i < a.n; i++) {
        shared += a.p[i] & b.p[i] & 1;
        different += a.p[i] != b.p[i];
    }
    return give(out, value_float(bit_distance(metric, shared, different)));
}

static bool inner_product(struct call *call, const struct value *args, struct value *out)
{
    return distance(call, args, out) && give(out, value_float(-out->f));
}

bool vector_metric_of(const struct function *function, enum vector_metric *out)
{
    if (function->scalar != distance) return false;
    *out = function->variant;
    return true;
}

/* ---- other functions ---- */

static bool arithmetic(struct call *call, const struct value *args, struct value *out)
{
    char sign = call->function->name[0];
    struct value left = widened(call, args[0]), right = widened(call, args[1]);
    size_t count = vector_count(left);
    float *elements = check_dimensions(call, count, vector_count(right)) ? new_result(call, count, out) : NULL;
    for (size_t i = 0; elements != NULL && i < count; i++) {
        double a = vector_at(left, i), b = vector_at(right, i);
        if (!set_element(call, &elements[i], sign == '+' ? a + b : sign == '-' ? a - b : a * b)) return false;
        if (sign == '*' && elements[i] == 0 && a != 0 && b != 0)
            return sql_fail(call->context->error, "22003", "value out of range: underflow");
    }
    return finish_result(call, elements, out);
}

static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    struct value a = widened(call, args[0]), b = widened(call, args[1]);
    float *elements = new_result(call, vector_count(a) + vector_count(b), out);
    if (elements == NULL) return false;
    memcpy(elements, a.p, a.n);
    memcpy(elements + vector_count(a), b.p, b.n);
    return finish_result(call, elements, out);
}

static bool subvector(struct call *call, const struct value *args, struct value *out)
{
    struct value vector = widened(call, args[0]);
    int64_t first = args[1].i > 1 ? args[1].i - 1 : 0, end = args[1].i - 1 + args[2].i,
            count = (int64_t)vector_count(vector);
    if (end > count) end = count;
    float *elements = new_result(call, end > first ? (size_t)(end - first) : 0, out);
    if (elements != NULL) memcpy(elements, vector.p + (size_t)first * sizeof *elements, out->n);
    return finish_result(call, elements, out);
}

static bool dimensions(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int((int64_t)vector_count(widened(call, args[0]))));
}

static double sparse_length(struct value sparse)
{
    return sqrt(-sparse_distance(METRIC_NEGATIVE_PRODUCT, sparse, sparse));
}

static bool norm(struct call *call, const struct value *args, struct value *out)
{
    struct value vector = widened(call, args[0]);
    return give(out, value_float(type_of(call) == TYPE_SPARSEVEC ? sparse_length(vector) : sqrt(dot(vector, vector))));
}

static bool normalize(struct call *call, const struct value *args, struct value *out)
{
    struct value vector = widened(call, args[0]);
    double length = sqrt(dot(vector, vector));
    float *elements = new_result(call, vector_count(vector), out);
    for (size_t i = 0; elements != NULL && length > 0 && i < vector_count(vector); i++)
        elements[i] = (float)(vector_at(vector, i) / length);
    return finish_result(call, elements, out);
}

static bool normalize_sparse(struct call *call, const struct value *args, struct value *out)
{
    size_t count = sparse_count(args[0]);
    double length = sparse_length(args[0]);
    struct sparse_element *elements = ARENA_ARRAY(call->context->arena, struct sparse_element, count + 1);
    for (size_t i = 0; i < count; i++) {
        elements[i] = sparse_at(args[0], i);
        elements[i].number = (float)(elements[i].number / length);
    }
    return sparse_make(call->context, (int64_t)sparse_dimensions(args[0]), elements, count, out);
}

static bool binary_quantize(struct call *call, const struct value *args, struct value *out)
{
    struct value vector = widened(call, args[0]);
    uint8_t *bits = arena_alloc(call->context->arena, vector_count(vector));
    for (size_t i = 0; i < vector_count(vector); i++) bits[i] = vector_at(vector, i) > 0 ? '1' : '0';
    return give(out, value_bytes(bytes_of(bits, vector_count(vector))));
}

/* ---- sum and avg: the number of rows, and a double for each dimension ---- */

enum { ROWS, SUMS, STATE_COUNT };

static double sum_at(const struct value *state, size_t position)
{
    double sum;
    memcpy(&sum, state[SUMS].p + position * sizeof sum, sizeof sum);
    return sum;
}

static bool begin_rows(struct call *call, struct value *state, size_t count, int64_t rows)
{
    if (state[ROWS].i == 0)
        state[SUMS] = value_bytes(bytes_of(ARENA_ARRAY(call->state_arena, double, count), count * sizeof(double)));
    state[ROWS].i += rows;
    return check_dimensions(call, state[SUMS].n / sizeof(double), count);
}

static void add_at(struct value *state, size_t position, double number)
{
    number += sum_at(state, position);
    memcpy((uint8_t *)state[SUMS].p + position * sizeof number, &number, sizeof number);
}

static bool sum_step(struct call *call, struct value *state, const struct value *args)
{
    struct value vector = widened(call, args[0]);
    if (!begin_rows(call, state, vector_count(vector), 1)) return false;
    for (size_t i = 0; i < vector_count(vector); i++) add_at(state, i, vector_at(vector, i));
    return true;
}

static bool sum_combine(struct call *call, struct value *state, const struct value *other)
{
    size_t count = other[SUMS].n / sizeof(double);
    if (other[ROWS].i != 0 && !begin_rows(call, state, count, other[ROWS].i)) return false;
    for (size_t i = 0; i < count; i++) add_at(state, i, sum_at(other, i));
    return true;
}

/* The variant is 1 for the average. */
static bool sum_finish(struct call *call, const struct value *state, struct value *out)
{
    if (state[ROWS].i == 0) return give(out, value_null());
    float *elements = new_result(call, state[SUMS].n / sizeof(double), out);
    for (size_t i = 0; elements != NULL && i < vector_count(*out); i++)
        if (!set_element(call, &elements[i],
                         sum_at(state, i) / (call->function->variant == 1 ? (double)state[ROWS].i : 1)))
            return false;
    return finish_result(call, elements, out);
}

static const struct aggregate summing = {STATE_COUNT, sum_step, sum_combine, sum_finish};

#define DISTANCE(KIND, name, type, metric) KIND(name, distance, TYPE_FLOAT8, (type, type), .variant = (metric))
#define DISTANCES(type)                                                                             \
    DISTANCE(SQL_OPERATOR, "<->", type, METRIC_L2), DISTANCE(SQL_OPERATOR, "<+>", type, METRIC_L1), \
        DISTANCE(SQL_OPERATOR, "<=>", type, METRIC_COSINE),                                         \
        DISTANCE(SQL_OPERATOR, "<#>", type, METRIC_NEGATIVE_PRODUCT),                               \
        DISTANCE(SQL_FUNCTION, "l2_distance", type, METRIC_L2),                                     \
        DISTANCE(SQL_FUNCTION, "l1_distance", type, METRIC_L1),                                     \
        DISTANCE(SQL_FUNCTION, "cosine_distance", type, METRIC_COSINE),                             \
        SQL_FUNCTION("inner_product", inner_product, TYPE_FLOAT8, (type, type), .variant = METRIC_NEGATIVE_PRODUCT)
#define DENSE_FUNCTIONS(type, norm_name)                                                                           \
    SQL_OPERATOR("+", arithmetic, type, (type, type)), SQL_OPERATOR("-", arithmetic, type, (type, type)),          \
        SQL_OPERATOR("*", arithmetic, type, (type, type)), SQL_OPERATOR("||", concatenate, type, (type, type)),    \
        SQL_FUNCTION("subvector", subvector, type, (type, TYPE_INT4, TYPE_INT4)),                                  \
        SQL_FUNCTION("vector_dims", dimensions, TYPE_INT4, (type)),                                                \
        SQL_FUNCTION(norm_name, norm, TYPE_FLOAT8, (type)), SQL_FUNCTION("l2_normalize", normalize, type, (type)), \
        SQL_AGGREGATE("sum", summing, type, (type)), SQL_AGGREGATE("avg", summing, type, (type), .variant = 1)

/* The oids of later extensions' functions depend on the length of this table. */
const struct function vector_functions[] = {
    ORDERING_OPERATORS(TYPE_VECTOR),
    DISTANCES(TYPE_VECTOR),
    DISTANCE(SQL_OPERATOR, "<~>", TYPE_BIT, METRIC_HAMMING),
    DENSE_FUNCTIONS(TYPE_VECTOR, "vector_norm"),
    {0},
};

static const struct function additions[] = {
    ORDERING_OPERATORS(TYPE_HALFVEC),
    DISTANCES(TYPE_HALFVEC),
    DENSE_FUNCTIONS(TYPE_HALFVEC, "l2_norm"),
    ORDERING_OPERATORS(TYPE_SPARSEVEC),
    DISTANCES(TYPE_SPARSEVEC),
    SQL_FUNCTION("l2_norm", norm, TYPE_FLOAT8, (TYPE_SPARSEVEC)),
    SQL_FUNCTION("l2_normalize", normalize_sparse, TYPE_SPARSEVEC, (TYPE_SPARSEVEC)),
    SQL_FUNCTION("binary_quantize", binary_quantize, TYPE_BIT, (TYPE_VECTOR)),
    SQL_FUNCTION("binary_quantize", binary_quantize, TYPE_BIT, (TYPE_HALFVEC)),
    DISTANCE(SQL_OPERATOR, "<%>", TYPE_BIT, METRIC_JACCARD),
    DISTANCE(SQL_FUNCTION, "hamming_distance", TYPE_BIT, METRIC_HAMMING),
    DISTANCE(SQL_FUNCTION, "jaccard_distance", TYPE_BIT, METRIC_JACCARD),
};

void vector_functions_add(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(additions); i++) function_add(additions[i], extension_named("vector"));
}
