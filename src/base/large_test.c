/* large_test.c - when a buffer is taken instead of copied, and that the bytes are the same either way.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/large.h"
#include "base/status.h"

enum { CAP = 4 * LARGE_MIN };

static void test_put(void **state)
{
    static uint8_t bytes[CAP];
    static const struct {
        size_t before, at, n;
        bool inside, taken;
    } cases[] = {
        {0, 9, LARGE_MIN + 1, true, true}, {50, 9, CAP - 50, true, true}, {51, 9, CAP - 50, true, false},
        {5, 9, LARGE_MIN, true, false},    {5, 9, CAP - 9, true, true},   {5, 9, CAP - 9, false, false},
    };
    for (size_t i = 0; i < CAP; i++) bytes[i] = (uint8_t)(i % 251);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct buf whole = {0}, out = {0};
        buf_put(&whole, bytes, CAP);
        buf_put(&out, bytes + 100, cases[i].before);
        large_put(&out, bytes_of((cases[i].inside ? whole.p : bytes) + cases[i].at, cases[i].n), &whole);
        assert_int_equal(whole.p == NULL, cases[i].taken);
        assert_int_equal(out.n, cases[i].before + cases[i].n);
        assert_memory_equal(out.p, bytes + 100, cases[i].before);
        assert_memory_equal(out.p + cases[i].before, bytes + cases[i].at, cases[i].n);
        buf_deinit(&whole);
        buf_deinit(&out);
    }
}

static void test_prepare(void **state)
{
    struct buf room = {0};
    assert_false(large_prepare(&room, 25000, 10000));
    assert_false(large_prepare(&room, 25000, 10000));
    assert_true(large_prepare(&room, 25000, 10000));
    assert_true(large_prepare(&room, 20000, 1));
    assert_false(large_prepare(&room, 50000, 40000)); /* from the beginning */
    assert_true(large_prepare(&room, 50000, 10000));
    buf_deinit(&room);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_put), cmocka_unit_test(test_prepare)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
