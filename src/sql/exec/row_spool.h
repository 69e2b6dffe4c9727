/* row_spool.h - rows in a spool (rowset/record_spool.h), which several readers read by number while more are added.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   for the rows of a WITH query, a cursor or a function. Unlike paged_rows.h it needs no operator, so it can outlive its
 *            statement, and no reader's row is ever moved by another reader or the writer.
 * Ownership: the owner zeroes both structs, and sets `width`. `clear` frees what they hold, and leaves them usable.
 * Threading: calls that take `err` may block the fiber. */
#ifndef CAIRN_SQL_EXEC_ROW_SPOOL_H
#define CAIRN_SQL_EXEC_ROW_SPOOL_H

#include "rowset/record_spool.h"
#include "scalar/value/value.h"

struct row_spool {
    size_t width;
    uint64_t count;
    struct record_spool records;
};

struct spool_reader {
    uint64_t passed; /* rows */
    struct spool_cursor records;
    struct buf row; /* its values, and then their bytes */
};

bool row_spool_add(struct row_spool *spool, const struct value *row, struct spool_owner owner, struct sql_error *err);
/* The reader walks to that row, which is valid until the reader's next call. */
bool row_spool_read(const struct row_spool *spool, struct spool_reader *reader, uint64_t number,
                    const struct value **out, struct sql_error *err);
void row_spool_clear(struct row_spool *spool); /* clear its readers too */
void spool_reader_clear(struct spool_reader *reader);

#endif
