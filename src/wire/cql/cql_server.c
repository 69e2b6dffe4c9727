/* cql_server.c - the CQL front end's framing, logins and events.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A node that stops answers the requests under way, and then closes the connection. It refuses later ones as Unavailable, which
 * drivers repeat on another node even if the statement is not idempotent. */
#include "wire/cql/cql_server.h"

#include "base/mem.h"
#include "data/access/logged_out.h"
#include "data/access/project.h"
#include "env/stall.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/scalar.h"
#include "sql/session/embedded.h"
#include "wire/admission.h"
#include "wire/cql/cql_frame.h"
#include "wire/timed_request.h"

enum {
    REQUESTS_MAX = 256,         /* under way on one connection; further ones wait in its input */
    COMPRESSED_BYTES_MIN = 512, /* smaller responses are sent as they are */
    EVENT_STREAM = 0xffff,
    USERS_POLLS_MAX = 500,
};
#define USERS_POLL_NS              (20 * NS_PER_MS)
#define PASSWORD_AUTHENTICATOR     "org.apache.cassandra.auth.PasswordAuthenticator"
#define TRANSITIONAL_AUTHENTICATOR "com.datastax.bdp.cassandra.auth.DseAuthenticator"

enum phase { PHASE_NEW, PHASE_LOGIN, PHASE_CHECKING, PHASE_READY };

struct cql_connection {
    struct connection base;
    size_t skip_bytes; /* of a frame that was refused for its size */
    enum phase phase;
    enum cql_compression compression;
    char keyspace[CQL_OBJECT_NAME_MAX + 1];
    unsigned events;
};

struct job {
    struct connection_request base; /* its bytes are the size of the frame, once it is expanded */
    struct cql_connection *connection;
    struct bytes frame;
    enum cql_compression compression;
    struct cql_frame parsed;
    struct cql_request request;
};

static struct cql_connection *cql_of(struct connection *base)
{
    return CONTAINER_OF(base, struct cql_connection, base);
}

/* ---- logins ----
 *
 * Drivers send credentials only when they are asked. So a cluster with projects asks even if its default project has no users, and
 * then takes any name that is not a project's. It asks as DataStax Enterprise does in its transitional mode, as some drivers that have
 * no credentials answer that with empty ones instead of giving up. */

static bool await_users(struct connection *base, struct sql_error *err)
{
    for (int polls = 0; !access_knows_users(data_access(base->data)); polls++) {
        if (polls == USERS_POLLS_MAX || base->stream == NULL)
            return sql_fail(err, "53000", "This node does not know the cluster's users yet");
        fiber_sleep(USERS_POLL_NS);
    }
    return true;
}

static bool start_up(struct job *job, struct sql_error *err)
{
    struct cql_connection *connection = job->connection;
    const struct access *access = data_access(connection->base.data);
    struct principal principal = connection->base.principal;
    connection->phase = PHASE_CHECKING;
    if (!access_is_locked(access) && !await_users(&connection->base, err)) {
        connection->phase = PHASE_NEW;
        return false;
    }
    bool is_locked = access_is_locked(access);
    bool asks = is_locked ? !access_is_logged_in(access, principal) : access_may_have_projects(access);
    connection->compression = job->parsed.compression;
    connection->phase = asks ? PHASE_LOGIN : PHASE_READY;
    cql_frame_begin(&job->request.output, job->parsed.stream, asks ? OPCODE_AUTHENTICATE : OPCODE_READY);
    if (asks) cql_put_string(is_locked ? PASSWORD_AUTHENTICATOR : TRANSITIONAL_AUTHENTICATOR, &job->request.output);
    return true;
}

static enum status check_password(struct connection *base, struct bytes user, struct bytes password, struct error *err)
{
    struct access *access = data_access(base->data);
    bool may_mean_project = access_is_project_login(access, user) || access_may_be_project_token(access, password);
    if (!may_mean_project && !access_is_locked(access) && access_is_logged_in(access, base->principal)) return ST_OK;
    enum status st = access_login_password(access, &(struct login){"cql", base->backend.peer, user}, password,
                                           &base->principal, err);
    return st == ST_OK ? connection_enter_project(base, err) : st;
}

/* The token is an authorization id, a user and a password, with zero bytes between them. Some drivers first name their mechanism. */
static bool log_in(struct job *job, struct sql_error *err)
{
    struct cql_connection *connection = job->connection;
    struct bytes token = job->parsed.token;
    bool names_mechanism = bytes_equal(token, BYTES_LIT("PLAIN"));
    cql_frame_begin(&job->request.output, job->parsed.stream,
                    names_mechanism ? OPCODE_AUTH_CHALLENGE : OPCODE_AUTH_SUCCESS);
    cql_put_value(names_mechanism ? BYTES_LIT("PLAIN-START") : CQL_NULL, &job->request.output);
    if (names_mechanism) return true;
    const uint8_t *first = token.n != 0 ? memchr(token.p, 0, token.n) : NULL;
    struct bytes rest = first != NULL ? text_from(token, (size_t)(first - token.p) + 1) : BYTES_LIT("");
    const uint8_t *second = memchr(rest.p, 0, rest.n);
    if (second == NULL) return sql_fail(err, "28000", "The token holds no user and password");
    struct error refusal;
    struct bytes user = bytes_of(rest.p, (size_t)(second - rest.p));
    connection->phase = PHASE_CHECKING;
    enum status st = check_password(&connection->base, user, text_from(rest, user.n + 1), &refusal);
    connection->phase = st == ST_OK ? PHASE_READY : PHASE_LOGIN;
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "28P01" : "53000", "%s", refusal.text);
}

/* ---- requests ---- */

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
    struct cql_connection *connection = job->connection;
    struct cql_request *request = &job->request;
    request->engine = connection->base.server; /* a login may have ended since the request arrived */
    request->principal = connection->base.principal;
    const char *network = stream_network(connection->base.stream);
    memcpy(request->network, network, strlen(network) + 1);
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
    struct cql_connection *connection = job->connection;
    const struct cql_frame *message = &job->parsed;
    struct buf *out = &job->request.output;
    if (job->base.began_in != SERVING && message->opcode != OPCODE_OPTIONS) /* drivers close at a failed heartbeat */
        return sql_fail(err, "57P01", "The node is stopping");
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
    case OPCODE_STARTUP: return start_up(job, err);
    case OPCODE_AUTH_RESPONSE: return log_in(job, err);
    case OPCODE_REGISTER:
        connection->events |= message->events;
        cql_watch_for_events(connection->base.server);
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
    uint8_t *frame = arena_alloc(&job->request.arena, job->base.bytes);
    memcpy(frame, job->frame.p, CQL_HEADER_BYTES);
    frame[1] &= (uint8_t)~FRAME_COMPRESSED;
    bool valid = cql_expand(job->compression, text_from(job->frame, CQL_HEADER_BYTES), frame + CQL_HEADER_BYTES);
    job->frame = valid ? bytes_of(frame, job->base.bytes) : CQL_NULL;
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
    struct data_session *session = data_session_open(job->connection->base.data, job->connection->base.principal);
    bool done = data_offload(session, run, job, &ignored) == ST_OK;
    data_session_close(session);
    return done;
}

static bool read_request(struct job *job, struct sql_error *err)
{
    job->parsed.stream = get_be16(job->frame.p + 2);
    if (is_compressed(job->compression, job->frame.p) && !run_on_frame(job, job->base.bytes, expand_request))
        return sql_fail(err, "57P01", "The node is stopping");
    if (job->frame.p == NULL)
        return sql_fail(err, "08P01", "The body is not valid %s", cql_compression_names[job->compression]);
    return cql_frame_parse(&job->request.arena, job->frame, &job->parsed, err);
}

/* ---- jobs ---- */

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
    struct cql_connection *connection = job->connection;
    struct cql_request *request = &job->request;
    struct sql_error err;
    struct timed_request timed = timed_request_begin(connection->base.data);
    struct admission_turn turn = {0};
    bool ok = false;
    backend_request_begin(&request->listed, &connection->base.backend);
    enum message_growth growth = job->frame.p[4] == OPCODE_EXECUTE ? GROWTH_OF_VALUES : GROWTH_OF_TEXT;
    bool is_admitted = admission_enter(&turn, &connection->base, job->base.bytes, growth, NULL, NULL);
    if (is_admitted && connection->base.stream != NULL) {
        ok = read_request(job, &err) && answer(job, &err);
        if (ok) cql_frame_end(&request->output);
        else cql_frame_error(&request->output, &job->parsed, request->write, &err);
        if (!ok) backend_request_fail(&request->listed, "%s", err.sqlstate);
        if (job->compression != COMPRESSION_NONE && request->output.n >= COMPRESSED_BYTES_MIN)
            run_on_frame(job, request->output.n, compress_response); /* else it goes as it is */
    }
    const char *operation = timed_operation(job->parsed.opcode);
    if (operation != NULL) timed_request_end(&timed, request_label_of(&request->listed, PROTOCOL_CQL, operation));
    backend_request_end(&request->listed, ok);
    connection_write(&connection->base, buf_view(&request->output));
    connection_request_end(&job->base);
    cql_request_deinit(request);
    admission_leave(&turn);
    mem_free(job);
    connection_advance(&connection->base);
}

static void start_job(struct cql_connection *connection, struct bytes frame, size_t size)
{
    struct job *job = mem_zalloc(sizeof *job);
    job->compression = connection->compression;
    job->connection = connection;
    cql_request_init(&job->request, connection->base.server);
    job->frame = cql_copy(&job->request.arena, frame);
    connection_request_begin(&job->base, &connection->base, size);
    data_spawn(connection->base.data, run_job, job);
}

/* ---- input ---- */

static void refuse_size(struct connection *base, uint16_t stream, size_t size, size_t size_max)
{
    struct sql_error err;
    struct buf out = {0};
    sql_error_set(&err, "22023", "Request is too big: a frame of %zu bytes exceeds the maximum of %zu", size, size_max);
    cql_frame_error(&out, &(struct cql_frame){.stream = stream}, WRITES_NOTHING, &err);
    connection_write(base, buf_view(&out));
    buf_deinit(&out);
}

static void take_frames(struct connection *base)
{
    struct cql_connection *connection = cql_of(base);
    while (connection_has_room(base, REQUESTS_MAX)) {
        size_t skipped = MIN(connection->skip_bytes, connection_input(base).n);
        connection->skip_bytes -= skipped;
        connection_consume(base, skipped);
        if (!connection_await(base, CQL_HEADER_BYTES)) return;
        const uint8_t *header = connection_input(base).p;
        size_t size = (size_t)get_be32(header + 5) + CQL_HEADER_BYTES;
        size_t size_max = connection->phase == PHASE_READY ? CQL_FRAME_BYTES_MAX : ANONYMOUS_MESSAGE_BYTES_MAX;
        if (size > size_max) {
            refuse_size(base, get_be16(header + 2), size, size_max);
            connection->skip_bytes = size;
            continue;
        }
        if (!connection_await(base, size)) return;
        struct bytes frame = bytes_of(connection_input(base).p, size);
        size_t expanded = is_compressed(connection->compression, frame.p)
                              ? CQL_HEADER_BYTES +
                                    cql_expanded_size(connection->compression, text_from(frame, CQL_HEADER_BYTES))
                              : size;
        if (expanded > size_max) refuse_size(base, get_be16(frame.p + 2), expanded, size_max);
        else start_job(connection, frame, expanded);
        connection_consume(base, size);
    }
}

/* ---- events, and the end ---- */

bool cql_send_event(void *connections, const struct data *data, enum cql_event event, const char *network,
                    struct bytes body)
{
    struct connections *all = connections;
    struct buf frame = {0};
    if (body.n != 0) {
        cql_frame_begin(&frame, EVENT_STREAM, OPCODE_EVENT);
        buf_put_bytes(&frame, body);
        cql_frame_end(&frame);
    }
    struct access_object database = {ON_DATABASE, SQL_DEFAULT_DATABASE};
    struct error ignored;
    bool any = false;
    for (struct link *link = list_first(&all->list); link != NULL; link = list_next(&all->list, link)) {
        struct connection *base = CONTAINER_OF(link, struct connection, link);
        if (base->protocol != PROTOCOL_CQL || base->data != data || base->stream == NULL ||
            (cql_of(base)->events & event) == 0 ||
            (network != NULL && strcmp(network, stream_network(base->stream)) != 0) ||
            access_check(data_access(data), base->principal, database, MAY_CONNECT, &ignored) != ST_OK)
            continue;
        any = true;
        if (!connection_is_backed_up(base)) connection_write(base, buf_view(&frame));
    }
    buf_deinit(&frame);
    return any;
}

static void on_closing(struct connection *base, enum close_cause cause, const char *why)
{
    for (struct link *link = list_first(&base->requests); link != NULL; link = list_next(&base->requests, link))
        cql_request_abandon(&CONTAINER_OF(link, struct job, base.link)->request);
}

const struct connection_type cql_connection_type = {.size = sizeof(struct cql_connection),
                                                    .is_backend = true,
                                                    .advance = take_frames,
                                                    .closing = on_closing,
                                                    .drain = connection_close_when_quiet};
