/* sorter.h - the external merge sort: sorted runs in a temporary file, and their stable merge.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   serves bulk loads, SQL's operators and the spools of documents. The owner holds records in its own way for as long
 *            as its memory allows. Then it sorts them, and writes them here as a run. At the end it reads all runs as one.
 * Ownership: it starts zeroed, but for its first fields, and must not move once it is read.
 * Threading: one fiber at a time. Calls that can fail may block it.
 * Errors:    false, with `error` filled as by spill_file.h. Afterwards it can only be cleared. */
#ifndef CAIRN_DATA_SORTER_H
#define CAIRN_DATA_SORTER_H

#include "base/merger.h"
#include "data/spill_file.h"

struct sorter;

/* Both functions get the sorter. */
struct record_order {
    size_t head_bytes;
    /* Takes one record, of at least one byte, and makes a head of it. The head may point into the record. */
    void (*decode)(const struct sorter *sorter, struct reader *in, void *head);
    int (*compare)(const void *sorter, const void *a, const void *b); /* two heads */
};

struct sorter {
    struct spill_place place;
    struct record_order records;
    size_t block_bytes; /* a block ends with the record that fills it */
    bool compress;

    struct error error;
    struct spill_file file;
    size_t largest_block_bytes; /* of those that were filled */
    struct buf runs;            /* of struct spill_run, oldest first */
    struct merger merger;       /* of the runs from first_merged on */
    size_t first_merged;
    struct spill_run longer; /* what sorter_prepare makes of them */
};

void sorter_clear(struct sorter *s); /* does not wait for the disk; it is empty and usable afterwards */
static inline size_t sorter_run_count(const struct sorter *s) { return BUF_COUNT(s->runs, struct spill_run); }
size_t sorter_memory_bytes(const struct sorter *s);

/* Returns the buffer to which the owner appends the run's records, in their order, with sorter_end_record after each. With
 * `extend_last`, they go on from those of the last run. These two calls may be made on any thread. */
struct buf *sorter_begin_run(struct sorter *s, bool extend_last);
bool sorter_end_record(
    struct sorter *s); /* returns whether a block has ended, which sorter_write can take out of memory */
bool sorter_write(struct sorter *s);
bool sorter_end_run(struct sorter *s);

/* Call this after the last run until it is ready. Each call copies at most a block of records into a longer run, until at most
 * runs_max are left. Then merger_next(&s->merger) gives the heads of all records in order. */
bool sorter_prepare(struct sorter *s, size_t runs_max, size_t *out_copied, bool *out_ready);

/* ---- records that are a key (lp) and a value (lp), in the order of their keys ---- */

struct sorted_pair {
    struct bytes key, value;
};
extern const struct record_order pairs_by_key; /* its heads are struct sorted_pair */

static inline void sorted_pair_put(struct buf *run, struct bytes key, struct bytes value)
{
    buf_put_lp(run, key);
    buf_put_lp(run, value);
}

#endif
