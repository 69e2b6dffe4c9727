/* shares_test.c - short work goes first, long work never starves, and busy shares get time by their weights.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In the simulator each look at the clock takes some microseconds, so a fiber computes by looking at it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mutation.h"
#include "base/tier_test_util.h"
#include "env/fiber_share.h"
#include "sim/world/world.h"

#define STEP_NS  (20 * NS_PER_US)
#define PHASE_NS NS_PER_S

enum { USERS = 3, FIBERS_MAX = 12, FLOODERS = 8 };
enum load { LONG_ONLY, MANY_SHORT, LONG_UNDER_FLOOD, LOADS };

static const char starved[] = "a long fiber was starved", delayed[] = "a short request waited for long work",
                  unfair[] = "the shares did not follow their weights";

struct user {
    struct fiber_share share;
    size_t fibers;
    uint64_t steps;
};

static struct {
    struct env *env;
    struct fiber_pool *pool;
    enum load load;
    struct user users[USERS]; /* the last one comes late */
    struct fiber_share light;
    bool is_late_user_due, is_over;
    uint64_t longest_gap_ns, longest_delay_ns, requests;
} run;

static uint64_t now_ns(void) { return env_now_ns(run.env); }

static void compute(uint64_t ns)
{
    for (uint64_t end_ns = now_ns() + ns; now_ns() < end_ns;) continue;
}

static void run_short_request(void *user);

static void run_long_request(void *ctx)
{
    struct user *user = ctx;
    while (user == &run.users[USERS - 1] && !run.is_late_user_due) fiber_sleep(NS_PER_MS);
    if (run.load == MANY_SHORT) {
        fiber_start(run.pool, run_short_request, user);
        return;
    }
    fiber_join_share(&user->share);
    for (uint64_t last_ns = now_ns(); !run.is_over; last_ns = now_ns()) {
        compute(STEP_NS);
        user->steps++;
        fiber_yield();
        run.longest_gap_ns = MAX(run.longest_gap_ns, now_ns() - last_ns);
    }
}

/* A client that sends its next request as soon as it has an answer. */
static void run_short_request(void *ctx)
{
    struct user *user = ctx;
    fiber_join_share(&user->share);
    compute(10 * STEP_NS);
    user->steps++;
    fiber_yield();
    if (!run.is_over) fiber_start(run.pool, run_short_request, user);
}

/* Short work of the node's own, which keeps the loop saturated. */
static void flood(void *unused)
{
    compute(10 * STEP_NS);
    if (!run.is_over) fiber_start(run.pool, flood, NULL);
}

static void ask_now_and_then(void *unused)
{
    fiber_join_share(&run.light);
    fiber_sleep(PHASE_NS / 4); /* until all have been found to be long */
    while (!run.is_late_user_due) {
        uint64_t due_ns = now_ns() + 3 * NS_PER_MS;
        fiber_sleep(3 * NS_PER_MS);
        run.longest_delay_ns = MAX(run.longest_delay_ns, now_ns() - MIN(due_ns, now_ns()));
        run.requests++;
    }
}

static void start(void *ctx, struct env *env, struct env_loop **loops, unsigned loop_count)
{
    run.env = env;
    run.pool = fiber_pool_new(loops[0]);
    for (size_t u = 0; u < USERS; u++)
        for (size_t i = 0; i < run.users[u].fibers; i++) fiber_start(run.pool, run_long_request, &run.users[u]);
    for (size_t i = 0; run.load == LONG_UNDER_FLOOD && i < FLOODERS; i++) fiber_start(run.pool, flood, NULL);
    fiber_start(run.pool, ask_now_and_then, NULL);
}

/* Runs for a phase, in which each of the first `count` users must get its part within a fifth. */
static bool is_fair(struct world *world, size_t count)
{
    double steps[USERS], all_steps = 0, all_weights = 0;
    for (size_t u = 0; u < count; u++) steps[u] = -(double)run.users[u].steps;
    world_run(world, PHASE_NS);
    for (size_t u = 0; u < count; u++) {
        all_steps += steps[u] += (double)run.users[u].steps;
        all_weights += run.users[u].share.weight;
    }
    for (size_t u = 0; u < count; u++) {
        double part = steps[u] / all_steps / (run.users[u].share.weight / all_weights);
        if (!(part > 0.8 && part < 1.2)) return false;
    }
    return true;
}

/* Returns what the checker has found, or NULL. */
static const char *run_seed(uint64_t seed)
{
    struct world *world = world_new(seed);
    struct rng rng;
    rng_init(&rng, seed);
    memset(&run, 0, sizeof run);
    run.load = seed % LOADS;
    fiber_share_init(&run.light);
    for (size_t u = 0; u < USERS; u++) {
        fiber_share_init(&run.users[u].share);
        run.users[u].share.weight = (unsigned)rng_between(&rng, 1, 5);
        run.users[u].fibers = rng_between(&rng, FIBERS_MAX / 2, FIBERS_MAX);
    }
    world_cpu_options(world)->look_ns_max = 2 * NS_PER_US;
    world_cpu_options(world)->hiccup_one_in = 0;
    world_start(world_node_new(world, "10.9.0.1"), 1, start, NULL);
    world_run(world, PHASE_NS / 4);
    bool was_fair = is_fair(world, USERS - 1);
    run.is_late_user_due = true;
    world_run(world, PHASE_NS / 10);
    was_fair = is_fair(world, USERS) && was_fair;
    run.is_over = true;
    world_run(world, PHASE_NS);
    printf("seed %d: longest gap %d us, longest delay %d us\n", (int)seed, (int)(run.longest_gap_ns / NS_PER_US),
           (int)(run.longest_delay_ns / NS_PER_US));
    /* The least weight is one in eleven, and has up to twelve fibers that take turns of a slice and the short work before it. */
    uint64_t gap_max_ns = (run.load == LONG_UNDER_FLOOD ? 1500 : 100) * NS_PER_MS;
    bool has_starved = run.longest_gap_ns > gap_max_ns;
    for (size_t u = 0; u < USERS; u++) has_starved |= run.users[u].steps < 10 * run.users[u].fibers;
    /* The simulator may run several slices before a timer that is due. With a slice for each fiber, it would be 12 ms or more. */
    uint64_t delay_max_ns = 5 * NS_PER_MS;
    bool was_delayed = run.load != LONG_UNDER_FLOOD && (run.requests == 0 || run.longest_delay_ns > delay_max_ns);
    world_free(world);
    return has_starved ? starved : was_delayed ? delayed : !was_fair ? unfair : NULL;
}

static void test_time_is_shared(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(2 * LOADS, 25 * LOADS); seed++) {
        const char *finding = run_seed(seed);
        assert_string_equal(finding != NULL ? finding : "", "");
    }
}

#ifdef CAIRN_MUTATIONS
static void test_the_planted_bugs_are_found(void **state)
{
    static const char *const bugs[][2] = {{"short_work_starves_long", starved},
                                          {"absent_share_saves_time", starved},
                                          {"each_fiber_has_a_slice", delayed},
                                          {"weights_ignored", unfair}};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        bool is_found = false;
        mutation_set(bugs[i][0]);
        for (uint64_t seed = 1; seed <= 2 * LOADS && !is_found; seed++) is_found = run_seed(seed) == bugs[i][1];
        mutation_set(NULL);
        assert_true(is_found);
    }
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_time_is_shared),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_the_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
