/* online.c - see online.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A batch of several rows never waits for a lock. If it meets one it gives up, and a smaller batch follows. So the pass waits for
 * a row only while it holds none, and closes no cycle of row locks, whose victim could be a client.
 *
 * On a busy cluster a commit takes as long as the work on thousands of rows. So batches grow while they succeed and their rows
 * are small. */
#include "sql/storage/bulk/online.h"

#include "sql/catalog/placement/table_group.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/storage_internal.h"

enum { FIRST_BATCH_ROWS = 256, BATCH_ROWS_MAX = 2048, BATCH_BYTES = 8 << 20, ATTEMPTS_MAX = 100 };

struct pass {
    struct sql_txn *txn;
    const struct relation *table;
    const struct index *index;
    online_visitor visit;
    struct buf from, next; /* the stored keys at which this batch and the next begin; `next` is empty after the last */
    size_t batch_rows;
    struct entry_scratch scratch;
};

static bool list_keys(struct pass *pass, struct table_row *rows, size_t *out_count, struct sql_error *err)
{
    struct sql_txn *txn = pass->txn;
    struct arena *arena = &pass->scratch.arena;
    uint32_t table;
    if (!table_attach(txn, pass->table, &table, err)) return false;
    struct rows_cursor cursor = {
        txn->data, table, pass->table, DATA_LATEST | DATA_KEYS_ONLY, pass->batch_rows, buf_view(&pass->from)};
    const struct data_row *page;
    size_t count = 0;
    bool ok = sql_txn_ok(txn, rows_cursor_next(&cursor, &page, &count, &txn->data_error), err);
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
    /* Writers maintain the rows that they add from here on, and a pass that followed rising keys might never end. */
    if (ok && count != 0 && count < pass->batch_rows) {
        ok = sql_txn_ok(txn, rows_cursor_next(&cursor, &page, &count, &txn->data_error), err);
        if (count == 0) buf_clear(&pass->next);
    }
    rows_cursor_close(&cursor);
    return ok;
}

static bool run_batch(struct pass *pass, struct sql_error *err)
{
    struct sql_txn *txn = pass->txn;
    struct arena *arena = &pass->scratch.arena;
    struct table_row *rows = arena_alloc(arena, pass->batch_rows * sizeof *rows);
    struct online_batch batch = {.txn = txn,
                                 .table = pass->table,
                                 .index = pass->index,
                                 .rows = rows,
                                 .may_wait = pass->batch_rows == 1,
                                 .scratch = &pass->scratch};
    const bool *wanted = pass->index != NULL ? columns_of_index(txn, pass->table, pass->index, arena) : NULL;
    size_t listed;
    if (!list_keys(pass, rows, &listed, err) || !table_lock_keys(txn, pass->table, rows, listed, wanted, ROW_LOCK_SHARE,
                                                                 batch.may_wait ? ROW_WAIT : ROW_NOWAIT, arena, err))
        return false;
    for (size_t i = 0; i < listed; i++)
        if (rows[i].values != NULL) rows[batch.count++] = rows[i];
    progress_count_rows(txn, batch.count);
    return pass->visit(&batch, err) && pending_flush(txn, err) && sql_txn_restart(txn, err);
}

static size_t next_batch_rows(size_t rows, size_t bytes)
{
    size_t fitting = MAX((size_t)BATCH_BYTES / (bytes / rows + 1), (size_t)1);
    return MIN(MIN(2 * rows, fitting), (size_t)BATCH_ROWS_MAX);
}

bool online_pass(struct sql_txn *txn, const struct relation *table, const struct index *index, online_visitor visit,
                 struct sql_error *err)
{
    struct pass pass = {txn, table, index, visit, .batch_rows = FIRST_BATCH_ROWS};
    bool ok = true, ended = false;
    txn->storage->progress.online = true;
    for (struct retry retry = {.attempts_max = ATTEMPTS_MAX}; ok && !ended; arena_reset(&pass.scratch.arena)) {
        if (run_batch(&pass, err)) {
            buf_clear(&pass.from);
            buf_put_bytes(&pass.from, buf_view(&pass.next));
            ended = pass.next.n == 0;
            retry.failures = 0;
            pass.batch_rows = next_batch_rows(pass.batch_rows, pass.scratch.arena.bytes);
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
