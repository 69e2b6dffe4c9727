/* merge.h - the state of a merge of two neighbours.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_MERGE_H
#define CAIRN_REPLICA_MERGE_H

#include "base/map.h"
#include "replica/host/host.h"

/* Of few replicas: it has no place in all of them. */
struct merge_wanted {
    struct replica_merge is; /* owns is.right */
    struct map closed_by;    /* members beside whom the right one is closed */
    uint64_t said_ns;        /* when the right one's leader was last told that this one is ready */
    /* Of the right one's leader, which has only is.epoch of the above: */
    uint64_t marked_ns;
    struct map flushed_by; /* members that have made its MARK durable */
};

/* Invariant: a MERGE was proposed in no later term than the replica's. */
struct replica_merging {
    struct merge_wanted *wanted; /* NULL: none ever was */
    uint64_t term;               /* the left one's leader: in which it proposed MERGE; 0: none */
    uint64_t ready_epoch;        /* the right one's leader: the plan for which the left one's is ready, … */
    uint64_t ready_ns;           /* … and when it said so */
    uint64_t closed_said_ns;     /* each closed replica: when it last told the left one's leader */
    uint64_t retired_for;        /* the partition that took its rows over; 0: none did */
};
const char *merging_check(const struct replica *r);

enum { MERGE_READY = 4, MERGE_CLOSED = 5, MERGE_FLUSHED = 6 }; /* verdicts of scrub_send */
void merge_heard(struct replica *r, uint64_t from, uint8_t what, uint64_t epoch);
void merge_say_flushed(struct replica *r); /* a lone MARK has become durable */
void merge_free(struct replica *r);
void merge_tick(struct replica *r, uint64_t now);
uint64_t merge_due(const struct replica *r);                      /* when merge_tick has something to do */
bool merge_apply_close(struct replica *r, const struct entry *e); /* false: it can't be read */
bool merge_apply(struct replica *r, const struct entry *e, enum status *out_st); /* false: not now, as scrub_apply */

#endif
