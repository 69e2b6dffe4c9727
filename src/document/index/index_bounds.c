/* index_bounds.c - see index_bounds.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Bounds may be too wide, because the filter is applied to each document, but never too narrow. These facts about keys
 * (doc_path_elements) decide the cases:
 *
 * - A missing field has the key of null, and an empty array that of undefined.
 * - An array has the keys of its elements, and none of its own.
 * - A dotted path that ends early inside an array has the key of null, although the query {path: null} may not match.
 * - Rounded, hashed and cut keys may be equal where their values are not, so they can't exclude a value. */
#include "document/index/index_bounds.h"

#include <math.h>
#include <stdlib.h>

#include "document/collection_internal.h"
#include "document/value/collation.h"

enum { BOUND_BYTES_MAX = 4096, PREFIX_BYTES_MAX = 1024, CONJUNCTS_MAX = 8, EXCLUDED_MAX = 256, POINT_BYTES = 128 };

/* ---- sets of intervals ---- */

struct key_bounds bounds_all(void)
{
    static const struct key_interval all = {{(const uint8_t *)"", 0}, {(const uint8_t *)"\xff", 1}};
    return (struct key_bounds){&all, 1};
}

static bool bounds_equal(struct key_bounds a, struct key_bounds b)
{
    for (size_t i = 0; a.count == b.count && i < a.count; i++)
        if (!bytes_equal(a.intervals[i].lo, b.intervals[i].lo) || !bytes_equal(a.intervals[i].hi, b.intervals[i].hi))
            return false;
    return a.count == b.count;
}

bool bounds_are_all(struct key_bounds bounds) { return bounds_equal(bounds, bounds_all()); }

bool bounds_are_points(struct key_bounds bounds)
{
    for (size_t i = 0; i < bounds.count; i++)
        if (!bounds.intervals[i].is_point) return false;
    return true;
}

static int locate(const void *key, const void *element)
{
    const struct key_interval *interval = element;
    if (bytes_compare(*(const struct bytes *)key, interval->lo) < 0) return -1;
    return bytes_compare(*(const struct bytes *)key, interval->hi) >= 0;
}

bool bounds_contain(struct doc_context *context, struct key_bounds bounds, struct bytes key)
{
    if (bounds.count == 0) return false;
    const struct key_interval *found = bsearch(&key, bounds.intervals, bounds.count, sizeof *found, locate);
    if (found == NULL || found->regex == NULL || key.n < 3) return found != NULL;
    struct bytes text = bytes_of(key.p + 1, key.n - 3); /* between the rank and the end, unless it has escapes */
    return memchr(text.p, 0, text.n) != NULL || doc_regex_find(context, found->regex, text, 0, NULL);
}

/* A union while it is made. */
struct intervals {
    struct doc_context *context;
    struct buf items; /* of struct key_interval */
    bool is_all;
    size_t comparisons;
};

static void add_interval(struct intervals *set, struct key_interval interval)
{
    set->is_all |= MAX(interval.lo.n, interval.hi.n) > INDEX_KEY_BYTES_MAX;
    if (bytes_compare(interval.lo, interval.hi) < 0) buf_put(&set->items, &interval, sizeof interval);
}

static void add_bounds(struct intervals *set, struct key_bounds bounds)
{
    set->is_all |= bounds_are_all(bounds);
    for (size_t i = 0; i < bounds.count && doc_poll_at(set->context, i); i++) add_interval(set, bounds.intervals[i]);
}

static int compare_starts(const void *a, const void *b, void *ctx)
{
    struct intervals *set = ctx;
    doc_poll_at(set->context, set->comparisons++);
    return bytes_compare(((const struct key_interval *)a)->lo, ((const struct key_interval *)b)->lo);
}

static struct key_bounds finish(struct intervals *set)
{
    struct key_interval *items = (void *)set->items.p;
    size_t count = set->is_all ? 0 : set->items.n / sizeof *items, sorted = 1, kept = 0;
    while (sorted < count && compare_starts(&items[sorted - 1], &items[sorted], set) <= 0) sorted++;
    if (sorted < count) qsort_r(items, count, sizeof *items, compare_starts, set);
    struct key_interval *merged = arena_alloc(&set->context->arena, count * sizeof *merged);
    for (size_t i = 0; i < count && doc_poll_at(set->context, i); i++) {
        if (kept == 0 || bytes_compare(merged[kept - 1].hi, items[i].lo) <= 0) {
            merged[kept++] = items[i];
            continue;
        }
        struct key_interval *last = &merged[kept - 1];
        if (bytes_compare(last->hi, items[i].hi) < 0) last->hi = items[i].hi;
        last->is_point &= items[i].is_point;
        last->regex = NULL;
    }
    buf_deinit(&set->items);
    return set->is_all || !doc_ok(set->context) ? bounds_all() : (struct key_bounds){merged, kept};
}

static struct key_bounds intersect(struct doc_context *context, struct key_bounds a, struct key_bounds b)
{
    struct intervals both = {context};
    for (size_t i = 0, k = 0; i < a.count && k < b.count && doc_poll_at(context, i + k);) {
        const struct key_interval *x = &a.intervals[i], *y = &b.intervals[k];
        bool x_ends_first = bytes_compare(x->hi, y->hi) < 0;
        add_interval(&both, (struct key_interval){bytes_compare(x->lo, y->lo) > 0 ? x->lo : y->lo,
                                                  x_ends_first ? x->hi : y->hi, x->is_point || y->is_point,
                                                  x->regex != NULL ? x->regex : y->regex});
        if (x_ends_first) i++;
        else k++;
    }
    return finish(&both);
}

static struct key_bounds complement(struct doc_context *context, struct key_bounds bounds)
{
    struct intervals gaps = {context};
    struct key_interval rest = *bounds_all().intervals;
    for (size_t i = 0; i < bounds.count && doc_poll_at(context, i); i++) {
        add_interval(&gaps, (struct key_interval){rest.lo, bounds.intervals[i].lo});
        rest.lo = bounds.intervals[i].hi;
    }
    add_interval(&gaps, rest);
    return finish(&gaps);
}

/* ---- values ---- */

/* What conditions are about: the document, or inside $elemMatch one element. */
struct scope {
    struct doc_context *context;
    const struct collection_index *index;
    struct bounded_field *field;
    const char *path; /* from there to the field; NULL: the element is the field's value */
    unsigned depth;   /* how many parts of the field's path lead there */
};

bool path_has_number(const char *path)
{
    uint64_t number;
    while (path != NULL && !bytes_to_u64(doc_path_head(path), &number)) path = doc_path_tail(path);
    return path != NULL;
}

static bool has_exact_keys(const struct scope *scope)
{
    return scope->index->keys == KEYS_EXACT && scope->field->type == INDEX_ORDINARY;
}

/* Whether the index has keys for such a value, and compares it as the query does. */
static bool has_key(const struct scope *scope, struct bson value)
{
    if (scope->field->type == INDEX_WILDCARD && (bson_is_container(value) || bson_is_nullish(value))) return false;
    return value.data.n <= BOUND_BYTES_MAX &&
           (collation_equal(scope->index->collation, &scope->context->collation) || !collation_matters(value));
}

static struct key_interval point_of(const struct scope *scope, struct bson value)
{
    struct data_range range = stored_range(scope->context,
                                           index_field_key(scope->context, scope->index, scope->field->type, value));
    return (struct key_interval){range.lo, range.hi, true};
}

/* All values that compare with those of a type. */
static struct key_interval rank_of(const struct scope *scope, enum bson_type type)
{
    uint8_t *ranks = arena_alloc(&scope->context->arena, 2);
    ranks[0] = bson_rank((struct bson){type});
    ranks[1] = ranks[0] + 1;
    return (struct key_interval){{ranks, 1}, {ranks + 1, 1}};
}

static void add_point(const struct scope *scope, struct bson value, struct intervals *set)
{
    if (has_key(scope, value)) add_interval(set, point_of(scope, value));
    else set->is_all = true;
}

static void add_equal(const struct scope *scope, struct bson value, struct intervals *set)
{
    struct bson first = bson_first(value).value, undefined = {BSON_UNDEFINED};
    if (bson_is_nullish(value) && strcmp(scope->field->path, "_id") != 0) add_point(scope, undefined, set);
    if (value.type == BSON_ARRAY) add_point(scope, first.type != BSON_MISSING ? first : undefined, set);
    add_point(scope, bson_is_nullish(value) ? BSON_NULL_VALUE : value, set);
}

static bool can_order(const struct scope *scope, struct bson value)
{
    if (!has_key(scope, value) || scope->field->type == INDEX_HASHED || bson_is_nullish(value)) return false;
    /* Rounding can reverse the order of two documents, by making a field equal. */
    if (value.type == BSON_DOCUMENT) return has_exact_keys(scope);
    return value.type != BSON_ARRAY && value.type != BSON_MIN_KEY && value.type != BSON_MAX_KEY &&
           !isnan(bson_double(value));
}

/* The part of an interval on one side of a value. */
static struct key_interval cut(const struct scope *scope, struct key_interval whole, enum filter_kind kind,
                               struct bson value)
{
    struct key_interval point = point_of(scope, value);
    bool excludes = (kind == FILTER_GT || kind == FILTER_LT) && has_exact_keys(scope);
    if (kind == FILTER_GT || kind == FILTER_GTE) whole.lo = excludes ? point.hi : point.lo;
    else whole.hi = excludes ? point.lo : point.hi;
    return whole;
}

static bool is_range(enum filter_kind kind) { return kind >= FILTER_GT && kind <= FILTER_LTE; }

static struct key_interval range_of(const struct scope *scope, const struct filter *condition)
{
    struct key_interval whole = rank_of(scope, condition->operand.type);
    if (bson_is_number(condition->operand)) whole.lo = point_of(scope, doc_double(scope->context, NAN)).hi;
    return cut(scope, whole, condition->kind, condition->operand);
}

static void add_type(const struct scope *scope, enum bson_type type, struct intervals *set)
{
    set->is_all |= type == BSON_ARRAY || scope->field->type == INDEX_HASHED ||
                   (type == BSON_DOCUMENT && scope->field->type == INDEX_WILDCARD);
    add_interval(set, rank_of(scope, type));
}

/* A regular expression ignores the query's collation. It also matches a stored copy of itself. */
static void add_regex(const struct scope *scope, const struct filter *condition, struct intervals *set)
{
    struct doc_context *context = scope->context;
    struct key_interval strings = rank_of(scope, BSON_STRING);
    set->is_all |= scope->field->type == INDEX_HASHED;
    if (collation_is_simple(scope->index->collation)) {
        struct bytes prefix = filter_regex_prefix(context, condition);
        prefix.n = MIN(prefix.n, (size_t)PREFIX_BYTES_MAX);
        struct data_range range = stored_range(context, doc_join(context, strings.lo, prefix));
        strings = (struct key_interval){range.lo, range.hi, .regex = condition->compiled};
    }
    add_interval(set, strings);
    if (condition->operand.type == BSON_REGEX) add_point(scope, condition->operand, set);
}

static struct key_bounds of_comparison(const struct scope *scope, const struct filter *condition)
{
    struct intervals set = {scope->context};
    enum filter_kind kind = condition->kind;
    if (kind == FILTER_EQ || (is_range(kind) && condition->operand.type == BSON_NULL)) {
        if (kind != FILTER_GT && kind != FILTER_LT) add_equal(scope, condition->operand, &set);
    } else if (is_range(kind) && can_order(scope, condition->operand)) {
        add_interval(&set, range_of(scope, condition));
    } else if (kind == FILTER_IN) {
        size_t needed_bytes = condition->set.count * POINT_BYTES + 2 * condition->operand.data.n;
        set.is_all = scope->context->arena.bytes + needed_bytes > DOC_MEMORY_BYTES_MAX; /* better slow than refused */
        for (size_t i = 0; i < condition->set.count && !set.is_all && doc_poll(scope->context); i++)
            add_equal(scope, condition->set.entries[i].value, &set);
        for (const struct filter *regex = condition->children; regex != NULL && doc_poll(scope->context);
             regex = regex->next)
            add_regex(scope, regex, &set);
    } else if (kind == FILTER_REGEX) {
        add_regex(scope, condition, &set);
    } else if (kind == FILTER_TYPE || kind == FILTER_MOD) {
        add_type(scope, kind == FILTER_TYPE ? condition->operand.type : BSON_DOUBLE, &set);
    } else {
        set.is_all = true;
    }
    return finish(&set);
}

/* ---- negations ---- */

static bool is_on_field(const struct scope *scope, const struct filter *condition)
{
    if (condition->kind < FILTER_EQ || condition->kind > FILTER_ELEMENT_DOCUMENT) return false;
    return scope->path == NULL || condition->path == NULL ? scope->path == condition->path
                                                          : strcmp(scope->path, condition->path) == 0;
}

static bool is_dotted(const char *path) { return path != NULL && doc_path_tail(path) != NULL; }

static bool has_no_arrays(const struct scope *scope)
{
    return !index_may_have_array(scope->field->arrays, scope->field->position);
}

static void exclude_value(const struct scope *scope, struct bson value, struct intervals *excluded)
{
    if (value.type == BSON_NULL && is_dotted(scope->path) && !has_no_arrays(scope)) return;
    if (value.type != BSON_UNDEFINED && has_key(scope, value)) add_point(scope, value, excluded);
}

/* Leaves out the keys with which a document is certain to match one of the negated conditions. */
static struct key_bounds of_negation(const struct scope *scope, const struct filter *none)
{
    struct intervals excluded = {scope->context}, missing = {scope->context};
    bool is_missing = false;
    if (scope->depth != 0 && is_dotted(scope->path)) return bounds_all(); /* the element may have no key at all */
    for (const struct filter *child = none->children; child != NULL && doc_poll(scope->context); child = child->next) {
        const struct filter *condition = child;
        while (condition->kind == FILTER_AND && condition->children != NULL && condition->children->next == NULL)
            condition = condition->children;
        if (!is_on_field(scope, condition)) continue;
        is_missing |= condition->kind == FILTER_EXISTS;
        if (!has_exact_keys(scope) || condition->set.count > EXCLUDED_MAX) continue; /* each gap costs a seek */
        if (condition->kind == FILTER_EQ) exclude_value(scope, condition->operand, &excluded);
        for (size_t i = 0; i < condition->set.count && doc_poll(scope->context); i++)
            exclude_value(scope, condition->set.entries[i].value, &excluded);
        if (is_range(condition->kind) && can_order(scope, condition->operand))
            add_interval(&excluded, range_of(scope, condition));
    }
    struct key_bounds certain = finish(&excluded);
    if (!is_missing) return certain.count == 0 || excluded.is_all ? bounds_all() : complement(scope->context, certain);
    add_point(scope, BSON_NULL_VALUE, &missing);
    return finish(&missing);
}

/* ---- conjunctions ---- */

struct conjunction {
    const struct scope *scope;
    struct key_bounds parts[CONJUNCTS_MAX];
    size_t count;
};

static void add_part(struct conjunction *all, struct key_bounds bounds)
{
    for (size_t i = 0; i < all->count; i++)
        if (bounds_equal(all->parts[i], bounds)) return;
    if (!bounds_are_all(bounds) && all->count < CONJUNCTS_MAX) all->parts[all->count++] = bounds;
}

static struct key_bounds combine(const struct conjunction *all)
{
    const struct scope *scope = all->scope;
    struct bounded_field *field = scope->field;
    if (all->count == 0) return bounds_all();
    if (all->count > 1 && scope->path != NULL && index_may_have_several(field->arrays, field->position, scope->depth)) {
        field->choice_count = MAX(field->choice_count, all->count);
        return all->parts[field->choice % all->count];
    }
    struct key_bounds bounds = all->parts[0];
    for (size_t i = 1; i < all->count; i++) bounds = intersect(scope->context, bounds, all->parts[i]);
    return bounds;
}

/* ---- $expr. It compares whole values, across types, and does not look into arrays ---- */

/* Missing unless the expression is a literal or a variable. */
static struct bson constant_of(const struct scope *scope, struct bson expression)
{
    if (bson_is_container(expression)) return bson_get(expression, "$literal");
    if (bson_string(expression).p[0] != '$') return expression;
    const char *text = bson_text(expression);
    if (strncmp(text, "$$", 2) != 0) return BSON_NONE;
    if (strcmp(text, "$$NOW") == 0) return expression_run(scope->context, expression, BSON_EMPTY, NULL);
    const struct variable *variable = expression_variable(scope->context->variables, text + 2);
    return variable != NULL ? variable->value : BSON_NONE;
}

static bool names_field(const struct scope *scope, struct bson expression)
{
    const char *text = bson_text(expression);
    return text[0] == '$' && strcmp(text + 1, scope->field->path) == 0;
}

static struct key_bounds of_compared_value(const struct scope *scope, enum filter_kind kind, struct bson value)
{
    struct intervals set = {scope->context};
    if (value.type == BSON_MISSING || value.type == BSON_ARRAY) return bounds_all();
    if (kind == FILTER_EQ) {
        add_equal(scope, value, &set);
        return finish(&set);
    }
    if (scope->field->type != INDEX_ORDINARY || !can_order(scope, value)) return bounds_all();
    bool arrays_match = (kind == FILTER_GT || kind == FILTER_GTE) ==
                        (bson_rank(value) < bson_rank((struct bson){BSON_ARRAY}));
    if (arrays_match && !has_no_arrays(scope)) return bounds_all();
    add_interval(&set, cut(scope, *bounds_all().intervals, kind, value));
    return finish(&set);
}

static struct key_bounds of_expression(const struct scope *scope, struct bson expression)
{
    static const struct {
        const char *name;
        enum filter_kind kind, mirrored;
    } comparisons[] = {{"$eq", FILTER_EQ, FILTER_EQ},
                       {"$gt", FILTER_GT, FILTER_LT},
                       {"$gte", FILTER_GTE, FILTER_LTE},
                       {"$lt", FILTER_LT, FILTER_GT},
                       {"$lte", FILTER_LTE, FILTER_GTE}};
    struct bson_field operation = bson_first(expression), part = bson_fields(operation.value);
    if (expression.type != BSON_DOCUMENT || operation.value.type != BSON_ARRAY) return bounds_all();
    struct bson left = bson_get(operation.value, "0"), right = bson_get(operation.value, "1");
    for (size_t i = 0; i < ARRAY_COUNT(comparisons); i++) {
        if (strcmp(operation.name, comparisons[i].name) != 0) continue;
        if (names_field(scope, left)) return of_compared_value(scope, comparisons[i].kind, constant_of(scope, right));
        if (names_field(scope, right))
            return of_compared_value(scope, comparisons[i].mirrored, constant_of(scope, left));
    }
    if (strcmp(operation.name, "$and") == 0) {
        struct conjunction all = {scope};
        while (bson_next(&part) && doc_poll(scope->context)) add_part(&all, of_expression(scope, part.value));
        return combine(&all);
    }
    struct intervals any = {scope->context};
    if (strcmp(operation.name, "$in") == 0 && names_field(scope, left)) {
        struct bson list = right.type == BSON_ARRAY ? right : constant_of(scope, right);
        any.is_all = list.type != BSON_ARRAY;
        for (part = bson_fields(list); !any.is_all && bson_next(&part) && doc_poll(scope->context);)
            add_bounds(&any, of_compared_value(scope, FILTER_EQ,
                                               right.type == BSON_ARRAY ? constant_of(scope, part.value) : part.value));
        return finish(&any);
    }
    any.is_all = strcmp(operation.name, "$or") != 0;
    while (!any.is_all && bson_next(&part) && doc_poll(scope->context))
        add_bounds(&any, of_expression(scope, part.value));
    return finish(&any);
}

/* ---- filters ---- */

static struct key_bounds of_filter(const struct scope *scope, const struct filter *filter);

static void add_conjunct(void *ctx, const struct filter *condition)
{
    struct conjunction *all = ctx;
    if (all->count < CONJUNCTS_MAX && doc_poll(all->scope->context)) add_part(all, of_filter(all->scope, condition));
}

static struct key_bounds of_children(const struct scope *scope, const struct filter *parent)
{
    struct conjunction all = {scope};
    for (const struct filter *child = parent->children; child != NULL; child = child->next)
        filter_each_conjunct(child, add_conjunct, &all);
    return combine(&all);
}

static struct key_bounds of_element(const struct scope *scope, const struct filter *match)
{
    struct scope inner = *scope;
    if (match->path == NULL || path_has_number(scope->field->path)) return bounds_all();
    for (const char *part = match->path; part != NULL; part = doc_path_tail(part), inner.depth++) {
        if (inner.path == NULL || !bytes_equal(doc_path_head(part), doc_path_head(inner.path))) return bounds_all();
        inner.path = doc_path_tail(inner.path);
    }
    return (inner.path == NULL) == (match->kind == FILTER_ELEMENT_VALUE) ? of_children(&inner, match) : bounds_all();
}

static struct key_bounds of_branches(const struct scope *scope, const struct filter *parent)
{
    struct intervals any = {scope->context};
    for (const struct filter *child = parent->children; child != NULL && !any.is_all && doc_poll(scope->context);
         child = child->next)
        add_bounds(&any, of_filter(scope, child));
    return finish(&any);
}

static struct key_bounds of_filter(const struct scope *scope, const struct filter *filter)
{
    switch (filter->kind) {
    case FILTER_AND: return of_children(scope, filter);
    case FILTER_OR: return of_branches(scope, filter);
    case FILTER_NOR: return of_negation(scope, filter);
    case FILTER_EXPRESSION: return scope->depth == 0 ? of_expression(scope, filter->operand) : bounds_all();
    case FILTER_ELEMENT_VALUE:
    case FILTER_ELEMENT_DOCUMENT: return of_element(scope, filter);
    default: return is_on_field(scope, filter) ? of_comparison(scope, filter) : bounds_all();
    }
}

struct key_bounds bounds_of(struct bounded_field *field, const struct filter *filter)
{
    return of_filter(&(struct scope){field->arrays->collection->context, field->arrays->index, field, field->path},
                     filter);
}
