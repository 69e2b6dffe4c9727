/* inventory.h - what a cluster holds: its tables and its users.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node sends it to the program that backs up or restores, and a backup's manifest stores it.
 * Ownership:  a decoded inventory owns a copy of its bytes. A zeroed one is empty.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_INVENTORY_H
#define CAIRN_BACKUP_INVENTORY_H

#include "base/hlc.h"
#include "table/definition.h"

enum { CLUSTER_ID_BYTES = 16 };

struct catalog;
struct policy;

struct inventory_table {
    uint32_t id, rows;
    struct table_definition definition;
    uint32_t salted_in;      /* not 0: it holds the parts of one key of the table with this id */
    struct bytes salted_key; /* that key */
    struct bytes boundaries; /* the points at which its partitions begin, but for the first */
};

struct inventory {
    struct buf encoded;
    uint8_t cluster_id[CLUSTER_ID_BYTES];
    hlc_t moment;           /* at which it can be read; 0: history is not being held */
    struct bytes addresses; /* of the nodes that are members, each lp */
    size_t node_count;
    struct bytes restore_mark; /* the catalog's DATA_RESTORE_SETTING */
    struct bytes policy;       /* data/access/policy.h, without the cluster's key */
    struct inventory_table *tables;
    size_t table_count;
};

void inventory_encode(const struct catalog *catalog, const struct policy *policy, hlc_t moment, struct buf *out);
bool inventory_decode(struct bytes encoded, struct inventory *out);
void inventory_deinit(struct inventory *inventory);

/* NULL: there is none. The parts of salted keys have no name. */
const struct inventory_table *inventory_table_named(const struct inventory *inventory, const char *name);

#endif
