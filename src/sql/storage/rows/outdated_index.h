/* outdated_index.h - whether a function of an index has been corrected since the index was built (catalog/indexes/editions.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_ROWS_OUTDATED_INDEX_H
#define CAIRN_SQL_STORAGE_ROWS_OUTDATED_INDEX_H

#include "sql/catalog/schema.h"

/* Never of a table with PARTITION BY, whose entries are in its partitions. Fails if the table's expressions can't be bound. */
bool index_needs_rebuild(struct sql_txn *txn, const struct relation *table, const struct index *index, bool *out,
                         struct sql_error *err);

/* Before a read of the table. A SERIALIZABLE transaction can fail if a definition that it has read changes, and nobody has asked for
 * the automatic rebuild. So while one is due, such a reader takes a writer's weak lock, for which each step of the rebuild waits. */
bool table_hold_off_rebuilds(struct sql_txn *txn, const struct relation *table, struct sql_error *err);

#endif
