/* reclaim.h - a coordinator remembers its locks, and tells them to a new leader.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the coordinator's side of replica/txn/grace.c, for internal tables.
 * Threading: the shard's loop. Nothing here blocks or needs the transaction's fiber, which may be idle or in any call. */
#ifndef CAIRN_DATA_TXN_RECLAIM_H
#define CAIRN_DATA_TXN_RECLAIM_H

#include "data/data.h"

struct fetch;
struct fetched;
struct mesh_frame;
struct txn;

/* Call this before a request for locks, and after its answer. If the two results differ, the grant must not be used: it may come
 * from a former leader, and be missing from what the new one was told. */
uint64_t reclaim_count(struct txn *t);
/* Between that second call and this one, the fiber must not yield. Ranges and the locks of tables have lists of their own. */
void reclaim_note_grant(struct txn *t, const struct fetch *f, const struct fetched *key);
void reclaim_forget_since(struct txn *t, uint64_t savepoint);
void reclaim_free(struct txn *t);

void reclaim_on_roll_call(struct data *d, const struct mesh_frame *f);

#endif
