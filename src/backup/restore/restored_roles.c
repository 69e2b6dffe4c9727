/* restored_roles.c - see restored_roles.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/restore/restored_roles.h"

#include "data/txn/compatible.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/object.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/roles/row_security.h"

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
    /* The roles whose ids are still free come first, and keep them. */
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
        if (role->expiry.is_set)
            add_change(changes, (struct policy_change){POLICY_SET_EXPIRY, role->name, .expiry = role->expiry});
        if (role->bypasses_row_security)
            add_change(changes, (struct policy_change){POLICY_BYPASS_ROW_SECURITY, role->name});
        if (role->inherits_nothing) add_change(changes, (struct policy_change){POLICY_INHERIT_NOTHING, role->name});
        if (role->share.weight != 0)
            add_change(changes, (struct policy_change){POLICY_SET_SHARE, role->name, .share = role->share});
        add_rights(from, role, &rights);
    }
    buf_put_bytes(changes, buf_view(&rights));
    buf_deinit(&rights);
}

/* What a dropped role has left behind must not pass to a role of the cluster that happens to have its name and id. */
static void renumber(struct role_renumbering roles, const char *name, uint64_t *id)
{
    if (*id == 0 || role_id_is_predefined(*id)) return;
    const struct role *old = policy_role(roles.from, *id), *restored = policy_role_named(roles.to, bytes_str(name));
    if (old == NULL || strcmp(old->name, name) != 0) *id = ID_OF_NO_ROLE;
    else if (restored != NULL) *id = restored->id;
}

bool restored_roles_are_in_row(struct bytes key)
{
    if (key.n != sizeof(struct catalog_key)) return false;
    return get_be32(key.p) == PREFIX_OBJECT ||
           (get_be32(key.p) == PREFIX_DEFAULTS && get_be32(key.p + 4) <= DEFAULT_DATABASE_GRANTS);
}

static void renumber_defaults(struct role_renumbering roles, struct bytes value, struct buf *out)
{
    struct arena arena = {0};
    struct default_list list = defaults_decode(&arena, value);
    for (size_t i = 0; i < list.count; i++) {
        struct default_entry *entry = &list.entries[i];
        uint64_t creator_id = default_creator_id(entry);
        renumber(roles, entry->grant.role_name, &entry->grant.role_id);
        renumber(roles, entry->name, &creator_id);
        if (creator_id != 0) default_set_creator_id(&arena, entry, creator_id);
    }
    defaults_encode(list, out);
    arena_deinit(&arena);
}

/* A restrictive policy must also hold for a role that is created only after the restore, so it goes by the name until then. */
static void forget_absent_roles(struct role_renumbering roles, struct relation *policy)
{
    for (size_t i = policy->grant_count; i-- > 0;)
        if (policy->grants[i].role_id != ID_OF_NO_ROLE &&
            policy_role_named(roles.to, bytes_str(policy->grants[i].role_name)) == NULL)
            OBJECT_REMOVE(policy->grants, policy->grant_count, i);
}

static bool renumber_object(struct role_renumbering roles, struct bytes value, struct buf *out)
{
    struct relation *object = object_decode(value);
    if (object == NULL) return false;
    for (size_t i = 0; i < object->grant_count; i++)
        renumber(roles, object->grants[i].role_name, &object->grants[i].role_id);
    if (object->policy != NULL && object->policy->restrictive) forget_absent_roles(roles, object);
    if (object->routine != NULL) renumber(roles, object->routine->owner, &object->routine->owner_role);
    if (compatible_since(value) != 0) compatible_note_put(out, compatible_since(value)); /* a marker's hash covers it */
    object_encode(object, out);
    object_unref(object);
    return true;
}

bool restored_roles_go_by_name(struct bytes key, struct bytes value, struct buf *out)
{
    struct relation *object = get_be32(key.p) == PREFIX_OBJECT && value.n != 0 ? object_decode(value) : NULL;
    if (object == NULL) {
        buf_put_bytes(out, value);
        return get_be32(key.p) != PREFIX_OBJECT || value.n == 0;
    }
    if (object->policy == NULL) {
        buf_put_bytes(out, value);
    } else {
        role_references_clear(object);
        if (compatible_since(value) != 0) compatible_note_put(out, compatible_since(value));
        object_encode(object, out);
    }
    object_unref(object);
    return true;
}

bool restored_roles_renumber(struct role_renumbering roles, struct bytes key, struct bytes value, struct buf *out)
{
    if (get_be32(key.p) == PREFIX_OBJECT) return value.n == 0 || renumber_object(roles, value, out);
    renumber_defaults(roles, value, out);
    return true;
}
