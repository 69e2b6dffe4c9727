/* load_sql.c - cairn load --sql: stores records as rows of an SQL table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input is read twice. The first pass finds every column and its type, so that no late value can contradict the
 * table. The second sends the rows with COPY, in the transaction that creates the table: all are stored, or none. */
#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "cli/cli.h"
#include "cli/load.h"
#include "cli/sql_client.h"
#include "format/text.h"

#define COLUMNS_MAX    1600u /* as in PostgreSQL */
#define COPY_BYTES     (256u << 10)
#define PROGRESS_EVERY 1024u /* records */

enum { OID_NAME = 19, OID_TEXT = 25, OID_BPCHAR = 1042, OID_VARCHAR = 1043 };

struct column {
    struct buf name, sql_name; /* in the file; in the table */
    struct column_survey survey;
    struct column_reading reading;
    bool is_text;                     /* in the table: an empty string is a value */
    const struct record_field *field; /* of the current record, or NULL */
};

struct sql_loader {
    const struct load_options *options;
    struct load_input *input;
    struct sql_client *client;
    struct buf table; /* quoted for SQL */
    struct column columns[COLUMNS_MAX];
    size_t count;
    struct map by_name; /* from the hash of a name to its column */
    uint64_t records;
    struct buf plain; /* one value, rewritten in the notation that SQL reads */
    bool created;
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
    if (likely < l->count && bytes_equal(buf_view(&l->columns[likely].name), name)) return &l->columns[likely];
    struct column *column = map_get(&l->by_name, hash64(name, 0));
    if (column == NULL || bytes_equal(buf_view(&column->name), name)) return column;
    for (size_t i = 0; i < l->count; i++) /* two names with one hash */
        if (bytes_equal(buf_view(&l->columns[i].name), name)) return &l->columns[i];
    return NULL;
}

static struct column *add_column(struct sql_loader *l, struct bytes name)
{
    struct column *column = &l->columns[l->count++];
    buf_put_bytes(&column->name, name);
    put_folded(&column->sql_name, name);
    map_set(&l->by_name, hash64(name, 0), column);
    return column;
}

static enum status survey_record(struct sql_loader *l, const struct record *record, struct error *err)
{
    enum record_format format = record_reader_format(l->input->reader);
    for (size_t i = 0; i < record->count; i++) {
        const struct record_field *field = &record->fields[i];
        struct column *column = find_column(l, field->name, i);
        /* A trailing delimiter makes a column without name or values. */
        if (column == NULL && field->kind == FIELD_NULL && (format == FORMAT_CSV || format == FORMAT_TSV)) continue;
        if (column == NULL && l->count == COLUMNS_MAX)
            return error_set(err, ST_TOO_LARGE, "line %llu: a table can have at most %u columns",
                             (unsigned long long)record->line, COLUMNS_MAX);
        if (column == NULL) column = add_column(l, field->name);
        column_survey_add(&column->survey, &l->options->types, field);
    }
    return ST_OK;
}

static void decide_readings(struct sql_loader *l)
{
    struct number_evidence evidence = {record_reader_delimiter(l->input->reader)};
    for (size_t i = 0; i < l->count; i++) number_evidence_add(&evidence, &l->columns[i].survey);
    for (size_t i = 0; i < l->count; i++)
        l->columns[i].reading = column_survey_decide(&l->columns[i].survey, &l->options->types, evidence);
}

static enum status survey(struct sql_loader *l, struct error *err)
{
    struct record record;
    enum status st = load_input_make_seekable(l->input, err);
    if (st == ST_OK) st = load_input_start(l->input, &l->options->format, err);
    while (st == ST_OK && (st = record_reader_next(l->input->reader, &record, err)) == ST_OK) {
        st = survey_record(l, &record, err);
        if (++l->records % PROGRESS_EVERY == 0) load_progress(l->input, l->records, "examined");
    }
    if (st != ST_NOT_FOUND) return st;
    decide_readings(l);
    return l->count != 0 ? ST_OK : error_set(err, ST_INVALID, "it has no records");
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

/* Takes the spelling and the types of an existing table's columns. An exact name goes before one in another case. */
static void on_table_columns(void *ctx, const struct sql_client_column *existing, size_t count)
{
    struct sql_loader *l = ctx;
    for (size_t i = 0; i < l->count; i++) {
        struct column *column = &l->columns[i];
        const struct sql_client_column *match = NULL;
        for (size_t k = 0; k < count; k++) {
            struct bytes name = bytes_str(existing[k].name);
            if (bytes_equal(name, buf_view(&column->name)) ||
                (match == NULL && same_but_for_case(name, buf_view(&column->name))))
                match = &existing[k];
        }
        if (match == NULL) continue; /* COPY reports it */
        buf_clear(&column->sql_name);
        buf_put_bytes(&column->sql_name, bytes_str(match->name));
        column->is_text = match->type == OID_TEXT || match->type == OID_VARCHAR || match->type == OID_BPCHAR ||
                          match->type == OID_NAME;
    }
}

static enum status put_primary_key(struct sql_loader *l, struct buf *sql, struct error *err)
{
    char excerpt[48];
    struct bytes names[LOAD_KEY_COLUMNS_MAX];
    struct record_field *fields = mem_zalloc(l->count * sizeof *fields);
    struct record header = {.fields = fields, .count = l->count};
    enum status st = ST_OK;
    for (size_t i = 0; i < l->count; i++) fields[i].name = buf_view(&l->columns[i].name);
    size_t count = load_key_columns(l->options->key, &header, names);
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        const struct record_field *field = record_find(&header, names[i]);
        buf_printf(sql, i == 0 ? ", PRIMARY KEY (" : ", ");
        if (field != NULL) put_identifier(sql, buf_view(&l->columns[field - fields].sql_name));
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
        struct column *column = &l->columns[i];
        column->is_text = column->reading.type == COLUMN_TEXT || column->reading.type == COLUMN_UNKNOWN;
        if (i != 0) buf_printf(&sql, ", ");
        put_identifier(&sql, buf_view(&column->sql_name));
        buf_printf(&sql, " %s", column_type_name(column->reading.type));
    }
    enum status st = l->options->key != NULL ? put_primary_key(l, &sql, err) : ST_OK;
    buf_printf(&sql, ")");
    if (st == ST_OK) st = run(l, &sql, NULL, err);
    buf_deinit(&sql);
    l->created = st == ST_OK;
    return st;
}

/* Leaves a transaction open in which the table exists. */
static enum status prepare_table(struct sql_loader *l, struct error *err)
{
    struct buf sql = {0};
    buf_printf(&sql, "SELECT * FROM %.*s LIMIT 0", (int)l->table.n, (const char *)l->table.p);
    enum status st = run(l, &sql, &(struct sql_client_handler){.columns = on_table_columns, .ctx = l}, err);
    bool missing = st == ST_INVALID && strcmp(sql_client_sqlstate(l->client), "42P01") == 0;
    if (st == ST_OK || missing) st = sql_client_query(l->client, "BEGIN", NULL, err);
    return st == ST_OK && missing ? create_table(l, err) : st;
}

/* A value that could mean two things may only be stored as text. */
static enum status check_doubts(const struct sql_loader *l, struct error *err)
{
    char excerpt[48];
    for (size_t i = 0; i < l->count; i++) {
        const struct column *column = &l->columns[i];
        if (column->is_text || column->reading.doubt == DOUBT_NONE) continue;
        return error_set(
            err, ST_INVALID, "column '%s': %s", text_excerpt(buf_view(&column->name), excerpt),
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
    bool empty_string = field != NULL && column->is_text &&
                        (field->kind == FIELD_QUOTED || field->kind == FIELD_STRING);
    if (field == NULL || (field->value.n == 0 && !empty_string)) {
        buf_put_bytes(out, BYTES_LIT("\\N"));
        return;
    }
    struct bytes text = field->value;
    buf_clear(&l->plain);
    if (!column->is_text && column->reading.notation != NOTATION_PLAIN &&
        notation_read(column->reading.notation, &l->options->types, text, &l->plain) != COLUMN_TEXT)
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
        put_value(l, out, &l->columns[i]);
        buf_put_u8(out, i + 1 < l->count ? '\t' : '\n');
        l->columns[i].field = NULL;
    }
}

static enum status copy_rows(struct sql_loader *l, struct error *err)
{
    struct buf sql = {0}, rows = {0};
    struct record record;
    uint64_t sent = 0;
    buf_printf(&sql, "COPY %.*s", (int)l->table.n, (const char *)l->table.p);
    for (size_t i = 0; i < l->count; i++) {
        buf_printf(&sql, i == 0 ? " (" : ", ");
        put_identifier(&sql, buf_view(&l->columns[i].sql_name));
    }
    buf_printf(&sql, ") FROM STDIN");
    enum status st = run(l, &sql, NULL, err);
    if (st == ST_OK) st = load_input_start(l->input, &l->options->format, err);
    while (st == ST_OK && (st = record_reader_next(l->input->reader, &record, err)) == ST_OK) {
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

static void print_summary(struct sql_loader *l)
{
    char excerpt[48];
    load_summary(l->input, l->records);
    if (!l->created) return;
    printf("Created table %s", l->options->sql_table);
    for (size_t i = 0; i < l->count; i++)
        printf("%s%s %s", i == 0 ? " (" : ", ", text_excerpt(buf_view(&l->columns[i].sql_name), excerpt),
               column_type_name(l->columns[i].reading.type));
    printf(")\n");
    for (size_t i = 0; i < l->count; i++)
        if (l->columns[i].reading.doubt == DOUBT_DAY_ORDER)
            printf("Column %s is text, as its dates could begin with the day or the month: give --date-format, such as "
                   "DD/MM/YYYY\n",
                   text_excerpt(buf_view(&l->columns[i].sql_name), excerpt));
}

int load_sql(struct load_input *input, const struct load_options *options)
{
    struct sql_loader *l = mem_zalloc(sizeof *l);
    struct error err = {0};
    const char *outcome = "nothing was stored";
    const char *database = options->database != NULL ? options->database : "cairn";
    l->options = options;
    l->input = input;
    put_table_name(&l->table, options->sql_table);
    enum status st = sql_client_open(options->address, database, &l->client, &err);
    if (st == ST_OK) st = survey(l, &err);
    if (st == ST_OK) st = prepare_table(l, &err);
    if (st == ST_OK) st = check_doubts(l, &err);
    if (st == ST_OK) st = copy_rows(l, &err);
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
    for (size_t i = 0; i < l->count; i++) {
        buf_deinit(&l->columns[i].name);
        buf_deinit(&l->columns[i].sql_name);
    }
    map_deinit(&l->by_name);
    buf_deinit(&l->table);
    buf_deinit(&l->plain);
    mem_free(l);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
