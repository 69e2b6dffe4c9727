/* move_test.c - the steps of a move, and until when it can be cancelled.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/control/move.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { V = RAFT_VOTER, OUT = RAFT_VOTER_OUT, L = RAFT_LEARNER };

/* Of replica 2, beside a voter. */
static void test_steps(void **state)
{
    static const struct {
        uint8_t wanted, other, now; /* now 0: it is no member */
        bool copying;
        enum move_step step;
    } cases[] = {
        {V, V, 0, false, MOVE_WAITS},
        {V, V, L, true, MOVE_COPIES},
        {V, V, L, false, MOVE_CATCHES_UP},
        {V, V | OUT, V, false, MOVE_SWITCHES},
        {V, V, V, false, MOVE_IN_PLACE},
        {V, V, V, true, MOVE_COPIES},
        {V, OUT, V | OUT, false, MOVE_IN_PLACE},
        {L, V, 0, false, MOVE_WAITS},
        {L, V, L, true, MOVE_COPIES},
        {L, V, L, false, MOVE_IN_PLACE},
        {L, V, L | OUT, false, MOVE_SWITCHES},
        {0, V, V, false, MOVE_LEAVES},
        {0, V | OUT, OUT, false, MOVE_LEAVES},
        {0, V, 0, false, MOVE_FREES},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct catalog_replica m = {.replica_id = 2, .roles = cases[i].wanted};
        struct raft_config now = {.count = cases[i].now != 0 ? 2 : 1,
                                  .members = {{1, 1, cases[i].other}, {2, 2, cases[i].now}}};
        assert_int_equal(move_step(&m, &now, cases[i].copying), cases[i].step);
    }
}

/* Replica 4 comes in the place of 3. */
static void test_cancel(void **state)
{
    static const struct {
        uint8_t three, four; /* in force; 0: no member */
        enum status may;
        bool comes;
    } cases[] = {
        {V, 0, ST_OK, true},
        {V, L, ST_OK, true},
        {OUT, V, ST_DENIED, false},
        {0, V, ST_DENIED, false},
    };
    struct catalog_partition p = {.id = 7,
                                  .count = 4,
                                  .replicas = {{.replica_id = 1, .roles = V},
                                               {.replica_id = 2, .roles = V},
                                               {.replica_id = 3, .roles = 0},
                                               {.replica_id = 4, .roles = V}}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct raft_config now = {.count = 2, .members = {{1, 1, V}, {2, 2, V}}};
        if (cases[i].three != 0) now.members[now.count++] = (struct raft_member){3, 3, cases[i].three};
        if (cases[i].four != 0) now.members[now.count++] = (struct raft_member){4, 4, cases[i].four};
        assert_int_equal(move_may_cancel(&p, &now, NULL), cases[i].may);
        assert_int_equal(move_comes(&p, &now), cases[i].comes);
    }
    p.count = 2;
    assert_int_equal(move_may_cancel(&p, &(struct raft_config){.count = 2, .members = {{1, 1, V}, {2, 2, V}}}, NULL),
                     ST_NOT_FOUND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_steps), cmocka_unit_test(test_cancel)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
