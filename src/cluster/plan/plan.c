/* plan.c - decides where replicas should be: which change of the catalog comes next.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/plan.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/control/move.h"
#include "cluster/plan/plan_colocate.h"
#include "cluster/plan/plan_merge.h"
#include "cluster/plan/plan_step_internal.h"
#include "model/catalog/catalog_family.h"
#include "model/catalog/catalog_replaced.h"
#include "model/catalog/catalog_stores.h"
#include "table/replica_sets.h"

#define LEADER_GAIN      0.5 /* moving the replica that serves clients costs an election, too: a follower goes first */
#define SLOW_LEADER_COST 1e9 /* beyond any gain: a slow node leads only where somebody must, and nobody else can */

const char *plan_why_text(enum plan_why why)
{
    static const char *const texts[] = {"new table",
                                        "copy has left",
                                        "the node of its leader leaves",
                                        "the node leaves",
                                        "the node is lost",
                                        "a copy is missing",
                                        "one copy too many",
                                        "becomes a voter",
                                        "becomes a learner",
                                        "goes with its table",
                                        "its tenant's place",
                                        "its home",
                                        "zones",
                                        "use",
                                        "leaders",
                                        "its clients",
                                        "its clients",
                                        "load of stores",
                                        "size of stores",
                                        "a saturated thread",
                                        "a saturated thread"};
    ASSERT((unsigned)why < ARRAY_COUNT(texts));
    return texts[why];
}

static bool is_lost(const struct plan_input *in, const struct catalog_replica *r)
{
    const struct catalog_node *n = catalog_node(in->catalog, node_of(r));
    return n == NULL || n->state == NODE_REMOVED || in->health(in->ctx, n->id) == PLAN_LOST;
}

/* The one copy that votes; NULL: there are several. It leads without being preferred. */
static const struct catalog_replica *only_voter(const struct catalog_partition *q)
{
    const struct catalog_replica *only = NULL;
    for (size_t i = 0; i < q->count; i++) {
        if (q->replicas[i].roles != RAFT_VOTER) continue;
        if (only != NULL) return NULL;
        only = &q->replicas[i];
    }
    return only;
}

bool plan_leads(const struct catalog_partition *q, const struct catalog_replica *m)
{
    return q->preferred == m->replica_id || only_voter(q) == m ||
           (m->roles == RAFT_VOTER && q->preferred != 0 && catalog_preferred(q) == m->replica_id);
}

const struct catalog_table *plan_base(const struct catalog *c, uint32_t rows)
{
    const struct catalog_table *t = catalog_table_of_rows(c, rows);
    return t != NULL ? catalog_base(c, t) : NULL;
}

unsigned plan_up_nodes(const struct catalog *c)
{
    unsigned n = 0;
    for (size_t i = 0; i < c->node_count; i++)
        n += c->nodes[i].state == NODE_UP && !catalog_node_is_replaced(c, &c->nodes[i]);
    return n;
}

static unsigned replicas_with(const struct catalog *c, const struct catalog_partition *p, unsigned nodes)
{
    if (p->id == PARTITION_META) return nodes >= 5 ? 5 : nodes >= 3 ? 3 : MAX(nodes, 1);
    const struct catalog_table *t = catalog_table_of_rows(c, p->table);
    unsigned wanted = t != NULL && t->is.by.kind != EVERYWHERE ? t->is.replicas : 1;
    return wanted == TABLE_ON_ALL_NODES ? nodes : MIN(wanted, nodes);
}

static struct home_goal goal_of(const struct catalog *c, const struct catalog_partition *p)
{
    struct catalog_regions regions;
    const struct catalog_table *t = catalog_table_of_rows(c, p->table);
    struct home home = catalog_home_at(c, t, &p->lo);
    if (!home_is_set(&home) && p->id != PARTITION_META) return (struct home_goal){0};
    catalog_regions(c, 0, &regions);
    return home_goal_of(c, &regions, t, p);
}

unsigned plan_replicas(const struct catalog *c, const struct catalog_partition *p)
{
    struct home_goal goal = goal_of(c, p);
    return goal.voters != 0 ? goal.replicas : replicas_with(c, p, plan_up_nodes(c));
}

/* More voters than TABLE_REPLICAS_MAX make each write wait for more disks, and protect it no better. Two voters of meta would stop
 * it with the loss of either node: its second replica is a learner, from which `cairn recover` can go on. */
static unsigned voters_among(const struct catalog_partition *p, unsigned replicas)
{
    return p->id == PARTITION_META && replicas == 2 ? 1 : MIN(replicas, TABLE_REPLICAS_MAX);
}

unsigned plan_voters(const struct catalog *c, const struct catalog_partition *p)
{
    unsigned homed = goal_of(c, p).voters;
    return homed != 0 ? homed : voters_among(p, replicas_with(c, p, plan_up_nodes(c)));
}

static bool has_node(const struct catalog_partition *q, uint64_t node_id)
{
    for (size_t i = 0; i < q->count; i++)
        if (node_of(&q->replicas[i]) == node_id) return true;
    return false;
}

static const struct raft_member *member(const struct plan_report *r, uint64_t replica_id)
{
    return r != NULL ? raft_config_find(&r->config, replica_id) : NULL;
}

/* Does the group have exactly the members that the catalog wants? */
bool plan_settled(const struct catalog_partition *q, const struct plan_report *r)
{
    if (r == NULL || raft_config_joint(&r->config)) return false;
    for (size_t i = 0; i < q->count; i++) {
        const struct raft_member *m = member(r, q->replicas[i].replica_id);
        uint8_t roles = m != NULL ? m->roles & (uint8_t)~RAFT_BEHIND : 0;
        if (roles != q->replicas[i].roles) return false;
    }
    return true;
}

/* ---- one step of one partition: false, and nothing changed, if there is none of its kind ---- */

/* Is nothing left of a copy that is no member any more? A node that is away looks for what it has left when it comes back. */
static bool is_freed(const struct plan_input *in, const struct catalog_replica *m)
{
    return in->freed == NULL || MUTATION("copy_forgotten_before_freed") || map_get(in->freed, m->replica_id) != NULL ||
           !plan_answers(in->health(in->ctx, node_of(m)));
}

/* What is no member any more is freed by its node first. */
static bool drop_removed(struct step *s)
{
    struct catalog_partition *q = &s->to;
    size_t kept = 0;
    bool changed = false;
    q->preferred = catalog_preferred(q);
    for (size_t i = 0; i < q->count; i++) {
        struct catalog_replica m = q->replicas[i];
        if (m.roles == 0 && member(s->r, m.replica_id) == NULL) {
            changed = changed || !m.left || is_freed(s->p->in, &m);
            if (is_freed(s->p->in, &m)) continue;
            m.left = true;
        }
        q->replicas[kept++] = m;
    }
    q->count = (uint16_t)kept;
    s->out->why = PLAN_FORGET;
    return changed;
}

static unsigned wanted_members(const struct catalog_partition *q)
{
    unsigned n = 0;
    for (size_t i = 0; i < q->count; i++) n += q->replicas[i].roles != 0;
    return n;
}

/* Copies on nodes that stay. */
static unsigned lasting_members(const struct planning *p, const struct catalog_partition *q)
{
    unsigned n = 0;
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *u = holder_of(p, &q->replicas[i]);
        n += q->replicas[i].roles != 0 && u != NULL && u->stays && u->health != PLAN_LOST;
    }
    return n;
}

static unsigned lasting_voters(const struct planning *p, const struct catalog_partition *q)
{
    unsigned n = 0;
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *u = holder_of(p, &q->replicas[i]);
        n += q->replicas[i].roles == RAFT_VOTER && u != NULL && u->stays;
    }
    return n;
}

/* Is it meta, on fewer than three nodes? */
static bool wants_one_voter(const struct catalog_partition *q, unsigned wanted)
{
    return q->id == PARTITION_META && voters_among(q, wanted) == 1;
}

/* Replicas beyond the voters that are wanted only follow. */
static uint8_t next_role(const struct step *s)
{
    const struct catalog_partition *q = &s->to;
    unsigned voters = 0;
    if (wants_one_voter(q, s->wanted)) return lasting_voters(s->p, q) == 0 ? RAFT_VOTER : RAFT_LEARNER;
    for (size_t i = 0; i < q->count; i++) voters += q->replicas[i].roles == RAFT_VOTER;
    return voters < TABLE_REPLICAS_MAX ? RAFT_VOTER : RAFT_LEARNER;
}

void step_put_replica(struct step *s, struct use_node *n, uint8_t role)
{
    struct catalog_partition *q = &s->to;
    uint16_t store = q->id == PARTITION_META ? 0 : (uint16_t)(q->id % n->stores);
    const struct catalog *c = s->p->in->catalog;
    ASSERT(q->count < RAFT_MEMBERS_MAX);
    bool of_database = catalog_prefers_one_group(c, catalog_table_of_rows(c, q->table));
    if (!clone_store_on(s, n->id, &store))
        store = store_plan_place(s, n, of_database ? use_idlest_store(n, store) : store);
    if (of_database) n->store_us[store] += use_store_us(s->w, false);
    q->replicas[q->count++] = (struct catalog_replica){.store = store_addr(n->id, store), .roles = role};
    use_add(n, s->w, 1);
    use_arrive(n, s->w, s->is_branch);
    s->out->to_node = n->id;
    s->out->bytes = s->r != NULL ? s->r->bytes : 0;
}

static void put_replica(struct step *s, struct use_node *n) { step_put_replica(s, n, next_role(s)); }

void step_take_replica(struct step *s, struct catalog_replica *m)
{
    struct use_node *n = holder_of(s->p, m);
    if (n != NULL) use_add(n, s->w, -1);
    s->out->from_node = node_of(m);
    m->roles = 0;
}

/* A branch gets the space and the time that the other tables leave. */
static bool gives_way(const struct step *s, const struct use_node *n)
{
    return s->is_branch && n->arriving.count > n->paused_arrivals && !MUTATION("branches_rebuilt_first");
}

/* Copies come one after the other: so few at a time are half done, and clients feel little of it. */
bool step_is_full(const struct step *s, const struct use_node *n)
{
    const struct use_arrivals *arriving = s->is_branch ? &n->arriving_branches : &n->arriving;
    return s->p->use.moving >= PLAN_MOVES_MAX || gives_way(s, n) || arriving->count >= PLAN_ARRIVALS_MAX ||
           (arriving->count >= PLAN_LARGE_ARRIVALS && arriving->size >= PLAN_ARRIVAL_BYTES);
}

bool step_admit(struct step *s, enum throttle_kind kind)
{
    struct planning *p = s->p;
    if (p->in->throttle == NULL) return true;
    /* A new leader has not counted requests yet, but its partition's share of CPU time is known (busy.h). */
    double load = MAX(s->w.load, p->use.load * s->w.busy / MAX(p->use.busy, 1));
    uint64_t rest_ns = throttle_rest_ns(&p->throttle, kind, load, p->use.load, p->use.count);
    if (!throttle_admits(&p->throttle, kind, rest_ns)) return false;
    throttle_charge(&p->throttle, kind, rest_ns);
    s->out->throttled_as = kind;
    s->out->rest_ns = rest_ns;
    return true;
}

/* Replacing a replica that works can wait; replacing one that does not, or adding one (NULL), is a repair. */
static bool can_wait(const struct planning *p, const struct catalog_replica *m)
{
    if (m == NULL || p->in->throttle == NULL) return false;
    const struct use_node *n = holder_of(p, m);
    return n != NULL ? plan_answers(n->health) : p->in->reaches(p->in->ctx, node_of(m));
}

/* Will a node be able to have a copy of the partition soon: when one that is leaving it has gone, or when the node is heard again? */
static bool will_have_place(const struct planning *p, const struct catalog_partition *q)
{
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *n = holder_of(p, &q->replicas[i]);
        bool leaves = q->replicas[i].roles == 0 && catalog_sibling(q, &q->replicas[i]) == NULL;
        if (leaves && n != NULL && use_may_get(n) && !n->barred) return true;
    }
    for (size_t i = 0; i < p->use.count; i++) {
        const struct use_node *n = &p->use.nodes[i];
        if (n->stays && n->health == PLAN_SILENT && !n->barred && !has_node(q, n->id)) return true;
    }
    return false;
}

struct use_node *step_next_place(struct step *s, const struct catalog_replica *but, bool *out_wait)
{
    const struct catalog_partition *q = &s->to;
    struct use_weight unit = use_with_clones(&s->p->use, q->id, s->w);
    struct use_node *best = q->count < RAFT_MEMBERS_MAX ? use_best(&s->p->use, q, but, unit) : NULL;
    struct use_node *n = best != NULL ? clone_next_place(s, but, best) : NULL;
    if (best == NULL) *out_wait = will_have_place(s->p, q);
    else *out_wait = n == NULL || step_is_full(s, n) || (can_wait(s->p, but) && !step_admit(s, THROTTLE_MOVE));
    s->p->waits = s->p->waits || *out_wait;
    return *out_wait ? NULL : n;
}

static unsigned voters_in_zone(const struct planning *p, const struct catalog_partition *q, uint32_t zone)
{
    unsigned voters = 0;
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *n = q->replicas[i].roles == RAFT_VOTER ? holder_of(p, &q->replicas[i]) : NULL;
        voters += n != NULL && n->zone == zone;
    }
    return voters;
}

/* A learner takes the place of a voter that has gone: one on a live node, in the zone with the fewest voters; there, one that is not slow. */
static bool promote_learner(struct step *s)
{
    struct catalog_partition *q = &s->to;
    struct catalog_replica *best = NULL;
    unsigned least = UINT32_MAX;
    if (next_role(s) != RAFT_VOTER) return false;
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *n = holder_of(s->p, &q->replicas[i]);
        if (q->replicas[i].roles != RAFT_LEARNER || n == NULL || !use_may_get(n)) continue;
        unsigned cost = 2 * voters_in_zone(s->p, q, n->zone) + use_is_slow(n);
        if (cost >= least) continue;
        least = cost;
        best = &q->replicas[i];
    }
    if (best == NULL) return false;
    best->roles = RAFT_VOTER;
    s->out->to_node = node_of(best);
    return true;
}

/* A move waits for a replica on a replaced node, and its source is the only other place, which is not free before the move ends. */
static bool blocks_its_move(const struct step *s, const struct catalog_replica *m)
{
    const struct catalog *c = s->p->in->catalog;
    if (!catalog_node_is_replaced(c, catalog_node(c, node_of(m)))) return false;
    for (size_t i = 0; i < s->to.count; i++) {
        const struct use_node *n = holder_of(s->p, &s->to.replicas[i]);
        bool leaves = s->to.replicas[i].roles == 0 && catalog_sibling(&s->to, &s->to.replicas[i]) == NULL;
        if (leaves && n != NULL && n->stays && plan_answers(n->health)) return true;
    }
    return false;
}

/* A copy on a node that leaves or is lost goes in one change with the one that takes its place: then a group of three never has two
 * only. Without such a place it stays, as its node may be of use, unless that was removed, or the group has learners to spare. */
static bool leave(struct step *s, bool done)
{
    struct catalog_partition *q = &s->to;
    bool missing = lasting_members(s->p, q)<s->wanted, spare = wanted_members(q)> TABLE_REPLICAS_MAX &&
                   !MUTATION("lost_voter_stays");
    for (size_t i = 0; i < q->count; i++) {
        struct catalog_replica *m = &q->replicas[i];
        const struct use_node *n = holder_of(s->p, m);
        bool removed = n == NULL,
             lost = !removed && n->health >= (MUTATION("silent_is_lost") ? PLAN_SILENT : PLAN_LOST);
        bool wait = false;
        if (m->roles == 0 || (!removed && !lost && n->stays)) continue;
        if (done ? s->p->use.leaders_leave && !lost : !removed && !lost) continue; /* leaders first */
        if (only_voter(q) == m) continue;                                          /* a new one must exist first */
        struct use_node *to = missing && !spare ? step_next_place(s, m, &wait) : NULL;
        if (wait || (to == NULL && missing && !removed && !spare && (done || !blocks_its_move(s, m)))) continue;
        s->out->why = lost ? PLAN_LOST_COPY : PLAN_LEAVE;
        use_expect(&s->p->use, q, m, s->w, -1);
        step_take_replica(s, m);
        if (to != NULL) put_replica(s, to);
        else promote_learner(s);
        return true;
    }
    return false;
}

static void place_beside(struct step *s, const struct catalog_partition *base, uint8_t roles)
{
    for (size_t i = 0; i < base->count; i++) {
        struct use_node *n = holder_of(s->p, &base->replicas[i]);
        if (base->replicas[i].roles == roles && n != NULL) step_put_replica(s, n, roles);
    }
}

/* Voters go where they are best. If more copies are wanted, all other nodes get a learner: there is nothing to choose. */
static void place_anywhere(struct step *s)
{
    struct use *use = &s->p->use;
    struct use_node *n;
    while (s->to.count < MIN(s->wanted, TABLE_REPLICAS_MAX) && (n = use_best(use, &s->to, NULL, s->w)) != NULL)
        put_replica(s, n);
    for (size_t i = 0; s->wanted > TABLE_REPLICAS_MAX && i < use->count; i++)
        if (use_may_get(&use->nodes[i]) && !has_node(&s->to, use->nodes[i].id)) put_replica(s, &use->nodes[i]);
}

/* A new table's partition gets all its copies at once, where nodes are alive: what is acknowledged is on a majority of them
 * from the first write on. Its voters are its first members. */
static bool place(struct step *s, const struct catalog_partition *base)
{
    struct catalog_partition *q = &s->to;
    unsigned voters = 0;
    if (base != NULL) {
        place_beside(s, base, RAFT_VOTER);
        place_beside(s, base, RAFT_LEARNER);
    } else if (s->p->goal.voters != 0) {
        home_place(s);
    } else {
        place_anywhere(s);
    }
    for (size_t i = 0; i < q->count; i++) voters += q->replicas[i].roles == RAFT_VOTER;
    for (size_t i = 0; i < q->count; i++)
        if (q->replicas[i].roles == RAFT_VOTER) q->replicas[i].initial = (uint8_t)voters;
    s->out->why = PLAN_PLACE;
    return q->count != 0;
}

static struct catalog_replica *on_node(struct catalog_partition *q, uint64_t node_id)
{
    for (size_t i = 0; i < q->count; i++)
        if (q->replicas[i].roles != 0 && node_of(&q->replicas[i]) == node_id) return &q->replicas[i];
    return NULL;
}

/* Stops wanting a replica on a lost node, so that its group does not wait for it. */
static bool give_up_lost(struct step *s)
{
    struct catalog_partition *q = &s->to;
    for (size_t i = 0; i < q->count && wanted_members(q) > 1; i++) {
        if (q->replicas[i].roles == 0 || !is_lost(s->p->in, &q->replicas[i])) continue;
        s->out->why = PLAN_LOST_COPY;
        step_take_replica(s, &q->replicas[i]);
        return true;
    }
    return false;
}

/* One step of a partition toward where its base is: a copy there, in one change with one that goes; then roles; then who leads. */
static bool follow(struct step *s, const struct catalog_partition *base)
{
    struct catalog_partition *q = &s->to, places;
    struct catalog_replica *leaves = NULL, *leads = NULL;
    catalog_partition_copy(&places, base);
    s->out->why = PLAN_FOLLOW;
    for (size_t i = 0; i < q->count; i++) { /* a lost one goes first */
        struct catalog_replica *m = &q->replicas[i];
        if (m->roles != 0 && on_node(&places, node_of(m)) == NULL && (leaves == NULL || is_lost(s->p->in, m)))
            leaves = m;
    }
    for (size_t i = 0; i < places.count; i++) {
        struct catalog_replica *m = &places.replicas[i], *mine = on_node(q, node_of(m));
        struct use_node *n = holder_of(s->p, m);
        if (m->roles == 0) continue;
        if (m->replica_id == places.preferred) leads = mine;
        if (mine == NULL && n != NULL && q->count < RAFT_MEMBERS_MAX) {
            if (has_node(q, n->id)) return false; /* a copy that has left is still being freed there */
            if (gives_way(s, n)) return false;
            if (leaves != NULL) step_take_replica(s, leaves);
            put_replica(s, n);
            return true;
        }
        if (mine == NULL || mine->roles == m->roles) continue;
        mine->roles = m->roles;
        return true;
    }
    if (leaves != NULL && wanted_members(q) > 1) {
        step_take_replica(s, leaves);
        return true;
    }
    if (leads == NULL || leads->roles != RAFT_VOTER || q->preferred == leads->replica_id) return false;
    q->preferred = leads->replica_id;
    s->out->to_node = node_of(leads);
    return true;
}

static bool promote(struct step *s)
{
    s->out->why = PLAN_PROMOTE;
    return promote_learner(s);
}

/* Meta on fewer than three nodes: the learner votes before the voter's node leaves; of two voters that stay, the leader keeps its vote. */
static bool keep_one_voter(struct step *s)
{
    struct catalog_partition *q = &s->to;
    if (!wants_one_voter(q, s->wanted)) return false;
    if (lasting_voters(s->p, q) < 2 || wanted_members(q) > 2) return promote(s);
    for (struct catalog_replica *m = q->replicas; m < q->replicas + q->count; m++) {
        if (m->roles != RAFT_VOTER || m->store == s->r->leader) continue;
        m->roles = RAFT_LEARNER;
        q->preferred = 0;
        s->out->why = PLAN_DEMOTE;
        s->out->to_node = node_of(m);
        return true;
    }
    return false;
}

static bool add_replica(struct step *s)
{
    const struct catalog_partition *q = &s->to;
    bool wait;
    /* A copy on a node that leaves counts, as it is exchanged (leave); but the last one is not. */
    unsigned has = wanted_members(q) > 1 ? wanted_members(q) : lasting_members(s->p, q);
    struct use_node *n = has < s->wanted ? step_next_place(s, NULL, &wait) : NULL;
    if (n == NULL) return false;
    put_replica(s, n);
    s->out->why = PLAN_MISSING;
    return true;
}

double step_burden(const struct step *s, const struct catalog_replica *m, unsigned relief)
{
    const struct use_node *n = holder_of(s->p, m);
    uint16_t store;
    if (n == NULL) return 1e12;
    bool is_stray = s->tie != NULL && !s->tie->is_busy && !clone_store_on(s, n->id, &store);
    return (plan_answers(n->health) ? 0 : 1e9) + (n->stays ? 0 : 1e8) + (n->barred ? 1e7 : 0) + 1e4 * relief +
           (is_stray ? 900 : 0) + MIN(use_price(n, s->w, true), 4e3);
}

/* Of a table that is no longer on all nodes. They go at once, as no majority depends on them. */
static bool drop_learners(struct step *s)
{
    struct catalog_partition *q = &s->to;
    bool dropped = false;
    for (size_t i = 0; i < q->count; i++) {
        if (q->replicas[i].roles != RAFT_LEARNER) continue;
        step_take_replica(s, &q->replicas[i]);
        dropped = true;
    }
    return dropped;
}

static bool remove_surplus(struct step *s)
{
    struct catalog_partition *q = &s->to;
    struct catalog_replica *worst = NULL;
    double most = 0;
    if (wanted_members(q) <= MAX(s->wanted, 1)) return false; /* where all nodes leave, none is wanted */
    s->out->why = PLAN_SURPLUS;
    if (s->wanted < s->p->up_nodes && drop_learners(s)) return true;
    const struct catalog_replica *last_voter = only_voter(q);
    for (size_t i = 0; i < q->count; i++) {
        struct catalog_replica *m = &q->replicas[i];
        const struct use_node *n = holder_of(s->p, m);
        if (m == last_voter) continue;
        if (m->roles == 0 || (m->replica_id == q->preferred && n != NULL && use_may_get(n))) continue;
        double its = step_burden(s, m, n != NULL ? use_crowd(&s->p->use, q, m, n->zone) : 0);
        /* Only here does a slow node count: a move that it caused would be undone by another when it has recovered. */
        if (n != NULL && use_is_slow(n)) its += 5e3;
        if (worst != NULL && its <= most) continue;
        worst = m;
        most = its;
    }
    if (worst == NULL) return false;
    step_take_replica(s, worst);
    promote_learner(s);
    return true;
}

/* Leaders: each partition prefers one of its voters. Is there a better one, and why? */
struct choice {
    uint64_t replica_id;
    const struct catalog_replica *was; /* preferred so far; NULL: no voter is */
    struct use_node *from, *to;
    enum plan_why why;
    double gain;
};
static bool may_lead_at_home(const struct planning *p, const struct use_node *n)
{
    return p->goal.voters != 0 && p->goal.region >= 0 && n != NULL && n->named_region == p->goal.region &&
           use_may_get(n) && !MUTATION("leaders_ignore_home");
}

static bool find_leader(const struct planning *p, const struct catalog_partition *q, struct use_weight w,
                        struct choice *out)
{
    *out = (struct choice){.why = PLAN_LEAD};
    if (only_voter(q) != NULL) return false;
    for (size_t i = 0; i < q->count; i++)
        if (q->replicas[i].roles == RAFT_VOTER && q->replicas[i].replica_id == q->preferred) out->was = &q->replicas[i];
    if (out->was != NULL) out->from = holder_of(p, out->was);
    if (out->from != NULL && (!out->from->stays || out->from->health == PLAN_LOST)) out->why = PLAN_HANDOVER;
    bool at_home = false;
    for (size_t i = 0; i < q->count; i++)
        at_home = at_home || (q->replicas[i].roles == RAFT_VOTER && may_lead_at_home(p, holder_of(p, &q->replicas[i])));
    if (at_home && out->why == PLAN_LEAD && !may_lead_at_home(p, out->from)) out->why = PLAN_REGION;
    for (size_t i = 0; p->clients != NULL && i < q->count; i++) {
        if (q->replicas[i].roles != RAFT_VOTER || node_of(&q->replicas[i]) != p->clients->id) continue;
        if (out->from == p->clients && MUTATION("balance_pulls_leader_back")) break;
        if (out->why == PLAN_LEAD) out->why = PLAN_CLIENTS_LEAD;
        out->to = p->clients;
        out->replica_id = q->replicas[i].replica_id;
        return out->to != out->from;
    }
    bool must = out->from == NULL || out->why != PLAN_LEAD;
    if (!must && (p->joins || p->is_spread)) return false;
    if (!must && !at_home && p->goal.voters != 0 && p->goal.region >= 0) return false; /* it waits for its home */
    if (!must && q->id == PARTITION_META) return false; /* all plans would begin anew there */
    double best = must ? -1e300 : 0;
    for (size_t i = 0; i < q->count; i++) {
        const struct catalog_replica *m = &q->replicas[i];
        struct use_node *n = holder_of(p, m);
        if (m->roles != RAFT_VOTER || n == NULL || n == out->from || !use_may_get(n)) continue;
        if (at_home && !may_lead_at_home(p, n)) continue;
        double worth = must ? -use_led(&p->use, n, w) : use_lead_gain(&p->use, out->from, n, w);
        if (use_is_slow(n)) worth -= SLOW_LEADER_COST;
        if (worth <= best) continue;
        best = worth;
        out->to = n;
        out->replica_id = m->replica_id;
    }
    if (!must) out->gain = best;
    return out->to != NULL;
}

static bool choose_leader(struct step *s)
{
    struct choice c;
    if (!find_leader(s->p, &s->to, s->w, &c)) return false;
    /* Its next copy waits for its turn: a leader chosen among those it has would have to move again. */
    if (c.why == PLAN_LEAD && wanted_members(&s->to) < s->wanted && s->p->use.moving != 0) return false;
    if (c.gain > 0 && s->p->use.leaders_open) return false;
    if (can_wait(s->p, c.was) && !step_admit(s, c.gain > 0 ? THROTTLE_BALANCE : THROTTLE_HANDOVER)) return false;
    s->to.preferred = c.replica_id;
    int counted = s->to.id != PARTITION_META; /* as use_count has it */
    use_lead(&s->p->use, c.to, s->w, counted);
    if (c.from != NULL) use_lead(&s->p->use, c.from, s->w, -counted);
    s->out->why = c.why;
    s->out->gain = c.gain;
    s->out->from_node = c.from != NULL ? c.from->id : 0;
    s->out->to_node = c.to->id;
    return true;
}

/* By how much less crowded a copy would stand in the best zone that has a node for it. */
static unsigned relief_of(const struct planning *p, const struct catalog_partition *q, const struct catalog_replica *m)
{
    const struct use_node *n = m->roles != 0 ? holder_of(p, m) : NULL;
    unsigned crowd = n != NULL ? use_crowd(&p->use, q, m, n->zone) : 0, least = crowd;
    for (uint32_t z = 0; z < p->use.zone_count && least != 0; z++) {
        unsigned taken = 0, there = use_crowd(&p->use, q, m, z);
        if (there >= least) continue;
        for (size_t k = 0; k < q->count; k++) {
            const struct use_node *has = holder_of(p, &q->replicas[k]);
            taken += has != NULL && has->zone == z && use_may_get(has);
        }
        for (unsigned k = 0; k < p->use.taken_count; k++) {
            const struct use_node *has = use_node(&p->use, p->use.taken[k]);
            taken += has != NULL && has->zone == z && use_may_get(has);
        }
        if (p->use.zones[z].usable > taken) least = there;
    }
    return least < crowd && MUTATION("most_crowded_moves") ? crowd : crowd - least;
}

/* A copy that shares its zone, or region, with another one goes where it shares less. What counts is not how crowded it stands, but
 * how much its move helps: else a second move has to make up for the first. Of equals goes the one whose node is the gladdest to be rid of it. */
static bool spread(struct step *s)
{
    struct catalog_partition *q = &s->to;
    struct catalog_replica *goes = NULL;
    double most = 0;
    bool wait;
    if (s->wanted > TABLE_REPLICAS_MAX) return false;                /* it is on all nodes */
    if (lasting_members(s->p, q) != wanted_members(q)) return false; /* replacing the one that leaves may be enough */
    for (size_t i = 0; i < q->count; i++) {
        struct catalog_replica *m = &q->replicas[i];
        unsigned relief = relief_of(s->p, q, m);
        if (relief == 0 || (goes != NULL && step_burden(s, m, relief) <= most)) continue;
        goes = m;
        most = step_burden(s, m, relief);
    }
    struct use_node *to = goes != NULL ? step_next_place(s, goes, &wait) : NULL;
    if (to == NULL) return false;
    if (wanted_members(q) > 1) step_take_replica(s, goes);
    else q->preferred = 0; /* of a replica set: as in go_home */
    put_replica(s, to);
    s->out->why = PLAN_SPREAD;
    return true;
}

/* A copy that is not where people want its tenant goes there. */
static bool go_home(struct step *s)
{
    struct catalog_partition *q = &s->to;
    for (size_t i = 0; i < q->count; i++) {
        struct catalog_replica *m = &q->replicas[i];
        const struct use_node *n = holder_of(s->p, m);
        bool wait;
        if (m->roles == 0 || n == NULL || !n->barred) continue;
        struct use_node *to = step_next_place(s, m, &wait);
        if (to == NULL) return false;
        if (wanted_members(q) > 1) step_take_replica(s, m);
        else q->preferred = 0; /* the new copy must exist first; then this one is the one too many */
        put_replica(s, to);
        s->out->why = PLAN_HOME;
        return true;
    }
    return false;
}

static bool go_to_clients(struct step *s)
{
    struct catalog_replica *goes = clients_replica_to_move(s);
    if (goes == NULL || step_is_full(s, s->p->clients) || !step_admit(s, THROTTLE_MOVE)) return false;
    step_take_replica(s, goes);
    step_put_replica(s, s->p->clients, RAFT_VOTER);
    s->out->why = PLAN_CLIENTS_COPY;
    return true;
}

/* ---- use ---- */

/* The least used node that is no target yet, of a zone or (zone_count) of all. It may be silent just now: then what would go there
 * waits, and does not go elsewhere instead. A slow one may stay so for ever: the others are evened out without it. */
static void add_target(struct planning *p, uint32_t zone, double (*use)(const struct use_node *n))
{
    struct use_node *best = NULL;
    for (size_t i = 0; i < p->use.count; i++) {
        struct use_node *n = &p->use.nodes[i];
        bool known = false;
        for (size_t k = 0; k < p->target_count; k++) known = known || p->targets[k] == n;
        if (known || !n->stays || n->health == PLAN_LOST || use_is_slow(n)) continue;
        if (zone != p->use.zone_count && n->zone != zone) continue;
        if (best == NULL || use(n) < use(best)) best = n;
    }
    if (best != NULL && p->target_count < TARGETS_MAX) p->targets[p->target_count++] = best;
}

static double size_of(const struct use_node *n) { return use_size(n); }
static double busy_of(const struct use_node *n) { return use_busy(n); }

static void find_targets(struct planning *p)
{
    uint32_t all = p->use.zone_count;
    for (unsigned i = 0; i < 4; i++) add_target(p, all, i % 2 == 0 ? size_of : busy_of);
    for (uint32_t z = 0; all > 1 && z < MIN(all, TARGETS_MAX); z++) add_target(p, z, size_of);
    p->least_size = p->least_busy = 1e300;
    for (size_t i = 0; i < p->target_count; i++) {
        p->least_size = MIN(p->least_size, use_size(p->targets[i]));
        p->least_busy = MIN(p->least_busy, use_busy(p->targets[i]));
    }
}

/* Would a copy of a partition that needs nothing else be better elsewhere? */
static void consider(struct planning *p, const struct catalog_partition *q, struct use_weight w)
{
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *from = holder_of(p, &q->replicas[i]);
        if (from == NULL || from == p->clients ||
            (use_size(from) < p->least_size + USE_GAIN_MIN && use_busy(from) < p->least_busy + USE_BUSY_SLACK))
            continue;
        bool leads = plan_leads(q, &q->replicas[i]);
        if (leads && q->id == PARTITION_META) continue; /* as in find_leader */
        struct even_move *best = &p->moves[from - p->use.nodes];
        unsigned crowd = use_crowd(&p->use, q, &q->replicas[i], from->zone);
        for (size_t k = 0; k < p->target_count; k++) {
            struct use_node *to = p->targets[k];
            double gain = to != from ? use_gain(from, to, w) : 0;
            if (leads && w.busy > 0) gain *= LEADER_GAIN;
            if (gain <= best->gain || to->barred || has_node(q, to->id)) continue;
            if (!clone_may_go_to(p, q->id, w, to)) continue;
            /* Local quorums of a multi table overlap only while its replicas stay in their regions. */
            if (p->multi && (use_is_taken(&p->use, to->id) || to->region != from->region)) continue;
            if (p->goal.voters != 0 && to->named_region != from->named_region) continue;
            if (use_crowd(&p->use, q, &q->replicas[i], to->zone) > crowd) continue;
            *best = (struct even_move){q->id, w, i, to, gain, false};
        }
    }
}

static bool even_out(struct step *s, const struct even_move *m)
{
    struct catalog_partition *q = &s->to;
    struct catalog_replica *goes = &q->replicas[m->replica];
    const struct use_node *from = holder_of(s->p, goes);
    if (!use_may_get(m->to) || step_is_full(s, m->to) || !step_admit(s, THROTTLE_MOVE)) return false;
    uint8_t role = goes->roles;
    s->out->gain = m->gain;
    if (wanted_members(q) > 1) step_take_replica(s, goes);
    else q->preferred = 0; /* the new copy must exist first; then there is one too many, on the fuller node */
    s->out->from_node = from->id;
    step_put_replica(s, m->to, role);
    s->out->why = PLAN_EVEN;
    return true;
}

/* ---- all ---- */

/* Has the partition what it should have, where it should be? Then only use could move a copy. */
static bool rests(const struct planning *p, const struct catalog_partition *q, unsigned wanted, struct use_weight w)
{
    struct choice unused;
    if (p->clients != NULL && !has_node(q, p->clients->id)) return false;
    for (size_t i = 0; i < q->count; i++) {
        const struct use_node *n = holder_of(p, &q->replicas[i]);
        if (q->replicas[i].roles != RAFT_VOTER || n == NULL || !n->stays || n->health == PLAN_LOST) return false;
        if (n->barred) return false;
        if (use_crowd(&p->use, q, &q->replicas[i], n->zone) != 0) return false;
    }
    return q->count == wanted && q->count == voters_among(q, wanted) && !find_leader(p, q, w, &unused);
}

/* Does somebody else see to its copies: people, or plan_merge.c, which brings them beside those of its neighbour? */
static bool is_held(const struct planning *p, const struct catalog_partition *q)
{
    return p->held || q->held || plan_merge_moves(p->in, q);
}

static bool next_step(struct step *s, bool done)
{
    struct catalog_partition *q = &s->to;
    if (s->held) return done && drop_removed(s);
    if (s->p->base != NULL) {
        struct catalog_partition base;
        bool repairs = plan_wants_lost(s->p->in, q);
        if (done && drop_removed(s)) return true;
        /* While a replica is leaving the base may be on its node, which can't have two: first the move has to end. */
        if (!done && repairs && wanted_members(q) != q->count) return give_up_lost(s);
        return (done || repairs) && catalog_partition_of(s->p->in->catalog, s->p->base->rows, &q->lo, &base) &&
               follow(s, &base);
    }
    if (s->p->goal.voters != 0)
        return (done && (drop_removed(s) || (s->p->use.leaders_leave && choose_leader(s)))) || home_step(s, done) ||
               (done && (go_to_clients(s) || choose_leader(s)));
    return (done && (drop_removed(s) || keep_one_voter(s) || (s->p->use.leaders_leave && choose_leader(s)))) ||
           leave(s, done) || ((done || wanted_members(q) < 2) && add_replica(s)) ||
           (done && (remove_surplus(s) || promote(s) || go_home(s) ||
                     (!s->p->placed && !s->p->set_moves && spread(s)) || go_to_clients(s) || choose_leader(s)));
}

void step_init(struct step *s, struct planning *p, const struct catalog_partition *q, const struct plan_report *r,
               struct use_weight w, unsigned wanted, struct plan_change *out)
{
    *out = (struct plan_change){0};
    s->p = p;
    s->out = out;
    s->r = r;
    s->w = w;
    s->wanted = wanted;
    s->held = is_held(p, q);
    s->is_branch = p->use.families.has_branches && catalog_is_branch(catalog_table_of_rows(p->in->catalog, q->table));
    s->tie = families_tie(&p->use.families, q->id);
    catalog_partition_copy(&s->to, q);
}

void plan_changes_deinit(struct plan_change *changes, size_t count)
{
    for (size_t i = 0; i < count; i++) mem_free(changes[i].to);
}

/* The best of those moves that are left, as things stand after the others; NULL: none. */
static struct even_move *best_move(struct planning *p)
{
    struct even_move *best = NULL;
    for (size_t i = 0; i < p->use.count; i++) {
        struct even_move *m = &p->moves[i];
        if (m->to == NULL) continue;
        m->gain = use_gain(&p->use.nodes[i], m->to, m->w);
        if (!m->spent && m->gain > 0 && (best == NULL || m->gain > best->gain)) best = m;
    }
    return best;
}

/* Has a node that has had its turn more to gain from the same taker? Then that one fills it first, with the next plans. Else the taker
 * would get replicas from nodes that have none to spare, and hand them back later. */
static bool is_outbid(const struct planning *p, const struct even_move *m)
{
    for (const struct even_move *other = p->moves; other < p->moves + p->use.count; other++)
        if (other->spent && other->to == m->to && other->gain > m->gain) return true;
    return false;
}

/* Are they the same partition, or replicas of one set of a multi table? */
static bool same_keys(const struct catalog *c, const struct catalog_partition *a, const struct catalog_partition *b)
{
    const struct catalog_table *t = a->table == b->table ? catalog_table_of_rows(c, a->table) : NULL;
    if (t == NULL || t->is.by.kind != EVERYWHERE) return a->id == b->id;
    return sets_of_slot(t->is.by, a->lo.slot) == sets_of_slot(t->is.by, b->lo.slot);
}

/* Adds to the n changes of a plan at most one copy from each node, the best first. Returns how many it has then. */
static size_t move_evenly(struct planning *p, struct plan_change *out, size_t n, size_t max)
{
    for (struct even_move *m; n < max && (m = best_move(p)) != NULL; m->spent = true) {
        struct step s;
        struct catalog_partition q;
        struct plan_report report;
        bool twice = false; /* two nodes would give a copy of the same partition */
        if (is_outbid(p, m) || !catalog_partition(p->in->catalog, m->partition_id, &q)) continue;
        for (size_t i = 0; i < n; i++) twice = twice || same_keys(p->in->catalog, out[i].to, &q);
        if (twice) continue;
        step_init(&s, p, &q, leads_get(p->in->reports, q.id, &report), m->w, 0, &out[n]);
        if (!even_out(&s, m)) {
            m->to = NULL; /* it may have to wait long, and holds no other back */
            continue;
        }
        p->use.moving++;
        out[n++].to = catalog_partition_keep(&s.to);
    }
    return n;
}

/* People said where a tenant is to be: other nodes get no copies of its partitions, unless those are too few by now. */
static void keep_home(struct planning *p, const struct catalog_table *t, const struct catalog_partition *q,
                      unsigned wanted)
{
    const char *on = catalog_tenant_on(p->in->catalog, t, q);
    unsigned may = 0;
    if (on[0] == 0 && !p->placed) return;
    p->placed = on[0] != 0;
    for (size_t i = 0; i < p->use.count; i++) {
        struct use_node *n = &p->use.nodes[i];
        n->barred = !catalog_is_on(on, catalog_node(p->in->catalog, n->id));
        may += !n->barred && n->stays && n->health != PLAN_LOST;
    }
    for (size_t i = 0; may < wanted && i < p->use.count; i++) p->use.nodes[i].barred = false;
}

/* The replicas of a multi table's set are partitions of their own: no two of them on a node, and they count as neighbours in a zone. In a
 * cluster that was restored all are on one node: the first one stays. A replica that moves depends on two nodes, so moves that can wait
 * are made while the rest of its set is well. */
static void stay_apart(struct planning *p, const struct catalog_table *t, const struct catalog_partition *q,
                       const struct plan_change *planned, size_t n)
{
    const struct catalog *c = p->in->catalog;
    struct catalog_partition other;
    p->use.taken_count = 0;
    p->set_moves = false;
    ASSERT(t != NULL || !p->multi);
    if (q->stranded.replica_id != 0) { /* its rows lie where a new copy's would */
        use_take(&p->use, node_of(&q->stranded));
        p->set_moves = true;
    }
    for (unsigned replica = 0; p->multi && replica < sets_replicas(t->is.by); replica++) {
        const struct point at = sets_point(t->is.by, sets_of_slot(t->is.by, q->lo.slot), replica);
        if (!catalog_partition_of(c, q->table, &at, &other) || other.id == q->id) continue;
        for (size_t k = 0; k < n; k++)
            if (planned[k].to->id == other.id) catalog_partition_copy(&other, planned[k].to);
        p->set_moves = p->set_moves || other.count != 1 || !plan_all_there(p->in, &other) || catalog_joins(c, &other);
        for (size_t i = 0; i < other.count; i++) {
            const struct use_node *holder = holder_of(p, &other.replicas[i]);
            p->set_moves = p->set_moves || holder == NULL ||
                           !holder->stays; /* where that goes decides what is best for this */
            use_take(&p->use, node_of(&other.replicas[i]));
            if (other.id > q->id || !has_node(q, node_of(&other.replicas[i]))) continue;
            struct use_node *both = holder_of(p, &other.replicas[i]);
            if (both != NULL) both->barred = p->placed = true;
        }
    }
}

/* The next change of one partition, into `out`. Without one, it notes the moves that would even out the nodes. */
static bool plan_partition(struct planning *p, const struct catalog_partition *q, unsigned wanted,
                           const struct plan_followers *followers, struct plan_change *out)
{
    const struct plan_input *in = p->in;
    struct catalog_partition base;
    struct plan_report report;
    struct step s;
    const struct plan_report *r = leads_get(in->reports, q->id, &report);
    struct use_weight w = use_weight(&p->use, q->id, r);
    p->is_spread = spread_places(p, q, r);
    p->clients = !p->is_spread || MUTATION("spread_follows_clients") ? clients_node_of(p, q, r) : NULL;
    if (q->count == 0) {
        bool has_base = p->base != NULL && catalog_partition_of(in->catalog, p->base->rows, &q->lo, &base);
        step_init(&s, p, q, r, w, wanted, out);
        if (!place(&s, has_base ? &base : NULL)) return false;
        out->to = catalog_partition_keep(&s.to);
        return true;
    }
    /* Nobody could change its members; or a split, a merge, has to end first. */
    if (!use_is_led(in, r) || catalog_members_stay(q)) return false;
    /* A node is removed with a replica of a multi table only if it is dead: that is replaced, not moved (plan_multi.h). */
    if (p->multi && q->count == 1 && plan_wants_lost(in, q)) return false;
    bool done = plan_settled(q, r), held = is_held(p, q), is_clone = families_tie(&p->use.families, q->id) != NULL;
    /* One goes, and it is open which; or busy groups are on the move, and what the nodes will have is not known. */
    p->waits = p->waits || (p->is_spread && !held && (!done || q->count != wanted));
    p->waits = p->waits || (!held && p->base == NULL && wanted_members(q) > wanted);
    if (!done || p->base != NULL || p->goal.voters != 0 || is_clone || !rests(p, q, wanted, w)) {
        step_init(&s, p, q, r, w, wanted, out);
        if (next_step(&s, done) || clone_join_parent(&s)) {
            p->use.moving += s.to.count > q->count;
            out->to = catalog_partition_keep(&s.to);
            return true;
        }
    }
    /* Until colocated tables have its borders, they could not go along. */
    held = held || (p->joins && !p->is_spread) || !plan_in_step(in->catalog, followers, q);
    if (!done || held || p->set_moves || q->merge.with != 0 || p->base != NULL || q->count != wanted ||
        wanted > TABLE_REPLICAS_MAX || p->use.moving >= PLAN_MOVES_MAX)
        return false;
    if (!p->is_spread) {
        consider(p, q, use_with_clones(&p->use, q->id, w));
        return false;
    }
    step_init(&s, p, q, r, w, wanted, out);
    if (!spread_step(&s)) return false;
    p->waits = true;
    p->use.moving += s.to.count > q->count;
    out->to = catalog_partition_keep(&s.to);
    return true;
}

/* Goes through the partitions of branches, or through all others. */
static void plan_partitions(struct planning *p, bool of_branches, size_t max)
{
    const struct catalog *c = p->in->catalog;
    struct catalog_partition q;
    struct plan_followers followers = {0};
    unsigned of_table = 0;
    const struct catalog_table *t = NULL;
    uint32_t table = UINT32_MAX;
    bool merges_soon = false, joins_next = false, may_be_child = false;
    for (struct catalog_at at = {0}; p->change_count < max && catalog_each(c, &at, &q);) {
        if (q.table != table) {
            p->base = plan_base(c, q.table);
            of_table = replicas_with(c, &q, p->up_nodes);
            table = q.table;
            may_be_child = false;
            t = catalog_table_of_rows(c, q.table);
            p->multi = t != NULL && t->is.by.kind == EVERYWHERE;
            plan_followers_find(&followers, c, t);
            merges_soon = plan_merges_soon(p->in, t) && !MUTATION("load_cuts_scattered");
        }
        if (catalog_is_branch(t) != of_branches) continue;
        bool joins_previous = joins_next;
        joins_next = merges_soon && plan_will_join_next(p->in, t, &q);
        p->joins = joins_previous || joins_next || may_be_child;
        may_be_child = p->use.has_spread && spread_is_measured(p, &q);
        p->goal = home_goal_of(c, &p->regions, t, &q);
        unsigned wanted = p->goal.voters != 0 ? p->goal.replicas : of_table;
        keep_home(p, t, &q, wanted);
        stay_apart(p, t, &q, p->changes, p->change_count);
        if (plan_partition(p, &q, wanted, &followers, &p->changes[p->change_count])) p->change_count++;
    }
    plan_followers_deinit(&followers);
}

size_t plan_next(const struct plan_input *in, struct plan_change *out, size_t max)
{
    const struct catalog *c = in->catalog;
    struct planning p = {.in = in, .changes = out, .up_nodes = plan_up_nodes(c), .held = moves_held(c)};
    if (in->throttle != NULL) p.throttle = *in->throttle;
    use_count(&p.use, in);
    home_number_regions(&p);
    find_targets(&p);
    p.spread = spread_plan_new(&p);
    p.stores = store_plan_new(&p);
    p.moves = mem_zalloc((p.use.count + 1) * sizeof *p.moves);
    plan_partitions(&p, false, max);
    if (p.use.families.has_branches) plan_partitions(&p, true, max);
    size_t n = p.change_count;
    p.use.taken_count = 0;
    if (!p.waits && !p.use.leaders_leave && !MUTATION("never_balanced")) n = move_evenly(&p, out, n, max);
    n = store_plan_moves(&p, out, n, max);
    store_plan_free(p.stores);
    spread_plan_free(p.spread);
    mem_free(p.moves);
    use_deinit(&p.use);
    return n;
}

bool plan_wants_lost(const struct plan_input *in, const struct catalog_partition *q)
{
    for (size_t i = 0; i < q->count; i++)
        if (q->replicas[i].roles != 0 && is_lost(in, &q->replicas[i])) return true;
    return false;
}

bool plan_all_there(const struct plan_input *in, const struct catalog_partition *q)
{
    for (size_t i = 0; i < q->count; i++) {
        const struct catalog_node *n = catalog_node(in->catalog, node_of(&q->replicas[i]));
        if (n == NULL || n->state == NODE_REMOVED || !plan_answers(in->health(in->ctx, n->id))) return false;
    }
    return true;
}
