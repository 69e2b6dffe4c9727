/* parquet_records.h - the rows of a Parquet file as records of text, for `cairn load`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each value is written as SQL prints it, in UTC, and reads back exactly.
 * Ownership: a record is borrowed until the next call. Close the reader also if opening fails.
 * Threading: pure; the source may block. */
#ifndef CAIRN_FORMAT_PARQUET_PARQUET_RECORDS_H
#define CAIRN_FORMAT_PARQUET_PARQUET_RECORDS_H

#include "format/parquet/parquet.h"
#include "format/record_builder.h"

struct parquet_records {
    struct parquet_file file;
    const char **type_names; /* for each column, as SQL spells them */
    uint64_t rows_read;

    struct arena arena, batch_arena;
    struct bytes *names;
    size_t *positions;
    struct value **values;
    struct parquet_reader *group;
    size_t next_group, batch_rows, next_row;
    struct record_builder record;
};

enum status parquet_records_open(struct parquet_records *records, struct parquet_source source, struct error *err);
/* ST_NOT_FOUND at the end. A record's line is the number of its row. */
enum status parquet_records_next(struct parquet_records *records, struct record *out, struct error *err);
void parquet_records_close(struct parquet_records *records);

#endif
