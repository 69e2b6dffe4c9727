/* range_cache.h - ranges of keys of which all rows are in memory, in order. Only the row cache uses it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a short scan costs little but the engine's iterator that it builds. A scan leaves the stretch that it has covered
 *             here, and writes keep that up to date, so the next scan of it builds none.
 * Contract:   the owner reports every change of a row: by range_cache_write, or else by range_cache_forget.
 * Bound:      bytes_max; the ranges that were read longest ago go first. A range with a large row is not kept.
 * Threading:  one thread; but others may peek inside the latch, which every change of a span closes. */
#ifndef CAIRN_STORE_RANGE_CACHE_H
#define CAIRN_STORE_RANGE_CACHE_H

#include "base/bytes.h"
#include "base/status.h"

struct latch;
struct range_cache;

/* From lo up to but not including hi. In range_cache_forget an empty hi has no end; other such ranges are not cached. */
struct key_range {
    struct bytes lo, hi;
};

struct range_cache *range_cache_new(uint64_t bytes_max);
void range_cache_free(struct range_cache *c);
void range_cache_set_limit(struct range_cache *c, uint64_t bytes_max); /* drops all that is above it */
uint64_t range_cache_bytes(const struct range_cache *c);
uint64_t range_cache_idle_bytes(const struct range_cache *c); /* of those: see range_cache_age */

void range_cache_write(struct range_cache *c, struct bytes key, const struct bytes *value); /* NULL: it is deleted */
void range_cache_forget(struct range_cache *c, struct key_range range);
void range_cache_forget_row(struct range_cache *c, struct bytes key);

/* Calls each with the rows at the start of the range (in reverse, at its end) for as long as they are cached. True: the scan is
 * over, as each has returned false or no key is left. Otherwise *range is the rest, which may be borrowed from the cache until
 * range_cache_fill_end. Call that in any case, after range_cache_fill_row for each row of the rest that was read. */
bool range_cache_scan(struct range_cache *c, struct key_range *range, bool reverse,
                      bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx);
void range_cache_fill_row(struct range_cache *c, struct bytes key, struct bytes value);
/* Whether to read a further row although the scan's caller has had enough. */
bool range_cache_reads_ahead(struct range_cache *c);
void range_cache_fill_end(struct range_cache *c, bool range_has_no_more);

bool range_cache_takes_row(struct bytes key, struct bytes value); /* false: it is too large */
/* ST_NOT_READY: the key is in no cached range. ST_NOT_FOUND: it is, and has no row. The value is borrowed until the cache changes. */
enum status range_cache_get(struct range_cache *c, struct bytes key, struct bytes *out);
/* Finds a part of the range that begins with its first key that is not cached, and has at most so many bytes of cached rows. False if
 * there is none. If there is none nearby, the part is empty and lies where the search has stopped. Its bounds are borrowed from the range or the cache. */
bool range_cache_find_gaps(const struct range_cache *c, struct key_range range, size_t cached_bytes_max,
                           struct key_range *out);

void range_cache_share(struct range_cache *c, struct latch *latch);
struct range_peek {
    struct key_range range;
    bool reverse;
    bool (*each)(void *ctx, struct bytes key, struct bytes value);
    void *ctx;
    void (*unmarked)(void *unmarked_ctx, uint64_t span); /* it reads a span that the owner should mark */
    void *unmarked_ctx;
};
/* As range_cache_scan, but it changes nothing, and no fill follows. */
bool range_cache_peek(const struct range_cache *c, struct range_peek peek);
/* As range_cache_get, but it changes nothing. *out_unmarked is a span that the owner should mark, or 0. */
enum status range_cache_peek_row(const struct range_cache *c, struct bytes key, struct bytes *out,
                                 uint64_t *out_unmarked);
/* The span counts as read when it is next about to be dropped. It may be gone already. */
void range_cache_mark_peeked(struct range_cache *c, uint64_t span);

/* Begins a new period, in which the ranges that nobody has read in the last few are idle: a write drops such a range. True: more
 * are due, so call it again soon with same_period. */
bool range_cache_age(struct range_cache *c, bool same_period);
bool range_cache_drop_idle(struct range_cache *c); /* some of them. True: more are left */

#endif
