/* split_reader.c - matches a file's columns with those of the scan, and converts its values.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/files/split_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "base/mem.h"
#include "format/parquet/parquet.h"
#include "scalar/value/jsonb.h"
#include "sql/catalog/txn/runtime.h"
#include "sql/files/text_records.h"

enum { ROWS_MAX = 1024, BATCH_BYTES = 4 << 20 };
#define ABSENT SIZE_MAX

struct split_reader {
    struct sql_runtime *runtime;
    struct arena arena, batch_arena;
    struct file_scan scan;
    struct file_split split;
    struct input_client client;
    struct input_reader input;
    struct value **values; /* ROWS_MAX for each column of the scan; NULL where it is not read */

    /* The columns that are read from the records: their positions in the scan, and in the file. */
    size_t *targets, *sources, count;
    size_t *left_out, left_out_count; /* CSV: the positions of the fields without a name that are no columns */

    struct text_records records;
    bool checks_members;  /* JSON: a member that is no column is an error */
    struct buf plain;     /* one value, rewritten in the notation that SQL reads */
    struct value *errors; /* the column FROM_ERROR */
    bool *has_warned;     /* for each column of the scan: of a value that its type may change */
    uint64_t skipped;
    const char *first_skipped;

    struct parquet_file parquet;
    size_t next_group;
    struct parquet_reader *group;
    struct value **outputs; /* for each target */
};

/* ---- splits and paths ---- */

struct bytes file_split_encode(const struct file_split *split, struct arena *arena)
{
    struct buf out = {0};
    buf_put_lp(&out, bytes_str(split->input.name.bucket));
    buf_put_lp(&out, bytes_str(split->input.name.path));
    buf_put_lp(&out, bytes_str(split->input.etag));
    buf_put_varint(&out, split->input.size);
    buf_put_varint(&out, split->start);
    buf_put_varint(&out, split->end);
    struct bytes encoded = bytes_of(arena_copy(arena, out.p, out.n), out.n);
    buf_deinit(&out);
    return encoded;
}

static bool file_split_decode(struct bytes encoded, struct arena *arena, struct file_split *out, struct sql_error *err)
{
    struct reader in = reader_of(encoded);
    out->input.name.bucket = arena_string(arena, reader_lp(&in));
    out->input.name.path = arena_string(arena, reader_lp(&in));
    out->input.etag = arena_string(arena, reader_lp(&in));
    out->input.size = reader_varint(&in);
    out->start = reader_varint(&in);
    out->end = reader_varint(&in);
    return (reader_done(&in) && out->start < out->end && out->end <= out->input.size) ||
           sql_fail(err, "XX000", "a split of a file can't be decoded");
}

/* SQL folds the names that a query declares to lower case. */
static bool names_match(const struct file_scan *scan, const char *column, struct bytes name)
{
    return scan->declared ? strlen(column) == name.n && strncasecmp(column, (const char *)name.p, name.n) == 0
                          : bytes_equal(bytes_str(column), name);
}

static bool columns_differ(struct sql_error *err, const char *name, bool is_missing)
{
    sql_error_set(err, "22P04", is_missing ? "column \"%s\" is missing" : "column \"%s\" is not in the first file",
                  name);
    return sql_hint(err, "Give union_by_name => true to read files whose columns differ.");
}

/* A cast would take the month first, although nothing has shown that order. */
static bool would_guess_order(const struct sql_context *context, const struct file_scan *scan,
                              const struct file_column *column, struct bytes text)
{
    bool is_date = column->type == TYPE_DATE || column->type == TYPE_TIMESTAMP || column->type == TYPE_TIMESTAMPTZ;
    return is_date && column->notation == NOTATION_PLAIN && day_order_of(text) == DAY_ORDER_OPEN &&
           !file_scan_casts_any_date(scan, context);
}

static bool read_directory_value(struct sql_context *context, const struct file_scan *scan,
                                 const struct file_column *column, struct value *value)
{
    if (would_guess_order(context, scan, column, value_view(*value)))
        return sql_fail(
            context->error, "22007",
            "column \"%s\": the date could begin with the day or the month: read it as text, and use to_date",
            column->name);
    return value_from_text(context, column->type, column->typmod, value_view(*value), value);
}

bool file_path_values(struct sql_context *context, const struct file_scan *scan, const struct input *input,
                      struct value *out)
{
    for (size_t i = 0; i < scan->column_count; i++) {
        const struct file_column *column = &scan->columns[i];
        const char *path = input->name.path, *key;
        bool found = false;
        out[i] = value_null();
        if (column->origin == FROM_FILE_NAME)
            out[i] = value_string(arena_printf(context->arena, NAME_FORMAT, NAME_ARGS(input->name)));
        if (column->origin != FROM_DIRECTORY) continue;
        while (!found && input_next_directory(context->arena, &path, &key, &out[i]))
            found = names_match(scan, column->name, bytes_str(key));
        if (!found) out[i] = value_null();
        if ((!found && !scan->union_by_name && !columns_differ(context->error, column->name, true)) ||
            (!out[i].null && !read_directory_value(context, scan, column, &out[i])))
            return input_blame(input, 0, context->error);
    }
    return true;
}

/* ---- matching columns ---- */

static size_t find_name(const struct file_scan *scan, const char *column, const char *const *names, size_t count,
                        const bool *taken)
{
    for (size_t i = 0; i < count; i++)
        if (!taken[i] && strcmp(names[i], column) == 0) return i;
    for (size_t i = 0; scan->declared && i < count; i++)
        if (!taken[i] && names_match(scan, column, bytes_str(names[i]))) return i;
    return ABSENT;
}

static void add_target(struct split_reader *reader, size_t target, size_t source)
{
    if (reader->values[target] == NULL || source == ABSENT) return;
    reader->outputs[reader->count] = reader->values[target];
    reader->targets[reader->count] = target;
    reader->sources[reader->count++] = source;
}

static bool match_columns(struct split_reader *reader, const char *const *names, size_t count, struct sql_error *err)
{
    const struct file_scan *scan = &reader->scan;
    bool *taken = ARENA_ARRAY(&reader->arena, bool, count);
    bool by_position = scan->format == FILE_TEXT ||
                       (scan->format == FILE_CSV && scan->declared && !reader->records.csv.has_header);
    for (size_t i = 0, position = 0; i < scan->column_count; i++) {
        if (scan->columns[i].origin != FROM_RECORD) continue;
        size_t source = !by_position       ? find_name(scan, scan->columns[i].name, names, count, taken)
                        : position < count ? position++
                                           : ABSENT;
        if (source == ABSENT && !scan->union_by_name) return columns_differ(err, scan->columns[i].name, true);
        if (source != ABSENT) taken[source] = true;
        add_target(reader, i, source);
    }
    for (size_t i = 0; !scan->declared && i < count; i++) {
        if (taken[i]) continue;
        if (scan->format != FILE_CSV || !reader->records.csv.unnamed[i]) return columns_differ(err, names[i], false);
        reader->left_out = arena_grow(&reader->arena, reader->left_out, reader->left_out_count,
                                      sizeof *reader->left_out);
        reader->left_out[reader->left_out_count++] = i;
    }
    return true;
}

/* ---- notices ---- */

/* The line is that of the split, or 0. Only an error is worth counting the lines before a split. */
static void tell(struct split_reader *reader, bool warns, uint64_t line, const char *text)
{
    char place[80] = "";
    uint64_t start = reader->records.start;
    if (line != 0 && start == 0) snprintf(place, sizeof place, ", line %" PRIu64, line);
    else if (line != 0) snprintf(place, sizeof place, ", line %" PRIu64 " after byte %" PRIu64, line, start);
    runtime_notice(reader->runtime, warns ? "WARNING" : "NOTICE", warns ? "01000" : "00000", NAME_FORMAT "%s: %s",
                   NAME_ARGS(reader->split.input.name), place, text);
}

/* This follows each batch, as a query may stop early. Inference has told of the header, once for all files. */
static void tell_notices(struct split_reader *reader, struct notices *notices)
{
    char text[NOTICE_BYTES];
    for (enum notice_kind kind = 0; kind < NOTICE_KIND_COUNT; kind++)
        if (kind != NOTICE_HEADER_GUESSED && kind != NOTICE_NO_HEADER && notices_take(notices, kind, STYLE_SQL, text))
            tell(reader, kind == NOTICE_TOTAL, notices->first[kind].line, text);
}

/* The value is of the column's kind, but inference would not have given it that type. */
static void warn_of_change(struct split_reader *reader, const struct file_column *column,
                           const struct record_field *field, struct value_reading found)
{
    char excerpt[48];
    bool *has_warned = &reader->has_warned[column - reader->scan.columns], is_time = column_type_is_time(found.type);
    const char *change = NULL;
    if (found.may_change && field->kind != FIELD_NUMBER)
        change = is_time ? "may change when they are read as timestamps" : "could be codes, and are read as numbers";
    else if (is_time && column->type == TYPE_TIMESTAMPTZ && found.type != COLUMN_TIMESTAMPTZ)
        change = "are read in the session's time zone";
    else if (!is_time && field->kind == FIELD_STRING) change = "are strings, and are read as the column's type";
    if (change == NULL || *has_warned) return;
    *has_warned = true;
    tell(reader, true, reader->records.line,
         arena_printf(&reader->batch_arena, "column \"%s\": values such as \"%s\" %s", column->name,
                      text_excerpt(field->value, excerpt), change));
}

/* ---- CSV, JSON and text ---- */

static bool open_records(struct split_reader *reader, struct sql_error *err)
{
    static const char *const line[] = {"line"};
    const struct file_scan *scan = &reader->scan;
    struct text_records *records = &reader->records;
    if (!text_records_open(records, reader->runtime, scan, &reader->input, reader->split.start, reader->split.end, err))
        return false;
    for (size_t i = 0; scan->format == FILE_JSON && i < scan->column_count; i++)
        if (scan->columns[i].origin == FROM_RECORD) add_target(reader, i, i);
    if (scan->format == FILE_JSON || (scan->format == FILE_CSV && records->csv.columns == 0)) return true;
    const char **names = ARENA_ARRAY(&reader->arena, const char *, records->csv.columns);
    for (size_t i = 0; i < records->csv.columns; i++) names[i] = (const char *)records->csv.names[i].p;
    return (scan->format == FILE_TEXT ? match_columns(reader, line, 1, err)
                                      : match_columns(reader, names, records->csv.columns, err)) ||
           input_blame(&reader->split.input, 0, err);
}

/* A member is probably where it was in the last record. An exact name goes before one in another case. */
static const struct record_field *find_member(struct split_reader *reader, const struct record *record, size_t target)
{
    const char *name = reader->scan.columns[reader->targets[target]].name;
    const struct record_field *found = NULL;
    for (size_t i = 0; i < record->count; i++) {
        size_t position = (reader->sources[target] + i) % record->count;
        if (!names_match(&reader->scan, name, record->fields[position].name)) continue;
        reader->sources[target] = position;
        found = &record->fields[position];
        if (!reader->scan.declared || bytes_equal(found->name, bytes_str(name))) break;
    }
    return found;
}

/* SQL's input functions would make 623 of "00623", April of "04/06/2025", and drop the time of a date. So a value must be
 * one from which the column's type could have been inferred. A query that declares the type asks for SQL's rules. */
static bool check_inferred_type(uint32_t type, enum column_type found, struct bytes text, struct sql_error *err)
{
    char excerpt[48];
    bool is_time = type == TYPE_DATE || type == TYPE_TIMESTAMP || type == TYPE_TIMESTAMPTZ;
    if (type == TYPE_DATE && (found == COLUMN_TIMESTAMP || found == COLUMN_TIMESTAMPTZ))
        return sql_fail(err, "22007", "the value has a time, but the sample has only dates");
    if (type == TYPE_TIMESTAMP && found == COLUMN_TIMESTAMPTZ)
        return sql_fail(err, "22007", "the value has a time zone, but the sample has none");
    bool fits = is_time             ? column_type_is_time(found)
                : type == TYPE_BOOL ? found == COLUMN_BOOLEAN
                                    : column_type_is_number(found);
    if (fits || bytes_equal_nocase(text, "nan") || bytes_equal_nocase(text, "infinity") ||
        bytes_equal_nocase(text, "-infinity"))
        return true;
    return sql_fail(err, is_time ? "22007" : "22P02", "\"%s\" is not written like the %s of the sample",
                    text_excerpt(text, excerpt),
                    is_time             ? "dates"
                    : type == TYPE_BOOL ? "booleans"
                                        : "numbers");
}

/* Replaces the field's value by one that SQL's input function reads as the file means it. */
static bool apply_notation(struct split_reader *reader, const struct file_column *column, struct record_field *field,
                           struct sql_error *err)
{
    bool is_plain = column->notation == NOTATION_PLAIN;
    if (is_plain && (reader->scan.declared || column->type == TYPE_TEXT || column->type == TYPE_JSONB)) return true;
    struct bytes text = text_trim_blanks(field->value);
    if (text.n == 0) return true;
    buf_clear(&reader->plain);
    struct value_reading found = notation_read(column->notation, &reader->scan.types, text, &reader->plain);
    struct bytes plain = found.type != COLUMN_TEXT && !is_plain ? buf_view(&reader->plain) : field->value;
    bool declared = reader->scan.declared, is_time = column->notation >= NOTATION_DAY_FIRST;
    if (found.type == COLUMN_TEXT && declared && column->notation == NOTATION_MONTH_FIRST)
        return true;                          /* as the cast reads it */
    if (found.type == COLUMN_TEXT && is_time) /* an ISO date means the same in any column */
        found = notation_read(NOTATION_PLAIN, &reader->scan.types, text, NULL);
    if (!declared && column->type == TYPE_FLOAT8 && (found.type == COLUMN_BIGINT || found.type == COLUMN_NUMERIC) &&
        number_exceeds_double(plain, '.'))
        return sql_fail(err, "22003", "the value has more digits than double precision keeps");
    if (!check_inferred_type(!declared ? column->type
                             : is_time ? TYPE_TIMESTAMPTZ
                                       : TYPE_NUMERIC,
                             found.type, text, err))
        return false;
    bool will_fail = column->type == TYPE_INT8 && found.type != COLUMN_BIGINT;
    if (!declared && !will_fail) warn_of_change(reader, column, field, found);
    field->value = plain;
    return true;
}

/* The sample has missed this member, and the query would not show it. */
static bool check_members(struct split_reader *reader, const struct record *record, struct sql_error *err)
{
    const struct file_scan *scan = &reader->scan;
    char excerpt[48];
    ASSERT(record->fields != NULL);
    for (size_t i = 0; i < record->count; i++) {
        const struct record_field *field = &record->fields[i];
        bool known = field->kind == FIELD_NULL;
        for (size_t k = 0; !known && k < scan->column_count; k++)
            known = names_match(scan, scan->columns[(i + k) % scan->column_count].name, field->name);
        if (known) continue;
        sql_error_set(err, "22P04", "member \"%s\" is not in the sample", text_excerpt(field->name, excerpt));
        return sql_hint(err, "Give union_by_name => true to sample every file, a larger sample_size, or list the "
                             "columns: AS t (name text, ...).");
    }
    return true;
}

/* Likewise for a value in a column without a name, which was empty in the sample. */
static bool check_left_out(const struct split_reader *reader, const struct record *record, struct sql_error *err)
{
    for (size_t i = 0; i < reader->left_out_count && reader->left_out[i] < record->count; i++) {
        const struct record_field *field = &record->fields[reader->left_out[i]];
        if (field->value.n == 0 || field_is_null(field, reader->records.null_text)) continue;
        sql_error_set(err, "22P04", "field %zu has a value, but it has no name, and no value in the sample",
                      reader->left_out[i] + 1);
        return sql_hint(err,
                        "Name it in the option types, as in '{\"column%zu\": \"text\"}', or give a larger sample_size.",
                        reader->left_out[i] + 1);
    }
    return true;
}

static bool convert_field(struct sql_context *context, const struct file_column *column,
                          const struct record_field *field, struct value *out)
{
    uint32_t type = column->type;
    if ((field->kind == FIELD_BARE || field->kind == FIELD_QUOTED) && field->value.n == 0 &&
        type_category(type) != 'S') {
        *out = value_null();
        return true;
    }
    struct buf quoted = {0};
    struct bytes text = field->value;
    if (field->kind == FIELD_STRING && (type == TYPE_JSONB || type == TYPE_JSON)) {
        json_quote(text, &quoted);
        text = buf_view(&quoted);
    }
    bool ok = value_from_text(context, type, column->typmod, text, out);
    if (ok) *out = value_copy(context->arena, *out);
    if (quoted.p != NULL) buf_deinit(&quoted);
    return ok;
}

static bool convert_record(struct split_reader *reader, struct sql_context *context, const struct record *record,
                           size_t row)
{
    const struct file_scan *scan = &reader->scan;
    size_t members = 0;
    for (size_t i = 0; i < reader->count; i++) {
        const struct file_column *column = &scan->columns[reader->targets[i]];
        const struct record_field *field = scan->format == FILE_JSON            ? find_member(reader, record, i)
                                           : reader->sources[i] < record->count ? &record->fields[reader->sources[i]]
                                                                                : NULL;
        struct value *out = &reader->outputs[i][row];
        *out = value_null();
        members += field != NULL;
        if (field == NULL || (scan->format != FILE_TEXT && field_is_null(field, reader->records.null_text))) continue;
        *out = value_int(0);
        if (column->type == TYPE_INT8 && field->kind != FIELD_STRING && bytes_to_i64(field->value, &out->i))
            continue; /* alike in every notation */
        struct record_field plain = *field;
        if (would_guess_order(context, scan, column, field->value))
            return sql_fail(context->error, "22007",
                            "column \"%s\": the date could begin with the day or the month: " DAY_ORDER_ADVICE,
                            column->name);
        if (apply_notation(reader, column, &plain, context->error) && convert_field(context, column, &plain, out))
            continue;
        struct sql_error cause = *context->error;
        sql_error_set(context->error, cause.sqlstate, "column \"%s\": %s", column->name, cause.message);
        if (strcmp(cause.sqlstate, "22021") == 0 && memchr(field->value.p, 0, field->value.n) != NULL)
            return sql_hint(
                context->error,
                "Text can't hold a zero byte. If the file is UTF-16, give encoding => 'utf-16le' or 'utf-16be'. Otherwise on_error => 'skip' leaves out such records.");
        if (strcmp(cause.sqlstate, "22021") == 0) return sql_hint(context->error, ENCODING_HINT);
        return sql_hint(context->error,
                        "List the columns with their types, as in AS t (name text, ...), or give on_error => 'skip'.");
    }
    if (!check_left_out(reader, record, context->error)) return false;
    return !reader->checks_members || members == record->count || check_members(reader, record, context->error);
}

/* Returns whether the record still makes a row. */
static bool pass_malformed(struct split_reader *reader, size_t row, struct sql_error *err)
{
    if (reader->errors == NULL && reader->skipped++ != 0) return false;
    text_records_blame(&reader->records, err);
    if (reader->errors == NULL) {
        reader->first_skipped = arena_strdup(&reader->arena, err->message);
        return false;
    }
    for (size_t i = 0; i < reader->count; i++) reader->outputs[i][row] = value_null();
    reader->errors[row] = value_string(arena_strdup(&reader->batch_arena, err->message));
    return true;
}

static bool read_records(struct split_reader *reader, struct sql_context *context, size_t *out_count)
{
    struct sql_error *err = context->error;
    size_t row = 0;
    while (row < ROWS_MAX && (row == 0 || reader->batch_arena.bytes < BATCH_BYTES)) {
        struct record record;
        enum record_step step = text_records_next(&reader->records, &record, err);
        if (step == RECORD_END) break;
        if (reader->errors != NULL) reader->errors[row] = value_null();
        if (row == 0 && reader->skipped != 0) arena_reset(&reader->batch_arena);
        bool good = step == RECORD_READ && convert_record(reader, context, &record, row);
        if (!good && (step == RECORD_FAILED || reader->scan.on_error == ON_ERROR_FAIL))
            return text_records_blame(&reader->records, err);
        if (good || pass_malformed(reader, row, err)) row++;
        else if (!runtime_poll(reader->runtime, err)) return false;
    }
    if (row == 0 && reader->skipped != 0)
        runtime_notice(reader->runtime, "WARNING", "01000", "skipped %" PRIu64 " malformed record%s, first %s",
                       reader->skipped, reader->skipped == 1 ? "" : "s", reader->first_skipped);
    if (strcmp(reader->scan.encoding, ENCODING_OF_OLD_VIEW) == 0 &&
        strcmp(reader->records.text.decoder.encoding, ENCODING_WINDOWS_1252) == 0)
        notices_add(&reader->records.notices, NOTICE_WINDOWS_1252, 0, BYTES_LIT(""));
    tell_notices(reader, &reader->records.notices);
    *out_count = row;
    return true;
}

/* ---- Parquet ---- */

/* The column has a wider type in another file. Floats round, and a time gets the session's zone. */
static void warn_of_widening(struct split_reader *reader, struct sql_context *context, const struct file_column *column,
                             const struct parquet_column *found)
{
    bool may_change = column->type == TYPE_TIMESTAMPTZ || column->type == TYPE_FLOAT4 ||
                      (column->type == TYPE_FLOAT8 && (found->type == TYPE_INT8 || found->type == TYPE_NUMERIC));
    if (!may_change || found->type == column->type || found->only_nulls || reader->scan.declared) return;
    tell(reader, true, 0,
         arena_printf(context->arena, "column \"%s\" has type %s here, and its values may change as %s", column->name,
                      type_format(context, found->type, -1), type_format(context, column->type, -1)));
}

static bool open_parquet(struct split_reader *reader, struct sql_context *context)
{
    struct parquet_file *file = &reader->parquet;
    if (!parquet_open(context, (struct parquet_source){input_read, &reader->input, reader->split.input.size}, file))
        return false;
    const char **names = ARENA_ARRAY(&reader->arena, const char *, file->column_count);
    for (size_t i = 0; i < file->column_count; i++) names[i] = file->columns[i].name;
    if (!match_columns(reader, names, file->column_count, context->error)) return false;
    for (size_t i = 0; i < reader->count; i++) {
        const struct file_column *column = &reader->scan.columns[reader->targets[i]];
        uint32_t type = file->columns[reader->sources[i]].type;
        if (type == column->type || file->columns[reader->sources[i]].only_nulls ||
            cast_allowed(type, column->type, reader->scan.declared ? CAST_EXPLICIT : CAST_IMPLICIT)) {
            warn_of_widening(reader, context, column, &file->columns[reader->sources[i]]);
            continue;
        }
        sql_error_set(context->error, "42804", "column \"%s\" has type %s here, and not %s", column->name,
                      type_format(context, type, -1), type_format(context, column->type, -1));
        return sql_hint(context->error, "List the columns with the types to convert them to: AS t (name text, ...).");
    }
    return true;
}

static bool needs_cast(const struct split_reader *reader, size_t target)
{
    const struct file_column *column = &reader->scan.columns[reader->targets[target]];
    const struct parquet_column *found = &reader->parquet.columns[reader->sources[target]];
    return found->type != column->type ||
           (reader->scan.declared && column->typmod >= 0 && found->typmod != column->typmod);
}

/* A row group belongs to the split in which it begins. */
static bool wants_group(struct split_reader *reader, struct sql_context *context, size_t group)
{
    uint64_t offset = reader->parquet.groups[group].offset;
    if (offset < reader->split.start || offset >= reader->split.end) return false;
    for (size_t c = 0; c < reader->scan.condition_count; c++) {
        const struct source_condition *condition = &reader->scan.conditions[c];
        struct value min, max;
        for (size_t i = 0; i < reader->count; i++)
            if (reader->targets[i] == condition->column && !needs_cast(reader, i) &&
                parquet_bounds(context, &reader->parquet, group, reader->sources[i], &min, &max) &&
                !source_condition_may_hold(condition, min, max))
                return false;
    }
    return true;
}

static bool cast_column(struct split_reader *reader, struct sql_context *context, size_t target, size_t rows)
{
    const struct file_column *column = &reader->scan.columns[reader->targets[target]];
    uint32_t from = reader->parquet.columns[reader->sources[target]].type;
    struct value *values = reader->outputs[target];
    for (size_t row = 0; row < rows; row++)
        if (!values[row].null && !value_cast(context, from, column->type, reader->scan.declared ? column->typmod : -1,
                                             CAST_EXPLICIT, values[row], &values[row]))
            return false;
    return true;
}

/* With `packed`, which has a column for each target, it fills those and not reader->outputs. */
static bool read_parquet(struct split_reader *reader, struct sql_context *context, struct packed_column *const *packed,
                         size_t *out_count)
{
    for (*out_count = 0; *out_count == 0;) {
        if (reader->group == NULL && reader->next_group == reader->parquet.group_count) return true;
        if (reader->group == NULL && !wants_group(reader, context, reader->next_group++)) continue;
        if (reader->group == NULL)
            reader->group = parquet_reader_new(&reader->parquet, reader->next_group - 1, reader->sources,
                                               reader->count);
        if (!(packed != NULL ? parquet_read_packed(reader->group, context, packed, out_count)
                             : parquet_read(reader->group, context, reader->outputs, ROWS_MAX, out_count)))
            return false;
        if (*out_count != 0) break;
        parquet_reader_free(reader->group);
        reader->group = NULL;
    }
    for (size_t i = 0; packed == NULL && i < reader->count; i++)
        if (needs_cast(reader, i) && !cast_column(reader, context, i, *out_count)) return false;
    return true;
}

/* ---- the reader ---- */

/* Whether a record is malformed must not depend on the query, so a scan that passes over such records reads all columns. */
static bool make_columns(struct split_reader *reader, struct sql_context *context, const bool *wanted)
{
    const struct file_scan *scan = &reader->scan;
    struct arena *arena = &reader->arena;
    struct value *constants = ARENA_ARRAY(arena, struct value, scan->column_count);
    if (!file_path_values(context, scan, &reader->split.input, constants)) return false;
    reader->values = ARENA_ARRAY(arena, struct value *, scan->column_count);
    reader->outputs = ARENA_ARRAY(arena, struct value *, scan->column_count);
    reader->has_warned = ARENA_ARRAY(arena, bool, scan->column_count);
    reader->targets = ARENA_ARRAY(arena, size_t, scan->column_count);
    reader->sources = ARENA_ARRAY(arena, size_t, scan->column_count);
    /* A query that picks some columns is right without the members that the sample lacks. What the cache has read, though,
     * may serve any query. */
    reader->checks_members = scan->format == FILE_JSON && !scan->declared;
    for (size_t i = 0; i < scan->column_count; i++) {
        if (!wanted[i] && scan->on_error == ON_ERROR_FAIL) {
            reader->checks_members &= scan->cache || scan->columns[i].origin != FROM_RECORD;
            continue;
        }
        reader->values[i] = arena_alloc(arena, ROWS_MAX * sizeof(struct value));
        for (size_t row = 0; row < ROWS_MAX; row++) reader->values[i][row] = constants[i];
        if (scan->columns[i].origin == FROM_ERROR) reader->errors = reader->values[i];
    }
    return true;
}

bool split_reader_open(struct sql_runtime *runtime, struct bytes description, struct bytes split, const bool *wanted,
                       void **out_reader, struct sql_error *err)
{
    struct split_reader *reader = mem_zalloc(sizeof *reader);
    struct sql_context context = runtime_local_context(runtime, &reader->arena, err);
    reader->runtime = runtime;
    files_connect(runtime, &reader->client);
    bool ok = file_scan_decode(description, &reader->arena, &reader->scan, err) &&
              file_split_decode(split, &reader->arena, &reader->split, err) && make_columns(reader, &context, wanted) &&
              input_open(&reader->input, &reader->client, &reader->split.input, err);
    if (ok && reader->scan.format != FILE_PARQUET) ok = open_records(reader, err);
    else if (ok) ok = open_parquet(reader, &context) || input_blame(&reader->split.input, 0, err);
    if (ok) *out_reader = reader;
    else split_reader_close(reader);
    return ok;
}

static bool read_rows(struct split_reader *reader, bool packs, struct packed_column *columns, size_t *out_count,
                      struct sql_error *err)
{
    struct sql_context context = runtime_local_context(reader->runtime, &reader->batch_arena, err);
    arena_reset(&reader->batch_arena);
    if (!runtime_poll(reader->runtime, err)) return false;
    if (reader->scan.format != FILE_PARQUET) return read_records(reader, &context, out_count);
    struct packed_column **packed = packs ? ARENA_ARRAY(context.arena, struct packed_column *, reader->count) : NULL;
    for (size_t i = 0; packs && i < reader->count; i++) packed[i] = &columns[reader->targets[i]];
    if (!read_parquet(reader, &context, packed, out_count)) return input_blame(&reader->split.input, 0, err);
    tell_notices(reader, reader->parquet.notices);
    return true;
}

bool split_reader_next(void *state, const struct value **columns, size_t *out_count, struct sql_error *err)
{
    struct split_reader *reader = state;
    for (size_t i = 0; i < reader->scan.column_count; i++) columns[i] = reader->values[i];
    return read_rows(reader, false, NULL, out_count, err);
}

bool split_reader_next_packed(void *state, struct packed_column *columns, size_t *out_count, struct sql_error *err)
{
    struct split_reader *reader = state;
    bool packs = reader->scan.format == FILE_PARQUET;
    for (size_t i = 0; packs && i < reader->count; i++) packs = !needs_cast(reader, i);
    for (size_t i = 0; i < reader->scan.column_count; i++) /* what the file lacks is the same in each row */
        columns[i] = packs ? packed_column_repeating(reader->values[i]) : packed_column_of(reader->values[i]);
    return read_rows(reader, packs, columns, out_count, err);
}

void split_reader_close(void *state)
{
    struct split_reader *reader = state;
    parquet_reader_free(reader->group);
    text_records_close(&reader->records);
    buf_deinit(&reader->plain);
    file_deinit(&reader->input.file);
    files_disconnect(&reader->client);
    arena_deinit(&reader->batch_arena);
    arena_deinit(&reader->arena);
    mem_free(reader);
}
