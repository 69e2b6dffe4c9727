/* row_security.c - the policies of a table, and whom they apply to.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/row_security.h"

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/map.h"
#include "sql/catalog/links.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/txn/txn.h"

const struct relation *policy_next(struct sql_names *names, const struct relation *table, uint32_t *position)
{
    const struct relation *object;
    while ((object = schema_next_linked(names, link_of_id(LINK_NAMESPACE, table->oid), position)) != NULL)
        if (object->kind == OBJECT_POLICY && object->namespace_oid == table->oid) break;
    return object;
}

bool policies_apply(const struct sql_txn *txn, const struct relation *view, const struct relation *table)
{
    return view != NULL ? privileges_view_under_policies(txn, view, table) : privileges_under_policies(txn, table);
}

bool policy_covers(const struct sql_txn *txn, const struct relation *view, const struct relation *object)
{
    const struct row_policy *policy = object->policy;
    const char *user = view != NULL ? object_living_owner(txn, view) : txn->names.user;
    for (size_t i = 0; user != NULL && i < policy->role_count; i++)
        if (privileges_user_inherits(txn, user, policy->roles[i]) &&
            !role_reference_is_stale(txn, object, policy->roles[i]))
            return true;
    return policy->role_count == 0;
}

static uint64_t hash_policies(struct sql_txn *txn, const struct relation *view, const struct relation *table,
                              uint64_t hash)
{
    const struct relation *object;
    if (!policies_apply(txn, view, table)) return hash;
    hash = hash64(bytes_str(sql_settings_get(txn->settings, "row_security", NULL)), hash);
    hash = hash_u64(hash + ((uint64_t)(view != NULL ? view->oid : 0) << 32 | table->oid));
    for (uint32_t at = 0; (object = policy_next(&txn->names, table, &at)) != NULL;)
        if (policy_covers(txn, view, object)) hash = hash_u64(hash + object->oid);
    return hash;
}

uint64_t row_security_hash(struct sql_txn *txn, const struct query_description *description)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct relation *table = description->dependencies[i].relation;
        if (!table->row_security) continue;
        hash = hash_policies(txn, NULL, table, hash);
        for (size_t k = 0; k < description->dependency_count; k++) {
            const struct relation *view = description->dependencies[k].relation;
            if (view->kind == OBJECT_VIEW) hash = hash_policies(txn, view, table, hash);
        }
    }
    return hash;
}

bool row_security_check_sources(struct sql_txn *txn, const struct relation *through, const struct relation *view,
                                struct sql_error *err)
{
    struct buf found = {0};
    struct map seen = {0};
    bool ok = true;
    buf_put(&found, &view->oid, sizeof view->oid);
    for (size_t i = 0; ok && i < BUF_COUNT(found, uint32_t); i++) {
        const struct relation *source = schema_object(&txn->names, BUF_ITEMS(found, uint32_t)[i]);
        if (source == NULL || map_set(&seen, source->oid, &seen) != NULL) continue;
        if (policies_apply(txn, through, source))
            ok = sql_fail(err, "42501", "permission denied for continuous view %s: table \"%s\" has row-level security",
                          view->name, source->name);
        for (size_t k = 0; k < source->depends_on_count; k++) buf_put(&found, &source->depends_on[k], sizeof(uint32_t));
    }
    map_deinit(&seen);
    buf_deinit(&found);
    return ok;
}
