/* memory_plan.c - see memory_plan.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/memory/memory_plan.h"

#include "base/bytes.h"
#include "base/status.h"
#include "env/env.h"

#define GUARANTEED_PART     8  /* of a total: divided equally, whatever the caches need */
#define SQUEEZED_PART       8  /* of the limit: with less room for the caches, the pressure is high */
#define LEAST_PART          32 /* of the limit: the caches together, and each kind of work, may always have this */

/* A plan lasts until the process could have reached PRESSURE_CRITICAL, if each shard touched new pages as fast as it can. */
#define GROWTH_BYTES_PER_MS (UINT64_C(1) << 20)
#define GROWING_SHARDS_MAX  8u
#define PLAN_MS_MIN         UINT64_C(10)

static uint64_t cache_mark(uint64_t limit) { return limit / 4 * 3; }

static uint64_t less(uint64_t a, uint64_t b) { return a - MIN(a, b); }

const char *memory_use_name(enum memory_use use)
{
    static const char *const names[MEMORY_USES] = {"rows",    "blocks",   "columns",      "memtables",
                                                   "plans",   "sessions", "operators",    "values",
                                                   "clients", "results",  "write_results"};
    return names[use];
}

/* ---- dividing a total ---- */

enum ceiling { CEILING_WANTED, CEILING_CAP };

static uint64_t lacking(const struct cache_claim *c, enum ceiling ceiling, uint64_t guaranteed)
{
    uint64_t wanted = c->needed_bytes + c->needed_bytes / 4 + guaranteed;
    return less(ceiling == CEILING_CAP ? c->cap_bytes : MIN(wanted, c->cap_bytes), c->granted_bytes);
}

/* Weighted max-min fairness: hands out `left` by weight, and again what those could not take that reached their ceiling. Returns the
 * rest. Each round but the last fills at least one claim. */
static uint64_t fill(uint64_t left, struct cache_claim *claims, size_t count, enum ceiling ceiling, uint64_t guaranteed)
{
    for (bool filled_one = true; filled_one;) {
        uint64_t weights = 0, offered = left;
        for (size_t i = 0; i < count; i++)
            if (lacking(&claims[i], ceiling, guaranteed) != 0) weights += claims[i].weight;
        filled_one = false;
        for (size_t i = 0; weights != 0 && i < count; i++) {
            uint64_t lacks = lacking(&claims[i], ceiling, guaranteed);
            if (lacks == 0) continue;
            uint64_t part = (uint64_t)((double)offered * ((double)claims[i].weight / (double)weights));
            part = MIN(MIN(part, left), lacks);
            claims[i].granted_bytes += part;
            left -= part;
            filled_one = filled_one || part == lacks;
        }
    }
    return left;
}

void memory_divide(uint64_t total_bytes, struct cache_claim *claims, size_t count)
{
    ASSERT(count != 0);
    uint64_t guaranteed = MAX(total_bytes / GUARANTEED_PART / count, 1), caps = 0, left = total_bytes;
    for (size_t i = 0; i < count; i++) caps += claims[i].cap_bytes;
    for (size_t i = 0; i < count; i++) {
        ASSERT(claims[i].weight != 0 && claims[i].cap_bytes != 0);
        claims[i].granted_bytes = caps <= total_bytes ? claims[i].cap_bytes : MIN(guaranteed, claims[i].cap_bytes);
        left = less(left, claims[i].granted_bytes);
    }
    left = fill(left, claims, count, CEILING_WANTED, guaranteed);
    fill(left, claims, count, CEILING_CAP, guaranteed);
}

/* ---- the plan ---- */

static void plan_caches(const struct memory_state *state, uint64_t total_bytes, uint64_t *granted)
{
    const uint64_t *used = state->used_bytes, *cap = state->cap_bytes;
    struct cache_claim stores_and_columns[] = {
        {state->needed_row_bytes + used[USE_BLOCKS], state->rows_and_blocks_bytes, .weight = 2},
        {used[USE_COLUMNS], cap[USE_COLUMNS], .weight = 1}};
    struct cache_claim rows_and_blocks[] = {{state->needed_row_bytes, cap[USE_ROWS], .weight = 1},
                                            {used[USE_BLOCKS], cap[USE_BLOCKS], .weight = 1}};
    memory_divide(total_bytes, stores_and_columns, ARRAY_COUNT(stores_and_columns));
    memory_divide(stores_and_columns[0].granted_bytes, rows_and_blocks, ARRAY_COUNT(rows_and_blocks));
    granted[USE_ROWS] = rows_and_blocks[0].granted_bytes;
    granted[USE_BLOCKS] = rows_and_blocks[1].granted_bytes;
    granted[USE_COLUMNS] = stores_and_columns[1].granted_bytes;
}

/* What a holder may have if it alone takes the process to the mark, or brings it back there. */
static uint64_t room_for(uint64_t used, uint64_t resident, uint64_t mark, uint64_t limit)
{
    return MAX(less(used + mark, resident), limit / LEAST_PART);
}

/* Work that can spill does so before the caches are gone, as every request would pay for that. */
static enum memory_pressure judge_pressure(uint64_t resident, uint64_t cached, uint64_t limit)
{
    if (resident > memory_critical_mark(limit)) return PRESSURE_CRITICAL;
    bool squeezes_caches = less(resident, cached) + limit / SQUEEZED_PART > cache_mark(limit);
    return squeezes_caches || resident > memory_high_mark(limit) ? PRESSURE_HIGH : PRESSURE_NONE;
}

void memory_plan(const struct memory_state *state, struct memory_plan *out)
{
    const uint64_t *used = state->used_bytes, limit = state->limit_bytes;
    uint64_t counted = 0;
    for (size_t use = 0; use < MEMORY_USES; use++) counted += used[use];
    uint64_t resident = state->resident_bytes != 0 ? state->resident_bytes : counted;
    *out = (struct memory_plan){.other_bytes = less(resident, counted), .lasts_ns = UINT64_MAX};
    memcpy(out->granted_bytes, state->cap_bytes, sizeof out->granted_bytes);
    if (limit == 0) {
        plan_caches(state, UINT64_MAX, out->granted_bytes);
        return;
    }
    uint64_t cached = used[USE_ROWS] + used[USE_BLOCKS] + used[USE_COLUMNS];
    plan_caches(state, room_for(cached, resident, cache_mark(limit), limit), out->granted_bytes);
    /* Each kind of work is offered all the room that is left. The plan ends before they could have used it up together. */
    for (size_t use = USE_OPERATORS; use < MEMORY_USES; use++)
        out->granted_bytes[use] = MIN(state->cap_bytes[use],
                                      room_for(used[use], resident, memory_critical_mark(limit), limit));
    out->pressure = judge_pressure(resident, cached, limit);
    if (out->pressure != PRESSURE_NONE) out->granted_bytes[USE_MEMTABLES] /= 2;
    out->spare_bytes = less(memory_critical_mark(limit), resident);
    uint64_t growth_per_ms = GROWTH_BYTES_PER_MS * MIN(state->shards, GROWING_SHARDS_MAX);
    out->lasts_ns = MAX(out->spare_bytes / growth_per_ms, PLAN_MS_MIN) * NS_PER_MS;
}

/* Freed pages count as resident until they are returned. Near the limit they would push out caches, and be refused to work. */
uint64_t memory_freed_bytes_max(uint64_t limit_bytes, uint64_t resident_bytes)
{
    if (limit_bytes == 0 || resident_bytes <= limit_bytes / 2) return UINT64_MAX;
    return limit_bytes / (resident_bytes <= cache_mark(limit_bytes) ? 16 : 256);
}

/* The client's node holds a row up to eight times, if it has a replica too. The other third of the room is for memtables, and for what
 * the caches and the allocator have yet to give up. The smallest limit still has room for a document of MongoDB. */
size_t memory_largest_value(uint64_t limit_bytes)
{
    enum { IDLE_NODE_BYTES = 64 << 20, COPIES = 12, LEAST_BYTES = 16 << 20, FRAMING_BYTES = 128 << 10 };
    if (limit_bytes == 0) return SIZE_MAX;
    return MAX(less(limit_bytes, IDLE_NODE_BYTES) / COPIES, LEAST_BYTES) + FRAMING_BYTES;
}
