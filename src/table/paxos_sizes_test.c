/* paxos_sizes_test.c - a quorum system is accepted exactly if its quorums intersect.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "table/paxos_sizes.h"

static void test_text(void **state)
{
    static const char *const good[] = {"majority", "prepare:4,accept:2", "prepare:3,accept:3,fast:5"};
    static const char *const bad[] = {"",
                                      "prepare:4",
                                      ",accept:2",
                                      "prepare:0,accept:3",
                                      "prepare:2,accept:22",
                                      "prepare:2,accept:2,fast:0",
                                      "prepare:2,accept:2,"};
    struct paxos_sizes s;
    char shown[40];
    for (size_t i = 0; i < ARRAY_COUNT(good); i++) {
        assert_int_equal(paxos_sizes_parse(good[i], &s, NULL), ST_OK);
        assert_true(paxos_sizes_valid(s));
        paxos_sizes_show(s, shown, sizeof shown);
        assert_string_equal(shown, good[i]);
    }
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) assert_int_equal(paxos_sizes_parse(bad[i], &s, NULL), ST_INVALID);
}

/* Do all subsets of these three sizes have a common member? By trying them. */
static bool intersect(unsigned n, int a, int b, int c)
{
    for (unsigned x = 0; x < 1u << n; x++)
        for (unsigned y = 0; y < 1u << n && __builtin_popcount(x) == a; y++)
            for (unsigned z = 0; z < 1u << n && __builtin_popcount(y) == b; z++)
                if (__builtin_popcount(z) == c && (x & y & z) == 0) return false;
    return true;
}

static void test_every_system(void **state)
{
    for (uint8_t n = 1; n <= 7; n++) {
        assert_int_equal(paxos_sizes_check((struct paxos_sizes){0}, n, NULL), ST_OK);
        for (unsigned i = 0; i < 8 * 8 * 9; i++) {
            const struct paxos_sizes s = {(uint8_t)(1 + i % 8), (uint8_t)(1 + i / 8 % 8), (uint8_t)(i / 64)};
            bool classic = s.prepare <= n && s.accept <= n && intersect(n, s.prepare, s.accept, n);
            bool fast = s.fast == 0 || (s.fast >= s.accept && s.fast <= n && intersect(n, s.prepare, s.fast, s.fast));
            assert_int_equal(paxos_sizes_check(s, n, NULL) == ST_OK, classic && fast);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_text), cmocka_unit_test(test_every_system)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
