/* csv.c - parses rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/csv.h"

#include "base/mem.h"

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
    row->has_line_ends = c.lines != 0;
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

enum status csv_row_peek(struct csv_row *row, struct csv_dialect dialect, struct text *text, size_t offset,
                         struct error *err)
{
    for (;;) {
        struct bytes in = text_peek(text);
        if (in.n == offset && text->ended) return ST_NOT_FOUND;
        enum status st = csv_row_parse(row, dialect, bytes_of(in.p + offset, in.n - offset), text->ended, text->line,
                                       err);
        if (st != ST_NOT_READY) return st;
        st = text_more(text, err);
        if (st != ST_OK) return st;
    }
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

bool csv_looks_like_number(struct bytes text)
{
    size_t digits = 0;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] >= '0' && text.p[i] <= '9') digits++;
        else if (text.p[i] == 0 || strchr("+-.,:/ ", text.p[i]) == NULL) return false;
    }
    return digits != 0;
}

bool csv_row_is_padded(const struct csv_row *header)
{
    size_t extent = csv_row_extent(header);
    for (size_t i = 1; i < extent; i++)
        if (header->fields[i].value.n == 0 || header->fields[i].value.p[0] != ' ') return false;
    return extent > 1;
}
