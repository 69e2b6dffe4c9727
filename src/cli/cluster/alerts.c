/* alerts.c - cairn alerts: shows alerts, silences them, and says where they go.
 * SPDX-License-Identifier: Apache-2.0 */
#include <jansson.h>
#include <stdio.h>

#include "cli/cli.h"
#include "cli/escape.h"
#include "wire/http/http_text.h"

static struct {
    const char *address, *node, *duration;
    bool json;
} options = {.address = DEFAULT_ADDRESS};

static const struct cli_option option_table[] = {
    {"for", CLI_TEXT, &options.duration, "TIME", "how long a silence lasts; 0s ends it [2h]"},
    {"node", CLI_TEXT, &options.node, "ID", "silences the alert for this node alone"},
    {"json", CLI_FLAG, &options.json, NULL, "prints the node's answer as JSON"},
    {"address", CLI_ADDRESS, &options.address, "HOST:PORT", "any node of the cluster [" DEFAULT_ADDRESS "]"},
};

void alerts_help(void) { cli_options_help(option_table, ARRAY_COUNT(option_table)); }

static const char *text_of(const json_t *object, const char *field)
{
    const char *text = json_string_value(json_object_get(object, field));
    return text != NULL ? text : "";
}

static void print_alert(const json_t *alert)
{
    const json_t *labels = json_object_get(alert, "labels"), *notes = json_object_get(alert, "annotations");
    const char *node = text_of(labels, "node"), *consequences = text_of(notes, "consequences");
    bool resolved = strcmp(text_of(alert, "status"), "resolved") == 0;
    printf("%s%s%s (%s%s), since %s%s%s\n", text_of(labels, "alertname"), node[0] != 0 ? " on node " : "", node,
           text_of(labels, "severity"), json_is_true(json_object_get(alert, "silenced")) ? ", silenced" : "",
           text_of(alert, "startsAt"), resolved ? ", resolved " : "", resolved ? text_of(alert, "endsAt") : "");
    if (resolved) return;
    printf("  %s\n  %s\n", text_of(notes, "summary"), text_of(notes, "action"));
    if (text_of(notes, "detail")[0] != 0) printf("  %s\n", text_of(notes, "detail"));
    if (consequences[0] != 0) printf("  It includes: %s\n", consequences);
}

static void put_parameter(struct buf *path, const char *before, const char *value)
{
    if (value == NULL) return;
    buf_printf(path, "%s=", before);
    http_escape(value, false, path);
}

static bool make_path(int argc, char **argv, struct buf *path)
{
    buf_printf(path, "/api/alerts");
    if (argc == 3 && strcmp(argv[1], "silence") == 0) {
        put_parameter(path, "/silence?name", argv[2]);
        put_parameter(path, "&for", options.duration != NULL ? options.duration : "2h");
        put_parameter(path, "&node", options.node);
        return true;
    }
    if (argc == 2 && strcmp(argv[1], "history") == 0) buf_printf(path, "/history");
    else if (argc == 3 && strcmp(argv[1], "webhook") == 0) put_parameter(path, "/settings?webhook", argv[2]);
    else if (argc == 3 && strcmp(argv[1], "long-transaction") == 0)
        put_parameter(path, "/settings?long-transaction", argv[2]);
    else if (argc == 3 && strcmp(argv[1], "lag") == 0) put_parameter(path, "/settings?lag", argv[2]);
    else if (argc == 3 && strcmp(argv[1], "disk-free") == 0) put_parameter(path, "/settings?disk-free", argv[2]);
    else if (argc != 1) return false;
    return options.duration == NULL && options.node == NULL;
}

int alerts_main(int argc, char **argv)
{
    struct buf path = {0}, reply = {0};
    struct error err = {0};
    if (!cli_options(option_table, ARRAY_COUNT(option_table), &argc, argv, 2)) return EXIT_USAGE;
    if (!make_path(argc, argv, &path)) {
        cli_error(
            "write: cairn alerts [history | silence NAME [--for TIME] [--node ID] | webhook URL | long-transaction TIME | "
            "lag TIME | disk-free PERCENT]");
        buf_deinit(&path);
        return EXIT_USAGE;
    }
    buf_put_u8(&path, 0);
    int status = cli_http(options.address, argc == 3 ? "POST" : "GET", (const char *)path.p, (struct bytes){0},
                          30 * NS_PER_S, &reply, &err);
    json_t *alerts = cli_page(buf_view(&reply));
    if (status != 200) cli_refusal(options.address, status, buf_view(&reply), &err);
    else if (options.json) fwrite(reply.p, 1, reply.n, stdout);
    else if (json_array_size(alerts) == 0) printf(argc == 3 ? "done\n" : "no alerts\n");
    for (size_t i = 0; !options.json && i < json_array_size(alerts); i++) print_alert(json_array_get(alerts, i));
    json_decref(alerts);
    buf_deinit(&path);
    buf_deinit(&reply);
    return status == 200 ? EXIT_OK : EXIT_FAILED;
}
