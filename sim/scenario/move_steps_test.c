/* move_steps_test.c - a copy goes to another node, and somebody loses power at each step; moves that rest, or are taken back.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mutation.h"
#include "cluster/control/move.h"
#include "model/result.h"
#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/scenario/propose_test_util.h"
#include "sim/workload/client.h"
#include "table/place.h"

enum { PARTITION = 2, OTHER = 3, NODES = 4 };

struct rig {
    struct world *w;
    struct sim_cluster *c;
    struct sim_clients *clients;
    struct history history;
    uint64_t old_id, new_id; /* replicas: the one that goes, the one that comes */
    unsigned from, to;       /* their servers */
};

static struct catalog_partition partition(const struct rig *g)
{
    struct catalog_partition p;
    assert_true(catalog_partition(cluster_catalog(g->c), PARTITION, &p));
    return p;
}

static char want(struct rig *g, enum catalog_move what)
{
    struct buf body = {0};
    catalog_op_move(&body, partition(g).epoch, PARTITION, what);
    return propose(g->c, &g->c->servers[0], CATALOG_MOVE, &body);
}

/* ---- the cluster ---- */

static unsigned server_of(struct rig *g, store_addr_t store)
{
    for (unsigned i = 0; i < g->c->count; i++)
        if (g->c->servers[i].node_id == store_addr_node(store)) return i;
    fail_msg("no server is node %llu", (unsigned long long)store_addr_node(store));
    return 0;
}

static struct replica *leader_of(struct rig *g, uint64_t partition_id)
{
    for (unsigned i = 0; i < g->c->count; i++) {
        struct replica *r = g->c->servers[i].node != NULL ? replica_on(&g->c->servers[i], partition_id) : NULL;
        if (r != NULL && replica_leads(r)) return r;
    }
    return NULL;
}

static struct replica *leader(struct rig *g) { return leader_of(g, PARTITION); }

static void settle(struct rig *g)
{
    char why[200] = "";
    uint64_t until = world_now_ns(g->w) + 120 * NS_PER_S;
    while (!sim_cluster_whole(g->c, why, sizeof why) && world_now_ns(g->w) < until) world_run(g->w, 100 * NS_PER_MS);
    if (!sim_cluster_whole(g->c, why, sizeof why)) fail_msg("%s", why);
}

static void rig_make(struct rig *g, uint64_t seed, bool keeps_log)
{
    *g = (struct rig){.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 2};
    g->c = sim_cluster_new(g->w, &options);
    if (!keeps_log) { /* those who come later get rows, in many pieces */
        g->c->base.limits.flush_ns = 200 * NS_PER_MS;
        g->c->base.limits.keep_entries_bytes = 0;
        g->c->base.limits.snapshot_chunk_bytes = 512;
    }
    struct sim_clients_options clients = {.count = 4,
                                          .readers = 2,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = 20 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 8,
                                          .ops_per_object = 100,
                                          .at_home = true};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
    world_run(g->w, 5 * NS_PER_S);
    assert_true(sim_cluster_ready(g->c));
    settle(g);
}

static void rig_init(struct rig *g, uint64_t seed) { rig_make(g, seed, false); }

static void rig_deinit(struct rig *g)
{
    history_deinit(&g->history);
    world_free(g->w);
}

/* The catalog wants one of the followers on the node that has no copy. */
static void begin_move(struct rig *g)
{
    struct buf body = {0};
    struct catalog_partition p = partition(g);
    struct catalog_replica *goes = NULL;
    bool has[NODES] = {false};
    for (size_t i = 0; i < p.count; i++) {
        has[server_of(g, p.replicas[i].store)] = true;
        if (p.replicas[i].replica_id != p.preferred && p.replicas[i].replica_id != leader(g)->replica_id)
            goes = &p.replicas[i];
    }
    for (g->to = 0; g->to < NODES && has[g->to];) g->to++;
    assert_true(g->to < NODES && goes != NULL && p.count == 3);
    g->from = server_of(g, goes->store);
    g->old_id = goes->replica_id;
    goes->roles = 0;
    p.replicas[p.count++] = (struct catalog_replica){.store = store_addr(g->c->servers[g->to].node_id, 0),
                                                     .roles = RAFT_VOTER};
    catalog_op_partition(&body, p.epoch, &p);
    assert_int_equal(propose(g->c, &g->c->servers[0], CATALOG_PARTITION, &body), 'i');
    p = partition(g);
    g->new_id = 0;
    for (size_t i = 0; i < p.count; i++)
        if (server_of(g, p.replicas[i].store) == g->to) g->new_id = p.replicas[i].replica_id;
    assert_true(g->new_id != 0);
}

static enum move_step step_of(struct rig *g, uint64_t replica_id)
{
    const struct catalog *c = cluster_catalog(g->c);
    struct replica *r = leader(g);
    struct replica_copy copy;
    struct raft_view view;
    if (r == NULL || c == NULL) return MOVE_WAITS;
    struct catalog_partition p = partition(g);
    raft_view(r->raft, &view);
    for (size_t i = 0; i < p.count; i++)
        if (p.replicas[i].replica_id == replica_id)
            return move_step(&p.replicas[i], view.config, replica_copying(r, replica_id, &copy));
    return MOVE_IN_PLACE;
}

/* Once the catalog does not name the old copy any more a loss of power brings nothing of it back. But the planner may want another one
 * there, as the move was not its own. */
static bool nothing_left(struct rig *g)
{
    struct catalog_partition p = partition(g);
    for (size_t i = 0; i < p.count; i++)
        if (server_of(g, p.replicas[i].store) == g->from) return true;
    struct host *h = g->c->servers[g->from].node->shards[0].hosts[0];
    struct buf key = {0};
    struct engine_value value;
    struct error err = {0};
    row_system(&key, PARTITION, SYSTEM_APPLIED, BYTES_LIT(""));
    world_enter(g->c->servers[g->from].machine);
    enum status st = engine_get_durable(h->engine, buf_view(&key), &value, &err);
    if (st == ST_OK) engine_value_release(&value);
    world_leave(g->w);
    buf_deinit(&key);
    return st == ST_NOT_FOUND;
}

static bool ends_well(struct rig *g)
{
    struct history_sum sum = {0};
    settle(g);
    sim_clients_finish(g->clients);
    uint64_t until = world_now_ns(g->w) + 30 * NS_PER_S;
    while (!sim_clients_finished(g->clients) && world_now_ns(g->w) < until) world_run(g->w, 50 * NS_PER_MS);
    assert_true(sim_clients_finished(g->clients));
    world_run(g->w, 2 * NS_PER_S);
    assert_true(sim_cluster_agrees(g->c, stdout));
    return sim_cluster_finding(g->c) == NULL && sim_clients_finding(g->clients) == NULL &&
           history_check(&g->history, &sum, stdout);
}

/* ---- each step, and power lost there ---- */

enum victim { LEADER, FROM, TO, ALL, NOBODY };

static void lose_power(struct rig *g, enum victim v)
{
    const struct replica *r = leader(g); /* gone with its node */
    uint64_t leading = r != NULL ? store_addr_node(r->host->self) : 0;
    for (unsigned i = 0; i < NODES && v != NOBODY; i++) {
        struct sim_server *s = &g->c->servers[i];
        bool leads = s->node_id == leading;
        if (v != ALL && !(v == LEADER && leads) && !(v == FROM && i == g->from) && !(v == TO && i == g->to)) continue;
        server_crash(s, SIM_POWER_LOSS);
        server_restart_later(s, 300 * NS_PER_MS);
    }
}

/* out_seen: was the step seen? */
static bool moves(uint64_t seed, enum move_step step, enum victim v, bool *out_seen)
{
    struct rig g;
    struct raft_view before, after;
    bool old = step == MOVE_LEAVES || step == MOVE_FREES, gone = false, clean = true;
    rig_init(&g, seed);
    raft_view(leader_of(&g, OTHER)->raft, &before);
    begin_move(&g);
    for (int i = 0; i < 100000 && !gone; i++) {
        if (!*out_seen && step_of(&g, old ? g.old_id : g.new_id) == step) {
            *out_seen = true;
            lose_power(&g, v);
        }
        world_run(g.w, 100 * NS_PER_US);
        gone = step_of(&g, g.old_id) == MOVE_IN_PLACE;
        if (gone && v == NOBODY) clean = nothing_left(&g);
    }
    if (v == NOBODY) { /* the other partition has noticed nothing */
        raft_view(leader_of(&g, OTHER)->raft, &after);
        clean = clean && after.term == before.term && after.config_index == before.config_index;
    }
    bool good = ends_well(&g) && gone && clean && nothing_left(&g);
    rig_deinit(&g);
    return good;
}

static bool moves_undisturbed(uint64_t seed)
{
    bool seen = false;
    return moves(seed, MOVE_WAITS, NOBODY, &seen);
}

static void test_power_lost_at_each_step(void **state)
{
    for (enum move_step step = MOVE_WAITS; step <= MOVE_FREES; step++)
        for (enum victim v = LEADER; v <= ALL; v++) {
            bool seen = false;
            assert_true(moves(step, step, v, &seen));
            assert_true(seen);
        }
}

static void test_freed_before_it_is_forgotten(void **state)
{
    assert_true(moves_undisturbed(1));
#ifdef CAIRN_MUTATIONS
    int status = 0;
    fflush(NULL);
    pid_t pid = fork(); /* an assertion may end it */
    assert_true(pid >= 0);
    if (pid == 0) {
        if (freopen("/dev/null", "w", stdout) == NULL || freopen("/dev/null", "w", stderr) == NULL) _exit(0);
        mutation_set("copy_forgotten_before_freed");
        _exit(moves_undisturbed(1) ? 0 : 1);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(!WIFEXITED(status) || WEXITSTATUS(status) != 0);
#endif
}

/* ---- what a new copy gets ---- */

/* The log is there from its beginning, and would be applied anew. */
static bool rows_come_instead_of_a_long_log(void)
{
    struct rig g;
    struct host_stats x;
    rig_make(&g, 3, true);
    begin_move(&g);
    settle(&g);
    host_stats(g.c->servers[g.to].node->shards[0].hosts[0], &x);
    bool good = ends_well(&g) && x.snapshots_installed != 0;
    rig_deinit(&g);
    return good;
}

static void test_rows_instead_of_a_long_log(void **state)
{
    assert_true(rows_come_instead_of_a_long_log());
#ifdef CAIRN_MUTATIONS
    mutation_set("long_logs_replayed");
    assert_false(rows_come_instead_of_a_long_log());
    mutation_set(NULL);
#endif
}

static void set_move_rate(struct rig *g, const char *bytes_per_second)
{
    struct buf setting = {0};
    catalog_op_setting(&setting, MOVE_RATE, bytes_per_second);
    assert_int_equal(propose(g->c, &g->c->servers[0], CATALOG_SETTING, &setting), 'i');
}

/* Its rows come slowly, and what is written meanwhile is fewer entries than a voter may lack, but more bytes. */
static bool votes_only_after_catching_up(void)
{
    struct rig g;
    struct raft_view view;
    struct raft_progress progress = {0};
    rig_make(&g, 3, true);
    for (unsigned i = 0; i < NODES; i++) {
        struct host_limits *limits = &g.c->servers[i].node->shards[0].hosts[0]->limits;
        limits->snapshot_chunk_bytes = limits->raft.append_bytes_max = 512;
        limits->raft.urgent_bytes_max = 64;
        limits->raft.tail_bytes_max = limits->raft.inflight_bytes_max = 2048;
        g.c->servers[i].node->shards[0].options.limits.raft.tail_bytes_max = 2048; /* the store follows this cap */
    }
    set_move_rate(&g, "10");
    world_run(g.w, 5 * NS_PER_S); /* every node learns the rate */
    begin_move(&g);
    for (unsigned i = 0; i < NODES; i++)
        if (i != g.to) net_slow(g.c->servers[g.to].machine, g.c->servers[i].machine, 20 * NS_PER_MS, 0);
    raft_view(leader(&g)->raft, &view);
    uint64_t began_at = view.last_index;
    /* The copy crawls until enough has been written, however few rows the clients have left in the partition. */
    for (int i = 0; i < 600 && view.last_index < began_at + 150; i++) {
        world_run(g.w, 100 * NS_PER_MS);
        raft_view(leader(&g)->raft, &view);
    }
    assert_int_equal(raft_config_find(view.config, g.new_id)->roles, RAFT_LEARNER);
    set_move_rate(&g, "4000");
    bool votes = false;
    for (int i = 0; i < 600000 && !votes; i++) {
        world_run(g.w, 100 * NS_PER_US);
        if (leader(&g) == NULL || !raft_peer_progress(leader(&g)->raft, g.new_id, &progress)) continue;
        raft_view(leader(&g)->raft, &view);
        votes = raft_config_find(view.config, g.new_id)->roles & RAFT_VOTER;
    }
    uint64_t written = view.last_index - began_at, lacking = view.last_index - progress.match;
    print_message("of %llu new entries the new voter lacks %llu\n", (unsigned long long)written,
                  (unsigned long long)lacking);
    assert_true(votes && written > 100);
    bool good = ends_well(&g) && lacking < written / 2;
    rig_deinit(&g);
    return good;
}

static void test_votes_only_after_catching_up(void **state)
{
    assert_true(votes_only_after_catching_up());
#ifdef CAIRN_MUTATIONS
    mutation_set("lag_only_in_entries");
    assert_false(votes_only_after_catching_up());
    mutation_set(NULL);
#endif
}

/* ---- what people want ---- */

static void test_rests_and_goes_back(void **state)
{
    struct rig g;
    rig_init(&g, 7);
    assert_int_equal(want(&g, MOVE_HOLD), 'i');
    begin_move(&g);
    world_run(g.w, 5 * NS_PER_S);
    assert_int_equal(step_of(&g, g.new_id), MOVE_WAITS);
    assert_int_equal(step_of(&g, g.old_id), MOVE_LEAVES);
    assert_int_equal(want(&g, MOVE_CANCEL), 'i');
    settle(&g);
    struct catalog_partition p = partition(&g);
    assert_int_equal(p.count, 3);
    assert_true(p.held);
    bool kept = false;
    for (size_t i = 0; i < 3; i++) kept |= p.replicas[i].replica_id == g.old_id;
    assert_true(kept);
    assert_int_equal(want(&g, MOVE_CANCEL), 'e'); /* nothing is under way */
    begin_move(&g);
    assert_int_equal(want(&g, MOVE_RELEASE), 'i');
    settle(&g);
    assert_int_equal(step_of(&g, g.old_id), MOVE_IN_PLACE); /* gone */
    assert_true(ends_well(&g));
    rig_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_freed_before_it_is_forgotten), cmocka_unit_test(test_power_lost_at_each_step),
        cmocka_unit_test(test_rows_instead_of_a_long_log),   cmocka_unit_test(test_votes_only_after_catching_up),
        cmocka_unit_test(test_rests_and_goes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
