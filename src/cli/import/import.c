/* import.c - cairn import: its options, and the choice of an adapter.
 * SPDX-License-Identifier: Apache-2.0 */
#include <limits.h>
#include <stdio.h>

#include "cli/import/adapter.h"
#include "cli/result.h"

/* The first that claims a source gets it. */
static const struct import_adapter *const adapters[] = {
    &redis_adapter,
    &mongo_adapter,
    &postgres_adapter,
};

static const char common_options[] = "--check --cutover --abandon --skip-refused --recopy --address --json";

static struct import_options options;
static const struct cli_option option_table[] = {
    {"check", CLI_FLAG, &options.check, "", "only list what Cairn would refuse, and what the source lacks", 0, 0},
    {"cutover", CLI_FLAG, &options.cutover, "", "compare all data, add what was held back, and stop following", 0, 0},
    {"abandon", CLI_FLAG, &options.abandon, "", "stop following, and remove the import's own state on both sides", 0,
     0},
    {"database", CLI_TEXT, &options.database, "NAME",
     "the database in Cairn, which has no tables yet [the source's name]", 0, 0},
    {"skip-refused", CLI_FLAG, &options.skip_refused, "", "go on without the objects that Cairn refuses or lacks", 0,
     0},
    {"with-grants", CLI_FLAG, &options.with_grants, "", "PostgreSQL: keep owners and grants; create their roles first",
     0, 0},
    {"recopy", CLI_FLAG, &options.recopy, "", "with --cutover: copy what differs again", 0, 0},
    {"accept-schema", CLI_FLAG, &options.accept_schema, "",
     "PostgreSQL, with --cutover: the source's changes of the schema were made in Cairn too", 0, 0},
    {"pg-dump", CLI_TEXT, &options.pg_dump, "PROGRAM", "PostgreSQL: of the source's version or later [pg_dump]", 0, 0},
    {"no-follow", CLI_FLAG, &options.no_follow, "", "Redis, MongoDB: return once Cairn has caught up", 0, 0},
    {"scan", CLI_FLAG, &options.scan, "", "Redis: copy by SCAN, and not as a replica; writers must stop", 0, 0},
    {"source-tls", CLI_TEXT, &options.source_tls, "DIR", "for rediss://: as --tls, but for the source [system]", 0, 0},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    CLI_JSON_OPTION,
};

void import_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    printf("\nExample: cairn import postgres://mover@db1/shop, and later the same with --cutover\n");
}

static bool takes_given_options(const struct import_adapter *adapter, struct arena *arena)
{
    const char *taken = arena_printf(arena, "%s %s ", common_options, adapter->options);
    for (const struct cli_option *option = option_table; option < option_table + ARRAY_COUNT(option_table); option++) {
        bool is_given = option->type == CLI_FLAG ? *(bool *)option->out : *(const char **)option->out != NULL;
        if (!is_given || strstr(taken, arena_printf(arena, "--%s ", option->name)) != NULL) continue;
        cli_error("--%s does not apply to an import from %s", option->name, adapter->name);
        return false;
    }
    return true;
}

/* No error quotes an argument, as it may hold the password. That is also wiped from what `ps` shows. */
static const struct import_adapter *read_source(int argc, char **argv, struct arena *arena)
{
    if (argc != 2) {
        cli_error("give one source, such as postgres://mover@db1/shop");
        return NULL;
    }
    options.source = arena_strdup(arena, argv[1]);
    memset(argv[1], '*', strlen(options.source));
    size_t i = 0;
    while (i < ARRAY_COUNT(adapters) && !adapters[i]->claims(options.source)) i++;
    if (i == ARRAY_COUNT(adapters)) {
        cli_error(
            "invalid connection string: a source begins with postgres://, redis://, rediss:// or mongodb://, or is an RDB file");
        return NULL;
    }
    return takes_given_options(adapters[i], arena) && adapters[i]->prepare(&options, arena) ? adapters[i] : NULL;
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
    options = (struct import_options){.address = DEFAULT_ADDRESS};
    bool is_usable = cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, INT_MAX) && check_options();
    const struct import_adapter *adapter = is_usable ? read_source(argc, argv, &arena) : NULL;
    int code = adapter == NULL ? EXIT_USAGE : import_flow(adapter, &options) ? EXIT_OK : EXIT_FAILED;
    arena_deinit(&arena);
    return code;
}
