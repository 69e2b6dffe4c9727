/* vector_functions.c - the distances, arithmetic and aggregates of the extension vector.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/func/type_functions.h"
#include "scalar/value/vector.h"

static bool check_dimensions(struct call *call, size_t a, size_t b)
{
    return a == b || sql_fail(call->context->error, "22000", "different vector dimensions %zu and %zu", a, b);
}

static bool set_element(struct call *call, float *element, double number)
{
    *element = (float)number;
    return isfinite(*element) || sql_fail(call->context->error, "22003", "value out of range: overflow");
}

/* Sums are taken in double precision, in which they can't overflow. */
static double dot(struct value a, struct value b)
{
    double sum = 0;
    for (size_t i = 0; i < vector_count(a); i++) sum += (double)vector_at(a, i) * vector_at(b, i);
    return sum;
}

enum { EUCLIDEAN, TAXICAB, COSINE, INNER_PRODUCT, NEGATIVE_INNER_PRODUCT };

static bool distance(struct call *call, const struct value *args, struct value *out)
{
    struct value a = args[0], b = args[1];
    int kind = call->function->variant;
    if (!check_dimensions(call, vector_count(a), vector_count(b))) return false;
    if (kind == INNER_PRODUCT || kind == NEGATIVE_INNER_PRODUCT)
        return give(out, value_float(kind == INNER_PRODUCT ? dot(a, b) : -dot(a, b)));
    if (kind == COSINE) {
        double lengths = sqrt(dot(a, a) * dot(b, b));
        return give(out, value_float(lengths == 0 ? NAN : 1 - fmax(-1, fmin(1, dot(a, b) / lengths))));
    }
    double sum = 0;
    for (size_t i = 0; i < vector_count(a); i++) {
        double difference = (double)vector_at(a, i) - vector_at(b, i);
        sum += kind == TAXICAB ? fabs(difference) : difference * difference;
    }
    return give(out, value_float(kind == TAXICAB ? sum : sqrt(sum)));
}

/* The condition by which a scan asks an approximate index (sql/bind/bind_nearest.c). It rules out no row by itself. */
static bool may_be_near(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_bool(true));
}

static bool arithmetic(struct call *call, const struct value *args, struct value *out)
{
    char sign = call->function->name[0];
    size_t count = vector_count(args[0]);
    float *elements = check_dimensions(call, count, vector_count(args[1])) ? vector_new(call->context, count, out)
                                                                           : NULL;
    for (size_t i = 0; elements != NULL && i < count; i++) {
        double a = vector_at(args[0], i), b = vector_at(args[1], i);
        if (!set_element(call, &elements[i], sign == '+' ? a + b : sign == '-' ? a - b : a * b)) return false;
        if (sign == '*' && elements[i] == 0 && a != 0 && b != 0)
            return sql_fail(call->context->error, "22003", "value out of range: underflow");
    }
    return elements != NULL;
}

static bool concatenate(struct call *call, const struct value *args, struct value *out)
{
    float *elements = vector_new(call->context, vector_count(args[0]) + vector_count(args[1]), out);
    if (elements == NULL) return false;
    memcpy(elements, args[0].p, args[0].n);
    memcpy(elements + vector_count(args[0]), args[1].p, args[1].n);
    return true;
}

static bool subvector(struct call *call, const struct value *args, struct value *out)
{
    int64_t first = args[1].i > 1 ? args[1].i - 1 : 0, end = args[1].i - 1 + args[2].i,
            count = (int64_t)vector_count(args[0]);
    if (end > count) end = count;
    float *elements = vector_new(call->context, end > first ? (size_t)(end - first) : 0, out);
    if (elements != NULL) memcpy(elements, args[0].p + (size_t)first * sizeof *elements, out->n);
    return elements != NULL;
}

static bool dimensions(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int((int64_t)vector_count(args[0])));
}

static bool norm(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_float(sqrt(dot(args[0], args[0]))));
}

static bool normalize(struct call *call, const struct value *args, struct value *out)
{
    double length = sqrt(dot(args[0], args[0]));
    float *elements = vector_new(call->context, vector_count(args[0]), out);
    for (size_t i = 0; elements != NULL && length > 0 && i < vector_count(args[0]); i++)
        elements[i] = (float)(vector_at(args[0], i) / length);
    return elements != NULL;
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
    if (!begin_rows(call, state, vector_count(args[0]), 1)) return false;
    for (size_t i = 0; i < vector_count(args[0]); i++) add_at(state, i, vector_at(args[0], i));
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
    float *elements = vector_new(call->context, state[SUMS].n / sizeof(double), out);
    for (size_t i = 0; elements != NULL && i < vector_count(*out); i++)
        if (!set_element(call, &elements[i],
                         sum_at(state, i) / (call->function->variant == 1 ? (double)state[ROWS].i : 1)))
            return false;
    return elements != NULL;
}

static const struct aggregate summing = {STATE_COUNT, sum_step, sum_combine, sum_finish};

#define DISTANCE(KIND, name, kind) KIND(name, distance, TYPE_FLOAT8, (TYPE_VECTOR, TYPE_VECTOR), .variant = (kind))

const struct function vector_functions[] = {
    ORDERING_OPERATORS(TYPE_VECTOR),
    DISTANCE(SQL_OPERATOR, "<->", EUCLIDEAN),
    DISTANCE(SQL_OPERATOR, "<+>", TAXICAB),
    DISTANCE(SQL_OPERATOR, "<=>", COSINE),
    DISTANCE(SQL_OPERATOR, "<#>", NEGATIVE_INNER_PRODUCT),
    DISTANCE(SQL_FUNCTION, "l2_distance", EUCLIDEAN),
    DISTANCE(SQL_FUNCTION, "l1_distance", TAXICAB),
    DISTANCE(SQL_FUNCTION, "cosine_distance", COSINE),
    DISTANCE(SQL_FUNCTION, "inner_product", INNER_PRODUCT),
    SQL_OPERATOR("<~>", may_be_near, TYPE_BOOL, (TYPE_VECTOR, TYPE_VECTOR), .flags = FUNCTION_HIDDEN),
    SQL_OPERATOR("+", arithmetic, TYPE_VECTOR, (TYPE_VECTOR, TYPE_VECTOR)),
    SQL_OPERATOR("-", arithmetic, TYPE_VECTOR, (TYPE_VECTOR, TYPE_VECTOR)),
    SQL_OPERATOR("*", arithmetic, TYPE_VECTOR, (TYPE_VECTOR, TYPE_VECTOR)),
    SQL_OPERATOR("||", concatenate, TYPE_VECTOR, (TYPE_VECTOR, TYPE_VECTOR)),
    SQL_FUNCTION("subvector", subvector, TYPE_VECTOR, (TYPE_VECTOR, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("vector_dims", dimensions, TYPE_INT4, (TYPE_VECTOR)),
    SQL_FUNCTION("vector_norm", norm, TYPE_FLOAT8, (TYPE_VECTOR)),
    SQL_FUNCTION("l2_normalize", normalize, TYPE_VECTOR, (TYPE_VECTOR)),
    SQL_AGGREGATE("sum", summing, TYPE_VECTOR, (TYPE_VECTOR)),
    SQL_AGGREGATE("avg", summing, TYPE_VECTOR, (TYPE_VECTOR), .variant = 1),
    {0},
};
