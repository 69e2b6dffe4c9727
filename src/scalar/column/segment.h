/* segment.h - the rows of a key range as packed columns, and beside them the rows that have changed since.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *view* is a segment with a list of changes. Its rows are numbered: those of the segment from 0, and those of the
 *             changes from PACKED_ROWS_MAX. A reader lists these numbers, narrows the list, and reads the columns that it needs.
 * Ownership:  the caller owns the structs. A view borrows the segment and the changes.
 * Threading:  pure. No call works on more than one column of one segment, so that the caller can yield in between. */
#ifndef CAIRN_SCALAR_COLUMN_SEGMENT_H
#define CAIRN_SCALAR_COLUMN_SEGMENT_H

#include "scalar/column/packed_column.h"

enum { SEGMENT_OWN_COLUMNS = 2 }; /* behind the table's: the keys of the rows, and their versions */

struct column_segment {
    size_t row_count, column_count;
    struct packed_column *columns; /* column_count + SEGMENT_OWN_COLUMNS */
    bool *has;                     /* for each column */
    size_t bytes;
    bool *by_reference; /* likewise, also for those that it lacks. Only a segment that gets changes needs it */
};

/* It has no rows and no columns. */
void column_segment_init(struct column_segment *segment, const uint32_t *types, size_t column_count);
void column_segment_deinit(struct column_segment *segment);
/* Copies the columns that it lacks from a segment of the same rows. */
void column_segment_fill_up(struct column_segment *segment, const struct column_segment *from);

static inline struct bytes segment_key_at(const struct column_segment *segment, size_t row)
{
    return value_view(packed_value_at(&segment->columns[segment->column_count], row));
}
static inline uint64_t segment_version_at(const struct column_segment *segment, size_t row)
{
    return (uint64_t)packed_value_at(&segment->columns[segment->column_count + 1], row).i;
}

/* ---- making one ---- */

struct segment_draft {
    struct column_segment segment;
    struct column_draft *columns;
    bool *needed;           /* other columns are left out if their values are long */
    size_t value_bytes_max; /* on average, of those others */
    size_t bytes;
};

struct draft_row {
    struct bytes key;
    const struct value *values;
    uint64_t version;
};

enum { DRAFT_ROWS = 32 }; /* so many rows stay in the processor's cache while they are turned into columns */

/* `has` may be NULL, for all columns. */
void segment_draft_init(struct segment_draft *draft, const uint32_t *types, size_t column_count, const bool *has,
                        const bool *needed, size_t value_bytes_max);
/* Up to DRAFT_ROWS rows, whose keys rise. A column with a value_left_out is left out, even a needed one. */
void segment_draft_add(struct segment_draft *draft, const struct draft_row *rows, size_t count);
/* Packs the columns, and moves the segment to *out. It takes milliseconds for a full draft. */
void segment_draft_pack(struct segment_draft *draft, struct column_segment *out);
void segment_draft_deinit(struct segment_draft *draft);

/* ---- changes ---- */

/* What a key is now, whatever the segment has for it. */
struct segment_change {
    struct bytes key;
    const struct value *values; /* NULL: there is no such row */
    uint32_t position;          /* of the segment's first row whose key is not below this one */
    bool masks;                 /* that row has this key */
};
typedef const struct segment_change *change_pointer;

/* Copies the key, and the values that the segment has columns for. `values` may be NULL. */
change_pointer segment_change_new(struct arena *arena, const struct column_segment *segment, struct bytes key,
                                  uint64_t version, const struct value *values);

struct change_list {
    const change_pointer *items; /* by key, each key once */
    size_t count;
};
/* Appends both lists as one, as change_pointer. Of two changes of a key the newer one counts. */
void segment_changes_merge(struct change_list older, struct change_list newer, struct buf *out);

/* ---- reading ---- */

struct segment_view {
    const struct column_segment *segment;
    struct change_list changes;
    size_t first_row, end_row; /* of the segment */
};

/* The part from the key lo up to the key hi. An empty hi is the end. */
struct segment_view segment_view_of(const struct column_segment *segment, struct change_list changes, struct bytes lo,
                                    struct bytes hi);
static inline size_t segment_view_rows_max(const struct segment_view *view)
{
    return view->end_row - view->first_row + view->changes.count;
}
size_t segment_view_list(const struct segment_view *view, uint32_t *out_rows); /* in the order of their keys */
/* The same for the segment's rows that have a mark (packed_filter.h), and for those changes that `kept` lists in ascending order. */
size_t segment_view_list_marked(const struct segment_view *view, const uint8_t *marks, const uint32_t *kept,
                                size_t kept_count, uint32_t *out_rows);
/* What the changes have in a column: the `others` of packed_column.h. NULL if there are no changes. */
const struct value *segment_view_others(const struct segment_view *view, size_t column, struct arena *arena);

#endif
