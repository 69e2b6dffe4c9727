/* sql_client.c - a small blocking client of the PostgreSQL protocol.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/sql_client.h"

#include <stdio.h>

#include "base/mem.h"
#include "cli/connection.h"
#include "data/access/saslprep.h"
#include "data/access/scram.h"
#include "env/real.h"
#include "format/pg_message.h"

#define CONNECT_TIMEOUT_NS (10 * NS_PER_S)
#define INTERRUPT_POLL_NS  (50 * NS_PER_MS)
enum { COPY_PIECE_BYTES = 1 << 20, INTERRUPTS_MAX = 3 };

enum client_state { CLIENT_WAITING, CLIENT_READY, CLIENT_COPYING, CLIENT_LOST };

enum secret_kind { SECRET_NONE, SECRET_PASSWORD, SECRET_TOKEN /* the command's */ };

struct sql_client {
    struct env *env;
    struct env_loop *loop;
    struct env_stream *stream;
    struct env_timer connect_timer;
    struct buf in, out;
    enum client_state state;
    struct sql_client_handler handler;
    struct error error; /* of the statement that runs, or why the connection was lost */
    struct error cause; /* the last error of the node, without its context */
    char context[2048];
    char sqlstate[6], hint[256];
    uint64_t error_position, began_ns;
    uint8_t transaction_status; /* of ReadyForQuery */
    char *address;
    uint8_t cancel_key[8];
    struct env_stream *cancel_stream;
    struct env_timer interrupt_timer;
    const volatile sig_atomic_t *interrupts;
    int interrupts_seen;
    struct scram scram;
    struct bytes password; /* borrowed while it logs in */
    enum secret_kind secret;
    bool awaits_signature; /* the server has yet to prove that it knows the password */
};

static void lose(struct sql_client *client, const char *why)
{
    if (client->error.status == ST_OK) error_set(&client->error, ST_UNAVAILABLE, "%s", why);
    client->error.status = ST_UNAVAILABLE;
    client->state = CLIENT_LOST;
    env_real_loop_stop(client->loop);
}

static void take_columns(struct sql_client *client, struct reader *reader)
{
    size_t count = reader_be16(reader);
    struct sql_client_column *columns = mem_alloc((count + 1) * sizeof *columns);
    for (size_t i = 0; i < count; i++) {
        columns[i].name = pg_read_string(reader);
        reader_bytes(reader, 6); /* the table and its column */
        columns[i].type = reader_be32(reader);
        reader_bytes(reader, 8); /* size, modifier, format */
    }
    if (!reader->failed && client->handler.columns != NULL)
        client->handler.columns(client->handler.ctx, columns, count);
    mem_free(columns);
}

static void take_row(struct sql_client *client, struct reader *reader)
{
    size_t count = reader_be16(reader);
    struct bytes *values = mem_alloc((count + 1) * sizeof *values);
    for (size_t i = 0; i < count; i++) {
        uint32_t length = reader_be32(reader);
        values[i] = length == UINT32_MAX ? (struct bytes){0} : reader_bytes(reader, length);
    }
    if (!reader->failed && client->handler.row != NULL) client->handler.row(client->handler.ctx, values, count);
    mem_free(values);
}

static const char *field_or_empty(struct bytes body, char field)
{
    const char *value = pg_error_field(body, field);
    return value != NULL ? value : "";
}

static void take_error(struct sql_client *client, struct bytes body)
{
    const char *detail = field_or_empty(body, 'D'), *where = field_or_empty(body, 'W');
    snprintf(client->sqlstate, sizeof client->sqlstate, "%s", field_or_empty(body, 'C'));
    snprintf(client->hint, sizeof client->hint, "%s", field_or_empty(body, 'H'));
    if (!bytes_to_u64(bytes_str(field_or_empty(body, 'P')), &client->error_position)) client->error_position = 0;
    snprintf(client->context, sizeof client->context, "%s", where);
    error_set(&client->cause, ST_INVALID, "%s%s%s", field_or_empty(body, 'M'), *detail != 0 ? ": " : "", detail);
    error_set(&client->error, ST_INVALID, "%s%s%s", client->cause.text, *where != 0 ? "; in " : "", where);
    if (client->state == CLIENT_COPYING) client->state = CLIENT_WAITING;
}

static void take_authentication(struct sql_client *client, struct reader *reader)
{
    enum { AUTHENTICATION_OK = 0, CLEAR_PASSWORD = 3, SASL_BEGIN = 10, SASL_CONTINUE = 11, SASL_FINAL = 12 };
    uint32_t step = reader_be32(reader);
    struct bytes data = reader_bytes(reader, reader_left(reader));
    struct buf answer = {0}, message = {0};
    uint8_t random[SCRAM_NONCE_BYTES];
    bool valid = step == AUTHENTICATION_OK && !client->awaits_signature;
    if (!valid && client->secret == SECRET_NONE) {
        char why[160];
        snprintf(why, sizeof why, "this cluster needs a login%s", connection_login_hint());
        lose(client, why);
        return;
    }
    if (step == CLEAR_PASSWORD && client->secret != SECRET_TOKEN) { /* a password is never sent as it is */
        lose(client, "this user has no password, and logs in with a token (--token-file)");
        return;
    }
    if (step == CLEAR_PASSWORD) {
        pg_put_string(&answer, connection_password());
        valid = true;
    } else if (step == SASL_BEGIN) {
        env_random(client->env, random, sizeof random);
        scram_client_first(&client->scram, random, &message);
        pg_put_string(&answer, "SCRAM-SHA-256");
        buf_put_be32(&answer, (uint32_t)message.n);
        buf_put_bytes(&answer, buf_view(&message));
        valid = client->awaits_signature = true;
    } else if (step == SASL_CONTINUE) {
        valid = scram_client_final(&client->scram, client->password, data, &answer) == ST_OK;
    } else if (step == SASL_FINAL) {
        valid = scram_client_verify(&client->scram, data) == ST_OK;
        client->awaits_signature = false;
    }
    buf_clear(&message);
    if (answer.n != 0) pg_message_put(&message, 'p', buf_view(&answer));
    if (valid) env_stream_write(client->stream, buf_view(&message));
    else lose(client, "the server does not follow SCRAM-SHA-256");
    buf_deinit(&answer);
    buf_deinit(&message);
}

static void take_message(struct sql_client *client, const struct pg_message *message)
{
    const struct sql_client_handler *handler = &client->handler;
    struct reader reader = reader_of(message->body);
    switch (message->type) {
    case 'R': take_authentication(client, &reader); break;
    case 'T': take_columns(client, &reader); break;
    case 'D': take_row(client, &reader); break;
    case 'E': take_error(client, message->body); break;
    case 'G': client->state = CLIENT_COPYING; break;
    case 'K': reader_take(&reader, client->cancel_key, sizeof client->cancel_key); break;
    case 'Z':
        client->transaction_status = reader_u8(&reader);
        client->state = CLIENT_READY;
        break;
    case 'C':
        if (handler->complete != NULL) handler->complete(handler->ctx, pg_read_string(&reader));
        break;
    case 'd':
        if (handler->copy_data != NULL) handler->copy_data(handler->ctx, message->body);
        break;
    case 'N':
        if (handler->notice != NULL)
            handler->notice(handler->ctx, field_or_empty(message->body, 'S'), field_or_empty(message->body, 'M'));
        break;
    default: break; /* settings, and the ends of COPY */
    }
    if (reader.failed) lose(client, "the server sent a malformed message");
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data)
{
    struct sql_client *client = ctx;
    size_t taken = 0;
    buf_put_bytes(&client->in, data);
    while (client->state != CLIENT_LOST) {
        struct pg_message message;
        enum pg_frame frame = pg_message_parse(bytes_of(client->in.p + taken, client->in.n - taken), true, &message);
        if (frame == PG_FRAME_BAD_LENGTH) lose(client, "the answer is not of the PostgreSQL protocol");
        if (frame != PG_FRAME_WHOLE) break;
        take_message(client, &message);
        taken += message.size;
    }
    buf_consume(&client->in, taken);
    if (client->state != CLIENT_WAITING) env_real_loop_stop(client->loop);
}

static void on_drained(struct env_stream *stream, void *ctx)
{
    struct sql_client *client = ctx;
    env_real_loop_stop(client->loop);
}

static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text)
{
    lose(ctx, st == ST_OK ? "the node closed the connection" : text);
}

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    if (st != ST_OK) lose(ctx, "nothing listens there, or there is no such name");
}

static void on_connect_timeout(struct env_timer *timer)
{
    lose(CONTAINER_OF(timer, struct sql_client, connect_timer), "the node did not answer in time");
}

/* The request to cancel has a connection of its own, and gets no answer. */
static void ignore_data(struct env_stream *stream, void *ctx, struct bytes data) {}
static void ignore_close(struct env_stream *stream, void *ctx, enum status st, const char *text) {}
static void ignore_connect(struct env_stream *stream, void *ctx, enum status st) {}

static void end_cancel(struct sql_client *client)
{
    if (client->cancel_stream != NULL) env_stream_close(client->cancel_stream);
    client->cancel_stream = NULL;
}

static void on_interrupt_timer(struct env_timer *timer)
{
    static const struct env_stream_events events = {.data = ignore_data, .closed = ignore_close};
    struct sql_client *client = CONTAINER_OF(timer, struct sql_client, interrupt_timer);
    env_timer_start(timer, INTERRUPT_POLL_NS);
    if (*client->interrupts == client->interrupts_seen) return;
    client->interrupts_seen = *client->interrupts;
    if (client->interrupts_seen >= INTERRUPTS_MAX) {
        lose(client, "stopped waiting for the node; the statement may still take effect");
        return;
    }
    uint8_t request[8 + sizeof client->cancel_key];
    put_be32(request, sizeof request);
    put_be32(request + 4, PG_CANCEL_REQUEST);
    memcpy(request + 8, client->cancel_key, sizeof client->cancel_key);
    end_cancel(client);
    client->cancel_stream = env_connect(client->loop, client->address, &events, NULL, ignore_connect);
    env_stream_write(client->cancel_stream, bytes_of(request, sizeof request));
}

/* Sends what is in `out`, and waits until the node wants more. */
static enum status exchange(struct sql_client *client, struct error *err)
{
    if (client->state != CLIENT_LOST) env_stream_write(client->stream, buf_view(&client->out));
    buf_clear(&client->out);
    if (client->interrupts != NULL) env_timer_start(&client->interrupt_timer, INTERRUPT_POLL_NS);
    while (client->state == CLIENT_WAITING ||
           (client->state == CLIENT_COPYING && env_stream_queued(client->stream) > 0))
        env_real_loop_run(client->loop);
    env_timer_stop(&client->interrupt_timer);
    end_cancel(client);
    if (client->error.status != ST_OK && err != NULL) *err = client->error;
    return client->error.status;
}

/* Returns the client also if it has failed. */
static struct sql_client *log_in(const char *address, const char *user, const char *database, struct bytes password,
                                 enum secret_kind secret, struct error *err)
{
    static const struct env_stream_events events = {.data = on_data, .drained = on_drained, .closed = on_closed};
    struct sql_client *client = mem_zalloc(sizeof *client);
    client->password = password;
    client->secret = secret;
    client->address = mem_strdup(address);
    client->env = env_real_new();
    client->loop = env_real_loop_new(client->env);
    client->stream = env_connect(client->loop, address, &events, client, on_connected);
    const char *parameters[] = {"user", user, "database", database, "application_name", "cairn"};
    size_t begun = pg_message_begin(&client->out, 0);
    buf_put_be32(&client->out, PG_PROTOCOL_3);
    for (size_t i = 0; i < ARRAY_COUNT(parameters); i++) pg_put_string(&client->out, parameters[i]);
    if (secret == SECRET_TOKEN) buf_put_bytes(&client->out, BYTES_LIT("cairn.login\0token\0"));
    buf_put_u8(&client->out, 0);
    pg_message_end(&client->out, begun);
    env_timer_init(client->loop, &client->interrupt_timer, on_interrupt_timer);
    env_timer_init(client->loop, &client->connect_timer, on_connect_timeout);
    env_timer_start(&client->connect_timer, CONNECT_TIMEOUT_NS);
    (void)exchange(client, err);
    env_timer_stop(&client->connect_timer);
    return client;
}

static enum status open_with(const char *address, const char *database, const char *user, struct bytes typed,
                             enum secret_kind secret, struct sql_client **out, struct error *err)
{
    struct buf storage = {0};
    struct bytes prepared = saslprep(typed, &storage);
    struct sql_client *client = log_in(address, user, database, prepared, secret, err);
    /* A password that was set below cluster version 3 is stored as it was typed. */
    if (strcmp(sql_client_sqlstate(client), "28P01") == 0 && !bytes_equal(prepared, typed)) {
        sql_client_close(client);
        client = log_in(address, user, database, typed, secret, err);
    }
    buf_deinit(&storage);
    enum status st = client->error.status;
    if (st == ST_OK) *out = client;
    else sql_client_close(client);
    return st;
}

enum status sql_client_open(const char *address, const char *database, struct sql_client **out, struct error *err)
{
    char user[FULL_ROLE_NAME_MAX + 1];
    if (connection_sql_user(address, user, err) != ST_OK) return ST_UNAVAILABLE;
    if (connection_password() == NULL) return open_with(address, database, user, bytes_str(""), SECRET_NONE, out, err);
    return open_with(address, database, user, bytes_str(connection_password()),
                     connection_has_token() ? SECRET_TOKEN : SECRET_PASSWORD, out, err);
}

enum status sql_client_open_as(const char *address, const char *database, const char *user, const char *password,
                               struct sql_client **out, struct error *err)
{
    return open_with(address, database, user, bytes_str(password), SECRET_PASSWORD, out, err);
}

void sql_client_close(struct sql_client *client)
{
    if (client == NULL) return;
    if (client->state == CLIENT_READY) env_stream_write(client->stream, BYTES_LIT("X\0\0\0\4"));
    env_stream_close(client->stream);
    env_real_loop_free(client->loop);
    env_real_free(client->env);
    scram_deinit(&client->scram);
    buf_deinit(&client->in);
    buf_deinit(&client->out);
    mem_free(client->address);
    mem_free(client);
}

enum status sql_client_query(struct sql_client *client, const char *sql, const struct sql_client_handler *handler,
                             struct error *err)
{
    ASSERT(client->state == CLIENT_READY || client->state == CLIENT_LOST);
    if (client->state == CLIENT_READY) {
        client->state = CLIENT_WAITING;
        client->error.status = ST_OK;
        client->sqlstate[0] = 0;
    }
    client->hint[0] = 0;
    client->error_position = 0;
    client->interrupts_seen = 0;
    client->began_ns = env_now_ns(client->env);
    client->handler = handler != NULL ? *handler : (struct sql_client_handler){0};
    pg_message_put(&client->out, 'Q', bytes_of(sql, strlen(sql) + 1));
    return exchange(client, err);
}

const char *sql_client_sqlstate(const struct sql_client *client) { return client->sqlstate; }
const char *sql_client_error_cause(const struct sql_client *client) { return client->cause.text; }
const char *sql_client_error_context(const struct sql_client *client) { return client->context; }
const char *sql_client_error_hint(const struct sql_client *client) { return client->hint; }
size_t sql_client_error_position(const struct sql_client *client) { return client->error_position; }
uint64_t sql_client_elapsed_ns(const struct sql_client *client) { return env_now_ns(client->env) - client->began_ns; }

enum sql_client_state sql_client_state(const struct sql_client *client)
{
    if (client->state == CLIENT_LOST) return SQL_CLIENT_LOST;
    return client->transaction_status == 'T'   ? SQL_CLIENT_IN_TRANSACTION
           : client->transaction_status == 'E' ? SQL_CLIENT_FAILED
                                               : SQL_CLIENT_IDLE;
}

void sql_client_cancel_when(struct sql_client *client, const volatile sig_atomic_t *interrupts)
{
    client->interrupts = interrupts;
}

bool sql_client_copying(const struct sql_client *client) { return client->state == CLIENT_COPYING; }

enum status sql_client_copy_data(struct sql_client *client, struct bytes data, struct error *err)
{
    for (size_t at = 0; at < data.n && client->state == CLIENT_COPYING; at += COPY_PIECE_BYTES)
        pg_message_put(&client->out, 'd', bytes_of(data.p + at, MIN(data.n - at, (size_t)COPY_PIECE_BYTES)));
    return exchange(client, err);
}

enum status sql_client_copy_end(struct sql_client *client, const char *failure, struct error *err)
{
    if (client->state == CLIENT_COPYING) {
        if (failure != NULL) pg_message_put(&client->out, 'f', bytes_of(failure, strlen(failure) + 1));
        else pg_message_put(&client->out, 'c', (struct bytes){0});
        client->state = CLIENT_WAITING;
    }
    return exchange(client, err);
}
