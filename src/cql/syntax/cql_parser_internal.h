/* cql_parser_internal.h - what the files of the parser share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * After the first error the current token is TOKEN_END for ever, so every loop ends and no caller has to check. */
#ifndef CAIRN_CQL_SYNTAX_CQL_PARSER_INTERNAL_H
#define CAIRN_CQL_SYNTAX_CQL_PARSER_INTERNAL_H

#include "cql/syntax/cql_syntax.h"

struct parser {
    struct arena *arena;
    struct sql_error *err;
    struct bytes text;
    enum token_kind kind; /* of the current token */
    struct bytes token;
    const uint8_t *previous_end;
    size_t depth, marker_count;
    bool failed;
};

/* ---- cql_lexer.c. A word is given in lower case, and a symbol as it is. ---- */

void parser_advance(struct parser *parser);
bool parser_sees(const struct parser *parser, const char *word);
bool parser_takes(struct parser *parser, const char *word);
void parser_expect(struct parser *parser, const char *word);
bool parser_sees_name(const struct parser *parser);
const char *parse_name(struct parser *parser);
struct cql_name parse_qualified_name(struct parser *parser);
struct bytes parse_constant(struct parser *parser); /* its text, without quotes */

void parser_unexpected(struct parser *parser, const char *expected);
void parser_fail(struct parser *parser, const char *sqlstate, const char *message);
void parser_refuse(struct parser *parser, const char *feature);
void parser_refuse_syntax(struct parser *parser, const char *feature); /* the same as a syntax error */
bool parser_descend(struct parser *parser); /* if true, the caller takes one from `depth` when it is done */

/* ---- cql_lacking.c ---- */

/* The feature that the current token belongs to, where parser_unexpected is called; or NULL. */
const char *parser_lacking_feature(const struct parser *parser, const char *expected);

/* ---- cql_parse.c, cql_parse_schema.c ---- */

void parse_selectors(struct parser *parser, struct cql_statement *statement);
void parse_where(struct parser *parser, struct cql_statement *statement);
void parse_orderings(struct parser *parser, struct ordering **out, size_t *out_count);
struct type_syntax parse_type(struct parser *parser);
void parse_schema_statement(struct parser *parser, struct cql_statement *statement);

#endif
