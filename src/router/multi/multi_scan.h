/* multi_scan.h - lists the keys of a multi table, a page at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a key is listed if a read at the same level would find it. The replicas of one set are asked for their keys and sums;
 *            a key that those of the quorum do not all have alike is read (multi.h), which also repairs it.
 *            With conflicts paxos a prepare quorum names the registers, and each is read for its keys (agreed.h).
 * Cursor:    0 to begin; else the table's number of sets << 55 | set << 48 | hash48. With a cursor from before a repartition the scan
 *            starts over, so no key is missed.
 * Bounds:    a page looks at up to MULTI_SCAN_KEYS keys of each replica.
 * Threading: the gate's shard. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_SCAN_H
#define CAIRN_ROUTER_MULTI_MULTI_SCAN_H

#include "router/multi/multi.h"

#define MULTI_SCAN_KEYS 256u

struct multi_listing {
    struct error err; /* its status is the page's */
    uint64_t cursor;  /* 0: that was the last page */
    bool started_over;
    struct buf keys; /* lp each */
};

struct multi_scan {
    uint32_t table;
    struct quorum quorum; /* ignored with conflicts paxos */
    uint64_t cursor, count;
    bool conflicts;       /* only keys of which a replica has siblings or losers, deleted ones too */
    struct bytes pattern; /* has to stay until done */
    void (*done)(void *ctx, const struct multi_listing *l);
    void *ctx;
};

/* ST_OK: done will run once, not in this call. Else as multi_check. */
enum status multi_scan(struct gate *g, struct multi *m, const struct multi_scan *scan, struct error *err);

#endif
