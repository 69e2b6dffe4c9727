/* fiber_away.h - lets a fiber compute on a worker thread, while its loop goes on.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    for long work that only now and then needs its loop, at points deep in its stack. The fiber takes its stack along.
 *             Use a worker of yielding.h, so that short requests don't wait for a core.
 * Threading:  a fiber that is away must touch nothing of its loop, and must not suspend. fiber_wake does nothing to it.
 *             Each call here may return on another thread, so no address of a thread's variable, such as errno, may be held across it. */
#ifndef CAIRN_ENV_FIBER_AWAY_H
#define CAIRN_ENV_FIBER_AWAY_H

#include "env/fiber.h"

/* A pool's fibers use one worker, with this many threads, so that a producer and its consumer can overlap. */
enum { FIBER_AWAY_THREADS = 2 };

/* Goes on on a thread of the worker. It stays where it is if the worker is NULL, or if it is away already. */
void fiber_leave_loop(struct env_worker *worker);
/* Goes on on the loop. Returns the worker that it comes from, or NULL: give that to fiber_leave_loop to go back. */
struct env_worker *fiber_return_to_loop(void);

/* On the fiber's loop, or in the fiber. NULL is not away. */
bool fiber_is_away(const struct fiber *f);
/* In a fiber that is away: whether it should return, to look for a cancel and let other fibers run. */
bool fiber_away_is_due(void);

#endif
