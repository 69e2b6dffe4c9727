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

/* ---- archive_table.c ---- */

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
