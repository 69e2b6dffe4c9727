/* turns.c - two ways for fibers to wait for one another.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/turns.h"

struct waiter {
    struct link link;
    struct fiber *fiber;
};

void turns_init(struct turns *t, size_t count)
{
    t->free = count;
    list_init(&t->waiting);
}

void turns_take(struct turns *t)
{
    struct waiter waiter = {.fiber = fiber_current()};
    if (t->free > 0) {
        t->free--;
        return;
    }
    list_push_back(&t->waiting, &waiter.link);
    while (link_linked(&waiter.link)) fiber_suspend();
}

void turns_give(struct turns *t)
{
    struct link *next = list_pop_front(&t->waiting);
    if (next != NULL) fiber_wake(CONTAINER_OF(next, struct waiter, link)->fiber);
    else t->free++;
}

static void run_child(void *ctx)
{
    struct child *child = ctx;
    child->run(child);
    child->running = false;
    if (child->waiter != NULL) fiber_wake(child->waiter);
}

void child_start(struct data *data, struct child *child, void (*run)(struct child *child))
{
    ASSERT(!child->running);
    *child = (struct child){.run = run, .running = true};
    data_spawn(data, run_child, child);
}

void child_wait(struct child *child)
{
    child->waiter = fiber_current();
    while (child->running) fiber_suspend();
    child->waiter = NULL;
}
