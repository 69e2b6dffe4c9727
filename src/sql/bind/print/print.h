/* print.h - a syntax tree as SQL text, laid out as PostgreSQL's pg_get_viewdef and pg_get_expr lay it out.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the one printer of SQL. Its text parses to a tree of the same meaning: every operator has parentheses,
 *            unless `pretty` leaves out those that precedence implies.
 * Ownership: the text lies in the context's arena. The tree is not changed.
 * Errors:    0A000 for syntax that the binder does not accept either; 54001 for a tree that is too deep. */
#ifndef CAIRN_SQL_BIND_PRINT_PRINT_H
#define CAIRN_SQL_BIND_PRINT_PRINT_H

#include "scalar/value/context.h"
#include "sql/parse/parse.h"

struct sql_print_options {
    bool pretty;
    /* The text is for the context's session to read: it leaves out the schemas that search_path finds, and prints constants
     * by the session's settings. Otherwise only the context's arena and error are used. */
    bool for_reader;
    const char *const *result_names; /* if not NULL, they replace the names of a query's results */
    size_t result_name_count;
};

/* Prints an expression, or a SELECT, INSERT, UPDATE or DELETE. */
bool sql_print(struct sql_context *context, const PgQuery__Node *node, struct sql_print_options options,
               const char **out);

/* A stored expression for the context's session to read. Text that does not parse is returned as it is. */
const char *sql_show_expression(const struct sql_context *context, const char *stored, bool pretty);

#endif
