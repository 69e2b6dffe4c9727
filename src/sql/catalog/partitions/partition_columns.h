/* partition_columns.h - a partition whose columns are in another order than its parent's.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    ATTACH PARTITION matches columns by name. What is asked of a parent, and what it answers, is in the parent's order, so
 *             positions and rows are translated where they enter or leave such a partition. For any other table these calls
 *             change nothing.
 * Invariants: only a partition without partitions can be reordered, so all tables above it have one order.
 * Threading:  one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_PARTITION_COLUMNS_H
#define CAIRN_SQL_CATALOG_PARTITIONS_PARTITION_COLUMNS_H

#include "sql/catalog/partitions/partitions.h"

static inline bool partition_is_reordered(const struct relation *table)
{
    return table->partitioning != NULL && table->partitioning->column_order_count != 0;
}
bool has_reordered_partitions(struct sql_names *names, const struct relation *table); /* at any level */

/* For a table that is being attached, and has each of the parent's columns. */
void partition_set_order(struct relation *partition, const struct relation *parent);

/* Where the partition has the parent's column. A negative position, as of an expression, stays. */
int partition_column(const struct relation *partition, int in_parent);
const int *partition_columns(struct arena *arena, const struct relation *partition); /* that, for each column */

/* These give their argument if it is NULL or needs no change. A copy of a row has no stamp. */
const struct value *row_for_partition(struct arena *arena, const struct relation *partition, const struct value *row);
const struct value *row_for_parent(struct arena *arena, const struct relation *partition, const struct value *row);
const bool *flags_for_partition(struct arena *arena, const struct relation *partition, const bool *flags);
/* As row_for_parent, but in place. */
void row_reorder_for_parent(struct arena *scratch, const struct relation *partition, struct value *row);

#endif
