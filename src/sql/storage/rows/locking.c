/* locking.c - locks rows, and finds out what has happened to them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A stored row has a key and a version, and nothing else tells who has changed it. Two records make up for that, and following.c has a
 * third.
 *
 * Routines' writes. The transaction numbers its writes, and a statement keeps the spans of numbers that its routines have used.
 * The first write of a row since the statement began thus tells who changed it.
 *
 * Freed keys. A transaction keeps its writes to itself until it commits, so only a lock can tell others that a unique key is about to
 * become free. It locks the index entry that it removes. The lock on a row would not do for a primary key, since FOR UPDATE takes the
 * same one and frees nothing. There it locks a key beside the row's, which never holds a value, and so it does for a row that other
 * constraints may find in their way. A statement that frees very many keys locks one key for the rest of each index: its bare storage
 * id. No constraint relies on these locks: if one is lost or left out, a probe finds the key taken,
 * as it would have a moment earlier. */
#include "sql/storage/rows/locking.h"

#include "base/mutation.h"
#include "data/txn/writers.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/storage/scan/scan_internal.h"

enum {
    FREED_BATCH_KEYS = 1024,
    FREED_KEYS_MAX = 10000, /* of one statement that are locked; a leader has to keep each lock */
    ROUTINE_SPANS_MAX = 1 << 20,
};

typedef struct pending *pending_pointer;

/* ---- locks ---- */

hlc_t locking_scan_time(const struct sql_txn *txn)
{
    hlc_t snapshot = txn_snapshot_time(txn->data);
    return snapshot == 0 && txn->run->read_latest ? txn->run->read_at : snapshot;
}

static enum row_lock_outcome outcome_of(const struct data_value *found, hlc_t snapshot)
{
    bool is_own = found->version == DATA_OWN_VERSION;
    if (found->skipped) return is_own ? ROW_CHANGED_HERE : ROW_NOT_LOCKED;
    if (!found->found) return is_own ? ROW_CHANGED_HERE : ROW_DELETED;
    return !is_own && found->version > snapshot ? ROW_UPDATED : ROW_UNCHANGED;
}

static const enum data_lock locks[] = {[ROW_LOCK_KEY_SHARE] = DATA_KEY_SHARE,
                                       [ROW_LOCK_SHARE] = DATA_SHARE,
                                       [ROW_LOCK_UPDATE] = DATA_UPDATE,
                                       [ROW_LOCK_EXCLUSIVE] = DATA_EXCLUSIVE};

/* See key_share.h. */
static unsigned flags_of_mode(const struct sql_txn *txn, enum row_lock_mode mode)
{
    bool has_snapshot = txn->settings->isolation == SQL_REPEATABLE_READ && txn_snapshot_time(txn->data) != 0;
    return mode == ROW_LOCK_KEY_SHARE && has_snapshot ? DATA_LATEST : 0;
}

static bool take_locked_row(struct sql_txn *txn, const struct relation *table, const struct data_value *found,
                            struct arena *arena, struct table_row *row, enum row_lock_outcome *out_outcome,
                            struct sql_error *err)
{
    *out_outcome = outcome_of(found, locking_scan_time(txn));
    row->version = found->version;
    row->values = NULL;
    return !found->found || found->skipped ||
           row_decode(table, arena_bytes(arena, found->value), NULL, arena, &row->values, err);
}

static bool lock_in_table(struct sql_txn *txn, const struct relation *table, struct table_row *rows, size_t count,
                          const bool *wanted, enum row_lock_mode mode, enum row_lock_wait wait, struct arena *arena,
                          enum row_lock_outcome *outcomes, struct sql_error *err)
{
    uint32_t rows_table;
    if (!table_attach_to_lock(txn, table, &rows_table, err)) return false;
    struct bytes *keys = arena_alloc(arena, count * sizeof *keys);
    size_t *positions = arena_alloc(arena, count * sizeof *positions);
    size_t asked = 0;
    for (size_t i = 0; i < count; i++) {
        const struct pending *pending = pending_find(txn, rows[i].key);
        rows[i].values = NULL;
        rows[i].version = DATA_OWN_VERSION;
        if (pending != NULL && pending->removes) {
            outcomes[i] = ROW_CHANGED_HERE;
        } else if (pending != NULL && pending->seen.p != NULL && (mode != ROW_LOCK_EXCLUSIVE || pending->exclusive)) {
            outcomes[i] = ROW_UNCHANGED; /* the scan has locked it as it read it */
            if (!row_decode(table, arena_bytes(arena, pending->seen), NULL, arena, &rows[i].values, err)) return false;
        } else {
            keys[asked] = rows[i].key;
            positions[asked++] = i;
        }
    }
    if (asked == 0) return true;
    struct data_value *found = arena_alloc(arena, asked * sizeof *found);
    unsigned flags = wait == ROW_NOWAIT ? DATA_NOWAIT : wait == ROW_SKIP_LOCKED ? DATA_SKIP_LOCKED : 0u;
    if (!storage_get_fields(&txn->runtime, keys, asked, locks[mode], flags | flags_of_mode(txn, mode),
                            fields_of(table, wanted, arena), found, err)) {
        if (wait == ROW_NOWAIT && strcmp(err->sqlstate, "55P03") == 0)
            sql_error_set(err, "55P03", "could not obtain lock on row in relation \"%s\"", table->name);
        return false;
    }
    for (size_t k = 0; k < asked; k++)
        if (!take_locked_row(txn, table, &found[k], arena, &rows[positions[k]], &outcomes[positions[k]], err))
            return false;
    return true;
}

bool table_lock_keys(struct sql_txn *txn, const struct relation *table, struct table_row *rows, size_t count,
                     const bool *wanted, enum row_lock_mode mode, enum row_lock_wait wait, struct arena *arena,
                     struct sql_error *err)
{
    ASSERT(table->kind == OBJECT_TABLE && !relation_is_partitioned(table));
    enum row_lock_outcome *unused = arena_alloc(arena, count * sizeof *unused);
    return lock_in_table(txn, table, rows, count, wanted, mode, wait, arena, unused, err);
}

/* `used` is that of table_lock_to_delete, or NULL for whole rows. */
static bool lock_in_tables(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                           const bool *used, enum row_lock_mode mode, enum row_lock_wait wait, struct arena *arena,
                           enum row_lock_outcome *outcomes, struct sql_error *err)
{
    if (relation->kind != OBJECT_TABLE) return sql_fail(err, "42809", "cannot lock rows in \"%s\"", relation->name);
    bool spans_tables = relation_spans_tables(relation);
    for (size_t first = 0, end = spans_tables ? 0 : count; first < count; first = end) {
        while (end < count && get_be32(rows[end].key.p) == get_be32(rows[first].key.p)) end++;
        const struct relation *table = spans_tables ? table_of_key(txn, rows[first].key) : relation;
        if (table == NULL) return sql_txn_stale(txn, err);
        const bool *wanted = NULL; /* also for an heir, whose columns `used` does not describe */
        if (used != NULL && relation->heirs.count == 0)
            wanted = columns_of_deletion(txn, table, table != relation ? flags_for_partition(arena, table, used) : used,
                                         arena);
        if (!lock_in_table(txn, table, rows + first, end - first, wanted, mode, wait, arena, outcomes + first, err))
            return false;
        for (size_t i = first; table != relation && i < end; i++) row_reorder_for_parent(arena, table, rows[i].values);
    }
    return true;
}

bool table_lock_rows(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                     enum row_lock_mode mode, enum row_lock_wait wait, struct arena *arena,
                     enum row_lock_outcome *outcomes, struct sql_error *err)
{
    return lock_in_tables(txn, relation, rows, count, NULL, mode, wait, arena, outcomes, err);
}

bool table_lock_to_delete(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                          const bool *used, struct arena *arena, enum row_lock_outcome *outcomes, struct sql_error *err)
{
    return lock_in_tables(txn, relation, rows, count, used, ROW_LOCK_EXCLUSIVE, ROW_WAIT, arena, outcomes, err);
}

bool table_lock_free_rows(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                          enum row_lock_mode mode, struct data_choice *choice, struct arena *arena,
                          enum row_lock_outcome *outcomes, struct sql_error *err)
{
    size_t asked = 0; /* the first rows, as far as they are of one table and the statement has not met them */
    while (relation->kind == OBJECT_TABLE && asked < count && get_be32(rows[asked].key.p) == get_be32(rows[0].key.p) &&
           pending_find(txn, rows[asked].key) == NULL)
        asked++;
    if (asked == 0) {
        choice->examined = MIN(count, choice->wanted);
        return table_lock_rows(txn, relation, rows, choice->examined, mode, ROW_SKIP_LOCKED, arena, outcomes, err);
    }
    const struct relation *table = relation_spans_tables(relation) ? table_of_key(txn, rows[0].key) : relation;
    uint32_t rows_table;
    if (table == NULL) return sql_txn_stale(txn, err);
    if (!table_attach_to_lock(txn, table, &rows_table, err)) return false;
    struct bytes *keys = arena_alloc(arena, asked * sizeof *keys);
    struct data_value *found = arena_alloc(arena, asked * sizeof *found);
    for (size_t i = 0; i < asked; i++) keys[i] = rows[i].key;
    if (!storage_get_first_free(txn, keys, asked, locks[mode], flags_of_mode(txn, mode), choice, found, err))
        return false;
    for (size_t i = 0; i < choice->examined; i++) {
        if (!take_locked_row(txn, table, &found[i], arena, &rows[i], &outcomes[i], err)) return false;
        if (table != relation) row_reorder_for_parent(arena, table, rows[i].values);
    }
    return true;
}

bool locking_start_again(struct sql_txn *txn, struct sql_error *err)
{
    txn->bottom.overtaken = true;
    return sql_txn_ok(txn, error_set(&txn->data_error, ST_CONFLICT, "another transaction has changed a row"), err);
}

bool table_row_differs(struct sql_txn *txn, const struct relation *relation, const struct table_row *row,
                       const bool *columns, struct arena *arena, bool *out, struct sql_error *err)
{
    const struct relation *table = relation_spans_tables(relation) ? table_of_key(txn, row->key) : relation;
    struct data_value stored;
    struct value *before;
    if (table == NULL) return sql_txn_stale(txn, err);
    if (!storage_get(txn, &row->key, 1, DATA_NO_LOCK, 0, &stored, err)) return false;
    *out = !stored.found || relation->heirs.count != 0; /* `columns` does not describe the rows of heirs */
    if (*out) return true;
    const bool *wanted = table != relation ? flags_for_partition(arena, table, columns) : columns;
    if (!row_decode(table, arena_bytes(arena, stored.value), wanted, arena, &before, err)) return false;
    if (table != relation) row_reorder_for_parent(arena, table, before);
    struct buf old = {0}, new = {0};
    for (size_t i = 0; i <= table->column_count; i++) {
        if (!columns[i]) continue;
        uint32_t type = i < table->column_count ? relation->columns[i].type : TYPE_XID; /* the stamp */
        value_encode(type, before[i], &old);
        value_encode(type, row->values[i], &new);
    }
    *out = !bytes_equal(buf_view(&old), buf_view(&new));
    buf_deinit(&old);
    buf_deinit(&new);
    return true;
}

/* ---- changes by this statement ---- */

/* The writes with numbers above `after`, up to `last`. */
struct write_span {
    uint64_t after, last;
};

/* Beyond the limit the last span grows. It then covers writes of the statement too, which can only turn a skipped row into an error. */
void locking_note_routine(struct sql_txn *txn, uint64_t since)
{
    struct buf *spans = &txn->storage->routine_writes;
    size_t count = BUF_COUNT(*spans, struct write_span);
    struct write_span span = {since, txn_savepoint(txn->data)};
    if (count == ROUTINE_SPANS_MAX) BUF_ITEMS(*spans, struct write_span)[count - 1].last = span.last;
    else buf_put(spans, &span, sizeof span);
}

bool table_row_was_changed(struct sql_txn *txn, struct bytes key, bool *out, struct sql_error *err)
{
    const struct pending *pending = pending_find(txn, key);
    *out = pending != NULL && pending->removes;
    return *out || pending_was_passed_on(txn, key, out, err);
}

bool table_refuse_triggered_change(struct sql_txn *txn, struct bytes key, struct sql_error *err)
{
    const struct write_span *spans = BUF_ITEMS(txn->storage->routine_writes, struct write_span);
    size_t low = 0, high = BUF_COUNT(txn->storage->routine_writes, struct write_span), count = high;
    if (count == 0) return true;
    const struct placed_storage *placed = placed_storage_of(&txn->runtime, key);
    struct arena arena = {0};
    uint64_t write;
    enum status st = txn_first_write_since_mark(
        txn->data, storage_table_of(&txn->runtime, key),
        placed != NULL && placed->rotated ? placed_key_to_stored(&arena, key) : key, &write, &txn->data_error);
    arena_deinit(&arena);
    if (!sql_txn_ok(txn, st, err)) return false;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (spans[middle].last < write) low = middle + 1;
        else high = middle;
    }
    if (low == count || write <= spans[low].after) return true;
    sql_error_set(err, "27000",
                  "tuple to be updated was already modified by an operation triggered by the current command");
    return sql_hint(err,
                    "Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.");
}

/* ---- freed keys ---- */

/* No row's key continues another's, so this is none. */
static struct bytes key_beside_row(struct arena *arena, struct bytes row_key)
{
    uint8_t *key = arena_alloc(arena, row_key.n + 1);
    memcpy(key, row_key.p, row_key.n);
    key[row_key.n] = 0;
    return bytes_of(key, row_key.n + 1);
}

/* Keys of one Cairn table that are locked together. */
struct key_batch {
    unsigned flags;
    struct arena arena;
    struct bytes *keys;
    size_t count;
};

static bool lock_batch(struct sql_txn *txn, struct key_batch *batch, struct sql_error *err)
{
    size_t count = batch->count;
    batch->count = 0;
    bool ok = count == 0 ||
              storage_get(txn, batch->keys, count, DATA_EXCLUSIVE, DATA_LATEST | DATA_KEYS_ONLY | batch->flags,
                          arena_alloc(&batch->arena, count * sizeof(struct data_value)), err);
    batch->keys = NULL;
    arena_reset(&batch->arena);
    return ok;
}

static bool add_to_batch(struct sql_txn *txn, struct key_batch *batch, struct bytes key, bool beside,
                         struct sql_error *err)
{
    bool fits = batch->count == 0 ||
                (batch->count < FREED_BATCH_KEYS &&
                 placed_storage_of(&txn->runtime, key) == placed_storage_of(&txn->runtime, batch->keys[0]));
    if (!fits && !lock_batch(txn, batch, err)) return false;
    batch->keys = arena_grow(&batch->arena, batch->keys, batch->count, sizeof *batch->keys);
    batch->keys[batch->count++] = beside ? key_beside_row(&batch->arena, key) : key;
    return true;
}

/* The lock is shared, so that two such statements do not wait for each other. */
static bool lock_many_freed(struct sql_txn *txn, struct bytes key, struct sql_error *err)
{
    struct data_value ignored;
    key.n = PREFIX_BYTES;
    return storage_get(txn, &key, 1, DATA_KEY_SHARE, DATA_LATEST | DATA_LOCK_UNCONFIRMED, &ignored, err);
}

bool locking_take_freed_keys(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    struct key_batch rows = {0}, freed = {.flags = DATA_LOCK_UNCONFIRMED};
    size_t count = BUF_COUNT(storage->pending, pending_pointer);
    pending_pointer *all = BUF_ITEMS(storage->pending, pending_pointer);
    bool ok = true;
    if (storage->rows_removed == 0) return true;
    for (size_t i = 0; ok && i < count; i++)
        if (all[i]->changes_key && !all[i]->exclusive) {
            all[i]->exclusive = true;
            ok = add_to_batch(txn, &rows, all[i]->key, false, err);
        }
    ok = ok && lock_batch(txn, &rows, err);
    /* The client of a statement that commits when it ends can't tell that the key was about to become free. */
    bool has_waiting_client = !txn->bottom.alone && txn->process_id != 0 && !MUTATION("sql_freed_key_not_locked");
    struct map whole = {0}; /* the storage ids that were locked */
    for (size_t i = 0; ok && has_waiting_client && i < count; i++) {
        if (all[i]->frees == FREES_NOTHING || (all[i]->frees == FREES_ENTRY && all[i]->adds)) continue;
        if (storage->keys_freed++ < FREED_KEYS_MAX)
            ok = add_to_batch(txn, &freed, all[i]->key, all[i]->frees == FREES_ROW, err);
        else if (map_set(&whole, get_be32(all[i]->key.p), txn) == NULL)
            ok = lock_batch(txn, &freed, err) && lock_many_freed(txn, all[i]->key, err);
    }
    map_deinit(&whole);
    ok = ok && lock_batch(txn, &freed, err);
    arena_deinit(&rows.arena);
    arena_deinit(&freed.arena);
    return ok;
}

bool locking_may_take_freed_key(struct sql_txn *txn, struct bytes key)
{
    const struct relation *table;
    if (txn->settings->isolation == SQL_READ_COMMITTED || txn_snapshot_time(txn->data) == 0) return false;
    if (txn->settings->isolation == SQL_SERIALIZABLE) return true;
    const struct index *index = index_of_key(txn, key, &table);
    return index != NULL && index->primary && table->index_count == 1;
}

static bool await_key(struct sql_txn *txn, struct bytes key, unsigned flags, struct data_value *out,
                      struct sql_error *err)
{
    return storage_get(txn, &key, 1, DATA_KEY_SHARE, DATA_LATEST | DATA_LOCK_NOT_KEPT | flags, out, err);
}

static bool await_beside_row(struct sql_txn *txn, struct bytes row_key, unsigned flags, struct data_value *out,
                             struct sql_error *err)
{
    struct arena arena = {0};
    bool ok = await_key(txn, key_beside_row(&arena, row_key), flags, out, err);
    arena_deinit(&arena);
    return ok;
}

bool locking_read_settled(struct sql_txn *txn, struct bytes key, bool is_row, struct data_value *out,
                          struct sql_error *err)
{
    if (!await_key(txn, key, DATA_SKIP_LOCKED, out, err)) return false; /* which costs no more than a read */
    if (!out->skipped || out->version == DATA_OWN_VERSION) return true;
    if (!is_row) return await_key(txn, key, 0, out, err);
    return await_beside_row(txn, key, 0, out, err) && storage_get(txn, &key, 1, DATA_NO_LOCK, DATA_LATEST, out, err);
}

bool locking_await_many_freed(struct sql_txn *txn, struct bytes key, bool *out_waited, struct sql_error *err)
{
    const unsigned flags = DATA_LATEST | DATA_LOCK_NOT_KEPT;
    struct data_value found;
    key.n = PREFIX_BYTES;
    if (!storage_get(txn, &key, 1, DATA_EXCLUSIVE, flags | DATA_SKIP_LOCKED, &found, err)) return false;
    *out_waited = found.skipped;
    return !found.skipped || storage_get(txn, &key, 1, DATA_EXCLUSIVE, flags, &found, err);
}

bool locking_await_row(struct sql_txn *txn, struct bytes row_key, bool *out_changed, struct sql_error *err)
{
    struct data_value beside, before, after;
    *out_changed = false;
    if (!await_beside_row(txn, row_key, DATA_SKIP_LOCKED, &beside, err)) return false;
    if (!beside.skipped) return true;
    if (!storage_get(txn, &row_key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_KEYS_ONLY, &before, err) ||
        !await_beside_row(txn, row_key, 0, &beside, err) ||
        !storage_get(txn, &row_key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_KEYS_ONLY, &after, err))
        return false;
    *out_changed = !after.found || after.version != before.version;
    return true;
}
