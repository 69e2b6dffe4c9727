/* balance.c - does the cluster come to rest, balanced, and without moving more than it has to?
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/check/balance.h"

#include <inttypes.h>

#include "base/diag.h"
#include "base/mem.h"
#include "cluster/control/control_internal.h"
#include "cluster/plan/testing/least_moved.h"
#include "cluster/plan/use.h"
#include "model/catalog/catalog_set.h"
#include "replica/host/host_internal.h"
#include "sim/cluster_internal.h"

#define STEP_NS (100 * NS_PER_MS)
#define REST_NS (4 * NS_PER_S) /* balanced, whole and no new copy for so long: it rests */
#define SOON_NS (60 * NS_PER_S)

_Static_assert(SIM_DISTURB_MAX < LAYOUT_NODES_MAX, "one more node joins");

/* What is placed as one: a partition with those that are colocated with it, or the replicas of a multi table's set. */
struct unit {
    uint64_t id;     /* of its first partition */
    uint64_t bytes;  /* of one copy */
    uint32_t on;     /* nodes, by the indexes of their servers */
    uint32_t may_be; /* … that a copy may go to */
    bool of_set;
    unsigned made; /* copies, since the census that counting began with */
};

struct census {
    struct layout layout;
    uint32_t up; /* nodes that are neither drained nor removed */
    struct unit *units;
    size_t count;
    uint64_t borders;      /* a hash of which partitions there are */
    bool reshapes;         /* a split or a merge is under way */
    uint64_t next_replica; /* of the catalog */
};

/* ---- what is where ---- */

static uint32_t bit_of(const struct sim_cluster *c, uint64_t node_id)
{
    for (unsigned i = 0; i < c->count; i++)
        if (c->servers[i].node_id == node_id) return 1u << i;
    return 0;
}

static uint64_t weight_of(const struct sim_cluster *c, uint64_t partition_id)
{
    for (const struct sim_server *s = c->servers; s < c->servers + c->count; s++) {
        const struct replica *r = s->ready && !s->gone ? replica_on(s, partition_id) : NULL;
        if (r != NULL && replica_leads(r)) return USE_COPY_BYTES + r->bytes;
    }
    return USE_COPY_BYTES;
}

static struct unit *unit_named(struct census *s, uint64_t id)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->units[i].id == id) return &s->units[i];
    s->units[s->count] = (struct unit){.id = id};
    return &s->units[s->count++];
}

/* Where people want the partition's tenant, unless those nodes are too few. */
static uint32_t home_of(const struct sim_cluster *c, const struct catalog *x, const struct catalog_partition *p)
{
    const char *on = catalog_tenant_on(x, catalog_table_of_rows(x, p->table), p);
    uint32_t nodes = 0;
    if (on[0] == 0 || catalog_nodes_on(x, on) < p->count) return UINT32_MAX;
    for (size_t i = 0; i < x->node_count; i++)
        if (catalog_is_on(on, &x->nodes[i])) nodes |= bit_of(c, x->nodes[i].id);
    return nodes;
}

/* Replicas from the id `since` on are new. */
static void count_partition(struct census *s, const struct sim_cluster *c, const struct catalog *x,
                            const struct catalog_partition *p, uint64_t since)
{
    const struct catalog_table *t = catalog_table_of_rows(x, p->table), *base = t != NULL ? catalog_base(x, t) : NULL;
    struct catalog_partition twin;
    struct catalog_set set;
    uint64_t weight = weight_of(c, p->id);
    s->borders = hash_u64(s->borders ^ p->id);
    s->reshapes = s->reshapes || p->split.at.slot != 0 || p->merge.with != 0;
    if (base != NULL && catalog_partition_of(x, base->rows, &p->lo, &twin)) {
        unit_named(s, twin.id)->bytes += weight;
        return;
    }
    bool of_set = catalog_set_of(x, p, &set);
    struct unit *u = unit_named(s, of_set ? set.replicas[0].id : p->id);
    u->of_set = of_set;
    u->bytes += of_set ? weight / set.count : weight;
    /* Meta's leader stays where it is, and which copy that is does not show here. */
    u->may_be = p->held || p->id == PARTITION_META ? 0 : home_of(c, x, p);
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        if (m->roles != 0) u->on |= bit_of(c, store_addr_node(m->store));
        u->made += m->replica_id >= since;
    }
}

/* last: the one before, whose count of new copies goes on; NULL: counting begins. */
static struct census census_take(struct sim_cluster *c, const struct census *last)
{
    const struct catalog *x = cluster_catalog(c);
    struct census s = {.layout.nodes = c->count,
                       .units = mem_alloc(catalog_count(x) * sizeof *s.units),
                       .next_replica = x->next_replica};
    struct catalog_partition p;
    for (unsigned i = 0; i < c->count; i++) {
        const struct catalog_node *n = catalog_node(x, c->servers[i].node_id);
        if (n != NULL && n->state == NODE_UP) s.up |= 1u << i;
        if (c->zones != 0) s.layout.zone_of[i] = (uint8_t)(i % c->zones);
    }
    for (unsigned z = 1; z < c->zones; z++) s.layout.region_of[z] = c->options.regions;
    for (struct catalog_at at = {0}; catalog_each(x, &at, &p);)
        count_partition(&s, c, x, &p, last != NULL ? last->next_replica : UINT64_MAX);
    for (size_t i = 0; last != NULL && last->borders == s.borders && i < s.count; i++)
        s.units[i].made += last->units[i].made;
    return s;
}

/* ---- balanced? ---- */

static int spread_of(uint32_t sites) { return __builtin_popcount(sites); }

/* Could the copy on one node be on the other, and all be as far apart as they are? A set's replicas stay in their regions. */
static bool may_move(const struct census *s, const struct unit *u, unsigned from, unsigned to)
{
    const struct layout *l = &s->layout;
    uint32_t then = (u->on & ~(1u << from)) | 1u << to;
    if (!(u->on >> from & 1) || !((s->up & u->may_be & ~u->on) >> to & 1)) return false;
    if (u->of_set && layout_regions(l, 1u << from) != layout_regions(l, 1u << to)) return false;
    return spread_of(layout_zones(l, then)) >= spread_of(layout_zones(l, u->on)) &&
           spread_of(layout_regions(l, then)) >= spread_of(layout_regions(l, u->on));
}

static bool is_balanced(const struct sim_cluster *c, const struct census *s, char *why, size_t size)
{
    uint64_t has[LAYOUT_NODES_MAX] = {0}, all = 0;
    for (const struct unit *u = s->units; u < s->units + s->count; u++)
        for (unsigned i = 0; i < c->count; i++) has[i] += (u->on >> i & 1) * u->bytes;
    for (unsigned i = 0; i < c->count; i++) all += has[i];
    uint64_t share = all / (uint64_t)MAX(spread_of(s->up), 1);
    for (const struct unit *u = s->units; u < s->units + s->count; u++)
        for (unsigned from = 0; from < c->count; from++)
            for (unsigned to = 0; to < c->count; to++) {
                if (has[from] <= has[to] + 2 * u->bytes + share / 10 || !may_move(s, u, from, to)) continue;
                snprintf(why, size,
                         "%s has %" PRIu64 " MiB and %s %" PRIu64 ", though partition %" PRIu64 " could move",
                         c->servers[from].host, has[from] >> 20, c->servers[to].host, has[to] >> 20, u->id);
                return false;
            }
    return true;
}

/* ---- moved too much? ---- */

static bool moved_little(const struct census *first, const struct census *last, struct sim_balance_counters *counters,
                         char *why, size_t size)
{
    struct placed *placed = mem_alloc(last->count * sizeof *placed);
    uint64_t moved = 0, largest = 0;
    ASSERT(first->borders == last->borders);
    for (size_t i = 0; i < last->count; i++) {
        const struct unit *u = &last->units[i];
        placed[i] = (struct placed){u->bytes, first->units[i].on, u->on};
        moved += u->made * u->bytes;
        largest = MAX(largest, u->bytes);
    }
    uint64_t least = least_moved(&last->layout, placed, last->count), bound = least + least / 5;
    mem_free(placed);
    counters->moved_bytes += moved;
    counters->least_bytes += least;
    counters->allowed += moved > bound;
    snprintf(why, size, "%" PRIu64 " MiB were moved, and %" PRIu64 " would have done", moved >> 20, least >> 20);
    return moved <= bound + largest;
}

/* Does meta remember so much load that it may be a reason to move? The least that has to be moved knows only of bytes. */
static bool remembers_load(const struct sim_cluster *c)
{
    uint64_t us = 0;
    struct plan_report r;
    for (const struct sim_server *s = c->servers; s < c->servers + c->count; s++) {
        const struct replica *meta = s->ready && !s->gone ? replica_on(s, PARTITION_META) : NULL;
        for (size_t at = 0; meta != NULL && replica_leads(meta) && leads_each(&s->node->control->reports, &at, &r);)
            us += r.busy;
    }
    return (double)us > USE_BUSY_SLACK * USE_BUSY_US;
}

/* ---- one change, until all rests ---- */

static bool is_settled(struct sim_cluster *c, const struct census *s, char *why, size_t size)
{
    snprintf(why, size, "a node is not ready, or the operator has no answer");
    return sim_cluster_ready(c) && !c->admin.busy && cluster_whole(c, false, why, size) && is_balanced(c, s, why, size);
}

/* What was asked for has not had any effect yet. Splits, merges and drops that are due by now change what there is to place, and a merge
 * moves copies for its own sake: what is moved counts from the last of them. */
static const char *come_to_rest(struct sim_cluster *c, const char *since, struct sim_balance_counters *counters)
{
    static char line[300];
    char why[200] = "";
    uint64_t began = world_now_ns(c->world), busy_ns = began;
    struct census first = census_take(c, NULL), last = census_take(c, NULL);
    bool loaded = false;
    while (world_now_ns(c->world) < busy_ns + REST_NS && busy_ns <= began + SOON_NS && c->finding[0] == 0) {
        world_run(c->world, STEP_NS);
        struct census now = census_take(c, &last);
        bool anew = now.reshapes || now.borders != last.borders, copies = now.next_replica != last.next_replica;
        if (!is_settled(c, &now, why, sizeof why) || anew || copies) busy_ns = world_now_ns(c->world);
        loaded = loaded || (copies && remembers_load(c));
        if (anew || copies) snprintf(why, sizeof why, "copies are still being made");
        mem_free(last.units);
        last = now;
        if (!anew) continue;
        mem_free(first.units);
        first = census_take(c, NULL);
        for (size_t i = 0; i < last.count; i++) last.units[i].made = 0;
    }
    bool soon = busy_ns <= began + SOON_NS,
         good = soon && (loaded || moved_little(&first, &last, counters, why, sizeof why));
    counters->loaded += loaded;
    mem_free(first.units);
    mem_free(last.units);
    counters->rests++;
    counters->took_ns_max = MAX(counters->took_ns_max, busy_ns - began);
    snprintf(line, sizeof line, "%safter %s, %s", soon ? "" : "no balance: 60 s ", since, why);
    diag(DIAG_INFO, "sim.balance took_ms=%" PRIu64 " found=\"%s\"", (uint64_t)((busy_ns - began) / NS_PER_MS), line);
    return c->finding[0] != 0 ? c->finding : good ? NULL : line;
}

const char *sim_balance_check(struct sim_cluster *c, struct sim_balance_counters *counters)
{
    c->left_alone = true; /* while anybody reads, load is remembered, and may stand against a move */
    const char *wrong = come_to_rest(c, "the clients finished", counters);
    if (wrong != NULL) return wrong;
    cluster_add(c, NULL);
    counters->joins++;
    if ((wrong = come_to_rest(c, "a last node joined", counters)) != NULL) return wrong;
    const struct sim_server *s;
    do s = &c->servers[rng_below(world_rng(c->world), c->count)];
    while (s->gone);
    bool asked = admin_drain_node(c, s->node_id, false);
    ASSERT(asked);
    wrong = come_to_rest(c, "a last node was drained", counters);
    counters->drains += cluster_drained(c) != NULL; /* it is refused where too few nodes or zones would be left */
    return wrong;
}
