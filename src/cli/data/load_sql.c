/* load_sql.c - cairn load --sql: stores records as rows of an SQL table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is read twice. The first pass finds every column and its type, so that no late value can contradict the
 * table. The second sends the rows with COPY, in the transaction that creates the table: all are stored, or none. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/bytes_map.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "cli/data/load.h"
#include "cli/result.h"
#include "format/column_names.h"
#include "format/parquet/parquet_records.h"
#include "format/text.h"
#include "scalar/value/jsonb.h"

#define COLUMNS_MAX    1600u /* as in PostgreSQL */
#define COPY_BYTES     (256u << 10)
#define PROGRESS_EVERY 1024u /* records */

struct column {
    struct bytes name, sql_name; /* in the file; in the table */
    struct column_survey survey;
    struct column_reading reading;
    const char *type_name; /* in a new table */
    enum column_type type; /* the kind of its type in the table */
    enum notation notation;
    bool is_unnamed;
    const struct record_field *field; /* of the current record, or NULL */
};

struct sql_loader {
    const struct load_options *options;
    struct record_options format;
    struct bytes null_text;
    struct load_input *input;
    struct sql_client *client;
    struct arena arena;
    struct buf table; /* quoted for SQL */
    bool exists;
    struct sql_client_column *existing; /* the columns of that table */
    size_t existing_count;
    struct column *columns[RECORD_FIELDS_MAX];
    size_t count;
    size_t left_out;          /* columns with neither a name nor a value */
    struct bytes_map by_name; /* also has those */
    uint64_t records;
    struct buf plain; /* one value, rewritten in the notation that SQL reads */
};

/* ---- names ---- */

static void put_identifier(struct buf *out, struct bytes name)
{
    buf_put_u8(out, '"');
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '"') buf_put_u8(out, '"');
        buf_put_u8(out, name.p[i] != 0 ? name.p[i] : ' ');
    }
    buf_put_u8(out, '"');
}

/* SQL reads unquoted names in lower case, so a name that needs no quotes is stored that way. */
static void put_folded(struct buf *out, struct bytes name)
{
    bool simple = true;
    for (size_t i = 0; i < name.n; i++) simple &= isalnum(name.p[i]) || name.p[i] == '_' || name.p[i] >= 0x80;
    for (size_t i = 0; i < name.n; i++) buf_put_u8(out, simple ? (uint8_t)tolower(name.p[i]) : name.p[i]);
}

/* "table" or "schema.table"; a part in double quotes keeps its case and its dots. */
static void put_table_name(struct buf *out, const char *name)
{
    for (;;) {
        struct buf part = {0};
        const char *closing = name[0] == '"' ? strchr(name + 1, '"') : NULL;
        const char *end = strchrnul(closing != NULL ? closing : name, '.');
        if (closing != NULL && closing + 1 == end) buf_put(&part, name + 1, (size_t)(closing - name) - 1);
        else put_folded(&part, bytes_of(name, (size_t)(end - name)));
        put_identifier(out, buf_view(&part));
        buf_deinit(&part);
        if (*end == 0) return;
        buf_put_u8(out, '.');
        name = end + 1;
    }
}

static bool same_but_for_case(struct bytes a, struct bytes b)
{
    return a.n == b.n && (a.n == 0 || strncasecmp((const char *)a.p, (const char *)b.p, a.n) == 0);
}

/* ---- the first pass ---- */

static struct column *find_column(struct sql_loader *l, struct bytes name, size_t likely)
{
    if (likely < l->count && bytes_equal(l->columns[likely]->name, name)) return l->columns[likely];
    return bytes_map_get(&l->by_name, name);
}

static struct column *add_column(struct sql_loader *l, struct bytes name)
{
    struct column *column = l->columns[l->count++] = ARENA_NEW(&l->arena, struct column);
    column->name = bytes_of(arena_string(&l->arena, name), name.n);
    bytes_map_add(&l->by_name, column->name, column);
    return column;
}

static enum status survey_record(struct sql_loader *l, const struct record *record, struct error *err)
{
    for (size_t i = 0; i < record->count; i++) {
        const struct record_field *field = &record->fields[i];
        struct column *column = find_column(l, field->name, i);
        if (column == NULL && l->count == ARRAY_COUNT(l->columns))
            return error_set(err, ST_TOO_LARGE, "line %llu: a table can have at most %u columns",
                             (unsigned long long)record->line, COLUMNS_MAX);
        if (column == NULL) {
            column = add_column(l, field->name);
            column->is_unnamed = record_reader_is_unnamed(l->input->reader, i);
        }
        if (!field_is_null(field, l->null_text)) column_survey_add(&column->survey, &l->options->types, field);
    }
    return ST_OK;
}

static void decide_readings(struct sql_loader *l)
{
    struct number_evidence evidence = {record_reader_delimiter(l->input->reader)};
    size_t kept = 0;
    for (size_t i = 0; i < l->count; i++) number_evidence_add(&evidence, &l->columns[i]->survey);
    for (size_t i = 0; i < l->count; i++) {
        struct column *column = l->columns[i];
        if (column->is_unnamed && column->survey.values == 0) continue; /* as a trailing delimiter makes it */
        column->reading = column_survey_decide(&column->survey, &l->options->types, evidence);
        column->type = column->reading.type != COLUMN_UNKNOWN ? column->reading.type : COLUMN_TEXT;
        column->type_name = column_type_name(column->type);
        l->columns[kept++] = column;
    }
    l->left_out = l->count - kept;
    l->count = kept;
}

static enum status survey_records(struct sql_loader *l, struct error *err)
{
    struct record record;
    enum status st = ST_OK;
    while (st == ST_OK && (st = load_input_next(l->input, &record, err)) == ST_OK) {
        st = survey_record(l, &record, err);
        if (++l->records % PROGRESS_EVERY == 0) load_progress(l->input, l->records, "examined");
    }
    if (st != ST_NOT_FOUND) return st;
    decide_readings(l);
    return l->count != 0 ? ST_OK : error_set(err, ST_INVALID, "it has no records");
}

/* The footer states the types, so the rows are read only once. */
static void survey_parquet(struct sql_loader *l, const struct parquet_records *parquet)
{
    l->records = parquet->file.rows;
    for (size_t i = 0; i < parquet->file.column_count; i++) {
        struct column *column = add_column(l, parquet->names[i]);
        column->type = column_type_of_sql(parquet->file.columns[i].type);
        column->type_name = arena_strdup(&l->arena, parquet->type_names[i]);
        if (column_type_is_time(column->type)) column->reading.type = column->type;
    }
}

static enum status survey(struct sql_loader *l, struct error *err)
{
    l->format = l->options->format;
    l->format.as_rows = true;
    l->format.allows_empty_rows = !l->exists && l->options->key == NULL;
    enum status st = load_input_make_seekable(l->input, err);
    if (st == ST_OK) st = load_input_start(l->input, &l->format, err);
    if (st != ST_OK) return st;
    if (l->input->parquet != NULL) survey_parquet(l, l->input->parquet);
    else st = survey_records(l, err);
    if (st != ST_OK || l->count <= COLUMNS_MAX) return st;
    return error_set(err, ST_TOO_LARGE, "it has %zu columns, and a table can have at most %u", l->count, COLUMNS_MAX);
}

/* ---- the table ---- */

static enum status run(struct sql_loader *l, struct buf *sql, const struct sql_client_handler *handler,
                       struct error *err)
{
    buf_put_u8(sql, 0);
    enum status st = sql_client_query(l->client, (const char *)sql->p, handler, err);
    buf_deinit(sql);
    return st;
}

static void on_table_columns(void *ctx, const struct sql_client_column *existing, size_t count)
{
    struct sql_loader *l = ctx;
    l->existing = ARENA_ARRAY(&l->arena, struct sql_client_column, count);
    l->existing_count = count;
    for (size_t i = 0; i < count; i++)
        l->existing[i] = (struct sql_client_column){arena_strdup(&l->arena, existing[i].name), existing[i].type};
}

static enum status look_up_table(struct sql_loader *l, struct error *err)
{
    struct buf sql = {0};
    buf_printf(&sql, "SELECT * FROM %.*s LIMIT 0", (int)l->table.n, (const char *)l->table.p);
    enum status st = run(l, &sql, &(struct sql_client_handler){.columns = on_table_columns, .ctx = l}, err);
    l->exists = st == ST_OK;
    return st == ST_INVALID && strcmp(sql_client_sqlstate(l->client), "42P01") == 0 ? ST_OK : st;
}

/* Takes the spelling and the type of an existing table's column. An exact name goes before one in another case. COPY
 * reports a column that the table lacks. */
static void match_column(const struct sql_loader *l, struct column *column, struct bytes wanted)
{
    const struct sql_client_column *match = NULL;
    for (size_t i = 0; i < l->existing_count; i++) {
        struct bytes name = bytes_str(l->existing[i].name);
        if (bytes_equal(name, wanted) || (match == NULL && same_but_for_case(name, wanted))) match = &l->existing[i];
    }
    if (match == NULL) return;
    column->sql_name = bytes_str(match->name);
    column->type = column_type_of_sql(match->type);
}

/* Names that differ only in case keep it. */
static void settle_columns(struct sql_loader *l)
{
    struct bytes *names = ARENA_ARRAY(&l->arena, struct bytes, l->count);
    for (size_t i = 0; i < l->count; i++) names[i] = l->columns[i]->name;
    column_names_make_distinct(&l->arena, names, l->count, SQL_NAME_MAX);
    for (size_t i = 0; i < l->count; i++) {
        struct column *column = l->columns[i];
        size_t alike = 0;
        for (size_t k = 0; k < l->count; k++) alike += same_but_for_case(names[i], names[k]);
        buf_clear(&l->plain);
        put_folded(&l->plain, names[i]);
        column->sql_name = alike > 1 ? names[i] : bytes_of(arena_string(&l->arena, buf_view(&l->plain)), l->plain.n);
        match_column(l, column, names[i]);
        column->notation = column_notation_as(column->reading, &l->options->types, column->type);
    }
}

static enum status put_primary_key(struct sql_loader *l, struct buf *sql, struct error *err)
{
    char excerpt[48];
    struct bytes names[LOAD_KEY_COLUMNS_MAX];
    struct record_field *fields = mem_zalloc(l->count * sizeof *fields);
    struct record header = {.fields = fields, .count = l->count};
    enum status st = ST_OK;
    for (size_t i = 0; i < l->count; i++) fields[i].name = l->columns[i]->name;
    size_t count = load_key_columns(l->options->key, &header, names);
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        const struct record_field *field = record_find(&header, names[i]);
        buf_printf(sql, i == 0 ? ", PRIMARY KEY (" : ", ");
        if (field != NULL) put_identifier(sql, l->columns[field - fields]->sql_name);
        else st = error_set(err, ST_INVALID, "--key: there is no column '%s'", text_excerpt(names[i], excerpt));
    }
    buf_printf(sql, ")");
    mem_free(fields);
    return st;
}

static enum status create_table(struct sql_loader *l, struct error *err)
{
    struct buf sql = {0};
    buf_printf(&sql, "CREATE TABLE %.*s (", (int)l->table.n, (const char *)l->table.p);
    for (size_t i = 0; i < l->count; i++) {
        struct column *column = l->columns[i];
        if (i != 0) buf_printf(&sql, ", ");
        put_identifier(&sql, column->sql_name);
        buf_printf(&sql, " %s", column->type_name);
    }
    enum status st = l->options->key != NULL ? put_primary_key(l, &sql, err) : ST_OK;
    buf_printf(&sql, ")");
    if (st == ST_OK) st = run(l, &sql, NULL, err);
    buf_deinit(&sql);
    return st;
}

/* Leaves a transaction open in which the table exists. */
static enum status prepare_table(struct sql_loader *l, struct error *err)
{
    settle_columns(l);
    enum status st = sql_client_query(l->client, "BEGIN", NULL, err);
    return st == ST_OK && !l->exists ? create_table(l, err) : st;
}

/* A value that could mean two things may only be stored as text. */
static enum status check_doubts(const struct sql_loader *l, struct error *err)
{
    char excerpt[48];
    for (size_t i = 0; i < l->count; i++) {
        const struct column *column = l->columns[i];
        bool is_open = column_order_is_open(&column->survey, column->type, column->notation);
        if (column->type == COLUMN_TEXT || (column->reading.doubt == DOUBT_NONE && !is_open)) continue;
        return error_set(
            err, ST_INVALID, "column '%s': %s", text_excerpt(column->name, excerpt),
            column->reading.doubt == DOUBT_DECIMAL
                ? "a number such as 1.200 could have decimals or thousands: give --decimal . or --decimal ,"
                : "its dates could begin with the day or the month: give --date-format, such as DD/MM/YYYY");
    }
    return ST_OK;
}

/* ---- the second pass ---- */

/* In the text format of COPY. */
static void put_value(struct sql_loader *l, struct buf *out, const struct column *column)
{
    const struct record_field *field = column->field;
    bool is_json_string = field != NULL && field->kind == FIELD_STRING && column->type == COLUMN_JSONB &&
                          column->reading.type == COLUMN_JSONB;
    if (field == NULL || field_is_null(field, l->null_text) ||
        (field->value.n == 0 && column->type != COLUMN_TEXT && !is_json_string)) {
        buf_put_bytes(out, BYTES_LIT("\\N"));
        return;
    }
    struct bytes text = field->value;
    buf_clear(&l->plain);
    if (is_json_string) json_quote(text, &l->plain);
    if (is_json_string ||
        (column->notation != NOTATION_PLAIN && field->kind != FIELD_NUMBER &&
         notation_read(column->notation, &l->options->types, text_trim_blanks(text), &l->plain).type != COLUMN_TEXT))
        text = buf_view(&l->plain);
    for (size_t i = 0; i < text.n; i++) {
        uint8_t byte = text.p[i];
        uint8_t escape = byte == '\\' ? '\\' : byte == '\t' ? 't' : byte == '\n' ? 'n' : byte == '\r' ? 'r' : 0;
        if (escape != 0) buf_put_u8(out, '\\');
        buf_put_u8(out, escape != 0 ? escape : byte);
    }
}

static void put_row(struct sql_loader *l, const struct record *record, struct buf *out)
{
    for (size_t i = 0; i < record->count; i++) {
        struct column *column = find_column(l, record->fields[i].name, i);
        if (column != NULL) column->field = &record->fields[i];
    }
    for (size_t i = 0; i < l->count; i++) {
        put_value(l, out, l->columns[i]);
        buf_put_u8(out, i + 1 < l->count ? '\t' : '\n');
        l->columns[i]->field = NULL;
    }
}

/* COPY counts the rows that it was sent. The file has a header, comments and values of several lines, so it is read again up to that
 * record. */
static void blame_record(struct sql_loader *l, struct error *err)
{
    const char *context = sql_client_error_context(l->client), *own = strstr(context, "\nCOPY ");
    if (strncmp(context, "COPY ", strlen("COPY ")) == 0) own = context;
    const char *number = own != NULL ? strstr(own, ", line ") : NULL;
    if (number == NULL) return;
    char *rest, place[64];
    unsigned long long row = strtoull(number + strlen(", line "), &rest, 10), count = 0;
    struct record record = {0};
    struct error ignored;
    uint64_t line_before = 0;
    enum status st = load_input_start(l->input, &l->format, &ignored);
    for (; st == ST_OK && l->input->parquet == NULL && count < row; count++) {
        line_before = record.line;
        st = load_input_next(l->input, &record, &ignored);
    }
    unsigned long long line = st == ST_OK ? record.line : 0;
    if (line == 0) snprintf(place, sizeof place, "record %llu", row);
    else if (line == line_before) snprintf(place, sizeof place, "line %llu, record %llu", line, row);
    else snprintf(place, sizeof place, "line %llu", line);
    bool names_column = strncmp(rest, ", column ", strlen(", column ")) == 0;
    error_set(err, ST_INVALID, "%s%.*s: %s%s%.*s", place, names_column ? (int)strcspn(rest, ":") : 0, rest,
              sql_client_error_cause(l->client), own != context ? "; in " : "", (int)(own - context), context);
}

static enum status copy_rows(struct sql_loader *l, struct error *err)
{
    struct buf sql = {0}, rows = {0};
    struct record record;
    uint64_t sent = 0;
    buf_printf(&sql, "COPY %.*s", (int)l->table.n, (const char *)l->table.p);
    for (size_t i = 0; i < l->count; i++) {
        buf_printf(&sql, i == 0 ? " (" : ", ");
        put_identifier(&sql, l->columns[i]->sql_name);
    }
    buf_printf(&sql, ") FROM STDIN");
    enum status st = run(l, &sql, NULL, err);
    if (st == ST_OK) st = load_input_start(l->input, &l->format, err);
    while (st == ST_OK && (st = load_input_next(l->input, &record, err)) == ST_OK) {
        put_row(l, &record, &rows);
        sent++;
        if (rows.n < COPY_BYTES) continue;
        st = sql_client_copy_data(l->client, buf_view(&rows), err);
        buf_clear(&rows);
        load_progress(l->input, sent, "sent");
    }
    if (st == ST_NOT_FOUND && sent != l->records) st = error_set(err, ST_INVALID, "it changed while it was read");
    if (st == ST_NOT_FOUND) st = rows.n != 0 ? sql_client_copy_data(l->client, buf_view(&rows), err) : ST_OK;
    buf_deinit(&rows);
    return st == ST_OK ? sql_client_copy_end(l->client, NULL, err) : st;
}

/* ---- the whole ---- */

static void print_name(struct bytes name)
{
    char excerpt[48];
    for (size_t at = 0, size; at < name.n; at += size) { /* a character at a time, as an excerpt is short */
        for (size = 1; at + size < name.n && (name.p[at + size] & 0xc0) == 0x80;) size++;
        cli_say("%s", text_excerpt(bytes_of(name.p + at, size), excerpt));
    }
}

static bool explain_type(const struct sql_loader *l, const struct column *column, char out[NOTICE_BYTES])
{
    return column_explain_cast(&column->survey, column->reading, column->type, out) ||
           (!l->exists && column_explain_text(&column->survey, column->reading, STYLE_COMMAND, out));
}

static void explain_column(const struct sql_loader *l, const struct column *column)
{
    char text[NOTICE_BYTES];
    if (!same_but_for_case(column->name, column->sql_name)) {
        cli_say("Column ");
        print_name(column->sql_name);
        cli_say(" stands for \"");
        print_name(column->name);
        cli_say("\"\n");
    }
    bool is_explained = explain_type(l, column, text);
    CLI_RESULT_ITEM("columns", FIELD("name", column->sql_name), FIELD("in_file", column->name),
                    FIELD("type", l->exists ? NULL : column->type_name), FIELD("notice", is_explained ? text : NULL));
    if (!is_explained) return;
    cli_say("Column ");
    print_name(column->sql_name);
    cli_say(" %s\n", text);
}

static void print_summary(struct sql_loader *l)
{
    load_summary(l->input, l->records);
    CLI_RESULT(FIELD("table", l->options->sql_table), FIELD("created", (bool)!l->exists),
               FIELD("columns_left_out", l->left_out));
    if (l->left_out != 0)
        cli_say("Notice: %zu column%s with neither a name nor a value left out\n", l->left_out,
                l->left_out == 1 ? "" : "s");
    if (!l->exists) cli_say("Created table %s (", l->options->sql_table);
    for (size_t i = 0; !l->exists && i < l->count; i++) {
        print_name(l->columns[i]->sql_name);
        cli_say(" %s%s", l->columns[i]->type_name, i + 1 < l->count ? ", " : ")\n");
    }
    for (size_t i = 0; i < l->count; i++) explain_column(l, l->columns[i]);
}

int load_sql(struct load_input *input, const struct load_options *options)
{
    struct sql_loader *l = mem_zalloc(sizeof *l);
    struct error err = {0};
    const char *outcome = "nothing was stored";
    const char *database = options->database != NULL ? options->database : "cairn";
    l->options = options;
    l->input = input;
    l->null_text = bytes_str(options->null_text != NULL ? options->null_text : "");
    put_table_name(&l->table, options->sql_table);
    enum status st = sql_client_open(options->address, database, &l->client, &err);
    if (st == ST_OK) st = look_up_table(l, &err);
    if (st == ST_OK) st = survey(l, &err);
    if (st == ST_OK) st = prepare_table(l, &err);
    if (st == ST_OK) st = check_doubts(l, &err);
    if (st == ST_OK && (st = copy_rows(l, &err)) == ST_INVALID && *sql_client_sqlstate(l->client) != 0)
        blame_record(l, &err);
    if (st == ST_OK) {
        st = sql_client_query(l->client, "COMMIT", NULL, &err);
        const char *sqlstate = sql_client_sqlstate(l->client);
        if (st == ST_UNAVAILABLE || strcmp(sqlstate, "40003") == 0 || strcmp(sqlstate, "08007") == 0)
            outcome = "either all records were stored or none";
    }
    load_progress_end(input);
    if (st == ST_OK) print_summary(l);
    else cli_error("'%s': %s; %s", input->name, err.text, outcome);

    sql_client_close(l->client); /* rolls back what was not committed */
    bytes_map_deinit(&l->by_name);
    arena_deinit(&l->arena);
    buf_deinit(&l->table);
    buf_deinit(&l->plain);
    mem_free(l);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
