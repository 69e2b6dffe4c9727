/* numeric_math.c - rounding, roots, logarithms and powers of exact decimals.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Inexact results have at least 16 significant digits, and the scale that PostgreSQL 15 chooses. They are computed
 * with GUARD_DIGITS more, and rounded once. */
#include "scalar/func/numbers/numeric_math.h"

#include <math.h>
#include <stdlib.h>

#include "base/status.h"
#include "scalar/func/func_internal.h"

enum { SIGNIFICANT_DIGITS = 16, GUARD_DIGITS = 20, EXPONENT_MAX = 6000, FACTORIAL_MAX = 32177 };

static int at_least(int number, int low) { return number > low ? number : low; }

static int result_scale(int estimated_power, int operand_scale)
{
    int scale = at_least(at_least(SIGNIFICANT_DIGITS - estimated_power, operand_scale), 0);
    return scale < NUMERIC_QUOTIENT_SCALE_MAX ? scale : NUMERIC_QUOTIENT_SCALE_MAX;
}

static bool fail_overflow(struct sql_context *context)
{
    return sql_fail(context->error, "22003", "value overflows numeric format");
}

static bool multiply_to(struct sql_context *context, struct value a, struct value b, int scale, struct value *out)
{
    return sql_keep_going(context) && numeric_multiply(context, a, b, out) &&
           (out->scale <= scale || numeric_round(context, *out, scale, ROUND_NEAREST, out));
}

/* The natural logarithm of |x| as a double, for an x of any size. */
static double rough_logarithm(struct value x)
{
    int first = numeric_first_power(x);
    double mantissa = 0;
    for (int i = 17; i >= 0; i--) mantissa = mantissa / 10 + numeric_digit(x, first - i);
    return log(mantissa) + first * M_LN10;
}

/* Newton's method from above, on numbers cut to one more decimal, ends at the root cut likewise. */
bool numeric_square_root(struct sql_context *context, struct value x, int scale, struct value *out)
{
    if (numeric_sign(x) == 0 || !numeric_is_finite(x)) return numeric_round(context, x, scale, ROUND_NEAREST, out);
    double power = rough_logarithm(x) / M_LN10 / 2;
    struct value root, next;
    if (!numeric_shift(context, value_int((int64_t)pow(10, power - floor(power) + 8) + 2), (int)floor(power) - 8,
                       &root) ||
        !numeric_round(context, root, scale + 1, ROUND_CEILING, &root))
        return false;
    while (numeric_sign(root) != 0) {
        if (!sql_keep_going(context) || !numeric_divide_to(context, x, root, scale + 1, ROUND_TOWARD_ZERO, &next) ||
            !numeric_add(context, next, root, &next) ||
            !numeric_divide_to(context, next, value_int(2), scale + 1, ROUND_TOWARD_ZERO, &next))
            return false;
        if (numeric_compare(next, root) >= 0) break;
        root = next;
    }
    return numeric_round(context, root, scale, ROUND_NEAREST, out);
}

/* Sums the Taylor series of x / 2^n, and squares the sum n times. */
static bool exponential_to(struct sql_context *context, struct value x, int scale, struct value *out)
{
    double size = numeric_to_double(x);
    if (size >= EXPONENT_MAX) return fail_overflow(context);
    if (size <= -EXPONENT_MAX) return give(out, numeric_short(0, scale));
    int working = at_least(scale + (int)(size / M_LN10), 0) + GUARD_DIGITS, halvings = 0;
    while (ldexp(fabs(size), -halvings) > 0.01) halvings++;
    struct value term = value_int(1), sum = value_int(1);
    if (!numeric_divide_to(context, x, value_int((size < 0 ? -1 : 1) * (INT64_C(1) << halvings)), working,
                           ROUND_NEAREST, &x))
        return false;
    for (int64_t i = 1; numeric_sign(term) != 0; i++)
        if (!numeric_multiply(context, term, x, &term) ||
            !numeric_divide_to(context, term, value_int(i), working, ROUND_NEAREST, &term) ||
            !numeric_add(context, sum, term, &sum))
            return false;
    for (; halvings > 0; halvings--)
        if (!multiply_to(context, sum, sum, working, &sum)) return false;
    if (size < 0) return numeric_divide_to(context, value_int(1), sum, scale, ROUND_NEAREST, out);
    return numeric_round(context, sum, scale, ROUND_NEAREST, out);
}

/* For x from 1 to 10. Each step of Newton's method, y + x / exp(y) - 1, doubles the correct digits. */
static bool small_logarithm(struct sql_context *context, struct value x, int scale, struct value *out)
{
    struct value step;
    if (!numeric_from_float(context, rough_logarithm(x), 17, out)) return false;
    for (int correct = 14; correct < scale; correct = correct * 2 - 1) {
        int working = (correct * 2 < scale ? correct * 2 : scale) + 4;
        if (!exponential_to(context, *out, working, &step) ||
            !numeric_divide_to(context, x, step, working, ROUND_NEAREST, &step) ||
            !numeric_add(context, *out, step, out) || !numeric_subtract(context, *out, value_int(1), out))
            return false;
    }
    return true;
}

/* The result is right to `scale` decimals, and has more. */
static bool logarithm_to(struct sql_context *context, struct value x, int scale, struct value *out)
{
    int power = numeric_first_power(x);
    struct value tens;
    scale += GUARD_DIGITS;
    if (scale > 4 * NUMERIC_QUOTIENT_SCALE_MAX) return fail_overflow(context);
    return numeric_round(context, x, scale - power, ROUND_NEAREST, &x) && numeric_shift(context, x, -power, &x) &&
           small_logarithm(context, x, scale, out) &&
           (power == 0 ||
            (small_logarithm(context, value_int(10), scale, &tens) &&
             numeric_multiply(context, tens, value_int(power), &tens) && numeric_add(context, *out, tens, out)));
}

/* About the power of ten of ln(x). */
static int logarithm_power(struct sql_context *context, struct value x)
{
    struct value distance;
    if (numeric_compare(x, numeric_short(9, 1)) < 0 || numeric_compare(x, numeric_short(11, 1)) > 0)
        return (int)log10(fabs(rough_logarithm(x)));
    return numeric_subtract(context, x, value_int(1), &distance) && numeric_sign(distance) != 0
               ? numeric_first_power(distance)
               : 0;
}

static bool check_logarithm(struct call *call, struct value x)
{
    if (numeric_is_nan(x) || numeric_sign(x) > 0) return true;
    return sql_fail(call->context->error, "2201E", "cannot take logarithm of %s",
                    numeric_sign(x) == 0 ? "zero" : "a negative number");
}

static bool square_root(struct call *call, const struct value *args, struct value *out)
{
    struct value x = args[0];
    int weight;
    if (numeric_sign(x) < 0)
        return sql_fail(call->context->error, "2201F", "cannot take square root of a negative number");
    if (!numeric_is_finite(x)) return give(out, x);
    numeric_leading_group(x, &weight);
    return numeric_square_root(call->context, x, result_scale(weight * 2 + 1, x.scale), out);
}

static bool exponential(struct call *call, const struct value *args, struct value *out)
{
    struct value x = args[0];
    if (!numeric_is_finite(x)) return give(out, numeric_sign(x) < 0 ? value_int(0) : x);
    double power = fmax(fmin(numeric_to_double(x) / M_LN10, EXPONENT_MAX), -EXPONENT_MAX);
    return exponential_to(call->context, x, result_scale((int)power, x.scale), out);
}

static bool natural_logarithm(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    if (!check_logarithm(call, args[0])) return false;
    if (!numeric_is_finite(args[0])) return give(out, args[0]);
    int scale = result_scale(logarithm_power(context, args[0]), args[0].scale);
    return logarithm_to(context, args[0], scale, out) && numeric_round(context, *out, scale, ROUND_NEAREST, out);
}

static bool logarithm(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct value base = call->argument_count == 2 ? args[0] : value_int(10), x = args[call->argument_count - 1];
    if (numeric_is_nan(base) || numeric_is_nan(x)) return give(out, numeric_special(NUMERIC_NAN));
    if (!check_logarithm(call, base) || !check_logarithm(call, x)) return false;
    if (!numeric_is_finite(base) || !numeric_is_finite(x)) return numeric_divide(context, x, base, out);
    int base_power = logarithm_power(context, base), power = logarithm_power(context, x) - base_power;
    int scale = result_scale(power, at_least(base.scale, x.scale)), working = scale + abs(base_power) + abs(power);
    return logarithm_to(context, base, working, &base) && logarithm_to(context, x, working, &x) &&
           numeric_divide_to(context, x, base, scale, ROUND_NEAREST, out);
}

/* By repeated squaring, keeping as many significant digits as the result needs. */
static bool whole_power(struct sql_context *context, struct value base, int64_t exponent, int scale, struct value *out)
{
    double power = rough_logarithm(base) / M_LN10 * (double)exponent;
    if (power > NUMERIC_WHOLE_DIGITS_MAX) return fail_overflow(context);
    if (power < -scale - 2) return give(out, numeric_short(0, scale));
    int digits = scale + (int)power + GUARD_DIGITS + 10;
    struct value product = value_int(1);
    for (int64_t rest = llabs(exponent); rest != 0; rest /= 2) {
        if (rest % 2 == 1 &&
            !multiply_to(context, product, base,
                         at_least(digits - numeric_first_power(product) - numeric_first_power(base), 0), &product))
            return false;
        if (rest > 1 && !multiply_to(context, base, base, at_least(digits - 2 * numeric_first_power(base), 0), &base))
            return false;
    }
    if (exponent < 0) return numeric_divide_to(context, value_int(1), product, scale, ROUND_NEAREST, out);
    return numeric_round(context, product, scale, ROUND_NEAREST, out);
}

static bool power(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct value base = args[0], exponent = args[1], product;
    bool whole = !numeric_is_finite(exponent) || numeric_sign(exponent) == 0 || numeric_last_power(exponent) >= 0;
    int64_t count;
    if (numeric_is_finite(base) && numeric_sign(base) == 0 && numeric_sign(exponent) < 0)
        return sql_fail(call->context->error, "2201F", "zero raised to a negative power is undefined");
    if (numeric_sign(base) < 0 && !whole)
        return sql_fail(call->context->error, "2201F",
                        "a negative number raised to a non-integer power yields a complex result");
    if (!numeric_is_finite(base) || !numeric_is_finite(exponent))
        return numeric_from_float(context, pow(numeric_to_double(base), numeric_to_double(exponent)), 15, out);
    if (numeric_sign(base) == 0)
        return numeric_round(context, value_int(numeric_sign(exponent) == 0), result_scale(0, base.scale),
                             ROUND_NEAREST, out);
    if (numeric_as_int64(exponent, &count) && count == (int32_t)count)
        return whole_power(context, base, count, result_scale(0, base.scale), out);

    bool negative = numeric_sign(base) < 0;
    if (negative) base = numeric_negate(context->arena, base);
    int extra = at_least(numeric_first_power(exponent), 0);
    if (!logarithm_to(context, base, extra, &product) || !numeric_multiply(context, product, exponent, &product))
        return false;
    int size = (int)fmax(fmin(numeric_to_double(product) / M_LN10, EXPONENT_MAX / 2.0), -EXPONENT_MAX);
    int scale = result_scale(size, at_least(base.scale, exponent.scale));
    if (!logarithm_to(context, base, at_least(scale + size, 0) + extra, &product) ||
        !numeric_multiply(context, product, exponent, &product) || !exponential_to(context, product, scale, out))
        return false;
    if (negative && numeric_digit(exponent, 0) % 2 == 1) *out = numeric_negate(context->arena, *out);
    return true;
}

static bool round_number(struct call *call, const struct value *args, struct value *out)
{
    return numeric_round(call->context, args[0], call->argument_count > 1 ? (int)args[1].i : 0,
                         (enum rounding)call->function->variant, out);
}

static bool sign(struct call *call, const struct value *args, struct value *out)
{
    return give(out, numeric_is_nan(args[0]) ? args[0] : value_int(numeric_sign(args[0])));
}

static bool whole_quotient(struct call *call, const struct value *args, struct value *out)
{
    return numeric_divide_to(call->context, args[0], args[1], 0, ROUND_TOWARD_ZERO, out);
}

static int needed_scale(struct value x)
{
    return numeric_sign(x) == 0 || !numeric_is_finite(x) ? 0 : at_least(-numeric_last_power(x), 0);
}

/* The greatest common divisor; with the variant 1, the least common multiple. */
static bool common_measure(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    if (!numeric_is_finite(args[0]) || !numeric_is_finite(args[1])) return give(out, numeric_special(NUMERIC_NAN));
    struct value a = args[0], b = args[1], rest;
    for (; numeric_sign(b) != 0; a = b, b = rest)
        if (!numeric_modulo(context, a, b, &rest) || !sql_work(context, a.n + 16) ||
            !arena_check(context->arena, 0, context->error))
            return false;
    if (call->function->variant == 1 && numeric_sign(a) != 0 &&
        (!numeric_divide_to(context, args[0], a, 0, ROUND_TOWARD_ZERO, &a) ||
         !numeric_multiply(context, a, args[1], &a)))
        return false;
    return numeric_round(context, numeric_sign(a) < 0 ? numeric_negate(context->arena, a) : a,
                         MAX(args[0].scale, args[1].scale), ROUND_NEAREST, out);
}

static bool shown_scale(struct call *call, const struct value *args, struct value *out)
{
    return give(out, numeric_is_finite(args[0]) ? value_int(args[0].scale) : value_null());
}

static bool min_scale(struct call *call, const struct value *args, struct value *out)
{
    return give(out, numeric_is_finite(args[0]) ? value_int(needed_scale(args[0])) : value_null());
}

static bool trim_scale(struct call *call, const struct value *args, struct value *out)
{
    return numeric_round(call->context, args[0], needed_scale(args[0]), ROUND_NEAREST, out);
}

static bool factorial(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].i < 0) return sql_fail(call->context->error, "22003", "factorial of a negative number is undefined");
    if (args[0].i > FACTORIAL_MAX) return fail_overflow(call->context);
    struct arena scratch[2] = {0}; /* the product so far is in one, and the next goes to the other */
    struct sql_context context = *call->context;
    struct value product = value_int(1);
    bool ok = true;
    for (int64_t i = 2; i <= args[0].i && ok; i++) {
        context.arena = &scratch[i % 2];
        arena_reset(context.arena);
        ok = multiply_to(&context, value_int(i), product, 0, &product);
    }
    if (ok) *out = value_copy(call->context->arena, product);
    arena_deinit(&scratch[0]);
    arena_deinit(&scratch[1]);
    return ok;
}

static bool width_bucket(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct value offset, width, bucket;
    if (args[3].i <= 0) return sql_fail(call->context->error, "2201G", "count must be greater than zero");
    if (numeric_is_nan(args[0]) || !numeric_is_finite(args[1]) || !numeric_is_finite(args[2]))
        return sql_fail(call->context->error, "2201G", "the operand cannot be NaN, and the bounds must be finite");
    if (numeric_compare(args[1], args[2]) == 0)
        return sql_fail(call->context->error, "2201G", "lower bound cannot equal upper bound");
    if (!numeric_subtract(context, args[0], args[1], &offset) || !numeric_subtract(context, args[2], args[1], &width) ||
        !numeric_multiply(context, offset, args[3], &offset) ||
        !numeric_divide_to(context, offset, width, 0, ROUND_FLOOR, &bucket))
        return false;
    if (numeric_sign(bucket) < 0) return give(out, value_int(0));
    return integer_result(context, TYPE_INT4, (numeric_compare(bucket, args[3]) < 0 ? bucket.i : args[3].i) + 1, out);
}

static bool numeric_series(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct value step = call->argument_count > 2 ? args[2] : value_int(1);
    if (!numeric_is_finite(args[0]) || !numeric_is_finite(args[1]) || !numeric_is_finite(step))
        return sql_fail(call->context->error, "22023", "the bounds and the step must be finite");
    if (numeric_sign(step) == 0) return sql_fail(call->context->error, "22023", "step size cannot equal zero");
    *row = args[0];
    if (state->position > 0 && (!numeric_multiply(call->context, step, value_int(state->position), row) ||
                                !numeric_add(call->context, args[0], *row, row)))
        return false;
    state->position++;
    state->done = numeric_compare(*row, args[1]) * numeric_sign(step) > 0;
    return true;
}

const struct function numeric_math_functions[] = {
    SQL_FUNCTION("round", round_number, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = ROUND_NEAREST),
    SQL_FUNCTION("round", round_number, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_INT4), .variant = ROUND_NEAREST),
    SQL_FUNCTION("trunc", round_number, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = ROUND_TOWARD_ZERO),
    SQL_FUNCTION("trunc", round_number, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_INT4), .variant = ROUND_TOWARD_ZERO),
    SQL_FUNCTION("ceil", round_number, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = ROUND_CEILING),
    SQL_FUNCTION("ceiling", round_number, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = ROUND_CEILING),
    SQL_FUNCTION("floor", round_number, TYPE_NUMERIC, (TYPE_NUMERIC), .variant = ROUND_FLOOR),
    SQL_FUNCTION("sign", sign, TYPE_NUMERIC, (TYPE_NUMERIC)),
    SQL_FUNCTION("div", whole_quotient, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    SQL_FUNCTION("gcd", common_measure, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    SQL_FUNCTION("lcm", common_measure, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC), .variant = 1),
    SQL_FUNCTION("scale", shown_scale, TYPE_INT4, (TYPE_NUMERIC)),
    SQL_FUNCTION("min_scale", min_scale, TYPE_INT4, (TYPE_NUMERIC)),
    SQL_FUNCTION("trim_scale", trim_scale, TYPE_NUMERIC, (TYPE_NUMERIC)),
    SQL_FUNCTION("sqrt", square_root, TYPE_NUMERIC, (TYPE_NUMERIC)),
    SQL_FUNCTION("exp", exponential, TYPE_NUMERIC, (TYPE_NUMERIC)),
    SQL_FUNCTION("ln", natural_logarithm, TYPE_NUMERIC, (TYPE_NUMERIC)),
    SQL_FUNCTION("log", logarithm, TYPE_NUMERIC, (TYPE_NUMERIC)),
    SQL_FUNCTION("log", logarithm, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    SQL_FUNCTION("log10", logarithm, TYPE_NUMERIC, (TYPE_NUMERIC)),
    SQL_FUNCTION("power", power, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    SQL_FUNCTION("pow", power, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    SQL_OPERATOR("^", power, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    SQL_FUNCTION("factorial", factorial, TYPE_NUMERIC, (TYPE_INT8)),
    SQL_FUNCTION("width_bucket", width_bucket, TYPE_INT4, (TYPE_NUMERIC, TYPE_NUMERIC, TYPE_NUMERIC, TYPE_INT4)),
    SQL_SET("generate_series", numeric_series, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC)),
    SQL_SET("generate_series", numeric_series, TYPE_NUMERIC, (TYPE_NUMERIC, TYPE_NUMERIC, TYPE_NUMERIC)),
    {0},
};
