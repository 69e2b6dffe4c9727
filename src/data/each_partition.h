/* each_partition.h - calls all partitions of an interval at once, whatever splits are under way.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   calls that leave together share a frame to each node, and so do their replies and their entries in Raft. A loop that
 *            waits for one partition after the other gets none of that.
 * Threading: the session's fiber. */
#ifndef CAIRN_DATA_EACH_PARTITION_H
#define CAIRN_DATA_EACH_PARTITION_H

#include "data/data_internal.h"

struct partition_calls {
    const struct table_ref *table;
    struct point lo, hi;
    void (*build)(void *ctx, const struct txn_address *to, struct call *out);
    /* Raises *done_to to the end of what the call has covered. The rest is called again. Neither of these two may block. */
    enum status (*take)(void *ctx, const struct call *call, struct point *done_to, struct error *err);
    void *ctx;
};

/* Ends with the first error of `take`. */
enum status partition_calls_run(struct data_session *s, const struct partition_calls *each, struct error *err);

#endif
