/* privileges.h - the grants that SQL statements need, and the statements that change roles and grants.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   puts SQL's objects into the terms of data/access, which decides. A statement that is not named here needs
 *            admin on its database.
 * Errors:    42501 for a missing privilege. */
#ifndef CAIRN_QUERY_SESSION_PRIVILEGES_H
#define CAIRN_QUERY_SESSION_PRIVILEGES_H

#include "data/access/access.h"
#include "query/exec/query.h"

struct portal;

bool privileges_check_database(struct sql_session *session, unsigned privileges, struct sql_error *err);
bool privileges_check_cluster(struct sql_session *session, unsigned privileges, struct sql_error *err);
bool privileges_check_relation(struct sql_session *session, const struct relation *relation, unsigned privileges,
                               struct sql_error *err);
bool privileges_check_query(struct sql_session *session, const struct query_description *description,
                            struct sql_error *err);
bool privileges_check_nextval(struct sql_session *session, const struct relation *sequence, struct sql_error *err);
bool privileges_check_utility(struct sql_session *session, const PgQuery__Node *node, struct sql_error *err);
struct access_object privileges_object(const struct sql_session *session, const struct relation *relation);

/* roles.c: CREATE, ALTER and DROP ROLE, GRANT and REVOKE. They are not part of the transaction. */
bool roles_handles(const PgQuery__Node *node);
bool roles_run(struct sql_session *session, struct portal *portal, struct sql_error *err);

#endif
