/* sorter.h - sorts any number of keys and values, in memory or through a temporary file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    an external merge sort for bulk loads. Equal keys are all returned, in any order.
 * Memory:     about memory_bytes: half is being filled while a worker sorts and writes the other half.
 * Threading:  one fiber at a time; calls that take `err` may block it. After an error it can only be freed. */
#ifndef CAIRN_DATA_BULK_SORTER_H
#define CAIRN_DATA_BULK_SORTER_H

#include "data/data.h"

struct sorter;

struct sorter *sorter_new(struct data_session *s, size_t memory_bytes);
void sorter_free(struct sorter *s); /* does not block; NULL is fine */

enum status sorter_add(struct sorter *s, struct bytes key, struct bytes value, struct error *err);
/* Calls `each` for all rows in the order of their keys, until it fails. It may block. Nothing can be added afterwards. */
enum status sorter_drain(struct sorter *s,
                         enum status (*each)(void *ctx, struct bytes key, struct bytes value, struct error *err),
                         void *ctx, struct error *err);

#endif
