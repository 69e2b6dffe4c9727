/* predefined_roles.h - PostgreSQL's predefined roles, as grantees.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   they are no roles of the policy. The members of one are those who hold its privileges on the cluster. A role of the
 *            policy that has such a name comes first.
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_ROLES_PREDEFINED_ROLES_H
#define CAIRN_SQL_CATALOG_ROLES_PREDEFINED_ROLES_H

#include "sql/catalog/txn/txn.h"

#define PREDEFINED_ROLE_IDS (UINT64_C(1) << 48) /* plus its oid: its role_id in a stored grant */

/* A restore gives a still higher id to what a dropped role has left behind. */
static inline bool role_id_is_predefined(uint64_t id)
{
    return id > PREDEFINED_ROLE_IDS && id - PREDEFINED_ROLE_IDS <= UINT32_MAX;
}

uint32_t predefined_role_oid(const char *name); /* or 0 */
const char *predefined_role_name(uint32_t oid); /* or NULL */
bool predefined_role_has_member(const struct sql_txn *txn, uint64_t role_id, uint64_t member_id);
/* As privileges_role_id, but also of a predefined role. */
uint64_t grantee_id(const struct sql_txn *txn, const char *name);
static inline bool grantee_is_predefined(const struct sql_txn *txn, const char *name)
{
    return grantee_id(txn, name) > PREDEFINED_ROLE_IDS;
}

#endif
