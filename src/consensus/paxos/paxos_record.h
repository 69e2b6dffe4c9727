/* paxos_record.h - what a register holds: the data, and what became of the latest ops that changed it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an op that timed out may have been applied. Its id is in the register with the change, so whoever finds it knows, and
 *            a second attempt is answered instead of applied again.
 * Bounds:    the latest PAXOS_OUTCOMES ops. An op says up to which version it can't have been applied (`since`: the version its
 *            maker saw before it first proposed). So an op that is not there is new, unless more than that many changes
 *            came since: then nobody knows. Clocks take no part.
 * Memory:    bytes are borrowed.
 * Threading: pure. */
#ifndef CAIRN_CONSENSUS_PAXOS_RECORD_H
#define CAIRN_CONSENSUS_PAXOS_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

#define PAXOS_OUTCOMES   32
#define PAXOS_RESULT_MAX 64

struct paxos_outcome {
    uint64_t id;
    bool never; /* it was not applied, and won't be: somebody asked and had to be told something that stays true */
    struct bytes result; /* at most PAXOS_RESULT_MAX */
};
struct paxos_record {
    uint64_t version; /* changes so far, those that only say `never` too */
    uint8_t count;
    struct paxos_outcome outcome[PAXOS_OUTCOMES]; /* of versions version - count + 1 … version */
    struct bytes data;                            /* empty: there is none */
};

/* A register never written is a record never changed. */
bool paxos_record_decode(struct bytes value, struct paxos_record *out); /* false: malformed */
void paxos_record_encode(const struct paxos_record *r, struct buf *out);

enum paxos_known { PAXOS_NEW, PAXOS_APPLIED, PAXOS_NEVER, PAXOS_FORGOTTEN };
enum paxos_known paxos_record_find(const struct paxos_record *r, uint64_t id, uint64_t since, struct bytes *out_result);
/* The next version, made by `outcome`. */
void paxos_record_change(struct paxos_record *r, const struct paxos_outcome *outcome, struct bytes data);

#endif
