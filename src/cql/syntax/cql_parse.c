/* cql_parse.c - parses terms, and the statements that read and write rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "cql/syntax/cql_parser_internal.h"
#include "scalar/value/scalar.h"

const char *const cql_operator_names[] = {
    "=", "<", "<=", ">", ">=", "!=", "IN", "CONTAINS", "CONTAINS KEY", "LIKE", "IS NOT NULL"};

enum columns { NO_COLUMNS, WITH_COLUMNS }; /* may the term name columns? */

static struct term parse_term(struct parser *parser, enum columns columns);

/* ---- terms ---- */

static struct parser looking_ahead(const struct parser *parser)
{
    struct parser ahead = *parser;
    parser_advance(&ahead);
    return ahead;
}

static struct term *add_part(struct parser *parser, struct term *term, struct term part)
{
    struct term *added = CQL_APPEND(parser->arena, term->parts, term->part_count);
    *added = part;
    return added;
}

static void parse_parts(struct parser *parser, struct term *term, enum columns columns, const char *end)
{
    if (parser_takes(parser, end)) return;
    do add_part(parser, term, parse_term(parser, columns));
    while (parser_takes(parser, ","));
    parser_expect(parser, end);
}

static void parse_braces(struct parser *parser, struct term *term, enum columns columns)
{
    struct parser ahead = looking_ahead(parser);
    term->kind = parser_sees_name(parser) && parser_sees(&ahead, ":") ? TERM_FIELDS : TERM_SET;
    if (parser_takes(parser, "}")) return;
    do {
        const char *field_name = term->kind == TERM_FIELDS ? parse_name(parser) : NULL;
        if (field_name == NULL) add_part(parser, term, parse_term(parser, columns));
        if (term->part_count == 1 && term->kind == TERM_SET && parser_sees(parser, ":")) term->kind = TERM_MAP;
        if (term->kind == TERM_SET) continue;
        parser_expect(parser, ":");
        add_part(parser, term, parse_term(parser, columns))->field_name = field_name;
    } while (parser_takes(parser, ","));
    parser_expect(parser, "}");
}

static bool sees_term(const struct parser *parser)
{
    if (parser->kind == TOKEN_SYMBOL) return strchr("([{?:", parser->token.p[0]) != NULL;
    return parser->kind >= TOKEN_STRING || parser_sees(parser, "null") || parser_sees(parser, "token") ||
           (parser_sees_name(parser) && !parser_sees(parser, "as") && !parser_sees(parser, "contains"));
}

/* A type in parentheses is a hint if a term follows it. */
static void parse_parentheses(struct parser *parser, struct term *term, enum columns columns)
{
    struct sql_error ignored;
    struct parser trial = *parser;
    trial.err = &ignored;
    struct type_syntax type = {0};
    if (parser_sees_name(parser) || parser_sees(parser, "set")) type = parse_type(&trial);
    if (type.name.name == NULL || !parser_takes(&trial, ")") || !sees_term(&trial)) {
        term->kind = TERM_TUPLE;
        if (parser_sees(parser, ")")) parser_unexpected(parser, "a value");
        parse_parts(parser, term, columns, ")");
        return;
    }
    trial.err = parser->err;
    *parser = trial;
    term->kind = TERM_HINT;
    term->named_type = arena_copy(parser->arena, &type, sizeof type);
    add_part(parser, term, parse_term(parser, columns));
}

static void parse_call(struct parser *parser, struct term *term, enum columns columns)
{
    term->kind = strcmp(term->name, "cast") == 0 ? TERM_CAST : TERM_CALL;
    if (term->kind == TERM_CAST) {
        add_part(parser, term, parse_term(parser, columns));
        parser_expect(parser, "as");
        struct type_syntax type = parse_type(parser);
        term->named_type = arena_copy(parser->arena, &type, sizeof type);
        parser_expect(parser, ")");
    } else if (strcmp(term->name, "count") == 0 && (parser->kind == TOKEN_INTEGER || parser_sees(parser, "*"))) {
        parser_advance(parser);
        parser_expect(parser, ")");
    } else {
        parse_parts(parser, term, columns, ")");
    }
}

static void parse_named(struct parser *parser, struct term *term, enum columns columns)
{
    struct parser before = *parser;
    term->kind = TERM_COLUMN;
    term->name = parser_takes(parser, "token") ? "token" : parse_name(parser);
    struct parser ahead = looking_ahead(parser);
    parser_advance(&ahead);
    if (parser_sees(parser, ".") && parser_sees(&ahead, "(")) {
        parser_advance(parser);
        const char *name = parser_takes(parser, "token") ? "token" : parse_name(parser);
        term->name = strcmp(term->name, "system") == 0 ? name : arena_printf(parser->arena, "%s.%s", term->name, name);
    }
    if (parser_takes(parser, "(")) {
        parse_call(parser, term, columns);
    } else if (columns == NO_COLUMNS && !parser->failed && before.token.p[0] == 'P') {
        *term = (struct term){.kind = TERM_CONSTANT, .literal = TOKEN_DURATION, .value = before.token};
    } else if (columns == NO_COLUMNS && !parser->failed) {
        *parser = before;
        parser_unexpected(parser, "a value");
    }
}

static struct term parse_primary(struct parser *parser, enum columns columns)
{
    struct term term = {.kind = TERM_NULL, .literal = parser->kind};
    if (parser->kind >= TOKEN_STRING) {
        term.kind = TERM_CONSTANT;
        term.value = parse_constant(parser);
    } else if (parser_sees(parser, "?") || parser_sees(parser, ":")) {
        term.kind = TERM_MARKER;
        term.position = parser->marker_count++;
        if (parser_takes(parser, ":")) term.name = parse_name(parser);
        else parser_advance(parser);
        if (parser->marker_count > CQL_MARKERS_MAX) parser_fail(parser, "22023", "Too many markers: at most 65535");
    } else if (parser_takes(parser, "[")) {
        term.kind = TERM_LIST;
        parse_parts(parser, &term, columns, "]");
    } else if (parser_takes(parser, "{")) {
        parse_braces(parser, &term, columns);
    } else if (parser_takes(parser, "(")) {
        parse_parentheses(parser, &term, columns);
    } else if (parser_sees_name(parser) || parser_sees(parser, "token")) {
        parse_named(parser, &term, columns);
    } else if (!parser_takes(parser, "null")) {
        parser_unexpected(parser, "a value");
    }
    return term;
}

static void parse_subscript(struct parser *parser, struct term *term)
{
    const struct term open = {.kind = TERM_NULL};
    add_part(parser, term, parser_sees(parser, "..") ? open : parse_term(parser, NO_COLUMNS));
    if (parser_takes(parser, "..")) {
        term->kind = TERM_SLICE;
        add_part(parser, term, parser_sees(parser, "]") ? open : parse_term(parser, NO_COLUMNS));
    }
    parser_expect(parser, "]");
}

static struct term parse_term(struct parser *parser, enum columns columns)
{
    const uint8_t *start = parser->token.p;
    size_t depth = parser->depth;
    if (!parser_descend(parser)) return (struct term){.kind = TERM_NULL};
    struct term term = parse_primary(parser, columns);
    while (parser_descend(parser)) {
        term.source = bytes_of(start, (size_t)(parser->previous_end - start));
        if (columns == NO_COLUMNS || !(parser_sees(parser, ".") || parser_sees(parser, "["))) break;
        struct term outer = {.kind = parser_sees(parser, ".") ? TERM_FIELD : TERM_ELEMENT};
        parser_advance(parser);
        add_part(parser, &outer, term);
        if (outer.kind == TERM_FIELD) outer.name = parse_name(parser);
        else parse_subscript(parser, &outer);
        term = outer;
    }
    parser->depth = depth;
    return term;
}

static void refuse_arithmetic(struct parser *parser)
{
    if (parser->kind == TOKEN_SYMBOL && strchr("+-*/%", parser->token.p[0]) != NULL)
        parser_refuse(parser, "Arithmetic");
}

static struct term *parse_value(struct parser *parser)
{
    struct term term = parse_term(parser, NO_COLUMNS);
    refuse_arithmetic(parser);
    return arena_copy(parser->arena, &term, sizeof term);
}

/* A column, or an element or field of one. */
static struct term parse_target(struct parser *parser)
{
    struct parser ahead = looking_ahead(parser);
    if (!parser_sees_name(parser) || parser_sees(&ahead, "(")) parser_unexpected(parser, "a column");
    struct term term = parse_term(parser, WITH_COLUMNS);
    if (term.kind != TERM_COLUMN &&
        (term.kind < TERM_COLUMN || term.kind == TERM_SLICE || term.parts[0].kind != TERM_COLUMN))
        parser_fail(parser, "42601", "Only a column, or one element or field of it, can stand here");
    return term;
}

/* ---- clauses ---- */

static enum cql_operator parse_operator(struct parser *parser)
{
    for (enum cql_operator op = OP_EQ; op <= OP_NE; op++)
        if (parser_takes(parser, cql_operator_names[op])) return op;
    if (parser_takes(parser, "in")) return OP_IN;
    if (parser_takes(parser, "contains")) return parser_takes(parser, "key") ? OP_CONTAINS_KEY : OP_CONTAINS;
    if (parser_takes(parser, "like")) return OP_LIKE;
    parser_unexpected(parser, "an operator");
    return OP_EQ;
}

static struct term parse_columns(struct parser *parser, struct term term)
{
    do *add_part(parser, &term, (struct term){0}) = (struct term){.kind = TERM_COLUMN, .name = parse_name(parser)};
    while (parser_takes(parser, ","));
    parser_expect(parser, ")");
    return term;
}

static void parse_predicate(struct parser *parser, bool in_where, struct predicate *out)
{
    struct parser ahead = looking_ahead(parser);
    parser_advance(&ahead);
    const uint8_t *start = parser->token.p;
    bool of_columns = parser_sees(&ahead, ",") || parser_sees(&ahead, ")");
    if (in_where && parser_takes(parser, "token")) {
        parser_expect(parser, "(");
        out->left = parse_columns(parser, (struct term){.kind = TERM_CALL, .name = "token"});
    } else if (in_where && parser_takes(parser, "(")) {
        if (!of_columns) {
            if (!parser_descend(parser)) return;
            parse_predicate(parser, true, out);
            parser->depth--;
            parser_expect(parser, ")");
            return;
        }
        out->left = parse_columns(parser, (struct term){.kind = TERM_TUPLE});
    } else {
        out->left = parse_target(parser);
    }
    if (!parser->failed) out->left.source = bytes_of(start, (size_t)(parser->previous_end - start));
    if (parser_takes(parser, "is")) {
        parser_expect(parser, "not");
        parser_expect(parser, "null");
        *out = (struct predicate){out->left, {.kind = TERM_NULL}, OP_IS_NOT_NULL};
        return;
    }
    if (out->left.kind > TERM_COLUMN && parser_sees(parser, "contains")) parser_unexpected(parser, "a comparison");
    out->op = parse_operator(parser);
    if ((out->op == OP_IN || out->left.kind == TERM_TUPLE) && !parser_sees(parser, "(") && !parser_sees(parser, "?") &&
        !parser_sees(parser, ":"))
        parser_unexpected(parser, "'(' or a marker");
    struct parser after = looking_ahead(parser);
    if (out->op == OP_IN && parser_sees(&after, ")") && parser_takes(parser, "(")) {
        out->right = (struct term){.kind = TERM_TUPLE, .source = BYTES_LIT("()")};
        parser_advance(parser);
        return;
    }
    out->right = *parse_value(parser);
}

void parse_where(struct parser *parser, struct cql_statement *statement)
{
    do parse_predicate(parser, true, CQL_APPEND(parser->arena, statement->where, statement->where_count));
    while (parser_takes(parser, "and"));
}

static void parse_conditions(struct parser *parser, struct cql_statement *statement)
{
    if (!parser_takes(parser, "if")) return;
    statement->if_exists = parser_takes(parser, "exists");
    if (statement->if_exists) return;
    do parse_predicate(parser, false, CQL_APPEND(parser->arena, statement->conditions, statement->condition_count));
    while (parser_takes(parser, "and"));
}

static void parse_using(struct parser *parser, struct cql_statement *statement)
{
    if (!parser_takes(parser, "using")) return;
    do {
        if (parser_takes(parser, "timestamp")) {
            statement->timestamp = parse_value(parser);
            continue;
        }
        if (statement->kind == STATEMENT_DELETE) parser_unexpected(parser, "'timestamp'");
        if (statement->kind == STATEMENT_BATCH) parser_refuse(parser, "A TTL for a whole batch");
        parser_expect(parser, "ttl");
        statement->ttl = parse_value(parser);
    } while (parser_takes(parser, "and"));
}

void parse_orderings(struct parser *parser, struct ordering **out, size_t *out_count)
{
    do {
        struct ordering *ordering = CQL_APPEND(parser->arena, *out, *out_count);
        ordering->column = parse_name(parser);
        ordering->descending = !parser_takes(parser, "asc") && parser_takes(parser, "desc");
    } while (parser_takes(parser, ","));
}

/* ---- statements ---- */

/* JSON and DISTINCT may also be the names of columns. */
static bool takes_modifier(struct parser *parser, const char *word)
{
    if (!parser_sees(parser, word)) return false;
    struct parser ahead = looking_ahead(parser);
    struct parser further = looking_ahead(&ahead);
    if (parser_sees(&ahead, "from") || parser_sees(&ahead, ",") || parser_sees(&ahead, ".")) return false;
    return !(parser_sees(&ahead, "as") && parser_sees_name(&further)) && parser_takes(parser, word);
}

void parse_selectors(struct parser *parser, struct cql_statement *statement)
{
    for (bool more = !parser_takes(parser, "*"); more; more = parser_takes(parser, ",")) {
        struct selector *selector = CQL_APPEND(parser->arena, statement->selectors, statement->selector_count);
        selector->term = parse_term(parser, WITH_COLUMNS);
        refuse_arithmetic(parser);
        if (parser_takes(parser, "as")) selector->name = parse_name(parser);
    }
}

static void parse_select(struct parser *parser, struct cql_statement *statement)
{
    statement->json = takes_modifier(parser, "json");
    statement->distinct = takes_modifier(parser, "distinct");
    parse_selectors(parser, statement);
    parser_expect(parser, "from");
    statement->name = parse_qualified_name(parser);
    if (parser_takes(parser, "where")) parse_where(parser, statement);
    if (parser_takes(parser, "group")) {
        parser_expect(parser, "by");
        do CQL_APPEND(parser->arena, statement->group, statement->group_count)->column = parse_name(parser);
        while (parser_takes(parser, ","));
        if (parser_sees(parser, "(")) parser_refuse_syntax(parser, "GROUP BY a function");
    }
    if (parser_takes(parser, "order")) {
        parser_expect(parser, "by");
        parse_orderings(parser, &statement->order, &statement->order_count);
    }
    if (parser_takes(parser, "per")) {
        parser_expect(parser, "partition");
        parser_expect(parser, "limit");
        statement->partition_limit = parse_value(parser);
    }
    if (parser_takes(parser, "limit")) statement->limit = parse_value(parser);
    statement->allow_filtering = parser_takes(parser, "allow");
    if (statement->allow_filtering) parser_expect(parser, "filtering");
}

static void parse_insert_values(struct parser *parser, struct cql_statement *statement)
{
    parser_expect(parser, "(");
    struct term columns = parse_columns(parser, (struct term){0}), values = {0};
    parser_expect(parser, "values");
    parser_expect(parser, "(");
    do add_part(parser, &values, *parse_value(parser));
    while (parser_takes(parser, ","));
    parser_expect(parser, ")");
    if (columns.part_count != values.part_count) parser_fail(parser, "22023", "Unmatched column names/values");
    for (size_t i = 0; !parser->failed && i < columns.part_count; i++)
        *CQL_APPEND(parser->arena, statement->changes,
                    statement->change_count) = (struct change){columns.parts[i], values.parts[i], CHANGE_SET};
}

static void parse_insert(struct parser *parser, struct cql_statement *statement)
{
    parser_expect(parser, "into");
    statement->name = parse_qualified_name(parser);
    if (parser_takes(parser, "json")) {
        statement->json_row = parse_value(parser);
        if (parser_takes(parser, "default")) {
            statement->default_unset = parser_takes(parser, "unset");
            if (!statement->default_unset) parser_expect(parser, "null");
        }
    } else {
        parse_insert_values(parser, statement);
    }
    statement->if_not_exists = parser_takes(parser, "if");
    if (statement->if_not_exists) {
        parser_expect(parser, "not");
        parser_expect(parser, "exists");
    }
    parse_using(parser, statement);
}

static void expect_own_column(struct parser *parser, const struct change *change)
{
    const char *name = parse_name(parser);
    if (change->target.kind != TERM_COLUMN || strcmp(name, change->target.name) != 0)
        parser_fail(parser, "42601", "Only expressions of the form X = X + <value> and X = <value> + X are supported");
}

static void parse_assignment(struct parser *parser, struct change *change)
{
    change->target = parse_target(parser);
    change->kind = parser_takes(parser, "+=") ? CHANGE_ADD : parser_takes(parser, "-=") ? CHANGE_SUBTRACT : CHANGE_SET;
    if (change->kind == CHANGE_SET) parser_expect(parser, "=");
    struct parser ahead = looking_ahead(parser);
    if (change->kind == CHANGE_SET && parser_sees_name(parser) && ahead.kind != TOKEN_END &&
        strchr("+-", ahead.token.p[0]) != NULL) {
        expect_own_column(parser, change);
        change->kind = parser_takes(parser, "-") ? CHANGE_SUBTRACT : CHANGE_ADD;
        if (change->kind == CHANGE_ADD && parser->kind != TOKEN_INTEGER) parser_expect(parser, "+"); /* c = c -1 */
    }
    change->value = parse_term(parser, NO_COLUMNS);
    ahead = looking_ahead(parser);
    if (change->kind == CHANGE_SET && parser_sees_name(&ahead) && parser_takes(parser, "+")) {
        expect_own_column(parser, change);
        change->kind = CHANGE_PREPEND;
    }
    refuse_arithmetic(parser);
}

static void parse_update(struct parser *parser, struct cql_statement *statement)
{
    statement->name = parse_qualified_name(parser);
    parse_using(parser, statement);
    parser_expect(parser, "set");
    do parse_assignment(parser, CQL_APPEND(parser->arena, statement->changes, statement->change_count));
    while (parser_takes(parser, ","));
    parser_expect(parser, "where");
    parse_where(parser, statement);
    parse_conditions(parser, statement);
}

static void parse_delete(struct parser *parser, struct cql_statement *statement)
{
    for (bool more = !parser_sees(parser, "from"); more; more = parser_takes(parser, ","))
        *CQL_APPEND(parser->arena, statement->changes, statement->change_count) = (struct change){
            parse_target(parser), {.kind = TERM_NULL}, CHANGE_DELETE};
    parser_expect(parser, "from");
    statement->name = parse_qualified_name(parser);
    parse_using(parser, statement);
    parser_expect(parser, "where");
    parse_where(parser, statement);
    parse_conditions(parser, statement);
}

static bool parse_modification(struct parser *parser, struct cql_statement *statement)
{
    if (parser_takes(parser, "insert")) statement->kind = STATEMENT_INSERT;
    else if (parser_takes(parser, "update")) statement->kind = STATEMENT_UPDATE;
    else if (parser_takes(parser, "delete")) statement->kind = STATEMENT_DELETE;
    else return false;
    if (statement->kind == STATEMENT_INSERT) parse_insert(parser, statement);
    else if (statement->kind == STATEMENT_UPDATE) parse_update(parser, statement);
    else parse_delete(parser, statement);
    return true;
}

static void parse_batch(struct parser *parser, struct cql_statement *statement)
{
    statement->kind = STATEMENT_BATCH;
    statement->batch = parser_takes(parser, "unlogged")  ? BATCH_UNLOGGED
                       : parser_takes(parser, "counter") ? BATCH_COUNTER
                                                         : BATCH_LOGGED;
    parser_expect(parser, "batch");
    parse_using(parser, statement);
    for (struct cql_statement child = {0}; parse_modification(parser, &child); child = (struct cql_statement){0}) {
        if (child.timestamp != NULL && statement->timestamp != NULL)
            parser_fail(parser, "22023", "Timestamp must be set either on BATCH or individual statements");
        *CQL_APPEND(parser->arena, statement->children, statement->child_count) = child;
        parser_takes(parser, ";");
    }
    parser_expect(parser, "apply");
    parser_expect(parser, "batch");
}

static void parse_statement(struct parser *parser, struct cql_statement *statement)
{
    *statement = (struct cql_statement){.kind = STATEMENT_SELECT};
    if (parser_takes(parser, "select")) parse_select(parser, statement);
    else if (parser_takes(parser, "begin")) parse_batch(parser, statement);
    else if (!parse_modification(parser, statement)) parse_schema_statement(parser, statement);
    while (parser_takes(parser, ";")) {
    }
    statement->marker_count = parser->marker_count;
}

static struct parser parser_of(struct arena *arena, struct bytes text, struct sql_error *err)
{
    struct parser parser = {.arena = arena, .err = err, .text = text.n != 0 ? text : BYTES_LIT("")};
    struct sql_context context = {.arena = arena, .error = err};
    parser.token.p = parser.text.p;
    if (!cql_check(&context, cql_native(CQL_TEXT), parser.text, &text))
        parser_fail(&parser, "08P01", "The statement is not UTF-8");
    parser_advance(&parser);
    return parser;
}

bool cql_parse(struct arena *arena, struct bytes text, struct cql_statement *out, struct sql_error *err)
{
    struct parser parser = parser_of(arena, text, err);
    parse_statement(&parser, out);
    if (parser.kind != TOKEN_END) parser_unexpected(&parser, "the end of the statement");
    return !parser.failed;
}

bool cql_parse_script(struct arena *arena, struct bytes text, struct cql_statement *out, struct sql_error *err)
{
    struct parser parser = parser_of(arena, text, err);
    *out = (struct cql_statement){0};
    do parse_statement(&parser, CQL_APPEND(arena, out->children, out->child_count));
    while (parser.kind != TOKEN_END);
    return !parser.failed;
}
