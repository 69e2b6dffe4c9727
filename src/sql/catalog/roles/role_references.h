/* role_references.h - which role a name in a definition means.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a row policy, an object's owner and default privileges name their roles. A role can be dropped without a look at every
 *            database, so each also records the role's id, and a later role of that name gets nothing of them. An object keeps these
 *            references among its stored grants, where a restore renumbers them. A name without one means whoever has the name.
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_ROLES_ROLE_REFERENCES_H
#define CAIRN_SQL_CATALOG_ROLES_ROLE_REFERENCES_H

#include "base/cluster_version.h"
#include "sql/catalog/roles/defaults.h"

/* A reference is a grant on a column that no table has, so it gives nothing. These numbers are stored. */
enum { ROLE_REFERENCE_COLUMN = INT16_MIN };
#define ID_OF_NO_ROLE UINT64_MAX

static inline bool grant_is_role_reference(const struct stored_grant *grant)
{
    return grant->column == ROLE_REFERENCE_COLUMN;
}

/* The id to record for a name: 0 if it is no role's, or below the feature. */
uint64_t role_id_to_record(const struct sql_txn *txn, const char *name);
/* These two change an object that is being edited. The id 0 adds nothing. */
void role_references_add(struct relation *object, const char *name, uint64_t role_id);
void role_references_clear(struct relation *object);
uint64_t role_reference_id(const struct relation *object, const char *name); /* 0: none is recorded */
/* Whether the role that the object means by this name has been dropped. */
bool role_reference_is_stale(const struct sql_txn *txn, const struct relation *object, const char *name);
/* NULL if the object has no owner, or that role has been dropped. */
const char *object_living_owner(const struct sql_txn *txn, const struct relation *object);

/* Default privileges have the id of the role that creates the objects as their value, in decimal. */
uint64_t default_creator_id(const struct default_entry *entry); /* 0: none is recorded */
void default_set_creator_id(struct arena *arena, struct default_entry *entry, uint64_t role_id);
bool default_creator_is_stale(const struct sql_txn *txn, const struct default_entry *entry);

#endif
