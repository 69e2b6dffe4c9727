/* plan_clones.c - keeps a clone's replicas on the stores of its parent's (families.h), where they share their bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A clone is planned like any partition, so its own home, zones and number of replicas come first. But where it has a choice it takes
 * its parent's store, after the parent has arrived. The balancer moves only the parent, with the weight of the whole unit.
 *
 * A busy clone is balanced by itself. Replica ids rise, so they tell who has left whom. A clone follows at once if its parent has moved.
 * If it has left by itself, it returns only when it is idle, so that a load which comes and goes does not move it back and forth. */
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/plan/plan_step_internal.h"

#define IDLE_US     2000u /* a second */
#define ROOM_COPIES 3     /* a clone that leaves needs room for itself and for a compaction, and spares as much again */

static bool has_room(const struct planning *p, const struct use_node *n, double bytes)
{
    return p->in->room_bytes == NULL || (double)p->in->room_bytes(p->in->ctx, n->id) >= bytes;
}

static bool has_room_beside_parent(const struct step *s, const struct use_node *n)
{
    uint64_t own_bytes = s->r != NULL ? s->r->bytes - s->tie->shared_bytes : 0;
    return has_room(s->p, n, (double)own_bytes);
}

static bool find_parent(const struct step *s, struct catalog_partition *out)
{
    return s->tie != NULL && catalog_partition(s->p->in->catalog, s->tie->parent_id, out);
}

static bool has_arrived(const struct planning *p, const struct catalog_partition *parent,
                        const struct catalog_replica *m)
{
    struct plan_report report;
    const struct plan_report *r = leads_get(p->in->reports, parent->id, &report);
    const struct raft_member *is = r != NULL ? raft_config_find(&r->config, m->replica_id) : NULL;
    return is != NULL && (is->roles & m->roles) != 0;
}

/* Nobody waits for a parent whose members can't change. */
static bool can_change(const struct planning *p, const struct catalog_partition *parent)
{
    struct plan_report report;
    return !parent->held && use_is_led(p->in, leads_get(p->in->reports, parent->id, &report));
}

static bool has_replica_on(const struct catalog_partition *q, uint64_t node_id)
{
    for (size_t i = 0; i < q->count; i++)
        if (node_of(&q->replicas[i]) == node_id) return true;
    return false;
}

/* ---- a replica that has to come ---- */

/* Has the parent yet to choose a place for the same reason as its clone? With another home it may have none to choose. */
static bool chooses_first(const struct step *s, const struct catalog_partition *parent, const struct use_node *best)
{
    const struct catalog *c = s->p->in->catalog;
    struct home_goal goal = home_goal_of(c, &s->p->regions, catalog_table_of_rows(c, parent->table), parent);
    unsigned lasting = 0;
    for (const struct catalog_replica *m = parent->replicas; m < parent->replicas + parent->count; m++) {
        const struct use_node *n = holder_of(s->p, m);
        lasting += m->roles != 0 && n != NULL && n->stays && n->health != PLAN_LOST;
    }
    if (goal.voters != 0 && (goal.voters != s->p->goal.voters || goal.region != s->p->goal.region)) return false;
    return lasting < plan_replicas(c, parent) && !has_replica_on(parent, best->id);
}

static bool is_changed_by_this_plan(const struct planning *p, uint64_t partition_id)
{
    for (size_t i = 0; i < p->change_count; i++)
        if (p->changes[i].to->id == partition_id) return true;
    return false;
}

struct use_node *clone_next_place(const struct step *s, const struct catalog_replica *but, struct use_node *best)
{
    const struct planning *p = s->p;
    struct catalog_partition parent;
    if (!find_parent(s, &parent)) return best;
    bool may_wait = can_change(p, &parent) && !MUTATION("branches_rebuilt_first");
    for (const struct catalog_replica *m = parent.replicas; m < parent.replicas + parent.count; m++) {
        struct use_node *n = holder_of(p, m);
        if (m->roles == 0 || n == NULL || !use_may_get(n) || n->barred || has_replica_on(&s->to, n->id)) continue;
        if (use_crowd(&p->use, &s->to, but, n->zone) > use_crowd(&p->use, &s->to, but, best->zone)) continue;
        if (may_wait && !has_arrived(p, &parent, m)) return NULL;
        if (has_room_beside_parent(s, n)) return n;
    }
    return may_wait && (is_changed_by_this_plan(p, parent.id) || chooses_first(s, &parent, best)) ? NULL : best;
}

bool clone_store_on(const struct step *s, uint64_t node_id, uint16_t *out)
{
    struct catalog_partition parent;
    const struct catalog_replica *m = find_parent(s, &parent) ? wanted_on_node(&parent, node_id) : NULL;
    if (m != NULL) *out = store_addr_store(m->store);
    return m != NULL;
}

/* ---- leaving and returning ---- */

bool clone_may_go_to(const struct planning *p, uint64_t partition_id, struct use_weight w, const struct use_node *to)
{
    const struct clone_tie *tie = families_tie(&p->use.families, partition_id);
    return tie == NULL || (tie->is_busy && has_room(p, to, ROOM_COPIES * (w.size + (double)tie->shared_bytes)));
}

static bool may_return(const struct step *s, const struct catalog_replica *own, const struct catalog_replica *parents)
{
    if (own->replica_id < parents->replica_id) return true;
    return !s->tie->is_guessed && s->r->busy < IDLE_US && !s->p->in->store_sizes_wait && !s->p->in->is_settling;
}

/* A move that the clone's base, home or zones would undo is not made. */
static bool may_change_nodes(const struct step *s, const struct catalog_replica *own, const struct use_node *to)
{
    const struct planning *p = s->p;
    const struct use_node *from = holder_of(p, own);
    if (p->base != NULL || to->barred || has_replica_on(&s->to, to->id)) return false;
    if (p->goal.voters != 0 && to->named_region != from->named_region) return false;
    return use_crowd(&p->use, &s->to, own, to->zone) <= use_crowd(&p->use, &s->to, own, from->zone);
}

/* The clone's replica that should give way to one beside the parent's replica m; NULL: none. */
static struct catalog_replica *find_stray(struct step *s, const struct catalog_partition *parent,
                                          const struct catalog_replica *m)
{
    const struct use_node *to = holder_of(s->p, m);
    if (m->roles == 0 || to == NULL || !use_may_get(to) || use_is_slow(to)) return NULL;
    if (is_wanted_on_store(&s->to, m->store) || !has_room_beside_parent(s, to)) return NULL;
    for (struct catalog_replica *own = s->to.replicas; own < s->to.replicas + s->to.count; own++) {
        if (!may_return(s, own, m)) continue;
        if (node_of(own) == to->id) return own;
        if (wanted_on_node(parent, node_of(own)) == NULL && may_change_nodes(s, own, to)) return own;
    }
    return NULL;
}

bool clone_join_parent(struct step *s)
{
    struct planning *p = s->p;
    struct catalog_partition parent;
    if (!find_parent(s, &parent) || s->tie->is_busy || s->held || p->joins) return false;
    if (!plan_at_rest(&s->to, s->r) || !plan_all_there(p->in, &s->to) || s->to.count == RAFT_MEMBERS_MAX) return false;
    for (const struct catalog_replica *m = parent.replicas; m < parent.replicas + parent.count; m++) {
        struct catalog_replica *stray = find_stray(s, &parent, m);
        if (stray == NULL || !can_change(p, &parent) || MUTATION("clones_stay_behind")) continue;
        struct use_node *to = holder_of(p, m);
        uint8_t role = stray->roles;
        p->waits = true; /* the nodes' uses mislead until the unit is together again */
        if (!has_arrived(p, &parent, m) || step_is_full(s, to) || !step_admit(s, THROTTLE_MOVE)) return false;
        step_take_replica(s, stray);
        step_put_replica(s, to, role);
        ASSERT(is_wanted_on_store(&s->to, m->store));
        s->out->why = PLAN_FOLLOW;
        return true;
    }
    return false;
}
