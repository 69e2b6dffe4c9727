/* cql_lacking.c - recognises syntax of later Cassandra releases, and of ScyllaDB, where the parser has stopped.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It only words the error. That stays a syntax error, as it is in Cassandra 3.11, and as programs may expect. */
#include "base/status.h"
#include "cql/syntax/cql_parser_internal.h"

#define STATEMENT "a statement"
#define OBJECT    "KEYSPACE, TABLE, TYPE, INDEX or MATERIALIZED VIEW"
#define OPERATOR  "an operator"
#define END       "the end of the statement"

static const struct {
    const char *word, *next_word; /* the token at which the parser has stopped, and the one behind it; NULL: any */
    const char *expected;         /* what the parser has asked for there; NULL: anything */
    const char *feature;
} forms[] = {
    {"between", NULL, OPERATOR, "BETWEEN"},
    {"not", "in", OPERATOR, "NOT IN"},
    {"not", "contains", OPERATOR, "NOT CONTAINS"},
    {"not", "like", OPERATOR, "NOT LIKE"},
    {"null", NULL, "'not'", "IS NULL"},
    {"or", NULL, END, "OR"},
    {"or", NULL, "')'", "OR"},
    {"expr", "(", "a column", "An expression for a custom index"},
    {"ann", "of", NULL, "Vector search"},
    {"masked", "with", NULL, "Masking a column"},
    {"check", NULL, "')'", "A constraint"},
    {"check", NULL, END, "A constraint"},
    {"not", "null", "')'", "A constraint"},
    {"if", "not", "a name", "IF NOT EXISTS for a column or field"},
    {"if", "exists", "a name", "IF EXISTS for a column or field"},
    {"storage", NULL, END, "COMPACT STORAGE"},
    {"like", NULL, "'('", "CREATE TABLE LIKE"},
    {"transaction", NULL, "'batch'", "BEGIN TRANSACTION"},
    {"comment", "on", STATEMENT, "COMMENT ON"},
    {"security", "label", STATEMENT, "SECURITY LABEL"},
    {"add", "identity", STATEMENT, "Managing identities through CQL"},
    {"identity", NULL, OBJECT, "Managing identities through CQL"},
    {"service", "level", OBJECT, "A service level"},
    {"service_level", NULL, OBJECT, "A service level"},
    {"attach", NULL, STATEMENT, "A service level"},
    {"detach", NULL, STATEMENT, "A service level"},
    {"prune", "materialized", STATEMENT, "PRUNE MATERIALIZED VIEW"},
    {"bypass", "cache", END, "BYPASS CACHE"},
    {"using", "timeout", END, "USING TIMEOUT"},
    {"timeout", NULL, "'ttl'", "USING TIMEOUT"},
    {"timeout", NULL, "'timestamp'", "USING TIMEOUT"},
};

static bool is_one_of(const char *text, const char *const *texts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(text, texts[i]) == 0) return true;
    return false;
}

/* The lexer reads "a -1" as a name and a negative number. */
static bool sees_arithmetic(const struct parser *parser, const char *expected)
{
    static const char *const after_terms[] = {"')'", "']'", "'}'", "':'", "'as'", "'from'", "'where'", END};
    if (strcmp(expected, "a value") == 0) return parser_sees(parser, "-");
    bool is_operator = parser->kind == TOKEN_SYMBOL
                           ? parser->token.n == 1 && strchr("+-*/%", parser->token.p[0]) != NULL
                           : parser->kind > TOKEN_STRING && parser->token.p[0] == '-';
    return is_operator && is_one_of(expected, after_terms, ARRAY_COUNT(after_terms));
}

const char *parser_lacking_feature(const struct parser *parser, const char *expected)
{
    struct parser ahead = *parser;
    parser_advance(&ahead);
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++)
        if (parser_sees(parser, forms[i].word) &&
            (forms[i].next_word == NULL || parser_sees(&ahead, forms[i].next_word)) &&
            (forms[i].expected == NULL || strcmp(expected, forms[i].expected) == 0))
            return forms[i].feature;
    return sees_arithmetic(parser, expected) ? "Arithmetic" : NULL;
}
