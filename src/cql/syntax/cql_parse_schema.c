/* cql_parse_schema.c - parses types, and the statements about keyspaces, tables, types, indexes and views.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "cql/syntax/cql_parser_internal.h"
#include "scalar/value/scalar.h"

enum { OPTIONS_MAX = 256 };

struct type_syntax parse_type(struct parser *parser)
{
    struct type_syntax type = {.name.name = "set", .quoted = parser->kind == TOKEN_QUOTED_NAME};
    if (parser->kind == TOKEN_STRING) parser_refuse(parser, "A custom type");
    if (!parser_takes(parser, "set")) type.name = parse_qualified_name(parser);
    if (!parser_takes(parser, "<") || !parser_descend(parser)) return type;
    do {
        if (parser->kind == TOKEN_INTEGER && strcmp(type.name.name, "vector") == 0)
            parser_refuse_syntax(parser, "The type vector");
        *CQL_APPEND(parser->arena, type.parts, type.part_count) = parse_type(parser);
    } while (parser_takes(parser, ","));
    parser->depth--;
    parser_expect(parser, ">");
    return type;
}

/* ---- options ---- */

static const char *parse_option_text(struct parser *parser)
{
    return parser_sees_name(parser) ? parse_name(parser) : arena_string(parser->arena, parse_constant(parser));
}

static void add_option(struct parser *parser, struct cql_option **options, size_t *count, struct cql_option option)
{
    if (*count == OPTIONS_MAX) parser_fail(parser, "F0000", "Too many options");
    for (size_t i = 0; i < *count; i++)
        if (strcmp((*options)[i].name, option.name) == 0)
            parser_fail(parser, "42601",
                        arena_printf(parser->arena, "Multiple definition for property '%s'", option.name));
    *CQL_APPEND(parser->arena, *options, *count) = option;
}

static struct cql_option parse_option(struct parser *parser)
{
    struct cql_option option = {.name = parse_name(parser)};
    parser_expect(parser, "=");
    if (!parser_takes(parser, "{")) {
        option.value = parse_option_text(parser);
        return option;
    }
    for (bool more = !parser_sees(parser, "}"); more; more = parser_takes(parser, ",")) {
        struct cql_option entry = {.name = arena_string(parser->arena, parse_constant(parser))};
        parser_expect(parser, ":");
        entry.value = arena_string(parser->arena, parse_constant(parser));
        add_option(parser, &option.entries, &option.entry_count, entry);
    }
    parser_expect(parser, "}");
    return option;
}

static void parse_options(struct parser *parser, struct cql_statement *statement)
{
    struct cql_options *options = &statement->definition.options;
    do {
        if (parser_sees(parser, "compact")) parser_refuse(parser, "COMPACT STORAGE");
        if (statement->kind == STATEMENT_CREATE && parser_takes(parser, "clustering")) {
            parser_expect(parser, "order");
            parser_expect(parser, "by");
            parser_expect(parser, "(");
            parse_orderings(parser, &statement->order, &statement->order_count);
            parser_expect(parser, ")");
        } else {
            add_option(parser, &options->at, &options->count, parse_option(parser));
        }
    } while (parser_takes(parser, "and"));
}

/* ---- columns and keys ---- */

static struct column_syntax *parse_column_name(struct parser *parser, struct definition_syntax *definition)
{
    struct column_syntax *column = CQL_APPEND(parser->arena, definition->columns, definition->column_count);
    column->name = parse_name(parser);
    return column;
}

static const char *parse_column(struct parser *parser, struct definition_syntax *definition)
{
    struct column_syntax *column = parse_column_name(parser, definition);
    column->type = parse_type(parser);
    column->is_static = definition->target == TARGET_TABLE && parser_takes(parser, "static");
    return column->name;
}

static bool takes_primary_key(struct parser *parser, const struct definition_syntax *definition)
{
    if (definition->target != TARGET_TABLE || !parser_takes(parser, "primary")) return false;
    parser_expect(parser, "key");
    if (definition->key_count > 0)
        parser_fail(parser, "22023", "Multiple PRIMARY KEYs specified (exactly one required)");
    return true;
}

static void parse_key(struct parser *parser, struct definition_syntax *definition)
{
    parser_expect(parser, "(");
    bool composite = parser_takes(parser, "(");
    do *CQL_APPEND(parser->arena, definition->key, definition->key_count) = parse_name(parser);
    while (composite && parser_takes(parser, ","));
    if (composite) parser_expect(parser, ")");
    definition->partition_count = definition->key_count;
    while (parser_takes(parser, ","))
        *CQL_APPEND(parser->arena, definition->key, definition->key_count) = parse_name(parser);
    parser_expect(parser, ")");
}

static void parse_members(struct parser *parser, struct definition_syntax *definition)
{
    parser_expect(parser, "(");
    do {
        if (parser_sees(parser, ",") && definition->column_count > 0) continue;
        if (takes_primary_key(parser, definition)) {
            parse_key(parser, definition);
            continue;
        }
        const char *name = parse_column(parser, definition);
        if (!takes_primary_key(parser, definition)) continue;
        *CQL_APPEND(parser->arena, definition->key, definition->key_count) = name;
        definition->partition_count = 1;
    } while (parser_takes(parser, ",") && !parser_sees(parser, ")"));
    parser_expect(parser, ")");
}

static void parse_index(struct parser *parser, struct cql_statement *statement)
{
    static const char *const parts[] = {"keys", "values", "entries", "full"};
    struct definition_syntax *definition = &statement->definition;
    if (!parser_sees(parser, "on")) definition->index_name = parse_name(parser);
    parser_expect(parser, "on");
    statement->name = parse_qualified_name(parser);
    parser_expect(parser, "(");
    if (parser_sees(parser, "(")) parser_refuse(parser, "A local index");
    if (parser_sees(parser, ")")) parser_refuse_syntax(parser, "An index without a column");
    struct parser ahead = *parser;
    parser_advance(&ahead);
    for (size_t i = 0; i < ARRAY_COUNT(parts) && definition->index_part == NULL && parser_sees(&ahead, "("); i++)
        if (parser_takes(parser, parts[i])) definition->index_part = parts[i];
    if (definition->index_part != NULL) parser_expect(parser, "(");
    parse_column_name(parser, definition);
    if (definition->index_part != NULL) parser_expect(parser, ")");
    if (parser_sees(parser, ",")) parser_refuse(parser, "An index of several columns");
    parser_expect(parser, ")");
    if (parser_takes(parser, "using")) {
        if (parser->kind != TOKEN_STRING) parser_unexpected(parser, "the class of the index");
        definition->index_class = arena_string(parser->arena, parse_constant(parser));
    }
    if (parser_takes(parser, "with")) parse_options(parser, statement);
}

/* The stored form has no key: that is in the definition of the view's table. */
static void parse_view(struct parser *parser, struct cql_statement *statement)
{
    parser_expect(parser, "as");
    parser_expect(parser, "select");
    parse_selectors(parser, statement);
    parser_expect(parser, "from");
    statement->definition.base = parse_qualified_name(parser);
    statement->definition.source = parser->text;
    if (parser_takes(parser, "where")) parse_where(parser, statement);
    if (parser_takes(parser, "primary")) {
        parser_expect(parser, "key");
        parse_key(parser, &statement->definition);
    }
    if (parser_takes(parser, "with")) parse_options(parser, statement);
}

static void parse_alteration(struct parser *parser, struct cql_statement *statement)
{
    struct definition_syntax *definition = &statement->definition;
    if (definition->target != TARGET_TYPE && parser_takes(parser, "with")) {
        parse_options(parser, statement);
    } else if (definition->target == TARGET_KEYSPACE || definition->target == TARGET_VIEW) {
        parser_unexpected(parser, "'with'");
    } else if (parser_takes(parser, "rename")) {
        definition->alteration = ALTER_RENAME;
        do {
            struct column_syntax *column = parse_column_name(parser, definition);
            parser_expect(parser, "to");
            column->new_name = parse_name(parser);
        } while (parser_takes(parser, "and"));
    } else if (parser_sees(parser, "add") || (definition->target == TARGET_TABLE && parser_sees(parser, "drop"))) {
        definition->alteration = parser_sees(parser, "add") ? ALTER_ADD : ALTER_DROP;
        parser_advance(parser);
        bool several = parser_takes(parser, "(");
        do {
            if (definition->alteration == ALTER_ADD) parse_column(parser, definition);
            else parse_column_name(parser, definition);
        } while (parser_takes(parser, ","));
        if (several) parser_expect(parser, ")");
        if (parser_sees(parser, "using")) parser_refuse(parser, "Dropping a column USING TIMESTAMP");
    } else if (parser_sees(parser, "alter")) {
        parser_refuse(parser, "Altering the type of a column or field");
    } else {
        parser_unexpected(parser, "a change");
    }
}

/* ---- statements ---- */

static void refuse_known(struct parser *parser)
{
    static const char *const features[][2] = {
        {"function", "A user function"},
        {"or", "A user function"},
        {"aggregate", "A user aggregate"},
        {"trigger", "A trigger"},
        {"role", "Managing roles through CQL"},
        {"user", "Managing users through CQL"},
        {"list", "Listing roles or permissions through CQL"},
        {"grant", "GRANT through CQL"},
        {"revoke", "REVOKE through CQL"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(features); i++)
        if (parser_sees(parser, features[i][0])) parser_refuse(parser, features[i][1]);
}

static bool takes_table(struct parser *parser)
{
    return parser_takes(parser, "table") || parser_takes(parser, "columnfamily");
}

static enum schema_target parse_schema_target(struct parser *parser, enum statement_kind kind)
{
    if (parser_takes(parser, "keyspace") || parser_takes(parser, "schema")) return TARGET_KEYSPACE;
    if (parser_takes(parser, "type")) return TARGET_TYPE;
    if (kind != STATEMENT_ALTER && parser_takes(parser, "index")) return TARGET_INDEX;
    if (parser_takes(parser, "materialized")) {
        parser_expect(parser, "view");
        return TARGET_VIEW;
    }
    refuse_known(parser);
    if (!takes_table(parser)) parser_unexpected(parser, "KEYSPACE, TABLE, TYPE, INDEX or MATERIALIZED VIEW");
    return TARGET_TABLE;
}

static void parse_definition(struct parser *parser, struct cql_statement *statement)
{
    bool creates = statement->kind == STATEMENT_CREATE, custom = creates && parser_takes(parser, "custom");
    if (custom && !parser_sees(parser, "index")) parser_unexpected(parser, "'index'");
    enum schema_target target = statement->definition.target = parse_schema_target(parser, statement->kind);
    if (parser_takes(parser, "if")) {
        if (creates) parser_expect(parser, "not");
        parser_expect(parser, "exists");
        statement->if_not_exists = creates;
        statement->if_exists = !creates;
    }
    if (creates && target == TARGET_INDEX) {
        parse_index(parser, statement);
        if (custom && statement->definition.index_class == NULL)
            parser_fail(parser, "22023", "CUSTOM index requires specifying the index class");
        return;
    }
    if (target == TARGET_KEYSPACE) statement->name.keyspace = parse_name(parser);
    else statement->name = parse_qualified_name(parser);
    if (statement->kind == STATEMENT_ALTER) parse_alteration(parser, statement);
    if (!creates) return;
    if (target == TARGET_VIEW) parse_view(parser, statement);
    else if (target != TARGET_KEYSPACE) parse_members(parser, &statement->definition);
    if (target == TARGET_KEYSPACE) parser_expect(parser, "with");
    if (target == TARGET_KEYSPACE || (target == TARGET_TABLE && parser_takes(parser, "with")))
        parse_options(parser, statement);
}

/* Most of these words are not reserved, so before a dot they name a keyspace. */
static enum cql_subject parse_subject(struct parser *parser)
{
    static const struct {
        const char *word, *second_word;
        enum cql_subject subject;
    } subjects[] = {
        {"cluster", NULL, DESCRIBE_CLUSTER},
        {"keyspaces", NULL, DESCRIBE_KEYSPACES},
        {"tables", NULL, DESCRIBE_TABLES},
        {"columnfamilies", NULL, DESCRIBE_TABLES},
        {"types", NULL, DESCRIBE_TYPES},
        {"functions", NULL, DESCRIBE_FUNCTIONS},
        {"aggregates", NULL, DESCRIBE_AGGREGATES},
        {"schema", NULL, DESCRIBE_SCHEMA},
        {"full", "schema", DESCRIBE_FULL_SCHEMA},
        {"keyspace", NULL, DESCRIBE_KEYSPACE},
        {"only", "keyspace", DESCRIBE_ONLY_KEYSPACE},
        {"table", NULL, DESCRIBE_TABLE},
        {"columnfamily", NULL, DESCRIBE_TABLE},
        {"index", NULL, DESCRIBE_INDEX},
        {"materialized", "view", DESCRIBE_VIEW},
        {"type", NULL, DESCRIBE_TYPE},
    };
    struct parser ahead = *parser;
    parser_advance(&ahead);
    for (size_t i = 0; i < ARRAY_COUNT(subjects) && !parser_sees(&ahead, "."); i++) {
        const char *second_word = subjects[i].second_word;
        if ((second_word != NULL && !parser_sees(&ahead, second_word)) || !parser_takes(parser, subjects[i].word))
            continue;
        if (second_word != NULL) parser_advance(parser);
        return subjects[i].subject;
    }
    if (parser_sees_name(&ahead)) refuse_known(parser);
    return DESCRIBE_NAME;
}

static void parse_describe(struct parser *parser, struct cql_statement *statement)
{
    statement->kind = STATEMENT_DESCRIBE;
    statement->subject = parse_subject(parser);
    if (statement->subject >= DESCRIBE_TABLE) statement->name = parse_qualified_name(parser);
    else if (statement->subject >= DESCRIBE_KEYSPACE && parser_sees_name(parser))
        statement->name.keyspace = parse_name(parser);
    if (!parser_takes(parser, "with")) return;
    parser_expect(parser, "internals");
    parser_refuse(parser, "DESCRIBE WITH INTERNALS");
}

void parse_schema_statement(struct parser *parser, struct cql_statement *statement)
{
    if (parser_takes(parser, "describe") || parser_takes(parser, "desc")) {
        parse_describe(parser, statement);
        return;
    }
    if (parser_takes(parser, "use")) {
        statement->kind = STATEMENT_USE;
        statement->name.keyspace = parse_name(parser);
        return;
    }
    if (parser_takes(parser, "truncate")) {
        statement->kind = STATEMENT_TRUNCATE;
        takes_table(parser);
        statement->name = parse_qualified_name(parser);
        return;
    }
    refuse_known(parser);
    if (parser_takes(parser, "create")) statement->kind = STATEMENT_CREATE;
    else if (parser_takes(parser, "alter")) statement->kind = STATEMENT_ALTER;
    else if (parser_takes(parser, "drop")) statement->kind = STATEMENT_DROP;
    else parser_unexpected(parser, "a statement");
    parse_definition(parser, statement);
}
