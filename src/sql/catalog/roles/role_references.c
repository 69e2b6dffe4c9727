/* role_references.c - see role_references.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/role_references.h"

#include <inttypes.h>
#include <stdlib.h>

#include "router/gate/gate.h"
#include "sql/catalog/object.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"

uint64_t role_id_to_record(const struct sql_txn *txn, const char *name)
{
    bool records = gate_cluster_version(data_gate(data_of(txn->data))) >= FEATURE_ROLE_REFERENCES;
    return records ? privileges_role_id(txn, name) : 0;
}

/* A grant without privileges would be removed, so it has one that no object knows. */
void role_references_add(struct relation *object, const char *name, uint64_t role_id)
{
    if (role_id == 0 || role_reference_id(object, name) != 0) return;
    struct stored_grant reference = {role_id, object_text(object, name), MAY_CONNECT, NULL, ROLE_REFERENCE_COLUMN};
    *OBJECT_APPEND(object, object->grants, object->grant_count) = reference;
}

void role_references_clear(struct relation *object)
{
    for (size_t i = object->grant_count; i-- > 0;)
        if (grant_is_role_reference(&object->grants[i])) OBJECT_REMOVE(object->grants, object->grant_count, i);
}

/* An owner's grant serves as a reference too. */
uint64_t role_reference_id(const struct relation *object, const char *name)
{
    for (size_t i = 0; i < object->grant_count; i++) {
        const struct stored_grant *grant = &object->grants[i];
        if ((grant_is_role_reference(grant) || (grant->privileges & MAY_OWN) != 0) &&
            strcmp(grant->role_name, name) == 0)
            return grant->role_id;
    }
    return 0;
}

bool role_reference_is_stale(const struct sql_txn *txn, const struct relation *object, const char *name)
{
    uint64_t role_id = role_reference_id(object, name);
    return role_id != 0 && role_id != privileges_role_id(txn, name);
}

const char *object_living_owner(const struct sql_txn *txn, const struct relation *object)
{
    return object->owner == NULL || role_reference_is_stale(txn, object, object->owner) ? NULL : object->owner;
}

uint64_t default_creator_id(const struct default_entry *entry)
{
    return entry->object_kind != 0 ? strtoull(entry->value, NULL, 10) : 0;
}

void default_set_creator_id(struct arena *arena, struct default_entry *entry, uint64_t role_id)
{
    ASSERT(entry->object_kind != 0);
    if (role_id != 0) entry->value = arena_printf(arena, "%" PRIu64, role_id);
}

bool default_creator_is_stale(const struct sql_txn *txn, const struct default_entry *entry)
{
    uint64_t role_id = default_creator_id(entry);
    return role_id != 0 && role_id != privileges_role_id(txn, entry->name);
}
