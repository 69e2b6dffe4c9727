/* segment.h - the archive in a repository: what has changed in a cluster, second by second.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *segment* describes the archive from one time to another. It is the object archive/FROM-TAG. Its blocks are
 *             changes/FROM-HASH. Segments that continue each other form a *chain*.
 * Versions:   no object is written twice. Some stores limit or forbid that, and a write that timed out could land after a later one.
 *             So a segment that grows gets a new name: the tag's low bits count its versions. Only the last is listed, and the others
 *             are soon removed. A reader that knows nothing of versions takes them for segments that overlap.
 * Overlaps:   an archiver that has been replaced may still write its round, at any later time. The tag's other bits are random, so that
 *             this can't hide a longer segment of its successor. Hence segments may overlap, and the last to begin need not end last.
 *             A name without a tag is read too.
 * Blocks:     batches, to the end: table varint | second varint | key changes lp (model/txn/txn_changed.h). A batch says what keys
 *             had become at the beginning of that second. The batches of one table are in the order of their seconds.
 *             The content of a CHANGE_BLOB is a blob's id and its chunk_blocks. There are none if it belongs to no file.
 * Ownership:  a zeroed segment is empty.
 * Threading:  a fiber, for the functions that take a run. */
#ifndef CAIRN_BACKUP_REPOSITORY_SEGMENT_H
#define CAIRN_BACKUP_REPOSITORY_SEGMENT_H

#include "backup/backup_internal.h"
#include "model/txn/txn_changed.h"

#define SEGMENTS "archive"
#define CHANGES  "changes"

static inline hlc_t second_begins(uint64_t second) { return hlc_from_ms(second * 1000); }
/* The first whole second that has a commit of this time. */
static inline uint64_t second_with(hlc_t ts) { return (hlc_ms(ts - 1)) / 1000 + 1; }

struct segment_block {
    struct block_ref block;
    uint64_t first_second, last_second; /* its batches lie within these */
};

enum gap_cause { GAP_UNFOLLOWED, GAP_DROPPED, GAP_LOST, GAP_CAUSES };

/* The archive does not tell what a table held at the times between `after` and `until`. */
struct table_gap {
    uint32_t table;
    enum gap_cause cause;
    hlc_t after, until; /* until is GAP_OPEN while it lasts */
    char name[TABLE_NAME_MAX + 1];
    uint32_t project;
};
#define GAP_OPEN UINT64_MAX
static inline bool gap_covers(const struct table_gap *gap, uint64_t second)
{
    return gap->after < second_begins(second) && second_begins(second) < gap->until;
}

/* A round adds at most so many seconds to a segment that is not full. */
enum { ROUND_SECONDS_MAX = 10 };

struct segment {
    hlc_t chain_began, from, to;
    struct block_ref inventory; /* which has no moment */
    hlc_t inventory_seen;       /* first; it may differ from what the cluster had before */
    struct buf gaps;            /* struct table_gap */
    struct buf blocks;          /* struct segment_block, in order */
};
void segment_encode(const struct segment *segment, struct buf *out);
/* ST_CORRUPT; ST_VERSION for a later format. */
enum status segment_decode(struct bytes encoded, struct segment *out, struct error *err);
void segment_deinit(struct segment *segment);

struct change_batch {
    uint32_t table;
    uint64_t second;
    struct bytes changes;
};
void change_batch_put(const struct change_batch *batch, struct buf *out);
bool change_batch_get(struct reader *in, struct change_batch *out); /* as txn_item_get */

/* Where the blocks of the segment that begins at a time lie. */
struct block_home segment_home(hlc_t from);
/* Appends the names of the segments, oldest first, each in BACKUP_NAME_BYTES. */
enum status segment_list(struct backup_run *run, struct buf *out_names);
enum status segment_list_with(struct backup_run *run, const char *prefix, struct buf *out_names); /* likewise */
/* If that version has been removed meanwhile, it reads the last one. */
enum status segment_read(struct backup_run *run, const char *name, struct segment *out);
/* Of the first `count` names, which must not be 0, reads the segment that ends last. `out_index` may be NULL. */
enum status segment_read_furthest(struct backup_run *run, const struct buf *names, size_t count, size_t *out_index,
                                  struct segment *out);
enum status segment_read_inventory(struct backup_run *run, const struct segment *segment, struct inventory *out);

/* Writes the versions of one segment. */
struct segment_writer {
    uint32_t first_tag;
    uint32_t written, removed; /* how many versions */
    hlc_t from, to;            /* of the last */
    size_t block_count;        /* likewise */
};
struct segment_writer segment_writer_begin(struct backup_run *run);
/* Makes it exist or grow, once its blocks are durable. After an error, the writer must not write again. */
enum status segment_write(struct backup_run *run, struct segment_writer *writer, const struct segment *segment);
/* Removes all versions but the last, if there are at least so many. Those that it can't remove go with the segment. */
void segment_remove_versions(struct backup_run *run, struct segment_writer *writer, uint32_t at_least);
/* Removes the segments that end before the backup of this name. */
enum status segments_prune(struct backup_run *run, const char *oldest_backup);

#endif
