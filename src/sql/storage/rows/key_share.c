/* key_share.c - see key_share.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/rows/key_share.h"

#include "sql/catalog/partitions/partition_columns.h"
#include "sql/storage/storage_internal.h"

bool changes_unique_key(const struct relation *table, const struct value *old_values, const struct value *new_values)
{
    for (const struct index *index = table->indexes; index < table->indexes + table->index_count; index++) {
        bool is_key = index->unique || index_deferrable_key(table, index) != NULL;
        for (size_t k = 0; is_key && index->predicate_sql == NULL && k < index->key_count; k++) {
            int column = index->keys[k].column;
            if (column >= 0 && value_compare(table->columns[column].type, old_values[column], new_values[column]) != 0)
                return true;
        }
    }
    return false;
}

static bool take_earlier_row(struct sql_txn *txn, const struct relation *relation, struct table_row *row,
                             struct arena *arena, enum row_lock_outcome *outcome, struct sql_error *err)
{
    const struct relation *table = relation_spans_tables(relation) ? table_of_key(txn, row->key) : relation;
    struct data_value stored;
    struct value *earlier;
    if (table == NULL) return sql_txn_stale(txn, err);
    if (!storage_get(txn, &row->key, 1, DATA_NO_LOCK, 0, &stored, err)) return false;
    if (!stored.found) return true; /* it has come from another key */
    if (!row_decode(table, arena_bytes(arena, stored.value), NULL, arena, &earlier, err)) return false;
    if (changes_unique_key(table, earlier,
                           table != relation ? row_for_partition(arena, table, row->values) : row->values))
        return true;
    if (table != relation) row_reorder_for_parent(arena, table, earlier);
    *row = (struct table_row){row->key, earlier, stored.version};
    *outcome = ROW_UNCHANGED;
    return true;
}

bool key_share_settle(struct sql_txn *txn, const struct relation *relation, struct table_row *row, struct arena *arena,
                      enum row_lock_outcome *outcome, struct sql_error *err)
{
    /* A statement without a snapshot may as well have begun after the update. */
    if (txn->settings->isolation == SQL_SERIALIZABLE || txn_snapshot_time(txn->data) == 0) return true;
    if (*outcome == ROW_UPDATED && row->version != DATA_OWN_VERSION &&
        !take_earlier_row(txn, relation, row, arena, outcome, err))
        return false;
    if (txn->settings->isolation == SQL_READ_COMMITTED || (*outcome != ROW_UPDATED && *outcome != ROW_DELETED))
        return true;
    return sql_fail(err, "40001", "could not serialize access due to concurrent update");
}
