/* kept_memory.c - see kept_memory.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The pools form a tree:   the node ──► a project ──────────────────────────────► its clients
 *                                   └─► all branches of a project ──► a branch ──► its clients
 *
 * Each pool follows the rule that account.c has for connections: it may hold four times what its parent still has room for. A client
 * may hold as much as its pool still has room for. So whoever holds most is refused first, and always leaves something to the others.
 *
 * A pool can exceed its limit, as small amounts are not refused, and shards decide at the same time. It passes on to its parent only what
 * is within the limit, so that the excess costs other projects nothing. */
#include "data/kept_memory.h"

#include <stdatomic.h>

#include "data/account_internal.h"
#include "data/data_internal.h"

enum { PART_OF_MEMORY = 3, HELD_PER_FREE_BYTE = 4, SMALLER_WHEN_OVERDRAWN = 8 };
#define UNLIMITED_BYTES (SIZE_MAX / 16) /* small enough to be multiplied */

static size_t less(size_t a, size_t b) { return a - MIN(a, b); }

size_t kept_memory_limit(size_t memory_limit_bytes)
{
    return memory_limit_bytes != 0 ? memory_limit_bytes / PART_OF_MEMORY : UNLIMITED_BYTES;
}

void kept_pool_init(struct kept_pool *pool, struct kept_pool *parent)
{
    pool->parent = parent;
    pool->bytes_max = parent->bytes_max / (HELD_PER_FREE_BYTE + 1) * HELD_PER_FREE_BYTE;
}

static struct kept_pool *pool_of(const struct data *d)
{
    return &CONTAINER_OF(d->account, struct counted_account, account)->kept;
}

/* Another shard's addition may not have reached the parent when this one gives it back. So a count can be negative for a moment. */
static size_t at_least_zero(size_t bytes) { return bytes <= SIZE_MAX / 2 ? bytes : 0; }

void kept_memory_add(struct data *d, size_t bytes)
{
    atomic_fetch_add(&d->shard->accounts->node->kept_bytes, bytes);
    for (struct kept_pool *pool = pool_of(d); pool != NULL && bytes != 0; pool = pool->parent) {
        size_t before = atomic_fetch_add(&pool->bytes, bytes);
        bytes = MIN(at_least_zero(before + bytes), pool->bytes_max) - MIN(at_least_zero(before), pool->bytes_max);
    }
}

/* Below the node, the greatest x for which: bytes + x <= HELD_PER_FREE_BYTE * (the parent's room - x). */
static size_t room_of(const struct kept_pool *pool)
{
    size_t bytes = at_least_zero(pool->bytes);
    if (pool->parent == NULL) return less(pool->bytes_max, bytes);
    return less(HELD_PER_FREE_BYTE * room_of(pool->parent), bytes) / (HELD_PER_FREE_BYTE + 1);
}

size_t kept_memory_room(const struct data *d) { return room_of(pool_of(d)); }

bool kept_memory_admits(const struct data *d, size_t held, size_t more)
{
    return held + more <= less(kept_memory_room(d), more);
}

/* Thousands of clients with a small amount each must not fill the node either. */
bool kept_memory_is_small(const struct data *d, size_t bytes, size_t small_bytes)
{
    if (bytes <= small_bytes / SMALLER_WHEN_OVERDRAWN) return true;
    const struct kept_pool *pool = pool_of(d);
    return bytes <= small_bytes && pool->bytes <= pool->bytes_max + pool->bytes_max / 4;
}

size_t kept_memory_used(const struct data *d) { return d->shard->accounts->node->kept_bytes; }
