/* plan_split.c - decides which partitions are split and where, and when a split has ended.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/control/leads.h"
#include "cluster/plan/plan_colocate.h"
#include "model/catalog/catalog_database.h"

enum plan_split plan_split_state(const struct plan_input *in, const struct catalog_partition *p)
{
    struct plan_report report;
    const struct plan_report *r = leads_get(in->reports, p->id, &report);
    if (p->split.at.slot == 0 || r == NULL || r->hi.slot == 0) return SPLIT_UNDER_WAY;
    if (point_compare(&r->hi, &p->split.at) <= 0) return SPLIT_HAPPENED;
    if (p->split.withdrawn) return r->plan_epoch >= p->split.epoch ? SPLIT_NEVER : SPLIT_UNDER_WAY;
    return plan_settled(p, r) || plan_all_there(in, p) ? SPLIT_UNDER_WAY : SPLIT_HOPELESS;
}

bool plan_at_rest(const struct catalog_partition *p, const struct plan_report *r)
{
    return p->split.at.slot == 0 && p->merge.with == 0 && catalog_all_stay(p) && plan_settled(p, r) &&
           point_equal(&r->hi, &p->hi);
}

#define SPLITS_AT_ONCE 4
#define PARTITIONS_A_NODE \
    4096 /* none is split by itself beyond so many for each node: a bound that is too low must not fill the catalog */

static bool inside(const struct catalog_partition *p, const struct point *at)
{
    return point_compare(at, &p->lo) > 0 && point_compare(at, &p->hi) < 0;
}

/* Where its keys are halved; of a hashed table its slots are. In slot 0: not known, or there is no such place. */
static struct point middle_of(const struct catalog_partition *p, const struct plan_report *r)
{
    if (p->lo.slot >= SLOT_ORDERED) return r->middle;
    return point_of_slot(p->hi.slot - p->lo.slot < 2 ? 0 : p->lo.slot + (p->hi.slot - p->lo.slot) / 2u);
}

/* False: the partition is well as it is, or no split helps. Of several reasons the most urgent one says where. */
static bool should_split(const struct catalog_partition *p, const struct plan_report *r, const struct plan_bounds *b,
                         struct plan_step *out)
{
    const struct {
        uint64_t has, bound;
        struct point at;
    } reasons[] = {{r->load, b->load, r->cut},
                   {r->bytes, b->bytes, r->half},
                   {r->bytes - MIN(r->history_bytes, r->bytes), b->live_bytes, r->half},
                   {r->keys, b->keys, middle_of(p, r)}};
    for (size_t i = 0; i < ARRAY_COUNT(reasons); i++) {
        if (reasons[i].bound == 0 || reasons[i].has <= reasons[i].bound || !inside(p, &reasons[i].at)) continue;
        *out = (struct plan_step){p->id, p->epoch, reasons[i].at, (double)reasons[i].has / (double)reasons[i].bound};
        return true;
    }
    return false;
}

/* Raises *step to what a partition needs that has p's interval in a table that is colocated with p's. */
static void split_for_colocated(const struct plan_input *in, const struct plan_followers *followers,
                                const struct catalog_partition *p, const struct plan_bounds *b, struct plan_step *step)
{
    struct catalog_partition twin;
    struct plan_report report;
    struct plan_step its;
    for (size_t i = 0; i < followers->count; i++) {
        if (!catalog_twin(in->catalog, followers->tables[i], p, &twin)) continue;
        const struct plan_report *r = leads_get(in->reports, twin.id, &report);
        if (plan_at_rest(&twin, r) && should_split(&twin, r, b, &its) && its.excess > step->excess)
            *step = (struct plan_step){p->id, p->epoch, its.at, its.excess};
    }
}

const struct plan_bounds *plan_bounds_of(const struct plan_input *in, const struct catalog_table *t,
                                         const struct plan_bounds *usual)
{
    return in->databases != NULL && catalog_prefers_one_group(in->catalog, t) ? &in->databases->split : usual;
}

/* With no more stores than replicas, the same stores would hold both halves. A split then spreads nothing, and only makes commits
 * cross. The bound stays finite, as a copy of a partition begins anew when its leader changes. */
static bool could_stay_larger(const struct catalog *c, const struct catalog_partition *p, const struct plan_report *r,
                              const struct plan_bounds *b)
{
    enum { TIMES_THE_BOUND = 4 };
    unsigned stores = 0;
    if (b->live_bytes == 0 || r->bytes - MIN(r->history_bytes, r->bytes) > TIMES_THE_BOUND * b->live_bytes)
        return false;
    for (size_t i = 0; i < c->node_count && stores <= p->count; i++)
        stores += c->nodes[i].state == NODE_UP ? c->nodes[i].stores : 0;
    return stores <= p->count;
}

size_t plan_splits_room(const struct catalog *c)
{
    size_t room = c->map.split < SPLITS_AT_ONCE ? SPLITS_AT_ONCE - c->map.split : 0;
    size_t of_tenants = MIN(catalog_count(c), 2 * c->tenants->count); /* these are as many as people wanted */
    size_t most = MIN((size_t)PARTITIONS_A_NODE * MAX(plan_up_nodes(c), 1) + of_tenants, CATALOG_PARTITIONS_MAX);
    return MIN(room, most - MIN(catalog_count(c) + c->map.split, most));
}

size_t plan_splits(const struct plan_input *in, const struct plan_bounds *usual, struct plan_step *out, size_t max)
{
    const struct catalog *c = in->catalog;
    size_t n = 0;
    struct catalog_partition p;
    struct plan_report report;
    uint32_t table = UINT32_MAX;
    max = MIN(max, plan_splits_room(c));
    struct plan_followers followers = {0};
    const struct plan_bounds *bounds = usual;
    const struct catalog_table *t = NULL;
    bool may = false;
    for (struct catalog_at at = {0}; max != 0 && catalog_each(c, &at, &p);) {
        if (p.table != table) {
            t = catalog_table_of_rows(c, p.table);
            may = t != NULL && t->is.by.kind != SINGLE && t->is.by.kind != EVERYWHERE && catalog_base(c, t) == NULL;
            bounds = plan_bounds_of(in, t, usual);
            plan_followers_find(&followers, c, t);
            table = p.table;
        }
        if (!may || p.id == PARTITION_META) continue;
        const struct plan_report *r = leads_get(in->reports, p.id, &report);
        struct plan_step step = {0};
        if (!plan_at_rest(&p, r)) continue;
        struct plan_bounds own = *bounds;
        if (could_stay_larger(c, &p, r, bounds)) own.live_bytes = 0;
        should_split(&p, r, &own, &step);
        split_for_colocated(in, &followers, &p, bounds, &step);
        if (step.excess == 0 || !catalog_may_split(c, t)) continue; /* last, as it looks at all tables */
        if (n == max && out[n - 1].excess >= step.excess) continue;
        size_t rank = n < max ? n++ : n - 1;
        for (; rank > 0 && out[rank - 1].excess < step.excess; rank--) out[rank] = out[rank - 1];
        out[rank] = step;
    }
    plan_followers_deinit(&followers);
    return n;
}
