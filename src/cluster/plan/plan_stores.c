/* plan_stores.c - moves replicas between the stores of a node, so that all its threads and engines get a share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A store's use has three parts: its bytes, the load of its replicas, and the load of its leaders. Each is divided by a store's share
 * of what the node has. Moving a weight w to a store that has d less lowers the sum of squares of the uses by 2w(d - w). A replica
 * moves if that, added up over the parts, stays positive when each d is reduced by a slack. So every move lowers the sum, and noise
 * in the reports moves nothing. No decision about nodes depends on stores, so the two balancers can't undo each other's moves.
 *
 * A replica that comes to a node goes to the store where it adds least to that sum. Stores that are filled so differ by at most their
 * largest replica, in whatever order the replicas come. So size is a reason to move only beyond that, and what was placed stays.
 *
 * Two kinds of replica stay where they are. Neighbours that will be merged need the same stores, and the merge would bring them
 * back. A clone shares table files with its family on its store (table/clone_family.h), and a move would copy those. It leaves only
 * when its load saturates a thread. */
#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/plan/plan_merge.h"
#include "cluster/plan/plan_step_internal.h"
#include "model/catalog/catalog_family.h"
#include "model/catalog/catalog_stores.h"

#define WORTH_BYTES   (32u << 20) /* a replica that is smaller … */
#define WORTH_BUSY_US 2000u       /* … and takes less of a second is not worth a move */
#define ROOM_COPIES   2           /* the disk needs room for the new replica, and for compacting it */

enum part { PART_BYTES, PART_BUSY, PART_LED, PARTS };

static const struct {
    double least_share; /* so that small differences on a node with little data or load are left alone */
    double slack;       /* of a share */
    double factor;
} parts[PARTS] = {
    [PART_BYTES] = {1u << 30, 0.25, 1},
    [PART_BUSY] = {100000, USE_BUSY_SLACK, 1},
    /* Enough to part two leaders, although the store that takes one then has a follower too many, which moves next. */
    [PART_LED] = {100000, USE_BUSY_SLACK, 4},
};

struct weight {
    double of[PARTS]; /* bytes, or us a second */
};

struct store_move {
    uint64_t partition_id; /* 0: none */
    uint16_t from, to;
    double load_gain, size_gain;
    double worth; /* the gain, discounted by the bytes to copy */
};

struct node_stores {
    struct weight *stores;
    double *largest_bytes; /* of a replica, on each store */
    struct weight share;
    bool is_changing; /* a replica is moving between its stores, or to or from the node */
    struct store_move best;
};

/* A partition that weighs enough to be moved. */
struct candidate {
    uint64_t id, previous_id; /* the neighbour before it; 0: none */
};

struct store_plan {
    struct node_stores *nodes; /* as in use.nodes */
    size_t node_count;
    struct buf candidates;
    struct map families; /* family_key → the id of the only table of that family on that store, or SEVERAL_TABLES */
    struct map newest_unknown; /* store → the highest id of a copy on it whose family is not known */
};
#define SEVERAL_TABLES UINT32_MAX

static struct weight weight_of(const struct plan_report *r, bool leads)
{
    return (struct weight){{(double)r->bytes, (double)r->busy, leads ? (double)r->busy : 0}};
}

static bool is_worth_moving(const struct plan_report *r) { return r->bytes >= WORTH_BYTES || r->busy >= WORTH_BUSY_US; }

static void add_weight(struct weight *sum, struct weight w)
{
    for (unsigned i = 0; i < PARTS; i++) sum->of[i] += w.of[i];
}

static void add_replica(struct node_stores *node, uint16_t store, struct weight w)
{
    add_weight(&node->stores[store], w);
    node->largest_bytes[store] = MAX(node->largest_bytes[store], w.of[PART_BYTES]);
}

/* NULL: the node was removed, or has one store. */
static struct node_stores *stores_of(const struct planning *p, const struct store_plan *plan, uint64_t node_id)
{
    const struct use_node *n = use_node(&p->use, node_id);
    return n != NULL && n->stores > 1 ? &plan->nodes[n - p->use.nodes] : NULL;
}

/* ---- clones ---- */

static uint64_t family_key(uint32_t family, store_addr_t store) { return (uint64_t)family << 32 | store; }
_Static_assert(CATALOG_NODES_MAX < 1u << 16, "a store's address has at most 32 bits");

static uint32_t table_at(const struct map *tables, uint64_t key) { return (uint32_t)(uintptr_t)map_get(tables, key); }

static void note_family(struct store_plan *plan, const struct catalog *c, const struct catalog_table *t,
                        store_addr_t store)
{
    uint32_t family = catalog_family(t);
    if (family == CLONE_FAMILY_UNKNOWN) {
        if (!catalog_family_is_unknown(c, t)) return;
        uint32_t newest = MAX(table_at(&plan->newest_unknown, store), t->id);
        map_set(&plan->newest_unknown, store, (void *)(uintptr_t)newest);
        return;
    }
    uint32_t known = table_at(&plan->families, family_key(family, store));
    uint32_t tables = known == 0 || known == t->id ? t->id : SEVERAL_TABLES;
    map_set(&plan->families, family_key(family, store), (void *)(uintptr_t)tables);
}

/* A copy from before families were recorded may share files with any SQL table on its store that is not newer. */
static bool may_share_files(const struct planning *p, const struct catalog_table *t, store_addr_t store)
{
    const struct store_plan *plan = p->stores;
    if (!p->use.families.has_branches || MUTATION("clones_parted")) return false;
    return (catalog_has_sql_rows(p->in->catalog, t) && table_at(&plan->newest_unknown, store) >= t->id) ||
           table_at(&plan->families, family_key(catalog_family(t), store)) == SEVERAL_TABLES;
}

/* ---- what the stores have ---- */

static void count_partition(const struct planning *p, struct store_plan *plan, const struct catalog_partition *q,
                            const struct plan_report *r, const struct catalog_table *t)
{
    const struct clone_tie *tie = families_tie(&p->use.families, q->id);
    struct catalog_partition parent;
    bool has_parent = tie != NULL && catalog_partition(p->in->catalog, tie->parent_id, &parent);
    for (const struct catalog_replica *m = q->replicas; m < q->replicas + q->count; m++) {
        struct node_stores *node = stores_of(p, plan, node_of(m));
        if (node == NULL || store_addr_store(m->store) >= holder_of(p, m)->stores) continue;
        if (t != NULL && p->use.families.has_branches) note_family(plan, p->in->catalog, t, m->store);
        /* A paused move may rest for days, and a replica that nobody leads can't finish its own. */
        if (m->roles == 0) node->is_changing |= !q->held && use_is_led(p->in, r);
        else if (r != NULL) add_replica(node, store_addr_store(m->store), weight_of(r, plan_leads(q, m)));
        if (has_parent && m->roles != 0 && is_wanted_on_store(&parent, m->store))
            node->stores[store_addr_store(m->store)].of[PART_BYTES] -= (double)tie->shared_bytes;
    }
}

static void set_shares(struct node_stores *node, uint16_t stores)
{
    struct weight all = {0};
    for (uint16_t i = 0; i < stores; i++) add_weight(&all, node->stores[i]);
    all.of[PART_LED] = all.of[PART_BUSY]; /* else the few leaders of a node would outweigh all its followers */
    for (unsigned i = 0; i < PARTS; i++) node->share.of[i] = MAX(all.of[i] / stores, parts[i].least_share);
}

static void count_stores(const struct planning *p, struct store_plan *plan)
{
    const struct catalog *c = p->in->catalog;
    const struct catalog_table *t = NULL;
    struct catalog_partition q;
    struct plan_report report;
    uint64_t previous_id = 0;
    uint32_t rows = UINT32_MAX;
    for (struct catalog_at at = {0}; catalog_each(c, &at, &q); previous_id = q.id) {
        if (q.table != rows) {
            t = catalog_table_of_rows(c, rows = q.table);
            previous_id = 0;
        }
        const struct plan_report *r = leads_get(p->in->reports, q.id, &report);
        count_partition(p, plan, &q, r, t);
        if (r != NULL && is_worth_moving(r) && !spread_places(p, &q, r))
            buf_put(&plan->candidates, &(struct candidate){q.id, previous_id}, sizeof(struct candidate));
    }
    for (size_t i = 0; i < plan->node_count; i++) set_shares(&plan->nodes[i], MAX(p->use.nodes[i].stores, 1));
}

struct store_plan *store_plan_new(const struct planning *p)
{
    bool any = false;
    for (size_t i = 0; i < p->use.count; i++) any = any || p->use.nodes[i].stores > 1;
    if (!any || p->in->room_bytes == NULL) return NULL;
    struct store_plan *plan = mem_zalloc(sizeof *plan);
    plan->node_count = p->use.count;
    plan->nodes = mem_zalloc(plan->node_count * sizeof *plan->nodes);
    for (size_t i = 0; i < plan->node_count; i++) {
        plan->nodes[i].stores = mem_zalloc(MAX(p->use.nodes[i].stores, 1u) * sizeof(struct weight));
        plan->nodes[i].largest_bytes = mem_zalloc(MAX(p->use.nodes[i].stores, 1u) * sizeof(double));
    }
    count_stores(p, plan);
    return plan;
}

void store_plan_free(struct store_plan *plan)
{
    if (plan == NULL) return;
    for (size_t i = 0; i < plan->node_count; i++) {
        mem_free(plan->nodes[i].stores);
        mem_free(plan->nodes[i].largest_bytes);
    }
    mem_free(plan->nodes);
    buf_deinit(&plan->candidates);
    map_deinit(&plan->families);
    map_deinit(&plan->newest_unknown);
    mem_free(plan);
}

/* ---- gains ---- */

/* `without` is what the store that gives the replica has besides. */
static double gain_of(const struct node_stores *node, enum part part, const struct weight *without,
                      const struct weight *to, struct weight w)
{
    double share = node->share.of[part], slack = MUTATION("stores_without_slack") ? 0 : parts[part].slack;
    return parts[part].factor * w.of[part] / share * ((without->of[part] - to->of[part]) / share - slack);
}

/* Where a replica on the store `from` would be best; `to` equals `from` if no move gains anything. */
static struct store_move best_store(const struct node_stores *node, uint16_t stores, uint16_t from, struct weight w)
{
    struct store_move best = {.from = from, .to = from};
    struct weight without = node->stores[from];
    for (unsigned i = 0; i < PARTS; i++) without.of[i] -= w.of[i];
    struct weight without_largest = {{[PART_BYTES] = node->stores[from].of[PART_BYTES] - node->largest_bytes[from]}};
    for (uint16_t to = 0; to < stores; to++) {
        const struct weight *has = &node->stores[to];
        double size_gain = gain_of(node, PART_BYTES, &without, has, w);
        if (size_gain > 0 && !MUTATION("placed_replicas_move_on"))
            size_gain = MAX(gain_of(node, PART_BYTES, &without_largest, has, w), 0);
        double load_gain = gain_of(node, PART_BUSY, &without, has, w) + gain_of(node, PART_LED, &without, has, w);
        double worth = (size_gain + load_gain) / (1 + w.of[PART_BYTES] / parts[PART_BYTES].least_share);
        if (to != from && worth > best.worth) best = (struct store_move){0, from, to, load_gain, size_gain, worth};
    }
    return best;
}

/* Half of what a store's use adds to the rise of the sum of squares, when a follower comes to it. */
static double cost_of(const struct node_stores *node, uint16_t store, struct weight w)
{
    double cost = 0;
    for (unsigned i = 0; i < PARTS; i++)
        cost += parts[i].factor * w.of[i] * node->stores[store].of[i] / (node->share.of[i] * node->share.of[i]);
    return cost;
}

/* For a busy group only threads count, as in plan_spread.c. */
uint16_t store_plan_place(struct step *s, const struct use_node *n, uint16_t usual)
{
    struct node_stores *node = s->p->stores != NULL ? stores_of(s->p, s->p->stores, n->id) : NULL;
    if (node == NULL || s->r == NULL || s->to.id == PARTITION_META || !is_worth_moving(s->r)) return usual;
    struct weight w = weight_of(s->r, false);
    if (s->r->growth.is_spread) w.of[PART_BYTES] = 0;
    uint16_t best = usual;
    for (uint16_t store = 0; store < n->stores; store++)
        if (cost_of(node, store, w) < cost_of(node, best, w)) best = store;
    add_replica(node, best, weight_of(s->r, false));
    return best;
}

/* ---- moves ---- */

bool store_plan_has_room(const struct planning *p, uint64_t node_id, const struct plan_report *r)
{
    return p->in->room_bytes != NULL &&
           p->in->room_bytes(p->in->ctx, node_id) / ROOM_COPIES >= MAX(r->bytes, WORTH_BYTES);
}

/* A move depends on the partition's other replicas, so all of them must be well. */
bool store_plan_may_move(const struct planning *p, const struct catalog_table *t, const struct catalog_partition *q,
                         const struct plan_report *r)
{
    if (t == NULL || t->is.by.kind == EVERYWHERE) return false; /* the catalog itself is always on store 0 */
    if (t->successor_of != 0 || catalog_successor(p->in->catalog, t) != NULL) return false;
    if (q->held || !use_is_led(p->in, r) || !plan_at_rest(q, r) || r->copies || r->demand.loading) return false;
    for (const struct catalog_replica *m = q->replicas; m < q->replicas + q->count; m++) {
        const struct use_node *n = holder_of(p, m);
        if (n == NULL || !use_may_get(n)) return false;
    }
    return true;
}

static bool will_merge(const struct planning *p, const struct catalog_partition *q, uint64_t previous_id)
{
    struct catalog_partition other;
    if (MUTATION("stores_part_neighbours")) return false;
    return (catalog_partition(p->in->catalog, previous_id, &other) && plan_will_merge(p->in, &other, q)) ||
           (catalog_next_partition(p->in->catalog, q, &other) && plan_will_merge(p->in, q, &other));
}

static void consider(struct planning *p, const struct candidate *candidate)
{
    struct catalog_partition q;
    struct plan_report report;
    bool known = catalog_partition(p->in->catalog, candidate->id, &q);
    const struct plan_report *r = leads_get(p->in->reports, candidate->id, &report);
    ASSERT(known && r != NULL);
    const struct catalog_table *t = catalog_table_of_rows(p->in->catalog, q.table);
    for (const struct catalog_replica *m = q.replicas; m < q.replicas + q.count; m++) {
        struct node_stores *node = stores_of(p, p->stores, node_of(m));
        const struct use_node *n = holder_of(p, m);
        if (node == NULL || node->is_changing || m->roles == 0 || store_addr_store(m->store) >= n->stores) continue;
        struct store_move move = best_store(node, n->stores, store_addr_store(m->store),
                                            weight_of(r, plan_leads(&q, m)));
        if (move.worth <= node->best.worth || (p->in->store_sizes_wait && move.load_gain <= 0)) continue;
        if (!store_plan_may_move(p, t, &q, r) || will_merge(p, &q, candidate->previous_id)) return;
        if (!store_plan_has_room(p, n->id, r)) continue;
        bool relieves_a_thread = move.load_gain > 0 && r->thread_permille >= PLAN_SATURATED_PERMILLE &&
                                 (double)r->busy >= parts[PART_BUSY].least_share;
        if (may_share_files(p, t, m->store) && !relieves_a_thread) continue;
        /* The load of clones is no reason to move their parent, as they would follow it. */
        if (use_with_clones(&p->use, q.id, (struct use_weight){0}).busy >= USE_BUSY_US) continue;
        node->best = move;
        node->best.partition_id = q.id;
    }
}

void step_change_store(struct step *s, struct catalog_replica *m, uint16_t store)
{
    ASSERT(m->roles != 0 && store_addr_store(m->store) != store && s->to.count < RAFT_MEMBERS_MAX);
    s->to.replicas[s->to.count++] = (struct catalog_replica){.store = store_addr(node_of(m), store), .roles = m->roles};
    m->roles = 0;
    s->out->from_node = s->out->to_node = node_of(m);
    s->out->from_store = store_addr_store(m->store);
    s->out->to_store = store;
    s->out->bytes = s->r->bytes;
}

static bool plan_move(struct planning *p, uint64_t node_id, const struct store_move *move, struct plan_change *out)
{
    struct step s;
    struct catalog_partition q;
    struct plan_report report;
    bool known = catalog_partition(p->in->catalog, move->partition_id, &q);
    const struct plan_report *r = leads_get(p->in->reports, move->partition_id, &report);
    ASSERT(known && r != NULL);
    step_init(&s, p, &q, r, (struct use_weight){(double)r->bytes, (double)r->busy, (double)r->load}, q.count, out);
    if (q.count == RAFT_MEMBERS_MAX || !step_admit(&s, THROTTLE_MOVE)) return false;
    ASSERT(catalog_replica_on_node(&q, node_id)->store == store_addr(node_id, move->from));
    step_change_store(&s, &s.to.replicas[catalog_replica_on_node(&q, node_id) - q.replicas], move->to);
    out->why = move->load_gain > move->size_gain ? PLAN_STORE_LOAD : PLAN_STORE_SIZE;
    out->to = catalog_partition_keep(&s.to);
    return true;
}

static bool is_planned(const struct plan_change *changes, size_t count, uint64_t partition_id)
{
    for (size_t i = 0; i < count; i++)
        if (changes[i].to->id == partition_id) return true;
    return false;
}

static void note_change(struct planning *p, uint64_t node_id)
{
    struct node_stores *node = stores_of(p, p->stores, node_id);
    if (node != NULL) node->is_changing = true;
}

/* Repairs, drains and leaders come first: they are more urgent, and they change what the stores have. */
size_t store_plan_moves(struct planning *p, struct plan_change *out, size_t n, size_t max)
{
    struct store_plan *plan = p->stores;
    if (plan == NULL || n == max || p->held || p->use.leaders_leave) return n;
    for (size_t i = 0; i < n; i++) {
        note_change(p, out[i].from_node);
        note_change(p, out[i].to_node);
    }
    for (const struct use_node *node = p->use.nodes; node < p->use.nodes + p->use.count; node++)
        if (node->arriving.count + node->arriving_branches.count != 0 || use_is_slow(node)) note_change(p, node->id);
    for (size_t i = 0; i < BUF_COUNT(plan->candidates, struct candidate); i++)
        consider(p, &BUF_ITEMS(plan->candidates, struct candidate)[i]);
    for (size_t i = 0; i < plan->node_count && n < max && p->use.moving < PLAN_MOVES_MAX; i++) {
        const struct store_move *move = &plan->nodes[i].best;
        if (move->partition_id == 0 || is_planned(out, n, move->partition_id)) continue;
        if (!plan_move(p, p->use.nodes[i].id, move, &out[n])) continue;
        p->use.moving++;
        n++;
    }
    return n;
}
