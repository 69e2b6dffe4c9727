/* plan_colocate.c - see plan_colocate.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The base splits when any table's partition is too large, and merges when all are small. The balancer leaves new
 * partitions in place until all tables have the boundary. */
#include "cluster/plan/plan_colocate.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "cluster/control/move.h"

/* More than a base begins at a time: several tables may follow it, and must not fall behind. */
#define SPLITS_AT_ONCE 32
#define MERGES_AT_ONCE 8

void plan_followers_find(struct plan_followers *f, const struct catalog *c, const struct catalog_table *base)
{
    if (f->colocated == NULL) {
        f->colocated = mem_alloc((c->table_count + 1) * sizeof(const struct catalog_table *));
        for (const struct catalog_table *t = c->tables; t < c->tables + c->table_count; t++)
            if (t->is.colocated[0] != 0) f->colocated[f->colocated_count++] = t;
        f->tables = mem_alloc((f->colocated_count + 1) * sizeof(const struct catalog_table *));
    }
    f->count = 0;
    for (size_t i = 0; base != NULL && catalog_table_is_own(base) && i < f->colocated_count; i++) {
        const struct catalog_table *t = f->colocated[i];
        if (catalog_same_project(t, base) && strcmp(t->is.colocated, base->is.name) == 0) f->tables[f->count++] = t;
    }
}

void plan_followers_deinit(struct plan_followers *f)
{
    mem_free(f->tables);
    mem_free(f->colocated);
}

bool plan_in_step(const struct catalog *c, const struct plan_followers *f, const struct catalog_partition *p)
{
    struct catalog_partition twin;
    for (size_t i = 0; i < f->count; i++)
        if (!catalog_twin(c, f->tables[i], p, &twin)) return false;
    return true;
}

/* A border of the base within p; of several the one in the middle, so that few rounds make them all. False: there is none. */
static bool border_within(const struct catalog *c, const struct catalog_table *base, const struct catalog_partition *p,
                          struct point *out)
{
    struct catalog_partition b;
    size_t count = 0;
    for (struct point at = p->lo; catalog_partition_of(c, base->rows, &at, &b) && point_compare(&b.hi, &p->hi) < 0;
         at = b.hi)
        count++;
    *out = p->lo;
    for (size_t i = 0; i < (count + 1) / 2 && catalog_partition_of(c, base->rows, out, &b); i++) *out = b.hi;
    return count != 0;
}

size_t plan_colocated_splits(const struct plan_input *in, struct plan_step *out, size_t max)
{
    const struct catalog *c = in->catalog;
    struct catalog_partition p;
    struct plan_report report;
    struct point border;
    size_t n = 0, most = MIN(SPLITS_AT_ONCE, CATALOG_PARTITIONS_MAX - MIN(catalog_count(c), CATALOG_PARTITIONS_MAX));
    max = MUTATION("colocated_not_split") ? 0 : MIN(max, most - MIN(c->map.split, most));
    for (const struct catalog_table *t = c->tables; t < c->tables + c->table_count; t++) {
        const struct catalog_table *base = catalog_base(c, t);
        for (struct catalog_at at = {0}; base != NULL && n < max && catalog_each_of(c, t->rows, &at, &p);)
            if (border_within(c, base, &p, &border) && plan_at_rest(&p, leads_get(in->reports, p.id, &report)))
                out[n++] = (struct plan_step){p.id, p.epoch, border, 0};
    }
    return n;
}

/* Does one partition of the base have all points of both? */
static bool share_a_base(const struct catalog *c, const struct catalog_table *base,
                         const struct catalog_partition *left, const struct catalog_partition *right)
{
    struct catalog_partition b;
    return catalog_partition_of(c, base->rows, &left->lo, &b) && point_compare(&right->hi, &b.hi) <= 0;
}

static bool can_merge(const struct plan_input *in, const struct catalog_partition *p)
{
    struct plan_report report;
    return plan_may_merge(in, p, leads_get(in->reports, p->id, &report)) && plan_all_there(in, p);
}

size_t plan_colocated_merges(const struct plan_input *in, struct plan_pair *out, size_t max)
{
    const struct catalog *c = in->catalog;
    struct catalog_partition p, next;
    size_t n = 0;
    if (moves_held(c) || MUTATION("colocated_not_merged")) return 0;
    max = MIN(max, MERGES_AT_ONCE - MIN(c->map.merged / 2, MERGES_AT_ONCE));
    for (const struct catalog_table *t = c->tables; t < c->tables + c->table_count; t++) {
        const struct catalog_table *base = catalog_base(c, t);
        uint64_t taken = 0; /* each is in one pair */
        for (struct catalog_at at = {0}; base != NULL && n < max && catalog_each_of(c, t->rows, &at, &p);) {
            if (p.id == taken || !catalog_next_partition(c, &p, &next) || !share_a_base(c, base, &p, &next)) continue;
            if (!can_merge(in, &p) || !can_merge(in, &next)) continue;
            out[n++] = (struct plan_pair){p.id, next.id, p.epoch};
            taken = next.id;
        }
    }
    return n;
}
