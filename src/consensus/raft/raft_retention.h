/* raft_retention.h - which entries a replica keeps for the other members.
 * SPDX-License-Identifier: Apache-2.0
 *
 * If the leader fails, the follower with the longest log succeeds it, and must bring the others up to date. Had it dropped the one
 * entry that another lacks, it would have to send a snapshot, and a group of three would commit nothing until that is installed. So
 * the leader tells its followers how far the slowest member is, also one that is down. This is advice: safety does not depend on it. */
#ifndef CAIRN_CONSENSUS_RAFT_RAFT_RETENTION_H
#define CAIRN_CONSENSUS_RAFT_RAFT_RETENTION_H

#include "consensus/raft/raft.h"

/* For a replica that does not lead: no member needs the entries up to this index from it. UINT64_MAX: none needs any. */
uint64_t raft_needless_through(const struct raft *r, uint64_t now_ns);

bool raft_lacks_committed(const struct raft *r); /* entries, as far as a leader has told it */

/* Frees the entries up to this applied index from memory. They stay in the log, and are fetched if a peer needs them. */
void raft_evict(struct raft *r, uint64_t index);

/* Before raft_start: the driver also has the entries from `first` to the one before the log's first, all of that one's term. */
void raft_prepend(struct raft *r, uint64_t first, uint64_t term_before_first);

#endif
