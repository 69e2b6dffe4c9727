/* lineage.c - see lineage.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/compile/lineage.h"

#include "base/hash.h"
#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/readers/topic_rows.h"

struct tracer {
    struct builder *builder;
    struct lineage lineage;
    uint64_t makers; /* how many plans it has met whose columns are not computed from one row */
};

static uint64_t mix(uint64_t hash, uint64_t number) { return hash_u64(hash_u64(hash) ^ number); }

static uint64_t mix_function(uint64_t hash, const struct function *function)
{
    return mix(hash64(bytes_str(function->name), hash), (uint64_t)function->variant);
}

uint64_t lineage_of_node(const struct expr *expr)
{
    struct buf value = {0};
    uint64_t hash = mix((uint64_t)expr->kind << 32 | expr->type,
                        (uint64_t)expr->arg_count << 32 | (uint32_t)expr->typmod);
    hash = mix(hash, (uint64_t)expr->collation << 32 | (expr->kind != EXPR_COLUMN ? (uint32_t)expr->number : 0));
    if (expr->function != NULL) hash = mix_function(hash, expr->function);
    for (size_t i = 0; expr->shape != NULL && i < expr->shape->count; i++)
        hash = hash64(bytes_str(expr->shape->names[i]), hash);
    if (expr->kind == EXPR_CONSTANT && !expr->value.null) value_encode(expr->type, expr->value, &value);
    hash = hash64(buf_view(&value), hash);
    buf_deinit(&value);
    return hash;
}

static uint64_t of_expr(struct tracer *tracer, const struct expr *expr)
{
    if (expr->kind == EXPR_COLUMN) return lineage_of(tracer->lineage, expr->number);
    uint64_t hash = lineage_of_node(expr);
    for (size_t i = 0; i < expr->arg_count && builder_step(tracer->builder); i++)
        hash = mix(hash, of_expr(tracer, expr->args[i]));
    return hash;
}

static uint64_t of_calls(struct tracer *tracer, const struct plan *plan)
{
    uint64_t hash = 0;
    for (const struct plan_call *call = plan->calls; call < plan->calls + plan->call_count; call++) {
        hash = mix_function(hash, call->resolved.function);
        for (size_t a = 0; a < call->args.count; a++) hash = mix(hash, of_expr(tracer, call->args.items[a]));
    }
    return hash;
}

static uint64_t of_union(struct tracer *tracer, const struct plan *plan, size_t position)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < plan->input_count; i++)
        hash = mix(hash, of_expr(tracer, plan->exprs.items[i * plan->produces.count + position]));
    return hash;
}

/* The columns of a stream or a topic are known by their names, so that a query may declare others beside them. */
static bool describe_source(struct tracer *tracer, const struct plan *plan, struct stream_description *out)
{
    return plan->kind == PLAN_SOURCE &&
           (plan->source->class == &stream_source || plan->source->class == &topic_source) &&
           stream_description_decode(plan->source->description, tracer->builder->arena, out, &(struct sql_error){0}) &&
           out->column_count == plan->produces.count;
}

static void trace(struct tracer *tracer, const struct plan *plan)
{
    struct stream_description source;
    if (!builder_step(tracer->builder)) return;
    if (plan->kind == PLAN_CTE_SCAN) trace(tracer, plan->cte->plan);
    for (size_t i = 0; i < plan->input_count; i++) trace(tracer, plan->inputs[i]);
    bool has_names = describe_source(tracer, plan, &source);
    uint64_t calls = plan->kind == PLAN_EXPAND ? of_calls(tracer, plan) : 0;
    tracer->makers += plan->produces.count != 0 && plan->kind != PLAN_MAP && plan->kind != PLAN_EXPAND;
    for (size_t i = 0; i < plan->produces.count; i++) {
        uint64_t *slot = &tracer->lineage.of_column[plan->produces.ids[i]];
        if (*slot != 0) continue; /* a key that a grouping passes on, or a column of a WITH query that is used again */
        if (plan->kind == PLAN_MAP) *slot = of_expr(tracer, plan->exprs.items[i]);
        else if (plan->kind == PLAN_EXPAND) *slot = mix(calls, i);
        else if (plan->kind == PLAN_APPEND) *slot = of_union(tracer, plan, i);
        else if (plan->kind == PLAN_CTE_SCAN)
            *slot = mix(tracer->makers, lineage_of(tracer->lineage, plan->cte->results.ids[i]));
        else if (has_names)
            *slot = mix(hash64(source.columns[i].name, tracer->makers),
                        (uint64_t)source.columns[i].type << 32 | (uint32_t)source.columns[i].typmod);
        else *slot = mix(tracer->makers, i);
    }
}

struct lineage lineage_trace(struct builder *builder, const struct plan *plan)
{
    struct tracer tracer = {builder,
                            {ARENA_ARRAY(builder->arena, uint64_t, builder->column_count), builder->column_count}};
    trace(&tracer, plan);
    return tracer.lineage;
}
