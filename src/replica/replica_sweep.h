/* replica_sweep.h - a leader's search for expired keys, garbage and old history.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_REPLICA_SWEEP_H
#define CAIRN_REPLICA_REPLICA_SWEEP_H

#include "replica/host/host.h"

struct sweep_places {
    struct point garbage, expired;
    uint64_t holds_term;         /* in which all locks were looked for once (hold.c) */
    uint64_t watermark_leaps_ns; /* when a watermark that has fallen behind may catch up; 0: it is not waiting to */
    hlc_t watermark_wanted;      /* a range deletion waits for the watermark to reach this */
    hlc_t round_watermark;       /* at the beginning of the history sweep's last round */
    hlc_t swept_watermark;       /* at the beginning of the last round that has ended */
    hlc_t hurried_to;            /* somebody waits until swept_watermark has reached this … */
    uint64_t hurried_until_ns;   /* … and will have asked again by then */
    uint64_t vain_until_ns; /* that round has found nothing so far, so the next waits until then for a new watermark */
};

/* Invariants:
 * 1. A search for the middle is a job of the replica.
 * 2. No retention is wanted before the catalog has named one. */
struct replica_sweep {
    struct sweep_places *at; /* where it goes on; NULL: from the beginning */
    uint64_t due_ns;
    uint64_t wanted_retention_ms;  /* as the catalog says */
    uint64_t history_none_applied; /* applied at the beginning of a round that saw no history rows */
    unsigned proposals;            /* under way */
    uint8_t wanted_hold;           /* enum hold_need, as the catalog said last */
    bool retention_known;          /* wanted_retention_ms was heard */
    bool finding_middle;
};
const char *sweep_check(const struct replica *r);

/* Transactions wait for a partition's first retention, so that does not wait for a tick. */
void replica_sweep_first(struct replica *r);
void replica_sweep(struct replica *r, uint64_t now);
bool replica_may_erase(struct replica *r, hlc_t retired); /* if not, the sweep raises the watermark when it may */
/* Whether a leader has dropped the history from before a time, as far as it may. If not, its sweep does not rest for a while.
 * Sets *is_kept if a hold, a pin or a long retention keeps some. */
bool replica_has_swept(struct replica *r, hlc_t time, bool *is_kept);
bool replica_sweeps(const struct replica *r); /* is there anything to sweep? */

#endif
