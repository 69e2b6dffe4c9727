/* families.c - finds the parent of each clone's partition, and estimates what the two share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Leaders report the size that a partition would have if it shared nothing. A clone is taken to share as much as the largest older
 * member of its unit has, except for its own index and filter. */
#include "cluster/plan/families.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/leads.h"
#include "model/catalog/catalog_family.h"

#define OWN_SHARE         32u        /* one part in so many of a clone is never shared */
#define BUSY_US           100000u    /* a second */
#define SATURATED_BUSY_US 20000u     /* … or this, on a thread that has no time to spare */
#define GUESSED_BYTES_MIN (1u << 20) /* a smaller copy has little to lose */

struct finding {
    struct families *families;
    const struct plan_input *in;
    struct map oldest;  /* family → its oldest table, if that is a clone */
    struct map largest; /* a parent → the bytes of its largest clone so far */
};

const struct catalog_replica *wanted_on_node(const struct catalog_partition *q, uint64_t node_id)
{
    for (const struct catalog_replica *m = q->replicas; m < q->replicas + q->count; m++)
        if (m->roles != 0 && store_addr_node(m->store) == node_id) return m;
    return NULL;
}

bool is_wanted_on_store(const struct catalog_partition *q, store_addr_t store)
{
    const struct catalog_replica *m = wanted_on_node(q, store_addr_node(store));
    return m != NULL && m->store == store;
}

/* ---- clones whose family was not recorded ---- */

/* A clone begins on its parent's stores. So the parent's replicas are beside the clone's, or have moved since. */
static bool stands_like_a_parent(const struct catalog_partition *other, const struct catalog_partition *clone)
{
    unsigned beside = 0;
    for (const struct catalog_replica *m = other->replicas; m < other->replicas + other->count; m++) {
        if (is_wanted_on_store(clone, m->store)) beside++;
        else if (m->roles != 0 && m->replica_id < clone->replicas[0].replica_id) return false;
    }
    return beside != 0;
}

/* Of those that stand so, the original with the most similar number of keys, or else the oldest clone. Siblings guess alike, so a wrong
 * guess costs them one copy together. 0: none. */
static uint64_t guess_parent(const struct plan_input *in, const struct catalog_table *t,
                             const struct catalog_partition *q)
{
    const struct catalog *c = in->catalog;
    struct catalog_partition other;
    struct plan_report own, its;
    uint64_t best = 0;
    int64_t least = INT64_MAX;
    if (q->count == 0 || leads_get(in->reports, q->id, &own) == NULL || own.bytes < GUESSED_BYTES_MIN) return 0;
    for (const struct catalog_table *older = c->tables; older < t; older++) {
        if (!catalog_may_be_related(c, older, t) || !catalog_partition_of(c, older->rows, &q->lo, &other)) continue;
        if (!stands_like_a_parent(&other, q) || leads_get(in->reports, other.id, &its) == NULL) continue;
        int64_t distance = catalog_is_branch(older) ? INT64_MAX - 1 : llabs((int64_t)(its.keys - own.keys));
        if (its.keys < own.keys / 2 || distance >= least) continue;
        least = distance;
        best = other.id;
    }
    return best;
}

/* ---- ties ---- */

static void tie(struct finding *f, uint64_t clone_id, uint64_t parent_id, bool is_guessed)
{
    struct clone_tie made = {.parent_id = parent_id, .is_guessed = is_guessed};
    struct plan_report own, its;
    if (clone_id == 0 || parent_id == 0 || families_tie(f->families, clone_id) != NULL) return;
    ASSERT(clone_id != parent_id);
    if (leads_get(f->in->reports, clone_id, &own) != NULL) {
        uint64_t largest = (uintptr_t)map_get(&f->largest, parent_id);
        if (leads_get(f->in->reports, parent_id, &its) != NULL) largest = MAX(largest, its.bytes);
        if (own.bytes > largest) map_set(&f->largest, parent_id, (void *)(uintptr_t)own.bytes);
        made.shared_bytes = MIN(own.bytes - own.bytes / OWN_SHARE, largest);
        made.is_busy = own.busy >= (own.thread_permille >= PLAN_SATURATED_PERMILLE ? SATURATED_BUSY_US : BUSY_US);
    }
    map_set(&f->families->ties, clone_id, mem_copy(&made, sizeof made));
}

/* 0: none. */
static uint64_t partition_at(const struct catalog *c, const struct catalog_table *t, const struct point *at)
{
    uint64_t id, unused;
    return catalog_route(c, t->rows, at, &id, &unused) ? id : 0;
}

/* NULL: t is the oldest. The tables come by rising id. */
static const struct catalog_table *oldest_relative(struct finding *f, const struct catalog_table *t)
{
    uint32_t family = catalog_family(t);
    if (family == CLONE_FAMILY_UNKNOWN) return NULL;
    const struct catalog_table *oldest = family < t->id ? catalog_table(f->in->catalog, family) : NULL;
    if (oldest == NULL) oldest = map_get(&f->oldest, family);
    if (oldest == NULL) map_set(&f->oldest, family, (void *)(uintptr_t)t);
    return oldest;
}

static void tie_table(struct finding *f, const struct catalog_table *t)
{
    const struct catalog *c = f->in->catalog;
    const struct catalog_table *oldest = oldest_relative(f, t), *base = catalog_base(c, t);
    struct catalog_partition q, parent;
    if (oldest == NULL && !catalog_family_is_unknown(c, t)) return;
    for (struct catalog_at at = {0}; catalog_each_of(c, t->rows, &at, &q);) {
        uint64_t parent_id = oldest != NULL ? partition_at(c, oldest, &q.lo) : guess_parent(f->in, t, &q);
        tie(f, q.id, parent_id, oldest == NULL);
        if (base == NULL || !catalog_partition(c, parent_id, &parent)) continue;
        /* A colocated clone goes where its base goes, which may have been too small to be cloned. */
        const struct catalog_table *its_base = plan_base(c, parent.table);
        if (its_base != NULL && its_base->id < base->id)
            tie(f, partition_at(c, base, &q.lo), partition_at(c, its_base, &q.lo), oldest == NULL);
    }
}

void families_find(struct families *f, const struct plan_input *in)
{
    const struct catalog *c = in->catalog;
    struct finding finding = {f, in};
    *f = (struct families){0};
    for (const struct catalog_table *t = c->tables; t < c->tables + c->table_count; t++) {
        if (!catalog_is_branch(t)) continue;
        f->has_branches = true;
        if (!MUTATION("clones_parted")) tie_table(&finding, t);
    }
    map_deinit(&finding.oldest);
    map_deinit(&finding.largest);
}

void families_deinit(struct families *f)
{
    uint64_t id;
    void *made;
    for (size_t i = 0; map_each(&f->ties, &i, &id, &made);) mem_free(made);
    map_deinit(&f->ties);
}
