/* as_owner.h - runs code that an object's owner has chosen, with that owner's rights.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   without it, an administrator who rebuilds an index, refreshes a view or subscribes to a table would lend its own
 *            rights to the owner's functions. An object that has no owner's grant leaves the current user as it is.
 * Threading: the transaction's fiber. */
#ifndef CAIRN_SQL_STORAGE_AS_OWNER_H
#define CAIRN_SQL_STORAGE_AS_OWNER_H

#include "sql/catalog/txn.h"

struct owner_scope {
    bool is_entered; /* the user has changed */
    struct principal invoker;
    char user[SQL_NAME_MAX + 1];
    size_t undo_count, deferred_bytes;
};

/* Whatever it returns, owner_scope_leave must follow. */
bool owner_scope_enter(struct owner_scope *scope, struct sql_txn *txn, const struct relation *object,
                       struct sql_error *err);
/* Changes back, and undoes the owner's settings. If `ok` is false, it returns false and leaves the error as it is. */
bool owner_scope_leave(const struct owner_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err);

/* For the action of a foreign key, which changes the table as its owner. What its triggers set or defer stays. A table that has
 * no owner belongs to the administrators, so the user that logged in acts for them if it is one. owner_role_leave must follow. */
bool owner_role_enter(struct owner_scope *scope, struct sql_txn *txn, const struct relation *table,
                      struct sql_error *err);
bool owner_role_leave(const struct owner_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err);

#endif
