/* console_sql.c - runs the statements of the console's editor, in a session that ends with the request.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The answer has `results`, each with `tag` and, if it has rows, `columns`, `rows` and `row_count`; `notices`; and `error` or
 * `left_open`. Rows beyond the limits are counted but not kept, so a statement has the same effect as anywhere else.
 *
 * With "trial": true, the text must be one statement, and it runs in a transaction that is rolled back. Plans are asked for so.
 * A long value is cut, and its result then has `is_cut`. With "whole": true, a value may take all the room that the answer has left.
 * With "read_only": true, transactions begin read-only, so that looking at a view changes nothing.
 * With "patient": true, there is no timeout, as building an index needs.
 *
 * A report is one of the console's own .sql files, and has the same answer. As its text is not the user's, the grant `monitor` is
 * enough to run it: such a user may not connect to any database. It has the user's rights in every other respect. */
#include <stdio.h>

#include "node/console/console_internal.h"
#include "sql/session/activity/statement_log.h"
#include "sql/session/session.h"

#define STATEMENT_TIMEOUT "60s"
enum { ROWS_MAX = 1000, NOTICES_MAX = 100, PARAMETERS_MAX = 4, CELL_BYTES_MAX = 16 << 10, ANSWER_BYTES_MAX = 8 << 20 };

struct editor {
    struct sql_session *session;
    struct json *json;
    bool wants_whole;
    bool in_rows; /* a result has been begun */
    bool is_cut;  /* a value of that result has been */
    uint64_t row_count;
    struct buf text;
    struct buf notices; /* each lp */
    size_t notice_count;
};

static void on_describe(void *ctx, const struct sql_result_shape *shape)
{
    struct editor *e = ctx;
    if (!shape->returns_rows) return;
    json_begin_object(e->json, NULL);
    json_begin_array(e->json, "columns");
    for (size_t i = 0; i < shape->column_count; i++) {
        json_begin_object(e->json, NULL);
        json_put_text(e->json, "name", shape->columns[i].name);
        json_put_u64(e->json, "type", shape->columns[i].type);
        json_end_object(e->json);
    }
    json_end_array(e->json);
    json_begin_array(e->json, "rows");
    e->in_rows = true;
    e->is_cut = false;
    e->row_count = 0;
}

static void shorten(struct editor *e)
{
    struct buf *text = &e->text;
    size_t room = e->wants_whole ? ANSWER_BYTES_MAX - MIN(e->json->out->n, ANSWER_BYTES_MAX) : 0;
    size_t bytes_max = MAX(room, CELL_BYTES_MAX);
    if (text->n <= bytes_max) return;
    e->is_cut = true;
    text->n = bytes_max;
    while (text->n > 0 && (text->p[text->n] & 0xc0) == 0x80) text->n--;
    buf_printf(text, "…");
}

static bool on_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    struct editor *e = ctx;
    struct sql_context context = *sql_session_value_context(e->session);
    struct arena scratch = {0};
    bool ok = true;
    if (++e->row_count > ROWS_MAX || e->json->out->n > ANSWER_BYTES_MAX) return true;
    context.arena = &scratch;
    context.error = err;
    json_begin_array(e->json, NULL);
    for (size_t i = 0; i < shape->column_count; i++) {
        buf_clear(&e->text);
        ok = ok && (values[i].null || value_to_text(&context, shape->columns[i].type, values[i], &e->text));
        shorten(e);
        if (values[i].null || !ok) json_put_null(e->json, NULL);
        else json_put_bytes(e->json, NULL, buf_view(&e->text));
    }
    json_end_array(e->json);
    arena_deinit(&scratch);
    return ok;
}

static void on_complete(void *ctx, const char *tag)
{
    struct editor *e = ctx;
    if (e->in_rows) {
        json_end_array(e->json);
        json_put_u64(e->json, "row_count", e->row_count);
        if (e->is_cut) json_put_bool(e->json, "is_cut", true);
    } else if (tag != NULL) {
        json_begin_object(e->json, NULL);
    } else {
        return;
    }
    json_put_text(e->json, "tag", tag);
    json_end_object(e->json);
    e->in_rows = false;
}

static void on_notice(void *ctx, const char *severity, const struct sql_error *notice)
{
    struct editor *e = ctx;
    if (e->notice_count++ < NOTICES_MAX) buf_put_lp(&e->notices, bytes_str(notice->message));
}

static void on_nothing(void *ctx) {}
static void on_copy_begin(void *ctx, bool from_client, bool binary, size_t column_count) {}
static bool on_copy_read(void *ctx, struct bytes *out, struct sql_error *err)
{
    return sql_unsupported(err, "COPY in the console");
}
static bool on_copy_write(void *ctx, struct bytes data, struct sql_error *err)
{
    return sql_unsupported(err, "COPY in the console");
}
static void on_terminate(void *ctx, const struct sql_error *cause)
{
    sql_session_abandon(((struct editor *)ctx)->session);
}

static const struct sql_frontend editor_frontend = {.describe = on_describe,
                                                    .row = on_row,
                                                    .complete = on_complete,
                                                    .suspended = on_nothing,
                                                    .notice = on_notice,
                                                    .copy_begin = on_copy_begin,
                                                    .copy_read = on_copy_read,
                                                    .copy_write = on_copy_write,
                                                    .copy_end = on_nothing,
                                                    .terminate = on_terminate};

static void put_error(struct json *j, const struct sql_error *error)
{
    json_begin_object(j, "error");
    json_put_text(j, "code", error->sqlstate);
    json_put_text(j, "message", error->message);
    json_put_text(j, "detail", error->detail);
    json_put_text(j, "hint", error->hint);
    json_end_object(j);
}

struct order {
    struct bytes text;
    const char *database; /* "" is the default one */
    bool is_trial, reads_only, wants_whole, is_patient, is_report;
    struct sql_parameter parameters[PARAMETERS_MAX]; /* of a report */
    size_t parameter_count;
};

static bool run_text(struct sql_session *session, const struct order *order, struct sql_error *error)
{
    if (order->is_report)
        return sql_session_prepare(session, "", order->text, NULL, 0, error) &&
               sql_session_bind(session, &(struct sql_bind){"", "", order->parameters, order->parameter_count},
                                error) &&
               sql_session_execute(session, &(struct sql_execute){"", .describe = true}, error) &&
               sql_session_sync(session, error);
    /* Preparing refuses a text of several statements, of which one could be COMMIT. */
    return (!order->is_trial || (sql_session_query(session, BYTES_LIT("BEGIN"), error) &&
                                 sql_session_prepare(session, "", order->text, NULL, 0, error))) &&
           sql_session_query(session, order->text, error);
}

/* As the request's user. */
static bool start_session(struct console_request *r, struct sql_session *session, const struct order *order,
                          struct sql_error *err)
{
    const char *user = access_name(data_access(r->data), r->principal);
    struct principal principal = r->principal;
    principal.is_lent = order->is_report && principal.role_id != 0 && console_may(r, MAY_MONITOR);
    sql_session_set_principal(session, principal);
    sql_session_set_client(session, r->origin);
    return (!order->reads_only || sql_session_configure(session, "default_transaction_read_only", "on", err)) &&
           sql_session_configure(session, "statement_timeout", order->is_patient ? "0" : STATEMENT_TIMEOUT, err) &&
           (!order->is_report || sql_session_configure(session, "datestyle", "ISO", err)) &&
           sql_session_configure(session, "application_name", "console", err) &&
           sql_session_start(session, user != NULL ? user : "cairn",
                             order->database[0] != 0 ? order->database : SQL_DEFAULT_DATABASE, err);
}

static enum status run_order(struct console_request *r, const struct order *order)
{
    struct editor e = {.json = &r->answer, .wants_whole = order->wants_whole};
    struct sql_error error;
    struct sql_engine *engine = data_servers(r->data)->sql;
    if (engine == NULL) return error_set(&r->err, ST_UNAVAILABLE, "the node does not serve SQL now");
    e.session = sql_session_new(engine, &editor_frontend, &e);
    bool started = start_session(r, e.session, order, &error);
    json_begin_array(e.json, "results");
    bool ok = started && run_text(e.session, order, &error);
    on_complete(&e, NULL);
    json_end_array(e.json);
    if (started && !ok) statement_log_failure(e.session, &error);
    if (started && !ok) sql_session_fail(e.session);
    if (ok) json_put_bool(e.json, "left_open", sql_session_ready(e.session) != 'I');
    else put_error(e.json, &error);
    if (started) sql_session_end(e.session);
    sql_session_free(e.session);
    json_begin_array(e.json, "notices");
    for (struct reader in = reader_of(buf_view(&e.notices)); reader_left(&in) != 0;)
        json_put_bytes(e.json, NULL, reader_lp(&in));
    json_end_array(e.json);
    buf_deinit(&e.text);
    buf_deinit(&e.notices);
    return ST_OK;
}

static bool is_set(const struct console_request *r, const char *name)
{
    return json_is_true(json_object_get(r->body, name));
}

enum status console_sql(struct console_request *r)
{
    return run_order(r, &(struct order){bytes_str(console_field(r, "sql")), console_field(r, "database"),
                                        is_set(r, "trial"), is_set(r, "read_only"), is_set(r, "whole"),
                                        is_set(r, "patient")});
}

enum status console_report(struct console_request *r)
{
    const json_t *parameters = json_object_get(r->body, "parameters");
    char file[64];
    snprintf(file, sizeof file, "%.50s.sql", console_field(r, "name"));
    struct order order = {console_embedded(file), "",
                          .reads_only = true,     .wants_whole = true,
                          .is_report = true,      .parameter_count = json_array_size(parameters)};
    if (order.text.n == 0) return error_set(&r->err, ST_NOT_FOUND, "the console has no such report");
    for (size_t i = 0; i < order.parameter_count; i++) {
        const char *text = json_string_value(json_array_get(parameters, i));
        if (text == NULL || i == PARAMETERS_MAX)
            return error_set(&r->err, ST_INVALID, "'parameters' must be up to %d strings", PARAMETERS_MAX);
        order.parameters[i].data = bytes_str(text);
    }
    return run_order(r, &order);
}
