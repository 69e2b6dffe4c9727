/* copy_lines.h - finds the line of a COPY that a duplicate key came from.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Loaders take the line from the error's context, set that row aside and send the others again. But a duplicate is found long after
 * its line was read: in a batch, in the sort of a bulk load, or by the commit. So a COPY lists the hashes of its unique keys, up to
 * a bound. If the list can't tell the line, the context has none. */
#ifndef CAIRN_SQL_STORAGE_WRITE_COPY_LINES_H
#define CAIRN_SQL_STORAGE_WRITE_COPY_LINES_H

#include "sql/catalog/txn/txn.h"

struct copy_lines {
    char table[NAME_BYTES_MAX + 1];
    uint64_t line; /* the caller keeps it at the row that it is writing; 0: none */
    bool has_blamed;
    bool is_incomplete;
    uint64_t listed_line;
    struct buf entries;
    struct query_budget *budget;
};

/* It lasts until copy_lines_end, or the end of the transaction. */
struct copy_lines *copy_lines_begin(struct sql_txn *txn, const char *table);
void copy_lines_end(struct sql_txn *txn);
void copy_lines_note(struct sql_txn *txn, struct bytes key);
void copy_lines_blame(struct sql_txn *txn, struct bytes key, struct sql_error *err); /* does nothing without a COPY */

#endif
