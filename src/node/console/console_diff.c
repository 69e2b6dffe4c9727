/* console_diff.c - compares a branch with its parent, in SQL sessions of the user.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The request has `branch`, and optionally `since_branching` and a `database` to which the user may connect. Each of the answer's
 * `differences` has `side`, `object` and `text`; or `kind`, `name` and the three counts; or `left_out`. `cut` says that there are more. */
#include <inttypes.h>
#include <stdio.h>

#include "node/console/console_internal.h"
#include "sql/branch/diff.h"
#include "sql/session/session.h"

#define TIMEOUT_NS (60 * NS_PER_S)
#define ADVICE     "; use 'cairn branch diff'"
enum { DIFFERENCES_MAX = 1000, ANSWER_BYTES_MAX = 1 << 20, ROWS_BYTES_MAX = 8 << 20 };

struct reader_session {
    struct sql_session *session;
    bool started;
    struct text_rows *rows; /* of the query under way; NULL: they are not wanted */
};

struct comparison {
    struct console_request *request;
    struct reader_session readers[DIFF_SESSIONS];
    uint64_t deadline_ns;
    size_t difference_count;
    bool is_cut;
};

/* ---- sessions ---- */

static bool on_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    struct reader_session *reader = ctx;
    struct text_rows *all = reader->rows;
    if (all == NULL) return true;
    struct sql_context context = *sql_session_value_context(reader->session);
    struct buf text = {0};
    bool ok = true;
    context.arena = all->arena;
    context.error = err;
    all->rows = arena_grow(all->arena, all->rows, all->count, sizeof *all->rows);
    const char **row = all->rows[all->count++] = ARENA_ARRAY(all->arena, const char *, shape->column_count);
    for (size_t i = 0; ok && i < shape->column_count; i++) {
        buf_clear(&text);
        ok = values[i].null || value_to_text(&context, shape->columns[i].type, values[i], &text);
        if (ok && all->arena->bytes + text.n > ROWS_BYTES_MAX)
            ok = sql_fail(err, "54000", "the definitions are too large for the console" ADVICE);
        row[i] = ok && text.n != 0 ? arena_string(all->arena, buf_view(&text)) : "";
    }
    buf_deinit(&text);
    return ok;
}

static void on_describe(void *ctx, const struct sql_result_shape *shape) {}
static void on_complete(void *ctx, const char *tag) {}
static void on_notice(void *ctx, const char *severity, const struct sql_error *notice) {}
static void on_terminate(void *ctx, const struct sql_error *cause)
{
    sql_session_abandon(((struct reader_session *)ctx)->session);
}

static enum status failure(const struct sql_error *error, struct error *err)
{
    return error_set(err, strcmp(error->sqlstate, "42501") == 0 ? ST_DENIED : ST_INVALID, "%s", error->message);
}

static enum status open_session(void *ctx, enum diff_session which, const char *database, struct error *err)
{
    static const struct sql_frontend frontend = {on_describe, on_row, on_complete, .notice = on_notice,
                                                 .terminate = on_terminate};
    struct comparison *c = ctx;
    struct reader_session *reader = &c->readers[which];
    struct sql_engine *engine = data_servers(c->request->data)->sql;
    struct sql_error error;
    if (engine == NULL) return error_set(err, ST_UNAVAILABLE, "the node does not serve SQL now");
    reader->session = sql_session_new(engine, &frontend, reader);
    reader->started = console_start_session(c->request, reader->session, database, &error);
    return reader->started ? ST_OK : failure(&error, err);
}

static uint64_t milliseconds_left(const struct comparison *c)
{
    return (c->deadline_ns - MIN(c->deadline_ns, env_now_ns(c->request->shard->node->env))) / NS_PER_MS;
}

static enum status query(void *ctx, enum diff_session which, const char *sql, struct text_rows *out, struct error *err)
{
    struct comparison *c = ctx;
    struct reader_session *reader = &c->readers[which];
    struct sql_error error;
    char timeout[96];
    snprintf(timeout, sizeof timeout, "SELECT set_config('statement_timeout', '%" PRIu64 "', false)",
             milliseconds_left(c) + 1);
    bool takes_settings = sql_session_ready(reader->session) != 'E';
    bool ok = !takes_settings || sql_session_query(reader->session, bytes_str(timeout), &error);
    reader->rows = out;
    ok = ok && sql_session_query(reader->session, bytes_str(sql), &error);
    reader->rows = NULL;
    if (!ok) sql_session_fail(reader->session);
    if (milliseconds_left(c) == 0) return error_set(err, ST_INVALID, "the comparison takes over a minute" ADVICE);
    return ok ? ST_OK : failure(&error, err);
}

/* ---- the answer ---- */

/* NULL if the answer is full. */
static struct json *begin_difference(struct comparison *c)
{
    struct json *j = &c->request->answer;
    c->is_cut = ++c->difference_count > DIFFERENCES_MAX || j->out->n > ANSWER_BYTES_MAX;
    if (c->is_cut) return NULL;
    json_begin_object(j, NULL);
    return j;
}

static void put_definition(void *ctx, enum diff_session side, const char *object, const char *text)
{
    struct json *j = begin_difference(ctx);
    if (j == NULL) return;
    json_put_text(j, "side", side == DIFF_PARENT ? "parent" : "branch");
    json_put_text(j, "object", object);
    json_put_text(j, "text", text);
    json_end_object(j);
}

static void put_counts(void *ctx, const char *kind, const char *name, const uint64_t counts[DIFF_COUNTS])
{
    struct json *j = begin_difference(ctx);
    if (j == NULL) return;
    json_put_text(j, "kind", kind);
    json_put_text(j, "name", name);
    json_put_u64(j, "added", counts[DIFF_ADDED]);
    json_put_u64(j, "changed", counts[DIFF_CHANGED]);
    json_put_u64(j, "removed", counts[DIFF_REMOVED]);
    json_end_object(j);
}

static void put_left_out(void *ctx, const char *reason)
{
    struct json *j = begin_difference(ctx);
    if (j == NULL) return;
    json_put_text(j, "left_out", reason);
    json_end_object(j);
}

enum status console_diff(struct console_request *r)
{
    static const struct diff_driver driver = {open_session, query, put_definition, put_counts, put_left_out};
    struct comparison c = {r, .deadline_ns = env_now_ns(r->shard->node->env) + TIMEOUT_NS};
    bool since_branching = json_is_true(json_object_get(r->body, "since_branching"));
    enum status st = open_session(&c, DIFF_CALLER, console_field(r, "database"), &r->err);
    json_begin_array(&r->answer, "differences");
    if (st == ST_OK) st = branch_diff(&driver, &c, console_field(r, "branch"), since_branching, &r->err);
    json_end_array(&r->answer);
    json_put_bool(&r->answer, "cut", c.is_cut);
    for (struct reader_session *reader = c.readers; reader < c.readers + DIFF_SESSIONS; reader++) {
        if (reader->started) sql_session_end(reader->session);
        sql_session_free(reader->session);
    }
    return st;
}
