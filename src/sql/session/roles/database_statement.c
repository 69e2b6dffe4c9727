/* database_statement.c - the grants and owners of databases, and what CREATE and DROP DATABASE change in them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/role_options.h"
#include "document/collection.h"
#include "document/lost_collections.h"
#include "router/gate/gate.h"
#include "sql/catalog/databases/dropped_databases.h"
#include "sql/catalog/roles/connect_grants.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/catalog/roles/role_drafts.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/ddl/ddl.h"
#include "sql/ddl/rights/listed_changes.h"
#include "sql/session/commands/database_clients.h"
#include "sql/session/commands/database_rename.h"
#include "sql/session/commands/database_reset.h"
#include "sql/session/roles/role_statement.h"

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

static bool change_public_connect(struct role_statement *statement, const char *name, bool is_grant)
{
    if (is_grant) return store_on_database(statement, name, "", 0, CONNECT_ONLY_BY_GRANT);
    return !gate_has_feature(data_gate(data_of(statement->session->txn->data)), FEATURE_CLOSED_DATABASES) ||
           store_on_database(statement, name, "", CONNECT_ONLY_BY_GRANT, 0);
}

bool database_statement_grant(struct role_statement *statement, const PgQuery__GrantStmt *node, const char *name,
                              const PgQuery__RoleSpec *grantee, unsigned privileges)
{
    const char *role = role_spec_is_public(grantee) ? "" : role_spec_name(statement, grantee);
    unsigned stored = privileges & ~(unsigned)MAY_ALL;
    struct policy_change listed = {.verb = node->is_grant ? POLICY_GRANT : POLICY_REVOKE,
                                   .role = role,
                                   .object = {ON_DATABASE, name},
                                   .privileges = privileges & MAY_ALL};
    if (role_is_unlisted_user(statement, role) || (node->grant_option && !node->is_grant)) return true;
    if (node->grant_option && !privileges_role_administers(statement->session->txn, role))
        return sql_unsupported(statement->err, "WITH GRANT OPTION on a database");
    if (*role == 0 && node->is_grant && listed.privileges != 0 && access_is_locked(statement->access))
        return sql_unsupported(statement->err, "a grant of CONNECT or ALL on a database to PUBLIC");
    if (listed.privileges != 0 && grantee_is_predefined(statement->session->txn, role))
        return sql_unsupported(statement->err, "CONNECT or ALL on a database for a predefined role");
    if (node->is_grant && !database_open(statement->session->txn, name, &(struct sql_database *){0}, statement->err))
        return false;
    if (*role != 0 && listed.privileges != 0 && !role_statement_add(statement, listed)) return false;
    if (*role == 0 && (privileges & MAY_CONNECT) != 0 && !change_public_connect(statement, name, node->is_grant))
        return false;
    if (!node->is_grant && (privileges & MAY_CONNECT) != 0 &&
        !listed_end_connect(statement->session->txn, role, name, statement->err))
        return false;
    if (stored == 0) return true;
    if (node->is_grant)
        return store_on_database(statement, name, role, stored, 0) &&
               (*role == 0 || role_let_connect(statement, role, name));
    return store_on_database(statement, name, role,
                             *role == 0 && (stored & MAY_CREATE_TEMPORARY) != 0 ? TEMPORARY_REVOKED : 0u, stored);
}

/* *out_owner has no name if the database has no owner, or does not exist. */
static bool find_database_owner(struct sql_txn *txn, const char *name, uint32_t *out_oid,
                                struct stored_grant *out_owner, struct sql_error *err)
{
    struct sql_database *database;
    struct default_list list;
    *out_owner = (struct stored_grant){0};
    if (!database_open(txn, name, &database, err)) return strcmp(err->sqlstate, "3D000") == 0;
    *out_oid = database->oid;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &list, err)) return false;
    const struct stored_grant *owner = defaults_database_owner(txn, list, *out_oid);
    if (owner != NULL) *out_owner = *owner;
    return true;
}

struct collection_search {
    struct doc_context context;
    uint32_t table;
    const char *database;
    bool found;
};

enum collections_sought { LIVE_COLLECTIONS, ALSO_DROPPED_COLLECTIONS /* that an undo can bring back */ };

static enum status search_collections(struct data_session *data, void *ctx, struct error *err)
{
    struct collection_search *search = ctx;
    doc_clear_error(&search->context);
    search->found = collection_list(&search->context, search->table, search->database).count != 0;
    return doc_status(&search->context, err);
}

/* A grant on a database also covers MongoDB's database of that name. */
static bool has_collections(struct sql_txn *txn, const char *name, enum collections_sought sought, bool *out,
                            struct sql_error *err)
{
    *out = false;
    if (strchr(name, '.') != NULL) return true;
    struct data_session *data = data_session_open(txn->engine->options.data, PRINCIPAL_NODE);
    struct collection_search search = {{.session = data, .caller = txn->data, .budget = sql_txn_budget(txn)},
                                       .database = name};
    enum status st = data_internal_table_open(data, DOCUMENT_TABLE, &search.table, &txn->data_error);
    if (st == ST_OK) st = txn_run(data, TXN_REPEATABLE_READ, search_collections, &search, &txn->data_error);
    if (st == ST_OK && !search.found && sought == ALSO_DROPPED_COLLECTIONS) {
        search.found = lost_collections_exist(&search.context, search.table, name);
        st = doc_status(&search.context, &txn->data_error);
    }
    data_session_close(data);
    arena_deinit(&search.context.arena);
    *out = search.found;
    return st == ST_NOT_FOUND || sql_txn_ok(txn, st, err);
}

/* CREATEDB gives a grant on the name, so nothing may go by that name yet. */
static bool check_name_is_free(struct sql_txn *txn, const char *name, enum collections_sought sought,
                               struct sql_error *err)
{
    bool taken;
    if (strcmp(name, "template0") == 0 || strcmp(name, "template1") == 0)
        return sql_fail(err, "42P04", "database \"%s\" already exists", name);
    if (!has_collections(txn, name, sought, &taken, err)) return false;
    if (!taken) return true;
    sql_error_set(err, "42P04", "database \"%s\" already exists, with MongoDB's collections", name);
    return sought == ALSO_DROPPED_COLLECTIONS &&
           sql_detail(err, "Dropped ones count while an undo can bring them back.");
}

/* Below FEATURE_DATABASE_GRANTS, the owner is an administrator. */
static unsigned marks_of_new_owner(const struct sql_txn *txn)
{
    bool has_feature = gate_cluster_version(data_gate(data_of(txn->data))) >= FEATURE_DATABASE_GRANTS;
    return has_feature ? DATABASE_OWNER_MARKS : MAY_OWN;
}

/* What an owner loses with its database. `held` is its grant in the policy. Revoking CONNECT would also take a level `admin` that
 * it was given apart from that. */
static unsigned lost_by_owner(const struct stored_grant *owner, unsigned held)
{
    unsigned given = database_owner_privileges(owner);
    return given != MAY_ALL && (held & MAY_ADMINISTER) != 0 ? MAY_OWN_DATABASE : given;
}

/* An owner who stays keeps the level that an earlier release has given it, and with that what it has created. */
static bool store_database_owner(struct role_statement *statement, const char *name, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    struct policy_change change = {.verb = POLICY_REVOKE, .object = {ON_DATABASE, name}};
    unsigned own_grants = MAY_CREATE | MAY_CREATE_TEMPORARY;
    uint64_t role_id = privileges_role_id(txn, role);
    struct sql_database *database;
    struct default_list list;
    if (!database_open(txn, name, &database, statement->err) ||
        !defaults_read(txn, DEFAULT_DATABASE_GRANTS, true, &list, statement->err))
        return false;
    for (size_t i = 0; i < list.count; i++) {
        struct stored_grant *old = &list.entries[i].grant;
        if (list.entries[i].scope != database->oid || (old->privileges & MAY_OWN) == 0) continue;
        change.role = old->role_name;
        unsigned given = database_owner_privileges(old),
                 held = role_holds_in_policy(statement, change.role, change.object);
        if (old->role_id == role_id && (held & given) == given) return true;
        change.privileges = lost_by_owner(old, held);
        old->privileges &= ~(DATABASE_OWNER_MARKS | own_grants);
        if (privileges_role_exists(txn, old) && !role_statement_add(statement, change)) return false;
    }
    if (role_id == 0) return defaults_write(txn, DEFAULT_DATABASE_GRANTS, list, statement->err);
    struct stored_grant *owner =
        &defaults_entry(txn, &list, (struct default_entry){database->oid, {role_id, role}, .name = ""})->grant;
    owner->privileges |= marks_of_new_owner(txn);
    if ((owner->privileges & OWNS_WITHOUT_LEVEL) != 0) owner->privileges |= own_grants;
    change = (struct policy_change){POLICY_GRANT, role, .object = change.object,
                                    .privileges = database_owner_privileges(owner)};
    return defaults_write(txn, DEFAULT_DATABASE_GRANTS, list, statement->err) &&
           (privileges_role_administers(txn, role) || role_statement_add(statement, change));
}

/* Whoever has an owner's rights may name itself, as dumps do. That changes nothing. */
static bool check_new_owner(struct role_statement *statement, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    return role_statement_catch_up(statement) && role_statement_check_exists(statement, role) &&
           (strcmp(role, sql_txn_user(txn)) == 0 || strcmp(role, ADMINISTRATORS_NAME) == 0 ||
            role_statement_administers(statement) ||
            sql_fail(statement->err, "42501",
                     "permission denied: only an administrator of the cluster gives a database to another role"));
}

bool database_statement_set_owner(struct role_statement *statement, const char *name, const char *role)
{
    if (role == NULL || !database_check_owner(statement->session->txn, name, statement->err) ||
        !check_new_owner(statement, role))
        return false;
    return !role_statement_administers(statement) || store_database_owner(statement, name, role);
}

bool database_statement_create(struct role_statement *statement, PgQuery__Node *node)
{
    const PgQuery__CreatedbStmt *create = node->createdb_stmt;
    struct sql_txn *txn = statement->session->txn;
    const char *owner = NULL;
    char tag[COMMAND_TAG_BYTES];
    struct sql_error ignored;
    statement->tag = "CREATE DATABASE";
    /* A rename whose node has failed must first take its grants away from the name. */
    if (!sql_txn_ok(txn, role_drafts_catch_up(data_of(txn->data), &txn->data_error), statement->err)) return false;
    for (size_t i = 0; i < create->n_options; i++)
        if (strcmp(create->options[i]->def_elem->defname, "owner") == 0)
            owner = project_role_name(txn, option_text(create->options[i]->def_elem, &txn->arena));
    bool by_option = user_has_role_option(txn, ROLE_OPTION_CREATEDB) &&
                     !privileges_check(txn, (struct access_object){ON_DATABASE, create->dbname}, MAY_ADMINISTER,
                                       &ignored);
    if (by_option && owner == NULL) owner = arena_strdup(&txn->arena, sql_txn_user(txn));
    if (by_option && !privileges_include_role(txn, owner))
        return sql_fail(statement->err, "42501", "permission denied: must be member of role \"%s\"", owner);
    if (!by_option && owner != NULL && !check_new_owner(statement, owner)) return false;
    if (by_option && !check_name_is_free(txn, create->dbname, ALSO_DROPPED_COLLECTIONS, statement->err)) return false;
    if (!ddl_run(txn, node, tag, statement->err)) return database_reset_counts_as_created(txn, create, statement->err);
    if (owner == NULL) return true;
    txn->run->irrevocable = true;
    statement->is_authorized = by_option;
    return sql_txn_restart(txn, statement->err) &&
           (!by_option || dropped_databases_reserve(txn, create->dbname, owner, statement->err)) &&
           (by_option ? store_database_owner : database_statement_set_owner)(statement, create->dbname, owner);
}

bool database_statement_rename(struct role_statement *statement, const char *from, const char *to)
{
    struct sql_txn *txn = statement->session->txn;
    struct sql_error *err = statement->err;
    bool is_shared;
    statement->tag = "ALTER DATABASE";
    if (!sql_txn_check_alone(txn, "ALTER DATABASE RENAME", err) || !sql_txn_check_writable(txn, statement->tag, err) ||
        !role_statement_catch_up(statement) || !database_check_owner(txn, from, err) ||
        !database_check_new_name(txn, from, to, err))
        return false;
    struct sql_error refusal;
    bool takes_name = !privileges_check(txn, (struct access_object){ON_DATABASE, to}, MAY_ADMINISTER, &refusal);
    if (takes_name && !user_has_role_option(txn, ROLE_OPTION_CREATEDB)) {
        *err = refusal;
        return false;
    }
    if (strchr(to, '*') != NULL || strchr(from, '*') != NULL) /* a grant on it would be one on a prefix */
        return sql_unsupported(err, "renaming a database from or to a name with an asterisk");
    if (!check_name_is_free(txn, to, takes_name ? ALSO_DROPPED_COLLECTIONS : LIVE_COLLECTIONS, err) ||
        !has_collections(txn, from, LIVE_COLLECTIONS, &is_shared, err))
        return false;
    if (is_shared)
        return sql_fail(err, "55006", "database \"%s\" shares its name and its grants with MongoDB's collections",
                        from);
    return database_rename(txn, from, to, takes_name, err);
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

/* An undo gives the owner its grant again. So an owner from whom that was revoked is none once the database is dropped. */
static bool forget_revoked_owner(struct role_statement *statement, uint32_t oid)
{
    struct sql_txn *txn = statement->session->txn;
    struct default_list list;
    txn->run->irrevocable = true;
    if (!sql_txn_restart(txn, statement->err) ||
        !defaults_read(txn, DEFAULT_DATABASE_GRANTS, true, &list, statement->err))
        return false;
    struct stored_grant *owner = defaults_database_owner(txn, list, oid);
    if (owner != NULL) owner->privileges &= ~(unsigned)DATABASE_OWNER_MARKS;
    return defaults_write(txn, DEFAULT_DATABASE_GRANTS, list, statement->err);
}

/* What the drop itself would refuse is not waited for, and ends no session. `oid` is 0 if the database does not exist. */
static bool drop_without_clients(struct sql_txn *txn, PgQuery__Node *node, uint32_t oid, struct sql_error *err)
{
    const PgQuery__DropdbStmt *drop = node->dropdb_stmt;
    char tag[COMMAND_TAG_BYTES];
    bool is_reset = database_is_reset_by_drop(txn, drop->dbname);
    if ((oid < OID_FIRST_USER && !is_reset) || oid == txn->database->oid) return ddl_run(txn, node, tag, err);
    if (!sql_txn_check_alone(txn, "DROP DATABASE", err) || !sql_txn_check_writable(txn, "DROP DATABASE", err) ||
        !database_check_no_subscriptions(txn, drop->dbname, oid, false, err))
        return false;
    bool is_forced = drop->n_options != 0; /* the grammar has no other option */
    if (is_forced) database_clients_end(txn, drop->dbname, oid);
    else if (!database_clients_await(txn, drop->dbname, oid, DOWN_NODES_ARE_LEFT_OUT, err)) return false;
    if (is_reset) return database_reset(txn, drop->dbname, err);
    if (!ddl_run(txn, node, tag, err)) return false;
    database_clients_end(txn, drop->dbname, oid); /* the next statement of one that this misses fails */
    return true;
}

/* An owner with the level `admin` who drops the database itself keeps that level, like any other administrator. */
static bool take_from_owner(struct role_statement *statement, struct access_object database, uint32_t oid,
                            struct stored_grant owner)
{
    struct sql_txn *txn = statement->session->txn;
    unsigned given = database_owner_privileges(&owner),
             held = role_holds_in_policy(statement, owner.role_name, database);
    struct policy_change change = {POLICY_REVOKE, owner.role_name, .object = database,
                                   .privileges = lost_by_owner(&owner, held)};
    bool stays = given == MAY_ALL && strcmp(owner.role_name, sql_txn_user(txn)) == 0;
    bool was_revoked = (held & given) != given && !privileges_role_administers(txn, owner.role_name);
    return (!was_revoked || forget_revoked_owner(statement, oid)) &&
           (stays || held == 0 || role_statement_add(statement, change));
}

bool database_statement_drop(struct role_statement *statement, PgQuery__Node *node)
{
    struct sql_txn *txn = statement->session->txn;
    struct policy_change change = {POLICY_REVOKE, arena_strdup(&txn->arena, sql_txn_user(txn)),
                                   .object = {ON_DATABASE, node->dropdb_stmt->dbname}, .privileges = MAY_ALL};
    statement->tag = "DROP DATABASE";
    if (!database_check_owner(txn, change.object.name, statement->err))
        return drop_absent(statement, node->dropdb_stmt);
    struct stored_grant owner;
    uint32_t oid = 0;
    bool gives_up = user_has_role_option(txn, ROLE_OPTION_CREATEDB) &&
                    (role_holds_in_policy(statement, change.role, change.object) & MAY_ADMINISTER) != 0;
    bool still_used = false;
    if (!find_database_owner(txn, change.object.name, &oid, &owner, statement->err) ||
        (gives_up &&
         !has_collections(txn, change.object.name, ALSO_DROPPED_COLLECTIONS, &still_used, statement->err)) ||
        !drop_without_clients(txn, node, oid, statement->err))
        return false;
    if (database_is_reset_by_drop(txn, change.object.name)) return true; /* it keeps its owner and its grants */
    statement->is_authorized = true; /* only grants on the dropped database are taken */
    if (gives_up && !still_used && !role_statement_add(statement, change)) return false;
    return owner.role_name == NULL || take_from_owner(statement, change.object, oid, owner);
}
