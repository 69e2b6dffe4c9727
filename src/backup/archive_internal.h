/* archive_internal.h - what the files of the archiver share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: ST_STALE: the table can't tell what has changed. Some of its changes may have been added by then. */
#ifndef CAIRN_BACKUP_ARCHIVE_INTERNAL_H
#define CAIRN_BACKUP_ARCHIVE_INTERNAL_H

#include "backup/segment.h"

/* One step of the archiver, which adds some seconds of all tables to a segment. Several fibers add to it at once. */
struct archive_round {
    struct backup_run *run;
    struct segment *segment;
    struct block_home home;
    hlc_t since;
    uint64_t last_second;
    struct buf batches; /* that are in no block yet */
};

/* ---- archive.c ---- */

/* `batch->changes` may be empty. */
enum status round_add(struct archive_round *round, const struct change_batch *batch, struct error *err);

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
/* Calls `each` with pages of key changes for these changed_keys. */
enum status export_changes(const struct table_second *at, struct bytes keys,
                           enum status (*each)(void *ctx, struct bytes changes, struct error *err), void *ctx,
                           struct error *err);

/* ---- archive_files.c ---- */

/* Appends the id of the blob whose chunks may have changed with this row of the table of files, if there is one. */
void note_changed_blob(struct bytes key, struct buf *blobs);
/* Adds a CHANGE_BLOB for each, and stores their chunks. Empties `blobs`. */
enum status archive_blobs(const struct table_second *files, struct buf *blobs, struct error *err);

#endif
