/* eval.h - computes expressions over batches of rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each node is computed for all rows at once. CASE, COALESCE, AND and OR compute an argument only for the
 *            rows that need it, so they guard against errors as they do in PostgreSQL.
 * Ownership: results lie in the given arena, or point into the batch, the expression or the parameters.
 * Errors:    false, with evaluator->context.error filled. */
#ifndef CAIRN_SCALAR_EXPR_EVAL_H
#define CAIRN_SCALAR_EXPR_EVAL_H

#include "scalar/expr/expr.h"

/* Rows by column: columns[slot][row]. */
struct batch {
    const struct value **columns;
    size_t count;
};

/* The rows for which a correlated plan runs, one after another: values[c][row] is that of columns.ids[c]. */
struct outer_rows {
    struct column_set columns;
    const struct value *const *values;
    size_t row, count;
    uint64_t batch; /* tells these rows from all others of the statement */
};

struct evaluator {
    struct sql_context context;
    const struct value *parameters;
    struct value *outer; /* by column id: the values of EXPR_COLUMN */
    void **sites;        /* by expr.slot: what nodes keep between batches, in site_arena. NULL: they keep nothing */
    struct arena *site_arena;
    bool (*run_subquery)(struct evaluator *evaluator, const struct subquery *subquery, const struct value *arguments,
                         struct value *out);
    const struct outer_rows *outer_rows; /* of the innermost correlated plan that is running, or NULL */
    uint64_t outer_batches;              /* so far */
    const struct value **locals;
    size_t work; /* since the last poll */
};

/* One value for each row of the batch, which is not empty. */
bool expr_eval(struct evaluator *evaluator, const struct expr *expr, const struct batch *batch, struct arena *arena,
               const struct value **out);
/* For an expression that reads no input. */
bool expr_eval_once(struct evaluator *evaluator, const struct expr *expr, struct arena *arena, struct value *out);
/* out[i] is the column of exprs[i]. Volatile functions are called in the order of rows. */
bool expr_eval_all(struct evaluator *evaluator, struct expr *const *exprs, size_t count, const struct batch *batch,
                   struct arena *arena, const struct value **out);
/* The ascending numbers of the rows for which the condition is true. */
bool expr_select(struct evaluator *evaluator, const struct expr *condition, const struct batch *batch,
                 struct arena *arena, uint32_t **out_rows, size_t *out_count);

bool evaluator_poll(struct evaluator *evaluator);

/* Counts work of about one row each; now and then lets the event loop run, and looks for a cancel. */
static inline bool evaluator_work(struct evaluator *evaluator, size_t amount)
{
    evaluator->work += amount;
    return evaluator->work < 2048 || evaluator_poll(evaluator);
}

#endif
