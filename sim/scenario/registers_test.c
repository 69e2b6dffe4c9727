/* registers_test.c - the keys of a table with conflicts paxos are listed, and a replica that was away catches up unasked.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/scenario/console_test_util.h"

enum { KEYS = 300 /* more than a page */, AWAY = 2 };

static struct desk d;

static void cut_off(unsigned node)
{
    net_heal_all(d.g.w);
    for (unsigned i = 0; i < NODES; i++)
        if (i != node) net_cut_both(d.g.c->servers[node].machine, d.g.c->servers[i].machine);
}

/* One replica misses new keys, a change and a deletion. */
static void begin(uint64_t seed)
{
    char command[40];
    desk_init(&d, seed, 1);
    desk_expect(&d, 0, "TABLE CREATE t REPLICATION multi CONFLICTS paxos", "OK");
    desk_run(&d, 2);
    for (unsigned i = 0; i < NODES; i++) desk_expect(&d, i, "TABLE USE t", "OK");
    desk_expect(&d, 0, "MSET {a}1 x {a}2 y gone z", "OK");
    desk_expect(&d, 0, "SET brief 1 PX 100", "OK");
    cut_off(AWAY);
    desk_run(&d, 3);
    desk_expect(&d, 0, "DEL gone", "1");
    desk_expect(&d, 0, "HSET {a}3 f v", "1");
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(command, sizeof command, "SET k%u 1", i);
        desk_expect(&d, 0, command, "OK");
    }
    desk_run(&d, 15); /* what was sent to it is given up */
}

static bool lists(uint64_t seed)
{
    begin(seed);
    if (strncmp(console_ask(&d.at[AWAY], "DBSIZE", 1), "UNAVAILABLE not executed: 1 of 3", 32) != 0) return false;
    cut_off(0);
    desk_run(&d, 2);
    desk_expect(&d, AWAY, "DBSIZE", "303");
    assert_string_equal(console_ask(&d.at[AWAY], "KEYS *}3", 1), "{a}3");
    assert_string_equal(console_ask(&d.at[AWAY], "KEYS [gb]*", 1), "");
    desk_expect(&d, AWAY, "RANDOMKEY", "ERR not executed: in a table with conflicts paxos");
    rig_deinit(&d.g);
    return true;
}

static void test_keys_are_listed(void **state)
{
    assert_true(lists(1));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("scan_trusts_one_replica", lists, 1));
#endif
}

static struct replica *replica_of(unsigned node)
{
    uint32_t rows = catalog_table_named(cluster_catalog(d.g.c), PROJECT_DEFAULT, BYTES_LIT("t"))->rows;
    struct catalog_partition p;
    struct replica *r = NULL;
    for (struct catalog_at at = {0}; r == NULL && catalog_each_of(cluster_catalog(d.g.c), rows, &at, &p);)
        r = replica_on(&d.g.c->servers[node], p.id);
    assert_non_null(r);
    return r;
}

static void test_anti_entropy(void **state)
{
    begin(1);
    assert_in_range(replica_of(AWAY)->counters.keys, 1, 4);
    net_heal_all(d.g.w);
    desk_run(&d, 30);
    assert_int_equal(replica_of(AWAY)->counters.keys, replica_of(0)->counters.keys);
    uint64_t applied = replica_of(AWAY)->applied;
    desk_run(&d, 30);
    assert_int_equal(replica_of(AWAY)->applied, applied); /* nothing differs any more */
    rig_deinit(&d.g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_keys_are_listed), cmocka_unit_test(test_anti_entropy)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
