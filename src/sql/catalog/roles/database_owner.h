/* database_owner.h - what the owner of a database may do with it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   as in PostgreSQL, the owner may alter, copy and drop the database, and owns its schema `public`. It has no rights on
 *            what other roles own there. The policy says who has these rights (data/access/database_grants.h), and an entry of
 *            DEFAULT_DATABASE_GRANTS says whom the catalogs name. An owner from before FEATURE_DATABASE_GRANTS has the level `admin`.
 * Threading: one shard. Nothing here waits.
 * Errors:    42501. */
#ifndef CAIRN_SQL_CATALOG_ROLES_DATABASE_OWNER_H
#define CAIRN_SQL_CATALOG_ROLES_DATABASE_OWNER_H

#include "data/access/database_grants.h"
#include "sql/catalog/roles/privileges.h"

/* Marks of the owner's entry. This number is stored. */
enum { OWNS_WITHOUT_LEVEL = 1 << 13, DATABASE_OWNER_MARKS = MAY_OWN | OWNS_WITHOUT_LEVEL };

/* What the policy gives on the database to the role of that entry. */
static inline unsigned database_owner_privileges(const struct stored_grant *owner)
{
    return (owner->privileges & OWNS_WITHOUT_LEVEL) != 0 ? MAY_OWN_DATABASE | MAY_CONNECT : MAY_ALL;
}

/* The current user must own or administer the database. */
bool database_check_owner(struct sql_txn *txn, const char *name, struct sql_error *err);
/* Grants go by name. So an owner who renames, copies or brings back a database could open the tables of others in it, by choosing a
 * name on which some role has a level. This fails in that case, unless the current user administers `from`. */
bool database_check_new_name(struct sql_txn *txn, const char *from, const char *to, struct sql_error *err);

#endif
