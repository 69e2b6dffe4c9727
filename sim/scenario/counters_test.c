/* counters_test.c - counters that leaders serve from memory: no gap without a failure, and under faults no value twice and none out
 * of order. With CAIRN_MUTATIONS, each planted bug must be found.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "data/bulk/bulk.h"
#include "data/txn/counter.h"
#include "sim/scenario/task_test_util.h"

enum { SEEDS = 6, HUNT_SEEDS = 20, DRAWERS = 5, JUMP = 10000, VALUES_MAX = 1 << 21 };

#define COUNTER K("n")

/* ---- without failures ---- */

static int64_t expected, step;

static void draw_some(struct actor *a)
{
    for (int i = 0; i < 50; i++) {
        int64_t sum;
        OK(data_counter_draw(a->s, a->table, COUNTER, 3 * step, step, &sum, &a->err));
        ASSERT(sum == expected + 3 * step);
        data_counter_give_back(a->s, a->table, COUNTER, expected += step, sum);
        OK(data_counter_sum(a->s, a->table, COUNTER, &sum, &a->err));
        ASSERT(sum == expected);
    }
}

static void key_is_exact(struct actor *a)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, expected);
    HAS("n", text);
}

static void settle(struct actor *a) { data_counter_settle(a->s, a->table, COUNTER); }
static void split_below_counter(struct actor *a) { data_split_soon(a->data, a->table, K("m")); }

static void set_counter(struct actor *a)
{
    put(a, "n", "5");
    expected = 5;
}

static unsigned leader_of_counter(struct rig *g, uint32_t table)
{
    struct gate *gate = g->c->servers[0].node->shards[0].gate;
    struct point at;
    place_of(gate_table(gate, table)->is.by, COUNTER, &at);
    return leader_of(g, gate_partition_of(gate, table, &at)->partition_id);
}

static void stop_node(void *server) { node_stop(((struct sim_server *)server)->node); }

static void test_planned_changes_leave_no_gap(void **state)
{
    for (step = 1; step >= -7; step -= 8) {
        struct rig g;
        struct actor actors[3] = {0};
        expected = 0;
        data_rig_init(&g, 1);
        for (unsigned node = 0; node < 3; node++) actor_run(&g, node, &actors[node], draw_some);
        world_run(g.w, 2 * NS_PER_S);
        actor_run(&g, 0, &actors[0], key_is_exact);

        actor_run(&g, 0, &actors[0], draw_some);
        actor_run(&g, 1, &actors[1], settle);
        actor_run(&g, 1, &actors[1], key_is_exact);

        actor_run(&g, 0, &actors[0], draw_some);
        actor_run(&g, 1, &actors[1], set_counter);
        actor_run(&g, 1, &actors[1], split_below_counter);
        for (uint64_t until = world_now_ns(g.w) + 3 * NS_PER_S; world_now_ns(g.w) < until;)
            actor_run(&g, 2, &actors[2], draw_some);

        unsigned leader = leader_of_counter(&g, actors[0].table), other = (leader + 1) % 3;
        world_call(world_loop(g.c->servers[leader].machine, 0), stop_node, &g.c->servers[leader]);
        for (uint64_t until = world_now_ns(g.w) + 2 * NS_PER_S; world_now_ns(g.w) < until;)
            actor_run(&g, other, &actors[other], draw_some);
        rig_deinit(&g);
    }
}

static void draw_near_the_end(struct actor *a)
{
    int64_t sum;
    put(a, "n", "9223372036854775800");
    for (int i = 1; i <= 7; i++) {
        OK(data_counter_draw(a->s, a->table, COUNTER, 1, 1, &sum, &a->err));
        ASSERT(sum == INT64_MAX - 7 + i);
    }
    EXPECT(ST_INVALID, data_counter_draw(a->s, a->table, COUNTER, 1, 1, &sum, &a->err));
    put(a, "n", "text");
    EXPECT(ST_INVALID, data_counter_draw(a->s, a->table, COUNTER, 1, 1, &sum, &a->err));
    EXPECT(ST_INVALID, data_counter_sum(a->s, a->table, COUNTER, &sum, &a->err));
}

static void test_the_last_values_are_given(void **state)
{
    struct rig g;
    data_rig_init(&g, 1);
    actor_run(&g, 0, &(struct actor){0}, draw_near_the_end);
    rig_deinit(&g);
}

/* ---- under faults ---- */

static bool used[VALUES_MAX]; /* the values that drawers have kept */
static int64_t highest;       /* of those, and of the sums to which the counter has been set */
static uint64_t kept;

/* Takes a few values, keeps the first one, and gives the others back. */
static enum status draw_for_a_while(struct data_session *s, uint32_t table, struct error *err)
{
    enum status st = ST_OK;
    for (int i = 0; i < 100 && st == ST_OK; i++) {
        int64_t count = rng_chance(&now.rng, 3) ? 4 : 1, floor = highest, sum;
        st = data_counter_draw(s, table, COUNTER, count, 1, &sum, err);
        if (st != ST_OK) break;
        int64_t value = sum - count + 1;
        if (value <= floor) FIND("%" PRId64 " was drawn after %" PRId64, value, floor);
        ASSERT(value > 0 && value < VALUES_MAX);
        if (used[value]) FIND("%" PRId64 " was drawn twice", value);
        used[value] = true;
        highest = MAX(highest, value);
        kept++;
        if (count > 1) data_counter_give_back(s, table, COUNTER, value, sum);
        if (rng_chance(&now.rng, 30)) data_counter_settle(s, table, COUNTER);
        st = data_sleep(s, rng_below(&now.rng, 30) * NS_PER_MS, err);
    }
    return st;
}

/* A plain increment, as setval is a plain write. All that is drawn afterwards lies above it. */
static enum status jump(struct data_session *s, uint32_t table, struct error *err)
{
    int64_t sum;
    enum status st = data_sleep(s, rng_below(&now.rng, 3000) * NS_PER_MS, err);
    if (st == ST_OK) st = data_sequence(s, table, COUNTER, JUMP, &sum, err);
    if (st == ST_OK) highest = MAX(highest, sum);
    return st;
}

static void create_table(struct actor *a) { put(a, "z", "so that a split may fall on either side"); }

static bool values_are_unique(uint64_t seed)
{
    static struct task tasks[DRAWERS + 1];
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1, .partitions = 1, .fault_every_ns = NS_PER_S, .faults = faults};
    now = (struct scenario){.rig.w = world_new(seed)};
    now.rig.c = sim_cluster_new(now.rig.w, &options);
    rng_init(&now.rng, seed);
    memset(used, 0, sizeof used);
    highest = 0;
    kept = 0;
    world_run(now.rig.w, 5 * NS_PER_S);
    actor_run(&now.rig, 0, &(struct actor){0}, create_table);
    for (size_t i = 0; i <= DRAWERS; i++) tasks[i] = (struct task){i < DRAWERS ? draw_for_a_while : jump};
    sim_cluster_disturb(now.rig.c, true);
    for (int round = 0; round < 300 && now.finding[0] == 0; round++) {
        for (size_t i = 0; i <= DRAWERS; i++) task_start_unless_running(&tasks[i]);
        world_run(now.rig.w, 100 * NS_PER_MS);
    }
    if (sim_cluster_finding(now.rig.c) != NULL) FIND("%s", sim_cluster_finding(now.rig.c));
    printf("seed %" PRIu64 ": %" PRIu64 " values. %s\n", seed, kept, now.finding);
    rig_deinit(&now.rig);
    return now.finding[0] == 0;
}

static void test_no_value_comes_twice_or_late(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, SEEDS); seed++) {
        assert_true(values_are_unique(seed));
        assert_true(kept > 200);
    }
}

static void test_planted_bugs_are_caught(void **state)
{
#ifdef CAIRN_MUTATIONS
    static const char *const bugs[] = {"value_above_applied_ceiling", "reserve_outlives_its_ceiling",
                                       "reserve_outlives_other_write", "values_given_back_twice"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        uint64_t seed = 1;
        while (seed <= HUNT_SEEDS && !caught(bugs[i], values_are_unique, seed)) seed++;
        if (seed > HUNT_SEEDS) fail_msg("%s was not caught", bugs[i]);
        print_message("%s: caught with seed %" PRIu64 "\n", bugs[i], seed);
    }
#else
    skip();
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_planned_changes_leave_no_gap),
        cmocka_unit_test(test_the_last_values_are_given),
        cmocka_unit_test(test_no_value_comes_twice_or_late),
        cmocka_unit_test(test_planted_bugs_are_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
