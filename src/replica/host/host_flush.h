/* host_flush.h - flushes of the engine, and what the log then no longer needs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_FLUSH_H
#define CAIRN_REPLICA_HOST_FLUSH_H

#include "base/id_queue.h"
#include "replica/host/host.h"

/* Invariants:
 * 1. A checkpoint is never made while a long entry has written some of its rows.
 * 2. A replica that is marked `unflushed` is in the queue of that name. */
struct host_flush {
    struct id_queue unflushed; /* partitions whose log a flush may shorten */
    struct id_queue kept_logs; /* … and those whose log it could not, as a follower needed it */
    bool is_running, is_wanted;
    unsigned long_runs, checkpoints; /* under way */
    uint64_t ended_ns;               /* of the last flush */
    uint64_t needed_bytes;           /* what the log held of needed entries then */
    uint64_t erased_ns;              /* the first deletion of keys by range since the last flush began; 0: none */
    uint64_t measured_ns, measured_disk_bytes; /* when the size of an idle engine was last looked at; what it was */
};
const char *flush_check(const struct host *h);

void host_flush_soon(struct host *h);   /* what was put into the rows has to be durable soon */
void host_flush_erased(struct host *h); /* keys were deleted by range: their space comes back only after a flush */
void host_flush_if_due(struct host *h, uint64_t now);
void host_note_unflushed(struct replica *r); /* it may have applied something: the next flush looks at it */
void host_compact_log(struct replica *r);    /* gives up the entries that nobody needs, or for which there is no room */
/* So much of the log is needed that nobody's convenience keeps more of it. */
bool host_log_pressed(const struct host *h);

#endif
