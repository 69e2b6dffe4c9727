/* extension.c - CREATE, ALTER and DROP EXTENSION.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/extensions/extension.h"

#include "scalar/func/extension.h"
#include "scalar/value/type_io.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/names/overloads.h"
#include "sql/ddl/rights/owners.h"

/* Every database has it, and dumps of old servers create it. */
static bool is_plpgsql(const char *name) { return strcmp(name, "plpgsql") == 0; }

static bool check_version(struct ddl *ddl, const struct extension *extension, const char *version)
{
    if (version == NULL || strcmp(version, extension->version) == 0) return true;
    if (strcmp(extension->name, "vector") == 0 && strcmp(version, "0.5.1") == 0) return true; /* of earlier releases */
    sql_error_set(ddl->err, "0A000", "version \"%s\" of extension \"%s\" is not supported", version, extension->name);
    return sql_hint(ddl->err, "The version that is built in is \"%s\".", extension->version);
}

static bool check_functions_are_new(struct ddl *ddl, const struct extension *extension, const char *schema)
{
    const struct function *f;
    for (size_t number = 0; extension != NULL && (f = function_at(number)) != NULL; number++) {
        if (function_extension(f) != extension) continue;
        bool is_operator = f->kind == FUNCTION_OPERATOR;
        const struct overload *same = overload_taking(
            overloads_named(&ddl->txn->names, ddl->arena, schema, f->name,
                            is_operator ? OVERLOAD_OPERATOR : OVERLOAD_FUNCTION),
            f->parameters, function_parameter_count(f));
        if (same != NULL && same->object != NULL)
            return sql_fail(ddl->err, "42723", "%s \"%s\" already exists with same argument types",
                            is_operator ? "operator" : "function", f->name);
    }
    return true;
}

/* Its members must not hide those that the schema has, nor be hidden by them. */
bool extension_store_in(struct ddl *ddl, struct relation *object, const char *schema)
{
    uint32_t oid = OID_NAMESPACE_CATALOG;
    PgQuery__RangeVar name = ddl_name_of(NULL, 0);
    name.schemaname = (char *)schema;
    name.relname = (char *)object->name;
    if (strcmp(schema, "pg_temp") == 0) return sql_unsupported(ddl->err, "an extension in a temporary schema");
    if (strcmp(schema, "pg_catalog") != 0 && (!ddl_creation_namespace(ddl, &name, &oid) ||
                                              !catalog_lock(ddl->txn, ddl_object(ddl, oid), DATA_SHARE, ddl->err)))
        return false;
    const struct type_info *type;
    for (size_t i = 0; (type = type_info_at(i)) != NULL; i++)
        if (type->extension != NULL && strcmp(type->extension, object->name) == 0 &&
            schema_view_find(ddl->txn->names.view, oid, type->name) != NULL)
            return sql_fail(ddl->err, "42710", "type \"%s\" already exists", type->name);
    if (!check_functions_are_new(ddl, extension_named(object->name), schema_namespace_name(&ddl->txn->names, oid)))
        return false;
    if (object->depends_on_count == 0)
        object->depends_on = object_grow(object, NULL, object->depends_on_count++, sizeof oid);
    object->depends_on[0] = oid;
    return ddl_store(ddl, object);
}

bool extension_is_installed(struct ddl *ddl, const char *name)
{
    return is_plpgsql(name) || schema_find_extension(&ddl->txn->names, name) != NULL;
}

bool install_extension(struct ddl *ddl, const struct extension_request *request)
{
    const struct extension *extension = extension_named(request->name);
    if (extension == NULL) return install_sql_extension(ddl, request);
    if (!check_version(ddl, extension, request->version) || !ddl_check_in_database(ddl, MAY_CREATE)) return false;
    if (extension->script != NULL) return install_with_script(ddl, request, extension);
    struct relation *object = ddl_new(ddl, OBJECT_EXTENSION, OID_NAMESPACE_EXTENSIONS, request->name);
    if (object != NULL) object->comment = object_text(object, extension->comment);
    return object != NULL && extension_store_in(ddl, object, request->schema);
}

bool create_extension(struct ddl *ddl, const PgQuery__CreateExtensionStmt *node)
{
    struct extension_request request = {node->extname, ""};
    if (extension_is_installed(ddl, request.name)) {
        if (!node->if_not_exists) return sql_fail(ddl->err, "42710", "extension \"%s\" already exists", request.name);
        sql_txn_notice(ddl->txn, "NOTICE", "42710", "extension \"%s\" already exists, skipping", request.name);
        return true;
    }
    if (ddl->txn->creating_extension != 0) return sql_unsupported(ddl->err, "nested CREATE EXTENSION");
    for (size_t i = 0; i < node->n_options; i++) {
        const PgQuery__DefElem *option = node->options[i]->def_elem;
        if (strcmp(option->defname, "schema") == 0) request.schema = string_of(option->arg);
        if (strcmp(option->defname, "new_version") == 0) request.version = string_of(option->arg);
        request.cascade |= strcmp(option->defname, "cascade") == 0;
    }
    return install_extension(ddl, &request);
}

bool ddl_find_extension(struct ddl *ddl, const char *name, bool missing_ok, const struct relation **out)
{
    *out = schema_find_extension(&ddl->txn->names, name);
    if (is_plpgsql(name)) return sql_unsupported(ddl->err, "changing the extension plpgsql");
    if (*out == NULL && missing_ok)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "extension \"%s\" does not exist, skipping", name);
    if (*out != NULL) return ddl_check_owner(ddl, *out);
    return missing_ok || sql_fail(ddl->err, "42704", "extension \"%s\" does not exist", name);
}

bool update_extension(struct ddl *ddl, const PgQuery__AlterExtensionStmt *node)
{
    const struct relation *object;
    if (!ddl_find_extension(ddl, node->extname, false, &object)) return false;
    const struct extension *extension = extension_named(node->extname);
    const char *version = node->n_options > 0 ? string_of(node->options[0]->def_elem->arg) : NULL;
    bool is_built_in = object->sql_extension == NULL, changed = false;
    if (ddl->txn->creating_extension != 0) return sql_unsupported(ddl->err, "nested ALTER EXTENSION");
    if (is_built_in ? !check_version(ddl, extension, version) : !update_sql_extension(ddl, object, version, &changed))
        return false;
    if (changed) return true;
    sql_txn_notice(ddl->txn, "NOTICE", "00000", "version \"%s\" of extension \"%s\" is already installed",
                   is_built_in ? extension->version : object->sql_extension->version, object->name);
    return true;
}

bool move_extension(struct ddl *ddl, const char *name, const char *schema)
{
    const struct relation *found;
    if (!ddl_find_extension(ddl, name, false, &found)) return false;
    const char *from = extension_schema(&ddl->txn->names, name);
    struct relation *object = ddl_edit(ddl, found->oid);
    return object != NULL && catalog_refresh(ddl->txn, ddl->err) && extension_store_in(ddl, object, schema) &&
           (found->sql_extension != NULL || texts_move_extension(ddl, name, from, schema)) &&
           move_extension_members(ddl, found, schema);
}

bool ddl_lock_extension(struct ddl *ddl, const char *name)
{
    const struct relation *object = name != NULL ? schema_find_extension(&ddl->txn->names, name) : NULL;
    return object == NULL || catalog_lock(ddl->txn, object, DATA_SHARE, ddl->err);
}

static struct member_name qualified(PgQuery__Node **names, size_t count, bool is_type)
{
    if (count < 2) return (struct member_name){0};
    return (struct member_name){&names[count - 2], string_of(names[count - 1]), is_type};
}

struct member_name member_name_in(ProtobufCMessage *message)
{
    const PgQuery__FuncCall *call = (PgQuery__FuncCall *)message;
    const PgQuery__AExpr *operation = (PgQuery__AExpr *)message;
    const PgQuery__TypeName *type = (PgQuery__TypeName *)message;
    if (message->descriptor == &pg_query__func_call__descriptor)
        return qualified(call->funcname, call->n_funcname, false);
    if (message->descriptor == &pg_query__a__expr__descriptor)
        return qualified(operation->name, operation->n_name, false);
    if (message->descriptor == &pg_query__type_name__descriptor) return qualified(type->names, type->n_names, true);
    return (struct member_name){0};
}

bool is_member_of(struct member_name name, const char *extension)
{
    if (name.schema == NULL) return false;
    if (!name.is_type) return extension_has_function(extension_named(extension), name.name);
    const char *owner = type_extension(extension_type_by_name(name.name));
    return owner != NULL && strcmp(owner, extension) == 0;
}
