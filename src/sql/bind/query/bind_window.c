/* bind_window.c - window definitions, and the operators that compute window functions and set-returning functions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/binder_internal.h"
#include "sql/bind/expr/bind_collation.h"

/* Looks among the first *count definitions of the WINDOW clause, and lowers *count to those before the one found. */
static const PgQuery__WindowDef *find_window(struct binder *binder, const char *name, size_t *count, int location)
{
    for (size_t i = 0; i < *count; i++) {
        const PgQuery__WindowDef *window = binder->scope->select->window_clause[i]->window_def;
        if (strcmp(window->name, name) != 0) continue;
        for (size_t k = i + 1; k < binder->scope->select->n_window_clause; k++)
            if (strcmp(binder->scope->select->window_clause[k]->window_def->name, name) == 0)
                return bind_fail(binder, location, "42P20", "window \"%s\" is already defined", name);
        *count = i;
        return window;
    }
    return bind_fail(binder, location, "42704", "window \"%s\" does not exist", name);
}

/* The definition with what it takes from the windows that it names. */
static bool resolve_window(struct binder *binder, const PgQuery__WindowDef *over, PgQuery__WindowDef *out)
{
    size_t visible = binder->scope->select != NULL ? binder->scope->select->n_window_clause : 0;
    int location = over->location;
    if (over->name[0] != 0) over = find_window(binder, over->name, &visible, location);
    if (over == NULL) return false;
    *out = *over;
    while (over->refname[0] != 0) {
        const char *name = over->refname;
        over = find_window(binder, name, &visible, location);
        if (over == NULL) return false;
        if (out->n_partition_clause != 0)
            return bind_false(binder, location, "42P20", "cannot override PARTITION BY clause of window \"%s\"", name);
        if (out->n_order_clause != 0 && over->n_order_clause != 0)
            return bind_false(binder, location, "42P20", "cannot override ORDER BY clause of window \"%s\"", name);
        if (over->frame_options & OPTION_GIVEN)
            return bind_false(binder, location, "42P20", "cannot copy window \"%s\" because it has a frame clause",
                              name);
        out->partition_clause = over->partition_clause;
        out->n_partition_clause = over->n_partition_clause;
        if (over->n_order_clause == 0) continue;
        out->order_clause = over->order_clause;
        out->n_order_clause = over->n_order_clause;
    }
    return true;
}

static struct expr *bind_offset(struct binder *binder, const PgQuery__Node *node, const char *unit)
{
    size_t references = binder->scope->references;
    struct expr *offset = bind_in_clause(binder, node, (struct clause){"window frames"});
    if (offset == NULL || binder->scope->references == references) return offset;
    return bind_fail(binder, offset->location, "42P10", "argument of %s must not contain variables", unit);
}

/* RANGE n PRECEDING: the frame ends where the key reaches `key - n`. */
static struct expr *bind_range_edge(struct binder *binder, const PgQuery__Node *node, enum frame_edge edge,
                                    struct sort_key key)
{
    struct expr *offset = bind_offset(binder, node, "RANGE"), *value = key.column;
    if (offset == NULL) return NULL;
    char category = type_category(value->type);
    bool is_integer = category == 'N' && type_representation(value->type) == REPR_INTEGER;
    bool is_typed = offset->type != TYPE_UNKNOWN;
    if ((category != 'N' && category != 'D' && category != 'T') || value->type == TYPE_MONEY ||
        (is_typed && !cast_allowed(offset->type,
                                   category != 'N'               ? TYPE_INTERVAL
                                   : value->type == TYPE_NUMERIC ? TYPE_NUMERIC
                                                                 : TYPE_FLOAT8,
                                   CAST_IMPLICIT)) ||
        (is_integer && is_typed && type_representation(offset->type) != REPR_INTEGER))
        return bind_fail(binder, offset->location, "0A000",
                         "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s and offset type %s",
                         bind_type_name(binder, value->type), bind_type_name(binder, offset->type));
    if (is_integer) value = bind_coerce(binder, value, TYPE_NUMERIC, -1, CAST_IMPLICIT);
    if (value->type == TYPE_FLOAT4) value = bind_coerce(binder, value, TYPE_FLOAT8, -1, CAST_IMPLICIT);
    offset = bind_require(binder, offset, category == 'N' ? value->type : TYPE_INTERVAL, "RANGE");
    return bind_operator(binder, (edge == FRAME_PRECEDING) != key.descending ? "pg_catalog.-" : "pg_catalog.+", value,
                         offset, -1);
}

static enum frame_edge edge_of(int options, int current, int preceding, int following)
{
    return options & current     ? FRAME_CURRENT
           : options & preceding ? FRAME_PRECEDING
           : options & following ? FRAME_FOLLOWING
                                 : FRAME_UNBOUNDED;
}

static bool bind_frame(struct binder *binder, const PgQuery__WindowDef *window, struct pending_call *pending)
{
    int options = window->frame_options;
    struct frame *frame = &pending->call.frame;
    frame->unit = options & OPTION_ROWS ? FRAME_ROWS : options & OPTION_GROUPS ? FRAME_GROUPS : FRAME_RANGE;
    frame->start = edge_of(options, OPTION_START_CURRENT, OPTION_START_PRECEDING, OPTION_START_FOLLOWING);
    frame->end = edge_of(options, OPTION_END_CURRENT, OPTION_END_PRECEDING, OPTION_END_FOLLOWING);
    frame->exclusion = options & OPTION_EXCLUDE_ROW     ? EXCLUDE_ROW
                       : options & OPTION_EXCLUDE_GROUP ? EXCLUDE_GROUP
                       : options & OPTION_EXCLUDE_TIES  ? EXCLUDE_TIES
                                                        : EXCLUDE_NOTHING;
    if (frame->unit == FRAME_GROUPS && window->n_order_clause == 0)
        return bind_false(binder, window->location, "42P20", "GROUPS mode requires an ORDER BY clause");
    const PgQuery__Node *nodes[] = {window->start_offset, window->end_offset};
    struct expr **offsets[] = {&frame->start_offset, &frame->end_offset};
    for (size_t i = 0; i < 2; i++) {
        if (nodes[i] == NULL) continue;
        if (frame->unit != FRAME_RANGE) {
            const char *unit = frame->unit == FRAME_ROWS ? "ROWS" : "GROUPS";
            *offsets[i] = bind_require(binder, bind_offset(binder, nodes[i], unit), TYPE_INT8, unit);
            continue;
        }
        if (window->n_order_clause != 1)
            return bind_false(binder, window->location, "42P20",
                              "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column");
        struct sort_key key = pending->window.items[pending->partition_count];
        *offsets[i] = bind_range_edge(binder, nodes[i], i == 0 ? frame->start : frame->end, key);
        if (*offsets[i] != NULL)
            frame->range_key = bind_coerce(binder, key.column, (*offsets[i])->type, -1, CAST_EXPLICIT);
    }
    return !binder->builder->failed;
}

bool bind_window(struct binder *binder, const PgQuery__WindowDef *over, struct pending_call *call)
{
    PgQuery__WindowDef window;
    if (!resolve_window(binder, over, &window)) return false;
    struct clause clause = {"window definitions", .aggregates = true};
    call->partition_count = window.n_partition_clause;
    call->window.count = window.n_partition_clause + window.n_order_clause;
    struct sort_key *keys = call->window.items = ARENA_ARRAY(binder->arena, struct sort_key, call->window.count);
    for (size_t i = 0; i < window.n_partition_clause; i++) {
        keys[i].column = bind_known(binder, bind_in_clause(binder, window.partition_clause[i], clause));
        if (!bind_check_ordered(binder, keys[i].column, "an equality operator")) return false;
        keys[i].column = bind_key(binder, keys[i].column, KEY_FOR_EQUALITY);
    }
    for (size_t i = 0; i < window.n_order_clause; i++) {
        const PgQuery__SortBy *by = window.order_clause[i]->sort_by;
        if (!bind_sort_direction(binder, by, bind_in_clause(binder, by->node, clause),
                                 &keys[call->partition_count + i]))
            return false;
        keys[call->partition_count + i].column = bind_key(binder, keys[call->partition_count + i].column,
                                                          KEY_FOR_ORDER);
    }
    return !binder->builder->failed && bind_frame(binder, &window, call);
}

bool bind_same_window(struct builder *builder, const struct pending_call *a, const struct pending_call *b)
{
    if (a->partition_count != b->partition_count || a->window.count != b->window.count) return false;
    for (size_t i = 0; i < a->window.count; i++) {
        struct sort_key x = a->window.items[i], y = b->window.items[i];
        if (x.descending != y.descending || x.nulls_first != y.nulls_first || !expr_equal(builder, x.column, y.column))
            return false;
    }
    return true;
}

static void add_call(struct binder *binder, struct plan *plan, const struct pending_call *pending)
{
    plan->calls = arena_grow(binder->arena, plan->calls, plan->call_count, sizeof *plan->calls);
    plan->calls[plan->call_count++] = pending->call;
    for (size_t i = 0; i < pending->call.result_count; i++)
        column_list_add(binder->arena, &plan->produces, pending->column + (int)i);
}

static void compute_first(void *mapper, struct expr **place) { *place = plan_mapper_column(mapper, *place); }

/* One sort and one operator for all calls that share a partitioning and an order. */
struct plan *bind_plan_windows(struct binder *binder, struct plan *input)
{
    struct builder *builder = binder->builder;
    struct pending_calls calls = binder->scope->windows;
    bool *planned = ARENA_ARRAY(binder->arena, bool, calls.count);
    for (size_t first = 0; first < calls.count; first++) {
        if (planned[first]) continue;
        struct plan window = {.kind = PLAN_WINDOW,
                              .keys = calls.items[first].window,
                              .partition_count = calls.items[first].partition_count};
        for (size_t i = first; i < calls.count; i++) {
            if (planned[i] || !bind_same_window(builder, &calls.items[first], &calls.items[i])) continue;
            planned[i] = true;
            add_call(binder, &window, &calls.items[i]);
        }
        struct plan_mapper mapper = {builder, input};
        plan_each_expr(&window, compute_first, &mapper);
        input = plan_mapper_finish(&mapper);
        if (window.keys.count != 0)
            input = plan_make(builder, &(struct plan){.kind = PLAN_SORT, .keys = window.keys}, input, NULL);
        input = plan_make(builder, &window, input, NULL);
    }
    return input;
}

struct plan *bind_plan_sets(struct binder *binder, struct plan *input, struct pending_calls sets, bool ordinality)
{
    for (unsigned level = 0;; level++) {
        struct plan expand = {.kind = PLAN_EXPAND, .ordinality = ordinality};
        for (size_t i = 0; i < sets.count; i++)
            if (sets.items[i].level == level) add_call(binder, &expand, &sets.items[i]);
        if (expand.call_count == 0 && !ordinality) return input;
        if (ordinality)
            column_list_add(
                binder->arena, &expand.produces,
                builder_add_column(binder->builder,
                                   (struct column_info){.name = "ordinality", .type = TYPE_INT8, .typmod = -1}));
        input = plan_make(binder->builder, &expand, input, NULL);
        if (ordinality) return input;
    }
}
