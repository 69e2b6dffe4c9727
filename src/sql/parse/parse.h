/* parse.h - SQL text to PostgreSQL 15's syntax tree.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the one caller of libpg_query. It refuses a text that would make the library overrun the stack.
 * Ownership: trees lie in the caller's arena and point at nothing else.
 * Threading: any thread or fiber. A megabyte takes about 100 ms without yielding: parse long texts on a worker.
 * Errors:    42601 with a position; 54001 for a statement nested deeper than SQL_NESTING_MAX; 53200 if the arena's
 *            budget does not hold what the library needs. */
#ifndef CAIRN_SQL_PARSE_PARSE_H
#define CAIRN_SQL_PARSE_PARSE_H

#include <pg_query/pg_query.pb-c.h>

#include "base/bytes.h"
#include "scalar/value/error.h"

#define SQL_NESTING_MAX 45000 /* tokens on a path from the root of a statement to a leaf */

struct arena;
struct sql_error;

/* Parses any number of statements; (*out)->stmts[i]->stmt is the i-th. Locations are byte offsets in `text`. */
bool sql_parse(struct bytes text, struct arena *arena, PgQuery__ParseResult **out, struct sql_error *err);

/* Whether the text had syntax of PostgreSQL 16 or 17 (lower.h). */
bool sql_has_newer_syntax(const PgQuery__ParseResult *tree);

/* As sql_parse, but accepts neither newer syntax nor clauses about regions. */
bool sql_parse_plain(struct bytes text, struct arena *arena, PgQuery__ParseResult **out, struct sql_error *err);

/* Parses one expression, such as a stored default or check. */
bool sql_parse_expression(const char *text, struct arena *arena, PgQuery__Node **out, struct sql_error *err);

#endif
