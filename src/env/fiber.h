/* fiber.h - functions that can wait without blocking their event loop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a fiber runs one function on a stack of its own. It runs until it suspends, and only its loop resumes it, so
 *             fibers of one loop never run at the same time and the simulator stays deterministic.
 * Ownership:  a pool keeps finished fibers for reuse. A fiber ends when its function returns; it cannot be killed.
 * Threading:  a pool and its fibers belong to one loop.
 * Bounds:     each stack has FIBER_STACK_BYTES, of which only the touched pages take memory. In a real process a guard page
 *             lies below it. Recursive code checks fiber_stack_left, or asks fiber_stack.h for more. */
#ifndef CAIRN_ENV_FIBER_H
#define CAIRN_ENV_FIBER_H

#include "env/env.h"

#define FIBER_STACK_BYTES (1u << 20)

struct fiber;
struct fiber_pool;

struct fiber_pool *fiber_pool_new(struct env_loop *loop);
void fiber_pool_free(struct fiber_pool *pool); /* no fiber may be running; NULL is fine */
size_t fiber_pool_running(const struct fiber_pool *pool);

/* Runs the function in a new fiber. It starts later in this loop iteration, never inside this call. */
void fiber_start(struct fiber_pool *pool, void (*run)(void *ctx), void *ctx);

/* The fiber that is running on this thread; NULL outside fibers. */
struct fiber *fiber_current(void);
/* Suspends the current fiber until fiber_wake. It can return early, so call it in a loop that tests what is waited for. */
void fiber_suspend(void);
/* As fiber_suspend, but returns after timeout_ns at the latest. */
void fiber_suspend_for(uint64_t timeout_ns);
/* Resumes a suspended fiber: later in this loop iteration, unless it is long (fiber_share.h). Call it on the fiber's loop, from a callback or another fiber. */
void fiber_wake(struct fiber *f);
void fiber_sleep(uint64_t ns);
/* Lets the loop and other fibers run, if the current fiber has had its time (fiber_share.h). Call it often during long work. */
void fiber_yield(void);
/* Runs a function on a worker thread and waits for it. Returns false if the worker was freed before the function ran. */
bool fiber_offload(struct env_worker *worker, void (*run)(void *ctx), void *ctx);

/* How many bytes of the current fiber's stack are unused; SIZE_MAX outside fibers. */
size_t fiber_stack_left(void);

#endif
