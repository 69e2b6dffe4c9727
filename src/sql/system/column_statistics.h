/* column_statistics.h - the rows of pg_stats.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_COLUMN_STATISTICS_H
#define CAIRN_SQL_SYSTEM_COLUMN_STATISTICS_H

#include "sql/catalog/schema.h"

enum { PG_STATS_COLUMNS = 14 };

bool produce_pg_stats(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err);

#endif
