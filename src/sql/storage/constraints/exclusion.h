/* exclusion.h - checks exclusion constraints.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_CONSTRAINTS_EXCLUSION_H
#define CAIRN_SQL_STORAGE_CONSTRAINTS_EXCLUSION_H

#include "sql/storage/table.h"

/* Whether the change gives the row a new entry, or new values of its keys, in the constraint's index. `old` may be NULL. */
bool exclusion_needs_check(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                           const struct table_row *old, const struct table_row *row, bool *out, struct sql_error *err);
/* Fails with 23P01 if a row with one of these keys still exists, and conflicts with another. Each key follows its
 * length (lp). No writes may be pending. */
bool exclusion_check_rows(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                          struct bytes row_keys, struct sql_error *err);
/* For ON CONFLICT: whether a new row would conflict with a stored one, or with one of this statement. */
bool exclusion_would_conflict(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                              const struct value *values, bool *out, struct sql_error *err);
bool exclusion_check_types(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                           struct sql_error *err);
/* For a row that a scan has read. flags: DATA_LATEST, or 0 to read the others at the snapshot. */
bool exclusion_check_stored(struct sql_txn *txn, const struct relation *table, const struct constraint *exclusion,
                            const struct table_row *row, unsigned flags, struct sql_error *err);

#endif
