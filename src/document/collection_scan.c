/* collection_scan.c - reads the documents that match a filter, by the plan that wins its trial (plan_trial.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * An index only narrows the candidates; the whole filter is applied to each of them. */
#include "document/collection_internal.h"

#include "document/aggregate.h"
#include "document/index/plan_trial.h"
#include "document/keys_ahead.h"
#include "document/language/geo_query.h"
#include "document/value/spool.h"

enum {
    DISTINCT_PAGE_ROWS = 4,
    DISTINCT_FETCHES_MIN = 64,
    DISTINCT_FETCHES_MAX = 2000,
    CHANGE_PAGE_BYTES = 4 << 20,
    WIDE_ENTRIES_MIN = 512,
    WIDE_SAMPLE_STEP = 7,
    WIDE_CREDIT_FIRST = 8,
    WIDE_CREDIT_MAX = 256,
    NEAR_TRIES = 5,
    NEAR_GROWTH = 8
};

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
    struct spool *candidates; /* the keys of their _ids */
};

/* ---- reading documents ---- */

bool collection_examine(struct collection *collection, const struct filter *filter, struct bson document)
{
    const struct collection_index *hint = collection->hint;
    collection->documents_examined++;
    if (hint != NULL &&
        (!index_holds(collection->context, hint, document) || !plan_is_within_bounds(collection, document)))
        return false;
    return filter_match(collection->context, filter, document);
}

static bool offer_document(void *ctx, const struct data_row *row)
{
    struct scan *scan = ctx;
    struct bson document = {BSON_DOCUMENT, row->value};
    return !collection_examine(scan->collection, scan->filter, document) || scan->visit(scan->ctx, document);
}

bool collection_fetch(struct collection *collection, struct bytes ids,
                      bool (*visit)(void *ctx, const struct data_row *row), void *ctx)
{
    struct doc_context *context = collection->context, page = {0}; /* only its arena is used */
    struct bytes keys[FETCH_BATCH];
    struct data_value values[FETCH_BATCH];
    struct error err;
    size_t count = 0;
    if (ids.n == 0 || !doc_poll(context)) return doc_ok(context);
    for (struct reader in = reader_of(ids); reader_left(&in) != 0; count++) {
        ASSERT(count < FETCH_BATCH);
        keys[count] = stored_key(&page, collection->indexes, INDEX_ENTRIES, reader_lp(&in));
    }
    bool going = doc_check_status(
        context, data_get(context->session, collection->table, keys, count, DATA_NO_LOCK, 0, values, &err), &err);
    for (size_t i = 0; going && i < count; i++)
        if (values[i].found) going = visit(ctx, &(struct data_row){keys[i], values[i].value});
    arena_deinit(&page.arena);
    return going && doc_ok(context);
}

static bool fetch_ids(struct scan *scan, struct bytes ids)
{
    return collection_fetch(scan->collection, ids, offer_document, scan);
}

/* A statement on one _id needs no snapshot, and can lock as it reads. */
static void read_by_id(struct scan *scan, struct bytes key)
{
    struct doc_context *context = scan->collection->context;
    bool newest = collection_reads_newest(scan->collection);
    struct data_value found;
    struct error err;
    const struct data_value *known = keys_ahead_find(scan->collection->ahead, key);
    if (known != NULL) {
        scan->has_locked = true;
        if (known->found) offer_document(scan, &(struct data_row){key, known->value});
        return;
    }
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
    struct buf ids = {0};
    bool going = true;
    for (size_t count = 1; going && count != 0;) {
        going = doc_check_status(context, data_next(cursor, &rows, &count, &err), &err);
        if (going && index != collection->indexes) collection->keys_examined += count;
        for (size_t i = 0; going && i < count; i++) {
            if (index == collection->indexes) {
                going = offer_document(scan, &rows[i]) && doc_poll(context);
                continue;
            }
            buf_put_lp(&ids, rows[i].value);
            if (i + 1 < count && (i + 1) % FETCH_BATCH != 0) continue;
            going = fetch_ids(scan, buf_view(&ids));
            buf_clear(&ids);
        }
    }
    buf_deinit(&ids);
    data_cursor_close(cursor);
}

/* ---- reading gathered candidates, in the order of _id ---- */

/* Appends the next candidates, each once, until there are so many more or `ids` is so large. False: none is left. */
static bool take_candidates(struct scan *scan, size_t count_max, size_t bytes_max, struct buf *ids)
{
    struct spool_entry entry;
    struct bytes last = {0}; /* in `ids` */
    for (size_t count = 0; spool_peek(scan->collection->context, scan->candidates, &entry);
         spool_pass(scan->candidates)) {
        if (bytes_equal(entry.key, last) || bytes_compare(entry.key, scan->after) <= 0) continue;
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

/* Reads the keys that consist of the prefix and an _id in the interval. */
static void read_id_range(struct scan *scan, const struct collection_index *index, struct bytes prefix,
                          struct key_interval ids, bool descending)
{
    struct doc_context *context = scan->collection->context;
    struct data_range range = {doc_join(context, prefix, ids.lo), doc_join(context, prefix, ids.hi)};
    if (scan->after.n != 0 && bytes_compare(ids.lo, scan->after) <= 0)
        range.lo = stored_range(context, doc_join(context, prefix, scan->after)).hi;
    if (index == scan->collection->indexes && ids.is_point && scan->after.n == 0) read_by_id(scan, range.lo);
    else read_in_index_order(scan, index, range, descending ? DATA_REVERSE : 0);
}

static void read_all(struct scan *scan)
{
    struct collection *collection = scan->collection;
    bool descending = scan->in_natural_order && collection->natural_order < 0;
    if (scan->in_natural_order && collection->is_capped)
        capped_each(collection, descending, &(uint64_t){0}, offer_document, scan);
    else
        read_id_range(scan, collection->indexes,
                      stored_key(collection->context, collection->indexes, INDEX_ENTRIES, BYTES_LIT("")),
                      *bounds_all().intervals, descending);
}

/* ---- plans that exclude little, as $ne often does ---- */

struct wide_scan {
    struct scan *scan;
    const struct index_plan *plan;
    size_t credit; /* rises for each sampled document that the plan would read, and falls for any other */
    size_t count;
};

static bool offer_while_wide(void *ctx, const struct data_row *row)
{
    struct wide_scan *wide = ctx;
    struct doc_context *context = wide->scan->collection->context;
    if (!offer_document(wide->scan, row)) return false;
    if (++wide->count % WIDE_SAMPLE_STEP != 0) return true;
    if (plan_reaches(context, wide->plan, (struct bson){BSON_DOCUMENT, row->value}))
        wide->credit = MIN(wide->credit + 1, (size_t)WIDE_CREDIT_MAX);
    else if (--wide->credit == 0)
        wide->scan->after = doc_join(
            context, bytes_of(row->key.p + STORED_PREFIX_BYTES, row->key.n - STORED_PREFIX_BYTES), BYTES_LIT(""));
    return wide->credit != 0;
}

/* A document costs about three times as much through an index as in a scan. So the collection itself is scanned for as long
 * as the plan would read most of it. Returns whether the plan has to go on, after scan->after. */
static bool read_while_wide(struct scan *scan, struct trial *trial)
{
    struct collection *collection = scan->collection;
    struct doc_context *context = collection->context;
    struct wide_scan wide = {scan, trial->winner->plans.plans, WIDE_CREDIT_FIRST};
    if (trial->count != 1 || trial->winner->has_ended || trial->winner->plans.count != 1 ||
        wide.plan->index->type != INDEX_ORDINARY || collection->hint != NULL ||
        (scan->after.n == 0 && trial_gather(trial, WIDE_ENTRIES_MIN)))
        return true;
    struct data_range range = stored_range(context,
                                           stored_key(context, collection->indexes, INDEX_ENTRIES, BYTES_LIT("")));
    if (scan->after.n != 0) range.lo = stored_range(context, doc_join(context, range.lo, scan->after)).hi;
    stored_each(context, collection->table, range, 0, offer_while_wide, &wide);
    trial->after = scan->after;
    return wide.credit == 0;
}

/* ---- reading by the winning plan ---- */

/* Unless the winner streams, the documents come in the order of _id. This ends the trial. */
static void read_winner(struct scan *scan, struct trial *trial)
{
    const struct contender *winner = trial->winner;
    struct bytes prefix;
    if (winner == NULL) {
        read_all(scan);
    } else if (winner->reader == NULL && winner->plans.count == 1 &&
               plan_is_id_range(scan->collection, winner->plans.plans, &prefix)) {
        const struct index_plan *plan = winner->plans.plans;
        const struct plan_field *id = &plan->fields[plan->field_count - 1];
        read_id_range(scan, plan->index, prefix, *id->bounds.intervals, id->descending);
    } else if (winner->streams) {
        trial_stream(trial, scan->visit, scan->ctx);
    } else if (read_while_wide(scan, trial)) {
        trial_gather(trial, SIZE_MAX);
        scan->candidates = winner->found;
        read_candidates(scan);
    }
    trial_end(trial);
}

static void read_in_id_order(struct scan *scan)
{
    struct trial trial = {scan->collection, {scan->filter}, scan->after};
    trial_run(&trial);
    read_winner(scan, &trial);
}

static void read_from_place(struct scan *scan)
{
    if (scan->place != NULL) scan->place->has_new_candidates = false;
    if (scan->place == NULL || scan->place->candidates.n == 0 || read_packed_candidates(scan)) read_in_id_order(scan);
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

static bool count_key(void *ctx, const struct data_row *row) { return count_one(ctx, BSON_NONE); }

static bool selects_all(const struct collection *collection, const struct filter *filter)
{
    return !collection->is_view && collection->hint == NULL && filter->kind == FILTER_AND && filter->children == NULL;
}

size_t collection_count(struct collection *collection, const struct filter *filter)
{
    struct doc_context *context = collection->context;
    struct counting counting = {0, SIZE_MAX};
    if (!selects_all(collection, filter)) {
        collection_scan(collection, filter, NULL, count_one, &counting);
    } else if (prepare(collection, filter)) {
        struct bytes prefix = stored_key(context, collection->indexes, INDEX_ENTRIES, BYTES_LIT(""));
        stored_each(context, collection->table, stored_range(context, prefix), DATA_KEYS_ONLY, count_key, &counting);
    }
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

/* ---- distinct values ---- */

struct distinct_scan {
    struct scan scan;
    const char *path;
    struct bytes key; /* of the value in the current entry */
    bool has_shown;   /* a document with that value has been visited */
};

/* A key of null or undefined may also stand for a missing field or an empty array, which show no value. */
static bool show_value(void *ctx, const struct data_row *row)
{
    struct distinct_scan *distinct = ctx;
    struct bson document = {BSON_DOCUMENT, row->value}, value = doc_path_get(document, distinct->path);
    if (!collection_examine(distinct->scan.collection, distinct->scan.filter, document)) return true;
    distinct->has_shown = distinct->key.p[0] > bson_rank(BSON_NULL_VALUE) || value.type == BSON_NULL;
    return distinct->scan.visit(distinct->scan.ctx, document);
}

/* Reads one match for each key of the plan's sorted field. It fetches documents singly, so it gives up and returns false
 * if they are many, or if it finds little to skip. */
static bool skip_through(struct distinct_scan *distinct, struct index_plan *plan)
{
    struct collection *collection = distinct->scan.collection;
    struct index_reader *reader = index_reader_new(collection, (struct plan_list){plan, 1}, false, DISTINCT_PAGE_ROWS);
    struct buf ids = {0};
    struct bytes id = {0};
    size_t field = 0, fetches = 0;
    bool pays = true;
    while (!plan->fields[field].is_sorted) field++;
    for (enum reader_step step; pays && (step = index_reader_step(reader, &id)) != READER_END;) {
        if (step != READER_ENTRY) continue;
        distinct->key = index_reader_key(reader, field);
        distinct->has_shown = false;
        buf_clear(&ids);
        buf_put_lp(&ids, id);
        if (!collection_fetch(collection, buf_view(&ids), show_value, distinct)) break;
        if (distinct->has_shown) index_reader_skip(reader, field);
        pays = ++fetches < DISTINCT_FETCHES_MIN ||
               (fetches < DISTINCT_FETCHES_MAX && collection->keys_examined >= (DISTINCT_PAGE_ROWS - 1) * fetches);
    }
    buf_deinit(&ids);
    index_reader_free(reader);
    return pays;
}

/* An index that could sort the matches by the path has all their values within its bounds. */
void collection_scan_distinct(struct collection *collection, const struct filter *filter, const char *path,
                              bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct doc_context *context = collection->context;
    struct plan_list plans = {0};
    if (!collection->is_view && strcmp(path, "_id") != 0 && prepare(collection, filter))
        plans = plans_for(planner_of(collection), filter, doc_of(context, path, doc_integer(context, 1)));
    bool can_skip = plans.count == 1 && plans.plans->run_count != 0 && plans.plans->index->keys == KEYS_EXACT;
    if (!can_skip || !skip_through(&(struct distinct_scan){{collection, filter, visit, ctx}, path}, plans.plans))
        collection_scan(collection, filter, NULL, visit, ctx);
}

/* ---- selecting ---- */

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
        struct plan_list plans = plans_for(planner_of(collection), filter, BSON_NONE);
        if (plans.count != 0 && plans.plans->index->type == INDEX_GEO)
            read_in_id_order(&(struct scan){collection, filter, count_one, &counting});
        if (counting.count == wanted) break;
        step *= NEAR_GROWTH;
        query->most = most;
    }
    read_in_id_order(&(struct scan){collection, filter, add_by_distance, &nearness});
    query->most = most;
    spool_drain(context, nearness.spool, visit_in_window, window);
}

/* Returns whether the documents have been locked. */
static bool visit_selected(struct collection *collection, struct selection selection,
                           bool (*visit)(void *ctx, struct bson document), void *ctx)
{
    struct doc_context *context = collection->context;
    bool sorts = bson_count(selection.order) != 0;
    size_t wanted = selection.limit == 0 ? 0 : selection.skip + selection.limit;
    struct window window = {selection.skip, selection.limit != 0 ? selection.limit : SIZE_MAX, visit, ctx};
    struct scan scan = {collection, selection.filter, visit_in_window, &window, wanted, .wants_locks = selection.locks};
    if (!sorts && filter_near(selection.filter) != NULL) {
        visit_nearest(collection, selection.filter, wanted, &window);
        return false;
    }
    struct bytes id;
    if (!sorts && keys_ahead_find_match(collection, selection.filter->operand, &id)) {
        if (id.n != 0) read_by_id(&scan, stored_key(context, collection->indexes, INDEX_ENTRIES, id));
        return scan.has_locked;
    }
    struct trial trial = {collection, selection};
    trial_run(&trial);
    if (!sorts || (trial.winner != NULL && trial.winner->merges)) {
        scan.in_natural_order = true;
        read_winner(&scan, &trial);
    } else {
        struct sorting sorting = {context, selection.order, spool_new(context, wanted)};
        scan = (struct scan){collection, selection.filter, add_to_sort, &sorting, .wants_locks = selection.locks};
        read_winner(&scan, &trial);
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
    struct trial trial = {collection, selection};
    trial_run(&trial);
    for (size_t i = 0; trial.winner != NULL && i < trial.winner->plans.count; i++)
        doc_list_add(collection->context, &definitions, trial.winner->plans.plans[i].index->definition);
    *out_sorts = (bson_count(selection.order) != 0 || filter_near(selection.filter) != NULL) &&
                 (trial.winner == NULL || !trial.winner->merges);
    trial_end(&trial);
    collection->keys_examined = collection->documents_examined = 0;
    return definitions;
}
