/* pg_server.c - the connections of the PostgreSQL front end: their buffers, their fibers and their end.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/latency.h"
#include "base/mem.h"
#include "env/fiber_times.h"
#include "env/stall.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/txn.h"
#include "wire/pg/pg_replication.h"

enum {
    READ_AHEAD_BYTES = 1 << 20, /* beyond the message being read */
    SEND_AT_BYTES = 64 << 10,
    QUEUED_BYTES_MAX = 1 << 20,
    PIECE_BYTES = 1 << 20,
    IDLE_BUFFER_BYTES = 8 << 10,
};
#define STARTUP_TIMEOUT_NS (60 * NS_PER_S)
#define POLL_NS            (100 * NS_PER_MS) /* how soon a wait for the client notices a cancel or a time-out */

static struct data *data_of_server(const struct pg_server *server) { return server->options.engine.data; }

static void account(struct pg_connection *connection)
{
    if (connection->stream == NULL) return;
    size_t bytes = connection->input.cap + connection->arrived.cap + connection->output.cap +
                   env_stream_queued(connection->stream);
    budget_hold(connection->server->options.budget, &connection->holder, bytes);
}

/* ---- reading ---- */

static enum pg_frame frame_at(const struct pg_connection *connection, struct pg_message *out)
{
    if (connection->input_at == connection->input.n) return PG_FRAME_PARTIAL;
    struct bytes rest = bytes_of(connection->input.p + connection->input_at,
                                 connection->input.n - connection->input_at);
    return pg_message_parse(rest, connection->session != NULL, out);
}

static void take_arrived(struct pg_connection *connection)
{
    if (connection->input_at == connection->input.n) {
        struct buf spare = connection->input;
        connection->input = connection->arrived;
        connection->arrived = spare;
    } else {
        if (connection->input_at > 0) buf_consume(&connection->input, connection->input_at);
        buf_put_bytes(&connection->input, buf_view(&connection->arrived));
    }
    connection->input_at = 0;
    buf_clear(&connection->arrived);
    if (connection->paused && connection->stream != NULL) env_stream_resume(connection->stream);
    connection->paused = false;
}

bool pg_next_message(struct pg_connection *connection, struct pg_message *out)
{
    return connection->stream != NULL && pg_next_message_after_close(connection, out);
}

bool pg_next_message_after_close(struct pg_connection *connection, struct pg_message *out)
{
    if (frame_at(connection, out) == PG_FRAME_PARTIAL) take_arrived(connection);
    enum pg_frame frame = frame_at(connection, out);
    if (frame == PG_FRAME_BAD_LENGTH) {
        struct sql_error cause;
        sql_error_set(&cause, "08P01", "invalid message length: a message has at most %d bytes",
                      connection->session != NULL ? PG_MESSAGE_BYTES_MAX : PG_STARTUP_BYTES_MAX);
        pg_close(connection, &cause);
    }
    if (frame == PG_FRAME_WHOLE) connection->input_at += out->size;
    return frame == PG_FRAME_WHOLE;
}

bool pg_peek_message(const struct pg_connection *connection, struct pg_message *out)
{
    return connection->stream != NULL && frame_at(connection, out) == PG_FRAME_WHOLE;
}

void pg_pause(struct pg_connection *connection, uint64_t ns)
{
    connection->fiber = fiber_current();
    fiber_suspend_for(ns);
    connection->fiber = NULL;
}

static bool client_is_there(const struct pg_connection *connection, struct sql_error *err)
{
    return connection->stream != NULL || sql_fail(err, "08006", "the connection to the client was lost");
}

bool pg_wait_for_message(struct pg_connection *connection, struct pg_message *out, struct sql_error *err)
{
    while (!pg_next_message(connection, out)) {
        pg_flush(connection);
        if (!sql_txn_poll(sql_session_txn(connection->session), err) || !client_is_there(connection, err)) return false;
        if (connection->arrived.n == 0) pg_pause(connection, POLL_NS);
    }
    return true;
}

/* ---- writing ---- */

/* Writes what has not been written yet of the output's first `end` bytes. */
static void write_output(struct pg_connection *connection, size_t end)
{
    size_t sent = connection->output_sent;
    if (end > sent) env_stream_write(connection->stream, bytes_of(connection->output.p + sent, end - sent));
    connection->output_sent = end;
}

void pg_flush(struct pg_connection *connection)
{
    if (connection->stream != NULL) write_output(connection, connection->output.n);
    buf_clear(&connection->output);
    connection->output_sent = 0;
    account(connection);
}

static bool is_backed_up(const struct pg_connection *connection)
{
    return connection->stream != NULL && env_stream_queued(connection->stream) > QUEUED_BYTES_MAX;
}

bool pg_wait_until_drained(struct pg_connection *connection, struct sql_error *err)
{
    while (is_backed_up(connection)) {
        pg_pause(connection, POLL_NS);
        if (!sql_txn_poll(sql_session_txn(connection->session), err)) return false;
    }
    return true;
}

void pg_send_without_waiting(struct pg_connection *connection)
{
    enum { UNREAD_BYTES_MAX = 32 << 20 };
    if (connection->output.n < SEND_AT_BYTES) return;
    pg_flush(connection);
    if (connection->stream == NULL || env_stream_queued(connection->stream) <= UNREAD_BYTES_MAX) return;
    struct sql_error cause;
    sql_error_set(&cause, "54000", "the client does not read its notices");
    pg_close(connection, &cause);
}

bool pg_send_if_full(struct pg_connection *connection, struct sql_error *err)
{
    if (connection->output.n < SEND_AT_BYTES) return true;
    /* The stream copies what the kernel does not take, so a large row goes in pieces. After an error, the rest of the row
     * is still sent before it. */
    bool ok = true;
    while (ok && connection->stream != NULL && connection->output.n - connection->output_sent > PIECE_BYTES) {
        write_output(connection, connection->output_sent + PIECE_BYTES);
        account(connection);
        fiber_yield();
        ok = pg_wait_until_drained(connection, err);
    }
    pg_flush(connection);
    return ok && pg_wait_until_drained(connection, err) && client_is_there(connection, err);
}

/* ---- the fiber ---- */

static void handle_and_time(struct pg_connection *connection, const struct pg_message *message)
{
    struct env *env = env_loop_env(connection->server->options.engine.loop);
    const char *operation = message->type == 'Q' ? "Query" : message->type == 'E' ? "Execute" : NULL;
    uint64_t began_ns = env_now_ns(env);
    struct fiber_times before = fiber_times(began_ns);
    connection->has_streamed = false;
    pg_handle_message(connection, message);
    if (operation == NULL || connection->has_streamed) return;
    uint64_t now = env_now_ns(env), took_us = (now - began_ns) / NS_PER_US;
    struct buf fields = {0};
    if (took_us >= LATENCY_SLOW_US) {
        struct fiber_times times = fiber_times_since(&before, now);
        fiber_times_describe(&times, &fields);
        sql_session_describe_last(connection->session, &fields);
        buf_put_u8(&fields, 0);
    }
    latency_record_with(PROTOCOL_POSTGRESQL, operation, fields.n != 0 ? (const char *)fields.p : "", took_us, now);
    buf_deinit(&fields);
}

static void connection_free(struct pg_connection *connection)
{
    ASSERT(connection->stream == NULL);
    pg_replication_free(connection);
    sql_session_free(connection->session);
    link_remove(&connection->link);
    buf_deinit(&connection->input);
    buf_deinit(&connection->arrived);
    buf_deinit(&connection->output);
    arena_deinit(&connection->scratch);
    mem_free(connection);
}

static void shrink_buffers(struct pg_connection *connection)
{
    if (connection->input_at == connection->input.n) {
        buf_clear_keep(&connection->input, IDLE_BUFFER_BYTES);
        connection->input_at = 0;
    }
    if (connection->arrived.n == 0) buf_clear_keep(&connection->arrived, IDLE_BUFFER_BYTES);
    buf_clear_keep(&connection->output, IDLE_BUFFER_BYTES);
    account(connection);
}

static void close_for_shutdown(struct pg_connection *connection)
{
    struct sql_error cause;
    sql_error_set(&cause, "57P01", "terminating connection because the node is shutting down");
    pg_close(connection, &cause);
}

/* Nothing is executed of what the client has sent beyond this point, so it may send that again elsewhere. */
static void close_if_drained(struct pg_connection *connection)
{
    if (connection->server->draining && connection->session != NULL && sql_session_is_idle(connection->session) &&
        (connection->stream == NULL || env_stream_queued(connection->stream) == 0))
        close_for_shutdown(connection);
}

/* Handles the messages that have come, and ends. A client that does not read its answers is not served until it does. */
static void work(void *ctx)
{
    stall_label("sql");
    struct pg_connection *connection = ctx;
    struct pg_message message;
    for (fiber_yield(); !is_backed_up(connection) && pg_next_message(connection, &message); fiber_yield()) {
        if (connection->session == NULL) pg_handle_startup(connection, message.body);
        else handle_and_time(connection, &message);
        if (connection->output.n >= SEND_AT_BYTES) pg_flush(connection);
        close_if_drained(connection);
    }
    while (connection->stream != NULL && !is_backed_up(connection) && pg_put_notifications(connection))
        pg_flush(connection);
    pg_flush(connection);
    shrink_buffers(connection);
    if (connection->stream != NULL) {
        connection->working = false;
        return;
    }
    pg_replication_end(connection);
    if (connection->session != NULL) sql_session_end(connection->session);
    connection_free(connection);
}

void pg_wake(struct pg_connection *connection)
{
    struct data *data = data_of_server(connection->server);
    if (connection->fiber != NULL) fiber_wake(connection->fiber);
    if (connection->working || data_stopping(data)) return;
    connection->working = true;
    data_spawn(data, work, connection);
}

void pg_close(struct pg_connection *connection, const struct sql_error *cause)
{
    if (connection->stream == NULL) return;
    if (cause != NULL) pg_put_error(connection, 'E', "FATAL", cause);
    write_output(connection, connection->output.n);
    env_stream_close(connection->stream);
    connection->stream = NULL;
    env_timer_stop(&connection->startup_timer);
    budget_hold(connection->server->options.budget, &connection->holder, 0);
    connection->server->options.left(connection->server->options.engine.ctx);
    if (connection->session != NULL) sql_session_abandon(connection->session);
    pg_wake(connection);
}

/* ---- events ---- */

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct pg_connection *connection = ctx;
    buf_put_bytes(&connection->arrived, data);
    if (connection->arrived.n > READ_AHEAD_BYTES && !connection->paused) {
        env_stream_pause(stream);
        connection->paused = true;
    }
    pg_wake(connection);
}

static void on_drained(struct env_stream *stream, void *ctx) { pg_wake(ctx); }

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { pg_close(ctx, NULL); }

static void on_startup_timeout(struct env_timer *timer)
{
    pg_close(CONTAINER_OF(timer, struct pg_connection, startup_timer), NULL);
}

static void on_evict(struct budget_holder *holder, const char *why)
{
    struct sql_error cause;
    sql_error_set(&cause, "53200", "%s", why);
    pg_close(CONTAINER_OF(holder, struct pg_connection, holder), &cause);
}

/* ---- the server ---- */

struct pg_server *pg_server_new(const struct pg_server_options *options)
{
    struct pg_server *server = mem_zalloc(sizeof *server);
    server->options = *options;
    server->engine = sql_engine_new(&options->engine);
    list_init(&server->connections);
    if (options->engine.shard == 0) database_sweep_garbage(options->engine.data);
    return server;
}

struct sql_engine *pg_server_engine(struct pg_server *server) { return server->engine; }

void pg_server_accept(struct pg_server *server, struct env_stream *stream, struct bytes first)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct pg_connection *connection = mem_zalloc(sizeof *connection);
    connection->server = server;
    connection->stream = stream;
    connection->holder.evict = on_evict;
    list_push_back(&server->connections, &connection->link);
    env_timer_init(server->options.engine.loop, &connection->startup_timer, on_startup_timeout);
    env_timer_start(&connection->startup_timer, STARTUP_TIMEOUT_NS);
    env_stream_set_events(stream, &events, connection);
    on_data(stream, connection, first);
}

size_t pg_server_drain(struct pg_server *server)
{
    size_t left = 0;
    server->draining = true;
    for (struct link *link = list_first(&server->connections); link != NULL;
         link = list_next(&server->connections, link)) {
        struct pg_connection *connection = CONTAINER_OF(link, struct pg_connection, link);
        left += connection->session != NULL;
        if (!connection->working) close_if_drained(connection);
    }
    return left;
}

void pg_server_close_all(struct pg_server *server)
{
    for (struct link *link = list_first(&server->connections), *next; link != NULL; link = next) {
        struct pg_connection *connection = CONTAINER_OF(link, struct pg_connection, link);
        next = list_next(&server->connections, link);
        close_for_shutdown(connection);
        if (!connection->working) connection_free(connection);
    }
}

void pg_server_free(struct pg_server *server)
{
    if (server == NULL) return;
    ASSERT(list_empty(&server->connections));
    sql_engine_free(server->engine);
    mem_free(server);
}
