/* concurrent_detach.c - see concurrent_detach.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/partitions/concurrent_detach.h"

#include "sql/catalog/locks/relation_locks.h"
#include "sql/ddl/partitions/partition_ddl.h"

struct detachment {
    uint32_t parent_oid;
    const PgQuery__PartitionCmd *command;
};

static bool detach(struct ddl *ddl, void *ctx)
{
    const struct detachment *detachment = ctx;
    if (ddl_object(ddl, detachment->parent_oid) == NULL)
        return sql_fail(ddl->err, "42P01", "the partitioned table was dropped meanwhile");
    return partition_detach(ddl, detachment->parent_oid, detachment->command);
}

static bool await_readers(struct ddl *ddl, uint32_t parent_oid, uint32_t oid)
{
    const struct relation *parent = ddl_object(ddl, parent_oid), *table = ddl_object(ddl, oid);
    ddl->txn->run->ddl_reach = DDL_STOPS_READERS;
    return (parent == NULL || relation_await_writers(ddl->txn, parent, ddl->err)) &&
           (table == NULL || relation_lock(ddl->txn, table, TABLE_ACCESS_EXCLUSIVE, 0, ddl->err));
}

bool detach_then_wait(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command)
{
    const struct relation *table;
    if (!sql_txn_check_alone(ddl->txn, "ALTER TABLE ... DETACH CONCURRENTLY", ddl->err) ||
        !ddl_find(ddl, command->name, OBJECT_TABLE, false, &table))
        return false;
    uint32_t oid = table->oid;
    ddl->txn->run->ddl_reach = DDL_STOPS_LOCKERS;
    return ddl_commit_step(ddl, detach, &(struct detachment){parent_oid, command}) &&
           await_readers(ddl, parent_oid, oid);
}

bool detach_finalize(struct ddl *ddl, uint32_t parent_oid, const PgQuery__PartitionCmd *command)
{
    const struct relation *table;
    if (!ddl_find(ddl, command->name, OBJECT_TABLE, false, &table)) return false;
    if (partition_parent_oid(table) == parent_oid) {
        sql_error_set(ddl->err, "55000", "cannot complete detaching partition \"%s\"", table->name);
        return sql_detail(ddl->err, "There's no pending concurrent detach.");
    }
    if (partition_parent_oid(table) != 0 || !ddl->txn->settings->locks_as_postgresql)
        return sql_fail(ddl->err, "42P01", "relation \"%s\" is not a partition of relation \"%s\"", table->name,
                        ddl_object(ddl, parent_oid)->name);
    return await_readers(ddl, 0, table->oid);
}
