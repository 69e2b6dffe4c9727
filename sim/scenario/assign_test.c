/* assign_test.c - one change of the catalog has a tenant split off and moved, and another has it merged back, whoever leads meta
 * meanwhile; every node can tell how far that is.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

enum { SERVERS = 5, PATIENCE_S = 90 };

static const char *tenants(struct desk *d, unsigned node)
{
    return console_ask(&d->at[node], "TABLE TENANTS shops", 1);
}

/* Kills the leader of meta; returns a node with a console that is another. */
static unsigned kill_meta(struct desk *d)
{
    unsigned meta = leader_of(&d->g, PARTITION_META);
    server_crash(&d->g.c->servers[meta], SIM_KILL);
    server_restart_later(&d->g.c->servers[meta], 2 * NS_PER_S);
    return (meta + 1) % NODES;
}

/* The nodes with a member of the group that has the tenant's keys, as its leader has them: a bit for each id. */
static unsigned members_of_acme(struct desk *d)
{
    const struct catalog_table *t = desk_table(d, "shops");
    struct catalog_partition p;
    struct replica_info info;
    struct point at;
    unsigned nodes = 0;
    place_of(t->is.by, BYTES_LIT("acme:1"), &at);
    assert_true(catalog_partition_of(cluster_catalog(d->g.c), t->rows, &at, &p));
    for (unsigned i = 0; i < SERVERS; i++) {
        struct replica *r = replica_on(&d->g.c->servers[i], p.id);
        if (r == NULL || !replica_leads(r)) continue;
        replica_info(r, &info);
        for (size_t k = 0; k < info.raft.config->count; k++)
            nodes |= 1u << store_addr_node(info.raft.config->members[k].store);
    }
    return nodes;
}

static bool there_and_back(uint64_t seed)
{
    struct desk d;
    char assign[80];
    desk_init_with(&d, seed, (struct sim_cluster_options){.nodes = SERVERS, .partitions = 1});
    desk_expect(&d, 0, "TABLE CREATE shops PARTITIONING directory", "OK");
    desk_expect(&d, 0, "TABLE USE shops\r\nSET acme:1 shoes", "OK");

    /* To the two nodes that do not have it, and to one that has. */
    unsigned before = members_of_acme(&d), wanted = (~before & ((2u << SERVERS) - 2)) | (before & -before);
    int n = snprintf(assign, sizeof assign, "TABLE ASSIGN shops ON nodes");
    for (unsigned id = 1, named = 0; id <= SERVERS; id++)
        if (wanted >> id & 1) n += snprintf(assign + n, sizeof assign - (size_t)n, "%c%u", named++ ? ',' : ':', id);
    snprintf(assign + n, sizeof assign - (size_t)n, " acme");
    desk_expect(&d, 0, assign, "OK");
    uint64_t epoch = desk_table(&d, "shops")->epoch;
    unsigned node = kill_meta(&d);
    for (int i = 0; i < 10 * PATIENCE_S && strstr(tenants(&d, node), "done") == NULL; i++)
        world_run(d.g.w, 100 * NS_PER_MS);
    bool good = strstr(tenants(&d, node), "done") != NULL && members_of_acme(&d) == wanted;
    good = good && desk_partitions(&d, "shops") == 3 && desk_table(&d, "shops")->epoch == epoch;

    desk_run(&d, 5);
    desk_expect(&d, node, "TABLE UNASSIGN shops acme", "OK");
    good = good && strstr(tenants(&d, node), "merging") != NULL;
    node = kill_meta(&d);
    desk_run(&d, 5);
    for (int i = 0; i < PATIENCE_S && strstr(tenants(&d, node), "acme") != NULL; i++) desk_run(&d, 1);
    good = good && strstr(tenants(&d, node), "acme") == NULL && desk_partitions(&d, "shops") == 1;
    desk_expect(&d, node, "TABLE USE shops\r\nGET acme:1", "shoes");
    world_free(d.g.w);
    return good;
}

static void test_there_and_back(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(there_and_back(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("tenant_done_when_split", there_and_back, 1));
    assert_true(caught("unassigned_not_merged", there_and_back, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_there_and_back)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
