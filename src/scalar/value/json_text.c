/* json_text.c - parses and prints JSON text (RFC 8259), with exact numbers.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>

#include "base/json_scanner.h"
#include "base/status.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"
#include "scalar/value/scalar.h"

struct parser {
    struct sql_context *context;
    struct json_scanner in;
    struct jsonb_writer *writer; /* NULL: only check the syntax */
};

static bool is_in_word(int c) { return c >= 0x80 || c == '_' || isalnum(c); }

/* A word, a string or one character. */
static struct bytes token_at(const struct parser *parser)
{
    struct bytes rest = utf8_clip(text_from(parser->in.text, MIN(parser->in.at, parser->in.text.n)), 100);
    size_t length = rest.n > 0;
    while (length < rest.n && (rest.p[0] == '"' ? length == 1 || rest.p[length - 1] != '"'
                                                : is_in_word(rest.p[0]) && is_in_word(rest.p[length])))
        length++;
    return bytes_of(rest.p, length);
}

/* The line up to `end`, or its last part. */
static void add_context(const struct parser *parser, size_t end)
{
    enum { SHOWN_BYTES_MAX = 49 };
    struct bytes text = parser->in.text;
    size_t line = 1, line_start = 0;
    for (size_t i = 0; i < MIN(parser->in.at, end); i++) {
        line += text.p[i] == '\n';
        if (text.p[i] == '\n') line_start = i + 1;
    }
    size_t start = end - line_start > SHOWN_BYTES_MAX + 3 ? end - SHOWN_BYTES_MAX : line_start;
    while (start < end && (text.p[start] & 0xc0) == 0x80) start++;
    sql_error_context(parser->context->error, "JSON data, line %zu: %s%.*s%s", line, start > line_start ? "..." : "",
                      (int)(end - start), end > 0 ? (const char *)text.p + start : "",
                      end < text.n && text.p[end] != '\n' ? "..." : "");
}

static bool fail_syntax(struct parser *parser, const char *expected)
{
    struct sql_error *error = parser->context->error;
    struct bytes token = token_at(parser);
    sql_error_set(error, "22P02", "invalid input syntax for type json");
    add_context(parser, MIN(parser->in.at + token.n, parser->in.text.n));
    if (token.n == 0) return sql_detail(error, "The input string ended unexpectedly.");
    if (token.p[0] < ' ') return sql_detail(error, "Character with value 0x%02x must be escaped.", token.p[0]);
    if (strchr("{}[],:\"-0123456789", token.p[0]) == NULL)
        return sql_detail(error, "Token \"%.*s\" is invalid.", SHOWN(token));
    return sql_detail(error, "Expected %s, but found \"%.*s\".", expected, SHOWN(token));
}

/* Passes over a string, and gives it with its quotes. As in PostgreSQL, only jsonb needs the partners of surrogates. */
static bool scan_string(struct parser *parser, struct bytes *out)
{
    struct json_scanner *in = &parser->in;
    size_t start = in->at;
    *out = BYTES_LIT("\"\"");
    if (!json_scan_byte(in, '"')) return fail_syntax(parser, "string");
    for (json_scan_plain(in, '"'); !json_scan_byte(in, '"'); json_scan_plain(in, '"')) {
        uint32_t unused;
        if (!json_scan_byte(in, '\\')) return fail_syntax(parser, "string");
        size_t letter = in->at;
        if (json_scan_escape(in, &unused)) continue;
        in->at = letter;
        return fail_syntax(parser, "escape sequence");
    }
    *out = json_scan_since(in, start);
    return true;
}

/* The backslash has been taken, and the escape is valid. */
static bool unescape(struct sql_context *context, struct json_scanner *in, struct buf *out)
{
    uint32_t code = 0;
    if (!json_scan_escape(in, &code) || code == 0) {
        sql_error_set(context->error, "22P05", "unsupported Unicode escape sequence");
        return sql_detail(context->error, "\\u0000 cannot be converted to text.");
    }
    if (!json_scan_code_point(in, &code)) {
        sql_error_set(context->error, "22P02", "invalid input syntax for type json");
        return sql_detail(context->error, "Unicode low surrogate must follow a high surrogate.");
    }
    utf8_encode(code, out);
    return true;
}

bool json_text_unquote(struct sql_context *context, struct bytes quoted, struct bytes *out)
{
    struct bytes text = bytes_of(quoted.p + 1, quoted.n - 2);
    *out = text;
    if (memchr(text.p, '\\', text.n) == NULL) return true;
    struct buf plain = {0};
    bool ok = true;
    for (struct json_scanner in = {text}; ok && in.at < text.n;) {
        if (json_scan_byte(&in, '\\')) ok = unescape(context, &in, &plain);
        else buf_put_u8(&plain, text.p[in.at++]);
    }
    struct value value;
    if (!value_from_buf(context, ok, &plain, &value)) return false;
    *out = value_view(value);
    return true;
}

static bool parse_string(struct parser *parser, struct bytes *out)
{
    return scan_string(parser, out) && (parser->writer == NULL || json_text_unquote(parser->context, *out, out));
}

static bool parse_number(struct parser *parser)
{
    size_t start = parser->in.at;
    if (json_scan_number(&parser->in) != JSON_SCAN_NUMBER) return fail_syntax(parser, "JSON value");
    if (parser->writer == NULL) return true;
    struct value number;
    if (!numeric_parse(parser->context, json_scan_since(&parser->in, start), &number)) return false;
    jsonb_put_number(parser->writer, number);
    return number.n == 0 || value_check_size(parser->context, parser->writer->bytes.n);
}

static bool parse_constant(struct parser *parser, const char *word, enum json_kind kind)
{
    if (!json_scan_word(&parser->in, word)) return fail_syntax(parser, "JSON value");
    if (parser->writer != NULL) jsonb_put_constant(parser->writer, kind);
    return true;
}

static bool parse_value(struct parser *parser, int depth);

static bool parse_container(struct parser *parser, int depth)
{
    if (depth >= JSON_NESTING_MAX)
        return sql_fail(parser->context->error, "54001", "JSON is nested more than %d deep", JSON_NESTING_MAX);
    bool object = parser->in.text.p[parser->in.at++] == '{';
    struct jsonb_container container = {0};
    if (parser->writer != NULL) container = jsonb_open(parser->writer, object ? JSON_KIND_OBJECT : JSON_KIND_ARRAY);
    json_scan_blanks(&parser->in);
    for (bool first = true; !json_scan_byte(&parser->in, object ? '}' : ']'); first = false) {
        struct bytes key = {0};
        if (!first && !json_scan_byte(&parser->in, ','))
            return fail_syntax(parser, object ? "\",\" or \"}\"" : "\",\" or \"]\"");
        if (object) {
            json_scan_blanks(&parser->in);
            if (!parse_string(parser, &key)) return false;
            json_scan_blanks(&parser->in);
            if (!json_scan_byte(&parser->in, ':')) return fail_syntax(parser, "\":\"");
        }
        if (parser->writer != NULL) jsonb_member(parser->writer, key);
        if (!parse_value(parser, depth + 1)) return false;
    }
    if (parser->writer != NULL) jsonb_close(parser->writer, container);
    return true;
}

static bool parse_value(struct parser *parser, int depth)
{
    struct bytes text;
    bool ok;
    json_scan_blanks(&parser->in);
    switch (json_scan_peek(&parser->in)) {
    case '{':
    case '[': ok = parse_container(parser, depth); break;
    case 'n': ok = parse_constant(parser, "null", JSON_KIND_NULL); break;
    case 't': ok = parse_constant(parser, "true", JSON_KIND_TRUE); break;
    case 'f': ok = parse_constant(parser, "false", JSON_KIND_FALSE); break;
    case '"':
        ok = parse_string(parser, &text);
        if (ok && parser->writer != NULL) jsonb_put_string(parser->writer, text);
        break;
    default: ok = parse_number(parser);
    }
    json_scan_blanks(&parser->in);
    return ok;
}

bool jsonb_put_parsed(struct sql_context *context, struct jsonb_writer *writer, struct bytes text)
{
    struct parser parser = {context, {text}, writer};
    return parse_value(&parser, 0) && (parser.in.at == text.n || fail_syntax(&parser, "end of input"));
}

bool json_validate(struct sql_context *context, struct bytes text) { return jsonb_put_parsed(context, NULL, text); }

bool jsonb_parse(struct sql_context *context, struct bytes text, struct value *out)
{
    struct jsonb_writer writer = {0};
    return jsonb_finish(context, jsonb_put_parsed(context, &writer, text), &writer, out);
}

/* ---- reading valid text ---- */

enum json_kind json_text_kind(struct bytes text)
{
    static const char first_characters[] = "n\"0ft[{"; /* by kind */
    const char *found = strchr(first_characters, text.p[0]);
    return found != NULL ? (enum json_kind)(found - first_characters) : JSON_KIND_NUMBER;
}

static bool ends_item(uint8_t c) { return c == ',' || c == ':' || c == ']' || c == '}' || c == 0; }

/* Takes what lies before the next comma, colon or closing bracket of this level. */
static struct bytes take_item(struct bytes text, size_t *position)
{
    size_t at = *position, start = at;
    for (int depth = 0; depth > 0 || !ends_item(text.p[at]); at++) {
        uint8_t c = text.p[at];
        depth += (c == '[' || c == '{') - (c == ']' || c == '}');
        if (c != '"') continue;
        for (at++; text.p[at] != '"'; at++) at += text.p[at] == '\\';
    }
    *position = at + 1;
    return text_trim(bytes_of(text.p + start, at - start));
}

bool json_text_next(struct bytes container, size_t *position, struct bytes *out_key, struct bytes *out_value)
{
    if (*position == 0) *position = 1;
    if (*position >= container.n) return false;
    *out_key = (struct bytes){0};
    *out_value = take_item(container, position);
    if (out_value->n != 0 && container.p[0] == '{') {
        *out_key = *out_value;
        *out_value = take_item(container, position);
    }
    return out_value->n != 0;
}

/* ---- output ---- */

void json_quote(struct bytes text, struct buf *out)
{
    static const char escape_letters[] = "bfnrt", escaped_characters[] = "\b\f\n\r\t";
    buf_put_u8(out, '"');
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c == '"' || c == '\\') buf_put_u8(out, '\\');
        if (c >= ' ') {
            buf_put_u8(out, c);
            continue;
        }
        const char *known = strchr(escaped_characters, c);
        if (known != NULL && c != 0) buf_printf(out, "\\%c", escape_letters[known - escaped_characters]);
        else buf_printf(out, "\\u%04x", c);
    }
    buf_put_u8(out, '"');
}

/* `indent` is negative for output on one line. */
static bool format_node(struct sql_context *context, struct bytes node, int indent, size_t start, struct buf *out)
{
    enum json_kind kind = jsonb_kind(node);
    if (kind == JSON_KIND_STRING) json_quote(jsonb_string(node), out);
    else if (kind == JSON_KIND_NUMBER) numeric_format(jsonb_number(node), out);
    else if (kind < JSON_KIND_ARRAY)
        buf_put_text(out, kind == JSON_KIND_NULL ? "null" : kind == JSON_KIND_TRUE ? "true" : "false");
    if (kind < JSON_KIND_ARRAY) return out->n - start <= VALUE_BYTES_MAX || value_check_size(context, out->n - start);

    buf_put_u8(out, kind == JSON_KIND_OBJECT ? '{' : '[');
    for (size_t i = 0, count = jsonb_count(node); i < count; i++) {
        if (i > 0) buf_put_text(out, indent < 0 ? ", " : ",");
        if (indent >= 0) buf_printf(out, "\n%*s", indent + 4, "");
        if (kind == JSON_KIND_OBJECT) {
            json_quote(jsonb_key_at(node, i), out);
            buf_put_text(out, ": ");
        }
        if (!format_node(context, jsonb_at(node, i), indent < 0 ? indent : indent + 4, start, out)) return false;
    }
    if (indent >= 0) buf_printf(out, "\n%*s", indent, "");
    buf_put_u8(out, kind == JSON_KIND_OBJECT ? '}' : ']');
    return true;
}

bool jsonb_format(struct sql_context *context, struct bytes node, struct buf *out)
{
    return format_node(context, node, -1, out->n, out);
}
bool jsonb_format_pretty(struct sql_context *context, struct bytes node, struct buf *out)
{
    return format_node(context, node, 0, out->n, out);
}
