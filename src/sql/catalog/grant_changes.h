/* grant_changes.h - changes of an object's grants, and others that go on beside its writers.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   such a change locks no rows, and the definition that it stores is compatible (data/txn/compatible.h) with the
 *            earlier ones back to the last DDL. catalog.c has the code.
 * Threading: the session's fiber, which all calls but the last may block. */
#ifndef CAIRN_SQL_CATALOG_GRANT_CHANGES_H
#define CAIRN_SQL_CATALOG_GRANT_CHANGES_H

#include "sql/catalog/catalog.h"

/* Keeps out DDL and other changes of the object's grants. */
bool catalog_lock_grants(struct sql_txn *txn, const struct relation *object, struct sql_error *err);
/* As catalog_store, for a copy that differs only in its grants from an object that was locked so. */
bool catalog_store_grants(struct sql_txn *txn, struct relation *object, struct sql_error *err);
/* The same two for other changes that no writer has to know of, such as a comment or a further partition. The lock is PostgreSQL's
 * SHARE UPDATE EXCLUSIVE. */
bool catalog_lock_beside_writers(struct sql_txn *txn, const struct relation *object, struct sql_error *err);
bool catalog_store_beside_writers(struct sql_txn *txn, struct relation *object, struct sql_error *err);
/* Call it when the transaction has committed, before catalog_end_transaction. */
void catalog_announce_grants(struct sql_txn *txn);

/* A range of a table's stored keys, without the marker that is the lowest key of a placed table (placement.c). A change of grants
 * rewrites that, so a SERIALIZABLE transaction must not count it among the keys that it has read. */
static inline struct data_range range_without_marker(const struct relation *table, struct data_range range)
{
    struct bytes first = BYTES_LIT("\0\0\0\0\0");
    if (placement_rotates_keys(&table->placement) && bytes_compare(range.lo, first) < 0 &&
        (range.hi.n == 0 || bytes_compare(first, range.hi) < 0))
        range.lo = first;
    return range;
}

#endif
