/* defaults.c - what ALTER DEFAULT PRIVILEGES, ALTER DATABASE SET, ALTER ROLE SET and GRANT ON DATABASE have stored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An entry is scope u32 | role id u64 | role name lp | privileges u8 | object kind u8 | name lp | value lp.
 * With WIDE_PRIVILEGES in the object kind, the privileges follow as a u32. */
#include "sql/catalog/roles/defaults.h"

#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/settings/setting_definitions.h"
#include "sql/catalog/txn/txn.h"

enum { WIDE_PRIVILEGES = 0x80 };

static enum status find_table(struct sql_txn *txn, enum default_kind kind, bool create, uint32_t *out)
{
    struct database_table_name name;
    *out = txn->database->table;
    if (kind == DEFAULT_PRIVILEGES) return ST_OK;
    return (create ? data_internal_table : data_internal_table_open)(
        txn->side, database_table_name(&name, OID_DEFAULT_DATABASE), out, &txn->data_error);
}

struct default_list defaults_decode(struct arena *arena, struct bytes stored)
{
    struct default_list list = {0};
    for (struct reader in = reader_of(stored); reader_left(&in) > 0 && !in.failed;) {
        list.entries = arena_grow(arena, list.entries, list.count, sizeof *list.entries);
        struct default_entry *entry = &list.entries[list.count++];
        entry->scope = reader_u32(&in);
        entry->grant.role_id = reader_u64(&in);
        entry->grant.role_name = arena_string(arena, reader_lp(&in));
        entry->grant.privileges = reader_u8(&in);
        uint8_t kind_byte = reader_u8(&in);
        entry->object_kind = (char)(kind_byte & ~WIDE_PRIVILEGES);
        entry->name = arena_string(arena, reader_lp(&in));
        entry->value = arena_string(arena, reader_lp(&in));
        if ((kind_byte & WIDE_PRIVILEGES) != 0) entry->grant.privileges = reader_u32(&in);
    }
    return list;
}

/* Entries without privileges are left out. Those of settings have 1 there while they are in force. */
void defaults_encode(struct default_list list, struct buf *out)
{
    for (size_t i = 0; i < list.count; i++) {
        const struct default_entry *entry = &list.entries[i];
        if (entry->grant.privileges == 0) continue;
        buf_put_u32(out, entry->scope);
        buf_put_u64(out, entry->grant.role_id);
        buf_put_lp(out, bytes_str(entry->grant.role_name));
        buf_put_u8(out, (uint8_t)entry->grant.privileges);
        bool wide = entry->grant.privileges > UINT8_MAX;
        buf_put_u8(out, (uint8_t)(entry->object_kind | (wide ? WIDE_PRIVILEGES : 0)));
        buf_put_lp(out, bytes_str(entry->name));
        buf_put_lp(out, bytes_str(entry->value));
        if (wide) buf_put_u32(out, entry->grant.privileges);
    }
}

static void drop_removed_settings(struct default_list *list)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++)
        if (!setting_is_removed(list->entries[i].name)) list->entries[kept++] = list->entries[i];
    list->count = kept;
}

bool defaults_read(struct sql_txn *txn, enum default_kind kind, bool to_change, struct default_list *out,
                   struct sql_error *err)
{
    struct catalog_key storage;
    struct bytes key = catalog_key(&storage, PREFIX_DEFAULTS, kind);
    struct data_value stored = {0};
    uint32_t table;
    *out = (struct default_list){0};
    enum status st = find_table(txn, kind, to_change, &table);
    if (st == ST_NOT_FOUND) return true;
    bool in_transaction = to_change || (kind != DEFAULT_SETTINGS && !txn->historic && txn_active(txn->data));
    if (st == ST_OK && kind == DEFAULT_SETTINGS && !to_change) st = kept_row_get(txn, table, key, &stored);
    else if (st == ST_OK)
        st = data_get(in_transaction ? txn->data : txn->side, table, &key, 1, to_change ? DATA_UPDATE : DATA_NO_LOCK,
                      DATA_LATEST, &stored, &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    *out = defaults_decode(&txn->arena, stored.value);
    if (kind == DEFAULT_SETTINGS) drop_removed_settings(out);
    return true;
}

bool defaults_write(struct sql_txn *txn, enum default_kind kind, struct default_list list, struct sql_error *err)
{
    struct catalog_key key;
    struct buf value = {0};
    uint32_t table;
    defaults_encode(list, &value);
    enum status st = find_table(txn, kind, true, &table);
    if (value.n > DEFAULTS_BYTES_MAX) st = error_set(&txn->data_error, ST_TOO_LARGE, "there are too many defaults");
    if (st == ST_OK)
        st = data_put(txn->data, table, catalog_key(&key, PREFIX_DEFAULTS, kind), buf_view(&value), &txn->data_error);
    buf_deinit(&value);
    return sql_txn_ok(txn, st, err);
}

struct stored_grant *defaults_database_owner(const struct sql_txn *txn, struct default_list grants, uint32_t oid)
{
    for (size_t i = 0; i < grants.count; i++) {
        struct stored_grant *grant = &grants.entries[i].grant;
        if (grants.entries[i].scope == oid && (grant->privileges & MAY_OWN) != 0 && privileges_role_exists(txn, grant))
            return grant;
    }
    return NULL;
}

struct default_entry *defaults_entry(struct sql_txn *txn, struct default_list *list, struct default_entry like)
{
    for (size_t i = 0; i < list->count; i++) {
        struct default_entry *entry = &list->entries[i];
        if (entry->scope == like.scope && entry->grant.role_id == like.grant.role_id &&
            entry->object_kind == like.object_kind && strcmp(entry->grant.role_name, like.grant.role_name) == 0 &&
            strcmp(entry->name, like.name) == 0)
            return entry;
    }
    like.grant.privileges = 0;
    like.value = "";
    list->entries = arena_grow(&txn->arena, list->entries, list->count, sizeof like);
    list->entries[list->count] = like;
    return &list->entries[list->count++];
}

/* ---- all entries of one database ---- */

#define FORGET_PATIENCE_NS NS_PER_S

/* Returns whether the list changes. */
static bool encode_without(struct bytes stored, uint32_t oid, struct buf *out)
{
    struct arena arena = {0};
    struct default_list list = defaults_decode(&arena, stored);
    buf_clear(out);
    for (size_t i = 0; i < list.count; i++) {
        struct default_entry entry = list.entries[i];
        if (entry.scope != oid) defaults_encode((struct default_list){&entry, 1}, out);
    }
    arena_deinit(&arena);
    return !bytes_equal(buf_view(out), stored);
}

/* All databases share the list, and an open transaction may have locked it. So it is locked only if it has to change. */
static enum status remove_from_list(struct data_session *s, uint32_t oid, uint32_t registry, enum default_kind kind,
                                    struct error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, kind);
    struct data_value stored;
    struct buf changed = {0};
    enum status st = data_get(s, registry, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, err);
    bool changes = st == ST_OK && encode_without(stored.value, oid, &changed);
    if (changes) st = data_get(s, registry, &key, 1, DATA_UPDATE, DATA_LATEST, &stored, err);
    if (changes && st == ST_OK && encode_without(stored.value, oid, &changed))
        st = data_put(s, registry, key, buf_view(&changed), err);
    buf_deinit(&changed);
    return st;
}

static enum status remove_from_lists(struct data_session *s, void *ctx, struct error *err)
{
    uint32_t oid = *(const uint32_t *)ctx;
    uint32_t registry;
    ASSERT(oid >= OID_FIRST_USER); /* the scope 0 stands for all databases */
    enum status st = database_registry_open(s, &registry, err);
    if (st == ST_OK) st = remove_from_list(s, oid, registry, DEFAULT_SETTINGS, err);
    return st == ST_OK ? remove_from_list(s, oid, registry, DEFAULT_DATABASE_GRANTS, err) : st;
}

enum status defaults_forget_database(struct data *data, uint32_t oid, struct error *err)
{
    struct data_session *s = data_session_open(data, PRINCIPAL_NODE);
    data_set_lock_timeout(s, FORGET_PATIENCE_NS);
    enum status st = txn_run(s, TXN_READ_COMMITTED, remove_from_lists, &oid, err);
    data_session_close(s);
    return st;
}

int32_t defaults_connection_limit(struct default_list settings, uint32_t scope, const struct stored_grant *role)
{
    for (size_t i = 0; i < settings.count; i++) {
        const struct default_entry *entry = &settings.entries[i];
        int64_t limit;
        if (default_is_connection_limit(entry) && entry->scope == scope && entry->grant.role_id == role->role_id &&
            strcmp(entry->grant.role_name, role->role_name) == 0 && bytes_to_i64(bytes_str(entry->value), &limit))
            return (int32_t)limit;
    }
    return NO_CONNECTION_LIMIT;
}
