/* copy.c - COPY between a table or a query and the client, and to the cluster's files.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "data/txn/writers.h"
#include "format/copy_format.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/charset.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/locks/reader_waits.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/objects/view_triggers.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/settings/newer_sql.h"
#include "sql/ddl/ddl.h"
#include "sql/files/export.h"
#include "sql/parse/lower_commands.h"
#include "sql/session/definitions.h"
#include "sql/session/session_internal.h"
#include "sql/storage/write/copy_lines.h"
#include "sql/storage/write/row_change.h"
#include "sql/storage/write/triggers.h"

enum header_mode { HEADER_NONE, HEADER_PRESENT, HEADER_MATCH };

struct copy {
    struct sql_session *session;
    const PgQuery__CopyStmt *node;
    struct copy_format format;
    uint8_t charset; /* of the whole stream; or in the binary format, of the text inside its values */
    enum header_mode header;
    const PgQuery__Node *force_quote, *force_null, *force_not_null; /* lists of names, or `*`; NULL: none */
    bool skips_bad_rows, reports_each_skip;                         /* ON_ERROR ignore, LOG_VERBOSITY verbose */
    bool to_files;
    enum export_format export_format;
    const PgQuery__Node *partition_by;
    const char *compression;
    enum export_mode export_mode;

    const struct relation *table; /* NULL: a query */
    size_t column_count;          /* of the rows that are copied */
    const char **names;
    int *positions; /* in the table */
    uint64_t row_count, line;
    struct arena scratch; /* for one row */
};

/* ---- options ---- */

struct copy_texts {
    const char *format, *delimiter, *null, *quote, *escape, *encoding, *default_text, *on_error, *log_verbosity;
    bool has_header, has_freeze;
};

static bool read_option(struct copy *copy, const PgQuery__DefElem *option, struct copy_texts *texts,
                        struct sql_error *err)
{
    struct arena *arena = &copy->session->txn->arena;
    const char *name = option->defname, *text = option_text(option, arena);
    const struct {
        const char *name, **text;
        const PgQuery__Node **list;
    } known[] = {{"format", &texts->format},
                 {"delimiter", &texts->delimiter},
                 {"null", &texts->null},
                 {"quote", &texts->quote},
                 {"escape", &texts->escape},
                 {"encoding", &texts->encoding},
                 {"default", &texts->default_text},
                 {"on_error", &texts->on_error},
                 {"log_verbosity", &texts->log_verbosity},
                 {"compression", &copy->compression},
                 {"force_quote", NULL, &copy->force_quote},
                 {"force_null", NULL, &copy->force_null},
                 {"force_not_null", NULL, &copy->force_not_null},
                 {"partition_by", NULL, &copy->partition_by}};
    for (size_t i = 0; i < ARRAY_COUNT(known); i++) {
        if (strcmp(known[i].name, name) != 0) continue;
        if (known[i].text != NULL ? *known[i].text != NULL : *known[i].list != NULL)
            return sql_fail(err, "42601", "conflicting or redundant options");
        if (option->arg == NULL || (known[i].text != NULL) != (text != NULL))
            return sql_fail(err, "22023", "invalid argument to option \"%s\"", name);
        if (known[i].text != NULL) *known[i].text = text;
        else *known[i].list = option->arg;
        return true;
    }
    bool header = strcmp(name, "header") == 0, match = header && text != NULL && strcasecmp(text, "match") == 0,
         on = true;
    enum export_mode mode = strcmp(name, "append") == 0      ? EXPORT_APPEND
                            : strcmp(name, "overwrite") == 0 ? EXPORT_OVERWRITE
                                                             : EXPORT_CREATE;
    if (!header && mode == EXPORT_CREATE && strcmp(name, "freeze") != 0)
        return sql_fail(err, "42601", "option \"%s\" not recognized", name);
    bool *seen = header ? &texts->has_header : &texts->has_freeze;
    if (mode == EXPORT_CREATE && *seen) return sql_fail(err, "42601", "conflicting or redundant options");
    *seen |= mode == EXPORT_CREATE;
    if (!match && !option_bool(option, arena, &on, err)) return false;
    if (header) copy->header = match ? HEADER_MATCH : on ? HEADER_PRESENT : HEADER_NONE;
    if (mode == EXPORT_CREATE || !on) return true;
    if (copy->export_mode != EXPORT_CREATE) return sql_fail(err, "42601", "conflicting or redundant options");
    copy->export_mode = mode;
    return true;
}

static bool one_byte(const char *text, const char *what, uint8_t *out, struct sql_error *err)
{
    if (text == NULL) return true;
    if (strlen(text) != 1) return sql_fail(err, "0A000", "COPY %s must be a single one-byte character", what);
    if (*text == '\n' || *text == '\r')
        return sql_fail(err, "22023", "COPY %s cannot be newline or carriage return", what);
    *out = (uint8_t)*text;
    return true;
}

/* JSON and Parquet have no options of their own, so for the checks of the other options they count as text. */
static bool choose_export_format(struct copy *copy, struct copy_texts *texts, struct sql_error *err)
{
    if (!copy->to_files && (copy->compression != NULL || copy->export_mode != EXPORT_CREATE))
        return sql_fail(err, "42601", "COPY COMPRESSION, APPEND and OVERWRITE are available only for writing files");
    if (!copy->to_files)
        return copy->partition_by == NULL ||
               sql_fail(err, "0A000", "COPY PARTITION_BY is available only with a directory");
    const char *name = texts->format != NULL ? texts->format : export_format_of_path(copy->node->filename);
    texts->format = name = name != NULL ? name : "text";
    if (strcmp(name, "binary") == 0) return sql_unsupported(err, "COPY to files in binary format");
    copy->export_format = strcmp(name, "parquet") == 0 ? EXPORT_PARQUET
                          : strcmp(name, "json") == 0  ? EXPORT_JSON
                          : strcmp(name, "csv") == 0   ? EXPORT_CSV
                                                       : EXPORT_TEXT;
    if (copy->export_format < EXPORT_JSON) return true;
    texts->format = "text";
    return (texts->delimiter == NULL && texts->null == NULL && copy->header == HEADER_NONE) ||
           sql_fail(err, "42601", "cannot specify DELIMITER, NULL or HEADER with format %s", name);
}

static bool read_choice(const char *text, const char *option, const char *off, const char *on, bool *out,
                        struct sql_error *err)
{
    *out = text != NULL && strcasecmp(text, on) == 0;
    return *out || text == NULL || strcasecmp(text, off) == 0 ||
           sql_fail(err, "22023", "COPY %s \"%s\" not recognized", option, text);
}

static bool read_error_options(struct copy *copy, const struct copy_texts *texts, struct sql_error *err)
{
    if (texts->on_error != NULL && !copy->node->is_from)
        return sql_fail(err, "22023", "COPY ON_ERROR cannot be used with COPY TO");
    return read_choice(texts->on_error, "ON_ERROR", "stop", "ignore", &copy->skips_bad_rows, err) &&
           read_choice(texts->log_verbosity, "LOG_VERBOSITY", "default", "verbose", &copy->reports_each_skip, err) &&
           (!copy->skips_bad_rows || copy->format.encoding != COPY_BINARY ||
            sql_fail(err, "42601", "only ON_ERROR STOP is allowed in BINARY mode"));
}

static bool read_default(struct copy *copy, const char *text, struct sql_error *err)
{
    struct copy_format *format = &copy->format;
    if (text == NULL) return true;
    format->default_text = bytes_str(text);
    if (format->encoding == COPY_BINARY) return sql_fail(err, "42601", "cannot specify DEFAULT in BINARY mode");
    if (strpbrk(text, "\r\n") != NULL)
        return sql_fail(err, "22023", "COPY default representation cannot use newline or carriage return");
    if (!copy->node->is_from) return sql_fail(err, "0A000", "COPY DEFAULT cannot be used with COPY TO");
    if (strchr(text, format->delimiter) != NULL ||
        (format->encoding == COPY_CSV && strchr(text, format->quote) != NULL))
        return sql_fail(err, "0A000", "COPY delimiter and quote must not appear in the DEFAULT specification");
    return !bytes_equal(format->default_text, format->null_text) ||
           sql_fail(err, "0A000", "NULL specification and DEFAULT specification cannot be the same");
}

static bool read_encoding(struct copy *copy, const char *name, bool binary, struct sql_error *err)
{
    int of_client = copy->session->settings.client_charset;
    int charset = name != NULL ? charset_find(bytes_str(name)) : copy->to_files ? CHARSET_UTF8 : of_client;
    if (charset == CHARSET_UNKNOWN)
        return sql_fail(err, "22023", "argument to option \"encoding\" must be a valid encoding name");
    if (copy->to_files && charset_converts(charset))
        return sql_unsupported(err, "COPY to files in an encoding other than UTF8");
    copy->charset = (uint8_t)(binary ? of_client : charset);
    return charset_check_available(charset, err);
}

static bool read_options(struct copy *copy, struct sql_error *err)
{
    struct copy_texts texts = {0};
    for (size_t i = 0; i < copy->node->n_options; i++)
        if (!read_option(copy, copy->node->options[i]->def_elem, &texts, err)) return false;
    if (!choose_export_format(copy, &texts, err)) return false;
    bool csv = texts.format != NULL && strcmp(texts.format, "csv") == 0,
         binary = texts.format != NULL && strcmp(texts.format, "binary") == 0;
    if (texts.format != NULL && !csv && !binary && strcmp(texts.format, "text") != 0)
        return sql_fail(err, "22023", "COPY format \"%s\" not recognized", texts.format);
    if (!read_encoding(copy, texts.encoding, binary, err)) return false;
    if (binary && (texts.delimiter != NULL || texts.null != NULL || copy->header != HEADER_NONE))
        return sql_fail(err, "42601", "cannot specify DELIMITER, NULL or HEADER in BINARY mode");
    bool forces_input = copy->force_null != NULL || copy->force_not_null != NULL;
    if (!csv && (texts.quote != NULL || texts.escape != NULL || copy->force_quote != NULL || forces_input))
        return sql_fail(err, "0A000", "COPY quote, escape and force options are available only in CSV mode");
    if (copy->node->is_from ? copy->force_quote != NULL : forces_input || copy->header == HEADER_MATCH)
        return sql_fail(err, "0A000", "an option of this COPY is available only in the other direction");
    struct copy_format *format = &copy->format;
    *format = (struct copy_format){.encoding = csv      ? COPY_CSV
                                               : binary ? COPY_BINARY
                                                        : COPY_TEXT,
                                   .delimiter = csv ? ',' : '\t',
                                   .quote = '"'};
    format->null_text = bytes_str(texts.null != NULL ? texts.null : csv ? "" : "\\N");
    if (!one_byte(texts.delimiter, "delimiter", &format->delimiter, err) ||
        !one_byte(texts.quote, "quote", &format->quote, err))
        return false;
    format->escape = format->quote;
    if (!one_byte(texts.escape, "escape", &format->escape, err)) return false;
    if (csv ? format->delimiter == format->quote
            : strchr("\\.abcdefghijklmnopqrstuvwxyz0123456789", format->delimiter) != NULL)
        return sql_fail(err, "22023", "COPY delimiter cannot be \"%c\"", format->delimiter);
    if (strpbrk((const char *)format->null_text.p, "\r\n") != NULL)
        return sql_fail(err, "22023", "COPY null representation cannot use newline or carriage return");
    if (strchr((const char *)format->null_text.p, format->delimiter) != NULL)
        return sql_fail(err, "0A000", "COPY delimiter must not appear in the NULL specification");
    return read_default(copy, texts.default_text, err) && read_error_options(copy, &texts, err);
}

/* For each copied column, whether an option such as FORCE_QUOTE names it. */
static bool *named_columns(const struct copy *copy, const PgQuery__Node *list, struct sql_error *err)
{
    bool *named = ARENA_ARRAY(&copy->session->txn->arena, bool, copy->column_count + 1);
    if (list == NULL) return named;
    if (list->node_case != PG_QUERY__NODE__NODE_LIST) return memset(named, true, copy->column_count);
    for (size_t i = 0; i < list->list->n_items; i++) {
        const char *name = list->list->items[i]->string->sval;
        if (strcmp(name, MARK_ALL_COLUMNS) == 0) return memset(named, true, copy->column_count);
        size_t column = 0;
        while (column < copy->column_count && strcmp(copy->names[column], name) != 0) column++;
        if (column == copy->column_count) {
            sql_error_set(err, "42P10", "column \"%s\" is not referenced by COPY", name);
            return NULL;
        }
        named[column] = true;
    }
    return named;
}

static bool choose_columns(struct copy *copy, struct sql_error *err)
{
    const struct relation *table = copy->table;
    size_t listed = copy->node->n_attlist, count = listed > 0 ? listed : table->column_count;
    copy->names = ARENA_ARRAY(&copy->session->txn->arena, const char *, count);
    copy->positions = ARENA_ARRAY(&copy->session->txn->arena, int, count);
    for (size_t i = 0; i < count; i++) {
        const char *name = listed > 0 ? copy->node->attlist[i]->string->sval : table->columns[i].name;
        int position = listed > 0 ? relation_find_column(table, name) : (int)i;
        if (position < 0)
            return sql_fail(err, "42703", "column \"%s\" of relation \"%s\" does not exist", name, table->name);
        if (table->columns[position].generated_sql != NULL && listed == 0) continue;
        if (table->columns[position].generated_sql != NULL)
            return sql_fail(err, "42P10", "column \"%s\" is a generated column", name);
        for (size_t k = 0; k < copy->column_count; k++)
            if (copy->positions[k] == position)
                return sql_fail(err, "42701", "column \"%s\" specified more than once", name);
        copy->names[copy->column_count] = name;
        copy->positions[copy->column_count++] = position;
    }
    return true;
}

/* ---- from the client ---- */

enum { SHOWN_BYTES_MAX = 100 }; /* of a line or a value, in a message */

struct copy_in {
    struct copy *copy;
    struct table_writer *writer;
    const struct row_expression **defaults; /* for each column of the table */
    bool *is_given;                         /* likewise: whether the row at hand has a value for it */
    const struct row_expression *filter;
    uint64_t skipped_rows;
    const bool *force_null, *force_not_null;
    const char *failed_column;
    const struct bytes *failed_text; /* of that column; NULL: it is null */
    struct copy_lines *lines;
    struct bytes line_text; /* p == NULL: none is at hand */
    struct bytes undecoded; /* the rest of the client's last message, if the stream is not UTF-8 */
    struct buf unfinished;  /* the first bytes of a character, with which the message before it ended */
};

static bool bind_expressions(struct copy_in *in, struct sql_error *err)
{
    typedef const struct row_expression *expression_pointer;
    struct copy *copy = in->copy;
    struct arena *arena = &copy->session->txn->arena;
    in->defaults = ARENA_ARRAY(arena, expression_pointer, copy->table->column_count);
    in->is_given = ARENA_ARRAY(arena, bool, copy->table->column_count);
    for (size_t k = 0; k < copy->column_count; k++) in->is_given[copy->positions[k]] = true;
    for (size_t i = 0; i < copy->table->column_count; i++) {
        const struct column *column = column_with_identity(copy->session->txn, copy->table, &copy->table->columns[i]);
        bool copied = in->is_given[i] && copy->format.default_text.p == NULL;
        struct row_expression_options options = {NULL,           "DEFAULT expressions", column->type,
                                                 column->typmod, column->name,          .holder = copy->table};
        const char *text = copied ? NULL : column_default_sql(&copy->session->txn->names, column);
        if (text != NULL && !row_expression_parse(copy->session->txn, text, &options, arena, &in->defaults[i], err))
            return false;
    }
    struct row_expression_options options = {copy->table, "COPY FROM WHERE conditions", TYPE_BOOL, -1, NULL};
    if (copy->node->where_clause == NULL) return true;
    if (!row_expression_bind(copy->session->txn, copy->node->where_clause, &options, arena, &in->filter, err))
        return false;
    for (size_t i = 0; i < copy->table->column_count; i++)
        if (row_expression_describe(in->filter)->used_columns[i] && copy->table->columns[i].generated_sql != NULL)
            return sql_fail(err, "42P10", "generated columns are not supported in COPY FROM WHERE conditions");
    return true;
}

static bool check_header(const struct copy *copy, const struct copy_field *fields, size_t count, struct sql_error *err)
{
    if (copy->header != HEADER_MATCH) return true;
    if (count != copy->column_count)
        return sql_fail(err, "22P04", "wrong number of fields in header line: got %zu, expected %zu", count,
                        copy->column_count);
    for (size_t i = 0; i < count; i++)
        if (!bytes_equal(fields[i].text, bytes_str(copy->names[i])))
            return sql_fail(err, "22P04", "column name mismatch in header line field %zu: expected \"%s\"", i + 1,
                            copy->names[i]);
    return true;
}

/* ON_ERROR skips a value that its type or domain refuses. It does not skip bad UTF-8, or an error of a routine that a domain calls. */
static bool skip_bad_row(struct copy_in *in, struct sql_error *err)
{
    struct copy *copy = in->copy;
    bool is_of_value = (strncmp(err->sqlstate, "22", 2) == 0 && strcmp(err->sqlstate, "22021") != 0) ||
                       strncmp(err->sqlstate, "23", 2) == 0;
    if (!copy->skips_bad_rows || !is_of_value || err->context[0] != 0) return false;
    in->skipped_rows++;
    if (copy->reports_each_skip) {
        struct bytes shown = in->failed_text != NULL ? utf8_clip(*in->failed_text, SHOWN_BYTES_MAX) : BYTES_LIT("");
        sql_txn_notice(copy->session->txn, "NOTICE", "00000",
                       "skipping row due to data type incompatibility at line %" PRIu64 " for column \"%s\": %s",
                       copy->line, in->failed_column,
                       in->failed_text == NULL
                           ? "null input"
                           : arena_printf(&copy->scratch, "\"%s%s\"", arena_string(&copy->scratch, shown),
                                          shown.n < in->failed_text->n ? "..." : ""));
    }
    in->failed_column = NULL;
    *err = (struct sql_error){0};
    return true;
}

static bool insert_row(struct copy_in *in, const struct copy_field *fields, size_t count, struct sql_error *err)
{
    struct copy *copy = in->copy;
    const struct relation *table = copy->table;
    if (copy->column_count == 0 && count == 1 && fields[0].text.n == 0) count = 0;
    if (count > copy->column_count) return sql_fail(err, "22P04", "extra data after last expected column");
    if (count < copy->column_count) return sql_fail(err, "22P04", "missing data for column \"%s\"", copy->names[count]);
    arena_reset(&copy->scratch);
    struct sql_context context = sql_txn_local_context(copy->session->txn, &copy->scratch, err);
    if (copy->format.encoding == COPY_BINARY) context.client_charset = copy->charset;
    struct value *values = arena_alloc(&copy->scratch, (table->column_count + 1) * sizeof *values),
                 wanted = value_bool(true);
    for (size_t i = 0; i < table->column_count; i++) values[i] = value_null();
    for (size_t i = 0; i < count; i++) {
        const struct column *column = &table->columns[copy->positions[i]];
        struct value *value = &values[copy->positions[i]];
        in->is_given[copy->positions[i]] = !fields[i].is_default;
        if (fields[i].is_default && in->defaults[copy->positions[i]] == NULL) {
            sql_error_set(err, "22P04", "unexpected default marker in COPY data");
            return sql_detail(err, "Column \"%s\" has no default value.", column->name);
        }
        if (fields[i].is_default) continue;
        bool is_null = fields[i].null ? !in->force_not_null[i]
                                      : in->force_null[i] && bytes_equal(fields[i].text, copy->format.null_text);
        if (is_null ? value_cast(&context, column->type, column->type, column->typmod, CAST_ASSIGNMENT, *value, value)
                    : heavy_value_from(&context, column->type, column->typmod, copy->format.encoding == COPY_BINARY,
                                       fields[i].text, value))
            continue;
        in->failed_column = column->name;
        in->failed_text = is_null ? NULL : &fields[i].text;
        return skip_bad_row(in, err);
    }
    for (size_t i = 0; i < table->column_count; i++)
        if (in->defaults[i] != NULL && !in->is_given[i] &&
            !row_expression_eval(copy->session->txn, in->defaults[i], NULL, &copy->scratch, &values[i], err))
            return false;
    if (in->filter != NULL &&
        !row_expression_eval(copy->session->txn, in->filter, values, &copy->scratch, &wanted, err))
        return false;
    if (!value_is_true(wanted)) return true;
    struct row_change change = {NULL, values, &copy->scratch};
    if (!table_change_row(in->writer, &change, err)) return false;
    copy->row_count += row_was_written(&change) || table->kind == OBJECT_VIEW;
    return true;
}

/* Keeps the text that the reader has just passed. As in PostgreSQL, a row of several lines has the number of its last. */
static void take_line(struct copy_in *in, const struct copy_reader *reader, size_t start)
{
    in->line_text = (struct bytes){0};
    if (reader->format.encoding == COPY_BINARY || reader->row_start <= start) return;
    struct bytes text = bytes_of(reader->input.p + start, reader->row_start - start);
    text.n -= !reader->in_quotes && text.p[text.n - 1] == '\n';
    text.n -= text.n > 0 && text.p[text.n - 1] == '\r';
    in->line_text = text;
    if (reader->format.encoding != COPY_CSV || in->copy->line == 1) return;
    int line_end = reader->line_end == COPY_ENDS_IN_CR ? '\r' : '\n';
    for (const uint8_t *at = text.p; (at = memchr(at, line_end, (size_t)(text.p + text.n - at))) != NULL; at++)
        in->copy->line++;
}

static void add_context(const struct copy_in *in, struct sql_error *err)
{
    struct copy *copy = in->copy;
    const struct bytes *text = in->failed_column != NULL ? in->failed_text : &in->line_text;
    struct bytes shown = text != NULL ? utf8_clip(*text, SHOWN_BYTES_MAX) : (struct bytes){0};
    struct sql_error ignored;
    const char *data = text == NULL ? ": null input" : "";
    if (shown.p != NULL && sql_check_utf8(shown, &ignored))
        data = arena_printf(&copy->scratch, ": \"%.*s%s\"", (int)shown.n, (const char *)shown.p,
                            shown.n < text->n ? "..." : "");
    sql_error_context(err, "COPY %s, line %" PRIu64 "%s%s%s", copy->table->name, copy->line,
                      in->failed_column != NULL ? ", column " : "", in->failed_column != NULL ? in->failed_column : "",
                      copy->format.encoding != COPY_BINARY ? data : "");
}

static bool read_message(struct copy_in *in, struct bytes *out, struct sql_error *err)
{
    struct sql_session *session = in->copy->session;
    if (!session->frontend->copy_read(session->frontend_ctx, out, err)) return false;
    progress_count_bytes(session->txn, out->n);
    return true;
}

/* Appends at least one character, unless the input has ended. */
static bool decode_input(struct copy_in *in, struct buf *out, struct sql_error *err)
{
    int charset = in->copy->charset;
    while (out->n == 0) {
        if (in->undecoded.n == 0 && !read_message(in, &in->undecoded, err)) return false;
        if (in->undecoded.n == 0) return charset_decode(charset, buf_view(&in->unfinished), out, err);
        /* The rows before a fault come first. The fault is then met again, and its error names the right line. */
        if (in->unfinished.n == 0 && (!charset_decode_piece(charset, &in->undecoded, false, out, err) || out->n != 0))
            return out->n != 0;
        buf_put_u8(&in->unfinished, in->undecoded.p[0]);
        in->undecoded = bytes_of(in->undecoded.p + 1, in->undecoded.n - 1);
        struct bytes character = buf_view(&in->unfinished);
        if (!charset_decode_piece(charset, &character, false, out, err)) return false;
        in->unfinished.n = character.n;
    }
    return true;
}

static bool feed_reader(struct copy_in *in, struct copy_reader *reader, struct sql_error *err)
{
    struct buf decoded = {0};
    struct bytes data;
    bool converts = charset_converts(in->copy->charset) && reader->format.encoding != COPY_BINARY;
    bool ok = converts ? sql_txn_poll(in->copy->session->txn, err) && decode_input(in, &decoded, err)
                       : read_message(in, &data, err);
    if (ok) copy_reader_feed(reader, converts ? buf_view(&decoded) : data);
    buf_deinit(&decoded);
    return ok;
}

static bool read_rows(struct copy_in *in, struct copy_reader *reader, struct sql_error *err)
{
    struct copy *copy = in->copy;
    struct sql_session *session = copy->session;
    for (copy->line = 1;;) {
        const struct copy_field *fields;
        size_t count;
        size_t start = reader->row_start;
        enum copy_step step = copy_reader_next(reader, &fields, &count, err);
        take_line(in, reader, start);
        in->lines->line = copy->line;
        switch (step) {
        case COPY_END: return true;
        case COPY_FAILED: return false;
        case COPY_NEED_INPUT:
            if (!feed_reader(in, reader, err)) return false;
            break;
        case COPY_ROW:
            if (copy->line == 1 && copy->header != HEADER_NONE ? !check_header(copy, fields, count, err)
                                                               : !insert_row(in, fields, count, err))
                return false;
            if (copy->line++ % 256 == 0 && !sql_txn_poll(session->txn, err)) return false;
            break;
        }
    }
}

static bool lock_table(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    txn->run->writes = true;
    return relation_lock(txn, table, TABLE_ROW_EXCLUSIVE, RELATION_CURRENT, err);
}

static bool copy_from_client(struct copy *copy, struct sql_error *err)
{
    struct sql_session *session = copy->session;
    struct copy_in in = {.copy = copy};
    bool is_table = copy->table->kind == OBJECT_TABLE;
    if (!copy->table->temporary && !sql_txn_check_writable(session->txn, "COPY FROM", err)) return false;
    in.force_null = named_columns(copy, copy->force_null, err);
    in.force_not_null = named_columns(copy, copy->force_not_null, err);
    if (in.force_null == NULL || in.force_not_null == NULL || !bind_expressions(&in, err) ||
        (is_table && !lock_table(session->txn, copy->table, err)) ||
        !table_writer_open_authorized(session->txn, copy->table, &in.writer, err))
        return false;
    session->txn->storage->streaming = session->txn->run->irrevocable = true;
    progress_begin(session->txn, PROGRESS_COPY, copy->table, NULL);
    if (is_table) storage_offer_load(session->txn, copy->table, NULL, LOAD_INTO_EMPTY);
    if (!table_writer_begin(in.writer, TRIGGER_INSERT, NULL, err)) {
        table_writer_close(in.writer);
        return false;
    }
    session->frontend->copy_begin(session->frontend_ctx, true, copy->format.encoding == COPY_BINARY,
                                  copy->column_count);
    struct copy_reader reader = {.format = copy->format};
    in.lines = copy_lines_begin(session->txn, copy->table->name);
    bool ok = read_rows(&in, &reader, err);
    if (!ok && !in.lines->has_blamed) add_context(&in, err);
    in.lines->line = 0;
    if (ok && in.skipped_rows != 0)
        sql_txn_notice(session->txn, "NOTICE", "00000", "%" PRIu64 " %s skipped due to data type incompatibility",
                       in.skipped_rows, in.skipped_rows == 1 ? "row was" : "rows were");
    ok = ok && table_writer_finish(in.writer, err);
    buf_deinit(&in.unfinished);
    copy_reader_deinit(&reader);
    table_writer_close(in.writer);
    return ok;
}

/* ---- to the client ---- */

struct copy_out {
    struct copy *copy;
    uint32_t *types;
    const bool *force_quote;
    struct buf line;
    bool begun;
    struct exporter *exporter; /* NULL: the rows go to the client */
    struct value *row;         /* the one that is being written, in the order of the output */
    size_t unpolled_bytes;
};

/* Not before there is a row, or the end: until then the statement may yet be run again. */
static bool begin_output(struct copy_out *out, struct sql_error *err)
{
    struct copy *copy = out->copy;
    struct sql_session *session = copy->session;
    buf_clear(&out->line);
    if (out->begun) return true;
    out->begun = session->txn->run->irrevocable = true;
    session->frontend->copy_begin(session->frontend_ctx, false, copy->format.encoding == COPY_BINARY,
                                  copy->column_count);
    if (copy->format.encoding == COPY_BINARY) buf_put_bytes(&out->line, COPY_BINARY_HEADER);
    if (copy->header == HEADER_NONE) return true;
    for (size_t i = 0; i < copy->column_count; i++) {
        if (i > 0) buf_put_u8(&out->line, copy->format.delimiter);
        copy_put_field(&copy->format, bytes_str(copy->names[i]), false, &out->line);
    }
    buf_put_u8(&out->line, '\n');
    bool ok = charset_encode_from(copy->charset, &out->line, 0, err) &&
              session->frontend->copy_write(session->frontend_ctx, buf_view(&out->line), err);
    buf_clear(&out->line);
    return ok;
}

/* It may run on a worker, so it writes nothing but `line` and the context's arena. */
static bool put_row(struct sql_context *context, const void *ctx, struct buf *line)
{
    const struct copy_out *out = ctx;
    const struct copy *copy = out->copy;
    bool binary = copy->format.encoding == COPY_BINARY;
    if (binary) buf_put_be16(line, (uint16_t)copy->column_count);
    for (size_t i = 0; i < copy->column_count; i++) {
        struct value value = out->row[i];
        if (binary) {
            buf_put_be32(line, UINT32_MAX);
            size_t start = line->n;
            if (value.null) continue;
            if (!value_to_binary(context, out->types[i], value, line)) return false;
            put_be32(line->p + start - 4, (uint32_t)(line->n - start));
            continue;
        }
        if (i > 0) buf_put_u8(line, copy->format.delimiter);
        if (!export_put_field(context, &copy->format, out->types[i], value, out->force_quote[i], line)) return false;
    }
    if (binary) return true;
    buf_put_u8(line, '\n');
    return client_text_send(context, line, 0);
}

static bool write_row(struct copy_out *out, const struct value *row, struct sql_error *err)
{
    struct copy *copy = out->copy;
    size_t bytes = 0;
    for (size_t i = 0; i < copy->column_count; i++) {
        out->row[i] = row[copy->positions[i]];
        bytes += sizeof *row + out->row[i].n;
    }
    copy->row_count++;
    if ((out->unpolled_bytes += bytes) > HEAVY_INPUT_BYTES / 2) {
        out->unpolled_bytes = 0;
        if (!sql_txn_poll(copy->session->txn, err)) return false;
    }
    if (out->exporter != NULL) return export_row(out->exporter, out->row, err);
    if (!begin_output(out, err)) return false;
    arena_reset(&copy->scratch);
    struct sql_context context = sql_txn_local_context(copy->session->txn, &copy->scratch, err);
    context.client_charset = copy->charset;
    return heavy_put(&context, bytes, put_row, out, &out->line) &&
           copy->session->frontend->copy_write(copy->session->frontend_ctx, buf_view(&out->line), err);
}

static bool write_table(struct copy_out *out, struct sql_error *err)
{
    struct copy *copy = out->copy;
    struct sql_txn *txn = copy->session->txn;
    struct table_scan *scan;
    bool *wanted = ARENA_ARRAY(&txn->arena, bool, copy->table->column_count + 1);
    for (size_t i = 0; i < copy->column_count; i++) wanted[copy->positions[i]] = true;
    if (!table_scan_open(txn, &(struct table_scan_options){copy->table, .wanted = wanted, .authorized = true}, &scan,
                         err))
        return false;
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, err);
        for (size_t i = 0; ok && i < count; i++) ok = write_row(out, rows[i].values, err);
    }
    table_scan_close(scan);
    return ok;
}

static bool write_query(struct copy_out *out, struct portal *query, struct sql_error *err)
{
    struct sql_session *session = out->copy->session;
    if (!portal_start(session, query, err)) return false;
    while (portal_step(session, query, true, err)) {
        if (query->row == NULL) return true;
        if (!write_row(out, query->row, err)) return false;
    }
    return false;
}

static bool copy_to_client(struct copy *copy, struct portal *query, struct sql_error *err)
{
    struct sql_session *session = copy->session;
    struct copy_out out = {.copy = copy, .types = ARENA_ARRAY(&session->txn->arena, uint32_t, copy->column_count)};
    for (size_t i = 0; i < copy->column_count; i++)
        out.types[i] = query != NULL ? query->shape.columns[i].type : copy->table->columns[copy->positions[i]].type;
    out.row = ARENA_ARRAY(&session->txn->arena, struct value, copy->column_count);
    out.force_quote = named_columns(copy, copy->force_quote, err);
    bool ok = out.force_quote != NULL && (query != NULL ? write_query(&out, query, err) : write_table(&out, err)) &&
              begin_output(&out, err);
    if (ok && copy->format.encoding == COPY_BINARY) {
        buf_put_be16(&out.line, UINT16_MAX);
        ok = session->frontend->copy_write(session->frontend_ctx, buf_view(&out.line), err);
    }
    if (ok) session->frontend->copy_end(session->frontend_ctx);
    buf_deinit(&out.line);
    return ok;
}

/* ---- to files ---- */

static bool choose_partitions(const struct copy *copy, struct export_options *options, struct sql_error *err)
{
    const PgQuery__Node *list = copy->partition_by;
    if (list == NULL) return true;
    if (list->node_case != PG_QUERY__NODE__NODE_LIST)
        return sql_fail(err, "22023", "PARTITION_BY needs a list of columns");
    size_t *positions = ARENA_ARRAY(&copy->session->txn->arena, size_t, list->list->n_items);
    for (size_t i = 0; i < list->list->n_items; i++)
        while (positions[i] < copy->column_count &&
               strcmp(copy->names[positions[i]], list->list->items[i]->string->sval) != 0)
            positions[i]++;
    options->partition_by = positions;
    options->partition_count = list->list->n_items;
    return named_columns(copy, list, err) != NULL;
}

static bool copy_to_files(struct copy *copy, struct portal *query, struct sql_error *err)
{
    struct arena *arena = &copy->session->txn->arena;
    struct copy_out out = {.copy = copy, .row = ARENA_ARRAY(arena, struct value, copy->column_count)};
    struct parquet_column *columns = ARENA_ARRAY(arena, struct parquet_column, copy->column_count);
    for (size_t i = 0; i < copy->column_count; i++) {
        const struct column *stored = query == NULL ? &copy->table->columns[copy->positions[i]] : NULL;
        columns[i] = query == NULL ? (struct parquet_column){copy->names[i], stored->type, stored->typmod}
                                   : (struct parquet_column){copy->names[i], query->shape.columns[i].type,
                                                             query->shape.columns[i].typmod};
    }
    struct export_options options = {copy->node->filename,
                                     copy->export_format,
                                     &copy->format,
                                     copy->header != HEADER_NONE,
                                     named_columns(copy, copy->force_quote, err),
                                     columns,
                                     copy->column_count,
                                     .mode = copy->export_mode,
                                     .compression = copy->compression};
    if (options.force_quote == NULL || !choose_partitions(copy, &options, err)) return false;
    bool ok = export_open(copy->session->txn, &options, &out.exporter, err) &&
              (query != NULL ? write_query(&out, query, err) : write_table(&out, err)) &&
              export_finish(out.exporter, err);
    export_close(out.exporter);
    return ok;
}

/* ---- the statement ---- */

static bool copy_to(struct copy *copy, struct portal *query, struct sql_error *err)
{
    return copy->to_files ? copy_to_files(copy, query, err) : copy_to_client(copy, query, err);
}

static bool copy_query(struct copy *copy, const struct portal *portal, PgQuery__Node *node, struct sql_error *err)
{
    struct sql_session *session = copy->session;
    struct portal *query;
    if (!utility_inner_portal(session, portal, node, NULL, &query, err)) return false;
    copy->column_count = query->shape.column_count;
    copy->names = ARENA_ARRAY(&session->txn->arena, const char *, copy->column_count);
    copy->positions = ARENA_ARRAY(&session->txn->arena, int, copy->column_count);
    for (size_t i = 0; i < copy->column_count; i++) {
        copy->names[i] = query->shape.columns[i].name;
        copy->positions[i] = (int)i;
    }
    bool ok = query->shape.returns_rows ? copy_to(copy, query, err)
                                        : sql_fail(err, "0A000", "COPY query must have a RETURNING clause");
    portal_free(session, query);
    return ok;
}

/* Only a query applies policies. */
static bool copy_visible_rows(struct copy *copy, const struct portal *portal, struct sql_error *err)
{
    struct sql_txn *txn = copy->session->txn;
    PgQuery__ParseResult *parsed;
    if (copy->node->is_from) return sql_fail(err, "0A000", "COPY FROM not supported with row-level security");
    if (!choose_columns(copy, err)) return false;
    struct buf text = {0};
    buf_put_text(&text, "SELECT ");
    for (size_t i = 0; i < copy->column_count; i++) {
        if (i > 0) buf_put_u8(&text, ',');
        sql_quote_identifier(bytes_str(copy->names[i]), &text);
    }
    buf_put_text(&text, " FROM t");
    bool ok = sql_parse(buf_view(&text), &txn->arena, &parsed, err);
    buf_deinit(&text);
    if (!ok) return false;
    PgQuery__RangeVar *name = parsed->stmts[0]->stmt->select_stmt->from_clause[0]->range_var;
    *name = *copy->node->relation;
    name->inh = copy->table->heirs.count == 0; /* COPY leaves them out */
    return copy_query(copy, portal, parsed->stmts[0]->stmt, err);
}

static bool check_privileges(const struct copy *copy, struct sql_error *err)
{
    struct sql_txn *txn = copy->session->txn;
    unsigned privilege = copy->node->is_from ? MAY_INSERT : MAY_READ;
    bool *named = ARENA_ARRAY(&txn->arena, bool, copy->table->column_count + 1);
    for (size_t i = 0; i < copy->column_count; i++) named[copy->positions[i]] = true;
    bool covered = !relation_holds_cql_rows(txn, copy->table) &&
                   privileges_cover_columns(txn, copy->table, privilege, named);
    return privileges_check_schema_of(txn, copy->table, err) &&
           privileges_check_relation(txn, copy->table, covered ? 0 : privilege, err);
}

static bool copy_table(struct copy *copy, const struct portal *portal, struct sql_error *err)
{
    if (!catalog_refresh_for(copy->session->txn, NULL, err) ||
        (!copy->node->is_from && !definitions_choose_to_read(copy->session->txn, err)) ||
        !ddl_find_relation(copy->session->txn, copy->node->relation, false, &copy->table, err) ||
        (!copy->node->is_from && !definitions_check_copy(copy->session->txn, copy->table, err)))
        return false;
    if (relation_shown_kind(copy->table) != OBJECT_TABLE &&
        !(copy->node->is_from && view_has_trigger_for(copy->table, TRIGGER_INSERT))) {
        sql_error_set(err, "42809", "cannot copy %s \"%s\", which is not a table", copy->node->is_from ? "to" : "from",
                      copy->table->name);
        return copy->node->is_from ? false : sql_hint(err, "Try the COPY (SELECT ...) TO variant.");
    }
    if (privileges_under_policies(copy->session->txn, copy->table)) return copy_visible_rows(copy, portal, err);
    if (!choose_columns(copy, err) || !check_privileges(copy, err)) return false;
    if (copy->node->is_from) return copy_from_client(copy, err);
    return relation_admit_reader(copy->session->txn, copy->table, RELATION_CURRENT, err) && copy_to(copy, NULL, err);
}

bool copy_run(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct copy copy = {.session = session, .node = portal->statement->node->copy_stmt};
    copy.to_files = *copy.node->filename != 0;
    if ((copy.to_files && copy.node->is_from) || copy.node->is_program) {
        sql_unsupported(err, "COPY from a file, or with a program, on the server");
        return sql_hint(err, "Use psql's \\copy, or for the cluster's files INSERT ... SELECT * FROM read_csv(path).");
    }
    bool ok = read_options(&copy, err) && (copy.node->query != NULL ? copy_query(&copy, portal, copy.node->query, err)
                                                                    : copy_table(&copy, portal, err));
    arena_deinit(&copy.scratch);
    snprintf(portal->tag, sizeof portal->tag, "COPY %" PRIu64, copy.row_count);
    return ok;
}
