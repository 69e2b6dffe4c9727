/* written_keys.h - a leader's list of the keys that it has applied lately, which answers KV_WRITTEN (model/kv/kv_written.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the first question starts the list, and it ends when nobody asks. It is not replicated, and may end at any time: the
 *             next list has another number, which tells its readers that they may have missed keys.
 * Cost:       a partition without a list tests a pointer for each entry.
 * Bounds:     a list keeps at most ten seconds and about 1 MiB, and the lists of a store share a limit.
 * Invariants: between any two of its positions, a list has every key whose head the partition has changed.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_WRITTEN_KEYS_H
#define CAIRN_REPLICA_WRITTEN_KEYS_H

#include "replica/host/host_internal.h"

static inline bool written_keys_are_listed(const struct replica *r)
{
    return r->queues != NULL && r->queues->written != NULL;
}

/* For each entry of a replica that has a list, before the stage is committed. */
void written_keys_note(struct replica *r, const struct stage *stage, const struct op *ops, size_t op_count);
/* Replaces the result, which begins at result_at, of a KV_WRITTEN that has just run as a strong read. */
void written_keys_answer(struct replica *r, const struct op *op, struct buf *result, size_t result_at);
void written_keys_lose(struct replica *r); /* any key may have changed */
void written_keys_end(struct replica *r);  /* the same when no reader waits any more */

#endif
