/* node_users.h - waits until the other nodes know of a change of the catalog.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber of the shard. */
#ifndef CAIRN_NODE_ADMIN_NODE_USERS_H
#define CAIRN_NODE_ADMIN_NODE_USERS_H

/* Returns once all shards of each node that is not known to be down have this shard's catalog, or after two seconds. */
void shard_await_nodes(void *shard);

#endif
