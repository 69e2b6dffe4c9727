/* pg_output.c - the messages that the server sends, and the session's way to its client.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "env/fiber_pages.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/charset.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/catalog/txn/txn.h"
#include "wire/pg/pg_internal.h"

int pg_client_charset(const struct pg_connection *connection)
{
    return connection->session != NULL ? sql_session_txn(connection->session)->settings->client_charset : CHARSET_UTF8;
}

/* For names and messages, which are sent even if the client's encoding lacks one of their characters. */
static void put_text(struct pg_connection *connection, struct bytes text)
{
    struct buf *out = &connection->base.output;
    buf_put_bytes(out, text);
    charset_encode_from(pg_client_charset(connection), out, out->n - text.n, NULL);
    buf_put_u8(out, 0);
}

/* The protocol counts a position in characters, from 1. */
static size_t character_position(struct bytes text, size_t byte_position)
{
    size_t characters = 1;
    for (size_t i = 0; i + 1 < byte_position && i < text.n; i++) characters += (text.p[i] & 0xc0) != 0x80;
    return characters;
}

void pg_put_error(struct pg_connection *connection, char type, const char *severity, const struct sql_error *error)
{
    char position[24] = "", internal_position[24] = "";
    struct bytes text = connection->session != NULL ? sql_session_error_text(connection->session) : (struct bytes){0};
    const struct sql_txn *txn = connection->session != NULL ? sql_session_txn(connection->session) : NULL;
    const char *internal_query = error_text_peek(txn, error, ERROR_INTERNAL_QUERY);
    if (error->position > 0 && (size_t)error->position <= text.n + 1)
        snprintf(position, sizeof position, "%zu", character_position(text, (size_t)error->position));
    if (error->internal_position > 0)
        snprintf(internal_position, sizeof internal_position, "%zu",
                 character_position(bytes_str(internal_query), (size_t)error->internal_position));
    const struct {
        char code;
        const char *value;
    } fields[] = {{'S', severity},
                  {'V', severity},
                  {'C', error->sqlstate},
                  {'M', error_text_peek(txn, error, ERROR_MESSAGE)},
                  {'D', error_text_peek(txn, error, ERROR_DETAIL)},
                  {'H', error_text_peek(txn, error, ERROR_HINT)},
                  {'P', position},
                  {'W', error->context},
                  {'s', error->schema},
                  {'t', error->table},
                  {'c', error->column},
                  {'n', error->constraint},
                  {'d', error->data_type},
                  {'p', internal_position},
                  {'q', internal_query},
                  {'R', error->routine}};
    struct buf *out = &connection->base.output;
    size_t begun = pg_message_begin(out, type);
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) {
        if (*fields[i].value == 0) continue;
        buf_put_u8(out, (uint8_t)fields[i].code);
        put_text(connection, bytes_str(fields[i].value));
    }
    buf_put_u8(out, 0);
    pg_message_end(out, begun);
    connection->holds_output = false; /* as in PostgreSQL, errors and notices wait for no Sync */
}

static bool is_binary(const struct sql_result_shape *shape, size_t column)
{
    return shape->binary != NULL && shape->binary[column];
}

void pg_put_description(struct pg_connection *connection, const struct sql_result_shape *shape)
{
    struct buf *out = &connection->base.output;
    size_t begun = pg_message_begin(out, shape->returns_rows ? 'T' : 'n');
    if (shape->returns_rows) buf_put_be16(out, (uint16_t)shape->column_count);
    for (size_t i = 0; shape->returns_rows && i < shape->column_count; i++) {
        const struct query_column *column = &shape->columns[i];
        put_text(connection, bytes_str(column->name));
        buf_put_be32(out, column->relation_oid);
        buf_put_be16(out, (uint16_t)column->column_number);
        buf_put_be32(out, column->type);
        buf_put_be16(out, (uint16_t)type_length(column->type));
        buf_put_be32(out, (uint32_t)modifier_declared(column->typmod));
        buf_put_be16(out, is_binary(shape, i));
    }
    pg_message_end(out, begun);
}

bool pg_put_notifications(struct pg_connection *connection)
{
    struct buf *out = &connection->base.output;
    struct sql_notification notification;
    for (size_t start = out->n; out->n - start < (64 << 10);) {
        if (connection->session == NULL || !sql_session_next_notification(connection->session, &notification))
            return false;
        size_t begun = pg_message_begin(out, 'A');
        buf_put_be32(out, notification.process_id);
        put_text(connection, notification.channel);
        put_text(connection, notification.payload);
        pg_message_end(out, begun);
    }
    return true;
}

void pg_put_ready(struct pg_connection *connection)
{
    struct buf *out = &connection->base.output;
    for (const char *name, *value; sql_session_next_report(connection->session, &name, &value);) {
        size_t begun = pg_message_begin(out, 'S');
        pg_put_string(out, name);
        put_text(connection, bytes_str(value));
        pg_message_end(out, begun);
    }
    char status = sql_session_ready(connection->session);
    pg_put_notifications(connection);
    pg_message_put(out, 'Z', bytes_of(&status, 1));
}

/* ---- struct sql_frontend ---- */

static void on_describe(void *ctx, const struct sql_result_shape *shape)
{
    struct pg_connection *connection = ctx;
    if (shape->returns_rows || !connection->simple) pg_put_description(connection, shape);
}

static bool fail_row_size(struct sql_error *err)
{
    return sql_fail(err, "54000", "a row of the result is larger than 1 GiB");
}

/* Text in UTF-8 is sent as it is, and so is a bytea in the binary format. */
static bool is_slow_to_write(const struct pg_connection *connection, const struct sql_result_shape *shape,
                             const struct value *values, size_t column)
{
    uint32_t type = shape->columns[column].type;
    return !values[column].null && values[column].n > HEAVY_INPUT_BYTES &&
           (type_category(type) != 'S' || charset_converts(pg_client_charset(connection))) &&
           !(type == TYPE_BYTEA && is_binary(shape, column));
}

static struct sql_context row_context(struct pg_connection *connection, struct sql_error *err)
{
    struct sql_context context = *sql_session_value_context(connection->session);
    context.arena = &connection->scratch;
    context.error = err;
    context.client_charset = (uint8_t)pg_client_charset(connection);
    return context;
}

/* `written` is NULL, or has the bytes of each value that is slow to write. */
static bool put_row(struct pg_connection *connection, const struct sql_result_shape *shape, const struct value *values,
                    const struct buf *written, struct sql_error *err)
{
    struct buf *out = &connection->base.output;
    struct sql_context context = row_context(connection, err);
    struct sql_hooks hooks = *context.hooks;
    context.hooks = &hooks;
    hooks.keep_going = NULL; /* nothing else may write to `out` while the message is open */
    size_t start = out->n, begun = pg_message_begin(out, connection->is_call ? 'V' : 'D');
    if (!connection->is_call) buf_put_be16(out, (uint16_t)shape->column_count);
    for (size_t i = 0; i < shape->column_count; i++) {
        buf_put_be32(out, UINT32_MAX);
        if (values[i].null) continue;
        size_t value_start = out->n;
        bool ok = true;
        if (written != NULL && is_slow_to_write(connection, shape, values, i))
            buf_put_bytes(out, buf_view(&written[i]));
        else if (is_binary(shape, i)) ok = value_to_binary(&context, shape->columns[i].type, values[i], out);
        else
            ok = value_to_text(&context, shape->columns[i].type, values[i], out) &&
                 client_text_send(&context, out, value_start);
        if (!ok || out->n - start > INT32_MAX / 2) {
            out->n = start;
            return ok && fail_row_size(err);
        }
        put_be32(out->p + value_start - 4, (uint32_t)(out->n - value_start));
    }
    pg_message_end(out, begun);
    return true;
}

static bool on_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    struct pg_connection *connection = ctx;
    struct buf *written = NULL;
    size_t written_bytes = 0;
    bool ok = true;
    arena_reset(&connection->scratch);
    for (size_t i = 0; ok && i < shape->column_count; i++) {
        if (!is_slow_to_write(connection, shape, values, i)) continue;
        struct sql_context context = row_context(connection, err);
        if (written == NULL) written = ARENA_ARRAY(context.arena, struct buf, shape->column_count);
        ok = heavy_value_to(&context, shape->columns[i].type, is_binary(shape, i), values[i], &written[i]) &&
             ((written_bytes += written[i].n) <= INT32_MAX / 2 || fail_row_size(err));
    }
    size_t large_bytes = written_bytes;
    for (size_t i = 0; i < shape->column_count; i++)
        large_bytes += is_slow_to_write(connection, shape, values, i) ? 0 : values[i].n;
    if (ok && large_bytes > HEAVY_INPUT_BYTES && large_bytes <= INT32_MAX / 2)
        fiber_reserve(&connection->base.output, large_bytes + 64 * shape->column_count);
    ok = ok && put_row(connection, shape, values, written, err);
    for (size_t i = 0; written != NULL && i < shape->column_count; i++) buf_deinit(&written[i]);
    return ok && pg_send_if_full(connection, err);
}

static void on_complete(void *ctx, const char *tag)
{
    struct pg_connection *connection = ctx;
    if (connection->is_call) return;
    if (tag == NULL) pg_message_put(&connection->base.output, 'I', (struct bytes){0});
    else pg_message_put(&connection->base.output, 'C', bytes_of(tag, strlen(tag) + 1));
}

static struct buf *output_of(struct pg_connection *connection) { return &connection->base.output; }

static void on_suspended(void *ctx) { pg_message_put(output_of(ctx), 's', (struct bytes){0}); }

static void on_notice(void *ctx, const char *severity, const struct sql_error *notice)
{
    pg_put_error(ctx, 'N', severity, notice);
    pg_send_without_waiting(ctx);
}

static bool on_drain(void *ctx, struct sql_error *err) { return pg_wait_until_drained(ctx, err); }

static void on_copy_begin(void *ctx, bool from_client, bool binary, size_t column_count)
{
    struct buf *out = output_of(ctx);
    size_t begun = pg_message_begin(out, from_client ? 'G' : 'H');
    buf_put_u8(out, binary);
    buf_put_be16(out, (uint16_t)column_count);
    for (size_t i = 0; i < column_count; i++) buf_put_be16(out, binary);
    pg_message_end(out, begun);
}

static bool on_copy_read(void *ctx, struct bytes *out, struct sql_error *err)
{
    struct pg_message message;
    while (pg_wait_for_message(ctx, &message, err)) {
        struct reader in = reader_of(message.body);
        *out = message.type == 'd' ? message.body : (struct bytes){0};
        if (message.type == 'c' || out->n > 0) return true;
        if (message.type == 'f') {
            const char *reason = pg_read_string(&in);
            return pg_decode_string(ctx, &reason, err) && sql_fail(err, "57014", "COPY from stdin failed: %s", reason);
        }
        if (message.type != 'd' && message.type != 'H' && message.type != 'S')
            return sql_fail(err, "08P01", "unexpected message type 0x%02X during COPY from stdin",
                            (uint8_t)message.type);
    }
    return false;
}

static bool on_copy_write(void *ctx, struct bytes data, struct sql_error *err)
{
    fiber_reserve(output_of(ctx), data.n + 5);
    pg_message_put(output_of(ctx), 'd', data);
    return pg_send_if_full(ctx, err);
}

static void on_copy_end(void *ctx) { pg_message_put(output_of(ctx), 'c', (struct bytes){0}); }

static void on_terminate(void *ctx, const struct sql_error *cause) { pg_close(ctx, cause); }

static void on_notified(void *ctx) { connection_wake(&((struct pg_connection *)ctx)->base); }

const struct sql_frontend pg_frontend = {
    .describe = on_describe,
    .row = on_row,
    .complete = on_complete,
    .suspended = on_suspended,
    .notice = on_notice,
    .drain = on_drain,
    .copy_begin = on_copy_begin,
    .copy_read = on_copy_read,
    .copy_write = on_copy_write,
    .copy_end = on_copy_end,
    .terminate = on_terminate,
    .notified = on_notified,
};
