/* lexer.h - splits the text of a PL/pgSQL body into tokens.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: tokens lie in the arena.
 * Threading: pure. */
#ifndef CAIRN_SQL_PROCEDURE_LEXER_H
#define CAIRN_SQL_PROCEDURE_LEXER_H

#include "base/arena.h"
#include "scalar/value/error.h"

enum { BODY_BYTES_MAX = 4 << 20 };

enum token_kind { TOKEN_END, TOKEN_WORD, TOKEN_QUOTED, TOKEN_STRING, TOKEN_NUMBER, TOKEN_SYMBOL };

struct token {
    enum token_kind kind;
    int line;
    size_t start, end;
    const char *text; /* a word in lower case ($1 is a word), a quoted name without its quotes, or a symbol; else "" */
};

/* A long body takes a while to read, so in a fiber this lets others run. */
void body_pause(void);
/* The last token is TOKEN_END. Errors: 42601, 54000. */
bool body_split(struct bytes body, struct arena *arena, const struct token **out, struct sql_error *err);

#endif
