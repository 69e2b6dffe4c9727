/* field_reader.c - the rows of a Parquet file, with the fields and the types that its table has now.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/lake/lake_internal.h"

static bool needs_cast(const struct field_reader *reader, size_t field)
{
    const struct parquet_column *found = &reader->file.columns[reader->positions[field]];
    const struct parquet_field *wanted = &reader->schema->fields[field];
    return !cast_is_free(found->type, wanted->type) || found->typmod != wanted->typmod;
}

static bool add_target(struct field_reader *reader, struct sql_context *context, size_t field)
{
    const struct parquet_field *wanted = &reader->schema->fields[field];
    size_t position = reader->positions[field];
    reader->values[field] = arena_alloc(context->arena, LAKE_BATCH_ROWS * sizeof(struct value));
    if (position == PARQUET_ABSENT) return true;
    const struct parquet_column *found = &reader->file.columns[position];
    reader->outputs[reader->count] = reader->values[field];
    reader->targets[reader->count] = field;
    reader->sources[reader->count++] = position;
    return found->type == wanted->type || found->only_nulls || parquet_converts(found->type, wanted->type) ||
           sql_fail(context->error, "42804", "column \"%s\" has type %s here, and %s in the table", wanted->name,
                    type_format(context, found->type, -1), type_format(context, wanted->type, -1));
}

bool field_reader_open(struct field_reader *reader, struct lake_store *store, struct sql_context *context,
                       const char *path, int64_t size)
{
    const struct lake_schema *schema = reader->schema;
    struct parquet_source source;
    if (!store->open(store, context, path, size, &source) || !parquet_open(context, source, &reader->file))
        return false;
    bool has_ids = parquet_has_ids(&reader->file);
    if (schema->matching == MATCH_ID && !has_ids)
        return lake_damaged(context, "the file has no field ids, and the table does not map names to ids");
    reader->end = reader->end != 0 ? reader->end : source.size;
    reader->positions = ARENA_ARRAY(context->arena, size_t, schema->count);
    reader->targets = ARENA_ARRAY(context->arena, size_t, schema->count);
    reader->sources = ARENA_ARRAY(context->arena, size_t, schema->count);
    reader->values = ARENA_ARRAY(context->arena, struct value *, schema->count);
    reader->outputs = ARENA_ARRAY(context->arena, struct value *, schema->count);
    if (!parquet_match(context, &reader->file, schema->fields, schema->count, has_ids && schema->matching >= MATCH_ID,
                       reader->positions))
        return false;
    for (size_t i = 0; i < schema->count; i++)
        if (reader->wanted[i] && !add_target(reader, context, i)) return false;
    return true;
}

static bool is_in_range(const struct field_reader *reader, size_t group)
{
    return reader->file.groups[group].offset >= reader->start && reader->file.groups[group].offset < reader->end;
}

struct bit_window field_reader_rows(const struct field_reader *reader)
{
    struct bit_window window = {0};
    uint64_t row = 0;
    for (size_t i = 0; i < reader->file.group_count; row += reader->file.groups[i++].rows) {
        if (!is_in_range(reader, i)) continue;
        if (window.count == 0) window.first = row;
        window.count = row + reader->file.groups[i].rows - window.first;
    }
    return window;
}

static bool wants_group(const struct field_reader *reader, struct sql_context *context, size_t group)
{
    for (size_t i = 0; is_in_range(reader, group) && i < reader->condition_count; i++) {
        size_t field = reader->conditions[i].column;
        struct value min, max;
        if (field < reader->schema->shown_count && reader->wanted[field] &&
            reader->positions[field] != PARQUET_ABSENT && !needs_cast(reader, field) &&
            parquet_bounds(context, &reader->file, group, reader->positions[field], &min, &max) &&
            !source_condition_may_hold(&reader->conditions[i], min, max))
            return false;
    }
    return is_in_range(reader, group);
}

static bool cast_field(const struct field_reader *reader, struct sql_context *context, size_t field, size_t rows)
{
    const struct parquet_field *to = &reader->schema->fields[field];
    uint32_t from = reader->file.columns[reader->positions[field]].type;
    struct value *values = reader->values[field];
    bool is_convertible = from == to->type || parquet_converts(from, to->type);
    for (size_t row = 0; row < rows; row++) {
        if (values[row].null) continue;
        if (!is_convertible) return lake_damaged(context, "a column has values, though its statistics deny it");
        if (!value_cast(context, from, to->type, to->typmod, CAST_ASSIGNMENT, values[row], &values[row])) return false;
    }
    return true;
}

static bool read_rows(struct field_reader *reader, struct sql_context *context, struct packed_column *const *packed,
                      size_t *out_count)
{
    for (*out_count = 0; *out_count == 0;) {
        if (reader->group == NULL) {
            size_t group = reader->next_group;
            if (group == reader->file.group_count) return true;
            reader->next_row = reader->next_group_row;
            reader->next_group_row += reader->file.groups[reader->next_group++].rows;
            if (!wants_group(reader, context, group)) continue;
            reader->group = parquet_reader_new(&reader->file, group, reader->sources, reader->count);
        }
        if (!(packed != NULL ? parquet_read_packed(reader->group, context, packed, out_count)
                             : parquet_read(reader->group, context, reader->outputs, LAKE_BATCH_ROWS, out_count)))
            return false;
        if (*out_count == 0) field_reader_close(reader);
    }
    reader->row = reader->next_row;
    reader->next_row += *out_count;
    for (size_t i = 0; i < reader->count; i++)
        if (needs_cast(reader, reader->targets[i]) && !cast_field(reader, context, reader->targets[i], *out_count))
            return false;
    return sql_keep_going(context);
}

bool field_reader_next(struct field_reader *reader, struct sql_context *context, size_t *out_count)
{
    return read_rows(reader, context, NULL, out_count);
}

bool field_reader_can_pack(const struct field_reader *reader)
{
    for (size_t i = 0; i < reader->count; i++)
        if (needs_cast(reader, reader->targets[i])) return false;
    return true;
}

bool field_reader_next_packed(struct field_reader *reader, struct sql_context *context, struct packed_column *columns,
                              size_t *out_count)
{
    struct packed_column **packed = ARENA_ARRAY(context->arena, struct packed_column *, reader->count + 1);
    for (size_t i = 0; i < reader->count; i++) packed[i] = &columns[reader->targets[i]];
    return read_rows(reader, context, packed, out_count);
}

void field_reader_close(struct field_reader *reader)
{
    parquet_reader_free(reader->group);
    reader->group = NULL;
}
