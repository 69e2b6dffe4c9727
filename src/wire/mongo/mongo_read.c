/* mongo_read.c - aggregate, count, distinct and explain.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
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
    collection_scan(collection, filter, BSON_NONE, count_one, &count);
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

struct lookup {
    struct mongo_command *command;
    struct collection *last;
};

static struct doc_list look_up(void *ctx, const char *name, struct bson query)
{
    struct lookup *lookup = ctx;
    struct mongo_command *command = lookup->command;
    if (lookup->last == NULL || strcmp(lookup->last->name, name) != 0)
        lookup->last = collection_open(&command->context, command->table, command->message.database, name, false);
    return collection_find(lookup->last, filter_parse(&command->context, query), BSON_NONE, 0);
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

/* A leading $match, $sort and $limit, and a count, are done while the collection is read. */
static void read_aggregate(struct mongo_command *command, void *ctx)
{
    struct doc_list *results = ctx;
    struct doc_context *context = &command->context;
    struct bson_field stages = bson_fields(command_field(command, "pipeline")), counted;
    const struct filter *filter = filter_parse(context, take_stage(&stages, "$match"));
    struct bson order = take_stage(&stages, "$sort");
    size_t limit = doc_size(context, take_stage(&stages, "$limit"), "$limit");
    struct doc_builder rest = doc_begin(context, BSON_ARRAY);
    while (bson_next(&stages)) doc_put(&rest, "", stages.value);
    struct collection *collection = mongo_open_target(command, false);
    struct bson only = rest.count == 1 ? bson_first(doc_end(&rest)).value : BSON_NONE;
    *results = (struct doc_list){0};
    if (limit == 0 && is_counting_group(only, &counted)) {
        size_t count = count_matches(collection, filter);
        struct doc_builder group = doc_begin(context, BSON_DOCUMENT);
        doc_put(&group, "_id", doc_path_get(only, "$group._id"));
        doc_put_integer(&group, counted.name, (int64_t)count);
        if (count != 0) doc_list_add(context, results, doc_end(&group));
        return;
    }
    struct lookup lookup = {command};
    *results = pipeline_run(context, doc_end(&rest), collection_find(collection, filter, order, limit),
                            &(struct pipeline_source){look_up, &lookup});
}

void mongo_aggregate(struct mongo_command *command)
{
    struct doc_list results = pipeline_run(&command->context, command_field(command, "pipeline"), (struct doc_list){0},
                                           NULL);
    if (mongo_atomically(command, read_aggregate, &results))
        mongo_reply_documents(command, results, bson_get(command_field(command, "cursor"), "batchSize"));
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
    collection_scan(mongo_open_target(command, false), filter, BSON_NONE, visit_distinct, &distinct);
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

static void read_plan(struct mongo_command *command, void *ctx)
{
    struct doc_context *context = &command->context;
    struct bson find = command_field(command, "explain");
    if (strcmp(bson_first(find).name, "find") != 0) doc_unsupported(context, "explain of", bson_first(find).name);
    const struct filter *filter = filter_parse(context, bson_get(find, "filter"));
    struct collection *collection = collection_open(context, command->table, command->message.database,
                                                    bson_text(bson_first(find).value), false);
    const struct collection_index *index = doc_ok(context) ? collection_plan(collection, filter) : NULL;
    struct doc_builder plan = doc_begin(context, BSON_DOCUMENT), input = doc_begin(context, BSON_DOCUMENT);
    doc_put_text(&plan, "stage", index != NULL ? "FETCH" : "COLLSCAN");
    if (index != NULL) {
        doc_put_text(&input, "stage", "IXSCAN");
        doc_put(&input, "keyPattern", index->pattern);
        doc_put(&input, "indexName", bson_get(index->definition, "name"));
        doc_put(&plan, "inputStage", doc_end(&input));
    }
    *(struct bson *)ctx = doc_end(&plan);
}

void mongo_explain(struct mongo_command *command)
{
    struct bson plan = BSON_NONE;
    if (mongo_atomically(command, read_plan, &plan))
        doc_put(&command->reply, "queryPlanner", doc_of(&command->context, "winningPlan", plan));
}
