/* packed_column.h - the values of one column, in few bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a column with few distinct values is a dictionary and a code for each row. Any other is three arrays, for the
 *             three fields of struct value. Each array has 0, 1, 2, 4 or 8 bytes for a row, above a common base.
 *             A reader of files may also build one in place, from memory of its own, and then does not deinit it.
 * Ownership:  the caller owns the structs; zero is empty. Values that are read point into the column.
 * Threading:  pure. */
#ifndef CAIRN_SCALAR_COLUMN_PACKED_COLUMN_H
#define CAIRN_SCALAR_COLUMN_PACKED_COLUMN_H

#include "scalar/value/loops.h"

/* Row numbers from here on stand for values outside the column: number PACKED_ROWS_MAX + i is others[i]. */
#define PACKED_ROWS_MAX       65536u
#define PACKED_DICTIONARY_MAX 4096u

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
    size_t text_bytes;          /* only packed_column_init sets it */
    bool by_reference;          /* also an empty value points at bytes */
    size_t bytes;               /* of memory */
    const struct value *values; /* if it is not NULL, the column is not packed at all: these are its rows */
};

static inline struct packed_column packed_column_of(const struct value *values)
{
    return (struct packed_column){.values = values};
}
static inline struct packed_column packed_column_repeating(struct value *value)
{
    return (struct packed_column){.dictionary = value, .dictionary_count = 1};
}

/* A column while it is filled. */
struct column_draft {
    bool by_reference;  /* column_is_by_reference */
    struct buf numbers; /* int64_t: each value's .i, or where its bytes begin in the text */
    struct buf tags;    /* uint64_t: each value's value_tag. It is empty while all have `tag` */
    uint64_t tag;
    struct buf text;
};

bool column_is_by_reference(uint32_t type);
void column_draft_add(struct column_draft *draft, const struct value *values, size_t count); /* copies them */
static inline size_t column_draft_bytes(const struct column_draft *draft)
{
    return draft->numbers.n + draft->tags.n + draft->text.n;
}
void column_draft_deinit(struct column_draft *draft);

void packed_column_init(struct packed_column *column, struct column_draft *draft); /* leaves the draft empty */
void packed_column_copy(const struct packed_column *column, size_t rows, struct packed_column *out);
void packed_column_deinit(struct packed_column *column);

void packed_column_read(const struct packed_column *column, const struct value *others, const uint32_t *rows,
                        size_t count, struct value *out);

/* ---- for loops over a column ---- */

static inline uint8_t packed_width_for(uint64_t range)
{
    return range == 0 ? 0 : range <= UINT8_MAX ? 1 : range <= UINT16_MAX ? 2 : range <= UINT32_MAX ? 4 : 8;
}

ALWAYS_INLINE uint64_t packed_offset_at(const struct packed_numbers *numbers, unsigned width, size_t row)
{
    return width == 0   ? 0
           : width == 1 ? ((const uint8_t *)numbers->offsets)[row]
           : width == 2 ? ((const uint16_t *)numbers->offsets)[row]
           : width == 4 ? ((const uint32_t *)numbers->offsets)[row]
                        : ((const uint64_t *)numbers->offsets)[row];
}

/* No value is NULL or has bytes, and all have one scale. So `numbers` says it all. */
static inline bool packed_column_is_plain(const struct packed_column *column)
{
    return column->values == NULL && column->dictionary == NULL && !column->by_reference && column->sizes.high == 0 &&
           column->scales.width == 0 && column->scales.low % 2 == 0;
}

struct value packed_value_at(const struct packed_column *column, size_t row);

#endif
