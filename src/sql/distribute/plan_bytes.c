/* plan_bytes.c - writes and reads finished plans. One function lists the fields for both directions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/distribute/plan_bytes.h"

#include "base/hash.h"
#include "base/release.h"
#include "scalar/value/time_zone_version.h"
#include "sql/catalog/object.h"
#include "sql/exec/spill.h"
#include "sql/plan/split_source.h"

enum { PLAN_FORMAT = 13, NUMBERED_MAX = 1 << 24 }; /* raise the format when a field or an operator's meaning changes */

typedef const struct relation *relation_pointer;

/* Writes to `out`; or, if that is NULL, reads from `in`. Writing stores each field back unchanged. */
struct transfer {
    struct buf *out;
    const struct value *parameters;
    struct reader in;
    struct shipped_plan *shipped;
};

uint64_t plan_bytes_version(void)
{
    uint64_t hash = hash64(BYTES_LIT(CAIRN_VERSION), PLAN_FORMAT);
    hash = hash64(bytes_str(time_zone_rules_version), hash); /* all parts of a query compute the same local times */
    const struct function *function;
    for (size_t i = 0; (function = function_at(i)) != NULL; i++)
        hash = hash64(bytes_str(function->name),
                      hash64(bytes_of(function->parameters, sizeof function->parameters), hash + function->result));
    return hash;
}

static uint64_t transfer_number(struct transfer *transfer, uint64_t number)
{
    if (transfer->out == NULL) return reader_varint(&transfer->in) - 1;
    buf_put_varint(transfer->out, number + 1); /* -1 is common */
    return number;
}
#define NUMBER(field) ((field) = (__typeof__(field))transfer_number(transfer, (uint64_t)(field)))

/* Each item takes a byte at least. */
static void *transfer_items(struct transfer *transfer, const void *items, size_t *count, size_t item_size)
{
    if (transfer->out != NULL) return (void *)items;
    transfer->in.failed |= *count > reader_left(&transfer->in);
    if (transfer->in.failed) *count = 0;
    return arena_zalloc(&transfer->shipped->arena, *count * item_size);
}
#define ITEMS(items, count, type) ((items) = transfer_items(transfer, items, &(count), sizeof(type)))
#define ARRAY(items, count, type) (NUMBER(count), ITEMS(items, count, type))

/* Whether there is such a struct; the reader then gets a zeroed one. */
static void *transfer_optional(struct transfer *transfer, const void *item, size_t size)
{
    struct sql_error too_deep;
    transfer->in.failed |= !sql_check_stack(&too_deep);
    if (transfer_number(transfer, item != NULL) == 0 || transfer->in.failed) return NULL;
    return transfer->out != NULL ? (void *)item : arena_zalloc(&transfer->shipped->arena, size);
}

static void transfer_bytes(struct transfer *transfer, struct bytes *bytes)
{
    if (transfer->out != NULL) buf_put_lp(transfer->out, *bytes);
    else *bytes = reader_lp(&transfer->in);
}

/* A worker refuses a plan with a part that needs the client's transaction, should the planner ever send one. */
static void refuse_on_worker(struct transfer *transfer, bool needs_txn)
{
    transfer->in.failed |= transfer->out == NULL && needs_txn;
}

static bool operator_needs_txn(const struct plan *plan)
{
    switch (plan->kind) {
    case PLAN_SCAN:
    case PLAN_SOURCE:
    case PLAN_EXCHANGE:
    case PLAN_FILTER:
    case PLAN_MAP:
    case PLAN_EXPAND:
    case PLAN_APPEND:
    case PLAN_JOIN:
    case PLAN_AGGREGATE:
    case PLAN_UNIQUE:
    case PLAN_WINDOW:
    case PLAN_SORT:
    case PLAN_LIMIT:
    case PLAN_INTERSECT:
    case PLAN_EXCEPT: return false;
    default: return true;
    }
}

static void transfer_function(struct transfer *transfer, const struct function **function,
                              const uint32_t **argument_types, size_t count)
{
    uint64_t number = transfer_number(transfer, *function != NULL ? function_number(*function) : UINT64_MAX);
    if (number == UINT64_MAX) return;
    *function = function_at(number);
    transfer->in.failed |= *function == NULL;
    refuse_on_worker(transfer, *function != NULL && ((*function)->flags & FUNCTION_SESSION) != 0);
    uint32_t *types = transfer_items(transfer, *argument_types, &count, sizeof *types);
    for (size_t i = 0; i < count; i++) NUMBER(types[i]);
    *argument_types = types;
}

static void transfer_expr(struct transfer *transfer, struct expr **place)
{
    struct expr *expr = transfer_optional(transfer, *place, sizeof *expr), constant;
    if (transfer->out == NULL) *place = expr;
    if (expr == NULL) return;
    if (expr->kind == EXPR_PARAMETER) {
        constant = (struct expr){EXPR_CONSTANT, expr->type, expr->typmod, .value = transfer->parameters[expr->number]};
        expr = &constant;
    }
    NUMBER(expr->kind);
    refuse_on_worker(transfer, expr->kind == EXPR_SUBQUERY);
    NUMBER(expr->type);
    NUMBER(expr->typmod);
    NUMBER(expr->location);
    NUMBER(expr->number);
    NUMBER(expr->slot);
    NUMBER(expr->flags);
    NUMBER(expr->size);
    if (expr->kind == EXPR_CONSTANT && transfer->out != NULL) row_bytes_put(&expr->value, 1, transfer->out);
    else if (expr->kind == EXPR_CONSTANT) row_bytes_get(&transfer->in, &expr->value, 1);
    ARRAY(expr->args, expr->arg_count, struct expr *);
    for (size_t i = 0; i < expr->arg_count; i++) transfer_expr(transfer, &expr->args[i]);
    transfer_function(transfer, &expr->function, &expr->argument_types, expr->arg_count);
}

static void transfer_exprs(struct transfer *transfer, struct expr_list *list)
{
    ARRAY(list->items, list->count, struct expr *);
    for (size_t i = 0; i < list->count; i++) transfer_expr(transfer, &list->items[i]);
}

static void transfer_keys(struct transfer *transfer, struct sort_key **keys, size_t count)
{
    ITEMS(*keys, count, struct sort_key);
    for (struct sort_key *key = *keys; key != NULL && key < *keys + count; key++) {
        NUMBER(key->descending);
        NUMBER(key->nulls_first);
    }
}

static void transfer_frame(struct transfer *transfer, struct frame *frame)
{
    NUMBER(frame->unit);
    NUMBER(frame->start);
    NUMBER(frame->end);
    NUMBER(frame->exclusion);
    transfer_expr(transfer, &frame->start_offset);
    transfer_expr(transfer, &frame->end_offset);
    transfer_expr(transfer, &frame->range_key);
}

static void transfer_call(struct transfer *transfer, const struct plan *plan, struct plan_call *call)
{
    transfer_exprs(transfer, &call->args);
    transfer_expr(transfer, &call->filter);
    NUMBER(call->argument_count);
    NUMBER(call->distinct);
    NUMBER(call->distinct_by_keys);
    NUMBER(call->result_count);
    NUMBER(call->resolved.result_type);
    transfer_function(transfer, &call->resolved.function, (const uint32_t **)&call->resolved.argument_types,
                      call->argument_count);
    if (plan->kind == PLAN_WINDOW) transfer_frame(transfer, &call->frame);
    if (plan->phase == AGGREGATE_WHOLE && call->args.count > call->argument_count)
        transfer_keys(transfer, &call->order, call->args.count - call->argument_count);
}

static void transfer_wanted(struct transfer *transfer, const bool **place, size_t count)
{
    bool *wanted = transfer_items(transfer, *place, &count, sizeof *wanted);
    for (size_t i = 0; i < count; i++) NUMBER(wanted[i]);
    *place = wanted;
}

static bool transfer_relation(struct transfer *transfer, const struct relation **relation)
{
    struct buf stored = {0};
    if (transfer->out != NULL) object_encode(*relation, &stored);
    struct bytes bytes = buf_view(&stored);
    transfer_bytes(transfer, &bytes);
    buf_deinit(&stored);
    if (transfer->out != NULL) return true;
    *relation = object_decode(bytes);
    buf_put(&transfer->shipped->relations, relation, sizeof(relation_pointer));
    transfer->in.failed |= *relation == NULL;
    return *relation != NULL;
}

static void transfer_nearest(struct transfer *transfer, const struct relation *table, struct nearest_search *search)
{
    transfer_expr(transfer, &search->query);
    if (search->query == NULL) return;
    transfer_expr(transfer, &search->limit);
    transfer_expr(transfer, &search->offset);
    uint64_t index = transfer_number(transfer,
                                     search->index != NULL ? (uint64_t)(search->index - table->indexes) : UINT64_MAX);
    search->index = index < table->index_count ? &table->indexes[index] : NULL;
    NUMBER(search->column);
    NUMBER(search->metric);
    NUMBER(search->effort);
    transfer->in.failed |= search->limit == NULL || search->offset == NULL ||
                           (size_t)search->column >= table->column_count;
}

static void transfer_scan(struct transfer *transfer, struct plan *plan)
{
    struct scan *scan = transfer_optional(transfer, plan->scan, sizeof *scan);
    if (scan == NULL || !transfer_relation(transfer, &scan->relation)) return;
    plan->scan = scan;
    const struct index *indexes = scan->relation->indexes;
    uint64_t index = transfer_number(transfer, scan->index != NULL ? (uint64_t)(scan->index - indexes) : UINT64_MAX);
    scan->index = index < scan->relation->index_count ? &indexes[index] : NULL;
    ARRAY(scan->keys, scan->key_count, struct scan_key);
    for (size_t i = 0; i < scan->key_count; i++) {
        NUMBER(scan->keys[i].kind);
        transfer->in.failed |= scan->keys[i].kind == SCAN_KEY_PAIRED; /* plan/shippable.c */
        NUMBER(scan->keys[i].join_key);
        transfer_expr(transfer, &scan->keys[i].value);
    }
    transfer_expr(transfer, &scan->low);
    transfer_expr(transfer, &scan->high);
    NUMBER(scan->low_inclusive);
    NUMBER(scan->high_inclusive);
    NUMBER(scan->backward);
    NUMBER(scan->caching);
    transfer_nearest(transfer, scan->relation, &scan->nearest);
    ARRAY(scan->column_tests, scan->column_test_count, struct column_test);
    for (size_t i = 0; i < scan->column_test_count; i++) {
        struct column_test *test = &scan->column_tests[i];
        NUMBER(test->column);
        NUMBER(test->comparison);
        NUMBER(test->any);
        transfer_expr(transfer, &test->value);
        transfer->in.failed |= scan->index == NULL || (size_t)test->column >= scan->relation->column_count;
    }
    transfer_wanted(transfer, &scan->wanted, plan->width);
}

static void transfer_source(struct transfer *transfer, struct plan *plan)
{
    struct source_scan *source = transfer_optional(transfer, plan->source, sizeof *source);
    if (source == NULL) return;
    struct bytes name = source->class != NULL ? bytes_str(source->class->name) : (struct bytes){0};
    transfer_bytes(transfer, &name);
    if (transfer->shipped != NULL) source->class = transfer->shipped->source_named(name);
    transfer->in.failed |= source->class == NULL;
    transfer_bytes(transfer, &source->description);
    transfer_wanted(transfer, &source->wanted, plan->width);
    plan->source = source;
}

static void transfer_options(struct transfer *transfer, struct plan *plan)
{
    NUMBER(plan->kind);
    NUMBER(plan->join);
    NUMBER(plan->method);
    NUMBER(plan->set_count);
    NUMBER(plan->once);
    NUMBER(plan->ordinality);
    NUMBER(plan->all);
    NUMBER(plan->in_order);
    NUMBER(plan->adjacent);
    NUMBER(plan->partition_count);
    NUMBER(plan->shared);
    NUMBER(plan->exchange);
    NUMBER(plan->group_oid);
    NUMBER(plan->phase);
    NUMBER(plan->number);
    NUMBER(plan->width);
    NUMBER(plan->produces.count);
    uint64_t rows = transfer_number(transfer, plan->rows < 1e18 ? (uint64_t)plan->rows : (uint64_t)1e18);
    if (transfer->out == NULL) plan->rows = (double)rows;
}

static void transfer_plan(struct transfer *transfer, struct plan **place, size_t operator_count)
{
    struct plan *plan = transfer_optional(transfer, *place, sizeof *plan);
    transfer->in.failed |= plan == NULL;
    if (plan == NULL) return;
    *place = plan;
    transfer_options(transfer, plan);
    refuse_on_worker(transfer, operator_needs_txn(plan));
    transfer->in.failed |= plan->number >= operator_count;
    ARRAY(plan->picks, plan->layout.count, int);
    for (size_t i = 0; i < plan->layout.count; i++) NUMBER(plan->picks[i]);
    transfer_exprs(transfer, &plan->exprs);
    transfer_expr(transfer, &plan->filter);
    NUMBER(plan->keys.count);
    transfer_keys(transfer, &plan->keys.items, plan->keys.count);
    for (size_t i = 0; i < plan->keys.count && !transfer->in.failed; i++)
        transfer_expr(transfer, &plan->keys.items[i].column);
    ARRAY(plan->calls, plan->call_count, struct plan_call);
    for (size_t i = 0; i < plan->call_count; i++) transfer_call(transfer, plan, &plan->calls[i]);
    transfer_scan(transfer, plan);
    transfer_source(transfer, plan);
    ARRAY(plan->inputs, plan->input_count, struct plan *);
    for (size_t i = 0; i < plan->input_count; i++) transfer_plan(transfer, &plan->inputs[i], operator_count);
}

static void transfer_whole(struct transfer *transfer, struct finished_plan *whole)
{
    NUMBER(whole->operator_count);
    NUMBER(whole->site_count);
    transfer->in.failed |= whole->operator_count > NUMBERED_MAX || whole->site_count > NUMBERED_MAX;
    transfer_plan(transfer, &whole->root, whole->operator_count);
}

bool plan_bytes_put(const struct finished_plan *whole, const struct plan *gather, const struct value *parameters,
                    struct buf *out)
{
    struct transfer transfer = {out, parameters};
    struct finished_plan part = *whole;
    part.root = (struct plan *)gather;
    transfer_whole(&transfer, &part);
    return !transfer.in.failed;
}

bool plan_bytes_get(struct reader *in, struct shipped_plan *out)
{
    struct transfer transfer = {.in = *in, .shipped = out};
    transfer_whole(&transfer, &out->plan);
    *in = transfer.in;
    return !in->failed;
}

void shipped_plan_deinit(struct shipped_plan *shipped)
{
    const relation_pointer *relations = (const relation_pointer *)(const void *)shipped->relations.p;
    for (size_t i = 0; i < shipped->relations.n / sizeof(relation_pointer); i++) object_unref(relations[i]);
    buf_deinit(&shipped->relations);
    arena_deinit(&shipped->arena);
}
