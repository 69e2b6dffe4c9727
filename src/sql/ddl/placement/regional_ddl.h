/* regional_ddl.h - LOCALITY: the options home, survive, read_replicas and home_column of a table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * catalog/placement/regional.h says what they make. */
#ifndef CAIRN_SQL_DDL_PLACEMENT_REGIONAL_DDL_H
#define CAIRN_SQL_DDL_PLACEMENT_REGIONAL_DDL_H

#include "sql/ddl/ddl_internal.h"

/* ---- a table with a home ---- */

bool home_is_asked(PgQuery__Node *const *options, size_t count);
/* Gives a table that is being edited the home that the options name, or takes it away. Its Cairn table is yet to be made. */
bool home_read_options(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count);
bool home_check_partition(struct ddl *ddl, const struct relation *table); /* of a table by region; any other passes */

/* ---- a table by region ---- */

bool regions_are_asked(PgQuery__Node *const *options, size_t count); /* by home_column */
/* For CREATE TABLE: before the table is first stored, and after it has its constraints. */
bool regions_begin_table(struct ddl *ddl, struct relation *table, const PgQuery__CreateStmt *node);
bool regions_finish_table(struct ddl *ddl, uint32_t oid, const PgQuery__CreateStmt *node);

bool locality_handles(const struct relation *table, const PgQuery__AlterTableCmd *command);
bool locality_alter(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool is_only);

/* After any statement: checks the tables by region that it has changed, and their keys. */
bool regions_finish_statement(struct ddl *ddl, const struct schema_view *before, struct catalog_mark began);

#endif
