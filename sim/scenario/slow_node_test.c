/* slow_node_test.c - a node whose disk stalls again and again gets no copies of a new table, and its share once it is well.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

static unsigned copies_on(struct desk *d, const struct sim_server *s, const char *table)
{
    struct catalog_partition p;
    unsigned n = 0;
    for (struct catalog_at at = {0}; catalog_each_of(cluster_catalog(d->g.c), desk_table(d, table)->rows, &at, &p);)
        for (size_t i = 0; i < p.count; i++) n += store_addr_node(p.replicas[i].store) == s->node_id;
    return n;
}

/* For 5 s, then it is well for 4 s. Writes make it felt. */
static void stall(struct desk *d, const struct sim_server *s)
{
    sim_disk_stall(s->machine, 5 * NS_PER_S);
    for (unsigned i = 0; i < 8; i++) {
        char command[20];
        snprintf(command, sizeof command, "SET k%u v", i);
        console_ask(&d->at[0], command, 1);
    }
    desk_run(d, 9);
}

static bool is_spared(uint64_t seed)
{
    struct desk d;
    desk_init_with(&d, seed, (struct sim_cluster_options){.nodes = 4, .partitions = 4});
    const struct sim_server *slow = &d.g.c->servers[3];
    desk_run(&d, 10);
    stall(&d, slow);
    desk_expect(&d, 0, "TABLE CREATE t PARTITIONS 8", "OK");
    for (int i = 0; i < 3; i++) stall(&d, slow);
    bool good = copies_on(&d, slow, "t") == 0;
    desk_run(&d, 30);
    good = good && copies_on(&d, slow, "t") + copies_on(&d, slow, "default") >= 8;
    rig_deinit(&d.g);
    return good;
}

static void test_spared(void **state)
{
    for (uint64_t seed = 1; seed <= 3; seed++) assert_true(is_spared(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("slow_ignored", is_spared, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_spared)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
