/* concurrent_detach.h - DETACH PARTITION … CONCURRENTLY in PostgreSQL's order, and FINALIZE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * With cairn.locks = postgresql the partition first leaves its parent, in a transaction of its own. The statement then waits for those
 * who may still be reading it. That wait changes nothing, so no detach is ever left pending, and FINALIZE only locks the table. */
#ifndef CAIRN_SQL_DDL_PARTITIONS_CONCURRENT_DETACH_H
#define CAIRN_SQL_DDL_PARTITIONS_CONCURRENT_DETACH_H

#include "sql/ddl/ddl_internal.h"

bool detach_then_wait(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command);
bool detach_finalize(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command);

#endif
