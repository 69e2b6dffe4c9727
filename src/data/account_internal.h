/* account_internal.h - what account.c, disk_use.c, kept_memory.c and plan_cache.c share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_ACCOUNT_INTERNAL_H
#define CAIRN_DATA_ACCOUNT_INTERNAL_H

#include "base/map.h"
#include "data/account.h"
#include "data/disk_use.h"

/* See kept_memory.c. */
struct kept_pool {
    _Atomic size_t bytes;
    size_t bytes_max;
    struct kept_pool *parent; /* NULL in the node's */
};
void kept_pool_init(struct kept_pool *pool, struct kept_pool *parent);

struct counted_account {
    struct account account;
    uint32_t project;
    size_t references;
    struct kept_pool kept, kept_by_branches;
    struct counted_account *family; /* of a branch: that of the project that it descends from, with a reference */
};

/* The node's. */
struct accounts {
    struct mutex *mutex;   /* for the map, and the references of its entries */
    struct map of_project; /* id → struct counted_account */
    struct measuring projects;
    struct measuring disks; /* shard 0's, as is … */
    struct buf tables;      /* … its result, of struct table_disk_use */
    struct kept_pool kept;
    _Atomic size_t kept_bytes; /* with what pools hold above their limits */
    _Atomic size_t cached_bytes;
    size_t cached_bytes_max;
    _Atomic size_t shard_count; /* that have opened their accounts */
};

struct shard_accounts {
    struct accounts *node;
    struct account_host host;
    size_t places[PLACE_KINDS], open[PLACE_KINDS];
    struct map groups; /* of struct connection_group, while one has connections */
    struct map cached; /* by project; see plan_cache.c */
    size_t cached_bytes, shed_count;
};

#endif
