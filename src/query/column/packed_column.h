/* packed_column.h - the values of one column, in few bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a column with few distinct values is a dictionary and a code for each row. Any other is three arrays, for the
 *             three fields of struct value. Each array has 0, 1, 2, 4 or 8 bytes for a row, above a common base.
 * Ownership:  the caller owns the structs; zero is empty. Values that are read point into the column.
 * Threading:  pure. */
#ifndef CAIRN_QUERY_COLUMN_PACKED_COLUMN_H
#define CAIRN_QUERY_COLUMN_PACKED_COLUMN_H

#include "query/value/value.h"

/* Row numbers from here on stand for values outside the column: number PACKED_ROWS_MAX + i is others[i]. */
#define PACKED_ROWS_MAX 65536u

struct packed_numbers {
    int64_t low, high;
    uint8_t width;
    void *offsets; /* from low */
};

struct packed_column {
    struct packed_numbers numbers; /* codes; or each value's .i, or where its bytes begin */
    struct packed_numbers sizes, scales;
    struct value *dictionary; /* or NULL */
    size_t dictionary_count;
    uint8_t *text;
    bool by_reference; /* also an empty value points at bytes */
    size_t bytes;      /* of memory */
};

/* A column while it is filled. */
struct column_draft {
    bool by_reference; /* column_is_by_reference */
    struct buf values, text;
};

bool column_is_by_reference(uint32_t type);
void column_draft_add(struct column_draft *draft, struct value value); /* copies it */
static inline size_t column_draft_bytes(const struct column_draft *draft) { return draft->values.n + draft->text.n; }
void column_draft_deinit(struct column_draft *draft);

void packed_column_init(struct packed_column *column, struct column_draft *draft); /* leaves the draft empty */
void packed_column_deinit(struct packed_column *column);

void packed_column_read(const struct packed_column *column, const struct value *others, const uint32_t *rows,
                        size_t count, struct value *out);
/* These two keep some of the rows, in place, and return how many. `passes` is by code, and goes on with the others. */
size_t packed_column_keep_codes(const struct packed_column *column, const bool *passes, uint32_t *rows, size_t count);

/* The integers from low to high; with `bits`, only those whose bit (number - low) & mask is set. Never NULL. */
struct integer_set {
    int64_t low, high;
    const uint64_t *bits;
    uint64_t mask;
};
static inline bool integer_set_has(const struct integer_set *set, int64_t number)
{
    uint64_t bit = ((uint64_t)number - (uint64_t)set->low) & set->mask;
    return number >= set->low && number <= set->high &&
           (set->bits == NULL || (set->bits[bit / 64] >> bit % 64 & 1) != 0);
}
/* For a column of REPR_INTEGER. */
size_t packed_column_keep_integers(const struct packed_column *column, const struct value *others,
                                   const struct integer_set *set, uint32_t *rows, size_t count);

#endif
