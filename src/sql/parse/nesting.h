/* nesting.h - an upper bound on how deep the syntax tree of a SQL text can be, found without parsing it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   libpg_query walks its tree recursively and never checks the stack, and `1+1+1+...` nests one level for
 *            every two bytes. The bound tells the parser how much stack it needs before it starts.
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_NESTING_H
#define CAIRN_SQL_PARSE_NESTING_H

#include "base/bytes.h"

/* No path from the root of the syntax tree to a leaf is made of more tokens than this. Lists (commas, AND, OR, WHEN)
 * do not add to it. Any bytes are accepted. Also counts the tokens of the whole text. */
size_t sql_nesting_bound(struct bytes text, size_t *out_tokens);

#endif
