/* roles.c - CREATE, ALTER and DROP ROLE, GRANT and REVOKE, as changes of the project's one set of users.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/cluster_version.h"
#include "data/access/draft.h"
#include "data/access/role_options.h"
#include "document/collection.h"
#include "router/gate/gate.h"
#include "scalar/value/datetime.h"
#include "sql/bind/grammar.h"
#include "sql/catalog/past_grants.h"
#include "sql/catalog/predefined_roles.h"
#include "sql/catalog/project_scope.h"
#include "sql/catalog/role_drafts.h"
#include "sql/catalog/row_security.h"
#include "sql/catalog/setting_rights.h"
#include "sql/catalog/user_types.h"
#include "sql/ddl/ddl.h"
#include "sql/ddl/grant_warnings.h"
#include "sql/ddl/large_object_ddl.h"
#include "sql/ddl/listed_changes.h"
#include "sql/session/connection_limits.h"
#include "sql/session/session_internal.h"

#define OBJECT_TYPE(kind) PG_QUERY__OBJECT_TYPE__OBJECT_##kind

struct role_statement {
    struct sql_session *session;
    struct access *access;
    struct buf changes; /* of struct policy_change */
    const char *tag;
    bool is_authorized;    /* the changes follow from CREATEDB, which access_change does not know of */
    bool has_caught_up;    /* with the policy */
    bool is_transactional; /* FEATURE_CATALOG_GRANTS, for the whole statement */
    struct sql_error *err;
    const char *limited_role; /* not NULL: it gets this connection limit, once it exists */
    int32_t connection_limit;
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
    if (!is_public(role)) return ddl_role_name(statement->session->txn, role);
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
    else if (strncmp(group, "pg_", 3) == 0 && privileges_role_id(statement->session->txn, group) == 0)
        return sql_fail(statement->err, "0A000", "the predefined role \"%s\" is not supported", group);
    else change.object = (struct access_object){ON_ROLE, group};
    return add(statement, change);
}

/* ---- roles ---- */

static bool user_has_option(struct sql_txn *txn, const char *option)
{
    return data_principal(txn->data).only_database == NULL &&
           role_has_option(grants_policy(txn), privileges_role_id(txn, sql_txn_user(txn)), option);
}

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

static bool add_expiry(struct role_statement *statement, const char *role, const char *text)
{
    struct sql_txn *txn = statement->session->txn;
    struct sql_context context = sql_txn_local_context(txn, &txn->arena, statement->err);
    struct value until;
    if (!datetime_parse(&context, TYPE_TIMESTAMPTZ, bytes_str(text), &until)) return false;
    struct password_expiry expiry = {until.i != TIMESTAMP_INFINITY, until.i};
    return add(statement, (struct policy_change){POLICY_SET_EXPIRY, role, .expiry = expiry});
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
    if (is_role_option((struct access_object){ON_CLUSTER, name}))
        return add(statement, role_option_change(role, name, on));
    if (strcmp(name, "inherit") == 0)
        return add(statement, (struct policy_change){on ? POLICY_INHERIT : POLICY_INHERIT_NOTHING, role});
    struct sql_txn *txn = statement->session->txn;
    if (strcmp(name, "connectionlimit") == 0) {
        statement->limited_role = role;
        return connection_limit_read(txn, option, &statement->connection_limit, statement->err) &&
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
    return add(statement, (struct policy_change){.verb = POLICY_CREATE_ROLE, .role = role}) &&
           add(statement, (struct policy_change){.verb = POLICY_SET_LOGIN, .role = role, .can_log_in = is_user}) &&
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
            depends |= strcmp(policy->roles[k], role) == 0;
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
    if (!user_has_option(statement->session->txn, ROLE_OPTION_CREATEROLE) &&
        !privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, statement->err))
        return false;
    for (size_t i = 0; i < node->n_roles; i++) {
        const char *role = role_name(statement, node->roles[i]->role_spec);
        if (role == NULL || !check_owns_nothing(statement, role)) return false;
        if (node->missing_ok && privileges_role_id(statement->session->txn, role) == 0)
            sql_txn_notice(statement->session->txn, "NOTICE", "00000", "role \"%s\" does not exist, skipping", role);
        else if (!add(statement, (struct policy_change){.verb = POLICY_DROP_ROLE, .role = role})) return false;
    }
    return true;
}

static bool grant_roles(struct role_statement *statement, const PgQuery__GrantRoleStmt *node)
{
    statement->tag = node->is_grant ? "GRANT ROLE" : "REVOKE ROLE";
    if (grammar_admin_option(node)) return sql_unsupported(statement->err, "ADMIN OPTION");
    for (size_t i = 0; i < node->n_granted_roles; i++)
        for (size_t k = 0; k < node->n_grantee_roles; k++)
            if (!add_membership(
                    statement, node->is_grant, role_name(statement, node->grantee_roles[k]->role_spec),
                    project_role_name(statement->session->txn, node->granted_roles[i]->access_priv->priv_name)))
                return false;
    return true;
}

/* ---- privileges ---- */

static bool read_privileges(struct role_statement *statement, const PgQuery__GrantStmt *node, unsigned *out)
{
    static const struct {
        const char *name; /* "": ALL */
        PgQuery__ObjectType type;
        unsigned privileges;
    } rows[] = {
        {"", OBJECT_TYPE(TABLE), MAY_WRITE | MAY_TRUNCATE | MAY_REFERENCE | MAY_TRIGGER},
        {"select", OBJECT_TYPE(TABLE), MAY_READ},
        {"insert", OBJECT_TYPE(TABLE), MAY_INSERT},
        {"update", OBJECT_TYPE(TABLE), MAY_UPDATE},
        {"delete", OBJECT_TYPE(TABLE), MAY_DELETE},
        {"truncate", OBJECT_TYPE(TABLE), MAY_TRUNCATE},
        {"references", OBJECT_TYPE(TABLE), MAY_REFERENCE},
        {"trigger", OBJECT_TYPE(TABLE), MAY_TRIGGER},
        {"maintain", OBJECT_TYPE(TABLE), MAY_MAINTAIN},
        {"usage", OBJECT_TYPE(TABLE), MAY_USE_SCHEMA}, /* see grant_on */
        {"", OBJECT_TYPE(SEQUENCE), MAY_READ | MAY_INSERT | MAY_UPDATE},
        {"select", OBJECT_TYPE(SEQUENCE), MAY_READ},
        {"usage", OBJECT_TYPE(SEQUENCE), MAY_INSERT},
        {"update", OBJECT_TYPE(SEQUENCE), MAY_UPDATE},
        {"", OBJECT_TYPE(DATABASE), MAY_ALL | MAY_CREATE | MAY_CREATE_TEMPORARY},
        {"connect", OBJECT_TYPE(DATABASE), MAY_CONNECT},
        {"create", OBJECT_TYPE(DATABASE), MAY_CREATE},
        {"temp", OBJECT_TYPE(DATABASE), MAY_CREATE_TEMPORARY},
        {"temporary", OBJECT_TYPE(DATABASE), MAY_CREATE_TEMPORARY},
        {"", OBJECT_TYPE(SCHEMA), MAY_USE_SCHEMA | MAY_CREATE},
        {"usage", OBJECT_TYPE(SCHEMA), MAY_USE_SCHEMA},
        {"create", OBJECT_TYPE(SCHEMA), MAY_CREATE},
    };
    *out = 0;
    for (size_t i = 0; i < MAX(node->n_privileges, (size_t)1); i++) {
        const PgQuery__AccessPriv *named = node->n_privileges != 0 ? node->privileges[i]->access_priv : NULL;
        const char *name = named != NULL ? named->priv_name : "";
        size_t row = 0;
        if (named != NULL && named->n_cols != 0 &&
            (node->objtype != OBJECT_TYPE(TABLE) || node->targtype == PG_QUERY__GRANT_TARGET_TYPE__ACL_TARGET_DEFAULTS))
            return sql_fail(statement->err, "0LP01", "column privileges are only valid for relations");
        if (named != NULL && named->n_cols != 0) continue; /* see grant_on_columns */
        while (row < ARRAY_COUNT(rows) && (rows[row].type != node->objtype || strcmp(rows[row].name, name) != 0)) row++;
        if (row == ARRAY_COUNT(rows))
            return *name == 0 || node->objtype == OBJECT_TYPE(TABLESPACE) ||
                           node->objtype == OBJECT_TYPE(PARAMETER_ACL) || node->objtype == OBJECT_TYPE(FDW) ||
                           node->objtype == OBJECT_TYPE(FOREIGN_SERVER)
                       ? sql_unsupported(statement->err, "a privilege on this kind of object")
                       : sql_fail(statement->err, "0LP01", "invalid privilege type %s for this kind of object", name);
        *out |= rows[row].privileges;
    }
    if (node->objtype == OBJECT_TYPE(TABLE) && !node->is_grant && node->n_privileges == 0) *out |= MAY_MAINTAIN;
    if (node->objtype == OBJECT_TYPE(TABLE) && node->is_grant && (*out & MAY_MAINTAIN) != 0 &&
        !gate_has_feature(data_gate(statement->session->engine->options.data), FEATURE_MORE_SQL_OBJECTS))
        return sql_fail(statement->err, "0A000", "MAINTAIN: not until all nodes are upgraded");
    /* In a project ALL gives what it does in PostgreSQL. REVOKE ALL still takes whatever was granted in other ways. */
    if (node->objtype == OBJECT_TYPE(DATABASE) && node->is_grant && sql_txn_is_in_project(statement->session->txn))
        *out &= MAY_CONNECT | MAY_CREATE | MAY_CREATE_TEMPORARY;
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

static bool administers_cluster(struct role_statement *statement)
{
    struct sql_error ignored;
    return privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, &ignored);
}

/* A user that was just made through another node must be known. The definitions are read first: if one of them shows that its listed
 * grants have moved, the catalog that is read next has the feature. */
static bool catch_up(struct role_statement *statement)
{
    struct sql_txn *txn = statement->session->txn;
    struct error cause;
    if (!catalog_refresh(txn, statement->err)) return false;
    bool has_roles = gate_cluster_version(data_gate(data_of(txn->data))) >= CLUSTER_VERSION_2;
    statement->has_caught_up = has_roles && administers_cluster(statement);
    enum status st = statement->has_caught_up ? access_catch_up(statement->access, &cause) : ST_OK;
    statement->is_transactional = grants_are_in_catalog(txn);
    return st == ST_OK || failed(statement, st, &cause);
}

static bool can_store(struct role_statement *statement)
{
    return gate_cluster_version(data_gate(statement->session->engine->options.data)) >= CLUSTER_VERSION_3;
}

static void warn_not_stored(struct role_statement *statement, const char *role)
{
    sql_txn_notice(statement->session->txn, "WARNING", "01007",
                   "not all privileges were granted to \"%s\": not until all nodes are upgraded", role);
}

/* In a cluster without users, the session's user may do everything, and is no role that could be given more. */
static bool is_unlisted_user(struct role_statement *statement, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    return !access_is_locked(statement->access) && privileges_role_id(txn, role) == 0 &&
           strcmp(role, sql_settings_get(txn->settings, "cairn.login", NULL)) == 0;
}

/* What the cluster's policy gives to the role itself. */
static unsigned in_policy(struct role_statement *statement, const char *role, struct access_object object)
{
    size_t count;
    const struct grant *grants = policy_grants_of(grants_policy(statement->session->txn),
                                                  privileges_role_id(statement->session->txn, role), &count);
    for (size_t i = 0; i < count; i++)
        if (grants[i].type == object.type && grants[i].object_id == object.id &&
            strcmp(grants[i].name, object.name) == 0)
            return grants[i].privileges;
    return 0;
}

/* A stored grant does not let its role connect, as one in the policy does. */
static bool let_connect(struct role_statement *statement, const char *role, const char *database)
{
    struct access_object object = {ON_DATABASE, database};
    return (in_policy(statement, role, object) & MAY_CONNECT) != 0 || is_unlisted_user(statement, role) ||
           grantee_is_predefined(statement->session->txn, role) ||
           add(statement,
               (struct policy_change){.verb = POLICY_GRANT, .role = role, .object = object, .privileges = MAY_CONNECT});
}

/* Below FEATURE_CATALOG_GRANTS, a listed grant is an entry of the policy. The lock is for a node that has the feature already: see
 * listed_changes.c. */
static bool list_in_policy(struct role_statement *statement, const struct relation *object, struct policy_change listed)
{
    return catalog_lock(statement->session->txn, object, DATA_UPDATE, statement->err) && add(statement, listed);
}

static bool grant_below_feature(struct role_statement *statement, const PgQuery__GrantStmt *node,
                                const struct relation *object, struct policy_change listed, struct grant_change change)
{
    struct sql_txn *txn = statement->session->txn;
    bool administers = administers_cluster(statement), is_listed = change.is_listed;
    change.is_listed = false;
    if (!change.add) {
        is_listed = change.column == 0 && !change.option && change.grantor == NULL &&
                    (in_policy(statement, listed.role, listed.object) & listed.privileges) != 0;
        if (is_listed && !administers)
            return sql_unsupported(statement->err, "revoking what an administrator of the cluster has granted");
        return (!is_listed || list_in_policy(statement, object, listed)) &&
               grants_change_stored(txn, object->oid, listed.role, change, statement->err);
    }
    if (is_listed && !list_in_policy(statement, object, listed)) return false;
    if (is_listed && !change.option) change.privileges &= ~(unsigned)MAY_WRITE;
    if (can_store(statement) || change.option || change.column != 0 || !administers)
        return grants_change_stored(txn, object->oid, listed.role, change, statement->err);
    if ((change.privileges & ~(unsigned)MAY_USE_SCHEMA) != 0 && node->n_privileges != 0)
        warn_not_stored(statement, listed.role);
    return true;
}

static bool has_listed_grant(const struct relation *object, uint64_t role_id, unsigned privileges)
{
    for (size_t i = 0; i < object->grant_count; i++)
        if (object->grants[i].role_id == role_id && (object->grants[i].privileges & GRANT_LISTED) != 0)
            return (object->grants[i].privileges & privileges) != 0;
    return false;
}

static bool grant_in_catalog(struct role_statement *statement, const struct relation *object,
                             struct policy_change listed, struct grant_change change)
{
    struct sql_txn *txn = statement->session->txn;
    uint32_t oid = object->oid;
    bool revokes_whole = !change.add && !change.option && change.column == 0 && change.grantor == NULL;
    bool ends_usage = revokes_whole && object->kind == OBJECT_NAMESPACE && (change.privileges & MAY_USE_SCHEMA) != 0;
    bool is_audited = change.is_listed ||
                      (revokes_whole &&
                       has_listed_grant(object, privileges_role_id(txn, listed.role), listed.privileges));
    if (change.is_listed && !listed_imply_connect(txn, listed.role, statement->err)) return false;
    return grants_change_stored(txn, oid, listed.role, change, statement->err) &&
           (!ends_usage || listed_end_usage(txn, listed.role, oid, statement->err)) &&
           (!is_audited ||
            sql_txn_ok(txn, access_draft_add(txn->data, DRAFT_AUDIT, &listed, 1, &txn->data_error), statement->err));
}

/* A listed grant (listed_grants.h) implies CONNECT. With any other, an administrator of the cluster grants that too. */
static bool grant_to(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t oid, const char *role,
                     struct grant_change change)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *object = schema_object(&txn->names, oid);
    bool gives_connect = change.add && administers_cluster(statement) && !grantee_is_predefined(txn, role);
    struct policy_change listed = {.verb = change.add ? POLICY_GRANT : POLICY_REVOKE,
                                   .role = role,
                                   .object = privileges_object(txn, object),
                                   .privileges = object->kind == OBJECT_SEQUENCE && node->n_privileges == 0
                                                     ? MAY_WRITE
                                                     : change.privileges & MAY_WRITE};
    if (object->kind != OBJECT_NAMESPACE)
        listed.label = arena_printf(&txn->arena, "%s.%s", schema_namespace_name(&txn->names, object->namespace_oid),
                                    object->name);
    if (is_unlisted_user(statement, role)) return true;
    change.is_listed = gives_connect && change.column == 0 && listed.privileges != 0 &&
                       privileges_owner_grant(object) == NULL;
    if (gives_connect && !change.is_listed && !let_connect(statement, role, sql_txn_database(txn))) return false;
    return statement->is_transactional ? grant_in_catalog(statement, object, listed, change)
                                       : grant_below_feature(statement, node, object, listed, change);
}

static bool grant_to_public(struct role_statement *statement, uint32_t oid, struct grant_change change)
{
    struct sql_txn *txn = statement->session->txn;
    struct grant_change mark = {.add = !change.add, .privileges = USAGE_REVOKED};
    bool marks = oid == OID_NAMESPACE_PUBLIC && (change.privileges & MAY_USE_SCHEMA) != 0 && change.grantor == NULL &&
                 !change.option;
    return grants_change_stored(txn, oid, "", change, statement->err) &&
           (!marks || grants_change_stored(txn, oid, "", mark, statement->err));
}

static bool grant_to_all(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t oid,
                         unsigned privileges, int16_t column)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *object = schema_object(&txn->names, oid);
    struct grant_change change;
    bool of_schema = object->kind == OBJECT_NAMESPACE;
    bool ok = grants_begin_change(txn, object, node, privileges, column, &change, statement->err);
    for (size_t i = 0; ok && i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        if (!is_public(grantee)) ok = grant_to(statement, node, oid, role_name(statement, grantee), change);
        else if (!of_schema || can_store(statement)) ok = grant_to_public(statement, oid, change);
    }
    if (ok && statement->is_transactional) warn_kept_on_object(txn, node, oid, change);
    return ok;
}

static bool grant_on_columns(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t oid,
                             const PgQuery__AccessPriv *named)
{
    const char *word = named->priv_name;
    unsigned privileges = *word == 0                        ? MAY_READ | MAY_INSERT | MAY_UPDATE | MAY_REFERENCE
                          : strcmp(word, "select") == 0     ? MAY_READ
                          : strcmp(word, "insert") == 0     ? MAY_INSERT
                          : strcmp(word, "update") == 0     ? MAY_UPDATE
                          : strcmp(word, "references") == 0 ? (unsigned)MAY_REFERENCE
                                                            : 0;
    for (size_t i = 0; i < named->n_cols; i++) {
        const struct relation *table = schema_object(&statement->session->txn->names, oid);
        const char *name = named->cols[i]->string->sval;
        int position = relation_find_column(table, name);
        if (privileges == 0) return sql_fail(statement->err, "0LP01", "invalid privilege type %s for column", word);
        if (position < 0)
            return sql_fail(statement->err, "42703", "column \"%s\" of relation \"%s\" does not exist", name,
                            table->name);
        if (!grant_to_all(statement, node, oid, privileges, table->columns[position].number)) return false;
    }
    return true;
}

/* Only who has an owner's rights can change a listed grant. */
static bool move_if_owner(struct role_statement *statement, const struct relation *object)
{
    struct sql_txn *txn = statement->session->txn;
    return (privileges_held(txn, object) & MAY_OWN) == 0 || listed_move(txn, object->oid, statement->err);
}

static bool grant_on(struct role_statement *statement, const PgQuery__GrantStmt *node, const struct relation *object,
                     unsigned privileges)
{
    uint32_t oid = object->oid;
    if (object->cache == NULL) return sql_unsupported(statement->err, "a grant on a system relation");
    if (object->kind == OBJECT_COMPOSITE)
        return sql_fail(statement->err, "42809", "\"%s\" is a composite type", object->name);
    if (node->objtype == OBJECT_TYPE(SEQUENCE) && object->kind != OBJECT_SEQUENCE)
        return sql_fail(statement->err, "42809", "\"%s\" is not a sequence", object->name);
    if (node->objtype == OBJECT_TYPE(TABLE) && (privileges & MAY_USE_SCHEMA) != 0) { /* TABLE may name a sequence */
        if (object->kind != OBJECT_SEQUENCE)
            return sql_fail(statement->err, "0LP01", "invalid privilege type USAGE for table");
        privileges |= MAY_INSERT;
    }
    bool ok = !statement->is_transactional || move_if_owner(statement, object);
    ok = ok && (privileges == 0 || grant_to_all(statement, node, oid, privileges, 0));
    for (size_t i = 0; ok && i < node->n_privileges; i++)
        ok = grant_on_columns(statement, node, oid, node->privileges[i]->access_priv);
    return ok;
}

static bool grant_on_schema(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t schema,
                            unsigned privileges)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *object = schema_object(&txn->names, schema);
    if (object != NULL) return grant_on(statement, node, object, privileges);
    bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, statement->err); /* a system schema */
    for (size_t i = 0; ok && node->is_grant && i < node->n_grantees; i++)
        ok = is_public(node->grantees[i]->role_spec) ||
             let_connect(statement, role_name(statement, node->grantees[i]->role_spec), sql_txn_database(txn));
    return ok;
}

static bool grant_in_schema(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t schema,
                            unsigned privileges)
{
    struct sql_txn *txn = statement->session->txn;
    size_t count;
    const struct relation *const *all = schema_linked(&txn->names, &txn->arena, link_of_id(LINK_NAMESPACE, schema),
                                                      &count);
    for (size_t i = 0; i < count; i++) {
        bool meant = node->objtype == OBJECT_TYPE(SEQUENCE)
                         ? all[i]->kind == OBJECT_SEQUENCE
                         : all[i]->kind == OBJECT_TABLE || all[i]->kind == OBJECT_VIEW;
        if (meant && all[i]->namespace_oid == schema &&
            !grant_on(statement, node, schema_object(&txn->names, all[i]->oid), privileges))
            return false;
    }
    return grants_note_bulk(txn, node, schema, node->objtype == OBJECT_TYPE(SEQUENCE) ? OBJECT_SEQUENCE : OBJECT_TABLE,
                            privileges, statement->err);
}

/* ---- databases ---- */

/* The grantee "" is PUBLIC. */
static bool store_on_database(struct role_statement *statement, const char *name, const char *grantee, unsigned set,
                              unsigned cleared)
{
    struct sql_txn *txn = statement->session->txn;
    struct sql_database *database;
    struct default_list list;
    if (!database_open(txn, name, &database, statement->err)) /* the policy's grants go by name, and need none */
        return set == 0 && strcmp(statement->err->sqlstate, "3D000") == 0;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, true, &list, statement->err)) return false;
    struct default_entry like = {database->oid, {grantee_id(txn, grantee), grantee}, .name = ""};
    if (*grantee != 0 && like.grant.role_id == 0)
        return sql_fail(statement->err, "42704", "role \"%s\" does not exist", grantee);
    unsigned *held = &defaults_entry(txn, &list, like)->grant.privileges;
    *held = (*held | set) & ~cleared;
    return defaults_write(txn, DEFAULT_DATABASE_GRANTS, list, statement->err);
}

/* In the default project ALL makes an administrator. CREATE and TEMPORARY alone are stored. */
static bool grant_on_database(struct role_statement *statement, const PgQuery__GrantStmt *node, const char *name,
                              const PgQuery__RoleSpec *grantee, unsigned privileges)
{
    const char *role = is_public(grantee) ? "" : role_name(statement, grantee);
    unsigned stored = privileges & ~(unsigned)MAY_ALL;
    struct policy_change listed = {.verb = node->is_grant ? POLICY_GRANT : POLICY_REVOKE,
                                   .role = role,
                                   .object = {ON_DATABASE, name},
                                   .privileges = privileges & MAY_ALL};
    if (is_unlisted_user(statement, role) || (node->grant_option && !node->is_grant)) return true;
    if (node->grant_option && !privileges_role_administers(statement->session->txn, role))
        return sql_unsupported(statement->err, "WITH GRANT OPTION on a database");
    if (*role == 0 && node->is_grant && listed.privileges != 0 && access_is_locked(statement->access))
        return sql_unsupported(statement->err, "a grant of CONNECT or ALL on a database to PUBLIC");
    if (listed.privileges != 0 && grantee_is_predefined(statement->session->txn, role))
        return sql_unsupported(statement->err, "CONNECT or ALL on a database for a predefined role");
    if (*role != 0 && listed.privileges != 0 && !add(statement, listed)) return false;
    if (statement->is_transactional && !node->is_grant && (privileges & MAY_CONNECT) != 0 &&
        !listed_end_connect(statement->session->txn, role, name, statement->err))
        return false;
    if (stored == 0 || (*role != 0 && node->is_grant && listed.privileges == MAY_ALL)) return true;
    if (!can_store(statement)) {
        if (node->is_grant) warn_not_stored(statement, role);
        return true;
    }
    if (node->is_grant)
        return store_on_database(statement, name, role, stored, 0) &&
               (*role == 0 || let_connect(statement, role, name));
    return store_on_database(statement, name, role,
                             *role == 0 && (stored & MAY_CREATE_TEMPORARY) != 0 ? TEMPORARY_REVOKED : 0u, stored);
}

static bool find_database_owner(struct sql_txn *txn, const char *name, const char **out, struct sql_error *err)
{
    struct sql_database *database;
    struct default_list list;
    *out = NULL;
    if (!database_open(txn, name, &database, err)) return strcmp(err->sqlstate, "3D000") == 0;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &list, err)) return false;
    for (size_t i = 0; i < list.count; i++) {
        const struct stored_grant *grant = &list.entries[i].grant;
        if (list.entries[i].scope == database->oid && (grant->privileges & MAY_OWN) != 0 &&
            privileges_role_exists(txn, grant))
            *out = grant->role_name;
    }
    return true;
}

struct collection_search {
    struct doc_context context;
    uint32_t table;
    const char *database;
    bool found;
};

static enum status search_collections(struct data_session *data, void *ctx, struct error *err)
{
    struct collection_search *search = ctx;
    doc_clear_error(&search->context);
    search->found = collection_list(&search->context, search->table, search->database).count != 0;
    return doc_status(&search->context, err);
}

/* A grant on a database also covers MongoDB's database of that name. */
static bool has_collections(struct sql_txn *txn, const char *name, bool *out, struct sql_error *err)
{
    *out = false;
    if (strchr(name, '.') != NULL) return true;
    struct data_session *data = data_session_open(txn->engine->options.data, PRINCIPAL_NODE);
    struct collection_search search = {{.session = data, .caller = txn->data, .budget = sql_txn_budget(txn)},
                                       .database = name};
    enum status st = data_internal_table_open(data, DOCUMENT_TABLE, &search.table, &txn->data_error);
    if (st == ST_OK) st = txn_run(data, TXN_REPEATABLE_READ, search_collections, &search, &txn->data_error);
    data_session_close(data);
    arena_deinit(&search.context.arena);
    *out = search.found;
    return st == ST_NOT_FOUND || sql_txn_ok(txn, st, err);
}

/* CREATEDB gives a grant on the name, so nothing may go by that name yet. */
static bool check_name_is_free(struct sql_txn *txn, const char *name, struct sql_error *err)
{
    bool taken;
    if (strcmp(name, "template0") == 0 || strcmp(name, "template1") == 0)
        return sql_fail(err, "42P04", "database \"%s\" already exists", name);
    return has_collections(txn, name, &taken, err) &&
           (!taken || sql_fail(err, "42P04", "database \"%s\" already exists, with MongoDB's collections", name));
}

/* The owner of a database is one of its administrators, whom the catalogs name. */
static bool store_database_owner(struct role_statement *statement, const char *name, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    struct policy_change change = {.verb = POLICY_REVOKE, .object = {ON_DATABASE, name}, .privileges = MAY_ALL};
    uint64_t role_id = privileges_role_id(txn, role);
    struct sql_database *database;
    struct default_list list;
    if (!database_open(txn, name, &database, statement->err) ||
        !defaults_read(txn, DEFAULT_DATABASE_GRANTS, true, &list, statement->err))
        return false;
    for (size_t i = 0; i < list.count; i++) {
        struct stored_grant *old = &list.entries[i].grant;
        if (list.entries[i].scope != database->oid || (old->privileges & MAY_OWN) == 0) continue;
        old->privileges &= ~(unsigned)MAY_OWN;
        change.role = old->role_name;
        if (privileges_role_exists(txn, old) && !add(statement, change)) return false;
    }
    if (role_id != 0)
        defaults_entry(txn, &list, (struct default_entry){database->oid, {role_id, role}, .name = ""})
            ->grant.privileges |= MAY_OWN;
    change.verb = POLICY_GRANT;
    change.role = role;
    return defaults_write(txn, DEFAULT_DATABASE_GRANTS, list, statement->err) &&
           (privileges_role_administers(txn, role) || role_id == 0 || add(statement, change));
}

static bool change_database_owner(struct role_statement *statement, const char *name, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    if (role == NULL ||
        !privileges_check(txn, (struct access_object){ON_DATABASE, name}, MAY_ADMINISTER, statement->err))
        return false;
    uint64_t role_id = privileges_role_id(txn, role);
    bool is_own = strcmp(role, sql_txn_user(txn)) == 0, administers = administers_cluster(statement);
    if (!is_own && (role_id == 0 || !administers))
        sql_txn_notice(txn, "WARNING", "01007", "database \"%s\" keeps its owner: %s", name,
                       role_id == 0 ? "the role does not exist" : "only an administrator of the cluster changes it");
    if (!administers || (role_id == 0 && !is_own) || !can_store(statement)) return true;
    return store_database_owner(statement, name, role);
}

static bool create_database(struct role_statement *statement, PgQuery__Node *node)
{
    const PgQuery__CreatedbStmt *create = node->createdb_stmt;
    struct sql_txn *txn = statement->session->txn;
    const char *owner = NULL;
    char tag[COMMAND_TAG_BYTES];
    struct sql_error ignored;
    statement->tag = "CREATE DATABASE";
    for (size_t i = 0; i < create->n_options; i++)
        if (strcmp(create->options[i]->def_elem->defname, "owner") == 0)
            owner = project_role_name(txn, option_text(create->options[i]->def_elem, &txn->arena));
    bool by_option = user_has_option(txn, ROLE_OPTION_CREATEDB) &&
                     !privileges_check(txn, (struct access_object){ON_DATABASE, create->dbname}, MAY_ADMINISTER,
                                       &ignored);
    if (by_option && owner == NULL) owner = arena_strdup(&txn->arena, sql_txn_user(txn));
    if (by_option && !privileges_include_role(txn, owner))
        return sql_fail(statement->err, "42501", "permission denied: must be member of role \"%s\"", owner);
    if (by_option && !check_name_is_free(txn, create->dbname, statement->err)) return false;
    if (!ddl_run(txn, node, tag, statement->err)) return false;
    if (owner == NULL) return true;
    txn->run->irrevocable = true;
    statement->is_authorized = by_option;
    return sql_txn_restart(txn, statement->err) &&
           (by_option ? store_database_owner : change_database_owner)(statement, create->dbname, owner);
}

/* Tools drop a database before they create it. The statement keeps its refusal if the database exists. */
static bool drop_absent(struct role_statement *statement, const PgQuery__DropdbStmt *node)
{
    struct sql_txn *txn = statement->session->txn;
    struct sql_database *database;
    struct sql_error cause;
    if (database_open(txn, node->dbname, &database, &cause)) return false;
    if (!node->missing_ok || strcmp(cause.sqlstate, "3D000") != 0) {
        *statement->err = cause;
        return false;
    }
    sql_txn_notice(txn, "NOTICE", "00000", "database \"%s\" does not exist, skipping", node->dbname);
    return true;
}

/* Grants on a database go by its name and outlast it, so that its administrator can create it again. An owner with CREATEDB
 * does not need that, and would gather a grant for each scratch database. Nor does an owner keep its grant when another user
 * drops the database: it would administer the next one of that name. */
static bool drop_database(struct role_statement *statement, PgQuery__Node *node)
{
    struct sql_txn *txn = statement->session->txn;
    struct policy_change change = {POLICY_REVOKE, arena_strdup(&txn->arena, sql_txn_user(txn)),
                                   .object = {ON_DATABASE, node->dropdb_stmt->dbname}, .privileges = MAY_ALL};
    char tag[COMMAND_TAG_BYTES];
    statement->tag = "DROP DATABASE";
    if (!privileges_check(txn, change.object, MAY_ADMINISTER, statement->err))
        return drop_absent(statement, node->dropdb_stmt);
    const char *owner;
    bool gives_up = user_has_option(txn, ROLE_OPTION_CREATEDB) && in_policy(statement, change.role, change.object) != 0;
    bool still_used = false;
    if (!find_database_owner(txn, change.object.name, &owner, statement->err) ||
        (gives_up && !has_collections(txn, change.object.name, &still_used, statement->err)) ||
        !ddl_run(txn, node, tag, statement->err))
        return false;
    statement->is_authorized = true; /* only grants on the dropped database are taken */
    if (gives_up && !still_used && !add(statement, change)) return false;
    if (owner == NULL || strcmp(owner, change.role) == 0 || in_policy(statement, owner, change.object) == 0)
        return true;
    change.role = owner;
    return add(statement, change);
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
    if (!catch_up(statement)) return false;
    for (size_t r = 0; statement->is_transactional && r < node->drop_owned_stmt->n_roles; r++)
        if (!prepare_drop_owned(statement, role_name(statement, node->drop_owned_stmt->roles[r]->role_spec)))
            return false;
    if (!ddl_run(txn, node, tag, statement->err)) return false;
    for (size_t r = 0; administers_cluster(statement) && r < node->drop_owned_stmt->n_roles; r++) {
        const char *role = role_name(statement, node->drop_owned_stmt->roles[r]->role_spec);
        size_t count;
        const struct grant *grants = policy_grants_of(grants_policy(statement->session->txn),
                                                      privileges_role_id(txn, role), &count);
        for (size_t i = 0; i < count; i++) {
            struct access_object object = {grants[i].type, sql_txn_database(txn), grants[i].object_id};
            if ((object.type == ON_RELATION || object.type == ON_DATABASE) &&
                strcmp(grants[i].name, object.name) == 0 &&
                !add(statement, (struct policy_change){
                                    .verb = POLICY_REVOKE, .role = role, .object = object, .privileges = MAY_ALL}))
                return false;
        }
    }
    return true;
}

static bool grant_on_named(struct role_statement *statement, const PgQuery__GrantStmt *node, const PgQuery__Node *name,
                           unsigned privileges)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *relation;
    if (name->node_case == PG_QUERY__NODE__NODE_RANGE_VAR)
        return ddl_find_relation(txn, name->range_var, false, &relation, statement->err) &&
               grant_on(statement, node, relation, privileges);
    if (node->objtype == OBJECT_TYPE(DATABASE)) {
        bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, statement->err);
        for (size_t i = 0; ok && i < node->n_grantees; i++)
            ok = grant_on_database(statement, node, name->string->sval, node->grantees[i]->role_spec, privileges);
        return ok;
    }
    uint32_t schema = schema_find_namespace(&txn->names, name->string->sval);
    if (schema == 0) return sql_fail(statement->err, "3F000", "schema \"%s\" does not exist", name->string->sval);
    return (node->objtype == OBJECT_TYPE(SCHEMA) ? grant_on_schema : grant_in_schema)(statement, node, schema,
                                                                                      privileges);
}

/* Nothing is stored for a type or a language, which everybody may use. */
static bool check_usable_exists(struct role_statement *statement, PgQuery__ObjectType kind, const PgQuery__Node *node)
{
    if (kind == OBJECT_TYPE(LANGUAGE)) {
        const char *name = node->string->sval;
        if (strcmp(name, "c") == 0 || strcmp(name, "internal") == 0)
            return sql_fail(statement->err, "42809", "language \"%s\" is not trusted", name);
        return strcmp(name, "sql") == 0 || strcmp(name, "plpgsql") == 0 ||
               sql_fail(statement->err, "42704", "language \"%s\" does not exist", name);
    }
    size_t count = node->list->n_items;
    const char *name = node->list->items[count - 1]->string->sval;
    struct type_use found = schema_find_type(&statement->session->txn->names,
                                             count > 1 ? node->list->items[count - 2]->string->sval : NULL, name);
    if (found.type == TYPE_NONE) return sql_fail(statement->err, "42704", "type \"%s\" does not exist", name);
    if (modifier_is_domain(found.modifier)) return true;
    if (type_is_array(found.type)) return sql_fail(statement->err, "0LP01", "cannot set privileges of array types");
    return kind != OBJECT_TYPE(DOMAIN) || sql_fail(statement->err, "42809", "\"%s\" is not a domain", name);
}

static bool grant_what_all_hold(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    if (!node->is_grant || node->grant_option)
        return sql_unsupported(statement->err, "REVOKE or a grant option on a type or a language");
    bool ok = catalog_refresh(statement->session->txn, statement->err);
    for (size_t i = 0; ok && i < node->n_objects; i++)
        ok = check_usable_exists(statement, node->objtype, node->objects[i]);
    return ok;
}

static bool grant_on_settings(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    struct sql_txn *txn = statement->session->txn;
    bool names_set = node->n_privileges == 0, asks_more = node->n_privileges == 0 || node->grant_option;
    for (size_t i = 0; i < node->n_privileges; i++) {
        const char *word = node->privileges[i]->access_priv->priv_name;
        if (strcmp(word, "set") == 0) names_set = true;
        else if (strcmp(word, "alter system") == 0) asks_more = true;
        else return sql_fail(statement->err, "0LP01", "invalid privilege type %s for parameter", word);
    }
    if (node->is_grant && asks_more)
        return sql_unsupported(statement->err, "granting ALTER SYSTEM, ALL or a grant option on a parameter");
    bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, statement->err) &&
              sql_txn_check_writable(txn, statement->tag, statement->err);
    for (size_t i = 0; ok && names_set && !node->grant_option && i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        const char *role = is_public(grantee) ? "" : role_name(statement, grantee);
        for (size_t k = 0; ok && !is_unlisted_user(statement, role) && k < node->n_objects; k++)
            ok = setting_grant(txn, node->objects[k]->string->sval, role, node->is_grant, statement->err);
    }
    return ok;
}

static bool grant_privileges(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    unsigned privileges;
    statement->tag = node->is_grant ? "GRANT" : "REVOKE";
    if (node->grantor != NULL &&
        strcmp(ddl_role_name(statement->session->txn, node->grantor), sql_txn_user(statement->session->txn)) != 0)
        return sql_fail(statement->err, "0A000", "grantor must be current user");
    if (is_held_by_all(node)) return grant_what_all_hold(statement, node);
    if (node->objtype == OBJECT_TYPE(PARAMETER_ACL)) return grant_on_settings(statement, node);
    bool ok = read_privileges(statement, node, &privileges) && catch_up(statement);
    for (size_t i = 0; ok && i < node->n_objects; i++)
        ok = grant_on_named(statement, node, node->objects[i], privileges);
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
    if ((asked & ~privileges_possible_on((enum object_kind)target.object_kind)) != 0)
        return sql_fail(statement->err, "0LP01", "invalid privilege type for this kind of object");
    for (size_t i = 0; i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        const char *role = is_public(grantee) ? "" : role_name(statement, grantee);
        if (is_unlisted_user(statement, role)) continue;
        target.grant = (struct stored_grant){grantee_id(txn, role), role};
        if (*role != 0 && target.grant.role_id == 0)
            return sql_fail(statement->err, "42704", "role \"%s\" does not exist", role);
        bool inverted = of_routines && *role == 0; /* see struct default_entry */
        if (inverted && target.scope != 0 && node->is_grant && restricts_routines(list))
            return sql_unsupported(statement->err, "a default grant to PUBLIC on the functions of one schema");
        if (inverted && target.scope != 0) continue; /* a schema's defaults only add to those of the database */
        if (*role == 0 && node->grant_option && node->is_grant)
            return sql_fail(statement->err, "0LP01", "grant options can only be granted to roles");
        if (*role == 0 && node->grant_option) continue;
        inverted |= default_is_of_owner(&target);
        if (inverted && node->grant_option && !node->is_grant) continue; /* an owner always has the options */
        if (node->grant_option && node->is_grant && grantee_is_predefined(txn, role))
            return sql_unsupported(statement->err, "a grant option for a predefined role");
        unsigned privileges = inverted ? asked & ~(unsigned)MAY_MAINTAIN
                                       : grant_change_bits((struct grant_change){node->is_grant, node->grant_option,
                                                                                 .privileges = asked});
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
    if (!sql_txn_check_writable(txn, statement->tag, statement->err)) return false;
    if (is_held_by_all(action) && action->is_grant) return true;
    if (is_held_by_all(action)) return sql_unsupported(statement->err, "revoking a default privilege on types");
    for (size_t i = 0; i < node->n_options; i++)
        *(strcmp(node->options[i]->def_elem->defname, "schemas") == 0
              ? &schemas
              : &creators) = node->options[i]->def_elem->arg->list;
    if (!catalog_refresh(txn, statement->err) || !defaults_read(txn, DEFAULT_PRIVILEGES, true, &list, statement->err))
        return false;
    struct default_entry target = {.object_kind = OBJECT_SEQUENCE};
    if (action->objtype == OBJECT_TYPE(TABLE)) target.object_kind = OBJECT_TABLE;
    else if (action->objtype == OBJECT_TYPE(SCHEMA)) target.object_kind = OBJECT_NAMESPACE;
    else if (is_on_routines(action)) target.object_kind = OBJECT_ROUTINE;
    if (target.object_kind == OBJECT_NAMESPACE && schemas != NULL)
        return sql_fail(statement->err, "0LP01", "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS");
    for (size_t s = 0; s < (schemas != NULL ? schemas->n_items : 1); s++) {
        if (schemas != NULL &&
            (target.scope = schema_find_namespace(&txn->names, schemas->items[s]->string->sval)) == 0)
            return sql_fail(statement->err, "3F000", "schema \"%s\" does not exist", schemas->items[s]->string->sval);
        for (size_t c = 0; c < (creators != NULL ? creators->n_items : 1); c++) {
            target.name = creators != NULL ? role_name(statement, creators->items[c]->role_spec) : sql_txn_user(txn);
            if (target.name != NULL && !privileges_include_role(txn, target.name))
                return sql_fail(statement->err, "42501", "permission denied: must be member of role \"%s\"",
                                target.name);
            if (target.name == NULL || !change_defaults(statement, action, target, &list)) return false;
        }
    }
    return defaults_write(txn, DEFAULT_PRIVILEGES, list, statement->err);
}

/* ---- dispatch ---- */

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
           (node->node_case == PG_QUERY__NODE__NODE_GRANT_STMT && !is_on_routines(node->grant_stmt)); /* that is DDL */
}

static bool alter_role(struct role_statement *statement, const PgQuery__AlterRoleStmt *node)
{
    const char *role = role_name(statement, node->role);
    statement->tag = "ALTER ROLE";
    if (!add_options(statement, role, node->options, node->n_options, node->action >= 0)) return false;
    return statement->changes.n != 0 || privileges_role_id(statement->session->txn, role) != 0 ||
           is_unlisted_user(statement, role) || sql_fail(statement->err, "42704", "role \"%s\" does not exist", role);
}

static bool read_statement(struct role_statement *statement, PgQuery__Node *node)
{
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_GRANT_STMT: return grant_privileges(statement, node->grant_stmt);
    case PG_QUERY__NODE__NODE_ALTER_DEFAULT_PRIVILEGES_STMT:
        return alter_default_privileges(statement, node->alter_default_privileges_stmt);
    case PG_QUERY__NODE__NODE_DROP_OWNED_STMT: return drop_owned(statement, node);
    case PG_QUERY__NODE__NODE_CREATEDB_STMT: return create_database(statement, node);
    case PG_QUERY__NODE__NODE_DROPDB_STMT: return drop_database(statement, node);
    case PG_QUERY__NODE__NODE_ALTER_OWNER_STMT:
        statement->tag = "ALTER DATABASE";
        return change_database_owner(statement, node->alter_owner_stmt->object->string->sval,
                                     role_name(statement, node->alter_owner_stmt->newowner));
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

static bool drafts_roles(const struct sql_txn *txn)
{
    return gate_has_feature(data_gate(data_of(txn->data)), FEATURE_ROLE_DRAFTS);
}

/* CREATE and DROP DATABASE take effect at once, with the grants that are part of them. So does a change of a role that is all of its
 * transaction and sets no connection limit, and below FEATURE_ROLE_DRAFTS any. */
static bool waits_for_commit(const struct role_statement *statement, const PgQuery__Node *node)
{
    const struct policy_change *changes = BUF_ITEMS(statement->changes, struct policy_change);
    bool waits = statement->is_transactional && node->node_case != PG_QUERY__NODE__NODE_CREATEDB_STMT &&
                 node->node_case != PG_QUERY__NODE__NODE_DROPDB_STMT;
    const struct sql_txn *txn = statement->session->txn;
    bool is_whole = txn->run->alone && txn->run->depth == 0 && statement->limited_role == NULL;
    if (!is_whole && drafts_roles(txn)) return waits;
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
    if (changes[0].verb == POLICY_CREATE_ROLE && drafts_roles(txn) &&
        !role_drafts_lock_name(txn, changes[0].role, statement->err))
        return false;
    if (waits) {
        st = statement->has_caught_up ? ST_OK : access_catch_up(statement->access, &cause);
        if (st == ST_OK) st = access_draft_add(txn->data, DRAFT_CHANGE, changes, count, &cause);
        return st == ST_OK || failed(statement, st, &cause);
    }
    txn->run->irrevocable = true;
    st = access_change(statement->access, statement->is_authorized ? PRINCIPAL_NODE : data_principal(txn->data),
                       changes, count, &cause);
    if (st == ST_OK && session->transaction.block != BLOCK_NONE)
        sql_txn_notice(txn, "WARNING", "01000", "%s takes effect at once, and ROLLBACK does not undo it",
                       statement->tag);
    return st == ST_OK || failed(statement, st, &cause);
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

static bool warn_of_databases(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    struct sql_txn *txn = statement->session->txn;
    unsigned privileges;
    bool ok = read_privileges(statement, node, &privileges);
    for (size_t i = 0; ok && i < node->n_objects * node->n_grantees; i++) {
        const char *database = node->objects[i / node->n_grantees]->string->sval;
        const PgQuery__RoleSpec *grantee = node->grantees[i % node->n_grantees]->role_spec;
        const char *role = is_public(grantee) ? "" : role_name(statement, grantee);
        if (node->is_grant && (privileges & MAY_ADMINISTER) != 0) warn_made_administrator(txn, role, database);
        if (!node->is_grant && !node->grant_option)
            ok = warn_kept_on_database(txn, role, database, privileges, statement->err);
    }
    return ok;
}

/* Once the policy has the statement's changes. */
static bool warn_of_policy(struct role_statement *statement, const PgQuery__Node *node)
{
    const struct policy_change *changes = BUF_ITEMS(statement->changes, struct policy_change);
    for (size_t i = 0; i < BUF_COUNT(statement->changes, struct policy_change); i++)
        if (changes[i].verb == POLICY_REVOKE && changes[i].object.type == ON_ROLE)
            warn_kept_membership(statement->session->txn, changes[i].role, changes[i].object.name);
    return node->node_case != PG_QUERY__NODE__NODE_GRANT_STMT || node->grant_stmt->objtype != OBJECT_TYPE(DATABASE) ||
           warn_of_databases(statement, node->grant_stmt);
}

bool roles_run(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    PgQuery__Node *node = portal->statement->node;
    struct role_statement statement = {session, data_access(session->engine->options.data), .err = err};
    if (statement.access == NULL && is_about_database(node)) return ddl_run(txn, node, portal->tag, err);
    if (statement.access == NULL) return sql_unsupported(err, "a change of roles without a cluster");
    statement.is_transactional = grants_are_in_catalog(txn);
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
    if (st != ST_OK) return failed(&(struct role_statement){.err = err}, st, &cause);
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
        return user_has_option(session->txn, ROLE_OPTION_CREATEDB) ||
               privileges_check(session->txn, (struct access_object){ON_DATABASE, node->createdb_stmt->dbname},
                                MAY_ADMINISTER, err);
    case PG_QUERY__NODE__NODE_DROPDB_STMT:
        return user_has_option(session->txn, ROLE_OPTION_CREATEDB) ||
               privileges_check(session->txn, (struct access_object){ON_DATABASE, node->dropdb_stmt->dbname},
                                MAY_ADMINISTER, err);
    case PG_QUERY__NODE__NODE_CHECK_POINT_STMT: return privileges_check_database(session->txn, MAY_ADMINISTER, err);
    default: return true;
    }
}
