/* saturation_test.c - a database that saturates a thread splits although its commits cross, gets a thread for each replica, and then
 * rests. No request fails meanwhile.
 * test-sanitizer: no, as it would take a minute or more
 * test-tier: ci
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/growth.h"
#include "sim/scenario/data_test_util.h"
#include "sim/scenario/thread_use_test_util.h"

enum { CLIENTS = 3, TABLES = 6, KEYS = 1000, MERGE_AFTER_S = 20 };

enum pattern { ALL_TABLES, ONE_ROW, RISING_KEYS };

static struct {
    struct rig rig;
    struct actor admin, clients[CLIENTS];
    enum pattern pattern;
    bool pauses, stopping;
    struct rng rng;
    uint32_t table;
    uint64_t serial;
} now;

static void run_for(unsigned seconds) { world_run(now.rig.w, seconds * NS_PER_S); }

static enum status write_rows(struct data_session *s, void *ctx, struct error *err)
{
    enum status st = ST_OK;
    for (unsigned table = 0; st == ST_OK && table < (now.pattern == ALL_TABLES ? TABLES : 1); table++) {
        char key[16];
        uint64_t row = now.pattern == ONE_ROW       ? 0
                       : now.pattern == RISING_KEYS ? now.serial++
                                                    : rng_below(&now.rng, KEYS);
        snprintf(key, sizeof key, "%c%08llu", 'a' + table, (unsigned long long)row);
        st = data_put(s, now.table, K(key), K("v"), err);
    }
    return st;
}

static void work(struct actor *a)
{
    while (!now.stopping) {
        if (!now.pauses) OK(txn_run(a->s, TXN_READ_COMMITTED, write_rows, NULL, &a->err));
        OK(data_sleep(a->s, 50 * NS_PER_MS, &a->err));
    }
}

static void create(struct actor *a) { OK(data_internal_table(a->s, "sql.77", &now.table, &a->err)); }

static void begin(uint64_t seed, unsigned nodes, unsigned shards, enum pattern pattern, unsigned leaders_permille)
{
    struct node_options defaults;
    node_options_default(&defaults);
    memset(&now, 0, sizeof now);
    rng_init(&now.rng, seed);
    now.pattern = pattern;
    now.rig.w = world_new(seed);
    now.rig.c = sim_cluster_new(
        now.rig.w, &(struct sim_cluster_options){.nodes = nodes, .shards = shards, .stores = shards, .partitions = 1});
    now.rig.c->base.databases = defaults.databases;
    now.rig.c->base.databases.split.busy_us = 1; /* simulated work takes almost no time */
    now.rig.c->base.merge_after_ns = MERGE_AFTER_S * NS_PER_S;
    thread_use_begin(now.rig.c);
    run_for(10);
    assert_true(sim_cluster_ready(now.rig.c));
    actor_run(&now.rig, 0, &now.admin, create);
    run_for(2);
    thread_use.leaders_permille = leaders_permille;
    for (unsigned i = 0; i < CLIENTS; i++) actor_start(&now.rig, i % nodes, &now.clients[i], work);
}

static bool end(bool good)
{
    now.stopping = true;
    for (unsigned i = 0; i < CLIENTS; i++) actor_wait(&now.clients[i]);
    good = good && sim_cluster_finding(now.rig.c) == NULL;
    rig_deinit(&now.rig);
    return good;
}

/* ---- looking at the database ---- */

static size_t partitions(void) { return catalog_count_of(cluster_catalog(now.rig.c), now.table); }

/* It changes with every boundary, replica and preferred leader. */
static uint64_t layout(void)
{
    struct catalog_partition p;
    uint64_t sum = 0;
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(now.rig.c), now.table, &at, &p);) sum += p.epoch;
    return sum;
}

static bool rests_for(unsigned seconds)
{
    uint64_t before = layout();
    run_for(seconds);
    return layout() == before;
}

/* Has each replica a store of its own, and lies each boundary between two tables? */
static bool is_spread_over(size_t groups)
{
    struct catalog_partition p;
    struct map stores = {0};
    bool good = partitions() == groups;
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(now.rig.c), now.table, &at, &p);) {
        good = good && p.lo.n <= 1;
        for (const struct catalog_replica *m = p.replicas; m < p.replicas + p.count; m++)
            good = good && m->roles != 0 && map_set(&stores, m->store, &stores) == NULL;
    }
    map_deinit(&stores);
    return good;
}

static bool spreads_over(size_t groups, unsigned seconds)
{
    for (unsigned i = 0; i < seconds && !is_spread_over(groups); i++) run_for(1);
    return is_spread_over(groups);
}

static enum growth_limit limit(void)
{
    const struct control *c = now.rig.c->servers[leader_of(&now.rig, PARTITION_META)].node->control;
    const struct growth_table *t = map_get(&control_growth(c)->tables, now.table);
    return t != NULL ? t->limit : GROWTH_FREE;
}

/* ---- tests ---- */

static bool grows_and_shrinks(uint64_t seed, unsigned nodes, unsigned shards, size_t groups)
{
    begin(seed, nodes, shards, ALL_TABLES, 1400);
    bool good = spreads_over(groups, 60);
    run_for(8); /* for the last leaders */
    good = good && rests_for(2 * MERGE_AFTER_S);
    now.pauses = true;
    good = good && rests_for(MERGE_AFTER_S / 2);
    thread_use.leaders_permille = 0;
    for (unsigned i = 0; good && i < 120 && partitions() != 1; i++) run_for(1);
    return end(good && partitions() == 1);
}

static bool six_nodes_grow(uint64_t seed) { return grows_and_shrinks(seed, 6, 1, 2); }

static void test_six_nodes(void **state) { assert_true(six_nodes_grow(1)); }
static void test_three_nodes_of_three_shards(void **state) { assert_true(grows_and_shrinks(2, 3, 3, 3)); }
static void test_one_node_of_three_shards(void **state) { assert_true(grows_and_shrinks(3, 1, 3, 3)); }

static bool stays_whole(uint64_t seed, unsigned nodes, enum pattern pattern, unsigned permille, enum growth_limit why)
{
    begin(seed, nodes, 1, pattern, permille);
    run_for(30);
    return end(partitions() == 1 && limit() == why);
}

static bool three_nodes_stay_whole(uint64_t seed) { return stays_whole(seed, 3, ALL_TABLES, 1400, GROWTH_FEW_THREADS); }
static bool busy_thread_stays_whole(uint64_t seed) { return stays_whole(seed, 6, ALL_TABLES, 700, GROWTH_FREE); }

static void test_no_split_in_vain(void **state)
{
    assert_true(three_nodes_stay_whole(1));
    assert_true(busy_thread_stays_whole(1));
    assert_true(stays_whole(1, 6, ONE_ROW, 1400, GROWTH_KNOT));
    assert_true(stays_whole(1, 6, RISING_KEYS, 1400, GROWTH_KNOT));
}

static void test_planted_bugs_are_found(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("split_with_room", busy_thread_stays_whole, 1));
    assert_true(caught("split_without_threads", three_nodes_stay_whole, 1));
    assert_true(caught("spread_groups_merged", six_nodes_grow, 1));
#endif
}

int main(int argc, char **argv)
{
    if (argc > 1) cmocka_set_test_filter(argv[1]); /* a pattern of the tests' names */
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_six_nodes),
        cmocka_unit_test(test_three_nodes_of_three_shards),
        cmocka_unit_test(test_one_node_of_three_shards),
        cmocka_unit_test(test_no_split_in_vain),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
