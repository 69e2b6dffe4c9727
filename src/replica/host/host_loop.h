/* host_loop.h - the state of a store's loop iteration (host.c): its turns, its ticks, and what waits for its log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_LOOP_H
#define CAIRN_REPLICA_HOST_LOOP_H

#include "replica/host/host.h"

/* Invariant: no dropped replica waits for a turn. */
struct host_turns {
    struct list busy; /* replicas that have something to do at the end of this loop iteration */
    struct env_task task;
    uint64_t ends_ns; /* see host_turn_is_over */
};

struct host_ticks {
    struct env_timer timer;
    uint64_t interval_ns; /* the usual one */
    uint64_t last_ns, next_ns;
    uint64_t busy_ns;  /* when a replica was last seen to have been woken */
    bool woken, quiet; /* a replica was woken since the last tick; the next tick is far */
    size_t unchecked;  /* ticks since the last host_check */
};

/* A message, or the news that entries are durable, waiting for the log to reach `position`. */
struct after {
    struct link link;
    uint64_t position;
    struct replica *replica;                  /* NULL: it was dropped meanwhile */
    uint64_t persisted_index, persisted_term; /* 0: a message */
    uint64_t node;
    uint16_t endpoint;
    struct buf frame;
};

/* Invariants:
 * 1. `after` is in the order of the log's positions.
 * 2. Nothing here points at a dropped replica. */
struct log_waits {
    struct list after;  /* of struct after */
    struct list held;   /* replicas whose batch is held back */
    hlc_t bound_wanted; /* the clock's bound that is being made durable; 0: none */
    uint64_t bound_position;
    uint64_t hurried_ns; /* when heartbeats were last sent before their time (host_ask_limit) */
};

#endif
