/* numeric.c - exact decimal numbers: a 128-bit fast path, and long arithmetic behind it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/numeric.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "scalar/value/scalar.h"

enum { LIMB_DIGITS = 9, LIMB_BASE = 1000000000, SHORT_SHIFT_MAX = 18 };

static const int64_t powers_of_ten[] = {1,
                                        10,
                                        100,
                                        1000,
                                        10000,
                                        100000,
                                        1000000,
                                        10000000,
                                        100000000,
                                        1000000000,
                                        10000000000,
                                        100000000000,
                                        1000000000000,
                                        10000000000000,
                                        100000000000000,
                                        1000000000000000,
                                        10000000000000000,
                                        100000000000000000,
                                        1000000000000000000};

/* A number being worked on. Its highest limb is not 0, so 0 has no limbs. */
struct wide {
    uint32_t *limbs;
    int count;
    int scale;
    bool negative;
    bool cancelled; /* the computation was given up, and the error is in the context */
};

static int larger(int a, int b) { return a > b ? a : b; }
static uint64_t magnitude(int64_t i) { return i < 0 ? 0 - (uint64_t)i : (uint64_t)i; }
static bool fail_overflow(struct sql_context *context)
{
    return sql_fail(context->error, "22003", "value overflows numeric format");
}

/* ---- digits ---- */

static int limb_count(struct value v) { return (int)(v.n / 4); }
static uint32_t limb_at(struct value v, int index) { return get_u32(v.p + 1 + 4 * (size_t)index); }

static int count_digits(uint64_t number)
{
    if (number == 0) return 0;
    int count = (64 - __builtin_clzll(number)) * 1233 >>
                12; /* log10(2) is 1233 / 4096, so this is at most one too few */
    return count > SHORT_SHIFT_MAX ? SHORT_SHIFT_MAX + 1 : count + (number >= (uint64_t)powers_of_ten[count]);
}

int numeric_sign(struct value v)
{
    if (v.scale < 0) return v.scale == NUMERIC_NAN ? 0 : v.scale == NUMERIC_INFINITY ? 1 : -1;
    if (v.n != 0) return v.p[0] != 0 ? -1 : 1;
    return (v.i > 0) - (v.i < 0);
}

int numeric_first_power(struct value v)
{
    if (v.n == 0) return count_digits(magnitude(v.i)) - 1 - v.scale;
    int top = limb_count(v) - 1;
    return top * LIMB_DIGITS + count_digits(limb_at(v, top)) - 1 - v.scale;
}

int numeric_digit(struct value v, int power)
{
    int index = power + v.scale;
    if (index < 0) return 0;
    if (v.n == 0) return index > SHORT_SHIFT_MAX ? 0 : (int)(magnitude(v.i) / (uint64_t)powers_of_ten[index] % 10);
    if (index / LIMB_DIGITS >= limb_count(v)) return 0;
    return (int)(limb_at(v, index / LIMB_DIGITS) / powers_of_ten[index % LIMB_DIGITS] % 10);
}

int numeric_last_power(struct value v)
{
    int power = -v.scale, first = numeric_first_power(v);
    while (power < first && numeric_digit(v, power) == 0) power++;
    return power;
}

static int group_of_power(int power) { return power >= 0 ? power / 4 : -((3 - power) / 4); }

static int group_at(struct value v, int weight)
{
    int group = 0;
    for (int i = 3; i >= 0; i--) group = group * 10 + numeric_digit(v, weight * 4 + i);
    return group;
}

int numeric_leading_group(struct value v, int *out_weight)
{
    *out_weight = numeric_sign(v) == 0 ? 0 : group_of_power(numeric_first_power(v));
    int below = *out_weight * 4 + v.scale; /* digits of the coefficient */
    if (v.n != 0 || v.scale < 0 || v.i == 0) return group_at(v, *out_weight);
    return (int)(below >= 0 ? magnitude(v.i) / (uint64_t)powers_of_ten[below]
                            : magnitude(v.i) * (uint64_t)powers_of_ten[-below]);
}

/* Brings two short numbers to their larger scale, if 128 bits surely hold them. */
static bool align_short(struct value a, struct value b, __int128 *out_a, __int128 *out_b)
{
    if (a.n != 0 || b.n != 0 || a.scale < 0 || b.scale < 0 || abs(a.scale - b.scale) > SHORT_SHIFT_MAX) return false;
    *out_a = (__int128)a.i * powers_of_ten[larger(b.scale - a.scale, 0)];
    *out_b = (__int128)b.i * powers_of_ten[larger(a.scale - b.scale, 0)];
    return true;
}

static int special_rank(struct value v) { return numeric_is_nan(v) ? 2 : numeric_is_finite(v) ? 0 : numeric_sign(v); }

int numeric_compare(struct value a, struct value b)
{
    __int128 left, right;
    if (align_short(a, b, &left, &right)) return (left > right) - (left < right);
    if (a.scale < 0 || b.scale < 0) return special_rank(a) - special_rank(b);
    int sign = numeric_sign(a);
    if (sign != numeric_sign(b) || sign == 0) return sign - numeric_sign(b);
    int power = numeric_first_power(a);
    if (power != numeric_first_power(b)) return power > numeric_first_power(b) ? sign : -sign;
    for (int last = -larger(a.scale, b.scale); power >= last; power--) {
        int difference = numeric_digit(a, power) - numeric_digit(b, power);
        if (difference != 0) return difference * sign;
    }
    return 0;
}

/* ---- long arithmetic ---- */

static struct wide wide_new(struct arena *arena, int count, int scale, bool negative)
{
    return (struct wide){ARENA_ARRAY(arena, uint32_t, count + 1), count, scale, negative};
}

static struct wide wide_trimmed(struct wide w)
{
    while (w.count > 0 && w.limbs[w.count - 1] == 0) w.count--;
    return w;
}

static struct wide wide_of_integer(struct arena *arena, __int128 coefficient, int scale)
{
    struct wide w = wide_new(arena, 5, scale, coefficient < 0);
    unsigned __int128 rest = coefficient < 0 ? 0 - (unsigned __int128)coefficient : (unsigned __int128)coefficient;
    int count = 0;
    for (; rest > UINT64_MAX; rest /= LIMB_BASE) w.limbs[count++] = (uint32_t)(rest % LIMB_BASE);
    for (uint64_t low = (uint64_t)rest; low != 0; low /= LIMB_BASE) w.limbs[count++] = (uint32_t)(low % LIMB_BASE);
    return wide_trimmed(w);
}

static struct wide wide_of(struct arena *arena, struct value v)
{
    if (v.n == 0) return wide_of_integer(arena, v.i, v.scale);
    return (struct wide){arena_copy(arena, v.p + 1, v.n - 1), limb_count(v), v.scale, v.p[0] != 0};
}

static struct value wide_pack(struct arena *arena, struct wide w)
{
    if (w.count <= 3) {
        __int128 coefficient = 0;
        for (int i = w.count - 1; i >= 0; i--) coefficient = coefficient * LIMB_BASE + w.limbs[i];
        if (w.negative) coefficient = -coefficient;
        if (coefficient == (int64_t)coefficient) return numeric_short((int64_t)coefficient, w.scale);
    }
    size_t size = 1 + 4 * (size_t)w.count;
    uint8_t *p = arena_alloc(arena, size);
    p[0] = w.negative;
    memcpy(p + 1, w.limbs, size - 1);
    return (struct value){.p = p, .n = (uint32_t)size, .scale = (int16_t)w.scale};
}

static bool wide_result(struct sql_context *context, struct wide w, struct value *out)
{
    if (w.cancelled) return false;
    if (w.scale > NUMERIC_SCALE_MAX) return fail_overflow(context);
    *out = wide_pack(context->arena, w);
    return numeric_first_power(*out) < NUMERIC_WHOLE_DIGITS_MAX || fail_overflow(context);
}

struct value numeric_from_wide(struct arena *arena, __int128 coefficient, int scale)
{
    if (coefficient == (int64_t)coefficient) return numeric_short((int64_t)coefficient, scale);
    return wide_pack(arena, wide_of_integer(arena, coefficient, scale));
}

/* The coefficient times factor times LIMB_BASE^limbs. There is a spare limb of 0 above the result. */
static struct wide wide_times(struct arena *arena, struct wide w, uint32_t factor, int limbs)
{
    struct wide product = wide_new(arena, w.count + limbs + 1, w.scale, w.negative);
    uint64_t carry = 0;
    for (int i = 0; i < w.count; i++, carry /= LIMB_BASE) {
        carry += (uint64_t)w.limbs[i] * factor;
        product.limbs[i + limbs] = (uint32_t)(carry % LIMB_BASE);
    }
    product.limbs[w.count + limbs] = (uint32_t)carry;
    return wide_trimmed(product);
}

/* The same number with a scale of at least `scale`. */
static struct wide wide_rescaled(struct arena *arena, struct wide w, int scale)
{
    int shift = scale - w.scale;
    if (shift <= 0) return w;
    w = wide_times(arena, w, (uint32_t)powers_of_ten[shift % LIMB_DIGITS], shift / LIMB_DIGITS);
    w.scale = scale;
    return w;
}

static int wide_compare_magnitudes(struct wide a, struct wide b)
{
    if (a.count != b.count) return a.count - b.count;
    for (int i = a.count - 1; i >= 0; i--)
        if (a.limbs[i] != b.limbs[i]) return a.limbs[i] > b.limbs[i] ? 1 : -1;
    return 0;
}

static struct wide wide_add(struct arena *arena, struct wide a, struct wide b)
{
    a = wide_rescaled(arena, a, b.scale);
    b = wide_rescaled(arena, b, a.scale);
    if (wide_compare_magnitudes(a, b) < 0) return wide_add(arena, b, a);
    struct wide sum = wide_new(arena, a.count + 1, a.scale, a.negative);
    int64_t carry = 0, direction = a.negative == b.negative ? 1 : -1;
    for (int i = 0; i < a.count; i++) {
        int64_t limb = a.limbs[i] + carry + (i < b.count ? direction * b.limbs[i] : 0);
        carry = limb < 0 ? -1 : limb >= LIMB_BASE;
        sum.limbs[i] = (uint32_t)(limb - carry * LIMB_BASE);
    }
    sum.limbs[a.count] = (uint32_t)carry;
    return wide_trimmed(sum);
}

/* Counts one pass over a number, within a multiplication or a division. Short numbers never yield. */
static bool count_pass(struct sql_context *context, struct wide w)
{
    return w.count < 16 || sql_work(context, 4 * (size_t)w.count);
}

static struct wide wide_multiply(struct sql_context *context, struct wide a, struct wide b)
{
    struct wide product = wide_new(context->arena, a.count + b.count, a.scale + b.scale, a.negative != b.negative);
    for (int i = 0; i < a.count; i++) {
        if (a.limbs[i] == 0) continue;
        if (!count_pass(context, b)) return (struct wide){.cancelled = true};
        uint64_t carry = 0;
        for (int j = 0; j < b.count; j++, carry /= LIMB_BASE) {
            carry += product.limbs[i + j] + (uint64_t)a.limbs[i] * b.limbs[j];
            product.limbs[i + j] = (uint32_t)(carry % LIMB_BASE);
        }
        product.limbs[i + b.count] = (uint32_t)carry;
    }
    return wide_trimmed(product);
}

/* Adds factor times the divisor to the divisor.count + 1 limbs at `window`. The top limb may wrap below zero. */
static void add_multiple(uint32_t *window, struct wide divisor, int64_t factor)
{
    int64_t carry = 0;
    for (int i = 0; i < divisor.count; i++) {
        int64_t limb = window[i] + factor * divisor.limbs[i] + carry;
        carry = limb / LIMB_BASE - (limb % LIMB_BASE < 0);
        window[i] = (uint32_t)(limb - carry * LIMB_BASE);
    }
    window[divisor.count] += (uint32_t)carry;
}

/* Divides the coefficients by long division (Knuth, volume 2, 4.3.1) and rounds to a whole number. */
static struct wide wide_divide(struct sql_context *context, struct wide a, struct wide b, enum rounding rounding)
{
    struct arena *arena = context->arena;
    /* With a top limb of at least half the base, a guess of a quotient limb is at most 2 too high. */
    uint32_t factor = LIMB_BASE / (b.limbs[b.count - 1] + 1);
    struct wide rest = wide_times(arena, a, factor, 0), divisor = wide_times(arena, b, factor, 0);
    struct wide quotient = wide_new(arena, larger(rest.count - divisor.count + 1, 0), 0, a.negative != b.negative);
    for (int i = quotient.count - 1; i >= 0; i--) {
        if (!count_pass(context, divisor)) return (struct wide){.cancelled = true};
        uint32_t *window = rest.limbs + i;
        int64_t guess = ((int64_t)window[divisor.count] * LIMB_BASE + window[divisor.count - 1]) /
                        divisor.limbs[divisor.count - 1];
        if (guess >= LIMB_BASE) guess = LIMB_BASE - 1;
        if (guess != 0) add_multiple(window, divisor, -guess);
        for (; (int32_t)window[divisor.count] < 0; guess--) add_multiple(window, divisor, 1);
        quotient.limbs[i] = (uint32_t)guess;
    }
    quotient = wide_trimmed(quotient);
    rest = wide_trimmed(rest);
    bool away = rounding == ROUND_NEAREST
                    ? wide_compare_magnitudes(wide_times(arena, rest, 2, 0), divisor) >= 0
                    : rest.count != 0 && rounding == (quotient.negative ? ROUND_FLOOR : ROUND_CEILING);
    return away ? wide_add(arena, quotient, wide_of_integer(arena, quotient.negative ? -1 : 1, 0)) : quotient;
}

static struct wide wide_divide_to(struct sql_context *context, struct wide a, struct wide b, int scale,
                                  enum rounding rounding)
{
    struct arena *arena = context->arena;
    a = wide_rescaled(arena, a, b.scale + scale);
    b = wide_rescaled(arena, b, a.scale - scale);
    struct wide quotient = wide_divide(context, a, b, rounding);
    if (quotient.cancelled) return quotient;
    quotient.scale = scale;
    return wide_rescaled(arena, quotient, 0);
}

/* ---- operations ---- */

static __int128 divide_rounding(__int128 a, __int128 b, enum rounding rounding)
{
    __int128 quotient = a / b, rest = a - quotient * b;
    bool negative = (a < 0) != (b < 0);
    bool away = rounding == ROUND_NEAREST ? (rest < 0 ? -rest : rest) * 2 >= (b < 0 ? -b : b)
                                          : rest != 0 && rounding == (negative ? ROUND_FLOOR : ROUND_CEILING);
    return away ? quotient + (negative ? -1 : 1) : quotient;
}

static struct value special_of_sign(int sign)
{
    return numeric_special(sign == 0 ? NUMERIC_NAN : sign > 0 ? NUMERIC_INFINITY : NUMERIC_MINUS_INFINITY);
}

struct value numeric_negate(struct arena *arena, struct value v)
{
    if (!numeric_is_finite(v)) return special_of_sign(-numeric_sign(v));
    if (v.n == 0) return numeric_from_wide(arena, -(__int128)v.i, v.scale);
    struct wide w = wide_of(arena, v);
    w.negative = !w.negative;
    return wide_pack(arena, w);
}

bool numeric_add(struct sql_context *context, struct value a, struct value b, struct value *out)
{
    struct arena *arena = context->arena;
    __int128 left, right;
    if (align_short(a, b, &left, &right)) *out = numeric_from_wide(arena, left + right, larger(a.scale, b.scale));
    else if (a.scale < 0 && b.scale < 0) *out = a.scale == b.scale ? a : numeric_special(NUMERIC_NAN);
    else if (a.scale < 0 || b.scale < 0) *out = a.scale < 0 ? a : b;
    else return wide_result(context, wide_add(arena, wide_of(arena, a), wide_of(arena, b)), out);
    return true;
}

bool numeric_subtract(struct sql_context *context, struct value a, struct value b, struct value *out)
{
    return numeric_add(context, a, numeric_negate(context->arena, b), out);
}

bool numeric_multiply(struct sql_context *context, struct value a, struct value b, struct value *out)
{
    struct arena *arena = context->arena;
    if (a.scale < 0 || b.scale < 0) {
        *out = special_of_sign(numeric_sign(a) * numeric_sign(b));
        return true;
    }
    if (a.n == 0 && b.n == 0 && a.scale + b.scale <= NUMERIC_SCALE_MAX) {
        *out = numeric_from_wide(arena, (__int128)a.i * b.i, a.scale + b.scale);
        return true;
    }
    if (numeric_first_power(a) + numeric_first_power(b) >= NUMERIC_WHOLE_DIGITS_MAX) return fail_overflow(context);
    struct wide product = wide_multiply(context, wide_of(arena, a), wide_of(arena, b));
    if (product.scale > NUMERIC_SCALE_MAX)
        product = wide_divide_to(context, product, wide_of_integer(arena, 1, 0), NUMERIC_SCALE_MAX, ROUND_NEAREST);
    return wide_result(context, product, out);
}

bool numeric_divide_to(struct sql_context *context, struct value a, struct value b, int scale, enum rounding rounding,
                       struct value *out)
{
    struct arena *arena = context->arena;
    int shift = scale + b.scale - a.scale;
    if (numeric_is_nan(a) || numeric_is_nan(b) || (a.scale < 0 && b.scale < 0)) *out = numeric_special(NUMERIC_NAN);
    else if (numeric_sign(b) == 0) return fail_division_by_zero(context);
    else if (a.scale < 0) *out = special_of_sign(numeric_sign(a) * numeric_sign(b));
    else if (b.scale < 0) *out = value_int(0);
    else if (a.n != 0 || b.n != 0 || scale < 0 || abs(shift) > SHORT_SHIFT_MAX)
        return wide_result(context, wide_divide_to(context, wide_of(arena, a), wide_of(arena, b), scale, rounding),
                           out);
    else {
        __int128 dividend = (__int128)a.i * powers_of_ten[larger(shift, 0)],
                 divisor = (__int128)b.i * powers_of_ten[larger(-shift, 0)];
        *out = numeric_from_wide(arena, divide_rounding(dividend, divisor, rounding), scale);
    }
    return true;
}

/* At least 16 significant digits, and no fewer decimals than either operand has. */
int numeric_quotient_scale(struct value a, struct value b)
{
    if (a.scale < 0 || b.scale < 0) return 0;
    int weight_a, weight_b;
    int first_a = numeric_leading_group(a, &weight_a), first_b = numeric_leading_group(b, &weight_b);
    int scale = larger(16 - 4 * (weight_a - weight_b - (first_a <= first_b)), larger(a.scale, b.scale));
    return scale < NUMERIC_QUOTIENT_SCALE_MAX ? scale : NUMERIC_QUOTIENT_SCALE_MAX;
}

bool numeric_divide(struct sql_context *context, struct value a, struct value b, struct value *out)
{
    return numeric_divide_to(context, a, b, numeric_quotient_scale(a, b), ROUND_NEAREST, out);
}

bool numeric_modulo(struct sql_context *context, struct value a, struct value b, struct value *out)
{
    if (numeric_is_finite(a) && !numeric_is_finite(b) && !numeric_is_nan(b)) {
        *out = a;
        return true;
    }
    struct value whole;
    return numeric_divide_to(context, a, b, 0, ROUND_TOWARD_ZERO, &whole) &&
           numeric_multiply(context, whole, b, &whole) && numeric_subtract(context, a, whole, out);
}

bool numeric_round(struct sql_context *context, struct value v, int scale, enum rounding rounding, struct value *out)
{
    if (scale > NUMERIC_SCALE_MAX) scale = NUMERIC_SCALE_MAX;
    if (scale != v.scale || scale < 0)
        return numeric_divide_to(context, v, value_int(1), larger(scale, -NUMERIC_WHOLE_DIGITS_MAX - 1), rounding, out);
    *out = v;
    return true;
}

bool numeric_shift(struct sql_context *context, struct value v, int power, struct value *out)
{
    if (power > NUMERIC_WHOLE_DIGITS_MAX + NUMERIC_SCALE_MAX || power < -NUMERIC_SCALE_MAX)
        return fail_overflow(context);
    struct wide w = wide_of(context->arena, v);
    w.scale -= power;
    return wide_result(context, wide_rescaled(context->arena, w, 0), out);
}

bool numeric_apply_modifier(struct sql_context *context, struct value v, int32_t modifier, struct value *out)
{
    *out = v;
    if (modifier < 4 || numeric_is_nan(v)) return true;
    int precision = numeric_modifier_precision(modifier), scale = numeric_modifier_scale(modifier);
    if (!numeric_round(context, v, scale, ROUND_NEAREST, out)) return false;
    if (numeric_is_finite(v) && (numeric_sign(*out) == 0 || numeric_first_power(*out) < precision - scale)) return true;
    sql_error_set(context->error, "22003", "numeric field overflow");
    if (!numeric_is_finite(v))
        return sql_detail(context->error, "A field with precision %d, scale %d cannot hold an infinite value.",
                          precision, scale);
    return sql_detail(context->error,
                      "A field with precision %d, scale %d must round to an absolute value less than %s%d.", precision,
                      scale, precision != scale ? "10^" : "", precision != scale ? precision - scale : 1);
}

/* ---- conversions ---- */

static bool parse_special(struct bytes word, struct value *out)
{
    bool negative = word.p[0] == '-';
    struct bytes rest = text_from(word, negative || word.p[0] == '+');
    if (bytes_equal_nocase(word, "nan")) *out = numeric_special(NUMERIC_NAN);
    else if (bytes_equal_nocase(rest, "infinity") || bytes_equal_nocase(rest, "inf"))
        *out = special_of_sign(negative ? -1 : 1);
    else return false;
    return true;
}

/* What follows the digits: nothing, or "e-12". An exponent that is out of all range is cut to one that still is. */
static bool parse_exponent(struct bytes text, int64_t *out)
{
    *out = 0;
    if (text.n == 0) return true;
    if (text.n < 2 || ascii_lower(text.p[0]) != 'e') return false;
    size_t at = text.p[1] == '-' || text.p[1] == '+' ? 2 : 1;
    if (at == text.n) return false;
    for (; at < text.n; at++) {
        if (!ascii_is_digit(text.p[at])) return false;
        if (*out < INT32_MAX) *out = *out * 10 + (text.p[at] - '0');
    }
    if (text.p[1] == '-') *out = -*out;
    return true;
}

bool numeric_parse(struct sql_context *context, struct bytes text, struct value *out)
{
    struct bytes number = text_trim(text);
    if (number.n == 0) return fail_input_syntax(context, TYPE_NUMERIC, text);
    bool negative = number.p[0] == '-', seen_point = false;
    size_t start = negative || number.p[0] == '+', end = start;
    int64_t digits = 0, scale = 0, exponent;
    uint64_t coefficient = 0;
    for (; end < number.n && (ascii_is_digit(number.p[end]) || (number.p[end] == '.' && !seen_point)); end++) {
        if (number.p[end] == '.') {
            seen_point = true;
            continue;
        }
        coefficient = coefficient * 10 + (number.p[end] - '0');
        digits++;
        scale += seen_point;
    }
    if (digits == 0 || !parse_exponent(text_from(number, end), &exponent))
        return parse_special(number, out) || fail_input_syntax(context, TYPE_NUMERIC, text);
    scale -= exponent;
    if (scale > NUMERIC_SCALE_MAX || scale < -NUMERIC_WHOLE_DIGITS_MAX || digits > 2 * NUMERIC_WHOLE_DIGITS_MAX)
        return fail_overflow(context);
    if (digits <= SHORT_SHIFT_MAX && scale >= 0) {
        *out = numeric_short(negative ? -(int64_t)coefficient : (int64_t)coefficient, (int)scale);
        return true;
    }
    struct wide w = wide_new(context->arena, (int)digits / LIMB_DIGITS + 1, (int)scale, negative);
    for (size_t at = start; at < end; at++) {
        if (number.p[at] == '.') continue;
        size_t index = (size_t)--digits;
        w.limbs[index / LIMB_DIGITS] += (uint32_t)((number.p[at] - '0') * powers_of_ten[index % LIMB_DIGITS]);
    }
    return wide_result(context, wide_rescaled(context->arena, wide_trimmed(w), 0), out);
}

void numeric_format(struct value v, struct buf *out)
{
    if (numeric_sign(v) < 0) buf_put_u8(out, '-');
    if (!numeric_is_finite(v)) {
        buf_put_text(out, numeric_is_nan(v) ? "NaN" : "Infinity");
        return;
    }
    for (int power = larger(numeric_first_power(v), 0); power >= -v.scale; power--) {
        if (power == -1) buf_put_u8(out, '.');
        buf_put_u8(out, (uint8_t)('0' + numeric_digit(v, power)));
    }
}

/* The protocol's form: 16-bit count of groups, weight of the first, sign and scale; then groups in base 10,000. */
enum { WIRE_NEGATIVE = 0x4000, WIRE_NAN = 0xc000, WIRE_INFINITY = 0xd000, WIRE_MINUS_INFINITY = 0xf000 };

void numeric_send(struct value v, struct buf *out)
{
    int sign = numeric_sign(v), weight = 0, count = 0;
    if (numeric_is_finite(v) && sign != 0) {
        weight = group_of_power(numeric_first_power(v));
        count = weight - group_of_power(numeric_last_power(v)) + 1;
    }
    buf_put_be16(out, (uint16_t)count);
    buf_put_be16(out, (uint16_t)weight);
    if (numeric_is_finite(v)) buf_put_be16(out, sign < 0 ? WIRE_NEGATIVE : 0);
    else buf_put_be16(out, sign == 0 ? WIRE_NAN : sign > 0 ? WIRE_INFINITY : WIRE_MINUS_INFINITY);
    buf_put_be16(out, (uint16_t)larger(v.scale, 0));
    for (int i = 0; i < count; i++) buf_put_be16(out, (uint16_t)group_at(v, weight - i));
}

bool numeric_receive(struct sql_context *context, struct reader *in, struct value *out)
{
    int count = reader_be16(in), weight = (int16_t)reader_be16(in), sign = reader_be16(in), scale = reader_be16(in);
    if (sign == WIRE_NAN || sign == WIRE_INFINITY || sign == WIRE_MINUS_INFINITY) {
        *out = special_of_sign(sign == WIRE_NAN ? 0 : sign == WIRE_INFINITY ? 1 : -1);
        return true;
    }
    bool valid = (sign == 0 || sign == WIRE_NEGATIVE) && scale <= NUMERIC_SCALE_MAX;
    struct arena *arena = context->arena;
    struct wide w = wide_new(arena, count * 4 / LIMB_DIGITS + 1, (count - 1 - weight) * 4, sign == WIRE_NEGATIVE);
    for (int i = count - 1; i >= 0 && valid; i--) {
        int group = reader_be16(in);
        valid = group < 10000 && !in->failed;
        for (int index = i * 4; index < i * 4 + 4; index++, group /= 10)
            w.limbs[index / LIMB_DIGITS] += (uint32_t)(group % 10 * powers_of_ten[index % LIMB_DIGITS]);
    }
    if (!valid) return sql_fail(context->error, "22P03", "invalid external \"numeric\" value");
    return wide_result(
        context, wide_divide_to(context, wide_trimmed(w), wide_of_integer(arena, 1, 0), scale, ROUND_TOWARD_ZERO), out);
}

bool numeric_from_float(struct sql_context *context, double f, int digits, struct value *out)
{
    char text[40];
    snprintf(text, sizeof text, "%.*g", digits, isnan(f) ? NAN : f);
    return numeric_parse(context, bytes_str(text), out);
}

double numeric_to_double(struct value v)
{
    if (!numeric_is_finite(v)) return numeric_is_nan(v) ? NAN : (double)numeric_sign(v) * INFINITY;
    if (numeric_sign(v) == 0) return 0;
    /* One division of two exact doubles rounds correctly. */
    if (v.n == 0 && magnitude(v.i) < UINT64_C(1) << 53 && v.scale <= SHORT_SHIFT_MAX)
        return (double)v.i / (double)powers_of_ten[v.scale];
    char text[800]; /* no more than 768 digits bear on the rounding of a double */
    int length = 0, power = numeric_first_power(v);
    for (; power >= -v.scale && length < 780; power--) text[length++] = (char)('0' + numeric_digit(v, power));
    snprintf(text + length, sizeof text - (size_t)length, "e%d", power + 1);
    return numeric_sign(v) * strtod(text, NULL);
}

bool numeric_as_int64(struct value v, int64_t *out)
{
    if (!numeric_is_finite(v)) return false;
    if (v.n == 0 && (v.scale == 0 || v.i == 0)) {
        *out = v.i;
        return true;
    }
    if (numeric_first_power(v) > SHORT_SHIFT_MAX || numeric_last_power(v) < 0) return false;
    __int128 whole = 0;
    for (int power = numeric_first_power(v); power >= 0; power--) whole = whole * 10 + numeric_digit(v, power);
    whole *= numeric_sign(v);
    *out = (int64_t)whole;
    return whole == *out;
}

bool numeric_to_integer(struct sql_context *context, uint32_t type, struct value v, struct value *out)
{
    if (!numeric_is_finite(v))
        return sql_fail(context->error, "0A000", "cannot convert %s to %s", numeric_is_nan(v) ? "NaN" : "infinity",
                        type_format(context, type, -1));
    if (!numeric_round(context, v, 0, ROUND_NEAREST, &v)) return false;
    return v.n == 0 ? integer_result(context, type, v.i, out) : fail_integer_range(context, type);
}
