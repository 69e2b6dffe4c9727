/* node_regions.h - what a node says of regions: in /status.json, and of their round trips to the catalog.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_NODE_NODE_REGIONS_H
#define CAIRN_NODE_NODE_REGIONS_H

#include "node/admin/node_pages.h"

/* The members "regions" and "goals". */
void put_regions(struct json *j, const struct shard *s, const struct node_report *r);
/* On shard 0, every few seconds. The first live node of each region notes its distance from those whose names come later. */
void note_round_trips(struct shard *s);

#endif
