/* mongo_operations.c - the commands that are running on this node: counting, listing and interrupting them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each shard keeps its own list, so a question about the node is put to each shard in turn (mongo_ask_shards). */
#include "wire/mongo/mongo_internal.h"

enum { SHOWN_BYTES_MAX = 1024 }; /* of a larger command, only the first field is shown */

static const char *const counter_names[COUNTER_COUNT] = {"insert", "query", "update", "delete", "getmore", "command"};

/* As in MongoDB, each statement of a batch counts. */
void mongo_count_operation(struct mongo_command *command)
{
    static const char *const commands[COUNTER_COUNT - 1] = {"insert", "find", "update", "delete", "getMore"};
    static const char *const batches[COUNTER_COUNT] = {"documents", NULL, "updates", "deletes"};
    size_t kind = 0;
    while (kind < ARRAY_COUNT(commands) && strcmp(command->name, commands[kind]) != 0) kind++;
    size_t count = batches[kind] == NULL ? 1 : command->message.sequence.count;
    command->server->counters[kind] += count != 0 ? count : bson_count(command_field(command, batches[kind]));
}

void mongo_operation_begin(struct mongo_command *command)
{
    struct mongo_server *server = command->server;
    uint32_t number = server->operations_begun++ % (INT32_MAX / server->options.shard_count - 1) + 1;
    command->operation_id = number * server->options.shard_count + server->options.shard;
    command->began_ns = env_now_ns(server->env);
    list_push_back(&server->running, &command->link);
}

void mongo_operation_end(struct mongo_command *command) { link_remove(&command->link); }

/* ---- counters ---- */

static struct bson give_counters(struct mongo_command *errand)
{
    struct mongo_server *server = errand->server;
    struct doc_builder counters = doc_begin(&errand->context, BSON_DOCUMENT);
    for (size_t i = 0; i < COUNTER_COUNT; i++)
        doc_put_integer(&counters, counter_names[i], (int64_t)server->counters[i]);
    const struct front_end *all = server->options.front_end;
    bool is_default = server == server->of_default;
    doc_put_integer(&counters, "current", (int64_t)(is_default ? all->open_count : server->open_count));
    doc_put_integer(&counters, "totalCreated", (int64_t)(is_default ? all->accepted_count : server->entered_count));
    doc_put_integer(&counters, "total", (int64_t)server->cursors.count);
    return doc_end(&counters);
}

static struct bson sum_counters(struct doc_context *context, struct doc_list shards, const char *names)
{
    struct doc_builder sums = doc_begin(context, BSON_DOCUMENT);
    for (struct bson_field field = bson_fields(shards.count != 0 ? shards.entries[0].value : BSON_NONE);
         bson_next(&field);) {
        int64_t sum = 0;
        for (size_t i = 0; i < shards.count; i++)
            sum += (int64_t)bson_number(bson_get(shards.entries[i].value, field.name));
        if (doc_name_in(field.name, names)) doc_put_integer(&sums, field.name, sum);
    }
    return doc_end(&sums);
}

void mongo_put_counters(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_list shards = mongo_ask_shards(command, give_counters, BSON_EMPTY);
    doc_put(&command->reply, "connections", sum_counters(context, shards, "current totalCreated"));
    doc_put(&command->reply, "opcounters", sum_counters(context, shards, "insert query update delete getmore command"));
    doc_put(&command->reply, "metrics",
            doc_path_set(context, BSON_EMPTY, "cursor.open", sum_counters(context, shards, "total")));
}

/* ---- currentOp ---- */

static struct bson describe(struct mongo_command *errand, const struct mongo_command *running)
{
    struct doc_context *context = &errand->context;
    struct doc_builder shown = doc_begin(context, BSON_DOCUMENT);
    struct bson body = running->message.body, target = bson_first(body).value;
    int64_t running_us = (int64_t)(env_now_ns(errand->server->env) - running->began_ns) / 1000;
    const char *name = running->name;
    if (strcmp(name, "getMore") == 0) target = bson_get(body, "collection");
    doc_put_text(&shown, "type", "op");
    doc_put_integer(&shown, "opid", running->operation_id);
    doc_put(&shown, "active", bson_bool(true));
    doc_put_text(&shown, "client", running->peer);
    doc_put_text(&shown, "op",
                 doc_name_in(name, "insert update") ? name
                 : strcmp(name, "find") == 0        ? "query"
                 : strcmp(name, "delete") == 0      ? "remove"
                 : strcmp(name, "getMore") == 0     ? "getmore"
                                                    : "command");
    doc_put_text(
        &shown, "ns",
        arena_printf(&context->arena, "%s.%s", running->message.database,
                     target.type == BSON_STRING && target.data.n < SHOWN_BYTES_MAX ? bson_text(target) : "$cmd"));
    doc_put(&shown, "secs_running", doc_wide(context, BSON_INT64, running_us / 1000000));
    doc_put(&shown, "microsecs_running", doc_wide(context, BSON_INT64, running_us));
    if (body.data.n > SHOWN_BYTES_MAX)
        body = doc_of(context, name, target.data.n < SHOWN_BYTES_MAX ? target : BSON_NULL_VALUE);
    doc_put(&shown, "command", body);
    return doc_end(&shown);
}

static bool is_visible(const struct mongo_command *errand, const struct mongo_command *running)
{
    return bson_is_true(command_field(errand, "all")) || running->principal.role_id == errand->principal.role_id;
}

static struct bson give_operations(struct mongo_command *errand)
{
    struct list *running = &errand->server->running;
    struct doc_builder all = doc_begin(&errand->context, BSON_ARRAY);
    for (struct link *link = list_first(running); link != NULL; link = list_next(running, link)) {
        const struct mongo_command *command = CONTAINER_OF(link, struct mongo_command, link);
        if (is_visible(errand, command)) doc_put(&all, "", describe(errand, command));
    }
    return doc_end(&all);
}

struct doc_list mongo_operations(struct mongo_command *command, bool of_all_users)
{
    struct doc_context *context = &command->context;
    struct doc_list operations = {0};
    if (of_all_users && !mongo_require_cluster(command, MAY_ADMINISTER)) return operations;
    struct doc_list shards = mongo_ask_shards(command, give_operations,
                                              doc_of(context, "all", bson_bool(of_all_users)));
    for (size_t i = 0; i < shards.count; i++)
        for (struct bson_field field = bson_fields(shards.entries[i].value); bson_next(&field);)
            doc_list_add(context, &operations, field.value);
    return operations;
}

/* The command's other fields are a filter. */
void mongo_current_operations(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_builder query = doc_begin(context, BSON_DOCUMENT), matching = doc_begin(context, BSON_ARRAY);
    for (struct bson_field field = bson_first(command->message.body); bson_next(&field);)
        if (!doc_name_in(field.name, MONGO_COMMON_FIELDS " $all $ownOps $truncateOps"))
            doc_put(&query, field.name, field.value);
    const struct filter *filter = filter_parse(context, doc_end(&query));
    struct doc_list all = mongo_operations(command, !bson_is_true(command_field(command, "$ownOps")));
    for (size_t i = 0; i < all.count && doc_poll(context); i++)
        if (filter_match(context, filter, all.entries[i].value)) doc_put(&matching, "", all.entries[i].value);
    doc_put(&command->reply, "inprog", doc_end(&matching));
}

/* ---- killOp ---- */

static struct bson interrupt(struct mongo_command *errand)
{
    struct list *running = &errand->server->running;
    for (struct link *link = list_first(running); link != NULL; link = list_next(running, link)) {
        const struct mongo_command *command = CONTAINER_OF(link, struct mongo_command, link);
        if (command->operation_id != bson_number(command_field(errand, "op"))) continue;
        if (!is_visible(errand, command)) return bson_bool(false);
        data_cancel(command->context.session);
        break;
    }
    return bson_bool(true);
}

void mongo_kill_operation(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_builder order = doc_begin(context, BSON_DOCUMENT);
    int64_t id = 0;
    if (!bson_whole(command_field(command, "op"), &id)) doc_fail(context, DOC_BAD_VALUE, "killOp needs the number op");
    if (!doc_ok(context)) return;
    doc_put(&order, "all", bson_bool(mongo_administers_cluster(command)));
    doc_put_integer(&order, "op", id);
    struct doc_list answers = mongo_ask_shards(command, interrupt, doc_end(&order));
    for (size_t i = 0; i < answers.count; i++)
        if (!bson_is_true(answers.entries[i].value))
            doc_fail(context, DOC_UNAUTHORIZED, "only an administrator may interrupt another user's command");
    doc_put_text(&command->reply, "info", "attempting to kill op");
}

/* ---- refreshSessions and killSessions ---- */

static struct bson refresh_cursors(struct mongo_command *errand)
{
    mongo_cursors_refresh(errand, command_field(errand, "sessions"));
    return BSON_EMPTY;
}

void mongo_refresh_sessions(struct mongo_command *command)
{
    struct bson sessions = bson_first(command->message.body).value;
    if (sessions.type != BSON_ARRAY) return;
    struct doc_builder order = doc_begin(&command->context, BSON_DOCUMENT);
    doc_put(&order, "sessions", sessions);
    mongo_ask_shards(command, refresh_cursors, doc_end(&order));
}

static struct bson abort_transactions(struct mongo_command *errand)
{
    mongo_transactions_abort(errand, command_field(errand, "sessions"), bson_is_true(command_field(errand, "all")));
    return BSON_EMPTY;
}

void mongo_kill_sessions(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson sessions = bson_first(command->message.body).value;
    bool all = strcmp(command->name, "killAllSessions") == 0;
    if (!doc_expect(context, sessions, BSON_ARRAY, command->name)) return;
    if (all && bson_count(sessions) != 0) doc_unsupported(context, "a list of users for", command->name);
    if (!doc_ok(context) || (all && !mongo_require_cluster(command, MAY_ADMINISTER))) return;
    struct doc_builder order = doc_begin(context, BSON_DOCUMENT);
    doc_put(&order, "all", bson_bool(all));
    doc_put(&order, "sessions", sessions);
    mongo_ask_shards(command, abort_transactions, doc_end(&order));
}
