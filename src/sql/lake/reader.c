/* reader.c - the rows of one split that are not deleted, with the values that its file does not hold.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/lake/lake_internal.h"

struct lake_reader {
    const struct lake_scan *scan;
    const struct lake_file *file;
    struct field_reader fields;
    struct deleted_rows deleted;
    struct value **columns; /* by field, then the file's name */
};

static struct value *repeat(struct sql_context *context, struct value *values, struct value value)
{
    if (values == NULL) values = arena_alloc(context->arena, LAKE_BATCH_ROWS * sizeof *values);
    for (size_t row = 0; row < LAKE_BATCH_ROWS; row++) values[row] = value;
    return values;
}

/* A partition's value holds for the whole file, so that column is not read even if the file has it. */
static bool fill_constants(struct lake_reader *reader, struct sql_context *context, bool *wanted)
{
    const struct lake_schema *schema = &reader->scan->schema;
    for (struct reader in = reader_of(reader->file->constants); reader_left(&in) != 0;) {
        uint64_t field = reader_varint(&in);
        struct value value;
        if (field >= schema->count || !value_decode(context->arena, schema->fields[field].type, &in, &value))
            return sql_fail(context->error, "XX000", "the partition of a split can't be decoded");
        if (wanted[field]) reader->columns[field] = repeat(context, NULL, value);
        wanted[field] = false;
    }
    return true;
}

static bool fill_absent(struct lake_reader *reader, struct sql_context *context)
{
    const struct field_reader *fields = &reader->fields;
    for (size_t i = 0; i < fields->schema->count; i++) {
        struct value value;
        if (reader->columns[i] != NULL) fields->values[i] = reader->columns[i]; /* where deletes look */
        reader->columns[i] = fields->values[i];
        if (!fields->wanted[i] || fields->positions[i] != PARQUET_ABSENT) continue;
        if (!lake_default(context, fields->schema, i, &value)) return false;
        repeat(context, fields->values[i], value);
    }
    return true;
}

static bool check_file(const struct lake_reader *reader, struct sql_context *context)
{
    const struct parquet_file *found = &reader->fields.file;
    return reader->file->rows < 0 || (uint64_t)reader->file->rows == found->rows ||
           lake_damaged(context, "the file has another number of rows than its manifest states");
}

/* The store has one file open at a time, and the footer is needed to know which rows the deletes are asked about. */
static bool load_deletes(struct lake_reader *reader, struct sql_context *context, struct lake_store *store)
{
    reader->deleted.positions = field_reader_rows(&reader->fields);
    if (reader->file->deletes.n == 0 || reader->deleted.positions.count == 0) return true;
    return deleted_rows_load(&reader->deleted, store, context, &reader->scan->schema, reader->file) &&
           store->open(store, context, reader->file->path, reader->file->size, &reader->fields.file.source);
}

bool lake_reader_open(struct sql_context *context, struct lake_store *store, const struct lake_scan *scan,
                      const struct lake_file *file, uint64_t start, uint64_t end, const bool *wanted,
                      struct lake_reader **out)
{
    const struct lake_schema *schema = &scan->schema;
    struct lake_reader *reader = *out = ARENA_NEW(context->arena, struct lake_reader);
    bool *needed = ARENA_ARRAY(context->arena, bool, schema->count + 1);
    memcpy(needed, wanted, schema->shown_count * sizeof *needed);
    deleted_rows_want(file->deletes, schema->count, needed);
    *reader = (struct lake_reader){scan, file, {schema, needed, start, end, scan->conditions, scan->condition_count}};
    reader->columns = ARENA_ARRAY(context->arena, struct value *, schema->count + 1);
    if (scan->filename) reader->columns[schema->count] = repeat(context, NULL, value_string(file->path));
    return (fill_constants(reader, context, needed) &&
            field_reader_open(&reader->fields, store, context, file->path, file->size) && check_file(reader, context) &&
            fill_absent(reader, context) && load_deletes(reader, context, store)) ||
           lake_blame(context, file->path);
}

static size_t drop_deleted(struct lake_reader *reader, size_t count)
{
    const struct field_reader *fields = &reader->fields;
    size_t kept = 0;
    for (size_t row = 0; row < count; row++) {
        if (deleted_rows_has(&reader->deleted, fields, row)) continue;
        for (size_t i = 0; kept != row && i < fields->count; i++) fields->outputs[i][kept] = fields->outputs[i][row];
        kept++;
    }
    return kept;
}

bool lake_reader_next(struct lake_reader *reader, struct sql_context *context, const struct value **columns,
                      size_t *out_count)
{
    const struct lake_schema *schema = &reader->scan->schema;
    struct arena_mark mark = arena_mark(context->arena);
    for (size_t i = 0; i < schema->shown_count; i++) columns[i] = reader->columns[i];
    if (reader->scan->filename) columns[schema->shown_count] = reader->columns[schema->count];
    for (;; arena_release(context->arena, mark)) {
        if (!field_reader_next(&reader->fields, context, out_count)) return lake_blame(context, reader->file->path);
        if (*out_count == 0 || reader->file->deletes.n == 0) return true;
        *out_count = drop_deleted(reader, *out_count);
        if (*out_count != 0) return true;
    }
}

/* A file with deletes or with values to cast is read unpacked. Only deletes ask for fields that are not shown. */
bool lake_reader_next_packed(struct lake_reader *reader, struct sql_context *context, struct packed_column *columns,
                             size_t *out_count)
{
    const struct lake_schema *schema = &reader->scan->schema;
    bool packs = reader->file->deletes.n == 0 && field_reader_can_pack(&reader->fields);
    for (size_t i = 0; i < schema->shown_count + reader->scan->filename; i++) {
        struct value *values = reader->columns[i < schema->shown_count ? i : schema->count];
        columns[i] = packs ? packed_column_repeating(values) : packed_column_of(values);
    }
    if (!packs)
        return lake_reader_next(reader, context,
                                ARENA_ARRAY(context->arena, const struct value *, schema->shown_count + 1), out_count);
    return field_reader_next_packed(&reader->fields, context, columns, out_count) ||
           lake_blame(context, reader->file->path);
}

struct notices *lake_reader_notices(const struct lake_reader *reader) { return reader->fields.file.notices; }

void lake_reader_close(struct lake_reader *reader)
{
    if (reader == NULL) return;
    field_reader_close(&reader->fields);
    deleted_rows_deinit(&reader->deleted);
}
