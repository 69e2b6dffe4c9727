/* paged_rows.h - a growing list of rows that are read by number, and move to a temporary file when memory is short.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   for a window's partition, whose rows are read near a few places that move forward.
 * Ownership: the owner zeroes the struct and calls paged_rows_init. A row of the file is valid until two more have been asked for,
 *            and any other until the next paged_rows_make_room.
 * Errors:    a row that can't be read is all NULL, and sets `failed` and the evaluator's error. */
#ifndef CAIRN_SQL_EXEC_PAGED_ROWS_H
#define CAIRN_SQL_EXEC_PAGED_ROWS_H

#include "sql/exec/spill.h"

struct paged_rows {
    struct exec_operator *op;
    size_t width, count;
    bool failed;

    struct row_table *newest; /* the rows from `written` on */
    size_t written;
    struct spill_file file;
    struct buf pages;  /* of struct row_page */
    struct buf loaded; /* the numbers of the pages that are in memory, the most recently used last */
    size_t loaded_bytes;
    struct value *nulls;
};

void paged_rows_init(struct paged_rows *rows, struct exec_operator *op, size_t width);
void paged_rows_clear(struct paged_rows *rows); /* frees what it holds, and leaves it usable */
void paged_rows_add(struct paged_rows *rows, const struct value *row);
bool paged_rows_make_room(struct paged_rows *rows); /* after each batch */

const struct value *paged_rows_load(struct paged_rows *rows, size_t number);
static inline const struct value *paged_rows_at(struct paged_rows *rows, size_t number)
{
    return number >= rows->written ? rows->newest->rows[number - rows->written] : paged_rows_load(rows, number);
}

/* A value of these rows that stays valid however many more are read. */
static inline struct value paged_rows_keep(const struct paged_rows *rows, struct arena *arena, struct value value)
{
    return rows->written != 0 ? value_copy(arena, value) : value;
}

#endif
