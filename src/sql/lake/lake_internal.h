/* lake_internal.h - what the files of this folder share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A function that returns false has filled its context's error. Results lie in the context's arena. */
#ifndef CAIRN_SQL_LAKE_LAKE_INTERNAL_H
#define CAIRN_SQL_LAKE_LAKE_INTERNAL_H

#include "base/bytes_map.h"
#include "base/status.h"
#include "format/roaring.h"
#include "scalar/value/jsonb_access.h"
#include "sql/lake/lake.h"

enum {
    LAKE_BATCH_ROWS = 1024,
    LAKE_METADATA_BYTES_MAX = 256 << 20, /* of one file that is read whole */
    LAKE_MEMORY_BYTES_MAX = 1 << 30,     /* for a table's list of files, and for the deletes of one split */
};

/* ---- store.c ---- */

struct lake_entry {
    const char *name; /* within the directory */
    int64_t modified_ms;
    bool is_empty;
};

struct lake_store {
    /* Checks that the session may read the path, and gives its usual spelling. */
    bool (*resolve)(struct lake_store *store, struct sql_context *context, const char *path, const char **out);
    /* The files directly in a directory, by name. There are none if it does not exist. */
    bool (*list)(struct lake_store *store, struct sql_context *context, const char *directory, struct lake_entry **out,
                 size_t *out_count);
    /* The source is valid until the next call of `open`. A file that has not the size is an error, unless that is -1. */
    bool (*open)(struct lake_store *store, struct sql_context *context, const char *path, int64_t size,
                 struct parquet_source *out);
};

/* Resolves a path that metadata names: a URI, or a path below `directory`. */
bool lake_locate(struct lake_store *store, struct sql_context *context, const char *directory, struct bytes path,
                 const char **out);
bool lake_read_part(struct sql_context *context, struct parquet_source file, uint64_t offset, uint64_t length,
                    struct bytes *out);
bool lake_read_file(struct lake_store *store, struct sql_context *context, const char *path, struct bytes *out);
bool lake_parse_json(struct sql_context *context, struct bytes text, struct bytes *out);
/* These return false. */
bool lake_damaged(struct sql_context *context, const char *what);
bool lake_lacks(struct sql_context *context, const char *what, struct bytes name); /* 0A000: what "name" */
bool lake_blame(struct sql_context *context, const char *path); /* puts the path before the message, if it has none */
/* An arena with the limit above, which charges the node's budget. */
void lake_arena_init(const struct sql_context *context, struct arena *arena);

/* A bytes_map in parts, so that growing one never holds the event loop for long. Zero is empty. */
struct lake_map {
    struct bytes_map parts[256];
};

void *lake_map_get(const struct lake_map *map, struct bytes key);
bool lake_map_add(struct sql_context *context, struct lake_map *map, struct bytes key,
                  void *value); /* copies the key */
void lake_map_deinit(struct lake_map *map);

/* ---- schema.c ---- */

/* Makes `fields` and `count` from the other members. */
bool lake_schema_parse(struct sql_context *context, enum lake_kind kind, struct lake_schema *schema);
bool lake_is_known_scalar(enum lake_kind kind, struct bytes type);
size_t lake_field_with_id(const struct lake_schema *schema, int64_t id); /* or PARQUET_ABSENT */
/* A value as ISO text, whatever the session's settings. A timestamp without an offset is in UTC. */
bool lake_value_from_text(struct sql_context *context, const struct parquet_field *field, struct bytes text,
                          struct value *out);
bool lake_value_in_zone(struct sql_context *context, const struct parquet_field *field, struct bytes text,
                        const struct time_zone *zone, struct value *out); /* in place of UTC */
/* What a field is in a file that was written before it was added. */
bool lake_default(struct sql_context *context, const struct lake_schema *schema, size_t field, struct value *out);

/* ---- field_reader.c ---- */

struct field_reader {
    /* The caller zeroes the struct, and sets these. */
    const struct lake_schema *schema;
    const bool *wanted;
    uint64_t start, end; /* it reads the row groups that begin within these bytes; an end of 0 is that of the file */
    const struct source_condition *conditions;
    size_t condition_count;

    struct parquet_file file;
    size_t *positions;     /* of each field in the file, or PARQUET_ABSENT */
    struct value **values; /* LAKE_BATCH_ROWS for each wanted field; the caller fills those that are absent */
    uint64_t row;          /* the number of the batch's first row in the file */

    size_t *targets, *sources, count; /* the fields that are read, and their columns */
    struct value **outputs;
    struct parquet_reader *group;
    size_t next_group;
    uint64_t next_group_row, next_row;
};

/* Close it also if this fails. */
bool field_reader_open(struct field_reader *reader, struct lake_store *store, struct sql_context *context,
                       const char *path, int64_t size);
bool field_reader_next(struct field_reader *reader, struct sql_context *context, size_t *out_count); /* 0 at the end */
bool field_reader_can_pack(const struct field_reader *reader);
/* Fills columns[field] for each field that it reads from the file, in place of `values`. */
bool field_reader_next_packed(struct field_reader *reader, struct sql_context *context, struct packed_column *columns,
                              size_t *out_count);
void field_reader_close(struct field_reader *reader);
struct bit_window field_reader_rows(const struct field_reader *reader); /* that it may give; without the bits */

/* ---- tables ---- */

struct lake_file {
    const char *path;
    struct bytes stated_path; /* as files of deleted positions name it */
    int64_t size, rows;       /* as the metadata states them; the rows may be -1 */
    struct bytes constants;   /* partition values: a field's position as a varint and its encoded value, for each */
    struct bytes deletes;     /* see lake_delete_put */
};

struct lake_load {
    struct sql_context *context;
    struct lake_store *store;
    struct lake_scan *scan;
    /* Gets each file that may have rows which meet the conditions. The file is borrowed. NULL: only the schema is wanted. */
    bool (*each)(void *ctx, const struct lake_file *file);
    void *ctx;
    double rows; /* result: an estimate, if `each` is NULL */
    /* Results, for notices; NULL: there is none. */
    const char *empty_checkpoint;
    const char *zoneless_column, *zoneless_value; /* a partition's time that is taken as UTC */
};

/* These set scan->schema, and change the scan so that it names the same version whenever it is loaded again. */
bool delta_load(struct lake_load *load);
bool iceberg_load(struct lake_load *load);

/* Whether a field with values from min to max can meet the scan's conditions. Both are NULL if all values are. */
bool lake_may_hold(const struct lake_scan *scan, size_t field, struct value min, struct value max);

/* ---- delta_log.c ---- */

/* The files of _delta_log that make a version, in the order of their replay. */
struct delta_segment {
    const char **names;
    size_t count, checkpoint_count; /* the first are parts of a checkpoint */
};

/* Parses a line of the log. jsonb can't hold \u0000, which comments and the text of a statement may have.
 * It becomes U+FFFD, and *out_mended says so. */
bool delta_parse_action(struct sql_context *context, struct bytes line, struct bytes *out, bool *out_mended);
/* Fixes the scan's version. */
bool delta_find_segment(struct lake_load *load, const char *log_directory, struct delta_segment *out);

/* ---- manifests.c ---- */

bool manifests_read(struct lake_load *load, const char *directory, struct bytes metadata, struct bytes snapshot);

/* ---- iceberg_values.c: values of manifests, as avro.h gives them ---- */

/* Both are false if the value is not of the field's type. */
bool iceberg_partition_value(struct sql_context *context, const struct parquet_field *field, struct bytes node,
                             struct value *out);
bool iceberg_bound(struct sql_context *context, const struct parquet_field *field, struct bytes stored,
                   struct value *out);
bool iceberg_hash(uint32_t type, struct value value, uint32_t *out); /* of the bucket transform; false for some types */

/* ---- deletes.c ---- */

enum delete_kind {
    DELETE_VECTOR,        /* in a file, at `offset` */
    DELETE_INLINE_VECTOR, /* in `data` */
    DELETE_POSITIONS,     /* a Parquet file of paths and row numbers */
    DELETE_EQUAL,         /* a Parquet file of values; `data` has the positions of their fields, as varints */
};

struct lake_delete {
    enum delete_kind kind;
    const char *path;
    uint64_t offset;
    uint64_t rows; /* as the metadata states them */
    struct bytes data;
};

void lake_delete_put(struct buf *out, const struct lake_delete *delete);

/* Zero is none. */
struct deleted_rows {
    struct bit_window positions;
    struct deleted_values *values; /* a list, with one for each set of fields */
    struct buf key;
};

/* Sets `wanted` for the fields that deleted_rows_has looks at. */
void deleted_rows_want(struct bytes deletes, size_t field_count, bool *wanted);
/* The caller has set the first row and the count of `positions`. */
bool deleted_rows_load(struct deleted_rows *deleted, struct lake_store *store, struct sql_context *context,
                       const struct lake_schema *schema, const struct lake_file *file);
bool deleted_rows_has(struct deleted_rows *deleted, const struct field_reader *reader, size_t row_in_batch);
void deleted_rows_deinit(struct deleted_rows *deleted);

/* ---- reader.c ---- */

struct lake_reader;

/* All arguments are borrowed until it is closed, which it must be also if this fails. `wanted` is by the scan's columns. */
bool lake_reader_open(struct sql_context *context, struct lake_store *store, const struct lake_scan *scan,
                      const struct lake_file *file, uint64_t start, uint64_t end, const bool *wanted,
                      struct lake_reader **out);
bool lake_reader_next_packed(struct lake_reader *reader, struct sql_context *context, struct packed_column *columns,
                             size_t *out_count);
bool lake_reader_next(struct lake_reader *reader, struct sql_context *context, const struct value **columns,
                      size_t *out_count);
struct notices *lake_reader_notices(const struct lake_reader *reader); /* about the values read so far */
void lake_reader_close(struct lake_reader *reader);                    /* NULL is fine */

#endif
