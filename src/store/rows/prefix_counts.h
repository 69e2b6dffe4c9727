/* prefix_counts.h - tells for most ranges of ordered tables that the row cache has none of their rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the cache's rows are in no order, and a look-up among them waits for memory. But it has no history, and no entry of an index
 *            that is only scanned. So it counts its rows by two prefixes: their space, and their group (tails.h). Prefixes share
 *            counters, so only zero is certain. The rows of hashed tables have too many prefixes, and are not counted.
 * Threading: one thread. All zero is empty. */
#ifndef CAIRN_STORE_ROWS_PREFIX_COUNTS_H
#define CAIRN_STORE_ROWS_PREFIX_COUNTS_H

#include "store/rows/history.h"
#include "store/rows/tails.h"

enum { PREFIX_COUNTER_BITS = 12 };

struct prefix_counts {
    uint32_t rows[1 << PREFIX_COUNTER_BITS];
};

/* Its slot is the last one: see table/place.h. */
static inline bool prefix_is_counted(struct bytes key) { return key.n >= HISTORY_KEY_MIN && key.p[4] == 0x40; }

/* Of the longer prefix that the key has. */
static inline size_t prefix_counter_of(struct bytes key)
{
    constexpr uint64_t golden_ratio = 0x9e3779b97f4a7c15;
    uint64_t hash = ((uint64_t)get_be32(key.p) << 32 | get_be32(key.p + HISTORY_KEY_MIN - 4)) * golden_ratio;
    if (key.n >= TAIL_GROUP_BYTES) hash = (hash ^ get_be64(key.p + TAIL_GROUP_BYTES - 8)) * golden_ratio;
    return hash >> (64 - PREFIX_COUNTER_BITS);
}

static inline void prefix_counts_add(struct prefix_counts *c, struct bytes key, int change)
{
    if (!prefix_is_counted(key)) return;
    c->rows[prefix_counter_of(bytes_of(key.p, HISTORY_KEY_MIN))] += (uint32_t)change;
    if (key.n >= TAIL_GROUP_BYTES) c->rows[prefix_counter_of(key)] += (uint32_t)change;
}

/* False: no row begins with these bytes. */
static inline bool prefix_counts_may_have(const struct prefix_counts *c, struct bytes prefix)
{
    return !prefix_is_counted(prefix) || c->rows[prefix_counter_of(prefix)] != 0;
}

/* False: no row lies in [lo, hi). An empty hi has no end. */
static inline bool prefix_counts_may_have_range(const struct prefix_counts *c, struct bytes lo, struct bytes hi)
{
    size_t common = 0;
    while (common < MIN(lo.n, hi.n) && lo.p[common] == hi.p[common]) common++;
    return prefix_counts_may_have(c, bytes_of(lo.p, common));
}

#endif
