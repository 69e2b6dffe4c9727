/* pg_server.c - the PostgreSQL front end's framing, and the fiber that serves a connection.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/latency.h"
#include "env/fiber_times.h"
#include "env/stall.h"
#include "sql/catalog/txn/txn.h"
#include "wire/intake.h"
#include "wire/pg/pg_replication.h"

enum { SEND_AT_BYTES = 64 << 10, PIECE_BYTES = 1 << 20 };
#define POLL_NS (100 * NS_PER_MS) /* how soon a wait for the client notices a cancel or a time-out */

static struct pg_connection *pg_of(struct connection *base) { return CONTAINER_OF(base, struct pg_connection, base); }

/* ---- reading ---- */

static enum pg_frame frame_at(const struct pg_connection *connection, struct pg_message *out)
{
    return pg_message_parse(connection_input(&connection->base), connection->session != NULL, out);
}

bool pg_next_message(struct pg_connection *connection, struct pg_message *out)
{
    return connection->base.stream != NULL && pg_next_message_after_close(connection, out);
}

bool pg_next_message_after_close(struct pg_connection *connection, struct pg_message *out)
{
    enum pg_frame frame = frame_at(connection, out);
    while (frame == PG_FRAME_PARTIAL && connection_await(&connection->base, out->size))
        frame = frame_at(connection, out);
    if (frame == PG_FRAME_BAD_LENGTH) {
        struct sql_error cause;
        sql_error_set(&cause, "08P01", "invalid message length: a message has at most %d bytes",
                      connection->session != NULL ? PG_MESSAGE_BYTES_MAX : PG_STARTUP_BYTES_MAX);
        pg_close(connection, &cause);
    }
    if (frame == PG_FRAME_WHOLE) connection_borrow(&connection->base, out->size);
    return frame == PG_FRAME_WHOLE;
}

bool pg_peek_message(const struct pg_connection *connection, struct pg_message *out)
{
    return connection->base.stream != NULL && frame_at(connection, out) == PG_FRAME_WHOLE;
}

static bool client_is_there(const struct pg_connection *connection, struct sql_error *err)
{
    return connection->base.stream != NULL || sql_fail(err, "08006", "the connection to the client was lost");
}

bool pg_wait_for_message(struct pg_connection *connection, struct pg_message *out, struct sql_error *err)
{
    while (!pg_next_message(connection, out)) {
        connection_flush(&connection->base);
        if (!sql_txn_poll(sql_session_txn(connection->session), err) || !client_is_there(connection, err)) return false;
        if (frame_at(connection, out) == PG_FRAME_PARTIAL) connection_wait(&connection->base, POLL_NS);
    }
    return true;
}

/* ---- writing ---- */

bool pg_wait_until_drained(struct pg_connection *connection, struct sql_error *err)
{
    while (connection_is_backed_up(&connection->base)) {
        connection_wait(&connection->base, POLL_NS);
        if (!sql_txn_poll(sql_session_txn(connection->session), err)) return false;
    }
    return true;
}

void pg_send_without_waiting(struct pg_connection *connection)
{
    enum { UNREAD_BYTES_MAX = 32 << 20 };
    if (connection->base.output.n < SEND_AT_BYTES) return;
    connection_flush(&connection->base);
    if (connection_unsent_bytes(&connection->base) <= UNREAD_BYTES_MAX) return;
    struct sql_error cause;
    sql_error_set(&cause, "54000", "the client does not read its notices");
    pg_close(connection, &cause);
}

bool pg_send_if_full(struct pg_connection *connection, struct sql_error *err)
{
    if (connection->base.output.n < SEND_AT_BYTES) return true;
    /* The stream copies what the kernel does not take, so a large row goes in pieces. After an error, the rest of the row
     * is still sent before it. */
    bool ok = true;
    while (ok && connection_flush_piece(&connection->base, PIECE_BYTES)) {
        fiber_yield();
        ok = pg_wait_until_drained(connection, err);
    }
    connection_flush(&connection->base);
    return ok && pg_wait_until_drained(connection, err) && client_is_there(connection, err);
}

/* ---- the fiber ---- */

static void handle_and_time(struct pg_connection *connection, const struct pg_message *message)
{
    struct env *env = env_loop_env(data_loop(connection->base.all->data));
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

/* Nothing is executed of what the client has sent beyond this point, so it may send that again elsewhere. */
static void close_if_drained(struct connection *base)
{
    const struct sql_session *session = pg_of(base)->session;
    if (base->all->phase != SERVING && session != NULL && sql_session_is_idle(session) &&
        connection_unsent_bytes(base) == 0)
        connection_close(base, CLOSE_STOPPING, NULL);
}

static void work(struct connection *base)
{
    stall_label("sql");
    struct pg_connection *connection = pg_of(base);
    struct pg_message message;
    for (fiber_yield(); !connection_is_backed_up(base) && pg_next_message(connection, &message); fiber_yield()) {
        if (connection->session == NULL) pg_handle_startup(connection, message.body);
        else handle_and_time(connection, &message);
        if (base->output.n >= SEND_AT_BYTES) connection_flush(base);
        close_if_drained(base);
    }
    while (base->stream != NULL && !connection_is_backed_up(base) && pg_put_notifications(connection))
        connection_flush(base);
    /* A client whose input has overflowed is closed once it has its answers, and its Sync may be among what was lost. */
    if (!connection->holds_output || base->stream == NULL || intake_overflow(base->intake) != NULL)
        connection_flush(base);
    if (base->stream != NULL) return;
    pg_replication_end(connection);
    if (connection->session != NULL) sql_session_end(connection->session);
}

/* ---- the life of a connection ---- */

void pg_close(struct pg_connection *connection, const struct sql_error *cause)
{
    if (cause != NULL && connection->base.stream != NULL) pg_put_error(connection, 'E', "FATAL", cause);
    connection_close(&connection->base, CLOSE_ASKED, NULL);
}

static void on_closing(struct connection *base, enum close_cause cause, const char *why)
{
    struct pg_connection *connection = pg_of(base);
    struct sql_error error;
    if (cause == CLOSE_EVICTED) sql_error_set(&error, "53200", "%s", why);
    else if (cause == CLOSE_STOPPING && why != NULL && base->all->phase == SERVING)
        sql_error_set(&error, "57P01", "terminating connection because %s", why);
    else sql_error_set(&error, "57P01", "terminating connection because the node is shutting down");
    if (cause == CLOSE_EVICTED || cause == CLOSE_STOPPING) pg_put_error(connection, 'E', "FATAL", &error);
    if (connection->session != NULL) sql_session_abandon(connection->session);
}

static void on_deinit(struct connection *base)
{
    admission_leave(&pg_of(base)->turn);
    pg_replication_free(pg_of(base));
    sql_session_free(pg_of(base)->session);
    arena_deinit(&pg_of(base)->scratch);
    arena_deinit(&pg_of(base)->decoded);
}

static bool on_drain(struct connection *base)
{
    if (!base->is_working) close_if_drained(base);
    return base->all->phase == SERVING_DRAINS && pg_of(base)->session != NULL;
}

const struct connection_type pg_connection_type = {.size = sizeof(struct pg_connection),
                                                   .login_timeout_ns = 60 * NS_PER_S,
                                                   .work = work,
                                                   .closing = on_closing,
                                                   .deinit = on_deinit,
                                                   .drain = on_drain};
