/* formula.c - a short way for expressions of integers and booleans, of which loops are mostly made.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A formula is a list of operations, made from the plan of an expression. It has no effects, so it may give up at any point: at
 * a NULL, an overflow, a division by zero, or a variable of another type. The plan then computes the result or the error. */
#include "scalar/expr/expr.h"
#include "scalar/value/scalar.h"
#include "sql/procedure/frame_internal.h"

enum { OPERATIONS_MAX = 24 };

enum operation_kind { LOAD_CONSTANT, LOAD_VARIABLE, ADD, SUBTRACT, MULTIPLY, DIVIDE, MODULO, COMPARE, AND, OR, NOT };

struct operation {
    uint8_t kind;
    uint8_t left, right; /* the positions of earlier operations */
    uint32_t type;
    int64_t
        operand; /* a constant, a variable's number, the type's greatest value, or a bit for each of less, equal, greater */
};

struct formula {
    size_t count; /* 0: the expression has no formula */
    uint32_t type;
    bool is_current;
    struct operation operations[OPERATIONS_MAX];
};

/* ---- making one ---- */

static bool append(struct formula *formula, struct operation operation)
{
    if (formula->count == OPERATIONS_MAX) return false;
    formula->operations[formula->count++] = operation;
    return true;
}

static bool describe_call(const struct expr *call, struct operation *out)
{
    static const uint8_t outcomes[] = {
        [COMPARE_EQ] = 2, [COMPARE_NE] = 5, [COMPARE_LT] = 1, [COMPARE_LE] = 3, [COMPARE_GT] = 4, [COMPARE_GE] = 6};
    static const char *const symbols[] = {
        [ADD] = "+", [SUBTRACT] = "-", [MULTIPLY] = "*", [DIVIDE] = "/", [MODULO] = "%"};
    if (call->arg_count != 2 || !type_is_integer(call->args[0]->type) || !type_is_integer(call->args[1]->type))
        return false;
    if (expr_comparison(call) != COMPARE_NONE) {
        *out = (struct operation){COMPARE, .operand = outcomes[expr_comparison(call)]};
        return true;
    }
    out->operand = call->type == TYPE_INT2 ? INT16_MAX : call->type == TYPE_INT4 ? INT32_MAX : INT64_MAX;
    for (out->kind = ADD; out->kind <= MODULO; out->kind++)
        if (strcmp(call->function->name, symbols[out->kind]) == 0) return true;
    return false;
}

/* The expression's value is that of the last operation that this appends. */
static bool translate(struct formula *formula, const struct expr *expr, const struct variable_use *uses)
{
    struct operation operation = {expr->kind == EXPR_AND ? AND : expr->kind == EXPR_OR ? OR : NOT};
    if ((!type_is_integer(expr->type) && expr->type != TYPE_BOOL) || expr->typmod != -1) return false;
    switch (expr->kind) {
    case EXPR_CONSTANT:
        return !expr->value.null && append(formula, (struct operation){LOAD_CONSTANT, .operand = expr->value.i});
    case EXPR_PARAMETER:
        return uses[expr->number].field == NULL && uses[expr->number].typmod == -1 &&
               append(formula, (struct operation){LOAD_VARIABLE, .type = uses[expr->number].type,
                                                  .operand = uses[expr->number].number});
    case EXPR_CAST: return cast_is_free(expr->args[0]->type, expr->type) && translate(formula, expr->args[0], uses);
    case EXPR_CALL:
        if (!describe_call(expr, &operation)) return false;
        break;
    case EXPR_AND:
    case EXPR_OR:
    case EXPR_NOT: break;
    default: return false;
    }
    for (size_t i = 0; i < expr->arg_count; i++) {
        operation.left = (uint8_t)(i > 0 ? formula->count - 1 : 0);
        if (!translate(formula, expr->args[i], uses)) return false;
        operation.right = (uint8_t)(formula->count - 1);
        if ((i > 0 || expr->kind == EXPR_NOT) && !append(formula, operation)) return false;
    }
    return true;
}

void formula_learn(struct routine_frame *frame, const struct sql_text *text)
{
    struct compiled *compiled = frame->compiled;
    struct formula **slot = &compiled->formulas[text->number];
    compiled_follow_view(compiled, frame->txn);
    if (*slot != NULL && (*slot)->is_current) return;
    const struct variable_use *uses;
    const struct expr *expr = nested_built_in_expression(frame->txn, compiled->statements[text->number], &uses);
    if (expr == NULL || expr->size > OPERATIONS_MAX) return;
    if (*slot == NULL) *slot = ARENA_NEW(&compiled->arena, struct formula);
    **slot = (struct formula){.type = expr->type, .is_current = true};
    if (!translate(*slot, expr, uses)) (*slot)->count = 0;
}

void formula_forget(struct formula *formula)
{
    if (formula != NULL) *formula = (struct formula){0};
}

/* ---- computing ---- */

bool formula_compute(const struct routine_frame *frame, const struct sql_text *text, struct typed_value *out)
{
    const struct formula *formula = frame->compiled->formulas[text->number];
    if (formula == NULL || formula->count == 0 || !compiled_fits_view(frame->compiled, frame->txn)) return false;
    int64_t results[OPERATIONS_MAX], result = 0;
    results[0] = 0;
    for (size_t i = 0; i < formula->count; i++) {
        const struct operation *operation = &formula->operations[i];
        int64_t a = results[operation->left], b = results[operation->right];
        bool failed = false;
        switch ((enum operation_kind)operation->kind) {
        case LOAD_CONSTANT: results[i] = result = operation->operand; continue;
        case LOAD_VARIABLE: {
            const struct variable *variable = &frame->variables[operation->operand];
            if (variable->is.type != operation->type || variable->is.typmod != -1 || variable->value.null) return false;
            results[i] = result = variable->value.i;
            continue;
        }
        case COMPARE: results[i] = result = operation->operand >> (1 + (a > b) - (a < b)) & 1; continue;
        case AND: results[i] = result = a != 0 && b != 0; continue;
        case OR: results[i] = result = a != 0 || b != 0; continue;
        case NOT: results[i] = result = b == 0; continue;
        case ADD: failed = __builtin_add_overflow(a, b, &result); break;
        case SUBTRACT: failed = __builtin_sub_overflow(a, b, &result); break;
        case MULTIPLY: failed = __builtin_mul_overflow(a, b, &result); break;
        case DIVIDE:
        case MODULO:
            if (b == 0 || b == -1) return false;
            result = operation->kind == DIVIDE ? a / b : a % b;
            break;
        }
        if (failed || result > operation->operand || result < -operation->operand - 1) return false;
        results[i] = result;
    }
    *out = (struct typed_value){formula->type, value_int(result)};
    return true;
}
