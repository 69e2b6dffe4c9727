/* split_reader.h - turns one split of a file into columns.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `open`, `next` and `close` of a split source (exec/split_source.h), without the cache.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_FILES_SPLIT_READER_H
#define CAIRN_SQL_FILES_SPLIT_READER_H

#include "sql/files/file_scan.h"
#include "sql/files/inputs.h"

struct file_split {
    struct input input;
    uint64_t start, end;
};

struct bytes file_split_encode(const struct file_split *split, struct arena *arena);
/* Sets out[c] for each column that comes from the file's path. */
bool file_path_values(struct sql_context *context, const struct file_scan *scan, const struct input *input,
                      struct value *out);

bool split_reader_open(struct sql_runtime *runtime, struct bytes description, struct bytes split, const bool *wanted,
                       void **out_reader, struct sql_error *err);
bool split_reader_next(void *state, const struct value **columns, size_t *out_count, struct sql_error *err);
bool split_reader_next_packed(void *state, struct packed_column *columns, size_t *out_count, struct sql_error *err);
void split_reader_close(void *state);

#endif
