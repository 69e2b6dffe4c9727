/* node_regions.c - what a node says of regions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/node_regions.h"

#include "base/mem.h"
#include "cluster/plan/survival.h"
#include "node/admin/table_names.h"

#define NOTED_CHANGE_US 4000 /* and a fifth: less is noise, and not worth a change of the catalog */

struct goal_page {
    struct json *json;
    const struct shard *shard;
};

static void put_goal(void *ctx, const struct goal *goal)
{
    const struct goal_page *page = ctx;
    struct json *j = page->json;
    json_begin_object(j, NULL);
    put_qualified_name(j, "table", page->shard, goal->table);
    json_put_bool(j, "some_keys", goal->of_ranges);
    json_put_text(j, "home", goal->home.region);
    json_put_text(j, "survive", home_show(&goal->home, HOME_FIELD_SURVIVE));
    json_put_bool(j, "every_region", home_in_every_region(&goal->home));
    json_put_text(j, "state", goal_state_name(goal->state));
    json_put_text(j, "reason", goal->reason);
    json_end_object(j);
}

/* needed: survival_needed_regions of each table, and last of the catalog. */
static void put_region(struct json *j, const struct shard *s, const struct outlook *outlook, unsigned index,
                       const uint32_t *needed)
{
    const struct catalog *c = outlook->catalog;
    const struct catalog_region *region = &outlook->regions.at[index];
    json_begin_object(j, NULL);
    json_put_text(j, "name", region->name);
    json_put_u64(j, "nodes", region->nodes);
    json_put_u64(j, "nodes_up", survival_nodes_up(outlook, index));
    json_put_u64(j, "zones", region->zones);
    json_begin_array(j, "round_trips");
    for (const struct catalog_region *to = outlook->regions.at; to < outlook->regions.at + outlook->regions.count;
         to++) {
        uint64_t us = to != region ? catalog_round_trip_us(c, region->name, to->name) : 0;
        if (us == 0) continue;
        json_begin_object(j, NULL);
        json_put_text(j, "to", to->name);
        json_put_u64(j, "us", us);
        json_end_object(j);
    }
    json_end_array(j);
    json_put_bool(j, "loss_stops_catalog", needed[c->table_count] >> index & 1);
    json_begin_array(j, "loss_stops_tables");
    for (size_t i = 0; i < c->table_count; i++)
        if (needed[i] >> index & 1) put_qualified_name(j, NULL, s, &c->tables[i]);
    json_end_array(j);
    json_end_object(j);
}

void put_regions(struct json *j, const struct shard *s, const struct node_report *r)
{
    const struct catalog *c = s->catalog;
    struct outlook outlook;
    if (c == NULL) return;
    survival_init(&outlook, c);
    for (size_t i = 0; i < r->node_count; i++)
        outlook.is_down[MIN(r->nodes[i].node_id, CATALOG_NODES_MAX)] = r->nodes[i].is.state == SWIM_DOWN;
    uint32_t *needed = mem_zalloc((c->table_count + 1) * sizeof *needed);
    for (size_t i = 0; i < c->table_count; i++)
        if (catalog_table_is_own(&c->tables[i])) needed[i] = survival_needed_regions(&outlook, c->tables[i].rows);
    needed[c->table_count] = survival_needed_regions(&outlook, TABLE_CATALOG);
    json_begin_array(j, "regions");
    for (unsigned i = 0; i < outlook.regions.count; i++) put_region(j, s, &outlook, i, needed);
    json_end_array(j);
    mem_free(needed);
    json_begin_array(j, "goals");
    survival_each_goal(&outlook, put_goal, &(struct goal_page){j, s});
    json_end_array(j);
}

/* ---- round trips ---- */

static bool is_up_in(const struct shard *s, const struct catalog_node *n, const char *region, struct swim_health *out)
{
    return n->state == NODE_UP && strcmp(n->site.region, region) == 0 && control_health(s->node->control, n->id, out) &&
           out->state != SWIM_DOWN;
}

/* Delays only add to a distance, so the least of all measures is the best. 0: there is none. */
static uint64_t round_trip_us(const struct shard *s, const char *region)
{
    uint64_t least_ns = UINT64_MAX;
    for (size_t i = 0; i < s->catalog->node_count; i++) {
        const struct catalog_node *n = &s->catalog->nodes[i];
        struct swim_health health;
        uint64_t mesh_ns = 0;
        if (!is_up_in(s, n, region, &health)) continue;
        if (health.rtt_ns != 0) least_ns = MIN(least_ns, health.rtt_ns);
        if (mesh_reaches(s->mesh, n->id, &mesh_ns) && mesh_ns != 0) least_ns = MIN(least_ns, mesh_ns);
    }
    return least_ns != UINT64_MAX ? least_ns / NS_PER_US + 1 : 0;
}

void note_round_trips(struct shard *s)
{
    const struct catalog *c = s->catalog;
    const struct catalog_node *self = catalog_node(c, s->node_id);
    struct catalog_regions regions;
    struct swim_health health;
    if (self == NULL || self->state != NODE_UP || self->site.region[0] == 0) return;
    for (const struct catalog_node *n = c->nodes; n < self; n++)
        if (is_up_in(s, n, self->site.region, &health)) return;
    catalog_regions(c, 0, &regions);
    for (const struct catalog_region *to = regions.at; to < regions.at + regions.count; to++) {
        uint64_t us = strcmp(to->name, self->site.region) > 0 ? round_trip_us(s, to->name) : 0;
        uint64_t noted = catalog_round_trip_us(c, self->site.region, to->name);
        if (us == 0 || (noted != 0 && MAX(us, noted) - MIN(us, noted) < MAX(noted / 5, NOTED_CHANGE_US))) continue;
        struct buf op = {0};
        catalog_op_round_trip(&op, self->site.region, to->name, us);
        shard_propose(s, CATALOG_SETTING, buf_view(&op), NS_PER_S);
        buf_deinit(&op);
    }
}
