/* admission.c - large requests take turns, so that together they fit in the node's memory.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/admission.h"

#include <stdatomic.h>

#include "data/data.h"
#include "data/memory_pressure.h"
#include "data/projects.h"
#include "env/fiber.h"
#include "sql/catalog/txn/txn.h"
#include "wire/connection.h"

#define LARGE_BYTES    ((size_t)128 << 10)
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

static bool is_open(void *connection) { return ((const struct connection *)connection)->stream != NULL; }

bool admission_enter(struct admission_turn *turn, const struct connection *connection, size_t message_bytes,
                     enum message_growth growth, bool (*may_wait)(void *ctx), void *ctx)
{
    const struct connections *all = connection->all;
    if (message_bytes < LARGE_BYTES || all->budget == NULL) return true;
    const struct query_budget *budget = data_servers(all->data)->sql->options.budget;
    if (budget == NULL) return true;
    struct admission_request request = {budget_admission_queue(all->budget), all->data, &budget->values,
                                        message_bytes * growth};
    if (may_wait == NULL) {
        may_wait = is_open;
        ctx = (void *)connection;
    }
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
