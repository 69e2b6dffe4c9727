/* dropped_databases.c - SQL databases that have lost their names, and whose tables a hold still needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The list is in the default database's table: PREFIX_DROPPED_DATABASE + oid has the former name, and its version is the time of the
 * drop. Before the sweep drops any table it claims the row by emptying it, so a database returns whole or not at all.
 *
 * Sessions that have the database open must stop using it, although its tables are there. Each drop therefore changes a setting of
 * the cluster's catalog, and a shard that sees another value looks for its databases in the list. */
#include "sql/catalog/databases/dropped_databases.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "model/catalog/catalog_standby.h"
#include "router/gate/gate.h"
#include "router/gate/gate_restore.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/privileges.h"

#define LAST_DROP_SETTING "database-dropped"

struct list_change {
    uint32_t registry, oid;
    const char *name;
};

static enum status change_list(struct data_session *s, uint32_t oid, const char *name,
                               enum status (*body)(struct data_session *, void *, struct error *), struct error *err)
{
    struct list_change change = {.oid = oid, .name = name};
    enum status st = database_registry_open(s, &change.registry, err);
    return st == ST_OK ? txn_run(s, TXN_READ_COMMITTED, body, &change, err) : st;
}

/* ST_NOT_FOUND if the row is missing or empty. */
static enum status lock_row(struct data_session *s, uint32_t table, struct bytes key, struct bytes *out,
                            struct error *err)
{
    struct data_value stored;
    enum status st = data_get(s, table, &key, 1, DATA_EXCLUSIVE, DATA_LATEST, &stored, err);
    if (st != ST_OK) return st;
    *out = stored.value;
    return stored.found && stored.value.n != 0 ? ST_OK : error_set(err, ST_NOT_FOUND, "the database is gone");
}

static enum status take_name(struct data_session *s, void *ctx, struct error *err)
{
    const struct list_change *change = ctx;
    struct buf name_key = {0};
    struct bytes oid = {0};
    database_registry_key(change->name, &name_key);
    enum status st = lock_row(s, change->registry, buf_view(&name_key), &oid, err);
    if (st == ST_OK && (oid.n != 4 || get_be32(oid.p) != change->oid))
        st = error_set(err, ST_NOT_FOUND, "the database is gone");
    if (st == ST_OK) st = data_delete(s, change->registry, buf_view(&name_key), err);
    buf_deinit(&name_key);
    return st;
}

enum status dropped_database_forget(struct data_session *s, const char *name, uint32_t oid, struct error *err)
{
    enum status st = change_list(s, oid, name, take_name, err);
    /* The database is gone by now, so a failure must not fail its drop. No database ever gets that oid again. */
    if (st == ST_OK) (void)!defaults_forget_database(data_of(s), oid, &(struct error){0});
    return st;
}

static enum status move_to_list(struct data_session *s, void *ctx, struct error *err)
{
    const struct list_change *change = ctx;
    struct catalog_key key;
    enum status st = take_name(s, ctx, err);
    if (st != ST_OK) return st;
    return data_put(s, change->registry, catalog_key(&key, PREFIX_DROPPED_DATABASE, change->oid),
                    bytes_str(change->name), err);
}

static enum status tell_shards(struct data_session *s, struct error *err)
{
    char value[20];
    snprintf(value, sizeof value, "%" PRIx64, env_random_u64(env_loop_env(data_loop(data_of(s)))));
    return data_set_setting(s, LAST_DROP_SETTING, value, err);
}

enum status dropped_database_add(struct data_session *s, const char *name, uint32_t oid, struct error *err)
{
    enum status st = change_list(s, oid, name, move_to_list, err);
    return st == ST_OK ? tell_shards(s, err) : st;
}

static enum status give_name(struct data_session *s, void *ctx, struct error *err)
{
    const struct list_change *change = ctx;
    struct catalog_key slot;
    struct bytes key = catalog_key(&slot, PREFIX_DROPPED_DATABASE, change->oid);
    enum status st = lock_row(s, change->registry, key, &(struct bytes){0}, err);
    if (st == ST_OK) st = data_delete(s, change->registry, key, err);
    return st == ST_OK ? database_registry_name(s, change->name, change->oid, err) : st;
}

enum status dropped_database_return(struct data_session *s, uint32_t oid, const char *name, struct error *err)
{
    if (database_built_in_oid(name) != 0) return error_set(err, ST_EXISTS, "the database is built in");
    return change_list(s, oid, name, give_name, err);
}

static int newest_first(const void *x, const void *y)
{
    const struct dropped_database *a = x, *b = y;
    return (a->at < b->at) - (a->at > b->at);
}

enum status dropped_databases_list(struct data_session *s, struct arena *arena, struct buf *out, struct error *err)
{
    struct catalog_key key;
    const struct data_row *rows;
    size_t count;
    uint32_t registry;
    enum status st = database_registry_open(s, &registry, err);
    if (st != ST_OK) return st;
    struct data_cursor *cursor = data_scan(s, registry, catalog_range(&key, PREFIX_DROPPED_DATABASE), DATA_LATEST, 0);
    while ((st = data_next(cursor, &rows, &count, err)) == ST_OK && count != 0)
        for (const struct data_row *row = rows; row < rows + count; row++) {
            struct dropped_database found = {get_be32(row->key.p + 4), arena_string(arena, row->value), row->version};
            buf_put(out, &found, sizeof found);
        }
    data_cursor_close(cursor);
    if (out->n != 0)
        qsort(out->p, BUF_COUNT(*out, struct dropped_database), sizeof(struct dropped_database), newest_first);
    return st;
}

/* ---- those whose name another user has taken ---- */

/* In PUBLIC's entry among the grants on a database. No privilege on a database has this bit. */
enum { UNDO_RESERVED = 1 << 15 };

static struct stored_grant *public_grant(struct sql_txn *txn, struct default_list *grants, uint32_t oid)
{
    return &defaults_entry(txn, grants, (struct default_entry){oid, {0, ""}, .name = ""})->grant;
}

bool dropped_databases_reserve(struct sql_txn *txn, const char *name, const char *new_owner, struct sql_error *err)
{
    struct buf all = {0};
    struct default_list grants = {0};
    bool is_read = false, is_changed = false;
    bool ok = sql_txn_ok(txn, dropped_databases_list(txn->side, &txn->arena, &all, &txn->data_error), err);
    for (size_t i = 0; ok && i < BUF_COUNT(all, struct dropped_database); i++) {
        const struct dropped_database *dropped = &BUF_ITEMS(all, struct dropped_database)[i];
        if (strcmp(dropped->name, name) != 0) continue;
        ok = is_read = is_read || defaults_read(txn, DEFAULT_DATABASE_GRANTS, true, &grants, err);
        const struct stored_grant *owner = defaults_database_owner(txn, grants, dropped->oid);
        if (!ok || (owner != NULL && new_owner != NULL && strcmp(owner->role_name, new_owner) == 0)) continue;
        public_grant(txn, &grants, dropped->oid)->privileges |= UNDO_RESERVED;
        is_changed = true;
    }
    buf_deinit(&all);
    return ok && (!is_changed || defaults_write(txn, DEFAULT_DATABASE_GRANTS, grants, err));
}

/* Not at the transaction's snapshot, which may be older than the grant that the user relies on. */
static bool read_newest_grants(struct sql_txn *txn, struct default_list *out, struct sql_error *err)
{
    struct catalog_key slot;
    struct bytes key = catalog_key(&slot, PREFIX_DEFAULTS, DEFAULT_DATABASE_GRANTS);
    struct data_value stored = {0};
    uint32_t registry;
    enum status st = database_registry_open(txn->side, &registry, &txn->data_error);
    if (st == ST_OK) st = data_get(txn->side, registry, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    *out = defaults_decode(&txn->arena, stored.value);
    return true;
}

bool dropped_database_check_unreserved(struct sql_txn *txn, const struct dropped_database *database,
                                       struct sql_error *err)
{
    struct default_list grants;
    struct sql_error ignored;
    if (privileges_check_cluster(txn, MAY_ADMINISTER, &ignored)) return true;
    if (!read_newest_grants(txn, &grants, err)) return false;
    if ((public_grant(txn, &grants, database->oid)->privileges & UNDO_RESERVED) == 0) return true;
    const struct stored_grant *owner = defaults_database_owner(txn, grants, database->oid);
    return (owner != NULL && privileges_include_role(txn, owner->role_name)) ||
           sql_fail(err, "42501",
                    "permission denied: another user has taken the name \"%s\", so only the dropped database's owner "
                    "or an administrator of the cluster can bring it back",
                    database->name);
}

/* ---- removing them ---- */

/* A database that has returned and was dropped again meanwhile keeps its row. */
struct claim {
    uint32_t registry;
    const struct dropped_database *database;
};

static enum status claim_row(struct data_session *s, void *ctx, struct error *err)
{
    const struct claim *claim = ctx;
    struct catalog_key slot;
    struct bytes key = catalog_key(&slot, PREFIX_DROPPED_DATABASE, claim->database->oid);
    struct data_value stored;
    enum status st = data_get(s, claim->registry, &key, 1, DATA_EXCLUSIVE, DATA_LATEST, &stored, err);
    if (st == ST_OK && (!stored.found || stored.version != claim->database->at))
        return error_set(err, ST_BUSY, "the database has returned");
    return st == ST_OK ? data_put(s, claim->registry, key, BYTES_LIT(""), err) : st;
}

static enum status remove_if_due(struct data_session *s, const struct dropped_database *database, struct error *err)
{
    struct claim claim = {.database = database};
    struct database_table_name name;
    struct catalog_key key;
    uint32_t table;
    enum status st = data_internal_table_open(s, database_table_name(&name, database->oid), &table, err);
    if (st == ST_OK && database->name[0] != 0) {
        st = slots_drop_all(s, table, err);
        data_free_from_holds(s, table, database->at);
        if (data_is_held_before(data_of(s), table, database->at)) return st;
    }
    if (st == ST_OK || st == ST_NOT_FOUND) st = database_registry_open(s, &claim.registry, err);
    if (st == ST_OK) st = txn_run(s, TXN_READ_COMMITTED, claim_row, &claim, err);
    if (st == ST_OK) st = database_drop_tables(s, database->oid, err);
    if (st == ST_OK) st = defaults_forget_database(data_of(s), database->oid, err);
    if (st != ST_OK) return st;
    return data_delete(s, claim.registry, catalog_key(&key, PREFIX_DROPPED_DATABASE, database->oid), err);
}

void dropped_databases_sweep(struct data_session *s)
{
    struct arena arena = {0};
    struct buf all = {0};
    struct error err;
    enum status st = dropped_databases_list(s, &arena, &all, &err);
    if (st == ST_OK && all.n != 0) st = data_catch_up_settings(s, &err); /* this node must know all holds */
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(all, struct dropped_database); i++)
        if (!data_is_being_restored(data_of(s)))
            (void)!remove_if_due(s, &BUF_ITEMS(all, struct dropped_database)[i], &err);
    buf_deinit(&all);
    arena_deinit(&arena);
}

/* ---- sessions ---- */

/* On a standby, any second that is applied may have a drop. */
static uint64_t sign_of_last_drop(struct data *data)
{
    const struct catalog *catalog = gate_catalog(data_gate(data));
    return strtoull(data_setting(data, LAST_DROP_SETTING), NULL, 16) +
           catalog_standby_applied(catalog, catalog_standby_id(catalog)).ms;
}

bool dropped_database_refuse(struct sql_txn *txn, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    struct data *data = data_of(txn->data);
    const struct restore_mark *restore = gate_restore_mark(data_gate(data));
    if (restore->closed == CLOSED_CLUSTER ||
        (restore->closed == CLOSED_DATABASE && restore->oid == database->oid && data_project(data) == PROJECT_DEFAULT))
        return sql_txn_ok(txn, restore_mark_refuse(restore, &txn->data_error), err);
    if (database->oid < OID_FIRST_USER) return true;
    uint64_t epoch = gate_epoch(data_gate(data));
    if (database->named_at_epoch == epoch) return true;
    uint64_t last_drop = sign_of_last_drop(data);
    if (last_drop != database->last_drop) {
        struct catalog_key slot;
        struct bytes key = catalog_key(&slot, PREFIX_DROPPED_DATABASE, database->oid);
        struct data_value stored = {0};
        uint32_t registry;
        enum status st = database_registry_open(txn->side, &registry, &txn->data_error);
        if (st == ST_OK)
            st = data_get(txn->side, registry, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &txn->data_error);
        if (!sql_txn_ok(txn, st, err)) return false;
        if (stored.found) return sql_fail(err, "3D000", "database \"%s\" does not exist", txn->names.database_name);
    }
    database->last_drop = last_drop;
    database->named_at_epoch = epoch;
    return true;
}
