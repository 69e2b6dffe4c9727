/* undo.c - cairn undo: lists what was dropped or truncated, or brings one back.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/arena.h"
#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "cli/result.h"
#include "scalar/value/value.h"

static struct {
    const char *address, *database, *kind, *as;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"database", CLI_TEXT, &options.database, "NAME", "the SQL database whose tables are meant [cairn]", 0, 0},
    {"kind", CLI_TEXT, &options.kind, "KIND", "table, collection or database, if several have the name", 0, 0},
    {"as", CLI_TEXT, &options.as, "NAME", "the new name of a collection or of an SQL database", 0, 0},
    CLI_JSON_OPTION,
};

void undo_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn undo --database shop public.orders\n");
}

enum { INTACT_AT, KIND, LOST_BY, NAME, COLUMNS };
struct loss {
    const char *values[COLUMNS];
};

struct losses {
    struct arena arena;
    struct loss *all; /* the newest first */
    size_t count;
};

static void add_loss(void *ctx, const struct bytes *values, size_t value_count)
{
    struct losses *losses = ctx;
    if (value_count != COLUMNS || (options.kind != NULL && !bytes_equal(values[KIND], bytes_str(options.kind)))) return;
    losses->all = arena_grow(&losses->arena, losses->all, losses->count, sizeof *losses->all);
    for (size_t i = 0; i < COLUMNS; i++) losses->all[losses->count].values[i] = arena_string(&losses->arena, values[i]);
    losses->count++;
}

static void print_losses(const struct losses *losses)
{
    static const struct loss heading = {{"INTACT AT", "KIND", "LOST BY", "NAME"}};
    CLI_RESULT(FIELD("undoable", json_array()));
    for (const struct loss *loss = losses->all; loss < losses->all + losses->count; loss++)
        CLI_RESULT_ITEM("undoable", FIELD("intact_at", loss->values[INTACT_AT]), FIELD("kind", loss->values[KIND]),
                        FIELD("lost_by", loss->values[LOST_BY]), FIELD("name", loss->values[NAME]));
    if (losses->count == 0) cli_say("Nothing was dropped or truncated within the retention.\n");
    for (size_t i = 0; losses->count != 0 && i <= losses->count; i++) {
        const char *const *values = (i == 0 ? &heading : &losses->all[i - 1])->values;
        cli_say("%-28s %-11s %-13s %s\n", values[INTACT_AT], values[KIND], values[LOST_BY], values[NAME]);
    }
}

static void print_notice(void *ctx, const char *severity, const char *message)
{
    fprintf(cli_remarks(), "%s: %s\n", severity, message);
}

static bool is(const struct loss *loss, int column, const char *text)
{
    return strcmp(loss->values[column], text) == 0;
}

static enum status bring_back(struct sql_client *client, const struct loss *loss, struct error *err)
{
    const char *name = loss->values[NAME];
    struct buf sql = {0};
    if (is(loss, KIND, "table")) buf_printf(&sql, "CALL cairn.undo(");
    else buf_printf(&sql, "SELECT cairn.undo_%s(", loss->values[KIND]);
    sql_quote_literal(bytes_str(name), &sql);
    if (options.as != NULL) {
        buf_printf(&sql, ", ");
        sql_quote_literal(bytes_str(options.as), &sql);
    }
    buf_printf(&sql, ")%c", 0);
    enum status st = sql_client_query(client, (const char *)sql.p, &(struct sql_client_handler){.notice = print_notice},
                                      err);
    if (st == ST_OK && options.as != NULL) cli_say("%s is back as %s.\n", name, options.as);
    else if (st == ST_OK) cli_say("%s is back.\n", name);
    if (st == ST_OK)
        CLI_RESULT_ITEM("undone", FIELD("kind", loss->values[KIND]), FIELD("name", name), FIELD("as", options.as));
    buf_deinit(&sql);
    return st;
}

/* A table may be named without its schema, and all collections that one dropDatabase took by their database. */
static bool has_name(const struct loss *loss, const char *name)
{
    const char *own = loss->values[NAME];
    size_t first_part = strcspn(own, ".");
    if (is(loss, NAME, name)) return true;
    if (is(loss, KIND, "table")) return own[first_part] != 0 && strcmp(own + first_part + 1, name) == 0;
    return is(loss, LOST_BY, "dropDatabase") && bytes_equal(bytes_of(own, first_part), bytes_str(name));
}

static enum status undo_latest(struct sql_client *client, const struct losses *losses, const char *name,
                               struct error *err)
{
    const struct loss *latest = NULL, *end = losses->all + losses->count;
    for (const struct loss *loss = losses->all; loss < end; loss++) {
        if (!has_name(loss, name)) continue;
        if (latest == NULL) latest = loss;
        if (!is(loss, KIND, latest->values[KIND]))
            return error_set(err, ST_INVALID, "a %s and a %s have that name: choose with --kind", latest->values[KIND],
                             loss->values[KIND]);
    }
    if (latest == NULL)
        return error_set(err, ST_NOT_FOUND, "nothing named '%.200s' was dropped or truncated within the retention",
                         name);
    bool is_many = is(latest, KIND, "collection") && !is(latest, NAME, name);
    if (options.as != NULL && (is_many || is(latest, KIND, "table")))
        return error_set(err, ST_INVALID, "--as is for one collection, or an SQL database");
    enum status st = bring_back(client, latest, err);
    for (const struct loss *loss = latest + 1; st == ST_OK && is_many && loss < end; loss++)
        if (has_name(loss, name) && is(loss, INTACT_AT, latest->values[INTACT_AT])) st = bring_back(client, loss, err);
    return st;
}

static const char *misuse(int argc)
{
    const char *kind = options.kind != NULL ? options.kind : "table";
    if (strcmp(kind, "table") != 0 && strcmp(kind, "collection") != 0 && strcmp(kind, "database") != 0)
        return "--kind takes table, collection or database";
    return options.as != NULL && argc == 1 ? "--as needs the name of what is brought back" : NULL;
}

int undo_main(int argc, char **argv)
{
    options.address = DEFAULT_ADDRESS;
    options.database = "cairn";
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    if (misuse(argc) != NULL) {
        cli_error("%s", misuse(argc));
        return EXIT_USAGE;
    }
    struct sql_client *client = NULL;
    struct losses losses = {0};
    struct error err = {0};
    enum status st = sql_client_open(options.address, options.database, &client, &err);
    if (st == ST_OK)
        st = sql_client_query(client, "SELECT intact_at, kind, statement, name FROM cairn.undoable()",
                              &(struct sql_client_handler){.row = add_loss, .ctx = &losses}, &err);
    if (st == ST_OK && argc > 1) st = undo_latest(client, &losses, argv[1], &err);
    else if (st == ST_OK) print_losses(&losses);
    arena_deinit(&losses.arena);
    sql_client_close(client);
    if (st != ST_OK) cli_error("%s", err.text);
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
