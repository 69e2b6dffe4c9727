/* restored_roles.h - how a backup's roles join those of the cluster that it is restored into.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_RESTORE_RESTORED_ROLES_H
#define CAIRN_BACKUP_RESTORE_RESTORED_ROLES_H

#include "data/access/policy.h"

/* Appends the `struct policy_change`s that add the roles of `from` to `existing`; they borrow from `from`. A role whose name exists
 * is left as it is, so that whoever runs the restore keeps the login. `kept` gets a list of those names, unless it is NULL. */
void restored_roles_plan(const struct policy *from, const struct policy *existing, struct buf *changes,
                         struct buf *kept);

/* SQL's definitions name a role by its id and its name, and a restored role keeps only its name for certain. */
struct role_renumbering {
    const struct policy *from, *to;
};
bool restored_roles_are_in_row(struct bytes key); /* of a database's own table */
/* Appends such a row's value with the roles' new ids. Returns false if it can't be decoded. */
bool restored_roles_renumber(struct role_renumbering roles, struct bytes key, struct bytes value, struct buf *out);
/* Likewise for a table that is restored alone. DDL gives it its owner, grants and row policies by name, so a policy loses its ids. */
bool restored_roles_go_by_name(struct bytes key, struct bytes value, struct buf *out);

#endif
