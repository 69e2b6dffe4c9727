/* replica_apply.h - how far a replica has got with the entry that it applies next.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_REPLICA_APPLY_H
#define CAIRN_REPLICA_REPLICA_APPLY_H

#include "replica/apply/window.h"
#include "replica/host/host.h"

/* Invariants:
 * 1. While an entry takes long, nothing else is applied, and a job keeps the replica from being freed.
 * 2. An applied row that is dirty will be put before the next engine batch.
 * 3. Unless the replica is stopped, it has applied only committed entries (invariant 2 of the README).
 * 4. The last op's timestamp is no earlier than the applied one. */
struct apply_state {
    struct long_run *long_run; /* an entry whose rows are being written, some a turn */
    struct link link;          /* in host.applied */
    uint32_t fetch_tries;
    bool fetching;   /* it waits for an entry that takes long */
    bool reading;    /* it reads entries that raft no longer has in memory */
    bool is_dirty;   /* the applied row has to be put before the next engine batch */
    bool has_sought; /* the next entry is a MERGE, for which the closed replica was looked for on the disk */
};
const char *apply_check(const struct replica *r);

/* Was the op applied before? If its session tells, or can't tell any more, that is appended to out. */
enum window_answer replica_outcome(const struct replica *r, const struct op *op, struct buf *out);
void replica_apply(struct replica *r);
void replica_forget_read(struct replica *r);              /* entries that were read from the log to be applied */
void replica_long_abandon(struct replica *r);             /* it is being dropped or freed */
void replica_forgot_session(void *ctx, uint64_t session); /* for windows_evict; ctx: the replica */

#endif
