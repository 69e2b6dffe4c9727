/* cql_lexer.c - the tokens of CQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/hex.h"
#include "base/status.h"
#include "cql/syntax/cql_parser_internal.h"
#include "data/request_kinds.h"
#include "scalar/value/scalar.h"

static const char *const reserved_words[] = {
    "add",   "allow",        "alter",    "and",         "apply",    "asc",    "authorize", "batch",   "begin",
    "by",    "create",       "delete",   "desc",        "describe", "drop",   "entries",   "execute", "from",
    "full",  "grant",        "if",       "in",          "index",    "insert", "into",      "is",      "keyspace",
    "limit", "materialized", "modify",   "norecursive", "not",      "null",   "of",        "on",      "or",
    "order", "primary",      "rename",   "revoke",      "schema",   "select", "set",       "table",   "to",
    "token", "truncate",     "unlogged", "update",      "use",      "using",  "view",      "where",   "with",
};

/* ---- errors ---- */

void parser_fail(struct parser *parser, const char *sqlstate, const char *message)
{
    if (!parser->failed) sql_error_set(parser->err, sqlstate, "%s", message);
    parser->failed = true;
    parser->kind = TOKEN_END;
}

void parser_refuse(struct parser *parser, const char *feature)
{
    parser_fail(parser, "0A000", arena_printf(parser->arena, "%s is not supported", feature));
}

void parser_refuse_syntax(struct parser *parser, const char *feature)
{
    parser_fail(parser, "42601", arena_printf(parser->arena, "%s is not supported", feature));
}

void parser_unexpected(struct parser *parser, const char *expected)
{
    if (parser->failed) return;
    size_t line = 1, column = 0;
    for (const uint8_t *at = parser->text.p; at < parser->token.p; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 0 : column + 1;
    }
    struct bytes found = parser->kind == TOKEN_END ? BYTES_LIT("the end") : utf8_clip(parser->token, 60);
    const char *feature = parser_lacking_feature(parser, expected);
    const char *fault = arena_printf(parser->arena, "line %zu:%zu: expected %s, but found %.*s", line, column, expected,
                                     SHOWN(found));
    parser_fail(parser, "42601",
                feature != NULL ? arena_printf(parser->arena, "%s is not supported (%s)", feature, fault) : fault);
}

bool parser_descend(struct parser *parser)
{
    if (parser->depth == CQL_NESTING_MAX) parser_fail(parser, "42601", "The statement nests more than 64 levels deep");
    if (!parser->failed && !arena_check(parser->arena, 0, parser->err))
        parser_fail(parser, "22023", "The statement is too large");
    parser->depth += !parser->failed;
    return !parser->failed;
}

/* ---- cutting tokens ---- */

static int at(struct bytes text, size_t position) { return position < text.n ? text.p[position] : 0; }
static bool is_word_character(int c) { return ascii_is_letter(c) || ascii_is_digit(c) || c == '_'; }

/* Where the first `end` from `start` on ends; 0 if there is none. */
static size_t end_of(struct bytes text, size_t start, const char *end)
{
    size_t length = strlen(end);
    for (size_t i = start; i + length <= text.n; i++)
        if (text.p[i] == (uint8_t)*end && memcmp(text.p + i, end, length) == 0) return i + length;
    return 0;
}

static struct bytes skip_blanks(struct bytes text)
{
    for (;;) {
        int first = at(text, 0), second = at(text, 1);
        size_t end = ascii_is_space(first);
        if (first == '/' && second == '*') end = end_of(text, 2, "*/");
        if ((first == '-' || first == '/') && second == first) {
            end = end_of(text, 2, "\n");
            if (end == 0) end = text.n;
        }
        if (end == 0) return text;
        text = text_from(text, end);
    }
}

static bool begins_with_uuid(struct bytes text)
{
    if (at(text, 8) != '-') return false;
    for (size_t i = 0; i < 36; i++)
        if (i == 8 || i == 13 || i == 18 || i == 23 ? at(text, i) != '-' : hex_digit_value(at(text, i)) < 0)
            return false;
    return true;
}

static size_t skip_digits(struct bytes text, size_t end)
{
    while (ascii_is_digit(at(text, end))) end++;
    return end;
}

static enum token_kind cut_number(struct bytes text, size_t *end)
{
    enum token_kind kind = TOKEN_INTEGER;
    *end = skip_digits(text, 1);
    if (at(text, *end) == '.' && (at(text, *end + 1) != '.' || at(text, *end + 2) == '.')) { /* not 1..2 */
        kind = TOKEN_FLOAT;
        *end = skip_digits(text, *end + 1);
    }
    size_t exponent = *end + 1 + (at(text, *end + 1) == '-' || at(text, *end + 1) == '+');
    if ((at(text, *end) | 0x20) == 'e' && ascii_is_digit(at(text, exponent))) {
        *end = skip_digits(text, exponent);
        return TOKEN_FLOAT;
    }
    bool hex = at(text, 0) == '0' && (at(text, 1) | 0x20) == 'x';
    bool unit = at(text, *end) != 0 && strchr("ymwdhsun\xc2", ascii_lower((uint8_t)at(text, *end))) != NULL;
    if (kind == TOKEN_FLOAT || (!hex && !unit)) return kind;
    while (is_word_character(at(text, *end)) || at(text, *end) >= 0x80) ++*end;
    return hex ? TOKEN_HEX : TOKEN_DURATION;
}

/* "P0001-02-03T04:05:06" is a duration here. "P1Y" could be a name, so the parser decides that. */
static enum token_kind cut_word(struct bytes text, size_t *end)
{
    size_t sign = at(text, 0) == '-';
    if (at(text, sign) == 'P' && skip_digits(text, sign + 1) == sign + 5 && at(text, sign + 5) == '-' &&
        at(text, sign + 17) == ':') {
        *end = skip_digits(text, sign + 18);
        return TOKEN_DURATION;
    }
    for (*end = sign; is_word_character(at(text, *end));) ++*end;
    struct bytes word = bytes_of(text.p + sign, *end - sign);
    if (bytes_equal_nocase(word, "nan") || bytes_equal_nocase(word, "infinity")) return TOKEN_FLOAT;
    if (sign == 0)
        return bytes_equal_nocase(word, "true") || bytes_equal_nocase(word, "false") ? TOKEN_BOOLEAN : TOKEN_WORD;
    if (word.p[0] == 'P') return TOKEN_DURATION;
    *end = 1;
    return TOKEN_SYMBOL;
}

static enum token_kind cut(struct bytes text, size_t *end)
{
    int first = at(text, 0), second = at(text, 1);
    *end = 0;
    if (text.n == 0) return TOKEN_END;
    if (first == '\'' || first == '"') {
        do *end = end_of(text, *end + 1, first == '"' ? "\"" : "'");
        while (*end != 0 && at(text, *end) == first);
    } else if (first == '$' && second == '$') {
        *end = end_of(text, 2, "$$");
    } else if (begins_with_uuid(text)) {
        *end = 36;
        return TOKEN_UUID;
    } else if (ascii_is_digit(first == '-' ? second : first)) {
        return cut_number(text, end);
    } else if (ascii_is_letter(first == '-' ? second : first)) {
        return cut_word(text, end);
    } else if (first != 0 && strchr("<>!+-=()[]{},;:.?*/%", first) != NULL) {
        *end = (second == '=' && strchr("<>!+-", first) != NULL) || (first == '.' && second == '.') ? 2 : 1;
        return TOKEN_SYMBOL;
    }
    if (*end != 0) return first == '"' ? TOKEN_QUOTED_NAME : TOKEN_STRING;
    *end = text.n;
    return TOKEN_INVALID;
}

void parser_advance(struct parser *parser)
{
    if (parser->failed) return;
    parser->previous_end = parser->token.p + parser->token.n;
    parser->token = skip_blanks(text_from(parser->text, (size_t)(parser->previous_end - parser->text.p)));
    size_t end;
    parser->kind = cut(parser->token, &end);
    parser->token.n = end;
}

/* Only the beginning is read. Where that is cut, a constant or a comment could look like words, so the shape ends before. */
void cql_shape(struct bytes text, struct kind_text *out)
{
    enum { READ_BYTES_MAX = 16 << 10, MARGIN_BYTES = 40 };
    size_t margin = text.n > READ_BYTES_MAX ? MARGIN_BYTES : 0, end;
    text.n = MIN(text.n, (size_t)READ_BYTES_MAX);
    kind_text_begin(out, "");
    while (!kind_text_is_full(out)) {
        struct bytes token = skip_blanks(text);
        enum token_kind kind = cut(token, &end);
        if (token.n <= margin || (at(token, 0) == '/' && at(token, 1) == '*')) return;
        bool is_shown = kind == TOKEN_WORD || kind == TOKEN_QUOTED_NAME || kind == TOKEN_SYMBOL;
        if (token.p != text.p && out->n != 0) kind_text_add(out, " ");
        kind_text_put(out, is_shown ? bytes_of(token.p, end) : BYTES_LIT("?"));
        text = text_from(token, end);
    }
}

/* ---- taking tokens ---- */

bool parser_sees(const struct parser *parser, const char *word)
{
    return (parser->kind == TOKEN_WORD || parser->kind == TOKEN_SYMBOL) &&
           ascii_lower(parser->token.p[0]) == (uint8_t)*word && bytes_equal_nocase(parser->token, word);
}

bool parser_takes(struct parser *parser, const char *word)
{
    if (!parser_sees(parser, word)) return false;
    parser_advance(parser);
    return true;
}

void parser_expect(struct parser *parser, const char *word)
{
    if (!parser_takes(parser, word)) parser_unexpected(parser, arena_printf(parser->arena, "'%s'", word));
}

bool parser_sees_name(const struct parser *parser)
{
    if (parser->kind != TOKEN_WORD) return parser->kind == TOKEN_QUOTED_NAME && parser->token.n > 2;
    uint8_t first = ascii_lower(parser->token.p[0]);
    for (size_t i = 0; i < ARRAY_COUNT(reserved_words); i++)
        if ((uint8_t)*reserved_words[i] == first && bytes_equal_nocase(parser->token, reserved_words[i])) return false;
    return true;
}

bool cql_is_bare_name(const char *name)
{
    struct parser parser = {.token = bytes_str(name)};
    size_t end;
    parser.kind = cut(parser.token, &end);
    return parser.kind == TOKEN_WORD && strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == parser.token.n &&
           parser_sees_name(&parser);
}

/* A doubled quote stands for one. The result is followed by a zero byte. */
static struct bytes unquote(struct arena *arena, struct bytes quoted)
{
    uint8_t *text = arena_alloc(arena, quoted.n);
    size_t length = 0;
    for (size_t i = 1; i + 1 < quoted.n; i += quoted.p[i] == quoted.p[0] ? 2 : 1) text[length++] = quoted.p[i];
    text[length] = 0;
    return bytes_of(text, length);
}

const char *parse_name(struct parser *parser)
{
    if (!parser_sees_name(parser) || memchr(parser->token.p, 0, parser->token.n) != NULL)
        parser_unexpected(parser, "a name");
    else if (parser->token.n > CQL_NAME_BYTES_MAX) parser_fail(parser, "22023", "A name is longer than 1024 bytes");
    if (!parser_descend(parser)) return "";
    parser->depth--;
    struct bytes token = parser->token;
    parser_advance(parser);
    if (token.p[0] == '"') return (const char *)unquote(parser->arena, token).p;
    char *name = arena_string(parser->arena, token);
    for (size_t i = 0; i < token.n; i++) name[i] = (char)ascii_lower(token.p[i]);
    return name;
}

struct cql_name parse_qualified_name(struct parser *parser)
{
    const char *first = parse_name(parser);
    return parser_takes(parser, ".") ? (struct cql_name){first, parse_name(parser)} : (struct cql_name){NULL, first};
}

struct bytes parse_constant(struct parser *parser)
{
    if (parser->kind < TOKEN_STRING) parser_unexpected(parser, "a constant");
    if (!parser_descend(parser)) return BYTES_LIT("");
    parser->depth--;
    struct bytes token = parser->token;
    parser_advance(parser);
    if (token.p[0] == '$') return bytes_of(token.p + 2, token.n - 4);
    return token.p[0] == '\'' ? unquote(parser->arena, token) : token;
}
