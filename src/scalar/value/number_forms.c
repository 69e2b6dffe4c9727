/* number_forms.c - rewrites prefixed numbers, and those with underscores, in plain decimal.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/number_forms.h"

#include "base/hex.h"
#include "base/status.h"

enum { LIMB = 1000000000, LIMB_BITS_MIN = 29 };

static bool is_digit_at(struct bytes text, size_t at, int base)
{
    int digit = at < text.n ? hex_digit_value(text.p[at]) : -1;
    return digit >= 0 && digit < base;
}

static int base_of(struct bytes text)
{
    if (text.n < 3 || text.p[0] != '0') return 10;
    uint8_t letter = text.p[1] | 0x20;
    return letter == 'x' ? 16 : letter == 'o' ? 8 : letter == 'b' ? 2 : 10;
}

/* An underscore may stand before any digit. */
static enum number_form rewrite_prefixed(struct bytes text, int base, struct buf *out)
{
    uint32_t limbs[4 * PREFIXED_DIGITS_MAX / LIMB_BITS_MIN + 1] = {0}; /* the lowest first */
    size_t count = 1, digits = 0;
    for (size_t at = 2; at < text.n; at++) {
        at += text.p[at] == '_';
        if (!is_digit_at(text, at, base)) return NUMBER_OTHER;
        if (++digits > PREFIXED_DIGITS_MAX) return NUMBER_TOO_LONG;
        uint64_t carry = (uint64_t)hex_digit_value(text.p[at]);
        for (size_t i = 0; i < count; i++, carry /= LIMB) {
            carry += (uint64_t)limbs[i] * (uint64_t)base;
            limbs[i] = (uint32_t)(carry % LIMB);
        }
        ASSERT(carry == 0 || count < ARRAY_COUNT(limbs));
        if (carry != 0) limbs[count++] = (uint32_t)carry;
    }
    buf_printf(out, "%u", limbs[--count]);
    while (count > 0) buf_printf(out, "%09u", limbs[--count]);
    return NUMBER_REWRITTEN;
}

/* Copies digits, between two of which an underscore may stand. Returns how many. */
static size_t copy_digits(struct bytes text, size_t *at, struct buf *out)
{
    size_t count = 0;
    for (; is_digit_at(text, *at, 10); count++) {
        buf_put_u8(out, text.p[(*at)++]);
        *at += is_digit_at(text, *at + 1, 10) && text.p[*at] == '_';
    }
    return count;
}

static bool copy_one_of(struct bytes text, size_t *at, const char *characters, struct buf *out)
{
    if (*at == text.n || text.p[*at] == 0 || strchr(characters, text.p[*at]) == NULL) return false;
    buf_put_u8(out, text.p[(*at)++]);
    return true;
}

enum number_form number_rewrite(struct bytes text, struct buf *out)
{
    if (base_of(text) != 10) return rewrite_prefixed(text, base_of(text), out);
    if (text.n == 0 || memchr(text.p, '_', text.n) == NULL) return NUMBER_OTHER;
    size_t at = 0, digits = copy_digits(text, &at, out);
    if (copy_one_of(text, &at, ".", out)) digits += copy_digits(text, &at, out);
    if (digits != 0 && copy_one_of(text, &at, "eE", out)) {
        copy_one_of(text, &at, "+-", out);
        digits = copy_digits(text, &at, out);
    }
    return digits != 0 && at == text.n ? NUMBER_REWRITTEN : NUMBER_OTHER;
}
