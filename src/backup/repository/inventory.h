/* inventory.h - what a cluster holds: its tables and its users.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node sends it to the program that backs up or restores, and a backup's manifest stores it.
 * Ownership:  a decoded inventory owns a copy of its bytes. A zeroed one is empty.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_REPOSITORY_INVENTORY_H
#define CAIRN_BACKUP_REPOSITORY_INVENTORY_H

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
    struct bytes settings;     /* that are stored for the cluster: each name lp and value lp. See also unrestored.h */
    struct inventory_table *tables;
    size_t table_count;
};

/* A table that the cluster keeps after its drop, which an inventory does not list (model/catalog/catalog_dropped.h). */
struct dropped_table {
    struct inventory_table table; /* as it was */
    hlc_t at;
    uint32_t next_table; /* tables from this id on were created after the drop */
};

void inventory_encode(const struct catalog *catalog, const struct policy *policy, hlc_t moment, struct buf *out);
bool inventory_decode(struct bytes encoded, struct inventory *out);
void inventory_encode_again(const struct inventory *inventory, struct buf *out); /* from its fields */
void inventory_encode_dropped(const struct catalog *catalog, struct buf *out);
/* Appends struct dropped_table, which point into `encoded`. */
bool inventory_decode_dropped(struct bytes encoded, struct buf *out_tables);
uint64_t inventory_final_second(const struct inventory *inventory); /* as catalog_final_second */
void inventory_deinit(struct inventory *inventory);

/* NULL: there is none. The parts of salted keys have no name. */
const struct inventory_table *inventory_table_named(const struct inventory *inventory, uint32_t project,
                                                    const char *name);

/* False for the other entries of an inventory's settings (unrestored.h, retentions.h). */
bool inventory_is_cluster_setting(struct bytes name);

#endif
