/* segment_store.h - the files in which a node keeps its column segments, within a budget.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a file outlives the segment in memory, and the process. It is never believed: segment_refresh.c has to prove which of
 *             its rows are current. Files give way to a disk that is short of space, and go when their table does.
 *             The node has one list, struct segment_files. Each shard uses it through a struct segment_store.
 * Ownership:  an entry lives while it is listed or held. Its file is removed when it is unlisted.
 * Threading:  any shard, under the lock of the shared column cache, which these calls take. Calls marked "blocks" need a fiber that
 *             does not hold it; the others don't block.
 * Errors:     none reach the caller, who can always read the rows instead. They are logged.
 * Invariants: the listed files of a table do not overlap. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_STORE_H
#define CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_STORE_H

#include "data/data.h"
#include "sql/files/column_cache.h"
#include "sql/storage/segments/segment_file.h"

struct segment_files;
struct segment_store;

struct stored_segment {
    struct segment_header header; /* never changes */
    /* What this process has proved: at that time, only these keys (each lp) differed from the file. 0: nothing. */
    hlc_t as_of;
    struct buf changed_keys;

    /* The store's own. */
    struct segment_files *files;
    unsigned folder;            /* the number of the shard that wrote it, as each writes to its own */
    struct stored_table *table; /* NULL: it is not listed */
    struct link by_use;
    size_t holders;
};

struct segment_files_options {
    struct env *env;
    struct column_cache *cache; /* the shared part */
    const char *dir;            /* copied */
    uint64_t disk_bytes_max;
    size_t memory_bytes; /* of the column cache */
    size_t shard_count;
};

struct segment_files *segment_files_new(const struct segment_files_options *options);
/* After the shards' stores, and before the cache, which it empties. NULL is fine. */
void segment_files_free(struct segment_files *files);
uint64_t segment_files_bytes(const struct segment_files *files);

struct segment_store *segment_store_new(struct segment_files *files, struct data *data, unsigned shard);
void segment_store_free(struct segment_store *store); /* after the shard's fibers have ended */

void segment_store_await_opening(const struct segment_store *store); /* blocks until the directory has been read */
/* The first file of the table that ends above the key, or NULL. The caller has the lock, as it is not held. */
struct stored_segment *segment_store_find(struct segment_store *store, struct bytes table_key, struct bytes key);
/* Whether a segment of that size would get a file, perhaps in place of those of other tables. */
bool segment_store_has_room(const struct segment_store *store, struct bytes table_key, uint64_t bytes);
/* Whether the files would then still take at most half of their budget. */
bool segment_store_has_spare_room(const struct segment_store *store, uint64_t bytes);
/* Blocks. Replaces the files that it overlaps. Returns the new one, held; or NULL if it is too small, or there is no room. */
struct stored_segment *segment_store_add(struct segment_store *store, struct bytes table_key, struct data_range range,
                                         const struct column_segment *segment);

void stored_segment_hold(struct stored_segment *stored);
void stored_segment_release(struct stored_segment *stored);     /* NULL is fine */
void stored_segment_unlist(struct stored_segment *stored);      /* NULL is fine */
void stored_segment_mark_unused(struct stored_segment *stored); /* it is the first to make room. NULL is fine */
/* Blocks. As segment_file_read_columns. A file that can't be read is unlisted. */
bool stored_segment_read(struct segment_store *store, struct stored_segment *stored, const bool *wanted,
                         struct packed_column *out);
bool stored_segment_is_listed(const struct stored_segment *stored); /* NULL is not */
void stored_segment_note_proof(struct stored_segment *stored, hlc_t as_of, struct bytes changed_keys);

/* A table's key begins with these. The store asks the first whether its keys are still there, and lets a table with the same first
 * and second replace it. */
struct table_key_front {
    uint32_t rows_table, oid;
    struct data_range keys;
};
void table_key_front_put(const struct table_key_front *front, struct buf *out);

#endif
