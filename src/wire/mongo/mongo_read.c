/* mongo_read.c - aggregate, count, distinct and explain.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "query/document/spool.h"
#include "wire/mongo/mongo_internal.h"

/* ---- count ---- */

static bool count_one(void *ctx, struct bson document)
{
    ++*(size_t *)ctx;
    return true;
}

static size_t count_matches(struct collection *collection, const struct filter *filter)
{
    size_t count = 0;
    collection_scan(collection, filter, NULL, count_one, &count);
    return count;
}

static void read_count(struct mongo_command *command, void *ctx)
{
    const struct filter *filter = filter_parse(&command->context, command_field(command, "query"));
    *(size_t *)ctx = count_matches(mongo_open_target(command, false), filter);
}

void mongo_count(struct mongo_command *command)
{
    size_t count = 0, skip = doc_size(&command->context, command_field(command, "skip"), "skip");
    size_t limit = doc_size(&command->context, command_field(command, "limit"), "limit");
    mongo_atomically(command, read_count, &count);
    count -= MIN(count, skip);
    doc_put_integer(&command->reply, "n", (int64_t)(limit != 0 ? MIN(count, limit) : count));
}

/* ---- aggregate ---- */

struct opened {
    struct collection *collection;
    struct opened *next;
};

struct lookup {
    struct mongo_command *command;
    struct opened *opened;
    struct arena memory; /* of those, since a stream releases the context's after each batch */
};

static struct collection *open_once(struct lookup *lookup, const char *name)
{
    struct mongo_command *command = lookup->command;
    for (struct opened *opened = lookup->opened; opened != NULL; opened = opened->next)
        if (strcmp(opened->collection->name, name) == 0) return opened->collection;
    struct arena of_command = command->context.arena;
    command->context.arena = lookup->memory;
    struct opened *opened = ARENA_NEW(&command->context.arena, struct opened);
    *opened = (struct opened){
        collection_open(&command->context, command->table, command->message.database, name, false), lookup->opened};
    lookup->opened = opened;
    lookup->memory = command->context.arena;
    command->context.arena = of_command;
    return opened->collection;
}

static void look_up(void *ctx, const char *name, const struct filter *filter,
                    bool (*visit)(void *ctx, struct bson document), void *visit_ctx)
{
    collection_each(open_once(ctx, name), (struct selection){filter}, visit, visit_ctx);
}

/* Whether the stage is {$group: {_id: NUMBER, NAME: {$sum: 1}}}, which drivers send to count documents. */
static bool is_counting_group(struct bson stage, struct bson_field *out_count)
{
    struct bson group = bson_get(stage, "$group");
    *out_count = bson_first(group);
    if (strcmp(out_count->name, "_id") != 0 || !bson_is_number(out_count->value) || !bson_next(out_count)) return false;
    struct bson addend = bson_get(out_count->value, "$sum");
    return out_count->rest.n == 0 && addend.type == BSON_INT32 && bson_number(addend) == 1;
}

/* The operand of the next stage if it has this name, and then moves past it. */
static struct bson take_stage(struct bson_field *stages, const char *name)
{
    struct bson_field ahead = *stages;
    struct bson operand = bson_next(&ahead) ? bson_get(ahead.value, name) : BSON_NONE;
    if (operand.type != BSON_MISSING) *stages = ahead;
    return operand;
}

/* The leading stages that can be done while the collection is read. */
static struct selection take_selection(struct doc_context *context, struct bson_field *stages)
{
    struct selection selection = {filter_parse(context, take_stage(stages, "$match"))};
    selection.order = take_stage(stages, "$sort");
    selection.skip = doc_size(context, take_stage(stages, "$skip"), "$skip");
    selection.limit = doc_size(context, take_stage(stages, "$limit"), "$limit");
    sort_check(context, selection.order);
    return selection;
}

static void read_aggregate(struct mongo_command *command, struct spool *results)
{
    struct doc_context *context = &command->context;
    struct bson_field stages = bson_fields(command_field(command, "pipeline")), counted;
    struct selection selection = take_selection(context, &stages);
    struct doc_builder rest = doc_begin(context, BSON_ARRAY);
    while (bson_next(&stages)) doc_put(&rest, "", stages.value);
    struct collection *collection = mongo_open_target(command, false);
    struct bson only = rest.count == 1 ? bson_first(doc_end(&rest)).value : BSON_NONE;
    if (selection.skip == 0 && selection.limit == 0 && is_counting_group(only, &counted)) {
        size_t count = count_matches(collection, selection.filter);
        struct doc_builder group = doc_begin(context, BSON_DOCUMENT);
        doc_put(&group, "_id", doc_path_get(only, "$group._id"));
        doc_put_integer(&group, counted.name, (int64_t)count);
        if (count != 0) spool_add(context, results, (struct bytes){0}, doc_end(&group).data);
        return;
    }
    struct error err;
    if (rest.count != 0 && !command->reads_nearby) /* a $lookup must see the same moment */
        doc_check_status(context, txn_snapshot(context->session, &command->table, 1, &err), &err);
    struct lookup lookup = {command};
    struct pipeline_source source = {look_up, &lookup};
    struct pipeline_stream *stream = pipeline_stream_new(context, doc_end(&rest), &source, results);
    collection_each(collection, selection, pipeline_stream_add, stream);
    pipeline_stream_finish(stream);
    arena_deinit(&lookup.memory);
}

void mongo_aggregate(struct mongo_command *command)
{
    pipeline_check(&command->context, command_field(command, "pipeline"));
    mongo_reply_read(command, read_aggregate, bson_get(command_field(command, "cursor"), "batchSize"));
}

/* ---- distinct ---- */

struct distinct {
    struct doc_context *context;
    const char *path;
    struct map seen; /* by the hash of a value; a collision only leaves a duplicate for the final sort */
    struct doc_list values;
};

static void add_distinct(struct distinct *distinct, struct bson value)
{
    struct doc_context *context = distinct->context;
    struct bson *known = map_get(&distinct->seen, hash64(value.data, value.type));
    if (value.type == BSON_MISSING || (known != NULL && bson_compare(*known, value) == 0)) return;
    value = doc_copy(context, value);
    doc_list_add(context, &distinct->values, value);
    map_set(&distinct->seen, hash64(value.data, value.type), arena_copy(&context->arena, &value, sizeof value));
}

static bool visit_distinct(void *ctx, struct bson document)
{
    struct distinct *distinct = ctx;
    struct doc_context scratch = {0};
    struct doc_list values = doc_path_values(&scratch, document, distinct->path);
    if (!doc_ok(&scratch)) doc_fail(distinct->context, scratch.code, "%s", scratch.message);
    for (size_t i = 0; i < values.count; i++) {
        if (values.entries[i].value.type != BSON_ARRAY) add_distinct(distinct, values.entries[i].value);
        else
            for (struct bson_field element = bson_fields(values.entries[i].value); bson_next(&element);)
                add_distinct(distinct, element.value);
    }
    arena_deinit(&scratch.arena);
    return true;
}

static void read_distinct(struct mongo_command *command, void *ctx)
{
    struct distinct distinct = {&command->context, bson_text(command_field(command, "key"))};
    const struct filter *filter = filter_parse(&command->context, command_field(command, "query"));
    doc_check_path(&command->context, distinct.path);
    collection_scan(mongo_open_target(command, false), filter, NULL, visit_distinct, &distinct);
    map_deinit(&distinct.seen);
    *(struct doc_list *)ctx = doc_set_of(&command->context, distinct.values);
}

void mongo_distinct(struct mongo_command *command)
{
    struct doc_list values = {0};
    if (mongo_atomically(command, read_distinct, &values))
        doc_put(&command->reply, "values", doc_array_of(&command->context, values));
}

/* ---- explain ---- */

static struct selection explained_selection(struct doc_context *context, struct bson explained)
{
    const char *name = bson_first(explained).name;
    struct bson_field stages = bson_fields(bson_get(explained, "pipeline"));
    if (strcmp(name, "find") == 0) return mongo_selection_of(context, explained);
    if (strcmp(name, "aggregate") == 0) return take_selection(context, &stages);
    if (doc_name_in(name, "update delete"))
        return (struct selection){
            filter_parse(context, doc_path_get(explained, name[0] == 'u' ? "updates.0.q" : "deletes.0.q"))};
    if (!doc_name_in(name, "count distinct findAndModify")) doc_unsupported(context, "explain of", name);
    sort_check(context, bson_get(explained, "sort"));
    return (struct selection){filter_parse(context, bson_get(explained, "query")), bson_get(explained, "sort"),
                              .limit = name[0] == 'f'};
}

static struct bson plan_stage(struct doc_context *context, const char *name, struct bson input)
{
    struct doc_builder stage = doc_begin(context, BSON_DOCUMENT);
    doc_put_text(&stage, "stage", name);
    doc_put(&stage, input.type == BSON_ARRAY ? "inputStages" : "inputStage", input);
    return doc_end(&stage);
}

struct explanation {
    struct bson plan, statistics;
};

/* Reads what the command would select. A write is not made. */
static struct bson measure_selection(struct mongo_command *command, struct collection *collection,
                                     struct selection selection, struct bson plan)
{
    struct doc_builder statistics = doc_begin(&command->context, BSON_DOCUMENT);
    uint64_t began_ns = env_now_ns(command->server->env);
    size_t count = 0;
    collection_each(collection, selection, count_one, &count);
    doc_put(&statistics, "executionSuccess", bson_bool(true));
    doc_put_integer(&statistics, "nReturned", (int64_t)count);
    doc_put_integer(&statistics, "executionTimeMillis",
                    (int64_t)((env_now_ns(command->server->env) - began_ns) / NS_PER_MS));
    doc_put_integer(&statistics, "totalKeysExamined", (int64_t)collection->keys_examined);
    doc_put_integer(&statistics, "totalDocsExamined", (int64_t)collection->documents_examined);
    doc_put(&statistics, "executionStages",
            doc_path_set(&command->context, plan, "nReturned", doc_integer(&command->context, (int64_t)count)));
    if (strcmp(bson_text(command_field(command, "verbosity")), "executionStats") != 0)
        doc_put(&statistics, "allPlansExecution", doc_array_of(&command->context, (struct doc_list){0}));
    return doc_end(&statistics);
}

static void read_plan(struct mongo_command *command, void *ctx)
{
    struct doc_context *context = &command->context;
    struct explanation *explanation = ctx;
    struct bson explained = command_field(command, "explain"), *plan = &explanation->plan;
    struct selection selection = explained_selection(context, explained);
    struct collection *collection = collection_open(context, command->table, command->message.database,
                                                    bson_text(bson_first(explained).value), false);
    collection_hint(collection, bson_get(explained, "hint"));
    if (!doc_ok(context)) return;
    bool sorts = false;
    struct doc_list scans = collection_explain(collection, selection, &sorts);
    for (size_t i = 0; i < scans.count; i++) {
        struct doc_builder scan = doc_begin(context, BSON_DOCUMENT);
        doc_put_text(&scan, "stage", "IXSCAN");
        doc_put(&scan, "keyPattern", bson_get(scans.entries[i].value, "key"));
        doc_put(&scan, "indexName", bson_get(scans.entries[i].value, "name"));
        scans.entries[i].value = doc_end(&scan);
    }
    if (scans.count == 0) *plan = plan_stage(context, "COLLSCAN", BSON_NONE);
    else if (scans.count == 1) *plan = plan_stage(context, "FETCH", scans.entries[0].value);
    else *plan = plan_stage(context, "FETCH", plan_stage(context, "OR", doc_array_of(context, scans)));
    if (sorts) *plan = plan_stage(context, "SORT", *plan);
    if (strcmp(bson_text(command_field(command, "verbosity")), "queryPlanner") != 0)
        explanation->statistics = measure_selection(command, collection, selection, *plan);
}

void mongo_explain(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson explained = command_field(command, "explain"), verbosity = command_field(command, "verbosity");
    struct explanation explanation = {0};
    if (verbosity.type != BSON_MISSING &&
        !doc_name_in(bson_text(verbosity), "queryPlanner executionStats allPlansExecution"))
        doc_fail(context, DOC_BAD_VALUE, "verbosity is one of queryPlanner, executionStats and allPlansExecution");
    if (!mongo_atomically(command, read_plan, &explanation)) return;
    struct doc_builder planner = doc_begin(context, BSON_DOCUMENT);
    doc_put_text(
        &planner, "namespace",
        arena_printf(&context->arena, "%s.%s", command->message.database, bson_text(bson_first(explained).value)));
    doc_put(&planner, "winningPlan", explanation.plan);
    doc_put(&planner, "rejectedPlans", doc_array_of(context, (struct doc_list){0}));
    doc_put_text(&command->reply, "explainVersion", "1");
    doc_put(&command->reply, "queryPlanner", doc_end(&planner));
    doc_put(&command->reply, "executionStats", explanation.statistics);
    doc_put(&command->reply, "command", explained);
}
