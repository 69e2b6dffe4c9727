/* database.c - the list of SQL databases, and the removal of rows that nothing refers to any more.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "data/audited.h"
#include "data/bulk/erase.h"
#include "data/bulk/transfer.h"
#include "data/clock.h"
#include "data/sweeper.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/databases/dropped_databases.h"
#include "sql/catalog/indexes/build_holds.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/replication/subscription.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/txn/notification_log.h"
#include "sql/catalog/txn/txn.h"

static const struct database_entry built_in[] = {{OID_DEFAULT_DATABASE, SQL_DEFAULT_DATABASE},
                                                 {OID_POSTGRES_DATABASE, "postgres"}};

static bool open_table(struct sql_txn *txn, uint32_t oid, uint32_t *out, struct sql_error *err)
{
    struct database_table_name name;
    return sql_txn_ok(txn, data_internal_table(txn->side, database_table_name(&name, oid), out, &txn->data_error), err);
}

static bool find_oid(struct sql_txn *txn, const char *name, uint32_t *out, struct sql_error *err)
{
    enum status st = database_registry_find(txn->side, name, out, &txn->data_error);
    if (st == ST_NOT_FOUND) return sql_fail(err, "3D000", "database \"%s\" does not exist", name);
    return sql_txn_ok(txn, st, err);
}

static bool find_kept_oid(struct sql_txn *txn, const char *name, uint32_t *out, struct sql_error *err)
{
    struct buf key = {0};
    struct data_value stored;
    uint32_t registry;
    if (!open_table(txn, OID_DEFAULT_DATABASE, &registry, err)) return false;
    database_registry_key(name, &key);
    enum status st = kept_row_get(txn, registry, buf_view(&key), &stored);
    buf_deinit(&key);
    if (!sql_txn_ok(txn, st, err)) return false;
    if (stored.value.n != 4) return sql_fail(err, "3D000", "database \"%s\" does not exist", name);
    *out = get_be32(stored.value.p);
    return true;
}

/* Scripts connect to template1 to ask about the server. Unless a user has made one, it is an empty database that takes no
 * objects, as new databases would not inherit them. */
static bool find_to_open(struct sql_txn *txn, const char *name, uint32_t *out, struct sql_error *err)
{
    if (txn->engine->kept_rows.n != 0 && database_built_in_oid(name) == 0 ? find_kept_oid(txn, name, out, err)
                                                                          : find_oid(txn, name, out, err))
        return true;
    *out = OID_TEMPLATE_DATABASE;
    return strcmp(name, "template1") == 0 && strcmp(err->sqlstate, "3D000") == 0;
}

bool database_open(struct sql_txn *txn, const char *name, struct sql_database **out, struct sql_error *err)
{
    uint32_t oid, table;
    if (!find_to_open(txn, name, &oid, err) || !open_table(txn, oid, &table, err)) return false;
    *out = database_at(txn->engine, oid, table);
    return true;
}

struct sql_database *database_at(struct sql_engine *engine, uint32_t oid, uint32_t table)
{
    struct sql_database *database = map_get(&engine->databases, oid);
    if (database != NULL) return database;
    database = mem_zalloc(sizeof *database);
    *database = (struct sql_database){.engine = engine, .oid = oid, .table = table};
    map_set(&engine->databases, oid, database);
    database_collect_garbage(database); /* what a node left undone when it stopped */
    return database;
}

bool database_find_default(struct data *data, uint32_t *out_table)
{
    struct database_table_name name;
    return data_internal_table_find(data, database_table_name(&name, OID_DEFAULT_DATABASE), out_table) == ST_OK;
}

void database_free(struct sql_database *database)
{
    database->engine->callbacks->free_statistics(database);
    schema_view_unref(database->view);
    schema_view_unref(database->earlier_view);
    shard_locks_free(database);
    schema_view_unref(database->detached_view);
    buf_deinit(&database->branch_names);
    mem_free(database);
}

bool database_list(struct sql_txn *txn, struct arena *arena, struct database_entry **out, size_t *out_count,
                   struct sql_error *err)
{
    uint32_t registry;
    if (!open_table(txn, OID_DEFAULT_DATABASE, &registry, err)) return false;
    struct database_entry *entries = NULL;
    size_t count = 0;
    for (; count < ARRAY_COUNT(built_in); count++) {
        entries = arena_grow(arena, entries, count, sizeof *entries);
        entries[count] = built_in[count];
    }
    if (txn->database != NULL && txn->database->oid == OID_TEMPLATE_DATABASE) {
        entries = arena_grow(arena, entries, count, sizeof *entries);
        entries[count++] = (struct database_entry){OID_TEMPLATE_DATABASE, "template1"};
    }
    struct catalog_key key;
    struct data_cursor *cursor = data_scan(txn->side, registry, catalog_range(&key, PREFIX_DATABASE), 0, 0);
    const struct data_row *rows;
    size_t row_count;
    enum status st;
    while ((st = data_next(cursor, &rows, &row_count, &txn->data_error)) == ST_OK && row_count > 0) {
        for (size_t i = 0; i < row_count; i++) {
            entries = arena_grow(arena, entries, count, sizeof *entries);
            entries[count++] = (struct database_entry){
                get_be32(rows[i].value.p), arena_string(arena, bytes_of(rows[i].key.p + 4, rows[i].key.n - 4))};
        }
    }
    data_cursor_close(cursor);
    *out = entries;
    *out_count = count;
    return sql_txn_ok(txn, st, err);
}

static enum status store_locale(struct sql_txn *txn, const char *table_name, const struct collation_definition *locale)
{
    struct catalog_key key;
    struct buf stored = {0};
    struct relation *object = locale_object(locale);
    uint32_t table;
    object_encode(object, &stored);
    object_unref(object);
    enum status st = data_internal_table(txn->side, table_name, &table, &txn->data_error);
    if (st == ST_OK)
        st = data_put(txn->side, table, catalog_key(&key, PREFIX_OBJECT, COLLATION_DEFAULT), buf_view(&stored),
                      &txn->data_error);
    buf_deinit(&stored);
    return st;
}

/* The locale is stored before the name, so that no session sees the database without it. */
static enum status add_database(struct sql_txn *txn, const char *name, const struct collation_definition *locale)
{
    struct database_table_name table;
    struct error ignored;
    uint32_t oid;
    enum status st = database_registry_find(txn->side, name, &oid, &txn->data_error);
    if (st != ST_NOT_FOUND) return st == ST_OK ? ST_EXISTS : st;
    st = database_registry_new_oid(txn->side, &oid, &txn->data_error);
    if (st != ST_OK) return st;
    st = store_locale(txn, database_table_name(&table, oid), locale);
    bool unnamed = st != ST_OK;
    if (st == ST_OK) st = database_registry_name(txn->side, name, oid, &txn->data_error);
    if (unnamed || st == ST_EXISTS) (void)!data_internal_table_drop(txn->side, table.text, &ignored);
    return st;
}

static bool report_creation(struct sql_txn *txn, const char *name, enum status st, struct sql_error *err)
{
    audit_object(data_audited_user(txn->data), st, "create", "database", name);
    if (st == ST_EXISTS) return sql_fail(err, "42P04", "database \"%s\" already exists", name);
    return sql_txn_ok(txn, st, err);
}

bool database_create(struct sql_txn *txn, const char *name, const struct collation_definition *locale,
                     struct sql_error *err)
{
    enum status st = locale->collate != NULL ? add_database(txn, name, locale)
                                             : database_registry_add(txn->side, name, &txn->data_error);
    return report_creation(txn, name, st, err);
}

/* The slot that one would leave behind could fill its source's disk. */
bool database_check_no_subscriptions(struct sql_txn *txn, const char *name, uint32_t oid, bool only_with_slot,
                                     struct sql_error *err)
{
    struct subscription_store store = {txn, txn->side, .arena = &txn->arena, .err = err};
    struct database_table_name table;
    struct subscription *all;
    size_t count = 0;
    enum status st = data_internal_table_open(txn->side, database_table_name(&table, oid), &store.table,
                                              &txn->data_error);
    if (st == ST_NOT_FOUND) return true;
    if (!sql_txn_ok(txn, st, err)) return false;
    if (data_table_is_down(data_of(txn->side), store.table)) return true;
    if (!subscription_list(&store, &all, &count)) return false;
    for (size_t i = 0; i < count; i++)
        if (!only_with_slot || all[i].slot[0] != 0)
            return sql_fail(err, "55006", "database \"%s\" is used by subscription \"%s\"", name, all[i].name);
    return true;
}

/* Its slots go first, so a hold that is left is a retention or the archive's. */
enum status database_remove(struct data_session *s, const char *name, uint32_t oid, struct error *err)
{
    struct database_table_name own;
    uint32_t table;
    enum status st = data_catch_up_settings(s, err);
    if (st == ST_OK) st = data_internal_table_find(data_of(s), database_table_name(&own, oid), &table);
    if (st == ST_OK) st = slots_drop_all(s, table, err);
    if (st == ST_OK) st = build_holds_drop_all(s, table, err);
    if (st == ST_OK && data_is_held_before(data_of(s), table, UINT64_MAX))
        return dropped_database_add(s, name, oid, err);
    if (st == ST_OK || st == ST_NOT_FOUND) st = database_drop_tables(s, oid, err);
    return st == ST_OK ? dropped_database_forget(s, name, oid, err) : st;
}

bool database_drop(struct sql_txn *txn, const char *name, struct sql_error *err)
{
    uint32_t oid;
    if (!find_oid(txn, name, &oid, err)) return false;
    if (oid == txn->database->oid) return sql_fail(err, "55006", "cannot drop the currently open database");
    if (oid < OID_FIRST_USER)
        return sql_fail(err, "0A000", "dropping the built-in database \"%s\" is not supported", name);
    if (!database_check_no_subscriptions(txn, name, oid, false, err)) return false;
    enum status st = database_remove(txn->side, name, oid, &txn->data_error);
    audit_object(data_audited_user(txn->data), st, "drop", "database", name);
    if (st == ST_NOT_FOUND) return sql_fail(err, "3D000", "database \"%s\" does not exist", name);
    return sql_txn_ok(txn, st, err);
}

/* ---- garbage ---- */

#define COLLECT_AGAIN_NS NS_PER_S
#define COLLECT_TRIES    30 /* that find rows still needed; then they are left to the sweep */
#define SWEEP_PERIOD_NS  (30 * NS_PER_S)

/* The record was written by the commit that retired the storage id, or later. */
static enum status delete_storage(struct data_session *data, const struct sql_database *database,
                                  const struct data_row *garbage, struct error *err)
{
    uint32_t table = database->table, storage_id = get_be32(garbage->key.p + 4);
    static const enum key_prefix spaces[] = {PREFIX_SEQUENCE, PREFIX_STATISTICS, PREFIX_KEY_CHANGED, PREFIX_GARBAGE};
    struct catalog_key key;
    struct retired_keys rows = {table, catalog_range(&key, storage_id), .since = garbage->version};
    enum status st = garbage->value.n != 0 ? placement_collect(data, database, garbage, err)
                                           : data_erase(data, &rows, err);
    if (st != ST_OK) return st;
    txn_begin(data, (struct txn_options){0});
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(spaces); i++)
        st = data_delete(data, table, catalog_key(&key, spaces[i], storage_id), err);
    if (st == ST_OK) return txn_commit(data, err);
    txn_abort(data);
    return st;
}

struct collection_pass {
    bool freed; /* some storage; a table that had to stay may now be free to go */
    bool waits; /* for rows that a snapshot may still need */
};

/* Of the database, only its oid and its table are used. */
static enum status collect_once(struct data_session *data, const struct sql_database *database,
                                struct collection_pass *out)
{
    struct catalog_key key;
    struct error err;
    struct data_cursor *cursor = data_scan(data, database->table, catalog_range(&key, PREFIX_GARBAGE), DATA_LATEST, 0);
    enum status st = ST_OK;
    *out = (struct collection_pass){0};
    for (size_t count = 1; st == ST_OK && count > 0;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, &err);
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            st = delete_storage(data, database, &rows[i], &err);
            out->freed |= st == ST_OK;
            out->waits |= st == ST_NOT_READY;
            if (st == ST_BUSY || st == ST_NOT_READY) st = ST_OK;
        }
    }
    data_cursor_close(cursor);
    return st;
}

static void collect(void *ctx)
{
    struct sql_database *database = ctx;
    struct data_session *data = data_session_open(database->engine->options.data, PRINCIPAL_NODE);
    struct collection_pass pass;
    struct error err;
    data_set_frees_space(data, true);
    for (unsigned tries = 0; database->collect_again;) {
        database->collect_again = false;
        if (collect_once(data, database, &pass) != ST_OK) break;
        database->collect_again |= pass.freed;
        if (database->collect_again || !pass.waits || ++tries >= COLLECT_TRIES) continue;
        if (data_sleep(data, COLLECT_AGAIN_NS, &err) != ST_OK) break;
        database->collect_again = true;
    }
    data_session_close(data);
    database->collecting = false;
}

void database_collect_garbage(struct sql_database *database)
{
    struct data *data = database->engine->options.data;
    database->collect_again = true;
    if (database->collecting || data_stopping(data)) return;
    database->collecting = true;
    data_spawn(data, collect, database);
}

static void sweep_database(struct data_session *data, uint32_t oid)
{
    struct sql_database database = {.oid = oid};
    struct database_table_name name;
    struct collection_pass pass = {.freed = true};
    enum status st = data_internal_table_find(data_of(data), database_table_name(&name, oid), &database.table);
    for (bool more = st == ST_OK; more;)
        more = notification_log_sweep(data, database.table, data_wall_ms(data_of(data)));
    if (st == ST_OK) slots_sweep(data, database.table);
    if (st == ST_OK) build_holds_sweep(data, database.table);
    while (st == ST_OK && pass.freed) st = collect_once(data, &database, &pass);
}

static bool sweep_databases(void *ctx, uint64_t now_ms)
{
    const struct sweep *sweep = ctx;
    struct catalog_key key;
    struct error err;
    const struct data_row *rows;
    size_t count;
    for (size_t i = 0; i < ARRAY_COUNT(built_in); i++) sweep_database(sweep->session, built_in[i].oid);
    struct data_cursor *cursor = data_scan(sweep->session, sweep->table, catalog_range(&key, PREFIX_DATABASE),
                                           DATA_LATEST, 0);
    while (data_next(cursor, &rows, &count, &err) == ST_OK && count != 0)
        for (size_t i = 0; i < count; i++) sweep_database(sweep->session, get_be32(rows[i].value.p));
    data_cursor_close(cursor);
    dropped_databases_sweep(sweep->session);
    return false;
}

static void sweep_garbage(struct sweep *sweep, void *ctx) { sweep_range(sweep, BYTES_LIT(""), sweep_databases, sweep); }

void database_sweep_garbage(struct data *data)
{
    sweeper_start(data, (struct sweep_source){SWEEP_PERIOD_NS, database_find_default, sweep_garbage, .erases = true});
}
