/* segment_store.h - the files in which a shard keeps its column segments, within a budget.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a file outlives the segment in memory, and the process. It is never believed: segment_scan.c has to prove which of
 *             its rows are current. Files give way to a disk that is short of space, and go when their table does.
 * Ownership:  an entry lives while it is listed or held. Its file is removed when it is unlisted.
 * Threading:  the shard. Calls marked "blocks" need a fiber; the others don't block.
 * Errors:     none reach the caller, who can always read the rows instead. They are logged.
 * Invariants: the listed files of a table do not overlap. */
#ifndef CAIRN_SQL_STORAGE_SEGMENT_STORE_H
#define CAIRN_SQL_STORAGE_SEGMENT_STORE_H

#include "data/data.h"
#include "sql/storage/segment_file.h"

struct segment_store;

struct stored_segment {
    struct segment_header header;
    /* What this process has proved: at that time, only these keys (each lp) differed from the file. 0: nothing. */
    hlc_t as_of;
    struct buf changed_keys;

    /* The store's own. */
    struct segment_store *store;
    struct stored_table *table; /* NULL: it is not listed */
    struct link by_use;
    size_t holders;
};

struct segment_store_options {
    struct data *data;
    const char *dir; /* copied. NULL: it keeps no files */
    uint64_t disk_bytes_max;
    size_t memory_bytes; /* of the column cache */
};

struct segment_store *segment_store_new(const struct segment_store_options *options);
void segment_store_free(struct segment_store *store); /* after the shard's fibers have ended, and nothing is held */
uint64_t segment_store_bytes(const struct segment_store *store);

/* The first file of the table that ends above the key, or NULL. It is not held. Blocks until the directory has been read. */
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
bool stored_segment_read(struct stored_segment *stored, const bool *wanted, struct packed_column *out);
void stored_segment_note_proof(struct stored_segment *stored, hlc_t as_of, struct bytes changed_keys);

/* A table's key begins with these. The store asks the first whether its keys are still there, and lets a table with the same first
 * and second replace it. */
struct table_key_front {
    uint32_t rows_table, oid;
    struct data_range keys;
};
void table_key_front_put(const struct table_key_front *front, struct buf *out);

#endif
