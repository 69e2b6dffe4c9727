/* bind_extension.h - the functions and operators of extensions, for the binder and the printer.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_BIND_EXTENSION_H
#define CAIRN_SQL_BIND_BIND_EXTENSION_H

#include "sql/bind/print_internal.h"
#include "sql/catalog/extensions.h"

/* After a call was resolved: fails with 42883 unless its qualifier, or search_path, finds the function's extension. */
bool bind_extension_call(struct binder *binder, const PgQuery__FuncCall *syntax, const struct function *function);
/* Notes the extension of the operator that an expression was bound to, and returns the expression. */
struct expr *bind_extension_operator(struct binder *binder, const PgQuery__AExpr *syntax, struct expr *expr);
/* Prints the name of a call if it is an extension's function; else false. */
bool print_extension_call(struct printer *printer, const PgQuery__FuncCall *syntax);
/* An operator's name: OPERATOR(schema.name) for an extension's, unless the reader's search_path finds it. */
const char *printed_operator(struct printer *printer, const PgQuery__AExpr *syntax);

#endif
