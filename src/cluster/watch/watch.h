/* watch.h - watches the other nodes: runs the detector (swim.h) over the mesh.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    gives the detector its time, its messages and the wall clock, and says in the log what it finds. Its messages also
 *             carry how new the sender's knowledge of the cluster is: so a node finds out that it missed something.
 * Format:     MESH_SWIM: catalog epoch u64 | run u64, at u64 of the list of leaders | a message of swim.h
 * Threading:  one loop. `changed` is called within the calls below and must not call back.
 * Bounds:     a message every half second, and what follows from it; nothing while there are no other nodes. */
#ifndef CAIRN_CLUSTER_WATCH_H
#define CAIRN_CLUSTER_WATCH_H

#include "cluster/watch/swim.h"
#include "env/env.h"
#include "mesh/mesh.h"

struct watch;

/* The newest catalog, and the newest change of meta's list of leaders (leads.h), that a node has heard of. */
struct watch_news {
    uint64_t epoch, run, at;
};

struct watch_options {
    struct env_loop *loop;
    struct mesh *mesh;
    uint64_t node_id;
    uint64_t boot; /* of the node, counted; from 1 */
    void (*changed)(void *ctx, uint64_t node_id, const struct swim_health *now);
    /* Somebody has heard of something newer. */
    void (*heard)(void *ctx, const struct watch_news *newest);
    void *ctx;
};

struct watch *watch_new(const struct watch_options *options);
void watch_stop(struct watch *w); /* from here on it does nothing */
void watch_free(struct watch *w); /* NULL is fine */

void watch_members(struct watch *w, const uint64_t *node_ids, size_t count);
/* What this node has heard of otherwise; older is ignored. */
void watch_tell(struct watch *w, const struct watch_news *news);
struct watch_news watch_known(const struct watch *w);
void watch_deliver(struct watch *w, const struct mesh_frame *f);                     /* MESH_SWIM */
void watch_doubt(struct watch *w, uint64_t node_id);                                 /* something speaks against it */
void watch_disk_stalls(struct watch *w, bool stalls);                                /* of this node */
bool watch_health(const struct watch *w, uint64_t node_id, struct swim_health *out); /* false: it is no member */

#endif
