/* move_alone_test.c - only the partition that moves notices: what is asked of the others meanwhile succeeds, and as soon as ever.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include "sim/scenario/propose_test_util.h"
#include "sim/scenario/rig_test_util.h"

enum { MOVING = 2, OTHER = 3, NODES = 4 };

/* What is asked of the other partition while one moves may take so much longer than before: it shares disks and links. */
#define SLACK_NS (5 * NS_PER_MS)

struct window {
    uint64_t begin_ns, end_ns;
    uint64_t ops, failed, longest_ns;
};

static struct catalog_partition partition(struct rig *g, uint64_t id)
{
    struct catalog_partition p;
    assert_true(catalog_partition(cluster_catalog(g->c), id, &p));
    return p;
}

/* Of what was asked of the other partition between the two moments. */
static void look(struct rig *g, struct window *w)
{
    struct catalog_partition p = partition(g, OTHER);
    for (size_t i = 0; i < g->history.count; i++) {
        const struct sim_record *r = &g->history.records[i];
        char name[20];
        snprintf(name, sizeof name, "o%u", r->object);
        struct point at = {.slot = key_slot(bytes_str(name))};
        if (r->invoke_ns < w->begin_ns || r->invoke_ns >= w->end_ns || r->outcome == SIM_OPEN) continue;
        if (!point_in(&at, &p.lo, &p.hi)) continue;
        w->ops++;
        w->failed += r->outcome != SIM_OK && r->op != SIM_CAS; /* which others may foil */
        w->longest_ns = MAX(w->longest_ns, r->return_ns - r->invoke_ns);
    }
}

/* One of the followers goes to the node that has no copy. Returns the store that it comes from. */
static store_addr_t begin_move(struct rig *g)
{
    struct catalog_partition p = partition(g, MOVING);
    struct catalog_replica *goes = NULL;
    struct buf body = {0};
    uint64_t to = 0;
    for (size_t i = 0; i < p.count; i++)
        if (p.replicas[i].replica_id != p.preferred) goes = &p.replicas[i];
    for (unsigned i = 0; i < NODES; i++) {
        bool has = false;
        for (size_t k = 0; k < p.count; k++)
            has = has || store_addr_node(p.replicas[k].store) == g->c->servers[i].node_id;
        if (!has) to = g->c->servers[i].node_id;
    }
    store_addr_t from = goes->store;
    goes->roles = 0;
    p.replicas[p.count++] = (struct catalog_replica){.store = store_addr(to, 0), .roles = RAFT_VOTER};
    catalog_op_partition(&body, p.epoch, &p);
    assert_int_equal(propose(g->c, &g->c->servers[0], CATALOG_PARTITION, &body), 'i');
    return from;
}

static bool has_left(struct rig *g, store_addr_t store)
{
    struct catalog_partition p = partition(g, MOVING);
    for (size_t i = 0; i < p.count; i++)
        if (p.replicas[i].store == store) return false;
    return true;
}

static bool others_notice_nothing(uint64_t seed)
{
    struct rig g = {.w = world_new(seed)};
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = 2};
    g.c = sim_cluster_new(g.w, &options);
    g.c->base.limits.flush_ns = 200 * NS_PER_MS;
    g.c->base.limits.keep_entries_bytes = 0; /* who comes gets rows */
    g.c->base.limits.snapshot_chunk_bytes = 512;
    struct sim_clients_options clients = {.count = 8,
                                          .readers = 2,
                                          .addresses = sim_cluster_addresses(g.c),
                                          .address_count = sim_cluster_address_count(g.c),
                                          .think_ns = 5 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 16,
                                          .ops_per_object = 100,
                                          .at_home = true};
    g.clients = sim_clients_new(g.w, &clients, &g.history);
    world_run(g.w, 15 * NS_PER_S);
    assert_true(sim_cluster_ready(g.c));
    struct window before = {.end_ns = world_now_ns(g.w)}, during = {.begin_ns = before.end_ns};
    before.begin_ns = before.end_ns - 5 * NS_PER_S;
    store_addr_t from = begin_move(&g);
    for (int i = 0; i < 60000 && !has_left(&g, from); i++) world_run(g.w, NS_PER_MS);
    assert_true(has_left(&g, from));
    during.end_ns = world_now_ns(g.w);
    world_run(g.w, NS_PER_S); /* answers to what was asked last */
    look(&g, &before);
    look(&g, &during);
    print_message("before: longest %.1f ms of %llu; in %.0f ms of the move: longest %.1f ms of %llu, %llu failed\n",
                  (double)before.longest_ns / 1e6, (unsigned long long)before.ops,
                  (double)(during.end_ns - during.begin_ns) / 1e6, (double)during.longest_ns / 1e6,
                  (unsigned long long)during.ops, (unsigned long long)during.failed);
    bool good = during.ops > 20 && during.failed == 0 && during.longest_ns <= before.longest_ns + SLACK_NS;
    sim_clients_finish(g.clients); /* under load, one follower is always a few entries behind (host_relax.c) */
    good = ends_well(&g) && good;
    rig_deinit(&g);
    return good;
}

static void test_others_notice_nothing(void **state)
{
    for (uint64_t seed = 1; seed <= 5; seed++) assert_true(others_notice_nothing(seed));
#ifdef CAIRN_MUTATIONS
    bool seen = false; /* by those where the store that gives the rows leads the other partition, too */
    for (uint64_t seed = 1; seed <= 20 && !seen; seed++)
        seen = caught("store_rests_for_copies", others_notice_nothing, seed);
    assert_true(seen);
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_others_notice_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
