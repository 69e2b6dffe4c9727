/* inheritance_ddl.h - INHERITS, INHERIT and NO INHERIT, and what other DDL does to a table's heirs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The calls take any table, and do nothing more than they say for one that has neither parents nor heirs. */
#ifndef CAIRN_SQL_DDL_TABLES_INHERITANCE_DDL_H
#define CAIRN_SQL_DDL_TABLES_INHERITANCE_DDL_H

#include "sql/catalog/partitions/inheritance.h"
#include "sql/ddl/ddl_internal.h"

/* ---- inheritance_ddl.c ---- */

/* The steps of CREATE TABLE: before its own columns, after them, and after its constraints. */
bool inheritance_begin_create(struct ddl *ddl, struct relation *table, const PgQuery__CreateStmt *node);
bool inheritance_merge_columns(struct ddl *ddl, struct relation *table, const PgQuery__CreateStmt *node);
bool inheritance_finish_create(struct ddl *ddl, uint32_t oid);

bool inheritance_attach(struct ddl *ddl, uint32_t oid, uint32_t parent_oid);
bool inheritance_detach(struct ddl *ddl, uint32_t oid, uint32_t parent_oid);
bool inheritance_before_drop(struct ddl *ddl, const struct relation *object);
bool heir_check_column(struct ddl *ddl, const struct relation *heir, const struct column *of_parent);
bool heirs_follow_checks(struct ddl *ddl, uint32_t oid); /* gives them those that they lack */

/* ---- alter_heirs.c ---- */

/* Runs a command of ALTER TABLE on a table and, unless ONLY was given, on its heirs. */
bool heirs_alter(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool recurse,
                 bool is_only_command);
/* For a new name or type, which all tables that share the part must get at once: gives those tables. */
bool heirs_sharing(struct ddl *ddl, const struct relation *table, enum inherited_part part, const char *name,
                   bool recurse, struct oid_list *out);

#endif
