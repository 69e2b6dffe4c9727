/* build.c - the passes over a whole table that DDL needs: rewrite it, and build an index.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/range_locks.h"
#include "data/txn/retake.h"
#include "sql/catalog/placement/regional.h"
#include "sql/storage/bulk/online.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/write/writer_internal.h"

struct pass {
    struct sql_txn *txn;
    const struct relation *table; /* the new definition */
    const struct index *index;
    struct table_writer *writer;
    row_converter convert;
    void *ctx;
    struct entry_scratch scratch;
};

bool lock_rows_surely(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    return table->placement.kind == PLACED_IN_DATABASE ||
           catalog_lock_rows(txn, table, DATA_LOCK_RETAKEN | DATA_LOCK_AT_ONCE, err);
}

/* The commit confirms the table's lock, so it need not go through the rows again. */
bool scan_open_locked(struct sql_txn *txn, const struct table_scan_options *options, struct table_scan **out,
                      struct sql_error *err)
{
    if (!lock_rows_surely(txn, options->relation, err)) return false;
    *out = scan_open(txn, options, DATA_LATEST | DATA_BACKGROUND);
    return true;
}

static bool each_row(struct pass *pass, const struct relation *table,
                     bool (*visit)(struct pass *, const struct table_row *, struct sql_error *), struct sql_error *err)
{
    struct sql_txn *txn = pass->txn;
    struct table_scan *scan;
    const bool *wanted = pass->index != NULL ? columns_of_index(txn, table, pass->index, &txn->arena) : NULL;
    if (!scan_open_locked(txn, &(struct table_scan_options){table, .wanted = wanted}, &scan, err)) return false;
    txn->storage->streaming = true;
    bool ok = true;
    for (size_t count = 1; ok && count > 0; arena_reset(&pass->scratch.arena)) {
        const struct table_row *rows;
        ok = sql_txn_poll(txn, err) && table_scan_next(scan, &rows, &count, err);
        for (size_t i = 0; ok && i < count; i++) ok = visit(pass, &rows[i], err);
    }
    table_scan_close(scan);
    entry_scratch_deinit(&pass->scratch);
    return ok && pending_flush(txn, err);
}

bool index_not_created(struct sql_error *err)
{
    if (strcmp(err->sqlstate, "23505") != 0) return false;
    struct sql_error cause = *err;
    const char *key_end = strstr(cause.detail, " already exists.");
    sql_error_set(err, "23505", "could not create unique index \"%s\"", cause.constraint);
    if (key_end != NULL) sql_error_detail(err, "%.*s is duplicated.", (int)(key_end - cause.detail), cause.detail);
    memcpy(err->schema, cause.schema, sizeof err->schema);
    memcpy(err->table, cause.table, sizeof err->table);
    memcpy(err->constraint, cause.constraint, sizeof err->constraint);
    return false;
}

static bool copy_row(struct pass *pass, const struct table_row *row, struct sql_error *err)
{
    struct value *values = ARENA_ARRAY(&pass->scratch.arena, struct value, pass->table->column_count);
    return pass->convert(pass->ctx, row->values, values, &pass->scratch.arena, err) &&
           table_insert(pass->writer, values, err);
}

bool storage_rewrite(struct sql_txn *txn, const struct relation *from, const struct relation *to, row_converter convert,
                     void *ctx, struct sql_error *err)
{
    struct pass pass = {.txn = txn, .table = to, .convert = convert, .ctx = ctx};
    if (!table_writer_open(txn, to, &pass.writer, err)) return false;
    writer_set_rewriting(pass.writer);
    pass.writer->only_copies = true;
    progress_begin(txn, PROGRESS_REWRITE, to, NULL);
    progress_expect_table(txn, from);
    storage_offer_load(txn, to, NULL, LOAD_INTO_NEW);
    bool ok = (relation_is_partitioned(from) && !relation_is_partitioned(to)) || each_row(&pass, from, copy_row, err);
    for (size_t i = 0; ok && !relation_is_partitioned(to) && i < partition_count(from); i++)
        ok = each_row(&pass, partition_at(&txn->names, from, i), copy_row, err);
    ok = ok && table_writer_finish(pass.writer, err);
    table_writer_close(pass.writer);
    return ok || index_not_created(err);
}

static bool index_row(struct pass *pass, const struct table_row *row, struct sql_error *err)
{
    return index_keep(pass->txn, pass->table, pass->index, NULL, row, &pass->scratch, &(uint64_t){NOT_TAKEN}, err) &&
           pending_make_room(pass->txn, err);
}

bool storage_build_index(struct sql_txn *txn, const struct relation *table, const struct index *index,
                         struct sql_error *err)
{
    struct pass pass = {.txn = txn, .table = table, .index = index};
    progress_begin(txn, PROGRESS_INDEX, table, index);
    progress_expect_table(txn, table);
    storage_offer_load(txn, table, index, LOAD_INTO_NEW);
    bool ok = each_row(&pass, table, index_row, err);
    txn->storage->progress.has_read_all = true;
    return (ok && load_finish(txn, err)) || index_not_created(err);
}

/* ---- building an index while the table is written ---- */

bool index_is_replacement(const struct index *index)
{
    const char *label = strrchr(index->name, '_');
    size_t length = strlen(INDEX_REPLACEMENT_LABEL);
    if (index->valid || label == NULL || strncmp(label + 1, INDEX_REPLACEMENT_LABEL, length) != 0) return false;
    const char *number = label + 1 + length;
    return number[strspn(number, "0123456789")] == 0;
}

/* Writers may have made some of the entries already; one that another row holds is a duplicate. */
static bool add_missing_entries(const struct online_batch *batch, struct sql_error *err)
{
    const struct index *index = batch->index;
    struct sql_txn *txn = batch->txn;
    struct arena *arena = &batch->scratch->arena;
    struct entry_list all = {0};
    for (size_t i = 0; i < batch->count; i++) {
        struct entry_list own;
        if (!row_entries(txn, batch->table, index, &batch->rows[i], batch->scratch, &own, err)) return false;
        for (size_t k = 0; k < own.count; k++) entry_list_add(arena, &all, own.items[k]);
        if (!sql_txn_poll(txn, err)) return false;
    }
    struct bytes *keys = arena_alloc(arena, all.count * sizeof *keys);
    struct data_value *found = arena_alloc(arena, all.count * sizeof *found);
    unsigned flags = batch->may_wait ? DATA_LATEST : DATA_LATEST | DATA_NOWAIT;
    for (size_t i = 0; i < all.count; i++) keys[i] = all.items[i].key;
    if (index->unique && !storage_get(txn, keys, all.count, DATA_EXCLUSIVE, flags, found, err)) return false;
    for (size_t i = 0; i < all.count; i++) {
        if (index->unique && found[i].found && !bytes_equal(found[i].value, all.items[i].owner))
            return storage_report_duplicate(txn, keys[i], err);
        if (!pending_add(txn, keys[i], all.items[i].owner, false, err)) return false;
        if (i % 4096 == 4095) fiber_yield();
    }
    return true;
}

bool storage_build_index_online(struct sql_txn *txn, const struct relation *table, const struct index *index,
                                struct sql_error *err)
{
    ASSERT(!index->valid); /* or readers would take half of it for the whole */
    progress_begin(txn, PROGRESS_INDEX, table, index);
    progress_expect_table(txn, table);
    return online_pass(txn, table, index, add_missing_entries, err) || index_not_created(err);
}

/* Every writer tests a constraint from the moment at which it is added as NOT VALID. So one later snapshot has all rows that may break it. */
bool scan_open_to_prove(struct sql_txn *txn, const struct table_scan_options *options, struct table_scan **out,
                        struct sql_error *err)
{
    const struct relation *table = options->relation;
    if (table->version == DATA_OWN_VERSION) return scan_open_locked(txn, options, out, err);
    ASSERT(txn->settings->isolation == SQL_READ_COMMITTED);
    data_see(txn->data, table->version);
    if (!storage_snapshot_all(txn, err) || !scan_check_snapshot(txn, table, err)) return false;
    *out = scan_open(txn, options, DATA_BACKGROUND);
    return true;
}
