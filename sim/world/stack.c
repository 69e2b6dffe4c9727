/* stack.c - a stack of its own for code that blocks: worker jobs and the start of a process.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/world/stack.h"

#include <stdlib.h>

#include "base/status.h"

#define STACK_BYTES ((size_t)1024 * 1024)

static struct list unused = {{&unused.head, &unused.head}};

static struct sim_stack *stack_new(void)
{
    /* Not from the simulated heaps: a stack outlives the processes that it ran for. */
    struct sim_stack *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->coroutine.stack = coroutine_stack_map(STACK_BYTES);
    ASSERT(s->coroutine.stack != NULL);
    return s;
}

struct sim_stack *sim_stack_take(void (*main)(void *arg), void *arg)
{
    struct link *k = list_pop_front(&unused);
    struct sim_stack *s = k != NULL ? CONTAINER_OF(k, struct sim_stack, link) : stack_new();
    coroutine_init(&s->coroutine, s->coroutine.stack, STACK_BYTES, main, arg);
    return s;
}

void sim_stack_give(struct sim_stack *s)
{
    coroutine_deinit(&s->coroutine);
    list_push_front(&unused, &s->link);
}
