/* routine.c - ALTER, COMMENT, GRANT and DROP of routines and triggers.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/routines/routine.h"

#include "sql/catalog/names/overloads.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/ddl/extensions/extension.h"
#include "sql/ddl/rights/grant_warnings.h"
#include "sql/ddl/rights/owners.h"
#include "sql/ddl/routines/operator_ddl.h"

static const char *word_of(PgQuery__ObjectType type)
{
    switch (type) {
    case OBJECT_TYPE(FUNCTION): return "FUNCTION";
    case OBJECT_TYPE(PROCEDURE): return "PROCEDURE";
    case OBJECT_TYPE(ROUTINE): return "ROUTINE";
    case OBJECT_TYPE(AGGREGATE): return "AGGREGATE";
    case OBJECT_TYPE(TRIGGER): return "TRIGGER";
    default: return NULL;
    }
}

static const char *tag_for(struct ddl *ddl, const char *verb, PgQuery__ObjectType type)
{
    return word_of(type) != NULL ? arena_printf(ddl->arena, "%s %s", verb, word_of(type)) : NULL;
}

const char *routine_statement_tag(struct ddl *ddl, const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_FUNCTION_STMT:
        return node->create_function_stmt->is_procedure ? "CREATE PROCEDURE" : "CREATE FUNCTION";
    case PG_QUERY__NODE__NODE_CREATE_TRIG_STMT: return "CREATE TRIGGER";
    case PG_QUERY__NODE__NODE_DEFINE_STMT: return tag_for(ddl, "CREATE", node->define_stmt->kind);
    case PG_QUERY__NODE__NODE_GRANT_STMT:
        return node->grant_stmt->is_grant ? "GRANT" : "REVOKE"; /* see roles_handles */
    case PG_QUERY__NODE__NODE_ALTER_FUNCTION_STMT: return tag_for(ddl, "ALTER", node->alter_function_stmt->objtype);
    case PG_QUERY__NODE__NODE_RENAME_STMT: return tag_for(ddl, "ALTER", node->rename_stmt->rename_type);
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT:
        return tag_for(ddl, "ALTER", node->alter_object_schema_stmt->object_type);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT: return tag_for(ddl, "ALTER", node->alter_owner_stmt->object_type);
    case PG_QUERY__NODE__NODE_DROP_STMT: return tag_for(ddl, "DROP", node->drop_stmt->remove_type);
    case PG_QUERY__NODE__NODE_COMMENT_STMT: return word_of(node->comment_stmt->objtype) != NULL ? "COMMENT" : NULL;
    default: return NULL;
    }
}

/* ---- finding ---- */

static bool takes(const struct routine *routine, const uint32_t *types, size_t count)
{
    uint32_t inputs[FUNCTION_ARGUMENTS_MAX];
    if (routine_input_types(routine, inputs) == count && memcmp(inputs, types, count * sizeof *types) == 0) return true;
    bool all = routine->is_procedure && routine->parameter_count == count; /* its OUT parameters may be listed too */
    for (size_t i = 0; all && i < count; i++)
        all = type_declared(routine->parameters[i].type, routine->parameters[i].domain) == types[i];
    return all;
}

/* *out is NULL if it is missing and that is fine. */
bool ddl_find_routine(struct ddl *ddl, PgQuery__ObjectType type, const PgQuery__ObjectWithArgs *syntax, bool missing_ok,
                      const struct relation **out)
{
    PgQuery__RangeVar name = ddl_name_of(syntax->objname, syntax->n_objname);
    uint32_t *types = ARENA_ARRAY(ddl->arena, uint32_t, syntax->n_objargs + 1);
    const char *kind = type == OBJECT_TYPE(PROCEDURE)   ? "procedure"
                       : type == OBJECT_TYPE(AGGREGATE) ? "aggregate"
                                                        : "function";
    size_t count;
    const struct relation *const *objects = schema_find_routines(&ddl->txn->names, ddl->arena, name.schemaname,
                                                                 name.relname, &count);
    *out = NULL;
    for (size_t i = 0; count > 0 && i < syntax->n_objargs; i++) {
        int32_t domain;
        if (routine_find_type(ddl, syntax->objargs[i]->type_name, &types[i], &domain, NULL))
            types[i] = type_declared(types[i], domain);
        else if (!missing_ok) return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (!syntax->args_unspecified && !takes(objects[i]->routine, types, syntax->n_objargs)) continue;
        if (*out == NULL) *out = objects[i];
        else if ((*out)->namespace_oid == objects[i]->namespace_oid) {
            sql_error_set(ddl->err, "42725", "%s name \"%s\" is not unique", kind, name.relname);
            return sql_hint(ddl->err, "Specify the argument list to select the %s unambiguously.", kind);
        }
    }
    if (*out == NULL && missing_ok)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "%s %s() does not exist, skipping", kind, name.relname);
    if (*out == NULL)
        return missing_ok ||
               sql_fail(ddl->err, "42883", "%s %s does not exist with these arguments", kind, name.relname);
    if (*name.schemaname == 0 && !overload_is_visible(&ddl->txn->names, ddl->arena, *out)) {
        sql_error_set(ddl->err, "42501", "permission denied: the built-in function %s can't be changed",
                      routine_signature(&ddl->txn->context, *out));
        return sql_hint(ddl->err, "It comes first in the search path. Give your own %s its schema.", kind);
    }
    const struct routine *routine = (*out)->routine;
    if (type == OBJECT_TYPE(ROUTINE) || (routine->is_procedure == (type == OBJECT_TYPE(PROCEDURE)) &&
                                         (routine->step_oid != 0 || type != OBJECT_TYPE(AGGREGATE))))
        return true;
    return sql_fail(ddl->err, "42809", "%s is not a%s %s", routine_signature(&ddl->txn->context, *out),
                    *kind == 'a' ? "n" : "", kind);
}

static struct relation *edit_routine(struct ddl *ddl, PgQuery__ObjectType type, const PgQuery__ObjectWithArgs *syntax)
{
    const struct relation *found;
    return ddl_find_routine(ddl, type, syntax, false, &found) && ddl_check_owner(ddl, found) ? ddl_edit(ddl, found->oid)
                                                                                             : NULL;
}

static bool edit_listed_trigger(struct ddl *ddl, const PgQuery__List *names, bool missing_ok,
                                struct relation **out_table, struct trigger **out)
{
    PgQuery__RangeVar table = ddl_name_of(names->items, names->n_items - 1);
    return trigger_edit(ddl, &table, string_of(names->items[names->n_items - 1]), missing_ok, out_table, out);
}

/* ---- statements ---- */

static bool run_drop(struct ddl *ddl, const PgQuery__DropStmt *node)
{
    ddl->cascade = node->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    if (node->remove_type == OBJECT_TYPE(TRIGGER)) {
        struct relation *table;
        struct trigger *trigger;
        if (!edit_listed_trigger(ddl, node->objects[0]->list, node->missing_ok, &table, &trigger)) return false;
        if (trigger != NULL && trigger->parent_oid != 0)
            return sql_fail(ddl->err, "2BP01",
                            "cannot drop trigger %s on table %s because its parent's trigger requires it",
                            trigger->name, table->name);
        return trigger == NULL || drop_trigger(ddl, table->oid, trigger->name);
    }
    for (size_t i = 0; i < node->n_objects; i++) {
        const struct relation *object;
        if (!ddl_find_routine(ddl, node->remove_type, node->objects[i]->object_with_args, node->missing_ok, &object) ||
            !ddl_check_owner(ddl, object) || !extension_lets_drop(ddl, object))
            return false;
        if (object != NULL && object->routine->step_oid != 0 && node->remove_type == OBJECT_TYPE(FUNCTION)) {
            sql_error_set(ddl->err, "42809", "\"%s\" is an aggregate function", object->name);
            return sql_hint(ddl->err, "Use DROP AGGREGATE to drop aggregate functions.");
        }
        if (object != NULL) buf_put(&ddl->dropping, &object->oid, sizeof object->oid);
    }
    for (size_t i = 0, count = BUF_COUNT(ddl->dropping, uint32_t); i < count; i++)
        if (!drop_object(ddl, BUF_ITEMS(ddl->dropping, uint32_t)[i])) return false;
    return true;
}

static bool run_comment(struct ddl *ddl, const PgQuery__CommentStmt *node)
{
    struct relation *object = NULL;
    struct trigger *trigger = NULL;
    if (node->objtype != OBJECT_TYPE(TRIGGER))
        object = edit_routine(ddl, node->objtype, node->object->object_with_args);
    else if (!edit_listed_trigger(ddl, node->object->list, false, &object, &trigger)) return false;
    if (object == NULL) return false;
    *(trigger != NULL ? &trigger->comment : &object->comment) = *node->comment != 0 ? object_text(object, node->comment)
                                                                                    : NULL;
    return ddl_store(ddl, object);
}

static bool run_alter(struct ddl *ddl, const PgQuery__AlterFunctionStmt *node)
{
    struct relation *object = edit_routine(ddl, node->objtype, node->func);
    if (object != NULL && object->routine->step_oid != 0)
        return sql_fail(ddl->err, "42809", "\"%s\" is an aggregate function", object->name);
    for (size_t i = 0; object != NULL && i < node->n_actions; i++)
        if (!routine_apply_option(ddl, object, node->actions[i]->def_elem)) return false;
    return object != NULL && ddl_check_definer(ddl, object) && routine_store(ddl, object);
}

/* A NULL schema or name stays as it is. */
bool move_routine(struct ddl *ddl, struct relation *object, const char *schema, const char *name)
{
    struct sql_names *names = &ddl->txn->names;
    uint32_t types[FUNCTION_ARGUMENTS_MAX];
    if (object == NULL || !catalog_refresh(ddl->txn, ddl->err)) return false;
    const struct relation *namespace = schema != NULL ? schema_view_find(names->view, 0, schema)
                                                      : ddl_object(ddl, object->namespace_oid);
    if (namespace == NULL) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", schema);
    if (schema != NULL && (namespace->temporary || object->temporary))
        return sql_fail(ddl->err, "0A000", "cannot move objects into or out of temporary schemas");
    if (!object->temporary && !ddl_check_privilege(ddl, namespace, MAY_CREATE)) return false;
    if (name == NULL && namespace->oid == object->namespace_oid) return true;
    if (name == NULL) name = object->name;
    size_t count = routine_input_types(object->routine, types);
    if (overload_taking(overloads_named(names, ddl->arena, namespace->name, name, OVERLOAD_FUNCTION), types, count) !=
        NULL)
        return sql_fail(ddl->err, "42723", "function %s already exists in schema \"%s\"", name, namespace->name);
    if (!texts_rename_routine(ddl, ddl_object(ddl, object->oid), namespace->name, name)) return false;
    object->namespace_oid = namespace->oid;
    object->name = object_text(object, name);
    return routine_store(ddl, object);
}

static bool run_rename(struct ddl *ddl, const PgQuery__RenameStmt *node)
{
    if (node->rename_type != OBJECT_TYPE(TRIGGER))
        return move_routine(ddl, edit_routine(ddl, node->rename_type, node->object->object_with_args), NULL,
                            node->newname);
    struct relation *table;
    struct trigger *trigger;
    if (!trigger_edit(ddl, node->relation, node->subname, false, &table, &trigger)) return false;
    if (trigger->parent_oid != 0)
        return sql_fail(ddl->err, "0A000", "cannot rename trigger \"%s\" of partition \"%s\"", trigger->name,
                        table->name);
    trigger->name = object_text(table, node->newname);
    return trigger_store(ddl, table);
}

static bool run_owner(struct ddl *ddl, const PgQuery__AlterOwnerStmt *node)
{
    const struct relation *object = edit_routine(ddl, node->object_type, node->object->object_with_args);
    return object != NULL && object_change_owner(ddl, object->oid, node->newowner);
}

/* What the owner gives to PUBLIC is a flag of the routine. */
static bool set_restricted(struct ddl *ddl, uint32_t oid, bool restricted)
{
    struct relation *object = ddl_check_owner(ddl, ddl_object(ddl, oid)) ? ddl_edit(ddl, oid) : NULL;
    if (object != NULL) object->routine->restricted = restricted;
    return object != NULL && routine_store(ddl, object);
}

static bool grant_on(struct ddl *ddl, const PgQuery__GrantStmt *node, uint32_t oid)
{
    struct grant_change change;
    bool ok = grants_begin_change(ddl->txn, ddl_object(ddl, oid), node, MAY_EXECUTE, 0, &change, ddl->err);
    for (size_t i = 0; ok && change.privileges != 0 && i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        bool is_public = grantee->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC;
        ok = is_public && change.grantor == NULL && !change.option
                 ? set_restricted(ddl, oid, !change.add)
                 : grants_change_stored(ddl->txn, oid, is_public ? "" : ddl_role_name(ddl->txn, grantee), change,
                                        ddl->err);
    }
    if (ok) warn_kept_on_object(ddl->txn, node, oid, change);
    return ok;
}

static bool grant_in_schema(struct ddl *ddl, const PgQuery__GrantStmt *node, const char *schema)
{
    uint32_t namespace_oid = schema_find_namespace(&ddl->txn->names, schema), *oids = NULL;
    size_t count, found = 0;
    if (namespace_oid == 0) return sql_fail(ddl->err, "3F000", "schema \"%s\" does not exist", schema);
    const struct relation *const *all = schema_objects(&ddl->txn->names, &count);
    for (size_t i = 0; i < count; i++) {
        if (all[i]->routine == NULL || all[i]->namespace_oid != namespace_oid ||
            (node->objtype != OBJECT_TYPE(ROUTINE) &&
             all[i]->routine->is_procedure != (node->objtype == OBJECT_TYPE(PROCEDURE))))
            continue;
        oids = arena_grow(ddl->arena, oids, found, sizeof *oids);
        oids[found++] = all[i]->oid;
    }
    for (size_t i = 0; i < found; i++)
        if (!grant_on(ddl, node, oids[i])) return false;
    return grants_note_bulk(ddl->txn, node, namespace_oid, OBJECT_ROUTINE, MAY_EXECUTE, ddl->err);
}

static bool grant_on_named(struct ddl *ddl, const PgQuery__GrantStmt *node, const PgQuery__ObjectWithArgs *syntax)
{
    const struct relation *found;
    if (ddl_find_routine(ddl, node->objtype, syntax, false, &found)) return grant_on(ddl, node, found->oid);
    if (strcmp(ddl->err->sqlstate, "42883") != 0 ||
        function_named(string_of(syntax->objname[syntax->n_objname - 1])) == NULL)
        return false;
    return node->is_grant || sql_unsupported(ddl->err, "REVOKE on a built-in function");
}

static bool run_grant(struct ddl *ddl, const PgQuery__GrantStmt *node)
{
    for (size_t i = 0; i < node->n_privileges; i++)
        if (strcmp(node->privileges[i]->access_priv->priv_name, "execute") != 0)
            return sql_fail(ddl->err, "0LP01", "invalid privilege type %s for a routine",
                            node->privileges[i]->access_priv->priv_name);
    bool ok = catalog_refresh(ddl->txn, ddl->err);
    for (size_t i = 0; ok && i < node->n_objects; i++)
        ok = NODE_IS(node->objects[i], STRING) ? grant_in_schema(ddl, node, string_of(node->objects[i]))
                                               : grant_on_named(ddl, node, node->objects[i]->object_with_args);
    return ok;
}

bool routine_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    const PgQuery__AlterObjectSchemaStmt *move = node->alter_object_schema_stmt;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_FUNCTION_STMT: return create_routine(ddl, node->create_function_stmt);
    case PG_QUERY__NODE__NODE_CREATE_TRIG_STMT: return create_trigger(ddl, node->create_trig_stmt);
    case PG_QUERY__NODE__NODE_DEFINE_STMT: return create_aggregate(ddl, node->define_stmt);
    case PG_QUERY__NODE__NODE_GRANT_STMT: return run_grant(ddl, node->grant_stmt);
    case PG_QUERY__NODE__NODE_ALTER_FUNCTION_STMT: return run_alter(ddl, node->alter_function_stmt);
    case PG_QUERY__NODE__NODE_RENAME_STMT: return run_rename(ddl, node->rename_stmt);
    case PG_QUERY__NODE__NODE_ALTER_OBJECT_SCHEMA_STMT:
        return move_routine(ddl, edit_routine(ddl, move->object_type, move->object->object_with_args), move->newschema,
                            NULL);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT: return run_owner(ddl, node->alter_owner_stmt);
    case PG_QUERY__NODE__NODE_DROP_STMT: return run_drop(ddl, node->drop_stmt);
    default: return run_comment(ddl, node->comment_stmt);
    }
}

/* ---- dependents ---- */

bool routine_needs(struct ddl *ddl, const struct routine *routine, const struct relation *object, bool *out)
{
    uint32_t oid = object->oid;
    *out = routine->result_relation == oid ||
           type_object(type_declared(routine->result, routine->result_domain)) == oid || routine->step_oid == oid ||
           routine->final_oid == oid || type_object(routine->state_type) == oid;
    for (size_t i = 0; !*out && i < routine->parameter_count; i++) {
        if (!text_names_object(ddl, routine->parameters[i].default_sql, object, out)) return false;
        *out |= type_object(type_declared(routine->parameters[i].type, routine->parameters[i].domain)) == oid;
    }
    return true;
}

bool drop_routine_users(struct ddl *ddl, const struct relation *object, uint32_t user_oid)
{
    const struct relation *user = ddl->examined = ddl_object(ddl, user_oid);
    bool needs = false;
    if (user == NULL || (user->routine != NULL && !routine_needs(ddl, user->routine, object, &needs)))
        return user == NULL;
    if (object_is_operation(user)) needs = operator_needs(user->operation, object);
    if (user->kind == OBJECT_SEARCH_CONFIGURATION) needs = search_configuration_needs(user, object);
    if (needs)
        return may_cascade(ddl, ddl_describe(ddl, object), ddl_describe(ddl, user), user_oid) &&
               drop_object(ddl, user_oid);
    for (const struct trigger *trigger = user->triggers;
         trigger != NULL && trigger < user->triggers + user->trigger_count; trigger++) {
        if (!text_names_object(ddl, trigger->when_sql, object, &needs)) return false;
        if (!needs && trigger->routine_oid != object->oid) continue;
        const char *dependent = arena_printf(ddl->arena, "trigger %s on %s", trigger->name, ddl_describe(ddl, user));
        if (!may_cascade(ddl, ddl_describe(ddl, object), dependent, user_oid) ||
            !drop_trigger(ddl, user_oid, trigger->name))
            return false;
    }
    return true;
}
