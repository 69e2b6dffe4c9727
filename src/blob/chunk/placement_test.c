/* placement_test.c - fragments spread by zone and capacity, and the steps lead there and then end.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "blob/chunk/placement.h"

enum { CHUNKS = 4000 };

struct cluster {
    struct member nodes[8];
    struct members members;
};

static void cluster_init(struct cluster *c, size_t count)
{
    for (size_t i = 0; i < ARRAY_COUNT(c->nodes); i++)
        c->nodes[i] = (struct member){.id = i + 1, .capacity = 100, .reachable = true};
    c->members = (struct members){c->nodes, count};
}

/* Takes steps until there is none, and returns how many. Fragments are good wherever their node can be reached. */
static size_t settle(const struct cluster *c, uint32_t chunk, struct chunk_row *row, bool *out_degraded)
{
    for (size_t steps = 0;; steps++) {
        enum fragment_health health[LAYOUT_SLOTS_MAX] = {0};
        for (size_t slot = 0; slot < layout_slots(row->layout); slot++)
            if (row->holders[slot].node != 0 && c->nodes[row->holders[slot].node - 1].reachable)
                health[slot] = FRAGMENT_GOOD;
        struct placement_step step = placement_next(
            &c->members, (struct chunk_id){.index = chunk * PLACEMENT_BLOCK_CHUNKS}, row, health);
        *out_degraded = step.degraded;
        if (step.kind == STEP_NONE) return steps;
        assert_true(steps < layout_slots(row->layout));
        row->holders[step.slot].node = step.node;
    }
}

static size_t count_on(const struct chunk_row *row, uint64_t node)
{
    size_t count = 0;
    for (size_t slot = 0; slot < layout_slots(row->layout); slot++) count += row->holders[slot].node == node;
    return count;
}

static void test_zones_and_capacities(void **state)
{
    struct cluster c;
    size_t held[7] = {0};
    bool degraded;
    cluster_init(&c, 6);
    for (size_t i = 0; i < 6; i++) c.nodes[i].zone = i / 2;
    c.nodes[0].capacity = 300;
    for (uint32_t chunk = 0; chunk < CHUNKS; chunk++) {
        struct chunk_row row = {.layout = LAYOUT_DEFAULT};
        settle(&c, chunk, &row, &degraded);
        for (uint64_t node = 1; node <= 6; node += 2)
            assert_int_equal(count_on(&row, node) + count_on(&row, node + 1), 1);
        for (uint64_t node = 1; node <= 6; node++) held[node] += count_on(&row, node);
    }
    assert_in_range(held[1], CHUNKS * 72 / 100, CHUNKS * 78 / 100);
    assert_in_range(held[3], CHUNKS * 47 / 100, CHUNKS * 53 / 100);
}

static void test_a_new_node_takes_its_share_and_nothing_else_moves(void **state)
{
    struct cluster c;
    size_t moved = 0;
    bool degraded;
    for (uint32_t chunk = 0; chunk < CHUNKS; chunk++) {
        struct chunk_row row = {.layout = {4, 2}};
        cluster_init(&c, 7);
        settle(&c, chunk, &row, &degraded);
        c.members.count = 8;
        size_t steps = settle(&c, chunk, &row, &degraded);
        assert_int_equal(steps, count_on(&row, 8));
        moved += steps;
    }
    assert_in_range(moved, CHUNKS * 72 / 100, CHUNKS * 78 / 100);
}

static void test_a_node_that_is_down_is_waited_for_until_it_is_lost(void **state)
{
    struct cluster c;
    struct chunk_row row = {.layout = LAYOUT_DEFAULT};
    bool degraded;
    cluster_init(&c, 4);
    settle(&c, 0, &row, &degraded);
    struct member *down = &c.nodes[row.holders[0].node - 1];
    down->reachable = false;
    assert_int_equal(settle(&c, 0, &row, &degraded), 0);
    assert_true(degraded);
    down->lost = true;
    assert_int_equal(settle(&c, 0, &row, &degraded), 1);
    assert_false(degraded);
}

static void test_leaving_without_a_spare_node(void **state)
{
    struct cluster c;
    struct chunk_row replicated = {.layout = LAYOUT_DEFAULT}, coded = {.layout = {2, 1}};
    bool degraded;
    cluster_init(&c, 3);
    settle(&c, 0, &replicated, &degraded);
    settle(&c, 0, &coded, &degraded);
    c.nodes[0].state = MEMBER_DRAINING;
    assert_int_equal(settle(&c, 0, &replicated, &degraded) + settle(&c, 0, &coded, &degraded), 0);
    c.nodes[0].state = MEMBER_REMOVED;
    assert_int_equal(settle(&c, 0, &replicated, &degraded) + settle(&c, 0, &coded, &degraded), 2);
    assert_int_equal(count_on(&replicated, 0), 1);
    assert_int_equal(count_on(&coded, 2) + count_on(&coded, 3), 3);
    assert_true(degraded);
    c.members.count = 4;
    assert_int_equal(settle(&c, 0, &replicated, &degraded) + settle(&c, 0, &coded, &degraded), 2);
    assert_int_equal(count_on(&replicated, 4) + count_on(&coded, 4), 2);
    assert_false(degraded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_zones_and_capacities),
                                       cmocka_unit_test(test_a_new_node_takes_its_share_and_nothing_else_moves),
                                       cmocka_unit_test(test_a_node_that_is_down_is_waited_for_until_it_is_lost),
                                       cmocka_unit_test(test_leaving_without_a_spare_node)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
