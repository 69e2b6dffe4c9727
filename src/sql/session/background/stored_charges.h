/* stored_charges.h - which objects of a SQL database count against a share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an object counts for the roles that have its owner's rights, whoever writes to it. Those include the administrators of
 *            the database, who could otherwise give their objects away. An object without an owner of its own also counts for each
 *            role that may add data to it: by a grant, or through a parent table, a view or a SECURITY DEFINER routine.
 * Threading: a fiber. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_STORED_CHARGES_H
#define CAIRN_SQL_SESSION_BACKGROUND_STORED_CHARGES_H

#include "sql/catalog/txn/txn.h"

struct storage_account {
    uint64_t share_id;
    bool has_everything; /* it is a project's; else … */
    struct map roles;    /* … the ids of the roles whose objects count */
    uint64_t bytes;
    struct stored_objects *objects; /* gets what the bytes are of; may be NULL */
};

/* Appends a const struct relation * for each such object of the transaction's schema. */
bool stored_charges_list(struct sql_txn *txn, const struct storage_account *account, struct buf *out,
                         struct sql_error *err);
bool stored_charges_include(struct sql_txn *txn, const struct storage_account *account,
                            const struct relation *large_object);

#endif
