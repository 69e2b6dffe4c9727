/* upgrade_test.c - the cluster version rises when every node runs a newer binary, and not before; older binaries are then refused.
 * test-sanitizer: no, as it would take a minute or more
 * SPDX-License-Identifier: Apache-2.0
 *
 * A simulated node plays an older binary by claiming an older version. tests/upgrade runs the real one. */
#include "model/catalog/catalog_version.h"
#include "model/kv/kv_build.h"
#include "model/txn/txn_op.h"
#include "sim/scenario/rig_test_util.h"

#define SETTLE_NS (6 * NS_PER_S)

static void found_old_cluster(struct rig *rig, uint64_t seed)
{
    *rig = (struct rig){.w = world_new(seed)};
    struct sim_cluster_options options = {
        .nodes = 3, .shards = 1 + seed % 2, .partitions = 1, .newest_cluster_version = CLUSTER_VERSION_6};
    rig->c = sim_cluster_new(rig->w, &options);
    struct sim_clients_options clients = {.count = 3,
                                          .addresses = sim_cluster_addresses(rig->c),
                                          .address_count = sim_cluster_address_count(rig->c),
                                          .think_ns = 200 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 6,
                                          .ops_per_object = 60};
    rig->clients = sim_clients_new(rig->w, &clients, &rig->history);
    world_run(rig->w, SETTLE_NS);
    assert_true(sim_cluster_ready(rig->c));
}

/* Cuts the power of a node, and starts it with a binary that knows this version. */
static void restart_as(struct rig *rig, unsigned server, uint16_t version)
{
    server_crash(&rig->c->servers[server], SIM_POWER_LOSS);
    rig->c->base.newest_cluster_version = version;
    server_start(&rig->c->servers[server]);
    world_run(rig->w, SETTLE_NS);
}

static uint32_t cluster_version(struct rig *rig) { return cluster_catalog(rig->c)->cluster_version; }

/* Every node has run the newer binary at some time, but the first has gone back. */
static void upgrade_all_and_roll_one_back(struct rig *rig, unsigned first)
{
    restart_as(rig, first, CLUSTER_VERSION_7);
    restart_as(rig, (first + 1) % 3, CLUSTER_VERSION_7);
    restart_as(rig, first, CLUSTER_VERSION_6);
    restart_as(rig, (first + 2) % 3, CLUSTER_VERSION_7);
}

static void test_the_version_rises_with_the_last_node(void **state)
{
    for (unsigned first = 0; first < 3; first++) {
        struct rig rig;
        found_old_cluster(&rig, 1 + first);
        upgrade_all_and_roll_one_back(&rig, first);
        assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_6);
        restart_as(&rig, first, CLUSTER_VERSION_7);
        for (unsigned i = 0; i < 3; i++)
            assert_int_equal(gate_cluster_version(rig.c->servers[i].node->shards[0].gate), CLUSTER_VERSION_7);
        assert_true(ends_well(&rig));
        rig_deinit(&rig);
    }
}

static void test_an_older_binary_is_refused_afterwards(void **state)
{
    struct rig rig;
    found_old_cluster(&rig, 4);
    for (unsigned i = 0; i < 3; i++) restart_as(&rig, i, CLUSTER_VERSION_7);
    assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_7);
    restart_as(&rig, 1, CLUSTER_VERSION_6);
    assert_false(rig.c->servers[1].ready);
    assert_non_null(sim_cluster_finding(rig.c));
    assert_non_null(strstr(sim_cluster_finding(rig.c), "use a newer cairn"));
    rig_deinit(&rig);
}

/* With the planted bug the scenario of the first test raises the version while an older binary runs. */
static void test_a_stale_announcement_would_be_noticed(void **state)
{
#ifdef CAIRN_MUTATIONS
    struct rig rig;
    mutation_set("announcement_outlives_restart");
    found_old_cluster(&rig, 1);
    upgrade_all_and_roll_one_back(&rig, 0);
    assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_7);
    rig_deinit(&rig);
    mutation_set(NULL);
#else
    skip();
#endif
}

struct finishing {
    struct shard *shard;
    enum status status;
};

static void run_finish(void *ctx)
{
    struct finishing *f = ctx;
    struct error err = {0};
    struct data_session *session = data_session_open(f->shard->data, PRINCIPAL_NODE);
    f->status = upgrade_finish(f->shard, session, &err);
    data_session_close(session);
}

static enum status finish(struct rig *rig, unsigned server)
{
    struct finishing f = {&rig->c->servers[server].node->shards[0], ST_NOT_READY};
    data_spawn(f.shard->data, run_finish, &f);
    for (unsigned i = 0; i < 600 && f.status == ST_NOT_READY; i++) world_run(rig->w, 100 * NS_PER_MS);
    return f.status;
}

/* Only one node is started with the hold: the first, the second or the last. */
static bool hold_lasts_until_finish(uint64_t seed)
{
    struct rig rig;
    found_old_cluster(&rig, seed);
    for (unsigned i = 0; i < 3; i++) {
        rig.c->base.hold_upgrade = i == seed % 3;
        restart_as(&rig, i, CLUSTER_VERSION_7);
    }
    rig.c->base.hold_upgrade = false;
    bool good = cluster_version(&rig) == CLUSTER_VERSION_6;
    if (good) {
        restart_as(&rig, seed % 3, CLUSTER_VERSION_6);
        assert_int_equal(finish(&rig, (seed + 1) % 3), ST_UNSUPPORTED);
        restart_as(&rig, seed % 3, CLUSTER_VERSION_7);
        assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_6);
        assert_int_equal(finish(&rig, (seed + 1) % 3), ST_OK);
        world_run(rig.w, NS_PER_S);
        assert_int_equal(cluster_version(&rig), CLUSTER_VERSION_7);
        assert_false(catalog_version_is_held(cluster_catalog(rig.c)));
        good = ends_well(&rig);
    }
    rig_deinit(&rig);
    return good;
}

static void test_a_hold_lasts_until_the_upgrade_is_finished(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(hold_lasts_until_finish(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("upgrade_hold_ignored", hold_lasts_until_finish, 1));
#endif
}

static void on_answer(struct request *r) { buf_deinit(&r->body); }

/* Sends a read whose opcode is newer than version 6 past the front ends, by itself or in a MULTI. Does the router hold it back? */
static bool new_op_is_refused(struct rig *rig, unsigned server, bool nested)
{
    enum { NEW_OPCODE = OPCODE_CATALOG - 1 };
    struct gate *gate = rig->c->servers[server].node->shards[0].gate;
    struct request r = {.kind = REQUEST_READ,
                        .table = TABLE_DEFAULT,
                        .opcode = nested ? KV_MULTI : NEW_OPCODE,
                        .op_flags = OP_READ,
                        .status = ST_NOT_READY,
                        .done = on_answer};
    place_of(gate_table(gate, TABLE_DEFAULT)->is.by, BYTES_LIT("seen"), &r.at);
    if (nested) kv_build_multi(&r.body, NULL, 0, 1);
    if (nested) kv_build_multi_op(&r.body, NEW_OPCODE, OP_READ, (struct bytes){0});
    gate_submit(gate, &r);
    for (unsigned i = 0; i < 600 && r.status == ST_NOT_READY; i++) world_run(rig->w, 100 * NS_PER_MS);
    assert_int_not_equal(r.status, ST_NOT_READY);
    return r.status == ST_UNSUPPORTED && strstr(r.err.text, "not until all nodes are upgraded") != NULL;
}

static void test_an_op_waits_for_its_version(void **state)
{
    struct rig rig;
    found_old_cluster(&rig, 2);
    for (unsigned i = 0; i < 3; i++) {
        for (int nested = 0; nested < 2; nested++) assert_true(new_op_is_refused(&rig, 0, nested));
        restart_as(&rig, i, CLUSTER_VERSION_7);
    }
    assert_false(new_op_is_refused(&rig, 0, true));

    /* A router whose catalog lags learns the version from the metadata leader. */
    struct gate *gate = rig.c->servers[1].node->shards[0].gate;
    struct catalog *lagging = catalog_copy(gate_catalog(gate));
    lagging->cluster_version = CLUSTER_VERSION_6;
    gate_set_catalog(gate, lagging);
    catalog_unref(lagging);
    assert_false(new_op_is_refused(&rig, 1, false));
    assert_int_equal(gate_cluster_version(gate), CLUSTER_VERSION_6);
    assert_true(ends_well(&rig));
    rig_deinit(&rig);
}

static enum status forget_with_flags(struct rig *rig, uint64_t flags)
{
    struct request r = {.kind = REQUEST_WRITE,
                        .table = TABLE_DEFAULT,
                        .opcode = TXN_OP_FORGET,
                        .status = ST_NOT_READY,
                        .done = on_answer};
    txn_header_put(&(struct txn_header){.owner = 1, .attempt = 1, .flags = flags}, &r.body);
    gate_submit(rig->c->servers[0].node->shards[0].gate, &r);
    for (unsigned i = 0; i < 600 && r.status == ST_NOT_READY; i++) world_run(rig->w, 100 * NS_PER_MS);
    return r.status;
}

/* Version 6 would drop the flag unread. At version 7 the leader keeps it out of the log, where a later release would heed it. */
static void test_an_unknown_flag_is_never_logged(void **state)
{
    const uint64_t unknown = UINT64_C(1) << 63;
    struct rig rig;
    found_old_cluster(&rig, 2);
    assert_int_equal(forget_with_flags(&rig, 0), ST_OK);
    assert_int_equal(forget_with_flags(&rig, unknown), ST_UNSUPPORTED);
    for (unsigned i = 0; i < 3; i++) restart_as(&rig, i, CLUSTER_VERSION_7);
    assert_int_equal(forget_with_flags(&rig, 0), ST_OK);
    assert_int_equal(forget_with_flags(&rig, unknown), ST_INVALID);
    assert_true(ends_well(&rig));
    rig_deinit(&rig);
}

static void test_an_op_that_passes_too_early_would_be_noticed(void **state)
{
#ifdef CAIRN_MUTATIONS
    struct rig rig;
    found_old_cluster(&rig, 2);
    mutation_set("op_version_ignored");
    assert_false(new_op_is_refused(&rig, 0, false));
    mutation_set("nested_op_version_ignored");
    assert_false(new_op_is_refused(&rig, 0, true));
    mutation_set(NULL);
    rig_deinit(&rig);
#else
    skip();
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_version_rises_with_the_last_node),
                                       cmocka_unit_test(test_an_older_binary_is_refused_afterwards),
                                       cmocka_unit_test(test_a_stale_announcement_would_be_noticed),
                                       cmocka_unit_test(test_a_hold_lasts_until_the_upgrade_is_finished),
                                       cmocka_unit_test(test_an_op_waits_for_its_version),
                                       cmocka_unit_test(test_an_unknown_flag_is_never_logged),
                                       cmocka_unit_test(test_an_op_that_passes_too_early_would_be_noticed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
