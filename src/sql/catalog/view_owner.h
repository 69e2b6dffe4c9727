/* view_owner.h - runs users' code for a continuous view with the rights of the view's owner.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a view's job has the rights of the node. The functions of its query, the checks of the domains that it casts to, and the
 *            expressions of its indexes must not get them.
 * Threading: the transaction's fiber. */
#ifndef CAIRN_SQL_CATALOG_VIEW_OWNER_H
#define CAIRN_SQL_CATALOG_VIEW_OWNER_H

#include "sql/catalog/txn.h"

struct view_owner_scope {
    bool is_entered; /* the user has changed */
    struct principal invoker;
    char user[NAME_BYTES_MAX + 1];
    size_t undo_count;
};

/* Whatever it returns, view_owner_leave must follow. */
bool view_owner_enter(struct view_owner_scope *scope, struct sql_txn *txn, const struct relation *view,
                      struct sql_error *err);
/* Changes back, and undoes the owner's settings. If `ok` is false, it returns false and leaves the error as it is. */
bool view_owner_leave(const struct view_owner_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err);

#endif
