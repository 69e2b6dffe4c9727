/* plan_colocate.h - gives colocated tables the borders of their base.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    pure, as plan.h. Borders are decided for the base alone, by what all tables of the group need (plan_splits,
 *             plan_merges); the others are then split and merged until they have the same ones
 *             (docs/internals/partitions.md).
 * Threading:  pure. */
#ifndef CAIRN_CLUSTER_PLAN_COLOCATE_H
#define CAIRN_CLUSTER_PLAN_COLOCATE_H

#include "cluster/plan/plan_merge.h"

/* The tables that are colocated with one. Only the first search looks at all tables.
 * Zeroed to begin; of one catalog. */
struct plan_followers {
    const struct catalog_table **tables;
    size_t count;
    const struct catalog_table **colocated; /* with any table; NULL before the first search */
    size_t colocated_count;
};
void plan_followers_find(struct plan_followers *f, const struct catalog *c, const struct catalog_table *base);
void plan_followers_deinit(struct plan_followers *f);

/* Has each of them a partition with the interval of p, which is their base's? */
bool plan_in_step(const struct catalog *c, const struct plan_followers *f, const struct catalog_partition *p);
/* Partitions of colocated tables with a border of their base inside. */
size_t plan_colocated_splits(const struct plan_input *in, struct plan_step *out, size_t max);
/* Neighbours of colocated tables that lie within one partition of their base. */
size_t plan_colocated_merges(const struct plan_input *in, struct plan_pair *out, size_t max);

#endif
