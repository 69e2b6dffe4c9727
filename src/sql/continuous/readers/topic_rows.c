/* topic_rows.c - turns the records of a topic into rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/readers/topic_rows.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "scalar/func/types/json_populate.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/state/state.h"

enum { PAGE_VALUES = 16384, PAGE_BYTES = 4 << 20, HEADERS_MAX = 10000 };

static bool read_bytes(struct sql_context *context, const struct stream_column *column, struct bytes bytes,
                       struct value *out)
{
    if (bytes.p == NULL) return true;
    bytes = bytes_in_arena(context->arena, bytes);
    if (column->type != TYPE_BYTEA) return value_from_text(context, column->type, column->typmod, bytes, out);
    *out = value_bytes(bytes);
    return true;
}

static bool read_headers(struct sql_context *context, struct bytes headers, struct value *out)
{
    struct jsonb_writer writer = {0};
    struct jsonb_container object = jsonb_open(&writer, JSON_KIND_OBJECT);
    struct reader in = reader_of(headers);
    struct bytes name, value;
    bool ok = true;
    for (size_t count = 1; topic_record_next_header(&in, &name, &value); count++) {
        ok = (count <= HEADERS_MAX ||
              sql_fail(context->error, "22023", "a record has more than %d headers", HEADERS_MAX)) &&
             sql_check_utf8(name, context->error) && sql_check_utf8(value, context->error);
        if (!ok) break;
        jsonb_member(&writer, name);
        if (value.p != NULL) jsonb_put_string(&writer, value);
        else jsonb_put_constant(&writer, JSON_KIND_NULL);
    }
    jsonb_close(&writer, object);
    return jsonb_finish(context, ok, &writer, out);
}

/* ---- members ----
 *
 * Only the syntax of a value is checked as a whole. JSON can hold what jsonb can't, such as \u0000, and that must not matter in a
 * member that nothing takes. */

struct wanted_member {
    struct bytes name;
    struct bytes json; /* empty: the object has none */
    bool is_exact;
};

static void offer_member(struct wanted_member *wanted, size_t count, struct bytes key, struct bytes json)
{
    for (size_t i = 0; i < count; i++) {
        if (!bytes_equal(wanted[i].name, key)) continue;
        wanted[i].json = json;
        wanted[i].is_exact = true;
        return;
    }
    for (size_t i = 0; i < count; i++)
        if (!wanted[i].is_exact && is_name_in_any_case(wanted[i].name, key)) wanted[i].json = json;
}

static bool find_members(struct sql_context *context, struct bytes object, struct wanted_member *wanted, size_t count)
{
    struct bytes key, json;
    for (size_t at = 0; json_text_next(object, &at, &key, &json);) {
        if (json_text_unquote(context, key, &key)) offer_member(wanted, count, key, json);
        else if (!is_malformed_input(context->error)) return false;
        if (!sql_work(context, count)) return false;
    }
    return true;
}

/* Writes what a value of this type takes of the JSON: of an object for a composite type, its fields under their own names. */
static bool put_wanted(struct sql_context *context, uint32_t type, struct bytes json, struct jsonb_writer *writer)
{
    enum json_kind kind = json_text_kind(json);
    uint32_t element = type_is_array(type) ? type_element(type) : type;
    if (kind < JSON_KIND_ARRAY || !type_is_row(element) || element == TYPE_RECORD)
        return jsonb_put_parsed(context, writer, json);
    struct jsonb_container container = jsonb_open(writer, kind);
    if (kind == JSON_KIND_ARRAY) {
        struct bytes key, item;
        for (size_t at = 0; json_text_next(json, &at, &key, &item);) {
            jsonb_member(writer, key);
            if (!sql_work(context, item.n) || !put_wanted(context, type, item, writer)) return false;
        }
    } else {
        struct row_type row;
        if (!row_type_find(context, element, &row)) return false;
        struct wanted_member *wanted = mem_zalloc(row.count * sizeof *wanted);
        for (size_t i = 0; i < row.count; i++) wanted[i].name = bytes_str(row.fields[i].name);
        bool ok = find_members(context, json, wanted, row.count);
        for (size_t i = 0; ok && i < row.count; i++) {
            if (wanted[i].json.n == 0) continue;
            jsonb_member(writer, wanted[i].name);
            ok = put_wanted(context, row.fields[i].type, wanted[i].json, writer);
        }
        mem_free(wanted);
        if (!ok) return false;
    }
    jsonb_close(writer, container);
    return true;
}

static bool split_value(struct sql_context *context, const struct stream_description *description, struct bytes text,
                        struct wanted_member *out)
{
    for (size_t c = 0; c < description->column_count; c++)
        out[c] = (struct wanted_member){description->columns[c].name};
    if (text.p == NULL) return true;
    if (!sql_check_utf8(text, context->error) || !json_validate(context, text)) return false;
    text = text_trim(text);
    if (json_text_kind(text) != JSON_KIND_OBJECT)
        return sql_fail(context->error, "22023", "the value of a record is not a JSON object");
    return find_members(context, text, out, description->column_count);
}

/* Of valid JSON. Such a number is printed as it is written, so it need not become jsonb first. */
static bool is_natural_number(struct bytes json)
{
    for (size_t i = 0; i < json.n; i++)
        if (!ascii_is_digit(json.p[i])) return false;
    return true;
}

static bool read_member(struct sql_context *context, const struct stream_column *column, struct bytes json,
                        struct last_field *last, struct value *out)
{
    struct jsonb_writer writer = {0};
    struct value parsed;
    if (json.n == 0) return true;
    if ((column->type == TYPE_INT4 || column->type == TYPE_INT8 || column->type == TYPE_INT2) &&
        is_natural_number(json))
        return value_from_text(context, column->type, column->typmod, json, out);
    if (json_text_kind(json) == JSON_KIND_NULL) return true;
    if (json_text_kind(json) == JSON_KIND_STRING && column->type != TYPE_JSONB && column->type != TYPE_JSON)
        return json_text_unquote(context, bytes_in_arena(context->arena, json), &json) &&
               stream_read_field(context, column, json, last, out);
    if (!jsonb_finish(context, put_wanted(context, column->type, json, &writer), &writer, &parsed)) return false;
    struct buf formatted = {0};
    struct row_field field = {"", column->type, column->typmod};
    bool ok = jsonb_format(context, value_view(parsed), &formatted) &&
              value_from_json(context, &field, value_null(), bytes_in_arena(context->arena, buf_view(&formatted)), out);
    buf_deinit(&formatted);
    return ok;
}

/* ---- rows ---- */

struct page {
    const enum topic_part *parts;  /* of each column */
    struct value *values;          /* values[column * capacity + row] */
    struct wanted_member *members; /* of each column, in the record at hand */
    struct last_field *last;       /* of each column */
    size_t capacity, count;
};

/* On failure, *column is the one that could not be read. */
static bool read_record(const struct topic_rows *rows, struct sql_context *context, const struct topic_record *record,
                        const struct page *page, size_t *column)
{
    bool is_split = false;
    for (*column = 0; *column < rows->description.column_count; ++*column) {
        const struct stream_column *wanted = &rows->description.columns[*column];
        struct value *out = &page->values[*column * page->capacity + page->count];
        bool ok = true;
        *out = value_null();
        switch (page->parts[*column]) {
        case TOPIC_PART_PARTITION: *out = value_int(rows->reader.partition); break;
        case TOPIC_PART_OFFSET: *out = value_int(record->offset); break;
        case TOPIC_PART_TIME:
            ok = record->time_ms == -1 ||
                 timestamp_result(context, (__int128)record->time_ms * 1000 - SQL_EPOCH_UNIX_US, out);
            break;
        case TOPIC_PART_KEY: ok = read_bytes(context, wanted, record->key, out); break;
        case TOPIC_PART_VALUE: ok = read_bytes(context, wanted, record->value, out); break;
        case TOPIC_PART_HEADERS: ok = read_headers(context, record->headers, out); break;
        case TOPIC_PART_MEMBER:
            is_split = is_split || split_value(context, &rows->description, record->value, page->members);
            ok = is_split && read_member(context, wanted, page->members[*column].json, &page->last[*column], out);
            break;
        }
        if (!ok) return false;
    }
    return true;
}

static bool blame_record(const struct topic_rows *rows, int64_t offset, size_t column, struct sql_error *err)
{
    struct bytes name = rows->description.columns[column].name;
    snprintf(err->context, sizeof err->context, "topic \"%.100s\", partition %u, offset %" PRId64 ", column \"%.*s\"",
             rows->reader.topic.name, rows->reader.partition, offset, (int)name.n, (const char *)name.p);
    return is_malformed_input(err) &&
           sql_hint(err, "Give read_topic the argument on_error => 'skip'. A continuous view sets such "
                         "records aside after ALTER MATERIALIZED VIEW with SET (on_error = 'skip').");
}

static bool skip_record(struct topic_rows *rows, const struct topic_record *record, size_t column,
                        struct sql_error *err)
{
    const struct record_tracking *tracking = &rows->tracking;
    if (!is_malformed_input(err) || (!rows->description.skips_malformed && tracking->set_aside == NULL))
        return blame_record(rows, record->offset, column, err);
    rows->skipped++;
    return tracking->set_aside == NULL ||
           tracking->set_aside(tracking->ctx, (struct position){rows->reader.partition, (uint64_t)record->offset},
                               record->value);
}

bool topic_rows_next(struct topic_rows *rows, struct sql_context *context, const struct value **columns,
                     size_t *out_count)
{
    size_t width = rows->description.column_count;
    enum topic_part *parts = ARENA_ARRAY(context->arena, enum topic_part, width);
    struct page page = {parts, .capacity = MAX(PAGE_VALUES / width, (size_t)1)};
    page.members = ARENA_ARRAY(context->arena, struct wanted_member, width);
    page.last = ARENA_ARRAY(context->arena, struct last_field, width);
    page.values = arena_alloc(context->arena, page.capacity * width * sizeof *page.values);
    for (size_t c = 0; c < width; c++) {
        parts[c] = topic_part_named(rows->description.columns[c].name);
        columns[c] = page.values + c * page.capacity;
    }
    struct record_tracking *tracking = &rows->tracking;
    if (tracking->wants_positions)
        tracking->positions = arena_alloc(context->arena, page.capacity * sizeof(struct position));
    size_t bytes_max = context->arena->bytes + PAGE_BYTES;
    for (bool found = true; found && page.count < page.capacity && context->arena->bytes < bytes_max;) {
        struct topic_record record;
        size_t column;
        if (!topic_reader_next(&rows->reader, &record, &found, context->error)) return false;
        rows->round_has_ended = !found;
        if (!found) break;
        if (tracking->wants_positions)
            tracking->positions[page.count] = (struct position){rows->reader.partition, (uint64_t)record.offset};
        if (read_record(rows, context, &record, &page, &column)) page.count++;
        else if (!skip_record(rows, &record, column, context->error)) return false;
    }
    *out_count = page.count;
    return true;
}

/* ---- in plain queries: one round takes everything ---- */

struct query_reader {
    struct topic_rows rows;
    struct arena arena, page_arena;
};

/* A reader on a worker is no part of the transaction, so the client's session reads the heads that the commit is to validate. */
static bool read_heads_for_commit(struct sql_txn *txn, const struct topic *topic, struct sql_error *err)
{
    struct topic_reader reader;
    bool ok = topic_reader_open_at_snapshot(&reader, &txn->runtime, topic, false, err);
    topic_reader_close(&reader);
    return ok;
}

/* The split is: whether cairn.as_of is set u8 | the topic's table u32, id u64 and number of partitions u32 | its name. */
static bool list_splits(struct sql_txn *txn, struct bytes encoded, struct arena *arena, struct split **out,
                        size_t *out_count, struct sql_error *err)
{
    struct stream_description description;
    struct topic topic;
    *out = ARENA_NEW(arena, struct split);
    (*out)->node_id = engine_node_id(txn->engine);
    *out_count = 1;
    if (!stream_description_decode(encoded, arena, &description, err) ||
        !branch_resolve(&txn->runtime, BRANCH_TOPIC, BRANCH_READS, &description.name.key, err) ||
        !topic_open_at_snapshot(txn, description.name.key, &topic, err))
        return false;
    struct buf split = {0};
    buf_put_u8(&split, txn->settings->as_of[0] != 0);
    buf_put_u32(&split, topic.table);
    buf_put_u64(&split, topic.id);
    buf_put_u32(&split, topic.partition_count);
    buf_put_text(&split, topic.name);
    (*out)->bytes = bytes_in_arena(arena, buf_view(&split));
    buf_deinit(&split);
    return txn->settings->isolation != SQL_SERIALIZABLE || read_heads_for_commit(txn, &topic, err);
}

static bool open_topic(struct topic_rows *rows, struct sql_runtime *runtime, struct bytes split, struct sql_error *err)
{
    struct reader in = reader_of(split);
    bool needs_history = reader_u8(&in) != 0;
    struct topic topic = {.table = reader_u32(&in)};
    topic.id = reader_u64(&in);
    topic.partition_count = reader_u32(&in);
    struct bytes name = reader_bytes(&in, reader_left(&in));
    if (in.failed || !topic_is_name(name) || topic.partition_count > TOPIC_PARTITIONS_MAX)
        return sql_fail(err, "XX000", "a split of a topic can't be decoded");
    memcpy(topic.name, name.p, name.n);
    return topic_reader_open_at_snapshot(&rows->reader, runtime, &topic, needs_history, err);
}

static void close_reader(void *ctx)
{
    struct query_reader *reader = ctx;
    topic_reader_close(&reader->rows.reader);
    arena_deinit(&reader->page_arena);
    arena_deinit(&reader->arena);
    mem_free(reader);
}

static bool open_reader(struct sql_runtime *runtime, struct bytes encoded, struct bytes split, const bool *wanted,
                        void **out_reader, struct sql_error *err)
{
    struct query_reader *reader = mem_zalloc(sizeof *reader);
    struct topic_rows *rows = &reader->rows;
    if (!stream_description_decode(encoded, &reader->arena, &rows->description, err) ||
        !open_topic(rows, runtime, split, err)) {
        close_reader(reader);
        return false;
    }
    *out_reader = reader;
    return true;
}

static bool next_rows(void *ctx, const struct value **columns, size_t *out_count, struct sql_error *err)
{
    struct query_reader *reader = ctx;
    struct topic_rows *rows = &reader->rows;
    struct sql_context context = runtime_local_context(rows->reader.runtime, &reader->page_arena, err);
    for (*out_count = 0; *out_count == 0 && !rows->round_has_ended;) {
        arena_reset(&reader->page_arena);
        if (!topic_rows_next(rows, &context, columns, out_count)) return false;
    }
    if (rows->round_has_ended && rows->skipped != 0) {
        runtime_notice(rows->reader.runtime, "NOTICE", "00000", "malformed records of the topic were skipped: %" PRIu64,
                       rows->skipped);
        rows->skipped = 0;
    }
    return true;
}

const struct split_source topic_source = {.name = TOPIC_SOURCE_NAME,
                                          .list = list_splits,
                                          .open = open_reader,
                                          .next = next_rows,
                                          .close = close_reader,
                                          .takes_no_conditions = true};
