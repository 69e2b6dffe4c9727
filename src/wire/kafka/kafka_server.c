/* kafka_server.c - the connections of the Kafka front end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The requests of a connection run one at a time, and are answered in order. Only a Produce request begins while earlier ones
 * still wait for their commits, so that its batches can join the next commit. */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "env/stall.h"
#include "topic/topic_upkeep.h"
#include "wire/kafka/kafka_internal.h"
#include "wire/timed_request.h"

enum {
    JOBS_MAX = 64, /* of one connection; further requests wait in its input */
    JOB_BYTES_MAX = 16 << 20,
    QUEUED_BYTES_MAX = 1 << 20,
    IDLE_BUFFER_BYTES = 8 << 10,
    ANONYMOUS_FRAME_BYTES_MAX = 16 << 10,
    REQUEST_MEMORY_MAX = 64 << 20,
};

struct connection {
    struct kafka_server *server;
    struct link link;
    struct env_stream *stream; /* NULL once it is closed */
    bool is_dropped;           /* no further request is served, not even a Produce that has arrived whole */
    bool paused;
    struct budget_holder holder;
    struct buf input;
    struct list waiting, begun; /* jobs */
    struct job *running;
    size_t job_count, job_bytes;
    struct kafka_login login;
    struct env_timer settle_timer;
    struct backend backend;
};

struct job {
    struct link link;
    struct connection *connection;
    struct bytes frame;
    size_t holds;
    size_t counted_bytes;
    bool is_bare_token;
    struct kafka_request request;
    struct backend_request listed; /* from when it begins until it is answered */
};

static const struct {
    const char *name;
    void (*run)(struct kafka_request *request);
} handlers[KAFKA_CALL_COUNT] = {
    [KAFKA_PRODUCE] = {"Produce", kafka_produce},
    [KAFKA_FETCH] = {"Fetch", kafka_fetch},
    [KAFKA_LIST_OFFSETS] = {"ListOffsets", kafka_list_offsets},
    [KAFKA_METADATA] = {"Metadata", kafka_metadata},
    [KAFKA_OFFSET_COMMIT] = {"OffsetCommit", kafka_offset_commit},
    [KAFKA_OFFSET_FETCH] = {"OffsetFetch", kafka_offset_fetch},
    [KAFKA_FIND_COORDINATOR] = {"FindCoordinator", kafka_find_coordinator},
    [KAFKA_JOIN_GROUP] = {"JoinGroup", kafka_join_group},
    [KAFKA_HEARTBEAT] = {"Heartbeat", kafka_heartbeat},
    [KAFKA_LEAVE_GROUP] = {"LeaveGroup", kafka_leave_group},
    [KAFKA_SYNC_GROUP] = {"SyncGroup", kafka_sync_group},
    [KAFKA_DESCRIBE_GROUPS] = {"DescribeGroups", kafka_describe_groups},
    [KAFKA_LIST_GROUPS] = {"ListGroups", kafka_list_groups},
    [KAFKA_SASL_HANDSHAKE] = {"SaslHandshake", kafka_sasl_handshake},
    [KAFKA_API_VERSIONS] = {"ApiVersions", kafka_api_versions},
    [KAFKA_CREATE_TOPICS] = {"CreateTopics", kafka_create_topics},
    [KAFKA_DELETE_TOPICS] = {"DeleteTopics", kafka_delete_topics},
    [KAFKA_DELETE_RECORDS] = {"DeleteRecords", kafka_delete_records},
    [KAFKA_INIT_PRODUCER_ID] = {"InitProducerId", kafka_init_producer_id},
    [KAFKA_DESCRIBE_CONFIGS] = {"DescribeConfigs", kafka_describe_configs},
    [KAFKA_ALTER_CONFIGS] = {"AlterConfigs", kafka_alter_topics},
    [KAFKA_SASL_AUTHENTICATE] = {"SaslAuthenticate", kafka_sasl_authenticate},
    [KAFKA_CREATE_PARTITIONS] = {"CreatePartitions", kafka_alter_topics},
    [KAFKA_DELETE_GROUPS] = {"DeleteGroups", kafka_delete_groups},
    [KAFKA_INCREMENTAL_ALTER_CONFIGS] = {"IncrementalAlterConfigs", kafka_alter_topics},
    [KAFKA_OFFSET_DELETE] = {"OffsetDelete", kafka_offset_delete},
    [KAFKA_DESCRIBE_CLUSTER] = {"DescribeCluster", kafka_describe_cluster},
};

/* ---- the life of a connection ---- */

static struct job *first_job(const struct list *jobs)
{
    return list_empty(jobs) ? NULL : CONTAINER_OF(list_first(jobs), struct job, link);
}

static void job_free(struct job *job)
{
    backend_request_end(&job->listed, false);
    link_remove(&job->link);
    job->connection->job_count--;
    job->connection->job_bytes -= job->counted_bytes;
    arena_deinit(&job->request.arena);
    mem_free(job);
}

static void close_stream(struct connection *connection)
{
    if (connection->stream == NULL) return;
    env_stream_close(connection->stream);
    connection->stream = NULL;
    connection->server->options.left(connection->server->options.ctx);
    if (connection->running != NULL && connection->running->request.sleeper != NULL)
        fiber_wake(connection->running->request.sleeper);
    env_timer_start(&connection->settle_timer, 0);
}

/* It is freed later, since callers still use it. The protocol has no way to tell the client why. */
static void drop(struct connection *connection, const char *why)
{
    if (why != NULL && !connection->is_dropped)
        diag(DIAG_DEBUG, "kafka.closed peer=%s why=\"%s\"", connection->login.peer, why);
    close_stream(connection);
    connection->is_dropped = true;
    buf_deinit(&connection->input);
    while (!list_empty(&connection->waiting)) job_free(CONTAINER_OF(list_last(&connection->waiting), struct job, link));
    budget_hold(connection->server->options.budget, &connection->holder, 0);
}

static void count_memory(struct connection *connection)
{
    if (connection->is_dropped) return;
    size_t queued = connection->stream != NULL ? env_stream_queued(connection->stream) : 0;
    budget_hold(connection->server->options.budget, &connection->holder,
                connection->input.cap + connection->job_bytes + queued);
}

static void advance(struct connection *connection);

/* Advances, and frees a connection that has ended. */
static void settle(struct connection *connection)
{
    advance(connection);
    if (connection->stream != NULL || connection->job_count != 0) return;
    drop(connection, NULL);
    env_timer_stop(&connection->settle_timer);
    link_remove(&connection->link);
    backend_close(&connection->backend);
    scram_deinit(&connection->login.scram);
    mem_free(connection);
}

static void on_settle_timer(struct env_timer *timer) { settle(CONTAINER_OF(timer, struct connection, settle_timer)); }

/* ---- requests ---- */

static struct job *job_of(struct kafka_request *request) { return CONTAINER_OF(request, struct job, request); }

static void count_job(struct job *job)
{
    job->connection->job_bytes += job->request.arena.bytes - job->counted_bytes;
    job->counted_bytes = job->request.arena.bytes;
}

bool kafka_go_on(struct kafka_request *request)
{
    struct job *job = job_of(request);
    count_job(job);
    count_memory(job->connection);
    if (request->arena.bytes > REQUEST_MEMORY_MAX) drop(job->connection, "a request needs more than 64 MiB");
    if (data_yield(request->session, &request->err) != ST_OK) drop(job->connection, NULL);
    return !job->connection->is_dropped;
}

bool kafka_sleep(struct kafka_request *request, uint64_t ns)
{
    const struct connection *connection = job_of(request)->connection;
    struct backend_request *listed = &job_of(request)->listed;
    uint64_t began_ns = env_now_ns(request->server->env);
    request->sleeper = fiber_current();
    listed->waits_for_data = true;
    if (connection->stream != NULL) fiber_suspend_for(ns);
    listed->waited_ns += env_now_ns(request->server->env) - began_ns;
    request->sleeper = NULL;
    return kafka_go_on(request) && connection->stream != NULL;
}

void kafka_hold(struct kafka_request *request) { job_of(request)->holds++; }

void kafka_release(struct kafka_request *request)
{
    ASSERT(job_of(request)->holds != 0);
    job_of(request)->holds--;
    settle(job_of(request)->connection);
}

static bool is_logged_in(const struct connection *connection)
{
    return access_is_logged_in(data_access(connection->server->options.data), connection->login.principal);
}

/* Its call, and its group or its first topic. */
static void describe(struct job *job)
{
    const struct kafka_message *message = &job->request.message;
    struct bytes object = message->group_id;
    struct kind_text text;
    if (object.n == 0 && message->topics.count != 0) object = ((const struct kafka_topic *)message->topics.items)->name;
    kind_text_begin(&text, handlers[message->call].name);
    if (object.n != 0) kind_text_add(&text, " ");
    kind_text_put(&text, object);
    backend_request_describe(&job->listed, PROTOCOL_KAFKA, job->connection->login.principal, kind_text_view(&text));
}

static void serve(struct job *job)
{
    struct kafka_request *request = &job->request;
    struct kafka_message *message = &request->message;
    if (request->login->has_bare_tokens) {
        job->is_bare_token = true;
        message->token = job->frame;
        kafka_sasl_authenticate(request);
        return;
    }
    bool is_whole = kafka_request_decode(&request->arena, job->frame, message);
    if (message->call == KAFKA_API_VERSIONS) {
        if (!is_whole)
            *message = (struct kafka_message){KAFKA_API_VERSIONS, 0, message->correlation_id,
                                              .error = KAFKA_UNSUPPORTED_VERSION};
    } else if (!is_whole) {
        drop(job->connection, "a request is damaged, or its call or version is not supported");
    } else if (message->call != KAFKA_SASL_HANDSHAKE && message->call != KAFKA_SASL_AUTHENTICATE &&
               !is_logged_in(job->connection)) {
        drop(job->connection, "the client has not logged in");
    }
    if (!kafka_go_on(request)) return;
    describe(job);
    handlers[message->call].run(request);
}

static void run_job(void *ctx)
{
    stall_label("kafka");
    struct job *job = ctx;
    struct kafka_request *request = &job->request;
    request->session = data_session_open(request->server->options.data, request->login->principal);
    backend_request_begin(&job->listed, &job->connection->backend);
    backend_request_use(&job->listed, request->session, NULL, USE_LOCKS);
    serve(job);
    backend_request_release(&job->listed);
    data_session_close(request->session);
    request->session = NULL;
    job->connection->running = NULL;
    kafka_release(request);
}

/* Waiting for records or for a group's other members does not make a request slow. */
static void count_request(struct job *job)
{
    struct backend_request *listed = &job->listed;
    if (listed->kind == NULL) return;
    const struct kafka_request *request = &job->request;
    uint64_t now_ns = env_now_ns(request->server->env);
    timed_request_record(request_label_of(listed, PROTOCOL_KAFKA, handlers[request->message.call].name),
                         now_ns - listed->began_ns - listed->waited_ns, now_ns);
    backend_request_end(listed, request->message.error == KAFKA_OK && !job->connection->is_dropped);
}

static void send_response(struct job *job)
{
    struct connection *connection = job->connection;
    const struct kafka_request *request = &job->request;
    struct buf out = {0};
    if (connection->stream != NULL && (request->reply == REPLY_SEND || request->reply == REPLY_SEND_AND_CLOSE)) {
        if (!job->is_bare_token) {
            kafka_response_encode(&request->message, &out);
        } else if (request->reply == REPLY_SEND) {
            buf_put_be32(&out, (uint32_t)request->message.token.n);
            buf_put_bytes(&out, request->message.token);
        }
    }
    if (out.n != 0) env_stream_write(connection->stream, buf_view(&out));
    buf_deinit(&out);
    if (request->reply == REPLY_SEND_AND_CLOSE || request->reply == REPLY_CLOSE) drop(connection, request->err.text);
}

/* ---- input ---- */

static bool is_full(const struct connection *connection)
{
    return connection->job_count >= JOBS_MAX || connection->job_bytes > JOB_BYTES_MAX;
}

static void add_job(struct connection *connection, struct bytes frame)
{
    struct job *job = mem_zalloc(sizeof *job);
    job->connection = connection;
    job->request.server = connection->server;
    job->request.login = &connection->login;
    job->frame = kafka_copy(&job->request, frame);
    list_push_back(&connection->waiting, &job->link);
    connection->job_count++;
    count_job(job);
}

static void take_frames(struct connection *connection)
{
    size_t taken = 0;
    while (!is_full(connection) && connection->input.n - taken >= 4) {
        size_t size = get_be32(connection->input.p + taken);
        if (size > (is_logged_in(connection) ? KAFKA_FRAME_BYTES_MAX : ANONYMOUS_FRAME_BYTES_MAX)) {
            drop(connection, "a request is too large");
            return;
        }
        if (size > connection->input.n - taken - 4) break;
        add_job(connection, bytes_of(connection->input.p + taken + 4, size));
        taken += 4 + size;
    }
    if (taken != 0) buf_consume(&connection->input, taken);
    if (connection->input.n == 0) buf_clear_keep(&connection->input, IDLE_BUFFER_BYTES);
}

/* A producer that wants no acknowledgements may close its connection at once, so its requests are served even then. A client
 * that does not read its responses is not served until it does. */
static void begin_next_job(struct connection *connection)
{
    struct job *job = first_job(&connection->waiting);
    if (job == NULL || connection->running != NULL) return;
    bool produces = job->frame.n >= 2 && get_be16(job->frame.p) == KAFKA_PRODUCE && !connection->login.has_bare_tokens;
    if (!produces && !list_empty(&connection->begun)) return;
    if (data_stopping(connection->server->options.data) || (connection->stream == NULL && !produces)) {
        drop(connection, NULL);
    } else if (connection->stream == NULL || env_stream_queued(connection->stream) <= QUEUED_BYTES_MAX) {
        link_remove(&job->link);
        list_push_back(&connection->begun, &job->link);
        connection->running = job;
        job->holds = 1;
        data_spawn(connection->server->options.data, run_job, job);
    }
}

static void advance(struct connection *connection)
{
    for (struct job *job; (job = first_job(&connection->begun)) != NULL && job->holds == 0;) {
        count_request(job);
        send_response(job);
        job_free(job);
    }
    take_frames(connection);
    begin_next_job(connection);
    if (connection->stream != NULL && is_full(connection) != connection->paused) {
        connection->paused = !connection->paused;
        (connection->paused ? env_stream_pause : env_stream_resume)(connection->stream);
    }
    count_memory(connection);
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct connection *connection = ctx;
    buf_put_bytes(&connection->input, data);
    advance(connection);
}

static void on_drained(struct env_stream *stream, void *ctx) { advance(ctx); }

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { close_stream(ctx); }

static void on_evict(struct budget_holder *holder, const char *why)
{
    drop(CONTAINER_OF(holder, struct connection, holder), why);
}

static void on_terminate(struct backend *backend) { drop(CONTAINER_OF(backend, struct connection, backend), NULL); }

/* ---- the server ---- */

struct kafka_server *kafka_server_new(const struct kafka_server_options *options)
{
    struct kafka_server *server = mem_zalloc(sizeof *server);
    server->options = *options;
    server->env = env_loop_env(data_loop(options->data));
    list_init(&server->connections);
    list_init(&server->fetches);
    if (options->does_upkeep) topic_upkeep_start(options->data);
    return server;
}

void kafka_server_accept(struct kafka_server *server, struct env_stream *stream, struct bytes first)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct connection *connection = mem_zalloc(sizeof *connection);
    connection->server = server;
    connection->stream = stream;
    connection->holder.evict = on_evict;
    connection->login.principal = access_principal_of(stream);
    snprintf(connection->login.peer, sizeof connection->login.peer, "%s", env_stream_peer(stream));
    static const struct backend_type type = {on_terminate};
    backend_open(&connection->backend, server->options.data, &type, PROTOCOL_KAFKA, &connection->login.principal,
                 connection->login.peer);
    list_init(&connection->waiting);
    list_init(&connection->begun);
    env_timer_init(data_loop(server->options.data), &connection->settle_timer, on_settle_timer);
    list_push_back(&server->connections, &connection->link);
    env_stream_set_events(stream, &events, connection);
    on_data(stream, connection, first);
}

void kafka_server_close_all(struct kafka_server *server)
{
    for (struct link *link = list_first(&server->connections), *next; link != NULL; link = next) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);
        next = list_next(&server->connections, link);
        drop(connection, NULL);
        settle(connection);
    }
}

void kafka_server_free(struct kafka_server *server)
{
    if (server == NULL) return;
    ASSERT(list_empty(&server->connections) && server->appenders.count == 0);
    bytes_map_deinit(&server->appenders);
    mem_free(server);
}
