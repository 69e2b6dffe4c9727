/* collation_catalogs.h - collations as the catalogs show them.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_COLLATION_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_COLLATION_CATALOGS_H

#include "sql/system/system_internal.h"

enum { OID_PG_COLLATION = 3456 };

/* Fills the columns of a row of pg_database that tell its locale. */
void row_locale(struct system_scan *scan, uint32_t database_oid);
/* Fills those of information_schema.columns that name a column's collation. */
void row_collation(struct system_scan *scan, const struct column *column);
const char *collation_name(struct sql_context *context, uint32_t oid); /* qualified if need be */
uint32_t column_collation(const struct column *column);
uint32_t key_collation(const struct relation *table, const struct index_key *key);

#endif
