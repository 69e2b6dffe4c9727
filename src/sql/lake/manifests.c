/* manifests.c - the data files of an Iceberg snapshot, each with the deletes that apply to it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rules are those of "Scan Planning" in Iceberg's specification. Deleted positions apply to data of the same or an
 * earlier sequence number, and deleted values only to earlier data. Both apply within one partition, except that values
 * which were written without partitions apply to all. */
#include <stdlib.h>

#include "format/avro.h"
#include "sql/lake/lake_internal.h"

/* Avro's records are keyed by field id. */
#define LIST_PATH            "500"
#define LIST_LENGTH          "501"
#define LIST_SPEC            "502"
#define LIST_ADDED_FILES     "504"
#define LIST_EXISTING_FILES  "505"
#define LIST_ADDED_ROWS      "512"
#define LIST_EXISTING_ROWS   "513"
#define LIST_SEQUENCE        "515"
#define LIST_CONTENT         "517"
#define ENTRY_STATUS         "0"
#define ENTRY_FILE           "2"
#define ENTRY_SEQUENCE       "3"
#define FILE_PATH            "100"
#define FILE_FORMAT          "101"
#define FILE_PARTITION       "102"
#define FILE_ROWS            "103"
#define FILE_SIZE            "104"
#define FILE_CONTENT         "134"
#define FILE_EQUALITY_IDS    "135"
#define FILE_REFERENCED_PATH "143"
#define FILE_OFFSET          "144"

enum { STATUS_EXISTING, STATUS_ADDED, STATUS_DELETED };
enum { CONTENT_DATA, CONTENT_POSITIONS, CONTENT_VALUES };
enum { FIRST_PARTITION_FIELD = 1000, FIELD_FILE_PATH = 2147483546, GUESSED_FILE_ROWS = 100000 };
enum delete_scope { SCOPE_ALL, SCOPE_PARTITION, SCOPE_FILE };

struct partition_field {
    const char *id; /* in decimal */
    size_t source;  /* PARQUET_ABSENT if it is nested */
    bool is_identity, keeps_type;
    uint32_t buckets; /* 0 for another transform */
};

struct manifest {
    struct manifest *next;
    const char *path;
    bool has_deletes;
    int64_t length, spec, sequence;
    int64_t live_files; /* -1 if it is not stated */
};

struct pending_delete {
    struct pending_delete *next;            /* of the same scope */
    int64_t last_sequence;                  /* of the data that it applies to */
    struct bytes least_path, greatest_path; /* of that data; empty if they are not stated */
    struct bytes encoded;
};

struct planner {
    struct lake_load *load;
    struct sql_context kept, scratch; /* until the end; for one manifest */
    const char *directory;
    struct bytes metadata;
    struct manifest *manifests;
    struct lake_map deletes; /* by scope: the head of a list */

    const struct manifest *manifest; /* that is being read */
    struct partition_field *fields;
    size_t field_count;
    bool is_partitioned;
    int64_t live_files;
    struct buf partition, key, constants, encoded;
};

static struct bytes keep(struct planner *planner, struct bytes data)
{
    return bytes_of(arena_string(planner->kept.arena, data), data.n);
}

/* Paths are absolute. Those below the table's stated location are taken to be in the folder that is read, so that a copy
 * of a table reads its own files. */
static bool locate(struct planner *planner, struct sql_context *context, struct bytes path, const char **out)
{
    struct bytes location = jsonb_text(jsonb_get(planner->metadata, "location"));
    while (location.n > 0 && location.p[location.n - 1] == '/') location.n--;
    if (planner->directory != NULL && location.n > 0 && path.n > location.n &&
        memcmp(path.p, location.p, location.n) == 0 && path.p[location.n] == '/')
        path = bytes_of(path.p + location.n + 1, path.n - location.n - 1);
    return lake_locate(planner->load->store, context, planner->directory != NULL ? planner->directory : "", path, out);
}

/* ---- partitions and bounds ---- */

static bool read_spec(struct planner *planner)
{
    struct sql_context *context = &planner->scratch;
    struct bytes specs = jsonb_get(planner->metadata, "partition-specs");
    struct bytes fields = jsonb_items(specs) == 0 ? jsonb_get(planner->metadata, "partition-spec") : jsonb_null();
    for (size_t i = 0; i < jsonb_items(specs); i++)
        if (jsonb_integer_or(jsonb_get(jsonb_at(specs, i), "spec-id"), -1) == planner->manifest->spec)
            fields = jsonb_get(jsonb_at(specs, i), "fields");
    if (jsonb_kind(fields) != JSON_KIND_ARRAY) return lake_damaged(context, "the metadata lacks a partition spec");
    planner->field_count = jsonb_count(fields);
    planner->fields = ARENA_ARRAY(context->arena, struct partition_field, planner->field_count);
    planner->is_partitioned = false;
    for (size_t i = 0; i < planner->field_count; i++) {
        struct bytes node = jsonb_at(fields, i);
        const char *transform = arena_string(context->arena, jsonb_text(jsonb_get(node, "transform")));
        int64_t id = jsonb_integer_or(jsonb_get(node, "field-id"), FIRST_PARTITION_FIELD + (int64_t)i);
        struct partition_field *field = &planner->fields[i];
        field->id = arena_printf(context->arena, "%lld", (long long)id);
        field->source = lake_field_with_id(&planner->load->scan->schema,
                                           jsonb_integer_or(jsonb_get(node, "source-id"), -1));
        field->is_identity = strcmp(transform, "identity") == 0;
        field->keeps_type = field->is_identity || strncmp(transform, "truncate[", strlen("truncate[")) == 0;
        if (strncmp(transform, "bucket[", strlen("bucket[")) == 0)
            field->buckets = (uint32_t)strtoul(transform + strlen("bucket["), NULL, 10);
        planner->is_partitioned |= strcmp(transform, "void") != 0;
        if (!sql_work(context, 4096)) return false;
    }
    return true;
}

static bool bucket_may_hold(const struct lake_scan *scan, const struct partition_field *field, struct bytes node)
{
    int64_t bucket;
    for (size_t i = 0; field->source < scan->schema.shown_count && i < scan->condition_count; i++) {
        const struct source_condition *condition = &scan->conditions[i];
        uint32_t hash;
        if (condition->column == field->source && condition->comparison == COMPARE_EQ && jsonb_integer(node, &bucket) &&
            iceberg_hash(scan->schema.fields[field->source].type, condition->value, &hash) &&
            (hash & INT32_MAX) % field->buckets != bucket)
            return false;
    }
    return true;
}

/* Makes planner->partition, which is equal for equal partitions even if a type was widened between them, and
 * planner->constants. */
static bool read_partition(struct planner *planner, struct bytes values, bool *may_hold)
{
    const struct lake_scan *scan = planner->load->scan;
    buf_clear(&planner->partition);
    buf_clear(&planner->constants);
    buf_put_varint(&planner->partition, (uint64_t)planner->manifest->spec);
    for (size_t i = 0; i < planner->field_count; i++) {
        const struct partition_field *field = &planner->fields[i];
        struct bytes node;
        struct value value;
        if (jsonb_kind(values) != JSON_KIND_OBJECT || !jsonb_find(values, bytes_str(field->id), &node))
            return lake_damaged(&planner->scratch, "a file lacks a value of its partition");
        if (field->buckets != 0) *may_hold = *may_hold && bucket_may_hold(scan, field, node);
        if (!field->keeps_type || field->source == PARQUET_ABSENT) {
            buf_put_lp(&planner->partition, node);
            continue;
        }
        const struct parquet_field *source = &scan->schema.fields[field->source];
        if (!iceberg_partition_value(&planner->scratch, source, node, &value))
            return lake_damaged(&planner->scratch, "a value of a partition is not of its column's type");
        value_encode_key(source->type, value, 0, &planner->partition);
        if (!field->is_identity) continue;
        buf_put_varint(&planner->constants, field->source);
        value_encode(source->type, value, &planner->constants);
        *may_hold = *may_hold && lake_may_hold(scan, field->source, value, value);
    }
    return true;
}

/* A map is a list of records. Each of the two has three field ids: its own, its key's and its value's. */
static bool find_bound(struct bytes file, bool is_upper, int64_t id, struct bytes *out)
{
    static const char *const ids[2][3] = {{"125", "126", "127"}, {"128", "129", "130"}};
    struct bytes list = jsonb_get(file, ids[is_upper][0]);
    for (size_t i = 0; i < jsonb_items(list); i++) {
        if (jsonb_integer_or(jsonb_get(jsonb_at(list, i), ids[is_upper][1]), -1) != id) continue;
        *out = jsonb_text(jsonb_get(jsonb_at(list, i), ids[is_upper][2]));
        return true;
    }
    return false;
}

/* These also prune partitions by time and by truncation, whose files lie within them. */
static bool bounds_may_hold(struct planner *planner, struct bytes file)
{
    const struct lake_scan *scan = planner->load->scan;
    for (size_t i = 0; i < scan->condition_count; i++) {
        size_t position = scan->conditions[i].column;
        if (position >= scan->schema.shown_count) continue;
        const struct parquet_field *field = &scan->schema.fields[position];
        struct bytes lower, upper;
        struct value min, max;
        if (find_bound(file, false, field->id, &lower) && find_bound(file, true, field->id, &upper) &&
            iceberg_bound(&planner->scratch, field, lower, &min) &&
            iceberg_bound(&planner->scratch, field, upper, &max) && !lake_may_hold(scan, position, min, max))
            return false;
    }
    return true;
}

/* ---- entries ---- */

static struct bytes scope_key(struct planner *planner, enum delete_scope scope, struct bytes path)
{
    buf_clear(&planner->key);
    buf_put_u8(&planner->key, (uint8_t)scope);
    if (scope != SCOPE_ALL) buf_put_bytes(&planner->key, scope == SCOPE_FILE ? path : buf_view(&planner->partition));
    return buf_view(&planner->key);
}

static bool put_equality_fields(struct planner *planner, struct bytes ids, struct buf *out)
{
    const struct lake_schema *schema = &planner->load->scan->schema;
    if (jsonb_items(ids) == 0 || jsonb_items(ids) > schema->count)
        return lake_damaged(&planner->scratch, "a file of deletes does not name its columns");
    for (size_t i = 0; i < jsonb_items(ids); i++) {
        size_t field = lake_field_with_id(schema, jsonb_integer_or(jsonb_at(ids, i), -1));
        if (field == PARQUET_ABSENT || schema->fields[field].kind != PARQUET_SCALAR)
            return sql_unsupported(planner->scratch.error, "deleting by the value of a nested field");
        buf_put_varint(out, field);
    }
    return true;
}

static bool add_delete(struct planner *planner, struct bytes file, struct lake_delete delete, int64_t sequence)
{
    struct pending_delete *pending = ARENA_NEW(planner->kept.arena, struct pending_delete);
    struct bytes least = jsonb_text(jsonb_get(file, FILE_REFERENCED_PATH)), greatest = least;
    buf_clear(&planner->key);
    if (delete.kind == DELETE_EQUAL && !put_equality_fields(planner, jsonb_get(file, FILE_EQUALITY_IDS), &planner->key))
        return false;
    if (delete.kind == DELETE_VECTOR && least.n == 0)
        return lake_damaged(&planner->scratch, "a deletion vector does not name its file");
    if (delete.kind == DELETE_POSITIONS && least.n == 0) {
        find_bound(file, false, FIELD_FILE_PATH, &least);
        find_bound(file, true, FIELD_FILE_PATH, &greatest);
    }
    if (delete.kind == DELETE_EQUAL) least.n = greatest.n = 0;
    delete.data = buf_view(&planner->key);
    buf_clear(&planner->encoded);
    lake_delete_put(&planner->encoded, &delete);
    *pending = (struct pending_delete){NULL, sequence - (delete.kind == DELETE_EQUAL), keep(planner, least),
                                       keep(planner, greatest), keep(planner, buf_view(&planner->encoded))};
    enum delete_scope scope = least.n != 0 && bytes_equal(least, greatest)              ? SCOPE_FILE
                              : delete.kind == DELETE_EQUAL && !planner->is_partitioned ? SCOPE_ALL
                                                                                        : SCOPE_PARTITION;
    struct bytes key = scope_key(planner, scope, least);
    struct pending_delete *first = lake_map_get(&planner->deletes, key);
    if (first == NULL) return lake_map_add(&planner->kept, &planner->deletes, key, pending);
    pending->next = first->next;
    first->next = pending;
    return arena_check(planner->kept.arena, 0, planner->kept.error);
}

static bool give_data(struct planner *planner, struct lake_file *file, int64_t sequence)
{
    struct bytes path = file->stated_path;
    buf_clear(&planner->encoded);
    for (enum delete_scope scope = SCOPE_ALL; scope <= SCOPE_FILE; scope++) {
        for (const struct pending_delete *delete = lake_map_get(&planner->deletes, scope_key(planner, scope, path));
             delete != NULL; delete = delete->next) {
            if (!sql_work(&planner->scratch, 128)) return false;
            if (sequence <= delete->last_sequence && bytes_compare(path, delete->least_path) >= 0 &&
                (delete->greatest_path.n == 0 || bytes_compare(path, delete->greatest_path) <= 0))
                buf_put_bytes(&planner->encoded, delete->encoded);
        }
    }
    file->constants = buf_view(&planner->constants);
    file->deletes = buf_view(&planner->encoded);
    return planner->load->each(planner->load->ctx, file);
}

static bool read_entry(void *ctx, struct bytes entry)
{
    struct planner *planner = ctx;
    struct sql_context *context = &planner->scratch;
    struct bytes node = jsonb_get(entry, ENTRY_FILE), format = jsonb_text(jsonb_get(node, FILE_FORMAT));
    int64_t status = jsonb_integer_or(jsonb_get(entry, ENTRY_STATUS), -1);
    int64_t content = jsonb_integer_or(jsonb_get(node, FILE_CONTENT), CONTENT_DATA);
    int64_t sequence = jsonb_integer_or(jsonb_get(entry, ENTRY_SEQUENCE), planner->manifest->sequence);
    struct lake_file file = {.stated_path = jsonb_text(jsonb_get(node, FILE_PATH)),
                             .size = jsonb_integer_or(jsonb_get(node, FILE_SIZE), -1),
                             .rows = jsonb_integer_or(jsonb_get(node, FILE_ROWS), -1)};
    if (status == STATUS_DELETED) return true;
    if ((status != STATUS_EXISTING && status != STATUS_ADDED) || content < CONTENT_DATA || content > CONTENT_VALUES ||
        (content != CONTENT_DATA) != planner->manifest->has_deletes || sequence < 0 || file.size <= 0 || file.rows < 0)
        return lake_damaged(context, "an entry of a manifest is malformed");
    planner->live_files++;
    bool is_vector = content == CONTENT_POSITIONS && bytes_equal_nocase(format, "puffin"), may_hold = true;
    if (!is_vector && !bytes_equal_nocase(format, "parquet")) return lake_lacks(context, "the file format", format);
    if (!read_partition(planner, jsonb_get(node, FILE_PARTITION), &may_hold)) return false;
    if (content == CONTENT_DATA && (!may_hold || !bounds_may_hold(planner, node))) return true;
    if (!locate(planner, context, file.stated_path, &file.path)) return false;
    if (content == CONTENT_DATA) return give_data(planner, &file, sequence);
    struct lake_delete delete = {is_vector                   ? DELETE_VECTOR
                                 : content == CONTENT_VALUES ? DELETE_EQUAL
                                                             : DELETE_POSITIONS,
                                 file.path, (uint64_t)jsonb_integer_or(jsonb_get(node, FILE_OFFSET), 0),
                                 (uint64_t)file.rows};
    return add_delete(planner, node, delete, sequence);
}

/* ---- manifests and their list ---- */

/* An Avro file that is cut between two blocks looks whole, so its entries are counted. */
static bool read_manifest(struct planner *planner, const struct manifest *manifest)
{
    struct sql_context *context = &planner->scratch;
    struct bytes data;
    arena_reset(context->arena);
    planner->manifest = manifest;
    planner->live_files = 0;
    return (read_spec(planner) && lake_read_file(planner->load->store, context, manifest->path, &data) &&
            avro_read(context, data, read_entry, planner) &&
            ((manifest->live_files >= 0 ? planner->live_files == manifest->live_files
                                        : data.n == (uint64_t)manifest->length) ||
             lake_damaged(context, "the manifest differs from what its list states"))) ||
           lake_blame(context, manifest->path);
}

static bool add_manifest(void *ctx, struct bytes node)
{
    struct planner *planner = ctx;
    struct manifest *manifest = ARENA_NEW(planner->kept.arena, struct manifest);
    int64_t added, existing;
    *manifest = (struct manifest){.next = planner->manifests,
                                  .has_deletes = jsonb_integer_or(jsonb_get(node, LIST_CONTENT), 0) != 0,
                                  .length = jsonb_integer_or(jsonb_get(node, LIST_LENGTH), -1),
                                  .spec = jsonb_integer_or(jsonb_get(node, LIST_SPEC), 0),
                                  .sequence = jsonb_integer_or(jsonb_get(node, LIST_SEQUENCE), 0)};
    if (!jsonb_integer(jsonb_get(node, LIST_ADDED_FILES), &added) ||
        !jsonb_integer(jsonb_get(node, LIST_EXISTING_FILES), &existing) ||
        __builtin_add_overflow(added, existing, &manifest->live_files))
        manifest->live_files = -1;
    if (!manifest->has_deletes)
        planner->load->rows += (double)jsonb_integer_or(jsonb_get(node, LIST_ADDED_ROWS), GUESSED_FILE_ROWS) +
                               (double)jsonb_integer_or(jsonb_get(node, LIST_EXISTING_ROWS), 0);
    planner->manifests = manifest;
    return locate(planner, &planner->kept, jsonb_text(jsonb_get(node, LIST_PATH)), &manifest->path) &&
           arena_check(planner->kept.arena, 0, planner->kept.error);
}

static bool read_list(struct planner *planner, struct bytes snapshot)
{
    struct sql_context *context = &planner->scratch;
    struct bytes stated = jsonb_text(jsonb_get(snapshot, "manifest-list")), data;
    int64_t files = 0;
    const char *path;
    if (stated.n == 0) return sql_unsupported(context->error, "a snapshot without a manifest list");
    if (!locate(planner, &planner->kept, stated, &path)) return false;
    bool has_files = bytes_to_i64(jsonb_text(jsonb_get(jsonb_get(snapshot, "summary"), "total-data-files")), &files) &&
                     files > 0;
    return (lake_read_file(planner->load->store, context, path, &data) &&
            avro_read(context, data, add_manifest, planner) &&
            (planner->manifests != NULL || !has_files || lake_damaged(context, "the list has no manifest"))) ||
           lake_blame(context, path);
}

bool manifests_read(struct lake_load *load, const char *directory, struct bytes metadata, struct bytes snapshot)
{
    struct arena kept, scratch;
    struct planner *planner = ARENA_NEW(load->context->arena, struct planner);
    planner->load = load;
    planner->kept = planner->scratch = *load->context;
    lake_arena_init(load->context, planner->kept.arena = &kept);
    lake_arena_init(load->context, planner->scratch.arena = &scratch);
    planner->directory = directory;
    planner->metadata = metadata;
    bool ok = read_list(planner, snapshot);
    for (int has_deletes = 1; load->each != NULL && has_deletes >= 0; has_deletes--)
        for (const struct manifest *manifest = planner->manifests; ok && manifest != NULL; manifest = manifest->next)
            ok = manifest->has_deletes != has_deletes || read_manifest(planner, manifest);
    lake_map_deinit(&planner->deletes);
    buf_deinit(&planner->partition);
    buf_deinit(&planner->key);
    buf_deinit(&planner->constants);
    buf_deinit(&planner->encoded);
    arena_deinit(&scratch);
    arena_deinit(&kept);
    return ok;
}
