/* read_ahead.h - where reads keep missing the row cache, caches the rows that follow theirs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   speed alone. It leaves cached ranges as a scan would, and those then also answer reads of single rows.
 * Bound:     a step reads about 128 KiB, waits for no disk, and uses only memory that is free. An idle store also has one
 *            fetch under way.
 * Threading: the store's shard. */
#ifndef CAIRN_STORE_ROWS_READ_AHEAD_H
#define CAIRN_STORE_ROWS_READ_AHEAD_H

#include "store/rows/rows.h"

/* Only the misses between these two calls count. True: the read has missed, so call read_ahead_after_miss. */
void read_ahead_begin_read(struct rows *r);
bool read_ahead_end_read(struct rows *r);
/* Reads on from that read's first miss, if it lies in [lo, hi): a step now if one is due, and more while the store is idle. True: it
 * took a step now, which may evict clean rows. The range must be free to scan until it is deleted or forgotten. */
bool read_ahead_after_miss(struct rows *r, struct bytes lo, struct bytes hi);

#endif
