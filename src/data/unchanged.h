/* unchanged.h - tells whether keys have changed since they were read, by callback.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The questions that reach a shard in one loop iteration share one request to each partition. */
#ifndef CAIRN_DATA_UNCHANGED_H
#define CAIRN_DATA_UNCHANGED_H

#include "data/data.h"

struct key_since {
    struct bytes key;
    hlc_t since; /* of the receipt of a strong read whose `after` was not 0 */
};

struct unchanged_question {
    uint32_t table;
    const struct key_since *keys; /* borrowed until done has run */
    size_t count;
    /* The first `unchanged` keys were as they had been read at some moment after the question was asked. The next one has changed,
     * or its partition did not say in time. */
    void (*done)(struct unchanged_question *question, size_t unchanged);
};

/* done runs once, later. The table must have transactions. */
void data_ask_unchanged(struct data *d, struct unchanged_question *question);

#endif
