/* mesh_move.h - moves an incoming connection to the shard that most of its messages are for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the kernel gives a connection to any shard, which then passes each message on and wakes another thread for it. The
 *             receiver decides alone, so peers notice nothing. Simulated streams can't move.
 * Order:      the old shard posts all that it has read before it posts the connection, so no later message overtakes those.
 * Ownership:  a moved connection belongs to no mesh, and must be adopted once.
 * Threading:  each call on the thread of its mesh. */
#ifndef CAIRN_MESH_MESH_MOVE_H
#define CAIRN_MESH_MESH_MOVE_H

#include "mesh/mesh.h"

struct mesh_conn;

/* These get mesh_options.ctx. */
struct mesh_mover {
    bool (*begin)(void *ctx); /* false: not now. Otherwise one of the next two is called at once */
    void (*cancel)(void *ctx);
    void (*post)(void *ctx, uint16_t shard, struct mesh_conn *moved); /* to that shard's loop, for mesh_adopt */
};

void mesh_set_mover(struct mesh *m, const struct mesh_mover *mover); /* until then, connections stay */
/* As with mesh_accept, mesh_options.left is called when the connection ends, which may be at once. */
void mesh_adopt(struct mesh *m, struct mesh_conn *moved);

#endif
