/* paxos_tally.h - which value a register has when all of its members have stopped, for the members that succeed them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a tally is told what the former members have, in any order and any number of times. Once it has heard the final state of
 *            *each*, it yields the value that a prepare answered by all would go on from: the one accepted in the highest ballot and
 *            step. Members may differ there if the step is fast; then it is the one known to be chosen, else the one that most have,
 *            as a fast quorum is more than half. The result depends on the final states alone, so all successors find the same.
 * Encoding:  0x80 (no register begins so) | for each different value: members u16 (a bit each), register lp. No bytes: nothing was heard.
 * Threading: pure. */
#ifndef CAIRN_CONSENSUS_PAXOS_TALLY_H
#define CAIRN_CONSENSUS_PAXOS_TALLY_H

#include "consensus/paxos/paxos.h"

/* Appends the new tally to out. False: `tally` is none. */
bool paxos_tally_add(struct bytes tally, unsigned member, const struct paxos_register *has, struct buf *out);
/* What a member has stored: nothing, a register, or a tally. The last gives a register that was never written, but for its value, which
 * is borrowed from `stored`. False: malformed. */
bool paxos_register_load(struct bytes stored, struct paxos_register *out);

#endif
