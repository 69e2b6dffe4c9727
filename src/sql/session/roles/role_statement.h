/* role_statement.h - one statement that may change the policy: of roles, of grants, or of databases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   these functions change the catalog themselves, and only gather the changes of the policy. roles.c then applies those,
 *            at once or with the commit.
 * Threading: the session's fiber. Calls may block.
 * Errors:    a call that fails has set the statement's `err`. */
#ifndef CAIRN_SQL_SESSION_ROLES_ROLE_STATEMENT_H
#define CAIRN_SQL_SESSION_ROLES_ROLE_STATEMENT_H

#include "sql/session/session_internal.h"

#define OBJECT_TYPE(kind) PG_QUERY__OBJECT_TYPE__OBJECT_##kind

struct role_statement {
    struct sql_session *session;
    struct access *access;
    struct buf changes; /* of struct policy_change */
    const char *tag;
    bool is_authorized; /* the changes follow from CREATEDB, which access_change does not know of */
    bool has_caught_up; /* with the policy */
    struct sql_error *err;
    const char *limited_role; /* not NULL: it gets this connection limit, once it exists */
    int32_t connection_limit;
};

/* ---- role_statement.c ---- */

bool role_statement_add(struct role_statement *statement, struct policy_change change);
bool role_statement_fail(struct role_statement *statement, enum status st, const struct error *cause);
bool role_spec_is_public(const PgQuery__RoleSpec *role);
/* NULL, with an error, for PUBLIC. */
const char *role_spec_name(struct role_statement *statement, const PgQuery__RoleSpec *role);
bool user_has_role_option(struct sql_txn *txn, const char *option);
bool role_statement_administers(struct role_statement *statement);
/* A user that was just made through another node must be known. */
bool role_statement_catch_up(struct role_statement *statement);
/* In a cluster without users, the session's user may do everything, and is no role that could be given more. */
bool role_is_unlisted_user(struct role_statement *statement, const char *role);
bool role_statement_check_exists(struct role_statement *statement, const char *role); /* or is that user: 42704 */
/* What the cluster's policy gives to the role itself. */
unsigned role_holds_in_policy(struct role_statement *statement, const char *role, struct access_object object);
/* A stored grant does not let its role connect, as one in the policy does. */
bool role_let_connect(struct role_statement *statement, const char *role, const char *database);

/* ---- grant_statement.c ---- */

bool grant_is_on_routines(const PgQuery__GrantStmt *node);
bool grant_statement_run(struct role_statement *statement, const PgQuery__GrantStmt *node);
bool grant_statement_alter_defaults(struct role_statement *statement, const PgQuery__AlterDefaultPrivilegesStmt *node);
bool grant_statement_warn_of_databases(struct role_statement *statement, const PgQuery__GrantStmt *node);

/* ---- database_statement.c ---- */

/* CONNECT is in the policy. CREATE and TEMPORARY are stored. */
bool database_statement_grant(struct role_statement *statement, const PgQuery__GrantStmt *node, const char *name,
                              const PgQuery__RoleSpec *grantee, unsigned privileges);
bool database_statement_set_owner(struct role_statement *statement, const char *name, const char *role);
/* The grants that name the database follow it. */
bool database_statement_rename(struct role_statement *statement, const char *from, const char *to);
bool database_statement_create(struct role_statement *statement, PgQuery__Node *node);
/* Grants on a database go by its name and outlast it, so that its administrator can create it again. An administrator with CREATEDB
 * does not need that, and would gather a grant for each scratch database. Nor does an owner keep its grant: it would own the next
 * database of that name. */
bool database_statement_drop(struct role_statement *statement, PgQuery__Node *node);

#endif
