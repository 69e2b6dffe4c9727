/* privileges.h - the grants that SQL statements need.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   puts SQL's objects into the terms of data/access, which decides.
 * Errors:    42501 for a missing privilege. */
#ifndef CAIRN_QUERY_CATALOG_PRIVILEGES_H
#define CAIRN_QUERY_CATALOG_PRIVILEGES_H

#include "data/access/access.h"
#include "query/catalog/description.h"

/* The privilege in the grants of a routine. The administrators of its database have it without one. */
enum { MAY_EXECUTE = MAY_ADMINISTER };

/* Opens the database to the transaction, if its principal may connect. */
bool privileges_connect(struct sql_txn *txn, struct sql_error *err);
/* Storage asks this for each table that it opens, whatever the protocol. A writer may read, as it must find the rows that
 * it changes. */
bool privileges_check_open(struct sql_txn *txn, const struct relation *relation, bool writes, struct sql_error *err);
bool privileges_check(struct sql_txn *txn, struct access_object object, unsigned privileges, struct sql_error *err);
bool privileges_check_database(struct sql_txn *txn, unsigned privileges, struct sql_error *err);
bool privileges_check_cluster(struct sql_txn *txn, unsigned privileges, struct sql_error *err);
bool relation_holds_cql_rows(struct sql_txn *txn, const struct relation *relation);
/* Whether the table has row-level security, and the current user is not exempt from it. */
bool privileges_under_policies(const struct sql_txn *txn, const struct relation *table);
/* The same for the owner of a view that reads the table. */
bool privileges_view_under_policies(const struct sql_txn *txn, const struct relation *view,
                                    const struct relation *table);
/* Whether it administers the cluster. Without users in the cluster, every name that is no role does. */
bool privileges_role_administers(const struct sql_txn *txn, const char *role);
/* For a caller that applies policies, or touches no row. */
bool privileges_check_grants(struct sql_txn *txn, const struct relation *relation, unsigned privileges,
                             struct sql_error *err);
/* Also fails if the user is under the table's policies. */
bool privileges_check_relation(struct sql_txn *txn, const struct relation *relation, unsigned privileges,
                               struct sql_error *err);
bool privileges_check_query(struct sql_txn *txn, const struct query_description *description, struct sql_error *err);
bool privileges_check_execute(struct sql_txn *txn, const struct relation *routine, struct sql_error *err);
bool privileges_check_nextval(struct sql_txn *txn, const struct relation *sequence, struct sql_error *err);
/* May the user read or write it in any way? Everybody may read the system's relations. */
bool privileges_hold_any(const struct sql_txn *txn, const struct relation *relation);
/* Whether grants matter: the cluster has users, or the session has used SET ROLE. */
bool privileges_are_enforced(const struct sql_txn *txn);
/* What a user, or "public", may do. Without users in the cluster, the session's user may do everything. */
unsigned privileges_of_user(struct sql_txn *txn, const char *user, struct access_object object);
bool privileges_user_is_member(const struct sql_txn *txn, const char *user, const char *role);
bool privileges_check_set_role(struct sql_txn *txn, const char *role, struct sql_error *err);
/* The id of the role that has this name, or 0. */
uint64_t privileges_role_id(const struct sql_txn *txn, const char *name);
bool privileges_role_exists(const struct sql_txn *txn, const struct stored_grant *grant);
struct access_object privileges_object(const struct sql_txn *txn, const struct relation *relation);

#endif
