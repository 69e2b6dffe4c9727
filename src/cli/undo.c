/* undo.c - cairn undo: lists the tables that were dropped or truncated, or brings one back.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "cli/cli.h"
#include "cli/sql_client.h"
#include "query/value/value.h"

static struct {
    const char *address, *database;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "the SQL database [cairn]", 0, 0},
};

void undo_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn undo --database shop public.orders\n");
}

static void print_loss(void *count, const struct bytes *values, size_t value_count)
{
    if (value_count != 3) return;
    if (++*(size_t *)count == 1) printf("%-28s %-9s %s\n", "INTACT AT", "LOST BY", "TABLE");
    printf("%-28.*s %-9.*s %.*s\n", (int)values[0].n, values[0].p, (int)values[1].n, values[1].p, (int)values[2].n,
           values[2].p);
}

static void print_notice(void *ctx, const char *severity, const char *message)
{
    printf("%s: %s\n", severity, message);
}

static enum status list_losses(struct sql_client *client, struct error *err)
{
    size_t count = 0;
    enum status st = sql_client_query(client, "SELECT intact_at, statement, name FROM cairn.undoable()",
                                      &(struct sql_client_handler){.row = print_loss, .ctx = &count}, err);
    if (st == ST_OK && count == 0) printf("No table was dropped or truncated within the database's retention.\n");
    return st;
}

static enum status bring_back(struct sql_client *client, const char *name, struct error *err)
{
    struct buf sql = {0};
    buf_printf(&sql, "CALL cairn.undo(");
    sql_quote_literal(bytes_str(name), &sql);
    buf_printf(&sql, ")%c", 0);
    enum status st = sql_client_query(client, (const char *)sql.p, &(struct sql_client_handler){.notice = print_notice},
                                      err);
    if (st == ST_OK) printf("%s is back.\n", name);
    buf_deinit(&sql);
    return st;
}

int undo_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.database = "cairn";
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    struct sql_client *client = NULL;
    struct error err = {0};
    enum status st = sql_client_open(options.address, options.database, &client, &err);
    if (st == ST_OK) st = argc > 1 ? bring_back(client, argv[1], &err) : list_losses(client, &err);
    sql_client_close(client);
    if (st != ST_OK) cli_error("%s", err.text);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
