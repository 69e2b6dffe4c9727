/* load_report.h - what one shard's stores have been asked for in about the last ten seconds, as the node tells it to the layers below.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. The functions must not block, and borrow their arguments. */
#ifndef CAIRN_DATA_LOAD_REPORT_H
#define CAIRN_DATA_LOAD_REPORT_H

#include "base/bytes.h"

/* These numbers are sent between nodes. */
enum split_outlook { SPLIT_UNKNOWN, SPLIT_HELPS, SPLIT_ONE_KEY, SPLIT_RISING_KEYS };

/* Of a partition or of a key. */
struct reported_load {
    uint32_t rows; /* the table's: see catalog_table_of_rows */
    uint64_t partition;
    struct bytes key;  /* of a partition: where its load is, if that is known */
    uint64_t key_hash; /* of the whole key, which may be longer; 0 for a partition */
    uint64_t reads_per_s, writes_per_s;
    uint64_t load_per_s;    /* in reads, of which a write counts as several */
    unsigned busy_permille; /* the part of the shard's time that the partition takes */
    enum split_outlook split;
};

struct load_visitor {
    void (*shard)(void *ctx, unsigned busy_permille);
    void (*load)(void *ctx,
                 const struct reported_load *load); /* a key comes once for its reads, and once for its writes */
    void *ctx;
};

#endif
