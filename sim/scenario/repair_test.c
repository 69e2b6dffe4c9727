/* repair_test.c - a block of a store's engine goes bad: the engine is replaced and filled by the other replicas, or, where these can't,
 * kept.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include "sim/scenario/console_test_util.h"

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
    for (unsigned i = 0; i < g->c->count; i++) host_of(g, i)->flush.is_wanted = true;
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

struct obstacle {
    struct host *host;
    char dir[600], inner[620];
};

static void put_obstacle(void *ctx)
{
    struct obstacle *o = ctx;
    const struct repair *p = &o->host->repair;
    snprintf(o->dir, sizeof o->dir, "%s/engine.damaged-%llu", p->dir, (unsigned long long)p->through);
    snprintf(o->inner, sizeof o->inner, "%s/inner", o->dir);
    assert_int_equal(env_dir_create(o->host->env, o->inner, NULL), ST_OK);
}

static void take_obstacle(void *ctx)
{
    struct obstacle *o = ctx;
    assert_int_equal(env_dir_remove(o->host->env, o->inner, NULL), ST_OK);
}

static void note_name(void *last, const char *name) { snprintf(last, 100, "%s", name); }

static void take_directory(void *ctx)
{
    struct obstacle *o = ctx;
    take_obstacle(o);
    for (;;) { /* files that were always listed after the obstacle are still there */
        char name[100] = "", path[720];
        assert_int_equal(env_dir_list(o->host->env, o->dir, note_name, name, NULL), ST_OK);
        if (name[0] == 0) break;
        snprintf(path, sizeof path, "%s/%s", o->dir, name);
        assert_int_equal(env_unlink(o->host->env, path, NULL), ST_OK);
    }
    assert_int_equal(env_dir_remove(o->host->env, o->dir, NULL), ST_OK);
}

/* A directory among the files can't be unlinked. Later it is gone, or all is: as after an attempt that failed at its last sync. */
static void test_removal_is_retried(void **state)
{
    void (*const mends[])(void *ctx) = {take_obstacle, take_directory};
    for (size_t i = 0; i < ARRAY_COUNT(mends); i++) {
        struct rig g;
        rig_start(&g, 21, &(struct sim_cluster_options){.nodes = 3, .partitions = 1});
        rot_on(&g, 2);
        assert_true(run_until_aside(&g, 2));
        struct obstacle o = {.host = host_of(&g, 2)};
        world_call(world_loop(g.c->servers[2].machine, 0), put_obstacle, &o);
        world_run(g.w, 20 * NS_PER_S);
        assert_true(is_aside(&g, 2));
        assert_in_range(o.host->repair.retry_ns, 4 * NS_PER_S, 32 * NS_PER_S);
        world_call(world_loop(g.c->servers[2].machine, 0), mends[i], &o);
        world_run(g.w, o.host->repair.retry_ns + 2 * NS_PER_S);
        assert_false(is_aside(&g, 2));
        assert_true(ends_well(&g) && g.c->counters.node_failures == 1);
        rig_deinit(&g);
    }
}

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

/* The node is the first to hear of the damage, and its engine goes on taking writes. */
static void find_damage(struct rig *g, unsigned node)
{
    g->c->servers[node].damaged = true;
    engine_set_damaged(host_of(g, node)->engine, "engine read: a bad block");
}

static void stop_engine(struct rig *g, unsigned node)
{
    find_damage(g, node);
    world_call(world_loop(g->c->servers[node].machine, 0), meet_compaction, host_of(g, node));
}

/* The other partitions could do without the store; a replica of a multi table is a group of one. */
static void test_multi_replicas_are_kept(void **state)
{
    static const char *const tables[] = {"TABLE CREATE m replication multi db 1",
                                         "TABLE CREATE m replication multi conflicts paxos db 1"};
    static struct desk d;
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++) {
        struct error err = {0};
        desk_init_with(&d, 1 + i, (struct sim_cluster_options){.partitions = 1, .beyond_budget = true});
        struct sim_server *s = &d.g.c->servers[2];
        assert_int_equal(shard_replaceable(&s->node->shards[0], 0, &err), ST_OK);
        desk_expect(&d, 0, tables[i], "OK");
        desk_run(&d, 5);
        assert_int_equal(shard_replaceable(&s->node->shards[0], 0, &err), ST_DENIED);
        assert_non_null(strstr(err.text, "the multi table 'm'"));
        find_damage(&d.g, 2);
        desk_run(&d, 3);
        assert_true(s->node != NULL && host_of(&d.g, 2)->repair.told);
        stop_engine(&d.g, 2);
        assert_false(run_until_aside(&d.g, 2));
        assert_true(s->gone);
        rig_deinit(&d.g);
    }
}

static void fence(void *replica) { replica_fence(replica, "a row can't be read"); }

/* The two others answer, but have set their engines aside: nobody else has rows, which a follower sees only by the lack of a leader. */
static void test_last_rows_are_kept(void **state)
{
    static struct desk d;
    desk_init(&d, 1, 1);
    host_of(&d.g, 2)->limits.snapshots_max = 0;
    stop_engine(&d.g, 0);
    stop_engine(&d.g, 1);
    desk_run(&d, 10);
    assert_true(is_aside(&d.g, 0) && is_aside(&d.g, 1));
    server_crash(&d.g.c->servers[2], SIM_KILL); /* as leader it had heard of their fences */
    server_restart_later(&d.g.c->servers[2], NS_PER_MS);
    run_until_open(&d.g, 2);
    while (host_replica(host_of(&d.g, 2), PARTITION_META + 1) == NULL) world_run(d.g.w, NS_PER_MS);
    host_of(&d.g, 2)->limits.snapshots_max = 0;
    world_call(world_loop(d.g.c->servers[2].machine, 0), fence, host_replica(host_of(&d.g, 2), PARTITION_META + 1));
    world_run(d.g.w, 300 * NS_PER_MS);
    struct replica *meta = host_replica(host_of(&d.g, 2), PARTITION_META);
    world_call(world_loop(d.g.c->servers[2].machine, 0), fence, meta);
    desk_run(&d, 2);
    find_damage(&d.g, 2);
    desk_run(&d, 10);
    assert_false(is_aside(&d.g, 2));
    assert_true(host_of(&d.g, 2)->repair.told);
    rig_deinit(&d.g);
}

/* The configuration, which says that writes are answered ahead, goes with the rows. */
static void test_lost_answers_are_told(void **state)
{
    static struct desk d;
    desk_init_with(&d, 1, (struct sim_cluster_options){.partitions = 1, .small_limits = true});
    desk_expect(&d, 0, "TABLE ALTER default replication primary:async", "OK");
    desk_run(&d, 10);
    unsigned leader = leader_of(&d.g, PARTITION_META + 1);
    host_of(&d.g, leader)->limits.keep_entries_bytes = 1;
    for (unsigned i = 0; i < 3; i++) {
        for (unsigned k = 0; k < 300; k++) desk_expect(&d, leader, "SET k 1", "OK");
        flush_all(&d.g);
    }
    desk_expect(&d, leader, "SET k 2", "OK");
    for (unsigned i = 1; i < NODES; i++) {
        server_crash(&d.g.c->servers[(leader + i) % NODES], SIM_KILL);
        server_restart_later(&d.g.c->servers[(leader + i) % NODES], 5 * NS_PER_S);
    }
    desk_expect(&d, leader, "SET k 3", "OK");
    stop_engine(&d.g, leader);
    desk_run(&d, 4);
    struct raft_view view;
    raft_view(host_replica(host_of(&d.g, leader), PARTITION_META + 1)->raft, &view);
    assert_int_equal(view.config->count, 0);
    desk_run(&d, 20);
    desk_expect(&d, (leader + 1) % NODES, "GET k", "2");
    assert_int_not_equal(host_of(&d.g, leader)->stats.lost_entries, 0);
    assert_true(sim_cluster_lost_told(d.g.c));
    rig_deinit(&d.g);
}

/* By then the fenced replica asks only once a minute. */
static void test_a_new_leader_hears_of_the_fence(void **state)
{
    static struct desk d;
    desk_init(&d, 1, 1);
    host_of(&d.g, 0)->limits.snapshots_max = host_of(&d.g, 1)->limits.snapshots_max = 0;
    stop_engine(&d.g, 2);
    desk_run(&d, 70);
    unsigned first = leader_of(&d.g, PARTITION_META + 1);
    server_crash(&d.g.c->servers[first], SIM_KILL);
    desk_run(&d, 3);
    const struct replica *fenced = host_replica(host_of(&d.g, 2), PARTITION_META + 1);
    const struct replica *next = host_replica(host_of(&d.g, 1 - first), PARTITION_META + 1);
    assert_true(fenced->fenced && replica_leads(next));
    assert_true(rebuild_unfit(next, fenced->replica_id, host_now(next->host)));
    rig_deinit(&d.g);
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
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_repaired),
                                       cmocka_unit_test(test_files_are_kept_meanwhile),
                                       cmocka_unit_test(test_removal_is_retried),
                                       cmocka_unit_test(test_needed_rows_are_kept),
                                       cmocka_unit_test(test_multi_replicas_are_kept),
                                       cmocka_unit_test(test_last_rows_are_kept),
                                       cmocka_unit_test(test_lost_answers_are_told),
                                       cmocka_unit_test(test_a_new_leader_hears_of_the_fence),
                                       cmocka_unit_test(test_planted_bugs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
