/* listed_changes.h - what GRANT and REVOKE do to listed grants (sql/catalog/roles/listed_grants.h), and their move out of the policy.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   all of it is part of the caller's transaction. The caller has checked that the user may make the change. */
#ifndef CAIRN_SQL_DDL_RIGHTS_LISTED_CHANGES_H
#define CAIRN_SQL_DDL_RIGHTS_LISTED_CHANGES_H

#include "sql/catalog/roles/listed_grants.h"

/* Stores the policy's entries for a relation with it. Does nothing if there are none, or if that has been done. */
bool listed_move(struct sql_txn *txn, uint32_t oid, struct sql_error *err);
/* The same for the relations that a role has entries for, in one schema or with 0 in all. */
bool listed_move_for_role(struct sql_txn *txn, const char *role, uint32_t namespace_oid, struct sql_error *err);
/* Has the commit remove the entries of all relations of this database that have taken them over. */
bool listed_forget_moved(struct sql_txn *txn, struct sql_error *err);

/* Before a role gets a listed grant. */
bool listed_imply_connect(struct sql_txn *txn, const char *role, struct sql_error *err);
/* After these, the listed grants that the role has now no longer imply the privilege. */
bool listed_end_connect(struct sql_txn *txn, const char *role, const char *database, struct sql_error *err);
bool listed_end_usage(struct sql_txn *txn, const char *role, uint32_t namespace_oid, struct sql_error *err);

#endif
