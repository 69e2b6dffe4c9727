/* paxos_internal.h - what the files of paxos share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CONSENSUS_PAXOS_INTERNAL_H
#define CAIRN_CONSENSUS_PAXOS_INTERNAL_H

#include "consensus/paxos/paxos.h"

int paxos_ballot_compare(const struct paxos_ballot *a, const struct paxos_ballot *b);
/* Which value is newer, by ballot and step; 0: they stand in the same place (and are equal, but for fast steps). */
int paxos_place_compare(const struct paxos_ballot *a, uint64_t a_step, const struct paxos_ballot *b, uint64_t b_step);

#endif
