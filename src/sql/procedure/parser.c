/* parser.c - the names, declarations and SQL texts of a PL/pgSQL body.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdarg.h>
#include <stdio.h>

#include "scalar/value/added_types.h"
#include "sql/procedure/parser_internal.h"

enum { SHORT_BODY_ITEMS = 64 };

/* ---- tokens ---- */

void body_fail(struct body_parser *parser, const char *sqlstate, const char *format, ...)
{
    static const struct token end = {TOKEN_END, .text = ""};
    if (parser->failed) return;
    char message[sizeof parser->err->message];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    sql_error_set(parser->err, sqlstate, "%s", message);
    sql_error_context(parser->err, "compilation of PL/pgSQL function \"%s\" near line %d", parser->name,
                      parser->token->line);
    sql_at(parser->err, (int)parser->token->start);
    parser->failed = true;
    parser->token = &end;
}

void body_unexpected(struct body_parser *parser)
{
    const struct token *token = parser->token;
    if (token->kind == TOKEN_END) body_fail(parser, "42601", "syntax error at end of input");
    else
        body_fail(parser, "42601", "syntax error at or near \"%.*s\"", (int)(token->end - token->start),
                  parser->body + token->start);
}

bool token_among(const struct token *token, const char *words)
{
    if (token->kind != TOKEN_WORD && token->kind != TOKEN_SYMBOL) return false;
    for (size_t length; *words != 0; words += length + (words[length] != 0)) {
        length = strcspn(words, " ");
        if (strncmp(token->text, words, length) == 0 && token->text[length] == 0) return true;
    }
    return false;
}

bool body_accept(struct body_parser *parser, const char *words)
{
    if (!token_among(parser->token, words)) return false;
    parser->token++;
    return true;
}

void body_expect(struct body_parser *parser, const char *words)
{
    if (!body_accept(parser, words)) body_unexpected(parser);
}

const char *body_name(struct body_parser *parser)
{
    if (token_is_name(parser->token)) return parser->token++->text;
    body_unexpected(parser);
    return "";
}

const char *body_sqlstate(struct body_parser *parser)
{
    const struct token *token = parser->token;
    const char *code = token->end - token->start == 7
                           ? arena_string(parser->arena, bytes_of(parser->body + token->start + 1, 5))
                           : "";
    if (token->kind == TOKEN_STRING && condition_is_sqlstate(code)) parser->token++;
    else body_fail(parser, "42601", "invalid SQLSTATE code");
    return code;
}

/* ---- SQL ---- */

const struct token *body_find(const struct body_parser *parser, const char *words)
{
    const struct token *token = parser->token;
    for (int depth = 0;
         token->kind != TOKEN_END && (depth > 0 || !(token_among(token, words) || token_among(token, ";"))); token++)
        if (token->kind == TOKEN_SYMBOL) depth += token_among(token, "( [") - token_among(token, ") ]");
    return token;
}

const char *body_text_until(struct body_parser *parser, const char *words)
{
    const struct token *first = parser->token;
    parser->token = body_find(parser, words);
    if (parser->token == first || !token_among(parser->token, words)) {
        body_unexpected(parser);
        return "";
    }
    return arena_string(parser->arena, bytes_of(parser->body + first->start, parser->token[-1].end - first->start));
}

/* The text ends with the last token that was read. */
struct sql_text *body_sql(struct body_parser *parser, const char *text)
{
    struct sql_text *sql = ARENA_NEW(parser->arena, struct sql_text);
    if (parser->program->text_count >= SHORT_BODY_ITEMS) body_pause();
    *sql = (struct sql_text){text, parser->scope, parser->program->text_count++};
    sql->offset = (int32_t)(parser->failed ? 0 : parser->token[-1].end) - (int32_t)strlen(text);
    *(parser->last_text != NULL ? &parser->last_text->next_in_program : &parser->program->texts) = sql;
    return parser->last_text = sql;
}

struct sql_text *body_expression(struct body_parser *parser, const char *until)
{
    struct sql_text *sql = body_sql(parser, arena_printf(parser->arena, "SELECT %s", body_text_until(parser, until)));
    sql->added_bytes = strlen("SELECT ");
    return sql;
}

struct sql_text *body_expressions(struct body_parser *parser, const char *until)
{
    struct sql_text *first = body_expression(parser, until);
    for (struct sql_text *last = first; body_accept(parser, ","); last = last->next)
        last->next = body_expression(parser, until);
    return first;
}

/* ---- names ---- */

int scope_find(const struct name *scope, const char *const *names, size_t count, size_t *out_used)
{
    int in_block = NO_VARIABLE; /* what the second name means in the block that is being searched */
    for (const struct name *name = scope; name != NULL; name = name->outer) {
        bool is_first = strcmp(name->text, names[0]) == 0, is_label = name->variable == NO_VARIABLE;
        if (is_first && (!is_label || in_block != NO_VARIABLE)) {
            *out_used = 1 + is_label;
            return is_label ? in_block : name->variable;
        }
        if (is_label) in_block = NO_VARIABLE;
        else if (count > 1 && in_block == NO_VARIABLE && strcmp(name->text, names[1]) == 0) in_block = name->variable;
    }
    return NO_VARIABLE;
}

void body_add_name(struct body_parser *parser, const char *text, int variable)
{
    struct name *name = ARENA_NEW(parser->arena, struct name);
    *name = (struct name){text, variable, parser->scope};
    parser->scope = name;
}

int body_declare(struct body_parser *parser, struct declaration declaration)
{
    struct program *program = parser->program;
    if (program->variable_count >= SHORT_BODY_ITEMS) body_pause();
    if (program->variable_count == VARIABLES_MAX)
        body_fail(parser, "54000", "a routine can have at most %d variables", VARIABLES_MAX);
    program->variables = arena_grow(parser->arena, program->variables, program->variable_count, sizeof declaration);
    program->variables[program->variable_count] = declaration;
    if (*declaration.name != 0) body_add_name(parser, declaration.name, (int)program->variable_count);
    return (int)program->variable_count++;
}

static int find_variable(const struct body_parser *parser, size_t *out_used)
{
    const struct token *token = parser->token;
    if (!token_is_name(token)) return NO_VARIABLE;
    bool dotted = token_among(&token[1], ".") && token_is_name(&token[2]);
    return scope_find(parser->scope, (const char *[]){token->text, dotted ? token[2].text : ""}, 1 + dotted, out_used);
}

int body_peek_variable(const struct body_parser *parser)
{
    size_t used;
    return find_variable(parser, &used);
}

/* After an error it gives the first variable, which always exists. */
int body_variable(struct body_parser *parser)
{
    size_t used;
    int variable = find_variable(parser, &used);
    if (variable != NO_VARIABLE) parser->token += 2 * used - 1;
    else if (token_is_name(parser->token))
        body_fail(parser, "42601", "\"%s\" is not a known variable", parser->token->text);
    else body_unexpected(parser);
    return MAX(variable, 0);
}

struct target *body_target(struct body_parser *parser)
{
    struct target *target = ARENA_NEW(parser->arena, struct target);
    target->variable = body_variable(parser);
    if (parser->program->variables[target->variable].constant)
        body_fail(parser, "22005", "variable \"%s\" is declared CONSTANT",
                  parser->program->variables[target->variable].name);
    if (body_accept(parser, ".")) target->field = body_name(parser);
    for (struct sql_text **last = &target->subscripts; body_accept(parser, "["); last = &(*last)->next) {
        *last = body_expression(parser, "] :");
        if (!body_accept(parser, "]")) body_fail(parser, "0A000", "assignment to a slice is not supported");
    }
    if (token_among(parser->token, "."))
        body_fail(parser, "0A000", "assignment to a field of a field or of an element is not supported");
    return target;
}

struct target *body_targets(struct body_parser *parser)
{
    struct target *first = body_target(parser);
    for (struct target *last = first; body_accept(parser, ","); last = last->next) last->next = body_target(parser);
    return first;
}

/* ---- declarations ---- */

static void parse_type(struct body_parser *parser, struct declaration *out, const char *until)
{
    const struct token *percent = parser->token;
    while (token_is_name(percent) || token_among(percent, ".")) percent++;
    if (!token_among(percent, "%")) {
        out->source = TYPE_FROM_NAME;
        out->type_offset = (int32_t)parser->token->start;
        out->type_text = body_text_until(parser, until);
        return;
    }
    if (token_among(percent + 1, "type") && body_peek_variable(parser) != NO_VARIABLE) {
        out->source = TYPE_FROM_VARIABLE;
        out->type_variable = body_variable(parser);
        if (body_accept(parser, ".")) out->type_field = body_name(parser);
    } else {
        out->source = token_among(percent + 1, "type") ? TYPE_FROM_COLUMN : TYPE_FROM_TABLE;
        do out->path[out->path_length++] = body_name(parser);
        while (out->path_length < ARRAY_COUNT(out->path) && body_accept(parser, "."));
        if (out->source == TYPE_FROM_COLUMN && out->path_length == 1)
            body_fail(parser, "42601", "invalid type name \"%s%%TYPE\"", out->path[0]);
    }
    body_expect(parser, "%");
    body_expect(parser, "type rowtype");
    out->is_array = body_accept(parser, "array");
    while (body_accept(parser, "[")) {
        if (parser->token->kind == TOKEN_NUMBER) parser->token++;
        body_expect(parser, "]");
        out->is_array = true;
    }
}

static void parse_cursor_declaration(struct body_parser *parser, const char *name)
{
    int cursor = body_declare(parser, (struct declaration){name, TYPE_FROM_NAME, "pg_catalog.refcursor"});
    const struct name *scope = parser->scope;
    body_add_name(parser, name, NO_VARIABLE);
    if (body_accept(parser, "(")) {
        do {
            struct declaration argument = {body_name(parser), .is_cursor_argument = true};
            parse_type(parser, &argument, ", )");
            body_declare(parser, argument);
            parser->program->variables[cursor].cursor_arguments++;
        } while (body_accept(parser, ","));
        body_expect(parser, ")");
    }
    body_expect(parser, "for is");
    parser->program->variables[cursor].cursor_query = body_sql(parser, body_text_until(parser, ";"));
    parser->scope = scope;
}

static void parse_declaration(struct body_parser *parser)
{
    struct declaration declaration = {body_name(parser)};
    for (const struct name *name = parser->scope; name->variable != NO_VARIABLE; name = name->outer)
        if (strcmp(name->text, declaration.name) == 0)
            body_fail(parser, "42601", "duplicate declaration at or near \"%s\"", name->text);
    if (body_accept(parser, "alias")) {
        body_expect(parser, "for");
        if (body_peek_variable(parser) == NO_VARIABLE)
            body_fail(parser, "42704", "variable \"%s\" does not exist", parser->token->text);
        body_add_name(parser, declaration.name, body_variable(parser));
        return;
    }
    if (token_among(parser->token, "no scroll cursor")) {
        body_accept(parser, "no");
        body_accept(parser, "scroll");
        body_expect(parser, "cursor");
        parse_cursor_declaration(parser, declaration.name);
        return;
    }
    declaration.constant = body_accept(parser, "constant");
    parse_type(parser, &declaration, "; not := = default collate");
    if (body_accept(parser, "collate")) declaration.collation = body_name(parser);
    if (declaration.collation != NULL && body_accept(parser, ".")) {
        declaration.collation_schema = declaration.collation;
        declaration.collation = body_name(parser);
    }
    declaration.not_null = body_accept(parser, "not");
    if (declaration.not_null) body_expect(parser, "null");
    if (body_accept(parser, ":= = default")) declaration.initial = body_expression(parser, ";");
    else if (declaration.not_null)
        body_fail(parser, "22004", "variable \"%s\" must have a default value, since it's declared NOT NULL",
                  declaration.name);
    body_declare(parser, declaration);
}

void body_declarations(struct body_parser *parser)
{
    while (!parser->failed && !token_among(parser->token, "begin")) {
        if (body_accept(parser, "declare")) continue;
        parse_declaration(parser);
        body_expect(parser, ";");
    }
}

/* ---- the whole body ---- */

static void declare_parameters(struct body_parser *parser)
{
    const struct routine *routine = parser->routine;
    size_t number = 0;
    for (size_t i = 0; i < routine->parameter_count; i++) {
        bool visible = routine->language == LANGUAGE_PLPGSQL || parameter_is_input(&routine->parameters[i]);
        int variable = body_declare(parser, (struct declaration){visible ? routine->parameters[i].name : ""});
        if (visible) body_add_name(parser, arena_printf(parser->arena, "$%zu", ++number), variable);
    }
    if (routine->language != LANGUAGE_PLPGSQL) return;
    parser->program->found = body_declare(parser, (struct declaration){"found"});
    parser->program->first_special = (int)parser->program->variable_count;
    if (type_is_polymorphic(routine->result)) body_declare(parser, (struct declaration){"$0"});
    static const char *const specials[SPECIAL_COUNT] = {
        "new",      "old",        "tg_name",       "tg_when",         "tg_level", "tg_op",
        "tg_relid", "tg_relname", "tg_table_name", "tg_table_schema", "tg_nargs", "tg_argv"};
    for (size_t i = 0; routine->result == TYPE_TRIGGER && i < SPECIAL_COUNT; i++)
        body_declare(parser, (struct declaration){specials[i]});
    if (routine->result != TYPE_EVENT_TRIGGER) return;
    body_declare(parser, (struct declaration){"tg_event"});
    body_declare(parser, (struct declaration){"tg_tag"});
}

static void parse_options(struct body_parser *parser)
{
    while (body_accept(parser, "#")) {
        if (body_accept(parser, "print_strict_params")) { /* it only adds a detail to two errors */
            body_expect(parser, "on off");
            continue;
        }
        body_expect(parser, "variable_conflict");
        parser->program->names_conflict = true;
        if (token_among(parser->token, "use_variable")) parser->program->conflict = VARIABLE_CONFLICT_VARIABLE;
        if (token_among(parser->token, "use_column")) parser->program->conflict = VARIABLE_CONFLICT_COLUMN;
        body_expect(parser, "error use_variable use_column");
    }
}

bool program_parse(const struct routine *routine, const char *name, struct arena *arena, struct program *out,
                   struct sql_error *err)
{
    struct body_parser parser = {routine, routine->body, .program = out, .arena = arena, .err = err, .name = name};
    *out = (struct program){.conflict = routine->language == LANGUAGE_SQL ? VARIABLE_CONFLICT_COLUMN
                                                                          : VARIABLE_CONFLICT_ERROR};
    body_add_name(&parser, name, NO_VARIABLE);
    declare_parameters(&parser);
    out->scope = parser.scope;
    if (routine->language == LANGUAGE_SQL) return true;
    if (!body_split(bytes_str(routine->body), arena, &parser.token, err)) return false;
    parse_options(&parser);
    if (!token_among(parser.token, "<< declare begin")) body_unexpected(&parser);
    out->body = body_step(&parser);
    body_accept(&parser, ";");
    if (parser.token->kind != TOKEN_END || out->body->kind != STEP_BLOCK) body_unexpected(&parser);
    return !parser.failed;
}
