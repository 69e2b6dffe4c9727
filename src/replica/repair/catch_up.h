/* catch_up.h - sends old entries to members that lag, no faster than they apply them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    Raft's window bounds what is under way for one partition, and a node that returns lags in thousands. So a store has
 *             only a few fetches that are not acknowledged. And a store whose log is pressed acknowledges committed entries only once
 *             it has applied them, which delays no commit. Else its log and memory would take up all that it has missed.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_REPAIR_CATCH_UP_H
#define CAIRN_REPLICA_REPAIR_CATCH_UP_H

#include "base/map.h"
#include "replica/host/host.h"

struct host_catch_up {
    struct list waiting, sent; /* fetches: before they are read; until they are acknowledged */
    unsigned begun;            /* those that are being read, or sent */
    struct map held_replies;   /* by partition id */
};

void catch_up_init(struct host *h);
void catch_up_deinit(struct host *h);
void catch_up_fetch(struct replica *r, const struct raft_fetch *wanted);    /* of entries */
bool catch_up_holds_reply(struct replica *r, const struct raft_message *m); /* true: it is sent later, or a newer one */
/* Is it still getting its rows or old entries, or does it not know? Then it answers no reads of current rows. */
bool replica_is_catching_up(const struct replica *r);
void catch_up_tick(struct host *h, uint64_t now_ns);
bool catch_up_waits(const struct host *h); /* for the next tick */

#endif
