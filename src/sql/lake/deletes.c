/* deletes.c - which rows of a file are deleted: by their numbers, or by their values.
 * SPDX-License-Identifier: Apache-2.0 */
#include <zlib.h>

#include "scalar/expr/heavy.h"
#include "sql/lake/lake_internal.h"

enum { VECTOR_MAGIC = 1681511377, FIELD_FILE_PATH = 2147483546, FIELD_POSITION = 2147483545 };

/* The keys that all files with the same fields delete. */
struct deleted_values {
    struct deleted_values *next;
    struct bytes fields;
    struct lake_map keys;
};

struct delete_loader {
    struct deleted_rows *deleted;
    struct lake_store *store;
    struct sql_context *context;
    const struct lake_schema *schema;
    const struct lake_file *file;
    struct lake_delete delete;
    struct deleted_values *values;
};

void lake_delete_put(struct buf *out, const struct lake_delete *delete)
{
    buf_put_u8(out, (uint8_t) delete->kind);
    buf_put_lp(out, bytes_of(delete->path, strlen(delete->path) + 1));
    buf_put_varint(out, delete->offset);
    buf_put_varint(out, delete->rows);
    buf_put_lp(out, delete->data);
}

static bool take_delete(struct reader *in, struct lake_delete *out)
{
    if (reader_left(in) == 0) return false;
    out->kind = reader_u8(in);
    struct bytes path = reader_lp(in);
    out->path = (const char *)path.p;
    out->offset = reader_varint(in);
    out->rows = reader_varint(in);
    out->data = reader_lp(in);
    in->failed = in->failed || path.n == 0 || path.p[path.n - 1] != 0 || out->kind > DELETE_EQUAL;
    return !in->failed;
}

static void want_fields(struct bytes fields, size_t field_count, bool *wanted)
{
    for (struct reader in = reader_of(fields); reader_left(&in) != 0;) {
        uint64_t field = reader_varint(&in);
        ASSERT(field < field_count);
        wanted[field] = true;
    }
}

void deleted_rows_want(struct bytes deletes, size_t field_count, bool *wanted)
{
    struct reader in = reader_of(deletes);
    for (struct lake_delete delete; take_delete(&in, &delete);)
        if (delete.kind == DELETE_EQUAL) want_fields(delete.data, field_count, wanted);
}

/* ---- deletion vectors: both formats store a size, a magic number, the bitmap, and a CRC-32 of those last two ---- */

struct vector {
    struct bytes data, checksum; /* an inline vector has no checksum */
    struct bit_window window;
    uint64_t rows;
};

static bool apply_vector(struct sql_context *context, void *ctx)
{
    const struct vector *vector = ctx;
    struct bytes data = vector->data;
    uint64_t members;
    if (vector->checksum.n != 0 && crc32(0, data.p, (uInt)data.n) != get_be32(vector->checksum.p))
        return lake_damaged(context, "a deletion vector does not match its checksum");
    return (data.n >= 4 && get_u32(data.p) == VECTOR_MAGIC &&
            roaring_read(bytes_of(data.p + 4, data.n - 4), vector->window, &members) && members == vector->rows) ||
           lake_damaged(context, "a deletion vector can't be decoded");
}

static bool load_vector(struct delete_loader *loader, struct sql_context *scratch)
{
    const struct lake_delete *delete = &loader->delete;
    struct vector vector = {delete->data, .window = loader->deleted->positions, .rows = delete->rows};
    if (delete->kind == DELETE_VECTOR) {
        struct parquet_source file;
        struct bytes size, rest;
        if (!loader->store->open(loader->store, scratch, delete->path, -1, &file) ||
            !lake_read_part(scratch, file, delete->offset, 4, &size) ||
            !lake_read_part(scratch, file, delete->offset + 4, (uint64_t)get_be32(size.p) + 4, &rest))
            return false;
        vector.data = bytes_of(rest.p, rest.n - 4);
        vector.checksum = bytes_of(rest.p + rest.n - 4, 4);
    }
    return heavy_run_if_large(scratch, 8 * vector.data.n + vector.window.count / 8, apply_vector, &vector);
}

/* ---- Iceberg's files of deletes ---- */

static bool read_deletes(struct delete_loader *loader, struct sql_context *scratch, struct field_reader *reader,
                         bool (*add)(struct delete_loader *loader, const struct field_reader *reader, size_t row))
{
    bool ok = field_reader_open(reader, loader->store, scratch, loader->delete.path, -1) &&
              (reader->file.rows == loader->delete.rows ||
               lake_damaged(scratch, "the file has another number of rows than its manifest states"));
    for (size_t i = 0; ok && i < reader->schema->count; i++)
        if (reader->wanted[i] && reader->positions[i] == PARQUET_ABSENT)
            ok = lake_damaged(scratch, "a file of deletes lacks a column");
    struct arena_mark mark = arena_mark(scratch->arena);
    for (size_t count = 1; ok && count != 0; arena_release(scratch->arena, mark)) {
        ok = field_reader_next(reader, scratch, &count);
        for (size_t row = 0; ok && row < count; row++) ok = add(loader, reader, row);
    }
    field_reader_close(reader);
    return ok;
}

static bool add_position(struct delete_loader *loader, const struct field_reader *reader, size_t row)
{
    struct value path = reader->values[0][row], position = reader->values[1][row];
    if (path.null || position.null) return lake_damaged(loader->context, "a deleted position is NULL");
    if (bytes_equal(value_view(path), loader->file->stated_path))
        bit_window_set(loader->deleted->positions, (uint64_t)position.i);
    return true;
}

static bool load_positions(struct delete_loader *loader, struct sql_context *scratch)
{
    const char *names[] = {"file_path", "pos"};
    struct parquet_field fields[] = {{names[0], PARQUET_SCALAR, TYPE_TEXT, -1, FIELD_FILE_PATH, &names[0], 1},
                                     {names[1], PARQUET_SCALAR, TYPE_INT8, -1, FIELD_POSITION, &names[1], 1}};
    struct lake_schema schema = {.matching = MATCH_ID_OR_NAME, .shown_count = 2, .fields = fields, .count = 2};
    struct source_condition condition = {0, COMPARE_EQ, TYPE_TEXT, value_bytes(loader->file->stated_path)};
    struct field_reader reader = {&schema, (const bool[]){true, true}, .conditions = &condition, .condition_count = 1};
    return read_deletes(loader, scratch, &reader, add_position);
}

/* NULL equals NULL here, as Iceberg asks. */
static struct bytes key_of(struct deleted_rows *deleted, struct bytes fields, const struct field_reader *reader,
                           size_t row)
{
    buf_clear(&deleted->key);
    for (struct reader in = reader_of(fields); reader_left(&in) != 0;) {
        size_t field = reader_varint(&in);
        value_encode_key(reader->schema->fields[field].type, reader->values[field][row], 0, &deleted->key);
    }
    return buf_view(&deleted->key);
}

static bool add_value(struct delete_loader *loader, const struct field_reader *reader, size_t row)
{
    struct deleted_values *values = loader->values;
    struct bytes key = key_of(loader->deleted, values->fields, reader, row);
    return lake_map_get(&values->keys, key) != NULL || lake_map_add(loader->context, &values->keys, key, values);
}

static bool load_values(struct delete_loader *loader, struct sql_context *scratch)
{
    struct deleted_values *values = loader->deleted->values;
    while (values != NULL && !bytes_equal(values->fields, loader->delete.data)) values = values->next;
    if (values == NULL) {
        values = ARENA_NEW(loader->context->arena, struct deleted_values);
        values->next = loader->deleted->values;
        values->fields = loader->delete.data;
        loader->deleted->values = values;
    }
    loader->values = values;
    bool *wanted = ARENA_ARRAY(scratch->arena, bool, loader->schema->count);
    want_fields(values->fields, loader->schema->count, wanted);
    return read_deletes(loader, scratch, &(struct field_reader){loader->schema, wanted}, add_value);
}

bool deleted_rows_load(struct deleted_rows *deleted, struct lake_store *store, struct sql_context *context,
                       const struct lake_schema *schema, const struct lake_file *file)
{
    struct delete_loader loader = {deleted, store, context, schema, file};
    size_t bytes = deleted->positions.count / 8 + 1;
    if (!arena_check(context->arena, bytes, context->error)) return false;
    deleted->positions.bits = arena_zalloc(context->arena, bytes);
    struct arena arena;
    struct sql_context scratch = *context;
    lake_arena_init(context, scratch.arena = &arena);
    struct reader in = reader_of(file->deletes);
    bool ok = true;
    while (ok && take_delete(&in, &loader.delete)) {
        ok = (loader.delete.kind == DELETE_EQUAL       ? load_values(&loader, &scratch)
              : loader.delete.kind == DELETE_POSITIONS ? load_positions(&loader, &scratch)
                                                       : load_vector(&loader, &scratch)) ||
             lake_blame(context, loader.delete.path);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
    return ok && (!in.failed || sql_fail(context->error, "XX000", "the deletes of a split can't be decoded"));
}

bool deleted_rows_has(struct deleted_rows *deleted, const struct field_reader *reader, size_t row_in_batch)
{
    if (bit_window_has(deleted->positions, reader->row + row_in_batch)) return true;
    for (const struct deleted_values *values = deleted->values; values != NULL; values = values->next)
        if (lake_map_get(&values->keys, key_of(deleted, values->fields, reader, row_in_batch)) != NULL) return true;
    return false;
}

void deleted_rows_deinit(struct deleted_rows *deleted)
{
    for (struct deleted_values *values = deleted->values; values != NULL; values = values->next)
        lake_map_deinit(&values->keys);
    buf_deinit(&deleted->key);
}
