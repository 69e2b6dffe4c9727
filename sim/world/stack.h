/* stack.h - a stack of its own for code that blocks: worker jobs and the start of a process.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a simulated thread that may block in a file operation gives the one real thread back until the virtual
 *             time at which the operation ends. So each operation happens at its own time, and one that a crash came
 *             before never happens: the stack is thrown away.
 * Ownership:  stacks that were given back are kept for the next taker, of any world, until the program ends.
 * Threading:  one thread. */
#ifndef CAIRN_SIM_STACK_H
#define CAIRN_SIM_STACK_H

#include "base/list.h"
#include "env/coroutine.h"

struct sim_stack {
    struct coroutine coroutine;
    struct link link; /* while it is free */
};

/* main(arg) runs at the first coroutine_resume. */
struct sim_stack *sim_stack_take(void (*main)(void *arg), void *arg);
/* One whose code has finished or will never go on: what is on it is forgotten. */
void sim_stack_give(struct sim_stack *s);

#endif
