/* connection_limits.h - CONNECTION LIMIT of roles and databases.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a limit counts the clients of PostgreSQL's protocol on all nodes that are up. It is an entry among the stored settings
 *            (catalog/roles/defaults.h). As in PostgreSQL it does not bind administrators of the cluster, and two clients that ask for
 *            the last place at once may both be refused.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SESSION_ROLES_CONNECTION_LIMITS_H
#define CAIRN_SQL_SESSION_ROLES_CONNECTION_LIMITS_H

#include "sql/catalog/roles/defaults.h"
#include "sql/session/session_internal.h"

/* Reads the option's number, and checks that it can be stored. -1 is no limit. */
bool connection_limit_read(const PgQuery__DefElem *option, int32_t *out, struct sql_error *err);
bool connection_limit_set_role(struct sql_txn *txn, const char *role, int32_t limit, struct sql_error *err);

bool connection_limit_is_altered(const PgQuery__Node *node); /* ALTER DATABASE with this option alone */
bool connection_limit_alter_database(struct sql_txn *txn, const PgQuery__AlterDatabaseStmt *node,
                                     struct sql_error *err);

/* At the start of a session. Fails with 53300. */
bool connection_limits_check(struct sql_session *session, struct default_list settings, struct sql_error *err);
void connection_limits_put_client(const struct sql_session *session, struct buf *out); /* answers ASK_CLIENTS */

#endif
