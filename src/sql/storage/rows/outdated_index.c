/* outdated_index.c - see outdated_index.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/rows/outdated_index.h"

#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/storage/storage_internal.h"

static uint32_t corrections_of(const struct row_expression *expression)
{
    return expression != NULL ? row_expression_describe(expression)->corrections : 0;
}

bool index_needs_rebuild(struct sql_txn *txn, const struct relation *table, const struct index *index, bool *out,
                         struct sql_error *err)
{
    const struct table_expressions *expressions;
    *out = false;
    if (index->edition >= txn->context.edition || !index->valid || !index_computes(index) ||
        relation_is_partitioned(table))
        return true;
    if (!table_expressions(txn, table, &expressions, err)) return false;
    const struct index_expressions *bound = &expressions->indexes[index - table->indexes];
    uint32_t corrections = corrections_of(bound->predicate);
    for (size_t i = 0; i < index->key_count; i++) corrections |= corrections_of(bound->keys[i]);
    *out = index_has_other_edition(txn, table, index, corrections);
    return true;
}

bool table_hold_off_rebuilds(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    if (!txn->catalog.runs_queries || txn->settings->isolation != SQL_SERIALIZABLE || txn->settings->read_only)
        return true;
    for (size_t i = 0; i < table->index_count; i++) {
        const struct index *index = &table->indexes[i];
        bool is_due = false;
        if (!index_needs_rebuild(txn, table, index, &is_due, err) && sql_error_class(err) != ERROR_OF_STATEMENT)
            return false;
        if (!is_due) continue; /* also if it can't be bound */
        snapshot_note_unread_index(txn, index);
        if (!relation_lock(txn, table, TABLE_ROW_SHARE, RELATION_CURRENT, err)) return false;
    }
    return true;
}
