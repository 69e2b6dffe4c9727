/* extended_json_parse.c - JSON text to BSON, in one pass.
 * SPDX-License-Identifier: Apache-2.0
 *
 * SQL's parser makes jsonb, which sorts fields, and has neither a zero byte in a string nor a negative zero. */
#include "base/json_scanner.h"
#include "document/value/extended_json.h"
#include "scalar/value/scalar.h"

enum { POLL_BYTES = 64 << 10 };

struct parser {
    struct doc_context *context;
    struct json_scanner in;
    size_t polled_at;
    struct buf string; /* the last one, without its escapes */
};

static bool fail_syntax(struct parser *parser, const char *expected)
{
    return doc_fail(parser->context, DOC_BAD_VALUE, "invalid JSON at byte %zu: expected %s", parser->in.at + 1,
                    expected);
}

static bool keep_going(struct parser *parser)
{
    if (parser->in.at - parser->polled_at < POLL_BYTES) return doc_ok(parser->context);
    parser->polled_at = parser->in.at;
    return doc_poll(parser->context);
}

static bool take_after_blanks(struct parser *parser, int byte)
{
    json_scan_blanks(&parser->in);
    return json_scan_byte(&parser->in, byte);
}

/* ---- strings ---- */

/* The opening quote has been taken. */
static bool parse_string(struct parser *parser)
{
    struct json_scanner *in = &parser->in;
    buf_clear(&parser->string);
    while (keep_going(parser)) {
        uint32_t code;
        struct bytes plain = json_scan_plain(in, '"');
        if (parser->string.n + plain.n > DOC_BUILT_BYTES_MAX)
            return doc_fail(parser->context, DOC_TOO_LARGE, "a value is larger than %d bytes", DOC_BUILT_BYTES_MAX);
        if (plain.n != 0) buf_put_bytes(&parser->string, plain);
        if (json_scan_byte(in, '"')) return true;
        if (!json_scan_byte(in, '\\')) return fail_syntax(parser, "the end of the string");
        if (!json_scan_escape(in, &code)) return fail_syntax(parser, "a valid escape");
        if (!json_scan_code_point(in, &code)) return fail_syntax(parser, "a pair of surrogates");
        utf8_encode(code, &parser->string);
    }
    return false;
}

static const char *parse_name(struct parser *parser)
{
    if (!take_after_blanks(parser, '"')) fail_syntax(parser, "the name of a field");
    if (!parse_string(parser)) return "";
    const char *name = arena_string(&parser->context->arena, buf_view(&parser->string));
    if (strlen(name) != parser->string.n)
        doc_fail(parser->context, DOC_BAD_VALUE, "the name of a field cannot have a zero byte");
    if (!take_after_blanks(parser, ':')) fail_syntax(parser, "a colon");
    return name;
}

/* ---- values ---- */

static struct bson parse_number(struct parser *parser)
{
    enum { NUMBER_BYTES_MAX = 1 << 18 }; /* more than any numeric of SQL has */
    struct doc_context *context = parser->context;
    size_t start = parser->in.at;
    int64_t whole;
    bool is_exact;
    bool is_valid = json_scan_number(&parser->in) == JSON_SCAN_NUMBER;
    struct bytes text = json_scan_since(&parser->in, start);
    if (!is_valid || text.n > NUMBER_BYTES_MAX) fail_syntax(parser, is_valid ? "a shorter number" : "a value");
    if (!doc_ok(context)) return BSON_NULL_VALUE;
    if (bytes_to_i64(text, &whole)) return doc_integer(context, whole);
    const char *digits = arena_string(&context->arena, text);
    struct bson number = extended_json_real(context, digits, &is_exact);
    if (!is_exact) doc_fail(context, DOC_BAD_VALUE, "neither a double nor a decimal holds %.60s exactly", digits);
    return number;
}

static struct bson parse_value(struct parser *parser, struct json_place place);

/* The opening bracket has been taken. */
static struct bson parse_container(struct parser *parser, enum bson_type type, struct json_place place)
{
    struct doc_builder builder = doc_begin(parser->context, type);
    int end = type == BSON_ARRAY ? ']' : '}';
    if (take_after_blanks(parser, end)) return doc_end(&builder);
    do {
        const char *name = type == BSON_ARRAY ? "" : parse_name(parser);
        struct json_place below = json_place_below(parser->context, place, name);
        if (keep_going(parser)) doc_put(&builder, name, parse_value(parser, below));
    } while (doc_ok(parser->context) && take_after_blanks(parser, ','));
    if (!json_scan_byte(&parser->in, end)) fail_syntax(parser, "a comma or a closing bracket");
    return type == BSON_ARRAY ? doc_end(&builder) : extended_json_object(parser->context, doc_end(&builder), place);
}

static struct bson parse_value(struct parser *parser, struct json_place place)
{
    if (take_after_blanks(parser, '"'))
        return parse_string(parser) ? doc_string(parser->context, buf_view(&parser->string)) : BSON_NULL_VALUE;
    if (json_scan_byte(&parser->in, '{')) return parse_container(parser, BSON_DOCUMENT, place);
    if (json_scan_byte(&parser->in, '[')) return parse_container(parser, BSON_ARRAY, place);
    if (json_scan_word(&parser->in, "null")) return BSON_NULL_VALUE;
    if (json_scan_word(&parser->in, "true")) return bson_bool(true);
    return json_scan_word(&parser->in, "false") ? bson_bool(false) : parse_number(parser);
}

struct bson extended_json_parse(struct doc_context *context, struct bytes text, bool is_filter)
{
    struct parser parser = {context, {text}};
    struct sql_error ignored;
    if (!sql_check_utf8(text, &ignored)) fail_syntax(&parser, "text in UTF-8");
    struct bson value = doc_ok(context) ? parse_value(&parser, (struct json_place){0, is_filter}) : BSON_EMPTY;
    json_scan_blanks(&parser.in);
    if (parser.in.at != text.n) fail_syntax(&parser, "the end of the text");
    buf_deinit(&parser.string);
    return extended_json_finish(context, value);
}
