/* check.h - compares a table's indexes and constraints with its rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what `cairn check` reports. It reads at the statement's snapshot and takes no locks, so writers go on.
 * Ownership: findings lie in the arena that is given.
 * Threading: the session's fiber.
 * Errors:    what is wrong with the table is a finding. Only a failure to read it is an error. */
#ifndef CAIRN_SQL_STORAGE_CONSTRAINTS_CHECK_H
#define CAIRN_SQL_STORAGE_CONSTRAINTS_CHECK_H

#include "rowset/findings.h"
#include "sql/catalog/schema.h"

bool storage_check_table(struct sql_txn *txn, const struct relation *table, struct findings *out,
                         struct sql_error *err);

#endif
