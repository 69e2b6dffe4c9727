/* join_table.h - the right rows of a join, found by their keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the table is first filled, then indexed, then searched. A NULL key matches nothing. Rows with equal keys
 *             are found in the order in which they were added.
 * Ownership:  the table copies what it is given. The owner zeroes the struct, sets the first fields, and calls
 *             join_table_clear at the end.
 * Errors:     false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_JOIN_TABLE_H
#define CAIRN_SQL_EXEC_JOIN_TABLE_H

#include "sql/exec/operator.h"
#include "sql/exec/packed_rows.h"

struct join_table {
    struct execution *execution;
    struct key_index index;
    size_t width;         /* the columns of a row besides its keys */
    bool tracks_matches;  /* it has `matched`, and keeps rows with a NULL key */
    bool one_row_per_key; /* later rows with the same keys are dropped */
    enum memory_kind memory_kind;

    size_t count, capacity, counted_bytes;
    struct value *keys, *values; /* row after row. They lie apart, as a search may need only one of them */
    struct arena arena;          /* what they point at */
    struct packed_rows packed;   /* may replace `values` once it is indexed */
    bool *matched;               /* by row, once it is indexed; the owner writes it */
    uint32_t *next_rows;         /* the next row with the same keys; NULL if no keys repeat */
    /* In place of the index, if the key is one integer with few gaps: the first row of each, from key_min on. */
    uint32_t *first_rows;
    uint64_t key_min, key_range;
};

void join_table_clear(struct join_table *table); /* frees its memory, and leaves it usable */
/* The batch has the keys, and then the other columns. */
bool join_table_add(struct join_table *table, const struct batch *batch, struct arena *scratch);
bool join_table_is_full(const struct join_table *table);
bool join_table_index(struct join_table *table);

/* The first match of each row of keys[key][row], or NO_ROW. */
uint32_t *join_table_find_all(const struct join_table *table, const struct value *const *keys, size_t count,
                              struct arena *arena);

static inline bool join_table_keys_repeat(const struct join_table *table)
{
    return table->index.key_count == 0 ? table->count > 1 : table->next_rows != NULL;
}

/* The match after this one, or NO_ROW. */
static inline uint32_t join_table_next(const struct join_table *table, uint32_t row)
{
    if (table->next_rows != NULL) return table->next_rows[row];
    return table->index.key_count == 0 && row + 1 < table->count ? row + 1 : NO_ROW;
}

/* One column of the given rows; NO_ROW gives NULL. */
const struct value *join_table_gather(const struct join_table *table, size_t column, const uint32_t *rows, size_t count,
                                      struct arena *arena);

#endif
