/* multi.h - requests to multi tables, whose replicas all take writes: the node that is asked coordinates.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a write begins with what as many replicas have as were asked for, so it replaces what was acknowledged so before. It is made by
 *            one replica, the nearest that answers, and its whole value sent to the others; the caller is answered as soon as as many
 *            have it. A read merges what as many have (src/router/multi/README.md). Who asks for one alone is spared the reading.
 * Settling:  a read whose quorum settles (table/quorum.h) is answered only when a majority has the merged value, so that no later
 *            read of a majority finds less.
 * Repair:    whoever lacks something when a read is over is sent the whole. A key that a replica did not acknowledge is noted
 *            (multi_hints.h) and read again until all have it. Hints are gone with the node; therefore replicas are compared, too:
 *            multi_compare.h.
 * Fences:    a replica that has forgotten what was deleted merges nothing that was put together before (model/kv_merge.c). What is sent
 *            to it says which fence was known before the value was read; if that is not the newest, the value is read again.
 * Handover:  a request that finds the key's replica set handed over before anything was written starts again with the new one.
 * Outcomes:  ST_OUTCOME_UNKNOWN: fewer have it than were asked for, but it was not undone, and will reach all; or who was to make it does not
 *            answer. It is never made twice. ST_UNAVAILABLE: too few replicas were reached, and nothing was done.
 * Threading: the gate's shard. done runs once for each request, never inside the call; also when the gate stops. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_H
#define CAIRN_ROUTER_MULTI_MULTI_H

#include "model/kv/kv_build.h"
#include "model/kv/multi/crdt.h"
#include "router/multi/multi_set.h"
#include "table/level.h"
#include "table/quorum.h"

struct multi;

struct multi_answer {
    enum status status;
    const char *text;     /* of the status, or the error that the replica's op answered */
    bool refused;         /* … it was that: nothing was done */
    struct bytes value;   /* the key's (crdt.h), as merged so far; borrowed */
    unsigned copies;      /* replicas that have it, or were asked */
    hlc_t ts;             /* of the newest write that is in it */
    bool settled;         /* a majority has the value */
    uint64_t complete_ns; /* it has every write that was acknowledged before this env_now_ns; 0: that is not known */
    /* A write, where it was made: */
    struct bytes result; /* model/result.h; borrowed */
    hlc_t written_ts;
};
typedef void (*multi_done)(void *ctx, const struct multi_answer *a);

struct multi *multi_new(struct gate *g);
void multi_stop(struct multi *m);         /* no more repairs are begun */
void multi_free(struct multi *m);         /* once multi_busy is 0; NULL is fine */
size_t multi_busy(const struct multi *m); /* requests with the gate */

/* ST_INVALID: the table has not so many replicas; ST_UNAVAILABLE: this node does not know the table's partitions yet, or stops,
 * or as quorum_check. */
enum status multi_check(struct multi *m, uint32_t table, struct bytes key, const struct quorum *q, struct error *err);

/* What is given is copied. A write is stamped above `after`. */
void multi_read(struct multi *m, uint32_t table, struct bytes key, const struct quorum *q, multi_done done, void *ctx);
void multi_write(struct multi *m, uint32_t table, struct bytes key, const struct kv_merge_write *w,
                 const struct quorum *q, hlc_t after, multi_done done, void *ctx);
/* As multi_write, to a majority as well as to `q`, and made only where the replica with this actor's name is; 0: anywhere. */
void multi_write_at(struct multi *m, uint32_t table, struct bytes key, const struct kv_merge_write *w,
                    const struct quorum *q, hlc_t after, uint64_t actor, multi_done done, void *ctx);

struct receipt multi_receipt(const struct multi *m, const struct level *asked,
                             const struct multi_answer *a); /* of ST_OK */

/* Makes these replicas (a bit each) of a current set equal in one key. ST_OK: each has what any of them had. */
void multi_reconcile(struct multi *m, const struct multi_set *set, uint32_t replicas, struct bytes key, multi_done done,
                     void *ctx);
/* Merges a stranded replica's value into the key. ST_OK: all replicas have it. No fence guards it: nothing may be purged meanwhile. */
void multi_absorb(struct multi *m, uint32_t table, struct bytes key, struct bytes value, multi_done done, void *ctx);

struct multi_stats {
    uint64_t reads, writes, repairs, hints, hints_done, hints_dropped, fenced;
};
void multi_stats(const struct multi *m, struct multi_stats *out);

#endif
