/* replicas.h - how many replicas a table has, and waiting until more than a majority of them hold what was committed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber of the shard. */
#ifndef CAIRN_DATA_REPLICAS_H
#define CAIRN_DATA_REPLICAS_H

#include "data/data.h"

/* Returns once `count` replicas of each partition of the table hold all that it had committed before the call.
 * ST_UNSUPPORTED, at once: some partition has fewer replicas. ST_TIMEOUT: timeout_ns has passed. */
enum status data_await_replicas(struct data_session *s, uint32_t table, unsigned count, uint64_t timeout_ns,
                                struct error *err);

/* Has the open transaction's commit return only when every voting replica has applied it, and all that was committed before in the
 * range `also`. If one does not answer in time, the commit stands but is ST_OUTCOME_UNKNOWN.
 * ST_UNAVAILABLE: a replica of a key that it has locked is known to be down. Does not block. */
enum status txn_reach_all_replicas(struct data_session *s, uint32_t table, struct data_range also, struct error *err);

/* Raises a table's replicas to `count`. If it has `former_count`, which is no longer wanted, they are also lowered to `count`, but not
 * below the cluster's number. */
enum status data_want_replicas(struct data_session *s, uint32_t table, unsigned count, unsigned former_count,
                               struct error *err);

#endif
