/* raft_reserve.h - a leader counts times as used that its clock has yet to reach.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   every later leader starts above the reserved time, however this one's term ends (raft_past.c). A transfer or a change
 *            of members would so move the clock into the future. Give the reservation up before those.
 * Threading: as raft.h. */
#ifndef CAIRN_CONSENSUS_RAFT_RAFT_RESERVE_H
#define CAIRN_CONSENSUS_RAFT_RAFT_RESERVE_H

#include "base/hlc.h"

struct raft;

/* Replaces the last reservation. `until` was at or below raft_hlc_limit at some moment of this term; 0 reserves nothing. */
void raft_reserve_time(struct raft *r, hlc_t until);

#endif
