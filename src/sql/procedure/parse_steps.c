/* parse_steps.c - the statements of a PL/pgSQL body.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "env/fiber.h"
#include "scalar/value/added_types.h"
#include "sql/procedure/parser_internal.h"

enum { NESTING_MAX = 500, PARSER_STACK_BYTES = 32 << 10 };

static struct step *parse_steps(struct body_parser *parser)
{
    struct step *first = NULL;
    for (struct step **last = &first;
         !parser->failed && !token_among(parser->token, "end else elsif elseif when exception");
         last = &(*last)->next) {
        *last = body_step(parser);
        body_expect(parser, ";");
    }
    return first;
}

static struct branch *add_branch(struct body_parser *parser, struct branch ***last)
{
    struct branch *branch = **last = ARENA_NEW(parser->arena, struct branch);
    *last = &branch->next;
    return branch;
}

static struct option *add_option(struct body_parser *parser, struct option **list, const char *name)
{
    struct option *option = ARENA_NEW(parser->arena, struct option);
    *option = (struct option){name, .next = *list};
    return *list = option;
}

/* ---- blocks and branches ---- */

static const char *known_condition(struct body_parser *parser, const char *name)
{
    const char *sqlstate = condition_sqlstate(name, 0);
    if (sqlstate == NULL) body_fail(parser, "42704", "unrecognized exception condition \"%s\"", name);
    return sqlstate;
}

static void parse_handler(struct body_parser *parser, struct branch *handler)
{
    do {
        const char *name = body_name(parser), *sqlstate;
        if (strcmp(name, "sqlstate") == 0) add_option(parser, &handler->sqlstates, body_sqlstate(parser));
        else if (strcmp(name, "others") == 0) add_option(parser, &handler->sqlstates, "");
        else if (known_condition(parser, name) != NULL)
            for (size_t i = 0; (sqlstate = condition_sqlstate(name, i)) != NULL; i++)
                add_option(parser, &handler->sqlstates, sqlstate);
    } while (body_accept(parser, "or"));
    body_expect(parser, "then");
    handler->body = parse_steps(parser);
}

static void parse_block(struct body_parser *parser, struct step *step)
{
    int sqlstate = body_declare(parser, (struct declaration){"", TYPE_FROM_VALUE, .constant = true});
    int sqlerrm = body_declare(parser, (struct declaration){"", TYPE_FROM_VALUE, .constant = true});
    step->variable = sqlerrm + 1;
    if (token_among(parser->token, "declare")) body_declarations(parser);
    step->variable_count = (int)parser->program->variable_count - step->variable;
    body_expect(parser, "begin");
    step->body = parse_steps(parser);
    if (body_accept(parser, "exception")) {
        body_add_name(parser, "sqlstate", sqlstate);
        body_add_name(parser, "sqlerrm", sqlerrm);
        body_expect(parser, "when");
        struct branch **last = &step->branches;
        do parse_handler(parser, add_branch(parser, &last));
        while (body_accept(parser, "when"));
    }
    body_expect(parser, "end");
}

/* IF and CASE. `CASE x WHEN a, b` keeps x in a variable, and tests `that IN (a, b)`. */
static void parse_branches(struct body_parser *parser, struct step *step)
{
    const struct name *scope = parser->scope;
    bool is_if = step->kind == STEP_IF;
    if (!is_if && !token_among(parser->token, "when")) {
        step->value = body_expression(parser, "when");
        step->variable = body_declare(parser, (struct declaration){"case value", TYPE_FROM_VALUE});
    }
    if (!is_if) body_expect(parser, "when");
    struct branch **last = &step->branches;
    do {
        struct branch *branch = add_branch(parser, &last);
        branch->condition = body_sql(
            parser, arena_printf(parser->arena, step->value != NULL ? "SELECT \"case value\" IN (%s)" : "SELECT %s",
                                 body_text_until(parser, "then")));
        branch->condition->added_bytes = strlen("SELECT ");
        branch->condition->offset += step->value != NULL; /* for the closing parenthesis */
        body_expect(parser, "then");
        branch->body = parse_steps(parser);
    } while (body_accept(parser, is_if ? "elsif elseif" : "when"));
    if (body_accept(parser, "else")) add_branch(parser, &last)->body = parse_steps(parser);
    body_expect(parser, "end");
    body_expect(parser, is_if ? "if" : "case");
    parser->scope = scope;
}

/* ---- queries and cursors ---- */

static void parse_query(struct body_parser *parser, struct row_source *out, const char *until)
{
    out->dynamic = body_accept(parser, "execute");
    if (!out->dynamic) {
        out->text = body_sql(parser, body_text_until(parser, until));
        return;
    }
    out->text = body_expression(parser, arena_printf(parser->arena, "using %s", until));
    if (body_accept(parser, "using"))
        out->arguments = body_expressions(parser, arena_printf(parser->arena, ", %s", until));
}

static void parse_into(struct body_parser *parser, struct step *step)
{
    if (step->into != NULL) body_fail(parser, "42601", "INTO specified more than once");
    step->strict = body_accept(parser, "strict");
    step->into = body_targets(parser);
}

/* A statement of SQL, without its INTO clause. */
static void parse_sql(struct body_parser *parser, struct step *step)
{
    const struct token *first = parser->token, *end = body_find(parser, ";");
    char *text = (char *)body_text_until(parser, ";");
    for (const struct token *token = first + 1; !parser->failed && token < end; token++) {
        if (!token_among(token, "into") || token_among(token - 1, "insert merge")) continue;
        parser->token = token + 1;
        parse_into(parser, step);
        if (!parser->failed)
            memset(text + (token->start - first->start), ' ', MIN(parser->token, end)[-1].end - token->start);
    }
    if (!parser->failed) parser->token = end;
    step->query.text = body_sql(parser, text);
    for (size_t length = strlen(text); length > 0 && text[length - 1] == ' ';) text[--length] = 0;
}

static void parse_execute(struct body_parser *parser, struct step *step)
{
    step->query = (struct row_source){body_expression(parser, "into using ;"), true};
    for (;;) {
        if (body_accept(parser, "into")) parse_into(parser, step);
        else if (step->query.arguments == NULL && body_accept(parser, "using"))
            step->query.arguments = body_expressions(parser, ", into ;");
        else break;
    }
}

static void parse_cursor_arguments(struct body_parser *parser, struct step *step)
{
    typedef struct sql_text *text_pointer;
    const struct declaration *cursor = &parser->program->variables[step->variable];
    size_t count = cursor->cursor_arguments;
    text_pointer *arguments = ARENA_ARRAY(parser->arena, text_pointer, count + 1);
    step->query.text = cursor->cursor_query;
    if (count == 0) return;
    body_expect(parser, "(");
    for (size_t i = 0; i < count && !parser->failed; i++) {
        size_t at = i;
        if (token_is_name(parser->token) && token_among(parser->token + 1, ":=")) {
            for (at = 0; at < count && strcmp(cursor[1 + at].name, parser->token->text) != 0;) at++;
            parser->token += 2;
        }
        if (at == count || arguments[at] != NULL)
            body_fail(parser, "42601", "cursor \"%s\" has no such argument, or it is given twice", cursor->name);
        arguments[at] = body_expression(parser, ", )");
        body_expect(parser, i + 1 < count ? "," : ")");
    }
    for (size_t i = 0; i < count && !parser->failed; i++) arguments[i]->next = arguments[i + 1];
    step->query.arguments = arguments[0];
}

static void parse_open(struct body_parser *parser, struct step *step)
{
    step->variable = body_variable(parser);
    if (parser->program->variables[step->variable].cursor_query != NULL) {
        parse_cursor_arguments(parser, step);
        return;
    }
    body_accept(parser, "no");
    body_accept(parser, "scroll");
    body_expect(parser, "for");
    parse_query(parser, &step->query, ";");
}

static void parse_fetch(struct body_parser *parser, struct step *step, bool moves)
{
    const struct token *word = parser->token;
    bool has_direction = body_accept(parser, "next prior first last absolute relative forward backward");
    step->backward = token_among(word, "prior last backward");
    step->absolute = token_among(word, "first last absolute");
    bool may_count = has_direction ? token_among(word, "forward backward") : body_peek_variable(parser) == NO_VARIABLE;
    if (token_among(word, "absolute relative") ||
        (may_count && token_among(body_find(parser, "from in"), "from in") && !token_among(parser->token, "from in"))) {
        step->counts_rows = may_count;
        step->all = may_count && body_accept(parser, "all");
        if (!step->all) step->value = body_expression(parser, "from in");
    }
    body_accept(parser, "from in");
    step->variable = body_variable(parser);
    if (moves) return;
    body_expect(parser, "into");
    step->into = body_targets(parser);
    if (step->counts_rows) body_fail(parser, "0A000", "FETCH statement cannot return multiple rows");
}

/* ---- loops ---- */

static void parse_for(struct body_parser *parser, struct step *step)
{
    const struct token *first = parser->token, *in = body_find(parser, "in");
    parser->token = in;
    body_expect(parser, "in");
    int cursor = body_peek_variable(parser);
    if (!token_among(parser->token, "execute") && token_among(body_find(parser, ".. loop"), "..")) {
        step->kind = STEP_FOR_INTEGERS;
        step->backward = body_accept(parser, "reverse");
        step->value = body_expression(parser, "..");
        body_expect(parser, "..");
        step->upper = body_expression(parser, "by loop");
        if (body_accept(parser, "by")) step->stride = body_expression(parser, "loop");
    } else if (cursor != NO_VARIABLE && parser->program->variables[cursor].cursor_query != NULL) {
        step->kind = STEP_FOR_CURSOR;
        step->variable = body_variable(parser);
        parse_cursor_arguments(parser, step);
    } else {
        step->kind = STEP_FOR_ROWS;
        parse_query(parser, &step->query, "loop");
    }
    if (parser->failed) return;
    const struct token *loop = parser->token;
    parser->token = first;
    if (step->kind != STEP_FOR_ROWS)
        body_declare(parser, (struct declaration){token_is_name(first) ? first->text : ""});
    step->into = step->kind == STEP_FOR_ROWS ? body_targets(parser) : body_target(parser);
    if (parser->token != in) body_unexpected(parser);
    if (!parser->failed) parser->token = loop;
}

static void parse_foreach(struct body_parser *parser, struct step *step)
{
    step->kind = STEP_FOREACH;
    step->into = body_targets(parser);
    if (body_accept(parser, "slice")) {
        unsigned long slice = 0;
        if (parser->token->kind == TOKEN_NUMBER) slice = strtoul(parser->body + parser->token++->start, NULL, 10);
        else body_unexpected(parser);
        step->slice = (int)MIN(slice, 100);
    }
    body_expect(parser, "in");
    body_expect(parser, "array");
    step->value = body_expression(parser, "loop");
}

static void parse_loop(struct body_parser *parser, struct step *step)
{
    step->kind = STEP_LOOP;
    if (body_accept(parser, "while")) step->value = body_expression(parser, "loop");
    else if (body_accept(parser, "for")) parse_for(parser, step);
    else if (body_accept(parser, "foreach")) parse_foreach(parser, step);
    body_expect(parser, "loop");
    step->body = parse_steps(parser);
    body_expect(parser, "end");
    body_expect(parser, "loop");
}

static void parse_labelled(struct body_parser *parser, struct step *step)
{
    const struct name *scope = parser->scope;
    struct enclosing enclosing = {step, "", parser->enclosing};
    if (body_accept(parser, "<<")) {
        enclosing.label = body_name(parser);
        body_expect(parser, ">>");
    }
    parser->enclosing = &enclosing;
    body_add_name(parser, enclosing.label, NO_VARIABLE);
    if (token_among(parser->token, "declare begin")) parse_block(parser, step);
    else parse_loop(parser, step);
    if (token_is_name(parser->token) && strcmp(body_name(parser), enclosing.label) != 0)
        body_fail(parser, "42601", "end label differs from block's label");
    parser->enclosing = enclosing.outer;
    parser->scope = scope;
}

/* Of the enclosing loops inside this one, or of all if it is NULL. */
static void note_early_end(struct body_parser *parser, const struct enclosing *outside)
{
    for (const struct enclosing *left = parser->enclosing; left != outside; left = left->outer)
        left->step->may_end_early = true;
}

static void parse_exit(struct body_parser *parser, struct step *step)
{
    const char *label = token_among(parser->token, "when ;") ? NULL : body_name(parser);
    const struct enclosing *left = parser->enclosing;
    while (left != NULL && (label != NULL ? strcmp(left->label, label) != 0 : left->step->kind == STEP_BLOCK))
        left = left->outer;
    if (left == NULL && label != NULL)
        body_fail(parser, "42601", "there is no label \"%s\" attached to any block or loop enclosing this statement",
                  label);
    else if (left == NULL || (step->kind == STEP_CONTINUE && left->step->kind == STEP_BLOCK))
        body_fail(parser, "42601", "%s cannot be used outside a loop", step->kind == STEP_EXIT ? "EXIT" : "CONTINUE");
    else step->leaves = left->step;
    if (left != NULL) note_early_end(parser, step->kind == STEP_EXIT ? left->outer : left);
    if (body_accept(parser, "when")) step->value = body_expression(parser, ";");
}

/* ---- the others ---- */

static void parse_return(struct body_parser *parser, struct step *step)
{
    const struct routine *routine = parser->routine;
    bool has_outputs = false;
    for (size_t i = 0; i < routine->parameter_count; i++) has_outputs |= parameter_is_output(&routine->parameters[i]);
    if (body_accept(parser, "next")) step->kind = STEP_RETURN_NEXT;
    else if (body_accept(parser, "query")) step->kind = STEP_RETURN_QUERY;
    if (step->kind == STEP_RETURN) note_early_end(parser, NULL);
    if (step->kind != STEP_RETURN && !routine->returns_set)
        body_fail(parser, "42804", "cannot use RETURN NEXT or RETURN QUERY in a non-SETOF function");
    bool takes_value = !has_outputs && routine->result != TYPE_VOID && routine->result != TYPE_EVENT_TRIGGER &&
                       routine->returns_set == (step->kind == STEP_RETURN_NEXT);
    if (step->kind == STEP_RETURN_QUERY) parse_query(parser, &step->query, ";");
    else if (takes_value) step->value = body_expression(parser, ";");
    else if (!token_among(parser->token, ";"))
        body_fail(parser, routine->is_procedure ? "42601" : "42804", "RETURN cannot have a parameter in this routine");
}

static void parse_raise_format(struct body_parser *parser, struct step *step)
{
    size_t places = 0;
    for (const char *p = parser->body + parser->token->start; p < parser->body + parser->token->end; p++) {
        if (p[0] == '%' && p[1] == '%') p++;
        else places += *p == '%';
    }
    step->value = body_expressions(parser, ", using ;");
    for (const struct sql_text *argument = step->value->next; argument != NULL; argument = argument->next) places--;
    if (places != 0)
        body_fail(parser, "42601", "too %s parameters specified for RAISE", places < SIZE_MAX / 2 ? "few" : "many");
}

static void parse_raise(struct body_parser *parser, struct step *step)
{
    if (token_among(parser->token, ";")) return;
    step->level = token_among(parser->token, "debug log info notice warning exception") ? body_name(parser)
                                                                                        : "exception";
    if (parser->token->kind == TOKEN_STRING) parse_raise_format(parser, step);
    else if (body_accept(parser, "sqlstate")) step->sqlstate = step->condition = body_sqlstate(parser);
    else if (!token_among(parser->token, "using"))
        step->sqlstate = known_condition(parser, step->condition = body_name(parser));
    if (!body_accept(parser, "using")) return;
    do {
        struct option *option = add_option(parser, &step->options, parser->token->text);
        body_expect(parser, "errcode message detail hint column constraint datatype table schema");
        body_expect(parser, "= :=");
        option->value = body_expression(parser, ", ;");
    } while (body_accept(parser, ","));
}

static void parse_diagnostics(struct body_parser *parser, struct step *step)
{
    step->stacked = body_accept(parser, "stacked");
    if (!step->stacked) body_accept(parser, "current");
    body_expect(parser, "diagnostics");
    do {
        struct target *target = body_target(parser);
        body_expect(parser, "= :=");
        add_option(parser, &step->options, parser->token->text)->target = target;
        if (body_accept(parser, step->stacked ? "pg_context" : "pg_context pg_routine_oid")) continue;
        body_expect(parser,
                    !step->stacked
                        ? "row_count"
                        : "returned_sqlstate message_text pg_exception_detail pg_exception_hint "
                          "pg_exception_context column_name constraint_name pg_datatype_name table_name schema_name");
    } while (body_accept(parser, ","));
}

static bool is_assignment(const struct body_parser *parser)
{
    const struct token *token = parser->token;
    while (token_is_name(token) && token_among(token + 1, ".")) token += 2;
    return token_is_name(token) && (token_among(token + 1, ":= =") ||
                                    (token_among(token + 1, "[") && body_peek_variable(parser) != NO_VARIABLE));
}

/* Takes the step's first word, if that tells its kind. */
static enum step_kind take_kind(struct body_parser *parser)
{
    static const struct {
        const char *words;
        enum step_kind kind;
    } kinds[] = {
        {"if", STEP_IF},           {"case", STEP_CASE},         {"exit", STEP_EXIT},        {"continue", STEP_CONTINUE},
        {"return", STEP_RETURN},   {"raise", STEP_RAISE},       {"assert", STEP_ASSERT},    {"perform", STEP_PERFORM},
        {"get", STEP_DIAGNOSTICS}, {"open", STEP_OPEN},         {"fetch move", STEP_FETCH}, {"close", STEP_CLOSE},
        {"commit", STEP_COMMIT},   {"rollback", STEP_ROLLBACK}, {"null", STEP_NOTHING}};
    if (is_assignment(parser)) return STEP_ASSIGN;
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
        if (body_accept(parser, kinds[i].words)) return kinds[i].kind;
    return token_among(parser->token, "<< declare begin loop while for foreach") ? STEP_BLOCK : STEP_SQL;
}

struct step *body_step(struct body_parser *parser)
{
    struct step *step = ARENA_NEW(parser->arena, struct step);
    if (++parser->depth > NESTING_MAX || fiber_stack_left() < PARSER_STACK_BYTES)
        body_fail(parser, "54001", "stack depth limit exceeded");
    const struct token *first = parser->token;
    step->line = first->line;
    step->kind = take_kind(parser);
    switch (step->kind) {
    case STEP_BLOCK: parse_labelled(parser, step); break;
    case STEP_ASSIGN:
        step->into = body_target(parser);
        body_expect(parser, ":= =");
        step->value = body_expression(parser, ";");
        break;
    case STEP_IF:
    case STEP_CASE: parse_branches(parser, step); break;
    case STEP_EXIT:
    case STEP_CONTINUE: parse_exit(parser, step); break;
    case STEP_RETURN: parse_return(parser, step); break;
    case STEP_RAISE: parse_raise(parser, step); break;
    case STEP_ASSERT:
        step->value = body_expression(parser, ", ;");
        if (body_accept(parser, ",")) step->message = body_expression(parser, ";");
        break;
    case STEP_PERFORM: step->query.text = body_expression(parser, ";"); break;
    case STEP_DIAGNOSTICS: parse_diagnostics(parser, step); break;
    case STEP_OPEN: parse_open(parser, step); break;
    case STEP_FETCH: parse_fetch(parser, step, token_among(first, "move")); break;
    case STEP_CLOSE: step->variable = body_variable(parser); break;
    case STEP_COMMIT:
    case STEP_ROLLBACK:
        if (token_among(parser->token, "and")) body_fail(parser, "0A000", "AND CHAIN in a procedure is not supported");
        break;
    case STEP_SQL: (body_accept(parser, "execute") ? parse_execute : parse_sql)(parser, step); break;
    default: break;
    }
    parser->depth--;
    return step;
}
