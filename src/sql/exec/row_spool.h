/* row_spool.h - rows in a temporary file, which several readers read by number while more are added.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   for the rows of a WITH query or a cursor that come after memory has become short. Unlike paged_rows.h it needs no
 *            operator, so it can outlive its statement, and no reader's rows are ever moved by another reader or the writer.
 * Ownership: the owner zeroes both structs, and sets `data` and `width`. `clear` frees what they hold, and leaves them usable.
 * Threading: calls that take `err` may block the fiber. */
#ifndef CAIRN_SQL_EXEC_ROW_SPOOL_H
#define CAIRN_SQL_EXEC_ROW_SPOOL_H

#include "data/spill_file.h"
#include "scalar/value/error.h"
#include "scalar/value/value.h"

struct row_spool {
    struct data *data;
    size_t width;
    uint64_t count;
    uint64_t bytes; /* that the rows would take in memory */

    struct spill_file file;
    struct buf pages;        /* of struct spool_page */
    struct buf open;         /* the rows after the last page */
    struct buf open_offsets; /* of size_t: where each of them begins */
};

/* A reader's copy of some consecutive rows. */
struct spool_reader {
    uint64_t first, count;
    struct buf text, values;
};

bool row_spool_add(struct row_spool *spool, const struct value *row, struct sql_error *err);
/* Gives that row, followed by the others up to reader->first + reader->count. They are valid until the reader's next call. */
bool row_spool_read(const struct row_spool *spool, struct spool_reader *reader, uint64_t number,
                    const struct value **out, struct sql_error *err);
void row_spool_clear(struct row_spool *spool); /* clear its readers too */
void spool_reader_clear(struct spool_reader *reader);

#endif
