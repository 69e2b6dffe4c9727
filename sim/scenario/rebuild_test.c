/* rebuild_test.c - rows of one replica go wrong behind its back: a scrub finds it, it is fenced, and gets its rows anew.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"
#include "sim/workload/client.h"
#include "table/place.h"

struct rig {
    struct world *w;
    struct sim_cluster *c;
    struct sim_clients *clients;
    struct history history;
};

static void rig_init(struct rig *g, uint64_t seed)
{
    *g = (struct rig){.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 2, .small_limits = true};
    g->c = sim_cluster_new(g->w, &options);
    struct sim_clients_options clients = {.count = 3,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = 30 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 6,
                                          .ops_per_object = 60};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
    world_run(g->w, 6 * NS_PER_S);
    assert_true(sim_cluster_ready(g->c));
}

static void rig_deinit(struct rig *g)
{
    history_deinit(&g->history);
    world_free(g->w);
}

static struct host *host_of(struct rig *g, unsigned node) { return g->c->servers[node].node->shards[0].hosts[0]; }

/* A replica of the default table on some node that leads it, or that does not. */
static struct replica *find(struct rig *g, bool leads, unsigned *out_node)
{
    for (unsigned i = 0; i < g->c->count; i++) {
        struct replica *r;
        for (size_t at = 0; host_each_replica(host_of(g, i), &at, &r);) {
            if (r->table != TABLE_DEFAULT || replica_leads(r) != leads || r->applied < 20) continue;
            *out_node = i;
            return r;
        }
    }
    fail_msg("no such replica");
    return NULL;
}

struct damage {
    struct replica *replica;
    bool flushed;
};

/* A row appears that no entry wrote. */
static void damage(void *ctx)
{
    struct damage *d = ctx;
    struct buf key = {0};
    row_head_at(&key, d->replica->table, d->replica->lo.slot, 1, BYTES_LIT("nobody wrote this"));
    rows_put(d->replica->host->rows, buf_view(&key), BYTES_LIT("\1\0\1\0\0\0\0\0\0\0wrong"));
    buf_deinit(&key);
    host_wake(d->replica);
}

/* … and it has been found and fenced. */
static void damage_fence(void *ctx)
{
    struct damage *d = ctx;
    damage(ctx);
    replica_fence(d->replica, "the test says so");
}

/* The twin refuses some writes by chance, and all for a while when a snapshot comes in. While a worker flushes it is to be called again. */
static void flush(void *ctx)
{
    struct damage *d = ctx;
    struct host *h = d->replica->host;
    d->flushed = false;
    for (unsigned i = 0; i < 100 && !d->flushed && !h->flush.is_running; i++)
        d->flushed = rows_flush(h->rows, NULL) == ST_OK && engine_flush(h->engine, NULL) == ST_OK;
}

/* … and all that is on disk. */
static void damage_fence_flush(void *ctx)
{
    damage_fence(ctx);
    flush(ctx);
}

static bool stats_of(struct rig *g, unsigned node, struct host_stats *out)
{
    struct sim_server *s = &g->c->servers[node];
    if (!world_running(s->machine) || s->node == NULL || s->node->shards[0].host_count == 0) return false;
    host_stats(host_of(g, node), out);
    return true;
}

static void rebuilt(struct rig *g, bool leader, bool restart)
{
    unsigned node = 0;
    struct damage d = {.replica = find(g, leader, &node)};
    struct sim_server *s = &g->c->servers[node];
    struct host_stats x = {0};
    uint64_t partition = d.replica->partition_id;
    for (unsigned i = 0; restart && i < 1000 && (!d.flushed || d.replica->copies.receive != NULL); i++) {
        world_call(world_loop(s->machine, 0), flush, &d);
        world_run(g->w, NS_PER_MS);
    }
    d.flushed = false;
    world_call(world_loop(s->machine, 0), restart ? damage_fence_flush : damage, &d);
    if (restart) {
        for (unsigned i = 0; i < 1000 && !d.flushed; i++) { /* the loop may be busy */
            world_run(g->w, NS_PER_MS);
            if (!d.flushed) world_call(world_loop(s->machine, 0), flush, &d);
        }
        assert_true(d.flushed);
        server_crash(s, SIM_POWER_LOSS);
        server_restart_later(s, NS_PER_S);
    }
    uint64_t until = world_now_ns(g->w) + 90 * NS_PER_S;
    uint64_t snapshots = stats_of(g, node, &x) ? x.snapshots_installed : 0;
    while (world_now_ns(g->w) < until && !(stats_of(g, node, &x) && x.rebuilt != 0)) {
        /* A follower that falls behind gets a snapshot, which may remove the damage before any scrub has seen it. */
        if (!restart && x.scrub_mismatches == 0 && x.snapshots_installed != snapshots)
            world_call(world_loop(s->machine, 0), damage, &d);
        snapshots = x.snapshots_installed;
        world_run(g->w, 5 * NS_PER_MS);
    }
    assert_int_equal(x.rebuilt, 1);
    assert_int_equal(x.scrub_mismatches, restart ? 0 : 1);
    world_run(g->w, 12 * NS_PER_S); /* scrubs after it find nothing */
    assert_true(stats_of(g, node, &x));
    assert_int_equal(x.scrub_mismatches, restart ? 0 : 1);
    sim_clients_finish(g->clients);
    until = world_now_ns(g->w) + 30 * NS_PER_S;
    while (!sim_clients_finished(g->clients) && world_now_ns(g->w) < until) world_run(g->w, 50 * NS_PER_MS);
    assert_true(sim_clients_finished(g->clients));
    world_run(g->w, 2 * NS_PER_S);
    assert_true(sim_cluster_agrees(g->c, stdout));
    assert_null(sim_clients_finding(g->clients));
    struct history_sum sum = {0};
    assert_true(history_check(&g->history, &sum, stdout));
    struct replica_info info;
    replica_info(host_replica(host_of(g, node), partition), &info);
    assert_false(info.stopped);
    assert_int_equal(info.rebuilds, 0);
}

static void test_a_follower(void **state)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct rig g;
        rig_init(&g, seed);
        rebuilt(&g, false, false);
        rig_deinit(&g);
    }
}

static void test_the_leader(void **state)
{
    for (uint64_t seed = 11; seed <= 18; seed++) {
        struct rig g;
        rig_init(&g, seed);
        rebuilt(&g, true, false);
        rig_deinit(&g);
    }
}

/* The fence outlives a loss of power. */
static void test_power_lost_meanwhile(void **state)
{
    for (uint64_t seed = 21; seed <= 28; seed++) {
        struct rig g;
        rig_init(&g, seed);
        rebuilt(&g, false, true);
        rig_deinit(&g);
    }
}

/* No rows come for a long while, and the others write on: its log is bounded all the same, over a restart too. */
static void test_its_log_is_bounded(void **state)
{
    for (uint64_t seed = 31; seed <= 33; seed++) {
        struct rig g;
        unsigned node = 0;
        rig_init(&g, seed);
        struct damage d = {.replica = find(&g, false, &node)};
        struct sim_server *s = &g.c->servers[node];
        uint64_t partition = d.replica->partition_id, fenced_at = d.replica->applied;
        uint32_t allowed[3];
        for (unsigned i = 0; i < 3; i++) {
            struct host_limits *l = &host_of(&g, i)->limits;
            allowed[i] = l->snapshots_max;
            l->snapshots_max = 0;
            l->keep_entries_bytes = 4096;
        }
        world_call(world_loop(s->machine, 0), damage_fence, &d);
        struct replica_info info;
        struct host_stats x = {0};
        for (int i = 0; i < 60; i++) {
            world_run(g.w, NS_PER_S);
            if (i == 40) {
                server_crash(s, SIM_POWER_LOSS);
                server_restart_later(s, NS_PER_S);
                world_run(g.w, 3 * NS_PER_S);
                assert_true(stats_of(&g, node, &x));
                host_of(&g, node)->limits.keep_entries_bytes = 4096;
            }
        }
        struct replica *r = host_replica(host_of(&g, node), partition);
        assert_non_null(r);
        assert_true(r->fenced);
        replica_info(r, &info);
        assert_true(stats_of(&g, node, &x));
        print_message("seed %llu: fenced at %llu, log %llu to %llu, needed %llu\n", (unsigned long long)seed,
                      (unsigned long long)fenced_at, (unsigned long long)info.raft.first_index,
                      (unsigned long long)info.raft.last_index, (unsigned long long)x.log.needed_bytes);
        assert_true(info.raft.last_index > fenced_at + 20); /* the others wrote on, and it acknowledged */
        assert_true(info.raft.first_index > fenced_at);     /* what came after the fence went, too */
        for (unsigned i = 0; i < 3; i++) host_of(&g, i)->limits.snapshots_max = allowed[i];
        uint64_t until = world_now_ns(g.w) + 200 * NS_PER_S;
        while (world_now_ns(g.w) < until && !(stats_of(&g, node, &x) && x.rebuilt != 0)) world_run(g.w, 50 * NS_PER_MS);
        assert_int_equal(x.rebuilt, 1);
        sim_clients_finish(g.clients);
        until = world_now_ns(g.w) + 30 * NS_PER_S;
        while (!sim_clients_finished(g.clients) && world_now_ns(g.w) < until) world_run(g.w, 50 * NS_PER_MS);
        world_run(g.w, 2 * NS_PER_S);
        assert_true(sim_cluster_agrees(g.c, stdout));
        assert_null(sim_clients_finding(g.clients));
        struct history_sum sum = {0};
        assert_true(history_check(&g.history, &sum, stdout));
        assert_int_equal(sum.given_up, 0);
        rig_deinit(&g);
    }
}

/* Nobody writes, so raft has nothing to say: it gets its rows all the same. */
static void test_in_a_quiet_partition(void **state)
{
    struct rig g;
    unsigned node = 0;
    struct host_stats x = {0};
    rig_init(&g, 51);
    sim_clients_finish(g.clients);
    world_run(g.w, 20 * NS_PER_S);
    assert_true(sim_clients_finished(g.clients));
    struct damage d = {.replica = find(&g, false, &node)};
    world_call(world_loop(g.c->servers[node].machine, 0), damage_fence, &d);
    world_run(g.w, 30 * NS_PER_S);
    assert_true(stats_of(&g, node, &x));
    assert_int_equal(x.rebuilt, 1);
    assert_true(sim_cluster_agrees(g.c, stdout));
    rig_deinit(&g);
}

struct sending {
    struct replica *leader;
    uint64_t to;
};

static void start_snapshot(void *ctx)
{
    struct sending *s = ctx;
    snapshot_start(s->leader, s->to);
}

/* A snapshot that was taken before the fence is too old when it arrives. The leader must go on knowing that the replica is fenced. */
static void test_a_declined_snapshot(void **state)
{
    struct rig g;
    unsigned node = 0, leader = 0;
    rig_init(&g, 61);
    struct damage d = {.replica = find(&g, false, &node)};
    while (!replica_leads(host_replica(host_of(&g, leader), d.replica->partition_id))) leader++;
    struct host *h = host_of(&g, leader);
    struct sending s = {host_replica(h, d.replica->partition_id), d.replica->replica_id};
    uint32_t window = h->limits.snapshot_window;
    h->limits.snapshot_window = 0; /* holds its first chunk back */
    for (unsigned i = 0; i < 100 && !snapshot_sends(s.leader); i++) {
        world_call(world_loop(g.c->servers[leader].machine, 0), start_snapshot, &s);
        world_run(g.w, NS_PER_MS);
    }
    uint64_t index = s.leader->applied;
    for (unsigned i = 0; i < 600 && d.replica->applied <= index; i++) world_run(g.w, NS_PER_MS);
    world_call(world_loop(g.c->servers[node].machine, 0), damage_fence, &d);
    for (unsigned i = 0; i < 300 && !rebuild_unfit(s.leader, s.to, host_now(h)); i++) world_run(g.w, NS_PER_MS);
    assert_true(d.replica->applied > index && snapshot_sends(s.leader) && rebuild_unfit(s.leader, s.to, host_now(h)));

    h->limits.snapshot_window = window;
    for (unsigned i = 0; i < 1000 && snapshot_sends(s.leader); i++) world_run(g.w, NS_PER_MS);
    assert_true(d.replica->fenced && !snapshot_sends(s.leader));
    assert_true(rebuild_unfit(s.leader, s.to, host_now(h)));
    world_run(g.w, 10 * NS_PER_S);
    assert_false(d.replica->fenced || rebuild_unfit(s.leader, s.to, host_now(h)));
    rig_deinit(&g);
}

static void stop(void *ctx) { ((struct replica *)ctx)->stopped = true; }

/* A copy that does not answer, though its node does, takes no place from those that wait for a snapshot: few are sent at a time. */
static void test_none_for_the_silent(void **state)
{
    struct rig g;
    unsigned node = 0, sending = 0;
    uint64_t first = 0;
    rig_init(&g, 41);
    struct replica *r = find(&g, false, &node);
    for (unsigned i = 0; i < 3; i++) host_of(&g, i)->limits.keep_entries_bytes = 4096;
    world_call(world_loop(g.c->servers[node].machine, 0), stop, r);
    world_run(g.w, 20 * NS_PER_S); /* the log goes on without it */
    for (unsigned i = 0; i < 100; i++) {
        world_run(g.w, 100 * NS_PER_MS);
        for (unsigned k = 0; k < 3; k++) {
            struct replica *other = host_replica(host_of(&g, k), r->partition_id);
            struct replica_info info;
            replica_info(other, &info);
            sending += replica_leads(other) && snapshot_sends(other);
            if (replica_leads(other)) first = info.raft.first_index;
        }
    }
    assert_true(first > r->applied + 1); /* the log alone could not bring it up to date */
    assert_int_equal(sending, 0);
    rig_deinit(&g);
}

/* Each tick finds a scrub due, also the one in which the raft has just seen a later time than the tick began at. */
static void test_scrubs_with_every_tick(void **state)
{
    struct world *w = world_new(1);
    struct sim_cluster_options options = {.nodes = 3, .shards = 1, .partitions = 4};
    struct sim_cluster *c = sim_cluster_new(w, &options);
    c->base.limits.scrub_ns = NS_PER_MS;
    world_run(w, 20 * NS_PER_S);
    assert_true(sim_cluster_ready(c));
    uint64_t scrubs = 0;
    for (unsigned i = 0; i < c->count; i++) {
        struct host_stats x;
        host_stats(c->servers[i].node->shards[0].hosts[0], &x);
        assert_int_equal(x.scrub_mismatches, 0);
        scrubs += x.scrubs;
    }
    assert_true(scrubs > 100);
    assert_true(sim_cluster_agrees(c, stdout));
    world_free(w);
}

static void time_out(void *replica)
{
    struct replica *r = replica;
    snapshot_tick(r, host_now(r->host) + 60 * NS_PER_S);
}

/* The sender is given up while the worker has the engine take its snapshot in. The replica must go on from those rows: its entries,
 * applied to them again, would count twice. */
static void test_given_up_too_late(void **state)
{
    for (uint64_t seed = 71; seed <= 74; seed++) {
        struct rig g;
        unsigned node = 0;
        rig_init(&g, seed);
        struct damage d = {.replica = find(&g, false, &node)};
        struct replica *r = d.replica;
        struct env_loop *loop = world_loop(g.c->servers[node].machine, 0);
        uint64_t installed = r->host->stats.snapshots_installed, until = world_now_ns(g.w) + 30 * NS_PER_S;
        world_call(loop, damage_fence, &d);
        while (!(r->installing && r->jobs != 0 && !r->apply.fetching && !r->apply.reading) && world_now_ns(g.w) < until)
            world_step(g.w);
        assert_true(r->installing);
        world_call(loop, time_out, r);
        while (r->installing && world_now_ns(g.w) < until) world_step(g.w);
        assert_int_equal(r->host->stats.snapshots_installed, installed + 1);
        rig_deinit(&g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_its_log_is_bounded),   cmocka_unit_test(test_a_follower),
        cmocka_unit_test(test_the_leader),           cmocka_unit_test(test_power_lost_meanwhile),
        cmocka_unit_test(test_in_a_quiet_partition), cmocka_unit_test(test_scrubs_with_every_tick),
        cmocka_unit_test(test_none_for_the_silent),  cmocka_unit_test(test_a_declined_snapshot),
        cmocka_unit_test(test_given_up_too_late)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
