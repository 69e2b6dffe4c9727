/* shared_read.c - see shared_read.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/shared_read.h"

#include "data/data_internal.h"

#define PATIENCE_NS (20 * NS_PER_MS) /* from when a read began */

/* Both lie on the stacks of their fibers. */
struct shared_read {
    shared_reader read;
    uint64_t until_ns;
    struct list waiters;
};

struct waiter {
    struct link link;
    struct fiber *fiber;
    void *out;
    bool has_result;
};

static bool await_result(struct data *d, struct shared_read *shared, void *out)
{
    struct waiter waiter = {.fiber = fiber_current(), .out = out};
    uint64_t until_ns = shared->until_ns;
    list_push_back(&shared->waiters, &waiter.link);
    for (uint64_t now_ns; link_linked(&waiter.link) && (now_ns = env_now_ns(d->env)) < until_ns;)
        fiber_suspend_for(until_ns - now_ns);
    if (link_linked(&waiter.link)) link_remove(&waiter.link);
    return waiter.has_result;
}

enum status data_read_shared(struct data_session *s, shared_reader read, struct bytes name, void *out, size_t size,
                             struct error *err)
{
    struct data *d = s->data;
    struct shared_read *other = bytes_map_get(&d->shared_reads, name), own = {read, env_now_ns(d->env) + PATIENCE_NS};
    if (other != NULL) return other->read == read && await_result(d, other, out) ? ST_OK : read(s, name, out, err);
    list_init(&own.waiters);
    bytes_map_add(&d->shared_reads, name, &own);
    enum status st = read(s, name, out, err);
    bytes_map_remove(&d->shared_reads, name);
    for (struct link *link; (link = list_pop_front(&own.waiters)) != NULL;) {
        struct waiter *waiter = CONTAINER_OF(link, struct waiter, link);
        waiter->has_result = st == ST_OK;
        if (st == ST_OK) memcpy(waiter->out, out, size);
        fiber_wake(waiter->fiber);
    }
    return st;
}
