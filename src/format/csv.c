/* csv.c - parses rows, and names their fields by the header.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/csv.h"

#include <stdlib.h>

#include "base/mem.h"

/* ---- rows ---- */

struct cursor {
    const uint8_t *at, *end;
    uint8_t delimiter, quote, escape; /* the escape is the quote if quotes are doubled */
    bool last;
    uint64_t lines;
    size_t escaped_bytes; /* of the fields that contain an escape */
};

enum quoted { QUOTED_OK, QUOTED_INCOMPLETE, QUOTED_NOT_CLOSED, QUOTED_TEXT_FOLLOWS };

static bool ends_field(const struct cursor *c, uint8_t byte)
{
    return byte == c->delimiter || byte == '\n' || byte == '\r';
}

static const uint8_t *skip_spaces(const struct cursor *c, const uint8_t *p)
{
    while (p < c->end && *p == ' ' && c->delimiter != ' ') p++;
    return p;
}

/* Whether the byte at p only says that the next one is an ordinary character. */
static bool is_escape(const struct cursor *c, const uint8_t *p, const uint8_t *end)
{
    return p + 1 < end && p[0] == c->escape && (p[1] == c->quote || p[1] == c->escape);
}

/* The next quote or escape, or NULL. */
static const uint8_t *find_special(const struct cursor *c, const uint8_t *p)
{
    if (c->escape == c->quote) return memchr(p, c->quote, (size_t)(c->end - p));
    while (p < c->end && *p != c->quote && *p != c->escape) p++;
    return p < c->end ? p : NULL;
}

/* `start` is just after the opening quote. Moves the cursor only on success. */
static enum quoted scan_quoted(struct cursor *c, const uint8_t *start, struct bytes *out)
{
    const uint8_t *quote = start;
    bool escaped = false;
    for (;; quote++) {
        quote = find_special(c, quote);
        if (quote == NULL) return c->last ? QUOTED_NOT_CLOSED : QUOTED_INCOMPLETE;
        if (is_escape(c, quote, c->end)) quote++;
        else if (*quote == c->quote) break;
        escaped = true;
    }
    const uint8_t *after = skip_spaces(c, quote + 1);
    if (after == c->end && !c->last) return QUOTED_INCOMPLETE;
    if (after < c->end && !ends_field(c, *after)) return QUOTED_TEXT_FOLLOWS;
    *out = bytes_of(start, (size_t)(quote - start));
    c->at = after;
    c->lines += text_count_lines(*out);
    if (escaped) c->escaped_bytes += out->n;
    return QUOTED_OK;
}

static enum status scan_field(struct cursor *c, bool no_quotes, uint64_t line, struct record_field *out,
                              struct error *err)
{
    const uint8_t *start = c->at, *first = skip_spaces(c, start);
    if (!no_quotes && first < c->end && *first == c->quote) {
        char excerpt[48];
        enum quoted result = scan_quoted(c, first + 1, &out->value);
        out->kind = FIELD_QUOTED;
        if (result == QUOTED_OK) return ST_OK;
        if (result == QUOTED_INCOMPLETE) return ST_NOT_READY;
        if (c->delimiter != '\t')
            return error_set(err, ST_INVALID, "line %llu: %s in %s (give --no-quotes if quotes are ordinary text)",
                             (unsigned long long)line + c->lines,
                             result == QUOTED_NOT_CLOSED ? "the quote is never closed"
                                                         : "a quote inside a quoted value is not doubled",
                             text_excerpt(bytes_of(first, (size_t)(c->end - first)), excerpt));
    }
    const uint8_t *p = start;
    while (p < c->end && !ends_field(c, *p)) p++;
    c->at = p;
    *out = (struct record_field){.value = bytes_of(start, (size_t)(p - start)), .kind = FIELD_BARE};
    return p == c->end && !c->last ? ST_NOT_READY : ST_OK;
}

static void unescape_quotes(struct csv_row *row, const struct cursor *c)
{
    buf_clear(&row->unescaped);
    buf_reserve(&row->unescaped, c->escaped_bytes); /* so that the values do not move */
    for (size_t i = 0; i < row->count; i++) {
        struct bytes value = row->fields[i].value;
        if (row->fields[i].kind != FIELD_QUOTED || memchr(value.p, c->escape, value.n) == NULL) continue;
        size_t start = row->unescaped.n;
        for (size_t at = 0; at < value.n; at++) {
            at += is_escape(c, value.p + at, value.p + value.n);
            buf_put_u8(&row->unescaped, value.p[at]);
        }
        row->fields[i].value = bytes_of(row->unescaped.p + start, row->unescaped.n - start);
    }
}

enum status csv_row_parse(struct csv_row *row, struct csv_dialect dialect, struct bytes in, bool last, uint64_t line,
                          struct error *err)
{
    struct cursor c = {.at = in.p, .end = in.p + in.n, .delimiter = dialect.delimiter, .last = last};
    c.quote = csv_quote(dialect);
    c.escape = dialect.escape != 0 ? dialect.escape : c.quote;
    bool is_comment = dialect.comment != 0 && in.n != 0 && in.p[0] == dialect.comment;
    while (is_comment && c.at < c.end && *c.at != '\n' && *c.at != '\r') c.at++;
    if (is_comment && c.at == c.end && !last) return ST_NOT_READY;
    for (row->count = 0; !is_comment; c.at++) {
        if (row->count == RECORD_FIELDS_MAX)
            return error_set(err, ST_TOO_LARGE, "line %llu has more than %u fields", (unsigned long long)line,
                             RECORD_FIELDS_MAX);
        if (row->count == row->capacity) {
            row->capacity = MAX(16u, 2 * row->capacity);
            row->fields = mem_realloc(row->fields, row->capacity * sizeof *row->fields);
        }
        enum status st = scan_field(&c, dialect.no_quotes, line, &row->fields[row->count], err);
        if (st != ST_OK) return st;
        row->count++;
        if (c.at == c.end || *c.at != dialect.delimiter) break;
    }
    if (c.at < c.end) {
        if (c.at[0] == '\r' && c.at + 1 == c.end && !last) return ST_NOT_READY;
        c.at += c.at[0] == '\r' && c.at + 1 < c.end && c.at[1] == '\n' ? 2 : 1;
        c.lines++;
    }
    if (c.escaped_bytes != 0) unescape_quotes(row, &c);
    row->size = (size_t)(c.at - in.p);
    row->lines = c.lines;
    return ST_OK;
}

void csv_row_deinit(struct csv_row *row)
{
    mem_free(row->fields);
    buf_deinit(&row->unescaped);
}

size_t csv_row_extent(const struct csv_row *row)
{
    size_t extent = row->count;
    while (extent != 0 && text_trim_blanks(row->fields[extent - 1].value).n == 0) extent--;
    return extent;
}

bool csv_row_is_total(const struct csv_row *row)
{
    struct bytes label = text_trim_blanks(row->fields[0].value);
    return bytes_equal_nocase(label, "total") || bytes_equal_nocase(label, "grand total");
}

bool csv_looks_like_number(struct bytes text)
{
    size_t digits = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] >= '0' && text.p[i] <= '9') digits++;
        else if (text.p[i] == 0 || strchr("+-.,:/ ", text.p[i]) == NULL) return false;
    }
    return digits != 0;
}

/* Reads the next row that is not blank. */
static enum status next_row(struct csv_reader *csv, struct text *text, uint64_t *out_line, struct error *err)
{
    for (;;) {
        struct bytes in = text_peek(text);
        if (in.n == 0 && text->ended) return ST_NOT_FOUND;
        enum status st = csv_row_parse(&csv->row, csv->layout.dialect, in, text->ended, text->line, err);
        if (st == ST_OK) {
            *out_line = text->line;
            text_consume(text, csv->row.size, csv->row.lines);
            if (csv_row_extent(&csv->row) != 0) return ST_OK;
            continue;
        }
        if (st == ST_NOT_READY) st = text_more(text, err);
        if (st != ST_OK) return st;
    }
}

/* ---- the header ---- */

static enum status skip_to_line(struct text *text, uint64_t line, struct error *err)
{
    while (text->line < line) {
        struct bytes in = text_peek(text);
        const uint8_t *end = memchr(in.p, '\n', in.n);
        text_consume(text, end != NULL ? (size_t)(end - in.p) + 1 : in.n, end != NULL);
        if (end != NULL) continue;
        if (text->ended) break;
        enum status st = text_more(text, err);
        if (st != ST_OK) return st;
    }
    return ST_OK;
}

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(((const struct record_field *)a)->name, ((const struct record_field *)b)->name);
}

static enum status check_names_differ(const struct csv_reader *csv, uint64_t line, struct error *err)
{
    struct record_field *sorted = mem_copy(csv->fields, csv->columns * sizeof *sorted);
    enum status st = ST_OK;
    char excerpt[48];
    qsort(sorted, csv->columns, sizeof *sorted, compare_names);
    for (size_t i = 1; i < csv->columns && st == ST_OK; i++)
        if (bytes_equal(sorted[i - 1].name, sorted[i].name))
            st = error_set(err, ST_INVALID,
                           "line %llu: two columns are named '%s': give --columns with new names, and --header-line "
                           "%llu to replace this header",
                           (unsigned long long)line, text_excerpt(sorted[i].name, excerpt), (unsigned long long)line);
    mem_free(sorted);
    return st;
}

/* Takes the names from csv->row. A column without one is named by its position. */
static void name_columns(struct csv_reader *csv)
{
    csv->columns = csv->row.count;
    csv->required = csv_row_extent(&csv->row);
    csv->fields = mem_zalloc(csv->columns * sizeof *csv->fields);
    csv->unnamed = mem_zalloc(csv->columns * sizeof *csv->unnamed);
    for (size_t i = 0; i < csv->columns; i++) {
        size_t start = csv->name_bytes.n;
        struct bytes name = text_trim_blanks(csv->row.fields[i].value);
        csv->unnamed[i] = name.n == 0;
        if (name.n == 0) buf_printf(&csv->name_bytes, "column%zu", i + 1);
        else buf_put_bytes(&csv->name_bytes, name);
        csv->fields[i].name.n = csv->name_bytes.n - start;
    }
    const uint8_t *name = csv->name_bytes.p;
    for (size_t i = 0; i < csv->columns; name += csv->fields[i++].name.n) csv->fields[i].name.p = name;
}

bool csv_row_is_padded(const struct csv_row *header)
{
    size_t extent = csv_row_extent(header);
    for (size_t i = 1; i < extent; i++)
        if (header->fields[i].value.n == 0 || header->fields[i].value.p[0] != ' ') return false;
    return extent > 1;
}

enum status csv_reader_init(struct csv_reader *csv, struct text *text, const struct record_options *options,
                            bool prefer_tab, struct error *err)
{
    bool whole = false;
    struct bytes sample = text_sample(text, &whole);
    *csv = (struct csv_reader){.short_rows = options->short_rows,
                               .has_header = options->columns == NULL || options->header_line != 0};
    enum status st = csv_layout_detect(sample, whole, options, prefer_tab, &csv->layout, err);
    if (st == ST_OK && csv->layout.rival_line != 0)
        return error_set(err, ST_INVALID, "line %llu or line %llu could be the header: choose with --header-line N",
                         (unsigned long long)csv->layout.header_line, (unsigned long long)csv->layout.rival_line);
    if (st == ST_OK) st = skip_to_line(text, csv->layout.header_line, err);
    if (st == ST_OK && csv->has_header) st = next_row(csv, text, &csv->layout.header_line, err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st; /* no rows: the first read says so */
    unsigned long long line = csv->layout.header_line;
    csv->padded = csv->has_header && csv_row_is_padded(&csv->row);
    if (options->columns != NULL)
        st = csv_row_parse(&csv->row, (struct csv_dialect){.delimiter = ','}, bytes_str(options->columns), true, 1,
                           err);
    else if (options->header_line == 0 && csv->layout.first_row != FIRST_ROW_NAMES)
        return error_set(err, ST_INVALID,
                         "line %llu looks like data, not like a header: name the columns with --columns A,B,... or "
                         "confirm the header with --header-line %llu",
                         line, line);
    if (st != ST_OK) return error_prefix(err, st, "--columns: ");
    name_columns(csv);
    return check_names_differ(csv, line, err);
}

void csv_reader_deinit(struct csv_reader *csv)
{
    csv_row_deinit(&csv->row);
    buf_deinit(&csv->name_bytes);
    mem_free(csv->fields);
    mem_free(csv->unnamed);
}

/* ---- records ---- */

/* Files that were joined with cat repeat their header, perhaps with its byte-order mark. */
static bool repeats_header(const struct csv_reader *csv)
{
    if (!csv->has_header || csv->required < 2 || csv->row.count < csv->required) return false;
    for (size_t i = 0; i < csv->required; i++) {
        struct bytes value = text_trim_blanks(csv->row.fields[i].value);
        if (i == 0 && value.n >= 3 && memcmp(value.p, "\xef\xbb\xbf", 3) == 0)
            value = bytes_of(value.p + 3, value.n - 3);
        if (csv->unnamed[i] ? value.n != 0 : !bytes_equal(value, csv->fields[i].name)) return false;
    }
    return true;
}

static enum status check_width(const struct csv_reader *csv, unsigned long long line, struct error *err)
{
    size_t count = csv->row.count;
    bool too_many = count > csv->columns && csv_row_extent(&csv->row) > csv->columns;
    if (!too_many && (count >= csv->required || csv->short_rows)) return ST_OK;
    return error_set(err, ST_INVALID, "line %llu has %zu field%s, but there %s %zu column%s: %s", line, count,
                     count == 1 ? "" : "s", csv->required == 1 ? "is" : "are", csv->required,
                     csv->required == 1 ? "" : "s",
                     too_many ? "put quotes around values that contain the delimiter, or check --delimiter and "
                                "--header-line"
                              : "remove the line if it is not data, or give --short-rows to accept it");
}

enum status csv_reader_next(struct csv_reader *csv, struct text *text, struct record *out, struct error *err)
{
    uint64_t line = 0;
    enum status st;
    while ((st = next_row(csv, text, &line, err)) == ST_OK && repeats_header(csv)) csv->repeated_headers++;
    if (st == ST_OK) st = check_width(csv, line, err);
    if (st != ST_OK) return st;
    for (size_t i = 0; i < csv->columns; i++) {
        struct record_field *field = &csv->fields[i];
        field->value = i < csv->row.count ? csv->row.fields[i].value : BYTES_LIT("");
        field->kind = i < csv->row.count ? csv->row.fields[i].kind : FIELD_NULL;
        if (csv->padded && field->kind == FIELD_BARE) field->value = text_trim_blanks(field->value);
        if (csv->unnamed[i] && field->value.n == 0) field->kind = FIELD_NULL;
    }
    csv->last_is_total = csv_row_is_total(&csv->row);
    *out = (struct record){.fields = csv->fields, .count = csv->columns, .line = line};
    return ST_OK;
}
