/* collection_plan.c - chooses the index that serves a filter and an order. It reads nothing.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/collation.h"
#include "document/collection_internal.h"
#include "document/geo_query.h"
#include "document/text_query.h"

enum { BOUND_BYTES_MAX = 4096 };
/* What an index gains by each thing that it serves. */
enum { SCORE_BOUND = 2, SCORE_ORDER = 3, SCORE_AMONG = 6, SCORE_EQUAL = 8, SCORE_WHOLE_KEY = 1000 };

static bool is_lower_bound(const struct filter *filter)
{
    return filter->kind == FILTER_GT || filter->kind == FILTER_GTE;
}
static bool is_upper_bound(const struct filter *filter)
{
    return filter->kind == FILTER_LT || filter->kind == FILTER_LTE;
}

/* Whether a document that matches the value must have an element that compares with it. */
static bool is_plain(struct bson value)
{
    return !bson_is_nullish(value) && value.type != BSON_ARRAY && value.type != BSON_REGEX &&
           value.type != BSON_MIN_KEY && value.type != BSON_MAX_KEY && value.data.n <= BOUND_BYTES_MAX;
}

/* ---- partial indexes ---- */

struct implication {
    struct doc_context *context;
    const struct filter *wanted;
    bool holds;
};

static bool value_satisfies(const struct implication *implication, struct bson value)
{
    struct filter wanted = *implication->wanted;
    wanted.path = NULL;
    if (wanted.kind == FILTER_TYPE && bson_is_number(value)) return false; /* it equals numbers of other types */
    return is_plain(value) && filter_match(implication->context, &wanted, value);
}

static void note_implication(void *ctx, const struct filter *given)
{
    struct implication *implication = ctx;
    const struct filter *wanted = implication->wanted;
    if (given->path == NULL || strcmp(given->path, wanted->path) != 0 || implication->holds) return;
    if (given->kind == FILTER_IN) {
        implication->holds = true;
        for (size_t i = 0; i < given->set.count; i++)
            implication->holds &= value_satisfies(implication, given->set.entries[i].value);
        return;
    }
    bool is_range = is_lower_bound(given) || is_upper_bound(given);
    bool bounds_alike = (is_lower_bound(given) && is_lower_bound(wanted)) ||
                        (is_upper_bound(given) && is_upper_bound(wanted));
    if (given->kind == wanted->kind && given->kind != FILTER_TYPE && bson_compare(given->operand, wanted->operand) == 0)
        implication->holds = true;
    else if (given->kind == FILTER_EQ || bounds_alike || (is_range && wanted->kind == FILTER_EXISTS))
        implication->holds = value_satisfies(implication, given->operand);
}

/* True only if every document that matches `given` also matches `wanted`. */
static bool implies(struct doc_context *context, const struct filter *given, const struct filter *wanted)
{
    if (wanted->kind == FILTER_AND || wanted->kind == FILTER_OR) {
        for (const struct filter *child = wanted->children; child != NULL; child = child->next)
            if (implies(context, given, child) == (wanted->kind == FILTER_OR)) return wanted->kind == FILTER_OR;
        return wanted->kind == FILTER_AND;
    }
    bool is_simple = (wanted->kind >= FILTER_EQ && wanted->kind <= FILTER_IN) || wanted->kind == FILTER_EXISTS ||
                     wanted->kind == FILTER_TYPE;
    struct implication implication = {context, wanted};
    if (is_simple && wanted->path != NULL) filter_each_conjunct(given, note_implication, &implication);
    return implication.holds;
}

/* ---- bounds and order ---- */

static bool can_bound(const struct field_bounds *bounds, struct bson value)
{
    if (bounds->forbids_text && collation_matters(value)) return false;
    if (bounds->type == INDEX_WILDCARD && value.type == BSON_DOCUMENT) return false; /* it has only the leaves */
    return value.type == BSON_NULL ? bounds->allows_null : is_plain(value);
}

static void note_condition(void *ctx, const struct filter *condition)
{
    struct field_bounds *bounds = ctx;
    if (condition->path == NULL || strcmp(condition->path, bounds->path) != 0) return;
    if (condition->kind == FILTER_IN) {
        for (size_t i = 0; i < condition->set.count; i++)
            if (!can_bound(bounds, condition->set.entries[i].value)) return;
        bounds->among = condition;
    }
    if (!can_bound(bounds, condition->operand)) return;
    if (condition->kind == FILTER_EQ) bounds->equal = condition;
    if (bounds->type == INDEX_HASHED) return;
    if (is_lower_bound(condition)) bounds->low = condition;
    if (is_upper_bound(condition)) bounds->high = condition;
}

/* Keys ascend in every field, whatever the index's pattern says, so a scan gives all fields one direction. The entries
 * of an index that is not unique end in _id. */
static bool gives_order(const struct collection_index *index, struct bson_field indexed, struct bson order)
{
    long double direction = bson_number(bson_first(order).value);
    if (index->keys == KEYS_STAY_ROUNDED) return false; /* it has decimals whose keys are equal, or out of order */
    for (struct bson_field wanted = bson_fields(order); bson_next(&wanted);) {
        bool has_field = bson_next(&indexed);
        if (bson_number(wanted.value) != direction) return false;
        if (!has_field) return !index->unique && strcmp(wanted.name, "_id") == 0;
        if (strcmp(wanted.name, indexed.name) != 0) return false;
    }
    return direction != 0;
}

static bool has_collation_of_query(const struct collection *collection, const struct collection_index *index)
{
    return collation_equal(index->collation, &collection->context->collation);
}

static unsigned score_of(const struct field_bounds *bounds)
{
    return bounds->among != NULL ? SCORE_AMONG : SCORE_BOUND * ((bounds->low != NULL) + (bounds->high != NULL));
}

/* ---- text, geo and wildcard indexes. They lack some documents, so each serves only a condition on its own field ---- */

struct special_search {
    struct collection *collection;
    const struct filter *filter;
    struct bson_field field; /* of the pattern */
    struct index_plan plan;
};

static void add_range(struct special_search *search, struct bson first, struct bson last)
{
    struct doc_context *context = search->collection->context;
    struct index_plan *plan = &search->plan;
    struct bytes end = stored_range(context, doc_join(context, plan->prefix, index_key(context, plan->index, last))).hi;
    doc_list_add(context, &plan->ranges, (struct bson){.data = end})->key = doc_join(
        context, plan->prefix, index_key(context, plan->index, first));
}

static void note_ranges(void *ctx, const struct filter *condition)
{
    struct special_search *search = ctx;
    struct doc_context *context = search->collection->context;
    const struct collection_index *index = search->plan.index;
    if (search->plan.has_ranges || condition->compiled == NULL) return;
    if (index->type == INDEX_TEXT && condition->kind == FILTER_TEXT) {
        struct doc_list terms = text_query_terms(condition->compiled);
        for (size_t i = 0; i < terms.count && doc_poll(context); i++)
            add_range(search, terms.entries[i].value, terms.entries[i].value);
        search->plan.has_ranges = true;
    } else if (condition->kind >= FILTER_GEO && condition->path != NULL &&
               strcmp(condition->path, search->field.name) == 0) {
        struct doc_list cells = geo_query_cells(context, index->definition, condition->path, condition->compiled);
        for (size_t i = 0; i < cells.count; i += 2)
            add_range(search, cells.entries[i].value, cells.entries[i + 1].value);
        search->plan.has_ranges = true;
    }
}

/* `plan` has the prefix of the fields before. With a second geo field, a document that lacks it has no entries. */
static struct index_plan plan_ranges(struct collection *collection, struct index_plan plan, const struct filter *filter,
                                     struct bson_field field)
{
    struct special_search search = {collection, filter, field, plan};
    while (bson_next(&field))
        if (index_field_type(field) != INDEX_ORDINARY) return (struct index_plan){0};
    filter_each_conjunct(filter, note_ranges, &search);
    search.plan.next.path = search.field.name;
    search.plan.score += SCORE_AMONG + 1;
    return search.plan.has_ranges ? search.plan : (struct index_plan){0};
}

/* A number in a path may be a position in an array, which the index does not record. */
static bool has_number(const char *path)
{
    uint64_t number;
    while (path != NULL && !bytes_to_u64(doc_path_head(path), &number)) path = doc_path_tail(path);
    return path != NULL;
}

static void note_wildcard(void *ctx, const struct filter *condition)
{
    struct special_search *search = ctx;
    struct doc_context *context = search->collection->context;
    const struct collection_index *index = search->plan.index;
    if (condition->path == NULL || has_number(condition->path) || !index_covers_path(index, condition->path)) return;
    struct field_bounds bounds = {condition->path, .forbids_text = !has_collation_of_query(search->collection, index),
                                  .type = INDEX_WILDCARD};
    note_condition(&bounds, condition);
    unsigned score = bounds.equal != NULL ? SCORE_EQUAL - 1 : score_of(&bounds);
    if (score <= search->plan.score) return;
    struct bytes prefix = stored_key(
        context, index, INDEX_ENTRIES,
        index_field_key(context, index, INDEX_WILDCARD, doc_string(context, bytes_str(condition->path))));
    search->plan = (struct index_plan){index, prefix, .score = score};
    if (bounds.equal == NULL) search->plan.next = bounds;
    else
        search->plan.prefix = doc_join(context, prefix,
                                       index_field_key(context, index, INDEX_WILDCARD, condition->operand));
}

static struct index_plan plan_wildcard(struct collection *collection, const struct collection_index *index,
                                       const struct filter *filter)
{
    struct special_search search = {collection, filter, .plan.index = index};
    filter_each_conjunct(filter, note_wildcard, &search);
    return search.plan;
}

/* ---- choosing ---- */

static struct index_plan plan_index(struct collection *collection, const struct collection_index *index,
                                    const struct filter *filter, struct bson order)
{
    struct doc_context *context = collection->context;
    struct index_plan plan = {index, stored_key(context, index, INDEX_ENTRIES, BYTES_LIT(""))};
    bool is_id = index == collection->indexes;
    plan.is_whole_key = is_id || index->unique;
    struct bson_field before = bson_fields(index->pattern);
    for (struct bson_field field = before; bson_next(&field); before = field) {
        struct field_bounds bounds = {field.name, is_id, !has_collation_of_query(collection, index),
                                      index_field_type(field)};
        if (bounds.type >= INDEX_TEXT) return plan_ranges(collection, plan, filter, field);
        filter_each_conjunct(filter, note_condition, &bounds);
        if (index->keys != KEYS_EXACT) { /* rounding can reverse the order of two documents, by making a field equal */
            if (bounds.low != NULL && bounds.low->operand.type == BSON_DOCUMENT) bounds.low = NULL;
            if (bounds.high != NULL && bounds.high->operand.type == BSON_DOCUMENT) bounds.high = NULL;
        }
        if (bounds.equal == NULL || plan.prefix.n > DATA_KEY_MAX / 2) {
            if (index->type >= INDEX_TEXT) return (struct index_plan){0};
            plan.next = bounds;
            plan.score += score_of(&bounds);
            plan.is_whole_key &= bounds.among != NULL && field.rest.n == 0;
            break;
        }
        plan.prefix = stored_key_join(context, plan.prefix,
                                      index_field_key(context, index, bounds.type, bounds.equal->operand));
        plan.score += SCORE_EQUAL;
    }
    plan.gives_order = !plan.is_whole_key && plan.next.among == NULL && (plan.score != 0 || !index->sparse) &&
                       index->type == INDEX_ORDINARY && has_collation_of_query(collection, index) &&
                       gives_order(index, before, order);
    plan.score += (plan.is_whole_key ? SCORE_WHOLE_KEY : 0) + (plan.gives_order ? SCORE_ORDER : 0);
    return plan;
}

struct index_plan plan_choose(struct collection *collection, const struct filter *filter, struct bson order)
{
    struct index_plan best = {0};
    for (size_t i = 0; i < collection->index_count; i++) {
        const struct collection_index *index = &collection->indexes[i];
        if ((collection->hint != NULL ? collection->hint != index : index->hidden) || collection->natural_order != 0 ||
            index_is_outdated(index))
            continue;
        if (index->partial != NULL && !has_collation_of_query(collection, index) &&
            collation_matters(index->partial->operand))
            continue;
        /* Its filter was judged by rounded numbers when some of its entries were left out. */
        if (index->partial != NULL && index->keys == KEYS_STAY_ROUNDED) continue;
        if (index->partial != NULL && !implies(collection->context, filter, index->partial)) continue;
        struct index_plan plan = index->type == INDEX_WILDCARD ? plan_wildcard(collection, index, filter)
                                                               : plan_index(collection, index, filter, order);
        if (index->partial != NULL && !index->sparse && index->type < INDEX_TEXT)
            plan.score++; /* it has fewer entries than there are documents */
        if (plan.score > best.score) best = plan;
        if (i == 0 && plan.is_whole_key) break;
    }
    return best;
}

struct union_search {
    struct collection *collection;
    const struct filter *found;
};

static void note_union(void *ctx, const struct filter *condition)
{
    struct union_search *search = ctx;
    struct doc_context *context = search->collection->context;
    bool served = condition->kind == FILTER_OR && search->found == NULL;
    struct arena_mark mark = arena_mark(&context->arena);
    for (const struct filter *branch = condition->children; served && branch != NULL; branch = branch->next)
        served = plan_choose(search->collection, branch, BSON_NONE).index != NULL && doc_poll(context);
    arena_release(&context->arena, mark);
    if (served) search->found = condition;
}

const struct filter *plan_union(struct collection *collection, const struct filter *filter)
{
    struct union_search search = {collection};
    filter_each_conjunct(filter, note_union, &search);
    return search.found;
}

void collection_hint(struct collection *collection, struct bson hint)
{
    struct bson direction = bson_get(hint, "$natural");
    if (direction.type != BSON_MISSING) {
        collection->natural_order = bson_number(direction) < 0 ? -1 : 1;
        if (bson_count(hint) != 1 || bson_number(direction) != collection->natural_order)
            doc_fail(collection->context, DOC_BAD_VALUE, "$natural takes 1 or -1, and no other field beside it");
        if (collection->is_view && collection->natural_order < 0)
            doc_unsupported(collection->context, "on a view, the order", "$natural");
        return;
    }
    if (bson_is_nullish(hint) || (hint.type == BSON_DOCUMENT && bson_count(hint) == 0) || !collection->exists) return;
    for (size_t i = 0; i < collection->index_count; i++) {
        const struct collection_index *index = &collection->indexes[i];
        if (!index->hidden &&
            bson_compare(hint, bson_get(index->definition, hint.type == BSON_STRING ? "name" : "key")) == 0)
            collection->hint = index;
    }
    if (collection->hint == NULL)
        doc_fail(collection->context, DOC_BAD_VALUE, "hint provided does not correspond to an existing index");
    collection_confirm_failure(collection);
}

/* ---- min and max ---- */

static bool fits_pattern(struct bson bound, struct bson pattern)
{
    struct bson_field given = bson_fields(bound);
    for (struct bson_field field = bson_fields(pattern); bson_next(&field);)
        if (!bson_next(&given) || strcmp(given.name, field.name) != 0) return false;
    return !bson_next(&given);
}

bool collection_bound(struct collection *collection, struct bson min, struct bson max)
{
    struct doc_context *context = collection->context;
    const struct collection_index *index = collection->hint;
    if (min.type != BSON_MISSING) doc_expect(context, min, BSON_DOCUMENT, "min");
    if (max.type != BSON_MISSING) doc_expect(context, max, BSON_DOCUMENT, "max");
    if (bson_count(min) + bson_count(max) == 0 || !collection->exists) return false;
    if (index == NULL || (bson_count(min) != 0 && !fits_pattern(min, index->pattern)) ||
        (bson_count(max) != 0 && !fits_pattern(max, index->pattern)))
        doc_fail(context, DOC_BAD_VALUE, "min and max need a hint of an index that has exactly their fields");
    else if (index->type != INDEX_ORDINARY || index->collation != NULL || !collation_is_simple(&context->collation))
        doc_unsupported(context, "with a collation or a special index, the option",
                        bson_count(min) != 0 ? "min" : "max");
    collection_confirm_failure(collection);
    collection->min = min;
    collection->max = max;
    return doc_ok(context);
}

/* Which bounds the fields so far of some key of the document are equal to. The others it has passed on the inner side. */
enum { AT_MIN = 1, AT_MAX = 2, TIES = 4 };

/* `ties` has a bit for each combination of AT_MIN and AT_MAX. Gives those that remain after a field with this value. */
static unsigned ties_after(unsigned ties, int to_min, int to_max)
{
    unsigned after = 0;
    for (unsigned at = 0; at < TIES; at++)
        if (ties >> at & 1 && !(at & AT_MIN && to_min < 0) && !(at & AT_MAX && to_max > 0))
            after |= 1u << (at & ((to_min == 0 ? AT_MIN : 0) | (to_max == 0 ? AT_MAX : 0)));
    return after;
}

bool plan_is_within_bounds(struct collection *collection, struct bson document)
{
    struct doc_context *context = collection->context;
    struct bson_field min = bson_fields(collection->min), max = bson_fields(collection->max);
    unsigned bounds = (bson_count(collection->min) != 0 ? AT_MIN : 0) | (bson_count(collection->max) != 0 ? AT_MAX : 0);
    unsigned ties = 1u << bounds;
    struct arena_mark mark = arena_mark(&context->arena);
    for (struct bson_field field = bson_fields(collection->hint->pattern); ties > 1 && bson_next(&field);) {
        struct doc_list values = doc_path_elements(context, document, field.name);
        int direction = bson_number(field.value) < 0 ? -1 : 1;
        bool has_min = bson_next(&min), has_max = bson_next(&max);
        unsigned after = 0;
        for (size_t i = 0; i < values.count && doc_poll_at(context, i); i++)
            after |= ties_after(ties, has_min ? direction * bson_compare(values.entries[i].value, min.value) : 1,
                                has_max ? direction * bson_compare(values.entries[i].value, max.value) : -1);
        ties = after;
    }
    arena_release(&context->arena, mark);
    return (ties & (1u << 0 | 1u << AT_MIN)) != 0;
}

struct bson collection_order(struct collection *collection, struct bson order)
{
    if (bson_get(order, "$natural").type == BSON_MISSING)
        return sort_check(collection->context, order) ? order : BSON_NONE;
    collection_hint(collection, order);
    return BSON_NONE;
}

struct bson collection_hinted_order(struct collection *collection, const struct filter *filter, struct bson order)
{
    struct doc_context *context = collection->context;
    const struct collection_index *hint = collection->hint;
    if (!doc_ok(context) || bson_count(order) != 0 || collection->natural_order != 0 || hint == NULL ||
        hint->type != INDEX_ORDINARY || filter_near(filter) != NULL ||
        !collation_equal(hint->collation, &context->collation))
        return order;
    struct doc_builder hinted = doc_begin(context, BSON_DOCUMENT);
    for (struct bson_field field = bson_fields(hint->pattern); bson_next(&field);)
        doc_put_integer(&hinted, field.name, bson_number(field.value) < 0 ? -1 : 1); /* a pattern may have any number */
    return doc_end(&hinted);
}
