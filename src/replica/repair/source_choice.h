/* source_choice.h - which member the receiver of a snapshot asks next to continue it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    members are asked in rounds: one on the receiver's own node first, then the leader, then the other voters, and last the one
 *             that has fallen silent. After a round in which the leader has declined, the copy is given up, so that the leader can begin
 *             another: waiting for a member that is down could keep the partition without a majority.
 * Ownership:  all zero is the beginning of a round.
 * Threading:  pure. */
#ifndef CAIRN_REPLICA_REPAIR_SOURCE_CHOICE_H
#define CAIRN_REPLICA_REPAIR_SOURCE_CHOICE_H

#include "replica/repair/snapshot_internal.h"

struct source_choice {
    struct buf asked, declined; /* uint64_t: replica ids, in this round */
};

void source_choice_deinit(struct source_choice *c); /* it is all zero afterwards */
/* `leader` is all zero if there is none. False: the copy is to be given up. */
bool source_choice_next(struct source_choice *c, const struct raft_config *config, store_addr_t self,
                        struct snapshot_peer leader, uint64_t silent, struct snapshot_peer *out);
void source_choice_declined(struct source_choice *c, uint64_t replica_id);

#endif
