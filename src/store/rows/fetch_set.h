/* fetch_set.h - rows that one request or entry needs: they are fetched together, and pinned in the row cache until it has run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the one way in which a worker's read gets into the row cache. A key is read by a look-up, which uses the engine's
 *            Bloom filters and fills its block cache. A range is read only into the engine's caches. Sets that need the same key share
 *            a read, and the sets of a lane take turns, so a small one does not wait for a large one.
 * Guarantee: a fetch never replaces what was written, deleted or forgotten while it ran. So a set changes only how long reads take.
 * Bound:     pins keep up to a quarter of the cache for large sets, and three eighths for all. Beyond that a set *overflows*: its rows
 *            are still fetched, but may be evicted.
 * Ownership: the caller frees a set, at any time, also after rows_free. After either, `done` does not run.
 * Threading: the store's shard. A row_names is plain data, which a worker may fill. */
#ifndef CAIRN_STORE_FETCH_SET_H
#define CAIRN_STORE_FETCH_SET_H

#include "store/read_pool.h"

struct rows;
struct fetch_set;

#define ROW_NAMES_MAX       32768u
#define ROW_NAMES_BYTES_MAX (4u << 20)

struct row_names {
    struct buf encoded;
    uint32_t count, ranges; /* the count includes the ranges */
};

/* Both return false, and add nothing, if the list is full. */
bool row_names_add(struct row_names *names, struct bytes key);
/* About bytes_max of the rows of [lo, hi) are read, from hi down if `reverse`. */
bool row_names_add_range(struct row_names *names, struct bytes lo, struct bytes hi, bool reverse, uint64_t bytes_max);
/* A range that is expected to have few rows. It is read up to rows_max of them. */
bool row_names_add_run(struct row_names *names, struct bytes lo, struct bytes hi, uint32_t rows_max);
void row_names_deinit(struct row_names *names); /* leaves it empty */

/* The lane is LANE_REQUESTS, LANE_APPLY or LANE_BULK. A set that is given many names moves to the last by itself. */
struct fetch_set *fetch_set_new(struct rows *r, enum read_lane lane, void (*done)(void *ctx), void *ctx);
/* `done` runs later, once all that has been added so far is fetched. The list may be empty. */
void fetch_set_add(struct fetch_set *set, const struct row_names *names);
void fetch_set_free(struct fetch_set *set); /* NULL is fine */
bool fetch_set_overflowed(const struct fetch_set *set);
bool fetch_set_has_long_run(const struct fetch_set *set); /* one of its runs was not read to its end */
/* As rows_fetch, for several: a set that is freed after `done`. */
enum status rows_fetch_all(struct rows *r, const struct row_names *names, void (*done)(void *ctx), void *ctx);

/* Appends the present state of those of its rows that are in the cache, for a worker: key lp, is present u8, value lp. It stops after
 * a few MiB, and the set has then overflowed. */
void fetch_set_copy_rows(struct fetch_set *set, struct buf *out);

/* Whether sets have named so many rows that fetching more ahead of need would evict what was fetched. */
bool rows_fetches_are_ahead(const struct rows *r);
/* Whether a worker would find the row without waiting for the disk. It may read the kernel's page cache, so ask for few. */
bool rows_engine_has_at_hand(struct rows *r, struct bytes key);

#endif
