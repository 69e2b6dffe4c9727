/* least_moved.c - the fewest bytes that have to be copied, as a minimum-cost flow.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A placement is a flow of bytes: from each partition to regions, on to their zones, on to their nodes. A byte costs 1 on a node that
 * did not have its partition before the event. The plan's outcome is one such flow. Sending bytes round a cycle of its residual graph
 * leaves each node and each partition with as much as it has; once no cycle has a negative cost, the flow is the cheapest (Klein, 1967).
 * Replicas may be divided in it, so no plan moves less. */
#include "cluster/plan/testing/least_moved.h"

#include <limits.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/status.h"

/* Vertices: the nodes, then for each partition itself, its regions and its zones. */
enum {
    PARTITION_VERTICES = 1 + LAYOUT_REGIONS_MAX + LAYOUT_ZONES_MAX,
    PARTITION_ARCS = 2 * (LAYOUT_REGIONS_MAX + LAYOUT_ZONES_MAX + LAYOUT_NODES_MAX),
};
#define NONE UINT_MAX

struct flow {
    struct arc {
        unsigned from, to;
        int cost;
        uint64_t room; /* bytes */
    } * arcs;          /* i ^ 1 is the reverse of i */
    unsigned count;
    struct vertex { /* of one search for a cycle */
        int distance;
        unsigned via;  /* the arc that leads to it, or NONE */
        unsigned walk; /* the last one of on_cycle that passed it */
    } * vertices;
    unsigned vertex_count, walks;
    int64_t cost;
};

/* Replicas of a partition: on an arc, and how many there may be. */
struct share {
    unsigned has, least, most;
};

uint32_t layout_zones(const struct layout *l, uint32_t nodes)
{
    uint32_t zones = 0;
    for (unsigned i = 0; i < l->nodes; i++) zones |= (nodes >> i & 1) << l->zone_of[i];
    return zones;
}

uint32_t layout_regions(const struct layout *l, uint32_t nodes)
{
    uint32_t regions = 0;
    for (unsigned i = 0; i < l->nodes; i++) regions |= (nodes >> i & 1) << l->region_of[l->zone_of[i]];
    return regions;
}

static void flow_add(struct flow *f, unsigned from, unsigned to, int cost, struct share s, uint64_t bytes)
{
    ASSERT(s.least <= s.has && s.has <= s.most);
    f->arcs[f->count++] = (struct arc){from, to, cost, (s.most - s.has) * bytes};
    f->arcs[f->count++] = (struct arc){to, from, -cost, (s.has - s.least) * bytes};
    f->cost += cost * (int64_t)(s.has * bytes);
}

/* Of a zone or a region, if the partition is to be in as many of them as it is. */
static struct share site_share(unsigned has, unsigned copies, unsigned in, unsigned all)
{
    return (struct share){has, in == all, copies - (unsigned)__builtin_popcount(in) + 1};
}

/* all: the nodes that have any replica. */
static void flow_add_partition(struct flow *f, const struct layout *l, const struct placed *p, uint32_t all)
{
    unsigned source = f->vertex_count, regions = source + 1, zones = regions + LAYOUT_REGIONS_MAX;
    unsigned in_zone[LAYOUT_ZONES_MAX] = {0}, in_region[LAYOUT_REGIONS_MAX] = {0};
    unsigned copies = (unsigned)__builtin_popcount(p->on);
    uint32_t all_zones = layout_zones(l, all), all_regions = layout_regions(l, all);
    f->vertex_count += PARTITION_VERTICES;
    for (unsigned i = 0; i < l->nodes; i++) {
        unsigned has = p->on >> i & 1, zone = l->zone_of[i];
        flow_add(f, zones + zone, i, !(p->was_on >> i & 1), (struct share){has, 0, 1}, p->bytes);
        in_zone[zone] += has;
        in_region[l->region_of[zone]] += has;
    }
    for (unsigned z = 0; z < LAYOUT_ZONES_MAX; z++)
        if (all_zones >> z & 1)
            flow_add(f, regions + l->region_of[z], zones + z, 0,
                     site_share(in_zone[z], copies, layout_zones(l, p->on), all_zones), p->bytes);
    for (unsigned r = 0; r < LAYOUT_REGIONS_MAX; r++)
        if (all_regions >> r & 1)
            flow_add(f, source, regions + r, 0, site_share(in_region[r], copies, layout_regions(l, p->on), all_regions),
                     p->bytes);
}

static unsigned before(const struct flow *f, unsigned v) { return f->arcs[f->vertices[v].via].from; }

/* A vertex on a cycle of the arcs `via`, or NONE. */
static unsigned on_cycle(struct flow *f)
{
    unsigned earlier = f->walks;
    for (unsigned start = 0; start < LAYOUT_NODES_MAX; start++) { /* each cycle passes a node */
        unsigned v = start, walk = ++f->walks;
        for (; f->vertices[v].walk <= earlier && f->vertices[v].via != NONE; v = before(f, v))
            f->vertices[v].walk = walk;
        if (f->vertices[v].walk == walk) return v;
    }
    return NONE;
}

/* Finds a cycle of negative cost (Bellman-Ford) and sends round it what fits. False: there is none. */
static bool flow_improve(struct flow *f)
{
    struct vertex *at = f->vertices;
    unsigned first;
    for (unsigned v = 0; v < f->vertex_count; v++) at[v] = (struct vertex){.via = NONE};
    while ((first = on_cycle(f)) == NONE) {
        bool shorter = false;
        for (unsigned i = 0; i < f->count; i++) {
            const struct arc *a = &f->arcs[i];
            if (a->room == 0 || at[a->from].distance + a->cost >= at[a->to].distance) continue;
            at[a->to].distance = at[a->from].distance + a->cost;
            at[a->to].via = i;
            shorter = true;
        }
        if (!shorter) return false;
    }
    uint64_t bytes = UINT64_MAX;
    unsigned v = first;
    do bytes = MIN(bytes, f->arcs[at[v].via].room);
    while ((v = before(f, v)) != first);
    do {
        f->arcs[at[v].via].room -= bytes;
        f->arcs[at[v].via ^ 1].room += bytes;
        f->cost += f->arcs[at[v].via].cost * (int64_t)bytes;
    } while ((v = before(f, v)) != first);
    return true;
}

uint64_t least_moved(const struct layout *l, const struct placed *partitions, size_t count)
{
    struct flow f = {.arcs = mem_alloc((count * PARTITION_ARCS + 1) * sizeof *f.arcs),
                     .vertices = mem_alloc((LAYOUT_NODES_MAX + count * PARTITION_VERTICES) * sizeof *f.vertices),
                     .vertex_count = LAYOUT_NODES_MAX};
    uint32_t all = 0;
    ASSERT(l->nodes <= LAYOUT_NODES_MAX);
    for (size_t i = 0; i < count; i++) all |= partitions[i].on;
    for (size_t i = 0; i < count; i++) flow_add_partition(&f, l, &partitions[i], all);
    while (flow_improve(&f)) continue;
    mem_free(f.arcs);
    mem_free(f.vertices);
    ASSERT(f.cost >= 0);
    return (uint64_t)f.cost;
}
