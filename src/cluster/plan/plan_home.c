/* plan_home.c - where the replicas of a partition with a home go, and where partitions are split for their homes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A goal gives each region a quota of voters. Each step swaps a voter that is beyond its region's quota, or whose node is gone, for
 * one in a region below its quota. Quotas count only nodes that are not lost. So the voters of a lost region are made in the others,
 * and go back when it returns. With the goal `zone` no other region has a quota, so the data stays at home, however few nodes are left. */
#include "cluster/plan/plan_home.h"

#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/plan/plan_step_internal.h"

#define STICKY_US 5000 /* a region counts as so much nearer for each voter that it has, so that noise moves nothing */

struct layout {
    unsigned quota[CATALOG_REGIONS_MAX], voters[CATALOG_REGIONS_MAX], learners[CATALOG_REGIONS_MAX];
    unsigned order[CATALOG_REGIONS_MAX]; /* the home, then the nearest first */
    unsigned all_voters;                 /* also those on nodes that leave or are lost */
};

static bool any_must_survive_a_region(const struct catalog *c)
{
    struct home_range range;
    for (size_t i = 0; i < c->table_count; i++) {
        if (c->tables[i].is.home.survive == SURVIVE_REGION) return true;
        for (struct reader in = reader_of(catalog_home_ranges(c, c->tables[i].id)); home_range_next(&in, &range);)
            if (range.home.survive == SURVIVE_REGION) return true;
    }
    return false;
}

/* What must survive a region needs the catalog to. Spreading over zones alone could give one region most of its voters. */
static struct home_goal goal_of_catalog(const struct catalog *c, const struct catalog_regions *regions)
{
    const struct home anywhere = {.survive = SURVIVE_REGION};
    unsigned voters = regions->count >= 3 && any_must_survive_a_region(c) ? home_voters(regions, &anywhere, 3) : 0;
    return (struct home_goal){.voters = voters, .replicas = voters, .region = -1};
}

struct home_goal home_goal_of(const struct catalog *c, const struct catalog_regions *regions,
                              const struct catalog_table *t, const struct catalog_partition *q)
{
    struct point border;
    if (q->id == PARTITION_META) return goal_of_catalog(c, regions);
    if (regions->count == 0 || t == NULL || t->is.by.kind == EVERYWHERE || catalog_tenant_on(c, t, q)[0] != 0)
        return (struct home_goal){0};
    struct home home = catalog_home_at(c, t, &q->lo);
    unsigned replicas = t->is.replicas;
    if (catalog_home_ranges(c, t->id).n != 0) replicas = home_range_replicas(regions, &home, replicas);
    struct home_goal goal = {.voters = home_voters(regions, &home, replicas),
                             .region = catalog_region_index(regions, home.region),
                             .every_region = home_in_every_region(&home),
                             .mixed = catalog_home_border_within(c, t, q, &border)};
    goal.only_at_home = goal.region >= 0 && home.survive != SURVIVE_REGION;
    unsigned at_home = goal.region < 0     ? 1
                       : goal.only_at_home ? goal.voters
                                           : MIN(regions->at[goal.region].nodes, MAX(goal.voters / 2, 1));
    unsigned with_voters = MIN(regions->count, 1 + goal.voters - at_home);
    goal.replicas = goal.voters + (goal.every_region ? regions->count - with_voters : 0);
    return goal;
}

static bool lasts(const struct use_node *n)
{
    return n != NULL && n->stays && n->health != PLAN_LOST && n->named_region >= 0;
}

void home_number_regions(struct planning *p)
{
    catalog_regions(p->in->catalog, 0, &p->regions);
    for (struct use_node *n = p->use.nodes; n < p->use.nodes + p->use.count; n++) {
        n->named_region = catalog_region_index(&p->regions, catalog_node(p->in->catalog, n->id)->site.region);
        if (lasts(n)) p->lasting_nodes[n->named_region]++;
    }
}

/* ---- quotas ---- */

static void order_regions(const struct planning *p, struct layout *l)
{
    int64_t distance[CATALOG_REGIONS_MAX];
    int home = p->goal.region;
    for (unsigned r = 0; r < p->regions.count; r++) {
        uint64_t us = home < 0 || p->goal.only_at_home
                          ? 0
                          : catalog_round_trip_us(p->in->catalog, p->regions.at[home].name, p->regions.at[r].name);
        distance[r] = (int)r == home ? INT64_MIN : (int64_t)us - (int64_t)l->voters[r] * STICKY_US;
        unsigned rank = r;
        for (; rank > 0 && distance[l->order[rank - 1]] > distance[r]; rank--) l->order[rank] = l->order[rank - 1];
        l->order[rank] = r;
    }
}

static void set_quotas(const struct planning *p, struct layout *l)
{
    const struct home_goal *goal = &p->goal;
    unsigned left = goal->voters;
    if (goal->region >= 0) {
        bool takes_all = goal->only_at_home || MUTATION("home_has_the_majority");
        l->quota[goal->region] = MIN(p->lasting_nodes[goal->region], takes_all ? left : MAX(left / 2, 1));
        left -= l->quota[goal->region];
    }
    if (goal->only_at_home && !MUTATION("zone_data_leaves_home")) return;
    for (unsigned round = 1; round <= goal->voters; round++)
        for (unsigned i = 0; i < p->regions.count && left != 0; i++) {
            unsigned r = l->order[i];
            if (l->quota[r] >= MIN(round, p->lasting_nodes[r])) continue;
            l->quota[r]++;
            left--;
        }
}

static void lay_out(const struct step *s, struct layout *l)
{
    *l = (struct layout){0};
    for (const struct catalog_replica *m = s->to.replicas; m < s->to.replicas + s->to.count; m++) {
        const struct use_node *n = holder_of(s->p, m);
        l->all_voters += m->roles == RAFT_VOTER;
        if (!lasts(n)) continue;
        l->voters[n->named_region] += m->roles == RAFT_VOTER;
        l->learners[n->named_region] += m->roles == RAFT_LEARNER;
    }
    order_regions(s->p, l);
    set_quotas(s->p, l);
}

static bool wants_learner(const struct planning *p, const struct layout *l, unsigned region)
{
    return p->goal.every_region && l->quota[region] == 0;
}

/* ---- steps ---- */

/* -1 lifts the bar. */
static void bar_all_but(struct planning *p, int region)
{
    for (struct use_node *n = p->use.nodes; n < p->use.nodes + p->use.count; n++)
        n->barred = region >= 0 && n->named_region != region;
}

static struct use_node *best_in(struct step *s, unsigned region, const struct catalog_replica *but)
{
    bar_all_but(s->p, (int)region);
    struct use_node *n = use_best(&s->p->use, &s->to, but, s->w);
    bar_all_but(s->p, -1);
    return n;
}

static struct use_node *next_place_in(struct step *s, unsigned region, const struct catalog_replica *but,
                                      bool *out_wait)
{
    bar_all_but(s->p, (int)region);
    struct use_node *n = step_next_place(s, but, out_wait);
    bar_all_but(s->p, -1);
    return n;
}

void home_place(struct step *s)
{
    struct layout l;
    struct use_node *n;
    lay_out(s, &l);
    for (unsigned r = 0; r < s->p->regions.count; r++)
        for (unsigned i = 0; i < l.quota[r] && (n = best_in(s, r, NULL)) != NULL; i++)
            step_put_replica(s, n, RAFT_VOTER);
    for (unsigned r = 0; r < s->p->regions.count && s->to.count != 0; r++)
        if (wants_learner(s->p, &l, r) && (n = best_in(s, r, NULL)) != NULL) step_put_replica(s, n, RAFT_LEARNER);
}

static bool answers(const struct planning *p, const struct catalog_replica *m)
{
    const struct use_node *n = holder_of(p, m);
    return n != NULL && plan_answers(n->health);
}

/* Would the group have a majority that answers without this voter, and with so many new ones? */
static bool can_spare(const struct step *s, const struct catalog_replica *goes, unsigned added)
{
    unsigned voters = added, alive = added;
    for (const struct catalog_replica *m = s->to.replicas; m < s->to.replicas + s->to.count; m++) {
        if (m == goes || m->roles != RAFT_VOTER) continue;
        voters++;
        alive += answers(s->p, m);
    }
    return voters != 0 && (2 * alive > voters || !answers(s->p, goes));
}

static bool is_gone(const struct use_node *n) { return n == NULL || n->health == PLAN_LOST; }

/* The voter that should go first. may_choose: also one whose node is well. NULL: none. */
static struct catalog_replica *misplaced_voter(struct step *s, const struct layout *l, bool done, bool may_choose)
{
    struct catalog_replica *worst = NULL;
    double most = 0;
    for (struct catalog_replica *m = s->to.replicas; m < s->to.replicas + s->to.count; m++) {
        const struct use_node *n = holder_of(s->p, m);
        if (m->roles != RAFT_VOTER) continue;
        if (!is_gone(n) && (!done || (!n->stays && s->p->use.leaders_leave))) continue; /* leaders first */
        if (lasts(n) && (!may_choose || l->voters[n->named_region] <= l->quota[n->named_region])) continue;
        double burden = step_burden(s, m, n != NULL ? use_crowd(&s->p->use, &s->to, m, n->zone) : 0);
        if (m->replica_id == s->to.preferred) burden -= 5e3;
        if (worst != NULL && burden <= most) continue;
        worst = m;
        most = burden;
    }
    return worst;
}

static struct catalog_replica *learner_in(struct step *s, unsigned region)
{
    for (struct catalog_replica *m = s->to.replicas; m < s->to.replicas + s->to.count; m++) {
        const struct use_node *n = holder_of(s->p, m);
        if (m->roles == RAFT_LEARNER && n != NULL && use_may_get(n) && n->named_region == (int)region) return m;
    }
    return NULL;
}

static void take_voter(struct step *s, const struct layout *l, struct catalog_replica *m)
{
    const struct use_node *n = holder_of(s->p, m);
    s->out->why = n != NULL && n->health == PLAN_LOST ? PLAN_LOST_COPY
                  : n == NULL || !n->stays            ? PLAN_LEAVE
                                                      : PLAN_REGION;
    if (!lasts(n)) use_expect(&s->p->use, &s->to, m, s->w, -1);
    bool keeps_reading = lasts(n) && wants_learner(s->p, l, (unsigned)n->named_region) &&
                         l->voters[n->named_region] + l->learners[n->named_region] == 1 && m->store != s->r->leader;
    if (keeps_reading) m->roles = RAFT_LEARNER;
    else step_take_replica(s, m);
}

/* A region below its quota gets a voter; in place of `goes`, unless the group has too few. */
static bool add_voter(struct step *s, const struct layout *l, struct catalog_replica *goes, bool *out_wait)
{
    if (l->all_voters < s->p->goal.voters && (goes == NULL || !is_gone(holder_of(s->p, goes)))) goes = NULL;
    else if (goes == NULL || !can_spare(s, goes, 1)) return false;
    for (unsigned i = 0; i < s->p->regions.count; i++) {
        unsigned r = l->order[i];
        bool wait = false;
        if (l->voters[r] >= l->quota[r]) continue;
        struct catalog_replica *learner = learner_in(s, r);
        struct use_node *to = learner == NULL ? next_place_in(s, r, goes, &wait) : NULL;
        *out_wait = *out_wait || wait;
        if (learner == NULL && to == NULL) continue;
        s->out->why = PLAN_MISSING;
        if (goes != NULL && l->all_voters > 1) take_voter(s, l, goes); /* an only voter goes once there is another */
        if (learner == NULL) {
            step_put_replica(s, to, RAFT_VOTER);
        } else {
            learner->roles = RAFT_VOTER;
            s->out->to_node = node_of(learner);
        }
        return true;
    }
    return false;
}

static bool step_learners(struct step *s, const struct layout *l)
{
    s->out->why = PLAN_REGION;
    for (struct catalog_replica *m = s->to.replicas; m < s->to.replicas + s->to.count; m++) {
        const struct use_node *n = holder_of(s->p, m);
        if (m->roles != RAFT_LEARNER) continue;
        if (lasts(n) && s->p->goal.every_region) {
            int r = n->named_region;
            if (l->learners[r] == 1 && (l->quota[r] == 0 || l->voters[r] < l->quota[r])) continue;
        }
        step_take_replica(s, m);
        return true;
    }
    for (unsigned r = 0; r < s->p->regions.count; r++) {
        bool wait;
        if (!wants_learner(s->p, l, r) || l->voters[r] + l->learners[r] != 0 || best_in(s, r, NULL) == NULL) continue;
        struct use_node *to = next_place_in(s, r, NULL, &wait);
        if (to == NULL) continue;
        step_put_replica(s, to, RAFT_LEARNER);
        return true;
    }
    return false;
}

/* A voter that shares its zone with another moves to a zone of its region that has fewer. */
static bool spread_over_zones(struct step *s)
{
    const struct use *use = &s->p->use;
    for (struct catalog_replica *m = s->to.replicas; m < s->to.replicas + s->to.count; m++) {
        const struct use_node *n = holder_of(s->p, m);
        bool wait;
        if (m->roles != RAFT_VOTER || !lasts(n)) continue;
        unsigned crowd = use_crowd(use, &s->to, m, n->zone);
        struct use_node *to = crowd > RAFT_VOTERS_MAX ? best_in(s, (unsigned)n->named_region, m) : NULL;
        if (to == NULL || use_crowd(use, &s->to, m, to->zone) >= crowd || !can_spare(s, m, 1)) continue;
        if (next_place_in(s, (unsigned)n->named_region, m, &wait) == NULL) return false;
        step_take_replica(s, m);
        step_put_replica(s, to, RAFT_VOTER);
        s->out->why = PLAN_SPREAD;
        return true;
    }
    return false;
}

bool home_step(struct step *s, bool done)
{
    struct layout l;
    bool wait = false, may_choose = done && !s->p->goal.mixed;
    lay_out(s, &l);
    struct catalog_replica *goes = misplaced_voter(s, &l, done, may_choose);
    if ((may_choose || goes != NULL) && add_voter(s, &l, goes, &wait)) return true;
    bool is_surplus = goes != NULL && (l.all_voters > s->p->goal.voters || holder_of(s->p, goes) == NULL);
    if (is_surplus && !wait && can_spare(s, goes, 0)) {
        take_voter(s, &l, goes);
        return true;
    }
    return may_choose && (step_learners(s, &l) || spread_over_zones(s));
}

/* ---- for others ---- */

size_t plan_home_splits(const struct plan_input *in, struct plan_step *out, size_t max)
{
    const struct catalog *c = in->catalog;
    struct catalog_partition p;
    size_t n = 0;
    if (c->homes == NULL || catalog_count(c) + c->map.split + max > CATALOG_PARTITIONS_MAX) return 0;
    for (const struct catalog_table *t = c->tables; t < c->tables + c->table_count; t++) {
        if (catalog_home_ranges(c, t->id).n == 0 || !catalog_may_split(c, t)) continue;
        for (struct catalog_at at = {0}; n < max && catalog_each_of(c, t->rows, &at, &p);) {
            struct plan_report report;
            struct point border;
            if (catalog_home_border_within(c, t, &p, &border) &&
                plan_at_rest(&p, leads_get(in->reports, p.id, &report)))
                out[n++] = (struct plan_step){p.id, p.epoch, border, 0};
        }
    }
    return n;
}

enum status plan_homes_may_lose(const struct catalog *c, uint64_t node_id, struct error *err)
{
    struct catalog_regions now, then;
    struct error unmet;
    catalog_regions(c, 0, &now);
    catalog_regions(c, node_id, &then);
    for (const struct catalog_table *t = c->tables; t < c->tables + c->table_count; t++)
        if (catalog_table_is_own(t) && catalog_check_homes(c, t, &now, &unmet) == ST_OK &&
            catalog_check_homes(c, t, &then, &unmet) != ST_OK)
            return error_set(err, ST_DENIED,
                             "without it, table '%s' would miss its goal (--force accepts that): %.300s", t->is.name,
                             unmet.text);
    return ST_OK;
}
