/* advise.c - cairn advise: which index would help, which is unused, and whether another node would help.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rows of cairn.advise_indexes() and cairn.advise_capacity() come as JSON, so that they are the command's JSON too. */
#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "cli/escape.h"
#include "cli/result.h"
#include "node/admin/page_read.h"

static struct {
    const char *address, *database;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "only this database [all that the user administers]", 0, 0},
    CLI_JSON_OPTION,
};

void advise_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

/* Programs that read JSON would round a query id as a number. */
static const char indexes_query[] =
    "SELECT row_to_json(a) FROM (SELECT current_database() AS database, action, table_name, statement, reason, saved_ms, "
    "saved_share, calls, queryids::text[] FROM cairn.advise_indexes()) a";
static const char capacity_query[] = "SELECT row_to_json(a) FROM cairn.advise_capacity() a";

static void take_row(void *rows, const struct bytes *values, size_t count)
{
    if (count == 1)
        json_array_append_new(rows, json_loadb((const char *)values[0].p, values[0].n, JSON_DECODE_ANY, NULL));
}

static void print_notice(void *ctx, const char *severity, const char *message)
{
    fprintf(cli_remarks(), "Note: %s.\n", message);
}

/* Appends the rows. ST_DENIED: the user lacks a right. */
static enum status ask(const char *database, const char *query, json_t *rows, struct error *err)
{
    struct sql_client *client = NULL;
    enum status st = sql_client_open(options.address, database, &client, err);
    if (st == ST_OK)
        st = sql_client_query(client, query,
                              &(struct sql_client_handler){.row = take_row, .notice = print_notice, .ctx = rows}, err);
    if (st != ST_OK && client != NULL && strcmp(sql_client_sqlstate(client), "42501") == 0) st = ST_DENIED;
    sql_client_close(client);
    return st;
}

/* Names are users' text, which must not steer the terminal. */
static void say_member(const char *before, const json_t *row, const char *member, const char *after)
{
    struct buf shown = {};
    cli_escape(bytes_str(text(row, member)), &shown);
    cli_say("%s%.*s%s", before, (int)shown.n, (const char *)shown.p, after);
    buf_deinit(&shown);
}

static enum status list_databases(json_t *names, struct error *err)
{
    static const char own_query[] = "SELECT to_json(datname) FROM pg_database WHERE datallowconn AND NOT datistemplate "
                                    "AND has_database_privilege(oid, 'CONNECT') ORDER BY datname";
    if (options.database == NULL) return ask("cairn", own_query, names, err);
    json_array_append_new(names, cli_json_text(options.database));
    return ST_OK;
}

/* It is refused only if it is refused in every database. */
static enum status advise_indexes(struct error *err)
{
    json_t *names = json_array(), *rows = json_array(), *each;
    enum status st = list_databases(names, err);
    size_t i, asked = 0;
    for (i = 0; i < json_array_size(names) && (st == ST_OK || st == ST_DENIED); i++) {
        st = ask(json_string_value(json_array_get(names, i)), indexes_query, rows, err);
        asked += st == ST_OK;
    }
    if (st == ST_DENIED && asked != 0) st = ST_OK;
    json_array_foreach(rows, i, each)
    {
        if (i == 0 || strcmp(text(each, "database"), text(json_array_get(rows, i - 1), "database")) != 0)
            say_member("In the database ", each, "database", ":\n");
        say_member("  ", each, "statement", ";\n");
        say_member("    ", each, "reason", "\n");
    }
    if (st == ST_OK && json_array_size(rows) == 0)
        cli_say("No index would help the statements that have run, and none is unused.\n");
    if (st == ST_OK) CLI_RESULT(FIELD("indexes", json_incref(rows)));
    json_decref(rows);
    json_decref(names);
    return st;
}

static enum status advise_capacity(struct error *err)
{
    json_t *rows = json_array(), *each;
    enum status st = ask(options.database != NULL ? options.database : "cairn", capacity_query, rows, err);
    size_t i;
    json_array_foreach(rows, i, each)
    {
        say_member("", each, "reason", "\n");
        say_member("    ", each, "advice", "\n");
    }
    if (st == ST_OK) CLI_RESULT(FIELD("capacity", json_incref(rows)));
    json_decref(rows);
    return st;
}

int advise_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.database = NULL;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    bool of_indexes = argc == 1 || strcmp(argv[1], "indexes") == 0,
         of_capacity = argc == 1 || strcmp(argv[1], "capacity") == 0;
    if (!of_indexes && !of_capacity) {
        cli_error("there is advice on indexes and on capacity, but not on '%s'", argv[1]);
        return EXIT_USAGE;
    }
    struct error err = {};
    enum status of_first = of_indexes ? advise_indexes(&err) : ST_OK;
    if (of_first != ST_OK) cli_error("%s", err.text);
    if (of_first == ST_UNAVAILABLE) return EXIT_FAILED;
    if (of_indexes && of_capacity && of_first == ST_OK) cli_say("\n");
    enum status st = of_capacity ? advise_capacity(&err) : ST_OK;
    if (st != ST_OK) cli_error("%s", err.text);
    return of_first == ST_OK && st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
