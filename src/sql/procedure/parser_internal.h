/* parser_internal.h - what the files of the PL/pgSQL parser share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * After an error the parser sees only the end of the text, so every loop ends and callers need not check each call. */
#ifndef CAIRN_SQL_PROCEDURE_PARSER_INTERNAL_H
#define CAIRN_SQL_PROCEDURE_PARSER_INTERNAL_H

#include "sql/procedure/lexer.h"
#include "sql/procedure/program.h"

/* A loop or block around the step that is being parsed. */
struct enclosing {
    struct step *step;
    const char *label;
    const struct enclosing *outer;
};

struct body_parser {
    const struct routine *routine;
    const char *body;
    const struct token *token;
    struct program *program;
    const struct name *scope;
    const struct enclosing *enclosing;
    unsigned depth;
    bool failed;
    struct arena *arena;
    struct sql_error *err;
    const char *name; /* of the routine */
    struct sql_text *last_text;
};

/* ---- parser.c ---- */

void body_fail(struct body_parser *parser, const char *sqlstate, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void body_unexpected(struct body_parser *parser);
/* `words` are key words and symbols, separated by spaces. */
bool token_among(const struct token *token, const char *words);
static inline bool token_is_name(const struct token *token)
{
    return token->kind == TOKEN_WORD || token->kind == TOKEN_QUOTED;
}
bool body_accept(struct body_parser *parser, const char *words);
void body_expect(struct body_parser *parser, const char *words);
const char *body_name(struct body_parser *parser);
const char *body_sqlstate(struct body_parser *parser); /* the string after SQLSTATE */
/* The first of these words that is outside parentheses. A semicolon ends the search too. */
const struct token *body_find(const struct body_parser *parser, const char *words);
const char *body_text_until(struct body_parser *parser, const char *words);
struct sql_text *body_sql(struct body_parser *parser, const char *text);
struct sql_text *body_expression(struct body_parser *parser, const char *until);
struct sql_text *body_expressions(struct body_parser *parser, const char *until); /* `until` includes the comma */
int body_declare(struct body_parser *parser, struct declaration declaration);
void body_add_name(struct body_parser *parser, const char *text, int variable);
int body_peek_variable(const struct body_parser *parser); /* that the next tokens name, or NO_VARIABLE */
int body_variable(struct body_parser *parser);
struct target *body_target(struct body_parser *parser);
struct target *body_targets(struct body_parser *parser);
void body_declarations(struct body_parser *parser);

/* ---- parse_steps.c ---- */

struct step *body_step(struct body_parser *parser);

#endif
