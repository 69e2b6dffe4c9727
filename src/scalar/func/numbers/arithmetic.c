/* arithmetic.c - the arithmetic and bit operators of integers, floats and numeric.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "base/status.h"
#include "scalar/func/func_internal.h"
#include "scalar/value/loops.h"
#include "scalar/value/numeric.h"

enum { ALIKE_ROWS_MIN = 8 };

/* A binary operator's variant is its symbol. */
static inline bool integer_operation(struct sql_context *context, int symbol, uint32_t type, int64_t a, int64_t b,
                                     struct value *out)
{
    int64_t result = 0;
    bool overflow = false;
    switch (symbol) {
    case '+': overflow = __builtin_add_overflow(a, b, &result); break;
    case '-': overflow = __builtin_sub_overflow(a, b, &result); break;
    case '*': overflow = __builtin_mul_overflow(a, b, &result); break;
    case '/':
        if (b == 0) return fail_division_by_zero(context);
        if (b == -1) overflow = __builtin_sub_overflow(0, a, &result);
        else result = a / b;
        break;
    case '%':
        if (b == 0) return fail_division_by_zero(context);
        result = b == -1 ? 0 : a % b;
        break;
    case '&': result = a & b; break;
    case '|': result = a | b; break;
    default: result = a ^ b; break;
    }
    return overflow ? fail_integer_range(context, type) : integer_result(context, type, result, out);
}

static bool integer_binary(struct call *call, const struct value *args, struct value *out)
{
    return integer_operation(call->context, call->function->variant, call->result_type, args[0].i, args[1].i, out);
}

/* The usual batch: no NULL, and in each column short numbers of one scale. Any other is found out only at the end, so that the
 * loop has no branch. False if it is not such a batch, or if a result does not fit `bits`. */
ALWAYS_INLINE bool alike_rows(int symbol, const struct value *const *columns, const int64_t factors[2], int scale,
                              unsigned bits, size_t count, struct value *restrict out)
{
    const struct value *left = columns[0], *right = columns[1];
    uint64_t left_tag = value_tag(left), right_tag = value_tag(right), problems = 0;
    uint64_t half = (uint64_t)1 << (bits - 1), sizes = 0, tag = (uint64_t)scale << 32;
    if (left->null || right->null || (left->n | right->n) != 0) return false;
    for (size_t i = 0; i < count; i++) {
        int64_t a = left[i].i, b = right[i].i, result;
        problems |= (value_tag(&left[i]) ^ left_tag) | (value_tag(&right[i]) ^ right_tag);
        if (factors != NULL && (__builtin_mul_overflow(a, factors[0], &a) || __builtin_mul_overflow(b, factors[1], &b)))
            return false;
        if (symbol == '+'   ? __builtin_add_overflow(a, b, &result)
            : symbol == '-' ? __builtin_sub_overflow(a, b, &result)
                            : __builtin_mul_overflow(a, b, &result))
            return false;
        sizes |= (uint64_t)result + half;
        value_set(&out[i], result, tag);
    }
    return problems == 0 && (bits == 64 || sizes >> bits == 0);
}

static bool integer_batch(struct call *call, const struct value *const *columns, size_t count, struct value *out)
{
    const struct value *left = columns[0], *right = columns[1];
    int symbol = call->function->variant;
    uint32_t type = call->result_type;
    unsigned bits = type == TYPE_INT8 ? 64 : type == TYPE_INT4 ? 32 : 16;
    if (count >= ALIKE_ROWS_MIN &&
        (symbol == '+'   ? alike_rows('+', columns, NULL, 0, bits, count, out)
         : symbol == '-' ? alike_rows('-', columns, NULL, 0, bits, count, out)
                         : symbol == '*' && alike_rows('*', columns, NULL, 0, bits, count, out)))
        return true;
    for (size_t i = 0; i < count; i++) {
        if (left[i].null || right[i].null) out[i] = value_null();
        else if (!integer_operation(call->context, symbol, type, left[i].i, right[i].i, &out[i])) return false;
    }
    return true;
}

static bool integer_shift(struct call *call, const struct value *args, struct value *out)
{
    uint32_t type = call->result_type;
    int count = (int)(args[1].i & (type == TYPE_INT8 ? 63 : 31));
    int64_t result = call->function->variant == '<' ? (int64_t)((uint64_t)args[0].i << count) : args[0].i >> count;
    return give(out, value_int(type == TYPE_INT2 ? (int16_t)result : type == TYPE_INT4 ? (int32_t)result : result));
}

static bool integer_not(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(~args[0].i));
}

bool float_result(struct call *call, double result, bool may_be_infinite, bool may_be_zero, struct value *out)
{
    if (call->result_type == TYPE_FLOAT4) result = (float)result;
    if (isinf(result) && !may_be_infinite)
        return sql_fail(call->context->error, "22003", "value out of range: overflow");
    if (result == 0 && !may_be_zero) return sql_fail(call->context->error, "22003", "value out of range: underflow");
    return give(out, value_float(result));
}

static inline bool float_operation(struct call *call, double a, double b, struct value *out)
{
    bool infinite = isinf(a) || isinf(b);
    switch (call->function->variant) {
    case '+': return float_result(call, a + b, infinite, true, out);
    case '-': return float_result(call, a - b, infinite, true, out);
    case '*': return float_result(call, a * b, infinite, a == 0 || b == 0, out);
    default:
        if (b == 0 && !isnan(a)) return fail_division_by_zero(call->context);
        return float_result(call, a / b, infinite, a == 0 || isinf(b), out);
    }
}

static bool float_binary(struct call *call, const struct value *args, struct value *out)
{
    return float_operation(call, args[0].f, args[1].f, out);
}

static bool float_batch(struct call *call, const struct value *const *columns, size_t count, struct value *out)
{
    const struct value *left = columns[0], *right = columns[1];
    for (size_t i = 0; i < count; i++) {
        if (left[i].null || right[i].null) out[i] = value_null();
        else if (!float_operation(call, left[i].f, right[i].f, &out[i])) return false;
    }
    return true;
}

static bool numeric_binary(struct call *call, const struct value *args, struct value *out)
{
    switch (call->function->variant) {
    case '+': return numeric_add(call->context, args[0], args[1], out);
    case '-': return numeric_subtract(call->context, args[0], args[1], out);
    case '*': return numeric_multiply(call->context, args[0], args[1], out);
    case '/': return numeric_divide(call->context, args[0], args[1], out);
    default: return numeric_modulo(call->context, args[0], args[1], out);
    }
}

static const int64_t powers[] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000};

/* Without a call, for finite numbers while 64 bits are enough. */
ALWAYS_INLINE bool short_operation(int symbol, struct value a, struct value b, struct value *out)
{
    int64_t result;
    if ((a.n | b.n) != 0 || a.null || b.null || (size_t)(a.scale | b.scale) >= 2 * ARRAY_COUNT(powers)) return false;
    if (symbol == '*') {
        if (__builtin_mul_overflow(a.i, b.i, &result)) return false;
        *out = numeric_short(result, a.scale + b.scale);
        return true;
    }
    int scale = MAX(a.scale, b.scale), shift = scale - MIN(a.scale, b.scale);
    if ((size_t)shift >= ARRAY_COUNT(powers) ||
        __builtin_mul_overflow(a.i, a.scale < scale ? powers[shift] : 1, &a.i) ||
        __builtin_mul_overflow(b.i, b.scale < scale ? powers[shift] : 1, &b.i) ||
        (symbol == '+' ? __builtin_add_overflow(a.i, b.i, &result) : __builtin_sub_overflow(a.i, b.i, &result)))
        return false;
    *out = numeric_short(result, scale);
    return true;
}

/* `symbol` is a constant, or 0 for an operator that always needs a call. */
ALWAYS_INLINE bool numeric_rows(struct call *call, int symbol, const struct value *const *columns, size_t count,
                                struct value *out)
{
    const struct value *left = columns[0], *right = columns[1];
    if (symbol != 0 && count >= ALIKE_ROWS_MIN && (size_t)MAX(left->scale, right->scale) < ARRAY_COUNT(powers) &&
        MIN(left->scale, right->scale) >= 0) {
        int scale = symbol == '*' ? left->scale + right->scale : MAX(left->scale, right->scale);
        if (symbol == '*'
                ? alike_rows(symbol, columns, NULL, scale, 64, count, out)
                : alike_rows(symbol, columns, (int64_t[]){powers[scale - left->scale], powers[scale - right->scale]},
                             scale, 64, count, out))
            return true;
    }
    for (size_t i = 0; i < count; i++) {
        if (symbol != 0 && short_operation(symbol, left[i], right[i], &out[i])) continue;
        if (left[i].null || right[i].null) out[i] = value_null();
        else if (!numeric_binary(call, (struct value[]){left[i], right[i]}, &out[i])) return false;
    }
    return true;
}

static bool numeric_batch(struct call *call, const struct value *const *columns, size_t count, struct value *out)
{
    switch (call->function->variant) {
    case '+': return numeric_rows(call, '+', columns, count, out);
    case '-': return numeric_rows(call, '-', columns, count, out);
    case '*': return numeric_rows(call, '*', columns, count, out);
    default: return numeric_rows(call, 0, columns, count, out);
    }
}

static bool unchanged(struct call *call, const struct value *args, struct value *out) { return give(out, args[0]); }

static bool negate(struct call *call, const struct value *args, struct value *out)
{
    if (type_is_float(call->result_type)) return give(out, value_float(-args[0].f));
    if (call->result_type == TYPE_NUMERIC) return give(out, numeric_negate(call->context->arena, args[0]));
    return integer_operation(call->context, '-', call->result_type, 0, args[0].i, out);
}

static bool absolute(struct call *call, const struct value *args, struct value *out)
{
    bool negative = type_is_float(call->result_type) ? signbit(args[0].f) != 0 : numeric_sign(args[0]) < 0;
    return negative ? negate(call, args, out) : give(out, args[0]);
}

#define BINARY(name, symbol, family, result_type, left, right) \
    SQL_OPERATOR(name, family##_binary, result_type, (left, right), .variant = (symbol), .batch = family##_batch)
#define FOUR_OPERATORS(family, result_type, left, right)                                                    \
    BINARY("+", '+', family, result_type, left, right), BINARY("-", '-', family, result_type, left, right), \
        BINARY("*", '*', family, result_type, left, right), BINARY("/", '/', family, result_type, left, right)
#define MIXED_OPERATORS(family, wider, narrower) \
    FOUR_OPERATORS(family, wider, wider, narrower), FOUR_OPERATORS(family, wider, narrower, wider)
#define NUMBER_OPERATORS(family, type)                                                         \
    FOUR_OPERATORS(family, type, type, type), SQL_OPERATOR("-", negate, type, (type)),         \
        SQL_OPERATOR("+", unchanged, type, (type)), SQL_OPERATOR("@", absolute, type, (type)), \
        SQL_FUNCTION("abs", absolute, type, (type))
#define MODULO(family, type) \
    BINARY("%", '%', family, type, type, type), SQL_FUNCTION("mod", family##_binary, type, (type, type), .variant = '%')
#define INTEGER_OPERATORS(type)                                                                          \
    NUMBER_OPERATORS(integer, type), MODULO(integer, type), BINARY("&", '&', integer, type, type, type), \
        BINARY("|", '|', integer, type, type, type), BINARY("#", '#', integer, type, type, type),        \
        SQL_OPERATOR("~", integer_not, type, (type)),                                                    \
        SQL_OPERATOR("<<", integer_shift, type, (type, TYPE_INT4), .variant = '<'),                      \
        SQL_OPERATOR(">>", integer_shift, type, (type, TYPE_INT4), .variant = '>')

const struct function arithmetic_functions[] = {
    INTEGER_OPERATORS(TYPE_INT4),
    INTEGER_OPERATORS(TYPE_INT8),
    INTEGER_OPERATORS(TYPE_INT2),
    MIXED_OPERATORS(integer, TYPE_INT8, TYPE_INT4),
    MIXED_OPERATORS(integer, TYPE_INT8, TYPE_INT2),
    MIXED_OPERATORS(integer, TYPE_INT4, TYPE_INT2),
    NUMBER_OPERATORS(numeric, TYPE_NUMERIC),
    MODULO(numeric, TYPE_NUMERIC),
    NUMBER_OPERATORS(float, TYPE_FLOAT8),
    NUMBER_OPERATORS(float, TYPE_FLOAT4),
    MIXED_OPERATORS(float, TYPE_FLOAT8, TYPE_FLOAT4),
    {0},
};
