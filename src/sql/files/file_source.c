/* file_source.c - the splits of the files that a scan names, with and without the cache.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/txn/txn.h"
#include "sql/files/column_cache.h"
#include "sql/files/split_reader.h"
#include "sql/files/splitter.h"

static bool may_have_rows(const struct file_scan *scan, const struct value *path_values)
{
    for (size_t i = 0; i < scan->condition_count; i++) {
        const struct source_condition *condition = &scan->conditions[i];
        enum column_origin origin = scan->columns[condition->column].origin;
        struct value value = path_values[condition->column];
        if ((origin == FROM_DIRECTORY || origin == FROM_FILE_NAME) &&
            (value.null || !source_condition_may_hold(condition, value, value)))
            return false;
    }
    return true;
}

static struct bytes encode_split(const void *ctx, uint64_t start, uint64_t end, struct arena *arena)
{
    return file_split_encode(&(struct file_split){*(const struct input *)ctx, start, end}, arena);
}

static bool split_file(struct splitter *splitter, const struct file_scan *scan, const struct input *input,
                       struct value *path_values)
{
    return file_path_values(splitter->context, scan, input, path_values) &&
           (!may_have_rows(scan, path_values) || splitter_add(splitter, input, encode_split, input));
}

static bool list_splits(struct sql_txn *txn, struct bytes description, struct arena *arena, struct split **out,
                        size_t *out_count, struct sql_error *err)
{
    struct sql_context context = sql_txn_local_context(txn, arena, err);
    struct input_client client;
    struct file_scan scan;
    struct file_name pattern;
    struct inputs inputs;
    files_connect(&txn->runtime, &client);
    bool ok = file_scan_decode(description, arena, &scan, err) &&
              files_resolve(&client, arena, scan.path, MAY_READ, &pattern, err) &&
              inputs_find(&client, arena, pattern, &inputs, err);
    struct splitter splitter = {&context, &client, scan.split_bytes};
    struct value *path_values = ARENA_ARRAY(arena, struct value, scan.column_count);
    if (ok && scan.format == FILE_PARQUET && inputs.count <= FOOTERS_READ_MAX) splitter.footers_left = inputs.count;
    for (size_t i = 0; ok && i < inputs.count; i++)
        ok = split_file(&splitter, &scan, &inputs.items[i], path_values) && sql_txn_poll(txn, err);
    files_disconnect(&client);
    *out = splitter.splits;
    *out_count = splitter.count;
    return ok;
}

const struct split_source file_source = {"File Scan",       list_splits,        split_reader_open,
                                         split_reader_next, split_reader_close, split_reader_next_packed};

/* A split names the version of its file, so what is cached under it is never out of date. The conditions are left out, as
 * all columns of a split must have the same rows. The time zone decides what a timestamp without one means. */
static bool open_cached(struct sql_runtime *runtime, struct bytes description, struct bytes split, const bool *wanted,
                        void **out_reader, struct sql_error *err)
{
    struct arena arena = {0};
    struct file_scan scan;
    struct buf key = {0};
    bool ok = file_scan_decode(description, &arena, &scan, err);
    if (ok) {
        const struct time_zone *zone = runtime->context->time_zone;
        description.n = scan.unconditional_bytes;
        buf_put_lp(&key, description);
        buf_put_lp(&key, split);
        buf_put_lp(&key, bytes_str(zone != NULL ? zone->name : ""));
        struct cached_split cached = {&file_source, description,       split, buf_view(&key),
                                      scan.path,    scan.column_count, wanted};
        ok = column_cache_open(runtime, &cached, out_reader, err);
    }
    buf_deinit(&key);
    arena_deinit(&arena);
    return ok;
}

const struct split_source cached_file_source = {"Cached File Scan", list_splits, open_cached, column_cache_next,
                                                column_cache_close};
