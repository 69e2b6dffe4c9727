/* spill_file.c - see spill_file.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/spill_file.h"

#include "base/hash.h"
#include "data/data.h"
#include "env/fiber_away.h"

static bool file_ok(enum status st, const struct error *cause, struct sql_error *err)
{
    return st == ST_OK || sql_fail(err,
                                   st == ST_DISK_FULL ? "53100"
                                   : st == ST_STOPPED ? "57P01"
                                                      : "58030",
                                   "%s", cause->text);
}

bool spill_write(struct data *data, struct spill_file *file, struct bytes bytes, struct spill_block *out,
                 struct sql_error *err)
{
    struct error cause;
    if (bytes.n > UINT32_MAX) return sql_fail(err, "54000", "a row is too large for a temporary file");
    *out = (struct spill_block){file->bytes, (uint32_t)bytes.n, crc32c(0, bytes.p, bytes.n)};
    file->bytes += bytes.n;
    struct env_worker *worker = fiber_return_to_loop();
    enum status st = data_temporary_write(data, &file->file, out->offset, bytes, &cause);
    fiber_leave_loop(worker);
    return file_ok(st, &cause, err);
}

bool spill_read(struct data *data, const struct spill_file *file, struct spill_block block, struct buf *out,
                struct sql_error *err)
{
    struct error cause;
    buf_clear(out);
    buf_reserve(out, block.bytes);
    struct env_worker *worker = fiber_return_to_loop();
    enum status st = data_temporary_read(data, file->file, block.offset, out->p, block.bytes, &cause);
    fiber_leave_loop(worker);
    if (!file_ok(st, &cause, err)) return false;
    out->n = block.bytes;
    return crc32c(0, out->p, out->n) == block.crc || sql_fail(err, "XX001", "a temporary file is damaged");
}

void spill_file_clear(struct data *data, struct spill_file *file)
{
    if (file->file != NULL) {
        struct env_worker *worker = fiber_return_to_loop();
        data_temporary_close(data, file->file);
        fiber_leave_loop(worker);
    }
    *file = (struct spill_file){0};
}

bool row_run_write(struct data *data, struct spill_file *file, struct row_run *run, struct sql_error *err)
{
    struct spill_block block;
    if (!spill_write(data, file, buf_view(&run->text), &block, err)) return false;
    buf_put(&run->blocks, &block, sizeof block);
    buf_clear(&run->text);
    return true;
}

bool row_run_read(struct data *data, const struct spill_file *file, struct row_run *run, struct sql_error *err)
{
    if (reader_left(&run->unread) != 0 || run->next_block == run->blocks.n / sizeof(struct spill_block)) return true;
    struct spill_block block;
    memcpy(&block, run->blocks.p + run->next_block++ * sizeof block, sizeof block);
    if (!spill_read(data, file, block, &run->text, err)) return false;
    run->unread = reader_of(buf_view(&run->text));
    return true;
}

void row_run_clear(struct row_run *run)
{
    buf_deinit(&run->blocks);
    buf_deinit(&run->text);
    *run = (struct row_run){0};
}
