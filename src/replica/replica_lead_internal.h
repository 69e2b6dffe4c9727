/* replica_lead_internal.h - what the files share through which a request passes at its leader.
 * SPDX-License-Identifier: Apache-2.0
 *
 * replica_lead.c takes a request and runs reads, replica_batch.c proposes writes, replica_answer.c answers them, and
 * replica_demand.c counts all as load.
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_REPLICA_LEAD_INTERNAL_H
#define CAIRN_REPLICA_REPLICA_LEAD_INTERNAL_H

#include "replica/host/host_internal.h"

/* Answers the request, which may be freed by that. */
static inline void finish(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct buf evaluated = q->evaluated;
    q->evaluated = (struct buf){0};
    if (st == ST_OK && q->kind == REPLICA_WRITE) q->consistency.generation = replica_generation(q->replica);
    q->done(q, st, maybe, result);
    buf_deinit(&evaluated);
}

/* ---- replica_lead.c ---- */

/* Turns an OP_EVALUATE op into a write set. True: q is done with, or has to wait; false: go on with q->evaluated. */
bool replica_evaluate(struct replica *r, struct replica_request *q, const struct op *op, bool *out_wait);

/* ---- replica_batch.c ---- */

void replica_refuse_batch(struct replica *r); /* the writes that are not proposed yet: it no longer leads */

/* ---- replica_sweep.c ---- */

/* Call it before a write is queued. It turns a new partition's version log on ahead of that write, if a hold needs the log. */
void replica_hold_from_birth(struct replica *r);

/* ---- replica_demand.c ---- */

/* A request is counted once, where it is served: not by those who pass it on. */
void load_count_request(struct replica *r, const struct replica_request *q);
void load_count_read(struct replica *r, const struct op *op, uint64_t now, uint64_t busy_ns); /* one served at once */

#endif
