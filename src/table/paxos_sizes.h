/* paxos_sizes.h - the quorum system of a table with `conflicts paxos`: its option `quorums`.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   how many replicas each phase of Paxos needs. Only quorums of different phases have to intersect (Howard, Malkhi and
 *            Spiegelman, "Flexible Paxos"), so a table may trade a larger prepare quorum for a smaller accept quorum.
 * Text:      "majority", or "prepare:P,accept:A[,fast:F]".
 * Errors:    ST_INVALID, with a text that says which intersection is missing.
 * Threading: pure. */
#ifndef CAIRN_TABLE_PAXOS_SIZES_H
#define CAIRN_TABLE_PAXOS_SIZES_H

#include "base/status.h"

struct paxos_sizes {
    uint8_t prepare, accept; /* both 0: majority */
    uint8_t fast;            /* 0: the smallest that is safe */
};

enum status paxos_sizes_parse(const char *text, struct paxos_sizes *out, struct error *err);
void paxos_sizes_show(struct paxos_sizes s, char *out, size_t max);
bool paxos_sizes_valid(struct paxos_sizes s); /* could paxos_sizes_parse have given it? */
/* Do the quorums intersect among so many replicas? */
enum status paxos_sizes_check(struct paxos_sizes s, unsigned replicas, struct error *err);
/* With every default filled in. */
struct paxos_sizes paxos_sizes_of(struct paxos_sizes s, unsigned replicas);

#endif
