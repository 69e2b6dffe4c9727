/* mongo_read.c - aggregate, count, distinct and explain.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "document/aggregate.h"
#include "document/value/spool.h"
#include "wire/mongo/mongo_internal.h"
#include "wire/mongo/mongo_latencies.h"

/* ---- count ---- */

static bool count_one(void *ctx, struct bson document)
{
    ++*(size_t *)ctx;
    return true;
}

static void read_count(struct mongo_command *command, void *ctx)
{
    struct collection *collection = mongo_open_target(command, false);
    *(size_t *)ctx = collection_count(collection, filter_parse(&command->context, command_field(command, "query")));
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

#define SERVER_SOURCES "$collStats $indexStats $currentOp $listLocalSessions"

/* A command's pipeline, in its three parts. */
struct pipeline_parts {
    struct bson_field source; /* one of SERVER_SOURCES; its name is "" if there is none */
    struct bson stages;
    struct bson output; /* a $out or $merge; may be missing */
};

static struct bson output_stage(struct bson stages)
{
    struct bson_field last = bson_fields(stages);
    while (bson_next(&last)) continue;
    return doc_name_in(bson_first(last.value).name, "$out $merge") ? last.value : BSON_NONE;
}

bool mongo_pipeline_writes(const struct mongo_command *command)
{
    return output_stage(command_field(command, "pipeline")).type != BSON_MISSING;
}

static struct pipeline_parts split_pipeline(struct doc_context *context, struct bson body)
{
    struct bson all = bson_get(body, "pipeline");
    struct pipeline_parts parts = {bson_first(bson_first(all).value), all, output_stage(all)};
    struct doc_builder stages = doc_begin(context, BSON_ARRAY);
    if (!doc_name_in(parts.source.name, SERVER_SOURCES)) parts.source.name = "";
    if (all.type != BSON_ARRAY || (*parts.source.name == 0 && parts.output.type == BSON_MISSING)) return parts;
    for (struct bson_field stage = *parts.source.name != 0 ? bson_first(all) : bson_fields(all); bson_next(&stage);)
        if (stage.value.data.p != parts.output.data.p) doc_put(&stages, "", stage.value);
    parts.stages = doc_end(&stages);
    return parts;
}

static void check_pipeline(struct doc_context *context, struct bson body)
{
    struct pipeline_parts parts = split_pipeline(context, body);
    const char *first = bson_first(bson_first(bson_get(body, "pipeline")).value).name;
    (*parts.source.name != 0 ? pipeline_check : pipeline_check_whole)(context, parts.stages);
    if (bson_is_number(bson_first(body).value) != doc_name_in(first, "$documents $currentOp $listLocalSessions"))
        doc_fail(context, DOC_INVALID_NAMESPACE,
                 "{aggregate: 1} is for a pipeline that begins with $documents, $currentOp or $listLocalSessions");
}

static struct bson collection_statistics(struct mongo_command *command, struct collection *collection,
                                         struct bson options)
{
    struct doc_context *context = &command->context;
    struct doc_builder stats = doc_begin(context, BSON_DOCUMENT);
    struct bson storage = bson_get(options, "storageStats");
    doc_check_fields(context, options, "$collStats", "storageStats count latencyStats");
    struct bson latencies = bson_get(options, "latencyStats");
    if (bson_count(options) > (latencies.type != BSON_MISSING)) mongo_require_existing(collection);
    doc_put_text(&stats, "ns", arena_printf(&context->arena, "%s.%s", collection->database, collection->name));
    doc_put(&stats, "localTime", doc_wide(context, BSON_DATE, (int64_t)context->now_ms));
    if (latencies.type != BSON_MISSING)
        doc_put(&stats, "latencyStats", mongo_latencies_of(command, collection, latencies));
    if (storage.type != BSON_MISSING)
        doc_put(&stats, "storageStats", mongo_collection_sizes(collection, bson_get(storage, "scale")));
    if (bson_get(options, "count").type != BSON_MISSING)
        doc_put_integer(&stats, "count", (int64_t)collection_count(collection, filter_parse(context, BSON_NONE)));
    return doc_end(&stats);
}

static struct doc_list server_documents(struct mongo_command *command, struct collection *collection,
                                        struct bson_field source)
{
    struct doc_context *context = &command->context;
    struct doc_list documents = {0};
    if (strcmp(source.name, "$currentOp") == 0) {
        doc_check_fields(context, source.value, source.name,
                         "allUsers idleConnections idleSessions idleCursors localOps truncateOps");
        return mongo_operations(command, bson_is_true(bson_get(source.value, "allUsers")));
    }
    if (strcmp(source.name, "$listLocalSessions") == 0)
        return doc_check_fields(context, source.value, source.name, "") ? mongo_local_sessions(command) : documents;
    if (strcmp(source.name, "$collStats") == 0) {
        doc_list_add(context, &documents, collection_statistics(command, collection, source.value));
        return documents;
    }
    for (size_t i = collection_id_index(collection);
         i < collection->index_count && collection_require_stored(collection); i++) {
        struct doc_builder entry = doc_begin(context, BSON_DOCUMENT);
        doc_put(&entry, "name", bson_get(collection->indexes[i].definition, "name"));
        doc_put(&entry, "key", collection->indexes[i].pattern);
        doc_put(&entry, "spec", mongo_index_definition(collection, i));
        doc_list_add(context, &documents, doc_end(&entry));
    }
    return documents;
}

static void read_aggregate(struct mongo_command *command, struct spool *results)
{
    struct collection *collection = mongo_open_target(command, false);
    struct pipeline_parts parts = split_pipeline(&command->context, command->message.body);
    if (*parts.source.name == 0) aggregate_run(collection, parts.stages, results);
    else aggregate_documents(collection, server_documents(command, collection, parts.source), parts.stages, results);
}

static void explain(struct mongo_command *command, struct bson explained, const char *verbosity);

void mongo_aggregate(struct mongo_command *command)
{
    check_pipeline(&command->context, command->message.body);
    if (bson_is_true(command_field(command, "explain"))) explain(command, command->message.body, "queryPlanner");
    else mongo_reply_read(command, read_aggregate, bson_get(command_field(command, "cursor"), "batchSize"));
}

struct output {
    struct bson stage;
    const char *database, *name;
    struct doc_list garbage;
};

static void write_aggregate(struct mongo_command *command, void *ctx)
{
    struct output *output = ctx;
    struct spool *results = spool_new(&command->context, 0);
    read_aggregate(command, results);
    struct collection *target = collection_open(&command->context, command->table, output->database, output->name,
                                                true);
    mongo_bypass_validation(command, target);
    output->garbage = (struct doc_list){0};
    output_write(target, output->stage, results, &output->garbage);
}

void mongo_aggregate_into(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct output output = {output_stage(command_field(command, "pipeline")), command->message.database};
    bool merges = strcmp(bson_first(output.stage).name, "$merge") == 0;
    output_check(context, output.stage, &output.database, &output.name);
    if (doc_ok(context))
        mongo_require(command, output.database, MAY_READ | MAY_INSERT | (merges ? MAY_UPDATE : MAY_DELETE));
    if (bson_is_true(command_field(command, "explain"))) {
        mongo_aggregate(command);
        return;
    }
    check_pipeline(context, command->message.body);
    if (!mongo_atomically(command, write_aggregate, &output)) return;
    collection_purge(context, command->table, output.garbage);
    mongo_reply_documents(command, (struct doc_list){0}, BSON_NONE);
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
    struct collection *collection = mongo_open_target(command, false);
    const struct filter *filter = filter_parse(&command->context, command_field(command, "query"));
    doc_check_path(&command->context, distinct.path);
    collection_scan_distinct(collection, filter, distinct.path, visit_distinct, &distinct);
    map_deinit(&distinct.seen);
    *(struct doc_list *)ctx = doc_set_of(&command->context, distinct.values);
}

void mongo_distinct(struct mongo_command *command)
{
    struct doc_list values = {0};
    if (mongo_atomically(command, read_distinct, &values))
        doc_put(&command->reply, "values", doc_array_of(&command->context, values));
    mongo_put_snapshot_time(command, &command->reply);
}

/* ---- explain ---- */

static struct selection explained_selection(struct collection *collection, struct bson explained)
{
    struct doc_context *context = collection->context;
    const char *name = bson_first(explained).name;
    if (strcmp(name, "find") == 0) return mongo_selection_of(collection, explained);
    if (strcmp(name, "aggregate") == 0) {
        check_pipeline(context, explained);
        return aggregate_selection(collection, doc_ok(context) ? bson_get(explained, "pipeline") : BSON_NONE);
    }
    if (doc_name_in(name, "update delete")) {
        struct bson statement = doc_path_get(explained, name[0] == 'u' ? "updates.0" : "deletes.0");
        collection_use_collation(collection, bson_get(statement, "collation"));
        collection_hint(collection, bson_get(statement, "hint"));
        bool many = name[0] == 'u' ? bson_is_true(bson_get(statement, "multi"))
                                   : !bson_is_true(bson_get(statement, "limit"));
        return (struct selection){filter_parse(context, bson_get(statement, "q")), .limit = !many};
    }
    if (!doc_name_in(name, "count distinct findAndModify")) doc_unsupported(context, "explain of", name);
    return (struct selection){filter_parse(context, bson_get(explained, "query")),
                              collection_order(collection, bson_get(explained, "sort")), .limit = name[0] == 'f'};
}

static struct bson plan_stage(struct doc_context *context, const char *name, struct bson input)
{
    struct doc_builder stage = doc_begin(context, BSON_DOCUMENT);
    doc_put_text(&stage, "stage", name);
    doc_put(&stage, input.type == BSON_ARRAY ? "inputStages" : "inputStage", input);
    return doc_end(&stage);
}

struct explanation {
    struct bson explained;
    const char *verbosity;
    struct bson plan, statistics;
};

/* Reads what the command would select. A write is not made. */
static struct bson measure_selection(struct mongo_command *command, struct collection *collection,
                                     struct selection selection, const struct explanation *explanation)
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
            doc_path_set(&command->context, explanation->plan, "nReturned",
                         doc_integer(&command->context, (int64_t)count)));
    if (strcmp(explanation->verbosity, "executionStats") != 0)
        doc_put(&statistics, "allPlansExecution", doc_array_of(&command->context, (struct doc_list){0}));
    return doc_end(&statistics);
}

static void read_plan(struct mongo_command *command, void *ctx)
{
    struct doc_context *context = &command->context;
    struct explanation *explanation = ctx;
    struct bson *plan = &explanation->plan;
    struct collection *collection = mongo_open_for(command, explanation->explained, false);
    struct selection selection = explained_selection(collection, explanation->explained);
    if (!doc_ok(context)) return;
    bool sorts = false;
    struct doc_list scans = collection_explain(collection, selection, &sorts);
    for (size_t i = 0; i < scans.count; i++) {
        struct doc_builder scan = doc_begin(context, BSON_DOCUMENT);
        doc_put_text(&scan, "stage", "IXSCAN");
        doc_put(&scan, "keyPattern", bson_get(scans.entries[i].value, "key"));
        doc_put(&scan, "indexName", bson_get(scans.entries[i].value, "name"));
        doc_put(&scan, "isUnique", bson_bool(bson_is_true(bson_get(scans.entries[i].value, "unique"))));
        doc_put(&scan, "isSparse", bson_bool(bson_is_true(bson_get(scans.entries[i].value, "sparse"))));
        doc_put(&scan, "isPartial",
                bson_bool(bson_get(scans.entries[i].value, "partialFilterExpression").type != BSON_MISSING));
        scans.entries[i].value = doc_end(&scan);
    }
    if (scans.count == 0) *plan = plan_stage(context, "COLLSCAN", BSON_NONE);
    else if (scans.count == 1) *plan = plan_stage(context, "FETCH", scans.entries[0].value);
    else *plan = plan_stage(context, "FETCH", plan_stage(context, "OR", doc_array_of(context, scans)));
    if (sorts) *plan = plan_stage(context, "SORT", *plan);
    if (strcmp(explanation->verbosity, "queryPlanner") != 0)
        explanation->statistics = measure_selection(command, collection, selection, explanation);
}

static void explain(struct mongo_command *command, struct bson explained, const char *verbosity)
{
    struct doc_context *context = &command->context;
    struct explanation explanation = {explained, verbosity};
    if (!doc_name_in(verbosity, "queryPlanner executionStats allPlansExecution"))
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

void mongo_explain(struct mongo_command *command)
{
    struct bson verbosity = command_field(command, "verbosity");
    explain(command, command_field(command, "explain"),
            verbosity.type != BSON_MISSING ? bson_text(verbosity) : "allPlansExecution");
}
