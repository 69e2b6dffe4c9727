/* segment_compare.h - finds the keys at which a column segment differs from its table, knowing nothing of their past.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   for a segment that no leader's list of recent writes reaches back to: after a restart, a merge or a load.
 * Threading: the session's fiber.
 * Errors:    as in table.h. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_COMPARE_H
#define CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_COMPARE_H

#include "data/data.h"
#include "scalar/column/segment.h"
#include "sql/storage/table.h"

struct segment_comparison {
    const struct relation *relation;
    uint32_t rows_table;
    struct data_range range;
    const struct column_segment *segment; /* with its keys and versions; its changes play no part */
    size_t count_max;                     /* it gives up when it has found more */
    unsigned read_flags;                  /* 0, or DATA_BACKGROUND */
};

/* Appends the keys, each lp, that differ at the transaction's snapshot. It sees the transaction's own writes. */
bool segment_compare(struct sql_runtime *runtime, const struct segment_comparison *comparison, struct buf *out_keys,
                     size_t *out_count, struct sql_error *err);

#endif
