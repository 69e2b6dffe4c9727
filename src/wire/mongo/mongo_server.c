/* mongo_server.c - the MongoDB front end's framing, and commands that run on another shard.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdatomic.h>

#include "base/mem.h"
#include "data/projects.h"
#include "data/shares.h"
#include "document/upkeep.h"
#include "env/stall.h"
#include "wire/admission.h"
#include "wire/mongo/mongo_internal.h"
#include "wire/mongo/mongo_latencies.h"
#include "wire/timed_request.h"

#define POLL_NS  (100 * NS_PER_MS)
#define SWEEP_NS (5 * NS_PER_S)

enum { SENDS_MAX = 50 }; /* of one job, while the other shard does not serve its project */

/* One request. Only the shard that runs it touches `command` until it is back. */
struct mongo_job {
    struct mongo_command command;
    struct buf output;
    struct bson (*ask)(struct mongo_command *errand); /* of an errand; NULL: it is a client's command */
    struct bson answer;
    atomic_int references;
    uint16_t home;
    uint32_t process_id; /* of its connection */
    uint32_t project;
    bool was_taken; /* by its project's server on the other shard */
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
    mongo_latencies_add(&job->command, env_now_ns(job->command.server->env) - timed.began_ns - job->command.waited_ns);
    struct bson reply = mongo_command_reply(&job->command);
    job->command.message.repeats &= doc_ok(&job->command.context);
    mongo_reply_put(&job->output, &job->command.message, reply);
}

static void send_home(const struct mongo_server_options *options, struct mongo_job *job)
{
    if (!options->send(options->ctx, job->home, job)) job_unref(job);
}

static void run_guest(void *ctx)
{
    stall_label("mongodb");
    struct mongo_job *job = ctx;
    const struct mongo_server_options *options = &job->command.server->options;
    struct backend_request listed = {0};
    if (job->ask == NULL) backend_request_visit(&listed, options->data, job->process_id);
    job->command.listed = &listed;
    if (job->ask == NULL) share_enter(options->data, job->command.principal);
    job_run(job);
    job->command.listed = NULL;
    backend_request_end(&listed, false);
    send_home(options, job);
}

void mongo_server_receive(struct mongo_server *server, struct mongo_job *job)
{
    ASSERT(server == server->of_default);
    if (job->home == server->options.shard) {
        job->is_back = true;
        if (job->waiter != NULL) fiber_wake(job->waiter);
        job_unref(job);
        return;
    }
    ASSERT(!job->was_taken);
    struct data *data = data_of_project(server->options.data, job->project);
    if (data == NULL || data_stopping(data)) {
        send_home(&server->options, job);
        return;
    }
    job->was_taken = true;
    job->command.server = data_servers(data)->mongo;
    data_spawn(data, run_guest, job);
}

/* Returns false if the server stops first. */
static bool send_and_wait(struct mongo_server *server, struct mongo_job *job, uint16_t shard)
{
    job->is_back = false;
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

/* Shards learn of a change of projects one after another. So if the other shard does not serve this one, it soon will, or this
 * server is about to stop. Returns false if the job has no result. */
static bool run_elsewhere(struct mongo_server *server, struct mongo_job *job, uint16_t shard)
{
    job->command.login = NULL;
    job->project = data_project(server->options.data);
    for (int sends = 0; sends < SENDS_MAX && !server->closed && send_and_wait(server, job, shard); sends++) {
        if (job->was_taken) return true;
        fiber_sleep(POLL_NS);
    }
    return false;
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
        else if (!run_elsewhere(server, job, shard))
            doc_fail(context, DOC_SHUTTING_DOWN, "%s", data_stop_reason(server->options.data));
        if (doc_ok(context)) doc_list_add(context, &answers, doc_copy(context, job->answer));
        job_unref(job);
    }
    return answers;
}

/* ---- connections ---- */

static struct mongo_login *login_of(struct connection *base) { return CONTAINER_OF(base, struct mongo_login, base); }

static void describe(struct mongo_command *command)
{
    struct kind_text text;
    mongo_command_describe(command, &text);
    command->shape = arena_string(&command->context.arena, kind_text_view(&text));
    backend_request_describe(command->listed, PROTOCOL_MONGODB, command->principal, kind_text_view(&text));
}

static void serve(struct connection *base, size_t size)
{
    struct mongo_server *server = base->server;
    struct mongo_job *job = mem_zalloc(sizeof *job);
    struct mongo_command *command = &job->command;
    atomic_init(&job->references, 1);
    job->home = server->options.shard;
    job->process_id = base->backend.process_id;
    struct backend_request listed;
    backend_request_begin(&listed, &base->backend);
    *command = (struct mongo_command){
        .server = server, .principal = base->principal, .login = login_of(base), .listed = &listed};
    command->login->connection_id = base->number * server->options.shard_count + server->options.shard;
    if (command->login->is_balanced) command->pinned_to = command->login->connection_id;
    memcpy(command->peer, base->backend.peer, sizeof command->peer);
    uint8_t *message = arena_copy(&command->context.arena, connection_input(base).p, size);
    connection_consume(base, size);
    bool parsed = mongo_message_parse(&command->context, bytes_of(message, size), &command->message);
    if (parsed) describe(command);
    uint16_t shard = parsed ? mongo_command_shard(command) : job->home;
    if (shard == job->home) job_run(job);
    else if (!run_elsewhere(server, job, shard)) connection_close(base, CLOSE_ASKED, NULL);
    bool counts = base->stream != NULL && job->is_on_data && doc_ok(&command->context);
    if (counts) listed.waited_ns = command->waited_ns;
    else if (base->stream != NULL && job->is_on_data)
        backend_request_fail(&listed, "%s", doc_code_name(command->context.code));
    backend_request_end(&listed, counts);
    if (base->stream != NULL) connection_write(base, buf_view(&job->output)); /* else another shard may have the job */
    if (base->stream != NULL && command->message.repeats) {
        put_u32(message + 4, 0); /* the next reply answers this one, whose id is 0 */
        connection_put_back(base, bytes_of(message, size));
    }
    job_unref(job);
}

/* The size of the next message, if it is whole; else 0. A length that cannot be right closes the connection. */
static size_t next_message(struct connection *base)
{
    if (base->stream == NULL || !connection_await(base, MONGO_HEADER_BYTES)) return 0;
    bool trusted = access_is_logged_in(data_access(base->data), base->principal);
    size_t size = get_u32(connection_input(base).p);
    if (size >= MONGO_HEADER_BYTES && size <= (trusted ? MONGO_MESSAGE_BYTES_MAX : ANONYMOUS_MESSAGE_BYTES_MAX))
        return connection_await(base, size) ? size : 0;
    connection_close(base, CLOSE_ASKED, NULL);
    return 0;
}

static void count_in_project(struct mongo_login *login)
{
    struct mongo_server *server = login->base.server;
    if (login->is_counted || login->base.data == login->base.all->data) return;
    login->is_counted = true;
    server->open_count++;
    server->entered_count++;
}

static struct bson release_here(struct mongo_command *errand)
{
    uint64_t connection_id = get_u64(command_field(errand, "connection").data.p);
    ASSERT(connection_id != 0);
    mongo_cursors_release(errand->server, connection_id);
    mongo_transactions_release(errand->server, connection_id);
    return BSON_EMPTY;
}

/* A driver behind a load balancer can't come back to this node, to end what it has begun on a connection that is now closed. */
static void release_pinned(struct mongo_login *login)
{
    struct mongo_command command = {.server = login->base.server};
    struct doc_context *context = &command.context;
    login->is_balanced = false;
    if (command.server->closed) return;
    mongo_ask_shards(&command, release_here,
                     doc_of(context, "connection", doc_wide(context, BSON_INT64, (int64_t)login->connection_id)));
    arena_deinit(&context->arena);
}

static void work(struct connection *base)
{
    stall_label("mongodb");
    for (size_t size; !connection_is_backed_up(base) && (size = next_message(base)) != 0; fiber_yield()) {
        struct admission_turn turn = {0};
        bool is_admitted = admission_enter(&turn, base, size, GROWTH_OF_VALUES, NULL, NULL);
        if (is_admitted && base->stream != NULL) serve(base, size);
        admission_leave(&turn);
        count_in_project(login_of(base));
    }
    if (base->stream == NULL && login_of(base)->is_balanced) release_pinned(login_of(base));
}

static void on_deinit(struct connection *base)
{
    struct mongo_server *server = base->server;
    if (login_of(base)->is_counted) server->open_count--;
    scram_deinit(&login_of(base)->scram);
}

const struct connection_type mongo_connection_type = {
    .size = sizeof(struct mongo_login), .is_backend = true, .work = work, .deinit = on_deinit};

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

void mongo_server_stop(struct mongo_server *server)
{
    server->closed = true;
    env_timer_stop(&server->sweep_timer);
    mongo_cursors_expire(server, UINT64_MAX); /* a change stream's sessions would keep the project from being freed */
    mongo_transactions_expire(server, UINT64_MAX);
}

struct mongo_server *mongo_server_new(const struct mongo_server_options *options)
{
    struct mongo_server *server = mem_zalloc(sizeof *server);
    server->options = *options;
    server->env = env_loop_env(data_loop(options->data));
    struct data *of_default = data_of_default_project(options->data);
    server->of_default = options->data == of_default ? server : data_servers(of_default)->mongo;
    list_init(&server->running);
    list_init(&server->counted);
    server->began_ns = env_now_ns(server->env);
    env_timer_init(data_loop(options->data), &server->sweep_timer, on_sweep);
    if (options->shard == 0) document_upkeep_start(options->data);
    return server;
}

void mongo_server_free(struct mongo_server *server)
{
    if (server == NULL) return;
    mongo_cursors_expire(server, UINT64_MAX);
    mongo_transactions_expire(server, UINT64_MAX);
    collection_cache_clear(&server->cache);
    map_deinit(&server->cursors);
    mongo_latencies_clear(server);
    map_deinit(&server->transactions);
    map_deinit(&server->keepers);
    mem_free(server);
}
