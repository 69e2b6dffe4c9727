/* bind_extension.c - the functions and operators of extensions, for the binder.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Stored text gives them their schema, as pg_dump must and as DROP EXTENSION looks for. */
#include "sql/bind/expr/bind_extension.h"

#include "scalar/func/extension.h"

/* The note of a list of names holds the number of the function, plus one. */
static void note_function(struct binder *binder, PgQuery__Node *const *names, const struct function *function)
{
    struct note *note = binder->notes != NULL && function_extension(function) != NULL ? bind_note(binder, names) : NULL;
    if (note != NULL) note->result_number = function_number(function) + 1;
}

bool bind_extension_call(struct binder *binder, const PgQuery__FuncCall *syntax, const struct function *function)
{
    const struct extension *extension = function_extension(function);
    if (extension == NULL) return true;
    note_function(binder, syntax->funcname, function);
    const struct relation *object = schema_find_extension(&binder->builder->txn->names, extension->name);
    const struct relation member = {.namespace_oid = extension_schema_oid(object)};
    return syntax->n_funcname == 1 || bind_check_schema_of(binder, &member, syntax->location);
}

struct expr *bind_extension_operator(struct binder *binder, const PgQuery__AExpr *syntax, struct expr *expr)
{
    if (expr != NULL && expr->function != NULL && (syntax->n_name == 1 || expr->function->kind == FUNCTION_OPERATOR))
        note_function(binder, syntax->name, expr->function);
    return expr;
}
