/* database_grants.h - two grants on a database that give less than its levels do. policy.c applies them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a level on a database covers all tables of the SQL database and all collections of the MongoDB database of that name.
 *            PostgreSQL's owner of a database and MongoDB's roles must not give that much, so each has a form of its own.
 * Threading: pure. */
#ifndef CAIRN_DATA_ACCESS_DATABASE_GRANTS_H
#define CAIRN_DATA_ACCESS_DATABASE_GRANTS_H

#include "base/cluster_version.h"
#include "data/access/policy.h"

/* A privilege of a grant on a database, which says nothing about the relations in it. This number is stored. */
enum { MAY_OWN_DATABASE = 128 };

/* The object id of a grant on the collections of a database. It is stored. Such a grant gives nothing in SQL's database. */
#define GRANT_ON_COLLECTIONS (UINT64_MAX - 2)

/* What a reader or writer of documents asks for. A grant on the whole database covers it too. */
static inline struct access_object collections_of(const char *database)
{
    return (struct access_object){ON_DATABASE, database, GRANT_ON_COLLECTIONS};
}

static inline bool grant_is_on_collections(const struct grant *grant)
{
    return grant->object_id == GRANT_ON_COLLECTIONS;
}

/* As object_type_name, for an object with this id. */
static inline const char *granted_object_name(enum object_type type, uint64_t id)
{
    return id == GRANT_ON_COLLECTIONS ? "collections" : object_type_name(type);
}

#endif
