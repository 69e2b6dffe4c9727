/* paxos_tally_test.c - the value that a register's successors begin with, whatever the order in which they hear of the former members.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "consensus/paxos/paxos_tally.h"

enum { REPORTS = 5 };

struct report {
    unsigned member, round, step;
    const char *value;
    bool chosen;
};

static void add(struct buf *tally, const struct report *r)
{
    const struct paxos_ballot ballot = {r->round, 7, true};
    struct buf next = {0};
    assert_true(paxos_tally_add(buf_view(tally), r->member,
                                &(struct paxos_register){ballot, ballot, r->step, r->chosen, bytes_str(r->value)},
                                &next));
    buf_deinit(tally);
    *tally = next;
}

/* Every order of the reports gives the value "w". */
static void expect_winner(const struct report reports[REPORTS])
{
    for (unsigned order = 0; order < 5 * 4 * 3 * 2; order++) {
        struct report left[REPORTS];
        struct buf tally = {0};
        struct paxos_register got;
        memcpy(left, reports, sizeof left);
        for (unsigned n = REPORTS, digits = order; n != 0; digits /= n, n--) {
            add(&tally, &left[digits % n]);
            left[digits % n] = left[n - 1];
        }
        assert_true(paxos_register_load(buf_view(&tally), &got));
        assert_true(bytes_equal(got.value, BYTES_LIT("w")));
        assert_true(got.chosen && got.promised.round == 0 && got.step == 1);
        assert_false(paxos_register_load(bytes_of(tally.p, tally.n - 1), &got));
        buf_deinit(&tally);
    }
}

static void test_winner(void **state)
{
    static const struct report cases[][REPORTS] = {
        /* The highest ballot, then step, though only one has it. */
        {{0, 1, 9, "a", true}, {1, 2, 1, "b", true}, {2, 2, 1, "b"}, {3, 2, 2, "w"}, {3, 1, 9, "a"}},
        /* A fast quorum has chosen it, and no member knows. */
        {{0, 1, 2, "a"}, {1, 1, 2, "w"}, {2, 1, 2, "w"}, {3, 1, 2, "w"}, {4, 1, 2, "w"}},
        /* A member counts once. */
        {{0, 1, 2, "a"}, {0, 1, 2, "a"}, {0, 1, 2, "a"}, {1, 1, 2, "w"}, {2, 1, 2, "w"}},
        /* A member has learned that it had accepted the wrong one. */
        {{0, 1, 2, "a"}, {0, 1, 2, "w", true}, {1, 1, 2, "w"}, {2, 1, 2, "w"}, {3, 1, 2, "w"}},
        /* Nothing was chosen: any will do, if it is the same for all. */
        {{0, 1, 2, "w"}, {1, 1, 2, "a"}, {2, 1, 2, "b"}, {3, 1, 1, "c", true}, {4, 1, 1, "c", true}},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) expect_winner(cases[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_winner)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
