/* database_rename.c - see database_rename.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/database_rename.h"

#include <stdio.h>

#include "data/access/database_grants.h"
#include "data/access/draft.h"
#include "data/audited.h"
#include "sql/branch/branch.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/databases/dropped_databases.h"
#include "sql/catalog/roles/connect_grants.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/role_drafts.h"
#include "sql/session/background/background_reader.h"
#include "sql/session/commands/database_clients.h"
#include "sql/session/session_internal.h"

static bool in_use(const char *name, const char *kind, const char *user, struct sql_error *err)
{
    return sql_fail(err, "55006", "database \"%s\" is used by %s \"%s\"", name, kind, user);
}

static bool check_no_jobs(struct sql_txn *txn, const char *name, struct sql_database *database, struct sql_error *err)
{
    struct background_reader reader;
    size_t count = 0;
    background_reader_init(&reader, txn->engine, err);
    snprintf(reader.txn->names.database_name, sizeof reader.txn->names.database_name, "%s", name);
    reader.txn->database = database;
    bool ok = catalog_refresh(reader.txn, err);
    const struct relation *const *objects = ok ? schema_objects(&reader.txn->names, &count) : NULL;
    for (size_t i = 0; ok && i < count; i++)
        if (objects[i]->continuous.state_id != 0) ok = in_use(name, "continuous view", objects[i]->name, err);
    if (ok && schema_find_extension(&reader.txn->names, "pg_cron") != NULL)
        ok = in_use(name, "extension", "pg_cron", err);
    background_reader_deinit(&reader);
    return ok && database_check_no_subscriptions(txn, name, database->oid, false, err);
}

static bool check_no_branches(struct sql_txn *txn, const char *name, struct sql_error *err)
{
    struct branch *branches;
    size_t count;
    if (!branch_list(txn, &txn->arena, &branches, &count, err)) return false;
    for (const struct branch *branch = branches; count-- > 0; branch++)
        for (size_t i = 0; i < branch->part_count; i++)
            if (branch->parts[i].kind == BRANCH_DATABASE &&
                (strcmp(branch->parts[i].name, name) == 0 || strcmp(branch->parts[i].source, name) == 0))
                return in_use(name, "branch", branch->name, err);
    return true;
}

static bool change_name(struct sql_txn *txn, const char *from, const char *to, uint32_t oid, struct sql_error *err)
{
    uint32_t registry;
    enum status st = database_registry_open(txn->side, &registry, &txn->data_error);
    if (st == ST_OK) st = database_registry_rename(txn->data, registry, from, to, oid, &txn->data_error);
    if (st == ST_EXISTS) return sql_fail(err, "42P04", "database \"%s\" already exists", to);
    if (st == ST_NOT_FOUND) return sql_fail(err, "3D000", "database \"%s\" does not exist", from);
    return sql_txn_ok(txn, st, err);
}

/* The policy may change whenever the fiber waits, so this copies what it needs of the grants. An earlier rename may have left its
 * draft unfinished, and that has the grants on `from`. */
static bool move_grants(struct sql_txn *txn, const char *from, const char *to, struct sql_error *err)
{
    if (!sql_txn_ok(txn, role_drafts_catch_up(data_of(txn->data), &txn->data_error), err)) return false;
    const struct policy *policy = grants_policy(txn);
    struct buf changes = {0};
    for (size_t i = 0; i < policy->grant_count; i++) {
        const struct grant *grant = &policy->grants[i];
        if ((grant->type != ON_DATABASE && grant->type != ON_RELATION) || grant_is_on_collections(grant) ||
            strcmp(grant->name, from) != 0)
            continue;
        struct policy_change change = {
            POLICY_REVOKE, arena_strdup(&txn->arena, policy_role(policy, grant->role_id)->name),
            .object = {grant->type, from, grant->object_id}, .label = arena_strdup(&txn->arena, grant->label),
            .privileges = grant->privileges};
        buf_put(&changes, &change, sizeof change);
        change.verb = POLICY_GRANT;
        change.object.name = to;
        buf_put(&changes, &change, sizeof change);
    }
    const struct policy_change *items = BUF_ITEMS(changes, struct policy_change);
    size_t count = BUF_COUNT(changes, struct policy_change);
    /* The user needs no right to make these changes, since nobody gains a right on anything but this database. */
    enum status st = access_draft_add(txn->data, DRAFT_UPKEEP, items, count, &txn->data_error);
    if (st == ST_OK) st = access_draft_add(txn->data, DRAFT_AUDIT, items, count, &txn->data_error);
    buf_deinit(&changes);
    return sql_txn_ok(txn, st, err);
}

bool database_rename(struct sql_txn *txn, const char *from, const char *to, bool takes_name, struct sql_error *err)
{
    struct sql_database *database;
    if (!database_open(txn, from, &database, err)) return false;
    uint32_t oid = database->oid;
    if (database_built_in_oid(to) != 0) return sql_fail(err, "42P04", "database \"%s\" already exists", to);
    if (oid == txn->database->oid) return sql_fail(err, "0A000", "current database cannot be renamed");
    if (oid < OID_FIRST_USER)
        return sql_fail(err, "0A000", "renaming the built-in database \"%s\" is not supported", from);
    if (!database_clients_await(txn, from, oid, DOWN_NODES_REFUSE, err) || !check_no_jobs(txn, from, database, err) ||
        !check_no_branches(txn, from, err) || !connect_grants_release(txn, to, NULL, err))
        return false;
    if (!change_name(txn, from, to, oid, err) || (takes_name && !dropped_databases_reserve(txn, to, NULL, err)) ||
        !move_grants(txn, from, to, err))
        return false;
    bool has_committed = sql_txn_restart(txn, err);
    if (!has_committed && strcmp(err->sqlstate, "40003") != 0) return false;
    audit_object(data_audited_user(txn->data), has_committed ? ST_OK : ST_OUTCOME_UNKNOWN, "rename", "database",
                 arena_printf(&txn->arena, "%s to %s", from, to));
    if (!database_clients_end(txn, from, oid))
        sql_txn_notice(txn, "WARNING", "01000", "a node has not answered, and may have a session of database \"%s\"",
                       from);
    return has_committed;
}
