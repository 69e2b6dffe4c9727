/* ageing_rows.c - see ageing_rows.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A search only suggests rows. The batch locks them, and judges each by its newest value and by the table's newest options, whose
 * definition it locks too. So a row whose life was extended stays, and nothing goes after a pause has been committed.
 *
 * One search finds many batches, because each has to step over the index entries that were deleted before it.
 *
 * A batch that fails is tried again with fewer rows, until the row that causes it is alone. That row is passed over. */
#include "sql/session/background/ageing_rows.h"

#include <stdio.h>

#include "base/mutation.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/txn/txn.h"
#include "sql/session/embedded.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/scan/due_rows.h"
#include "sql/storage/write/row_change.h"

#define WALK_AGAIN_NS         (5 * NS_PER_S)
#define WALK_AGAIN_PER_ROW_NS (50 * NS_PER_MS) /* each row that has stayed costs some transactions in every walk */
#define WALK_AGAIN_MAX_NS     (600 * NS_PER_S)
enum { FIRST_BATCH_ROWS = 64, BATCH_ROWS_MAX = 1024, FOUND_BYTES_MAX = 512 << 10, BATCH_BYTES = 4 << 20 };

struct work {
    struct sql_txn *txn;
    struct expiry_target target;
    struct clock_leap leap;
    struct expiry_cursor *cursor;
    struct row_rule rule;
    const struct relation *leaf;
    int64_t cutoff;
    uint64_t to_pass;       /* in a search */
    struct table_row *rows; /* of a batch */
    bool *stays;
    size_t count, row_bytes;
    const char *cause; /* of a row that stays without an error */
};

static bool lies_below(struct sql_names *names, const struct relation *table, const struct relation *top)
{
    while (table != NULL && table->oid != top->oid) table = partition_parent(names, table);
    return table != NULL;
}

/* False if the rule no longer holds for the target. */
static bool find_rule(struct work *work)
{
    struct sql_txn *txn = work->txn;
    const struct relation *table = schema_object(&txn->names, work->target.table_oid);
    work->leaf = schema_object(&txn->names, work->target.leaf_oid);
    if (table == NULL || !ageing_row_rule(&txn->names, table, work->target.kind, &work->rule) ||
        ageing_pause_of(txn, table) != AGEING_RUNS || !lies_below(&txn->names, work->leaf, work->rule.top))
        return false;
    work->cutoff = row_rule_cutoff(&work->rule, ageing_removal_time(table, sql_txn_clock_us(txn), work->leap));
    return true;
}

/* ---- searching ---- */

static bool add_found(void *ctx, struct bytes row_key, int64_t key)
{
    struct work *work = ctx;
    struct expiry_cursor *cursor = work->cursor;
    /* Without an index the rows come in no order, so all count as having one key. */
    if (due_rows_index(&work->rule, work->leaf) == NULL) key = cursor->from_key;
    if (work->to_pass != 0 && key == cursor->from_key) {
        work->to_pass--;
        return true;
    }
    buf_put_u64(&cursor->found, (uint64_t)key);
    buf_put_lp(&cursor->found, row_key);
    cursor->found_all = cursor->found.n < FOUND_BYTES_MAX;
    return cursor->found_all;
}

static bool search(void *ctx, struct sql_error *err)
{
    struct work *work = ctx;
    struct expiry_cursor *cursor = work->cursor;
    buf_clear(&cursor->found);
    cursor->found_at = 0;
    cursor->found_all = true;
    work->to_pass = cursor->passed;
    if (!find_rule(work) || cursor->from_key >= work->cutoff) return true;
    struct due_search due = {&work->rule, work->leaf, {cursor->from_key, work->cutoff}, 0, add_found, work};
    return due_rows_each(work->txn, &due, err);
}

/* ---- deleting ---- */

static size_t bytes_of_row(const struct relation *table, const struct value *values)
{
    size_t bytes = 0;
    for (size_t i = 0; i < table->column_count; i++)
        if (!values[i].null && type_representation(table->columns[i].type) == REPR_BYTES) bytes += values[i].n;
    return bytes;
}

static bool is_due(const struct work *work, const struct value *row)
{
    if (row == NULL) return false;
    struct value value = row[work->rule.column];
    return MUTATION("extended_row_ages") || (!value.null && key_of_value(work->rule.scale.type, value) < work->cutoff);
}

static bool delete_locked(struct work *work, const enum row_lock_outcome *outcomes, struct arena *arena,
                          struct sql_error *err)
{
    struct table_writer *writer = NULL;
    bool ok = table_writer_open_authorized(work->txn, work->rule.table, &writer, err);
    for (size_t i = 0; ok && i < work->count; i++) {
        struct row_change change = {&work->rows[i], .arena = arena};
        work->stays[i] = outcomes[i] == ROW_NOT_LOCKED;
        if (work->stays[i]) work->cause = "another transaction has locked it";
        if (!is_due(work, work->rows[i].values)) continue;
        work->row_bytes += bytes_of_row(work->rule.table, work->rows[i].values);
        ok = table_change_row(writer, &change, err);
        work->stays[i] = !row_was_written(&change);
        if (work->stays[i]) work->cause = "a trigger has skipped it";
    }
    ok = ok && table_writer_finish(writer, err);
    table_writer_close(writer);
    return ok;
}

static bool delete_batch(void *ctx, struct sql_error *err)
{
    struct work *work = ctx;
    struct sql_txn *txn = work->txn;
    memset(work->stays, 0, work->count);
    work->row_bytes = 0;
    if (!find_rule(work) || get_be32(work->rows[0].key.p) != work->leaf->storage_id) return true;
    enum row_lock_outcome *outcomes = ARENA_ARRAY(&txn->arena, enum row_lock_outcome, work->count);
    embedded_forbid_restart(txn);
    txn->run->writes = true;
    /* The definition comes last, as DDL locks it after the table. */
    return table_lock_rows(txn, work->rule.table, work->rows, work->count, ROW_LOCK_EXCLUSIVE, ROW_SKIP_LOCKED,
                           &txn->arena, outcomes, err) &&
           delete_locked(work, outcomes, &txn->arena, err) &&
           catalog_lock_definition(txn, work->rule.table, DATA_SHARE, 0, err);
}

static void pass_rows(struct expiry_cursor *cursor, const struct work *work, const char *cause)
{
    struct reader in = reader_of(bytes_of(cursor->found.p + cursor->found_at, cursor->found.n - cursor->found_at));
    for (size_t i = 0; i < work->count; i++) {
        int64_t key = (int64_t)reader_u64(&in);
        reader_lp(&in);
        cursor->passed = (key == cursor->from_key ? cursor->passed : 0) + work->stays[i];
        cursor->from_key = key;
        cursor->stayed += work->stays[i];
    }
    cursor->found_at = cursor->found.n - reader_left(&in);
    if (cause != NULL)
        snprintf(cursor->cause, sizeof cursor->cause, "%.*s",
                 (int)utf8_clip(bytes_str(cause), sizeof cursor->cause - 1).n, cause);
}

/* A lock that a trigger or a cascade needs, a timeout and a limit may all be one row's fault. */
static bool may_come_of_a_row(const struct sql_error *err)
{
    return sql_error_class(err) == ERROR_OF_STATEMENT || strcmp(err->sqlstate, "55P03") == 0 ||
           strcmp(err->sqlstate, "57014") == 0 || strncmp(err->sqlstate, "54", 2) == 0 ||
           strcmp(err->sqlstate, "53200") == 0;
}

static bool run_batch(struct work *work, struct sql_error *err)
{
    struct expiry_cursor *cursor = work->cursor;
    struct arena arena = {0};
    struct reader in = reader_of(bytes_of(cursor->found.p + cursor->found_at, cursor->found.n - cursor->found_at));
    work->rows = ARENA_ARRAY(&arena, struct table_row, cursor->batch_rows);
    work->stays = ARENA_ARRAY(&arena, bool, cursor->batch_rows);
    for (; work->count < cursor->batch_rows && reader_left(&in) != 0; work->count++) {
        reader_u64(&in);
        work->rows[work->count].key = reader_lp(&in);
    }
    bool ok = embedded_run(work->txn, delete_batch, work, err), is_of_rows = !ok && may_come_of_a_row(err);
    if (ok) {
        pass_rows(cursor, work, work->cause);
        size_t fitting = MAX(work->count * BATCH_BYTES / MAX(work->row_bytes, 1), 1);
        cursor->batch_rows = MIN(MIN(2 * cursor->batch_rows, (size_t)BATCH_ROWS_MAX), fitting);
    } else if (is_of_rows && work->count == 1) {
        work->stays[0] = true;
        pass_rows(cursor, work, err->message);
    } else if (is_of_rows) {
        cursor->batch_rows = MAX(work->count / 4, 1);
    }
    arena_deinit(&arena);
    return ok || is_of_rows;
}

/* ---- walks ---- */

static void begin_walk(struct expiry_cursor *cursor)
{
    *cursor = (struct expiry_cursor){true, TIMESTAMP_MINUS_INFINITY, .found = cursor->found,
                                     .batch_rows = MAX(cursor->batch_rows, (size_t)FIRST_BATCH_ROWS)};
    buf_clear(&cursor->found);
}

enum expiry_outcome expiry_step(struct sql_txn *txn, struct expiry_target target, struct clock_leap leap,
                                struct expiry_cursor *cursor, struct sql_error *err)
{
    struct work work = {txn, target, leap, cursor};
    uint64_t now_ns = sql_txn_clock_ns(txn);
    bool searches = cursor->found_at == cursor->found.n;
    if (!cursor->has_begun || (searches && cursor->walk_again_ns != 0 && now_ns >= cursor->walk_again_ns))
        begin_walk(cursor);
    if (!(searches ? embedded_run(txn, search, &work, err) : run_batch(&work, err))) {
        if (searches) buf_clear(&cursor->found);
        return EXPIRY_FAILED;
    }
    if (cursor->found_at != cursor->found.n || !cursor->found_all) return EXPIRY_GOES_ON;
    if (cursor->walk_again_ns == 0)
        cursor->walk_again_ns = now_ns +
                                (cursor->stayed == 0
                                     ? 0
                                     : MIN(WALK_AGAIN_NS + cursor->stayed * WALK_AGAIN_PER_ROW_NS, WALK_AGAIN_MAX_NS));
    return EXPIRY_CAUGHT_UP;
}

void expiry_cursor_deinit(struct expiry_cursor *cursor) { buf_deinit(&cursor->found); }
