/* prefix_grants.h - grants on all objects of a type whose names begin alike. policy.c applies them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   such a grant has a name like "app-*", and the object id GRANT_ON_PREFIX. The name alone is not enough: a user who creates a
 *            database gets a grant on its name, and must not get more by calling it "*". Among a role's grants these follow those on the
 *            cluster, which every check looks up anyway. So a role that has none needs no further search.
 * Threading: pure. */
#ifndef CAIRN_DATA_ACCESS_PREFIX_GRANTS_H
#define CAIRN_DATA_ACCESS_PREFIX_GRANTS_H

#include "data/access/database_grants.h"

#define GRANT_ON_PREFIX (UINT64_MAX - 1) /* stored; no relation or role has this id */
enum { ROLE_PREFIX_GRANTS_MAX = 256 };

static inline bool grant_is_on_prefix(const struct grant *grant) { return grant->object_id == GRANT_ON_PREFIX; }

/* Whether the grant is on all of this name, or on a prefix of it. */
static inline bool grant_covers(const struct grant *grant, enum object_type type, const char *name)
{
    if (grant->type != type || name == NULL || grant_is_on_collections(grant)) return false;
    return (grant_is_on_prefix(grant) ? strncmp(grant->name, name, strcspn(grant->name, "*"))
                                      : strcmp(grant->name, name)) == 0;
}

/* What an administrator means by a name that may end with '*'. */
static inline struct access_object object_or_prefix(enum object_type type, const char *name)
{
    size_t length = strlen(name);
    return (struct access_object){type, name, length != 0 && name[length - 1] == '*' ? GRANT_ON_PREFIX : 0};
}

#endif
