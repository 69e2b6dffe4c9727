/* ageing_ddl.h - the options of ageing (catalog/partitions/ageing.h) in DDL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * pg_dump copies a table's reloptions into CREATE TABLE, where PostgreSQL would refuse these, and where they would make partitions
 * before the dump attaches its own. So the catalogs show them in a row policy instead. A dump creates that last, and PostgreSQL takes
 * it as a policy that hides no row. */
#ifndef CAIRN_SQL_DDL_PARTITIONS_AGEING_DDL_H
#define CAIRN_SQL_DDL_PARTITIONS_AGEING_DDL_H

#include "sql/ddl/ddl_internal.h"

bool ageing_is_asked(PgQuery__Node *const *options, size_t count);
/* For CREATE TABLE, and ALTER TABLE with SET or RESET. It passes over other options. */
bool ageing_apply_options(struct ddl *ddl, uint32_t oid, PgQuery__Node *const *options, size_t count, bool resets);

/* CREATE POLICY and DROP POLICY with AGEING_POLICY_NAME, unless an ordinary policy has that name. */
bool ageing_policy_handles(struct ddl *ddl, const PgQuery__Node *node);
bool ageing_policy_run(struct ddl *ddl, const PgQuery__Node *node);

/* At the end of a statement: fails if a table that it has changed lacks what its options need, and warns of a new partition that is due. */
bool ageing_finish_statement(struct ddl *ddl, struct catalog_mark began);
/* For a partition that undo has brought back: pauses its parent if that would drop it again at once. */
bool ageing_spare_partition(struct ddl *ddl, uint32_t oid);

#endif
