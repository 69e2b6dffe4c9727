/* lower_expressions.h - the newer syntax of expressions, other than SQL/JSON.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a pass of lower.h:
 *              0x1f, 0o17, 0b101, 1_000   the number in plain decimal
 *              x AT LOCAL                 x AT TIME ZONE mark, whose tree then becomes that of timezone(x)
 *              a vertical tab             a space
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_LOWER_EXPRESSIONS_H
#define CAIRN_SQL_PARSE_LOWER_EXPRESSIONS_H

#include "sql/parse/lower.h"

bool lower_expressions(struct edited_text *edited, struct sql_error *err);

/* For each node of a lowered text's tree. */
void finish_at_local(PgQuery__Node *node);

#endif
