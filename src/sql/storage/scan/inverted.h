/* inverted.h - the entries of inverted indexes, and the rows that a search of them finds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: see src/scalar/search/README.md. */
#ifndef CAIRN_SQL_STORAGE_SCAN_INVERTED_H
#define CAIRN_SQL_STORAGE_SCAN_INVERTED_H

#include "scalar/search/terms.h"
#include "sql/storage/rows/row.h"

/* As row_entries. */
bool inverted_entries(struct sql_txn *txn, const struct relation *table, const struct index *index,
                      const struct table_row *row, struct arena *arena, struct entry_list *out, struct sql_error *err);

/* It lies in the arena, and needs no closing. *out is NULL if the whole table is to be read instead. */
struct term_cursor;
bool term_cursor_open(struct sql_txn *txn, const struct relation *table, const struct term_search *search,
                      unsigned flags, struct arena *arena, struct term_cursor **out, struct sql_error *err);
/* The next row's key without its prefix, valid until the next call; p is NULL at the end. The keys rise. */
bool term_cursor_next(struct term_cursor *cursor, struct bytes *out, struct sql_error *err);

#endif
