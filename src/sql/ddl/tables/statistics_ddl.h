/* statistics_ddl.h - CREATE, ALTER and DROP STATISTICS, and what other DDL does to such objects.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_TABLES_STATISTICS_DDL_H
#define CAIRN_SQL_DDL_TABLES_STATISTICS_DDL_H

#include "sql/ddl/ddl_internal.h"

const char *statistics_statement_tag(const PgQuery__Node *node); /* NULL: it is another statement */
bool statistics_statement_run(struct ddl *ddl, const PgQuery__Node *node);
bool statistics_copy(struct ddl *ddl, uint32_t table_oid, const struct relation *source, bool with_comments); /* LIKE */
bool statistics_drop_with_column(struct ddl *ddl, const struct relation *table, int column);
bool statistics_drop_dependents(struct ddl *ddl, const struct relation *table, const struct relation *dropped);

#endif
