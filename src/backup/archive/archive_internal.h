/* archive_internal.h - what the files of the archiver share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: ST_STALE: the table can't tell what has changed. Some of its changes may have been added by then. */
#ifndef CAIRN_BACKUP_ARCHIVE_ARCHIVE_INTERNAL_H
#define CAIRN_BACKUP_ARCHIVE_ARCHIVE_INTERNAL_H

#include "backup/repository/segment.h"
#include "base/bytes_map.h"
#include "base/list.h"

/* ---- archive_quota.c ---- */

/* Set the limit and zero the rest. */
struct quota {
    uint64_t limit, used;
    struct turns turns;
    struct fiber *waiter;
};
/* Waits until the amount fits, or nothing else is taken. */
void quota_take(struct quota *quota, uint64_t amount);
void quota_give(struct quota *quota, uint64_t amount);

/* One step of the archiver, which adds some seconds of all tables to a segment. Several fibers add to it at once. */
struct archive_round {
    struct backup_run *run;
    struct archive_writer *writer;
    struct chunk_archive *chunks;
    hlc_t since;
    uint64_t last_second;
    struct quota exports; /* the requests for changed keys that are under way, of all tables */
    uint64_t bytes;       /* of the changes that were added */
};

/* ---- archive_writer.c ---- */

/* The segment as it was at the end of a round. */
struct segment_claim {
    hlc_t to; /* 0: there is no claim */
    size_t block_count;
    uint64_t upload_count; /* that had begun */
    struct buf gaps;
};

/* A write that fails makes the run fail. One that succeeds advances run->progress.archived. */
struct archive_writer {
    struct backup_run *run;
    struct segment *segment; /* borrowed. Only its gaps may be changed unless the writer is drained */
    struct segment_writer versions, former_versions; /* of this segment, and of the one before */
    struct buf batches;                              /* that are in no block yet */
    struct list uploads;                             /* under way, oldest first */
    uint64_t upload_count, throttled_until_ns;
    struct quota memory;
    struct segment_claim next;
    bool is_publishing;
    struct fiber *publisher, *drainer;
    struct error failure;
};
void archive_writer_init(struct archive_writer *w, struct backup_run *run, struct segment *segment);
/* Call it when the writer is drained, and the segment has been made to begin anew. */
void archive_writer_begin_segment(struct archive_writer *w, struct bytes inventory);
/* `batch->changes` may be empty. It waits while the uploads have used up their memory. */
enum status round_add(struct archive_round *round, const struct change_batch *batch, struct error *err);
/* Extends the segment to the round's end, and has it written once its blocks are. */
void archive_writer_end_round(struct archive_round *round);
/* Waits until all rounds that have ended are written, or have failed. */
enum status archive_writer_drain(struct archive_writer *w, struct error *err);
/* After an error of the run: drains it, and frees what an unfinished round has left. It may then be dropped, or begin a segment. */
void archive_writer_reset(struct archive_writer *w);

/* ---- archive_chunks.c ---- */

struct chunk_archive {
    struct backup_run *run;
    hlc_t segment_from;     /* of the segment that is being written; the archiver sets it between rounds */
    struct bytes_map known; /* by the key of a chunk's row */
    struct list queued, stored;
    struct quota memory;
    unsigned fibers;
    struct fiber *closer;
};
void chunk_archive_init(struct chunk_archive *c, struct backup_run *run);
void chunk_archive_deinit(struct chunk_archive *c); /* waits for the chunks that are being stored */
/* A row of the table of files has come or gone. If it is a chunk's, that is stored in the background. Does not block. */
void chunk_archive_foresee(struct chunk_archive *c, struct bytes key);
/* Returns once the chunk is among the blocks of the segment. */
enum status chunk_archive_store(struct chunk_archive *c, struct chunk_id id, uint32_t size, struct block_ref *out,
                                struct error *err);

/* ---- archive_dropped.c ---- */

/* The dropped tables that the cluster keeps. A zeroed one is empty. */
struct dropped_list {
    struct buf answer;
    struct buf tables; /* struct dropped_table, which point into the answer */
};
enum status dropped_list_ask(struct backup_run *run, struct dropped_list *list);
void dropped_list_deinit(struct dropped_list *list);
const struct dropped_table *dropped_list_find(const struct dropped_list *list,
                                              uint32_t table); /* NULL: it is not there */
/* The last second of a round, which is earlier than `last_second` if a table was dropped between the two. */
uint64_t dropped_list_end_round(const struct dropped_list *list, uint64_t first_second, uint64_t last_second);
/* Encodes two inventories for a round that ends at `second`: of the tables to follow, and of those that a restore gives. */
void dropped_list_inventories(const struct dropped_list *list, const struct inventory *now, uint64_t second,
                              struct buf *out_followed, struct buf *out_stored);

/* ---- archive_table.c ---- */

/* Gives a table that the archiver sees for the first time a moment to turn its version log on. */
void archive_await_new_table(struct archive_round *round, const struct inventory_table *table);
/* Adds what has changed in the table during the round. */
enum status archive_changes(struct archive_round *round, const struct inventory_table *table, struct error *err);
/* Adds all that the table holds at the round's last second, if its changes can be followed from there on. */
enum status archive_whole(struct archive_round *round, const struct inventory_table *table, struct error *err);

/* A table at the beginning of a second, and the time since which its changes are wanted. */
struct table_second {
    struct archive_round *round;
    const struct inventory_table *table;
    uint64_t second;
    hlc_t since;
};
/* Calls `each` with pages of key changes for these changed_keys. With `ends_within_key`, the next page must follow at once. */
enum status export_changes(const struct table_second *at, struct bytes keys,
                           enum status (*each)(void *ctx, struct bytes changes, bool ends_within_key,
                                               struct error *err),
                           void *ctx, struct error *err);

/* ---- archive_files.c ---- */

/* Appends the id of the blob whose chunks may have changed with this row of the table of files, if there is one. */
void note_changed_blob(struct bytes key, struct buf *blobs);
/* Adds a CHANGE_BLOB for each, and stores their chunks. Empties `blobs`. */
enum status archive_blobs(const struct table_second *files, struct buf *blobs, struct error *err);

#endif
