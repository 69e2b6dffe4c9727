/* status_alerts.h - the alerts in `cairn status`. A critical one is a problem, and the others are warnings.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A warning leaves a cluster "Healthy.", for which scripts wait: it may be of a disk that something else has filled. */
#ifndef CAIRN_CLI_CLUSTER_STATUS_ALERTS_H
#define CAIRN_CLI_CLUSTER_STATUS_ALERTS_H

#include <jansson.h>
#include <stdbool.h>

bool status_add_alerts(const char *address, json_t *status); /* as its member "alerts"; false: no answer */
bool status_alert_is_problem(const json_t *alert);
void status_print_alert(const json_t *alert);       /* the rest of a line */
size_t status_print_warnings(const json_t *alerts); /* returns how many */

#endif
