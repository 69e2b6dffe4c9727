/* host_backlog.h - decides which entries that a member lacks move from the log to the backlog (store/log/backlog.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a replica keeps them while they are smaller than a snapshot, and while the disk has room. Raft does not know where an
 *             entry lies: its first index is in the backlog's span, and a fetch reads it from there.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_HOST_BACKLOG_H
#define CAIRN_REPLICA_HOST_BACKLOG_H

#include "base/id_queue.h"
#include "replica/host/host.h"

struct host_backlog {
    struct backlog *files;
    struct id_queue to_review; /* the ids of the replicas that have a span, for one round */
    struct buf moves;          /* struct backlog_move: those under way */
    uint64_t review_ns;        /* of the next step of that round */
    uint64_t failed_until_ns;  /* a move has failed: no other begins before */
};

bool host_backlog_is_moving(const struct host *h);
/* Would it take this replica's entries if the log needed their room? Else they are given up. */
bool host_backlog_takes(const struct replica *r);
/* A member that lacks this entry is far behind: it needs the backlog or a snapshot. */
uint64_t host_log_begins_after(const struct replica *r, const struct raft_view *view);
void host_backlog_relieve_log(struct host *h); /* after a flush */
void host_backlog_tick(struct host *h, uint64_t now_ns);
/* While a replica is opened: before its raft is made, the log is compacted up to its span. Then the raft learns of the span. */
void host_backlog_find(struct replica *r);
void host_backlog_attach(struct replica *r);
void host_backlog_stop(struct host *h);

#endif
