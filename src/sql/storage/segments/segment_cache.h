/* segment_cache.h - the column segments that a node has of each table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  tables and segments are items of the shared column cache. A segment holds its table. What these functions return is
 *             held for the caller, who ends that with cache_item_release.
 * Threading:  any shard. A listed segment may be replaced or dropped at any moment. Fields that are marked as guarded are used
 *             under the lock of the cache, which these functions take. The others do not change once the item is listed, except that
 *             a column may be read from the file, before anybody uses it.
 * Invariants: the listed segments of a table do not overlap. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_CACHE_H
#define CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_CACHE_H

#include "data/data.h"
#include "scalar/column/segment.h"
#include "sql/catalog/schema.h"
#include "sql/files/column_cache.h"
#include "sql/storage/segments/segment_store.h"

/* The workers of one query each scan the table, so these count for each shard, which alone uses them. */
struct table_scans {
    uint64_t count;       /* so far */
    uint64_t builds_from; /* the first of them that may make segments */
    uint64_t began_at;    /* by column_cache_clock: when the last one began; 0: never */
    uint64_t watched_ns;  /* when a query last made sure that the leaders list its writes */
};

/* One storage id, with one list of columns. */
struct segment_table {
    struct cache_item item;
    struct arena arena;
    uint32_t project;
    const char *name;
    size_t column_count; /* with the derived one */
    uint32_t *types;
    struct table_scans *scans; /* by shard */

    /* Guarded. */
    bool *needed;        /* some scan has wanted the column */
    bool *is_long;       /* a segment was made without the column, as storage left a value out */
    struct buf segments; /* struct cached_segment *, by key */
    struct list builds;  /* the segments that scans are making from rows (segment_build.c) */
};

struct cached_segment {
    struct cache_item item;
    struct segment_table *table;
    struct buf lo, hi; /* of stored keys; an empty hi is the end */
    struct column_segment columns;

    /* Guarded, as is columns.bytes. */
    struct stored_segment *stored; /* its file, which it holds; or NULL. It is set once */
    bool *is_unread;               /* by column: it is only in the file so far. NULL: none is */
    /* With these changes it has the range as of this time, but for the stale keys. All three are replaced together. */
    struct buf changes;    /* change_pointer */
    struct buf stale_keys; /* each lp */
    hlc_t as_of;           /* 0: nothing is known of it */
    struct arena arena;    /* has every change that it ever had, as views may still use them */
    size_t change_total;   /* in the arena */
    uint64_t hits;
    bool is_being_compared, is_being_folded; /* by some scan */
    struct buf summary;                      /* of its derived column: see segment_scan_summary. It is set once */
    bool has_summary, is_being_summarized;
};

static inline void segment_table_lock(const struct segment_table *table) { column_cache_lock(table->item.cache); }
static inline void segment_table_unlock(const struct segment_table *table) { column_cache_unlock(table->item.cache); }

/* `derived` is the name of a derived column (segment_scan.h), or empty. */
struct segment_table *segment_table_of(struct sql_runtime *runtime, uint32_t rows_table,
                                       const struct relation *relation, struct bytes derived);
static inline struct bytes segment_table_key(const struct segment_table *table) /* for segment_store.h */
{
    return bytes_of(table->item.key.p + 1, table->item.key.n - 1);
}
/* The first segment that ends above the key, or NULL. The caller has the lock, as it is not held. */
struct cached_segment *segment_table_find(const struct segment_table *table, struct bytes key);

struct cached_segment *cached_segment_new(struct segment_table *table, struct bytes lo);
/* Without any of its columns. */
struct cached_segment *cached_segment_of_file(struct segment_table *table, struct stored_segment *stored);
/* Blocks. Reads those of the wanted columns that are only in its file; NULL: all. It reads the keys in any case, and the versions if
 * they are asked for or nothing is known of the segment. After false, the segment is of no use. */
bool cached_segment_read(struct segment_store *store, struct cached_segment *segment, const bool *wanted,
                         bool with_versions);
static inline struct data_range cached_segment_range(const struct cached_segment *segment)
{
    return (struct data_range){buf_view(&segment->lo), buf_view(&segment->hi)};
}
/* Counts its size again, and unlists it if there is no room. `used_before` as for cache_item_resize. */
bool cached_segment_recount(struct cached_segment *segment, uint64_t used_before);
void cached_segment_list(struct cached_segment *segment); /* in place of those that it overlaps */
void cached_segment_drop(struct cached_segment *segment); /* unlists it and its file */

#endif
