/* listed_grants.h - the grants on relations that imply CONNECT and USAGE, and that `cairn user list` shows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a grant is *listed* if an administrator of the cluster gave a role SELECT, INSERT, UPDATE or DELETE on a relation that
 *             had no owner. It is stored with its relation like any other, and has marks that say what it implies. Releases
 *             before 0.4.0 stored it as an entry of the cluster's policy.
 * Invariants: the policy's entries for a relation count until the relation has GRANTS_MOVED, and never afterwards. That mark is
 *             stored together with their copies. So a grant counts in exactly one place at any moment, a move can stop anywhere, and
 *             an entry that is left in the policy can't revive a grant that was revoked after the move.
 * Threading:  the session's fiber. Only the calls that take `err` block. */
#ifndef CAIRN_SQL_CATALOG_ROLES_LISTED_GRANTS_H
#define CAIRN_SQL_CATALOG_ROLES_LISTED_GRANTS_H

#include "sql/catalog/roles/privileges.h"

/* Marks among the privileges of a stored grant, in the places of grant options that do not exist. These numbers are stored. */
enum {
    GRANT_LISTED = 1 << 16,
    IMPLIES_CONNECT = 1 << 22, /* see data/access/implied_connect.h */
    IMPLIES_USAGE = 1 << 23,   /* on its schema. Only earlier releases gave it: see session/roles/grant_renewal.h */
    LISTED_MARKS = GRANT_LISTED | IMPLIES_CONNECT | IMPLIES_USAGE,
    GRANTS_MOVED = 1 << 30 /* in a grant to PUBLIC */
};

const struct policy *grants_policy(const struct sql_txn *txn); /* with the transaction's own changes; never NULL */
bool listed_grants_are_moved(const struct relation *object);
void listed_grants_put_links(const struct relation *object, struct buf *out); /* for links_of_object */

/* The next relation on which the role itself has a stored grant with this mark; NULL at the end. *after_oid begins as 0. For
 * IMPLIES_USAGE, only the relations of one schema count. */
const struct relation *listed_grant_next(struct sql_names *names, const struct role *role, unsigned mark,
                                         uint32_t namespace_oid, uint32_t *after_oid);
/* The relation of this database that an entry of the policy is a grant on; NULL if there is none. */
const struct relation *listed_entry_relation(const struct sql_txn *txn, const struct grant *entry);

/* A relation whose grant gives the role, or one that it inherits from, USAGE on the schema; or NULL. */
const struct relation *listed_grant_implying_usage(struct sql_txn *txn, uint64_t role_id, uint32_t namespace_oid);
/* For a role that the policy lets connect to this database: whether it still has the grant that this may rest on. */
bool listed_grants_let_connect(const struct sql_txn *txn, uint64_t role_id);
/* Fails if the principal's CONNECT has ended with its last listed grant. With `refresh`, it does not trust the shard's view. */
bool listed_grants_check_connect(struct sql_txn *txn, bool refresh, struct sql_error *err);

#endif
