/* implied_connect.h - the policy's part of the CONNECT that a grant on a SQL relation implies. policy.c implements it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   grants on relations are in SQL's catalog, which this layer can't read. The policy has one
 *            entry for each role and database instead: ON_RELATION with the id 0. policy_privileges counts it as CONNECT, and SQL then
 *            looks whether the role still has such a grant (sql/catalog/roles/listed_grants.h). The entry goes by the database's name, so it
 *            can be revoked from any database, and the copy of a template is closed although it has the template's grants.
 * Threading: pure. */
#ifndef CAIRN_DATA_ACCESS_IMPLIED_CONNECT_H
#define CAIRN_DATA_ACCESS_IMPLIED_CONNECT_H

#include "data/access/policy.h"

/* The entry's privileges. These numbers are stored. */
enum {
    CONNECT_IMPLIED = 1,
    CONNECT_REVOKED = 64 /* outweighs the other, and the grants on relations that the policy still has */
};

static inline struct access_object implied_connect_entry(const char *database)
{
    return (struct access_object){ON_RELATION, database, 0};
}

enum connect_right { CONNECT_NEVER, CONNECT_WHILE_GRANTED, CONNECT_ALWAYS };

/* These three do not count the roles that the role is a member of. */
enum connect_right policy_own_connect(const struct policy *policy, uint64_t role_id, const char *database);
unsigned policy_own_privileges(const struct policy *policy, uint64_t role_id, struct access_object object);
/* Its entries of type ON_RELATION for a database, by id. */
const struct grant *policy_own_relations(const struct policy *policy, uint64_t role_id, const char *database,
                                         size_t *out_count);
/* The role itself, and then those whose privileges it has without SET ROLE. Returns how many. */
size_t policy_inherited_roles(const struct policy *policy, uint64_t role_id, uint64_t out[ROLE_REACH_MAX + 1]);

#endif
