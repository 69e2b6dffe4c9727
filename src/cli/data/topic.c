/* topic.c - cairn topic, which calls cairn.create_topic and cairn.topics.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/topic.h"

#include <inttypes.h>

#include "cli/cli.h"
#include "cli/client/sql_client.h"
#include "cli/result.h"
#include "scalar/value/value.h"
#include "topic/topic.h"

enum { VERB = 1, NAME, FIRST_SETTING };

static struct {
    const char *address, *database;
    uint64_t partitions;
    bool if_not_exists;
} options = {DEFAULT_ADDRESS, "cairn", 1};
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"partitions", CLI_NUMBER, &options.partitions, "N", "create: number of partitions [1]", 1, TOPIC_PARTITIONS_MAX},
    {"if-not-exists", CLI_FLAG, &options.if_not_exists, NULL, "create: leaves a topic that has the name as it is", 0,
     0},
    {"database", CLI_TEXT, &options.database, "NAME", "any SQL database that the user may connect to [cairn]", 0, 0},
    CLI_JSON_OPTION,
};

void topic_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\nExample: cairn topic create orders --partitions 6 retention.ms=86400000\n");
}

static bool build_statement(int argc, char **argv, struct buf *sql)
{
    if (argc == NAME && strcmp(argv[VERB], "list") == 0) {
        buf_printf(sql, "SELECT name, partitions, offsets, bytes FROM cairn.topics()%c", 0);
        return true;
    }
    if (argc <= NAME || strcmp(argv[VERB], "create") != 0) return false;
    buf_printf(sql, "SELECT cairn.create_topic(");
    sql_quote_literal(bytes_str(argv[NAME]), sql);
    buf_printf(sql, ", %d, jsonb_object(ARRAY[", (int)options.partitions);
    for (int i = FIRST_SETTING; i < argc; i++) {
        const char *equals = strchr(argv[i], '=');
        if (equals == NULL) return false;
        if (i != FIRST_SETTING) buf_printf(sql, ", ");
        sql_quote_literal(bytes_of(argv[i], (size_t)(equals - argv[i])), sql);
        buf_printf(sql, ", ");
        sql_quote_literal(bytes_str(equals + 1), sql);
    }
    buf_printf(sql, "]::text[]), %s)%c", options.if_not_exists ? "true" : "false", 0);
    return true;
}

static void begin_list(void *ctx, const struct sql_client_column *columns, size_t count)
{
    cli_say("%-40s %10s %15s %10s\n", "TOPIC", "PARTITIONS", "OFFSETS", "SIZE");
    CLI_RESULT(FIELD("topics", json_array()));
}

/* A topic's name has only letters, digits, dots, hyphens and underscores. */
static void list_topic(void *ctx, const struct bytes *values, size_t count)
{
    uint64_t partitions, offsets, bytes;
    char texts[2][32];
    if (count != 4 || !bytes_to_u64(values[1], &partitions) || !bytes_to_u64(values[2], &offsets) ||
        !bytes_to_u64(values[3], &bytes))
        return;
    cli_say("%-40.*s %10" PRIu64 " %15s %10s\n", (int)values[0].n, (const char *)values[0].p, partitions,
            cli_thousands(offsets, texts[0]), cli_bytes(bytes, texts[1]));
    CLI_RESULT_ITEM("topics", FIELD("name", values[0]), FIELD("partitions", partitions), FIELD("offsets", offsets),
                    FIELD("bytes", bytes));
}

int topic_main(int argc, char **argv)
{
    struct sql_client *client = NULL;
    struct buf sql = {0};
    struct error err = {0};
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, NAME + TOPIC_SETTING_COUNT))
        return EXIT_USAGE;
    if (!build_statement(argc, argv, &sql)) {
        cli_error("usage: cairn topic list, or cairn topic create NAME [SETTING=VALUE …]");
        buf_deinit(&sql);
        return EXIT_USAGE;
    }
    bool lists = argc == NAME;
    const struct sql_client_handler listing = {.columns = begin_list, .row = list_topic};
    enum status st = sql_client_open(options.address, options.database, &client, &err);
    if (st == ST_OK) st = sql_client_query(client, (const char *)sql.p, lists ? &listing : NULL, &err);
    sql_client_close(client);
    buf_deinit(&sql);
    if (st != ST_OK) cli_error("%s", err.text);
    if (st == ST_OK && !lists) {
        cli_say("Topic %s is ready.\n", argv[NAME]);
        CLI_RESULT(FIELD("name", argv[NAME]));
    }
    return st == ST_OK ? EXIT_OK : EXIT_FAILED;
}
