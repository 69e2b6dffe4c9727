/* aggregate.c - see aggregate.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/aggregate.h"

#include "data/txn/first_read.h"
#include "data/txn/snapshot.h"
#include "document/language/early_match.h"
#include "document/language/geo_query.h"
#include "document/language/stages.h"
#include "document/value/spool.h"

/* ---- other collections ---- */

struct opened {
    struct collection *collection;
    struct opened *next;
};

struct lookup {
    struct collection *beside;
    struct opened *opened;
    struct arena memory; /* of those, since a stream releases the context's after each batch */
};

static struct collection *open_once(struct lookup *lookup, const char *name)
{
    struct doc_context *context = lookup->beside->context;
    for (struct opened *opened = lookup->opened; opened != NULL; opened = opened->next)
        if (strcmp(opened->collection->name, name) == 0) return opened->collection;
    struct arena of_command = context->arena;
    context->arena = lookup->memory;
    struct opened *opened = ARENA_NEW(&context->arena, struct opened);
    *opened = (struct opened){collection_open(context, lookup->beside->table, lookup->beside->database,
                                              arena_strdup(&context->arena, name), false),
                              lookup->opened};
    lookup->opened = opened;
    lookup->memory = context->arena;
    context->arena = of_command;
    return opened->collection;
}

static void look_up(void *ctx, const char *name, const struct filter *filter,
                    bool (*visit)(void *ctx, struct bson document), void *visit_ctx)
{
    struct collection *collection = open_once(ctx, name);
    const struct text_query *outer = collection->context->text_query;
    collection_each(collection, (struct selection){filter}, visit, visit_ctx);
    collection->context->text_query = outer;
}

static void run_elsewhere(void *ctx, const char *name, struct bson stages, struct spool *results)
{
    struct lookup *lookup = ctx;
    aggregate_run(*name != 0 ? open_once(lookup, name) : lookup->beside, stages, results);
}

/* ---- the leading stages ---- */

/* The operand of the next stage if it has this name, and then moves past it. */
static struct bson take_stage(struct bson_field *stages, const char *name)
{
    struct bson_field ahead = *stages;
    struct bson operand = bson_next(&ahead) ? bson_get(ahead.value, name) : BSON_NONE;
    if (operand.type != BSON_MISSING) *stages = ahead;
    return operand;
}

/* The query that selects and orders what a $geoNear gives. */
static struct bson near_query(struct collection *collection, struct bson operand)
{
    struct doc_context *context = collection->context;
    struct bson near = bson_get(operand, "near");
    const char *path = bson_text(bson_get(operand, "key"));
    size_t candidates = *path != 0 || !collection->exists;
    for (size_t i = 1; i < collection->index_count && bson_get(operand, "key").type == BSON_MISSING; i++) {
        for (struct bson_field field = bson_fields(collection->indexes[i].pattern); bson_next(&field);) {
            if (!doc_name_in(bson_text(field.value), "2d 2dsphere") || strcmp(field.name, path) == 0) continue;
            path = field.name;
            candidates++;
        }
    }
    if (candidates != 1)
        doc_fail(context, DOC_INDEX_NOT_FOUND, "$geoNear requires one 2d or 2dsphere index, or else the option key");
    struct doc_builder condition = doc_begin(context, BSON_DOCUMENT);
    doc_put(&condition, bson_is_true(bson_get(operand, "spherical")) ? "$nearSphere" : "$near",
            bson_or_null(expression_run(context, near, BSON_EMPTY, NULL)));
    doc_put(&condition, "$minDistance", bson_get(operand, "minDistance"));
    doc_put(&condition, "$maxDistance", bson_get(operand, "maxDistance"));
    return doc_of(context, path, doc_end(&condition));
}

/* The leading stages that can be done while the collection is read. */
static struct selection take_selection(struct collection *collection, struct bson_field *stages)
{
    struct doc_context *context = collection->context;
    struct doc_builder conditions = doc_begin(context, BSON_ARRAY);
    struct bson near = take_stage(stages, "$geoNear");
    if (near.type != BSON_MISSING) {
        doc_put(&conditions, "", near_query(collection, near));
        doc_put(&conditions, "", bson_get(near, "query"));
    }
    for (struct bson query; near.type == BSON_MISSING && (query = take_stage(stages, "$match")).type != BSON_MISSING;)
        doc_put(&conditions, "", query);
    struct selection selection = {filter_parse(context, conditions.count > 1
                                                            ? doc_of(context, "$and", doc_end(&conditions))
                                                            : bson_first(doc_end(&conditions)).value)};
    if (near.type == BSON_MISSING) selection.order = take_stage(stages, "$sort");
    selection.skip = doc_size(context, take_stage(stages, "$skip"), "$skip");
    selection.limit = doc_size(context, take_stage(stages, "$limit"), "$limit");
    sort_check(context, selection.order);
    selection.order = collection_hinted_order(collection, selection.filter, selection.order);
    return selection;
}

struct selection aggregate_selection(struct collection *collection, struct bson stages)
{
    struct bson_field rest = bson_fields(pipeline_match_early(collection->context, stages));
    return take_selection(collection, &rest);
}

struct measuring {
    struct doc_context *context;
    struct bson operand; /* of the $geoNear */
    const struct filter *near;
    struct pipeline_stream *stream;
};

static bool add_with_distance(void *ctx, struct bson document)
{
    const struct measuring *measuring = ctx;
    struct doc_context *context = measuring->context;
    struct arena_mark mark = arena_mark(&context->arena);
    struct bson place = BSON_NONE, factor = bson_get(measuring->operand, "distanceMultiplier");
    const char *distance_path = bson_text(bson_get(measuring->operand, "distanceField"));
    const char *place_path = bson_text(bson_get(measuring->operand, "includeLocs"));
    double distance = geo_query_distance(context, measuring->near->compiled, document, measuring->near->path, &place);
    if (factor.type != BSON_MISSING) distance *= bson_double(factor);
    if (*distance_path != 0)
        document = stage_set_field(context, document, distance_path, doc_double(context, distance));
    if (*place_path != 0) document = stage_set_field(context, document, place_path, place);
    bool going = pipeline_stream_add(measuring->stream, document);
    arena_release(&context->arena, mark);
    return going;
}

/* ---- running ---- */

/* Whether the stage is {$group: {_id: NUMBER, NAME: {$sum: 1}}}, which drivers send to count documents. */
static bool is_counting_group(struct bson stage, struct bson_field *out_count)
{
    struct bson group = bson_get(stage, "$group");
    *out_count = bson_first(group);
    if (strcmp(out_count->name, "_id") != 0 || !bson_is_number(out_count->value) || !bson_next(out_count)) return false;
    struct bson addend = bson_get(out_count->value, "$sum");
    return out_count->rest.n == 0 && addend.type == BSON_INT32 && bson_number(addend) == 1;
}

static struct bson remaining_stages(struct doc_context *context, struct bson_field stages)
{
    struct doc_builder rest = doc_begin(context, BSON_ARRAY);
    while (bson_next(&stages)) doc_put(&rest, "", stages.value);
    return doc_end(&rest);
}

/* A $lookup must see the same moment as the scan. A snapshot that comes with a read waits for no write in flight. */
static void take_snapshot(struct collection *collection)
{
    struct doc_context *context = collection->context;
    struct error err;
    struct bytes any_key = BYTES_LIT("c");
    struct data_value ignored;
    if (context->reads_nearby || !doc_ok(context)) return;
    enum status st = txn_snapshot_comes_with_read(context->session, collection->table)
                         ? data_get(context->session, collection->table, &any_key, 1, DATA_NO_LOCK, 0, &ignored, &err)
                         : txn_snapshot_for_reads(context->session, collection->table, &err);
    doc_check_status(context, st, &err);
}

void aggregate_documents(struct collection *beside, struct doc_list documents, struct bson stages,
                         struct spool *results)
{
    struct lookup lookup = {beside};
    struct pipeline_source source = {look_up, run_elsewhere, &lookup};
    take_snapshot(beside);
    struct pipeline_stream *stream = pipeline_stream_new(beside->context, stages, &source, results);
    for (size_t i = 0; i < documents.count; i++)
        if (!doc_expect(beside->context, documents.entries[i].value, BSON_DOCUMENT, "an input of a pipeline") ||
            !pipeline_stream_add(stream, documents.entries[i].value))
            break;
    pipeline_stream_finish(stream);
    arena_deinit(&lookup.memory);
}

static bool uses_text_score(struct bson value)
{
    static const char element[] = "$meta\0\12\0\0\0textScore"; /* as BSON has it */
    return value.data.n != 0 && memmem(value.data.p, value.data.n, element, sizeof element) != NULL;
}

static bool is_in_id(const char *path) { return strncmp(path, "_id", 3) == 0 && (path[3] == 0 || path[3] == '.'); }

static bool may_replace_id(struct bson_field stage)
{
    if (doc_name_in(stage.name, "$group $bucket $bucketAuto $sortByCount $replaceRoot $replaceWith $unionWith"))
        return true;
    if (doc_name_in(stage.name, "$lookup $graphLookup")) return is_in_id(bson_text(bson_get(stage.value, "as")));
    if (strcmp(stage.name, "$unwind") == 0) return is_in_id(bson_text(bson_get(stage.value, "includeArrayIndex")));
    if (strcmp(stage.name, "$setWindowFields") == 0) stage.value = bson_get(stage.value, "output");
    else if (!doc_name_in(stage.name, "$project $set $addFields")) return false;
    for (struct bson_field field = bson_fields(stage.value); bson_next(&field);) {
        bool only_selects = strcmp(stage.name, "$project") == 0 &&
                            (bson_is_number(field.value) || field.value.type == BSON_BOOL);
        if (is_in_id(field.name) && !only_selects && strcmp(bson_text(field.value), "$_id") != 0) return true;
    }
    return false;
}

/* A document's score is found by its _id, which must not have become that of another. */
static void check_text_scores(struct doc_context *context, struct bson stages, bool id_replaced)
{
    for (struct bson_field element = bson_fields(stages); bson_next(&element) && doc_poll(context);) {
        struct bson_field stage = bson_first(element.value);
        if (strcmp(stage.name, "$facet") == 0) {
            for (struct bson_field facet = bson_fields(stage.value); bson_next(&facet);)
                check_text_scores(context, facet.value, id_replaced);
        } else if (id_replaced && !doc_name_in(stage.name, "$lookup $unionWith") && uses_text_score(stage.value)) {
            doc_unsupported(context, "after a stage that changes _id, the metadata", "textScore");
        }
        id_replaced = id_replaced || may_replace_id(stage);
    }
}

static void run_on_selection(struct collection *collection, struct selection selection, struct bson near,
                             struct bson stages, struct spool *results)
{
    struct doc_context *context = collection->context;
    struct lookup lookup = {collection};
    struct pipeline_source source = {look_up, run_elsewhere, &lookup};
    struct map scores = {0}, *outer_scores = context->text_scores;
    const struct text_query *outer_query = context->text_query;
    if (bson_count(stages) != 0) take_snapshot(collection);
    struct pipeline_stream *stream = pipeline_stream_new(context, stages, &source, results);
    bool may_use_scores = uses_text_score(stages);
    if (may_use_scores) check_text_scores(context, stages, false);
    context->text_scores = may_use_scores ? &scores : NULL;
    context->text_query = NULL;
    if (near.type == BSON_MISSING) collection_each(collection, selection, pipeline_stream_add, stream);
    else
        collection_each(collection, selection, add_with_distance,
                        &(struct measuring){context, near, filter_near(selection.filter), stream});
    pipeline_stream_finish(stream);
    context->text_scores = outer_scores;
    context->text_query = outer_query;
    map_deinit(&scores);
    arena_deinit(&lookup.memory);
}

void aggregate_run(struct collection *collection, struct bson stages, struct spool *results)
{
    struct doc_context *context = collection->context;
    struct bson_field rest = bson_fields(pipeline_match_early(context, stages)), counted;
    struct bson given = take_stage(&rest, "$documents"), near = bson_get(bson_first(stages).value, "$geoNear");
    if (!doc_ok(context)) return;
    if (given.type != BSON_MISSING) {
        given = expression_run(context, given, BSON_EMPTY, NULL);
        doc_expect(context, given, BSON_ARRAY, "$documents");
        aggregate_documents(collection, doc_list_of(context, given), remaining_stages(context, rest), results);
        return;
    }
    struct selection selection = take_selection(collection, &rest);
    stages = remaining_stages(context, rest);
    struct bson only = bson_count(stages) == 1 ? bson_first(stages).value : BSON_NONE;
    if (selection.skip != 0 || selection.limit != 0 || !is_counting_group(only, &counted)) {
        run_on_selection(collection, selection, near, stages, results);
        return;
    }
    size_t count = collection_count(collection, selection.filter);
    struct doc_builder group = doc_begin(context, BSON_DOCUMENT);
    doc_put(&group, "_id", doc_path_get(only, "$group._id"));
    doc_put_integer(&group, counted.name, (int64_t)count);
    if (count != 0) spool_add(context, results, (struct bytes){0}, doc_end(&group).data);
}

/* ---- views ---- */

struct filtering {
    struct doc_context *context;
    const struct filter *filter;
    bool (*visit)(void *ctx, struct bson document);
    void *ctx;
};

static bool visit_if_matching(void *ctx, struct bson document)
{
    const struct filtering *filtering = ctx;
    return !filter_match(filtering->context, filtering->filter, document) || filtering->visit(filtering->ctx, document);
}

/* The selection becomes stages after the view's own, so an index serves it if those only match. The filter is applied once more,
 * since a $lookup adds conditions to it that its query lacks. */
void view_each(struct collection *view, struct selection selection, bool (*visit)(void *ctx, struct bson document),
               void *ctx)
{
    struct doc_context *context = view->context;
    struct doc_builder stages = doc_begin(context, BSON_ARRAY);
    if (context->view_depth >= VIEW_DEPTH_MAX) {
        doc_fail(context, DOC_VIEW_TOO_DEEP, "views are nested more than %d deep", VIEW_DEPTH_MAX);
        return;
    }
    doc_put_all(&stages, bson_get(view->options, "pipeline"));
    if (bson_count(selection.filter->operand) != 0)
        doc_put(&stages, "", doc_of(context, "$match", selection.filter->operand));
    if (bson_count(selection.order) != 0) doc_put(&stages, "", doc_of(context, "$sort", selection.order));
    if (selection.skip != 0)
        doc_put(&stages, "", doc_of(context, "$skip", doc_integer(context, (int64_t)selection.skip)));
    if (selection.limit != 0)
        doc_put(&stages, "", doc_of(context, "$limit", doc_integer(context, (int64_t)selection.limit)));
    struct spool *results = spool_new(context, 0);
    context->view_depth++;
    aggregate_run(
        collection_open(context, view->table, view->database, bson_text(bson_get(view->options, "viewOn")), false),
        doc_end(&stages), results);
    context->view_depth--;
    if (selection.filter->has_additions)
        spool_drain(context, results, visit_if_matching, &(struct filtering){context, selection.filter, visit, ctx});
    else spool_drain(context, results, visit, ctx);
}
