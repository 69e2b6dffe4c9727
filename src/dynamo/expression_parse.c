/* expression_parse.c - parses the text of condition, projection and update expressions.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   condition  = conjunction { OR conjunction }          conjunction = negation { AND negation }
 *   negation   = NOT negation | "(" condition ")" | function | operand comparator operand
 *              | operand BETWEEN operand AND operand | operand IN "(" operand { "," operand } ")"
 *   operand    = path | ":value" | function              path = name { "." name | "[" digits "]" }
 *   update     = { SET path "=" operand [ ("+" | "-") operand ] … | REMOVE path … | (ADD | DELETE) path ":value" … } */
#include <stdio.h>

#include "base/status.h"
#include "dynamo/expression.h"

enum { EXPRESSION_BYTES_MAX = 4096, OPERATORS_MAX = 300, NESTING_MAX = 300, IN_OPERANDS_MAX = 100 };

struct parser {
    struct expression_reader *reader;
    struct arena *arena;
    struct sql_error *err;
    struct bytes rest, token; /* the token is empty at the end */
    bool in_update;
    int depth, operators;
};

/* ---- tokens ---- */

static bool is_word_character(int c) { return ascii_is_letter(c) || ascii_is_digit(c) || c == '_'; }

static void advance(struct parser *parser)
{
    struct bytes text = parser->rest;
    while (text.n > 0 && ascii_is_space(text.p[0])) text = text_from(text, 1);
    size_t length = text.n > 0 ? MIN(utf8_width(text.p[0]), text.n) : 0;
    if (length > 0 && (is_word_character(text.p[0]) || text.p[0] == '#' || text.p[0] == ':')) {
        while (length < text.n && is_word_character(text.p[length])) length++;
    } else if (text.n >= 2 && (text.p[0] == '<' || text.p[0] == '>')) {
        length += text.p[1] == '=' || (text.p[0] == '<' && text.p[1] == '>');
    }
    parser->token = bytes_of(text.p, length);
    parser->rest = text_from(text, length);
}

static bool take(struct parser *parser, const char *lower_case)
{
    if (!bytes_equal_nocase(parser->token, lower_case)) return false;
    advance(parser);
    return true;
}

static bool fail_syntax(const struct parser *parser)
{
    if (parser->token.n == 0) return dynamo_invalid(parser->err, "Syntax error; token: \"<EOF>\"");
    return dynamo_invalid(parser->err, "Syntax error; token: \"%.*s\", before: \"%.*s\"", SHOWN(parser->token),
                          SHOWN(utf8_clip(parser->rest, 20)));
}

static bool expect(struct parser *parser, const char *lower_case)
{
    return take(parser, lower_case) || fail_syntax(parser);
}

static bool starts_with(const struct parser *parser, uint8_t c)
{
    return parser->token.n > 1 && parser->token.p[0] == c;
}

static bool at_name(const struct parser *parser)
{
    static const char *const keywords[] = {"and", "or", "not", "between", "in", "set", "add", "delete"};
    if (parser->token.n == 0 || !ascii_is_letter(parser->token.p[0])) return false;
    for (size_t i = 0; i < ARRAY_COUNT(keywords); i++)
        if (bytes_equal_nocase(parser->token, keywords[i])) return false;
    return true;
}

static bool descend(struct parser *parser)
{
    return ++parser->depth <= NESTING_MAX || dynamo_invalid(parser->err, "expression nested too deeply");
}

static bool count_operator(struct parser *parser)
{
    return ++parser->operators <= OPERATORS_MAX ||
           dynamo_invalid(parser->err, "The expression contains more than %d operators", OPERATORS_MAX);
}

/* ---- placeholders, paths and values ---- */

static bool find_placeholder(const struct placeholders *placeholders, struct bytes name, size_t *out_position)
{
    for (size_t low = 0, high = json_count_or_zero(placeholders->object); low < high;) {
        *out_position = (low + high) / 2;
        int order = attribute_compare_names(jsonb_key_at(placeholders->object, *out_position), name);
        if (order == 0) return true;
        if (order < 0) low = *out_position + 1;
        else high = *out_position;
    }
    return false;
}

static bool parse_name(struct parser *parser, struct bytes *out)
{
    struct placeholders *names = &parser->reader->names;
    size_t position;
    *out = parser->token;
    if (starts_with(parser, '#')) {
        if (!find_placeholder(names, parser->token, &position))
            return dynamo_invalid(parser->err, "ExpressionAttributeNames does not define the attribute name %.*s",
                                  SHOWN(parser->token));
        names->used[position] = true;
        struct bytes node = jsonb_at(names->object, position);
        if (!json_expect(node, JSON_KIND_STRING, parser->token, parser->err)) return false;
        *out = jsonb_string(node);
    } else if (!at_name(parser)) {
        return fail_syntax(parser);
    }
    advance(parser);
    return attribute_check_name(*out, parser->err);
}

static bool parse_position(struct parser *parser, uint32_t *out)
{
    uint64_t position;
    if (!bytes_to_u64(parser->token, &position)) return fail_syntax(parser);
    if (position > INT32_MAX) return dynamo_invalid(parser->err, "List index is not within the allowable range");
    *out = (uint32_t)position;
    advance(parser);
    return expect(parser, "]");
}

static bool parse_path(struct parser *parser, struct item_path *out)
{
    struct path_step steps[ITEM_NESTING_MAX];
    size_t count = 0;
    for (bool named = true; named || take(parser, "["); named = take(parser, ".")) {
        if (count == ITEM_NESTING_MAX)
            return dynamo_invalid(parser->err, "The document path has more than %d nesting levels", ITEM_NESTING_MAX);
        struct path_step *step = &steps[count++];
        *step = (struct path_step){0};
        if (!(named ? parse_name(parser, &step->name) : parse_position(parser, &step->position))) return false;
    }
    *out = (struct item_path){arena_copy(parser->arena, steps, count * sizeof *steps), count};
    return true;
}

static bool parse_value(struct parser *parser, struct item_term *out)
{
    struct expression_reader *reader = parser->reader;
    size_t position;
    if (!starts_with(parser, ':')) return fail_syntax(parser);
    if (!find_placeholder(&reader->values, parser->token, &position))
        return dynamo_invalid(parser->err, "ExpressionAttributeValues does not define the attribute value %.*s",
                              SHOWN(parser->token));
    if (!reader->values.used[position] &&
        !attribute_read(reader->context, jsonb_at(reader->values.object, position), &reader->read_values[position]))
        return false;
    reader->values.used[position] = true;
    *out = (struct item_term){.kind = TERM_VALUE, .value = reader->read_values[position]};
    advance(parser);
    return true;
}

/* ---- constants ---- */

static bool accepts_constant(enum term_kind kind, const struct attribute *value)
{
    switch (kind) {
    case TERM_LESS:
    case TERM_LESS_OR_EQUAL:
    case TERM_GREATER:
    case TERM_GREATER_OR_EQUAL:
    case TERM_BETWEEN: return attribute_is_scalar(value);
    case TERM_BEGINS_WITH: return value->type == ATTRIBUTE_STRING || value->type == ATTRIBUTE_BINARY;
    case TERM_SIZE: return value->type != ATTRIBUTE_NUMBER && value->type < ATTRIBUTE_BOOL;
    case TERM_PLUS:
    case TERM_MINUS: return value->type == ATTRIBUTE_NUMBER;
    case TERM_LIST_APPEND: return value->type == ATTRIBUTE_LIST;
    default: return true;
    }
}

static bool fail_operand_type(struct bytes name, const struct attribute *value, struct sql_error *err)
{
    return dynamo_invalid(
        err, "Incorrect operand type for operator or function; operator or function: %.*s, operand type: %s",
        SHOWN(name), attribute_type_names[value->type]);
}

bool expression_check_constants(const struct item_term *term, struct bytes name, struct sql_error *err)
{
    const struct item_term *arguments = term->arguments;
    for (size_t i = 0; i < term->count; i++)
        if (arguments[i].kind == TERM_VALUE && !accepts_constant(term->kind, &arguments[i].value))
            return fail_operand_type(name, &arguments[i].value, err);
    if (term->kind == TERM_HAS_TYPE) {
        enum attribute_type type;
        if (arguments[1].kind != TERM_VALUE || arguments[1].value.type != ATTRIBUTE_STRING)
            return dynamo_invalid(err, "The second operand of attribute_type must be a value that names a type");
        if (!attribute_type_named(arguments[1].value.text, &type))
            return dynamo_invalid(err, "Invalid attribute type name: %.*s", SHOWN(arguments[1].value.text));
    }
    if (term->kind != TERM_BETWEEN || arguments[1].kind != TERM_VALUE || arguments[2].kind != TERM_VALUE) return true;
    if (arguments[1].value.type != arguments[2].value.type)
        return dynamo_invalid(err, "The BETWEEN operator requires the same data type for lower and upper bounds");
    return attribute_compare(&arguments[1].value, &arguments[2].value) <= 0 ||
           dynamo_invalid(err, "The BETWEEN operator requires an upper bound that is not below the lower bound");
}

/* ---- operands and functions ---- */

void expression_add_argument(struct arena *arena, struct item_term *term, const struct item_term *argument)
{
    term->arguments = arena_grow(arena, term->arguments, term->count, sizeof *argument);
    term->arguments[term->count++] = *argument;
}

/* Makes *term the first argument of a new term. */
static void wrap(struct parser *parser, struct item_term *term, enum term_kind kind)
{
    struct item_term outer = {.kind = kind};
    expression_add_argument(parser->arena, &outer, term);
    *term = outer;
}

static bool is_condition(const struct item_term *term) { return term->kind >= TERM_EQUAL; }

static bool parse_operand(struct parser *parser, struct item_term *out);

static bool check_operand(const struct parser *parser, const struct item_term *term)
{
    return !is_condition(term) ||
           dynamo_invalid(parser->err, "A function that is a condition is not allowed to be used as an operand");
}

static bool parse_argument(struct parser *parser, struct item_term *parent)
{
    struct item_term argument;
    if (!parse_operand(parser, &argument) || !check_operand(parser, &argument)) return false;
    expression_add_argument(parser->arena, parent, &argument);
    return true;
}

static bool parse_argument_list(struct parser *parser, struct item_term *parent)
{
    if (!expect(parser, "(") || !descend(parser)) return false;
    do {
        if (!parse_argument(parser, parent)) return false;
    } while (take(parser, ","));
    parser->depth--;
    return expect(parser, ")");
}

static const struct function {
    const char *name;
    enum term_kind kind;
    unsigned arguments;
    bool in_update, needs_path;
} functions[] = {
    {"attribute_exists", TERM_EXISTS, 1, false, true},    {"attribute_not_exists", TERM_NOT_EXISTS, 1, false, true},
    {"attribute_type", TERM_HAS_TYPE, 2, false, false},   {"begins_with", TERM_BEGINS_WITH, 2, false, false},
    {"contains", TERM_CONTAINS, 2, false, false},         {"size", TERM_SIZE, 1, false, false},
    {"if_not_exists", TERM_IF_NOT_EXISTS, 2, true, true}, {"list_append", TERM_LIST_APPEND, 2, true, false},
};

bool expression_begin_call(struct bytes name, bool in_update, struct item_term *out, struct sql_error *err)
{
    const struct function *function = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(functions); i++)
        if (text_is(name, functions[i].name)) function = &functions[i];
    if (function == NULL) return dynamo_invalid(err, "Invalid function name; function: %.*s", SHOWN(name));
    *out = (struct item_term){.kind = function->kind};
    return function->in_update == in_update ||
           dynamo_invalid(err, "The function is not allowed in this expression; function: %s", function->name);
}

bool expression_check_call(const struct item_term *call, struct sql_error *err)
{
    const struct function *function = functions;
    while (function + 1 < functions + ARRAY_COUNT(functions) && function->kind != call->kind) function++;
    if (call->count != function->arguments)
        return dynamo_invalid(err, "Incorrect number of operands for function %s: %zu", function->name, call->count);
    if (function->needs_path && call->arguments[0].kind != TERM_PATH)
        return dynamo_invalid(err, "The function %s requires a document path", function->name);
    if (call->kind == TERM_SIZE && call->arguments[0].kind == TERM_SIZE)
        return dynamo_invalid(err, "The function size can't take a number");
    return expression_check_constants(call, bytes_str(function->name), err);
}

static bool parse_function(struct parser *parser, struct item_term *out)
{
    if (!expression_begin_call(parser->token, parser->in_update, out, parser->err)) return false;
    advance(parser);
    return count_operator(parser) && parse_argument_list(parser, out) && expression_check_call(out, parser->err);
}

static bool parse_operand(struct parser *parser, struct item_term *out)
{
    struct bytes rest = text_trim(parser->rest);
    if (starts_with(parser, ':')) return parse_value(parser, out);
    if (rest.n > 0 && rest.p[0] == '(' && at_name(parser)) return parse_function(parser, out);
    if (take(parser, "(")) {
        if (!descend(parser) || !parse_operand(parser, out)) return false;
        parser->depth--;
        return expect(parser, ")");
    }
    *out = (struct item_term){.kind = TERM_PATH};
    return parse_path(parser, &out->path);
}

/* ---- conditions ---- */

static bool parse_comparison(struct parser *parser, struct item_term *term)
{
    static const struct {
        const char *token;
        enum term_kind kind;
    } operators[] = {{"=", TERM_EQUAL},          {"<>", TERM_NOT_EQUAL}, {"<", TERM_LESS},
                     {"<=", TERM_LESS_OR_EQUAL}, {">", TERM_GREATER},    {">=", TERM_GREATER_OR_EQUAL},
                     {"between", TERM_BETWEEN},  {"in", TERM_IN}};
    struct bytes name = parser->token;
    size_t i = 0;
    while (i < ARRAY_COUNT(operators) && !take(parser, operators[i].token)) i++;
    if (i == ARRAY_COUNT(operators)) return is_condition(term) || text_is(name, ")") || fail_syntax(parser);
    if (!check_operand(parser, term) || !count_operator(parser)) return false;
    wrap(parser, term, operators[i].kind);
    if (!(term->kind == TERM_IN ? parse_argument_list : parse_argument)(parser, term)) return false;
    if (term->kind == TERM_BETWEEN && (!expect(parser, "and") || !parse_argument(parser, term))) return false;
    if (term->count > 1 + IN_OPERANDS_MAX)
        return dynamo_invalid(parser->err, "The IN operator takes at most %d operands", IN_OPERANDS_MAX);
    return expression_check_constants(term, name, parser->err);
}

static bool parse_joined(struct parser *parser, enum term_kind kind, struct item_term *out);

static bool check_condition(const struct parser *parser, const struct item_term *term)
{
    return is_condition(term) || fail_syntax(parser);
}

/* Gives a mere operand if a closing parenthesis follows it, as in "(a) = :v". */
static bool parse_negation(struct parser *parser, struct item_term *out)
{
    if (take(parser, "not")) {
        if (!count_operator(parser) || !parse_negation(parser, out) || !check_condition(parser, out)) return false;
        wrap(parser, out, TERM_NOT);
        return true;
    }
    if (!take(parser, "(")) return parse_operand(parser, out) && parse_comparison(parser, out);
    if (!descend(parser) || !parse_joined(parser, TERM_OR, out) || !expect(parser, ")")) return false;
    parser->depth--;
    return parse_comparison(parser, out);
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

/* ---- updates and projections ---- */

struct item_action *expression_add_action(struct arena *arena, struct item_actions *actions, enum action_kind kind)
{
    actions->list = arena_grow(arena, actions->list, actions->count, sizeof *actions->list);
    actions->list[actions->count].kind = kind;
    return &actions->list[actions->count++];
}

static bool parse_assigned(struct parser *parser, struct item_term *out)
{
    if (!expect(parser, "=") || !parse_operand(parser, out)) return false;
    struct bytes sign = parser->token;
    if (!take(parser, "+") && !take(parser, "-")) return true;
    wrap(parser, out, sign.p[0] == '+' ? TERM_PLUS : TERM_MINUS);
    return count_operator(parser) && parse_argument(parser, out) && expression_check_constants(out, sign, parser->err);
}

static bool parse_actions(struct parser *parser, enum action_kind kind, struct item_actions *out)
{
    do {
        struct item_action *action = expression_add_action(parser->arena, out, kind);
        const struct attribute *value = &action->operand.value;
        if (!parse_path(parser, &action->path)) return false;
        if (kind == ACTION_SET && !parse_assigned(parser, &action->operand)) return false;
        if (kind != ACTION_ADD && kind != ACTION_DELETE) continue;
        if (!parse_value(parser, &action->operand)) return false;
        if (!attribute_is_set(value) && (kind == ACTION_DELETE || value->type != ATTRIBUTE_NUMBER))
            return fail_operand_type(bytes_str(kind == ACTION_ADD ? "ADD" : "DELETE"), value, parser->err);
    } while (take(parser, ","));
    return true;
}

static bool parse_sections(struct parser *parser, struct item_actions *out)
{
    static const char *const sections[] = {"set", "remove", "add", "delete"}; /* by enum action_kind */
    unsigned seen = 0;
    while (parser->token.n > 0) {
        struct bytes word = parser->token;
        size_t kind = 0;
        while (kind < ARRAY_COUNT(sections) && !take(parser, sections[kind])) kind++;
        if (kind == ARRAY_COUNT(sections)) return fail_syntax(parser);
        if (seen & 1u << kind)
            return dynamo_invalid(parser->err, "The \"%.*s\" section can only be used once", SHOWN(word));
        seen |= 1u << kind;
        if (!parse_actions(parser, (enum action_kind)kind, out)) return false;
    }
    return true;
}

/* ---- whole expressions ---- */

static bool begin(struct parser *parser, struct expression_reader *reader, struct bytes text)
{
    *parser = (struct parser){reader, reader->context->arena, reader->context->error, .rest = text};
    if (text.n > EXPRESSION_BYTES_MAX)
        return dynamo_invalid(parser->err, "The expression size is above the limit of %d bytes", EXPRESSION_BYTES_MAX);
    advance(parser);
    return parser->token.n > 0 || dynamo_invalid(parser->err, "The expression can not be empty");
}

static bool finish(const struct parser *parser, const char *parameter, bool ok)
{
    if (ok && (parser->token.n == 0 || fail_syntax(parser))) return true;
    struct sql_error cause = *parser->err;
    return sql_fail(parser->err, cause.sqlstate, "Invalid %s: %s", parameter, cause.message);
}

bool expression_parse_condition(struct expression_reader *reader, const char *parameter, struct bytes text,
                                struct item_term *out)
{
    struct parser parser;
    return finish(&parser, parameter,
                  begin(&parser, reader, text) && parse_joined(&parser, TERM_OR, out) && check_condition(&parser, out));
}

bool expression_parse_projection(struct expression_reader *reader, struct bytes text, struct item_actions *out)
{
    struct parser parser;
    return finish(&parser, "ProjectionExpression",
                  begin(&parser, reader, text) && parse_actions(&parser, ACTION_KEEP, out));
}

bool expression_parse_update(struct expression_reader *reader, struct bytes text, struct item_actions *out)
{
    struct parser parser;
    bool begun = begin(&parser, reader, text);
    parser.in_update = true;
    return finish(&parser, "UpdateExpression", begun && parse_sections(&parser, out));
}
