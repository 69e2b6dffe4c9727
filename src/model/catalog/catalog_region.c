/* catalog_region.c - the cluster's regions: which goals their nodes can meet, and how far apart they are.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "model/catalog/catalog_home.h"

_Static_assert(HOME_REGION_MAX == CATALOG_SITE_MAX, "a home names the region of nodes");

int catalog_region_index(const struct catalog_regions *regions, const char *name)
{
    for (unsigned i = 0; i < regions->count; i++)
        if (strcmp(regions->at[i].name, name) == 0) return (int)i;
    return -1;
}

static bool stays(const struct catalog_node *n, uint64_t without_node)
{
    return n->state == NODE_UP && n->id != without_node && n->site.region[0] != 0;
}

static bool is_first_of_zone(const struct catalog *c, const struct catalog_node *n, uint64_t without_node)
{
    for (const struct catalog_node *other = c->nodes; n->site.zone[0] != 0 && other < n; other++)
        if (stays(other, without_node) && strcmp(other->site.zone, n->site.zone) == 0 &&
            strcmp(other->site.region, n->site.region) == 0)
            return false;
    return true;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct catalog_region *)a)->name, ((const struct catalog_region *)b)->name);
}

void catalog_regions(const struct catalog *c, uint64_t without_node, struct catalog_regions *out)
{
    out->count = 0;
    for (size_t i = 0; i < c->node_count; i++) {
        const struct catalog_node *n = &c->nodes[i];
        if (!stays(n, without_node)) continue;
        int index = catalog_region_index(out, n->site.region);
        if (index < 0 && out->count == CATALOG_REGIONS_MAX) continue;
        if (index < 0) out->at[index = (int)out->count++] = (struct catalog_region){.name = n->site.region};
        out->at[index].nodes++;
        out->at[index].zones += is_first_of_zone(c, n, without_node);
    }
    qsort(out->at, out->count, sizeof *out->at, by_name);
}

/* ---- goals ---- */

/* How many voters the regions can take, if none has more than `most`. */
static unsigned room_for_voters(const struct catalog_regions *regions, unsigned most)
{
    unsigned room = 0;
    for (unsigned i = 0; i < regions->count; i++) room += MIN(regions->at[i].nodes, most);
    return room;
}

/* Five where they fit: then the leader stays at home when a node there fails. */
static unsigned voters_to_survive_a_region(const struct catalog_regions *regions, int home, unsigned replicas)
{
    bool five = room_for_voters(regions, 2) >= 5 && (home < 0 || regions->at[home].nodes >= 2);
    return MAX(MIN(replicas, TABLE_REPLICAS_MAX) | 1u, five ? 5u : 3u);
}

unsigned home_voters(const struct catalog_regions *regions, const struct home *home, unsigned replicas)
{
    int index = catalog_region_index(regions, home->region);
    unsigned nodes = room_for_voters(regions, TABLE_REPLICAS_MAX);
    if (replicas == TABLE_ON_ALL_NODES) return 0;
    if (home->survive == SURVIVE_REGION) return MIN(voters_to_survive_a_region(regions, index, replicas), nodes);
    if (index >= 0) return MIN(replicas, regions->at[index].nodes);
    return home_in_every_region(home) ? MIN(replicas, nodes) : 0;
}

static enum status refuse_unknown(const struct catalog_regions *regions, const char *name, struct error *err)
{
    char names[200] = "";
    for (size_t i = 0, n = 0; i < regions->count && n < sizeof names; i++)
        n += (size_t)snprintf(names + n, sizeof names - n, "%s%s", i != 0 ? ", " : "", regions->at[i].name);
    return error_set(err, ST_DENIED, "no node is in region '%s': %s%s", name,
                     regions->count != 0 ? "the regions are " : "start the nodes with --region", names);
}

static enum status check_region_goal(const struct catalog_regions *regions, int home, unsigned replicas,
                                     struct error *err)
{
    unsigned voters = voters_to_survive_a_region(regions, home, replicas), room = room_for_voters(regions, voters / 2);
    if (regions->count < 3)
        return error_set(err, ST_DENIED, "surviving the loss of a region needs nodes in 3 regions, and they are in %u",
                         regions->count);
    if (room >= voters) return ST_OK;
    return error_set(err, ST_DENIED,
                     "surviving the loss of a region needs %u voters with at most %u in each region, and the nodes "
                     "have room for %u",
                     voters, voters / 2, room);
}

enum status home_check(const struct catalog_regions *regions, const struct home *home, unsigned replicas,
                       struct error *err)
{
    int index = catalog_region_index(regions, home->region);
    if (home->region[0] != 0 && index < 0) return refuse_unknown(regions, home->region, err);
    if (home->survive == SURVIVE_REGION) return check_region_goal(regions, index, replicas, err);
    if (index < 0)
        return home->survive == SURVIVE_ZONE ? error_set(err, ST_DENIED, "the goal 'zone' needs a home region") : ST_OK;
    const struct catalog_region *region = &regions->at[index];
    unsigned zones = MIN(replicas, 3);
    if (region->nodes >= replicas && region->zones >= zones) return ST_OK;
    return error_set(err, ST_DENIED,
                     "the goal 'zone' needs %u node%s in %u zone%s of region '%s', which has %u in %u: add nodes "
                     "there, or use the goal 'region'",
                     replicas, replicas == 1 ? "" : "s", zones, zones == 1 ? "" : "s", region->name, region->nodes,
                     region->zones);
}

unsigned home_range_replicas(const struct catalog_regions *regions, const struct home *home, unsigned of_table)
{
    return of_table <= 3 || of_table == TABLE_ON_ALL_NODES || home_check(regions, home, of_table, NULL) == ST_OK
               ? of_table
               : 3;
}

/* ---- round trips ---- */

static void name_round_trip(const char *a, const char *b, char out[40])
{
    bool rising = strcmp(a, b) < 0;
    uint64_t pair = hash64(bytes_str(rising ? b : a), hash64(bytes_str(rising ? a : b), 0));
    snprintf(out, 40, "round-trip-%016" PRIx64, pair);
}

uint64_t catalog_round_trip_us(const struct catalog *c, const char *a, const char *b)
{
    char name[40];
    name_round_trip(a, b, name);
    return strtoull(catalog_setting(c, name), NULL, 10);
}

void catalog_op_round_trip(struct buf *out, const char *a, const char *b, uint64_t us)
{
    char name[40], value[24];
    name_round_trip(a, b, name);
    snprintf(value, sizeof value, "%" PRIu64, us);
    catalog_op_setting(out, name, value);
}
