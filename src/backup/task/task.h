/* task.h - the bounded pieces of work that a backup or restore consists of, and who does them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    all data moves in tasks. The same code runs a task on a node, or in the client if no node can reach the storage.
 *             A task keeps nothing when it ends and may be repeated anywhere, so a node that dies costs one task.
 * Threading:  fibers.
 *
 *   task            rest of the request                                        rest of the answer
 *   COPY_RANGE      put mode, table, rows, name lp, moment, until, cursor;     table blocks lp, the next cursor
 *                   perhaps a forecast lp (listed_blocks.h)
 *   COPY_CHUNK      put mode, blob id, index                                   its block
 *   CHECK           table blocks                                               how many were checked
 *   RESTORE_RANGE   struct import_target, table blocks                         how many were restored
 *   RESTORE_CHUNK   a chunk, with the id and layout that it gets               -
 *   COPY_ROWS       as COPY_RANGE up to its cursor; lo, the table's kind and   how many spans are done; as COPY_RANGE
 *                   argument, whether no more spans follow u8, spans
 *   RESTORE_OTHERS  the blocks of sets of keys lp; as RESTORE_RANGE            as RESTORE_RANGE, which leaves out those keys
 *
 * A request begins with its kind, the bytes of a block and the bytes of a task. An answer begins with struct task_counts.
 * The last two kinds are from cluster version 7. */
#ifndef CAIRN_BACKUP_TASK_TASK_H
#define CAIRN_BACKUP_TASK_TASK_H

#include "backup/backup_internal.h"

enum task_kind {
    TASK_COPY_RANGE,
    TASK_COPY_CHUNK,
    TASK_CHECK,
    TASK_RESTORE_RANGE,
    TASK_RESTORE_CHUNK,
    TASK_COPY_ROWS,
    TASK_RESTORE_OTHERS
};

enum {
    TASK_BLOCKS_AT_ONCE = 8, /* that one task reads from the storage or writes to it */
    TASK_BLOCKS_MAX = 256,   /* that one task is given, however small they are */
};

/* Added to the put mode of a COPY_RANGE. The answer then ends with the earliest expiry of the keys
 * that the task has read, in ms, or with UINT64_MAX. */
#define COPY_TELLS_EXPIRY 0x80u

struct task_counts {
    uint64_t keys, bytes, stored_bytes;
};

/* ---- task.c: doing one ---- */

struct task {
    struct backup_run *run;
    struct reader in;
    struct buf out;
    struct error *err;
    uint64_t bytes_max, began_ns;
    struct task_counts counts;
};
enum status task_execute(struct backup_run *run, struct bytes request, struct buf *out, struct error *err);
/* It has done its share, and should end at the next point where it can. */
bool task_is_spent(const struct task *t);
enum status task_malformed(struct task *t);

enum status task_copy_range(struct task *t);
enum status task_copy_rows(struct task *t);
enum status task_copy_chunk(struct task *t);
enum status task_check(struct task *t);
enum status task_restore_range(struct task *t);
enum status task_restore_others(struct task *t);
enum status task_restore_chunk(struct task *t);

/* Where the copy of a range goes on. A task ends between pages, and blocks end elsewhere, so the records that follow the last
 * whole block travel with the position: the blocks then do not depend on where tasks end. */
struct copy_cursor {
    struct bytes
        position; /* empty: the range is complete. In COPY_ROWS: where the first span goes on; empty: at its start */
    struct bytes records;
    bool continues; /* as in the table block that they begin */
};
/* The request of a COPY_RANGE or COPY_ROWS, up to its cursor. */
void copy_request_put(enum put_mode mode, const struct inventory_table *table, hlc_t moment, const struct point *until,
                      const struct copy_cursor *cursor, struct buf *out);
/* Takes the table blocks that it has stored, and the next cursor; both borrow from the call. It lowers *expiry_ms. */
struct task_call;
enum status copy_answer_take(struct task_call *call, struct bytes *out_blocks, struct copy_cursor *out_cursor,
                             uint64_t *expiry_ms, struct error *err);

/* ---- dispatch.c: handing them out ---- */

/* Finds the nodes that will run tasks, as options.via says. They must see `witness` in the storage. With NULL, one is written, and
 * stays until dispatch_end; the caller must have the cluster's hold then. */
enum status dispatch_begin(struct backup_run *run, const struct storage_name *witness);
void dispatch_end(struct backup_run *run);

struct task_call {
    enum task_kind kind;
    struct buf body;
    uint32_t table;         /* with `at`: the task is best run where that point's partition is led */
    const struct point *at; /* NULL: anywhere */
    struct buf answer;
    struct reader result; /* the rest of the answer */
    unsigned repeats;     /* how often it had to be sent again */
};
/* Runs the task somewhere, counts its progress, waits for the rate limit, and empties `body`. */
enum status dispatch_task(struct backup_run *run, struct task_call *call, struct error *err);
/* Runs tasks whose request is `header` and then blocks, until all of these blocks are done, in order. */
enum status dispatch_blocks(struct backup_run *run, struct task_call *call, struct bytes header,
                            const struct table_block *blocks, size_t count, struct error *err);
void task_call_deinit(struct task_call *call);
uint64_t dispatch_task_bytes(const struct backup_run *run); /* that one task should move */
enum status dispatch_cut_short(struct error *err);

#endif
