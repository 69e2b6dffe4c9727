/* fiber_internal.h - what fiber.c, which runs fibers, shares with fiber_share.c, which decides when.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ENV_FIBER_INTERNAL_H
#define CAIRN_ENV_FIBER_INTERNAL_H

#include "env/coroutine.h"
#include "env/fiber_share.h"
#include "env/fiber_times.h"

struct fiber_pool {
    struct env_loop *loop;
    struct list idle;
    size_t idle_count, running;

    struct list postponed; /* short fibers that found their iteration of the loop used up */
    struct env_task run_postponed;
    uint64_t last_suspended_ns; /* of any fiber on the loop */

    struct fiber_share own_share;
    struct pool_queue {
        struct list shares;  /* struct share_queue */
        uint64_t virtual_ns; /* of the share that was served last */
    } queues[FIBER_QUEUES];
    struct env_task slice;
    uint64_t slice_ends_ns;               /* 0: no slice is under way */
    uint64_t slice_asked_ns;              /* when the task was queued */
    unsigned away_count;                  /* of long fibers that a worker has */
    const struct fiber_share *last_share; /* only compared, as it may have been freed */
    uint64_t contested_until_ns;          /* until then, two users count as active */
};

struct fiber {
    struct coroutine coroutine;
    struct fiber_pool *pool;
    struct link link; /* in pool.idle, pool.postponed, or in a share's queue */
    struct env_task resume;
    struct env_timer timer;
    void (*run)(void *ctx); /* NULL: it is idle */
    void *ctx;
    const char *label;
    uint64_t resumed_ns, suspended_ns;
    struct fiber_times times; /* until resumed_ns */
    bool mapped;              /* its stack has a guard page; otherwise it comes from the heap */
    size_t deep_bytes;        /* that it may use beyond FIBER_STACK_BYTES: see fiber_stack.h */
    struct env_worker *away;  /* it runs there, or waits to. The loop clears this */
    struct env_job job;
    uint64_t away_ns; /* how long it ran there */

    struct fiber_share *share;
    uint64_t computed_ns;  /* since it began or last rested, until resumed_ns */
    uint64_t uncharged_ns; /* computed outside slices, since its last one */
    bool is_long;          /* it was found so where it could yield */
    bool is_in_away_count;
    uint64_t queued_ns;
    uint64_t request_began_ns; /* by request_clock */
    bool is_counted;
    _Atomic unsigned *counter; /* that counts its request; or NULL */
};

/* ---- fiber.c ---- */

void fiber_run_on_loop(struct fiber *f); /* until it suspends */
void fiber_run_on_worker(struct fiber *f);

/* ---- fiber_share.c ---- */

void shares_init(struct fiber_pool *pool);
void shares_begin(struct fiber *f);
void shares_end(struct fiber *f);
void shares_wake(struct fiber *f);
void shares_run_short(struct fiber *f); /* now, or after the loop has polled */
void shares_charge_loop(struct fiber *f, uint64_t took_ns);
void shares_send_away(struct fiber *f);
void shares_take_back(struct fiber *f);

#endif
