/* ageing_steps.h - the DDL by which the node makes and drops the partitions of a table that ages.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each step decides by the newest definitions, which it locks. So it does no harm if two nodes take it, or if the options
 *            have just changed. It waits for open writers without making new ones queue, as DDL with CONCURRENTLY does.
 * Threading: a session's fiber, inside its transaction. No grant is checked.
 * Errors:    those of DDL. */
#ifndef CAIRN_SQL_DDL_PARTITIONS_AGEING_STEPS_H
#define CAIRN_SQL_DDL_PARTITIONS_AGEING_STEPS_H

#include "sql/catalog/partitions/ageing.h"

struct ddl;

/* Does nothing if a partition holds the key, or the table makes none. */
bool ageing_make_partition(struct sql_txn *txn, uint32_t parent_oid, int64_t key, struct sql_error *err);
/* Does nothing unless the partition is due. */
bool ageing_drop_partition(struct sql_txn *txn, uint32_t oid, struct clock_leap leap, struct sql_error *err);

/* For a statement on the parent. The partition gets the parent's owner, and that one's default privileges. */
bool ageing_add_partition(struct ddl *ddl, uint32_t parent_oid, struct period period);

#endif
