/* partiql_plan.c - finds the keys that a PartiQL statement can reach.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A condition gives spans that cover every item for which it holds: OR unites them and AND intersects them. The spans may
 * cover more, because the reader tests each item with the whole condition. While they are built, a span's hash key may be
 * NULL, which stands for all hash keys. */
#include <stdlib.h>

#include "base/status.h"
#include "dynamo/partiql.h"

enum { SPANS_MAX = 500 };

struct spans {
    struct key_span *list;
    size_t count;
};

struct planner {
    struct sql_context *context;
    const struct dynamo_index *index;
};

static bool is_attribute(const struct item_term *term, struct bytes name)
{
    return term->kind == TERM_PATH && term->path.count == 1 && bytes_equal(term->path.steps[0].name, name);
}

/* ---- bounds. `side` is -1 for lower bounds and 1 for upper ones. ---- */

static int compare_bounds(struct key_bound a, struct key_bound b, int side)
{
    if (a.value == NULL || b.value == NULL) return side * ((a.value == NULL) - (b.value == NULL));
    int order = attribute_compare(a.value, b.value);
    return order != 0 ? order : side * (a.inclusive - b.inclusive);
}

/* Whether no value is at once at or above `low` and at or below `high`. */
static bool are_crossed(struct key_bound low, struct key_bound high)
{
    if (low.value == NULL || high.value == NULL) return false;
    int order = attribute_compare(low.value, high.value);
    return order > 0 || (order == 0 && !(low.inclusive && high.inclusive));
}

/* ---- the spans of a condition ---- */

static bool add_span(const struct planner *planner, struct spans *spans, struct key_span span)
{
    if (spans->count == SPANS_MAX)
        return dynamo_invalid(planner->context->error, "The WHERE clause names more than %d keys or ranges of keys",
                              SPANS_MAX);
    spans->list = arena_grow(planner->context->arena, spans->list, spans->count, sizeof span);
    spans->list[spans->count++] = span;
    return true;
}

static struct key_span range_span(struct arena *arena, const struct item_term *term, const struct attribute *value)
{
    struct key_bound closed = {value, true}, open = {value, false};
    switch (term->kind) {
    case TERM_LESS: return (struct key_span){.high = open};
    case TERM_LESS_OR_EQUAL: return (struct key_span){.high = closed};
    case TERM_GREATER: return (struct key_span){.low = open};
    case TERM_GREATER_OR_EQUAL: return (struct key_span){.low = closed};
    case TERM_BETWEEN: return (struct key_span){.low = closed, .high = {&term->arguments[2].value, true}};
    case TERM_BEGINS_WITH: {
        struct attribute *end = arena_copy(arena, value, sizeof *value);
        return (struct key_span){.low = closed,
                                 .high = {attribute_prefix_end(arena, value->text, &end->text) ? end : NULL}};
    }
    default: return (struct key_span){.low = closed, .high = closed};
    }
}

/* The position of the key that the term narrows by constants; key_count if there is none. */
static size_t narrowed_key(const struct dynamo_index *index, const struct item_term *term)
{
    if (term->kind == TERM_NOT_EQUAL || term->kind > TERM_IN) return index->key_count;
    for (size_t i = 1; i < term->count; i++) {
        const struct item_term *argument = &term->arguments[i];
        if (argument->kind != TERM_VALUE) return index->key_count;
        /* Every key begins with the empty string, which is no valid bound. */
        if (term->kind == TERM_BEGINS_WITH && argument->value.text.n == 0) return index->key_count;
    }
    size_t key = term->kind == TERM_EQUAL || term->kind == TERM_IN ? 0 : 1;
    while (key < index->key_count && !is_attribute(&term->arguments[0], index->keys[key].name)) key++;
    return key;
}

static bool spans_of_comparison(const struct planner *planner, const struct item_term *comparison, struct spans *out)
{
    struct arena *arena = planner->context->arena;
    struct item_term term = condition_with_path_first(arena, comparison);
    size_t key = narrowed_key(planner->index, &term);
    if (key == planner->index->key_count) return add_span(planner, out, (struct key_span){0});
    for (size_t i = 1; i < (term.kind == TERM_BETWEEN ? 2 : term.count); i++) {
        const struct attribute *value = &term.arguments[i].value;
        if (value->type != planner->index->keys[key].type)
            return dynamo_invalid(planner->context->error,
                                  "Key attribute's data type should match its data type in table's schema: Key %.*s",
                                  SHOWN(planner->index->keys[key].name));
        if (!add_span(planner, out, key == 0 ? (struct key_span){value} : range_span(arena, &term, value)))
            return false;
    }
    return true;
}

static bool intersect(const struct planner *planner, struct spans left, struct spans right, struct spans *out)
{
    *out = (struct spans){0};
    for (size_t i = 0; i < left.count * right.count; i++) {
        const struct key_span *a = &left.list[i / right.count], *b = &right.list[i % right.count];
        if (a->hash != NULL && b->hash != NULL && !attribute_equal(a->hash, b->hash)) continue;
        struct key_span both = {a->hash != NULL ? a->hash : b->hash,
                                compare_bounds(a->low, b->low, -1) > 0 ? a->low : b->low,
                                compare_bounds(a->high, b->high, 1) < 0 ? a->high : b->high};
        if (!are_crossed(both.low, both.high) && !add_span(planner, out, both)) return false;
    }
    return true;
}

static bool covers_all(const struct key_span *span)
{
    return span->hash == NULL && span->low.value == NULL && span->high.value == NULL;
}

static bool spans_of(const struct planner *planner, const struct item_term *term, struct spans *out)
{
    *out = (struct spans){0};
    if (term->kind != TERM_AND && term->kind != TERM_OR) return spans_of_comparison(planner, term, out);
    for (size_t i = 0; i < term->count; i++) {
        struct spans part;
        if (!spans_of(planner, &term->arguments[i], &part)) return false;
        if (term->kind == TERM_AND && i > 0) {
            if (!intersect(planner, *out, part, out)) return false;
            continue;
        }
        for (size_t k = 0; k < part.count && (out->count == 0 || !covers_all(out->list)); k++) {
            if (covers_all(&part.list[k])) *out = (struct spans){0};
            if (!add_span(planner, out, part.list[k])) return false;
        }
    }
    return true;
}

/* ---- their order ---- */

static int compare_spans(const void *left, const void *right)
{
    const struct key_span *a = left, *b = right;
    int order = attribute_compare(a->hash, b->hash);
    return order != 0 ? order : compare_bounds(a->low, b->low, -1);
}

static void merge_overlaps(struct spans *spans)
{
    size_t count = 0;
    if (spans->count > 1) qsort(spans->list, spans->count, sizeof *spans->list, compare_spans);
    for (size_t i = 0; i < spans->count; i++) {
        struct key_span span = spans->list[i], *last = &spans->list[count > 0 ? count - 1 : 0];
        if (count == 0 || !attribute_equal(last->hash, span.hash) || are_crossed(span.low, last->high))
            spans->list[count++] = span;
        else if (compare_bounds(span.high, last->high, 1) > 0) last->high = span.high;
    }
    spans->count = count;
}

static void reverse(struct key_span *spans, size_t count)
{
    for (size_t i = 0; i < count / 2; i++) {
        struct key_span kept = spans[i];
        spans[i] = spans[count - 1 - i];
        spans[count - 1 - i] = kept;
    }
}

static bool read_order(const struct partiql *select, const struct dynamo_index *index, struct partiql_plan *plan,
                       struct sql_error *err)
{
    if (select->order_count > 0 && plan->scans)
        return dynamo_invalid(err, "ORDER BY needs a WHERE clause that sets the hash key with = or IN");
    bool several = plan->count > 1 && !attribute_equal(plan->spans[0].hash, plan->spans[plan->count - 1].hash);
    for (size_t i = 0; i < select->order_count; i++) {
        const struct partiql_order *order = &select->order[i];
        bool by_hash = bytes_equal(order->name, index->keys[0].name);
        if (!by_hash && (index->key_count == 1 || !bytes_equal(order->name, index->keys[1].name)))
            return dynamo_invalid(err, "ORDER BY takes only key attributes, and %.*s is none", SHOWN(order->name));
        if (i == 0 && several && !by_hash)
            return dynamo_invalid(err, "ORDER BY must begin with the hash key if the WHERE clause names several");
        if (i > 0 && bytes_equal(order->name, select->order[0].name))
            return dynamo_invalid(err, "ORDER BY names %.*s twice", SHOWN(order->name));
        *(by_hash ? &plan->hash_descending : &plan->range_descending) = order->descending;
    }
    return true;
}

bool partiql_plan(struct sql_context *context, const struct partiql *select, const struct dynamo_index *index,
                  struct partiql_plan *out)
{
    struct spans spans = {0};
    *out = (struct partiql_plan){.scans = select->where == NULL};
    if (select->where != NULL && !spans_of(&(struct planner){context, index}, select->where, &spans)) return false;
    for (size_t i = 0; i < spans.count; i++) out->scans |= spans.list[i].hash == NULL;
    if (!out->scans) {
        merge_overlaps(&spans);
        out->spans = spans.list;
        out->count = spans.count;
    }
    if (!read_order(select, index, out, context->error)) return false;
    if (out->hash_descending) reverse(out->spans, out->count);
    for (size_t first = 0, end; out->hash_descending != out->range_descending && first < out->count; first = end) {
        for (end = first + 1; end < out->count && attribute_equal(out->spans[first].hash, out->spans[end].hash);) end++;
        reverse(out->spans + first, end - first);
    }
    return true;
}

int partiql_compare_span(const struct partiql_plan *plan, const struct key_span *span, const struct attribute *hash,
                         const struct attribute *range)
{
    int order = attribute_compare(span->hash, hash);
    if (order != 0) return (order < 0) != plan->hash_descending ? -1 : 1;
    struct key_bound point = {range, true};
    order = are_crossed(point, span->high) ? -1 : are_crossed(span->low, point) ? 1 : 0;
    return plan->range_descending ? -order : order;
}

/* ---- one item ---- */

static const struct attribute *required_value(struct arena *arena, const struct item_term *condition, struct bytes name)
{
    const struct attribute *value = NULL;
    for (size_t i = 0; condition->kind == TERM_AND && value == NULL && i < condition->count; i++)
        value = required_value(arena, &condition->arguments[i], name);
    if (condition->kind != TERM_EQUAL) return value;
    struct item_term term = condition_with_path_first(arena, condition);
    return is_attribute(term.arguments, name) && term.arguments[1].kind == TERM_VALUE ? &term.arguments[1].value : NULL;
}

bool partiql_key(struct sql_context *context, const struct partiql *statement, const struct dynamo_index *primary,
                 struct attribute *out)
{
    *out = (struct attribute){.type = ATTRIBUTE_MAP};
    for (size_t i = 0; i < primary->key_count; i++) {
        const struct attribute *value = NULL;
        if (statement->where != NULL && statement->index.p == NULL)
            value = required_value(context->arena, statement->where, primary->keys[i].name);
        if (value == NULL && statement->verb == PARTIQL_SELECT)
            return dynamo_invalid(context->error, "A SELECT in a batch or a transaction must specify the primary key "
                                                  "in the where clause, and can't name an index");
        if (value == NULL)
            return dynamo_invalid(context->error,
                                  "Where clause does not contain a mandatory equality on all key attributes");
        struct attribute member = *value;
        member.name = primary->keys[i].name;
        attribute_put_member(context->arena, out, member);
    }
    out->capacity = 0;
    return true;
}

struct attribute partiql_project(struct arena *arena, const struct partiql *select, const struct attribute *item)
{
    if (select->column_count == 0) return *item;
    struct attribute row = {.type = ATTRIBUTE_MAP};
    for (size_t i = 0; i < select->column_count; i++) {
        const struct attribute *found = item_follow(&select->columns[i].path, item);
        if (found == NULL) continue;
        struct attribute member = *found;
        member.name = select->columns[i].name;
        attribute_put_member(arena, &row, member);
    }
    return row;
}
