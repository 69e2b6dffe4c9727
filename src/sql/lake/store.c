/* store.c - paths, whole files, and errors that name them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "format/text.h"
#include "scalar/expr/heavy.h"
#include "sql/lake/lake_internal.h"

enum { READ_BYTES = 1 << 20 };

bool lake_damaged(struct sql_context *context, const char *what)
{
    return sql_fail(context->error, "22P04", "the table is damaged: %s", what);
}

bool lake_lacks(struct sql_context *context, const char *what, struct bytes name)
{
    char excerpt[48];
    return sql_fail(context->error, "0A000", "%s \"%s\" is not supported", what, text_excerpt(name, excerpt));
}

bool lake_blame(struct sql_context *context, const char *path)
{
    struct sql_error cause = *context->error;
    if (cause.message[0] == '/' || strncmp(cause.message, "s3://", strlen("s3://")) == 0) return false;
    sql_error_set(context->error, cause.sqlstate, "%s: %s", path, cause.message);
    memcpy(context->error->hint, cause.hint, sizeof cause.hint);
    return false;
}

void lake_arena_init(const struct sql_context *context, struct arena *arena)
{
    arena_init(arena, LAKE_MEMORY_BYTES_MAX);
    heavy_charge(context, arena);
}

bool lake_locate(struct lake_store *store, struct sql_context *context, const char *directory, struct bytes path,
                 const char **out)
{
    static const char *const schemes[] = {"s3://", "s3a://", "s3n://"};
    if (path.n == 0) return lake_damaged(context, "a file has no path");
    if (!sql_check_utf8(path, context->error)) return false;
    const char *text = arena_string(context->arena, path);
    for (size_t i = 0; i < ARRAY_COUNT(schemes); i++)
        if (strncmp(text, schemes[i], strlen(schemes[i])) == 0)
            return store->resolve(store, context, arena_printf(context->arena, "s3://%s", text + strlen(schemes[i])),
                                  out);
    size_t scheme_length = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789");
    if (text[0] == '/' || strncmp(text + scheme_length, ":/", 2) == 0)
        return sql_fail(context->error, "0A000", "the table names %s, which is neither in its folder nor an s3:// path",
                        text);
    return store->resolve(store, context, arena_printf(context->arena, "%s/%s", directory, text), out);
}

bool lake_read_part(struct sql_context *context, struct parquet_source file, uint64_t offset, uint64_t length,
                    struct bytes *out)
{
    if (offset > file.size || length > file.size - offset) return lake_damaged(context, "the file is too short");
    if (length > LAKE_METADATA_BYTES_MAX)
        return sql_fail(context->error, "54000", "a file of metadata may have %d MiB", LAKE_METADATA_BYTES_MAX >> 20);
    if (!arena_check(context->arena, length, context->error)) return false;
    uint8_t *all = arena_alloc(context->arena, length + 1);
    struct buf piece = {0};
    bool ok = true;
    for (uint64_t done = 0; ok && done < length; done += piece.n) {
        buf_clear(&piece);
        ok = file.read(file.ctx, offset + done, MIN(length - done, (uint64_t)READ_BYTES), &piece, context->error) &&
             sql_work(context, piece.n);
        if (ok) memcpy(all + done, piece.p, piece.n);
    }
    buf_deinit(&piece);
    *out = bytes_of(all, length);
    return ok;
}

bool lake_read_file(struct lake_store *store, struct sql_context *context, const char *path, struct bytes *out)
{
    struct parquet_source file;
    return store->open(store, context, path, -1, &file) && lake_read_part(context, file, 0, file.size, out);
}

bool lake_parse_json(struct sql_context *context, struct bytes text, struct bytes *out)
{
    struct value value;
    if (!heavy_value_from(context, TYPE_JSONB, -1, false, text, &value))
        return !sql_error_is_about_resources(context->error) && lake_damaged(context, "JSON is malformed or cut short");
    *out = value_view(value);
    return sql_work(context, 16 * text.n);
}

bool lake_may_hold(const struct lake_scan *scan, size_t field, struct value min, struct value max)
{
    for (size_t i = 0; field < scan->schema.shown_count && i < scan->condition_count; i++)
        if (scan->conditions[i].column == field &&
            (min.null || !source_condition_may_hold(&scan->conditions[i], min, max)))
            return false;
    return true;
}

static size_t part_of(const struct lake_map *map, struct bytes key) { return hash64(key, 1) % ARRAY_COUNT(map->parts); }

void *lake_map_get(const struct lake_map *map, struct bytes key)
{
    return bytes_map_get(&map->parts[part_of(map, key)], key);
}

/* The slots are not in the arena, so an entry is charged for one there. */
bool lake_map_add(struct sql_context *context, struct lake_map *map, struct bytes key, void *value)
{
    enum { SLOT_BYTES = 64 };
    if (!arena_check(context->arena, key.n + SLOT_BYTES, context->error)) return false;
    uint8_t *copy = arena_alloc(context->arena, key.n + SLOT_BYTES);
    if (key.n != 0) memcpy(copy, key.p, key.n);
    bytes_map_add(&map->parts[part_of(map, key)], bytes_of(copy, key.n), value);
    return sql_work(context, 256);
}

void lake_map_deinit(struct lake_map *map)
{
    for (size_t i = 0; i < ARRAY_COUNT(map->parts); i++) bytes_map_deinit(&map->parts[i]);
}
