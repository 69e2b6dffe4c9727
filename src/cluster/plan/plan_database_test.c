/* plan_database_test.c - many databases spread over nodes and stores, and what comes before their clients.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/plan/plan_test_util.h"

enum { DATABASES = 12, NODES = 6, STORES = 2, FIRST_ID = 10, BUSY_US = 100000 };

struct bed {
    struct catalog *catalog;
    struct leads reports;
    uint64_t clients[DATABASES]; /* their nodes */
    size_t count;
};

static enum plan_health health(void *ctx, uint64_t node_id) { return PLAN_ALIVE; }

/* The partition has what the catalog wants at once. */
static void settle(struct bed *b, struct catalog_partition *p)
{
    struct plan_report r = {p->id, .hi = p->hi, .load = 1000, .bytes = 100 << 20, .busy = BUSY_US};
    r.demand = (struct demand_summary){b->clients[p->id - FIRST_ID], DEMAND_SECONDS_MAX};
    for (struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        if (m->replica_id == 0) m->replica_id = ++b->catalog->next_replica;
        if (m->roles == 0) continue;
        if (r.leader == 0 || m->replica_id == p->preferred) r.leader = m->store;
        r.config.members[r.config.count++] = (struct raft_member){m->replica_id, m->store, m->roles};
    }
    put_partitions(b->catalog, p, 1);
    leads_put(&b->reports, &r);
}

/* All are on the first store of the first three nodes. */
static void bed_init(struct bed *b, size_t count)
{
    struct catalog *c = catalog_new();
    *b = (struct bed){c, .count = count};
    c->cluster_version = CLUSTER_VERSION_NEWEST;
    c->nodes = mem_zalloc(NODES * sizeof *c->nodes);
    c->tables = mem_zalloc(count * sizeof *c->tables);
    for (; c->node_count < NODES; c->node_count++)
        c->nodes[c->node_count] = (struct catalog_node){
            .id = c->node_count + 1, .state = NODE_UP, .stores = STORES, .site.capacity = 100};
    for (uint32_t id = FIRST_ID; c->table_count < count; id++) {
        struct catalog_table *t = &c->tables[c->table_count++];
        *t = (struct catalog_table){.id = id, .rows = id, .is = {.by.kind = ORDERED, .replicas = 3}};
        t->is.extra[TABLE_EXTRA_INTERNAL] = 1;
        snprintf(t->is.name, sizeof t->is.name, "_sql.%u", id);
        struct catalog_partition p = {.id = id, .table = id, .count = 3};
        place_all(t->is.by, &p.lo, &p.hi);
        for (unsigned i = 0; i < 3; i++) p.replicas[i] = (struct catalog_replica){0, store_addr(i + 1, 0), RAFT_VOTER};
        settle(b, &p);
    }
}

static void bed_deinit(struct bed *b)
{
    leads_deinit(&b->reports);
    catalog_unref(b->catalog);
}

static bool comes_to_rest(struct bed *b)
{
    struct plan_change changes[DATABASES];
    struct plan_input in = {b->catalog, &b->reports, health};
    for (size_t i = 0; i < b->count; i++) { /* reports its clients */
        struct catalog_partition p = partition_of(b->catalog, FIRST_ID + i);
        settle(b, &p);
    }
    for (size_t rounds = 0, n; (n = plan_next(&in, changes, DATABASES)) != 0; rounds++) {
        for (size_t i = 0; i < n; i++) settle(b, changes[i].to);
        plan_changes_deinit(changes, n);
        if (rounds == 300) return false;
    }
    return true;
}

static uint64_t leader_node(const struct bed *b, size_t database)
{
    struct plan_report r;
    assert_non_null(leads_get(&b->reports, FIRST_ID + database, &r));
    return store_addr_node(r.leader);
}

/* A store is chosen when a replica is made, so only the last three nodes use both. */
static void test_spread_over_nodes_and_stores(void **state)
{
    struct bed b;
    unsigned leaders[NODES + 1] = {0}, work[NODES + 1][STORES] = {{0}}; /* a leader's counts twice */
    bed_init(&b, DATABASES);
    assert_true(comes_to_rest(&b));
    for (size_t i = 0; i < DATABASES; i++) {
        struct catalog_partition p = partition_of(b.catalog, FIRST_ID + i);
        assert_int_equal(p.count, 3);
        leaders[leader_node(&b, i)]++;
        for (const struct catalog_replica *m = p.replicas; m < p.replicas + p.count; m++)
            work[store_addr_node(m->store)][store_addr_store(m->store)] += 1 + plan_leads(&p, m);
    }
    for (unsigned node = 1; node <= NODES; node++) {
        assert_int_equal(leaders[node], DATABASES / NODES);
        for (unsigned store = 0; node > 3 && store < STORES; store++) assert_in_range(work[node][store], 3, 5);
    }
    bed_deinit(&b);
}

static bool all_stay_with_their_clients(void)
{
    struct bed b;
    bed_init(&b, DATABASES);
    for (size_t i = 0; i < DATABASES; i++) b.clients[i] = 1;
    bool good = comes_to_rest(&b);
    for (size_t i = 0; i < DATABASES; i++) good = good && leader_node(&b, i) == 1;
    bed_deinit(&b);
    return good;
}

static void test_balancer_pulls_no_leader_back(void **state)
{
    assert_true(all_stay_with_their_clients());
#ifdef CAIRN_MUTATIONS
    mutation_set("balance_pulls_leader_back");
    assert_false(all_stay_with_their_clients());
    mutation_set(NULL);
#endif
}

static void test_home_and_zones_come_before_clients(void **state)
{
    struct bed b;
    bed_init(&b, 1);
    for (unsigned i = 0; i < NODES; i++) {
        snprintf(b.catalog->nodes[i].site.region, CATALOG_SITE_MAX, i < 4 ? "eu" : "us");
        snprintf(b.catalog->nodes[i].site.zone, CATALOG_SITE_MAX, "z%u", i % 3);
    }
    b.catalog->tables[0].is.home = (struct home){.region = "eu"};
    b.clients[0] = 5;
    assert_true(comes_to_rest(&b));
    assert_in_range(leader_node(&b, 0), 1, 4);
    for (b.clients[0] = 2; b.clients[0] <= 4; b.clients[0]++) {
        assert_true(comes_to_rest(&b));
        assert_int_equal(leader_node(&b, 0), b.clients[0]);
    }
    struct catalog_partition p = partition_of(b.catalog, FIRST_ID);
    for (size_t i = 0; i < p.count; i++)
        assert_in_range(store_addr_node(p.replicas[i].store), 2, 4); /* 1 shares 4's zone */
    bed_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_spread_over_nodes_and_stores),
                                       cmocka_unit_test(test_balancer_pulls_no_leader_back),
                                       cmocka_unit_test(test_home_and_zones_come_before_clients)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
