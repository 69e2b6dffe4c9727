/* quota_test.c - who gets bytes of a quota, and who loses them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/quota.h"

static void test_the_refused_lose_all(void **state)
{
    struct quota q = {.limit = 1600};
    size_t a = 0, b = 0;
    assert_int_equal(quota_grow(&q, &a, 1550), ST_OK);
    assert_int_equal(quota_grow(&q, &b, 50), ST_OK);
    assert_true(quota_exhausted(&q));
    assert_int_equal(quota_grow(&q, &b, 51), ST_BUSY);
    assert_int_equal(b, 0);
    assert_int_equal(quota_grow(&q, &a, 1600), ST_OK);
    assert_int_equal(quota_grow(&q, &a, 1601), ST_TOO_LARGE);
    assert_int_equal(q.used, 0);
    quota_add(&q, &a, 2000);
    assert_int_equal(quota_grow(&q, &b, 1), ST_BUSY);
    quota_release(&q, &a);
    assert_int_equal(q.used, 0);
}

/* Each needs most of the quota, and begins again at once when it is refused. */
static void test_one_of_two_large_gets_through(void **state)
{
    struct quota q = {.limit = 1600};
    size_t held[2] = {0};
    for (unsigned i = 0; i < 2 * 140; i++)
        if (quota_grow(&q, &held[i % 2], held[i % 2] + 10) != ST_OK) assert_int_equal(held[i % 2], 0);
    assert_int_equal(MAX(held[0], held[1]), 1400);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_refused_lose_all),
                                       cmocka_unit_test(test_one_of_two_large_gets_through)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
