/* broadcast_test.c - a table on every node of a cluster that is too large for all to vote, or for all to watch one another.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"

enum { NODES = RAFT_VOTERS_MAX + 3, FIRST = PARTITION_META + 1, SEEDS = 1 };

#define REPLACE_NS (3 * NS_PER_S)

struct bed {
    struct rig g;
    struct console admin;
};

static bool settles(struct bed *b, size_t partitions)
{
    char why[200] = "the number of partitions";
    for (unsigned s = 0; s < 120; s++) {
        world_run(b->g.w, NS_PER_S);
        if (sim_cluster_whole(b->g.c, why, sizeof why) &&
            catalog_count_of(cluster_catalog(b->g.c), TABLE_DEFAULT) == partitions)
            return true;
    }
    print_message("%s\n", why);
    return false;
}

/* The clients' table is on all nodes. */
static void begin(struct bed *b, uint64_t seed, uint32_t faults)
{
    struct rig *g = &b->g;
    struct sim_cluster_options options = {.nodes = NODES,
                                          .shards = 1,
                                          .partitions = 1,
                                          .faults = faults,
                                          .fault_every_ns = faults != 0 ? NS_PER_S : 0,
                                          .replace_after_ns = REPLACE_NS};
    *g = (struct rig){.w = world_new(seed)};
    g->c = sim_cluster_new(g->w, &options);
    console_init(&b->admin, g->w, "console", g->c->addresses[0]);
    world_run(g->w, 5 * NS_PER_S);
    assert_string_equal(console_ask(&b->admin, "TABLE ALTER default REPLICAS all", 1), "OK");
    assert_true(settles(b, 1));
    struct sim_clients_options clients = {.count = 4,
                                          .readers = 1,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = 200 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 8,
                                          .ops_per_object = 50};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
}

static bool end(struct bed *b)
{
    bool good = ends_well(&b->g);
    for (unsigned i = 0; i < b->g.c->count; i++)
        good = good && (b->g.c->servers[i].gone || replica_on(&b->g.c->servers[i], FIRST) != NULL);
    rig_deinit(&b->g);
    return good;
}

/* The running node with the oldest replica of these roles; it has none of meta. */
static struct sim_server *server_with(struct bed *b, uint8_t roles)
{
    struct catalog_partition p;
    assert_true(catalog_partition(cluster_catalog(b->g.c), FIRST, &p));
    for (size_t k = 0; k < p.count; k++)
        for (struct sim_server *s = b->g.c->servers; s < b->g.c->servers + b->g.c->count; s++)
            if (p.replicas[k].roles == roles && s->node_id == store_addr_node(p.replicas[k].store) &&
                world_running(s->machine) && replica_on(s, PARTITION_META) == NULL)
                return s;
    fail_msg("no replica has the roles %u", roles);
    return NULL;
}

static void test_joins_splits_and_merges(void **state)
{
    struct bed b;
    begin(&b, 1, 0);
    assert_int_equal(replica_on(server_with(&b, RAFT_LEARNER), FIRST)->members.watched_count, 0);
    assert_true(admin_split_middle(b.g.c, FIRST));
    assert_true(settles(&b, 2));
    cluster_add(b.g.c, NULL);
    world_run(b.g.w, 3 * NS_PER_S);
    assert_true(settles(&b, 2));
    assert_true(admin_merge_at(b.g.c, FIRST, true));
    assert_true(settles(&b, 1));
    assert_true(end(&b));
}

static bool outlives_most_voters(uint64_t seed)
{
    struct bed b;
    struct sim_server *lost[TABLE_REPLICAS_MAX / 2 + 1];
    struct console client;
    begin(&b, seed, 0);
    for (size_t i = 0; i < ARRAY_COUNT(lost); i++) {
        lost[i] = server_with(&b, RAFT_VOTER);
        server_crash(lost[i], SIM_KILL);
        world_run(b.g.w, REPLACE_NS + 8 * NS_PER_S);
    }
    console_init(&client, b.g.w, "late", b.g.c->addresses[server_with(&b, RAFT_LEARNER)->index]);
    world_run(b.g.w, NS_PER_MS);
    bool serves = strcmp(console_ask(&client, "SET rate 1", 1), "OK") == 0;
    for (size_t i = 0; i < ARRAY_COUNT(lost); i++) server_start(lost[i]);
    return end(&b) && serves;
}

/* Nothing is written afterwards that would tell it. */
static bool restarted_learner_finds_its_leader(uint64_t seed)
{
    struct bed b;
    begin(&b, seed, 0);
    bool good = ends_well(&b.g);
    struct sim_server *s = server_with(&b, RAFT_LEARNER);
    uint64_t applied = replica_on(s, FIRST)->applied;
    server_crash(s, SIM_KILL);
    server_start(s);
    world_run(b.g.w, 3 * NS_PER_S);
    good = good && replica_leader_store(replica_on(s, FIRST)) != 0 && replica_on(s, FIRST)->applied >= applied;
    rig_deinit(&b.g);
    return good;
}

static void test_nodes_are_lost_and_come_back(void **state)
{
    assert_true(outlives_most_voters(1));
    assert_true(restarted_learner_finds_its_leader(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("lost_voter_stays", outlives_most_voters, 1));
    assert_true(caught("restarted_learner_forgotten", restarted_learner_finds_its_leader, 1));
#endif
}

static void test_random_faults(void **state)
{
    const uint32_t faults = 1u << FAULT_KILL | 1u << FAULT_POWER | 1u << FAULT_ISOLATE | 1u << FAULT_CUT_BOTH |
                            1u << FAULT_PAUSE | 1u << FAULT_FRAME_DROP | 1u << FAULT_ADD_NODE |
                            1u << FAULT_REPLACE_NODE | 1u << FAULT_DRAIN | 1u << FAULT_SPLIT | 1u << FAULT_MERGE;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct bed b;
        begin(&b, seed, faults);
        sim_cluster_disturb(b.g.c, true);
        world_run(b.g.w, 30 * NS_PER_S);
        sim_cluster_disturb(b.g.c, false);
        sim_cluster_heal(b.g.c);
        assert_true(end(&b));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_joins_splits_and_merges),
                                       cmocka_unit_test(test_nodes_are_lost_and_come_back),
                                       cmocka_unit_test(test_random_faults)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
