/* row_run.c - the runs of rows that operators write to a temporary file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/data.h"
#include "sql/catalog/txn.h"
#include "sql/exec/spill.h"

enum { BLOCK_BYTES_MIN = 4 << 10, BLOCK_BYTES_MAX = 128 << 10, BLOCKS_IN_BUDGET = 512 };

struct data *exec_data(struct exec_operator *op) { return data_of(sql_txn_data(exec_evaluator(op)->txn)); }

static bool write_block(struct exec_operator *op, struct spill_file *file, struct row_run *run)
{
    if (op->execution->counts != NULL) op->execution->counts[op->plan->number].spilled_bytes += run->text.n;
    return row_run_write(exec_data(op), file, run, exec_error(op));
}

bool row_run_add(struct exec_operator *op, struct spill_file *file, struct row_run *run, const struct value *row,
                 size_t width)
{
    size_t block_bytes = MIN(MAX(op->execution->memory.bytes_max / BLOCKS_IN_BUDGET, BLOCK_BYTES_MIN), BLOCK_BYTES_MAX);
    row_bytes_put(row, width, &run->text);
    run->row_count++;
    return (run->text.n < block_bytes || write_block(op, file, run)) && evaluator_work(exec_evaluator(op), 1);
}

bool row_run_finish(struct exec_operator *op, struct spill_file *file, struct row_run *run)
{
    bool ok = run->text.n == 0 || write_block(op, file, run);
    buf_deinit(&run->text);
    return ok;
}

bool row_run_load(struct exec_operator *op, const struct spill_file *file, struct row_run *run)
{
    return reader_left(&run->unread) != 0 || row_run_read(exec_data(op), file, run, exec_error(op));
}
