/* invalidation.h - UPDATE pg_constraint SET convalidated = false.
 * SPDX-License-Identifier: Apache-2.0
 *
 * PostgreSQL has no other way to make VALIDATE CONSTRAINT check rows again, such as those that were loaded with the triggers off. It is the
 * only change of a catalog that Cairn takes, and it runs as DDL of each table's owner. */
#ifndef CAIRN_SQL_DDL_TABLES_INVALIDATION_H
#define CAIRN_SQL_DDL_TABLES_INVALIDATION_H

#include "sql/ddl/ddl_internal.h"

bool invalidate_constraints(struct ddl *ddl, const PgQuery__UpdateStmt *node);

#endif
