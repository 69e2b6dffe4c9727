/* committed_ranges.c - see committed_ranges.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/committed_ranges.h"

#include "base/buf_array.h"

static size_t count_of(const struct committed_ranges *ranges) { return BUF_COUNT(ranges->all, struct committed_range); }

static struct committed_range *range_at(const struct committed_ranges *ranges, size_t position)
{
    return &BUF_ITEMS(ranges->all, struct committed_range)[position];
}

static void forget(struct committed_ranges *ranges, size_t position)
{
    struct committed_range *range = range_at(ranges, position);
    buf_deinit(&range->lo);
    buf_deinit(&range->hi);
    memmove(range, range + 1, (count_of(ranges) - position - 1) * sizeof *range);
    ranges->all.n -= sizeof *range;
}

void committed_ranges_deinit(struct committed_ranges *ranges)
{
    while (count_of(ranges) != 0) forget(ranges, count_of(ranges) - 1);
    buf_deinit(&ranges->all);
}

void committed_ranges_add(struct committed_ranges *ranges, struct bytes lo, struct bytes hi, hlc_t commit_ts,
                          uint64_t now_ns)
{
    struct committed_range added = {.commit_ts = commit_ts, .noted_ns = now_ns};
    ASSERT(commit_ts != 0);
    for (size_t i = count_of(ranges); i-- != 0;) {
        const struct committed_range *known = range_at(ranges, i);
        if (!bytes_equal(buf_view(&known->lo), lo) || !bytes_equal(buf_view(&known->hi), hi)) continue;
        added.commit_ts = MAX(added.commit_ts, known->commit_ts);
        forget(ranges, i);
    }
    if (count_of(ranges) == COMMITTED_RANGES_MAX) forget(ranges, 0);
    buf_put_bytes(&added.lo, lo);
    buf_put_bytes(&added.hi, hi);
    buf_put(&ranges->all, &added, sizeof added);
    ranges->latest = MAX(ranges->latest, commit_ts);
}

void committed_ranges_expire(struct committed_ranges *ranges, uint64_t now_ns)
{
    while (count_of(ranges) != 0 && range_at(ranges, 0)->noted_ns + COMMITTED_RANGE_NS <= now_ns) forget(ranges, 0);
}

const struct committed_range *committed_ranges_find(const struct committed_ranges *ranges, struct bytes key,
                                                    hlc_t since)
{
    for (size_t i = since < ranges->latest ? count_of(ranges) : 0; i-- != 0;) {
        const struct committed_range *range = range_at(ranges, i);
        if (range->commit_ts > since && bytes_compare(buf_view(&range->lo), key) <= 0 &&
            (range->hi.n == 0 || bytes_compare(key, buf_view(&range->hi)) < 0))
            return range;
    }
    return NULL;
}
