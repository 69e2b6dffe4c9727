/* bind_call.c - calls of scalar functions, aggregates, window functions and set-returning functions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/registry.h"
#include "scalar/func/variadic.h"
#include "scalar/func/writers.h"
#include "scalar/value/array.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_extension.h"
#include "sql/bind/expr/bind_hypothetical.h"
#include "sql/bind/expr/bind_json.h"
#include "sql/bind/expr/bind_user_operator.h"
#include "sql/bind/expr/lsn_as_text.h"
#include "sql/bind/expr/lsn_lag.h"
#include "sql/bind/names/bind_additions.h"
#include "sql/bind/names/bind_rows.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/bind/routines/owned_calls.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"

static bool resolve_function(struct binder *binder, const char *name, struct expr **args, size_t count, int location,
                             struct user_choices choices, struct resolved_call *out)
{
    if (count > FUNCTION_ARGUMENTS_MAX)
        return bind_false(binder, location, "54023", "cannot pass more than %d arguments to a function",
                          FUNCTION_ARGUMENTS_MAX);
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, count);
    for (size_t i = 0; i < count; i++) {
        if (args[i] == NULL) return false;
        types[i] = args[i]->type;
    }
    if (binder->builder->failed) return false;
    if (count == 3 && (strcmp(name, "lag") == 0 || strcmp(name, "lead") == 0))
        take_lsns_for_text(types, 1, &args[2], 1);
    if (!function_resolve_with(&binder->builder->context, name, choices, types, count, out)) {
        bind_failed_at(binder, location);
        return false;
    }
    bind_lsn_lag(binder, out, args);
    size_t declared = binder->notes != NULL ? function_parameter_count(out->function) : 0;
    for (size_t i = 0; i < count; i++) {
        /* A literal for a parameter of any type is stored without a type. A copy of it has no note. */
        if (declared != 0 && out->function->parameters[MIN(i, declared - 1)] == TYPE_ANY)
            args[i] = arena_copy(binder->arena, args[i], sizeof *args[i]);
        args[i] = bind_coerce(binder, args[i], out->argument_types[i], -1, CAST_IMPLICIT);
    }
    return !binder->builder->failed;
}

const struct function *bind_hidden_function(const char *name)
{
    size_t number = 0;
    while (strcmp(function_at(number)->name, name) != 0) number++;
    return function_at(number);
}

struct expr *bind_plain_call(struct binder *binder, const char *name, struct expr **args, size_t count, int location)
{
    struct resolved_call call;
    if (!resolve_function(binder, name, args, count, location, bind_user_casts(binder), &call)) return NULL;
    return expr_call(binder->builder, EXPR_CALL, &call, args, count);
}

/* f(name => value): puts the value at the parameter's position. */
static bool bind_named_argument(struct binder *binder, const char *function, const PgQuery__NamedArgExpr *syntax,
                                struct expr_list *args)
{
    int position = function_parameter_position(function, syntax->name);
    if (position < 0)
        return bind_false(binder, syntax->location, "42883", "function %s has no parameter \"%s\"", function,
                          syntax->name);
    while (args->count <= (size_t)position) expr_list_add(binder->builder, args, NULL);
    if (args->items[position] != NULL)
        return bind_false(binder, syntax->location, "42601", "argument name \"%s\" used more than once", syntax->name);
    args->items[position] = bind_expr(binder, syntax->arg);
    return args->items[position] != NULL;
}

/* f(VARIADIC ARRAY[a, b]) is f(a, b). */
static bool spread_variadic(struct binder *binder, struct expr_list *args, int location)
{
    struct expr *array = args->items[--args->count];
    if (array->kind == EXPR_ARRAY && array->number == 0) {
        expr_list_add_all(binder->builder, args, (struct expr_list){array->args, array->arg_count});
        return true;
    }
    if (array->kind != EXPR_CONSTANT || !type_is_array(array->type) || array->value.null)
        return bind_false(binder, location, "0A000",
                          "VARIADIC with an array that is not written out is not supported for this function");
    for (size_t i = 0; i < array_count(array->value); i++)
        expr_list_add(binder->builder, args,
                      expr_constant(binder->builder, type_element(array->type), array_at(array->value, i)));
    return true;
}

/* For a function that spreads the array itself. */
static void resolve_spreading(struct binder *binder, const struct function *function, struct plan_call *call,
                              int location)
{
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, call->args.count);
    for (size_t i = 0; i < call->args.count; i++) {
        struct expr *argument = call->args.items[i];
        types[i] = function->parameters[i] == TYPE_ANYARRAY ? argument->type : function->parameters[i];
        if (function->parameters[i] == TYPE_ANYARRAY && !type_is_array(types[i]))
            bind_error(binder, location, "42804", "VARIADIC argument must be an array");
        else if (!cast_allowed(argument->type, types[i], CAST_IMPLICIT))
            bind_error(binder, location, "42883", "function %s does not take an argument of type %s", function->name,
                       bind_type_name(binder, argument->type));
        else call->args.items[i] = bind_coerce(binder, argument, types[i], -1, CAST_IMPLICIT);
    }
    call->argument_count = call->args.count;
    call->resolved = (struct resolved_call){function, function->result, types};
}

static bool bind_arguments(struct binder *binder, const char *name, const PgQuery__FuncCall *syntax,
                           struct expr_list *args)
{
    bool named = false;
    for (size_t i = 0; i < syntax->n_args; i++) {
        const PgQuery__Node *node = syntax->args[i];
        if (NODE_IS(node, NAMED_ARG_EXPR)) {
            named = true;
            if (!bind_named_argument(binder, name, node->named_arg_expr, args)) return false;
            continue;
        }
        if (named)
            return bind_false(binder, syntax->location, "42601", "positional argument cannot follow named argument");
        expr_list_add(binder->builder, args, bind_expr(binder, node));
        if (args->items[i] == NULL) return false;
    }
    for (size_t i = 0; named && (i < args->count || function_parameter_default(name, i) != NULL); i++) {
        if (i == args->count) expr_list_add(binder->builder, args, NULL);
        if (args->items[i] != NULL) continue;
        const char *text = function_parameter_default(name, i);
        if (text == NULL)
            return bind_false(binder, syntax->location, "42883", "function %s needs its argument number %zu", name,
                              i + 1);
        args->items[i] = expr_constant(binder->builder, TYPE_UNKNOWN,
                                       strcmp(text, "NULL") == 0 ? value_null() : value_string(text));
    }
    return true;
}

bool sorts_by_bytes(const PgQuery__SortBy *syntax)
{
    const char *name = syntax->n_use_op != 0 ? node_string(syntax->use_op[syntax->n_use_op - 1]) : "";
    return strcmp(name, "~<~") == 0 || strcmp(name, "~>~") == 0;
}

bool bind_sort_direction(struct binder *binder, const PgQuery__SortBy *syntax, struct expr *expr, struct sort_key *out)
{
    *out = (struct sort_key){.column = bind_known(binder, expr),
                             .descending = syntax->sortby_dir == PG_QUERY__SORT_BY_DIR__SORTBY_DESC};
    if (syntax->sortby_dir == PG_QUERY__SORT_BY_DIR__SORTBY_USING) {
        const char *name = node_string(syntax->use_op[syntax->n_use_op - 1]);
        out->descending = strchr(name, '>') != NULL;
        if (sorts_by_bytes(syntax)) {
            if (type_category(out->column->type) != 'S')
                return bind_false(binder, syntax->location, "42883", "operator %s does not exist for type %s", name,
                                  bind_type_name(binder, out->column->type));
            out->column = arena_copy(binder->arena, out->column, sizeof *out->column);
            out->column->collation = COLLATION_C;
        } else if (strcmp(name, ">") != 0 && strcmp(name, "<") != 0)
            return bind_false(binder, syntax->location, "42809", "operator %s is not a valid ordering operator", name);
    }
    out->nulls_first = syntax->sortby_nulls == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_FIRST ||
                       (syntax->sortby_nulls != PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_LAST && out->descending);
    return bind_check_ordered(binder, out->column, "an ordering operator");
}

static bool same_call(struct builder *builder, const struct plan_call *a, const struct plan_call *b)
{
    if (!function_same(a->resolved.function, b->resolved.function) || a->distinct != b->distinct ||
        a->distinct_by_keys != b->distinct_by_keys || a->args.count != b->args.count ||
        a->argument_count != b->argument_count || (a->filter == NULL) != (b->filter == NULL))
        return false;
    for (size_t i = 0; i < a->args.count; i++)
        if (!same_as_written(builder, a->args.items[i], b->args.items[i])) return false;
    for (size_t i = 0; i < a->args.count - a->argument_count; i++)
        if (a->order[i].descending != b->order[i].descending || a->order[i].nulls_first != b->order[i].nulls_first)
            return false;
    return a->filter == NULL || expr_equal(builder, a->filter, b->filter);
}

static bool same_frame(struct builder *builder, const struct frame *a, const struct frame *b)
{
    return a->unit == b->unit && a->start == b->start && a->end == b->end && a->exclusion == b->exclusion &&
           (a->start_offset == NULL || expr_equal(builder, a->start_offset, b->start_offset)) &&
           (a->end_offset == NULL || expr_equal(builder, a->end_offset, b->end_offset));
}

uint32_t bind_returned_rows(struct binder *binder, const struct resolved_call *call)
{
    if (type_is_composite(call->result_type)) return type_object(call->result_type);
    if (call->function == NULL || (call->function->flags & FUNCTION_ROUTINE) == 0) return 0;
    return schema_object(&binder->builder->txn->names, (uint32_t)call->function->variant)->routine->result_relation;
}

/* What stands for a call's result: its column, or a record of its columns. */
static struct expr *pending_result(struct binder *binder, const struct pending_call *pending, int location)
{
    struct named_columns fields = {0};
    for (size_t i = 0; i < pending->call.result_count; i++) {
        struct expr *column = expr_column(binder->builder, pending->column + (int)i);
        column->location = location;
        bool is_explicit; /* COLLATE in an argument reaches as far as it does from a plain function's */
        uint32_t collation = expr_common_collation(pending->call.args.items, pending->call.argument_count,
                                                   &is_explicit);
        column->collation_explicit = is_explicit && collation == column->collation;
        named_columns_add(binder, &fields,
                          (struct named_column){binder->builder->columns[column->number].name, column});
    }
    return fields.count == 1 && (!type_is_row(pending->call.resolved.result_type) ||
                                 fields.items[0].value->type == pending->call.resolved.result_type)
               ? fields.items[0].value
               : bind_as_row_of(binder, bind_returned_rows(binder, &pending->call.resolved), bind_row(binder, fields));
}

static int32_t result_domain(struct binder *binder, const struct plan_call *call)
{
    return bind_result_domain(binder, call->resolved.function, call->args.items, call->argument_count);
}

struct expr *bind_pending(struct binder *binder, struct pending_calls *calls, struct pending_call *pending)
{
    struct builder *builder = binder->builder;
    struct plan_call *call = &pending->call;
    const struct function *function = call->resolved.function;
    pending->column = (int)builder->column_count;
    if (function != NULL && function->columns != NULL &&
        (function->columns[1].name != NULL || (function->flags & FUNCTION_ROUTINE) != 0)) {
        for (const struct function_column *column = function->columns; column->name != NULL;
             column++, call->result_count++) {
            uint32_t type = column->type == TYPE_ANYELEMENT ? type_element(call->resolved.argument_types[0])
                                                            : column->type;
            builder_add_column(
                builder,
                (struct column_info){.name = column->name, .type = type, .typmod = -1, .collation = column->collation});
        }
    } else {
        call->result_count = 1;
        builder_add_column(builder, (struct column_info){.name = function != NULL ? function->name : "grouping",
                                                         .type = call->resolved.result_type,
                                                         .typmod = result_domain(binder, call),
                                                         .collation = bind_call_collation(binder, call)});
    }
    calls->items = arena_grow(binder->arena, calls->items, calls->count, sizeof *pending);
    calls->items[calls->count++] = *pending;
    return pending_result(binder, pending, pending->location);
}

/* ---- aggregates ---- */

/* How many references each enclosing scope has had, innermost first. */
static size_t *count_references(struct binder *binder)
{
    size_t *counts = NULL, depth = 0;
    for (const struct scope *scope = binder->scope; scope != NULL; scope = scope->parent) {
        counts = arena_grow(binder->arena, counts, depth, sizeof *counts);
        counts[depth++] = scope->references;
    }
    return counts;
}

/* An aggregate belongs to the innermost query whose columns it names. */
static struct scope *owning_scope(struct binder *binder, const size_t *references_before)
{
    ASSERT(references_before != NULL);
    for (struct scope *scope = binder->scope; scope != NULL; scope = scope->parent)
        if (scope->references != *references_before++) return scope;
    return binder->scope;
}

static bool mentions_any(const struct plan_call *call, struct pending_calls others)
{
    for (size_t o = 0; o < others.count; o++) {
        for (size_t i = 0; i < call->args.count; i++)
            if (column_set_has(call->args.items[i]->columns, others.items[o].column)) return true;
        if (call->filter != NULL && column_set_has(call->filter->columns, others.items[o].column)) return true;
    }
    return false;
}

/* Either may be a GROUPING(). */
static bool same_aggregate(struct builder *builder, const struct pending_call *a, const struct pending_call *b)
{
    if (a->grouping.count != b->grouping.count) return false;
    for (size_t i = 0; i < a->grouping.count; i++)
        if (!same_as_written(builder, a->grouping.items[i], b->grouping.items[i])) return false;
    return a->grouping.count != 0 || same_call(builder, &a->call, &b->call);
}

struct expr *bind_aggregate(struct binder *binder, const size_t *references, struct pending_call *pending)
{
    struct scope *owner = owning_scope(binder, references);
    int location = pending->location;
    if (!owner->clause.aggregates)
        return bind_fail(binder, location, "42803", "aggregate functions are not allowed in %s", owner->clause.name);
    if (mentions_any(&pending->call, owner->aggregates))
        return bind_fail(binder, location, "42803", "aggregate function calls cannot be nested");
    if (mentions_any(&pending->call, binder->scope->windows))
        return bind_fail(binder, location, "42803", "aggregate function calls cannot contain window function calls");
    if (mentions_any(&pending->call, binder->scope->sets))
        return bind_fail(binder, location, "0A000",
                         "aggregate function calls cannot contain set-returning function calls");
    for (size_t i = 0; i < owner->aggregates.count; i++)
        if (same_aggregate(binder->builder, &owner->aggregates.items[i], pending))
            return pending_result(binder, &owner->aggregates.items[i], location);
    return bind_pending(binder, &owner->aggregates, pending);
}

struct expr *bind_grouping(struct binder *binder, const PgQuery__GroupingFunc *syntax)
{
    const size_t *references = count_references(binder);
    struct pending_call pending = {.call.resolved.result_type = TYPE_INT4, .location = syntax->location};
    if (syntax->n_args > 31)
        return bind_fail(binder, syntax->location, "54023", "GROUPING must have fewer than 32 arguments");
    for (size_t i = 0; i < syntax->n_args; i++) {
        expr_list_add(binder->builder, &pending.grouping, bind_expr(binder, syntax->args[i]));
        if (pending.grouping.items[i] == NULL) return NULL;
    }
    return bind_aggregate(binder, references, &pending);
}

bool bind_check_direct_argument(struct binder *binder, const struct expr *argument)
{
    return !binder->under_grouping_sets || argument->columns.count == 0 ||
           bind_false(binder, argument->location, "0A000",
                      "a column before WITHIN GROUP is not supported with grouping sets");
}

/* Appends the sort keys to the arguments. DISTINCT also sorts, by the arguments, as it does in PostgreSQL. */
static bool bind_aggregate_order(struct binder *binder, const PgQuery__FuncCall *syntax, struct plan_call *call)
{
    struct builder *builder = binder->builder;
    struct expr_list arguments = {call->args.items, call->argument_count};
    call->order = ARENA_ARRAY(binder->arena, struct sort_key, syntax->n_agg_order + arguments.count);
    for (size_t i = 0; syntax->agg_within_group && i < syntax->n_args; i++)
        if (!bind_check_direct_argument(binder, arguments.items[i])) return false;
    for (size_t i = 0; i < syntax->n_agg_order; i++) {
        const PgQuery__SortBy *by = syntax->agg_order[i]->sort_by;
        struct expr *key = syntax->agg_within_group ? arguments.items[arguments.count - syntax->n_agg_order + i]
                                                    : bind_expr(binder, by->node);
        if (!bind_sort_direction(binder, by, key, &call->order[i])) return false;
        key = call->order[i].column;
        bool listed = !call->distinct;
        for (size_t a = 0; a < arguments.count && !listed; a++)
            listed = expr_equal(builder, expr_strip_casts(arguments.items[a]), expr_strip_casts(key));
        if (!listed)
            return bind_false(binder, key->location, "42P10",
                              "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list");
        expr_list_add(builder, &call->args, bind_key(binder, key, KEY_FOR_ORDER));
    }
    for (size_t i = 0; call->distinct && i < arguments.count; i++) {
        if (arguments.items[i]->type == TYPE_UNKNOWN) continue;
        if (!bind_check_ordered(binder, arguments.items[i], "an equality operator")) return false;
        if ((call->resolved.function->flags & FUNCTION_ROUTINE) == 0 &&
            strcmp(call->resolved.function->name, "count") == 0) {
            call->args.items[i] = bind_key(binder, arguments.items[i], KEY_FOR_EQUALITY);
            if (call->args.items[i] != NULL) call->resolved.argument_types[i] = call->args.items[i]->type;
        } else {
            call->distinct_by_keys |= bind_key(binder, arguments.items[i], KEY_FOR_EQUALITY) != arguments.items[i];
            expr_list_add(builder, &call->args, bind_key(binder, arguments.items[i], KEY_FOR_ORDER));
        }
    }
    return !builder->failed;
}

/* A window's arguments are computed before it, for all rows. FILTER must keep them from failing for the rows that it rejects.
 * A volatile FILTER can't be computed twice. Continuous views of earlier editions keep their columns. */
static void guard_by_filter(struct binder *binder, struct plan_call *call)
{
    struct builder *builder = binder->builder;
    if (call->filter == NULL || (call->filter->flags & EXPR_VOLATILE) != 0 || builder->context.edition < EDITION_2)
        return;
    for (size_t i = 0; i < call->args.count; i++) {
        struct expr *arg = call->args.items[i];
        if (expr_strip_casts(arg)->arg_count == 0) continue;
        struct expr model = {.kind = EXPR_CASE,
                             .type = arg->type,
                             .typmod = arg->typmod,
                             .location = arg->location,
                             .shape = arg->shape};
        struct expr *choice[] = {call->filter, arg, expr_constant(builder, arg->type, value_null())};
        call->args.items[i] = expr_make(builder, &model, choice, ARRAY_COUNT(choice));
    }
}

static struct expr *bind_window_call(struct binder *binder, const PgQuery__FuncCall *syntax,
                                     struct pending_call *pending)
{
    struct scope *scope = binder->scope;
    int location = syntax->location;
    if (syntax->agg_distinct)
        return bind_fail(binder, location, "0A000", "DISTINCT is not implemented for window functions");
    if (syntax->n_agg_order != 0)
        return bind_fail(binder, location, "0A000", "aggregate ORDER BY is not implemented for window functions");
    if (pending->call.filter != NULL && pending->call.resolved.function->kind == FUNCTION_WINDOW)
        return bind_fail(binder, location, "0A000", "FILTER is not implemented for non-aggregate window functions");
    if (!scope->clause.windows)
        return bind_fail(binder, location, "42P20", "window functions are not allowed in %s", scope->clause.name);
    if (mentions_any(&pending->call, scope->windows))
        return bind_fail(binder, location, "42P20", "window function calls cannot be nested");
    if (mentions_any(&pending->call, scope->sets))
        return bind_fail(binder, location, "0A000",
                         "window function calls cannot contain set-returning function calls");
    if (!bind_window(binder, syntax->over, pending)) return NULL;
    guard_by_filter(binder, &pending->call);
    for (size_t i = 0; i < scope->windows.count; i++) {
        const struct pending_call *other = &scope->windows.items[i];
        if (same_call(binder->builder, &other->call, &pending->call) &&
            bind_same_window(binder->builder, other, pending) &&
            same_frame(binder->builder, &other->call.frame, &pending->call.frame))
            return pending_result(binder, other, location);
    }
    return bind_pending(binder, &scope->windows, pending);
}

static bool bind_filter(struct binder *binder, const PgQuery__FuncCall *syntax, struct plan_call *call)
{
    if (syntax->agg_filter == NULL) return true;
    call->filter = bind_require(binder, bind_expr(binder, syntax->agg_filter), TYPE_BOOL, "FILTER");
    return call->filter != NULL;
}

struct expr *bind_aggregate_call(struct binder *binder, const PgQuery__FuncCall *syntax, const size_t *references,
                                 struct pending_call *pending)
{
    if (!bind_filter(binder, syntax, &pending->call)) return NULL;
    if (syntax->over != NULL) return bind_window_call(binder, syntax, pending);
    return bind_aggregate_order(binder, syntax, &pending->call) ? bind_aggregate(binder, references, pending) : NULL;
}

static struct expr *bind_set_call(struct binder *binder, struct pending_call *pending)
{
    struct scope *scope = binder->scope;
    if (!scope->clause.sets)
        return bind_fail(binder, pending->location, "0A000", "set-returning functions are not allowed in %s",
                         scope->clause.name);
    for (size_t i = 0; i < scope->sets.count; i++) {
        const struct pending_call *other = &scope->sets.items[i];
        if (scope->clause.repeats_sets && same_call(binder->builder, &other->call, &pending->call))
            return pending_result(binder, other, pending->location);
        for (size_t a = 0; a < pending->call.args.count; a++)
            for (size_t r = 0; r < other->call.result_count; r++)
                if (column_set_has(pending->call.args.items[a]->columns, other->column + (int)r))
                    pending->level = MAX(pending->level, other->level + 1);
    }
    return bind_pending(binder, &scope->sets, pending);
}

static bool check_call_syntax(struct binder *binder, const PgQuery__FuncCall *syntax, const struct function *function)
{
    int location = syntax->location;
    const char *name = function->name;
    if (function->kind == FUNCTION_WINDOW)
        return syntax->over != NULL ||
               bind_false(binder, location, "42809", "window function %s requires an OVER clause", name);
    if (function->kind == FUNCTION_AGGREGATE) {
        bool ordered_set = (function->flags & FUNCTION_ORDERED_SET) != 0;
        if (ordered_set && !syntax->agg_within_group)
            return bind_false(binder, location, "42809", "WITHIN GROUP is required for ordered-set aggregate %s", name);
        if (!ordered_set && syntax->agg_within_group)
            return bind_false(binder, location, "42809",
                              "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", name);
        if (syntax->n_args == 0 && !syntax->agg_star && !ordered_set)
            return bind_false(binder, location, "42809",
                              "%s(*) must be used to call a parameterless aggregate function", name);
        return true;
    }
    const char *misplaced = syntax->agg_star             ? "*"
                            : syntax->agg_distinct       ? "DISTINCT"
                            : syntax->n_agg_order != 0   ? "ORDER BY"
                            : syntax->agg_filter != NULL ? "FILTER"
                            : syntax->over != NULL       ? "OVER"
                                                         : NULL;
    return misplaced == NULL ||
           bind_false(binder, location, "42809", "%s specified, but %s is not an aggregate function", misplaced, name);
}

/* text(x) is a cast, unless a function of that name exists. */
static uint32_t cast_named(const char *name, struct expr_list args)
{
    uint32_t type = args.count == 1 && older_function_named(name) == NULL ? type_by_name(name) : TYPE_NONE;
    if (type == TYPE_NONE) return TYPE_NONE;
    uint32_t from = args.items[0]->type;
    return from == TYPE_UNKNOWN || from == type || cast_allowed(from, type, CAST_EXPLICIT) ? type : TYPE_NONE;
}

/* name(t) is the field of that name, if the row has one. Stored text writes that as t.name, so there the call is a cast. */
static bool names_field(const struct binder *binder, const PgQuery__FuncCall *syntax, const struct expr *argument)
{
    if (binder->is_stored || binder->view_depth != 0 || syntax->n_funcname != 1 || !type_is_row(argument->type))
        return false;
    const struct record_shape *shape = argument->shape;
    for (size_t i = 0; shape != NULL && i < shape->count; i++)
        if (strcmp(shape->names[i], node_string(syntax->funcname[0])) == 0) return true;
    return false;
}

/* Resolves a call of a built-in function. Gives NULL, or the cast that it turns out to be. */
static struct expr *bind_built_in(struct binder *binder, const PgQuery__FuncCall *syntax, struct plan_call *call)
{
    const char *name = node_string(syntax->funcname[syntax->n_funcname - 1]);
    const char *schema = syntax->n_funcname > 1 ? node_string(syntax->funcname[syntax->n_funcname - 2]) : "pg_catalog";
    if (strcmp(schema, "cairn") == 0) name = arena_printf(binder->arena, "cairn.%s", name);
    else if (strcmp(schema, "pg_catalog") != 0 && strcmp(schema, "information_schema") != 0 &&
             !extensions_have_function(&binder->builder->txn->names, schema, name))
        return bind_fail(binder, syntax->location, "42883", "function %s.%s does not exist", schema, name);
    if (!bind_arguments(binder, name, syntax, &call->args)) return NULL;
    if (syntax->func_variadic && function_spreading(name, call->args.count) != NULL) {
        resolve_spreading(binder, function_spreading(name, call->args.count), call, syntax->location);
        return NULL;
    }
    bool takes_array = strcmp(name, "pg_get_publication_tables") == 0; /* it has an overload for the array */
    if (syntax->func_variadic && !takes_array && call->args.count != 0 &&
        !spread_variadic(binder, &call->args, syntax->location))
        return NULL;
    for (size_t i = 0; syntax->agg_within_group && i < syntax->n_agg_order; i++)
        expr_list_add(binder->builder, &call->args, bind_expr(binder, syntax->agg_order[i]->sort_by->node));
    if (binder->builder->failed) return NULL;
    struct user_choices choices = bind_call_choices(binder, syntax);
    uint32_t cast = choices.hides_type ? TYPE_NONE : cast_named(name, call->args);
    if (cast != TYPE_NONE && names_field(binder, syntax, call->args.items[0])) /* bind_call_as_field goes on */
        return bind_fail(binder, syntax->location, "42883", "function %s(%s) does not exist", name,
                         bind_type_name(binder, call->args.items[0]->type));
    if (cast != TYPE_NONE) return bind_cast(binder, call->args.items[0], cast, -1, syntax->location);

    if (call->args.count == 1 && modifier_is_domain(call->args.items[0]->typmod) && strcmp(name, "pg_typeof") == 0)
        return expr_constant(binder->builder, TYPE_REGTYPE,
                             value_int(type_declared(TYPE_NONE, call->args.items[0]->typmod)));

    if (call->args.count == 1 && call->args.items[0]->type == TYPE_UNKNOWN &&
        call->args.items[0]->kind == EXPR_CONSTANT && strcmp(name, "pg_typeof") == 0)
        return expr_constant(binder->builder, TYPE_REGTYPE, value_int(TYPE_UNKNOWN));

    call->argument_count = call->args.count;
    (void)resolve_function(binder, name, call->args.items, call->args.count, syntax->location, choices,
                           &call->resolved);
    return NULL;
}

/* json_populate_record and its kin give the type of their first argument, whose domain must hold for the result. */
static struct expr *within_domain(struct binder *binder, const struct plan_call *call, struct expr *result)
{
    const struct function *function = call->resolved.function;
    if (result == NULL || (function->flags & FUNCTION_ROUTINE) != 0 || function->result == TYPE_BOOL ||
        strstr(function->name, "_populate_record") == NULL || !modifier_is_domain(call->args.items[0]->typmod))
        return result;
    return bind_coerce(binder, result, result->type, call->args.items[0]->typmod, CAST_ASSIGNMENT);
}

/* A statement that names a sequence in nextval or its kin needs USAGE on its schema, as for a table. The call reports a wrong name. */
static bool check_sequence_schema(struct binder *binder, const PgQuery__FuncCall *syntax,
                                  const struct function *function)
{
    if (!binder->enforces_policies || syntax->n_args == 0 || (function->flags & FUNCTION_ROUTINE) != 0 ||
        (strcmp(function->name, "nextval") != 0 && strcmp(function->name, "currval") != 0 &&
         strcmp(function->name, "setval") != 0))
        return true;
    const PgQuery__Node *name = syntax->args[0];
    while (NODE_IS(name, TYPE_CAST)) name = name->type_cast->arg;
    if (!NODE_IS(name, A_CONST) || name->a_const->val_case != PG_QUERY__A__CONST__VAL_SVAL) return true;
    struct sql_txn *txn = binder->builder->txn;
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(txn, binder->arena, &ignored);
    uint32_t oid;
    if (!privileges_are_enforced(txn) ||
        !context.hooks->object_oid(&context, TYPE_REGCLASS, bytes_str(name->a_const->sval->sval), &oid))
        return true;
    const struct relation *sequence = schema_object(&txn->names, oid);
    return sequence == NULL || bind_check_schema_of(binder, sequence, syntax->location);
}

static bool is_void_parameter(const struct binder *binder, const PgQuery__Node *node)
{
    if (!NODE_IS(node, PARAM_REF) || binder->variables != NULL || binder->no_parameters) return false;
    size_t index = (size_t)node->param_ref->number - 1;
    return index < binder->statement->description.parameter_count &&
           binder->statement->parameter_types[index] == TYPE_VOID;
}

/* A driver that can't tell a function's inputs from its outputs passes the outputs as parameters of the type void, as JDBC does. */
static const PgQuery__FuncCall *without_void_parameters(struct binder *binder, const PgQuery__FuncCall *syntax)
{
    size_t kept = 0;
    while (kept < syntax->n_args && !is_void_parameter(binder, syntax->args[kept])) kept++;
    if (kept == syntax->n_args) return syntax;
    PgQuery__FuncCall *copy = arena_copy(binder->arena, syntax, sizeof *syntax);
    copy->args = (PgQuery__Node **)arena_copy(binder->arena, (const void *)syntax->args,
                                              syntax->n_args * sizeof(PgQuery__Node *));
    for (size_t i = kept; i < syntax->n_args; i++)
        if (!is_void_parameter(binder, syntax->args[i])) copy->args[kept++] = syntax->args[i];
    copy->n_args = kept;
    return copy;
}

struct expr *bind_call(struct binder *binder, const PgQuery__FuncCall *syntax)
{
    syntax = without_void_parameters(binder, syntax);
    const size_t *references = count_references(binder);
    if (is_hypothetical(syntax)) return bind_hypothetical(binder, syntax, references);
    if (bind_is_json_call(binder, syntax)) return bind_json_call(binder, syntax, references);
    struct pending_call *pending = ARENA_NEW(binder->arena, struct pending_call);
    struct plan_call *call = &pending->call;
    pending->location = syntax->location;
    if (!bind_routine_call(binder, syntax, false, call)) return NULL;
    struct expr *action = call->resolved.function == NULL ? bind_merge_action(binder, syntax) : NULL;
    if (action != NULL || binder->builder->failed) return action;
    struct expr *cast = call->resolved.function == NULL ? bind_built_in(binder, syntax, call) : NULL;
    if (cast != NULL || binder->builder->failed || call->resolved.function == NULL) return cast;
    call->distinct = syntax->agg_distinct != 0;
    if (!bind_extension_call(binder, syntax, call->resolved.function) ||
        !check_call_syntax(binder, syntax, call->resolved.function) ||
        !check_sequence_schema(binder, syntax, call->resolved.function) ||
        !bind_collate_addition(binder, call, syntax->location))
        return NULL;
    if (!bind_filter(binder, syntax, call)) return NULL;
    bool is_routine = (call->resolved.function->flags & FUNCTION_ROUTINE) != 0;
    const char *name = is_routine ? "" : call->resolved.function->name;
    if (call->resolved.function->kind == FUNCTION_AGGREGATE && (strcmp(name, "min") == 0 || strcmp(name, "max") == 0)) {
        struct expr chosen = {.type = call->resolved.result_type,
                              .typmod = result_domain(binder, call),
                              .collation = call->args.items[0]->collation,
                              .collation_explicit = call->args.items[0]->collation_explicit};
        bool keyed;
        if (!bind_extreme_keys(binder, call->args.items, 1, &keyed)) return NULL;
        if (keyed) call->resolved.result_type = call->resolved.argument_types[0] = TYPE_BYTEA;
        struct expr *result = syntax->over != NULL                         ? bind_window_call(binder, syntax, pending)
                              : bind_aggregate_order(binder, syntax, call) ? bind_aggregate(binder, references, pending)
                                                                           : NULL;
        return keyed ? bind_value_of_key(binder, result, &chosen) : result;
    }
    expr_list_add(binder->builder, &call->args, NULL); /* room for one more */
    if (!bind_collate_call(binder, &call->resolved, call->args.items, &call->argument_count)) return NULL;
    call->args.count = call->argument_count;
    if (syntax->over != NULL) return bind_window_call(binder, syntax, pending);
    call->resolved.function = bind_owned_call(binder, call->resolved.function);
    bool writes = (call->resolved.function->flags & FUNCTION_WRITES) != 0;
    binder->statement->description.calls_volatile |= writes;
    binder->statement->description.calls_routines |= (call->resolved.function->flags & FUNCTION_RUNS_QUERY) != 0;
    if (!is_routine && model_reads_add_call(&binder->statement->description.models, call->resolved.function))
        binder->statement->needs_snapshot = true;
    if (call->resolved.function->kind == FUNCTION_SET)
        return within_domain(binder, call, bind_set_call(binder, pending));
    if (is_routine && call->resolved.function->kind == FUNCTION_SCALAR) {
        struct expr *inlined = bind_inlined_expression(binder, call);
        return inlined != NULL || binder->builder->failed ? inlined : bind_routine_result(binder, call);
    }
    if (call->resolved.function->kind != FUNCTION_AGGREGATE)
        return within_domain(binder, call,
                             bind_typed_call(binder, EXPR_CALL, &call->resolved, call->args.items, call->args.count));
    return bind_aggregate_order(binder, syntax, call) ? bind_aggregate(binder, references, pending) : NULL;
}
