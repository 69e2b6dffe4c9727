/* pipeline.c - aggregation stages. Each takes a whole list of documents and gives a new one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/document/language.h"

enum { STAGES_MAX = 1000 };

struct stage {
    struct doc_context *context;
    const struct pipeline_source *source;
    const char *name;
    struct bson operand;
    struct doc_list input, output;
};

/* Each stage can nest its input deeper, so the depth is checked after each. */
static void emit_new(struct stage *stage, struct bson document)
{
    if (!doc_expect(stage->context, document, BSON_DOCUMENT, "the result of a stage")) return;
    if (!bson_check(document.data, BSON_DEPTH_MAX))
        doc_fail(stage->context, DOC_BAD_VALUE, "%s makes a document nested deeper than %d levels", stage->name,
                 BSON_DEPTH_MAX);
    doc_list_add(stage->context, &stage->output, document);
}

static bool has_input(const struct stage *stage, size_t index)
{
    return index < stage->input.count && doc_poll(stage->context);
}

static void run_match(struct stage *stage)
{
    doc_expect(stage->context, stage->operand, BSON_DOCUMENT, stage->name);
    const struct filter *filter = filter_parse(stage->context, stage->operand);
    for (size_t i = 0; has_input(stage, i); i++)
        if (filter_match(stage->context, filter, stage->input.entries[i].value, NULL))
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

static void run_sort(struct stage *stage)
{
    if (sort_check(stage->context, stage->operand)) sort_list(stage->context, stage->operand, &stage->input);
    stage->output = stage->input;
}

static void run_window(struct stage *stage)
{
    size_t count = doc_size(stage->context, stage->operand, stage->name);
    bool skips = strcmp(stage->name, "$skip") == 0;
    if (!skips && count == 0) doc_fail(stage->context, DOC_BAD_VALUE, "the limit must be positive");
    for (size_t i = skips ? count : 0; has_input(stage, i) && (skips || i < count); i++)
        doc_list_add(stage->context, &stage->output, stage->input.entries[i].value);
}

static void run_count(struct stage *stage)
{
    struct doc_context *context = stage->context;
    if (doc_check_path(context, bson_text(stage->operand)) && stage->input.count != 0)
        emit_new(stage, doc_of(context, bson_text(stage->operand), doc_integer(context, (int64_t)stage->input.count)));
}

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
    for (size_t i = 0; has_input(stage, i); i++) {
        struct bson document = stage->input.entries[i].value, value = doc_path_get(document, path);
        int64_t index = 0;
        for (struct bson_field element = bson_fields(value);
             value.type == BSON_ARRAY && bson_next(&element) && doc_poll(context); index++) {
            struct bson one = doc_path_set(context, document, path, element.value);
            if (*index_path != 0) one = doc_path_set(context, one, index_path, doc_wide(context, BSON_INT64, index));
            emit_new(stage, one);
        }
        bool empty = bson_is_nullish(value) || value.type == BSON_ARRAY;
        if (index != 0 || (empty && !bson_is_true(bson_get(options, "preserveNullAndEmptyArrays")))) continue;
        if (value.type == BSON_ARRAY) document = doc_path_set(context, document, path, BSON_NONE);
        emit_new(stage, *index_path != 0 ? doc_path_set(context, document, index_path, BSON_NULL_VALUE) : document);
    }
}

static void check_group(struct doc_context *context, struct bson fields)
{
    if (bson_get(fields, "_id").type == BSON_MISSING) doc_fail(context, DOC_BAD_VALUE, "$group must have an _id");
    for (struct bson_field field = bson_fields(fields); bson_next(&field) && doc_poll(context);) {
        bool is_id = strcmp(field.name, "_id") == 0;
        struct bson_field accumulator = bson_first(field.value);
        if (!is_id && (!doc_name_in(accumulator.name, ACCUMULATORS) || accumulator.rest.n != 0))
            doc_unsupported(context, "accumulator", accumulator.name);
        expression_check(context, is_id ? field.value : accumulator.value);
    }
}

static void emit_group(struct stage *stage, const struct doc_entry *members, size_t count)
{
    struct doc_context *context = stage->context;
    struct doc_builder group = doc_begin(context, BSON_DOCUMENT);
    doc_put(&group, "_id",
            bson_or_null(expression_run(context, bson_get(stage->operand, "_id"), members[0].value, NULL)));
    struct doc_list values = {ARENA_ARRAY(&context->arena, struct doc_entry, count), count};
    for (struct bson_field field = bson_fields(stage->operand); bson_next(&field) && doc_poll(context);) {
        if (strcmp(field.name, "_id") == 0) continue;
        struct bson_field accumulator = bson_first(field.value);
        for (size_t i = 0; i < count && doc_poll(context); i++)
            values.entries[i].value = expression_run(context, accumulator.value, members[i].value, NULL);
        doc_put(&group, field.name, expression_accumulate(context, accumulator.name, values));
    }
    emit_new(stage, doc_end(&group));
}

static void run_group(struct stage *stage)
{
    struct doc_context *context = stage->context;
    struct doc_entry *entries = stage->input.entries;
    check_group(context, stage->operand);
    for (size_t i = 0; has_input(stage, i); i++)
        entries[i].key = doc_key(
            context, bson_or_null(expression_run(context, bson_get(stage->operand, "_id"), entries[i].value, NULL)));
    if (doc_ok(context)) doc_list_sort(&stage->input);
    for (size_t first = 0, end = 0; has_input(stage, first); first = end) {
        while (end < stage->input.count && bytes_equal(entries[end].key, entries[first].key)) end++;
        emit_group(stage, entries + first, end - first);
    }
}

static void run_sort_by_count(struct stage *stage)
{
    struct doc_context *context = stage->context;
    struct doc_builder group = doc_begin(context, BSON_DOCUMENT);
    doc_put(&group, "_id", stage->operand);
    doc_put(&group, "count", doc_of(context, "$count", BSON_EMPTY));
    stage->operand = doc_end(&group);
    run_group(stage);
    if (doc_ok(context)) sort_list(context, doc_of(context, "count", doc_integer(context, -1)), &stage->output);
}

/* The array of values by which a document is joined. One that has none is joined by null. */
static struct bson local_values(struct doc_context *context, struct bson document, const char *path)
{
    struct doc_list values = doc_path_values(context, document, path);
    struct doc_builder array = doc_begin(context, BSON_ARRAY);
    for (size_t i = 0; i < values.count; i++) {
        struct bson value = values.entries[i].value;
        if (value.type != BSON_ARRAY) doc_put(&array, "", value);
        else
            for (struct bson_field element = bson_fields(value); bson_next(&element);)
                doc_put(&array, "", element.value);
    }
    if (array.count == 0) doc_put(&array, "", BSON_NULL_VALUE);
    return doc_end(&array);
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
    if (stages.type != BSON_MISSING) pipeline_run(context, stages, (struct doc_list){0}, stage->source);
    for (size_t i = 0; stage->source != NULL && has_input(stage, i); i++) {
        struct bson document = stage->input.entries[i].value;
        context->variables = expression_bind(context, definitions, document, outer);
        /* A leading $match is applied while the other collection is read. */
        struct filter *filter = filter_parse(context, bson_get(bson_first(stages).value, "$match"));
        if (*local != 0) filter_add_among(context, filter, foreign, local_values(context, document, local));
        struct doc_list found = stage->source->find(stage->source->ctx, from, filter);
        if (stages.type != BSON_MISSING) found = pipeline_run(context, stages, found, stage->source);
        context->variables = outer;
        emit_new(stage, doc_path_set(context, document, as, doc_array_of(context, found)));
    }
}

static void run_facet(struct stage *stage)
{
    struct doc_context *context = stage->context;
    struct doc_builder facets = doc_begin(context, BSON_DOCUMENT);
    doc_expect(context, stage->operand, BSON_DOCUMENT, stage->name);
    for (struct bson_field facet = bson_fields(stage->operand); bson_next(&facet) && doc_poll(context);) {
        struct doc_list copy = stage->input; /* stages sort their input in place */
        copy.entries = arena_copy(&context->arena, copy.entries, copy.count * sizeof *copy.entries);
        doc_put(&facets, facet.name, doc_array_of(context, pipeline_run(context, facet.value, copy, stage->source)));
    }
    emit_new(stage, doc_end(&facets));
}

static const struct {
    const char *names;
    void (*run)(struct stage *stage);
} stage_kinds[] = {
    {"$match", run_match},
    {"$project $set $addFields $unset", run_project},
    {"$replaceRoot $replaceWith", run_replace},
    {"$sort", run_sort},
    {"$skip $limit", run_window},
    {"$count", run_count},
    {"$unwind", run_unwind},
    {"$group", run_group},
    {"$sortByCount", run_sort_by_count},
    {"$lookup", run_lookup},
    {"$facet", run_facet},
};

struct doc_list pipeline_run(struct doc_context *context, struct bson stages, struct doc_list documents,
                             const struct pipeline_source *source)
{
    doc_expect(context, stages, BSON_ARRAY, "a pipeline");
    if (bson_count(stages) > STAGES_MAX)
        doc_fail(context, DOC_BAD_VALUE, "a pipeline has at most %d stages", STAGES_MAX);
    for (struct bson_field element = bson_fields(stages); bson_next(&element) && doc_poll(context);) {
        struct bson_field named = bson_first(element.value);
        struct stage stage = {context, source, named.name, named.value, documents};
        size_t kind = 0;
        while (kind < ARRAY_COUNT(stage_kinds) && !doc_name_in(named.name, stage_kinds[kind].names)) kind++;
        if (kind == ARRAY_COUNT(stage_kinds)) doc_unsupported(context, "pipeline stage", named.name);
        else if (named.rest.n != 0) doc_fail(context, DOC_BAD_VALUE, "%s must be its stage's only field", named.name);
        else stage_kinds[kind].run(&stage);
        documents = stage.output;
    }
    return doc_ok(context) ? documents : (struct doc_list){0};
}
