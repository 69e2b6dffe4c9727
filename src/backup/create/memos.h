/* memos.h - what earlier backups have copied, so that this one need not read it again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *memo* says which trees of blocks a range of a table gave at some moment (range_copy.h), or which
 *             block a chunk gave. That stays true for good, whether or not the backup that wrote it was finished. It does not say that
 *             the blocks still exist, so whoever uses one looks for them first.
 * Objects:    while a backup runs, it writes its new memos to memos/MOMENT-NUMBER. Once it has its manifest, it writes those of all
 *             its ranges to memos/MOMENT-all, and removes the other objects. The manifest has those of the chunks. No restore
 *             needs any of these objects, so one that is missing, damaged or of another key only costs reads.
 * Memory:     about 150 bytes for each tree or chunk. No further object is loaded once there are limits.prune_blocks.
 * Threading:  fibers. */
#ifndef CAIRN_BACKUP_CREATE_MEMOS_H
#define CAIRN_BACKUP_CREATE_MEMOS_H

#include "backup/create/range_copy.h"
#include "base/arena.h"
#include "base/bytes_map.h"

#define MEMOS "memos"

/* Set the run and zero the rest. With is_on false, nothing is found or written. */
struct memos {
    struct backup_run *run;
    bool is_on;
    uint64_t known_blocks; /* that the loaded memos name */

    /* Internal. */
    struct buf objects;     /* struct buf: the content of those that were loaded */
    struct bytes_map known; /* from a subject to the struct bytes of its memo, in those */
    struct arena arena;     /* of these */
    struct buf ranges;      /* the memos of all ranges of this backup */
    struct buf unsaved;
    uint64_t began_ns;
    unsigned saves;
    bool is_saving;
    struct fiber *saver, *main;
};

/* Turns them on, and with `loads` reads those of earlier backups. The caller has the cluster's hold. */
void memos_begin(struct memos *r, bool loads);
/* Between these two calls of one fiber, one moment is copied, and another fiber saves the new memos. */
void memos_start_saving(struct memos *r);
void memos_end_saving(struct memos *r, bool has_manifest);
void memos_deinit(struct memos *r);

/* The encoded inventory of the last unfinished backup that has added its own; empty: there is none. Borrowed. */
struct bytes memos_find_moment(const struct memos *r);
void memos_add_moment(struct memos *r); /* that of run->cluster */

/* The last copy that a backup has made of a range that begins at this point. The caller looks for its blocks. */
bool memos_find_range(const struct memos *r, const struct inventory_table *table, const struct point *lo,
                      struct range_copy *out);
void memos_add_range(struct memos *r, const struct range_copy *copy);

/* The caller looks for the block. */
bool memos_find_chunk(const struct memos *r, struct chunk_id id, struct block_ref *out);
void memos_add_chunk(struct memos *r, struct chunk_id id, const struct block_ref *block);

/* One memo as it is stored. It borrows. */
struct copy_memo {
    struct bytes subject;
    struct block_ref block; /* of a chunk */
    struct bytes copy;      /* of a range */
    struct bytes inventory; /* of a moment */
};
bool copy_memo_get(struct reader *in, struct copy_memo *out);         /* as txn_item_get */
bool range_copy_decode(struct bytes encoded, struct range_copy *out); /* but for its table and lo. False: it is empty */

#endif
