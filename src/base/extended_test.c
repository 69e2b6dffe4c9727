/* extended_test.c - the results of x86-64, where the processor itself confirms them. tests/portable runs this on arm64.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <fenv.h>
#include <math.h>

#include "base/extended.h"
#include "base/status.h"

static void text_is_rounded_once(void **state)
{
    static const struct {
        const char *text;
        int direction;
        long double expected;
    } cases[] = {
        {"0.1", FE_TONEAREST, 0xc.ccccccccccccccdp-7L},
        {"0.1", FE_DOWNWARD, 0xc.cccccccccccccccp-7L},
        {"-0.1", FE_TOWARDZERO, -0xc.cccccccccccccccp-7L},
        {"18446744073709551617", FE_TONEAREST, 0x1p64L},
        {"18446744073709551617.000000000000000000000001", FE_TONEAREST, 0x1p64L + 2},
        {"-18446744073709551618.999999999999999999999999", FE_TONEAREST, -0x1p64L - 2},
        {"4611686018427387904.25", FE_UPWARD, 0x1p62L + 0.5L},
        {"1e-4960", FE_UPWARD, 0x1p-16445L},
        {"1e-4960", FE_TONEAREST, 0},
        {"1e5000", FE_DOWNWARD, EXTENDED_MAX},
        {"0x1.ffffffffffffffffp16383", FE_TONEAREST, INFINITY},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        errno = 0;
        long double number = extended_parse(cases[i].text, NULL, cases[i].direction);
        if (number != cases[i].expected) fail_msg("%s gives %La", cases[i].text, number);
        if (number == 0 || isinf(number)) assert_int_equal(errno, ERANGE);
    }
}

static void results_are_rounded_once(void **state)
{
    assert_true(extended_add(0x1p64L, 1) == 0x1p64L);
    assert_true(extended_add(0x1p64L, 1 + 0x1p-63L) == 0x1p64L + 2);
    assert_true(extended_add(0x1p64L + 2, 1 - 0x1p-63L) == 0x1p64L + 2);
    assert_true(isinf(extended_add(EXTENDED_MAX, 0x1p16319L)));
    assert_true(extended_multiply(1 + 0x1p-63L, 1.5L - 0x1p-63L) == 1.5L);
    assert_true(extended_multiply(1 + 0x1p-63L, 1.5L + 0x1p-63L) == 1.5L + 0x3p-63L);
    assert_true(extended_divide(-1, -10) == 0xc.ccccccccccccccdp-7L);
    assert_true(extended_divide(1, -1 + 0x1p-64L) == -1 - 0x1p-63L);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(text_is_rounded_once),
                                       cmocka_unit_test(results_are_rounded_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
