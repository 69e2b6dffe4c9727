/* coroutine.h - switches between stacks, and tells the sanitizers about it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the mechanism under fibers (fiber.h) and under the simulator's threads. Boost.Context does the switch.
 * Ownership:  the caller owns the struct and the stack.
 * Threading:  one thread. A coroutine suspends back to whoever resumed it; resuming may nest. */
#ifndef CAIRN_ENV_COROUTINE_H
#define CAIRN_ENV_COROUTINE_H

#include <stdbool.h>
#include <stddef.h>

struct coroutine {
    void *stack;
    size_t stack_bytes;
    void (*main)(void *arg);
    void *arg;
    bool done;
    void *context;        /* where it goes on */
    void *caller_context; /* where its resumer goes on */
    /* For the sanitizers. */
    void *asan_fake_stack;
    const void *caller_stack;
    size_t caller_stack_bytes;
    void *tsan_fiber, *tsan_caller;
};

/* A stack with a guard page below it. NULL: the address space or the kernel's limit on mappings is exhausted. */
void *coroutine_stack_map(size_t bytes);
void coroutine_stack_discard(void *part, size_t bytes); /* returns the pages of an unused part to the system */
void coroutine_stack_unmap(void *stack, size_t bytes);

/* main(arg) runs at the first resume. */
void coroutine_init(struct coroutine *c, void *stack, size_t stack_bytes, void (*main)(void *arg), void *arg);
/* For one that is done or will never go on. Its stack can then be used again. */
void coroutine_deinit(struct coroutine *c);
void coroutine_resume(struct coroutine *c);  /* runs it until it suspends or is done */
void coroutine_suspend(struct coroutine *c); /* called by the coroutine itself */

#endif
