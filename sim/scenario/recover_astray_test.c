/* recover_astray_test.c - the only copy of a partition that is left had missed a split or a merge, and people have the cluster go on.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include "sim/scenario/propose_test_util.h"
#include "sim/scenario/rig_test_util.h"
#include "sim/workload/recovery.h"

enum { PARTITION = 2, NODES = 5 };

struct astray {
    struct rig rig;
    unsigned left; /* the server with the copy that is left */
    uint64_t keys; /* that there were before anything was lost */
    bool some_lost;
    uint64_t child_id; /* the partition that was split off, or is to be merged */
};

static struct catalog_partition partition(struct astray *a, uint64_t id)
{
    struct catalog_partition p;
    assert_true(catalog_partition(cluster_catalog(a->rig.c), id, &p));
    return p;
}

static unsigned server_of(struct astray *a, store_addr_t store)
{
    unsigned i = 0;
    while (i < a->rig.c->count && a->rig.c->servers[i].node_id != store_addr_node(store)) i++;
    assert_true(i < a->rig.c->count);
    return i;
}

static void settle(struct astray *a)
{
    char why[200] = "";
    uint64_t until = world_now_ns(a->rig.w) + 120 * NS_PER_S;
    while (!sim_cluster_whole(a->rig.c, why, sizeof why) && world_now_ns(a->rig.w) < until)
        world_run(a->rig.w, 100 * NS_PER_MS);
    if (!sim_cluster_whole(a->rig.c, why, sizeof why)) fail_msg("%s", why);
}

static struct replica *leading(struct astray *a, uint64_t id)
{
    for (unsigned i = 0; i < a->rig.c->count; i++) {
        struct sim_server *s = &a->rig.c->servers[i];
        struct replica *r = s->node != NULL && !s->gone ? replica_on(s, id) : NULL;
        if (r != NULL && replica_leads(r)) return r;
    }
    fail_msg("nobody leads partition %llu", (unsigned long long)id);
    return NULL;
}

/* By those who lead now; without those that expire. */
static uint64_t count_keys(struct astray *a)
{
    uint64_t keys = 0;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(cluster_catalog(a->rig.c), &at, &p);) {
        if (p.table != TABLE_DEFAULT) continue;
        const struct op_counters *n = &leading(a, p.id)->counters;
        keys += (uint64_t)(n->keys - n->expires);
    }
    return keys;
}

/* Keys are written, and then no more. */
static void astray_init(struct astray *a, uint64_t seed, unsigned partitions)
{
    *a = (struct astray){.rig = {.w = world_new(seed)}};
    struct rig *g = &a->rig;
    struct sim_cluster_options options = {.nodes = NODES, .shards = 1, .partitions = partitions};
    g->c = sim_cluster_new(g->w, &options);
    struct sim_clients_options clients = {.count = 6,
                                          .readers = 2,
                                          .addresses = sim_cluster_addresses(g->c),
                                          .address_count = sim_cluster_address_count(g->c),
                                          .think_ns = 10 * NS_PER_MS,
                                          .timeout_ns = 8 * NS_PER_S,
                                          .objects = 40,
                                          .ops_per_object = 20};
    g->clients = sim_clients_new(g->w, &clients, &g->history);
    world_run(g->w, 10 * NS_PER_S);
    sim_clients_finish(g->clients);
    for (int i = 0; i < 300 && !sim_clients_finished(g->clients); i++) world_run(g->w, 100 * NS_PER_MS);
    assert_true(sim_clients_finished(g->clients));
    settle(a);
    a->keys = count_keys(a);
    assert_true(a->keys > 20);
}

static void cut(struct astray *a, bool cut)
{
    for (unsigned i = 0; i < NODES; i++) {
        struct sim_node *x = a->rig.c->servers[i].machine, *y = a->rig.c->servers[a->left].machine;
        if (i == a->left) continue;
        if (cut) net_cut_both(x, y);
        else net_heal_both(x, y);
    }
}

/* A follower's server. */
static void choose_left(struct astray *a)
{
    struct catalog_partition p = partition(a, PARTITION);
    assert_int_equal(p.count, 3);
    for (size_t i = 0; i < p.count; i++)
        if (p.replicas[i].store != leading(a, PARTITION)->host->self) a->left = server_of(a, p.replicas[i].store);
}

/* Loses all other copies of the partition, for good. */
static void lose_others(struct astray *a)
{
    struct catalog_partition p = partition(a, PARTITION);
    a->rig.c->options.beyond_budget = true;
    for (size_t i = 0; i < p.count; i++) {
        struct sim_server *s = &a->rig.c->servers[server_of(a, p.replicas[i].store)];
        if (s == &a->rig.c->servers[a->left]) continue;
        server_crash(s, SIM_POWER_LOSS);
        s->removal = REMOVAL_DONE;
        server_gone(s);
    }
}

static void split(struct astray *a)
{
    uint32_t slot = SLOTS / 2;
    for (int i = 0; i < 600 && partition(a, PARTITION).hi.slot != slot; i++) {
        if (partition(a, PARTITION).split.at.slot == 0) admin_split_at(a->rig.c, PARTITION, slot);
        world_run(a->rig.w, 50 * NS_PER_MS);
    }
    assert_int_equal(partition(a, PARTITION).hi.slot, slot);
    struct catalog_partition p = partition(a, PARTITION), right;
    assert_true(catalog_next_partition(cluster_catalog(a->rig.c), &p, &right));
    a->child_id = right.id;
}

/* One copy of what was split off goes to a node that had none. */
static void move_child(struct astray *a)
{
    struct catalog_partition p = partition(a, a->child_id);
    struct catalog_replica *goes = NULL;
    bool has[NODES] = {false};
    unsigned to = 0;
    for (size_t i = 0; i < p.count; i++) {
        unsigned at = server_of(a, p.replicas[i].store);
        has[at] = true;
        if (at != a->left && p.replicas[i].replica_id != p.preferred) goes = &p.replicas[i];
    }
    while (has[to]) to++;
    goes->roles = 0;
    p.replicas[p.count++] = (struct catalog_replica){.store = store_addr(a->rig.c->servers[to].node_id, 0),
                                                     .roles = RAFT_VOTER};
    struct buf body = {0};
    catalog_op_partition(&body, p.epoch, &p);
    assert_int_equal(propose(a->rig.c, &a->rig.c->servers[to], CATALOG_PARTITION, &body), 'i');
    struct replica *there = NULL;
    for (int i = 0; i < 600 && (there == NULL || there->applied == 0); i++) {
        world_run(a->rig.w, 10 * NS_PER_MS);
        there = replica_on(&a->rig.c->servers[to], a->child_id);
    }
    assert_non_null(there);
    /* Until this move is over, and no longer: the balancer might begin another. */
    for (int i = 0; i < 600 && partition(a, a->child_id).count == p.count; i++) world_run(a->rig.w, 10 * NS_PER_MS);
}

static void recover(struct astray *a, struct recover_plan *out)
{
    char why[300] = "";
    world_run(a->rig.w, 5 * NS_PER_S);
    if (!sim_recover(a->rig.c, false, out, why, sizeof why)) fail_msg("%s", why);
}

static enum recover_state state_of(const struct recover_plan *p, uint64_t id)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->partitions[i].id == id) return p->partitions[i].state;
    return RECOVER_LED;
}

static bool end(struct astray *a)
{
    settle(a);
    world_run(a->rig.w, 2 * NS_PER_S);
    uint64_t keys = count_keys(a);
    bool good = a->some_lost ? keys < a->keys : keys == a->keys;
    good = good && sim_cluster_agrees(a->rig.c, stdout);
    if (sim_cluster_finding(a->rig.c) != NULL) fail_msg("%s", sim_cluster_finding(a->rig.c));
    rig_deinit(&a->rig);
    return good;
}

static void go_on(struct astray *a, bool restarted, enum recover_state child)
{
    struct recover_plan plan;
    lose_others(a);
    cut(a, false);
    if (restarted) {
        world_run(a->rig.w, 5 * NS_PER_S);
        server_crash(&a->rig.c->servers[a->left], SIM_KILL);
        server_start(&a->rig.c->servers[a->left]);
    }
    recover(a, &plan);
    assert_int_equal(state_of(&plan, PARTITION), RECOVER_ALONE);
    assert_int_equal(state_of(&plan, a->child_id), child);
    recover_plan_deinit(&plan);
}

/* What was split off has no copy: its keys are in the one that missed the split. */
static bool come_back(uint64_t seed)
{
    struct astray a;
    astray_init(&a, seed, 1);
    choose_left(&a);
    cut(&a, true);
    split(&a);
    go_on(&a, false, RECOVER_BACK);
    return end(&a);
}

/* What was split off goes on elsewhere: the copy that missed the split lets go of its keys, before anybody gets them from it. */
static bool let_go(uint64_t seed)
{
    struct astray a;
    astray_init(&a, seed, 1);
    choose_left(&a);
    cut(&a, true);
    split(&a);
    move_child(&a);
    go_on(&a, false, RECOVER_WAITS);
    return end(&a);
}

/* Cuts a follower off in the moment when the merge is decided: it has the closed copy beside it, and never hears. */
static void merge_without(struct astray *a)
{
    struct catalog_partition p = partition(a, PARTITION), right;
    assert_true(catalog_next_partition(cluster_catalog(a->rig.c), &p, &right));
    a->child_id = right.id;
    while (partition(a, PARTITION).merge.with == 0) {
        admin_merge_at(a->rig.c, PARTITION, true);
        world_run(a->rig.w, 50 * NS_PER_MS);
    }
    for (int i = 0; i < 2000000 && leading(a, PARTITION)->merging.term == 0; i++) world_step(a->rig.w);
    choose_left(a);
    cut(a, true);
    for (int i = 0; i < 600 && partition(a, PARTITION).hi.slot != SLOTS; i++) world_run(a->rig.w, 50 * NS_PER_MS);
    assert_int_equal(partition(a, PARTITION).hi.slot, SLOTS);
    assert_int_equal(replica_on(&a->rig.c->servers[a->left], PARTITION)->hi.slot, right.lo.slot);
    assert_true(replica_on(&a->rig.c->servers[a->left], PARTITION)->loss.log_end < leading(a, PARTITION)->loss.log_end);
}

/* The closed copy is still there. */
static bool take_over(uint64_t seed)
{
    struct astray a;
    astray_init(&a, seed, 2);
    merge_without(&a);
    go_on(&a, false, RECOVER_LED /* it is no partition any more */);
    return end(&a);
}

/* The closed copy is not known any more after a start: its keys are lost, and all is served. */
static bool begin_empty(uint64_t seed)
{
    struct astray a;
    astray_init(&a, seed, 2);
    merge_without(&a);
    go_on(&a, true, RECOVER_LED);
    a.some_lost = true;
    return end(&a);
}

static void test_goes_on(void **state)
{
    static bool (*const cases[])(uint64_t seed) = {come_back, let_go, take_over, begin_empty};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        for (uint64_t seed = 1; seed <= 3; seed++) assert_true(cases[i](seed));
}

static void test_would_be_noticed(void **state)
{
#ifdef CAIRN_MUTATIONS
    assert_true(caught("end_as_it_was", let_go, 1));
    assert_true(caught("end_as_it_was", take_over, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_goes_on), cmocka_unit_test(test_would_be_noticed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
