/* compile.c - from the bound query of a view to the operators that maintain it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The planner is not used: its choices follow statistics, and the stored state needs the same operators for ever. So a
 * query that a release accepts must keep its operators. Conditions move down as far as they can, and unused columns are left out.
 * The fingerprint covers every choice, so that state is never read by operators that did not write it. */
#include "base/hash.h"
#include "scalar/func/datetime/time_windows.h"
#include "sql/bind/bind.h"
#include "sql/bind/stored/stored_query.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/regional.h"
#include "sql/continuous/compile/clock_expr.h"
#include "sql/continuous/compile/join_order.h"
#include "sql/continuous/compile/lineage.h"
#include "sql/continuous/compile/lookup_plan.h"
#include "sql/continuous/compile/rewrite.h"
#include "sql/continuous/compile/routines.h"
#include "sql/continuous/compile/time_bounds.h"
#include "sql/continuous/compile/view_rules.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/readers/topic_rows.h"
#include "sql/plan/planner.h"

enum { FRAME_ROWS_MAX = 10000 };

struct compiler {
    struct dataflow *flow;
    struct builder *builder;
    struct arena *arena;
    const struct rewriting *rewriting;
    bool has_window, drops_order;
    /* The view has a watermark, and no tumble or hop. Beside those, joins have always kept all rows and taken none for late. */
    bool watermark_is_of_rows;
    struct flow_operator *sessions, *sessions_over; /* the last that were made */
    struct column_list results;
    const struct view_rules *rules;
    uint32_t looked_up; /* a bit for each of rules->lookup_oids */
    bool has_final_groups, has_idle_groups;
    int *ordinals; /* by column id: in which order the fingerprint met it. Ids shift when a table gets a new column */
    size_t ordinal_slots;
    int ordinal_count;
    bool has_groups;
    struct lineage lineage; /* with PRINT_LAYOUT, it stands in for those ordinals */
};

/* What the operator above asks of a subtree. */
struct demand {
    struct column_set columns;
    struct expr_list conditions; /* that its rows must satisfy */
    /* For a function in FROM: the plan to its left, whose rows it takes in place of its own single one. */
    const struct plan *lateral;
};

static struct flow_operator *compile(struct compiler *c, const struct plan *plan, struct demand demand);

static void *refuse(struct compiler *c, const char *what, const char *hint)
{
    return flow_refuse(c->builder, what, hint);
}

/* For an operator that keeps all rows of its input. Dropping some would change later results. */
static bool check_retention(struct compiler *c, const struct flow_operator *input, const char *what, const char *hint)
{
    if (c->rules->retention_us == 0 || !input->is_endless) return true;
    refuse(c, arena_printf(c->arena, "a retention together with %s, whose later results need old rows", what), hint);
    return false;
}

/* ---- the fingerprint ---- */

static void note_number(struct compiler *c, uint64_t number)
{
    c->flow->fingerprint = hash_u64(c->flow->fingerprint ^ number);
}

static void note_bytes(struct compiler *c, struct bytes bytes) { note_number(c, hash64(bytes, 0)); }

static void note_columns(struct compiler *c, const int *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (lineage_of(c->lineage, ids[i]) != 0) {
            note_number(c, lineage_of(c->lineage, ids[i]));
            continue;
        }
        while (c->ordinal_slots <= (size_t)ids[i]) {
            c->ordinals = arena_grow(c->arena, c->ordinals, c->ordinal_slots, sizeof *c->ordinals);
            c->ordinals[c->ordinal_slots++] = 0;
        }
        ASSERT(c->ordinals != NULL);
        if (c->ordinals[ids[i]] == 0) c->ordinals[ids[i]] = ++c->ordinal_count;
        note_number(c, (uint64_t)c->ordinals[ids[i]] << 32 | flow_type(c->flow, ids[i]));
    }
}

/* With PRINT_LAYOUT, takes back all that has been noted since the fingerprint was `before`, and returns a hash of that. */
static uint64_t leave_out(struct compiler *c, uint64_t before)
{
    uint64_t reached = c->flow->fingerprint;
    if (c->flow->print == PRINT_LAYOUT) c->flow->fingerprint = before;
    return reached;
}

static void note_for_layout(struct compiler *c, uint64_t number)
{
    if (c->flow->print == PRINT_LAYOUT) note_number(c, number);
}

/* With PRINT_GROUPS, the fingerprint begins anew at the first grouping that is met. Returns whether this is it. */
static bool begin_groups_print(struct compiler *c)
{
    if (c->flow->print != PRINT_GROUPS || c->has_groups) return false;
    c->has_groups = true;
    c->flow->fingerprint = 0;
    c->ordinal_count = 0;
    for (size_t i = 0; i < c->ordinal_slots; i++) c->ordinals[i] = 0;
    return true;
}

/* ---- expressions ---- */

/* A row must give the same result when it goes as when it came. */
static bool check_function(struct compiler *c, const struct function *function)
{
    if ((function->flags & FUNCTION_ROUTINE) != 0) {
        c->flow->calls_routines = true;
        note_number(c, view_routine_prepare(c->builder, c->flow->view, function));
        return !c->builder->failed;
    }
    note_bytes(c, bytes_str(function->name));
    /* That applies a column definition list, as of jsonb_to_recordset. It needs the session only to look up types. */
    bool declares_columns = strcmp(function->name, "declared_columns") == 0;
    if (declares_columns || !function_changes_by_itself(function)) return true;
    refuse(c, arena_printf(c->arena, "a call of %s(), whose result changes by itself", function->name),
           "Call it in the query that reads the view.");
    return false;
}

static bool check_expr(struct compiler *c, const struct expr *expr)
{
    if (!builder_step(c->builder)) return false;
    if (expr->kind == EXPR_SUBQUERY) refuse(c, "a subquery in this place", "Write it as a join.");
    if (c->builder->failed || (expr->function != NULL && !check_function(c, expr->function))) return false;
    note_number(c, (uint64_t)expr->kind << 32 | expr->type);
    if (c->flow->print != PRINT_STORED) note_number(c, lineage_of_node(expr));
    if (expr->kind == EXPR_CONSTANT) note_number(c, value_hash(expr->type, expr->value, 0));
    if (expr->kind == EXPR_COLUMN) note_columns(c, &expr->number, 1);
    for (size_t i = 0; i < expr->arg_count; i++)
        if (!check_expr(c, expr->args[i])) return false;
    return true;
}

/* After an error the result is not to be used; the caller looks at builder->failed. */
static struct flow_expr *compile_exprs(struct compiler *c, struct expr *const *exprs, size_t count)
{
    ASSERT(exprs != NULL || count == 0);
    struct flow_expr *compiled = ARENA_ARRAY(c->arena, struct flow_expr, count);
    for (size_t i = 0; i < count && check_expr(c, exprs[i]); i++) {
        compiled[i].columns = exprs[i]->columns;
        compiled[i].expr = plan_finish_expr(c->builder, exprs[i]);
        if (!c->builder->failed) compiled[i].sites = ARENA_ARRAY(c->arena, void *, compiled[i].expr->size);
    }
    return compiled;
}

static struct column_set with_columns_of(struct compiler *c, struct column_set columns, struct expr_list exprs)
{
    for (size_t i = 0; i < exprs.count; i++) columns = column_set_union(c->arena, columns, exprs.items[i]->columns);
    return columns;
}

static struct column_set only_those_in(struct compiler *c, struct column_set columns, struct column_set allowed)
{
    return column_set_minus(c->arena, columns, column_set_minus(c->arena, columns, allowed));
}

static struct column_list list_of(struct compiler *c, struct column_set columns)
{
    struct column_list list = {0};
    column_list_add_all(c->arena, &list, columns.ids, columns.count);
    note_columns(c, list.ids, list.count);
    return list;
}

/* Adds what the call reads to `columns`. */
static struct flow_call compile_call(struct compiler *c, const struct plan_call *call, struct column_set *columns)
{
    struct flow_call compiled = {.resolved = call->resolved,
                                 .args = compile_exprs(c, call->args.items, call->argument_count),
                                 .argument_count = call->argument_count,
                                 .result_count = call->result_count,
                                 .distinct = call->distinct};
    check_function(c, call->resolved.function);
    if (call->distinct_by_keys) refuse(c, "DISTINCT with a nondeterministic collation in this aggregate", NULL);
    note_number(c, call->distinct);
    *columns = with_columns_of(c, *columns, call->args);
    if (call->filter == NULL) return compiled;
    compiled.filter = compile_exprs(c, &call->filter, 1);
    *columns = column_set_union(c->arena, *columns, call->filter->columns);
    return compiled;
}

/* Takes the conditions that read only these columns off the list. */
static struct expr_list take_conditions(struct compiler *c, struct expr_list *conditions, struct column_set columns)
{
    struct expr_list taken = {0}, left = {0};
    for (size_t i = 0; i < conditions->count; i++)
        expr_list_add(c->builder, column_set_within(conditions->items[i]->columns, columns) ? &taken : &left,
                      conditions->items[i]);
    *conditions = left;
    return taken;
}

/* ---- the clock ---- */

/* Checks what is added to the clock, as any expression. */
static void check_clock(struct compiler *c, const struct expr *expr)
{
    note_number(c, (uint64_t)expr->kind << 32 | expr->type);
    if (expr->function != NULL) note_bytes(c, bytes_str(expr->function->name));
    for (size_t i = 0; i < expr->arg_count; i++) {
        if (expr_follows_clock(c->builder, expr->args[i])) check_clock(c, expr->args[i]);
        else check_expr(c, expr->args[i]);
    }
}

static struct flow_operator *compile_clock(struct compiler *c, struct flow_operator *input, struct expr *condition,
                                           struct column_set kept)
{
    static const enum comparison mirrored[] = {
        [COMPARE_LT] = COMPARE_GT, [COMPARE_LE] = COMPARE_GE, [COMPARE_GT] = COMPARE_LT, [COMPARE_GE] = COMPARE_LE};
    int side = clock_bound_side(c->builder, condition);
    enum comparison comparison = side == 1 ? expr_comparison(condition) : mirrored[expr_comparison(condition)];
    struct evaluator now = c->flow->evaluator;
    const struct value *bound;
    check_clock(c, condition->args[side]);
    note_number(c, comparison);
    struct flow_expr *time = compile_exprs(c, &condition->args[1 - side], 1);
    if (c->builder->failed) return NULL;
    int64_t created_us = c->builder->context.transaction_time_us;
    c->builder->context.transaction_time_us = now.context.transaction_time_us = c->flow->now_us;
    const struct expr *finished = plan_finish_expr(c->builder, condition->args[side]);
    c->builder->context.transaction_time_us = created_us;
    if (c->builder->failed) return NULL;
    now.sites = ARENA_ARRAY(c->arena, void *, finished->size);
    c->builder->failed = !expr_eval(&now, finished, &(struct batch){NULL, 1}, c->arena, &bound);
    if (c->builder->failed || bound->null) return refuse(c, "a comparison with a time that is NULL", NULL);
    struct flow_operator *filter = flow_clock(input, *time, comparison, bound->i, list_of(c, kept));
    if (comparison == COMPARE_GT || comparison == COMPARE_GE) filter->is_endless = false;
    return filter;
}

/* Adds the column `result`, which has the value of an expression that reads the clock. */
static struct flow_operator *compile_timed(struct compiler *c, struct flow_operator *input, struct expr *expr,
                                           int result, struct column_set kept)
{
    int clock = builder_add_column(c->builder, (struct column_info){.type = TYPE_TIMESTAMPTZ, .typmod = -1});
    struct flow_timed timed = {list_of(c, column_set_union(c->arena, kept, expr->columns))};
    struct expr_list indicators = {0};
    if (!check_retention(c, input, "this use of the clock", "Compare a column with now() minus an interval."))
        return NULL;
    expr = clock_as_column(c->builder, expr, clock);
    timed.value = compile_exprs(c, &expr, 1);
    note_columns(c, &result, 1);
    if (c->builder->failed) return NULL;
    uint64_t fingerprint = c->flow->fingerprint; /* a later release may find better indicators for the same state */
    expr = expr_simplify(c->builder, expr);
    if (expr != NULL) clock_find_indicators(c->builder, expr, clock, &indicators);
    timed.indicators = compile_exprs(c, indicators.items, indicators.count);
    timed.indicator_count = indicators.count;
    c->flow->fingerprint = fingerprint;
    return c->builder->failed ? NULL : flow_timed(input, &timed, result);
}

static struct flow_operator *compile_timed_filter(struct compiler *c, struct flow_operator *input,
                                                  struct expr *condition, struct column_set kept)
{
    int verdict = builder_add_column(c->builder, (struct column_info){.type = TYPE_BOOL, .typmod = -1});
    struct flow_operator *timed = compile_timed(c, input, condition, verdict, kept);
    const struct flow_expr *passes = compile_exprs(c, (struct expr *[]){expr_column(c->builder, verdict)}, 1);
    return c->builder->failed ? NULL : flow_filter(timed, *passes, kept);
}

/* Applies the conditions that are left. Those on the clock come last, as they keep the rows that they get. */
static struct flow_operator *satisfy(struct compiler *c, struct flow_operator *op, struct demand demand)
{
    if (op == NULL || c->builder->failed) return NULL;
    struct expr_list plain = {0}, timed = {0};
    bool has_only_bounds = true;
    for (size_t i = 0; i < demand.conditions.count; i++) {
        struct expr *condition = demand.conditions.items[i];
        bool is_bound = clock_bound_side(c->builder, condition) >= 0;
        bool is_plain = !is_bound && !expr_reads_clock(c->builder, condition);
        has_only_bounds = has_only_bounds && (is_bound || is_plain);
        expr_list_add(c->builder, is_plain ? &plain : &timed, condition);
    }
    if (plain.count != 0) {
        struct expr *all = expr_combine(c->builder, EXPR_AND, plain);
        uint64_t before = c->flow->fingerprint;
        struct flow_expr *condition = compile_exprs(c, &all, 1);
        if (op->append_only) leave_out(c, before);
        op = c->builder->failed ? NULL : flow_filter(op, *condition, with_columns_of(c, demand.columns, timed));
    }
    if (op != NULL && !has_only_bounds)
        return compile_timed_filter(c, op, expr_combine(c->builder, EXPR_AND, timed), demand.columns);
    while (op != NULL && timed.count != 0) {
        struct expr *condition = timed.items[--timed.count];
        op = compile_clock(c, op, condition, with_columns_of(c, demand.columns, timed));
    }
    return op;
}

static struct column_set columns_for(struct compiler *c, struct demand demand)
{
    return with_columns_of(c, demand.columns, demand.conditions);
}

/* ---- leaves ---- */

/* Its bit for `looked_up`; 0 if the option lookup does not name the table. */
static uint32_t lookup_bit(const struct compiler *c, const struct plan *scan)
{
    uint32_t bits = 0;
    for (size_t i = 0; scan != NULL && i < c->rules->lookup_count; i++)
        if (c->rules->lookup_oids[i] == scan->scan->relation->oid) bits |= 1u << i;
    return bits;
}

static bool is_cql_scan(const struct compiler *c, const struct plan *scan)
{
    for (size_t i = 0; i < c->rewriting->cql_scan_count; i++)
        if (c->rewriting->cql_scans[i] == scan->scan) return true;
    return false;
}

/* Checks that a view can read these columns of the table, and gives their positions in it. */
static struct column_list table_positions(struct compiler *c, const struct plan *plan, struct column_set wanted)
{
    const struct relation *table = plan->scan->relation;
    struct column_list positions = {0};
    if (table->kind != OBJECT_TABLE || table->unpopulated || table->continuous.rules.discards_rows)
        refuse(c, arena_printf(c->arena, "\"%s\" as a source: it has no stored rows", table->name), NULL);
    else if (table_whole_family(&c->builder->txn->names, c->arena, table).count > 1)
        refuse(c, arena_printf(c->arena, "\"%s\" as a source: other tables inherit from it", table->name), NULL);
    note_number(c, table->oid);
    for (size_t i = 0; i < wanted.count; i++) {
        column_list_add(c->arena, &positions, column_list_find(plan->produces, wanted.ids[i]));
        if ((size_t)positions.ids[i] >= table->column_count) refuse(c, "a system column", NULL);
        else note_number(c, (uint64_t)table->columns[positions.ids[i]].number);
    }
    return positions;
}

static struct flow_operator *compile_scan(struct compiler *c, const struct plan *plan, struct demand demand)
{
    const struct relation *table = plan->scan->relation;
    struct column_set wanted = columns_for(c, demand);
    if (lookup_bit(c, plan) != 0)
        return refuse(c, arena_printf(c->arena, "the lookup table \"%s\" in this place", table->name),
                      "Write the events first, and add each lookup table with JOIN or LEFT JOIN.");
    struct column_list positions = table_positions(c, plan, wanted);
    if (c->builder->failed) return NULL;
    return satisfy(c, flow_table(c->flow, table, list_of(c, wanted), positions, is_cql_scan(c, plan)), demand);
}

static struct flow_operator *compile_collection(struct compiler *c, const struct plan *plan, struct demand demand)
{
    const char *names[2];
    if (plan->calls[0].argument_count > ARRAY_COUNT(names))
        return refuse(c, "a filter in cairn.documents", "Write it in WHERE.");
    if (plan->produces.count != plan->calls[0].result_count) return refuse(c, "a collection WITH ORDINALITY", NULL);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        const struct expr *name = expr_simplify(c->builder, plan->calls[0].args.items[i]);
        if (name == NULL || name->kind != EXPR_CONSTANT || name->value.null)
            return refuse(c, "a collection whose name is not constant", NULL);
        names[i] = arena_string(c->arena, value_view(name->value));
        note_bytes(c, value_view(name->value));
    }
    struct flow_operator *source = flow_collection(c->flow, names[0], names[1], list_of(c, columns_for(c, demand)),
                                                   plan->produces.ids[0]);
    if (source == NULL) c->builder->failed = true;
    return satisfy(c, source, demand);
}

static struct flow_operator *compile_source(struct compiler *c, const struct plan *plan, struct demand demand)
{
    bool is_topic = plan->source->class == &topic_source;
    if (plan->source->class != &stream_source && !is_topic)
        return refuse(c, "files as a source", "Load them into a table, and let the view read that.");
    uint64_t before = c->flow->fingerprint;
    note_bytes(c, plan->source->description);
    note_columns(c, plan->produces.ids, plan->produces.count);
    leave_out(c, before);
    struct flow_operator *stream = (is_topic ? flow_topic : flow_stream)(c->flow, plan->source->description,
                                                                         plan->produces);
    if (stream == NULL) c->builder->failed = true;
    else stream->is_endless = true;
    return satisfy(c, stream, demand);
}

static struct flow_operator *compile_values(struct compiler *c, const struct plan *plan, struct demand demand)
{
    if (demand.lateral != NULL) return compile(c, demand.lateral, (struct demand){demand.columns, demand.conditions});
    struct flow_expr *exprs = compile_exprs(c, plan->exprs.items, plan->exprs.count);
    note_columns(c, plan->produces.ids, plan->produces.count);
    return satisfy(c, flow_values(c->flow, plan->produces, exprs, plan->row_count), demand);
}

/* ---- operators of one input ---- */

static struct column_set columns_below(struct compiler *c, const struct plan *plan, struct demand demand)
{
    struct column_set columns = plan->inputs[0]->outputs;
    return demand.lateral != NULL ? column_set_union(c->arena, columns, demand.lateral->outputs) : columns;
}

/* A condition on a column that is computed from the clock gets the computation in its place, as it changes less often than that. */
static struct expr_list inline_clock_columns(struct compiler *c, const struct plan *map, struct expr_list conditions)
{
    struct column_list columns = {0};
    struct expr_list values = {0}, inlined = {0};
    for (size_t i = 0; i < map->exprs.count; i++) {
        if (!expr_reads_clock(c->builder, map->exprs.items[i])) continue;
        column_list_add(c->arena, &columns, map->produces.ids[i]);
        expr_list_add(c->builder, &values, map->exprs.items[i]);
    }
    for (size_t i = 0; i < conditions.count; i++)
        expr_list_add(c->builder, &inlined, flow_substitute(c->builder, conditions.items[i], columns, values));
    return inlined;
}

static struct flow_operator *compile_map(struct compiler *c, const struct plan *plan, struct demand demand)
{
    struct column_set below = columns_below(c, plan, demand);
    demand.conditions = inline_clock_columns(c, plan, demand.conditions);
    struct expr_list pushed = take_conditions(c, &demand.conditions, below), exprs = {0}, timed = {0};
    struct column_set wanted = columns_for(c, demand);
    struct column_list produced = {0}, timed_columns = {0};
    for (size_t i = 0; i < plan->produces.count; i++) {
        if (!column_set_has(wanted, plan->produces.ids[i])) continue;
        bool is_timed = expr_reads_clock(c->builder, plan->exprs.items[i]);
        if (is_timed && column_list_find(c->results, plan->produces.ids[i]) >= 0 &&
            expr_shows_clock(c->builder, plan->exprs.items[i]))
            return refuse(c, "a column that changes with every value of now()",
                          "Compute it in the query that reads the view.");
        column_list_add(c->arena, is_timed ? &timed_columns : &produced, plan->produces.ids[i]);
        expr_list_add(c->builder, is_timed ? &timed : &exprs, plan->exprs.items[i]);
    }
    struct column_set read = only_those_in(c, with_columns_of(c, with_columns_of(c, wanted, timed), exprs), below);
    struct flow_operator *op = compile(c, plan->inputs[0], (struct demand){read, pushed, demand.lateral});
    if (op != NULL && exprs.count != 0) {
        uint64_t before = c->flow->fingerprint;
        note_columns(c, produced.ids, produced.count);
        op = flow_map(op, compile_exprs(c, exprs.items, exprs.count), produced);
        if (op->append_only) leave_out(c, before);
    }
    for (; op != NULL && timed.count != 0; timed.count--, timed_columns.count--) {
        struct column_set kept = column_set_minus(c->arena, with_columns_of(c, wanted, timed),
                                                  column_set_of(c->arena, timed_columns));
        op = compile_timed(c, op, timed.items[timed.count - 1], timed_columns.ids[timed.count - 1], kept);
    }
    return satisfy(c, op, demand);
}

/* The columns of tables and streams among these, without the keys of rows: all that is kept of a late row. */
static struct column_set source_columns(struct compiler *c, struct column_set columns)
{
    struct column_list kept = {0};
    for (size_t i = 0; i < columns.count; i++) {
        const struct column_info *info = &c->builder->columns[columns.ids[i]];
        bool is_row_key = info->relation == NULL && info->type == TYPE_BYTEA && info->name != NULL &&
                          strcmp(info->name, "key") == 0;
        if (info->table != NULL && !is_row_key) column_list_add(c->arena, &kept, columns.ids[i]);
    }
    return column_set_of(c->arena, kept);
}

static struct flow_operator *add_watermark(struct compiler *c, struct flow_operator *expand, const struct plan *plan,
                                           const struct flow_call *call)
{
    struct watermark model = {.closed_us = INT64_MIN,
                              .start_column = plan->produces.ids[TIME_WINDOW_START],
                              .end_column = plan->produces.ids[TIME_WINDOW_END]};
    const struct expr *size = call->args[1].expr;
    c->builder->columns[model.start_column].name = call->resolved.function->columns[TIME_WINDOW_START].name;
    c->builder->columns[model.end_column].name = call->resolved.function->columns[TIME_WINDOW_END].name;
    c->has_window = true;
    expand->is_endless = true; /* a row that a table loses after its window has closed is late, and so stays */
    if (size->kind == EXPR_CONSTANT && !size->value.null &&
        !time_window_length(size->value, &model.size_us, c->builder->error))
        c->builder->failed = true;
    return flow_window(expand, call->args[0], model, expand->row_columns);
}

/* Compiles a plan, and takes out the rows that are late by one of its columns. The result is of flow_window. */
static struct flow_operator *compile_timely(struct compiler *c, const struct plan *plan, struct demand demand,
                                            int time_column)
{
    struct expr *time = expr_column(c->builder, time_column);
    demand.columns = column_set_union(c->arena, demand.columns, source_columns(c, plan->outputs));
    struct flow_operator *input = compile(c, plan, demand);
    const struct flow_expr *event_time = compile_exprs(c, &time, 1);
    if (input == NULL || c->builder->failed) return NULL;
    c->has_window = input->is_endless = true;
    uint64_t before = c->flow->fingerprint;
    struct column_list shown = list_of(c, demand.columns);
    leave_out(c, before);
    return flow_window(input, *event_time,
                       (struct watermark){.closed_us = INT64_MIN, .end_column = time_column, .of_instants = true},
                       shown);
}

static struct flow_operator *compile_expand(struct compiler *c, const struct plan *plan, struct demand demand)
{
    struct column_set below = columns_below(c, plan, demand), read = {0};
    struct expr_list pushed = take_conditions(c, &demand.conditions, below);
    struct column_set kept = only_those_in(c, columns_for(c, demand), below);
    struct flow_call *calls = ARENA_ARRAY(c->arena, struct flow_call, plan->call_count);
    bool has_watermark = false;
    uint64_t before = c->flow->fingerprint;
    for (size_t i = 0; i < plan->call_count; i++) {
        calls[i] = compile_call(c, &plan->calls[i], &read);
        has_watermark = has_watermark || (function_is_time_window(calls[i].resolved.function) &&
                                          c->flow->view->continuous.watermark_us >= 0);
    }
    uint64_t calls_print = leave_out(c, before);
    if (has_watermark && plan->call_count != 1) return refuse(c, "tumble or hop beside another function", NULL);
    if (has_watermark)
        kept = column_set_union(c->arena, column_set_union(c->arena, kept, read), source_columns(c, below));
    struct flow_operator *op = compile(c, plan->inputs[0],
                                       (struct demand){column_set_union(c->arena, kept, read), pushed, demand.lateral});
    if (op == NULL || c->builder->failed) return NULL;
    before = c->flow->fingerprint;
    note_columns(c, plan->produces.ids, plan->produces.count);
    note_for_layout(c, calls_print);
    if (!has_watermark && op->append_only) leave_out(c, before);
    op = flow_expand(op, calls, plan->call_count, plan->produces, kept);
    return satisfy(c, has_watermark ? add_watermark(c, op, plan, calls) : op, demand);
}

/* The aggregates that take NULL are those that list their rows. */
static bool lists_rows(const struct function *function)
{
    return function->aggregate->combine == NULL || (function->flags & FUNCTION_TAKES_NULL) != 0;
}

static void add_order(struct compiler *c, const struct plan_call *plan, struct flow_call *call)
{
    call->lists = true;
    call->order = plan->order;
    call->order_count = plan->args.count - plan->argument_count;
    call->args = compile_exprs(c, plan->args.items, plan->args.count);
    for (size_t k = 0; k < call->order_count; k++) note_number(c, flow_key_flags(&call->order[k]));
    if (call->order_count == 0 && c->drops_order)
        refuse(c,
               arena_printf(c->arena, "%s() without ORDER BY beside a sorted subquery", call->resolved.function->name),
               "Give the aggregate its own ORDER BY.");
}

/* Has the mapper compute the call's filter and arguments, as far as they read the clock. */
static struct plan_call without_clock(struct compiler *c, struct plan_call call, struct plan_mapper *mapper)
{
    struct expr_list args = {0};
    for (size_t a = 0; a < call.args.count; a++) {
        struct expr *arg = call.args.items[a];
        if (expr_reads_clock(c->builder, arg)) {
            struct expr *cases[] = {call.filter, arg, expr_constant(c->builder, arg->type, value_null())};
            arg = plan_mapper_column(mapper,
                                     call.filter != NULL ? expr_node(c->builder, EXPR_CASE, arg->type, cases, 3) : arg);
        }
        expr_list_add(c->builder, &args, arg);
    }
    call.args = args;
    if (call.filter != NULL && expr_reads_clock(c->builder, call.filter))
        call.filter = plan_mapper_column(mapper, call.filter);
    return call;
}

/* With PRINT_LAYOUT, the call's arguments have a print of their own. */
static struct flow_call compile_aggregate(struct compiler *c, const struct plan_call *call, struct column_set *columns)
{
    struct dataflow *flow = c->flow;
    uint64_t before = flow->fingerprint;
    leave_out(c, 0);
    struct flow_call compiled = compile_call(c, call, columns);
    if (!c->builder->failed && lists_rows(call->resolved.function)) add_order(c, call, &compiled);
    if (flow->print != PRINT_LAYOUT) return compiled;
    struct call_print print = {.arguments = leave_out(c, 0)};
    note_bytes(c, bytes_str(call->resolved.function->name));
    note_number(c, call->argument_count << 1 | call->distinct);
    for (size_t a = 0; a < call->args.count; a++) note_number(c, call->args.items[a]->type);
    for (size_t k = 0; k < compiled.order_count; k++) note_number(c, flow_key_flags(&compiled.order[k]));
    print.function = leave_out(c, before);
    note_number(c, print.function);
    flow->call_prints = arena_grow(c->arena, flow->call_prints, flow->call_print_count, sizeof print);
    flow->call_prints[flow->call_print_count++] = print;
    return compiled;
}

/* Applies the options emit and retention. */
static bool bound_groups(struct compiler *c, const struct flow_operator *input, struct flow_operator *groups)
{
    if (groups->window_key != NULL) {
        if (c->rules->emits_final) flow_emit_final_groups(groups);
        c->has_final_groups = c->rules->emits_final;
        return true;
    }
    if (c->rules->retention_us == 0 || !input->is_endless) {
        groups->is_endless = input->is_endless && groups->unique_columns.count != 0;
        return true;
    }
    c->has_idle_groups = c->has_idle_groups || groups->unique_columns.count != 0;
    if (!input->append_only)
        return check_retention(c, input, "a grouping of rows that may change",
                               "Group by window, or set emit = 'final'.");
    return flow_forget_idle_groups(groups, c->rules->retention_us) ||
           check_retention(c, input, "a total that keeps its values", "Group by window.");
}

/* Also for DISTINCT, which is a grouping without aggregates. */
static struct flow_operator *compile_groups(struct compiler *c, const struct plan *plan, struct demand demand)
{
    struct column_list keys = {0}, results = {0};
    struct column_set wanted = columns_for(c, demand);
    bool is_last = begin_groups_print(c);
    if (plan->grouping_sets != NULL) return refuse(c, "GROUPING SETS, ROLLUP or CUBE", "Use UNION ALL.");
    for (size_t k = 0; k < plan->keys.count; k++)
        if (column_list_find(keys, plan->keys.items[k].column->number) < 0)
            column_list_add(c->arena, &keys, plan->keys.items[k].column->number);
    bool of_sessions = c->watermark_is_of_rows && order_session_keys(c->builder, plan->inputs[0], &keys);
    struct column_set read = column_set_of(c->arena, keys);
    if (plan->kind == PLAN_UNIQUE && !column_set_within(wanted, read)) return refuse(c, "DISTINCT ON", NULL);
    size_t first_print = c->flow->call_print_count;
    struct plan_mapper timed = {c->builder, plan->inputs[0]};
    struct flow_call *calls = ARENA_ARRAY(c->arena, struct flow_call, plan->call_count);
    for (size_t i = 0; i < plan->call_count; i++) {
        int result = plan->produces.ids[plan->keys.count + i];
        if (!column_set_has(wanted, result)) continue;
        struct plan_call call = without_clock(c, plan->calls[i], &timed);
        calls[results.count] = compile_aggregate(c, &call, &read);
        if (c->builder->failed) return NULL;
        column_list_add(c->arena, &results, result);
    }
    note_columns(c, keys.ids, keys.count);
    note_columns(c, results.ids, results.count);
    struct flow_operator *input = compile(c, plan_mapper_finish(&timed), (struct demand){read});
    if (input == NULL) return NULL;
    for (size_t i = 0; c->flow->print == PRINT_LAYOUT && !input->append_only && i < results.count; i++)
        note_number(c, c->flow->call_prints[first_print + i].arguments);
    struct flow_operator *groups = flow_aggregate(input, keys, calls, results);
    if (!bound_groups(c, input, groups)) return NULL;
    if (is_last) {
        c->flow->last_groups = groups;
        c->flow->groups_print = c->flow->fingerprint;
    }
    /* An operator in between that follows the clock may still change the rows of a session that has ended. */
    for (const struct flow_operator *op = of_sessions ? c->sessions_over->parent : groups; op != groups;
         op = op->parent)
        of_sessions = of_sessions && op->place == FLOW_ANYWHERE;
    if (of_sessions) flow_sessions_attach(c->sessions, c->sessions_over, groups);
    return satisfy(c, groups, demand);
}

/* ---- window functions ---- */

/* The value of a column that a projection below has made from a constant, if it is a number of rows. */
static bool constant_rows(struct compiler *c, const struct plan *plan, const struct expr *column, int64_t *out)
{
    const struct expr *value = plan_constant_column(c->builder, plan, column);
    if (value == NULL) return false;
    *out = value->value.i;
    note_number(c, (uint64_t)*out);
    return *out >= 0 && *out <= FRAME_ROWS_MAX;
}

/* Whether a frame reaches from the partition's start to the current row or to the end, or some rows around the current one. */
static bool is_common_frame(const struct frame *frame)
{
    if (frame->start == FRAME_UNBOUNDED) return frame->end == FRAME_UNBOUNDED || frame->end == FRAME_CURRENT;
    return frame->unit == FRAME_ROWS && frame->start != FRAME_FOLLOWING &&
           (frame->end == FRAME_CURRENT || frame->end == FRAME_FOLLOWING);
}

static bool read_offset(struct compiler *c, const struct plan *plan, const struct frame *frame, bool of_end,
                        int64_t *out)
{
    enum frame_edge edge = of_end ? frame->end : frame->start;
    return edge == FRAME_UNBOUNDED || edge == FRAME_CURRENT ||
           (frame->unit == FRAME_ROWS && constant_rows(c, plan, of_end ? frame->end_offset : frame->start_offset, out));
}

static bool read_frame(struct compiler *c, const struct plan *plan, const struct frame *frame, struct over_call *out)
{
    note_number(c, (uint64_t)frame->unit << 8 | frame->start << 4 | frame->end);
    if (!is_common_frame(frame)) {
        out->frame = frame;
        out->end = OVER_PARTITION;
    } else if (frame->start == FRAME_UNBOUNDED) {
        out->preceding = -1;
        out->end = frame->end == FRAME_UNBOUNDED ? OVER_PARTITION : frame->unit == FRAME_ROWS ? OVER_ROWS : OVER_PEERS;
    }
    return frame->exclusion == EXCLUDE_NOTHING && read_offset(c, plan, frame, false, &out->preceding) &&
           read_offset(c, plan, frame, true, &out->following);
}

static bool can_maintain(struct compiler *c, const struct plan *plan, const struct plan_call *call,
                         struct over_call *out)
{
    const struct function *function = call->resolved.function;
    if (function->kind == FUNCTION_AGGREGATE)
        return (!lists_rows(function) || function_is_session(function)) && is_common_frame(&call->frame) &&
               read_frame(c, plan, &call->frame, out);
    if (function->variant <= WINDOW_DENSE_RANK) return true;
    if (function->variant == WINDOW_LAG || function->variant == WINDOW_LEAD) {
        int64_t *offset = function->variant == WINDOW_LAG ? &out->preceding : &out->following;
        *offset = 1;
        return call->args.count < 2 || constant_rows(c, plan, call->args.items[1], offset);
    }
    out->number = 1;
    if ((function->variant == WINDOW_NTILE || function->variant == WINDOW_NTH_VALUE) &&
        (!constant_rows(c, plan, call->args.items[call->args.count - 1], &out->number) || out->number == 0))
        return false;
    if (function->variant >= WINDOW_FIRST_VALUE) return read_frame(c, plan, &call->frame, out);
    out->end = OVER_PARTITION;
    return true;
}

/* Whether a call needs the rows beyond a limit. An aggregate counts even if nothing reads it, as stored state depends on that. */
static bool looks_beyond_limit(const struct plan_call *call, bool is_read)
{
    const struct function *function = call->resolved.function;
    if (function->kind == FUNCTION_AGGREGATE) return call->frame.end == FRAME_UNBOUNDED;
    if (function->variant >= WINDOW_FIRST_VALUE)
        return is_read && (call->frame.end == FRAME_UNBOUNDED || !is_common_frame(&call->frame));
    return is_read && function->variant >= WINDOW_PERCENT_RANK && function->variant <= WINDOW_NTILE;
}

static int kept_position(struct compiler *c, struct flow_over *over, const struct expr *column)
{
    if (column_list_find(over->columns, column->number) < 0) column_list_add(c->arena, &over->columns, column->number);
    note_columns(c, &column->number, 1);
    return column_list_find(over->columns, column->number);
}

static void add_over_call(struct compiler *c, const struct plan *plan, const struct plan_call *call,
                          struct flow_over *over)
{
    struct over_call *out = &over->calls[over->call_count++];
    *out = (struct over_call){call->resolved,
                              .filter = call->filter != NULL ? kept_position(c, over, call->filter) : -1};
    for (size_t a = 0; a < call->args.count; a++)
        column_list_add(c->arena, &out->arguments, kept_position(c, over, call->args.items[a]));
    if (call->resolved.function->kind == FUNCTION_AGGREGATE) check_function(c, call->resolved.function);
    else note_bytes(c, bytes_str(call->resolved.function->name));
    if (!c->builder->failed && !can_maintain(c, plan, call, out))
        refuse(c, arena_printf(c->arena, "%s() over this window", call->resolved.function->name),
               "Call it in the query that reads the view.");
    over->rows_behind = MAX(over->rows_behind, out->preceding);
    over->rows_ahead = MAX(over->rows_ahead, out->following);
    over->needs_peers |= out->end == OVER_PEERS || is_window_function(call, WINDOW_RANK);
    over->needs_partition |= out->end == OVER_PARTITION;
}

/* Takes a condition such as `row_number <= 10` off the list, and returns the position of its call, or -1. */
static int take_limit(struct compiler *c, const struct plan *plan, struct column_set read, struct expr_list *conditions,
                      int64_t *out_limit)
{
    for (size_t i = 0; i < plan->call_count; i++)
        if (looks_beyond_limit(&plan->calls[i], column_set_has(read, plan->produces.ids[i]))) return -1;
    for (size_t i = 0; i < conditions->count; i++) {
        struct expr *condition = conditions->items[i];
        enum comparison comparison = expr_comparison(condition);
        if (comparison != COMPARE_EQ && comparison != COMPARE_LT && comparison != COMPARE_LE) continue;
        const struct expr *number = condition->args[0], *bound = expr_simplify(c->builder, condition->args[1]);
        int at = number->kind == EXPR_COLUMN ? column_list_find(plan->produces, number->number) : -1;
        if (at < 0 || bound == NULL || bound->kind != EXPR_CONSTANT || bound->value.null ||
            type_representation(bound->type) != REPR_INTEGER || bound->value.i < 1 || bound->value.i > INT32_MAX ||
            !(is_window_function(&plan->calls[at], WINDOW_ROW_NUMBER) ||
              is_window_function(&plan->calls[at], WINDOW_RANK)))
            continue;
        *out_limit = bound->value.i - (comparison == COMPARE_LT);
        if (comparison == COMPARE_EQ && *out_limit != 1) return at;
        struct expr_list rest = {0};
        for (size_t k = 0; k < conditions->count; k++)
            if (k != i) expr_list_add(c->builder, &rest, conditions->items[k]);
        *conditions = rest;
        return at;
    }
    return -1;
}

/* A number that only serves as a limit is not given, so that a row which moves within the limit is no change. */
static struct flow_operator *compile_window(struct compiler *c, const struct plan *plan, struct demand demand)
{
    struct flow_over over = {plan->keys, plan->partition_count, .limit = -1};
    struct column_list results = {0}, keys = {0};
    int limited = take_limit(c, plan, columns_for(c, demand), &demand.conditions, &over.limit);
    struct column_set wanted = columns_for(c, demand);
    over.columns = list_of(c, only_those_in(c, wanted, plan->inputs[0]->outputs));
    over.calls = ARENA_ARRAY(c->arena, struct over_call, plan->call_count);
    for (int is_shown = 1; is_shown >= 0; is_shown--) {
        for (size_t i = 0; i < plan->call_count; i++) {
            if (column_set_has(wanted, plan->produces.ids[i]) != is_shown || (!is_shown && (int)i != limited)) continue;
            if ((int)i == limited) over.limited_call = over.call_count;
            if (is_shown) column_list_add(c->arena, &results, plan->produces.ids[i]);
            add_over_call(c, plan, &plan->calls[i], &over);
        }
    }
    over.shown_count = results.count;
    for (size_t k = 0; k < plan->keys.count; k++) {
        column_list_add(c->arena, &keys, plan->keys.items[k].column->number);
        note_number(c, flow_key_flags(&plan->keys.items[k]) << 1 | (k < plan->partition_count));
    }
    note_columns(c, keys.ids, keys.count);
    note_columns(c, results.ids, results.count);
    note_number(c, (uint64_t)over.limit);
    column_list_add_all(c->arena, &keys, over.columns.ids, over.columns.count);
    struct demand below = {column_set_of(c->arena, keys)};
    int64_t gap_us;
    bool forgets = c->watermark_is_of_rows && find_session_gap(c->builder, plan, &gap_us);
    struct flow_operator *input = forgets ? compile_timely(c, plan->inputs[0], below, keys.ids[plan->partition_count])
                                          : compile(c, plan->inputs[0], below);
    if (input == NULL || !check_retention(c, input, "a window function, LIMIT, DISTINCT ON or a scalar subquery",
                                          "Let a second view read the rows that this one keeps."))
        return NULL;
    if (!forgets) return satisfy(c, flow_over(input, &over, results), demand);
    c->sessions = flow_sessions(input, plan->keys, gap_us);
    c->sessions_over = flow_over(c->sessions, &over, results);
    flow_sessions_attach(c->sessions, c->sessions_over, NULL);
    return satisfy(c, c->sessions_over, demand);
}

/* ---- operators of several inputs ---- */

static struct flow_operator *compile_sets(struct compiler *c, const struct plan *plan, struct demand demand)
{
    struct flow_operator *inputs[2];
    struct column_list renamed[2] = {0};
    size_t width = plan->produces.count;
    if (plan->compared.count != 0) return refuse(c, "INTERSECT or EXCEPT with a nondeterministic collation", NULL);
    note_number(c, (uint64_t)plan->kind << 1 | plan->all);
    note_columns(c, plan->produces.ids, width);
    for (size_t side = 0; side < 2; side++) {
        for (size_t k = 0; k < width; k++)
            column_list_add(c->arena, &renamed[side], plan->exprs.items[side * width + k]->number);
        note_columns(c, renamed[side].ids, width);
        inputs[side] = compile(c, plan->inputs[side], (struct demand){column_set_of(c->arena, renamed[side])});
        if (inputs[side] == NULL || !check_retention(c, inputs[side], "INTERSECT or EXCEPT", NULL)) return NULL;
    }
    return satisfy(c, flow_sets(inputs, renamed, plan->produces, plan->kind == PLAN_EXCEPT, plan->all), demand);
}

struct cte_use {
    struct builder *builder;
    const struct plan *scan;
};

static struct expr *name_in_cte(void *context, struct expr *expr)
{
    const struct cte_use *use = context;
    int at = expr->kind == EXPR_COLUMN ? column_list_find(use->scan->produces, expr->number) : -1;
    return at >= 0 ? expr_column(use->builder, use->scan->cte->results.ids[at]) : NULL;
}

/* A window is cheaper if it knows of a limit on its rows, and so is a column of the clock if it knows of the conditions on it. */
static struct expr_list push_into_cte(struct compiler *c, const struct plan *scan, struct expr_list *conditions)
{
    const struct plan *top = scan->cte->plan;
    struct expr_list pushed = {0};
    for (size_t i = 0; i < conditions->count; i++)
        expr_list_add(c->builder, &pushed,
                      expr_rewrite(c->builder, conditions->items[i], name_in_cte, &(struct cte_use){c->builder, scan}));
    struct column_set tested = with_columns_of(c, (struct column_set){0}, pushed);
    bool tests_clock = false;
    for (; top->kind == PLAN_MAP; top = top->inputs[0])
        for (size_t i = 0; i < top->exprs.count; i++)
            tests_clock |= column_set_has(tested, top->produces.ids[i]) &&
                           expr_reads_clock(c->builder, top->exprs.items[i]);
    if (top->kind != PLAN_WINDOW && !tests_clock) return (struct expr_list){0};
    *conditions = (struct expr_list){0};
    return pushed;
}

/* UNION ALL, or the use of a WITH query, which is computed anew for each use. */
static struct flow_operator *compile_union(struct compiler *c, const struct plan *plan, struct demand demand)
{
    bool is_cte = plan->kind == PLAN_CTE_SCAN;
    size_t count = is_cte ? 1 : plan->input_count, width = plan->produces.count;
    struct flow_operator **inputs = ARENA_ARRAY(c->arena, struct flow_operator *, count);
    struct column_list *renamed = ARENA_ARRAY(c->arena, struct column_list, count);
    struct expr_list pushed = is_cte ? push_into_cte(c, plan, &demand.conditions) : (struct expr_list){0};
    uint64_t before = c->flow->fingerprint;
    struct column_list produced = list_of(c, columns_for(c, demand));
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < produced.count; k++) {
            size_t at = (size_t)column_list_find(plan->produces, produced.ids[k]);
            column_list_add(c->arena, &renamed[i],
                            is_cte ? plan->cte->results.ids[at] : plan->exprs.items[i * width + at]->number);
        }
        note_columns(c, renamed[i].ids, renamed[i].count);
        leave_out(c, before);
        inputs[i] = compile(c, is_cte ? plan->cte->plan : plan->inputs[i],
                            (struct demand){column_set_of(c->arena, renamed[i]), pushed});
        if (inputs[i] == NULL) return NULL;
        before = c->flow->fingerprint;
    }
    return satisfy(c, flow_union(inputs, count, renamed, produced), demand);
}

/* Moves each `left = right` of the conditions to the keys. */
static void take_keys(struct compiler *c, const struct plan *plan, struct expr_list *conditions,
                      struct expr_list keys[2])
{
    struct expr_list rest = {0};
    for (size_t i = 0; i < conditions->count; i++) {
        struct expr *condition = conditions->items[i];
        int left = join_key_side(c->builder, condition, plan->inputs[0]->outputs, plan->inputs[1]->outputs);
        if (left < 0) {
            expr_list_add(c->builder, &rest, condition);
            continue;
        }
        expr_list_add(c->builder, &keys[0], condition->args[left]);
        expr_list_add(c->builder, &keys[1], condition->args[1 - left]);
    }
    *conditions = rest;
}

static struct flow_operator *compile_equijoin(struct compiler *c, const struct plan *plan, struct demand demand,
                                              struct expr_list on)
{
    struct join_side sides[2] = {{.preserved = plan->join != JOIN_INNER}, {.preserved = plan->join == JOIN_FULL}};
    struct expr_list pushed[2] = {0}, keys[2] = {0};
    for (size_t side = 0; side < 2; side++) {
        struct column_set columns = plan->inputs[side]->outputs;
        if (!sides[1 - side].preserved) pushed[side] = take_conditions(c, &demand.conditions, columns);
        else if (!sides[side].preserved) pushed[side] = take_conditions(c, &on, columns);
    }
    take_keys(c, plan, plan->join == JOIN_INNER ? &demand.conditions : &on, keys);
    struct column_set wanted = with_columns_of(c, columns_for(c, demand), on);
    struct join_interval interval;
    bool forgets = c->watermark_is_of_rows &&
                   find_join_interval(c->builder, plan, plan->join == JOIN_INNER ? demand.conditions : on, &interval);
    note_number(c, plan->join);
    for (size_t side = 0; side < 2; side++) {
        struct column_set kept = only_those_in(c, wanted, plan->inputs[side]->outputs);
        sides[side].columns = list_of(c, kept);
        sides[side].keys = compile_exprs(c, keys[side].items, keys[side].count);
        struct demand below = {with_columns_of(c, kept, keys[side]), pushed[side]};
        sides[side].input = forgets ? compile_timely(c, plan->inputs[side], below, interval.time_columns[side])
                                    : compile(c, plan->inputs[side], below);
        if (sides[side].input == NULL ||
            (!forgets && !check_retention(c, sides[side].input, "this join",
                                          "Name the table in the option lookup, or join within an interval.")))
            return NULL;
        sides[side].watermark = forgets ? flow_window_watermark(sides[side].input) : NULL;
        sides[side].reach_us = forgets ? interval.reach_us[side] : 0;
        note_for_layout(c, (uint64_t)sides[side].reach_us);
    }
    for (size_t side = 0; side < 2 && keys[0].count != 0 && !forgets; side++) {
        const struct plan *scan = plan_plain_scan(plan->inputs[side]);
        const struct flow_operator *other = sides[1 - side].input;
        if (scan != NULL && !sides[side].preserved && other->append_only && other->is_endless)
            c->flow->advice.joined_table = scan->scan->relation;
    }
    struct expr *rest = on.count != 0 ? expr_combine(c->builder, EXPR_AND, on) : NULL;
    return satisfy(c, flow_join(sides, keys[0].count, rest != NULL ? compile_exprs(c, &rest, 1) : NULL), demand);
}

/* ---- lookup joins ---- */

/* The columns that the query computes from the table's. They are NULL for an event without a row. */
static struct column_list computed_from_row(struct compiler *c, const struct plain_scan *table,
                                            const struct flow_lookup *lookup, struct column_set wanted,
                                            struct expr_list *out_values)
{
    struct column_list computed = {0};
    for (size_t i = 0; i < table->computed.count; i++) {
        struct expr *value = table->values.items[i];
        struct expr *cases[] = {expr_column(c->builder, lookup->mark_column), value,
                                expr_constant(c->builder, value->type, value_null())};
        if (!column_set_has(wanted, table->computed.ids[i])) continue;
        column_list_add(c->arena, &computed, table->computed.ids[i]);
        expr_list_add(c->builder, out_values,
                      lookup->is_left ? expr_node(c->builder, EXPR_CASE, value->type, cases, ARRAY_COUNT(cases))
                                      : value);
    }
    return computed;
}

static const struct flow_expr *compile_all(struct compiler *c, struct expr_list conditions)
{
    struct expr *all = conditions.count != 0 ? expr_combine(c->builder, EXPR_AND, conditions) : NULL;
    return all != NULL ? compile_exprs(c, &all, 1) : NULL;
}

/* Divides the equalities into the keys of an index and conditions, to which it adds the others. */
static void choose_index(struct compiler *c, const struct plan *scan, struct expr_list equalities,
                         struct expr_list others, struct flow_lookup *lookup)
{
    compile_all(c, equalities);
    compile_all(c, others);
    uint64_t fingerprint = c->flow->fingerprint;
    struct lookup_keys keys = lookup_take_keys(c->builder, scan, &equalities);
    lookup->index = keys.index;
    lookup->key_count = keys.of_event.count;
    lookup->event_keys = compile_exprs(c, keys.of_event.items, lookup->key_count);
    lookup->row_keys = compile_exprs(c, keys.of_row.items, lookup->key_count);
    lookup->row_condition = compile_all(c, lookup_take_constants(c->builder, &equalities));
    expr_list_add_all(c->builder, &equalities, others);
    lookup->condition = compile_all(c, equalities);
    c->flow->fingerprint = fingerprint;
    if (keys.index == NULL)
        flow_await_index(c->flow, arena_printf(c->arena, "a lookup in \"%s\" without an index", lookup->table->name),
                         "Compare the leading columns of its primary key, or of an index that is not partial, with =.");
}

static struct flow_operator *compile_events(struct compiler *c, const struct plan *events, struct demand demand,
                                            const struct plan *scan)
{
    const struct relation *table = scan->scan->relation;
    if (is_cql_scan(c, scan) || table_has_home(table) || table_is_by_region(table))
        return refuse(
            c, arena_printf(c->arena, "\"%s\" as a lookup table: it is of CQL, or has a LOCALITY", table->name), NULL);
    struct flow_operator *op = compile(c, events, demand);
    if (op == NULL || op->append_only) return op;
    return refuse(c, arena_printf(c->arena, "a lookup in \"%s\" for rows that may change or go", table->name),
                  "Look up the rows of a stream or a topic, or of windows with emit = 'final'.");
}

/* `side` is that of the table. All that the query does with the table's rows before the join is done with the pairs instead. */
static struct flow_operator *compile_lookup(struct compiler *c, const struct plan *plan, size_t side,
                                            struct demand demand, struct expr_list on)
{
    const struct plan *events = plan->inputs[1 - side];
    struct plain_scan table = plain_scan_of(c->builder, plan->inputs[side]);
    struct flow_lookup lookup = {table.scan->scan->relation, .is_left = plan->join == JOIN_LEFT};
    struct expr_list pushed = take_conditions(c, &demand.conditions, events->outputs), values = {0}, none = {0};
    struct expr_list *written = lookup.is_left ? &on : &demand.conditions, others = table.conditions;
    for (size_t i = 0; i < written->count; i++)
        expr_list_add(c->builder, &others,
                      flow_substitute(c->builder, written->items[i], table.computed, table.values));
    *written = none;
    if (c->builder->failed) return NULL;
    struct expr_list equalities = lookup_take_equalities(c->builder, table.scan, &others);
    lookup.mark_column = builder_add_column(c->builder, (struct column_info){.type = TYPE_BOOL, .typmod = -1});
    struct column_list computed = computed_from_row(c, &table, &lookup, columns_for(c, demand), &values);
    struct column_set given = with_columns_of(
        c, column_set_minus(c->arena, columns_for(c, demand), column_set_of(c->arena, computed)), values);
    struct column_set read = with_columns_of(c, with_columns_of(c, given, others), equalities);
    struct column_set of_event = only_those_in(c, read, events->outputs);
    struct column_set of_row = only_those_in(c, read, table.scan->outputs);
    uint64_t before = c->flow->fingerprint;
    c->looked_up |= lookup_bit(c, table.scan);
    note_number(c, (uint64_t)PLAN_JOIN << 32 | JOIN_LOOKUP << 8 | plan->join);
    lookup.positions = table_positions(c, table.scan, of_row);
    lookup.row_columns = list_of(c, of_row);
    lookup.event_columns = list_of(c, of_event);
    choose_index(c, table.scan, equalities, lookup.is_left ? others : none, &lookup);
    leave_out(c, before);
    struct flow_operator *op = compile_events(c, events, (struct demand){of_event, pushed}, table.scan);
    if (op == NULL) return NULL;
    before = c->flow->fingerprint;
    op = satisfy(c, flow_lookup(op, &lookup), (struct demand){given, lookup.is_left ? none : others});
    note_columns(c, computed.ids, computed.count);
    if (op != NULL && values.count != 0) op = flow_map(op, compile_exprs(c, values.items, values.count), computed);
    leave_out(c, before);
    return satisfy(c, op, demand);
}

static struct flow_operator *compile_join(struct compiler *c, const struct plan *plan, struct demand demand)
{
    struct expr_list on = {0};
    if (plan->join == JOIN_INNER) plan = order_joins(c->builder, plan, &demand.conditions);
    if (plan->filter != NULL)
        expr_split(c->builder, EXPR_AND, plan->filter, plan->join == JOIN_INNER ? &demand.conditions : &on);
    if (plan->join == JOIN_INNER && plan_is_function_item(plan->inputs[1])) {
        demand.lateral = plan->inputs[0];
        return compile(c, plan->inputs[1], demand);
    }
    if (plan->inputs[1]->outer.count != 0) return refuse(c, "a reference to an outer query in this place", NULL);
    if (plan->join != JOIN_FULL && lookup_bit(c, plan_plain_scan(plan->inputs[1])) != 0)
        return compile_lookup(c, plan, 1, demand, on);
    if (plan->join == JOIN_INNER && lookup_bit(c, plan_plain_scan(plan->inputs[0])) != 0)
        return compile_lookup(c, plan, 0, demand, on);
    return compile_equijoin(c, plan, demand, on);
}

/* The binder marks the rows on the nullable side of an outer join, in case the query uses one as a whole. A mark that
 * nobody reads must not count in the fingerprint, as stored state may come from a version that made none. */
static bool is_unread_mark(struct compiler *c, const struct plan *plan, struct demand demand)
{
    if (plan->kind != PLAN_MAP || plan->produces.count != 1) return false;
    int id = plan->produces.ids[0];
    const char *name = c->builder->columns[id].name;
    return name != NULL && name[0] == 0 && !column_set_has(with_columns_of(c, demand.columns, demand.conditions), id);
}

static struct flow_operator *compile(struct compiler *c, const struct plan *plan, struct demand demand)
{
    while (is_unread_mark(c, plan, demand)) plan = plan->inputs[0];
    if (!builder_step(c->builder)) return NULL;
    if (c->flow->operator_count > OPERATORS_MAX) return refuse(c, "so many operators", "Divide it into several views.");
    if (c->flow->print != PRINT_LAYOUT) note_number(c, c->flow->print == PRINT_STORED ? 1 : plan->kind);
    demand.conditions.capacity = 0; /* the list is the caller's */
    switch (plan->kind) {
    case PLAN_SCAN: return compile_scan(c, plan, demand);
    case PLAN_SOURCE: return compile_source(c, plan, demand);
    case PLAN_VALUES: return compile_values(c, plan, demand);
    case PLAN_FILTER:
        expr_split(c->builder, EXPR_AND, plan->filter, &demand.conditions);
        return compile(c, plan->inputs[0], demand);
    case PLAN_MAP: return compile_map(c, plan, demand);
    case PLAN_EXPAND: return (plan_reads_collection(plan) ? compile_collection : compile_expand)(c, plan, demand);
    case PLAN_JOIN: return compile_join(c, plan, demand);
    case PLAN_AGGREGATE:
    case PLAN_UNIQUE: return compile_groups(c, plan, demand);
    case PLAN_APPEND:
    case PLAN_CTE_SCAN: return compile_union(c, plan, demand);
    case PLAN_SORT: return refuse(c, "ORDER BY without LIMIT", "Sort in the query that reads the view.");
    case PLAN_WINDOW: return compile_window(c, plan, demand);
    case PLAN_INTERSECT:
    case PLAN_EXCEPT: return compile_sets(c, plan, demand);
    case PLAN_RECURSE: return refuse(c, "a recursive query", NULL);
    default: return refuse(c, "a query that changes or locks rows", NULL);
    }
}

/* A view with none of these options has the fingerprint that it has always had. */
static void note_rules(struct compiler *c)
{
    unsigned rules = (c->rules->retention_us != 0) | c->rules->emits_final << 1 | c->rules->discards_rows << 2;
    if (rules != 0) note_number(c, rules);
}

/* A stored row that may go must be found again. One that stays needs only to keep the columns of its key in their places. */
static void note_stored_rows(struct compiler *c, const struct flow_operator *root)
{
    bool has_keys = !c->rules->discards_rows && flow_shows_unique_columns(root, c->results);
    if (!root->append_only) note_columns(c, c->results.ids, c->results.count);
    note_number(c, has_keys);
    for (size_t k = 0; has_keys && k < root->unique_columns.count; k++)
        note_number(c, (uint64_t)column_list_find(c->results, root->unique_columns.ids[k]));
}

static bool check_lookups_are_used(struct compiler *c)
{
    for (size_t i = 0; i < c->rules->lookup_count; i++) {
        const struct relation *table = schema_object(&c->builder->txn->names, c->rules->lookup_oids[i]);
        if ((c->looked_up >> i & 1) == 0)
            return sql_fail(c->flow->state.err, "22023",
                            "the option lookup names \"%s\", which the query does not join",
                            table != NULL ? table->name : "a dropped table");
    }
    return true;
}

bool flow_compile(struct dataflow *flow)
{
    const struct relation *view = flow->view;
    struct compiler c = {.flow = flow, .builder = &flow->builder, .arena = &flow->arena};
    struct bound_statement statement = {0};
    PgQuery__ParseResult *tree;
    bool bound = sql_parse(bytes_str(view->view_sql), c.arena, &tree, flow->state.err) &&
                 bind_statement(c.builder, tree->stmts[0]->stmt,
                                &(struct query_options){.no_parameters = true, .variables = stored_query_source()},
                                &statement);
    flow->state.err->position = 0; /* it would be one in the stored text */
    if (!bound) return false;
    bool fits = statement.results.count >= view->column_count;
    statement.results.count = view->column_count;
    for (size_t i = 0; fits && i < view->column_count; i++)
        fits = flow_type(flow, statement.results.ids[i]) == view->columns[i].type;
    if (!fits) return sql_fail(flow->state.err, "42P16", "the query of \"%s\" now has other columns", view->name);
    struct rewriting rewriting = {c.builder};
    statement.plan = flow_rewrite(&rewriting, statement.plan);
    if (statement.plan == NULL) return false;
    c.rewriting = &rewriting;
    c.drops_order = rewriting.drops_order;
    c.watermark_is_of_rows = view->continuous.watermark_us >= 0 && !plan_has_time_window(c.builder, statement.plan);
    c.results = statement.results;
    c.rules = &view->continuous.rules;
    note_rules(&c);
    if (flow->print == PRINT_LAYOUT) c.lineage = lineage_trace(c.builder, statement.plan);
    else note_columns(&c, statement.results.ids, statement.results.count);
    struct flow_operator *root = compile(&c, statement.plan,
                                         (struct demand){column_set_of(c.arena, statement.results)});
    flow->state.err->position = 0;
    if (root == NULL || c.builder->failed) return false;
    struct flow_result result = {statement.plan, root, statement.results, c.has_final_groups, c.has_idle_groups};
    if (!check_lookups_are_used(&c) || !flow_add_output(&result)) return false;
    if (flow->print == PRINT_LAYOUT) note_stored_rows(&c, root);
    return c.has_window || view->continuous.watermark_us < 0 ||
           sql_fail(
               flow->state.err, "22023",
               "a watermark needs windows: call tumble, hop or session_start, or join two sources within an interval");
}
