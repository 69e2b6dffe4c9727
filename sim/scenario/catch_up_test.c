/* catch_up_test.c - a node that was away gets all that it has missed, and snapshots only where it needs them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * After many splits it can't open any piece before it has caught up on the partition that was split, and is silent about them until then. A narrow
 * window for retries (replica/host/host_admit.c) makes hundreds of partitions weigh as much as thousands: a leader's turn comes every few seconds.
 * test-tier: full */
#include <inttypes.h>

#include "sim/scenario/console_test_util.h"

enum { TENANTS = 200, AT_ONCE = 20, PARTITIONS = 2 * TENANTS + 1, AWAY = 2, WINDOW = 8, PATIENCE_S = 60 };

static void split_for_tenants(struct desk *d)
{
    struct buf command = {0};
    for (unsigned i = 0; i < TENANTS; i += AT_ONCE) {
        buf_clear(&command);
        buf_printf(&command, "TABLE ASSIGN shops");
        for (unsigned k = i; k < i + AT_ONCE; k++) buf_printf(&command, " t%u", k);
        buf_put_u8(&command, 0);
        desk_expect(d, 0, (const char *)command.p, "OK");
    }
    buf_deinit(&command);
    for (int i = 0; i < 300 && desk_partitions(d, "shops") < PARTITIONS; i++) desk_run(d, 1);
    assert_int_equal(desk_partitions(d, "shops"), PARTITIONS);
}

static uint64_t installed(struct desk *d) { return host_of(&d->g, AWAY)->stats.snapshots_installed; }

/* As if other partitions had filled them. */
static void press_logs(struct desk *d)
{
    for (unsigned i = 0; i < AWAY; i++) host_of(&d->g, i)->limits.keep_entries_bytes = 0;
}

/* What cairn status goes by. */
static unsigned said_behind(struct desk *d)
{
    unsigned n = 0;
    struct replica *r;
    for (unsigned i = 0; i < AWAY; i++)
        for (size_t at = 0; host_each_replica(host_of(&d->g, i), &at, &r);) n += replica_has_voter_behind(r);
    return n;
}

static bool catches_up(uint64_t seed, bool logs_kept)
{
    struct desk d;
    char why[200] = "";
    unsigned seconds = 0;
    /* The partitions of the default table take all room for snapshots first. */
    desk_init_with(
        &d, seed,
        (struct sim_cluster_options){.partitions = 32, .elections_max = WINDOW, .replace_after_ns = 3600 * NS_PER_S});
    desk_expect(&d, 0, "TABLE CREATE shops PARTITIONING directory", "OK");
    desk_expect(&d, 0, "TABLE USE shops\r\nSET t7:1 shoes", "OK");
    desk_run(&d, 5);
    server_crash(&d.g.c->servers[AWAY], SIM_KILL);
    desk_run(&d, 5);
    if (!logs_kept) press_logs(&d);
    split_for_tenants(&d);
    desk_run(&d, 60);
    bool said = said_behind(&d) >= PARTITIONS - 1;
    server_start(&d.g.c->servers[AWAY]);
    for (; seconds < PATIENCE_S && !sim_cluster_whole(d.g.c, why, sizeof why); seconds++) desk_run(&d, 1);
    bool whole = sim_cluster_whole(d.g.c, why, sizeof why);
    printf("seed %" PRIu64 ": %" PRIu64 " snapshots in %u s. %s\n", seed, installed(&d), seconds, whole ? "" : why);
    bool good = said && whole && said_behind(&d) == 0 && (logs_kept || installed(&d) >= PARTITIONS) &&
                sim_cluster_agrees(d.g.c, stdout);
    world_free(d.g.w);
    return good;
}

static bool by_snapshots(uint64_t seed) { return catches_up(seed, false); }

static void test_after_many_splits(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(by_snapshots(seed) && catches_up(seed, true));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("snapshots_for_the_silent", by_snapshots, 1));
#endif
}

/* The others take over what it led, and flush, before they have heard how far its logs are. */
static void lose_a_node_at_rest(struct desk *d, uint64_t seed)
{
    desk_init_with(d, seed, (struct sim_cluster_options){.partitions = 32, .replace_after_ns = 3600 * NS_PER_S});
    desk_run(d, 200);
    server_crash(&d->g.c->servers[AWAY], SIM_KILL);
    desk_run(d, 130);
}

static bool restarts_without_snapshots(uint64_t seed)
{
    struct desk d;
    char why[200] = "";
    lose_a_node_at_rest(&d, seed);
    server_start(&d.g.c->servers[AWAY]);
    desk_run(&d, 20);
    printf("seed %" PRIu64 ": %" PRIu64 " snapshots\n", seed, installed(&d));
    bool good = sim_cluster_whole(d.g.c, why, sizeof why) && installed(&d) == 0;
    world_free(d.g.w);
    return good;
}

static void test_after_a_restart(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(restarts_without_snapshots(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("log_not_kept_for_the_unheard", restarts_without_snapshots, 1));
#endif
}

/* Of the running nodes: logs that have entries though all are in the engine's files, and how many of them the next flush looks at. */
static unsigned logs_with_entries(struct desk *d, unsigned *out_looked_at)
{
    unsigned n = *out_looked_at = 0;
    for (unsigned i = 0; i < AWAY; i++) {
        struct replica *r;
        struct raft_view view;
        for (size_t at = 0; host_each_replica(host_of(&d->g, i), &at, &r);) {
            raft_view(r->raft, &view);
            if (r->table == TABLE_CATALOG || view.first_index > r->applied || r->durable_applied < r->applied) continue;
            n++;
            *out_looked_at += r->unflushed;
        }
    }
    return n;
}

static bool kept_until_pressed(uint64_t seed)
{
    struct desk d;
    unsigned looked_at;
    lose_a_node_at_rest(&d, seed);
    bool good = logs_with_entries(&d, &looked_at) >= 5 && looked_at == 0;
    press_logs(&d);
    desk_run(&d, 5);
    good = good && logs_with_entries(&d, &looked_at) == 0;
    world_free(d.g.w);
    return good;
}

static void test_logs_that_are_kept(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(kept_until_pressed(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("kept_logs_forgotten", kept_until_pressed, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_after_many_splits), cmocka_unit_test(test_after_a_restart),
                                       cmocka_unit_test(test_logs_that_are_kept)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
