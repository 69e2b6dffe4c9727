/* usage_sweep.c - removes a shard's counts of tables, indexes and databases that no longer exist.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A shard that only runs parts of other nodes' queries hears of no DROP, and nobody announces a CREATE that was rolled back. So
 * the sweep compares the entries with the schema. It lists them before it reads the schema, and leaves out the objects that a
 * session has yet to commit: one that the schema then lacks is gone for good. */
#include "sql/session/activity/usage_views.h"

#include "router/gate/gate.h"
#include "sql/session/background/background_reader.h"
#include "sql/session/session_internal.h"

static bool has_table_or_index(struct schema_view *view, uint32_t oid)
{
    struct sql_names names = {.view = view};
    const struct relation *table;
    schema_index(&names, oid, &table);
    return table != NULL;
}

static bool may_be_uncommitted(struct sql_engine *engine, uint32_t oid, const struct object_usage *object)
{
    const struct sql_session *user = map_get(&engine->registry->sessions, object->first_user);
    return user != NULL && user->txn->catalog.changes.n != 0 && has_table_or_index(user->txn->names.view, oid);
}

/* Leaves the entries as they are if the schema can't be read. */
static void sweep_objects(struct sql_engine *engine, uint32_t database_oid, const struct database_usage *database)
{
    struct buf oids = {0};
    uint64_t oid;
    void *object;
    for (size_t at = 0; map_each(&database->objects, &at, &oid, &object);)
        if (!may_be_uncommitted(engine, (uint32_t)oid, object)) buf_put(&oids, &oid, sizeof oid);
    struct background_reader reader;
    struct sql_error ignored;
    background_reader_init(&reader, engine, &ignored);
    struct sql_txn *txn = reader.txn;
    txn->database = database_at(engine, database_oid, database->table);
    bool ok = catalog_refresh(txn, &ignored);
    for (size_t i = 0; ok && i < BUF_COUNT(oids, uint64_t); i++) {
        uint32_t listed = (uint32_t)BUF_ITEMS(oids, uint64_t)[i];
        if (!has_table_or_index(txn->names.view, listed)) usage_forget_object(engine->usage, database_oid, listed);
        ok = data_yield(txn->side, &txn->data_error) == ST_OK;
    }
    background_reader_deinit(&reader);
    buf_deinit(&oids);
}

static void sweep(void *ctx)
{
    struct sql_engine *engine = ctx;
    struct usage *usage = engine->usage;
    struct map listed = map_copy(&usage->databases); /* for its keys: a reset may free an entry meanwhile */
    uint64_t oid;
    void *unused;
    for (size_t at = 0; !data_stopping(engine->options.data) && map_each(&listed, &at, &oid, &unused);) {
        const struct database_usage *database = map_get(&usage->databases, oid);
        if (database == NULL) continue;
        if (gate_table(data_gate(engine->options.data), database->table) == NULL)
            usage_forget_database(usage, (uint32_t)oid);
        else if (database->objects.count != 0) sweep_objects(engine, (uint32_t)oid, database);
    }
    map_deinit(&listed);
    usage->kept_count = usage->entry_count;
    usage->swept_ns = env_now_ns(engine->env);
    usage->sweeping = false;
}

void usage_sweep(struct sql_engine *engine)
{
    if (engine->usage->sweeping || data_stopping(engine->options.data)) return;
    engine->usage->sweeping = true;
    data_spawn(engine->options.data, sweep, engine);
}
