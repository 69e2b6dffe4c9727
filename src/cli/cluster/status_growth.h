/* status_growth.h - what cairn status says of tables that were split for their load, or that saturate a thread and can't grow.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   only the metadata leader knows, and its page has the member "growth" (docs/reference/http.md). */
#ifndef CAIRN_CLI_CLUSTER_STATUS_GROWTH_H
#define CAIRN_CLI_CLUSTER_STATUS_GROWTH_H

#include <jansson.h>

void status_print_growth(const json_t *status); /* nothing, if there is no such table */

#endif
