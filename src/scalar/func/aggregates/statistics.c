/* statistics.c - variance, covariance and linear regression.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/func/func_internal.h"
#include "scalar/func/numbers/numeric_math.h"

/* The variant of a measure of spread. */
enum { OF_SAMPLE = 1, ROOT = 2 };

/* ---- exact input: the state is the count, the sum and the sum of squares ---- */

static bool exact_combine(struct call *call, struct value *state, const struct value *other)
{
    for (size_t i = 0; i < 3; i++) {
        struct value sum;
        if (!numeric_add(call->context, state[i], other[i], &sum)) return false;
        if (sum.n != 0 && sum.n <= state[i].n) sum.p = memmove((uint8_t *)state[i].p, sum.p, sum.n);
        else sum = value_copy(call->state_arena, sum);
        state[i] = sum;
    }
    return true;
}

static bool exact_step(struct call *call, struct value *state, const struct value *args)
{
    struct value row[] = {value_int(1), args[0], args[0]};
    if (2 * args[0].scale > NUMERIC_SCALE_MAX) /* its square would be rounded */
        return sql_unsupported(call->context->error, "the variance of a number with over 8,191 decimal places");
    return numeric_multiply(call->context, args[0], args[0], &row[2]) && exact_combine(call, state, row);
}

static bool exact_finish(struct call *call, const struct value *state, struct value *out)
{
    struct sql_context *context = call->context;
    int64_t count = state[0].i, freedom = count - (call->function->variant & OF_SAMPLE);
    struct value squared_sum, numerator, denominator;
    if (freedom <= 0) return give(out, value_null());
    if (!numeric_multiply(context, state[1], state[1], &squared_sum) ||
        !numeric_multiply(context, state[0], state[2], &numerator) ||
        !numeric_subtract(context, numerator, squared_sum, &numerator) ||
        !numeric_multiply(context, state[0], value_int(freedom), &denominator))
        return false;
    if (numeric_sign(numerator) <= 0) return give(out, numeric_is_nan(numerator) ? numerator : value_int(0));
    return numeric_divide(context, numerator, denominator, out) &&
           ((call->function->variant & ROOT) == 0 || numeric_square_root(context, *out, out->scale, out));
}

/* ---- floats: sums of squared deviations, updated as Youngs and Cramer describe. One argument is both x and y. ---- */

enum { COUNT, SUM_X, SUM_Y, DEVIATION_XX, DEVIATION_YY, DEVIATION_XY, MOMENT_COUNT };

static bool moments_step(struct call *call, struct value *state, const struct value *args)
{
    double y = args[0].f, x = args[call->argument_count - 1].f, count = ++state[COUNT].f;
    state[SUM_X].f += x;
    state[SUM_Y].f += y;
    double dx = x * count - state[SUM_X].f, dy = y * count - state[SUM_Y].f,
           pairs = count > 1 ? count * (count - 1) : 1;
    bool finite[] = {isfinite(x), isfinite(y), isfinite(x) && isfinite(y)};
    double products[] = {dx * dx, dy * dy, dx * dy};
    for (size_t i = 0; i < 3; i++) {
        /* The two orders of rounding are PostgreSQL's, for one argument and for two. */
        state[DEVIATION_XX + i].f += call->argument_count == 1 ? products[i] / pairs : products[i] * (1 / pairs);
        if (!isinf(state[DEVIATION_XX + i].f)) continue;
        if (finite[i]) return sql_fail(call->context->error, "22003", "value out of range: overflow");
        state[DEVIATION_XX + i].f = NAN;
    }
    return true;
}

static bool moments_combine(struct call *call, struct value *state, const struct value *other)
{
    double own = state[COUNT].f, added = other[COUNT].f;
    if (own != 0 && added != 0) {
        double dx = state[SUM_X].f / own - other[SUM_X].f / added, dy = state[SUM_Y].f / own - other[SUM_Y].f / added;
        double weight = own * added / (own + added);
        state[DEVIATION_XX].f += weight * dx * dx;
        state[DEVIATION_YY].f += weight * dy * dy;
        state[DEVIATION_XY].f += weight * dx * dy;
    }
    for (size_t i = 0; i < MOMENT_COUNT; i++) state[i].f += other[i].f;
    return true;
}

static bool spread_finish(struct call *call, const struct value *state, struct value *out)
{
    double freedom = state[COUNT].f - (call->function->variant & OF_SAMPLE);
    if (freedom <= 0) return give(out, value_null());
    double variance = state[DEVIATION_XY].f / freedom;
    return give(out, value_float((call->function->variant & ROOT) != 0 ? sqrt(variance) : variance));
}

/* Variants beyond the moments themselves. */
enum { AVERAGE_X = MOMENT_COUNT, AVERAGE_Y, SLOPE, INTERCEPT, CORRELATION, R_SQUARED };

static bool regression_finish(struct call *call, const struct value *state, struct value *out)
{
    double count = state[COUNT].f, xx = state[DEVIATION_XX].f, yy = state[DEVIATION_YY].f, xy = state[DEVIATION_XY].f;
    int wanted = call->function->variant;
    if (count == 0 || (wanted >= SLOPE && xx == 0) || (wanted == CORRELATION && yy == 0))
        return give(out, value_null());
    switch (wanted) {
    case AVERAGE_X: return give(out, value_float(state[SUM_X].f / count));
    case AVERAGE_Y: return give(out, value_float(state[SUM_Y].f / count));
    case SLOPE: return give(out, value_float(xy / xx));
    case INTERCEPT: return give(out, value_float((state[SUM_Y].f - state[SUM_X].f * xy / xx) / count));
    case CORRELATION: return give(out, value_float(xy / sqrt(xx * yy)));
    case R_SQUARED: return give(out, value_float(yy == 0 ? 1 : xy * xy / (xx * yy)));
    default: return give(out, state[wanted]);
    }
}

static const struct aggregate exact_spread = {3, exact_step, exact_combine, exact_finish};
static const struct aggregate float_spread = {MOMENT_COUNT, moments_step, moments_combine, spread_finish};
static const struct aggregate regression = {MOMENT_COUNT, moments_step, moments_combine, regression_finish};

/* ---- the same steps as functions, for users' aggregates. The state is an array of three moments, or of six. ---- */

enum { SINGLE_MOMENTS = 3, OF_PAIRS = 1 << 8 }; /* OF_PAIRS is added to the variant */
static const int array_order[] = {COUNT, SUM_X, DEVIATION_XX, SUM_Y, DEVIATION_YY, DEVIATION_XY};

static size_t moments_in_array(const struct call *call)
{
    return (call->function->variant & OF_PAIRS) != 0 ? MOMENT_COUNT : SINGLE_MOMENTS;
}

static bool read_moments(struct call *call, struct value array, struct value *state)
{
    static const size_t single_source[] = {0, 1, 2, 1, 2, 2};
    size_t count = moments_in_array(call);
    for (size_t i = 0; i < MOMENT_COUNT; i++)
        if (array_count(array) != count ||
            (state[array_order[i]] = array_at(array, count == MOMENT_COUNT ? i : single_source[i])).null)
            return sql_fail(call->context->error, "22023", "%s: expected %zu-element float8 array",
                            call->function->name, count);
    return true;
}

/* Takes in a row, or another state. */
static bool array_step(struct call *call, const struct value *args, struct value *out)
{
    struct value state[MOMENT_COUNT], other[MOMENT_COUNT], elements[MOMENT_COUNT];
    struct call of_row = {call->context, .argument_count = call->argument_count - 1};
    if (!read_moments(call, args[0], state)) return false;
    bool ok = call->argument_types[1] == TYPE_FLOAT8_ARRAY
                  ? read_moments(call, args[1], other) && moments_combine(call, state, other)
                  : moments_step(&of_row, state, args + 1);
    for (size_t i = 0; i < MOMENT_COUNT; i++) elements[i] = state[array_order[i]];
    return ok && array_make(call->context, TYPE_FLOAT8, elements, moments_in_array(call), out);
}

static bool array_finish(struct call *call, const struct aggregate *aggregate, struct value array, struct value *out)
{
    struct value state[MOMENT_COUNT];
    struct function measure = {.variant = call->function->variant & ~OF_PAIRS};
    return read_moments(call, array, state) && aggregate->finish(&(struct call){call->context, &measure}, state, out);
}

static bool array_spread(struct call *call, const struct value *args, struct value *out)
{
    return array_finish(call, &float_spread, args[0], out);
}

static bool array_regression(struct call *call, const struct value *args, struct value *out)
{
    return array_finish(call, &regression, args[0], out);
}

#define STEP(name, kind, ...) \
    SQL_FUNCTION(name, array_step, TYPE_FLOAT8_ARRAY, (TYPE_FLOAT8_ARRAY, __VA_ARGS__), .variant = (kind))
#define FINISH(name, how, measure) \
    SQL_FUNCTION("float8_" name, how, TYPE_FLOAT8, (TYPE_FLOAT8_ARRAY), .variant = (measure))
#define SPREAD_OF(name, measure, aggregate, result_type, type) \
    SQL_AGGREGATE(name, aggregate, result_type, (type), .variant = (measure))
#define SPREAD(name, measure)                                               \
    SPREAD_OF(name, measure, exact_spread, TYPE_NUMERIC, TYPE_INT2),        \
        SPREAD_OF(name, measure, exact_spread, TYPE_NUMERIC, TYPE_INT4),    \
        SPREAD_OF(name, measure, exact_spread, TYPE_NUMERIC, TYPE_INT8),    \
        SPREAD_OF(name, measure, exact_spread, TYPE_NUMERIC, TYPE_NUMERIC), \
        SPREAD_OF(name, measure, float_spread, TYPE_FLOAT8, TYPE_FLOAT8)

const struct function statistics_functions[] = {
    SPREAD("var_pop", 0),
    SPREAD("var_samp", OF_SAMPLE),
    SPREAD("variance", OF_SAMPLE),
    SPREAD("stddev_pop", ROOT),
    SPREAD("stddev_samp", ROOT | OF_SAMPLE),
    SPREAD("stddev", ROOT | OF_SAMPLE),
    SQL_AGGREGATE("covar_pop", float_spread, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_AGGREGATE("covar_samp", float_spread, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = OF_SAMPLE),
    SQL_AGGREGATE("corr", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = CORRELATION),
    SQL_AGGREGATE("regr_avgx", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = AVERAGE_X),
    SQL_AGGREGATE("regr_avgy", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = AVERAGE_Y),
    SQL_AGGREGATE("regr_sxx", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = DEVIATION_XX),
    SQL_AGGREGATE("regr_syy", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = DEVIATION_YY),
    SQL_AGGREGATE("regr_sxy", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = DEVIATION_XY),
    SQL_AGGREGATE("regr_slope", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = SLOPE),
    SQL_AGGREGATE("regr_intercept", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = INTERCEPT),
    SQL_AGGREGATE("regr_r2", regression, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = R_SQUARED),
    {0},
};

const struct function added_statistics_functions[] = {
    SPREAD_OF("var_pop", 0, float_spread, TYPE_FLOAT8, TYPE_FLOAT4),
    SPREAD_OF("var_samp", OF_SAMPLE, float_spread, TYPE_FLOAT8, TYPE_FLOAT4),
    SPREAD_OF("stddev_pop", ROOT, float_spread, TYPE_FLOAT8, TYPE_FLOAT4),
    SPREAD_OF("stddev_samp", ROOT | OF_SAMPLE, float_spread, TYPE_FLOAT8, TYPE_FLOAT4),
    SPREAD_OF("variance", OF_SAMPLE, float_spread, TYPE_FLOAT8, TYPE_FLOAT4),
    SPREAD_OF("stddev", ROOT | OF_SAMPLE, float_spread, TYPE_FLOAT8, TYPE_FLOAT4),
    STEP("float4_accum", 0, TYPE_FLOAT4),
    STEP("float8_accum", 0, TYPE_FLOAT8),
    STEP("float8_combine", 0, TYPE_FLOAT8_ARRAY),
    STEP("float8_regr_accum", OF_PAIRS, TYPE_FLOAT8, TYPE_FLOAT8),
    STEP("float8_regr_combine", OF_PAIRS, TYPE_FLOAT8_ARRAY),
    FINISH("avg", array_regression, AVERAGE_X),
    FINISH("var_pop", array_spread, 0),
    FINISH("var_samp", array_spread, OF_SAMPLE),
    FINISH("stddev_pop", array_spread, ROOT),
    FINISH("stddev_samp", array_spread, ROOT | OF_SAMPLE),
    FINISH("covar_pop", array_spread, OF_PAIRS),
    FINISH("covar_samp", array_spread, OF_PAIRS | OF_SAMPLE),
    FINISH("corr", array_regression, OF_PAIRS | CORRELATION),
    FINISH("regr_avgx", array_regression, OF_PAIRS | AVERAGE_X),
    FINISH("regr_avgy", array_regression, OF_PAIRS | AVERAGE_Y),
    FINISH("regr_sxx", array_regression, OF_PAIRS | DEVIATION_XX),
    FINISH("regr_syy", array_regression, OF_PAIRS | DEVIATION_YY),
    FINISH("regr_sxy", array_regression, OF_PAIRS | DEVIATION_XY),
    FINISH("regr_slope", array_regression, OF_PAIRS | SLOPE),
    FINISH("regr_intercept", array_regression, OF_PAIRS | INTERCEPT),
    FINISH("regr_r2", array_regression, OF_PAIRS | R_SQUARED),
    {0},
};
