/* parquet_records.c - reads a Parquet file a batch at a time, and prints its rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/parquet/parquet_records.h"

#include "format/column_names.h"

enum { BATCH_ROWS = 256 };

enum status parquet_records_open(struct parquet_records *records, struct parquet_source source, struct error *err)
{
    struct sql_error cause;
    struct arena *arena = &records->arena;
    struct sql_context context = {arena, &cause};
    *records = (struct parquet_records){0};
    if (!parquet_open(&context, source, &records->file)) return error_set(err, ST_INVALID, "%s", cause.message);
    size_t count = records->file.column_count;
    if (count == 0 || count > RECORD_FIELDS_MAX)
        return error_set(err, ST_INVALID, "the file must have from 1 to %u columns", RECORD_FIELDS_MAX);
    records->type_names = ARENA_ARRAY(arena, const char *, count);
    records->names = ARENA_ARRAY(arena, struct bytes, count);
    records->positions = ARENA_ARRAY(arena, size_t, count);
    records->values = ARENA_ARRAY(arena, struct value *, count);
    for (size_t i = 0; i < count; i++) {
        const struct parquet_column *column = &records->file.columns[i];
        records->type_names[i] = type_format(&context, column->type, column->typmod);
        records->names[i] = bytes_str(column->name);
        records->positions[i] = i;
        records->values[i] = ARENA_ARRAY(arena, struct value, BATCH_ROWS);
    }
    column_names_make_distinct(arena, records->names, count, SIZE_MAX);
    for (size_t i = 0; i < count; i++)
        if (records->file.columns[i].name[0] != 0 && records->names[i].n != strlen(records->file.columns[i].name))
            notices_add(records->file.notices, NOTICE_REPEATED_NAME, 0, records->names[i]);
    return ST_OK;
}

/* The batch is empty at the end of the file. */
static bool read_batch(struct parquet_records *records, struct sql_context *context)
{
    arena_reset(context->arena);
    records->next_row = records->batch_rows = 0;
    while (records->group != NULL || records->next_group < records->file.group_count) {
        if (records->group == NULL)
            records->group = parquet_reader_new(&records->file, records->next_group++, records->positions,
                                                records->file.column_count);
        if (!parquet_read(records->group, context, records->values, BATCH_ROWS, &records->batch_rows)) return false;
        if (records->batch_rows != 0) break;
        parquet_reader_free(records->group);
        records->group = NULL;
    }
    return true;
}

enum status parquet_records_next(struct parquet_records *records, struct record *out, struct error *err)
{
    struct sql_error cause;
    struct sql_context context = {&records->batch_arena, &cause, .extra_float_digits = 1};
    struct record_builder *record = &records->record;
    bool ok = records->next_row < records->batch_rows || read_batch(records, &context);
    if (ok && records->batch_rows == 0) return ST_NOT_FOUND;
    record_builder_clear(record);
    for (size_t i = 0; ok && i < records->file.column_count; i++) {
        struct value value = records->values[i][records->next_row];
        uint32_t type = records->file.columns[i].type;
        record_builder_add(record, records->names[i]);
        record->fields[i].kind = value.null ? FIELD_NULL : type == TYPE_JSONB ? FIELD_NESTED : FIELD_STRING;
        if (!value.null && type == TYPE_BOOL) buf_put_bytes(&record->bytes, bytes_str(value.i != 0 ? "true" : "false"));
        else if (!value.null) ok = value_to_text(&context, type, value, &record->bytes);
    }
    if (!ok)
        return error_set(err, ST_INVALID, "after row %llu: %s", (unsigned long long)records->rows_read, cause.message);
    records->next_row++;
    record->line = ++records->rows_read;
    enum status st = record_builder_check(record, err);
    if (st == ST_OK) *out = record_builder_finish(record);
    return st;
}

void parquet_records_close(struct parquet_records *records)
{
    parquet_reader_free(records->group);
    record_builder_deinit(&records->record);
    arena_deinit(&records->batch_arena);
    arena_deinit(&records->arena);
}
