/* plan_place_test.c - where the copies of new tables go, and how many there are.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/plan/plan_test_util.h"
#include "table/replica_sets.h"
#include "table/tenant.h"

enum { TABLE = 2, PARTITIONS = 6 };

struct bed {
    struct catalog *catalog;
    struct catalog_partition partitions[PARTITIONS]; /* the catalog gets them with the next plan */
    struct map reports;
    struct leads heard;
    uint64_t dead, slow;                    /* nodes */
    uint64_t replica;                       /* the last one made */
    struct plan_change planned[PARTITIONS]; /* owns the last plan */
    size_t planned_count;
};

static enum plan_health health(void *ctx, uint64_t node_id)
{
    const struct bed *b = ctx;
    return node_id == b->dead ? PLAN_SILENT : node_id == b->slow ? PLAN_SLOW : PLAN_ALIVE;
}

static void bed_init(struct bed *b, unsigned nodes, uint8_t replicas)
{
    struct catalog *c = catalog_new();
    *b = (struct bed){.catalog = c};
    c->nodes = mem_zalloc(nodes * sizeof *c->nodes);
    c->tables = mem_zalloc(sizeof *c->tables);
    for (; c->node_count < nodes; c->node_count++)
        c->nodes[c->node_count] = (struct catalog_node){
            .id = c->node_count + 1, .state = NODE_UP, .stores = 2, .site.capacity = 100};
    c->tables[c->table_count++] = (struct catalog_table){
        .id = TABLE, .rows = TABLE, .is = {.name = "t", .replicas = replicas}};
    for (uint32_t i = 0; i < PARTITIONS; i++)
        b->partitions[i] = (struct catalog_partition){
            .id = 10 + i, .table = TABLE, .lo = point_of_slot(i), .hi = point_of_slot(i + 1)};
}

static void bed_deinit(struct bed *b)
{
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&b->reports, &i, &id, &value);) mem_free(value);
    map_deinit(&b->reports);
    plan_changes_deinit(b->planned, b->planned_count);
    leads_deinit(&b->heard);
    catalog_unref(b->catalog);
}

static size_t plan(struct bed *b, struct plan_change *out)
{
    struct plan_input in = {b->catalog, &b->heard, health, b};
    hear_all(&b->heard, &b->reports);
    put_partitions(b->catalog, b->partitions, PARTITIONS);
    plan_changes_deinit(b->planned, b->planned_count);
    b->planned_count = plan_next(&in, b->planned, PARTITIONS);
    memcpy(out, b->planned, sizeof b->planned);
    return b->planned_count;
}

/* Does what is planned, as if each partition had it at once, until nothing is left. */
static void settle(struct bed *b)
{
    struct plan_change next[PARTITIONS];
    for (unsigned rounds = 0;; rounds++) {
        size_t n = plan(b, next);
        if (n == 0) return;
        assert_true(rounds < 100);
        for (size_t i = 0; i < n; i++) {
            struct catalog_partition *p = &b->partitions[next[i].to->id - 10];
            struct plan_report *r = map_get(&b->reports, p->id);
            if (r == NULL) map_set(&b->reports, p->id, r = mem_zalloc(sizeof *r));
            catalog_partition_copy(p, next[i].to);
            for (size_t k = 0; k < p->count; k++)
                if (p->replicas[k].replica_id == 0) p->replicas[k].replica_id = ++b->replica;
            r->partition_id = p->id;
            r->leader = p->replicas[0].store;
            r->config.count = 0;
            for (size_t k = 0; k < p->count; k++)
                if (p->replicas[k].roles != 0)
                    r->config.members[r->config.count++] = (struct raft_member){
                        p->replicas[k].replica_id, p->replicas[k].store, p->replicas[k].roles};
        }
    }
}

static void test_new_partitions_get_all_copies_at_once(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    unsigned on_node[6] = {0};
    bed_init(&b, 5, 3);
    b.dead = 2;
    assert_int_equal(plan(&b, next), PARTITIONS);
    for (size_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(next[i].to->count, 3);
        for (size_t k = 0; k < 3; k++) {
            on_node[store_addr_node(next[i].to->replicas[k].store)]++;
            assert_int_equal(next[i].to->replicas[k].roles, RAFT_VOTER);
            assert_int_equal(next[i].to->replicas[k].initial, 3);
        }
    }
    assert_int_equal(on_node[2], 0);
    for (unsigned n = 1; n <= 5; n++)
        if (n != 2) assert_in_range(on_node[n], 4, 5); /* 18 copies on four nodes */
    bed_deinit(&b);
}

static bool reaches(void *ctx, uint64_t node_id) { return health(ctx, node_id) == PLAN_ALIVE; }

/* How many replicas one plan moves off a removed node that leads nothing, at that time and with that load on each partition. */
static size_t throttled_moves(struct bed *b, struct throttle *t, uint64_t now_s, uint64_t load)
{
    struct plan_change next[PARTITIONS];
    struct plan_input in = {b->catalog, &b->heard, health, b, .throttle = t, .reaches = reaches};
    size_t moves = 0;
    for (size_t i = 0; i < PARTITIONS; i++)
        ((struct plan_report *)map_get(&b->reports, b->partitions[i].id))->load = load;
    hear_all(&b->heard, &b->reports);
    t->now_ns = now_s * NS_PER_S;
    for (size_t i = 0, n = plan_next(&in, next, PARTITIONS); i < n; i++) {
        throttle_charge(t, next[i].throttled_as, next[i].rest_ns);
        moves += next[i].why == PLAN_LEAVE;
        plan_changes_deinit(&next[i], 1);
    }
    return moves;
}

static void test_moves_wait_for_requests_and_repairs_do_not(void **state)
{
    struct bed b;
    struct throttle t = {.spread_ns = 24 * NS_PER_S};
    bed_init(&b, 4, 3);
    b.catalog->node_count = 3;
    settle(&b);
    for (size_t i = 0; i < PARTITIONS; i++) {
        struct catalog_partition *p = &b.partitions[i];
        const struct catalog_replica *leader = &p->replicas[store_addr_node(p->replicas[0].store) == 3];
        p->preferred = leader->replica_id;
        ((struct plan_report *)map_get(&b.reports, p->id))->leader = leader->store;
    }
    put_partitions(b.catalog, b.partitions, PARTITIONS);
    b.catalog->node_count = 4;
    b.catalog->nodes[2].state = NODE_REMOVED;
    assert_int_equal(throttled_moves(&b, &t, 10, 5), PARTITIONS);
    assert_int_equal(throttled_moves(&b, &t, 20, 5000), 1);
    assert_int_equal(throttled_moves(&b, &t, 21, 5000), 0);
    assert_int_equal(throttled_moves(&b, &t, 22, 5000), 1);
    assert_int_equal(throttled_moves(&b, &t, 22, 0), PARTITIONS);
    b.dead = 3;
    assert_int_equal(throttled_moves(&b, &t, 22, 5000), PARTITIONS);
    bed_deinit(&b);
}

static void expect_members(const struct bed *b, unsigned voters, unsigned learners)
{
    for (size_t i = 0; i < PARTITIONS; i++) {
        const struct catalog_partition *p = &b->partitions[i];
        unsigned n[2] = {0};
        for (size_t k = 0; k < p->count; k++) {
            if (p->replicas[k].roles != 0) n[p->replicas[k].roles == RAFT_LEARNER]++;
            for (size_t m = 0; m < k; m++)
                assert_int_not_equal(store_addr_node(p->replicas[k].store), store_addr_node(p->replicas[m].store));
        }
        assert_int_equal(n[0], voters);
        assert_int_equal(n[1], learners);
    }
}

struct holding {
    unsigned copies, leaders;
};

static struct holding held_by(const struct bed *b, uint64_t node)
{
    struct holding h = {0};
    for (const struct catalog_partition *p = b->partitions; p < b->partitions + PARTITIONS; p++)
        for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
            h.copies += store_addr_node(m->store) == node;
            h.leaders += store_addr_node(m->store) == node && plan_leads(p, m);
        }
    return h;
}

static void test_slow_node_gets_nothing_that_others_can_take(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    bed_init(&b, 6, 3);
    b.slow = 1;
    b.catalog->node_count = 4;
    settle(&b);
    b.catalog->node_count = 6; /* the others are evened out without it */
    settle(&b);
    assert_true(held_by(&b, 5).copies >= 3 && held_by(&b, 6).copies >= 3);
    b.catalog->nodes[1].state = NODE_REMOVED;
    settle(&b);
    expect_members(&b, 3, 0);
    assert_int_equal(held_by(&b, 1).copies, 0);
    b.slow = 0;
    settle(&b);
    assert_true(held_by(&b, 1).copies >= 3 && held_by(&b, 1).leaders != 0);
    for (b.slow = 1; b.slow <= 6; b.slow++) assert_int_equal(plan(&b, next), 0); /* none loses anything */
    bed_deinit(&b);
}

static void test_slow_node_is_better_than_none(void **state)
{
    struct bed b;
    bed_init(&b, 3, 3);
    b.slow = 1;
    settle(&b);
    expect_members(&b, 3, 0);
    assert_int_equal(held_by(&b, 1).leaders, 0);
    b.catalog->nodes[1].state = b.catalog->nodes[2].state = NODE_DRAINING;
    settle(&b);
    assert_int_equal(held_by(&b, 1).leaders, PARTITIONS);
    bed_deinit(&b);
}

/* A copy on each node, new ones included; those beyond the most voters only follow, until one of these has gone. */
static void test_copies_on_all_nodes(void **state)
{
    struct bed b;
    bed_init(&b, 10, TABLE_ON_ALL_NODES);
    b.catalog->node_count = 3;
    settle(&b);
    expect_members(&b, 3, 0);
    b.catalog->node_count = 10;
    settle(&b);
    expect_members(&b, 7, 3);
    b.catalog->nodes[0].state = b.catalog->nodes[1].state = b.catalog->nodes[2].state = NODE_REMOVED;
    settle(&b);
    expect_members(&b, 7, 0);
    b.catalog->tables[0].is.replicas = 1;
    settle(&b);
    expect_members(&b, 1, 0);
    bed_deinit(&b);
}

/* As many nodes as there can be. All voters of a partition are removed at once, and learners take their places. */
static void test_largest_cluster(void **state)
{
    struct bed b;
    bed_init(&b, CATALOG_NODES_MAX, TABLE_ON_ALL_NODES);
    b.catalog->node_count = CATALOG_NODES_MAX - 2;
    settle(&b);
    b.catalog->node_count = CATALOG_NODES_MAX;
    settle(&b);
    expect_members(&b, TABLE_REPLICAS_MAX, CATALOG_NODES_MAX - TABLE_REPLICAS_MAX);
    for (size_t k = 0; k < TABLE_REPLICAS_MAX; k++)
        b.catalog->nodes[store_addr_node(b.partitions[0].replicas[k].store) - 1].state = NODE_REMOVED;
    settle(&b);
    expect_members(&b, TABLE_REPLICAS_MAX, CATALOG_NODES_MAX - 2 * TABLE_REPLICAS_MAX);
    b.catalog->tables[0].is.replicas = 3;
    settle(&b);
    expect_members(&b, 3, 0);
    bed_deinit(&b);
}

/* The table becomes a directory: the second partition has tenant b's keys, the fourth d's. */
static void make_directory(struct bed *b)
{
    const struct partitioner by = {DIRECTORY_UNTIL, ':'};
    struct point at, end;
    b->catalog->tables[0].is.by = by;
    place_all(by, &at, &end);
    for (size_t i = 0; i < PARTITIONS; i++) {
        struct point hi = end;
        const char name[] = {(char)('b' + 2 * (i / 2)), 0};
        if (i < 4) assert_int_equal(tenant_named(by, bytes_str(name), &hi, NULL), ST_OK);
        if (i < 4 && i % 2 == 1) hi = tenant_end(&hi);
        if (i == 4) hi = (struct point){SLOT_ORDERED, 1, "x"};
        b->partitions[i].lo = at;
        b->partitions[i].hi = at = hi;
    }
}

static void place_tenant(struct bed *b, const char *on)
{
    struct catalog_tenant t = {.epoch = 5, .table = TABLE, .assigned = true, .lo = b->partitions[1].lo};
    snprintf(t.on, sizeof t.on, "%s", on);
    struct catalog_tenants *all = b->catalog->tenants;
    if (all->count == 0) all->items = mem_zalloc(sizeof *all->items);
    all->count = all->cap = 1;
    all->items[0] = t;
}

/* How many copies of tenant b's partition are on nodes with such ids? */
static unsigned copies_between(const struct bed *b, uint64_t first, uint64_t last)
{
    const struct catalog_partition *p = &b->partitions[1];
    unsigned n = 0;
    for (size_t i = 0; i < p->count; i++)
        n += store_addr_node(p->replicas[i].store) >= first && store_addr_node(p->replicas[i].store) <= last;
    return n;
}

/* People say where a tenant is to be; the others go where they went. */
static void test_tenants_have_their_places(void **state)
{
    struct bed b;
    bed_init(&b, 8, 3);
    make_directory(&b);
    for (size_t i = 0; i < 8; i++)
        snprintf(b.catalog->nodes[i].site.zone, CATALOG_SITE_MAX, "%s", i < 4 ? "west" : "east");
    place_tenant(&b, "zone:east");
    settle(&b);
    expect_members(&b, 3, 0);
    assert_int_equal(copies_between(&b, 5, 8), 3);
    place_tenant(&b, "nodes:1,2,7");
    settle(&b);
    expect_members(&b, 3, 0);
    assert_int_equal(copies_between(&b, 1, 2), 2);
    assert_int_equal(copies_between(&b, 7, 7), 1);

    /* Too few are left: copies count for more than places, until there are enough again. */
    b.catalog->nodes[0].state = NODE_DRAINING;
    settle(&b);
    expect_members(&b, 3, 0);
    assert_int_equal(copies_between(&b, 1, 1), 0);
    b.catalog->nodes[0].state = NODE_UP;
    settle(&b);
    assert_int_equal(copies_between(&b, 1, 2) + copies_between(&b, 7, 7), 3);
    place_tenant(&b, "");
    settle(&b);
    assert_int_not_equal(copies_between(&b, 1, 4), 0); /* in both zones, as all */
    assert_int_not_equal(copies_between(&b, 5, 8), 0);
    bed_deinit(&b);
}

/* Nodes that are restarted with a zone, one after the other, do not get a copy of everything before the last one has its. */
static void test_zones_are_introduced(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    bed_init(&b, 6, 3);
    settle(&b);
    for (size_t i = 0; i < 5; i++) {
        snprintf(b.catalog->nodes[i].site.zone, CATALOG_SITE_MAX, "%c", "aabbc"[i]);
        assert_int_equal(plan(&b, next), 0);
    }
    snprintf(b.catalog->nodes[5].site.zone, CATALOG_SITE_MAX, "c");
    settle(&b);
    for (size_t i = 0; i < PARTITIONS; i++) {
        unsigned zones = 0;
        for (size_t k = 0; k < 3; k++) zones |= 1u << (store_addr_node(b.partitions[i].replicas[k].store) - 1) / 2;
        assert_int_equal(zones, 7);
    }
    bed_deinit(&b);
}

/* If the slow node gave all replicas to the new zone, half of them would come back to it from its neighbour later. */
static void test_slow_node_gives_a_new_zone_only_its_share(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    unsigned from_slow = 0;
    bed_init(&b, 4, 3);
    for (size_t i = 0; i < 4; i++) snprintf(b.catalog->nodes[i].site.zone, CATALOG_SITE_MAX, "%c", "aabc"[i]);
    b.catalog->node_count = 3;
    settle(&b);
    b.catalog->node_count = 4;
    b.slow = 1;
    size_t count = plan(&b, next);
    for (size_t i = 0; i < count; i++) from_slow += next[i].from_node == 1;
    assert_in_range(count, 4, PARTITIONS);
    assert_in_range(from_slow, 1, PARTITIONS / 2);
    bed_deinit(&b);
}

static void lead_on(struct catalog_partition *p, uint64_t first, uint64_t last)
{
    for (size_t i = 0; i < p->count; i++) {
        uint64_t node = store_addr_node(p->replicas[i].store);
        if (node >= first && node <= last) p->preferred = p->replicas[i].replica_id;
    }
}

/* How many partitions are led by nodes with such ids? */
static unsigned led_between(const struct bed *b, uint64_t first, uint64_t last)
{
    unsigned n = 0;
    for (size_t i = 0; i < PARTITIONS; i++) {
        struct catalog_partition p = b->partitions[i];
        uint64_t preferred = p.preferred;
        p.preferred = 0;
        lead_on(&p, first, last);
        n += preferred != 0 && p.preferred == preferred;
    }
    return n;
}

/* Twelve nodes can lead six partitions in many ways, each one at most; but zones and regions lead their share, too. */
static void test_leaders_over_zones(void **state)
{
    struct bed b;
    bed_init(&b, 12, 3);
    for (size_t i = 0; i < 12; i++) {
        snprintf(b.catalog->nodes[i].site.zone, CATALOG_SITE_MAX, "%c", "abc"[i / 4]);
        snprintf(b.catalog->nodes[i].site.region, CATALOG_SITE_MAX, "%s", i < 8 ? "west" : "east");
    }
    settle(&b);
    for (size_t i = 0; i < PARTITIONS; i++) lead_on(&b.partitions[i], 1, 4);
    assert_int_equal(led_between(&b, 1, 4), PARTITIONS);
    settle(&b);
    for (uint64_t first = 1; first <= 12; first += 4)
        assert_int_equal(led_between(&b, first, first + 3), PARTITIONS / 3);
    bed_deinit(&b);
}

/* Leaders are spread, but not meta's: all plans would begin anew with another one. It goes if its node leaves. */
static void test_leader_of_meta(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    bed_init(&b, 3, 3);
    settle(&b);
    struct catalog_partition *meta = &b.partitions[0];
    struct plan_report *said = map_remove(&b.reports, meta->id);
    said->partition_id = PARTITION_META;
    map_set(&b.reports, PARTITION_META, said);
    meta->id = PARTITION_META;
    for (size_t i = 0; i < PARTITIONS; i++)
        for (size_t k = 0; k < 3; k++)
            if (store_addr_node(b.partitions[i].replicas[k].store) == 1)
                b.partitions[i].preferred = b.partitions[i].replicas[k].replica_id;
    size_t n = plan(&b, next);
    assert_true(n > 0);
    for (size_t i = 0; i < n; i++) assert_int_not_equal(next[i].to->id, PARTITION_META);
    b.catalog->nodes[0].state = NODE_DRAINING;
    n = plan(&b, next);
    assert_true(n > 0);
    assert_int_equal(next[0].to->id, PARTITION_META);
    assert_int_equal(next[0].why, PLAN_HANDOVER);
    bed_deinit(&b);
}

/* Nodes that lead 1, 2 and 2 partitions of clients are as even as they can be, also if the last one leads meta besides. */
static void test_leader_of_meta_does_not_count(void **state)
{
    static const uint64_t leaders[PARTITIONS] = {3, 1, 2, 2, 3, 3};
    struct bed b;
    struct plan_change next[PARTITIONS];
    bed_init(&b, 3, 3);
    settle(&b);
    struct plan_report *said = map_remove(&b.reports, b.partitions[0].id);
    said->partition_id = b.partitions[0].id = PARTITION_META;
    map_set(&b.reports, PARTITION_META, said);
    for (size_t i = 0; i < PARTITIONS; i++) lead_on(&b.partitions[i], leaders[i], leaders[i]);
    assert_int_equal(plan(&b, next), 0);
    bed_deinit(&b);
}

/* A partition that nobody leads can get no copies: none are planned, and those it was to get hold nobody else back. */
static void test_without_leader(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    bed_init(&b, 4, 3);
    settle(&b);
    struct plan_report *r = map_get(&b.reports, b.partitions[0].id);
    r->leader = 0;
    b.catalog->nodes[store_addr_node(b.partitions[0].replicas[0].store) - 1].state = NODE_DRAINING;
    size_t n = plan(&b, next);
    assert_true(n > 0);
    for (size_t i = 0; i < n; i++) assert_int_not_equal(next[i].to->id, b.partitions[0].id);
    bed_deinit(&b);
}

static void make_multi(struct bed *b, unsigned sets)
{
    b->catalog->tables[0].is.by = sets_partitioner(sets, PARTITIONS / sets);
    for (unsigned i = 0; i < PARTITIONS; i++) {
        b->partitions[i].lo = point_of_slot(i * SLOTS / PARTITIONS);
        b->partitions[i].hi = point_of_slot((i + 1) * SLOTS / PARTITIONS);
    }
}

/* Of two sets of three replicas: each is in so many zones, and together they are on so many nodes. */
static void expect_sets(struct bed *b, int zones, int nodes)
{
    unsigned in[2] = {0}, on[2] = {0};
    settle(b);
    expect_members(b, 1, 0);
    for (size_t i = 0; i < PARTITIONS; i++) {
        uint64_t node = store_addr_node(b->partitions[i].replicas[0].store);
        assert_int_equal(b->catalog->nodes[node - 1].state, NODE_UP);
        on[i / 3] |= 1u << node;
        in[i / 3] |= 1u << (b->catalog->nodes[node - 1].site.zone[0] - 'a');
    }
    for (size_t set = 0; set < 2; set++) {
        assert_int_equal(__builtin_popcount(on[set]), 3);
        assert_int_equal(__builtin_popcount(in[set]), zones);
    }
    assert_int_equal(__builtin_popcount(on[0] | on[1]), nodes);
}

/* Replica sets spread over zones and nodes as these join, and leave one that is drained. */
static void test_multi_spreads(void **state)
{
    struct bed b;
    bed_init(&b, 6, 3);
    make_multi(&b, 2);
    for (size_t i = 0; i < 6; i++) b.catalog->nodes[i].site.zone[0] = "aabcbc"[i];
    b.catalog->node_count = 3;
    expect_sets(&b, 2, 3);
    b.catalog->node_count = 4;
    expect_sets(&b, 3, 4);
    b.catalog->node_count = 6;
    expect_sets(&b, 3, 6);
    b.catalog->nodes[2].state = NODE_DRAINING;
    expect_sets(&b, 3, 5);
    bed_deinit(&b);
}

/* The replicas of a multi table, each a partition with one copy, are all on the one node of a restored cluster: they part as others join. */
static void test_multi_parts(void **state)
{
    struct bed b;
    bed_init(&b, PARTITIONS, 1);
    b.catalog->node_count = 1;
    settle(&b);
    make_multi(&b, 1);
    for (unsigned nodes = 1; nodes <= PARTITIONS; nodes += nodes == 1 ? 2 : 3) {
        uint64_t on = 0;
        b.catalog->node_count = nodes;
        settle(&b);
        expect_members(&b, 1, 0);
        for (size_t i = 0; i < PARTITIONS; i++) on |= 1u << store_addr_node(b.partitions[i].replicas[0].store);
        assert_int_equal(__builtin_popcountll(on), nodes);
    }
    bed_deinit(&b);
}

/* The second half of the partitions belongs to a table that is colocated with the first. */
static void bed_init_colocated(struct bed *b, unsigned nodes, uint8_t replicas)
{
    bed_init(b, nodes, replicas);
    struct catalog *c = b->catalog;
    c->tables = mem_realloc(c->tables, 2 * sizeof *c->tables);
    c->tables[c->table_count++] = (struct catalog_table){
        .id = TABLE + 1, .rows = TABLE + 1, .is = {.name = "u", .replicas = replicas, .colocated = "t"}};
    for (unsigned i = 0; i < PARTITIONS; i++) {
        b->partitions[i].table = TABLE + i / (PARTITIONS / 2);
        b->partitions[i].lo.slot = i % (PARTITIONS / 2) * 100;
        b->partitions[i].hi.slot = b->partitions[i].lo.slot + 100;
    }
}

/* After a takeover the group has a learner where the catalog wants a voter, and will never have more. */
static void test_colocated_replaces_a_lost_learner(void **state)
{
    struct bed b;
    bed_init_colocated(&b, 3, 2);
    settle(&b);
    const struct catalog_partition *p = &b.partitions[PARTITIONS - 1];
    struct plan_report *r = map_get(&b.reports, p->id);
    uint64_t lost = store_addr_node(p->replicas[1].store);
    r->config.members[1].roles = RAFT_LEARNER;
    b.catalog->nodes[lost - 1].state = NODE_REMOVED;
    settle(&b);
    assert_int_equal(p->count, 2);
    for (size_t i = 0; i < p->count; i++) assert_int_not_equal(store_addr_node(p->replicas[i].store), lost);
    bed_deinit(&b);
}

/* The move can never finish, and the base has gone back to the node that it was to leave. */
static void test_colocated_loses_the_target_of_a_move(void **state)
{
    struct bed b;
    bed_init_colocated(&b, 4, 3);
    b.catalog->nodes[3].state = NODE_REMOVED;
    settle(&b);
    struct catalog_partition *p = &b.partitions[PARTITIONS - 1];
    p->replicas[2].roles = 0;
    p->replicas[p->count++] = (struct catalog_replica){
        .replica_id = ++b.replica, .store = store_addr(4, 0), .roles = RAFT_VOTER};
    settle(&b);
    assert_int_equal(p->count, 3);
    for (size_t i = 0; i < p->count; i++) {
        assert_int_equal(p->replicas[i].roles, RAFT_VOTER);
        assert_int_not_equal(store_addr_node(p->replicas[i].store), 4);
    }
    bed_deinit(&b);
}

/* Where the borders differ, a move of the base would leave keys of the other table behind. */
static void test_base_stays_until_borders_agree(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    bed_init_colocated(&b, 6, 3);
    b.catalog->node_count = 3;
    settle(&b);
    b.catalog->node_count = 6;
    b.partitions[3].hi.slot = b.partitions[4].lo.slot = 150;
    size_t n = plan(&b, next), moves = 0;
    for (size_t i = 0; i < n; i++) {
        if (next[i].why != PLAN_EVEN) continue;
        assert_int_equal(next[i].to->id, b.partitions[2].id);
        moves++;
    }
    assert_int_equal(moves, 1);
    bed_deinit(&b);
}

/* Partitions of a colocated table: they are made where the other ones are, and go where those go. */
static void test_colocated(void **state)
{
    struct bed b;
    bed_init_colocated(&b, 6, 3);
    struct catalog *c = b.catalog;
    for (uint64_t removed = 0; removed < 3; removed++) {
        if (removed != 0) c->nodes[removed].state = NODE_REMOVED;
        settle(&b);
        expect_members(&b, 3, 0);
        for (unsigned i = 0; i < PARTITIONS / 2; i++)
            for (unsigned k = 0; k < 3; k++) {
                uint64_t node = store_addr_node(b.partitions[i].replicas[k].store);
                const struct catalog_partition *follower = &b.partitions[i + PARTITIONS / 2];
                unsigned there = 0;
                for (unsigned m = 0; m < 3; m++) there += store_addr_node(follower->replicas[m].store) == node;
                assert_int_equal(there, 1);
                assert_int_not_equal(node, removed != 0 ? removed + 1 : 0);
            }
    }
    bed_deinit(&b);
}

static const char *refusal(struct bed *b, uint64_t node, enum node_state to, bool force)
{
    static struct error err;
    struct plan_input in = {b->catalog, &b->heard, health, b};
    hear_all(&b->heard, &b->reports);
    err = (struct error){0};
    enum status st = plan_may_leave(&in, node, to, force, &err);
    assert_true(st == ST_OK || st == ST_DENIED);
    return err.text;
}

/* Up front, with the constraint that would break. */
static void test_refusals(void **state)
{
    struct bed b;
    bed_init(&b, 4, 3);
    for (unsigned i = 0; i < 4; i++) snprintf(b.catalog->nodes[i].site.zone, CATALOG_SITE_MAX, "%c", "aabc"[i]);
    settle(&b);
    assert_string_equal(refusal(&b, 1, NODE_DRAINING, false), "");
    assert_string_equal(refusal(&b, 3, NODE_DRAINING, false),
                        "it is the last one in zone 'b', and the 3 replicas of each partition of table 't' are in 3 "
                        "zones: add a node there first, or accept that replicas share a zone with --force");
    assert_string_equal(refusal(&b, 3, NODE_REMOVED, true), "");
#ifdef CAIRN_MUTATIONS
    mutation_set("last_zone_leaves");
    assert_string_equal(refusal(&b, 3, NODE_DRAINING, false), ""); /* and so the lines above would fail */
    mutation_set(NULL);
#endif
    b.catalog->nodes[0].state = NODE_DRAINING;
    settle(&b);
    assert_string_equal(
        refusal(&b, 3, NODE_REMOVED, false),
        "table 't' has 3 replicas of each partition, and 2 nodes would be left to have them: add a node "
        "first, or accept fewer replicas with --force");
    b.dead = 3; /* its copies are missing already; but with it gone, no other may go */
    assert_string_equal(refusal(&b, 3, NODE_REMOVED, false), "");
    assert_non_null(strstr(refusal(&b, 4, NODE_REMOVED, true), "has 1 of 3 voters alive, which is no majority"));
    b.dead = 0;
    b.catalog->tables[0].is.replicas = 1;
    settle(&b);
    uint64_t only = store_addr_node(b.partitions[0].replicas[0].store);
    assert_non_null(strstr(refusal(&b, only, NODE_REMOVED, true), "it holds the only replica of partition 1"));
    assert_non_null(strstr(refusal(&b, only, NODE_DRAINING, false), "the catalog, which has 3 voters, would have one"));
    assert_string_equal(refusal(&b, only, NODE_DRAINING, true), "");
    bed_deinit(&b);
}

/* Meta on two nodes: the learner's node may be removed; the voter's is drained, and the learner votes before the voter goes. */
static void test_meta_on_two_nodes(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    struct plan_report *r = mem_zalloc(sizeof *r);
    bed_init(&b, 2, 2);
    settle(&b);
    b.partitions[0] = (struct catalog_partition){.id = PARTITION_META, .hi = point_of_slot(1), .count = 2};
    *r = (struct plan_report){.partition_id = PARTITION_META, .leader = store_addr(1, 0), .config.count = 2};
    for (uint64_t i = 0; i < 2; i++) {
        struct raft_member m = r->config.members[i] = (struct raft_member){100 + i, store_addr(1 + i, 0),
                                                                           i == 0 ? RAFT_VOTER : RAFT_LEARNER};
        b.partitions[0].replicas[i] = (struct catalog_replica){
            .replica_id = m.replica_id, .store = m.store, .roles = m.roles};
    }
    map_set(&b.reports, PARTITION_META, r);
    for (size_t i = 0, n = plan(&b, next); i < n; i++) assert_int_not_equal(next[i].to->id, PARTITION_META);
    assert_non_null(strstr(refusal(&b, 1, NODE_REMOVED, true), "it holds the only voter of partition 1"));
    assert_null(strstr(refusal(&b, 2, NODE_REMOVED, true), "of partition 1:"));
    b.catalog->nodes[0].state = NODE_DRAINING;
    assert_true(plan(&b, next) > 0);
    assert_int_equal(next[0].to->id, PARTITION_META);
    assert_int_equal(next[0].why, PLAN_PROMOTE);
    bed_deinit(&b);
}

/* Leaders go before any copy; then all copies, until the node is empty; what it had comes back when it is up again. */
static void test_drained(void **state)
{
    struct bed b;
    struct plan_change next[PARTITIONS];
    bed_init(&b, 4, 3);
    settle(&b);
    uint64_t id = 0;
    for (size_t i = 0; i < b.partitions[0].count; i++)
        if (b.partitions[0].replicas[i].replica_id == b.partitions[0].preferred)
            id = store_addr_node(b.partitions[0].replicas[i].store);
    b.catalog->nodes[id - 1].state = NODE_DRAINING;
    size_t n = plan(&b, next);
    assert_true(n > 0);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(next[i].to->count, 3);
        if (next[i].why == PLAN_HANDOVER) assert_int_equal(next[i].from_node, id);
        else assert_int_equal(next[i].why, PLAN_LEAD);
    }
    settle(&b);
    for (size_t i = 0; i < PARTITIONS; i++)
        for (size_t k = 0; k < 3; k++) assert_int_not_equal(store_addr_node(b.partitions[i].replicas[k].store), id);
    b.catalog->nodes[id - 1].state = NODE_UP;
    settle(&b);
    unsigned copies = 0;
    for (size_t i = 0; i < PARTITIONS; i++)
        for (size_t k = 0; k < 3; k++) copies += store_addr_node(b.partitions[i].replicas[k].store) == id;
    assert_in_range(copies, 4, 5);
    bed_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_new_partitions_get_all_copies_at_once),
        cmocka_unit_test(test_moves_wait_for_requests_and_repairs_do_not),
        cmocka_unit_test(test_tenants_have_their_places),
        cmocka_unit_test(test_copies_on_all_nodes),
        cmocka_unit_test(test_largest_cluster),
        cmocka_unit_test(test_zones_are_introduced),
        cmocka_unit_test(test_leaders_over_zones),
        cmocka_unit_test(test_without_leader),
        cmocka_unit_test(test_leader_of_meta),
        cmocka_unit_test(test_leader_of_meta_does_not_count),
        cmocka_unit_test(test_multi_parts),
        cmocka_unit_test(test_multi_spreads),
        cmocka_unit_test(test_slow_node_gets_nothing_that_others_can_take),
        cmocka_unit_test(test_slow_node_is_better_than_none),
        cmocka_unit_test(test_slow_node_gives_a_new_zone_only_its_share),
        cmocka_unit_test(test_base_stays_until_borders_agree),
        cmocka_unit_test(test_colocated),
        cmocka_unit_test(test_colocated_loses_the_target_of_a_move),
        cmocka_unit_test(test_colocated_replaces_a_lost_learner),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_meta_on_two_nodes),
        cmocka_unit_test(test_drained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
