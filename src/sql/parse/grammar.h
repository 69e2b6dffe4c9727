/* grammar.h - all that differs between the grammars of libpg_query 15, 16 and 17.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   makes each version accept what version 15 accepts, and no more. Newer syntax is lowered (lower.h) with every
 *            version alike, since nodes parse what other nodes have stored. No other file asks for the version.
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_GRAMMAR_H
#define CAIRN_SQL_PARSE_GRAMMAR_H

#include "sql/parse/edited_text.h"
#include "sql/parse/parse.h"

/* Fields that have another form in each version. */
bool grammar_when_matched(const PgQuery__MergeWhenClause *clause);
bool grammar_admin_option(const PgQuery__GrantRoleStmt *grant);
int32_t grammar_statistics_target(const PgQuery__AlterStatsStmt *alter);
const char *grammar_partition_strategy(const PgQuery__PartitionSpec *spec);

/* The rest is for parse.c. */
bool grammar_is_newer(void); /* than 15 */

/* Makes a newer scanner give the tokens that version 15 gives: quotes the words that have become keywords, and refuses
 * the new forms of numbers and white space with 42601. */
bool grammar_keep_old_tokens(struct edited_text *edited, struct sql_error *err);

/* The name of the syntax, if version 15 could not have made this node of `text`; else NULL. Children are not searched. */
const char *grammar_newer_syntax(const PgQuery__Node *node, struct bytes text);

#endif
