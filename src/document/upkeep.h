/* upkeep.h - the background work on documents, as tasks of the sweeper (data/sweeper.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   deletes documents by their TTL indexes, and the expired records of sessions, and gives old indexes
 *            exact keys.
 * Threading: one shard of each node. */
#ifndef CAIRN_DOCUMENT_UPKEEP_H
#define CAIRN_DOCUMENT_UPKEEP_H

struct data;

void document_upkeep_start(struct data *data);

#endif
