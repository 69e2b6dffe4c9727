/* catalog.c - a session's view of a database, and its changes to the objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Which partitions a commit of DDL visits, and when guards are not enough.
 *
 * A commit that only creates objects, or changes views, schemas or temporary objects, visits none. One that changes or
 * drops a sequence, an enum, a continuous view, a table that such a view follows or one that is moving visits every
 * partition of the database, as those who guard these may work anywhere.
 *
 * Guards can't cover views, catalogs, or a name that a new object may shadow, so those statements read the database's
 * version key first, as do those on several tables in a database of several partitions. So does a statement that failed, before its error is believed, and one that ended without reading
 * anything.
 *
 * The guards of tables that a statement only reads end with it, so that later DDL does not fail its transaction. At
 * SERIALIZABLE they come back for the commit: DDL may have moved the rows to other keys, where validating the keys that
 * were read would miss a change. */
#include "sql/catalog/catalog.h"
#include "base/hash.h"
#include "sql/catalog/objects/routine.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/access/draft.h"
#include "data/changes/journal.h"
#include "data/txn/compatible.h"
#include "data/txn/read_guards.h"
#include "data/txn/retake.h"
#include "data/txn/snapshot.h"
#include "sql/catalog/compatible_changes.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/databases/dropped_databases.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/links.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/search_path.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/event_trigger.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/schema_log.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/txn.h"

enum { OID_BLOCK = 32 };

typedef const struct relation *object_pointer;
typedef struct schema_view *view_pointer;

/* ---- the session's view ---- */

static void set_view(struct sql_txn *txn, struct schema_view *view)
{
    if (txn->names.view != NULL) buf_put(&txn->catalog.retired, &txn->names.view, sizeof(view_pointer));
    txn->names.view = view;
}

static void rebuild_view(struct sql_txn *txn)
{
    struct catalog_session *catalog = &txn->catalog;
    const struct catalog_change *changes = BUF_ITEMS(catalog->changes, struct catalog_change);
    size_t count = BUF_COUNT(catalog->changes, struct catalog_change);
    if (catalog->pinned != NULL) return;
    set_view(txn, count == 0 ? schema_view_ref(catalog->base) : schema_view_copy(catalog->base));
    for (size_t i = 0; i < count; i++) schema_view_set(txn->names.view, changes[i].oid, changes[i].object);
}

void catalog_pin(struct sql_txn *txn, struct schema_view *view)
{
    if (txn->catalog.pinned == view) return;
    txn->catalog.pinned = view;
    if (view != NULL) set_view(txn, schema_view_ref(view));
    else rebuild_view(txn);
}

/* A statement that changes many objects changes one view in place, and keeps only the objects that it replaced. */
static void change_view(struct sql_txn *txn, uint32_t oid, const struct relation *object)
{
    catalog_pin(txn, NULL);
    if (!schema_view_is_private(txn->names.view)) set_view(txn, schema_view_copy(txn->names.view));
    const struct relation *old = schema_view_object(txn->names.view, oid);
    if (old != NULL) buf_put(&txn->catalog.replaced, &(object_pointer){object_ref(old)}, sizeof(object_pointer));
    schema_view_set(txn->names.view, oid, object);
}

void catalog_adopt_view(struct sql_txn *txn)
{
    struct catalog_session *catalog = &txn->catalog;
    struct schema_view *view = catalog->past != NULL ? catalog->past : txn->database->view;
    catalog->version = txn->database->version;
    catalog->read_at = txn->database->read_at;
    if (catalog->base == view || view == NULL) return;
    schema_view_unref(catalog->base);
    catalog->base = schema_view_ref(view);
    rebuild_view(txn);
}

bool catalog_refresh(struct sql_txn *txn, struct sql_error *err)
{
    if (!dropped_database_refuse(txn, err)) return false; /* jobs come here without beginning a statement */
    if (txn->catalog.detached ? !schema_view_detach(txn, err)
                              : !database_holds_lease(txn->database) && !schema_log_follow(txn, err))
        return false;
    catalog_adopt_view(txn);
    txn->run->fresh = txn->schema_checked = true;
    return true;
}

bool catalog_begin_statement(struct sql_txn *txn, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    if (!dropped_database_refuse(txn, err)) return false;
    if (database->view == NULL || txn->catalog.detached ||
        data_guarded_changed(txn->engine->options.data, database->table) > database->read_at)
        return catalog_refresh_if_reachable(txn, err);
    catalog_adopt_view(txn);
    return true;
}

bool catalog_enter_past(struct sql_txn *txn, hlc_t time, struct sql_error *err)
{
    if (!catalog_refresh(txn, err)) return false;
    if (txn->database->version <= time) txn->catalog.past = schema_view_ref(txn->database->view);
    else if (!schema_view_at(txn, txn->database->view, time, &txn->catalog.past, err)) return false;
    catalog_adopt_view(txn);
    return true;
}

static void release_retired(struct catalog_session *catalog)
{
    for (size_t i = 0; i < BUF_COUNT(catalog->retired, view_pointer); i++)
        schema_view_unref(BUF_ITEMS(catalog->retired, view_pointer)[i]);
    buf_clear(&catalog->retired);
    for (size_t i = 0; i < BUF_COUNT(catalog->replaced, object_pointer); i++)
        object_unref(BUF_ITEMS(catalog->replaced, object_pointer)[i]);
    buf_clear(&catalog->replaced);
}

void catalog_end_statement(struct sql_txn *txn)
{
    catalog_pin(txn, NULL);
    release_retired(&txn->catalog);
}

static void guard(struct sql_txn *txn, const struct relation *object, bool only_reads)
{
    struct catalog_session *catalog = &txn->catalog;
    if (object->version == DATA_OWN_VERSION || !txn_active(txn->data) || MUTATION("sql_schema_not_guarded")) return;
    if (catalog->past != NULL) return;
    if (snapshot_is_pinned(txn)) {
        snapshot_note_definition(txn, object);
        return;
    }
    for (size_t i = 0; i < BUF_COUNT(catalog->guarded, uint32_t); i++)
        if (BUF_ITEMS(catalog->guarded, uint32_t)[i] == object->oid) return;
    if (!only_reads && !catalog->only_locks) buf_put(&catalog->guarded, &object->oid, sizeof object->oid);
    if (table_has_home(object) || table_is_by_region(object)) return; /* see regional.h */
    /* A plan may be older than the view; then nothing is known of how long its object was current. */
    hlc_t read_at = schema_view_object(catalog->base, object->oid) == object ? catalog->read_at : object->version;
    struct catalog_key key;
    if (object->placement.kind == PLACED_IN_DATABASE)
        (only_reads            ? data_guard_read
         : catalog->only_locks ? data_guard_for_locks
                               : data_guard)(txn->data, txn->database->table,
                                             catalog_key(&key, PREFIX_OBJECT, object->oid), object->version, read_at);
    for (size_t i = 0; i < object->column_count; i++) {
        if (object->columns[i].type < TYPE_FIRST_USER) continue;
        const struct relation *type = schema_object(&txn->names, type_object(object->columns[i].type));
        if (type != NULL && (type->kind == OBJECT_ENUM || type->kind == OBJECT_COMPOSITE)) guard(txn, type, only_reads);
    }
}

void catalog_guard(struct sql_txn *txn, const struct relation *object) { guard(txn, object, false); }
void catalog_guard_read(struct sql_txn *txn, const struct relation *object)
{
    guard(txn, object, txn->catalog.runs_queries);
}

void catalog_guard_for_locks(struct sql_txn *txn, bool is_on)
{
    txn->catalog.only_locks = is_on && !txn->identity.rules.maintains;
}

struct catalog_mark catalog_mark(const struct sql_txn *txn)
{
    return (struct catalog_mark){txn->catalog.changes.n, txn->catalog.guarded.n, access_draft_mark(txn->data)};
}

static void drop_changes(struct catalog_session *catalog, size_t keep_bytes)
{
    for (size_t i = keep_bytes / sizeof(struct catalog_change); i < BUF_COUNT(catalog->changes, struct catalog_change);
         i++) {
        struct catalog_change *dropped = &BUF_ITEMS(catalog->changes, struct catalog_change)[i];
        object_unref(dropped->object);
        buf_deinit(&dropped->stored);
    }
    catalog->changes.n = keep_bytes;
}

void catalog_roll_back(struct sql_txn *txn, struct catalog_mark mark)
{
    struct catalog_session *catalog = &txn->catalog;
    access_draft_roll_back(txn->data, mark.access_changes);
    catalog->guarded.n = MIN(catalog->guarded.n, mark.guarded);
    if (catalog->changes.n <= mark.changes) return;
    drop_changes(catalog, mark.changes);
    rebuild_view(txn);
}

/* Appends the ids of the storage in the database's own table that a statement with this definition may use. False: those who
 * guard it may read and write anywhere. */
static bool storage_of_guards(const struct relation *old, struct buf *ids)
{
    if (old->temporary || old->kind == OBJECT_NAMESPACE || old->kind == OBJECT_VIEW)
        return true; /* no other guards it */
    if (old->kind != OBJECT_TABLE || old->followed || old->continuous.state_id != 0 || old->move.storage_id != 0)
        return false;
    if (old->placement.kind != PLACED_IN_DATABASE) return true; /* its marker is guarded instead */
    buf_put(ids, &old->storage_id, sizeof(uint32_t));
    if (old->cache_id != 0) buf_put(ids, &old->cache_id, sizeof(uint32_t));
    for (size_t i = 0; i < old->index_count; i++)
        if (old->indexes[i].storage_id != 0) buf_put(ids, &old->indexes[i].storage_id, sizeof(uint32_t));
    return true;
}

/* A new operator or cast, or an object that gets the name of a built-in one, may change what any statement means, and none guards it. */
static bool may_hide_built_in(const struct catalog_session *catalog)
{
    for (size_t i = 0; i < BUF_COUNT(catalog->changes, struct catalog_change); i++) {
        const struct catalog_change *change = &BUF_ITEMS(catalog->changes, struct catalog_change)[i];
        const struct relation *object = change->object, *old = schema_view_object(catalog->base, change->oid);
        if (object != NULL &&
            (old == NULL || old->namespace_oid != object->namespace_oid || strcmp(old->name, object->name) != 0) &&
            (object_is_operation(object) || object_is_named_like_built_in(object)))
            return true;
    }
    return false;
}

/* Nobody guards a new object. All partitions hear of one that may hide a built-in one, so that a node which has missed the news gets
 * it from its next request. */
static void declare_guarded_changes(struct sql_txn *txn)
{
    const struct catalog_session *catalog = &txn->catalog;
    struct map seen = {0};
    struct buf ids = {0};
    bool in_ranges = !may_hide_built_in(catalog);
    for (size_t i = 0; in_ranges && i < BUF_COUNT(catalog->changes, struct catalog_change); i++) {
        uint32_t oid = BUF_ITEMS(catalog->changes, struct catalog_change)[i].oid;
        const struct relation *old = schema_view_object(catalog->base, oid);
        if (old != NULL && map_set(&seen, oid, txn) == NULL) in_ranges = storage_of_guards(old, &ids);
    }
    size_t count = BUF_COUNT(ids, uint32_t);
    struct catalog_key *keys = mem_alloc((count + 1) * sizeof *keys);
    struct data_range *ranges = mem_alloc((count + 1) * sizeof *ranges);
    for (size_t i = 0; i < count; i++) ranges[i] = catalog_range(&keys[i], BUF_ITEMS(ids, uint32_t)[i]);
    txn_changes_guarded_ranges(txn->data, txn->database->table, in_ranges ? ranges : NULL, count);
    mem_free(ranges);
    mem_free(keys);
    buf_deinit(&ids);
    map_deinit(&seen);
}

/* Other kinds of objects are rare beside a load, so they all count. */
static bool may_depend_on(struct sql_txn *txn, const struct relation *other, const struct relation *object)
{
    if ((other->kind != OBJECT_TABLE && other->kind != OBJECT_SEQUENCE) || other->sequence.owner_oid == object->oid)
        return true;
    if (object->placement.kind != PLACED_IN_DATABASE && other->placement.group_oid == object->placement.group_oid)
        return true;
    for (size_t i = 0; i < other->constraint_count; i++)
        if (other->constraints[i].parent_oid == object->oid) return true;
    size_t count;
    const struct relation *const *dependents = schema_dependents(&txn->names, &txn->arena, object, &count);
    for (size_t i = 0; i < count; i++)
        if (dependents[i]->oid == other->oid) return true;
    return false;
}

/* The lock of an object also keeps others from making something depend on it, which leaves the object's key unchanged. So once
 * that lock was lost, the commit looks at what others have committed. It validates the version key, so no later DDL can pass it. */
static enum status check_no_new_dependents(void *ctx, hlc_t since, struct error *err)
{
    struct sql_txn *txn = ctx;
    struct sql_error cause;
    struct schema_view *before = schema_view_ref(txn->catalog.base);
    enum status st = catalog_refresh(txn, &cause) ? ST_OK : error_set(err, ST_UNAVAILABLE, "%s", cause.message);
    const struct catalog_change *changes = BUF_ITEMS(txn->catalog.changes, struct catalog_change);
    for (const struct relation *other = schema_view_next(txn->catalog.base, 0); st == ST_OK && other != NULL;
         other = schema_view_next(txn->catalog.base, other->oid)) {
        size_t count = other->version > since && !MUTATION("retaken_lock_ignores_dependents")
                           ? BUF_COUNT(txn->catalog.changes, struct catalog_change)
                           : 0;
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            const struct relation *old = schema_view_object(before, changes[i].oid);
            if (old != NULL && old->oid != other->oid && may_depend_on(txn, other, old))
                st = error_set(err, ST_CONFLICT, "the schema was changed while a lock was lost");
        }
    }
    schema_view_unref(before);
    return st;
}

bool catalog_prepare_commit(struct sql_txn *txn, struct sql_error *err)
{
    txn_end_read_guards(txn->data, 0);
    if (!snapshot_validate_definitions(txn, err) || !relation_locks_fence(txn, err)) return false;
    if (txn->catalog.changes.n == 0) return true;
    declare_guarded_changes(txn);
    journal_stand_alone(txn->data);
    txn_check_retaken_locks(txn->data, check_no_new_dependents, txn);
    return schema_log_append(txn, err);
}

void catalog_end_transaction(struct sql_txn *txn)
{
    catalog_pin(txn, NULL);
    catalog_roll_back(txn, (struct catalog_mark){0});
    txn->catalog.runs_queries = false;
    snapshot_schema_forget(txn);
    if (txn->catalog.past == NULL) return;
    schema_view_unref(txn->catalog.past);
    txn->catalog.past = NULL;
    catalog_adopt_view(txn);
}

void catalog_session_deinit(struct sql_txn *txn)
{
    struct catalog_session *catalog = &txn->catalog;
    drop_changes(catalog, 0);
    snapshot_schema_forget(txn);
    relation_locks_free(txn);
    release_retired(catalog);
    schema_view_unref(txn->names.view);
    schema_view_unref(catalog->past);
    schema_view_unref(catalog->base);
    buf_deinit(&catalog->changes);
    buf_deinit(&catalog->guarded);
    buf_deinit(&catalog->retired);
    buf_deinit(&catalog->replaced);
}

/* ---- changes ---- */

bool catalog_new_oid(struct sql_txn *txn, uint32_t *out, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    if (database->next_oid == database->oid_end) {
        struct catalog_key key;
        int64_t taken;
        enum status st = data_sequence(txn->side, database->table, catalog_key(&key, PREFIX_OID_COUNTER, 0), OID_BLOCK,
                                       &taken, &txn->data_error);
        if (!sql_txn_ok(txn, st, err)) return false;
        if (taken >= COLLATION_FIRST_LOCALE - OID_FIRST_USER)
            return sql_fail(err, "54000", "the database has used up its object ids");
        database->oid_end = OID_FIRST_USER + (uint32_t)taken;
        database->next_oid = database->oid_end - OID_BLOCK;
    }
    *out = database->next_oid++;
    return true;
}

bool catalog_renew_storage(struct sql_txn *txn, struct relation *table, struct sql_error *err)
{
    for (size_t i = 0; i < table->column_count; i++) table->columns[i].missing = (struct bytes){0};
    for (size_t i = 0; i < table->index_count; i++)
        if (!table->indexes[i].primary && !catalog_new_oid(txn, &table->indexes[i].storage_id, err)) return false;
    return catalog_new_oid(txn, &table->storage_id, err);
}

struct data_range catalog_rows_range(struct catalog_key *key, const struct relation *table)
{
    return placement_rotates_keys(&table->placement) ? (struct data_range){0} : catalog_range(key, table->storage_id);
}

/* An object's names are its own and those of its indexes; so are its storage ids. */
static size_t part_count(const struct relation *object)
{
    return object != NULL && !object_has_signature(object) ? object->index_count + 1 : 0;
}

static const char *name_of_part(const struct relation *object, size_t part)
{
    return part == 0 ? object->name : object->indexes[part - 1].name;
}

static uint32_t storage_of_part(const struct relation *object, size_t part)
{
    return part == 0 ? object->storage_id : object->indexes[part - 1].storage_id;
}

static bool has_name(const struct relation *object, size_t parts, uint32_t namespace_oid, const char *name)
{
    for (size_t part = 0; part < parts; part++)
        if (object->namespace_oid == namespace_oid && strcmp(name_of_part(object, part), name) == 0) return true;
    return false;
}

static struct bytes name_key(struct arena *arena, uint32_t namespace_oid, const char *name)
{
    size_t length = strlen(name);
    uint8_t *key = arena_alloc(arena, 9 + length);
    put_be32(key, PREFIX_NAME);
    put_be32(key + 4, namespace_oid);
    memcpy(key + 8, name, length + 1);
    return bytes_of(key, 8 + length);
}

static bool name_taken(const struct relation *object, const struct relation *holder, const char *name,
                       struct sql_error *err)
{
    if (object->kind == OBJECT_NAMESPACE) return sql_fail(err, "42P06", "schema \"%s\" already exists", name);
    if (object->kind == OBJECT_EXTENSION) return sql_fail(err, "42710", "extension \"%s\" already exists", name);
    if (!object_is_relation(object) || !object_is_relation(holder) || object->kind == OBJECT_COMPOSITE)
        return sql_fail(err, "42710", "type \"%s\" already exists", name);
    return sql_fail(err, "42P07", "relation \"%s\" already exists", name);
}

static bool claim_names(struct sql_txn *txn, const struct relation *old, const struct relation *object,
                        struct sql_error *err)
{
    struct bytes *keys = ARENA_ARRAY(&txn->arena, struct bytes, part_count(object));
    size_t count = 0;
    for (size_t part = 0; part < part_count(object); part++) {
        const char *name = name_of_part(object, part);
        const struct relation *holder = schema_view_find(txn->names.view, object->namespace_oid, name);
        if (has_name(object, part, object->namespace_oid, name)) return name_taken(object, object, name, err);
        if (holder != NULL && holder != old) return name_taken(object, holder, name, err);
        if (holder == NULL) keys[count++] = name_key(&txn->arena, object->namespace_oid, name);
    }
    if (count == 0) return true;
    const struct relation *namespace = schema_object(&txn->names, object->namespace_oid);
    if (namespace != NULL && !catalog_lock(txn, namespace, DATA_SHARE, err)) return false;
    uint32_t table = txn->database->table;
    struct data_value *stored = ARENA_ARRAY(&txn->arena, struct data_value, count);
    enum status st = data_get(txn->data, table, keys, count, DATA_EXCLUSIVE, DATA_LATEST | DATA_LOCK_RETAKEN, stored,
                              &txn->data_error);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        if (stored[i].found) return sql_txn_stale(txn, err);
        st = data_put(txn->data, table, keys[i], BYTES_LIT(""), &txn->data_error);
    }
    return sql_txn_ok(txn, st, err);
}

/* Routines and operators share names, so their key also has the types of their inputs. No name is so, as it begins with a zero byte.
 * The length of the rest tells routines, operators and text search configurations apart. */
static struct bytes signature_key(struct arena *arena, const struct relation *object)
{
    uint32_t types[FUNCTION_ARGUMENTS_MAX];
    struct buf key = {0};
    if (object == NULL || !object_has_signature(object)) return BYTES_LIT("");
    buf_put_be32(&key, PREFIX_NAME);
    buf_put_be32(&key, object->namespace_oid);
    buf_put_u8(&key, 0);
    buf_put(&key, object->name, strlen(object->name) + 1);
    size_t count = object->routine != NULL       ? routine_input_types(object->routine, types)
                   : object_is_operation(object) ? operator_operands(object->operation, types)
                                                 : 0;
    if (object->kind == OBJECT_CAST) types[count++] = object->operation->result;
    for (size_t i = 0; i < count; i++) buf_put_be32(&key, types[i]);
    if (object->routine == NULL) buf_put_u8(&key, 0); /* a function may have an operator's name */
    if (object->kind == OBJECT_SEARCH_CONFIGURATION) buf_put_u8(&key, 0);
    struct bytes copy = bytes_of(arena_copy(arena, key.p, key.n), key.n);
    buf_deinit(&key);
    return copy;
}

static bool change_signature(struct sql_txn *txn, const struct relation *old, const struct relation *object,
                             struct sql_error *err)
{
    struct bytes from = signature_key(&txn->arena, old), to = signature_key(&txn->arena, object);
    if (bytes_equal(from, to)) return true;
    uint32_t table = txn->database->table;
    enum status st = from.n != 0 ? data_delete(txn->data, table, from, &txn->data_error) : ST_OK;
    if (st != ST_OK || object == NULL) return sql_txn_ok(txn, st, err);
    const struct relation *namespace = schema_object(&txn->names, object->namespace_oid);
    if (namespace != NULL && !catalog_lock(txn, namespace, DATA_SHARE, err)) return false;
    struct data_value stored;
    st = data_get(txn->data, table, &to, 1, DATA_EXCLUSIVE, DATA_LATEST | DATA_LOCK_RETAKEN, &stored, &txn->data_error);
    if (st == ST_OK && stored.found) return sql_txn_stale(txn, err);
    return sql_txn_ok(txn, st == ST_OK ? data_put(txn->data, table, to, BYTES_LIT(""), &txn->data_error) : st, err);
}

static bool has_storage(const struct relation *object, uint32_t storage_id)
{
    for (size_t part = 0; part < part_count(object); part++)
        if (storage_of_part(object, part) == storage_id) return true;
    return object != NULL && object->move.storage_id != 0 && has_storage(object_moved(object), storage_id);
}

/* Records the storage ids as garbage that `old` has and `object` has not, and the Cairn table that it has left. */
static enum status retire_storage(struct sql_txn *txn, const struct relation *old, const struct relation *object)
{
    enum status st = ST_OK;
    for (size_t part = 0; st == ST_OK && part < part_count(old); part++) {
        uint32_t storage_id = storage_of_part(old, part);
        if (storage_id == 0 || has_storage(object, storage_id)) continue;
        struct catalog_key key;
        uint8_t garbage[PLACEMENT_GARBAGE_BYTES];
        bool placed = old->placement.kind != PLACED_IN_DATABASE &&
                      (part == 0 || table_has_home(old) || old->indexes[part - 1].local_id != 0);
        bool left = (part == 0 || table_has_home(old)) &&
                    (object == NULL || !placement_is_same(&object->placement, &old->placement));
        if (left && table_is_in_group(old))
            st = data_put(txn->data, txn->database->table, catalog_key(&key, PREFIX_GARBAGE, old->placement.member_id),
                          placement_left_group(garbage, &old->placement), &txn->data_error);
        if (st != ST_OK) break;
        /* Only an empty table is loaded. Its old keys, which are none, would be sought among all the new ones. */
        if (!left && object != NULL && object->loads > old->loads && placement_rotates_keys(&old->placement))
            placed = false;
        st = data_put(txn->data, txn->database->table, catalog_key(&key, PREFIX_GARBAGE, storage_id),
                      placed ? placement_garbage(garbage, &old->placement, left && !table_is_in_group(old))
                             : BYTES_LIT(""),
                      &txn->data_error);
    }
    return st == ST_OK && old != NULL && old->move.storage_id != 0 ? retire_storage(txn, object_moved(old), object)
                                                                   : st;
}

/* Frees the names and storage ids that `old` has and `object` (which may be NULL) has not. */
static enum status release_parts(struct sql_txn *txn, const struct relation *old, const struct relation *object)
{
    uint32_t table = txn->database->table;
    enum status st = retire_storage(txn, old, object);
    for (size_t part = 0; st == ST_OK && part < part_count(old); part++) {
        const char *name = name_of_part(old, part);
        if (!has_name(object, part_count(object), old->namespace_oid, name))
            st = data_delete(txn->data, table, name_key(&txn->arena, old->namespace_oid, name), &txn->data_error);
    }
    struct catalog_key marks;
    if (st == ST_OK && old != NULL && old->cache_id != 0 && (object == NULL || object->cache_id != old->cache_id))
        st = data_put(txn->data, table, catalog_key(&marks, PREFIX_GARBAGE, old->cache_id), BYTES_LIT(""),
                      &txn->data_error);
    return st;
}

/* `since` is 0, or the version from which on all definitions are compatible with this one. */
static bool change(struct sql_txn *txn, uint32_t oid, const struct relation *object, uint64_t since,
                   struct sql_error *err)
{
    struct catalog_session *catalog = &txn->catalog;
    const struct relation *old = schema_object(&txn->names, oid);
    if (txn->database->oid == OID_TEMPLATE_DATABASE) return sql_unsupported(err, "changing the database template1");
    if (!snapshot_check_unpinned(txn, err) || !claim_names(txn, old, object, err) ||
        !change_signature(txn, old, object, err))
        return false;
    struct catalog_key key;
    struct buf stored = {0};
    if (since != 0) compatible_note_put(&stored, since);
    if (object != NULL) object_encode(object, &stored);
    uint32_t table = txn->database->table;
    enum status st = release_parts(txn, old, object);
    uint32_t state_id = old != NULL ? old->continuous.state_id : 0;
    if (st == ST_OK && state_id != 0 && (object == NULL || object->continuous.state_id != state_id))
        st = data_put(txn->data, table, catalog_key(&key, PREFIX_GARBAGE, state_id), BYTES_LIT(""), &txn->data_error);
    uint32_t sinks_id = old != NULL && object == NULL ? old->continuous.sinks.state_id : 0;
    if (st == ST_OK && sinks_id != 0)
        st = data_put(txn->data, table, catalog_key(&key, PREFIX_GARBAGE, sinks_id), BYTES_LIT(""), &txn->data_error);
    catalog_key(&key, PREFIX_OBJECT, oid);
    if (st == ST_OK && (object != NULL || oid == OID_NAMESPACE_PUBLIC))
        st = data_put(txn->data, table, bytes_of(key.bytes, sizeof key.bytes), buf_view(&stored), &txn->data_error);
    else if (st == ST_OK) st = data_delete(txn->data, table, bytes_of(key.bytes, sizeof key.bytes), &txn->data_error);
    bool ok = sql_txn_ok(txn, st, err);
    if (ok && object != NULL && object->placement.kind != PLACED_IN_DATABASE)
        ok = placement_mark(txn, object, buf_view(&stored), err);
    /* Those who have the old definition guard the marker of the Cairn table that it had. */
    if (ok && old != NULL && old->placement.kind != PLACED_IN_DATABASE &&
        (object == NULL || !placement_is_same(&object->placement, &old->placement)))
        ok = placement_mark(txn, old, buf_view(&stored), err);
    if (!ok) {
        buf_deinit(&stored);
        return false;
    }
    touched_objects_add(txn, oid, false);
    struct catalog_change entry = {oid, object != NULL ? object_ref(object) : NULL, stored};
    buf_put(&catalog->changes, &entry, sizeof entry);
    change_view(txn, oid, object);
    return true;
}

/* A table is stored unchanged to fail its guards, as when a function that it calls is replaced. A placed table's marker knows
 * the definition by its hash, so that has to change too: else a node with an old view would take the new marker for its own. */
static void make_distinct(const struct sql_txn *txn, struct relation *object)
{
    const struct relation *committed = schema_view_object(txn->catalog.base, object->oid);
    if (committed == NULL || object->placement.kind == PLACED_IN_DATABASE) return;
    struct buf stored = {0};
    object_encode(object, &stored);
    object->revision += hash64(buf_view(&stored), 0) == committed->cache->stored_hash;
    buf_deinit(&stored);
}

/* Gives the `since` of a change that is compatible for all, or with COMPATIBLE_FOR_LOCKS as its `kind` only for some. The transaction's
 * earlier changes count too, so that may be for fewer, or 0. */
static bool read_compatible_since(struct sql_txn *txn, const struct relation *old, uint64_t kind, uint64_t *out,
                                  struct sql_error *err)
{
    struct catalog_key key;
    struct bytes object_key = catalog_key(&key, PREFIX_OBJECT, old->oid);
    struct data_value stored;
    enum status st = data_get(txn->data, txn->database->table, &object_key, 1, DATA_UPDATE,
                              DATA_LATEST | DATA_LOCK_RETAKEN, &stored, &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    if (!catalog_is_stored_as(txn, old, &stored)) return sql_txn_stale(txn, err);
    *out = compatible_since(stored.value);
    if (old->version != DATA_OWN_VERSION) {
        if (kind == COMPATIBLE_FOR_LOCKS) *out &= ~COMPATIBLE_FOR_LOCKS;
        *out = *out != 0 ? MIN(*out, old->version) : old->version;
    }
    if (*out != 0) *out |= kind;
    return true;
}

bool catalog_store(struct sql_txn *txn, struct relation *object, struct sql_error *err)
{
    const struct relation *old = schema_object(&txn->names, object->oid);
    uint64_t since = 0;
    if (old != NULL &&
        (parent_only_gains_indexes(old, object) || (!old->temporary && object_keeps_its_values(old, object))) &&
        !read_compatible_since(txn, old, 0, &since, err))
        return false;
    if (since == 0 && old != NULL && relation_admits_lockers(txn, old) && table_keeps_its_rows(old, object) &&
        !read_compatible_since(txn, old, COMPATIBLE_FOR_LOCKS, &since, err))
        return false;
    if (old != NULL && old->move.storage_id == object->move.storage_id) object_forget_move(object);
    make_distinct(txn, object);
    object->version = DATA_OWN_VERSION;
    return change(txn, object->oid, object, since, err);
}

bool catalog_remove(struct sql_txn *txn, const struct relation *object, struct sql_error *err)
{
    /* No definition will tell a stream of the storage that this transaction may have given the table. */
    if (object->kind == OBJECT_TABLE && object->version == DATA_OWN_VERSION) journal_insist(txn->data);
    return change(txn, object->oid, NULL, 0, err);
}

/* ---- changes beside writers ---- */

/* Otherwise they change as by DDL. That ends a move; and the markers of tables with a home stand for other objects too. */
static bool grants_change_beside_writers(const struct relation *object)
{
    return (object->kind == OBJECT_TABLE || object->kind == OBJECT_VIEW || object->kind == OBJECT_SEQUENCE) &&
           object->version != DATA_OWN_VERSION && object->move.storage_id == 0 && !table_has_home(object) &&
           !table_is_by_region(object);
}

bool catalog_lock_grants(struct sql_txn *txn, const struct relation *object, struct sql_error *err)
{
    return catalog_lock(txn, object, grants_change_beside_writers(object) ? DATA_UPDATE : DATA_EXCLUSIVE, err);
}

/* An object with DATA_OWN_VERSION has no other writers, and much relies on that. So the copy keeps the committed version, and the
 * committed marker: the transaction's further statements guard it, and lock it for DDL, as they would have done before. */
bool catalog_store_grants(struct sql_txn *txn, struct relation *object, struct sql_error *err)
{
    const struct relation *old = schema_object(&txn->names, object->oid);
    if (!grants_change_beside_writers(old)) return catalog_store(txn, object, err);
    uint64_t since = 0;
    if (!read_compatible_since(txn, old, 0, &since, err)) return false;
    object->version = old->version;
    object->cache->stored_hash = old->cache->stored_hash;
    /* Else DDL that stores it unchanged could give it the hash that it had before a GRANT and its REVOKE: see make_distinct. */
    object->revision += object->placement.kind != PLACED_IN_DATABASE;
    return change(txn, object->oid, object, since, err);
}

/* Other front ends keep their own definitions in comments, and a continuous view lists the partitions that it follows. */
static bool changes_beside_writers(const struct sql_txn *txn, const struct relation *object)
{
    return txn->catalog.runs_queries && grants_change_beside_writers(object) && !object->temporary &&
           !(object->followed && relation_is_partitioned(object));
}

bool catalog_lock_beside_writers(struct sql_txn *txn, const struct relation *object, struct sql_error *err)
{
    if (!changes_beside_writers(txn, object)) return catalog_lock(txn, object, DATA_EXCLUSIVE, err);
    return (object->kind != OBJECT_TABLE || catalog_lock_to_maintain(txn, object, err)) &&
           catalog_lock(txn, object, DATA_UPDATE, err);
}

bool catalog_store_beside_writers(struct sql_txn *txn, struct relation *object, struct sql_error *err)
{
    const struct relation *old = schema_object(&txn->names, object->oid);
    return (old != NULL && changes_beside_writers(txn, old) ? catalog_store_grants : catalog_store)(txn, object, err);
}

void catalog_announce_grants(struct sql_txn *txn)
{
    bool any = may_hide_built_in(&txn->catalog);
    for (size_t i = 0; !any && i < BUF_COUNT(txn->catalog.changes, struct catalog_change); i++)
        any = compatible_since(buf_view(&BUF_ITEMS(txn->catalog.changes, struct catalog_change)[i].stored)) != 0;
    if (any) data_announce_compatible(txn->data, txn->database->table);
}
