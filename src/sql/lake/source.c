/* source.c - a scan of a lake table: its options, its description as bytes, and its splits.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "base/mem.h"
#include "base/units.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/txn/txn.h"
#include "sql/files/splitter.h"
#include "sql/lake/cluster_store.h"

enum { SPLIT_BYTES = 16 << 20, SPLIT_BYTES_MIN = 1 << 10 };

static const char *const function_names[LAKE_KIND_COUNT] = {"read_delta", "read_iceberg"};

bool lake_scan_init(struct lake_scan *scan, const char *function_name)
{
    for (enum lake_kind kind = 0; kind < LAKE_KIND_COUNT; kind++) {
        if (strcmp(function_name, function_names[kind]) != 0) continue;
        *scan = (struct lake_scan){kind, .ref = "", .split_bytes = SPLIT_BYTES};
        return true;
    }
    return false;
}

/* ---- options ---- */

static bool must_be(struct sql_context *context, const char *name, const char *expected)
{
    return sql_fail(context->error, "22023", "option \"%s\" must be %s", name, expected);
}

static bool set_moment(struct sql_context *context, struct lake_scan *scan, enum lake_moment moment)
{
    bool is_first = scan->moment == MOMENT_CURRENT;
    scan->moment = moment;
    return is_first || sql_fail(context->error, "22023", "only one option may choose the table's version");
}

bool lake_scan_set_option(struct sql_context *context, struct lake_scan *scan, const char *name, const char *value)
{
    bool is_iceberg = scan->kind == LAKE_ICEBERG;
    struct value time;
    if (strcmp(name, "filename") == 0 || (is_iceberg && strcmp(name, "newest_metadata") == 0)) {
        bool *flag = strcmp(name, "filename") == 0 ? &scan->filename : &scan->newest_metadata;
        *flag = strcasecmp(value, "true") == 0;
        return *flag || strcasecmp(value, "false") == 0 || must_be(context, name, "true or false");
    }
    if (strcmp(name, "split_size") == 0)
        return (parse_size(value, &scan->split_bytes) && scan->split_bytes >= SPLIT_BYTES_MIN) ||
               must_be(context, name, "a size of at least 1KiB");
    if (strcmp(name, is_iceberg ? "snapshot_id" : "version") == 0)
        return (bytes_to_i64(bytes_str(value), &scan->version) || must_be(context, name, "an integer")) &&
               set_moment(context, scan, MOMENT_VERSION);
    if (is_iceberg && strcmp(name, "ref") == 0) {
        scan->ref = value;
        return set_moment(context, scan, MOMENT_REF);
    }
    if (!is_iceberg && strcmp(name, "time_zone") == 0) {
        scan->time_zone = value;
        return true;
    }
    if (strcmp(name, "as_of") != 0)
        return sql_fail(context->error, "42883", "%s has no option \"%s\"", function_names[scan->kind], name);
    if (!value_from_text(context, TYPE_TIMESTAMPTZ, -1, bytes_str(value), &time)) return false;
    scan->time_ms = floor_divide(time.i, 1000) + SQL_EPOCH_UNIX_US / 1000;
    return set_moment(context, scan, MOMENT_TIME);
}

/* ---- the description: the fields in the order below, then the planner's conditions ---- */

static struct bytes take_buf(struct buf *buf, struct arena *arena)
{
    struct bytes copy = bytes_of(arena_copy(arena, buf->p, buf->n), buf->n);
    buf_deinit(buf);
    return copy;
}

struct bytes lake_scan_encode(const struct lake_scan *scan, struct arena *arena)
{
    struct buf out = {0};
    const uint8_t small[] = {(uint8_t)scan->kind, (uint8_t)scan->moment, scan->filename,
                             (uint8_t)scan->schema.matching};
    buf_put(&out, small, sizeof small);
    buf_put_lp(&out, bytes_str(scan->path));
    buf_put_lp(&out, bytes_str(scan->time_zone != NULL ? scan->time_zone : scan->ref)); /* Delta has no refs */
    buf_put_u64(&out, (uint64_t)scan->version);
    buf_put_u64(&out, (uint64_t)scan->time_ms);
    buf_put_varint(&out, scan->split_bytes);
    buf_put_varint(&out, scan->schema.shown_count);
    buf_put_lp(&out, scan->schema.definitions);
    buf_put_lp(&out, scan->schema.name_mapping);
    return take_buf(&out, arena);
}

static bool decode_scan(struct sql_context *context, struct bytes description, struct lake_scan *out)
{
    struct reader in = reader_of(description);
    uint8_t small[4];
    reader_take(&in, small, sizeof small);
    *out = (struct lake_scan){small[0], .moment = small[1], .filename = small[2], .schema.matching = small[3]};
    out->path = arena_string(context->arena, reader_lp(&in));
    const char *name = arena_string(context->arena, reader_lp(&in));
    out->ref = out->kind == LAKE_ICEBERG ? name : "";
    if (out->kind == LAKE_DELTA && name[0] != 0) out->time_zone = name;
    out->version = (int64_t)reader_u64(&in);
    out->time_ms = (int64_t)reader_u64(&in);
    out->split_bytes = reader_varint(&in);
    out->schema.shown_count = reader_varint(&in);
    out->schema.definitions = reader_lp(&in);
    out->schema.name_mapping = reader_lp(&in);
    if (out->kind >= LAKE_KIND_COUNT || out->split_bytes == 0 || out->schema.definitions.n == 0 ||
        out->schema.name_mapping.n == 0 ||
        !source_conditions_decode(&in, context->arena, out->schema.shown_count + out->filename, &out->conditions,
                                  &out->condition_count))
        return sql_fail(context->error, "XX000", "the description of a scan of a lake table can't be decoded");
    return lake_schema_parse(context, out->kind, &out->schema);
}

/* ---- loading the table ---- */

static bool load_table(struct lake_load *load)
{
    return (load->scan->kind == LAKE_DELTA ? delta_load : iceberg_load)(load);
}

static struct bytes copy_bytes(struct arena *arena, struct bytes data)
{
    return bytes_of(arena_copy(arena, data.p, data.n), data.n);
}

static bool check_zone_is_known(const struct lake_load *load, struct sql_error *err)
{
    if (load->zoneless_column == NULL || load->scan->may_assume_utc) return true;
    return sql_fail(err, "22007",
                    "%s: column \"%s\": partition values such as \"%s\" have no time zone: give the writer's, such as "
                    "time_zone => 'UTC'",
                    load->scan->path, load->zoneless_column, load->zoneless_value);
}

static void tell_notices(struct sql_txn *txn, const struct lake_load *load)
{
    if (load->empty_checkpoint != NULL)
        sql_txn_notice(txn, "NOTICE", "00000", "%s: checkpoint %s is empty, and is skipped", load->scan->path,
                       load->empty_checkpoint);
    if (load->zoneless_column != NULL)
        sql_txn_notice(
            txn, "NOTICE", "00000",
            "%s: column \"%s\": partition values such as \"%s\" have no time zone, and are read as UTC: give the "
            "writer's as time_zone",
            load->scan->path, load->zoneless_column, load->zoneless_value);
}

bool lake_scan_prepare(struct sql_txn *txn, struct arena *arena, struct lake_scan *scan, double *out_rows,
                       struct sql_error *err)
{
    struct arena metadata;
    struct cluster_store store;
    struct sql_context context = sql_txn_local_context(txn, &metadata, err);
    struct lake_load load = {&context, &store.store, scan};
    lake_arena_init(&context, &metadata);
    cluster_store_open(&store, &txn->runtime);
    bool ok = load_table(&load) && check_zone_is_known(&load, err);
    if (ok) {
        tell_notices(txn, &load);
        scan->path = arena_strdup(arena, scan->path);
        scan->schema.definitions = copy_bytes(arena, scan->schema.definitions);
        scan->schema.name_mapping = copy_bytes(arena, scan->schema.name_mapping);
    }
    cluster_store_close(&store);
    arena_deinit(&metadata);
    *out_rows = MAX(load.rows, 0.0);
    context.arena = arena;
    return ok && lake_schema_parse(&context, scan->kind, &scan->schema);
}

struct lister {
    struct splitter splitter;
    struct arena scratch;
};

static struct bytes encode_split(const void *ctx, uint64_t start, uint64_t end, struct arena *arena)
{
    const struct lake_file *file = ctx;
    struct buf out = {0};
    buf_put_varint(&out, start);
    buf_put_varint(&out, end);
    buf_put_lp(&out, bytes_str(file->path));
    buf_put_lp(&out, file->deletes.n != 0 ? file->stated_path : BYTES_LIT(""));
    buf_put_varint(&out, (uint64_t)file->size);
    buf_put_varint(&out, (uint64_t)file->rows);
    buf_put_lp(&out, file->constants);
    buf_put_lp(&out, file->deletes);
    return take_buf(&out, arena);
}

static bool add_file(void *ctx, const struct lake_file *file)
{
    struct lister *lister = ctx;
    struct input input = {.size = (uint64_t)file->size};
    arena_reset(&lister->scratch);
    return files_resolve(lister->splitter.client, &lister->scratch, file->path, 0, &input.name,
                         lister->splitter.context->error) &&
           splitter_add(&lister->splitter, &input, encode_split, file);
}

/* Another table may have taken the path since the statement was bound, and the readers use the schema of that time. */
static bool list_splits(struct sql_txn *txn, struct bytes description, struct arena *arena, struct split **out,
                        size_t *out_count, struct sql_error *err)
{
    struct arena metadata, splits;
    struct sql_context context = sql_txn_local_context(txn, &metadata, err), lasting = context;
    struct cluster_store store;
    struct lake_scan scan;
    lake_arena_init(&context, &metadata);
    arena_init(lasting.arena = &splits, LAKE_MEMORY_BYTES_MAX);
    cluster_store_open(&store, &txn->runtime);
    bool ok = decode_scan(&context, description, &scan);
    struct lake_schema bound = scan.schema;
    struct lister lister = {{&lasting, &store.client, scan.split_bytes, FOOTERS_READ_MAX}};
    ok = ok && load_table(&(struct lake_load){&context, &store.store, &scan, add_file, &lister}) &&
         ((bytes_equal(bound.definitions, scan.schema.definitions) && bound.matching == scan.schema.matching &&
           bound.shown_count == scan.schema.shown_count) ||
          sql_fail(err, "40001", "%s has been replaced since the query began", scan.path));
    cluster_store_close(&store);
    arena_deinit(&lister.scratch);
    arena_deinit(&metadata);
    arena_adopt(arena, &splits);
    *out = lister.splitter.splits;
    *out_count = lister.splitter.count;
    return ok;
}

/* ---- reading a split ---- */

struct split_state {
    struct arena arena, batch_arena;
    struct cluster_store store;
    struct lake_scan scan;
    struct lake_file file;
    struct lake_reader *reader;
};

static void close_split(void *ctx)
{
    struct split_state *state = ctx;
    lake_reader_close(state->reader);
    cluster_store_close(&state->store);
    arena_deinit(&state->batch_arena);
    arena_deinit(&state->arena);
    mem_free(state);
}

static bool open_split(struct sql_runtime *runtime, struct bytes description, struct bytes split, const bool *wanted,
                       void **out_reader, struct sql_error *err)
{
    struct split_state *state = mem_zalloc(sizeof *state);
    struct sql_context context = runtime_local_context(runtime, &state->arena, err);
    struct lake_file *file = &state->file;
    struct reader in = reader_of(split);
    lake_arena_init(&context, &state->arena);
    cluster_store_open(&state->store, runtime);
    uint64_t start = reader_varint(&in), end = reader_varint(&in);
    file->path = arena_string(&state->arena, reader_lp(&in));
    file->stated_path = reader_lp(&in);
    file->size = (int64_t)reader_varint(&in);
    file->rows = (int64_t)reader_varint(&in);
    file->constants = reader_lp(&in);
    file->deletes = reader_lp(&in);
    bool ok = (reader_done(&in) || sql_fail(err, "XX000", "a split of a lake table can't be decoded")) &&
              decode_scan(&context, description, &state->scan) &&
              lake_reader_open(&context, &state->store.store, &state->scan, file, start, end, wanted, &state->reader);
    if (ok) *out_reader = state;
    else close_split(state);
    return ok;
}

/* For the planner's samples. */
static bool read_values(void *ctx, const struct value **columns, size_t *out_count, struct sql_error *err)
{
    struct split_state *state = ctx;
    struct sql_context context = runtime_local_context(state->store.client.runtime, &state->batch_arena, err);
    arena_reset(&state->batch_arena);
    return lake_reader_next(state->reader, &context, columns, out_count);
}

static bool read_packed(void *ctx, struct packed_column *columns, size_t *out_count, struct sql_error *err)
{
    struct split_state *state = ctx;
    struct sql_context context = runtime_local_context(state->store.client.runtime, &state->batch_arena, err);
    arena_reset(&state->batch_arena);
    if (!lake_reader_next_packed(state->reader, &context, columns, out_count)) return false;
    char text[NOTICE_BYTES];
    for (enum notice_kind kind = 0; kind < NOTICE_KIND_COUNT; kind++)
        if (notices_take(lake_reader_notices(state->reader), kind, STYLE_SQL, text))
            runtime_notice(state->store.client.runtime, "NOTICE", "00000", "%s: %s", state->file.path, text);
    return true;
}

const struct split_source lake_source = {"Lake Scan", list_splits, open_split, read_values, close_split, read_packed};
