/* across.c - looks for a unique key in all partitions of a table by region.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Their indexes are alike, so a key differs between them only in its storage id. */
#include "sql/storage/constraints/across.h"

#include "base/mutation.h"
#include "data/txn/retake.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/storage_internal.h"

enum {
    BATCH_KEYS = 1024,
    LOCKED_KEYS_MAX = 10000, /* further keys of a statement are only validated, as in pending.c */
};

typedef struct pending *pending_pointer;
typedef const struct relation *table_pointer;

/* An index of a partition. */
struct crossing {
    uint32_t storage_id;
    uint32_t index_oid; /* of the parent's */
};

static const struct crossing *crossing_of(const struct sql_txn *txn, uint32_t storage_id)
{
    const struct crossing *all = BUF_ITEMS(txn->storage->crossings, struct crossing);
    for (size_t i = 0; i < BUF_COUNT(txn->storage->crossings, struct crossing); i++)
        if (all[i].storage_id == storage_id) return &all[i];
    return NULL;
}

void across_note_writer(struct sql_txn *txn, const struct relation *table)
{
    const struct relation *parent = regional_parent(&txn->names, table);
    for (size_t i = 0; parent != NULL && i < parent->index_count; i++) {
        const struct index *own = partition_index(table, &parent->indexes[i]);
        if (own == NULL || !index_crosses_regions(parent, &parent->indexes[i])) continue;
        struct crossing crossing = {index_storage(table, own), parent->indexes[i].oid};
        struct crossing *known = (struct crossing *)crossing_of(txn, crossing.storage_id);
        if (known != NULL) *known = crossing;
        else buf_put(&txn->storage->crossings, &crossing, sizeof crossing);
    }
}

bool across_has_key(const struct sql_txn *txn, struct bytes key)
{
    return crossing_of(txn, get_be32(key.p)) != NULL && !MUTATION("unique_key_checked_at_home_only");
}

bool across_is_random(const struct relation *parent, const struct index *index, const struct column *random_column)
{
    for (size_t k = 0; k < index->key_count; k++)
        if (index->keys[k].column >= 0 && &parent->columns[index->keys[k].column] == random_column) return true;
    return false;
}

void across_spare_random(struct sql_txn *txn, size_t first, const struct column *random_column)
{
    for (size_t i = first; i < BUF_COUNT(txn->storage->pending, pending_pointer); i++) {
        struct pending *pending = BUF_ITEMS(txn->storage->pending, pending_pointer)[i];
        const struct relation *parent;
        if (!pending->crosses) continue;
        const struct index *index = schema_index(&txn->names, crossing_of(txn, get_be32(pending->key.p))->index_oid,
                                                 &parent);
        pending->crosses = index == NULL || !across_is_random(parent, index, random_column);
    }
}

struct bytes across_key(struct arena *arena, const struct relation *partition, const struct index *of_parent,
                        struct bytes key)
{
    const struct index *own = partition_index(partition, of_parent);
    if (own == NULL) return (struct bytes){0};
    uint8_t *copy = arena_copy(arena, key.p, key.n);
    put_be32(copy, index_storage(partition, own));
    return bytes_of(copy, key.n);
}

/* ---- new keys ---- */

struct check {
    struct sql_txn *txn;
    const struct relation *parent;
    const struct index *index;
    struct pending *added[BATCH_KEYS];
    size_t count;
    struct arena arena;
};

static bool check_in(struct check *check, const struct relation *partition, bool lock, struct sql_error *err)
{
    struct sql_txn *txn = check->txn;
    struct bytes *keys = ARENA_ARRAY(&check->arena, struct bytes, check->count);
    pending_pointer *asking = ARENA_ARRAY(&check->arena, pending_pointer, check->count);
    size_t count = 0;
    uint32_t table;
    if (partition_index(partition, check->index) == NULL) return true;
    for (size_t i = 0; i < check->count; i++) {
        struct pending *added = check->added[i];
        struct bytes key = across_key(&check->arena, partition, check->index, added->key);
        const struct pending *there = pending_find(txn, key);
        if (there != NULL && ((there != added && there->adds) || (!there->removes && there->seen.p != NULL)))
            return storage_report_duplicate(txn, added->key, err);
        if (there != NULL && (there->removes || there->locked || (there == added && !lock))) continue;
        keys[count] = key;
        asking[count++] = added;
    }
    if (count == 0) return true;
    struct data_value *found = ARENA_ARRAY(&check->arena, struct data_value, count);
    if (!table_attach(txn, partition, &table, err) ||
        !storage_get(txn, keys, count, lock ? DATA_EXCLUSIVE : DATA_NO_LOCK,
                     DATA_LATEST | DATA_KEYS_ONLY | (lock ? 0u : DATA_VALIDATE), found, err))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (found[i].found)
            return sql_txn_ok(txn, txn_recheck(txn->data, &txn->data_error), err) &&
                   storage_report_duplicate(txn, asking[i]->key, err);
        if (bytes_equal(keys[i], asking[i]->key)) asking[i]->locked = true;
    }
    return true;
}

static bool check_batch(struct check *check, struct sql_error *err)
{
    struct sql_txn *txn = check->txn;
    bool lock = txn->storage->keys_checked < LOCKED_KEYS_MAX, ok = true;
    txn->storage->keys_checked += check->count;
    for (size_t i = 0; ok && check->count != 0 && i < partition_count(check->parent); i++) {
        const struct relation *partition = partition_at(&txn->names, check->parent, i);
        ok = partition != NULL ? check_in(check, partition, lock, err) : sql_txn_stale(txn, err);
    }
    check->count = 0;
    arena_reset(&check->arena);
    return ok;
}

static bool check_index(struct sql_txn *txn, uint32_t index_oid, struct sql_error *err)
{
    struct check check = {txn};
    bool ok = true;
    check.index = schema_index(&txn->names, index_oid, &check.parent);
    if (check.index == NULL || !index_crosses_regions(check.parent, check.index)) return true; /* dropped since */
    for (size_t i = 0; ok && i < BUF_COUNT(txn->storage->pending, pending_pointer); i++) {
        struct pending *pending = BUF_ITEMS(txn->storage->pending, pending_pointer)[i];
        if (!pending->crosses || pending->removes || crossing_of(txn, get_be32(pending->key.p))->index_oid != index_oid)
            continue;
        check.added[check.count++] = pending;
        if (check.count == BATCH_KEYS) ok = check_batch(&check, err);
    }
    ok = ok && check_batch(&check, err);
    arena_deinit(&check.arena);
    return ok;
}

/* By rising oid, so that all writers lock in one order. */
bool across_check_pending(struct sql_txn *txn, struct sql_error *err)
{
    for (uint32_t done = 0;;) {
        uint32_t next = UINT32_MAX;
        for (size_t i = 0; i < BUF_COUNT(txn->storage->crossings, struct crossing); i++) {
            uint32_t oid = BUF_ITEMS(txn->storage->crossings, struct crossing)[i].index_oid;
            if (oid > done) next = MIN(next, oid);
        }
        if (next == UINT32_MAX) return true;
        if (!check_index(txn, done = next, err)) return false;
    }
}

/* ---- finding keys ---- */

struct search {
    struct sql_txn *txn;
    const struct index *index;
    const struct bytes *keys;
    size_t count;
    unsigned flags;
    const struct relation **holders;
};

static bool search_in(const struct search *search, const struct relation *partition, struct sql_error *err)
{
    struct arena arena = {0};
    struct bytes *keys = ARENA_ARRAY(&arena, struct bytes, search->count);
    struct data_value *found = ARENA_ARRAY(&arena, struct data_value, search->count);
    size_t asked = 0;
    uint32_t table;
    for (size_t i = 0; i < search->count && partition_index(partition, search->index) != NULL; i++)
        if (search->holders[i] == NULL) keys[asked++] = across_key(&arena, partition, search->index, search->keys[i]);
    bool ok = asked == 0 ||
              (table_attach(search->txn, partition, &table, err) &&
               storage_get(search->txn, keys, asked, DATA_NO_LOCK, search->flags | DATA_KEYS_ONLY, found, err));
    for (size_t i = 0, at = 0; ok && at < asked; i++)
        if (search->holders[i] == NULL && found[at++].found) search->holders[i] = partition;
    arena_deinit(&arena);
    return ok;
}

static bool search_all(const struct search *search, const struct relation *parent, const struct relation *except,
                       struct sql_error *err)
{
    struct sql_txn *txn = search->txn;
    for (size_t i = 0; i < search->count; i++) search->holders[i] = NULL;
    for (int here = 1; here >= 0; here--) {
        for (size_t i = 0; i < partition_count(parent); i++) {
            const struct relation *partition = partition_at(&txn->names, parent, i);
            if (partition == NULL) return sql_txn_stale(txn, err);
            if (partition != except && table_is_here(txn, partition) == here && !search_in(search, partition, err))
                return false;
        }
    }
    return true;
}

bool across_find_elsewhere(struct sql_txn *txn, const struct relation *parent, const struct index *index,
                           const struct relation *partition, const struct bytes *keys, size_t count,
                           const struct relation **out, struct sql_error *err)
{
    return search_all(&(struct search){txn, index, keys, count, 0, out}, parent, partition, err);
}

bool across_find(struct sql_txn *txn, const struct relation *parent, const struct index *index,
                 const struct bytes *keys, size_t count, unsigned flags, const struct relation **out,
                 struct sql_error *err)
{
    return search_all(&(struct search){txn, index, keys, count, flags, out}, parent, NULL, err);
}

/* ---- old keys ---- */

static bool lock_partitions(struct sql_txn *txn, const struct relation *parent, struct sql_error *err)
{
    for (size_t i = 0; i < partition_count(parent); i++) {
        const struct relation *partition = partition_at(&txn->names, parent, i);
        if (partition == NULL) return sql_txn_stale(txn, err);
        if (!catalog_lock(txn, partition, DATA_EXCLUSIVE, err) ||
            !catalog_lock_rows(txn, partition, DATA_LOCK_RETAKEN, err))
            return false;
    }
    return true;
}

bool across_check_rows(struct sql_txn *txn, const struct relation *parent, const struct index *index,
                       const struct relation *partition, struct sql_error *err)
{
    struct entry_scratch scratch = {0};
    struct table_scan *scan;
    const bool *wanted = columns_of_index(txn, partition, partition_index(partition, index), &txn->arena);
    if (!scan_open_locked(txn, &(struct table_scan_options){partition, .wanted = wanted}, &scan, err)) return false;
    bool ok = true, locked = false;
    for (size_t count = 1; ok && count > 0; arena_reset(&scratch.arena)) {
        const struct table_row *rows;
        ok = sql_txn_poll(txn, err) && table_scan_next(scan, &rows, &count, err);
        if (!ok || count == 0) break;
        struct bytes *keys = ARENA_ARRAY(&scratch.arena, struct bytes, count);
        struct search search = {txn, index, keys, 0, DATA_LATEST, ARENA_ARRAY(&scratch.arena, table_pointer, count)};
        for (size_t i = 0; ok && i < count; i++) {
            enum entry_kind kind;
            ok = index_entry(txn, partition, partition_index(partition, index), rows[i].values, rows[i].key,
                             &scratch.arena, &scratch.key, &kind, err);
            if (ok && kind == ENTRY_UNIQUE) keys[search.count++] = arena_bytes(&scratch.arena, buf_view(&scratch.key));
        }
        ok = ok && (locked || lock_partitions(txn, parent, err)) && search_all(&search, parent, partition, err);
        locked = true;
        for (size_t i = 0; ok && i < search.count; i++)
            if (search.holders[i] != NULL) ok = storage_report_duplicate(txn, keys[i], err);
    }
    table_scan_close(scan);
    entry_scratch_deinit(&scratch);
    return ok;
}
