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
#include "query/storage/move.h"

#include "base/mutation.h"
#include "query/storage/storage_internal.h"

enum { HIDDEN_KEY_BYTES = 12, BATCH_ROWS_MAX = 512, ATTEMPTS_MAX = 100 };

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
        if (copy->placement.kind == PLACED_BY_HASH) placed_put_hash(copy, NULL, values, key);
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

struct pass {
    struct sql_txn *txn;
    const struct relation *table;
    struct buf from, next; /* the stored keys at which this batch and the next begin; `next` is empty after the last */
    size_t batch_rows;
    struct entry_scratch scratch;
};

static bool list_keys(struct pass *pass, struct table_row *rows, size_t *out_count, struct sql_error *err)
{
    struct sql_txn *txn = pass->txn;
    struct arena *arena = &pass->scratch.arena;
    struct catalog_key key;
    struct data_range range = catalog_rows_range(&key, pass->table);
    uint32_t table;
    if (pass->from.n != 0) range.lo = buf_view(&pass->from);
    if (!table_attach(txn, pass->table, &table, err)) return false;
    struct data_cursor *cursor = data_scan(txn->data, table, range, DATA_LATEST | DATA_KEYS_ONLY, pass->batch_rows);
    const struct data_row *page;
    size_t count = 0;
    bool ok = sql_txn_ok(txn, data_next(cursor, &page, &count, &txn->data_error), err);
    count = ok ? MIN(count, pass->batch_rows) : 0;
    *out_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!placement_rotates_keys(&pass->table->placement))
            rows[(*out_count)++] = (struct table_row){arena_bytes(arena, page[i].key)};
        else if (placed_key_belongs(page[i].key, pass->table->storage_id))
            rows[(*out_count)++] = (struct table_row){placed_key_from_stored(arena, page[i].key)};
    }
    buf_clear(&pass->next);
    if (count != 0) {
        buf_put_bytes(&pass->next, page[count - 1].key);
        buf_put_u8(&pass->next, 0);
    }
    data_cursor_close(cursor);
    return ok;
}

/* It waits for a lock only while it holds none, so that it is never part of a deadlock, whose victim could be a client. */
static bool copy_batch(struct pass *pass, struct sql_error *err)
{
    struct sql_txn *txn = pass->txn;
    struct arena *arena = &pass->scratch.arena;
    struct table_row *rows = arena_alloc(arena, pass->batch_rows * sizeof *rows);
    enum row_lock_outcome *outcomes = arena_alloc(arena, pass->batch_rows * sizeof *outcomes);
    size_t count;
    if (!list_keys(pass, rows, &count, err) ||
        !table_lock_rows(txn, pass->table, rows, count, ROW_LOCK_SHARE, pass->batch_rows == 1 ? ROW_WAIT : ROW_NOWAIT,
                         arena, outcomes, err))
        return false;
    txn->storage->streaming = true;
    progress_count_rows(txn, count);
    for (size_t i = 0; i < count; i++)
        if (outcomes[i] != ROW_GONE &&
            (!move_keep(txn, pass->table, NULL, &rows[i], &pass->scratch, err) || !pending_make_room(txn, err)))
            return false;
    return pending_flush(txn, err) && sql_txn_restart(txn, err);
}

bool move_fill(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    ASSERT(table->move.storage_id != 0);
    struct pass pass = {txn, table, .batch_rows = BATCH_ROWS_MAX};
    bool ok = true, ended = false;
    progress_begin(txn, PROGRESS_REWRITE, table, NULL);
    txn->storage->progress.online = true;
    for (struct retry retry = {.attempts_max = ATTEMPTS_MAX}; ok && !ended; arena_reset(&pass.scratch.arena)) {
        if (copy_batch(&pass, err)) {
            buf_clear(&pass.from);
            buf_put_bytes(&pass.from, buf_view(&pass.next));
            ended = pass.next.n == 0;
            retry.failures = 0;
            pass.batch_rows = MIN(2 * pass.batch_rows, (size_t)BATCH_ROWS_MAX);
            continue;
        }
        bool met_writer = pass.batch_rows > 1 && strcmp(err->sqlstate, "55P03") == 0;
        pass.batch_rows = MAX(pass.batch_rows / 4, (size_t)1);
        txn_abort(txn->data);
        pending_clear(txn->storage);
        ok = (met_writer ||
              sql_txn_retry(txn, &retry, txn->run->stale ? RETRY_NEVER : idempotent_retry_cause(err), err)) &&
             sql_txn_restart(txn, err);
    }
    progress_end(txn);
    entry_scratch_deinit(&pass.scratch);
    buf_deinit(&pass.from);
    buf_deinit(&pass.next);
    return ok;
}
