/* request_work.h - what a request has read and spilled, in the units of pg_stat_statements.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   Cairn has no pages, so a block is 8 kB of what a scan was given, rounded up for each batch. It is a hit if the batch
 *            came at once, and a read if the request had to wait for a disk or for another node.
 * Threading: values only. */
#ifndef CAIRN_DATA_REQUEST_WORK_H
#define CAIRN_DATA_REQUEST_WORK_H

#include <stddef.h>
#include <stdint.h>

enum { WORK_BLOCK_BYTES = 8192 };

/* The order is that of the counts in messages between nodes. */
enum work_count {
    WORK_ROWS_READ, /* rows and index entries, before any filter */
    WORK_BLOCKS_HIT,
    WORK_BLOCKS_READ,
    WORK_READ_NS, /* the waits for those */
    WORK_SPILLED_BYTES,
    WORK_UNSPILLED_BYTES, /* read back from temporary files */
    WORK_COUNTS
};

struct request_work {
    uint64_t of[WORK_COUNTS];
};

/* Adds what has been counted between two looks at the same counters. */
static inline void request_work_add(struct request_work *sum, struct request_work before, struct request_work after)
{
    for (size_t i = 0; i < WORK_COUNTS; i++) sum->of[i] += after.of[i] - before.of[i];
}

#endif
