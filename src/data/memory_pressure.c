/* memory_pressure.c - see memory_pressure.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/memory_pressure.h"

#include "data/data_internal.h"
#include "env/fiber_share.h"
#include "store/memory_account.h"

#define MEASURED_FOR_NS (2 * NS_PER_MS)
#define PAGE_BYTES_MAX  (UINT64_C(4) << 20) /* READ_BYTES of model/txn/txn_read.c */
#define OWN_PAGE_SLOTS  4u                  /* of each shard: these cost no write that shards share */
#define WAITER_CHECK_NS (100 * NS_PER_MS)

struct page_waiter {
    struct link link; /* while it waits. Whoever takes it out has given it a slot */
    struct fiber *fiber;
};

/* The node's rounds run on a loop, and so are late just when a flood of requests fills the memory. Then those requests measure it
 * themselves. They only raise the pressure; the next round lowers it. */
static enum memory_pressure current_pressure(const struct data *d)
{
    struct memory_account *memory = d != NULL ? d->shard->options.memory : NULL;
    if (memory == NULL || memory->limit_bytes == 0) return PRESSURE_NONE;
    uint64_t now_ns = env_now_ns(d->env);
    if (now_ns < memory->pressure_known_until_ns) return memory->pressure;
    struct env_process_stats process;
    enum memory_pressure none = PRESSURE_NONE;
    memory->pressure_known_until_ns = now_ns + MEASURED_FOR_NS;
    env_process_stats(d->env, &process);
    if (process.resident_bytes == 0) return memory->pressure; /* unknown */
    uint64_t critical_bytes = memory_critical_mark(memory->limit_bytes);
    memory->spare_bytes = critical_bytes - MIN(critical_bytes, process.resident_bytes);
    if (process.resident_bytes > critical_bytes) memory->pressure = PRESSURE_CRITICAL;
    else if (process.resident_bytes > memory_high_mark(memory->limit_bytes))
        atomic_compare_exchange_strong(&memory->pressure, &none, PRESSURE_HIGH);
    return memory->pressure;
}

bool data_memory_is_short(const struct data *d) { return current_pressure(d) != PRESSURE_NONE; }

enum status session_check_memory(const struct data_session *s, struct error *err)
{
    if (current_pressure(s->data) != PRESSURE_CRITICAL) return ST_OK;
    if (s->is_committing || s->frees_space || fiber_current_share() == NULL) return ST_OK;
    s->data->shard->options.memory->refusals++;
    return error_set(err, ST_OVERLOADED, "out of memory: the node is near its memory-limit");
}

/* ---- slots for pages ----
 *
 * A scan waits only while its shard has all of its own slots taken. So an answer is due there, whose slot then goes to a waiter. */

static bool has_limit(const struct data *d)
{
    return d->shard->options.memory != NULL && d->shard->options.memory->limit_bytes != 0;
}

static bool take_free_slot(struct data *d)
{
    struct memory_account *memory = d->shard->options.memory;
    if (d->shard->page_slots.count >= OWN_PAGE_SLOTS) {
        if (memory->page_slots >= memory->spare_bytes / PAGE_BYTES_MAX) return false;
        memory->page_slots++;
    }
    d->shard->page_slots.count++;
    return true;
}

bool page_slot_try_take(struct data *d)
{
    return !has_limit(d) || (list_empty(&d->shard->page_slots.waiters) && take_free_slot(d));
}

void page_slot_give(struct data *d)
{
    if (!has_limit(d)) return;
    ASSERT(d->shard->page_slots.count != 0);
    if (d->shard->page_slots.count-- > OWN_PAGE_SLOTS) d->shard->options.memory->page_slots--;
    while (!list_empty(&d->shard->page_slots.waiters) && take_free_slot(d))
        fiber_wake(CONTAINER_OF(list_pop_front(&d->shard->page_slots.waiters), struct page_waiter, link)->fiber);
}

enum status page_slot_take(struct data_session *s, struct error *err)
{
    struct data *d = s->data;
    struct page_waiter waiter = {.fiber = fiber_current()};
    enum status st = session_check_memory(s, err);
    if (st != ST_OK || page_slot_try_take(d)) return st;
    list_push_back(&d->shard->page_slots.waiters, &waiter.link);
    while (st == ST_OK && link_linked(&waiter.link)) {
        fiber_suspend_for(WAITER_CHECK_NS);
        st = session_check(s, err);
    }
    if (st == ST_OK) st = session_check_memory(s, err);
    if (link_linked(&waiter.link)) link_remove(&waiter.link);
    else if (st != ST_OK) page_slot_give(d);
    return st;
}
