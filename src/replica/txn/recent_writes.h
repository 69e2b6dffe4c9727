/* recent_writes.h - which keys of some ranges a replica has written lately.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    lets a reader keep a copy of a range exact without a hold (model/txn/txn_written.h). The first question about a
 *             range starts a *watch*, which lists the keys that are applied from then on. The leader has its followers
 *             start one too, so that the next leader can answer. A watch is not replicated state, and a replica may lose its
 *             own at any time: the reader is then told that the list does not reach back far enough.
 * Cost:       a partition without a watch pays one test of a bit for each entry. A watch that nobody asks ends when it is full.
 * Invariants: a watch lists every key of its range and partition that an op with a timestamp above its `floor` has changed.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_RECENT_WRITES_H
#define CAIRN_REPLICA_RECENT_WRITES_H

#include "base/list.h"
#include "base/map.h"
#include "replica/apply/stage.h"

struct host;
struct replica;

/* For each entry of a replica that is_watched, before its stage is committed. `ts` is that of its last op. */
void recent_writes_note(struct replica *r, const struct stage *stage, hlc_t ts);
/* The rows from lo up to and including hi have changed past the stage. */
void recent_writes_lose(struct replica *r, struct bytes lo_row, struct bytes hi_row);
/* Completes the result of a TXN_OP_WRITTEN that has just run on the leader's applied rows. It begins at result_at. */
void recent_writes_answer(struct replica *r, const struct op *op, struct buf *result, size_t result_at);
void recent_writes_apply(struct replica *r, struct bytes data, hlc_t ts); /* an ENTRY_WATCH */
void recent_writes_split(const struct replica *parent, struct replica *child);
void recent_writes_end(struct replica *r); /* the replica has missed writes, or goes */

/* ---- across a restart in order. The first two block ---- */

void recent_writes_save(struct host *h);       /* once it applies no more */
void recent_writes_load(struct host *h);       /* before it opens a replica */
void recent_writes_resume(struct replica *r);  /* its applied state has been read, and it has applied nothing since */
void recent_writes_drop_saved(struct host *h); /* those that no replica has resumed */

/* Of a store. Invariant: `bytes` is the memory of the listed watches, and the replica of each is marked and in `by_replica`. */
struct host_watches {
    struct list by_use; /* the least recently asked first */
    size_t bytes;
    struct map by_replica; /* its address → its watches */
    struct map saved;      /* a replica id → its watches from before the restart, until it is open */
};
const char *recent_writes_check(const struct host *h);

#endif
