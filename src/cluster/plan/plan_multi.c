/* plan_multi.c - see plan_multi.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/plan_multi.h"

#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/control/move.h"
#include "cluster/plan/use.h"
#include "model/catalog/catalog_set.h"
#include "table/replica_sets.h"

struct planning {
    const struct plan_input *in;
    struct use use; /* counted when it is first needed */
    struct buf body;
};

static uint64_t node_of(const struct catalog_partition *q) { return store_addr_node(q->replicas[0].store); }

/* ---- replacing ---- */

/* Does it serve, on one node, with all that it should have? */
static bool is_sound(const struct plan_input *in, const struct catalog_partition *q)
{
    struct plan_report report;
    return q->count == 1 && plan_all_there(in, q) && !catalog_joins(in->catalog, q) &&
           use_is_led(in, leads_get(in->reports, q->id, &report));
}

/* Every quorum has to include a sound replica; registers are renewed by both phases of Paxos among those. None may be moving: its
 * new node might not know the new generation. */
static bool may_replace(const struct plan_input *in, const struct catalog_set *set)
{
    const struct paxos_sizes sizes = paxos_sizes_of(set->table->is.quorums, set->count);
    unsigned sound = 0;
    for (unsigned i = 0; i < set->count; i++) {
        if (set->replicas[i].count != 1) return false;
        sound += is_sound(in, &set->replicas[i]);
    }
    return definition_agrees(&set->table->is) ? sound >= (unsigned)MAX(sizes.prepare, sizes.accept)
                                              : 2 * sound >= set->count;
}

bool plan_multi_is_away(const struct plan_input *in, const struct catalog_partition *q)
{
    const struct catalog_table *t = catalog_table_of_rows(in->catalog, q->table);
    return t != NULL && t->is.by.kind == EVERYWHERE && q->count == 1 && !plan_all_there(in, q);
}

enum status plan_multi_may_lose(const struct plan_input *in, const struct catalog_partition *q, struct error *err)
{
    struct catalog_set set;
    if (catalog_set_of(in->catalog, q, &set) && may_replace(in, &set)) return ST_OK;
    return error_set(err, ST_DENIED,
                     "partition %llu is a replica of a multi table, and too few of the others serve to replace it: "
                     "bring another node back first",
                     (unsigned long long)q->id);
}

/* A merging table's replica stays in its region, whose local quorums count on it. NULL: there is no such node. */
static struct use_node *find_place(struct planning *p, const struct catalog_set *set, const struct catalog_partition *q,
                                   struct use_weight *out_weight)
{
    struct plan_report report;
    if (p->use.nodes == NULL) use_count(&p->use, p->in);
    const struct use_node *lost = definition_merges(&set->table->is) ? use_node(&p->use, node_of(q)) : NULL;
    p->use.taken_count = 0;
    for (unsigned i = 0; i < set->count; i++) use_take(&p->use, node_of(&set->replicas[i]));
    for (struct use_node *n = p->use.nodes; n < p->use.nodes + p->use.count; n++)
        n->barred = (lost != NULL && n->region != lost->region) || n->id == store_addr_node(q->stranded.store);
    *out_weight = use_weight(&p->use, q->id, leads_get(p->in->reports, q->id, &report));
    return use_best(&p->use, q, &q->replicas[0], *out_weight);
}

static bool replace(struct planning *p, const struct catalog_partition *q)
{
    const struct catalog *c = p->in->catalog;
    struct catalog_set set;
    struct use_weight w;
    if (q->held || !plan_wants_lost(p->in, q) || !catalog_set_of(c, q, &set) || !may_replace(p->in, &set)) return false;
    bool strands = definition_merges(&set.table->is) && !MUTATION("replaced_replica_dropped");
    if (strands && q->stranded.replica_id != 0) return false; /* there is room for one */
    struct use_node *to = find_place(p, &set, q, &w);
    if (to == NULL) return false;
    use_add(to, w, 1);
    catalog_op_replace(&p->body, set.epoch, q->id, store_addr(to->id, (uint16_t)(q->id % to->stores)), strands);
    return true;
}

static bool release(struct planning *p, const struct catalog_partition *q)
{
    if (q->stranded.replica_id == 0) return false;
    const struct catalog_node *n = catalog_node(p->in->catalog, store_addr_node(q->stranded.store));
    if (n != NULL && n->state != NODE_REMOVED) return false;
    catalog_op_release(&p->body, q->id, q->stranded.replica_id);
    return true;
}

/* ---- growing ---- */

static unsigned count_stores(const struct catalog *c)
{
    unsigned stores = 0;
    for (size_t i = 0; i < c->node_count; i++) stores += c->nodes[i].state == NODE_UP ? c->nodes[i].stores : 0;
    return stores;
}

/* Keys are hashed, so sets grow together. A few above a bound have a large tag or a hot key, which more sets would not spread; nor is load
 * spread by more sets than there are stores. */
static bool has_outgrown(const struct plan_input *in, const struct plan_bounds *bounds, const struct catalog_table *t)
{
    struct catalog_partition q;
    struct plan_report report;
    unsigned above = 0;
    bool by_load = bounds->load != 0 && sets_count(t->is.by) < count_stores(in->catalog);
    for (struct catalog_at at = {0}; catalog_each_of(in->catalog, t->rows, &at, &q);) {
        if (!is_sound(in, &q) || q.held || q.stranded.replica_id != 0) return false;
        const struct plan_report *r = leads_get(in->reports, q.id, &report);
        above += (bounds->keys != 0 && r->keys > bounds->keys) || (bounds->bytes != 0 && r->bytes > bounds->bytes) ||
                 (by_load && r->load > bounds->load);
    }
    return 2 * above > sets_places(t->is.by);
}

/* Else the catalog would refuse it, each time anew. */
static bool has_room(const struct catalog *c, const struct catalog_table *t)
{
    unsigned nodes = 0;
    for (size_t i = 0; i < c->node_count; i++) nodes += c->nodes[i].state == NODE_UP;
    return nodes >= t->is.replicas && c->table_count < CATALOG_TABLES_MAX && catalog_successor(c, t) == NULL &&
           catalog_count(c) + 2 * (size_t)sets_places(t->is.by) <= CATALOG_PARTITIONS_MAX;
}

static bool grow(struct planning *p, const struct plan_bounds *bounds, const struct catalog_table *t)
{
    struct table_definition to;
    if (sets_count(t->is.by) == SETS_MAX || t->refused[0] != 0 || !has_outgrown(p->in, bounds, t)) return false;
    if (!has_room(p->in->catalog, t)) return false;
    definition_init(&to);
    memcpy(to.name, t->is.name, sizeof to.name);
    to.partitions = MIN(2 * sets_count(t->is.by), SETS_MAX);
    catalog_op_repartition(&p->body, bytes_str(t->is.name), t->epoch, true, &to, NULL, 0);
    return true;
}

size_t plan_multi(const struct plan_input *in, const struct plan_bounds *bounds,
                  void (*propose)(void *ctx, const struct plan_multi_op *op), void *ctx)
{
    const struct catalog *c = in->catalog;
    struct planning p = {.in = in};
    struct catalog_partition q;
    size_t n = 0;
    bool copying = false; /* one table at a time */
    if (moves_held(c)) return 0;
    for (size_t i = 0; i < c->table_count; i++) copying = copying || c->tables[i].repartition == REPARTITION_FILLING;
    for (size_t i = 0; i < c->table_count; i++) {
        const struct catalog_table *t = &c->tables[i];
        if (t->is.by.kind != EVERYWHERE || t->successor_of != 0) continue;
        for (struct catalog_at at = {0}; n < PLAN_MOVES_MAX && catalog_each_of(c, t->rows, &at, &q);) {
            uint16_t opcode = release(&p, &q) ? CATALOG_RELEASE : replace(&p, &q) ? CATALOG_REPLACE : 0;
            if (opcode != 0) propose(ctx, &(struct plan_multi_op){opcode, buf_view(&p.body), t->is.name, q.id});
            n += opcode != 0;
            buf_clear(&p.body);
        }
        if (n != 0 || copying || catalog_table_is_dropped(t) || !grow(&p, bounds, t)) continue;
        propose(ctx, &(struct plan_multi_op){CATALOG_REPARTITION, buf_view(&p.body), t->is.name, 0});
        buf_clear(&p.body);
        n++;
    }
    use_deinit(&p.use);
    buf_deinit(&p.body);
    return n;
}
