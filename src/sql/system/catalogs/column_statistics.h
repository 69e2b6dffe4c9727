/* column_statistics.h - the rows of pg_stats.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_COLUMN_STATISTICS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_COLUMN_STATISTICS_H

#include "scalar/func/func.h"
#include "sql/catalog/schema.h"

enum { PG_STATS_COLUMNS = 14 };

bool produce_pg_stats(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err);

/* The columns last_analyze and n_mod_since_analyze, by the oid of a table. */
bool sample_time(struct call *call, const struct value *args, struct value *out);
bool changes_since_sample(struct call *call, const struct value *args, struct value *out);
bool sampled_rows(struct sql_context *context, uint32_t oid, double *out); /* reltuples: -1 without a sample */

#endif
