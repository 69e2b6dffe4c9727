/* range_copy.h - copies the rows that an internal table had at some moment into another, several ranges at a time.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    one scan keeps one thread of one node busy. So a large copy divides its range as it goes, and needs no statistics.
 * Memory:     about load.memory_bytes for all ranges together.
 * Threading:  a fiber. The filter runs in other fibers of the same shard.
 * Errors:     as in bulk.h. */
#ifndef CAIRN_DATA_BULK_RANGE_COPY_H
#define CAIRN_DATA_BULK_RANGE_COPY_H

#include "data/bulk/bulk.h"

struct range_copy {
    uint32_t from;
    hlc_t moment; /* the caller keeps the history since then */
    struct data_bulk_options load;
    struct data_range range; /* all zero: the whole table */
    /* May be NULL. To leave the row out, it puts a later key into `resume`; the rows before that key are left out too. */
    enum status (*filter)(void *ctx, const struct data_row *row, struct buf *resume, struct error *err);
    void *ctx;
    struct bytes ordered_below; /* the filter sees the keys below this in their order, and before all others */
};

/* A filter whose ctx is a struct buf of struct data_range. They ascend, do not overlap, and each has an end. */
enum status range_copy_only_listed(void *ctx, const struct data_row *row, struct buf *resume, struct error *err);

/* It has the rights of `s`, and ends early if `caller` is cancelled. Nothing of it runs after it has returned. */
enum status data_copy_rows(struct data_session *s, const struct range_copy *copy, struct data_session *caller,
                           struct error *err);

#endif
