/* kafka_server.c - the Kafka front end's framing, and the order of a connection's requests.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The requests of a connection run one at a time, and are answered in order. Only a Produce request begins while earlier ones
 * still wait for their commits, so that its batches can join the next commit.
 *
 * Clients send a partition's requests to its leader and to no other node. So a node that stops serves them until it hands its
 * partitions over. From then on it begins no request that needs a response. It answers those under way and closes the connection,
 * upon which clients ask for the new leaders and send the others again. */
#include "base/diag.h"
#include "base/mem.h"
#include "data/projects.h"
#include "data/shares.h"
#include "env/stall.h"
#include "env/stream_pace.h"
#include "topic/topic_upkeep.h"
#include "wire/connection_share.h"
#include "wire/kafka/kafka_internal.h"
#include "wire/timed_request.h"

enum {
    JOBS_MAX = 64, /* of one connection; further requests wait in its input */
    LARGE_FRAME_BYTES = 256 << 10,
    REQUEST_MEMORY_MAX = 64 << 20,
};

struct kafka_connection {
    struct connection base;
    bool is_running; /* a request has a fiber */
    struct kafka_login login;
    struct fetch_wait wait;
    uint64_t number; /* drawn at its first use */
};

struct job {
    struct connection_request base;
    struct bytes frame;
    size_t holds;
    bool is_bare_token;
    struct kafka_request request;
    struct backend_request listed; /* from when it begins until it is answered */
};

static const struct {
    const char *name;
    void (*run)(struct kafka_request *request);
    bool frees_space; /* see data_set_frees_space. Consuming does, as records may be deleted only afterwards */
} handlers[KAFKA_CALL_COUNT] = {
    [KAFKA_PRODUCE] = {"Produce", kafka_produce},
    [KAFKA_FETCH] = {"Fetch", kafka_fetch},
    [KAFKA_LIST_OFFSETS] = {"ListOffsets", kafka_list_offsets},
    [KAFKA_METADATA] = {"Metadata", kafka_metadata},
    [KAFKA_OFFSET_COMMIT] = {"OffsetCommit", kafka_offset_commit, true},
    [KAFKA_OFFSET_FETCH] = {"OffsetFetch", kafka_offset_fetch},
    [KAFKA_FIND_COORDINATOR] = {"FindCoordinator", kafka_find_coordinator},
    [KAFKA_JOIN_GROUP] = {"JoinGroup", kafka_join_group, true},
    [KAFKA_HEARTBEAT] = {"Heartbeat", kafka_heartbeat, true},
    [KAFKA_LEAVE_GROUP] = {"LeaveGroup", kafka_leave_group, true},
    [KAFKA_SYNC_GROUP] = {"SyncGroup", kafka_sync_group, true},
    [KAFKA_DESCRIBE_GROUPS] = {"DescribeGroups", kafka_describe_groups},
    [KAFKA_LIST_GROUPS] = {"ListGroups", kafka_list_groups},
    [KAFKA_SASL_HANDSHAKE] = {"SaslHandshake", kafka_sasl_handshake},
    [KAFKA_API_VERSIONS] = {"ApiVersions", kafka_api_versions},
    [KAFKA_CREATE_TOPICS] = {"CreateTopics", kafka_create_topics},
    [KAFKA_DELETE_TOPICS] = {"DeleteTopics", kafka_delete_topics, true},
    [KAFKA_DELETE_RECORDS] = {"DeleteRecords", kafka_delete_records, true},
    [KAFKA_INIT_PRODUCER_ID] = {"InitProducerId", kafka_init_producer_id},
    [KAFKA_ADD_PARTITIONS_TO_TXN] = {"AddPartitionsToTxn", kafka_add_partitions_to_txn},
    [KAFKA_ADD_OFFSETS_TO_TXN] = {"AddOffsetsToTxn", kafka_add_offsets_to_txn, true},
    [KAFKA_END_TXN] = {"EndTxn", kafka_end_txn, true},
    [KAFKA_TXN_OFFSET_COMMIT] = {"TxnOffsetCommit", kafka_offset_commit, true},
    [KAFKA_DESCRIBE_CONFIGS] = {"DescribeConfigs", kafka_describe_configs},
    [KAFKA_ALTER_CONFIGS] = {"AlterConfigs", kafka_alter_topics, true},
    [KAFKA_DESCRIBE_LOG_DIRS] = {"DescribeLogDirs", kafka_describe_log_dirs},
    [KAFKA_SASL_AUTHENTICATE] = {"SaslAuthenticate", kafka_sasl_authenticate},
    [KAFKA_CREATE_PARTITIONS] = {"CreatePartitions", kafka_alter_topics},
    [KAFKA_DELETE_GROUPS] = {"DeleteGroups", kafka_delete_groups, true},
    [KAFKA_INCREMENTAL_ALTER_CONFIGS] = {"IncrementalAlterConfigs", kafka_alter_topics, true},
    [KAFKA_OFFSET_DELETE] = {"OffsetDelete", kafka_offset_delete, true},
    [KAFKA_DESCRIBE_CLUSTER] = {"DescribeCluster", kafka_describe_cluster},
    [KAFKA_DESCRIBE_TRANSACTIONS] = {"DescribeTransactions", kafka_describe_transactions},
    [KAFKA_LIST_TRANSACTIONS] = {"ListTransactions", kafka_list_transactions},
    [KAFKA_CONSUMER_GROUP_HEARTBEAT] = {"ConsumerGroupHeartbeat", kafka_consumer_group_heartbeat, true},
    [KAFKA_CONSUMER_GROUP_DESCRIBE] = {"ConsumerGroupDescribe", kafka_consumer_group_describe},
};

static struct kafka_connection *kafka_of(struct connection *base)
{
    return CONTAINER_OF(base, struct kafka_connection, base);
}

static void drop(struct connection *base, const char *why) { connection_close(base, CLOSE_ASKED, why); }

/* ---- requests ---- */

static struct job *job_of(struct kafka_request *request) { return CONTAINER_OF(request, struct job, request); }

static size_t memory_of(const struct kafka_request *request)
{
    return request->arena.bytes + (request->large_frame != NULL ? request->large_frame->buf.n : 0);
}

bool kafka_go_on(struct kafka_request *request)
{
    struct connection *connection = request->connection;
    connection_request_resize(&job_of(request)->base, memory_of(request));
    if (memory_of(request) > REQUEST_MEMORY_MAX) drop(connection, "a request needs more than 64 MiB");
    if (data_yield(request->session, &request->err) != ST_OK) drop(connection, NULL);
    return !connection->is_dropped;
}

bool kafka_sleep(struct kafka_request *request, uint64_t ns)
{
    struct connection *connection = request->connection;
    struct backend_request *listed = &job_of(request)->listed;
    uint64_t began_ns = env_now_ns(request->server->env);
    listed->waits_for_data = true;
    if (connection->stream != NULL) connection_wait(connection, ns);
    listed->waited_ns += env_now_ns(request->server->env) - began_ns;
    return kafka_go_on(request) && connection->stream != NULL && !connection_is_finishing(connection);
}

void kafka_hold(struct kafka_request *request) { job_of(request)->holds++; }

void kafka_release(struct kafka_request *request)
{
    ASSERT(job_of(request)->holds != 0);
    job_of(request)->holds--;
    connection_advance(request->connection);
}

uint64_t kafka_connection_number(struct kafka_request *request)
{
    struct kafka_connection *connection = kafka_of(request->connection);
    while (connection->number < FIRST_CONNECTION) connection->number = env_random_u64(request->server->env);
    return connection->number;
}

static bool is_logged_in(struct connection *base)
{
    return access_is_logged_in(data_access(base->data), base->principal);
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
    backend_request_describe(&job->listed, PROTOCOL_KAFKA, job->base.connection->principal, kind_text_view(&text));
}

static void serve(struct job *job)
{
    struct kafka_request *request = &job->request;
    struct kafka_message *message = &request->message;
    bool is_whole = !request->login->has_bare_tokens && kafka_request_decode(&request->arena, job->frame, message);
    if (job->base.began_in >= SERVING_HANDS_OVER &&
        !(is_whole && message->call == KAFKA_PRODUCE && message->acks == 0)) {
        request->reply = REPLY_NOTHING;
        return;
    }
    if (request->login->has_bare_tokens) {
        job->is_bare_token = true;
        message->token = job->frame;
        kafka_sasl_authenticate(request);
        return;
    }
    if (message->call == KAFKA_API_VERSIONS) {
        if (!is_whole)
            *message = (struct kafka_message){KAFKA_API_VERSIONS, 0, message->correlation_id,
                                              .error = KAFKA_UNSUPPORTED_VERSION};
    } else if (!is_whole) {
        drop(job->base.connection, "a request is damaged, or its call or version is not supported");
    } else if (message->call != KAFKA_SASL_HANDSHAKE && message->call != KAFKA_SASL_AUTHENTICATE &&
               !is_logged_in(job->base.connection)) {
        drop(job->base.connection, "the client has not logged in");
    }
    if (!kafka_go_on(request)) return;
    uint64_t requests_before = share_request_count(request->server->data);
    describe(job);
    request->server->of_default->own_requests += share_request_count(request->server->data) - requests_before;
    data_set_frees_space(request->session, handlers[message->call].frees_space);
    handlers[message->call].run(request);
}

static void run_job(void *ctx)
{
    stall_label("kafka");
    struct job *job = ctx;
    struct kafka_request *request = &job->request;
    request->session = data_session_open(request->server->data, request->connection->principal);
    backend_request_begin(&job->listed, &job->base.connection->backend);
    backend_request_use(&job->listed, request->session, NULL, USE_LOCKS);
    serve(job);
    backend_request_release(&job->listed);
    data_session_close(request->session);
    request->session = NULL;
    kafka_of(job->base.connection)->is_running = false;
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
    if (request->message.error != KAFKA_OK) backend_request_fail(listed, "%d", (int)request->message.error);
    backend_request_end(listed, request->message.error == KAFKA_OK && !job->base.connection->is_dropped);
}

static void send_response(struct job *job)
{
    struct connection *connection = job->base.connection;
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
    connection_write(connection, buf_view(&out));
    buf_deinit(&out);
    if (request->reply == REPLY_SEND_AND_CLOSE || request->reply == REPLY_CLOSE) drop(connection, request->err.text);
}

/* ---- input ---- */

/* Consumes the frame, which begins with its size. */
static void begin_job(struct connection *base, struct bytes frame)
{
    struct job *job = mem_zalloc(sizeof *job);
    job->request.server = base->server;
    job->request.connection = base;
    job->request.login = &kafka_of(base)->login;
    job->request.wait = &kafka_of(base)->wait;
    if (frame.n >= LARGE_FRAME_BYTES) {
        job->request.large_frame = connection_share(base, &frame);
    } else {
        frame = kafka_copy(&job->request, frame);
        connection_consume(base, frame.n);
    }
    job->frame = bytes_of(frame.p + 4, frame.n - 4);
    job->holds = 1;
    connection_request_begin(&job->base, base, memory_of(&job->request));
    kafka_of(base)->is_running = true;
    data_spawn(job->request.server->data, run_job, job);
}

/* A producer that wants no acknowledgements may close its connection at once, so its requests are served even then. */
static void take_frame(struct connection *base)
{
    if (kafka_of(base)->is_running || !connection_has_room(base, JOBS_MAX) || !connection_await(base, 4)) return;
    size_t size = get_be32(connection_input(base).p);
    if (size > (is_logged_in(base) ? KAFKA_FRAME_BYTES_MAX : ANONYMOUS_MESSAGE_BYTES_MAX)) {
        drop(base, "a request is too large");
        return;
    }
    if (size >= LARGE_FRAME_BYTES) stream_pace_reads(base->stream);
    if (!connection_await(base, 4 + size)) return;
    struct bytes frame = bytes_of(connection_input(base).p + 4, size);
    bool produces = size >= 2 && get_be16(frame.p) == KAFKA_PRODUCE && !kafka_of(base)->login.has_bare_tokens;
    if (!produces && (base->request_count != 0 || base->stream == NULL)) return;
    begin_job(base, bytes_of(connection_input(base).p, 4 + size));
}

static void advance(struct connection *base)
{
    for (struct link *link = list_first(&base->requests), *next; link != NULL; link = next) {
        struct job *job = CONTAINER_OF(link, struct job, base.link);
        if (job->holds != 0) break;
        next = list_next(&base->requests, link);
        count_request(job);
        send_response(job);
        backend_request_end(&job->listed, false);
        connection_request_end(&job->base);
        arena_deinit(&job->request.arena);
        shared_buf_unref(job->request.large_frame);
        mem_free(job);
    }
    take_frame(base);
}

/* ---- the server ---- */

/* The protocol has no way to tell the client why. */
static void on_closing(struct connection *base, enum close_cause cause, const char *why)
{
    if (why != NULL) diag(DIAG_DEBUG, "kafka.closed peer=%s why=\"%s\"", base->backend.peer, why);
}

static void on_deinit(struct connection *base)
{
    scram_deinit(&kafka_of(base)->login.scram);
    fetch_wait_deinit(&kafka_of(base)->wait);
}

static bool on_drain(struct connection *base)
{
    return base->all->phase == SERVING_DRAINS ? connection_is_finishing(base) : connection_close_when_quiet(base);
}

const struct connection_type kafka_connection_type = {.size = sizeof(struct kafka_connection),
                                                      .is_backend = true,
                                                      .outlives_client = true,
                                                      .advance = advance,
                                                      .closing = on_closing,
                                                      .deinit = on_deinit,
                                                      .drain = on_drain};

struct kafka_server *kafka_server_new(struct data *data, bool does_upkeep)
{
    struct kafka_server *server = mem_zalloc(sizeof *server);
    server->data = data;
    server->env = env_loop_env(data_loop(data));
    server->of_default = data_project(data) == PROJECT_DEFAULT ? server
                                                               : data_servers(data_of_default_project(data))->kafka;
    if (does_upkeep) topic_upkeep_start(data);
    return server;
}

void kafka_server_configure(struct kafka_server *server, bool creates_topics, uint64_t session_timeout_ns)
{
    server->no_auto_topics = !creates_topics;
    server->session_timeout_ms = (uint32_t)(session_timeout_ns / NS_PER_MS);
}

void kafka_server_free(struct kafka_server *server)
{
    if (server == NULL) return;
    topic_spread_deinit(&server->spread);
    mem_free(server);
}
