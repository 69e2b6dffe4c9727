/* restored_roles.h - how a backup's roles join those of the cluster that it is restored into.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_RESTORED_ROLES_H
#define CAIRN_BACKUP_RESTORED_ROLES_H

#include "data/access/policy.h"

/* Appends the `struct policy_change`s that add the roles of `from` to `existing`; they borrow from `from`. A role whose name exists
 * is left as it is, so that whoever runs the restore keeps the login. `kept` gets a list of those names, unless it is NULL. */
void restored_roles_plan(const struct policy *from, const struct policy *existing, struct buf *changes,
                         struct buf *kept);

#endif
