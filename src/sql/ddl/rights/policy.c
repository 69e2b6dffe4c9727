/* policy.c - CREATE, ALTER and DROP POLICY, and the options of views.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/rights/policy.h"

#include <strings.h>

#include "sql/bind/modify/updatable.h"
#include "sql/bind/stored/stored_query.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/ddl/routines/routine.h"

enum { POLICIES_MAX = 256, POLICY_ROLES_MAX = 256 };

static const struct relation *policy_named(struct ddl *ddl, const struct relation *table, const char *name)
{
    return schema_view_find(ddl->txn->names.view, table->oid, name);
}

/* Invariant 1 of row_security.h. The table's lock also orders the changes of its policies. */
bool policy_touch_table(struct ddl *ddl, uint32_t oid)
{
    struct relation *table = ddl_edit(ddl, oid);
    bool ok = table != NULL && ddl_store(ddl, table);
    for (size_t i = 0; ok && i < partition_count(table); i++)
        ok = policy_touch_table(ddl, table->partitioning->partitions[i]);
    return ok;
}

/* *out is NULL if it is missing and that is fine. */
static bool find_policy(struct ddl *ddl, const PgQuery__RangeVar *table_name, const char *name, bool missing_ok,
                        const struct relation **out)
{
    const struct relation *table;
    *out = NULL;
    if (!ddl_find(ddl, table_name, 0, missing_ok, &table)) return false;
    if (table == NULL) return missing_ok;
    *out = policy_named(ddl, table, name);
    if (*out == NULL && missing_ok)
        sql_txn_notice(ddl->txn, "NOTICE", "00000", "policy \"%s\" for relation \"%s\" does not exist, skipping", name,
                       table->name);
    if (*out != NULL) return policy_touch_table(ddl, table->oid);
    return missing_ok ||
           sql_fail(ddl->err, "42704", "policy \"%s\" for table \"%s\" does not exist", name, table->name);
}

static bool find_listed(struct ddl *ddl, const PgQuery__List *names, bool missing_ok, const struct relation **out)
{
    PgQuery__RangeVar table = ddl_name_of(names->items, names->n_items - 1);
    return find_policy(ddl, &table, string_of(names->items[names->n_items - 1]), missing_ok, out);
}

static bool check_name_free(struct ddl *ddl, const struct relation *table, const char *name)
{
    return policy_named(ddl, table, name) == NULL ||
           sql_fail(ddl->err, "42710", "policy \"%s\" for table \"%s\" already exists", name, table->name);
}

static bool set_roles(struct ddl *ddl, struct relation *object, PgQuery__Node *const *roles, size_t count)
{
    struct row_policy *policy = object->policy;
    if (count > POLICY_ROLES_MAX)
        return sql_fail(ddl->err, "54000", "a policy can name at most %d roles", POLICY_ROLES_MAX);
    policy->role_count = 0;
    role_references_clear(object);
    for (size_t i = 0; i < count; i++) {
        const PgQuery__RoleSpec *role = roles[i]->role_spec;
        if (role->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC) {
            policy->role_count = 0;
            break;
        }
        const char *name = *role->rolename != 0 ? project_role_name(ddl->txn, role->rolename) : ddl->txn->names.user;
        if (grantee_id(ddl->txn, name) > PREDEFINED_ROLE_IDS) /* pg_dump would not find it in pg_roles */
            return sql_unsupported(ddl->err, "a policy for a predefined role");
        if (grantee_id(ddl->txn, name) == 0 && strcmp(name, ddl->txn->names.user) != 0)
            return sql_fail(ddl->err, "42704", "role \"%s\" does not exist", name);
        *OBJECT_APPEND(object, policy->roles, policy->role_count) = object_text(object, name);
    }
    for (size_t i = 0; i < policy->role_count; i++)
        role_references_add(object, policy->roles[i], role_id_to_record(ddl->txn, policy->roles[i]));
    return true;
}

static bool describe_query(struct ddl *ddl, const PgQuery__Node *node, const struct query_options *options,
                           struct relation *object)
{
    struct query *query;
    if (!query_prepare(ddl->txn, node, options, &query, ddl->err)) return false;
    const struct query_description *description = query_describe(query);
    bool ok = (!description->writes || sql_unsupported(ddl->err, "a policy that changes or locks rows")) &&
              view_set_dependencies(ddl, object, description);
    for (size_t i = 0; ok && i < description->dependency_count; i++)
        if (description->dependencies[i].relation->temporary && !object->temporary)
            ok = sql_unsupported(ddl->err, "a temporary table in the policy of a permanent one");
    query_unref(query);
    return ok;
}

static PgQuery__Node **part_of(const PgQuery__Node *query, size_t part)
{
    return &query->select_stmt->target_list[part]->res_target->val->boolean_test->arg;
}

static bool parse_query(struct ddl *ddl, const char *text, PgQuery__Node **out)
{
    PgQuery__ParseResult *parsed;
    if (!sql_parse(bytes_str(text), ddl->arena, &parsed, ddl->err)) return false;
    *out = parsed->stmts[0]->stmt;
    return true;
}

/* A part that is NULL stays as it is: it is stored text, and so is not resolved together with the client's. Each new part is first
 * bound as a WHERE clause, which allows what a policy may have. */
static bool set_conditions(struct ddl *ddl, struct relation *object, PgQuery__Node *const parts[2])
{
    struct row_policy *policy = object->policy;
    const struct relation *table = ddl_object(ddl, object->namespace_oid);
    if (parts[POLICY_CHECK] != NULL && (policy->command == POLICY_SELECT || policy->command == POLICY_DELETE))
        return sql_fail(ddl->err, "42601", "WITH CHECK cannot be applied to SELECT or DELETE");
    if (parts[POLICY_USING] != NULL && policy->command == POLICY_INSERT)
        return sql_fail(ddl->err, "42601", "only WITH CHECK expression allowed for INSERT");
    const char *text = arena_printf(
        ddl->arena, "SELECT false IS TRUE, false IS TRUE FROM %s",
        ddl_qualified(ddl, schema_namespace_name(&ddl->txn->names, table->namespace_oid), table->name));
    const char *old_text = object->view_sql != NULL ? object->view_sql : text;
    PgQuery__Node *empty, *old, *query;
    if (!parse_query(ddl, text, &empty) || !parse_query(ddl, old_text, &old) || !parse_query(ddl, old_text, &query))
        return false;
    for (size_t i = 0; i < 2; i++) *part_of(query, i) = *part_of(empty, i);
    for (size_t i = 0; i < 2; i++) {
        if (parts[i] == NULL) continue;
        query->select_stmt->where_clause = parts[i];
        if (!describe_query(ddl, query, &(struct query_options){.no_parameters = true, .describe_only = true}, object))
            return false;
        *part_of(query, i) = parts[i];
        policy->has_part[i] = true;
    }
    query->select_stmt->where_clause = NULL;
    if (!view_resolve(ddl, query, (struct resolve_options){.is_policy = true}, &text) ||
        !parse_query(ddl, text, &query))
        return false;
    for (size_t i = 0; i < 2; i++)
        if (parts[i] == NULL) *part_of(query, i) = *part_of(old, i);
    struct builder builder;
    builder_init(&builder, &ddl->txn->context, ddl->arena, ddl->err);
    if (!describe_query(ddl, query, &STORED_QUERY_DESCRIBED, object) ||
        !bind_resolve_stored_query(&builder, query, &(struct resolve_options){0}, &text) ||
        !statements_lock_named(ddl, text))
        return false;
    object->view_sql = object_text(object, text);
    return ddl_store(ddl, object);
}

static bool create_policy(struct ddl *ddl, const PgQuery__CreatePolicyStmt *node)
{
    const struct relation *table;
    if (!ddl_find(ddl, node->table, OBJECT_TABLE, false, &table) || !policy_touch_table(ddl, table->oid) ||
        !check_name_free(ddl, table, node->policy_name))
        return false;
    size_t count = 0;
    for (uint32_t at = 0; policy_next(&ddl->txn->names, table, &at) != NULL;) count++;
    if (count == POLICIES_MAX) return sql_fail(ddl->err, "54000", "a table can have at most %d policies", POLICIES_MAX);
    struct relation *object = ddl_new(ddl, OBJECT_POLICY, table->oid, node->policy_name);
    if (object == NULL) return false;
    char word = node->cmd_name[0];
    object->temporary = table->temporary;
    object->policy = ARENA_NEW(object_arena(object), struct row_policy);
    object->policy->restrictive = !node->permissive;
    object->policy->command = word == 's'   ? POLICY_SELECT
                              : word == 'i' ? POLICY_INSERT
                              : word == 'u' ? POLICY_UPDATE
                              : word == 'd' ? POLICY_DELETE
                                            : POLICY_ALL;
    return set_roles(ddl, object, node->roles, node->n_roles) &&
           set_conditions(ddl, object, (PgQuery__Node *[]){node->qual, node->with_check});
}

static bool alter_policy(struct ddl *ddl, const PgQuery__AlterPolicyStmt *node)
{
    const struct relation *found;
    struct relation *object = find_policy(ddl, node->table, node->policy_name, false, &found)
                                  ? ddl_edit(ddl, found->oid)
                                  : NULL;
    return object != NULL && (node->n_roles == 0 || set_roles(ddl, object, node->roles, node->n_roles)) &&
           set_conditions(ddl, object, (PgQuery__Node *[]){node->qual, node->with_check});
}

static bool rename_policy(struct ddl *ddl, const PgQuery__RenameStmt *node)
{
    const struct relation *found;
    if (!find_policy(ddl, node->relation, node->subname, node->missing_ok, &found)) return false;
    if (found == NULL) return true;
    struct relation *object = check_name_free(ddl, ddl_object(ddl, found->namespace_oid), node->newname)
                                  ? ddl_edit(ddl, found->oid)
                                  : NULL;
    if (object != NULL) object->name = object_text(object, node->newname);
    return object != NULL && ddl_store(ddl, object);
}

static bool comment_on_policy(struct ddl *ddl, const PgQuery__CommentStmt *node)
{
    const struct relation *found;
    struct relation *object = find_listed(ddl, node->object->list, false, &found) ? ddl_edit(ddl, found->oid) : NULL;
    if (object != NULL) object->comment = *node->comment != 0 ? object_text(object, node->comment) : NULL;
    return object != NULL && ddl_store(ddl, object);
}

const char *policy_statement_tag(const PgQuery__Node *node)
{
    if (NODE_IS(node, CREATE_POLICY_STMT)) return "CREATE POLICY";
    if (NODE_IS(node, ALTER_POLICY_STMT) ||
        (NODE_IS(node, RENAME_STMT) && node->rename_stmt->rename_type == OBJECT_TYPE(POLICY)))
        return "ALTER POLICY";
    if (NODE_IS(node, DROP_STMT) && node->drop_stmt->remove_type == OBJECT_TYPE(POLICY)) return "DROP POLICY";
    return NODE_IS(node, COMMENT_STMT) && node->comment_stmt->objtype == OBJECT_TYPE(POLICY) ? "COMMENT" : NULL;
}

bool policy_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    const struct relation *found;
    if (NODE_IS(node, CREATE_POLICY_STMT)) return create_policy(ddl, node->create_policy_stmt);
    if (NODE_IS(node, ALTER_POLICY_STMT)) return alter_policy(ddl, node->alter_policy_stmt);
    if (NODE_IS(node, RENAME_STMT)) return rename_policy(ddl, node->rename_stmt);
    if (NODE_IS(node, COMMENT_STMT)) return comment_on_policy(ddl, node->comment_stmt);
    return find_listed(ddl, node->drop_stmt->objects[0]->list, node->drop_stmt->missing_ok, &found) &&
           (found == NULL || drop_object(ddl, found->oid));
}

bool policies_before_drop(struct ddl *ddl, const struct relation *object)
{
    const struct relation *policy;
    for (uint32_t at = 0;
         object->kind == OBJECT_TABLE && (policy = policy_next(&ddl->txn->names, object, &at)) != NULL;)
        if (!drop_object(ddl, policy->oid)) return false;
    if (object->kind != OBJECT_POLICY) return true;
    for (size_t i = 0; i < BUF_COUNT(ddl->dropping, uint32_t); i++)
        if (BUF_ITEMS(ddl->dropping, uint32_t)[i] == object->namespace_oid) return true;
    return policy_touch_table(ddl, object->namespace_oid);
}

/* ---- views ---- */

bool view_apply_options(struct ddl *ddl, struct relation *view, PgQuery__Node *const *options, size_t count,
                        bool resets)
{
    for (size_t i = 0; i < count; i++) {
        const PgQuery__DefElem *option = options[i]->def_elem;
        unsigned mask = strcmp(option->defname, "security_barrier") == 0   ? VIEW_SECURITY_BARRIER
                        : strcmp(option->defname, "security_invoker") == 0 ? VIEW_SECURITY_INVOKER
                        : strcmp(option->defname, "check_option") == 0     ? VIEW_CHECK_LOCAL | VIEW_CHECK_CASCADED
                                                                           : 0;
        bool on = true;
        view->view_options &= ~mask;
        if (resets) continue;
        if (mask == 0) return sql_fail(ddl->err, "22023", "unrecognized parameter \"%s\"", option->defname);
        if ((mask & VIEW_CHECK_LOCAL) != 0) {
            const char *text = option_text(option, ddl->arena);
            mask = text == NULL                        ? 0
                   : strcasecmp(text, "local") == 0    ? VIEW_CHECK_LOCAL
                   : strcasecmp(text, "cascaded") == 0 ? VIEW_CHECK_CASCADED
                                                       : 0;
        } else if (!option_bool(option, ddl->arena, &on, ddl->err)) {
            mask = 0;
        }
        if (mask == 0) return sql_fail(ddl->err, "22023", "invalid value for option \"%s\"", option->defname);
        if (on) view->view_options |= mask;
    }
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    if (view->view_options & (VIEW_CHECK_LOCAL | VIEW_CHECK_CASCADED) && !view_takes_check_option(&context, view))
        return sql_fail(ddl->err, "0A000", "WITH CHECK OPTION is supported only on automatically updatable views");
    return true;
}
