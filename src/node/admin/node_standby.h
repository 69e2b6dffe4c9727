/* node_standby.h - what a node says of its cluster as a standby, or as a demoted primary.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a shard. None of it blocks, because it all comes from the node's catalog. */
#ifndef CAIRN_NODE_NODE_STANDBY_H
#define CAIRN_NODE_NODE_STANDBY_H

#include "node/admin/node_pages.h"

bool node_standby_is_lagging(const struct shard *s);
/* "role" in /status.json, and "standby" unless the cluster is a primary. */
void node_put_standby(struct json *j, const struct shard *s);
void node_put_standby_metrics(const struct shard *s, struct buf *out);

#endif
