/* mongo_status.c - what shells and monitors ask about a node. A figure that Cairn does not have is left out.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/projects.h"
#include "router/gate/gate.h"
#include "wire/mongo/mongo_internal.h"

static struct bson text(struct doc_context *context, const char *value)
{
    return doc_string(context, bytes_str(value));
}

static const char *own_address(struct mongo_command *command)
{
    struct gate_map map;
    mongo_map_for_client(command, &map);
    for (size_t i = 0; i < map.node_count; i++)
        if (map.nodes[i].self) return mongo_address_of(&command->context, &map.nodes[i]);
    return "";
}

void mongo_server_status(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_builder *reply = &command->reply;
    struct mongo_server *server = command->server;
    struct env_process_stats process = {0};
    env_process_stats(server->env, &process);
    int64_t uptime_ms = (int64_t)((env_now_ns(server->env) - server->began_ns) / NS_PER_MS);
    doc_put_text(reply, "host", own_address(command));
    doc_put_text(reply, "version", MONGO_VERSION);
    doc_put_text(reply, "process", server->options.replica_set[0] != 0 ? "mongod" : "mongos");
    doc_put(reply, "pid", doc_wide(context, BSON_INT64, (int64_t)process.pid));
    doc_put(reply, "uptime", doc_double(context, (double)uptime_ms / 1000));
    doc_put(reply, "uptimeMillis", doc_wide(context, BSON_INT64, uptime_ms));
    doc_put(reply, "uptimeEstimate", doc_wide(context, BSON_INT64, uptime_ms / 1000));
    doc_put(reply, "localTime", doc_wide(context, BSON_DATE, (int64_t)context->now_ms));
    doc_put(reply, "storageEngine", doc_of(context, "name", text(context, "cairn")));
    if (server == server->of_default)
        doc_put(reply, "mem",
                doc_of(context, "resident", doc_integer(context, (int64_t)(process.resident_bytes >> 20))));
    mongo_put_counters(command);
}

void mongo_host_info(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_builder system = doc_begin(context, BSON_DOCUMENT);
    struct env_process_stats process = {0};
    struct error err;
    if (!doc_check_status(context, data_refuse_in_project(command->server->options.data, "hostInfo", &err), &err))
        return;
    env_process_stats(command->server->env, &process);
    doc_put(&system, "currentTime", doc_wide(context, BSON_DATE, (int64_t)context->now_ms));
    doc_put_text(&system, "hostname", own_address(command));
    doc_put_integer(&system, "memSizeMB", (int64_t)(process.machine_bytes >> 20));
    doc_put(&command->reply, "system", doc_end(&system));
    doc_put(&command->reply, "os", doc_of(context, "type", text(context, "Linux")));
    doc_put(&command->reply, "extra", BSON_EMPTY);
}

/* The options that a MongoDB server would need to behave as this node does. */
void mongo_command_line(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    const struct mongo_server_options *options = &command->server->options;
    struct bson parsed = BSON_EMPTY;
    if (options->replica_set[0] != 0)
        parsed = doc_path_set(context, parsed, "replication.replSetName", text(context, options->replica_set));
    if (access_is_locked(data_access(options->data)))
        parsed = doc_path_set(context, parsed, "security.authorization", text(context, "enabled"));
    doc_put(&command->reply, "argv", doc_array_of(context, (struct doc_list){0}));
    doc_put(&command->reply, "parsed", parsed);
}

static struct bson parameters(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_builder all = doc_begin(context, BSON_DOCUMENT);
    doc_put_integer(&all, "authSchemaVersion", 5);
    doc_put(&all, "authenticationMechanisms", mongo_login_mechanisms(command));
    doc_put_integer(&all, "cursorTimeoutMillis", MONGO_CURSOR_IDLE_S * 1000);
    doc_put(&all, "enableTestCommands", bson_bool(false));
    doc_put(&all, "featureCompatibilityVersion", doc_of(context, "version", text(context, "8.0")));
    doc_put(&all, "notablescan", bson_bool(false));
    doc_put(&all, "requireApiVersion", bson_bool(false));
    doc_put(&all, "ttlMonitorEnabled", bson_bool(true));
    return doc_end(&all);
}

void mongo_get_parameter(struct mongo_command *command)
{
    struct bson wanted = bson_first(command->message.body).value;
    bool all = strcmp(bson_text(wanted), "*") == 0 || bson_is_true(bson_get(wanted, "allParameters"));
    if (bson_is_true(bson_get(wanted, "showDetails"))) doc_unsupported(&command->context, "option", "showDetails");
    for (struct bson_field field = bson_fields(parameters(command)); bson_next(&field);)
        if (all || command_field(command, field.name).type != BSON_MISSING)
            doc_put(&command->reply, field.name, field.value);
    if (command->reply.count == 0) doc_fail(&command->context, DOC_INVALID_OPTIONS, "no option found to get");
}

/* A shell shows the warnings of a server's start. The node's log is not served. */
void mongo_get_log(struct mongo_command *command)
{
    const char *name = bson_text(bson_first(command->message.body).value);
    if (strcmp(name, "startupWarnings") != 0) doc_unsupported(&command->context, "log", name);
    doc_put_integer(&command->reply, "totalLinesWritten", 0);
    doc_put(&command->reply, "log", doc_array_of(&command->context, (struct doc_list){0}));
}

void mongo_client_address(struct mongo_command *command) { doc_put_text(&command->reply, "you", command->peer); }

/* A session needs no state until it is used, so this only makes up an id. */
void mongo_start_session(struct mongo_command *command)
{
    uint8_t uuid[21] = {16, 0, 0, 0, 4};
    env_random(command->server->env, uuid + 5, 16);
    doc_put(&command->reply, "id",
            doc_of(&command->context, "id", (struct bson){BSON_BINARY, bytes_of(uuid, sizeof uuid)}));
    doc_put_integer(&command->reply, "timeoutMinutes", MONGO_SESSION_IDLE_S / 60);
}
