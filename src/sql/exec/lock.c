/* lock.c - locks the rows of an operator's input, and acts on what has happened to them since the scan.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Under READ COMMITTED a lock may find a newer row than the scan saw. The statement's conditions are then checked again, on that row
 * and the rows that it was joined with, and results are computed from it. That is right only if nothing else in the batch was
 * computed from the old row. Where something was, or where a row can't be followed to its new key, the statement starts again with a
 * new snapshot.
 *
 * With SKIP LOCKED the leader gets more rows than are wanted, and locks the first free ones. The others go back to the input. */
#include "sql/exec/lock.h"

#include "scalar/value/array.h"
#include "sql/catalog/txn/txn.h"
#include "sql/exec/used_columns.h"
#include "sql/storage/rows/following.h"
#include "sql/storage/rows/key_share.h"
#include "sql/storage/rows/routing.h"

enum { SPARE_CANDIDATES = 4 };

struct locked_rows {
    struct batch *batch;
    struct table_row *rows; /* of the target that was locked last */
    bool *updated;          /* for each row, and within it for each target: it is newer than the scan's */
    bool any_updated;
    struct data_choice *choice; /* not NULL: the batch has candidates, of which only some are to be locked */
};

/* Keeps these rows, with the first `width` columns of the batch. */
static void keep_locked(struct exec_operator *op, struct locked_rows *locked, size_t width, const uint32_t *rows,
                        size_t count)
{
    size_t targets = op->plan->target_count;
    if (count == locked->batch->count) return;
    for (size_t i = 0; i < count; i++) {
        locked->rows[i] = locked->rows[rows[i]];
        memmove(locked->updated + i * targets, locked->updated + rows[i] * targets, targets);
    }
    batch_gather(&op->scratch, locked->batch->columns, width, rows, count, locked->batch->columns);
    locked->batch->count = count;
}

bool lock_check_read_below(struct exec_operator *op, const struct plan_target *target, const struct table_row *row)
{
    struct sql_txn *txn = exec_txn(op);
    bool outdated = false;
    if (target->read_below != NULL &&
        !table_row_differs(txn, target->relation, row, target->read_below, &op->scratch, &outdated, exec_error(op)))
        return false;
    return !outdated || locking_start_again(txn, exec_error(op));
}

/* Decides whether a row stays in the batch. */
static bool judge_row(struct exec_operator *op, const struct plan_target *target, const struct table_row *row,
                      enum row_lock_outcome outcome, bool *out_kept)
{
    struct sql_txn *txn = exec_txn(op);
    *out_kept = row->values != NULL;
    switch (outcome) {
    case ROW_UNCHANGED:
    case ROW_NOT_LOCKED: return true;
    case ROW_UPDATED: return lock_check_read_below(op, target, row);
    case ROW_LOST: return locking_start_again(txn, exec_error(op));
    case ROW_DELETED: return true;
    case ROW_CHANGED_HERE:
        return op->plan->kind == PLAN_LOCK || table_refuse_triggered_change(txn, row->key, exec_error(op));
    }
    return true;
}

/* See catalog/objects/view_triggers.h. */
static void take_view_rows(struct exec_operator *op, size_t width, struct table_row *rows, size_t count,
                           enum row_lock_outcome *outcomes)
{
    for (size_t r = 0; r < count; r++) {
        rows[r].values = ARENA_ARRAY(&op->scratch, struct value, width + 1);
        for (size_t c = 0; c < width; c++) rows[r].values[c] = record_at(value_bytes(rows[r].key), c);
        outcomes[r] = ROW_UNCHANGED;
    }
}

/* A statement that scans for one row need not know whether it is the same one. If the row with that key passes the conditions, the
 * result is that of a statement which began a moment later. That spares the many writers of one row the reads of its versions. */
bool lock_and_follow(struct exec_operator *op, const struct plan_target *target, enum row_lock_mode mode,
                     struct table_row *rows, size_t count, enum row_lock_outcome *outcomes)
{
    struct sql_txn *txn = exec_txn(op);
    const struct plan *input = op->plan->inputs[0];
    if (target->relation->kind == OBJECT_VIEW) {
        take_view_rows(op, target_width(target), rows, count, outcomes);
        return true;
    }
    bool scans_for_one = count == 1 && input->kind == PLAN_SCAN && input->rows < 2 &&
                         op->execution->plan->subquery_count == 0;
    struct row_following how = {mode, target->wait, .reads_versions = !scans_for_one};
    bool deletes = op->plan->kind == PLAN_DELETE && mode == ROW_LOCK_EXCLUSIVE && target->wait == ROW_WAIT;
    return (deletes ? table_lock_to_delete(txn, target->relation, rows, count, columns_used_by_delete(op), &op->scratch,
                                           outcomes, exec_error(op))
                    : table_lock_rows(txn, target->relation, rows, count, mode, target->wait, &op->scratch, outcomes,
                                      exec_error(op))) &&
           table_follow_rows(txn, target->relation, rows, count, how, &op->scratch, outcomes, exec_error(op));
}

/* Leaves in the batch the rows that it has an outcome for. */
static bool lock_rows(struct exec_operator *op, const struct plan_target *target, struct locked_rows *locked,
                      enum row_lock_outcome *outcomes)
{
    struct sql_txn *txn = exec_txn(op);
    size_t count = locked->batch->count;
    if (locked->choice == NULL) return lock_and_follow(op, target, target->mode, locked->rows, count, outcomes);
    if (!table_lock_free_rows(txn, target->relation, locked->rows, count, target->mode, locked->choice, &op->scratch,
                              outcomes, exec_error(op)))
        return false;
    locked->batch->count = locked->choice->examined;
    exec_give_back(op->execution, op->plan->inputs[0], count - locked->batch->count);
    return true;
}

/* Locks one target's rows, drops those that are gone, and puts the newest values in its columns. */
static bool lock_target(struct exec_operator *op, size_t target_index, struct locked_rows *locked)
{
    const struct plan_target *target = &op->plan->targets[target_index];
    struct batch *batch = locked->batch;
    size_t count = batch->count, kept_count = 0, column_count = target_width(target);
    enum row_lock_outcome *outcomes = ARENA_ARRAY(&op->scratch, enum row_lock_outcome, count);
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, count);
    for (size_t r = 0; r < count; r++)
        locked->rows[r] = (struct table_row){value_view(batch->columns[target->key_slot][r])};
    if (!lock_rows(op, target, locked, outcomes)) return false;
    struct value *keys = batch_allocate(&op->scratch, batch->columns + target->key_slot, 1, count);
    for (size_t r = 0; r < count; r++) keys[r] = value_bytes(locked->rows[r].key);
    for (uint32_t r = 0; r < batch->count; r++) {
        bool is_kept;
        if (target->mode == ROW_LOCK_KEY_SHARE && !key_share_settle(exec_txn(op), target->relation, &locked->rows[r],
                                                                    &op->scratch, &outcomes[r], exec_error(op)))
            return false;
        if (!judge_row(op, target, &locked->rows[r], outcomes[r], &is_kept)) return false;
        if (is_kept) kept[kept_count++] = r;
        if (outcomes[r] == ROW_UPDATED)
            locked->any_updated = locked->updated[r * op->plan->target_count + target_index] = true;
    }
    keep_locked(op, locked, (size_t)target->first_slot, kept, kept_count);
    struct value *values = batch_allocate(&op->scratch, batch->columns + target->first_slot, column_count, kept_count);
    for (size_t r = 0; r < kept_count; r++) {
        struct value *row;
        if (!row_as_seen_in(exec_txn(op), target->relation, &locked->rows[r], &op->scratch, &row, exec_error(op)))
            return false;
        for (size_t c = 0; c < column_count; c++) values[c * kept_count + r] = row[c];
    }
    return true;
}

/* As in PostgreSQL, neither a ctid nor WHERE CURRENT OF may match a row that was updated during the wait. The latter compares no stamp,
 * so the conditions see the row with a key that is no row's. */
const struct value *lock_ctid_after_update(struct arena *arena, struct value key)
{
    uint8_t *longer = arena_alloc(arena, key.n + 1);
    memcpy(longer, key.p, key.n);
    longer[key.n] = 0xff;
    key = value_bytes(bytes_of(longer, key.n + 1));
    return arena_copy(arena, &key, sizeof key);
}

static bool recheck(struct exec_operator *op, struct locked_rows *locked)
{
    const struct plan *plan = op->plan;
    const struct batch *batch = locked->batch;
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, batch->count);
    size_t count = 0;
    struct batch row = {ARENA_ARRAY(&op->scratch, const struct value *, plan->width), 1};
    for (uint32_t r = 0; r < batch->count; r++) {
        const struct value *passes = NULL;
        bool updated = false;
        for (size_t c = 0; c < plan->width; c++) row.columns[c] = batch->columns[c] + r;
        for (size_t t = 0; t < plan->target_count; t++) {
            const struct value **key = &row.columns[plan->targets[t].key_slot];
            if (!locked->updated[r * plan->target_count + t]) continue;
            *key = lock_ctid_after_update(&op->scratch, **key);
            updated = true;
        }
        if (updated && !expr_eval(exec_evaluator(op), plan->filter, &row, &op->scratch, &passes)) return false;
        if (passes == NULL || value_is_true(*passes)) kept[count++] = r;
    }
    keep_locked(op, locked, plan->width, kept, count);
    return true;
}

/* A join can give a row several times, but it is changed once. The lock reports those of earlier batches. */
static bool drop_repeated_rows(struct exec_operator *op, struct locked_rows *locked)
{
    const struct plan *plan = op->plan;
    size_t all = locked->batch->count, count = 0, bucket_count = 2 * all;
    if (all < 2 || plan->inputs[0]->kind == PLAN_SCAN) return true;
    if (plan->targets[0].relation->kind == OBJECT_VIEW) return true; /* equal rows of a view are different rows */
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, all);
    const struct bytes **seen = ARENA_ARRAY(&op->scratch, const struct bytes *, bucket_count);
    for (uint32_t r = 0; r < all; r++) {
        const struct bytes *key = &locked->rows[r].key;
        size_t at = value_hash_as(REPR_BYTES, value_bytes(*key), 0) % bucket_count;
        while (seen[at] != NULL && !bytes_equal(*seen[at], *key)) at = (at + 1) % bucket_count;
        if (seen[at] == NULL) kept[count++] = r;
        seen[at] = key;
    }
    keep_locked(op, locked, plan->width, kept, count);
    return true;
}

/* How many rows SKIP LOCKED has lately had to pass over in the table, as far as this shard knows. NULL: the operator does not choose. */
static uint16_t *rows_passed_lately(struct exec_operator *op)
{
    const struct plan_target *target = op->plan->targets;
    struct sql_engine *engine = exec_txn(op)->engine;
    if (op->plan->target_count != 1 || target->wait != ROW_SKIP_LOCKED || target->relation->kind != OBJECT_TABLE)
        return NULL;
    return &engine->rows_passed[target->relation->oid % ARRAY_COUNT(engine->rows_passed)];
}

/* A row too many costs little, and a row too few another request. */
static size_t candidates_for(const struct plan *input, size_t wanted, size_t passed_lately, size_t passed)
{
    size_t spare = MAX(passed_lately + passed_lately / 4 + (passed_lately != 0 ? SPARE_CANDIDATES : 0), 8 * passed);
    return input->is_volatile || wanted >= BATCH_ROWS ? wanted : MIN(wanted + spare, BATCH_ROWS);
}

bool lock_next_rows(struct exec_operator *op, size_t wanted, struct batch *out, const struct table_row **out_rows)
{
    const struct plan *plan = op->plan;
    uint16_t *passed_lately = rows_passed_lately(op);
    size_t passed = 0;
    /* If the snapshot is taken by this very call, nothing that a client can see or delay lies between it and the lock. */
    bool skips_changed = passed_lately != NULL && !plan->inputs[0]->is_volatile &&
                         txn_snapshot_time(exec_txn(op)->data) == 0;
    for (;; arena_reset(&op->scratch)) {
        struct data_choice choice = {wanted, skips_changed};
        struct batch in;
        size_t asked = passed_lately != NULL ? candidates_for(plan->inputs[0], wanted, *passed_lately, passed) : wanted;
        if (!exec_input(op, 0, asked, &in)) return false;
        out->count = in.count;
        if (in.count == 0) return true;
        memcpy(out->columns, in.columns, plan->inputs[0]->layout.count * sizeof *in.columns);
        struct locked_rows locked = {out, ARENA_ARRAY(&op->scratch, struct table_row, in.count),
                                     ARENA_ARRAY(&op->scratch, bool, in.count * plan->target_count),
                                     .choice = passed_lately != NULL ? &choice : NULL};
        for (size_t t = 0; t < plan->target_count && out->count != 0; t++)
            if (!lock_target(op, t, &locked)) return false;
        if (locked.any_updated && plan->filter != NULL && !recheck(op, &locked)) return false;
        if (plan->kind != PLAN_LOCK && !drop_repeated_rows(op, &locked)) return false;
        if (passed_lately != NULL) {
            passed += choice.examined - out->count;
            *passed_lately = (uint16_t)MIN(MAX(passed, *passed_lately - (*passed_lately + 31u) / 32), BATCH_ROWS);
        }
        *out_rows = locked.rows;
        if (out->count != 0) return true;
    }
}

static bool lock_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    const struct table_row *rows;
    return lock_next_rows(op, wanted, out, &rows);
}

const struct operator_class lock_operator = {sizeof(struct exec_operator), NULL, lock_next};
