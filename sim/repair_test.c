/* repair_test.c - a block of a store's engine goes bad: the engine is replaced and filled by the other replicas, or, where these can't,
 * kept.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/rig_test_util.h"

static void rig_start(struct rig *g, uint64_t seed, struct sim_cluster_options *options)
{
    *g = (struct rig){.w = world_new(seed)};
    options->shards = 1;
    g->c = sim_cluster_new(g->w, options);
    struct sim_clients_options clients = {.count = 4,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = 40 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 8,
                                          .ops_per_object = 60};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
    world_run(g->w, 12 * NS_PER_S);
    assert_true(sim_cluster_ready(g->c));
}

static void rot(void *host) { assert_int_equal(engine_twin_rot(((struct host *)host)->engine, NULL), ST_OK); }

static void rot_on(struct rig *g, unsigned node)
{
    g->c->servers[node].damaged = true;
    world_call(world_loop(g->c->servers[node].machine, 0), rot, host_of(g, node));
}

static bool is_aside(struct rig *g, unsigned node)
{
    const struct sim_server *s = &g->c->servers[node];
    return s->node != NULL && s->node->shards[0].host_count != 0 && host_of(g, node)->repair.aside;
}

static bool run_until_aside(struct rig *g, unsigned node)
{
    uint64_t until = world_now_ns(g->w) + 120 * NS_PER_S;
    while (!is_aside(g, node) && !g->c->servers[node].gone && world_now_ns(g->w) < until) world_run(g->w, NS_PER_MS);
    return is_aside(g, node);
}

static void flush_all(struct rig *g)
{
    for (unsigned i = 0; i < g->c->count; i++) host_of(g, i)->flush_wanted = true;
    world_run(g->w, NS_PER_S);
}

static void run_until_open(struct rig *g, unsigned node)
{
    const struct sim_server *s = &g->c->servers[node];
    for (unsigned i = 0; i < 30000 && (s->node == NULL || !s->node->shards[0].opened); i++) world_run(g->w, NS_PER_MS);
}

static void reshape(struct rig *g) { (void)(rng_chance(world_rng(g->w), 2) ? admin_split(g->c) : admin_merge(g->c)); }

/* By the seed: logs begin at their first entry or later; power is lost at any moment of the repair; partitions are split and merged all
 * the while. */
static bool is_repaired(uint64_t seed)
{
    struct rig g;
    unsigned node = seed % 3;
    bool reshapes = seed % 2 == 1;
    rig_start(&g, seed, &(struct sim_cluster_options){.nodes = 3, .partitions = 3, .small_limits = seed % 4 != 0});
    struct sim_server *s = &g.c->servers[node];
    struct rng *rng = world_rng(g.w);
    rot_on(&g, node);
    for (unsigned i = 0; i < 1200 && s->node != NULL; i++) {
        if (reshapes) reshape(&g);
        world_run(g.w, 100 * NS_PER_MS);
    }
    bool good = run_until_aside(&g, node);
    for (unsigned i = 0; good && i < seed % 5; i++) {
        run_until_open(&g, node);
        if (reshapes) reshape(&g);
        world_run(g.w, rng_below(rng, rng_chance(rng, 2) ? 50 * NS_PER_MS : 1500 * NS_PER_MS));
        server_crash(s, SIM_POWER_LOSS);
        server_restart_later(s, NS_PER_MS);
    }
    good = good && ends_well(&g) && !s->gone && g.c->counters.node_failures == 1;
    if (sim_cluster_finding(g.c) != NULL) print_message("%s\n", sim_cluster_finding(g.c));
    rig_deinit(&g);
    return good;
}

static void test_repaired(void **state)
{
    for (uint64_t seed = 1; seed <= 12; seed++)
        if (!is_repaired(seed)) fail_msg("seed %llu", (unsigned long long)seed);
}

/* Its leader is told that only this replica is wanted. */
static bool is_left_alone(struct rig *g, const struct replica *r)
{
    struct replica *leader = replica_on(&g->c->servers[leader_of(g, r->partition_id)], r->partition_id);
    struct raft_view view;
    raft_view(leader->raft, &view);
    struct raft_config alone = {
        .epoch = view.config->epoch, .count = 1, .members = {{r->replica_id, r->host->self, RAFT_VOTER}}};
    replica_reconcile(leader, &alone, 0);
    raft_view(leader->raft, &view);
    return raft_config_joint(view.config);
}

static void checkpointed(void *status, enum status st, const struct error *err) { *(enum status *)status = st; }

/* No snapshot comes for a long while: the old files stay, the log is bounded, and nothing takes the empty replica for a copy. */
static bool keeps_files_until_repaired(uint64_t seed)
{
    struct rig g;
    struct error err = {0};
    rig_start(&g, seed, &(struct sim_cluster_options){.nodes = 3, .partitions = 1});
    uint32_t allowed = host_of(&g, 0)->limits.snapshots_max;
    host_of(&g, 0)->limits.snapshots_max = host_of(&g, 1)->limits.snapshots_max = 0;
    rot_on(&g, 2);
    assert_true(run_until_aside(&g, 2));
    host_of(&g, 2)->limits.keep_entries_bytes = 1024;
    world_run(g.w, 15 * NS_PER_S);
    bool good = is_aside(&g, 2) && host_of(&g, 2)->stats.passed_over != 0;
    flush_all(&g);
    server_crash(&g.c->servers[2], SIM_POWER_LOSS);
    server_restart_later(&g.c->servers[2], NS_PER_MS);
    run_until_open(&g, 2);
    world_run(g.w, NS_PER_S);
    struct replica *r = replica_on(&g.c->servers[2], PARTITION_META + 1);
    good = good && r != NULL && replica_recover(r, 1, UINT32_MAX, 0, (struct bytes){0}, &err) == ST_DENIED;
    good = good && !is_left_alone(&g, r);
    enum status checkpoint = ST_OK;
    host_checkpoint(host_of(&g, 2), "/checkpoint", checkpointed, &checkpoint);
    good = good && checkpoint == ST_BUSY;
    host_of(&g, 0)->limits.snapshots_max = host_of(&g, 1)->limits.snapshots_max = allowed;
    good = good && ends_well(&g);
    rig_deinit(&g);
    return good;
}

static void test_files_are_kept_meanwhile(void **state) { assert_true(keeps_files_until_repaired(21)); }

static void meet_compaction(void *host) { host_fail(host, ST_CORRUPT, "compaction: a bad block"); }

/* One node has the only copy; of two, neither is a majority. The node runs for as long as it can, and is not told to start again. */
static bool is_kept(uint64_t nodes)
{
    struct rig g;
    unsigned node = (unsigned)nodes - 1;
    rig_start(&g, 30 + nodes, &(struct sim_cluster_options){.nodes = node + 1, .partitions = 2, .beyond_budget = true});
    struct sim_server *s = &g.c->servers[node];
    rot_on(&g, node);
    for (unsigned i = 0; i < 600 && s->node != NULL && !host_of(&g, node)->repair.told; i++)
        world_run(g.w, 100 * NS_PER_MS);
    if (s->node != NULL) world_call(world_loop(s->machine, 0), meet_compaction, host_of(&g, node));
    bool good = !run_until_aside(&g, node) && s->gone && g.c->said;
    rig_deinit(&g);
    return good;
}

static void test_needed_rows_are_kept(void **state)
{
    assert_true(is_kept(1));
    assert_true(is_kept(2));
}

static void test_planted_bugs(void **state)
{
    if (!mutations_compiled) skip();
#ifdef CAIRN_MUTATIONS
    bool seen = false; /* a log that begins at its first entry would be replayed */
    for (uint64_t seed = 1; seed <= 40 && !seen; seed++) seen = caught("empty_engine_serves", is_repaired, seed);
    assert_true(seen);
    assert_true(caught("damaged_engine_removed_early", keeps_files_until_repaired, 21));
    assert_true(caught("only_copy_set_aside", is_kept, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_repaired), cmocka_unit_test(test_files_are_kept_meanwhile),
                                       cmocka_unit_test(test_needed_rows_are_kept),
                                       cmocka_unit_test(test_planted_bugs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
