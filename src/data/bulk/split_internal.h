/* split_internal.h - the boundaries that give a large load partitions of its own.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_BULK_SPLIT_INTERNAL_H
#define CAIRN_DATA_BULK_SPLIT_INTERNAL_H

#include "data/data_internal.h"

/* At which the table's partitions split; 0: never. */
struct load_bounds {
    uint64_t keys, bytes;
};
struct load_bounds load_bounds_of(struct data *d, uint32_t table);

/* Asks for splits at both keys, unless they are empty, and keeps them from being merged until the release. Does not block. May
 * return NULL, which can be released too. */
struct load_boundaries *load_boundaries_ask(struct data *d, const struct table_ref *table, struct bytes start,
                                            struct bytes end);
void load_boundaries_release(struct load_boundaries *boundaries);

#endif
