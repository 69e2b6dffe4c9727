/* spill.h - rows that do not fit in memory: runs in a temporary file, external sorts, and hash partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: all these structs start zeroed, but for the fields that say otherwise. `clear` frees what they hold and
 *            leaves them usable.
 * Errors:    false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_SPILL_H
#define CAIRN_SQL_EXEC_SPILL_H

#include "data/sorter.h"
#include "sql/exec/operator.h"

/* ---- spill.c: data/spill_file.h, with SQL's errors ---- */

struct data *exec_data(struct exec_operator *op);
bool spill_write(struct data *data, struct spill_file *file, struct bytes bytes, struct spill_block *out,
                 struct sql_error *err);
bool spill_read(struct data *data, const struct spill_file *file, struct spill_block block, struct buf *out,
                struct sql_error *err); /* replaces `out` */
void spill_file_clear(struct data *data, struct spill_file *file);

/* Rows that are written once, and then read once in the same order. */
struct row_run {
    struct spill_run stored;
    uint64_t row_count;
};

bool row_run_add(struct exec_operator *op, struct spill_file *file, struct row_run *run, const struct value *row,
                 size_t width);
bool row_run_finish(struct exec_operator *op, struct spill_file *file, struct row_run *run);
/* Leaves rows in run->stored.unread, unless the run has ended. Earlier rows may become invalid. */
bool row_run_load(struct exec_operator *op, struct spill_file *file, struct row_run *run);

/* Sorts a table, whose rows become a run of data/sorter.h whenever it is full. The owner sets the first fields, and adds rows to the table. */
struct row_sorter {
    struct exec_operator *op;
    struct row_table *table;
    const struct row_order *order;
    size_t key_count;

    struct sorter runs;
    uint64_t counted_bytes; /* of their file, for EXPLAIN ANALYZE */
};

bool row_sorter_make_room(struct row_sorter *sorter); /* after each batch: moves a full table to disk */
static inline bool row_sorter_has_spilled(const struct row_sorter *sorter)
{
    return sorter_run_count(&sorter->runs) != 0;
}
/* Afterwards the rows are in order: in the table unless it has spilled, and otherwise from the next two. */
bool row_sorter_finish(struct row_sorter *sorter);
bool row_sorter_next(struct row_sorter *sorter, const struct value **out_row); /* NULL at the end */
bool row_sorter_give(struct row_sorter *sorter, size_t wanted, struct arena *arena, struct batch *out);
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
