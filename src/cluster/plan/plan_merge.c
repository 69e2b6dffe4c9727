/* plan_merge.c - decides which neighbours become one partition, and what comes next of a merge that is wanted.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/plan_merge.h"

#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/control/move.h"
#include "cluster/plan/plan_colocate.h"
#include "model/catalog/catalog_database.h"
#include "model/catalog/catalog_home.h"

#define MERGES_AT_ONCE 2

/* ---- a merge that is wanted ---- */

static struct catalog_replica *copy_on(struct catalog_partition *q, store_addr_t store)
{
    for (size_t i = 0; i < q->count; i++)
        if (q->replicas[i].store == store && q->replicas[i].roles != 0) return &q->replicas[i];
    return NULL;
}

/* Is one on its way out there? No other can come before its node has freed it. */
static bool is_leaving(const struct catalog_partition *q, store_addr_t store)
{
    for (size_t i = 0; i < q->count; i++)
        if (q->replicas[i].store == store && q->replicas[i].roles == 0) return true;
    return false;
}

/* A copy that is not beside one of the goal's, on this node if there is one. */
static struct catalog_replica *copy_elsewhere(struct catalog_partition *q, struct catalog_partition *goal,
                                              uint64_t node)
{
    struct catalog_replica *found = NULL;
    for (size_t i = 0; i < q->count; i++) {
        struct catalog_replica *m = &q->replicas[i];
        if (m->roles == 0 || copy_on(goal, m->store) != NULL) continue;
        if (found == NULL || store_addr_node(m->store) == node) found = m;
    }
    return found;
}

/* A partition's next step toward the stores of its neighbour: a copy there, in one change with one that goes. Where the neighbour
 * has learners, each keeps its number of voters: a merge needs copies side by side, whatever their roles. */
static bool approach(struct catalog_partition *q, struct catalog_partition goal)
{
    bool all_vote = true;
    for (size_t i = 0; i < goal.count; i++) all_vote = all_vote && goal.replicas[i].roles != RAFT_LEARNER;
    for (size_t i = 0; i < goal.count; i++) {
        store_addr_t store = goal.replicas[i].store;
        struct catalog_replica *there = copy_on(q, store);
        if (there != NULL && (there->roles == RAFT_VOTER || !all_vote)) continue;
        if (there != NULL) {
            there->roles = RAFT_VOTER;
            return true;
        }
        if (q->count == RAFT_MEMBERS_MAX || is_leaving(q, store)) return false;
        struct catalog_replica *leaves = copy_elsewhere(q, &goal, store_addr_node(store));
        uint8_t roles = all_vote ? RAFT_VOTER : leaves != NULL ? leaves->roles : RAFT_LEARNER;
        if (leaves != NULL) leaves->roles = 0;
        q->replicas[q->count++] = (struct catalog_replica){.store = store, .roles = roles};
        return true;
    }
    struct catalog_replica *leaves = copy_elsewhere(q, &goal, 0);
    for (size_t i = 0; leaves != NULL && leaves->roles == RAFT_VOTER && i < goal.count; i++) {
        struct catalog_replica *heir = copy_on(q, goal.replicas[i].store);
        if (heir == NULL || heir->roles != RAFT_LEARNER) continue;
        heir->roles = RAFT_VOTER;
        break;
    }
    if (leaves != NULL) leaves->roles = 0;
    return leaves != NULL;
}

/* The answer may change while replicas move. That does no harm, as each step of either brings the two closer. A colocated table's
 * left partition goes where its base is, and a busy group stays on its threads. */
bool plan_merge_moves(const struct plan_input *in, const struct catalog_partition *p)
{
    if (p->merge.with == 0) return false;
    struct plan_report reports[2];
    const struct plan_report *left = leads_get(in->reports, p->merge.takes ? p->id : p->merge.with, &reports[0]),
                             *right = leads_get(in->reports, p->merge.takes ? p->merge.with : p->id, &reports[1]);
    bool left_moves = left != NULL && right != NULL && right->bytes / 2 > left->bytes && !left->growth.is_spread &&
                      plan_base(in->catalog, p->table) == NULL;
    return left_moves == p->merge.takes;
}

/* Before a merge begins. */
static bool bring_together(const struct plan_input *in, const struct catalog_partition *moving,
                           const struct catalog_partition *staying, struct plan_merge *out)
{
    struct plan_report reports[2];
    bool is_settled = plan_settled(moving, leads_get(in->reports, moving->id, &reports[0]));
    out->moving = *moving;
    if (!plan_all_there(in, staying) || (!is_settled && plan_wants_lost(in, moving))) {
        out->step = MERGE_WITHDRAW; /* where its copies will be is not known, or plan_next has to repair the other */
        return true;
    }
    if (!is_settled || !catalog_all_stay(staying) || staying->count != plan_replicas(in->catalog, staying) ||
        !plan_settled(staying, leads_get(in->reports, staying->id, &reports[1])))
        return false; /* plan_next sees to that, and groups to the rest */
    if (!catalog_side_by_side(staying, moving))
        return !moving->held && !moves_held(in->catalog) && approach(&out->moving, *staying);
    out->step = MERGE_BEGIN;
    return true;
}

bool plan_merge_next(const struct plan_input *in, const struct catalog_partition *p, bool late, struct plan_merge *out)
{
    struct catalog_partition right;
    bool known = p->merge.takes && catalog_partition(in->catalog, p->merge.with, &right);
    struct plan_report report;
    const struct plan_report *r = leads_get(in->reports, p->id, &report);
    *out = (struct plan_merge){0};
    if (!known || r == NULL || r->hi.slot == 0) return false;
    if (p->merge.epoch == 0) {
        if (!catalog_home_border(in->catalog, catalog_table_of_rows(in->catalog, p->table), &right.lo))
            return plan_merge_moves(in, p) ? bring_together(in, p, &right, out) : bring_together(in, &right, p, out);
        out->step = MERGE_WITHDRAW;
    } else if (point_compare(&r->hi, &p->hi) > 0) {
        out->step = MERGE_HAPPENED;
    } else if (p->merge.withdrawn != 0) {
        if (r->plan_epoch < p->merge.withdrawn) return false;
        out->step = MERGE_NEVER;
    } else if (late || !plan_all_there(in, p)) { /* nobody has the right one's keys meanwhile */
        out->step = MERGE_WITHDRAW;
    }
    return out->step != 0;
}

/* ---- who should be merged ---- */

/* Clients of a partition that is being merged would wait for that node's disk. */
static bool on_slow_node(const struct plan_input *in, const struct catalog_partition *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (in->health(in->ctx, store_addr_node(p->replicas[i].store)) == PLAN_SLOW) return true;
    return false;
}

bool plan_may_merge(const struct plan_input *in, const struct catalog_partition *p, const struct plan_report *r)
{
    return plan_at_rest(p, r) && !p->held && r->leader != 0 && !on_slow_node(in, p);
}

static bool below_half(uint64_t has, uint64_t bound) { return bound == 0 || 2 * has < bound; }

/* Have most of its commits other participants, and are these no trifle beside its reads? */
static bool commits_cross(const struct plan_report *r)
{
    enum { READS_FOR_A_COMMIT_MAX = 100 };
    return r->demand.prepares > r->demand.commits && (uint64_t)r->demand.prepares * READS_FOR_A_COMMIT_MAX >= r->load;
}

static uint64_t live_bytes(const struct plan_report *r) { return r->bytes - MIN(r->history_bytes, r->bytes); }

/* A split's child has no size until its store has flushed, and counts as large as its neighbour meanwhile. */
static bool fit_in_one(const struct plan_report *a, const struct plan_report *b, uint64_t bound)
{
    bool unmeasured = (a->keys != 0 && a->bytes == 0) || (b->keys != 0 && b->bytes == 0);
    uint64_t bytes = (live_bytes(a) + live_bytes(b)) * (unmeasured ? 2 : 1);
    return bound == 0 || a->keys + b->keys == 0 || bytes < bound / 4 * 3;
}

/* Reports do not say with whom a partition shares its commits. If a merge that this allows in error saturates a thread, the split
 * that undoes it lasts, as the parts are then spread. */
static bool mostly_cross(const struct plan_report *a, const struct plan_report *b)
{
    return commits_cross(a) && commits_cross(b);
}

/* Does the boundary divide a load for which one thread would have little room? The bounds lie well below those of a split. */
static bool need_two_threads(const struct plan_report *a, const struct plan_report *b)
{
    enum { BUSY_PERMILLE = 500, LEAST_SHARE = 10 };
    uint64_t threads = a->leader == b->leader ? MAX(a->thread_permille, b->thread_permille)
                                              : (uint64_t)a->thread_permille + b->thread_permille;
    bool both_work = LEAST_SHARE * MIN(a->load, b->load) > a->load + b->load;
    return threads >= BUSY_PERMILLE && both_work && !mostly_cross(a, b);
}

/* An idle partition may join a busy group, which stays where it is. But while that group is measured, its neighbour may be the child
 * of its split, whose work is not known yet. */
static bool stay_apart(const struct plan_report *left, const struct plan_report *right)
{
    return right->growth.is_spread || (left->growth.is_spread && left->growth.weight_us == 0);
}

static bool are_below(const struct plan_report *a, const struct plan_report *b, const struct plan_bounds *split)
{
    if (stay_apart(a, b) && !MUTATION("spread_groups_merged")) return false;
    /* What was deleted stays in the engine's files until a compaction, which an idle store never makes. */
    uint64_t keys = a->keys + b->keys, bytes = keys != 0 ? a->bytes + b->bytes : 0;
    return below_half(keys, split->keys) &&
           (below_half(a->load + b->load, split->load) || MUTATION("merge_ignores_load")) &&
           (below_half(bytes, split->bytes) || MUTATION("merge_ignores_bytes")) &&
           fit_in_one(a, b, split->live_bytes) && (split->busy_us == 0 || !need_two_threads(a, b));
}

static bool are_small(const struct plan_input *in, const struct catalog_partition *left,
                      const struct catalog_partition *right, const struct plan_bounds *split)
{
    struct plan_report reports[2];
    const struct plan_report *a = leads_get(in->reports, left->id, &reports[0]),
                             *b = leads_get(in->reports, right->id, &reports[1]);
    if (!plan_may_merge(in, left, a) || !plan_may_merge(in, right, b)) return false;
    if ((a->demand.loading || b->demand.loading) && !MUTATION("merge_during_load")) return false;
    return are_below(a, b, split);
}

static bool is_fixed_border(const struct catalog *c, const struct catalog_table *t,
                            const struct catalog_partition *right)
{
    return right->by_hand || catalog_tenant_border(c, t, &right->lo) || catalog_home_border(c, t, &right->lo);
}

static bool has_size_bound(const struct plan_bounds *split)
{
    return split->keys != 0 || split->bytes != 0 || split->live_bytes != 0;
}

/* A restore makes its boundaries before it fills the partitions. */
bool plan_merges_soon(const struct plan_input *in, const struct catalog_table *t)
{
    return in->databases != NULL && in->databases->merge_soon && has_size_bound(&in->databases->split) &&
           catalog_prefers_one_group(in->catalog, t) && catalog_setting(in->catalog, CATALOG_RESTORE_SETTING)[0] == 0;
}

bool plan_will_join_next(const struct plan_input *in, const struct catalog_table *t, const struct catalog_partition *p)
{
    static const struct plan_report unheard;
    struct catalog_partition next;
    struct plan_report reports[2];
    ASSERT(in->databases != NULL);
    if (!catalog_next_partition(in->catalog, p, &next) || is_fixed_border(in->catalog, t, &next)) return false;
    if (catalog_count_of(in->catalog, t->rows) <= t->is.partitions) return false;
    const struct plan_report *a = leads_get(in->reports, p->id, &reports[0]),
                             *b = leads_get(in->reports, next.id, &reports[1]);
    return are_below(a != NULL ? a : &unheard, b != NULL ? b : &unheard, &in->databases->split);
}

/* … and so are those with the same intervals in each table that is colocated with theirs, which may be what wanted the border. */
static bool all_are_small(const struct plan_input *in, const struct plan_followers *followers,
                          const struct catalog_partition *left, const struct catalog_partition *right,
                          const struct plan_bounds *split)
{
    const struct catalog *c = in->catalog;
    struct catalog_partition twins[2];
    if (!are_small(in, left, right, split)) return false;
    if (MUTATION("base_merged_alone")) return true;
    for (size_t i = 0; i < followers->count; i++) {
        const struct catalog_table *t = followers->tables[i];
        if (!catalog_twin(c, t, left, &twins[0]) || !catalog_twin(c, t, right, &twins[1]) ||
            !are_small(in, &twins[0], &twins[1], split))
            return false;
    }
    return true;
}

bool plan_will_merge(const struct plan_input *in, const struct catalog_partition *left,
                     const struct catalog_partition *right)
{
    const struct catalog *c = in->catalog;
    const struct catalog_table *t = catalog_table_of_rows(c, left->table), *base = plan_base(c, left->table);
    if (base != NULL) {
        struct catalog_partition of_base[2];
        if (!catalog_twin(c, base, left, &of_base[0]) || !catalog_twin(c, base, right, &of_base[1]))
            return true; /* it has yet to follow a change of its base's boundaries */
        return plan_will_merge(in, &of_base[0], &of_base[1]);
    }
    if (t == NULL || (in->merge_below == NULL && !plan_merges_soon(in, t))) return false;
    const struct plan_bounds *split = plan_bounds_of(in, t, in->merge_below);
    if (!has_size_bound(split) || !catalog_may_split(c, t) || catalog_count_of(c, t->rows) <= t->is.partitions ||
        is_fixed_border(c, t, right))
        return false;
    if (plan_merges_soon(in, t) && plan_will_join_next(in, t, left)) return true;
    struct plan_followers followers = {0};
    plan_followers_find(&followers, c, t);
    bool small = all_are_small(in, &followers, left, right, split);
    plan_followers_deinit(&followers);
    return small;
}

static bool has_former_tenants(const struct catalog *c, const struct catalog_table *t)
{
    size_t i, end;
    catalog_tenants_of(c, t->id, &i, &end);
    while (i < end && c->tenants->items[i].assigned) i++;
    return i < end && is_directory(t->is.by);
}

static bool may_rejoin(const struct plan_input *in, const struct catalog_table *t, const struct catalog_partition *left,
                       const struct catalog_partition *right)
{
    return catalog_former_border(in->catalog, t, &right->lo) && plan_all_there(in, left) && plan_all_there(in, right);
}

enum pair_kind { PAIRS_IN_TIME, PAIRS_OF_DATABASES, PAIRS_OF_TENANTS };

static size_t find_pairs(const struct plan_input *in, const struct plan_bounds *usual, enum pair_kind kind,
                         struct plan_pair *out, size_t max)
{
    const struct catalog *c = in->catalog;
    struct catalog_partition p, next;
    struct plan_followers followers = {0};
    size_t n = 0;
    bool of_tenants = kind == PAIRS_OF_TENANTS;
    if (c->map.merged >= 2 * MERGES_AT_ONCE || moves_held(c)) return 0;
    for (size_t t = 0; t < c->table_count; t++) {
        const struct catalog_table *table = &c->tables[t];
        if (of_tenants && !has_former_tenants(c, table)) continue;
        size_t count = catalog_count_of(c, table->rows);
        if (count <= MAX(table->is.partitions, 1) || !catalog_may_split(c, table) || catalog_base(c, table) != NULL)
            continue;
        const struct plan_bounds *split = plan_bounds_of(in, table, usual);
        if (!of_tenants && (plan_merges_soon(in, table) != (kind == PAIRS_OF_DATABASES) || !has_size_bound(split)))
            continue;
        plan_followers_find(&followers, c, table);
        size_t spare = count - MAX(table->is.partitions, 1);
        for (struct catalog_at at = {0}; c->map.merged != 0 && catalog_each_of(c, table->rows, &at, &p);)
            spare -= MIN(spare, p.merge.takes);
        struct catalog_at at = {0};
        bool more = catalog_each_of(c, table->rows, &at, &p);
        while (more && spare > 0 && n < max && catalog_each_of(c, table->rows, &at, &next)) {
            if ((of_tenants && !may_rejoin(in, table, &p, &next)) || !all_are_small(in, &followers, &p, &next, split) ||
                is_fixed_border(c, table, &next)) {
                catalog_partition_copy(&p, &next);
                continue;
            }
            out[n++] = (struct plan_pair){p.id, next.id, p.epoch};
            spare--;
            more = catalog_each_of(c, table->rows, &at, &p); /* each is in one pair */
        }
    }
    plan_followers_deinit(&followers);
    return n;
}

size_t plan_merges(const struct plan_input *in, const struct plan_bounds *split, struct plan_pair *out, size_t max)
{
    return find_pairs(in, split, PAIRS_IN_TIME, out, max);
}

size_t plan_database_merges(const struct plan_input *in, struct plan_pair *out, size_t max)
{
    return in->databases != NULL ? find_pairs(in, &in->databases->split, PAIRS_OF_DATABASES, out, max) : 0;
}

size_t plan_tenant_merges(const struct plan_input *in, const struct plan_bounds *split, struct plan_pair *out,
                          size_t max)
{
    return MUTATION("unassigned_not_merged") ? 0 : find_pairs(in, split, PAIRS_OF_TENANTS, out, max);
}
