/* print_schemas.c - see print_schemas.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/print/print_schemas.h"

#include "sql/bind/names/bind_schemas.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/overloads.h"

static void print_in_schema(struct printer *printer, const char *schema, const char *name)
{
    if (schema != NULL) {
        print_name(printer, schema);
        print_text(printer, ".");
    }
    print_name(printer, name);
}

static const char *unless_catalog(const char *schema)
{
    return schema != NULL && strcmp(schema, "pg_catalog") == 0 ? NULL : schema;
}

/* The note of a list of names holds the number of an extension's function, plus one (bind_extension.c). */
static const char *schema_to_store(struct printer *printer, const struct note *of_routine, PgQuery__Node *const *names,
                                   size_t count)
{
    struct sql_names *known = &printer->context->txn->names;
    const struct note *of_extension = printer_note(printer, names);
    if (of_routine != NULL && of_routine->routine != NULL)
        return schema_namespace_name(known, of_routine->routine->namespace_oid);
    if (of_extension == NULL || of_extension->result_number == 0) return unless_catalog(schema_of_names(names, count));
    return unless_catalog(
        schema_namespace_name(known, built_in_namespace(known, function_at(of_extension->result_number - 1))));
}

/* TYPE_NONE unless the text of the expression shows its type. */
static uint32_t shown_type(struct printer *printer, const PgQuery__Node *node)
{
    uint32_t type;
    int32_t typmod;
    if (NODE_IS(node, TYPE_CAST) && printer_knows_type(printer, node->type_cast->type_name, &type, &typmod))
        return type;
    return NODE_IS(node, A_CONST) && node->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL ? TYPE_INT4 : TYPE_NONE;
}

static const char *schema_for_reader(struct printer *printer, struct stored_call call)
{
    if (call.schema == NULL) call.schema = "pg_catalog";
    return stored_call_needs_schema(&printer->context->txn->names, printer->context->arena, &call) ? call.schema : NULL;
}

/* Whether the name alone would be read as syntax of its own, such as json_value(). */
static bool is_behind_syntax(struct sql_names *names, const char *schema, const char *name)
{
    unsigned version = schema != NULL ? call_syntax_version(name) : 0;
    if (version == 0) return false;
    struct search_path path;
    search_path_init(&path, names, NULL, NAME_OF_OTHER_OBJECT);
    return search_path_place_of_built_in(&path, version) <
           search_path_place(&path, schema_find_namespace(names, schema));
}

static const char *function_schema(struct printer *printer, const PgQuery__FuncCall *call, const char *name)
{
    const char *schema = schema_of_names(call->funcname, call->n_funcname);
    if (strcmp(name, "system_user") == 0 && schema != NULL) return schema; /* the name alone is a keyword in 17 */
    if (printer->notes != NULL)
        return schema_to_store(printer, printer_note(printer, call), call->funcname, call->n_funcname);
    if (!printer->options.for_reader || is_behind_syntax(&printer->context->txn->names, schema, name)) return schema;
    uint32_t *types = ARENA_ARRAY(printer->context->arena, uint32_t, call->n_args + 1);
    bool is_rearranged = call->func_variadic;
    for (size_t i = 0; i < call->n_args; i++) {
        types[i] = shown_type(printer, call->args[i]);
        is_rearranged |= NODE_IS(call->args[i], NAMED_ARG_EXPR);
    }
    return schema_for_reader(printer,
                             (struct stored_call){OVERLOAD_FUNCTION, schema, name, types, call->n_args, is_rearranged});
}

void print_function_name(struct printer *printer, const PgQuery__FuncCall *call)
{
    const char *name = node_string(call->funcname[call->n_funcname - 1]);
    print_in_schema(printer, function_schema(printer, call, name), name);
}

const char *printed_operator_of(struct printer *printer, PgQuery__Node *const *names, size_t count,
                                const PgQuery__Node *left, const PgQuery__Node *right)
{
    const char *name = count != 0 ? node_string(names[count - 1]) : "=", *schema = schema_of_names(names, count);
    if (printer->notes != NULL) {
        schema = count != 0 ? schema_to_store(printer, printer_note(printer, name), names, count) : NULL;
    } else if (printer->options.for_reader) {
        uint32_t types[] = {shown_type(printer, left), shown_type(printer, right)};
        bool is_prefix = left == NULL;
        schema = schema_for_reader(
            printer, (struct stored_call){OVERLOAD_OPERATOR, schema, name, types + is_prefix, is_prefix ? 1 : 2});
    }
    if (schema == NULL) return name;
    struct buf quoted = {0};
    sql_quote_identifier(bytes_str(schema), &quoted);
    name = arena_printf(printer->context->arena, "OPERATOR(%.*s.%s)", (int)quoted.n, (const char *)quoted.p, name);
    buf_deinit(&quoted);
    return name;
}

void print_collation_name(struct printer *printer, const PgQuery__CollateClause *syntax)
{
    struct sql_txn *txn = printer->context->txn;
    const char *name = node_string(syntax->collname[syntax->n_collname - 1]);
    const char *schema = schema_of_names(syntax->collname, syntax->n_collname);
    if (txn != NULL && (printer->notes != NULL || printer->options.for_reader)) {
        uint32_t oid = collation_in_text(&txn->names, schema, name, printer_reads_stored_text(printer));
        const struct relation *object = oid >= OID_FIRST_USER ? schema_object(&txn->names, oid) : NULL;
        if (printer->notes != NULL)
            schema = object != NULL ? schema_namespace_name(&txn->names, object->namespace_oid) : NULL;
        else if (oid != 0 && collation_find(&txn->names, NULL, name) == oid) schema = NULL;
        else if (oid != 0 && schema == NULL) schema = "pg_catalog";
    }
    print_in_schema(printer, schema, name);
}
