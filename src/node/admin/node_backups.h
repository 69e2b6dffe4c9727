/* node_backups.h - what a node says of backups: to which moments the cluster could be restored, and what is wrong.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a shard. None of it blocks, because it all comes from the node's catalog. */
#ifndef CAIRN_NODE_NODE_BACKUPS_H
#define CAIRN_NODE_NODE_BACKUPS_H

#include "backup/schedule/policy.h"
#include "node/admin/node_pages.h"

struct backup_health node_backup_health(const struct shard *s);
/* The members of "backups" in /status.json, and of the console's page. */
void node_put_backups(struct json *j, const struct shard *s);
void node_put_backup_metrics(const struct shard *s, struct buf *out);

#endif
