/* task.c - runs one task, on a node or in the client.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/task/task.h"

#define TASK_NS (10 * NS_PER_S) /* far below the time after which the client asks another node */

bool task_is_spent(const struct task *t)
{
    return t->counts.bytes >= t->bytes_max || run_now_ns(t->run) - t->began_ns >= TASK_NS || t->run->failed;
}

enum status task_malformed(struct task *t) { return error_set(t->err, ST_INVALID, "the task is malformed"); }

enum status task_execute(struct backup_run *run, struct bytes request, struct buf *out, struct error *err)
{
    static enum status (*const kinds[])(struct task *) = {[TASK_COPY_RANGE] = task_copy_range,
                                                          [TASK_COPY_CHUNK] = task_copy_chunk,
                                                          [TASK_CHECK] = task_check,
                                                          [TASK_RESTORE_RANGE] = task_restore_range,
                                                          [TASK_RESTORE_CHUNK] = task_restore_chunk,
                                                          [TASK_COPY_ROWS] = task_copy_rows,
                                                          [TASK_RESTORE_OTHERS] = task_restore_others};
    struct task t = {run, reader_of(request), .err = err, .began_ns = run_now_ns(run)};
    uint64_t kind = reader_varint(&t.in), block_bytes = reader_varint(&t.in);
    t.bytes_max = reader_varint(&t.in);
    if (t.in.failed || kind >= ARRAY_COUNT(kinds) || block_bytes == 0 || block_bytes > BACKUP_LIMITS.block_bytes ||
        t.bytes_max > BACKUP_LIMITS.task_bytes)
        return task_malformed(&t);
    run->options.limits.block_bytes = (uint32_t)block_bytes;
    enum status st = kinds[kind](&t);
    /* The client may sync the folder too, but on another machine. */
    if (st == ST_OK && run->host != NULL && t.counts.stored_bytes != 0)
        st = run->options.storage->ops->sync(run->options.storage, BLOCKS, err);
    buf_put_varint(out, t.counts.keys);
    buf_put_varint(out, t.counts.bytes);
    buf_put_varint(out, t.counts.stored_bytes);
    buf_put_bytes(out, buf_view(&t.out));
    buf_deinit(&t.out);
    return st;
}
