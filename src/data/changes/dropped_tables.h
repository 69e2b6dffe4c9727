/* dropped_tables.h - purges the dropped tables that were kept for a backup or the archive (model/catalog/catalog_dropped.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a table is purged once nobody needs it, or earlier if keeping it would cost too much. Then a running backup begins
 *             again, the archive has a gap for that table, and an alert fires.
 * Threading:  one shard of each node. */
#ifndef CAIRN_DATA_CHANGES_DROPPED_TABLES_H
#define CAIRN_DATA_CHANGES_DROPPED_TABLES_H

#include "data/data.h"

struct catalog;
struct catalog_table;

enum { DROPPED_TABLES_MAX = 1024 };

/* What only the node knows. */
struct dropped_tables_node {
    bool (*leads_metadata)(void *ctx);
    /* On the metadata leader: the bytes of one replica of each of the table's partitions, as their leaders have reported. */
    uint64_t (*table_bytes)(void *ctx, const struct catalog_table *table);
    void *ctx;
};

/* Call it with each new catalog. While there are such tables, a fiber looks after them. */
void data_watch_dropped_tables(struct data *d, const struct catalog *catalog, const struct dropped_tables_node *node);
/* Whether they have reached half of hold-limit. Only the metadata leader knows. */
bool data_dropped_tables_are_large(const struct data *d);

#endif
