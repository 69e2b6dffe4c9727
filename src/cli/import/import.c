/* import.c - cairn import: moves a live PostgreSQL database into Cairn.
 * SPDX-License-Identifier: Apache-2.0 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/import/import_internal.h"

enum { ATTEMPTS_MAX = 120 }; /* in a row, a second apart */

static struct import_options options;
static const struct cli_option option_table[] = {
    {"check", CLI_FLAG, &options.check, "", "only list what Cairn would refuse, and what the source lacks", 0, 0},
    {"cutover", CLI_FLAG, &options.cutover, "", "compare all rows, carry the sequences over, and stop following", 0, 0},
    {"abandon", CLI_FLAG, &options.abandon, "", "stop following, and drop the slot and publications at the source", 0,
     0},
    {"database", CLI_TEXT, &options.database, "NAME",
     "the database in Cairn, which has no tables yet [the source's name]", 0, 0},
    {"skip-refused", CLI_FLAG, &options.skip_refused, "", "go on without the objects that Cairn refuses or lacks", 0,
     0},
    {"with-grants", CLI_FLAG, &options.with_grants, "", "keep owners and grants; create their roles first", 0, 0},
    {"recopy", CLI_FLAG, &options.recopy, "", "with --cutover: copy the tables that differ again", 0, 0},
    {"accept-schema", CLI_FLAG, &options.accept_schema, "",
     "with --cutover: the source's changes of the schema were made in Cairn too", 0, 0},
    {"pg-dump", CLI_TEXT, &options.pg_dump, "PROGRAM", "of the source's version or later [pg_dump]", 0, 0},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
};

void import_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn import postgres://mover@db1/shop, and later the same with --cutover\n");
}

static bool open_servers(struct import *im)
{
    struct remote_rows rows;
    if (!connect_to_source(im, SOURCE) || !connect_to_target(im, "cairn")) return false;
    im->has_reached_both = true;
    if (!ask(im, TARGET, &rows, "SELECT 1 FROM pg_database WHERE datname = %s", literal(im, options.database)))
        return false;
    im->has_database = rows.count != 0;
    return !im->has_database || (connect_to_target(im, options.database) && find_subscription(im));
}

static bool begin_or_resume(struct import *im)
{
    struct source_tables tables;
    if (im->slot != NULL && options.check)
        return sql_fail(&im->err, IMPORT_FAILED, "database \"%s\" is being imported already", options.database);
    if (im->slot == NULL && !import_schema(im)) return false;
    if (options.check) return true;
    if (!find_subscription(im) || !start_following(im, &tables) || !await_source(im)) return false;
    for (size_t i = 0; i < tables.count; i++)
        if (!tables.items[i].is_in_target) say("note: %s is not followed, as Cairn lacks it", tables.items[i].shown);
    say("Database \"%s\" follows the source. To move, stop the source's writers and run this again with --cutover.",
        options.database);
    return true;
}

/* `was_ending`: an earlier attempt has come as far as dropping the subscription, perhaps with success. */
static bool run_attempt(struct import *im, bool *was_ending)
{
    if (!open_servers(im)) return false;
    if (!options.cutover && !options.abandon && !im->is_done) return begin_or_resume(im);
    if (im->slot == NULL && !*was_ending)
        return sql_fail(&im->err, IMPORT_FAILED, "no import into database \"%s\" is under way", options.database);
    if (im->slot != NULL) {
        if (options.cutover && !im->is_done && !cut_over(im)) return false;
        *was_ending = true;
        if (!end_import(im)) return false;
    }
    if (options.abandon && !im->is_done)
        say("The import has ended. Database \"%s\" keeps what it has got.", options.database);
    else say("The cutover is done. Point the application at database \"%s\" of Cairn.", options.database);
    return true;
}

/* Once both servers have answered, either may be away for a while. */
static bool run_attempts(void)
{
    bool has_reached_both = false, was_ending = false;
    for (int failures = 1;; failures++) {
        struct import im = {&options};
        bool ok = run_attempt(&im, &was_ending);
        disconnect_all(&im);
        arena_deinit(&im.arena);
        if (ok) return true;
        has_reached_both |= im.has_reached_both;
        if (im.has_worked) failures = 1;
        if (!has_reached_both || !import_error_passes(im.err.sqlstate) || failures == ATTEMPTS_MAX) {
            size_t length = strlen(im.err.message);
            const char *stop = *im.err.hint == 0 ? "" : length != 0 && im.err.message[length - 1] == '.' ? " " : ". ";
            cli_error("%s%s%s", im.err.message, stop, im.err.hint);
            return false;
        }
        if (failures == 1) say("trying again: %s", im.err.message);
        sleep(1);
    }
}

/* No error quotes an argument, as it may hold the password. That is also wiped from what `ps` shows. */
static bool read_source(int argc, char **argv, struct arena *arena)
{
    struct sql_error err;
    if (argc != 2) {
        cli_error("give one source, such as postgres://mover@db1/shop");
        return false;
    }
    const char *text = arena_strdup(arena, argv[1]), *password = getenv("PGPASSWORD");
    memset(argv[1], '*', strlen(text));
    if (!conninfo_parse(text, arena, &options.source, &err)) {
        cli_error("%s%s%s", err.message, *err.hint != 0 ? ". " : "", err.hint);
        return false;
    }
    if (options.source.values[CONNINFO_PASSWORD] == NULL && password != NULL && *password != 0)
        options.source.values[CONNINFO_PASSWORD] = password;
    if (options.database == NULL) options.database = options.source.values[CONNINFO_DBNAME];
    return true;
}

static bool check_options(void)
{
    const char *problem = NULL;
    if (options.check + options.cutover + options.abandon > 1)
        problem = "give only one of --check, --cutover and --abandon";
    else if ((options.recopy || options.accept_schema) && !options.cutover)
        problem = "--recopy and --accept-schema go with --cutover";
    if (problem != NULL) cli_error("%s", problem);
    return problem == NULL;
}

int import_main(int argc, char **argv)
{
    struct arena arena = {0};
    options = (struct import_options){.address = DEFAULT_ADDRESS, .pg_dump = "pg_dump"};
    bool is_usable = cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, INT_MAX) && check_options() &&
                     read_source(argc, argv, &arena);
    int code = !is_usable ? EXIT_USAGE : run_attempts() ? EXIT_OK : EXIT_FAILED;
    arena_deinit(&arena);
    return code;
}
