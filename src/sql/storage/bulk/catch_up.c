/* catch_up.c - builds an index by bulk runs while its table is written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The entries go under a storage id that no writer knows:
 *
 *   1. A hold turns the table's version log on.
 *   2. The rows of one snapshot are read, and their entries are written as bulk runs.
 *   3. Each *round* applies the versions that have been committed since, up to the time at which the round began.
 *   4. Once a round is short, the table is locked. A last round then leaves nothing out, as no writer commits under the lock.
 *
 * The caller gives the index that storage id in the same transaction, so the guards fail every later writer that does not know it.
 *
 * After each timestamp, the entries are exactly those of the table's rows at that time. So a duplicate among them is one that the
 * table really had. Within a timestamp, one row may take a unique key that another gives up, so those keys are added last.
 *
 * All rounds but the last commit by themselves. Like a run, each of their transactions relies on the garbage record of the storage
 * id, and so writes nothing after a collector has claimed that. */
#include "sql/storage/bulk/catch_up.h"

#include "base/mutation.h"
#include "data/bulk/bulk.h"
#include "data/changes/versions.h"
#include "data/changes/wakeup.h"
#include "sql/catalog/indexes/build_holds.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/placement/placement.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/storage_internal.h"

#define SHORT_ROUND_NS (50 * NS_PER_MS) /* it doubles with every second round */
#define ROUNDS_MAX     12u
#define COMMIT_ENTRIES 8192u

struct build {
    struct sql_txn *txn;
    const struct relation *table;
    const struct index *index;
    struct sql_error *err;
    bool hopeless;
    uint32_t rows_table;
    struct load_stream stream;
    struct entry_scratch scratch;
    struct buf key;

    struct version_reader *versions;
    struct data_session *outside; /* for the rounds that commit by themselves */
    struct data_session *writer;  /* that one, or the transaction's */
    hlc_t applying;               /* the timestamp of the last version */
    struct buf unique_entries;    /* that it adds: key lp, value lp */
    size_t uncommitted;           /* changes of entries */
};

/* Fails the attempt, for a reason that another would meet too. */
static bool give_up(struct build *b, const char *why)
{
    b->hopeless = true;
    return sql_fail(b->err, "40001", "the index can't catch up with its table: %s", why);
}

/* The cluster may have no room for a hold, or may have ended it. */
static bool hold_ok(struct build *b, enum status st)
{
    if (st == ST_TOO_OLD || st == ST_OVERLOADED) return give_up(b, b->txn->data_error.text);
    return sql_txn_ok(b->txn, st, b->err);
}

static bool take_snapshot(struct build *b)
{
    txn_statement(b->txn->data);
    return sql_txn_ok(b->txn, txn_snapshot(b->txn->data, &b->rows_table, 1, &b->txn->data_error), b->err);
}

/* ---- the runs ---- */

static bool load_row(struct build *b, const struct table_row *row)
{
    struct entry_list entries;
    if (!row_entries(b->txn, b->table, b->index, row, &b->scratch, &entries, b->err)) return false;
    for (const struct index_entry *entry = entries.items; entry < entries.items + entries.count; entry++)
        if (!load_stream_add(b->txn, &b->stream, entry->key, entry->owner, &b->key, b->err)) return false;
    progress_count_rows(b->txn, 1);
    return true;
}

static bool load_rows(struct build *b)
{
    struct sql_txn *txn = b->txn;
    struct progress_report *progress = &txn->storage->progress;
    struct table_scan_options options = {.relation = b->table,
                                         .wanted = columns_of_index(txn, b->table, b->index, &txn->arena)};
    struct table_scan *scan = scan_open(txn, &options, DATA_BACKGROUND);
    bool ok = true;
    for (size_t count = 1; ok && count > 0; arena_reset(&b->scratch.arena)) {
        const struct table_row *rows;
        ok = sql_txn_poll(txn, b->err) && table_scan_next(scan, &rows, &count, b->err);
        for (size_t i = 0; ok && i < count; i++) ok = load_row(b, &rows[i]);
        progress->keys_stored = data_bulk_stored(b->stream.bulk);
    }
    table_scan_close(scan);
    progress->has_read_all = true;
    ok = ok && load_stream_ok(txn, &b->stream, data_bulk_finish(b->stream.bulk, &txn->data_error), b->err);
    progress->keys_stored = data_bulk_stored(b->stream.bulk);
    return ok;
}

/* ---- applying versions ---- */

static bool write_ok(struct build *b, enum status st)
{
    if (st == ST_EXISTS) return load_stream_report_duplicate(b->txn, &b->stream, txn_failed_key(b->writer), b->err);
    /* Nothing is published yet, so the whole attempt can be made again. */
    return sql_txn_ok(b->txn, st == ST_OUTCOME_UNKNOWN ? ST_CONFLICT : st, b->err);
}

static bool count_change(struct build *b)
{
    if (!txn_active(b->writer)) txn_begin(b->writer, (struct txn_options){0});
    return ++b->uncommitted % 1024 != 0 || sql_txn_poll(b->txn, b->err);
}

static bool remove_entry(void *ctx, const struct index_entry *entry)
{
    struct build *b = ctx;
    struct bytes key = load_stream_key(&b->stream, entry->key, &b->key);
    return count_change(b) && write_ok(b, data_delete(b->writer, b->stream.table, key, &b->txn->data_error));
}

static bool add_entry(void *ctx, const struct index_entry *entry)
{
    struct build *b = ctx;
    struct bytes key = load_stream_key(&b->stream, entry->key, &b->key);
    if (!count_change(b)) return false;
    if (!entry->unique || MUTATION("catch_up_ignores_duplicates"))
        return write_ok(b, data_put(b->writer, b->stream.table, key, entry->owner, &b->txn->data_error));
    buf_put_lp(&b->unique_entries, key);
    buf_put_lp(&b->unique_entries, entry->owner);
    return b->unique_entries.n <= b->txn->settings->query.memory_bytes_max / 4 ||
           give_up(b, "a transaction has changed too many unique keys");
}

static bool decode_row(struct build *b, bool exists, struct bytes stored, struct table_row *row)
{
    return !exists || row_decode(b->table, stored, NULL, &b->scratch.arena, &row->values, b->err);
}

static bool apply_version(struct build *b, const struct data_version *version)
{
    struct table_row old = {version->key};
    struct entry_list before, after;
    arena_reset(&b->scratch.arena);
    if (placement_rotates_keys(&b->table->placement)) {
        if (!placed_key_belongs(version->key, b->table->storage_id)) return true;
        old.key = placed_key_from_stored(&b->scratch.arena, version->key);
    }
    if (!version->exists && MUTATION("catch_up_misses_deletions")) return true;
    struct table_row new = old;
    return decode_row(b, version->existed, version->before, &old) &&
           decode_row(b, version->exists, version->after, &new) &&
           row_entries(b->txn, b->table, b->index, version->existed ? &old : NULL, &b->scratch, &before, b->err) &&
           row_entries(b->txn, b->table, b->index, version->exists ? &new : NULL, &b->scratch, &after, b->err) &&
           entry_list_change(before, after, (struct entry_writer){remove_entry, add_entry, b});
}

/* All versions of the timestamp have been applied. The commit looks for the unique keys among the older entries. */
static bool end_timestamp(struct build *b)
{
    enum status st = ST_OK;
    struct reader in = reader_of(buf_view(&b->unique_entries));
    while (st == ST_OK && reader_left(&in) != 0 && (st = data_yield(b->txn->data, &b->txn->data_error)) == ST_OK) {
        struct bytes key = reader_lp(&in), value = reader_lp(&in);
        st = data_insert(b->writer, b->stream.table, key, value, &b->txn->data_error);
    }
    buf_clear(&b->unique_entries);
    return write_ok(b, st);
}

static bool commit_entries(struct build *b)
{
    struct error *cause = &b->txn->data_error;
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_GARBAGE, b->stream.storage_id);
    struct data_value record;
    if (b->writer != b->outside || !txn_active(b->outside)) return true;
    b->uncommitted = 0;
    data_see(b->outside, data_token(b->txn->data));
    enum status st = data_get(b->outside, b->txn->database->table, &key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_VALIDATE,
                              &record, cause);
    if (st == ST_OK) st = record.version == b->stream.witness ? txn_commit(b->outside, cause) : ST_CONFLICT;
    data_see(b->txn->data, data_token(b->outside));
    return write_ok(b, st);
}

/* Applies whole timestamps, at least up to the present. */
static bool run_round(struct build *b)
{
    struct sql_txn *txn = b->txn;
    if (!take_snapshot(b)) return false;
    hlc_t present = MAX(txn_snapshot_time(txn->data), data_token(txn->data));
    versions_hurry(b->versions, present);
    while (versions_resolved(b->versions) < MAX(present, b->applying)) {
        const struct data_version *version;
        if (!hold_ok(b, versions_next(b->versions, &version, &txn->data_error))) return false;
        if (version == NULL && versions_resolved(b->versions) < MAX(present, b->applying) &&
            !sql_txn_ok(txn, wakeup_sleep(versions_wakeup(b->versions), txn->data, UINT64_MAX, &txn->data_error),
                        b->err))
            return false;
        if (version == NULL) continue;
        if (version->ts != b->applying && !(end_timestamp(b) && (b->uncommitted < COMMIT_ENTRIES || commit_entries(b))))
            return false;
        b->applying = version->ts;
        if (!apply_version(b, version)) return false;
    }
    return end_timestamp(b) && commit_entries(b);
}

static bool catch_up(struct build *b)
{
    struct sql_txn *txn = b->txn;
    if (!relation_await_writers(txn, b->table, b->err))
        return false; /* else the last round would have all that time to catch up */
    for (unsigned round = 0;; round++) {
        uint64_t began_ns = sql_txn_clock_ns(txn);
        if (round == ROUNDS_MAX) return give_up(b, "the table changes too fast");
        if (!run_round(b)) return false;
        if (sql_txn_clock_ns(txn) - began_ns <= SHORT_ROUND_NS << round / 2) break;
    }
    b->writer = txn->data;
    return catalog_lock(txn, b->table, DATA_EXCLUSIVE, b->err) && lock_rows_surely(txn, b->table, b->err) &&
           (MUTATION("catch_up_ends_before_the_lock") || run_round(b));
}

/* ---- the build ---- */

static bool build_under_hold(struct build *b)
{
    struct sql_txn *txn = b->txn;
    struct catalog_key key;
    if (!take_snapshot(b)) return false;
    b->versions = versions_open(txn->data, &b->rows_table, 1, catalog_rows_range(&key, b->table),
                                txn_snapshot_time(txn->data));
    return load_rows(b) && catch_up(b);
}

bool storage_build_index_beside(struct sql_txn *txn, const struct relation *table, const struct index *index,
                                struct built_index *out, struct sql_error *err)
{
    struct build b = {txn, table, index, err, .stream.given_id = index->storage_id};
    ASSERT(!index->valid && txn->run->alone);
    if (!table_attach(txn, table, &b.rows_table, err) || !catalog_new_oid(txn, &b.stream.storage_id, err)) return false;
    progress_begin(txn, PROGRESS_INDEX, table, index);
    progress_expect_table(txn, table);
    b.writer = b.outside = data_session_fork(txn->data);
    struct load_memory memory = load_take_memory(txn);
    bool ok = load_stream_open(txn, &table->placement, &b.stream, memory.bytes, err) &&
              hold_ok(&b, build_hold_create(txn, b.rows_table, b.stream.storage_id)) && build_under_hold(&b);
    build_hold_drop_soon(txn, b.stream.storage_id);
    versions_close(b.versions);
    data_session_close(b.outside);
    data_bulk_close(b.stream.bulk);
    load_give_memory(memory);
    entry_scratch_deinit(&b.scratch);
    buf_deinit(&b.key);
    buf_deinit(&b.unique_entries);
    progress_end(txn);
    *out = (struct built_index){b.stream.storage_id, b.hopeless};
    return ok || index_not_created(err);
}
