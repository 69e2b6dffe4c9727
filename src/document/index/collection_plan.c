/* collection_plan.c - see collection_plan.h. It also has hints.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/index/collection_plan.h"

#include "document/collection_internal.h"
#include "document/language/geo_query.h"
#include "document/language/text_query.h"
#include "document/value/collation.h"

enum { BOUND_BYTES_MAX = 4096, CHOICES_MAX = 4 };
/* What an index gains by each thing that it serves. */
enum { SCORE_SUBSET = 1, SCORE_BOUND = 2, SCORE_ORDER = 3, SCORE_AMONG = 6, SCORE_EQUAL = 8, SCORE_WHOLE_KEY = 1000 };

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
        for (size_t i = 0; i < given->set.count && implication->holds; i++)
            implication->holds &= value_satisfies(implication, given->set.entries[i].value);
        return;
    }
    bool is_range = is_lower_bound(given) || is_upper_bound(given);
    bool bounds_alike = (is_lower_bound(given) && is_lower_bound(wanted)) ||
                        (is_upper_bound(given) && is_upper_bound(wanted));
    bool needs_value = given->kind >= FILTER_REGEX && given->kind <= FILTER_ELEMENT_DOCUMENT;
    if ((needs_value && wanted->kind == FILTER_EXISTS) || (given->kind == wanted->kind && given->kind != FILTER_TYPE &&
                                                           bson_compare(given->operand, wanted->operand) == 0))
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

/* ---- the list of plans ---- */

struct search {
    struct planner planner;
    struct doc_context *context;
    const struct filter *filter;
    struct bson order;
    struct index_arrays *arrays; /* of the index that is being looked at */
    size_t wildcard_paths;       /* that it has been tried for */
    struct index_plan plans[PLANS_MAX + 1];
    size_t count;
};

struct planner planner_of(struct collection *collection)
{
    struct index_arrays *arrays = ARENA_ARRAY(&collection->context->arena, struct index_arrays,
                                              collection->index_count);
    for (size_t i = 0; i < collection->index_count; i++)
        arrays[i] = (struct index_arrays){collection, &collection->indexes[i]};
    return (struct planner){collection, arrays};
}

/* How many of the leading fields have one key each. */
static size_t fixed_fields(const struct index_plan *plan)
{
    size_t count = 0;
    while (count < plan->field_count && bounds_are_one_key(plan->fields[count].bounds)) count++;
    return count;
}

static struct bytes prefix_of(struct doc_context *context, const struct index_plan *plan, size_t field_count)
{
    struct bytes prefix = plan->prefix;
    for (size_t i = 0; i < field_count; i++) prefix = doc_join(context, prefix, plan->fields[i].bounds.intervals->lo);
    return prefix;
}

bool plan_is_one_key(const struct index_plan *plan)
{
    return plan->is_whole_key && fixed_fields(plan) == plan->field_count;
}

bool plan_is_id_range(const struct collection *collection, const struct index_plan *plan, struct bytes *out_prefix)
{
    size_t last = plan->field_count - 1;
    if (plan->is_opaque || (plan->index->unique && plan->index != collection->indexes) || fixed_fields(plan) < last ||
        plan->fields[last].bounds.count != 1)
        return false;
    *out_prefix = prefix_of(collection->context, plan, last);
    return out_prefix->n <= INDEX_KEY_BYTES_MAX;
}

bool plan_reaches(struct doc_context *context, const struct index_plan *plan, struct bson document)
{
    struct arena_mark mark = arena_mark(&context->arena);
    bool reaches = index_holds(context, plan->index, document);
    for (const struct plan_field *field = plan->fields; reaches && field < plan->fields + plan->field_count; field++) {
        if (bounds_are_all(field->bounds)) continue;
        struct doc_list values = doc_path_elements(context, document, field->path);
        reaches = false;
        for (size_t i = 0; !reaches && i < values.count && doc_poll_at(context, i); i++)
            reaches = bounds_contain(context, field->bounds, index_key(context, plan->index, values.entries[i].value));
    }
    arena_release(&context->arena, mark);
    return reaches;
}

static bool seeks_by(const struct index_plan *plan, const char *path)
{
    for (size_t i = 0; i < plan->field_count && !bounds_are_all(plan->fields[i].bounds); i++) {
        if (strcmp(plan->fields[i].path, path) == 0) return true;
        if (!bounds_are_points(plan->fields[i].bounds)) break;
    }
    return false;
}

/* Whether `plan` serves all that `other` does, so that a trial of both would be wasted. */
static bool supersedes(const struct index_plan *plan, const struct index_plan *other)
{
    const struct collection_index *index = other->index;
    if (plan->score < other->score || plan->choice != other->choice ||
        (other->run_count != 0 && plan->run_count == 0) || plan->index->type != INDEX_ORDINARY ||
        index->type != INDEX_ORDINARY || index->partial != NULL || index->sparse ||
        !collation_equal(plan->index->collation, index->collation) || plan->index->marks_depths != index->marks_depths)
        return false;
    for (size_t i = 0; i < other->field_count; i++)
        if (!bounds_are_all(other->fields[i].bounds) && !seeks_by(plan, other->fields[i].path)) return false;
    return true;
}

static void add_plan(struct search *search, struct index_plan plan)
{
    size_t kept = 0;
    for (size_t i = 0; i < search->count; i++)
        if (supersedes(&search->plans[i], &plan)) return;
    for (size_t i = 0; i < search->count; i++)
        if (!supersedes(&plan, &search->plans[i])) search->plans[kept++] = search->plans[i];
    search->count = MIN(kept + 1, (size_t)PLANS_MAX);
    for (; kept > 0 && search->plans[kept - 1].score < plan.score; kept--)
        search->plans[kept] = search->plans[kept - 1];
    search->plans[kept] = plan;
}

static unsigned score_of(struct key_bounds bounds)
{
    if (bounds.count == 0) return SCORE_WHOLE_KEY;
    if (bounds_are_points(bounds)) return bounds.count == 1 ? SCORE_EQUAL : SCORE_AMONG;
    if (bounds_are_all(bounds)) return 0;
    bool is_closed = bounds.intervals->lo.n > 1 && bounds.intervals[bounds.count - 1].hi.n > 1;
    return is_closed ? 2 * SCORE_BOUND : SCORE_BOUND;
}

/* ---- order ---- */

static bool has_collation_of_query(const struct collection *collection, const struct collection_index *index)
{
    return collation_equal(index->collation, &collection->context->collation);
}

/* A document sorts by its least or greatest key, and a scan meets that one first unless bounds hide it. But a sort takes
 * two fields of one array from the same element, and reads a number in a path only as a position. */
static bool sorts_by_first_entry(const struct search *search, const struct plan_field *field, size_t position)
{
    size_t relatives = 0;
    if (strcmp(field->path, "_id") == 0) return true;
    for (struct bson_field other = bson_fields(search->order); bson_next(&other);)
        relatives += bytes_equal(doc_path_head(other.name), doc_path_head(field->path));
    return (bounds_are_all(field->bounds) && relatives == 1 && !path_has_number(field->path)) ||
           !index_may_have_several(search->arrays, position, 0);
}

/* Marks the sorted fields, and returns the number of runs; 0 if the plan can't give the order. */
static size_t match_order(const struct search *search, struct index_plan *plan)
{
    const struct collection *collection = search->planner.collection;
    struct bson_field wanted = bson_fields(search->order);
    bool wants_more = bson_next(&wanted), has_begun = false, descending = false;
    size_t run_count = 1, own_count = bson_count(plan->index->pattern);
    if (!wants_more || plan->index->type != INDEX_ORDINARY) return 0;
    for (size_t i = 0; i < plan->field_count; i++) {
        struct plan_field *field = &plan->fields[i];
        const struct collection_index *keyed_by = i < own_count ? plan->index : collection->indexes;
        if (wants_more && strcmp(wanted.name, field->path) == 0) {
            /* An index that stays rounded has decimals whose keys are equal, or out of order. */
            if (!bson_is_number(wanted.value) || keyed_by->keys == KEYS_STAY_ROUNDED ||
                !has_collation_of_query(collection, keyed_by) || !sorts_by_first_entry(search, field, i))
                return 0;
            field->is_sorted = has_begun = true;
            descending = bson_double(wanted.value) < 0;
            wants_more = strcmp(field->path, "_id") != 0 && bson_next(&wanted);
        } else if (wants_more && !bounds_are_one_key(field->bounds)) {
            run_count *= field->bounds.count;
            if (has_begun || run_count > MERGED_RUNS_MAX || !bounds_are_points(field->bounds)) return 0;
        }
        field->descending = descending;
    }
    return wants_more ? 0 : run_count;
}

/* ---- text, geo and wildcard indexes. They lack some documents, so each serves only a condition on its own field ---- */

struct range_search {
    struct doc_context *context;
    const struct collection_index *index;
    const char *path;
    struct key_interval *ranges;
    size_t count;
    bool is_served;
};

static void add_range(struct range_search *search, struct bson first, struct bson last)
{
    struct doc_context *context = search->context;
    search->ranges = arena_grow(&context->arena, search->ranges, search->count, sizeof *search->ranges);
    search->ranges[search->count++] = (struct key_interval){
        index_key(context, search->index, first), stored_range(context, index_key(context, search->index, last)).hi};
}

static void note_ranges(void *ctx, const struct filter *condition)
{
    struct range_search *search = ctx;
    struct doc_context *context = search->context;
    if (search->is_served || condition->compiled == NULL) return;
    if (search->index->type == INDEX_TEXT && condition->kind == FILTER_TEXT) {
        struct doc_list terms = text_query_terms(condition->compiled);
        for (size_t i = 0; i < terms.count && doc_poll(context); i++)
            add_range(search, terms.entries[i].value, terms.entries[i].value);
        search->is_served = true;
    } else if (condition->kind >= FILTER_GEO && condition->path != NULL && strcmp(condition->path, search->path) == 0) {
        struct doc_list cells = geo_query_cells(context, search->index->definition, condition->path,
                                                condition->compiled);
        for (size_t i = 0; i < cells.count; i += 2)
            add_range(search, cells.entries[i].value, cells.entries[i + 1].value);
        search->is_served = true;
    }
}

/* `plan` has the fields before. With a second geo field, a document that lacks it has no entries. */
static void plan_ranges(struct search *search, struct index_plan plan, struct bson_field field)
{
    struct range_search found = {search->context, plan.index, field.name};
    if (fixed_fields(&plan) != plan.field_count) return;
    while (bson_next(&field))
        if (index_field_type(field) != INDEX_ORDINARY) return;
    filter_each_conjunct(search->filter, note_ranges, &found);
    if (!found.is_served) return;
    plan.prefix = prefix_of(search->context, &plan, plan.field_count);
    plan.score = (unsigned)plan.field_count * SCORE_EQUAL + SCORE_AMONG + 1;
    plan.fields[0] = (struct plan_field){found.path, {found.ranges, found.count}};
    plan.field_count = 1;
    plan.is_opaque = true;
    add_plan(search, plan);
}

/* The index does not record positions in arrays. */
static void plan_wildcard(void *ctx, const struct filter *condition)
{
    struct search *search = ctx;
    struct doc_context *context = search->context;
    const struct collection_index *index = search->arrays->index;
    const char *path = condition->path;
    if (path == NULL || search->wildcard_paths == INDEX_FIELDS_MAX || path_has_number(path) ||
        !index_covers_path(index, path))
        return;
    search->wildcard_paths++;
    struct key_bounds bounds = bounds_of(&(struct bounded_field){search->arrays, 0, path, INDEX_WILDCARD}, condition);
    if (bounds_are_all(bounds)) return;
    struct bytes of_path = index_field_key(context, index, INDEX_WILDCARD, doc_string(context, bytes_str(path)));
    struct index_plan plan = {
        index, stored_key(context, index, INDEX_ENTRIES, of_path), ARENA_NEW(&context->arena, struct plan_field),
        1,     .is_opaque = !bounds_are_one_key(bounds),           .score = score_of(bounds) - 1};
    plan.fields[0] = plan.is_opaque ? (struct plan_field){path, bounds} : (struct plan_field){"_id", bounds_all()};
    if (!plan.is_opaque) plan.prefix = doc_join(context, plan.prefix, bounds.intervals->lo);
    add_plan(search, plan);
}

/* ---- ordinary and hashed indexes ---- */

/* Whether every match has one of the fields. A document without any would have only keys of null. */
static bool suits_sparse(const struct search *search, const struct index_plan *plan)
{
    struct doc_context *context = search->context;
    const struct plan_field *planned = plan->fields;
    for (struct bson_field field = bson_fields(plan->index->pattern); bson_next(&field); planned++) {
        struct bytes null = index_field_key(context, plan->index, index_field_type(field), BSON_NULL_VALUE);
        if (!bounds_contain(context, planned->bounds, null) ||
            implies(context, search->filter, &(struct filter){.kind = FILTER_EXISTS, .path = field.name}))
            return true;
    }
    return search->planner.collection->hint != NULL; /* that asks for the index's documents only */
}

/* Adds the order and the score to a plan that has the bounds of the pattern's fields. */
static void complete_plan(struct search *search, struct index_plan plan)
{
    const struct collection_index *index = plan.index;
    bool is_unique = index == search->planner.collection->indexes || index->unique, has_only_points = true;
    if (index->sparse && !suits_sparse(search, &plan)) return;
    for (size_t i = 0; i < plan.field_count && has_only_points; i++) {
        plan.score += score_of(plan.fields[i].bounds);
        has_only_points = bounds_are_points(plan.fields[i].bounds);
    }
    plan.is_whole_key = is_unique && has_only_points;
    if (!is_unique) {
        struct bounded_field id = {search->planner.arrays, 0, "_id"};
        plan.fields[plan.field_count++] = (struct plan_field){id.path, has_only_points ? bounds_of(&id, search->filter)
                                                                                       : bounds_all()};
    }
    plan.run_count = match_order(search, &plan);
    for (size_t i = 0; plan.run_count == 0 && i < plan.field_count; i++)
        plan.fields[i].is_sorted = plan.fields[i].descending = false;
    if (plan.run_count != 0) plan.score += SCORE_ORDER;
    if (plan.is_whole_key) plan.score += SCORE_WHOLE_KEY;
    if (index->partial != NULL || (index->sparse && plan.score == 0)) plan.score += SCORE_SUBSET;
    if (plan.score != 0) add_plan(search, plan);
}

/* Returns how many choices there are. */
static size_t plan_index(struct search *search, size_t choice)
{
    struct doc_context *context = search->context;
    const struct collection_index *index = search->arrays->index;
    struct bounded_field bounded = {search->arrays, .choice = choice};
    struct index_plan plan = {index, .choice = choice};
    for (struct bson_field field = bson_fields(index->pattern); bson_next(&field); bounded.position++) {
        bounded.path = field.name;
        bounded.type = index_field_type(field);
        struct key_bounds bounds = bounded.type < INDEX_TEXT ? bounds_of(&bounded, search->filter)
                                                             : (struct key_bounds){0};
        if (plan.fields == NULL) {
            if (bounds_are_all(bounds) && index->partial == NULL && !index->sparse &&
                strcmp(bson_first(search->order).name, field.name) != 0)
                break;
            plan.prefix = stored_key(context, index, INDEX_ENTRIES, BYTES_LIT(""));
            plan.fields = ARENA_ARRAY(&context->arena, struct plan_field, bson_count(index->pattern) + 1);
        }
        if (bounded.type >= INDEX_TEXT) {
            plan_ranges(search, plan, field);
            break;
        }
        plan.fields[plan.field_count++] = (struct plan_field){field.name, bounds};
        if (field.rest.n == 0) complete_plan(search, plan);
    }
    return MIN(bounded.choice_count, (size_t)CHOICES_MAX);
}

static bool may_use(const struct collection *collection, const struct collection_index *index,
                    const struct filter *filter)
{
    if ((collection->hint != NULL ? collection->hint != index : index->hidden) || collection->natural_order != 0 ||
        index_is_outdated(index))
        return false;
    if (index->partial == NULL) return true;
    /* Its filter was judged by rounded numbers when some of its entries were left out. */
    if (index->keys == KEYS_STAY_ROUNDED) return false;
    if (collection->hint != NULL) return true; /* that asks for the index's documents only */
    return (has_collation_of_query(collection, index) || !collation_matters(index->partial->operand)) &&
           implies(collection->context, filter, index->partial);
}

struct plan_list plans_for(struct planner planner, const struct filter *filter, struct bson order)
{
    struct search search = {planner, planner.collection->context, filter, order};
    for (size_t i = 0; i < planner.collection->index_count && doc_ok(search.context); i++) {
        search.arrays = &planner.arrays[i];
        search.wildcard_paths = 0;
        if (!may_use(planner.collection, search.arrays->index, filter)) continue;
        if (search.arrays->index->type == INDEX_WILDCARD) filter_each_conjunct(filter, plan_wildcard, &search);
        else
            for (size_t choice = 0, count = 1; choice < count; choice++) count = plan_index(&search, choice);
        if (search.count != 0 && plan_is_one_key(search.plans)) {
            search.count = 1;
            break;
        }
    }
    return (struct plan_list){arena_copy(&search.context->arena, search.plans, search.count * sizeof *search.plans),
                              search.count};
}

/* ---- hints ---- */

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
