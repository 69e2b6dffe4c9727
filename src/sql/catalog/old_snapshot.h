/* old_snapshot.h - what a snapshot can read of a table whose definition is newer than it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a statement that writes, or names what its snapshot lacks, has the newest definitions, while a REPEATABLE READ
 *            transaction keeps its snapshot. A name that both know must then mean the same table, storage and column, and the plan
 *            may trust only the indexes and NOT NULLs of both. So no index has to store the time from which it is valid.
 * Threading: the session's fiber. A call may block once for each table of a transaction.
 * Errors:    40001 if the two disagree, as after TRUNCATE, a rewrite, or a swap of names. */
#ifndef CAIRN_SQL_CATALOG_OLD_SNAPSHOT_H
#define CAIRN_SQL_CATALOG_OLD_SNAPSHOT_H

#include "sql/catalog/schema.h"

/* Whether the snapshot may be older than any definition, so that a plan is good for this snapshot alone. Does not block. */
bool snapshot_is_behind_schema(const struct sql_txn *txn);
/* Whether another transaction has changed the table, or one of its partitions, since the snapshot. Does not block. */
bool snapshot_predates_table(struct sql_txn *txn, const struct relation *table);

/* *out_own_rows_only: the table was empty or absent at the snapshot. The rows of a load are older than its
 * commit, so the caller must leave out all but those that the transaction has written itself. */
bool snapshot_check_table(struct sql_txn *txn, const struct relation *table, bool *out_own_rows_only,
                          struct sql_error *err);
/* An index was built from the newest rows of its time, so an earlier snapshot has rows that it lacks. False after an error too. */
bool snapshot_can_use_index(struct sql_txn *txn, const struct relation *table, const struct index *index);
/* Likewise, a snapshot may have NULLs that were gone when the column became NOT NULL. */
bool snapshot_can_trust_not_null(struct sql_txn *txn, const struct relation *table, const struct column *column);

/* For each table or view that a statement reads: its name must not have meant other rows at the snapshot. */
bool snapshot_check_name(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);

#endif
