/* exclusion.h - defines exclusion constraints.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_INDEXES_EXCLUSION_H
#define CAIRN_SQL_DDL_INDEXES_EXCLUSION_H

#include "sql/ddl/ddl_internal.h"

/* `constraint` is the last of the table, and has its oid and perhaps a name. Stores the table. */
bool exclusion_add(struct ddl *ddl, struct relation *table, struct constraint *constraint,
                   const PgQuery__Constraint *node);
/* For LIKE: gives `to` the operators of `from`. */
void exclusion_copy(struct relation *table, struct constraint *to, const struct constraint *from);
/* Fills a new index from its definition, and names it (index.c). */
bool index_define(struct ddl *ddl, struct relation *table, struct index *index, const PgQuery__IndexStmt *node);
/* Fails if the table has PARTITION BY, and its partitions could not enforce the constraint. */
bool exclusion_check_partitioning(struct ddl *ddl, const struct relation *table, const struct index *index,
                                  const struct constraint *exclusion);
bool exclusions_alike(const struct constraint *a, const struct constraint *b); /* but for their indexes */

#endif
