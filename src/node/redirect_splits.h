/* redirect_splits.h - a node with redis-redirects has an automatic default table split into 16 partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    with redirects the masters are the leaders, so a single partition would draw all clients to one node. The setting belongs
 *             to a node, so that node asks for the splits, as an operator would. Such boundaries are never merged automatically.
 * Errors:     a request names its partition's epoch, so it is refused if it is late or repeated. The next call replaces a lost one.
 * Threading:  any shard may call; only shard 0 acts. */
#ifndef CAIRN_NODE_REDIRECT_SPLITS_H
#define CAIRN_NODE_REDIRECT_SPLITS_H

struct shard;

/* Call it when the router has got a new catalog, and once a second. */
void redirect_splits_propose(struct shard *s);

#endif
