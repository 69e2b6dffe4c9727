/* records.h - reads a CSV, TSV, JSON, JSON Lines or deb822 file as a stream of records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   finds compression, format, delimiter and header by itself; each can be overridden.
 *            docs/reference/loading.md has the rules.
 * Ownership: the options' strings must outlive the reader. A record is borrowed until the next call.
 * Threading: pure; one owner.
 * Errors:    ST_INVALID, ST_CORRUPT, ST_UNSUPPORTED, ST_TOO_LARGE, or what the source returned. The text names the
 *            line. After an error the reader can only be freed. */
#ifndef CAIRN_FORMAT_RECORDS_H
#define CAIRN_FORMAT_RECORDS_H

#include "base/byte_source.h"
#include "format/notices.h"

#define RECORD_BYTES_MAX  (32u << 20)
#define RECORD_FIELDS_MAX 16384u

enum record_format {
    FORMAT_DETECT,
    FORMAT_CSV,
    FORMAT_TSV,
    FORMAT_JSON,
    FORMAT_JSONL,
    FORMAT_DEB822,
    FORMAT_PARQUET, /* only by parquet/parquet_records.h, as it can't be read as a stream */
};

/* What becomes of rows of CSV that are labelled as totals. The numbers are in the descriptions of scans. */
enum total_rows {
    TOTAL_ROWS_NOTICED, /* they are records, and a last one gets a notice */
    TOTAL_ROWS_REFUSED, /* the same, but a last one that adds up the rows above it is an error */
    TOTAL_ROWS_SKIPPED,
    TOTAL_ROWS_KEPT,
};

bool total_rows_parse(const char *word, enum total_rows *out); /* "skip" or "keep" */

/* Zero-initialised detects everything, but for the encoding. */
struct record_options {
    const char *file_name; /* its extension is a hint; may be NULL */
    enum record_format format;
    const char *encoding; /* from encoding_find; NULL: UTF-8 */
    uint8_t delimiter;    /* CSV, TSV */
    bool no_quotes;       /* CSV, TSV: '"' is an ordinary character */
    uint8_t quote;        /* CSV, TSV: instead of '"' */
    uint8_t escape;       /* CSV, TSV: inside quotes it precedes a quote or itself; 0: quotes are doubled */
    uint8_t comment;      /* CSV, TSV: lines that begin with it are skipped */
    bool short_rows;      /* CSV, TSV: a row may have fewer fields than the header */
    uint64_t header_line; /* CSV, TSV: counted from 1 */
    const char *columns;  /* CSV, TSV: names separated by commas, for a file without a header */
    enum total_rows total_rows;
    const char *array; /* JSON: the name of the member that holds the records */
    /* The records become rows of SQL, as with read_csv: columns need no names, and values keep their carriage returns. */
    bool as_rows;
    bool allows_empty_rows; /* the destination can hold a record without any value */
};

bool record_options_are_for_csv(const struct record_options *options); /* some of them apply only to CSV and TSV */

enum field_kind {
    FIELD_BARE,   /* text without quotes; its type is not stated */
    FIELD_QUOTED, /* a CSV value in quotes */
    FIELD_STRING, /* the kinds from here on are JSON's */
    FIELD_NUMBER,
    FIELD_BOOLEAN,
    FIELD_NESTED, /* an object or array, as compact JSON */
    FIELD_NULL,   /* also a CSV field that is not there; the value is empty */
};

struct record_field {
    struct bytes name, value;
    enum field_kind kind;
};

struct record {
    const struct record_field *fields;
    size_t count;
    uint64_t line; /* where it begins */
};

/* `null_text` is NULL where CSV has it without quotes, and, unless it is empty, as a string of JSON. */
static inline bool field_is_null(const struct record_field *field, struct bytes null_text)
{
    if (field->kind == FIELD_BARE || (field->kind == FIELD_STRING && null_text.n != 0))
        return bytes_equal(field->value, null_text);
    return field->kind == FIELD_NULL;
}

struct record_reader;

/* Reads the start of the input to find its layout. */
enum status record_reader_new(struct byte_source source, const struct record_options *options,
                              struct record_reader **out, struct error *err);
void record_reader_free(struct record_reader *reader);
/* ST_NOT_FOUND: the input has ended. */
enum status record_reader_next(struct record_reader *reader, struct record *out, struct error *err);

enum record_format record_reader_format(const struct record_reader *reader);
uint8_t record_reader_delimiter(const struct record_reader *reader);              /* 0 unless it is CSV or TSV */
bool record_reader_is_unnamed(const struct record_reader *reader, size_t column); /* CSV: its header's field is empty */
struct notices *record_reader_notices(struct record_reader *reader);              /* so far */
/* Appends what was detected so far, for people: "CSV, separated by ';', header on line 3, UTF-16". */
void record_reader_describe(const struct record_reader *reader, struct buf *out);

/* The field with this name, or else with this name in another case; NULL if there is none. */
const struct record_field *record_find(const struct record *record, struct bytes name);

/* "orders.csv.gz" gives FORMAT_CSV. The name may be NULL. */
enum record_format record_format_of_file(const char *file_name);
/* From names such as "jsonl"; false if unknown. */
bool record_format_parse(const char *name, enum record_format *out);

#endif
