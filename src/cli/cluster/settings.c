/* settings.c - cairn settings: shows the live settings of all nodes, and changes them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each node tells only of its own values, so nodes are compared here. */
#include "cli/cluster/settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/cluster/status.h"
#include "node/settings.h"
#include "wire/http/http_text.h"

#define SETTINGS_PATH "/api/cluster-settings"
#define POLL_NS       (50 * NS_PER_MS)
enum { SPREAD_S = 3 }; /* how long a change waits for the nodes that answer to have it */

static struct {
    const char *address;
    bool json, this_node;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"this-node", CLI_FLAG, &options.this_node, NULL, "changes only the node at --address, until it restarts"},
    {"json", CLI_FLAG, &options.json, NULL, "prints each node's settings as JSON"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
};

void settings_help(void)
{
    cli_options_help(option_table, ARRAY_COUNT(option_table));
    cli_help_text("\nExample: cairn settings set replace-after 30m\n");
}

/* ---- comparing nodes ---- */

/* NULL if the page has none of this name. */
static const json_t *setting_of(const json_t *page, const char *name)
{
    size_t i;
    json_t *setting;
    json_array_foreach(json_object_get(page, "settings"), i, setting)
    {
        if (strcmp(text(setting, "name"), name) == 0) return setting;
    }
    return NULL;
}

static bool is_own(const json_t *setting)
{
    return strcmp(text(setting, "source"), "startup") == 0 || strcmp(text(setting, "source"), "runtime") == 0;
}

static bool differs(const json_t *setting, const char *value) { return strcmp(text(setting, "value"), value) != 0; }

/* Only a node's own value counts. The others differ merely while a change is on its way. */
static bool disagree(const struct cluster *c, const char *name)
{
    for (size_t i = 0; i < c->count; i++) {
        const json_t *own = setting_of(c->nodes[i].status, name);
        if (!is_own(own)) continue;
        const char *stored = text(own, "cluster_value");
        if (stored[0] != 0 && differs(own, stored)) return true;
        for (size_t k = 0; stored[0] == 0 && json_is_true(json_object_get(own, "uniform")) && k < c->count; k++) {
            const json_t *other = setting_of(c->nodes[k].status, name);
            if (other != NULL && differs(other, text(own, "value"))) return true;
        }
    }
    return false;
}

/* What the nodes without a value of their own use. "": the cluster has no value, and no such node answers. */
static const char *common_value(const struct cluster *c, const char *name, const char **out_source)
{
    for (size_t i = 0; i < c->count; i++) {
        const json_t *setting = setting_of(c->nodes[i].status, name);
        bool is_stored = text(setting, "cluster_value")[0] != 0;
        *out_source = is_stored ? "cluster" : "default";
        if (is_stored) return text(setting, "cluster_value");
        if (setting != NULL && !is_own(setting)) return text(setting, "value");
    }
    *out_source = "";
    return "";
}

static void print_own_values(const struct cluster *c, const char *name, const char *before)
{
    for (size_t i = 0; i < c->count; i++) {
        const json_t *setting = setting_of(c->nodes[i].status, name);
        if (!is_own(setting)) continue;
        printf("%snode %" PRIu64 " has %s (%s)", before, c->nodes[i].id, text(setting, "value"),
               strcmp(text(setting, "source"), "startup") == 0 ? "given at its start" : "until it restarts");
        before = ", ";
    }
    printf("\n");
}

void settings_print_disagreements(const struct cluster *c)
{
    const struct setting *row;
    const char *before = "\n", *source;
    for (size_t at = 0; setting_each(&at, &row);) {
        if (!row->runtime || !disagree(c, row->name)) continue;
        const char *value = common_value(c, row->name, &source);
        printf("%sNodes disagree on the setting %s: ", before, row->name);
        if (value[0] != 0) printf("the %s value is %s, but ", source, value);
        print_own_values(c, row->name, "");
        before = "";
    }
}

/* ---- showing ---- */

static void print_missing(const struct cluster *c, const char *consequence)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->nodes[i].why_not[0] != 0)
            printf("node %" PRIu64 " %s: %s\n", c->nodes[i].id, why_missing(&c->nodes[i]), consequence);
}

static void print_table(const struct cluster *c)
{
    const struct setting *row;
    const char *source;
    printf("%-24s %-12s %s\n", "setting", "value", "source");
    for (size_t at = 0; setting_each(&at, &row);) {
        if (!row->runtime) continue;
        const char *value = common_value(c, row->name, &source);
        printf("%-24s %-12s %s", row->name, value[0] != 0 ? value : "-", value[0] != 0 ? source : "nodes");
        print_own_values(c, row->name, "; ");
    }
    print_missing(c, "its own values are not shown");
}

static void print_json(const struct cluster *c)
{
    json_t *pages = json_array();
    for (size_t i = 0; i < c->count; i++) {
        json_t *settings = json_object_get(c->nodes[i].status, "settings");
        if (settings != NULL)
            json_array_append_new(pages, json_pack("{sIsO}", "node", (json_int_t)c->nodes[i].id, "settings", settings));
    }
    json_dumpf(pages, stdout, JSON_INDENT(2));
    printf("\n");
    json_decref(pages);
}

static int ask_nodes(struct cluster *c)
{
    *c = (struct cluster){0};
    int code = load_cluster(options.address, c);
    if (code == EXIT_OK) ask_all(c, STATUS_PATH);
    return code;
}

static int show(void)
{
    struct cluster c;
    int code = ask_nodes(&c);
    if (code != EXIT_OK) return code;
    if (options.json) print_json(&c);
    else print_table(&c);
    code = report_refusals(&c);
    free_cluster(&c);
    return code;
}

/* ---- changing ---- */

static bool has_spread(const struct cluster *c, const char *name, const char *stored)
{
    for (size_t i = 0; i < c->count; i++) {
        const json_t *setting = setting_of(c->nodes[i].status, name);
        if (setting != NULL && strcmp(text(setting, "cluster_value"), stored) != 0) return false;
    }
    return true;
}

/* The change is made, so nothing that goes wrong here fails the command. */
static void report_change(const char *name, const char *stored)
{
    struct cluster c;
    time_t until = time(NULL) + SPREAD_S;
    if (!options.json && stored[0] != 0) printf("%s is %s for the cluster\n", name, stored);
    if (!options.json && stored[0] == 0) printf("%s has its default again\n", name);
    while (ask_nodes(&c) == EXIT_OK) {
        bool is_done = has_spread(&c, name, stored) || time(NULL) >= until;
        if (is_done && options.json) print_json(&c);
        if (is_done && !options.json) {
            settings_print_disagreements(&c);
            print_missing(&c, "it takes the change when it is back");
        }
        free_cluster(&c);
        if (is_done) return;
        nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    }
}

/* value is NULL for a reset. */
static int change(const char *name, const char *value)
{
    struct buf path = {0};
    buf_printf(&path, "%s?name=", options.this_node ? "/api/settings" : SETTINGS_PATH);
    http_escape(name, false, &path);
    if (value != NULL) {
        buf_printf(&path, "&value=");
        http_escape(value, false, &path);
    }
    buf_put_u8(&path, 0);
    json_t *answer = ask_leader(options.address, value != NULL ? "POST" : "DELETE", (const char *)path.p);
    buf_deinit(&path);
    if (answer == NULL) return EXIT_FAILED;
    const struct setting *row = setting_find(name); /* it may have been given by the name of Redis */
    if (row != NULL) name = row->name;
    int code = EXIT_OK;
    if (!options.this_node) report_change(name, text(setting_of(answer, name), "cluster_value"));
    else if (options.json) code = show();
    else printf("%s is %s on this node%s\n", name, text(answer, name), value != NULL ? ", until it restarts" : "");
    json_decref(answer);
    return code;
}

int settings_main(int argc, char **argv)
{
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 3)) return EXIT_USAGE;
    if (!options.this_node && (argc == 1 || (argc == 2 && strcmp(argv[1], "list") == 0))) return show();
    if (argc == 4 && strcmp(argv[1], "set") == 0) return change(argv[2], argv[3]);
    if (argc == 3 && strcmp(argv[1], "reset") == 0) return change(argv[2], NULL);
    cli_error("usage: cairn settings [set NAME VALUE [--this-node] | reset NAME [--this-node]]");
    return EXIT_USAGE;
}
