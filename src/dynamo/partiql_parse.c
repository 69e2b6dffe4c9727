/* partiql_parse.c - parses a PartiQL statement.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   statement = select | EXISTS "(" select ")" | INSERT INTO name VALUE value
 *             | UPDATE name { SET path "=" sum … | REMOVE path … } WHERE condition [ returning ]
 *             | DELETE FROM name WHERE condition [ returning ]
 *   select    = SELECT ("*" | path …) FROM name [ "." name ] [ WHERE condition ] [ ORDER BY name [ ASC | DESC ] … ]
 *   returning = RETURNING (ALL | MODIFIED) (OLD | NEW) "*"
 *   predicate = operand [ comparator operand | [NOT] BETWEEN operand AND operand | [NOT] IN list | IS [NOT] type ]
 *   value     = "?" | string | number | TRUE | FALSE | NULL | "[" value … "]" | "<<" value … ">>" | "{" value ":" value … "}" */
#include "base/status.h"
#include "dynamo/partiql.h"

enum { STATEMENT_CHARACTERS_MAX = 8192, OPERATORS_MAX = 300, NESTING_MAX = 100, IN_OPERANDS_MAX = 100 };

#define MALFORMED "Statement wasn't well formed, can't be processed: "

enum token_kind { TOKEN_END, TOKEN_WORD, TOKEN_QUOTED_NAME, TOKEN_STRING, TOKEN_NUMBER, TOKEN_SIGN, TOKEN_UNCLOSED };

struct parser {
    struct sql_context *context;
    struct arena *arena;
    struct sql_error *err;
    enum token_kind kind;
    struct bytes token, rest; /* a token keeps its quotes */
    struct bytes parameters;  /* a jsonb array; p == NULL: none */
    size_t parameters_used;
    int depth, operators;
    bool assigning;
};

/* ---- tokens ---- */

static bool is_word_character(int c) { return ascii_is_letter(c) || ascii_is_digit(c) || c == '_' || c == '$'; }

static bool begins(struct bytes text, const char *pair) { return text.n >= 2 && memcmp(text.p, pair, 2) == 0; }

/* Stops at a comment that is never closed. */
static struct bytes skip_blanks(struct bytes text)
{
    for (;;) {
        while (text.n > 0 && ascii_is_space(text.p[0])) text = text_from(text, 1);
        if (begins(text, "--")) {
            while (text.n > 0 && text.p[0] != '\n') text = text_from(text, 1);
            continue;
        }
        const uint8_t *end = begins(text, "/*") ? memmem(text.p + 2, text.n - 2, "*/", 2) : NULL;
        if (end == NULL) return text;
        text = text_from(text, (size_t)(end - text.p) + 2);
    }
}

/* 0 if the quote is never closed. */
static size_t quoted_length(struct bytes text)
{
    for (size_t i = 1; i < text.n; i++) {
        if (text.p[i] != text.p[0]) continue;
        if (++i == text.n || text.p[i] != text.p[0]) return i;
    }
    return 0;
}

/* Letters that follow the digits belong to the token, so that the number is refused. */
static size_t number_length(struct bytes text)
{
    size_t length = 1;
    for (; length < text.n; length++) {
        uint8_t c = text.p[length];
        bool signs_exponent = (c == '+' || c == '-') && ascii_lower(text.p[length - 1]) == 'e';
        if (!is_word_character(c) && c != '.' && !signs_exponent) break;
    }
    return length;
}

static void advance(struct parser *parser)
{
    static const char *const pairs[] = {"<<", ">>", "<=", ">=", "<>", "!="};
    struct bytes text = skip_blanks(parser->rest);
    size_t length = 0;
    if (text.n == 0) {
        parser->kind = TOKEN_END;
    } else if (text.p[0] == '\'' || text.p[0] == '"') {
        length = quoted_length(text);
        parser->kind = length == 0 ? TOKEN_UNCLOSED : text.p[0] == '"' ? TOKEN_QUOTED_NAME : TOKEN_STRING;
    } else if (ascii_is_digit(text.p[0]) || (text.n > 1 && text.p[0] == '.' && ascii_is_digit(text.p[1]))) {
        parser->kind = TOKEN_NUMBER;
        length = number_length(text);
    } else if (is_word_character(text.p[0])) {
        parser->kind = TOKEN_WORD;
        while (length < text.n && is_word_character(text.p[length])) length++;
    } else {
        parser->kind = TOKEN_SIGN;
        length = MIN(utf8_width(text.p[0]), text.n);
        for (size_t i = 0; i < ARRAY_COUNT(pairs); i++)
            if (begins(text, pairs[i])) length = 2;
    }
    parser->token = bytes_of(text.p, length);
    parser->rest = text_from(text, length);
}

static bool at(const struct parser *parser, const char *lower_case)
{
    return bytes_equal_nocase(parser->token, lower_case);
}

static bool take(struct parser *parser, const char *lower_case)
{
    if (!at(parser, lower_case)) return false;
    advance(parser);
    return true;
}

static bool fail_syntax(const struct parser *parser)
{
    if (parser->kind == TOKEN_END) return dynamo_invalid(parser->err, MALFORMED "Unexpected end of the statement");
    if (parser->kind == TOKEN_UNCLOSED) return dynamo_invalid(parser->err, MALFORMED "A quote is never closed");
    return dynamo_invalid(parser->err, MALFORMED "Unexpected token %.*s", SHOWN(utf8_clip(parser->token, 100)));
}

static bool expect(struct parser *parser, const char *lower_case)
{
    return take(parser, lower_case) || fail_syntax(parser);
}

static struct bytes take_quoted(struct parser *parser)
{
    struct bytes token = parser->token;
    uint8_t *text = arena_alloc(parser->arena, token.n);
    size_t length = 0;
    for (size_t i = 1; i + 1 < token.n; i += token.p[i] == token.p[0] ? 2 : 1) text[length++] = token.p[i];
    advance(parser);
    return bytes_of(text, length);
}

static bool descend(struct parser *parser)
{
    return ++parser->depth <= NESTING_MAX || dynamo_invalid(parser->err, "The statement is nested too deeply");
}

static bool count_operator(struct parser *parser)
{
    return ++parser->operators <= OPERATORS_MAX ||
           dynamo_invalid(parser->err, "The statement contains more than %d operators", OPERATORS_MAX);
}

/* ---- names and paths ---- */

static bool at_name(const struct parser *parser)
{
    static const char *const keywords[] = {"and",    "between",   "false",  "from", "in",   "is",
                                           "null",   "missing",   "not",    "or",   "true", "order",
                                           "remove", "returning", "select", "set",  "where"};
    for (size_t i = 0; i < ARRAY_COUNT(keywords); i++)
        if (at(parser, keywords[i])) return false;
    return parser->kind == TOKEN_WORD || parser->kind == TOKEN_QUOTED_NAME;
}

static bool parse_name(struct parser *parser, struct bytes *out)
{
    *out = parser->token;
    if (!at_name(parser)) return fail_syntax(parser);
    if (parser->kind == TOKEN_QUOTED_NAME) *out = take_quoted(parser);
    else advance(parser);
    return attribute_check_name(*out, parser->err);
}

static bool parse_subscript(struct parser *parser, struct path_step *out)
{
    uint64_t position;
    if (parser->kind == TOKEN_STRING) {
        out->name = take_quoted(parser);
        return attribute_check_name(out->name, parser->err) && expect(parser, "]");
    }
    if (!bytes_to_u64(parser->token, &position)) return fail_syntax(parser);
    if (position > INT32_MAX) return dynamo_invalid(parser->err, "List index is not within the allowable range");
    out->position = (uint32_t)position;
    advance(parser);
    return expect(parser, "]");
}

static bool parse_path(struct parser *parser, struct item_path *out)
{
    *out = (struct item_path){0};
    for (bool named = true; named || take(parser, "["); named = take(parser, ".")) {
        if (out->count == ITEM_NESTING_MAX)
            return dynamo_invalid(parser->err, "The document path has more than %d nesting levels", ITEM_NESTING_MAX);
        out->steps = arena_grow(parser->arena, out->steps, out->count, sizeof *out->steps);
        struct path_step *step = &out->steps[out->count++];
        if (!(named ? parse_name(parser, &step->name) : parse_subscript(parser, step))) return false;
    }
    return true;
}

static bool same_path(const struct item_path *a, const struct item_path *b)
{
    for (size_t i = 0; a->count == b->count && i < a->count; i++)
        if (a->steps[i].position != b->steps[i].position || !bytes_equal(a->steps[i].name, b->steps[i].name))
            return false;
    return a->count == b->count;
}

/* ---- values ---- */

static bool fail_parameter_count(const struct parser *parser)
{
    return dynamo_invalid(parser->err, "Number of parameters in request and statement don't match.");
}

static bool parse_value(struct parser *parser, struct attribute *out);

static bool parse_member(struct parser *parser, struct attribute *map)
{
    struct attribute name, member;
    if (!parse_value(parser, &name) || !expect(parser, ":") || !parse_value(parser, &member)) return false;
    if (name.type != ATTRIBUTE_STRING) return dynamo_invalid(parser->err, "The keys of a map must be strings");
    if (attribute_member(map, name.text) != NULL)
        return dynamo_invalid(parser->err, "A map has the key %.*s twice", SHOWN(name.text));
    member.name = name.text;
    attribute_put_member(parser->arena, map, member);
    return true;
}

static bool parse_element(struct parser *parser, struct attribute *list)
{
    struct attribute element;
    if (!parse_value(parser, &element)) return false;
    attribute_insert(parser->arena, list, list->count, element);
    return true;
}

static bool parse_container(struct parser *parser, enum attribute_type type, const char *end, struct attribute *out)
{
    *out = (struct attribute){.type = type};
    if (!descend(parser)) return false;
    for (bool more = !at(parser, end); more; more = take(parser, ","))
        if (!(type == ATTRIBUTE_MAP ? parse_member : parse_element)(parser, out)) return false;
    parser->depth--;
    out->capacity = 0;
    return expect(parser, end);
}

static bool parse_set(struct parser *parser, struct attribute *out)
{
    if (!parse_container(parser, ATTRIBUTE_LIST, ">>", out)) return false;
    for (size_t i = 0; i < out->count; i++)
        if (!attribute_is_scalar(&out->children[i]) || out->children[i].type != out->children[0].type)
            return dynamo_invalid(parser->err, "A set holds only strings, only numbers or only binary values");
    if (out->count > 0) out->type = (enum attribute_type)(ATTRIBUTE_STRING_SET + out->children[0].type);
    return attribute_sort_set(out, parser->err);
}

static bool parse_number(struct parser *parser, struct attribute *out)
{
    bool negative = take(parser, "-");
    if (!negative) take(parser, "+");
    if (parser->kind != TOKEN_NUMBER) return fail_syntax(parser);
    const char *text = arena_printf(parser->arena, "%s%.*s", negative ? "-" : "", (int)parser->token.n,
                                    (const char *)parser->token.p);
    advance(parser);
    *out = (struct attribute){.type = ATTRIBUTE_NUMBER};
    return attribute_read_number(parser->context, bytes_str(text), &out->text);
}

static bool parse_value(struct parser *parser, struct attribute *out)
{
    *out = (struct attribute){.type = ATTRIBUTE_STRING};
    if (parser->kind == TOKEN_STRING) {
        out->text = take_quoted(parser);
        return true;
    }
    if (at(parser, "true") || at(parser, "false") || at(parser, "null")) {
        *out = (struct attribute){.type = at(parser, "null") ? ATTRIBUTE_NULL : ATTRIBUTE_BOOL,
                                  .truth = !at(parser, "false")};
        advance(parser);
        return true;
    }
    if (take(parser, "[")) return parse_container(parser, ATTRIBUTE_LIST, "]", out);
    if (take(parser, "{")) return parse_container(parser, ATTRIBUTE_MAP, "}", out);
    if (take(parser, "<<")) return parse_set(parser, out);
    if (!take(parser, "?")) return parse_number(parser, out);
    if (parser->parameters_used == json_count_or_zero(parser->parameters)) return fail_parameter_count(parser);
    return attribute_read(parser->context, jsonb_at(parser->parameters, parser->parameters_used++), out);
}

/* ---- operands ---- */

/* Makes *term the first argument of a new term. */
static void wrap(struct parser *parser, struct item_term *term, enum term_kind kind)
{
    struct item_term outer = {.kind = kind};
    expression_add_argument(parser->arena, &outer, term);
    *term = outer;
}

static bool is_condition(const struct item_term *term) { return term->kind >= TERM_EQUAL; }

static bool check_operand(const struct parser *parser, const struct item_term *term)
{
    return !is_condition(term) || dynamo_invalid(parser->err, "A condition can't be used as an operand");
}

static bool parse_operand(struct parser *parser, struct item_term *out);

static bool parse_argument(struct parser *parser, struct item_term *parent)
{
    struct item_term argument;
    if (!parse_operand(parser, &argument) || !check_operand(parser, &argument)) return false;
    expression_add_argument(parser->arena, parent, &argument);
    return true;
}

static bool parse_arguments(struct parser *parser, const char *end, struct item_term *parent)
{
    if (!descend(parser)) return false;
    do {
        if (!parse_argument(parser, parent)) return false;
    } while (take(parser, ","));
    parser->depth--;
    return expect(parser, end);
}

static bool parse_function(struct parser *parser, struct item_term *out)
{
    char *name = arena_string(parser->arena, parser->token);
    for (char *c = name; *c != 0; c++) *c = (char)ascii_lower(*c);
    advance(parser);
    return expression_begin_call(bytes_str(name), parser->assigning, out, parser->err) && count_operator(parser) &&
           expect(parser, "(") && parse_arguments(parser, ")", out) && expression_check_call(out, parser->err);
}

static bool parse_operand(struct parser *parser, struct item_term *out)
{
    *out = (struct item_term){.kind = at_name(parser) ? TERM_PATH : TERM_VALUE};
    if (take(parser, "(")) {
        if (!descend(parser) || !parse_operand(parser, out)) return false;
        parser->depth--;
        return expect(parser, ")");
    }
    if (out->kind == TERM_VALUE) return parse_value(parser, &out->value);
    struct bytes next = skip_blanks(parser->rest);
    if (parser->kind == TOKEN_WORD && next.n > 0 && next.p[0] == '(') return parse_function(parser, out);
    return parse_path(parser, &out->path);
}

/* ---- conditions ---- */

/* After IS and NOT. */
static bool parse_type_test(struct parser *parser, struct item_term *term)
{
    static const struct {
        const char *word, *type;
    } types[] = {{"null", "NULL"}, {"bool", "BOOL"}, {"boolean", "BOOL"}, {"string", "S"},
                 {"list", "L"},    {"tuple", "M"},   {"struct", "M"}};
    if (take(parser, "missing")) {
        wrap(parser, term, TERM_NOT_EXISTS);
        return true;
    }
    for (size_t i = 0; i < ARRAY_COUNT(types); i++) {
        if (!take(parser, types[i].word)) continue;
        struct item_term type = {.kind = TERM_VALUE,
                                 .value = {.type = ATTRIBUTE_STRING, .text = bytes_str(types[i].type)}};
        wrap(parser, term, TERM_HAS_TYPE);
        expression_add_argument(parser->arena, term, &type);
        return true;
    }
    return fail_syntax(parser);
}

static bool parse_comparison(struct parser *parser, bool negated, struct item_term *term)
{
    static const struct {
        const char *token;
        enum term_kind kind;
    } operators[] = {{"=", TERM_EQUAL},   {"<>", TERM_NOT_EQUAL},     {"!=", TERM_NOT_EQUAL},
                     {"<", TERM_LESS},    {"<=", TERM_LESS_OR_EQUAL}, {">=", TERM_GREATER_OR_EQUAL},
                     {">", TERM_GREATER}, {"between", TERM_BETWEEN},  {"in", TERM_IN}};
    struct bytes name = parser->token;
    size_t i = 0;
    while (i < ARRAY_COUNT(operators) && !at(parser, operators[i].token)) i++;
    if (i == ARRAY_COUNT(operators) || (negated && parser->kind != TOKEN_WORD)) return fail_syntax(parser);
    advance(parser);
    wrap(parser, term, operators[i].kind);
    if (term->kind == TERM_IN) {
        const char *end = at(parser, "[") ? "]" : ")";
        if (!(take(parser, "[") || expect(parser, "(")) || !parse_arguments(parser, end, term)) return false;
        return term->count <= 1 + IN_OPERANDS_MAX ||
               dynamo_invalid(parser->err, "The IN operator takes at most %d operands", IN_OPERANDS_MAX);
    }
    return parse_argument(parser, term) &&
           (term->kind != TERM_BETWEEN || (expect(parser, "and") && parse_argument(parser, term))) &&
           expression_check_constants(term, name, parser->err);
}

/* After a condition, as in "begins_with(a, 'x') = true". */
static bool parse_truth_test(struct parser *parser, struct item_term *term)
{
    bool equal = take(parser, "=");
    struct attribute truth;
    if (!equal && !take(parser, "<>") && !take(parser, "!=")) return true;
    if (!count_operator(parser) || !parse_value(parser, &truth)) return false;
    if (truth.type != ATTRIBUTE_BOOL)
        return dynamo_invalid(parser->err, "A condition can be compared only with true or false");
    if (truth.truth != equal) wrap(parser, term, TERM_NOT);
    return true;
}

/* Leaves a mere operand if a closing parenthesis follows it, as in "(a) = 1". */
static bool parse_predicate(struct parser *parser, struct item_term *term)
{
    if (is_condition(term)) return parse_truth_test(parser, term);
    if (at(parser, ")")) return true;
    bool tests_type = take(parser, "is"), negated = take(parser, "not");
    if (!count_operator(parser) ||
        !(tests_type ? parse_type_test(parser, term) : parse_comparison(parser, negated, term)))
        return false;
    if (negated) wrap(parser, term, TERM_NOT);
    return true;
}

static bool check_condition(const struct parser *parser, const struct item_term *term)
{
    return is_condition(term) || fail_syntax(parser);
}

static bool parse_joined(struct parser *parser, enum term_kind kind, struct item_term *out);

static bool parse_negation(struct parser *parser, struct item_term *out)
{
    if (take(parser, "not")) {
        if (!count_operator(parser) || !descend(parser) || !parse_negation(parser, out) ||
            !check_condition(parser, out))
            return false;
        wrap(parser, out, TERM_NOT);
        parser->depth--;
        return true;
    }
    if (!take(parser, "(")) return parse_operand(parser, out) && parse_predicate(parser, out);
    if (!descend(parser) || !parse_joined(parser, TERM_OR, out) || !expect(parser, ")")) return false;
    parser->depth--;
    return parse_predicate(parser, out);
}

static bool parse_part(struct parser *parser, enum term_kind whole, struct item_term *out)
{
    return whole == TERM_OR ? parse_joined(parser, TERM_AND, out) : parse_negation(parser, out);
}

static bool parse_joined(struct parser *parser, enum term_kind kind, struct item_term *out)
{
    if (!parse_part(parser, kind, out)) return false;
    for (bool first = true; take(parser, kind == TERM_OR ? "or" : "and"); first = false) {
        struct item_term next;
        if (first) wrap(parser, out, kind);
        if (!count_operator(parser) || !parse_part(parser, kind, &next) || !check_condition(parser, &next))
            return false;
        expression_add_argument(parser->arena, out, &next);
    }
    return true;
}

static bool parse_where(struct parser *parser, struct partiql *out)
{
    if (!take(parser, "where")) return true;
    struct item_term *condition = ARENA_NEW(parser->arena, struct item_term);
    out->where = condition;
    return parse_joined(parser, TERM_OR, condition) && check_condition(parser, condition);
}

/* ---- statements ---- */

static bool parse_column(struct parser *parser, struct partiql *out)
{
    struct partiql_column column;
    struct buf name = {0};
    if (!parse_path(parser, &column.path)) return false;
    for (const struct path_step *step = column.path.steps; step < column.path.steps + column.path.count; step++) {
        if (step->name.p == NULL) {
            buf_printf(&name, "[%u]", step->position);
            continue;
        }
        buf_clear(&name);
        buf_put_bytes(&name, step->name);
    }
    column.name = bytes_of(arena_copy(parser->arena, name.p, name.n), name.n);
    buf_deinit(&name);
    for (size_t i = 0; i < out->column_count; i++)
        if (bytes_equal(out->columns[i].name, column.name))
            return dynamo_invalid(parser->err, "Duplicate identifiers in select clause: %.*s", SHOWN(column.name));
    out->columns = arena_grow(parser->arena, out->columns, out->column_count, sizeof column);
    out->columns[out->column_count++] = column;
    return true;
}

static bool parse_order(struct parser *parser, struct partiql *out)
{
    if (!take(parser, "order")) return true;
    if (!expect(parser, "by")) return false;
    do {
        if (out->order_count == ARRAY_COUNT(out->order))
            return dynamo_invalid(parser->err, "ORDER BY takes only the hash key and the range key");
        struct partiql_order *order = &out->order[out->order_count++];
        if (!parse_name(parser, &order->name)) return false;
        order->descending = !take(parser, "asc") && take(parser, "desc");
    } while (take(parser, ","));
    return true;
}

static bool parse_select(struct parser *parser, struct partiql *out)
{
    for (bool more = !take(parser, "*"); more; more = take(parser, ","))
        if (!parse_column(parser, out)) return false;
    return expect(parser, "from") && parse_name(parser, &out->table) &&
           (!take(parser, ".") || parse_name(parser, &out->index)) && parse_where(parser, out) &&
           parse_order(parser, out);
}

static bool parse_insert(struct parser *parser, struct partiql *out)
{
    if (!expect(parser, "into") || !parse_name(parser, &out->table) || !expect(parser, "value") ||
        !parse_value(parser, &out->item))
        return false;
    if (out->item.type != ATTRIBUTE_MAP) return dynamo_invalid(parser->err, "The VALUE of an INSERT must be a map");
    for (size_t i = 0; i < out->item.count; i++)
        if (!attribute_check_name(out->item.children[i].name, parser->err)) return false;
    return item_check_limits(&out->item, parser->err);
}

/* After the name of set_add or set_delete. */
static bool parse_set_change(struct parser *parser, enum action_kind kind, struct item_action *action)
{
    struct item_path path;
    action->kind = kind;
    action->operand.kind = TERM_VALUE;
    if (!expect(parser, "(") || !parse_path(parser, &path) || !expect(parser, ",") ||
        !parse_value(parser, &action->operand.value) || !expect(parser, ")"))
        return false;
    return (same_path(&path, &action->path) && attribute_is_set(&action->operand.value)) ||
           dynamo_invalid(parser->err, "set_add and set_delete take the path that is assigned, and a set");
}

static bool parse_assigned(struct parser *parser, struct item_action *action)
{
    struct item_term *sum = &action->operand;
    if (!expect(parser, "=")) return false;
    if (take(parser, "set_add")) return parse_set_change(parser, ACTION_ADD, action);
    if (take(parser, "set_delete")) return parse_set_change(parser, ACTION_DELETE, action);
    if (!parse_operand(parser, sum)) return false;
    for (struct bytes sign = parser->token; take(parser, "+") || take(parser, "-"); sign = parser->token) {
        wrap(parser, sum, sign.p[0] == '+' ? TERM_PLUS : TERM_MINUS);
        if (!count_operator(parser) || !parse_argument(parser, sum) ||
            !expression_check_constants(sum, sign, parser->err))
            return false;
    }
    return true;
}

static bool parse_returning(struct parser *parser, struct partiql *out)
{
    if (!take(parser, "returning")) return true;
    bool all = take(parser, "all");
    if (!all && !expect(parser, "modified")) return false;
    bool old = take(parser, "old");
    if ((!old && !expect(parser, "new")) || !expect(parser, "*")) return false;
    out->returned = old ? (all ? RETURN_ALL_OLD : RETURN_UPDATED_OLD) : (all ? RETURN_ALL_NEW : RETURN_UPDATED_NEW);
    return out->verb == PARTIQL_UPDATE || out->returned == RETURN_ALL_OLD ||
           dynamo_invalid(parser->err, "Invalid returning clause: a DELETE takes only RETURNING ALL OLD *");
}

static bool parse_update(struct parser *parser, struct partiql *out)
{
    if (!parse_name(parser, &out->table)) return false;
    parser->assigning = true;
    do {
        bool sets = take(parser, "set");
        if (!sets && !expect(parser, "remove")) return false;
        do {
            struct item_action *action = expression_add_action(parser->arena, &out->update,
                                                               sets ? ACTION_SET : ACTION_REMOVE);
            if (!parse_path(parser, &action->path) || (sets && !parse_assigned(parser, action))) return false;
        } while (take(parser, ","));
    } while (at(parser, "set") || at(parser, "remove"));
    parser->assigning = false;
    return expression_sort_actions(&out->update, "UPDATE", parser->err) && parse_where(parser, out) &&
           parse_returning(parser, out);
}

static bool parse_statement(struct parser *parser, struct partiql *out)
{
    static const char *const verbs[] = {"select", "exists", "insert", "update", "delete"}; /* by enum partiql_verb */
    size_t verb = 0;
    while (verb < ARRAY_COUNT(verbs) && !take(parser, verbs[verb])) verb++;
    out->verb = (enum partiql_verb)verb;
    switch (verb) {
    case PARTIQL_SELECT: return parse_select(parser, out);
    case PARTIQL_EXISTS:
        return expect(parser, "(") && expect(parser, "select") && parse_select(parser, out) && expect(parser, ")");
    case PARTIQL_INSERT: return parse_insert(parser, out);
    case PARTIQL_UPDATE: return parse_update(parser, out);
    case PARTIQL_DELETE:
        return expect(parser, "from") && parse_name(parser, &out->table) && parse_where(parser, out) &&
               parse_returning(parser, out);
    default: return dynamo_invalid(parser->err, MALFORMED "Expected data manipulation");
    }
}

bool partiql_read(struct sql_context *context, struct bytes object, struct partiql *out)
{
    struct parser parser = {.context = context, .arena = context->arena, .err = context->error};
    *out = (struct partiql){0};
    if (!parameter_require(object, "Statement", parser.err) ||
        !parameter_text(object, "Statement", &parser.rest, parser.err) ||
        !parameter_node(object, "Parameters", JSON_KIND_ARRAY, &parser.parameters, parser.err))
        return false;
    if (utf8_length(parser.rest) > STATEMENT_CHARACTERS_MAX)
        return dynamo_invalid(parser.err, "A Statement can have at most %d characters", STATEMENT_CHARACTERS_MAX);
    advance(&parser);
    if (!parse_statement(&parser, out)) return false;
    take(&parser, ";");
    if (parser.kind != TOKEN_END) return fail_syntax(&parser);
    return parser.parameters_used == json_count_or_zero(parser.parameters) || fail_parameter_count(&parser);
}
