/* move.c - the copy of a table that is moving to another partitioning.
 * SPDX-License-Identifier: Apache-2.0
 *
 * From the commit that begins a move, the guards let no writer commit that does not write its rows into the copy too. A pass
 * copies the other rows, each under a lock. So for every row the last writer, or else the pass, has written the copy, and
 * they wrote it in the order in which they held the row. A row that the pass misses has come or changed its key since the
 * move began, so a writer has copied it.
 *
 * Nothing reads the copy until the move ends. Its keys need no check either: the table's own keys are unique in the same
 * columns, and are checked in the same transaction. */
#include "sql/storage/bulk/move.h"

#include "base/mutation.h"
#include "sql/storage/bulk/online.h"
#include "sql/storage/rows/row_stamp.h"
#include "sql/storage/storage_internal.h"

enum { HIDDEN_KEY_BYTES = 12 };

/* The row's key in the copy. A row without a primary key keeps its hidden one, so that its next change finds it. */
static bool key_in_copy(struct sql_txn *txn, const struct relation *copy, const struct table_row *row,
                        struct entry_scratch *scratch, struct bytes *out, struct sql_error *err)
{
    const struct index *primary = relation_primary(copy);
    struct buf *key = &scratch->key;
    enum entry_kind kind;
    if (primary != NULL && !index_entry(txn, copy, primary, row->values, row->key, &scratch->arena, key, &kind, err))
        return false;
    if (primary == NULL) {
        struct value values[INDEX_KEYS_MAX];
        for (size_t i = 0; i < copy->placement.key_count; i++)
            values[i] = row->values[relation_column_by_number(copy, copy->placement.key_numbers[i])];
        buf_clear(key);
        buf_put_be32(key, copy->storage_id);
        if (copy->placement.kind == PLACED_BY_HASH) placed_put_head(copy, NULL, values, key);
        ASSERT(row->key.n >= PREFIX_BYTES + HIDDEN_KEY_BYTES);
        buf_put(key, row->key.p + row->key.n - HIDDEN_KEY_BYTES, HIDDEN_KEY_BYTES);
    }
    *out = arena_bytes(&scratch->arena, buf_view(key));
    return true;
}

/* It writes every entry, changed or not, since the copy may not have the old row yet. */
static bool write_row(struct sql_txn *txn, const struct relation *copy, const struct table_row *source, bool adds,
                      struct entry_scratch *scratch, struct sql_error *err)
{
    struct table_row row = {.values = source->values};
    if (!key_in_copy(txn, copy, source, scratch, &row.key, err)) return false;
    if (adds) {
        buf_clear(&scratch->key);
        row_stamp_put(row_stamp_current(txn), &scratch->key);
        row_encode(copy, row.values, &scratch->key);
        if (!pending_add(txn, row.key, buf_view(&scratch->key), false, err)) return false;
    } else {
        pending_remove(txn, row.key);
    }
    for (size_t i = relation_primary(copy) != NULL; i < copy->index_count; i++) {
        struct entry_list entries;
        if (!row_entries(txn, copy, &copy->indexes[i], &row, scratch, &entries, err)) return false;
        for (size_t k = 0; k < entries.count; k++) {
            if (!adds) pending_remove(txn, entries.items[k].key);
            else if (!pending_add(txn, entries.items[k].key, entries.items[k].owner, false, err)) return false;
        }
    }
    return true;
}

bool move_keep(struct sql_txn *txn, const struct relation *table, const struct table_row *old_row,
               const struct table_row *new_row, struct entry_scratch *scratch, struct sql_error *err)
{
    const struct relation *copy = object_moved(table);
    uint32_t rows_table;
    if (old_row != NULL && MUTATION("sql_move_misses_changes")) return true;
    return table_attach(txn, copy, &rows_table, err) &&
           (old_row == NULL || write_row(txn, copy, old_row, false, scratch, err)) &&
           (new_row == NULL || write_row(txn, copy, new_row, true, scratch, err));
}

/* ---- the pass ---- */

static bool copy_rows(const struct online_batch *batch, struct sql_error *err)
{
    batch->txn->storage->streaming = true;
    for (size_t i = 0; i < batch->count; i++)
        if (!move_keep(batch->txn, batch->table, NULL, &batch->rows[i], batch->scratch, err) ||
            !pending_make_room(batch->txn, err))
            return false;
    return true;
}

bool move_fill(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    ASSERT(table->move.storage_id != 0);
    progress_begin(txn, PROGRESS_REWRITE, table, NULL);
    progress_expect_table(txn, table);
    return online_pass(txn, table, NULL, copy_rows, err);
}
