/* spill.c - the blocks, runs and sorted tables that operators write to a temporary file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/spill.h"

#include "rowset/record_spool.h"

enum { BLOCK_BYTES_MIN = 4 << 10, BLOCK_BYTES_MAX = 128 << 10, BLOCKS_IN_BUDGET = 512, MERGED_AT_ONCE = 48 };

struct data *exec_data(struct exec_operator *op) { return data_of(exec_runtime(op)->data); }

static struct spill_place spill_place_of(struct exec_operator *op) { return data_spill_place(exec_data(op)); }

static struct spill_file *counted(struct exec_operator *op, struct spill_file *file)
{
    spill_file_count_for(file, exec_runtime(op)->data);
    return file;
}

static size_t block_bytes(const struct exec_operator *op)
{
    return MIN(MAX(op->execution->memory.bytes_max / BLOCKS_IN_BUDGET, BLOCK_BYTES_MIN), BLOCK_BYTES_MAX);
}

static void count_spilled(struct exec_operator *op, uint64_t bytes)
{
    if (op->execution->counts != NULL) op->execution->counts[op->plan->number].spilled_bytes += bytes;
}

/* ---- blocks ---- */

bool spill_write(struct data *data, struct spill_file *file, struct bytes bytes, struct spill_block *out,
                 struct sql_error *err)
{
    struct error cause;
    return spill_ok(spill_file_write(data_spill_place(data), file, bytes, out, &cause), &cause, err);
}

bool spill_read(struct data *data, const struct spill_file *file, struct spill_block block, struct buf *out,
                struct sql_error *err)
{
    struct error cause;
    buf_clear(out);
    buf_reserve(out, block.bytes);
    if (!spill_ok(spill_file_read(data_spill_place(data), file, block, out->p, &cause), &cause, err)) return false;
    out->n = block.bytes;
    return true;
}

void spill_file_clear(struct data *data, struct spill_file *file) { spill_file_close(data_spill_place(data), file); }

/* ---- runs ---- */

bool row_run_add(struct exec_operator *op, struct spill_file *file, struct row_run *run, const struct value *row,
                 size_t width)
{
    row_bytes_put(row, width, &run->stored.text);
    run->row_count++;
    if (run->stored.text.n >= block_bytes(op)) {
        struct error cause;
        count_spilled(op, run->stored.text.n);
        spill_run_end_block(&run->stored, false);
        if (!spill_ok(spill_run_write(spill_place_of(op), counted(op, file), &run->stored, &cause), &cause,
                      exec_error(op)))
            return false;
    }
    return evaluator_work(exec_evaluator(op), 1);
}

bool row_run_finish(struct exec_operator *op, struct spill_file *file, struct row_run *run)
{
    struct error cause;
    count_spilled(op, run->stored.text.n);
    return spill_ok(spill_run_finish(spill_place_of(op), counted(op, file), &run->stored, false, &cause), &cause,
                    exec_error(op));
}

bool row_run_load(struct exec_operator *op, struct spill_file *file, struct row_run *run)
{
    struct error cause;
    return spill_ok(spill_run_read(spill_place_of(op), file, &run->stored, &cause), &cause, exec_error(op));
}

/* ---- sorting ---- */

static const struct row_sorter *owner_of(const struct sorter *runs)
{
    return CONTAINER_OF(runs, struct row_sorter, runs);
}

static void decode_row(const struct sorter *runs, struct reader *in, void *row)
{
    row_bytes_get(in, row, owner_of(runs)->table->width);
}

static int compare_rows(const void *runs, const void *a, const void *b)
{
    return row_compare(owner_of(runs)->order, owner_of(runs)->key_count, a, b);
}

static bool runs_failed(struct row_sorter *sorter)
{
    return spill_ok(sorter->runs.error.status, &sorter->runs.error, exec_error(sorter->op));
}

static void count_runs(struct row_sorter *sorter)
{
    count_spilled(sorter->op, sorter->runs.file.bytes - sorter->counted_bytes);
    sorter->counted_bytes = sorter->runs.file.bytes;
}

static bool write_table(struct row_sorter *sorter)
{
    struct row_table *table = sorter->table;
    if (!row_table_sort(table, sorter->order, sorter->key_count)) return false;
    if (!row_sorter_has_spilled(sorter))
        sorter->runs = (struct sorter){spill_place_of(sorter->op),
                                       {table->width * sizeof(struct value), decode_row, compare_rows},
                                       block_bytes(sorter->op)};
    counted(sorter->op, &sorter->runs.file);
    struct buf *run = sorter_begin_run(&sorter->runs, false);
    for (size_t r = 0; r < table->count; r++) {
        row_bytes_put(table->rows[r], table->width, run);
        if (sorter_end_record(&sorter->runs) && !sorter_write(&sorter->runs)) return runs_failed(sorter);
        if (!evaluator_work(exec_evaluator(sorter->op), 1)) return false;
    }
    row_table_clear(table);
    if (!sorter_end_run(&sorter->runs)) return runs_failed(sorter);
    count_runs(sorter);
    return true;
}

bool row_sorter_make_room(struct row_sorter *sorter)
{
    return row_table_check_memory(sorter->table) && (!row_table_is_full(sorter->table) || write_table(sorter));
}

bool row_sorter_finish(struct row_sorter *sorter)
{
    if (!row_sorter_has_spilled(sorter)) return row_table_sort(sorter->table, sorter->order, sorter->key_count);
    if (!write_table(sorter)) return false;
    for (bool ready = false; !ready;) {
        size_t copied;
        if (!sorter_prepare(&sorter->runs, MERGED_AT_ONCE, &copied, &ready)) return runs_failed(sorter);
        if (!evaluator_work(exec_evaluator(sorter->op), copied)) return false;
    }
    count_runs(sorter);
    return true;
}

bool row_sorter_next(struct row_sorter *sorter, const struct value **out_row)
{
    const void *head;
    if (!merger_next(&sorter->runs.merger, &head)) return runs_failed(sorter);
    *out_row = head;
    return true;
}

bool row_sorter_give(struct row_sorter *sorter, size_t wanted, struct arena *arena, struct batch *out)
{
    return merged_rows_give(&sorter->runs.merger, wanted, arena, out) || runs_failed(sorter);
}

void row_sorter_clear(struct row_sorter *sorter)
{
    if (sorter->table == NULL) return;
    row_table_clear(sorter->table);
    if (row_sorter_has_spilled(sorter)) sorter_clear(&sorter->runs);
    sorter->counted_bytes = 0;
}
