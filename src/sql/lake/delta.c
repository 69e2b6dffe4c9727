/* delta.c - replays the log of a Delta Lake table, as its PROTOCOL.md describes under "Action Reconciliation".
 * SPDX-License-Identifier: Apache-2.0
 *
 * A file is known by its path and its deletion vector together. The last action on that pair decides whether it counts. */
#include "format/column_type.h"
#include "scalar/expr/heavy.h"
#include "sql/files/inputs.h"
#include "sql/lake/lake_internal.h"

enum { READER_VERSION_MAX = 3, ENCODED_UUID_LENGTH = 20, GUESSED_ROW_BYTES = 50 };

enum action { ACTION_ADD, ACTION_METADATA, ACTION_PROTOCOL, ACTION_SIDECAR, ACTION_REMOVE, ACTION_COUNT };
static const char *const action_names[ACTION_COUNT] = {"add", "metaData", "protocol", "sidecar", "remove"};

struct added_file {
    struct added_file *next;
    bool is_live;                         /* it is not removed, and its statistics do not rule it out */
    struct bytes path, partition, vector; /* the last two are jsonb */
    int64_t size;
    double rows;
};

struct replay {
    struct lake_load *load;
    struct sql_context kept, scratch; /* until the end; for one file of the log */
    const char *log_directory;
    struct bytes metadata, protocol;
    struct lake_map files;
    struct added_file *first, **last;
    const char **sidecars;
    size_t sidecar_count;
    bool in_checkpoint;
    struct time_zone zone; /* of partition values without one */
    struct buf key, constants, deletes;
};

static struct bytes keep(struct arena *arena, struct bytes data) { return bytes_of(arena_string(arena, data), data.n); }

/* ---- actions ---- */

/* Only integers and dates are used: writers cut the bounds of text and timestamps, and round those of decimals. */
static bool read_bound(struct sql_context *context, const struct parquet_field *field, struct bytes bounds,
                       struct value *out)
{
    struct bytes node = jsonb_get(bounds, field->stored_names[0]);
    *out = value_int(0);
    if (field->type == TYPE_DATE) return lake_value_from_text(context, field, jsonb_text(node), out);
    return (field->type == TYPE_INT4 || field->type == TYPE_INT8) && jsonb_integer(node, &out->i);
}

/* There are conditions only when the scan has the schema of this version already. */
static bool apply_statistics(struct replay *replay, struct bytes text, struct added_file *file)
{
    const struct lake_scan *scan = replay->load->scan;
    struct sql_context *context = &replay->scratch;
    struct bytes stats = jsonb_null();
    if (text.n != 0 && (replay->load->each == NULL || scan->condition_count != 0) &&
        !lake_parse_json(context, text, &stats) && sql_error_is_about_resources(context->error))
        return false;
    file->rows = (double)jsonb_integer_or(jsonb_get(stats, "numRecords"), file->size / GUESSED_ROW_BYTES);
    for (size_t i = 0; file->is_live && i < scan->condition_count; i++) {
        size_t field = scan->conditions[i].column;
        struct value min, max;
        if (field < scan->schema.shown_count &&
            read_bound(context, &scan->schema.fields[field], jsonb_get(stats, "minValues"), &min) &&
            read_bound(context, &scan->schema.fields[field], jsonb_get(stats, "maxValues"), &max))
            file->is_live = lake_may_hold(scan, field, min, max);
    }
    return true;
}

static bool apply_file(struct replay *replay, struct bytes node, bool is_added)
{
    struct arena *arena = replay->kept.arena;
    struct bytes path = jsonb_text(jsonb_get(node, "path")), vector = jsonb_get(node, "deletionVector");
    if (path.n == 0) return lake_damaged(&replay->scratch, "a file has no path");
    path = percent_decode(replay->scratch.arena, path);
    buf_clear(&replay->key);
    buf_put_lp(&replay->key, path);
    buf_put_lp(&replay->key, jsonb_text(jsonb_get(vector, "storageType")));
    buf_put_lp(&replay->key, jsonb_text(jsonb_get(vector, "pathOrInlineDv")));
    buf_put_varint(&replay->key, (uint64_t)jsonb_integer_or(jsonb_get(vector, "offset"), 0));
    struct added_file *file = lake_map_get(&replay->files, buf_view(&replay->key));
    if (file != NULL) file->is_live = false;
    if (!is_added) return true;
    if (file == NULL) {
        file = *replay->last = ARENA_NEW(arena, struct added_file);
        replay->last = &file->next;
        file->path = keep(arena, path);
        file->vector = keep(arena, vector);
        if (!lake_map_add(&replay->kept, &replay->files, buf_view(&replay->key), file)) return false;
    }
    file->is_live = true;
    file->partition = keep(arena, jsonb_get(node, "partitionValues"));
    if (!jsonb_integer(jsonb_get(node, "size"), &file->size) || file->size <= 0)
        return lake_damaged(&replay->scratch, "a file has no size");
    return arena_check(arena, 0, replay->kept.error) &&
           apply_statistics(replay, jsonb_text(jsonb_get(node, "stats")), file);
}

static bool add_sidecar(struct replay *replay, struct bytes node)
{
    struct arena *arena = replay->kept.arena;
    replay->sidecars = arena_grow(arena, (void *)replay->sidecars, replay->sidecar_count, sizeof *replay->sidecars);
    return lake_locate(replay->load->store, &replay->kept, arena_printf(arena, "%s/_sidecars", replay->log_directory),
                       percent_decode(arena, jsonb_text(jsonb_get(node, "path"))),
                       &replay->sidecars[replay->sidecar_count++]) &&
           arena_check(arena, 0, replay->kept.error);
}

/* The removals in a checkpoint are of files that it does not add. */
static bool apply(struct replay *replay, enum action action, struct bytes node)
{
    if (action == ACTION_ADD) return apply_file(replay, node, true);
    if (action == ACTION_REMOVE) return replay->in_checkpoint || apply_file(replay, node, false);
    if (action == ACTION_SIDECAR) return !replay->in_checkpoint || add_sidecar(replay, node);
    *(action == ACTION_METADATA ? &replay->metadata : &replay->protocol) = keep(replay->kept.arena, node);
    return arena_check(replay->kept.arena, 0, replay->kept.error);
}

/* ---- the files of the log ---- */

/* Whether a mended line may have had its zero in a value of the table, or in a path. */
static bool is_changed(struct bytes add)
{
    const struct bytes mark = BYTES_LIT("\xef\xbf\xbd");
    struct bytes values = jsonb_get(add, "partitionValues"), path = jsonb_get(add, "path");
    return memmem(values.p, values.n, mark.p, mark.n) != NULL || memmem(path.p, path.n, mark.p, mark.n) != NULL;
}

static bool replay_json(struct replay *replay, const char *path)
{
    struct sql_context *context = &replay->scratch;
    struct bytes text, line;
    bool mended;
    if (!lake_read_file(replay->load->store, context, path, &text)) return false;
    if (text.n == 0) return lake_damaged(context, "the file is empty");
    struct arena_mark mark = arena_mark(context->arena);
    for (size_t start = 0, length; start < text.n; start += length + 1) {
        const uint8_t *end = memchr(text.p + start, '\n', text.n - start);
        length = end != NULL ? (size_t)(end - text.p) - start : text.n - start;
        if (!sql_work(context, 16)) return false;
        if (length == 0) continue;
        if (!delta_parse_action(context, bytes_of(text.p + start, length), &line, &mended)) return false;
        if (mended && is_changed(jsonb_get(line, "add")))
            return sql_unsupported(context->error, "a zero byte in a partition value or a path");
        if (jsonb_kind(line) != JSON_KIND_OBJECT) return lake_damaged(context, "a line is no action");
        for (enum action action = 0; action < ACTION_COUNT; action++) {
            struct bytes node = jsonb_get(line, action_names[action]);
            if (!jsonb_is_null(node) && !apply(replay, action, node)) return false;
        }
        arena_release(context->arena, mark);
    }
    return true;
}

static bool replay_parquet(struct replay *replay, const char *path)
{
    struct sql_context *context = &replay->scratch;
    struct parquet_field fields[ACTION_REMOVE];
    const char *names[ACTION_REMOVE];
    bool wanted[ACTION_REMOVE];
    for (enum action action = 0; action < ACTION_REMOVE; action++) {
        names[action] = action_names[action];
        fields[action] = (struct parquet_field){names[action], PARQUET_ANY, TYPE_JSONB, -1, 0, &names[action], 1};
        wanted[action] = true;
    }
    struct field_reader reader = {&(struct lake_schema){.fields = fields, .count = ACTION_REMOVE}, wanted};
    bool ok = field_reader_open(&reader, replay->load->store, context, path, -1);
    struct arena_mark mark = arena_mark(context->arena);
    for (size_t count = 1; ok && count != 0; arena_release(context->arena, mark)) {
        ok = field_reader_next(&reader, context, &count);
        for (size_t i = 0; ok && i < reader.count; i++)
            for (size_t row = 0; ok && row < count; row++)
                ok = reader.outputs[i][row].null ||
                     apply(replay, (enum action)reader.targets[i], value_view(reader.outputs[i][row]));
    }
    field_reader_close(&reader);
    return ok;
}

static bool replay_file(struct replay *replay, const char *path)
{
    bool is_json = strcmp(path + strlen(path) - MIN(strlen(path), strlen(".json")), ".json") == 0;
    bool ok = is_json ? replay_json(replay, path) : replay_parquet(replay, path);
    arena_reset(replay->scratch.arena);
    return ok || lake_blame(&replay->kept, path);
}

static bool replay_segment(struct replay *replay, const struct delta_segment *segment)
{
    for (size_t i = 0; i < segment->count; i++) {
        replay->in_checkpoint = i < segment->checkpoint_count;
        replay->sidecars = NULL;
        replay->sidecar_count = 0;
        if (!replay_file(replay, arena_printf(replay->kept.arena, "%s/%s", replay->log_directory, segment->names[i])))
            return false;
        for (size_t k = 0, count = replay->sidecar_count; k < count; k++)
            if (!replay_file(replay, replay->sidecars[k])) return false;
    }
    return true;
}

/* ---- the protocol and the schema ---- */

static bool lists(struct bytes list, const char *text)
{
    for (size_t i = 0; i < jsonb_items(list); i++)
        if (jsonb_text_is(jsonb_at(list, i), text)) return true;
    return false;
}

/* A variant is refused where a column has that type. */
static bool check_protocol(struct replay *replay, bool *out_maps_columns)
{
    static const char *const known[] = {"columnMapping",       "deletionVectors",      "timestampNtz",
                                        "typeWidening",        "typeWidening-preview", "v2Checkpoint",
                                        "vacuumProtocolCheck", "variantType",          "variantType-preview"};
    struct bytes features = jsonb_get(replay->protocol, "readerFeatures");
    int64_t version;
    if (!jsonb_integer(jsonb_get(replay->protocol, "minReaderVersion"), &version) || jsonb_is_null(replay->metadata))
        return lake_damaged(&replay->kept, "the log lacks the protocol or the metadata");
    if (version > READER_VERSION_MAX)
        return sql_unsupported(replay->kept.error, "a Delta Lake table for readers above version 3");
    for (size_t i = 0; i < jsonb_items(features); i++) {
        size_t k = 0;
        while (k < ARRAY_COUNT(known) && !jsonb_text_is(jsonb_at(features, i), known[k])) k++;
        if (k == ARRAY_COUNT(known))
            return lake_lacks(&replay->kept, "Delta Lake's feature", jsonb_text(jsonb_at(features, i)));
    }
    *out_maps_columns = version == 2 || lists(features, "columnMapping");
    return true;
}

static bool read_schema(struct replay *replay)
{
    struct sql_context *context = replay->load->context;
    struct bytes mode = jsonb_text(jsonb_get(jsonb_get(replay->metadata, "configuration"), "delta.columnMapping.mode"));
    struct bytes provider = jsonb_text(jsonb_get(jsonb_get(replay->metadata, "format"), "provider")), type;
    struct lake_schema *schema = &replay->load->scan->schema;
    bool maps_columns = false;
    if (!check_protocol(replay, &maps_columns) ||
        !lake_parse_json(context, jsonb_text(jsonb_get(replay->metadata, "schemaString")), &type))
        return false;
    if (!bytes_equal_nocase(provider, "parquet")) return lake_lacks(context, "the file format", provider);
    *schema = (struct lake_schema){jsonb_get(type, "fields"), jsonb_null(), MATCH_NAME};
    schema->shown_count = jsonb_items(schema->definitions);
    if (maps_columns && mode.n != 0 && !bytes_equal_nocase(mode, "none")) {
        schema->matching = bytes_equal_nocase(mode, "id") ? MATCH_ID : MATCH_PHYSICAL_NAME;
        if (schema->matching != MATCH_ID && !bytes_equal_nocase(mode, "name"))
            return lake_lacks(context, "the column mapping", mode);
    }
    return lake_schema_parse(context, LAKE_DELTA, schema);
}

/* ---- the files of the version ---- */

static bool decode_z85(struct arena *arena, struct bytes text, struct bytes *out)
{
    static const char digits[] =
        "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#";
    uint8_t *data = arena_alloc(arena, text.n + 1);
    uint32_t word = 0;
    for (size_t i = 0; i < text.n; i++) {
        const char *digit = memchr(digits, text.p[i], sizeof digits - 1);
        if (digit == NULL) return false;
        word = (i % 5 != 0 ? 85 * word : 0) + (uint32_t)(digit - digits);
        if (i % 5 == 4) put_be32(data + i / 5 * 4, word);
    }
    *out = bytes_of(data, text.n / 5 * 4);
    return text.n % 5 == 0;
}

/* The text is a directory, which may be empty, and then a UUID in Z85. */
static bool vector_path(struct sql_context *context, struct bytes text, struct bytes *out)
{
    struct bytes uuid;
    if (text.n < ENCODED_UUID_LENGTH) return false;
    size_t prefix = text.n - ENCODED_UUID_LENGTH;
    if (!decode_z85(context->arena, bytes_of(text.p + prefix, ENCODED_UUID_LENGTH), &uuid)) return false;
    *out = bytes_str(arena_printf(context->arena, "%.*s%sdeletion_vector_%s.bin", (int)prefix, (const char *)text.p,
                                  prefix != 0 ? "/" : "", value_describe(context, TYPE_UUID, value_bytes(uuid))));
    return true;
}

static bool put_vector(struct replay *replay, struct bytes node, const char *data_path)
{
    struct sql_context *context = &replay->scratch;
    struct bytes storage = jsonb_get(node, "storageType"), text = jsonb_text(jsonb_get(node, "pathOrInlineDv"));
    uint64_t size = (uint64_t)jsonb_integer_or(jsonb_get(node, "sizeInBytes"), -1);
    struct lake_delete vector = {DELETE_VECTOR, data_path, (uint64_t)jsonb_integer_or(jsonb_get(node, "offset"), 1),
                                 (uint64_t)jsonb_integer_or(jsonb_get(node, "cardinality"), -1)};
    if (jsonb_text_is(storage, "i")) {
        if (!decode_z85(context->arena, text, &vector.data) || size > vector.data.n)
            return lake_damaged(context, "a deletion vector can't be decoded");
        vector.kind = DELETE_INLINE_VECTOR;
        vector.data.n = size;
    } else if (jsonb_text_is(storage, "p")) {
        text = percent_decode(context->arena, text);
    } else if (!jsonb_text_is(storage, "u")) {
        return lake_lacks(context, "the storage of deletion vectors", jsonb_text(storage));
    } else if (!vector_path(context, text, &text)) {
        return lake_damaged(context, "the name of a deletion vector can't be decoded");
    }
    if (vector.kind == DELETE_VECTOR &&
        !lake_locate(replay->load->store, context, replay->load->scan->path, text, &vector.path))
        return false;
    lake_delete_put(&replay->deletes, &vector);
    return true;
}

/* Empty text is NULL. Writers disagree on how they write binary values. */
static bool put_partition(struct replay *replay, size_t position, struct bytes values, bool *may_hold)
{
    const struct lake_scan *scan = replay->load->scan;
    const struct parquet_field *field = &scan->schema.fields[position];
    struct bytes text = jsonb_text(jsonb_get(values, field->stored_names[0]));
    struct value value = value_null();
    if (field->type == TYPE_BYTEA || field->kind != PARQUET_SCALAR)
        return lake_lacks(&replay->scratch, "partitioning by the binary or nested column", bytes_str(field->name));
    if (text.n != 0 && !lake_value_in_zone(&replay->scratch, field, text, &replay->zone, &value)) return false;
    buf_put_varint(&replay->constants, position);
    value_encode(field->type, value, &replay->constants);
    *may_hold = *may_hold && lake_may_hold(scan, position, value, value);
    return true;
}

/* Spark writes such a time in the zone of its session, which the log does not record. */
static void find_zoneless_time(struct lake_load *load, const struct parquet_field *field, struct bytes values)
{
    if (field->type != TYPE_TIMESTAMPTZ || load->scan->time_zone != NULL || load->zoneless_column != NULL) return;
    struct bytes text = jsonb_text(jsonb_get(values, field->stored_names[0]));
    if (text.n == 0 || notation_read(NOTATION_PLAIN, &(struct type_options){0}, text, NULL).type == COLUMN_TIMESTAMPTZ)
        return;
    load->zoneless_column = field->name;
    load->zoneless_value = arena_string(load->context->arena, text);
}

static bool give_file(struct replay *replay, const struct added_file *added, const size_t *partitions, size_t count)
{
    struct lake_load *load = replay->load;
    struct lake_file file = {.size = added->size, .rows = -1};
    bool may_hold = true;
    buf_clear(&replay->constants);
    buf_clear(&replay->deletes);
    for (size_t i = 0; i < count; i++)
        if (!put_partition(replay, partitions[i], added->partition, &may_hold)) return false;
    if (!may_hold) return true;
    if (!lake_locate(load->store, &replay->scratch, load->scan->path, added->path, &file.path) ||
        (!jsonb_is_null(added->vector) && !put_vector(replay, added->vector, file.path)))
        return false;
    file.constants = buf_view(&replay->constants);
    file.deletes = buf_view(&replay->deletes);
    return load->each(load->ctx, &file);
}

static bool give_files(struct replay *replay)
{
    const struct lake_schema *schema = &replay->load->scan->schema;
    struct bytes names = jsonb_get(replay->metadata, "partitionColumns");
    size_t *partitions = ARENA_ARRAY(replay->kept.arena, size_t, schema->count), count = 0;
    for (size_t i = 0; i < schema->count && jsonb_items(names) <= schema->count; i++)
        if (lists(names, schema->fields[i].name)) partitions[count++] = i;
    if (count != jsonb_items(names)) return lake_damaged(&replay->kept, "a partition column is not in the schema");
    for (const struct added_file *file = replay->first; file != NULL; file = file->next) {
        replay->load->rows += file->is_live ? file->rows : 0;
        for (size_t i = 0; file->is_live && i < count; i++)
            find_zoneless_time(replay->load, &schema->fields[partitions[i]], file->partition);
        if (!sql_work(&replay->scratch, 1024) ||
            (file->is_live && replay->load->each != NULL && !give_file(replay, file, partitions, count)))
            return false;
        arena_reset(replay->scratch.arena);
    }
    return true;
}

bool delta_load(struct lake_load *load)
{
    struct arena kept, scratch;
    struct replay *replay = ARENA_NEW(load->context->arena, struct replay);
    struct delta_segment segment;
    const char *zone = load->scan->time_zone;
    if (zone != NULL && !time_zone_find(bytes_str(zone), &replay->zone))
        return sql_fail(load->context->error, "22023",
                        "option \"time_zone\" must be a time zone, such as 'Europe/Oslo'");
    replay->load = load;
    replay->kept = replay->scratch = *load->context;
    lake_arena_init(load->context, replay->kept.arena = &kept);
    lake_arena_init(load->context, replay->scratch.arena = &scratch);
    replay->metadata = replay->protocol = jsonb_null();
    replay->last = &replay->first;
    bool ok = load->store->resolve(load->store, load->context, load->scan->path, &load->scan->path);
    replay->log_directory = arena_printf(&kept, "%s/_delta_log", load->scan->path);
    ok = ok && ((delta_find_segment(load, replay->log_directory, &segment) && replay_segment(replay, &segment) &&
                 read_schema(replay) && give_files(replay)) ||
                lake_blame(load->context, load->scan->path));
    lake_map_deinit(&replay->files);
    buf_deinit(&replay->key);
    buf_deinit(&replay->constants);
    buf_deinit(&replay->deletes);
    arena_deinit(&scratch);
    arena_deinit(&kept);
    return ok;
}
