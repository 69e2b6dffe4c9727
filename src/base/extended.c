/* extended.c - the `long double` of x86-64, on every processor.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A wider result is rounded a second time. That is wrong only if the first rounding has landed exactly between two
 * candidates, so each operation also finds the sign of what the first one lost. */
#include "base/extended.h"

#include <errno.h>
#include <fenv.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>

#include "base/status.h"

enum { EXTENDED_BITS = 64, IS_NATIVE = LDBL_MANT_DIG == EXTENDED_BITS };
_Static_assert(LDBL_MANT_DIG >= EXTENDED_BITS && LDBL_MAX_EXP == 16384, "a long double holds those of x86-64");

static long double narrow(long double wide, long double lost, int direction)
{
    if (wide == 0 || !isfinite(wide)) return wide;
    int last_bit = MAX(ilogbl(wide), LDBL_MIN_EXP - 1) - (EXTENDED_BITS - 1);
    long double units = ldexpl(wide, -last_bit);
    if (direction == FE_TONEAREST && lost != 0 && units - floorl(units) == 0.5L)
        direction = lost > 0 ? FE_UPWARD : FE_DOWNWARD;
    switch (direction) {
    case FE_DOWNWARD: return ldexpl(floorl(units), last_bit);
    case FE_UPWARD: return ldexpl(ceill(units), last_bit);
    case FE_TOWARDZERO: return ldexpl(truncl(units), last_bit);
    default: return ldexpl(rintl(units), last_bit);
    }
}

/* strtold rounds correctly, in the thread's rounding direction. */
static long double parse_native(const char *text, char **out_end, int direction)
{
    if (direction == FE_TONEAREST) return strtold(text, out_end);
    fesetround(direction);
    long double number = strtold(text, out_end);
    fesetround(FE_TONEAREST);
    return number;
}

long double extended_parse(const char *text, char **out_end, int direction)
{
    if (IS_NATIVE) return parse_native(text, out_end, direction);
    long double wide = parse_native(text, out_end, direction == FE_TONEAREST ? FE_DOWNWARD : direction);
    long double number = narrow(wide, direction == FE_TONEAREST && parse_native(text, NULL, FE_UPWARD) > wide,
                                direction);
    if (number != wide && (number == 0 || isinf(number))) errno = ERANGE;
    return number;
}

/* Knuth's TwoSum gives what was lost. */
long double extended_add(long double a, long double b)
{
    if (IS_NATIVE) return a + b;
    long double sum = a + b, of_b = sum - a;
    return narrow(sum, (a - (sum - of_b)) + (b - of_b), FE_TONEAREST);
}

long double extended_multiply(long double a, long double b)
{
    long double product = a * b;
    return IS_NATIVE ? product : narrow(product, fmal(a, b, -product), FE_TONEAREST);
}

long double extended_divide(long double a, long double b)
{
    long double quotient = a / b;
    return IS_NATIVE ? quotient : narrow(quotient, fmal(-quotient, b, a) * copysignl(1, b), FE_TONEAREST);
}
