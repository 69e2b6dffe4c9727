/* schema_log.c - writes and follows the log of a database's schema changes, or loads all its objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every commit of DDL writes the version key. That key counts the entries of a log, and the commit
 * appends an entry for each object that it changes. The log is a ring of rows, so nothing has to trim it.
 *
 *   offset  size  an entry, at PREFIX_SCHEMA_LOG + number % LOG_ENTRIES; big-endian
 *   0       8     its number, from 0
 *   8       8     the version that the version key had before this commit
 *   16      4     the object's oid
 *   20            the object as it is stored; nothing if it was dropped
 *
 * A row's version is its commit's timestamp. So the entries form a chain from one version of the version key to another, and
 * a reader checks every step of it. It needs no snapshot, since an entry that passes the check can't be any other. Where the
 * chain is broken, the reader scans all objects: it is too far behind, or a commit was too large for the ring, or is older
 * than the log. A restore breaks the chain too: it gives the entries of many commits one version, but they name different
 * versions before them.
 *
 * The version key holds the number of entries as a big-endian u64. An empty value counts as 0. A ninth byte says that shards
 * take leases on this version (schema_lease.h), so the commit that replaces it must outwait them. */
#include "sql/catalog/schema_log.h"

#include "base/hash.h"
#include "base/mutation.h"
#include "data/txn/regional.h"
#include "data/txn/retake.h"
#include "data/txn/snapshot.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/txn/txn.h"

enum { LOG_ENTRIES = 1024, ENTRY_HEAD_BYTES = 20, READ_ENTRIES_MAX = 64 };
#define LOAD_POLL_NS NS_PER_MS

typedef const struct relation *object_pointer;
typedef struct catalog_change *change_pointer;

static uint64_t log_end_of(struct bytes version_value) { return version_value.n >= 8 ? get_be64(version_value.p) : 0; }
static bool is_leased(struct bytes version_value) { return version_value.n > 8; }

static struct bytes entry_key(struct catalog_key *key, uint64_t number)
{
    return catalog_key(key, PREFIX_SCHEMA_LOG, (uint32_t)(number % LOG_ENTRIES));
}

/* ---- writing ---- */

/* The last change of each object, as change_pointer; or more than LOG_ENTRIES of them. */
static void last_changes(const struct catalog_session *catalog, struct buf *out)
{
    struct map seen = {0};
    for (size_t i = BUF_COUNT(catalog->changes, struct catalog_change); i-- > 0 && seen.count <= LOG_ENTRIES;) {
        change_pointer change = &BUF_ITEMS(catalog->changes, struct catalog_change)[i];
        if (map_get(&seen, change->oid) != NULL) continue;
        map_set(&seen, change->oid, change);
        buf_put(out, &change, sizeof(change_pointer));
    }
    map_deinit(&seen);
}

/* The transaction has worked with a locale that was only implied. It stores it if it is the first to commit DDL. Whoever was
 * first has otherwise done so, unless that was a restore. */
static bool store_implied_locale(struct sql_txn *txn, bool first, struct sql_error *err)
{
    struct catalog_key slot;
    struct bytes key = catalog_key(&slot, PREFIX_OBJECT, COLLATION_DEFAULT);
    uint32_t table = txn->database->table;
    if (!first) {
        struct data_value stored;
        enum status st = data_get(txn->data, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &txn->data_error);
        return sql_txn_ok(txn, st, err) && (stored.found || sql_txn_stale(txn, err));
    }
    struct catalog_change change = {COLLATION_DEFAULT, locale_object(&usual_locale)};
    object_encode(change.object, &change.stored);
    buf_put(&txn->catalog.changes, &change, sizeof change);
    return sql_txn_ok(txn, data_put(txn->data, table, key, buf_view(&change.stored), &txn->data_error), err);
}

bool schema_log_append(struct sql_txn *txn, struct sql_error *err)
{
    uint32_t table = txn->database->table;
    struct catalog_key key, slot;
    struct bytes version_key = catalog_key(&key, PREFIX_VERSION, 0);
    struct data_value current;
    enum status st = data_get(txn->data, table, &version_key, 1, DATA_UPDATE, DATA_LATEST | DATA_LOCK_RETAKEN, &current,
                              &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    uint64_t first = log_end_of(current.value);
    bool leased = is_leased(current.value);
    if (leased && !MUTATION("schema_lease_not_outwaited")) txn_outwait_leases(txn->data);
    if (leased && !catalog_refresh(txn, err)) return false; /* to see every table that has a home */
    if (locale_is_implied(txn) && !store_implied_locale(txn, !current.found, err)) return false;
    struct buf changes = {0}, value = {0};
    last_changes(&txn->catalog, &changes);
    size_t count = BUF_COUNT(changes, change_pointer);
    for (size_t i = 0; st == ST_OK && count <= LOG_ENTRIES && i < count; i++) {
        const struct catalog_change *change = BUF_ITEMS(changes, change_pointer)[i];
        buf_clear(&value);
        buf_put_be64(&value, first + i);
        buf_put_be64(&value, current.version);
        buf_put_be32(&value, change->oid);
        buf_put_bytes(&value, buf_view(&change->stored));
        st = data_put(txn->data, table, entry_key(&slot, first + i), buf_view(&value), &txn->data_error);
    }
    buf_clear(&value);
    buf_put_be64(&value, first + count);
    if (database_has_homes(&txn->names)) buf_put_u8(&value, 1);
    if (st == ST_OK) st = data_put(txn->data, table, version_key, buf_view(&value), &txn->data_error);
    buf_deinit(&value);
    buf_deinit(&changes);
    return sql_txn_ok(txn, st, err) && (!leased || regional_rewrite_markers(txn, err));
}

/* ---- reading ---- */

/* A view that is being made from the shard's. Nobody else sees it. */
struct update {
    struct sql_txn *txn;
    struct sql_error *err;
    struct schema_view *view;
    uint64_t version, log_end;
    uint64_t version_before; /* as the last entry that was applied has it */
    struct buf
        unresolved; /* of object_pointer, each with a reference: those decoded for it whose SQL is not resolved */
};

static struct update update_begin(struct sql_txn *txn, struct sql_error *err)
{
    const struct sql_database *database = txn->database;
    return (struct update){txn, err, schema_view_copy(database->view), database->version, database->log_end};
}

/* `stored` is empty for an object that was dropped. */
static bool update_object(struct update *update, uint32_t oid, uint64_t version, struct bytes stored)
{
    const struct relation *known = schema_view_object(update->view, oid);
    if (stored.n == 0) schema_view_set(update->view, oid, NULL);
    if (stored.n == 0 || (known != NULL && known->version == version)) return true;
    struct relation *object = object_decode(stored);
    if (object == NULL || object->oid != oid) {
        object_unref(object);
        return sql_fail(update->err, "XX001", "the definition of object %u can't be read", oid);
    }
    object->version = version;
    object->cache->stored_hash = hash64(stored, 0);
    schema_view_set(update->view, oid, object);
    if (object->sql_resolved) object_unref(object);
    else buf_put(&update->unresolved, &object, sizeof(object_pointer));
    return true;
}

static bool update_yield(struct update *update)
{
    return sql_txn_ok(update->txn, data_yield(update->txn->side, &update->txn->data_error), update->err);
}

static bool update_resolve(struct update *update, bool complete)
{
    struct sql_txn *txn = update->txn;
    for (size_t i = 0; i < BUF_COUNT(update->unresolved, object_pointer); i++) {
        struct relation *object = BUF_ITEMS(update->unresolved, struct relation *)[i];
        if (complete && schema_view_object(update->view, object->oid) == object)
            complete = txn->engine->callbacks->resolve_old_object(txn, update->view, object, update->err) &&
                       update_yield(update);
        object_unref(object);
    }
    buf_deinit(&update->unresolved);
    return complete;
}

/* With `complete`, makes it the shard's view, unless another session was quicker. */
static bool update_end(struct update *update, bool complete)
{
    struct sql_database *database = update->txn->database;
    complete = update_resolve(update, complete);
    if (complete && (database->view == NULL || update->version > database->version)) {
        schema_view_unref(database->view);
        database->view = schema_view_ref(update->view);
        database->version = update->version;
        database->log_end = update->log_end;
    }
    schema_view_unref(update->view);
    return complete;
}

/* Applies entries until the view has `end` of them, or the chain breaks. */
static bool apply_entries(struct update *update, uint64_t end, bool *out_broken)
{
    struct sql_txn *txn = update->txn;
    struct catalog_key slots[READ_ENTRIES_MAX];
    struct bytes keys[READ_ENTRIES_MAX];
    struct data_value entries[READ_ENTRIES_MAX];
    size_t count = (size_t)MIN(end - update->log_end, (uint64_t)READ_ENTRIES_MAX);
    for (size_t i = 0; i < count; i++) keys[i] = entry_key(&slots[i], update->log_end + i);
    enum status st = data_get(txn->side, txn->database->table, keys, count, DATA_NO_LOCK, DATA_LATEST, entries,
                              &txn->data_error);
    if (!sql_txn_ok(txn, st, update->err)) return false;
    for (const struct data_value *entry = entries; entry < entries + count; entry++) {
        struct bytes value = entry->value;
        uint64_t before = entry->version == update->version ? update->version_before : update->version;
        *out_broken = value.n < ENTRY_HEAD_BYTES || get_be64(value.p) != update->log_end ||
                      get_be64(value.p + 8) != before;
        if (*out_broken) return true;
        update->version_before = before;
        struct bytes stored = bytes_of(value.p + ENTRY_HEAD_BYTES, value.n - ENTRY_HEAD_BYTES);
        bool skipped = entry->version == update->version && MUTATION("sql_schema_log_skipped");
        if (!skipped && !update_object(update, get_be32(value.p + 16), entry->version, stored)) return false;
        update->version = entry->version;
        update->log_end++;
    }
    return update_yield(update);
}

/* Leaves the shard's view as it is if the log does not lead from there to this version. */
static bool follow_log(struct sql_txn *txn, uint64_t version, uint64_t end, struct sql_error *err)
{
    const struct sql_database *database = txn->database;
    if (database->view == NULL || end <= database->log_end || end - database->log_end > LOG_ENTRIES) return true;
    struct update update = update_begin(txn, err);
    bool ok = true, broken = false;
    while (ok && !broken && update.log_end < end && database->version < version)
        ok = apply_entries(&update, end, &broken);
    bool arrived = ok && update.log_end == end && update.version == version;
    return update_end(&update, arrived) || (ok && !arrived);
}

/* Removes the objects that the scan has passed over. The schema `public` has no row until it is changed, and an empty one
 * once it is dropped. */
static bool remove_between(struct update *update, uint32_t after_oid, uint32_t before_oid)
{
    for (const struct relation *gone;
         (gone = schema_view_next(update->view, after_oid)) != NULL && gone->oid < before_oid;) {
        after_oid = gone->oid;
        if (after_oid != OID_NAMESPACE_PUBLIC) schema_view_set(update->view, after_oid, NULL);
        if (!update_yield(update)) return false;
    }
    return true;
}

static bool load_row(struct update *update, const struct data_row *row, uint32_t *last_oid)
{
    if (get_be32(row->key.p) == PREFIX_VERSION) {
        update->version = row->version;
        update->log_end = log_end_of(row->value);
        return true;
    }
    uint32_t after_oid = *last_oid, oid = *last_oid = get_be32(row->key.p + 4);
    return remove_between(update, after_oid, oid) && update_object(update, oid, row->version, row->value) &&
           update_yield(update);
}

/* One scan reads the version key and the objects, so the view is exactly that of its version, and the log can go on from it. */
static bool scan_objects(struct update *update, struct data_session *data)
{
    _Static_assert(PREFIX_OBJECT == PREFIX_VERSION + 1, "one range holds both");
    struct sql_txn *txn = update->txn;
    struct catalog_key low, high;
    struct data_range range = {catalog_range(&low, PREFIX_VERSION).lo, catalog_range(&high, PREFIX_OBJECT).hi};
    struct data_cursor *cursor = data_scan(data, txn->database->table, range, 0, 0);
    uint32_t last_oid = 0;
    bool ok = true;
    for (size_t count = 1; ok && count > 0;) {
        const struct data_row *rows;
        ok = sql_txn_ok(txn, data_next(cursor, &rows, &count, &txn->data_error), update->err);
        for (size_t i = 0; ok && i < count; i++) ok = load_row(update, &rows[i], &last_oid);
    }
    data_cursor_close(cursor);
    return ok && remove_between(update, last_oid, UINT32_MAX);
}

struct relation *schema_original_public(void)
{
    struct relation *public = object_new(OBJECT_NAMESPACE, OID_NAMESPACE_PUBLIC, 0, "public");
    public->comment = "standard public schema";
    public->version = 0;
    return public;
}

static void set_original_public(struct schema_view *view)
{
    struct relation *public = schema_original_public();
    schema_view_set(view, public->oid, public);
    object_unref(public);
}

static bool load_all(struct sql_txn *txn, struct sql_error *err)
{
    struct update update = update_begin(txn, err);
    if (txn->database->view == NULL) set_original_public(update.view);
    return update_end(&update, scan_objects(&update, txn->side));
}

bool schema_view_at(struct sql_txn *txn, const struct schema_view *near, hlc_t time, struct schema_view **out,
                    struct sql_error *err)
{
    struct update update = {txn, err, schema_view_copy(near)};
    struct data_session *past = data_session_fork(txn->side);
    set_original_public(update.view);
    data_see(past, MIN(time, data_token(txn->data))); /* a snapshot may be ahead of this node's clock */
    txn_begin(past, (struct txn_options){.as_of = time});
    bool ok = update_resolve(&update, scan_objects(&update, past));
    data_session_close(past);
    if (ok) *out = update.view;
    else schema_view_unref(update.view);
    return ok;
}

static bool is_behind(const struct sql_database *database, uint64_t version)
{
    return database->view == NULL || database->version < version;
}

static bool catch_up(struct sql_txn *txn, uint64_t version, uint64_t log_end, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    while (database->loading && is_behind(database, version)) /* each session would otherwise hold all objects */
        if (!sql_txn_ok(txn, data_sleep(txn->side, LOAD_POLL_NS, &txn->data_error), err)) return false;
    if (is_behind(database, version) && !follow_log(txn, version, log_end, err)) return false;
    if (!is_behind(database, version)) return true;
    database->loading++;
    bool ok = load_all(txn, err);
    database->loading--;
    return ok;
}

bool schema_log_follow(struct sql_txn *txn, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    struct catalog_key key;
    struct bytes version_key = catalog_key(&key, PREFIX_VERSION, 0);
    struct data_value current;
    if (!sql_txn_check_attached(txn, err)) return false;
    hlc_t heard = data_guarded_changed(txn->engine->options.data, database->table);
    uint64_t sent_ns = sql_txn_clock_ns(txn);
    data_see(txn->side, MAX(heard, data_token(txn->data)));
    /* A view that is not newer than the transaction's snapshot counts as that snapshot's, so it must not be older either. */
    unsigned flags = DATA_LATEST | (txn_snapshot_time(txn->data) != 0 ? DATA_AFTER_TOKEN : 0);
    enum status st = data_get(txn->side, database->table, &version_key, 1, DATA_NO_LOCK, flags, &current,
                              &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    bool leased = is_leased(current.value);
    if (!catch_up(txn, current.version, log_end_of(current.value), err)) return false;
    if (current.version != database->version) return true;
    database->read_at = MAX(database->read_at, MAX(current.read_at, heard));
    database->leased_ns = leased ? MAX(database->leased_ns, sent_ns) : 0;
    return true;
}

static bool load_detached(struct sql_txn *txn, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    struct update update = update_begin(txn, err);
    set_original_public(update.view);
    if (!update_resolve(&update, scan_objects(&update, txn->side))) {
        schema_view_unref(update.view);
        return false;
    }
    schema_view_unref(database->detached_view);
    database->detached_view = update.view;
    database->detached_version = update.version;
    return true;
}

/* A replica without a leader may lag, and has no snapshots. So what it gives must not become the shard's view, which guards rely on. */
bool schema_view_detach(struct sql_txn *txn, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    struct catalog_key key;
    struct bytes version_key = catalog_key(&key, PREFIX_VERSION, 0);
    struct data_value current;
    enum status st = data_get(txn->side, database->table, &version_key, 1, DATA_NO_LOCK, DATA_LATEST, &current,
                              &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    bool behind = is_behind(database, current.version);
    if (behind && (database->detached_view == NULL || database->detached_version < current.version) &&
        !load_detached(txn, err))
        return false;
    schema_view_unref(txn->catalog.past);
    txn->catalog.past = schema_view_ref(behind ? database->detached_view : database->view);
    return true;
}
