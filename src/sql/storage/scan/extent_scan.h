/* extent_scan.h - searches an index that has extents (scalar/search/extents.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   of the entries in some ranges of an index, finds those that may pass conditions on its further keys. Each comes
 *            once, in no useful order. The caller checks the rows.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_SCAN_EXTENT_SCAN_H
#define CAIRN_SQL_STORAGE_SCAN_EXTENT_SCAN_H

#include "scalar/search/extents.h"
#include "sql/storage/rows/row.h"

/* What is asked of one key. Zero admits all values. */
struct key_search {
    bool is_limited;
    struct extent_regions regions; /* of an extent */
    struct value equal;            /* of any other form */
};

struct extent_search {
    const struct key_search *keys; /* for each key of the index */
    struct bytes ignored_row;      /* the key of a row that is not needed, or empty */
    struct entry_cache *cache;     /* or NULL. The scan must have one range, which is its group; it borrows the cache */
    /* Not 0: the scan's ranges give all keys before the first limited extent, and most entries are expected near this size
     * class. A good guess saves a round trip. */
    uint8_t likely_class;
};

/* For a new scan through an index with extents: it may then leave out the rows that fail the search, which is copied. */
void table_scan_narrow(struct table_scan *scan, const struct extent_search *search);
struct routed_scan;
void routed_scan_narrow(struct routed_scan *scan, const struct extent_search *search);

/* ---- for scan.c ---- */

struct extent_cursor;
/* The cursor lies in the arena, and must be closed. `flags` are data_read_flags. */
struct extent_cursor *extent_cursor_open(struct sql_txn *txn, const struct index *index,
                                         const struct extent_search *search, unsigned flags, struct arena *arena);
/* Adds a range of entries in this Cairn table, and borrows it. The one that is added last is read first. */
void extent_cursor_add(struct extent_cursor *cursor, uint32_t table, struct data_range range);
/* Reads for all the cursors with shared round trips, until each has found so many entries or has read all. */
bool extent_cursors_read(struct extent_cursor *const *cursors, size_t count, size_t wanted, struct sql_error *err);
/* Moves at most `room` of the entries that were found into the arena, and returns their number. */
size_t extent_cursor_take(struct extent_cursor *cursor, size_t room, struct arena *arena, struct data_row **out);
bool extent_cursor_is_drained(const struct extent_cursor *cursor);
void extent_cursor_close(struct extent_cursor *cursor); /* NULL is fine */

#endif
