/* lsn_space_test.c - commits that crowd each other get distinct LSNs, and the same ones after a restart.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/lsn_space.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/hash.h"

enum { COMMITS = 60, MESSAGES_MAX = 1500, STEP = 256, SPAN = COMMITS * (MESSAGES_MAX + 9 * STEP) * 2 };
#define FIRST_TS (hlc_from_ms(UINT64_C(1800000000000)))

static struct commit {
    hlc_t ts;
    uint64_t count, lsns[MESSAGES_MAX];
} commits[COMMITS];

static void draw_commits(uint64_t seed)
{
    hlc_t ts = FIRST_TS + SPAN / 2;
    for (size_t i = 0; i < COMMITS; i++) {
        uint64_t random = hash_u64(seed * COMMITS + i);
        commits[i].ts = ts += STEP * (1 + random % 8);
        commits[i].count = (random >> 8) % ((random >> 32) % 3 == 0 ? MESSAGES_MAX : 5);
    }
}

static void check_restart(hlc_t after, hlc_t compared_after)
{
    struct lsn_space space = {0};
    for (const struct commit *c = commits; c < commits + COMMITS; c++) {
        if (c->ts <= after) continue;
        lsn_space_take(&space, c->ts, c->count);
        for (size_t i = 0; i < c->count; i++) {
            uint64_t lsn = lsn_space_next(&space);
            if (c->lsns[0] > compared_after) assert_int_equal(lsn, c->lsns[i]);
        }
    }
    lsn_space_deinit(&space);
}

static void crowded_commits(void **state)
{
    static bool is_used[SPAN];
    size_t held_back = 0;
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct lsn_space space = {0};
        memset(is_used, 0, sizeof is_used);
        draw_commits(seed);
        for (struct commit *c = commits; c < commits + COMMITS; c++) {
            lsn_space_take(&space, c->ts, c->count);
            for (size_t i = 0; i < c->count; i++) {
                uint64_t lsn = c->lsns[i] = lsn_space_next(&space);
                assert_false(is_used[lsn - FIRST_TS]);
                is_used[lsn - FIRST_TS] = true;
                assert_true(i == 0 || lsn > c->lsns[i - 1]);
                assert_true(i + 1 == c->count ? lsn == c->ts + 1 : lsn < c->ts && lsn % STEP > 1);
            }
        }
        for (const struct commit *c = commits; c < commits + COMMITS; c++) {
            hlc_t point = lsn_space_restart_point(&space, c->ts);
            held_back += point != c->ts;
            check_restart(point, 0);
            check_restart(c->ts, c->ts + 1);
            lsn_space_forget(&space, point);
        }
        assert_int_equal(lsn_space_restart_point(&space, commits[COMMITS - 1].ts), commits[COMMITS - 1].ts);
        lsn_space_deinit(&space);
    }
    assert_true(held_back > 100);
}

/* A client may resume with an LSN that an earlier release has given it. */
static void a_lone_commit_counts_down(void **state)
{
    struct lsn_space space = {0};
    for (hlc_t ts = FIRST_TS; ts < FIRST_TS + 4 * LSN_REACH; ts += LSN_REACH / 2) {
        lsn_space_take(&space, ts, 1000);
        for (uint64_t following = 999; following != 0; following--)
            assert_int_equal(lsn_space_next(&space), ts - following - 2 * ((following - 1) / (STEP - 2)));
        assert_int_equal(lsn_space_next(&space), ts + 1);
        assert_int_equal(lsn_space_restart_point(&space, ts - 500), ts - 500);
    }
    lsn_space_deinit(&space);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(crowded_commits), cmocka_unit_test(a_lone_commit_counts_down)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
