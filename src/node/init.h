/* init.h - founds a cluster at `cairn init`, and stops a node that founded one by mistake. founding.h decides both.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: shard 0, unless a function says otherwise. */
#ifndef CAIRN_NODE_INIT_H
#define CAIRN_NODE_INIT_H

#include "mesh/mesh.h"
#include "node/founding.h"

struct node;
struct shard;

/* What a node says while it refuses to serve. */
#define INIT_MISTAKEN_TEXT                                                                                                       \
    "this node has founded a new cluster, but members of another cluster expect one of theirs at its address, so it serves "     \
    "nothing. If its disk is not mounted, mount it. If the disk was lost, start it with an empty directory and --join. To keep " \
    "the new cluster, start it with --keep-new-cluster"

/* What an empty node without --join says while it waits. */
const char *init_why_awaited(const struct node *n);

/* `done` runs once, perhaps before this returns. ST_OK: the cluster is founded. ST_UNAVAILABLE: not now, but perhaps in a moment.
 * ST_DENIED: not with these nodes. With ST_OK, `nodes` is how many the cluster has once those of --join have joined. */
typedef void (*init_done_fn)(void *ctx, enum status st, const char *text, size_t nodes);
void init_begin(struct node *n, init_done_fn done, void *ctx);
void init_on_question(struct node *n, const struct mesh_frame *f); /* MESH_EMPTY */
/* Calls MESH_EMPTY at an address. */
void init_ask(struct node *n, const char *address, bool founds,
              void (*done)(void *ctx, const struct mesh_frame *answer, const char *why_not), void *ctx);
bool init_read_answer(const struct mesh_frame *f, struct founding_answer *out); /* f may be NULL */

void init_on_stranger(void *shard); /* mesh_options.stranger; any shard */
/* Makes every shard refuse all requests, if the identity says so. It is called before each catalog goes to the shards, which serve
 * nothing without one. So the founding itself is completed, and status and alerts work. */
void init_refuse_if_mistaken(struct node *n);

#endif
