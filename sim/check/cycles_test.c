/* cycles_test.c - the classic anomalies, and which isolation levels allow them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sim/check/cycles.h"

struct anomaly {
    const char *name;
    struct list_txn txns[4];
    struct list_op ops[6]; /* the hashes are filled in */
    size_t op_count;
    uint32_t lists[2][2];
    size_t lengths[2];
    bool allowed[3]; /* by enum txn_isolation */
};

#define AT_ONCE                                                                                          \
    {                                                                                                    \
        {0, 9, LIST_COMMITTED}, {0, 9, LIST_COMMITTED}, {0, 9, LIST_COMMITTED}, { 0, 9, LIST_COMMITTED } \
    }

static const struct anomaly anomalies[] = {
    {"serial", AT_ONCE, {{0, 0, true, 0}, {1, 0, true, 1}, {2, 0, false, 2}}, 3, {{0, 1}}, {2}, {true, true, true}},
    {"write skew",
     AT_ONCE,
     {{0, 1, false, 0}, {0, 0, true, 0}, {1, 0, false, 0}, {1, 1, true, 0}},
     4,
     {{0}, {1}},
     {1, 1},
     {true, true, false}},
    {"read skew",
     AT_ONCE,
     {{0, 0, true, 0}, {0, 1, true, 0}, {1, 0, false, 0}, {1, 1, false, 1}},
     4,
     {{0}, {0}},
     {1, 1},
     {true, false, false}},
    {"long fork",
     AT_ONCE,
     {{0, 0, true, 0}, {1, 1, true, 0}, {2, 0, false, 1}, {2, 1, false, 0}, {3, 0, false, 0}, {3, 1, false, 1}},
     6,
     {{0}, {1}},
     {1, 1},
     {true, false, false}},
    {"write cycle",
     AT_ONCE,
     {{0, 0, true, 0}, {1, 0, true, 1}, {1, 1, true, 0}, {0, 1, true, 1}},
     4,
     {{0, 1}, {1, 0}},
     {2, 2},
     {false, false, false}},
    {"lost update", AT_ONCE, {{0, 0, true, 0}, {1, 0, true, 0}}, 2, {{1}}, {1}, {false, false, false}},
    {"aborted write kept", {{0, 9, LIST_ABORTED}}, {{0, 0, true, 0}}, 1, {{0}}, {1}, {false, false, false}},
    {"half of an unknown", {{0}}, {{0, 0, true, 0}, {0, 1, true, 0}}, 2, {{0}}, {1, 0}, {false, false, false}},
    {"stale read",
     {{0, 1, LIST_COMMITTED}, {2, 3, LIST_COMMITTED}},
     {{0, 0, true, 0}, {1, 0, false, 0}},
     2,
     {{0}},
     {1},
     {false, false, false}},
    {"a read that goes back in time",
     {{0, 9, LIST_COMMITTED}, {1, 2, LIST_COMMITTED}, {3, 4, LIST_COMMITTED}},
     {{0, 0, true, 0}, {1, 0, false, 1}, {2, 0, false, 0}},
     3,
     {{0}},
     {1},
     {true, false, false}},
};

static void test_each_level_allows_what_it_should(void **state)
{
    for (size_t i = 0; i < ARRAY_COUNT(anomalies); i++) {
        struct anomaly a = anomalies[i];
        struct bytes lists[] = {bytes_of(a.lists[0], 4 * a.lengths[0]), bytes_of(a.lists[1], 4 * a.lengths[1])};
        struct list_history h = {a.txns, ARRAY_COUNT(a.txns), a.ops, a.op_count, lists, ARRAY_COUNT(lists)};
        for (size_t k = 0; k < a.op_count; k++)
            a.ops[k].hash = list_hash(bytes_of(a.lists[a.ops[k].key], 4 * (size_t)a.ops[k].length));
        for (int level = TXN_READ_COMMITTED; level <= TXN_SERIALIZABLE; level++) {
            struct list_verdict verdict;
            list_history_check(&h, (enum txn_isolation)level, &verdict);
            if ((verdict.finding[0] == 0) != a.allowed[level])
                fail_msg("%s at level %d: '%s'", a.name, level, verdict.finding);
            assert_int_equal(verdict.serializable, a.allowed[TXN_SERIALIZABLE]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_level_allows_what_it_should)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
