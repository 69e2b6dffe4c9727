/* routine_body.h - resolves a routine's body that is written as RETURN or BEGIN ATOMIC (src/sql/bind/README.md).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the results lie in the context's arena.
 * Errors:    in the context's error. */
#ifndef CAIRN_SQL_BIND_ROUTINES_ROUTINE_BODY_H
#define CAIRN_SQL_BIND_ROUTINES_ROUTINE_BODY_H

#include "sql/bind/bind.h"

struct resolved_body {
    const char *text;                     /* the statements, with semicolons between them and $1 for a parameter */
    struct query_description description; /* only its dependencies, which are those of all statements */
};

/* `syntax` is the sql_body of CREATE FUNCTION. The object has its parameters. */
bool routine_body_resolve(struct sql_context *context, const struct relation *object, const PgQuery__Node *syntax,
                          struct resolved_body *out);
/* The same for the resolved body that the object has. `rename.name` may be NULL. */
bool routine_body_resolve_again(struct sql_context *context, const struct relation *object, struct column_rename rename,
                                struct resolved_body *out);

#endif
