/* export.h - COPY TO a file or a directory of the cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the bytes are stored as they come, and the files are entered by the session's transaction. So they appear
 *             together when it commits, and otherwise not at all.
 * Threading:  the session's fiber. */
#ifndef CAIRN_SQL_FILES_EXPORT_H
#define CAIRN_SQL_FILES_EXPORT_H

#include "format/copy_format.h"
#include "format/parquet/parquet.h"

struct sql_txn;
struct exporter;

enum export_format { EXPORT_TEXT, EXPORT_CSV, EXPORT_JSON, EXPORT_PARQUET };

enum export_mode { EXPORT_CREATE, EXPORT_APPEND, EXPORT_OVERWRITE };

/* All of it is borrowed until export_close. */
struct export_options {
    const char *path;
    enum export_format format;
    const struct copy_format *fields; /* of text and CSV, as are the next two */
    bool header;
    const bool *force_quote;
    const struct parquet_column *columns;
    size_t column_count;
    const size_t *partition_by; /* these columns become key=value directories */
    size_t partition_count;
    enum export_mode mode;
    const char *compression; /* NULL: Snappy for Parquet, and else what the path's extension says */
};

/* The format that a path's extension stands for, also before .gz or .zst. Or NULL. */
const char *export_format_of_path(const char *path);

/* Close it also if this fails. */
bool export_open(struct sql_txn *txn, const struct export_options *options, struct exporter **out,
                 struct sql_error *err);
bool export_row(struct exporter *exporter, const struct value *row, struct sql_error *err);
bool export_finish(struct exporter *exporter, struct sql_error *err);
void export_close(struct exporter *exporter);

/* Appends one value as COPY's text or CSV has it. Pure. */
bool export_put_field(struct sql_context *context, const struct copy_format *format, uint32_t type, struct value value,
                      bool force_quote, struct buf *out);

#endif
