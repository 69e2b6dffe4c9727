/* modify.c - FOR UPDATE, UPDATE, DELETE and INSERT.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A row is locked before it is changed. Under READ COMMITTED the lock may find a newer row than the scan saw. The
 * statement's conditions are then checked again, on that row and the rows that it was joined with, and new values are
 * computed from it. If the row may have got another key, the statement starts again. */
#include "scalar/value/array.h"
#include "sql/catalog/partitions.h"
#include "sql/catalog/txn.h"
#include "sql/exec/operator.h"
#include "sql/exec/reach.h"
#include "sql/storage/across.h"
#include "sql/storage/table.h"
#include "sql/storage/triggers.h"

struct modify_state {
    struct exec_operator base;
    struct table_writer *writer;
};

static void keep_rows(struct exec_operator *op, struct batch *batch, size_t width, const uint32_t *rows, size_t count)
{
    if (count != batch->count) batch_gather(&op->scratch, batch->columns, width, rows, count, batch->columns);
    batch->count = count;
}

/* The rows that are locked, with whether each was newer than the scan's. */
struct locked_rows {
    struct table_row *rows; /* of the last target */
    bool *changed;
};

static void keep_locked(struct exec_operator *op, struct batch *batch, size_t width, struct locked_rows *locked,
                        const uint32_t *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        locked->rows[i] = locked->rows[rows[i]];
        locked->changed[i] = locked->changed[rows[i]];
    }
    keep_rows(op, batch, width, rows, count);
}

static bool fail_merged_twice(struct exec_operator *op)
{
    sql_error_set(exec_error(op), "21000", "MERGE command cannot affect row a second time");
    return sql_hint(exec_error(op), "Ensure that not more than one source row matches any one target row.");
}

/* A row that another transaction has changed may need another WHEN clause, so the statement starts again. */
static bool fail_merge(struct exec_operator *op, struct bytes key)
{
    struct sql_txn *txn = exec_evaluator(op)->txn;
    bool own;
    if (!table_row_was_changed(txn, key, &own, exec_error(op))) return false;
    return own ? fail_merged_twice(op) : sql_txn_ok(txn, ST_CONFLICT, exec_error(op));
}

/* See catalog/view_triggers.h. */
static void take_view_rows(struct exec_operator *op, size_t width, struct table_row *rows, size_t count,
                           enum row_lock_outcome *outcomes)
{
    for (size_t r = 0; r < count; r++) {
        rows[r].values = ARENA_ARRAY(&op->scratch, struct value, width + 1);
        for (size_t c = 0; c < width; c++) rows[r].values[c] = record_at(value_bytes(rows[r].key), c);
        outcomes[r] = ROW_LOCKED;
    }
}

/* Locks one target's rows, drops those that are gone, and puts the newest values in its columns. */
static bool lock_target(struct exec_operator *op, const struct plan_target *target, struct batch *batch,
                        struct locked_rows *locked)
{
    size_t count = batch->count, kept_count = 0, column_count = target->relation->column_count;
    enum row_lock_outcome *outcomes = ARENA_ARRAY(&op->scratch, enum row_lock_outcome, count);
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, count);
    for (size_t r = 0; r < count; r++)
        locked->rows[r] = (struct table_row){value_view(batch->columns[target->key_slot][r])};
    if (target->relation->kind == OBJECT_VIEW) take_view_rows(op, column_count, locked->rows, count, outcomes);
    else if (!table_lock_rows(exec_evaluator(op)->txn, target->relation, locked->rows, count, target->mode,
                              target->wait, &op->scratch, outcomes, exec_error(op)))
        return false;
    bool may_have_moved = false;
    for (uint32_t r = 0; r < count; r++) {
        if (target->of_merge && outcomes[r] != ROW_LOCKED) return fail_merge(op, locked->rows[r].key);
        locked->changed[r] |= outcomes[r] == ROW_CHANGED;
        may_have_moved |= outcomes[r] != ROW_LOCKED && target->wait != ROW_SKIP_LOCKED;
        if (outcomes[r] != ROW_GONE) kept[kept_count++] = r;
    }
    if (may_have_moved && !table_check_keys_kept(exec_evaluator(op)->txn, target->relation, exec_error(op)))
        return false;
    keep_locked(op, batch, (size_t)target->first_slot, locked, kept, kept_count);
    struct value *values = batch_allocate(&op->scratch, batch->columns + target->first_slot, column_count, kept_count);
    for (size_t r = 0; r < kept_count; r++)
        for (size_t c = 0; c < column_count; c++) values[c * kept_count + r] = locked->rows[r].values[c];
    return true;
}

static bool recheck(struct exec_operator *op, struct batch *batch, struct locked_rows *locked)
{
    size_t width = op->plan->width, count = 0, r = 0;
    while (r < batch->count && !locked->changed[r]) r++;
    if (r == batch->count || op->plan->filter == NULL) return true;
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, batch->count);
    struct batch row = {ARENA_ARRAY(&op->scratch, const struct value *, width), 1};
    for (r = 0; r < batch->count; r++) {
        const struct value *passes = NULL;
        for (size_t c = 0; c < width; c++) row.columns[c] = batch->columns[c] + r;
        if (locked->changed[r] && !expr_eval(exec_evaluator(op), op->plan->filter, &row, &op->scratch, &passes))
            return false;
        if (passes == NULL || value_is_true(*passes)) kept[count++] = (uint32_t)r;
    }
    keep_locked(op, batch, width, locked, kept, count);
    return true;
}

/* A join can give a row several times, but it is changed once. Storage knows those of earlier batches. */
static void drop_repeated_rows(struct exec_operator *op, struct batch *batch, struct locked_rows *locked)
{
    size_t count = 0, bucket_count = 2 * batch->count;
    if (op->plan->targets[0].relation->kind == OBJECT_VIEW) return; /* equal rows of a view are different rows */
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, batch->count);
    const struct bytes **seen = ARENA_ARRAY(&op->scratch, const struct bytes *, bucket_count);
    for (uint32_t r = 0; r < batch->count; r++) {
        const struct bytes *key = &locked->rows[r].key;
        size_t at = value_hash_as(REPR_BYTES, value_bytes(*key), 0) % bucket_count;
        while (seen[at] != NULL && !bytes_equal(*seen[at], *key)) at = (at + 1) % bucket_count;
        if (seen[at] == NULL) kept[count++] = r;
        seen[at] = key;
    }
    keep_locked(op, batch, op->plan->width, locked, kept, count);
}

/* The next rows of the input that are locked and still qualify; none at the end. */
static bool next_locked(struct exec_operator *op, size_t wanted, struct batch *out, struct locked_rows *locked)
{
    const struct plan *plan = op->plan;
    for (;; arena_reset(&op->scratch)) {
        struct batch in;
        if (!exec_input(op, 0, wanted, &in)) return false;
        out->count = in.count;
        if (in.count == 0) return true;
        memcpy(out->columns, in.columns, plan->inputs[0]->layout.count * sizeof *in.columns);
        *locked = (struct locked_rows){ARENA_ARRAY(&op->scratch, struct table_row, in.count),
                                       ARENA_ARRAY(&op->scratch, bool, in.count)};
        for (size_t t = 0; t < plan->target_count && out->count != 0; t++)
            if (!lock_target(op, &plan->targets[t], out, locked)) return false;
        if (!recheck(op, out, locked)) return false;
        if (plan->targets[0].of_merge) drop_repeated_rows(op, out, locked);
        if (plan->targets[0].of_merge && out->count < in.count) return fail_merged_twice(op);
        if (out->count != 0) return true;
    }
}

static bool lock_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct locked_rows locked;
    return next_locked(op, wanted, out, &locked);
}

const struct operator_class lock_operator = {sizeof(struct exec_operator), NULL, lock_next};

/* ---- changes ---- */

static bool modify_start(struct exec_operator *op)
{
    struct modify_state *state = (struct modify_state *)op;
    ASSERT(state->writer == NULL); /* a change runs once */
    struct sql_txn *txn = exec_evaluator(op)->txn;
    const struct plan *plan = op->plan;
    const struct plan_target *target = &plan->targets[0];
    unsigned event = plan->kind == PLAN_INSERT   ? TRIGGER_INSERT
                     : plan->kind == PLAN_UPDATE ? TRIGGER_UPDATE
                                                 : TRIGGER_DELETE;
    if (!table_writer_open_authorized(txn, target->relation, &state->writer, exec_error(op))) return false;
    writer_set_random_column(state->writer, reach_random_column(txn, plan));
    return triggers_begin(txn, target->relation, event, target->assigned, exec_error(op)) &&
           (plan->on_conflict != CONFLICT_UPDATE ||
            triggers_begin(txn, target->relation, TRIGGER_UPDATE, target->assigned, exec_error(op)));
}

static void modify_close(struct exec_operator *op) { table_writer_close(((struct modify_state *)op)->writer); }

static void count_changes(struct exec_operator *op, size_t count)
{
    if (op->plan == op->execution->counted_change || op->plan->targets[0].of_merge)
        op->execution->rows_changed += count;
}

/* Puts a row that was just written into the columns of a batch. What storage computed is valid only until its next
 * call, so it is copied: generated columns, and all that the triggers of a row's new partition have returned. */
static void give_written(struct exec_operator *op, const struct value *row, struct value *columns, size_t stride,
                         size_t at)
{
    const struct relation *relation = op->plan->targets[0].relation;
    bool may_have_moved = relation_is_partitioned(relation);
    for (size_t c = 0; c < relation->column_count; c++) {
        bool is_borrowed = may_have_moved || relation->columns[c].generated_sql != NULL;
        columns[c * stride + at] = is_borrowed ? value_copy(&op->scratch, row[c]) : row[c];
    }
}

/* An update that changes a unique key waits for FOR KEY SHARE, as a delete does. `computed` has the new values. */
static bool lock_changed_keys(struct exec_operator *op, const struct table_row *rows, const struct value **computed,
                              size_t count)
{
    const struct relation *relation = op->plan->targets[0].relation;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, relation->column_count);
    struct table_row *changing = ARENA_ARRAY(&op->scratch, struct table_row, count);
    size_t changing_count = 0;
    for (size_t r = 0; r < count; r++) {
        batch_read_row(computed, relation->column_count, r, row);
        if (table_update_changes_key(relation, rows[r].values, row)) changing[changing_count++] = rows[r];
    }
    return changing_count == 0 ||
           table_lock_rows(exec_evaluator(op)->txn, relation, changing, changing_count, ROW_LOCK_EXCLUSIVE, ROW_WAIT,
                           &op->scratch, ARENA_ARRAY(&op->scratch, enum row_lock_outcome, changing_count),
                           exec_error(op));
}

/* Changes the rows one by one, as each trigger must see the rows before it. Those that triggers skip leave the batch. */
static bool change_with_triggers(struct exec_operator *op, struct batch *batch, struct locked_rows *locked)
{
    struct table_writer *writer = ((struct modify_state *)op)->writer;
    const struct plan *plan = op->plan;
    size_t width = plan->exprs.count, count = 0;
    const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width);
    struct value *row = plan->kind == PLAN_UPDATE ? ARENA_ARRAY(&op->scratch, struct value, width + 1) : NULL;
    bool row_by_row = op->execution->row_by_row;
    struct batch one = {ARENA_ARRAY(&op->scratch, const struct value *, plan->width), 1};
    const struct value **input = arena_copy(&op->scratch, batch->columns, plan->width * sizeof *input);
    if (!row_by_row && !expr_eval_all(exec_evaluator(op), plan->exprs.items, width, batch, &op->scratch, computed))
        return false;
    struct value *written = batch_allocate(&op->scratch, batch->columns + plan->targets[0].first_slot, width,
                                           batch->count);
    uint32_t *kept_rows = ARENA_ARRAY(&op->scratch, uint32_t, batch->count);
    const struct value **columns = ARENA_ARRAY(&op->scratch, const struct value *, width);
    for (size_t c = 0; c < width; c++) columns[c] = &row[c];
    for (uint32_t r = 0; r < batch->count; r++) {
        const struct table_row *old = &locked->rows[r];
        bool kept;
        for (size_t c = 0; row_by_row && c < plan->width; c++) one.columns[c] = input[c] != NULL ? input[c] + r : NULL;
        if (row_by_row && !expr_eval_all(exec_evaluator(op), plan->exprs.items, width, &one, &op->scratch, computed))
            return false;
        batch_read_row(computed, width, row_by_row ? 0 : r, row);
        if (!table_fire_before(writer, old, row, &op->scratch, &kept, exec_error(op))) return false;
        if (!kept) continue;
        if (row == NULL ? !table_delete(writer, old, exec_error(op))
                        : !lock_changed_keys(op, old, columns, 1) || !table_update(writer, old, row, exec_error(op)))
            return false;
        if (row != NULL) give_written(op, row, written, batch->count, r);
        kept_rows[count++] = r;
    }
    keep_rows(op, batch, plan->width, kept_rows, count);
    count_changes(op, count);
    return true;
}

static bool next_with_triggers(struct exec_operator *op, size_t wanted, struct batch *out)
{
    /* A volatile routine in WHERE or RETURNING sees the changes of the rows before its own, and of no later ones. */
    if (!op->execution->row_by_row) wanted = BATCH_ROWS;
    else if (op->plan->inputs[0]->is_volatile) wanted = 1;
    for (;; arena_reset(&op->scratch)) {
        struct locked_rows locked;
        if (!next_locked(op, wanted, out, &locked)) return false;
        if (out->count == 0) return table_writer_finish(((struct modify_state *)op)->writer, exec_error(op));
        if (out->count > 1 && op->plan->inputs[0]->kind != PLAN_SCAN) drop_repeated_rows(op, out, &locked);
        if (!change_with_triggers(op, out, &locked)) return false;
        if (out->count != 0) return true;
    }
}

static bool change_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct table_writer *writer = ((struct modify_state *)op)->writer;
    const struct plan *plan = op->plan;
    struct locked_rows locked;
    if (op->execution->row_by_row || plan->targets[0].relation->trigger_count > 0 ||
        relation_is_partitioned(plan->targets[0].relation))
        return next_with_triggers(op, wanted, out);
    if (!next_locked(op, BATCH_ROWS, out, &locked)) return false;
    if (out->count == 0) return table_writer_finish(writer, exec_error(op));
    if (out->count > 1 && plan->inputs[0]->kind != PLAN_SCAN) drop_repeated_rows(op, out, &locked);
    count_changes(op, out->count);
    if (plan->kind == PLAN_DELETE) {
        for (size_t r = 0; r < out->count; r++)
            if (!table_delete(writer, &locked.rows[r], exec_error(op))) return false;
        return true;
    }
    size_t width = plan->exprs.count;
    const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width);
    if (!expr_eval_all(exec_evaluator(op), plan->exprs.items, width, out, &op->scratch, computed)) return false;
    if (!lock_changed_keys(op, locked.rows, computed, out->count)) return false;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, width);
    struct value *written = batch_allocate(&op->scratch, out->columns + plan->targets[0].first_slot, width, out->count);
    for (size_t r = 0; r < out->count; r++) {
        batch_read_row(computed, width, r, row);
        if (!table_update(writer, &locked.rows[r], row, exec_error(op))) return false;
        give_written(op, row, written, out->count, r);
    }
    return true;
}

const struct operator_class change_operator = {sizeof(struct modify_state), modify_start, change_next, modify_close};

/* ON CONFLICT DO UPDATE. `row` is the one that was to be inserted, and becomes the updated one. */
static bool update_conflicting(struct exec_operator *op, const struct table_row *existing, struct value *row,
                               bool *out_written)
{
    const struct plan *plan = op->plan;
    size_t width = plan->targets[0].relation->column_count, first = (size_t)plan->targets[0].first_slot;
    const struct value *excluded = arena_copy(&op->scratch, row, width * sizeof *row), *passes = NULL;
    struct batch both = {ARENA_ARRAY(&op->scratch, const struct value *, plan->width), 1};
    for (size_t c = 0; c < width; c++) {
        both.columns[first + c] = &existing->values[c];
        both.columns[first + width + c] = &excluded[c];
    }
    if (plan->filter != NULL && !expr_eval(exec_evaluator(op), plan->filter, &both, &op->scratch, &passes))
        return false;
    *out_written = passes == NULL || value_is_true(*passes);
    if (!*out_written) return true;
    const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width);
    if (!expr_eval_all(exec_evaluator(op), plan->exprs.items + width, width, &both, &op->scratch, computed))
        return false;
    for (size_t c = 0; c < width; c++) row[c] = value_copy(&op->scratch, computed[c][0]);
    struct table_writer *writer = ((struct modify_state *)op)->writer;
    if (!table_fire_before(writer, existing, row, &op->scratch, out_written, exec_error(op))) return false;
    for (size_t c = 0; c < width; c++) computed[c] = &row[c];
    return !*out_written ||
           (lock_changed_keys(op, existing, computed, 1) && table_update(writer, existing, row, exec_error(op)));
}

static bool insert_row(struct exec_operator *op, struct value *row, bool *out_written, bool *out_updated)
{
    struct table_writer *writer = ((struct modify_state *)op)->writer;
    const struct plan *plan = op->plan;
    struct table_row existing = {0};
    if (!table_fire_before(writer, NULL, row, &op->scratch, out_written, exec_error(op))) return false;
    if (!*out_written) return true;
    if (plan->on_conflict != CONFLICT_ERROR &&
        !table_find_conflict(writer, row, plan->arbiters, plan->arbiter_count, plan->on_conflict == CONFLICT_UPDATE,
                             &op->scratch, &existing, exec_error(op)))
        return false;
    *out_written = existing.values == NULL;
    *out_updated = existing.values != NULL;
    if (existing.values == NULL) return table_insert(writer, row, exec_error(op));
    return plan->on_conflict == CONFLICT_NOTHING || update_conflicting(op, &existing, row, out_written);
}

/* RETURNING sees only the stored row, so the input's columns are not passed on. */
static bool insert_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    const struct plan *plan = op->plan;
    size_t width = plan->targets[0].relation->column_count;
    while (out->count == 0) {
        struct batch in;
        arena_reset(&op->scratch);
        if (!exec_input(op, 0, op->execution->row_by_row ? 1 : BATCH_ROWS, &in)) return false;
        if (in.count == 0) return table_writer_finish(((struct modify_state *)op)->writer, exec_error(op));
        const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width);
        if (!expr_eval_all(exec_evaluator(op), plan->exprs.items, width, &in, &op->scratch, computed)) return false;
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, width);
        struct value *written = batch_allocate(&op->scratch, out->columns + plan->targets[0].first_slot, width,
                                               in.count);
        struct value *xmax = plan->on_conflict == CONFLICT_UPDATE
                                 ? batch_allocate(&op->scratch, out->columns + plan->targets[0].first_slot + 2 * width,
                                                  1, in.count)
                                 : NULL;
        for (size_t r = 0; r < in.count; r++) {
            bool was_written, updated = false;
            batch_read_row(computed, width, r, row);
            if (!insert_row(op, row, &was_written, &updated) || !evaluator_work(exec_evaluator(op), 16)) return false;
            if (was_written && xmax != NULL) xmax[out->count] = value_int(updated);
            if (was_written) give_written(op, row, written, in.count, out->count++);
        }
    }
    count_changes(op, out->count);
    return true;
}

const struct operator_class insert_operator = {sizeof(struct modify_state), modify_start, insert_next, modify_close};
