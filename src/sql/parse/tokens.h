/* tokens.h - cuts a SQL text into tokens, without parsing it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   words, strings and comments end where PostgreSQL's scanner ends them. Each character of an operator is a token,
 *            and a number ends before its exponent. Any bytes are accepted.
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_TOKENS_H
#define CAIRN_SQL_PARSE_TOKENS_H

#include "base/bytes.h"

enum sql_token_kind { SQL_WORD, SQL_QUOTED_NAME, SQL_NUMBER, SQL_STRING, SQL_PARAMETER, SQL_SYMBOL };

struct sql_token {
    enum sql_token_kind kind;
    struct bytes text;
};

/* Gives the first token from `*at` on, and moves past it. False at the end. */
bool sql_next_token(struct bytes text, size_t *at, struct sql_token *out);

/* Moves past these tokens, if they come next. `words` has a space between them, and case does not matter. */
bool sql_take_words(struct bytes text, size_t *at, const char *words);

bool sql_token_among(struct sql_token token, const char *words); /* whether it is one of them */

/* Whether an operand, and no operator, must follow. So a minus after it is a sign. It knows only the common keywords. */
bool sql_precedes_operand(struct sql_token token);

/* Appends the text without its comments, and with a parameter in place of each constant. Stops once it has appended bytes_max;
 * the last token may go beyond that. */
void sql_normalize(struct bytes text, size_t bytes_max, struct buf *out);
/* The same, but a comment replaces the items of IN, ARRAY or VALUES that follow the first and differ from it only in their values. */
void sql_generalize(struct bytes text, size_t bytes_max, struct buf *out);

#endif
