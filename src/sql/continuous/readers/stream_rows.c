/* stream_rows.c - turns the entries of a stream into rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/readers/stream_rows.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "base/mem.h"
#include "scalar/value/datetime.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/txn/txn.h"

enum { PAGE_ENTRIES = 8192 };

/* Producers tend to keep one order of fields, so the search begins after the column that was found last. */
static bool find_column(const struct stream_description *description, struct bytes name, size_t *column)
{
    for (size_t tried = 0; tried < description->column_count; tried++) {
        if (++*column >= description->column_count) *column = 0;
        if (bytes_equal(description->columns[*column].name, name)) return true;
    }
    return false;
}

struct found_field {
    struct bytes text;
    bool exists, is_exact;
};

struct page_layout {
    struct value *values; /* values[column * capacity + row] */
    size_t capacity;
    size_t id_column, time_column; /* or SIZE_MAX */
    struct found_field *fields;    /* of each column, in the entry at hand */
    struct last_field *last;       /* of each column */
};

bool is_name_in_any_case(struct bytes name, struct bytes given)
{
    return name.n == given.n && strncasecmp((const char *)name.p, (const char *)given.p, name.n) == 0;
}

/* Times are slow to parse, and the events of a busy source often have the same one. */
bool stream_read_field(struct sql_context *context, const struct stream_column *column, struct bytes text,
                       struct last_field *last, struct value *out)
{
    bool is_time = column->type == TYPE_TIMESTAMP || column->type == TYPE_TIMESTAMPTZ || column->type == TYPE_DATE;
    if (is_time && last->text.p != NULL && bytes_equal(text, last->text)) {
        *out = last->value;
        return true;
    }
    if (!value_from_text(context, column->type, column->typmod, text, out)) return false;
    if (is_time) *last = (struct last_field){text, *out};
    return true;
}

/* On failure, *column is the one that could not be read. */
static bool read_entry(const struct stream_description *description, struct sql_context *context,
                       struct stream_entry *entry, const struct page_layout *page, size_t row, size_t *column)
{
    struct value *values = page->values + row;
    memset(page->fields, 0, description->column_count * sizeof *page->fields);
    *column = description->column_count;
    for (size_t i = 0; i < entry->field_count; i++) {
        struct bytes name = stream_next_field(&entry->fields), text = stream_next_field(&entry->fields);
        bool is_exact = find_column(description, name, column);
        if (is_exact) page->fields[*column] = (struct found_field){text, true, true};
        for (size_t c = 0; !is_exact && c < description->column_count; c++)
            if (!page->fields[c].is_exact && is_name_in_any_case(description->columns[c].name, name))
                page->fields[c] = (struct found_field){text, true, false};
    }
    for (*column = 0; *column < description->column_count; ++*column) {
        const struct stream_column *wanted = &description->columns[*column];
        struct value *out = &values[*column * page->capacity];
        *out = value_null();
        if (!page->fields[*column].exists || *column == page->id_column || *column == page->time_column) continue;
        if (!stream_read_field(context, wanted, page->fields[*column].text, &page->last[*column], out)) return false;
    }
    if (page->id_column != SIZE_MAX) values[page->id_column * page->capacity] = value_bytes(entry->id);
    *column = page->time_column;
    return *column == SIZE_MAX || timestamp_result(context, (__int128)entry->time_ms * 1000 - SQL_EPOCH_UNIX_US,
                                                   &values[*column * page->capacity]);
}

static size_t column_named(const struct stream_description *description, struct bytes name)
{
    size_t column = 0;
    return find_column(description, name, &column) ? column : SIZE_MAX;
}

static bool blame_entry(const struct stream_description *description, const struct stream_entry *entry, size_t column,
                        struct sql_error *err)
{
    struct bytes key = description->name.key, name = description->columns[column].name;
    snprintf(err->context, sizeof err->context, "stream \"%.*s\", entry %.*s, field \"%.*s\"",
             (int)MIN(key.n, (size_t)NAME_BYTES_MAX), (const char *)key.p, (int)entry->id.n, (const char *)entry->id.p,
             (int)name.n, (const char *)name.p);
    return sql_hint(
        err, "Delete the entry with XDEL, or give read_stream the argument on_error => 'skip'. A continuous view "
             "sets such entries aside after ALTER MATERIALIZED VIEW with SET (on_error = 'skip').");
}

bool is_malformed_input(const struct sql_error *err)
{
    return strncmp(err->sqlstate, "22", 2) == 0 || strncmp(err->sqlstate, "23", 2) == 0 ||
           strncmp(err->sqlstate, "54", 2) == 0;
}

/* The record is the entry's fields, as a JSON object. */
static bool set_entry_aside(const struct stream_rows *rows, struct reader fields, size_t field_count)
{
    struct buf record = {0};
    if (rows->tracking.set_aside == NULL) return true;
    buf_put_u8(&record, '{');
    for (size_t i = 0; i < 2 * field_count; i++) {
        if (i != 0) buf_put_text(&record, i % 2 == 0 ? ", " : ": ");
        json_quote(stream_next_field(&fields), &record);
    }
    buf_put_u8(&record, '}');
    bool ok = rows->tracking.set_aside(rows->tracking.ctx, rows->reader.position, buf_view(&record));
    buf_deinit(&record);
    return ok;
}

bool stream_rows_next(struct stream_rows *rows, struct sql_context *context, const struct value **columns,
                      size_t *out_count)
{
    const struct stream_description *description = &rows->description;
    struct stream_entry entry;
    if (!stream_read_page(&rows->reader, MAX(PAGE_ENTRIES / (1 + description->column_count / 16), 1), context->error))
        return false;
    struct page_layout page = {.capacity = rows->reader.entries_left,
                               .id_column = column_named(description, BYTES_LIT(STREAM_ID_COLUMN)),
                               .time_column = column_named(description, BYTES_LIT(STREAM_TIME_COLUMN))};
    page.fields = ARENA_ARRAY(context->arena, struct found_field, description->column_count);
    page.last = ARENA_ARRAY(context->arena, struct last_field, description->column_count);
    page.values = arena_alloc(context->arena, page.capacity * description->column_count * sizeof *page.values);
    for (size_t c = 0; c < description->column_count; c++) columns[c] = page.values + c * page.capacity;
    struct record_tracking *tracking = &rows->tracking;
    bool skips = description->skips_malformed || tracking->set_aside != NULL;
    if (tracking->wants_positions) tracking->positions = ARENA_ARRAY(context->arena, struct position, page.capacity);
    *out_count = 0;
    while (stream_next_entry(&rows->reader, &entry)) {
        struct reader fields = entry.fields;
        size_t column;
        if (tracking->wants_positions) tracking->positions[*out_count] = rows->reader.position;
        if (read_entry(description, context, &entry, &page, *out_count, &column)) ++*out_count;
        else if (!skips || !is_malformed_input(context->error))
            return blame_entry(description, &entry, column, context->error);
        else if (set_entry_aside(rows, fields, entry.field_count)) rows->skipped++;
        else return false;
    }
    return true;
}

/* ---- in plain queries ---- */

struct query_reader {
    struct stream_rows rows;
    struct arena arena, page_arena;
};

static bool list_splits(struct sql_txn *txn, struct bytes encoded, struct arena *arena, struct split **out,
                        size_t *out_count, struct sql_error *err)
{
    struct stream_description description;
    *out = ARENA_NEW(arena, struct split);
    (*out)->node_id = engine_node_id(txn->engine);
    *out_count = 1;
    bool at_snapshot = false;
    bool ok = stream_description_decode(encoded, arena, &description, err) &&
              stream_check_privilege(txn, description.name, err) &&
              stream_choose_moment(txn, description.name, &at_snapshot, err);
    if (at_snapshot) (*out)->bytes = BYTES_LIT("at the snapshot"); /* a worker does not know the isolation level */
    return ok;
}

static void close_reader(void *ctx)
{
    struct query_reader *reader = ctx;
    stream_reader_deinit(&reader->rows.reader);
    arena_deinit(&reader->page_arena);
    arena_deinit(&reader->arena);
    mem_free(reader);
}

static bool open_reader(struct sql_runtime *runtime, struct bytes encoded, struct bytes split, const bool *wanted,
                        void **out_reader, struct sql_error *err)
{
    struct query_reader *reader = mem_zalloc(sizeof *reader);
    if (!stream_description_decode(encoded, &reader->arena, &reader->rows.description, err)) {
        close_reader(reader);
        return false;
    }
    reader->rows.reader = (struct stream_reader){
        .runtime = runtime, .name = reader->rows.description.name, .at_snapshot = split.n != 0};
    *out_reader = reader;
    return true;
}

static bool next_rows(void *ctx, const struct value **columns, size_t *out_count, struct sql_error *err)
{
    struct query_reader *reader = ctx;
    struct stream_rows *rows = &reader->rows;
    struct sql_context context = runtime_local_context(rows->reader.runtime, &reader->page_arena, err);
    for (*out_count = 0; *out_count == 0 && !rows->reader.at_end;) {
        arena_reset(&reader->page_arena);
        if (!stream_rows_next(rows, &context, columns, out_count)) return false;
    }
    if (rows->reader.at_end && rows->skipped != 0) {
        runtime_notice(rows->reader.runtime, "NOTICE", "00000",
                       "malformed entries of the stream were skipped: %" PRIu64, rows->skipped);
        rows->skipped = 0;
    }
    return true;
}

const struct split_source stream_source = {.name = STREAM_SOURCE_NAME,
                                           .list = list_splits,
                                           .open = open_reader,
                                           .next = next_rows,
                                           .close = close_reader,
                                           .takes_no_conditions = true};
