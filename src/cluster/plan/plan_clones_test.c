/* plan_clones_test.c - a parent and its clones are placed as one unit, and the parent comes first.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/tier_test_util.h"
#include "cluster/plan/plan_test_util.h"
#include "cluster/plan/use.h"
#include "model/catalog/catalog_family.h"

enum { STORES = 4, NODES_MAX = 8, FIRST_ID = 10, TABLES_MAX = 800, CHANGES_MAX = 64, CLONES = 10, BUSY_US = 300000 };
#define GIB (UINT64_C(1) << 30)

/* Each table has one partition, with the same id. */
static struct {
    struct catalog *catalog;
    struct leads reports;
    struct plan_input in;
    struct rng rng;
    struct {
        uint64_t bytes, busy_us;
        uint32_t parent; /* 0: none */
        bool is_stuck;   /* its members do not change */
    } of[FIRST_ID + TABLES_MAX];
    uint64_t room_bytes, lost_node;
    unsigned copies, unshared_copies; /* the latter: of clones, to a store that lacked the parent */
} bed;

static enum plan_health health(void *ctx, uint64_t node_id)
{
    return node_id == bed.lost_node ? PLAN_LOST : PLAN_ALIVE;
}
static uint64_t room_bytes(void *ctx, uint64_t node_id) { return bed.room_bytes; }

static void add_node(void)
{
    struct catalog *c = bed.catalog;
    c->nodes[c->node_count] = (struct catalog_node){
        .id = c->node_count + 1, .state = NODE_UP, .stores = STORES, .site.capacity = 100};
    c->node_count++;
}

static void begin(unsigned nodes, uint64_t seed)
{
    memset(&bed, 0, sizeof bed);
    struct catalog *c = bed.catalog = catalog_new();
    bed.in = (struct plan_input){c, &bed.reports, health, .room_bytes = room_bytes};
    bed.room_bytes = 100 * GIB;
    rng_init(&bed.rng, seed);
    c->cluster_version = CLUSTER_VERSION_NEWEST;
    c->nodes = mem_zalloc(NODES_MAX * sizeof *c->nodes);
    c->tables = mem_zalloc(TABLES_MAX * sizeof *c->tables);
    while (c->node_count < nodes) add_node();
}

static void end(void)
{
    leads_deinit(&bed.reports);
    catalog_unref(bed.catalog);
}

static uint32_t next_id(void) { return FIRST_ID + (uint32_t)bed.catalog->table_count; }

static void report(uint64_t id)
{
    struct catalog_partition p = partition_of(bed.catalog, id);
    struct plan_report r = {id, .hi = p.hi, .keys = bed.of[id].bytes / 100, .bytes = bed.of[id].bytes,
                            .busy = bed.of[id].busy_us};
    for (const struct catalog_replica *m = p.replicas; m < p.replicas + p.count; m++) {
        if (m->roles == 0) continue;
        if (store_addr_node(m->store) != bed.lost_node && (r.leader == 0 || plan_leads(&p, m))) r.leader = m->store;
        r.config.members[r.config.count++] = (struct raft_member){m->replica_id, m->store, m->roles};
    }
    leads_put(&bed.reports, &r);
}

static struct catalog_table *add_table(uint64_t bytes)
{
    struct catalog *c = bed.catalog;
    uint32_t id = next_id();
    struct catalog_table *t = &c->tables[c->table_count++];
    struct catalog_partition p = {.id = id, .table = id, .lo = point_of_slot(0), .hi = point_of_slot(SLOTS)};
    *t = (struct catalog_table){.id = id, .rows = id, .is = {.replicas = 3, .partitions = 1}};
    t->is.extra[TABLE_EXTRA_INTERNAL] = 1;
    snprintf(t->is.name, sizeof t->is.name, "_any.%u", id);
    for (; p.count < 3; p.count++)
        p.replicas[p.count] = (struct catalog_replica){++c->next_replica, store_addr(p.count + 1u, 0), RAFT_VOTER};
    bed.of[id].bytes = bytes;
    put_partitions(c, &p, 1);
    report(id);
    return t;
}

enum family_kind { RECORDED, PARENT_DROPPED, NOT_RECORDED, KINDS };

static uint32_t add_family(enum family_kind kind, uint64_t bytes)
{
    uint32_t first = next_id(), dropped = 2 + first / (CLONES + 1);
    for (unsigned i = 0; i <= CLONES; i++) {
        struct catalog_table *t = add_table(bytes);
        if (kind == NOT_RECORDED) snprintf(t->is.name, sizeof t->is.name, "_sql.%u", t->id);
        if (i != 0) bed.of[t->id].parent = first;
        if (i == 0 && kind != PARENT_DROPPED) continue;
        t->is.extra[TABLE_EXTRA_COPIED_AT] = 1;
        t->is.extra[TABLE_EXTRA_FAMILY] = kind == RECORDED ? first : kind == PARENT_DROPPED ? dropped : 0;
    }
    return first;
}

static bool is_on_store(uint64_t id, store_addr_t store)
{
    struct plan_report r;
    assert_non_null(leads_get(&bed.reports, id, &r));
    for (size_t i = 0; i < r.config.count; i++)
        if (r.config.members[i].store == store) return true;
    return false;
}

static void want(struct catalog_partition *p)
{
    for (struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        if (m->replica_id != 0) continue;
        m->replica_id = ++bed.catalog->next_replica;
        bed.copies++;
        bed.unshared_copies += bed.of[p->id].parent != 0 && !is_on_store(bed.of[p->id].parent, m->store);
    }
    put_partitions(bed.catalog, p, 1);
}

/* Changes take effect after a random number of plans. Returns how many replicas were copied. */
static unsigned come_to_rest(void)
{
    struct plan_change changes[CHANGES_MAX];
    bed.copies = 0;
    for (size_t rounds = 0, quiet = 0; quiet < 2; rounds++) {
        for (uint32_t id = FIRST_ID; id < next_id(); id++)
            if (!bed.of[id].is_stuck && (rounds == 0 || quiet != 0 || rng_below(&bed.rng, 2) == 0)) report(id);
        size_t n = plan_next(&bed.in, changes, CHANGES_MAX);
        for (size_t i = 0; i < n; i++) want(changes[i].to);
        plan_changes_deinit(changes, n);
        quiet = n == 0 ? quiet + 1 : 0;
        assert_true(rounds < 3000);
    }
    return bed.copies;
}

static unsigned count_strays(void)
{
    unsigned strays = 0;
    for (uint32_t id = FIRST_ID; id < next_id(); id++) {
        if (bed.of[id].parent == 0) continue;
        struct catalog_partition clone = partition_of(bed.catalog, id),
                                 parent = partition_of(bed.catalog, bed.of[id].parent);
        strays += !catalog_side_by_side(&parent, &clone);
    }
    return strays;
}

static struct use_node use_of_node(uint64_t node_id)
{
    struct use use;
    use_count(&use, &bed.in);
    struct use_node node = *use_node(&use, node_id);
    use_deinit(&use);
    return node;
}

static uint64_t a_node_of(uint32_t id) { return store_addr_node(partition_of(bed.catalog, id).replicas[0].store); }

static void test_idle_clones_stay_and_count_once(void **state)
{
    for (enum family_kind kind = 0; kind < KINDS; kind++) {
        begin(5, 1);
        add_family(kind, GIB);
        assert_int_equal(come_to_rest(), 0);
        assert_in_range((uint64_t)use_of_node(1).size, GIB, GIB * 3 / 2);
        end();
    }
}

static void test_units_move_when_nodes_come_and_go(void **state)
{
    for (uint64_t seed = 0; seed < 60; seed++) {
        begin(3, seed);
        for (unsigned i = 0; i < 4; i++) add_family(seed % KINDS, GIB + i * GIB / 3);
        come_to_rest();
        for (unsigned i = 0; i < 3; i++) add_node();
        come_to_rest();
        for (uint64_t node = 1; node <= 6; node++) assert_true(use_of_node(node).copies != 0);
        uint64_t drained = a_node_of(FIRST_ID);
        bed.catalog->nodes[drained - 1].state = NODE_DRAINING;
        come_to_rest();
        bed.lost_node = a_node_of(FIRST_ID);
        come_to_rest();
        assert_int_equal(use_of_node(drained).copies + use_of_node(bed.lost_node).copies, 0);
        assert_int_equal(bed.unshared_copies, 0);
        assert_int_equal(count_strays(), 0);
        end();
    }
}

static void test_a_busy_clone_leaves_if_there_is_room(void **state)
{
    begin(5, 1);
    uint32_t parent = add_family(RECORDED, GIB);
    for (uint32_t i = 1; i <= 3; i++) bed.of[parent + i].busy_us = BUSY_US;
    bed.room_bytes = 2 * GIB;
    assert_int_equal(come_to_rest(), 0);
    bed.room_bytes = 100 * GIB;
    come_to_rest();
    assert_in_range(count_strays(), 1, 3);
    for (uint32_t i = 1; i <= 3; i++) bed.of[parent + i].busy_us = BUSY_US / 20;
    assert_int_equal(come_to_rest(), 0);
    for (uint32_t i = 1; i <= 3; i++) bed.of[parent + i].busy_us = 0;
    come_to_rest();
    assert_int_equal(count_strays(), 0);
    end();
}

static void test_branches_wait_for_all_other_tables(void **state)
{
    begin(3, 1);
    add_family(RECORDED, GIB);
    uint32_t slow = add_table(GIB)->id;
    come_to_rest();
    add_node();
    bed.lost_node = 3;
    report(slow);
    bed.of[slow].is_stuck = true;
    assert_int_equal(come_to_rest(), 2);
    bed.of[slow].is_stuck = false;
    come_to_rest();
    assert_int_equal(use_of_node(4).copies, CLONES + 2);
    end();
}

static void test_stuck_branches_hold_back_no_other_table(void **state)
{
    begin(4, 1);
    uint32_t parent = add_family(RECORDED, GIB);
    bed.lost_node = 3;
    for (uint32_t i = 1; i <= CLONES; i++) bed.of[parent + i].is_stuck = true;
    assert_true(come_to_rest() > PLAN_LARGE_ARRIVALS);
    add_table(GIB);
    assert_true(come_to_rest() != 0);
    end();
}

static void test_a_small_base_keeps_its_colocated_clone_in_place(void **state)
{
    begin(5, 1);
    for (unsigned i = 0; i <= CLONES; i++) {
        struct catalog_table *base = add_table(1000), *large = add_table(GIB);
        memcpy(large->is.colocated, base->is.name, sizeof large->is.colocated);
        if (i == 0) continue;
        base->is.extra[TABLE_EXTRA_FAMILY] = CLONE_FAMILY_OWN;
        large->is.extra[TABLE_EXTRA_FAMILY] = bed.of[large->id].parent = FIRST_ID + 1;
    }
    assert_int_equal(come_to_rest(), 0);
    bed.lost_node = 1;
    come_to_rest();
    assert_int_equal(use_of_node(1).copies, 0);
    assert_int_equal(bed.unshared_copies + count_strays(), 0);
    end();
}

static void test_any_families_come_to_rest(void **state)
{
    for (uint64_t seed = 0; seed < by_tier(40, 400); seed++) {
        begin(4 + seed % 5, seed);
        for (size_t i = 0; seed % 2 == 0 && i < bed.catalog->node_count; i++)
            bed.catalog->nodes[i].site.zone[0] = (char)('a' + rng_below(&bed.rng, 3));
        for (unsigned i = 0; i < 3; i++) add_family(rng_below(&bed.rng, KINDS), rng_below(&bed.rng, 4 * GIB));
        for (uint32_t id = FIRST_ID; id < next_id(); id++) {
            bed.of[id].busy_us = rng_below(&bed.rng, BUSY_US) >> rng_below(&bed.rng, 12);
            if (rng_below(&bed.rng, 8) == 0) bed.of[id].bytes = rng_below(&bed.rng, 4 * GIB);
            if (rng_below(&bed.rng, 8) == 0) bed.catalog->tables[id - FIRST_ID].is.replicas = seed % 3 == 0 ? 1 : 4;
        }
        come_to_rest();
        bed.catalog->nodes[0].state = NODE_DRAINING;
        come_to_rest();
        assert_int_equal(use_of_node(1).copies, 0);
        end();
    }
}

static void test_many_small_tables_spread(void **state)
{
    begin(5, 1);
    for (unsigned i = 0; i < TABLES_MAX; i++) add_table(1000)->is.extra[TABLE_EXTRA_PROJECT] = 1 + i / 4;
    come_to_rest();
    for (uint64_t node = 1; node <= 5; node++)
        assert_in_range(use_of_node(node).copies, TABLES_MAX / 2, TABLES_MAX * 7 / 10);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_idle_clones_stay_and_count_once),
        cmocka_unit_test(test_units_move_when_nodes_come_and_go),
        cmocka_unit_test(test_a_busy_clone_leaves_if_there_is_room),
        cmocka_unit_test(test_branches_wait_for_all_other_tables),
        cmocka_unit_test(test_stuck_branches_hold_back_no_other_table),
        cmocka_unit_test(test_a_small_base_keeps_its_colocated_clone_in_place),
        cmocka_unit_test(test_any_families_come_to_rest),
        cmocka_unit_test(test_many_small_tables_spread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
