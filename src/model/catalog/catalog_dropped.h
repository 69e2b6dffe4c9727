/* catalog_dropped.h - dropped tables that are kept, because a backup or the archive has yet to read them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a drop takes effect for clients at once. But if a backup is running, or the archive follows the table, the table's
 *             partitions stay until CATALOG_TABLE_PURGE removes them. Meanwhile it is the internal table "_dropped.ID", so its name and
 *             its number for SELECT are free, and the planner looks after its replicas as before. catalog_table finds it, and the
 *             router does not: only ops with OP_AFTER_DROP reach it. Those read its past, or end transactions that began before the
 *             drop, because a backup must not get one half of a commit. data/changes/dropped_tables.h decides when to purge.
 * Op:         CATALOG_TABLE_PURGE  table u32. The result is the catalog's epoch. It does nothing unless the table is a kept one.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_DROPPED_H
#define CAIRN_MODEL_CATALOG_DROPPED_H

#include "model/catalog/catalog.h"

/* for (t = NULL; (t = catalog_next_dropped(c, t)) != NULL;) … The parts of salted keys go with their table, and are skipped. The
 * catalog may be NULL. */
const struct catalog_table *catalog_next_dropped(const struct catalog *c, const struct catalog_table *after);
/* The table, if it has been dropped and is still kept; else NULL. The catalog may be NULL. */
const struct catalog_table *catalog_dropped_table(const struct catalog *c, uint32_t id);

/* Once one of these is false it stays false, so a copy of the catalog that lags can only delay a purge. */
bool catalog_backup_needs(const struct catalog *c, const struct catalog_table *dropped);
bool catalog_archive_needs(const struct catalog *c, const struct catalog_table *dropped);

void catalog_op_table_purge(struct buf *out, uint32_t table);

#endif
