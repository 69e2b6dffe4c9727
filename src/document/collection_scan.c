/* collection_scan.c - reads the documents that match a filter, by the plan of collection_plan.c.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An index only narrows the candidates; the whole filter is applied to each of them. */
#include "document/collection_internal.h"

#include "document/aggregate.h"
#include "document/geo_query.h"
#include "document/spool.h"

enum { FETCH_BATCH = 64, CHANGE_PAGE_BYTES = 4 << 20, NEAR_TRIES = 5, NEAR_GROWTH = 8 };

struct scan {
    struct collection *collection;
    const struct filter *filter;
    bool (*visit)(void *ctx, struct bson document);
    void *ctx;
    size_t expected;          /* how many documents `visit` is likely to take; 0: many */
    struct bytes after;       /* the key of the _id after which to start; empty: at the beginning */
    bool wants_locks;         /* the caller will lock what it gets */
    bool in_natural_order;    /* a scan of all documents need not follow _id */
    bool has_locked;          /* the scan has done that itself */
    struct scan_place *place; /* gets the candidates if the scan stops early; may be NULL */
    struct spool *candidates; /* the keys of their _ids, while they are gathered */
};

/* ---- ranges ---- */

static bool stop_at_once(void *ctx, const struct data_row *row) { return false; }

/* Whether some document has several entries in the index. */
static bool is_multikey(struct collection *collection, const struct collection_index *index)
{
    struct doc_context *context = collection->context;
    struct data_range marks = stored_range(context, stored_key(context, index, INDEX_MULTIKEY_MARKS, BYTES_LIT("")));
    return index != collection->indexes &&
           !stored_each(context, collection->table, marks, DATA_KEYS_ONLY, stop_at_once, NULL);
}

/* Both ends are included. With arrays, two bounds may be met by different elements, so only one can be used. */
static struct data_range plan_range(struct collection *collection, const struct index_plan *plan, bool may_be_multikey)
{
    struct doc_context *context = collection->context;
    const struct filter *low = plan->next.low, *high = plan->next.high;
    if (low == NULL && high == NULL) return stored_range(context, plan->prefix);
    if (low != NULL && high != NULL && may_be_multikey && is_multikey(collection, plan->index)) high = NULL;
    uint8_t rank = bson_rank((low != NULL ? low : high)->operand), next_rank = rank + 1;
    struct bytes from = low != NULL ? index_field_key(context, plan->index, plan->next.type, low->operand)
                                    : bytes_of(&rank, 1);
    struct bytes to =
        high != NULL ? stored_range(context, index_field_key(context, plan->index, plan->next.type, high->operand)).hi
                     : bytes_of(&next_rank, 1);
    return (struct data_range){stored_key_join(context, plan->prefix, from),
                               stored_key_join(context, plan->prefix, to)};
}

/* ---- reading documents ---- */

static bool offer_document(void *ctx, const struct data_row *row)
{
    struct scan *scan = ctx;
    struct bson document = {BSON_DOCUMENT, row->value};
    scan->collection->documents_examined++;
    const struct collection_index *hint = scan->collection->hint;
    if (hint != NULL &&
        (!index_holds(scan->collection->context, hint, document) || !plan_is_within_bounds(scan->collection, document)))
        return true;
    return !filter_match(scan->collection->context, scan->filter, document) || scan->visit(scan->ctx, document);
}

/* Returns false if `visit` did, or after an error. Visitors do not read through the session, so the values stay valid. */
static bool fetch(struct scan *scan, struct doc_list list, bool (*visit)(void *ctx, const struct data_row *row))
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
        if (!doc_check_status(context, st, &err)) return false;
        for (size_t i = 0; i < count; i++)
            if (values[i].found && !visit(scan, &(struct data_row){keys[i], values[i].value})) return false;
    }
    return doc_ok(context);
}

/* A statement on one _id needs no snapshot, and can lock as it reads. */
static void read_by_id(struct scan *scan, struct bytes key)
{
    struct doc_context *context = scan->collection->context;
    bool newest = collection_reads_newest(scan->collection);
    struct data_value found;
    struct error err;
    scan->has_locked = newest && scan->wants_locks;
    enum status st = data_get(context->session, scan->collection->table, &key, 1,
                              scan->has_locked ? DATA_EXCLUSIVE : DATA_NO_LOCK, newest ? DATA_LATEST : 0, &found, &err);
    if (doc_check_status(context, st, &err) && found.found) offer_document(scan, &(struct data_row){key, found.value});
}

/* Visits the documents of a range in its order, a page at a time. No document may have two entries in it. */
static void read_in_index_order(struct scan *scan, const struct collection_index *index, struct data_range range,
                                unsigned flags)
{
    struct collection *collection = scan->collection;
    struct doc_context *context = collection->context;
    if (!doc_ok(context) || bytes_compare(range.lo, range.hi) >= 0) return;
    struct data_cursor *cursor = data_scan(context->session, collection->table, range, flags,
                                           scan->expected != 0 ? scan->expected : 128);
    const struct data_row *rows = NULL;
    struct error err;
    bool going = true;
    for (size_t count = 1; going && count != 0;) {
        struct doc_context page = {0}; /* only its arena is used */
        struct doc_list keys = {0};
        going = doc_check_status(context, data_next(cursor, &rows, &count, &err), &err);
        for (size_t i = 0; going && i < count; i++) {
            if (index == collection->indexes) going = offer_document(scan, &rows[i]) && doc_poll(context);
            else
                doc_list_add(&page, &keys, BSON_NONE)->key = stored_key(&page, collection->indexes, INDEX_ENTRIES,
                                                                        rows[i].value);
        }
        collection->keys_examined += keys.count;
        going = going && fetch(scan, keys, offer_document);
        arena_deinit(&page.arena);
    }
    data_cursor_close(cursor);
}

/* ---- gathering candidates, to read them in the order of _id ---- */

static void add_candidate(struct scan *scan, struct bytes id_key)
{
    scan->collection->keys_examined++;
    if (bytes_compare(id_key, scan->after) > 0)
        spool_add(scan->collection->context, scan->candidates, id_key, (struct bytes){0});
}

static bool add_by_entry(void *scan, const struct data_row *entry)
{
    add_candidate(scan, entry->value);
    return true;
}

static bool add_by_key(void *scan, const struct data_row *document)
{
    add_candidate(scan, bytes_of(document->key.p + STORED_PREFIX_BYTES, document->key.n - STORED_PREFIX_BYTES));
    return true;
}

static void gather(struct scan *scan, const struct index_plan *plan)
{
    struct collection *collection = scan->collection;
    struct doc_context *context = collection->context;
    const struct filter *among = plan->next.among;
    bool is_id = plan->index == collection->indexes;
    struct doc_list unique_keys = {0};
    for (size_t i = 0; i < plan->ranges.count && doc_poll(context); i++)
        stored_each(context, collection->table,
                    (struct data_range){plan->ranges.entries[i].key, plan->ranges.entries[i].value.data}, 0,
                    add_by_entry, scan);
    for (size_t i = 0; !plan->has_ranges && i < (among != NULL ? among->set.count : 1) && doc_poll(context); i++) {
        struct bytes key = plan->prefix;
        if (among != NULL)
            key = stored_key_join(context, key,
                                  index_field_key(context, plan->index, plan->next.type, among->set.entries[i].value));
        if (plan->is_whole_key) {
            if (is_id) add_by_key(scan, &(struct data_row){key});
            else doc_list_add(context, &unique_keys, BSON_NONE)->key = key;
            continue;
        }
        struct data_range range = among != NULL ? stored_range(context, key) : plan_range(collection, plan, true);
        if (bytes_compare(range.lo, range.hi) < 0)
            stored_each(context, collection->table, range, is_id ? DATA_KEYS_ONLY : 0,
                        is_id ? add_by_key : add_by_entry, scan);
    }
    fetch(scan, unique_keys, add_by_entry);
}

/* Reads the documents of up to FETCH_BATCH keys of _ids, each lp. Returns what fetch does. */
static bool fetch_ids(struct scan *scan, struct bytes ids)
{
    struct doc_context page = {0}; /* only its arena is used */
    struct doc_list keys = {0};
    for (struct reader in = reader_of(ids); reader_left(&in) != 0;)
        doc_list_add(&page, &keys, BSON_NONE)->key = stored_key(&page, scan->collection->indexes, INDEX_ENTRIES,
                                                                reader_lp(&in));
    bool going = fetch(scan, keys, offer_document);
    arena_deinit(&page.arena);
    return going;
}

/* Appends the next candidates, each once, until there are so many more or `ids` is so large. False: none is left. */
static bool take_candidates(struct scan *scan, size_t count_max, size_t bytes_max, struct buf *ids)
{
    struct spool_entry entry;
    struct bytes last = {0}; /* in `ids` */
    for (size_t count = 0; spool_peek(scan->collection->context, scan->candidates, &entry);
         spool_pass(scan->candidates)) {
        if (bytes_equal(entry.key, last)) continue;
        if (count++ == count_max || ids->n >= bytes_max) return true;
        buf_put_lp(ids, entry.key);
        last = bytes_of(ids->p + ids->n - entry.key.n, entry.key.n);
    }
    return false;
}

/* If the scan stops early, the candidates from the last batch on are packed for the next one, each lp. An empty one at the
 * end says that there were too many, and the index has to be read again after the last. */
static void read_candidates(struct scan *scan)
{
    struct buf ids = {0};
    bool has_more = true, going = true;
    while (has_more && going) {
        buf_clear(&ids);
        has_more = take_candidates(scan, FETCH_BATCH, SIZE_MAX, &ids);
        going = fetch_ids(scan, buf_view(&ids));
    }
    if (!going && scan->place != NULL) {
        struct doc_context *context = scan->collection->context;
        if (take_candidates(scan, SIZE_MAX, spool_share_bytes(scan->candidates), &ids))
            buf_put_lp(&ids, (struct bytes){0});
        scan->place->candidates = stored_key_join(context, buf_view(&ids), BYTES_LIT(""));
        scan->place->has_new_candidates = true;
    }
    buf_deinit(&ids);
}

/* The last candidate always stays, as none would mean that the index has yet to be read. Returns whether it has to be, for
 * those after scan->after. */
static bool read_packed_candidates(struct scan *scan)
{
    struct reader in = reader_of(scan->place->candidates);
    for (struct bytes from = scan->place->candidates; reader_left(&in) != 0; from = bytes_of(in.p, reader_left(&in))) {
        struct bytes id = reader_lp(&in);
        scan->place->candidates = from;
        if (id.n == 0 || bytes_compare(id, scan->after) > 0) break;
    }
    struct buf ids = {0};
    bool going = true, is_cut = false;
    for (in = reader_of(scan->place->candidates); going && reader_left(&in) != 0;) {
        buf_clear(&ids);
        for (size_t count = 0; count < FETCH_BATCH && reader_left(&in) != 0; count++) {
            struct bytes id = reader_lp(&in);
            is_cut = id.n == 0;
            if (is_cut || bytes_compare(id, scan->after) <= 0) continue;
            buf_put_lp(&ids, id);
            scan->after = id;
        }
        going = fetch_ids(scan, buf_view(&ids));
    }
    buf_deinit(&ids);
    return going && is_cut;
}

/* A range of the index on _id, or of equal keys of another index, is already in the order of _id. */
static bool is_in_id_order(const struct collection *collection, const struct index_plan *plan)
{
    return !plan->is_whole_key && (plan->index == collection->indexes || plan->next.path == NULL);
}

static void read_in_id_order(struct scan *scan, struct index_plan plan)
{
    struct collection *collection = scan->collection;
    struct doc_context *context = collection->context;
    const struct filter *branches = plan.index == NULL ? plan_union(collection, scan->filter) : NULL;
    bool is_natural = plan.index == NULL && branches == NULL && scan->in_natural_order;
    if (plan.index == NULL)
        plan = (struct index_plan){collection->indexes,
                                   stored_key(context, collection->indexes, INDEX_ENTRIES, BYTES_LIT(""))};
    if (is_natural && collection->is_capped) {
        capped_each(collection, collection->natural_order < 0, &(uint64_t){0}, offer_document, scan);
    } else if (plan.index == collection->indexes && plan.is_whole_key && plan.next.among == NULL &&
               scan->after.n == 0) {
        read_by_id(scan, plan.prefix);
    } else if (branches == NULL && is_in_id_order(collection, &plan)) {
        struct data_range range = plan_range(collection, &plan, false);
        if (scan->after.n != 0) {
            struct bytes next = stored_range(context, stored_key_join(context, plan.prefix, scan->after)).hi;
            if (bytes_compare(range.lo, next) < 0) range.lo = next;
        }
        read_in_index_order(scan, plan.index, range, is_natural && collection->natural_order < 0 ? DATA_REVERSE : 0);
    } else {
        scan->candidates = spool_new(context, 0);
        if (branches == NULL) gather(scan, &plan);
        for (const struct filter *branch = branches != NULL ? branches->children : NULL;
             branch != NULL && doc_poll(context); branch = branch->next) {
            plan = plan_choose(collection, branch, BSON_NONE);
            if (plan.index != NULL) gather(scan, &plan);
        }
        read_candidates(scan);
        spool_free(scan->candidates);
    }
}

static void read_from_place(struct scan *scan)
{
    if (scan->place != NULL) scan->place->has_new_candidates = false;
    if (scan->place == NULL || scan->place->candidates.n == 0 || read_packed_candidates(scan))
        read_in_id_order(scan, plan_choose(scan->collection, scan->filter, BSON_NONE));
}

void scan_place_keep(struct scan_place *place, struct buf *memory)
{
    if (!place->has_new_candidates) return;
    buf_clear(memory);
    buf_put_bytes(memory, place->candidates);
    place->candidates = buf_view(memory);
}

/* Returns whether there may be documents to read. */
static bool prepare(struct collection *collection, const struct filter *filter)
{
    struct doc_context *context = collection->context;
    if (!collection->exists || !collection_require_stored(collection)) return false;
    const struct filter *near = filter_near(filter);
    bool lacks_text = filter_has(filter, FILTER_TEXT), lacks_geo = near != NULL;
    if (!lacks_text && !lacks_geo) return true;
    for (const struct collection_index *index = collection->indexes;
         index < collection->indexes + collection->index_count; index++) {
        if (lacks_geo && doc_name_in(bson_text(bson_get(index->pattern, near->path)), "2d 2dsphere")) lacks_geo = false;
        if (!lacks_text || index->type != INDEX_TEXT) continue;
        filter_bind_text(context, filter, index->definition);
        lacks_text = false;
    }
    if (lacks_text) doc_fail(context, DOC_INDEX_NOT_FOUND, "text index required for $text query");
    /* Parse Server reads the field from these words, and creates the index. */
    if (lacks_geo)
        doc_fail(context, DOC_NO_PLAN, "field=%s has no 2d or 2dsphere index: unable to find index for $geoNear query",
                 near->path);
    collection_confirm_failure(collection);
    return doc_ok(context);
}

void collection_scan(struct collection *collection, const struct filter *filter, struct scan_place *place,
                     bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    if (collection->is_view && place == NULL) {
        collection_each(collection, (struct selection){filter}, visit, ctx);
        return;
    }
    if (!prepare(collection, filter)) return;
    struct scan scan = {collection, filter, visit, ctx, .place = place};
    if (place != NULL && place->after.type != BSON_MISSING)
        scan.after = index_key(collection->context, collection->indexes, place->after);
    read_from_place(&scan);
}

struct counting {
    size_t count, count_max;
};

static bool count_one(void *ctx, struct bson document)
{
    struct counting *counting = ctx;
    return ++counting->count < counting->count_max;
}

size_t collection_count(struct collection *collection, const struct filter *filter)
{
    struct counting counting = {0, SIZE_MAX};
    collection_scan(collection, filter, NULL, count_one, &counting);
    return counting.count;
}

void collection_tail(struct collection *collection, const struct filter *filter, uint64_t *place,
                     bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    if (collection->exists && !collection->is_capped) {
        doc_fail(collection->context, DOC_BAD_VALUE, "tailable cursor requested on non capped collection");
        collection_confirm_failure(collection);
    }
    if (prepare(collection, filter))
        capped_each(collection, false, place, offer_document, &(struct scan){collection, filter, visit, ctx});
}

/* ---- selecting ---- */

/* With a limit, a range of an index is read in its own order, and no further than needed. That takes an index in which
 * no document has two entries. */
static struct index_plan plan_selection(struct collection *collection, const struct selection *selection,
                                        bool *out_in_index_order)
{
    bool sorts = bson_count(selection->order) != 0;
    struct index_plan plan = plan_choose(collection, selection->filter,
                                         selection->limit != 0 ? selection->order : BSON_NONE);
    bool is_range = plan.index != NULL && !plan.is_whole_key && plan.next.among == NULL && !plan.has_ranges &&
                    filter_near(selection->filter) == NULL;
    *out_in_index_order = selection->limit != 0 && (sorts ? plan.gives_order : is_range) &&
                          (plan.next.path == NULL || !is_multikey(collection, plan.index));
    if (plan.gives_order && !*out_in_index_order) return plan_choose(collection, selection->filter, BSON_NONE);
    return plan;
}

struct window {
    size_t skip, left;
    bool (*visit)(void *ctx, struct bson document);
    void *ctx;
};

static bool visit_in_window(void *ctx, struct bson document)
{
    struct window *window = ctx;
    if (window->skip == 0) return window->visit(window->ctx, document) && --window->left != 0;
    window->skip--;
    return true;
}

struct sorting {
    struct doc_context *context;
    struct bson order;
    struct spool *spool;
};

static bool add_to_sort(void *ctx, struct bson document)
{
    struct sorting *sorting = ctx;
    sort_add(sorting->context, sorting->spool, sorting->order, document);
    return doc_ok(sorting->context);
}

struct nearness {
    struct doc_context *context;
    const struct filter *near;
    struct spool *spool;
};

static bool add_by_distance(void *ctx, struct bson document)
{
    const struct nearness *nearness = ctx;
    struct doc_context *context = nearness->context;
    struct arena_mark mark = arena_mark(&context->arena);
    double distance = geo_query_distance(context, nearness->near->compiled, document, nearness->near->path, NULL);
    spool_add(context, nearness->spool, doc_key(context, doc_double(context, distance)), document.data);
    arena_release(&context->arena, mark);
    return doc_ok(context);
}

/* If only the nearest documents are wanted, the circle first grows from a small one until it holds enough. */
static void visit_nearest(struct collection *collection, const struct filter *filter, size_t wanted,
                          struct window *window)
{
    struct doc_context *context = collection->context;
    struct nearness nearness = {context, filter_near(filter), spool_new(context, wanted)};
    struct geo_query *query = nearness.near->compiled;
    double most = query->most, step = query->test == GEO_CIRCLE ? 1e-4 * query->unit : 1e-2;
    for (int tries = 0; wanted != 0 && tries < NEAR_TRIES && query->least + step < most; tries++) {
        struct counting counting = {0, wanted};
        query->most = query->least + step;
        struct index_plan plan = plan_choose(collection, filter, BSON_NONE);
        if (plan.has_ranges) read_in_id_order(&(struct scan){collection, filter, count_one, &counting}, plan);
        if (counting.count == wanted) break;
        step *= NEAR_GROWTH;
        query->most = most;
    }
    read_in_id_order(&(struct scan){collection, filter, add_by_distance, &nearness},
                     plan_choose(collection, filter, BSON_NONE));
    query->most = most;
    spool_drain(context, nearness.spool, visit_in_window, window);
}

/* Returns whether the documents have been locked. */
static bool visit_selected(struct collection *collection, struct selection selection,
                           bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct doc_context *context = collection->context;
    bool in_index_order = false;
    struct index_plan plan = plan_selection(collection, &selection, &in_index_order);
    size_t wanted = selection.limit == 0 ? 0 : selection.skip + selection.limit;
    struct window window = {selection.skip, selection.limit != 0 ? selection.limit : SIZE_MAX, visit, ctx};
    struct scan scan = {collection, selection.filter, visit_in_window, &window, wanted, .wants_locks = selection.locks};
    if (in_index_order) {
        read_in_index_order(&scan, plan.index, plan_range(collection, &plan, false),
                            bson_number(bson_first(selection.order).value) < 0 ? DATA_REVERSE : 0);
    } else if (bson_count(selection.order) == 0 && filter_near(selection.filter) != NULL) {
        visit_nearest(collection, selection.filter, wanted, &window);
    } else if (bson_count(selection.order) == 0) {
        scan.in_natural_order = true;
        read_in_id_order(&scan, plan);
    } else {
        struct sorting sorting = {context, selection.order, spool_new(context, wanted)};
        scan = (struct scan){collection, selection.filter, add_to_sort, &sorting, .wants_locks = selection.locks};
        read_in_id_order(&scan, plan);
        spool_drain(context, sorting.spool, visit_in_window, &window);
    }
    return scan.has_locked;
}

void collection_each(struct collection *collection, struct selection selection,
                     bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    ASSERT(!selection.locks);
    if (collection->is_view && doc_ok(collection->context)) view_each(collection, selection, visit, ctx);
    else if (prepare(collection, selection.filter)) visit_selected(collection, selection, visit, ctx);
}

struct collector {
    struct doc_context *context;
    struct doc_list found;
};

static bool collect(void *ctx, struct bson document)
{
    struct collector *collector = ctx;
    doc_list_add(collector->context, &collector->found, doc_copy(collector->context, document));
    return true;
}

struct doc_list collection_find(struct collection *collection, struct selection selection)
{
    struct collector collector = {collection->context};
    if (!prepare(collection, selection.filter)) return collector.found;
    bool has_locked = visit_selected(collection, selection, collect, &collector);
    if (!doc_ok(collection->context)) collector.found.count = 0;
    if (selection.locks && !has_locked) collection_lock(collection, collector.found);
    return collector.found;
}

struct change_page {
    struct doc_context memory; /* only its arena is used */
    struct doc_list documents;
    bool is_full;
};

static bool add_to_change_page(void *ctx, struct bson document)
{
    struct change_page *page = ctx;
    doc_list_add(&page->memory, &page->documents, doc_copy(&page->memory, document));
    page->is_full = page->memory.arena.bytes >= CHANGE_PAGE_BYTES;
    return !page->is_full;
}

/* Pages follow the order of _id, which no change alters. So a later page meets no document that was changed, although it
 * reads the transaction's writes. */
void collection_change_each(struct collection *collection, const struct filter *filter,
                            void (*change)(void *ctx, struct bson document), void *ctx)
{
    struct doc_context *context = collection->context;
    struct buf after = {0}, candidates = {0};
    struct scan_place place = {0};
    for (bool has_more = prepare(collection, filter); has_more && doc_poll(context);) {
        struct arena_mark mark = arena_mark(&context->arena);
        struct change_page page = {0};
        struct scan scan = {collection,          filter,         add_to_change_page, &page, .after = buf_view(&after),
                            .wants_locks = true, .place = &place};
        read_from_place(&scan);
        scan_place_keep(&place, &candidates);
        if (!scan.has_locked) collection_lock(collection, page.documents);
        for (size_t i = 0; i < page.documents.count && doc_poll(context); i++) {
            struct arena_mark before = arena_mark(&context->arena);
            change(ctx, page.documents.entries[i].value);
            if (doc_ok(context)) arena_release(&context->arena, before);
        }
        has_more = page.is_full;
        if (has_more) {
            struct bson last = page.documents.entries[page.documents.count - 1].value;
            buf_clear(&after);
            buf_put_bytes(&after, index_key(context, collection->indexes, bson_get(last, "_id")));
        }
        /* An error may point into the page, as a duplicate key does. */
        if (doc_ok(context)) arena_release(&context->arena, mark);
        else arena_adopt(&context->arena, &page.memory.arena);
        arena_deinit(&page.memory.arena);
    }
    buf_deinit(&after);
    buf_deinit(&candidates);
}

struct doc_list collection_explain(struct collection *collection, struct selection selection, bool *out_sorts)
{
    struct doc_list definitions = {0};
    if (collection->is_view || !prepare(collection, selection.filter)) return definitions;
    bool in_index_order = false;
    struct index_plan plan = plan_selection(collection, &selection, &in_index_order);
    const struct filter *branches = plan.index == NULL ? plan_union(collection, selection.filter) : NULL;
    if (plan.index != NULL) doc_list_add(collection->context, &definitions, plan.index->definition);
    for (const struct filter *branch = branches != NULL ? branches->children : NULL; branch != NULL;
         branch = branch->next) {
        plan = plan_choose(collection, branch, BSON_NONE);
        if (plan.index != NULL) doc_list_add(collection->context, &definitions, plan.index->definition);
    }
    *out_sorts = (bson_count(selection.order) != 0 || filter_near(selection.filter) != NULL) && !in_index_order;
    return definitions;
}
