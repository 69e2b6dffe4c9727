/* budget_test.c - the largest holder goes, on whichever shard it is, and nobody else.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "wire/budget.h"

enum { SHARDS = 4, CLIENTS = 24, LIMIT = 100 }; /* sizes are in steps; client i is on shard i modulo SHARDS */

struct bench {
    struct budget *budget;
    bool asked[SHARDS];
    struct client {
        struct budget_holder holder;
        struct bench *bench;
        size_t steps;
    } clients[CLIENTS];
    unsigned evicted;
    bool in_order; /* each eviction must be of the largest holder, and necessary */
};

static size_t sum(const struct bench *b, size_t first, size_t step)
{
    size_t steps = 0;
    for (size_t i = first; i < CLIENTS; i += step) steps += b->clients[i].steps;
    return steps;
}

static void on_evict(struct budget_holder *h, const char *why)
{
    struct client *c = CONTAINER_OF(h, struct client, holder);
    struct bench *b = c->bench;
    for (size_t i = 0; b->in_order && i < CLIENTS; i++) assert_true(b->clients[i].steps <= c->steps);
    assert_true(!b->in_order || sum(b, 0, 1) > LIMIT);
    c->steps = 0;
    b->evicted++;
}

static void on_ask(void *ctx, uint16_t shard)
{
    struct bench *b = ctx;
    assert_false(b->asked[shard]);
    b->asked[shard] = true;
}

static void bench_init(struct bench *b)
{
    *b = (struct bench){.budget = budget_new(LIMIT * BUDGET_STEP, SHARDS, on_ask, b)};
    for (size_t i = 0; i < CLIENTS; i++) b->clients[i] = (struct client){.holder.evict = on_evict, .bench = b};
}

static void hold(struct bench *b, size_t i, size_t steps)
{
    b->clients[i].steps = steps;
    budget_hold(budget_share(b->budget, i % SHARDS), &b->clients[i].holder, (steps + 1) * BUDGET_STEP - 1);
}

static void deliver(struct bench *b)
{
    for (uint16_t i = 0, quiet = 0; quiet < SHARDS; i = (i + 1) % SHARDS) {
        quiet = b->asked[i] ? 0 : quiet + 1;
        if (!b->asked[i]) continue;
        b->asked[i] = false;
        budget_shed(budget_share(b->budget, i));
    }
}

static void bench_deinit(struct bench *b)
{
    for (size_t i = 0; i < CLIENTS; i++) hold(b, i, 0);
    budget_free(b->budget);
}

static void test_the_largest_goes(void **state)
{
    struct bench b;
    struct rng r;
    bench_init(&b);
    rng_init(&r, 1);
    b.in_order = true;
    for (int i = 0; i < 20000; i++) {
        hold(&b, rng_below(&r, CLIENTS), rng_below(&r, rng_chance(&r, 8) ? 60 : 8));
        deliver(&b);
        assert_true(sum(&b, 0, 1) <= LIMIT);
    }
    uint64_t evicted = 0;
    for (uint16_t i = 0; i < SHARDS; i++) {
        struct budget_stats stats;
        budget_stats(budget_share(b.budget, i), &stats);
        assert_int_equal(stats.bytes, sum(&b, i, SHARDS) * BUDGET_STEP);
        evicted += stats.evicted;
    }
    assert_true(b.evicted > 100);
    assert_int_equal(evicted, b.evicted);
    bench_deinit(&b);
}

/* The shard of the largest holder is busy: the others wait for it, but do not grow beyond the limit meanwhile. */
static void test_a_shard_that_is_late(void **state)
{
    struct bench b;
    bench_init(&b);
    hold(&b, 0, 90);
    hold(&b, 1, 40);
    hold(&b, 1 + SHARDS, 45);
    assert_int_equal(b.evicted, 0);
    hold(&b, 1 + 2 * SHARDS, 30);
    assert_int_equal(sum(&b, 1, SHARDS), 70);
    deliver(&b);
    assert_int_equal(sum(&b, 0, 1), 70);
    budget_set_limit(b.budget, 35 * BUDGET_STEP);
    budget_shed(budget_share(b.budget, 3));
    deliver(&b);
    assert_int_equal(sum(&b, 0, 1), 30);
    bench_deinit(&b);
}

static void test_one_large_reply_may_exceed_the_limit(void **state)
{
    struct bench b;
    bench_init(&b);
    b.clients[0].holder.reply_bytes = b.clients[SHARDS].holder.reply_bytes = 2 * LIMIT * BUDGET_STEP;
    hold(&b, 0, 2 * LIMIT);
    hold(&b, 1, LIMIT / 2);
    deliver(&b);
    assert_int_equal(b.evicted, 0);
    hold(&b, SHARDS, 2 * LIMIT);
    deliver(&b);
    assert_int_equal(b.evicted, 1);
    bench_deinit(&b);
}

static bool has_turn(struct bench *b, size_t i, size_t steps)
{
    return budget_has_turn_for(budget_share(b->budget, i % SHARDS), &b->clients[i].holder, steps * BUDGET_STEP);
}

static void set_turn(struct bench *b, size_t i, size_t steps)
{
    budget_set_turn(budget_share(b->budget, i % SHARDS), &b->clients[i].holder, steps * BUDGET_STEP);
    hold(b, i, steps);
}

static void test_a_turn_does_not_wait_for_larger_ones_alone(void **state)
{
    struct bench b;
    bench_init(&b);
    assert_true(has_turn(&b, 0, 2 * LIMIT));
    set_turn(&b, 0, 40);
    assert_true(has_turn(&b, 1, 10) && has_turn(&b, 1, 20));
    assert_false(has_turn(&b, 1, 40));
    set_turn(&b, 1, 20);
    assert_false(has_turn(&b, 2, 20));
    assert_true(has_turn(&b, 2, 10));
    hold(&b, 3, 35);
    assert_false(has_turn(&b, 2, 10));
    set_turn(&b, 0, 0);
    set_turn(&b, 1, 0);
    assert_true(has_turn(&b, 2, 40)); /* nor for holders that have no turn */
    bench_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_largest_goes),
        cmocka_unit_test(test_a_shard_that_is_late),
        cmocka_unit_test(test_one_large_reply_may_exceed_the_limit),
        cmocka_unit_test(test_a_turn_does_not_wait_for_larger_ones_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
