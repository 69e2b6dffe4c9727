/* json_path_parse.c - the type jsonpath: its parser and its printer.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "base/hex.h"
#include "scalar/func/regex/regex.h"
#include "scalar/search/json_path.h"
#include "scalar/value/charset.h"
#include "scalar/value/numeric.h"
#include "scalar/value/type_io.h"

enum { NESTING_MAX = 50, HEIGHT_MAX = 200, PREFIXED_DIGITS_MAX = 1000, WIRE_VERSION = 1 };
enum { LEVEL_OR, LEVEL_AND, LEVEL_COMPARISON, LEVEL_SUM, LEVEL_PRODUCT, LEVEL_SIGN, LEVEL_PRIMARY };
static const char flag_letters[] = "ismxq";

static const struct {
    const char *text;
    int level;
} spellings[] = {
    [PATH_OR] = {"||", LEVEL_OR},
    [PATH_AND] = {"&&", LEVEL_AND},
    [PATH_EQUAL] = {"==", LEVEL_COMPARISON},
    [PATH_NOT_EQUAL] = {"!=", LEVEL_COMPARISON},
    [PATH_LESS_OR_EQUAL] = {"<=", LEVEL_COMPARISON},
    [PATH_GREATER_OR_EQUAL] = {">=", LEVEL_COMPARISON},
    [PATH_LESS] = {"<", LEVEL_COMPARISON},
    [PATH_GREATER] = {">", LEVEL_COMPARISON},
    [PATH_STARTS_WITH] = {"starts with", LEVEL_COMPARISON},
    [PATH_ADD] = {"+", LEVEL_SUM},
    [PATH_SUBTRACT] = {"-", LEVEL_SUM},
    [PATH_MULTIPLY] = {"*", LEVEL_PRODUCT},
    [PATH_DIVIDE] = {"/", LEVEL_PRODUCT},
    [PATH_MODULO] = {"%", LEVEL_PRODUCT},
    [PATH_PLUS] = {"+", LEVEL_SIGN},
    [PATH_MINUS] = {"-", LEVEL_SIGN},
};
static const char *const methods[] = {"type",     "size",   "abs",     "floor",     "ceiling",     "double", "keyvalue",
                                      "datetime", "bigint", "boolean", "decimal",   "integer",     "number", "string",
                                      "date",     "time",   "time_tz", "timestamp", "timestamp_tz"};

const char *path_method_name(enum path_kind kind) { return methods[kind - PATH_TYPE]; }

static int level_of(enum path_kind kind)
{
    return kind < ARRAY_COUNT(spellings) && spellings[kind].text != NULL ? spellings[kind].level : LEVEL_PRIMARY;
}

static struct bytes keep_written(struct arena *arena, struct jsonb_writer *writer)
{
    struct bytes node = bytes_of(arena_copy(arena, writer->bytes.p, writer->bytes.n), writer->bytes.n);
    buf_deinit(&writer->bytes);
    return node;
}

struct bytes json_of_number(struct arena *arena, struct value number)
{
    struct jsonb_writer writer = {0};
    jsonb_put_number(&writer, number);
    return keep_written(arena, &writer);
}

struct bytes json_of_string(struct arena *arena, struct bytes text)
{
    struct jsonb_writer writer = {0};
    jsonb_put_string(&writer, text);
    return keep_written(arena, &writer);
}

struct bytes json_of_constant(enum json_kind kind)
{
    static const uint8_t nodes[] = {
        [JSON_KIND_NULL] = JSON_KIND_NULL, [JSON_KIND_FALSE] = JSON_KIND_FALSE, [JSON_KIND_TRUE] = JSON_KIND_TRUE};
    return bytes_of(&nodes[kind], 1);
}

struct regex *path_regex(struct sql_context *context, struct path_node *node)
{
    unsigned flags = REGEX_TEST_ONLY | REGEX_UNICODE | ((node->flags & 1) != 0 ? REGEX_IGNORE_CASE : 0) |
                     ((node->flags & 2) == 0 ? REGEX_DOT_STOPS : 0) |
                     ((node->flags & 4) != 0 ? REGEX_LINE_ANCHORS : 0) | ((node->flags & 16) != 0 ? REGEX_LITERAL : 0);
    node->pattern.context = context;
    return regex_compile(&node->pattern, node->text, flags);
}

/* ---- tokens ---- */

/* A function that returns a node returns NULL after an error. */
struct parser {
    struct sql_context *context;
    const char *start, *at;
    unsigned nesting, filters, subscripts;
};

static void *fail_syntax(struct parser *p)
{
    if (*p->at == '\0') sql_error_set(p->context->error, "42601", "syntax error at end of jsonpath input");
    else
        sql_error_set(p->context->error, "42601", "syntax error at or near \"%.*s\" of jsonpath input",
                      (int)utf8_width((uint8_t)*p->at), p->at);
    return NULL;
}

static void *fail(struct parser *p, const char *sqlstate, const char *message)
{
    sql_error_set(p->context->error, sqlstate, "%s", message);
    return NULL;
}

static bool is_name_byte(char c)
{
    return c != '\0' && !ascii_is_space(c) && strchr("?%$.[]{}()|&!=<>@#,*:-+/\"", c) == NULL;
}

static char peek(struct parser *p)
{
    for (const char *end;; p->at = end + 2) {
        while (ascii_is_space(*p->at)) p->at++;
        end = p->at[0] == '/' && p->at[1] == '*' ? strstr(p->at + 2, "*/") : NULL;
        if (end == NULL) return *p->at;
    }
}

/* A symbol, or a whole word in any case. */
static bool takes(struct parser *p, const char *text)
{
    size_t length = strlen(text);
    peek(p);
    if (strncasecmp(p->at, text, length) != 0 || (is_name_byte(*text) && is_name_byte(p->at[length]))) return false;
    p->at += length;
    return true;
}

static bool take_hex(struct parser *p, size_t count_min, size_t count_max, uint32_t *out)
{
    size_t count = 0;
    for (*out = 0; count < count_max && hex_digit_value(*p->at) >= 0; count++)
        *out = *out * 16 + (uint32_t)hex_digit_value(*p->at++);
    return count >= count_min;
}

static bool take_code_point(struct parser *p, uint32_t *out)
{
    if (*p->at++ == 'x') return take_hex(p, 2, 2, out);
    if (*p->at != '{') return take_hex(p, 4, 4, out);
    p->at++;
    return take_hex(p, 1, 6, out) && *p->at == '}' && *p->at++ == '}';
}

/* After a backslash. */
static bool take_escape(struct parser *p, struct buf *out)
{
    static const char letters[] = "bfnrtv", meanings[] = "\b\f\n\r\t\v";
    uint32_t code, low = 0;
    if (*p->at == '\0') return fail_syntax(p) != NULL;
    if (*p->at != 'u' && *p->at != 'x') {
        const char *letter = strchr(letters, *p->at);
        buf_put_u8(out, (uint8_t)(letter != NULL ? meanings[letter - letters] : *p->at));
        p->at++;
        return true;
    }
    if (!take_code_point(p, &code)) return fail_syntax(p) != NULL;
    if (code >> 10 == 0x36 && strncmp(p->at, "\\u", 2) == 0 && *p->at++ == '\\' && take_code_point(p, &low) &&
        low >> 10 == 0x37)
        code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
    if (code == 0) return fail(p, "22P05", "unsupported Unicode escape sequence") != NULL;
    if (code >> 11 == 0x1b || code > 0x10ffff)
        return fail(p, "22P02", "invalid input syntax for type jsonpath") != NULL;
    utf8_encode(code, out);
    return true;
}

/* A string in quotes or, unless `quoted_only`, a name. */
static bool take_text(struct parser *p, bool quoted_only, struct bytes *out)
{
    bool quoted = peek(p) == '"', ok = true;
    struct buf text = {0};
    struct value kept;
    if (!quoted && (quoted_only || !is_name_byte(*p->at))) return fail_syntax(p) != NULL;
    for (p->at += quoted; ok && (quoted ? *p->at != '"' : is_name_byte(*p->at));) {
        if (*p->at == '\0') ok = fail_syntax(p) != NULL;
        else if (*p->at++ == '\\') ok = take_escape(p, &text);
        else buf_put_u8(&text, (uint8_t)p->at[-1]);
    }
    if (!value_from_buf(p->context, ok, &text, &kept)) return false;
    p->at += quoted;
    *out = value_view(kept);
    return true;
}

static struct path_node *make(struct parser *p, enum path_kind kind, struct path_node *left, struct path_node *right)
{
    struct path_node *node = ARENA_NEW(p->context->arena, struct path_node);
    *node = (struct path_node){kind, left, right,
                               .height = 1 + MAX(left != NULL ? left->height : 0, right != NULL ? right->height : 0)};
    if (node->height > HEIGHT_MAX) return fail(p, "54001", "the JSON path is nested too deeply");
    return value_check_size(p->context, (size_t)(p->at - p->start) * 32) ? node : NULL;
}

static struct path_node *make_literal(struct parser *p, struct bytes json)
{
    struct path_node *node = make(p, PATH_LITERAL, NULL, NULL);
    if (node != NULL) node->text = json;
    return node;
}

static bool is_digit_in(int base, char c) { return hex_digit_value(c) >= 0 && hex_digit_value(c) < base; }

/* An underscore may stand between two digits. It is left out. */
static void take_digits(struct parser *p, int base, struct buf *out)
{
    while (is_digit_in(base, *p->at)) {
        buf_put_u8(out, (uint8_t)*p->at++);
        p->at += *p->at == '_' && is_digit_in(base, p->at[1]);
    }
}

static void take_decimal(struct parser *p, bool whole_only, struct buf *out)
{
    if (*p->at == '0') buf_put_u8(out, (uint8_t)*p->at++);
    else take_digits(p, 10, out);
    if (whole_only) return;
    if (*p->at == '.') {
        buf_put_u8(out, (uint8_t)*p->at++);
        take_digits(p, 10, out);
    }
    if (ascii_lower((uint8_t)*p->at) != 'e') return;
    size_t length = 1 + (p->at[1] == '+' || p->at[1] == '-');
    if (!ascii_is_digit(p->at[length])) return;
    buf_put(out, p->at, length);
    p->at += length;
    take_digits(p, 10, out);
}

static bool number_of_digits(struct sql_context *context, struct bytes digits, int base, struct value *out)
{
    if (base == 10) return numeric_parse(context, digits, out);
    if (digits.n > PREFIXED_DIGITS_MAX)
        return sql_fail(context->error, "22003", "a number in base %d can have at most %d digits in a JSON path", base,
                        PREFIXED_DIGITS_MAX);
    *out = value_int(0);
    for (size_t i = 0; i < digits.n; i++)
        if (!numeric_multiply(context, *out, value_int(base), out) ||
            !numeric_add(context, *out, value_int(hex_digit_value((char)digits.p[i])), out))
            return false;
    return sql_work(context, digits.n * digits.n);
}

static bool take_number(struct parser *p, bool whole_only, struct value *out)
{
    int letter = peek(p) == '0' ? ascii_lower((uint8_t)p->at[1]) : 0;
    int base = letter == 'x' ? 16 : letter == 'o' ? 8 : letter == 'b' ? 2 : 10;
    struct buf digits = {0};
    p->at += base != 10 ? 2 : 0;
    if (base != 10) take_digits(p, base, &digits);
    else take_decimal(p, whole_only, &digits);
    bool ends = whole_only || !is_name_byte(*p->at); /* a depth needs no space before `to` */
    bool ok = digits.n != 0 && ends ? number_of_digits(p->context, buf_view(&digits), base, out)
                                    : fail_syntax(p) != NULL;
    buf_deinit(&digits);
    return ok;
}

static struct path_node *parse_number(struct parser *p)
{
    struct value number = {0};
    return take_number(p, false, &number) ? make_literal(p, json_of_number(p->context->arena, number)) : NULL;
}

/* ---- the grammar ---- */

static struct path_node *parse_level(struct parser *p, int level);

static bool is_condition(const struct path_node *node) { return path_is_predicate(node) && node->next == NULL; }

static struct path_node *require(struct parser *p, struct path_node *node, bool condition)
{
    return node == NULL || is_condition(node) == condition ? node : fail_syntax(p);
}

static struct path_node *parse_nested(struct parser *p, int level)
{
    if (++p->nesting > NESTING_MAX) return fail(p, "54001", "the JSON path is nested too deeply");
    struct path_node *node = parse_level(p, level);
    p->nesting--;
    return node;
}

static struct path_node *parse_enclosed(struct parser *p)
{
    struct path_node *node = takes(p, "(") ? parse_nested(p, LEVEL_OR) : fail_syntax(p);
    return node == NULL || takes(p, ")") ? node : fail_syntax(p);
}

static struct path_node *apply(struct parser *p, enum path_kind kind, struct path_node *operand, bool condition)
{
    return require(p, operand, condition) != NULL ? make(p, kind, operand, NULL) : NULL;
}

static struct path_node *parse_subscripts(struct parser *p)
{
    if (takes(p, "*")) return takes(p, "]") ? make(p, PATH_ANY_ELEMENT, NULL, NULL) : fail_syntax(p);
    struct path_node *first = NULL, **place = &first;
    p->subscripts++;
    do {
        struct path_node *from = require(p, parse_nested(p, LEVEL_SUM), false), *to = NULL;
        if (from == NULL || (takes(p, "to") && (to = require(p, parse_nested(p, LEVEL_SUM), false)) == NULL))
            return NULL;
        *place = make(p, PATH_SUBSCRIPT, from, to);
        if (*place == NULL) return NULL;
        first->height = MAX(first->height, (*place)->height);
        place = &(*place)->next;
    } while (takes(p, ","));
    p->subscripts--;
    return takes(p, "]") ? make(p, PATH_ELEMENTS, first, NULL) : fail_syntax(p);
}

static bool take_depth(struct parser *p, uint32_t *out)
{
    *out = UINT32_MAX;
    if (!ascii_is_digit(peek(p))) return takes(p, "last");
    while (p->at[0] == '0' && ascii_is_digit(p->at[1])) p->at++;
    struct value number = {0};
    int64_t depth;
    if (!take_number(p, true, &number) || !numeric_as_int64(number, &depth) || depth > INT32_MAX) return false;
    *out = (uint32_t)depth;
    return true;
}

static struct path_node *parse_descendants(struct parser *p)
{
    uint32_t first = 0, last = UINT32_MAX;
    if (takes(p, "{")) {
        if (!take_depth(p, &first)) return fail_syntax(p);
        last = first;
        if ((takes(p, "to") && !take_depth(p, &last)) || !takes(p, "}")) return fail_syntax(p);
    }
    struct path_node *node = make(p, PATH_DESCENDANTS, NULL, NULL);
    if (node != NULL) *node = (struct path_node){PATH_DESCENDANTS, .first = first, .last = last};
    return node;
}

/* A precision or a scale. */
static struct path_node *parse_method_argument(struct parser *p, bool has_sign)
{
    bool minus = has_sign && takes(p, "-");
    struct value number = {0};
    if (has_sign && !minus) takes(p, "+");
    if (!take_number(p, true, &number)) return NULL;
    return make_literal(p,
                        json_of_number(p->context->arena, minus ? numeric_negate(p->context->arena, number) : number));
}

/* After the opening parenthesis. */
static struct path_node *parse_method(struct parser *p, struct path_node *node)
{
    bool is_decimal = node->kind == PATH_DECIMAL;
    if (node->kind == PATH_DATETIME && peek(p) == '"' && !take_text(p, true, &node->text)) return NULL;
    if ((is_decimal || node->kind >= PATH_TIME) && peek(p) != ')') {
        if ((node->left = parse_method_argument(p, is_decimal)) == NULL) return NULL;
        if (is_decimal && takes(p, ",") && (node->right = parse_method_argument(p, true)) == NULL) return NULL;
    }
    return takes(p, ")") ? node : fail_syntax(p);
}

static struct path_node *parse_after_dot(struct parser *p)
{
    if (takes(p, "**")) return parse_descendants(p);
    if (takes(p, "*")) return make(p, PATH_ANY_KEY, NULL, NULL);
    bool quoted = *p->at == '"';
    struct path_node *node = ascii_is_digit(*p->at) ? fail_syntax(p) : make(p, PATH_KEY, NULL, NULL);
    if (node == NULL || !take_text(p, false, &node->text)) return NULL;
    for (size_t i = 0; !quoted && i < ARRAY_COUNT(methods); i++) {
        if (!bytes_equal_nocase(node->text, methods[i]) || !takes(p, "(")) continue;
        *node = (struct path_node){PATH_TYPE + i};
        return parse_method(p, node);
    }
    return node;
}

static struct path_node *parse_start(struct parser *p)
{
    char c = peek(p);
    struct bytes text;
    if (c == '(') return parse_enclosed(p);
    if (ascii_is_digit(c) || (c == '.' && ascii_is_digit(p->at[1]))) return parse_number(p);
    if (c == '"') return take_text(p, true, &text) ? make_literal(p, json_of_string(p->context->arena, text)) : NULL;
    if (takes(p, "@"))
        return p->filters != 0 ? make(p, PATH_CURRENT, NULL, NULL)
                               : fail(p, "42601", "@ is not allowed in root expressions");
    if (takes(p, "last"))
        return p->subscripts != 0 ? make(p, PATH_LAST, NULL, NULL)
                                  : fail(p, "42601", "LAST is allowed only in array subscripts");
    if (takes(p, "$")) {
        struct path_node *node = make(p, *p->at == '"' || is_name_byte(*p->at) ? PATH_VARIABLE : PATH_ROOT, NULL, NULL);
        return node == NULL || node->kind == PATH_ROOT || take_text(p, false, &node->text) ? node : NULL;
    }
    if (c == 'n' && takes(p, "null")) return make_literal(p, json_of_constant(JSON_KIND_NULL));
    if (c == 't' && takes(p, "true")) return make_literal(p, json_of_constant(JSON_KIND_TRUE));
    return c == 'f' && takes(p, "false") ? make_literal(p, json_of_constant(JSON_KIND_FALSE)) : fail_syntax(p);
}

static struct path_node *parse_primary(struct parser *p)
{
    if (takes(p, "exists")) return apply(p, PATH_EXISTS, parse_enclosed(p), false);
    if (takes(p, "!"))
        return apply(p, PATH_NOT,
                     takes(p, "exists") ? apply(p, PATH_EXISTS, parse_enclosed(p), false) : parse_enclosed(p), true);
    struct path_node *first = parse_start(p), *last = first;
    if (first != NULL && takes(p, "is"))
        return takes(p, "unknown") ? apply(p, PATH_IS_UNKNOWN, first, true) : fail_syntax(p);
    for (; last != NULL; last = last->next) {
        first->height = MAX(first->height, last->height);
        if (last->next != NULL) continue;
        if (takes(p, ".")) {
            last->next = parse_after_dot(p);
        } else if (takes(p, "[")) {
            last->next = parse_subscripts(p);
        } else if (takes(p, "?")) {
            p->filters++;
            last->next = apply(p, PATH_FILTER, parse_enclosed(p), true);
            p->filters--;
        } else {
            return first;
        }
    }
    return NULL;
}

static struct path_node *parse_signed(struct parser *p)
{
    bool minus = takes(p, "-");
    if (!minus && !takes(p, "+")) return parse_primary(p);
    struct path_node *operand = parse_nested(p, LEVEL_SIGN);
    if (operand == NULL || operand->kind != PATH_LITERAL || operand->next != NULL ||
        jsonb_kind(operand->text) != JSON_KIND_NUMBER)
        return apply(p, minus ? PATH_MINUS : PATH_PLUS, operand, false);
    struct arena *arena = p->context->arena;
    if (minus) operand->text = json_of_number(arena, numeric_negate(arena, jsonb_number(operand->text)));
    return operand;
}

static struct path_node *parse_like_regex(struct parser *p, struct path_node *operand)
{
    struct path_node *node = apply(p, PATH_LIKE_REGEX, operand, false);
    struct bytes flags = {0};
    if (node == NULL || !take_text(p, true, &node->text) || (takes(p, "flag") && !take_text(p, true, &flags)))
        return NULL;
    for (size_t i = 0; i < flags.n; i++) {
        const char *letter = strchr(flag_letters, flags.p[i]);
        if (letter == NULL) return fail(p, "42601", "invalid input syntax for type jsonpath");
        node->flags |= 1u << (letter - flag_letters);
    }
    if ((node->flags & 24) == 8)
        return fail(p, "0A000", "XQuery \"x\" flag (expanded regular expressions) is not implemented");
    node->pattern.cache_arena = p->context->arena;
    struct regex *regex = path_regex(p->context, node);
    node->pattern.cache_arena = NULL;
    return regex != NULL && arena_check(p->context->arena, 0, p->context->error) && sql_work(p->context, 20000) ? node
                                                                                                                : NULL;
}

static bool take_operator(struct parser *p, int level, enum path_kind *out)
{
    *out = PATH_NOT_EQUAL;
    if (level == LEVEL_COMPARISON && takes(p, "<>")) return true;
    for (*out = PATH_OR; *out <= PATH_MODULO; ++*out)
        if (level_of(*out) == level && takes(p, *out == PATH_STARTS_WITH ? "starts" : spellings[*out].text))
            return true;
    return false;
}

static struct path_node *parse_level(struct parser *p, int level)
{
    if (level == LEVEL_SIGN) return parse_signed(p);
    struct path_node *left = parse_level(p, level + 1);
    if (left != NULL && level == LEVEL_COMPARISON && takes(p, "like_regex")) return parse_like_regex(p, left);
    for (enum path_kind kind; left != NULL && take_operator(p, level, &kind);) {
        if (kind == PATH_STARTS_WITH && (!takes(p, "with") || (peek(p) != '"' && *p->at != '$'))) return fail_syntax(p);
        struct path_node *right = kind == PATH_STARTS_WITH ? parse_start(p) : parse_level(p, level + 1);
        if (require(p, right, level <= LEVEL_AND) == NULL || require(p, left, level <= LEVEL_AND) == NULL) return NULL;
        left = make(p, kind, left, right);
    }
    return left;
}

bool json_path_parse(struct sql_context *context, struct bytes text, struct json_path *out)
{
    struct parser p = {context, arena_string(context->arena, text)};
    p.at = p.start;
    if (peek(&p) == '\0') {
        fail_input_syntax(context, TYPE_JSONPATH, text);
        return false;
    }
    out->strict = takes(&p, "strict");
    if (!out->strict) takes(&p, "lax");
    out->root = parse_level(&p, LEVEL_OR);
    return out->root != NULL && (peek(&p) == '\0' || fail_syntax(&p) != NULL);
}

/* ---- printing ---- */

struct printer {
    struct sql_context *context;
    struct buf out;
    bool failed;
};

static void print_path(struct printer *p, const struct path_node *node, bool enclosed);

static void print_between(struct printer *p, const char *before, const struct path_node *node, const char *after)
{
    buf_put_text(&p->out, before);
    print_path(p, node, false);
    buf_put_text(&p->out, after);
}

static void print_quoted(struct printer *p, const char *before, struct bytes text)
{
    buf_put_text(&p->out, before);
    json_quote(text, &p->out);
}

static void print_operator(struct printer *p, const struct path_node *node)
{
    int level = level_of(node->kind);
    if (level == LEVEL_SIGN) buf_put_text(&p->out, spellings[node->kind].text);
    print_path(p, node->left, level_of(node->left->kind) <= level);
    if (node->kind == PATH_LIKE_REGEX) {
        print_quoted(p, " like_regex ", node->text);
        buf_put_text(&p->out, node->flags != 0 ? " flag \"" : "");
        for (size_t i = 0; flag_letters[i] != '\0'; i++)
            if ((node->flags >> i & 1) != 0) buf_put_u8(&p->out, (uint8_t)flag_letters[i]);
        buf_put_text(&p->out, node->flags != 0 ? "\"" : "");
    } else if (node->right != NULL) {
        buf_printf(&p->out, " %s ", spellings[node->kind].text);
        print_path(p, node->right, level_of(node->right->kind) <= level);
    }
}

static void print_depth(struct printer *p, const char *before, uint32_t depth)
{
    if (depth == UINT32_MAX) buf_printf(&p->out, "%slast", before);
    else buf_printf(&p->out, "%s%u", before, depth);
}

static void print_node(struct printer *p, const struct path_node *node)
{
    struct buf *out = &p->out;
    switch (node->kind) {
    case PATH_NOT: print_between(p, "!(", node->left, ")"); break;
    case PATH_IS_UNKNOWN: print_between(p, "(", node->left, ") is unknown"); break;
    case PATH_EXISTS: print_between(p, "exists (", node->left, ")"); break;
    case PATH_FILTER: print_between(p, "?(", node->left, ")"); break;
    case PATH_LITERAL: p->failed = p->failed || !jsonb_format(p->context, node->text, out); break;
    case PATH_VARIABLE: print_quoted(p, "$", node->text); break;
    case PATH_KEY: print_quoted(p, ".", node->text); break;
    case PATH_ROOT: buf_put_text(out, "$"); break;
    case PATH_CURRENT: buf_put_text(out, "@"); break;
    case PATH_LAST: buf_put_text(out, "last"); break;
    case PATH_ANY_KEY: buf_put_text(out, ".*"); break;
    case PATH_ANY_ELEMENT: buf_put_text(out, "[*]"); break;
    case PATH_ELEMENTS:
        for (const struct path_node *subscript = node->left; subscript != NULL; subscript = subscript->next) {
            print_between(p, subscript == node->left ? "[" : ",", subscript->left, "");
            if (subscript->right != NULL) print_between(p, " to ", subscript->right, "");
        }
        buf_put_text(out, "]");
        break;
    case PATH_DESCENDANTS:
        buf_put_text(out, ".**");
        if (node->first == 0 && node->last == UINT32_MAX) break;
        print_depth(p, "{", node->first);
        if (node->last != node->first) print_depth(p, " to ", node->last);
        buf_put_text(out, "}");
        break;
    default:
        buf_printf(out, ".%s(", path_method_name(node->kind));
        if (node->left != NULL) print_between(p, "", node->left, "");
        if (node->right != NULL) print_between(p, ",", node->right, "");
        if (node->text.p != NULL) print_quoted(p, "", node->text);
        buf_put_text(out, ")");
    }
}

static void print_path(struct printer *p, const struct path_node *node, bool enclosed)
{
    bool is_operator = level_of(node->kind) != LEVEL_PRIMARY || node->kind == PATH_LIKE_REGEX;
    bool is_number = node->kind == PATH_LITERAL && jsonb_kind(node->text) == JSON_KIND_NUMBER;
    enclosed = node->next != NULL ? node->kind < PATH_LITERAL || is_number : enclosed && is_operator;
    buf_put_text(&p->out, enclosed ? "(" : "");
    (is_operator ? print_operator : print_node)(p, node);
    buf_put_text(&p->out, enclosed ? ")" : "");
    while ((node = node->next) != NULL) print_node(p, node);
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct json_path path = {0};
    struct printer printer = {context};
    if (!json_path_parse(context, text, &path)) return false;
    buf_put_text(&printer.out, path.strict ? "strict " : "");
    print_path(&printer, path.root, true);
    /* The canonical text has more parentheses. What could not be read later is refused now. */
    return value_from_buf(context, !printer.failed, &printer.out, out) &&
           json_path_parse(context, value_view(*out), &path);
}

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    if (reader_u8(in) != WIRE_VERSION) return sql_fail(context->error, "22P03", "unsupported jsonpath version number");
    struct bytes text = reader_bytes(in, reader_left(in));
    return client_text_receive(context, &text) && value_from_text(context, type, -1, text, out);
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_u8(out, WIRE_VERSION);
    buf_put_bytes(out, value_view(value));
    return client_text_send(context, out, out->n - value.n);
}

const struct type_io jsonpath_io = {parse, NULL, receive, send, .unordered = true};
