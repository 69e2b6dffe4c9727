/* segment_scan.h - reads a whole table through the shard's column segments, and makes and refreshes those on its way.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    gives the same rows as a table_scan without an index, in the same order, one stretch of keys after the other. A
 *             stretch comes as a segment with its changes, or where there can be none, as rows.
 *             docs/internals/column-segments.md explains why that is exact.
 * Threading:  the session's fiber.
 * Errors:     as in table.h. */
#ifndef CAIRN_SQL_STORAGE_SEGMENT_SCAN_H
#define CAIRN_SQL_STORAGE_SEGMENT_SCAN_H

#include "data/data.h"
#include "scalar/column/segment.h"
#include "sql/storage/table.h"

struct segment_scan;

/* Valid until the next call. At the end it has neither. */
struct scan_stretch {
    struct segment_view view; /* view.segment is NULL if it has rows */
    const struct table_row *rows;
    size_t row_count;
};

/* Of the options it uses the relation, the share, the limits and `wanted`, which must outlive the scan. Without `at_once`, segments
 * are made only from a table's second scan on. */
bool segment_scan_open(struct sql_txn *txn, const struct table_scan_options *options, bool at_once,
                       struct segment_scan **out, struct sql_error *err);
/* Call it for a table that will be scanned so, before the statement takes its snapshot. It only saves later scans work. */
bool segment_scan_watch(struct sql_txn *txn, const struct relation *relation, struct sql_error *err);
bool segment_scan_next(struct segment_scan *scan, struct scan_stretch *out, struct sql_error *err);
void segment_scan_close(struct segment_scan *scan); /* NULL is fine */

struct segment_preparation {
    const struct relation *relation; /* without PARTITION BY, and not global */
    struct data_range range;         /* of stored keys */
    bool replaces_stale;             /* otherwise it ends at the first file that is far out of date */
    bool (*may_go_on)(void *ctx);    /* asked before each segment */
    void *ctx;
};
/* For later scans: writes the files that the range lacks while there is spare room, and checks those that no watch covers. It
 * keeps no segment in memory, and counts as no scan. The transaction has its snapshot, and has written nothing. */
bool segment_scan_prepare(struct sql_txn *txn, const struct segment_preparation *preparation, struct sql_error *err);

#endif
