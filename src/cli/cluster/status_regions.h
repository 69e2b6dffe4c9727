/* status_regions.h - what cairn status says of regions, from a node's /status.json.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_CLUSTER_STATUS_REGIONS_H
#define CAIRN_CLI_CLUSTER_STATUS_REGIONS_H

#include <jansson.h>

/* Nothing, if the nodes are in fewer than two regions and no table has a home. */
void status_print_regions(const json_t *status);

#endif
