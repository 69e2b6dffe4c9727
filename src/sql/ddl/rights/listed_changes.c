/* listed_changes.c - see listed_changes.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/rights/listed_changes.h"

#include "data/access/draft.h"
#include "data/access/implied_connect.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/txn/txn.h"
#include "sql/ddl/rights/grants.h"

static bool keep_up(struct sql_txn *txn, const struct policy_change *changes, size_t count, struct sql_error *err)
{
    return sql_txn_ok(txn, access_draft_add(txn->data, DRAFT_UPKEEP, changes, count, &txn->data_error), err);
}

/* ---- the move ---- */

/* Returns whether the policy has entries for the object. If `copy` is not NULL, it gets them as stored grants. */
static bool copy_entries(struct sql_txn *txn, const struct relation *object, struct relation *copy)
{
    const struct policy *policy = grants_policy(txn);
    struct access_object listed = privileges_object(txn, object);
    bool any = false;
    for (const struct role *role = policy->roles; role < policy->roles + policy->role_count; role++) {
        unsigned privileges = policy_own_privileges(policy, role->id, listed);
        any |= privileges != 0;
        privileges &= privileges_all_on(object->kind) & MAY_WRITE;
        if (copy != NULL && privileges != 0)
            grants_change(copy, (struct stored_grant){role->id, role->name, privileges | LISTED_MARKS}, true);
    }
    return any;
}

bool listed_move(struct sql_txn *txn, uint32_t oid, struct sql_error *err)
{
    const struct relation *object = schema_object(&txn->names, oid);
    if (object == NULL || listed_grants_are_moved(object) || !copy_entries(txn, object, NULL)) return true;
    if (!sql_txn_check_writable(txn, "GRANT", err) || !catalog_lock_grants(txn, object, err) ||
        !sql_txn_ok(txn, access_catch_up(data_access(data_of(txn->data)), &txn->data_error), err))
        return false;
    struct relation *copy = object_copy(object);
    copy_entries(txn, object, copy);
    grants_change(copy, (struct stored_grant){0, "", GRANTS_MOVED}, true);
    bool ok = catalog_store_grants(txn, copy, err);
    object_unref(copy);
    return ok;
}

bool listed_move_for_role(struct sql_txn *txn, const char *role, uint32_t namespace_oid, struct sql_error *err)
{
    size_t count, found = 0;
    const struct grant *entries = policy_own_relations(grants_policy(txn), privileges_role_id(txn, role),
                                                       sql_txn_database(txn), &count);
    uint32_t *oids = ARENA_ARRAY(&txn->arena, uint32_t, count); /* a move blocks, and the policy may change then */
    for (size_t i = 0; i < count; i++) {
        const struct relation *object = listed_entry_relation(txn, &entries[i]);
        if (object != NULL && (namespace_oid == 0 || object->namespace_oid == namespace_oid))
            oids[found++] = object->oid;
    }
    for (size_t i = 0; i < found; i++)
        if (!listed_move(txn, oids[i], err)) return false;
    return true;
}

bool listed_forget_moved(struct sql_txn *txn, struct sql_error *err)
{
    const struct policy *policy = grants_policy(txn);
    const char *database = sql_txn_database(txn);
    struct buf changes = {0};
    for (const struct role *role = policy->roles; role < policy->roles + policy->role_count; role++) {
        size_t count, before = changes.n;
        const struct grant *entries = policy_own_relations(policy, role->id, database, &count);
        const char *name = count != 0 ? arena_strdup(&txn->arena, role->name) : NULL;
        struct policy_change change = {POLICY_REVOKE, name, .privileges = MAY_ALL};
        for (size_t i = 0; i < count; i++) {
            const struct relation *object = listed_entry_relation(txn, &entries[i]);
            change.object = (struct access_object){ON_RELATION, database, entries[i].object_id};
            if (object != NULL && listed_grants_are_moved(object)) buf_put(&changes, &change, sizeof change);
        }
        change = (struct policy_change){POLICY_GRANT, name, .object = implied_connect_entry(database),
                                        .privileges = CONNECT_IMPLIED};
        if (changes.n != before) buf_put(&changes, &change, sizeof change);
    }
    bool ok = keep_up(txn, BUF_ITEMS(changes, struct policy_change), BUF_COUNT(changes, struct policy_change), err);
    buf_deinit(&changes);
    return ok;
}

/* ---- what the grants imply ---- */

/* `namespace_oid` is 0 for IMPLIES_CONNECT. */
static bool remove_mark(struct sql_txn *txn, const char *name, unsigned mark, uint32_t namespace_oid,
                        struct sql_error *err)
{
    const struct role *found = policy_role_named(grants_policy(txn), bytes_str(name));
    if (found == NULL) return true;
    struct role role = *found;
    struct bulk_revocation revocation = {namespace_oid, 0, mark, name};
    bool ok = sql_txn_check_writable(txn, "REVOKE", err) && listed_move_for_role(txn, name, namespace_oid, err) &&
              past_grants_note(txn, revocation, err);
    const struct relation *object;
    for (uint32_t after = 0;
         ok && (object = listed_grant_next(&txn->names, &role, mark, namespace_oid, &after)) != NULL;) {
        if (!catalog_lock_grants(txn, object, err)) return false;
        struct relation *copy = object_copy(object);
        grants_change(copy, (struct stored_grant){role.id, name, mark}, false);
        ok = catalog_store_grants(txn, copy, err);
        object_unref(copy);
    }
    return ok;
}

bool listed_end_usage(struct sql_txn *txn, const char *role, uint32_t namespace_oid, struct sql_error *err)
{
    return remove_mark(txn, role, IMPLIES_USAGE, namespace_oid, err);
}

/* The grants may be in another database, which this transaction can't change. So they keep their marks. */
bool listed_end_connect(struct sql_txn *txn, const char *role, const char *database, struct sql_error *err)
{
    struct policy_change change = {POLICY_GRANT, role, .object = implied_connect_entry(database),
                                   .privileges = CONNECT_REVOKED};
    size_t count;
    policy_own_relations(grants_policy(txn), privileges_role_id(txn, role), database, &count);
    return count == 0 || keep_up(txn, &change, 1, err);
}

/* After a REVOKE, only the new grant implies CONNECT again. So the earlier ones lose their marks now. */
bool listed_imply_connect(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    struct access_object entry = implied_connect_entry(sql_txn_database(txn));
    uint64_t role_id = privileges_role_id(txn, role);
    unsigned held = policy_own_privileges(grants_policy(txn), role_id, entry);
    if (role_id == 0 || held == CONNECT_IMPLIED) return true;
    const struct policy_change changes[] = {{POLICY_GRANT, role, .object = entry, .privileges = CONNECT_IMPLIED},
                                            {POLICY_REVOKE, role, .object = entry, .privileges = CONNECT_REVOKED}};
    return ((held & CONNECT_REVOKED) == 0 || remove_mark(txn, role, IMPLIES_CONNECT, 0, err)) &&
           keep_up(txn, changes, ARRAY_COUNT(changes), err);
}
