/* literals.h - takes the literals out of a statement's text, so that texts which differ only in those can share a plan.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   gives the *general text*, with a parameter in place of each literal that means the same as one: an operand of a
 *            comparison or of +, - and *, or an item of a row after VALUES. All others stay, such as those of LIMIT and ORDER BY, of
 *            a type's modifiers, and of a function's arguments.
 * Threading: pure. Any bytes are accepted. */
#ifndef CAIRN_SQL_PARSE_LITERALS_H
#define CAIRN_SQL_PARSE_LITERALS_H

#include "sql/parse/tokens.h"

enum { LITERALS_MAX = 256 };

/* Appends the general text, and a struct sql_token for each parameter: a number without sign and exponent, or a string in plain quotes.
 * False unless the text is one SELECT, INSERT, UPDATE or DELETE that has such literals and no parameters. */
bool sql_take_literals(struct bytes text, struct buf *out_general, struct buf *out_literals);

void sql_unquote(struct sql_token string, struct buf *out); /* of such a string */

#endif
