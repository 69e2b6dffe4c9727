/* take_over.c - see take_over.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/bulk/take_over.h"

#include "sql/catalog/partitions/ageing.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/write/row_change.h"

static bool open_writer(struct sql_txn *txn, const struct relation *table, struct table_writer **out,
                        struct sql_error *err)
{
    if (!table_writer_open_authorized(txn, table, out, err)) return false;
    table_writer_skip(*out, ROW_STEP_STATEMENT_TRIGGERS | ROW_STEP_ROW_TRIGGERS | ROW_STEP_PUBLICATIONS |
                                ROW_STEP_PARTITION_BOUND | ROW_STEP_FOREIGN_KEYS | ROW_STEP_EXCLUSIONS |
                                ROW_STEP_DOMAINS);
    return true;
}

/* Appends the keys of the rows to move, each lp. */
static bool find_rows(struct sql_txn *txn, const struct relation *from, const struct relation *to, struct buf *out,
                      struct sql_error *err)
{
    const struct relation *parent = partition_parent(&txn->names, to);
    struct period period = partition_period(parent, to);
    int column = partition_column(from, partition_key_column(parent, 0));
    bool *wanted = ARENA_ARRAY(&txn->arena, bool, from->column_count + 1), ok = true;
    struct table_scan *scan;
    wanted[column] = true;
    if (!scan_open_locked(txn, &(struct table_scan_options){from, .wanted = wanted}, &scan, err)) return false;
    for (size_t count = 1, found = 0; ok && count != 0;) {
        const struct table_row *rows;
        ok = sql_txn_poll(txn, err) && table_scan_next(scan, &rows, &count, err);
        for (size_t i = 0; ok && i < count; i++) {
            struct value value = rows[i].values[column];
            int64_t key = value.null ? TIMESTAMP_INFINITY : key_of_value(from->columns[column].type, value);
            if (key < period.lo || key >= period.hi) continue;
            buf_put_lp(out, rows[i].key);
            ok = ++found <= TAKEN_OVER_ROWS_MAX ||
                 sql_fail(err, "54000", "the default partition \"%s\" has over %d rows that belong in \"%s\"",
                          from->name, TAKEN_OVER_ROWS_MAX, to->name);
        }
    }
    table_scan_close(scan);
    return ok;
}

static bool move_rows(struct sql_txn *txn, const struct relation *from, const struct relation *to, struct reader keys,
                      struct sql_error *err)
{
    struct table_writer *losing = NULL, *gaining = NULL;
    struct arena arena = {0};
    bool ok = open_writer(txn, from, &losing, err) && open_writer(txn, to, &gaining, err);
    for (; ok && reader_left(&keys) != 0; arena_reset(&arena)) {
        struct table_row *rows = ARENA_ARRAY(&arena, struct table_row, TABLE_BATCH_ROWS);
        size_t count = 0;
        while (count < TABLE_BATCH_ROWS && reader_left(&keys) != 0) rows[count++].key = reader_lp(&keys);
        ok = sql_txn_poll(txn, err) &&
             table_lock_keys(txn, from, rows, count, NULL, ROW_LOCK_EXCLUSIVE, ROW_WAIT, &arena, err);
        for (size_t i = 0; ok && i < count; i++) {
            if (rows[i].values == NULL) continue;
            struct value *values = arena_copy(&arena, row_for_parent(&arena, from, rows[i].values),
                                              to->column_count * sizeof *values);
            ok = table_delete(losing, &rows[i], err) && table_insert(gaining, values, err);
        }
    }
    ok = ok && table_writer_finish(losing, err) && table_writer_finish(gaining, err) && pending_flush(txn, err);
    table_writer_close(losing);
    table_writer_close(gaining);
    arena_deinit(&arena);
    return ok;
}

bool partition_take_over(struct sql_txn *txn, const struct relation *from, const struct relation *to,
                         struct sql_error *err)
{
    ASSERT(!relation_is_partitioned(from) && !partition_is_reordered(to));
    struct buf keys = {0};
    bool ok = find_rows(txn, from, to, &keys, err) &&
              (keys.n == 0 || move_rows(txn, from, to, reader_of(buf_view(&keys)), err));
    buf_deinit(&keys);
    return ok;
}
