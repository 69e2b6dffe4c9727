/* pg_protocol.c - the messages that a client sends in a session.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/release.h"
#include "scalar/value/charset.h"
#include "sql/catalog/txn/txn.h"
#include "sql/session/activity/recorded_run.h"
#include "sql/session/activity/statement_log.h"
#include "wire/pg/pg_replication.h"

static bool well_formed(const struct reader *in, struct sql_error *err)
{
    return reader_done(in) || sql_fail(err, "08P01", "invalid message format");
}

static bool decode_text(struct pg_connection *connection, struct bytes *text, struct sql_error *err)
{
    int charset = pg_client_charset(connection);
    if (!charset_converts(charset)) return true;
    struct buf decoded = {0};
    bool ok = true;
    for (struct bytes rest = *text; ok && rest.n != 0; fiber_yield())
        ok = charset_decode_piece(charset, &rest, true, &decoded, err);
    if (ok) *text = bytes_of(arena_string(&connection->decoded, buf_view(&decoded)), decoded.n);
    buf_deinit(&decoded);
    return ok;
}

bool pg_decode_string(struct pg_connection *connection, const char **string, struct sql_error *err)
{
    if (!charset_converts(pg_client_charset(connection))) return true;
    struct bytes text = bytes_str(*string);
    if (!decode_text(connection, &text, err)) return false;
    *string = (const char *)text.p;
    return true;
}

static bool reply(struct pg_connection *connection, char type)
{
    pg_message_put(&connection->base.output, type, (struct bytes){0});
    return true;
}

/* A count of items that have at least this size each. */
static size_t read_count(struct reader *in, size_t item_bytes)
{
    size_t count = reader_be16(in);
    if (count * item_bytes > reader_left(in)) in->failed = true;
    return in->failed ? 0 : count;
}

static bool handle_query(struct pg_connection *connection, struct reader *in, struct sql_error *err)
{
    const char *text = pg_read_string(in);
    if (!well_formed(in, err) || !pg_decode_string(connection, &text, err)) return false;
    if (connection->replication != NULL) return pg_replication_query(connection, text, err);
    return sql_session_query(connection->session, bytes_str(text), err);
}

static bool handle_parse(struct pg_connection *connection, struct reader *in, struct sql_error *err)
{
    const char *name = pg_read_string(in), *text = pg_read_string(in);
    size_t count = read_count(in, 4);
    uint32_t *types = ARENA_ARRAY(&connection->scratch, uint32_t, count);
    for (size_t i = 0; i < count; i++) {
        types[i] = reader_be32(in);
        if (types[i] == TYPE_UNKNOWN) types[i] = 0;
    }
    return well_formed(in, err) && pg_decode_string(connection, &name, err) &&
           pg_decode_string(connection, &text, err) &&
           sql_session_prepare(connection->session, name, bytes_str(text), types, count, err) && reply(connection, '1');
}

static bool read_formats(struct pg_connection *connection, struct reader *in, const bool **out_binary,
                         size_t *out_count, struct sql_error *err)
{
    *out_count = read_count(in, 2);
    bool *binary = ARENA_ARRAY(&connection->scratch, bool, *out_count);
    for (size_t i = 0; i < *out_count; i++) {
        uint16_t code = reader_be16(in);
        if (code > 1) return sql_fail(err, "22023", "unsupported format code: %u", code);
        binary[i] = code == 1;
    }
    *out_binary = binary;
    return true;
}

static bool read_parameters(struct pg_connection *connection, struct reader *in, struct sql_bind *bind,
                            struct sql_error *err)
{
    const bool *binary;
    size_t format_count;
    if (!read_formats(connection, in, &binary, &format_count, err)) return false;
    bind->parameter_count = read_count(in, 4);
    if (format_count > 1 && format_count != bind->parameter_count)
        return sql_fail(err, "08P01", "bind message has %zu parameter formats but %zu parameters", format_count,
                        bind->parameter_count);
    struct sql_parameter *parameters = ARENA_ARRAY(&connection->scratch, struct sql_parameter, bind->parameter_count);
    for (size_t i = 0; i < bind->parameter_count; i++) {
        uint32_t length = reader_be32(in);
        parameters[i].null = length == UINT32_MAX;
        parameters[i].binary = format_count > 0 && binary[format_count > 1 ? i : 0];
        if (parameters[i].null) continue;
        parameters[i].data = reader_bytes(in, length);
        if (!parameters[i].binary && !decode_text(connection, &parameters[i].data, err)) return false;
    }
    bind->parameters = parameters;
    return true;
}

static bool handle_bind(struct pg_connection *connection, struct reader *in, struct sql_error *err)
{
    struct sql_bind bind = {.portal = pg_read_string(in)};
    bind.statement = pg_read_string(in);
    if (!read_parameters(connection, in, &bind, err)) return false;
    return read_formats(connection, in, &bind.binary_results, &bind.binary_result_count, err) && well_formed(in, err) &&
           pg_decode_string(connection, &bind.portal, err) && pg_decode_string(connection, &bind.statement, err) &&
           sql_session_bind(connection->session, &bind, err) && reply(connection, '2');
}

static bool handle_function_call(struct pg_connection *connection, struct reader *in, struct sql_error *err)
{
    uint32_t oid = reader_be32(in);
    struct sql_bind call = {.binary_result_count = 1};
    if (connection->replication != NULL)
        return sql_fail(err, "08P01", "fastpath function calls not supported in a replication connection");
    if (!read_parameters(connection, in, &call, err)) return false;
    uint16_t format = reader_be16(in);
    if (format > 1) return sql_fail(err, "22023", "unsupported format code: %u", format);
    call.binary_results = &(bool){format == 1};
    return well_formed(in, err) && sql_session_call(connection->session, oid, &call, err);
}

static bool handle_execute(struct pg_connection *connection, struct reader *in, bool describe, struct sql_error *err)
{
    struct sql_execute execute = {.portal = pg_read_string(in), .describe = describe};
    int32_t rows_max = (int32_t)reader_be32(in);
    struct pg_message next;
    execute.rows_max = rows_max > 0 ? (uint64_t)rows_max : 0;
    execute.then_sync = pg_peek_message(connection, &next) && next.type == 'S';
    return well_formed(in, err) && pg_decode_string(connection, &execute.portal, err) &&
           sql_session_execute(connection->session, &execute, err);
}

/* Drivers describe a portal and execute it in one go. Answering both from the execution saves checking the schema twice. */
static bool describe_portal(struct pg_connection *connection, const char *name, struct sql_error *err)
{
    struct pg_message next;
    if (pg_peek_message(connection, &next) && next.type == 'E' && next.body.n == strlen(name) + 5 &&
        memcmp(next.body.p, name, strlen(name) + 1) == 0) {
        pg_next_message(connection, &next);
        struct reader in = reader_of(next.body);
        return handle_execute(connection, &in, true, err);
    }
    struct sql_result_shape shape;
    if (!pg_decode_string(connection, &name, err) ||
        !sql_session_describe_portal(connection->session, name, &shape, err))
        return false;
    pg_put_description(connection, &shape);
    return true;
}

static bool describe_statement(struct pg_connection *connection, const char *name, struct sql_error *err)
{
    struct sql_result_shape shape;
    const uint32_t *types;
    size_t count;
    if (!sql_session_describe_statement(connection->session, name, &types, &count, &shape, err)) return false;
    size_t begun = pg_message_begin(&connection->base.output, 't');
    buf_put_be16(&connection->base.output, (uint16_t)count);
    for (size_t i = 0; i < count; i++) buf_put_be32(&connection->base.output, types[i]);
    pg_message_end(&connection->base.output, begun);
    pg_put_description(connection, &shape);
    return true;
}

static bool handle_describe_or_close(struct pg_connection *connection, struct reader *in, bool close,
                                     struct sql_error *err)
{
    uint8_t kind = reader_u8(in);
    const char *name = pg_read_string(in);
    if (!well_formed(in, err)) return false;
    if (kind != 'S' && kind != 'P')
        return sql_fail(err, "08P01", "invalid %s message subtype %u", close ? "CLOSE" : "DESCRIBE", kind);
    if (!close && kind == 'P') return describe_portal(connection, name, err);
    if (!pg_decode_string(connection, &name, err)) return false;
    if (!close) return describe_statement(connection, name, err);
    if (kind == 'S') sql_session_close_statement(connection->session, name);
    else sql_session_close_portal(connection->session, name);
    return reply(connection, '3');
}

static bool dispatch(struct pg_connection *connection, const struct pg_message *message, struct sql_error *err)
{
    struct reader in = reader_of(message->body);
    switch (message->type) {
    case 'Q': return handle_query(connection, &in, err);
    case 'P': return handle_parse(connection, &in, err);
    case 'B': return handle_bind(connection, &in, err);
    case 'E': return handle_execute(connection, &in, false, err);
    case 'D': return handle_describe_or_close(connection, &in, false, err);
    case 'C': return handle_describe_or_close(connection, &in, true, err);
    case 'S': return sql_session_sync(connection->session, err);
    case 'F': return handle_function_call(connection, &in, err);
    case 'H': connection_flush(&connection->base); return true;
    case 'd':
    case 'c':
    case 'f': return true; /* the rest of a COPY that has failed */
    default:
        sql_error_set(err, "08P01", "invalid frontend message type %u", (uint8_t)message->type);
        pg_close(connection, err);
        return true;
    }
}

struct turn_wait {
    struct sql_session *session;
    struct sql_error *err;
    bool has_begun;
};

static bool may_wait(void *ctx)
{
    struct turn_wait *wait = ctx;
    struct sql_txn *txn = sql_session_txn(wait->session);
    if (!wait->has_begun) sql_session_begin_wait(wait->session, wait->err);
    wait->has_begun = true;
    return sql_txn_ok(txn, data_sleep(txn->data, 0, &txn->data_error), wait->err);
}

static bool await_turn(struct pg_connection *connection, const struct pg_message *message, struct sql_error *err)
{
    bool is_text = message->type == 'Q' || message->type == 'P';
    if (!is_text && message->type != 'B' && message->type != 'F') return true;
    return admission_enter(&connection->turn, &connection->base, message->body.n,
                           is_text ? GROWTH_OF_TEXT : GROWTH_OF_VALUES, may_wait,
                           &(struct turn_wait){connection->session, err});
}

void pg_handle_message(struct pg_connection *connection, const struct pg_message *message)
{
    char type = message->type;
    if (type == 'X') {
        pg_close(connection, NULL);
        return;
    }
    if (connection->skipping && type != 'S') return;
    struct sql_error err;
    connection->simple = type == 'Q';
    connection->is_call = type == 'F';
    connection->holds_output = strchr("PBDEC", type) != NULL &&
                               (connection->holds_output || connection->base.output.n == 0);
    arena_reset(&connection->scratch);
    connection->skipping = !await_turn(connection, message, &err) || !dispatch(connection, message, &err);
    if (connection->skipping) {
        pg_put_error(connection, 'E', "ERROR", &err);
        statement_log_failure(connection->session, &err);
        recorded_run_note_error(connection->session, &err);
        sql_session_fail(connection->session);
    }
    arena_deinit(&connection->decoded);
    data_await_releases(sql_session_txn(connection->session)->data);
    if (type != 'Q' && type != 'S' && type != 'F') return;
    connection->skipping = false;
    pg_put_ready(connection);
    admission_leave(&connection->turn);
    connection_flush(&connection->base);
}
