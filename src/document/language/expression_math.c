/* expression_math.c - rounding, division, logarithms and trigonometry.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "document/language/expression_internal.h"
#include "document/value/convert.h"
#include "document/value/decimal.h"

static bool takes_numbers(const struct operator_call *call, bool takes_decimals)
{
    for (size_t i = 0; i < call->arguments.count; i++) {
        if (!bson_is_number(argument(call, i))) mismatch(call, argument(call, i));
        if (argument(call, i).type == BSON_DECIMAL && !takes_decimals)
            doc_unsupported(call->context, "on a decimal, the operator", call->name);
    }
    return doc_ok(call->context);
}

struct bson operator_divide(const struct operator_call *call)
{
    struct bson a = argument(call, 0), b = argument(call, 1);
    if (takes_numbers(call, true) && bson_number(b) == 0)
        doc_fail(call->context, DOC_BAD_VALUE, "can't $divide by zero");
    if (!doc_ok(call->context)) return BSON_NULL_VALUE;
    if (a.type == BSON_DECIMAL || b.type == BSON_DECIMAL) return doc_arithmetic(call->context, '/', a, b);
    return doc_double(call->context, bson_double(a) / bson_double(b));
}

struct bson operator_absolute(const struct operator_call *call)
{
    struct bson value = argument(call, 0);
    if (!takes_numbers(call, true) || !signbit(bson_number(value))) return value;
    return doc_arithmetic(call->context, '*', value, doc_integer(call->context, -1));
}

/* As in MongoDB, a double is rounded by its exact decimal digits. */
struct bson operator_round(const struct operator_call *call)
{
    struct doc_context *context = call->context;
    struct bson value = argument(call, 0);
    int64_t places = 0;
    if (!takes_numbers(call, true)) return BSON_NULL_VALUE;
    if (call->arguments.count == 2 && (!bson_whole(argument(call, 1), &places) || places < -20 || places > 100)) {
        doc_fail(context, DOC_BAD_VALUE, "the places of %s must be a whole number from -20 to 100", call->name);
        return BSON_NULL_VALUE;
    }
    enum decimal_rounding rounding = is(call, "$round")   ? DECIMAL_NEAREST
                                     : is(call, "$trunc") ? DECIMAL_TOWARD_ZERO
                                     : is(call, "$ceil")  ? DECIMAL_UPWARD
                                                          : DECIMAL_DOWNWARD;
    if (bson_is_integer(value) && places >= 0) return value;
    if (value.type == BSON_DOUBLE && places == 0) {
        static double (*const functions[])(double) = {nearbyint, trunc, ceil, floor};
        return doc_double(context, functions[rounding](bson_double(value)));
    }
    struct bson result = decimal_value(context,
                                       decimal_round(decimal_of(value, DECIMAL_DIGITS_MAX), (int)places, rounding));
    if (!bson_is_integer(value)) return convert(context, result, value.type);
    result = convert(context, result, BSON_INT64);
    return value.type == BSON_INT32 ? doc_integer(context, (int64_t)bson_number(result)) : result;
}

static double to_radians(double degrees) { return degrees * (M_PI / 180); }

static double to_degrees(double radians) { return radians * (180 / M_PI); }

static const struct {
    const char *name;
    double (*compute)(double);
    double least, most; /* of the argument */
} functions[] = {
    {"$exp", exp, -INFINITY, INFINITY},
    {"$ln", log, 0x1p-1074, INFINITY},
    {"$log10", log10, 0x1p-1074, INFINITY},
    {"$sin", sin, -0x1.fffffffffffffp1023, 0x1.fffffffffffffp1023},
    {"$cos", cos, -0x1.fffffffffffffp1023, 0x1.fffffffffffffp1023},
    {"$tan", tan, -0x1.fffffffffffffp1023, 0x1.fffffffffffffp1023},
    {"$asin", asin, -1, 1},
    {"$acos", acos, -1, 1},
    {"$atan", atan, -INFINITY, INFINITY},
    {"$sinh", sinh, -INFINITY, INFINITY},
    {"$cosh", cosh, -INFINITY, INFINITY},
    {"$tanh", tanh, -INFINITY, INFINITY},
    {"$asinh", asinh, -INFINITY, INFINITY},
    {"$acosh", acosh, 1, INFINITY},
    {"$atanh", atanh, -1, 1},
    {"$degreesToRadians", to_radians, -INFINITY, INFINITY},
    {"$radiansToDegrees", to_degrees, -INFINITY, INFINITY},
};

struct bson operator_real_function(const struct operator_call *call)
{
    if (!takes_numbers(call, false)) return BSON_NULL_VALUE;
    double number = bson_double(argument(call, 0)), second = bson_double(argument(call, 1));
    if (is(call, "$atan2")) return doc_double(call->context, atan2(number, second));
    if (is(call, "$log") && !(number <= 0 || second <= 0 || second == 1))
        return doc_double(call->context, log(number) / log(second));
    for (size_t i = 0; i < ARRAY_COUNT(functions); i++)
        if (is(call, functions[i].name) && !(number < functions[i].least || number > functions[i].most))
            return doc_double(call->context, functions[i].compute(number));
    doc_fail(call->context, DOC_BAD_VALUE, "the argument of %s is out of its range", call->name);
    return BSON_NULL_VALUE;
}

struct bson operator_random(const struct operator_call *call)
{
    return doc_double(call->context, (double)(doc_random(call->context) >> 11) * 0x1p-53);
}
