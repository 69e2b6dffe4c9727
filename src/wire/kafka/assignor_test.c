/* assignor_test.c - the assignors, on tables of cases and on random groups.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/status.h"
#include "wire/kafka/assignor.h"

enum { MEMBERS = 12, TOPICS = 6, PARTITIONS = 40, SEEDS = 2000 };

static uint16_t subscribers[TOPICS][MEMBERS], targets[TOPICS][PARTITIONS];
static struct assignor_topic topics[TOPICS];

static void test_range_gives_runs_in_the_order_of_the_subscribers(void **state)
{
    uint16_t order[] = {2, 0, 1}, seven[7], two[2], unwanted[1] = {0};
    struct assignor_topic cases[] = {{order, 3, seven, 7}, {order, 3, two, 2}, {order, 0, unwanted, 1}};
    assignor_run(ASSIGNOR_RANGE, cases, ARRAY_COUNT(cases));
    assert_memory_equal(seven, ((uint16_t[]){2, 2, 2, 0, 0, 1, 1}), sizeof seven);
    assert_memory_equal(two, ((uint16_t[]){2, 0}), sizeof two);
    assert_int_equal(unwanted[0], NO_MEMBER);
}

/* The previous targets are uneven, and some are of members that have gone. */
static void draw_group(struct rng *rng, size_t member_count, bool subscribe_alike)
{
    for (size_t t = 0; t < TOPICS; t++) {
        topics[t] = (struct assignor_topic){subscribers[t], 0, targets[t], rng_between(rng, 1, PARTITIONS)};
        for (size_t member = 0; member < member_count; member++)
            if (subscribe_alike || rng_chance(rng, 2)) subscribers[t][topics[t].subscriber_count++] = (uint16_t)member;
        for (size_t i = 0; i < topics[t].partition_count; i++)
            targets[t][i] = rng_chance(rng, 9) ? NO_MEMBER : (uint16_t)rng_below(rng, 1 + rng_below(rng, MEMBERS));
    }
}

static size_t count_loads(size_t *out_loads)
{
    size_t total = 0;
    for (size_t t = 0; t < TOPICS; t++)
        for (size_t i = 0; i < topics[t].partition_count; i++, total++)
            if (targets[t][i] != NO_MEMBER) out_loads[targets[t][i]]++;
    return total;
}

static void check_no_move_would_help(void)
{
    size_t loads[MEMBERS] = {0};
    count_loads(loads);
    for (size_t t = 0; t < TOPICS; t++)
        for (size_t i = 0; i < topics[t].partition_count; i++) {
            bool subscribes = false;
            for (size_t s = 0; s < topics[t].subscriber_count; s++) {
                subscribes = subscribes || subscribers[t][s] == targets[t][i];
                assert_true(loads[targets[t][i]] <= loads[subscribers[t][s]] + 1);
            }
            assert_true(subscribes || (topics[t].subscriber_count == 0 && targets[t][i] == NO_MEMBER));
        }
}

static void test_uniform_keeps_all_that_an_even_assignment_can(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint16_t before[TOPICS][PARTITIONS];
        size_t loads[MEMBERS] = {0}, kept = 0, keepable = 0, above_quota = 0;
        struct rng rng;
        rng_init(&rng, seed);
        size_t member_count = rng_between(&rng, 1, MEMBERS);
        draw_group(&rng, member_count, true);
        memcpy(before, targets, sizeof before);
        size_t total = count_loads(loads), quota = total / member_count;
        for (size_t member = 0; member < member_count; member++) {
            keepable += MIN(loads[member], quota);
            above_quota += loads[member] > quota;
        }
        assignor_run(ASSIGNOR_UNIFORM, topics, TOPICS);
        check_no_move_would_help();
        for (size_t t = 0; t < TOPICS; t++)
            for (size_t i = 0; i < topics[t].partition_count; i++) kept += targets[t][i] == before[t][i];
        assert_int_equal(kept, keepable + MIN(above_quota, total % member_count));
    }
}

static void test_uniform_settles_with_different_subscriptions(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint16_t first[TOPICS][PARTITIONS];
        struct rng rng;
        rng_init(&rng, seed);
        draw_group(&rng, rng_between(&rng, 1, MEMBERS), false);
        assignor_run(ASSIGNOR_UNIFORM, topics, TOPICS);
        check_no_move_would_help();
        memcpy(first, targets, sizeof first);
        assignor_run(ASSIGNOR_UNIFORM, topics, TOPICS);
        assert_memory_equal(first, targets, sizeof first);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_range_gives_runs_in_the_order_of_the_subscribers),
        cmocka_unit_test(test_uniform_keeps_all_that_an_even_assignment_can),
        cmocka_unit_test(test_uniform_settles_with_different_subscriptions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
