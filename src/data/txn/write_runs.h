/* write_runs.h - sorted runs of keys and values in a temporary file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the part of a write set that is on disk. Unlike those of a sort, these runs can be searched.
 * Format:     a run is a series of blocks; a block is records (key lp, value lp). The index in memory has each block's first key.
 * Threading:  one fiber at a time; calls block while a worker does the I/O. */
#ifndef CAIRN_DATA_TXN_WRITE_RUNS_H
#define CAIRN_DATA_TXN_WRITE_RUNS_H

#include "data/spill_file.h"

struct indexed_run;

struct spill {
    struct spill_place place;
    struct spill_file file;
    struct indexed_run *runs; /* oldest first */
    size_t run_count;
    struct buf *ceilings;    /* the highest key of any run, for each class of keys that begin alike */
    uint64_t first_seeks;    /* of new cursors */
    struct kept_block *kept; /* the blocks that those have needed last; NULL while there have been few */
};
void spill_deinit(struct spill *s); /* blocks if it is called in a fiber */

/* Appends a run of `count` records, at least one, which `next` gives in ascending order of their keys. */
enum status spill_write_run(struct spill *s, size_t count,
                            void (*next)(void *ctx, struct bytes *out_key, struct bytes *out_value), void *ctx,
                            struct error *err);

/* Asks all runs at once. It is precise for the keys of a table or index that are written in ascending order. */
bool spill_is_above_all(const struct spill *s, struct bytes key);
bool spill_may_have(const struct spill *s, size_t run, struct bytes key, uint64_t hash);  /* hash64(key, 0) */
bool spill_overlaps(const struct spill *s, size_t run, struct bytes lo, struct bytes hi); /* an empty hi: no end */

/* A place in a run. Zero-initialised, with `spill` and `run` set, is ready for a seek. To change `run`, clear `valid`. */
struct spill_cursor {
    struct spill *spill;
    size_t run;
    bool valid;
    struct bytes key, value; /* if valid; borrowed until the cursor moves */

    size_t block;
    struct buf text;
    struct buf offsets; /* u32: where each record of the block begins */
    size_t record;
};
void spill_cursor_deinit(struct spill_cursor *c);
/* To the first record at or above the key; in reverse to the last one below it, where an empty key is the end. */
enum status spill_seek(struct spill_cursor *c, struct bytes key, bool reverse, struct error *err);
enum status spill_step(struct spill_cursor *c, bool reverse, struct error *err);

#endif
