/* admission.h - large requests take turns, so that together they fit in the node's memory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a request needs many times its own size once it is parsed, planned and committed, and by then it can only fail. So a
 *             large one first reserves an estimate, and waits while the reservations fill a quarter of the budget for values.
 * Deadlocks:  a waiter may hold a lock that an admitted request wants. So a reservation lapses after a second if the budget, which
 *             counts the request itself by then, has room; and after half a minute in any case.
 * Ownership:  a turn starts zeroed, and must have left before it is freed.
 * Threading:  a fiber of the queue's shard. Each shard admits in order, and the first waiters of all shards poll one counter. */
#ifndef CAIRN_WIRE_ADMISSION_H
#define CAIRN_WIRE_ADMISSION_H

#include "base/arena.h"
#include "env/env.h"

struct budget_share;
struct connection;
struct data;

struct admission_counts {
    _Atomic size_t reserved_bytes, waiters;
};

struct admission_queue {
    struct admission_counts *node;
    struct list waiters;
};
struct admission_queue *
budget_admission_queue(struct budget_share *s); /* the clients' budget keeps one for each shard */

struct admission_request {
    struct admission_queue *queue;
    struct data *data;
    const struct arena_budget *values; /* the node's */
    size_t bytes;                      /* the estimate */
};

struct admission_turn {
    struct admission_request request; /* `bytes` is 0 while it has no reservation */
    struct env_timer timer;
    unsigned seconds;
};

/* How many times its own size a message is expected to need. */
enum message_growth {
    GROWTH_OF_VALUES = 8, /* they are only copied a few times on their way into the log */
    GROWTH_OF_TEXT = 64,  /* it becomes a tree and a plan */
};

/* A small message needs no turn. A large one leaves an earlier turn, and waits for a new one. Returns false, without a turn, as
 * soon as `may_wait` does; if that is NULL, as soon as the connection is closed. */
bool admission_enter(struct admission_turn *turn, const struct connection *connection, size_t message_bytes,
                     enum message_growth growth, bool (*may_wait)(void *ctx), void *ctx);
void admission_leave(struct admission_turn *turn); /* fine if it has none */

#endif
