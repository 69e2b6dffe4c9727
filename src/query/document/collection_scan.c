/* collection_scan.c - chooses an index for a filter, and reads the documents that match.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An index only narrows the candidates; the whole filter is applied to each of them. */
#include "query/document/collection_internal.h"

enum { BOUND_BYTES_MAX = 4096, FETCH_BATCH = 64, PRUNE_SLACK = 64 };

/* ---- planning ---- */

struct bounds {
    const char *path;
    bool allows_null;
    const struct filter *equal, *among, *low, *high;
};

struct plan {
    const struct collection_index *index; /* NULL: read every document */
    struct bytes prefix;                  /* of the leading fields that have one value */
    struct bounds next;                   /* on the field after those */
    bool is_whole_key; /* the prefix, or each value of next.among after it, is a key of a unique index */
    unsigned score;
};

static bool can_bound(const struct bounds *bounds, struct bson value)
{
    if (value.type == BSON_NULL) return bounds->allows_null;
    return value.type != BSON_ARRAY && value.type != BSON_REGEX && value.type != BSON_UNDEFINED &&
           value.type != BSON_MIN_KEY && value.type != BSON_MAX_KEY && value.data.n <= BOUND_BYTES_MAX;
}

static void note_condition(void *ctx, const struct filter *condition)
{
    struct bounds *bounds = ctx;
    if (condition->path == NULL || strcmp(condition->path, bounds->path) != 0) return;
    if (condition->kind == FILTER_IN) {
        for (size_t i = 0; i < condition->set.count; i++)
            if (!can_bound(bounds, condition->set.entries[i].value)) return;
        bounds->among = condition;
    }
    if (!can_bound(bounds, condition->operand)) return;
    if (condition->kind == FILTER_EQ) bounds->equal = condition;
    if (condition->kind == FILTER_GT || condition->kind == FILTER_GTE) bounds->low = condition;
    if (condition->kind == FILTER_LT || condition->kind == FILTER_LTE) bounds->high = condition;
}

static struct plan plan_index(struct collection *collection, const struct collection_index *index,
                              const struct filter *filter)
{
    struct doc_context *context = collection->context;
    struct plan plan = {index, stored_key(context, index, INDEX_ENTRIES, BYTES_LIT(""))};
    bool is_id = index == collection->indexes;
    plan.is_whole_key = is_id || index->unique;
    for (struct bson_field field = bson_fields(index->pattern); bson_next(&field);) {
        struct bounds bounds = {field.name, is_id};
        filter_each_conjunct(filter, note_condition, &bounds);
        if (bounds.equal == NULL || plan.prefix.n > DATA_KEY_MAX / 2) {
            plan.next = bounds;
            plan.score += bounds.among != NULL ? 3 : (bounds.low != NULL) + (bounds.high != NULL);
            plan.is_whole_key &= bounds.among != NULL && field.rest.n == 0;
            break;
        }
        plan.prefix = stored_key_join(context, plan.prefix, doc_key(context, bounds.equal->operand));
        plan.score += 4;
    }
    if (plan.is_whole_key) plan.score += 1000;
    return plan;
}

static struct plan choose_plan(struct collection *collection, const struct filter *filter)
{
    struct plan best = {0};
    for (size_t i = 0; i < collection->index_count; i++) {
        if (collection->indexes[i].partial != NULL) continue;
        struct plan plan = plan_index(collection, &collection->indexes[i], filter);
        if (plan.score > best.score) best = plan;
    }
    return best;
}

const struct collection_index *collection_plan(struct collection *collection, const struct filter *filter)
{
    return choose_plan(collection, filter).index;
}

static bool stop_at_once(void *ctx, const struct data_row *row) { return false; }

/* Both ends are included. With arrays, two bounds may be met by different elements, so only one can be used. */
static struct data_range plan_range(struct collection *collection, const struct plan *plan)
{
    struct doc_context *context = collection->context;
    const struct filter *low = plan->next.low, *high = plan->next.high;
    if (low == NULL && high == NULL) return stored_range(context, plan->prefix);
    if (low != NULL && high != NULL && plan->index != collection->indexes) {
        struct bytes marks = stored_key(context, plan->index, INDEX_MULTIKEY_MARKS, BYTES_LIT(""));
        if (!stored_each(context, collection->table, stored_range(context, marks), DATA_KEYS_ONLY, stop_at_once, NULL))
            high = NULL;
    }
    uint8_t rank = bson_rank((low != NULL ? low : high)->operand), next_rank = rank + 1;
    struct bytes from = low != NULL ? doc_key(context, low->operand) : bytes_of(&rank, 1);
    struct bytes to = high != NULL ? stored_range(context, doc_key(context, high->operand)).hi
                                   : bytes_of(&next_rank, 1);
    return (struct data_range){stored_key_join(context, plan->prefix, from),
                               stored_key_join(context, plan->prefix, to)};
}

/* ---- reading ---- */

struct scan {
    struct collection *collection;
    const struct filter *filter;
    bool (*visit)(void *ctx, struct bson document);
    void *ctx;
    struct bytes from;    /* the least key of a document that is wanted */
    struct doc_list keys; /* of candidate documents */
};

static bool offer_document(void *ctx, const struct data_row *row)
{
    struct scan *scan = ctx;
    struct bson document = {BSON_DOCUMENT, row->value};
    return !filter_match(scan->collection->context, scan->filter, document, NULL) || scan->visit(scan->ctx, document);
}

static bool add_candidate(void *ctx, const struct data_row *entry)
{
    struct scan *scan = ctx;
    struct doc_context *context = scan->collection->context;
    struct bytes key = stored_key(context, scan->collection->indexes, INDEX_ENTRIES, entry->value);
    if (bytes_compare(key, scan->from) >= 0) doc_list_add(context, &scan->keys, BSON_NONE)->key = key;
    return true;
}

/* Visitors do not read through the session, so the values stay valid. */
static void fetch(struct scan *scan, struct doc_list list, bool (*visit)(void *ctx, const struct data_row *row))
{
    struct doc_context *context = scan->collection->context;
    struct bytes keys[FETCH_BATCH];
    struct data_value values[FETCH_BATCH];
    struct error err;
    for (size_t done = 0; done < list.count && doc_poll(context);) {
        size_t count = 0;
        for (; count < FETCH_BATCH && done < list.count; count++, done++) keys[count] = list.entries[done].key;
        enum status st = data_get(context->session, scan->collection->table, keys, count, DATA_NO_LOCK, 0, values,
                                  &err);
        if (!doc_check_status(context, st, &err)) return;
        for (size_t i = 0; i < count; i++)
            if (values[i].found && !visit(scan, &(struct data_row){keys[i], values[i].value})) return;
    }
}

static void find_candidates(struct scan *scan, const struct plan *plan)
{
    struct collection *collection = scan->collection;
    struct doc_context *context = collection->context;
    const struct filter *among = plan->next.among;
    bool is_id = plan->index == collection->indexes;
    struct doc_list prefixes = {0};
    for (size_t i = 0; i < (among != NULL ? among->set.count : 1); i++) {
        struct bytes key = among != NULL ? stored_key_join(context, plan->prefix, among->set.entries[i].key)
                                         : plan->prefix;
        if (!is_id || bytes_compare(key, scan->from) >= 0) doc_list_add(context, &prefixes, BSON_NONE)->key = key;
    }
    if (is_id) {
        scan->keys = prefixes;
    } else if (plan->is_whole_key) {
        fetch(scan, prefixes, add_candidate);
    } else {
        for (size_t i = 0; i < prefixes.count; i++) {
            struct data_range range = among != NULL ? stored_range(context, prefixes.entries[i].key)
                                                    : plan_range(collection, plan);
            if (bytes_compare(range.lo, range.hi) < 0)
                stored_each(context, collection->table, range, 0, add_candidate, scan);
        }
    }
    doc_list_unique(&scan->keys);
}

void collection_scan(struct collection *collection, const struct filter *filter, struct bson after,
                     bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct doc_context *context = collection->context;
    if (!collection->exists || !doc_ok(context)) return;
    struct plan plan = choose_plan(collection, filter);
    struct data_range all = stored_range(context,
                                         stored_key(context, collection->indexes, INDEX_ENTRIES, BYTES_LIT("")));
    struct scan scan = {collection, filter, visit, ctx, all.lo};
    if (after.type != BSON_MISSING)
        scan.from = stored_range(context, stored_key_join(context, all.lo, doc_key(context, after))).hi;
    if (plan.index != NULL && (plan.index != collection->indexes || plan.is_whole_key)) {
        find_candidates(&scan, &plan);
        fetch(&scan, scan.keys, offer_document);
        return;
    }
    struct data_range range = plan.index != NULL ? plan_range(collection, &plan) : all;
    if (bytes_compare(range.lo, scan.from) < 0) range.lo = scan.from;
    if (bytes_compare(range.lo, range.hi) < 0) stored_each(context, collection->table, range, 0, offer_document, &scan);
}

/* ---- collecting ---- */

struct collector {
    struct doc_context *context;
    struct bson order;
    size_t limit;
    struct doc_context kept; /* only its arena is used: it holds `found`, and is replaced when that is pruned */
    struct doc_list found;
};

static void keep(struct doc_context *context, struct doc_list *list, struct bson document, struct bytes key)
{
    doc_list_add(context, list, doc_copy(context, document))->key = stored_key_join(context, key, BYTES_LIT(""));
}

/* Copies the best documents into another context. */
static struct doc_list take_best(struct collector *collector, struct doc_context *into)
{
    struct doc_list best = {0};
    doc_list_sort(&collector->found);
    for (size_t i = 0; i < collector->found.count && (collector->limit == 0 || i < collector->limit); i++)
        keep(into, &best, collector->found.entries[i].value, collector->found.entries[i].key);
    arena_deinit(&collector->kept.arena);
    return best;
}

static bool collect(void *ctx, struct bson document)
{
    struct collector *collector = ctx;
    struct doc_context *context = collector->context;
    struct arena_mark mark = arena_mark(&context->arena);
    keep(&collector->kept, &collector->found, document, sort_key(context, collector->order, document));
    arena_release(&context->arena, mark);
    if (!doc_poll(&collector->kept)) return doc_fail(context, collector->kept.code, "%s", collector->kept.message);
    if (collector->limit == 0) return true;
    if (collector->order.type == BSON_MISSING) return collector->found.count < collector->limit;
    if (collector->found.count / 2 >= collector->limit + PRUNE_SLACK) {
        struct doc_context smaller = {0};
        collector->found = take_best(collector, &smaller);
        collector->kept.arena = smaller.arena;
    }
    return true;
}

struct doc_list collection_find(struct collection *collection, const struct filter *filter, struct bson order,
                                size_t limit)
{
    struct collector collector = {collection->context, bson_count(order) != 0 ? order : BSON_NONE, limit};
    collection_scan(collection, filter, BSON_NONE, collect, &collector);
    if (!doc_ok(collection->context)) collector.found.count = 0;
    return take_best(&collector, collection->context);
}
