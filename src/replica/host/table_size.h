/* table_size.h - estimates how much of a store's disk a table takes, and how much of that is its past.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    it goes by the indexes of the engine's files, so its cost does not grow with the table. Unflushed rows do not count.
 * Threading:  any worker, until the host is freed. */
#ifndef CAIRN_REPLICA_HOST_TABLE_SIZE_H
#define CAIRN_REPLICA_HOST_TABLE_SIZE_H

#include <stdint.h>

struct host;

struct table_size {
    uint64_t bytes;
    uint64_t history_bytes; /* old rows, logs of changes, and the elements of values that were replaced or deleted */
};
struct table_size host_table_size(const struct host *h, uint32_t rows); /* of catalog_table.rows */

#endif
