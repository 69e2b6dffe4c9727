/* postgres.c - the steps of an import from PostgreSQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "cli/import/postgres/import_internal.h"

static struct conninfo source;

/* A URI, or pairs such as host=db1. */
static bool claims(const char *text)
{
    return strstr(text, "postgres://") == text || strstr(text, "postgresql://") == text ||
           text[strcspn(text, ":=")] == '=';
}

static bool prepare(struct import_options *options, struct arena *arena)
{
    struct sql_error err;
    const char *password = getenv("PGPASSWORD");
    if (!conninfo_parse(options->source, arena, &source, &err)) {
        cli_error("%s%s%s", err.message, *err.hint != 0 ? ". " : "", err.hint);
        return false;
    }
    if (source.values[CONNINFO_PASSWORD] == NULL && password != NULL && *password != 0)
        source.values[CONNINFO_PASSWORD] = password;
    if (options->database == NULL) options->database = source.values[CONNINFO_DBNAME];
    if (options->pg_dump == NULL) options->pg_dump = "pg_dump";
    return true;
}

static bool pass_error_on(struct import_run *run)
{
    const struct sql_error *err = &((struct import *)run->state)->err;
    size_t length = strlen(err->message);
    const char *stop = *err->hint == 0 ? "" : length != 0 && err->message[length - 1] == '.' ? " " : ". ";
    import_fail(run, "%s%s%s", err->message, stop, err->hint);
    run->error_passes = import_error_passes(err->sqlstate);
    return false;
}

static bool open_servers(struct import_run *run)
{
    struct import *im = run->state;
    struct remote_rows rows;
    const char *database = run->options->database;
    *im = (struct import){.run = run, .options = run->options, .source = &source};
    run->subject = arena_printf(&run->arena, "database \"%s\"", database);
    if (!connect_to_source(im, SOURCE) || !connect_to_target(im, "cairn")) return pass_error_on(run);
    run->has_reached_both = true;
    if (!ask(im, TARGET, &rows, "SELECT 1 FROM pg_database WHERE datname = %s", literal(im, database)))
        return pass_error_on(run);
    im->has_database = rows.count != 0;
    if (im->has_database && !(connect_to_target(im, database) && find_subscription(im))) return pass_error_on(run);
    run->stage = im->slot == NULL ? IMPORT_ABSENT : im->is_done ? IMPORT_CUT_OVER : IMPORT_UNDER_WAY;
    return true;
}

static void close_servers(struct import_run *run)
{
    struct import *im = run->state;
    disconnect_all(im);
    arena_deinit(&im->arena);
}

static bool check(struct import_run *run) { return import_schema(run->state) || pass_error_on(run); }

/* The cluster copies from here on. */
static bool copy(struct import_run *run)
{
    struct import *im = run->state;
    return (find_subscription(im) && start_following(im, &im->tables)) || pass_error_on(run);
}

static bool catch_up(struct import_run *run)
{
    struct import *im = run->state;
    if (!await_source(im)) return pass_error_on(run);
    for (size_t i = 0; i < im->tables.count; i++)
        if (!im->tables.items[i].is_in_target)
            say("note: %s is not followed, as Cairn lacks it", im->tables.items[i].shown);
    return true;
}

static bool settle(struct import_run *run) { return settle_source(run->state) || pass_error_on(run); }
static bool compare(struct import_run *run) { return compare_tables(run->state) || pass_error_on(run); }
static bool commit(struct import_run *run) { return cut_over(run->state) || pass_error_on(run); }
static bool end(struct import_run *run) { return end_import(run->state) || pass_error_on(run); }

const struct import_adapter postgres_adapter = {
    .name = "PostgreSQL",
    .options = "--database --with-grants --accept-schema --pg-dump",
    .state_bytes = sizeof(struct import),
    .claims = claims,
    .prepare = prepare,
    .open = open_servers,
    .close = close_servers,
    .check = check,
    .copy = copy,
    .catch_up = catch_up,
    .settle = settle,
    .compare = compare,
    .cut_over = commit,
    .end = end,
};
