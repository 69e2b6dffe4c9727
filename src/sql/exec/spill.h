/* spill.h - rows that do not fit in memory: runs in a temporary file, external sorts, and hash partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: all these structs start zeroed, but for the fields that say otherwise. `clear` frees what they hold and
 *            leaves them usable.
 * Errors:    false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_SPILL_H
#define CAIRN_SQL_EXEC_SPILL_H

#include "sql/exec/operator.h"

/* ---- row_bytes.c: rows of any types as bytes, for temporary files and for exchanges ---- */

void row_bytes_put(const struct value *row, size_t width, struct buf *out);
/* Rows of a batch from `first` on, until `out` has `bytes_wanted` bytes or the batch ends. Returns the next row. */
size_t row_bytes_put_batch(const struct batch *batch, size_t width, size_t first, size_t bytes_wanted, struct buf *out);
/* The values point into the input. False if it is cut short or malformed. */
bool row_bytes_get(struct reader *in, struct value *row, size_t width);
/* Up to `wanted` rows, into new columns of the arena. */
bool row_bytes_get_batch(struct reader *in, size_t width, size_t wanted, struct arena *arena, struct batch *out);

/* ---- spill_file.c ---- */

struct spill_file {
    struct env_file *file;
    uint64_t bytes;
};

struct spill_block {
    uint64_t offset;
    uint32_t bytes, crc;
};

struct data *exec_data(struct exec_operator *op);
bool spill_write(struct data *data, struct spill_file *file, struct bytes bytes, struct spill_block *out,
                 struct sql_error *err);
bool spill_read(struct data *data, const struct spill_file *file, struct spill_block block, struct buf *out,
                struct sql_error *err); /* replaces `out` */
void spill_file_clear(struct data *data, struct spill_file *file);

/* Rows that are written once, and then read once in the same order. */
struct row_run {
    struct buf blocks; /* of struct spill_block */
    struct buf text;   /* the block that is being written or read */
    struct reader unread;
    size_t next_block;
    uint64_t row_count;
};

bool row_run_add(struct exec_operator *op, struct spill_file *file, struct row_run *run, const struct value *row,
                 size_t width);
bool row_run_finish(struct exec_operator *op, struct spill_file *file, struct row_run *run);
/* Leaves rows in run->unread, unless the run has ended. Earlier rows may become invalid. */
bool row_run_load(struct exec_operator *op, const struct spill_file *file, struct row_run *run);
void row_run_clear(struct row_run *run);
/* For a caller that is no operator. The first writes run->text as a block, and the second is row_run_load. */
bool row_run_write(struct data *data, struct spill_file *file, struct row_run *run, struct sql_error *err);
bool row_run_read(struct data *data, const struct spill_file *file, struct row_run *run, struct sql_error *err);

/* ---- row_sorter.c ---- */

/* Merges sorted sources. Of equal rows, that of the earlier source comes first. The owner sets the first fields. */
struct row_merger {
    const struct row_order *order;
    size_t key_count, width, source_count;
    /* The row stays valid until the next call for the same source. */
    bool (*read)(void *context, size_t source, struct value *row, bool *out_found);
    void *context;

    struct value *heads; /* a row of each source */
    size_t *heap, heap_count;
};

bool row_merger_next(struct row_merger *merger, const struct value **out_row); /* NULL at the end */
/* The next rows as a batch, with copies of their values. */
bool row_merger_give(struct row_merger *merger, size_t wanted, struct arena *arena, struct batch *out);
void row_merger_clear(struct row_merger *merger);

/* The owner sets the first fields, and adds rows to the table. */
struct row_sorter {
    struct exec_operator *op;
    struct row_table *table;
    const struct row_order *order;
    size_t key_count;

    struct spill_file file;
    struct row_run *runs;
    size_t run_count, first_merged;
    struct row_merger merger;
};

bool row_sorter_make_room(struct row_sorter *sorter); /* after each batch: moves a full table to disk */
/* Afterwards the rows are in order: in the table if there are no runs, and otherwise from the merger. */
bool row_sorter_finish(struct row_sorter *sorter);
void row_sorter_clear(struct row_sorter *sorter);

/* ---- spill_parts.c: an operator's inputs, divided by hash into parts that it then takes one by one ---- */

struct spill_part {
    struct row_run inputs[2];
    unsigned depth; /* how often its rows have been divided */
};

struct spill_parts {
    struct spill_file file;
    struct spill_part current;  /* depth 0: the operator reads its own inputs */
    struct spill_part *filling; /* NULL unless the current part is being divided */
    struct buf waiting;         /* of struct spill_part */
    struct arena batch_arenas[2];
};

/* As exec_input, of the current part. Its rows have `width` columns. */
bool spill_parts_input(struct exec_operator *op, struct spill_parts *parts, size_t input, size_t width, size_t wanted,
                       struct batch *out);
bool spill_parts_add(struct exec_operator *op, struct spill_parts *parts, size_t input, uint32_t hash,
                     const struct value *row, size_t width);
/* Ends the current part, and makes the next one current if there is one. */
bool spill_parts_next(struct exec_operator *op, struct spill_parts *parts, bool *out_found);
void spill_parts_clear(struct exec_operator *op, struct spill_parts *parts);

#endif
