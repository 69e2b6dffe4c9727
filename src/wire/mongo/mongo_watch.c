/* mongo_watch.c - aggregate with $changeStream: checks the command, and makes its batches.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/mongo/mongo_watch.h"

#include "data/access/database_grants.h"
#include "document/value/spool.h"

#define STAGES "$match $project $addFields $set $unset $replaceRoot $replaceWith $redact"

enum { BATCH_BYTES = 4 << 20, BATCH_EVENTS = 10000 };

static struct bson_field first_stage(struct bson aggregate)
{
    return bson_first(bson_first(bson_get(aggregate, "pipeline")).value);
}

bool mongo_pipeline_watches(const struct mongo_command *command)
{
    return strcmp(first_stage(command->message.body).name, "$changeStream") == 0;
}

static struct bson later_stages(struct doc_context *context, struct bson aggregate)
{
    struct doc_builder stages = doc_begin(context, BSON_ARRAY);
    for (struct bson_field stage = bson_first(bson_get(aggregate, "pipeline")); bson_next(&stage);) {
        const char *name = bson_first(stage.value).name;
        if (!doc_name_in(name, "$out $merge")) pipeline_refuse_stage(context, name);
        if (!doc_name_in(name, STAGES))
            doc_fail(context, DOC_ILLEGAL_OPERATION, "%s is not permitted in a $changeStream pipeline", name);
        doc_put(&stages, "", stage.value);
    }
    return doc_end(&stages);
}

static bool watches_cluster(struct bson aggregate)
{
    return bson_is_true(bson_get(first_stage(aggregate).value, "allChangesForCluster"));
}

struct change_stream *mongo_watch_open(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson body = command->message.body, target = bson_first(body).value;
    const char *database = command->message.database;
    struct error err;
    bool of_cluster = watches_cluster(body);
    pipeline_check(context, later_stages(context, body));
    if (of_cluster != (strcmp(database, "admin") == 0) || (of_cluster && !bson_is_number(target)))
        doc_fail(context, DOC_INVALID_NAMESPACE,
                 "allChangesForCluster goes with {aggregate: 1} on admin, and only there");
    if (!bson_is_number(target) &&
        collection_open(context, command->table, database, bson_text(target), false)->is_view)
        doc_fail(context, DOC_IS_A_VIEW, "a view has no change stream");
    struct access_object object = of_cluster ? (struct access_object){ON_CLUSTER} : collections_of(database);
    if (!doc_ok(context) || !doc_check_status(context, data_authorize(context->session, object, MAY_READ, &err), &err))
        return NULL;
    return change_stream_open(context, command->table, of_cluster ? "" : database, bson_text(target),
                              first_stage(body).value);
}

struct filtering {
    struct doc_builder *results;
    struct doc_list events;
    size_t at;
};

/* The stages keep the order, so each result has the token of one of the events that follow. */
static bool add_result(void *ctx, struct bson result)
{
    struct filtering *f = ctx;
    struct doc_context *context = f->results->context;
    struct bytes token = bson_get(result, "_id").data;
    while (f->at < f->events.count && !bytes_equal(bson_get(f->events.entries[f->at].value, "_id").data, token))
        f->at++;
    if (f->at == f->events.count)
        return doc_fail(context, DOC_STREAM_FATAL,
                        "the pipeline has changed an event's _id, which is its resume token");
    if (result.data.n > BSON_BYTES_MAX || f->results->size + result.data.n > DOC_BUILT_BYTES_MAX / 2)
        return doc_fail(context, DOC_TOO_LARGE, "a change event is larger than %d bytes", BSON_BYTES_MAX);
    doc_put(f->results, "", result);
    return true;
}

static void run_stages(struct doc_context *context, struct bson stages, struct doc_list events,
                       struct doc_builder *results)
{
    struct spool *spool = spool_new(context, 0);
    struct pipeline_stream *pipeline = pipeline_stream_new(context, stages, NULL, spool);
    for (size_t i = 0; i < events.count && doc_poll(context); i++)
        pipeline_stream_add(pipeline, events.entries[i].value);
    pipeline_stream_finish(pipeline);
    spool_drain(context, spool, add_result, &(struct filtering){results, events});
}

static struct doc_list read_events(struct doc_context *context, struct change_stream *stream, size_t count_max,
                                   struct wakeup **out_wait)
{
    struct doc_list events = {0};
    *out_wait = NULL;
    for (size_t bytes = 0; events.count < count_max && bytes < BATCH_BYTES && !change_stream_has_ended(stream);) {
        struct bson event = change_stream_next(context, stream, out_wait);
        if (event.type == BSON_MISSING) break;
        doc_list_add(context, &events, event);
        bytes += event.data.n;
    }
    return events;
}

void mongo_watch_read(struct mongo_command *command, struct change_stream *stream, struct bson aggregate,
                      size_t count_max, struct doc_builder *results)
{
    struct doc_context *context = &command->context;
    struct env *env = command->server->env;
    size_t wait_ms = doc_size(context, command_field(command, "maxTimeMS"), "maxTimeMS");
    wait_ms = strcmp(command->name, "getMore") != 0 ? 0
              : wait_ms != 0                        ? MIN(wait_ms, MONGO_CURSOR_IDLE_S * 1000)
                                                    : MONGO_AWAIT_MS;
    uint64_t until_ns = env_now_ns(env) + wait_ms * NS_PER_MS;
    struct wakeup *wakeup;
    if (wait_ms < MONGO_AWAIT_MS) change_stream_end_wait(stream);
    if (watches_cluster(aggregate)) mongo_require_cluster(command, MAY_READ);
    data_set_deadline(context->session, 0);
    struct bson stages = later_stages(context, aggregate);
    for (struct arena_mark mark = arena_mark(&context->arena); doc_poll(context);) {
        struct doc_list events = read_events(context, stream, MIN(count_max, (size_t)BATCH_EVENTS), &wakeup);
        if (events.count != 0) run_stages(context, stages, events, results);
        uint64_t now_ns = env_now_ns(env);
        if (results->count != 0 || change_stream_has_ended(stream) || now_ns >= until_ns || !doc_ok(context)) break;
        arena_release(&context->arena, mark);
        /* The stream has to notice soon if its window shrinks. */
        if (wakeup != NULL) mongo_wait_for_data(command, wakeup, MIN(until_ns - now_ns, NS_PER_S));
    }
}
