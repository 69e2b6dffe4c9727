/* roles.c - CREATE, ALTER and DROP ROLE; runs all statements that change the project's one set of users.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "data/access/draft.h"
#include "data/access/role_options.h"
#include "scalar/value/datetime.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/roles/role_drafts.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/ddl/ddl.h"
#include "sql/ddl/rights/grant_warnings.h"
#include "sql/ddl/rights/large_object_ddl.h"
#include "sql/ddl/rights/listed_changes.h"
#include "sql/parse/grammar.h"
#include "sql/parse/lower_commands.h"
#include "sql/session/roles/connection_limits.h"
#include "sql/session/roles/role_statement.h"

/* PostgreSQL's predefined roles are grants on the cluster. */
static bool add_membership(struct role_statement *statement, bool grant, const char *member, const char *group)
{
    if (member == NULL || group == NULL) return false;
    struct policy_change change = {.verb = grant ? POLICY_GRANT : POLICY_REVOKE, .role = member};
    if (strcmp(group, "pg_read_all_data") == 0) change.privileges = MAY_READ;
    else if (strcmp(group, "pg_write_all_data") == 0) change.privileges = MAY_INSERT | MAY_UPDATE | MAY_DELETE;
    else if (strcmp(group, "pg_monitor") == 0) change.privileges = MAY_MONITOR;
    else if (strncmp(group, "pg_", 3) == 0 && privileges_role_id(statement->session->txn, group) == 0)
        return sql_fail(statement->err, "0A000", "the predefined role \"%s\" is not supported", group);
    else change.object = (struct access_object){ON_ROLE, group};
    return role_statement_add(statement, change);
}

static bool add_password(struct role_statement *statement, const char *role, const char *password)
{
    struct policy_change change = {.verb = POLICY_SET_PASSWORD, .role = role};
    struct error cause;
    if (password == NULL || scram_verifier_parse(bytes_str(password), &change.password))
        return role_statement_add(statement, change);
    if (strncmp(password, "md5", 3) == 0 && strlen(password) == 35)
        return sql_unsupported(statement->err, "a password hashed with MD5");
    enum status st = access_hash_password(statement->access, bytes_str(password), &change.password, &cause);
    return st == ST_OK ? role_statement_add(statement, change) : role_statement_fail(statement, st, &cause);
}

static bool add_expiry(struct role_statement *statement, const char *role, const char *text)
{
    struct sql_txn *txn = statement->session->txn;
    struct sql_context context = sql_txn_local_context(txn, &txn->arena, statement->err);
    struct value until;
    if (!datetime_parse(&context, TYPE_TIMESTAMPTZ, bytes_str(text), &until)) return false;
    struct password_expiry expiry = {until.i != TIMESTAMP_INFINITY, until.i};
    return role_statement_add(statement, (struct policy_change){POLICY_SET_EXPIRY, role, .expiry = expiry});
}

static bool add_members(struct role_statement *statement, const char *role, const PgQuery__DefElem *option, bool grant)
{
    bool joins = strcmp(option->defname, "addroleto") == 0, ok = true;
    for (size_t i = 0; ok && i < option->arg->list->n_items; i++) {
        const char *other = role_spec_name(statement, option->arg->list->items[i]->role_spec);
        ok = add_membership(statement, grant, joins ? role : other, joins ? other : role);
    }
    return ok;
}

static bool add_option(struct role_statement *statement, const char *role, const PgQuery__DefElem *option, bool grant)
{
    const char *name = option->defname;
    bool is_flag = option->arg != NULL && option->arg->node_case == PG_QUERY__NODE__NODE_BOOLEAN;
    bool on = is_flag && option->arg->boolean->boolval;
    if (strcmp(name, "password") == 0)
        return add_password(statement, role, option->arg != NULL ? option->arg->string->sval : NULL);
    if (option->arg != NULL && (strcmp(name, "addroleto") == 0 || strcmp(name, "rolemembers") == 0))
        return add_members(statement, role, option, grant);
    if (strcmp(name, "canlogin") == 0)
        return role_statement_add(statement,
                                  (struct policy_change){.verb = POLICY_SET_LOGIN, .role = role, .can_log_in = on});
    if (strcmp(name, "superuser") == 0) /* NOSUPERUSER leaves lesser grants on the cluster alone */
        return role_statement_add(statement, (struct policy_change){.verb = on ? POLICY_GRANT : POLICY_REVOKE,
                                                                    .role = role,
                                                                    .privileges = on ? MAY_ALL : MAY_ADMINISTER});
    if (strcmp(name, "bypassrls") == 0)
        return role_statement_add(
            statement, (struct policy_change){on ? POLICY_BYPASS_ROW_SECURITY : POLICY_OBEY_ROW_SECURITY, role});
    if (is_role_option((struct access_object){ON_CLUSTER, name}))
        return role_statement_add(statement, role_option_change(role, name, on));
    if (strcmp(name, "inherit") == 0)
        return role_statement_add(statement,
                                  (struct policy_change){on ? POLICY_INHERIT : POLICY_INHERIT_NOTHING, role});
    struct sql_txn *txn = statement->session->txn;
    if (strcmp(name, "connectionlimit") == 0) {
        statement->limited_role = role;
        return connection_limit_read(option, &statement->connection_limit, statement->err) &&
               (statement->connection_limit == NO_CONNECTION_LIMIT ||
                privileges_check_cluster(txn, MAY_ADMINISTER, statement->err));
    }
    if (strcmp(name, "validUntil") == 0) return add_expiry(statement, role, option_text(option, &txn->arena));
    bool is_replication = strcmp(name, "isreplication") == 0;
    if (is_replication && !on) return true;
    sql_error_set(statement->err, "0A000", "the role option %s is not supported",
                  is_replication ? "replication" : name);
    return sql_hint(
        statement->err,
        "A role can have LOGIN, PASSWORD, VALID UNTIL, SUPERUSER, CREATEDB, CREATEROLE, BYPASSRLS, NOINHERIT, CONNECTION LIMIT, IN ROLE and ROLE.");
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
    const char *role = project_role_name(statement->session->txn, node->role);
    statement->tag = "CREATE ROLE";
    if (strncmp(role, "pg_", 3) == 0) return sql_fail(statement->err, "42939", "role name \"%s\" is reserved", role);
    return role_statement_add(statement, (struct policy_change){.verb = POLICY_CREATE_ROLE, .role = role}) &&
           role_statement_add(statement,
                              (struct policy_change){.verb = POLICY_SET_LOGIN, .role = role, .can_log_in = is_user}) &&
           add_options(statement, role, node->options, node->n_options, true);
}

/* Only this database is searched. What the role owns in another passes to the administrators there. */
static bool check_owns_nothing(struct role_statement *statement, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    size_t count;
    if (!catalog_refresh(txn, statement->err)) return false;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    for (size_t i = 0; i < count; i++) {
        const struct stored_grant *owner = privileges_owner_grant(objects[i]);
        const struct row_policy *policy = objects[i]->policy;
        bool depends = owner != NULL && strcmp(owner->role_name, role) == 0 && privileges_role_exists(txn, owner);
        for (size_t k = 0; policy != NULL && k < policy->role_count; k++)
            depends |= strcmp(policy->roles[k], role) == 0 && !role_reference_is_stale(txn, objects[i], role);
        if (!depends) continue;
        sql_error_set(statement->err, "2BP01", "role \"%s\" cannot be dropped because some objects depend on it", role);
        return sql_detail(statement->err, "It is %s \"%s\".", policy != NULL ? "a target of policy" : "the owner of",
                          objects[i]->name);
    }
    return large_objects_check_none_owned(txn, role, statement->err);
}

static bool drop_roles(struct role_statement *statement, const PgQuery__DropRoleStmt *node)
{
    statement->tag = "DROP ROLE";
    if (!user_has_role_option(statement->session->txn, ROLE_OPTION_CREATEROLE) &&
        !privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, statement->err))
        return false;
    for (size_t i = 0; i < node->n_roles; i++) {
        const char *role = role_spec_name(statement, node->roles[i]->role_spec);
        if (role == NULL || !check_owns_nothing(statement, role)) return false;
        if (node->missing_ok && privileges_role_id(statement->session->txn, role) == 0)
            sql_txn_notice(statement->session->txn, "NOTICE", "00000", "role \"%s\" does not exist, skipping", role);
        else if (!role_statement_add(statement, (struct policy_change){.verb = POLICY_DROP_ROLE, .role = role}))
            return false;
    }
    return true;
}

/* Whether a member inherits is an attribute of that role, and not of one membership. So WITH INHERIT must agree with it. */
static bool check_inheritance(struct role_statement *statement, const char *member, bool inherits)
{
    struct sql_txn *txn = statement->session->txn;
    if (member == NULL || !role_statement_catch_up(statement)) return false;
    const struct role *role = policy_role(grants_policy(txn), privileges_role_id(txn, member));
    if (inherits == (role == NULL || !role->inherits_nothing)) return true;
    sql_error_set(statement->err, "0A000", "a membership WITH INHERIT %s is not supported for role \"%s\"",
                  inherits ? "TRUE" : "FALSE", member);
    return sql_hint(statement->err, "Use ALTER ROLE with %s, which applies to all its memberships.",
                    inherits ? "INHERIT" : "NOINHERIT");
}

static bool grant_roles(struct role_statement *statement, const PgQuery__GrantRoleStmt *node)
{
    statement->tag = node->is_grant ? "GRANT ROLE" : "REVOKE ROLE";
    if (grammar_admin_option(node)) return sql_unsupported(statement->err, "ADMIN OPTION");
    const char *last = node->grantee_roles[node->n_grantee_roles - 1]->role_spec->rolename;
    size_t members = node->n_grantee_roles - sql_is_reserved(last);
    for (size_t k = 0; sql_is_reserved(last) && k < members; k++)
        if (!check_inheritance(statement, role_spec_name(statement, node->grantee_roles[k]->role_spec),
                               strcmp(last, MARK_INHERIT) == 0))
            return false;
    for (size_t i = 0; i < node->n_granted_roles; i++)
        for (size_t k = 0; k < members; k++)
            if (!add_membership(
                    statement, node->is_grant, role_spec_name(statement, node->grantee_roles[k]->role_spec),
                    project_role_name(statement->session->txn, node->granted_roles[i]->access_priv->priv_name)))
                return false;
    return true;
}

/* So that DROP OWNED finds the role's listed grants, and undo does not bring them back. */
static bool prepare_drop_owned(struct role_statement *statement, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    if (role == NULL || privileges_role_id(txn, role) == 0 || !privileges_include_role(txn, role))
        return true; /* the statement will fail */
    return sql_txn_check_writable(txn, statement->tag, statement->err) &&
           listed_move_for_role(txn, role, 0, statement->err) &&
           past_grants_note(txn, (struct bulk_revocation){.privileges = ~0u, .role = role}, statement->err);
}

/* DROP OWNED also takes the role's grants in this database out of the cluster's policy. */
static bool drop_owned(struct role_statement *statement, PgQuery__Node *node)
{
    struct sql_txn *txn = statement->session->txn;
    char tag[COMMAND_TAG_BYTES];
    statement->tag = "DROP OWNED";
    if (!role_statement_catch_up(statement)) return false;
    for (size_t r = 0; r < node->drop_owned_stmt->n_roles; r++)
        if (!prepare_drop_owned(statement, role_spec_name(statement, node->drop_owned_stmt->roles[r]->role_spec)))
            return false;
    if (!ddl_run(txn, node, tag, statement->err)) return false;
    for (size_t r = 0; role_statement_administers(statement) && r < node->drop_owned_stmt->n_roles; r++) {
        const char *role = role_spec_name(statement, node->drop_owned_stmt->roles[r]->role_spec);
        size_t count;
        const struct grant *grants = policy_grants_of(grants_policy(statement->session->txn),
                                                      privileges_role_id(txn, role), &count);
        for (size_t i = 0; i < count; i++) {
            struct access_object object = {grants[i].type, sql_txn_database(txn), grants[i].object_id};
            if ((object.type == ON_RELATION || object.type == ON_DATABASE) && !grant_is_on_collections(&grants[i]) &&
                strcmp(grants[i].name, object.name) == 0 &&
                !role_statement_add(statement,
                                    (struct policy_change){
                                        .verb = POLICY_REVOKE, .role = role, .object = object, .privileges = MAY_ALL}))
                return false;
        }
    }
    return true;
}

/* ---- dispatch ---- */

static bool renames_database(const PgQuery__Node *node)
{
    return node->node_case == PG_QUERY__NODE__NODE_RENAME_STMT &&
           node->rename_stmt->rename_type == OBJECT_TYPE(DATABASE);
}

static bool is_about_database(const PgQuery__Node *node)
{
    return node->node_case == PG_QUERY__NODE__NODE_CREATEDB_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_DROPDB_STMT ||
           (node->node_case == PG_QUERY__NODE__NODE_ALTER_OWNER_STMT &&
            node->alter_owner_stmt->object_type == OBJECT_TYPE(DATABASE));
}

bool roles_handles(const PgQuery__Node *node)
{
    if (large_object_statement_tag(node) != NULL) return false;
    return node->node_case == PG_QUERY__NODE__NODE_CREATE_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_ALTER_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_DROP_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_GRANT_ROLE_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_ALTER_DEFAULT_PRIVILEGES_STMT ||
           node->node_case == PG_QUERY__NODE__NODE_DROP_OWNED_STMT || is_about_database(node) ||
           renames_database(node) ||
           (node->node_case == PG_QUERY__NODE__NODE_GRANT_STMT &&
            !grant_is_on_routines(node->grant_stmt)); /* that is DDL */
}

static bool alter_role(struct role_statement *statement, const PgQuery__AlterRoleStmt *node)
{
    const char *role = role_spec_name(statement, node->role);
    statement->tag = "ALTER ROLE";
    if (!add_options(statement, role, node->options, node->n_options, node->action >= 0)) return false;
    return statement->changes.n != 0 || privileges_role_id(statement->session->txn, role) != 0 ||
           role_is_unlisted_user(statement, role) ||
           sql_fail(statement->err, "42704", "role \"%s\" does not exist", role);
}

static bool read_statement(struct role_statement *statement, PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_GRANT_STMT: return grant_statement_run(statement, node->grant_stmt);
    case PG_QUERY__NODE__NODE_ALTER_DEFAULT_PRIVILEGES_STMT:
        return grant_statement_alter_defaults(statement, node->alter_default_privileges_stmt);
    case PG_QUERY__NODE__NODE_DROP_OWNED_STMT: return drop_owned(statement, node);
    case PG_QUERY__NODE__NODE_CREATEDB_STMT: return database_statement_create(statement, node);
    case PG_QUERY__NODE__NODE_DROPDB_STMT: return database_statement_drop(statement, node);
    case PG_QUERY__NODE__NODE_RENAME_STMT:
        return database_statement_rename(statement, node->rename_stmt->subname, node->rename_stmt->newname);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT:
        statement->tag = "ALTER DATABASE";
        return database_statement_set_owner(statement, node->alter_owner_stmt->object->string->sval,
                                            role_spec_name(statement, node->alter_owner_stmt->newowner));
    default: break;
    }
    /* In a cluster without users, access_change allows an owner's code everything. */
    if (statement->session->settings.role != NULL && !access_is_locked(statement->access) &&
        statement->session->txn->identity.rules.is_lent &&
        !privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, statement->err))
        return false;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATE_ROLE_STMT: return create_role(statement, node->create_role_stmt);
    case PG_QUERY__NODE__NODE_DROP_ROLE_STMT: return drop_roles(statement, node->drop_role_stmt);
    case PG_QUERY__NODE__NODE_GRANT_ROLE_STMT: return grant_roles(statement, node->grant_role_stmt);
    default: return alter_role(statement, node->alter_role_stmt);
    }
}

/* CREATE and DROP DATABASE take effect at once, with the grants that are part of them. So does a change of a role that is all of its
 * transaction and sets no connection limit. */
static bool waits_for_commit(const struct role_statement *statement, const PgQuery__Node *node)
{
    const struct policy_change *changes = BUF_ITEMS(statement->changes, struct policy_change);
    bool waits = node->node_case != PG_QUERY__NODE__NODE_CREATEDB_STMT &&
                 node->node_case != PG_QUERY__NODE__NODE_DROPDB_STMT;
    const struct sql_txn *txn = statement->session->txn;
    bool is_whole = txn->run->alone && txn->run->depth == 0 && statement->limited_role == NULL;
    if (!is_whole) return waits;
    for (size_t i = 0; waits && i < BUF_COUNT(statement->changes, struct policy_change); i++)
        waits = (changes[i].verb == POLICY_GRANT || changes[i].verb == POLICY_REVOKE) &&
                (node->node_case != PG_QUERY__NODE__NODE_ALTER_ROLE_STMT || changes[i].object.type == ON_ROLE);
    return waits;
}

static bool change_policy(struct role_statement *statement, const PgQuery__Node *node)
{
    struct sql_session *session = statement->session;
    struct sql_txn *txn = session->txn;
    const struct policy_change *changes = BUF_ITEMS(statement->changes, struct policy_change);
    size_t count = BUF_COUNT(statement->changes, struct policy_change);
    struct error cause;
    enum status st;
    if (count == 0) return true;
    bool waits = waits_for_commit(statement, node);
    if (changes[0].verb == POLICY_CREATE_ROLE && !role_drafts_lock_name(txn, changes[0].role, statement->err))
        return false;
    if (waits) {
        st = statement->has_caught_up ? ST_OK : access_catch_up(statement->access, &cause);
        if (st == ST_OK) st = access_draft_add(txn->data, DRAFT_CHANGE, changes, count, &cause);
        return st == ST_OK || role_statement_fail(statement, st, &cause);
    }
    txn->run->irrevocable = true;
    st = access_change(statement->access, statement->is_authorized ? PRINCIPAL_NODE : data_principal(txn->data),
                       changes, count, &cause);
    if (st == ST_OK && session->transaction.block != BLOCK_NONE)
        sql_txn_notice(txn, "WARNING", "01000", "%s takes effect at once, and ROLLBACK does not undo it",
                       statement->tag);
    return st == ST_OK || role_statement_fail(statement, st, &cause);
}

static bool forget_dropped_roles(struct role_statement *statement)
{
    const struct policy_change *changes = BUF_ITEMS(statement->changes, struct policy_change);
    for (size_t i = 0; i < BUF_COUNT(statement->changes, struct policy_change); i++)
        if (changes[i].verb == POLICY_DROP_ROLE &&
            !past_grants_forget_role(statement->session->txn, changes[i].role, statement->err))
            return false;
    return true;
}

/* Once the policy has the statement's changes. */
static bool warn_of_policy(struct role_statement *statement, const PgQuery__Node *node)
{
    const struct policy_change *changes = BUF_ITEMS(statement->changes, struct policy_change);
    for (size_t i = 0; i < BUF_COUNT(statement->changes, struct policy_change); i++)
        if (changes[i].verb == POLICY_REVOKE && changes[i].object.type == ON_ROLE)
            warn_kept_membership(statement->session->txn, changes[i].role, changes[i].object.name);
    return node->node_case != PG_QUERY__NODE__NODE_GRANT_STMT || node->grant_stmt->objtype != OBJECT_TYPE(DATABASE) ||
           grant_statement_warn_of_databases(statement, node->grant_stmt);
}

bool roles_run(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    PgQuery__Node *node = portal->statement->node;
    struct role_statement statement = {session, data_access(session->engine->options.data), .err = err};
    if (statement.access == NULL && is_about_database(node)) return ddl_run(txn, node, portal->tag, err);
    if (statement.access == NULL) return sql_unsupported(err, "a change of roles without a cluster");
    bool ok = privileges_check_current_role(txn, err) && read_statement(&statement, node) &&
              sql_txn_check_writable(txn, statement.tag, err) && change_policy(&statement, node);
    if (ok && statement.limited_role != NULL)
        ok = connection_limit_set_role(txn, statement.limited_role, statement.connection_limit, err);
    ok = ok && forget_dropped_roles(&statement) && warn_of_policy(&statement, node);
    if (ok) snprintf(portal->tag, sizeof portal->tag, "%s", statement.tag);
    buf_deinit(&statement.changes);
    return ok;
}

bool roles_before_commit(struct sql_session *session, struct sql_error *err)
{
    struct error cause;
    uint32_t table;
    if (!role_drafts_lock(session->txn, &table, err)) return false;
    enum status st = access_draft_check(session->txn->data, &cause);
    if (st != ST_OK) return role_statement_fail(&(struct role_statement){.err = err}, st, &cause);
    return table == 0 || role_drafts_store(session->txn, table, err);
}

bool roles_after_commit(struct sql_session *session, struct sql_error *err)
{
    struct error cause;
    bool is_stored = access_draft_stored(session->txn->data).n != 0;
    enum status st = access_draft_apply(session->txn->data, &cause);
    if (st == ST_OK && is_stored) role_drafts_sweep(data_of(session->txn->data));
    if (st == ST_OK) return true;
    session->txn->run->irrevocable = true;
    if (is_stored && st != ST_CONFLICT)
        return sql_fail(err, "40003",
                        "the transaction has committed, but its changes of roles may take effect only later: %s",
                        cause.text);
    sql_error_set(err, "40003",
                  "the transaction has committed, but its changes of roles and grants on databases may be lost: %s",
                  cause.text);
    return sql_hint(err, "Run those statements again.");
}

/* All other statements check for themselves. DDL that forgets to is for administrators: see `unchecked` in struct ddl. */
bool privileges_check_utility(struct sql_session *session, const PgQuery__Node *node, struct sql_error *err)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_CREATEDB_STMT:
        return user_has_role_option(session->txn, ROLE_OPTION_CREATEDB) ||
               privileges_check(session->txn, (struct access_object){ON_DATABASE, node->createdb_stmt->dbname},
                                MAY_ADMINISTER, err);
    case PG_QUERY__NODE__NODE_DROPDB_STMT:
        return user_has_role_option(session->txn, ROLE_OPTION_CREATEDB) ||
               database_check_owner(session->txn, node->dropdb_stmt->dbname, err);
    case PG_QUERY__NODE__NODE_CHECK_POINT_STMT: return privileges_check_database(session->txn, MAY_ADMINISTER, err);
    default: return true;
    }
}
