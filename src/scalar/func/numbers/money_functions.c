/* money_functions.c - the operators and functions of money.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/func/type_functions.h"

static bool money_result(struct call *call, __int128 cents, struct value *out)
{
    return cents == (int64_t)cents ? give(out, value_int((int64_t)cents))
                                   : fail_integer_range(call->context, TYPE_MONEY);
}

/* Division by an integer cuts off; with a float, the result is rounded. */
static bool compute(struct call *call, const struct value *args, struct value *out)
{
    size_t other = call->argument_types[0] == TYPE_MONEY;
    __int128 cents = args[1 - other].i;
    struct value operand = args[other];
    bool is_float = type_is_float(call->argument_types[other]);
    char sign = call->function->name[0];
    if (sign == '/' && (is_float ? operand.f == 0 : operand.i == 0)) return fail_division_by_zero(call->context);
    if (call->result_type == TYPE_FLOAT8) return give(out, value_float((double)cents / (double)operand.i));
    if (is_float) {
        double result = rint(sign == '*' ? (double)cents * operand.f : (double)cents / operand.f);
        return fabs(result) < 0x1p64 ? money_result(call, (__int128)result, out)
                                     : fail_integer_range(call->context, TYPE_MONEY);
    }
    if (sign == '/') return money_result(call, cents / operand.i, out);
    return money_result(call,
                        sign == '+'   ? cents + operand.i
                        : sign == '-' ? cents - operand.i
                                      : cents * operand.i,
                        out);
}

/* The number is below 1,000. */
static void put_words(uint64_t number, struct buf *out)
{
    static const char *const small[] = {
        "zero", "one",    "two",    "three",    "four",     "five",    "six",     "seven",     "eight",    "nine",
        "ten",  "eleven", "twelve", "thirteen", "fourteen", "fifteen", "sixteen", "seventeen", "eighteen", "nineteen"};
    static const char *const tens[] = {"twenty", "thirty", "forty", "fifty", "sixty", "seventy", "eighty", "ninety"};
    uint64_t rest = number % 100;
    if (number >= 100) buf_printf(out, "%s hundred%s", small[number / 100], rest == 0 ? "" : rest < 20 ? " and " : " ");
    if (rest >= 20) buf_printf(out, "%s%s", tens[rest / 10 - 2], rest % 10 != 0 ? " " : "");
    if (rest >= 20) rest %= 10;
    if (rest != 0 || number == 0) buf_put_text(out, small[rest]);
}

static bool in_words(struct call *call, const struct value *args, struct value *out)
{
    static const char *const groups[] = {" quadrillion ", " trillion ", " billion ", " million ", " thousand ", ""};
    uint64_t cents = args[0].i < 0 ? 0 - (uint64_t)args[0].i : (uint64_t)args[0].i, dollars = cents / 100;
    struct buf text = {0};
    if (args[0].i < 0) buf_put_text(&text, "minus ");
    for (uint64_t i = 0, unit = UINT64_C(1000000000000000); unit != 0; i++, unit /= 1000) {
        if (dollars / unit % 1000 == 0) continue;
        put_words(dollars / unit % 1000, &text);
        buf_put_text(&text, groups[i]);
    }
    buf_put_text(&text, dollars == 0 ? "zero dollars and " : dollars == 1 ? " dollar and " : " dollars and ");
    put_words(cents % 100, &text);
    buf_put_text(&text, cents % 100 == 1 ? " cent" : " cents");
    text.p[0] = ascii_upper(text.p[0]);
    return value_from_buf(call->context, true, &text, out);
}

#define ARITHMETIC(sign, left, right) SQL_OPERATOR(sign, compute, TYPE_MONEY, (left, right))
#define SCALING(type) \
    ARITHMETIC("*", TYPE_MONEY, type), ARITHMETIC("*", type, TYPE_MONEY), ARITHMETIC("/", TYPE_MONEY, type)

const struct function money_functions[] = {
    ORDERING_OPERATORS(TYPE_MONEY),
    ARITHMETIC("+", TYPE_MONEY, TYPE_MONEY),
    ARITHMETIC("-", TYPE_MONEY, TYPE_MONEY),
    SQL_OPERATOR("/", compute, TYPE_FLOAT8, (TYPE_MONEY, TYPE_MONEY)),
    SCALING(TYPE_INT2),
    SCALING(TYPE_INT4),
    SCALING(TYPE_INT8),
    SCALING(TYPE_FLOAT4),
    SCALING(TYPE_FLOAT8),
    SQL_FUNCTION("cash_words", in_words, TYPE_TEXT, (TYPE_MONEY)),
    {0},
};
