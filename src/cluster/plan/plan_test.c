/* plan_test.c - which partitions are split, and when a split has ended.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "cluster/plan/plan.h"
#include "cluster/plan/plan_test_util.h"
#include "table/place.h"

enum { PARTITIONS = 8 };

struct test {
    struct catalog *catalog;
    struct plan_report reports[PARTITIONS + 1];
    struct map map;
    struct leads heard;
    struct plan_input in;
    struct catalog_partition partitions[PARTITIONS]; /* the catalog gets them with the next plan */
};

static enum plan_health alive(void *ctx, uint64_t node_id) { return PLAN_ALIVE; }

/* Partitions 2 … PARTITIONS of 1,000 slots each, with one replica; the first is meta. */
static size_t splits(struct test *t, const struct plan_bounds *bounds, struct plan_step *out, size_t max)
{
    put_partitions(t->catalog, t->partitions, PARTITIONS);
    hear_all(&t->heard, &t->map);
    return plan_splits(&t->in, bounds, out, max);
}

static enum plan_split split_state(struct test *t, const struct catalog_partition *p)
{
    hear_all(&t->heard, &t->map);
    return plan_split_state(&t->in, p);
}

static int setup(void **state)
{
    struct test *t = mem_zalloc(sizeof *t);
    t->catalog = catalog_new();
    t->catalog->epoch = 5;
    t->catalog->table_count = 2; /* partitions of the second one are not split */
    t->catalog->tables = mem_zalloc(2 * sizeof *t->catalog->tables);
    t->catalog->tables[0] = (struct catalog_table){.id = 1, .rows = 1, .is = {.name = "t"}};
    t->catalog->tables[1] = (struct catalog_table){
        .id = 2, .rows = 2, .is = {.name = "single", .by = {.kind = SINGLE}}};
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct catalog_partition *p = &t->partitions[i];
        *p = (struct catalog_partition){.id = 1 + i, .epoch = 3, .table = i != 0, .lo.slot = i * 1000, .count = 1};
        p->hi.slot = p->lo.slot + 1000;
        p->replicas[0] = (struct catalog_replica){.replica_id = 1 + i, .store = store_addr(1, 0), .roles = RAFT_VOTER};
        struct plan_report *r = &t->reports[i];
        *r = (struct plan_report){.partition_id = p->id, .hi = p->hi, .plan_epoch = 1};
        r->config = (struct raft_config){.count = 1, .members = {{1 + i, store_addr(1, 0), RAFT_VOTER}}};
        map_set(&t->map, p->id, r);
    }
    t->in = (struct plan_input){.catalog = t->catalog, .reports = &t->heard, .health = alive};
    *state = t;
    return 0;
}

static int teardown(void **state)
{
    struct test *t = *state;
    map_deinit(&t->map);
    leads_deinit(&t->heard);
    catalog_unref(t->catalog);
    mem_free(t);
    return 0;
}

static void test_largest_first(void **state)
{
    struct test *t = *state;
    struct plan_step steps[8];
    static const uint64_t keys[PARTITIONS] = {900, 100, 101, 500, 300, 400, 200, 99};
    for (size_t i = 0; i < PARTITIONS; i++) t->reports[i].keys = keys[i];
    assert_int_equal(splits(t, &(struct plan_bounds){.keys = 100}, steps, ARRAY_COUNT(steps)),
                     4); /* not meta, and no more at once */
    assert_int_equal(steps[0].partition_id, 4);
    assert_int_equal(steps[0].at.slot, 3500);
    assert_int_equal(steps[0].epoch, 3);
    assert_int_equal(steps[1].partition_id, 6);
    assert_int_equal(steps[2].partition_id, 5);
    assert_int_equal(steps[3].partition_id, 7);
    assert_int_equal(splits(t, &(struct plan_bounds){0}, steps, ARRAY_COUNT(steps)), 0);
    t->partitions[PARTITIONS - 1].table = 2;
    t->reports[PARTITIONS - 1].keys = 1001;
    assert_int_equal(splits(t, &(struct plan_bounds){.keys = 1000}, steps, ARRAY_COUNT(steps)), 0);
}

/* By load it is split where that is halved, and not at all if one slot has it. */
static void test_by_load(void **state)
{
    struct test *t = *state;
    struct plan_step steps[8];
    struct plan_bounds bounds = {.keys = 100, .load = 1000};
    t->reports[1].load = t->reports[2].load = t->reports[3].load = 3000;
    t->reports[1].cut.slot = 1007;
    t->reports[3].cut.slot = 3900;
    t->reports[3].keys = 1000; /* also for its size, but the load says better where */
    t->reports[4].keys = 200;
    assert_int_equal(splits(t, &bounds, steps, ARRAY_COUNT(steps)), 3);
    assert_int_equal(steps[0].at.slot, 1007);
    assert_int_equal(steps[1].at.slot, 3900);
    assert_int_equal(steps[2].at.slot, 4500);
}

static void test_not_now(void **state)
{
    struct test *t = *state;
    struct plan_step steps[8];
    struct catalog_partition *p = t->partitions;
    for (size_t i = 1; i < PARTITIONS; i++) t->reports[i].keys = 200;
    p[1].split.at.slot = 1500;    /* it is under way */
    t->reports[2].hi.slot = 5000; /* counted before its last split */
    t->reports[3].config.members[0].roles = RAFT_VOTER | RAFT_VOTER_OUT;
    p[4].hi.slot = t->reports[4].hi.slot = p[4].lo.slot + 1; /* one slot: nothing to split */
    map_remove(&t->map, p[5].id);                            /* nobody leads it */
    assert_int_equal(splits(t, &(struct plan_bounds){.keys = 100}, steps, ARRAY_COUNT(steps)), 2);
    assert_int_equal(steps[0].partition_id, 7);
    assert_int_equal(steps[1].partition_id, 8);
    struct raft_config *config = &t->reports[6].config; /* a learner is no obstacle, a copy that is leaving is */
    p[6].replicas[p[6].count] = (struct catalog_replica){
        .replica_id = 99, .store = store_addr(9, 0), .roles = RAFT_LEARNER};
    config->members[config->count++] = (struct raft_member){99, p[6].replicas[p[6].count++].store, RAFT_LEARNER};
    assert_int_equal(splits(t, &(struct plan_bounds){.keys = 100}, steps, ARRAY_COUNT(steps)), 2);
    p[6].replicas[p[6].count - 1].roles = 0;
    config->count--;
    assert_int_equal(splits(t, &(struct plan_bounds){.keys = 100}, steps, ARRAY_COUNT(steps)), 1);
    assert_int_equal(steps[0].partition_id, 8);
}

static void test_behind_is_no_change_of_members(void **state)
{
    struct test *t = *state;
    t->reports[3].config.members[0].roles |= RAFT_BEHIND;
    assert_true(plan_settled(&t->partitions[3], &t->reports[3]));
}

static void test_has_ended(void **state)
{
    struct test *t = *state;
    static const struct {
        uint32_t slot;
        bool withdrawn;
        uint32_t hi;
        uint64_t plan_epoch;
        enum plan_split want;
    } cases[] = {
        {0, false, 2000, 9, SPLIT_UNDER_WAY},   {1500, false, 2000, 9, SPLIT_UNDER_WAY},
        {1500, false, 1500, 9, SPLIT_HAPPENED}, {1500, false, 0, 9, SPLIT_UNDER_WAY}, /* not durable yet */
        {1500, true, 2000, 8, SPLIT_UNDER_WAY}, /* an older plan may still be in the log */
        {1500, true, 2000, 9, SPLIT_NEVER},     {1500, true, 1500, 8, SPLIT_HAPPENED}, /* withdrawn too late */
    };
    struct catalog_partition *p = &t->partitions[1];
    struct plan_report *r = &t->reports[1];
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        r->hi.slot = cases[i].hi;
        r->plan_epoch = cases[i].plan_epoch;
        p->split = (struct catalog_split){.at.slot = cases[i].slot, .epoch = 9, .withdrawn = cases[i].withdrawn};
        assert_int_equal(split_state(t, p), cases[i].want);
    }
    /* A member that is no member yet, on a node that does not exist any more. */
    p->split = (struct catalog_split){.at.slot = 1500, .epoch = 9};
    r->hi.slot = 2000;
    p->replicas[p->count++] = (struct catalog_replica){
        .replica_id = 99, .store = store_addr(7, 0), .roles = RAFT_VOTER};
    assert_int_equal(split_state(t, p), SPLIT_HOPELESS);
    map_remove(&t->map, p->id);
    assert_int_equal(split_state(t, p), SPLIT_UNDER_WAY);
}

/* Meta grows from 1 voter to 3 and then 5 as nodes join, never to an even number: on two nodes it has a learner. A table's partitions up to what it asks for. */
static void test_replicas_by_nodes(void **state)
{
    struct test *t = *state;
    static const unsigned of_meta[] = {1, 2, 3, 3, 5, 5, 5}, voters[] = {1, 1, 3, 3, 5, 5, 5},
                          of_table[] = {1, 2, 3, 3, 3, 3, 3};
    enum { NODES = ARRAY_COUNT(of_meta) };
    t->catalog->nodes = mem_zalloc((NODES + 2) * sizeof *t->catalog->nodes);
    t->catalog->nodes[0] = (struct catalog_node){.id = 1, .state = NODE_REMOVED};
    t->catalog->nodes[1] = (struct catalog_node){.id = 2, .state = NODE_DRAINING};
    t->catalog->tables[0].is.replicas = 3;
    for (unsigned i = 0; i < NODES; i++) {
        t->catalog->nodes[2 + i] = (struct catalog_node){.id = 3 + i, .state = NODE_UP};
        t->catalog->node_count = 3 + i;
        assert_int_equal(plan_replicas(t->catalog, &t->partitions[0]), of_meta[i]);
        assert_int_equal(plan_voters(t->catalog, &t->partitions[0]), voters[i]);
        assert_int_equal(plan_replicas(t->catalog, &t->partitions[1]), of_table[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_behind_is_no_change_of_members, setup, teardown),
        cmocka_unit_test_setup_teardown(test_largest_first, setup, teardown),
        cmocka_unit_test_setup_teardown(test_by_load, setup, teardown),
        cmocka_unit_test_setup_teardown(test_not_now, setup, teardown),
        cmocka_unit_test_setup_teardown(test_has_ended, setup, teardown),
        cmocka_unit_test_setup_teardown(test_replicas_by_nodes, setup, teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
