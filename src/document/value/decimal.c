/* decimal.c - see decimal.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each operation computes its exact result in a `struct wide`, which is then rounded once. */
#include "document/value/decimal.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { EXPONENT_MIN = -6176, EXPONENT_MAX = 6111, SHIFT_MAX = 72, WIDE_DIGITS = SHIFT_MAX + DECIMAL_DIGITS_MAX + 2 };
#define COEFFICIENT_LIMIT ((unsigned __int128)UINT64_C(100000000000000000) * UINT64_C(100000000000000000))

static const struct doc_decimal not_a_number = {.kind = DECIMAL_NAN};

struct wide {
    int digits[WIDE_DIGITS]; /* the lowest first */
    int exponent;
    bool is_negative;
    bool has_rest; /* something that is not zero follows the lowest digit */
};

static void add_digits(struct wide *wide, unsigned __int128 number, int position, int factor)
{
    for (; number != 0; number /= 10) wide->digits[position++] += factor * (int)(number % 10);
}

/* Brings each digit between 0 and 9. Returns false if the number is negative. */
static bool carry(struct wide *wide)
{
    int over = 0;
    for (int i = 0; i < WIDE_DIGITS; i++) {
        int sum = wide->digits[i] + over;
        wide->digits[i] = (sum % 10 + 10) % 10;
        over = (sum - wide->digits[i]) / 10;
    }
    return over == 0;
}

static struct doc_decimal narrow(const struct wide *wide, int exponent_min, enum decimal_rounding rounding)
{
    int count = WIDE_DIGITS;
    while (count > 0 && wide->digits[count - 1] == 0) count--;
    int dropped = MAX(MAX(count - DECIMAL_DIGITS_MAX, exponent_min - wide->exponent), 0);
    struct doc_decimal result = {.exponent = wide->exponent + dropped, .is_negative = wide->is_negative};
    for (int i = count - 1; i >= dropped; i--) result.coefficient = result.coefficient * 10 + (unsigned)wide->digits[i];
    int first = dropped >= 1 && dropped <= count ? wide->digits[dropped - 1] : 0;
    bool has_rest = wide->has_rest;
    for (int i = 0; i < dropped - 1 && i < count; i++) has_rest |= wide->digits[i] != 0;
    if (rounding == DECIMAL_NEAREST)
        result.coefficient += first > 5 || (first == 5 && (has_rest || result.coefficient % 2 != 0));
    else if (rounding == (wide->is_negative ? DECIMAL_DOWNWARD : DECIMAL_UPWARD))
        result.coefficient += first != 0 || has_rest;
    if (result.coefficient == COEFFICIENT_LIMIT) {
        result.coefficient /= 10;
        result.exponent++;
    }
    if (result.coefficient == 0) result.exponent = MIN(result.exponent, EXPONENT_MAX);
    for (; result.exponent > EXPONENT_MAX && result.coefficient < COEFFICIENT_LIMIT / 10; result.exponent--)
        result.coefficient *= 10;
    if (result.exponent > EXPONENT_MAX)
        return (struct doc_decimal){.kind = DECIMAL_INFINITE, .is_negative = wide->is_negative};
    return result;
}

static struct doc_decimal rounded(unsigned __int128 coefficient, int exponent, bool is_negative, bool has_rest)
{
    struct wide wide = {.exponent = exponent, .is_negative = is_negative, .has_rest = has_rest};
    add_digits(&wide, coefficient, 0, 1);
    return narrow(&wide, EXPONENT_MIN, DECIMAL_NEAREST);
}

/* ---- reading and writing ---- */

struct doc_decimal decimal_of_whole(__int128 number)
{
    return rounded(number < 0 ? -(unsigned __int128)number : (unsigned __int128)number, 0, number < 0, false);
}

bool decimal_parse(const char *text, struct doc_decimal *out)
{
    bool is_negative = *text == '-', has_point = false, has_digit = false, has_rest = false;
    text += *text == '-' || *text == '+';
    *out = (struct doc_decimal){.kind = strcasecmp(text, "nan") == 0 ? DECIMAL_NAN : DECIMAL_INFINITE,
                                .is_negative = is_negative};
    if (out->kind == DECIMAL_NAN || strcasecmp(text, "inf") == 0 || strcasecmp(text, "infinity") == 0) return true;
    unsigned __int128 coefficient = 0;
    long exponent = 0;
    for (; (*text >= '0' && *text <= '9') || (*text == '.' && !has_point); text++) {
        if (*text == '.') {
            has_point = true;
            continue;
        }
        has_digit = true;
        exponent += (coefficient >= COEFFICIENT_LIMIT) - has_point;
        if (coefficient < COEFFICIENT_LIMIT) coefficient = coefficient * 10 + (unsigned)(*text - '0');
        else has_rest |= *text != '0';
    }
    if (*text == 'e' || *text == 'E') {
        const char *digits = text + 1 + (text[1] == '-' || text[1] == '+');
        size_t length = strspn(digits, "0123456789");
        if (length == 0) return false;
        long given = strtol(text + 1, NULL, 10);
        exponent += MAX(MIN(given, 1L << 28), -(1L << 28));
        text = digits + length;
    }
    *out = rounded(coefficient, (int)exponent, is_negative, has_rest);
    return has_digit && *text == 0 && out->kind == DECIMAL_FINITE && (out->coefficient != 0 || coefficient == 0);
}

static struct doc_decimal of_double(double number, int digits)
{
    struct doc_decimal result = {.is_negative = signbit(number) != 0};
    char text[64];
    if (number == 0) return result;
    snprintf(text, sizeof text, "%.*e", digits - 1, number);
    decimal_parse(text, &result);
    /* With all digits, a double that needs fewer is converted exactly, and has no zeros after its last place. */
    for (; digits == DECIMAL_DIGITS_MAX && result.exponent < 0 && result.coefficient % 10 == 0; result.exponent++)
        result.coefficient /= 10;
    return result;
}

struct doc_decimal decimal_of(struct bson number, int digits)
{
    if (number.type == BSON_DOUBLE) return of_double(bson_double(number), digits);
    if (number.type != BSON_DECIMAL) return decimal_of_whole((int64_t)bson_number(number));
    uint64_t high = get_u64(number.data.p + 8);
    struct doc_decimal result = {.is_negative = high >> 63 != 0};
    bool is_canonical = (high >> 61 & 3) != 3;
    if ((high >> 59 & 15) == 15) {
        result.kind = (high >> 58 & 1) != 0 ? DECIMAL_NAN : DECIMAL_INFINITE;
        return result;
    }
    result.exponent = (int)(high >> (is_canonical ? 49 : 47) & 0x3fff) + EXPONENT_MIN;
    result.coefficient = (unsigned __int128)(high & ((1ull << 49) - 1)) << 64 | get_u64(number.data.p);
    if (!is_canonical || result.coefficient >= COEFFICIENT_LIMIT) result.coefficient = 0;
    return result;
}

struct bson decimal_value(struct doc_context *context, struct doc_decimal number)
{
    uint64_t halves[2] = {0, number.kind == DECIMAL_NAN ? 31ull << 58 : 30ull << 58};
    if (number.kind == DECIMAL_FINITE) {
        halves[0] = (uint64_t)number.coefficient;
        halves[1] = (uint64_t)(number.coefficient >> 64) | (uint64_t)(number.exponent - EXPONENT_MIN) << 49;
    }
    if (number.is_negative && number.kind != DECIMAL_NAN) halves[1] |= 1ull << 63;
    return doc_copy(context, (struct bson){BSON_DECIMAL, bytes_of(halves, sizeof halves)});
}

/* ---- arithmetic ---- */

static bool is_zero(struct doc_decimal number) { return number.kind == DECIMAL_FINITE && number.coefficient == 0; }

static struct doc_decimal add(struct doc_decimal a, struct doc_decimal b)
{
    if (a.kind == DECIMAL_INFINITE)
        return b.kind == DECIMAL_INFINITE && a.is_negative != b.is_negative ? not_a_number : a;
    if (b.kind == DECIMAL_INFINITE) return b;
    if (a.exponent < b.exponent) return add(b, a);
    if (is_zero(a)) a.exponent = b.exponent;
    if (a.exponent - b.exponent >
        SHIFT_MAX) { /* b lies far below the last digit that is kept, and only decides the rounding */
        b.exponent = a.exponent - SHIFT_MAX;
        b.coefficient = b.coefficient != 0;
    }
    struct wide sum;
    for (int sign = 1; sign >= -1; sign -= 2) {
        sum = (struct wide){.exponent = b.exponent, .is_negative = sign < 0};
        add_digits(&sum, a.coefficient, a.exponent - b.exponent, a.is_negative ? -sign : sign);
        add_digits(&sum, b.coefficient, 0, b.is_negative ? -sign : sign);
        if (carry(&sum)) break;
    }
    sum.is_negative |= a.is_negative && b.is_negative;
    return narrow(&sum, EXPONENT_MIN, DECIMAL_NEAREST);
}

static struct doc_decimal multiply(struct doc_decimal a, struct doc_decimal b)
{
    struct wide product = {.exponent = a.exponent + b.exponent, .is_negative = a.is_negative != b.is_negative};
    if (a.kind == DECIMAL_INFINITE || b.kind == DECIMAL_INFINITE)
        return is_zero(a) || is_zero(b)
                   ? not_a_number
                   : (struct doc_decimal){.kind = DECIMAL_INFINITE, .is_negative = product.is_negative};
    for (int position = 0; b.coefficient != 0; b.coefficient /= 10)
        add_digits(&product, a.coefficient, position++, (int)(b.coefficient % 10));
    carry(&product);
    return narrow(&product, EXPONENT_MIN, DECIMAL_NEAREST);
}

static struct doc_decimal divide(struct doc_decimal a, struct doc_decimal b)
{
    bool is_negative = a.is_negative != b.is_negative;
    if (a.kind == DECIMAL_INFINITE ? b.kind == DECIMAL_INFINITE : is_zero(a) && is_zero(b)) return not_a_number;
    if (a.kind == DECIMAL_INFINITE || is_zero(b))
        return (struct doc_decimal){.kind = DECIMAL_INFINITE, .is_negative = is_negative};
    if (b.kind == DECIMAL_INFINITE) return (struct doc_decimal){.exponent = EXPONENT_MIN, .is_negative = is_negative};
    unsigned __int128 quotient = a.coefficient / b.coefficient, rest = a.coefficient % b.coefficient;
    int exponent = a.exponent - b.exponent;
    for (; rest != 0 && quotient < COEFFICIENT_LIMIT; exponent--) {
        quotient = quotient * 10 + rest * 10 / b.coefficient;
        rest = rest * 10 % b.coefficient;
    }
    return rounded(quotient, exponent, is_negative, rest != 0);
}

static struct doc_decimal remainder_of(struct doc_decimal a, struct doc_decimal b)
{
    if (a.kind == DECIMAL_INFINITE || is_zero(b)) return not_a_number;
    if (b.kind == DECIMAL_INFINITE) return a;
    for (; b.exponent > a.exponent; b.exponent--) {
        if (b.coefficient > a.coefficient) return a;
        b.coefficient *= 10;
    }
    for (a.coefficient %= b.coefficient; a.exponent > b.exponent; a.exponent--)
        a.coefficient = a.coefficient * 10 % b.coefficient;
    return rounded(a.coefficient, a.exponent, a.is_negative, false);
}

struct doc_decimal decimal_compute(char operation, struct doc_decimal a, struct doc_decimal b)
{
    if (a.kind == DECIMAL_NAN || b.kind == DECIMAL_NAN) return not_a_number;
    if (operation == '-') b.is_negative = !b.is_negative;
    return operation == '*'   ? multiply(a, b)
           : operation == '/' ? divide(a, b)
           : operation == '%' ? remainder_of(a, b)
                              : add(a, b);
}

struct doc_decimal decimal_round(struct doc_decimal number, int places, enum decimal_rounding rounding)
{
    if (number.kind != DECIMAL_FINITE) return number;
    if (number.coefficient == 0) number.exponent = -places;
    for (; number.exponent > -places && number.coefficient < COEFFICIENT_LIMIT / 10; number.exponent--)
        number.coefficient *= 10;
    struct wide wide = {.exponent = number.exponent, .is_negative = number.is_negative};
    add_digits(&wide, number.coefficient, 0, 1);
    return narrow(&wide, -places, rounding);
}
