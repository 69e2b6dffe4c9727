/* plan_growth_test.c - a model of a cluster under load, in which the planner decides: it splits as far as that helps, gives the groups
 * threads of their own, and then rests in spite of noise.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/plan/growth.h"
#include "cluster/plan/plan_merge.h"
#include "cluster/plan/plan_test_util.h"

enum { TABLE = 10, NODES_MAX = 16, PARTITIONS_MAX = 200, KEYS = 120, MERGE_AFTER_S = 60 };

/* Clients send as much as the busiest thread can take, up to `demand`. Work is counted in threads. */
struct model {
    unsigned nodes, shards;
    double demand;       /* of the leaders together */
    double follower;     /* part of its leader's work */
    double clients;      /* of the threads together for their own clients, as a part of the leaders' */
    double of_key[KEYS]; /* adds up to 1 */
    uint64_t clients_node;
    size_t partitions_max; /* a split beyond that never ends; 0: all end */
};

static struct {
    struct model is;
    struct catalog *catalog;
    struct leads reports;
    struct growth growth;
    struct plan_databases databases;
    struct plan_threads threads[NODES_MAX + 1];
    double use[NODES_MAX + 1][CATALOG_STORES_MAX], served;
    struct {
        store_addr_t leader;
        uint64_t term;
    } led[PARTITIONS_MAX];
    struct rng rng;
    uint64_t seconds;
    unsigned changes;
} bed;

static enum plan_health health(void *ctx, uint64_t node_id) { return PLAN_ALIVE; }
static uint64_t room_bytes(void *ctx, uint64_t node_id) { return UINT64_C(1) << 40; }
static const struct plan_threads *threads(void *ctx, uint64_t node_id) { return &bed.threads[MIN(node_id, NODES_MAX)]; }

static struct plan_input input(void)
{
    return (struct plan_input){
        bed.catalog, &bed.reports, health, .databases = &bed.databases, .room_bytes = room_bytes, .threads = threads};
}

/* ---- the model ---- */

static struct point point_of_key(unsigned key) { return (struct point){SLOT_ORDERED, 1, {(uint8_t)key}}; }

static double work_between(const struct point *lo, const struct point *hi)
{
    double work = 0;
    for (unsigned key = 0; key < KEYS; key++) {
        struct point at = point_of_key(key);
        work += point_in(&at, lo, hi) ? bed.is.of_key[key] : 0;
    }
    return work;
}

static struct point cut_at(const struct catalog_partition *p, double wanted)
{
    struct point best = {0};
    double all = work_between(&p->lo, &p->hi), below = 0, least = 1;
    for (unsigned key = 0; key < KEYS; key++) {
        struct point at = point_of_key(key);
        if (!point_in(&at, &p->lo, &p->hi)) continue;
        double part = below / all, off = MAX(part, wanted) - MIN(part, wanted);
        if (part >= 0.2 && part <= 0.8 && off < least) {
            least = off;
            best = at;
        }
        below += bed.is.of_key[key];
    }
    return best;
}

static store_addr_t leader_of(const struct catalog_partition *p)
{
    store_addr_t leader = 0;
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++)
        if (m->roles != 0 && (leader == 0 || plan_leads(p, m))) leader = m->store;
    return leader;
}

static double *use_of_store(store_addr_t store) { return &bed.use[store_addr_node(store)][store_addr_store(store)]; }
static double noise(void) { return (double)rng_between(&bed.rng, 850, 1150) / 1000; }

static void serve(void)
{
    struct catalog_partition p;
    double most = 0;
    for (unsigned n = 1; n <= bed.is.nodes; n++)
        for (unsigned k = 0; k < bed.is.shards; k++) bed.use[n][k] = bed.is.clients / bed.is.nodes / bed.is.shards;
    for (struct catalog_at at = {0}; catalog_each(bed.catalog, &at, &p);)
        for (const struct catalog_replica *m = p.replicas; m < p.replicas + p.count; m++) {
            if (m->roles == 0) continue;
            *use_of_store(m->store) += work_between(&p.lo, &p.hi) * (m->store == leader_of(&p) ? 1 : bed.is.follower);
            most = MAX(most, *use_of_store(m->store));
        }
    bed.served = MIN(bed.is.demand, 1 / most);
    for (unsigned n = 1; n <= bed.is.nodes; n++) {
        bed.threads[n].count = (uint16_t)bed.is.shards;
        for (unsigned k = 0; k < bed.is.shards; k++)
            bed.threads[n].tenths[k] = (uint8_t)((bed.use[n][k] *= bed.served) * 10 + 0.5);
    }
}

static void report(const struct catalog_partition *p)
{
    double work = work_between(&p->lo, &p->hi) * bed.served;
    ASSERT(p->id < PARTITIONS_MAX);
    bed.led[p->id].term += bed.led[p->id].leader != leader_of(p);
    bed.led[p->id].leader = leader_of(p);
    struct plan_report r = {p->id, bed.led[p->id].term, leader_of(p), p->hi, .keys = 1, .bytes = 1 << 20};
    r.load = r.growth.work = (uint64_t)(work * 100000 * noise());
    r.busy = (uint64_t)(work * 400000 * noise());
    r.thread_permille = (uint32_t)(*use_of_store(r.leader) * 1000);
    r.demand = (struct demand_summary){bed.is.clients_node, DEMAND_SECONDS_MAX, .prepares = (uint32_t)r.load};
    r.cut = cut_at(p, 1.0 / 2);
    r.growth.third = cut_at(p, 1.0 / 3);
    r.growth.knot = r.cut.slot == 0 ? KNOT_ONE_KEY : KNOT_NONE;
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++)
        if (m->roles != 0) r.config.members[r.config.count++] = (struct raft_member){m->replica_id, m->store, m->roles};
    growth_hear(&bed.growth, &r);
    leads_put(&bed.reports, &r);
}

static void report_all(void)
{
    struct catalog_partition p;
    serve();
    for (struct catalog_at at = {0}; catalog_each(bed.catalog, &at, &p);) report(&p);
}

/* Each change takes effect at once. */
static void put(struct catalog_partition *p)
{
    for (struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++)
        if (m->replica_id == 0) m->replica_id = ++bed.catalog->next_replica;
    put_partitions(bed.catalog, p, 1);
    bed.changes++;
}

static void split(const struct plan_step *step)
{
    struct catalog_partition parent = partition_of(bed.catalog, step->partition_id), child = parent;
    if (catalog_count(bed.catalog) == bed.is.partitions_max) {
        parent.split = (struct catalog_split){.at = step->at};
        put(&parent);
        return;
    }
    child.id = TABLE + catalog_count(bed.catalog);
    child.lo = parent.hi = step->at;
    child.preferred = 0;
    for (size_t i = 0; i < child.count; i++) {
        child.replicas[i].replica_id = ++bed.catalog->next_replica;
        if (parent.replicas[i].replica_id == parent.preferred) child.preferred = child.replicas[i].replica_id;
    }
    put(&parent);
    put(&child);
}

/* Returns how many changes there were. */
static unsigned run_for(unsigned seconds)
{
    unsigned before = bed.changes;
    for (unsigned i = 0; i < seconds; i++) {
        struct plan_change changes[PARTITIONS_MAX];
        struct growth_news news;
        struct plan_input in = input();
        report_all();
        growth_tick(&bed.growth, &in, &(struct growth_options){100000, MERGE_AFTER_S * NS_PER_S}, &bed.reports,
                    ++bed.seconds * NS_PER_S, &news);
        for (size_t k = 0; k < news.split_count; k++) split(&news.splits[k]);
        report_all();
        size_t count = plan_next(&in, changes, ARRAY_COUNT(changes));
        for (size_t k = 0; k < count; k++) put(changes[k].to);
        plan_changes_deinit(changes, count);
    }
    return bed.changes - before;
}

static struct model usual(unsigned nodes, unsigned shards)
{
    struct model m = {nodes, shards, .demand = 100, .follower = 0.5, .clients = 0.4 * nodes * shards};
    for (unsigned key = 0; key < KEYS; key++) m.of_key[key] = 1.0 / KEYS;
    return m;
}

static void begin(uint64_t seed, struct model model)
{
    memset(&bed, 0, sizeof bed);
    struct catalog *c = bed.catalog = catalog_new();
    bed.is = model;
    bed.databases = (struct plan_databases){{.live_bytes = UINT64_C(4) << 30, .busy_us = 100000}, true};
    rng_init(&bed.rng, seed);
    c->cluster_version = CLUSTER_VERSION_NEWEST;
    c->nodes = mem_zalloc(model.nodes * sizeof *c->nodes);
    for (; c->node_count < model.nodes; c->node_count++)
        c->nodes[c->node_count] = (struct catalog_node){
            .id = c->node_count + 1, .state = NODE_UP, .stores = (uint16_t)model.shards, .site.capacity = 100};
    c->tables = mem_zalloc(sizeof *c->tables);
    c->tables[c->table_count++] = (struct catalog_table){
        .id = TABLE, .rows = TABLE, .is = {.name = "_sql.1", .by.kind = ORDERED, .partitions = 1, .replicas = 3}};
    c->tables[0].is.extra[TABLE_EXTRA_INTERNAL] = 1;
    struct catalog_partition p = {.id = TABLE, .table = TABLE, .count = (uint16_t)MIN(model.nodes, 3)};
    place_all(c->tables[0].is.by, &p.lo, &p.hi);
    for (unsigned i = 0; i < p.count; i++)
        p.replicas[i] = (struct catalog_replica){0, store_addr(i + 1, 0), RAFT_VOTER};
    put(&p);
}

static bool end(bool good)
{
    growth_deinit(&bed.growth);
    leads_deinit(&bed.reports);
    catalog_unref(bed.catalog);
    return good;
}

/* ---- looking at it ---- */

static size_t partitions(void) { return catalog_count(bed.catalog); }

static size_t stores_in_use(void)
{
    struct catalog_partition p;
    struct map stores = {0};
    for (struct catalog_at at = {0}; catalog_each(bed.catalog, &at, &p);)
        for (size_t i = 0; i < p.count; i++) map_set(&stores, p.replicas[i].store, &stores);
    size_t count = stores.count;
    map_deinit(&stores);
    return count;
}

static enum growth_limit limit(void)
{
    const struct growth_table *t = map_get(&bed.growth.tables, TABLE);
    return t != NULL ? t->limit : GROWTH_FREE;
}

static bool would_merge(void)
{
    struct plan_pair pair;
    struct plan_input in = input();
    return plan_database_merges(&in, &pair, 1) != 0;
}

/* ---- tests ---- */

static bool spreads(struct model model, size_t groups)
{
    begin(1, model);
    run_for(60);
    bool good = partitions() == groups && stores_in_use() == groups * MIN(model.nodes, 3);
    return end(good && run_for(300) == 0 && !would_merge());
}

static void test_a_thread_for_each_replica(void **state)
{
    assert_true(spreads(usual(6, 1), 2));
    assert_true(spreads(usual(9, 1), 3));
    assert_true(spreads(usual(12, 1), 4));
    assert_true(spreads(usual(1, 4), 4));
    assert_true(spreads(usual(3, 4), 4));
}

static void test_idle_followers_get_leaders_too(void **state)
{
    struct model model = usual(9, 1);
    model.follower = 0.05;
    model.clients = 2;
    begin(1, model);
    run_for(150);
    assert_int_equal(partitions(), 6);
    assert_true(end(bed.served > 2.4 && run_for(300) == 0)); /* three groups serve 1.8 */
}

static bool stays_whole(struct model model, enum growth_limit why)
{
    begin(1, model);
    run_for(60);
    return end(partitions() == 1 && limit() == why);
}

static void test_limits(void **state)
{
    struct model model = usual(9, 1);
    assert_true(stays_whole(usual(3, 1), GROWTH_FEW_THREADS));
    assert_true(stays_whole(usual(5, 1), GROWTH_FEW_THREADS));
    model.demand = 0.5;
    assert_true(stays_whole(model, GROWTH_FREE));
    model = usual(9, 1);
    model.clients = 20;
    assert_true(stays_whole(model, GROWTH_ALL_BUSY));
    model = usual(9, 1);
    model.clients_node = 1;
    assert_true(stays_whole(model, GROWTH_ONE_NODE));
    model = usual(9, 1);
    for (unsigned key = 0; key < KEYS; key++) model.of_key[key] = key == 7 ? 0.9 : 0.1 / (KEYS - 1);
    assert_true(stays_whole(model, GROWTH_KNOT));
}

static void test_groups_move_beside_a_split_that_does_not_end(void **state)
{
    struct model model = usual(12, 1);
    model.partitions_max = 3;
    begin(1, model);
    run_for(60);
    assert_true(end(partitions() == 3 && stores_in_use() == 9));
}

static void test_a_burst_splits_nothing(void **state)
{
    begin(1, usual(9, 1));
    for (unsigned i = 0; i < 10; i++) {
        bed.is.demand = 100;
        run_for(GROWTH_SATURATED_SECONDS - 2);
        bed.is.demand = 0.1;
        run_for(5);
    }
    assert_true(end(partitions() == 1));
}

/* For a moment, only the leaders have reported that they are busy. */
static void test_followers_that_seem_idle_split_nothing(void **state)
{
    struct model model = usual(9, 1), lopsided = model;
    lopsided.follower = 0.05;
    lopsided.clients = 2;
    begin(1, model);
    for (unsigned i = 0; i < 5; i++) {
        run_for(60);
        bed.is = lopsided;
        run_for(3);
        bed.is = model;
    }
    assert_true(end(partitions() == 3));
}

static void test_it_merges_only_after_a_long_calm(void **state)
{
    begin(1, usual(9, 1));
    run_for(60);
    bed.is.demand = 0.55; /* one thread could just do it */
    assert_true(run_for(3 * MERGE_AFTER_S) == 0 && !would_merge());
    bed.is.demand = 0.2;
    assert_true(run_for(MERGE_AFTER_S) == 0 && !would_merge());
    run_for(MERGE_AFTER_S);
    assert_true(end(would_merge()));
}

static bool outlasts_the_metadata_leader(void)
{
    begin(1, usual(9, 1));
    run_for(60);
    growth_deinit(&bed.growth);
    bool good = true;
    for (unsigned i = 0; i < 100; i++) good = good && run_for(1) == 0 && !would_merge();
    return end(good);
}

static bool clients_draw_no_leader(void)
{
    begin(1, usual(9, 1));
    run_for(60);
    struct catalog_partition p = partition_of(bed.catalog, TABLE);
    bed.is.clients_node = store_addr_node(p.replicas[plan_leads(&p, &p.replicas[0])].store); /* a follower's */
    return end(run_for(100) == 0);
}

/* A rare late move is allowed: noise may pass the slack once, but nothing moves back. */
static bool random_clusters_rest(void)
{
    bool good = true;
    for (uint64_t seed = 1; seed <= 40 && good; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        unsigned nodes = (unsigned)rng_between(&rng, 1, 12), shards = (unsigned)rng_between(&rng, 1, nodes > 6 ? 2 : 4);
        struct model model = usual(nodes, shards);
        double all = 0;
        model.follower = (double)rng_between(&rng, 5, 80) / 100;
        model.clients *= (double)rng_between(&rng, 10, 150) / 100;
        for (unsigned key = 0; key < KEYS; key++) all += model.of_key[key] = 1 << rng_below(&rng, 1 + seed % 12);
        for (unsigned key = 0; key < KEYS; key++) model.of_key[key] /= all;
        begin(seed, model);
        run_for(1);
        double whole = bed.served;
        run_for(240);
        unsigned late = run_for(300);
        good = late <= 3 && partitions() <= 2 * nodes * shards && (partitions() == 1 || bed.served > 1.15 * whole);
        if (!good)
            print_message("seed %u, %u nodes of %u: %zu partitions serve %.2f for %.2f, after %u late changes\n",
                          (unsigned)seed, nodes, shards, partitions(), bed.served, whole, late);
        end(good);
    }
    return good;
}

static void test_rules_and_their_planted_bugs(void **state)
{
    static const struct {
        bool (*holds)(void);
        const char *bug;
    } rules[] = {{outlasts_the_metadata_leader, "spread_forgotten"},
                 {clients_draw_no_leader, "spread_follows_clients"},
                 {random_clusters_rest, "spread_without_slack"}};
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++) {
        if (!rules[i].holds()) fail_msg("rule %zu does not hold", i);
#ifdef CAIRN_MUTATIONS
        mutation_set(rules[i].bug);
        bool holds = rules[i].holds();
        mutation_set(NULL);
        if (holds) fail_msg("%s is not caught", rules[i].bug);
#endif
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_thread_for_each_replica),
        cmocka_unit_test(test_idle_followers_get_leaders_too),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_groups_move_beside_a_split_that_does_not_end),
        cmocka_unit_test(test_a_burst_splits_nothing),
        cmocka_unit_test(test_followers_that_seem_idle_split_nothing),
        cmocka_unit_test(test_it_merges_only_after_a_long_calm),
        cmocka_unit_test(test_rules_and_their_planted_bugs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
