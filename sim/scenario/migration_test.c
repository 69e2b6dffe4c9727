/* migration_test.c - a cluster of version 5 migrates once all members run this binary, whenever the power fails, and loses nothing.
 * test-sanitizer: no, as it would take a minute or more
 * SPDX-License-Identifier: Apache-2.0
 *
 * A simulated node plays an earlier release by claiming its version. tests/upgrade opens what real releases have written. */
#include "cluster/control/control_copy.h"
#include "cql/exec/cql_nodes.h"
#include "model/catalog/catalog_version.h"
#include "node/migrate/migrate.h"
#include "sim/scenario/rig_test_util.h"

#define SETTLE_NS (6 * NS_PER_S)
enum { OLD = CLUSTER_VERSION_5, FORMAT_OF_OLD = 12, NODES = 3 };

static void found_old_cluster(struct rig *rig, uint64_t seed)
{
    *rig = (struct rig){.w = world_new(seed)};
    struct sim_cluster_options options = {
        .nodes = NODES, .shards = 1 + seed % 2, .partitions = 2, .newest_cluster_version = OLD};
    rig->c = sim_cluster_new(rig->w, &options);
    struct sim_clients_options clients = {.count = 3,
                                          .addresses = sim_cluster_addresses(rig->c),
                                          .address_count = sim_cluster_address_count(rig->c),
                                          .think_ns = 100 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 6,
                                          .ops_per_object = 60};
    rig->clients = sim_clients_new(rig->w, &clients, &rig->history);
    world_run(rig->w, SETTLE_NS);
    assert_true(sim_cluster_ready(rig->c));
}

/* This binary marks every old catalog that it saves, also while it plays the earlier release. */
static void stop_old(struct rig *rig, unsigned server)
{
    struct sim_server *s = &rig->c->servers[server];
    struct env_file *file = NULL;
    struct error err = {0};
    uint8_t format[4];
    put_u32(format, FORMAT_OF_OLD);
    world_enter(s->machine);
    assert_int_equal(env_file_open(world_env(s->machine), "/data/catalog", ENV_WRITE, &file, &err), ST_OK);
    assert_int_equal(env_file_write(file, 4, format, sizeof format, &err), ST_OK);
    assert_int_equal(env_file_sync(file, &err), ST_OK);
    env_file_close(file);
    world_leave(rig->w);
    server_crash(s, SIM_POWER_LOSS);
}

static void start_as(struct rig *rig, unsigned server, uint16_t version)
{
    rig->c->base.newest_cluster_version = version;
    server_start(&rig->c->servers[server]);
    for (unsigned ms = 0; rig->c->servers[server].node == NULL; ms++) {
        assert_true(ms < 1000);
        world_run(rig->w, NS_PER_MS);
    }
}

static bool is_marked(struct rig *rig, unsigned server)
{
    struct sim_node *machine = rig->c->servers[server].machine;
    struct error err = {0};
    bool marked = false;
    world_enter(machine);
    assert_int_equal(control_copy_is_marked(world_env(machine), "/data", &marked, &err), ST_OK);
    world_leave(rig->w);
    return marked;
}

static bool waits_untouched(struct rig *rig, unsigned server, const char *reason)
{
    const struct node *n = rig->c->servers[server].node;
    char text[500] = "";
    for (unsigned i = 0; i < 20 && strstr(text, reason) == NULL; i++) { /* a refusal can be lost with its connection */
        world_run(rig->w, 100 * NS_PER_MS);
        migration_explain(n->migration, text, sizeof text);
    }
    return strstr(text, reason) != NULL && n->shards[0].host_count == 0 && !is_marked(rig, server);
}

static bool ends_migrated(struct rig *rig)
{
    world_run(rig->w, 2 * SETTLE_NS);
    const struct catalog *catalog = cluster_catalog(rig->c);
    bool good = sim_cluster_ready(rig->c) && catalog->cluster_version == CLUSTER_VERSION_NEWEST &&
                catalog_setting(catalog, CQL_REGIONS_SETTING)[0] != 0 && ends_well(rig);
    rig_deinit(rig);
    return good;
}

static bool way_back_lasts_until_the_last_node(uint64_t seed)
{
    struct rig rig;
    found_old_cluster(&rig, seed);
    for (unsigned i = 0; i < 2; i++) {
        stop_old(&rig, i);
        start_as(&rig, i, CLUSTER_VERSION_NEWEST);
    }
    world_run(rig.w, SETTLE_NS);
    if (!waits_untouched(&rig, 0, "waits for node 3 (earlier release):")) return false;
    stop_old(&rig, 2);
    world_run(rig.w, SETTLE_NS);
    if (!waits_untouched(&rig, 1, "waits for node 3 (no answer):")) return false;

    server_crash(&rig.c->servers[0], SIM_KILL);
    start_as(&rig, 0, OLD);
    start_as(&rig, 2, OLD);
    world_run(rig.w, SETTLE_NS);
    assert_true(rig.c->servers[0].ready && rig.c->servers[2].ready);

    for (unsigned i = 0; i < NODES; i += 2) {
        stop_old(&rig, i);
        start_as(&rig, i, CLUSTER_VERSION_NEWEST);
    }
    return ends_migrated(&rig);
}

static void test_the_way_back_lasts_until_the_last_node(void **state)
{
    assert_true(way_back_lasts_until_the_last_node(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("migration_takes_silent_for_lost", way_back_lasts_until_the_last_node, 1));
    assert_true(caught("migration_forgets_data_centers", way_back_lasts_until_the_last_node, 1));
#endif
}

/* Invariants 2 and 3 of node/migrate. Returns whether the migration is over on all nodes. */
static bool check_stages(struct rig *rig)
{
    unsigned over = 0, opened = 0, marked = 0;
    for (unsigned i = 0; i < NODES; i++) {
        struct node *n = rig->c->servers[i].node;
        struct replica *r;
        bool is_over = n->control != NULL && control_catalog(n->control)->cluster_version > OLD;
        over += is_over;
        opened += n->shards[0].host_count != 0;
        marked += is_over || n->migration == NULL || is_marked(rig, i);
        for (struct shard *s = n->shards; !is_over && s < n->shards + n->shard_count; s++) {
            assert_null(gate_catalog(s->gate));
            for (size_t at = 0; s->host_count != 0 && host_each_replica(s->hosts[0], &at, &r);)
                assert_int_equal(replica_partition(r), PARTITION_META);
        }
    }
    assert_true(opened == 0 || marked == NODES);
    return over == NODES;
}

/* Each attempt lasts a little longer than the one before, until one gets through. */
static bool survives_power_losses(uint64_t seed)
{
    struct rig rig;
    bool is_over = false;
    found_old_cluster(&rig, seed);
    for (unsigned i = 0; i < NODES; i++) stop_old(&rig, i);
    for (unsigned attempt_ms = 1; !is_over; attempt_ms += 1 + attempt_ms / 8) {
        assert_true(attempt_ms < 20000);
        uint64_t victims = rng_below(world_rng(rig.w), 2) == 0 ? UINT64_MAX : 1 + rng_below(world_rng(rig.w), 7);
        for (unsigned i = 0; i < NODES; i++) {
            if (victims >> i & 1) server_crash(&rig.c->servers[i], SIM_POWER_LOSS);
            if (!world_running(rig.c->servers[i].machine)) start_as(&rig, i, CLUSTER_VERSION_NEWEST);
        }
        for (unsigned ms = 0; ms < attempt_ms && !is_over; ms++) {
            world_run(rig.w, NS_PER_MS);
            is_over = check_stages(&rig);
        }
    }
    return ends_migrated(&rig);
}

static void test_the_power_may_fail_at_any_moment(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) assert_true(survives_power_losses(seed));
}

static void test_a_lost_member_is_not_awaited_and_may_return(void **state)
{
    struct rig rig;
    found_old_cluster(&rig, 3);
    snprintf(rig.c->base.lost_members, sizeof rig.c->base.lost_members, "3");
    for (unsigned i = 0; i < 2; i++) {
        stop_old(&rig, i);
        start_as(&rig, i, CLUSTER_VERSION_NEWEST);
        rig.c->base.lost_members[0] = 0;
    }
    world_run(rig.w, SETTLE_NS);
    assert_true(waits_untouched(&rig, 0, "node 3 (earlier release)")); /* it is not lost while it answers */
    stop_old(&rig, 2);
    world_run(rig.w, 3 * SETTLE_NS);
    assert_true(rig.c->servers[0].ready && rig.c->servers[1].ready);
    assert_int_equal(cluster_catalog(rig.c)->cluster_version, CLUSTER_VERSION_6);
    start_as(&rig, 2, CLUSTER_VERSION_NEWEST);
    assert_true(ends_migrated(&rig));
}

static void test_a_stored_hold_is_obeyed(void **state)
{
    struct rig rig;
    struct buf hold = {0};
    found_old_cluster(&rig, 4);
    catalog_op_hold_version(&hold, OLD);
    world_enter(rig.c->servers[0].machine);
    shard_propose(&rig.c->servers[0].node->shards[0], CATALOG_SETTING, buf_view(&hold), NS_PER_S);
    world_leave(rig.w);
    buf_deinit(&hold);
    world_run(rig.w, SETTLE_NS);
    stop_old(&rig, 1);
    rig.c->base.newest_cluster_version = CLUSTER_VERSION_NEWEST;
    server_start(&rig.c->servers[1]); /* it may end within its first millisecond */
    world_run(rig.w, NS_PER_S / 2);
    assert_non_null(sim_cluster_finding(rig.c));
    assert_non_null(strstr(sim_cluster_finding(rig.c), "run 'cairn upgrade finish'"));
    rig_deinit(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_way_back_lasts_until_the_last_node),
                                       cmocka_unit_test(test_the_power_may_fail_at_any_moment),
                                       cmocka_unit_test(test_a_lost_member_is_not_awaited_and_may_return),
                                       cmocka_unit_test(test_a_stored_hold_is_obeyed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
