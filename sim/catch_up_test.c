/* catch_up_test.c - a node that was away while a partition was split many times gets a snapshot for each piece.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It can't open any piece before it has the snapshot of the partition that was split, and is silent about them until then. A narrow
 * window for retries (decision 48) makes hundreds of partitions weigh as much as thousands: a leader's turn comes every few seconds. */
#include <inttypes.h>

#include "sim/console_test_util.h"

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

static uint64_t installed(struct desk *d)
{
    const struct sim_server *s = &d->g.c->servers[AWAY];
    return s->node != NULL ? s->node->shards[0].hosts[0]->stats.snapshots_installed : 0;
}

static bool catches_up(uint64_t seed)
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
    split_for_tenants(&d);
    desk_run(&d, 60);
    server_start(&d.g.c->servers[AWAY]);
    for (; seconds < PATIENCE_S && !sim_cluster_whole(d.g.c, why, sizeof why); seconds++) desk_run(&d, 1);
    bool whole = sim_cluster_whole(d.g.c, why, sizeof why);
    printf("seed %" PRIu64 ": %" PRIu64 " snapshots in %u s. %s\n", seed, installed(&d), seconds, whole ? "" : why);
    bool good = whole && installed(&d) >= PARTITIONS && sim_cluster_agrees(d.g.c, stdout);
    world_free(d.g.w);
    return good;
}

static void test_after_many_splits(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(catches_up(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("snapshots_for_the_silent", catches_up, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_after_many_splits)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
