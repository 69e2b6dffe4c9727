/* mongo_server.c - the connections of the MongoDB front end, and commands that run on another shard.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdatomic.h>
#include <stdio.h>

#include "base/mem.h"
#include "document/upkeep.h"
#include "env/stall.h"
#include "wire/mongo/mongo_internal.h"
#include "wire/timed_request.h"

enum {
    READ_AHEAD_BYTES = 1 << 20,
    QUEUED_BYTES_MAX = 1 << 20,
    IDLE_BUFFER_BYTES = 8 << 10,
    ANONYMOUS_MESSAGE_BYTES_MAX = 16 << 10, /* before a login that is needed */
};
#define POLL_NS  (100 * NS_PER_MS)
#define SWEEP_NS (5 * NS_PER_S)

struct connection {
    struct mongo_server *server;
    struct link link;
    struct env_stream *stream; /* NULL once it is closed */
    struct budget_holder holder;
    struct buf input;
    bool paused, working;
    struct mongo_login login;
    struct backend backend;
};

/* One request. Only the shard that runs it touches `command` until it is back. */
struct mongo_job {
    struct mongo_command command;
    struct buf output;
    struct bson (*ask)(struct mongo_command *errand); /* of an errand; NULL: it is a client's command */
    struct bson answer;
    atomic_int references;
    uint16_t home;
    uint32_t process_id; /* of its connection */
    bool is_on_data, is_back;
    struct fiber *waiter; /* this and is_back belong to the home shard */
};

/* ---- jobs ---- */

static void job_unref(struct mongo_job *job)
{
    if (atomic_fetch_sub(&job->references, 1) != 1) return;
    arena_deinit(&job->command.context.arena);
    buf_deinit(&job->output);
    mem_free(job);
}

static struct request_label label_of(const struct mongo_command *command)
{
    const char *user = access_name(data_access(command->server->options.data), command->principal);
    return (struct request_label){PROTOCOL_MONGODB, command->name, command->peer, user, command->shape};
}

static void job_run(struct mongo_job *job)
{
    if (job->ask != NULL) {
        job->answer = job->ask(&job->command);
        return;
    }
    struct timed_request timed = timed_request_begin(job->command.server->options.data);
    if (doc_ok(&job->command.context)) mongo_command_run(&job->command);
    job->is_on_data = mongo_command_is_on_data(&job->command);
    if (job->is_on_data && strcmp(job->command.name, "getMore") != 0)
        timed_request_end(&timed, label_of(&job->command));
    struct bson reply = mongo_command_reply(&job->command);
    job->command.message.repeats &= doc_ok(&job->command.context);
    mongo_reply_put(&job->output, &job->command.message, reply);
}

static void run_guest(void *ctx)
{
    stall_label("mongodb");
    struct mongo_job *job = ctx;
    const struct mongo_server_options *options = &job->command.server->options;
    struct backend_request listed = {0};
    if (job->ask == NULL) backend_request_visit(&listed, options->data, job->process_id);
    job->command.listed = &listed;
    job_run(job);
    job->command.listed = NULL;
    backend_request_end(&listed, false);
    if (!options->send(options->ctx, job->home, job)) job_unref(job);
}

void mongo_server_receive(struct mongo_server *server, struct mongo_job *job)
{
    if (job->home == server->options.shard) {
        job->is_back = true;
        if (job->waiter != NULL) fiber_wake(job->waiter);
    } else if (!server->closed && !data_stopping(server->options.data)) {
        job->command.server = server;
        data_spawn(server->options.data, run_guest, job);
        return;
    }
    job_unref(job);
}

/* Returns false if the node stops first. */
static bool run_elsewhere(struct mongo_server *server, struct mongo_job *job, uint16_t shard)
{
    job->command.login = NULL;
    atomic_store(&job->references, 2);
    if (!server->options.send(server->options.ctx, shard, job)) {
        atomic_store(&job->references, 1);
        return false;
    }
    job->waiter = fiber_current();
    while (!job->is_back && !server->closed) fiber_suspend_for(POLL_NS);
    job->waiter = NULL;
    return job->is_back;
}

struct doc_list mongo_ask_shards(struct mongo_command *command, struct bson (*ask)(struct mongo_command *errand),
                                 struct bson body)
{
    struct mongo_server *server = command->server;
    struct doc_context *context = &command->context;
    struct doc_list answers = {0};
    for (uint16_t shard = 0; shard < server->options.shard_count && doc_ok(context); shard++) {
        struct mongo_job *job = mem_zalloc(sizeof *job);
        atomic_init(&job->references, 1);
        job->home = server->options.shard;
        job->ask = ask;
        job->command = (struct mongo_command){.server = server, .principal = command->principal};
        job->command.message.body = doc_copy(&job->command.context, body);
        if (shard == job->home) job_run(job);
        else if (!run_elsewhere(server, job, shard)) doc_fail(context, DOC_SHUTTING_DOWN, "the node is stopping");
        if (doc_ok(context)) doc_list_add(context, &answers, doc_copy(context, job->answer));
        job_unref(job);
    }
    return answers;
}

/* ---- connections ---- */

static void account(struct connection *connection)
{
    if (connection->stream == NULL) return;
    budget_hold(connection->server->options.budget, &connection->holder,
                connection->input.cap + env_stream_queued(connection->stream));
}

static void connection_free(struct connection *connection)
{
    link_remove(&connection->link);
    backend_close(&connection->backend);
    scram_deinit(&connection->login.scram);
    buf_deinit(&connection->input);
    mem_free(connection);
}

static void work(void *ctx);

static void wake(struct connection *connection)
{
    if (connection->working || connection->server->closed || data_stopping(connection->server->options.data)) return;
    connection->working = true;
    data_spawn(connection->server->options.data, work, connection);
}

static void close_connection(struct connection *connection)
{
    if (connection->stream == NULL) return;
    const struct mongo_server_options *options = &connection->server->options;
    env_stream_close(connection->stream);
    connection->stream = NULL;
    connection->server->connection_count--;
    budget_hold(options->budget, &connection->holder, 0);
    options->left(options->ctx);
    wake(connection);
}

/* Makes the message the next input again. Its reply then answers the reply before, whose id is 0. */
static void repeat(struct connection *connection, struct bytes message)
{
    struct buf input = {0};
    buf_put_bytes(&input, message);
    put_u32(input.p + 4, 0);
    buf_put_bytes(&input, buf_view(&connection->input));
    buf_deinit(&connection->input);
    connection->input = input;
}

static void describe(struct mongo_command *command)
{
    struct kind_text text;
    mongo_command_describe(command, &text);
    command->shape = arena_string(&command->context.arena, kind_text_view(&text));
    backend_request_describe(command->listed, PROTOCOL_MONGODB, command->principal, kind_text_view(&text));
}

static void serve(struct connection *connection, size_t size)
{
    struct mongo_server *server = connection->server;
    struct mongo_job *job = mem_zalloc(sizeof *job);
    struct mongo_command *command = &job->command;
    atomic_init(&job->references, 1);
    job->home = server->options.shard;
    job->process_id = connection->backend.process_id;
    struct backend_request listed;
    backend_request_begin(&listed, &connection->backend);
    *command = (struct mongo_command){
        .server = server, .principal = connection->login.principal, .login = &connection->login, .listed = &listed};
    memcpy(command->peer, connection->login.peer, sizeof command->peer);
    struct bytes whole = bytes_of(arena_copy(&command->context.arena, connection->input.p, size), size);
    buf_consume(&connection->input, size);
    if (connection->input.n == 0) buf_clear_keep(&connection->input, IDLE_BUFFER_BYTES);
    bool parsed = mongo_message_parse(&command->context, whole, &command->message);
    if (parsed) describe(command);
    uint16_t shard = parsed ? mongo_command_shard(command) : job->home;
    if (shard == job->home) job_run(job);
    else if (!run_elsewhere(server, job, shard)) close_connection(connection);
    bool counts = connection->stream != NULL && job->is_on_data && doc_ok(&command->context);
    if (counts) listed.waited_ns = command->waited_ns;
    backend_request_end(&listed, counts);
    if (connection->stream != NULL && job->output.n != 0) env_stream_write(connection->stream, buf_view(&job->output));
    if (connection->stream != NULL && command->message.repeats) repeat(connection, whole);
    job_unref(job);
}

/* The size of the next message, if it is whole; else 0. A length that cannot be right closes the connection. */
static size_t next_message(struct connection *connection)
{
    if (connection->stream == NULL || connection->input.n < MONGO_HEADER_BYTES) return 0;
    bool trusted = access_is_logged_in(data_access(connection->server->options.data), connection->login.principal);
    size_t size = get_u32(connection->input.p);
    if (size >= MONGO_HEADER_BYTES && size <= (trusted ? MONGO_MESSAGE_BYTES_MAX : ANONYMOUS_MESSAGE_BYTES_MAX))
        return size <= connection->input.n ? size : 0;
    close_connection(connection);
    return 0;
}

/* A client that does not read its replies is not served until it does. */
static bool is_backed_up(const struct connection *connection)
{
    return connection->stream != NULL && env_stream_queued(connection->stream) > QUEUED_BYTES_MAX;
}

static void work(void *ctx)
{
    stall_label("mongodb");
    struct connection *connection = ctx;
    for (size_t size; !is_backed_up(connection) && (size = next_message(connection)) != 0; fiber_yield())
        serve(connection, size);
    account(connection);
    if (connection->stream == NULL) {
        connection_free(connection);
        return;
    }
    connection->working = false;
    if (!connection->paused || is_backed_up(connection)) return;
    connection->paused = false;
    env_stream_resume(connection->stream);
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct connection *connection = ctx;
    buf_put_bytes(&connection->input, data);
    if (connection->input.n > READ_AHEAD_BYTES && connection->input.n >= get_u32(connection->input.p) &&
        !connection->paused) {
        connection->paused = true;
        env_stream_pause(stream);
    }
    wake(connection);
    account(connection);
}

static void on_drained(struct env_stream *stream, void *ctx) { wake(ctx); }

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { close_connection(ctx); }

static void on_evict(struct budget_holder *holder, const char *why)
{
    close_connection(CONTAINER_OF(holder, struct connection, holder));
}

static void on_terminate(struct backend *backend)
{
    close_connection(CONTAINER_OF(backend, struct connection, backend));
}

/* ---- the server ---- */

void mongo_sweep_later(struct mongo_server *server)
{
    if (server->sweeping || server->closed) return;
    server->sweeping = true;
    env_timer_start(&server->sweep_timer, SWEEP_NS);
}

static void on_sweep(struct env_timer *timer)
{
    struct mongo_server *server = CONTAINER_OF(timer, struct mongo_server, sweep_timer);
    server->sweeping = false;
    mongo_cursors_expire(server, env_now_ns(server->env));
    mongo_transactions_expire(server, env_now_ns(server->env));
    if (server->cursors.count + server->transactions.count != 0) mongo_sweep_later(server);
}

struct mongo_server *mongo_server_new(const struct mongo_server_options *options)
{
    struct mongo_server *server = mem_zalloc(sizeof *server);
    server->options = *options;
    server->env = env_loop_env(data_loop(options->data));
    list_init(&server->connections);
    list_init(&server->running);
    server->began_ns = env_now_ns(server->env);
    env_timer_init(data_loop(options->data), &server->sweep_timer, on_sweep);
    if (options->shard == 0) document_upkeep_start(options->data);
    return server;
}

void mongo_server_accept(struct mongo_server *server, struct env_stream *stream, struct bytes first)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct connection *connection = mem_zalloc(sizeof *connection);
    connection->server = server;
    connection->stream = stream;
    connection->holder.evict = on_evict;
    connection->login.principal = access_principal_of(stream);
    snprintf(connection->login.peer, sizeof connection->login.peer, "%s", env_stream_peer(stream));
    static const struct backend_type type = {on_terminate};
    backend_open(&connection->backend, server->options.data, &type, PROTOCOL_MONGODB, &connection->login.principal,
                 connection->login.peer);
    list_push_back(&server->connections, &connection->link);
    server->connections_accepted++;
    connection->login.connection_id = server->connections_accepted * server->options.shard_count +
                                      server->options.shard;
    server->connection_count++;
    env_stream_set_events(stream, &events, connection);
    on_data(stream, connection, first);
}

void mongo_server_close_all(struct mongo_server *server)
{
    server->closed = true;
    env_timer_stop(&server->sweep_timer);
    for (struct link *link = list_first(&server->connections), *next; link != NULL; link = next) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);
        next = list_next(&server->connections, link);
        close_connection(connection);
        if (!connection->working) connection_free(connection);
    }
    mongo_transactions_expire(server, UINT64_MAX);
}

void mongo_server_free(struct mongo_server *server)
{
    if (server == NULL) return;
    ASSERT(list_empty(&server->connections));
    mongo_cursors_expire(server, UINT64_MAX);
    mongo_transactions_expire(server, UINT64_MAX);
    collection_cache_clear(&server->cache);
    map_deinit(&server->cursors);
    map_deinit(&server->transactions);
    mem_free(server);
}
