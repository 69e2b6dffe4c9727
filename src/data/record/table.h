/* table.h - adds up rows of the record that have the same key and lie in the same interval.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the table copies what it is given. Zero is an empty one with a single interval, and the default bound.
 * Threading: pure; one owner. */
#ifndef CAIRN_DATA_RECORD_TABLE_H
#define CAIRN_DATA_RECORD_TABLE_H

#include "base/arena.h"
#include "base/bytes_map.h"
#include "data/record/row.h"

enum { RECORD_TABLE_BYTES = 16 << 20 };

/* From since_ms on, intervals have the length step_ms, or with 0 there is only one. Before it, each is twice as long as the next. */
struct record_intervals {
    uint64_t since_ms, step_ms;
};
static inline bool record_is_before(const struct record_row *row, uint64_t time_ms)
{
    return row->first_ms < time_ms && row->last_ms <= time_ms;
}

struct record_table {
    struct record_intervals intervals;
    size_t bytes_max; /* of its memory, roughly */
    bool is_cut;      /* it was full, and has left rows out */

    struct arena arena;
    struct bytes_map by_key;
    struct buf entries, scratch;
    size_t bytes;
};
void record_table_clear(struct record_table *table); /* frees its memory, and keeps its intervals and its bound */

void record_table_add(struct record_table *table, const struct record_row *row); /* of two notes, the later stays */
void record_table_add_figures(struct record_table *table, struct record_row row, const struct record_figures *figures);
void record_table_count(struct record_table *table, struct record_row row, uint64_t count); /* as FIGURE_COUNT */
void record_table_add_all(struct record_table *table, struct bytes rows);

/* The rows are valid until the table changes. */
size_t record_table_size(const struct record_table *table);
const struct record_row *record_table_at(const struct record_table *table, size_t index);
/* For a note, or in a table with a single interval. NULL: it has no row with that key. */
const struct record_row *record_table_find(struct record_table *table, const struct record_row *key);
/* The text of the note that belongs to a row's query and plan; or none. */
struct bytes record_table_note(struct record_table *table, enum record_part note, const struct record_row *row);
void record_table_sort(struct record_table *table,
                       int (*compare)(const struct record_row *, const struct record_row *));
void record_table_put(const struct record_table *table, struct buf *out);

#endif
