/* progress.c - see progress.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The key is PREFIX_PROGRESS and a random u32. The value is the fields of struct progress_report, each a varint. A report of
 * cluster version 6 ends after keys_stored. */
#include "sql/storage/bulk/progress.h"

#include "base/mem.h"
#include "data/bulk/bulk.h"
#include "data/txn/retake.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/storage/analyze.h"
#include "sql/storage/storage_internal.h"

#define PERIOD_NS    NS_PER_S
#define STALE_MS     30000u
#define ROWS_WATCHED 1000u /* a statement with fewer gets no fiber */

struct progress_reporter {
    struct sql_txn *txn; /* NULL: the work has ended */
    struct data *data;
    uint32_t table, id;
    struct fiber *sleeper;
    struct sql_database *database;
    struct buf sources; /* references to the tables whose rows have yet to be counted */
};

typedef const struct relation *relation_pointer;

static void encode(const struct sql_txn *txn, struct buf *out)
{
    const struct progress_report *r = &txn->storage->progress;
    uint64_t total = r->has_read_all ? r->rows_read : r->rows_total != 0 ? MAX(r->rows_total, r->rows_read) : 0;
    const uint64_t fields[] = {r->process_id,   r->table_oid,    r->index_oid,  r->command,
                               r->has_read_all, r->rows_read,    r->bytes_read, r->keys_stored + load_keys_stored(txn),
                               total,           r->is_committing};
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) buf_put_varint(out, fields[i]);
}

static bool decode(struct bytes stored, struct progress_report *out)
{
    struct reader in = reader_of(stored);
    out->process_id = (uint32_t)reader_varint(&in);
    out->table_oid = (uint32_t)reader_varint(&in);
    out->index_oid = (uint32_t)reader_varint(&in);
    uint64_t command = reader_varint(&in);
    out->has_read_all = reader_varint(&in) != 0;
    out->rows_read = reader_varint(&in);
    out->bytes_read = reader_varint(&in);
    out->keys_stored = reader_varint(&in);
    out->rows_total = reader_left(&in) != 0 ? reader_varint(&in) : 0;
    out->is_committing = reader_left(&in) != 0 && reader_varint(&in) != 0;
    if (in.failed || command >= PROGRESS_COMMANDS) return false;
    out->command = (enum progress_command)command;
    return true;
}

static void add_sources(struct sql_txn *txn, const struct relation *table, struct buf *sources)
{
    if (table == NULL) return;
    for (size_t i = 0; i < partition_count(table); i++) add_sources(txn, partition_at(&txn->names, table, i), sources);
    if (relation_is_partitioned(table)) return;
    relation_pointer kept = object_ref(table);
    buf_put(sources, &kept, sizeof(relation_pointer));
}

static void release_sources(struct buf *sources)
{
    for (size_t i = 0; i < BUF_COUNT(*sources, relation_pointer); i++)
        object_unref(BUF_ITEMS(*sources, relation_pointer)[i]);
    buf_deinit(sources);
}

/* It reads outside the transaction, and so misses rows that the transaction has written but not loaded. After an error it tries again
 * with the next report. */
static void count_sources(struct progress_reporter *reporter, struct data_session *session)
{
    double total = 0;
    struct error err;
    for (size_t i = 0; i < BUF_COUNT(reporter->sources, relation_pointer); i++) {
        const struct relation *table = BUF_ITEMS(reporter->sources, relation_pointer)[i];
        double rows;
        if (reporter->txn == NULL || analyze_count_rows(session, reporter->database, table, &rows, &err) != ST_OK)
            return;
        total += rows;
    }
    if (reporter->txn != NULL && total != 0) progress_expect_rows(reporter->txn, total);
    release_sources(&reporter->sources);
}

/* A write that fails only makes the report older. */
static void report(void *ctx)
{
    struct progress_reporter *reporter = ctx;
    struct data_session *session = data_session_open(reporter->data, PRINCIPAL_NODE);
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_PROGRESS, reporter->id);
    struct buf value = {0};
    struct error err;
    while (reporter->txn != NULL && !data_stopping(reporter->data)) {
        reporter->sleeper = fiber_current();
        fiber_suspend_for(PERIOD_NS);
        reporter->sleeper = NULL;
        count_sources(reporter, session);
        if (reporter->txn == NULL) break;
        buf_clear(&value);
        encode(reporter->txn, &value);
        (void)data_put(session, reporter->table, key, buf_view(&value), &err);
    }
    if (value.n != 0) (void)data_delete(session, reporter->table, key, &err);
    if (reporter->txn != NULL) reporter->txn->storage->reporter = NULL;
    data_session_close(session);
    buf_deinit(&value);
    release_sources(&reporter->sources);
    mem_free(reporter);
}

void progress_begin(struct sql_txn *txn, enum progress_command command, const struct relation *table,
                    const struct index *index)
{
    progress_end(txn);
    txn->storage->progress = (struct progress_report){txn->process_id, table->oid, index != NULL ? index->oid : 0,
                                                      command};
}

void progress_expect_rows(struct sql_txn *txn, double rows)
{
    txn->storage->progress.rows_total = (uint64_t)MIN(rows, (double)(INT64_MAX / 2));
}

void progress_expect_table(struct sql_txn *txn, const struct relation *source)
{
    object_unref(txn->storage->progress_source);
    txn->storage->progress_source = object_ref(source);
}

/* Whether the statement does no more than to add or test rows. */
static bool is_load(const struct progress_report *progress)
{
    bool is_small_insert = progress->command == PROGRESS_INSERT && progress->rows_read < ROWS_WATCHED;
    return progress->command < PROGRESS_UPDATE && !is_small_insert && !progress->is_committing;
}

void progress_count_rows(struct sql_txn *txn, uint64_t rows)
{
    struct storage_session *storage = txn->storage;
    struct data *data = data_of(txn->data);
    bool was_watched = storage->progress.rows_read >= ROWS_WATCHED;
    if (storage->progress.table_oid == 0) return;
    storage->progress.rows_read += rows;
    if (was_watched || storage->progress.rows_read < ROWS_WATCHED || data_stopping(data)) return;
    if (is_load(&storage->progress)) {
        data_set_patient(txn->data, true);
        data_set_patient(txn->side, true);
    }
    storage->reporter = mem_zalloc(sizeof *storage->reporter);
    *storage->reporter = (struct progress_reporter){
        txn, data, txn->database->table, (uint32_t)env_random_u64(txn->engine->env), .database = txn->database};
    add_sources(txn, storage->progress_source, &storage->reporter->sources);
    data_spawn(data, report, storage->reporter);
}

unsigned progress_constraint_lock_flags(const struct sql_txn *txn)
{
    return is_load(&txn->storage->progress) && txn->storage->suspended == 0 ? DATA_LATEST | DATA_LOCK_RETAKEN
                                                                            : DATA_LATEST;
}

void progress_count_bytes(struct sql_txn *txn, uint64_t bytes) { txn->storage->progress.bytes_read += bytes; }

void progress_end(struct sql_txn *txn)
{
    struct progress_reporter *reporter = txn->storage->reporter;
    txn->storage->progress = (struct progress_report){0};
    txn->storage->reporter = NULL;
    object_unref(txn->storage->progress_source);
    txn->storage->progress_source = NULL;
    if (reporter == NULL) return;
    reporter->txn = NULL;
    if (reporter->sleeper != NULL) fiber_wake(reporter->sleeper);
}

void progress_end_statement(struct sql_txn *txn)
{
    if (txn->storage->suspended == 0 && !txn->storage->progress.online) progress_end(txn);
}

void progress_finish_statement(struct sql_txn *txn)
{
    struct storage_session *storage = txn->storage;
    if (storage->suspended != 0 || storage->progress.online) return;
    if (storage->reporter != NULL && txn->run->alone)
        storage->progress.has_read_all = storage->progress.is_committing = true;
    else progress_end(txn);
}

bool progress_list(struct sql_txn *txn, struct arena *arena, struct progress_report **out, size_t *out_count,
                   struct sql_error *err)
{
    uint32_t table = txn->database->table;
    struct catalog_key key;
    struct data_cursor *cursor = data_scan(txn->side, table, catalog_range(&key, PREFIX_PROGRESS), DATA_LATEST, 0);
    const struct data_row *rows;
    enum status st;
    *out = NULL;
    *out_count = 0;
    for (size_t count; (st = data_next(cursor, &rows, &count, &txn->data_error)) == ST_OK && count != 0;) {
        for (const struct data_row *row = rows; row < rows + count; row++) {
            *out = arena_grow(arena, *out, *out_count, sizeof **out);
            if (hlc_ms(row->version) + STALE_MS < env_wall_ms(txn->engine->env))
                (void)data_delete(txn->side, table, row->key, &txn->data_error);
            else if (decode(row->value, &(*out)[*out_count])) ++*out_count;
        }
    }
    data_cursor_close(cursor);
    return sql_txn_ok(txn, st, err);
}
