/* as_owner.c - changes to an object's owner, and back.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/as_owner.h"

#include <stdio.h>

#include "sql/catalog/privileges.h"
#include "sql/storage/storage.h"

bool owner_scope_enter(struct owner_scope *scope, struct sql_txn *txn, const struct relation *object,
                       struct sql_error *err)
{
    const struct stored_grant *owner = privileges_owner_grant(object);
    scope->is_entered = false;
    if (owner == NULL) return true;
    if (!data_principal(txn->data).is_node && strcmp(owner->role_name, sql_txn_user(txn)) == 0) return true;
    if (!privileges_role_exists(txn, owner))
        return sql_fail(err, "42704", "the owner of \"%s\" no longer exists", object->name);
    *scope = (struct owner_scope){true, data_principal(txn->data), .undo_count = txn->settings->undo_count,
                                  .deferred_bytes = txn->storage->deferred_triggers.n};
    snprintf(scope->user, sizeof scope->user, "%s", sql_txn_user(txn));
    return privileges_become(txn, privileges_lent_by(txn, owner->role_id), owner->role_name, err);
}

bool owner_scope_leave(const struct owner_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err)
{
    if (!scope->is_entered) return ok;
    if (ok && txn->storage->deferred_triggers.n > scope->deferred_bytes) /* it would fire with the invoker's rights */
        ok = sql_fail(err, "42501", "cannot fire deferred trigger within security-restricted operation");
    sql_settings_roll_back(txn->settings, scope->undo_count);
    return owner_role_leave(scope, txn, ok, err);
}

bool owner_role_enter(struct owner_scope *scope, struct sql_txn *txn, const struct relation *table,
                      struct sql_error *err)
{
    const struct stored_grant *grant = privileges_owner_grant(table);
    const char *owner = table->owner != NULL ? table->owner : sql_settings_get(txn->settings, "cairn.login", NULL);
    uint64_t role_id = table->owner != NULL ? privileges_role_id(txn, owner) : 0;
    scope->is_entered = false;
    if (owner == NULL || strcmp(owner, sql_txn_user(txn)) == 0) return true;
    bool exists = role_id != 0 ? grant == NULL || grant->role_id == role_id
                               : table->owner == NULL && privileges_role_administers(txn, owner);
    if (!exists) return true; /* and so lends no rights */
    *scope = (struct owner_scope){true, data_principal(txn->data)};
    snprintf(scope->user, sizeof scope->user, "%s", sql_txn_user(txn));
    return privileges_become(txn, role_id != 0 ? privileges_lent_by(txn, role_id) : scope->invoker, owner, err);
}

bool owner_role_leave(const struct owner_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err)
{
    struct sql_error ignored;
    return (!scope->is_entered || privileges_become(txn, scope->invoker, scope->user, ok ? err : &ignored)) && ok;
}
