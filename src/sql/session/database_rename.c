/* database_rename.c - see database_rename.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/database_rename.h"

#include <stdio.h>

#include "data/audited.h"
#include "sql/branch/branch.h"
#include "sql/catalog/database_registry.h"
#include "sql/session/answers.h"
#include "sql/session/background_reader.h"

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
    enum status st = database_registry_rename(txn->side, from, to, oid, &txn->data_error);
    audit_object(data_audited_user(txn->data), st, "rename", "database",
                 arena_printf(&txn->arena, "%s to %s", from, to));
    if (st == ST_EXISTS) return sql_fail(err, "42P04", "database \"%s\" already exists", to);
    if (st == ST_NOT_FOUND) return sql_fail(err, "3D000", "database \"%s\" does not exist", from);
    return sql_txn_ok(txn, st, err);
}

bool database_rename(struct sql_txn *txn, const char *from, const char *to, struct sql_error *err)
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
    txn->run->irrevocable = true;
    if (!change_name(txn, from, to, oid, err)) return false;
    /* A client that has come in meanwhile would get its rights from the grants on the old name. No later one can. */
    struct sql_error late, ignored;
    if (check_no_clients(txn, from, oid, &late) || !change_name(txn, to, from, oid, &ignored)) return true;
    *err = late;
    return false;
}
