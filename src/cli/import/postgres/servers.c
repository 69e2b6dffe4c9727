/* servers.c - the command's connections, and one way to query each.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The source is reached by the client that the nodes use, so that one connection string means the same to both. Each call
 * of it runs in a fiber of its own, while this thread runs the loop. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/import/postgres/import_internal.h"
#include "env/fiber.h"
#include "env/real.h"

enum { SOURCE_VERSION_MIN = 13, COPY_PIECE_BYTES = 1 << 20 };

/* Values must print as the source prints them (replication/remote.c), whatever defaults the database has. */
static const char target_settings[] =
    "SET search_path = ''; SET DateStyle = 'ISO, MDY'; SET IntervalStyle = postgres; SET TimeZone = UTC;"
    "SET extra_float_digits = 3; SET bytea_output = hex; SET row_security = off; SET check_function_bodies = off;"
    "SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0; SET cairn.consistency = strong;"
    "SET default_transaction_read_only = off; SET default_transaction_isolation = 'read committed'";

static char *format_text(struct arena *arena, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));
static char *format_text(struct arena *arena, const char *format, va_list arguments)
{
    va_list again;
    va_copy(again, arguments);
    size_t size = (size_t)vsnprintf(NULL, 0, format, again) + 1;
    va_end(again);
    char *text = arena_alloc(arena, size);
    vsnprintf(text, size, format, arguments);
    return text;
}

const char *name_in_sql(struct import *im, const char *schema, const char *name)
{
    return arena_printf(&im->arena, "%s.%s", remote_identifier(&im->arena, schema),
                        remote_identifier(&im->arena, name));
}

uint64_t number_in(const struct remote_rows *rows, size_t row, size_t column)
{
    return strtoull(remote_value(rows, row, column), NULL, 10);
}

bool import_error_passes(const char *sqlstate)
{
    return strncmp(sqlstate, "080", 3) == 0 || strncmp(sqlstate, "40", 2) == 0 || strncmp(sqlstate, "57", 2) == 0 ||
           strcmp(sqlstate, "53000") == 0 || strcmp(sqlstate, "55006") == 0;
}

/* ---- the source ---- */

struct source_call {
    struct import *im;
    struct remote **remote;
    bool (*run)(struct source_call *call);
    const char *sql;
    struct remote_rows *rows;
    struct buf copied;
    bool is_done, ok, copy_has_ended;
    struct sql_error err;
};

static void run_call(void *ctx)
{
    struct source_call *call = ctx;
    call->ok = call->run(call);
    call->is_done = true;
    env_real_loop_stop(call->im->loop);
}

/* One iteration of the loop sends the request. */
static void begin_call(struct source_call *call)
{
    call->is_done = false;
    fiber_start(call->im->fibers, run_call, call);
    env_real_loop_stop(call->im->loop);
    env_real_loop_run(call->im->loop);
}

static bool end_call(struct source_call *call)
{
    while (!call->is_done) env_real_loop_run(call->im->loop);
    if (!call->ok) call->im->err = call->err;
    return call->ok;
}

static bool call_source(struct source_call *call)
{
    begin_call(call);
    return end_call(call);
}

static bool open_source(struct source_call *call)
{
    struct remote_options options = {call->im->loop, NULL, call->im->source, "cairn import"};
    return remote_open(&options, call->remote, &call->err);
}

static bool query_source(struct source_call *call)
{
    return remote_query(*call->remote, call->sql, &call->im->arena, call->rows, &call->err);
}

static bool begin_copy(struct source_call *call) { return remote_copy_begin(*call->remote, call->sql, &call->err); }

static bool read_copy(struct source_call *call)
{
    for (buf_clear(&call->copied); !call->copy_has_ended && call->copied.n < COPY_PIECE_BYTES;) {
        struct bytes row;
        enum remote_copy got = remote_copy_next(*call->remote, NS_PER_S, &row, &call->err);
        if (got == REMOTE_FAILED) return false;
        if (got == REMOTE_DATA) buf_put_bytes(&call->copied, row);
        call->copy_has_ended = got == REMOTE_END;
    }
    return true;
}

bool connect_to_source(struct import *im, enum server server)
{
    if (im->loop == NULL) {
        im->env = env_real_new();
        im->loop = env_real_loop_new(im->env);
        im->fibers = fiber_pool_new(im->loop);
    }
    return call_source(&(struct source_call){im, &im->sources[server], open_source}) &&
           (remote_version(im->sources[server]) >= SOURCE_VERSION_MIN ||
            sql_fail(&im->err, IMPORT_FAILED, "the source is older than PostgreSQL %d", SOURCE_VERSION_MIN));
}

/* ---- Cairn ---- */

static bool target_succeeded(struct import *im, enum status st, const struct error *error)
{
    const char *sqlstate = im->target != NULL && st == ST_INVALID ? sql_client_sqlstate(im->target) : "08006";
    if (st == ST_OK) return true;
    return st == ST_INVALID ? sql_fail(&im->err, sqlstate, "%s", error->text)
                            : sql_fail(&im->err, sqlstate, "%s: %s", im->options->address, error->text);
}

struct collector {
    struct arena *arena;
    struct remote_rows *rows;
};

static void collect_row(void *ctx, const struct bytes *values, size_t count)
{
    struct collector *collector = ctx;
    struct remote_rows *rows = collector->rows;
    if (rows == NULL || (rows->count != 0 && count != rows->width)) return;
    rows->width = count;
    for (size_t i = 0, at = rows->count * count; i < count; i++, at++) {
        rows->values = arena_grow(collector->arena, rows->values, at, sizeof *rows->values);
        if (values[i].p != NULL) rows->values[at] = arena_string(collector->arena, values[i]);
    }
    rows->count++;
}

/* The notices of the command's own statements would only confuse. */
static void show_notice(void *ctx, const char *severity, const char *message)
{
    if (strcasestr(message, "subscri") == NULL && strstr(message, "slot") == NULL) say("note: %s", message);
}

static bool query_target(struct import *im, const char *sql, struct remote_rows *out)
{
    struct collector collector = {&im->arena, out};
    struct sql_client_handler handler = {.row = collect_row, .notice = show_notice, .ctx = &collector};
    struct error error = {0};
    if (out != NULL) *out = (struct remote_rows){0};
    return target_succeeded(im, sql_client_query(im->target, sql, &handler, &error), &error);
}

bool connect_to_target(struct import *im, const char *database)
{
    struct error error = {0};
    sql_client_close(im->target);
    im->target = NULL;
    return target_succeeded(im, sql_client_open(im->options->address, database, &im->target, &error), &error) &&
           query_target(im, target_settings, NULL);
}

/* ---- both ---- */

void disconnect_all(struct import *im)
{
    sql_client_close(im->target);
    if (im->loop == NULL) return;
    for (size_t i = 0; i < ARRAY_COUNT(im->sources); i++) remote_close(im->sources[i]);
    fiber_pool_free(im->fibers);
    env_real_loop_free(im->loop);
    env_real_free(im->env);
}

bool ask(struct import *im, enum server server, struct remote_rows *out, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const char *sql = format_text(&im->arena, format, arguments);
    va_end(arguments);
    return server == TARGET ? query_target(im, sql, out)
                            : call_source(&(struct source_call){im, &im->sources[server], query_source, sql, out});
}

bool ask_both(struct import *im, const char *sql, struct remote_rows *out_source, struct remote_rows *out_target)
{
    struct source_call call = {im, &im->sources[SOURCE_LOCKS], query_source, sql, out_source};
    begin_call(&call);
    bool ok = query_target(im, sql, out_target);
    return end_call(&call) && ok;
}

/* The source's rows are read to their end even if Cairn refuses them, so that the connection can go on. */
bool copy_between(struct import *im, enum server source, const char *copy_out, const char *copy_in)
{
    struct source_call call = {im, &im->sources[source], begin_copy, copy_out};
    struct error error = {0};
    bool reads = call_source(&call), writes = reads && query_target(im, copy_in, NULL);
    for (call.run = read_copy; reads && !call.copy_has_ended;) {
        reads = call_source(&call);
        writes = writes && reads &&
                 target_succeeded(im, sql_client_copy_data(im->target, buf_view(&call.copied), &error), &error);
    }
    buf_deinit(&call.copied);
    return writes && target_succeeded(im, sql_client_copy_end(im->target, NULL, &error), &error);
}
