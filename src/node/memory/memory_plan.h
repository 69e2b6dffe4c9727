/* memory_plan.h - decides how a node's memory is divided. Pure.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    from what the process holds now, it gives each cache and each kind of work its grant: the bytes that it may hold until
 *             the next plan. What has no budget of its own shows in the resident memory, and so takes room from the others.
 *
 *               resident memory   what happens
 *               3/4 of the limit  the caches stop growing, and above it they shrink
 *               13/16             PRESSURE_HIGH; also once the caches have room for less than 1/8
 *               7/8               the grants of work stop growing; PRESSURE_CRITICAL
 *
 *             The last eighth is for what grows between two plans, and for the kernel.
 * Invariants: no grant is 0, or above its cap. Rows and blocks together stay within rows_and_blocks_bytes. */
#ifndef CAIRN_NODE_MEMORY_MEMORY_PLAN_H
#define CAIRN_NODE_MEMORY_MEMORY_PLAN_H

#include <stddef.h>

#include "store/memory_account.h"

enum memory_use {
    USE_ROWS, /* the caches */
    USE_BLOCKS,
    USE_COLUMNS,
    USE_MEMTABLES,
    USE_PLANS, /* data/plan_cache.h and data/kept_memory.h, whose grants are always their caps */
    USE_SESSIONS,
    USE_OPERATORS, /* work: the two parts of struct query_budget, … */
    USE_VALUES,
    USE_CLIENTS, /* … connections, and the two quotas of large results */
    USE_RESULTS,
    USE_WRITE_RESULTS,
    MEMORY_USES
};
const char *memory_use_name(enum memory_use use);

struct memory_state {
    uint64_t limit_bytes;    /* 0: there is none */
    uint64_t resident_bytes; /* 0: unknown, and only what is counted here matters */
    uint64_t rows_and_blocks_bytes;
    uint64_t cap_bytes[MEMORY_USES], used_bytes[MEMORY_USES];
    uint64_t needed_row_bytes; /* the sum of row_cache_account.needed_bytes */
    unsigned shards;
};

struct memory_plan {
    uint64_t granted_bytes[MEMORY_USES];
    uint64_t other_bytes; /* resident, but in no budget */
    uint64_t spare_bytes; /* until the pressure is critical */
    enum memory_pressure pressure;
    uint64_t lasts_ns; /* the next plan is due after so long; UINT64_MAX without a limit */
};

void memory_plan(const struct memory_state *state, struct memory_plan *out);
/* How much freed memory the allocator may keep. UINT64_MAX: any amount, so nobody need look. */
uint64_t memory_freed_bytes_max(uint64_t limit_bytes, uint64_t resident_bytes);

/* The largest row or command that a node with this limit has room for. SIZE_MAX if there is no limit. */
size_t memory_largest_value(uint64_t limit_bytes);

/* One of several caches that share a total. */
struct cache_claim {
    uint64_t needed_bytes, cap_bytes;
    uint64_t weight;        /* not 0 */
    uint64_t granted_bytes; /* the result */
};
/* Each gets a small part in any case, and then what it needs and room to grow, as far as its weight goes. The rest is divided by
 * weight too. So a cache may have nearly all while the others are empty or idle, and yields when they fill. */
void memory_divide(uint64_t total_bytes, struct cache_claim *claims, size_t count);

#endif
