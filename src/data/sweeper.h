/* sweeper.h - deletes expired data in the background, for every data model.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    decides when, where and by which clock. A model names its ranges of keys, such as its indexes on an expiry
 *             time, and deletes a batch when it is asked to. Each range is a task of the node that leads its first key,
 *             which is where the oldest entries are.
 * Invariants: a batch runs only on a node whose clock is confirmed and not fenced, and never during a restore. While
 *             leaders change, two nodes may sweep one range, so a batch must be a transaction that checks its own reason.
 * Ownership:  a source is copied. Its ctx must stay until the shard's fibers have returned.
 * Threading:  one shard of each node; each source has a fiber. */
#ifndef CAIRN_DATA_SWEEPER_H
#define CAIRN_DATA_SWEEPER_H

#include "data/data.h"

/* One pass over the ranges of a source. */
struct sweep {
    struct data_session *session; /* for the source's use */
    uint32_t table;
    bool is_behind; /* set by sweep_range: some range has more to delete, so the next pass begins at once */
};

struct sweep_source {
    uint64_t period_ns;                                      /* between passes */
    bool (*find_table)(struct data *d, uint32_t *out_table); /* false while there is none; must not block */
    void (*pass)(struct sweep *sweep, void *ctx); /* calls sweep_range for each range; the next pass retries errors */
    void *ctx;
    bool erases; /* what was dropped: while a disk is full, it does not wait for its period */
};

bool sweeper_may_run(struct data *d); /* by the invariants above; also for what expires data without a source */
/* The pause before the next pass of any periodic work. Outside the default project it grows with the number of projects, up to a
 * minute, so that together they take about as many passes as a few do. */
uint64_t sweeper_period_ns(struct data *d, uint64_t period_ns);
void sweeper_start(struct data *d, struct sweep_source source);
/* If the range is this node's task, calls `batch` until it returns false, which means that nothing is left or that it has
 * failed. After some batches the range has to wait for the next pass, and true is returned. */
bool sweep_range(struct sweep *sweep, struct bytes first_key, bool (*batch)(void *ctx, uint64_t now_ms), void *ctx);

#endif
