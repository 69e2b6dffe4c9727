/* cql_server.c - the connections of the CQL front end, and their logins.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/cql/cql_server.h"

#include <stdio.h>

#include "base/mem.h"
#include "cql/exec/cql_engine.h"
#include "env/stall.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/scalar.h"
#include "sql/session/embedded.h"
#include "wire/cql/cql_frame.h"
#include "wire/timed_request.h"

enum {
    REQUESTS_MAX = 256, /* under way on one connection; further ones wait in its input */
    REQUEST_BYTES_MAX = 16 << 20,
    QUEUED_BYTES_MAX = 1 << 20,
    IDLE_BUFFER_BYTES = 8 << 10,
    ANONYMOUS_FRAME_BYTES_MAX = 16 << 10,
    COMPRESSED_BYTES_MIN = 512, /* smaller responses are sent as they are */
    EVENT_STREAM = 0xffff,
};

enum phase { PHASE_NEW, PHASE_LOGIN, PHASE_CHECKING, PHASE_READY };

struct cql_server {
    struct cql_server_options options;
    struct cql_engine *engine;
    struct list connections;
};

struct connection {
    struct cql_server *server;
    struct link link;
    struct env_stream *stream; /* NULL once it is closed */
    struct budget_holder holder;
    struct buf input;
    size_t skip_bytes; /* of a frame that was refused for its size */
    struct list jobs;
    size_t job_count, job_bytes;
    bool paused;
    enum phase phase;
    enum cql_compression compression;
    struct principal principal;
    char keyspace[CQL_OBJECT_NAME_MAX + 1];
    unsigned events;
    struct env_timer free_timer;
    struct backend backend;
};

struct job {
    struct link link;
    struct connection *connection;
    struct bytes frame;
    size_t size; /* of the frame, once it is expanded */
    enum cql_compression compression;
    struct cql_frame parsed;
    struct cql_request request;
};

/* ---- the life of a connection ---- */

static void connection_free(struct connection *connection)
{
    env_timer_stop(&connection->free_timer);
    backend_close(&connection->backend);
    link_remove(&connection->link);
    buf_deinit(&connection->input);
    mem_free(connection);
}

static void on_free_timer(struct env_timer *timer)
{
    connection_free(CONTAINER_OF(timer, struct connection, free_timer));
}

/* It is freed later, by its last job or by a timer, since callers still use it. */
static void close_connection(struct connection *connection)
{
    if (connection->stream == NULL) return;
    const struct cql_server_options *options = &connection->server->options;
    env_stream_close(connection->stream);
    connection->stream = NULL;
    budget_hold(options->budget, &connection->holder, 0);
    options->left(options->ctx);
    for (struct link *link = list_first(&connection->jobs); link != NULL; link = list_next(&connection->jobs, link))
        cql_request_abandon(&CONTAINER_OF(link, struct job, link)->request);
    if (connection->job_count == 0) env_timer_start(&connection->free_timer, 0);
}

/* ---- requests ---- */

/* The token is an authorization id, a user and a password, with zero bytes between them. */
static bool log_in(struct connection *connection, struct bytes token, struct sql_error *err)
{
    const uint8_t *first = token.n != 0 ? memchr(token.p, 0, token.n) : NULL;
    struct bytes rest = first != NULL ? text_from(token, (size_t)(first - token.p) + 1) : BYTES_LIT("");
    const uint8_t *second = memchr(rest.p, 0, rest.n);
    if (second == NULL) return sql_fail(err, "28000", "The token holds no user and password");
    char peer[64];
    struct error refusal;
    snprintf(peer, sizeof peer, "%s", env_stream_peer(connection->stream));
    struct login login = {"cql", peer, bytes_of(rest.p, (size_t)(second - rest.p))};
    connection->phase = PHASE_CHECKING;
    enum status st = access_login_password(data_access(connection->server->options.data), &login,
                                           text_from(rest, login.user.n + 1), &connection->principal, &refusal);
    connection->phase = st == ST_OK ? PHASE_READY : PHASE_LOGIN;
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "28P01" : "53000", "%s", refusal.text);
}

static void put_supported(struct buf *out)
{
    buf_put_be16(out, 3);
    cql_put_string("COMPRESSION", out);
    buf_put_be16(out, COMPRESSION_COUNT - 1);
    for (size_t i = COMPRESSION_NONE + 1; i < COMPRESSION_COUNT; i++) cql_put_string(cql_compression_names[i], out);
    cql_put_string("CQL_VERSION", out);
    buf_put_be16(out, 1);
    cql_put_string(CQL_LANGUAGE_VERSION, out);
    cql_put_string("PROTOCOL_VERSIONS", out);
    buf_put_be16(out, 1);
    cql_put_string("4/v4", out);
}

static bool run_statement(struct job *job, struct sql_error *err)
{
    struct connection *connection = job->connection;
    struct cql_request *request = &job->request;
    request->principal = connection->principal;
    memcpy(request->keyspace, connection->keyspace, sizeof request->keyspace);
    request->message = job->parsed.message;
    cql_frame_begin(&request->output, job->parsed.stream, OPCODE_RESULT);
    if (!cql_run_request(request, err)) return false;
    if (request->has_warning) request->output.p[1] |= FRAME_WARNING;
    if (request->uses_keyspace) memcpy(connection->keyspace, request->keyspace, sizeof request->keyspace);
    return true;
}

static bool answer(struct job *job, struct sql_error *err)
{
    struct connection *connection = job->connection;
    const struct cql_frame *message = &job->parsed;
    struct buf *out = &job->request.output;
    enum phase needed = message->opcode == OPCODE_STARTUP         ? PHASE_NEW
                        : message->opcode == OPCODE_AUTH_RESPONSE ? PHASE_LOGIN
                                                                  : PHASE_READY;
    if (connection->phase != needed && message->opcode != OPCODE_OPTIONS)
        return sql_fail(err, "08P01",
                        "Unexpected message: the order is STARTUP, a login if one is asked for, and then requests");
    switch (message->opcode) {
    case OPCODE_OPTIONS:
        cql_frame_begin(out, message->stream, OPCODE_SUPPORTED);
        put_supported(out);
        return true;
    case OPCODE_STARTUP: {
        bool admitted = access_is_logged_in(data_access(connection->server->options.data), connection->principal);
        connection->compression = message->compression;
        connection->phase = admitted ? PHASE_READY : PHASE_LOGIN;
        cql_frame_begin(out, message->stream, admitted ? OPCODE_READY : OPCODE_AUTHENTICATE);
        if (!admitted) cql_put_string("org.apache.cassandra.auth.PasswordAuthenticator", out);
        return true;
    }
    case OPCODE_AUTH_RESPONSE:
        cql_frame_begin(out, message->stream, OPCODE_AUTH_SUCCESS);
        cql_put_value(CQL_NULL, out);
        return log_in(connection, message->token, err);
    case OPCODE_REGISTER:
        connection->events |= message->events;
        cql_watch_for_events(connection->server->engine);
        cql_frame_begin(out, message->stream, OPCODE_READY);
        return true;
    default: return run_statement(job, err);
    }
}

/* ---- compression ---- */

static bool is_compressed(enum cql_compression compression, const uint8_t *header)
{
    return compression != COMPRESSION_NONE && (header[1] & FRAME_COMPRESSED) != 0;
}

/* Leaves the frame null if it is not valid. */
static void expand_request(void *ctx)
{
    struct job *job = ctx;
    uint8_t *frame = arena_alloc(&job->request.arena, job->size);
    memcpy(frame, job->frame.p, CQL_HEADER_BYTES);
    frame[1] &= (uint8_t)~FRAME_COMPRESSED;
    bool valid = cql_expand(job->compression, text_from(job->frame, CQL_HEADER_BYTES), frame + CQL_HEADER_BYTES);
    job->frame = valid ? bytes_of(frame, job->size) : CQL_NULL;
}

static void compress_response(void *ctx)
{
    struct job *job = ctx;
    struct buf plain = job->request.output, *out = &job->request.output;
    *out = (struct buf){0};
    buf_put(out, plain.p, CQL_HEADER_BYTES);
    out->p[1] |= FRAME_COMPRESSED;
    cql_compress(job->compression, text_from(buf_view(&plain), CQL_HEADER_BYTES), out);
    cql_frame_end(out);
    buf_deinit(&plain);
}

/* Returns false if the node is stopping, and the work was not done. */
static bool run_on_frame(struct job *job, size_t size, void (*run)(void *job))
{
    if (size <= HEAVY_INPUT_BYTES) {
        run(job);
        return true;
    }
    struct error ignored;
    struct data_session *session = data_session_open(job->connection->server->options.data, job->connection->principal);
    bool done = data_offload(session, run, job, &ignored) == ST_OK;
    data_session_close(session);
    return done;
}

static bool read_request(struct job *job, struct sql_error *err)
{
    job->parsed.stream = get_be16(job->frame.p + 2);
    if (is_compressed(job->compression, job->frame.p) && !run_on_frame(job, job->size, expand_request))
        return sql_fail(err, "57P01", "The node is stopping");
    if (job->frame.p == NULL)
        return sql_fail(err, "08P01", "The body is not valid %s", cql_compression_names[job->compression]);
    return cql_frame_parse(&job->request.arena, job->frame, &job->parsed, err);
}

/* ---- jobs ---- */

static void take_frames(struct connection *connection);

static const char *timed_operation(enum cql_opcode opcode)
{
    return opcode == OPCODE_QUERY     ? "QUERY"
           : opcode == OPCODE_EXECUTE ? "EXECUTE"
           : opcode == OPCODE_BATCH   ? "BATCH"
                                      : NULL;
}

static void run_job(void *ctx)
{
    stall_label("cql");
    struct job *job = ctx;
    struct connection *connection = job->connection;
    struct cql_request *request = &job->request;
    struct sql_error err;
    struct timed_request timed = timed_request_begin(connection->server->options.data);
    bool ok = false;
    backend_request_begin(&request->listed, &connection->backend);
    if (connection->stream != NULL) {
        ok = read_request(job, &err) && answer(job, &err);
        if (ok) cql_frame_end(&request->output);
        else cql_frame_error(&request->output, &job->parsed, request->write, &err);
        if (job->compression != COMPRESSION_NONE && request->output.n >= COMPRESSED_BYTES_MIN)
            run_on_frame(job, request->output.n, compress_response); /* else it goes as it is */
    }
    const char *operation = timed_operation(job->parsed.opcode);
    if (operation != NULL) timed_request_end(&timed, request_label_of(&request->listed, PROTOCOL_CQL, operation));
    backend_request_end(&request->listed, ok);
    if (connection->stream != NULL) env_stream_write(connection->stream, buf_view(&request->output));
    link_remove(&job->link);
    connection->job_bytes -= job->size;
    cql_request_deinit(request);
    mem_free(job);
    connection->job_count--;
    if (connection->stream != NULL) take_frames(connection);
    else if (connection->job_count == 0) connection_free(connection);
}

static void start_job(struct connection *connection, struct bytes frame, size_t size)
{
    struct job *job = mem_zalloc(sizeof *job);
    job->size = size;
    job->compression = connection->compression;
    job->connection = connection;
    cql_request_init(&job->request, connection->server->engine);
    job->frame = cql_copy(&job->request.arena, frame);
    list_push_back(&connection->jobs, &job->link);
    connection->job_count++;
    connection->job_bytes += size;
    data_spawn(connection->server->options.data, run_job, job);
}

/* ---- input ---- */

static void refuse_size(struct connection *connection, uint16_t stream, size_t size, size_t size_max)
{
    struct sql_error err;
    struct buf out = {0};
    sql_error_set(&err, "22023", "Request is too big: a frame of %zu bytes exceeds the maximum of %zu", size, size_max);
    cql_frame_error(&out, &(struct cql_frame){.stream = stream}, WRITES_NOTHING, &err);
    env_stream_write(connection->stream, buf_view(&out));
    buf_deinit(&out);
}

/* A client that does not read its replies is not served until it does. */
static bool is_busy(const struct connection *connection)
{
    return connection->job_count >= REQUESTS_MAX || connection->job_bytes > REQUEST_BYTES_MAX ||
           env_stream_queued(connection->stream) > QUEUED_BYTES_MAX || data_stopping(connection->server->options.data);
}

static void take_frames(struct connection *connection)
{
    size_t taken = 0;
    while (!is_busy(connection)) {
        size_t skipped = MIN(connection->skip_bytes, connection->input.n - taken);
        connection->skip_bytes -= skipped;
        taken += skipped;
        if (connection->input.n - taken < CQL_HEADER_BYTES) break;
        const uint8_t *header = connection->input.p + taken;
        size_t size = (size_t)get_be32(header + 5) + CQL_HEADER_BYTES;
        size_t size_max = connection->phase == PHASE_READY ? CQL_FRAME_BYTES_MAX : ANONYMOUS_FRAME_BYTES_MAX;
        if (size > size_max) {
            refuse_size(connection, get_be16(header + 2), size, size_max);
            connection->skip_bytes = size;
            continue;
        }
        if (size > connection->input.n - taken) break;
        struct bytes frame = bytes_of(header, size);
        size_t expanded = is_compressed(connection->compression, header)
                              ? CQL_HEADER_BYTES +
                                    cql_expanded_size(connection->compression, text_from(frame, CQL_HEADER_BYTES))
                              : size;
        if (expanded > size_max) refuse_size(connection, get_be16(header + 2), expanded, size_max);
        else start_job(connection, frame, expanded);
        taken += size;
    }
    if (taken > 0) buf_consume(&connection->input, taken);
    if (connection->input.n == 0) buf_clear_keep(&connection->input, IDLE_BUFFER_BYTES);
    if (is_busy(connection) != connection->paused) {
        connection->paused = !connection->paused;
        (connection->paused ? env_stream_pause : env_stream_resume)(connection->stream);
    }
    budget_hold(connection->server->options.budget, &connection->holder,
                connection->input.cap + connection->job_bytes + env_stream_queued(connection->stream));
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct connection *connection = ctx;
    buf_put_bytes(&connection->input, data);
    take_frames(connection);
}

static void on_drained(struct env_stream *stream, void *ctx) { take_frames(ctx); }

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

static bool send_event(void *ctx, enum cql_event event, struct bytes body)
{
    struct cql_server *server = ctx;
    struct buf frame = {0};
    if (body.n != 0) {
        cql_frame_begin(&frame, EVENT_STREAM, OPCODE_EVENT);
        buf_put_bytes(&frame, body);
        cql_frame_end(&frame);
    }
    struct access_object database = {ON_DATABASE, SQL_DEFAULT_DATABASE};
    struct error ignored;
    bool any = false;
    for (struct link *link = list_first(&server->connections); link != NULL;
         link = list_next(&server->connections, link)) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);
        if (connection->stream == NULL || (connection->events & event) == 0 ||
            access_check(data_access(server->options.data), connection->principal, database, MAY_CONNECT, &ignored) !=
                ST_OK)
            continue;
        any = true;
        if (frame.n != 0 && env_stream_queued(connection->stream) <= QUEUED_BYTES_MAX)
            env_stream_write(connection->stream, buf_view(&frame));
    }
    buf_deinit(&frame);
    return any;
}

struct cql_server *cql_server_new(const struct cql_server_options *options)
{
    struct cql_server *server = mem_zalloc(sizeof *server);
    server->options = *options;
    list_init(&server->connections);
    server->engine = cql_engine_new(
        &(struct cql_engine_options){options->data, options->engine, options->removes_expired, send_event, server});
    return server;
}

void cql_server_accept(struct cql_server *server, struct env_stream *stream, struct bytes first)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct connection *connection = mem_zalloc(sizeof *connection);
    connection->server = server;
    connection->stream = stream;
    connection->holder.evict = on_evict;
    connection->principal = access_principal_of(stream);
    static const struct backend_type type = {on_terminate};
    backend_open(&connection->backend, server->options.data, &type, PROTOCOL_CQL, &connection->principal,
                 env_stream_peer(stream));
    list_init(&connection->jobs);
    env_timer_init(data_loop(server->options.data), &connection->free_timer, on_free_timer);
    list_push_back(&server->connections, &connection->link);
    env_stream_set_events(stream, &events, connection);
    on_data(stream, connection, first);
}

void cql_server_close_all(struct cql_server *server)
{
    cql_engine_stop(server->engine);
    for (struct link *link = list_first(&server->connections), *next; link != NULL; link = next) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);
        next = list_next(&server->connections, link);
        close_connection(connection);
        if (connection->job_count == 0) connection_free(connection);
    }
}

void cql_server_free(struct cql_server *server)
{
    if (server == NULL) return;
    ASSERT(list_empty(&server->connections));
    cql_engine_free(server->engine);
    mem_free(server);
}
