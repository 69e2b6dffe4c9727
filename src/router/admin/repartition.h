/* repartition.h - moves the keys of tables into partitions of another kind, while clients go on.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a table that is to be partitioned in another way has a successor in the catalog (model/catalog.h). Where meta leads, the
 *            driver has the partitions of the one give their keys to those of the other (model/kv_handover.h), and when little is left,
 *            closes the one, lets the two change places, and has the former dropped. docs/internals/partitions.md.
 * Pauses:    clients wait during the cutover, for pause_max_ns at most. It is rehearsed first, and aborted if it is late; both are
 *            repeated until it succeeds. Only a failure of the driver or of meta in those milliseconds makes clients wait longer.
 * Failures:  whatever fails is tried again with a higher run, so that nothing late can harm; so does the next leader of meta.
 * Threading: the gate's shard. */
#ifndef CAIRN_ROUTER_ADMIN_REPARTITION_H
#define CAIRN_ROUTER_ADMIN_REPARTITION_H

#include "model/catalog/catalog.h"
#include "router/gate/gate.h"

struct repartitioner;

/* linger_ns: how long the former partitions are kept, for requests that are still on their way to them. */
struct repartitioner *repartition_new(struct gate *g, uint64_t linger_ns);
/* The catalog as it is now, and the term in which meta leads here; 0: it does not. Call it whenever one of them changes, and now and
 * then. */
void repartition_drive(struct repartitioner *d, const struct catalog *c, uint64_t term, uint64_t pause_max_ns);
/* Begins nothing any more. Requests may be under way until gate_stop has ended them, after which it can be freed (NULL is fine). */
void repartition_stop(struct repartitioner *d);
void repartition_free(struct repartitioner *d);

struct repartition_stats {
    uint64_t given, bytes; /* records */
    uint64_t switched, reopened, restarted;
    uint64_t pause_ns; /* the longest so far */
};
void repartition_stats(const struct repartitioner *d, struct repartition_stats *out);

#endif
