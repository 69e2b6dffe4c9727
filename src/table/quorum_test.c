/* quorum_test.c - levels by example, and who meets whom.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "table/quorum.h"

static struct quorum level(const char *name)
{
    struct quorum q;
    assert_int_equal(quorum_parse(bytes_str(name), &q, NULL), ST_OK);
    return q;
}

/* Three in region 1, two in region 2. */
static const struct quorum_members five = {5, {{1}, {1}, {1}, {2}, {2}}};
/* Member 2 replaces one that was lost. */
static const struct quorum_members changing = {3, {{1}, {1}, {1, .joins = true}}};

static void test_stranded(void **state)
{
    const struct quorum complete = {QUORUM_COMPLETE, 0}, settled = {QUORUM_SETTLED, 0};
    struct quorum_members m = five;
    assert_true(quorum_met(&complete, &m, 1, 31));
    assert_false(quorum_met(&complete, &m, 1, 30));
    m.stranded = true;
    assert_int_equal(quorum_check(&complete, &m, 1, NULL), ST_UNAVAILABLE);
    assert_int_equal(quorum_check(&settled, &m, 1, NULL), ST_OK);
}

static void test_levels(void **state)
{
    static const struct {
        const char *level;
        const struct quorum_members *m;
        uint32_t who;
        bool enough;
    } rows[] = {
        {"one", &five, 1, true},          {"one", &five, 0, false},
        {"two", &five, 1, false},         {"two", &five, 17, true},
        {"any:4", &five, 15, true},       {"any:4", &five, 7, false},
        {"quorum", &five, 7, true},       {"quorum", &five, 3, false},
        {"local-quorum", &five, 3, true}, {"local-quorum", &five, 25, false},
        {"each-quorum", &five, 27, true}, {"each-quorum", &five, 15, false},
        {"all", &five, 31, true},         {"all", &five, 30, false},
        {"quorum", &changing, 3, true},   {"quorum", &changing, 6, false},
        {"one", &changing, 4, false},     {"one", &changing, 1, true},
        {"all", &changing, 3, false},     {"all", &changing, 7, true},
    };
    for (unsigned i = 0; i < ARRAY_COUNT(rows); i++) {
        const struct quorum q = level(rows[i].level);
        if (quorum_met(&q, rows[i].m, 1, rows[i].who) != rows[i].enough) fail_msg("row %u: %s", i, rows[i].level);
    }
}

/* The two that were lost and any one of the others may have been a majority. */
static void test_two_replaced(void **state)
{
    const struct quorum_members m = {5, {{1}, {1}, {1}, {1, .joins = true}, {1, .joins = true}}};
    const struct quorum q = level("quorum");
    assert_false(quorum_met(&q, &m, 1, 30));
    assert_true(quorum_met(&q, &m, 1, 7));
}

static void test_impossible(void **state)
{
    struct error err;
    struct quorum q = level("any:6");
    assert_int_equal(quorum_check(&q, &five, 1, &err), ST_INVALID);
    assert_string_equal(err.text, "6 replicas were asked for; there are not so many");
    q = level("local-quorum");
    assert_int_equal(quorum_check(&q, &five, 3, &err), ST_INVALID);
    assert_int_equal(quorum_check(&q, &five, 2, &err), ST_OK);
    assert_int_equal(quorum_parse(BYTES_LIT("most"), &q, &err), ST_INVALID);
    assert_int_equal(quorum_parse(BYTES_LIT("any:0"), &q, &err), ST_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_levels), cmocka_unit_test(test_stranded),
                                       cmocka_unit_test(test_two_replaced), cmocka_unit_test(test_impossible)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
