/* plan_merge_test.c - which neighbours become one partition, and the steps of it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "cluster/plan/plan_colocate.h"
#include "cluster/plan/plan_merge.h"
#include "cluster/plan/plan_test_util.h"
#include "table/place.h"

enum { PARTITIONS = 7, NODES = 4 };

struct test {
    struct catalog *catalog;
    struct plan_report reports[PARTITIONS];
    struct map map;
    struct leads heard;
    struct plan_input in;
    uint64_t dead, slow;                             /* nodes */
    struct catalog_partition partitions[PARTITIONS]; /* the catalog gets them with the next plan */
};

static enum plan_health health(void *ctx, uint64_t node_id)
{
    const struct test *t = ctx;
    if (node_id == t->slow) return PLAN_SLOW;
    return node_id != t->dead ? PLAN_ALIVE : PLAN_SILENT;
}

/* The group has the members that the catalog wants. */
static void settle(struct test *t, size_t i)
{
    struct catalog_partition *p = &t->partitions[i];
    for (size_t k = 0; k < p->count; k++)
        if (p->replicas[k].replica_id == 0) p->replicas[k].replica_id = 100 + t->catalog->next_replica++;
    catalog_wanted(p, &t->reports[i].config);
    size_t n = 0;
    for (size_t k = 0; k < p->count; k++)
        if (p->replicas[k].roles != 0) t->reports[i].config.members[n++] = t->reports[i].config.members[k];
    t->reports[i].config.count = (uint32_t)n;
}

static size_t merges(struct test *t, const struct plan_bounds *split, struct plan_pair *out, size_t max)
{
    put_partitions(t->catalog, t->partitions, PARTITIONS);
    hear_all(&t->heard, &t->map);
    return plan_merges(&t->in, split, out, max);
}

static bool merge_next(struct test *t, const struct catalog_partition *p, bool late, struct plan_merge *out)
{
    put_partitions(t->catalog, t->partitions, PARTITIONS);
    hear_all(&t->heard, &t->map);
    return plan_merge_next(&t->in, p, late, out);
}

/* Partition 1 is meta; 2 to 7 have 1,000 slots each, and three copies. The table was made with three partitions. */
static int setup(void **state)
{
    struct test *t = mem_zalloc(sizeof *t);
    struct catalog *c = t->catalog = catalog_new();
    c->node_count = NODES;
    c->nodes = mem_zalloc(NODES * sizeof *c->nodes);
    for (size_t i = 0; i < NODES; i++) c->nodes[i] = (struct catalog_node){.id = i + 1, .state = NODE_UP, .stores = 2};
    c->table_count = 1;
    c->tables = mem_zalloc(sizeof *c->tables);
    c->tables[0] = (struct catalog_table){.id = 1, .rows = 1, .is = {.name = "t", .partitions = 3, .replicas = 3}};
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct catalog_partition *p = &t->partitions[i];
        *p = (struct catalog_partition){.id = 1 + i, .epoch = 3, .table = i != 0, .count = 3};
        p->lo = point_of_slot(i * 1000);
        p->hi = point_of_slot(i * 1000 + 1000);
        for (uint32_t k = 0; k < 3; k++)
            p->replicas[k] = (struct catalog_replica){
                .replica_id = 10 * i + k + 1, .store = store_addr(k + 1, 0), .roles = RAFT_VOTER};
        t->reports[i] = (struct plan_report){
            .partition_id = p->id, .leader = store_addr(1, 0), .hi = p->hi, .plan_epoch = 1, .keys = 100};
        settle(t, i);
        map_set(&t->map, p->id, &t->reports[i]);
    }
    t->in = (struct plan_input){.catalog = c, .reports = &t->heard, .health = health, .ctx = t};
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

static void test_deleted_bytes_do_not_keep_empty_neighbours_apart(void **state)
{
    struct test *t = *state;
    struct plan_pair pairs[8];
    const struct plan_bounds split = {.keys = 1000, .bytes = 1000};
    for (size_t i = 0; i < PARTITIONS; i++) t->reports[i].bytes = 900;
    assert_int_equal(merges(t, &split, pairs, ARRAY_COUNT(pairs)), 0);
    t->reports[1].keys = t->reports[2].keys = 0;
    assert_int_equal(merges(t, &split, pairs, ARRAY_COUNT(pairs)), 1);
}

/* Partitions 2 to 4 become those of a table that is colocated with a base, whose partition 5 has all their slots. */
static void test_colocated_wait_for_a_slow_node(void **state)
{
    struct test *t = *state;
    struct plan_pair pairs[8];
    struct catalog *c = t->catalog;
    c->tables = mem_realloc(c->tables, ++c->table_count * sizeof *c->tables);
    c->tables[1] = (struct catalog_table){.id = 2, .rows = 2, .is = {.name = "base", .partitions = 3, .replicas = 3}};
    strcpy(c->tables[0].is.colocated, "base");
    for (size_t i = 4; i < PARTITIONS; i++) t->partitions[i].table = 2;
    t->partitions[4].lo = t->partitions[1].lo;
    put_partitions(c, t->partitions, PARTITIONS);
    hear_all(&t->heard, &t->map);
    assert_int_equal(plan_colocated_merges(&t->in, pairs, 8), 1);
    t->slow = 2;
    assert_int_equal(plan_colocated_merges(&t->in, pairs, 8), 0);
}

static void test_who(void **state)
{
    struct test *t = *state;
    struct plan_pair pairs[8];
    struct plan_bounds split = {.keys = 1000, .load = 1000};
    struct catalog_partition *p = t->partitions;
    assert_int_equal(merges(t, &split, pairs, 8), 3); /* three are left then, as the table was made */
    assert_true(pairs[0].left_id == 2 && pairs[0].right_id == 3 && pairs[0].epoch == 3);
    assert_true(pairs[2].left_id == 6 && pairs[2].right_id == 7);
    t->slow = 2;
    assert_int_equal(merges(t, &split, pairs, 8), 0);
    t->slow = 4;
    p[2].replicas[2].store = store_addr(4, 0); /* the right one of the first pair */
    settle(t, 2);
    assert_int_equal(merges(t, &split, pairs, 8), 2);
    assert_int_equal(pairs[0].left_id, 4);
    t->slow = 0;
    t->catalog->tables[0].is.partitions = 5;
    assert_int_equal(merges(t, &split, pairs, 8), 1);
    t->catalog->tables[0].is.partitions = 6;
    assert_int_equal(merges(t, &split, pairs, 8), 0);
    t->catalog->tables[0].is.partitions = 1;
    assert_int_equal(merges(t, &(struct plan_bounds){0}, pairs, 8), 0); /* nothing is split either */
    t->reports[1].keys = 400;                                           /* 2 and 3 together: half of what is split */
    t->reports[3].load = 500;                                           /* 4 is asked for */
    assert_int_equal(merges(t, &split, pairs, 8), 1);
    assert_int_equal(pairs[0].left_id, 5);
    p[5].by_hand = true; /* somebody wanted the border between 5 and 6 */
    assert_int_equal(merges(t, &split, pairs, 8), 1);
    assert_int_equal(pairs[0].left_id, 6);
    t->reports[6].leader = 0;
    assert_int_equal(merges(t, &split, pairs, 8), 0);
}

static void want(struct test *t, uint64_t epoch, uint64_t withdrawn)
{
    t->partitions[1].merge = (struct catalog_merge){3, true, epoch, withdrawn};
    t->partitions[2].merge = (struct catalog_merge){2, false, epoch, withdrawn};
}

/* The copies of the right one go to where the left one's are, one at a time, and each in one change with one that goes. */
static void test_approach(void **state)
{
    struct test *t = *state;
    struct catalog_partition *left = &t->partitions[1], *right = &t->partitions[2];
    struct plan_merge next;
    right->replicas[0].store = store_addr(4, 0);
    right->replicas[1].store = store_addr(2, 1); /* the node is right, the store is not */
    settle(t, 2);
    want(t, 0, 0);
    unsigned changes = 0;
    for (; merge_next(t, left, false, &next) && next.step == 0; changes++) {
        unsigned wanted = 0;
        assert_true(changes < 10);
        for (size_t i = 0; i < next.moving.count; i++) wanted += next.moving.replicas[i].roles != 0;
        assert_int_equal(wanted, 3);
        *right = next.moving;
        right->count = 0; /* plan_next has those forgotten that have gone */
        for (size_t i = 0; i < next.moving.count; i++)
            if (next.moving.replicas[i].roles != 0) right->replicas[right->count++] = next.moving.replicas[i];
        settle(t, 2);
    }
    assert_int_equal(changes, 2);
    assert_int_equal(next.step, MERGE_BEGIN);
    assert_true(catalog_side_by_side(left, right));
    t->reports[2].config.count = 2; /* its members are changing */
    assert_false(merge_next(t, left, false, &next));
    t->dead = 2; /* one of the left one's nodes */
    assert_true(merge_next(t, left, false, &next));
    assert_int_equal(next.step, MERGE_WITHDRAW);
}

static void test_a_small_left_one_moves_to_a_large_right_one(void **state)
{
    struct test *t = *state;
    struct catalog_partition *left = &t->partitions[1], *right = &t->partitions[2];
    struct plan_merge next;
    right->replicas[0].store = store_addr(4, 0);
    settle(t, 2);
    want(t, 0, 0);
    t->reports[1].bytes = t->reports[2].bytes = 1u << 30;
    assert_true(merge_next(t, left, false, &next) && next.step == 0 && next.moving.id == right->id);
    t->reports[1].bytes = 1000;
    assert_true(merge_next(t, left, false, &next) && next.step == 0 && next.moving.id == left->id);
    assert_true(plan_merge_moves(&t->in, left) && !plan_merge_moves(&t->in, right));
    assert_true(next.moving.replicas[0].roles == 0 && next.moving.replicas[3].store == store_addr(4, 0));
    left->replicas[0].store = store_addr(4, 0);
    settle(t, 1);
    assert_true(merge_next(t, left, false, &next) && next.step == MERGE_BEGIN);
    t->dead = 4;
    assert_true(merge_next(t, left, false, &next) && next.step == MERGE_WITHDRAW);
}

static void test_ends(void **state)
{
    struct test *t = *state;
    static const struct {
        uint64_t withdrawn;
        uint32_t slot_hi;
        uint64_t plan_epoch, dead;
        bool late;
        enum catalog_merge_step want;
    } cases[] = {
        {0, 2000, 7, 0, false, 0},
        {0, 3000, 7, 0, false, MERGE_HAPPENED},
        {0, 0, 7, 0, true, 0}, /* not durable yet */
        {0, 2000, 7, 0, true, MERGE_WITHDRAW},
        {0, 2000, 7, 3, false, MERGE_WITHDRAW},
        {0, 3000, 7, 3, true, MERGE_HAPPENED},
        {9, 2000, 8, 0, true, 0}, /* an older plan may still be in the log */
        {9, 2000, 9, 0, false, MERGE_NEVER},
        {9, 3000, 9, 0, false, MERGE_HAPPENED}, /* withdrawn too late */
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct plan_merge next;
        want(t, 7, cases[i].withdrawn);
        t->reports[1].hi = point_of_slot(cases[i].slot_hi);
        t->reports[1].plan_epoch = cases[i].plan_epoch;
        t->dead = cases[i].dead;
        assert_int_equal(merge_next(t, &t->partitions[1], cases[i].late, &next), cases[i].want != 0);
        assert_int_equal(next.step, cases[i].want);
    }
    struct plan_merge next;
    want(t, 7, 0);
    assert_false(merge_next(t, &t->partitions[2], true, &next)); /* the left one's leader decides */
}

/* While a merge is wanted nobody else repairs the right partition. */
static void test_withdrawn_if_the_right_one_cannot_settle(void **state)
{
    struct test *t = *state;
    struct plan_merge next;
    want(t, 0, 0);
    t->partitions[2].replicas[2].store = store_addr(4, 0);
    settle(t, 2);
    t->reports[2].config.members[2].roles = RAFT_LEARNER;
    assert_false(merge_next(t, &t->partitions[1], false, &next));
    t->catalog->nodes[3].state = NODE_REMOVED;
    assert_true(merge_next(t, &t->partitions[1], false, &next));
    assert_int_equal(next.step, MERGE_WITHDRAW);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_deleted_bytes_do_not_keep_empty_neighbours_apart, setup, teardown),
        cmocka_unit_test_setup_teardown(test_who, setup, teardown),
        cmocka_unit_test_setup_teardown(test_colocated_wait_for_a_slow_node, setup, teardown),
        cmocka_unit_test_setup_teardown(test_withdrawn_if_the_right_one_cannot_settle, setup, teardown),
        cmocka_unit_test_setup_teardown(test_approach, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_small_left_one_moves_to_a_large_right_one, setup, teardown),
        cmocka_unit_test_setup_teardown(test_ends, setup, teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
