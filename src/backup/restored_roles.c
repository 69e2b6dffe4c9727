/* restored_roles.c - see restored_roles.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/restored_roles.h"

static void add_change(struct buf *changes, struct policy_change change) { buf_put(changes, &change, sizeof change); }

/* The grants and keys of a role, once all roles exist. */
static void add_rights(const struct policy *from, const struct role *role, struct buf *changes)
{
    size_t count;
    const struct grant *grants = policy_grants_of(from, role->id, &count);
    for (size_t i = 0; i < count; i++)
        add_change(changes, (struct policy_change){POLICY_GRANT, role->name,
                                                   .object = {grants[i].type, grants[i].name, grants[i].object_id},
                                                   .label = grants[i].label, .privileges = grants[i].privileges});
    for (size_t i = 0; role->can_log_in && i < from->key_count; i++)
        if (from->keys[i].role_id == role->id)
            add_change(changes, (struct policy_change){POLICY_ADD_KEY, role->name, .key = from->keys[i]});
}

void restored_roles_plan(const struct policy *from, const struct policy *existing, struct buf *changes,
                         struct buf *kept)
{
    struct buf rights = {0};
    /* SQL's objects name their owners and grantees by id too. So the roles whose ids are still free come first, and keep them. */
    size_t first = 0;
    while (first < from->role_count && from->roles[first].id <= existing->last_role_id) first++;
    for (size_t i = 0; i < from->role_count; i++) {
        const struct role *role = &from->roles[(first + i) % from->role_count];
        if (policy_role_named(existing, bytes_str(role->name)) != NULL) {
            if (kept != NULL) buf_printf(kept, "%s%s", kept->n != 0 ? ", " : "", role->name);
            continue;
        }
        add_change(changes, (struct policy_change){POLICY_CREATE_ROLE, role->name, .object.id = role->id});
        add_change(changes, (struct policy_change){POLICY_SET_LOGIN, role->name, .can_log_in = role->can_log_in});
        add_change(changes, (struct policy_change){POLICY_SET_PASSWORD, role->name, .password = role->password});
        if (role->bypasses_row_security)
            add_change(changes, (struct policy_change){POLICY_BYPASS_ROW_SECURITY, role->name});
        if (role->inherits_nothing) add_change(changes, (struct policy_change){POLICY_INHERIT_NOTHING, role->name});
        add_rights(from, role, &rights);
    }
    buf_put_bytes(changes, buf_view(&rights));
    buf_deinit(&rights);
}
