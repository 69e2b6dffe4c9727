/* raft_retention.h - which entries a follower keeps for the other voters.
 * SPDX-License-Identifier: Apache-2.0
 *
 * If the leader fails, the follower with the longest log succeeds it, and must bring the others up to date. Had it dropped the one
 * entry that another lacks, it would have to send a snapshot, and a group of three would commit nothing until that is installed. So
 * the leader tells its followers how far the slowest voter is. This is advice: safety does not depend on it. */
#ifndef CAIRN_CONSENSUS_RAFT_RAFT_RETENTION_H
#define CAIRN_CONSENSUS_RAFT_RAFT_RETENTION_H

#include "consensus/raft/raft.h"

/* For a replica that does not lead: no running voter needs the entries up to this index from it. UINT64_MAX: none needs any. */
uint64_t raft_needless_through(const struct raft *r, uint64_t now_ns);

#endif
