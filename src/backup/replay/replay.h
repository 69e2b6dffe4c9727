/* replay.h - makes the backup of any second from an earlier backup and the archive.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the result is a manifest, which is restored like any other. It shares the blocks that have not changed. The others are
 *             written to a scratch storage. While a replay is open, the run's storage is a view of both.
 * Memory:     limits.replay_bytes, beyond which changes are sorted in a file in the directory that is the scratch's location. Also
 *             the ranges that were erased, and an entry of a map for each block of the scratch and each chunk of the archive.
 * Threading:  a fiber. Errors are left in run->err. */
#ifndef CAIRN_BACKUP_REPLAY_REPLAY_H
#define CAIRN_BACKUP_REPLAY_REPLAY_H

#include "backup/repository/segment.h"
#include "base/bytes_map.h"
#include "base/map.h"

/* The part of a segment that is replayed. */
struct replayed_segment {
    struct segment segment;
    struct block_home home;
    uint64_t first_second, last_second;
};

struct replay {
    struct backup_run *run;
    uint64_t second;
    bool takes_unarchived; /* as in struct restore_time */
    struct backup_manifest base;
    struct backup_manifest manifest; /* it has the ranges of the tables that have been replayed */
    struct buf segments;             /* struct replayed_segment */
    bool *replayed;                  /* for each table of the manifest */

    /* replay_storage.c */
    struct storage view, *repository, *scratch;
    struct map homes; /* by the first bytes of a hash: a struct block_home, or the replay for its scratch */
};

/* ---- replay.c ---- */

struct newest_moment {
    uint64_t second;                /* the archive's last; 0: it has none */
    char backup[BACKUP_NAME_BYTES]; /* empty: there is none */
};
/* Finds the archive's last second, and the name of the newest backup. */
enum status replay_find_newest(struct backup_run *run, struct newest_moment *out);

/* Finds the backup and the segments, and gives the manifest its inventory. Close it also after an error.
 * ST_NOT_FOUND: the archive does not reach that time. */
enum status replay_open(struct backup_run *run, const struct restore_time *time, struct replay *out);
void replay_close(struct replay *replay);
/* The gap that hides a table at the replay's time, from *at on; or NULL. */
const struct table_gap *replay_next_gap(const struct replay *replay, size_t *at);
enum status replay_refuse_gap(struct replay *replay, const struct table_gap *gap);
/* Calls `each` for all batches between the backup and the time, in order. */
enum status replay_each_batch(struct replay *replay,
                              enum status (*each)(void *ctx, const struct change_batch *batch,
                                                  const struct block_home *home),
                              void *ctx);

/* ---- replay_tables.c ---- */

/* Adds the ranges of those tables of the manifest for which `wanted` is true, and with the table of files the chunks. */
enum status replay_tables(struct replay *replay, const bool *wanted);

/* ---- replay_storage.c ---- */

void replay_storage_open(struct replay *replay, struct storage *scratch);
void replay_storage_close(struct replay *replay); /* empties the scratch */
/* The view finds this block of the archive among the blocks of backups. `home` is borrowed. */
void replay_storage_add(struct replay *replay, const struct block_ref *block, const struct block_home *home);

#endif
