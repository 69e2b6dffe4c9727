/* loss.h - what a failover of an asynchronous partition may have lost, and who says so.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a new leader registers its term with the catalog, which records a possible loss; the former leader, whenever it is back, tells how
 *            far it had acknowledged (model/catalog_loss.h). A replica keeps a session waiting whose gate has not heard of its term.
 *            src/replica/README.md has the argument.
 * Threading: the replica's shard. */
#ifndef CAIRN_REPLICA_LOSS_H
#define CAIRN_REPLICA_LOSS_H

#include "model/catalog/catalog_loss.h"
#include "replica/replica.h"

/* Call for a leader when its role or the partition changes, and again soon while it returns true. If it fills out_ask, propose that as
 * CATALOG_TERM; the proposal may be lost. */
bool loss_register_step(struct replica *r, const struct catalog *c, struct buf *out_ask);
/* May the replica lack something that was lost without the knowledge of the request's gate? */
bool loss_unknown_to_gate(const struct replica *r, const struct consistency *c);

void loss_loaded(struct replica *r, const struct entry *e); /* found in the log at the start */
void loss_opened(struct replica *r);                        /* with its log */
bool loss_keeps_led(const struct replica *r);               /* has the applied row to say when it led? */
void loss_term_begins(struct replica *r);                   /* it was elected */
void loss_forget(struct replica *r);                        /* it leads no more */
/* Entries from that index on are about to be written, in place of any that are there. */
void loss_log_changes(struct replica *r, uint64_t from, uint64_t last_term);
void loss_log_discarded(struct replica *r);

/* Invariants:
 * 1. `began` is set only while it leads.
 * 2. While it leads, led_last is that term. */
struct replica_loss {
    uint64_t promised, promised_term; /* up to where clients were answered ahead (ahead.c), as leader of that term */
    hlc_t promised_ts;                /* the last timestamp of that */
    uint64_t led_last;              /* the last term in which it led; 0: none that is known. In the applied row, too */
    uint64_t open_term;             /* it led in that term, and has not told how it ended; 0: none */
    struct catalog_term *began;     /* how the term began that it leads an asynchronous partition in; else NULL */
    uint64_t log_end, log_end_term; /* the last entry handed to the log */
};
const char *loss_check(const struct replica *r);

#endif
