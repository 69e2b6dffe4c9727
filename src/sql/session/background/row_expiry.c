/* row_expiry.c - see row_expiry.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A batch finds rows at a snapshot, where the index agrees with them, and deletes only those that are unchanged once they
 * are locked. So a row whose life was extended meanwhile stays. */
#include "sql/session/background/row_expiry.h"

#include "base/mutation.h"
#include "data/sweeper.h"
#include "sql/catalog/catalog.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/table.h"
#include "sql/storage/write/journaling.h"

enum { BATCH_ROWS = 128 };

struct pass {
    const struct row_expiry *expiry;
    struct sql_txn *txn;
    struct buf tables; /* of struct expiring_table */
    uint32_t oid;      /* of the table that is being swept */
    int64_t now_s;
    size_t deleted; /* by the last batch */
};

struct expiring_table {
    uint32_t oid, index_storage_id;
};

/* Gives the keys of up to BATCH_ROWS expired rows, in the arena. */
static bool find_expired(const struct pass *pass, const struct relation *relation, const struct index *index,
                         struct arena *arena, struct table_row *out, size_t *out_count, struct sql_error *err)
{
    int64_t age_s_max = pass->expiry->age_s_max;
    int64_t until_s = pass->now_s - (pass->expiry->delay_s != NULL ? pass->expiry->delay_s(pass->txn, relation) : 0);
    struct value oldest = value_int(until_s - age_s_max), now = value_int(until_s);
    struct table_range range = {.low = age_s_max != 0 ? &oldest : NULL, .high = &now, .low_inclusive = true};
    struct table_scan_options options = {relation,
                                         index,
                                         &range,
                                         1,
                                         .rows_hint = BATCH_ROWS,
                                         .wanted = ARENA_ARRAY(arena, bool, relation->column_count)};
    struct table_scan *scan = NULL;
    const struct table_row *rows = NULL;
    size_t count = 0;
    bool ok = table_scan_open(pass->txn, &options, &scan, err) && table_scan_next(scan, &rows, &count, err);
    *out_count = ok ? MIN(count, (size_t)BATCH_ROWS) : 0;
    for (size_t i = 0; i < *out_count; i++)
        out[i] = (struct table_row){.key = {arena_copy(arena, rows[i].key.p, rows[i].key.n), rows[i].key.n}};
    table_scan_close(scan);
    return ok;
}

/* A row that has changed may have been renewed, so it is left to the next pass. */
static bool has_expired(enum row_lock_outcome outcome)
{
    switch (outcome) {
    case ROW_UNCHANGED: return true;
    case ROW_UPDATED: return MUTATION("renewed_row_expires");
    case ROW_LOST:
    case ROW_DELETED:
    case ROW_CHANGED_HERE:
    case ROW_NOT_LOCKED: break;
    }
    return false;
}

static bool delete_unchanged(struct pass *pass, const struct relation *relation, struct table_row *rows, size_t count,
                             struct arena *arena, struct sql_error *err)
{
    enum row_lock_outcome outcomes[BATCH_ROWS];
    struct table_writer *writer = NULL;
    /* The planted bug also waits, so that the simulator meets a renewal between the scan and the lock in few seeds. */
    if (MUTATION("renewed_row_expires") &&
        !sql_txn_ok(pass->txn, data_sleep(pass->txn->data, 300 * NS_PER_MS, &pass->txn->data_error), err))
        return false;
    bool ok = table_lock_rows(pass->txn, relation, rows, count, ROW_LOCK_UPDATE, ROW_SKIP_LOCKED, arena, outcomes,
                              err) &&
              table_writer_open(pass->txn, relation, &writer, err);
    if (ok && pass->expiry->marks_deletions) journaling_mark_expiry(writer);
    for (size_t i = 0; ok && i < count; i++) {
        if (!has_expired(outcomes[i])) continue;
        struct sql_context context = sql_txn_local_context(pass->txn, arena, err);
        struct value *remains = NULL;
        ok = (pass->expiry->remains == NULL ||
              pass->expiry->remains(&context, relation, rows[i].values, pass->now_s, &remains)) &&
             (remains != NULL ? table_update(writer, &rows[i], remains, err) : table_delete(writer, &rows[i], err)) &&
             sql_txn_poll(pass->txn, err);
        pass->deleted++;
    }
    ok = ok && table_writer_finish(writer, err);
    table_writer_close(writer);
    return ok;
}

static bool delete_expired(void *ctx, struct sql_error *err)
{
    struct pass *pass = ctx;
    const struct relation *relation = schema_object(&pass->txn->names, pass->oid);
    const struct index *index = relation != NULL ? pass->expiry->index_of(pass->txn, relation) : NULL;
    struct table_row rows[BATCH_ROWS];
    struct arena arena = {0};
    size_t count = 0;
    pass->deleted = 0;
    if (index == NULL) return true;
    /* Mostly nothing has expired, and finding that out needs no snapshot. */
    embedded_set_reads(pass->txn, EMBEDDED_LATEST);
    bool ok = find_expired(pass, relation, index, &arena, rows, &count, err);
    embedded_set_reads(pass->txn, EMBEDDED_SNAPSHOT);
    if (ok && count != 0) ok = find_expired(pass, relation, index, &arena, rows, &count, err);
    if (ok && count != 0) ok = delete_unchanged(pass, relation, rows, count, &arena, err);
    arena_deinit(&arena);
    return ok;
}

static bool run_batch(void *ctx, uint64_t now_ms)
{
    struct pass *pass = ctx;
    struct sql_error err;
    pass->now_s = (int64_t)(now_ms / 1000);
    return embedded_run(pass->txn, delete_expired, pass, &err) && pass->deleted != 0;
}

static bool list_tables(void *ctx, struct sql_error *err)
{
    struct pass *pass = ctx;
    size_t count;
    if (!catalog_refresh(pass->txn, err)) return false;
    const struct relation *const *objects = schema_objects(&pass->txn->names, &count);
    buf_clear(&pass->tables);
    for (size_t i = 0; i < count; i++) {
        const struct index *index = pass->expiry->index_of(pass->txn, objects[i]);
        if (index == NULL) continue;
        struct expiring_table table = {objects[i]->oid, index->storage_id};
        buf_put(&pass->tables, &table, sizeof table);
    }
    return true;
}

static void run_pass(struct sweep *sweep, void *ctx)
{
    struct pass pass = {.expiry = ctx};
    struct sql_error err;
    bool listed = embedded_take(pass.expiry->sessions, (struct principal){.is_node = true}, &pass.txn, &err) &&
                  embedded_run(pass.txn, list_tables, &pass, &err);
    if (listed) sql_txn_set_frees_space(pass.txn, true);
    for (size_t at = 0; listed && at < pass.tables.n; at += sizeof(struct expiring_table)) {
        struct expiring_table table;
        struct catalog_key key;
        memcpy(&table, pass.tables.p + at, sizeof table);
        pass.oid = table.oid;
        sweep_range(sweep, catalog_range(&key, table.index_storage_id).lo, run_batch, &pass);
    }
    embedded_give(pass.expiry->sessions, pass.txn);
    buf_deinit(&pass.tables);
}

void row_expiry_start(struct data *data, struct row_expiry *expiry, uint64_t period_ns)
{
    sweeper_start(data, (struct sweep_source){period_ns, database_find_default, run_pass, expiry});
}
