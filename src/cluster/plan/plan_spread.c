/* plan_spread.c - gives the busy groups of a table that has outgrown a thread (growth.h) threads of their own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The other balancers weigh nodes and stores apart, mostly by size, and follow load over a minute. Here only threads and CPU time
 * count. A thread's cost is the weight of its leaders, and a part of that of its followers. A leader or a replica moves if the thread that
 * it leaves still costs clearly more than the one that it goes to. Each move therefore lowers the sum of the squares of the
 * costs, and noise in the weights moves nothing back.
 *
 * These moves are not throttled (throttle.h): a saturated thread delays more requests than they do. */
#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/plan/plan_step_internal.h"
#include "model/catalog/catalog_database.h"

#define FOLLOWER_PART 0.4 /* of its leader's weight: it logs and applies, but neither locks nor answers */
#define SIZE_USE_MAX  1.5 /* a node gets a large replica until it has so many times its share of the data */
#define LARGE_BYTES   (1u << 30)

struct threads {
    double *cost_us;
    uint16_t count;
};

struct spread_plan {
    struct threads *nodes; /* as in use.nodes */
    size_t node_count;
};

static double *cost_at(const struct planning *p, const struct spread_plan *plan, store_addr_t store)
{
    const struct use_node *n = use_node(&p->use, store_addr_node(store));
    if (n == NULL) return NULL;
    const struct threads *threads = &plan->nodes[n - p->use.nodes];
    return &threads->cost_us[store_addr_store(store) % threads->count];
}

static double weight_of(const struct catalog_partition *q, const struct catalog_replica *m, double leader_us)
{
    return plan_leads(q, m) ? leader_us : leader_us * FOLLOWER_PART;
}

struct spread_plan *spread_plan_new(const struct planning *p)
{
    struct catalog_partition q;
    struct plan_report r;
    if (!p->use.has_spread) return NULL;
    struct spread_plan *plan = mem_alloc(sizeof *plan);
    *plan = (struct spread_plan){mem_alloc((p->use.count + 1) * sizeof *plan->nodes), p->use.count};
    for (size_t i = 0; i < plan->node_count; i++) {
        const struct use_node *n = &p->use.nodes[i];
        const struct plan_threads *said = p->in->threads != NULL ? p->in->threads(p->in->ctx, n->id) : NULL;
        uint16_t count = said != NULL && said->count != 0 ? MIN(said->count, n->stores) : n->stores;
        plan->nodes[i] = (struct threads){mem_zalloc(MAX(count, 1u) * sizeof(double)), MAX(count, 1)};
    }
    for (struct catalog_at at = {0}; catalog_each(p->in->catalog, &at, &q);) {
        if (leads_get(p->in->reports, q.id, &r) == NULL) continue;
        double us = r.growth.weight_us != 0 ? r.growth.weight_us : (double)r.busy;
        for (const struct catalog_replica *m = q.replicas; m < q.replicas + q.count; m++) {
            double *cost = cost_at(p, plan, m->store);
            if (cost != NULL && m->roles != 0) *cost += weight_of(&q, m, us);
        }
    }
    return plan;
}

void spread_plan_free(struct spread_plan *plan)
{
    if (plan == NULL) return;
    for (size_t i = 0; i < plan->node_count; i++) mem_free(plan->nodes[i].cost_us);
    mem_free(plan->nodes);
    mem_free(plan);
}

/* Left to the other rules are clones, which share files; partitions of placed tables with clients of their own; and a single replica
 * among several nodes, which takes two changes to move. */
bool spread_places(const struct planning *p, const struct catalog_partition *q, const struct plan_report *r)
{
    const struct catalog *c = p->in->catalog;
    if (r == NULL || !r->growth.is_spread || families_tie(&p->use.families, q->id) != NULL) return false;
    const struct catalog_table *t = catalog_table_of_rows(c, q->table);
    if (r->demand.clients_node != 0 && p->up_nodes > 1 && !catalog_prefers_one_group(c, t)) return false;
    return t != NULL && catalog_base(c, t) == NULL && (p->up_nodes == 1 || t->is.replicas > 1);
}

bool spread_is_measured(const struct planning *p, const struct catalog_partition *q)
{
    struct plan_report r;
    return leads_get(p->in->reports, q->id, &r) != NULL && r.growth.is_spread && r.growth.weight_us == 0;
}

/* Half of what it lowers the sum of squares by, beyond a slack; not above 0: it is not worth it. */
static double gain_of(double from_us, double to_us, double moved_us)
{
    double left_us = from_us - moved_us, slack_us = USE_BUSY_SLACK * left_us + moved_us / 10;
    return moved_us * (left_us - to_us - (MUTATION("spread_without_slack") ? 0 : slack_us));
}

static bool is_at_home(const struct planning *p, const struct use_node *n)
{
    return p->goal.voters == 0 || p->goal.region < 0 || n->named_region == p->goal.region;
}

static bool move_leader(struct step *s)
{
    struct planning *p = s->p;
    struct catalog_partition *q = &s->to;
    const struct catalog_replica *leader = q->replicas, *best = NULL;
    while (leader < q->replicas + q->count && !plan_leads(q, leader)) leader++;
    if (leader == q->replicas + q->count) return false;
    double us = s->r->growth.weight_us * (1 - FOLLOWER_PART), *from = cost_at(p, p->spread, leader->store), most = 0;
    for (const struct catalog_replica *m = q->replicas; m < q->replicas + q->count; m++) {
        const struct use_node *n = holder_of(p, m);
        if (m == leader || m->roles != RAFT_VOTER || use_is_slow(n) || !is_at_home(p, n)) continue;
        double gain = gain_of(*from, *cost_at(p, p->spread, m->store), us);
        if (gain <= most) continue;
        most = gain;
        best = m;
    }
    if (best == NULL) return false;
    *from -= us;
    *cost_at(p, p->spread, best->store) += us;
    use_lead(&p->use, holder_of(p, leader), s->w, -1);
    use_lead(&p->use, holder_of(p, best), s->w, 1);
    q->preferred = best->replica_id;
    s->out->why = PLAN_GROWTH_LEAD;
    s->out->from_node = node_of(leader);
    s->out->to_node = node_of(best);
    return true;
}

/* A leader's replica changes only its store. To change its node it first hands over, so that clients wait for one election. */
static bool may_go_to(const struct step *s, const struct catalog_replica *m, const struct use_node *to)
{
    const struct planning *p = s->p;
    const struct catalog_partition *q = &s->to;
    const struct use_node *from = holder_of(p, m);
    if (!use_may_get(to) || use_is_slow(to) || to->barred || step_is_full(s, to)) return false;
    if (to == from) return store_plan_has_room(p, to->id, s->r);
    if (plan_leads(q, m) || wanted_on_node(q, to->id) != NULL) return false;
    if (p->goal.voters != 0 && to->named_region != from->named_region) return false;
    if (use_crowd(&p->use, q, m, to->zone) > use_crowd(&p->use, q, m, from->zone)) return false;
    return s->w.size < LARGE_BYTES || use_size(to) + s->w.size * to->per_size <= MAX(SIZE_USE_MAX, use_size(from));
}

struct replica_move {
    struct catalog_replica *replica; /* NULL: none gains anything */
    struct use_node *to;
    uint16_t store;
    double gain;
};

static void find_better_move(struct step *s, struct catalog_replica *m, struct replica_move *best)
{
    struct planning *p = s->p;
    double us = weight_of(&s->to, m, s->r->growth.weight_us), from_us = *cost_at(p, p->spread, m->store);
    for (size_t i = 0; i < p->use.count; i++) {
        const struct threads *threads = &p->spread->nodes[i];
        uint16_t idlest = 0;
        for (uint16_t k = 1; k < threads->count; k++)
            if (threads->cost_us[k] < threads->cost_us[idlest]) idlest = k;
        double gain = gain_of(from_us, threads->cost_us[idlest], us);
        if (gain > best->gain && may_go_to(s, m, &p->use.nodes[i]))
            *best = (struct replica_move){m, &p->use.nodes[i], idlest, gain};
    }
}

static bool move_replica(struct step *s)
{
    struct planning *p = s->p;
    struct catalog_partition *q = &s->to;
    struct replica_move best = {0};
    for (struct catalog_replica *m = q->replicas; q->count < RAFT_MEMBERS_MAX && m < q->replicas + q->count; m++)
        if (m->roles == RAFT_VOTER) find_better_move(s, m, &best);
    if (best.replica == NULL) return false;
    double us = weight_of(q, best.replica, s->r->growth.weight_us);
    store_addr_t store = store_addr(best.to->id, best.store);
    *cost_at(p, p->spread, best.replica->store) -= us;
    *cost_at(p, p->spread, store) += us;
    if (best.to->id == node_of(best.replica)) {
        step_change_store(s, best.replica, best.store);
        use_arrive(best.to, s->w, s->is_branch);
        s->out->why = PLAN_STORE_LOAD;
        return true;
    }
    step_take_replica(s, best.replica);
    step_put_replica(s, best.to, RAFT_VOTER);
    q->replicas[q->count - 1].store = store;
    s->out->why = PLAN_GROWTH_COPY;
    return true;
}

bool spread_step(struct step *s)
{
    const struct planning *p = s->p;
    const struct catalog_table *t = catalog_table_of_rows(p->in->catalog, s->to.table);
    ASSERT(p->spread != NULL && s->r->growth.is_spread);
    if (s->r->growth.weight_us == 0 || p->use.leaders_leave || !store_plan_may_move(p, t, &s->to, s->r)) return false;
    /* A change of leader would discard a copy that has begun. */
    for (const struct catalog_replica *m = s->to.replicas; m < s->to.replicas + s->to.count; m++)
        if (plan_leads(&s->to, m) && m->store != s->r->leader) return false;
    return move_leader(s) || move_replica(s);
}
