/* host_memory.c - see host_memory.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The memtables of all stores share one budget. Once those that are not being flushed take half of it, the stores that hold at
 * least the average flush. So one busy store gets memtables of full size, and many busy ones get smaller ones. If the flushes fall
 * behind and the budget is used up, the engines that hold more than an equal part refuse writes. No loop waits for that: their rows
 * stay dirty, and then apply pauses. A store that refuses always has a flush of its own under way or due, so it depends on no
 * other store to go on. */
#include "replica/host/host_memory.h"

#include "replica/host/host_internal.h"
#include "store/memory_account.h"

#define TRIM_REST_NS     NS_PER_MS
#define DIRTY_BYTES_MIN  (UINT64_C(2) << 20) /* above write_bytes, so that apply pauses only for a busy engine */
#define SHORT_TAIL_BYTES (256u << 10)        /* of each replica's log in memory, under pressure */
#define FLUSHED_PART_MIN 32 /* of flush_bytes: a memtable with one row has over a third as much, for its filter */

static struct row_cache_account *row_cache_account(const struct host *h)
{
    return &h->options.memory->row_caches[h->options.store];
}

/* The sums are unsigned, and wrap around to what is right. */
static void publish(_Atomic uint64_t *sum, uint64_t *part, uint64_t value)
{
    if (value != *part) atomic_fetch_add(sum, value - *part);
    *part = value;
}

static void trim_rows(struct host *h)
{
    struct row_cache_account *account = row_cache_account(h);
    struct rows_stats rows;
    if (rows_set_limits(h->rows, h->limits.rows_bytes_max, h->limits.rows_dirty_bytes_max))
        env_timer_start(&h->memory.trim, TRIM_REST_NS);
    rows_stats(h->rows, &rows);
    account->used_bytes = rows.bytes;
}

static void on_trim(struct env_timer *timer) { trim_rows(CONTAINER_OF(timer, struct host, memory.trim)); }

/* host.limits is the store's own copy, so whatever is sized by a cache follows the grant. */
void host_follow_grants(struct host *h)
{
    if (h->closing) return;
    const struct memory_account *memory = h->options.memory;
    const struct host_limits *caps = h->options.limits;
    struct row_cache_account *account = row_cache_account(h);
    uint64_t granted_bytes = account->granted_bytes;
    struct rows_stats rows;
    h->limits.engine_cache_bytes = memory->block_cache_bytes_max / memory->stores;
    h->limits.raft.tail_bytes_max = memory->pressure == PRESSURE_NONE
                                        ? caps->raft.tail_bytes_max
                                        : MIN(caps->raft.tail_bytes_max, SHORT_TAIL_BYTES);
    if (granted_bytes != h->limits.rows_bytes_max) {
        h->limits.rows_bytes_max = granted_bytes;
        h->limits.rows_dirty_bytes_max = MIN(caps->rows_dirty_bytes_max, MAX(granted_bytes / 2, DIRTY_BYTES_MIN));
        trim_rows(h);
    }
    rows_stats(h->rows, &rows);
    account->used_bytes = rows.bytes;
    account->needed_bytes = rows_needed_bytes(h->rows);
    account->lookups = rows.hits + rows.misses + rows.scan_hits + rows.scan_misses;
}

bool host_balance_memtables(struct host *h, uint64_t unflushed_bytes)
{
    struct memory_account *memory = h->options.memory;
    publish(&memory->memtable_bytes, &h->memory.memtable_bytes, unflushed_bytes);
    publish(&memory->waiting_memtable_bytes, &h->memory.waiting_memtable_bytes,
            h->flush.is_running ? 0 : unflushed_bytes);
    uint64_t budget = memory->memtable_bytes_max, waiting = memory->waiting_memtable_bytes;
    bool is_worth_a_file = unflushed_bytes > h->limits.flush_bytes / FLUSHED_PART_MIN;
    bool refuses = is_worth_a_file && memory->memtable_bytes >= budget && unflushed_bytes >= budget / memory->stores;
    engine_refuse_writes(h->engine, refuses);
    if (refuses) host_hurry(h);
    return refuses || (is_worth_a_file && waiting >= budget / 2 && unflushed_bytes >= waiting / memory->stores);
}

void host_memory_init(struct host *h)
{
    env_timer_init(h->loop, &h->memory.trim, on_trim);
    host_follow_grants(h);
}

void host_memory_stop(struct host *h)
{
    env_timer_stop(&h->memory.trim);
    host_balance_memtables(h, 0);
}
