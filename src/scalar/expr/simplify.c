/* simplify.c - constant folding, and the normal form of conditions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/eval.h"

static struct expr *constant_like(struct builder *builder, const struct expr *expr, struct value value)
{
    struct expr model = {.kind = EXPR_CONSTANT,
                         .type = expr->type,
                         .typmod = expr->typmod,
                         .location = expr->location,
                         .value = value,
                         .shape = expr->shape};
    return expr_make(builder, &model, NULL, 0);
}

__attribute__((noinline)) static struct expr *fold(struct builder *builder, struct expr *expr)
{
    struct evaluator evaluator = {.context = builder->context};
    struct value value;
    if (builder->failed) return expr;
    if (expr_eval_once(&evaluator, expr, builder->arena, &value)) return constant_like(builder, expr, value);
    builder->failed = true;
    return expr;
}

/* NOT of a simplified condition, moved down to the comparisons so that indexes can serve them. */
static struct expr *negate(struct builder *builder, struct expr *expr)
{
    static const enum comparison opposite[] = {
        [COMPARE_EQ] = COMPARE_NE, [COMPARE_NE] = COMPARE_EQ, [COMPARE_LT] = COMPARE_GE,
        [COMPARE_LE] = COMPARE_GT, [COMPARE_GT] = COMPARE_LE, [COMPARE_GE] = COMPARE_LT};
    if (!builder_step(builder)) return expr;
    if (expr->kind == EXPR_CONSTANT)
        return expr->value.null ? expr : constant_like(builder, expr, value_bool(expr->value.i == 0));
    if (expr->kind == EXPR_NOT) return expr->args[0];
    if (expr->kind == EXPR_AND || expr->kind == EXPR_OR) {
        struct expr_list negated = {0};
        for (size_t i = 0; i < expr->arg_count; i++) expr_list_add(builder, &negated, negate(builder, expr->args[i]));
        return expr_combine(builder, expr->kind == EXPR_AND ? EXPR_OR : EXPR_AND, negated);
    }
    struct expr *inverse = NULL;
    if (expr_comparison(expr) != COMPARE_NONE)
        inverse = expr_compare(builder, opposite[expr_comparison(expr)], expr->args[0], expr->args[1]);
    return inverse != NULL ? inverse : expr_test(builder, EXPR_NOT, expr);
}

static struct expr *simplify_connective(struct builder *builder, struct expr *expr)
{
    struct expr_list kept = {0};
    struct expr *null = NULL;
    for (size_t i = 0; i < expr->arg_count; i++) {
        struct expr *arg = expr_simplify(builder, expr->args[i]);
        if (expr_is_null(arg)) null = arg;
        else if (arg->kind == EXPR_CONSTANT && (arg->value.i != 0) == (expr->kind == EXPR_OR)) return arg;
        else expr_split(builder, expr->kind, arg, &kept);
    }
    if (null != NULL) expr_list_add(builder, &kept, null);
    return expr_combine(builder, expr->kind, kept);
}

static struct expr *simplify_case(struct builder *builder, struct expr *expr)
{
    struct expr_list kept = {0};
    struct expr *otherwise = expr->args[expr->arg_count - 1];
    for (size_t i = 0; i + 1 < expr->arg_count; i += 2) {
        struct expr *condition = expr_simplify(builder, expr->args[i]);
        if (condition->kind != EXPR_CONSTANT) {
            expr_list_add(builder, &kept, condition);
            expr_list_add(builder, &kept, expr_simplify(builder, expr->args[i + 1]));
        } else if (value_is_true(condition->value)) {
            otherwise = expr->args[i + 1];
            break;
        }
    }
    expr_list_add(builder, &kept, expr_simplify(builder, otherwise));
    return kept.count == 1 ? kept.items[0] : expr_make(builder, expr, kept.items, kept.count);
}

static struct expr *simplify_coalesce(struct builder *builder, struct expr *expr)
{
    struct expr_list kept = {0};
    for (size_t i = 0; i < expr->arg_count; i++) {
        struct expr *arg = expr_simplify(builder, expr->args[i]);
        if (expr_is_null(arg)) continue;
        expr_list_add(builder, &kept, arg);
        if (arg->kind == EXPR_CONSTANT) break;
    }
    if (kept.count == 0) return constant_like(builder, expr, value_null());
    return kept.count == 1 ? kept.items[0] : expr_make(builder, expr, kept.items, kept.count);
}

static struct expr *replace_local(void *values, struct expr *expr)
{
    if ((expr->flags & EXPR_HAS_LOCAL) == 0) return expr;
    return expr->kind == EXPR_LOCAL ? ((struct expr **)values)[expr->number] : NULL;
}

static struct expr *simplify_let(struct builder *builder, struct expr *expr)
{
    size_t body = expr->arg_count - 1;
    struct expr **args = ARENA_ARRAY(builder->arena, struct expr *, expr->arg_count);
    bool all_constant = true;
    for (size_t i = 0; i < body; i++) {
        args[i] = expr_simplify(builder, expr->args[i]);
        all_constant &= args[i]->kind == EXPR_CONSTANT;
    }
    if (all_constant) return expr_simplify(builder, expr_rewrite(builder, expr->args[body], replace_local, args));
    args[body] = expr_simplify(builder, expr->args[body]);
    if ((args[body]->flags & EXPR_HAS_LOCAL) == 0) return args[body];
    return expr_make(builder, expr, args, expr->arg_count);
}

static struct expr *simplify_arguments(struct builder *builder, struct expr *expr)
{
    struct expr **args = NULL;
    bool all_constant = true, has_null = false;
    for (size_t i = 0; i < expr->arg_count; i++) {
        struct expr *arg = expr_simplify(builder, expr->args[i]);
        all_constant &= arg->kind == EXPR_CONSTANT;
        has_null |= expr_is_null(arg);
        if (arg == expr->args[i]) continue;
        if (args == NULL) args = arena_copy(builder->arena, expr->args, expr->arg_count * sizeof *args);
        args[i] = arg;
    }
    bool strict = (expr->kind == EXPR_CAST && !modifier_is_domain(expr->typmod)) ||
                  (expr->kind == EXPR_CALL && (expr->function->flags & FUNCTION_TAKES_NULL) == 0);
    if (strict && has_null) return constant_like(builder, expr, value_null());
    if (args != NULL) expr = expr_make(builder, expr, args, expr->arg_count);
    return all_constant && expr->flags == 0 ? fold(builder, expr) : expr;
}

struct expr *expr_simplify(struct builder *builder, struct expr *expr)
{
    switch (expr->kind) {
    case EXPR_PARAMETER:
        return builder->parameters != NULL ? constant_like(builder, expr, builder->parameters[expr->number]) : expr;
    case EXPR_CONSTANT:
    case EXPR_COLUMN:
    case EXPR_INPUT:
    case EXPR_LOCAL: return expr;
    default: break;
    }
    if (!builder_step(builder)) return expr;
    switch (expr->kind) {
    case EXPR_NOT: return negate(builder, expr_simplify(builder, expr->args[0]));
    case EXPR_AND:
    case EXPR_OR: return simplify_connective(builder, expr);
    case EXPR_CASE: return simplify_case(builder, expr);
    case EXPR_COALESCE: return simplify_coalesce(builder, expr);
    case EXPR_LET: return simplify_let(builder, expr);
    default: return simplify_arguments(builder, expr);
    }
}
