/* kept_rows.h - rows that an execution keeps for its readers: those of a WITH query, of a round of recursion, or of RETURNING.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   once memory is short, further rows go to a spool. The earlier ones stay, as readers' batches point at them.
 * Ownership: the table lives as long as the execution, and the owner clears the spool. A reader starts zeroed.
 * Errors:    false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_KEPT_ROWS_H
#define CAIRN_SQL_EXEC_KEPT_ROWS_H

#include "sql/exec/operator.h"
#include "sql/exec/row_spool.h"

struct kept_rows {
    struct row_table *table;
    struct row_spool spool;
    bool spills;
    struct value *row;       /* room for one */
    uint64_t *spilled_bytes; /* where EXPLAIN ANALYZE counts them; or NULL */
};

/* `plan` is the operator that they count for, or NULL. */
struct kept_rows kept_rows_new(struct execution *execution, const struct plan *plan, size_t width);
void kept_rows_clear(struct kept_rows *rows);
static inline uint64_t kept_rows_count(const struct kept_rows *rows) { return rows->table->count + rows->spool.count; }

bool kept_rows_add(struct kept_rows *rows, const struct value *row);
bool kept_rows_check_memory(struct kept_rows *rows); /* after each batch of those */
bool kept_rows_add_batch(struct kept_rows *rows, const struct batch *batch, const int *slots);

struct kept_reader {
    size_t position;
    struct spool_reader spooled;
};

/* The next rows, with their first `width` columns. At the end there are none. */
bool kept_rows_give(const struct kept_rows *rows, struct kept_reader *reader, size_t width, size_t wanted,
                    struct arena *arena, struct batch *out);
void kept_reader_clear(struct kept_reader *reader); /* it is at the start again */

#endif
