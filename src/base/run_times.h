/* run_times.h - a histogram of how long something has run, fine enough for percentiles. It is pure.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Buckets 0 to 3 are the first four microseconds. From there each doubling has four buckets of equal width, so bucket b
 * begins at (4 + b % 4) << (b / 4 - 1) microseconds. The last has no end. */
#ifndef CAIRN_BASE_RUN_TIMES_H
#define CAIRN_BASE_RUN_TIMES_H

#include "base/bytes.h"

enum { RUN_TIME_BUCKETS = 128 };

/* Zero is empty. */
struct run_times {
    uint64_t calls, rows, total_ns, max_ns;
    uint32_t buckets[RUN_TIME_BUCKETS]; /* a count stays at the maximum */
};

/* A later part of a call adds to the total, but to no bucket. */
void run_times_count(struct run_times *times, bool is_call, uint64_t took_ns);
void run_times_encode(const struct run_times *times, struct buf *out);
void run_times_add_encoded(struct run_times *times, struct reader *in); /* malformed bytes fail the reader */

#endif
