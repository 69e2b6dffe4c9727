/* vector_column.h - the codes of a table's vectors, as a derived column of its segments.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_VECTOR_COLUMN_H
#define CAIRN_SQL_STORAGE_SEGMENTS_VECTOR_COLUMN_H

#include "scalar/nearest/codes.h"
#include "sql/storage/segments/segment_scan.h"

struct nearest_search;

struct vector_column {
    struct derived_column base;
    const struct relation *table;
    int position; /* of the vectors; -1: they are the index's expression */
    struct vector_space space;
};

/* The name lies in the arena. The caller sets base.wanted. */
struct vector_column vector_column_of(struct arena *arena, const struct relation *table,
                                      const struct nearest_search *search);
/* It is NULL for a row that a partial index leaves out. */
bool vector_index_key(struct sql_txn *txn, const struct relation *table, const struct index *index,
                      const struct value *row, struct arena *arena, struct value *out, struct sql_error *err);

#endif
