/* statistics.h - for background work that depends on a table's statistics. storage.h has the calls for statements.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. */
#ifndef CAIRN_SQL_STORAGE_STATISTICS_H
#define CAIRN_SQL_STORAGE_STATISTICS_H

#include "sql/catalog/txn/txn.h"

/* Reads the statistics afresh, and has the table sampled if it never was. False while a new sample is to be expected. */
bool statistics_are_settled(struct sql_txn *txn, const struct relation *table);

#endif
