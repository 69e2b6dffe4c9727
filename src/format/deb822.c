/* deb822.c - records of "Name: value" lines.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/deb822.h"

#include <ctype.h>
#include <strings.h>

#define RECOGNISE_LINES 50u

static bool continues_field(struct bytes line) { return line.p[0] == ' ' || line.p[0] == '\t'; }

static bool is_typical_field(struct bytes line)
{
    size_t at = 0;
    while (at < line.n && (isalnum(line.p[at]) || line.p[at] == '-' || line.p[at] == '_')) at++;
    return at != 0 && isalpha(line.p[0]) && at < line.n && line.p[at] == ':';
}

bool deb822_recognise(struct bytes sample)
{
    size_t fields = 0, others = 0;
    while (sample.n != 0 && fields + others < RECOGNISE_LINES) {
        const uint8_t *end = memchr(sample.p, '\n', sample.n);
        struct bytes line = bytes_of(sample.p, end != NULL ? (size_t)(end - sample.p) + 1 : sample.n);
        sample = bytes_of(sample.p + line.n, sample.n - line.n);
        if (text_trim_blanks(line).n == 0 || line.p[0] == '#' || (fields != 0 && continues_field(line))) continue;
        if (is_typical_field(line)) fields++;
        else if (fields == 0) return false;
        else others++;
    }
    return fields > 2 * others;
}

/* The next line, without its line end. */
static enum status next_line(struct text *text, struct bytes *out, struct error *err)
{
    for (;;) {
        struct bytes in = text_peek(text);
        const uint8_t *end = memchr(in.p, '\n', in.n);
        if (in.n == 0 && text->ended) return ST_NOT_FOUND;
        if (end != NULL || text->ended) {
            *out = bytes_of(in.p, end != NULL ? (size_t)(end - in.p) : in.n);
            text_consume(text, out->n + (end != NULL), 1);
            if (out->n != 0 && out->p[out->n - 1] == '\r') out->n--;
            return ST_OK;
        }
        enum status st = text_more(text, err);
        if (st != ST_OK) return st;
    }
}

static bool has_field(const struct record_builder *builder, struct bytes name)
{
    size_t at = 0;
    for (size_t i = 0; i < builder->count; i++) {
        const struct record_field *field = &builder->fields[i];
        if (field->name.n == name.n &&
            strncasecmp((const char *)builder->bytes.p + at, (const char *)name.p, name.n) == 0)
            return true;
        at += field->name.n + field->value.n;
    }
    return false;
}

static enum status add_line(struct record_builder *builder, struct bytes line, uint64_t number, struct error *err)
{
    char excerpt[48];
    if (continues_field(line)) {
        if (builder->count == 0)
            return error_set(err, ST_INVALID, "line %llu is indented, but there is no field before it to continue",
                             (unsigned long long)number);
        buf_put_u8(&builder->bytes, '\n');
        buf_put_bytes(&builder->bytes, line);
        return record_builder_check(builder, err);
    }
    const uint8_t *colon = memchr(line.p, ':', line.n);
    if (colon == NULL || colon == line.p)
        return error_set(err, ST_INVALID, "line %llu has no field name before a ':': '%s'", (unsigned long long)number,
                         text_excerpt(line, excerpt));
    size_t name_size = (size_t)(colon - line.p);
    struct bytes name = text_trim_blanks(bytes_of(line.p, name_size));
    if (has_field(builder, name))
        return error_set(err, ST_INVALID,
                         "line %llu repeats the field '%s' of the record that begins on line %llu: put an empty line "
                         "between two records",
                         (unsigned long long)number, text_excerpt(name, excerpt), (unsigned long long)builder->line);
    if (builder->count == 0) builder->line = number;
    record_builder_add(builder, name);
    buf_put(&builder->bytes, colon + 1, line.n - name_size - 1);
    return record_builder_check(builder, err);
}

enum status deb822_next(struct record_builder *builder, struct text *text, struct record *out, struct error *err)
{
    record_builder_clear(builder);
    for (;;) {
        struct bytes line = {0};
        uint64_t number = text->line;
        enum status st = next_line(text, &line, err);
        bool separator = st == ST_NOT_FOUND || (st == ST_OK && text_trim_blanks(line).n == 0);
        if (separator && builder->count != 0) break;
        if (st == ST_OK && !separator && line.p[0] != '#') st = add_line(builder, line, number, err);
        if (st != ST_OK) return st;
    }
    *out = record_builder_finish(builder);
    for (size_t i = 0; i < builder->count; i++) builder->fields[i].value = text_trim_blanks(builder->fields[i].value);
    return ST_OK;
}
