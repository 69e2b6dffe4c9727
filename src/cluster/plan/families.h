/* families.h - which partitions share their bytes, and so are placed as one unit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    gives each partition of a clone a *parent*: the partition with its first key in the oldest table that is left of its family
 *             (table/clone_family.h). A parent's table is older than its clone's, so there are no cycles.
 * Ownership:  families_find makes the map, and families_deinit frees it.
 * Threading:  pure. */
#ifndef CAIRN_CLUSTER_PLAN_FAMILIES_H
#define CAIRN_CLUSTER_PLAN_FAMILIES_H

#include "cluster/plan/plan.h"

struct clone_tie {
    uint64_t parent_id;
    uint64_t shared_bytes; /* an estimate of the part of its size that takes no space beside its parent */
    bool is_guessed;       /* its family was not recorded */
    bool is_busy;          /* enough to be worth a copy of those bytes */
};

struct families {
    bool has_branches;
    struct map ties; /* a clone's partition → struct clone_tie */
};

void families_find(struct families *f, const struct plan_input *in);
void families_deinit(struct families *f);

/* NULL: it has no parent. */
static inline const struct clone_tie *families_tie(const struct families *f, uint64_t partition_id)
{
    return f->ties.count != 0 ? map_get(&f->ties, partition_id) : NULL;
}

/* The replica that the catalog wants on that node; NULL: none. */
const struct catalog_replica *wanted_on_node(const struct catalog_partition *q, uint64_t node_id);
bool is_wanted_on_store(const struct catalog_partition *q, store_addr_t store);

#endif
