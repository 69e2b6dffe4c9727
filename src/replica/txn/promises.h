/* promises.h - a leader vouches for the checks of a commit until a time, instead of logging intents for them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    gives and ends promises, and keeps what could break one behind it. Only internal tables have them. This header is for
 *             the files of replica/txn.
 * Invariant:  the time of every open promise is reserved in Raft.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_TXN_PROMISES_H
#define CAIRN_REPLICA_TXN_PROMISES_H

#include "base/list.h"
#include "base/map.h"
#include "model/txn/txn_op.h"

struct holder;
struct txn_leader;
struct txn_ticket;

/* Of one holder. */
struct promise {
    struct link link;  /* linked while it is open: its outcome is unknown, and its time has not passed */
    hlc_t until;       /* 0: the holder has none, or its outcome is known */
    uint64_t until_ns; /* the same by the monotonic clock */
};

struct promises {
    struct list open;
    hlc_t until;             /* no open promise is later */
    struct map guarded_keys; /* hashes of the keys that open promises may cover without a lock */
    uint64_t paused_until_ns;
    hlc_t floor;    /* no promise whose locks were lost is later, once … */
    bool has_floor; /* … this is set: the floor covers the earlier leaders of all its keys */
};

void promises_init(struct promises *p);
void promises_deinit(struct promises *p); /* before the holders are released; their times stay reserved */

/* Adds a promise to the answer of a CONFIRM that has just run on the applied rows, if the leader can give one. */
void promises_answer(struct txn_leader *l, const struct op *op, struct buf *result, size_t result_at);
/* The holder has committed at this time, or never will if that is 0. */
void promise_settle(struct txn_leader *l, struct holder *h, hlc_t commit_ts);
/* The holder is about to lose its locks. Unless its promise was settled, its COMMIT may still succeed. */
void promise_abandon(struct txn_leader *l, struct holder *h);
void promises_tick(struct txn_leader *l, uint64_t now_ns);

/* Whether an item of a PREPARE or COMMIT would break an open promise, though it meets no lock. None is then given for a while. */
bool promises_bar(struct txn_leader *l, const struct txn_item *item);
/* False: some are open. None is given for a while, so ask again soon. */
bool promises_drain(struct txn_leader *l);

/* Before a lock is granted. */
void promises_set_floor(struct txn_leader *l);
/* What has to follow the answer to a request for locks (model/txn/txn_promise.h); 0: nothing. */
hlc_t promises_floor_for(const struct txn_ticket *t);

#endif
