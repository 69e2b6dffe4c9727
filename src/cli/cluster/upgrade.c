/* upgrade.c - cairn upgrade: shows the cluster's version, holds it, and finishes an upgrade.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/upgrade.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/cluster/status.h"

static struct {
    const char *address;
    bool json;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"json", CLI_FLAG, &options.json, NULL, "prints the state as JSON"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "an upgraded node of the cluster [" DEFAULT_ADDRESS "]"},
};

void upgrade_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

static bool is_member(const json_t *node) { return strcmp(text(node, "state"), "removed") != 0; }

static json_t *state_of(const json_t *status)
{
    json_t *nodes = json_object_get(status, "nodes"), *node, *waiting = json_array();
    uint64_t version = num(status, "cluster_version"), newest = version;
    size_t i;
    json_array_foreach(nodes, i, node)
    {
        if (is_member(node)) newest = MAX(newest, num(node, "supports_cluster_version"));
    }
    json_array_foreach(nodes, i, node)
    {
        if (newest != version && is_member(node) && num(node, "supports_cluster_version") != newest)
            json_array_append(waiting, json_object_get(node, "id"));
    }
    return json_pack("{sIsIsbso}", "cluster_version", (json_int_t)version, "newest_version", (json_int_t)newest,
                     "upgrade_held", json_is_true(json_object_get(status, "upgrade_held")), "waiting_for", waiting);
}

static bool knows_version(const json_t *status) { return num(status, "catalog_epoch") != 0; }

void upgrade_print_version(const json_t *status)
{
    if (!knows_version(status)) return;
    json_t *state = state_of(status), *waiting = json_object_get(state, "waiting_for"), *id;
    uint64_t version = num(state, "cluster_version"), newest = num(state, "newest_version");
    size_t i;
    printf("Version of the cluster: %" PRIu64, version);
    if (json_is_true(json_object_get(state, "upgrade_held"))) {
        printf(", held until 'cairn upgrade finish'");
        if (json_array_size(waiting) != 0) printf("; these nodes are not upgraded yet:");
        else if (newest != version) printf("; all nodes are ready for %" PRIu64, newest);
    } else if (json_array_size(waiting) != 0) {
        printf("; it rises to %" PRIu64 " once these nodes are upgraded:", newest);
    }
    json_array_foreach(waiting, i, id) printf(" %" PRIu64, (uint64_t)json_integer_value(id));
    printf("\n");
    json_decref(state);
}

static int show(void)
{
    struct cluster c = {0};
    int code = load_cluster(options.address, &c);
    if (code != EXIT_OK) return code;
    if (!knows_version(c.seen)) {
        cli_error("%s does not know the cluster's version yet: %s", options.address,
                  text(json_object_get(c.seen, "health"), "reason"));
        code = EXIT_FAILED;
    } else if (options.json) {
        json_t *state = state_of(c.seen);
        json_dumpf(state, stdout, JSON_INDENT(2));
        printf("\n");
        json_decref(state);
    } else {
        upgrade_print_version(c.seen);
    }
    free_cluster(&c);
    return code;
}

static int change(const char *verb)
{
    char path[32];
    struct buf reply = {0};
    struct error err = {0};
    snprintf(path, sizeof path, "/api/upgrade/%s", verb);
    int status = cli_http(options.address, "POST", path, (struct bytes){0}, 30 * NS_PER_S, &reply, &err);
    if (status != 200) cli_refusal(options.address, status, buf_view(&reply), &err);
    buf_deinit(&reply);
    return status == 200 ? show() : EXIT_FAILED;
}

int upgrade_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 1)) return EXIT_USAGE;
    if (argc == 1 || strcmp(argv[1], "status") == 0) return show();
    if (strcmp(argv[1], "hold") == 0 || strcmp(argv[1], "finish") == 0) return change(argv[1]);
    cli_error("usage: cairn upgrade [hold | finish]");
    return EXIT_USAGE;
}
