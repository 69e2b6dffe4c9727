/* cql_predicate.c - one comparison of WHERE or IF: its types, and whether a row fulfils it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/status.h"
#include "cql/plan/cql_plan.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/scalar.h"

size_t cql_first_column(const struct predicate *predicate)
{
    return predicate->left.kind == TERM_COLUMN ? predicate->left.position : predicate->left.parts[0].position;
}

size_t cql_column_span(const struct predicate *predicate)
{
    return predicate->left.kind >= TERM_COLUMN ? 1 : predicate->left.part_count;
}

/* ---- binding ---- */

static const char *receiver_of(struct arena *arena, const struct term *left)
{
    if (left->kind == TERM_COLUMN) return left->name;
    if (left->kind == TERM_CALL) return "partition key token";
    if (left->kind == TERM_FIELD) return arena_printf(arena, "%s.%s", left->parts[0].name, left->name);
    if (left->kind == TERM_ELEMENT) return arena_printf(arena, "value(%s)", left->parts[0].name);
    struct buf names = {0};
    for (size_t i = 0; i < left->part_count; i++) buf_printf(&names, "%c%s", i == 0 ? '(' : ',', left->parts[i].name);
    return arena_printf(arena, "%s)", arena_string(arena, cql_take(arena, &names)));
}

/* The markers in (a, b) = (?, ?) are named after their columns. */
static bool bind_operand(struct binder *binder, const struct term *left, struct term *operand, const char *receiver)
{
    if (left->kind != TERM_TUPLE || operand->kind != TERM_TUPLE)
        return cql_bind_term(binder, operand, left->type, receiver);
    if (operand->part_count != left->part_count)
        return cql_invalid(binder->context.error, "Expected %zu elements in value tuple, but got %zu: %.*s",
                           left->part_count, operand->part_count, SHOWN(utf8_clip(operand->source, 100)));
    operand->type = left->type;
    for (size_t i = 0; i < left->part_count; i++)
        if (!cql_bind_term(binder, &operand->parts[i], left->parts[i].type, left->parts[i].name)) return false;
    return true;
}

bool cql_bind_predicate(struct binder *binder, struct predicate *predicate)
{
    struct arena *arena = binder->context.arena;
    struct term *left = &predicate->left, *right = &predicate->right;
    const char *receiver = receiver_of(arena, left);
    if (!cql_bind_term(binder, left, NULL, receiver)) return false;
    const struct cql_type *type = left->type;
    if (predicate->op == OP_IS_NOT_NULL)
        return cql_invalid(binder->context.error,
                           "Unsupported restriction: %.*s IS NOT NULL is only for materialized views",
                           SHOWN(utf8_clip(left->source, 100)));
    if (predicate->op == OP_LIKE)
        return left->kind == TERM_COLUMN && cql_is_string(type)
                   ? cql_bind_term(binder, right, type, receiver)
                   : cql_invalid(binder->context.error, "LIKE is only supported on a column of text, not on %s",
                                 receiver);
    if (predicate->op >= OP_CONTAINS) {
        bool keys = predicate->op == OP_CONTAINS_KEY;
        if (keys ? type->kind != CQL_MAP : !cql_is_collection(type))
            return cql_invalid(binder->context.error, "Cannot use %s on non-%s column %s",
                               cql_operator_names[predicate->op], keys ? "map" : "collection", receiver);
        return cql_bind_term(binder, right, type->parts[keys ? 0 : type->part_count - 1],
                             arena_printf(arena, "%s(%s)", keys ? "key" : "value", receiver));
    }
    if (cql_is_bound(predicate) && cql_type_has_kind(type, CQL_DURATION))
        return cql_invalid(binder->context.error, "Slice restrictions are not supported on the durations of %s",
                           receiver);
    if (predicate->op != OP_IN) return bind_operand(binder, left, right, receiver);
    if (right->kind != TERM_TUPLE)
        return cql_bind_term(binder, right, cql_type_make(arena, CQL_LIST, &type, 1),
                             arena_printf(arena, "in(%s)", receiver));
    for (size_t i = 0; i < right->part_count; i++)
        if (!bind_operand(binder, left, &right->parts[i], receiver)) return false;
    return true;
}

/* ---- evaluation ---- */

static bool evaluate_set(struct scope *scope, const struct predicate *predicate, const struct term *term,
                         struct bytes *out)
{
    return cql_evaluate(scope, term, out) &&
           (!cql_is_unset(*out) || cql_invalid(scope->context.error, "Invalid unset value for column %s",
                                               receiver_of(scope->context.arena, &predicate->left)));
}

struct choices {
    const struct cql_type *type;
    struct cql_items given, sorted;
};

/* Sorts a copy, as it may be stopped and called again. */
static bool sort_choices(struct sql_context *context, void *ctx)
{
    struct choices *c = ctx;
    c->sorted = (struct cql_items){arena_copy(context->arena, c->given.at, c->given.count * sizeof *c->given.at),
                                   c->given.count};
    cql_sort(context->arena, cql_type_make(context->arena, CQL_SET, &c->type, 1), &c->sorted);
    return true;
}

static bool evaluate_choices(struct scope *scope, const struct predicate *predicate, struct cql_items *out)
{
    struct arena *arena = scope->context.arena;
    const struct term *right = &predicate->right;
    struct bytes list;
    if (right->kind == TERM_TUPLE) {
        *out = (struct cql_items){ARENA_ARRAY(arena, struct bytes, right->part_count), right->part_count};
        for (size_t i = 0; i < out->count; i++)
            if (!evaluate_set(scope, predicate, &right->parts[i], &out->at[i])) return false;
    } else {
        if (!evaluate_set(scope, predicate, right, &list)) return false;
        if (list.p != NULL) *out = cql_split(arena, right->type, list); /* else it stays one null */
    }
    struct choices choices = {predicate->left.type, *out};
    size_t bytes = 0;
    for (size_t i = 0; i < out->count; i++) {
        if (cql_is_multicell(choices.type) && cql_is_collection(choices.type) && out->at[i].n == 4)
            out->at[i] = CQL_NULL;
        bytes += 4 + out->at[i].n;
    }
    if (!heavy_run_if_large(&scope->context, bytes, sort_choices, &choices)) return false;
    *out = choices.sorted;
    return true;
}

static bool compares_terms(const struct predicate *predicate)
{
    return predicate->index != NULL && (predicate->op == OP_LIKE || cql_analyzes(predicate->index->analyzer));
}

bool cql_evaluate_operands(struct scope *scope, const struct predicate *predicates, size_t count, struct operand **out)
{
    struct operand *operands = *out = ARENA_ARRAY(scope->context.arena, struct operand, count);
    for (size_t i = 0; i < count; i++) {
        const struct predicate *predicate = &predicates[i];
        if (predicate->left.kind == TERM_ELEMENT &&
            !evaluate_set(scope, predicate, &predicate->left.parts[1], &operands[i].key))
            return false;
        operands[i].values = (struct cql_items){ARENA_NEW(scope->context.arena, struct bytes), 1};
        if (predicate->op == OP_IN ? !evaluate_choices(scope, predicate, &operands[i].values)
                                   : !evaluate_set(scope, predicate, &predicate->right, operands[i].values.at))
            return false;
        if (compares_terms(predicate) && !cql_find_terms(scope, predicate, &operands[i])) return false;
    }
    return true;
}

bool cql_is_ring_end(const struct predicate *predicate, const struct operand *operand)
{
    return predicate->left.kind == TERM_CALL && (predicate->op == OP_LT || predicate->op == OP_LE) &&
           cql_integer(operand->values.at[0]) == INT64_MIN;
}

bool cql_is_among(const struct cql_type *type, struct bytes value, struct cql_items sorted)
{
    for (size_t low = 0, high = sorted.count; low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = cql_compare(type, value, sorted.at[middle]);
        if (order == 0) return true;
        if (order < 0) high = middle;
        else low = middle + 1;
    }
    return false;
}

static bool order_fits(enum cql_operator op, int order)
{
    switch (op) {
    case OP_LT: return order < 0;
    case OP_LE: return order <= 0;
    case OP_GT: return order > 0;
    case OP_GE: return order >= 0;
    case OP_NE: return order != 0;
    default: return order == 0;
    }
}

bool cql_predicate_holds(struct scope *scope, const struct predicate *predicate, const struct operand *operand,
                         bool in_where, bool *out)
{
    const struct cql_type *type = predicate->left.type;
    enum cql_operator op = predicate->op;
    struct bytes left;
    *out = cql_is_ring_end(predicate, operand);
    if (*out) return true;
    if (!cql_evaluate(scope, &predicate->left, &left)) return false;
    if (in_where && left.p == NULL) return true;
    if (compares_terms(predicate)) return cql_terms_match(scope, predicate, operand, left, out);
    if (op == OP_IN) {
        *out = cql_is_among(type, left, operand->values);
        return true;
    }
    struct bytes right = operand->values.at[0];
    bool equality = op == OP_EQ || op == OP_NE;
    /* An empty collection that is not frozen is null. */
    if (equality && cql_is_collection(type) && !type->frozen && right.n == 4) right = CQL_NULL;
    if (right.p == NULL && !equality)
        return in_where || cql_invalid(scope->context.error, "Invalid comparison with null for operator \"%s\"",
                                       cql_operator_names[op]);
    /* Conversely, such a column that is null is ordered as the empty collection, before all others. */
    if (!equality && left.p == NULL && predicate->left.kind == TERM_COLUMN && cql_is_collection(type) && !type->frozen)
        left = BYTES_LIT("\0\0\0\0");
    if (op >= OP_CONTAINS)
        *out = cql_find(type, left, op == OP_CONTAINS_KEY ? 0 : cql_stride(type) - 1, right).p != NULL;
    else *out = (equality || left.p != NULL) && order_fits(op, cql_compare(type, left, right));
    return true;
}
