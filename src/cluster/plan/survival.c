/* survival.c - what would survive the loss of a region, and whether each goal is met.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/survival.h"

#include "base/buf_array.h"
#include "cluster/plan/plan.h"

_Static_assert(CATALOG_REGIONS_MAX <= 32, "a set of regions is a uint32_t");

void survival_init(struct outlook *s, const struct catalog *c)
{
    *s = (struct outlook){.catalog = c};
    catalog_regions(c, 0, &s->regions);
}

static bool is_up(const struct outlook *s, const struct catalog_node *n)
{
    return n != NULL && n->state != NODE_REMOVED && !s->is_down[MIN(n->id, CATALOG_NODES_MAX)];
}

unsigned survival_nodes_up(const struct outlook *s, unsigned region)
{
    unsigned count = 0;
    for (size_t i = 0; i < s->catalog->node_count; i++) {
        const struct catalog_node *n = &s->catalog->nodes[i];
        count += n->state == NODE_UP && is_up(s, n) && strcmp(n->site.region, s->regions.at[region].name) == 0;
    }
    return count;
}

struct voters {
    unsigned count, up;
    const struct catalog_node *live[RAFT_VOTERS_MAX];
};

static struct voters voters_of(const struct outlook *s, const struct catalog_partition *p)
{
    struct voters v = {0};
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        if (m->roles != RAFT_VOTER) continue;
        const struct catalog_node *n = catalog_node(s->catalog, store_addr_node(m->store));
        v.count++;
        if (is_up(s, n)) v.live[v.up++] = n;
    }
    return v;
}

static bool outlasts_region(const struct voters *v, const char *region)
{
    unsigned left = 0;
    for (unsigned i = 0; i < v->up; i++) left += strcmp(v->live[i]->site.region, region) != 0;
    return 2 * left > v->count;
}

static bool outlasts_zone_of(const struct voters *v, const struct catalog_node *n)
{
    unsigned left = 0;
    for (unsigned i = 0; i < v->up; i++)
        left += v->live[i] != n && (n->site.zone[0] == 0 || strcmp(v->live[i]->site.zone, n->site.zone) != 0);
    return 2 * left > v->count;
}

uint32_t survival_needed_regions(const struct outlook *s, uint32_t rows)
{
    const struct catalog_table *t = catalog_table_of_rows(s->catalog, rows);
    struct catalog_partition p;
    uint32_t needed = 0;
    if (s->regions.count == 0 || (t != NULL && t->is.by.kind == EVERYWHERE)) return 0;
    for (struct catalog_at at = {0}; catalog_each_of(s->catalog, rows, &at, &p);) {
        struct voters v = voters_of(s, &p);
        for (unsigned r = 0; r < s->regions.count; r++)
            needed |= (uint32_t)!outlasts_region(&v, s->regions.at[r].name) << r;
    }
    return needed;
}

/* ---- goals ---- */

const char *goal_state_name(enum goal_state state)
{
    static const char *const names[] = {"met", "moving", "at risk", "unmet"};
    return names[state];
}

/* With fewer than three voters, no goal promises to survive anything. */
static bool survives(const struct voters *v, const struct home *home)
{
    bool all = v->up != 0;
    if (v->count < 3 || (home->survive != SURVIVE_REGION && home->region[0] == 0)) return 2 * v->up > v->count;
    for (unsigned i = 0; i < v->up; i++)
        all = all && (home->survive == SURVIVE_REGION ? outlasts_region(v, v->live[i]->site.region)
                                                      : outlasts_zone_of(v, v->live[i]));
    return all;
}

static bool is_in_place(const struct outlook *s, const struct catalog_partition *p, const struct home *home)
{
    bool led_at_home = home->region[0] == 0;
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        const struct catalog_node *n = catalog_node(s->catalog, store_addr_node(m->store));
        bool at_home = n != NULL && (home->region[0] == 0 || strcmp(n->site.region, home->region) == 0);
        if (m->roles == 0 || (m->roles == RAFT_VOTER && !at_home && home->survive != SURVIVE_REGION)) return false;
        led_at_home = led_at_home || (at_home && plan_leads(p, m));
    }
    return led_at_home && p->count == plan_replicas(s->catalog, p);
}

static bool any_is_down(const struct outlook *s)
{
    for (size_t i = 0; i < s->catalog->node_count; i++)
        if (s->catalog->nodes[i].state != NODE_REMOVED && !is_up(s, &s->catalog->nodes[i])) return true;
    return false;
}

static enum goal_state state_of_partitions(const struct outlook *s, const struct goal *goal)
{
    const struct catalog *c = s->catalog;
    enum goal_state state = GOAL_MET;
    struct catalog_partition p;
    struct point border;
    for (struct catalog_at at = {0}; catalog_each_of(c, goal->table->rows, &at, &p);) {
        struct home home = catalog_home_at(c, goal->table, &p.lo);
        if (catalog_home_border_within(c, goal->table, &p, &border)) state = GOAL_MOVING;
        if (!home_equal(&home, &goal->home) || catalog_tenant_on(c, goal->table, &p)[0] != 0) continue;
        struct voters v = voters_of(s, &p);
        if (!survives(&v, &home) && any_is_down(s)) return GOAL_AT_RISK;
        if (!survives(&v, &home) || !is_in_place(s, &p, &home)) state = GOAL_MOVING;
    }
    return state;
}

static void report(const struct outlook *s, struct goal goal, void (*each)(void *ctx, const struct goal *goal),
                   void *ctx)
{
    struct error err;
    unsigned replicas = goal.table->is.replicas;
    if (goal.of_ranges) replicas = home_range_replicas(&s->regions, &goal.home, replicas);
    bool possible = home_check(&s->regions, &goal.home, replicas, &err) == ST_OK;
    goal.state = possible ? state_of_partitions(s, &goal) : GOAL_UNMET;
    if (goal.state == GOAL_UNMET) goal.reason = err.text;
    if (goal.state == GOAL_AT_RISK)
        goal.reason = goal.home.survive == SURVIVE_REGION ? "nodes are down: it would not survive the loss of a region"
                                                          : "nodes are down: it would not survive the loss of a zone";
    if (goal.home.survive == SURVIVE_UNSET && goal.home.region[0] != 0) goal.home.survive = SURVIVE_ZONE;
    each(ctx, &goal);
}

static bool is_among(const struct buf *homes, const struct home *home)
{
    for (size_t i = 0; i < BUF_COUNT(*homes, struct home); i++)
        if (home_equal(&BUF_ITEMS(*homes, struct home)[i], home)) return true;
    return false;
}

void survival_each_goal(const struct outlook *s, void (*each)(void *ctx, const struct goal *goal), void *ctx)
{
    const struct catalog *c = s->catalog;
    struct buf seen = {0};
    for (size_t i = 0; i < c->table_count; i++) {
        const struct catalog_table *t = &c->tables[i];
        if (!catalog_table_is_own(t)) continue;
        struct home of_table = catalog_table_home(c, t);
        struct home_range range;
        if (home_is_set(&of_table)) report(s, (struct goal){t, false, of_table}, each, ctx);
        buf_clear(&seen);
        for (struct reader in = reader_of(catalog_home_ranges(c, t->id)); home_range_next(&in, &range);) {
            home_inherit(&range.home, &of_table);
            if (is_among(&seen, &range.home)) continue;
            buf_put(&seen, &range.home, sizeof range.home);
            report(s, (struct goal){t, true, range.home}, each, ctx);
        }
    }
    buf_deinit(&seen);
}
