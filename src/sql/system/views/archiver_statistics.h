/* archiver_statistics.h - the row of pg_stat_archiver.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_VIEWS_ARCHIVER_STATISTICS_H
#define CAIRN_SQL_SYSTEM_VIEWS_ARCHIVER_STATISTICS_H

#include "sql/system/system_internal.h"

bool produce_pg_stat_archiver(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows,
                              struct sql_error *err);

#endif
