/* mesh_silence.h - whether a node answers this shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the mesh's shard. */
#ifndef CAIRN_MESH_MESH_SILENCE_H
#define CAIRN_MESH_MESH_SILENCE_H

#include "mesh/mesh.h"

/* The node can't be connected to, or has left a greeting or a ping unanswered for two periods of pings. One that nothing was sent to
 * lately is not silent. */
bool mesh_is_silent(const struct mesh *m, uint64_t node_id);

/* When the urgent connection to the node last broke, or could not be made. What was sent until then may be lost. 0: never. */
uint64_t mesh_broke_ns(const struct mesh *m, uint64_t node_id);
uint64_t mesh_any_broke_ns(const struct mesh *m); /* the latest of all nodes */

/* When that connection was last made again, so that the node can be told of the loss. 0: never. */
uint64_t mesh_mended_ns(const struct mesh *m, uint64_t node_id);
uint64_t mesh_any_mended_ns(const struct mesh *m);

/* When this node began, if it has run before. What it sent then may still be on its way. 0: this is its first start. */
uint64_t mesh_restarted_ns(const struct mesh *m);

#endif
