/* call_by_oid.c - see call_by_oid.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/functions/call_by_oid.h"

#include "sql/catalog/names/overloads.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/built_in_catalogs.h"
#include "sql/system/system_internal.h"

static bool fail_kind(const char *name, struct sql_error *err)
{
    return sql_fail(err, "0A000", "cannot call function \"%s\" via fastpath interface", name);
}

static bool find_signature(struct sql_context *context, uint32_t oid, struct call_by_oid *out, const char **out_name)
{
    const struct function *function = built_in_by_oid(oid);
    if (function != NULL) {
        for (out->count = 0; out->count < FUNCTION_PARAMETERS_MAX && function->parameters[out->count] != TYPE_NONE;
             out->count++)
            out->types[out->count] = function->parameters[out->count];
        uint32_t namespace_oid = built_in_namespace(&context->txn->names, function);
        *out_name = namespace_oid == OID_NAMESPACE_CAIRN ? function->name
                                                         : qualified_name(context, namespace_oid, function->name);
        return function->kind == FUNCTION_SCALAR || fail_kind(function->name, context->error);
    }
    if (!catalog_refresh(context->txn, context->error)) return false;
    const struct relation *object = schema_object(&context->txn->names, oid);
    if (object == NULL || object->routine == NULL)
        return sql_fail(context->error, "42883", "function with OID %u does not exist", oid);
    out->count = routine_input_types(object->routine, out->types);
    *out_name = qualified_name(context, object->namespace_oid, object->name);
    return (!object->routine->returns_set && !object->routine->is_procedure) || fail_kind(object->name, context->error);
}

bool call_by_oid_find(struct sql_txn *txn, uint32_t oid, struct call_by_oid *out, struct sql_error *err)
{
    struct sql_context context = sql_txn_local_context(txn, &txn->arena, err);
    const char *name, *arguments = "";
    if (!find_signature(&context, oid, out, &name)) return false;
    for (size_t i = 0; i < out->count; i++) {
        if (type_category(out->types[i]) == 'P') return fail_kind(name, err); /* its value could not be read */
        arguments = arena_printf(context.arena, "%s%s$%zu", arguments, i > 0 ? ", " : "", i + 1);
    }
    out->text = arena_printf(context.arena, "SELECT %s(%s)", name, arguments);
    return true;
}
