/* lower.h - rewrites the syntax of PostgreSQL 16 and 17 into forms that the grammar of version 15 parses.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a text that the grammar refuses goes through a row of passes, and is parsed again. Each pass reads the output of the
 *            one before it. What the old syntax can't say is marked with a reserved name, which the binder looks for.
 * Threading: pure.
 *
 * Rules for a pass:
 * - It takes linear time. The text may be any bytes, but nests no deeper than SQL_NESTING_MAX.
 * - It edits only tokens that version 15 would refuse, because the text may hold old syntax and other statements too.
 * - It leaves alone what it does not recognize, so that the grammar reports the error.
 * - If it fails, the position of its error is one in its own input. */
#ifndef CAIRN_SQL_PARSE_LOWER_H
#define CAIRN_SQL_PARSE_LOWER_H

#include "sql/parse/edited_text.h"
#include "sql/parse/parse.h"

/* A reserved name begins with a byte that no UTF-8 has. sql_parse refuses a text with that byte, and the scanner refuses an escape
 * for it, so only a pass can write one. It must not reach a client or stored text. */
#define SQL_RESERVED_BYTE         0xff
#define SQL_RESERVED(name)        "\xff" name                    /* as the tree has it */
#define SQL_RESERVED_QUOTED(name) " \"" SQL_RESERVED(name) "\" " /* as a pass writes it */

static inline bool sql_is_reserved(const char *name) { return (uint8_t)name[0] == SQL_RESERVED_BYTE; }

/* A pass marks an expression as CAST(expression AS reserved name). Gives that expression; NULL if the node is no such mark. */
PgQuery__Node *sql_marked(const PgQuery__Node *node, const char *reserved_name);

/* Gives the output of the last pass that made an edit, or NULL if none did. The error's position is one in `text`. */
bool sql_lower(struct bytes text, struct edited_text **out, struct sql_error *err);
void sql_lowered_free(struct edited_text *lowered);

#endif
