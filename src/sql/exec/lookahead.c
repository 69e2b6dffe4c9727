/* lookahead.c - opens a correlated scan for several outer rows at once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A scan that was opened early gives the same rows as one opened later: both read the statement's snapshot, and none of
 * its writes. Its keys are the same too. Whatever changes an outer column sets evaluator.outer_rows while its plan runs,
 * so all outer columns that the innermost outer_rows does not list stay as they are until that batch ends. */
#include "sql/exec/lookahead.h"

#include "sql/exec/query.h"

enum { FIRST_SCANS = 32, SCANS_MAX = 128 };

void lookahead_clear(struct lookahead *ahead)
{
    while (ahead->next < ahead->count) table_scan_close(ahead->scans[ahead->next++]);
}

/* A user's function should not be called for a row that may never need it. */
static bool calls_routine(const struct expr *expr)
{
    bool calls = expr->function != NULL && (expr->function->flags & FUNCTION_ROUTINE) != 0;
    for (size_t i = 0; i < expr->arg_count && !calls; i++) calls = calls_routine(expr->args[i]);
    return calls;
}

static bool must_wait(const struct expr *value)
{
    return (value->flags & EXPR_HAS_SUBQUERY) != 0 || calls_routine(value);
}

static bool can_look_ahead(const struct scan *scan, const struct outer_rows *rows)
{
    if (rows->row + 1 == rows->count || scan->index == NULL || scan->will_lock) return false;
    for (size_t i = 0; i < scan->column_test_count; i++)
        if (must_wait(scan->column_tests[i].value)) return false;
    bool varies = false;
    for (size_t i = 0; i < scan->term_count; i++) {
        if (must_wait(scan->terms[i].value)) return false;
        varies |= column_set_overlaps(scan->terms[i].value->columns, rows->columns);
    }
    for (size_t k = 0; k < scan->key_count + 2; k++) {
        if (k < scan->key_count && (scan->keys[k].kind == SCAN_KEY_ANY || scan->keys[k].kind == SCAN_KEY_JOIN))
            return false;
        const struct expr *value = k < scan->key_count    ? scan->keys[k].value
                                   : k == scan->key_count ? scan->low
                                                          : scan->high;
        if (value != NULL && must_wait(value)) return false;
        varies |= value != NULL && column_set_overlaps(value->columns, rows->columns);
    }
    return varies;
}

static void set_outer_row(struct evaluator *evaluator, const struct outer_rows *rows, size_t row)
{
    for (size_t c = 0; c < rows->columns.count; c++) evaluator->outer[rows->columns.ids[c]] = rows->values[c][row];
}

/* The plan does not run again for such a row. */
static bool repeats_previous(const struct outer_rows *rows, size_t row)
{
    for (size_t c = 0; c < rows->columns.count; c++)
        if (!values_are_identical(rows->values[c][row - 1], rows->values[c][row])) return false;
    return true;
}

/* A later row may never run the scan, so a key that can't be computed from its values only ends the list. */
static bool open_later_rows(struct exec_operator *op, struct lookahead *ahead, lookahead_open_fn *open, size_t wanted,
                            size_t count_max)
{
    struct evaluator *evaluator = exec_evaluator(op);
    const struct outer_rows *rows = evaluator->outer_rows;
    struct sql_error *error = evaluator->context.error, own_error;
    bool ok = true;
    evaluator->context.error = &own_error;
    for (size_t row = rows->row + 1; ok && row < rows->count && ahead->count < count_max; row++) {
        if (repeats_previous(rows, row)) continue;
        set_outer_row(evaluator, rows, row);
        ahead->rows[ahead->count] = row;
        ok = open(op, wanted, &ahead->scans[ahead->count]);
        ahead->count += ok;
    }
    set_outer_row(evaluator, rows, rows->row);
    evaluator->context.error = error;
    if (ok || sql_error_is_of_values(&own_error)) return true;
    *error = own_error;
    return false;
}

static bool open_several(struct exec_operator *op, struct lookahead *ahead, lookahead_open_fn *open, size_t wanted)
{
    const struct outer_rows *rows = exec_evaluator(op)->outer_rows;
    /* A condition in the plan may keep most rows from running this scan. */
    size_t count_max = ahead->count == 0 ? FIRST_SCANS : MIN(4 * ahead->taken, SCANS_MAX);
    if (ahead->scans == NULL) {
        ahead->scans = ARENA_ARRAY(op->execution->arena, struct table_scan *, SCANS_MAX);
        ahead->rows = ARENA_ARRAY(op->execution->arena, size_t, SCANS_MAX);
    }
    *ahead = (struct lookahead){ahead->scans, ahead->rows, rows->batch};
    if (!open(op, wanted, &ahead->scans[0])) return false;
    ahead->rows[ahead->count++] = rows->row;
    return open_later_rows(op, ahead, open, wanted, count_max) &&
           table_scans_start(ahead->scans, ahead->count, exec_error(op));
}

bool lookahead_open(struct exec_operator *op, struct lookahead *ahead, lookahead_open_fn *open, size_t wanted,
                    struct table_scan **out)
{
    const struct outer_rows *rows = exec_evaluator(op)->outer_rows;
    if (rows == NULL || rows->batch != ahead->batch) lookahead_clear(ahead);
    if (rows == NULL) return open(op, wanted, out);
    while (ahead->next < ahead->count && ahead->rows[ahead->next] < rows->row)
        table_scan_close(ahead->scans[ahead->next++]);
    if (ahead->next == ahead->count && can_look_ahead(op->plan->scan, rows) && !open_several(op, ahead, open, wanted))
        return false;
    if (ahead->next == ahead->count || ahead->rows[ahead->next] != rows->row) return open(op, wanted, out);
    *out = ahead->scans[ahead->next++];
    ahead->taken++;
    return true;
}
