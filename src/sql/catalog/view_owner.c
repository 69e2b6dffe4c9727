/* view_owner.c - changes to the owner of a continuous view, and back.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/view_owner.h"

#include "sql/catalog/privileges.h"

bool view_owner_enter(struct view_owner_scope *scope, struct sql_txn *txn, const struct relation *view,
                      struct sql_error *err)
{
    *scope = (struct view_owner_scope){.invoker = data_principal(txn->data), .undo_count = txn->settings->undo_count};
    if (!privileges_are_enforced(txn)) return true;
    uint64_t role = view->owner != NULL ? privileges_role_id(txn, view->owner) : 0;
    if (role == 0) {
        sql_error_set(err, "42501", "continuous view \"%s\" has no owner to run its functions as", view->name);
        return sql_hint(err, "Give it one with ALTER MATERIALIZED VIEW and OWNER TO.");
    }
    scope->is_entered = true;
    memcpy(scope->user, txn->names.user, sizeof scope->user);
    return privileges_become(txn, privileges_lent_by(txn, role), view->owner, err);
}

bool view_owner_leave(const struct view_owner_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err)
{
    struct sql_error ignored;
    if (!scope->is_entered) return ok;
    sql_settings_roll_back(txn->settings, scope->undo_count);
    return privileges_become(txn, scope->invoker, scope->user, ok ? err : &ignored) && ok;
}
