/* load.h - what the parts of `cairn load` share: the input file, progress, and the two destinations.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   load.c parses the options and owns the input. load_hashes.c stores records as hashes, and load_sql.c as
 *            rows of an SQL table. Each destination prints its own summary and errors, and returns the exit code.
 * Threading: the main thread. */
#ifndef CAIRN_CLI_DATA_LOAD_H
#define CAIRN_CLI_DATA_LOAD_H

#include "env/env.h"
#include "format/column_type.h"

struct load_options {
    const char *address, *key;
    const char *table, *prefix; /* of hashes */
    const char *sql_table, *database;
    struct record_options format;
    struct type_options types; /* of an SQL table */
    const char *null_text;     /* of an SQL table; or NULL */
};

struct load_input {
    const char *name; /* for messages */
    int fd;
    uint64_t start;          /* the file's offset when it was opened */
    uint64_t size, position; /* bytes as stored; size 0: not known */
    enum record_format format;
    struct record_reader *reader; /* this one, or the next */
    struct parquet_records *parquet;
    struct env *env;
    uint64_t started_ns, reported_ns;
    bool terminal, line_open; /* progress is drawn in place; it has been drawn */
};

/* Begins to read records. A second call starts again from the top, which needs load_input_make_seekable first. */
enum status load_input_start(struct load_input *input, const struct record_options *format, struct error *err);
/* ST_NOT_FOUND at the end. */
enum status load_input_next(struct load_input *input, struct record *out, struct error *err);
/* Copies a pipe to a temporary file. */
enum status load_input_make_seekable(struct load_input *input, struct error *err);

/* Shows progress on stderr if it is time to. `verb` says what was done with the records: "stored". */
void load_progress(struct load_input *input, uint64_t records, const char *verb);
void load_progress_end(struct load_input *input);
/* Prints "3 records (1.2 KiB) stored in …", how the file was read, and the reader's notices. */
void load_summary(struct load_input *input, uint64_t records);
/* "1 record", "1,200 records". */
const char *load_count(uint64_t records, char out[48]);

/* Splits the value of --key at its commas, unless the record has a field with that whole name. */
#define LOAD_KEY_COLUMNS_MAX 16u
size_t load_key_columns(const char *key, const struct record *first, struct bytes out[LOAD_KEY_COLUMNS_MAX]);

int load_hashes(struct load_input *input, const struct load_options *options);
int load_sql(struct load_input *input, const struct load_options *options);

#endif
