/* pending.c - the writes of one statement, until they are passed to the transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Holding them back keeps the statement from reading its own changes, and lets one round trip check the uniqueness of
 * many keys.
 *
 * A large statement passes them on early, after a mark in the transaction, and reads as of that mark (storage_read_flags). Two
 * rules keep the result the same as if they had waited, as one row may take a key that a later row gives up:
 *  - A removal concerns what was there when the statement began, so it does not undo what the statement has added.
 *  - A new unique key waits, as long as the statement's memory lasts. After that it is checked at once, as in PostgreSQL. */
#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/journal.h"
#include "data/query_budget.h"
#include "data/txn/new_keys.h"
#include "data/txn/writers.h"
#include "sql/storage/bulk/past.h"
#include "sql/storage/constraints/across.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/write/copy_lines.h"
#include "sql/storage/write/triggers.h"

enum {
    STREAM_BATCH_BYTES = 1 << 20,
    CHECK_BATCH_KEYS = 1024,
    LOCKED_CHECKS_MAX =
        10000, /* further keys of a statement are checked without a lock, which a leader would have to keep */
};

typedef struct pending *pending_pointer;

struct pending *pending_find(const struct sql_txn *txn, struct bytes key)
{
    return bytes_map_get(&txn->storage->pending_by_key, key);
}

static struct pending *pending_of(struct storage_session *storage, struct bytes key)
{
    struct pending *pending = bytes_map_get(&storage->pending_by_key, key);
    if (pending != NULL) return pending;
    pending = ARENA_NEW(&storage->arena, struct pending);
    pending->key = arena_bytes(&storage->arena, key);
    bytes_map_add(&storage->pending_by_key, pending->key, pending);
    buf_put(&storage->pending, &pending, sizeof(pending_pointer));
    return pending;
}

void pending_note_locked(struct sql_txn *txn, struct bytes key, const struct data_value *found)
{
    struct pending *pending = pending_of(txn->storage, key);
    pending->locked = true;
    if (found->found) pending->seen = arena_bytes(&txn->storage->arena, found->value);
}

struct pending *pending_remove(struct sql_txn *txn, struct bytes key)
{
    struct pending *pending = pending_of(txn->storage, key);
    pending->removes = true;
    return pending;
}

bool pending_add(struct sql_txn *txn, struct bytes key, struct bytes value, bool unique, struct sql_error *err)
{
    if (unique && txn->storage->copy_lines != NULL) copy_lines_note(txn, key);
    bool loaded = false;
    if (txn->storage->load != NULL && !load_add(txn, key, value, &loaded, err)) return false;
    if (loaded) return true;
    struct pending *pending = pending_of(txn->storage, key);
    if (pending->adds) return storage_report_duplicate(txn, key, err);
    pending->adds = true;
    pending->added_at = journal_position(txn->data);
    pending->unique = unique && !MUTATION("sql_unique_not_checked");
    pending->crosses = pending->unique && txn->storage->crossings.n != 0 && across_has_key(txn, key);
    pending->value = arena_bytes(&txn->storage->arena, value);
    return true;
}

static bool must_be_absent(const struct pending *pending)
{
    return pending->adds && pending->unique && !pending->removes;
}

static bool may_be_given_up(const struct pending *pending)
{
    return must_be_absent(pending) && (pending->crosses || !(pending->locked && pending->seen.p == NULL));
}

static struct bytes stored_key(struct sql_txn *txn, struct bytes key, uint32_t *out_table)
{
    const struct placed_storage *placed = placed_storage_of(&txn->runtime, key);
    *out_table = placed != NULL ? placed->table : txn->database->table;
    return placed != NULL && placed->rotated ? placed_key_to_stored(&txn->storage->arena, key) : key;
}

bool pending_was_passed_on(struct sql_txn *txn, struct bytes key, bool *out, struct sql_error *err)
{
    uint32_t table;
    *out = false;
    if (!txn->storage->marked) return true;
    key = stored_key(txn, key, &table);
    return sql_txn_ok(txn, txn_wrote_since_mark(txn->data, table, key, out, &txn->data_error), err);
}

bool pending_is_deleted(struct sql_txn *txn, struct bytes key, bool *out, struct sql_error *err)
{
    const struct pending *pending = pending_find(txn, key);
    uint32_t table;
    *out = pending != NULL && pending->removes;
    if (*out) return true;
    key = stored_key(txn, key, &table);
    return sql_txn_ok(txn, txn_has_deleted(txn->data, table, key, out, &txn->data_error), err);
}

/* A SERIALIZABLE transaction that has looked for the duplicate and not found it has a conflict. Reading the newest state of a key
 * that it has read before reports one. It may have looked among the rows rather than in the index, so the row is read too. */
static bool check_not_looked_for(struct sql_txn *txn, struct bytes key, struct data_value entry, struct sql_error *err)
{
    const struct relation *table;
    if (txn->settings->isolation != SQL_SERIALIZABLE) return true;
    const struct index *index = index_of_key(txn, key, &table);
    if (index == NULL || index->primary) return true;
    struct bytes row_key = storage_row_key(&txn->storage->arena, table, entry_value_owner(index, entry.value));
    return storage_get(txn, &row_key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_KEYS_ONLY, &entry, err);
}

static bool check_batch(struct sql_txn *txn, struct pending **batch, size_t count, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    struct bytes *keys = arena_alloc(&storage->arena, count * sizeof *keys);
    struct data_value *found = arena_alloc(&storage->arena, count * sizeof *found);
    bool lock = storage->keys_checked < LOCKED_CHECKS_MAX;
    storage->keys_checked += count;
    for (size_t i = 0; i < count; i++) keys[i] = batch[i]->key;
    if (!storage_get(txn, keys, count, lock ? DATA_EXCLUSIVE : DATA_NO_LOCK, progress_constraint_lock_flags(txn), found,
                     err))
        return false;
    for (size_t i = 0; i < count; i++) {
        if (found[i].found)
            return check_not_looked_for(txn, keys[i], found[i], err) &&
                   sql_txn_ok(txn, txn_recheck(txn->data, &txn->data_error), err) &&
                   storage_report_duplicate(txn, keys[i], err);
        batch[i]->locked = lock;
        batch[i]->was_own = found[i].version == DATA_OWN_VERSION;
    }
    return true;
}

enum { DRAWN_KEYS_BYTES_MAX = 4 << 20, BLAME_BATCH_KEYS = 128 };

static bool remember_drawn_key(struct sql_txn *txn, struct bytes key, struct sql_error *err)
{
    uint32_t table;
    bool freed;
    struct bytes stored = stored_key(txn, key, &table);
    if (!sql_txn_ok(txn, txn_has_deleted(txn->data, table, stored, &freed, &txn->data_error), err)) return false;
    if (!freed) buf_put_lp(&txn->storage->drawn_keys, key);
    return true;
}

void storage_blame_drawn_key(struct sql_txn *txn, struct sql_error *err)
{
    struct reader in = reader_of(buf_view(&txn->storage->drawn_keys));
    struct bytes keys[BLAME_BATCH_KEYS];
    struct data_value found[BLAME_BATCH_KEYS];
    struct sql_error ignored;
    bool goes_on = sql_error_class(err) == ERROR_OF_STATEMENT;
    while (goes_on && reader_left(&in) != 0) {
        size_t count = 1;
        keys[0] = reader_lp(&in);
        for (struct reader next = in; count < BLAME_BATCH_KEYS && reader_left(&in) != 0; in = next) {
            keys[count] = reader_lp(&next);
            if (placed_storage_of(&txn->runtime, keys[count]) != placed_storage_of(&txn->runtime, keys[0])) break;
            count++;
        }
        goes_on = storage_get_through(txn, txn->side, keys, count, DATA_NO_LOCK, DATA_KEYS_ONLY, found, &ignored);
        for (size_t i = 0; goes_on && i < count; i++)
            if (found[i].found) goes_on = storage_report_duplicate(txn, keys[i], err);
    }
    buf_deinit(&txn->storage->drawn_keys);
}

/* A statement that commits when it ends leaves this to the commit, which saves a round trip. At SERIALIZABLE it
 * does not, as the commit could not tell a duplicate from a conflict.
 *
 * Nor does it if a routine may see the row, unless a sequence has just given the key and no handler would catch the error. Such a key is
 * a duplicate only if the sequence is behind its table. The routine then runs in vain, and the statement fails all the same: at the commit,
 * or by storage_blame_drawn_key. DO and CALL check at once, as they are scripts whose later steps must not run. */
static bool check_uniqueness(struct sql_txn *txn, const struct placed_storage *placed, struct sql_error *err)
{
    struct pending *batch[CHECK_BATCH_KEYS];
    size_t count = 0;
    bool commit_can_tell = txn->settings->isolation != SQL_SERIALIZABLE;
    bool left_to_commit = commit_can_tell && txn->run->alone && !txn->storage->checks_now;
    bool drawn_are_left = commit_can_tell && txn->bottom.alone && txn->bottom.is_query && txn->open_handlers == 0;
    for (size_t i = 0; i < BUF_COUNT(txn->storage->pending, pending_pointer); i++) {
        struct pending *pending = BUF_ITEMS(txn->storage->pending, pending_pointer)[i];
        if (!must_be_absent(pending) || placed_storage_of(&txn->runtime, pending->key) != placed) continue;
        if (pending->seen.p != NULL) return storage_report_duplicate(txn, pending->key, err);
        if (pending->locked || left_to_commit) continue;
        if (pending->is_drawn && drawn_are_left && txn->storage->drawn_keys.n < DRAWN_KEYS_BYTES_MAX) {
            if (!remember_drawn_key(txn, pending->key, err)) return false;
            continue;
        }
        batch[count++] = pending;
        if (count < CHECK_BATCH_KEYS) continue;
        if (!check_batch(txn, batch, count, err)) return false;
        count = 0;
    }
    return count == 0 || check_batch(txn, batch, count, err);
}

static enum status pass_on(struct sql_txn *txn, const struct pending *pending)
{
    struct data_session *data = txn->data;
    uint32_t table;
    struct bytes key = stored_key(txn, pending->key, &table);
    /* Invariant 3: a new unique key was seen absent under a lock, or data_insert has the commit look for it. */
    ASSERT(!must_be_absent(pending) || pending->seen.p == NULL);
    if (must_be_absent(pending) && !pending->locked)
        return data_insert(data, table, key, pending->value, &txn->data_error);
    /* After a mark, a later row of the statement may still turn out to have had the key. */
    if (pending->adds && pending->is_new && !pending->removes && !txn->storage->marked)
        return data_put_new(data, table, key, pending->value, &txn->data_error);
    /* An entry that is newer than the snapshot is no conflict: an index build has written it, or else its row is newer too. */
    bool overwrites = (pending->is_entry && (!must_be_absent(pending) || pending->was_own)) ||
                      (must_be_absent(pending) && locking_may_take_freed_key(txn, pending->key));
    if (pending->adds)
        return overwrites ? data_overwrite(data, table, key, &pending->value, &txn->data_error)
                          : data_put(data, table, key, pending->value, &txn->data_error);
    if (!pending->removes) return ST_OK;
    bool added = false;
    enum status st = txn->storage->marked && !txn_only_deleted_since_mark(data) &&
                             !MUTATION("sql_removal_undoes_addition")
                         ? txn_wrote_since_mark(data, table, key, &added, &txn->data_error)
                         : ST_OK;
    if (st != ST_OK || added) return st;
    return overwrites ? data_overwrite(data, table, key, NULL, &txn->data_error)
                      : data_delete(data, table, key, &txn->data_error);
}

static bool pass_on_all(struct sql_txn *txn, bool but_unique, struct sql_error *err)
{
    const struct buf *all = &txn->storage->pending;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(*all, pending_pointer); i++) {
        const struct pending *pending = BUF_ITEMS(*all, pending_pointer)[i];
        if (!but_unique || !may_be_given_up(pending)) st = pass_on(txn, pending);
        if (st == ST_OK && i % 1024 == 1023) st = data_yield(txn->data, &txn->data_error);
    }
    return sql_txn_ok(txn, st, err);
}

static bool check_and_pass_on(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    bool marked = storage->marked, ok = true;
    if (storage->pending.n == 0) return true;
    if (!locking_take_freed_keys(txn, err)) return false;
    storage->marked = false; /* the check has to see what was passed on before */
    if (storage->crossings.n != 0) ok = across_check_pending(txn, err);
    for (size_t i = 0; ok && i < BUF_COUNT(storage->placed, struct placed_storage); i++)
        ok = check_uniqueness(txn, BUF_ITEMS(storage->placed, struct placed_storage) + i, err);
    ok = ok && check_uniqueness(txn, NULL, err);
    storage->marked = marked;
    if (!ok) return false;
    ok = pass_on_all(txn, false, err);
    pending_clear(storage);
    return ok;
}

bool pending_flush(struct sql_txn *txn, struct sql_error *err)
{
    txn->storage->offer = (struct load_offer){0};
    bool ok = check_and_pass_on(txn, err);
    txn->storage->marked = false;
    txn->storage->held_bytes = 0;
    return ok;
}

/* ---- passing them on early ---- */

bool pending_pass_on_early(struct sql_txn *txn, struct sql_error *err)
{
    if (!txn->storage->marked) txn_mark(txn->data);
    txn->storage->marked = true;
    txn->storage->held_bytes = 0;
    return check_and_pass_on(txn, err);
}

static bool pass_on_but_unique(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    if (!locking_take_freed_keys(txn, err) || !pass_on_all(txn, true, err)) return false;
    struct arena old_arena = storage->arena;
    struct buf old = storage->pending;
    storage->arena = (struct arena){0};
    storage->pending = (struct buf){0};
    bytes_map_deinit(&storage->pending_by_key);
    for (size_t i = 0; i < BUF_COUNT(old, pending_pointer); i++) {
        const struct pending *was = BUF_ITEMS(old, pending_pointer)[i];
        if (i % 4096 == 4095) fiber_yield();
        if (!may_be_given_up(was)) continue;
        struct pending *pending = pending_of(storage, was->key);
        struct bytes key = pending->key;
        *pending = *was;
        pending->key = key;
        pending->value = arena_bytes(&storage->arena, was->value);
        if (was->seen.p != NULL) pending->seen = arena_bytes(&storage->arena, was->seen);
    }
    arena_deinit(&old_arena);
    buf_deinit(&old);
    return true;
}

static size_t waiting_bytes(const struct storage_session *storage)
{
    size_t bytes = 0;
    for (size_t i = 0; i < BUF_COUNT(storage->pending, pending_pointer); i++) {
        const struct pending *pending = BUF_ITEMS(storage->pending, pending_pointer)[i];
        if (may_be_given_up(pending)) bytes += sizeof *pending + pending->key.n + pending->value.n;
    }
    return bytes;
}

/* They are copied from one batch to the next, so the node has to have room for them twice. */
static size_t waiting_bytes_max(struct sql_txn *txn)
{
    const struct query_budget *budget = sql_txn_budget(txn);
    return MIN(txn->settings->query.memory_bytes_max, budget != NULL ? budget->bytes_max / 2 : SIZE_MAX);
}

static bool pass_to_load(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    for (size_t i = 0; i < BUF_COUNT(storage->pending, pending_pointer); i++) {
        struct pending *pending = BUF_ITEMS(storage->pending, pending_pointer)[i];
        bool loaded = false;
        ASSERT(!pending->removes);
        if (pending->adds && !load_add(txn, pending->key, pending->value, &loaded, err)) return false;
        if (loaded) pending->adds = false;
    }
    return true;
}

bool pending_make_room(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    if (storage->streaming && storage->suspended == 0 && !storage->progress.online) progress_count_rows(txn, 1);
    if (storage->streaming && storage->offer.table != NULL) {
        if (storage->arena.bytes < (size_t)txn->settings->bulk_threshold_bytes) return true;
        if (!load_begin(txn, err) || (storage->load != NULL && !pass_to_load(txn, err))) return false;
    }
    bool may_be_read = storage->routines_read && storage->streamed_id != 0;
    if (storage->streaming && !may_be_read) return storage->arena.bytes < STREAM_BATCH_BYTES || pending_flush(txn, err);
    size_t batch_bytes = MIN((size_t)STREAM_BATCH_BYTES, txn_memory_bytes(txn->data) / 16);
    bool is_full = storage->arena.bytes > waiting_bytes_max(txn);
    /* What waits is copied, so the batches grow with it. */
    if (!is_full && storage->arena.bytes < 4 * storage->held_bytes + batch_bytes) return true;
    if (!storage->marked) txn_mark(txn->data);
    storage->marked = true;
    bool gives_up = is_full && waiting_bytes(storage) > storage->arena.bytes / 2;
    bool ok = gives_up ? check_and_pass_on(txn, err) : pass_on_but_unique(txn, err);
    storage->held_bytes = storage->pending.n != 0 ? storage->arena.bytes : 0;
    return ok;
}

bool pending_has_writes(const struct storage_session *storage)
{
    for (size_t i = 0; i < BUF_COUNT(storage->pending, pending_pointer); i++) {
        const struct pending *pending = BUF_ITEMS(storage->pending, pending_pointer)[i];
        if (pending->adds || pending->removes) return true;
    }
    return false;
}

void pending_clear(struct storage_session *storage)
{
    if (storage->pending.n == 0) return;
    arena_reset(&storage->arena);
    bytes_map_deinit(&storage->pending_by_key);
    buf_clear_keep(&storage->pending, 4096);
}

bool storage_next_record(struct sql_txn *txn, struct spool_cursor *reader, const struct record_spool *spool,
                         struct bytes *out, struct sql_error *err)
{
    enum { BYTES_PER_POLL = 32 << 10 };
    uint64_t before = reader->position;
    return spool_cursor_next(reader, spool, out, err) &&
           (before / BYTES_PER_POLL == reader->position / BYTES_PER_POLL || sql_txn_poll(txn, err));
}

void storage_discard_statement(struct sql_txn *txn)
{
    struct storage_session *storage = txn->storage;
    pending_clear(storage);
    load_discard(txn);
    progress_end_statement(txn);
    triggers_discard_statement(storage);
    storage->checks_now = storage->nested = false;
    record_spool_clear(&storage->checks);
    storage->streaming = storage->routines_read = false;
    storage->streamed_id = 0;
    storage->keys_checked = storage->keys_freed = 0;
    buf_deinit(&storage->routine_writes);
    storage->marked = false;
    storage->held_bytes = 0;
}

void storage_end_transaction(struct sql_txn *txn, bool committed)
{
    past_scans_close(txn->storage);
    storage_discard_statement(txn);
    copy_lines_end(txn);
    write_sampling_end(txn, &txn->storage->sampling, committed);
    record_spool_clear(&txn->storage->deferred);
    triggers_cut_deferred(txn->storage, 0);
    buf_deinit(&txn->storage->timings);
    buf_deinit(&txn->storage->key_changes);
    buf_deinit(&txn->storage->drawn_keys);
    buf_deinit(&txn->storage->placed);
    buf_deinit(&txn->storage->crossings);
    if (txn->storage->has_loaded) database_collect_garbage(txn->database);
    txn->storage->has_loaded = false;
    txn->storage->stamp = 0;
    txn->storage->rows_removed = txn->storage->rows_deleted = 0;
    load_forget_renewed(txn->storage);
    statistics_end_transaction(txn, committed);
}

struct storage_session *storage_session_new(void) { return mem_zalloc(sizeof(struct storage_session)); }

void storage_session_free(struct storage_session *storage)
{
    past_scans_close(storage);
    arena_deinit(&storage->arena);
    bytes_map_deinit(&storage->pending_by_key);
    buf_deinit(&storage->pending);
    buf_deinit(&storage->sampling.writes);
    record_spool_clear(&storage->checks);
    record_spool_clear(&storage->deferred);
    triggers_cut_deferred(storage, 0);
    buf_deinit(&storage->timings);
    buf_deinit(&storage->key_changes);
    buf_deinit(&storage->drawn_keys);
    buf_deinit(&storage->counts);
    buf_deinit(&storage->routine_writes);
    load_forget_renewed(storage);
    buf_deinit(&storage->placed);
    buf_deinit(&storage->crossings);
    mem_free(storage);
}
