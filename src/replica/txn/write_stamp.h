/* write_stamp.h - a replica's stamp: the time of the last entry that may have changed one of its keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a backup does not read a partition whose stamp is the one that an earlier backup saw (model/txn/txn_stamp.h).
 * Invariants: two replicas with the same stamp have the same keys, in the range that both cover. Where rows come or go in another
 *             way than by ops (a split, a merge), the stamp becomes the time of that event. A snapshot brings its source's.
 *             Stamps are compared for equality, and never for order. So a partition that went back in time, by a recovery or from an
 *             older disk, does not pass for unchanged. Replicas may differ in their stamps, which only costs a backup a read.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_WRITE_STAMP_H
#define CAIRN_REPLICA_WRITE_STAMP_H

#include "replica/txn/changed_rows.h"

/* For each entry with ops. It also keeps the replica's list of changed rows. */
void write_stamp_note(struct replica *r, const struct applied_writes *writes);
/* Completes the result of a TXN_OP_EXPORT that has just run on the leader's applied rows. It begins at result_at. */
void write_stamp_answer(struct replica *r, const struct op *op, struct buf *result, size_t result_at);

#endif
