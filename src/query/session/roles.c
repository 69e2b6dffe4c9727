/* roles.c - CREATE, ALTER and DROP ROLE, GRANT and REVOKE, as changes of the cluster's one set of users.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "query/catalog/privileges.h"
#include "query/ddl/ddl.h"
#include "query/ddl/grants.h"
#include "query/session/session_internal.h"

#define OBJECT_TYPE(kind) PG_QUERY__OBJECT_TYPE__OBJECT_##kind

struct role_statement {
    struct sql_session *session;
    struct access *access;
    struct buf changes; /* of struct policy_change */
    const char *tag;
    struct sql_error *err;
};

static bool add(struct role_statement *statement, struct policy_change change)
{
    if (BUF_COUNT(statement->changes, struct policy_change) == GRANTS_MAX)
        return sql_fail(statement->err, "54000", "a statement can change at most %d grants", GRANTS_MAX);
    buf_put(&statement->changes, &change, sizeof change);
    return true;
}

static bool failed(struct role_statement *statement, enum status st, const struct error *cause)
{
    static const struct {
        enum status st;
        const char *sqlstate;
    } rows[] = {{ST_DENIED, "42501"},      {ST_EXISTS, "42710"},         {ST_NOT_FOUND, "42704"},
                {ST_INVALID, "22023"},     {ST_CONFLICT, "55000"},       {ST_TOO_LARGE, "54000"},
                {ST_UNSUPPORTED, "0A000"}, {ST_OUTCOME_UNKNOWN, "40003"}};
    const char *sqlstate = "57P03";
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        if (rows[i].st == st) sqlstate = rows[i].sqlstate;
    return sql_fail(statement->err, sqlstate, "%s%s", st == ST_DENIED ? "permission denied: " : "", cause->text);
}

static bool is_public(const PgQuery__RoleSpec *role)
{
    return role->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC;
}

/* NULL, with an error, for PUBLIC. */
static const char *role_name(struct role_statement *statement, const PgQuery__RoleSpec *role)
{
    if (role->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_CSTRING) return role->rolename;
    if (role->roletype != PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC) return statement->session->txn->names.user;
    sql_error_set(statement->err, "42704", "role \"public\" does not exist");
    return NULL;
}

/* PostgreSQL's predefined roles are grants on the cluster. */
static bool add_membership(struct role_statement *statement, bool grant, const char *member, const char *group)
{
    if (member == NULL || group == NULL) return false;
    struct policy_change change = {.verb = grant ? POLICY_GRANT : POLICY_REVOKE, .role = member};
    if (strcmp(group, "pg_read_all_data") == 0) change.privileges = MAY_READ;
    else if (strcmp(group, "pg_write_all_data") == 0) change.privileges = MAY_INSERT | MAY_UPDATE | MAY_DELETE;
    else if (strcmp(group, "pg_monitor") == 0) change.privileges = MAY_MONITOR;
    else change.object = (struct access_object){ON_ROLE, group};
    return add(statement, change);
}

/* ---- roles ---- */

static bool add_password(struct role_statement *statement, const char *role, const char *password)
{
    struct policy_change change = {.verb = POLICY_SET_PASSWORD, .role = role};
    struct error cause;
    if (password == NULL || scram_verifier_parse(bytes_str(password), &change.password)) return add(statement, change);
    if (strncmp(password, "md5", 3) == 0 && strlen(password) == 35)
        return sql_unsupported(statement->err, "a password hashed with MD5");
    enum status st = access_hash_password(statement->access, bytes_str(password), &change.password, &cause);
    return st == ST_OK ? add(statement, change) : failed(statement, st, &cause);
}

static bool add_members(struct role_statement *statement, const char *role, const PgQuery__DefElem *option, bool grant)
{
    bool joins = strcmp(option->defname, "addroleto") == 0, ok = true;
    for (size_t i = 0; ok && i < option->arg->list->n_items; i++) {
        const char *other = role_name(statement, option->arg->list->items[i]->role_spec);
        ok = add_membership(statement, grant, joins ? role : other, joins ? other : role);
    }
    return ok;
}

static bool add_option(struct role_statement *statement, const char *role, const PgQuery__DefElem *option, bool grant)
{
    static const char *const lacking[] = {"createdb", "createrole", "isreplication"};
    const char *name = option->defname;
    bool is_flag = option->arg != NULL && option->arg->node_case == PG_QUERY__NODE__NODE_BOOLEAN;
    bool on = is_flag && option->arg->boolean->boolval;
    if (strcmp(name, "password") == 0)
        return add_password(statement, role, option->arg != NULL ? option->arg->string->sval : NULL);
    if (option->arg != NULL && (strcmp(name, "addroleto") == 0 || strcmp(name, "rolemembers") == 0))
        return add_members(statement, role, option, grant);
    if (strcmp(name, "canlogin") == 0)
        return add(statement, (struct policy_change){.verb = POLICY_SET_LOGIN, .role = role, .can_log_in = on});
    if (strcmp(name, "superuser") == 0) /* NOSUPERUSER leaves lesser grants on the cluster alone */
        return add(statement, (struct policy_change){.verb = on ? POLICY_GRANT : POLICY_REVOKE,
                                                     .role = role,
                                                     .privileges = on ? MAY_ALL : MAY_ADMINISTER});
    if (strcmp(name, "bypassrls") == 0)
        return add(statement, (struct policy_change){on ? POLICY_BYPASS_ROW_SECURITY : POLICY_OBEY_ROW_SECURITY, role});
    if (strcmp(name, "inherit") == 0 && on) return true;
    for (size_t i = 0; i < ARRAY_COUNT(lacking); i++)
        if (strcmp(name, lacking[i]) == 0 && !on) return true;
    sql_error_set(statement->err, "0A000", "the role option %s%s is not supported", is_flag && !on ? "no" : "", name);
    return sql_hint(statement->err, "A role can have LOGIN, PASSWORD, SUPERUSER, BYPASSRLS, IN ROLE and ROLE.");
}

static bool add_options(struct role_statement *statement, const char *role, PgQuery__Node *const *options, size_t count,
                        bool grant)
{
    bool ok = role != NULL;
    for (size_t i = 0; ok && i < count; i++) ok = add_option(statement, role, options[i]->def_elem, grant);
    return ok;
}

static bool create_role(struct role_statement *statement, const PgQuery__CreateRoleStmt *node)
{
    bool is_user = node->stmt_type == PG_QUERY__ROLE_STMT_TYPE__ROLESTMT_USER;
    statement->tag = "CREATE ROLE";
    if (strncmp(node->role, "pg_", 3) == 0)
        return sql_fail(statement->err, "42939", "role name \"%s\" is reserved", node->role);
    return add(statement, (struct policy_change){.verb = POLICY_CREATE_ROLE, .role = node->role}) &&
           add(statement,
               (struct policy_change){.verb = POLICY_SET_LOGIN, .role = node->role, .can_log_in = is_user}) &&
           add_options(statement, node->role, node->options, node->n_options, true);
}

static bool drop_roles(struct role_statement *statement, const PgQuery__DropRoleStmt *node)
{
    statement->tag = "DROP ROLE";
    if (!privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, statement->err)) return false;
    for (size_t i = 0; i < node->n_roles; i++) {
        const char *role = role_name(statement, node->roles[i]->role_spec);
        if (role == NULL) return false;
        if (node->missing_ok && policy_role_named(access_policy(statement->access), bytes_str(role)) == NULL)
            sql_txn_notice(statement->session->txn, "NOTICE", "00000", "role \"%s\" does not exist, skipping", role);
        else if (!add(statement, (struct policy_change){.verb = POLICY_DROP_ROLE, .role = role})) return false;
    }
    return true;
}

static bool grant_roles(struct role_statement *statement, const PgQuery__GrantRoleStmt *node)
{
    statement->tag = node->is_grant ? "GRANT ROLE" : "REVOKE ROLE";
    if (node->admin_opt) return sql_unsupported(statement->err, "ADMIN OPTION");
    for (size_t i = 0; i < node->n_granted_roles; i++)
        for (size_t k = 0; k < node->n_grantee_roles; k++)
            if (!add_membership(statement, node->is_grant, role_name(statement, node->grantee_roles[k]->role_spec),
                                node->granted_roles[i]->access_priv->priv_name))
                return false;
    return true;
}

/* ---- privileges ---- */

/* MAY_ADMINISTER stands for a privilege that only the administrators of the database have. */
static bool read_privileges(struct role_statement *statement, const PgQuery__GrantStmt *node, unsigned *out)
{
    static const struct {
        const char *name; /* "": ALL */
        PgQuery__ObjectType type;
        unsigned privileges;
    } rows[] = {
        {"", OBJECT_TYPE(TABLE), MAY_WRITE},
        {"select", OBJECT_TYPE(TABLE), MAY_READ},
        {"insert", OBJECT_TYPE(TABLE), MAY_INSERT},
        {"update", OBJECT_TYPE(TABLE), MAY_UPDATE},
        {"delete", OBJECT_TYPE(TABLE), MAY_DELETE},
        {"truncate", OBJECT_TYPE(TABLE), MAY_ADMINISTER},
        {"references", OBJECT_TYPE(TABLE), MAY_ADMINISTER},
        {"trigger", OBJECT_TYPE(TABLE), MAY_ADMINISTER},
        {"", OBJECT_TYPE(SEQUENCE), MAY_WRITE},
        {"select", OBJECT_TYPE(SEQUENCE), MAY_READ},
        {"usage", OBJECT_TYPE(SEQUENCE), MAY_INSERT},
        {"update", OBJECT_TYPE(SEQUENCE), MAY_UPDATE},
        {"", OBJECT_TYPE(DATABASE), MAY_ALL},
        {"connect", OBJECT_TYPE(DATABASE), MAY_CONNECT},
        {"create", OBJECT_TYPE(DATABASE), MAY_ADMINISTER},
        {"temp", OBJECT_TYPE(DATABASE), MAY_ADMINISTER},
        {"temporary", OBJECT_TYPE(DATABASE), MAY_ADMINISTER},
        {"", OBJECT_TYPE(SCHEMA), MAY_CONNECT | MAY_ADMINISTER},
        {"usage", OBJECT_TYPE(SCHEMA), MAY_CONNECT},
        {"create", OBJECT_TYPE(SCHEMA), MAY_ADMINISTER},
    };
    *out = 0;
    for (size_t i = 0; i < MAX(node->n_privileges, (size_t)1); i++) {
        const PgQuery__AccessPriv *named = node->n_privileges != 0 ? node->privileges[i]->access_priv : NULL;
        const char *name = named != NULL ? named->priv_name : "";
        size_t row = 0;
        if (named != NULL && named->n_cols != 0) return sql_unsupported(statement->err, "a privilege on columns");
        while (row < ARRAY_COUNT(rows) && (rows[row].type != node->objtype || strcmp(rows[row].name, name) != 0)) row++;
        if (row == ARRAY_COUNT(rows))
            return sql_fail(statement->err, "0A000", "%s of the privilege %s on this kind of object is not supported",
                            statement->tag, name[0] != 0 ? name : "all");
        *out |= rows[row].privileges;
    }
    return true;
}

static bool is_on_routines(const PgQuery__GrantStmt *node)
{
    PgQuery__ObjectType type = node->objtype;
    return type == OBJECT_TYPE(FUNCTION) || type == OBJECT_TYPE(PROCEDURE) || type == OBJECT_TYPE(ROUTINE);
}

/* Whoever may connect may use all types and languages. */
static bool is_held_by_all(const PgQuery__GrantStmt *node)
{
    PgQuery__ObjectType type = node->objtype;
    return type == OBJECT_TYPE(TYPE) || type == OBJECT_TYPE(DOMAIN) || type == OBJECT_TYPE(LANGUAGE);
}

/* Takes MAY_ADMINISTER out of a grant or revocation, with a warning where the grantee is then left without what was asked
 * for. Only ALL ON DATABASE makes an administrator. */
static unsigned grantable(struct role_statement *statement, const PgQuery__GrantStmt *node, const char *role,
                          unsigned privileges)
{
    struct sql_txn *txn = statement->session->txn;
    if (privileges == MAY_ALL || (privileges & MAY_ADMINISTER) == 0) return privileges;
    if (node->is_grant && (privileges_of_user(txn, role, (struct access_object){ON_DATABASE, sql_txn_database(txn)}) &
                           MAY_ADMINISTER) == 0)
        sql_txn_notice(
            txn, "WARNING", "01007",
            "not all privileges were granted to \"%s\": CREATE, TEMPORARY, TRUNCATE, REFERENCES and TRIGGER need ALL ON DATABASE",
            role);
    return privileges & ~(unsigned)MAY_ADMINISTER;
}

/* In a cluster without users, the session's user may do everything, and is no role that could be given more. */
static bool is_unlisted_user(struct role_statement *statement, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    return !access_is_locked(statement->access) && privileges_role_id(txn, role) == 0 &&
           strcmp(role, sql_txn_user(txn)) == 0;
}

/* `relation` is NULL for a database or a schema. */
static bool add_for_grantees(struct role_statement *statement, const PgQuery__GrantStmt *node,
                             const struct relation *relation, struct policy_change change)
{
    struct sql_txn *txn = statement->session->txn;
    unsigned asked = change.privileges;
    uint32_t oid = relation != NULL ? relation->oid : 0;
    for (size_t i = 0; i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        change.role = is_public(grantee) ? "public" : role_name(statement, grantee);
        change.privileges = grantable(statement, node, change.role, asked);
        struct stored_grant stored = {privileges_role_id(txn, change.role), change.role, change.privileges};
        if (is_public(grantee)) stored = (struct stored_grant){0, "", change.privileges};
        if (oid != 0 && (is_public(grantee) || !node->is_grant) &&
            !grants_change_stored(txn, oid, stored, node->is_grant, statement->err))
            return false;
        if (is_public(grantee) && node->is_grant && node->objtype == OBJECT_TYPE(DATABASE) &&
            access_is_locked(statement->access))
            return sql_unsupported(statement->err, "a grant on a database to PUBLIC");
        if (is_public(grantee) || change.privileges == 0 || is_unlisted_user(statement, change.role)) continue;
        if (node->objtype == OBJECT_TYPE(SCHEMA) && !node->is_grant) {
            sql_txn_notice(txn, "WARNING", "01006",
                           "no privileges could be revoked from \"%s\": whoever may connect may use all schemas",
                           change.role);
            continue;
        }
        if (!add(statement, change)) return false;
    }
    return true;
}

static bool add_for_relation(struct role_statement *statement, const PgQuery__GrantStmt *node,
                             const struct relation *relation, struct policy_change change)
{
    struct sql_session *session = statement->session;
    if (relation->oid < OID_FIRST_USER) return sql_unsupported(statement->err, "a grant on a system relation");
    change.object = privileges_object(session->txn, relation);
    change.label = arena_printf(&session->txn->arena, "%s.%s",
                                schema_namespace_name(&session->txn->names, relation->namespace_oid), relation->name);
    return add_for_grantees(statement, node, relation, change);
}

static bool add_for_object(struct role_statement *statement, const PgQuery__GrantStmt *node,
                           const PgQuery__Node *object, struct policy_change change)
{
    struct sql_session *session = statement->session;
    const struct relation *relation;
    if (object->node_case == PG_QUERY__NODE__NODE_RANGE_VAR)
        return ddl_find_relation(session->txn, object->range_var, false, &relation, statement->err) &&
               add_for_relation(statement, node, relation, change);
    bool is_database = node->objtype == OBJECT_TYPE(DATABASE);
    uint32_t schema = schema_find_namespace(&session->txn->names, object->string->sval);
    if (!is_database && schema == 0)
        return sql_fail(statement->err, "3F000", "schema \"%s\" does not exist", object->string->sval);
    if (node->targtype == PG_QUERY__GRANT_TARGET_TYPE__ACL_TARGET_OBJECT) { /* who may connect may use all schemas */
        change.object = (struct access_object){ON_DATABASE,
                                               is_database ? object->string->sval : session->txn->names.database_name};
        return add_for_grantees(statement, node, NULL, change);
    }
    size_t count;
    const struct relation *const *all = schema_objects(&session->txn->names, &count);
    for (size_t i = 0; i < count; i++) {
        bool meant = node->objtype == OBJECT_TYPE(SEQUENCE)
                         ? all[i]->kind == OBJECT_SEQUENCE
                         : all[i]->kind == OBJECT_TABLE || all[i]->kind == OBJECT_VIEW;
        if (meant && all[i]->namespace_oid == schema && !add_for_relation(statement, node, all[i], change))
            return false;
    }
    return true;
}

static bool grant_privileges(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    struct policy_change change = {.verb = node->is_grant ? POLICY_GRANT : POLICY_REVOKE};
    statement->tag = node->is_grant ? "GRANT" : "REVOKE";
    if (node->grant_option && !node->is_grant)
        return privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, statement->err);
    for (size_t i = 0; node->grant_option && i < node->n_grantees; i++) { /* an administrator has the option already */
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        if (is_public(grantee)) return sql_fail(statement->err, "0LP01", "grant options can only be granted to roles");
        if (!privileges_role_administers(statement->session->txn, role_name(statement, grantee)))
            return sql_unsupported(statement->err, "WITH GRANT OPTION for a role that is no superuser");
    }
    if (is_held_by_all(node))
        return privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, statement->err) &&
               (node->is_grant || sql_unsupported(statement->err, "REVOKE on a type or a language"));
    bool ok = privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, statement->err) &&
              read_privileges(statement, node, &change.privileges) &&
              catalog_refresh(statement->session->txn, statement->err);
    for (size_t i = 0; ok && i < node->n_objects; i++) ok = add_for_object(statement, node, node->objects[i], change);
    return ok;
}

/* ---- default privileges ---- */

static bool restricts_routines(const struct default_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].object_kind == OBJECT_ROUTINE && *list->entries[i].grant.role_name == 0) return true;
    return false;
}

static bool change_defaults(struct role_statement *statement, const PgQuery__GrantStmt *node,
                            struct default_entry target, struct default_list *list)
{
    struct sql_txn *txn = statement->session->txn;
    unsigned asked = MAY_EXECUTE;
    bool of_routines = is_on_routines(node);
    if (!of_routines && !read_privileges(statement, node, &asked)) return false;
    for (size_t i = 0; i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        const char *role = is_public(grantee) ? "" : role_name(statement, grantee);
        if (is_unlisted_user(statement, role)) continue;
        target.grant = (struct stored_grant){privileges_role_id(txn, role), role};
        if (*role != 0 && target.grant.role_id == 0)
            return sql_fail(statement->err, "42704", "role \"%s\" does not exist", role);
        bool inverted = of_routines && *role == 0; /* see struct default_entry */
        if (inverted && target.scope != 0 && node->is_grant && restricts_routines(list))
            return sql_unsupported(statement->err, "a default grant to PUBLIC on the functions of one schema");
        if (inverted && target.scope != 0) continue; /* a schema's defaults only add to those of the database */
        unsigned privileges = of_routines ? asked : grantable(statement, node, *role != 0 ? role : "public", asked);
        unsigned *held = &defaults_entry(txn, list, target)->grant.privileges;
        *held = (node->is_grant != 0) != inverted ? *held | privileges : *held & ~privileges;
    }
    return true;
}

static bool alter_default_privileges(struct role_statement *statement, const PgQuery__AlterDefaultPrivilegesStmt *node)
{
    struct sql_txn *txn = statement->session->txn;
    const PgQuery__GrantStmt *action = node->action;
    const PgQuery__List *schemas = NULL, *creators = NULL;
    struct default_list list;
    statement->tag = "ALTER DEFAULT PRIVILEGES";
    if (!privileges_check_cluster(txn, MAY_ADMINISTER, statement->err) ||
        !sql_txn_check_writable(txn, statement->tag, statement->err))
        return false;
    if (is_held_by_all(action) && action->is_grant) return true;
    if (action->grant_option ||
        (action->objtype != OBJECT_TYPE(TABLE) && action->objtype != OBJECT_TYPE(SEQUENCE) && !is_on_routines(action)))
        return sql_unsupported(statement->err, "this kind of default privilege");
    for (size_t i = 0; i < node->n_options; i++)
        *(strcmp(node->options[i]->def_elem->defname, "schemas") == 0
              ? &schemas
              : &creators) = node->options[i]->def_elem->arg->list;
    if (!catalog_refresh(txn, statement->err) || !defaults_read(txn, DEFAULT_PRIVILEGES, true, &list, statement->err))
        return false;
    struct default_entry target = {.object_kind = OBJECT_SEQUENCE};
    if (action->objtype == OBJECT_TYPE(TABLE)) target.object_kind = OBJECT_TABLE;
    else if (is_on_routines(action)) target.object_kind = OBJECT_ROUTINE;
    for (size_t s = 0; s < (schemas != NULL ? schemas->n_items : 1); s++) {
        if (schemas != NULL &&
            (target.scope = schema_find_namespace(&txn->names, schemas->items[s]->string->sval)) == 0)
            return sql_fail(statement->err, "3F000", "schema \"%s\" does not exist", schemas->items[s]->string->sval);
        for (size_t c = 0; c < (creators != NULL ? creators->n_items : 1); c++) {
            target.name = creators != NULL ? role_name(statement, creators->items[c]->role_spec) : sql_txn_user(txn);
            if (target.name == NULL || !change_defaults(statement, action, target, &list)) return false;
        }
    }
    return defaults_write(txn, DEFAULT_PRIVILEGES, list, statement->err);
}

/* ---- dispatch ---- */

bool roles_handles(const PgQuery__Node *node)
{
    return node->node_case == PG_QUERY__NODE__NODE_CREATE_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_ALTER_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_DROP_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_GRANT_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_ALTER_DEFAULT_PRIVILEGES_STMT ||
           (node->node_case == PG_QUERY__NODE__NODE_GRANT_STMT && !is_on_routines(node->grant_stmt)); /* that is DDL */
}

static bool read_statement(struct role_statement *statement, const PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_ROLE_STMT: return create_role(statement, node->create_role_stmt);
    case PG_QUERY__NODE__NODE_DROP_ROLE_STMT: return drop_roles(statement, node->drop_role_stmt);
    case PG_QUERY__NODE__NODE_GRANT_ROLE_STMT: return grant_roles(statement, node->grant_role_stmt);
    case PG_QUERY__NODE__NODE_GRANT_STMT: return grant_privileges(statement, node->grant_stmt);
    case PG_QUERY__NODE__NODE_ALTER_DEFAULT_PRIVILEGES_STMT:
        return alter_default_privileges(statement, node->alter_default_privileges_stmt);
    default:
        statement->tag = "ALTER ROLE";
        return add_options(statement, role_name(statement, node->alter_role_stmt->role), node->alter_role_stmt->options,
                           node->alter_role_stmt->n_options, node->alter_role_stmt->action >= 0);
    }
}

bool roles_run(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct role_statement statement = {session, data_access(session->engine->options.data), .err = err};
    struct error cause;
    if (statement.access == NULL) return sql_unsupported(err, "a change of roles without a cluster");
    if (session->settings.role != NULL && !privileges_check_cluster(session->txn, MAY_ADMINISTER, err)) return false;
    bool ok = read_statement(&statement, portal->statement->node) &&
              sql_txn_check_writable(session->txn, statement.tag, err);
    size_t count = BUF_COUNT(statement.changes, struct policy_change);
    if (ok && count != 0) {
        session->txn->run->irrevocable = true;
        enum status st = access_change(statement.access, data_principal(session->txn->data),
                                       BUF_ITEMS(statement.changes, struct policy_change), count, &cause);
        ok = st == ST_OK || failed(&statement, st, &cause);
    }
    if (ok && count != 0 && session->transaction.block != BLOCK_NONE)
        sql_txn_notice(session->txn, "WARNING", "01000", "%s takes effect at once, and ROLLBACK does not undo it",
                       statement.tag);
    if (ok) snprintf(portal->tag, sizeof portal->tag, "%s", statement.tag);
    buf_deinit(&statement.changes);
    return ok;
}

bool privileges_check_utility(struct sql_session *session, const PgQuery__Node *node, struct sql_error *err)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_TRANSACTION_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SET_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT:
    case PG_QUERY__NODE__NODE_DEALLOCATE_STMT:
    case PG_QUERY__NODE__NODE_FETCH_STMT:
    case PG_QUERY__NODE__NODE_CLOSE_PORTAL_STMT:
    case PG_QUERY__NODE__NODE_DISCARD_STMT:
    case PG_QUERY__NODE__NODE_CONSTRAINTS_SET_STMT:
    case PG_QUERY__NODE__NODE_LISTEN_STMT:
    case PG_QUERY__NODE__NODE_NOTIFY_STMT:
    case PG_QUERY__NODE__NODE_UNLISTEN_STMT:
    case PG_QUERY__NODE__NODE_ALTER_DATABASE_SET_STMT: /* these two check for themselves */
    case PG_QUERY__NODE__NODE_ALTER_ROLE_SET_STMT:
    case PG_QUERY__NODE__NODE_PREPARE_STMT: /* from here on, the relations are checked when they are used */
    case PG_QUERY__NODE__NODE_DO_STMT:
    case PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT:
    case PG_QUERY__NODE__NODE_LOCK_STMT:
    case PG_QUERY__NODE__NODE_COPY_STMT: return true;
    case PG_QUERY__NODE__NODE_CREATEDB_STMT:
        return privileges_check(session->txn, (struct access_object){ON_DATABASE, node->createdb_stmt->dbname},
                                MAY_ADMINISTER, err);
    case PG_QUERY__NODE__NODE_DROPDB_STMT:
        return privileges_check(session->txn, (struct access_object){ON_DATABASE, node->dropdb_stmt->dbname},
                                MAY_ADMINISTER, err);
    default: return roles_handles(node) || privileges_check_database(session->txn, MAY_ADMINISTER, err);
    }
}
