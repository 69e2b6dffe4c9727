/* conflicts.c - finds the row that a new row of INSERT ... ON CONFLICT would collide with.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A probe waits for a transaction that is adding or giving up its key. A key that it finds absent stays locked, so the insert that
 * follows can't collide there. conflict_batch.c may have asked for the keys of many rows already. */
#include "data/txn/writers.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/txn/usage.h"
#include "sql/storage/constraints/across.h"
#include "sql/storage/constraints/exclusion.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/write/writer_internal.h"

struct search {
    const struct table_writer *batcher; /* the statement's writer */
    struct row_change *change;
    bool for_update;
    bool found;
};

bool conflict_check_in_snapshot(struct sql_txn *txn, const struct data_value *stored, struct sql_error *err)
{
    return !stored->found || stored->version == DATA_OWN_VERSION || stored->version <= txn_snapshot_time(txn->data) ||
           txn->settings->isolation == SQL_READ_COMMITTED || sql_txn_ok(txn, ST_CONFLICT, err);
}

/* As in PostgreSQL, a row that is newer than a fixed snapshot is a conflict. Without DATA_LATEST, so is one that was deleted since. */
static bool lock_key(struct sql_txn *txn, struct bytes key, unsigned flags, struct data_value *out,
                     struct sql_error *err)
{
    if (!locking_may_take_freed_key(txn, key)) return storage_get(txn, &key, 1, DATA_UPDATE, flags, out, err);
    return storage_get(txn, &key, 1, DATA_UPDATE, flags | DATA_LATEST, out, err) &&
           conflict_check_in_snapshot(txn, out, err);
}

/* The newest value of a key as this statement has left it, locked. p == NULL: it is absent. */
static bool locked_value(struct sql_txn *txn, struct bytes key, struct bytes *out, bool *out_own, struct sql_error *err)
{
    const struct pending *pending = pending_find(txn, key);
    if (pending == NULL || !(pending->adds || pending->removes || pending->locked)) {
        struct data_value found;
        if (!lock_key(txn, key, 0, &found, err)) return false;
        if (found.skipped) { /* the statement has written it, and passed that on */
            *out_own = found.found;
            *out = found.found ? arena_bytes(&txn->storage->arena, found.value) : (struct bytes){0};
            return true;
        }
        pending_note_locked(txn, key, &found);
        pending = pending_find(txn, key);
    }
    *out_own = pending->adds;
    *out = pending->adds ? pending->value : pending->removes ? (struct bytes){0} : pending->seen;
    return true;
}

/* DO NOTHING does not lock a row that is there, so that it holds up nobody. */
static bool exists_unlocked(const struct search *search, struct table_writer *writer, const struct index *index,
                            struct bytes key, bool *out, struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    struct data_value stored = {0};
    bool written = pending_find(txn, key) != NULL;
    if (!written && !pending_was_passed_on(txn, key, &written, err)) return false;
    const struct data_value *batched = !written ? conflict_batch_find(search->batcher, key) : NULL;
    if (batched != NULL) {
        *out = true;
        return conflict_check_in_snapshot(txn, batched, err);
    }
    if (!written && !locking_read_settled(txn, key, index->primary, &stored, err)) return false;
    if (stored.found && stored.version != DATA_OWN_VERSION && writer->awaited_index != index) {
        bool waited;
        writer->awaited_index = index;
        if (!locking_await_many_freed(txn, key, &waited, err) ||
            (waited && !locking_read_settled(txn, key, index->primary, &stored, err)))
            return false;
    }
    *out = stored.found;
    return conflict_check_in_snapshot(txn, &stored, err);
}

/* Locks a key that was absent a moment ago, unless `*out_waited`. It waits for a transaction that is adding the key without asking for the
 * lock, which would else stay on that transaction's row or entry. */
static bool lock_or_wait(struct sql_txn *txn, struct bytes key, bool *out_waited, struct sql_error *err)
{
    struct data_value stored;
    if (!lock_key(txn, key, DATA_SKIP_LOCKED, &stored, err)) return false;
    if (!stored.skipped) pending_note_locked(txn, key, &stored);
    *out_waited = stored.skipped && stored.version != DATA_OWN_VERSION;
    return !*out_waited || storage_get(txn, &key, 1, DATA_UPDATE, DATA_LATEST | DATA_LOCK_NOT_KEPT, &stored, err);
}

/* For DO NOTHING: finds the key taken, or locks it while it is absent. */
static bool find_or_lock(struct search *search, struct table_writer *writer, const struct index *index,
                         struct bytes key, struct sql_error *err)
{
    for (bool waited = true; waited;) {
        if (!exists_unlocked(search, writer, index, key, &search->found, err)) return false;
        if (search->found || pending_find(writer->txn, key) != NULL) return true;
        if (!lock_or_wait(writer->txn, key, &waited, err)) return false;
    }
    return true;
}

/* For DO UPDATE: locks the row that the entry names, and gives the entry; or else locks the entry, and leaves `out` alone.
 *
 * Whoever changes an entry locks its row first. So the row's lock holds the entry too, once that has been read again. Locking both
 * would deadlock with an upsert that has locked the entry just as it appeared, and then needs the row. */
static bool lock_row_of_entry(const struct search *search, struct table_writer *writer, const struct index *index,
                              struct bytes key, struct bytes *out, struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    struct bytes locked = {0}, row;
    bool written = pending_find(txn, key) != NULL, own;
    if (!written && !pending_was_passed_on(txn, key, &written, err)) return false;
    const struct data_value *batched = !written ? conflict_batch_find(search->batcher, key) : NULL;
    if (batched != NULL) *out = batched->value;
    for (bool again = !written && batched == NULL; again;) {
        struct data_value entry;
        if (!storage_get(txn, &key, 1, DATA_NO_LOCK, DATA_LATEST, &entry, err)) return false;
        if (!entry.found) {
            if (!lock_or_wait(txn, key, &again, err)) return false;
            continue;
        }
        struct bytes value = arena_bytes(&writer->scratch.arena, entry.value);
        struct bytes row_key = storage_row_key(&writer->scratch.arena, writer->table, entry_value_owner(index, value));
        if (bytes_equal(row_key, locked)) {
            *out = value;
            return true;
        }
        locked = row_key;
        if (!locked_value(txn, row_key, &row, &own, err)) return false;
    }
    return true;
}

/* Looks up the unique entry in writer->scratch.key. */
static bool find_row_of_entry(struct search *search, struct table_writer *writer, const struct index *index,
                              struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    struct bytes key = buf_view(&writer->scratch.key), stored = {0};
    bool own = false;
    if (!search->for_update && !find_or_lock(search, writer, index, key, err)) return false;
    if (search->found) return true;
    if (search->for_update && !index->primary && !lock_row_of_entry(search, writer, index, key, &stored, err))
        return false;
    if (stored.p == NULL && !locked_value(txn, key, &stored, &own, err)) return false;
    search->found = stored.p != NULL;
    if (!search->found || !search->for_update) return true;
    if (!index->primary) {
        key = storage_row_key(&writer->scratch.arena, writer->table, entry_value_owner(index, stored));
        if (!locked_value(txn, key, &stored, &own, err)) return false;
        if (stored.p == NULL) return sql_txn_ok(txn, ST_CONFLICT, err);
    }
    if (own) {
        sql_error_set(err, "21000", "ON CONFLICT DO UPDATE command cannot affect row a second time");
        return sql_hint(
            err,
            "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.");
    }
    struct row_change *change = search->change;
    change->conflicting.key = arena_bytes(change->arena, key);
    return row_decode(writer->table, arena_bytes(change->arena, stored), NULL, change->arena,
                      &change->conflicting.values, err);
}

bool conflict_make_entry(struct table_writer *writer, const struct index *index, const struct value *row,
                         bool *out_unique, struct sql_error *err)
{
    static const uint8_t no_row[PREFIX_BYTES];
    enum entry_kind kind;
    if (!index_entry(writer->txn, writer->table, index, row, bytes_of(no_row, sizeof no_row), &writer->scratch.arena,
                     &writer->scratch.key, &kind, err))
        return false;
    *out_unique = kind == ENTRY_UNIQUE;
    return true;
}

static bool search_index(struct search *search, struct table_writer *writer, const struct index *index,
                         struct sql_error *err)
{
    bool unique;
    if (!conflict_make_entry(writer, index, search->change->values, &unique, err)) return false;
    if (!unique) return true;
    if (!find_row_of_entry(search, writer, index, err)) return false;
    usage_add_reading(&writer->txn->runtime, writer->table, index,
                      (struct usage_reading){1, search->found, search->found});
    return true;
}

static bool search_exclusion(struct search *search, struct table_writer *writer, const struct index *index,
                             struct sql_error *err)
{
    const struct constraint *exclusion = exclusion_of_index(writer->table, index);
    if (exclusion == NULL) return true;
    if (search->for_update)
        return sql_fail(err, "42809", "ON CONFLICT DO UPDATE not supported with exclusion constraints");
    if (exclusion->deferrable) {
        sql_error_set(err, "55000", "ON CONFLICT does not support deferrable exclusion constraints as arbiters");
        return blame_constraint(writer->txn, writer->table, exclusion->name, err);
    }
    return exclusion_would_conflict(writer->txn, writer->table, exclusion, search->change->values, &search->found, err);
}

/* ---- keys that span the regions of a table: see across.h ---- */

static bool search_region(struct search *search, struct table_writer *parent, const struct relation *partition,
                          const struct index *index, struct sql_error *err)
{
    struct table_writer *writer;
    if (!writer_of_partition(parent, partition, &writer, err)) return false;
    const struct index *own = partition_index(writer->table, index);
    return own == NULL || search_index(search, writer, own, err);
}

/* A row that is found needs no lock in any other region. */
static bool search_regions(struct search *search, struct table_writer *parent, struct table_writer *holder,
                           const struct index *index, struct sql_error *err)
{
    const struct index *own = partition_index(holder->table, index);
    const struct relation *likely;
    bool unique = false;
    if (own != NULL && !conflict_make_entry(holder, own, search->change->values, &unique, err)) return false;
    if (!unique) return true;
    struct bytes key = buf_view(&holder->scratch.key);
    if (!across_find(parent->txn, parent->table, index, &key, 1, DATA_LATEST, &likely, err) ||
        (likely != NULL && !search_region(search, parent, likely, index, err)))
        return false;
    for (size_t i = 0; !search->found && i < partition_count(parent->table); i++)
        if (!search_region(search, parent, partition_at(&parent->txn->names, parent->table, i), index, err))
            return false;
    return true;
}

static bool search_across(struct search *search, struct table_writer *parent, struct table_writer *holder,
                          struct sql_error *err)
{
    const struct conflict_probe *probe = search->change->probe;
    size_t count = probe->arbiter_count > 0 ? probe->arbiter_count : parent->table->index_count;
    for (size_t i = 0; !search->found && i < count; i++) {
        const struct index *index = probe->arbiter_count > 0 ? probe->arbiters[i] : &parent->table->indexes[i];
        if (index_crosses_regions(parent->table, index) && !search_regions(search, parent, holder, index, err))
            return false;
    }
    return true;
}

/* ---- all arbiters ---- */

static bool refuse_deferrable_keys(struct table_writer *writer, struct sql_error *err)
{
    for (size_t i = 0; i < writer->table->index_count; i++) {
        const struct constraint *deferrable = index_deferrable_key(writer->table, &writer->table->indexes[i]);
        if (deferrable == NULL) continue;
        sql_error_set(err, "55000", "ON CONFLICT does not support deferrable unique constraints as arbiters");
        return blame_constraint(writer->txn, writer->table, deferrable->name, err);
    }
    return true;
}

bool conflict_find(struct table_writer *writer, struct table_writer *holder, struct row_change *change, bool *out_found,
                   struct sql_error *err)
{
    const struct conflict_probe *probe = change->probe;
    const struct relation *table = holder->table;
    struct search search = {writer, change, probe->for_update};
    writer->txn->storage->streaming = false; /* the probes read what the statement writes */
    if (probe->arbiter_count == 0 && !refuse_deferrable_keys(holder, err)) return false;
    if (table_is_by_region(writer->table) && !search_across(&search, writer, holder, err)) return false;
    size_t count = probe->arbiter_count > 0 ? probe->arbiter_count : table->index_count;
    for (size_t i = 0; !search.found && i < count; i++) {
        const struct index *index = probe->arbiter_count > 0 ? probe->arbiters[i] : &table->indexes[i];
        const char *name = index->name;
        if (probe->arbiter_count > 0 && writer != holder && (index = partition_index(table, index)) == NULL)
            return sql_fail(err, "42P10", "partition \"%s\" has no index for \"%s\"", table->name, name);
        if (index->unique ? !search_index(&search, holder, index, err) : !search_exclusion(&search, holder, index, err))
            return false;
    }
    *out_found = search.found;
    return true;
}
