/* write_results.h - bounds the memory that the results of one entry's ops take, on every replica.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a short write can have a large result (GETDEL, an EXEC with many GETs), and a committed one can't be refused. So a large
 *             result is built only within one quota of the node (host_options.building), and the entry waits while others have that. Once
 *             built, it is kept only if a client waits for it here and host_options.results is not exhausted; else it becomes 'Z',
 *             "executed, reply not kept", which is also what outcome windows hold of it.
 * Ownership:  the caller's; all calls are given the same buffer.
 * Threading:  any thread, one at a time.
 * Invariants: 1. rows and outcome windows do not depend on either quota: a refused op has decided nothing, and is run again.
 *             2. `building` is held only while ops run or are queued for a worker, so no client or peer can hold up an entry. */
#ifndef CAIRN_REPLICA_WRITE_RESULTS_H
#define CAIRN_REPLICA_WRITE_RESULTS_H

#include "base/quota.h"
#include "model/op.h"

struct write_results {
    struct quota *building, *results; /* set by the caller; NULL: no bound */
    bool awaited;                     /* set by the caller: clients wait for them here */
    size_t held, kept;                /* of `building`, of `results` */
    size_t refused;                   /* not 0: `building` did not have so many bytes */
    bool dropped;
};

/* As op_run and op_evaluate. ST_OVERLOADED: no room now; what was written to the view and its counters is to be dropped. */
enum status write_results_run(struct write_results *w, const struct op *op, struct op_view *view, struct buf *out);
enum status write_results_evaluate(struct write_results *w, const struct op *op, struct op_view *view,
                                   struct buf *out_op, struct buf *out);
/* Before ops that were refused are run again: takes what they lacked. False: it is still not there. */
bool write_results_reserve(struct write_results *w);
/* No more ops are run. */
void write_results_built(struct write_results *w, struct buf *out);
/* The results were passed on, or are not needed. */
void write_results_deinit(struct write_results *w);

#endif
