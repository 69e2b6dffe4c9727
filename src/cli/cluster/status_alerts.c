/* status_alerts.c - the alerts in `cairn status`.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/status_alerts.h"

#include <stdio.h>

#include "cli/cluster/status.h"
#include "cli/escape.h"

#define ASK_NS (3 * NS_PER_S)

bool status_add_alerts(const char *address, json_t *status)
{
    struct buf body = {0};
    struct error err = {0};
    int code = cli_http(address, "GET", "/api/alerts", (struct bytes){0}, ASK_NS, &body, &err);
    if (code == 200) json_object_set_new(status, "alerts", cli_page(buf_view(&body)));
    buf_deinit(&body);
    return json_is_array(json_object_get(status, "alerts"));
}

static const char *label(const json_t *alert, const char *name) { return text(json_object_get(alert, "labels"), name); }

/* The command has just asked every node, so it knows better than these alerts, which are a second old. It also prints the problems
 * of backups itself, with their causes. */
static bool is_shown(const json_t *alert)
{
    static const char *const seen_directly[] = {"MajorityLost",   "NodeDown",      "NodeReplaced",  "TooFewReplicas",
                                                "ArchiveLagging", "BackupDamaged", "BackupFailing", "BackupOverdue"};
    for (size_t i = 0; i < ARRAY_COUNT(seen_directly); i++)
        if (strcmp(label(alert, "alertname"), seen_directly[i]) == 0) return false;
    return !json_is_true(json_object_get(alert, "silenced"));
}

static bool is_critical(const json_t *alert) { return strcmp(label(alert, "severity"), "critical") == 0; }

bool status_alert_is_problem(const json_t *alert) { return is_shown(alert) && is_critical(alert); }

void status_print_alert(const json_t *alert)
{
    const json_t *notes = json_object_get(alert, "annotations");
    const char *node = label(alert, "node"), *detail = text(notes, "detail");
    printf("%s%s%s: %s%s%s\n", label(alert, "alertname"), node[0] != 0 ? " on node " : "", node, text(notes, "summary"),
           detail[0] != 0 ? " " : "", detail);
}

size_t status_print_warnings(const json_t *alerts)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(alerts); i++) {
        const json_t *alert = json_array_get(alerts, i);
        if (!is_shown(alert) || is_critical(alert)) continue;
        printf("%s  - ", count++ == 0 ? "\nWarnings ('cairn alerts' says what to do)\n" : "");
        status_print_alert(alert);
    }
    return count;
}
