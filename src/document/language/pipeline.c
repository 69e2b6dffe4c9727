/* pipeline.c - aggregation stages, and the stream that passes documents through them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Most stages look at one document at a time, and run on small batches. $sort, $group and their kin need their whole
 * input, so each ends a segment of the pipeline: it is the sink of the batches, and its output feeds the next segment. The
 * first segment runs inside a scan, whose documents another read would invalidate. So there a $lookup is a sink too, which
 * only keeps the documents for the next segment. */
#include "base/mem.h"
#include "document/language/early_match.h"
#include "document/language/group.h"
#include "document/language/join.h"
#include "document/language/oplog_diff.h"
#include "document/language/stages.h"
#include "document/value/lacking.h"
#include "document/value/spool.h"

enum { STAGES_MAX = 1000, BATCH_BYTES = 256 << 10, PASS_ON_BYTES = 4 << 20 };

struct stage {
    struct doc_context *context;
    const struct pipeline_source *source;
    const char *name;
    struct bson operand;
    struct doc_list input, output;
    struct pipeline_stream *stream; /* NULL: the input is whole, and no batch */
    size_t position;                /* among the stream's stages */
    size_t seen;                    /* documents in earlier batches */
    struct bson unwind;             /* of a $lookup: the operand of a $unwind of its array, which it does itself */
    struct arena_mark mark;         /* of the context, before the output */
    size_t mark_bytes;
};

static void stream_feed(struct pipeline_stream *stream, size_t position, struct doc_list documents);

/* Each stage can nest its input deeper, so the depth is checked after each. */
static bool check_depth(struct doc_context *context, const char *stage_name, struct bson document)
{
    return doc_ok(context) && (bson_check(document.data, BSON_DEPTH_MAX) ||
                               doc_fail(context, DOC_BAD_VALUE, "%s makes a document nested deeper than %d levels",
                                        stage_name, BSON_DEPTH_MAX));
}

static void emit_new(struct stage *stage, struct bson document)
{
    if (doc_expect(stage->context, document, BSON_DOCUMENT, "the result of a stage") &&
        check_depth(stage->context, stage->name, document))
        doc_list_add(stage->context, &stage->output, document);
}

/* For a stage whose output can be far larger than its input. */
static void mark_output(struct stage *stage)
{
    stage->mark = arena_mark(&stage->context->arena);
    stage->mark_bytes = stage->context->arena.bytes;
}

/* Once the output is large, gives it to the later stages and frees all that was allocated since mark_output. */
static void pass_on(struct stage *stage)
{
    if (stage->stream == NULL || stage->context->arena.bytes < stage->mark_bytes + PASS_ON_BYTES) return;
    stream_feed(stage->stream, stage->position + 1, stage->output);
    stage->output = (struct doc_list){0};
    arena_release(&stage->context->arena, stage->mark);
}

static bool has_input(const struct stage *stage, size_t index)
{
    return index < stage->input.count && doc_poll(stage->context);
}

static void run_match(struct stage *stage)
{
    doc_expect(stage->context, stage->operand, BSON_DOCUMENT, stage->name);
    const struct filter *filter = filter_parse(stage->context, stage->operand);
    if (filter_near(filter) != NULL)
        doc_fail(stage->context, DOC_BAD_VALUE, "$near is not allowed in $match; use the stage $geoNear");
    for (size_t i = 0; has_input(stage, i); i++)
        if (filter_match(stage->context, filter, stage->input.entries[i].value))
            doc_list_add(stage->context, &stage->output, stage->input.entries[i].value);
}

static void run_project(struct stage *stage)
{
    struct bson fields = stage->operand;
    if (strcmp(stage->name, "$unset") == 0) {
        struct doc_builder excluded = doc_begin(stage->context, BSON_DOCUMENT);
        if (fields.type != BSON_ARRAY) doc_put(&excluded, bson_text(fields), bson_bool(false));
        for (struct bson_field field = bson_fields(fields); bson_next(&field);)
            doc_put(&excluded, bson_text(field.value), bson_bool(false));
        fields = doc_end(&excluded);
    }
    const struct projection *projection = projection_parse(
        stage->context, fields, doc_name_in(stage->name, "$set $addFields") ? PROJECT_ADD_FIELDS : PROJECT_STAGE);
    for (size_t i = 0; has_input(stage, i); i++)
        emit_new(stage, projection_apply(stage->context, projection, stage->input.entries[i].value));
}

static void run_oplog_update(struct stage *stage)
{
    struct bson update = bson_get(stage->operand, "oplogUpdate");
    doc_check_fields(stage->context, stage->operand, stage->name, "oplogUpdate");
    for (size_t i = 0; has_input(stage, i); i++)
        emit_new(stage, oplog_diff_apply(stage->context, update, stage->input.entries[i].value));
}

static void run_replace(struct stage *stage)
{
    struct bson expression = stage->operand;
    if (strcmp(stage->name, "$replaceRoot") == 0) {
        doc_check_fields(stage->context, expression, stage->name, "newRoot");
        expression = bson_get(expression, "newRoot");
    }
    expression_check(stage->context, expression);
    for (size_t i = 0; has_input(stage, i); i++)
        emit_new(stage, expression_run(stage->context, expression, stage->input.entries[i].value, NULL));
}

static void check_sort(struct stage *stage) { sort_check(stage->context, stage->operand); }

static void run_window(struct stage *stage)
{
    size_t count = doc_size(stage->context, stage->operand, stage->name);
    bool skips = strcmp(stage->name, "$skip") == 0;
    if (!skips && count == 0) doc_fail(stage->context, DOC_BAD_VALUE, "the limit must be positive");
    count -= MIN(count, stage->seen);
    for (size_t i = skips ? count : 0; has_input(stage, i) && (skips || i < count); i++)
        doc_list_add(stage->context, &stage->output, stage->input.entries[i].value);
}

static void check_count(struct stage *stage) { doc_check_path(stage->context, bson_text(stage->operand)); }

static void run_unwind(struct stage *stage)
{
    struct doc_context *context = stage->context;
    struct bson options = stage->operand.type == BSON_STRING ? doc_of(context, "path", stage->operand) : stage->operand;
    doc_check_fields(context, options, stage->name, "path preserveNullAndEmptyArrays includeArrayIndex");
    const char *path = bson_text(bson_get(options, "path"));
    const char *index_path = bson_text(bson_get(options, "includeArrayIndex"));
    if (*path++ != '$') doc_fail(context, DOC_BAD_VALUE, "the path of $unwind must begin with '$'");
    if (!doc_ok(context) || !doc_check_path(context, path)) return;
    if (*index_path != 0) doc_check_path(context, index_path);
    mark_output(stage);
    for (size_t i = 0; has_input(stage, i); i++) {
        struct bson document = stage->input.entries[i].value, value = doc_path_get(document, path);
        int64_t index = 0;
        for (struct bson_field element = bson_fields(value);
             value.type == BSON_ARRAY && bson_next(&element) && doc_poll(context); index++) {
            struct bson one = doc_path_set(context, document, path, element.value);
            if (*index_path != 0) one = stage_set_field(context, one, index_path, doc_wide(context, BSON_INT64, index));
            emit_new(stage, one);
            pass_on(stage);
        }
        bool empty = bson_is_nullish(value) || value.type == BSON_ARRAY;
        if (index != 0 || (empty && !bson_is_true(bson_get(options, "preserveNullAndEmptyArrays")))) continue;
        if (value.type == BSON_ARRAY) document = doc_path_set(context, document, path, BSON_NONE);
        emit_new(stage, *index_path != 0 ? stage_set_field(context, document, index_path, BSON_NULL_VALUE) : document);
    }
}

/* The operand of the $group that a $sortByCount begins with. */
static struct bson counting_group(struct doc_context *context, struct bson expression)
{
    struct doc_builder group = doc_begin(context, BSON_DOCUMENT);
    doc_put(&group, "_id", expression);
    doc_put(&group, "count", doc_of(context, "$count", BSON_EMPTY));
    return doc_end(&group);
}

static struct bson group_fields(const struct stage *stage)
{
    if (strcmp(stage->name, "$bucket") == 0) return bucket_group(stage->context, stage->operand);
    return strcmp(stage->name, "$group") == 0 ? stage->operand : counting_group(stage->context, stage->operand);
}

static void check_group(struct stage *stage)
{
    grouping_finish(grouping_new(stage->context, group_fields(stage)), NULL, NULL);
}

static bool add_to_array(void *ctx, struct bson document)
{
    struct doc_builder *array = ctx;
    doc_put(array, "", document);
    return doc_ok(array->context);
}

/* Frees the spool. */
static struct bson array_of_spool(struct doc_context *context, struct spool *spool)
{
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    spool_drain(context, spool, add_to_array, &array);
    return doc_end(&array);
}

struct joining {
    struct stage *stage;
    struct bson document;
    const char *as;
    bool has_match;
};

static bool emit_joined(void *ctx, struct bson match)
{
    struct joining *joining = ctx;
    struct stage *stage = joining->stage;
    joining->has_match = true;
    emit_new(stage, stage_set_field(stage->context, joining->document, joining->as, match));
    pass_on(stage);
    return doc_ok(stage->context);
}

/* With a $unwind the array is never made, so it can be larger than a document. Frees the spool. */
static void emit_matches(struct stage *stage, struct bson document, const char *as, struct spool *matches)
{
    struct doc_context *context = stage->context;
    struct joining joining = {stage, document, as};
    if (stage->unwind.type == BSON_MISSING) {
        emit_joined(&joining, array_of_spool(context, matches));
        return;
    }
    spool_drain(context, matches, emit_joined, &joining);
    if (!joining.has_match && bson_is_true(bson_get(stage->unwind, "preserveNullAndEmptyArrays")))
        emit_new(stage, stage_set_field(context, document, as, BSON_NONE));
    pass_on(stage);
}

static bool look_up_together(struct stage *stage, const char *from, const char *local, const char *foreign,
                             const char *as)
{
    struct spool *all = join_all(stage->context, stage->source, from, local, foreign, stage->input);
    if (all == NULL) return false;
    mark_output(stage);
    for (size_t i = 0; has_input(stage, i); i++) {
        struct spool *matches = spool_new(stage->context, 0);
        join_take(stage->context, all, i, matches);
        emit_matches(stage, stage->input.entries[i].value, as, matches);
    }
    spool_free(all);
    return true;
}

static void run_lookup(struct stage *stage)
{
    struct doc_context *context = stage->context;
    const char *from = bson_text(bson_get(stage->operand, "from")), *as = bson_text(bson_get(stage->operand, "as"));
    const char *local = bson_text(bson_get(stage->operand, "localField"));
    const char *foreign = bson_text(bson_get(stage->operand, "foreignField"));
    struct bson stages = bson_get(stage->operand, "pipeline");
    doc_check_fields(context, stage->operand, stage->name, "from as localField foreignField pipeline let");
    struct bson definitions = bson_get(stage->operand, "let");
    const struct variable *outer = context->variables;
    expression_check(context, definitions);
    if (*from == 0 || *as == 0 || (*local == 0) != (*foreign == 0) || (*local == 0 && stages.type == BSON_MISSING))
        doc_fail(context, DOC_FAILED_TO_PARSE, "$lookup needs from, as, and localField and foreignField or a pipeline");
    doc_check_path(context, as);
    if (*local == '$' || *foreign == '$')
        doc_fail(context, DOC_BAD_VALUE, "the fields of $lookup are written without '$'");
    if (stages.type != BSON_MISSING) pipeline_check(context, stages);
    bool only_joins = stages.type == BSON_MISSING && definitions.type == BSON_MISSING;
    if (only_joins && stage->source != NULL && stage->input.count > 1 && doc_ok(context) &&
        look_up_together(stage, from, local, foreign, as))
        return;
    stages = pipeline_match_early(context, stages);
    mark_output(stage);
    for (size_t i = 0; stage->source != NULL && has_input(stage, i); i++) {
        struct bson document = stage->input.entries[i].value;
        struct arena_mark mark = arena_mark(&context->arena);
        context->variables = expression_bind(context, definitions, document, outer);
        /* A leading $match is applied while the other collection is read. */
        struct filter *filter = filter_parse(context, bson_get(bson_first(stages).value, "$match"));
        if (*local != 0) filter_add_among(context, filter, foreign, join_values(context, document, local));
        struct spool *matches = spool_new(context, 0);
        struct pipeline_stream *inner = pipeline_stream_new(context, stages, stage->source, matches);
        stage->source->each(stage->source->ctx, from, filter, pipeline_stream_add, inner);
        pipeline_stream_finish(inner);
        context->variables = outer;
        arena_release(&context->arena, mark);
        emit_matches(stage, document, as, matches);
    }
}

static void run_graph_lookup(struct stage *stage)
{
    graph_lookup_check(stage->context, stage->operand);
    mark_output(stage);
    for (size_t i = 0; stage->source != NULL && has_input(stage, i); i++) {
        emit_new(stage, graph_lookup(stage->context, stage->source, stage->operand, stage->input.entries[i].value));
        pass_on(stage);
    }
}

static void run_redact(struct stage *stage)
{
    expression_check(stage->context, stage->operand);
    for (size_t i = 0; has_input(stage, i); i++) {
        struct bson kept = redact(stage->context, stage->operand, stage->input.entries[i].value);
        if (kept.type != BSON_MISSING) doc_list_add(stage->context, &stage->output, kept);
    }
}

static void check_sample(struct stage *stage)
{
    doc_check_fields(stage->context, stage->operand, stage->name, "size");
    if (doc_size(stage->context, bson_get(stage->operand, "size"), "the size of $sample") == 0)
        doc_fail(stage->context, DOC_BAD_VALUE, "$sample needs a size above 0");
}

static void check_union(struct stage *stage)
{
    struct bson stages = bson_get(stage->operand, "pipeline");
    if (stage->operand.type == BSON_STRING ||
        !doc_check_fields(stage->context, stage->operand, stage->name, "coll pipeline"))
        return;
    if (stages.type != BSON_MISSING) pipeline_check_whole(stage->context, stages);
    if (*bson_text(bson_get(stage->operand, "coll")) == 0 && doc_path_get(stages, "0.$documents").type == BSON_MISSING)
        doc_fail(stage->context, DOC_FAILED_TO_PARSE,
                 "$unionWith needs coll, or a pipeline that begins with $documents");
}

static void check_window_fields(struct stage *stage) { window_check(stage->context, stage->operand); }

static void check_buckets(struct stage *stage) { bucket_auto_check(stage->context, stage->operand); }

static void refuse_place(struct stage *stage)
{
    doc_fail(stage->context, DOC_BAD_VALUE, "%s can only be the %s stage of a command's pipeline", stage->name,
             doc_name_in(stage->name, "$out $merge") ? "final" : "first");
}

static void check_facet(struct stage *stage)
{
    doc_expect(stage->context, stage->operand, BSON_DOCUMENT, stage->name);
    for (struct bson_field facet = bson_fields(stage->operand); bson_next(&facet) && doc_poll(stage->context);)
        pipeline_check(stage->context, facet.value);
}

/* A stage that runs on batches checks its operand as it does, also with no input. The others run as sinks. */
static const struct {
    const char *names;
    void (*run)(struct stage *stage);
} stage_kinds[] = {
    {"$match", run_match},
    {"$project $set $addFields $unset", run_project},
    {"$replaceRoot $replaceWith", run_replace},
    {OPLOG_UPDATE_STAGE, run_oplog_update},
    {"$skip $limit", run_window},
    {"$unwind", run_unwind},
    {"$lookup", run_lookup},
    {"$sort", check_sort},
    {"$count", check_count},
    {"$group $sortByCount $bucket", check_group},
    {"$graphLookup", run_graph_lookup},
    {"$redact", run_redact},
    {"$sample", check_sample},
    {"$unionWith", check_union},
    {"$setWindowFields", check_window_fields},
    {"$bucketAuto", check_buckets},
    {"$out $merge $geoNear $documents $collStats $indexStats $currentOp", refuse_place},
    {"$facet", check_facet},
};

static struct stage stage_of(struct doc_context *context, struct bson element, const struct pipeline_source *source)
{
    struct bson_field named = bson_first(element);
    return (struct stage){context, source, named.name, named.value};
}

static void (*runner_of(const char *name))(struct stage *stage)
{
    for (size_t kind = 0; kind < ARRAY_COUNT(stage_kinds); kind++)
        if (doc_name_in(name, stage_kinds[kind].names)) return stage_kinds[kind].run;
    return NULL;
}

void pipeline_check(struct doc_context *context, struct bson stages)
{
    doc_expect(context, stages, BSON_ARRAY, "a pipeline");
    if (bson_count(stages) > STAGES_MAX)
        doc_fail(context, DOC_BAD_VALUE, "a pipeline has at most %d stages", STAGES_MAX);
    for (struct bson_field element = bson_fields(stages); bson_next(&element) && doc_poll(context);) {
        struct stage stage = stage_of(context, element.value, NULL);
        void (*run)(struct stage * stage) = runner_of(stage.name);
        if (run == NULL) pipeline_refuse_stage(context, stage.name);
        else if (bson_first(element.value).rest.n != 0)
            doc_fail(context, DOC_BAD_VALUE, "%s must be its stage's only field", stage.name);
        else run(&stage);
    }
}

void pipeline_check_whole(struct doc_context *context, struct bson stages)
{
    struct bson_field element = bson_first(stages), first = bson_first(element.value);
    if (stages.type != BSON_ARRAY || !doc_name_in(first.name, "$geoNear $documents") || first.rest.n != 0) {
        pipeline_check(context, stages);
        return;
    }
    if (strcmp(first.name, "$documents") == 0) {
        expression_check(context, first.value);
    } else {
        doc_check_fields(
            context, first.value, first.name,
            "near distanceField spherical minDistance maxDistance query distanceMultiplier includeLocs key uniqueDocs");
        expression_check(context, bson_get(first.value, "near"));
        for (struct bson_field option = bson_fields(first.value); bson_next(&option);)
            if (doc_name_in(option.name, "distanceField includeLocs key"))
                doc_check_path(context, bson_text(option.value));
    }
    struct doc_builder rest = doc_begin(context, BSON_ARRAY);
    while (bson_next(&element)) doc_put(&rest, "", element.value);
    pipeline_check(context, doc_end(&rest));
}

struct bson pipeline_apply(struct doc_context *context, struct bson stages, struct bson document)
{
    for (struct bson_field element = bson_fields(stages); bson_next(&element) && doc_poll(context);) {
        struct stage stage = stage_of(context, element.value, NULL);
        doc_list_add(context, &stage.input, document);
        runner_of(stage.name)(&stage);
        if (doc_ok(context)) document = stage.output.entries[0].value;
    }
    return document;
}

/* ---- streams ---- */

#define SINK_STAGES "$sort $group $count $facet $unionWith $setWindowFields $bucketAuto"

enum sink_kind {
    SINK_RESULTS,
    SINK_BUFFER,
    SINK_SORT,
    SINK_GROUPS,
    SINK_COUNT,
    SINK_FACETS,
    SINK_UNION,
    SINK_WINDOWS,
    SINK_BUCKETS
};

struct facet {
    const char *name;
    struct pipeline_stream *stream;
    struct spool *results;
};

struct sink {
    enum sink_kind kind;
    struct bson operand;
    struct spool *spool;       /* of the kinds that keep documents */
    struct grouping *grouping; /* of SINK_GROUPS */
    size_t count;              /* of the documents, or of the facets */
    struct facet *facets;
};

struct pipeline_stream {
    struct doc_context *context;
    struct stage *stages;
    size_t stage_count;
    struct spool *results;
    size_t first, end; /* the stages of this segment that run on batches; the one at `end` is the sink */
    struct sink sink;
    bool is_satisfied;               /* a $limit of this segment takes no more */
    struct doc_context batch_memory; /* only its arena is used */
    struct doc_list batch;
};

/* How many of a sort's first documents the stages after it can use; 0: all. */
static size_t wanted_after(const struct pipeline_stream *stream, size_t position)
{
    size_t wanted = 0;
    for (const struct stage *stage = &stream->stages[position + 1]; stage < stream->stages + stream->stage_count;
         stage++) {
        if (!doc_name_in(stage->name, "$skip $limit $project $set $addFields $unset $replaceRoot $replaceWith")) break;
        if (!doc_name_in(stage->name, "$skip $limit")) continue;
        if (__builtin_add_overflow(wanted, doc_size(stream->context, stage->operand, stage->name), &wanted)) break;
        if (strcmp(stage->name, "$limit") == 0) return wanted;
    }
    return 0;
}

static struct sink facets_sink(struct doc_context *context, const struct stage *stage)
{
    struct sink sink = {SINK_FACETS, .facets = ARENA_ARRAY(&context->arena, struct facet, bson_count(stage->operand))};
    for (struct bson_field field = bson_fields(stage->operand); bson_next(&field) && doc_poll(context);) {
        struct spool *results = spool_new(context, 0);
        sink.facets[sink.count++] = (struct facet){
            field.name, pipeline_stream_new(context, field.value, stage->source, results), results};
    }
    return sink;
}

static struct sink sink_at(struct pipeline_stream *stream, size_t position)
{
    struct doc_context *context = stream->context;
    if (position == stream->stage_count) return (struct sink){SINK_RESULTS, .spool = stream->results};
    const struct stage *stage = &stream->stages[position];
    if (strcmp(stage->name, "$sort") == 0)
        return (struct sink){SINK_SORT, stage->operand, spool_new(context, wanted_after(stream, position))};
    if (strcmp(stage->name, "$group") == 0)
        return (struct sink){SINK_GROUPS, .grouping = grouping_new(context, stage->operand)};
    if (strcmp(stage->name, "$count") == 0) return (struct sink){SINK_COUNT, stage->operand};
    if (strcmp(stage->name, "$facet") == 0) return facets_sink(context, stage);
    enum sink_kind kind = strcmp(stage->name, "$unionWith") == 0         ? SINK_UNION
                          : strcmp(stage->name, "$setWindowFields") == 0 ? SINK_WINDOWS
                          : strcmp(stage->name, "$bucketAuto") == 0      ? SINK_BUCKETS
                                                                         : SINK_BUFFER;
    return (struct sink){kind, stage->operand, spool_new(context, 0)};
}

static void begin_segment(struct pipeline_stream *stream, size_t first, bool in_scan)
{
    const char *sinks = in_scan ? SINK_STAGES " $lookup $graphLookup" : SINK_STAGES;
    stream->first = stream->end = first;
    while (stream->end < stream->stage_count && !doc_name_in(stream->stages[stream->end].name, sinks)) stream->end++;
    stream->sink = sink_at(stream, stream->end);
    stream->is_satisfied = false;
}

/* Whether the stage only unwinds the array that the $lookup before it makes. */
static bool unwinds_lookup(const struct stage *lookup, const struct stage *stage)
{
    if (strcmp(lookup->name, "$lookup") != 0 || lookup->unwind.type != BSON_MISSING ||
        strcmp(stage->name, "$unwind") != 0)
        return false;
    struct bson path = stage->operand.type == BSON_STRING ? stage->operand : bson_get(stage->operand, "path");
    return bson_get(stage->operand, "includeArrayIndex").type == BSON_MISSING &&
           strcmp(bson_text(path) + 1, bson_text(bson_get(lookup->operand, "as"))) == 0;
}

struct pipeline_stream *pipeline_stream_new(struct doc_context *context, struct bson stages,
                                            const struct pipeline_source *source, struct spool *results)
{
    struct pipeline_stream *stream = ARENA_NEW(&context->arena, struct pipeline_stream);
    struct stage *all = ARENA_ARRAY(&context->arena, struct stage, 2 * bson_count(stages));
    size_t count = 0;
    for (struct bson_field element = bson_fields(stages); doc_ok(context) && bson_next(&element);) {
        struct stage stage = stage_of(context, element.value, source);
        if (strcmp(stage.name, "$sortByCount") == 0) {
            all[count++] = (struct stage){context, source, "$group", counting_group(context, stage.operand)};
            all[count++] = (struct stage){context, source, "$sort", doc_of(context, "count", doc_integer(context, -1))};
        } else if (strcmp(stage.name, "$bucket") == 0) {
            all[count++] = (struct stage){context, source, "$group", group_fields(&stage)};
        } else if (strcmp(stage.name, "$sample") == 0) {
            all[count++] = (struct stage){
                context, source, "$sort",
                doc_path_set(context, BSON_EMPTY, "random.$meta", doc_string(context, BYTES_LIT("randVal")))};
            all[count++] = (struct stage){context, source, "$limit", bson_get(stage.operand, "size")};
        } else if (count != 0 && unwinds_lookup(&all[count - 1], &stage)) {
            all[count - 1].unwind = stage.operand;
        } else {
            all[count++] = stage;
        }
    }
    *stream = (struct pipeline_stream){context, all, count, results};
    begin_segment(stream, 0, true);
    return stream;
}

static void sink_add(struct doc_context *context, struct sink *sink, struct doc_list documents)
{
    for (size_t i = 0; sink->kind == SINK_FACETS && i < sink->count && doc_poll(context); i++) {
        struct arena_mark mark = arena_mark(&context->arena);
        if (!sink->facets[i].stream->is_satisfied) stream_feed(sink->facets[i].stream, 0, documents);
        arena_release(&context->arena, mark);
    }
    for (size_t i = 0; sink->kind != SINK_FACETS && i < documents.count && doc_poll(context); i++) {
        struct bson document = documents.entries[i].value;
        sink->count++;
        if (sink->kind == SINK_GROUPS) grouping_add(sink->grouping, document);
        else if (sink->kind == SINK_SORT) sort_add(context, sink->spool, sink->operand, document);
        else if (sink->kind == SINK_WINDOWS)
            spool_add(context, sink->spool, window_key(context, sink->operand, document), document.data);
        else if (sink->kind == SINK_BUCKETS)
            spool_add(context, sink->spool, bucket_auto_key(context, sink->operand, document), document.data);
        else if (sink->kind != SINK_COUNT) spool_add(context, sink->spool, (struct bytes){0}, document.data);
    }
}

/* Passes documents through the segment's stages from this position on, and into the sink. */
static void stream_feed(struct pipeline_stream *stream, size_t position, struct doc_list documents)
{
    struct doc_context *context = stream->context;
    for (; position < stream->end && documents.count != 0 && doc_poll(context); position++) {
        struct stage stage = stream->stages[position];
        stage.stream = stream;
        stage.position = position;
        stage.input = documents;
        runner_of(stage.name)(&stage);
        size_t seen = stream->stages[position].seen += documents.count;
        if (strcmp(stage.name, "$limit") == 0 && seen >= doc_size(context, stage.operand, stage.name))
            stream->is_satisfied = true;
        documents = stage.output;
    }
    sink_add(context, &stream->sink, documents);
}

static void run_batch(struct pipeline_stream *stream)
{
    struct arena_mark mark = arena_mark(&stream->context->arena);
    stream_feed(stream, stream->first, stream->batch);
    arena_release(&stream->context->arena, mark);
    arena_deinit(&stream->batch_memory.arena);
    stream->batch = (struct doc_list){0};
}

bool pipeline_stream_add(void *ctx, struct bson document)
{
    struct pipeline_stream *stream = ctx;
    doc_list_add(&stream->batch_memory, &stream->batch, doc_copy(&stream->batch_memory, document));
    if (stream->batch_memory.arena.bytes >= BATCH_BYTES) run_batch(stream);
    return !stream->is_satisfied && doc_ok(stream->context);
}

/* For a document that a sink has built. */
static bool add_built(void *ctx, struct bson document)
{
    struct pipeline_stream *stream = ctx;
    return check_depth(stream->context, stream->stages[stream->first - 1].name, document) &&
           pipeline_stream_add(stream, document);
}

static struct bson finish_facets(struct doc_context *context, const struct sink *sink)
{
    struct doc_builder facets = doc_begin(context, BSON_DOCUMENT);
    for (const struct facet *facet = sink->facets; facet < sink->facets + sink->count; facet++) {
        pipeline_stream_finish(facet->stream);
        doc_put(&facets, facet->name, array_of_spool(context, facet->results));
    }
    return doc_end(&facets);
}

/* The other collection's documents follow those of the sink. */
static void add_other_collection(const struct stage *stage, struct spool *spool)
{
    struct bson stages = bson_get(stage->operand, "pipeline");
    const char *name = bson_text(stage->operand.type == BSON_STRING ? stage->operand
                                                                    : bson_get(stage->operand, "coll"));
    if (stage->source != NULL) stage->source->run(stage->source->ctx, name, stages, spool);
}

/* Gives the output of the segment before to the stream, and frees that sink. */
static void drain(struct pipeline_stream *stream, struct sink sink)
{
    struct doc_context *context = stream->context;
    struct arena_mark mark = arena_mark(&context->arena);
    if (sink.kind == SINK_UNION) add_other_collection(&stream->stages[stream->first - 1], sink.spool);
    if (sink.kind == SINK_GROUPS) grouping_finish(sink.grouping, add_built, stream);
    else if (sink.kind == SINK_WINDOWS) window_drain(context, sink.operand, sink.spool, add_built, stream);
    else if (sink.kind == SINK_BUCKETS)
        bucket_auto_drain(context, sink.operand, sink.spool, sink.count, add_built, stream);
    else if (sink.kind == SINK_FACETS) add_built(stream, finish_facets(context, &sink));
    else if (sink.kind != SINK_COUNT) spool_drain(context, sink.spool, pipeline_stream_add, stream);
    else if (sink.count != 0)
        add_built(stream, doc_of(context, bson_text(sink.operand), doc_integer(context, (int64_t)sink.count)));
    arena_release(&context->arena, mark);
}

void pipeline_stream_finish(struct pipeline_stream *stream)
{
    for (run_batch(stream); stream->sink.kind != SINK_RESULTS; run_batch(stream)) {
        struct sink full = stream->sink;
        begin_segment(stream, full.kind == SINK_BUFFER ? stream->end : stream->end + 1, false);
        drain(stream, full);
    }
}

void pipeline_refuse_stage(struct doc_context *context, const char *name)
{
    static const char mongodb_stages[] =
        "$changeStream $changeStreamSplitLargeEvent $collStats $currentOp $densify $documents $fill $geoNear $indexStats "
        "$listLocalSessions $listSampledQueries $listSearchIndexes $listSessions $merge $out $planCacheStats "
        "$querySettings $queryStats $rankFusion $search $searchMeta $shardedDataDistribution $vectorSearch";
    if (doc_name_in(name, mongodb_stages)) doc_unsupported(context, "pipeline stage", name);
    else if (runner_of(name) == NULL)
        doc_fail(context, DOC_UNKNOWN_STAGE, "Unrecognized pipeline stage name: '%s'%s", name, doc_lacking(name));
}
