/* split.h - a partition's shape, and the state of a split.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_SPLIT_H
#define CAIRN_REPLICA_SPLIT_H

#include "replica/host/host.h"

/* A point as it is kept where there may be many: one that is only a slot takes no more than this. All zero: in slot 0. */
struct kept_point {
    uint16_t slot;
    struct point *whole; /* NULL: it has no unit */
};
static inline struct point kept_point(const struct kept_point *k)
{
    return k->whole != NULL ? *k->whole : point_of_slot(k->slot);
}
void keep_point(struct kept_point *k, const struct point *p); /* one in slot 0 gives all memory back */

/* Replicated state, beside the partition's two ends. Invariants:
 * 1. The partition is not empty, and a mark lies strictly inside it.
 * 2. It is not closed for itself.
 * 3. An entry that waits to be durable has been applied. */
struct replica_shape {
    struct kept_point
        mark; /* where it is being split: what ops change behind it is counted apart; in slot 0: it is not */
    uint64_t plan_epoch, mark_index; /* the newest plan applied, and the entry of its MARK */
    uint64_t gained; /* the epoch of the plan by which it last got places; 0: those that it was founded with */
    uint64_t into;   /* it is closed, and this partition is to take it over (merge.c); 0: it is open */
    hlc_t split_ts;  /* of the first split on the way from a founded partition to this one; 0: none */
    uint64_t
        split_index; /* not replicated: the last SPLIT, MERGE, CLOSE or lone MARK that is applied and not durable; or 0 */
};
const char *shape_check(const struct replica *r);

/* A SPLIT is in the log: nothing is served or proposed from this point on. */
struct barrier {
    struct point at;
    int64_t keys; /* how many there were behind it as of MARK */
};

/* The leader's. Invariant: only a leader counts rows, or has a barrier. */
struct replica_splitting {
    uint64_t marked_term;         /* in which it proposed a MARK; 0: none, or that came to nothing */
    struct split_count *counting; /* … and counts the rows behind it */
    struct barrier *barrier;      /* NULL: none */
    uint64_t born_ns;             /* when it campaigned to be the first leader of a new group; 0: not, or long ago */
};
const char *splitting_check(const struct replica *r);

/* A request for a vote of a replica that is not here yet: a split may be about to make it. */
struct early_vote {
    struct link link;
    uint64_t partition_id, at_ns;
    struct raft_message message; /* without entries */
};

/* What waits on a store for a split. Invariant: parked_count counts the parked requests, whose replicas are open. */
struct split_waits {
    struct list early;  /* of struct early_vote */
    struct list parked; /* requests for slots of which it will be known in a moment who serves them */
    size_t parked_count;
};
const char *split_waits_check(const struct host *h);

bool split_apply_mark(struct replica *r, const struct entry *e,
                      enum status *out_st); /* false: not now, as scrub_apply */
enum status split_apply(struct replica *r, const struct entry *e);
void split_lost_leadership(struct replica *r);
bool split_park(struct replica *r, struct replica_request *q); /* false: it need not wait, or has no room to */
void split_unpark(struct host *h);                             /* those that need not wait any longer */
void split_unpark_all(struct host *h, const struct replica *r, enum status st); /* refuses them: r goes; NULL: all do */
/* An entry of the replica's own, stamped above all that was stamped or read here. False: not now. */
bool split_propose(struct replica *r, uint8_t kind, const struct buf *data);
void split_early_vote(struct host *h, uint64_t partition_id, const struct raft_message *m);
void split_take_early_votes(struct replica *child);
void split_free_early(struct host *h);

#endif
