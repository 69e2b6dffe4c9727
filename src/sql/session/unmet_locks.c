/* unmet_locks.c - see unmet_locks.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/unmet_locks.h"

#include "base/cluster_version.h"
#include "data/txn/named_ranges.h"
#include "data/txn/retake.h"
#include "data/txn/writers.h"
#include "router/gate/gate.h"
#include "sql/catalog/regional.h"
#include "sql/catalog/table_group.h"
#include "sql/session/session_internal.h"

/* Other nodes and the column cache read for a statement without naming its ranges. And a read that names them may go to another
 * partition than the one that is locked, as for an index. */
static bool reads_may_miss_lock(struct sql_txn *txn, const struct relation *table, uint32_t rows_table)
{
    struct rows_range_keys space;
    struct gate_map map;
    enum range_naming naming = table_watch_naming(txn->data, rows_table, rows_range(&space, table, 0).lo);
    if (naming != RANGE_NAMED) return naming == RANGE_UNNAMED;
    gate_map(data_gate(data_of(txn->data)), rows_table, &map);
    return map.partition_count > 1;
}

/* The rows that it should have changed may be those that the holder is about to commit. At higher levels it would not see them. */
static bool has_matched_nothing(const struct sql_txn *txn, const struct query_description *description,
                                const struct query_dependency *target, uint64_t rows_changed)
{
    return (target->updated || target->deleted) && (rows_changed == 0 || description->writers > 1) &&
           !description->point && txn->settings->isolation == SQL_READ_COMMITTED;
}

/* Rows without a key get no lock, so LOCK TABLE could pass their transaction. Where the client gave the values, that is as if the
 * INSERT had come later. But values that the statement has read would be stored stale. A statement that commits by itself is checked
 * by its commit. */
static bool has_copied_unlocked_rows(const struct sql_txn *txn, const struct query_description *description,
                                     const struct query_dependency *target)
{
    if (!target->inserted || txn->run->alone || relation_primary(target->relation) != NULL) return false;
    for (size_t i = 0; i < description->dependency_count; i++)
        if (description->dependencies[i].scanned) return true;
    return false;
}

bool unmet_locks_take_first(struct sql_txn *txn, const struct query_description *description, struct sql_error *err)
{
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct relation *table = description->dependencies[i].relation;
        uint32_t unused;
        if (!description->dependencies[i].written || table->kind != OBJECT_TABLE || table->temporary) continue;
        if (!table_attach(txn, table, &unused, err) ||
            !catalog_lock_weakly(txn, table, DATA_KEY_SHARE, DATA_LOCK_UNCONFIRMED, err))
            return false;
    }
    return true;
}

bool unmet_locks_take(struct sql_txn *txn, const struct query_description *description, uint64_t rows_changed,
                      struct sql_error *err)
{
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *target = &description->dependencies[i];
        const struct relation *table = target->relation;
        bool has_copied = has_copied_unlocked_rows(txn, description, target);
        if (!has_copied && !has_matched_nothing(txn, description, target, rows_changed)) continue;
        /* The range of a table by region is at the database's home, which a region must do without. */
        if (table->kind != OBJECT_TABLE || table->temporary || table->version == DATA_OWN_VERSION ||
            table_is_by_region(table) || !gate_has_feature(data_gate(data_of(txn->data)), FEATURE_TABLE_LOCKS))
            continue;
        uint32_t rows_table;
        if (!table_attach(txn, table, &rows_table, err)) return false;
        if ((has_copied || reads_may_miss_lock(txn, table, rows_table)) &&
            !catalog_lock_weakly(txn, table, DATA_KEY_SHARE, has_copied ? DATA_LOCK_RETAKEN : DATA_LOCK_UNCONFIRMED,
                                 err))
            return false;
    }
    return true;
}
