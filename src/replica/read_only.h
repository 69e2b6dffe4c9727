/* read_only.h - which writes a leader refuses in a cluster that is not a primary.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_READ_ONLY_H
#define CAIRN_REPLICA_READ_ONLY_H

#include "model/op.h"

struct replica;
struct replica_request;

/* Asked at the last moment before the op joins a log entry. */
bool read_only_refuses(const struct replica *r, const struct replica_request *write, const struct op *op);
/* Otherwise keys neither expire nor are evicted: the primary may be about to prolong or change them. */
bool replica_removes_keys(const struct replica *r);

#endif
