/* shard_internal.h - what only the files of a shard share. All of it runs on the shard's thread.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_NODE_SHARD_INTERNAL_H
#define CAIRN_NODE_SHARD_INTERNAL_H

#include "node/node_internal.h"

#define HTTP_CONNECTIONS_MAX 4096u /* of each shard */

/* shard.c */
void shard_copy_identity(struct shard *s);
void shard_steer_soon(struct shard *s, uint64_t partition_id);

/* shard_port.c */
enum status shard_open_port(struct shard *s, struct error *err);
void shard_connection_left(struct shard *s, enum port_class c);
void shard_reclaim_descriptors(struct shard *s);

/* shard_front_ends.c */

/* shard_stores.c */
void shard_bound_copies(struct shard *s);

/* shard_leaders.c */
void shard_replica_changed(void *ctx, struct replica *r); /* host_options.changed; ctx is the shard */
void shard_ask_leaders(struct shard *s, uint64_t now);

/* shard_catalog.c */
void shard_drive_salter(struct shard *s);
void shard_end_if_removed(struct shard *s);

/* ---- shard_networks.c ---- */

void shard_publish_networks(struct shard *s); /* once a second, on shard 0 */

#endif
