/* index_renewal.c - see index_renewal.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It runs REINDEX INDEX CONCURRENTLY, and stores nothing of its own: an index's edition says what is left to do. A node that
 * fails meanwhile leaves a replacement behind, which the next one knows by its comment, and drops. If two nodes work at once
 * while leaders change, one so drops the other's replacement, whose statement then fails without having changed the index.
 *
 * No answer depends on this file. An index that is never rebuilt is only never read. */
#include "sql/session/background/index_renewal.h"

#include "base/diag.h"
#include "base/mem.h"
#include "data/sweeper.h"
#include "router/gate/gate.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/object.h"
#include "sql/catalog/txn/txn.h"
#include "sql/session/job_session.h"
#include "sql/session/roles/grant_renewal.h"
#include "sql/storage/rows/outdated_index.h"
#include "sql/storage/storage.h"

#define PERIOD_NS    (2 * NS_PER_S)
#define BETWEEN_NS   (200 * NS_PER_MS) /* statements start again when their table changes, and must get their turn */
#define REST_MAX_NS  (30 * NS_PER_S)
#define PAUSE_MAX_NS (3600 * NS_PER_S)

enum { REST_FACTOR = 50 }; /* after looking at a database, it is left alone this many times as long */

/* What this node remembers of a database. */
struct watched {
    uint64_t settled_version; /* of its definitions, when they last left nothing to do */
    uint32_t settled_cluster_version;
    uint64_t due_ns, pause_ns; /* the pause doubles with each failure */
    struct buf refused;        /* the oids of indexes that their rows do not allow, which is unlikely to change soon */
    uint64_t refused_until_ns;
    bool has_candidates;
    uint64_t looked_ns, looked_epoch; /* of the cluster's catalog */
};

static void watched_free(struct watched *watched)
{
    if (watched != NULL) buf_deinit(&watched->refused);
    mem_free(watched);
}

struct renewal {
    struct sql_engine *engine;
    struct data_session *data;
    struct map databases; /* struct watched, by the id of the database's table */
    struct map earlier;   /* during a pass: those that it has not come to yet */
};

/* ---- one database ---- */

static bool is_left_over(const struct index *index)
{
    return index_is_replacement(index) && index->comment != NULL &&
           strcmp(index->comment, AUTOMATIC_REPLACEMENT_COMMENT) == 0;
}

static bool may_need_work(const struct relation *object, enum edition edition)
{
    for (const struct index *index = object->indexes; index < object->indexes + object->index_count; index++)
        if (is_left_over(index) || (index->edition < edition && index_computes(index))) return !object->temporary;
    return false;
}

/* Reads the stored objects, so that a database with nothing to do is not loaded. In doubt, true. */
static bool has_candidates(struct data_session *data, uint32_t table, enum edition edition)
{
    struct catalog_key key;
    struct error err;
    const struct data_row *rows;
    size_t count;
    bool found = false;
    enum status st = ST_OK;
    struct data_cursor *cursor = data_scan(data, table, catalog_range(&key, PREFIX_OBJECT), DATA_LATEST, 0);
    while (!found && (st = data_next(cursor, &rows, &count, &err)) == ST_OK && count != 0) {
        for (size_t i = 0; !found && i < count; i++) {
            struct relation *object = object_decode(rows[i].value);
            found = object != NULL && (may_need_work(object, edition) || grants_are_outdated(object));
            object_unref(object);
        }
    }
    data_cursor_close(cursor);
    return found || st != ST_OK || default_privileges_are_outdated(data, table);
}

struct task {
    uint32_t oid;
    const char *command, *index; /* the name is quoted, and has its schema */
};

static void add_task(struct sql_txn *txn, const struct relation *table, const struct index *index, struct arena *arena,
                     struct buf *tasks)
{
    struct buf name = {0};
    sql_quote_identifier(bytes_str(schema_namespace_name(&txn->names, table->namespace_oid)), &name);
    buf_put_u8(&name, '.');
    sql_quote_identifier(bytes_str(index->name), &name);
    struct task task = {index->oid, is_left_over(index) ? "DROP" : "REINDEX", arena_string(arena, buf_view(&name))};
    buf_put(tasks, &task, sizeof task);
    buf_deinit(&name);
}

/* A table's leftovers are its last indexes, and are dropped first. One that can't be bound is left to `cairn check`. */
static bool list_tasks(struct sql_session *session, struct arena *arena, struct buf *out, struct sql_error *err)
{
    struct sql_txn *txn = sql_session_txn(session);
    size_t count = 0;
    bool ok = job_session_begin(session, err);
    const struct relation *const *objects = ok ? schema_objects(&txn->names, &count) : NULL;
    for (size_t i = 0; ok && i < count; i++) {
        const struct relation *table = objects[i];
        for (size_t k = may_need_work(table, txn->context.edition) ? table->index_count : 0; ok && k-- > 0;) {
            bool is_due = is_left_over(&table->indexes[k]);
            ok = is_due || index_needs_rebuild(txn, table, &table->indexes[k], &is_due, err) ||
                 sql_error_class(err) == ERROR_OF_STATEMENT;
            if (is_due) add_task(txn, table, &table->indexes[k], arena, out);
        }
        ok = ok && sql_txn_poll(txn, err);
    }
    job_session_abort(session);
    return ok;
}

static bool is_refused(const struct watched *watched, uint32_t oid)
{
    for (size_t i = 0; i < BUF_COUNT(watched->refused, uint32_t); i++)
        if (BUF_ITEMS(watched->refused, uint32_t)[i] == oid) return true;
    return false;
}

/* These say that others have changed the definitions meanwhile, or are changing them. */
static bool is_about_definitions(const struct sql_error *err)
{
    return strcmp(err->sqlstate, "42704") == 0 || strcmp(err->sqlstate, "42P01") == 0 ||
           strncmp(err->sqlstate, "55", 2) == 0;
}

/* False if it should be tried again soon. */
static bool run_task(struct sql_session *session, const char *database, struct watched *watched, struct task task,
                     struct arena *arena)
{
    struct sql_error err = {0};
    const char *text = arena_printf(arena, "%s INDEX CONCURRENTLY %s", task.command, task.index);
    if (is_refused(watched, task.oid)) return true;
    struct sql_txn *txn = sql_session_txn(session);
    if (data_sleep(txn->side, BETWEEN_NS, &txn->data_error) != ST_OK) return false;
    if (sql_session_query(session, bytes_str(text), &err)) {
        if (strcmp(task.command, "REINDEX") == 0)
            diag(DIAG_INFO, "sql.index_rebuilt database=%s index=%s", database, task.index);
        return true;
    }
    sql_session_fail(session);
    diag(DIAG_WARN, "sql.index_not_rebuilt database=%s index=%s sqlstate=%s", database, task.index, err.sqlstate);
    if (sql_error_class(&err) != ERROR_OF_STATEMENT || is_about_definitions(&err)) return false;
    buf_put(&watched->refused, &task.oid, sizeof task.oid);
    watched->refused_until_ns = sql_txn_clock_ns(txn) + PAUSE_MAX_NS;
    return true;
}

/* Returns as run_task does. */
static bool renew_indexes(struct sql_engine *engine, const char *database, struct watched *watched)
{
    struct sql_session *session = job_session_new(engine, 0);
    struct sql_error err = {0};
    struct arena arena = {0};
    struct buf tasks = {0};
    bool listed = job_session_for_upkeep(session, &err) && job_session_start(session, database, &err) &&
                  list_tasks(session, &arena, &tasks, &err);
    bool ok = listed;
    for (size_t i = 0; listed && i < BUF_COUNT(tasks, struct task); i++)
        ok &= sweeper_may_run(engine->options.data) &&
              run_task(session, database, watched, BUF_ITEMS(tasks, struct task)[i], &arena);
    sql_session_free(session);
    buf_deinit(&tasks);
    arena_deinit(&arena);
    return ok;
}

/* Most databases have no index of an earlier edition. They get one by a restore, which changes the cluster's catalog, or by an undo. */
static bool is_worth_a_look(struct watched *watched, uint64_t now_ns, uint64_t epoch)
{
    if (now_ns < watched->due_ns) return false;
    if (!watched->has_candidates && epoch == watched->looked_epoch && now_ns < watched->looked_ns + REST_MAX_NS)
        return false;
    watched->looked_ns = now_ns;
    watched->looked_epoch = epoch;
    return true;
}

static void watch_database(struct renewal *renewal, struct database_entry database)
{
    struct env *env = renewal->engine->env;
    struct database_table_name name;
    struct catalog_key key;
    struct data_value stored;
    struct error err;
    uint32_t table;
    if (data_internal_table_find(data_of(renewal->data), database_table_name(&name, database.oid), &table) != ST_OK)
        return;
    struct watched *watched = map_remove(&renewal->earlier, table);
    if (watched == NULL) watched = mem_zalloc(sizeof *watched);
    watched_free(map_set(&renewal->databases, table, watched));
    if (watched->refused.n != 0 && env_now_ns(env) >= watched->refused_until_ns) {
        buf_clear(&watched->refused);
        watched->settled_version = 0;
    }

    /* The version is read first, so a later change of the definitions brings another look. */
    uint32_t cluster_version = gate_cluster_version(data_gate(data_of(renewal->data)));
    enum edition edition = edition_of_cluster(data_of(renewal->data));
    struct bytes version_key = catalog_key(&key, PREFIX_VERSION, 0);
    if (!is_worth_a_look(watched, env_now_ns(env), gate_epoch(data_gate(data_of(renewal->data)))) ||
        data_get(renewal->data, table, &version_key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &err) != ST_OK ||
        (stored.version == watched->settled_version && cluster_version == watched->settled_cluster_version))
        return;
    uint64_t began_ns = env_now_ns(env);
    watched->has_candidates = has_candidates(renewal->data, table, edition);
    uint64_t rest_ns = MIN(REST_FACTOR * (env_now_ns(env) - began_ns), REST_MAX_NS);
    bool is_done = !watched->has_candidates || grants_renew(renewal->engine, database.name);
    is_done &= !watched->has_candidates || renew_indexes(renewal->engine, database.name, watched);
    if (is_done) {
        watched->settled_version = stored.version;
        watched->settled_cluster_version = cluster_version;
        watched->pause_ns = 0;
    } else {
        watched->pause_ns = MIN(2 * watched->pause_ns + PERIOD_NS, PAUSE_MAX_NS);
    }
    watched->due_ns = env_now_ns(env) + MAX(watched->pause_ns, rest_ns);
}

/* ---- all databases ---- */

static void forget_databases(struct map *databases)
{
    void *watched;
    uint64_t table;
    for (size_t at = 0; map_each(databases, &at, &table, &watched);) watched_free(watched);
    map_deinit(databases);
    *databases = (struct map){0};
}

static bool watch_databases(void *ctx, uint64_t now_ms)
{
    struct renewal *renewal = ctx;
    struct sql_session *session = job_session_new(renewal->engine, 0);
    struct sql_error err = {0};
    struct arena arena = {0};
    struct database_entry *databases;
    size_t count;
    bool listed = database_list(sql_session_txn(session), &arena, &databases, &count, &err);
    sql_session_free(session);
    if (listed) {
        renewal->earlier = renewal->databases;
        renewal->databases = (struct map){0};
        for (size_t i = 0; i < count; i++) watch_database(renewal, databases[i]);
        forget_databases(&renewal->earlier);
    }
    arena_deinit(&arena);
    return false;
}

static void run(void *engine)
{
    struct data *data = ((struct sql_engine *)engine)->options.data;
    struct renewal renewal = {engine, data_session_open(data, PRINCIPAL_NODE)};
    struct sweep sweep = {renewal.data};
    struct error stopping;
    while (data_sleep(renewal.data, sweeper_period_ns(data, PERIOD_NS), &stopping) == ST_OK)
        if (edition_of_cluster(data) != EDITION_FIRST && database_find_default(data, &sweep.table))
            sweep_range(&sweep, BYTES_LIT(""), watch_databases, &renewal);
    forget_databases(&renewal.databases);
    data_session_close(renewal.data);
}

void index_renewal_start(struct sql_engine *engine) { data_spawn(engine->options.data, run, engine); }
