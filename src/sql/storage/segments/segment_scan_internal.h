/* segment_scan_internal.h - what the three files of a segment scan share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * segment_scan.c goes through the keys, segment_refresh.c brings a segment to the snapshot, and segment_build.c makes segments. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_SCAN_INTERNAL_H
#define CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_SCAN_INTERNAL_H

#include "data/txn/written.h"
#include "sql/storage/segments/segment_cache.h"
#include "sql/storage/segments/segment_scan.h"
#include "sql/storage/storage_internal.h"

/* What has been written in the rest of a worker's range since one time. The last scan has usually left all its segments at that
 * time, so one round trip serves them all. */
struct range_writes {
    enum { RANGE_NOT_ASKED, RANGE_LISTED, RANGE_UNKNOWN } state;
    hlc_t since, snapshot;
    struct data_range range;
    struct bytes *keys; /* sorted, each once */
    size_t count;
    struct data_value *rows; /* of these keys at the snapshot; NULL if they are too many */
    struct arena arena;
};

struct segment_scan {
    struct sql_runtime *runtime;
    const bool *wanted;
    bool at_once;
    const bool *wanted_of_rows;
    const bool *only_tested;              /* table_scan_options.may_leave_out; or NULL */
    const struct derived_column *derived; /* or NULL */
    struct arena arena, scratch;
    struct buf relations; /* relation_pointer, each with a reference: the tables that have the rows */
    size_t next_relation;
    struct table_share share;
    unsigned folds;
    bool by_primary_key; /* the plan relies on its order, so the scan counts as one of that index */
    bool is_of_worker;   /* of a distributed query, whose transaction writes nothing */
    bool only_prepares;  /* see segment_scan_prepare */
    struct buf kept;     /* struct kept_view */
    size_t kept_bytes;

    /* The table at hand. */
    const struct relation *relation;
    struct segment_table *table; /* NULL: it is read by rows alone */
    uint32_t rows_table;
    struct catalog_key all_key;
    struct data_range all; /* of its stored keys */
    size_t next_range;     /* of the share */
    uint64_t used_before;  /* it may drop what has not been used since */
    bool may_build;

    /* The keys of the share's range that no stretch has begun on. */
    struct buf at, end;
    bool has_keys_left;
    struct range_writes writes;

    /* The stretch at hand. */
    struct table_scan *rows;
    struct buf rows_lo, rows_hi;  /* what is left of it */
    const struct table_row *page; /* read for a segment, and not yet put there */
    size_t page_left;
    enum { ROWS_GIVEN, ROWS_BUILD } rows_use;
    struct cached_segment *segment;
    struct buf changes;        /* change_pointer: the segment's, at the snapshot */
    struct arena change_arena; /* those that the segment has not taken over */
    /* Each lp: the keys that the transaction has written. Other scans share the segment, so it never gets their rows. */
    struct buf own_keys;
};

static inline void set_key(struct buf *to, struct bytes key)
{
    buf_clear(to);
    buf_put_bytes(to, key);
}

static inline bool is_below(struct bytes key, struct bytes hi) { return hi.n == 0 || bytes_compare(key, hi) < 0; }
static inline hlc_t snapshot_of(const struct segment_scan *scan) { return txn_snapshot_time(scan->runtime->data); }
static inline struct segment_store *store_of(const struct segment_scan *scan)
{
    return scan->runtime->engine->segment_store;
}
static inline struct change_list change_list_of(const struct buf *changes)
{
    return (struct change_list){BUF_ITEMS(*changes, const change_pointer), BUF_COUNT(*changes, change_pointer)};
}

/* ---- segment_scan.c ---- */

bool segment_scan_pause(struct segment_scan *scan, struct sql_error *err); /* for the end of another scan's work */
#define SEGMENT_SCAN_PAUSE_NS (4 * NS_PER_MS)
/* Replaces the row by a copy in scan->scratch that ends with the derived column, if there is one. */
bool segment_scan_add_derived(struct segment_scan *scan, struct value **row, struct sql_error *err);
/* The may_leave_out of rows that go into a segment: it takes the columns that this scan does not read only if they are short. */
const bool *segment_scan_spare_columns(const struct segment_scan *scan, struct arena *arena);
void segment_scan_close_rows(struct segment_scan *scan);

/* ---- segment_refresh.c: of scan->segment ---- */

/* As data_written. It also sets scan->own_keys. */
bool segment_ask_written(struct segment_scan *scan, struct data_range range, hlc_t copy_ts, struct buf *out_keys,
                         enum written_outcome *out, struct sql_error *err);
/* Lists the keys at which the segment, without its changes, differs from the snapshot. WRITTEN_UNKNOWN: too many do. */
bool segment_compare_versions(struct segment_scan *scan, struct buf *out_keys, enum written_outcome *out,
                              struct sql_error *err);
/* Sets scan->changes for all keys but scan->own_keys. WRITTEN_UNKNOWN: the segment is not worth bringing up to date. */
bool segment_catch_up(struct segment_scan *scan, enum written_outcome *out, struct sql_error *err);
/* Adds the rows of these keys, each lp, to scan->changes, as the transaction sees them, unless they take too much memory. */
bool segment_lay_over(struct segment_scan *scan, struct bytes listed, bool *out_fits, struct sql_error *err);
size_t segment_changes_max(const struct cached_segment *segment); /* with more, a scan of rows costs less */

/* ---- segment_build.c ---- */

size_t segment_draft_bytes_max(const struct segment_scan *scan);
bool segment_build_has_room(struct segment_scan *scan);

enum build_outcome {
    BUILD_MADE,       /* scan->segment, with scan->changes */
    BUILD_FOR_OTHERS, /* scan->segment, but the transaction's own rows are too large to be laid over it */
    BUILD_BY_OTHER,   /* another scan has made it meanwhile */
    BUILD_NO_ROOM,
};
/* Makes the next segment of scan->rows. It closes them at their end. */
bool segment_build_next(struct segment_scan *scan, enum build_outcome *out, struct sql_error *err);
/* Replaces scan->segment by one that also has the columns which it lacks. That one has yet to catch up. */
bool segment_add_columns(struct segment_scan *scan, enum build_outcome *out, struct sql_error *err);
/* If scan->segment has many changes, makes new segments of it and scan->changes. The scan goes on with the old one. */
bool segment_fold_if_due(struct segment_scan *scan, struct sql_error *err);

#endif
