/* partition_ddl.h - PARTITION BY, PARTITION OF, ATTACH and DETACH, and what other DDL does to a table's partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The calls take any table, and do nothing more than they say for one that is neither a parent nor a partition. */
#ifndef CAIRN_SQL_DDL_PARTITIONS_PARTITION_DDL_H
#define CAIRN_SQL_DDL_PARTITIONS_PARTITION_DDL_H

#include "sql/catalog/partitions/partitions.h"
#include "sql/ddl/ddl_internal.h"

/* ---- partition_bound.c ---- */

bool partition_read_key(struct ddl *ddl, struct relation *table, const PgQuery__PartitionSpec *spec);
/* Sets the bound of a table that is being edited, and checks it against the parent's other partitions. */
bool partition_read_bound(struct ddl *ddl, const struct relation *parent, struct relation *table,
                          const PgQuery__PartitionBoundSpec *spec);

/* ---- partition_ddl.c ---- */

/* For a partition or an heir that is being edited. NULL: failed. */
struct column *column_copy_from_parent(struct ddl *ddl, struct relation *table, const struct column *from);
struct constraint *constraint_copy_from_parent(struct ddl *ddl, struct relation *table, const struct constraint *from,
                                               const char *name);
bool partition_check_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count); /* of a parent */
bool partition_copy_columns(struct ddl *ddl, struct relation *table,
                            const PgQuery__CreateStmt *node); /* for PARTITION OF */
bool partition_finish_create(struct ddl *ddl, uint32_t oid, const PgQuery__CreateStmt *node);
bool partition_attach(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command);
/* For a table that stands alone. `bound` is as in partition_bound.shown. */
bool partition_attach_as(struct ddl *ddl, uint32_t oid, uint32_t parent_oid, const char *bound);
bool partition_detach(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command);
bool partition_attach_index(struct ddl *ddl, const PgQuery__RangeVar *of_parent, const PgQuery__RangeVar *of_partition);

/* Runs a command of ALTER TABLE on a table and, unless ONLY was given, on its partitions. */
bool partitions_alter(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *command, bool recurse,
                      bool is_only_command);
/* The same for all its ALTER COLUMN TYPE commands. */
bool partitions_retype(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *const *commands, size_t count,
                       bool recurse);
bool partitions_check_nothing_pending(struct ddl *ddl, const struct relation *table, const char *verb);
/* After a table has got indexes or constraints: checks them, and with `recurse` gives its partitions the new ones. */
bool partitions_follow(struct ddl *ddl, uint32_t oid, bool recurse);
bool partitions_drop_index(struct ddl *ddl, uint32_t index_oid);
bool partitions_before_drop(struct ddl *ddl, const struct relation *object);
bool partition_check_column_free(struct ddl *ddl, const struct relation *table, const char *name); /* it is in no key */

/* ---- trigger.c ---- */

/* Makes a table's copies of row triggers those of `parent`, which is NULL once it is detached. */
bool partition_follow_triggers(struct ddl *ddl, const struct relation *parent, uint32_t oid);

/* ---- alter_table.c and constraint.c ---- */

void foreign_add_child(struct ddl *ddl, struct relation *parent, uint32_t child_oid);
bool alter_table_command(struct ddl *ddl, const struct relation *found, const PgQuery__AlterTableCmd *command,
                         bool is_only);
bool fill_new_column(struct ddl *ddl, struct relation *table, struct column *column);

#endif
