/* partition.c - cairn partition: splits and merges by hand.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/result.h"

static struct {
    const char *address;
    uint64_t at;
} options;
static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "address of any node [" DEFAULT_ADDRESS "]", 0, 0},
    {"at", CLI_NUMBER, &options.at, "SLOT", "where the new partition begins [the middle]", 1, 16383},
    CLI_JSON_OPTION,
};
void partition_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\n"
                  "Examples: cairn partition split 3 --at 1500\n"
                  "          cairn partition split log 2026-03\n"
                  "          cairn partition merge 3     merges partition 3 with the next one\n");
}

/* key NULL: the partition has this id; else it is the one that has the key in the table of that name. */
static int change(const char *what, const char *id, const char *key)
{
    char path[1024];
    struct buf body = {0};
    struct error err = {0};
    int n = snprintf(path, sizeof path, "/api/partitions/%s?id=%.20s", what, id);
    if (key != NULL) n = snprintf(path, sizeof path, "/api/partitions/%s?table=%.64s&key=", what, id);
    for (; key != NULL && *key != 0 && n < (int)sizeof path - 4; key++)
        n += snprintf(path + n, sizeof path - (size_t)n, "%%%02x", (unsigned char)*key);
    if (options.at != 0) snprintf(path + n, sizeof path - (size_t)n, "&slot=%" PRIu64, options.at);
    int status = cli_http(options.address, "POST", path, (struct bytes){0}, 10 * NS_PER_S, &body, &err);
    json_t *answer = json_loadb((const char *)body.p, body.n, 0, NULL);
    json_int_t slot = json_integer_value(json_object_get(answer, "slot"));
    json_int_t partition = json_integer_value(json_object_get(answer, "partition"));
    json_int_t with = json_integer_value(json_object_get(answer, "with"));
    const char *at = json_string_value(json_object_get(answer, "at"));
    if (status == 200 && at != NULL)
        cli_say("partition %" JSON_INTEGER_FORMAT " is being split at %s: cairn status shows it\n", partition, at);
    else if (status == 200 && slot != 0)
        cli_say("partition %" JSON_INTEGER_FORMAT " is being split at slot %" JSON_INTEGER_FORMAT
                ": cairn status shows it\n",
                partition, slot);
    else if (status == 200 && with != 0 && strcmp(what, "merge") == 0)
        cli_say("partition %" JSON_INTEGER_FORMAT " takes over partition %" JSON_INTEGER_FORMAT
                ": cairn status shows it\n",
                partition, with);
    else if (status == 200 && with != 0)
        cli_say("partition %s stays as it is, unless it has already merged with the next one: cairn status shows it\n",
                id);
    else if (status == 200)
        cli_say("partition %s stays whole, unless it has been split already: cairn status shows it\n", id);
    else cli_refusal(options.address, status, buf_view(&body), &err);
    if (status == 200) cli_result_merge(json_incref(answer));
    json_decref(answer);
    buf_deinit(&body);
    return status == 200 ? EXIT_OK : EXIT_FAILED;
}

int partition_main(int argc, char **argv)
{
    uint64_t id;
    options.address = DEFAULT_ADDRESS;
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 3)) return EXIT_USAGE;
    static const char *const changes[] = {"split", "unsplit", "merge", "unmerge"};
    size_t which = 0;
    if (argc == 4 && strcmp(argv[1], "split") == 0 && options.at == 0) return change("split", argv[2], argv[3]);
    while (which < ARRAY_COUNT(changes) && (argc != 3 || strcmp(argv[1], changes[which]) != 0)) which++;
    if (which == ARRAY_COUNT(changes)) {
        cli_error("usage: cairn partition split ID, split TABLE KEY, or merge ID (unsplit and unmerge take it back)");
        return EXIT_USAGE;
    }
    if (!bytes_to_u64(bytes_str(argv[2]), &id)) {
        cli_error("'%.40s' is not a partition id: cairn status lists them by number", argv[2]);
        return EXIT_USAGE;
    }
    if (which != 0 && options.at != 0) {
        cli_error("--at is for split");
        return EXIT_USAGE;
    }
    return change(argv[1], argv[2], NULL);
}
