/* modify.c - INSERT, UPDATE, DELETE and MERGE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * These operators compute new rows, and give each to table_change_row (storage/write/row_change.h), which does all the rest. */
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/txn/txn.h"
#include "sql/exec/lock.h"
#include "sql/exec/reach.h"
#include "sql/storage/constraints/across.h"
#include "sql/storage/rows/routing.h"
#include "sql/storage/rows/row_stamp.h"
#include "sql/storage/storage.h"
#include "sql/storage/write/row_change.h"

/* One of the target's requirements, as storage calls it. */
struct plan_condition {
    struct row_condition base;
    struct modify_state *state;
    const struct expr *expr;
};

struct modify_state {
    struct exec_operator base;
    struct table_writer *writer;
    struct plan_condition insert_policy, update_policy, check_option;
    struct batch judged;  /* the one row that those are computed on */
    struct value stamp;   /* of the rows that it writes */
    int stamp_slot;       /* -1: the plan has none */
    bool counts_progress; /* by the rows that it gets */
};

static int stamp_slot_of(const struct plan *plan)
{
    const struct plan_target *target = &plan->targets[0];
    size_t width = target->relation->column_count,
           before = plan->on_conflict == CONFLICT_UPDATE ? 2 * width + 1 : width;
    size_t all = plan->kind == PLAN_INSERT ? plan->produces.count : target_width(target);
    return all > before ? target->first_slot + (int)before : -1;
}

static void show_stamp(struct modify_state *state, struct batch *written)
{
    if (state->stamp_slot < 0) return;
    struct value *stamps = batch_allocate(&state->base.scratch, written->columns + state->stamp_slot, 1,
                                          written->count);
    for (size_t r = 0; r < written->count; r++) stamps[r] = state->stamp;
}

static bool require_of_row(const struct row_condition *base, const struct value *row, struct sql_error *err)
{
    const struct plan_condition *condition = (const struct plan_condition *)base;
    struct modify_state *state = condition->state;
    struct exec_operator *op = &state->base;
    const struct plan_target *target = &op->plan->targets[0];
    const struct value *holds; /* or else it has raised its error */
    ASSERT(err == exec_error(op));
    for (size_t c = 0; c < target->relation->column_count; c++)
        state->judged.columns[(size_t)target->first_slot + c] = &row[c];
    return expr_eval(exec_evaluator(op), condition->expr, &state->judged, &op->scratch, &holds);
}

static const struct row_condition *condition_of(const struct plan_condition *condition)
{
    return condition->expr != NULL ? &condition->base : NULL;
}

static struct row_change change_of(struct modify_state *state, const struct table_row *old, struct value *values)
{
    return (struct row_change){old,
                               values,
                               &state->base.scratch,
                               old != NULL ? state->base.plan->targets[0].assigned : NULL,
                               condition_of(old != NULL ? &state->update_policy : &state->insert_policy),
                               condition_of(&state->check_option)};
}

/* A change that reads a whole table counts the rows of its scan, whose total needs no guess about its conditions. Storage counts those
 * of an INSERT that passes its writes on in batches. */
static void begin_progress(struct modify_state *state)
{
    const struct plan *plan = state->base.plan, *input = plan->inputs[0];
    struct execution *execution = state->base.execution;
    struct sql_txn *txn = execution_txn(execution);
    if (plan != execution->counted_change || execution->plan->point || txn->storage->suspended != 0) return;
    if (!txn->storage->streaming) {
        enum progress_command command = plan->targets[0].of_merge   ? PROGRESS_MERGE
                                        : plan->kind == PLAN_INSERT ? PROGRESS_INSERT
                                        : plan->kind == PLAN_UPDATE ? PROGRESS_UPDATE
                                                                    : PROGRESS_DELETE;
        progress_begin(txn, command, plan->targets[0].relation, NULL);
        state->counts_progress = !scan_count_progress(execution, input);
        if (!state->counts_progress) progress_expect_table(txn, input->scan->relation);
    }
    progress_expect_rows(txn, txn->storage->streaming || state->counts_progress ? input->rows : 0);
}

static bool modify_start(struct exec_operator *op)
{
    struct modify_state *state = (struct modify_state *)op;
    ASSERT(state->writer == NULL); /* a change runs once */
    struct sql_txn *txn = exec_txn(op);
    const struct plan *plan = op->plan;
    const struct plan_target *target = &plan->targets[0];
    unsigned events = target->of_merge ? target->merge_events
                      : plan->kind == PLAN_INSERT
                          ? TRIGGER_INSERT | (plan->on_conflict == CONFLICT_UPDATE ? TRIGGER_UPDATE : 0)
                      : plan->kind == PLAN_UPDATE ? TRIGGER_UPDATE
                                                  : TRIGGER_DELETE;
    state->insert_policy = (struct plan_condition){{require_of_row}, state, target->insert_policy};
    state->update_policy = (struct plan_condition){{require_of_row}, state, target->update_policy};
    state->check_option = (struct plan_condition){{require_of_row}, state, target->check_option};
    state->judged = (struct batch){ARENA_ARRAY(op->execution->arena, const struct value *, plan->width), 1};
    if (!table_writer_open_authorized(txn, target->relation, &state->writer, exec_error(op))) return false;
    state->stamp = row_stamp_value(table_writer_stamp(state->writer));
    state->stamp_slot = stamp_slot_of(plan);
    if (state->stamp_slot >= 0) state->judged.columns[state->stamp_slot] = &state->stamp;
    table_writer_skip(state->writer, ROW_STEP_NULLS_OF_DOMAINS);
    begin_progress(state);
    writer_set_random_column(state->writer, reach_random_column(txn, plan));
    return table_writer_begin(state->writer, events, target->assigned, exec_error(op));
}

static void modify_close(struct exec_operator *op) { table_writer_close(((struct modify_state *)op)->writer); }

static void count_changes(struct exec_operator *op, size_t count)
{
    if (op->plan == op->execution->counted_change) op->execution->rows_changed += count;
    if (((struct modify_state *)op)->counts_progress) progress_count_rows(exec_txn(op), count);
}

/* ---- MERGE ---- */

/* A batch of joined rows. The target's columns hold the locked rows, and NULL where there is none. */
struct merged_rows {
    struct batch batch;
    struct table_row *rows;
    enum row_lock_outcome *outcomes;
    struct value *keys, *chosen, *own; /* columns of the batch; `own` are all of the target's */
};

static const struct expr *merge_expr(const struct plan *plan, enum merge_expr which)
{
    return plan->exprs.items[plan->targets[0].relation->column_count + which];
}

static unsigned event_in(struct value event) { return event.null ? 0 : (unsigned)event.i; }

static bool show_locked_row(struct exec_operator *op, struct merged_rows *merged, size_t r)
{
    const struct table_row *row = &merged->rows[r];
    const struct relation *table = op->plan->targets[0].relation;
    struct value *values;
    if (!row_as_seen_in(exec_txn(op), table, row, &op->scratch, &values, exec_error(op))) return false;
    merged->keys[r] = row->values != NULL ? value_bytes(row->key) : value_null();
    for (size_t c = 0; c < target_width(op->plan->targets); c++)
        merged->own[c * merged->batch.count + r] = values != NULL ? values[c] : value_null();
    return true;
}

/* Locks the rows that have this event. */
static bool lock_merged(struct exec_operator *op, struct merged_rows *merged, const struct value *events,
                        unsigned event)
{
    size_t all = merged->batch.count, count = 0;
    struct table_row *rows = ARENA_ARRAY(&op->scratch, struct table_row, all);
    enum row_lock_outcome *outcomes = ARENA_ARRAY(&op->scratch, enum row_lock_outcome, all);
    for (size_t r = 0; r < all; r++)
        if (event_in(events[r]) == event) rows[count++].key = value_view(merged->keys[r]);
    if (count != 0 &&
        !lock_and_follow(op, op->plan->targets, event == TRIGGER_DELETE ? ROW_LOCK_EXCLUSIVE : ROW_LOCK_UPDATE, rows,
                         count, outcomes))
        return false;
    for (size_t r = 0, at = 0; r < all; r++) {
        if (event_in(events[r]) != event) continue;
        merged->rows[r] = rows[at];
        merged->outcomes[r] = outcomes[at++];
        if (!show_locked_row(op, merged, r)) return false;
    }
    return true;
}

static struct batch one_row_of(struct exec_operator *op, const struct batch *batch, size_t r)
{
    struct batch one = {ARENA_ARRAY(&op->scratch, const struct value *, op->plan->width), 1};
    for (size_t c = 0; c < op->plan->width; c++) one.columns[c] = batch->columns[c] + r;
    return one;
}

/* For a row that another transaction has changed. If it is gone, or no longer matches, a clause for NOT MATCHED applies. */
static bool choose_again(struct exec_operator *op, struct merged_rows *merged, size_t r)
{
    const struct plan *plan = op->plan;
    struct batch one = one_row_of(op, &merged->batch, r);
    struct table_row *row = &merged->rows[r];
    const struct value *result;
    if (row->values != NULL) {
        merged->keys[r] = *lock_ctid_after_update(&op->scratch, merged->keys[r]);
        if (!expr_eval(exec_evaluator(op), plan->filter, &one, &op->scratch, &result)) return false;
        if (!value_is_true(*result)) row->values = NULL;
        if (!show_locked_row(op, merged, r)) return false;
    }
    if (!expr_eval(exec_evaluator(op), merge_expr(plan, MERGE_CHOICE), &one, &op->scratch, &result)) return false;
    merged->chosen[r] = *result;
    if (!expr_eval(exec_evaluator(op), merge_expr(plan, MERGE_EVENT), &one, &op->scratch, &result)) return false;
    return event_in(*result) != TRIGGER_DELETE ||
           table_lock_rows(exec_txn(op), plan->targets[0].relation, row, 1, ROW_LOCK_EXCLUSIVE, ROW_WAIT, &op->scratch,
                           &merged->outcomes[r], exec_error(op));
}

static bool fail_merged_twice(struct exec_operator *op, struct bytes key)
{
    if (!table_refuse_triggered_change(exec_txn(op), key, exec_error(op))) return false;
    sql_error_set(exec_error(op), "21000", "MERGE command cannot affect row a second time");
    return sql_hint(exec_error(op), "Ensure that not more than one source row matches any one target row.");
}

static bool settle_merged_row(struct exec_operator *op, struct merged_rows *merged, size_t r)
{
    switch (merged->outcomes[r]) {
    case ROW_UNCHANGED: break;
    case ROW_UPDATED:
        return lock_check_read_below(op, op->plan->targets, &merged->rows[r]) && choose_again(op, merged, r);
    case ROW_DELETED: return choose_again(op, merged, r);
    case ROW_LOST: return locking_start_again(exec_txn(op), exec_error(op));
    case ROW_CHANGED_HERE: return fail_merged_twice(op, merged->rows[r].key);
    case ROW_NOT_LOCKED: ASSERT(!"a MERGE waits for its rows");
    }
    return true;
}

static bool lock_merged_batch(struct exec_operator *op, const struct batch *in, struct merged_rows *out)
{
    const struct plan *plan = op->plan;
    const struct plan_target *target = &plan->targets[0];
    size_t count = in->count, chosen_slot = (size_t)merge_expr(plan, MERGE_CHOSEN)->slot;
    const struct value **columns = ARENA_ARRAY(&op->scratch, const struct value *, plan->width), *events;
    memcpy(columns, in->columns, plan->inputs[0]->layout.count * sizeof *columns);
    *out = (struct merged_rows){
        {columns, count},
        ARENA_ARRAY(&op->scratch, struct table_row, count),
        ARENA_ARRAY(&op->scratch, enum row_lock_outcome, count),
        arena_copy(&op->scratch, columns[target->key_slot], count * sizeof(struct value)),
        arena_copy(&op->scratch, columns[chosen_slot], count * sizeof(struct value)),
        batch_allocate(&op->scratch, columns + target->first_slot, target_width(target), count)};
    columns[target->key_slot] = out->keys;
    columns[chosen_slot] = out->chosen;
    for (size_t i = 0; i < target_width(target) * count; i++) out->own[i] = value_null();
    if (!expr_eval(exec_evaluator(op), merge_expr(plan, MERGE_EVENT), &out->batch, &op->scratch, &events) ||
        !lock_merged(op, out, events, TRIGGER_UPDATE) || !lock_merged(op, out, events, TRIGGER_DELETE))
        return false;
    for (size_t r = 0; r < count; r++)
        if (!settle_merged_row(op, out, r)) return false;
    return true;
}

static bool check_merged_once(struct exec_operator *op, const struct table_row *old)
{
    bool was_changed;
    if (op->plan->targets[0].relation->kind == OBJECT_VIEW) return true; /* equal rows of a view are different rows */
    return table_row_was_changed(exec_txn(op), old->key, &was_changed, exec_error(op)) &&
           (!was_changed || fail_merged_twice(op, old->key));
}

/* RETURNING sees the new row, or else the deleted one. */
static void show_new_row(struct modify_state *state, const struct merged_rows *merged, size_t r,
                         const struct value *row)
{
    size_t width = state->base.plan->targets[0].relation->column_count;
    for (size_t c = 0; c < width; c++) merged->own[c * merged->batch.count + r] = row[c];
    if (state->stamp_slot >= 0) merged->own[width * merged->batch.count + r] = state->stamp;
}

/* Changes the rows in the order of the join, whatever is done to each. Gives those that were written. */
static bool merge_batch(struct modify_state *state, const struct merged_rows *merged, struct batch *out)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    size_t width = plan->targets[0].relation->column_count;
    const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width), *events;
    struct value *row = ARENA_ARRAY(&op->scratch, struct value, width + 1);
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, merged->batch.count);
    if (!expr_eval(exec_evaluator(op), merge_expr(plan, MERGE_EVENT), &merged->batch, &op->scratch, &events) ||
        !expr_eval_all(exec_evaluator(op), plan->exprs.items, width, &merged->batch, &op->scratch, computed))
        return false;
    for (uint32_t r = 0; r < merged->batch.count; r++) {
        unsigned event = event_in(events[r]);
        const struct table_row *old = event != TRIGGER_INSERT ? &merged->rows[r] : NULL;
        if (event == 0) continue;
        if (old != NULL && !check_merged_once(op, old)) return false;
        batch_read_row(computed, width, r, row);
        state->judged.columns[plan->targets[0].key_slot] = &merged->keys[r];
        struct row_change change = change_of(state, old, event != TRIGGER_DELETE ? row : NULL);
        if (!table_change_row(state->writer, &change, exec_error(op)) || !evaluator_work(exec_evaluator(op), 16))
            return false;
        if (!row_was_written(&change)) continue;
        if (event != TRIGGER_DELETE) show_new_row(state, merged, r, row);
        kept[out->count++] = r;
    }
    batch_gather(&op->scratch, merged->batch.columns, plan->width, kept, out->count, out->columns);
    count_changes(op, out->count);
    return true;
}

static bool merge_next(struct modify_state *state, struct batch *out)
{
    struct exec_operator *op = &state->base;
    for (out->count = 0;; arena_reset(&op->scratch)) {
        struct batch in;
        struct merged_rows merged;
        if (!exec_input(op, 0, op->execution->row_by_row ? 1 : BATCH_ROWS, &in)) return false;
        if (in.count == 0) return table_writer_finish(state->writer, exec_error(op));
        if (!lock_merged_batch(op, &in, &merged) || !merge_batch(state, &merged, out)) return false;
        if (out->count != 0) return true;
    }
}

/* ---- UPDATE and DELETE ---- */

/* Changes the batch's rows in order. The new rows replace the old ones in it, and skipped rows leave it. */
static bool change_batch(struct modify_state *state, struct batch *batch, const struct table_row *old_rows)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    const struct plan_target *target = &plan->targets[0];
    size_t width = plan->exprs.count, count = 0;
    bool row_by_row = op->execution->row_by_row;
    const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width);
    if (!row_by_row && !expr_eval_all(exec_evaluator(op), plan->exprs.items, width, batch, &op->scratch, computed))
        return false;
    const struct value **input = arena_copy(&op->scratch, batch->columns, plan->width * sizeof *input);
    struct batch one = {ARENA_ARRAY(&op->scratch, const struct value *, plan->width), 1};
    struct value *row = plan->kind == PLAN_UPDATE ? ARENA_ARRAY(&op->scratch, struct value, width + 1) : NULL;
    struct value *written = batch_allocate(&op->scratch, batch->columns + target->first_slot, width, batch->count);
    uint32_t *kept = ARENA_ARRAY(&op->scratch, uint32_t, batch->count);
    for (uint32_t r = 0; r < batch->count; r++) {
        for (size_t c = 0; row_by_row && c < plan->width; c++) one.columns[c] = input[c] != NULL ? input[c] + r : NULL;
        if (row_by_row && !expr_eval_all(exec_evaluator(op), plan->exprs.items, width, &one, &op->scratch, computed))
            return false;
        if (row != NULL) batch_read_row(computed, width, row_by_row ? 0 : r, row);
        state->judged.columns[target->key_slot] = input[target->key_slot] + r;
        struct row_change change = change_of(state, &old_rows[r], row);
        if (!table_change_row(state->writer, &change, exec_error(op))) return false;
        if (!row_was_written(&change)) continue;
        for (size_t c = 0; row != NULL && c < width; c++) written[c * batch->count + r] = row[c];
        kept[count++] = r;
    }
    if (count != batch->count) batch_gather(&op->scratch, batch->columns, plan->width, kept, count, batch->columns);
    batch->count = count;
    if (row != NULL) show_stamp(state, batch);
    return true;
}

static bool change_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct modify_state *state = (struct modify_state *)op;
    if (op->plan->targets[0].of_merge) return merge_next(state, out);
    /* A volatile routine in WHERE or RETURNING sees the changes of the rows before its own, and of no later ones. */
    if (!op->execution->row_by_row) wanted = BATCH_ROWS;
    else if (op->plan->inputs[0]->is_volatile) wanted = 1;
    for (;; arena_reset(&op->scratch)) {
        const struct table_row *old_rows;
        if (!lock_next_rows(op, wanted, out, &old_rows)) return false;
        if (out->count == 0) return table_writer_finish(state->writer, exec_error(op));
        if (!change_batch(state, out, old_rows)) return false;
        count_changes(op, out->count);
        if (out->count != 0) return true;
    }
}

const struct operator_class change_operator = {sizeof(struct modify_state), modify_start, change_next, modify_close};

/* ---- INSERT ---- */

/* ON CONFLICT DO UPDATE. `row` is the one that was to be inserted, and becomes the updated one. */
static bool update_conflicting(struct modify_state *state, const struct table_row *existing, struct value *row,
                               bool *out_written)
{
    struct exec_operator *op = &state->base;
    const struct plan *plan = op->plan;
    size_t width = plan->targets[0].relation->column_count, first = (size_t)plan->targets[0].first_slot;
    const struct value *excluded = arena_copy(&op->scratch, row, width * sizeof *row), *passes = NULL;
    struct batch both = {ARENA_ARRAY(&op->scratch, const struct value *, plan->width), 1};
    for (size_t c = 0; c < width; c++) {
        both.columns[first + c] = &existing->values[c];
        both.columns[first + width + c] = &excluded[c];
    }
    if (state->stamp_slot >= 0) both.columns[state->stamp_slot] = &existing->values[width];
    if (plan->filter != NULL && !expr_eval(exec_evaluator(op), plan->filter, &both, &op->scratch, &passes))
        return false;
    if (passes != NULL && !value_is_true(*passes)) return true;
    const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width);
    if (!expr_eval_all(exec_evaluator(op), plan->exprs.items + width, width, &both, &op->scratch, computed))
        return false;
    for (size_t c = 0; c < width; c++) row[c] = value_copy(&op->scratch, computed[c][0]);
    struct row_change change = change_of(state, existing, row);
    if (!table_change_row(state->writer, &change, exec_error(op))) return false;
    *out_written = row_was_written(&change);
    return true;
}

static struct conflict_probe probe_of(const struct plan *plan)
{
    return (struct conflict_probe){plan->arbiters, plan->arbiter_count, plan->on_conflict == CONFLICT_UPDATE};
}

static bool insert_row(struct modify_state *state, struct value *row, bool *out_written, bool *out_updated)
{
    const struct plan *plan = state->base.plan;
    struct conflict_probe probe = probe_of(plan);
    struct row_change change = change_of(state, NULL, row);
    if (plan->on_conflict != CONFLICT_ERROR) change.probe = &probe;
    if (!table_change_row(state->writer, &change, exec_error(&state->base))) return false;
    *out_written = row_was_written(&change);
    *out_updated = change.outcome == ROW_CONFLICTS && probe.for_update;
    return !*out_updated || update_conflicting(state, &change.conflicting, row, out_written);
}

/* RETURNING sees only the stored row, so the input's columns are not passed on. */
static bool insert_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct modify_state *state = (struct modify_state *)op;
    const struct plan *plan = op->plan;
    size_t width = plan->targets[0].relation->column_count;
    const struct value **own_columns = out->columns + plan->targets[0].first_slot;
    while (out->count == 0) {
        struct batch in;
        arena_reset(&op->scratch);
        if (!exec_input(op, 0, op->execution->row_by_row ? 1 : BATCH_ROWS, &in)) return false;
        if (in.count == 0) return table_writer_finish(state->writer, exec_error(op));
        const struct value **computed = ARENA_ARRAY(&op->scratch, const struct value *, width);
        if (!expr_eval_all(exec_evaluator(op), plan->exprs.items, width, &in, &op->scratch, computed)) return false;
        struct conflict_probe probe = probe_of(plan);
        struct value *row = ARENA_ARRAY(&op->scratch, struct value, width + 1);
        struct value *written = batch_allocate(&op->scratch, own_columns, width, in.count);
        struct value *xmax = plan->on_conflict == CONFLICT_UPDATE
                                 ? batch_allocate(&op->scratch, own_columns + 2 * width, 1, in.count)
                                 : NULL;
        for (size_t r = 0; r < in.count; r++) {
            bool was_written, updated;
            if (plan->on_conflict != CONFLICT_ERROR &&
                !table_batch_conflicts(state->writer, &probe, computed, r, in.count, exec_error(op)))
                return false;
            batch_read_row(computed, width, r, row);
            if (!insert_row(state, row, &was_written, &updated) || !evaluator_work(exec_evaluator(op), 16))
                return false;
            if (!was_written) continue;
            if (xmax != NULL) xmax[out->count] = value_int(updated);
            for (size_t c = 0; c < width; c++) written[c * in.count + out->count] = row[c];
            out->count++;
        }
    }
    show_stamp(state, out);
    count_changes(op, out->count);
    return true;
}

const struct operator_class insert_operator = {sizeof(struct modify_state), modify_start, insert_next, modify_close};
