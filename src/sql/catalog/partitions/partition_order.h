/* partition_order.h - whether the partitions of a table with PARTITION BY can give their rows in the order of an index.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_PARTITION_ORDER_H
#define CAIRN_SQL_CATALOG_PARTITIONS_PARTITION_ORDER_H

#include "sql/catalog/partitions/partitions.h"

/* A scan of a parent's index in which so many leading keys have one value. */
struct partitioned_index {
    const struct relation *parent;
    const struct index *index;
    size_t constant_keys;
};

/* Whether the ranges of its partitions follow each other in that order. Only a default partition must then be merged in. */
bool partitions_follow_order(struct partitioned_index scan);
/* Whether a partition's entries are sorted as the parent's would be. */
bool partition_has_order(const struct relation *parent, const struct index *index, const struct relation *partition);
/* Whether all have that order, at all levels, and few enough of them must be read side by side. Pruning is expected to
 * leave `kept_fraction` of them. */
bool partitions_can_merge(struct sql_names *names, struct partitioned_index scan, double kept_fraction);

#endif
