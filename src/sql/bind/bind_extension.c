/* bind_extension.c - the functions and operators of extensions, for the binder and the printer.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Stored text gives them their schema, as pg_dump must and as DROP EXTENSION looks for. An operator is found even if its
 * schema is not on search_path: IN, CASE, NULLIF and USING can't name a schema, and must mean the same in every session. */
#include "sql/bind/bind_extension.h"

#include "scalar/func/extension.h"
#include "sql/bind/bind_user_operator.h"

static const char *qualifier_of(PgQuery__Node *const *names, size_t count)
{
    return count > 1 ? node_string(names[count - 2]) : NULL;
}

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
    const char *schema = qualifier_of(syntax->funcname, syntax->n_funcname);
    note_function(binder, syntax->funcname, function);
    if (extension_is_in(&binder->builder->txn->names, extension->name, schema)) return true;
    return bind_false(binder, syntax->location, "42883", "function %s%s%s does not exist", schema != NULL ? schema : "",
                      schema != NULL ? "." : "", function->name);
}

struct expr *bind_extension_operator(struct binder *binder, const PgQuery__AExpr *syntax, struct expr *expr)
{
    if (expr != NULL && expr->function != NULL && (syntax->n_name == 1 || expr->function->kind == FUNCTION_OPERATOR))
        note_function(binder, syntax->name, expr->function);
    return expr;
}

/* False if the names are not known to be an extension's. Else *out is the schema to print, or NULL for none. */
static bool printed_schema(struct printer *printer, PgQuery__Node *const *names, size_t count, const char **out)
{
    const struct note *note = printer_note(printer, names);
    const char *name = node_string(names[count - 1]), *schema = qualifier_of(names, count);
    if (note != NULL && note->result_number != 0) {
        *out = extension_schema(&printer->context->txn->names,
                                function_extension(function_at(note->result_number - 1))->name);
        return true;
    }
    *out = NULL;
    return printer->options.for_reader && schema != NULL &&
           extensions_have_function(&printer->context->txn->names, schema, name) &&
           extensions_have_function(&printer->context->txn->names, NULL, name);
}

bool print_extension_call(struct printer *printer, const PgQuery__FuncCall *syntax)
{
    const char *schema;
    if (!printed_schema(printer, syntax->funcname, syntax->n_funcname, &schema)) return false;
    if (schema != NULL) {
        print_name(printer, schema);
        print_text(printer, ".");
    }
    print_name(printer, node_string(syntax->funcname[syntax->n_funcname - 1]));
    return true;
}

const char *printed_operator(struct printer *printer, const PgQuery__AExpr *syntax)
{
    const char *name = node_string(syntax->name[syntax->n_name - 1]), *schema;
    if (!printed_user_schema(printer, syntax, &schema) &&
        !printed_schema(printer, syntax->name, syntax->n_name, &schema))
        schema = qualifier_of(syntax->name, syntax->n_name);
    if (schema == NULL || strcmp(schema, "pg_catalog") == 0) return name;
    struct buf quoted = {0};
    sql_quote_identifier(bytes_str(schema), &quoted);
    name = arena_printf(printer->context->arena, "OPERATOR(%.*s.%s)", (int)quoted.n, (const char *)quoted.p, name);
    buf_deinit(&quoted);
    return name;
}
