/* unpack.h - has the block of history unpacked that a split would cut in two (model/view/history_blocks.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the replica's shard. */
#ifndef CAIRN_REPLICA_UNPACK_H
#define CAIRN_REPLICA_UNPACK_H

struct replica;

/* Proposes the op, which may be lost. Whoever wants the split is told to ask again once it has ended. */
void unpack_block_at_mark(struct replica *r);

#endif
