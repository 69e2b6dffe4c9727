/* iceberg.c - finds the metadata file of an Iceberg table, and in it a snapshot and its schema.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "base/decompress.h"
#include "base/map.h"
#include "sql/catalog/schema.h"
#include "sql/lake/lake_internal.h"

enum { FORMAT_VERSION_MAX = 3, INFLATE_BYTES = 64 << 10 };

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static bool is_metadata(const char *name)
{
    return ends_with(name, ".metadata.json") || ends_with(name, ".metadata.json.gz");
}

/* A table without a catalog commits by creating vN.metadata.json, so the highest N is current. A catalog's table writes
 * N-UUID.metadata.json first, and that counts only once the catalog points at it. */
static bool find_metadata(struct lake_load *load)
{
    struct sql_context *context = load->context;
    struct lake_scan *scan = load->scan;
    const char *directory = arena_printf(context->arena, "%s/metadata", scan->path), *newest = NULL, *rival = NULL;
    struct lake_entry *entries;
    size_t count;
    unsigned long long highest = 0;
    bool has_catalog = false;
    if (!load->store->list(load->store, context, directory, &entries, &count)) return false;
    for (size_t i = 0; i < count; i++) {
        const char *name = entries[i].name, *digits = name + (name[0] == 'v');
        size_t length = strspn(digits, "0123456789");
        if (!is_metadata(name) || length == 0 || digits[length] != (name[0] == 'v' ? '.' : '-')) continue;
        unsigned long long version = strtoull(digits, NULL, 10);
        has_catalog |= name[0] != 'v';
        if (version < highest) continue;
        rival = version == highest ? newest : NULL;
        newest = name;
        highest = version;
    }
    if (newest == NULL)
        return sql_fail(context->error, "58P01", "%s is not an Iceberg table: it has no metadata file", scan->path);
    if (rival != NULL)
        return sql_fail(context->error, "22023", "either %s or %s could be current: name one of them", rival, newest);
    if (has_catalog && !scan->newest_metadata) {
        sql_error_set(context->error, "22023", "only the table's catalog knows which metadata file is committed");
        return sql_hint(context->error, "Name that file, or give newest_metadata => true to read %s.", newest);
    }
    scan->path = arena_printf(context->arena, "%s/%s", directory, newest);
    return true;
}

static enum status read_view(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    struct reader *in = ctx;
    (void)err;
    *out_size = MIN(max, reader_left(in));
    reader_take(in, out, *out_size);
    return ST_OK;
}

static bool parse_compressed(struct sql_context *context, struct bytes stored, struct bytes *out)
{
    struct reader in = reader_of(stored);
    struct decompressor *decompressor = NULL;
    struct buf text = {0};
    struct error cause;
    bool ok = decompressor_new((struct byte_source){read_view, &in}, &decompressor, &cause) == ST_OK ||
              lake_damaged(context, cause.text);
    for (size_t size = 1; ok && size != 0; text.n += size) {
        struct byte_source source = decompressor_source(decompressor);
        buf_reserve(&text, INFLATE_BYTES);
        ok = (source.read(source.ctx, text.p + text.n, INFLATE_BYTES, &size, &cause) == ST_OK ||
              lake_damaged(context, cause.text)) &&
             (text.n <= LAKE_METADATA_BYTES_MAX || lake_damaged(context, "the metadata is too large")) &&
             sql_work(context, (size_t)8 * INFLATE_BYTES);
    }
    ok = ok && lake_parse_json(context, buf_view(&text), out);
    if (decompressor != NULL) decompressor_free(decompressor);
    buf_deinit(&text);
    return ok;
}

static bool read_metadata(struct lake_load *load, struct bytes *out)
{
    struct sql_context *context = load->context;
    struct bytes stored;
    int64_t version;
    if (!lake_read_file(load->store, context, load->scan->path, &stored)) return false;
    bool is_gzip = stored.n >= 2 && get_be16(stored.p) == 0x1f8b;
    if (!(is_gzip ? parse_compressed : lake_parse_json)(context, stored, out)) return false;
    if (!jsonb_integer(jsonb_get(*out, "format-version"), &version))
        return lake_damaged(context, "the metadata has no format version");
    return version <= FORMAT_VERSION_MAX || sql_unsupported(context->error, "Iceberg above format version 3");
}

static struct bytes item_with(struct bytes list, const char *key, int64_t number)
{
    for (size_t i = 0; i < jsonb_items(list); i++) {
        int64_t found;
        if (jsonb_integer(jsonb_get(jsonb_at(list, i), key), &found) && found == number) return jsonb_at(list, i);
    }
    return jsonb_null();
}

/* Null for a table that has no snapshot yet. The log says which snapshot was current when, also after a rollback. */
static bool choose_snapshot(struct lake_load *load, struct bytes metadata, struct bytes *out)
{
    const struct lake_scan *scan = load->scan;
    struct sql_error *err = load->context->error;
    struct bytes log = jsonb_get(metadata, "snapshot-log"), id = jsonb_get(metadata, "current-snapshot-id");
    *out = jsonb_null();
    if (scan->moment == MOMENT_REF) {
        struct bytes ref = jsonb_get(jsonb_get(metadata, "refs"), scan->ref);
        if (!jsonb_is_null(ref)) id = jsonb_get(ref, "snapshot-id");
        else if (strcmp(scan->ref, "main") != 0)
            return sql_fail(err, "22023", "the table has no tag or branch \"%s\"", scan->ref);
    } else if (scan->moment == MOMENT_TIME) {
        id = jsonb_null();
        for (size_t i = 0; i < jsonb_items(log); i++)
            if (jsonb_integer_or(jsonb_get(jsonb_at(log, i), "timestamp-ms"), INT64_MAX) <= scan->time_ms)
                id = jsonb_get(jsonb_at(log, i), "snapshot-id");
        if (jsonb_is_null(id)) return sql_fail(err, "22023", "the table has no snapshot as old as as_of");
    }
    int64_t number = scan->version;
    if (scan->moment != MOMENT_VERSION) {
        if (jsonb_is_null(id)) return true;
        if (!jsonb_integer(id, &number)) return lake_damaged(load->context, "the id of a snapshot is no integer");
        if (number == -1) return true;
    }
    *out = item_with(jsonb_get(metadata, "snapshots"), "snapshot-id", number);
    return !jsonb_is_null(*out) || sql_fail(err, "22023", "the table has no snapshot %" PRId64, number);
}

/* Deletes and partitions may name a column that has since been dropped. Its newest definition has the widest type. */
static bool list_fields(struct sql_context *context, struct bytes shown, struct bytes schemas, struct bytes *out)
{
    struct jsonb_writer writer = {0};
    struct map ids = {0};
    struct value all;
    bool ok = true;
    struct jsonb_container array = jsonb_open(&writer, JSON_KIND_ARRAY);
    for (size_t age = 0, count = jsonb_items(schemas); ok && age <= count; age++) {
        struct bytes fields = age == 0 ? shown : jsonb_get(jsonb_at(schemas, count - age), "fields");
        for (size_t i = 0; ok && i < jsonb_items(fields) && ids.count < (size_t)2 * RELATION_COLUMNS_MAX; i++) {
            struct bytes field = jsonb_at(fields, i);
            uint64_t id = (uint64_t)jsonb_integer_or(jsonb_get(field, "id"), 0);
            ok = sql_work(context, 256);
            if (age != 0 &&
                (map_get(&ids, id) != NULL || !lake_is_known_scalar(LAKE_ICEBERG, jsonb_get(field, "type"))))
                continue;
            map_set(&ids, id, &writer);
            jsonb_member(&writer, BYTES_LIT(""));
            jsonb_put_node(&writer, field);
        }
    }
    jsonb_close(&writer, array);
    map_deinit(&ids);
    if (!jsonb_finish(context, ok, &writer, &all)) return false;
    *out = value_view(all);
    return true;
}

/* The current state has the current schema, and an earlier one has the schema of its snapshot. */
static bool read_schema(struct lake_load *load, struct bytes metadata, struct bytes snapshot)
{
    struct sql_context *context = load->context;
    struct lake_schema *schema = &load->scan->schema;
    struct bytes schemas = jsonb_get(metadata, "schemas");
    struct bytes mapping = jsonb_text(jsonb_get(jsonb_get(metadata, "properties"), "schema.name-mapping.default"));
    int64_t id = jsonb_integer_or(jsonb_get(metadata, "current-schema-id"), 0);
    if (load->scan->moment != MOMENT_CURRENT) id = jsonb_integer_or(jsonb_get(snapshot, "schema-id"), id);
    struct bytes shown = jsonb_get(
        jsonb_items(schemas) != 0 ? item_with(schemas, "schema-id", id) : jsonb_get(metadata, "schema"), "fields");
    if (jsonb_items(shown) == 0) return lake_damaged(context, "the metadata lacks the schema");
    *schema = (struct lake_schema){.name_mapping = jsonb_null(),
                                   .matching = mapping.n != 0 ? MATCH_ID_OR_NAME : MATCH_ID,
                                   .shown_count = jsonb_items(shown)};
    return (mapping.n == 0 || lake_parse_json(context, mapping, &schema->name_mapping)) &&
           list_fields(context, shown, schemas, &schema->definitions) &&
           lake_schema_parse(context, LAKE_ICEBERG, schema);
}

/* The folder above metadata/, or NULL if the file lies elsewhere. */
static const char *table_directory(struct arena *arena, const char *metadata_path)
{
    char *path = arena_strdup(arena, metadata_path), *slash = strrchr(path, '/');
    if (slash != NULL) *slash = 0;
    if (!ends_with(path, "/metadata")) return NULL;
    path[strlen(path) - strlen("/metadata")] = 0;
    return path;
}

bool iceberg_load(struct lake_load *load)
{
    struct sql_context *context = load->context;
    struct lake_scan *scan = load->scan;
    struct bytes metadata, snapshot;
    if (!load->store->resolve(load->store, context, scan->path, &scan->path)) return false;
    return ((is_metadata(scan->path) || find_metadata(load)) && read_metadata(load, &metadata) &&
            choose_snapshot(load, metadata, &snapshot) && read_schema(load, metadata, snapshot) &&
            (jsonb_is_null(snapshot) ||
             manifests_read(load, table_directory(context->arena, scan->path), metadata, snapshot))) ||
           lake_blame(context, scan->path);
}
