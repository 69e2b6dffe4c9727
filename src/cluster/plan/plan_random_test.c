/* plan_random_test.c - hundreds of clusters evolve: nodes join, are drained, removed, lost, come back; data and load change. After
 * each event the plan comes to rest, soon; all copies are where they may be; and no more was moved than had to be.
 * SPDX-License-Identifier: Apache-2.0
 * test-tier: full */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/plan/plan_test_util.h"
#include "cluster/plan/testing/least_moved.h"
#include "cluster/plan/use.h"

enum { TABLE = 2, NODES_MAX = 24, PARTITIONS_MAX = 160, STEPS = 32, CLUSTERS = 300, EVENTS = 8 };

struct bed {
    struct rng rng;
    uint64_t seed;
    struct catalog *catalog;
    struct catalog_partition partitions[PARTITIONS_MAX]; /* the catalog gets them with the next plan */
    size_t partition_count;
    struct catalog_partition before[PARTITIONS_MAX]; /* … the last event */
    struct map map;
    struct leads heard;
    struct plan_report reports[PARTITIONS_MAX];
    enum plan_health health[NODES_MAX + 1];
    unsigned zones;
    uint64_t moved, grown; /* bytes, since the last event */
    bool loaded;
    bool changing[PARTITIONS_MAX]; /* the catalog wants other members than the group has */
    char found[200];               /* what is wrong; "": nothing */
};

/* Nodes that were removed are not watched. */
static enum plan_health health(void *ctx, uint64_t node_id)
{
    const struct bed *b = ctx;
    return b->catalog->nodes[node_id - 1].state == NODE_REMOVED ? PLAN_SILENT : b->health[node_id];
}

static struct plan_input input(struct bed *b)
{
    put_partitions(b->catalog, b->partitions, b->partition_count);
    hear_all(&b->heard, &b->map);
    return (struct plan_input){.catalog = b->catalog, .reports = &b->heard, .health = health, .ctx = b};
}

static unsigned zone_of(const struct catalog_node *n) { return (unsigned)(n->site.zone[0] - '0'); }
static unsigned region_of(unsigned zone) { return zone / 2; }

static void join(struct bed *b)
{
    struct catalog *c = b->catalog;
    struct catalog_node *n = &c->nodes[c->node_count++];
    *n = (struct catalog_node){.id = c->node_count, .state = NODE_UP, .stores = 2};
    unsigned zone = (unsigned)rng_below(&b->rng, b->zones);
    snprintf(n->site.zone, sizeof n->site.zone, "%u", zone);
    snprintf(n->site.region, sizeof n->site.region, "%u", region_of(zone));
    n->site.capacity = rng_chance(&b->rng, 4) ? 200 : 100;
    b->health[n->id] = PLAN_ALIVE;
}

static void bed_init(struct bed *b, uint64_t seed)
{
    *b = (struct bed){.seed = seed, .catalog = catalog_new()};
    struct catalog *c = b->catalog;
    rng_init(&b->rng, seed);
    b->zones = rng_chance(&b->rng, 2) ? 1 : 2 + (unsigned)rng_below(&b->rng, LAYOUT_ZONES_MAX - 1);
    b->loaded = rng_chance(&b->rng, 3);
    c->nodes = mem_zalloc(NODES_MAX * sizeof *c->nodes);
    c->tables = mem_zalloc(sizeof *c->tables);
    unsigned nodes = 3 + (unsigned)rng_below(&b->rng, 9),
             partitions = 10 + (unsigned)rng_below(&b->rng, PARTITIONS_MAX - 10);
    for (unsigned i = 0; i < nodes; i++) join(b);
    uint8_t copies = (uint8_t)(1 + rng_below(&b->rng, 5));
    c->tables[c->table_count++] = (struct catalog_table){
        .id = TABLE, .rows = TABLE, .is = {.name = "t", .replicas = copies}};
    /* All of a size, or of very different ones. */
    uint64_t like = rng_chance(&b->rng, 2) ? 1 : 1 + rng_below(&b->rng, 20);
    for (; b->partition_count < partitions; b->partition_count++) {
        size_t i = b->partition_count;
        b->partitions[i] = (struct catalog_partition){
            .id = 10 + i, .table = TABLE, .lo = point_of_slot((uint32_t)i), .hi = point_of_slot((uint32_t)i + 1)};
        b->reports[i] = (struct plan_report){.partition_id = 10 + i, .bytes = (1 + rng_below(&b->rng, like)) << 26};
        if (b->loaded) b->reports[i].busy = rng_below(&b->rng, 20000);
    }
}

static void bed_deinit(struct bed *b)
{
    map_deinit(&b->map);
    leads_deinit(&b->heard);
    catalog_unref(b->catalog);
}

static void found(struct bed *b, const char *what)
{
    if (b->found[0] == 0) snprintf(b->found, sizeof b->found, "seed %llu: %s", (unsigned long long)b->seed, what);
}

static unsigned copies_of(const struct catalog_partition *p)
{
    unsigned n = 0;
    for (size_t i = 0; i < p->count; i++) n += p->replicas[i].roles != 0;
    return n;
}

static void take(struct bed *b, const struct plan_change *s)
{
    struct catalog_partition *p = &b->partitions[s->to->id - 10];
    if (copies_of(s->to) < MIN(copies_of(p), plan_replicas(b->catalog, p)))
        found(b, "a copy goes before another has come");
    catalog_partition_copy(p, s->to);
    for (size_t i = 0; i < p->count; i++)
        if (p->replicas[i].replica_id == 0) p->replicas[i].replica_id = b->catalog->next_replica++;
    b->changing[s->to->id - 10] = true;
    b->moved += s->bytes;
}

/* One of the voters whose nodes are there. */
static void choose_leader(const struct bed *b, struct plan_report *r)
{
    r->leader = 0;
    for (size_t i = 0; i < r->config.count && r->leader == 0; i++)
        if (b->health[store_addr_node(r->config.members[i].store)] == PLAN_ALIVE)
            r->leader = r->config.members[i].store;
}

/* The group has the members that are wanted, and its leader says so. */
static void change(struct bed *b, size_t at)
{
    const struct catalog_partition *p = &b->partitions[at];
    struct plan_report *r = &b->reports[at];
    r->config.count = 0;
    for (size_t i = 0; i < p->count; i++)
        if (p->replicas[i].roles != 0)
            r->config.members[r->config.count++] = (struct raft_member){p->replicas[i].replica_id, p->replicas[i].store,
                                                                        p->replicas[i].roles};
    choose_leader(b, r);
    map_set(&b->map, p->id, r);
    b->changing[at] = false;
}

/* What is planned comes to an end: else nodes would pass copies to and fro. Some changes take longer than others. */
static void settle(struct bed *b)
{
    static struct plan_change steps[STEPS];
    for (size_t i = 0; i < b->partition_count; i++) choose_leader(b, &b->reports[i]);
    for (unsigned rounds = 0; rounds < 2000; rounds++) {
        struct plan_input in = input(b);
        size_t n = plan_next(&in, steps, STEPS), changing = 0;
        for (size_t i = 0; i < n; i++) take(b, &steps[i]);
        plan_changes_deinit(steps, n);
        for (size_t i = 0; i < b->partition_count; i++) {
            changing += b->changing[i];
            if (b->changing[i] && rng_chance(&b->rng, 3)) change(b, i);
        }
        if (n + changing == 0) return;
    }
    found(b, "the plan does not come to rest");
}

static const struct catalog_node *node_of(const struct bed *b, const struct catalog_replica *m)
{
    return &b->catalog->nodes[store_addr_node(m->store) - 1];
}

static bool usable(const struct bed *b, const struct catalog_node *n)
{
    return n->state == NODE_UP && b->health[n->id] == PLAN_ALIVE;
}

/* Zones and regions, a bit each. */
struct sites {
    unsigned zones, regions;
};
static void add_site(struct sites *s, const struct catalog_node *n)
{
    s->zones |= 1u << zone_of(n);
    s->regions |= 1u << region_of(zone_of(n));
}
static bool shares(unsigned copies, unsigned in, unsigned all)
{
    return __builtin_popcount(in) != (int)MIN(copies, (unsigned)__builtin_popcount(all));
}

/* As many copies as wanted, on nodes of their own, in as many zones and regions as can be. */
static void check_places(struct bed *b)
{
    const struct catalog *c = b->catalog;
    unsigned usable_nodes = 0, silent = 0;
    struct sites all = {0};
    for (size_t i = 0; i < c->node_count; i++) {
        bool is = usable(b, &c->nodes[i]);
        usable_nodes += is;
        silent += c->nodes[i].state == NODE_UP && !is;
        if (is) add_site(&all, &c->nodes[i]);
    }
    for (size_t i = 0; i < b->partition_count; i++) {
        const struct catalog_partition *p = &b->partitions[i];
        unsigned on_usable = 0;
        struct sites in = {0};
        if (p->count != plan_replicas(c, p) && (silent == 0 || p->count < usable_nodes))
            found(b, "a partition has not as many copies as wanted");
        for (size_t k = 0; k < p->count; k++) {
            const struct catalog_node *n = node_of(b, &p->replicas[k]);
            on_usable += usable(b, n);
            add_site(&in, n);
            if (n->state != NODE_UP) found(b, "a copy is on a node that should have none");
            for (size_t m = 0; m < k; m++)
                if (node_of(b, &p->replicas[m]) == n) found(b, "two copies are on one node");
        }
        if (silent != 0) continue;
        if (shares(p->count, in.zones, all.zones)) found(b, "copies share a zone and need not");
        if (shares(p->count, in.regions, all.regions)) found(b, "copies share a region and need not");
        if (on_usable != MIN(p->count, usable_nodes)) found(b, "copies are on nodes that are gone");
    }
}

static uint32_t nodes_of(const struct catalog_partition *p)
{
    uint32_t nodes = 0;
    for (size_t i = 0; i < p->count; i++) nodes |= 1u << (store_addr_node(p->replicas[i].store) - 1);
    return nodes;
}

static uint64_t least_since_event(const struct bed *b)
{
    struct layout l = {.nodes = (unsigned)b->catalog->node_count};
    struct placed placed[PARTITIONS_MAX];
    for (unsigned i = 0; i < l.nodes; i++) l.zone_of[i] = (uint8_t)zone_of(&b->catalog->nodes[i]);
    for (unsigned z = 0; z < LAYOUT_ZONES_MAX; z++) l.region_of[z] = (uint8_t)region_of(z);
    for (size_t i = 0; i < b->partition_count; i++)
        placed[i] = (struct placed){b->reports[i].bytes, nodes_of(&b->before[i]), nodes_of(&b->partitions[i])};
    uint64_t least = least_moved(&l, placed, b->partition_count);
    assert_in_range(least, 0, b->moved);
    return least;
}

/* ---- events ---- */

static bool may_leave(struct bed *b, uint64_t id, enum node_state to)
{
    struct plan_input in = input(b);
    struct error err = {0};
    return plan_may_leave(&in, id, to, false, &err) == ST_OK;
}

enum event { JOIN, DRAIN, REMOVE, UNDRAIN, LOSE, COME_BACK, SILENCE, GROW, EVENT_COUNT };
static const char *const event_names[EVENT_COUNT] = {"join", "drain",     "remove",  "undrain",
                                                     "lose", "come back", "silence", "grow"};

/* False: it can't be now. */
static bool happens(struct bed *b, enum event e)
{
    struct catalog *c = b->catalog;
    struct catalog_node *n = &c->nodes[rng_below(&b->rng, c->node_count)];
    unsigned away = 0;
    for (size_t i = 0; i < c->node_count; i++)
        away += c->nodes[i].state == NODE_UP && b->health[c->nodes[i].id] != PLAN_ALIVE;
    switch (e) {
    case JOIN:
        if (c->node_count == NODES_MAX) return false;
        join(b);
        return true;
    case DRAIN:
    case REMOVE:
        if (n->state != NODE_UP || away != 0 || !may_leave(b, n->id, e == DRAIN ? NODE_DRAINING : NODE_REMOVED))
            return false;
        n->state = e == DRAIN ? NODE_DRAINING : NODE_REMOVED;
        return true;
    case UNDRAIN:
        if (n->state != NODE_DRAINING) return false;
        n->state = NODE_UP;
        return true;
    case LOSE:
    case SILENCE:
        if (n->state != NODE_UP || away != 0) return false;
        b->health[n->id] = e == LOSE ? PLAN_LOST : PLAN_SILENT;
        return true;
    case COME_BACK:
        if (b->health[n->id] == PLAN_ALIVE) return false;
        b->health[n->id] = PLAN_ALIVE;
        return true;
    default: /* some partitions grow by a tenth or so */
        for (size_t i = 0; i < b->partition_count; i++) {
            uint64_t more = b->reports[i].bytes / 100 * rng_below(&b->rng, 20);
            b->reports[i].bytes += more;
            b->grown += more * b->partitions[i].count;
        }
        return true;
    }
}

/* 1.2 times the least, and a partition more: they are moved as a whole. */
static void check_moved(struct bed *b, const char *event)
{
    uint64_t least = least_since_event(b), largest = 0;
    for (size_t i = 0; i < b->partition_count; i++) largest = MAX(largest, b->reports[i].bytes);
    /* Growth may make room to exchange a busy replica for an idle one (seed 2644). That evens out load, of which the flow knows nothing. */
    if (b->loaded) least = MAX(least, b->grown);
    if ((double)b->moved <= 1.2 * (double)least + (double)largest) return;
    char text[120];
    snprintf(text, sizeof text, "%s: %llu MiB were moved, at least %llu had to be", event,
             (unsigned long long)b->moved >> 20, (unsigned long long)least >> 20);
    found(b, text);
}

static void evolve(struct bed *b)
{
    settle(b);
    check_places(b);
    for (unsigned i = 0; i < EVENTS && b->found[0] == 0; i++) {
        enum event e = (enum event)rng_below(&b->rng, EVENT_COUNT);
        b->moved = b->grown = 0;
        for (size_t k = 0; k < b->partition_count; k++) catalog_partition_copy(&b->before[k], &b->partitions[k]);
        if (!happens(b, e)) continue;
        settle(b);
        check_places(b);
        check_moved(b, event_names[e]);
        if (e == SILENCE && b->moved != 0) found(b, "something was moved because a node is silent for a moment");
    }
}

/* What is wrong with the first cluster of these seeds that something is wrong with; "": nothing. */
static const char *run(uint64_t first, uint64_t last)
{
    static struct bed b;
    for (uint64_t seed = first; seed <= last; seed++) {
        bed_init(&b, seed);
        evolve(&b);
        bed_deinit(&b);
        if (b.found[0] != 0) break;
    }
    return b.found;
}

/* CAIRN_PLAN_SEEDS=N runs more of them. */
static void test_clusters_evolve(void **state)
{
    const char *seeds = getenv("CAIRN_PLAN_SEEDS");
    assert_string_equal(run(1, seeds != NULL ? strtoull(seeds, NULL, 10) : CLUSTERS), "");
}

/* A node joins in a new zone, and replicas of two zones could go there: one move has to do, for zones, regions and use. */
static void test_one_move_for_a_new_zone(void **state)
{
    static const uint64_t seeds[] = {1165, 2254, 2977, 3036, 3800, 4114};
    for (size_t i = 0; i < ARRAY_COUNT(seeds); i++) assert_string_equal(run(seeds[i], seeds[i]), "");
}

/* A node joins beside one that has far too much: it gets nothing from the others, to whom it would have to hand it back. */
static void test_the_fullest_gives_first(void **state) { assert_string_equal(run(1386, 1386), ""); }

/* Zones keep a full node from giving to the one that joins: it gives to a third one, which gives to the new one. Both moves are needed. */
static void test_moves_through_a_third_node(void **state)
{
    assert_string_equal(run(4639, 4639), "");
    assert_string_equal(run(8732, 8732), "");
}

static void test_exchange_for_load(void **state) { assert_string_equal(run(2644, 2644), ""); }

#ifdef CAIRN_MUTATIONS
static void test_planted_bugs_are_found(void **state)
{
    static const char *const bugs[] = {"balance_overshoots", "zones_ignored", "silent_is_lost",
                                       "replicas_share_a_node"};
    for (size_t i = 0; i < ARRAY_COUNT(bugs); i++) {
        mutation_set(bugs[i]);
        const char *what = run(1, CLUSTERS);
        mutation_set(NULL);
        if (what[0] == 0) fail_msg("%s is not found", bugs[i]);
        print_message("%s: %s\n", bugs[i], what);
    }
    /* This one breaks no rule and comes to rest: only the bound on what is moved finds it. */
    mutation_set("most_crowded_moves");
    const char *what = run(1165, 1165);
    mutation_set(NULL);
    assert_non_null(strstr(what, "were moved"));
}
#endif

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clusters_evolve),         cmocka_unit_test(test_one_move_for_a_new_zone),
        cmocka_unit_test(test_the_fullest_gives_first), cmocka_unit_test(test_moves_through_a_third_node),
        cmocka_unit_test(test_exchange_for_load),
#ifdef CAIRN_MUTATIONS
        cmocka_unit_test(test_planted_bugs_are_found),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
