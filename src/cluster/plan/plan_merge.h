/* plan_merge.h - decides which neighbours become one partition, and what comes next of a merge that is wanted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    pure, as plan.h. docs/internals/partitions.md says how a merge goes.
 * Threading:  pure. */
#ifndef CAIRN_CLUSTER_PLAN_MERGE_H
#define CAIRN_CLUSTER_PLAN_MERGE_H

#include "cluster/plan/plan.h"

/* What is to be done about the merge that the catalog wants of p with the one behind it: a step of the merge, or of one's
 * copies on their way beside the other's. `late`: it should have happened long ago. False: nothing now. */
struct plan_merge {
    enum catalog_merge_step step;    /* 0: a partition moves */
    struct catalog_partition moving; /* as it should be next */
};
bool plan_merge_next(const struct plan_input *in, const struct catalog_partition *p, bool late, struct plan_merge *out);
/* Is p the one of a wanted merge whose copies move? That is the right one, unless it is over twice as large as the left one. */
bool plan_merge_moves(const struct plan_input *in, const struct catalog_partition *p);

/* Neighbours that could be one partition: together they have less than half of what partitions are split at, and nobody drew the
 * border between them by hand, nor is it one of an assigned tenant. Few at a time are merged, and none below the number of
 * partitions that their table was made with. Of colocated tables only the base is named, and only if
 * the pair is small in all of them. Whoever asks waits until a pair has been named for some time. */
struct plan_pair {
    uint64_t left_id, right_id, epoch; /* of the left one */
};
size_t plan_merges(const struct plan_input *in, const struct plan_bounds *split, struct plan_pair *out, size_t max);
/* The same of databases that are merged soon, which plan_merges leaves out. */
size_t plan_database_merges(const struct plan_input *in, struct plan_pair *out, size_t max);
bool plan_merges_soon(const struct plan_input *in, const struct catalog_table *t);
/* Of such a database: will p and the next partition be merged, once both are at rest and no load is under way in them? */
bool plan_will_join_next(const struct plan_input *in, const struct catalog_table *t, const struct catalog_partition *p);
/* Are the neighbours so small, in every table that is colocated with theirs, that they will be merged in time? */
bool plan_will_merge(const struct plan_input *in, const struct catalog_partition *left,
                     const struct catalog_partition *right);
/* Those of them that only a tenant kept apart which has been unassigned: people have asked for that, so nobody waits. */
size_t plan_tenant_merges(const struct plan_input *in, const struct plan_bounds *split, struct plan_pair *out,
                          size_t max);
/* Is it at rest, led, not held, and on no slow node? r may be NULL. */
bool plan_may_merge(const struct plan_input *in, const struct catalog_partition *p, const struct plan_report *r);

#endif
