/* top.c - cairn top: what the sessions of all nodes are doing, which statements have taken the most time, and who uses what.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/sql_client.h"

enum { COLUMNS_MAX = 8, WATCH_PAUSE_S = 2, SHARES_LISTING = 2 };

static struct {
    const char *address, *database;
    bool watch;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "a database that the user may connect to [cairn]", 0, 0},
    {"watch", CLI_FLAG, &options.watch, NULL, "repeats every two seconds until Ctrl-C", 0, 0},
};

struct listing {
    const char *sql, *when_empty;
    struct {
        const char *title;
        int width; /* as for printf: negative on the left */
    } columns[COLUMNS_MAX];
};

static const struct listing listings[] = {
    {"SELECT pid, left(usename, 12), replace(split_part(backend_type, ' ', 1), 'client', 'postgresql'), "
     "replace(state, 'idle in transaction', 'open'), "
     "round(extract(epoch FROM clock_timestamp() - xact_start), 1), array_to_string(pg_blocking_pids(pid), ','), "
     "left(query, 100) FROM pg_stat_activity WHERE state <> 'idle' AND pid <> pg_backend_pid() "
     "ORDER BY wait_event_type IS NOT DISTINCT FROM 'IPC', xact_start LIMIT 30",
     "No session is in a statement or a transaction.",
     {{"SESSION", 10},
      {"USER", -12},
      {"PROTOCOL", -10},
      {"STATE", -14},
      {"SECONDS", 8},
      {"WAITS FOR", -10},
      {"LAST STATEMENT", 0}}},
    {"SELECT round(total_exec_time::numeric / 1000, 1), calls, round(mean_exec_time::numeric, 2), rows, protocol, "
     "left(query, 100) "
     "FROM pg_stat_statements WHERE query !~ 'FROM pg_stat_(statements|activity)' "
     "ORDER BY total_exec_time DESC LIMIT 10",
     "No statement has run.",
     {{"SECONDS", 10}, {"CALLS", 12}, {"MEAN MS", 10}, {"ROWS", 12}, {"PROTOCOL", -10}, {"STATEMENT", 0}}},
    {"SELECT left(role, 16), weight, round(running_ms / 1000.0, 1), round(queued_ms / 1000.0, 1), refusals, "
     "concat_ws(' of ', long_statements, long_statements_limit), "
     "concat_ws(' of ', pg_size_pretty(memory_bytes), pg_size_pretty(memory_limit)), "
     "coalesce(pg_size_pretty(stored_bytes), '?') || ' of ' || pg_size_pretty(stored_limit) "
     "FROM cairn.shares() ORDER BY running_ms DESC LIMIT 20",
     "No user has run a request.",
     {{"SHARE", -16},
      {"WEIGHT", 6},
      {"RUNNING S", 10},
      {"QUEUED S", 10},
      {"REFUSED", 8},
      {"LONG", 8},
      {"MEMORY", 20},
      {"STORED", 0}}},
};

void top_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

/* Statements are users' text, which must not steer the terminal: control characters of both ranges become spaces. */
static void print_cell(const struct listing *listing, size_t column, struct bytes text)
{
    struct buf shown = {0};
    for (size_t i = 0; i < text.n; i++) {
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

static enum status print_listings(struct sql_client *client, struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(listings); i++) {
        struct progress progress = {&listings[i]};
        if (i != 0) printf("\n");
        st = sql_client_query(client, listings[i].sql, &(struct sql_client_handler){.row = print_row, .ctx = &progress},
                              err);
        if (st != ST_OK && i == SHARES_LISTING && strcmp(sql_client_sqlstate(client), "42883") == 0) {
            st = ST_OK; /* the node has an earlier release, without that function */
            continue;
        }
        if (st == ST_OK && progress.rows == 0) printf("%s\n", listings[i].when_empty);
    }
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
        if (options.watch && isatty(STDOUT_FILENO)) printf("\033[H\033[2J");
        st = print_listings(client, &err);
        if (!options.watch) break;
        sleep(WATCH_PAUSE_S);
    }
    sql_client_close(client);
    if (st != ST_OK) cli_error("%s", err.text);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
