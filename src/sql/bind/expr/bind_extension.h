/* bind_extension.h - the functions and operators of extensions, for the binder.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_EXPR_BIND_EXTENSION_H
#define CAIRN_SQL_BIND_EXPR_BIND_EXTENSION_H

#include "sql/bind/print/print_internal.h"
#include "sql/catalog/extensions/extensions.h"

/* After a call was resolved: notes the function's extension, and checks USAGE if the call names its schema. */
bool bind_extension_call(struct binder *binder, const PgQuery__FuncCall *syntax, const struct function *function);
/* Notes the extension of the operator that an expression was bound to, and returns the expression. */
struct expr *bind_extension_operator(struct binder *binder, const PgQuery__AExpr *syntax, struct expr *expr);

#endif
