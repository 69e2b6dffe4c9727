/* fiber_stack.h - lets recursive code use more stack than a fiber usually has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a fiber may always use FIBER_STACK_BYTES. Its mapping is much larger, and it can ask for more of that. The pages go back to
 *             the system when its function returns, so only deep work pays for them, and only while it runs.
 * Bounds:     FIBER_DEEP_STACK_BYTES for a fiber, and one limit for all fibers of the process. A stack that comes from the heap, as
 *             in the simulator, can't grow.
 * Threading:  in the fiber, also while it is away. */
#ifndef CAIRN_ENV_FIBER_STACK_H
#define CAIRN_ENV_FIBER_STACK_H

#include "env/fiber.h"

#define FIBER_DEEP_STACK_BYTES ((size_t)20 << 20)

enum stack_room { STACK_HAS_ROOM, STACK_TOO_DEEP, STACK_OTHERS_HOLD_IT };

/* Makes fiber_stack_left at least `bytes`. Outside a fiber there always is room. */
enum stack_room fiber_stack_reserve(size_t bytes);
/* For what the fibers have beyond FIBER_STACK_BYTES together. One fiber can always reach its bound, if it is the only deep one. */
void fiber_set_deep_stack_limit(size_t bytes);

#endif
