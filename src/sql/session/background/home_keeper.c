/* home_keeper.c - a shard's fiber looks for databases with homes. Others, for each such project and database, renew their leases.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/background/home_keeper.h"

#include "data/projects.h"
#include "data/txn/regional.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/databases/dropped_databases.h"
#include "sql/catalog/objects/sequence_blocks.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/schema_log.h"
#include "sql/session/session_internal.h"
#include "table/global.h"

#define LOOK_NS   (500 * NS_PER_MS)
#define RENEW_NS  (2 * GLOBAL_RENEW_NS)
#define REFILL_NS NS_PER_S
#define SQL_TABLE "sql."

static void ignore_notice(struct sql_txn *txn, const char *severity, const struct sql_error *notice) {}

/* The oid of the database that a Cairn table with a home of its own belongs to; or 0. */
static uint32_t database_of(const struct catalog_table *table)
{
    bool is_sql = definition_is_internal(&table->is) && strncmp(table->is.name + 1, SQL_TABLE, strlen(SQL_TABLE)) == 0;
    return is_sql && home_is_set(&table->is.home) ? database_oid_of_table(table->is.name) : 0;
}

static bool is_of_engine(const struct sql_engine *engine, const struct catalog_table *table)
{
    return definition_project(&table->is) == data_project(engine->options.data);
}

static bool holds_one_table(const struct catalog_table *table)
{
    return strchr(table->is.name + 1 + strlen(SQL_TABLE), '.') != NULL;
}

static bool is_wanted(const struct sql_database *database)
{
    const struct catalog *catalog = gate_catalog(data_gate(database->engine->options.data));
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++)
        if (is_of_engine(database->engine, table) && database_of(table) == database->oid && holds_one_table(table))
            return true;
    return false;
}

/* Calls `step` again and again for as long as the database has tables with homes. */
static void repeat(struct sql_database *database, uint64_t period_ns, void (*step)(struct sql_txn *txn))
{
    struct sql_settings settings;
    sql_settings_init(&settings);
    struct sql_txn *txn = sql_txn_new(database->engine, &settings, &session_hooks);
    txn->notice = ignore_notice;
    txn->storage = storage_session_new();
    txn->database = database;
    sql_txn_set_principal(txn, PRINCIPAL_NODE);
    for (uint64_t pause_ns = 0; data_sleep(txn->side, pause_ns, &txn->data_error) == ST_OK && is_wanted(database);) {
        uint64_t began_ns = sql_txn_clock_ns(txn);
        step(txn);
        catalog_end_statement(txn);
        arena_reset(&txn->arena);
        pause_ns = period_ns - MIN(period_ns, sql_txn_clock_ns(txn) - began_ns);
    }
    storage_session_free(txn->storage);
    sql_txn_free(txn);
    sql_settings_deinit(&settings);
}

static void renew_lease(struct sql_txn *txn)
{
    struct sql_error ignored; /* statements notice that the lease runs out */
    txn->context.error = &ignored;
    if (dropped_database_refuse(txn, &ignored)) schema_log_follow(txn, &ignored);
    txn->context.error = NULL;
}

static void keep_lease(void *ctx)
{
    struct sql_database *database = ctx;
    repeat(database, RENEW_NS, renew_lease);
    database->kept = false;
}

static void refill_blocks(struct sql_txn *txn)
{
    if (!database_holds_lease(txn->database)) return;
    catalog_adopt_view(txn);
    sequence_blocks_refill(txn);
}

static void keep_blocks(void *ctx)
{
    struct sql_database *database = ctx;
    repeat(database, REFILL_NS, refill_blocks);
    database->refilled = false;
}

static void keep_database(struct sql_engine *engine, uint32_t oid)
{
    struct data *data = engine->options.data;
    struct database_table_name name;
    uint32_t table;
    if (data_internal_table_find(data, database_table_name(&name, oid), &table) != ST_OK) return;
    struct sql_database *database = database_at(engine, oid, table);
    bool renews = !database->kept, refills = !database->refilled && engine->options.shard == 0;
    database->kept = true;
    database->refilled |= refills;
    if (renews) data_spawn(data, keep_lease, database);
    if (refills) data_spawn(data, keep_blocks, database);
}

/* False: no database has a home, nor any of its tables. */
static bool keep_databases(struct sql_engine *engine, const struct catalog *catalog)
{
    struct buf oids = {0};
    bool found = false;
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++) {
        if (!is_of_engine(engine, table)) continue;
        found = found || database_of(table) != 0;
        if (database_of(table) != 0 && holds_one_table(table)) buf_put_u32(&oids, database_of(table));
    }
    for (struct reader in = reader_of(buf_view(&oids)); reader_left(&in) != 0;) keep_database(engine, reader_u32(&in));
    buf_deinit(&oids);
    return found;
}

static void keep_project(void *ctx)
{
    struct sql_engine *engine = ctx;
    struct data_session *data = data_session_open(engine->options.data, PRINCIPAL_NODE);
    struct error stopping;
    while (keep_databases(engine, gate_catalog(data_gate(engine->options.data)))) {
        kept_rows_renew(engine, data);
        if (data_sleep(data, LOOK_NS, &stopping) != ST_OK) break;
    }
    buf_deinit(&engine->kept_rows);
    engine->registry->keeps_homes = false;
    data_session_close(data);
}

static void keep_projects(struct data *of_default, const struct catalog *catalog)
{
    for (const struct catalog_table *table = catalog->tables; table < catalog->tables + catalog->table_count; table++) {
        struct data *data = database_of(table) != 0 ? data_of_project(of_default, definition_project(&table->is))
                                                    : NULL;
        struct sql_engine *engine = data != NULL ? data_servers(data)->sql : NULL;
        if (engine == NULL || engine->registry->keeps_homes) continue;
        engine->registry->keeps_homes = true;
        data_spawn(data, keep_project, engine);
    }
}

static void look_for_databases(void *ctx)
{
    struct sql_engine *engine = ctx;
    struct gate *gate = data_gate(engine->options.data);
    struct data_session *data = data_session_open(engine->options.data, PRINCIPAL_NODE);
    struct error stopping;
    while (data_sleep(data, LOOK_NS, &stopping) == ST_OK) {
        const struct catalog *catalog = gate_catalog(gate);
        if (catalog == NULL || catalog_node(catalog, gate_self(gate)) == NULL) continue;
        if (data_own_region(engine->options.data)[0] == 0) break;
        keep_projects(engine->options.data, catalog);
    }
    data_session_close(data);
}

void home_keeper_start(struct sql_engine *engine) { data_spawn(engine->options.data, look_for_databases, engine); }
