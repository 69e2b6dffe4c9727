/* grant_warnings.h - tells the client where a GRANT does more than it says, or a REVOKE less.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each function looks at the privileges as the statement has left them. The role "" is PUBLIC. */
#ifndef CAIRN_SQL_DDL_RIGHTS_GRANT_WARNINGS_H
#define CAIRN_SQL_DDL_RIGHTS_GRANT_WARNINGS_H

#include "sql/ddl/rights/grants.h"

struct role;

/* After a REVOKE: if one of its roles still has one of the privileges, names the grant that gives it. */
void warn_kept_on_object(struct sql_txn *txn, const PgQuery__GrantStmt *node, uint32_t oid, struct grant_change change);
/* It also names the roles that have lost their objects by ceasing to be administrators. */
bool warn_kept_on_database(struct sql_txn *txn, const char *role, const char *database, unsigned privileges,
                           struct sql_error *err);
void warn_kept_membership(struct sql_txn *txn, const char *member, const char *group);

void warn_exempt_from_policies(struct sql_txn *txn, const struct relation *table);

/* The statements that replace the level which `holder` has on this database by what GRANT ALL gives. `role` is the holder, or
 * inherits from it, and keeps what it has created. */
const char *lesser_grant(struct sql_txn *txn, const char *role, const char *holder);
/* For a role that PostgreSQL would subject to the table's policies, and that is exempt because it administers the database: the
 * statements that end this, in the statement's arena. Otherwise NULL. */
const char *exemption_remedy(struct sql_txn *txn, const struct role *role, const struct relation *table);
/* Whether only its grants on relations let the role connect to the database. */
bool connect_is_only_implied(const struct sql_txn *txn, uint64_t role_id, const char *database);
/* The relation whose grant is all that gives the role USAGE on the schema; or NULL. */
const struct relation *usage_is_only_implied(struct sql_txn *txn, const char *role, const struct relation *schema);

#endif
