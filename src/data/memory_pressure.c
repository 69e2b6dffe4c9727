/* memory_pressure.c - see memory_pressure.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/memory_pressure.h"

#include "data/data_internal.h"
#include "env/fiber_share.h"
#include "store/memory_account.h"

#define MEASURED_FOR_NS        (2 * NS_PER_MS)
#define PATIENCE_NS            (3 * NS_PER_S)      /* for the caches to shrink, and for freed pages to be returned */
#define PAGE_BYTES_MAX         (UINT64_C(4) << 20) /* READ_BYTES of model/txn/txn_read.c */
#define OWN_PAGE_SLOTS         4u                  /* of each shard: these cost no write that shards share */
#define WAITER_CHECK_NS        (100 * NS_PER_MS)
#define LARGE_COMMIT_BYTES     (UINT64_C(1) << 20)
#define COMMIT_COPIES          6u /* the piece, its request, the log's entry and batch, and the rows that it makes */
#define COMMITS_OF_STORE_BYTES (UINT64_C(128) << 20) /* more would only wait in its queue, where COMMITs expire */
#define COMMIT_POLL_NS         (10 * NS_PER_MS)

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

bool data_memory_is_exhausted(const struct data *d) { return current_pressure(d) == PRESSURE_CRITICAL; }

static bool lacks_memory(const struct data_session *s)
{
    return data_memory_is_exhausted(s->data) && !s->is_committing && !s->frees_space && fiber_current_share() != NULL;
}

enum status session_check_memory(const struct data_session *s, struct error *err)
{
    if (!lacks_memory(s)) return ST_OK;
    s->data->shard->options.memory->refusals++;
    return error_set(err, ST_OVERLOADED, "out of memory: the node is near its memory-limit");
}

enum status session_await_memory(const struct data_session *s, struct error *err)
{
    enum status st = ST_OK;
    for (uint64_t until_ns = env_now_ns(s->data->env) + PATIENCE_NS; st == ST_OK && lacks_memory(s);) {
        if (env_now_ns(s->data->env) >= until_ns) return session_check_memory(s, err);
        fiber_sleep(WAITER_CHECK_NS);
        st = session_check(s, err);
    }
    return st;
}

void session_free_results(struct data_session *s) { results_clear(&s->results); }

size_t data_largest_value(const struct data *d)
{
    return d->shard->options.memory != NULL ? d->shard->options.memory->largest_value_bytes : SIZE_MAX;
}

/* Long strings are stored in pieces, but an element is one row. A compaction holds two copies of such a row for each of a dozen files or
 * more, and two stores may compact at once. */
enum status data_check_element(size_t largest_value_bytes, size_t bytes, struct error *err)
{
    enum { ELEMENT_PART = 8 };
    if (bytes <= largest_value_bytes / ELEMENT_PART) return ST_OK;
    return error_set(err, ST_TOO_LARGE, "an element has %zu bytes, and the nodes' --memory-limit allows %zu", bytes,
                     largest_value_bytes / ELEMENT_PART);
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
    enum status st = session_await_memory(s, err);
    if (st != ST_OK || page_slot_try_take(d)) return st;
    list_push_back(&d->shard->page_slots.waiters, &waiter.link);
    while (st == ST_OK && link_linked(&waiter.link)) {
        fiber_suspend_for(WAITER_CHECK_NS);
        st = session_check(s, err);
    }
    if (st == ST_OK) st = session_await_memory(s, err);
    if (link_linked(&waiter.link)) link_remove(&waiter.link);
    else if (st != ST_OK) page_slot_give(d);
    return st;
}

/* ---- turns for large commits ---- */

/* Its own size plays no part, so smaller commits can't starve a larger one. */
static bool try_reserve(struct data *d, uint64_t bytes)
{
    struct memory_account *memory = d->shard->options.memory;
    uint64_t room = data_memory_is_short(d) ? 0 : MIN(memory->limit_bytes / 8, memory->stores * COMMITS_OF_STORE_BYTES);
    for (uint64_t seen = memory->commit_bytes; seen <= room;)
        if (atomic_compare_exchange_weak(&memory->commit_bytes, &seen, seen + bytes)) return true;
    return false;
}

enum status commit_turn_take(struct data_session *s, uint64_t buffered_bytes, struct commit_turn *out,
                             struct error *err)
{
    struct data *d = s->data;
    struct memory_account *memory = d->shard->options.memory;
    uint64_t bytes = buffered_bytes >= LARGE_COMMIT_BYTES && has_limit(d) ? buffered_bytes * COMMIT_COPIES : 0;
    enum status st = ST_OK;
    if (bytes != 0 && (memory->waiting_commits != 0 || !try_reserve(d, bytes))) {
        memory->waiting_commits++;
        do st = data_sleep(s, rng_below(&d->shard->rng, COMMIT_POLL_NS), err);
        while (st == ST_OK && !try_reserve(d, bytes));
        memory->waiting_commits--;
    }
    if (st == ST_OK) out->reserved_bytes = bytes;
    return st;
}

void commit_turn_give(struct data *d, struct commit_turn *turn)
{
    if (turn->reserved_bytes == 0) return;
    ASSERT(d->shard->options.memory->commit_bytes >= turn->reserved_bytes);
    d->shard->options.memory->commit_bytes -= turn->reserved_bytes;
    turn->reserved_bytes = 0;
}

bool commit_turns_are_taken(const struct data *d)
{
    return has_limit(d) && d->shard->options.memory->commit_bytes != 0;
}
