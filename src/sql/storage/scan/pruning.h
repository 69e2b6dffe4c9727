/* pruning.h - which partitions of a table with PARTITION BY, and which index entries, can have the rows that a scan wants.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_STORAGE_SCAN_PRUNING_H
#define CAIRN_SQL_STORAGE_SCAN_PRUNING_H

#include "sql/catalog/partitions/partitions.h"
#include "sql/storage/table.h"

/* What the caller's filter demands of one column: one of `values`, or else a value between the bounds. None of them is NULL, and
 * each has the column's representation. */
struct column_limit {
    int column;
    bool is_list;
    const struct value *values;
    size_t count;
    const struct value *low, *high; /* NULL: none */
    bool low_inclusive, high_inclusive;
};

/* Lists the partitions to read, one level down, in the arena. Ranges come in rising order, and the default partition comes last.
 * False if the session's view lacks one. */
bool prune_partitions(struct sql_names *names, const struct table_scan_options *options, struct arena *arena,
                      const struct relation ***out, size_t *out_count);

/* Copies the limits that are worth checking on the entries of the scan's index, before their rows are fetched. */
const struct column_limit *limits_for_entries(const struct table_scan_options *options, struct arena *arena,
                                              size_t *out_count);
bool limit_admits(const struct column_limit *limit, const struct relation *table, const struct value *row);

#endif
