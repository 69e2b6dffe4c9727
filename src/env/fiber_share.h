/* fiber_share.h - lets short requests go first, and divides the rest of a loop's time by weights.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a fiber is *short* until it has computed for a millisecond, and runs as soon as it is woken. A *long* fiber waits in
 *             a queue instead. All long fibers of a pool share one slice in each loop iteration, after the short work, and the
 *             threads of fiber_away.h. A *share* is the set of fibers that work for one user. docs/internals/shares.md has the reasons.
 * Ownership:  the caller owns struct fiber_share, and may free it while `fibers` is 0.
 * Threading:  a share belongs to one pool, and so to one loop. Calls without a fiber do nothing.
 * Invariants: a queued fiber runs after a bounded time, whatever the weights and however much short work there is. */
#ifndef CAIRN_ENV_FIBER_SHARE_H
#define CAIRN_ENV_FIBER_SHARE_H

#include "env/fiber.h"

enum fiber_queue { QUEUE_LOOP, QUEUE_WORKER, FIBER_QUEUES };

struct fiber_share {
    unsigned weight;             /* at least 1. The caller may change it at any time */
    size_t fibers;               /* that work for it now */
    uint64_t used_ns, waited_ns; /* so far: on the loop and on worker threads; in the queues */

    /* The pool's own. */
    uint64_t period_began_ns, period_used_ns; /* of recent time on the loop */
    uint64_t period_waited_ns;                /* waited_ns when that began */
    bool was_greedy;                          /* in the period before */
    struct share_queue {
        struct link link;       /* in the pool's list, while it has fibers */
        struct list young, old; /* by how much they have computed; in each, the longest-waiting first */
        bool was_young;         /* the last one served */
        uint64_t virtual_ns;    /* the time that it has had there, divided by its weight */
    } queues[FIBER_QUEUES];
};

void fiber_share_init(struct fiber_share *share); /* with the weight 1 */
/* The share of fibers that have chosen none. */
struct fiber_share *fiber_pool_own_share(struct fiber_pool *pool);

/* The current fiber works for this share until it ends or chooses another. It ends what fiber_count_in began. */
void fiber_join_share(struct fiber_share *share);
struct fiber_share *fiber_current_share(void); /* NULL: it has chosen none. Also while the fiber is away */

/* For a limit on the long requests of a share. A request begins with fiber_join_share. */
uint64_t fiber_request_ns(void); /* how long it has computed, or waited for disks and other nodes */
/* Adds 1 to the counter until the request ends, unless that would take it above `limit`. Further calls return true at once. */
bool fiber_count_in(_Atomic unsigned *counter, unsigned limit);
void fiber_skip_counting(void); /* fiber_count_in returns true for this request without counting it */

/* Between these two the fiber is short again, because others may be waiting for it. Pass the result of the first to the second. */
uint64_t fiber_hurry_begin(void);
void fiber_hurry_end(uint64_t computed_ns);

#endif
