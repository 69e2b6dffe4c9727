/* connect_grants.h - keeps CONNECT with its database, although the policy has it under the database's name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a drop leaves these grants, so that an undo or a restore finds them. They are taken away before another database gets the
 *            name, so a failure in between opens nothing. Levels are not touched: `cairn user` gives those to a name on purpose.
 * Threading: the session's fiber. The changes take effect at once. */
#ifndef CAIRN_SQL_CATALOG_ROLES_CONNECT_GRANTS_H
#define CAIRN_SQL_CATALOG_ROLES_CONNECT_GRANTS_H

#include "sql/catalog/txn/txn.h"

/* In PUBLIC's entry among the grants on a database, after REVOKE CONNECT FROM PUBLIC: other grants no longer bring CONNECT with them.
 * No privilege on a database has this bit. It is stored. */
enum { CONNECT_ONLY_BY_GRANT = 1 << 10 };

/* Takes the grants from a name, unless a database has it. If `heir` is not NULL, the database of that name gets them. */
bool connect_grants_release(struct sql_txn *txn, const char *name, const char *heir, struct sql_error *err);
enum status connect_grants_release_in(struct data_session *s, const char *name, const char *heir, struct error *err);
/* Whether a grant in or on that database also lets its role connect. */
bool connect_is_implied(struct sql_txn *txn, const char *database, bool *out, struct sql_error *err);

#endif
