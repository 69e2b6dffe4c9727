/* database_home.h - a database's home region and survival goal, which are those of its Cairn table.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_PLACEMENT_DATABASE_HOME_H
#define CAIRN_SQL_DDL_PLACEMENT_DATABASE_HOME_H

#include "sql/ddl/ddl_internal.h"
#include "table/home.h"

struct database_home {
    struct home home;
    unsigned fields; /* a bit for each enum home_field that was given */
};

bool database_home_has_option(const char *name);
/* Of CREATE DATABASE: reads its options, and checks that the nodes can meet them. */
bool database_home_read(struct ddl *ddl, const PgQuery__CreatedbStmt *node, struct database_home *out);
bool database_home_apply(struct ddl *ddl, const char *database, const struct database_home *home);
bool database_home_alter(struct ddl *ddl, const PgQuery__AlterDatabaseStmt *node);

#endif
