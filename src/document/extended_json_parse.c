/* extended_json_parse.c - JSON text to BSON, in one pass.
 * SPDX-License-Identifier: Apache-2.0
 *
 * SQL's parser makes jsonb, which sorts fields, and has neither a zero byte in a string nor a negative zero. */
#include "base/hex.h"
#include "document/extended_json.h"
#include "scalar/value/scalar.h"

enum { POLL_BYTES = 64 << 10 };

struct parser {
    struct doc_context *context;
    struct bytes text;
    size_t at, polled_at;
    struct buf string; /* the last one, without its escapes */
};

static bool fail_syntax(struct parser *parser, const char *expected)
{
    return doc_fail(parser->context, DOC_BAD_VALUE, "invalid JSON at byte %zu: expected %s", parser->at + 1, expected);
}

static bool keep_going(struct parser *parser)
{
    if (parser->at - parser->polled_at < POLL_BYTES) return doc_ok(parser->context);
    parser->polled_at = parser->at;
    return doc_poll(parser->context);
}

/* 0 at the end. */
static uint8_t peek(const struct parser *parser)
{
    return parser->at < parser->text.n ? parser->text.p[parser->at] : 0;
}

static bool take(struct parser *parser, const char *word)
{
    size_t length = strlen(word);
    bool found = parser->text.n - parser->at >= length && memcmp(parser->text.p + parser->at, word, length) == 0;
    if (found) parser->at += length;
    return found;
}

/* Returns how many characters of the set it has passed. */
static size_t skip_all(struct parser *parser, const char *set)
{
    size_t start = parser->at;
    while (peek(parser) != 0 && strchr(set, peek(parser)) != NULL && keep_going(parser)) parser->at++;
    return parser->at - start;
}

static void skip_space(struct parser *parser) { skip_all(parser, " \t\r\n"); }
static bool skip_digits(struct parser *parser) { return skip_all(parser, "0123456789") != 0; }

static bool take_after_space(struct parser *parser, const char *word)
{
    skip_space(parser);
    return take(parser, word);
}

/* ---- strings ---- */

static bool take_code_unit(struct parser *parser, uint32_t *out)
{
    uint8_t unit[2];
    if (parser->text.n - parser->at < 4 || !hex_parse(bytes_of(parser->text.p + parser->at, 4), unit, sizeof unit))
        return false;
    parser->at += 4;
    *out = (uint32_t)unit[0] << 8 | unit[1];
    return true;
}

static bool parse_escape(struct parser *parser)
{
    static const char letters[] = "\"\\/bfnrt", characters[] = "\"\\/\b\f\n\r\t";
    const char *letter = peek(parser) != 0 ? strchr(letters, peek(parser)) : NULL;
    uint32_t code, low;
    if (letter != NULL) {
        parser->at++;
        buf_put_u8(&parser->string, (uint8_t)characters[letter - letters]);
        return true;
    }
    if (!take(parser, "u") || !take_code_unit(parser, &code)) return fail_syntax(parser, "a valid escape");
    if (code >= 0xd800 && code <= 0xdfff) {
        if (code >= 0xdc00 || !take(parser, "\\u") || !take_code_unit(parser, &low) || low < 0xdc00 || low > 0xdfff)
            return fail_syntax(parser, "a pair of surrogates");
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    utf8_encode(code, &parser->string);
    return true;
}

/* The opening quote has been taken. */
static bool parse_string(struct parser *parser)
{
    buf_clear(&parser->string);
    while (keep_going(parser)) {
        uint8_t c = peek(parser);
        if (c < ' ') return fail_syntax(parser, "the end of the string");
        if (parser->string.n > DOC_BUILT_BYTES_MAX)
            return doc_fail(parser->context, DOC_TOO_LARGE, "a value is larger than %d bytes", DOC_BUILT_BYTES_MAX);
        parser->at++;
        if (c == '"') return true;
        if (c == '\\') parse_escape(parser);
        else buf_put_u8(&parser->string, c);
    }
    return false;
}

static const char *parse_name(struct parser *parser)
{
    if (!take_after_space(parser, "\"")) fail_syntax(parser, "the name of a field");
    if (!parse_string(parser)) return "";
    const char *name = arena_string(&parser->context->arena, buf_view(&parser->string));
    if (strlen(name) != parser->string.n)
        doc_fail(parser->context, DOC_BAD_VALUE, "the name of a field cannot have a zero byte");
    if (!take_after_space(parser, ":")) fail_syntax(parser, "a colon");
    return name;
}

/* ---- values ---- */

static struct bson parse_number(struct parser *parser)
{
    enum { NUMBER_BYTES_MAX = 1 << 18 }; /* more than any numeric of SQL has */
    struct doc_context *context = parser->context;
    size_t start = parser->at;
    int64_t whole;
    bool is_exact;
    take(parser, "-");
    bool is_valid = take(parser, "0") || skip_digits(parser);
    if (is_valid && take(parser, ".")) is_valid = skip_digits(parser);
    if (is_valid && (take(parser, "e") || take(parser, "E"))) {
        if (!take(parser, "-")) take(parser, "+");
        is_valid = skip_digits(parser);
    }
    struct bytes text = bytes_of(parser->text.p + start, parser->at - start);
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
    const char *end = type == BSON_ARRAY ? "]" : "}";
    if (take_after_space(parser, end)) return doc_end(&builder);
    do {
        const char *name = type == BSON_ARRAY ? "" : parse_name(parser);
        struct json_place below = json_place_below(parser->context, place, name);
        if (keep_going(parser)) doc_put(&builder, name, parse_value(parser, below));
    } while (doc_ok(parser->context) && take_after_space(parser, ","));
    if (!take(parser, end)) fail_syntax(parser, "a comma or a closing bracket");
    return type == BSON_ARRAY ? doc_end(&builder) : extended_json_object(parser->context, doc_end(&builder), place);
}

static struct bson parse_value(struct parser *parser, struct json_place place)
{
    if (take_after_space(parser, "\""))
        return parse_string(parser) ? doc_string(parser->context, buf_view(&parser->string)) : BSON_NULL_VALUE;
    if (take(parser, "{")) return parse_container(parser, BSON_DOCUMENT, place);
    if (take(parser, "[")) return parse_container(parser, BSON_ARRAY, place);
    if (take(parser, "null")) return BSON_NULL_VALUE;
    if (take(parser, "true")) return bson_bool(true);
    return take(parser, "false") ? bson_bool(false) : parse_number(parser);
}

struct bson extended_json_parse(struct doc_context *context, struct bytes text, bool is_filter)
{
    struct parser parser = {context, text};
    struct sql_error ignored;
    if (!sql_check_utf8(text, &ignored)) fail_syntax(&parser, "text in UTF-8");
    struct bson value = doc_ok(context) ? parse_value(&parser, (struct json_place){0, is_filter}) : BSON_EMPTY;
    skip_space(&parser);
    if (parser.at != text.n) fail_syntax(&parser, "the end of the text");
    buf_deinit(&parser.string);
    return extended_json_finish(context, value);
}
