/* memory_account.h - the part of a node's memory account that its stores and transactions see.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    each store reports what it holds, and reads what it may hold. node/memory/ sets the grants, and
 *             docs/internals/memory.md explains the whole.
 * Ownership:  the node's. Nothing here is shared between nodes, also where they share a process.
 * Threading:  any thread. Every figure is a moment old, so none may decide what an op does. */
#ifndef CAIRN_STORE_MEMORY_ACCOUNT_H
#define CAIRN_STORE_MEMORY_ACCOUNT_H

#include <stdatomic.h>
#include <stdint.h>

enum memory_pressure {
    PRESSURE_NONE,
    PRESSURE_HIGH,     /* the caches have not yielded enough: buffers are kept small, and write sets spill early */
    PRESSURE_CRITICAL, /* new clients, large scans and long requests are refused */
};

/* By the resident memory alone. */
static inline uint64_t memory_high_mark(uint64_t limit_bytes) { return limit_bytes / 16 * 13; }
static inline uint64_t memory_critical_mark(uint64_t limit_bytes) { return limit_bytes / 8 * 7; }

struct row_cache_account {
    _Atomic uint64_t granted_bytes; /* the node writes this, and the store the rest */
    _Atomic uint64_t used_bytes;
    _Atomic uint64_t needed_bytes; /* the smallest grant with which it would keep all that it has */
    _Atomic uint64_t lookups;      /* so far */
};

struct memory_account {
    uint64_t limit_bytes;               /* 0: there is none */
    _Atomic size_t largest_value_bytes; /* see node/memory/largest_value.h */
    uint16_t stores;
    struct row_cache_account *row_caches; /* by store */
    struct engine_pool *engines;          /* NULL in the simulator, whose engine has no blocks */
    _Atomic uint64_t block_cache_bytes_max;
    _Atomic uint64_t memtable_bytes_max;
    _Atomic uint64_t memtable_bytes;         /* of all stores */
    _Atomic uint64_t waiting_memtable_bytes; /* of the stores that are not flushing */
    _Atomic(enum memory_pressure) pressure;
    _Atomic uint64_t pressure_known_until_ns; /* later, a request measures it: see data/memory_pressure.c */
    _Atomic uint64_t spare_bytes;             /* below the critical mark, when that was measured */
    _Atomic unsigned page_slots;              /* taken, beyond each shard's own: see data/memory_pressure.h */
    _Atomic uint64_t commit_bytes;            /* that large commits have reserved: likewise */
    _Atomic unsigned waiting_commits;
    _Atomic uint64_t refusals; /* of requests, at PRESSURE_CRITICAL */
};

#endif
