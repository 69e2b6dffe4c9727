/* shard_compact.h - answers the questions of sql/session/commands/compaction.h for a shard's stores.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_NODE_SHARD_COMPACT_H
#define CAIRN_NODE_SHARD_COMPACT_H

#include "base/bytes.h"

void shard_compact(void *shard, struct bytes question, struct buf *out);

#endif
