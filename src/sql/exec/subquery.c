/* subquery.c - runs the subqueries of expressions, and keeps a result while its outer columns stay the same.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/heavy.h"
#include "scalar/value/array.h"
#include "scalar/value/stacking.h"
#include "sql/exec/operator.h"

struct subquery_run {
    struct outer_snapshot outer;
    struct row_table *rows;           /* indexed if `hashed`, and then only those without NULL */
    struct row_table *rows_with_null; /* if `hashed` */
    bool hashed;                      /* IN or NOT IN, by plain equality */
    struct value result;              /* of the kinds that have no operands */
};

bool values_are_identical(struct value a, struct value b)
{
    if (a.null || b.null) return a.null == b.null;
    return a.n != 0 || b.n != 0 ? bytes_equal(value_view(a), value_view(b)) : a.i == b.i && a.scale == b.scale;
}

bool outer_snapshot_update(struct execution *execution, struct outer_snapshot *snapshot, struct column_set columns)
{
    if (snapshot->values == NULL) snapshot->values = row_table_new(execution, 1, 0);
    struct row_table *values = snapshot->values;
    bool changed = values->count == 0;
    for (size_t i = 0; i < columns.count && !changed; i++)
        changed = !values_are_identical(values->rows[i][0], execution->evaluator.outer[columns.ids[i]]);
    if (!changed) return false;
    values->count = 0;
    arena_reset(&values->arena);
    for (size_t i = 0; i < columns.count; i++) row_table_add(values, &execution->evaluator.outer[columns.ids[i]], 0);
    if (columns.count == 0) row_table_add(values, &(struct value){0}, 0);
    return true;
}

static struct subquery_run *run_of(struct execution *execution, const struct subquery *subquery)
{
    struct subquery_run *run = execution->subqueries[subquery->number];
    if (run != NULL) return run;
    run = execution->subqueries[subquery->number] = ARENA_NEW(execution->arena, struct subquery_run);
    size_t width = subquery->results.count;
    run->hashed = subquery->operand_count != 0;
    for (size_t i = 0; i < subquery->operand_count; i++)
        run->hashed &= subquery->operators[i].function->comparison ==
                       (subquery->kind == SUBQUERY_ANY ? COMPARE_EQ : COMPARE_NE);
    run->rows = row_table_new(execution, width, run->hashed ? width : 0);
    run->rows_with_null = row_table_new(execution, width, run->hashed ? width : 0);
    for (size_t i = 0; i < width && run->hashed; i++) {
        row_table_set_key(run->rows, i, subquery->operators[i].argument_types[1]);
        row_table_set_key(run->rows_with_null, i, subquery->operators[i].argument_types[1]);
    }
    return run;
}

static bool has_null(const struct value *row, size_t width)
{
    for (size_t i = 0; i < width; i++)
        if (row[i].null) return true;
    return false;
}

static bool keep_rows(struct evaluator *evaluator, const struct subquery *subquery, struct subquery_run *run,
                      const struct batch *in)
{
    if (!run->hashed) return row_table_add_batch(run->rows, in, subquery->result_slots);
    struct arena_mark mark = arena_mark(evaluator->context.arena);
    struct value *row = ARENA_ARRAY(evaluator->context.arena, struct value, run->rows->width);
    for (size_t r = 0; r < in->count; r++) {
        bool added;
        for (size_t c = 0; c < run->rows->width; c++) row[c] = in->columns[subquery->result_slots[c]][r];
        row_table_intern(has_null(row, run->rows->width) ? run->rows_with_null : run->rows, row, &added);
    }
    arena_release(evaluator->context.arena, mark);
    return row_table_check_memory(run->rows) && row_table_check_memory(run->rows_with_null);
}

struct array_of_rows {
    uint32_t row_type;
    struct subquery_run *run;
};

static bool gather_array(struct sql_context *context, void *ctx)
{
    const struct array_of_rows *array = ctx;
    const struct row_table *rows = array->run->rows;
    struct value *elements = ARENA_ARRAY(context->arena, struct value, rows->count), *out = &array->run->result;
    for (size_t r = 0; r < rows->count; r++) elements[r] = rows->rows[r][0];
    uint32_t element = type_element(array->row_type);
    return type_stacks(array->row_type) ? array_stack(context, element, elements, rows->count, out)
                                        : array_make(context, array->row_type, elements, rows->count, out);
}

static bool make_array(struct evaluator *evaluator, const struct subquery *subquery, struct subquery_run *run)
{
    struct array_of_rows array = {subquery->result_type, run};
    struct sql_context context = evaluator->context;
    context.arena = &run->rows->arena;
    bool heavy = context.arena->bytes > 8 * HEAVY_INPUT_BYTES;
    return (heavy ? heavy_run(&context, gather_array, &array) : gather_array(&context, &array)) &&
           row_table_check_memory(run->rows);
}

static bool run_plan(struct execution *execution, const struct subquery *subquery, struct subquery_run *run)
{
    size_t enough = subquery->kind == SUBQUERY_EXISTS ? 1 : subquery->kind == SUBQUERY_SCALAR ? 2 : SIZE_MAX;
    row_table_clear(run->rows);
    row_table_clear(run->rows_with_null);
    exec_rewind(execution, subquery->finished);
    struct batch in;
    do {
        if (!exec_pull_subplan(execution, subquery->finished, MIN(enough, BATCH_ROWS), &in) ||
            !keep_rows(&execution->evaluator, subquery, run, &in))
            return false;
    } while (in.count != 0 && run->rows->count < enough);
    switch (subquery->kind) {
    case SUBQUERY_EXISTS: run->result = value_bool(run->rows->count != 0); return true;
    case SUBQUERY_ARRAY: return make_array(&execution->evaluator, subquery, run);
    case SUBQUERY_SCALAR:
        run->result = run->rows->count != 0 ? run->rows->rows[0][0] : value_null();
        return run->rows->count <= 1 || sql_fail(execution->evaluator.context.error, "21000",
                                                 "more than one row returned by a subquery used as an expression");
    default: return true;
    }
}

static bool compare(struct evaluator *evaluator, const struct resolved_call *resolved, struct value left,
                    struct value right, struct value *out)
{
    struct call call = {&evaluator->context, resolved->function, resolved->argument_types, 2, TYPE_BOOL};
    return function_call(&call, (struct value[]){left, right}, out);
}

/* The first pair of fields that is not equal decides, also if it has a NULL. The equalities follow the operators. */
static bool order_row(struct evaluator *evaluator, const struct subquery *subquery, const struct value *operands,
                      const struct value *row, struct value *out)
{
    size_t count = subquery->operand_count, i = 0;
    for (; i + 1 < count; i++) {
        if (!compare(evaluator, &subquery->operators[count + i], operands[i], row[i], out)) return false;
        if (!value_is_true(*out)) break;
    }
    return compare(evaluator, &subquery->operators[i], operands[i], row[i], out);
}

/* Several operators are all `=`, which must all hold, or all `<>`, of which one must, or they order the rows. */
static bool compare_row(struct evaluator *evaluator, const struct subquery *subquery, const struct value *operands,
                        const struct value *row, struct value *out)
{
    enum comparison comparison = subquery->operators[0].function->comparison;
    if (comparison != COMPARE_NONE && comparison != COMPARE_EQ && comparison != COMPARE_NE)
        return order_row(evaluator, subquery, operands, row, out);
    bool deciding = strcmp(subquery->operators[0].function->name, "<>") == 0;
    *out = value_bool(!deciding);
    for (size_t i = 0; i < subquery->operand_count; i++) {
        struct value result;
        if (!compare(evaluator, &subquery->operators[i], operands[i], row[i], &result)) return false;
        if (result.null || (result.i != 0) == deciding) *out = result;
        if (!result.null && (result.i != 0) == deciding) break;
    }
    return true;
}

/* *out is the result so far. With `until_null`, no row can decide it, and a NULL ends the search. */
static bool compare_rows(struct evaluator *evaluator, const struct subquery *subquery, const struct value *operands,
                         const struct row_table *rows, bool until_null, struct value *out)
{
    bool deciding = subquery->kind == SUBQUERY_ANY;
    for (size_t r = 0; r < rows->count && !(until_null && out->null); r++) {
        struct value result;
        if (!compare_row(evaluator, subquery, operands, rows->rows[r], &result) || !evaluator_work(evaluator, 1))
            return false;
        if (result.null || (result.i != 0) == deciding) *out = result;
        if (!result.null && (result.i != 0) == deciding) break;
    }
    return true;
}

static bool quantify(struct evaluator *evaluator, const struct subquery *subquery, const struct subquery_run *run,
                     const struct value *operands, struct value *out)
{
    bool any = subquery->kind == SUBQUERY_ANY;
    *out = value_bool(!any);
    if (!run->hashed || has_null(operands, subquery->operand_count)) {
        if (!compare_rows(evaluator, subquery, operands, run->rows, run->hashed, out)) return false;
    } else if (row_table_find(run->rows, operands, row_table_hash(run->rows, operands)) != NO_ROW) {
        *out = value_bool(any);
        return true;
    }
    return compare_rows(evaluator, subquery, operands, run->rows_with_null, true, out);
}

/* Exchanges the values of the subquery's outer columns with those in `values`. */
static void swap_outer(struct evaluator *evaluator, struct column_set columns, struct value *values)
{
    for (size_t i = 0; i < columns.count; i++) {
        struct value old = evaluator->outer[columns.ids[i]];
        evaluator->outer[columns.ids[i]] = values[i];
        values[i] = old;
    }
}

bool exec_run_subquery(struct evaluator *evaluator, const struct subquery *subquery, const struct value *arguments,
                       struct value *out)
{
    struct execution *execution = CONTAINER_OF(evaluator, struct execution, evaluator);
    struct subquery_run *run = run_of(execution, subquery);
    struct value *outer = arena_copy(evaluator->context.arena, arguments + subquery->operand_count,
                                     subquery->outer.count * sizeof *outer);
    swap_outer(evaluator, subquery->outer, outer);
    bool stale = outer_snapshot_update(execution, &run->outer, subquery->outer) ||
                 (subquery->is_volatile && subquery->outer.count != 0);
    bool ok = !stale || run_plan(execution, subquery, run);
    swap_outer(evaluator, subquery->outer, outer);
    if (!ok) return false;
    if (subquery->operand_count != 0) return quantify(evaluator, subquery, run, arguments, out);
    *out = subquery->outer.count != 0 ? value_copy(evaluator->context.arena, run->result) : run->result;
    return true;
}
