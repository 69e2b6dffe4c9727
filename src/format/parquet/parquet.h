/* parquet.h - reads and writes Apache Parquet files as columns of SQL values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a file is a footer and row groups, and a row group has a chunk of pages for each leaf of the schema. A reader
 *            fetches only the chunks of the wanted columns, a few pages at a time. Lists, maps and structs become jsonb.
 * Ownership: a struct parquet_file lies in the arena of the context that opened it, and outlives its readers.
 * Threading: pure; the source may block.
 * Errors:    false, with context->error filled: 22P04 for a damaged file, 0A000 for a feature that is not supported. */
#ifndef CAIRN_FORMAT_PARQUET_PARQUET_H
#define CAIRN_FORMAT_PARQUET_PARQUET_H

#include "format/notices.h"
#include "scalar/column/packed_column.h"

struct parquet_source {
    /* Appends exactly these bytes of the file. */
    bool (*read)(void *ctx, uint64_t offset, uint64_t length, struct buf *out, struct sql_error *err);
    void *ctx;
    uint64_t size;
};

struct parquet_column {
    const char *name;
    uint32_t type;
    int32_t typmod;
    bool only_nulls; /* of a file that is read: it has no value, so its type may be the writer's guess */
};

struct parquet_group {
    uint64_t rows;
    uint64_t offset; /* of its first byte in the file */
    const struct parquet_chunk *chunks;
};

struct parquet_file {
    struct parquet_source source;
    struct parquet_column *columns;
    size_t column_count;
    const struct parquet_group *groups;
    size_t group_count;
    uint64_t rows;
    struct parquet_node *root;
    struct notices *notices; /* its readers add to them */
};

bool parquet_open(struct sql_context *context, struct parquet_source source, struct parquet_file *out);
/* The least and the greatest value of a column in a row group. False if the file does not tell. */
bool parquet_bounds(struct sql_context *context, const struct parquet_file *file, size_t group, size_t column,
                    struct value *out_min, struct value *out_max);

/* A column of a table, or a part of one. Files that were written before a change of the table have other names and fields. */
struct parquet_field {
    const char *name;
    enum { PARQUET_SCALAR, PARQUET_STRUCT, PARQUET_LIST, PARQUET_MAP, PARQUET_ANY } kind;
    uint32_t type;
    int32_t typmod;
    int64_t id;
    const char **stored_names;
    size_t stored_name_count;
    bool folds_case, has_default;
    struct parquet_field *children; /* the members; the element; the key and the value */
    size_t child_count;
};

#define PARQUET_ABSENT SIZE_MAX

/* Whether a file may have the first type where its table has the second. Tables widen types without writing their files
 * again, and deltalake's UPDATE may store an integer as a bigint. */
bool parquet_converts(uint32_t from, uint32_t to);
bool parquet_has_ids(const struct parquet_file *file);
/* Finds the position of each field in file->columns, by its id or else its stored names. Nested values are then read with the
 * names and members of the fields, which are borrowed. Call it once, in the arena of the file. */
bool parquet_match(struct sql_context *context, struct parquet_file *file, const struct parquet_field *fields,
                   size_t count, bool by_id, size_t *out_positions);

struct parquet_reader;

/* `columns` are distinct positions in file->columns. */
struct parquet_reader *parquet_reader_new(const struct parquet_file *file, size_t group, const size_t *columns,
                                          size_t count);
/* Fills out[c][r] with up to rows_max rows; none at the end. They lie in the reader until the next call, or in the arena. */
bool parquet_read(struct parquet_reader *reader, struct sql_context *context, struct value *const *out, size_t rows_max,
                  size_t *out_rows);
/* The same for up to PACKED_ROWS_MAX rows, as the packed columns *out[c]. */
bool parquet_read_packed(struct parquet_reader *reader, struct sql_context *context, struct packed_column *const *out,
                         size_t *out_rows);
void parquet_reader_free(struct parquet_reader *reader); /* NULL is fine */

struct parquet_writer;

enum parquet_codec { PARQUET_SNAPPY, PARQUET_ZSTD, PARQUET_GZIP, PARQUET_UNCOMPRESSED };

/* The columns are borrowed. A type that Parquet lacks is written as text. */
struct parquet_writer *parquet_writer_new(const struct parquet_column *columns, size_t count, enum parquet_codec codec);
/* These two append the next bytes of the file, if there are any, to `out`. A row with a value that the file can't hold is an
 * error of class 22, which leaves the writer as it was. */
bool parquet_write(struct parquet_writer *writer, struct sql_context *context, const struct value *row,
                   struct buf *out);
bool parquet_writer_finish(struct parquet_writer *writer, struct sql_context *context, struct buf *out);
size_t parquet_writer_held_bytes(const struct parquet_writer *writer); /* of the rows that are not written yet */
void parquet_writer_free(struct parquet_writer *writer);               /* NULL is fine */

#endif
