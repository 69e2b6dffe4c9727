/* account_internal.h - what account.c and disk_use.c share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_ACCOUNT_INTERNAL_H
#define CAIRN_DATA_ACCOUNT_INTERNAL_H

#include "base/map.h"
#include "data/account.h"
#include "data/disk_use.h"

/* The node's. */
struct accounts {
    struct mutex *mutex;   /* for the map, and the references of its entries */
    struct map of_project; /* id → struct counted_account */
    struct measuring projects;
    struct measuring disks; /* shard 0's, as is … */
    struct buf tables;      /* … its result, of struct table_disk_use */
};

struct shard_accounts {
    struct accounts *node;
    struct account_host host;
    size_t places[PLACE_KINDS], open[PLACE_KINDS];
    struct map groups; /* of struct connection_group, while one has connections */
};

#endif
