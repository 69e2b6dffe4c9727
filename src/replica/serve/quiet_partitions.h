/* quiet_partitions.h - tells a reader of changes, in one answer, which of a store's partitions have nothing for it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format:    the subject QUIET in model/txn/txn_await.h.
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_SERVE_QUIET_PARTITIONS_H
#define CAIRN_REPLICA_SERVE_QUIET_PARTITIONS_H

#include "base/bytes.h"

struct host;
struct op;

/* Completes the result of a TXN_OP_AWAIT, which begins at `result_at`, if it has that subject. */
void quiet_partitions_answer(struct host *h, const struct op *op, struct buf *result, size_t result_at);

#endif
