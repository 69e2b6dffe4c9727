/* schema_lease.c - statements that rely on the lease of their shard's view, or on markers once that has run out.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/schema_lease.h"

#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/roles/defaults.h"
#include "table/global.h"

#define CUT_OFF_NS (2500 * NS_PER_MS) /* without a renewal. DDL holds one up for less */
#define POLL_NS    (5 * NS_PER_MS)

static uint64_t lease_age_ns(const struct sql_database *database)
{
    return env_now_ns(database->engine->env) - database->leased_ns;
}

bool database_holds_lease(const struct sql_database *database)
{
    return database->leased_ns != 0 && lease_age_ns(database) < GLOBAL_LEASE_NS;
}

bool database_is_cut_off(const struct sql_database *database)
{
    return database->kept && database->leased_ns != 0 && lease_age_ns(database) >= CUT_OFF_NS;
}

/* A read of its own would hang where the keeper's does. *out_cut_off: no lease has come. */
static bool await_lease(struct sql_txn *txn, bool *out_cut_off, struct sql_error *err)
{
    const struct sql_database *database = txn->database;
    *out_cut_off = false;
    if (txn->catalog.detached) return true;
    for (uint64_t waited_ns = 0; database->kept && database->leased_ns != 0 && !database_holds_lease(database);
         waited_ns += POLL_NS) {
        *out_cut_off = database_is_cut_off(database) || waited_ns >= CUT_OFF_NS;
        if (*out_cut_off) break;
        if (!sql_txn_ok(txn, data_sleep(txn->side, POLL_NS, &txn->data_error), err)) return false;
    }
    return true;
}

bool catalog_refresh_if_reachable(struct sql_txn *txn, struct sql_error *err)
{
    bool cut_off;
    if (!await_lease(txn, &cut_off, err)) return false;
    if (!cut_off) return catalog_refresh(txn, err);
    catalog_adopt_view(txn);
    return true;
}

static bool has_home_below(struct sql_txn *txn, const struct relation *view)
{
    struct buf tables = {0};
    regional_tables_below(&txn->names, view, &tables);
    bool found = tables.n != 0;
    buf_deinit(&tables);
    return found;
}

static const struct relation *any_table_here(struct sql_txn *txn)
{
    const struct relation *table;
    for (uint32_t after = 0; (table = schema_next_linked(&txn->names, link_of_id(LINK_PLACED, 0), &after)) != NULL;)
        if (table_has_home(table) && !table_is_global(table) && table_is_here(txn, table)) return table;
    return NULL;
}

/* A view's tables are among the dependencies too. Every marker vouches for the routines and the types. */
static bool markers_vouch(struct sql_txn *txn, const struct query_description *description)
{
    struct sql_error ignored;
    for (size_t i = 0; description != NULL && i < description->dependency_count; i++) {
        const struct relation *relation = description->dependencies[i].relation;
        if (schema_object(&txn->names, relation->oid) != relation) return false;
        if (relation->kind == OBJECT_VIEW && has_home_below(txn, relation)) continue;
        const struct relation *table = regional_nearest(txn, relation);
        if (table == NULL || !placement_confirm(txn, table, &ignored)) return false;
    }
    if (description != NULL && description->dependency_count != 0) return true;
    const struct relation *table = any_table_here(txn);
    return table != NULL && placement_confirm(txn, table, &ignored);
}

bool catalog_refresh_for(struct sql_txn *txn, const struct query_description *description, struct sql_error *err)
{
    bool cut_off, stale = txn->run->stale;
    if (!await_lease(txn, &cut_off, err)) return false;
    if (cut_off && markers_vouch(txn, description)) {
        txn->run->fresh = txn->schema_checked = true;
        return true;
    }
    txn->run->stale = stale;
    return catalog_refresh(txn, err);
}

/* ---- rows that a new session needs; in engine.kept_rows each is key lp, value lp ---- */

static bool find_kept(const struct sql_engine *engine, struct bytes key, struct data_value *out)
{
    for (struct reader in = reader_of(buf_view(&engine->kept_rows)); reader_left(&in) != 0;) {
        bool wanted = bytes_equal(reader_lp(&in), key);
        struct bytes value = reader_lp(&in);
        if (!wanted) continue;
        *out = (struct data_value){.found = true, .value = value};
        return true;
    }
    return false;
}

enum status kept_row_get(struct sql_txn *txn, uint32_t table, struct bytes key, struct data_value *out)
{
    const struct sql_engine *engine = txn->engine;
    if (engine->kept_rows.n != 0 && env_now_ns(engine->env) >= engine->kept_rows_ns + CUT_OFF_NS &&
        find_kept(engine, key, out))
        return ST_OK;
    enum status st = data_get(txn->side, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, out, &txn->data_error);
    return st == ST_UNAVAILABLE && find_kept(engine, key, out) ? ST_OK : st;
}

void kept_rows_renew(struct sql_engine *engine, struct data_session *data)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, DEFAULT_SETTINGS);
    struct data_value settings;
    struct error ignored;
    struct buf kept = {0};
    uint32_t table;
    if (!database_find_default(data_of(data), &table) ||
        data_get(data, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &settings, &ignored) != ST_OK)
        return;
    buf_put_lp(&kept, key);
    buf_put_lp(&kept, settings.value);
    struct data_cursor *cursor = data_scan(data, table, catalog_range(&space, PREFIX_DATABASE), DATA_LATEST, 0);
    const struct data_row *rows;
    size_t count;
    enum status st;
    while ((st = data_next(cursor, &rows, &count, &ignored)) == ST_OK && count != 0) {
        for (size_t i = 0; i < count; i++) {
            buf_put_lp(&kept, rows[i].key);
            buf_put_lp(&kept, rows[i].value);
        }
    }
    data_cursor_close(cursor);
    buf_deinit(st == ST_OK ? &engine->kept_rows : &kept);
    if (st != ST_OK) return;
    engine->kept_rows = kept;
    engine->kept_rows_ns = env_now_ns(engine->env);
}
