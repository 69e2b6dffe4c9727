/* lake.h - read_delta and read_iceberg: what a query reads from a lake table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the binder fills a struct lake_scan from the call, prepares it, and puts its encoding into a plan.
 * Ownership: all texts and arrays lie in an arena of the caller.
 * Threading: the session's fiber.
 * Errors:    22P04 for damaged metadata, 0A000 for a feature that is not supported, 58P01 for a missing file. */
#ifndef CAIRN_SQL_LAKE_LAKE_H
#define CAIRN_SQL_LAKE_LAKE_H

#include "format/parquet/parquet.h"
#include "sql/plan/source_condition.h"
#include "sql/plan/split_source.h"

enum lake_kind { LAKE_DELTA, LAKE_ICEBERG, LAKE_KIND_COUNT };
enum lake_moment { MOMENT_CURRENT, MOMENT_VERSION, MOMENT_TIME, MOMENT_REF };

/* How a field is found in a Parquet file. */
enum field_matching {
    MATCH_NAME,
    MATCH_PHYSICAL_NAME, /* Delta's column mapping */
    MATCH_ID,
    MATCH_ID_OR_NAME, /* by name if the file has no ids */
};

struct lake_schema {
    struct bytes definitions;  /* jsonb: an array of fields, as the format writes them */
    struct bytes name_mapping; /* jsonb: Iceberg's, or null */
    enum field_matching matching;
    size_t shown_count; /* the fields after these are of other versions, and only deletes and partitions use them */
    struct parquet_field *fields;
    size_t count;
};

struct lake_scan {
    enum lake_kind kind;
    const char *path;
    enum lake_moment moment;
    int64_t version;       /* MOMENT_VERSION: Delta's version, or Iceberg's snapshot id */
    int64_t time_ms;       /* MOMENT_TIME: since 1970 */
    const char *ref;       /* MOMENT_REF: a tag or a branch */
    const char *time_zone; /* Delta: of partition values that have none; NULL: not stated */
    bool may_assume_utc;   /* without time_zone; only stored text may, which has always been read so */
    bool newest_metadata;
    bool filename; /* a column with the file's path follows the shown fields */
    uint64_t split_bytes;
    struct lake_schema schema;

    const struct source_condition *conditions; /* only after decoding */
    size_t condition_count;
};

extern const struct split_source lake_source;

/* False if the function is neither of the two. */
bool lake_scan_init(struct lake_scan *scan, const char *function_name);
/* `value` is the option's value as text. */
bool lake_scan_set_option(struct sql_context *context, struct lake_scan *scan, const char *name, const char *value);
/* Reads the table's metadata to fix the version and the schema, and to estimate the rows. Checks privileges. */
bool lake_scan_prepare(struct sql_txn *txn, struct arena *arena, struct lake_scan *scan, double *out_rows,
                       struct sql_error *err);
struct bytes lake_scan_encode(const struct lake_scan *scan, struct arena *arena);

#endif
