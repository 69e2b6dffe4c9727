/* grants.c - the grants that are stored with a relation, and default privileges.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/ddl/grants.h"

#include "query/catalog/privileges.h"
#include "query/catalog/routine.h"
#include "query/ddl/ddl_internal.h"

static size_t find_grant(const struct relation *object, struct stored_grant grant)
{
    size_t at = 0;
    while (at < object->grant_count &&
           (object->grants[at].role_id != grant.role_id || strcmp(object->grants[at].role_name, grant.role_name) != 0))
        at++;
    return at;
}

void grants_change(struct relation *object, struct stored_grant grant, bool add)
{
    size_t at = find_grant(object, grant);
    if (at == object->grant_count) {
        object->grants = object_grow(object, object->grants, object->grant_count++, sizeof grant);
        object->grants[at] = (struct stored_grant){grant.role_id, object_text(object, grant.role_name)};
    }
    unsigned *privileges = &object->grants[at].privileges;
    *privileges = add ? *privileges | grant.privileges : *privileges & ~grant.privileges;
    if (*privileges == 0) object->grants[at] = object->grants[--object->grant_count];
}

bool grants_change_stored(struct sql_txn *txn, uint32_t oid, struct stored_grant grant, bool add, struct sql_error *err)
{
    const struct relation *object = schema_object(&txn->names, oid);
    size_t at = find_grant(object, grant);
    unsigned held = at < object->grant_count ? object->grants[at].privileges : 0;
    if ((held & grant.privileges) == (add ? grant.privileges : 0)) return true;
    if (!ddl_require_version_3(&(struct ddl){.txn = txn, .err = err}, "a grant to PUBLIC") ||
        !sql_txn_check_writable(txn, "GRANT", err) || !catalog_lock(txn, object, DATA_EXCLUSIVE, err))
        return false;
    struct relation *copy = object_copy(object);
    grants_change(copy, grant, add);
    bool ok = catalog_store(txn, copy, err);
    object_unref(copy);
    return ok;
}

static bool take_defaults(struct ddl *ddl, struct relation *object)
{
    struct default_list list;
    if (!defaults_read(ddl->txn, DEFAULT_PRIVILEGES, false, &list, ddl->err)) return false;
    for (size_t i = 0; i < list.count; i++) {
        const struct default_entry *entry = &list.entries[i];
        if ((entry->scope == 0 || entry->scope == object->namespace_oid) &&
            strcmp(entry->name, sql_txn_user(ddl->txn)) == 0 &&
            entry->object_kind == (char)(object->kind == OBJECT_VIEW ? OBJECT_TABLE : object->kind) &&
            privileges_role_exists(ddl->txn, &entry->grant))
            grants_change(object, entry->grant, true);
    }
    return true;
}

bool grants_take_defaults(struct ddl *ddl, struct relation *object)
{
    return object->temporary ||
           (object->kind != OBJECT_TABLE && object->kind != OBJECT_VIEW && object->kind != OBJECT_SEQUENCE) ||
           take_defaults(ddl, object);
}

bool grants_take_routine_defaults(struct ddl *ddl, struct relation *object)
{
    struct stored_grant revoked = {0, "", MAY_EXECUTE}; /* see struct default_entry */
    if (!take_defaults(ddl, object)) return false;
    object->routine->restricted = find_grant(object, revoked) < object->grant_count;
    grants_change(object, revoked, false);
    return true;
}
