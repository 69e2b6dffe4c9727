/* print_schemas.h - whether the printer writes the schema of a function, an operator or a collation.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: text that is to be stored has every schema but pg_catalog (bind_schemas.h). Text for a reader has those without which the
 *          reader's session may find another object. Any other text has the schemas that were written. */
#ifndef CAIRN_SQL_BIND_PRINT_PRINT_SCHEMAS_H
#define CAIRN_SQL_BIND_PRINT_PRINT_SCHEMAS_H

#include "sql/bind/print/print_internal.h"

void print_function_name(struct printer *printer, const PgQuery__FuncCall *call);
/* The sign alone, or OPERATOR(schema.sign). `left` is NULL for a prefix operator, and `right` for the rows of an array or a query. */
const char *printed_operator_of(struct printer *printer, PgQuery__Node *const *names, size_t count,
                                const PgQuery__Node *left, const PgQuery__Node *right);
static inline const char *printed_operator(struct printer *printer, const PgQuery__AExpr *syntax)
{
    bool has_array = syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP_ANY ||
                     syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP_ALL;
    return printed_operator_of(printer, syntax->name, syntax->n_name, syntax->lexpr, has_array ? NULL : syntax->rexpr);
}
void print_collation_name(struct printer *printer, const PgQuery__CollateClause *syntax);

/* In print.c. False if the name is not that of a built-in type, or of one that the reader has. */
bool printer_knows_type(struct printer *printer, const PgQuery__TypeName *name, uint32_t *out_type,
                        int32_t *out_typmod);

#endif
