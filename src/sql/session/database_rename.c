/* database_rename.c - see database_rename.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/database_rename.h"

#include <stdio.h>

#include "data/access/draft.h"
#include "data/audited.h"
#include "sql/branch/branch.h"
#include "sql/catalog/database_registry.h"
#include "sql/catalog/dropped_databases.h"
#include "sql/catalog/listed_grants.h"
#include "sql/catalog/role_drafts.h"
#include "sql/distribute/survey.h"
#include "sql/session/answers.h"
#include "sql/session/background_reader.h"
#include "sql/session/session_internal.h"

#define PATIENCE_NS (5 * NS_PER_S) /* as in PostgreSQL, for clients that are just leaving */
#define PAUSE_NS    (100 * NS_PER_MS)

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

static bool check_no_clients(struct sql_txn *txn, const char *name, uint32_t oid, struct sql_error *err)
{
    struct buf clients = {0};
    size_t missed = 0, count = 0;
    bool ok = answers_gather(txn, ASK_CLIENTS, 0, &clients, &missed, err);
    for (struct reader in = reader_of(buf_view(&clients)); reader_left(&in) != 0 && !in.failed; answer_get(&in))
        count += answer_get(&in).i == oid;
    buf_deinit(&clients);
    if (!ok || (count == 0 && missed == 0)) return ok;
    sql_error_set(err, "55006", "database \"%s\" %s accessed by other users", name, count != 0 ? "is being" : "may be");
    return count != 0 ? sql_detail(err, "Other sessions that use the database: %zu.", count)
                      : sql_detail(err, "A node has not answered.");
}

static bool wait_for_clients(struct sql_txn *txn, const char *name, uint32_t oid, struct sql_error *err)
{
    for (uint64_t began_ns = sql_txn_clock_ns(txn); !check_no_clients(txn, name, oid, err);)
        if (strcmp(err->sqlstate, "55006") != 0 || sql_txn_clock_ns(txn) - began_ns > PATIENCE_NS ||
            !sql_txn_ok(txn, data_sleep(txn->data, PAUSE_NS, &txn->data_error), err))
            return false;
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
        if ((grant->type != ON_DATABASE && grant->type != ON_RELATION) || strcmp(grant->name, from) != 0) continue;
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

/* ---- clients that have come in during the rename ----
 *
 * They would get their rights from the grants on the old name, which another database may get. PostgreSQL turns them away too.
 * The question is ASK_TO_LEAVE_NAME u8 | the database's oid u32 | its old name. */

static void end_late_clients(struct sql_txn *txn, const char *from, uint32_t oid)
{
    struct buf question = {0}, answers = {0};
    struct sql_error ignored; /* the rename has committed */
    size_t missed;
    buf_put_u8(&question, ASK_TO_LEAVE_NAME);
    buf_put_u32(&question, oid);
    buf_put_bytes(&question, bytes_str(from));
    if (survey_gather(txn, buf_view(&question), &answers, &missed, &ignored)) survey_warn(txn, missed);
    buf_deinit(&question);
    buf_deinit(&answers);
}

/* A session without a database is still looking the name up, and may get an answer from before the commit. */
void database_rename_respond(struct sql_engine *engine, struct bytes question)
{
    struct reader in = reader_of(question);
    enum question kind = reader_u8(&in);
    ASSERT(kind == ASK_TO_LEAVE_NAME);
    uint32_t oid = reader_u32(&in);
    if (in.failed) return;
    struct bytes name = bytes_of(question.p + question.n - reader_left(&in), reader_left(&in));
    struct buf late = {0}; /* ending a session may change the registry */
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&engine->registry->sessions, &at, &id, &value);) {
        const struct sql_session *session = value;
        const struct sql_txn *txn = session->txn;
        if (session->client[0] != 0 && bytes_equal(bytes_str(txn->names.database_name), name) &&
            (txn->database == NULL || txn->database->oid == oid))
            buf_put(&late, &session->key.process_id, sizeof(uint32_t));
    }
    for (size_t i = 0; i < BUF_COUNT(late, uint32_t); i++)
        sql_engine_signal(engine,
                          &(struct sql_signal){BUF_ITEMS(late, uint32_t)[i], .trusted = true, .terminate = true});
    buf_deinit(&late);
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
    if (!wait_for_clients(txn, from, oid, err) || !check_no_jobs(txn, from, database, err) ||
        !check_no_branches(txn, from, err))
        return false;
    if (!change_name(txn, from, to, oid, err) || (takes_name && !dropped_databases_reserve(txn, to, NULL, err)) ||
        !move_grants(txn, from, to, err))
        return false;
    bool has_committed = sql_txn_restart(txn, err);
    if (!has_committed && strcmp(err->sqlstate, "40003") != 0) return false;
    audit_object(data_audited_user(txn->data), has_committed ? ST_OK : ST_OUTCOME_UNKNOWN, "rename", "database",
                 arena_printf(&txn->arena, "%s to %s", from, to));
    end_late_clients(txn, from, oid);
    return has_committed;
}
