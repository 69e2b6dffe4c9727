/* mesh_distance.h - how far away a node is.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the mesh's shard. */
#ifndef CAIRN_MESH_MESH_DISTANCE_H
#define CAIRN_MESH_MESH_DISTANCE_H

#include "mesh/mesh.h"

/* The shortest round trip of the last minutes, which leaves out the time that busy loops add. UINT64_MAX: not known. */
uint64_t mesh_shortest_rtt_ns(const struct mesh *m, uint64_t node_id);

#endif
