/* connect_grants.c - see connect_grants.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/connect_grants.h"

#include "data/access/draft.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/roles/defaults.h"

/* The entries on relations are those that imply CONNECT (data/access/implied_connect.h). */
static bool only_lets_connect(const struct grant *grant, const char *database)
{
    return strcmp(grant->name, database) == 0 &&
           (grant->type == ON_RELATION ||
            (grant->type == ON_DATABASE && grant->object_id == 0 && grant->privileges == MAY_CONNECT));
}

/* The policy may change whenever the fiber waits, so this copies what it needs. */
static void list_changes(struct arena *arena, const struct policy *policy, const char *name, const char *heir,
                         struct buf *out)
{
    for (const struct grant *grant = policy->grants; grant < policy->grants + policy->grant_count; grant++) {
        if (!only_lets_connect(grant, name)) continue;
        struct policy_change change = {POLICY_REVOKE, arena_strdup(arena, policy_role(policy, grant->role_id)->name),
                                       .object = {grant->type, name, grant->object_id},
                                       .label = arena_strdup(arena, grant->label), .privileges = grant->privileges};
        buf_put(out, &change, sizeof change);
        change.verb = POLICY_GRANT;
        change.object.name = heir;
        if (heir != NULL) buf_put(out, &change, sizeof change);
    }
}

/* The grants are read before the name. So those of a database that is created meanwhile are not among them. */
enum status connect_grants_release_in(struct data_session *s, const char *name, const char *heir, struct error *err)
{
    struct access *access = data_access(data_of(s));
    struct arena arena = {0};
    struct buf changes = {0};
    uint32_t oid;
    if (access == NULL) return ST_OK;
    enum status st = access_catch_up(access, err);
    if (st == ST_OK) list_changes(&arena, access_policy(access), name, heir, &changes);
    if (changes.n != 0 && (st = database_registry_find(s, name, &oid, err)) == ST_NOT_FOUND)
        st = access_change(access, PRINCIPAL_NODE, BUF_ITEMS(changes, struct policy_change),
                           BUF_COUNT(changes, struct policy_change), err);
    buf_deinit(&changes);
    arena_deinit(&arena);
    return st;
}

bool connect_grants_release(struct sql_txn *txn, const char *name, const char *heir, struct sql_error *err)
{
    return sql_txn_ok(txn, connect_grants_release_in(txn->side, name, heir, &txn->data_error), err);
}

bool connect_is_implied(struct sql_txn *txn, const char *name, bool *out, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    struct default_list list;
    if ((strcmp(name, sql_txn_database(txn)) != 0 && !database_open(txn, name, &database, err)) ||
        !defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &list, err))
        return false;
    *out = true;
    for (size_t i = 0; i < list.count; i++)
        if (list.entries[i].scope == database->oid && (list.entries[i].grant.privileges & CONNECT_ONLY_BY_GRANT) != 0)
            *out = false;
    return true;
}
