/* host_shrink.h - gives the space of dead rows back: by itself, and at once for an order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    runs engine_shrink, on a worker of its own. Every replica does that for its own files, so nothing is logged. On a disk that
 *             is full, it works only for orders, and host_reclaim.c does the rest.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_HOST_SHRINK_H
#define CAIRN_REPLICA_HOST_SHRINK_H

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/status.h"
#include "table/place.h"

struct host;

struct shrink_range {
    struct point lo, hi;
};

struct shrink_mark {
    uint64_t partition_id, applied;
};

struct shrink_order {
    uint64_t id;
    uint32_t rows; /* catalog_table.rows */
    const struct shrink_range *ranges;
    size_t range_count;
    const struct shrink_mark *marks; /* the work waits until the replicas have reached these, or come no closer */
    size_t mark_count;
};

struct sweep_outcome {
    bool waits, is_kept; /* see replica_has_swept */
    uint64_t backlog;    /* long values, commits and pins that may go by themselves */
};

/* For the leaders of the order's ranges: appends their marks, and has them drop the history from before a time, unless that is 0.
 * They wait for the catalog of an epoch, whose holds count. */
struct sweep_outcome host_sweep_for(struct host *h, const struct shrink_order *order, hlc_t time, uint64_t epoch,
                                    struct buf *out_marks);

struct shrink_outcome {
    bool is_done;
    uint64_t bytes_before, bytes; /* of the ranges */
    uint64_t history_bytes;       /* about how many of those that are left */
    struct error err;             /* its status is ST_OK unless the work has failed */
};

/* Starts the order, unless it is known. One that is not asked about for some seconds is given up. */
struct shrink_outcome host_shrink(struct host *h, const struct shrink_order *asked);

/* ---- for the store ---- */

void shrink_tick(struct host *h, uint64_t now_ns);
uint64_t shrink_unchecked_bytes(struct host *h); /* written since its last whole search for dead rows began */
void shrink_stop(struct host *h);                /* blocks for the file under way */
void shrink_deinit(struct host *h);

#endif
