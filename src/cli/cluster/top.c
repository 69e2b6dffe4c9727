/* top.c - cairn top: what the sessions of all nodes are doing, which statements have taken the most time, and who uses what.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "cli/result.h"

#define ASK_NS (10 * NS_PER_S)
enum { COLUMNS_MAX = 8, WATCH_PAUSE_S = 2 };

static struct {
    const char *address, *database;
    bool watch;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "a database that the user may connect to [cairn]", 0, 0},
    {"watch", CLI_FLAG, &options.watch, NULL, "repeats every two seconds until Ctrl-C", 0, 0},
    CLI_JSON_OPTION,
};

struct listing {
    const char *name; /* in JSON */
    const char *sql, *when_empty;
    struct {
        const char *title;
        int width;        /* as for printf: negative on the left */
        size_t shown_max; /* characters; 0: all */
    } columns[COLUMNS_MAX];
};

#define SESSION_VALUES                                                                         \
    "SELECT pid, usename, replace(split_part(backend_type, ' ', 1), 'client', 'postgresql'), " \
    "replace(state, 'idle in transaction', 'open'), round(extract(epoch FROM clock_timestamp() - xact_start), 1), "
#define BUSY_SESSIONS \
    "WHERE state <> 'idle' AND pid <> pg_backend_pid() ORDER BY wait_event_type IS NOT DISTINCT FROM 'IPC', xact_start LIMIT 30"
#define SESSION_TITLES \
    {"SESSION", 10}, {"USER", -12, 12}, {"PROTOCOL", -10}, {"STATE", -14}, {"SECONDS", 8}, { "WAITS FOR", -10 }
#define NO_SESSION "No session is in a statement or a transaction."

#define STATEMENT_VALUES \
    "SELECT round(total_exec_time::numeric / 1000, 1), calls, round((total_exec_time / calls)::numeric, 2), rows, protocol, "
#define COSTLY_STATEMENTS \
    "WHERE query !~ 'FROM (pg_stat_(statements|activity)|cairn.all_)' ORDER BY total_exec_time DESC LIMIT 10"
#define STATEMENT_TITLES \
    {"SECONDS", 10}, {"CALLS", 12}, {"MEAN MS", 10}, {"ROWS", 12}, { "PROTOCOL", -10 }
#define NO_STATEMENT "No statement has run."

static const struct listing of_own_project[] = {
    {"sessions",
     SESSION_VALUES "array_to_string(pg_blocking_pids(pid), ','), query FROM pg_stat_activity " BUSY_SESSIONS,
     NO_SESSION,
     {SESSION_TITLES, {"LAST STATEMENT", 0, 100}}},
    {"statements",
     STATEMENT_VALUES "query FROM pg_stat_statements " COSTLY_STATEMENTS,
     NO_STATEMENT,
     {STATEMENT_TITLES, {"STATEMENT", 0, 100}}},
};

static const struct listing of_all_projects[] = {
    {"sessions",
     SESSION_VALUES "array_to_string(blocked_by, ','), project, query FROM cairn.all_sessions() " BUSY_SESSIONS,
     NO_SESSION,
     {SESSION_TITLES, {"PROJECT", -12}, {"LAST STATEMENT", 0, 100}}},
    {"statements",
     STATEMENT_VALUES "project, query FROM cairn.all_statements() " COSTLY_STATEMENTS,
     NO_STATEMENT,
     {STATEMENT_TITLES, {"PROJECT", -12}, {"STATEMENT", 0, 100}}},
};

static const struct listing slots = {
    "slots",
    "SELECT slot_name, project, database, CASE WHEN lost THEN 'lost' WHEN active THEN 'active' WHEN NOT active THEN 'unused' END, "
    "round(extract(epoch FROM age)), pg_size_pretty(bytes) FROM cairn.all_slots() ORDER BY age DESC LIMIT 10",
    "No project has a replication slot.",
    {{"SLOT", -24}, {"PROJECT", -12}, {"DATABASE", -12}, {"STATE", -6}, {"BEHIND S", 10}, {"KEPT", 0}}};

static const struct listing shares = {
    "shares",
    "SELECT role, weight, round(running_ms / 1000.0, 1), round(queued_ms / 1000.0, 1), refusals, "
    "concat_ws(' of ', long_statements, long_statements_limit), "
    "concat_ws(' of ', pg_size_pretty(memory_bytes), pg_size_pretty(memory_limit)), "
    "coalesce(pg_size_pretty(stored_bytes), '?') || ' of ' || pg_size_pretty(stored_limit) "
    "FROM cairn.shares() ORDER BY running_ms DESC LIMIT 20",
    "No user has run a request.",
    {{"SHARE", -16, 16},
     {"WEIGHT", 6},
     {"RUNNING S", 10},
     {"QUEUED S", 10},
     {"REFUSED", 8},
     {"LONG", 8},
     {"MEMORY", 20},
     {"STORED", 0}}};

void top_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

/* Statements are users' text, which must not steer the terminal: control characters of both ranges become spaces. */
static void print_cell(const struct listing *listing, size_t column, struct bytes text)
{
    struct buf shown = {0};
    size_t room = listing->columns[column].shown_max != 0 ? listing->columns[column].shown_max : SIZE_MAX;
    for (size_t i = 0; i < text.n; i++) {
        if ((text.p[i] & 0xc0) != 0x80 && room-- == 0) break;
        bool is_high_control = text.p[i] == 0xc2 && i + 1 < text.n && text.p[i + 1] < 0xa0;
        i += is_high_control;
        buf_put_u8(&shown, is_high_control || text.p[i] < ' ' || text.p[i] == 0x7f ? ' ' : text.p[i]);
    }
    buf_put_u8(&shown, 0);
    int width = listing->columns[column].width;
    printf("%*s%s", width, (const char *)shown.p, width == 0 ? "\n" : "  ");
    buf_deinit(&shown);
}

struct progress {
    const struct listing *listing;
    size_t rows;
};

/* The titles become the keys. Values in columns that are aligned to the right are numbers, where they can be. */
static void add_row(void *ctx, const struct bytes *values, size_t count)
{
    const struct listing *listing = ((struct progress *)ctx)->listing;
    json_t *row = json_object();
    for (size_t i = 0; i < MIN(count, (size_t)COLUMNS_MAX) && listing->columns[i].title != NULL; i++) {
        char key[32] = "";
        for (size_t k = 0; listing->columns[i].title[k] != 0; k++)
            key[k] = listing->columns[i].title[k] == ' ' ? '_' : (char)tolower(listing->columns[i].title[k]);
        bool may_be_number = listing->columns[i].width > 0 && values[i].p != NULL;
        json_t *number = may_be_number ? json_loadb((const char *)values[i].p, values[i].n, JSON_DECODE_ANY, NULL)
                                       : NULL;
        json_object_set_new(row, key, number != NULL ? number : cli_json_bytes(values[i]));
    }
    cli_result_append(listing->name, row);
}

static void print_row(void *ctx, const struct bytes *values, size_t count)
{
    struct progress *progress = ctx;
    const struct listing *listing = progress->listing;
    count = MIN(count, (size_t)COLUMNS_MAX);
    for (size_t i = 0; progress->rows == 0 && i < count && listing->columns[i].title != NULL; i++)
        print_cell(listing, i, bytes_str(listing->columns[i].title));
    for (size_t i = 0; i < count; i++) print_cell(listing, i, values[i]);
    progress->rows++;
}

static void print_warning(void *ctx, const char *severity, const char *message) { cli_error("%s", message); }

static enum status print_listing(struct sql_client *client, const struct listing *listing, struct error *err)
{
    struct progress progress = {listing};
    CLI_RESULT(FIELD(listing->name, json_array()));
    enum status st = sql_client_query(
        client, listing->sql,
        &(struct sql_client_handler){.row = cli_json ? add_row : print_row, .notice = print_warning, .ctx = &progress},
        err);
    if (st == ST_OK && progress.rows == 0) cli_say("%s\n", listing->when_empty);
    return st;
}

/* Only the cluster's administrator may list them. */
static bool oversees_projects(void)
{
    struct buf body = {0};
    struct error ignored;
    int status = cli_http(options.address, "GET", "/api/projects", (struct bytes){0}, ASK_NS, &body, &ignored);
    json_t *answer = status == 200 ? json_loadb((const char *)body.p, body.n, 0, NULL) : NULL;
    bool has_some = json_array_size(json_object_get(answer, "projects")) != 0;
    json_decref(answer);
    buf_deinit(&body);
    return has_some;
}

static enum status print_listings(struct sql_client *client, struct error *err)
{
    const struct listing *activity = oversees_projects() ? of_all_projects : of_own_project;
    enum status st = print_listing(client, &activity[0], err);
    const struct listing *further[] = {&activity[1], &shares, activity == of_all_projects ? &slots : NULL};
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(further) && further[i] != NULL; i++) {
        cli_say("\n");
        st = print_listing(client, further[i], err);
    }
    cli_result_end();
    return st == ST_OK && fflush(stdout) != 0 ? error_set(err, ST_IO, "the output can't be written") : st;
}

int top_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.database = "cairn";
    options.watch = false;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 0)) return EXIT_USAGE;
    struct sql_client *client = NULL;
    struct error err = {0};
    enum status st = sql_client_open(options.address, options.database, &client, &err);
    while (st == ST_OK) {
        if (options.watch && isatty(STDOUT_FILENO)) cli_say("\033[H\033[2J");
        st = print_listings(client, &err);
        if (!options.watch) break;
        sleep(WATCH_PAUSE_S);
    }
    sql_client_close(client);
    if (st != ST_OK) cli_error("%s", err.text);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
