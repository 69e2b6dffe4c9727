/* cluster_holds.h - what the view cairn.holds asks of every shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Answer:    for each snapshot that is pinned: table u32 | process id u32 | timestamp u64.
 * Threading: any shard's loop. */
#ifndef CAIRN_SQL_SYSTEM_CAIRN_CLUSTER_HOLDS_H
#define CAIRN_SQL_SYSTEM_CAIRN_CLUSTER_HOLDS_H

#include "data/data.h"

enum { ASK_FOR_SNAPSHOTS = 64 }; /* the first byte of the question, beyond those of session/activity/answers.h */

void cluster_holds_respond(struct data *data, struct buf *answer);

#endif
