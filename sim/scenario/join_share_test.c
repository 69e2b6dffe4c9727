/* join_share_test.c - an empty node joins: it gets its share soon, little else is copied, and it has a copy of each broadcast table.
 * SPDX-License-Identifier: Apache-2.0 */
#include <limits.h>

#include "sim/scenario/propose_test_util.h"
#include "sim/scenario/rig_test_util.h"

enum { NODES = 5, PARTITIONS = 16 };

#define REST_NS (10 * NS_PER_S) /* no copy was wanted elsewhere for so long: all is where it should be */
#define SOON_NS (60 * NS_PER_S)

static unsigned copies_on(struct rig *g, uint64_t node)
{
    struct catalog_partition p;
    unsigned n = 0;
    for (struct catalog_at at = {0}; catalog_each(cluster_catalog(g->c), &at, &p);)
        for (size_t i = 0; i < p.count; i++) n += store_addr_node(p.replicas[i].store) == node;
    return n;
}

/* Waits until all copies are members and none is wanted elsewhere. Returns for how long there was something to do. */
static uint64_t come_to_rest(struct rig *g)
{
    uint64_t began = world_now_ns(g->w), last = began, ids = 0;
    char why[200];
    while (world_now_ns(g->w) < last + REST_NS && last < began + 2 * SOON_NS) {
        uint64_t now_ids = cluster_catalog(g->c)->next_replica;
        if (now_ids != ids || !cluster_whole(g->c, false, why, sizeof why)) last = world_now_ns(g->w);
        ids = now_ids;
        world_run(g->w, 100 * NS_PER_MS);
    }
    return last - began;
}

static void make_broadcast_table(struct rig *g)
{
    struct table_definition d;
    struct buf body = {0};
    definition_init(&d);
    assert_int_equal(definition_name(&d, BYTES_LIT("rates"), NULL), ST_OK);
    d.by.kind = SINGLE;
    d.partitions = 1;
    d.replicas = TABLE_ON_ALL_NODES;
    catalog_op_table_create(&body, &d, NULL, 0);
    assert_int_equal(propose(g->c, &g->c->servers[0], CATALOG_TABLE_CREATE, &body), 'i');
}

static bool on_all_nodes(struct rig *g)
{
    const struct catalog *c = cluster_catalog(g->c);
    const struct catalog_table *t = catalog_table_named(c, PROJECT_DEFAULT, BYTES_LIT("rates"));
    struct catalog_partition p;
    assert_true(t != NULL && catalog_partition_of(c, t->rows, &(struct point){0}, &p));
    return p.count == g->c->count;
}

static bool gets_its_share(uint64_t seed)
{
    struct rig g = {.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = PARTITIONS};
    g.c = sim_cluster_new(g.w, &options);
    struct sim_clients_options clients = {.count = 4,
                                          .readers = 1,
                                          .addresses = sim_cluster_addresses(g.c),
                                          .address_count = sim_cluster_address_count(g.c),
                                          .think_ns = 50 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 16,
                                          .ops_per_object = 50};
    g.clients = sim_clients_new(g.w, &clients, &g.history);
    world_run(g.w, 5 * NS_PER_S);
    assert_true(sim_cluster_ready(g.c));
    make_broadcast_table(&g);
    come_to_rest(&g);
    uint64_t ids = cluster_catalog(g.c)->next_replica;
    bool good = on_all_nodes(&g);
    cluster_add(g.c, NULL);
    uint64_t took = come_to_rest(&g);
    uint64_t made = cluster_catalog(g.c)->next_replica - ids;
    unsigned least = UINT_MAX, most = 0, got = copies_on(&g, g.c->servers[NODES].node_id);
    for (unsigned i = 0; i < g.c->count; i++) {
        unsigned n = copies_on(&g, g.c->servers[i].node_id);
        least = MIN(least, n);
        most = MAX(most, n);
    }
    print_message("after %.1f s it has %u copies, each node %u to %u; %llu were made\n", (double)took / 1e9, got, least,
                  most, (unsigned long long)made);
    good = good && on_all_nodes(&g) && took <= SOON_NS && most - least <= 2 && 10 * made <= 12 * (uint64_t)got;
    good = ends_well(&g) && good;
    rig_deinit(&g);
    return good;
}

static void test_gets_its_share(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(gets_its_share(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("never_balanced", gets_its_share, 1));
    assert_true(caught("balance_overshoots", gets_its_share, 1));
#endif
}

/* One node becomes three, which join a moment apart: no partition changes its leader twice. */
static void test_leaders_move_once(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct rig g = {.w = world_new(seed)};
        g.c = sim_cluster_new(g.w,
                              &(struct sim_cluster_options){.nodes = 1, .shards = 1, .partitions = 2 * PARTITIONS});
        world_run(g.w, 5 * NS_PER_S);
        cluster_add(g.c, NULL);
        world_run(g.w, seed * 50 * NS_PER_MS);
        cluster_add(g.c, NULL);
        come_to_rest(&g);
        for (unsigned i = 1; i <= 2 * PARTITIONS; i++) {
            struct replica_info info;
            replica_info(replica_on(&g.c->servers[0], PARTITION_META + i), &info);
            assert_in_range(info.raft.term, 1, 2);
        }
        rig_deinit(&g);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_gets_its_share), cmocka_unit_test(test_leaders_move_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
