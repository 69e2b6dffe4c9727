/* admission.c - large requests take turns, so that together they fit in the node's memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/admission.h"

#include <stdatomic.h>

#include "data/data.h"
#include "data/memory_pressure.h"
#include "env/fiber.h"

#define FIRST_POLL_NS  NS_PER_MS
#define OTHERS_POLL_NS (50 * NS_PER_MS) /* only for may_wait: a waiter is woken when it becomes the first */

enum { RESERVED_SECONDS_MAX = 30 };

struct waiter {
    struct link link;
    struct fiber *fiber;
};

static size_t room_of(const struct admission_request *request) { return request->values->bytes_max / 4; }

/* Its own size plays no part, so smaller requests can't starve a larger one. */
static bool try_reserve(const struct admission_request *request)
{
    _Atomic size_t *reserved = &request->queue->node->reserved_bytes;
    size_t room = data_memory_is_short(request->data) ? 0 : room_of(request);
    for (size_t seen = *reserved; seen <= room;)
        if (atomic_compare_exchange_weak(reserved, &seen, seen + request->bytes)) return true;
    return false;
}

static bool wait_in_line(const struct admission_request *request, bool (*may_wait)(void *ctx), void *ctx)
{
    struct admission_queue *queue = request->queue;
    struct waiter self = {.fiber = fiber_current()};
    bool is_admitted = false;
    list_push_back(&queue->waiters, &self.link);
    queue->node->waiters++;
    while (!is_admitted && may_wait(ctx)) {
        fiber_suspend_for(list_first(&queue->waiters) == &self.link ? FIRST_POLL_NS : OTHERS_POLL_NS);
        is_admitted = list_first(&queue->waiters) == &self.link && try_reserve(request);
    }
    queue->node->waiters--;
    link_remove(&self.link);
    if (!list_empty(&queue->waiters)) fiber_wake(CONTAINER_OF(list_first(&queue->waiters), struct waiter, link)->fiber);
    return is_admitted;
}

static void on_second(struct env_timer *timer)
{
    struct admission_turn *turn = CONTAINER_OF(timer, struct admission_turn, timer);
    const struct admission_request *request = &turn->request;
    bool has_room = request->values->bytes <= room_of(request) && !data_memory_is_short(request->data);
    if (has_room || ++turn->seconds == RESERVED_SECONDS_MAX) admission_leave(turn);
    else env_timer_start(timer, NS_PER_S);
}

bool admission_enter(struct admission_turn *turn, struct admission_request request, bool (*may_wait)(void *ctx),
                     void *ctx)
{
    ASSERT(request.bytes != 0);
    admission_leave(turn);
    bool is_admitted = request.queue->node->waiters == 0 && try_reserve(&request);
    if (!is_admitted && !wait_in_line(&request, may_wait, ctx)) return false;
    *turn = (struct admission_turn){request};
    env_timer_init(data_loop(request.data), &turn->timer, on_second);
    env_timer_start(&turn->timer, NS_PER_S);
    return true;
}

void admission_leave(struct admission_turn *turn)
{
    if (turn->request.bytes == 0) return;
    env_timer_stop(&turn->timer);
    turn->request.queue->node->reserved_bytes -= turn->request.bytes;
    turn->request.bytes = 0;
}
