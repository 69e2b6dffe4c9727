/* batch_sort.h - sorts a load's keys and values in batches, on a worker.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    if there is more than one batch, each becomes a run of data/sorter.h. Equal keys are all returned, in any order.
 * Memory:     about memory_bytes: half is being filled while a worker sorts and writes the other half.
 * Threading:  one fiber at a time; calls that take `err` may block it. After an error it can only be freed. */
#ifndef CAIRN_DATA_BULK_BATCH_SORT_H
#define CAIRN_DATA_BULK_BATCH_SORT_H

#include "data/data.h"

struct batch_sort;

struct batch_sort *batch_sort_new(struct data_session *s, size_t memory_bytes);
void batch_sort_free(struct batch_sort *s); /* does not block; NULL is fine */

enum status batch_sort_add(struct batch_sort *s, struct bytes key, struct bytes value, struct error *err);
/* Calls `each` for all rows in the order of their keys, until it fails. It may block. Nothing can be added afterwards. */
enum status batch_sort_drain(struct batch_sort *s,
                             enum status (*each)(void *ctx, struct bytes key, struct bytes value, struct error *err),
                             void *ctx, struct error *err);

#endif
