/* conflict_batch.c - makes the probes of ON CONFLICT for many rows at once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows are still inserted one after the other, as each depends on those before it, and conflicts.c probes for each. A batch only
 * gives it the answers beforehand: the locks, as pending notes, and the keys that exist and need no lock of their own.
 *
 * A row must not wait while its statement holds the keys of later rows. Two statements with sorted rows would then deadlock, which in
 * PostgreSQL they can't. So a batch never waits for a lock. If it meets one, or finds that a key has changed between its requests, it
 * releases all that it has taken, and its rows probe by themselves.
 *
 * The keys can't be known if a trigger may change them, or if computing them may have effects. They are then guessed from plain
 * columns, and only prefetched, so that the disk reads of the probes overlap. */
#include "base/mem.h"
#include "data/txn/prefetch.h"
#include "data/txn/savepoint_locks.h"
#include "data/txn/writers.h"
#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/placement/regional.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/rows/routing.h"
#include "sql/storage/write/triggers.h"
#include "sql/storage/write/writer_internal.h"

enum {
    BATCH_ROWS_MIN = 4, /* for fewer, a further request costs too much */
    /* Batches begin small and grow, as the rows that they lock may be large, or others may hold them. */
    FIRST_BATCH_ROWS = 128,
    BATCH_GROWTH = 8,
    BATCH_ROWS_MAX = 1024,
    BATCH_BYTES = 512 << 10, /* of the rows that it expects to find */
};

struct conflict_batch {
    struct arena arena;
    struct bytes_map found; /* struct data_value, by key */
    size_t rows_max;        /* of the next batch */
    size_t end;             /* the first of the caller's rows that it does not cover */
    size_t
        pending_bytes; /* of the list of pending writes, which shrinks when their notes are dropped; 0: it has none */
};

struct batch_key {
    struct table_writer *holder;
    const struct index *index;
    struct bytes key;
    size_t row;
    struct data_value value;
};

struct key_list {
    struct batch_key *items;
    size_t count;
};

/* The work on one batch. A function that returns true may have given up. */
struct batching {
    struct table_writer *writer;
    const struct conflict_probe *probe;
    struct arena *arena;
    struct value **rows;
    struct table_writer **holders; /* NULL for a row whose further keys may not be probed */
    size_t count;
    struct bytes_map met;             /* the keys of its rows */
    struct key_list absent, existing; /* keys of the arbiters */
    struct key_list locked;           /* the absent keys, and for DO UPDATE the existing rows */
    bool gave_up;
};

static void add_key(struct arena *arena, struct key_list *list, struct batch_key key)
{
    list->items = arena_grow(arena, list->items, list->count, sizeof key);
    list->items[list->count++] = key;
}

static size_t arbiter_count(const struct conflict_probe *probe, const struct relation *table)
{
    return probe->arbiter_count > 0 ? probe->arbiter_count : table->index_count;
}

/* ---- whether the keys are known ---- */

static bool is_known_early(const struct table_writer *holder, const struct row_expression *expression)
{
    if (expression == NULL) return true;
    const bool *used = row_expression_describe(expression)->used_columns;
    for (size_t c = 0; c < holder->table->column_count; c++)
        if (used[c] && holder->table->columns[c].generated_sql != NULL) return false;
    return !row_expression_needs_session(expression);
}

static bool has_known_keys(const struct table_writer *holder, const struct index *index)
{
    const struct index_expressions *bound = &holder->expressions->indexes[index - holder->table->indexes];
    for (size_t k = 0; k < index->key_count; k++)
        if (index->keys[k].column >= 0 ? holder->table->columns[index->keys[k].column].generated_sql != NULL
                                       : !is_known_early(holder, bound->keys[k]))
            return false;
    return is_known_early(holder, bound->predicate);
}

/* NULL if a partition lacks it. */
static const struct index *arbiter_at(const struct batching *b, const struct table_writer *holder, size_t at)
{
    if (b->probe->arbiter_count == 0) return &holder->table->indexes[at];
    if (holder != b->writer) return partition_index(holder->table, b->probe->arbiters[at]);
    for (size_t i = 0; i < holder->table->index_count; i++)
        if (holder->table->indexes[i].oid == b->probe->arbiters[at]->oid) return &holder->table->indexes[i];
    return NULL;
}

static bool suits_batch(const struct batching *b, const struct table_writer *holder)
{
    const struct relation *table = holder->table;
    if (triggers_fire_before_row(table, TRIGGER_INSERT) ||
        (b->probe->for_update && (b->probe->arbiter_count != 1 || triggers_fire_before_row(table, TRIGGER_UPDATE))) ||
        (holder != b->writer && partition_is_reordered(table)))
        return false;
    for (size_t i = 0; i < arbiter_count(b->probe, table); i++) {
        const struct index *index = arbiter_at(b, holder, i);
        if (index == NULL ||
            (index->unique ? !has_known_keys(holder, index) : exclusion_of_index(table, index) != NULL))
            return false;
    }
    return true;
}

/* An error that a row's values cause is left to that row, which may never come so far. */
static bool give_up_or_fail(struct batching *b, const struct sql_error *cause, struct sql_error *err)
{
    b->gave_up = strncmp(cause->sqlstate, "22", 2) == 0 || strncmp(cause->sqlstate, "23", 2) == 0 ||
                 strncmp(cause->sqlstate, "54", 2) == 0;
    if (!b->gave_up) *err = *cause;
    return b->gave_up;
}

static bool find_holders(struct batching *b, struct sql_error *err)
{
    struct table_writer *writer = b->writer;
    const struct relation *partition;
    struct sql_error cause;
    for (size_t r = 0; r < b->count && !b->gave_up; r++) {
        b->holders[r] = writer;
        if (relation_is_partitioned(writer->table)) {
            if (!partition_route(writer->txn, writer->table, b->rows[r], &writer->row, &partition, &cause))
                return give_up_or_fail(b, &cause, err);
            if (!writer_of_partition(writer, partition, &b->holders[r], err)) return false;
        }
        b->gave_up = (r == 0 || b->holders[r] != b->holders[r - 1]) && !suits_batch(b, b->holders[r]);
    }
    return true;
}

/* ---- requests ---- */

/* Asks each Cairn table for its keys. A lock that another transaction holds makes the batch give up. */
static bool get_keys(struct batching *b, struct key_list list, enum data_lock lock, unsigned flags,
                     struct sql_error *err)
{
    struct sql_txn *txn = b->writer->txn;
    struct bytes *keys = ARENA_ARRAY(b->arena, struct bytes, list.count + 1);
    struct data_value *values = ARENA_ARRAY(b->arena, struct data_value, list.count + 1);
    size_t *positions = ARENA_ARRAY(b->arena, size_t, list.count + 1);
    bool *done = ARENA_ARRAY(b->arena, bool, list.count + 1);
    for (size_t first = 0; first < list.count && !b->gave_up; first++) {
        if (done[first]) continue;
        const struct placed_storage *placed = placed_storage_of(&txn->runtime, list.items[first].key);
        bool takes_freed = lock == DATA_UPDATE && locking_may_take_freed_key(txn, list.items[first].key);
        size_t count = 0;
        for (size_t i = first; i < list.count; i++) {
            if (done[i] || placed_storage_of(&txn->runtime, list.items[i].key) != placed ||
                (lock == DATA_UPDATE && locking_may_take_freed_key(txn, list.items[i].key) != takes_freed))
                continue;
            done[i] = true;
            positions[count] = i;
            keys[count++] = list.items[i].key;
        }
        struct sql_error cause;
        if (!storage_get(txn, keys, count, lock, flags | (takes_freed ? DATA_LATEST : 0u), values, &cause)) {
            b->gave_up = strcmp(cause.sqlstate, "55P03") == 0;
            if (!b->gave_up) *err = cause;
            return b->gave_up;
        }
        for (size_t i = 0; i < count; i++) {
            if (takes_freed && !conflict_check_in_snapshot(txn, &values[i], err)) return false;
            values[i].value = arena_bytes(b->arena, values[i].value);
            list.items[positions[i]].value = values[i];
        }
    }
    return true;
}

/* The keys that the rows have in one arbiter. A row's probe may end at a key that the statement has, so it asks for no further one. */
static bool list_keys(struct batching *b, size_t arbiter, struct key_list *out, struct sql_error *err)
{
    struct sql_txn *txn = b->writer->txn;
    for (size_t r = 0; r < b->count && !b->gave_up; r++) {
        struct table_writer *holder = b->holders[r];
        if (holder == NULL || arbiter >= arbiter_count(b->probe, holder->table)) continue;
        const struct index *index = arbiter_at(b, holder, arbiter);
        struct sql_error cause;
        bool unique = false;
        if (index->unique && !conflict_make_entry(holder, index, b->rows[r], &unique, &cause))
            return give_up_or_fail(b, &cause, err);
        if (!unique) continue;
        struct bytes key = arena_bytes(b->arena, buf_view(&holder->scratch.key));
        arena_reset(&holder->scratch.arena);
        bool is_own = bytes_map_get(&b->met, key) != NULL || pending_find(txn, key) != NULL;
        if (!is_own && !pending_was_passed_on(txn, key, &is_own, err)) return false;
        if (is_own) {
            b->holders[r] = NULL;
            continue;
        }
        bytes_map_add(&b->met, key, b);
        add_key(b->arena, out, (struct batch_key){holder, index, key, r});
    }
    return true;
}

/* As a single probe, it first waits for a statement that frees many keys of the index. The batch holds no lock yet. */
static bool await_many_freed(struct batching *b, const struct batch_key *found, struct sql_error *err)
{
    if (found->value.version == DATA_OWN_VERSION || found->holder->awaited_index == found->index) return true;
    found->holder->awaited_index = found->index;
    return locking_await_many_freed(b->writer->txn, found->key, &b->gave_up, err);
}

/* Sorts the keys of one arbiter into the absent and the existing ones. DO UPDATE learns that of a primary key by locking it. */
static bool read_arbiter(struct batching *b, size_t arbiter, struct sql_error *err)
{
    bool for_update = b->probe->for_update;
    struct key_list keys = {0};
    if (!list_keys(b, arbiter, &keys, err)) return false;
    if (for_update && keys.count != 0 && keys.items[0].index->primary) {
        b->locked = keys;
        return true;
    }
    if (!(for_update ? get_keys(b, keys, DATA_NO_LOCK, DATA_LATEST, err)
                     : get_keys(b, keys, DATA_KEY_SHARE,
                                DATA_LATEST | DATA_LOCK_NOT_KEPT | DATA_NOWAIT | DATA_KEYS_ONLY, err)))
        return false;
    for (const struct batch_key *key = keys.items; key < keys.items + keys.count && !b->gave_up; key++) {
        add_key(b->arena, key->value.found ? &b->existing : &b->absent, *key);
        if (!key->value.found) continue;
        b->holders[key->row] = NULL;
        if (!for_update && !await_many_freed(b, key, err)) return false;
    }
    return true;
}

/* Whoever changes an entry locks its row first, so an entry that is still the same once its row is locked stays so. */
static bool confirm_entries(struct batching *b, struct sql_error *err)
{
    struct key_list again = {arena_copy(b->arena, b->existing.items, b->existing.count * sizeof *again.items),
                             b->existing.count};
    if (!get_keys(b, again, DATA_NO_LOCK, DATA_LATEST, err)) return false;
    for (size_t i = 0; i < again.count && !b->gave_up; i++)
        b->gave_up = !again.items[i].value.found ||
                     !bytes_equal(again.items[i].value.value, b->existing.items[i].value.value);
    return true;
}

static bool lock_keys(struct batching *b, struct sql_error *err)
{
    size_t rows = b->probe->for_update ? b->existing.count : 0;
    for (size_t i = 0; i < b->absent.count; i++) add_key(b->arena, &b->locked, b->absent.items[i]);
    for (size_t i = 0; i < rows; i++) {
        struct batch_key row = b->existing.items[i];
        row.key = storage_row_key(b->arena, row.holder->table, entry_value_owner(row.index, row.value.value));
        add_key(b->arena, &b->locked, row);
    }
    if (b->locked.count == 0) return true;
    struct data_session *data = b->writer->txn->data;
    struct lock_mark before = txn_mark_locks(data);
    if (!get_keys(b, b->locked, DATA_UPDATE, DATA_NOWAIT, err)) return false;
    for (size_t i = 0; i < b->absent.count; i++) b->gave_up |= b->locked.items[i].value.found;
    if (rows != 0 && !b->gave_up && !confirm_entries(b, err)) return false;
    if (b->gave_up) txn_release_locks(data, &before);
    return true;
}

/* Returns the bytes of the rows that it has found. A key that is `skipped` has been written by the statement. */
static size_t hand_over(struct batching *b, struct conflict_batch *batch)
{
    struct sql_txn *txn = b->writer->txn;
    size_t bytes = 0;
    for (const struct batch_key *key = b->locked.items; key < b->locked.items + b->locked.count; key++) {
        if (!key->value.skipped && pending_find(txn, key->key) == NULL) pending_note_locked(txn, key->key, &key->value);
        bytes += key->value.value.n;
    }
    for (struct batch_key *key = b->existing.items; key < b->existing.items + b->existing.count; key++)
        bytes_map_add(&batch->found, key->key, &key->value);
    batch->pending_bytes = txn->storage->pending.n;
    return bytes;
}

static bool probe_together(struct batching *b, const struct value *const *columns, size_t first, struct sql_error *err)
{
    size_t width = b->writer->table->column_count, arbiters = 0;
    b->rows = ARENA_ARRAY(b->arena, struct value *, b->count);
    b->holders = ARENA_ARRAY(b->arena, struct table_writer *, b->count);
    for (size_t r = 0; r < b->count; r++) {
        b->rows[r] = ARENA_ARRAY(b->arena, struct value, width + 1);
        for (size_t c = 0; c < width; c++) b->rows[r][c] = columns[c][first + r];
    }
    if (!find_holders(b, err)) return false;
    for (size_t r = 0; r < b->count && !b->gave_up; r++)
        arbiters = MAX(arbiters, arbiter_count(b->probe, b->holders[r]->table));
    for (size_t i = 0; i < arbiters && !b->gave_up; i++)
        if (!read_arbiter(b, i, err)) return false;
    return b->gave_up || lock_keys(b, err);
}

/* ---- prefetching ---- */

static bool guess_entry(struct table_writer *writer, const struct index *index, const struct value *const *columns,
                        size_t row)
{
    struct value keys[INDEX_KEYS_MAX];
    for (size_t i = 0; i < index->key_count; i++) {
        if (index->keys[i].column < 0) return false;
        keys[i] = columns[index->keys[i].column][row];
        if (keys[i].null) return false;
    }
    buf_clear(&writer->scratch.key);
    index_put_keys(writer->table, index, keys, index->key_count, &writer->scratch.key);
    return writer->scratch.key.n <= INDEX_ENTRY_BYTES_MAX;
}

static bool prefetch_keys(struct sql_txn *txn, const struct bytes *keys, size_t count, unsigned flags,
                          struct data_value *out, struct sql_error *err)
{
    return count == 0 || storage_get_through(txn, txn->data, keys, count, DATA_NO_LOCK,
                                             DATA_PREFETCH | DATA_LATEST | flags, out, err);
}

static bool prefetch_index(struct table_writer *writer, const struct index *index, bool with_rows,
                           const struct value *const *columns, size_t first, size_t count, struct sql_error *err)
{
    struct arena *arena = &writer->scratch.arena;
    arena_reset(arena);
    struct bytes *keys = ARENA_ARRAY(arena, struct bytes, count);
    struct data_value *found = ARENA_ARRAY(arena, struct data_value, count);
    size_t entries = 0, rows = 0;
    for (size_t r = 0; r < count; r++)
        if (guess_entry(writer, index, columns, first + r))
            keys[entries++] = arena_bytes(arena, buf_view(&writer->scratch.key));
    if (!prefetch_keys(writer->txn, keys, entries, with_rows ? 0 : DATA_KEYS_ONLY, found, err)) return false;
    for (size_t i = 0; with_rows && i < entries; i++)
        if (found[i].found)
            keys[rows++] = storage_row_key(arena, writer->table, entry_value_owner(index, found[i].value));
    return prefetch_keys(writer->txn, keys, rows, DATA_KEYS_ONLY, found, err);
}

static bool prefetch(struct table_writer *writer, const struct conflict_probe *probe,
                     const struct value *const *columns, size_t first, size_t count, struct sql_error *err)
{
    const struct relation *table = writer->table;
    for (size_t i = 0; i < arbiter_count(probe, table) && !relation_is_partitioned(table); i++) {
        const struct index *index = probe->arbiter_count > 0 ? probe->arbiters[i] : &table->indexes[i];
        if (index->unique &&
            !prefetch_index(writer, index, probe->for_update && !index->primary, columns, first, count, err))
            return false;
    }
    return true;
}

/* ---- for the callers ---- */

static void forget_batch(struct conflict_batch *batch)
{
    bytes_map_deinit(&batch->found);
    arena_reset(&batch->arena);
    batch->pending_bytes = 0;
}

bool table_batch_conflicts(struct table_writer *writer, const struct conflict_probe *probe,
                           const struct value *const *columns, size_t row, size_t row_count, struct sql_error *err)
{
    struct storage_session *storage = writer->txn->storage;
    struct conflict_batch *batch = writer->conflicts;
    if (batch != NULL) {
        if (row != 0 && row < batch->end && storage->pending.n >= batch->pending_bytes) return true;
        forget_batch(batch);
    }
    if (row_count - row < BATCH_ROWS_MIN || writer->table->kind != OBJECT_TABLE || table_is_by_region(writer->table))
        return true;
    if (batch == NULL)
        batch = writer->conflicts = mem_copy(&(struct conflict_batch){.rows_max = FIRST_BATCH_ROWS}, sizeof *batch);
    struct batching b = {writer, probe, &batch->arena, .count = MIN(row_count - row, batch->rows_max)};
    storage->streaming = false; /* the probes read what the statement writes */
    if (storage->nested || (!relation_is_partitioned(writer->table) && !suits_batch(&b, writer))) {
        batch->end = row_count;
        return prefetch(writer, probe, columns, row, row_count - row, err);
    }
    batch->end = row + b.count;
    bool ok = probe_together(&b, columns, row, err);
    bytes_map_deinit(&b.met);
    if (!ok) return false;
    if (b.gave_up) {
        batch->rows_max = FIRST_BATCH_ROWS;
        return prefetch(writer, probe, columns, row, b.count, err);
    }
    size_t fitting = BATCH_BYTES / (hand_over(&b, batch) / b.count + 1);
    batch->rows_max = MAX(MIN(MIN(fitting, BATCH_GROWTH * batch->rows_max), (size_t)BATCH_ROWS_MAX),
                          (size_t)BATCH_ROWS_MIN);
    return true;
}

const struct data_value *conflict_batch_find(const struct table_writer *writer, struct bytes key)
{
    return writer->conflicts != NULL && !writer->txn->storage->nested ? bytes_map_get(&writer->conflicts->found, key)
                                                                      : NULL;
}

void conflict_batch_free(struct conflict_batch *batch)
{
    if (batch == NULL) return;
    bytes_map_deinit(&batch->found);
    arena_deinit(&batch->arena);
    mem_free(batch);
}
