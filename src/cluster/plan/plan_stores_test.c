/* plan_stores_test.c - replicas spread over the stores of their nodes by load and by size, come to rest, and stay where they must.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/plan/plan_test_util.h"
#include "model/catalog/catalog_stores.h"
#include "table/clone_family.h"

enum { STORES = 4, FIRST_ID = 10, PARTITIONS_MAX = 64, BUSY_US = 100000 };
#define GIB (UINT64_C(1) << 30)

struct bed {
    struct catalog *catalog;
    struct leads reports;
    struct plan_input in;
    struct rng rng;
    uint64_t bytes[PARTITIONS_MAX], busy_us[PARTITIONS_MAX];
    uint32_t thread_permille;
    size_t count;
    uint64_t room_bytes, silent_node;
    unsigned store_moves;
};

static enum plan_health health(void *bed, uint64_t node_id)
{
    return node_id == ((struct bed *)bed)->silent_node ? PLAN_SILENT : PLAN_ALIVE;
}

static uint64_t room_bytes(void *bed, uint64_t node_id) { return ((struct bed *)bed)->room_bytes; }

/* The partition has what the catalog wants at once. */
static void settle(struct bed *b, struct catalog_partition *p)
{
    size_t i = p->id - FIRST_ID;
    struct plan_report r = {p->id, .hi = p->hi, .keys = 1, .bytes = b->bytes[i], .busy = b->busy_us[i]};
    r.load = r.busy / 100;
    r.thread_permille = b->thread_permille;
    for (struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++)
        if (m->replica_id == 0) m->replica_id = ++b->catalog->next_replica;
    for (struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        if (m->roles == 0) continue;
        assert_true(catalog_sibling(p, m) == NULL || catalog_sibling(p, m)->roles == 0);
        if (r.leader == 0 || plan_leads(p, m)) r.leader = m->store;
        r.config.members[r.config.count++] = (struct raft_member){m->replica_id, m->store, m->roles};
    }
    put_partitions(b->catalog, p, 1);
    leads_put(&b->reports, &r);
}

static void bed_init(struct bed *b, unsigned nodes)
{
    struct catalog *c = catalog_new();
    *b = (struct bed){c, .in = {c, &b->reports, health, b, .room_bytes = room_bytes}, .room_bytes = 100 * GIB};
    rng_init(&b->rng, nodes);
    c->cluster_version = CLUSTER_VERSION_NEWEST;
    c->nodes = mem_zalloc(nodes * sizeof *c->nodes);
    c->tables = mem_zalloc(PARTITIONS_MAX * sizeof *c->tables);
    for (; c->node_count < nodes; c->node_count++)
        c->nodes[c->node_count] = (struct catalog_node){
            .id = c->node_count + 1, .state = NODE_UP, .stores = STORES, .site.capacity = 100};
}

static void bed_deinit(struct bed *b)
{
    leads_deinit(&b->reports);
    catalog_unref(b->catalog);
}

/* Its partitions are all on the first store of the first nodes, as splits leave them. */
static struct catalog_table *add_table(struct bed *b, const char *name, unsigned partitions, uint64_t bytes,
                                       uint64_t busy_us)
{
    struct catalog *c = b->catalog;
    uint32_t id = FIRST_ID + (uint32_t)c->table_count;
    struct catalog_table *t = &c->tables[c->table_count++];
    *t = (struct catalog_table){.id = id, .rows = id, .is = {.replicas = 3, .partitions = 1}};
    t->is.extra[TABLE_EXTRA_INTERNAL] = name[0] == TABLE_INTERNAL_MARK;
    snprintf(t->is.name, sizeof t->is.name, "%s", name);
    for (unsigned i = 0; i < partitions; i++, b->count++) {
        struct catalog_partition p = {.id = FIRST_ID + b->count, .table = id};
        p.lo = point_of_slot(SLOTS * i / partitions);
        p.hi = point_of_slot(SLOTS * (i + 1) / partitions);
        for (; p.count < MIN(c->node_count, 3); p.count++)
            p.replicas[p.count] = (struct catalog_replica){0, store_addr(p.count + 1u, 0), RAFT_VOTER};
        b->bytes[b->count] = bytes;
        b->busy_us[b->count] = busy_us;
        settle(b, &p);
    }
    return t;
}

/* Returns how many replicas have moved between stores. */
static unsigned come_to_rest(struct bed *b)
{
    struct plan_change changes[PARTITIONS_MAX];
    unsigned before = b->store_moves;
    for (size_t i = 0; i < b->count; i++) {
        struct catalog_partition p = partition_of(b->catalog, FIRST_ID + i);
        settle(b, &p);
    }
    for (size_t rounds = 0, n; (n = plan_next(&b->in, changes, PARTITIONS_MAX)) != 0; rounds++) {
        for (size_t i = 0; i < n; i++) {
            b->store_moves += plan_is_between_stores(&changes[i]);
            settle(b, changes[i].to);
        }
        plan_changes_deinit(changes, n);
        assert_true(rounds < 1000);
    }
    return b->store_moves - before;
}

static unsigned most_on_a_store(const struct bed *b, bool only_leaders)
{
    unsigned on[8][STORES] = {{0}}, most = 0;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(b->catalog, &at, &p);)
        for (const struct catalog_replica *m = p.replicas; m < p.replicas + p.count; m++) {
            unsigned *count = &on[store_addr_node(m->store)][store_addr_store(m->store)];
            *count += !only_leaders || plan_leads(&p, m);
            most = MAX(most, *count);
        }
    return most;
}

static bool are_together(const struct bed *b, size_t one, size_t other)
{
    struct catalog_partition p = partition_of(b->catalog, FIRST_ID + one),
                             q = partition_of(b->catalog, FIRST_ID + other);
    return catalog_side_by_side(&p, &q);
}

static void assert_caught(const char *bug, bool (*good)(void))
{
    assert_true(good());
#ifdef CAIRN_MUTATIONS
    mutation_set(bug);
    assert_false(good());
    mutation_set(NULL);
#endif
}

static void test_busy_partitions_spread(void **state)
{
    const char *names[] = {"keys", "_sql.7", "_sql.7.20", "_documents"};
    for (unsigned nodes = 1; nodes <= 5; nodes += 2)
        for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
            struct bed b;
            bed_init(&b, nodes);
            add_table(&b, names[i], 8, 1 << 20, BUSY_US);
            assert_in_range(come_to_rest(&b), 1, 8 * MIN(nodes, 3));
            assert_in_range(most_on_a_store(&b, false), 1, 3);
            assert_int_equal(most_on_a_store(&b, true), nodes == 1 ? 2 : 1);
            bed_deinit(&b);
        }
}

/* Five on four stores can't be even, so the smallest difference would be a reason to move. */
static bool noise_moves_nothing(void)
{
    struct bed b;
    unsigned moves = 0;
    bed_init(&b, 1);
    add_table(&b, "keys", 5, 1 << 20, BUSY_US);
    come_to_rest(&b);
    for (unsigned round = 0; round < 200; round++) {
        for (size_t i = 0; i < b.count; i++) b.busy_us[i] = rng_between(&b.rng, BUSY_US * 9 / 10, BUSY_US * 11 / 10);
        moves += come_to_rest(&b);
    }
    bed_deinit(&b);
    return moves == 0;
}

static void test_noise(void **state) { assert_caught("stores_without_slack", noise_moves_nothing); }

static void test_data_spreads(void **state)
{
    struct bed b;
    bed_init(&b, 3);
    add_table(&b, "_sql.7", 16, 3 * GIB, 0);
    b.in.store_sizes_wait = true;
    assert_int_equal(come_to_rest(&b), 0);
    b.in.store_sizes_wait = false;
    assert_in_range(come_to_rest(&b), 3 * 11, 3 * 12); /* no replica moves twice */
    assert_in_range(most_on_a_store(&b, false), 4, 5);
    bed_deinit(&b);
}

/* A node leaves, and its replicas come to a new one in the order of their keys, whatever their sizes. */
static unsigned moves_after_a_replacement(uint64_t seed, unsigned partitions)
{
    struct bed b;
    bed_init(&b, 4);
    rng_init(&b.rng, seed);
    b.catalog->node_count = 3;
    add_table(&b, seed % 2 == 0 ? "_sql.7" : "keys", partitions, 0, 0);
    for (size_t i = 0; i < b.count; i++) b.bytes[i] = rng_between(&b.rng, GIB, 4 * GIB) >> rng_below(&b.rng, 5);
    come_to_rest(&b);
    b.catalog->node_count = 4;
    b.catalog->nodes[2].state = NODE_DRAINING;
    unsigned moves = come_to_rest(&b);
    for (size_t i = 0; i < b.count; i++) {
        struct catalog_partition p = partition_of(b.catalog, FIRST_ID + i);
        assert_non_null(catalog_replica_on_node(&p, 4));
    }
    bed_deinit(&b);
    return moves;
}

static bool placed_replicas_stay(void)
{
    unsigned moves = 0;
    for (uint64_t seed = 0; seed < 20; seed++)
        moves += moves_after_a_replacement(seed, 6) + moves_after_a_replacement(seed, 60);
    printf("%u moves between stores after 40 replacements\n", moves);
    return moves == 0;
}

static void test_a_new_node_needs_no_moves(void **state)
{
    assert_caught("placed_replicas_move_on", placed_replicas_stay);
}

static void test_what_prevents_moves(void **state)
{
    struct bed b;
    bed_init(&b, 3);
    add_table(&b, "small", 4, 40 << 20, 3000);
    assert_int_equal(come_to_rest(&b), 0);
    add_table(&b, "keys", 8, GIB, BUSY_US);
    b.silent_node = 3;
    assert_int_equal(come_to_rest(&b), 0);
    b.silent_node = 0;
    b.room_bytes = 50 << 20;
    assert_int_equal(come_to_rest(&b), 0);
    b.room_bytes = 2 * GIB;
    assert_true(come_to_rest(&b) > 0);
    bed_deinit(&b);
}

static bool neighbours_wait_for_their_merge(void)
{
    struct bed b;
    struct plan_bounds split = {.keys = 1000, .load = 60000};
    bed_init(&b, 3);
    b.in.merge_below = &split;
    add_table(&b, "keys", 2, 1 << 20, BUSY_US);
    snprintf(add_table(&b, "colocated", 2, 1 << 20, BUSY_US)->is.colocated, TABLE_NAME_MAX, "keys");
    bool good = come_to_rest(&b) == 0;
    split.load = 1500; /* their load needs the boundary */
    good = good && come_to_rest(&b) != 0 && most_on_a_store(&b, false) == 1;
    bed_deinit(&b);
    return good;
}

static void test_merges(void **state) { assert_caught("stores_part_neighbours", neighbours_wait_for_their_merge); }

static void add_copy(struct bed *b, const char *name, uint32_t family)
{
    struct catalog_table *t = add_table(b, name, 1, 3 * GIB, 0);
    t->is.extra[TABLE_EXTRA_COPIED_AT] = 1;
    t->is.extra[TABLE_EXTRA_FAMILY] = family;
}

static bool clones_stay_together(void)
{
    struct bed b;
    bed_init(&b, 3);
    uint32_t parent = add_table(&b, "_sql.1", 1, 3 * GIB, 0)->id;
    add_copy(&b, "_sql.2", parent);
    add_copy(&b, "_sql.3", parent);
    add_copy(&b, "_sql.4", CLONE_FAMILY_OWN);
    come_to_rest(&b);
    bool good = are_together(&b, 0, 1) && are_together(&b, 0, 2) && !are_together(&b, 0, 3);
    b.busy_us[0] = b.busy_us[1] = 3 * BUSY_US;
    good = good && come_to_rest(&b) == 0;
    b.thread_permille = PLAN_SATURATED_PERMILLE;
    good = good && come_to_rest(&b) != 0 && !are_together(&b, 0, 1);
    bed_deinit(&b);
    return good;
}

static void test_clones(void **state) { assert_caught("clones_parted", clones_stay_together); }

static void test_copies_of_earlier_releases(void **state)
{
    struct bed b;
    bed_init(&b, 3);
    add_table(&b, "_sql.1", 1, 3 * GIB, 0);
    add_copy(&b, "_sql.2", CLONE_FAMILY_UNKNOWN);
    add_table(&b, "_sql.3", 1, 3 * GIB, 0);
    assert_int_equal(come_to_rest(&b), 3);
    assert_true(are_together(&b, 0, 1) && !are_together(&b, 0, 2));
    bed_deinit(&b);
}

static void test_any_weights_come_to_rest(void **state)
{
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct bed b;
        bed_init(&b, 1 + 2 * (seed % 3));
        rng_init(&b.rng, seed);
        add_table(&b, "keys", 24, 0, 0);
        for (size_t i = 0; i < b.count; i++) {
            b.bytes[i] = rng_below(&b.rng, 4 * GIB) >> rng_below(&b.rng, 8);
            b.busy_us[i] = rng_below(&b.rng, 4 * BUSY_US) >> rng_below(&b.rng, 8);
        }
        assert_in_range(come_to_rest(&b), 1, 24 * MIN(b.catalog->node_count, 3));
        bed_deinit(&b);
    }
}

/* Four, two and two leaders are just short of being worth a move. */
static void test_noise_moves_no_settled_leader(void **state)
{
    struct bed b;
    struct plan_change changes[PARTITIONS_MAX];
    bed_init(&b, 3);
    add_table(&b, "t", 8, 0, BUSY_US);
    for (size_t i = 0; i < b.count; i++) {
        struct catalog_partition p = partition_of(b.catalog, FIRST_ID + i);
        p.preferred = p.replicas[MIN(i / 2, 2)].replica_id;
        settle(&b, &p);
    }
    b.in.is_settling = true;
    come_to_rest(&b);
    b.in.is_settling = false;
    for (size_t i = 0; i < 1000; i++) {
        struct catalog_partition p = partition_of(b.catalog, FIRST_ID + i % b.count);
        b.busy_us[i % b.count] = rng_between(&b.rng, BUSY_US * 9 / 10, BUSY_US * 11 / 10);
        settle(&b, &p);
        assert_int_equal(plan_next(&b.in, changes, PARTITIONS_MAX), 0);
    }
    bed_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_busy_partitions_spread),
                                       cmocka_unit_test(test_noise),
                                       cmocka_unit_test(test_data_spreads),
                                       cmocka_unit_test(test_a_new_node_needs_no_moves),
                                       cmocka_unit_test(test_what_prevents_moves),
                                       cmocka_unit_test(test_merges),
                                       cmocka_unit_test(test_clones),
                                       cmocka_unit_test(test_copies_of_earlier_releases),
                                       cmocka_unit_test(test_noise_moves_no_settled_leader),
                                       cmocka_unit_test(test_any_weights_come_to_rest)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
