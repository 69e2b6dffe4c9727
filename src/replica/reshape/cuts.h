/* cuts.h - how large a database's partition is without its history, and where it could be split.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  the store's shard. A point in slot 0 means that there is no such place, or that a worker is still looking for it. */
#ifndef CAIRN_REPLICA_CUTS_H
#define CAIRN_REPLICA_CUTS_H

#include "table/place.h"

struct replica;

uint64_t replica_history_bytes(const struct replica *r); /* of its superseded rows, as of the last flush */
/* As replica_half, of a partition whose rows take more than the bound without their history. */
struct point replica_live_half(struct replica *r, uint64_t bound_bytes);
/* Do many ops of an automatic table name several slots? Hashing scatters their keys, so any cut would part most of them. */
bool replica_ops_span_slots(const struct replica *r);

#endif
