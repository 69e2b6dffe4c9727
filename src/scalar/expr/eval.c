/* eval.c - expressions over batches of rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/eval.h"

#include <stdlib.h>

#include "scalar/expr/heavy.h"
#include "scalar/expr/select.h"
#include "scalar/value/array.h"
#include "scalar/value/row_types.h"
#include "scalar/value/scalar.h"

#define WORK_OF_A_CALL    4  /* a value that is computed alone costs several times as much as one of a column */
#define BYTES_PER_WORK    64 /* of arguments or results, which count as much as one row */
#define SMALL_EXPR_MAX    16 /* nodes: it needs no check of the stack, and no poll */
#define SELECTED_ROWS_MIN 16 /* a smaller batch gains nothing from comparison_select */
#define SORTED_ARRAY_MIN  4  /* from this many elements on, a fixed IN list is sorted and searched */

/* Some rows of a batch. A result has one value for each of them, without gaps. */
struct rows {
    const struct value *const *columns;
    const uint32_t *selection; /* ascending; NULL: the first `count` */
    size_t count;
};

static bool eval(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows,
                 const struct value **out);

bool evaluator_poll(struct evaluator *evaluator)
{
    evaluator->work = 0;
    struct sql_error *error = evaluator->context.error;
    return (evaluator->context.arena == NULL || arena_check(evaluator->context.arena, 0, error)) &&
           sql_keep_going(&evaluator->context);
}

static struct value *new_column(struct evaluator *evaluator, size_t count)
{
    return arena_alloc(evaluator->context.arena, count * sizeof(struct value));
}

static const struct value *repeat(struct evaluator *evaluator, const struct value *value, size_t count)
{
    if (count == 1) return value;
    struct value *column = new_column(evaluator, count);
    struct value copy = *value;
    for (size_t i = 0; i < count; i++) memcpy(&column[i], &copy, sizeof copy);
    return column;
}

static const struct value *gather(struct evaluator *evaluator, const struct value *column, const struct rows *rows)
{
    if (rows->selection == NULL) return column;
    struct value *result = new_column(evaluator, rows->count);
    for (size_t i = 0; i < rows->count; i++) result[i] = column[rows->selection[i]];
    return result;
}

/* ---- nodes that compute all their arguments ---- */

/* What an EXPR_ANY or EXPR_ALL keeps of an array that never changes. */
struct sorted_array {
    enum representation representation;
    struct value array; /* only while it is being sorted */
    struct value *elements;
    size_t count;
    bool has_null;
};

static int compare_elements(const void *a, const void *b, void *representation)
{
    return value_compare_as(*(enum representation *)representation, *(const struct value *)a, *(const struct value *)b);
}

static bool sort_array(struct sql_context *context, void *ctx)
{
    struct sorted_array *sorted = ctx;
    sorted->elements = array_elements(context->arena, value_copy(context->arena, sorted->array), 0);
    qsort_r(sorted->elements, sorted->count, sizeof(struct value), compare_elements, &sorted->representation);
    sorted->has_null = sorted->elements[sorted->count - 1].null;
    return true;
}

/* Gives NULL if the array is to be searched in order. */
static bool sorted_array(struct evaluator *evaluator, const struct expr *expr, struct value array,
                         const struct sorted_array **out)
{
    const struct expr *list = expr->args[1];
    *out = NULL;
    if (evaluator->sites == NULL || list->columns.count != 0 ||
        (list->flags & (EXPR_VOLATILE | EXPR_HAS_INPUT | EXPR_HAS_LOCAL)) != 0 ||
        expr->function->comparison != (expr->kind == EXPR_ANY ? COMPARE_EQ : COMPARE_NE) ||
        array_count(array) < SORTED_ARRAY_MIN || expr->argument_types[0] == TYPE_RECORD)
        return true;
    *out = evaluator->sites[expr->slot];
    if (*out != NULL) return true;
    struct sorted_array *sorted = ARENA_NEW(evaluator->site_arena, struct sorted_array);
    sorted->representation = type_representation(expr->argument_types[0]);
    sorted->array = array;
    sorted->count = array_count(array);
    struct sql_context context = evaluator->context;
    context.arena = evaluator->site_arena;
    if (!(array.n > HEAVY_INPUT_BYTES ? heavy_run(&context, sort_array, sorted) : sort_array(&context, sorted)))
        return false;
    *out = evaluator->sites[expr->slot] = sorted;
    return true;
}

static bool sorted_array_has(const struct sorted_array *sorted, struct value value)
{
    size_t low = 0, high = sorted->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = value_compare_as(sorted->representation, sorted->elements[middle], value);
        if (order == 0) return true;
        if (order < 0) low = middle + 1;
        else high = middle;
    }
    return false;
}

static bool compare_with_array(struct evaluator *evaluator, const struct expr *expr, struct call *call,
                               const struct value *args, struct value *out)
{
    bool any = expr->kind == EXPR_ANY;
    *out = value_null();
    if (args[1].null) return true;
    const struct sorted_array *sorted;
    if (!sorted_array(evaluator, expr, args[1], &sorted)) return false;
    if (sorted != NULL) {
        if (args[0].null) return true;
        if (sorted_array_has(sorted, args[0])) *out = value_bool(any);
        else if (!sorted->has_null) *out = value_bool(!any);
        return true;
    }
    size_t count = array_count(args[1]);
    *out = value_bool(!any);
    for (size_t i = 0; i < count; i++) {
        struct value result, element = array_at(args[1], i);
        if (!function_call(call, (struct value[]){args[0], element}, &result) ||
            !evaluator_work(evaluator, 1 + ((size_t)args[0].n + element.n) / BYTES_PER_WORK))
            return false;
        if (result.null) {
            *out = result;
        } else if ((result.i != 0) == any) {
            *out = result;
            break;
        }
    }
    return true;
}

/* False if a subscript is NULL. */
static bool read_subscripts(const struct value *args, size_t count, size_t step, int32_t *out)
{
    for (size_t i = 0; i < count; i++) {
        if (args[i * step].null) return false;
        out[i] = (int32_t)args[i * step].i;
    }
    return true;
}

static bool access_array(struct sql_context *context, const struct expr *expr, const struct value *args,
                         struct value *out)
{
    int32_t lower[ARRAY_DIMENSIONS_MAX], upper[ARRAY_DIMENSIONS_MAX];
    size_t count = expr->arg_count - 1;
    *out = value_null();
    if (expr->kind == EXPR_ASSIGN) {
        if (!read_subscripts(args + 2, count - 1, 1, lower))
            return sql_fail(context->error, "22004", "array subscript in assignment must not be null");
        return array_assign(context, type_element(expr->type), args[0], lower, count - 1, args[1], out);
    }
    if (args[0].null) return true;
    if (expr->kind == EXPR_SUBSCRIPT) {
        if (read_subscripts(args + 1, count, 1, lower)) *out = array_subscript(args[0], lower, count);
        return true;
    }
    if (!read_subscripts(args + 1, count / 2, 2, lower) || !read_subscripts(args + 2, count / 2, 2, upper)) return true;
    return array_slice(context, args[0], lower, upper, count / 2, out);
}

static struct value extreme(const struct expr *expr, const struct value *args)
{
    struct value best = value_null();
    for (size_t i = 0; i < expr->arg_count; i++) {
        if (args[i].null) continue;
        int order = best.null ? expr->number : value_compare(expr->type, args[i], best);
        if (order != 0 && (order > 0) == (expr->number > 0)) best = args[i];
    }
    return best;
}

static bool compute_row(struct evaluator *evaluator, const struct expr *expr, struct call *call,
                        const struct value *args, struct value *out)
{
    struct sql_context *context = &evaluator->context;
    switch (expr->kind) {
    case EXPR_CAST:
        return value_cast(context, expr->args[0]->type, expr->type, expr->typmod, (enum cast_context)expr->number,
                          args[0], out);
    case EXPR_NOT: *out = args[0].null ? args[0] : value_bool(args[0].i == 0); return true;
    case EXPR_IS_NULL: *out = value_bool(args[0].null); return true;
    case EXPR_IS_TRUE: *out = value_bool(value_is_true(args[0])); return true;
    case EXPR_DISTINCT:
        if (args[0].null || args[1].null) *out = value_bool(args[0].null == args[1].null);
        else if (!function_call(call, args, out)) return false;
        *out = value_bool(!value_is_true(*out));
        return true;
    case EXPR_ANY:
    case EXPR_ALL: return compare_with_array(evaluator, expr, call, args, out);
    case EXPR_EXTREME:
        *out = extreme(expr, args);
        return !may_hold_rows(type_representation(expr->type)) ||
               row_types_check(context, NULL, expr->type, args, expr->arg_count);
    case EXPR_ARRAY:
        if (expr->number != 0) return array_stack(context, type_element(expr->type), args, expr->arg_count, out);
        return array_make(context, type_element(expr->type), args, expr->arg_count, out);
    case EXPR_ROW: return record_make(context, expr->shape->types, expr->shape->names, args, expr->arg_count, out);
    case EXPR_FIELD:
        *out = value_null();
        if (args[0].null) return true;
        if ((size_t)expr->number >= record_count(args[0]) ||
            record_type_at(args[0], (size_t)expr->number) != expr->type)
            return sql_fail(context->error, "42804", "the record does not have the expected fields");
        *out = record_at(args[0], (size_t)expr->number);
        return true;
    case EXPR_SUBSCRIPT:
    case EXPR_SLICE:
    case EXPR_ASSIGN: return access_array(context, expr, args, out);
    case EXPR_SUBQUERY:
        ASSERT(evaluator->run_subquery != NULL); /* only an executor evaluates subqueries */
        return evaluator->run_subquery(evaluator, expr->subquery, args, out);
    default: ASSERT(false);
    }
}

/* Returns how many rows it has compared: it leaves long values to the loop that counts work. */
static size_t compare_columns(const struct expr *expr, const struct value *const *args, size_t count, struct value *out)
{
    /* For each comparison, a bit for each of less, equal and greater. */
    static const uint8_t accepted[] = {
        [COMPARE_EQ] = 2, [COMPARE_NE] = 5, [COMPARE_LT] = 1, [COMPARE_LE] = 3, [COMPARE_GT] = 4, [COMPARE_GE] = 6};
    unsigned mask = accepted[expr->function->comparison];
    enum representation representation = type_representation(expr->argument_types[0]);
    if (representation == REPR_RECORD || type_element(expr->argument_types[0]) == TYPE_RECORD)
        return 0; /* the operator checks the types of the fields */
    for (size_t i = 0, bytes = 0; i < count; i++) {
        struct value a = args[0][i], b = args[1][i];
        if (a.null || b.null) {
            out[i] = value_null();
            continue;
        }
        if ((bytes += a.n) > HEAVY_INPUT_BYTES) return i;
        bool are_integers = representation == REPR_INTEGER ||
                            (representation == REPR_NUMERIC && (a.n | b.n) == 0 && a.scale == b.scale && a.scale >= 0);
        int order = are_integers ? (a.i > b.i) - (a.i < b.i) : value_compare_as(representation, a, b);
        out[i] = value_bool((mask >> (1 + (order > 0) - (order < 0)) & 1) != 0);
    }
    return count;
}

/* One node, for the rows of a batch from `next` on. */
struct computation {
    const struct expr *expr;
    const struct value *const *args;
    size_t next, count;
    struct value *out;
};

/* Whether the node is pure, and its time grows with the size of its values. ANY and ALL count their own work. */
static bool may_move(const struct expr *expr)
{
    switch (expr->kind) {
    case EXPR_CALL:
    case EXPR_DISTINCT: return (expr->function->flags & (FUNCTION_SESSION | FUNCTION_VOLATILE)) == 0;
    case EXPR_CAST:
    case EXPR_EXTREME:
    case EXPR_ARRAY:
    case EXPR_ROW:
    case EXPR_SLICE:
    case EXPR_ASSIGN: return true;
    default: return false;
    }
}

/* The rows of a batch that a costly function has been computed for. Of rows with one hash, the latest is kept. */
struct seen_rows {
    uint32_t *slots; /* by the hash of the first argument: a row's number plus one, or 0 */
    size_t count;
};

static struct seen_rows seen_rows_for(struct evaluator *evaluator, const struct computation *c)
{
    if (c->expr->kind != EXPR_CALL || (c->expr->function->flags & FUNCTION_COSTLY) == 0 || c->count < SELECTED_ROWS_MIN)
        return (struct seen_rows){0};
    return (struct seen_rows){ARENA_ARRAY(evaluator->context.arena, uint32_t, 2 * c->count), 2 * c->count};
}

/* Texts are compared by their bytes, since trailing spaces count here. Other arguments of such functions are integers. */
static bool same_argument(uint32_t type, struct value a, struct value b)
{
    if (a.null || b.null) return a.null == b.null;
    return type_representation(type) == REPR_INTEGER ? a.i == b.i : bytes_equal(value_view(a), value_view(b));
}

/* Gives row c->next the result of an earlier row with the same arguments, if it finds one. */
static bool reuse_result(struct seen_rows seen, struct computation *c)
{
    if (seen.slots == NULL || c->args[0][c->next].null) return false;
    uint32_t *slot = &seen.slots[value_hash(TYPE_TEXT, c->args[0][c->next], 0) % seen.count], earlier = *slot;
    *slot = (uint32_t)c->next + 1;
    if (earlier-- == 0) return false;
    for (size_t a = 0; a < c->expr->arg_count; a++)
        if (!same_argument(c->expr->argument_types[a], c->args[a][earlier], c->args[a][c->next])) return false;
    c->out[c->next] = c->out[earlier];
    return true;
}

/* With `may_stop`, it stops at the first row that is too heavy for the event loop, and leaves c->next there. */
static bool compute_rows(struct evaluator *evaluator, struct computation *c, bool may_stop)
{
    const struct expr *expr = c->expr;
    bool keeps_state = evaluator->sites != NULL && expr->kind == EXPR_CALL, ok = true, too_heavy = false;
    struct call call = {.context = &evaluator->context,
                        .function = expr->function,
                        .argument_types = expr->argument_types,
                        .argument_count = expr->arg_count,
                        .result_type = expr->type,
                        .cache_arena = keeps_state ? evaluator->site_arena : NULL,
                        .cache = keeps_state ? evaluator->sites[expr->slot] : NULL};
    if (expr->kind == EXPR_CALL && expr->function->prefix != NULL && c->next == 0)
        c->next = expr->function->prefix(&call, c->args, c->count, c->out);
    if (expr->kind == EXPR_CALL && expr->function->batch != NULL && c->next == 0) {
        ok = expr->function->batch(&call, c->args, c->count, c->out);
        c->next = c->count;
    }
    struct value *row = new_column(evaluator, expr->arg_count);
    struct seen_rows seen = seen_rows_for(evaluator, c);
    bool is_call = expr->kind == EXPR_CALL;
    bool sizes_count = is_call ? (expr->function->flags & FUNCTION_CONSTANT_TIME) == 0 : expr->kind != EXPR_SUBSCRIPT;
    evaluator->context.too_heavy = may_stop ? &too_heavy : NULL;
    const struct outer_rows *enclosing = evaluator->outer_rows;
    struct outer_rows outer = {.count = c->count};
    if (expr->kind == EXPR_SUBQUERY) {
        outer.columns = expr->subquery->outer;
        outer.values = c->args + expr->subquery->operand_count;
        outer.batch = ++evaluator->outer_batches;
        evaluator->outer_rows = &outer;
    }
    for (; ok && c->next < c->count; c->next++) {
        size_t bytes = 0;
        outer.row = c->next;
        for (size_t a = 0; a < expr->arg_count; a++) {
            row[a] = c->args[a][c->next];
            bytes += row[a].n;
        }
        if (!sizes_count) bytes = 0;
        if (may_stop && bytes > HEAVY_INPUT_BYTES) break;
        ok = is_call ? reuse_result(seen, c) || function_call(&call, row, &c->out[c->next])
                     : compute_row(evaluator, expr, &call, row, &c->out[c->next]);
        if (too_heavy) break;
        if (ok) ok = evaluator_work(evaluator, WORK_OF_A_CALL + (bytes + c->out[c->next].n) / BYTES_PER_WORK);
    }
    evaluator->context.too_heavy = NULL;
    evaluator->outer_rows = enclosing;
    if (keeps_state) evaluator->sites[expr->slot] = call.cache;
    return ok || too_heavy;
}

static bool compute_remaining_rows(struct sql_context *context, void *ctx)
{
    struct computation remaining = *(const struct computation *)ctx;
    return compute_rows(&(struct evaluator){.context = *context}, &remaining, false);
}

/* Not inlined, to keep its variables out of the frames of the recursion. From its first heavy row on, the batch is
 * computed on a worker, so a column of large values pays for one change of threads. */
__attribute__((noinline)) static bool compute(struct evaluator *evaluator, const struct expr *expr,
                                              const struct value *const *args, size_t count, struct value *out)
{
    struct computation c = {.expr = expr, .args = args, .count = count, .out = out};
    if (expr_comparison(expr) != COMPARE_NONE) c.next = compare_columns(expr, args, count, out);
    if (c.next < count && !compute_rows(evaluator, &c, may_move(expr))) return false;
    return c.next == count || heavy_run(&evaluator->context, compute_remaining_rows, &c);
}

static bool is_free_cast(const struct expr *cast)
{
    uint32_t from = cast->args[0]->type; /* an integer is a numeric as it stands */
    return cast->typmod == -1 &&
           (cast_is_free(from, cast->type) || (cast->type == TYPE_NUMERIC && type_is_integer(from)));
}

static bool eval_arguments_first(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows,
                                 const struct value **out)
{
    if (expr->kind == EXPR_CAST && is_free_cast(expr)) return eval(evaluator, expr->args[0], rows, out);
    const struct value **args = arena_alloc(evaluator->context.arena, expr->arg_count * sizeof *args);
    for (size_t i = 0; i < expr->arg_count; i++)
        if (!eval(evaluator, expr->args[i], rows, &args[i])) return false;
    struct value *result = new_column(evaluator, rows->count);
    *out = result;
    return compute(evaluator, expr, args, rows->count, result);
}

/* ---- nodes that compute an argument only for some rows ---- */

/* Some of the rows of a node, with the place of each in that node's result. */
struct subset {
    struct rows rows;
    uint32_t *selection, *places;
};

static struct subset subset_new(struct evaluator *evaluator, const struct rows *rows, bool full)
{
    uint32_t *memory = arena_alloc(evaluator->context.arena, 2 * rows->count * sizeof *memory);
    struct subset subset = {{rows->columns, memory, full ? rows->count : 0}, memory, memory + rows->count};
    for (size_t i = 0; i < subset.rows.count; i++) {
        subset.selection[i] = rows->selection != NULL ? rows->selection[i] : (uint32_t)i;
        subset.places[i] = (uint32_t)i;
    }
    if (full) subset.rows.selection = rows->selection;
    return subset;
}

static void subset_set(struct subset *to, size_t at, const struct subset *from, size_t from_at)
{
    to->selection[at] = from->selection[from_at];
    to->places[at] = from->places[from_at];
}

static void subset_resize(struct subset *subset, size_t count)
{
    if (count != subset->rows.count) subset->rows.selection = subset->selection;
    subset->rows.count = count;
}

static bool eval_connective(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows,
                            const struct value **out)
{
    bool deciding = expr->kind == EXPR_OR;
    struct value *result = new_column(evaluator, rows->count);
    for (size_t i = 0; i < rows->count; i++) result[i] = value_bool(!deciding);
    struct subset open = subset_new(evaluator, rows, true);
    for (size_t a = 0; a < expr->arg_count && open.rows.count != 0; a++) {
        struct arena_mark mark = arena_mark(evaluator->context.arena);
        const struct value *values;
        if (!eval(evaluator, expr->args[a], &open.rows, &values)) return false;
        size_t kept = 0;
        for (size_t i = 0; i < open.rows.count; i++) {
            bool decides = !values[i].null && (values[i].i != 0) == deciding;
            if (decides || values[i].null) result[open.places[i]] = values[i];
            if (!decides) subset_set(&open, kept++, &open, i);
        }
        subset_resize(&open, kept);
        if (expr->arg_count > 8) arena_release(evaluator->context.arena, mark);
    }
    *out = result;
    return true;
}

static bool eval_into(struct evaluator *evaluator, const struct expr *expr, const struct subset *subset,
                      struct value *result)
{
    const struct value *values;
    if (subset->rows.count == 0) return true;
    if (!eval(evaluator, expr, &subset->rows, &values)) return false;
    for (size_t i = 0; i < subset->rows.count; i++) result[subset->places[i]] = values[i];
    return true;
}

static bool eval_case(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows,
                      const struct value **out)
{
    struct value *result = new_column(evaluator, rows->count);
    struct subset open = subset_new(evaluator, rows, true), taken = subset_new(evaluator, rows, false);
    for (size_t a = 0; a + 1 < expr->arg_count && open.rows.count != 0; a += 2) {
        struct arena_mark mark = arena_mark(evaluator->context.arena);
        const struct value *conditions;
        if (!eval(evaluator, expr->args[a], &open.rows, &conditions)) return false;
        size_t kept = 0;
        taken.rows.count = 0;
        for (size_t i = 0; i < open.rows.count; i++) {
            if (value_is_true(conditions[i])) subset_set(&taken, taken.rows.count++, &open, i);
            else subset_set(&open, kept++, &open, i);
        }
        subset_resize(&open, kept);
        if (expr->arg_count > 8) arena_release(evaluator->context.arena, mark);
        if (!eval_into(evaluator, expr->args[a + 1], &taken, result)) return false;
    }
    *out = result;
    return eval_into(evaluator, expr->args[expr->arg_count - 1], &open, result);
}

static bool eval_coalesce(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows,
                          const struct value **out)
{
    struct value *result = new_column(evaluator, rows->count);
    struct subset open = subset_new(evaluator, rows, true);
    for (size_t a = 0; a < expr->arg_count; a++) {
        if (!eval_into(evaluator, expr->args[a], &open, result)) return false;
        size_t kept = 0;
        for (size_t i = 0; i < open.rows.count; i++)
            if (result[open.places[i]].null) subset_set(&open, kept++, &open, i);
        subset_resize(&open, kept);
    }
    *out = result;
    return true;
}

/* A local is laid out like a column of the batch, so that any later selection applies to it. */
static bool eval_let(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows,
                     const struct value **out)
{
    size_t count = expr->arg_count - 1;
    const struct value **locals = arena_alloc(evaluator->context.arena, count * sizeof *locals);
    for (size_t a = 0; a < count; a++) {
        if (!eval(evaluator, expr->args[a], rows, &locals[a])) return false;
        if (rows->selection == NULL) continue;
        struct value *spread = new_column(evaluator, (size_t)rows->selection[rows->count - 1] + 1);
        for (size_t i = 0; i < rows->count; i++) spread[rows->selection[i]] = locals[a][i];
        locals[a] = spread;
    }
    const struct value **enclosing = evaluator->locals;
    evaluator->locals = locals;
    bool ok = eval(evaluator, expr->args[count], rows, out);
    evaluator->locals = enclosing;
    return ok;
}

static bool is_same_for_all_rows(const struct expr *expr)
{
    return (expr->flags & (EXPR_VOLATILE | EXPR_HAS_INPUT | EXPR_HAS_LOCAL)) == 0;
}

static bool eval(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows,
                 const struct value **out)
{
    switch (expr->kind) {
    case EXPR_CONSTANT: *out = repeat(evaluator, &expr->value, rows->count); return true;
    case EXPR_PARAMETER: *out = repeat(evaluator, &evaluator->parameters[expr->number], rows->count); return true;
    case EXPR_COLUMN:
        *out = repeat(evaluator, arena_copy(evaluator->context.arena, &evaluator->outer[expr->number], sizeof **out),
                      rows->count);
        return true;
    case EXPR_INPUT: *out = gather(evaluator, rows->columns[expr->slot], rows); return true;
    case EXPR_LOCAL: *out = gather(evaluator, evaluator->locals[expr->number], rows); return true;
    default: break;
    }
    if (expr->size > 8 && !sql_check_stack(evaluator->context.error)) return false;
    if (!evaluator_work(evaluator, rows->count)) return false;
    if (rows->count > 1 && is_same_for_all_rows(expr)) {
        if (!eval(evaluator, expr, &(struct rows){.count = 1}, out)) return false;
        *out = repeat(evaluator, *out, rows->count);
        return true;
    }
    switch (expr->kind) {
    case EXPR_AND:
    case EXPR_OR: return eval_connective(evaluator, expr, rows, out);
    case EXPR_CASE: return eval_case(evaluator, expr, rows, out);
    case EXPR_COALESCE: return eval_coalesce(evaluator, expr, rows, out);
    case EXPR_LET: return eval_let(evaluator, expr, rows, out);
    default: return eval_arguments_first(evaluator, expr, rows, out);
    }
}

static bool eval_in(struct evaluator *evaluator, const struct expr *expr, const struct rows *rows, struct arena *arena,
                    const struct value **out)
{
    struct arena *enclosing = evaluator->context.arena;
    evaluator->context.arena = arena;
    heavy_charge(&evaluator->context, arena);
    bool ok = eval(evaluator, expr, rows, out);
    evaluator->context.arena = enclosing;
    return ok;
}

bool expr_eval(struct evaluator *evaluator, const struct expr *expr, const struct batch *batch, struct arena *arena,
               const struct value **out)
{
    ASSERT(batch->count != 0);
    return eval_in(evaluator, expr, &(struct rows){batch->columns, NULL, batch->count}, arena, out);
}

/* Small arithmetic and comparisons, of which the loops of routines are made, need no columns. */
static bool eval_one(struct evaluator *evaluator, const struct expr *expr, struct value *out)
{
    if (expr->kind == EXPR_CONSTANT || expr->kind == EXPR_PARAMETER) {
        *out = expr->kind == EXPR_CONSTANT ? expr->value : evaluator->parameters[expr->number];
        return true;
    }
    if (expr->kind == EXPR_CAST && expr->size <= SMALL_EXPR_MAX && is_free_cast(expr))
        return eval_one(evaluator, expr->args[0], out);
    if (expr->kind != EXPR_CALL || expr->arg_count != 2 || expr->size > SMALL_EXPR_MAX) {
        const struct value *result;
        if (!eval(evaluator, expr, &(struct rows){.count = 1}, &result)) return false;
        *out = *result;
        return true;
    }
    struct value left, right;
    const struct value *args[] = {&left, &right};
    if (!eval_one(evaluator, expr->args[0], &left) || !eval_one(evaluator, expr->args[1], &right)) return false;
    evaluator->work++;
    if (expr->function->batch == NULL || evaluator->sites != NULL) return compute(evaluator, expr, args, 1, out);
    struct call call = {&evaluator->context, expr->function, expr->argument_types, 2, expr->type};
    return expr->function->batch(&call, args, 1, out);
}

bool expr_eval_once(struct evaluator *evaluator, const struct expr *expr, struct arena *arena, struct value *out)
{
    struct arena *enclosing = evaluator->context.arena;
    ASSERT((expr->flags & EXPR_HAS_INPUT) == 0);
    evaluator->context.arena = arena;
    heavy_charge(&evaluator->context, arena);
    bool ok = eval_one(evaluator, expr, out);
    evaluator->context.arena = enclosing;
    return ok;
}

bool expr_eval_all(struct evaluator *evaluator, struct expr *const *exprs, size_t count, const struct batch *batch,
                   struct arena *arena, const struct value **out)
{
    size_t volatile_count = 0;
    for (size_t e = 0; e < count; e++) volatile_count += (exprs[e]->flags & EXPR_VOLATILE) != 0;
    if (volatile_count < 2 || batch->count == 1) {
        for (size_t e = 0; e < count; e++)
            if (!expr_eval(evaluator, exprs[e], batch, arena, &out[e])) return false;
        return true;
    }
    struct value *results = arena_alloc(arena, count * batch->count * sizeof *results);
    for (uint32_t row = 0; row < batch->count; row++) {
        for (size_t e = 0; e < count; e++) {
            const struct value *result;
            if (!eval_in(evaluator, exprs[e], &(struct rows){batch->columns, &row, 1}, arena, &result)) return false;
            results[e * batch->count + row] = *result;
        }
    }
    for (size_t e = 0; e < count; e++) out[e] = results + e * batch->count;
    return true;
}

/* Gives the places among `rows` of those for which the condition is true. */
static bool select_places(struct evaluator *evaluator, const struct expr *condition, const struct rows *rows,
                          uint32_t *out_places, size_t *out_count)
{
    const struct value *values;
    if (expr_comparison(condition) != COMPARE_NONE && condition->arg_count == 2 && rows->count >= SELECTED_ROWS_MIN) {
        struct column_comparison c = {expr_comparison(condition), type_representation(condition->argument_types[0]),
                                      .right_is_one = is_same_for_all_rows(condition->args[1])};
        if (!eval(evaluator, condition->args[0], rows, &c.left) ||
            !eval(evaluator, condition->args[1], c.right_is_one ? &(struct rows){rows->columns, .count = 1} : rows,
                  &c.right))
            return false;
        *out_count = comparison_select(c, rows->count, out_places);
        if (*out_count != SIZE_MAX) return evaluator_work(evaluator, rows->count);
        const struct value *args[] = {c.left, c.right_is_one ? repeat(evaluator, c.right, rows->count) : c.right};
        struct value *result = new_column(evaluator, rows->count);
        if (!evaluator_work(evaluator, rows->count) || !compute(evaluator, condition, args, rows->count, result))
            return false;
        values = result;
    } else if (!eval(evaluator, condition, rows, &values)) {
        return false;
    }
    size_t count = 0;
    for (size_t i = 0; i < rows->count; i++) {
        out_places[count] = (uint32_t)i;
        count += value_is_true(values[i]);
    }
    *out_count = count;
    return true;
}

/* Each part of an AND is computed for the rows that the parts before it have left. */
static bool select_rows(struct evaluator *evaluator, const struct expr *condition, struct rows *rows,
                        uint32_t *selection)
{
    struct arena *arena = evaluator->context.arena;
    size_t part_count = condition->kind == EXPR_AND ? condition->arg_count : 1;
    uint32_t *places = part_count > 1 ? arena_alloc(arena, rows->count * sizeof *places) : NULL;
    for (size_t i = 0; i < part_count && rows->count != 0; i++) {
        struct arena_mark mark = arena_mark(arena);
        size_t count;
        bool narrows = rows->selection != NULL;
        ASSERT(!narrows || places != NULL);
        if (!select_places(evaluator, condition->kind == EXPR_AND ? condition->args[i] : condition, rows,
                           narrows ? places : selection, &count))
            return false;
        for (size_t r = 0; narrows && r < count; r++) selection[r] = selection[places[r]];
        if (count != rows->count) *rows = (struct rows){rows->columns, selection, count};
        if (part_count > 8) arena_release(arena, mark);
    }
    return true;
}

bool expr_select(struct evaluator *evaluator, const struct expr *condition, const struct batch *batch,
                 struct arena *arena, uint32_t **out_rows, size_t *out_count)
{
    struct arena *enclosing = evaluator->context.arena;
    struct rows rows = {batch->columns, NULL, batch->count};
    ASSERT(batch->count != 0 && (condition->kind != EXPR_AND || condition->arg_count != 0));
    evaluator->context.arena = arena;
    heavy_charge(&evaluator->context, arena);
    *out_rows = arena_alloc(arena, batch->count * sizeof **out_rows);
    bool ok = select_rows(evaluator, condition, &rows, *out_rows);
    evaluator->context.arena = enclosing;
    *out_count = rows.count;
    return ok;
}
