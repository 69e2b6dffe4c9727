/* database_registry.c - which SQL databases exist, and where their rows are.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/databases/database_registry.h"

#include <stdio.h>
#include <stdlib.h>

#include "data/txn/regional.h"
#include "sql/catalog/txn/txn.h"
#include "table/definition.h"

const char *database_table_name(struct database_table_name *name, uint32_t oid)
{
    snprintf(name->text, sizeof name->text, "sql.%u", oid);
    return name->text;
}

/* Tools such as createdb connect to `postgres` when they have no other database to go to. */
uint32_t database_built_in_oid(const char *name)
{
    if (strcmp(name, SQL_DEFAULT_DATABASE) == 0) return OID_DEFAULT_DATABASE;
    return strcmp(name, "postgres") == 0 ? OID_POSTGRES_DATABASE : 0;
}

void database_registry_key(const char *name, struct buf *out)
{
    buf_put_be32(out, PREFIX_DATABASE);
    buf_put_bytes(out, bytes_str(name));
}

static struct bytes counter_key(struct catalog_key *key) { return catalog_key(key, PREFIX_OID_COUNTER, 1); }

bool database_registry_has_key(struct bytes key)
{
    struct catalog_key counter;
    uint32_t prefix = key.n >= 4 ? get_be32(key.p) : 0;
    return prefix == PREFIX_DATABASE || prefix == PREFIX_DROPPED_DATABASE || bytes_equal(key, counter_key(&counter));
}

enum status database_registry_open(struct data_session *s, uint32_t *out, struct error *err)
{
    struct database_table_name name;
    return data_internal_table(s, database_table_name(&name, OID_DEFAULT_DATABASE), out, err);
}

enum status database_registry_find(struct data_session *s, const char *name, uint32_t *out_oid, struct error *err)
{
    struct buf storage = {0};
    struct data_value stored;
    uint32_t registry;
    *out_oid = database_built_in_oid(name);
    if (*out_oid != 0) return ST_OK;
    database_registry_key(name, &storage);
    struct bytes key = buf_view(&storage);
    enum status st = database_registry_open(s, &registry, err);
    if (st == ST_OK) st = data_get(s, registry, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, err);
    buf_deinit(&storage);
    if (st != ST_OK) return st;
    if (!stored.found || stored.value.n != 4)
        return error_set(err, ST_NOT_FOUND, "database \"%s\" does not exist", name);
    *out_oid = get_be32(stored.value.p);
    return ST_OK;
}

enum status database_registry_new_oid(struct data_session *s, uint32_t *out, struct error *err)
{
    struct catalog_key counter;
    uint32_t registry;
    int64_t number = 0;
    enum status st = database_registry_open(s, &registry, err);
    if (st == ST_OK) st = data_sequence(s, registry, counter_key(&counter), 1, &number, err);
    *out = OID_FIRST_USER + (uint32_t)number;
    return st;
}

enum status database_registry_name(struct data_session *s, const char *name, uint32_t oid, struct error *err)
{
    struct buf key = {0};
    uint32_t registry;
    uint8_t value[4];
    put_be32(value, oid);
    database_registry_key(name, &key);
    enum status st = database_registry_open(s, &registry, err);
    if (st == ST_OK) st = data_insert(s, registry, buf_view(&key), bytes_of(value, sizeof value), err);
    buf_deinit(&key);
    return st;
}

/* The database's own table is made when a client first connects to it. */
enum status database_registry_add(struct data_session *s, const char *name, struct error *err)
{
    uint32_t oid;
    if (database_built_in_oid(name) != 0) return error_set(err, ST_EXISTS, "the database is built in");
    enum status st = database_registry_new_oid(s, &oid, err);
    return st == ST_OK ? database_registry_name(s, name, oid, err) : st;
}

static enum status move_name(struct data_session *s, uint32_t registry, const struct bytes keys[2], uint32_t oid,
                             struct error *err)
{
    struct data_value stored[2];
    uint8_t value[4];
    put_be32(value, oid);
    enum status st = data_get(s, registry, keys, 2, DATA_EXCLUSIVE, DATA_LATEST, stored, err);
    if (st != ST_OK) return st;
    if (!stored[0].found || !bytes_equal(stored[0].value, bytes_of(value, sizeof value)))
        return error_set(err, ST_NOT_FOUND, "the database does not exist");
    if (stored[1].found) return error_set(err, ST_EXISTS, "a database of the new name already exists");
    st = data_delete(s, registry, keys[0], err);
    return st == ST_OK ? data_put(s, registry, keys[1], bytes_of(value, sizeof value), err) : st;
}

enum status database_registry_rename(struct data_session *s, uint32_t registry, const char *from, const char *to,
                                     uint32_t oid, struct error *err)
{
    struct buf old_key = {0}, new_key = {0};
    ASSERT(txn_active(s));
    database_registry_key(from, &old_key);
    database_registry_key(to, &new_key);
    enum status st = move_name(s, registry, (struct bytes[]){buf_view(&old_key), buf_view(&new_key)}, oid, err);
    buf_deinit(&old_key);
    buf_deinit(&new_key);
    return st;
}

enum status database_drop_tables(struct data_session *s, uint32_t oid, struct error *err)
{
    struct database_table_name own;
    char placed[sizeof own.text + 1];
    snprintf(placed, sizeof placed, "%s.", database_table_name(&own, oid));
    enum status st = data_internal_tables_drop(s, placed, err);
    if (st == ST_OK) st = data_internal_table_drop(s, own.text, err);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

enum status database_note_restored(struct data_session *s, uint32_t table, struct error *err)
{
    struct catalog_key key;
    struct bytes version_key = catalog_key(&key, PREFIX_VERSION, 0);
    struct data_value current;
    enum status st = data_get(s, table, &version_key, 1, DATA_UPDATE, DATA_LATEST, &current, err);
    if (st == ST_OK && current.value.n > 8) txn_outwait_leases(s); /* see schema_log.c */
    return st == ST_OK && current.found ? data_put(s, table, version_key, current.value, err) : st;
}

uint32_t database_oid_of_table(const char *name)
{
    const char *dot = strchr(name, '.');
    return dot != NULL ? (uint32_t)strtoul(dot + 1, NULL, 10) : 0;
}

bool database_has_table_name(const char *name)
{
    struct database_table_name own;
    return name[0] == TABLE_INTERNAL_MARK &&
           strcmp(name + 1, database_table_name(&own, database_oid_of_table(name))) == 0;
}
