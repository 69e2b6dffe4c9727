/* listed_grants.c - see listed_grants.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/listed_grants.h"

#include "data/access/draft.h"
#include "data/access/implied_connect.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/txn/txn.h"

const struct policy *grants_policy(const struct sql_txn *txn)
{
    static const struct policy none;
    const struct access *access = session_access(txn->data);
    return access != NULL ? access_policy(access) : &none;
}

bool listed_grants_are_moved(const struct relation *object)
{
    for (size_t i = 0; i < object->grant_count; i++)
        if ((object->grants[i].privileges & GRANTS_MOVED) != 0) return true;
    return false;
}

static uint32_t link_of_mark(unsigned mark, uint32_t namespace_oid, const char *role)
{
    return mark == IMPLIES_USAGE ? link_of_name(LINK_SCHEMA_USER, namespace_oid, role)
                                 : link_of_name(LINK_GRANTEE, 0, role);
}

void listed_grants_put_links(const struct relation *object, struct buf *out)
{
    static const unsigned marks[] = {GRANT_LISTED, IMPLIES_USAGE};
    for (size_t i = 0; i < object->grant_count; i++) {
        for (size_t m = 0; m < ARRAY_COUNT(marks); m++) {
            if ((object->grants[i].privileges & marks[m]) == 0) continue;
            uint32_t link = link_of_mark(marks[m], object->namespace_oid, object->grants[i].role_name);
            buf_put(out, &link, sizeof link);
        }
    }
}

const struct relation *listed_grant_next(struct sql_names *names, const struct role *role, unsigned mark,
                                         uint32_t namespace_oid, uint32_t *after_oid)
{
    uint32_t link = link_of_mark(mark, namespace_oid, role->name);
    for (const struct relation *object; (object = schema_next_linked(names, link, after_oid)) != NULL;) {
        if (mark == IMPLIES_USAGE && object->namespace_oid != namespace_oid) continue;
        for (size_t i = 0; i < object->grant_count; i++) {
            const struct stored_grant *grant = &object->grants[i];
            if (grant->role_id == role->id && (grant->privileges & mark) != 0 &&
                strcmp(grant->role_name, role->name) == 0)
                return object;
        }
    }
    return NULL;
}

static const struct relation *entry_relation(const struct sql_txn *txn, const struct schema_view *view,
                                             const struct grant *entry)
{
    if (entry->type != ON_RELATION || entry->object_id >> 32 != txn->database->oid) return NULL;
    return schema_view_object(view, (uint32_t)entry->object_id);
}

const struct relation *listed_entry_relation(const struct sql_txn *txn, const struct grant *entry)
{
    return entry_relation(txn, txn->names.view, entry);
}

/* ---- USAGE ---- */

static const struct relation *own_usage(struct sql_txn *txn, const struct role *role, uint32_t namespace_oid)
{
    struct sql_names present = {.view = grants_present_view(txn), .lookups = txn->names.lookups};
    uint32_t after = 0;
    const struct relation *found = listed_grant_next(&present, role, IMPLIES_USAGE, namespace_oid, &after);
    size_t count;
    const struct grant *entries = policy_own_relations(grants_policy(txn), role->id, sql_txn_database(txn), &count);
    for (size_t i = 0; found == NULL && i < count; i++) {
        const struct relation *object = entry_relation(txn, present.view, &entries[i]);
        if (object != NULL && object->namespace_oid == namespace_oid && !listed_grants_are_moved(object))
            found = object;
    }
    return found;
}

const struct relation *listed_grant_implying_usage(struct sql_txn *txn, uint64_t role_id, uint32_t namespace_oid)
{
    const struct policy *policy = grants_policy(txn);
    uint64_t roles[ROLE_REACH_MAX + 1];
    const struct relation *found = NULL;
    for (size_t i = 0, count = policy_inherited_roles(policy, role_id, roles); found == NULL && i < count; i++) {
        const struct role *role = policy_role(policy, roles[i]);
        if (role != NULL) found = own_usage(txn, role, namespace_oid);
    }
    return found;
}

/* ---- CONNECT ---- */

/* Without a view, only a CONNECT that needs none counts. */
static bool lets_connect(const struct policy *policy, struct schema_view *view, uint64_t role_id, const char *database)
{
    struct sql_names names = {.view = view};
    uint64_t roles[ROLE_REACH_MAX + 1];
    for (size_t i = 0, count = policy_inherited_roles(policy, role_id, roles); i < count; i++) {
        enum connect_right right = policy_own_connect(policy, roles[i], database);
        uint32_t after = 0;
        if (right == CONNECT_ALWAYS ||
            (right == CONNECT_WHILE_GRANTED && view != NULL &&
             listed_grant_next(&names, policy_role(policy, roles[i]), IMPLIES_CONNECT, 0, &after) != NULL))
            return true;
    }
    return false;
}

bool listed_grants_let_connect(const struct sql_txn *txn, uint64_t role_id)
{
    return lets_connect(grants_policy(txn), grants_present_view(txn), role_id, sql_txn_database(txn));
}

/* Only what is committed counts, so that a transaction which takes its own CONNECT away can still end. */
bool listed_grants_check_connect(struct sql_txn *txn, bool refresh, struct sql_error *err)
{
    const struct access *access = data_access(txn->engine->options.data);
    struct principal principal = principal_login(data_principal(txn->data)); /* it is the login that connects */
    struct sql_database *database = txn->database;
    const char *name = sql_txn_database(txn);
    if (!access_is_locked(access) || principal.is_node || principal.is_lent ||
        lets_connect(access_policy(access), NULL, principal.role_id, name))
        return true;
    bool may_be_stale = refresh || data_guarded_changed(txn->engine->options.data, database->table) > database->read_at;
    if (!may_be_stale && lets_connect(access_policy(access), database->view, principal.role_id, name)) return true;
    if (!catalog_refresh_if_reachable(txn, err)) return false;
    struct schema_view *view = txn->catalog.detached ? txn->names.view : database->view;
    return lets_connect(access_policy(access), view, principal.role_id, name) ||
           sql_fail(err, "42501", "permission denied: user '%s' lacks the grant 'connect' on the database '%s'",
                    access_name(access, principal) != NULL ? access_name(access, principal) : "", name);
}
