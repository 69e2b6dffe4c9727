/* descendant_waits.c - see descendant_waits.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/partitions/descendant_waits.h"

#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/partitions/inheritance.h"

bool descendants_await_large_commits(struct sql_txn *txn, const struct relation *parent, struct sql_error *err)
{
    if (!relation_spans_tables(parent)) return true;
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_at(&txn->names, parent, i);
        if (partition != NULL && !(relation_await_large_commits(txn, partition, err) &&
                                   descendants_await_large_commits(txn, partition, err)))
            return false;
    }
    struct oid_list family = table_family(&txn->names, &txn->arena, parent);
    for (size_t i = 1; i < family.count; i++) {
        const struct relation *heir = schema_object(&txn->names, family.items[i]);
        if (heir != NULL && !relation_await_large_commits(txn, heir, err)) return false;
    }
    return true;
}
