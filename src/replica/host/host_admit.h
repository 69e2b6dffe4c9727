/* host_admit.h - admission control for the raft traffic that replicas start by themselves.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_ADMIT_H
#define CAIRN_REPLICA_HOST_ADMIT_H

#include "replica/host/host.h"

enum admit_state { ADMIT_IDLE, ADMIT_WAITING, ADMIT_ADMITTED };
enum admit_class {
    ADMIT_IN_USE,     /* replica_in_use */
    ADMIT_BACKGROUND, /* the others, except: */
    ADMIT_SERVING,    /* leaders that have their lease: a store that does not answer them must not hold up elections */
    ADMIT_FALLBACK,   /* followers whose leader will probably be heard again, which is far cheaper than an election */
    ADMIT_CLASSES
};
struct admit_window {
    struct list waiting;
    struct list admitted;      /* oldest first */
    uint32_t count, count_max; /* of those admitted */
};

/* Invariants:
 * 1. A window counts the replicas that it has admitted, and they are at most count_max.
 * 2. A replica is in the list that its state and class name, and in none while it is idle.
 * 3. The host's statistics count those that wait.
 * 4. `scan` has every open replica. */
struct host_admission {
    struct admit_window windows[ADMIT_CLASSES];
    struct list scan; /* rotated as its replicas are checked for lease changes */
    size_t scan_left; /* how many at its front are still to be checked */
};
const char *admit_check(const struct host *h);

struct replica_admission {
    struct link link; /* in a list of its class's window, unless ADMIT_IDLE */
    struct link scan_link;
    uint64_t admitted_ns;
    uint64_t lease_event; /* the last of liveness.events that its raft was told of */
    uint8_t state, class; /* enum admit_state, enum admit_class */
};

void admit_init(struct host *h);
void admit_add(struct replica *r); /* with host.replicas */
void admit_remove(struct replica *r);
bool admit_try(struct replica *r, uint64_t now);   /* true: it holds a slot; false: it is not queued for one */
void admit_timer(struct replica *r, uint64_t now); /* ticks its raft, now or when a slot is free */
void admit_release(struct replica *r);             /* gives its slot back if it is done */
void admit_leases_changed(struct host *h);         /* the next turns tell the replicas concerned */
void admit_turn(struct host *h);
void admit_tick(struct host *h, uint64_t now);
bool replica_in_use(const struct replica *r); /* it had a request lately, or holds the catalog */

#endif
