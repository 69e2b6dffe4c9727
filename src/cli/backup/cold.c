/* cold.c - cairn cold set, show and remove: the S3 store that old files and old records of topics move to.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/backup/cold.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/backup.h"
#include "blob/cold/cold_client.h"
#include "cli/backup/backup_schedule.h"
#include "cli/cluster/status.h"
#include "cli/escape.h"
#include "cli/result.h"

static struct {
    const char *address, *to, *endpoint, *region;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
    CLI_JSON_OPTION,
    {"to", CLI_TEXT, &options.to, "PLACE", "set: s3://BUCKET/PREFIX, which the nodes' --backup-places allows"},
    {"s3-endpoint", CLI_TEXT, &options.endpoint, "URL", "set: the S3 service [$AWS_ENDPOINT_URL]"},
    {"region", CLI_TEXT, &options.region, "NAME",
     "set: the cluster's region that the store lies in, so that buckets with that home may use it"},
};

void cold_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != 0 ? value : otherwise;
}

/* ---- asking each node ---- */

static json_t *store; /* as the nodes describe it, with their "problems" */

static void take_answer(void *ctx, const char *address, struct bytes answer, const struct error *failure)
{
    json_t *page = failure == NULL ? cli_page(answer) : NULL;
    const char *problem = failure != NULL ? failure->text : json_string_value(json_object_get(page, "problem"));
    if (problem != NULL)
        json_array_append_new(json_object_get(store, "problems"),
                              json_pack("{ssss}", "node", address, "text", problem));
    json_object_del(page, "problem");
    json_object_update(store, page);
    json_decref(page);
}

static enum status check_nodes(struct backup_run *run)
{
    store = json_pack("{s[]}", "problems");
    enum status st = backup_check_cold(run, take_answer, NULL);
    if (st != ST_OK || json_object_get(store, "place") != NULL) return st;
    return error_set(&run->err, ST_UNAVAILABLE, "%s",
                     text(json_array_get(json_object_get(store, "problems"), 0), "text"));
}

static size_t print_problems(void)
{
    const json_t *problems = json_object_get(store, "problems");
    for (size_t i = 0; i < json_array_size(problems); i++)
        cli_say("  problem on the node at %s: %s\n", text(json_array_get(problems, i), "node"),
                text(json_array_get(problems, i), "text"));
    return json_array_size(problems);
}

/* ---- the subcommands ---- */

static enum status set_store(struct backup_run *run)
{
    const char *s3_region = variable("AWS_REGION", variable("AWS_DEFAULT_REGION", NULL));
    enum status st = backup_set_cold(run, &(struct backup_place){options.to, {options.endpoint, s3_region}},
                                     options.region);
    if (st == ST_OK) st = check_nodes(run);
    if (st != ST_OK) return st;
    size_t nodes = run->cluster.node_count, able = nodes - json_array_size(json_object_get(store, "problems"));
    cli_say("the cold store is set, and %zu of %zu nodes can use it\n", able, nodes);
    print_problems();
    CLI_RESULT(FIELD("able_nodes", able), FIELD("nodes", nodes));
    return ST_OK;
}

static enum status remove_store(struct backup_run *run)
{
    bool existed = false;
    enum status st = backup_remove_cold(run, &existed);
    if (st == ST_OK) cli_say("%s\n", existed ? "the cold store is removed" : "the cluster has no cold store");
    if (st == ST_OK) CLI_RESULT(FIELD("removed", existed));
    return st;
}

static void print_store(void)
{
    char first[32], second[32];
    printf("Cold store %s at %s", text(store, "place"), text(store, "s3_endpoint"));
    if (text(store, "region")[0] != 0) printf(", in region %s", text(store, "region"));
    printf("\n  it holds %s in %s objects\n", cli_bytes(num(store, "cold_bytes"), first),
           cli_thousands(num(store, "cold_chunks"), second));
    if (num(store, "cold_waiting_bytes") != 0)
        printf("  %s are on their way there, or back\n", cli_bytes(num(store, "cold_waiting_bytes"), first));
    if (num(store, "cold_overdue") != 0) printf("  problem: some data has waited for over an hour to be moved\n");
    if (num(store, "cold_missing") != 0)
        printf("  problem: the store has lost %" PRIu64 " objects\n", num(store, "cold_missing"));
    print_problems();
}

static int show(void)
{
    static const char *const figures[] = {"cold_bytes", "cold_chunks", "cold_waiting_bytes", "cold_overdue",
                                          "cold_missing"};
    struct cluster cluster = {0};
    int code = backup_schedule_ask(options.address, check_nodes);
    if (code == EXIT_OK) code = load_cluster(options.address, &cluster);
    if (code != EXIT_OK) return code;
    for (size_t i = 0; i < ARRAY_COUNT(figures); i++)
        json_object_set_new(store, figures[i],
                            json_integer((json_int_t)num(json_object_get(cluster.seen, "files"), figures[i])));
    free_cluster(&cluster);
    if (cli_json) {
        json_dumpf(store, stdout, JSON_COMPACT);
        putchar('\n');
    } else if (text(store, "place")[0] == 0) {
        printf("The cluster has no cold store.\n");
    } else {
        print_store();
    }
    return EXIT_OK;
}

static const char *check_set_options(void)
{
    if (options.endpoint == NULL)
        options.endpoint = variable("AWS_ENDPOINT_URL_S3", variable("AWS_ENDPOINT_URL", NULL));
    if (options.to == NULL || strncmp(options.to, STORAGE_S3_SCHEME, strlen(STORAGE_S3_SCHEME)) != 0)
        return "cold set needs --to s3://BUCKET/PREFIX";
    if (options.endpoint == NULL) return "cold set needs --s3-endpoint URL, or the variable AWS_ENDPOINT_URL";
    const char *const texts[] = {options.to, options.endpoint, options.region != NULL ? options.region : ""};
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (strlen(texts[i]) >= COLD_TEXT_BYTES) return "the place, the endpoint and the region have 255 bytes at most";
    return NULL;
}

int cold_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    const char *verb = argc > 1 ? argv[1] : "show";
    bool sets = strcmp(verb, "set") == 0, removes = strcmp(verb, "remove") == 0;
    const char *mistake = sets                                    ? check_set_options()
                          : !removes && strcmp(verb, "show") != 0 ? "cold takes set, show or remove"
                          : options.to != NULL || options.endpoint != NULL || options.region != NULL
                              ? "only cold set takes --to, --s3-endpoint and --region"
                              : NULL;
    if (mistake != NULL) {
        cli_error("%s", mistake);
        return EXIT_USAGE;
    }
    int code = sets || removes ? backup_schedule_ask(options.address, sets ? set_store : remove_store) : show();
    json_decref(store);
    return code;
}
