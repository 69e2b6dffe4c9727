/* segment_scan.h - reads a whole table through the shard's column segments, and makes and refreshes those on its way.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    gives the same rows as a table_scan without an index, in the same order, one stretch of keys after the other. A
 *             stretch comes as a segment with its changes, or where there can be none, as rows.
 *             docs/internals/column-segments.md explains why that is exact.
 * Threading:  the session's fiber.
 * Errors:     as in table.h. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_SCAN_H
#define CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_SCAN_H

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
bool segment_scan_open(struct sql_runtime *runtime, const struct table_scan_options *options, bool at_once,
                       struct segment_scan **out, struct sql_error *err);
/* Call it for a table that will be scanned so, before the statement takes its snapshot. It only saves later scans work. */
bool segment_scan_watch(struct sql_runtime *runtime, const struct relation *relation, struct sql_error *err);
bool segment_scan_next(struct segment_scan *scan, struct scan_stretch *out, struct sql_error *err);
void segment_scan_close(struct segment_scan *scan); /* NULL is fine */

/* ---- with a derived column ---- */

/* A column of bytes that is computed from each row. Such a scan has segments of its own, with this column after the table's. */
struct derived_column {
    struct bytes name;         /* all that decides its values */
    const bool *wanted;        /* of the segments' columns. The options' `wanted` then applies only to rows */
    const struct index *index; /* the scan counts as one of this; or NULL */
    bool (*compute)(const struct derived_column *column, struct sql_runtime *runtime, const struct value *row,
                    struct arena *arena, struct value *out, struct sql_error *err);
    /* Pure, and run by a worker. It may leave `out` empty. */
    void (*summarize)(const struct derived_column *column, const struct packed_column *values, size_t count,
                      struct buf *out);
};

/* Call it before the first stretch. The column must outlive the scan. */
void segment_scan_derive(struct segment_scan *scan, const struct derived_column *column);
/* The summary of the current view's segment, without its changes. It is empty if there is none now. */
bool segment_scan_summary(struct segment_scan *scan, struct bytes *out, struct sql_error *err);
/* Lets the current view and its summary outlive the next stretches. False if the kept ones would take too much of the cache. */
bool segment_scan_keep(struct segment_scan *scan);
void segment_scan_release_kept(struct segment_scan *scan);
const struct relation *segment_scan_relation(const struct segment_scan *scan); /* of the current stretch */
/* Pure. A row's key, from the one that a view has if its table's placement rotates keys. */
struct bytes segment_scan_row_key(struct arena *arena, struct bytes rotated);
/* Reads rows into the arena, by the keys that views of this relation have shown. */
bool segment_scan_fetch(struct segment_scan *scan, const struct relation *relation, const struct bytes *keys,
                        size_t count, struct arena *arena, struct scan_stretch *out, struct sql_error *err);

/* ---- for later scans ---- */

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
