/* database_acl.c - see database_acl.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/database_acl.h"

#include "data/access/implied_connect.h"
#include "sql/catalog/roles/connect_grants.h"
#include "sql/catalog/roles/listed_grants.h"

/* The role 0 is PUBLIC. */
static unsigned stored_for(struct default_list grants, uint32_t oid, uint64_t role_id)
{
    for (size_t i = 0; i < grants.count; i++)
        if (grants.entries[i].scope == oid && grants.entries[i].grant.role_id == role_id)
            return grants.entries[i].grant.privileges;
    return 0;
}

static bool has_revoked_connect(const struct policy *policy, const char *database)
{
    for (size_t i = 0; i < policy->role_count; i++)
        if ((policy_own_privileges(policy, policy->roles[i].id, implied_connect_entry(database)) & CONNECT_REVOKED) !=
            0)
            return true;
    return false;
}

/* Only the session's own database shows whether the grant that implied it is still there. */
static bool has_connect(struct sql_txn *txn, uint64_t role_id, struct database_entry database)
{
    const struct policy *policy = grants_policy(txn);
    if ((policy_own_privileges(policy, role_id, (struct access_object){ON_DATABASE, database.name}) & MAY_CONNECT) != 0)
        return true;
    return policy_own_connect(policy, role_id, database.name) == CONNECT_WHILE_GRANTED &&
           (database.oid != txn->database->oid || listed_grants_let_connect(txn, role_id));
}

static void add_item(struct arena *arena, struct buf *items, const char *role, unsigned may, const char *owner)
{
    const char *letters = arena_printf(arena, "%s%s%s", may & MAY_CREATE ? "C" : "",
                                       may & MAY_CREATE_TEMPORARY ? "T" : "", may & MAY_CONNECT ? "c" : "");
    struct value item = value_string(
        arena_printf(arena, "%s=%s/%s", role_name_in_acl(arena, role), letters, role_name_in_acl(arena, owner)));
    if (*letters != 0) buf_put(items, &item, sizeof item);
}

void row_database_acl(struct system_scan *scan, struct default_list grants, struct database_entry database)
{
    struct arena *arena = scan->context.arena;
    const struct policy *policy = grants_policy(scan->txn);
    unsigned of_public = stored_for(grants, database.oid, 0);
    if (!row_wants(scan, "datacl") ||
        ((of_public & CONNECT_ONLY_BY_GRANT) == 0 && !has_revoked_connect(policy, database.name)))
        return;
    const char *owner = role_name(&scan->context, database_owner_oid(scan, &grants, database));
    struct buf items = {0};
    if (owner == NULL) return;
    add_item(arena, &items, "", of_public, owner);
    add_item(arena, &items, owner, MAY_CREATE | MAY_CREATE_TEMPORARY | MAY_CONNECT, owner);
    for (const struct role *role = policy->roles; role < policy->roles + policy->role_count; role++) {
        unsigned may = stored_for(grants, database.oid, role->id) |
                       (has_connect(scan->txn, role->id, database) ? MAY_CONNECT : 0u);
        if (may != 0 && strcmp(role->name, owner) != 0 && role_oid(&scan->context, role->name) != 0)
            add_item(arena, &items, role->name, may, owner);
    }
    row_array(scan, "datacl", BUF_ITEMS(items, struct value), BUF_COUNT(items, struct value));
    buf_deinit(&items);
}
