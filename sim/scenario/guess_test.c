/* guess_test.c - a script does not read keys that used to be absent, and is right all the same when one exists.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "sim/scenario/console_test_util.h"

enum { TRAINING = 20 };

static const char *const COUNT = "return redis.call('EXISTS', 'job:' .. ARGV[1])";
/* It is stopped if it takes the key for absent. */
static const char *const SPIN = "while ARGV[1] == '99' and redis.call('EXISTS', 'job:99') == 0 do "
                                "local function f() return f() + 1 end f() end "
                                "return redis.call('EXISTS', 'job:' .. ARGV[1])";

static const char *run_script(struct desk *d, const char *script, unsigned id)
{
    char command[400];
    snprintf(command, sizeof command, "EVAL \"redis.call('INCR', KEYS[1]) %s\" 1 queue %u", script, id);
    return console_ask(&d->at[0], command, 1);
}

static uint64_t reads_sent(struct desk *d)
{
    struct gate_stats stats;
    gate_stats(d->g.c->servers[0].node->shards[0].gate, &stats);
    return stats.reads + stats.reads_here;
}

static uint64_t reads_for(struct desk *d, const char *script, unsigned id)
{
    uint64_t before = reads_sent(d);
    assert_string_equal(run_script(d, script, id), "0");
    return reads_sent(d) - before;
}

static bool sees_the_key_that_exists(const char *script, const char *planted)
{
    struct desk d;
    desk_init(&d, 1, 8);
    uint64_t at_first = reads_for(&d, script, 0);
    for (unsigned id = 1; id < TRAINING; id++) reads_for(&d, script, id);
    assert_true(reads_for(&d, script, TRAINING) < at_first);
    desk_expect(&d, 1, "SET job:99 1", "OK");
    mutation_set(planted);
    bool seen = strcmp(run_script(&d, script, 99), "1") == 0;
    mutation_set(NULL);
    if (seen) assert_true(reads_for(&d, script, 100) >= at_first); /* it has stopped guessing */
    rig_deinit(&d.g);
    return seen;
}

static void test_a_wrong_guess_does_not_commit(void **state)
{
    assert_true(sees_the_key_that_exists(COUNT, NULL));
#ifdef CAIRN_MUTATIONS
    assert_false(sees_the_key_that_exists(COUNT, "guess_not_validated"));
#endif
}

static void test_a_script_is_not_stopped_for_a_wrong_guess(void **state)
{
    assert_true(sees_the_key_that_exists(SPIN, NULL));
#ifdef CAIRN_MUTATIONS
    assert_false(sees_the_key_that_exists(SPIN, "guess_stops_script"));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_wrong_guess_does_not_commit),
        cmocka_unit_test(test_a_script_is_not_stopped_for_a_wrong_guess),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
