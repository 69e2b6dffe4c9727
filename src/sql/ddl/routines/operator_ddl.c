/* operator_ddl.c - CREATE OPERATOR and CREATE CAST; DROP, COMMENT and OWNER TO of those and of text search configurations.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/routines/operator_ddl.h"

#include "scalar/derived/derived.h"
#include "scalar/func/extension.h"
#include "scalar/value/added_types.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/routine.h"

/* ---- what operators and casts share ---- */

static bool find_type(struct ddl *ddl, const PgQuery__TypeName *name, uint32_t *out)
{
    int32_t domain;
    return routine_find_type(ddl, name, out, &domain, NULL) &&
           (domain == -1 || sql_unsupported(ddl->err, "an operator or a cast of a domain"));
}

static bool lock_type(struct ddl *ddl, uint32_t type)
{
    const struct relation *object = ddl_object(ddl, type_object(type));
    const struct type_info *info = type_info(type_is_array(type) ? type_element(type) : type);
    if (object != NULL && object->temporary)
        return sql_unsupported(ddl->err, "an operator or a cast of a temporary type");
    return (object == NULL || catalog_lock(ddl->txn, object, DATA_SHARE, ddl->err)) &&
           (info == NULL || info->extension == NULL || ddl_lock_extension(ddl, info->extension));
}

static bool set_built_in(struct ddl *ddl, struct relation *object, const char *schema, const char *name,
                         const uint32_t *types, size_t count, uint32_t *out_result)
{
    struct resolved_call call;
    struct user_choices choices = {.order = overload_order(&ddl->txn->names, ddl->arena, schema, false),
                                   .schema = schema,
                                   .hides_type = schema != NULL && strcmp(schema, "pg_catalog") != 0};
    if (!function_resolve_with(&ddl->txn->context, name, choices, types, count, &call)) return false;
    if (memcmp(call.argument_types, types, count * sizeof *types) != 0)
        return sql_fail(ddl->err, "42883", "function %s does not exist with these arguments", name);
    if (call.function->kind == FUNCTION_SET || call.function->scalar == NULL ||
        (call.function->flags & (FUNCTION_VOLATILE | FUNCTION_SESSION)) != 0)
        return sql_fail(ddl->err, "0A000", "the built-in function %s is not supported for an operator or a cast", name);
    object->operation->built_in = object_text(object, name);
    *out_result = call.result_type;
    const struct extension *extension = function_extension(call.function);
    return extension == NULL || ddl_lock_extension(ddl, extension->name);
}

static bool set_function(struct ddl *ddl, struct relation *object, PgQuery__RangeVar name, const uint32_t *types,
                         size_t count, uint32_t *out_result)
{
    const char *schema = *name.schemaname != 0 ? name.schemaname : NULL;
    const struct relation *function = schema_find_routine(&ddl->txn->names, ddl->arena, schema, name.relname, types,
                                                          count);
    if (function == NULL) return set_built_in(ddl, object, schema, name.relname, types, count, out_result);
    const struct routine *routine = function->routine;
    if (routine->is_procedure || routine->step_oid != 0)
        return sql_fail(ddl->err, "42P17", "%s is not a normal function", function->name);
    if (routine->returns_set || function->temporary || routine->result == TYPE_TRIGGER ||
        routine->result == TYPE_EVENT_TRIGGER)
        return sql_unsupported(ddl->err,
                               "an operator or a cast whose function is temporary, returns a set or is a trigger's");
    object->operation->routine_oid = function->oid;
    *out_result = routine->result;
    /* As in PostgreSQL, EXECUTE on the function of a cast is needed only by those who use the cast. */
    return privileges_check_schema_of(ddl->txn, function, ddl->err) &&
           (object->kind == OBJECT_CAST || privileges_check_execute(ddl->txn, function, ddl->err)) &&
           catalog_lock(ddl->txn, function, DATA_SHARE, ddl->err);
}

static struct relation *new_operation(struct ddl *ddl, enum object_kind kind, uint32_t namespace_oid, const char *name,
                                      struct user_operator operation)
{
    struct relation *object = ddl_new(ddl, kind, namespace_oid, name);
    if (object != NULL) object->operation = arena_copy(object_arena(object), &operation, sizeof operation);
    return object;
}

static bool store_operation(struct ddl *ddl, struct relation *object)
{
    const struct user_operator *operation = object->operation;
    return lock_type(ddl, operation->left) && lock_type(ddl, operation->right) && lock_type(ddl, operation->result) &&
           ddl_store(ddl, object);
}

/* ---- operators ---- */

/* These only tell PostgreSQL's planner of faster ways to the same result. */
static bool is_hint(const char *name)
{
    static const char *const names[] = {"commutator", "negator", "restrict", "join",  "hashes",
                                        "merges",     "sort1",   "sort2",    "ltcmp", "gtcmp"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(names[i], name) == 0) return true;
    return false;
}

static bool read_operator_option(struct ddl *ddl, const PgQuery__DefElem *option, struct user_operator *operation,
                                 PgQuery__RangeVar *function)
{
    const char *name = option->defname;
    if (strcmp(name, "function") == 0 || strcmp(name, "procedure") == 0) return option_name(ddl, option, function);
    if (strcmp(name, "leftarg") != 0 && strcmp(name, "rightarg") != 0) {
        if (!is_hint(name))
            sql_txn_notice(ddl->txn, "WARNING", "42601", "operator attribute \"%s\" not recognized", name);
        return true;
    }
    if (!NODE_IS(option->arg, TYPE_NAME))
        return sql_fail(ddl->err, "42601", "argument of %s must be a type name", name);
    if (option->arg->type_name->setof)
        return sql_fail(ddl->err, "42P13", "SETOF type not allowed for operator argument");
    return find_type(ddl, option->arg->type_name, *name == 'l' ? &operation->left : &operation->right);
}

static bool create_operator(struct ddl *ddl, const PgQuery__DefineStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->defnames, node->n_defnames), function = ddl_name_of(NULL, 0);
    struct user_operator operation = {0};
    uint32_t namespace_oid, types[2];
    if (!ddl_creation_namespace(ddl, &name, &namespace_oid)) return false;
    for (size_t i = 0; i < node->n_definition; i++)
        if (!read_operator_option(ddl, node->definition[i]->def_elem, &operation, &function)) return false;
    if (*function.relname == 0) return sql_fail(ddl->err, "42P13", "operator function must be specified");
    if (operation.right == TYPE_NONE)
        return sql_fail(ddl->err, "42P13", "operator right argument type must be specified");
    struct relation *object = new_operation(ddl, OBJECT_OPERATOR, namespace_oid, name.relname, operation);
    size_t count = operator_operands(&operation, types);
    if (object == NULL || !set_function(ddl, object, function, types, count, &object->operation->result)) return false;
    if (schema_find_operator(&ddl->txn->names, ddl->arena, schema_namespace_name(&ddl->txn->names, namespace_oid),
                             name.relname, operation.left, operation.right) != NULL ||
        overload_repeats_built_in(&ddl->txn->names, ddl->arena, object))
        return sql_fail(ddl->err, "42723", "operator %s already exists", name.relname);
    return store_operation(ddl, object);
}

static bool find_operator(struct ddl *ddl, const PgQuery__ObjectWithArgs *syntax, const struct relation **out)
{
    PgQuery__RangeVar name = ddl_name_of(syntax->objname, syntax->n_objname);
    uint32_t types[2] = {TYPE_NONE, TYPE_NONE};
    for (size_t i = 0; i < MIN(syntax->n_objargs, ARRAY_COUNT(types)); i++)
        if (NODE_IS(syntax->objargs[i], TYPE_NAME) && !find_type(ddl, syntax->objargs[i]->type_name, &types[i]))
            return false;
    *out = schema_find_operator(&ddl->txn->names, ddl->arena, name.schemaname, name.relname, types[0], types[1]);
    if (*out == NULL) return sql_fail(ddl->err, "42883", "operator does not exist: %s", name.relname);
    return ddl_check_owner(ddl, *out);
}

/* ---- casts ---- */

/* A cast between two built-in types runs in every user's statements, and so is for the cluster's administrators. */
static bool check_cast_owner(struct ddl *ddl, uint32_t source, uint32_t target)
{
    const struct relation *types[] = {ddl_object(ddl, type_object(source)), ddl_object(ddl, type_object(target))};
    for (size_t i = 0; i < ARRAY_COUNT(types); i++)
        if (types[i] != NULL && ddl_check_owner(ddl, types[i])) return true;
    if (privileges_check_cluster(ddl->txn, MAY_ADMINISTER, ddl->err)) return ddl_check_administrator(ddl);
    return sql_fail(ddl->err, "42501", "must be owner of type %s or type %s",
                    type_format(&ddl->txn->context, source, -1), type_format(&ddl->txn->context, target, -1));
}

static bool holds_same_bytes(uint32_t a, uint32_t b)
{
    return a == b || (a == TYPE_TEXT && b == TYPE_VARCHAR) || (a == TYPE_VARCHAR && b == TYPE_TEXT);
}

static bool set_cast_function(struct ddl *ddl, struct relation *object, const PgQuery__ObjectWithArgs *syntax)
{
    uint32_t parameter = object->operation->right, result;
    if (syntax->n_objargs > 1) return sql_unsupported(ddl->err, "a cast whose function takes a type modifier");
    if (!syntax->args_unspecified && syntax->n_objargs == 0)
        return sql_fail(ddl->err, "42P17", "cast function must take one to three arguments");
    if ((syntax->n_objargs == 1 && !find_type(ddl, syntax->objargs[0]->type_name, &parameter)) ||
        !set_function(ddl, object, ddl_name_of(syntax->objname, syntax->n_objname), &parameter, 1, &result))
        return false;
    if (!holds_same_bytes(parameter, object->operation->right))
        return sql_fail(ddl->err, "42P17", "argument of cast function must match the source data type");
    return holds_same_bytes(result, object->operation->result) ||
           sql_fail(ddl->err, "42P17", "return data type of cast function must match the target data type");
}

/* PostgreSQL's to_json and its kin call such a cast for these types: those that are not built in, except rows and arrays. */
static bool would_change_to_json(uint32_t source, uint32_t target)
{
    return target == TYPE_JSON && source >= TYPE_CITEXT && type_category(source) != 'A' && type_category(source) != 'C';
}

static bool create_cast(struct ddl *ddl, const PgQuery__CreateCastStmt *node)
{
    struct user_operator cast = {
        .reach = node->context == PG_QUERY__COERCION_CONTEXT__COERCION_IMPLICIT     ? CAST_IS_IMPLICIT
                 : node->context == PG_QUERY__COERCION_CONTEXT__COERCION_ASSIGNMENT ? CAST_IS_ASSIGNMENT
                                                                                    : CAST_IS_EXPLICIT};
    if (!find_type(ddl, node->sourcetype, &cast.right) || !find_type(ddl, node->targettype, &cast.result)) return false;
    if (type_category(cast.right) == 'P' || type_category(cast.result) == 'P' || cast.right == TYPE_UNKNOWN ||
        cast.result == TYPE_UNKNOWN)
        return sql_fail(ddl->err, "42809", "the source or target data type is a pseudo-type");
    if (!check_cast_owner(ddl, cast.right, cast.result)) return false;
    struct relation *object = new_operation(ddl, OBJECT_CAST, OID_NAMESPACE_CASTS, "::", cast);
    if (object == NULL || (node->func != NULL && !set_cast_function(ddl, object, node->func))) return false;
    if (cast.right == cast.result)
        return sql_fail(ddl->err, "42P17", "source data type and target data type are the same");
    if (schema_find_cast(&ddl->txn->names, cast.right, cast.result) != NULL ||
        (type_info(cast.right) != NULL && type_info(cast.result) != NULL &&
         cast_method_of(cast.right, cast.result) != CAST_NOT_LISTED))
        return sql_fail(ddl->err, "42710", "%s already exists", operator_signature(&ddl->txn->context, object));
    if (node->func == NULL && !node->inout) return sql_unsupported(ddl->err, "a cast WITHOUT FUNCTION");
    if (node->func != NULL && would_change_to_json(cast.right, cast.result))
        return sql_unsupported(ddl->err, "a cast function to json from an enum, a user's range or an extension's type");
    /* INOUT is run as a cast to text and one from it. These types are cast to another text than they print. */
    if (node->inout && (cast.right == TYPE_BOOL || cast.right == TYPE_INET))
        return sql_unsupported(ddl->err, "a cast WITH INOUT from boolean or inet");
    return store_operation(ddl, object);
}

static bool find_cast(struct ddl *ddl, const PgQuery__List *types, const struct relation **out)
{
    uint32_t source, target;
    if (!find_type(ddl, types->items[0]->type_name, &source) || !find_type(ddl, types->items[1]->type_name, &target))
        return false;
    *out = schema_find_cast(&ddl->txn->names, source, target);
    if (*out != NULL) return check_cast_owner(ddl, source, target);
    return sql_fail(ddl->err, "42704", "cast from type %s to type %s does not exist",
                    type_format(&ddl->txn->context, source, -1), type_format(&ddl->txn->context, target, -1));
}

/* ---- statements ---- */

static bool find(struct ddl *ddl, PgQuery__ObjectType type, const PgQuery__Node *name, const struct relation **out)
{
    if (type == OBJECT_TYPE(OPERATOR)) return find_operator(ddl, name->object_with_args, out);
    if (type == OBJECT_TYPE(CAST)) return find_cast(ddl, name->list, out);
    return find_search_configuration(ddl, name->list->items, name->list->n_items, out);
}

static bool is_absence(const struct sql_error *err)
{
    return strcmp(err->sqlstate, "42704") == 0 || strcmp(err->sqlstate, "42883") == 0 ||
           strcmp(err->sqlstate, "3F000") == 0 || strcmp(err->sqlstate, "0A000") == 0;
}

static bool run_drop(struct ddl *ddl, const PgQuery__DropStmt *node)
{
    ddl->cascade = node->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    for (size_t i = 0; i < node->n_objects; i++) {
        const struct relation *object;
        if (find(ddl, node->remove_type, node->objects[i], &object)) {
            if (!extension_lets_drop(ddl, object) || !drop_object(ddl, object->oid)) return false;
        } else if (node->missing_ok && is_absence(ddl->err)) {
            sql_txn_notice(ddl->txn, "NOTICE", "00000", "%s, skipping", ddl->err->message);
        } else {
            return false;
        }
    }
    return true;
}

static bool run_comment(struct ddl *ddl, const PgQuery__CommentStmt *node)
{
    const struct relation *found;
    struct relation *object = find(ddl, node->objtype, node->object, &found) ? ddl_edit(ddl, found->oid) : NULL;
    if (object != NULL) object->comment = *node->comment != 0 ? object_text(object, node->comment) : NULL;
    return object != NULL && ddl_store(ddl, object);
}

static bool run_move(struct ddl *ddl, const PgQuery__AlterObjectSchemaStmt *node)
{
    const struct relation *found;
    if (!find(ddl, node->object_type, node->object, &found)) return false;
    if (found->kind == OBJECT_OPERATOR) return sql_unsupported(ddl->err, "ALTER OPERATOR with SET SCHEMA");
    const struct relation *schema = schema_view_find(ddl->txn->names.view, 0, node->newschema);
    if (schema == NULL) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", node->newschema);
    if (schema->temporary || found->temporary)
        return sql_unsupported(ddl->err, "moving into or out of a temporary schema");
    return schema->oid == found->namespace_oid || move_object(ddl, found, schema->oid, found->name);
}

static const char *tag_for(struct ddl *ddl, const char *verb, PgQuery__ObjectType type)
{
    const char *word = type == OBJECT_TYPE(OPERATOR)          ? "OPERATOR"
                       : type == OBJECT_TYPE(CAST)            ? "CAST"
                       : type == OBJECT_TYPE(TSCONFIGURATION) ? "TEXT SEARCH CONFIGURATION"
                                                              : NULL;
    return word != NULL ? arena_printf(ddl->arena, "%s %s", verb, word) : NULL;
}

const char *operator_statement_tag(struct ddl *ddl, const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_CAST_STMT: return "CREATE CAST";
    case PG_QUERY__NODE__NODE_ALTER_TSCONFIGURATION_STMT: return "ALTER TEXT SEARCH CONFIGURATION";
    case PG_QUERY__NODE__NODE_DEFINE_STMT: return tag_for(ddl, "CREATE", node->define_stmt->kind);
    case PG_QUERY__NODE__NODE_DROP_STMT: return tag_for(ddl, "DROP", node->drop_stmt->remove_type);
    case PG_QUERY__NODE__NODE_RENAME_STMT: return tag_for(ddl, "ALTER", node->rename_stmt->rename_type);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT: return tag_for(ddl, "ALTER", node->alter_owner_stmt->object_type);
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT:
        return tag_for(ddl, "ALTER", node->alter_object_schema_stmt->object_type);
    case PG_QUERY__NODE__NODE_COMMENT_STMT:
        return tag_for(ddl, "", node->comment_stmt->objtype) != NULL ? "COMMENT" : NULL;
    default: return NULL;
    }
}

bool operator_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    const struct relation *found;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_CAST_STMT: return create_cast(ddl, node->create_cast_stmt);
    case PG_QUERY__NODE__NODE_ALTER_TSCONFIGURATION_STMT:
        return alter_search_configuration(ddl, node->alter_tsconfiguration_stmt);
    case PG_QUERY__NODE__NODE_DEFINE_STMT:
        return (node->define_stmt->kind == OBJECT_TYPE(OPERATOR) ? create_operator
                                                                 : create_search_configuration)(ddl, node->define_stmt);
    case PG_QUERY__NODE__NODE_DROP_STMT: return run_drop(ddl, node->drop_stmt);
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return find(ddl, node->rename_stmt->rename_type, node->rename_stmt->object, &found) &&
               move_object(ddl, found, found->namespace_oid, node->rename_stmt->newname);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT:
        return find(ddl, node->alter_owner_stmt->object_type, node->alter_owner_stmt->object, &found) &&
               object_change_owner(ddl, found->oid, node->alter_owner_stmt->newowner);
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT: return run_move(ddl, node->alter_object_schema_stmt);
    default: return run_comment(ddl, node->comment_stmt);
    }
}
