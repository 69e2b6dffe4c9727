/* inheritance.h - INHERITS: a table whose name also stands for the rows of its heirs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    unlike a table with PARTITION BY, a parent has rows of its own, and its keys do not cover those of its heirs. So
 *             the binder scans each table by itself (bind/query/bind_heirs.h). Locks and changes find a row's table by its key, as
 *             they do for partitions.
 * Invariants: a parent lists its heirs and an heir its parents, so a guard on the parent notices a new heir. An heir has each
 *             of its parents' columns, with the same name and type, at any position. Neither has partitioning. A copy of a
 *             database lacks the temporary tables, so a listed heir may not exist.
 * Threading:  one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_INHERITANCE_H
#define CAIRN_SQL_CATALOG_PARTITIONS_INHERITANCE_H

#include "sql/catalog/partitions/partitions.h"

enum { HEIRS_MAX = 4096 }; /* of one table, in all generations */

static inline bool table_has_inheritance(const struct relation *table)
{
    return table->inherits.count + table->heirs.count != 0;
}
/* Whether rows that are found under its name may lie in other tables. */
static inline bool relation_spans_tables(const struct relation *table)
{
    return relation_is_partitioned(table) || table->heirs.count != 0;
}

bool oid_list_has(struct oid_list list, uint32_t oid);
/* The table, and then all that inherit from it, each once, by generations. Other sessions' temporary tables are left out. */
struct oid_list table_family(struct sql_names *names, struct arena *arena, const struct relation *table);
/* With those, for a change that every heir must follow. */
struct oid_list table_whole_family(struct sql_names *names, struct arena *arena, const struct relation *table);
/* Without any temporary heir, for what outlasts the session. */
struct oid_list table_lasting_family(struct sql_names *names, struct arena *arena, const struct relation *table);
bool table_has_visible_heirs(struct sql_names *names, const struct relation *table); /* in table_family */
struct oid_list table_ancestry(struct sql_names *names, struct arena *arena,
                               const struct relation *table); /* upwards */
/* For each column of an ancestor, its position in the heir. NULL if one is missing: the two are then of different moments. */
const int *heir_positions(struct arena *arena, const struct relation *ancestor, const struct relation *heir);

enum inherited_part { INHERITED_COLUMN, INHERITED_CHECK };
bool table_passes_on(const struct relation *table, enum inherited_part part, const char *name);
/* From how many of its parents a table has it. */
int inheritance_count(struct sql_names *names, const struct relation *table, enum inherited_part part,
                      const char *name);

#endif
