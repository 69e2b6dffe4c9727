/* math.c - mathematical functions of floats and integers.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "base/extended.h"
#include "scalar/func/func_internal.h"

#define RADIANS_PER_DEGREE (M_PI / 180)
#define PI_LONG            3.141592653589793238462643383279502884L

static double sign_of(double x) { return (x > 0) - (x < 0); }
static double to_degrees(double x) { return x / RADIANS_PER_DEGREE; }
static double to_radians(double x) { return x * RADIANS_PER_DEGREE; }
static double cotangent(double x) { return 1 / tan(x); }

/* The extra precision makes the well-known angles come out exactly. */
static long double long_sine_degrees(long double x)
{
    x = fmodl(x, 360);
    return fmodl(x, 180) == 0 ? 0 : sinl(x * PI_LONG / 180);
}
static double sine_degrees(double x) { return (double)long_sine_degrees(x); }
static double cosine_degrees(double x) { return (double)long_sine_degrees(90.0L + fmod(x, 360)); }
static double tangent_degrees(double x)
{
    return (double)(long_sine_degrees(x) / long_sine_degrees(90.0L + fmod(x, 360))) + 0.0;
}
static double cotangent_degrees(double x)
{
    return (double)(long_sine_degrees(90.0L + fmod(x, 360)) / long_sine_degrees(x)) + 0.0;
}
static double arcsine_degrees(double x) { return (double)(asinl(x) * 180 / PI_LONG); }
static double arccosine_degrees(double x) { return (double)(acosl(x) * 180 / PI_LONG); }
static double arctangent_degrees(double x) { return (double)(atanl(x) * 180 / PI_LONG); }

enum {
    CEIL,
    FLOOR,
    ROUND,
    TRUNC,
    SIGN,
    CBRT,
    DEGREES,
    RADIANS,
    SIN,
    COS,
    TAN,
    COT,
    ASIN,
    ACOS,
    ATAN,
    SINH,
    COSH,
    TANH,
    ASINH,
    ACOSH,
    ATANH,
    SIND,
    COSD,
    TAND,
    COTD,
    ASIND,
    ACOSD,
    ATAND
};

static double (*const unary_functions[])(double) = {[CEIL] = ceil,
                                                    [FLOOR] = floor,
                                                    [ROUND] = rint,
                                                    [TRUNC] = trunc,
                                                    [SIGN] = sign_of,
                                                    [CBRT] = cbrt,
                                                    [DEGREES] = to_degrees,
                                                    [RADIANS] = to_radians,
                                                    [SIN] = sin,
                                                    [COS] = cos,
                                                    [TAN] = tan,
                                                    [COT] = cotangent,
                                                    [ASIN] = asin,
                                                    [ACOS] = acos,
                                                    [ATAN] = atan,
                                                    [SINH] = sinh,
                                                    [COSH] = cosh,
                                                    [TANH] = tanh,
                                                    [ASINH] = asinh,
                                                    [ACOSH] = acosh,
                                                    [ATANH] = atanh,
                                                    [SIND] = sine_degrees,
                                                    [COSD] = cosine_degrees,
                                                    [TAND] = tangent_degrees,
                                                    [COTD] = cotangent_degrees,
                                                    [ASIND] = arcsine_degrees,
                                                    [ACOSD] = arccosine_degrees,
                                                    [ATAND] = arctangent_degrees};

static bool unary(struct call *call, const struct value *args, struct value *out)
{
    *out = value_float(unary_functions[call->function->variant](args[0].f));
    return !isnan(out->f) || isnan(args[0].f) || sql_fail(call->context->error, "22003", "input is out of range");
}

static bool arctangent2(struct call *call, const struct value *args, struct value *out)
{
    if (call->function->variant == ATAND)
        return give(out, value_float((double)(atan2l(args[0].f, args[1].f) * 180 / PI_LONG)));
    return give(out, value_float(atan2(args[0].f, args[1].f)));
}

static bool square_root(struct call *call, const struct value *args, struct value *out)
{
    if (args[0].f < 0) return sql_fail(call->context->error, "2201F", "cannot take square root of a negative number");
    return give(out, value_float(sqrt(args[0].f)));
}

static bool exponential(struct call *call, const struct value *args, struct value *out)
{
    return float_result(call, exp(args[0].f), isinf(args[0].f), isinf(args[0].f), out);
}

/* The variant is 10, or 0 for the natural logarithm. */
static bool logarithm(struct call *call, const struct value *args, struct value *out)
{
    double x = args[0].f;
    if (x <= 0)
        return sql_fail(call->context->error, "2201E", "cannot take logarithm of %s",
                        x == 0 ? "zero" : "a negative number");
    return give(out, value_float(call->function->variant == 10 ? log10(x) : log(x)));
}

static bool power(struct call *call, const struct value *args, struct value *out)
{
    double base = args[0].f, exponent = args[1].f;
    if (base == 0 && exponent < 0)
        return sql_fail(call->context->error, "2201F", "zero raised to a negative power is undefined");
    if (base < 0 && !isnan(exponent) && floor(exponent) != exponent)
        return sql_fail(call->context->error, "2201F",
                        "a negative number raised to a non-integer power yields a complex result");
    bool infinite = isinf(base) || isinf(exponent);
    return float_result(call, pow(base, exponent), infinite, infinite || base == 0, out);
}

static bool pi(struct call *call, const struct value *args, struct value *out) { return give(out, value_float(M_PI)); }

bool random_bytes(struct sql_context *context, void *out, size_t size)
{
    if (context->hooks == NULL || context->hooks->random == NULL)
        return sql_unsupported(context->error, "a random value here");
    context->hooks->random(context, out, size);
    return true;
}

static bool random_fraction(struct call *call, const struct value *args, struct value *out)
{
    uint64_t bits;
    return random_bytes(call->context, &bits, sizeof bits) && give(out, value_float((double)(bits >> 11) * 0x1p-53));
}

static __int128 common_divisor(__int128 a, __int128 b)
{
    while (b != 0) {
        __int128 rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

static bool magnitude_result(struct call *call, __int128 number, struct value *out)
{
    if (number < 0) number = -number;
    return number > INT64_MAX ? fail_integer_range(call->context, call->result_type)
                              : integer_result(call->context, call->result_type, (int64_t)number, out);
}

static bool greatest_common_divisor(struct call *call, const struct value *args, struct value *out)
{
    return magnitude_result(call, common_divisor(args[0].i, args[1].i), out);
}

static bool least_common_multiple(struct call *call, const struct value *args, struct value *out)
{
    __int128 divisor = common_divisor(args[0].i, args[1].i);
    return magnitude_result(call, divisor == 0 ? 0 : args[0].i / divisor * args[1].i, out);
}

static bool width_bucket(struct call *call, const struct value *args, struct value *out)
{
    double x = args[0].f, low = args[1].f, high = args[2].f;
    int64_t count = args[3].i;
    if (count <= 0) return sql_fail(call->context->error, "2201G", "count must be greater than zero");
    if (isnan(x) || !isfinite(low) || !isfinite(high))
        return sql_fail(call->context->error, "2201G", "the operand cannot be NaN, and the bounds must be finite");
    if (low == high) return sql_fail(call->context->error, "2201G", "lower bound cannot equal upper bound");
    if (low < high ? x < low : x > low) return give(out, value_int(0));
    if (low < high ? x >= high : x <= high) return integer_result(call->context, TYPE_INT4, count + 1, out);
    /* The rounding of doubles puts 0.3 into the fourth tenth, as users expect. More bits do not, but never overflow. */
    bool is_corrected = call->context->edition >= EDITION_2;
    double scaled = (double)count * (x - low);
    int64_t below = is_corrected && isfinite(scaled) && isfinite(high - low)
                        ? (int64_t)(scaled / (high - low))
                        : (int64_t)extended_divide(extended_multiply(count, extended_add(x, -low)),
                                                   extended_add(high, -low));
    return give(out, value_int(is_corrected && below == count ? count : below + 1));
}

static bool integer_series(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    int64_t step = call->argument_count > 2 ? args[2].i : 1;
    if (step == 0) return sql_fail(call->context->error, "22023", "step size cannot equal zero");
    __int128 next = args[0].i + (__int128)step * state->position++;
    if (step > 0 ? next > args[1].i : next < args[1].i) return end_of_set(state);
    return give(row, value_int((int64_t)next));
}

/* The variant tells whether its complement is wanted. */
static bool error_function(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_float(call->function->variant != 0 ? erfc(args[0].f) : erf(args[0].f)));
}

/* The variant tells whether its logarithm is wanted. A pole counts as an overflow. */
static bool gamma_function(struct call *call, const struct value *args, struct value *out)
{
    int sign;
    double x = args[0].f, result = call->function->variant != 0 ? lgamma_r(x, &sign) : tgamma(x);
    bool is_pole = isnan(result) && !isnan(x);
    return float_result(call, is_pole ? INFINITY : result, isinf(x) && !is_pole, call->function->variant != 0, out);
}

#define UNARY(name, which) SQL_FUNCTION(name, unary, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = (which))

const struct function math_functions[] = {
    UNARY("ceil", CEIL),
    UNARY("ceiling", CEIL),
    UNARY("floor", FLOOR),
    UNARY("round", ROUND),
    UNARY("trunc", TRUNC),
    UNARY("sign", SIGN),
    UNARY("cbrt", CBRT),
    UNARY("degrees", DEGREES),
    UNARY("radians", RADIANS),
    UNARY("sin", SIN),
    UNARY("cos", COS),
    UNARY("tan", TAN),
    UNARY("cot", COT),
    UNARY("asin", ASIN),
    UNARY("acos", ACOS),
    UNARY("atan", ATAN),
    UNARY("sinh", SINH),
    UNARY("cosh", COSH),
    UNARY("tanh", TANH),
    UNARY("asinh", ASINH),
    UNARY("acosh", ACOSH),
    UNARY("atanh", ATANH),
    UNARY("sind", SIND),
    UNARY("cosd", COSD),
    UNARY("tand", TAND),
    UNARY("cotd", COTD),
    UNARY("asind", ASIND),
    UNARY("acosd", ACOSD),
    UNARY("atand", ATAND),
    SQL_OPERATOR("||/", unary, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = CBRT),
    SQL_FUNCTION("atan2", arctangent2, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = ATAN),
    SQL_FUNCTION("atan2d", arctangent2, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8), .variant = ATAND),
    SQL_FUNCTION("sqrt", square_root, TYPE_FLOAT8, (TYPE_FLOAT8)),
    SQL_OPERATOR("|/", square_root, TYPE_FLOAT8, (TYPE_FLOAT8)),
    SQL_FUNCTION("exp", exponential, TYPE_FLOAT8, (TYPE_FLOAT8)),
    SQL_FUNCTION("ln", logarithm, TYPE_FLOAT8, (TYPE_FLOAT8)),
    SQL_FUNCTION("log", logarithm, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = 10),
    SQL_FUNCTION("log10", logarithm, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = 10),
    SQL_FUNCTION("power", power, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_FUNCTION("pow", power, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_OPERATOR("^", power, TYPE_FLOAT8, (TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_FUNCTION("pi", pi, TYPE_FLOAT8, (TYPE_NONE)),
    SQL_FUNCTION("random", random_fraction, TYPE_FLOAT8, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("gcd", greatest_common_divisor, TYPE_INT4, (TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("gcd", greatest_common_divisor, TYPE_INT8, (TYPE_INT8, TYPE_INT8)),
    SQL_FUNCTION("lcm", least_common_multiple, TYPE_INT4, (TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("lcm", least_common_multiple, TYPE_INT8, (TYPE_INT8, TYPE_INT8)),
    SQL_FUNCTION("width_bucket", width_bucket, TYPE_INT4, (TYPE_FLOAT8, TYPE_FLOAT8, TYPE_FLOAT8, TYPE_INT4)),
    SQL_SET("generate_series", integer_series, TYPE_INT4, (TYPE_INT4, TYPE_INT4)),
    SQL_SET("generate_series", integer_series, TYPE_INT4, (TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_SET("generate_series", integer_series, TYPE_INT8, (TYPE_INT8, TYPE_INT8)),
    SQL_SET("generate_series", integer_series, TYPE_INT8, (TYPE_INT8, TYPE_INT8, TYPE_INT8)),
    {0},
};

const struct function added_math_functions[] = {
    SQL_FUNCTION("erf", error_function, TYPE_FLOAT8, (TYPE_FLOAT8)),
    SQL_FUNCTION("erfc", error_function, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = true),
    SQL_FUNCTION("gamma", gamma_function, TYPE_FLOAT8, (TYPE_FLOAT8)),
    SQL_FUNCTION("lgamma", gamma_function, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = true),
    {0},
};
