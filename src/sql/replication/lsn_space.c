/* lsn_space.c - see lsn_space.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The partition that decides a commit leaves a timestamp free for each change. But other partitions may commit among those, so a
 * commit passes over the LSNs that earlier ones have got. It can't know the later ones. They commit only at a multiple of
 * STREAMED_COMMIT_STEP, so changes never get such a number or the next. The other numbers are called places here, and counted without gaps.
 *
 * No commit takes a place above its timestamp. So whether a place is taken depends only on the commits after that place, and a stream
 * needs to know nothing older than the lowest LSN that it gives. */
#include "sql/replication/lsn_space.h"

#include "base/buf_array.h"
#include "model/txn/txn_versions.h"

enum { COMMIT_LSNS = 2, PLACES_PER_STEP = STREAMED_COMMIT_STEP - COMMIT_LSNS, PASSED_MAX = 4096 };

struct range {
    uint64_t begin, end;
};

static uint64_t places_below(uint64_t lsn)
{
    return lsn / STREAMED_COMMIT_STEP * PLACES_PER_STEP + MAX(lsn % STREAMED_COMMIT_STEP, COMMIT_LSNS) - COMMIT_LSNS;
}

static uint64_t lsn_at(uint64_t place)
{
    return place / PLACES_PER_STEP * STREAMED_COMMIT_STEP + place % PLACES_PER_STEP + COMMIT_LSNS;
}

static size_t count_of(const struct buf *ranges) { return BUF_COUNT(*ranges, struct range); }
static struct range *range_at(const struct buf *ranges, size_t at) { return &BUF_ITEMS(*ranges, struct range)[at]; }
static struct range *last_of(const struct buf *ranges) { return range_at(ranges, count_of(ranges) - 1); }
static void pop(struct buf *ranges) { ranges->n -= sizeof(struct range); }

static void push(struct buf *ranges, uint64_t begin, uint64_t end)
{
    if (begin < end) buf_put(ranges, &(struct range){begin, end}, sizeof(struct range));
}

void lsn_space_deinit(struct lsn_space *space)
{
    buf_deinit(&space->taken);
    buf_deinit(&space->passed);
    buf_deinit(&space->granted);
}

static void forget_beyond_reach(struct lsn_space *space)
{
    uint64_t lowest = places_below(space->ts - MIN(space->ts, LSN_REACH));
    while (space->forgotten < count_of(&space->taken) && range_at(&space->taken, space->forgotten)->end <= lowest)
        space->forgotten++;
    if (space->forgotten <= count_of(&space->taken) / 2) return;
    buf_consume(&space->taken, space->forgotten * sizeof(struct range));
    space->forgotten = 0;
}

/* If the client confirms nothing for long, the last two become one, which only costs restart points. */
static void note_passing(struct lsn_space *space, hlc_t since)
{
    struct buf *passed = &space->passed;
    while (passed->n != 0 && (last_of(passed)->end > since || count_of(passed) == PASSED_MAX)) {
        since = MIN(since, last_of(passed)->begin);
        pop(passed);
    }
    push(passed, since, space->ts);
}

void lsn_space_take(struct lsn_space *space, hlc_t ts, uint64_t count)
{
    ASSERT(space->granted.n == 0);
    if (count == 0) return;
    ASSERT(ts > space->ts);
    space->ts = ts;
    forget_beyond_reach(space);
    uint64_t low = places_below(ts), needed = count - 1;
    bool passes = false;
    while (count_of(&space->taken) > space->forgotten && last_of(&space->taken)->end + needed > low) {
        struct range earlier = *last_of(&space->taken);
        push(&space->granted, earlier.end, low);
        needed -= low - MIN(low, earlier.end);
        low = MIN(low, earlier.begin);
        pop(&space->taken);
        passes = true;
    }
    push(&space->granted, low - needed, low);
    push(&space->taken, low - needed, places_below(ts + COMMIT_LSNS));
    if (passes) note_passing(space, lsn_at(low - needed) - 1);
}

uint64_t lsn_space_next(struct lsn_space *space)
{
    if (space->granted.n == 0) return space->ts + 1;
    struct range *lowest = last_of(&space->granted);
    uint64_t lsn = lsn_at(lowest->begin++);
    if (lowest->begin == lowest->end) pop(&space->granted);
    ASSERT(lsn < space->ts);
    return lsn;
}

hlc_t lsn_space_restart_point(const struct lsn_space *space, hlc_t time)
{
    for (size_t i = 0; i < count_of(&space->passed) && range_at(&space->passed, i)->begin < time; i++)
        if (time < range_at(&space->passed, i)->end) return range_at(&space->passed, i)->begin;
    return time;
}

void lsn_space_forget(struct lsn_space *space, hlc_t time)
{
    size_t count = 0;
    while (count < count_of(&space->passed) && range_at(&space->passed, count)->end <= time) count++;
    if (count != 0) buf_consume(&space->passed, count * sizeof(struct range));
}
