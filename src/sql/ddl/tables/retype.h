/* retype.h - gives the stored values of a generated column another expression. ddl_internal.h has ALTER COLUMN TYPE.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_TABLES_RETYPE_H
#define CAIRN_SQL_DDL_TABLES_RETYPE_H

#include "sql/ddl/ddl_internal.h"

/* SET EXPRESSION, on a table that is being edited. It rewrites and stores the table. */
bool column_set_expression(struct ddl *ddl, struct relation *table, int position, PgQuery__Node *expression);

#endif
