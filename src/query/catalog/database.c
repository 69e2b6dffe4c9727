/* database.c - the list of SQL databases, and the removal of rows that nothing refers to any more.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "query/session/session_internal.h"

enum { OID_DEFAULT_DATABASE = 1, GARBAGE_BATCH = 64 };

/* Tools such as createdb connect to `postgres` when they have no other database to go to. */
static const struct database_entry built_in[] = {{OID_DEFAULT_DATABASE, SQL_DEFAULT_DATABASE}, {5, "postgres"}};

struct table_name {
    char text[24];
};

static const char *table_name(struct table_name *name, uint32_t oid)
{
    snprintf(name->text, sizeof name->text, "sql.%u", oid);
    return name->text;
}

static uint32_t built_in_oid(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(built_in); i++)
        if (strcmp(built_in[i].name, name) == 0) return built_in[i].oid;
    return 0;
}

static bool open_table(struct sql_session *session, uint32_t oid, uint32_t *out, struct sql_error *err)
{
    struct table_name name;
    return session_data_ok(session,
                           data_internal_table(session->side, table_name(&name, oid), out, &session->data_error), err);
}

static struct bytes registry_key(struct arena *arena, const char *name)
{
    size_t length = strlen(name);
    uint8_t *key = arena_alloc(arena, 5 + length);
    put_be32(key, PREFIX_DATABASE);
    memcpy(key + 4, name, length + 1);
    return bytes_of(key, 4 + length);
}

static bool find_oid(struct sql_session *session, const char *name, uint32_t *out, struct sql_error *err)
{
    *out = built_in_oid(name);
    if (*out != 0) return true;
    uint32_t registry;
    if (!open_table(session, OID_DEFAULT_DATABASE, &registry, err)) return false;
    struct bytes key = registry_key(&session->arena, name);
    struct data_value stored;
    enum status st = data_get(session->side, registry, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored,
                              &session->data_error);
    if (!session_data_ok(session, st, err)) return false;
    if (!stored.found || stored.value.n != 4) return sql_fail(err, "3D000", "database \"%s\" does not exist", name);
    *out = get_be32(stored.value.p);
    return true;
}

bool database_open(struct sql_session *session, const char *name, struct sql_database **out, struct sql_error *err)
{
    uint32_t oid, table;
    if (!find_oid(session, name, &oid, err) || !open_table(session, oid, &table, err)) return false;
    struct sql_database *database = map_get(&session->engine->databases, oid);
    if (database == NULL) {
        database = mem_zalloc(sizeof *database);
        *database = (struct sql_database){.engine = session->engine, .oid = oid, .table = table};
        map_set(&session->engine->databases, oid, database);
        database_collect_garbage(database); /* what a node left undone when it stopped */
    }
    *out = database;
    return true;
}

bool database_find_default(struct data *data, uint32_t *out_table)
{
    struct table_name name;
    return data_internal_table_find(data, table_name(&name, OID_DEFAULT_DATABASE), out_table) == ST_OK;
}

void database_free(struct sql_database *database)
{
    statistics_free(database);
    schema_view_unref(database->view);
    mem_free(database);
}

bool database_list(struct sql_session *session, struct arena *arena, struct database_entry **out, size_t *out_count,
                   struct sql_error *err)
{
    uint32_t registry;
    if (!open_table(session, OID_DEFAULT_DATABASE, &registry, err)) return false;
    struct database_entry *entries = NULL;
    size_t count = 0;
    for (; count < ARRAY_COUNT(built_in); count++) {
        entries = arena_grow(arena, entries, count, sizeof *entries);
        entries[count] = built_in[count];
    }
    struct catalog_key key;
    struct data_cursor *cursor = data_scan(session->side, registry, catalog_range(&key, PREFIX_DATABASE), 0, 0);
    const struct data_row *rows;
    size_t row_count;
    enum status st;
    while ((st = data_next(cursor, &rows, &row_count, &session->data_error)) == ST_OK && row_count > 0) {
        for (size_t i = 0; i < row_count; i++) {
            entries = arena_grow(arena, entries, count, sizeof *entries);
            entries[count++] = (struct database_entry){
                get_be32(rows[i].value.p), arena_string(arena, bytes_of(rows[i].key.p + 4, rows[i].key.n - 4))};
        }
    }
    data_cursor_close(cursor);
    *out = entries;
    *out_count = count;
    return session_data_ok(session, st, err);
}

/* The database's own table is made when a client first connects to it. */
bool database_create(struct sql_session *session, const char *name, struct sql_error *err)
{
    uint32_t registry;
    if (!open_table(session, OID_DEFAULT_DATABASE, &registry, err)) return false;
    struct catalog_key counter;
    int64_t number;
    enum status st = data_sequence(session->side, registry, catalog_key(&counter, PREFIX_OID_COUNTER, 1), 1, &number,
                                   &session->data_error);
    if (!session_data_ok(session, st, err)) return false;
    uint8_t oid[4];
    put_be32(oid, OID_FIRST_USER + (uint32_t)number);
    st = built_in_oid(name) != 0 ? ST_EXISTS
                                 : data_insert(session->side, registry, registry_key(&session->arena, name),
                                               bytes_of(oid, 4), &session->data_error);
    if (st == ST_EXISTS) return sql_fail(err, "42P04", "database \"%s\" already exists", name);
    return session_data_ok(session, st, err);
}

bool database_drop(struct sql_session *session, const char *name, struct sql_error *err)
{
    uint32_t oid, registry;
    if (!find_oid(session, name, &oid, err)) return false;
    if (oid == session->database->oid) return sql_fail(err, "55006", "cannot drop the currently open database");
    if (oid < OID_FIRST_USER)
        return sql_fail(err, "0A000", "dropping the built-in database \"%s\" is not supported", name);
    if (!open_table(session, OID_DEFAULT_DATABASE, &registry, err)) return false;
    struct table_name table;
    enum status st = data_internal_table_drop(session->side, table_name(&table, oid), &session->data_error);
    if (st == ST_OK || st == ST_NOT_FOUND)
        st = data_delete(session->side, registry, registry_key(&session->arena, name), &session->data_error);
    return session_data_ok(session, st, err);
}

/* ---- garbage ---- */

/* Snapshots that are older than the deletion still read the rows, from the table's history. */
static enum status delete_storage(struct data_session *data, uint32_t table, uint32_t storage_id, struct error *err)
{
    static const enum key_prefix spaces[] = {PREFIX_SEQUENCE, PREFIX_STATISTICS, PREFIX_GARBAGE};
    struct catalog_key key;
    enum status st = data_delete_range(data, table, catalog_range(&key, storage_id), err);
    if (st != ST_OK) return st;
    txn_begin(data, (struct txn_options){0});
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(spaces); i++)
        st = data_delete(data, table, catalog_key(&key, spaces[i], storage_id), err);
    if (st == ST_OK) return txn_commit(data, err);
    txn_abort(data);
    return st;
}

/* After a failure the rest waits for the next DDL, or the next node that opens the database. */
static void collect(void *ctx)
{
    struct sql_database *database = ctx;
    struct data_session *data = data_session_open(database->engine->options.data);
    struct error err;
    enum status st = ST_OK;
    while (st == ST_OK && database->collect_again) {
        database->collect_again = false;
        struct catalog_key key;
        struct data_cursor *cursor = data_scan(data, database->table, catalog_range(&key, PREFIX_GARBAGE), 0,
                                               GARBAGE_BATCH);
        const struct data_row *rows;
        size_t count = 0;
        uint32_t storage_ids[GARBAGE_BATCH];
        st = data_next(cursor, &rows, &count, &err);
        count = st == ST_OK ? MIN(count, (size_t)GARBAGE_BATCH) : 0;
        for (size_t i = 0; i < count; i++) storage_ids[i] = get_be32(rows[i].key.p + 4);
        data_cursor_close(cursor);
        for (size_t i = 0; st == ST_OK && i < count; i++)
            st = delete_storage(data, database->table, storage_ids[i], &err);
        if (count > 0) database->collect_again = true;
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
