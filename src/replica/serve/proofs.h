/* proofs.h - the proofs by which followers answer reads: those that they keep, and those that transactions bring (near.c).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the replica's shard. */
#ifndef CAIRN_REPLICA_SERVE_PROOFS_H
#define CAIRN_REPLICA_SERVE_PROOFS_H

#include <stdbool.h>
#include <stdint.h>

#include "model/op.h"

struct consistency;
struct replica;
struct reply_head;

/* A follower may keep asking how far its leader is, so that the first read after a pause stays in its region too. */
enum proof_upkeep {
    PROOF_ON_DEMAND,
    PROOF_FOR_BOUNDED, /* twice a second */
    PROOF_FOR_GLOBAL,  /* see table/global.h */
};
void replica_want_proof(struct replica *r, enum proof_upkeep upkeep);

/* Follower: takes the proof that a read brings along (model/txn/txn_proof.h), if it has one. False: the rows do not fit that proof. */
bool proof_admits_read(struct replica *r, const struct op *op, const struct consistency *c);
bool proof_was_used_lately(const struct replica *r); /* so its rows are worth keeping in memory */
void proof_note_use(struct replica *r);

/* A partition as of its last applied entry. */
struct applied_rows {
    const struct point *lo, *hi;
    hlc_t ts;
    const struct op_counters *counters;
};
/* Whether the read brings a proof, and these rows may answer it. Pure, so any shard may ask. */
bool proof_fits_rows(const struct op *op, struct applied_rows rows);

/* Leader: before it sends a proof to that node. True: it has taken the answer, and sends it after what the node's follower lacks. */
bool proof_holds_answer(struct replica *r, uint64_t node, uint16_t endpoint, const struct reply_head *answer);
void proof_send_answers(struct replica *r); /* in its turn, after Raft's messages */

#endif
