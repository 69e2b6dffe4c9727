/* file_scan.h - read_csv, read_json, read_text and read_parquet: what a query reads from the cluster's files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the binder fills a struct file_scan from the call, completes its columns, and puts its encoding into a plan.
 *            `file_source` lists and reads the splits of such a description.
 * Ownership: all texts and arrays lie in an arena of the caller.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_FILES_FILE_SCAN_H
#define CAIRN_SQL_FILES_FILE_SCAN_H

#include "format/column_type.h"
#include "format/records.h"
#include "sql/plan/source_condition.h"
#include "sql/plan/split_source.h"

enum file_format { FILE_CSV, FILE_JSON, FILE_TEXT, FILE_PARQUET, FILE_FORMAT_COUNT };
enum on_error { ON_ERROR_FAIL, ON_ERROR_SKIP, ON_ERROR_KEEP };

/* Where the values of a column come from. */
enum column_origin { FROM_RECORD, FROM_DIRECTORY, FROM_FILE_NAME, FROM_ERROR };

struct file_column {
    const char *name;
    uint32_t type;
    int32_t typmod;
    enum column_origin origin;
    enum notation notation; /* of its values in CSV or JSON */
    double distinct;        /* from inference: at most about so many values; 0: not known */
};

/* Types that replace inferred ones. Unlike declared types, they accept only values that are written as that type is. */
struct type_choices {
    struct type_choice {
        const char *name;
        enum column_type type;
        enum notation notation; /* NOTATION_PLAIN: detected */
    } * items;
    size_t count;
};

struct file_scan {
    enum file_format format;
    const char *path; /* "/bucket/name": a file, a directory or a pattern */
    const char *null_text, *array;
    uint8_t delimiter;              /* 0 until it is detected */
    uint8_t quote, escape, comment; /* as in struct record_options */
    const char *encoding;           /* as in format/text.h; NULL until the option or the binder sets it */
    enum on_error on_error;
    enum total_rows total_rows;
    bool header, quotes, union_by_name, filename, all_text, cache, short_rows, keep_empty_rows;
    bool header_stated, skip_stated; /* otherwise each file's are detected */
    uint64_t skip;                   /* lines before the header or the first row */
    struct type_options types;
    uint64_t split_bytes, sample_bytes;

    /* Only for inference. */
    const char *types_text; /* the option `types`, or NULL */
    struct type_choices choices;
    bool infers_cast_types; /* for a stored view that names no types */

    bool declared; /* the query lists the columns, and the files may have more */
    struct file_column *columns;
    size_t column_count;

    const struct source_condition *conditions;   /* only after decoding */
    size_t condition_count, unconditional_bytes; /* the length of the description without them */
};

extern const struct split_source file_source, cached_file_source;

/* False if the function is none of the four. */
bool file_scan_init(struct file_scan *scan, const char *function_name);
/* `value` is the option's value as text. */
bool file_scan_set_option(struct file_scan *scan, const char *name, const char *value, struct sql_error *err);
bool file_scan_needs_named_encodings(const struct file_scan *scan); /* that feature */
/* Whether a cast may decide between day and month: the session has chosen an order, or a stored view has always left it to the cast. */
bool file_scan_casts_any_date(const struct file_scan *scan, const struct sql_context *context);
/* Looks at the files to complete the columns and the options, and to estimate the rows. Checks privileges. */
bool file_scan_infer(struct sql_txn *txn, struct arena *arena, struct file_scan *scan, double *out_rows,
                     struct sql_error *err);

/* The value of the option `types` (type_choices.c). The printed one fixes all columns of a scan as they were inferred. */
bool type_choices_parse(struct sql_context *context, const char *text, struct type_choices *out);
const char *type_choices_print(const struct file_scan *scan, struct arena *arena);

struct bytes file_scan_encode(const struct file_scan *scan, struct arena *arena);
bool file_scan_decode(struct bytes description, struct arena *arena, struct file_scan *out, struct sql_error *err);

#endif
