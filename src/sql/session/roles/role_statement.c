/* role_statement.c - see role_statement.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/roles/role_statement.h"

#include "data/access/draft.h"
#include "data/access/role_options.h"
#include "sql/catalog/roles/connect_grants.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/ddl/ddl.h"
#include "sql/ddl/rights/listed_changes.h"

bool role_statement_add(struct role_statement *statement, struct policy_change change)
{
    if (BUF_COUNT(statement->changes, struct policy_change) == GRANTS_MAX)
        return sql_fail(statement->err, "54000", "a statement can change at most %d grants", GRANTS_MAX);
    buf_put(&statement->changes, &change, sizeof change);
    return true;
}

bool role_statement_fail(struct role_statement *statement, enum status st, const struct error *cause)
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

bool role_spec_is_public(const PgQuery__RoleSpec *role)
{
    return role->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC;
}

const char *role_spec_name(struct role_statement *statement, const PgQuery__RoleSpec *role)
{
    if (!role_spec_is_public(role)) return ddl_role_name(statement->session->txn, role);
    sql_error_set(statement->err, "42704", "role \"public\" does not exist");
    return NULL;
}

bool user_has_role_option(struct sql_txn *txn, const char *option)
{
    return data_principal(txn->data).only_database == NULL &&
           role_has_option(grants_policy(txn), privileges_role_id(txn, sql_txn_user(txn)), option);
}

bool role_statement_administers(struct role_statement *statement)
{
    struct sql_error ignored;
    return privileges_check_cluster(statement->session->txn, MAY_ADMINISTER, &ignored);
}

bool role_statement_catch_up(struct role_statement *statement)
{
    struct sql_txn *txn = statement->session->txn;
    struct error cause;
    if (!catalog_refresh(txn, statement->err)) return false;
    statement->has_caught_up = role_statement_administers(statement);
    enum status st = statement->has_caught_up ? access_catch_up(statement->access, &cause) : ST_OK;
    return st == ST_OK || role_statement_fail(statement, st, &cause);
}

bool role_is_unlisted_user(struct role_statement *statement, const char *role)
{
    struct sql_txn *txn = statement->session->txn;
    return !access_is_locked(statement->access) && privileges_role_id(txn, role) == 0 &&
           strcmp(role, sql_settings_get(txn->settings, "cairn.login", NULL)) == 0;
}

bool role_statement_check_exists(struct role_statement *statement, const char *role)
{
    return privileges_role_id(statement->session->txn, role) != 0 || role_is_unlisted_user(statement, role) ||
           strcmp(role, ADMINISTRATORS_NAME) == 0 ||
           sql_fail(statement->err, "42704", "role \"%s\" does not exist", role);
}

unsigned role_holds_in_policy(struct role_statement *statement, const char *role, struct access_object object)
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

bool role_let_connect(struct role_statement *statement, const char *role, const char *database)
{
    struct access_object object = {ON_DATABASE, database};
    bool is_implied;
    if (!connect_is_implied(statement->session->txn, database, &is_implied, statement->err)) return false;
    return !is_implied || (role_holds_in_policy(statement, role, object) & MAY_CONNECT) != 0 ||
           role_is_unlisted_user(statement, role) || grantee_is_predefined(statement->session->txn, role) ||
           role_statement_add(
               statement,
               (struct policy_change){.verb = POLICY_GRANT, .role = role, .object = object, .privileges = MAY_CONNECT});
}
