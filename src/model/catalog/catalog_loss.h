/* catalog_loss.h - what failovers of asynchronous tables may have lost, as the catalog records it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   every leader of an asynchronous partition registers its term. Unless it can prove that it has all that its predecessors
 *            acknowledged, that records a loss: open-ended, until the former leader says how far it had acknowledged. Its last report
 *            is a lower bound meanwhile. The three may come in any order (src/replica/README.md).
 * Rows:      settings, described in docs/internals/formats.md.
 * Bounds:    losses are numbered from 1; the latest CATALOG_LOSSES_KEPT are kept, whatever becomes of their partitions. A registered
 *            term goes with its partition.
 * Threading: pure. */
#ifndef CAIRN_MODEL_CATALOG_LOSS_H
#define CAIRN_MODEL_CATALOG_LOSS_H

#include "model/catalog/catalog.h"
#include "table/level.h"

#define CATALOG_LOSSES_KEPT    128u
#define CATALOG_LOSS_RECENT_MS (UINT64_C(24) * 3600 * 1000) /* for so long a loss is a problem to be shown */

enum loss_state {
    LOSS_OPEN,  /* the former leader is away: `to` is the last that it published, 0 if unknown; more may be lost */
    LOSS_ABOUT, /* it has restarted since: `to` is the end of its log, which it need not have acknowledged */
    LOSS_EXACT,
};

struct catalog_loss {
    uint64_t partition_id;
    uint64_t term;      /* of the leader that was lost; 0: of several, so that none can close it */
    uint64_t from, to;  /* entries */
    hlc_t after, until; /* they were stamped above `after`, and up to `until` */
    uint64_t at_ms;
    uint8_t state; /* enum loss_state */
};

/* False: it may have lost nothing at all. */
static inline bool catalog_loss_confirmed(const struct catalog_loss *l) { return l->to >= l->from; }

enum succession {
    SUCCESSION_FAILOVER, /* it may lack entries that the previous leader acknowledged */
    SUCCESSION_WHOLE,    /* it has the previous leader's whole log: by a transfer, or because it was that leader */
    SUCCESSION_FIRST,    /* no leader before it acknowledged ahead of a majority */
};

/* How a term began. Its leader has committed an entry of its own. */
struct catalog_term {
    uint64_t partition_id, term;
    uint64_t previous_index, previous_term; /* the last entry before it */
    hlc_t previous_ts;                      /* at most that entry's last timestamp */
    hlc_t floor;                            /* earlier leaders stamped nothing above it */
    uint64_t at_ms;
    uint8_t succession; /* enum succession */
};

/* How far a term's leader had acknowledged: by its own word afterwards, or (LOSS_OPEN) by its last report. */
struct catalog_term_end {
    uint64_t partition_id, term;
    uint64_t acknowledged; /* the last entry acknowledged ahead of a majority: at least, at most, or exactly */
    uint8_t state;         /* enum loss_state: which of these */
};

/* Bodies of CATALOG_TERM and CATALOG_TERM_END. Repeating either changes nothing. Of a partition that is gone no term is registered, but a
 * loss is still closed. */
void catalog_op_term(struct buf *out, const struct catalog_term *t);
void catalog_op_term_end(struct buf *out, const struct catalog_term_end *e);

/* The latest term of the partition that was registered; 0: none. All losses before it are recorded. */
uint64_t catalog_registered_term(const struct catalog *c, uint64_t partition_id);
uint64_t catalog_loss_count(const struct catalog *c); /* the number of the latest */
/* Those that are kept, oldest first, without those that turned out to be empty: *number begins with 0. */
bool catalog_each_loss(const struct catalog *c, uint64_t *number, struct catalog_loss *out);
/* May a loss that the session does not know of have taken something that it saw? Yes, too, if such a loss is no longer kept. */
bool catalog_loss_hits(const struct catalog *c, const struct exposure *e);

/* For a catalog that is not shared yet, of a cluster whose logs and terms all begin anew. */
void catalog_forget_losses(struct catalog *c);

#endif
